"""Bounds the memory of the messages that wait for absent peers, and for peers that the program no longer waits for.

A node has one buffer. An entry counts once, however many peers wait for it. When the buffer is full, its oldest entries
are given up.
"""

from __future__ import annotations

from typing import Protocol

from zyre.core.lossless.entry import Entry

__all__ = ["Buffer", "Buffered"]


class Buffered(Protocol):
    """A queue that keeps entries in the buffer."""

    @property
    def oldest(self) -> Entry | None:
        """The first of these entries."""

    def drop_oldest(self) -> None:
        """Give that entry up, and count its messages as lost."""


class Buffer:
    """Counts the bytes of the entries that the queues hold."""

    __slots__ = ("_limit", "_queues", "_serial", "size")

    def __init__(self, limit: int) -> None:
        self.size = 0
        self._limit = limit
        self._serial = 0
        self._queues: dict[Buffered, None] = {}

    def hold(self, queue: Buffered, entry: Entry) -> None:
        self._queues[queue] = None
        entry.holders += 1
        if entry.holders == 1:
            self._serial = entry.serial = self._serial + 1
            self.size += entry.size
            # A frame may be in shared memory, where it would keep a slot from the peers that are present.
            entry.content = tuple(map(bytes, entry.content))

    def release(self, entry: Entry) -> None:
        entry.holders -= 1
        if not entry.holders:
            self.size -= entry.size

    def forget(self, queue: Buffered) -> None:
        """Note that a queue holds nothing any more."""
        self._queues.pop(queue, None)

    def trim(self) -> None:
        """Give up the oldest entries until the rest fits. The newest entry stays, however large it is."""
        while self.size > self._limit:
            ages = {queue: entry.serial for queue in self._queues if (entry := queue.oldest) is not None}
            self._queues = dict.fromkeys(ages)
            oldest = min(ages.values(), default=self._serial)
            if oldest == self._serial:
                return
            for queue, serial in ages.items():
                if serial == oldest:
                    queue.drop_oldest()
