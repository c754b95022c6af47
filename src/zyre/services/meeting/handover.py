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
from zyre.services.meeting.search import HELD_UP, Search, check_pause, far_dialled_peers, far_peers
from zyre.services.runtime import ServiceNode, runtime_of, service_of

__all__ = ["Handover", "Writes", "handover_of"]

#: Number of lost objects that the warning names.
_MOST_NAMED: Final = 5
#: Seconds after its start in which a node may not have met all running members.
_NEW: Final = 1.0
#: Seconds after which a wait begins to measure its progress. That looks at all sockets, and most waits end earlier.
_MEASURED_AFTER: Final = HELD_UP / 2
#: The same for writes that one member has already.
_LAG_MEASURED_AFTER: Final = 0.25
#: Seconds that a wait goes on when nothing moves, because an answer may be on its way back.
_PAUSE: Final = 1.0

_HasOvertime = Callable[[Sequence[PeerId] | None], bool]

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
        self._lost, self._unconfirmed = _Subjects(), _Subjects()
        self._has_warned = False

    def wait(self, all_writes: Iterable[Writes], timeout: float = inf) -> None:
        """Wait until a member has confirmed each of the writes, or none can be expected. ``finish`` reports losses."""
        deadline = self._host.unadjusted_time() + timeout
        waits = [_Wait(self._host, writes) for writes in all_writes]
        has_overtime = self._host.new_overtime()
        try:
            self._wait_for_first_member(waits, has_overtime, timeout)
            self._wait_for_slow_members(waits, has_overtime, deadline)
        finally:  # also after Ctrl-C
            for wait in waits:
                if wait.is_sent and timeout < ANSWER_TIME:
                    continue  # there was no time for a confirmation, and the writes have most probably arrived
                if wait.is_at_risk:
                    self._lost.add(wait.writes.subject)
                elif wait.is_unconfirmed:
                    self._unconfirmed.add(wait.writes.subject)

    def _wait_for_first_member(self, waits: list[_Wait], has_overtime: _HasOvertime, timeout: float) -> None:
        began = self._host.unadjusted_time()
        until = began + HELD_UP
        while True:
            now = self._host.unadjusted_time()
            has_hope = [wait.has_hope(now) for wait in waits]
            # A program's own long timeout is for a slow link, and not for the search for a member.
            if now >= began + _MEASURED_AFTER and any(
                (wait.is_on_its_way and timeout < inf) or has_overtime(wait.receivers(now))
                for wait in waits
                if wait.is_at_risk
            ):
                until = max(until, *(now + wait.pause for wait in waits))
            if now >= min(began + timeout, until) or not any(has_hope):
                return
            self._host.new_parker().park(check_pause(self._host, began))

    def _wait_for_slow_members(self, waits: list[_Wait], has_overtime: _HasOvertime, deadline: float) -> None:
        """Go on while writes move to further members. The first one may end, too, before it can pass them on."""
        began = now = self._host.unadjusted_time()
        until = began + _PAUSE
        while (slow := [peer for wait in waits for peer in wait.slow_members(now)]) and now < deadline:
            if now >= began + _LAG_MEASURED_AFTER and has_overtime(slow):
                until = now + max(wait.pause for wait in waits)
                for wait in waits:
                    wait.has_slow_link = True
            if now >= until:
                return
            self._host.new_parker().park(check_pause(self._host, began))
            now = self._host.unadjusted_time()

    def finish(self, timeout: float) -> None:
        """Wait for the writes to all open objects, and warn once if any were lost during this run."""
        try:
            self.wait([writes for source in self.sources for writes in source()], timeout)
        finally:
            if not self._has_warned:
                self._warn()

    def _warn(self) -> None:
        self._has_warned = bool(self._lost or self._unconfirmed)
        if self._lost:
            _log.warning(
                "no other member has taken the last writes of %r to %s, so they are lost. Let a program that uses the "
                "same data run beside it; on a slow link, end with stop(timeout=60). A state, a document or an event "
                "log can also be kept in a file, with store=",
                *(self._host.machine.name, str(self._lost)),
            )
        if self._unconfirmed:
            _log.warning(
                "a member has not confirmed the last writes of %r to %s. Another member has them, and must run until "
                "it has passed them on",
                *(self._host.machine.name, str(self._unconfirmed)),
            )


class _Subjects:
    """The objects that a warning names."""

    def __init__(self) -> None:
        self._named: dict[str, None] = {}
        self._has_more = False

    def add(self, subject: str) -> None:
        if len(self._named) < _MOST_NAMED:
            self._named[subject] = None
        self._has_more |= subject not in self._named

    def __bool__(self) -> bool:
        return bool(self._named)

    def __str__(self) -> str:
        return ", ".join(self._named) + (" and more" if self._has_more else "")


class _Wait:
    """The wait for a member that takes the writes to one object."""

    def __init__(self, host: Host, writes: Writes) -> None:
        self._host, self.writes = host, writes
        self.is_sent = self._is_serving = self._is_taken = self._is_closed = False
        self.has_slow_link = False
        """Whether bytes were seen on their way to the slow members."""
        self._answers = Answers()
        self._lacking: set[PeerId] = set()
        self._unmet: set[PeerId] = set()
        self._dialled: set[PeerId] = set()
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
    def is_unconfirmed(self) -> bool:
        """Whether a member on another computer may lack the writes, at the last call of ``slow_members``."""
        return bool(self._lacking or (self._unmet and self.has_slow_link))

    @property
    def pause(self) -> float:
        """Seconds for which a slow link may show nothing. A handshake that takes too long begins anew."""
        return HELD_UP if self._dialled else _PAUSE

    def receivers(self, now: float) -> Sequence[PeerId] | None:
        """The peers that are getting the writes, or the greetings before them. None if it may be any peer."""
        return None if self._is_serving else [*self._takers, *self._unmet_peers(now)]

    def slow_members(self, now: float) -> set[PeerId]:
        """The peers on other computers that may still need writes which one member has taken."""
        self._lacking, self._unmet = set(), set()
        if self._is_taken and not self.writes.is_kept:
            self.has_hope(now)  # renews the answers
            if not self._is_closed:
                far = self._host.ask(far_peers)
                unserved = self._answers.unserved or (far if self._is_serving else ())
                self._lacking = far.intersection([*self._takers, *unserved]).difference(self._confirmed)
                self._unmet = self._unmet_peers(now)
        return self._lacking | self._unmet

    def _unmet_peers(self, now: float) -> set[PeerId]:
        """The peers on other computers that have had no time to say whether they use the data."""
        try:
            far = self._host.ask(far_peers)
            # Otherwise, one peer behind a firewall would delay the end of every program.
            if not self._copies.has_veteran(self._confirmed):
                self._dialled |= self._host.ask(far_dialled_peers)
            met, self._dialled = self._dialled & far, self._dialled - far  # the answers do not name ``met`` yet
            return {*met, *self._dialled, *self._greetings.delayed(sorted(far.intersection(self._answers.silent)), now)}
        except NodeStopped:  # as in ``has_hope``
            return set()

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
        self._confirmed, self._answers = confirmed, answers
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
