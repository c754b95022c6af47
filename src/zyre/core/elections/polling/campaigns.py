"""Leases in a large group, where a claimant cannot connect to every voter. Every member still votes by the rules of
``lease_state``, but the requests and votes travel in polls along a spanning tree (see ``polls``).

A vote counts the same whether it travels in a poll or directly. So any two majorities overlap, even while a group grows
or shrinks, or while its members disagree on whether it is large. A small committee of voters would not be safe, because
each side of a network partition would choose its own committee.

The rest of this module only prevents split votes. Each member remembers one claimant as its *favourite*. A claimant
does not poll while another claimant is the favourite, and it yields to a claimant with a lower identity. A node that
releases a lease names a waiting member as the next favourite.
"""

from __future__ import annotations

import math
from collections.abc import Set
from dataclasses import dataclass
from typing import Any, Final, Protocol

from zyre.core.elections.lease_state import LEADER, MAX_TERM, Claim, VoterState
from zyre.core.elections.polling.large_groups import LargeGroups, Wake
from zyre.core.elections.polling.polls import UUID_BYTES, Polls, Round, Tally, Topic
from zyre.core.peers.reach import Reach
from zyre.identity import PeerId
from zyre.wire.elections import leases
from zyre.wire.elections.polls import FLOOD, HOLDS, Outcome, Poll

__all__ = ["Campaigns"]

#: Maximum seconds between two polls: of a claimant that retries, and of a holder that renews its lease. For short
#: leases the intervals shrink, so that at least three polls fit into a lease.
_RETRY_INTERVAL, _RENEWAL_INTERVAL = 1.0, 2.5
#: To avoid split votes, members prefer one claimant, the favourite, and other claimants wait. A claimant stays the
#: favourite for at most this many seconds after its last poll, or twice as long under overload.
_FAVOURITE_TIMEOUT: Final = 3.0
#: With a long lease, a stalled node could keep other claimants waiting for a long time. This timeout, in seconds,
#: limits that in two ways. Other claimants defer to a holder for at most this long after its last poll. And a claimant
#: that has no majority after this long releases its votes.
_STALL_TIMEOUT: Final = 10.0
#: Estimated seconds until a poll has reached all members: normally, and when the computer is overloaded.
_SPREAD_TIME, _OVERLOADED_SPREAD_TIME = 0.05, 0.3
#: A release is not acknowledged, so the sender would not notice if the spanning tree had broken. A release therefore
#: uses the tree only within this many seconds after the claim's first poll. Later releases are flooded over all links.
_MAX_TREE_AGE: Final = 0.5
#: The first polls of a claim usually fail for brief reasons: a broken spanning tree, or votes that a rival has not
#: released yet. So a claimant makes up to this many polls in quick succession, before it falls back to the normal retry
#: interval.
_MAX_QUICK_POLLS: Final = 3


class LeaseRecords(Protocol):
    """Access to this node's claims and votes. ``Leases`` implements it."""

    def claim_of(self, group: str, name: str) -> Claim | None: ...
    def voter_state(self, group: str, name: str) -> VoterState: ...
    def may_vote(self, seconds: float, now: float) -> bool: ...
    def satisfies_census(self, claim: Claim, voters: Set[PeerId], now: float) -> bool: ...
    def next_term(self, claim: Claim, now: float) -> int: ...
    def ask_at(self, claim: Claim, at: float) -> None: ...
    def take(self, claim: Claim) -> None: ...
    def follow(self, group: str, peer: PeerId, name: str, term: int, until: float, now: float) -> None: ...
    def clear_leader(self, group: str, peer: PeerId) -> None: ...


@dataclass(slots=True, eq=False)
class _Campaign:
    """The state of the polls for one claim, from its first poll until its votes are released."""

    began_at: float
    polls: int = 0
    successor: PeerId | None = None
    is_young: bool = True


