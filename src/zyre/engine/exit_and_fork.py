"""Stops all running nodes when the program ends (graceful shutdown). In a forked child process, gives up the parent's
nodes without saying goodbye to their peers.
"""

from __future__ import annotations

import os
import sys
import time
import weakref
from typing import Protocol

# Importing this module registers pyzmq's exit handler, which frees the messages that are still being sent. Exit
# handlers run in reverse order of registration, so importing it before we register ours ensures that the nodes stop
# first.
import zmq.utils.garbage  # noqa: F401

from zyre.engine.background_thread import shared_engine
from zyre.engine.context import destroy_context, terminate_context
from zyre.process.exits import FinalHook
from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on
from zyre.support.disk.file_threads import wait_for_file_threads
from zyre.support.inherited import close_inherited
from zyre.support.signals import count_end_signals

__all__ = ["has_run_several", "on_closed", "register", "running_hosts", "unregister"]

#: Seconds for which each node may delay the end of the program after its work, while it says goodbye to its peers.
_STOP_TIMEOUT = 2.0
#: Seconds to wait at exit until libzmq has closed its sockets. Until then, libzmq may still read message buffers, which
#: the exiting interpreter would free. The sockets' linger time is usually shorter, so only an overloaded computer
#: reaches this timeout.
_LIBZMQ_TIMEOUT = 5.0
#: Seconds to wait at exit for file operations in background threads. Only a very slow disk needs more than a moment.
_FILES_TIMEOUT = 5.0
_POLL_INTERVAL = 0.005


class _Stoppable(Protocol):
    @property
    def endpoints(self) -> tuple[list[str], list[str]]: ...

    def stop_at_exit(self, timeout: float) -> None: ...

    def abandon(self) -> None: ...


_running: weakref.WeakSet[_Stoppable] = weakref.WeakSet()
_unclosed: weakref.WeakSet[_Stoppable] = weakref.WeakSet()
"""The running nodes, and the stopped ones that still have sockets."""
_processes_with_several: set[int] = set()


def register(host: _Stoppable) -> None:
    """Stop this node when the program ends."""
    _running.add(host)
    _unclosed.add(host)
    if len(_running) > 1:
        _processes_with_several.add(os.getpid())
    _final_hook.cover_this_process()


def unregister(host: _Stoppable) -> None:
    """Forget a node that has stopped."""
    _running.discard(host)


def on_closed(host: _Stoppable) -> None:
    """Note that a stopped node has closed its sockets."""
    _unclosed.discard(host)


def running_hosts() -> list[object]:
    """Return the nodes and gossip hubs that run in this process."""
    return list(_running)


def has_run_several() -> bool:
    """Whether several nodes or gossip hubs have ever run together in this process."""
    return os.getpid() in _processes_with_several


def _end_readers() -> None:
    """If Ctrl-C has ended the main thread, stop all nodes, so that threads that are waiting for events end, too.

    The normal exit handler would come too late: Python joins non-daemon threads before it runs exit handlers, so the
    program would hang until a second Ctrl-C.
    """
    # Find out whether Ctrl-C has ended the program. Our SIGINT handler normally records that, but it isn't installed if
    # the nodes were started outside the main thread. So also look for a KeyboardInterrupt in ``sys.last_value``.
    is_interrupted = count_end_signals() or isinstance(getattr(sys, "last_value", None), KeyboardInterrupt)
    if is_interrupted and hooks_are_on():
        for host in list(_running):
            host.stop_at_exit(_STOP_TIMEOUT)


def _end() -> None:
    _stop_all()
    wait_for_file_threads(_FILES_TIMEOUT)


def _stop_all() -> None:
    """Stop all nodes, and then libzmq.

    Terminating libzmq can block, so we run it in another thread and wait with a timeout. Python can't start threads
    at exit. We therefore use the engine's background thread, and register as its user first, so that it
    doesn't exit with the last node.
    """
    hosts = list(_running)
    # No node is running, so we can close libzmq in this thread. Sockets that were closed earlier block that only for
    # their linger time.
    if not hosts:
        _wait_until_closed()
        destroy_context()
        return
    engine = shared_engine()
    engine.acquire()
    for host in hosts:
        host.stop_at_exit(_STOP_TIMEOUT)
    _wait_until_closed()
    engine.call(terminate_context, _LIBZMQ_TIMEOUT)


def _wait_until_closed() -> None:
    """Wait for the nodes that the background thread is stopping, because the program has dropped them."""
    deadline = time.monotonic() + _STOP_TIMEOUT
    while _unclosed and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)


def _abandon_after_fork() -> None:
    """Give up all nodes in a forked child process. The nodes belong to the parent process, and must not say goodbye
    when the child ends.

    The child closes its copies of the nodes' ports and connections. Otherwise, these would stay open after the end of
    the parent.
    """
    hosts = list(_running)
    _running.clear()
    _unclosed.clear()
    bound, connected = [], []
    for host in hosts:
        bound += host.endpoints[0]
        connected += host.endpoints[1]
        host.abandon()
    close_inherited(bound, connected)


on_fork(in_child=_abandon_after_fork)

# Register at import rather than when a node starts. Exit handlers run in reverse order, so all handlers that the
# program registers after the import run before ours, and can still use their nodes.
_final_hook = FinalHook(_end, _end_readers)
_final_hook.register()
