"""The shared memory into which a node writes. All methods are called with the node's lock held.

The pool is a slab allocator: each segment is divided into slots of one size. A segment also serves only one set of
peers (its *audience*), so no peer can read frames that weren't meant for it. A slot is reused when the last local view
of it is gone; each connection holds such a view until its peer has returned the slot.
"""

from __future__ import annotations

import weakref
from collections import deque
from collections.abc import Callable, Sequence
from itertools import count
from typing import Any, Final, NamedTuple, Protocol, TypeAlias

from zyre.engine import clock
from zyre.engine.direct.streams import Buffer
from zyre.engine.memory.reuse import ROTATION_BYTES, Reuse
from zyre.engine.memory.segments import Descriptor, create_segment, slot_type
from zyre.wire.direct_stream import MAX_SEGMENTS

__all__ = ["Audience", "Pool", "Segment", "Slot", "slot_of"]

#: Maximum size of a segment with several slots. It is kept small, because a view of one slot keeps the whole segment in
#: memory.
_MAX_SEGMENT_BYTES: Final = 4 << 20
#: Frames that are less than this many seconds apart count as a flood, which may rotate through many slots; see
#: ``reuse.py``. Slower streams always reuse the slot that was freed last.
_MAX_FLOOD_GAP_SECONDS: Final = 0.003
#: When the pool is full, it evicts segments that haven't been written for this many seconds. Creating a segment costs
#: as much as sending several frames through the socket, so active streams must not evict each other.
_MIN_IDLE_SECONDS_TO_EVICT: Final = 1.0


class Receiver(Protocol):
    def forget(self, segment: Segment) -> None:
        """Notify the peer that we will send no more frames in a segment, so that it can unmap the segment."""


Audience: TypeAlias = tuple[Receiver, ...]


class SizeClass:
    """A size class of the allocator: all slots of one size for one set of peers."""

    def __init__(self, audience: Audience, slot_size: int) -> None:
        self.audience = audience
        self.slot_size = slot_size
        self.slots = 0
        self.free: deque[Slot] = deque()
        """The slot that was freed last is at the right end."""
        self.reuse = Reuse()
        self.written_at = -_MAX_FLOOD_GAP_SECONDS


class Segment:
    """One block of shared memory, divided into ``slots`` slots. The constructor raises OSError if the system refuses
    it.
    """

    def __init__(self, number: int, size_class: SizeClass, slots: int) -> None:
        self.number, self.slots, self.slot_size = number, slots, size_class.slot_size
        self.memory, descriptor = create_segment(slots * size_class.slot_size)
        self.size_class: SizeClass | None = size_class
        """None after the segment was retired."""
        self.descriptors: dict[Receiver, Descriptor] = dict.fromkeys(size_class.audience, descriptor)
        """The segment's file descriptor, for each peer to which it still has to be sent."""
        self.written_at = clock.now()


class Slot(NamedTuple):
    """The place of one frame."""

    segment: Segment
    number: int


def slot_of(frame: Buffer) -> Slot | None:
    """Return the slot that holds ``frame`` if the frame is a result of ``Pool.write``. For any other frame, including
    a slice of such a result, return None.
    """
    if type(frame) is memoryview:
        slot: Slot | None
        slot, size = getattr(frame.obj, "written", (None, 0))
        if size == len(frame):
            return slot
    return None


