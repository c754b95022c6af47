"""Finds changes that have bypassed the methods of a list or dict that writes through.

Functions in C, such as those of ``heapq``, change a subclass of ``list`` without calling its methods. So we keep each
value that the program has read until the program drops it, and compare it with a snapshot whenever the program uses the
shared object again.
"""

from __future__ import annotations

import threading
from collections import deque
from typing import Any, Final

from zyre.errors import ZyreError
from zyre.support.live_values import Source

__all__ = ["LentValues"]

#: One use compares at most this many of the values that the program holds on to. If there are more, they take turns, so
#: that a program with thousands of them still reads quickly.
_MAX_HELD_PER_USE: Final = 16
#: A watcher holds many values at once, so comparing them after each change would take most of its time.
_VALUES_PER_TIDYING: Final = 64


class LentValues:
    """The lists and dicts that a program has read from one shared object. Any thread may call the methods."""

    def __init__(self) -> None:
        self.has_any = False
        """False if there is nothing to compare, which a caller can test faster than by a call."""
        self._new: deque[Source] = deque()
        """The values that were read since the last comparison, and those with an unsaved change."""
        self._held: deque[Source] = deque()
        """The values that the program still held at their last comparison."""
        self._lock = threading.RLock()

    def lend(self, value: Any, source: Source) -> Any:
        """Return a deep copy of a list or dict that saves its changes at ``source``."""
        whole = source.live(value)
        with self._lock:
            self._new.append(source)
            self.has_any = True
        return whole

    def save_own(self, *, of_ended_threads: bool = True, is_thorough: bool = False) -> None:
        """Save the bypassing changes to the values that the calling thread has read. Raises what a save raises."""
        for source in self.compare(is_thorough=is_thorough):
            if source.reader is threading.current_thread() or (of_ended_threads and not source.reader.is_alive()):
                source.save_bypassed()

    def save_all(self) -> list[Exception]:
        """Save the bypassing changes of all threads. Returns the errors of those that have failed."""
        errors: list[Exception] = []
        for source in self.compare(is_thorough=True):
            try:
                source.save_bypassed()
            except (ZyreError, TypeError, ValueError) as error:
                errors.append(error)
        return errors

    def tidy(self) -> None:
        """Now and then, free the values that the program has dropped."""
        if len(self._new) >= _VALUES_PER_TIDYING:
            self.compare()

    def compare(self, *, is_thorough: bool = False) -> list[Source]:
        """Return the values with an unsaved change, and free the others if the program has dropped them. With
        ``is_thorough``, compare all values, however many the program holds."""
        changed: list[Source] = []
        kept: list[Source] = []
        with self._lock:
            new, held = self._new, self._held
            turns = len(held) if is_thorough else _MAX_HELD_PER_USE
            try:
                while (is_new := bool(new)) or (held and turns):
                    source = new.popleft() if is_new else held.popleft()
                    # Ask this first: another thread could change the value and drop it between the two questions.
                    is_held = source.is_held
                    if source.was_bypassed:
                        changed.append(source)
                    elif is_held:
                        kept.append(source)
                        turns -= not is_new
                    else:
                        source.release()
            finally:
                held += kept
                new += changed
                self.has_any = bool(new or held)
        return changed
