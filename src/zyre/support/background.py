"""Base class of objects that own a thread. The thread ends when the object is closed, or when the program exits."""

from __future__ import annotations

import os
import threading
from typing import Final

from zyre.process.exits import at_exit, cancel_at_exit
from zyre.support.closing import Closing
from zyre.support.wakeup import Signal

__all__ = ["Background"]

#: Maximum time in seconds that ``close`` waits for the thread, which may be using a slow disk or network.
_CLOSE_TIMEOUT: Final = 5.0


class Background(Closing):
    """Runs the method ``_run`` in a thread. The descriptor ``_stopping`` becomes readable when the thread must end."""

    def __init__(self, name: str) -> None:
        self._stopping = Signal()
        self._process = os.getpid()
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)

    def _start(self) -> None:
        at_exit(self.close)
        self._thread.start()

    def _run(self) -> None:
        raise NotImplementedError

    def _before_close(self) -> None:
        """Called once by ``close``, while the thread still runs."""

    def close(self) -> None:
        """Stop the thread. Called automatically when the program exits. A second call does nothing."""
        if self._is_closed or self._process != os.getpid():  # a forked process has no copy of the thread
            return
        self._is_closed = True
        cancel_at_exit(self.close)
        self._before_close()
        self._stopping.set()
        self._thread.join(_CLOSE_TIMEOUT)
        if not self._thread.is_alive():
            self._stopping.close()
