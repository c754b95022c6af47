"""One member's replica of an event log: a state machine that replicates append-only streams by anti-entropy (gossip).

A *stream* contains the records that one node has appended during one run. When two members discover each other, they
exchange HEADS: a version vector that also has the oldest stored record of each stream. A member requests missing
records with FETCH, from their writer if it is connected, and otherwise from any member that has them. A FETCH to the
writer also subscribes to its future records. ACK provides flow control, and reports the copies for receipts.

Records must also reach members that have no connection to the writer. So members send each other a hash of their
streams (DIGEST), and exchange HEADS again if the hashes differ. Unlike in periodic anti-entropy, a DIGEST is sent only
if there is a sign that records are missing; ``DigestForwarder`` decides that.

A record can overtake the record of another writer that it reacts to. So a message with records also names the streams
that have grown at its sender, its *causes*. If the receiver lacks some of these records, it fetches them, and its
readers hold later records back; see ``Replica.horizon``.

A large group forms a spanning tree. There, a member forwards each new record to its *branches*, the neighbours in the
tree, without waiting for a FETCH. The causes of such a message are the records that the sender has still to forward.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import chain, groupby, zip_longest
from typing import Final

from zyre.core.timers import NEVER, Deadlines
from zyre.errors import StoreError
from zyre.eventlog import wire
from zyre.eventlog.history import History
from zyre.eventlog.stream import Stream
from zyre.eventlog.wire import MAX_RECORDS, Batch, Content, Span, StreamKey
from zyre.identity import PeerId
from zyre.services.machine import REPLY_TIMEOUT, Frames
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.in_flight import RECHECK_INTERVAL, InFlight, Overdue, Verdict, slowest_time
from zyre.services.tree.routes import ReplicaProtocol, Routes, Survey
from zyre.wire.fields import Cursor

__all__ = ["MAX_CLOCK_SKEW", "MAX_MESSAGE_BYTES", "Replica", "cut"]

#: Flow control: when this many bytes sent to a member are unacknowledged, it gets no more records until its next ACK.
_MAX_UNACKED_BYTES: Final = 4 * 1024 * 1024
#: Each ACK wakes threads on both sides, which delays new records. So we acknowledge at once only after this many bytes,
#: and otherwise after ``_ACK_DELAY`` seconds. A program that waits for copies asks for an immediate ACK with
#: ``Replica.probe``.
_ACK_BYTES: Final = 256 * 1024
_ACK_DELAY: Final = 0.25
#: Acknowledging each single record would double the number of messages. So until this many bytes have arrived from a
#: member, we send it an ACK only if it asks for one with PROBE.
_MIN_ACK_BYTES: Final = 16 * 1024
#: If a member that we have asked sends no missing records for this many seconds, it may be busy, or may not have them
#: any more. We then retry the FETCH, with another member if possible. On a slow link, we wait longer.
_FETCH_TIMEOUT: Final = 1.0
#: A faulty member can advertise records that do not exist, and readers would wait for them without end. So after this
#: many unanswered requests, the records no longer count as missing.
_MAX_FETCH_ATTEMPTS: Final = 10
#: After noticing a gap in a stream, wait this many seconds before requesting the records: they may still be in flight.
_GAP_FETCH_DELAY: Final = 0.1
#: For this many seconds after the log is opened, more members may still connect and bring old records. So during this
#: time, we don't give up on missing records just because no connected member has them.
_DISCOVERY_PERIOD: Final = 1.0
#: If members have advertised records but don't send them, we stop asking. This many seconds later, we send these
#: members our DIGEST, which starts a new comparison and a new attempt.
_RECOMPARE_DELAY: Final = 5.0
#: A tree can change its shape while a neighbour is sending records. Readers then wait up to this many seconds for a new
#: neighbour to send the rest.
_NEW_NEIGHBOUR_TIMEOUT: Final = 10.0
#: Shortest time in seconds between two removals of records that are too old, so that many are removed together.
_TRIM_INTERVAL: Final = 5.0
#: If a record arrives that is this many seconds older than our limit, its sender keeps records for longer than we do.
_MAX_TRIM_DELAY: Final = 60.0
#: A new record gets a later timestamp than all known records, so one writer with a wrong clock could push all
#: timestamps into the future. We therefore ignore timestamps that are more than this many seconds ahead of our clock.
MAX_CLOCK_SKEW: Final = 60.0
#: Largest number of streams for which missing records are requested at the same time. Each takes up to a kilobyte of
#: memory.
_MAX_SEARCHES: Final = 100_000
#: A RECORDS message carries one age for all its records. So stored batches are merged into one message only if their
#: ages differ by at most this fraction of ``keep_seconds``.
_MAX_AGE_SPREAD_FRACTION: Final = 1 / 32
#: Size limit in bytes of a message with more than one record.
MAX_MESSAGE_BYTES: Final = 64 * 1024


class _Member:
    """What this node knows of another member: which records that member has, and which ones it has asked for."""

    def __init__(self, peer: PeerId) -> None:
        self.peer = peer
        self.writer_id = 0
        self.next: dict[StreamKey, int] = {}
        """For each stream that the member has asked for, the number of the next record to send."""
        self.ready: dict[StreamKey, None] = {}
        """The streams in ``next`` that may have records to send now."""
        self.unacked_bytes = 0
        self.acked_at = 0.0
        self.acked_number = 0
        """The member has acknowledged this node's own records up to this number."""
        self.answered_at = -NEVER
        """The time at which the member last sent us records that we were missing."""
        self.overdue: Overdue | None = None
        """Finds out whether the member's overdue reply is still in flight; None until a FETCH times out. All streams
        that we fetch from this member share this object, and its latest ``verdict``."""
        self.verdict, self.judged_at = Verdict.UNANSWERED, -NEVER
        self.latest = -NEVER, 0
        """The arrival time and the size in bytes of the member's last message with records."""
        self.bytes_to_ack = 0
        """Bytes that we have received from the member, and not acknowledged yet."""
        self.compared: tuple[int | None, int] | None = None
        """The member's digest and ours at the last comparison, so that the same difference does not trigger HEADS
        twice. The member's digest is None if we have only sent ours. The whole value is None before the first
        comparison."""
        self.told = 0
        """The member has heard of the batches before this position of our history, from HEADS or as causes."""
        self.promised: dict[StreamKey, int] = {}
        """Only for a branch: the records that we have named as causes, and have still to forward."""
        self.has_listed = False
        """Whether the member's complete HEADS have arrived, and we have not asked for new ones since."""


