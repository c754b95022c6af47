"""Lowers the priority of the threads that transfer files, while the program also exchanges messages.

The threads of a fast transfer keep all processors busy. When a message arrives, the thread that waits for it then gets
a processor only after some milliseconds. If the other threads have a lower priority, it gets one sooner. Without other
work on the computer, this costs no throughput.

A process without special rights cannot raise the priority of a thread again. So a thread keeps the lower priority until
its transfer ends, and the priority is lowered only in programs that exchange messages.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final

__all__ = ["ThreadPriority"]

#: Added to the niceness of a thread. If other programs keep the processors busy, the transfer then gets a third of the
#: processor time that it would get otherwise.
_NICENESS: Final = 5
#: The messages are counted over this number of seconds.
_COUNT_INTERVAL: Final = 0.25
#: The program counts as exchanging messages if its node sends and receives more than this many between two checks. The
#: heartbeats between a few nodes stay below this number.
_MAX_IDLE_MESSAGES: Final = 5


class ThreadPriority:
    """The priority of a node's threads that transfer files. ``count`` returns the number of messages that the node has
    sent and received."""

    def __init__(self, count: Callable[[], int]) -> None:
        self._count = count
        self._guard = threading.Lock()
        self._lowered = threading.local()
        self._next_at = 0.0
        self._before = 0
        self._intervals = 0
        """Number of consecutive intervals in which files were transferred."""
        self.has_messages = False
        """Whether the program exchanges messages while files are transferred."""

    def adjust(self, now: float) -> None:
        """Lower the priority of the calling thread, if the program exchanges messages. Each thread that transfers files
        calls this after each part."""
        if now >= self._next_at and self._guard.acquire(blocking=False):
            try:
                self._count_messages(now)
            finally:
                self._guard.release()
        if self.has_messages and not hasattr(self._lowered, "is_done"):
            self._lowered.is_done = True
            _lower()

    def _count_messages(self, now: float) -> None:
        self._intervals = self._intervals + 1 if now < self._next_at + _COUNT_INTERVAL else 0
        count = self._count()
        # Ignore the start of a transfer. Until the data connections are open, its own requests are ordinary messages,
        # and would be counted as the program's.
        self.has_messages = self._intervals > 1 and count - self._before > _MAX_IDLE_MESSAGES
        self._before, self._next_at = count, now + _COUNT_INTERVAL


def _lower() -> None:
    # Only Linux has a priority for each thread. Elsewhere, this call would lower the priority of the whole process.
    if sys.platform == "linux":
        with suppress(OSError):  # a sandbox may forbid it
            os.setpriority(os.PRIO_PROCESS, 0, os.getpriority(os.PRIO_PROCESS, 0) + _NICENESS)
