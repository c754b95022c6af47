"""Keeps one rule: the accepted writes of a program leave before it ends, or it says so."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import Final, NamedTuple

from zyre.core.host import Host
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.services.machine import ANSWER_TIME
from zyre.services.meeting.answers import Answers
from zyre.services.meeting.search import HELD_UP, Search, check_pause, far_peers
from zyre.services.runtime import ServiceNode, runtime_of, service_of

__all__ = ["Handover", "Writes", "handover_of"]

#: Number of lost objects that the warning names.
_MOST_NAMED: Final = 5
#: Seconds after its start in which a node may not have met all running members.
_NEW: Final = 1.0
#: Seconds after which a wait begins to measure its progress. That looks at all sockets, and most waits end earlier.
_MEASURED_AFTER: Final = HELD_UP / 2
#: The same for writes that one member has already, and the seconds until which the link to another must show progress.
_LAG_MEASURED_AFTER, _LAG_SHOWN_BY = 0.25, 1.0

_log = logging.getLogger("zyre")


class Writes(NamedTuple):
    """The writes of a program to one object, such as "the state of 'HOME'"."""

    subject: str
    answers: Callable[[], Answers]
    is_kept: bool
    """Whether a store has them, or they were meant for this node, too. Then only known members are waited for."""


class Handover:
    """Waits until another member has the writes of a node that stops, or of an object that is closed."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self.sources: list[Callable[[], Iterable[Writes]]] = []
        """For each service, a function that returns the writes to its open objects."""
        self._lost: dict[str, None] = {}
        self._has_lost_more = False
        self._has_finished = False

    def wait(self, all_writes: Iterable[Writes], timeout: float = inf) -> None:
        """Wait until a member has confirmed each of the writes, or none can be expected. ``finish`` reports losses."""
        began = self._host.unadjusted_time()
        waits = [_Wait(self._host, writes) for writes in all_writes]
        has_overtime = self._host.new_overtime()
        while True:
            now = self._host.unadjusted_time()
            has_hope = [wait.has_hope(now) for wait in waits]
            # A program's own long timeout is for a slow link, and not for the search for a member.
            is_patient = now >= began + _MEASURED_AFTER and any(
                wait.is_on_its_way and (timeout < inf or has_overtime(wait.receivers)) for wait in waits
            )
            if now >= began + (timeout if is_patient else min(timeout, HELD_UP)) or not any(has_hope):
                break
            self._host.new_parker().park(check_pause(self._host, began))
        self._wait_for_slow_members(waits, has_overtime, began + timeout)
        for wait in waits:
            # A short timeout leaves no time for a confirmation. Writes that were sent have most probably arrived.
            if wait.is_at_risk and not (wait.is_sent and timeout < ANSWER_TIME):
                self._note_loss(wait.writes.subject)

    def _wait_for_slow_members(
        self, waits: list[_Wait], has_overtime: Callable[[Sequence[PeerId] | None], bool], deadline: float
    ) -> None:
        """Go on while writes move to further members. The first one may end, too, before it can pass them on."""
        began = now = self._host.unadjusted_time()
        least = _LAG_SHOWN_BY
        while now < deadline and (slow := [peer for wait in waits for peer in wait.slow_members(now)]):
            if now >= began + _LAG_MEASURED_AFTER and has_overtime(slow):
                least = HELD_UP  # a young measurement would take a short pause of the link for its end
            elif now >= began + least:
                return
            self._host.new_parker().park(check_pause(self._host, began))
            now = self._host.unadjusted_time()

    def _note_loss(self, subject: str) -> None:
        if len(self._lost) < _MOST_NAMED:
            self._lost[subject] = None
        self._has_lost_more |= subject not in self._lost

    def finish(self, timeout: float) -> None:
        """Wait for the writes to all open objects, and log one warning if any were lost during this run."""
        self.wait([writes for source in self.sources for writes in source()], timeout)
        if self._lost and not self._has_finished:
            self._has_finished = True
            _log.warning(
                "no other member has taken the last writes of %r to %s, so they are lost. Let a program that uses the "
                "same data run beside it; on a slow link, end with stop(timeout=60). A state, a document or an event "
                "log can also be kept in a file, with store=",
                *(self._host.machine.name, ", ".join(self._lost) + (" and more" if self._has_lost_more else "")),
            )


