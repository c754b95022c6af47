"""Terms of elected leaders: numbers that increase with each election, so that programs can recognise an old leader.

libzyre's election (election.py) has no terms. Nodes with extensions send these additional
messages:

- SEEN: a member tells a candidate the highest term that it knows.
- TERM: the elected leader chooses a higher term, and sends it before it announces itself with LEADER.
- A member that knows an even higher term answers with SEEN and does not accept the leader yet. The leader then chooses
  a higher term.

A term consists of a counter and, in its lowest bits, a part of the leader's identity. The counter starts at the time of
day in milliseconds, so terms increase although they are not stored on disk. The identity makes terms unique even if the
network is partitioned and each side elects a leader. A leader that is elected again keeps its term unless a higher one
is known.

A term can repeat only if all members are down, and the clock is set back by more than their downtime.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from zyre.core.elections.lease_state import count_of, token_of
from zyre.core.elections.voters import is_voter, voters_among
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.events import Leader, Leaderless
from zyre.identity import PeerId
from zyre.roster import Leadership
from zyre.wire import zre
from zyre.wire.elections import terms
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["MAX_TERM", "LeaderTerm", "Terms"]

#: Messages with this term or a higher one are ignored. Otherwise a peer could send a term that no leader can exceed.
MAX_TERM: Final = 1 << 62


@dataclass(slots=True, eq=False)
class LeaderTerm:
    """The leader of one group and its term (a number that increases with each new leader), as far as this node knows
    them."""

    leader: PeerId | None = None
    term: int | None = None
    """The leader's term. None until the leader has sent a term that is at least ``highest``, the highest term that this
    node knows."""
    highest: int = 0
    announced: dict[PeerId, int] = field(default_factory=dict)
    """For each peer, the last term in which it claimed to be the leader."""
    asked: bool = False
    """Whether a timer is running after which this node asks the leader again for its term."""
    reported: tuple[PeerId, int] | None = None
    """The leader and term in the last Leader event for the application."""


class _Ask(NamedTuple):
    """Timer to ask a leader again for its term, the number of its election."""

    group: str
    leader_term: LeaderTerm


class Terms(Part):
    """Chooses a term (a number that increases with each new leader) when this node is elected. Reports another node's
    election when that node has sent its term."""

    def __init__(self, shared: Shared, reach: Reach, is_too_large: Callable[[str], bool]) -> None:
        super().__init__(shared)
        self._reach = reach
        self._is_too_large = is_too_large
        profile = shared.profile
        self._has_extensions = bool(profile.extensions)
        self._own = profile.identity
        self._name = profile.name
        self._born = profile.incarnation / 1e6
        self._timeout = profile.config.timing.alone
        self._started_at = 0.0
        self._leader_terms: dict[str, LeaderTerm] = {}
        self.voted: set[str] = set()
        """Groups in which this node wants the leader to be elected by majority vote. In these groups, the result of
        libzyre's election is not reported."""
        self.withheld: dict[str, float] = {}
        """Groups in which another side of a partition may have the leader, each with the time at which that ends.
        Elections go on there, but their results are not reported."""

    def start(self, locality: Locality, now: float) -> None:
        """Store the start time for ``time_of_day``."""
        self._started_at = now

    def handlers(self) -> Mapping[int, Handler]:
        return {terms.TERM: self._on_term, terms.SEEN: self._on_seen} if self._has_extensions else {}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Ask: self._on_ask}

    def leadership(self, group: str) -> Leadership | None:
        """The leader of a group; None if there is none or its term is not known yet."""
        leader_term = self._leader_terms.get(group)
        if leader_term is None or leader_term.leader is None or leader_term.term is None or group in self.voted:
            return None
        if group in self.withheld:
            return None
        return Leadership(leader_term.leader, self._name_of(leader_term.leader), leader_term.term, leader_term.term)

    def time_of_day(self, now: float) -> int:
        """Milliseconds since 1970: the wall clock at the node's start plus the monotonic time since then. So a change
        of the wall clock has no effect."""
        return int(self._born + (now - self._started_at) * 1000)

    def _name_of(self, peer: PeerId) -> str:
        record = self._directory.by_id.get(peer)
        if (entry := self._directory.listed.get(peer)) is not None and entry.public is not None:
            return entry.public.name
        return self._name if record is None else record.name

    def _of(self, group: str) -> LeaderTerm:
        leader_term = self._leader_terms.get(group)
        if leader_term is None:
            leader_term = self._leader_terms[group] = LeaderTerm()
        return leader_term

    # -- results of an election ----------------------------------------------------------------------------------

    def lead(self, group: str, now: float) -> None:
        """Choose a term (a number that increases with each new leader), because this node was elected. If this node was
        already the leader, it keeps its term unless a higher one is known."""
        leader_term = self._of(group)
        if leader_term.leader == self._own and leader_term.term is not None and leader_term.highest <= leader_term.term:
            return
        leader_term.leader = self._own
        if not self._has_extensions:
            self._report(group, leader_term, 0)
            return
        leader_term.highest = token_of(max(self.time_of_day(now), count_of(leader_term.highest) + 1), self._own)
        self._report(group, leader_term, leader_term.highest)

    def elected(self, group: str, record: PeerRecord, now: float) -> None:
        """Report a peer as leader if its term (the number of its election) is known; otherwise ask the peer for it."""
        leader_term = self._of(group)
        leader_term.leader, leader_term.term = record.peer, None
        term = leader_term.announced.get(record.peer)
        if not record.extensions:
            self._report(group, leader_term, 0)
        elif term is not None and term >= leader_term.highest:
            self._report(group, leader_term, term)
        else:
            self._ask_leader(group, leader_term, now)

    def leader(self, group: str) -> PeerId | None:
        """The winner of a group's election, even if its term is not known yet."""
        leader_term = self._leader_terms.get(group)
        return None if leader_term is None else leader_term.leader

    def highest(self, group: str) -> int:
        return self._of(group).highest

    def note(self, group: str, term: int) -> bool:
        """Record a term that a member has reported. Returns whether it is higher than all terms known before."""
        leader_term = self._of(group)
        former, leader_term.highest = leader_term.highest, max(leader_term.highest, term)
        return term > former

    def follow(self, group: str, leader: PeerId, term: int) -> None:
        """Accept a leader that has announced itself in a poll. The program gets a Leader event only once the leader's
        term is at least the highest known term."""
        leader_term = self._of(group)
        if leader_term.leader != leader:
            leader_term.leader, leader_term.term = leader, None
        if term >= leader_term.highest:
            leader_term.highest = term
            self._report(group, leader_term, term)

    def remove_leader(self, group: str, peer: PeerId) -> None:
        """Forget that a peer leads a group, because it has left the group."""
        leader_term = self._leader_terms.get(group)
        if leader_term is not None:
            leader_term.announced.pop(peer, None)
            if leader_term.leader == peer:
                leader_term.leader = leader_term.term = None
            if leader_term.reported is not None and leader_term.reported[0] == peer:
                leader_term.reported = None

    def withhold(self, group: str, until: float, now: float) -> None:
        """Report that a group has no leader, and report no new one before ``resume`` is called."""
        self.withheld[group] = until
        leader_term = self._leader_terms.get(group)
        if leader_term is None or leader_term.reported is None:
            return
        (leader, term), leader_term.reported = leader_term.reported, None
        is_present = leader in self._groups.connected(group) or leader in self._directory.listed_in(group)
        if (is_present or leader == self._own) and group not in self.voted:
            self._events.append(Leaderless(leader, self._name_of(leader), group, term))
        if leader_term.leader == self._own:  # if this node leads again, it does so in a new term
            leader_term.term = None
            self.lead(group, now)

    def resume(self, group: str) -> None:
        """Report the winner of the last election, which was withheld."""
        del self.withheld[group]
        leader_term = self._leader_terms.get(group)
        if leader_term is not None and leader_term.term is not None:
            self._report(group, leader_term, leader_term.term)

    def forget(self, group: str) -> None:
        self._leader_terms.pop(group, None)

    def send_before_vote(self, group: str, message_id: int, candidate: PeerId, record: PeerRecord) -> None:
        """Send a term just before an election message. Before this node announces itself as leader, it sends its own
        term. Before it agrees to a candidate, it sends the highest term that it knows."""
        leader_term = self._leader_terms.get(group)
        if leader_term is None or not record.extensions:
            return
        if message_id == zre.LEADER and candidate == self._own and leader_term.leader == self._own and leader_term.term:
            self._send(record, terms.TERM, group, leader_term.term)
        elif message_id == zre.ELECT and candidate == record.peer and leader_term.highest:
            self._send(record, terms.SEEN, group, leader_term.highest)

    # -- messages about terms ------------------------------------------------------------------------------------

    def _on_term(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group, term = decode_extension(terms.GroupTerm, frames[1])
        if not self._concerns(record, group, term):
            return
        leader_term = self._of(group)
        leader_term.announced[record.peer] = term
        if term < leader_term.highest:
            self._send(record, terms.SEEN, group, leader_term.highest)
            return
        leader_term.highest = term
        if leader_term.leader == record.peer and leader_term.term != term:
            self._report(group, leader_term, term)

    def _on_seen(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group, term = decode_extension(terms.GroupTerm, frames[1])
        if not self._concerns(record, group, term):
            return
        leader_term = self._of(group)
        leader_term.highest = max(leader_term.highest, term)
        if leader_term.leader != self._own or leader_term.term is None or term == leader_term.term:
            return
        if term < leader_term.term:
            self._send(record, terms.TERM, group, leader_term.term)
            return
        self.lead(group, now)
        for member in voters_among(self._directory.trust, self._reach.members(group), group).values():
            if member.extensions:
                self._send(member, terms.TERM, group, leader_term.term)

    def _concerns(self, record: PeerRecord, group: str, term: int) -> bool:
        """Whether to handle a peer's message about a term: this node and the peer must be voters in the group, and the
        term must be valid. In a large group, polls carry the terms."""
        is_shared = group in self._groups.own and group in record.groups
        is_shared = is_shared and is_voter(self._directory.trust, record, group)
        return is_shared and term < MAX_TERM and not self._is_too_large(group)

    def _on_ask(self, timer: _Ask, now: float) -> None:
        group, leader_term = timer
        leader_term.asked = False
        if leader_term is self._leader_terms.get(group) and leader_term.leader is not None and leader_term.term is None:
            self._ask_leader(group, leader_term, now)

    # -- events for the application ------------------------------------------------------------------------------

    def _ask_leader(self, group: str, leader_term: LeaderTerm, now: float) -> None:
        """Ask a leader for its term, and retry until the leader sends a term that is high enough."""
        record = None if leader_term.leader is None else self._reach.receiver(leader_term.leader)
        if record is None:
            return
        self._send(record, terms.SEEN, group, leader_term.highest if record.peer in leader_term.announced else 0)
        if not leader_term.asked:
            leader_term.asked = True
            self._timers.add(now + self._timeout, _Ask(group, leader_term))

    def _report(self, group: str, leader_term: LeaderTerm, term: int) -> None:
        leader = leader_term.leader
        if leader is None:
            return
        leader_term.term = term
        if group in self.voted or group in self.withheld:
            return
        # A leader that was reelected with its old term is not reported again.
        if not term or leader_term.reported != (leader, term):
            leader_term.reported = leader, term
            self._events.append(Leader(leader, self._name_of(leader), group, term, term))

    def _send(self, record: PeerRecord, message_id: int, group: str, term: int) -> None:
        self._delivery.send(record, message_id, encode_extension(terms.GroupTerm(group, term)))
