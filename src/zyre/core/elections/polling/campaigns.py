"""Leases in a large group. Every member votes by the rules of ``lease_state``, and polls carry the votes.

A vote is the same whether it travels in a poll or directly. So majorities overlap while a group grows or shrinks, and
while its members disagree about its size. A committee could not give that: each side of a cut would choose its own.

The rest of this module only keeps claimants from splitting the votes. A claimant stays silent while another one is the
favourite, and gives way to a lower identity. A node that releases a lease names a waiting member as the next favourite.
"""

from __future__ import annotations

import math
from typing import Any, Final, Protocol

from zyre.core.elections.lease_state import LEADER, MOST_TERM, Claim, VoterState
from zyre.core.elections.polling.large_groups import LargeGroups, Wake
from zyre.core.elections.polling.polls import UUID_BYTES, Polls, Round, Tally, Topic
from zyre.core.peers.reach import Reach
from zyre.identity import PeerId
from zyre.support.light.dataclasses import dataclass
from zyre.wire.elections import leases
from zyre.wire.elections.polls import FLOOD, HOLDS, Outcome, Poll

__all__ = ["Campaigns"]

#: Longest time in seconds between two polls of a claimant, and of a holder. At least three fit into a lease.
_RETRY, _RENEWAL = 1.0, 2.5
#: Longest time in seconds for which a silent claimant stays the favourite. Under overload it is twice as long.
_FAVOUR: Final = 3.0
#: Longest time in seconds for which a silent holder stays the favourite, or a claimant keeps votes without a majority.
_LONGEST: Final = 10.0
#: Seconds in which a poll reaches all members: usually, and under overload.
_SPREADING, _STRAINED_SPREADING = 0.05, 0.3
#: Seconds after the first poll in which a release trusts the tree. Later ones flood, because they get no answer.
_YOUNG: Final = 0.5
#: So many polls follow each other at once if they fail: a broken tree, or the votes for a rival, pass quickly.
_QUICK_POLLS: Final = 3


class Books(Protocol):
    """The claims and votes of this node; see ``Leases``."""

    def claim_of(self, group: str, name: str) -> Claim | None: ...
    def voter_state(self, group: str, name: str) -> VoterState: ...
    def may_vote(self, seconds: float, now: float) -> bool: ...
    def next_term(self, claim: Claim, now: float) -> int: ...
    def ask_at(self, claim: Claim, at: float) -> None: ...
    def take(self, claim: Claim) -> None: ...
    def follow(self, group: str, peer: PeerId, name: str, term: int, until: float, now: float) -> None: ...
    def clear_leader(self, group: str, peer: PeerId) -> None: ...


@dataclass(slots=True, eq=False)
class _Campaign:
    """The polls for one claim, until its votes are released."""

    began_at: float
    polls: int = 0
    successor: PeerId | None = None
    is_young: bool = True


