"""Reads an event log: the old records and then the new ones, in one sequence."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import AbstractContextManager, nullcontext
from datetime import UTC, datetime
from functools import partial
from operator import length_hint
from typing import TYPE_CHECKING, Any, Final, NoReturn, TypeAlias

from zyre.core.timers import NEVER
from zyre.errors import InvalidConfig, NodeStopped, RecvTimeout, StoreError, WouldBlock
from zyre.eventlog.handout import Handout
from zyre.eventlog.history import Gap
from zyre.eventlog.merging import Merge, before_last
from zyre.eventlog.ordering import MAX_CLOCK_SKEW, REORDER_DELAY, CausalOrder, TimeOrder
from zyre.eventlog.other_order import OtherOrder
from zyre.eventlog.quick_feed import QuickFeed
from zyre.eventlog.reader_positions import parse_position
from zyre.eventlog.records import Missed, Record, records_of
from zyre.eventlog.wire import Batch, StreamKey
from zyre.services.feed import Feed
from zyre.support.deadline import deadline_of, seconds_until
from zyre.support.signals import ShieldedLock
from zyre.waiting.waits import TURN, checkpoint

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.eventlog.agreed.replica import AgreedReplica
    from zyre.eventlog.replica import Replica
    from zyre.services.runner import Runner

__all__ = ["Reading", "Since"]

Since: TypeAlias = str | float | datetime
"""Where to begin reading: "beginning", "now", a number of records before the end, a time, or the ``position`` of an
earlier reading."""

Entry: TypeAlias = Record | Missed

#: If ``since`` is at least this number, it is a time in seconds since 1970 (the number itself is a time in 2001). A
#: smaller number counts records.
_MIN_TIMESTAMP: Final = 1e9
#: Number of records that are decoded together.
_CHUNK_RECORDS: Final = 256
#: A chunk ends early at this many bytes.
_CHUNK_BYTES: Final = 1024 * 1024
#: Up to this many new batches are sorted all at once. More are merged stream by stream, which needs a lock.
_MAX_SORTED_BATCHES: Final = 16


class _Planned(Exception):
    """Interrupts a wait for new records, so that the caller computes its timeout again. With ``order="time"``, records
    are held back briefly, and this is raised if some of them become due before the wait would end."""


class Reading[T = Any]:
    """One reader of a log, for ``for`` or ``async for``. Ends when the node stops, or after ``close``. If several
    threads or tasks use it, each record goes to one of them.

    If records were removed before they were read, the read raises MessagesLost. The next read continues after the gap.
    """

    def __init__(
        self,
        host: Host,
        replica: Replica | AgreedReplica,
        since: Since,
        order: str = "causal",
        runner: Runner[Any] | None = None,
        annotation: Any = Any,
    ) -> None:
        if order not in ("causal", "time", "writer"):
            raise InvalidConfig(f"order= is 'causal', 'time' or 'writer', not {order!r}")
        self._host = host
        self._annotation = annotation
        self._replica = replica
        self._history = replica.history
        self._place = 0
        self._read: dict[StreamKey, int] = {}
        """For each stream, the number of the last record that was taken from the log."""
        self._delivered: dict[StreamKey, int] = {}
        """For each stream, the number of the last record that was delivered to the program. All records in ``_chunk``
        are already included, although the program may not have taken them yet."""
        self._before_chunk: dict[StreamKey, int] = {}
        """For the streams in ``_chunk``, the values that ``_delivered`` had before the chunk was decoded."""
        self._chunk: list[Entry] = []
        self._prepared = iter(self._chunk)
        self._ready: Iterator[Entry] = self._prepared
        self._guard = ShieldedLock()
        """Protects ``_chunk``, ``_delivered`` and ``_before_chunk``. The disk thread computes the position from them,
        and must not see a half-replaced chunk."""
        self._handout: Handout | None = None
        """Only for a named reader: tracks the records that are being handled. ``_ready`` is then this object."""
        self.before_read: Callable[[], bool] = lambda: False
        """Waits until a newly opened log has fetched the records of the connected members, and returns whether it
        has."""
        self._is_alone = False
        """Whether ``before_read`` has completed without finding another member."""
        self._turn = 0
        self._from_time = 0
        """Records before this time, in microseconds since 1970, are skipped."""
        self._count: int | None = None
        self._is_new_only = False
        self._began_at: float | None = None
        """With ``since="beginning"``: the cluster's time when the reading began."""
        self._is_sorting = False
        self._planned = 0.0
        """With ``order="time"``: the time at which the reorder buffer releases records, as known when the current wait
        began."""
        self._begun: set[StreamKey] = set()
        """Streams that have reached ``_from_time``. The times of their later records are not checked."""
        self._order = TimeOrder() if order == "time" else None
        self._causal = CausalOrder() if order == "causal" and not replica.has_one_order else None
        self._ordered_until = 0
        """With causal order: the batches before this position need no sorting, because they have arrived in order."""
        self._is_direct = self._order is None
        """Whether records go from the log straight into ``_chunk``, and not through a reorder buffer."""
        self._hold: Callable[[], AbstractContextManager[object]] = nullcontext if runner is None else runner.use
        """Returns a context manager. While it is active, no records are added to the log."""
        self._merge = Merge(self._history, self._last)
        """The streams with batches before ``_place`` that have not entered the reorder buffer yet."""
        with self._hold():
            self._begin(since)
            if self._from_time and self._history.pages:
                self._read = {key: stream.last_before(self._from_time) for key, stream in self._history.streams.items()}
            self._skipped_until = self._history.first_unread_page(self._last)
            """The pages before this position have no records for this reader, and need not be loaded."""
        self._delivered = dict(self._read)
        self.feed: Feed[Iterator[Entry]] = (
            Feed(host, self._more) if runner is None else QuickFeed(runner, host, self._more)
        )

    def _begin(self, since: Since) -> None:
        if since == "beginning":
            self._began_at = self._replica._clock()
            self._place = self._history.first
            self._read = {key: max(stream.trimmed, stream.unseen) for key, stream in self._history.streams.items()}
        elif since == "now":
            self._is_new_only = True
            self._place = self._history.next
            self._read = {key: stream.last for key, stream in list(self._history.streams.items())}
        elif isinstance(since, str):
            self._read = parse_position(since)
        elif isinstance(since, datetime):
            try:
                self._from_time = int(since.timestamp() * 1e6)
            except ValueError, OverflowError, OSError:  # far from all records; on Windows, also before 1970
                self._from_time = max(0, int(since.replace(tzinfo=UTC).timestamp() * 1e6))
        elif isinstance(since, (int, float)) and since >= _MIN_TIMESTAMP:
            self._from_time = int(since * 1e6)
        elif isinstance(since, int) and since >= 0:
            self._count = since
        else:
            raise InvalidConfig(
                f"since= is 'beginning', 'now', a number of records, a time or a position, not {since!r}"
            )

    def track(self, on_moved: Callable[[], object]) -> Handout:
        """Turn this into a named reader, which saves its position. Must be called before the first read. ``on_moved``
        is called when the result of ``place`` may have changed."""
        self._ready = self._handout = Handout(self._guard, on_moved)
        return self._handout

    # -- the program's side ----------------------------------------------------------------------------------------

    def __iter__(self) -> Iterator[Record[T]]:
        return self

    def __next__(self) -> Record[T]:
        for entry in self._ready:
            return entry if isinstance(entry, Record) else _report(entry)
        try:
            return self.get()
        except NodeStopped:
            raise StopIteration from None

    def __aiter__(self) -> AsyncIterator[Record[T]]:
        return self

    async def __anext__(self) -> Record[T]:
        self._turn += 1
        if self._turn % TURN:
            for entry in self._ready:
                return entry if isinstance(entry, Record) else _report(entry)
        try:
            return await self.get_async()
        except NodeStopped:
            raise StopAsyncIteration from None

    def get(self, timeout: float | None = None) -> Record[T]:
        """Return the next record, and wait for it up to ``timeout`` seconds. Raises RecvTimeout, MessagesLost,
        NodeStopped."""
        for entry in self._ready:
            return entry if isinstance(entry, Record) else _report(entry)
        deadline = deadline_of(self._host.now, timeout)
        while True:  # another thread may take all records that the feed has returned
            wait, is_over = self._next_wait(deadline)
            try:
                for entry in self._continue_with(self.feed.get(wait)):
                    return entry if isinstance(entry, Record) else _report(entry)
            except _Planned:
                pass
            except RecvTimeout:
                if is_over:
                    raise RecvTimeout(timeout or 0.0) from None

    async def get_async(self, timeout: float | None = None) -> Record[T]:
        """Like ``get``, for a task of asyncio or trio."""
        if length_hint(self._prepared):
            await checkpoint()
        for entry in self._ready:
            return entry if isinstance(entry, Record) else _report(entry)
        deadline = deadline_of(self._host.now, timeout)
        while True:
            wait, is_over = self._next_wait(deadline)
            try:
                for entry in self._continue_with(await self.feed.get_async(wait)):
                    return entry if isinstance(entry, Record) else _report(entry)
            except _Planned:
                pass
            except RecvTimeout:
                if is_over:
                    raise RecvTimeout(timeout or 0.0) from None

    def _continue_with(self, records: Iterator[Entry]) -> Iterator[Entry]:
        """Make ``records``, which the feed has just delivered, the source for the following reads, and return the
        iterator to read from. A named reader keeps its ``Handout`` as that iterator, which already has these
        records."""
        if self._handout is None:
            self._ready = records
        return self._ready

    def _next_wait(self, deadline: float | None) -> tuple[float | None, bool]:
        """Return how many seconds to wait for new records, and whether the caller's timeout has expired after that.
        With ``order="time"``, the wait can be shorter than the timeout, because the reorder buffer releases records
        earlier."""
        left = seconds_until(self._host.now, deadline)
        if self._order is None:
            return left, True
        self._planned = self._order.next_at
        if self._planned == float("inf"):
            return left, True
        due = max(0.001, self._order.next_at - self._host.unadjusted_time())
        return (due, False) if left is None or due < left else (left, True)

    def get_nowait(self) -> Record[T]:
        """Return the next record. Raises WouldBlock if there is none yet, NodeStopped if none will come, and
        MessagesLost at a gap."""
        while True:
            for entry in self._ready:
                return entry if isinstance(entry, Record) else _report(entry)
            try:
                self._continue_with(self.feed.get_nowait())
            except _Planned:
                raise WouldBlock from None

    def at_hand(self) -> Iterator[Record[T]]:
        """Iterate over the records that have arrived. The iteration ends instead of waiting for new ones. After
        MessagesLost, call this method again to read on."""
        if not self._is_new_only:
            self._is_alone = self.before_read() and not self._replica.members
        try:
            while True:
                yield self.get_nowait()
        except WouldBlock, NodeStopped:
            return

    def close(self) -> None:
        """End the iteration."""
        self.feed.close()

    @property
    def position(self) -> str:
        """The position after the last record that was returned. A later call of ``read`` continues there if it gets
        this text as ``since=``, even in another process."""
        return self._position(())

    @property
    def backlog(self) -> int:
        """About how many records have arrived that the program has not got yet. Any thread may read this."""
        streams = list(self._history.streams.items())
        unread = (stream.last - max(self._delivered.get(key, 0), stream.trimmed) for key, stream in streams)
        return length_hint(self._prepared) + sum(count for count in unread if count > 0)

    def place(self) -> str | None:
        """Return the position that a named reader saves. It lies before all records that are still being handled.

        Returns None if the reader should begin with the last N records, but does not know yet which these are. Any
        thread may call this.
        """
        if self._count is not None:
            return None
        return self._position(() if self._handout is None else self._handout.unfinished.values())

    def _position(self, unfinished: Iterable[Record | None]) -> str:
        """Encode the reader's position as text: for each stream, the number of the last record that the program has
        got. If a stream has a record in ``unfinished``, the position stays before that record, so that it is read
        again."""
        with self._guard:
            places = {**self._delivered, **self._before_chunk}
            if self._is_new_only:
                places = {
                    key: max(number, places.get(key, 0)) for key, number in list(self._replica.old.items())
                } | places
            elif self._began_at is not None:
                for key in list(self._replica.old):
                    places[key] = max(places.get(key, 0), self._expired_before(key))
            returned = len(self._chunk) - length_hint(self._prepared)
            for entry in self._chunk[:returned]:
                places[entry.writer, entry.life] = entry.number
            for one in unfinished:
                if one is not None:
                    before = one.number - 1
                    places[one.writer, one.life] = min(before, places.get((one.writer, one.life), 0))
        return ",".join(f"{writer}:{writer_id:x}:{number}" for (writer, writer_id), number in places.items() if number)

    # -- preparing records -----------------------------------------------------------------------------------------

    def _more(self) -> list[Iterator[Entry]]:
        """Decode the next chunk of records for the feed. Returns a list with one iterator over them, or an empty list
        if there are no new records."""
        if self._replica.agreed_peers and not self.feed.is_closed:
            raise OtherOrder(self._replica.group)
        if length_hint(self._prepared):
            # If another thread or task has decoded a chunk of records and some are still unread, continue with those.
            return [self._prepared]
        if self._count is not None and not self._find_last(self._count):
            return []
        end = self._history.next
        # A reorder buffer and the merge are empty while ``_is_direct`` is true.
        if self._place == end and self._is_direct and self._handout is None:
            return []  # fast path: this method runs after each record if they arrive one by one
        # The end and the horizon must be from the same moment, and another thread may just have added records.
        if self._causal is None or not (self._replica.lacking or end != self._history.next):
            if self._is_direct and (end - self._place <= 1 or self._causal is None or end <= self._ordered_until):
                return self._prepare(self._next_chunk, end)
            if not self._merge and end - max(self._place, self._ordered_until) <= _MAX_SORTED_BATCHES:
                return self._prepare(self._next_sorted, end)
        with self._hold():
            return self._prepare(partial(self._next_sorted, is_held=True), self._history.next)

    def _next_sorted(self, end: int, is_held: bool = False) -> list[Entry]:
        """Return the next records in the reader's order. ``is_held`` says whether the caller holds the lock of the
        state machine. If it does not, no records are missing, and the merge is not needed."""
        if self._order is not None:
            return self._next_in_order(self._order, end, is_held)
        assert self._causal is not None
        return self._next_causal(self._causal, end, is_held)

    def _prepare(self, decode: Callable[[int], list[Entry]], end: int) -> list[Iterator[Entry]]:
        """Decode the next chunk from the batches before the position ``end``, and return it as ``_more`` does."""
        with self._guard:
            self._before_chunk, self._chunk = {}, []  # also if ``decode`` raises
            self._chunk = decode(end)
            for entry in () if self._is_direct else self._chunk:
                self._note_delivered((entry.writer, entry.life), entry.number)
            self._prepared = iter(self._chunk)
            if self._handout is not None:
                self._handout.records = self._prepared
        if self._handout is not None:
            self._handout.on_moved()
        return [self._prepared] if self._chunk else []

    @property
    def _is_complete(self) -> bool:
        """Whether the reader can choose its first record, because no older ones are expected from other members.

        If the log is closed before that, an ordinary reader begins with the records that this node has. A named reader
        does not begin, because it would save a wrong starting position for its next run.
        """
        return self._replica.is_complete or self._is_alone or (self.feed.is_closed and self._handout is None)

    def _next_chunk(self, end: int) -> list[Entry]:
        """Decode the next records from the batches before the position ``end``."""
        chunk: list[Entry] = []
        size = 0
        while len(chunk) < _CHUNK_RECORDS and size < _CHUNK_BYTES and self._place < end:
            if self._place < self._skipped_until and (page := self._history.pages.at(self._place)) is not None:
                self._place = page.end
                continue
            try:
                batch = self._history.batches.get(self._place) or self._history.get(self._place)
            except StoreError:
                if chunk:  # the next call raises
                    break
                raise
            if isinstance(batch, Batch):
                self._place += 1
                chunk += self._take(batch)
                size += len(batch.frame) if chunk else 0
            elif batch is not None:
                self._place += 1
                chunk += self._take_gap(batch)
            elif self._place < self._history.first:
                self._place = self._history.first
                chunk += self._find_missed()
            else:
                break
        return chunk

    def _next_merged(self, horizon: float) -> list[Entry]:
        """Decode the batches that begin earliest, if they begin up to ``horizon``."""
        chunk: list[Entry] = []
        size = 0
        merge = self._merge
        while len(chunk) < _CHUNK_RECORDS and size < _CHUNK_BYTES and merge and merge.next_time <= horizon:
            try:
                batch = merge.take()
            except StoreError:
                if chunk:  # the next call raises
                    break
                raise
            chunk += self._take_gap(batch) if isinstance(batch, Gap) else self._take(batch)
            size += len(batch.frame) if chunk and isinstance(batch, Batch) else 0
        return chunk

    def _next_causal(self, order: CausalOrder, end: int, is_held: bool) -> list[Entry]:
        """Return the next records in causal order, from the batches before the position ``end``."""
        horizon = self._replica.horizon if is_held else NEVER
        self._is_direct = True
        if self._place < self._ordered_until and (chunk := self._next_chunk(self._ordered_until)):
            return chunk
        if not self._merge and horizon == NEVER and self._are_in_order(end):
            self._ordered_until = end
            return self._next_chunk(end)
        self._is_direct = False
        if not is_held:
            while chunk := self._next_chunk(end):
                order.add(chunk)
            return order.release(NEVER)
        self._merge.add(self._place, end)
        self._place = end
        while True:
            chunk = self._next_merged(horizon)
            released = order.sort(chunk, min(horizon, self._merge.next_time))
            if released or not chunk:
                return released

    def _are_in_order(self, end: int) -> bool:
        """Whether the unread batches before ``end`` can be returned as they have arrived. This is the usual case for
        new records and for a single writer, and lets us decode the records only as the program asks for them."""
        if self._causal:
            return False
        if end - self._place == 1:
            return True
        key, latest = None, 0
        for place in range(max(self._place, self._history.first), end):
            batch = self._history.batches.get(place)
            if batch is None:  # it is in a page
                return False
            if isinstance(batch, Batch):
                if batch.key != key and batch.time_of(batch.first) < latest:
                    return False
                key, latest = batch.key, max(latest, batch.time)
        return True

    def _next_in_order(self, order: TimeOrder, end: int, is_held: bool) -> list[Entry]:
        """Return the next records in the order of time. Old records are not held back."""
        if not self._is_sorting and not self._merge and not self._is_complete:
            return []
        now = self._host.unadjusted_time()
        if is_held:
            self._merge.add(self._place, end)
            self._place = end
            recent = self._replica._clock() - REORDER_DELAY
            while chunk := self._next_merged(NEVER):
                order.add(chunk, now)
                time = self._merge.next_time
                is_backlog = self._merge and not recent <= time < recent + MAX_CLOCK_SKEW
                if is_backlog and (released := order.release_before(time)):
                    return released
        while chunk := self._next_chunk(end):
            order.add(chunk, now)
        if not self._is_sorting:
            self._is_sorting = True
            order.settle(self._replica._clock() - REORDER_DELAY, now)
        # A closed log gets no more records, so nothing needs to be held back.
        released = order.release(NEVER if self.feed.is_closed else now)
        if not released and order.next_at < self._planned:
            raise _Planned
        return released

    def _find_last(self, count: int) -> bool:
        """Move the position to ``count`` records before the end. Returns False if the node has not caught up with the
        other members yet, and so cannot tell which records are the latest."""
        if not self._is_complete:
            return False
        future = (self._replica._clock() + MAX_CLOCK_SKEW) * 1e6
        with self._hold():
            self._read = before_last(self._history, count, self._replica.has_one_order, future)
            self._skipped_until = self._history.first_unread_page(self._last)
        self._delivered = dict(self._read)
        self._count = None
        return True

    def _last(self, key: StreamKey) -> int:
        """Return the number up to which this reader skips the records of a stream: those that it has already read, and
        those from before its starting point."""
        last = self._read.get(key, 0)
        if self._is_new_only:
            return max(last, self._replica.old.get(key, 0))
        return last or self._expired_before(key)

    def _unseen(self, key: StreamKey) -> int:
        """For a reader from the beginning, return how many of a stream's first records never reached this node."""
        stream = self._history.streams.get(key)
        return 0 if stream is None or self._began_at is None else stream.unseen

    def _expired_before(self, key: StreamKey) -> int:
        """For a reader from the beginning, return how many of a stream's first records were already gone when this node
        joined the log. They are no loss, because the reader begins with the oldest record that is kept."""
        return min(self._unseen(key), self._replica.old.get(key, 0))

    def _follows_expired(self, batch: Batch) -> bool:
        """Whether ``batch`` has the oldest kept records of its stream, and is older than a reading from the beginning.
        The missing records before it are then no loss, even if a member has brought the stream only later."""
        if self._began_at is None or batch.first != self._unseen(batch.key) + 1:
            return False
        return batch.first > 1 and batch.times()[0] < self._began_at * 1e6

    def _take(self, batch: Batch) -> list[Entry]:
        """Return the records of a batch that were not read yet. If earlier records are missing, the list begins with a
        ``Missed`` for them."""
        key = batch.key
        last = self._last(key)
        if self._from_time and key not in self._begun:
            early = next((i for i, time in enumerate(batch.times()) if time >= self._from_time), None)
            if early is None:
                self._read[key] = self._delivered[key] = batch.end
                return []
            self._begun.add(key)
            last = max(last, batch.first - 1 + early, batch.kept - 1)
        elif not last and self._follows_expired(batch):
            last = self._delivered[key] = batch.first - 1
        if batch.end <= last:
            return []
        entries: list[Entry] = []
        if batch.kept > last + 1:
            entries.append(Missed(self._replica.group, key[0], batch.name, key[1], last + 1, batch.kept - 1))
        entries += records_of(batch, max(last + 1, batch.kept), self._annotation)
        self._note(key, batch.end)
        return entries

    def _find_missed(self) -> list[Entry]:
        """Return a Missed for each stream with records that were removed before they were read."""
        streams = list(self._history.streams.items())
        return [entry for key, stream in streams for entry in self._take_gap(Gap(key, stream.trimmed))]

    def _take_gap(self, gap: Gap) -> list[Entry]:
        """Return a list with a ``Missed`` for a gap in a stream. The list is empty if the gap lies before the reader's
        position."""
        key, end = gap
        last = self._last(key)
        stream = self._history.streams.get(key)
        if end <= last:
            return []
        if not last and end <= self._unseen(key) and not self._replica.has_one_order:
            return []  # ``_take`` decides whether this is a loss, when the stream's first batch arrives
        self._note(key, end)
        if self._from_time and key not in self._begun:
            return []
        name = key[0].short if stream is None else stream.name
        return [Missed(self._replica.group, key[0], name, key[1], last + 1, end)]

    def _note(self, key: StreamKey, number: int) -> None:
        """Advance this reader's position in a stream to the record ``number``, so that the records up to it are not
        read again."""
        self._read[key] = number
        if self._is_direct:  # ``_note_delivered``, inlined to save a call for each record
            self._before_chunk.setdefault(key, self._delivered.get(key, 0))
            self._delivered[key] = number

    def _note_delivered(self, key: StreamKey, number: int) -> None:
        self._before_chunk.setdefault(key, self._delivered.get(key, 0))
        self._delivered[key] = number


def _report(gap: Missed) -> NoReturn:
    raise gap from None
