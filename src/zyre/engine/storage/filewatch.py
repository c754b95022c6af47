"""Calls a function when a file has changed. The file is checked once a second, as CZMQ does with its settings."""

from __future__ import annotations

import os
import threading
import weakref
from collections.abc import Callable
from typing import Final

from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.support.folders.changes import file_state

__all__ = ["FileWatch"]

#: Seconds between two checks whether a watched file has changed.
_INTERVAL: Final = 1.0


class FileWatch:
    """Calls a method in a new thread after each change of a file.

    The watch has only a weak reference to the method's object, so it does not keep the object alive. Before the first
    check, ``alarm``, the timer for the checks, must be passed to ``Engine.acquire``.
    """

    def __init__(self) -> None:
        self.alarm = EngineAlarm(self._check)
        self._path = ""
        self._seen: tuple[int, ...] = ()
        self._find: Callable[[], Callable[[], object] | None] = lambda: None

    def begin(self, path: str | os.PathLike[str], on_change: Callable[[], object]) -> None:
        """Watch the file at ``path`` from now on, instead of the previous file."""
        self._path = os.path.abspath(os.fspath(path))
        self._seen = file_state(self._path)
        self._find = weakref.WeakMethod(on_change)
        self.alarm.set(clock.now() + _INTERVAL)

    def end(self) -> None:
        self._find = lambda: None
        self.alarm.set(NEVER)

    def _check(self) -> None:
        on_change = self._find()
        if on_change is None:
            return
        state = file_state(self._path)
        if state and state != self._seen:
            self._seen = state
            try:
                threading.Thread(target=on_change, name="zyre-reload", daemon=True).start()
            except RuntimeError:  # the interpreter is shutting down, and starts no more threads
                return
        self.alarm.set(clock.now() + _INTERVAL)
