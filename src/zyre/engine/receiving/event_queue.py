"""The queue of events between a node and its program. The node adds events in batches, and the program reads them one
by one.

Any number of threads and tasks may read, and each event goes to exactly one of them. A waiting reader registers a
callback that wakes it; readers are woken once for each batch, not for each event.

The queue limits the number and the memory of messages. Membership events, such as Enter and Join, must not be lost, so
they have no limit. If thousands of them pile up, the outdated ones are removed, which bounds their number by the number
of peers and groups.
"""

from __future__ import annotations

import operator
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.config import Limits
from zyre.core.host import Closed, Empty, Interceptor, Waker
from zyre.core.messaging.bundles import ReceivedBundle, expand
from zyre.core.messaging.drops import Drops
from zyre.core.newest.slots import Slot, Slots
from zyre.engine.receiving.durable_event import DurableEvent
from zyre.engine.receiving.event_sizes import (
    FRAME_OVERHEAD_BYTES,
    MESSAGE_OVERHEAD_BYTES,
    UNDROPPABLE_TYPES,
    measure,
    weight_of,
)
from zyre.engine.receiving.flight_recorder import FlightRecorder
from zyre.engine.receiving.outdated_events import remove_outdated
from zyre.engine.receiving.shared_iterator import shared_iterator
from zyre.engine.threads import HAS_GIL, ThreadParker
from zyre.errors import ForkedNodeError
from zyre.events import DurableShout, DurableWhisper, Enter, Event, Exit, Gap, Join, Shout, Whisper
from zyre.identity import PeerId
from zyre.large_content import LARGE
from zyre.support.deadline import deadline_of
from zyre.support.system.confirmations import Confirmations
from zyre.support.wakeup import Signal

if TYPE_CHECKING:
    from zyre.engine.receiving.held_events import HeldEvents

__all__ = ["EventQueue"]


#: A batch is a group of events that arrived together: (iterator over the events, number of messages, their memory in
#: bytes, remainder). The remainder is an object for which ``operator.length_hint`` says whether events are left. With
#: conflation, it may be a Slot, which holds a sender's newest message. Such a batch counts as empty, so the queue's
#: limits never drop its message. We use a tuple because it is fast to create, and most messages arrive alone and need a
#: batch each.
_Batch: TypeAlias = tuple[Iterator[Event], int, int, Iterator[object] | ReceivedBundle | Slot]
#: We set aside 1/8 of ``Limits.mailbox_bytes`` for messages that are still buffered in libzmq. The queue uses the
#: rest, so that both together exceed the limit by at most 10%.
_LIBZMQ_RESERVE_DIVISOR: Final = 8
#: An event can be scheduled for a certain moment. A thread that is waiting for events takes it at exactly that moment.
#: If no thread has taken it this many seconds later, ``release`` moves it into the ordinary queue.
_RELEASE_DELAY: Final = 0.02
#: Outdated membership events are removed only when more than this many batches are waiting. Below that, even a program
#: that reads late gets every event.
_MIN_BATCHES_TO_COMPACT: Final = 10_000
#: Event types for which ``put`` has a fast path. When a thousand nodes discover each other, they get two million of
#: these events in total.
_ARRIVALS: Final = frozenset({Enter, Join})


def _nothing() -> _Batch:
    nothing: Iterator[Event] = iter(())
    return nothing, 0, 0, nothing


#: The batch of an empty queue.
_NOTHING: Final = _nothing()


def _batch_of(events: list[Event], messages: int, nbytes: int) -> _Batch:
    each = shared_iterator(events)
    return each, messages, nbytes, each


def _unpacked(batch: _Batch) -> _Batch:
    """If the batch is still a bundle (small messages that were sent as one), unpack it into an iterator from which
    readers can take events without the mutex. Return any other batch unchanged.
    """
    if type(batch[3]) is not ReceivedBundle:
        return batch
    events, left = batch[3].open()
    if not HAS_GIL:
        events = left = shared_iterator(events)
    return events, batch[1], batch[2], left


