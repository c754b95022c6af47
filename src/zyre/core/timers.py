"""Timers of a node: a heap (priority queue) of absolute times, of which the earliest is always known.

Entries are never moved. If a timeout is postponed, its entry stays in the heap. When the entry is due, its owner sees
that it came too early, and adds a new one. So postponing a timeout is only an assignment to an attribute.

Entries can also be cancelled, so that the process does not wake up without need. A cancelled entry is removed when it
reaches the top of the heap, or when half of the heap is cancelled.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator

__all__ = ["NEVER", "Deadlines"]


NEVER = math.inf

#: The heap is rebuilt without its cancelled entries when their number exceeds half of its size by this margin. The
#: margin keeps a small heap from being rebuilt all the time.
_CANCELLED_ENTRIES_MARGIN = 16


class Deadlines[T]:
    """A heap of pairs of time and item. Items with equal times are due in the order in which they were added."""

    __slots__ = ("_added", "_cancelled", "_heap", "next_at")

    def __init__(self) -> None:
        self._cancelled: set[int] = set()
        self._heap: list[tuple[float, int, T]] = []
        self._added = 0
        self.next_at = NEVER
        """The time of the earliest entry, or NEVER if there is none. An attribute instead of a property, for speed: it
        is read after every input."""

    def add(self, deadline: float, item: T) -> int:
        """Add an item that is due at ``deadline``. Returns the entry's number for ``cancel``."""
        self._added += 1
        heapq.heappush(self._heap, (deadline, self._added, item))
        if deadline < self.next_at:
            self.next_at = deadline
        return self._added

    def cancel(self, entry: int) -> None:
        """Cancel an entry that is not due yet, by the number that ``add`` returned."""
        self._cancelled.add(entry)
        if len(self._cancelled) > _CANCELLED_ENTRIES_MARGIN + len(self._heap) // 2:
            self._heap = [planned for planned in self._heap if planned[1] not in self._cancelled]
            heapq.heapify(self._heap)
            self._cancelled.clear()
        self._drop_cancelled()

    def discard(self, item: T) -> None:
        """Cancel all entries of an item. Takes time proportional to the size of the heap."""
        for entry in [entry for _, entry, planned in self._heap if planned is item]:
            self.cancel(entry)

    def _drop_cancelled(self) -> None:
        """Remove cancelled entries from the top of the heap."""
        heap, cancelled = self._heap, self._cancelled
        while cancelled and heap and heap[0][1] in cancelled:
            cancelled.remove(heapq.heappop(heap)[1])
        self.next_at = heap[0][0] if heap else NEVER

    def due(self, now: float) -> Iterator[T]:
        """Remove and yield the items that are due at ``now``, in order, including items added during the iteration."""
        while not now < self.next_at:
            item = heapq.heappop(self._heap)[2]
            self._drop_cancelled()
            yield item

    def clear(self) -> None:
        self._heap.clear()
        self._cancelled.clear()
        self.next_at = NEVER

    def __len__(self) -> int:
        return len(self._heap) - len(self._cancelled)
