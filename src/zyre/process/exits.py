"""Runs zyre's clean-up when the program ends: on a normal exit, in a forked ``multiprocessing`` child, and in a pool
worker that gets SIGTERM.
"""

from __future__ import annotations

import atexit
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zyre.process.switch import hooks_are_on
from zyre.support.event_loop import ask_if_loaded

__all__ = ["FinalHook", "at_exit", "cancel_at_exit", "fail_at_exit"]

#: The ids of the processes that must exit with an error. A forked child does not inherit its parent's failure.
_failed: Final[set[int]] = set()


def at_exit(function: Callable[[], object]) -> None:
    """Call ``function`` when the program ends. Does nothing with ZYRE_PROCESS_HOOKS=off."""
    if hooks_are_on():
        atexit.register(function)


def cancel_at_exit(function: Callable[[], object]) -> None:
    """Undo ``at_exit``. An unknown function is ignored."""
    atexit.unregister(function)


def fail_at_exit() -> None:
    """Make the exiting process end with status 1. Python ignores the exceptions of exit functions, even SystemExit."""
    _failed.add(os.getpid())


def _set_failed_status() -> None:
    """End the process with status 1, as late as possible, so that other exit functions run and files are flushed."""
    from zyre.process.native import replace_exit_status

    if _is_forked_child():
        from multiprocessing.util import Finalize

        Finalize(None, _exit_with_error, exitpriority=-100)  # after the child's queues have sent their items
    elif not replace_exit_status(1):
        _exit_with_error()


def _exit_with_error() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):  # the stream is missing or closed
            stream.flush()
    os._exit(1)


class FinalHook:
    """Calls ``end`` when the program exits. Python runs exit functions in reverse order, so those that the program
    registers after this hook run before ``end``.

    ``after_main_thread`` is called earlier: when the main thread has finished, but before Python waits for the other
    threads. The hook stays registered after the last node has stopped, because that node may still have messages and
    disk writes to complete.
    """

    def __init__(self, end: Callable[[], object], after_main_thread: Callable[[], object]) -> None:
        self._end, self._after_main_thread = end, after_main_thread
        self._is_registered = False
        self._prepared_child = 0
        """The id of the process for which ``Finalize`` was called."""
        self._ending: dict[int, threading.Lock] = {}
        """The lock that is held while ``end`` runs, by process id. Each process has its own, because a forked child
        could inherit the parent's lock in the locked state.
        """
        self._afterwards: Callable[[], object] | None = None

    def register(self) -> None:
        """Cover the usual end of a program. Further calls do nothing."""
        if self._is_registered or not hooks_are_on():
            return
        self._is_registered = True
        atexit.register(self._run_if_on)
        # ``threading._register_atexit`` runs a function before Python joins the remaining threads. It is private, but
        # has no public equivalent, and ``concurrent.futures`` uses it for the same purpose.
        register_early = getattr(threading, "_register_atexit", None)
        if register_early is not None and threading.main_thread().is_alive():
            register_early(self._after_main_thread)

    def cover_this_process(self) -> None:
        """Like ``register``, but also handles the ways in which a ``multiprocessing`` child exits without running
        ``atexit`` functions.
        """
        self.register()
        if not hooks_are_on():
            return
        if self._prepared_child != os.getpid() and _is_forked_child():
            from multiprocessing.util import Finalize

            self._prepared_child = os.getpid()
            Finalize(None, self._run, exitpriority=0)  # runs after the child's threads have ended
        if _is_pool_worker():
            from zyre.process.pool_workers import delay_termination

            delay_termination(self._run_before)

    def _run_if_on(self) -> None:
        if hooks_are_on():  # the program may have set ZYRE_PROCESS_HOOKS=off after this hook was registered
            self._run()

    def _run_before(self, terminate: Callable[[], object]) -> None:
        self._afterwards = terminate
        self._run()

    def _run(self) -> None:
        lock = self._ending.setdefault(os.getpid(), threading.Lock())
        if not lock.acquire(blocking=False):
            return  # ``end`` is already running: a pool first tells its workers to return, and then also sends SIGTERM
        try:
            self._end()
        finally:
            lock.release()
            if self._afterwards is not None:
                self._afterwards()
        if os.getpid() in _failed:
            _set_failed_status()


def _is_forked_child() -> bool:
    """Whether ``multiprocessing`` has forked this process. It then ends with ``os._exit``, without exit functions."""
    is_child = ask_if_loaded("multiprocessing", "parent_process") is not None
    return is_child and ask_if_loaded("multiprocessing", "get_start_method") != "spawn"


def _is_pool_worker() -> bool:
    """Whether this process is a worker of ``multiprocessing.Pool``. When the pool's ``with`` block ends, it terminates
    all workers with SIGTERM.
    """
    return "PoolWorker-" in getattr(ask_if_loaded("multiprocessing", "current_process"), "name", "")
