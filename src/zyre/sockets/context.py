"""The libzmq context that all sockets share. It is created for the first socket, and terminated after the last.

The context owns libzmq's I/O threads and the names of inproc endpoints. Terminating it blocks until closed sockets have
sent their remaining messages, or until their linger time has expired. This happens in a background thread, so that
``close()`` never blocks a caller or an event loop. The interpreter waits for that thread before it exits, so the
messages are still delivered.

For each attempt to connect, libzmq looks up the host name in the connection's I/O thread. If the name server does not
answer, this blocks the thread for ten seconds or more. So the context has a second I/O thread, only for connections to
host names.

A forked child has none of its parent's I/O threads, so its first socket creates a new context.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

import zmq

from zyre.process.forks import on_fork, watch_forks
from zyre.support.event_loop import ask_if_loaded

__all__ = ["MAIN_THREAD", "NAMES_THREAD", "Lease", "lease_context", "shared_context"]

#: The two I/O threads of the shared context, as values of libzmq's option ``affinity``.
MAIN_THREAD: Final = 0b01
NAMES_THREAD: Final = 0b10


class Lease(NamedTuple):
    """One socket's reference to ``context``. The socket must call ``release()`` exactly once. The shared context is
    reference-counted, and is terminated after the last release.
    """

    context: zmq.Context[zmq.Socket[bytes]]
    release: Callable[[], None]
    is_shared: bool = False


class _Shared:
    """The current shared context, and the number of sockets that use it."""

    def __init__(self) -> None:
        # Reentrant, because the garbage collector may close a socket while this thread holds the lock.
        self.lock = threading.RLock()
        self.context: zmq.Context[zmq.Socket[bytes]] | None = None
        self.leases = 0

    def lease(self) -> Lease:
        with self.lock:
            if self.context is None:
                self.context = zmq.Context(io_threads=2)
            self.leases += 1
            return Lease(self.context, self._give_back, is_shared=True)

    def _give_back(self) -> None:
        with self.lock:
            self.leases -= 1
            if self.leases or self.context is None:
                return
            ended, self.context = self.context, None
        _in_background(ended.term)


_shared = _Shared()
#: Contexts that a forked child got from its parent process. The references keep Python from terminating these contexts,
#: which the child must not do.
_orphans: list[zmq.Context[zmq.Socket[bytes]]] = []


def lease_context(context: zmq.Context[zmq.Socket[bytes]] | None = None) -> Lease:
    """Return a reference to ``context``, or to the shared context if ``context`` is None. Only the shared context is
    terminated automatically; a program must terminate a context of its own.
    """
    return _shared.lease() if context is None else Lease(context, lambda: None)


@contextmanager
def shared_context() -> Iterator[zmq.Context[zmq.Socket[bytes]]]:
    """Provide the context that sockets share. It is not terminated before the ``with`` block ends.

    This is for other libraries that take a ``zmq.Context`` and must reach inproc endpoints of this process.
    """
    watch_forks()
    lease = _shared.lease()
    try:
        yield lease.context
    finally:
        lease.release()


def _in_background(job: Callable[[], object]) -> None:
    if ask_if_loaded("gevent.monkey", "is_module_patched", "threading"):
        # If gevent has patched ``threading``, a new Thread is really a greenlet, and would block all other greenlets
        # until the context is terminated. So use a real thread from gevent's thread pool.
        sys.modules["gevent"].get_hub().threadpool.spawn(job)
        return
    try:
        threading.Thread(target=job, name="zyre-sockets-context").start()
    except RuntimeError:  # the interpreter is shutting down, and starts no more threads
        job()


def _forget_parent() -> None:
    if _shared.context is not None:
        _orphans.append(_shared.context)
    _shared.__init__()  # type: ignore[misc]


on_fork(in_child=_forget_parent)
