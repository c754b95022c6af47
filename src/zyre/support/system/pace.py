"""Tells a program that keeps its own pace, such as a robot's control loop, from one that sends as fast as it can.

A bulk sender should wait for its slowest subscriber. A robot must not, as long as another subscriber keeps up. The
difference is that the robot is idle between its messages.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from math import inf
from typing import Final

__all__ = ["Pace"]

#: A program that was idle for this many seconds has paused on purpose.
_MIN_PAUSE: Final = 0.001
#: After a pause, the program may send for as long as it has paused, but at most for this many seconds. So a robot may
#: publish several values in each cycle, while a bulk sender gains little from the pause before its start.
_MAX_ALLOWANCE: Final = 0.02
#: The nominal time that a message takes: a fixed part, and one for each byte. Measured times would depend on the load
#: of the computer.
_SECONDS_PER_MESSAGE: Final = 50e-6
_SECONDS_PER_BYTE: Final = 0.5e-9


class Pace(threading.local):
    """The pace of each thread. ``idle_clock`` advances only while the calling thread does not compute."""

    def __init__(self, idle_clock: Callable[[], float]) -> None:
        self._idle_clock = idle_clock
        self._returned_at = -inf
        self._allowance = 0.0

    def begin(self, size_bytes: int) -> bool:
        """Note that the program sends a message. Returns whether it keeps its own pace."""
        if (pause := self._idle_clock() - self._returned_at) >= _MIN_PAUSE:
            self._allowance = min(pause, _MAX_ALLOWANCE)
        is_paced = self._allowance > 0
        self._allowance -= _SECONDS_PER_MESSAGE + size_bytes * _SECONDS_PER_BYTE
        return is_paced

    def end(self) -> None:
        """Note that the program's call returns."""
        self._returned_at = self._idle_clock()
