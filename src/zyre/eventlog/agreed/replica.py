"""One member of an agreed log: a state machine that connects Raft (``Consensus``) to the peers and to the log's
records.

A writer sends each new record to the leader, which appends it to the Raft log as an entry. When the entry is committed,
each member adds the record to its history. Until then, the writer retransmits the record if it may have been lost.
Records are numbered, so members can ignore duplicates (deduplication), which makes a retransmission idempotent.

Members introduce themselves with an OFFER, which says how often their node has been started. The others remember that
count. If a member's disk was restored from a backup or copied, its count is too low. The member then continues under a
new identity without a vote, because it does not know how it has voted since the backup.

In a large group, only the voters and the root of the spanning tree are sure to have a link to the leader. Other members
send their records toward the root, and get committed entries from their neighbours in the tree; see ``Followers``.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice, pairwise
from typing import Final

from zyre.core.timers import NEVER
from zyre.errors import DecodeError, StoreError
from zyre.eventlog.agreed import wire
from zyre.eventlog.agreed.ages import Ages
from zyre.eventlog.agreed.consensus import Append, Base, Consensus, Entries, Entry, Install, Member, Role, Write
from zyre.eventlog.agreed.followers import Followers
from zyre.eventlog.agreed.founding import Founding, Voter
from zyre.eventlog.agreed.journal import Commit, Memory, Seen, Skip, Start, Trim, encode_write
from zyre.eventlog.agreed.stretches import Stretch, trimmed
from zyre.eventlog.agreed.wire import Offer
from zyre.eventlog.history import History, Keep
from zyre.eventlog.pages import Page
from zyre.eventlog.replica import MAX_CLOCK_SKEW, MAX_MESSAGE_BYTES, cut
from zyre.eventlog.wire import (
    CLOSED,
    HEADS,
    MAX_RECORDS,
    Batch,
    Content,
    StreamKey,
    decode_records,
    encode_records,
    joined,
    tail_of,
)
from zyre.identity import PeerId
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.in_flight import InFlight, Verdict, Waits
from zyre.services.tree.routes import ReplicaProtocol, Routes
from zyre.services.tree.uses import Use
from zyre.wire.fields import Cursor

__all__ = ["AgreedReplica"]

#: To recognize duplicates, we remember the last record number of each stream (one run of one writer). Above this many
#: streams, the least recently used are forgotten.
_MAX_TRACKED_STREAMS: Final = 10_000
#: Flow control: maximum number of this node's batches that are sent to the leader but not committed yet.
_MAX_BATCHES_IN_FLIGHT: Final = 64
#: While there is a leader, ``append`` waits if this many of this node's records, or about this many bytes, are not
#: committed yet. So a fast writer is slowed down before it reaches ``History.window``, where ``append`` raises.
_MAX_PENDING_RECORDS: Final = 16_384
_MAX_PENDING_BYTES: Final = 8 * 1024 * 1024
#: The leader can drop records that we send to it, for example if it has not accepted our handshake (OFFER) yet. So we
#: retransmit our uncommitted records if none was committed for this many seconds, or longer on a slow link.
_RETRANSMIT_TIMEOUT: Final = 1.0
#: In a large group, a thousand members may retransmit at once. So a member without a link to the leader backs off
#: linearly, up to this multiple of ``_RETRANSMIT_TIMEOUT``.
_MAX_BACKOFF_FACTOR: Final = 8
#: Old entries are removed in groups of at least this number, because each removal moves all later entries in memory.
_MIN_TRIM_ENTRIES: Final = 256
_MAX_TRIM_ENTRIES: Final = 16_384
#: The batches of a page share one time of commit. Their real times differ by at most this fraction of the age limit.
_PAGE_AGE_FRACTION: Final = 1 / 1440
#: A member that has lost entries which it had acknowledged must never take part again. We accept a restarted member
#: only if its start count has grown, so we ban one by storing this unreachable value as its count.
_NEVER_AGAIN: Final = (1 << 62) - 1


class AgreedReplica(ReplicaProtocol):
    """One member's replica of an agreed log. ``memory`` has the state from its disk. ``new_member`` returns 16 random
    bytes, the identity for a new member. ``size`` is the number of voters, or 0 if this member does not want to vote.

    After each call, the caller must write the records of ``take_writes`` to the disk, and then call ``written``. A
    member that does not vote needs no disk. ``positions`` says how far the named readers have read.
    """

    has_one_order = True
    """Whether the history has the same order on all members."""
    agreed_peers: frozenset[PeerId] = frozenset()
    """Always empty, because only a log without agreed order is at odds with such peers."""
    lacking = 0
    horizon = NEVER
    """Records are committed after their causes, so readers never hold one back; see ``Replica.horizon``."""

    def __init__(
        self,
        group: str,
        own: StreamKey,
        name: str,
        memory: Memory,
        *,
        size: int,
        has_disk: bool,
        send: Callable[[PeerId, bytes], object],
        clock: Callable[[], float],
        chance: Callable[[], float],
        new_member: Callable[[], Member],
        keep: Keep,
        now: float,
        transit: InFlight | None = None,
        positions: Mapping[str, Mapping[StreamKey, int]] | None = None,
    ) -> None:
        super().__init__(own[0], f"the event log of {group!r}")
        self._waits = Waits(transit or InFlight())  # finds out whether overdue replies are still in flight
        self.group, self.own = group, own
        self.history = History(own, keep.records, keep.size)
        self.history.stream(own)
        self.history.on_removed = self._note_removed
        self.history.page_seconds = keep.age * _PAGE_AGE_FRACTION
        if positions is not None:
            self.history.positions = positions
        self.latest = 0  # the highest time of a record, in microseconds since 1970
        self.old: dict[StreamKey, int] = {}
        """For each stream, the number of its last committed record when this member first learned the commit index.
        Readers that want only new records skip all records up to this number."""
        self.copies: list[int] = []
        self.retired = 0  # how often this member took a new identity, because its disk was an old copy
        self._name, self._clock = name, clock
        self._has_disk, self._send = has_disk, send
        self._ages = Ages(memory, keep.age, now)
        self._new_member = new_member
        self._seen = memory.seen
        self._starts = memory.starts + 1
        self._streams = dict(memory.streams)
        """For each stream, the number of its last record in the entries up to ``_applied``."""
        self._base_streams = dict(memory.streams)
        """For each stream, the number of its last record in the removed entries."""
        saved = memory.saved()
        self._stretches = memory.stretches[:]
        self.consensus = Consensus(memory.member or new_member(), saved, chance, now, memory.archive.entries)
        self._start_term, self._start_last = self.consensus.term, self.consensus.last
        self._founding = Founding(Voter(self.consensus.own, name), size, memory.choice)
        self._applied = saved.base.place
        self._archive = memory.archive
        self._load = self._load_page if has_disk else None
        self._removed: list[tuple[int, float, StreamKey, int]] = []
        """The batches that the history has removed, but Raft has not: entry index, ``born``, stream and last number."""
        self._unwritten: deque[tuple[int, int]] = deque()
        """For the results of ``take_writes`` that are not on the disk yet: the count, and the end of the history."""
        self._restored = self.consensus.commit
        """The entries up to this index were committed and on the disk at the start."""
        self._paged = 0
        self._offers: dict[PeerId, Offer] = {}  # the last accepted offer of each peer
        self._claims: dict[PeerId, Member] = {}  # for each peer, the member that it claims to be
        self._offers_changed = True  # whether ``_link`` must check the offers again
        self._due: dict[PeerId, bool] = {}  # the peers that must get our OFFER, and whether each should reply
        self._sent_offers: dict[PeerId, Offer] = {}
        self._present: dict[PeerId, None] = {}
        self._peers: dict[Member, PeerId] = {}
        """The connected members that exchange entries with this member, because both sides have accepted each other."""
        self._is_welcome = False
        """Whether a majority of the voters has accepted our OFFER in this run. Until then, we must not vote."""
        self._names: dict[Member, str] = {}
        self._lost: Member = b""  # the missing voter whose vote this member is trying to take over, if any
        self._pending: deque[Batch] = deque()  # own records that are not committed yet
        self._batch_bytes = 0  # the size of the latest of these batches
        self._sent = self._number = 0
        self._sent_to: tuple[PeerId | None, int] = None, 0
        self._backoff_factor = self._turn = 0
        self._followers = Followers(self.consensus, self._send_passed, self._send_want)
        self._retry_at = NEVER
        self._has_progress = False  # whether own records were committed since the last check
        self._tail: dict[StreamKey, int] = {}
        self._tail_term = 0
        self._old_until = 0
        self._known_commit = -1
        self._committed = self.consensus.commit
        self.consensus.on_confirmed = self._apply_confirmed
        self.consensus.write(Start(self.consensus.own, self._starts))
        self._restore_stretches()
        self._finish(now)

    # -- time --------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(self.consensus.next_timeout, self._retry_at, self._followers.retry_at)

    def handle_timeout(self, now: float) -> None:
        """Called when the time of ``next_timeout`` has come."""
        self.consensus.extend_timeouts(lambda member, silence: self._is_slow(member, silence, now), now)
        self.consensus.handle_timeout(now)
        if self._retry_at <= now:
            self._ask_for_vote()
            self._retry_at = now + _RETRANSMIT_TIMEOUT if self._pending or self._lost else NEVER
            if self._has_progress:
                self._waits.end(self.own)
                self._backoff_factor = 0
            elif not self._are_records_in_flight(now):
                self._prepare_retransmission()
                if self._pending and self.routes.is_tree and not self.consensus.leader:
                    self._backoff_factor = min(_MAX_BACKOFF_FACTOR, self._backoff_factor + 1)
                    self._retry_at = now + _RETRANSMIT_TIMEOUT * self._backoff_factor
            self._has_progress = False
        self._finish(now)

    def _is_slow(self, member: Member, silence: float, now: float) -> bool:
        return member in self._peers and self._waits.judge(member, self._peers[member], now, silence) is Verdict.SLOW

    def _are_records_in_flight(self, now: float) -> bool:
        """Whether retransmitting is unnecessary, because our oldest uncommitted batch is already in the Raft log, or
        may still be in flight to the leader."""
        consensus = self.consensus
        if not self._pending or (peer := self._sent_to[0]) not in self._present:
            return False
        if Entry(consensus.term, self._pending[0].frame) in consensus.entries(self._applied + 1, consensus.last):
            return True
        return self._waits.judge(self.own, peer, now) is not Verdict.UNANSWERED

    # -- peers -------------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, now: float) -> None:
        """Send our OFFER to a peer that has joined the group. It becomes a member of the log only if it replies."""
        self._present[peer] = None
        self._due[peer] = True
        self._finish(now)

    def greet(self, peer: PeerId, now: float) -> None:
        """Resynchronize with a member after messages were lost: retransmit our OFFER, and any uncommitted records that
        we had sent to it."""
        self._followers.announce_again(peer)
        self._due[peer] = True
        for member, other in self._peers.items():
            if other == peer:
                self.consensus.send_heartbeat(member)
                if peer == self._sent_to[0]:
                    self._prepare_retransmission()
        self._finish(now)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a member that is gone, or has left the group."""
        self._present.pop(peer, None)
        self._due.pop(peer, None)
        self._sent_offers.pop(peer, None)
        self._claims.pop(peer, None)
        offer = self._offers.pop(peer, None)
        if offer is not None:
            self._unlink(offer.voter.member, peer, now)
        self._finish(now)

    def _unlink(self, member: Member, peer: PeerId, now: float) -> None:
        self._founding.leave(member)
        if self._peers.get(member) == peer:
            del self._peers[member]
            self._followers.forget(peer)
            self._waits.end(member)
            self.consensus.leave(member, now)

    @property
    def members(self) -> tuple[PeerId, ...]:
        """The other members that have this log."""
        return tuple(self.routes.users if self.routes.is_tree else self._peers.values())

    @property
    def missing(self) -> tuple[str, ...]:
        """Names of the voters that are not connected. Empty before the voters were chosen."""
        return tuple(map(self._name_of, self._absent))

    @property
    def _absent(self) -> list[Member]:
        if not self.is_founded:
            return self._founding.missing()
        voters = self.consensus.voters
        far = set() if self.has_vote else {use.vote for use in self.routes.users.values()}
        return [
            one for one in voters if one != self.consensus.own and one not in self._peers and _label(one) not in far
        ]

    def _name_of(self, member: Member) -> str:
        chosen = {voter.member: voter.name for voter in self._founding.choice.voters}
        return self._names.get(member) or chosen.get(member) or member.hex()[:6]

    @property
    def status(self) -> str:
        """A sentence for the user: whether new records are being agreed, and which voters are missing."""
        absent = ", ".join(self.missing)
        if not self.is_founded and absent:
            return f"the log has not begun yet; missing: {absent}"
        if not self.is_founded:
            wanted = f"{self._founding.found} of {self._founding.size} voters are here" if self._founding.size else ""
            return f"the log has not begun yet: {wanted or 'no voter is here'}"
        if 2 * len(self.missing) >= len(self.consensus.voters):
            return f"no majority of its voters is here; missing: {absent}"
        return f"a majority of its voters is here{absent and '; missing: '}{absent}"

    @property
    def is_founded(self) -> bool:
        """Whether the first voters of the log are fixed, so that the log can have entries."""
        return self._founding.choice.is_founded

    @property
    def chosen(self) -> int:
        """The number of voters that were chosen when the log began, or 0 before."""
        return len(self._founding.choice.voters) if self.is_founded else 0

    # -- large groups ------------------------------------------------------------------------------------------------

    @property
    def use(self) -> Use:
        is_candidate = self._lost if self.is_founded else self._founding.size
        return Use(vote=_label(self.consensus.own) if self.has_vote or is_candidate else "")

    @property
    def is_settled(self) -> bool:
        return self._followers.retry_at == NEVER

    def has_partner(self, peer: PeerId) -> bool:
        return peer in self._peers.values() if self.is_founded else peer in self._offers

    def doubt(self, peer: PeerId) -> None:
        """Called if a peer may have missed records that we sent to it. An agreed log has nothing to undo then, because
        it counts a record as delivered only when the record is committed."""

    def mark(self) -> int:
        return self._applied

    @property
    def has_unmarked_writes(self) -> bool:
        return bool(self._pending)

    def has_caught_up(self, peer: PeerId, mark: int) -> bool:
        return self._applied >= mark  # the leader sends all entries unasked

    def follow(self, routes: Routes, now: float) -> None:
        super().follow(routes, now)
        self._finish(now)

    def _branches(self) -> list[PeerId]:
        return [peer for peer in self._peers.values() if peer in self.routes.branches and peer not in self._due]

    def forward(self, now: float) -> None:
        with suppress(StoreError):  # the neighbours ask for the entries later
            self._followers.forward(self._branches(), self.is_complete)

    def _send_passed(self, peer: PeerId, flags: int, message: Append | Install) -> None:
        log, flags = wire.log_of(self._founding.choice), flags | wire.COMPLETE * self.is_complete
        self._send(peer, wire.encode_passed(self.group, log, flags, message, self._base_streams))

    def _send_want(self, peer: PeerId) -> None:
        self._waits.end(wire.WANT)
        self._send(peer, wire.encode_want(self.group, wire.log_of(self._founding.choice), self.consensus.commit))

    def _on_passed(self, peer: PeerId, cursor: Cursor, now: float) -> None:
        flags, message, streams = wire.decode_passed(cursor)
        before = self.consensus.base
        self._followers.receive(peer, flags, message, now)
        if self.consensus.base.place > self._applied:
            self._skip(before, streams)
        elif isinstance(message, Append) and flags & wire.COMPLETE:
            self._note_commit(message.commit)

    def _toward_leader(self, source: PeerId | None) -> PeerId | None:
        """Return the next hop toward the leader for records from ``source``, or for our own if ``source`` is None.
        Returns None if there is no route."""
        if self.consensus.role is Role.LEADER:
            return self.own[0]
        if self.consensus.leader in self._peers:
            return self._peers[self.consensus.leader]
        peers = [peer for peer in self.routes.upward(source) if peer in self._peers.values()]
        # We have no link to the leader, so go through a tree neighbour. Use the neighbours in rotation, because some of
        # them may be unable to reach the leader, too.
        self._turn += source is not None
        return peers[(self._turn + self._backoff_factor) % len(peers)] if peers else None

    def _on_proposal(self, source: PeerId, batch: Batch, now: float) -> None:
        if self.consensus.role is Role.LEADER:
            self._add_entry(batch, now)
        elif self.routes.is_tree and (peer := self._toward_leader(source)) is not None:
            self._send(peer, wire.encode_proposal(self.group, wire.log_of(self._founding.choice), batch.frame))

    def _serve_tree(self, now: float) -> None:
        if self.use.vote != self.routes.vote:
            self.routes.review(now)
        self._followers.fetch(lambda peer: self._waits.judge(wire.WANT, peer, now) is Verdict.SLOW, now)
        if self._followers.has_updates(self._branches(), self.is_complete):
            self.routes.schedule_forwarding(now)

    # -- offers ------------------------------------------------------------------------------------------------------

    @property
    def _incarnation(self) -> tuple[int, int]:
        return self._starts, self.own[1]

    def _on_offer(self, peer: PeerId, offer: Offer, now: float) -> None:
        member = offer.voter.member
        incarnation = offer.starts, offer.run
        self._claims[peer] = member
        if member == self.consensus.own:  # two nodes use copies of one disk, and each may have voted
            self._retire()
            return
        # If the peer remembers a run of this member that our disk has no record of, our disk is an old copy. We may
        # have voted since that copy was made, so we must give up our vote.
        if offer.seen != self._incarnation and offer.seen[0] >= self._starts:
            self._retire()
        known = self._seen.get(member, (0, 0))
        if incarnation != known and not self._accept(offer, known):
            self._due[peer] = False  # our reply shows the peer that its disk is an old copy
            return
        before = self._offers.get(peer)
        if before is not None and before.voter.member != member:
            self._unlink(before.voter.member, peer, now)
        self._offers[peer] = offer
        self._names[member] = offer.voter.name
        self._offers_changed = True
        self._founding.receive(offer.voter, offer.size, offer.choice)
        if offer.asks or self._offer_for(peer, False) != self._sent_offers.get(peer):
            self._due[peer] = False

    def _accept(self, offer: Offer, known: tuple[int, int]) -> bool:
        """Decide whether to accept the OFFER of a member that has restarted, and remember its new incarnation.

        Returns False in two cases: its start count has not grown, which shows that its disk is an old copy; or it has
        lost entries that it had acknowledged.
        """
        member = offer.voter.member
        has_lost = offer.term <= self.consensus.term and offer.last < self.consensus.acked_by(member)
        if offer.starts <= known[0]:
            return False
        incarnation = (_NEVER_AGAIN, 0) if has_lost else (offer.starts, offer.run)
        self._seen[member] = incarnation
        self.consensus.write(Seen(member, *incarnation))
        return not has_lost

    def _retire(self) -> None:
        """Continue as a new member without a vote, because this disk is an old copy."""
        self.retired += 1
        self._is_welcome = False
        own = self._new_member()
        self.consensus.retire(own)
        self.consensus.write(Start(own, self._starts))
        self._founding.retire(Voter(own, self._name))
        self.consensus.write(self._founding.choice)
        self._due.update(dict.fromkeys(self._present, True))

    def _link(self, now: float) -> None:
        """Connect Raft to each member that has chosen the same first voters as we have, and has accepted our OFFER."""
        if not self.is_founded or not self._offers_changed:
            return
        self._offers_changed = False
        for peer, offer in self._offers.items():
            member = offer.voter.member
            if (
                self._peers.get(member) != peer
                and offer.seen == self._incarnation
                and offer.choice == self._founding.choice
            ):
                self._peers[member] = peer
                self.consensus.enter(member, now)
        self._check_welcome()

    def _check_welcome(self) -> bool:
        voters = set(self.consensus.voters)
        self._is_welcome = self._is_welcome or 2 * len({self.consensus.own, *self._peers} & voters) > len(voters)
        return self._is_welcome

    def _offer_for(self, peer: PeerId, asks: bool) -> Offer:
        seen = self._seen.get(self._claims.get(peer, b""), (0, 0))
        own = self._founding.own
        size, choice = self._founding.size, self._founding.choice
        return Offer(own, *self._incarnation, size, self._start_term, self._start_last, choice, seen, asks)

    # -- appending ---------------------------------------------------------------------------------------------------

    def append(self, times: Sequence[int], contents: Sequence[Content], now: float, form: int = 0) -> None:
        """Append records of this node. They become readable only when the leader has ordered and committed them."""
        start = 0
        for count in cut(contents):
            end = start + count
            first = self._number + 1
            self._number += count
            part = contents[start:end]
            self._pending.append(encode_records(self.group, self.own, self._name, first, times[start:end], part, form))
            self._batch_bytes = len(self._pending[-1].frame)
            start = end
        if self._retry_at == NEVER:
            self._retry_at = now + _RETRANSMIT_TIMEOUT
        self._finish(now)

    def _propose(self, now: float) -> None:
        """Send records of this node to the leader. A new leader gets all uncommitted records, because the former leader
        may not have added them."""
        target = self._toward_leader(None), self.consensus.term
        if target != self._sent_to:
            self._sent_to = target
            self._prepare_retransmission()
        if not target[0] or not self._pending or self._sent >= self._pending[-1].end:
            return
        for batch in list(islice(self._pending, _MAX_BATCHES_IN_FLIGHT)):
            if batch.end <= self._sent:
                continue
            self._sent = batch.end
            if self.consensus.role is Role.LEADER:
                self._add_entry(batch, now)
            else:
                log = wire.log_of(self._founding.choice)
                self._send(target[0], wire.encode_proposal(self.group, log, batch.frame))

    def _prepare_retransmission(self) -> None:
        """Mark all our uncommitted records for retransmission, and merge them into as few messages as possible."""
        self._waits.end(self.own)
        self._sent = 0
        found: deque[Batch] = deque()
        run: list[Batch] = []
        for batch in self._pending:
            size = sum(len(one.frame) for one in run) + len(batch.frame)
            if run and (
                size > MAX_MESSAGE_BYTES or batch.end - run[0].first >= MAX_RECORDS or not batch.is_like(run[0])
            ):
                found.append(joined(run))
                run = []
            run.append(batch)
        if run:
            found.append(joined(run))
        self._pending = found

    def _add_entry(self, batch: Batch, now: float) -> None:
        """As the leader, append a batch of records to the Raft log. A duplicate is ignored, and so is a batch that
        would leave a gap in its writer's stream: the writer will retransmit it."""
        consensus = self.consensus
        if consensus.role is not Role.LEADER:
            return
        if self._tail_term != consensus.term:
            self._tail_term = consensus.term
            self._tail = dict(self._streams)
            for entry in consensus.entries(self._applied + 1, consensus.last):
                with suppress(DecodeError):
                    if entry.content:
                        _follow(self._tail, decode_records(entry.content))
        if _follow(self._tail, batch):
            consensus.propose((Entry(consensus.term, batch.frame),), now)

    @property
    def agreed(self) -> int:
        """The number of the last committed record of this node."""
        return self._streams.get(self.own, 0)

    def is_ahead(self, now: float, stall_timeout: float) -> bool:
        """Whether too many records of this node wait to be committed."""
        waiting = self._number - self.agreed
        is_long = waiting > _MAX_PENDING_RECORDS or len(self._pending) * self._batch_bytes > _MAX_PENDING_BYTES
        return waiting > self.history.window or (is_long and bool(self.consensus.leader))

    def has_undelivered(self, now: float) -> bool:
        """Whether this node has uncommitted records that are worth waiting for before it stops. They are if another
        member is present or may still be discovered, or if this node is the only voter."""
        return bool(self._pending) and (
            bool(self._present) or not self.routes.is_informed or self.consensus.voters == (self.consensus.own,)
        )

    @property
    def answers(self) -> SyncProgress:
        """The progress of replication.

        The program's first read waits until the log is fetched, and closing waits until our records are delivered. The
        log counts as fetched once we have reached the leader's commit index, and our records count as delivered once
        they are committed.
        """
        return SyncProgress(
            silent=[] if self.is_complete else sorted(self._present),
            has_content=self.is_complete,
            is_fetching=self._known_commit > self._applied or not (self.is_complete or self.routes.is_informed),
            is_serving=self.has_undelivered(0.0),
            was_taken=not self._pending,
        )

    def probe(self, number: int) -> None:
        """Do nothing. Raft acknowledges each entry as soon as it can, so there is nothing to ask for."""

    # -- lost voters -------------------------------------------------------------------------------------------------

    @property
    def has_vote(self) -> bool:
        """Whether this member is a voter."""
        return self.consensus.own in self.consensus.voters

    def replace(self, name: str, now: float) -> bool:
        """Begin to take over the vote of the missing voter with this name. Returns False if there is none."""
        lost = [member for member in self._absent if self._name_of(member) == name]
        if lost:
            self._lost = lost[0]
            self._retry_at = now
        return bool(lost)

    def _ask_for_vote(self) -> None:
        """Ask the leader to give us the vote of the lost member. The request is retried until we have a vote, because
        it takes two membership changes: the first removes the lost voter, and the second adds us."""
        if self.has_vote:
            self._lost = b""
        leader = self._peers.get(self.consensus.leader)
        if self._lost and leader is not None:
            log = wire.log_of(self._founding.choice)
            self._send(leader, wire.encode_replace(self.group, log, self._lost, self.consensus.own))

    def _on_replace(self, lost: Member, new: Member, now: float) -> None:
        voters = self.consensus.voters
        if new in voters or new not in self._peers or lost in self._peers or lost == self.consensus.own:
            return
        if lost in voters:
            self.consensus.change_voters(tuple(voter for voter in voters if voter != lost), now)
        elif len(voters) < len(self._founding.choice.voters):
            self.consensus.change_voters((*voters, new), now)

    # -- committed entries -------------------------------------------------------------------------------------------

    def _apply(self) -> None:
        """Add the records of newly committed entries to the history, from which programs read."""
        if self._applied != self.consensus.commit:
            self._apply_entries()
            self.trim()

    def _apply_confirmed(self) -> None:
        if self._known_commit < 0:
            self._old_until = self.consensus.commit
        self._apply_entries()

    def _apply_entries(self) -> None:
        consensus = self.consensus
        self._add_all(self._applied + 1, consensus.entries(self._applied + 1, consensus.commit))
        self._applied = consensus.commit

    def _restore_stretches(self) -> None:
        """Add the records from before the Raft log's base to the history, with the gaps between them."""
        for stretch in self._stretches:
            self._add_gaps(stretch.streams)
            self._add_all(stretch.first, self._archive.entries(stretch.first, stretch.last))
        self._add_gaps(self._base_streams)
        if self._stretches:
            self.trim()

    def _add_all(self, first: int, entries: Iterable[Entry]) -> None:
        for index, entry in enumerate(entries, first):
            try:
                if entry.content:
                    self._add(index, decode_records(entry.content))
            except DecodeError:  # A faulty leader has committed a malformed entry. All members skip it in the same way.
                self.consensus.contradictions += 1

    def _add(self, index: int, batch: Batch) -> None:
        last = self._streams.get(batch.key, 0)
        if batch.first > last + 1:  # The entries with the preceding records were lost in a damaged file.
            last = self._streams[batch.key] = batch.first - 1
            self.history.skip(batch.key, last)
        if not _follow(self._streams, batch):
            return
        if len(self._streams) > _MAX_TRACKED_STREAMS:
            del self._streams[next(iter(self._streams))]
        if index <= self._old_until:
            self.old[batch.key] = batch.end
        if batch.key == self.own:
            while self._pending and self._pending[0].end <= batch.end:
                self._pending.popleft()
            self._has_progress = True
        batch.born = self._ages.born(index)
        new = tail_of(batch, last + 1)
        new.where = self._load if new is batch else None, index, index + 1
        history = self.history
        if index <= self._restored:
            history.stored = history.next
        history.add(new)
        if history.paged != self._paged:
            self._paged = history.paged
            if (page := history.pages.at(history.paged - 1)) is not None:
                self.consensus.release(page.stop - 1)
        if self.latest < batch.time < (self._clock() + MAX_CLOCK_SKEW) * 1e6:
            self.latest = batch.time

    def _load_page(self, page: Page) -> list[Batch]:
        """Load batches of the history from their entries, in any thread. Raises StoreError."""
        batches = []
        for index, entry in enumerate(self._archive.entries(page.start, page.stop - 1), page.start):
            batch = decode_records(entry.content)
            batch.born, batch.where = page.born, (self._load, index, index + 1)
            batches.append(batch)
        return batches

    def _add_gaps(self, streams: dict[StreamKey, int]) -> None:
        """Continue each stream after the record number that ``streams`` gives."""
        history = self.history
        # After earlier records, a gap is a loss even for a reader that has never seen its stream.
        skip = history.add_gap if history.records else history.skip
        for key, last in streams.items():
            if last > history.stream(key).last:
                skip(key, last)
        self._streams = dict(streams)

    def _skip(self, before: Base, streams: dict[StreamKey, int]) -> None:
        """Skip the records in entries that the leader has removed before this member got them; readers raise
        ``Missed`` for them. ``before`` is the previous base, and ``streams`` has the number of the last skipped record
        of each stream."""
        base, writes = self.consensus.base, self.consensus.writes
        writes[writes.index(base)] = Skip(self._applied, base, streams)  # a plain Base would discard our entries
        if self._applied > before.place:
            self._stretches.append(Stretch(before, self._base_streams, self._applied))
        if self._known_commit < 0 or self._applied < self._old_until:
            self.old.update(streams)
        self._add_gaps(streams)
        self._base_streams = dict(streams)
        self._applied = base.place
        while self._pending and self._pending[0].end <= self.agreed:
            self._pending.popleft()

    def trim(self) -> None:
        """Remove the oldest records if there are too many, and those that are too old, together with their entries."""
        self.history.trim(self._ages.expiry)
        if len(self._removed) >= _MIN_TRIM_ENTRIES:
            self._trim_entries()

    def remove_before(self, place: int) -> bool:
        """Remove the records before a position of the history, with their entries. Returns whether there were any.
        Raises StoreError."""
        before = self.removed_until
        self.history.remove_before(place)
        if self._removed:
            self._trim_entries()
        return self.removed_until > before

    @property
    def removed_until(self) -> int:
        """Index of the last entry before those that this member keeps."""
        return (self._stretches[0] if self._stretches else self.consensus).base.place

    def _note_removed(self, batch: Batch) -> None:
        if (index := batch.where[1]) > self.removed_until:
            self._removed.append((index, batch.born, batch.key, batch.end))
            if len(self._removed) >= _MAX_TRIM_ENTRIES:
                self._trim_entries()

    def _trim_entries(self) -> None:
        index = self._removed[-1][0]
        if index > (start := self.consensus.base.place):
            try:
                self.consensus.trim(index)
            except StoreError:  # readers report it
                return
            streams = self._base_streams
        else:
            stretch = next(stretch for stretch in self._stretches if index <= stretch.last)
            start, streams = stretch.base.place, dict(stretch.streams)
        for place, _, key, end in self._removed:
            if place > start:
                streams.pop(key, None)
                streams[key] = end
                if len(streams) > _MAX_TRACKED_STREAMS:
                    del streams[next(iter(streams))]
        self._stretches = trimmed(self._stretches, index, streams)
        self._removed.clear()

    @property
    def is_complete(self) -> bool:
        """Whether this member has all records up to the latest commit index that it has learned. False until it has
        learned one."""
        return self.consensus.role is Role.LEADER or 0 <= self._known_commit <= self._applied

    # -- messages ----------------------------------------------------------------------------------------------------

    def receive(self, peer: PeerId, kind: int, frame: bytes, start: int, now: float, age: float = 0.0) -> None:
        """Process a message of a member. Its fields begin at ``start``. Messages of this log have no ``age``. Raises
        DecodeError."""
        if peer not in self._present:
            return
        cursor = Cursor(frame, start)
        if kind == wire.OFFER:
            self._on_offer(peer, cursor.value(wire.OFFER_FIELDS.form.take), now)
        elif kind == HEADS:  # the peer has left out order="agreed", and learns that from our OFFER
            self._due.setdefault(peer, False)
        elif kind == CLOSED:
            self.leave(peer, now)
            self.enter(peer, now)  # the peer is still in the group, and may open the log again
        elif kind > wire.OFFER and cursor.raw(8, "log") == wire.log_of(self._founding.choice):
            offer = self._offers.get(peer)
            if offer is None or self._peers.get(offer.voter.member) != peer:
                return
            if kind == wire.REPLACE:
                self._on_replace(cursor.raw(16, "member"), cursor.raw(16, "member"), now)
            elif kind == wire.PROPOSE:
                self._on_proposal(peer, decode_records(cursor.raw(cursor.left, "records")), now)
            elif not self.history.is_full:  # otherwise we take no entries, and fetch them when the disk has room
                # If old entries cannot be loaded, the message counts as lost.
                with suppress(StoreError):
                    self._on_entries(peer, offer.voter.member, kind, cursor, now)
        self._finish(now)

    def _on_entries(self, peer: PeerId, member: Member, kind: int, cursor: Cursor, now: float) -> None:
        if kind == wire.PASSED:
            self._on_passed(peer, cursor, now)
        elif kind == wire.WANT:
            self._followers.answer(peer, cursor.number8("entry"))
        else:
            self._on_message(member, kind, cursor, now)

    def _on_message(self, member: Member, kind: int, cursor: Cursor, now: float) -> None:
        found = wire.decode_message(kind, cursor)
        consensus = self.consensus
        if found is None or (self.has_vote and not self._check_welcome()):
            return
        message, streams = found
        self._waits.end(member)
        before = consensus.base
        consensus.receive(member, message, now)
        if consensus.base.place > self._applied:  # after an INSTALL
            self._skip(before, streams)
        elif isinstance(message, Append) and consensus.leader == member:
            self._note_commit(message.commit)

    def _note_commit(self, commit: int) -> None:
        if self._known_commit < 0:
            self._old_until = commit
        self._known_commit = max(self._known_commit, commit)

    def _finish(self, now: float) -> None:
        """Called after each input. It advances the founding, applies committed entries, proposes our records, and sends
        the pending messages."""
        self._ages.now = max(self._ages.now, now)
        while self._founding.decide():
            self.consensus.write(self._founding.choice)
            self._due.update(dict.fromkeys(self._present, True))
            self._offers_changed = True
            if self.is_founded:
                self.consensus.found(tuple(voter.member for voter in self._founding.choice.voters), now)
        if not self._has_disk:
            self.consensus.writes.clear()
            self.consensus.written(self.consensus.planned, now)
        self._link(now)
        self._apply()
        if self.history.is_full:
            self.consensus.resign(now)
        self._propose(now)
        self._apply()
        if self._due and self.consensus.done == self.consensus.planned:
            for peer, asks in self._due.items():
                offer = self._offer_for(peer, asks)
                self._sent_offers[peer] = offer._replace(asks=False)
                self._send(peer, wire.encode_offer(self.group, offer))
            self._due.clear()
        outbox = self.consensus.outbox
        if outbox:
            log = wire.log_of(self._founding.choice)
            for member, message in outbox:
                if member in self._peers:
                    self._send(self._peers[member], wire.encode_message(self.group, log, message, self._base_streams))
            outbox.clear()
        if self.routes.is_tree:
            self._serve_tree(now)

    # -- the disk ----------------------------------------------------------------------------------------------------

    def take_writes(self, saves_commit: bool = True) -> tuple[list[bytes], int]:
        """Return the pending records for the disk, and a count of writes. Once the records are synced, the caller must
        pass that count to ``written``. Without ``saves_commit``, a new commit index waits for the next other write."""
        writes: list[Write] = self.consensus.writes
        if not writes and (self._committed == self.consensus.commit or not saves_commit):
            return [], self.consensus.planned
        self._committed = self.consensus.commit
        commit = Commit(self._committed, self._ages.lived)
        records = [encode_write(write, self._base_streams) for write in (*writes, commit)]
        writes.clear()
        if self._unwritten and self._unwritten[-1][0] == self.consensus.planned:
            self._unwritten.pop()
        self._unwritten.append((self.consensus.planned, self.history.next))
        return records, self.consensus.planned

    def written(self, count: int, now: float) -> None:
        """Called when records from ``take_writes`` are on the disk. ``count`` is the number that was returned with
        them."""
        while self._unwritten and self._unwritten[0][0] <= count:
            self.history.stored = self._unwritten.popleft()[1]
        self.consensus.written(count, now)
        self._finish(now)

    def summary(self, is_complete: bool = False) -> list[bytes]:
        """Return the records with which a new file must begin. With ``is_complete``, they also contain all entries, so
        that the other files can be deleted."""
        consensus = self.consensus
        stretches = [*self._stretches, Stretch(consensus.base, self._base_streams, consensus.last)]
        writes: list[Write] = [
            Start(consensus.own, self._starts),
            *(Seen(member, *incarnation) for member, incarnation in self._seen.items()),
            self._founding.choice,
            consensus.ballot,
            *(self._all_entries(stretches) if is_complete else (Trim(stretches[0].base),)),
            *(self._ages.summary(self._commit_times()) if is_complete else ()),
            Commit(consensus.commit, self._ages.lived),
        ]
        return [encode_write(write, stretches[0].streams) for write in writes]

    def _all_entries(self, stretches: list[Stretch]) -> Iterator[Write]:
        """Yield the writes for the entries of ``stretches``. The last of these is the Raft log."""
        yield stretches[0].base
        for stretch, following in pairwise(stretches):
            yield from _one_by_one(stretch.first, self._archive.entries(stretch.first, stretch.last))
            yield Skip(stretch.last, following.base, following.streams)
        yield from _one_by_one(stretches[-1].first, self.consensus.entries(stretches[-1].first, stretches[-1].last))

    def _commit_times(self) -> Iterator[tuple[int, float]]:
        yield from (removed[:2] for removed in self._removed)
        for place in range(self.history.first, self.history.next):
            if isinstance(batch := self.history.get(place), Batch):
                yield batch.where[1], batch.born


def _label(member: Member) -> str:
    """Return a short form of a member's identity: its first four bytes in hexadecimal. A voter announces this label to
    the nodes that build the group's spanning tree; see ``Use.vote``."""
    return member[:4].hex()


def _one_by_one(first: int, entries: Iterable[Entry]) -> list[Entries]:
    """Return a separate write for each entry. Each write gets its own checksum, so one damaged byte loses only one
    entry."""
    return [Entries(place, (entry,)) for place, entry in enumerate(entries, first)]


def _follow(streams: dict[StreamKey, int], batch: Batch) -> bool:
    """If ``batch`` continues its stream, store the number of its last record in ``streams``, and return True. Returns
    False for a duplicate, and if earlier records are missing. The stream is moved to the end of the dictionary, which
    is thus in LRU order."""
    last = streams.get(batch.key, 0)
    if not batch.first <= last + 1 <= batch.end:
        return False
    streams.pop(batch.key, None)
    streams[batch.key] = batch.end
    return True
