"""Runs the threads that write a simulated node's files, in virtual time.

States, documents and event logs use their real storage code on real files. Only the timing is simulated: a write takes
a few milliseconds, pauses with its process, and is lost if the process is killed before.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import inf
from typing import Final

from zyre.sim.store import COMMIT_DELAY, SimStore
from zyre.sim.tasks import Home, SimParker, Task, TaskScheduler
from zyre.support.disk.file_threads import FileThreads
from zyre.support.disk.syncing import without_syncs

__all__ = ["SimFileThreads"]

#: Seconds for which a stopped node waits for each file to be closed.
_CLOSE_TIMEOUT: Final = 5.0


class _Event:
    """A ``threading.Event`` for one waiting task."""

    def __init__(self, scheduler: TaskScheduler) -> None:
        self._scheduler = scheduler
        self._is_set = False
        self._parker: SimParker | None = None

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        if self._parker is not None:
            self._parker.wake()

    def clear(self) -> None:
        self._is_set = False

    def wait(self, timeout: float | None = None) -> bool:
        if not self._is_set:
            self._parker = self._scheduler.new_parker()
            self._parker.park(timeout)
        return self._is_set


class _Thread:
    def __init__(self, scheduler: TaskScheduler, task: Task, abandon: Callable[[], None]) -> None:
        self._scheduler, self.task, self.abandon = scheduler, task, abandon

    def join(self, timeout: float | None = None) -> None:
        agenda = self._scheduler.agenda
        end = inf if timeout is None else agenda.now() + timeout
        while not self.task.finished and agenda.now() < end:
            self._scheduler.new_parker().park(COMMIT_DELAY)


class SimFileThreads(FileThreads):
    """The file threads of the simulated process ``home``. Their writes fail while ``store`` is broken."""

    def __init__(self, scheduler: TaskScheduler, home: Home, store: SimStore | None) -> None:
        self._scheduler, self._home, self._store = scheduler, home, store
        self._threads: list[_Thread] = []

    def new_event(self) -> _Event:
        return _Event(self._scheduler)

    def start(self, work: Callable[[], object], name: str, abandon: Callable[[], None]) -> _Thread:
        thread = _Thread(self._scheduler, self._scheduler.spawn(name, work, home=self._home), abandon)
        self._threads = [*(one for one in self._threads if not one.task.finished), thread]
        return thread

    @contextmanager
    def saving(self) -> Iterator[None]:
        self._scheduler.new_parker().park(COMMIT_DELAY)
        if self._store is not None and self._store.broken:
            raise OSError(errno.EIO, self._store.broken)
        with without_syncs():
            yield

    def now(self) -> float:
        return self._scheduler.agenda.now()

    def date(self) -> float:
        return self._scheduler.agenda.now()

    def join(self) -> None:
        """Wait until the files of a stopped node are written and closed."""
        for thread in self._threads:
            thread.join(_CLOSE_TIMEOUT)

    def abandon(self) -> None:
        """Close the files of a killed process, without writing anything more."""
        while self._threads:
            self._threads.pop().abandon()
