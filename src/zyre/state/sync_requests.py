"""Carries a call of ``sync`` to the members that its caller does not reach.

The call has a number, its *ticket*. A member with other partners than the caller first gets what it lacks, then repeats
the request to these partners, and answers when all have answered. A ticket that it has seen before is answered at once,
so that no members wait for each other.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final

from zyre.identity import PeerId

__all__ = ["SyncRequests"]

#: Largest number of open requests, and of remembered tickets. Each member has one call at a time.
_MOST: Final = 256


@dataclass(slots=True)
class _Request:
    caller: PeerId
    waiting: list[PeerId] | None = None
    """The partners that have not answered. None before they are asked."""


class SyncRequests:
    """The requests that this node passes on. ``ask`` and ``answer`` send a message with a ticket to a partner."""

    def __init__(self, ask: Callable[[PeerId, int], None], answer: Callable[[PeerId, int], None]) -> None:
        self._ask, self._answer = ask, answer
        self.open: dict[int, _Request] = {}
        self._seen: dict[int, None] = {}

    def note(self, ticket: int) -> None:
        """Never pass this ticket on from now on."""
        self._seen[ticket] = None
        if len(self._seen) > _MOST:
            del self._seen[next(iter(self._seen))]

    def defers(self, caller: PeerId, ticket: int, *, has_others: bool) -> bool:
        """Take a request. Returns whether ``advance`` will answer it later."""
        if ticket in self.open:
            return self.open[ticket].caller == caller
        if not ticket or ticket in self._seen or not has_others or len(self.open) >= _MOST:
            return False
        self.note(ticket)
        self.open[ticket] = _Request(caller)
        return True

    def on_answer(self, peer: PeerId, ticket: int | None) -> None:
        """``ticket`` is None if the partner has an earlier version. Then its report answers all requests."""
        for number, request in self.open.items():
            if ticket in (None, number) and request.waiting and peer in request.waiting:
                request.waiting.remove(peer)

    def repeat(self, peer: PeerId) -> None:
        """Ask a partner again, because messages may be lost."""
        for ticket, request in self.open.items():
            if request.waiting and peer in request.waiting:
                self._ask(peer, ticket)

    def advance(self, partners: Collection[PeerId]) -> None:
        """Ask and answer. Call this while this node has everything that its partners are known to have."""
        for ticket, request in list(self.open.items()):
            if request.waiting is None:
                request.waiting = [peer for peer in partners if peer != request.caller]
                for peer in request.waiting:
                    self._ask(peer, ticket)
            if not any(peer in partners for peer in request.waiting):
                del self.open[ticket]
                if request.caller in partners:
                    self._answer(request.caller, ticket)
