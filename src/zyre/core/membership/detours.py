"""What Membership tells the part that finds other ways to peers; see ``core.circuits``."""

from __future__ import annotations

from zyre.core.admission.hello import ReceivedHello
from zyre.core.peers.peer import PeerRecord
from zyre.endpoint import Endpoint
from zyre.events import ExitReason

__all__ = ["Detours"]


class Detours:
    """These methods do nothing. ``Circuits`` overrides them."""

    __slots__ = ()

    def on_greeting(self, now: float) -> None:
        """Called when this node has greeted a node from which it has no HELLO."""

    def on_hidden(self, greeting: ReceivedHello, source: str, now: float) -> None:
        """Called for the HELLO of a node that probably does not get this node's answer."""

    def on_unanswered(self, greeting: ReceivedHello, source: str, now: float) -> None:
        """Called for the first HELLO of a greeted node, if it shows that this node's own HELLO has not arrived."""

    def on_hello(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        """Called after each HELLO of a present peer, with the endpoint that it names."""

    def on_beacon(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        """Called for each beacon of a peer behind a circuit."""

    def on_quiet(self, record: PeerRecord, now: float) -> None:
        """Called again and again while a peer is evasive or silent."""

    def on_exit(self, record: PeerRecord, reason: ExitReason) -> None:
        """Called when a present peer was removed."""
