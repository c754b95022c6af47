"""Background threads that write files.

Python stops daemon threads abruptly when the program ends, which would lose their last changes. zyre therefore waits a
limited time for the threads that were started here.
"""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable
from typing import Final

__all__ = ["join_at_exit", "start_file_thread", "wait_for_file_threads"]

_threads: Final[weakref.WeakSet[threading.Thread]] = weakref.WeakSet()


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