def _slot_size(size: int) -> int:
    """Round a size up by at most a quarter, so that frames of similar sizes use the same slots."""
    step = 1 << (size.bit_length() - 3)
    return -(-size // step) * step


class Pool:
    """Allocates slots from segments of at most ``limit`` bytes in total. ``on_growth`` is called for each new
    segment.
    """

    def __init__(self, limit: int, on_growth: Callable[[], object]) -> None:
        self.segments: dict[int, Segment] = {}
        self._limit = limit
        self._on_growth = on_growth
        self._numbers = count(1)
        self._size_classes: dict[tuple[Audience, int], SizeClass] = {}
        self._mapped: weakref.WeakSet[Segment] = weakref.WeakSet()
        """All segments that still take memory. This includes retired ones that unacknowledged messages
        still refer to.
        """
        self._used: dict[weakref.ref[Any], Slot] = {}
        self._unused: deque[weakref.ref[Any]] = deque()
        """Weak references to slots that have lost their last view. Their callback is ``deque.append``, which runs no
        Python code, and so is safe in any thread.
        """

    def write(self, audience: Audience, parts: Sequence[Buffer], min_slot_bytes: int) -> memoryview | None:
        """Concatenate ``parts`` in a slot of at least ``min_slot_bytes``, and return a read-only view of the result.

        Returns None if the pool has reached its limit. Raises OSError.
        """
        self._collect()
        key, size, now = (audience, _slot_size(min_slot_bytes)), sum(map(len, parts)), clock.now()
        size_class = self._size_classes.get(key) or SizeClass(*key)
        slot = self._take(size_class, now)
        if slot is None:
            return None
        segment = slot.segment
        memory, offset = segment.memory, slot.number * segment.slot_size
        holder = slot_type(segment.slot_size).from_buffer(memory, offset)
        holder.written = slot, size
        self._used[weakref.ref(holder, self._unused.append)] = slot
        memory.seek(offset)
        began = clock.now()
        for part in parts:
            memory.write(part)
        size_class.written_at = segment.written_at = clock.now()
        size_class.reuse.note(size, size_class.written_at - began)
        return memoryview(holder).cast("B")[:size].toreadonly()

    def _collect(self) -> None:
        while self._unused:
            slot = self._used.pop(self._unused.popleft(), None)
            if slot is not None and (size_class := slot.segment.size_class) is not None:
                size_class.free.append(slot)

    def _take(self, size_class: SizeClass, now: float) -> Slot | None:
        if not size_class.free:
            if not self._grow(size_class, self._limit):
                self.retire_older(now - _MIN_IDLE_SECONDS_TO_EVICT)
                self._grow(size_class, self._limit)
        elif not size_class.reuse.rotates or now > size_class.written_at + _MAX_FLOOD_GAP_SECONDS:
            # Reuse the most recently freed slot (LIFO). Segments that we don't need then stay unused, and are released
            # after a while.
            return size_class.free.pop()
        elif size_class.slots * size_class.slot_size < ROTATION_BYTES:
            self._grow(size_class, self._limit // 2)
        return size_class.free.popleft() if size_class.free else None

    def _grow(self, size_class: SizeClass, limit: int) -> bool:
        """Add a segment to a size class, unless the pool would exceed ``limit`` bytes. Returns whether one was added.

        Each new segment doubles the number of slots in the class, until segments reach ``_MAX_SEGMENT_BYTES``.
        """
        free_bytes = limit - sum(len(segment.memory) for segment in self._mapped)
        if free_bytes < size_class.slot_size or len(self.segments) >= MAX_SEGMENTS:
            return False
        slots = max(1, min(size_class.slots, min(free_bytes, _MAX_SEGMENT_BYTES) // size_class.slot_size))
        segment = Segment(next(self._numbers), size_class, slots)
        self.segments[segment.number] = segment
        self._mapped.add(segment)
        self._size_classes[size_class.audience, size_class.slot_size] = size_class
        size_class.slots += slots
        size_class.free.extendleft(Slot(segment, index) for index in range(slots))
        self._on_growth()
        return True

    def retire(self, segment: Segment) -> None:
        """Never write into a segment again. The system frees it when no process has a view of it any more."""
        size_class, segment.size_class = segment.size_class, None
        if size_class is None:
            return
        self.segments.pop(segment.number, None)
        size_class.slots -= segment.slots
        size_class.free = deque(slot for slot in size_class.free if slot.segment is not segment)
        if not size_class.slots:
            del self._size_classes[size_class.audience, size_class.slot_size]
        self._used = {use: slot for use, slot in self._used.items() if slot.segment is not segment}
        for receiver in size_class.audience:
            if segment.descriptors.pop(receiver, None) is None:
                receiver.forget(segment)

    def retire_older(self, moment: float) -> None:
        """Retire the segments that were last written before ``moment``."""
        for segment in tuple(self.segments.values()):
            if segment.written_at < moment:
                self.retire(segment)

    def retire_for(self, receiver: Receiver) -> None:
        """Retire the segments of a peer after its connection has ended. We can't reuse their slots, because the peer's
        program may still hold views of them.
        """
        for segment in tuple(self.segments.values()):
            if segment.size_class is not None and receiver in segment.size_class.audience:
                self.retire(segment)
