"""``node.eventlog(group)``: append records, and read those of all members."""

from __future__ import annotations

import logging
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, cast, overload

from zyre.core.host import why_not
from zyre.core.timers import NEVER
from zyre.errors import InvalidConfig, NodeStopped, ObjectClosed, StoreError, UsageError
from zyre.eventlog.disk import Disk
from zyre.eventlog.handout import Handout
from zyre.eventlog.other_order import OtherOrder
from zyre.eventlog.reading import Reading, Since
from zyre.eventlog.receipt import KeptReceipts, Receipt
from zyre.eventlog.records import Record
from zyre.eventlog.replica import Replica
from zyre.eventlog.values import encode_record
from zyre.eventlog.wire import MAX_FRAMES, Content
from zyre.identity import PeerId
from zyre.payload import Codec
from zyre.peer_versions import upgrade_advice
from zyre.services.bell import Bell
from zyre.services.group_limit import GroupLimit
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.handover import Handover, Writes
from zyre.services.meeting.initial_sync import InitialSync, SharedData
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.signals import ShieldedLock
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import SILENCE, new_async_parker

if TYPE_CHECKING:
    from zyre.eventlog.agreed.disk import AgreedDisk
    from zyre.eventlog.agreed.replica import AgreedReplica
    from zyre.eventlog.machine import LogMachine
    from zyre.services.callbacks import Callback
    from zyre.services.runner import Runner

__all__ = ["EventLog"]

#: Minimum average interval, in seconds, between two messages with new records. If the program appends faster, its
#: records are collected and sent as a batch.
_SEND_INTERVAL: Final = 0.001
#: Records that exceed the send rate are left to the background thread, which can take milliseconds to wake on a busy
#: computer. So that a short burst is sent without this delay, an idle log saves up credit for sending, like a token
#: bucket: at most this many seconds' worth.
_BURST_CREDIT_SECONDS: Final = 0.008
#: The batch of unsent records is flushed at once when it reaches this many records, or this many bytes.
_MAX_BATCH_RECORDS: Final = 512
_MAX_BATCH_BYTES: Final = 64 * 1024
#: The records of a batch share one checksum on the disk, so one damaged byte loses all of them. To keep that loss small
#: in a short log, a batch holds at most this fraction of the records appended so far in this run. A batch of 8 records
#: is always allowed.
_INITIAL_BATCH_RECORDS: Final = 8
_MAX_BATCH_FRACTION: Final = 0.03
#: Size limit of one record in bytes. Programs should send larger data as files.
_MAX_RECORD_BYTES: Final = 1024 * 1024

_log = logging.getLogger("zyre")


