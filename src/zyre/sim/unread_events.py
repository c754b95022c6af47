"""The queue of events between a simulated node and its program. It has the limits of the real queue, and readers wait
in virtual time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import nullcontext
from typing import Final

from zyre.config import Limits
from zyre.core.host import Closed, Empty, Interceptor, Parker, Waker
from zyre.core.messaging.drops import Drops, OpenGap
from zyre.core.newest.slots import Slot, Slots
from zyre.errors import UsageError
from zyre.events import DurableShout, DurableWhisper, Event, ReliableShout, ReliableWhisper, Shout, Whisper
from zyre.identity import PeerId
from zyre.support.system.confirmations import Confirmations

__all__ = ["SimEventQueue"]


_DURABLE: Final = (DurableWhisper, DurableShout)
_KEPT: Final = (ReliableWhisper, ReliableShout, *_DURABLE)
_DATA: Final = frozenset((Whisper, Shout, *_KEPT))


class SimEventQueue:
    """The events that a simulated node's program has not read yet."""

    __slots__ = (
        "_closed",
        "_data",
        "_defect",
        "_events",
        "confirmations",
        "_limits",
        "_new_parker",
        "_now",
        "_size_bytes",
        "_on_backpressure",
        "_on_taken",
        "_wakers",
        "dropped",
        "drops",
        "interceptor",
        "newest",
        "has_backpressure",
        "is_full",
        "read",
        "sheds_oldest",
    )

    def __init__(
        self,
        limits: Limits,
        now: Callable[[], float],
        new_parker: Callable[[], Parker],
        on_backpressure: Callable[[], None],
        on_taken: Callable[[DurableWhisper | DurableShout], None] = lambda event: None,
    ) -> None:
        self._on_taken = on_taken
        self.confirmations = Confirmations()
        self.dropped = 0
        self.drops = Drops(nullcontext())
        self.interceptor: Interceptor | None = None
        self.newest: Slots | None = None
        self.has_backpressure = self.is_full = False
        self.read = 0
        """Number of events that the program has read."""
        self.sheds_oldest = False
        """Whether a full queue drops its oldest message instead of the new one."""
        self._on_backpressure = on_backpressure
        self._limits = limits
        self._now = now
        self._new_parker = new_parker
        self._events: deque[Event | Slot | OpenGap] = deque()
        self._data = 0
        self._size_bytes = 0
        self._wakers: deque[Waker] = deque()
        self._closed = False
        self._defect: BaseException | None = None

    def put(self, events: list[Event]) -> None:
        """Add events to the queue. If the queue is full, best-effort messages are dropped and reported by a Gap event.
        All other events are added regardless of the limit.
        """
        if self.interceptor is not None:
            events = self.interceptor.take(events)
        if self.newest is not None:
            events = self.newest.sort_in(events)
        if _DATA.isdisjoint(map(type, events)):
            self._events.extend(events)
            events = []
        for event in events:
            if type(event) in _DATA and isinstance(event, (Whisper, Shout)):
                octets = sum(map(len, event.content))
                full = (
                    self._data >= self._limits.mailbox_messages
                    or self._size_bytes + octets > self._limits.mailbox_bytes
                )
                if full and type(event) not in _KEPT and not (self.sheds_oldest and self._drop_oldest()):
                    self._drop(event, self.drops.newest, len(self._events))
                    continue
                self.drops.on_accepted(event.peer)
                self._data += 1
                self._size_bytes += octets
            self._events.append(event)
        if self._data and not self.has_backpressure and self._is_over(2):
            self.has_backpressure = True
            self._on_backpressure()
        if self.has_backpressure and not self.is_full and self._is_over(1 / (1 - self._limits.mailbox_reserve)):
            self.is_full = True
            self._on_backpressure()
        if self._wakers:
            for _ in range(min(len(self._wakers), len(self._events))):
                self._wakers.popleft()()

    def sort_again(self, newest: Slots) -> None:
        """Apply the program's conflating subscriptions, which are in ``newest``, to the messages that are already
        queued. Such a subscription keeps only the newest unread message.
        """
        unread: list[Event] = []
        for item in self._events:
            unread += newest.empty(item) if isinstance(item, Slot) else item if isinstance(item, OpenGap) else [item]
        self._events = deque(newest.sort_in(unread))
        messages = [event for event in self._events if isinstance(event, (Whisper, Shout))]
        self._data, self._size_bytes = len(messages), sum(len(frame) for event in messages for frame in event.content)
        self._check_relief()

    def _check_relief(self) -> None:
        if self.has_backpressure and not self._is_over(4):
            self.has_backpressure = self.is_full = False
            self._on_backpressure()

    def _drop(self, event: Whisper | Shout, gaps: dict[PeerId, OpenGap], position: int) -> None:
        self.dropped += 1
        if (gap := self.drops.add(event, gaps)) is not None:
            self._events.insert(position, gap)

    def _drop_oldest(self) -> bool:
        for position, event in enumerate(self._events):
            if type(event) is Whisper or type(event) is Shout:
                del self._events[position]
                self._drop(event, self.drops.oldest, position)
                self._data -= 1
                self._size_bytes -= sum(map(len, event.content))
                return True
        return False

    def close(self, defect: BaseException | None = None) -> None:
        """Accept no more events, and wake all waiting readers. ``defect`` becomes the cause of the Closed exception
        that readers get.

        Unread durable messages are removed, because their senders will retransmit them to the node's next process.
        """
        self._closed = True
        self.confirmations.close()
        self._defect = self._defect or defect
        self._events = deque(event for event in self._events if not isinstance(event, _DURABLE))
        while self._wakers:
            self._wakers.popleft()()

    def get_nowait(self) -> Event:
        """The next event. Raises Empty if there is none, and Closed after the last event of a node that has ended."""
        event = self.poll()
        if event is None:
            raise Empty
        return event

    def poll(self) -> Event | None:
        """The next event, or None if there is none. Raises Closed after the last event of a node that has ended."""
        if self.confirmations.in_hand:
            self.confirmations.finish()
            if (abandoned := self.confirmations.take_abandoned()) is not None:
                return abandoned
        event = None
        while event is None and self._events:
            event = self._take(self._events.popleft())
        if self.newest is not None:
            self.newest.on_poll(is_empty=event is None)
        if event is None and self._closed:
            raise Closed(self._defect)
        return event

    def _take(self, event: Event | Slot | OpenGap) -> Event | None:
        self.read += 1
        if isinstance(event, OpenGap):
            return next(event)
        if isinstance(event, Slot):
            assert self.newest is not None
            return self.newest.take(event, is_last=self._closed)
        if isinstance(event, _DURABLE):
            self.confirmations.hand_out(self.confirmations.add(event, self._on_taken))
        if type(event) in _DATA and isinstance(event, (Whisper, Shout)):
            self._data -= 1
            self._size_bytes -= sum(map(len, event.content))
            self._check_relief()
        return event

    def note_progress(self) -> None:
        """Count the program as reading."""
        self.read += 1

    @property
    def was_read(self) -> bool:
        return self.read > 0

    def at_hand(self) -> Iterator[Event]:
        """Always empty: a simulated program reads each event with a call of its own, never in batches."""
        return iter(())

    def finish(self) -> None:
        """Confirm the durable message that the calling thread or task has read last."""
        if self.confirmations.in_hand:
            self.confirmations.finish()

    def _is_over(self, part: float) -> bool:
        """Whether the queue is filled to more than 1/``part`` of its limits."""
        return self._data * part > self._limits.mailbox_messages or self._size_bytes * part > self._limits.mailbox_bytes

    def get(self, timeout: float | None = None) -> Event:
        """Wait for the next event, in virtual time. Raises Empty after ``timeout`` seconds, and Closed if the node has
        ended.
        """
        end = float("inf") if timeout is None else self._now() + timeout
        while True:
            try:
                return self.get_nowait()
            except Empty:
                if not self._now() < end:
                    raise
            parker = self._new_parker()
            if self.park(parker.wake):
                try:
                    parker.park(None if timeout is None else end - self._now())
                finally:
                    self.unpark(parker.wake)

    def park(self, waker: Waker) -> bool:
        """Call ``waker`` once when an event arrives. Returns False if an event is already waiting, or if the queue is
        closed.
        """
        if self._events or self._closed:
            return False
        self._wakers.append(waker)
        return True

    def poll_timeout(self, timeout: float | None) -> float | None:
        """Return ``timeout`` unchanged. The real queue shortens the timeout if it is holding back an event that becomes
        due earlier, but the simulated queue never holds events back.
        """
        return timeout

    def unpark(self, waker: Waker) -> None:
        if waker in self._wakers:
            self._wakers.remove(waker)

    def fileno(self) -> int:
        """Raise UsageError: a simulated node has no file descriptor."""
        raise UsageError("a simulated node has no descriptor: use recv, iteration or streams in a simulation")

    def __len__(self) -> int:
        return self._data + len(self.newest or ())
