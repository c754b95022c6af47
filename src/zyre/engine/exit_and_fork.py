"""Stops all running nodes when the program ends. In a forked child process, gives up the parent's nodes without saying
goodbye to their peers.
"""

from __future__ import annotations

import atexit
import os
import signal
import sys
import threading
import time
import weakref
from contextlib import suppress
from typing import Protocol

# This import registers an exit function of pyzmq, which frees messages that are being sent. Exit functions run in
# reverse order. So the import must come before this module registers its own exit function: then pyzmq frees the
# messages only after the nodes have stopped.
import zmq.utils.garbage  # noqa: F401

from zyre.engine.background_thread import shared_engine
from zyre.engine.context import destroy_context, terminate_context
from zyre.engine.threads import spawn
from zyre.support.disk.file_threads import wait_for_file_threads
from zyre.support.event_loop import ask_if_loaded
from zyre.support.inherited import close_inherited
from zyre.support.signals import forget_signal, was_told_to_end

__all__ = ["has_run_several", "register", "running_hosts", "unregister"]

#: Seconds for which each node may delay the end of the program, while it says goodbye to its peers.
_STOP_TIMEOUT = 2.0
#: Seconds to wait until libzmq has closed its sockets. The wait is necessary because memory that libzmq still reads
#: must not be freed. Sockets usually have less time than this for their last messages, so only an overloaded computer
#: reaches the limit.
_LIBZMQ_TIMEOUT = 5.0
#: Seconds to wait for the last changes of files. Only a very slow disk needs more than a moment.
_FILES_TIMEOUT = 5.0
#: Seconds between two interruptions of an idle worker of a pool.
_WAKE_INTERVAL = 1.0


class _Stoppable(Protocol):
    @property
    def endpoints(self) -> tuple[list[str], list[str]]: ...

    def stop_at_exit(self, timeout: float) -> None: ...

    def abandon(self) -> None: ...


_running: weakref.WeakSet[_Stoppable] = weakref.WeakSet()
_prepared_children: set[int] = set()
_processes_with_several: set[int] = set()
#: Held while the nodes are stopped. A forked child must not inherit that, so there is one for each process.
_ending: dict[int, threading.Lock] = {}
#: The processes in which a pool's SIGTERM is put off until the nodes have stopped.
_terminated: set[int] = set()


def register(host: _Stoppable) -> None:
    """Stop this node when the program ends."""
    _running.add(host)
    if len(_running) > 1:
        _processes_with_several.add(os.getpid())
    if os.getpid() not in _prepared_children and _is_forked_child():
        from multiprocessing.util import Finalize

        _prepared_children.add(os.getpid())
        Finalize(None, _end_child, exitpriority=0)
    if _is_pool_worker() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        with suppress(ValueError):  # only the main thread may set a handler
            signal.signal(signal.SIGTERM, _end_pool_worker)
            _keep_awake()


def _is_pool_worker() -> bool:
    """Whether this is a worker of ``multiprocessing.Pool``. The end of its ``with`` block sends SIGTERM to all."""
    return "PoolWorker-" in getattr(ask_if_loaded("multiprocessing", "current_process"), "name", "")


def _keep_awake() -> None:
    """Interrupt a worker's wait for tasks regularly, with a signal that is ignored by default. If SIGTERM arrives just
    before that wait, Python runs its handler only afterwards, and the pool would wait for the worker forever."""
    can_interrupt = hasattr(signal, "SIGURG") and hasattr(signal, "pthread_kill")
    if can_interrupt and signal.getsignal(signal.SIGURG) is signal.SIG_DFL:
        worker = threading.get_ident()

        def ignore(number: int, frame: object) -> None:
            """Only a signal with a handler ends a wait."""

        def interrupt() -> None:
            while signal.getsignal(signal.SIGURG) is ignore:
                if _module_of(worker).startswith("multiprocessing."):
                    signal.pthread_kill(worker, signal.SIGURG)
                time.sleep(_WAKE_INTERVAL)

        signal.signal(signal.SIGURG, ignore)
        spawn(interrupt)


