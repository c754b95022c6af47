"""Lets a fork wait for modules that a thread of zyre is importing.

The child would inherit the locks of these modules without the thread, and hang when it imports one of them.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from zyre.process.forks import on_fork, watch_forks

__all__ = ["delaying_forks"]

#: Longest delay of a fork in seconds. The import may itself wait for a lock of the forking thread.
_PATIENCE: Final = 5.0

_changed = threading.Condition()
_importers: Final[list[int]] = []


@contextmanager
def delaying_forks() -> Iterator[None]:
    """Forks of other threads wait for the end of the ``with`` block."""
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
    _changed.acquire()  # until after the fork, so that no import begins
    _changed.wait_for(lambda: set(_importers) <= {threading.get_ident()}, _PATIENCE)


def _in_parent() -> None:
    _changed.release()


def _in_child() -> None:
    global _changed
    _changed = threading.Condition()
    _importers[:] = [thread for thread in _importers if thread == threading.get_ident()]


on_fork(before=_before_fork, in_parent=_in_parent, in_child=_in_child)
