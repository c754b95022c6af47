"""Finds out which members have the last writes to one object, and which may still need them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import Final, NamedTuple

from zyre.core.host import Host
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.services.machine import ANSWER_TIME
from zyre.services.meeting.answers import Answers
from zyre.services.meeting.search import HELD_UP, Search, far_dialled_peers, far_peers

__all__ = ["WriteWait", "Writes"]

#: Seconds after its start in which a node may not have met all running members.
_NEW: Final = 1.0
#: The same on a busy link.
_NEW_ON_BUSY_LINK: Final = 30.0
#: Seconds after which a member is no short job, even with the longest end. It will serve peers that it alone has met.
_LASTING: Final = 150.0
#: Longest wait in seconds for a turn at a busy member, if another member has the writes.
_TURN: Final = 30.0
#: Seconds that a wait goes on when nothing moves, because an answer may be on its way back.
_PAUSE: Final = 1.0
#: Seconds by which the youngest of several new programs outlasts the others, to hear their goodbyes.
_OUTLAST: Final = 0.25


class Writes(NamedTuple):
    """The writes of a program to one object, such as "the state of 'HOME'"."""

    subject: str
    answers: Callable[[], Answers]
    is_kept: bool
    """Whether a store has them, or they were meant for this node, too. Then only known members are waited for."""


class WriteWait:
    """The wait for a member that takes the writes to one object."""

    def __init__(self, host: Host, writes: Writes) -> None:
        self._host, self.writes = host, writes
        self._is_taken = self._is_closed = self._awaits_handshake = self._had_takers = False
        self.has_slow_link = False
        """Whether bytes were seen on their way to the slow members."""
        self._answers = Answers()
        self._met_before: set[PeerId] | None = None
        """While a member is missed, the takers that were known without it."""
        self._lacking: set[PeerId] = set()
        self._unmet: set[PeerId] = set()
        self._dialled: set[PeerId] = set()
        self._owed: set[PeerId] = set()
        """All members that have not confirmed the writes, also those that are gone since the wait began."""
        self._confirmed: Sequence[PeerId] = ()
        self._unserved_veterans: Sequence[PeerId] = ()
        self._greetings, self._copies = Search(host), Search(host)
        self._began = self._hoped_at = host.unadjusted_time()
        self._age = self._began - host.started_at

    @property
    def is_sent(self) -> bool:
        """Whether all writes were sent to a member."""
        return bool(self._answers.takers)

    @property
    def is_at_risk(self) -> bool:
        """Whether the writes end with this node."""
        return not (self._is_taken or self._is_closed or self.writes.is_kept)

    @property
    def is_stranded(self) -> bool:
        """Whether the takers have ended, and a peer on a slow link has not answered in their place."""
        is_last = self._searches_if_last and self._met_before is not None and not (self._confirmed or self._is_closed)
        return is_last and (self.has_slow_link or self._awaits_handshake)

    @property
    def is_on_its_way(self) -> bool:
        """Whether a member is getting writes that are still at risk."""
        return self.is_at_risk and (self.is_sent or self._answers.is_serving)

    @property
    def is_unconfirmed(self) -> bool:
        """Whether a slow or busy member may lack the writes, at the last call of ``slow_members``."""
        is_unmet = bool(self._unmet) and self._expects_member
        was_given_up = any(at >= self._began and peer in self._owed for peer, at in self._host.fallen_silent.copy())
        return bool(self._lacking) or is_unmet or (was_given_up and not (self.writes.is_kept or self._is_closed))

    def busy_members(self, now: float) -> Sequence[PeerId]:
        """The members that may ask for the writes when they have fetched those of others."""
        if self.is_at_risk:
            return self._answers.unserved if self._answers.takes_turns else ()
        return self._unserved_veterans if now < self._began + _TURN else ()

    def pause(self) -> float:
        """Seconds for which a slow link may show nothing. A handshake that takes too long begins again."""
        return HELD_UP if self._awaits_handshake else _PAUSE

    def receivers(self, now: float) -> Sequence[PeerId] | None:
        """The peers that are getting the writes, or the greetings before them. None if it may be any peer."""
        return None if self._answers.is_serving else [*self._answers.takers, *self._unmet_peers(now)]

    def slow_members(self, now: float) -> set[PeerId]:
        """The peers that may still need writes which one member has taken: on other computers, or busy."""
        self._lacking, self._unmet, self._unserved_veterans = set(), set(), ()
        if self._is_taken and not self.writes.is_kept:
            self.has_hope(now)  # renews the answers
            if not self._is_closed:
                far = self._host.ask(far_peers)
                unserved = self._answers.unserved or (far if self._answers.is_serving else ())
                self._lacking = far.intersection([*self._answers.takers, *unserved]).difference(self._confirmed)
                self._unserved_veterans = self._find_unserved_veterans()
                self._lacking.update(self._unserved_veterans)
                self._unmet = self._unmet_peers(now)
        return self._lacking | self._unmet

    def _find_unserved_veterans(self) -> list[PeerId]:
        """The members that lack the writes, and had run for some seconds when this wait began. A taker may end before
        their turn comes. Newer ones are left out, or each of many short programs would wait for all others."""
        unserved = self._answers.unserved if self._answers.takes_turns else ()
        return [peer for peer in unserved if self._copies.has_veteran([peer], HELD_UP - self._age)]

    @property
    def _expects_member(self) -> bool:
        return self.has_slow_link or self._met_before is not None

    @property
    def _looks_for_members(self) -> bool:
        """Whether unknown members count. If they always did, a peer behind a firewall would delay every end."""
        return self._age < _NEW_ON_BUSY_LINK and not self._copies.has_veteran(self._confirmed, _LASTING)

    @property
    def _searches_if_last(self) -> bool:
        """Whether this node must search like a single writer if the takers end. A program with several nodes brings its
        own members, and should not pause after it has stopped them."""
        is_exempt = self.writes.is_kept or self._host.has_siblings or self._host.is_hidden
        return self._is_taken and self._age < HELD_UP and not is_exempt

    def _is_last(self) -> bool:
        """Whether the takers have ended. One that had closed the data before, and still runs, is no short job."""
        gone = self._answers.last_gone
        if self.is_sent or gone is None:
            return False
        return self._had_takers or self._host.ask(lambda machine: gone not in machine.directory.by_id)

    def _awaits_goodbyes(self, now: float) -> bool:
        """Of programs that start and end together, one must notice that it is the last."""
        return (
            self._searches_if_last
            and self._had_takers
            and now < min(self._hoped_at + _OUTLAST, self._host.started_at + HELD_UP)
            and not self._copies.has_veteran(self._confirmed)
            and self._copies.is_youngest(self._confirmed)
        )

    def _misses_member(self) -> bool:
        """Whether others know a member that this node has not met, or have left the search for one to this node.
        Meeting it is not enough: the first way to it may lead through a program that ends."""
        if self.writes.is_kept or not self._looks_for_members:
            self._met_before = None
        elif self._answers.has_strangers() or (self._searches_if_last and self._is_last()):
            self._met_before = set(self._answers.takers)
        elif self._met_before is not None and not self._met_before.issuperset(self._confirmed):
            self._met_before = None
        return self._met_before is not None

    def _unmet_peers(self, now: float) -> set[PeerId]:
        """The peers on other computers that have had no time to say whether they use the data."""
        try:
            dialled = self._host.ask(far_dialled_peers) if self._looks_for_members else set()
            far = self._host.ask(far_peers)
            met = self._dialled & far  # the answers may not name them yet
            # On a slow link, the node forgets a peer with an overdue handshake, and finds it again.
            self._dialled = self._dialled - far if self.has_slow_link else set()
            self._dialled |= dialled
            self._awaits_handshake |= bool(self._dialled) and (self.is_at_risk or self._expects_member)
            silent = sorted(far.intersection(self._answers.silent))
            longest = 2 * HELD_UP if self.is_stranded else ANSWER_TIME  # TCP may have to send the answer again
            return {*met, *self._dialled, *self._greetings.delayed(silent, longest, now)}
        except NodeStopped:  # as in ``has_hope``
            return set()

    def has_hope(self, now: float) -> bool:
        """Whether a member that needs the writes may take them soon."""
        if self._is_closed:
            return False
        try:
            if not self._has_hope(self.writes.answers(), now):
                return self._awaits_goodbyes(now)
        except NodeStopped:  # another thread has closed the object or stopped the node, and has waited itself
            self._is_closed = True
            return False
        self._hoped_at = now
        return True

    def _has_hope(self, answers: Answers, now: float) -> bool:
        for peer in set(self._answers.takers).difference(answers.takers):
            self._copies.forget(peer)  # its report will not cover the next messages
        self._answers = answers
        self._had_takers |= self.is_sent
        # The second check is for the report that has just brought a confirmation, but also a loss.
        confirmed = self._trusted(self._copies.confirmed(self._trusted(answers.takers, now), now), now)
        self._confirmed = confirmed
        self._owed = self._owed.union(answers.takers, answers.unserved).difference(confirmed)
        self._is_taken |= answers.was_taken or bool(confirmed)
        if answers.is_spreading:
            return True
        if self._misses_member() and now < self._host.started_at + HELD_UP:
            return True
        # Two programs that start and end together must not rely on each other while they still meet members.
        if self._is_taken and (self._age >= _NEW or self._copies.has_veteran(confirmed)):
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
