"""Background threads that write files.

Python stops daemon threads abruptly when the program ends, which would lose their last changes. zyre therefore waits a
limited time for the threads that were started here.
"""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Final, Protocol

__all__ = ["REAL_THREADS", "FileThreads", "Joinable", "join_at_exit", "start_file_thread", "wait_for_file_threads"]

_threads: Final[weakref.WeakSet[threading.Thread]] = weakref.WeakSet()


class _Event(Protocol):
    def is_set(self) -> bool: ...
    def set(self) -> None: ...
    def clear(self) -> None: ...
    def wait(self, timeout: float | None = None) -> bool: ...


class Joinable(Protocol):
    """A real or simulated thread."""

    def join(self, timeout: float | None = None) -> None: ...


class FileThreads:
    """The threads and clocks of the code that stores a node's data. The simulator has a subclass, with which the same
    code runs in virtual time."""

    def new_event(self) -> _Event:
        return threading.Event()

    def start(self, work: Callable[[], object], name: str, abandon: Callable[[], None]) -> Joinable:
        """Call ``work`` in a new thread. If a simulated process is killed, ``abandon`` must close the thread's files,
        as the operating system does for a real one."""
        return start_file_thread(work, name)

    def saving(self) -> AbstractContextManager[None]:
        """Return a context manager that the thread enters for each attempt to write and sync. May raise OSError."""
        return nullcontext()

    def now(self) -> float:
        return time.monotonic()

    def date(self) -> float:
        return time.time()


REAL_THREADS: Final = FileThreads()


def start_file_thread(work: Callable[[], object], name: str) -> threading.Thread:
    """Call ``work`` in a new thread, and return the thread. ``work`` must return soon after its node has stopped."""
    thread = threading.Thread(target=work, name=name, daemon=True)
    join_at_exit(thread)
    thread.start()
    return thread


def join_at_exit(thread: threading.Thread) -> None:
    """Make the end of the program wait for a thread that ends soon after its node has stopped."""
    _threads.add(thread)


def wait_for_file_threads(timeout: float) -> None:
    """Wait up to ``timeout`` seconds until all threads that write files have ended. Called at the end of the program,
    after all nodes have stopped."""
    deadline = time.monotonic() + timeout
    for thread in list(_threads):
        thread.join(max(0.0, deadline - time.monotonic()))
