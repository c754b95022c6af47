"""Limits how many nodes this node greets before they have answered.

A new node does not know the size of its cluster. If a large one is just starting, it hears hundreds of beacons before
the first answer tells it so, and connections to all their senders would delay that answer further. In a small cluster,
answers take a millisecond, and the limit is not noticed.

Late answers mean overload. More connections would make that worse, above all encrypted ones: their handshakes would
time out, and start again. So a node then waits for its answers.
"""

from __future__ import annotations

from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.membership.membership import Membership
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.roster import CALM

__all__ = ["Greetings", "Turn"]

#: Number of greetings that may be unanswered. It grows by one with every eighth peer.
_WINDOW, _GROWTH = 2, 8
#: Unanswered greetings stop counting after this share of ``Timing.beacon``, because a firewall may drop them. The
#: time doubles while no answer comes, up to the second share.
_PATIENCE, _MOST_PATIENCE = 0.25, 2.0
#: An answer after more than this share of ``Timing.handshake`` is a sign of overload.
_LATE: Final = 0.4
#: Largest number of unanswered connections of a sparse node: usually, and after a late answer.
_OPEN, _OPEN_IF_LATE = 12, 2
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
        self._timing = shared.profile.config.timing
        self._has_calm = CALM in shared.profile.extensions
        self._patience = _PATIENCE * self._timing.beacon
        self._late_at = self._admitted_at = -NEVER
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
        while unanswered and now >= self._greeted_at(oldest := next(iter(unanswered))) + self._patience:
            del unanswered[oldest]
        return len(unanswered) < _WINDOW + len(self._directory) // _GROWTH

    def _greeted_at(self, peer: PeerId) -> float:
        """The time of an unanswered greeting, moved by the pauses of this process, in which it reads no answer."""
        record = self._directory.by_id.get(peer) if self._has_calm else None
        return self._unanswered[peer] if record is None else record.greet_again_at - self._timing.handshake

    def _schedule(self, turn: Turn, at: float) -> None:
        if turn not in self._scheduled:
            self._scheduled[turn] = None
            self._timers.add(at, turn)

    def is_overloaded(self, now: float) -> bool:
        return now < self._late_at + self._timing.handshake

    def room(self, now: float) -> int:
        """Number of further connections to members that a sparse node may open now."""
        return max(0, self._most_open(now) - sum(record.awaits_hello for record in self._directory))

    def admits_stranger(self, now: float) -> bool:
        """Whether a sparse node may greet an unknown node. Now and then it does, even if others never answer."""
        unanswered = sum(record.state is not READY for record in self._directory)
        if unanswered >= self._most_open(now) and now < self._admitted_at + self._timing.handshake:
            return False
        self._admitted_at = now
        return True

    def _most_open(self, now: float) -> int:
        return _OPEN_IF_LATE if self.is_overloaded(now) else _OPEN

    def on_answer(self, record: PeerRecord, now: float) -> None:
        timing = self._timing
        delay = now + timing.handshake - record.greet_again_at
        if delay > 0:  # otherwise the peer has greeted first
            self._patience = min(max(_PATIENCE * timing.beacon, 2 * delay), _MOST_PATIENCE * timing.beacon)
            if delay > _LATE * timing.handshake:
                self._late_at = now
        self._unanswered.pop(record.peer, None)
        self.waiting.pop(record.peer, None)
        if self.waiting:
            self._schedule(Turn.ANSWERED, now + _AFTER_ANSWER)

    def on_turn(self, turn: Turn, now: float) -> None:
        del self._scheduled[turn]
        while self.waiting and self._has_room(now):
            found = self.waiting[next(iter(self.waiting))]
            self._membership.on_found(found, "beacon", now)
            self.waiting.pop(found.peer, None)
        if self.waiting:
            if turn is Turn.OVERDUE:
                self._patience = min(2 * self._patience, _MOST_PATIENCE * self._timing.beacon)
            self._schedule(Turn.OVERDUE, now + self._patience)