class EventLog[T = Any](SharedData):
    """The event log of a group: see ``node.eventlog``. Its methods may be called from any thread."""

    _initial_sync: InitialSync
    _annotation: Any = Any
    """The type of the values. Each handle has its own."""

    def __init__(
        self,
        runner: Runner[LogMachine],
        replica: Replica | AgreedReplica,
        bell: Bell,
        clock: Callable[[], float],
        disk: Disk | AgreedDisk | None,
        waits: bool,
        remove: Callable[[EventLog], object],
        limit: GroupLimit | None = None,
        handover: Handover | None = None,
    ) -> None:
        self.group = replica.group
        self._subject = replica.subject
        self._initial_sync = InitialSync(bell.host, self._subject, f"node.eventlog({self.group!r})", self._answers)
        self._handover = handover or Handover(bell.host)
        self._limit = limit
        self._runner = runner
        self._replica = replica
        self._bell = bell
        self._clock = clock
        self._disk = disk
        self._waits = waits
        """Whether ``append`` may block. False for an AsyncNode, where it would stall the event loop."""
        self._remove = remove
        self._max_batch_records = _INITIAL_BATCH_RECORDS
        self._mutex = ShieldedLock()
        self._number = 0
        self._is_for_guests = False
        """Whether pages read the log. Its records are then useful even if no other node has them."""
        self._sent = 0
        """Number of the last record that ``_flush`` has sent."""
        self._latest = 0
        self._times: list[int] = []
        self._contents: list[Content] = []
        self._forms: list[int] = []
        self._bytes = 0
        self._next_at = 0.0
        """The earliest time for the next message with new records. Until then, records wait, to be sent together."""
        self._next = 0
        self._was_complete = False
        self._lacking = 0
        self._is_over = False
        self._readings: tuple[weakref.ref[Reading], ...] = ()
        self._handouts: dict[str, Handout] = {}
        self._callbacks: list[Callback[Record]] = []
        self._receipts = KeptReceipts()
        self._own_receipt: Receipt | None = None
        if isinstance(replica, Replica):
            replica.are_copies_wanted = self._receipts.exist

    def _answers(self) -> SyncProgress:
        with self._runner.use():
            self.require_running()
            return self._replica.answers

    def _last_answers(self) -> SyncProgress:
        with self._runner.use():
            self.require_running()
            self._replica.routes.hand_over(self._bell.host.unadjusted_time())
            return self._replica.answers

    @property
    def _writes(self) -> list[Writes]:
        """Return what ``Handover`` needs to delay closing or exit until another member has this node's records.

        The list is empty if the program has appended nothing. In an agreed log, records on the local disk don't count
        as safe, because only a majority of the voters makes them so.
        """
        has_failed = isinstance(self._disk, Disk) and bool(self._disk.failure)
        is_kept = (isinstance(self._disk, Disk) and not has_failed) or self._is_for_guests
        subject = self._subject
        if self._replica.agreed_peers:
            subject, is_kept = f"{subject} (open it with order='agreed', as its other members do)", False
        return [Writes(subject, self._last_answers, is_kept, has_failed)] if self._number else []

    # -- appending -------------------------------------------------------------------------------------------------

    @overload
    def append(self, value: T, /) -> Receipt: ...

    @overload
    def append(self, *content: Any, codec: str | Codec | None) -> Receipt: ...

    @overload
    def append(self, first: Any, second: Any, /, *more: Any) -> Receipt: ...

    def append(self, *content: Any, codec: str | Codec | None = None) -> Receipt:
        """Append a record. Its value can be anything that ``publish`` takes.

            log.append({"team": 3, "points": 1})

        A log without a type also takes several frames, or objects that ``codec`` encodes as frames.

        If a member lags so far behind that it could miss records, this call blocks until the member catches up. In an
        AsyncNode, ``append`` never blocks; use ``append_async`` to get this backpressure. Raises InvalidFrame,
        InvalidPayload, UsageError, NodeStopped, and StoreError if the disk is full, or if the log is full of records
        that a named reader has not read.
        """
        receipt, is_full = self._append(content, codec)
        if is_full and self._waits and self._is_ahead():
            self._bell.wait(self._or_over(lambda: not self._is_ahead()), self._stall_timeout)
        return receipt

    @overload
    async def append_async(self, value: T, /) -> Receipt: ...

    @overload
    async def append_async(self, *content: Any, codec: str | Codec | None) -> Receipt: ...

    @overload
    async def append_async(self, first: Any, second: Any, /, *more: Any) -> Receipt: ...

    async def append_async(self, *content: Any, codec: str | Codec | None = None) -> Receipt:
        """Like ``append``, for a task of asyncio or trio. Waits if a member is so slow that it could miss records."""
        receipt, is_full = self._append(content, codec)
        if is_full and self._is_ahead():
            await self._bell.wait_async(self._or_over(lambda: not self._is_ahead()), self._stall_timeout)
        return receipt

    def _is_ahead(self) -> bool:
        return self._replica.is_ahead(self._bell.host.unadjusted_time(), self._stall_timeout)

    @property
    def _stall_timeout(self) -> float:
        return self._bell.host.sending.send_timeout

    def _append(self, content: tuple[Any, ...], codec: str | Codec | None) -> tuple[Receipt, bool]:
        self.require_running()
        if self._replica.agreed_peers:
            raise OtherOrder(self.group)
        if self._replica.history.unread is not None:
            self._make_room()
        if self._disk is not None and self._disk.failure and self._replica.history.is_full:
            raise StoreError(
                f"{self._subject} cannot be written: {self._disk.failure}. Too many records already wait in memory, so "
                "nothing was appended. The log goes on as soon as the disk has room"
            )
        if self._limit is not None:
            self._limit.require(self.group)
        form, frames = encode_record(content, codec, self._annotation)
        size = sum(map(len, frames))
        if not 0 < len(frames) <= MAX_FRAMES or size > _MAX_RECORD_BYTES:
            raise UsageError(
                f"a record has 1 to {MAX_FRAMES} frames with up to {_MAX_RECORD_BYTES:,} bytes in total, "
                f"not {len(frames)} with {size:,}; larger data belongs into files"
            )
        with self._mutex:
            self._times.append(self._next_time())
            self._contents.append(frames)
            self._forms.append(form)
            self._bytes += size
            self._number = number = self._number + 1
            waiting = len(self._contents)
            is_full = waiting >= self._max_batch_records or self._bytes >= _MAX_BATCH_BYTES
        if is_full or waiting == 1:
            self._flush_or_schedule(number, at_once=is_full)
        return Receipt(self, number), is_full

    def _make_room(self) -> None:
        """Remove the records over the limits that the named readers have read by now. Raises StoreError if the log is
        still too large."""
        places, history = self.disk.places, self._replica.history
        places.refresh()
        with self._runner.use():
            history.trim(-NEVER)
            unread = history.unread
        if unread is not None:
            names = " and ".join(map(repr, places.behind(*unread)))
            raise StoreError(
                f"{self._subject} is full with {history.records:,} records in {history.size:,} bytes, and the reader "
                f"{names} has not read the oldest ones, so nothing was appended. Let it read on, raise keep= and "
                "keep_bytes=, or call log.delete_reader(name) if it is not needed any more"
            )

    def _next_time(self) -> int:
        """Return the timestamp for a new record, in microseconds of the cluster's clock. As in a hybrid logical clock,
        the timestamp is raised above those of the records that this node has seen, so that a reaction sorts after its
        cause."""
        self._latest = max(int(self._clock() * 1e6), self._replica.latest + 1, self._latest + 1)
        return self._latest

    def _flush_or_schedule(self, number: int, at_once: bool) -> None:
        """Make sure that the records up to ``number`` get sent. Flush them now if ``at_once`` is true or the send
        interval has passed, and otherwise schedule a flush for the end of the interval."""
        with self._runner.use() as machine:
            if number <= self._sent and not self._runner.over:
                # Another thread has flushed our record since we queued it, perhaps while closing the log. The append
                # has succeeded, so it must not raise ObjectClosed.
                return
            self.require_running()
            now = self._bell.host.unadjusted_time()
            if at_once or now >= self._next_at:
                self._flush(now)
            else:
                machine.flushes[self.group] = self._flush
                machine.flush_at = min(machine.flush_at, self._next_at)

    def _flush(self, now: float) -> None:
        """Send the batch of unsent records. The caller must hold the lock of the state machine."""
        with self._mutex:
            times, self._times = self._times, []
            contents, self._contents = self._contents, []
            forms, self._forms = self._forms, []
            self._sent = self._number
            self._max_batch_records = min(
                _MAX_BATCH_RECORDS, max(_INITIAL_BATCH_RECORDS, int(self._number * _MAX_BATCH_FRACTION))
            )
            # If the log has just ended, another thread that is already inside ``_append`` may still queue a record
            # after this last flush, and it would be lost silently. So mark the batch as full: that thread then tries to
            # flush, and gets an exception.
            self._bytes = _MAX_BATCH_BYTES if self._is_over else 0
        if contents:
            start = 0
            for form, alike in groupby(forms):
                end = start + len(list(alike))
                self._replica.append(times[start:end], contents[start:end], now, form)
                start = end
            self._next_at = min(max(self._next_at, now - _BURST_CREDIT_SECONDS), now) + _SEND_INTERVAL

    def _flush_now(self) -> None:
        if self._contents and not self._is_over:
            with self._runner.use():
                self._flush(self._bell.host.unadjusted_time())

    def only_append(self) -> None:
        """Do not fetch the records of other members. This is for short programs that only append something: the records
        of thousands of earlier runs would take seconds to arrive."""
        if isinstance(self._replica, Replica):
            self._replica.forwarder.takes_changes = False
            with self._runner.use():
                self._replica.routes.review(self._bell.host.unadjusted_time())

    def probe(self, number: int) -> None:
        """Ask the other members to acknowledge this node's record ``number`` now."""
        with self._runner.use():
            self.require_running()
            self._flush(self._bell.host.unadjusted_time())
            self._replica.probe(number)

    @property
    def confirmed(self) -> list[int]:
        """How far this node's records are replicated, as a list of record numbers. At least one other member has the
        records up to the first number, at least two have those up to the second, and so on."""
        # The numbers come from acknowledgements, and we request those only while the program holds a receipt. So create
        # a receipt and keep it, to keep the numbers up to date.
        if self._own_receipt is None:
            self._own_receipt = Receipt(self, self._number)
            with suppress(NodeStopped, ObjectClosed):
                self._own_receipt.wait(len(self.members) + 1, REPLY_TIMEOUT if self._waits and self._number else 0)
        return self._replica.copies

    @property
    def disk(self) -> Disk | AgreedDisk:
        """The files of this log. Raises UsageError for a node without a store."""
        if self._disk is None:
            raise UsageError(
                "records and readers are kept on disk only by nodes with a store: create the node with store=, as in "
                "Node('billing', store='billing.db')"
            )
        return self._disk

    def is_stored(self, number: int) -> bool:
        """Whether this node's record ``number`` was synced to this node's disk."""
        return isinstance(self._disk, Disk) and self._disk.synced >= number

    def hurry(self, number: int) -> int:
        """Start to sync this node's record ``number`` to the disk now.

        The disk thread numbers its write attempts. Returns the number of the attempt that will include the record, so
        that the caller can tell whether a failure concerns it, or 0 if the record is already synced. Raises UsageError
        for a node without a store.
        """
        if self.is_stored(number):
            return 0
        self.probe(number)
        return self.disk.hurry()

    @property
    def members(self) -> tuple[PeerId, ...]:
        """The other members that have this log. Members of the group that do not use the log are left out."""
        return self._replica.members

    # -- reading ---------------------------------------------------------------------------------------------------

    def read(self, since: Since = "beginning", order: str = "causal") -> Reading[T]:
        """Read old records and then new ones, with ``for`` or ``async for``. The loop waits for new records, until the
        node stops.

        ``since`` is ``"beginning"``, ``"now"``, a number of records before the end, a time (a datetime, or seconds
        since 1970), or the ``position`` of an earlier reading. The records of each writer come in order, and exactly
        once. If records have expired before they were read, the loop raises MessagesLost, and can then read on.
        ``"beginning"`` is the oldest record that is kept, so records that had expired earlier raise nothing.

        The default order is causal: a record comes after all records that its writer had when it appended it. Records
        that were appended independently may come in another order on each member. ``order="writer"`` returns the
        records as they arrive, and keeps only the order of each writer.

        With ``order="time"``, the records of all writers are sorted by time, so all members read them in the same
        order. Each record is then returned 50 ms later, in case an earlier one arrives. If a record arrives too late
        for this order, it is marked as ``late``. Raises InvalidConfig.

        If ``since`` is a number of records, or with ``order="time"``, the loop first waits until this node has fetched
        the records of the other members. If there is no other member, that wait ends two seconds after the log was
        opened.
        """
        self._flush_now()
        return self._attach(Reading(self._bell.host, self._replica, since, order, self._runner, self._annotation))

    def reader(self, name: str, since: Since = "beginning", order: str = "causal") -> Reading[T]:
        """Continue to read where the reader with this name has stopped, even if the node was restarted. The first time,
        begin at ``since``. The log keeps all records that the reader has not read, until ``delete_reader``.

        A record counts as read when the thread or task that got it asks for the next one. After a crash, the last
        records may be read again. Raises UsageError for a node without a store, InvalidConfig, StoreError.

        If several threads or tasks share a reader, the saved position stays before the oldest record that one of them
        has not finished, and the next run repeats the later ones. When a new thread or task begins to read, the records
        of those that have ended count as finished.
        """
        place = self.disk.places.load(name)
        self._flush_now()
        begin = since if place is None else place
        try:
            reading: Reading[T] = Reading(self._bell.host, self._replica, begin, order, self._runner, self._annotation)
        except InvalidConfig as error:
            if place is None:
                raise
            raise self.disk.places.unreadable(name, error) from error
        if (former := self._handouts.get(name)) is not None:
            former.warning = (
                f"two loops read {self._subject} as {name!r}, so both get each record, and only the position of the "
                "later one is saved. Give each its own name, or let them share the result of one call of reader()"
            )
        self._handouts[name] = reading.track(self.disk.note_place)
        self.disk.places.keep(name, reading.place)
        self.disk.note_place()
        return self._attach(reading)

    @overload
    def on_record(self, function: Callable[[Record[T]], object], /) -> Callable[[Record[T]], Any]: ...

    @overload
    def on_record(
        self, /, *, since: Since
    ) -> Callable[[Callable[[Record[T]], object]], Callable[[Record[T]], Any]]: ...

    def on_record(self, function: Any = None, /, *, since: Since = "beginning") -> Any:
        """Decorate a function that is called with each record of ``read(since)``, until the log is closed.

            @log.on_record
            def report(record):
                print(record.name, record.value)

        The function runs in a thread of its own, so the program need not call ``run``. On an ``AsyncNode`` it runs in a
        task, and may be a coroutine function. If it raises an exception, that is logged, and it gets the next record.
        """
        if function is None:
            return partial(self.on_record, since=since)
        self._call_on_record(function, since, self._annotation)
        return function

    def _call_on_record(self, function: Callable[[Record], object], since: Since, annotation: Any) -> None:
        from zyre.eventlog.record_feed import RecordFeed
        from zyre.services.callbacks import Callback
        from zyre.support.system.signatures import require_one_argument

        require_one_argument(function, "on_record", "record")
        self._flush_now()
        reading = self._attach(Reading(self._bell.host, self._replica, since, "causal", self._runner, annotation))
        feed = RecordFeed(self._bell.host, reading)
        runtime = runtime_of(cast("ServiceNode", self._bell.host.owner()))
        callback = Callback(runtime, feed, function, f"the records of {self._subject}")
        callback.before_stop = self._flush_now
        definition = callback.definition
        with self._mutex:
            replaced = [old for old in self._callbacks if definition.is_distinct and definition.repeats(old.definition)]
            self._callbacks = [*(old for old in self._callbacks if old not in replaced), callback]
        for old in replaced:
            old.close()
        reading.feed.put()  # the callback gets the old records without waiting for a new one

    def delete_reader(self, name: str) -> None:
        """Delete the position of a named reader, so that the log no longer keeps records for it. A later reader with
        this name begins at its ``since``. Does nothing if there is no such reader. Raises UsageError for a node without
        a store, StoreError."""
        self.require_running()
        self.disk.places.delete(name)
        self._handouts.pop(name, None)

    def _attach(self, reading: Reading[T]) -> Reading[T]:
        """Register a reader, so that new records wake it. The caller flushes this node's unsent records before it
        creates the reader, because they can push the oldest records out of the log."""
        reading.before_read = self._before_read
        with self._mutex:
            living = (known for known in self._readings if known() is not None)
            self._readings = (*living, weakref.ref(reading))
        if self._runner.over:
            reading.close()
            if not self._replica.history.records:
                self._initial_sync.require_known()
        else:
            self.require_running()
        return reading

    def _before_read(self) -> bool:
        self._flush_now()
        return self._initial_sync.before_read()

    def wait_complete(self, timeout: float | None = None) -> bool:
        """Wait until this node has all records that the connected members have. Returns False after ``timeout``
        seconds."""
        is_complete = self.wait_until(lambda: self._replica.is_complete, timeout, self._why_incomplete)
        self._initial_sync.is_known |= is_complete
        return is_complete

    async def wait_complete_async(self, timeout: float | None = None) -> bool:
        """Like ``wait_complete``, for a task of asyncio or trio."""
        is_complete = await self.wait_until_async(lambda: self._replica.is_complete, timeout, self._why_incomplete)
        self._initial_sync.is_known |= is_complete
        return is_complete

    def _why_incomplete(self) -> str:
        return "a member has not sent all its records yet. 'zyre doctor' checks the network"

    # -- waiting ---------------------------------------------------------------------------------------------------

    def require_running(self) -> None:
        """Raise NodeStopped if the node has stopped, ObjectClosed if the program has closed the log, ForkedNodeError in
        a forked child process."""
        if self._runner.over:
            raise why_not(self._bell.host.lifecycle, "eventlog")
        if self._is_over:
            raise self._closed()

    def _closed(self) -> ObjectClosed:
        return ObjectClosed("eventlog", self.group)

    def _or_over(self, condition: Callable[[], bool]) -> Callable[[], bool]:
        def check() -> bool:
            if condition():
                return True
            self.require_running()
            return False

        return check

    def wait_until(
        self, condition: Callable[[], bool], timeout: float | None, cause: Callable[[], str] | None = None
    ) -> bool:
        """Wait until ``condition`` returns True, and check it after each change of an event log. Returns False after
        ``timeout`` seconds. If a wait without a timeout takes long, log a warning with the text that ``cause``
        returns."""
        return run(self.wait_until_async(condition, timeout, cause, blocking(self._bell.host)))

    async def wait_until_async(
        self,
        condition: Callable[[], bool],
        timeout: float | None,
        cause: Callable[[], str] | None = None,
        new_parker: NewParker = new_async_parker,
    ) -> bool:
        """Like ``wait_until``, for a task of asyncio or trio."""

        def is_met() -> bool:
            if self._replica.agreed_peers:
                raise OtherOrder(self.group)
            return condition()

        check = self._or_over(is_met)
        if timeout is None and cause is not None and not await self._bell.wait_async(check, SILENCE, new_parker):
            advice = upgrade_advice(self._bell.host.roster.in_group(self.group))
            _log.warning("still waiting for %s: %s%s", self._subject, cause(), advice)
        return await self._bell.wait_async(check, timeout, new_parker)

    def wake_readers(self, is_over: bool) -> None:
        """Wake the readers if there are new records, or if the node has just caught up with the other members. With
        ``is_over``, flush and close the log, and end its readers. The caller must hold the lock of the state
        machine."""
        history = self._replica.history
        if self._is_over:
            return
        if is_over:
            self._is_over = True
            self._flush(self._bell.host.unadjusted_time())
            if self._disk is not None:
                self._disk.close()
            for reference in self._readings:
                if (reading := reference()) is not None:
                    reading.feed.close(partial(NodeStopped, "get") if self._runner.over else self._closed)
        elif (
            history.next != self._next
            or self._replica.is_complete != self._was_complete
            or self._replica.agreed_peers
            or self._replica.lacking != self._lacking  # readers may have waited for records that will not come
        ):
            self._next, self._was_complete = history.next, self._replica.is_complete
            self._lacking = self._replica.lacking
            for reference in self._readings:
                if (reading := reference()) is not None:
                    reading.feed.put()

    def close(self) -> None:
        """Close the log on this node, for all threads, and leave the group if nothing else of this node needs it.

        The call first waits until another member has the records of this node, as ``node.stop`` does. Loops over
        records end. ``node.eventlog`` opens the log again. The end of a ``with`` block closes it, too.
        """
        if not self._is_over and not self._bell.host.lifecycle.over:
            self._flush_now()
            # Without other members, nothing needs to be sent. But the only voter of an agreed log still has to commit
            # its own records.
            if self._replica.has_one_order or not self._runner.is_alone(self.group):
                self._runner.send_rest(REPLY_TIMEOUT, self._replica.has_undelivered)
            self._handover.wait(self._writes)
            self._remove(self)
        if self._disk is not None:
            self._disk.wait()

    def __repr__(self) -> str:
        history = self._replica.history
        return f"<EventLog {self.group}: {history.records:,} records, {history.size:,} bytes>"