class _Search:
    """Tracks the fetching of one stream's missing records: which members have advertised them, and which member we have
    asked."""

    def __init__(self) -> None:
        self.sources: dict[PeerId, Span] = {}
        self.asked: PeerId | None = None
        self.seen = 0
        """Number of the last record of the stream that this node had when it sent the request."""
        self.planned = False
        self.failures = 0
        """Number of requests in a row without an answer."""


class Replica(ReplicaProtocol):
    """This node's replica of one log. ``send`` sends the frames of a message to a member. ``clock`` returns the
    cluster's time in seconds."""

    has_one_order = False
    """Whether the history has the same order on all members."""

    def __init__(
        self,
        group: str,
        own: StreamKey,
        name: str,
        *,
        send: Callable[..., object],
        clock: Callable[[], float],
        keep: int,
        size: int,
        age: float,
        now: float,
        on_added: Callable[[Batch], object] | None = None,
        transit: InFlight | None = None,
    ) -> None:
        super().__init__(own[0], f"the event log of {group!r}")
        self._transit = transit or InFlight()
        self.group = group
        self.own = own
        self.history = History(own, keep, size)
        self.history.stream(own)
        self.latest = 0
        """The highest timestamp of any record, in microseconds since 1970. Timestamps far ahead of this node's clock
        are ignored."""
        self.old: dict[StreamKey, int] = {}
        """For each stream, the number of the last record that existed when this node opened the log. Readers with
        ``since="now"`` skip all records up to this number."""
        self._survey: tuple[Survey, int] | None = None
        """Only in a spanning tree: the running survey that counts how many members have our records, and the number of
        our last record when it began."""
        self._surveyed = 0, 0
        """Our last record number and the number of members when the latest survey began. The next survey is needed only
        after an increase."""
        self.are_copies_wanted: Callable[[], bool] = lambda: True
        """Returns whether the program holds a receipt, and so may still read ``copies``."""
        self.copies: list[int] = []
        """How far this node's own records are replicated. At least one other member has the records up to
        ``copies[0]``, at least two have those up to ``copies[1]``, and so on."""
        self._name = name
        self._send = send
        self._clock = clock
        self._age = age
        self.is_age_default = False
        """Whether the program has given no limit of age. Older records that another member still has are then kept."""
        self._kept_until = -NEVER
        """Until this time, no record is removed because of its age."""
        self._on_added = on_added
        self._began = now
        self._taken = 0
        """This node's own records up to this number were sent to a member that has since left."""
        self._last_gone: PeerId | None = None
        self._present: set[PeerId] = set()
        self._members: dict[PeerId, _Member] = {}
        self.agreed_peers: set[PeerId] = set()
        """The peers that have a log of this group with ``order="agreed"``. They exchange no records with this log."""
        self._searches: dict[StreamKey, _Search] = {}
        self._lacking: set[StreamKey] = set()
        self._awaited: dict[StreamKey, int] = {}
        """The last numbers of the missing records that only former tree neighbours have advertised."""
        self._awaited_until = NEVER
        self._is_unpacking = False
        """Whether a SEVERAL is being processed. Its later batches may be causes of its earlier ones."""
        self._grown: dict[StreamKey, int] = {}
        """For the streams of other writers that have grown last, the position of the newest batch, in rising order."""
        self._filling: dict[StreamKey, PeerId] = {}
        """For each stream with records that were lost in a damaged file, the member that we have asked for them."""
        self._wanted: dict[PeerId, list[tuple[StreamKey, int]]] = {}
        self._retries: Deadlines[StreamKey] = Deadlines()
        self._discovered_at = now
        """The time at which the log was opened, or at which the latest member was discovered."""
        self._compare_at = NEVER
        self._given_up: set[PeerId] = set()
        """Members that did not send the records which they had advertised. They get a DIGEST at ``_compare_at``."""
        self._probe_at = NEVER
        self._trim_at = NEVER
        self._ack_at = NEVER
        self._settle_at = now + 2 * _DISCOVERY_PERIOD
        """The time from which the log counts as complete, even if no other member was found."""
        self._old_until = NEVER
        self._turn = int(own[0][:8], 16)
        self._latest_valid = 0
        """Timestamps from this value on, in microseconds since 1970, come from a wrong clock and don't raise
        ``latest``. The value is cached, and computed again when a record reaches it."""

    # -- time ------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        ask_at = min(self._compare_at, self.forwarder.due_at, self._probe_at, self._awaited_until)
        return min(ask_at, self._ack_at, self._settle_at, self._retries.next_at, self._trim_at)

    def handle_timeout(self, now: float) -> None:
        """Called when the time of ``next_timeout`` has come."""
        if self._settle_at <= now:
            self._settle_at = NEVER
        if self._awaited_until <= now:
            self._awaited, self._awaited_until = {}, NEVER
        if self._ack_at <= now:
            self._ack_at = NEVER
            for member in self._members.values():
                if member.bytes_to_ack >= _MIN_ACK_BYTES:
                    self._send_ack(member)
        for key in self._retries.due(now):
            self._retry(key, now)
        if self._probe_at <= now:
            self._probe_at = NEVER
            if self.are_copies_wanted():
                self._probe_members(self.history.streams[self.own].last)
                self._count_copies(now)
        for peer in self.forwarder.take_due(now):
            self._send_digest(self._members[peer])
        if self._compare_at <= now:
            for peer in sorted(self._given_up & self._members.keys()):
                self._send_digest(self._members[peer])
            self._given_up, self._compare_at = set(), NEVER
        if self._trim_at <= now:
            self.trim(now)
        self._request()

    @property
    def is_complete(self) -> bool:
        """Whether this node has all records that the connected members have. Just after the start, this is false until
        a member has sent its HEADS, or until the time for discovering members has passed."""
        return not self._lacking and self._settle_at == NEVER and self.routes.is_informed

    @property
    def is_settled(self) -> bool:
        return not self._lacking

    @property
    def lacking(self) -> int:
        """Number of streams with records that other members have, and that have not arrived yet."""
        return len(self._lacking) + len(self._awaited) or self._is_unpacking

    @property
    def horizon(self) -> float:
        """The time, in seconds since 1970, up to which no record can be a reaction to one that this node still lacks.

        A reaction has a later timestamp than its cause, and a missing record has a later one than the last record of
        its stream that has arrived. The caller must hold the lock of the state machine.
        """
        horizon = NEVER
        for key in chain(self._lacking, self._awaited):
            stream = self.history.streams.get(key)
            if stream is None or not stream.time:
                return -NEVER
            horizon = min(horizon, stream.time / 1e6)
        return horizon

    # -- fences ----------------------------------------------------------------------------------------------------

    def mark(self) -> int:
        return self.history.digest()

    def shares_with(self, peer: PeerId) -> bool:
        return peer not in self.agreed_peers

    def catch_up(self, peer: PeerId, mark: int, now: float) -> None:
        self._on_digest(self._members[peer], mark)

    def has_caught_up(self, peer: PeerId, mark: int) -> bool:
        return self.has_partner(peer) and not any(peer in self._searches[key].sources for key in self._lacking)

    # -- large groups ----------------------------------------------------------------------------------------------

    def has_partner(self, peer: PeerId) -> bool:
        return peer in self._members and self._members[peer].has_listed

    def is_sending(self, peer: PeerId) -> bool:
        member = self._members.get(peer)
        if member is None or self.routes.is_leaf(peer):
            return False
        return bool(member.ready) or (self._last(self.own) > 0 and not self._is_served(member))

    def follow(self, routes: Routes, now: float) -> None:
        super().follow(routes, now)
        if self._survey is not None:
            survey, number = self._survey
            self._raise_copies([number] * survey.count)
            if survey.is_done or not routes.is_tree:
                self._survey = None
        if routes.is_tree and self._last(self.own):
            self._probe_at = min(self._probe_at, now + _ACK_DELAY)

    def _count_copies(self, now: float) -> None:
        """Start a survey that counts how many members of the spanning tree have our records.

        ACKs cannot tell us that, because only direct neighbours send them. Does nothing if no records or members were
        added since the last survey.
        """
        if self.routes.is_tree and self._survey is None:
            wanted = self._last(self.own), len(self.routes.users)
            if wanted > self._surveyed and (survey := self.routes.survey(now)) is not None:
                self._survey, self._surveyed = (survey, wanted[0]), wanted

    def _schedule_forwarding(self, source: _Member, key: StreamKey, first: int, now: float) -> None:
        """Schedule new records of a stream, from number ``first`` on, for forwarding to the tree neighbours. Their
        ``source`` is skipped, and so are neighbours that have the records or want none."""
        search = self._searches.get(key)
        for peer in self.routes.branches:
            member = self._members.get(peer)
            if member is None or member is source or self.routes.is_leaf(peer):
                continue
            span = None if search is None else search.sources.get(peer)
            if span is None or span.last < self._last(key):
                member.next.setdefault(key, first)
                member.ready[key] = None
                self.routes.schedule_forwarding(now)

    def forward(self, now: float) -> None:
        for member in self._members.values():
            if member.ready:
                self._pump(member, now)

    # -- members ---------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, now: float) -> None:
        """Send our HEADS to a peer that has joined the group. It becomes a member of the log only if it replies."""
        self._present.add(peer)
        self._discovered_at = now
        self._send_heads(peer, asks=True)

    def greet(self, peer: PeerId, now: float) -> None:
        """Resynchronize with a member after messages were lost: retransmit our open requests, and compare digests."""
        member = self._members.get(peer)
        if member is None:
            self._send_heads(peer, asks=True)
            return
        for key, search in self._searches.items():
            if search.asked == peer:
                self._wanted.setdefault(peer, []).append((key, self._last(key) + 1))
        self._request()
        self._send_digest(member)
        member.unacked_bytes = 0  # its ACKs may be among the lost messages
        self._probe_at = min(self._probe_at, now + _ACK_DELAY)
        self._pump(member, now)

    def doubt(self, peer: PeerId) -> None:
        """Stop assuming that a member has received the records that we have sent to it. We send it no more of our own
        records until it requests them with FETCH, which tells us where to continue."""
        if peer in self._members:
            self._members[peer].next.pop(self.own, None)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a member that is gone, or has left the group."""
        self._present.discard(peer)
        self.agreed_peers.discard(peer)
        self._filling = {key: asked for key, asked in self._filling.items() if asked != peer}
        if (member := self._members.pop(peer, None)) is None:
            return
        self._last_gone = peer
        self._taken = max(self._taken, member.next.get(self.own, 0) - 1)
        for key, search in list(self._searches.items()):
            span = search.sources.pop(peer, None)
            if self.routes.is_tree and span is not None and span.last > max(self._last(key), self._awaited.get(key, 0)):
                self._awaited[key], self._awaited_until = span.last, now + _NEW_NEIGHBOUR_TIMEOUT
            if not search.sources:
                self._lacking.discard(key)
            if search.asked == peer:
                self._seek(key, search, now)
        self.forwarder.remove(peer, now)
        self._request()

    def note_agreed(self, peer: PeerId) -> None:
        """Note that a peer has opened the log of this group with ``order="agreed"``."""
        if peer in self._present:
            self.agreed_peers.add(peer)

    def _send_with_reach(self, peer: PeerId, message: bytes, age: float = 0.0) -> None:
        self._send(peer, message, b"" if age < 1 else wire.encode_age(age), self.forwarder.frame_for(peer))

    def _send_heads(self, peer: PeerId, asks: bool) -> None:
        member = self._members.get(peer)
        sends = member is not None and self.own in member.next
        if member is not None:
            member.told = self.history.next
        for message in wire.encode_heads(self.group, self.own[1], self.history.spans(), asks=asks, sends=sends):
            self._send_with_reach(peer, message)

    def _send_digest(self, member: _Member) -> None:
        own = self.history.digest()
        member.compared = None, own
        self._send_with_reach(member.peer, wire.encode_digest(self.group, own))

    def _choose(self, peers: Collection[PeerId]) -> PeerId:
        """Pick one of the peers, round robin. Each node starts at another offset, which spreads the load."""
        self._turn += 1
        return sorted(peers)[self._turn % len(peers)]

    @property
    def members(self) -> tuple[PeerId, ...]:
        """The other members that have this log."""
        return tuple(self.routes.users | self._members if self.routes.is_tree else self._members)

    def has_undelivered(self, now: float) -> bool:
        """Whether some of this node's own records have not been sent to all members yet.

        Just after the start or a discovery, we don't know yet which peers use the log. So for up to ``REPLY_TIMEOUT``
        seconds, the result is also true if a peer has not replied yet, or if no peer has been found. After that time,
        peers that have not replied are ignored.
        """
        last = self.history.streams[self.own].last
        if not last:
            return False
        if now < self._discovered_at + REPLY_TIMEOUT and len(self._members) < max(1, len(self._present)):
            return True
        return not all(map(self._is_served, self._members.values()))

    @property
    def answers(self) -> SyncProgress:
        """The progress of replication with the other members. The program's first read waits until we have their
        records, and closing waits until they have ours."""
        takers = [peer for peer, member in self._members.items() if self._is_served(member)]
        answers = SyncProgress(
            silent=sorted(self._present - self._members.keys() - self.agreed_peers),
            has_content=bool(self._members) and any(key != self.own for key in self.old),
            is_fetching=bool(self._lacking),
            is_serving=len(takers) < len(self._members),
            unserved=sorted((self._members.keys() | self.agreed_peers) - set(takers)),
            has_unknown_members=self.forwarder.has_unknown_members,
            takers=takers,
            last_gone=self._last_gone,
            was_taken=self._taken >= self.history.streams[self.own].last,
        )
        return self.routes.complete(answers)

    def _is_served(self, member: _Member) -> bool:
        return member.next.get(self.own, 0) > self.history.streams[self.own].last

    def is_ahead(self, now: float, stall_timeout: float) -> bool:
        """Whether ``append`` should apply backpressure, because a member lags so far behind that records could expire
        before it gets them. A member that has acknowledged nothing for ``stall_timeout`` seconds is ignored."""
        last = self.history.streams[self.own].last
        return any(
            last - member.next.get(self.own, last) > self.history.window and now - member.acked_at < stall_timeout
            for member in self._members.copy().values()  # the caller holds no lock
        )

    # -- appending -------------------------------------------------------------------------------------------------

    def append(self, times: Sequence[int], contents: Sequence[Content], now: float, form: int = 0) -> None:
        """Append at least one record to the stream of this node, and send it to all members that have asked for this
        stream."""
        start = 0
        for count in (1,) if len(contents) == 1 else cut(contents):
            end = start + count
            first = self.history.streams[self.own].last + 1
            part = contents[start:end]
            batch = wire.encode_records(self.group, self.own, self._name, first, times[start:end], part, form)
            self._add(batch, now, now)
            start = end
        self.forwarder.on_sent(now)
        for member in self._members.values():
            number = member.next.get(self.own)
            if number == batch.first == batch.kept and not member.ready and member.unacked_bytes < _MAX_UNACKED_BYTES:
                self._send_batch(member, batch, now)  # the usual case: the member is up to date
            elif number is not None:
                member.ready[self.own] = None
                self._pump(member, now)

    def _add(self, batch: Batch, born: float, now: float) -> None:
        batch.born = born
        if batch.key != self.own:
            if self.is_age_default and now - born > self._age + _MAX_TRIM_DELAY:
                self._kept_until = now + self._age
            self._grown.pop(batch.key, None)
            self._grown[batch.key] = self.history.next
            if len(self._grown) > wire.MAX_STREAMS:
                del self._grown[next(iter(self._grown))]
        self.history.add(batch)
        if self._awaited and self._awaited.get(batch.key, NEVER) <= batch.end:
            del self._awaited[batch.key]
        if self._trim_at == NEVER:
            self._trim_at = now + _TRIM_INTERVAL
        if self._on_added is not None:
            self._on_added(batch)
        if batch.time > self.latest:
            self.note_time(batch.time)
        if self.history.records > self.history.keep or self.history.size > self.history.max_bytes:
            self.trim(now)

    def note_time(self, time: int) -> None:
        """Raise ``latest`` to the timestamp of a record, unless it comes from a wrong clock."""
        if time >= self._latest_valid:
            self._latest_valid = int((self._clock() + MAX_CLOCK_SKEW) * 1e6)
        if self.latest < time < self._latest_valid:
            self.latest = time

    def trim(self, now: float) -> None:
        """Remove the oldest records if there are too many, and those that are too old."""
        oldest = self.history.trim(now - self._age if now >= self._kept_until else -NEVER)
        self._trim_at = max(now + _TRIM_INTERVAL, oldest + self._age, self._kept_until)

    def probe(self, number: int) -> None:
        """Ask the members that have not acknowledged our record ``number`` to send an ACK at once."""
        self._probe_members(number)
        # In a spanning tree, only our direct neighbours send ACKs, and a survey has to count the other copies. Delay
        # that survey a little, because the ACKs often confirm enough copies.
        if self.routes.is_tree:
            self._probe_at = min(self._probe_at, self.forwarder.wrote_at + _ACK_DELAY)

    def _probe_members(self, number: int) -> None:
        for member in self._members.values():
            if member.acked_number < number:
                self._send(member.peer, wire.encode_probe(self.group))

    # -- sending to members ----------------------------------------------------------------------------------------

    def _pump(self, member: _Member, now: float) -> None:
        """Send the records that a member has asked for, until its window of unacknowledged bytes is full."""
        several: list[Batch] = []
        start, is_branch = member.unacked_bytes, member.peer in self.routes.branches
        while member.ready and member.unacked_bytes < _MAX_UNACKED_BYTES:
            key = next(iter(member.ready))
            del member.ready[key]
            number = member.next[key]
            stream = self.history.streams.get(key)
            try:
                batch = stream.find(number) if stream is not None and number <= stream.last else None
            except StoreError:  # the member gets no answer, and asks another one
                del member.next[key]
                continue
            if batch is None or batch.kept > number:
                # We don't have the next record, and ``_stop`` will tell the member so with GONE. Send the records
                # collected so far first, so that GONE does not overtake them.
                if stream is not None and number <= stream.last:
                    self._send_several(member, several, now)
                self._stop(member, key, number, stream, batch)
                continue
            assert stream is not None
            if number > batch.first:
                batch = wire.tail_of(batch, number)
            elif batch.end < stream.last and len(following := self._following(stream, batch)) > 1:
                batch = wire.joined(following)
            member.ready[key] = None
            if not is_branch:
                self._send_batch(member, batch, now)
                continue
            several.append(batch)
            self._note_sent(member, batch, now)
            if member.unacked_bytes >= start + MAX_MESSAGE_BYTES:
                start = member.unacked_bytes
                self._send_several(member, several, now)
        self._send_several(member, several, now)

    def _send_several(self, member: _Member, batches: list[Batch], now: float) -> None:
        if batches:
            causes = self._promise(member)
            frames = (b"", b"", wire.encode_causes(causes)) if causes else ()
            self._send(member.peer, wire.encode_several(self.group, batches, now), *frames)
            batches.clear()

    def _promise(self, member: _Member) -> list[Span]:
        """Return the records that a branch will get from us later, except those that it has already heard of: the ones
        that are queued for it, and the ones that we still lack ourselves."""
        pending = {key: last for key in member.ready if member.next[key] <= (last := self._last(key))} | self._awaited
        for key in sorted(self._lacking):
            sources = self._searches[key].sources
            if sources and member.peer not in sources:
                pending[key] = max(span.last for span in sources.values())
        new = [key for key, last in pending.items() if member.promised.get(key, 0) < last]
        for key in new[wire.MAX_STREAMS :]:
            del pending[key]
        member.promised = pending
        return [Span(key, min(member.next.get(key, 1), pending[key]), pending[key]) for key in new[: wire.MAX_STREAMS]]

    def _following(self, stream: Stream, batch: Batch) -> list[Batch]:
        """Return ``batch`` and as many of the stream's next batches as fit into one message with it."""
        return stream.following(batch, MAX_MESSAGE_BYTES, MAX_RECORDS, self._age * _MAX_AGE_SPREAD_FRACTION)

    def _send_batch(self, member: _Member, batch: Batch, now: float) -> None:
        age = now - batch.born
        if self._grown and (causes := self._take_causes(member)):
            frames = b"" if age < 1 else wire.encode_age(age), self.forwarder.frame_for(member.peer)
            self._send(member.peer, batch.frame, *frames, wire.encode_causes(causes))
        else:
            self._send_with_reach(member.peer, batch.frame, age)
        self._note_sent(member, batch, now)

    def _take_causes(self, member: _Member) -> list[Span]:
        """Return the streams of third writers that have grown since we last told a member of them.

        A branch needs none, because it gets a batch in this way only if nothing else is queued for it.
        """
        told, member.told = member.told, self.history.next
        causes = []
        for key, place in () if member.peer in self.routes.branches else reversed(self._grown.items()):
            if place < told:
                break
            if key != (member.peer, member.writer_id) and (stream := self.history.streams.get(key)):
                causes.append(stream.span)
        return causes

    def _note_sent(self, member: _Member, batch: Batch, now: float) -> None:
        if member.unacked_bytes < _MIN_ACK_BYTES:
            member.acked_at = now
        if self._probe_at == NEVER and batch.key == self.own:
            self._probe_at = now + _ACK_DELAY
        member.unacked_bytes += len(batch.frame)
        member.next[batch.key] = batch.end + 1

    def _stop(self, member: _Member, key: StreamKey, number: int, stream: Stream | None, batch: Batch | None) -> None:
        """Stop sending a stream to a member, because this node does not have the next record."""
        last = 0 if stream is None else stream.last
        if number <= last:
            last = last if batch is None else batch.kept - 1
            self._send(member.peer, wire.encode_gone(self.group, Span(key, number, last)))
            # A tree neighbour gets our records without requesting them, and ignores a GONE that answers no request of
            # its own. So also send it our digest, from which it notices that it lacks the later records.
            if member.peer in self.routes.branches:
                self._send_digest(member)
        elif key == self.own:
            return  # keep the subscription: our program has not appended this record yet
        del member.next[key]

    # -- messages --------------------------------------------------------------------------------------------------

    def receive(
        self, peer: PeerId, kind: int, frame: bytes, start: int, now: float, age: float = 0.0, rest: Frames = ()
    ) -> None:
        """Process a message of a member. Its fields begin at ``start``. ``age`` is the age of its records in seconds,
        and ``rest`` has its further frames. Raises DecodeError."""
        member = self._members.get(peer)
        if kind == wire.RECORDS:  # the most frequent messages come first
            if member is not None:
                self.forwarder.receive_reach(peer, rest, now)
                if len(rest) > 1 and self.forwarder.takes_changes:
                    self._note_spans(peer, wire.decode_causes(rest[1]), now)
                self._on_records(member, wire.decode_records(frame), now - age, now)
                if self._wanted:
                    self._request()
        elif kind == wire.SEVERAL and member is not None:
            self._on_several(member, Cursor(frame, start), rest, now)
            self._request()
        elif peer in self._present:
            self._on_other(peer, member, kind, Cursor(frame, start), now)
            self.forwarder.receive_reach(peer, rest, now)
            self._request()

    def _on_several(self, member: _Member, cursor: Cursor, rest: Frames, now: float) -> None:
        self._is_unpacking = True
        try:
            for batch, age in wire.decode_several(self.group, cursor):
                self._on_records(member, batch, now - age, now)
            if len(rest) > 1 and self.forwarder.takes_changes:
                self._note_spans(member.peer, wire.decode_causes(rest[1]), now, are_coming=True)
        finally:
            self._is_unpacking = False

    def _on_other(self, peer: PeerId, member: _Member | None, kind: int, cursor: Cursor, now: float) -> None:
        """Process a message that contains no records."""
        if kind in (wire.HEADS, wire.CLOSED):
            self.agreed_peers.discard(peer)
        if kind == wire.HEADS:
            self._on_heads(peer, wire.decode_heads(cursor), now)
        elif member is None:
            if kind != wire.CLOSED:
                # A message from an unknown member means that its HEADS were lost, so exchange HEADS again.
                self._send_heads(peer, asks=True)
        elif kind == wire.ACK:
            self._on_ack(member, *wire.decode_ack(cursor), now)
        elif kind == wire.FETCH:
            for key, number in wire.decode_fetch(cursor):
                member.next[key] = number
                member.ready[key] = None
                if key == self.own:
                    self._note_copies(member, number - 1)
            member.unacked_bytes = 0
            member.acked_at = now
            self._pump(member, now)
        elif kind == wire.GONE:
            self._on_gone(member, wire.decode_gone(cursor), now)
        elif kind == wire.DIGEST:
            self._on_digest(member, wire.decode_digest(cursor))
        elif kind == wire.PROBE:
            self._send_ack(member)
        elif kind == wire.CLOSED:
            discovered_at = self._discovered_at
            self.leave(peer, now)
            self.enter(peer, now)  # the peer is still in the group, and may open the log again
            self._discovered_at = (
                discovered_at  # the peer has closed its log, so has_undelivered must not wait for its reply
            )

    def _on_heads(self, peer: PeerId, heads: wire.Heads, now: float) -> None:
        if self._old_until == NEVER:
            # Readers with ``since="now"`` skip old records: those that members advertise before ``_old_until``. That
            # period normally begins with the first HEADS message. In a spanning tree, the first HEADS may come late and
            # list new records too, so there it begins when the log is opened.
            self._old_until = (self._began if self.routes.is_tree else now) + _DISCOVERY_PERIOD
        member = self._members.get(peer)
        if member is None or member.writer_id != heads.writer_id:
            member = self._members[peer] = _Member(peer)
            member.writer_id = heads.writer_id
            self.forwarder.add(peer, now)
            member.acked_at = now
        member.has_listed = heads.ends
        if heads.asks:
            self._send_heads(peer, asks=False)
        if not self.forwarder.takes_changes:
            return
        if now < self._old_until:
            self.old.update((span.key, max(span.last, self.old.get(span.key, 0))) for span in heads.spans)
        if self.history.holes:
            self._ask_for_lost(peer, heads.spans)
        self._note_spans(peer, heads.spans, now)
        if heads.ends:
            self._settle_at = NEVER
            key = (peer, heads.writer_id)
            search = self._search(key)
            # Subscribe to the peer's own stream, unless we are already fetching its old records: a second FETCH would
            # bring them all twice. In that case, ``_settle`` subscribes once they have arrived.
            is_fetching = search.asked in search.sources and (search.asked != peer or not heads.asks)
            if not is_fetching and (search.asked != peer or not heads.sends):
                self._seek(key, search, now)

    def _note_spans(self, peer: PeerId, spans: Sequence[Span], now: float, are_coming: bool = False) -> None:
        """Note which records a member has, and look for those that this node lacks. With ``are_coming``, the member
        will send them without a request."""
        for span in spans:
            is_new = span.key not in self._searches
            if is_new and len(self._searches) >= _MAX_SEARCHES:
                continue
            if span.key != self.own and span.last > self._last(span.key):
                search = self._search(span.key)
                search.sources[peer] = span
                self._lacking.add(span.key)
                if search.asked is None and are_coming:
                    search.asked, search.seen = peer, self._last(span.key)
                if search.asked is None:
                    self._seek(span.key, search, now)
                else:
                    self._plan_retry(span.key, search, now + _FETCH_TIMEOUT)

    def _ask_for_lost(self, peer: PeerId, spans: Sequence[Span]) -> None:
        """Ask a member for the records that were lost in a damaged file of this node, if its ``spans`` cover them."""
        for span in spans:
            first = self.history.holes.first(span.key)
            if first is not None and span.first <= first <= span.last and span.key not in self._filling:
                self._filling[span.key] = peer
                self._wanted.setdefault(peer, []).append((span.key, first))

    def _fill(self, member: _Member, batch: Batch) -> None:
        """Restore records that were lost in a damaged file.

        A FETCH has no end, so the member that sends them would go on to send all later records, which we already have.
        So once the last hole is filled, we send it a second FETCH that begins after our newest record.
        """
        key = batch.key
        lost = self.history.fill(batch)
        if lost is not None and self._on_added is not None:
            self._on_added(lost)
        if self.history.holes.first(key) is None and self._filling.pop(key, None) is not None:
            self._wanted.setdefault(member.peer, []).append((key, self._last(key) + 1))

    def _on_digest(self, member: _Member, digest: int) -> None:
        own = self.history.digest()
        if digest != own and member.compared != (digest, own):
            self._send_heads(member.peer, asks=True)
            member.has_listed = False
        member.compared = digest, own

    def _on_ack(self, member: _Member, size: int, number: int, now: float) -> None:
        member.unacked_bytes = max(0, member.unacked_bytes - size)
        member.acked_at = now
        self._note_copies(member, number)
        self._pump(member, now)

    def _note_copies(self, member: _Member, number: int) -> None:
        """Note that a member has the records of this node up to ``number``."""
        if self.history.streams[self.own].last >= number > member.acked_number:
            member.acked_number = number
            self._raise_copies(sorted((member.acked_number for member in self._members.values()), reverse=True))

    def _raise_copies(self, confirmed: list[int]) -> None:
        self.copies = list(map(max, zip_longest(confirmed, self.copies, fillvalue=0)))

    def _note_received(self, member: _Member, size: int, now: float) -> None:
        """Note that ``size`` bytes have arrived from a member. Acknowledge them now or schedule a delayed ACK,
        depending on how many bytes have accumulated."""
        member.bytes_to_ack += size
        member.latest = now, size
        if member.bytes_to_ack >= _ACK_BYTES:
            self._send_ack(member)
        elif self._ack_at == NEVER and member.bytes_to_ack >= _MIN_ACK_BYTES:
            self._ack_at = now + _ACK_DELAY

    def _send_ack(self, member: _Member) -> None:
        number = self._last((member.peer, member.writer_id))
        self._send(member.peer, wire.encode_ack(self.group, member.bytes_to_ack, number))
        member.bytes_to_ack = 0

    # -- receiving records -----------------------------------------------------------------------------------------

    def _last(self, key: StreamKey) -> int:
        stream = self.history.streams.get(key)
        return 0 if stream is None else stream.last

    def _search(self, key: StreamKey) -> _Search:
        search = self._searches.get(key)
        if search is None:
            search = self._searches[key] = _Search()
        return search

    def _on_records(self, member: _Member, batch: Batch, born: float, now: float) -> None:
        key = batch.key
        if key == self.own:
            return
        last = self._last(key)
        if key in self._filling:
            batch.born = born
            self._fill(member, batch)
        # If our disk is full, we drop the batch, and fetch it again later as if it had been lost.
        is_full = self.history.is_full
        if batch.first <= last + 1 <= batch.end and not is_full:
            # Readers with ``since="now"`` skip the records that ``old`` covers, which are normally those in the first
            # HEADS that we receive. In a spanning tree, the neighbour that sent those HEADS may itself have lacked old
            # records. So while we catch up, extend ``old`` to all records from before we opened the log.
            if not self.routes.is_informed and born < self._began:
                self.old[key] = max(batch.end, self.old.get(key, 0))
            self._add(batch if batch.first > last else wire.tail_of(batch, last + 1), born, now)
            if self.routes.is_tree:
                self._schedule_forwarding(member, key, last + 1, now)
            self._note_received(member, len(batch.frame), now)
            if key in self._lacking:
                member.answered_at, member.overdue = now, None
                self._settle(key, now)
            elif key not in self._searches and key[0] in self._members:
                self._settle(key, now)
            if key == (member.peer, member.writer_id):
                self.forwarder.on_received(member.peer, now)
            else:
                self.forwarder.on_fetched(member.peer, now, is_complete=not self._lacking)
            return
        if not is_full:
            self._note_received(member, len(batch.frame), now)
        # A gap: the records before this batch were lost, or are still in flight.
        if batch.first > last + 1 or (is_full and batch.end > last):
            member.answered_at = -NEVER  # don't let the member's earlier replies postpone the retry
            search = self._search(key)
            known = search.sources.get(member.peer)
            search.sources[member.peer] = Span(key, 1 if known is None else known.first, batch.end)
            self._lacking.add(key)
            self._plan_retry(key, search, now + _GAP_FETCH_DELAY)

    def _settle(self, key: StreamKey, now: float) -> None:
        """Called when requested records of a stream have arrived. If the member that we asked has no further records of
        that stream, ask another member that has some, or subscribe to the stream's writer for new ones."""
        search = self._search(key)
        self._drop_sources(key, search, self._last(key))
        if search.asked in search.sources:
            return
        if search.asked != key[0]:
            self._seek(key, search, now)

    def _on_gone(self, member: _Member, gone: Span, now: float) -> None:
        search = self._searches.get(gone.key)
        if search is None or search.asked != member.peer or gone.first > gone.last:
            return
        span = search.sources.get(member.peer)
        last = gone.last if span is None else max(span.last, gone.last)
        search.sources[member.peer] = Span(gone.key, gone.last + 1, last)
        self._lacking.add(gone.key)
        self._seek(gone.key, search, now)

    # -- looking for records ---------------------------------------------------------------------------------------

    def _seek(self, key: StreamKey, search: _Search, now: float, silent: PeerId | None = None) -> None:
        """Ask a member for the next records of a stream, preferably their writer. ``silent`` is a member that has not
        answered the last request, and is asked again only if there is no alternative."""
        last = self._last(key)
        self._drop_sources(key, search, last)
        writer = self._members.get(key[0])
        is_here = writer is not None and writer.writer_id == key[1]
        holders = [peer for peer, span in search.sources.items() if span.first <= last + 1]
        if len(holders) > 1 and silent in holders:
            holders.remove(silent)
        search.asked = None
        is_avoided = silent == key[0] and bool(holders)
        if is_here and (key[0] in holders or (key[0] not in search.sources and not is_avoided)):
            search.asked = key[0]
        elif holders:
            search.asked = self._choose(holders)
        elif search.sources:
            self._skip(key, search, now)
            return
        else:
            del self._searches[key]
            return
        search.seen = last
        self._wanted.setdefault(search.asked, []).append((key, last + 1))
        if search.sources:
            self._plan_retry(key, search, now + _FETCH_TIMEOUT)

    def _drop_sources(self, key: StreamKey, search: _Search, last: int) -> None:
        """Forget the members that have no records of the stream after number ``last``."""
        search.sources = {peer: span for peer, span in search.sources.items() if span.last > last}
        if not search.sources:
            self._lacking.discard(key)

    def _skip(self, key: StreamKey, search: _Search, now: float) -> None:
        """Skip records of a stream that no member has any more, and continue with the oldest ones that still exist."""
        if now < self._began + _DISCOVERY_PERIOD:
            self._plan_retry(key, search, self._began + _DISCOVERY_PERIOD)
            return
        self.history.skip(key, min(span.first for span in search.sources.values()) - 1)
        self._seek(key, search, now)

    def _plan_retry(self, key: StreamKey, search: _Search, when: float) -> None:
        if not search.planned:
            search.planned = True
            self._retries.add(when, key)

    def _retry(self, key: StreamKey, now: float) -> None:
        search = self._searches.get(key)
        if search is None:
            return
        search.planned = False
        last = self._last(key)
        asked = None if search.asked is None else self._members.get(search.asked)
        if not any(span.last > last for span in search.sources.values()):
            self._settle(key, now)
        elif last > search.seen or (asked is not None and now < asked.answered_at + _FETCH_TIMEOUT):
            search.seen = last
            search.failures = 0
            self._plan_retry(key, search, now + _FETCH_TIMEOUT)
        elif asked is not None and self._may_answer(asked, search, now):
            self._plan_retry(key, search, now + RECHECK_INTERVAL)
        else:
            search.failures += 1
            if search.failures >= _MAX_FETCH_ATTEMPTS:
                self._give_up(search, now)
            self._seek(key, search, now, silent=search.asked)

    def _may_answer(self, member: _Member, search: _Search, now: float) -> bool:
        """Whether to keep waiting for a member after a FETCH has timed out, because its records may still be in
        flight."""
        # If the member that we asked has not itself advertised these records, we have no sign that our link to it
        # works. So wait only as long as a message of the size of its last one could take on a slow link.
        if member.peer not in search.sources:
            arrived_at, size = member.latest
            return now < arrived_at + slowest_time(size)
        if now >= member.judged_at + RECHECK_INTERVAL / 2:
            member.overdue = member.overdue or Overdue(self._transit, member.peer, now)
            member.verdict, member.judged_at = member.overdue.judge(now), now
        return member.verdict is Verdict.SLOW or (member.verdict is Verdict.SILENT and len(search.sources) == 1)

    def _give_up(self, search: _Search, now: float) -> None:
        """Stop asking for a stream's missing records, because the members that advertised them don't answer. These
        members get a DIGEST after ``_RECOMPARE_DELAY``, which starts a new attempt."""
        self._compare_at = min(self._compare_at, now + _RECOMPARE_DELAY)
        for peer in search.sources:
            self._members[peer].compared = None
        self._given_up.update(search.sources)
        search.sources.clear()
        search.failures = 0

    def _request(self) -> None:
        """Send the requests that were collected: one message for each member."""
        wanted, self._wanted = self._wanted, {}
        for peer, places in wanted.items():
            if peer in self._members:
                self._members[peer].overdue = None
            for message in wire.encode_fetch(self.group, places):
                self._send(peer, message)


def cut(contents: Sequence[Content]) -> list[int]:
    """Divide records into messages. Returns the number of records in each message. All records of a message have the
    same number of frames, and the size of the message is limited."""
    counts = []
    for _, run in groupby(contents, len):
        count = size = 0
        for content in run:
            length = sum(map(len, content))
            if count and (size + length > MAX_MESSAGE_BYTES or count == wire.MAX_RECORDS):
                counts.append(count)
                count = size = 0
            count += 1
            size += length
        counts.append(count)
    return counts
