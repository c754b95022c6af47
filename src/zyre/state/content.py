"""Lets the threads and tasks of a program read and write the shared state of one group."""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import islice
from operator import length_hint
from typing import TYPE_CHECKING, Any, Final, Protocol
from weakref import WeakSet

from zyre.core.host import Host, why_not
from zyre.errors import Conflict, DecodeError, InvalidConfig, NodeStopped, ObjectClosed, StoreError, ZyreError
from zyre.services.closing import raise_first
from zyre.services.feed import Feed
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.handover import Handover, Writes
from zyre.services.meeting.initial_sync import InitialSync
from zyre.services.runner import Runner
from zyre.state import counters
from zyre.state.batch import batch_of, new_batch
from zyre.state.file_format import KIND, VERSION, content_of, encode_change, encode_content, encode_write, read_damaged
from zyre.state.group_sync import GroupSync
from zyre.state.guest_notes import count_values
from zyre.state.lost_updates import is_same_assignment
from zyre.state.machine import StateMachine
from zyre.state.reads import Readers
from zyre.state.replica import COUNTER, Replica, Slot, Update, timestamp
from zyre.state.values import MAX_VALUE_BYTES, StateError
from zyre.state.wire import Flag, encode_body
from zyre.state.wrong_clocks import SECOND
from zyre.support.lent_values import LentValues
from zyre.support.signals import ShieldedLock

if TYPE_CHECKING:
    from zyre.services.callbacks import Callback
    from zyre.services.runtime import Runtime
    from zyre.services.storage.content_file import ContentFile
    from zyre.services.storage.file_pair import FilePair

__all__ = ["Content", "Watch"]


#: Limits for the number of keys and the total bytes of one state. They apply only to writes of this node. Writes of
#: other nodes are always accepted, because the replicas would diverge if one of them refused a write.
_MAX_KEYS: Final = 100_000
_MAX_STATE_BYTES: Final = 64 << 20
#: A reader's changes are converted to ``Change`` objects in chunks of this size, so that it gets the first ones quickly
#: even if very many are waiting.
_CHANGES_PER_CHUNK: Final = 256
#: ``pop`` tries this many times if other writers keep changing its key, and then raises Conflict.
_MAX_TAKE_TRIES: Final = 8
#: Bytes that the store needs for each item besides its key and value, as an estimate.
_STORED_ITEM_BYTES: Final = 64

_log = logging.getLogger("zyre")


class Watch[T]:
    """Collects the changes for one reader of a section (the plain keys, a map or a counter). A slow reader gets only
    the last change of each key. ``convert`` turns a change into the object for the reader."""

    def __init__(self, host: Host, section: str, convert: Callable[[Update], T]) -> None:
        self.section = section
        self._convert = convert
        self._is_counter = section.startswith(COUNTER)
        self._guard = threading.Lock()
        self._waiting: dict[str, Any] = {}
        """The last change of each key that the reader has not taken yet. For a counter, the result of ``convert`` is
        stored instead, because the counter's value may change before the reader takes it."""
        self._taken: Iterator[Any] = iter(())
        self.feed: Feed[T] = Feed(host, self._take, lambda: len(self._waiting) + length_hint(self._taken))
        self.callback: Callback[T] | None = None

    def add(self, updates: Iterable[Update]) -> None:
        """Record changes for the reader. Keys are ordered by the time of their last change. The caller must hold the
        lock of the state machine."""
        with self._guard:
            waiting = self._waiting
            # Fast path for a large number of distinct keys, as when a whole state arrives. It is three times as fast as
            # the loop below.
            if not waiting and not self._is_counter:
                updates = list(updates)
                latest = {update[0][1]: update for update in updates}
                if len(latest) == len(updates):
                    self._waiting = latest
                    return
            # The reader gets only the counter's latest total, and each conversion adds up all of its parts. So convert
            # only the last update.
            if self._is_counter:
                updates = list(updates)[-1:]
            for update in updates:
                key = "" if self._is_counter else update.slot[1]
                unread = waiting.pop(key, None)
                if self._is_counter:
                    waiting[key] = self._convert(update)
                elif unread is not None and unread.lost and not update.lost:
                    # This update replaces an unread one that reported a lost value. Carry that value over, or the
                    # reader would never learn of the conflict.
                    waiting[key] = update._replace(lost=unread.lost)
                else:
                    waiting[key] = update

    def _take(self) -> Iterable[T]:
        """Return the next chunk of unread changes, converted to the objects that the reader gets. With chunks, a reader
        with many unread changes gets the first one without waiting for the conversion of all."""
        with self._guard:
            taken = list(islice(self._taken, _CHANGES_PER_CHUNK))
            if not taken:
                self._taken, self._waiting = iter(self._waiting.values()), {}
                taken = list(islice(self._taken, _CHANGES_PER_CHUNK))
        return taken if self._is_counter else list(map(self._convert, taken))


