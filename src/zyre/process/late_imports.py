"""Makes a fork wait until zyre's threads have finished importing modules.

If the process forks in the middle of an import, the child inherits the module's import lock, but not the thread that
would release it. The child then hangs when it imports the same module.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from zyre.process.forks import on_fork, watch_forks

__all__ = ["delaying_forks"]

#: Maximum time in seconds that a fork waits for imports. The limit avoids a deadlock if the importing thread is itself
#: waiting for a lock that the forking thread holds.
_FORK_TIMEOUT: Final = 5.0

_changed = threading.Condition()
_importers: Final[list[int]] = []


@contextmanager
def delaying_forks() -> Iterator[None]:
    """Make any other thread that forks wait until the ``with`` block has ended."""
    watch_forks()
    thread = threading.get_ident()
    with _changed:
        _importers.append(thread)
    try:
        yield
    finally:
        with _changed:
            _importers.remove(thread)
            _changed.notify_all()


def _before_fork() -> None:
    _changed.acquire()  # the lock stays held until after the fork, so that no new import can begin
    _changed.wait_for(lambda: set(_importers) <= {threading.get_ident()}, _FORK_TIMEOUT)


def _in_parent() -> None:
    _changed.release()


def _in_child() -> None:
    global _changed
    _changed = threading.Condition()
    _importers[:] = [thread for thread in _importers if thread == threading.get_ident()]


on_fork(before=_before_fork, in_parent=_in_parent, in_child=_in_child)
