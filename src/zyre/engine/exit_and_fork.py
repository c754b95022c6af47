"""Stops all running nodes when the program ends. In a forked child process, gives up the parent's nodes without saying
goodbye to their peers.
"""

from __future__ import annotations

import os
import sys
import weakref
from typing import Protocol

# This import registers an exit function of pyzmq, which frees messages that are being sent. Exit functions run in
# reverse order. So the import must come before this module registers its own exit function: then pyzmq frees the
# messages only after the nodes have stopped.
import zmq.utils.garbage  # noqa: F401

from zyre.engine.background_thread import shared_engine
from zyre.engine.context import destroy_context, terminate_context
from zyre.process.exits import FinalHook
from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on
from zyre.support.disk.file_threads import wait_for_file_threads
from zyre.support.inherited import close_inherited
from zyre.support.signals import was_told_to_end

__all__ = ["has_run_several", "register", "running_hosts", "unregister"]

#: Seconds for which each node may delay the end of the program, while it says goodbye to its peers.
_STOP_TIMEOUT = 2.0
#: Seconds to wait until libzmq has closed its sockets. The wait is necessary because memory that libzmq still reads
#: must not be freed. Sockets usually have less time than this for their last messages, so only an overloaded computer
#: reaches the limit.
_LIBZMQ_TIMEOUT = 5.0
#: Seconds to wait for the last changes of files. Only a very slow disk needs more than a moment.
_FILES_TIMEOUT = 5.0


class _Stoppable(Protocol):
    @property
    def endpoints(self) -> tuple[list[str], list[str]]: ...

    def stop_at_exit(self, timeout: float) -> None: ...

    def abandon(self) -> None: ...


_running: weakref.WeakSet[_Stoppable] = weakref.WeakSet()
_processes_with_several: set[int] = set()


def register(host: _Stoppable) -> None:
    """Stop this node when the program ends."""
    _running.add(host)
    if len(_running) > 1:
        _processes_with_several.add(os.getpid())
    _final_hook.cover_this_process()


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
    # If another thread has started the nodes, the handler for Ctrl-C may not be wrapped. ``last_value`` tells then.
    is_interrupted = was_told_to_end() or isinstance(getattr(sys, "last_value", None), KeyboardInterrupt)
    if is_interrupted and hooks_are_on():
        for host in list(_running):
            host.stop_at_exit(_STOP_TIMEOUT)


def _end() -> None:
    _stop_all()
    wait_for_file_threads(_FILES_TIMEOUT)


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


on_fork(in_child=_abandon_after_fork)

# Registered at import, not when a node starts: exit functions that the program registers in between may use the node.
_final_hook = FinalHook(_end, _end_readers)
_final_hook.register()