def _batches_of(items: list[Any]) -> list[_Batch]:
    """Divide the events from the protocol code into batches.

    Each bundle (small messages that were sent together) becomes one batch, and is unpacked only when it is read. Each
    run of other events becomes one batch, too.
    """
    batches: list[_Batch] = []
    between: list[Event] = []
    for item in items:
        if type(item) is not ReceivedBundle:
            between.append(item)
            continue
        if between:
            batches.append(_batch_of(between, *measure(between)))
            between = []
        weight = item.size_bytes + item.messages * MESSAGE_OVERHEAD_BYTES + item.frames * FRAME_OVERHEAD_BYTES
        batches.append((iter(item), item.messages, weight, item))
    if between:
        batches.append(_batch_of(between, *measure(between)))
    return batches


def _batches_with_slots(items: list[Any]) -> Iterator[_Batch]:
    for is_slot, run in groupby(items, lambda item: type(item) is Slot):
        alike = list(run)
        yield from ((_NOTHING[0], 0, 0, slot) for slot in alike) if is_slot else _batches_of(alike)


def _unread_of(batch: _Batch) -> list[Event | None]:
    """Return the unread events of a batch. This exhausts the batch's iterator, unless it is a durable message or a
    slot.
    """
    return [*batch[3].unread] if isinstance(batch[3], (DurableEvent, Slot)) else [*batch[0]]


def _may_be_dropped(event: Event) -> bool:
    return isinstance(event, (Whisper, Shout)) and not isinstance(event, UNDROPPABLE_TYPES)


