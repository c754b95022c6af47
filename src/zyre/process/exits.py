"""Calls zyre's functions when the program ends, in each of the ways in which Python can end it."""

from __future__ import annotations

import atexit
import os
import threading
from collections.abc import Callable

from zyre.process.switch import hooks_are_on
from zyre.support.event_loop import ask_if_loaded

__all__ = ["FinalHook", "at_exit", "cancel_at_exit"]


def at_exit(function: Callable[[], object]) -> None:
    """Call ``function`` when the program ends, unless the switch is off."""
    if hooks_are_on():
        atexit.register(function)


def cancel_at_exit(function: Callable[[], object]) -> None:
    """Undo ``at_exit``. An unknown function is ignored."""
    atexit.unregister(function)


class FinalHook:
    """Calls ``end`` when the program ends, after the exit functions that the program registers later.

    ``after_main_thread`` is called earlier: when the main thread has ended, and before Python waits for the others.
    The hook stays after the last node has stopped, because that node's last messages and writes may still be under way.
    """

    def __init__(self, end: Callable[[], object], after_main_thread: Callable[[], object]) -> None:
        self._end, self._after_main_thread = end, after_main_thread
        self._is_registered = False
        self._prepared_child = 0
        """The id of the process for which ``Finalize`` was called."""
        self._ending: dict[int, threading.Lock] = {}
        """Held while ``end`` runs. A forked child must not inherit a held lock, so there is one for each process id."""
        self._afterwards: Callable[[], object] | None = None

    def register(self) -> None:
        """Cover the usual end of a program. Further calls do nothing."""
        if self._is_registered or not hooks_are_on():
            return
        self._is_registered = True
        atexit.register(self._run_if_on)
        # ``concurrent.futures`` ends its threads in the same way. There is no public function for it.
        register_early = getattr(threading, "_register_atexit", None)
        if register_early is not None and threading.main_thread().is_alive():
            register_early(self._after_main_thread)

    def cover_this_process(self) -> None:
        """Also cover the ends of a child of ``multiprocessing``, if this process is one."""
        self.register()
        if not hooks_are_on():
            return
        if self._prepared_child != os.getpid() and _is_forked_child():
            from multiprocessing.util import Finalize

            self._prepared_child = os.getpid()
            Finalize(None, self._end_child, exitpriority=0)
        if _is_pool_worker():
            from zyre.process.pool_workers import delay_termination

            delay_termination(self._run_before)

    def _run_if_on(self) -> None:
        if hooks_are_on():  # the program may have turned the switch off after it imported zyre
            self._run()

    def _run_before(self, terminate: Callable[[], object]) -> None:
        self._afterwards = terminate
        self._run()

    def _run(self) -> None:
        lock = self._ending.setdefault(os.getpid(), threading.Lock())
        if not lock.acquire(blocking=False):
            return  # the end is under way already: a pool tells its workers to return, and also sends SIGTERM
        try:
            self._end()
        finally:
            lock.release()
            if self._afterwards is not None:
                self._afterwards()

    def _end_child(self) -> None:
        # Before Python 3.12.4, a child waits for its threads only after this call.
        if threading.main_thread().is_alive():
            threading.Thread(target=self._run_after_threads, name="zyre-exit", daemon=False).start()
        else:
            self._run_after_threads()

    def _run_after_threads(self) -> None:
        own = threading.current_thread()
        while others := [one for one in threading.enumerate() if not one.daemon and one.is_alive() and one is not own]:
            others[0].join()
        self._run()


def _is_forked_child() -> bool:
    """Whether ``multiprocessing`` has forked this process. It then ends with ``os._exit``, without exit functions."""
    is_child = ask_if_loaded("multiprocessing", "parent_process") is not None
    return is_child and ask_if_loaded("multiprocessing", "get_start_method") != "spawn"


def _is_pool_worker() -> bool:
    """Whether this is a worker of ``multiprocessing.Pool``. The end of its ``with`` block sends SIGTERM to all."""
    return "PoolWorker-" in getattr(ask_if_loaded("multiprocessing", "current_process"), "name", "")