def _module_of(thread: int) -> str:
    """The name of the module in which a thread is running."""
    frame = sys._current_frames().get(thread)
    return "" if frame is None else str(frame.f_globals.get("__name__"))


def _end_pool_worker(number: int, frame: object) -> None:
    signal.signal(number, signal.SIG_DFL)
    forget_signal(number)  # this is the usual end of a worker, so its data get their time on a slow link
    _terminated.add(os.getpid())
    _end()


def _is_forked_child() -> bool:
    """Whether ``multiprocessing`` has forked this process. It then ends with ``os._exit``, without exit functions."""
    is_child = ask_if_loaded("multiprocessing", "parent_process") is not None
    return is_child and ask_if_loaded("multiprocessing", "get_start_method") != "spawn"


def _end_child() -> None:
    if threading.main_thread().is_alive():  # before Python 3.12.4, the child waits for its threads only after this call
        threading.Thread(target=_stop_after_threads, name="zyre-exit", daemon=False).start()
    else:
        _stop_after_threads()


def _stop_after_threads() -> None:
    own = threading.current_thread()
    while others := [one for one in threading.enumerate() if not one.daemon and one.is_alive() and one is not own]:
        others[0].join()
    _end()


def unregister(host: _Stoppable) -> None:
    """Forget a node that has stopped."""
    _running.discard(host)


def running_hosts() -> list[object]:
    """Return the nodes and gossip hubs that run in this process."""
    return list(_running)


def has_run_several() -> bool:
    """Whether several nodes or gossip hubs have ever run together in this process."""
    return os.getpid() in _processes_with_several


def _end_readers() -> None:
    """If Ctrl-C has ended the main thread, stop all nodes, so that the threads that read their events end, too. Python
    waits for these threads before it calls exit functions, so the program would hang until a second Ctrl-C."""
    if was_told_to_end():
        for host in list(_running):
            host.stop_at_exit(_STOP_TIMEOUT)


# ``concurrent.futures`` ends its threads in the same way. There is no public function for it.
getattr(threading, "_register_atexit", lambda function: None)(_end_readers)


@atexit.register
def _end() -> None:
    lock = _ending.setdefault(os.getpid(), threading.Lock())
    if not lock.acquire(blocking=False):
        return  # the end is under way already: a pool tells its workers to return, and also sends SIGTERM
    try:
        _stop_all()
        wait_for_file_threads(_FILES_TIMEOUT)
    finally:
        lock.release()
        if os.getpid() in _terminated:
            os.kill(os.getpid(), signal.SIGTERM)


def _stop_all() -> None:
    """Stop all nodes, and then libzmq.

    After the last node has stopped, the engine's background thread is still needed to wait for libzmq, while this
    thread waits with a timeout. Python 3.12 and later cannot start a new thread for this at exit. So the background
    thread must not end with the last node.
    """
    hosts = list(_running)
    if not hosts:  # no node is running, and closed sockets delay the end only for a limited time
        destroy_context()
        return
    engine = shared_engine()
    engine.acquire()
    for host in hosts:
        host.stop_at_exit(_STOP_TIMEOUT)
    engine.call(terminate_context, _LIBZMQ_TIMEOUT)


def _abandon_after_fork() -> None:
    """Give up all nodes in a forked child process. The nodes belong to the parent process, and must not say goodbye
    when the child ends.

    The child closes its copies of the nodes' ports and connections. Otherwise, these would stay open after the end of
    the parent.
    """
    hosts = list(_running)
    _running.clear()
    bound, connected = [], []
    for host in hosts:
        bound += host.endpoints[0]
        connected += host.endpoints[1]
        host.abandon()
    close_inherited(bound, connected)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_abandon_after_fork)