class _Wait:
    """The wait for a member that takes the writes to one object."""

    def __init__(self, host: Host, writes: Writes) -> None:
        self._host, self.writes = host, writes
        self.is_sent = self._is_serving = self._is_taken = self._is_closed = False
        self._takers: Sequence[PeerId] = ()
        self._confirmed: Sequence[PeerId] = ()
        self._greetings, self._copies = Search(host), Search(host)
        self._is_new = host.unadjusted_time() < host.started_at + _NEW

    @property
    def is_at_risk(self) -> bool:
        """Whether the writes end with this node."""
        return not (self._is_taken or self._is_closed or self.writes.is_kept)

    @property
    def is_on_its_way(self) -> bool:
        """Whether a member is getting writes that are still at risk."""
        return self.is_at_risk and (self.is_sent or self._is_serving)

    @property
    def receivers(self) -> Sequence[PeerId] | None:
        """The members that are getting the writes. None if it may be any peer."""
        return None if self._is_serving else self._takers

    def slow_members(self, now: float) -> list[PeerId]:
        """Peers on other computers that may lack taken writes, unless an older program on such a computer has them."""
        if not self._is_taken or self.writes.is_kept:
            return []
        self.has_hope(now)  # renews the answers
        if self._is_closed or not (self._is_serving or len(self._confirmed) < len(self._takers)):
            return []
        far = self._host.ask(far_peers)
        if self._copies.has_veteran([peer for peer in self._confirmed if peer in far]):
            return []
        return [peer for peer in far if peer not in self._confirmed and (self._is_serving or peer in self._takers)]

    def has_hope(self, now: float) -> bool:
        """Whether a member that needs the writes may take them soon."""
        try:
            return not self._is_closed and self._has_hope(self.writes.answers(), now)
        except NodeStopped:  # another thread has closed the object or stopped the node, and has waited itself
            self._is_closed = True
            return False

    def _has_hope(self, answers: Answers, now: float) -> bool:
        for peer in set(self._takers).difference(answers.takers):  # its report will not cover the next messages
            self._copies.forget(peer)
        self._takers, self.is_sent, self._is_serving = answers.takers, bool(answers.takers), answers.is_serving
        # The second check is for the report that has just brought a confirmation, but also a loss.
        confirmed = self._trusted(self._copies.confirmed(self._trusted(answers.takers, now), now), now)
        self._confirmed = confirmed
        self._is_taken |= answers.was_taken or bool(confirmed)
        if answers.is_spreading:
            return True
        # Two programs that start and end together must not rely on each other while they still meet members.
        if self._is_taken and (not self._is_new or self._copies.has_veteran(confirmed)):
            return False
        if len(confirmed) < len(answers.takers) or answers.is_serving or self._greetings.awaits(answers.silent, now):
            return True
        discovery = 0.0 if self.writes.is_kept else ANSWER_TIME if self._is_taken else HELD_UP
        return self._greetings.may_meet(discovery, now)

    def _trusted(self, peers: Sequence[PeerId], now: float) -> list[PeerId]:
        """Leave out peers that have just lost messages. They must confirm again, after the services' repair."""
        doubted = {peer for peer in peers if now < self._host.doubted_at.get(peer, -inf) + ANSWER_TIME}
        for peer in doubted:
            self._copies.forget(peer)
        return [peer for peer in peers if peer not in doubted]


def handover_of(node: ServiceNode) -> Handover:
    """The handover of a node. The first call creates it."""
    return service_of(node, Handover, _new_handover)


def _new_handover(node: ServiceNode) -> Handover:
    handover = Handover(runtime_of(node).host)
    runtime_of(node).last_messages.hand_over = handover.finish
    return handover