class Campaigns(Polls):
    """Requests leases by polls, and votes in the polls of other members."""

    __slots__ = ("_books", "_campaigns")

    message_id = leases.POLLING
    most_term = MOST_TERM

    def __init__(self, large: LargeGroups, reach: Reach, books: Books) -> None:
        super().__init__(large, reach)
        self._books = books
        self._campaigns: dict[tuple[str, str], _Campaign] = {}

    # -- this node's claims --------------------------------------------------------------------------------------

    def ask(self, claim: Claim, now: float) -> None:
        """Request or renew a lease, or wait for this node's turn."""
        topic, electorate = self._topic(claim.group, claim.name, now), self._large.electorate(claim.group)
        electorate.name_unable(now)
        electorate.check_size(claim.size)
        campaign = self._campaigns.get((claim.group, claim.name))
        if claim.held:
            self._poll(topic, claim, now)
        elif len(electorate.able) + 1 < claim.needed(electorate.voters):
            self._rest(claim, now + _RETRY, now)
        elif campaign is not None and now >= campaign.began_at + min(claim.seconds, _LONGEST):
            # Another claimant may reach more members. Also, a term must be later than those that restarted voters knew.
            self._rest(claim, now, now)
        elif campaign is None and now < (free_at := self._free_at(topic)):
            self._rest(claim, min(free_at, now + _FAVOUR), now)
        else:
            self._poll(topic, claim, now)

    def runs(self, claim: Claim) -> bool:
        return (claim.group, claim.name) in self._campaigns

    @property
    def _favour(self) -> float:
        return 2 * _FAVOUR if self._large.is_strained() else _FAVOUR

    def _free_at(self, topic: Topic) -> float:
        vote = self._books.voter_state(topic.group, topic.name)
        waits = (vote.holder, vote.until), (topic.favourite, topic.favoured_until)
        return max((until for peer, until in waits if peer not in (None, self._own)), default=-math.inf)

    def _rest(self, claim: Claim, until: float, now: float) -> None:
        """Ask again a little after ``until``. Each further ``_SPREADING`` wakes twice as many members."""
        self.release(claim)
        claim.give_up()
        turn = (int(self._own[-8:], 16) ^ claim.attempt * 2_654_435_761) % 1021
        spreading = _STRAINED_SPREADING if self._large.is_strained() else _SPREADING
        self._books.ask_at(claim, max(now, until) + spreading * math.log2(2 + turn))

    def _poll(self, topic: Topic, claim: Claim, now: float) -> None:
        campaign = self._campaigns.setdefault((claim.group, claim.name), _Campaign(now))
        # With an unchanged term, late answers to earlier polls still count.
        is_unbeaten = campaign.polls and self._books.voter_state(claim.group, claim.name).seen < claim.term
        claim.ask(claim.term if claim.held or is_unbeaten else self._books.next_term(claim, now), now)
        campaign.polls += 1
        if campaign.polls == 1:
            self._timers.add(now + _YOUNG, Wake(self, campaign))
        again_at = now + min(claim.seconds / 3, _RENEWAL if claim.held or self._large.is_strained() else _RETRY)
        self._books.ask_at(claim, min(again_at, claim.held_until) if claim.held else again_at)
        milliseconds = int(claim.seconds * 1000)
        tally = self._vote(topic, self._own, claim.term, milliseconds / 1000, claim.held, now)
        self._begin(topic, HOLDS * claim.held, claim.term, milliseconds, tally, now)

    def on_wake(self, subject: Any, now: float) -> None:
        if isinstance(subject, _Campaign):
            subject.is_young = False
        else:
            super().on_wake(subject, now)

    def _on_tally(self, topic: Topic, own: Round, tally: Tally, now: float) -> None:
        claim, campaign = self._books.claim_of(topic.group, topic.name), self._campaigns.get((topic.group, topic.name))
        if claim is None or campaign is None or own.poll.term != claim.term:
            return
        is_complete = own is topic.own_round and not own.awaited
        campaign.successor = tally.rival if is_complete else tally.rival or campaign.successor
        vote = self._books.voter_state(topic.group, topic.name)
        vote.seen = max(vote.seen, tally.highest)
        if not own.is_won and self._is_majority(claim, tally.voters) and claim.extend(own.began_at, now):
            if claim.name == LEADER:
                left = int((claim.held_until - now) * 1000)
                self._spread(topic, Outcome(*own.poll[:4], HOLDS, claim.term, left, None), None)
            own.is_won = True
            topic.favour(self._own, claim.held_until, is_held=True)
            self._books.take(claim)
        elif is_complete and not claim.held and campaign.polls < _QUICK_POLLS:
            self._books.ask_at(claim, now + _SPREADING)

    def _is_majority(self, claim: Claim, voters: bytes) -> bool:
        electorate = self._large.electorate(claim.group)
        needed = claim.needed(electorate.voters)
        if len(voters) < needed * UUID_BYTES:
            return False
        # Names and not a count, because a member that has forgotten a poll answers it twice.
        named = set(voters.hex(" ", UUID_BYTES).upper().split())
        return len(named.intersection(electorate.able)) + (self._own in named) >= needed

    def release(self, claim: Claim) -> None:
        """Free the votes that polls have won for a claim."""
        key = claim.group, claim.name
        campaign, topic = self._campaigns.pop(key, None), self._topics.get(key)
        if campaign is None:
            return
        vote = self._books.voter_state(*key)
        vote.release(self._own, claim.term)
        vote.seen = max(vote.seen, claim.term)  # a late release must not free the votes of the next claim
        if topic is not None:
            trusts_tree = campaign.is_young and claim.seconds <= _LONGEST  # a lost release costs a whole lease
            self._end(topic, 0 if trusts_tree else FLOOD, claim.term, campaign.successor)
            self._hand_over(topic, self._own, campaign.successor, topic.used_at)

    # -- the claims of other members -----------------------------------------------------------------------------

    def _judge(self, topic: Topic, poll: Poll, now: float) -> Tally:
        holds, favourite = bool(poll.flags & HOLDS), topic.favourite_at(now) or poll.origin
        if not holds and favourite != poll.origin and (topic.is_held or favourite < poll.origin):
            return Tally()
        claim, campaign = self._books.claim_of(topic.group, topic.name), self._campaigns.get((topic.group, topic.name))
        if claim is not None and campaign is not None and not claim.held:
            campaign.successor = poll.origin
            self._rest(claim, now + _RETRY, now)
        vote = self._books.voter_state(topic.group, topic.name)
        vote.seen = max(vote.seen, poll.term)
        tally = self._vote(topic, poll.origin, poll.term, poll.milliseconds / 1000, holds, now)
        tally.rival = None if claim is None else self._own
        return tally

    def _vote(self, topic: Topic, origin: PeerId, term: int, seconds: float, holds: bool, now: float) -> Tally:
        topic.favour(origin, now + min(seconds, _LONGEST if holds else self._favour), is_held=holds)
        vote = self._books.voter_state(topic.group, topic.name)
        if (vote.back if holds else vote.vote)(origin, term, seconds, now, self._books.may_vote(seconds, now)):
            return Tally(1, voters=self._own.octets)
        return Tally(1, vote.highest)

    def _on_outcome(self, topic: Topic, outcome: Outcome, now: float) -> None:
        group, origin = topic.group, outcome.origin
        if outcome.flags & HOLDS:
            if topic.name == LEADER and origin in (electorate := self._large.electorate(group)).able:
                until = now + outcome.milliseconds / 1000
                self._books.follow(group, origin, electorate.name_of(origin), outcome.term, until, now)
            return
        self._books.voter_state(group, topic.name).release(origin, outcome.term)
        if topic.name == LEADER:
            self._books.clear_leader(group, origin)
        self._hand_over(topic, origin, outcome.successor, now)
        claim = self._books.claim_of(group, topic.name)
        if claim is not None and claim.resting and topic.favourite == self._own:
            self._books.ask_at(claim, now)
        elif claim is not None and claim.resting and topic.favourite is None:
            self._rest(claim, now, now)

    def _hand_over(self, topic: Topic, origin: PeerId, successor: PeerId | None, now: float) -> None:
        if topic.favourite == origin:
            topic.favour(successor, now + self._favour)
