"""Elects the candidate with the lowest id in a large group, by polls instead of libzyre's election.

A candidate that knows of no lower candidate starts a poll. Unless a reply names a rival, the candidate becomes leader
when all members have replied, or after ``Timing.alone``. The leader keeps polling, so that new members, and the other
side of a healed partition, learn of it. The replies contain the highest term that the members know. If that is above
the leader's term, the leader chooses a higher one.

An election in a large group costs each member one to three messages per second.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any, Final, Protocol

from zyre.core.elections.lease_state import LEADER
from zyre.core.elections.polling.large_groups import LargeGroups, Wake
from zyre.core.elections.polling.polls import Polls, Round, Tally, Topic
from zyre.core.elections.terms import MAX_TERM, Terms
from zyre.core.peers.reach import Reach
from zyre.identity import PeerId
from zyre.wire.elections.polls import FLOOD, HOLDS, Outcome, Poll
from zyre.wire.elections.terms import POLLING

__all__ = ["Rankings"]

#: Candidates with lower ids should poll first, so that the others need not poll at all. A candidate waits this many
#: seconds for each doubling of the number of members with a lower id.
_STAGGER_DELAY: Final = 0.1
#: When a group becomes small again, other members may notice that later than the leader. So the leader keeps polling
#: for this multiple of ``Timing.expired``.
_LINGER_FACTOR: Final = 3.0
#: A member forgets its favourite candidate after this many poll intervals without a poll from that candidate.
_MAX_MISSED_POLLS: Final = 5


class Contests(Protocol):
    """Access to this node's elections. ``Elections`` implements it."""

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
    max_term = MAX_TERM

    def __init__(self, large: LargeGroups, reach: Reach, terms: Terms, contests: Contests) -> None:
        super().__init__(large, reach)
        self._terms, self._contests = terms, contests
        self._timing = large.shared.profile.config.timing
        self._candidacies: dict[str, _Candidacy] = {}

    # -- this node as a candidate --------------------------------------------------------------------------------

    def stand(self, group: str, now: float) -> None:
        """Start polling a group in which this node is a candidate, or keep the polling going."""
        if group in self._candidacies:
            self._candidacies[group].needed_at = now
        elif group in self._groups.own:
            self._candidacies[group] = _Candidacy(group, now)
            self._plan(self._candidacies[group], now + _STAGGER_DELAY)

    def withdraw(self, group: str) -> None:
        """Stop being a candidate, and announce that to the members. They cannot rely on a Leave event, because they may
        see none if this node rejoins the group at once."""
        if (candidacy := self._candidacies.pop(group, None)) is not None:
            self._timers.cancel(candidacy.timer)
        if (topic := self._topics.pop((group, LEADER), None)) is not None:
            self._end(topic, FLOOD, 0, None)

    def on_departure(self, group: str, peer: PeerId, now: float) -> None:
        topic = self._topics.get((group, LEADER))
        if topic is not None and topic.favourite == peer:
            topic.favourite = None
            if (candidacy := self._candidacies.get(group)) is not None and candidacy.bid is None:
                self._plan(candidacy, now + _STAGGER_DELAY)

    def _plan(self, candidacy: _Candidacy, at: float) -> None:
        if candidacy.timer:
            self._timers.cancel(candidacy.timer)
        candidacy.timer = self._timers.add(at, Wake(self, candidacy))

    def on_wake(self, subject: Any, now: float) -> None:
        if isinstance(subject, _Candidacy):
            subject.timer = 0
            self._check_candidacy(subject, now)
        else:
            super().on_wake(subject, now)

    def _check_candidacy(self, candidacy: _Candidacy, now: float) -> None:
        """Take the next step for a group in which this node is a candidate. Called by a timer.

        If this node leads, it polls to say so. If it knows a better candidate, it waits. Otherwise it proposes itself
        in a poll, and takes the lead at the next step if no rival has appeared.
        """
        group = candidacy.group
        if is_large := self._large.is_large(group):
            candidacy.needed_at = now
        elif now > candidacy.needed_at + _LINGER_FACTOR * self._timing.expired:
            del self._candidacies[group]
            return
        topic, electorate = self._topic(group, LEADER, now), self._large.electorate(group)
        electorate.warn_of_unable(now)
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
            delay = _STAGGER_DELAY * math.log2(2 + sum(peer < self._own for peer in electorate.able))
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
            self._plan(candidacy, now + _STAGGER_DELAY)
        elif own is candidacy.bid and tally.rival is not None:
            candidacy.bid, candidacy.has_waited = None, False
            # The rival may have left without the other members knowing it yet, so try again soon.
            self._plan(candidacy, now + self._timing.alone / 4)
        elif own is candidacy.bid and tally.members > len(self._large.electorate(group).able):
            self._plan(candidacy, now)

    # -- the polls of other members ------------------------------------------------------------------------------

    def _rival_of(self, topic: Topic, origin: PeerId, leads: bool, now: float) -> PeerId | None:
        """Return a member that should lead instead of ``origin``, or None. ``leads`` says whether ``origin`` is already
        acting as the leader."""
        group, electorate = topic.group, self._large.electorate(topic.group)
        favourite, leader = topic.favourite_at(now), self._terms.leader(group)
        if self._own < origin and self._contests.is_candidate(group):
            self.stand(group, now)
            return self._own
        if favourite is not None and favourite < origin and favourite in electorate.able:
            return favourite
        if not self._large.is_large(group):
            return leader if leader is not None and leader < origin else None
        # If the current leader does not support polls, it would never learn that a poll has replaced it. So it counts
        # as a rival of every new candidate.
        return leader if not leads and leader in electorate.unable else None

    def _judge(self, topic: Topic, poll: Poll, now: float) -> Tally:
        group, leads = topic.group, bool(poll.flags & HOLDS)
        rival = self._rival_of(topic, poll.origin, leads, now)
        if rival is not None or topic.name != LEADER or poll.origin not in self._large.electorate(group).able:
            return Tally(0, self._terms.highest(group), rival)
        topic.favour(poll.origin, now + _MAX_MISSED_POLLS * self._timing.alone)
        if leads:
            self._terms.follow(group, poll.origin, poll.term)
            self._contests.accept(group, poll.origin)
        return Tally(1, self._terms.highest(group))

    def _on_outcome(self, topic: Topic, outcome: Outcome, now: float) -> None:
        self._terms.remove_leader(topic.group, outcome.origin)
        self.on_departure(topic.group, outcome.origin, now)
