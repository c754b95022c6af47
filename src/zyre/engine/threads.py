"""Lets a thread wait until another thread wakes it, and runs functions in new threads."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable
from typing import Final

from zyre.support.deadline import deadline_of, piece_of
from zyre.support.signals import first_piece, interruptible, next_piece

__all__ = ["HAS_GIL", "ThreadParker", "spawn"]

HAS_GIL: Final[bool] = getattr(sys, "_is_gil_enabled", lambda: True)()


class ThreadParker:
    """Lets one thread wait once, until another thread calls ``wake``."""

    __slots__ = ("_lock", "wake")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()
        self.wake = self._lock.release

    def park(self, timeout: float | None) -> bool:
        """Wait until ``wake`` is called. Returns False if no thread calls it within ``timeout`` seconds. Ctrl-C ends
        the wait.
        """
        deadline = deadline_of(time.monotonic, timeout)
        piece = first_piece()
        while True:
            left = piece if deadline is None else min(piece, deadline - time.monotonic())
            if interruptible(self._lock.acquire, True, piece_of(max(0.0, left))):
                return True
            if deadline is not None and not time.monotonic() < deadline:
                return False
            piece = next_piece(piece)


def spawn(job: Callable[[], object]) -> bool:
    """Run a function that may block, in a new daemon thread. Returns False if the interpreter is shutting down."""
    try:
        threading.Thread(target=job, name="zyre-service", daemon=True).start()
    except RuntimeError:  # Python starts no threads during shutdown
        return False
    return True
