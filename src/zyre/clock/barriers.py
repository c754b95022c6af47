"""Barriers: nodes that wait for each other, and start at a common time.

No node coordinates the others, so there is no single point of failure. Each node that calls ``barrier`` announces its
arrival time to all members of the group. When a node knows of enough arrivals, it calculates the start time from the
arrival that completed the barrier, so all nodes get the same result. The call returns a moment after this decision.
Until then, the nodes can still correct each other, because a node may have died before its announcement reached all
members.

A node also waits on behalf of its guests, such as pages in a browser. The node and each of its guests is a *party* with
its own arrival time.

If a node dies at a barrier, either all other nodes get the same start time, or all keep waiting. A node that learns the
start time too late still gets that time, although it has passed.

Friends and strangers do not share the clock. If one is a party, the arrival times only identify the arrivals, and each
node counts from the moment at which it learns of the last one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Final, NamedTuple, TypeAlias

from zyre.clock.wire import CODEC, Arrivals, Broken, Ready, Start
from zyre.core.admission.trust import Item
from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["LEAD", "Barriers", "Key", "Wait", "barrier_item"]

#: Seconds from the arrival of the last node to the common start.
LEAD: Final = 0.5
#: Seconds from the decision about the start until the call of ``barrier`` returns.
_RETURN_DELAY: Final = 0.2
#: Seconds between two retransmissions of a waiting node's arrival, each to a different member. The node cannot wait for
#: the usual loss detection, which takes up to a second, because the start is only ``LEAD`` seconds after the last
#: arrival.
_RETRANSMIT_INTERVAL: Final = 0.25
#: Seconds for which a node remembers the result of a barrier, so that it can reply to nodes that have missed the
#: decision.
_KEEP_RESULT_SECONDS: Final = 60.0

#: Group and name of a barrier.
Key: TypeAlias = tuple[str, str]


def barrier_item(key: Key) -> Item:
    """The item that ``open=True`` opens. A friend is admitted by the name of the group instead."""
    return "barrier", "\0".join(key)


class Wait:
    """The wait of one node at a barrier."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.parties: dict[PeerId, float] = {}
        """The arrivals of this node and of its guests, as long as their calls of ``barrier`` have not returned."""
        self.arrivals: dict[PeerId, float] = {}
        self.start = NEVER
        self.returns_at = NEVER
        self.is_over = False
        """Whether the wait is over: the call returns ``start``, or raises BarrierBroken if there is none."""


class _Result(NamedTuple):
    """The result of a barrier. If the barrier is used several times, each use has its own result. ``start`` is the
    common start time, or NEVER if the barrier was broken."""

    start: float
    arrivals: dict[PeerId, float]
    forget_at: float

    @property
    def last(self) -> float:
        return max(self.arrivals.values())