class EventQueue:
    """A bounded queue of events, for any number of readers.

    The queue only signals its state, and ``Backpressure`` enforces the limits. When ``full`` is set, the node almost
    stops reading from the network. If that doesn't help, the node sets ``dropping``, and the queue drops messages.
    Until then it accepts messages beyond its limits, because they are already in memory.

    Args:
        limits: the limits of the node.
        on_free_space: called in the reader's thread when a full queue is half empty again.
        on_wait: called when a reader begins to wait without reading the socket itself; see ``inbox_reader.py``.
        on_relief: called in the reader's thread when ``has_backpressure`` becomes false.
    """

    own_name: str | None = None
    """The node's name, for detecting a peer with the same name. It is reset to None after ``on_namesake`` was called,
    so that there is only one warning.
    """
    on_namesake: Callable[[Enter], object]

    def __init__(
        self,
        limits: Limits,
        on_free_space: Callable[[], None],
        on_wait: Callable[[], None] = lambda: None,
        on_relief: Callable[[], None] = lambda: None,
    ) -> None:
        self.dropped = 0
        self.drops = Drops(threading.RLock())  # reentrant, because a signal handler may read events
        self.dropping = False
        self.drops_oldest = False
        """Whether to drop the oldest messages instead of new ones, when messages must be dropped."""
        self.full = False
        """Whether a limit is reached, not counting the reserve. This becomes false when the queue is half empty, just
        before ``on_capacity`` is called.
        """
        self.has_backpressure = False
        """Whether senders should slow down. This is set when half of a limit is in use, and cleared below a quarter."""
        self.leader: Waker | None = None
        """The callback that wakes the leader, the waiting thread that reads the socket itself; None if there is no
        leader.

        The leader clears this attribute without the mutex, so it may get a spurious wake-up. That is harmless: it just
        checks the queue once more.
        """
        self.mutex = threading.Lock()
        """Protects the queue. It is held while readers are woken."""
        self.handed: Whisper | None = None
        """A message that has bypassed the queue, and that the thread that received it will return; see
        ``hand_over``.
        """
        self.interceptor: Interceptor | None = None
        self.defect: BaseException | None = None
        self.flight_recorder: FlightRecorder | None = None
        """Recorder that also gets all events. None if the node has none."""
        self.held: HeldEvents | None = None
        """Events scheduled for delivery at a certain moment. None until the program uses the shared clock."""
        self.newest: Slots | None = None
        """The slots for conflated messages. None until the program first asks for only the newest messages."""
        self.on_gap: Callable[[Gap], object] = lambda gap: None
        """Called for a Gap event if the peer has sent us whispers or shouts before.

        Gaps from other peers aren't worth a warning: they probably concern only messages of services, which recover
        from losses by themselves.
        """
        self._senders: set[PeerId] = set()
        self.catch_up: Callable[[], None] = lambda: None
        """Reads the messages that are waiting in the sockets into this queue; see ``catching_up.py``."""
        self.confirmations = Confirmations()
        self._in_hand = self.confirmations.in_hand
        self._limits = limits
        self._max_bytes = limits.mailbox_bytes - limits.mailbox_bytes // _LIBZMQ_RESERVE_DIVISOR
        self._reserve = int(limits.mailbox_messages * limits.mailbox_reserve)
        self._reserve_bytes = int(limits.mailbox_bytes * limits.mailbox_reserve)
        self._on_free_space = on_free_space
        self._on_wait = on_wait
        self._on_relief = on_relief
        self._batches: deque[_Batch] = deque()
        self._current = _NOTHING
        self._compact_above_batches = _MIN_BATCHES_TO_COMPACT
        """When more than this many batches are waiting, outdated membership events are removed."""
        self._waiters: deque[Waker] = deque()
        self.has_descriptor = False
        """Whether the program has called ``fileno``. If so, it may be waiting for that descriptor at any time."""
        self._messages = 0
        self._bytes = 0
        self._batches_read = 0
        """Number of batches that were read completely."""
        self._closed = False
        self._signal: Signal | None = None

    # -- called by the node ------------------------------------------------------------------------------------------

    def put(self, items: list[Any]) -> None:
        """Add events in order. While ``dropping`` is set, messages beyond the limits are dropped and counted."""
        if self.held is not None:
            self._add_due(self.held)
        if self.interceptor is not None and not (items := self.interceptor.take(items)):
            return
        if self.newest is not None:
            self._put_newest(self.newest, items)
            return
        messages = nbytes = 0
        # ``measure``, inlined because a call would slow down each message
        for event in items:
            if type(event) in _ARRIVALS and event.name != self.own_name:
                continue
            if type(event) is Whisper or type(event) is Shout or isinstance(event, UNDROPPABLE_TYPES):
                messages += 1
                self._senders.add(event.peer)
                for frame in event.content:
                    nbytes += len(frame) + FRAME_OVERHEAD_BYTES
            elif type(event) is ReceivedBundle:
                self._put_bundles(items)
                return
            elif isinstance(event, LARGE):
                messages += 1
                nbytes += weight_of(event) - MESSAGE_OVERHEAD_BYTES
                self._senders.add(event.peer)
            else:
                self._note((event,))
        each = shared_iterator(items)
        nbytes += messages * MESSAGE_OVERHEAD_BYTES
        self._put((each, messages, nbytes, each))
        recorder = self.flight_recorder
        if recorder is not None:
            # In a flood, the flight recorder pauses, and only counts the messages that it skips. Update that count
            # directly, because a call of ``recorder.add`` would take twice as long.
            if messages == len(items) and recorder.driver.now < recorder.paused_until:
                recorder.skipped += messages
            else:
                recorder.add(items, messages, nbytes)

    def _note(self, items: Iterable[Any]) -> None:
        """Watch new events for two problems. Call ``on_gap`` if messages were lost from a peer that has sent us
        messages before, and call ``on_namesake`` for the first peer that enters with our own name.
        """
        for item in items:
            if isinstance(item, (ReceivedBundle, Whisper, Shout)):
                self._senders.add(item.peer)
            elif type(item) is Exit:
                self._senders.discard(item.peer)
            elif type(item) is Gap and item.peer in self._senders:
                self.on_gap(item)
            elif type(item) is Enter and item.name == self.own_name:
                self.own_name = None
                self.on_namesake(item)

    def _put_newest(self, newest: Slots, items: list[Any]) -> None:
        self._note(items)
        with self.mutex:
            rest = newest.sort_in(items)
        for batch in _batches_with_slots(rest):
            self._put(batch)
        if self.flight_recorder is not None:
            self.flight_recorder.add(items, *measure(items))

    def reapply_conflation(self) -> None:
        """Conflate the unread messages again, after the subscriptions in ``newest`` have changed. The caller holds
        the node's lock.
        """
        newest = self.newest
        assert newest is not None
        with self.mutex:
            self._take_back()
            emptied = {slot: newest.empty(slot) for *_, slot in self._batches if type(slot) is Slot}
            batches: deque[_Batch] = deque()
            for batch in self._batches:
                if isinstance(batch[0], DurableEvent):
                    batches.append(batch)
                else:
                    events = emptied[batch[3]] if type(batch[3]) is Slot else batch[0]
                    batches.extend(_batches_with_slots(newest.sort_in(events)))
            self._batches = batches
            self._messages = sum(batch[1] for batch in (self._current, *batches))
            self._bytes = sum(batch[2] for batch in (self._current, *batches))
            if batches:
                self._wake(len(batches))

    def skipped(self) -> Counter[str]:
        """Return, for each group, how many messages were replaced by newer ones before the program read them."""
        with self.mutex:
            return Counter() if self.newest is None else self.newest.skipped.copy()

    def hand_over(self, event: Whisper) -> None:
        """Deliver a single-frame whisper that was received by a thread that is itself waiting for the next event.

        Usually the queue is empty. The message then bypasses it, and the thread picks it up from ``handed``.
        """
        if (
            self._current is not _NOTHING
            or self._batches
            or self.handed is not None
            or self.held is not None
            or self.interceptor is not None
            or self.newest is not None
        ):
            self.put([event])
            return
        self.handed = event
        self._senders.add(event.peer)
        self._batches_read += 1
        recorder = self.flight_recorder
        # While the flight recorder is paused, it only counts messages. Update its count directly, which is faster than
        # calling ``recorder.add``.
        if recorder is not None:
            if recorder.driver.now < recorder.paused_until:
                recorder.skipped += 1
            else:
                recorder.add([event], 1, MESSAGE_OVERHEAD_BYTES + len(event.content[0]))

    def _put_bundles(self, items: list[Any]) -> None:
        self._note(items)
        if self.dropping:
            self._put_in_parts(expand(items))
            if self.flight_recorder is not None:
                self.flight_recorder.add(items, 0, 0)
            return
        messages = 0
        for batch in _batches_of(items):
            messages += batch[1]
            self._put(batch)
        if self.flight_recorder is not None:
            self.flight_recorder.add_bundles(items, messages)

    def _put_in_parts(self, events: list[Event]) -> None:
        """Add events in several small batches instead of one. A full queue drops whole batches, so with small ones it
        drops no more messages than necessary.
        """
        for at in range(0, len(events), self._limits.batch):
            part = events[at : at + self._limits.batch]
            self._put(_batch_of(part, *measure(part)))

    def _put(self, batch: _Batch) -> None:
        _, messages, nbytes, _ = batch
        if self.drops_oldest and messages and not self._fits(messages, nbytes):
            self._drop_oldest(messages, nbytes)
            if messages > 1 and not self._fits(messages, nbytes):
                batch = self._without_oldest(list(batch[0]))
                _, messages, nbytes, _ = batch
        if messages and (self.drops.newest or (self.dropping and not self._fits(messages, nbytes))):
            self._put_trimmed(list(batch[0]))
        else:
            self._append(batch)

    def put_durable(self, event: DurableWhisper | DurableShout, taken: Callable[[Event], object]) -> None:
        """Add a durable message in a batch of its own. When the program has processed it, ``taken`` is called to
        confirm the message.

        The ``interceptor``, which picks requests and replies out of the events, isn't called, because a durable message
        is never either.
        """
        if self.held is not None:
            self._add_due(self.held)
        if self.flight_recorder is not None:
            self.flight_recorder.add([event], 1, weight_of(event))
        durable_event = DurableEvent(self.confirmations.add(event, taken), self.confirmations)
        self._append((durable_event, 1, weight_of(event), durable_event))

    def hold(self, moment: float, event: Event) -> None:
        """Schedule an event for delivery at ``moment``, a time on the cluster's shared clock. The caller must then
        call ``release`` regularly.
        """
        assert self.held is not None
        for item in [event] if self.interceptor is None else self.interceptor.take([event]):
            self.held.add(moment, item)
        # Wake all waiting readers, so that they shorten their timeouts to this moment.
        with self.mutex:
            self._wake_readers(len(self._waiters) + 1)

    def release(self) -> float:
        """Move scheduled events that are due into the queue. Returns the number of seconds until the next call is
        needed.

        A thread that is waiting for events does this by itself. This method covers programs that aren't reading at the
        moment, or that wait for the queue's file descriptor.
        """
        if self.held is None:
            return float("inf")
        self._add_due(self.held)
        max_wait = self.held.max_wait()
        if self._signal is not None:
            if max_wait:
                return max_wait
            # A scheduled event is due within milliseconds, so make the queue's file descriptor readable now. The
            # program then calls ``get_nowait``, which sleeps for the remaining time, and returns the event at the exact
            # moment.
            with self.mutex:
                self._signal.set()
        return self.held.left() + _RELEASE_DELAY

    def _add_due(self, held: HeldEvents) -> None:
        due = held.take()
        if due:
            self._put(_batch_of(due, *measure(due)))

    def _append(self, batch: _Batch) -> None:
        _, messages, nbytes, left = batch
        with self.mutex:
            if not messages and len(self._batches) > self._compact_above_batches:
                self._remove_outdated()
            self._messages += messages
            self._bytes += nbytes
            if self._batches or operator.length_hint(self._current[3]):
                self._batches.append(batch)
            # No other event is waiting, so make this the current batch. Readers take events from the current batch
            # without the mutex, in 0.2 us instead of 0.9 us each.
            else:
                _, read, read_bytes, _ = self._current
                self._messages -= read
                self._bytes -= read_bytes
                self._current = _unpacked(batch) if type(left) is ReceivedBundle else batch
            if messages and not self._fits(1 + self._limits.mailbox_messages // 2, self._max_bytes // 2):
                self.has_backpressure = True
                self.full = self.full or not self._fits(1 + self._reserve, 1 + self._reserve_bytes)
            if self.leader is not None or self._waiters or self._signal is not None:
                self._wake(operator.length_hint(left))

    def _remove_outdated(self) -> None:
        """Remove membership events that later ones have made obsolete, so that the queue stays bounded even if the
        program never reads. Call this under the mutex.
        """
        contents = list(map(_unread_of, self._batches))
        remove_outdated(contents)
        kept: deque[_Batch] = deque()
        for batch, content in zip(self._batches, contents, strict=True):
            if isinstance(batch[0], DurableEvent) or (content and type(batch[3]) is Slot):
                kept.append(batch)
            elif events := [event for event in content if event is not None]:
                kept.append(_batch_of(events, *batch[1:3]))
        self._batches = kept
        self._compact_above_batches = max(_MIN_BATCHES_TO_COMPACT, 2 * len(self._batches))

    def finish(self) -> None:
        """Confirm the durable message that the calling thread or task has read last."""
        if self.confirmations.in_hand:
            self.confirmations.finish()

    def _fits(self, messages: int, nbytes: int) -> bool:
        return self._messages + messages <= self._limits.mailbox_messages and self._bytes + nbytes <= self._max_bytes

    @property
    def read_marker(self) -> tuple[int, int]:
        """A marker of the read position. Comparing two values shows whether the program has read an event
        in between.
        """
        return self._batches_read, operator.length_hint(self._current[3])

    def note_progress(self) -> None:
        """Count the program as reading, because it has taken an event from a buffer behind this queue."""
        with self.mutex:
            self._batches_read += 1

    @property
    def was_read(self) -> bool:
        return self._batches_read > 0

    @property
    def reserve_used(self) -> float:
        """How much of the reserve is in use. The reserve holds the messages that arrive after the queue has become
        ``full``.

        The result is 0 if the reserve is empty, 1 if it is full, and more than 1 if the queue has exceeded it.
        """
        messages = self._messages - (self._limits.mailbox_messages - self._reserve)
        nbytes = self._bytes - (self._max_bytes - self._reserve_bytes)
        return max(0.0, messages / max(1, self._reserve), nbytes / max(1, self._reserve_bytes))

    def _drop_oldest(self, messages: int, nbytes: int) -> None:
        """Drop the oldest messages until there is room for ``messages`` new ones with ``nbytes`` in total. Reliable and
        durable messages are kept.
        """
        with self.mutex:
            self._take_back()
            passed: list[_Batch] = []
            while self._batches and not self._fits(messages, nbytes):
                batch = self._batches.popleft()
                passed += self._without_data(batch) if batch[1] else (batch,)
            self._batches.extendleft(reversed(passed))

    def _without_oldest(self, events: list[Event]) -> _Batch:
        """Make space for a list of new events that is too large for the queue even without older messages.

        The oldest of the new events are added to the queue, and their messages are dropped from there like any old
        ones. Returns the remaining events as a batch, which the caller adds.
        """
        messages, nbytes = measure(events)
        surplus = 0
        while messages > 1 and not self._fits(messages, nbytes):
            if isinstance(event := events[surplus], (Whisper, Shout)):
                messages, nbytes = messages - 1, nbytes - weight_of(event)
            surplus += 1
        self._append(_batch_of(events[:surplus], *measure(events[:surplus])))
        self._drop_oldest(messages, nbytes)
        return _batch_of(events[surplus:], messages, nbytes)

    def _take_back(self) -> None:
        """Move the unread events of the batch that is being read back to the front of the queue, as a new batch. A
        reader that still iterates over the old batch finds it exhausted, and continues with the new one.
        """
        events, messages, nbytes, _ = self._current
        if isinstance(events, DurableEvent):
            return
        if type(self._current[3]) is Slot:
            self._batches.appendleft(self._current)
        self._current = _NOTHING
        left = list(events)
        data = [event for event in left if isinstance(event, (Whisper, Shout))]
        size = sum(map(weight_of, data))
        self._messages += len(data) - messages
        self._bytes += size - nbytes
        if left:
            self._batches.appendleft(_batch_of(left, len(data), size))

    def _without_data(self, batch: _Batch) -> Iterator[_Batch]:
        """Drop the best-effort messages of a batch. Yields batches with Gap events in their place, and with the other
        events.
        """
        events, messages, nbytes, _ = batch
        if isinstance(events, DurableEvent):
            yield batch
            return
        self._messages -= messages
        self._bytes -= nbytes
        for is_dropped, run in groupby(events, _may_be_dropped):
            alike: list[Any] = list(run)
            if is_dropped:
                self.dropped += len(alike)
                gaps = (self.drops.add(event, self.drops.oldest) for event in alike)
                yield from ((gap, 0, 0, gap) for gap in gaps if gap is not None)
                continue
            data = [event for event in alike if isinstance(event, UNDROPPABLE_TYPES)]
            size = sum(map(weight_of, data))
            self._messages += len(data)
            self._bytes += size
            yield _batch_of(alike, len(data), size)

    def _put_trimmed(self, events: list[Event]) -> None:
        """Add events. While ``dropping`` is set, best-effort messages that don't fit are replaced by a Gap event."""
        kept: list[Event] = []
        messages = nbytes = 0
        for event in events:
            if isinstance(event, (Whisper, Shout)):
                size = weight_of(event)
                if (
                    self.dropping
                    and type(event) not in UNDROPPABLE_TYPES
                    and not self._fits(messages + 1, nbytes + size)
                ):
                    self.dropped += 1
                    if (gap := self.drops.add(event, self.drops.newest)) is not None:
                        if kept:
                            self._append(_batch_of(kept, messages, nbytes))
                        self._append((gap, 0, 0, gap))
                        kept, messages, nbytes = [], 0, 0
                    continue
                self.drops.on_accepted(event.peer)
                messages += 1
                nbytes += size
            kept.append(event)
        if kept:
            self._append(_batch_of(kept, messages, nbytes))

    def close(self, defect: BaseException | None = None) -> None:
        """Accept no more events. The program still gets the events that are in the queue.

        Durable messages are removed. They could not be confirmed any more, so they stay on the sender's disk.
        """
        if self.held is not None:
            self._add_due(self.held)
        with self.mutex:
            self._closed = True
            batches, self._batches = self._batches, deque()
            for batch in batches:
                if isinstance(batch[0], DurableEvent):
                    self._messages -= batch[1]
                    self._bytes -= batch[2]
                else:
                    self._batches.append(batch)
            if isinstance(self._current[0], DurableEvent):
                self._current[0].withdraw()
            self.defect = self.defect or defect
            self._wake(len(self._waiters) + 1)
        self.confirmations.close()

    # -- called by the program ---------------------------------------------------------------------------------------

    def get_nowait(self) -> Event:
        """Return the next event. Raises Empty if there is none, and Closed after the last event of a stopped node."""
        event = self.poll()
        if event is None:
            raise Empty
        return event

    def poll(self) -> Event | None:
        """Return the next event, or None if the queue is empty. Raises Closed after the last event of a stopped node.

        We return None instead of raising Empty, because the exception would add 10 us to each round trip. If a
        scheduled event is due within 4 ms, this method waits for it.
        """
        if self._in_hand:
            self.confirmations.finish()
            if (abandoned := self.confirmations.take_abandoned()) is not None:
                return abandoned
        if self.newest is not None:
            return self._poll_newest(self.newest)
        while True:
            batch = self._current
            for event in batch[0]:
                return event
            if batch is _NOTHING and not self._batches and self.held is None and not self._closed:
                return None
            # Check for conflation again, because another thread may have turned it on during this call. The current
            # batch could then be a Slot with a sender's newest message. A Slot looks empty to the loop above, so
            # advancing to the next batch would skip that message.
            if self.newest is not None:
                return self._poll_newest(self.newest)  # type: ignore[unreachable]
            if not self._advance(batch):
                return None if self.held is None else self._await_held(self.held)

    def _await_held(self, held: HeldEvents) -> Event | None:
        event = held.wait()
        if event is None or not self._has_events():
            return event
        # Other events have arrived while we slept until the scheduled event was due. They come first, so queue the
        # scheduled event behind them.
        self._append(_batch_of([event], *measure([event])))
        return self.poll()

    def _poll_newest(self, newest: Slots) -> Event | None:
        """The variant of ``poll`` for a queue with conflation, in which a slot holds the newest message of a sender."""
        if newest.is_used and not newest.has_waited and not self._has_events():
            self.catch_up()
        while True:
            batch = self._current
            event = next(batch[0], None)
            if type(slot := batch[3]) is Slot and slot.unread:
                self.catch_up()
                with self.mutex:
                    event = newest.take(slot, is_last=self._closed)
            if event is not None or not self._advance(batch):
                break
        if event is None and self.held is not None:
            event = self._await_held(self.held)
        newest.on_poll(is_empty=event is None)
        return event

    def at_hand(self) -> Iterator[Event]:
        """Return an iterator over the remaining events that arrived together with the one that was read last."""
        if self._in_hand:
            self.confirmations.finish()
        return self._current[0]

    def _advance(self, finished: _Batch) -> bool:
        """Replace the exhausted batch ``finished`` by the next one. Returns False if the queue is empty.

        Several readers may find the same batch exhausted. Only the first one advances; the others just return True.
        """
        with self.mutex:
            if self._current is not finished:
                return True
            _, messages, nbytes, _ = finished
            self._batches_read += 1
            self._messages -= messages
            self._bytes -= nbytes
            has_free_space = self.full and self._fits(self._limits.mailbox_messages // 2, self._max_bytes // 2)
            if has_free_space:
                self.full = False
            relief = False
            if self.has_backpressure and self._fits(self._limits.mailbox_messages * 3 // 4, self._max_bytes * 3 // 4):
                self.has_backpressure, relief = False, True
            has_more = bool(self._batches)
            if has_more:
                self._current = _unpacked(self._batches[0])
                # Remove the batch from ``_batches`` only after assigning it to ``_current``. ``poll`` checks both
                # attributes without the mutex, and in the opposite order it could find the batch in neither and report
                # an empty queue.
                self._batches.popleft()
            else:
                self._current = _NOTHING
                if self._signal is not None and not self._closed:
                    self._signal.clear()
        if relief:
            self._on_relief()
        if has_free_space:
            self._on_free_space()
        if self._closed and not has_more:
            raise Closed(self.defect)
        return has_more

    def get(self, timeout: float | None = None) -> Event:
        """Wait for the next event, and return it. Raises Empty after ``timeout`` seconds, and Closed after the last
        event of a stopped node. With None, there is no time limit.
        """
        try:
            return self.get_nowait()
        except Empty:
            pass
        deadline = deadline_of(time.monotonic, timeout)
        while True:
            parker = ThreadParker()
            if self.park(parker.wake):
                woken = False
                try:
                    woken = parker.park(
                        self.poll_timeout(None if deadline is None else max(0.0, deadline - time.monotonic()))
                    )
                finally:
                    if not woken:
                        self.unpark(parker.wake)
            try:
                return self.get_nowait()
            except Empty:
                if deadline is not None and not time.monotonic() < deadline:
                    raise

    def poll_timeout(self, timeout: float | None) -> float | None:
        """Return how many seconds a reader may block: ``timeout`` (None means no limit), or less if a scheduled event
        is due earlier.
        """
        if self.held is None or (max_wait := self.held.max_wait()) == float("inf"):
            return timeout
        return max_wait if timeout is None else min(timeout, max_wait)

    def park(self, waker: Waker) -> bool:
        """Arrange that ``waker`` is called once when there is an event. If an event is already there, return False, and
        do not call ``waker``.
        """
        with self.mutex:
            if self._has_events() or self._closed:
                return False
            self._waiters.append(waker)
        self._on_wait()
        return True

    def park_leader(self, waker: Waker) -> bool:
        """Register ``waker`` for the leader, the thread that reads the socket itself. Returns False if an event is
        waiting.

        No wake-up is lost although we don't take the mutex. We set ``leader`` and then check for events, while
        producers add an event and then check ``leader``. So at least one side sees the other.
        """
        self.leader = waker
        # ``_has_events`` is comparatively slow, so call it only if there is any batch. Usually there is none.
        if self._closed or ((self._batches or self._current is not _NOTHING) and self._has_events()):
            self.leader = None
            return False
        return True

    def unpark_leader(self, waker: Waker) -> None:
        """Undo ``park_leader``, unless another reader is the leader by now."""
        if self.leader == waker:
            self.leader = None

    def wake_next_reader(self) -> None:
        """Wake another reader if events are waiting. A reader calls this when it gives up, for example on a timeout,
        because it may have consumed the wake-up for these events.
        """
        with self.mutex:
            if self._has_events():
                self._wake(1)

    @property
    def is_waited_for(self) -> bool:
        """Whether a reader waits for events, or may be waiting for the file descriptor of this queue."""
        return bool(self._waiters) or self._signal is not None

    def _has_events(self) -> bool:
        """Whether any event is unread, including the rest of the current batch. Call this under the mutex."""
        return bool(self._batches) or operator.length_hint(self._current[3]) > 0

    def unpark(self, waker: Waker) -> None:
        """Undo ``park``. If ``waker`` was already called, wake the next reader instead, so that the wake-up isn't
        lost.
        """
        with self.mutex:
            try:
                self._waiters.remove(waker)
            except ValueError:
                if self._has_events():
                    self._wake(1)

    def _wake(self, readers: int) -> None:
        """Wake up to ``readers`` waiting readers, and programs that watch the file descriptor. Call this under the
        mutex.
        """
        self._wake_readers(readers)
        if self._signal is not None:
            self._signal.set()

    def _wake_readers(self, readers: int) -> None:
        leader, self.leader = self.leader, None
        if leader is not None:
            readers -= 1
            leader()
        while self._waiters and readers > 0:
            readers -= 1
            self._waiters.popleft()()

    def fileno(self) -> int:
        """Return a file descriptor that is readable while there are events, for ``select``, ``poll`` and event
        loops.
        """
        with self.mutex:
            if self._signal is None:
                self._signal = Signal()
                self.has_descriptor = True
                if self._has_events() or self._closed:
                    self._signal.set()
            descriptor = self._signal.fileno()
        self._on_wait()
        return descriptor

    def abandon(self) -> None:
        """In a forked child process, close the queue. The file descriptor is left alone, because the parent process
        uses it.
        """
        self.mutex = threading.Lock()  # before the fork, another thread may have held the lock
        self._signal = self.held = self.newest = None
        self.confirmations = Confirmations()
        self._in_hand = self.confirmations.in_hand
        self.drops = Drops(threading.RLock())
        self.has_descriptor = False
        self._batches.clear()
        self._current = _NOTHING
        self._waiters.clear()
        self._closed = True
        self.defect = ForkedNodeError("recv")

    def __len__(self) -> int:
        """The approximate number of messages that wait for the program."""
        return self._messages + len(self.newest or ())
