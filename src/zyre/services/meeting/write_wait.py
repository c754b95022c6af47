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
#: Seconds that a wait goes on when nothing moves, because an answer may be on its way back.
_PAUSE: Final = 1.0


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
        self.is_sent = self._is_serving = self._is_taken = self._is_closed = False
        self._awaits_handshake = False
        self.has_slow_link = False
        """Whether bytes were seen on their way to the slow members."""
        self._answers = Answers()
        self._met_before: set[PeerId] | None = None
        """While a member is missed, the takers that were known without it."""
        self._lacking: set[PeerId] = set()
        self._unmet: set[PeerId] = set()
        self._dialled: set[PeerId] = set()
        self._takers: Sequence[PeerId] = ()
        self._confirmed: Sequence[PeerId] = ()
        self._greetings, self._copies = Search(host), Search(host)
        self._age = host.unadjusted_time() - host.started_at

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
        return bool(self._lacking or (self._unmet and (self.has_slow_link or self._met_before is not None)))

    def pause(self) -> float:
        """Seconds for which a slow link may show nothing. A handshake that takes too long begins anew."""
        is_expected = self.is_at_risk or self.has_slow_link or self._met_before is not None
        self._awaits_handshake |= bool(self._dialled) and is_expected
        return HELD_UP if self._awaits_handshake else _PAUSE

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

    @property
    def _looks_for_members(self) -> bool:
        """Whether unknown members count. If they always did, a peer behind a firewall would delay every end."""
        return self._age < _NEW_ON_BUSY_LINK and not self._copies.has_veteran(self._confirmed, _LASTING)

    def _misses_member(self) -> bool:
        """Whether others know a member that this node has not met. Meeting it is not enough: the first way to it may
        lead through a program that ends."""
        if self.writes.is_kept or not self._looks_for_members:
            self._met_before = None
        elif self._answers.has_strangers():
            self._met_before = set(self._takers)
        elif self._met_before is not None and not self._met_before.issuperset(self._confirmed):
            self._met_before = None
        return self._met_before is not None

    def _unmet_peers(self, now: float) -> set[PeerId]:
        """The peers on other computers that have had no time to say whether they use the data."""
        try:
            dialled = self._host.ask(far_dialled_peers) if self._looks_for_members else set()
            far = self._host.ask(far_peers)
            met = self._dialled & far  # the answers may not name them yet
            # On a slow link, the node forgets a peer whose handshake is overdue, and finds it again.
            self._dialled = self._dialled - far if self.has_slow_link else set()
            self._dialled |= dialled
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