class Barriers:
    """The barriers at which one node waits. All times are those of the cluster's clock. ``members`` returns the other
    nodes that may wait at a barrier, and ``guests`` those guests of all nodes. ``has_other_time`` returns whether a
    party does not share this node's clock."""

    def __init__(
        self,
        me: PeerId,
        send: Callable[[PeerId, bytes], None],
        members: Callable[[Key], Collection[PeerId]],
        guests: Callable[[Key], Collection[PeerId]] = lambda key: (),
        has_other_time: Callable[[PeerId], bool] = lambda party: False,
    ) -> None:
        self._me, self._send, self._members, self._guests = me, send, members, guests
        self._has_other_time = has_other_time
        self._waits: dict[Key, Wait] = {}
        self._results: dict[Key, _Result] = {}
        self._next_reminder = NEVER
        self._reminded = PeerId("")

    # -- for programs --------------------------------------------------------------------------------------------------

    def enter(self, key: Key, size: int, time: float, guest: PeerId | None = None) -> Wait | None:
        """Let this node, or one of its guests, begin to wait at a barrier. Returns None if it already waits there."""
        party, wait = guest or self._me, self._waits.get(key)
        if wait is not None and party in wait.parties:
            return None
        # The start is decided already, so this party joins the next use of the barrier.
        if wait is not None and (wait.is_over or wait.start != NEVER):
            wait.is_over, wait = True, None
        if wait is None:
            wait = self._waits[key] = Wait(size)
        before = self._results.get(key)
        wait.parties[party] = wait.arrivals[party] = time if before is None else max(time, before.last + 1e-6)
        for peer in self._members(key):
            self._announce(peer, Ready, key, wait.arrivals)
        self._next_reminder = min(self._next_reminder, time + _RETRANSMIT_INTERVAL)
        self._decide(key, wait, time)
        return wait

    def alone(self, size: int) -> Wait:
        """Return a ``Wait`` with only this node, for the error message of a call that failed before the barrier."""
        wait = Wait(size)
        wait.arrivals[self._me] = 0.0
        return wait

    def leave(self, key: Key, wait: Wait, time: float, guest: PeerId | None = None) -> None:
        """End the wait of this node, or of one of its guests.

        If the wait is not over yet, this breaks the barrier, and the calls of all other parties fail, too. The
        exception is a guest that has left the group: then the others keep waiting.
        """
        del wait.parties[guest or self._me]
        if not wait.is_over and (guest is None or guest in self._guests(key)):
            self._break(key, wait, time)
            for peer in self._members(key):
                self._announce(peer, Broken, key, wait.arrivals)
        if not wait.parties and self._waits.get(key) is wait:
            del self._waits[key]

    # -- messages ------------------------------------------------------------------------------------------------------

    def receive(self, peer: PeerId, message: Arrivals, time: float) -> None:
        """Process a message of another node about a barrier."""
        key = message.group, message.name
        wait, result = self._waits.get(key), self._results.get(key)
        # If the peer does not wait itself, use the latest arrival in its message, which may be that of one of its
        # guests.
        arrived = message.arrivals.get(peer, max(message.arrivals.values(), default=NEVER))
        if isinstance(message, Ready) and result is not None and arrived <= result.last:
            if result.start == NEVER:
                self._announce(peer, Broken, key, result.arrivals)
            else:
                self._announce(peer, Start, key, result.arrivals, result.start)
        elif wait is None or wait.is_over:
            return
        elif isinstance(message, Ready):
            if wait.start == NEVER:
                self._on_ready(peer, key, wait, message.arrivals, time)
        elif isinstance(message, Start):
            if message.arrivals.items() & wait.parties.items():
                wait.arrivals |= message.arrivals
                start = time + LEAD if self._has_other_time(peer) else message.start
                self._end(key, wait, min(wait.start, start), time)
        elif wait.arrivals.items() & message.arrivals.items():  # another node has stopped waiting for the same start
            self._break(key, wait, time)

    def _on_ready(self, peer: PeerId, key: Key, wait: Wait, arrivals: dict[PeerId, float], time: float) -> None:
        here = self._present(key)
        before = self._results.get(key)
        for one, at in arrivals.items():
            if one not in here or (before is not None and at <= before.last):
                continue
            # The party has left this use of the barrier, and waits at the next.
            if wait.arrivals.setdefault(one, at) < at:
                self._break(key, wait, time)
                return
        if wait.arrivals.keys() - arrivals.keys():
            self._announce(peer, Ready, key, wait.arrivals)
        self._decide(key, wait, time)

    def _present(self, key: Key) -> set[PeerId]:
        return {*self._members(key), *self._guests(key)}

    def _decide(self, key: Key, wait: Wait, time: float) -> None:
        if len(wait.arrivals) >= wait.size:  # guests that are gone do not count
            here = self._present(key) | {self._me}
            wait.arrivals = {party: at for party, at in wait.arrivals.items() if party in here}
        if len(wait.arrivals) >= wait.size:
            is_mixed = any(map(self._has_other_time, wait.arrivals))
            self._end(key, wait, (time if is_mixed else sorted(wait.arrivals.values())[wait.size - 1]) + LEAD, time)

    def _end(self, key: Key, wait: Wait, start: float, time: float) -> None:
        if wait.start == NEVER:
            wait.returns_at = time + _RETURN_DELAY
        wait.start = start
        self._results[key] = _Result(start, dict(wait.arrivals), time + _KEEP_RESULT_SECONDS)

    def _break(self, key: Key, wait: Wait, time: float) -> None:
        self._end(key, wait, NEVER, time)
        wait.is_over = True

    def peer_exited(self, peer: PeerId) -> None:
        """Called when a peer has disconnected. Its arrivals at barriers do not count any more, unless the start was
        decided already."""
        for wait in self._waits.values():
            if wait.start == NEVER and not wait.is_over:
                wait.arrivals.pop(peer, None)

    def _announce(
        self,
        peer: PeerId,
        kind: type[Ready | Start | Broken],
        key: Key,
        arrivals: dict[PeerId, float],
        start: float = 0.0,
    ) -> None:
        self._send(peer, CODEC.encode(kind(start, *key, arrivals)))

    # -- time ----------------------------------------------------------------------------------------------------------

    @property
    def next_moment(self) -> float:
        """The time at which ``handle_time`` must be called."""
        returns = (wait.returns_at for wait in self._waits.values() if not wait.is_over)
        return min(self._next_reminder, min(returns, default=NEVER))

    def handle_time(self, time: float) -> None:
        """End the waits that are over, send reminders, and forget old results."""
        for wait in self._waits.values():
            wait.is_over = wait.is_over or wait.returns_at <= time
        if time < self._next_reminder:
            return
        self._results = {key: result for key, result in self._results.items() if result.forget_at > time}
        waiting = {key: wait for key, wait in self._waits.items() if wait.start == NEVER and not wait.is_over}
        for key, wait in waiting.items():
            members = sorted(self._members(key))
            if members:
                self._reminded = next((peer for peer in members if peer > self._reminded), members[0])
                self._announce(self._reminded, Ready, key, wait.arrivals)
        self._next_reminder = (
            time + (_RETRANSMIT_INTERVAL if waiting else _KEEP_RESULT_SECONDS)
            if self._waits or self._results
            else NEVER
        )
