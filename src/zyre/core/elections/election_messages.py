"""Connects the leader election of each group (election.py) to messages, membership changes and timeouts.

Normally, a member with another ZRE implementation gets election messages only after it has sent one itself. With the
setting ``NodeConfig.votes_to_all``, they go to all members. Candidates then also correct libzyre's count of members
after a crash; see ``RecentlyDeparted``.

Strangers take no part unless the program has opened the election; see ``voters``.

Each side of a network partition holds its own election. If the group has three or more members, only a side with a
majority reports the result; see ``Elections.review``.

In a large group, this election is postponed, and ``polling.rankings`` finds the same leader.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.core.elections.election import Ballot, Election
from zyre.core.elections.polling.large_groups import LargeGroups, has_polling
from zyre.core.elections.terms import Terms
from zyre.core.elections.voters import is_voter, voters_among, warn_of_strangers
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.groups import Arrival, Departure
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import Violation
from zyre.core.timers import NEVER
from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.elections.terms import POLLING

if TYPE_CHECKING:
    from zyre.core.elections.polling.rankings import Rankings

__all__ = ["Elections", "ElectionTimeout", "RecentlyDeparted"]


#: Seconds within which all other nodes are expected to have learned that a node has joined or left. A leader waits this
#: long before it repeats its election for libzyre nodes.
_RERUN_DELAY: Final = 0.25
#: Seconds to wait for the first election message of a member with another ZRE implementation. A member that sends none
#: in this time is assumed not to support elections.
_FIRST_VOTE_TIMEOUT: Final = 0.25
#: Seconds of silence after which libzyre no longer counts a peer as a member.
_LIBZYRE_TIMEOUT: Final = 30.0
#: Maximum number of crashed members remembered per group. Each one costs an additional message to every libzyre node.
_MAX_CRASHED_MEMBERS: Final = 64


class ElectionTimeout(NamedTuple):
    """Timer for the end of an election. It belongs to one ``Election`` object. If this node withdraws and becomes a
    candidate again, it gets a new object, so the old timer cannot end the new election too early."""

    group: str
    election: Election


class ResultResend(NamedTuple):
    """Timer after which the leader repeats its election, because a libzyre node may have ignored the first result."""

    group: str
    election: Election


class Abstention(NamedTuple):
    """Timeout for the first election message of members with other implementations of the protocol. Members that have
    sent none by then count as abstaining."""

    group: str
    election: Election


class Postponed(NamedTuple):
    """Timer to check again whether a group is small enough for an election."""

    group: str


class Resumption(NamedTuple):
    """Timer after which the results of a group's elections are reported again."""

    group: str


