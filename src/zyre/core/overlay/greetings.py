"""Limits how many nodes this node greets before they have answered.

A new node does not know the size of its cluster. If a large one is just starting, it hears hundreds of beacons before
the first answer tells it so, and connections to all their senders would delay that answer further. In a small cluster,
answers take a millisecond, and the limit is not noticed.
"""

from __future__ import annotations

from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.membership.membership import Membership
from zyre.core.part import Component, Shared
from zyre.identity import PeerId

__all__ = ["Greetings", "Turn"]

#: Number of greetings that may be unanswered. It grows by one with every eighth peer.
_WINDOW, _GROWTH = 2, 8
#: Unanswered greetings stop counting after this share of ``Timing.beacon``, because a firewall may drop them.
_PATIENCE: Final = 0.25
#: Seconds between an answer and the next greetings. The peer's next message may say that the cluster is large.
_AFTER_ANSWER: Final = 0.001


class Turn(Enum):
    ANSWERED = "answered"
    OVERDUE = "overdue"


class Greetings(Component):
    """Holds back greetings to the senders of beacons."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        self._membership = membership
        self._patience = _PATIENCE * shared.profile.config.timing.beacon
        self._unanswered: dict[PeerId, float] = {}
        self.waiting: dict[PeerId, FoundPeer] = {}
        """Nodes that have sent a beacon, and are not greeted yet."""
        self._scheduled: dict[Turn, None] = {}

    def admits(self, found: FoundPeer, now: float) -> bool:
        """Whether to greet the sender of a beacon now. Otherwise that is done later."""
        if self._has_room(now):
            self._unanswered[found.peer] = now
            self.waiting.pop(found.peer, None)
            return True
        self.waiting[found.peer] = found
        self._schedule(Turn.OVERDUE, now + self._patience)
        return False

    def _has_room(self, now: float) -> bool:
        unanswered = self._unanswered
        while unanswered and now >= unanswered[oldest := next(iter(unanswered))] + self._patience:
            del unanswered[oldest]
        return len(unanswered) < _WINDOW + len(self._directory) // _GROWTH

    def _schedule(self, turn: Turn, at: float) -> None:
        if turn not in self._scheduled:
            self._scheduled[turn] = None
            self._timers.add(at, turn)

    def on_answer(self, peer: PeerId, now: float) -> None:
        self._unanswered.pop(peer, None)
        self.waiting.pop(peer, None)
        if self.waiting:
            self._schedule(Turn.ANSWERED, now + _AFTER_ANSWER)

    def on_turn(self, turn: Turn, now: float) -> None:
        del self._scheduled[turn]
        while self.waiting and self._has_room(now):
            found = self.waiting[next(iter(self.waiting))]
            self._membership.on_found(found, "beacon", now)
            self.waiting.pop(found.peer, None)
        if self.waiting:
            self._schedule(Turn.OVERDUE, now + self._patience)
