"""Leases: distributed locks (mutexes) and group leaderships that a majority of the group's members grants to one node
for a limited time.

All admitted members with extensions vote; lease_state.py has the rules. Plain 36/ZRE peers get no messages about leases
and do not count, nor do strangers; see ``voters``. In a large group, ``polling.campaigns`` carries the requests and
votes. If the program has stated no size, ``census`` knows which members count for a majority.

Members with another version of zyre's protocol hold votes of their own, which this node cannot see. While they are
enough for a majority, this node neither requests nor renews a lease, because both sides could have a holder.

A term is a number that increases with each new holder. Terms start at the time of day in milliseconds, so that they
increase even if all voters have restarted and forgotten the last one.

A restarted node has forgotten its votes, and a lease that it granted before the restart may still be valid. So it does
not vote until it has run for the duration of the requested lease. The only member of a group of size 1 need not wait
that long, because it can have granted a lock only to itself.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.core.effects import Warn
from zyre.core.elections.census import Census
from zyre.core.elections.lease_state import LEADER, MAX_TERM, Claim, VoterState, token_of
from zyre.core.elections.polling.large_groups import LargeGroups, has_polling
from zyre.core.elections.terms import Terms
from zyre.core.elections.voters import is_voter, warn_of_strangers
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import PeerState
from zyre.core.timers import NEVER
from zyre.events import Leader, Leaderless
from zyre.identity import LeaderId, PeerId
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.roster import Leadership
from zyre.wire.elections import leases
from zyre.wire.extensions import decode_extension, encode_extension

if TYPE_CHECKING:
    from zyre.core.elections.polling.campaigns import Campaigns

__all__ = ["LEADER", "Leases", "LockFreed", "LockTaken", "longest_handover"]

#: A holder renews its lease this many times within the lease's duration. Failed requests are retried at the same rate.
_REQUESTS_PER_LEASE: Final = 3
#: A node that has released this many locks opens direct connections to the voters, because they are faster.
_RELEASES_FOR_DIRECT_LINKS: Final = 20
#: Longest time in seconds to wait for votes, however long the lease is.
_VOTE_TIMEOUT: Final = 3.0
#: Delay in seconds between the expected end of another node's lease and this node's own request, so that the other
#: lease has certainly ended.
_EXPIRY_MARGIN: Final = 0.001
#: Peers could fill a voter's memory by inventing names of locks. So a voter keeps records for at most this many leases,
#: and deletes the least recently used record first.
_MAX_LEASE_RECORDS: Final = 10_000
#: Seconds for which a new node waits to discover other members before it takes a lock with ``size=1`` on its own. If
#: the group really has one member, the wait is unnecessary. But if the program is started twice by mistake, the second
#: process should discover the first instead of taking the lock, too.
_DISCOVERY_DELAY: Final = 1.0
#: When a lease is released, a waiting claimant retries after this fraction of its usual retry delay.
_RETRY_FRACTION_AFTER_RELEASE: Final = 0.1
#: A lock's holder sends HELD with this attempt number to a voter that has refused a renewal, to ask for its support.
#: The number cannot be confused with a real attempt, because those begin at 1.
_REMINDER_ATTEMPT: Final = 0


def longest_handover(seconds: float) -> float:
    """Longest time from the release of a lease of ``seconds`` until a member that waits for it requests it."""
    return _RETRY_FRACTION_AFTER_RELEASE * min(seconds, _VOTE_TIMEOUT) / _REQUESTS_PER_LEASE


class LockTaken(NamedTuple):
    """Event for subscribers: this node has acquired a lock."""

    group: str
    lock: str
    token: int


class LockFreed(NamedTuple):
    """Event for subscribers: this node has lost or released a lock, or does not request it any more."""

    group: str
    lock: str


class _ClaimTimer(NamedTuple):
    """Timer to retry a request for votes, or to renew a lease (a lock with a time limit) before it ends."""

    claim: Claim
    attempt: int


class _LeadershipExpiry(NamedTuple):
    """Timer for the end of another node's leadership, unless that node renews it."""

    group: str
    leadership: Leadership