class Elections(Part):
    """The elections of all groups in which this node is a candidate or has received election messages."""

    __slots__ = (
        "_by_group",
        "_mixed",
        "_own",
        "_postponed",
        "_rankings",
        "_reach",
        "_recently_departed",
        "_started",
        "_timeout",
        "_votes_to_all",
        "large",
        "terms",
    )

    def __init__(self, shared: Shared, reach: Reach, large: LargeGroups) -> None:
        super().__init__(shared)
        self._reach = reach
        self.large = large
        self._rankings: Rankings | None = None
        profile = shared.profile
        self.terms = Terms(shared, reach, large.is_large)
        self._own = profile.identity
        self._timeout = profile.config.timing.alone
        # Normally, a peer that looks like another implementation gets election messages only after it has sent one.
        # Nodes without extensions look like that to each other, so none of them would ever begin an election. They
        # therefore send to all members, as libzyre does.
        self._votes_to_all = profile.config.votes_to_all or not profile.extensions
        self._started = False
        self._by_group: dict[str, Election] = {}
        self._postponed: set[str] = set()
        self._mixed: set[str] = set()
        """The groups in which a plain peer has voted. It leads without a majority, so the other members do, too."""
        self._groups.watched = self._by_group
        self._recently_departed = RecentlyDeparted()

    # -- this node as a candidate --------------------------------------------------------------------------------

    def start(self, locality: Locality, now: float) -> None:
        """Become a candidate in the groups for which the application asked before the node started."""
        self._started = True
        for group in self._groups.own:
            self.stand(group, now)

    def enlist(self, group: str) -> None:
        """Make this node a candidate in a group. The election begins when the node has started and joined the group."""
        self._of(group).candidate = True

    def stand(self, group: str, now: float) -> None:
        """If this node is a candidate in a group that it has joined, start an election there."""
        election = self._by_group.get(group)
        if self._started and election is not None and election.candidate:
            self._start_timeout(group, election, now)
            self._groups.changes.append(Arrival(group, None))
            self.follow(now)

    def abdicate(self) -> None:
        """Send LEAVE to libzyre nodes for all groups with elections, because this node is about to stop.

        libzyre compares the number of answers in an election with the number of members that it knows. If libzyre still
        counted this node in the next election, it would never learn the leader.
        """
        for record in self._directory.ready() if self._by_group else ():
            if not record.extensions:
                for group, status in self._views.of(record).leave_statuses(self._by_group):
                    self._delivery.send(record, zre.LEAVE, zre.encode_group_change(group, status))

    def withdraw(self, group: str) -> None:
        """Stop taking part in a group's elections."""
        self._by_group.pop(group, None)
        self._mixed.discard(group)
        self._recently_departed.forget(group)
        self.terms.forget(group)
        if self._rankings is not None:
            self._rankings.withdraw(group)

    def leave(self, group: str) -> None:
        self.withdraw(group)
        self.terms.withheld.pop(group, None)

    def review(self, group: str, silent: Collection[PeerId], now: float, *, may_lead: bool) -> None:
        """Withhold a group's leader while the present members are too few to have one.

        Results are also withheld for a moment after a majority has returned, so that it can finish its election. The
        same holds after the leader has fallen silent, because that leader may notice the partition a little later than
        this node, and must step down first.
        """
        if group in self._mixed:
            return
        if not may_lead:
            self.terms.withhold(group, NEVER, now)
        elif self.terms.withheld.get(group) == NEVER or self.terms.leader(group) in silent:
            self.terms.withhold(group, now + self._timeout, now)
            self._timers.add(now + self._timeout, Resumption(group))

    def _on_resumption(self, timer: Resumption, now: float) -> None:
        if self.terms.withheld.get(timer.group, NEVER) <= now:
            self.terms.resume(timer.group)
            if self.terms.leader(timer.group) == self._own:  # the members may not know the new term
                self.stand(timer.group, now)

    def _of(self, group: str) -> Election:
        election = self._by_group.get(group)
        if election is None:
            election = self._by_group[group] = Election(self._own)
        return election

    def _members(self, group: str) -> Mapping[PeerId, PeerRecord]:
        """The members that are admitted to a group's election."""
        return voters_among(self._directory.trust, self._reach.members(group), group)

    def outsiders(self) -> set[Arrival]:
        """The members of this node's groups that may not vote, each as the arrival that would add it."""
        return {
            Arrival(group, peer)
            for group in self._groups.own
            for peer, record in self._groups.connected(group).items()
            if not is_voter(self._directory.trust, record, group)
        }

    def _warn_of_strangers(self, group: str, members: Iterable[PeerRecord]) -> None:
        if self.is_candidate(group):
            warn_of_strangers(self._delivery, self._directory.trust, members, group)

    def _electorate(self, group: str, election: Election) -> Collection[PeerId]:
        """The members that get election messages and must answer them."""
        members = self._members(group)
        if self._votes_to_all:
            return members
        return [peer for peer, record in members.items() if _is_zyre(record) or peer in election.voters]

    def _is_postponed(self, group: str, now: float) -> bool:
        """Whether a group is too large for libzyre's election. If so, elect its leader by polls instead, and start a
        timer to check the size of the group again."""
        if not self.large.is_large(group):
            return False
        if self.large.can_poll and (election := self._by_group.get(group)) is not None:
            election.wave = None
            if election.candidate and has_polling():
                self._polling().stand(group, now)
        if group in self._by_group and group not in self._postponed:
            self._postponed.add(group)
            self._timers.add(now + self._timeout, Postponed(group))
        return True

    def _on_postponed(self, timer: Postponed, now: float) -> None:
        group = timer.group
        self._postponed.discard(group)
        former = self._by_group.get(group)
        if former is None or self._is_postponed(group, now):
            return
        leader = self.terms.leader(group) if self.large.can_poll else None
        # The old Election object has missed the votes that arrived while the group was large, so start with a new one.
        self._by_group[group] = Election(self._own, former.candidate, leader)
        if group in self._groups.own and (leader is None or self._own <= leader):
            self.stand(group, now)

    def _polling(self) -> Rankings:
        if self._rankings is None:
            from zyre.core.elections.polling.rankings import Rankings

            self._rankings = Rankings(self.large, self._reach, self.terms, self)
        return self._rankings

    def _on_polling(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        if has_polling():
            self._polling().receive(record, frames[1], now)

    def is_candidate(self, group: str) -> bool:
        return group in self._by_group and self._by_group[group].candidate

    def accept(self, group: str, leader: PeerId) -> None:
        """Record the leader that was elected by polls while the group was large."""
        election = self._of(group)
        election.leader = leader
        if election.wave is not None and leader < election.wave.candidate:
            election.wave = None

    def handlers(self) -> Mapping[int, Handler]:
        polling = {POLLING: self._on_polling} if self.large.can_poll else {}
        return {zre.ELECT: self._on_vote, zre.LEADER: self._on_vote, **polling}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {
            ElectionTimeout: self.on_timeout,
            ResultResend: self._on_resend,
            Abstention: self._on_abstention,
            Postponed: self._on_postponed,
            Resumption: self._on_resumption,
        }

    # -- messages and membership changes -------------------------------------------------------------------------

    def _on_vote(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        message_id, _ = zre.unpack_header(frames[1])
        self.on_vote(record, message_id, zre.decode_vote(frames[1]), now)

    def on_vote(self, record: PeerRecord, message_id: int, vote: zre.Vote, now: float) -> None:
        """Handle ELECT or LEADER. Raises DecodeError if the candidate's id is not a UUID."""
        if not is_voter(self._directory.trust, record, vote.group):
            self._warn_of_strangers(vote.group, [record])
            return
        if vote.group not in record.groups or self._is_postponed(vote.group, now):
            return
        try:
            candidate = PeerId.parse(vote.candidate)
        except InvalidPeer:
            raise DecodeError("candidate is not a UUID") from None
        election = self._of(vote.group)
        if not record.extensions and not election.accepts_foreign_vote(len(self._members(vote.group)), now):
            self._counters.violations[Violation.VOTES_ENDLESS] += 1
            return
        if election.is_outdated(candidate, self._members(vote.group)):
            return
        if not record.extensions and vote.group not in self._mixed:
            self._mixed.add(vote.group)
            if vote.group in self.terms.withheld:
                self.terms.resume(vote.group)
        election.note_spelling(candidate, vote.candidate)
        is_new_voter = not (_is_zyre(record) or self._votes_to_all or record.peer in election.voters)
        if message_id == zre.ELECT and is_new_voter:
            self._apply(vote.group, election, election.on_first_vote(record.peer, candidate), now)
        members = self._electorate(vote.group, election)
        if message_id == zre.ELECT:
            self._await_first_votes(vote.group, election, candidate, now)
            self._apply(vote.group, election, election.on_elect(record.peer, candidate, members), now)
        else:
            self._apply(vote.group, election, election.on_leader(record.peer, candidate, members), now)

    def follow(self, now: float) -> None:
        """Report to each group's election which members have joined or left, according to ``Groups.changes``."""
        changes = self._groups.changes
        if self._by_group:  # most nodes hold no elections
            for change in changes:
                election = self._by_group.get(change.group)
                if election is not None and isinstance(change, Arrival | Departure):
                    self._on_change(change, election, now)
        changes.clear()

    def _on_change(self, change: Arrival | Departure, election: Election, now: float) -> None:
        group = change.group
        if self._is_postponed(group, now):
            if isinstance(change, Departure):
                self.terms.remove_leader(group, change.peer)
                if self._rankings is not None:
                    election.leader = self.terms.leader(group)
                    self._rankings.on_departure(group, change.peer, now)
            return
        everyone, members = self._members(group), self._electorate(group, election)
        plain = election.candidate and any(not everyone[peer].extensions for peer in members)
        if isinstance(change, Arrival):
            # A plain member may just want the group's shouts, so it is named only when it sends a vote.
            self._warn_of_strangers(group, (one for one in self._groups.connected(group).values() if one.extensions))
            self._recently_departed.welcome(group, change.peer, now)
            if change.peer is not None and change.peer not in members:
                return
            if plain:
                self._resend_later(group, election, now)
            self._apply(group, election, election.on_arrival(change.peer, members), now)
        else:
            if self._directory.has_vanished(change.peer):
                self._recently_departed.miss(group, change.peer, now)
            elif plain:
                self._resend_later(group, election, now)
            self.terms.remove_leader(group, change.peer)
            self._apply(group, election, election.on_departure(change.peer, members), now)
            # Delete the elections of empty groups. Otherwise peers could fill the memory with invented group names.
            if not everyone and not election.candidate:
                self.withdraw(group)

    def on_timeout(self, timeout: ElectionTimeout, now: float) -> None:
        group, election = timeout
        if election is self._by_group.get(group):
            election.has_timer = False
            if election.due is not None and now < election.due:  # the timer was started for an earlier election
                self._add_timer(group, election, election.due)
            elif election.due is not None:
                election.due = None
                if self._is_postponed(group, now):
                    return
                members = self._electorate(group, election)
                if election.is_running and any(peer in election.voters for peer in members):
                    # If the former leader left during the election, a libzyre node may already have declared its own
                    # candidate the leader. Such a node answers no ELECT and ignores this election's result, so repeat
                    # the election.
                    self._resend_later(group, election, now)
                self._apply(group, election, election.on_timeout(members), now)

    def _await_first_votes(self, group: str, election: Election, candidate: PeerId, now: float) -> None:
        """Delay this node's agreement to a candidate with another ZRE implementation, until the other members of that
        kind have sent their first election message or have timed out.

        One of those members may have just appeared, and be a better candidate. If this node agreed at once, the wrong
        candidate could win.
        """
        everyone = self._members(group)
        if self._votes_to_all or (candidate in everyone and everyone[candidate].extensions):
            return
        known = election.voters | election.abstainers
        undecided = {peer for peer, record in everyone.items() if not _is_zyre(record) and peer not in known}
        if undecided and not election.undecided:
            self._timers.add(now + _FIRST_VOTE_TIMEOUT, Abstention(group, election))
        election.undecided = undecided

    def _on_abstention(self, abstention: Abstention, now: float) -> None:
        group, election = abstention
        if election is self._by_group.get(group) and not self._is_postponed(group, now):
            self._apply(group, election, election.on_abstention(self._electorate(group, election)), now)

    def _resend_later(self, group: str, election: Election, now: float) -> None:
        """Repeat the election shortly after a member has joined or left a group with libzyre nodes.

        libzyre may learn of the change later than this node. Until then, libzyre expects the wrong number of replies.
        It therefore ignores the election's result, or keeps an unfinished election that blocks later candidates with
        higher ids. A second election, once libzyre knows the change, repairs both.
        """
        if not election.is_rerun_scheduled:
            election.is_rerun_scheduled = True
            self._timers.add(now + _RERUN_DELAY, ResultResend(group, election))

    def _on_resend(self, resend: ResultResend, now: float) -> None:
        group, election = resend
        election.is_rerun_scheduled = False
        if (
            election is self._by_group.get(group)
            and election.leader == self._own
            and not self._is_postponed(group, now)
        ):
            self._apply(group, election, election.start(self._electorate(group, election)), now)

    # -- timeouts and results ------------------------------------------------------------------------------------

    def _start_timeout(self, group: str, election: Election, now: float) -> None:
        """Start the timeout of an election, unless it is already running."""
        if election.due is None:
            election.due = now + self._timeout
            self._add_timer(group, election, election.due)

    def _add_timer(self, group: str, election: Election, due: float) -> None:
        if not election.has_timer:
            election.has_timer = True
            self._timers.add(due, ElectionTimeout(group, election))

    def _apply(self, group: str, election: Election, ballot: Ballot, now: float) -> None:
        """Send the messages that follow from an election step, and report a new leader."""
        if election.wave is not None:
            self._start_timeout(group, election, now)
        elif election.leader is not None:
            election.due = None
        if ballot.elected == self._own or any(vote[:2] == (zre.LEADER, self._own) for vote in ballot.messages):
            self.terms.lead(group, now)
            if self.large.may_seem_large(group):
                # The group is near the size at which members elect by polls instead. Members that already count it as
                # large ignore LEADER, so announce the result in a poll, too.
                self._polling().stand(group, now)
        for message_id, candidate, voters in ballot.messages:
            fields = zre.encode_vote(group, election.spelled(candidate))
            for peer in voters:
                record = self._directory.by_id.get(peer)
                if record is not None:
                    self.terms.send_before_vote(group, message_id, candidate, record)
                    copies = 1
                    if self._votes_to_all and candidate == self._own and not record.extensions:
                        copies += 0 if peer in election.rivals else self._recently_departed.count(group, peer, now)
                    for _ in range(copies):
                        self._delivery.send(record, message_id, fields)
        if ballot.elected is not None and (leader := self._reach.receiver(ballot.elected)) is not None:
            self.terms.elected(group, leader, now)


def _is_zyre(record: PeerRecord) -> bool:
    """Whether a member is known to answer election messages, because it runs any version of this package.

    A node with another protocol takes this node for another implementation, and waits for its first vote. If this node
    waited too, each would make itself the leader.
    """
    return bool(record.extensions or record.protocol)


class RecentlyDeparted:
    """Corrects libzyre's count of members after a crash.

    libzyre needs 30 s to notice a crashed process. It compares the number of answers in an election with the number of
    members. So until then each election lacks one answer per crashed member, and libzyre nodes never learn the leader.
    To correct the count, a candidate repeats its messages to a libzyre node once for each crashed member that the node
    still counts. More repetitions would make libzyre 2.0.1 abort.
    """

    __slots__ = ("_joined", "_until")

    def __init__(self) -> None:
        self._until: dict[str, dict[PeerId, float]] = {}
        self._joined: dict[str, dict[PeerId, float]] = {}
        """For each group: the times at which members joined after another member had crashed."""

    def miss(self, group: str, peer: PeerId, now: float) -> None:
        """Remember a member that has disappeared without a goodbye."""
        missing = self._until[group] = self._still_counted(group, now)
        if len(missing) < _MAX_CRASHED_MEMBERS:
            missing[peer] = now + _LIBZYRE_TIMEOUT

    def welcome(self, group: str, peer: PeerId | None, now: float) -> None:
        """Remember when a member joined. A member that had disappeared before is not missing any more."""
        if (missing := self._until.get(group)) is not None and peer is not None:
            missing.pop(peer, None)
            # The join times tell which members were present when another one crashed. Drop those that are older than
            # libzyre's timeout: such a member was present at every crash that still matters.
            recent = self._joined.get(group, {}).items()
            self._joined[group] = {one: at for one, at in recent if at > now - _LIBZYRE_TIMEOUT} | {peer: now}

    def _still_counted(self, group: str, now: float) -> dict[PeerId, float]:
        return {gone: until for gone, until in self._until.get(group, {}).items() if now < until}

    def forget(self, group: str) -> None:
        self._until.pop(group, None)
        self._joined.pop(group, None)

    def count(self, group: str, peer: PeerId, now: float) -> int:
        """Number of crashed members that ``peer`` still counts as members of the group, if it is a libzyre node."""
        left = self._still_counted(group, now)
        if not left:
            self.forget(group)
            return 0
        self._until[group] = left
        joined = self._joined.get(group, {}).get(peer)
        return sum(joined is None or joined < until - _LIBZYRE_TIMEOUT for until in left.values())
