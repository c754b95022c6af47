"""The rights of peers that are not admitted to the whole node: friends, and strangers once the program has opened an
item."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from zyre.core.admission.trust import Trust
    from zyre.roster import Peer

__all__ = ["Rights"]


class Rights(NamedTuple):
    """The rights of one peer. They grow when the program opens an item. Any thread may read them."""

    trust: Trust
    peer: Peer

    def include(self, kind: str, name: str) -> bool:
        """Whether the peer is admitted to an item."""
        return self.trust.admits(self.peer, kind, name)

    def include_any(self, kind: str) -> bool:
        """Whether the peer is admitted to some item of a kind. A friend's names apply to all kinds."""
        return bool(self.peer.paired_for) or any(kind == opened for opened, _ in self.trust.opened)
