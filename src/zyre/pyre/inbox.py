"""The socket from which a program for pyre reads its events."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import cache
from typing import Any, Final

import zmq

from zyre.pyre.zhelper import connect_pair
from zyre.pyre.zsocket import ZSocket

__all__ = ["Inbox", "open_inbox"]

#: Events that each of the two sockets holds. ZeroMQ cannot limit their bytes, so most events of a slow reader should
#: wait in the node's event queue, which can.
_HIGH_WATER_MARK: Final = 128


class Inbox(ZSocket):
    """A socket with the events of a node. The last event is STOP."""

    # pyzmq allows only attributes that the class has.
    has_ended = False
    """Whether the program has read the STOP event."""
    on_read: Callable[[], None] | None = None
    """Called for each event that the program reads."""

    def recv_multipart(self, flags: int = 0, copy: bool = True, track: bool = False) -> Any:
        """Return the next event. After STOP, raise ``zmq.ZMQError`` instead of waiting forever."""
        if self.has_ended and not flags & zmq.DONTWAIT and self.rcvtimeo == -1:
            raise zmq.ZMQError(zmq.ENOTSOCK, "recv() was called after the STOP event, which is the last one")
        frames: list[Any] = super().recv_multipart(flags, copy, track)
        if bytes(frames[0]) == b"STOP":
            self.has_ended = True
        if self.on_read is not None:
            self.on_read()
        return frames


@cache
def _context_of(process_id: int) -> zmq.Context[Any]:
    """Return the context of all inboxes of a process. A forked child cannot use that of its parent."""
    context: zmq.Context[Any] = zmq.Context(io_threads=0)  # inproc needs no I/O thread
    context.set(zmq.MAX_SOCKETS, context.get(zmq.SOCKET_LIMIT))
    return context


def open_inbox() -> tuple[Inbox, ZSocket]:
    """Return the socket from which a program reads its events, and the socket to which a Forwarder writes them."""
    context = _context_of(os.getpid())
    inbox, writer = Inbox(context, zmq.PAIR), ZSocket(context, zmq.PAIR)
    connect_pair(inbox, writer, _HIGH_WATER_MARK)
    return inbox, writer