class Observer(Protocol):
    """Receives the updates to all sections of a state. ``GuestAccess`` implements this protocol."""

    def observe(self, sync: GroupSync, updates: Sequence[Update]) -> None:
        """Called with the lock of the state machine held, when the state or its members may have changed."""


class Content:
    """Reads and writes the state of one group.

    Keys are divided into sections: "" has the plain keys, and each map and counter has its own. ``remove`` is a
    callback for closing the state. It must end the replication, and then call this object's method ``removed``.
    """

    def __init__(
        self,
        runtime: Runtime,
        runner: Runner[StateMachine],
        sync: GroupSync,
        clock: Callable[[], float],
        remove: Callable[[Content], object],
        require_capacity: Callable[[str], None],
        handover: Handover,
    ) -> None:
        host = runtime.host
        self._runtime = runtime
        self.group = sync.group
        self.owner = host.owner
        self._subject = sync.subject
        self.initial_sync = InitialSync(host, self._subject, f"node.state({self.group!r})", lambda: self._sync.answers)
        self.changing = threading.RLock()
        """Held while a list or dict that was read from this state is changed in place."""
        self.lent = LentValues()
        self._readers = Readers()
        self._own_updates = sync.replica.own_updates
        self._read_clock = host.now
        """The clock for the times of reads. Every read calls it, and ``Host.now`` is four times as fast
        as ``Host.unadjusted_time``."""
        self._handover = handover
        self._has_written = False
        self._require_capacity = require_capacity
        self._host, self._runner, self._clock, self._remove = host, runner, clock, remove
        self._open_sync: GroupSync | None = sync
        """None after the program has closed the state."""
        self._watches: WeakSet[Watch[object]] = WeakSet()
        self.observers: set[Observer] = set()
        """The objects that get all updates. Add an observer only within a ``with self.locked()`` block."""
        self.is_for_guests = False
        """Whether this node serves the state to guests (browser pages or devices). If so, its writes have readers here,
        and it need not search for another member to hand them to when it stops."""
        self._waits: WeakSet[Feed[int]] = WeakSet()
        self._file: ContentFile | FilePair | None = None
        self._automatic_file: ContentFile | None = None
        """The file beside the node's store, if the state was opened without a file of its own."""
        self._file_writer_id = 0
        """The value of ``Replica.writer_id`` when the whole state was last written to the file."""
        self._opening = ShieldedLock()
        self._taking = ShieldedLock()

    @property
    def _sync(self) -> GroupSync:
        """The state machine of the group. Raises ObjectClosed."""
        if self._open_sync is None:
            raise self._closed()
        return self._open_sync

    def _closed(self) -> ObjectClosed:
        return ObjectClosed("state", self.group)

    def _last_answers(self) -> SyncProgress:
        with self._runner.use() as machine:
            self._sync.hand_over(self._host.unadjusted_time())
            answers = self._sync.answers
        # Queued messages are sent when the ``with`` block ends. If one of them has started a large transfer, the
        # progress in ``answers`` does not include that transfer, so read the progress again.
        return self._sync.answers if machine.transit.unordered else answers

    @contextmanager
    def locked(self) -> Iterator[GroupSync]:
        """Lock and return the state machine of the group. Raises ObjectClosed, NodeStopped."""
        if self._runner.over:
            raise why_not(self._host.lifecycle, "state")
        with self._runner.use():
            # Make the replica record its updates, because the caller may add an observer that has to get them.
            self._sync.replica.records_updates = True
            yield self._sync

    @property
    def time(self) -> float:
        """The cluster's time."""
        return self._clock()

    @property
    def refused(self) -> dict[str, float]:
        """Names of the peers with wrong clocks, and the number of seconds by which each clock is ahead. The writes of
        these peers are ignored."""
        with self._runner.use() as machine:
            clocks = dict(machine.wrong_clocks)
        peers = self._host.roster
        return {found.name: ahead for peer, ahead in clocks.items() if (found := peers.get(peer)) is not None}

    # -- reading -----------------------------------------------------------------------------------------------------

    def begin_use(self) -> None:
        """Finish the calling thread's earlier changes before it reads or writes. Raises Conflict if one is lost."""
        if self._own_updates.lost:
            self.raise_lost_update()
        if self.lent.has_any:
            self.lent.save_own(of_ended_threads=not self.is_for_guests)

    def raise_lost_update(self) -> None:
        """Raise Conflict if an update of the calling thread has lost against another node's write. Each loss is raised
        once."""
        if self._own_updates.lost:
            with self._runner.use():
                # If the thread has ended, any other one is told. But the threads that serve guests must not fail.
                slot = self._own_updates.take_loss(of_ended_threads=not self.is_for_guests)
            if slot is not None:
                raise Conflict(self._subject, slot[1])

    def get(self, slot: Slot) -> bytes | None:
        """Return the value of a key, or None if the key does not exist. If the calling thread writes the key next, that
        write may count as an update of this value. Raises Conflict."""
        if self._own_updates.lost or self.lent.has_any:
            self.begin_use()
        value = self.peek(slot)
        self._readers.own().note(slot, value, self._read_clock())
        return value

    def has(self, slot: Slot) -> bool:
        """Whether a key exists. The caller learns no value, so this counts as a read only if the key is missing."""
        self.begin_use()
        return self.peek(slot) is not None or self.get(slot) is not None

    def note_shown(self, slot: Slot, value: bytes | None) -> None:
        """Note that the calling thread gets a key's new value as a change, so that its earlier read is not stale."""
        self._readers.own().refresh(slot, value)

    def peek(self, slot: Slot) -> bytes | None:
        """Like ``get``, but without an effect on later writes."""
        batch = batch_of(self)
        if batch is not None and slot in batch.visible:
            return batch.visible[slot]
        # For speed, use the attribute ``_open_sync`` instead of the property ``_sync``. If the state is closed, the
        # attribute is None, and the property then raises ObjectClosed.
        item = (self._open_sync or self._sync).replica.get(slot)
        if not self.initial_sync.is_known and (item is None or item.writer_id != self._sync.replica.writer_id):
            self.initial_sync.before_read()
            item = self._sync.replica.get(slot)
        return None if item is None else item.value

    def known(self, slot: Slot) -> bytes | None:
        """Like ``peek``, but without waiting for the content of the other members."""
        batch = batch_of(self)
        if batch is not None and slot in batch.visible:
            return batch.visible[slot]
        item = (self._open_sync or self._sync).replica.get(slot)
        return None if item is None else item.value

    def section(self, name: str) -> dict[str, bytes]:
        """Return a consistent copy of all keys and values of a section."""
        self.initial_sync.before_read()
        with self._runner.use():
            items = self._sync.replica.sections.get(name, {}).copy()
        found = {key: value for key, item in items.items() if (value := item.value) is not None}
        batch = batch_of(self)
        for (section, key), value in batch.visible.items() if batch is not None else ():
            if section == name and value is not None:
                found[key] = value
            elif section == name:
                found.pop(key, None)
        return found

    def count(self, section: str) -> int:
        """Return the number of keys in a section."""
        self.initial_sync.before_read()
        if batch_of(self) is not None:
            return len(self.section(section))
        return len(self._sync.replica.sections.get(section, ()))

    def note_read(self, section: str, values: dict[str, bytes]) -> None:
        """Note that the calling thread has read all values of a section."""
        reads, now = self._readers.own(), self._read_clock()
        for key, value in values.items():
            reads.note((section, key), value, now)
        if not values:
            reads.note_empty(section)

    def note_empty(self, section: str) -> None:
        """Note that the calling thread has found a section empty. Its next writes there rest on missing keys."""
        self._readers.own().note_empty(section)

    def names(self, prefix: str) -> list[str]:
        """Return the names of all counters, or all maps, that have content."""
        self.initial_sync.before_read()
        with self._runner.use():
            return sorted(name.removeprefix(prefix) for name in self._sync.replica.sections if name.startswith(prefix))

    def total(self, counter: str) -> float:
        """Return the value of a counter."""
        self.initial_sync.before_read()
        batch = batch_of(self)
        with self._runner.use():
            total = counters.total(self._sync.replica, counter)
        return total if batch is None else total + batch.amount(counter)

    # -- writing -----------------------------------------------------------------------------------------------------

    def write(self, values: dict[Slot, bytes | None]) -> None:
        """Write several keys at once; the value None deletes a key. Within a batch, the writes are collected until its
        end. Raises Conflict."""
        if self._own_updates.lost or self.lent.has_any:
            self.begin_use()
        self._write_or_collect(values, self._readers.own().take_bases(values, self._sync.replica, self._read_clock()))

    def assign_back(self, slot: Slot, value: bytes, source: object) -> None:
        """Like ``write``, for a list or dict that writes through to ``source``."""
        self.begin_use()
        if self._readers.own().repeats_change(slot, value, self._read_clock(), source):
            self._readers.own().forget(slot)
        else:
            self.write({slot: value})

    def replace(self, slot: Slot, base: bytes, value: bytes, source: object) -> None:
        """Write a value that ``source`` has changed in place. Raises Conflict unless the key still has the value
        ``base``."""
        if (batch_of(self) is not None or value == base) and self.peek(slot) != base:
            raise Conflict(self._subject, slot[1])
        if value != base:
            self._write_or_collect({slot: value}, {slot: base})
        self._readers.own().note_change(slot, value, self._read_clock(), source)

    def take[T](self, slot: Slot, decode: Callable[[bytes], T], missing: T, *, is_blind: bool) -> T:
        """Delete a key, and return its value, or ``missing`` if there is none. Of several threads, only one gets the
        value. If ``decode`` raises, the key stays. Unless ``is_blind``, the deletion counts as an update."""
        # The first read may block until other members have sent their content, so do it before taking the lock.
        if self.peek(slot) is None:
            return missing
        self._readers.own().forget(slot)
        with self._taking:
            for _ in range(_MAX_TAKE_TRIES):
                if (value := self.peek(slot)) is None:
                    return missing
                decoded = decode(value)
                with suppress(Conflict):
                    self._write_or_collect({slot: None}, None if is_blind else {slot: value})
                    return decoded
        raise Conflict(self._subject, slot[1])

    def _write_or_collect(self, values: dict[Slot, bytes | None], bases: dict[Slot, bytes | None] | None) -> None:
        batch = batch_of(self)
        if batch is not None:
            for slot, base in (bases or {}).items():
                # Only the first write of a key rests on the replica. Later ones rest on the batch.
                if slot not in batch.visible:
                    batch.bases[slot] = base
            for slot in batch.defaults.intersection(values):
                if bases and slot in bases:
                    batch.bases[slot] = None
            batch.values.update(values)
            batch.defaults -= values.keys()
        elif values:
            self._write(values, {}, None, bases)

    def write_default(self, slot: Slot, value: bytes) -> None:
        """Write a default value for a key, unless the key exists. A default loses against every other write to the
        key."""
        batch = batch_of(self)
        if batch is None:
            self._write({}, {}, {slot: value})
            return
        # ``setdefault`` has found no value. If the batch has an entry for this key, the reason is that the batch itself
        # has deleted the key. The new value must then replace the old one, so make it an ordinary write: a default
        # would lose against the old value.
        if slot not in batch.visible:
            batch.defaults.add(slot)
        batch.values[slot] = value

    def add(self, counter: str, amount: float) -> None:
        """Add to a counter."""
        batch = batch_of(self)
        if batch is not None:
            batch.amounts[counter] = batch.amounts.get(counter, 0) + amount
        else:
            self._write({}, {counter: amount})

    @contextmanager
    def batch(self) -> Iterator[None]:
        """Make the writes of a ``with`` block together at its end, or none of them if the block raises an exception."""
        # Changes that bypass a list's methods are found late, but must end up on the right side of the block's bounds.
        self.begin_use()
        with new_batch(self) as batch:
            try:
                yield
            except BaseException:
                with suppress(ZyreError):
                    self.lent.save_own(of_ended_threads=False)
                raise
            self.lent.save_own(of_ended_threads=False)
        defaults = {slot: batch.values.pop(slot) or b"" for slot in sorted(batch.defaults)}
        if batch_of(self) is not None:  # the enclosing batch makes the writes
            self._write_or_collect(batch.values, batch.bases)
            for slot, value in defaults.items():
                self.write_default(slot, value)
            for counter, amount in batch.amounts.items():
                self.add(counter, amount)
        elif batch.values or batch.amounts or defaults:
            self._write(batch.values, batch.amounts, defaults, batch.bases)

    def _write(
        self,
        values: dict[Slot, bytes | None],
        amounts: dict[str, float],
        defaults: dict[Slot, bytes] | None = None,
        bases: dict[Slot, bytes | None] | None = None,
    ) -> None:
        """Make writes together. ``bases`` has the value that was read, for each key that is written after a read."""
        if self._runner.over:
            raise why_not(self._host.lifecycle, "state")
        if self._runtime.before_write is not None:
            self._runtime.before_write()
        with self._runner.use():
            sync = self._sync
            replica = sync.replica
            self._require_capacity(self.group)
            self._check_size_limits(replica, {**values, **defaults} if defaults else values)
            for slot, base in bases.items() if bases else ():
                present = None if (item := replica.get(slot)) is None else item.value
                if present != base and not is_same_assignment(present, values[slot]):
                    raise Conflict(self._subject, slot[1])
            everything = dict(values) if amounts else values
            for counter, amount in amounts.items():
                everything |= counters.add(replica, counter, amount)
            now = self._host.unadjusted_time()
            if defaults:
                sync.add_defaults(defaults, now, is_last=not everything)
            if everything:
                self._has_written = True
                if bases:
                    sync.write_updates(everything, bases, now)
                else:
                    sync.write(everything, now)
            # The write is sent when this block ends (in ``Runner.__exit__``). If writes are frequent, it is sent a few
            # milliseconds later, together with the next ones.
        if (file := self._file) is not None:
            file.require_written()

    def write_stored(self, values: dict[Slot, bytes | None], is_urgent: bool) -> None:
        """Write several keys to the store first, if there is one, and then to the replica. With ``is_urgent``, send
        them at once. The caller must hold the lock of the state machine.

        Raises StoreError if the file cannot be written, and UsageError if the group is too large. In both cases, the
        state is unchanged.
        """
        self._require_capacity(self.group)
        self.dispatch_updates()
        replica, file = self._sync.replica, self._file
        time = max(timestamp(round(self._clock() * SECOND)), replica.latest + 1)
        if file is not None:
            if not file.failure:
                file.write(encode_write(replica, values, time))
            if file.failure:
                raise StoreError(f"the disk of the host cannot be written ({file.failure})")
        self._sync.write_confirmed(values, self._host.unadjusted_time(), time)
        if is_urgent:
            self._sync.flush(self._host.unadjusted_time())
        self.dispatch_updates(is_stored=True)

    def _check_size_limits(self, replica: Replica, values: dict[Slot, bytes | None]) -> None:
        if (
            replica.size + len(values) <= _MAX_KEYS
            and replica.bytes + len(values) * MAX_VALUE_BYTES <= _MAX_STATE_BYTES
        ):
            return
        added = [slot for slot, value in values.items() if value is not None and replica.get(slot) is None]
        if added and replica.size + len(added) > _MAX_KEYS:
            # A counter has one item for each writer, and programs cannot delete these. So count each counter as a
            # single key.
            keys = count_values(replica) - counters.count_further_parts(replica)
            if keys + len(added) > _MAX_KEYS:
                raise StateError(added[0][1], f"the state of {self.group!r} has {_MAX_KEYS:,} keys, which is the limit")
        if replica.bytes + sum(len(value or b"") for value in values.values()) > _MAX_STATE_BYTES and any(
            values.values()
        ):
            raise StateError(
                next(iter(values))[1],
                f"the values in the state of {self.group!r} have {_MAX_STATE_BYTES >> 20} MiB, which is the limit: "
                "delete some, and send large data with node.files",
            )

    # -- the store ---------------------------------------------------------------------------------------------------

    def keep(self, path: str | os.PathLike[str], *, is_automatic: bool = False) -> None:
        """Store the state in the file ``path`` from now on. If the file exists, its content is added to the state.
        Raises StoreError, InvalidConfig.

        A missing folder is created, and a small ``.lock`` file is kept beside the store. The file is compacted when it
        exceeds about twice the size of its content, plus 1 MiB.
        """
        from zyre.services.storage.content_file import ContentFile  # most states have no store
        from zyre.services.storage.file_pair import FilePair

        with self._opening:
            whole = partial(self._whole, self._sync.replica)
            file = ContentFile(path, KIND, VERSION, self.group, whole, threads=self._host.file_threads)
            earlier, automatic = self._file, self._automatic_file
            if earlier is not None and earlier.path == file.path:
                return
            if earlier is not None and earlier is not automatic:
                raise InvalidConfig(f"the state of {self.group!r} is already stored in {earlier.path}")
            entries = file.open()
            try:
                stored, rescued = read_damaged(entries, file.rescued)
                with self._runner.use():
                    is_new = not self._sync.replica.version_vector
                    self._sync.restore(stored, self._host.unadjusted_time(), rescued)
                    # Dispatch the restored items before ``_file`` is set, or they would be written to the file a second
                    # time.
                    self.dispatch_updates()
                    if not is_new:
                        # The replica had writes before the store was opened, so add them to the file now. Each later
                        # entry in the file claims that the file has all writes up to that entry's time. If the earlier
                        # writes were missing after a crash, all members would conclude that they had been deleted.
                        file.write(encode_body(self._sync.replica.changes_since(stored.version_vector, Flag(0))))
                    self._file = file if automatic is None else FilePair(automatic, file)
                    self._file_writer_id = self._sync.replica.writer_id
                    self._sync.replica.records_updates = True
                file.expect_snapshot_of(stored.bytes + _STORED_ITEM_BYTES * stored.size)
                if not is_new:
                    file.rewrite()
                file.start()
                if is_automatic:
                    self._automatic_file = file
                elif automatic is not None:
                    automatic.rewrite()  # its entries lack the deletions that were only in the other file
            except DecodeError as error:
                file.close()
                raise StoreError(f"the store {file.path} cannot be read: {error}") from error
            except BaseException:
                self._file = earlier
                file.close()
                raise

    def _whole(self, replica: Replica) -> list[bytes]:
        """Return the whole state in the format of the file."""
        with self._runner.use():
            self._file_writer_id = replica.writer_id
            changes = content_of(replica)
        return encode_content(changes)

    @property
    def store_error(self) -> str:
        """The reason why the latest changes could not be written to the store, or "" if there is no error."""
        return "" if (file := self._file) is None else file.failure

    # -- waiting -----------------------------------------------------------------------------------------------------

    def watch[T](self, section: str, convert: Callable[[Replica, Update], T]) -> Feed[T]:
        """Return a feed with one item for each key that the section has now, and then one for each change."""
        from zyre.services.handles import Handle  # many programs do not watch

        return Handle.of(self._new_watch(section, convert).feed, self._host)

    def call_on_change[T](
        self, section: str, convert: Callable[[Replica, Update], T], function: Callable[[T], object]
    ) -> None:
        """Call a function with each item that ``watch`` would give, until the state is closed."""
        from zyre.services.callbacks import Callback
        from zyre.support.system.signatures import require_one_argument

        require_one_argument(function, "on_change", "change")
        watch = self._new_watch(section, convert)
        # ``_watches`` is a weak set. The watch stays alive because the node's runtime refers to the callback, which
        # refers to the watch through its feed.
        callback = Callback(self._runtime, watch.feed, function, f"the changes of {self._subject}")
        with self._runner.use():
            earlier = [other.callback for other in self._watches if other.section == section and other.callback]
            watch.callback = callback
        for other in earlier:
            if callback.definition.is_distinct and callback.definition.repeats(other.definition):
                other.close()
        # Wake the callback now, so that it is called for the existing keys without waiting for a change.
        watch.feed.put()

    def _new_watch[T](self, section: str, convert: Callable[[Replica, Update], T]) -> Watch[T]:
        with self._runner.use():
            replica = self._sync.replica
            watch = Watch(self._host, section, partial(convert, replica))
            watch.add(Update((section, key), item) for key, item in replica.sections.get(section, {}).items())
            watch.add(replica.take_unreported_losses(section))
            self._watches.add(watch)  # type: ignore[arg-type]
            replica.records_updates = True
        if self._runner.over:
            watch.feed.close()
        return watch

    def agreement(self) -> Feed[int]:
        """Return a queue that gets one item as soon as this node and all other members have the same writes. The item
        is the number of the other members."""
        self.lent.save_own(of_ended_threads=not self.is_for_guests, is_thorough=True)
        if (batch := batch_of(self)) is not None and (batch.visible or batch.amounts):
            _log.warning(
                "sync() does not wait for the writes of an open batch to %s: call it after the block", self._subject
            )
        feed: Feed[int] = Feed(self._host)
        with self._runner.use():
            self._require_capacity(self.group)
            self._sync.begin_sync(self._host.unadjusted_time())
            self._waits.add(feed)
            self._sync.wants_reports = True
        if self._runner.over:
            feed.close()
        return feed

    def request_reports(self) -> None:
        """Send each member one request to report which writes of this node it has."""
        with self.locked() as sync:
            sync.request_reports(self._host.unadjusted_time())

    @property
    def agreeing(self) -> int:
        """Number of members that have everything that this node wrote."""
        with self._runner.use():
            return self._sync.agreeing

    def dispatch_updates(self, is_stored: bool = False) -> None:
        """Deliver the replica's new updates to watches and observers, and append them to the store unless ``is_stored``
        says that they are there already. The caller must hold the lock of the state machine."""
        sync = self._sync
        replica = sync.replica
        if replica.records_updates:
            self._deliver_updates(sync, is_stored)
            replica.records_updates = bool(self._file is not None or self.observers or self._watches)
        replica.updates.clear()
        replica.updated_writers.clear()
        replica.conflicts.unsaved.clear()
        if sync.wants_reports:
            self._end_waits_if_agreed(sync)
        if self._runner.over:
            self._end(partial(NodeStopped, "get"))

    def _deliver_updates(self, sync: GroupSync, is_stored: bool) -> None:
        replica = sync.replica
        updates, replica.updates = replica.updates, []
        writers, replica.updated_writers = replica.updated_writers, set()
        if (file := self._file) is not None:
            if ((updates or writers) and not is_stored) or replica.conflicts.unsaved:
                file.write(encode_change(replica, updates, writers))
            # The replica gets a new writer id when it corrects timestamps from a wrong clock. In that case the file
            # still has the wrong timestamps, so rewrite the file.
            if self._file_writer_id != replica.writer_id:
                file.rewrite()
        if updates and self._watches:
            for watch in self._watches:
                if found := [update for update in updates if update[0][0] == watch.section]:
                    for update in found if replica.unreported_losses else ():
                        replica.unreported_losses.pop(update.slot, None)
                    watch.add(found)
                    watch.feed.put()
                    if watch.callback is not None:
                        watch.callback.warn_if_stuck()
        for observer in tuple(self.observers):
            observer.observe(sync, updates)

    def _end_waits_if_agreed(self, sync: GroupSync) -> None:
        if self._waits and sync.is_agreed:
            self.initial_sync.is_known = True
            for wait in self._waits:
                wait.put(sync.agreeing)
            self._waits.clear()
        sync.wants_reports = bool(self._waits)

    def _end(self, why: Callable[[], NodeStopped]) -> None:
        """End all readers and waiting calls, and let the threads of this state end."""
        for wait in self._waits:
            wait.close(why)
        for watch in self._watches:
            watch.feed.close(why)
        if (file := self._file) is not None:
            file.close()

    # -- closing -----------------------------------------------------------------------------------------------------

    @property
    def writes(self) -> list[Writes]:
        """Return what ``Handover`` needs to delay closing or exit until another member has the program's writes. The
        list is empty if the program has written nothing to this state."""
        has_failed = (file := self._file) is not None and bool(file.failure)
        is_kept = (file is not None and not has_failed) or self.is_for_guests
        return [Writes(self._subject, self._last_answers, is_kept, has_failed)] if self._has_written else []

    def take_conflicts(self) -> list[Conflict]:
        """Return an error for each lost update of which no thread has been told."""
        with self._runner.use():
            slots = self._own_updates.take_losses()
        return [Conflict(self._subject, slot[1]) for slot in slots]

    def close(self) -> None:
        """Close the state on this node; see ``State.close``."""
        errors: list[Exception] = []
        # Read the attribute only once, because another thread may be closing the state too.
        sync = self._open_sync
        if sync is not None and not self._host.lifecycle.over:
            errors += self.lent.save_all()
            if not self._runner.is_alone(self.group):
                self._runner.send_rest(REPLY_TIMEOUT, sync.has_undelivered)
            self._handover.wait(self.writes)
            self._remove(self)
            errors += self.take_conflicts()
        if (file := self._file) is not None:
            file.wait()
        raise_first(errors)

    def removed(self) -> None:
        """Called when the replication of this state has ended. The caller must hold the lock of the state machine."""
        self.dispatch_updates()
        self._end(self._closed)
        self._open_sync = None
