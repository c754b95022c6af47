"""Remembers which record each thread or task has got from a reader with a name. The saved position must not pass a
record that one of them may still be handling."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator

from zyre.eventlog.records import Missed, Record
from zyre.support.signals import ShieldedLock
from zyre.support.system.callers import Caller, current_caller, has_ended

__all__ = ["Handout"]

_log = logging.getLogger("zyre")


class Handout(Iterator[Record | Missed]):
    """An iterator over the prepared records of a reader. Unlike others, it goes on when there are new ``records``.
    ``guard`` is the reader's lock, and ``on_moved`` is called when its position may have changed."""

    def __init__(self, guard: ShieldedLock, on_moved: Callable[[], object]) -> None:
        self.records: Iterator[Record | Missed] = iter(())
        self.unfinished: dict[Caller, Record | Missed | None] = {}
        """For each thread or task that reads, the record that it got last, or None if it has asked for the next one."""
        self.warning = ""
        """Is logged when the program takes the next record."""
        self._guard = guard
        self.on_moved = on_moved

    def __next__(self) -> Record | Missed:
        caller = current_caller()
        with self._guard:
            if caller not in self.unfinished:
                # A new caller succeeds those that have ended. For example, ``asyncio.wait_for`` of Python 3.11 makes a
                # task for each call.
                for former in [one for one in self.unfinished if has_ended(one)]:
                    del self.unfinished[former]
            entry = self.unfinished[caller] = next(self.records, None)
        self.on_moved()
        if entry is None:
            raise StopIteration
        if self.warning:
            warning, self.warning = self.warning, ""
            _log.warning("%s", warning)
        return entry