class Campaigns(Polls):
    """Requests leases by polls, and votes in the polls of other members."""

    __slots__ = ("_leases", "_campaigns")

    message_id = leases.POLLING
    max_term = MAX_TERM

    def __init__(self, large: LargeGroups, reach: Reach, records: LeaseRecords) -> None:
        super().__init__(large, reach)
        self._leases = records
        self._campaigns: dict[tuple[str, str], _Campaign] = {}

    # -- this node's claims --------------------------------------------------------------------------------------

    def ask(self, claim: Claim, now: float) -> None:
        """Start a poll to request or renew a lease. Postpone the poll if too few members are present for a majority, or
        if another claimant comes first."""
        topic, electorate = self._topic(claim.group, claim.name, now), self._large.electorate(claim.group)
        electorate.warn_of_unable(now)
        electorate.check_size(claim.size)
        campaign = self._campaigns.get((claim.group, claim.name))
        if claim.held:
            self._poll(topic, claim, now)
        elif not self._is_enough(claim, electorate.able | {self._own}, now):
            self._back_off(claim, now + _RETRY_INTERVAL, now)
        elif campaign is not None and now >= campaign.began_at + min(claim.seconds, _STALL_TIMEOUT):
            # The campaign has gone on too long without a majority. Release its votes, because another claimant may be
            # able to reach more members. The next campaign also takes a new term from the clock, which is needed to
            # exceed any term that restarted voters have forgotten.
            self._back_off(claim, now, now)
        elif campaign is None and now < (free_at := self._free_at(topic)):
            self._back_off(claim, min(free_at, now + _FAVOURITE_TIMEOUT), now)
        else:
            self._poll(topic, claim, now)

    def runs(self, claim: Claim) -> bool:
        return (claim.group, claim.name) in self._campaigns

    @property
    def _favour(self) -> float:
        return 2 * _FAVOURITE_TIMEOUT if self._large.is_overloaded() else _FAVOURITE_TIMEOUT

    def _free_at(self, topic: Topic) -> float:
        vote = self._leases.voter_state(topic.group, topic.name)
        waits = (vote.holder, vote.until), (topic.favourite, topic.favoured_until)
        return max((until for peer, until in waits if peer not in (None, self._own)), default=-math.inf)

    def _back_off(self, claim: Claim, until: float, now: float) -> None:
        """Release the claim's votes, and retry shortly after ``until``.

        If all waiting claimants retried at the same moment, they would split the votes. So each adds a pseudo-random
        delay. Only a few get a short one: the number of claimants that have retried doubles every ``_SPREAD_TIME``
        seconds. The later claimants see the polls of the first few, and keep waiting.
        """
        self.release(claim)
        claim.give_up()
        turn = (int(self._own[-8:], 16) ^ claim.attempt * 2_654_435_761) % 1021
        spreading = _OVERLOADED_SPREAD_TIME if self._large.is_overloaded() else _SPREAD_TIME
        self._leases.ask_at(claim, max(now, until) + spreading * math.log2(2 + turn))

    def _poll(self, topic: Topic, claim: Claim, now: float) -> None:
        campaign = self._campaigns.setdefault((claim.group, claim.name), _Campaign(now))
        # Reuse the term of the previous poll, so that late votes for that poll still count. A new term is needed only
        # if a voter has reported one that is at least as high.
        is_unbeaten = campaign.polls and self._leases.voter_state(claim.group, claim.name).seen < claim.term
        claim.ask(claim.term if claim.held or is_unbeaten else self._leases.next_term(claim, now), now)
        campaign.polls += 1
        if campaign.polls == 1:
            self._timers.add(now + _MAX_TREE_AGE, Wake(self, campaign))
        again_at = now + min(
            claim.seconds / 3, _RENEWAL_INTERVAL if claim.held or self._large.is_overloaded() else _RETRY_INTERVAL
        )
        self._leases.ask_at(claim, min(again_at, claim.held_until) if claim.held else again_at)
        milliseconds = int(claim.seconds * 1000)
        tally = self._vote(topic, self._own, claim.term, milliseconds / 1000, claim.held, now)
        self._begin(topic, HOLDS * claim.held, claim.term, milliseconds, tally, now)

    def on_wake(self, subject: Any, now: float) -> None:
        if isinstance(subject, _Campaign):
            subject.is_young = False
        else:
            super().on_wake(subject, now)

    def _on_tally(self, topic: Topic, own: Round, tally: Tally, now: float) -> None:
        claim, campaign = self._leases.claim_of(topic.group, topic.name), self._campaigns.get((topic.group, topic.name))
        if claim is None or campaign is None or own.poll.term != claim.term:
            return
        is_complete = own is topic.own_round and not own.awaited
        campaign.successor = tally.rival if is_complete else tally.rival or campaign.successor
        vote = self._leases.voter_state(topic.group, topic.name)
        vote.seen = max(vote.seen, tally.highest)
        if not own.is_won and self._is_majority(claim, tally.voters, now) and claim.extend(own.began_at, now):
            if claim.name == LEADER:
                left = int((claim.held_until - now) * 1000)
                self._spread(topic, Outcome(*own.poll[:4], HOLDS, claim.term, left, None), None)
            own.is_won = True
            topic.favour(self._own, claim.held_until, is_held=True)
            self._leases.take(claim)
        elif is_complete and not claim.held and campaign.polls < _MAX_QUICK_POLLS:
            self._leases.ask_at(claim, now + _SPREAD_TIME)

    def _is_majority(self, claim: Claim, voters: bytes, now: float) -> bool:
        electorate = self._large.electorate(claim.group)
        needed = claim.needed(electorate.voters)
        if len(voters) < needed * UUID_BYTES:
            return False
        # Count distinct identities, because a member that has forgotten a poll replies to it a second time.
        named = set(voters.hex(" ", UUID_BYTES).upper().split())
        return self._is_enough(claim, {peer for peer in (self._own, *electorate.able) if peer in named}, now)

    def _is_enough(self, claim: Claim, voters: Set[PeerId], now: float) -> bool:
        needed = claim.needed(self._large.electorate(claim.group).voters)
        return len(voters) >= needed and self._leases.satisfies_census(claim, voters, now)

    def release(self, claim: Claim) -> None:
        """Free the votes that polls have won for a claim."""
        key = claim.group, claim.name
        campaign, topic = self._campaigns.pop(key, None), self._topics.get(key)
        if campaign is None:
            return
        vote = self._leases.voter_state(*key)
        vote.release(self._own, claim.term)
        # Make the next claim use a higher term. Otherwise this release could arrive late, and withdraw the votes for
        # that next claim.
        vote.seen = max(vote.seen, claim.term)
        if topic is not None:
            # If a release is lost, the voters stay blocked until the lease expires. So flood the release of a long
            # lease.
            trusts_tree = campaign.is_young and claim.seconds <= _STALL_TIMEOUT
            self._end(topic, 0 if trusts_tree else FLOOD, claim.term, campaign.successor)
            self._hand_over(topic, self._own, campaign.successor, topic.used_at)

    # -- the claims of other members -----------------------------------------------------------------------------

    def _judge(self, topic: Topic, poll: Poll, now: float) -> Tally:
        holds, favourite = bool(poll.flags & HOLDS), topic.favourite_at(now) or poll.origin
        if not holds and favourite != poll.origin and (topic.is_held or favourite < poll.origin):
            return Tally()
        claim, campaign = self._leases.claim_of(topic.group, topic.name), self._campaigns.get((topic.group, topic.name))
        if claim is not None and campaign is not None and not claim.held:
            campaign.successor = poll.origin
            self._back_off(claim, now + _RETRY_INTERVAL, now)
        vote = self._leases.voter_state(topic.group, topic.name)
        vote.seen = max(vote.seen, poll.term)
        tally = self._vote(topic, poll.origin, poll.term, poll.milliseconds / 1000, holds, now)
        tally.rival = None if claim is None else self._own
        return tally

    def _vote(self, topic: Topic, origin: PeerId, term: int, seconds: float, holds: bool, now: float) -> Tally:
        topic.favour(origin, now + min(seconds, _STALL_TIMEOUT if holds else self._favour), is_held=holds)
        vote = self._leases.voter_state(topic.group, topic.name)
        own = self._leases.claim_of(topic.group, topic.name)
        may_vote = self._leases.may_vote(seconds, now) and (own is None or not own.held or origin == self._own)
        if (vote.back if holds else vote.vote)(origin, term, seconds, now, may_vote):
            return Tally(1, voters=self._own.octets)
        return Tally(1, vote.highest)

    def _on_outcome(self, topic: Topic, outcome: Outcome, now: float) -> None:
        group, origin = topic.group, outcome.origin
        if outcome.flags & HOLDS:
            if topic.name == LEADER and origin in (electorate := self._large.electorate(group)).able:
                until = now + outcome.milliseconds / 1000
                self._leases.follow(group, origin, electorate.name_of(origin), outcome.term, until, now)
            return
        self._leases.voter_state(group, topic.name).release(origin, outcome.term)
        if topic.name == LEADER:
            self._leases.clear_leader(group, origin)
        self._hand_over(topic, origin, outcome.successor, now)
        claim = self._leases.claim_of(group, topic.name)
        if claim is not None and claim.is_backing_off and topic.favourite == self._own:
            self._leases.ask_at(claim, now)
        elif claim is not None and claim.is_backing_off and topic.favourite is None:
            self._back_off(claim, now, now)

    def _hand_over(self, topic: Topic, origin: PeerId, successor: PeerId | None, now: float) -> None:
        if topic.favourite == origin:
            topic.favour(successor, now + self._favour)
