"""The election of the lowest candidate in a large group.

A candidate that knows of no lower one sends a poll. It leads when all members have answered, or after ``Timing.alone``,
unless an answer names a rival. The leader repeats its poll, so new members and the other side of a healed cut learn of
it. Their answers have the highest term, which the leader then exceeds.
"""

from __future__ import annotations

import math
from typing import Any, Final, Protocol

from zyre.core.elections.lease_state import LEADER
from zyre.core.elections.polling.large_groups import LargeGroups, Wake
from zyre.core.elections.polling.polls import Polls, Round, Tally, Topic
from zyre.core.elections.terms import MOST, Terms
from zyre.core.peers.reach import Reach
from zyre.identity import PeerId
from zyre.support.light.dataclasses import dataclass
from zyre.wire.elections.polls import FLOOD, HOLDS, Outcome, Poll
from zyre.wire.elections.terms import POLLING

__all__ = ["Rankings"]

#: Seconds that a candidate waits before its poll, for each doubling of the number of lower members.
_STEP: Final = 0.1
#: A leader polls a group that has become small for this multiple of ``Timing.expired``. Other members notice it later.
_AFTERMATH: Final = 3.0
#: A member forgets a silent favourite after this number of its polls.
_MISSED_POLLS: Final = 5


class Contests(Protocol):
    """The elections of this node; see ``Elections``."""

    def is_candidate(self, group: str) -> bool: ...
    def accept(self, group: str, leader: PeerId) -> None: ...


@dataclass(slots=True, eq=False)
class _Candidacy:
    group: str
    needed_at: float
    timer: int = 0
    has_waited: bool = False
    bid: Round | None = None
    """The poll by which this node tries to become the leader."""


class Rankings(Polls):
    """Holds elections by polls."""

    __slots__ = ("_candidacies", "_contests", "_terms", "_timing")

    message_id = POLLING
    most_term = MOST

    def __init__(self, large: LargeGroups, reach: Reach, terms: Terms, contests: Contests) -> None:
        super().__init__(large, reach)
        self._terms, self._contests = terms, contests
        self._timing = large.shared.profile.config.timing
        self._candidacies: dict[str, _Candidacy] = {}

    # -- this node as a candidate --------------------------------------------------------------------------------

    def stand(self, group: str, now: float) -> None:
        """Begin or continue to poll a group, in which this node is a candidate."""
        if group in self._candidacies:
            self._candidacies[group].needed_at = now
        elif group in self._groups.own:
            self._candidacies[group] = _Candidacy(group, now)
            self._plan(self._candidacies[group], now + _STEP)

    def withdraw(self, group: str) -> None:
        """Tell the members, which may see no Leave if this node joins again at once."""
        if (candidacy := self._candidacies.pop(group, None)) is not None:
            self._timers.cancel(candidacy.timer)
        if (topic := self._topics.pop((group, LEADER), None)) is not None:
            self._end(topic, FLOOD, 0, None)

    def on_departure(self, group: str, peer: PeerId, now: float) -> None:
        topic = self._topics.get((group, LEADER))
        if topic is not None and topic.favourite == peer:
            topic.favourite = None
            if (candidacy := self._candidacies.get(group)) is not None and candidacy.bid is None:
                self._plan(candidacy, now + _STEP)

    def _plan(self, candidacy: _Candidacy, at: float) -> None:
        if candidacy.timer:
            self._timers.cancel(candidacy.timer)
        candidacy.timer = self._timers.add(at, Wake(self, candidacy))

    def on_wake(self, subject: Any, now: float) -> None:
        if isinstance(subject, _Candidacy):
            subject.timer = 0
            self._look(subject, now)
        else:
            super().on_wake(subject, now)

    def _look(self, candidacy: _Candidacy, now: float) -> None:
        group = candidacy.group
        if is_large := self._large.is_large(group):
            candidacy.needed_at = now
        elif now > candidacy.needed_at + _AFTERMATH * self._timing.expired:
            del self._candidacies[group]
            return
        topic, electorate = self._topic(group, LEADER, now), self._large.electorate(group)
        electorate.name_unable(now)
        delay = self._timing.alone
        if self._terms.leader(group) == self._own:
            self._lead(topic, candidacy, now)
        elif not is_large or self._rival_of(topic, self._own, False, now) is not None:
            candidacy.bid, candidacy.has_waited = None, False
        elif candidacy.bid is not None:
            self._lead(topic, candidacy, now)
        elif candidacy.has_waited:
            candidacy.bid = self._begin(topic, FLOOD, 0, 0, Tally(1), now)
        else:
            candidacy.has_waited = True
            delay = _STEP * math.log2(2 + sum(peer < self._own for peer in electorate.able))
        self._plan(candidacy, now + delay)

    def _lead(self, topic: Topic, candidacy: _Candidacy, now: float) -> None:
        candidacy.bid, candidacy.has_waited = None, False
        self._terms.lead(topic.group, now)
        self._contests.accept(topic.group, self._own)
        self._begin(topic, HOLDS, self._terms.highest(topic.group), 0, Tally(1), now)

    def _on_tally(self, topic: Topic, own: Round, tally: Tally, now: float) -> None:
        group, candidacy = topic.group, self._candidacies.get(topic.group)
        if candidacy is None:
            return
        if self._terms.note(group, tally.highest) and self._terms.leader(group) == self._own:
            self._plan(candidacy, now + _STEP)
        elif own is candidacy.bid and tally.rival is not None:
            candidacy.bid, candidacy.has_waited = None, False
            self._plan(candidacy, now + self._timing.alone / 4)  # other members may not know yet that the rival is gone
        elif own is candidacy.bid and tally.members > len(self._large.electorate(group).able):
            self._plan(candidacy, now)

    # -- the polls of other members ------------------------------------------------------------------------------

    def _rival_of(self, topic: Topic, origin: PeerId, leads: bool, now: float) -> PeerId | None:
        """A member that has a better right to lead than ``origin``."""
        group, electorate = topic.group, self._large.electorate(topic.group)
        favourite, leader = topic.favourite_at(now), self._terms.leader(group)
        if self._own < origin and self._contests.is_candidate(group):
            self.stand(group, now)
            return self._own
        if favourite is not None and favourite < origin and favourite in electorate.able:
            return favourite
        if not self._large.is_large(group):
            return leader if leader is not None and leader < origin else None
        # A leader without polls would not learn that it was replaced.
        return leader if not leads and leader in electorate.unable else None

    def _judge(self, topic: Topic, poll: Poll, now: float) -> Tally:
        group, leads = topic.group, bool(poll.flags & HOLDS)
        rival = self._rival_of(topic, poll.origin, leads, now)
        if rival is not None or topic.name != LEADER or poll.origin not in self._large.electorate(group).able:
            return Tally(0, self._terms.highest(group), rival)
        topic.favour(poll.origin, now + _MISSED_POLLS * self._timing.alone)
        if leads:
            self._terms.follow(group, poll.origin, poll.term)
            self._contests.accept(group, poll.origin)
        return Tally(1, self._terms.highest(group))

    def _on_outcome(self, topic: Topic, outcome: Outcome, now: float) -> None:
        self._terms.remove_leader(topic.group, outcome.origin)
        self.on_departure(topic.group, outcome.origin, now)
