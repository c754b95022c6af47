"""The libzmq context that all nodes of a process share. The context owns the sockets, and the I/O thread that moves
their data.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

import zmq
from zmq.backend import Socket as BareSocket

from zyre.process.forks import on_fork
from zyre.support import rebind

__all__ = [
    "BareSocket",
    "close_bare",
    "destroy_context",
    "free_pending",
    "is_served",
    "new_bare",
    "new_socket",
    "shared_context",
    "terminate_context",
]


#: Maximum number of ZeroMQ sockets in a process. libzmq's default of 1023 is too small for tests that run a thousand
#: nodes in one process.
_MAX_SOCKETS = 16384

_context: zmq.Context[zmq.Socket[bytes]] | None = None
_guard = threading.Lock()
_probing = threading.Lock()
_bare: set[BareSocket] = set()
"""The open sockets that ``new_bare`` has created."""
_unfinished: set[object] = set()
"""One entry for each call that is in the middle of creating a socket.

If Ctrl-C interrupts the call, it may leave behind an open socket that we have no reference to, and terminating the
context would wait for that socket forever. The entry stays in this case, and we skip the termination.
"""


def shared_context() -> zmq.Context[zmq.Socket[bytes]]:
    """The context that all nodes share. The first call creates it."""
    global _context
    with _guard:
        if _context is None or _context.closed:
            _context = zmq.Context()
            # libzmq refuses a number above its own limit, which is lower on Windows
            _context.set(zmq.MAX_SOCKETS, min(_MAX_SOCKETS, int(_context.get(zmq.SOCKET_LIMIT))))
        return _context


def new_bare(kind: int) -> BareSocket:
    """Create a socket without pyzmq's Python wrapper, for the many connections to peers. A new connection then takes
    150 us instead of 250 us.

    Raises ZMQError if libzmq has no sockets left.
    """
    return _create(_make_bare, kind)


def _make_bare(kind: int) -> BareSocket:
    bare = BareSocket(shared_context(), kind)
    _bare.add(bare)
    return bare


def new_socket(kind: int) -> zmq.Socket[bytes]:
    """Create a socket with pyzmq's Python wrapper. A node needs only a few of these, besides its connections to peers.
    Raises ZMQError if libzmq has no sockets left.
    """
    return _create(shared_context().socket, kind)


def _create[Made](make: Callable[[int], Made], kind: int) -> Made:
    call = object()
    _unfinished.add(call)
    try:
        made = make(kind)
    except zmq.ZMQError:
        _unfinished.discard(call)
        raise
    _unfinished.discard(call)
    return made


def close_bare(bare: BareSocket, linger: int) -> None:
    """Close a socket that ``new_bare`` has created. Messages that are queued may still be sent for ``linger``
    milliseconds.
    """
    _bare.discard(bare)
    bare.close(linger)


def free_pending(endpoint: str) -> None:
    """Let libzmq free a socket that is still waiting to connect to an inproc endpoint. Call this before closing it.

    libzmq keeps a pending inproc connection, and its file descriptor, until some socket binds the endpoint.
    ``is_served`` binds it for a moment. As a side effect, that ends all other pending connections to the endpoint.
    Other transports are ignored.
    """
    if endpoint.startswith("inproc:"):
        is_served(endpoint)


def is_served(endpoint: str) -> bool:
    """Whether a socket is bound to an inproc endpoint. We find out by trying to bind the endpoint ourselves."""
    with _probing:
        # Our test binds the endpoint for a moment. Mark the endpoint as about to be released, so that a node that tries
        # to bind it during the test retries instead of failing.
        rebind.leave(endpoint)
        try:
            with new_socket(zmq.PAIR) as listener:
                listener.bind(endpoint)
                # Unbinding frees the name at once. Closing alone wouldn't, because libzmq closes sockets
                # asynchronously.
                listener.unbind(endpoint)
        except zmq.ZMQError:
            return True
        return False


def terminate_context() -> None:
    """Close the context. This waits until every socket is closed, and has either sent its messages or used up its
    linger time.
    """
    context = _take_context()
    if context is not None and not _unfinished:
        context.term()


def destroy_context() -> None:
    """Close the context and all sockets without waiting. Call this only when no thread uses them any more.

    If Ctrl-C has interrupted the code that owns a socket, the socket may still be open. ``terminate_context`` would
    then wait for it forever.
    """
    context = _take_context()
    if context is not None and not _unfinished:
        for bare in tuple(_bare):
            close_bare(bare, 0)
        context.destroy(linger=0)


def _take_context() -> zmq.Context[zmq.Socket[bytes]] | None:
    global _context
    with _guard:
        context, _context = _context, None
    return None if context is None or context.closed else context


def _forget_after_fork() -> None:
    """In a forked child process, forget the context, so that the child creates its own. libzmq does not work after a
    fork, so the parent's context must not be touched.
    """
    global _context, _guard, _probing
    _context = None
    _guard, _probing = threading.Lock(), threading.Lock()
    _bare.clear()


on_fork(in_child=_forget_after_fork)
