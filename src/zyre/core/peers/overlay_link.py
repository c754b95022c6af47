"""What a node of a large cluster knows about its connection to one other member."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from zyre.core.timers import NEVER
from zyre.wire.roster import KEEP

if TYPE_CHECKING:
    from zyre.core.peers.peer import PeerRecord

__all__ = ["RARE", "Link"]

#: A trusted neighbour sends a sign of life after this multiple of ``Timing.ask``.
RARE: Final = 8


class Link:
    """Stored in ``PeerRecord.overlay``. Times are those of the node's clock."""

    __slots__ = (
        "accused", "after", "asked_at", "depth", "differs_since", "flags", "heads_told", "holds", "is_active",
        "is_chosen", "is_new", "is_wanted", "opened_at", "others_told", "record", "root", "sent_at", "token", "told",
        "announced", "heads_at", "traffic", "unsent", "used_at", "heard_at", "is_trusted", "tested_until",
    )  # fmt: skip

    def __init__(self, record: PeerRecord, now: float) -> None:
        self.record = record
        self.opened_at = now
        self.announced = ""
        """The endpoint in the peer's entry when the address of this connection was chosen; empty until it is known."""
        # this node's view
        self.is_chosen = False
        """Whether the peer is a neighbour by this node's choice."""
        self.is_active = False
        """Whether either node has chosen the other. Only such links carry entries and relayed shouts."""
        self.is_wanted = True
        """Whether this node needs the connection."""
        self.used_at = -NEVER
        """When the connection last carried something for a program or a service."""
        self.traffic = 0
        self.accused = 0
        """Version of the peer's entry when this node reported its present silence; 0 if it has not."""
        self.is_trusted = False
        """Whether the peer counts as heard without frequent signs of life; see ``pulse``."""
        self.tested_until = -NEVER
        """Until this time, it is unknown whether a peer that was trusted is silent."""
        # the peer's last STATUS
        self.heard_at = -NEVER
        self.is_new = True
        self.flags = KEEP
        self.root = b""
        self.depth = 0
        self.differs_since = NEVER
        """Since when the digests of the two nodes differ."""
        # what the peer was told
        self.unsent: list[bytes] = []
        self.told: tuple[int, bytes, int] | None = None
        """Flags, root and depth in the last STATUS."""
        self.sent_at = self.heads_at = -NEVER
        self.heads_told = 0
        self.others_told = 0
        # questions during which messages to the peer are held back
        self.holds = False
        """Whether they are held back for one of these reasons, and not for new keys."""
        self.after = 0
        """Number of this node's last relayed shout, until the peer has confirmed it; otherwise 0."""
        self.token = 0
        """Number of the request to close the connections, until the peer has answered; otherwise 0."""
        self.asked_at = -NEVER
