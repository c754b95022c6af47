"""Wakes the threads of many overloaded nodes a few at a time.

``Turns`` alone does not suffice: a thread needs Python's interpreter lock even to queue for its turn. Hundreds that
wake together then keep each other from getting that far.
"""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from heapq import heappop, heappush
from queue import Empty, SimpleQueue
from typing import Final, TypeAlias

from zyre.engine.threads import ThreadParker, spawn

__all__ = ["QueuedParker", "Wakeups"]

#: Number of threads that are woken together. With fewer, the waking thread would need the lock as often as all others.
_TOGETHER: Final = 4
#: Longest timeout in seconds that is queued. It stays in the queue until then, even if its thread is woken before.
_LONGEST: Final = 60.0
#: Seconds between two checks whether a thread still waits.
_IDLE: Final = 1.0

_Wakeup: TypeAlias = "tuple[float, int, QueuedParker]"


class Wakeups:
    """A queue of wake-ups. It has a thread of its own while others wait."""

    def __init__(self) -> None:
        self._new: SimpleQueue[_Wakeup] = SimpleQueue()
        self._guard = threading.Lock()
        self._waiting = 0
        self._has_thread = False

    def new_parker(self) -> QueuedParker:
        return QueuedParker(self)

    def enter(self) -> bool:
        """Count a waiting thread. Returns False if nothing can wake it, because the interpreter is shutting down."""
        with self._guard:
            self._waiting += 1
            self._has_thread = self._has_thread or spawn(self._run)
            return self._has_thread

    def leave(self) -> None:
        with self._guard:
            self._waiting -= 1

    def plan(self, parker: QueuedParker, seconds: float) -> None:
        """This takes no lock, so a finalizer or a signal handler may call it."""
        self._new.put((time.monotonic() + seconds, id(parker), parker))

    def _run(self) -> None:
        planned: list[_Wakeup] = []
        while self._is_needed():
            pause = min(_IDLE, planned[0][0] - time.monotonic()) if planned else _IDLE
            with suppress(Empty):
                heappush(planned, self._new.get(timeout=max(0.0, pause)))
            while not self._new.empty():
                heappush(planned, self._new.get())
            woken: list[QueuedParker] = []
            while planned and planned[0][0] <= time.monotonic() and len(woken) < _TOGETHER:
                if (parker := heappop(planned)[2]).release():
                    woken.append(parker)
            for parker in woken:
                parker.returned.park(None)

    def _is_needed(self) -> bool:
        with self._guard:
            self._has_thread = self._waiting > 0
            return self._has_thread


class QueuedParker:
    """Like ``ThreadParker``, but its wake-up and its timeout pass through a queue."""

    def __init__(self, wakeups: Wakeups) -> None:
        self._wakeups = wakeups
        self._thread, self.returned = ThreadParker(), ThreadParker()
        self._released = threading.Lock()
        self._is_queued = self._is_woken = False

    def wake(self) -> None:
        self._is_woken = True
        if self._is_queued:
            self._wakeups.plan(self, 0.0)
        else:
            self.release()

    def release(self) -> bool:
        """End the wait at once. Returns False if that was done before."""
        is_first = self._released.acquire(blocking=False)
        if is_first:
            self._thread.wake()
        return is_first

    def park(self, timeout: float | None) -> bool:
        self._is_queued = self._wakeups.enter()
        try:
            if self._is_queued and timeout is not None and timeout <= _LONGEST:
                self._wakeups.plan(self, timeout)
                timeout = None
            self._thread.park(timeout)
        finally:
            self.returned.wake()
            self._wakeups.leave()
        return self._is_woken
