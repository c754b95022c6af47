"""Tracks which record each thread or task is handling, if they read through a named reader.

The reader's saved position must stay before all these records. Otherwise a record that was still being handled at a
crash would be skipped in the next run.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator

from zyre.eventlog.records import Missed, Record
from zyre.support.signals import ShieldedLock
from zyre.support.system.callers import Caller, current_caller, has_ended

__all__ = ["Handout"]

_log = logging.getLogger("zyre")


class Handout(Iterator[Record | Missed]):
    """Hands out the decoded records of a named reader, and remembers which thread or task got each one.

    Unlike an ordinary iterator, it continues after StopIteration once ``records`` is replaced. ``guard`` is the
    reader's lock. ``on_moved`` is called when the reader's position may have changed.
    """

    def __init__(self, guard: ShieldedLock, on_moved: Callable[[], object]) -> None:
        self.records: Iterator[Record | Missed] = iter(())
        self.unfinished: dict[Caller, Record | None] = {}
        """For each thread or task that reads, the record that it got last, or None if it has asked for the next one."""
        self.warning = ""
        """A warning to log when the program takes its next record, or ""."""
        self._guard = guard
        self.on_moved = on_moved

    def __next__(self) -> Record | Missed:
        caller = current_caller()
        with self._guard:
            if caller not in self.unfinished:
                # A record counts as finished when its thread or task asks for the next one. One that has ended never
                # asks, and the reader's saved position would stay before its record forever. So when a new caller
                # appears, we count the records of ended callers as finished.
                for former in [one for one in self.unfinished if has_ended(one)]:
                    del self.unfinished[former]
            entry = next(self.records, None)
            # A gap is finished once it is raised. Otherwise a program that does not catch it would fail in each run.
            self.unfinished[caller] = None if isinstance(entry, Missed) else entry
        self.on_moved()
        if entry is None:
            raise StopIteration
        if self.warning:
            warning, self.warning = self.warning, ""
            _log.warning("%s", warning)
        return entry
