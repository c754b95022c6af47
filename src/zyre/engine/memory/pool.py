"""The shared memory into which a node writes. All methods are called with the node's lock held.

Each segment serves one *audience*, a set of peers, so no peer can read frames that were not meant for it. A slot is
written again when the last view of it is gone. A connection keeps such a view until its peer has returned the slot."""

from __future__ import annotations

import weakref
from collections import deque
from collections.abc import Callable, Sequence
from itertools import count
from typing import Any, Final, Protocol, TypeAlias

from zyre.engine import clock
from zyre.engine.direct.streams import Buffer
from zyre.engine.memory.reuse import ROTATION, Reuse
from zyre.engine.memory.segments import Descriptor, create_segment, slot_type
from zyre.support.light.tuples import NamedTuple
from zyre.wire.direct_stream import MOST_SEGMENTS

__all__ = ["Audience", "Pool", "Segment", "Slot", "slot_of"]

#: Largest size in bytes of a segment with several slots. A view of one slot keeps the whole segment in memory.
_SEGMENT: Final = 4 << 20
#: Frames count as a flood if less than this number of seconds lies between them. Slower streams use few slots.
_FLOOD: Final = 0.003
#: A full pool gives up segments that were not written for this number of seconds. A new segment costs as much as
#: several frames through the socket, so running streams must not take memory from each other.
_PAUSED: Final = 1.0


class Receiver(Protocol):
    def forget(self, segment: Segment) -> None:
        """Tell the peer that no more frames are sent in a segment."""


Audience: TypeAlias = tuple[Receiver, ...]


class Shelf:
    """The slots of one size for one audience."""

    def __init__(self, audience: Audience, slot_size: int) -> None:
        self.audience = audience
        self.slot_size = slot_size
        self.slots = 0
        self.free: deque[Slot] = deque()
        """The slot that was freed last is at the right end."""
        self.reuse = Reuse()
        self.written_at = -_FLOOD


class Segment:
    """Memory for ``slots`` frames. Raises OSError."""

    def __init__(self, number: int, shelf: Shelf, slots: int) -> None:
        self.number, self.slots, self.slot_size = number, slots, shelf.slot_size
        self.memory, descriptor = create_segment(slots * shelf.slot_size)
        self.shelf: Shelf | None = shelf
        """None after the segment was retired."""
        self.descriptors: dict[Receiver, Descriptor] = dict.fromkeys(shelf.audience, descriptor)
        """The descriptor, for each member of the audience that has not got it yet."""
        self.written_at = clock.now()


class Slot(NamedTuple):
    """The place of one frame."""

    segment: Segment
    number: int


def slot_of(frame: Buffer) -> Slot | None:
    """The slot of a frame that ``Pool.write`` has returned. None for all other frames, and for parts of such a
    frame."""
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
    """Segments of at most ``limit`` bytes in total. ``on_growth`` is called after one was created."""

    def __init__(self, limit: int, on_growth: Callable[[], object]) -> None:
        self.segments: dict[int, Segment] = {}
        self._limit = limit
        self._on_growth = on_growth
        self._numbers = count(1)
        self._shelves: dict[tuple[Audience, int], Shelf] = {}
        self._mapped: weakref.WeakSet[Segment] = weakref.WeakSet()
        """Also has the retired segments to which unconfirmed messages refer."""
        self._used: dict[weakref.ref[Any], Slot] = {}
        self._unused: deque[weakref.ref[Any]] = deque()
        """Any thread that drops the last view of a slot appends here, without running Python code."""

    def write(self, audience: Audience, parts: Sequence[Buffer], room: int) -> memoryview | None:
        """Join ``parts`` in a slot of at least ``room`` bytes, and return a view that never changes. Returns None if
        the pool has reached its limit. Raises OSError."""
        self._collect()
        key, size, now = (audience, _slot_size(room)), sum(map(len, parts)), clock.now()
        shelf = self._shelves.get(key) or Shelf(*key)
        slot = self._take(shelf, now)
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
        shelf.written_at = segment.written_at = clock.now()
        shelf.reuse.note(size, shelf.written_at - began)
        return memoryview(holder).cast("B")[:size].toreadonly()

    def _collect(self) -> None:
        while self._unused:
            slot = self._used.pop(self._unused.popleft(), None)
            if slot is not None and (shelf := slot.segment.shelf) is not None:
                shelf.free.append(slot)

    def _take(self, shelf: Shelf, now: float) -> Slot | None:
        if not shelf.free:
            if not self._grow(shelf, self._limit):
                self.retire_older(now - _PAUSED)
                self._grow(shelf, self._limit)
        elif not shelf.reuse.rotates or now > shelf.written_at + _FLOOD:
            return shelf.free.pop()  # so spare segments expire
        elif shelf.slots * shelf.slot_size < ROTATION:
            self._grow(shelf, self._limit // 2)
        return shelf.free.popleft() if shelf.free else None

    def _grow(self, shelf: Shelf, limit: int) -> bool:
        """Add a segment, unless all segments would have more than ``limit`` bytes. A small shelf doubles its size."""
        room = limit - sum(len(segment.memory) for segment in self._mapped)
        if room < shelf.slot_size or len(self.segments) >= MOST_SEGMENTS:
            return False
        slots = max(1, min(shelf.slots, min(room, _SEGMENT) // shelf.slot_size))
        segment = Segment(next(self._numbers), shelf, slots)
        self.segments[segment.number] = segment
        self._mapped.add(segment)
        self._shelves[shelf.audience, shelf.slot_size] = shelf
        shelf.slots += slots
        shelf.free.extendleft(Slot(segment, index) for index in range(slots))
        self._on_growth()
        return True

    def retire(self, segment: Segment) -> None:
        """Never write into a segment again. The system frees it when no process has a view of it any more."""
        shelf, segment.shelf = segment.shelf, None
        if shelf is None:
            return
        self.segments.pop(segment.number, None)
        shelf.slots -= segment.slots
        shelf.free = deque(slot for slot in shelf.free if slot.segment is not segment)
        if not shelf.slots:
            del self._shelves[shelf.audience, shelf.slot_size]
        self._used = {use: slot for use, slot in self._used.items() if slot.segment is not segment}
        for receiver in shelf.audience:
            if segment.descriptors.pop(receiver, None) is None:
                receiver.forget(segment)

    def retire_older(self, moment: float) -> None:
        """Retire the segments that were last written before ``moment``."""
        for segment in tuple(self.segments.values()):
            if segment.written_at < moment:
                self.retire(segment)

    def retire_for(self, receiver: Receiver) -> None:
        """Retire the segments of a peer whose connection has ended. Its program may still hold views of them."""
        for segment in tuple(self.segments.values()):
            if segment.shelf is not None and receiver in segment.shelf.audience:
                self.retire(segment)
