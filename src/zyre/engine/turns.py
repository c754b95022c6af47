"""Lets the threads of many nodes in one process work one at a time.

A thread that waits for Python's interpreter lock wakes every 5 ms (``sys.getswitchinterval``). Some hundred of them
fill all cores with that, and starve the thread that has the lock. A thread that waits for its turn sleeps instead.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

__all__ = ["Turns"]

#: Seconds after which the next thread takes the turn away. Its holder may wait for a disk, or for that thread.
_LONGEST: Final = 5.0


class Turns:
    """Protects no data, so two threads may work together if one is slow."""

    def __init__(self) -> None:
        self._queue = threading.RLock()
        """Held by the next thread. Only that one has a timeout, because all would wake together."""
        self._turn = threading.Lock()
        self._holder = 0

    @contextmanager
    def take(self) -> Iterator[None]:
        if self._holder == threading.get_ident():
            yield
            return
        with self._queue:
            while not (turn := self._turn).acquire(timeout=_LONGEST):
                self._turn = threading.Lock()
            self._holder = threading.get_ident()
        try:
            yield
        finally:
            if turn is self._turn:
                self._holder = 0
            turn.release()
