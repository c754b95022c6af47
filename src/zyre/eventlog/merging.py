"""Walks through the streams of a log together, in the order of time, with only a few batches of each in memory."""

from __future__ import annotations

import heapq
from collections.abc import Callable
from itertools import count as counter
from typing import Final

from zyre.core.timers import NEVER
from zyre.eventlog.history import Gap, History
from zyre.eventlog.wire import Batch, StreamKey

__all__ = ["Merge", "before_last"]

#: A stream's cursor takes up to this many batches, and about this many bytes, at once. Otherwise many streams would
#: push each other's pages out of the cache.
_CURSOR_BATCHES: Final = 64
_CURSOR_BYTES: Final = 16 * 1024


class Merge:
    """A k-way merge of the unread batches of a reader. ``last(key)`` returns the number up to which the reader has
    taken a stream's records.

    The caller must hold the lock of the state machine. If a method raises StoreError, it has skipped nothing.
    """

    def __init__(self, history: History, last: Callable[[StreamKey], int]) -> None:
        self._history, self._last = history, last
        self._heap: list[tuple[int, int, StreamKey]] = []
        """For each stream with unread records, the time of the first one."""
        self._cursors: dict[StreamKey, list[Batch]] = {}
        """For each stream in the heap, its next batches if they are loaded, in reverse order."""
        self._turns = counter()

    def __bool__(self) -> bool:
        return bool(self._heap)

    @property
    def next_time(self) -> float:
        """No record that ``take`` has still to return is from before this time, in seconds since 1970."""
        return self._heap[0][0] / 1e6 if self._heap else NEVER

    def add(self, first: int, end: int) -> None:
        """Add the streams that have batches or gaps at the positions from ``first`` to just before ``end``."""
        history = self._history
        if first < max(history.first, history.paged) or end - first > len(history.streams):
            keys = list(history.streams)
        else:
            keys = [history.batches[place].key for place in range(first, end)]
        for key in keys:
            stream = history.streams.get(key)
            if key not in self._cursors and stream is not None and stream.last > self._last(key):
                batch = stream.find(self._last(key) + 1)
                self._push(key, 0 if batch is None else batch.time_of(batch.first), [])

    def _push(self, key: StreamKey, time: int, cursor: list[Batch]) -> None:
        self._cursors[key] = cursor
        heapq.heappush(self._heap, (time, next(self._turns), key))

    def take(self) -> Batch | Gap:
        """Return the batch with the earliest unread record, or a gap at the end of a stream. The reader must take it
        before the next call."""
        key = self._heap[0][2]
        stream = self._history.streams.get(key)
        cursor = self._cursors[key] or self._read(key, self._last(key) + 1)
        found = cursor[-1] if cursor else Gap(key, 0 if stream is None else stream.last)
        cursor = cursor[:-1] or self._read(key, found.end + 1)
        heapq.heappop(self._heap)
        del self._cursors[key]
        if stream is not None and found.end < stream.last:
            self._push(key, cursor[-1].time_of(cursor[-1].first) if cursor else 0, cursor)
        return found

    def _read(self, key: StreamKey, number: int) -> list[Batch]:
        stream = self._history.streams.get(key)
        cursor: list[Batch] = []
        size = 0
        for batch in () if stream is None else stream.batches_from(number, _CURSOR_BATCHES):
            if cursor and (batch.first != cursor[-1].end + 1 or size > _CURSOR_BYTES):
                break
            cursor.append(batch)
            size += len(batch.frame)
        return cursor[::-1]


def before_last(history: History, count: int, has_one_order: bool, future: float) -> dict[StreamKey, int]:
    """Return the position before the latest ``count`` records: for each stream, the number of its last earlier record.

    Timestamps after ``future``, in microseconds since 1970, come from a wrong clock. The caller must hold the lock of
    the state machine. Raises StoreError.
    """
    streams = history.streams
    if count >= history.records:
        return {key: stream.span.first - 1 if stream else stream.last for key, stream in streams.items()}
    position = {key: stream.last for key, stream in streams.items()}
    if has_one_order:
        for place in reversed(range(history.first, history.next)):
            if count <= 0:
                break
            if isinstance(batch := history.get(place), Batch):
                position[batch.key] = max(batch.kept - 1, batch.end - count)
                count -= batch.end - batch.kept + 1
        return position
    # If some clock was wrong, sort by how long ago the records were appended, which is measured with monotonic clocks.
    by_age = any(stream and stream.time > future for stream in streams.values())
    heap: list[tuple[float, int, StreamKey, int]] = []

    def push(key: StreamKey, number: int) -> None:
        if (batch := streams[key].find_back(number)) is not None:
            number = min(number, batch.end)
            heapq.heappush(heap, (-batch.born if by_age else 0.0, -batch.time_of(number), key, number))

    for key, last in position.items():
        push(key, last)
    for _ in range(count):
        _, _, key, number = heapq.heappop(heap)
        position[key] = number - 1
        push(key, number - 1)
    return position
