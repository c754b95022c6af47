"""Lets a ``multiprocessing.Pool`` worker send its last writes when the pool terminates it with SIGTERM.

The signal handlers stay installed after the worker's last node has stopped, because that node's last messages may still
be in flight.

Other programs get a SIGTERM handler only while they wait in ``run``; see ``termination``.

If the worker is in a long call to C code when SIGTERM arrives, it ends only when that call returns.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zyre.process.native import has_native_handler, save_native_handler

__all__ = ["delay_termination"]

#: Seconds between two interruptions of an idle worker.
_WAKE_INTERVAL: Final = 1.0


def delay_termination(end_before: Callable[[Callable[[], object]], object]) -> None:
    """Install a SIGTERM handler that calls ``end_before(terminate)``, unless the program has its own Python handler.

    ``end_before`` should clean up and then call ``terminate``. That sends SIGTERM again, and this time the signal
    reaches the previous C handler or the default action.
    """
    if signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL:
        return
    restore_native_handler = save_native_handler(signal.SIGTERM)

    def on_sigterm(number: int, frame: object) -> None:
        worker = os.getpid()
        signal.signal(number, signal.SIG_DFL)
        restore_native_handler()
        end_before(lambda: os.kill(worker, number))

    with suppress(ValueError):  # only the main thread may set a handler
        signal.signal(signal.SIGTERM, on_sigterm)
        _keep_awake()


def _keep_awake() -> None:
    """Periodically interrupt the worker while it waits for tasks, so that a pending SIGTERM handler gets to run.

    If SIGTERM arrives just before the worker blocks, Python runs the handler only when that wait ends. No further task
    comes, so the pool would wait for the worker forever. We interrupt with SIGURG, which is ignored by default.
    """
    if not hasattr(signal, "SIGURG") or not hasattr(signal, "pthread_kill"):
        return
    if signal.getsignal(signal.SIGURG) is not signal.SIG_DFL or has_native_handler(signal.SIGURG):
        return  # the signal is taken, for example by a library in Go
    worker = threading.get_ident()

    def ignore(number: int, frame: object) -> None:
        """Do nothing. The signal needs a handler, because an ignored signal would not interrupt the wait."""

    def interrupt() -> None:
        while signal.getsignal(signal.SIGURG) is ignore:
            if _module_of(worker).startswith("multiprocessing."):
                signal.pthread_kill(worker, signal.SIGURG)
            time.sleep(_WAKE_INTERVAL)

    signal.signal(signal.SIGURG, ignore)
    with suppress(RuntimeError):  # Python starts no threads during shutdown
        threading.Thread(target=interrupt, name="zyre-service", daemon=True).start()


def _module_of(thread: int) -> str:
    """The name of the module in which a thread is running."""
    frame = sys._current_frames().get(thread)
    return "" if frame is None else str(frame.f_globals.get("__name__"))
