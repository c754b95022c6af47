"""Forwards a call of ``sync`` to the members that its caller is not connected to, with an echo algorithm.

Each call has a number, its *ticket*. If a member has replication peers that the caller lacks, it first fetches its own
missing writes, then forwards the request to its peers, and replies when all of them have replied. A member replies at
once to a ticket that it has seen before, so members in a cycle do not wait for each other.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final

from zyre.identity import PeerId

__all__ = ["SyncRequests"]

#: Maximum number of ``sync`` requests that this node forwards at a time, and of the tickets (request ids) that it
#: remembers as seen. Each member has only one current ticket, so few are needed.
_MAX_TICKETS: Final = 256


@dataclass(slots=True)
class _Request:
    caller: PeerId
    waiting: list[PeerId] | None = None
    """The peers that have not replied yet, or None if the request has not been forwarded yet."""


class SyncRequests:
    """The ``sync`` requests that this node forwards for other members. The functions ``ask`` and ``answer`` send a
    request or a reply with a ticket to a peer."""

    def __init__(self, ask: Callable[[PeerId, int], None], answer: Callable[[PeerId, int], None]) -> None:
        self._ask, self._answer = ask, answer
        self.open: dict[int, _Request] = {}
        self._seen: dict[int, None] = {}

    def note(self, ticket: int) -> None:
        """Remember a ticket as seen, so that a request with it is not forwarded."""
        self._seen[ticket] = None
        if len(self._seen) > _MAX_TICKETS:
            del self._seen[next(iter(self._seen))]

    def defers(self, caller: PeerId, ticket: int, *, has_others: bool) -> bool:
        """Handle a request from ``caller``. Returns False if we can reply at once. Returns True if we must first
        forward the request to our other peers; ``advance`` then sends the reply later."""
        if ticket in self.open:
            return self.open[ticket].caller == caller
        if not ticket or ticket in self._seen or not has_others or len(self.open) >= _MAX_TICKETS:
            return False
        self.note(ticket)
        self.open[ticket] = _Request(caller)
        return True

    def on_answer(self, peer: PeerId, ticket: int) -> None:
        """Record a peer's reply."""
        request = self.open.get(ticket)
        if request is not None and request.waiting and peer in request.waiting:
            request.waiting.remove(peer)

    def retransmit(self, peer: PeerId) -> None:
        """Send the requests that a peer has not replied to again, because messages may have been lost."""
        for ticket, request in self.open.items():
            if request.waiting and peer in request.waiting:
                self._ask(peer, ticket)

    def advance(self, partners: Collection[PeerId]) -> None:
        """Forward new requests, and reply to those for which all peers have replied. Call this only when this node has
        no writes left to fetch from its peers."""
        for ticket, request in list(self.open.items()):
            if request.waiting is None:
                request.waiting = [peer for peer in partners if peer != request.caller]
                for peer in request.waiting:
                    self._ask(peer, ticket)
            if not any(peer in partners for peer in request.waiting):
                del self.open[ticket]
                if request.caller in partners:
                    self._answer(request.caller, ticket)
