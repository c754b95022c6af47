"""Events that the program gets at a certain moment. Until then, they wait in the event queue.

The thread that reads the events also waits for this moment. If another thread waited, the reader would get the event
two thread switches later, which take milliseconds on a busy computer.
"""

from __future__ import annotations

import heapq
import threading
import time
from collections.abc import Callable
from itertools import count
from typing import Final

from zyre.events import Event
from zyre.support.signals import interruptible

__all__ = ["HeldEvents"]

#: Length in seconds of the last part of a wait for an event's moment. In this part, the reader only sleeps, and other
#: events do not end the wait. Sleeping is more precise: other waits can last a millisecond too long, because ``poll``
#: and event loops count in milliseconds. On a busy computer, some more milliseconds pass until the thread wakes.
_LAST_SLEEP: Final = 0.004


class HeldEvents:
    """Events that wait for their moment, the earliest first. ``read`` returns the present time of the clock to which
    the moments belong. This clock may jump.
    """

    def __init__(self, read: Callable[[], float]) -> None:
        self._read = read
        self._heap: list[tuple[float, int, Event]] = []
        self._count = count()
        self._mutex = threading.Lock()

    def add(self, moment: float, event: Event) -> None:
        """Let an event wait until ``moment``."""
        with self._mutex:
            heapq.heappush(self._heap, (moment, next(self._count), event))

    def move(self, seconds: float) -> None:
        """Change the moments of all events, because the clock has jumped."""
        with self._mutex:
            self._heap = sorted((moment + seconds, number, event) for moment, number, event in self._heap)

    def __len__(self) -> int:
        return len(self._heap)

    def left(self) -> float:
        """Return the number of seconds until the first event is due, or infinity if there is no event."""
        try:
            return self._heap[0][0] - self._read()
        except IndexError:
            return float("inf")

    def patience(self) -> float:
        """Return the number of seconds for which a reader may wait for other events. After that, the reader must call
        ``wait``.
        """
        return max(0.0, self.left() - _LAST_SLEEP)

    def wait(self) -> Event | None:
        """If the first event is due within ``_LAST_SLEEP``, wait for it and return it. Otherwise return None."""
        if self.left() > _LAST_SLEEP:
            return None
        with self._mutex:
            if not self._heap:  # another reader has taken the event, and waits for its moment
                return None
            entry = heapq.heappop(self._heap)
        moment, _, event = entry
        try:
            while 0 < (left := moment - self._read()) <= _LAST_SLEEP:
                interruptible(time.sleep, left)
        except BaseException:  # Ctrl-C must not lose the event
            self._put_back(entry)
            raise
        if left > 0:  # the clock has jumped back, so the event is not due yet
            self._put_back(entry)
            return None
        return event

    def _put_back(self, entry: tuple[float, int, Event]) -> None:
        with self._mutex:
            heapq.heappush(self._heap, entry)

    def take(self) -> list[Event]:
        """Remove and return the events that are due."""
        due: list[Event] = []
        with self._mutex:
            while self.left() <= 0:
                due.append(heapq.heappop(self._heap)[2])
        return due
