"""One member's copy of the event log of a group: a state machine that exchanges records with the other members.

A *stream* contains the records that one node has appended during one run, from its start to its stop. When members
meet, they exchange lists of their streams (HEADS). For each stream with missing records, a member sends a request
(FETCH): to the writer if it is connected, otherwise to any member that has the records. A writer then also sends its
new records to this member. ACK confirms received records, so that more can be sent. ``PassingOn`` decides when a
member sends a hash of its streams to another one (DIGEST). If this differs from their own, they exchange lists again.
So records also reach members that have no connection to the writer.

In a large group, a member sends each record that is new to it to its branches, as if they had asked for it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import groupby, zip_longest
from typing import Final

from zyre.core.timers import NEVER, Deadlines
from zyre.eventlog import wire
from zyre.eventlog.history import History, Stream
from zyre.eventlog.wire import MOST_RECORDS, Batch, Content, Span, StreamKey
from zyre.identity import PeerId
from zyre.services.machine import ANSWER_TIME, Frames
from zyre.services.meeting.answers import Answers
from zyre.services.meeting.transit import RECHECK, Overdue, Transit, Verdict, slowest_time
from zyre.services.tree.routes import Copy, Routes, Survey
from zyre.wire.fields import Cursor

__all__ = ["MESSAGE", "Replica", "cut"]

#: Largest number of unconfirmed bytes for each member. After that, no more records are sent to the member until it has
#: confirmed some.
_WINDOW: Final = 4 * 1024 * 1024
#: After this number of received bytes, a confirmation is sent at once. Fewer bytes are confirmed after ``_ACK_DELAY``
#: seconds, because each confirmation wakes threads on both sides, which delays new records. A program that waits for
#: copies gets its confirmation at once, see ``Replica.probe``.
_ACK_BYTES: Final = 256 * 1024
_ACK_DELAY: Final = 0.25
#: Fewer bytes than this are confirmed only on request, because a confirmation doubles the messages for a record.
_FEW_BYTES: Final = 16 * 1024
#: If a member that was asked for records has sent no missing records of any stream for this number of seconds, the
#: request is repeated, to another member if possible: the first one may be busy, or may not have the records any more.
#: A slow link prolongs the wait.
_RETRY: Final = 1.0
#: After this number of requests without an answer, the records do not count as missing any more. A defective member can
#: claim to have records that do not exist, and readers would wait for them.
_MOST_REQUESTS: Final = 10
#: Seconds to wait before a missing record is requested, because it may still be on its way.
_GRACE: Final = 0.1
#: Seconds after the start in which other members may still connect and bring old records. Until then, missing records
#: do not count as lost.
_SETTLE: Final = 1.0
#: Seconds until the next comparison with members that have not sent the records which they claim to have.
_COMPARE: Final = 5.0
#: Shortest time in seconds between two removals of records that are too old, so that many are removed together.
_TRIM: Final = 5.0
#: A new record gets a later time than all known records, except for records that are more than this number of seconds
#: ahead of this node's clock: the clock of their writer was wrong.
_AHEAD: Final = 60.0
#: Largest number of streams for which missing records are requested at the same time. Each takes up to a kilobyte of
#: memory.
_MOST_SEARCHES: Final = 100_000
#: Records are sent together, with one age for all, if their ages differ by at most this part of the limit for ages.
_SAME_AGE: Final = 1 / 32
#: Size limit in bytes of a message with more than one record.
MESSAGE: Final = 64 * 1024


class _Member:
    """What this node knows of another member: which records that member has, and which ones it has asked for."""

    def __init__(self, peer: PeerId) -> None:
        self.peer = peer
        self.life = 0
        self.next: dict[StreamKey, int] = {}
        """For each stream that the member has asked for, the number of the next record to send."""
        self.ready: dict[StreamKey, None] = {}
        """The streams in ``next`` that may have records to send now."""
        self.unconfirmed = 0
        self.confirmed_at = 0.0
        self.has = 0
        """Number of the last record of this node that the member has confirmed."""
        self.answered_at = -NEVER
        """The time at which the member has sent the latest records that this node lacked."""
        self.overdue: Overdue | None = None
        """The wait for its next records, from the timeout on. All streams share it, and its latest verdict."""
        self.verdict, self.judged_at = Verdict.UNANSWERED, -NEVER
        self.latest = -NEVER, 0
        """The time and the size in bytes of its last message with records."""
        self.owed = 0
        """Bytes that were received from the member, and must still be confirmed."""
        self.compared: tuple[int | None, int] | None = None
        """The hashes of the streams on the member and on this node at their last comparison. The first one is None if
        the member has not told it. None if there was no comparison."""
        self.has_listed = False
        """Whether its list of streams has arrived, and no new one is awaited."""


class _Search:
    """The search for missing records of a stream: the members that have them, and the one that was asked."""

    def __init__(self) -> None:
        self.sources: dict[PeerId, Span] = {}
        self.asked: PeerId | None = None
        self.seen = 0
        """Number of the last record of the stream that this node had when it sent the request."""
        self.planned = False
        self.failures = 0
        """Number of requests in a row without an answer."""


class Replica(Copy):
    """This node's copy of one log. ``send`` sends the frames of a message to a member, ``clock`` returns the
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
        transit: Transit | None = None,
    ) -> None:
        super().__init__(own[0], f"the event log of {group!r}")
        self._transit = transit or Transit()
        self.group = group
        self.own = own
        self.history = History(own, keep, size)
        self.history.stream(own)
        self.latest = 0
        """The latest time of a record in microseconds since 1970. Records that are far ahead of this node's clock do
        not count."""
        self.old: dict[StreamKey, int] = {}
        """For each stream, the number of its last record when this node started. Readers that want only new records
        skip all records up to this number."""
        self._survey: tuple[Survey, int] | None = None
        """In a tree, the running count of copies, and the last record of this node that it covers."""
        self._surveyed = 0, 0
        """The last record that such a count has covered, and the number of users at its start."""
        self.are_copies_wanted: Callable[[], bool] = lambda: True
        """Tells whether the program may still look at ``copies``."""
        self.copies: list[int] = []
        """How many of this node's records the other members have: first the number of the last record that at least one
        other member has, then of the last record that at least two others have, and so on."""
        self._name = name
        self._send = send
        self._clock = clock
        self._age = age
        self._on_added = on_added
        self._began = now
        self._taken = 0
        """Number of the last record of this node that was sent to a former member."""
        self._last_gone: PeerId | None = None
        self._present: set[PeerId] = set()
        self._members: dict[PeerId, _Member] = {}
        self._searches: dict[StreamKey, _Search] = {}
        self._lacking: set[StreamKey] = set()
        self._filling: dict[StreamKey, PeerId] = {}
        """The members that were asked for records which a damaged file has lost."""
        self._wanted: dict[PeerId, list[tuple[StreamKey, int]]] = {}
        self._retries: Deadlines[StreamKey] = Deadlines()
        self._met_at = now
        """The time at which this node has opened the log, or has greeted its latest member."""
        self._compare_at = NEVER
        self._given_up: set[PeerId] = set()
        """The members that get a digest at ``_compare_at``."""
        self._probe_at = NEVER
        self._trim_at = NEVER
        self._confirm_at = NEVER
        self._settle_at = now + 2 * _SETTLE
        """The time from which the log counts as complete, even if no other member was found."""
        self._old_until = NEVER
        self._turn = int(own[0][:8], 16)
        self._latest_valid = 0
        """Limit for ``latest``, in microseconds since 1970: later records have a wrong time. It is computed again when
        a record reaches it."""

    # -- time ------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        ask_at = min(self._compare_at, self.passing_on.due_at, self._probe_at)
        return min(ask_at, self._confirm_at, self._settle_at, self._retries.next_at, self._trim_at)

    def handle_timeout(self, now: float) -> None:
        """Called when the time of ``next_timeout`` has come."""
        if self._settle_at <= now:
            self._settle_at = NEVER
        if self._confirm_at <= now:
            self._confirm_at = NEVER
            for member in self._members.values():
                if self._expects_ack(member):
                    self._confirm(member)
        for key in self._retries.due(now):
            self._retry(key, now)
        if self._probe_at <= now:
            self._probe_at = NEVER
            if self.are_copies_wanted():
                self._ask_partners(self.history.streams[self.own].last)
                self._count_copies(now)
        for peer in self.passing_on.take_due(now):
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
        """Whether this node has all records that the connected members have. False during the first seconds, in which
        it meets them."""
        return not self._lacking and self._settle_at == NEVER and self.routes.is_informed

    @property
    def is_settled(self) -> bool:
        return not self._lacking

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
        """Begin to count the copies beyond the partners, if there are new records or new users."""
        if self.routes.is_tree and self._survey is None:
            wanted = self._last(self.own), len(self.routes.users)
            if wanted > self._surveyed and (survey := self.routes.survey(now)) is not None:
                self._survey, self._surveyed = (survey, wanted[0]), wanted

    def _offer(self, source: _Member, key: StreamKey, first: int, now: float) -> None:
        """Plan to send new records, from number ``first`` on, to the branches that are not known to have them."""
        search = self._searches.get(key)
        for peer in self.routes.branches:
            member = self._members.get(peer)
            if member is None or member is source or self.routes.is_leaf(peer):
                continue
            span = None if search is None else search.sources.get(peer)
            if span is None or span.last < self._last(key):
                member.next.setdefault(key, first)
                member.ready[key] = None
                self.routes.plan_passing(now)

    def pass_on(self, now: float) -> None:
        for member in self._members.values():
            if member.ready:
                self._pump(member, now)

    # -- members ---------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, now: float) -> None:
        """Add a member of the group, which perhaps does not use the event log."""
        self._present.add(peer)
        self._met_at = now
        self._send_heads(peer, asks=True)

    def greet(self, peer: PeerId, now: float) -> None:
        """Repeat all requests to a member, and compare the records, because messages were lost."""
        member = self._members.get(peer)
        if member is None:
            self._send_heads(peer, asks=True)
            return
        for key, search in self._searches.items():
            if search.asked == peer:
                self._wanted.setdefault(peer, []).append((key, self._last(key) + 1))
        self._request()
        self._send_digest(member)
        member.unconfirmed = 0  # the confirmations may be lost
        self._probe_at = min(self._probe_at, now + _ACK_DELAY)
        self._pump(member, now)

    def doubt(self, peer: PeerId) -> None:
        """Do not rely on the records that were sent to a member."""
        if peer in self._members:
            self._members[peer].next.pop(self.own, None)

    def leave(self, peer: PeerId, now: float) -> None:
        """Remove a member that is gone, or has left the group."""
        self._present.discard(peer)
        self._filling = {key: asked for key, asked in self._filling.items() if asked != peer}
        if (member := self._members.pop(peer, None)) is None:
            return
        self._last_gone = peer
        self._taken = max(self._taken, member.next.get(self.own, 0) - 1)
        for key, search in list(self._searches.items()):
            search.sources.pop(peer, None)
            if not search.sources:
                self._lacking.discard(key)
            if search.asked == peer:
                self._seek(key, search, now)
        self.passing_on.remove(peer, now)
        self._request()

    def _send_with_reach(self, peer: PeerId, message: bytes, age: float = 0.0) -> None:
        self._send(peer, message, b"" if age < 1 else wire.encode_age(age), self.passing_on.frame_for(peer))

    def _send_heads(self, peer: PeerId, asks: bool) -> None:
        member = self._members.get(peer)
        sends = member is not None and self.own in member.next
        for message in wire.encode_heads(self.group, self.own[1], self.history.spans(), asks=asks, sends=sends):
            self._send_with_reach(peer, message)

    def _send_digest(self, member: _Member) -> None:
        own = self.history.digest()
        member.compared = None, own
        self._send_with_reach(member.peer, wire.encode_digest(self.group, own))

    def _choose(self, peers: Collection[PeerId]) -> PeerId:
        """Return the next of the peers in turn. Different nodes begin with different peers."""
        self._turn += 1
        return sorted(peers)[self._turn % len(peers)]

    @property
    def members(self) -> tuple[PeerId, ...]:
        """The other members that have this log."""
        return tuple(self.routes.users | self._members if self.routes.is_tree else self._members)

    def has_undelivered(self, now: float) -> bool:
        """Whether some records of this node were not sent to all members yet. For a moment, this is also true while a
        member has not answered, or while no member was found. Later, members without an answer are ignored, because
        they may not use the event log."""
        last = self.history.streams[self.own].last
        if not last:
            return False
        if now < self._met_at + ANSWER_TIME and len(self._members) < max(1, len(self._present)):
            return True
        return not all(map(self._is_served, self._members.values()))

    @property
    def answers(self) -> Answers:
        """How far the exchange has come."""
        takers = [peer for peer, member in self._members.items() if self._is_served(member)]
        answers = Answers(
            silent=sorted(self._present - self._members.keys()),
            has_content=bool(self._members) and any(key != self.own for key in self.old),
            is_fetching=bool(self._lacking),
            is_serving=len(takers) < len(self._members),
            unserved=sorted(self._members.keys() - takers),
            has_strangers=self.passing_on.has_strangers,
            takers=takers,
            last_gone=self._last_gone,
            was_taken=self._taken >= self.history.streams[self.own].last,
        )
        return self.routes.complete(answers)

    def _is_served(self, member: _Member) -> bool:
        return member.next.get(self.own, 0) > self.history.streams[self.own].last

    def is_ahead(self, now: float, patience: float) -> bool:
        """Whether a member lacks so many records of this node that some could be removed before the member gets them. A
        member that has confirmed nothing for ``patience`` seconds is ignored."""
        last = self.history.streams[self.own].last
        return any(
            last - member.next.get(self.own, last) > self.history.keep // 4 and now - member.confirmed_at < patience
            for member in self._members.values()
        )

    # -- appending -------------------------------------------------------------------------------------------------

    def append(self, times: Sequence[int], contents: Sequence[Content], now: float) -> None:
        """Append at least one record to the stream of this node, and send it to all members that have asked for this
        stream."""
        start = 0
        for count in (1,) if len(contents) == 1 else cut(contents):
            end = start + count
            first = self.history.streams[self.own].last + 1
            part = contents[start:end]
            batch = wire.encode_records(self.group, self.own, self._name, first, times[start:end], part)
            self._add(batch, now, now)
            start = end
        self.passing_on.on_sent(now)
        for member in self._members.values():
            number = member.next.get(self.own)
            if number == batch.first == batch.kept and not member.ready and member.unconfirmed < _WINDOW:
                self._send_batch(member, batch, now)  # the usual case: the member has everything else
            elif number is not None:
                member.ready[self.own] = None
                self._pump(member, now)

    def _add(self, batch: Batch, born: float, now: float) -> None:
        batch.born = born
        self.history.add(batch)
        if self._trim_at == NEVER:
            self._trim_at = now + _TRIM
        if self._on_added is not None:
            self._on_added(batch)
        if batch.time > self.latest:
            if batch.time >= self._latest_valid:
                self._latest_valid = int((self._clock() + _AHEAD) * 1e6)
            if batch.time < self._latest_valid:
                self.latest = batch.time
        if self.history.records > self.history.keep or self.history.size > self.history.most_bytes:
            self.trim(now)

    def trim(self, now: float) -> None:
        """Remove the oldest records if there are too many, and those that are too old."""
        self._trim_at = max(now + _TRIM, self.history.trim(now - self._age) + self._age)

    def probe(self, number: int) -> None:
        """Ask all members to confirm a record of this node at once."""
        self._ask_partners(number)
        if self.routes.is_tree:  # often the partners suffice, so the others are asked a moment later
            self._probe_at = min(self._probe_at, self.passing_on.wrote_at + _ACK_DELAY)

    def _ask_partners(self, number: int) -> None:
        for member in self._members.values():
            if member.has < number:
                self._send(member.peer, wire.encode_probe(self.group))

    # -- sending to members ----------------------------------------------------------------------------------------

    def _pump(self, member: _Member, now: float) -> None:
        """Send the records that a member has asked for, until too many bytes are unconfirmed."""
        several: list[Batch] = []
        start, is_branch = member.unconfirmed, member.peer in self.routes.branches
        while member.ready and member.unconfirmed < _WINDOW:
            key = next(iter(member.ready))
            del member.ready[key]
            number = member.next[key]
            stream = self.history.streams.get(key)
            batch = stream.find(number) if stream is not None and number <= stream.last else None
            if batch is None or batch.kept > number:
                if stream is not None and number <= stream.last:  # GONE must not overtake records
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
            if member.unconfirmed >= start + MESSAGE:
                start = member.unconfirmed
                self._send_several(member, several, now)
        self._send_several(member, several, now)

    def _send_several(self, member: _Member, batches: list[Batch], now: float) -> None:
        if batches:
            self._send(member.peer, wire.encode_several(self.group, batches, now))
            batches.clear()

    def _following(self, stream: Stream, batch: Batch) -> list[Batch]:
        """Return ``batch`` and the next batches that can be sent with it."""
        return stream.following(batch, MESSAGE, MOST_RECORDS, self._age * _SAME_AGE)

    def _send_batch(self, member: _Member, batch: Batch, now: float) -> None:
        self._send_with_reach(member.peer, batch.frame, now - batch.born)
        self._note_sent(member, batch, now)

    def _note_sent(self, member: _Member, batch: Batch, now: float) -> None:
        if member.unconfirmed < _FEW_BYTES:
            member.confirmed_at = now
        if self._probe_at == NEVER and batch.key == self.own:
            self._probe_at = now + _ACK_DELAY
        member.unconfirmed += len(batch.frame)
        member.next[batch.key] = batch.end + 1

    def _stop(self, member: _Member, key: StreamKey, number: int, stream: Stream | None, batch: Batch | None) -> None:
        """Stop sending a stream to a member, because this node does not have the next record."""
        last = 0 if stream is None else stream.last
        if number <= last:
            last = last if batch is None else batch.kept - 1
            self._send(member.peer, wire.encode_gone(self.group, Span(key, number, last)))
            if member.peer in self.routes.branches:  # it may not have asked, and then does not know of the later ones
                self._send_digest(member)
        elif key == self.own:
            return  # the program of this node has not appended the record yet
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
                self.passing_on.hear(peer, rest, now)
                self._on_records(member, wire.decode_records(frame), now - age, now)
                if self._wanted:
                    self._request()
        elif peer in self._present:
            self._on_other(peer, member, kind, Cursor(frame, start), now)
            self.passing_on.hear(peer, rest, now)
            self._request()

    def _on_other(self, peer: PeerId, member: _Member | None, kind: int, cursor: Cursor, now: float) -> None:
        """Process a message that contains no records."""
        if kind == wire.HEADS:
            self._on_heads(peer, wire.decode_heads(cursor), now)
        elif member is None:
            if kind != wire.CLOSED:  # the first messages between both nodes were lost
                self._send_heads(peer, asks=True)
        elif kind == wire.SEVERAL:
            for batch, age in wire.decode_several(self.group, cursor):
                self._on_records(member, batch, now - age, now)
        elif kind == wire.ACK:
            self._on_ack(member, *wire.decode_ack(cursor), now)
        elif kind == wire.FETCH:
            for key, number in wire.decode_fetch(cursor):
                member.next[key] = number
                member.ready[key] = None
                if key == self.own:
                    self._note_copies(member, number - 1)
            member.unconfirmed = 0
            member.confirmed_at = now
            self._pump(member, now)
        elif kind == wire.GONE:
            self._on_gone(member, wire.decode_gone(cursor), now)
        elif kind == wire.DIGEST:
            self._on_digest(member, wire.decode_digest(cursor))
        elif kind == wire.PROBE:
            self._confirm(member)
        elif kind == wire.CLOSED:
            met_at = self._met_at
            self.leave(peer, now)
            self.enter(peer, now)  # the peer is still in the group, and may open the log again
            self._met_at = met_at  # do not wait for an answer of this peer

    def _on_heads(self, peer: PeerId, heads: wire.Heads, now: float) -> None:
        if self._old_until == NEVER:
            # In a tree, the first list may come late, and then has records that are newer than this node.
            self._old_until = (self._began if self.routes.is_tree else now) + _SETTLE
        member = self._members.get(peer)
        if member is None or member.life != heads.life:
            member = self._members[peer] = _Member(peer)
            member.life = heads.life
            self.passing_on.add(peer, now)
            member.confirmed_at = now
        member.has_listed = heads.ends
        if heads.asks:
            self._send_heads(peer, asks=False)
        if not self.passing_on.takes_changes:
            return
        if now < self._old_until:
            self.old.update((span.key, max(span.last, self.old.get(span.key, 0))) for span in heads.spans)
        if self.history.holes:
            self._ask_for_lost(peer, heads.spans)
        for span in heads.spans:
            is_new = span.key not in self._searches
            if is_new and len(self._searches) >= _MOST_SEARCHES:
                continue
            if span.key != self.own and span.last > self._last(span.key):
                search = self._search(span.key)
                search.sources[peer] = span
                self._lacking.add(span.key)
                if search.asked is None:
                    self._seek(span.key, search, now)
                else:
                    self._plan_retry(span.key, search, now + _RETRY)
        if heads.ends:
            self._settle_at = NEVER
            key = (peer, heads.life)
            search = self._search(key)
            # A second request would bring all records twice. ``_settle`` turns to the writer when they are here.
            is_fetching = search.asked in search.sources and (search.asked != peer or not heads.asks)
            if not is_fetching and (search.asked != peer or not heads.sends):
                self._seek(key, search, now)

    def _ask_for_lost(self, peer: PeerId, spans: Sequence[Span]) -> None:
        """Ask a member for records that a damaged file of this node has lost."""
        for span in spans:
            first = self.history.holes.first(span.key)
            if first is not None and span.first <= first <= span.last and span.key not in self._filling:
                self._filling[span.key] = peer
                self._wanted.setdefault(peer, []).append((span.key, first))

    def _fill(self, member: _Member, batch: Batch) -> None:
        """Add records that a damaged file has lost. When all are here, end the repetition of the later ones."""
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
        member.unconfirmed = max(0, member.unconfirmed - size)
        member.confirmed_at = now
        self._note_copies(member, number)
        self._pump(member, now)

    def _note_copies(self, member: _Member, number: int) -> None:
        """Note that a member has the records of this node up to ``number``."""
        if self.history.streams[self.own].last >= number > member.has:
            member.has = number
            self._raise_copies(sorted((member.has for member in self._members.values()), reverse=True))

    def _raise_copies(self, confirmed: list[int]) -> None:
        self.copies = list(map(max, zip_longest(confirmed, self.copies, fillvalue=0)))

    def _owe(self, member: _Member, size: int, now: float) -> None:
        """Note that ``size`` bytes from a member must be confirmed. Many bytes are confirmed at once, few bytes after a
        short delay."""
        member.owed += size
        member.latest = now, size
        if member.owed >= _ACK_BYTES:
            self._confirm(member)
        elif self._confirm_at == NEVER and self._expects_ack(member):
            self._confirm_at = now + _ACK_DELAY

    def _expects_ack(self, member: _Member) -> bool:
        """Whether a member is owed a confirmation. Earlier versions expect one for each record."""
        return member.owed >= (_FEW_BYTES if self.passing_on.takes_part(member.peer) else 1)

    def _confirm(self, member: _Member) -> None:
        number = self._last((member.peer, member.life))
        self._send(member.peer, wire.encode_ack(self.group, member.owed, number))
        member.owed = 0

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
        if batch.first <= last + 1 <= batch.end:
            if not self.routes.is_informed and born < self._began:  # the first partner may have lacked it, too
                self.old[key] = max(batch.end, self.old.get(key, 0))
            self._add(batch if batch.first > last else wire.tail_of(batch, last + 1), born, now)
            if self.routes.is_tree:
                self._offer(member, key, last + 1, now)
            self._owe(member, len(batch.frame), now)
            if key in self._lacking:
                member.answered_at, member.overdue = now, None
                self._settle(key, now)
            elif key not in self._searches and key[0] in self._members:
                self._settle(key, now)
            if key == (member.peer, member.life):
                self.passing_on.on_received(member.peer, now)
            else:
                self.passing_on.on_fetched(member.peer, now, is_complete=not self._lacking)
            return
        self._owe(member, len(batch.frame), now)
        if batch.first > last + 1:  # records before this batch were lost, or are still on their way
            member.answered_at = -NEVER  # so that they are soon requested again
            search = self._search(key)
            known = search.sources.get(member.peer)
            search.sources[member.peer] = Span(key, 1 if known is None else known.first, batch.end)
            self._lacking.add(key)
            self._plan_retry(key, search, now + _GRACE)

    def _settle(self, key: StreamKey, now: float) -> None:
        """Called after new records of a stream have arrived. If their sender has no more records of the stream, but
        other members have, request these from one of the others."""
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
        """Ask a member for the next records of a stream, if possible the node that has written them. The member
        ``silent`` is avoided, because it has not answered."""
        last = self._last(key)
        self._drop_sources(key, search, last)
        writer = self._members.get(key[0])
        is_here = writer is not None and writer.life == key[1]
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
            self._plan_retry(key, search, now + _RETRY)

    def _drop_sources(self, key: StreamKey, search: _Search, last: int) -> None:
        """Forget the members that have no records of the stream after number ``last``."""
        search.sources = {peer: span for peer, span in search.sources.items() if span.last > last}
        if not search.sources:
            self._lacking.discard(key)

    def _skip(self, key: StreamKey, search: _Search, now: float) -> None:
        """Skip records of a stream that no member has any more, and continue with the oldest ones that still exist."""
        if now < self._began + _SETTLE:
            self._plan_retry(key, search, self._began + _SETTLE)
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
        elif last > search.seen or (asked is not None and now < asked.answered_at + _RETRY):
            search.seen = last
            search.failures = 0
            self._plan_retry(key, search, now + _RETRY)
        elif asked is not None and self._may_answer(asked, search, now):
            self._plan_retry(key, search, now + RECHECK)
        else:
            search.failures += 1
            if search.failures >= _MOST_REQUESTS:
                self._give_up(search, now)
            self._seek(key, search, now, silent=search.asked)

    def _may_answer(self, member: _Member, search: _Search, now: float) -> bool:
        """Whether to go on waiting for the records of a member, because they may be on their way."""
        if member.peer not in search.sources:  # only others have told of them, so its link may be broken
            arrived_at, size = member.latest
            return now < arrived_at + slowest_time(size)
        if now >= member.judged_at + RECHECK / 2:
            member.overdue = member.overdue or Overdue(self._transit, member.peer, now)
            member.verdict, member.judged_at = member.overdue.judge(now), now
        return member.verdict is Verdict.SLOW or (member.verdict is Verdict.SILENT and len(search.sources) == 1)

    def _give_up(self, search: _Search, now: float) -> None:
        """Forget which members claim to have records of a stream, until the next comparison with one of them."""
        self._compare_at = min(self._compare_at, now + _COMPARE)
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
            if count and (size + length > MESSAGE or count == wire.MOST_RECORDS):
                counts.append(count)
                count = size = 0
            count += 1
            size += length
        counts.append(count)
    return counts