class Leases(Part):
    """Requests leases (locks with a time limit) for this node, and votes on the requests of other nodes.

    Events about locks are appended to ``asides``. That list goes only to subscribers, not to the node's event queue.
    """

    def __init__(
        self, shared: Shared, reach: Reach, large: LargeGroups, terms: Terms, census: Census, *, asides: list[object]
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        self._large = large
        self._campaigns: Campaigns | None = None
        profile = shared.profile
        self._has_extensions = bool(profile.extensions)
        self._own = profile.identity
        self._name = profile.name
        self._started_at = 0.0
        self._releases = 0
        self._terms = terms
        self._census = census
        self._asides = asides
        self._voter_states: dict[tuple[str, str], VoterState] = {}
        self._claims: dict[tuple[str, str], Claim] = {}
        self._leaders: dict[str, Leadership] = {}
        self._led_until: dict[str, float] = {}
        self._last_term: dict[str, int] = {}
        """The term of each group's last known leader, a number that increases with each new leader. A late message with
        a lower term is ignored; otherwise it would bring back an earlier leader."""
        self._warned_of: set[tuple[str, bool]] = set()
        """The groups in which a warning has named members of another version, each with whether a lease was held."""

    def start(self, locality: Locality, now: float) -> None:
        """Request the leases that the application asked for before the node started."""
        self._started_at = now
        for claim in self._claims.values():
            self._ask(claim, now)

    def handlers(self) -> Mapping[int, Handler]:
        if not self._has_extensions:
            return {}
        return {
            leases.CLAIM: self._on_claim,
            leases.VOTE: self._on_vote,
            leases.HELD: self._on_held,
            leases.RELEASE: self._on_release,
            **({leases.POLLING: self._on_polling} if self._large.can_poll else {}),
        }

    def _polling(self) -> Campaigns:
        if self._campaigns is None:
            from zyre.core.elections.polling.campaigns import Campaigns

            self._campaigns = Campaigns(self._large, self._reach, self)
        return self._campaigns

    def _is_polling(self, claim: Claim) -> bool:
        """Whether the votes for a claim are collected by polls, as in a large group, and not by a request to each
        voter. After a failed poll, the claimant keeps the votes that it has got. After a failed direct request, it
        releases them."""
        return self._campaigns is not None and self._campaigns.runs(claim) and self._large.is_large(claim.group)

    def _on_polling(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        if has_polling():
            self._polling().receive(record, frames[1], now)

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        handlers: dict[type, ReportHandler] = {_ClaimTimer: self._on_due, _LeadershipExpiry: self._on_leadership_expiry}
        return handlers

    def leading(self, group: str, now: float = -NEVER) -> Leadership | None:
        """The leader of a group by majority vote, or else by libzyre's election. None if no leader is known.

        Calls from the program pass ``now``, so that an expired lease is never reported. If the process was paused, the
        timer that ends the lease may not have run yet.
        """
        if (known := self._leaders.get(group)) is None:
            return self._terms.leadership(group)
        claim = self._claims.get((group, LEADER)) if known.peer == self._own else None
        return known if now < (self._led_until.get(group, NEVER) if claim is None else claim.held_until) else None

    def leader(self, group: str, now: float = -NEVER) -> PeerId | None:
        """The identity of a group's leader, which may be this node; None if no leader is known."""
        leadership = self.leading(group, now)
        return None if leadership is None else LeaderId(leadership.peer, leadership.name)

    def lock_token(self, group: str, name: str, now: float = -NEVER) -> int | None:
        """The fencing token of a lock that this node holds; None if it does not hold the lock."""
        claim = self._claims.get((group, name))
        return token_of(claim.term, self._own) if claim is not None and claim.held and now < claim.held_until else None

    def has_voted_for_another(self, group: str, name: str, now: float) -> bool:
        """Whether this node has an unexpired vote for another claimant. That usually means that the other claimant
        holds the lease."""
        voter_state = self._voter_states.get((group, name))
        return voter_state is not None and voter_state.holder not in (None, self._own) and now < voter_state.until

    # -- requesting a lease for this node ------------------------------------------------------------------------

    def claim(self, group: str, name: str, seconds: float, size: int, now: float) -> None:
        """Request a lease (a lock with a time limit), and retry until it is granted. This node must be a member of the
        group."""
        if self._has_extensions and (group, name) not in self._claims:
            claim = self._claims[group, name] = Claim(group, name, seconds, size)
            if name == LEADER:
                self._terms.voted.add(group)
            if self._started_at:
                self._ask(claim, now)

    def claim_of(self, group: str, name: str) -> Claim | None:
        return self._claims.get((group, name))

    def unclaim(self, group: str, name: str) -> None:
        """Release a lease, or stop requesting it."""
        claim = self._claims.pop((group, name), None)
        if claim is not None:
            claim.over = True
            self._release_votes(claim)
            self._lose(claim)
            if name == LEADER:
                self._terms.voted.discard(group)

    def _release_votes(self, claim: Claim) -> None:
        """Send RELEASE to the group's voters, and withdraw this node's own vote, so that they may vote for other
        claimants."""
        self.voter_state(claim.group, claim.name).release(self._own, claim.term)
        fields = encode_extension(leases.Release(claim.group, claim.name, claim.term))
        if self._campaigns is not None:
            self._campaigns.release(claim)
        if not self._large.is_large(claim.group):
            self._releases += 1
            for record in self._voting_peers(claim):
                self._delivery.send(record, leases.RELEASE, fields)
                if self._releases >= _RELEASES_FOR_DIRECT_LINKS:
                    self._delivery.want_direct(record)
        elif self._large.can_poll:  # connected members may have voted while the group was small
            for record in self._groups.connected(claim.group).values():
                if record.extensions and self._admits(record, claim):
                    self._delivery.send(record, leases.RELEASE, fields)

    def withdraw(self, group: str) -> None:
        """Release all leases in a group, and forget its leader, because this node leaves the group."""
        for key in [key for key in self._claims if key[0] == group]:
            if key[1] != LEADER and not self._claims[key].held:
                # A thread may still be waiting for this lock, and must learn that the request has ended.
                self._asides.append(LockFreed(*key))
            self.unclaim(*key)
        self._leaders.pop(group, None)

    def end_polls(self) -> None:
        """Release the votes in large groups, because this node is about to stop."""
        if self._campaigns is not None:
            for claim in self._claims.values():
                self._campaigns.release(claim)

    def before_stop(self, record: PeerRecord) -> None:
        """Send one peer RELEASE for all leases of this node, because this node is about to stop."""
        for claim in self._claims.values():
            if record.state is PeerState.READY and record.extensions and self._admits(record, claim):
                release = leases.Release(claim.group, claim.name, claim.term)
                self._delivery.send(record, leases.RELEASE, encode_extension(release))

    def _admits(self, record: PeerRecord, lease: Claim | leases.Claim | leases.Vote | leases.Release) -> bool:
        return is_voter(self._directory.trust, record, lease.group, lease.name)

    def _voting_peers(self, claim: Claim) -> Iterator[PeerRecord]:
        members = self._reach.members(claim.group).values()
        return (record for record in members if record.extensions and self._admits(record, claim))

    def voter_state(self, group: str, name: str) -> VoterState:
        """Return the record of a lease, and mark it as the most recently used. The least recently used records are
        deleted first, so a lease that is regularly renewed keeps its record."""
        voter_state = self._voter_states.pop((group, name), None) or VoterState()
        if len(self._voter_states) >= _MAX_LEASE_RECORDS:
            del self._voter_states[next(iter(self._voter_states))]
        self._voter_states[group, name] = voter_state
        return voter_state

    def _ask(self, claim: Claim, now: float) -> None:
        """Request votes for a new lease or for a renewal.

        If this node has voted for another claimant, the request is postponed until that vote has expired. If the group
        is large and this node cannot use polls, the request is postponed until the group has shrunk.
        """
        members = (record for record in self._groups.connected(claim.group).values() if record.extensions)
        warn_of_strangers(self._delivery, self._directory.trust, members, claim.group, claim.name)
        if self._yields_to_other_version(claim):
            self._postpone(claim, now)
            return
        if self._large.is_polled(claim.group):
            self._polling().ask(claim, now)
            return
        voter_state = self.voter_state(claim.group, claim.name)
        if self._large.is_large(claim.group):
            self._postpone(claim, now)
            return
        if not claim.held and voter_state.holder not in (None, self._own) and now < voter_state.until:
            claim.give_up()
            self.ask_at(claim, min(voter_state.until, now + self._retry_delay(claim)) + _EXPIRY_MARGIN)
            return
        is_alone = claim.size == 1 and claim.name != LEADER and not any(self._voting_peers(claim))
        if (
            is_alone
            and now < (search_ends := self._started_at + min(_DISCOVERY_DELAY, claim.seconds))
            and not claim.held
        ):
            claim.give_up()
            self.ask_at(claim, search_ends + _EXPIRY_MARGIN)
            return
        term = claim.term if claim.held else self.next_term(claim, now)
        claim.ask(term, now)
        milliseconds = int(claim.seconds * 1000)
        fields = encode_extension(leases.Claim(claim.group, claim.name, term, claim.attempt, milliseconds))
        for record in self._voting_peers(claim):
            self._delivery.send(record, leases.CLAIM, fields)
        again_at = now + min(claim.seconds, _VOTE_TIMEOUT) / _REQUESTS_PER_LEASE
        self.ask_at(claim, min(again_at, claim.held_until) if claim.held else again_at)
        if voter_state.vote(self._own, term, claim.seconds, now, is_alone or self.may_vote(claim.seconds, now)):
            self._count(claim, self._own, now)

    def _postpone(self, claim: Claim, now: float) -> None:
        """Try again later. A lease that this node holds ends unless it can be renewed in time."""
        if not claim.held:
            claim.give_up()
        again_at = now + _VOTE_TIMEOUT / _REQUESTS_PER_LEASE
        self.ask_at(claim, min(again_at, claim.held_until) if claim.held else again_at)

    def _yields_to_other_version(self, claim: Claim) -> bool:
        """Whether the members with another protocol could grant this lease among themselves. If so, warn once."""
        members = self._groups.connected(claim.group).values()
        plain = (record.to_public() for record in members if not record.extensions and self._admits(record, claim))
        others = list(filter(speaks_other_protocol, plain))
        if len(others) < claim.needed(len(others)):
            return False
        if (claim.group, claim.held) not in self._warned_of:
            self._warned_of.add((claim.group, claim.held))
            lease = "the leadership" if claim.name == LEADER else f"the lock {claim.name!r}"
            text = (
                f"this node {'gives up' if claim.held else 'waits for'} {lease} of the group {claim.group!r}, because "
                f"members that vote separately could hold it at the same time{upgrade_advice(others)}"
            )
            self._delivery.effects.append(Warn(text))
        return True

    def next_term(self, claim: Claim, now: float) -> int:
        voter_state = self.voter_state(claim.group, claim.name)
        return max(voter_state.highest + 1, voter_state.seen + 1, claim.term + 1, self._terms.time_of_day(now))

    def ask_at(self, claim: Claim, at: float) -> None:
        """Schedule the next request for a claim. The timer has no effect if the claim has started another attempt, or
        has given up, by then."""
        self._timers.add(at, _ClaimTimer(claim, claim.attempt))

    def _back_off(self, claim: Claim, now: float) -> None:
        """Withdraw a request that got no majority, and retry it after a delay. The delay has jitter that differs
        between nodes and attempts; otherwise two nodes could split the votes again and again."""
        self._release_votes(claim)
        claim.give_up()
        self.ask_at(claim, now + self._retry_delay(claim))

    def _retry_delay(self, claim: Claim) -> float:
        seed = int(self._own[:8], 16) ^ (claim.attempt * 2_654_435_761)
        return (0.1 + 0.9 * (seed % 1009) / 1009) * min(claim.seconds, _VOTE_TIMEOUT) / _REQUESTS_PER_LEASE

    def may_vote(self, seconds: float, now: float) -> bool:
        return not now < self.votes_from(seconds)

    def votes_from(self, seconds: float) -> float:
        """The time from which this node may vote on leases that last ``seconds``. Until then, a vote that it cast
        before a restart, and has forgotten, could still be valid."""
        return self._started_at + seconds

    def _count(self, claim: Claim, voter: PeerId, now: float) -> None:
        if claim.held and not now < claim.held_until:
            # The lease expired before this vote arrived, and the program may already have been told that it does not
            # hold the lease. A renewal now would hide that interruption. So ignore the vote, and let the overdue timer
            # report the loss.
            return
        present = 1 + sum(1 for _ in self._voting_peers(claim))
        if not self.satisfies_census(claim, claim.granted | {voter}, now):
            claim.granted.add(voter)
        elif claim.count(voter, present) and now < claim.held_until:
            self._win(claim, now)

    def satisfies_census(self, claim: Claim, voters: Set[PeerId], now: float) -> bool:
        """Whether ``voters`` are a majority of the known members. A claim with a stated size does not need that."""
        return bool(claim.size) or self._census.may_grant(claim, voters, now)

    def _win(self, claim: Claim, now: float) -> None:
        milliseconds = int((claim.held_until - now) * 1000)
        held = leases.Claim(claim.group, claim.name, claim.term, claim.attempt, milliseconds)
        for record in self._voting_peers(claim):
            self._delivery.send(record, leases.HELD, encode_extension(held))
        self.take(claim)

    def take(self, claim: Claim) -> None:
        """Notify the program that a majority has granted it a lease. Renewals are not reported."""
        if not claim.held:
            claim.held = True
            if claim.name == LEADER:
                self._set_leader(claim.group, self._own, self._name, claim.term)
            else:
                self._asides.append(LockTaken(claim.group, claim.name, token_of(claim.term, self._own)))

    def _lose(self, claim: Claim) -> None:
        if claim.held:
            claim.held = False
            if claim.name == LEADER:
                self.clear_leader(claim.group, self._own)
            else:
                self._asides.append(LockFreed(claim.group, claim.name))

    def _on_due(self, due: _ClaimTimer, now: float) -> None:
        """Retry a request, or renew a lease. If a renewal did not get enough votes in time, report the end of the
        lease."""
        claim = due.claim
        if claim.over or due.attempt != claim.attempt:
            return
        if claim.held and not now < claim.held_until:
            self._lose(claim)
            if claim.name != LEADER:  # do not request a lost lock again: the program must notice the loss
                self.unclaim(claim.group, claim.name)
                return
            self._back_off(claim, now)
        elif claim.held or claim.is_backing_off or claim.attempt == 0 or self._is_polling(claim):
            self._ask(claim, now)
        else:
            self._back_off(claim, now)

    # -- voting on the requests of other nodes -------------------------------------------------------------------

    def _on_claim(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        claim = decode_extension(leases.Claim, frames[1])
        if claim.group not in self._groups.own or claim.term >= MAX_TERM or not self._admits(record, claim):
            return
        voter_state, seconds = self.voter_state(claim.group, claim.name), claim.milliseconds / 1000
        own = self._claims.get((claim.group, claim.name))
        if own is not None and not own.held and not own.is_backing_off and claim.term > voter_state.highest:
            self._back_off(own, now)
        if claim.name != LEADER and voter_state.backs(record.peer, claim.term):
            granted = voter_state.back(record.peer, claim.term, seconds, now, may_vote=True)
        else:
            may_vote = self.may_vote(seconds, now) and not (own is not None and own.held)
            granted = voter_state.vote(record.peer, claim.term, seconds, now, may_vote)
        vote = leases.Vote(claim.group, claim.name, claim.term, claim.attempt, granted, voter_state.highest)
        self._delivery.send(record, leases.VOTE, encode_extension(vote))

    def _on_vote(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        vote = decode_extension(leases.Vote, frames[1])
        claim = self._claims.get((vote.group, vote.name))
        if claim is None or vote.highest >= MAX_TERM or self._large.is_large(vote.group):
            return
        if not self._admits(record, vote):
            return
        if vote.granted and (vote.term, vote.attempt) == (claim.term, claim.attempt):
            if vote.group in record.groups:
                self._count(claim, record.peer, now)
        elif not claim.held:
            voter_state = self.voter_state(vote.group, vote.name)
            voter_state.seen = max(voter_state.seen, vote.highest)
        elif not vote.granted and vote.term == claim.term and claim.name != LEADER:
            self._remind(record, claim, vote.highest, now)

    def _remind(self, record: PeerRecord, claim: Claim, highest: int, now: float) -> None:
        """Send HELD to a voter that has refused a renewal, so that the voter supports this node as the lock's holder.

        A member that joined after the lock was taken refuses renewals, because it has just started, or because it has
        requested the lock itself in a higher term. That member still raises the number of votes needed, so a healthy
        holder could lose its lock.

        If a voter reports no earlier vote (``highest`` is 0), it may have restarted and forgotten a vote for another
        claimant. When the program has stated the group's size, there must never be two holders. So in that case the
        voter gets no reminder, and votes only when it has run for the duration of a lease.
        """
        if now < claim.held_until and (highest > 0 or claim.size <= 1):
            left = int((claim.held_until - now) * 1000)
            reminder = leases.Claim(claim.group, claim.name, claim.term, _REMINDER_ATTEMPT, left)
            self._delivery.send(record, leases.HELD, encode_extension(reminder))

    def _on_held(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        held = decode_extension(leases.Claim, frames[1])
        if held.term >= MAX_TERM or held.group not in record.groups or held.group not in self._groups.own:
            return
        if not self._admits(record, held):
            return
        voter_state = self.voter_state(held.group, held.name)
        voter_state.seen = max(voter_state.seen, held.term)
        if held.name == LEADER:
            self.follow(held.group, record.peer, record.name, held.term, now + held.milliseconds / 1000, now)
        elif held.attempt == _REMINDER_ATTEMPT:
            own = self._claims.get((held.group, held.name))
            if own is not None and not own.held and not own.is_backing_off:
                self._back_off(own, now)
            if voter_state.holder != record.peer or not now < voter_state.until:
                # The reminder asks for a vote only until the lease's current end. If this node has an unexpired vote
                # for the same holder, that vote may last longer, so it is left as it is.
                voter_state.back(record.peer, held.term, held.milliseconds / 1000, now, may_vote=True)

    def _on_release(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        release = decode_extension(leases.Release, frames[1])
        if not self._admits(record, release):
            return
        voter_state = self.voter_state(release.group, release.name)
        if voter_state.release(record.peer, release.term):
            claim = self._claims.get((release.group, release.name))
            if claim is not None and claim.is_backing_off and claim.hurried != claim.attempt:
                claim.hurried = claim.attempt  # after a pause, many releases arrive at once
                self.ask_at(claim, now + _RETRY_FRACTION_AFTER_RELEASE * self._retry_delay(claim))
        if release.name == LEADER:
            self.clear_leader(release.group, record.peer)

    # -- group leaders -------------------------------------------------------------------------------------------

    def follow(self, group: str, peer: PeerId, name: str, term: int, until: float, now: float) -> None:
        """Accept a peer as the group's leader until the time ``until``, unless a leader with a higher term is known."""
        if self._last_term.get(group, 0) <= term:
            if self.leading(group, now) is None:
                # The peer's previous lease may have expired before its timer has run, and the program may already have
                # been told that there is no leader. Report the end of that lease first, so that the events show the
                # interruption, too.
                self.clear_leader(group, peer)
            self._set_leader(group, peer, name, term)
            self._led_until[group] = until
            self._timers.add(until, _LeadershipExpiry(group, self._leaders[group]))

    def _set_leader(self, group: str, peer: PeerId, name: str, term: int) -> None:
        known = self._leaders.get(group)
        if known is None or (known.peer, known.term) != (peer, term):
            token = token_of(term, peer)
            self._leaders[group] = Leadership(peer, name, term, token)
            self._last_term[group] = term
            self._events.append(Leader(peer, name, group, term, token))

    def clear_leader(self, group: str, peer: PeerId) -> None:
        known = self._leaders.get(group)
        if known is not None and known.peer == peer:
            del self._leaders[group]
            self._events.append(Leaderless(peer, known.name, group, known.term))

    def _on_leadership_expiry(self, over: _LeadershipExpiry, now: float) -> None:
        known = self._leaders.get(over.group)
        if known == over.leadership and not now < self._led_until.get(over.group, now):
            self.clear_leader(over.group, known.peer)

    def left(self, record: PeerRecord) -> None:
        """Delete the leadership of a peer that has disconnected. The application gets the peer's Exit event, so there
        is no Leaderless event."""
        self.unlisted(record.peer)

    def disconnected(self, record: PeerRecord) -> None:
        """Do nothing: only the connection has closed, and the peer is still a member, so it remains the leader."""

    def unlisted(self, peer: PeerId) -> None:
        if self._leaders:
            self._leaders = {group: known for group, known in self._leaders.items() if known.peer != peer}
