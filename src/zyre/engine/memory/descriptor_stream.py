"""Passes file descriptors over a Unix domain socket (``SCM_RIGHTS``), along with its byte stream."""

from __future__ import annotations

import errno
import socket
from array import array
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

from zyre.engine.direct.streams import Buffer
from zyre.engine.memory.segments import Descriptor

__all__ = ["DescriptorStream"]

#: Maximum number of descriptors in one system call (Linux's SCM_MAX_FD). We use the same limit for received descriptors
#: that haven't been claimed yet.
_MAX_DESCRIPTORS: Final = 253
_ANCILLARY_BYTES: Final = socket.CMSG_SPACE(_MAX_DESCRIPTORS * array("i").itemsize)
_CLOSE_ON_EXEC: Final = int(socket.MSG_CMSG_CLOEXEC)
_TRUNCATED: Final = int(socket.MSG_CTRUNC)
_PEEK: Final = int(socket.MSG_PEEK)


class DescriptorStream:
    """A ``Stream`` that also sends the descriptors in ``unsent``, and collects incoming ones in ``received``.

    Descriptors are attached to the next write, so they never arrive later than the bytes that refer to them. If the
    system refuses to pass one, ``on_failure`` is called and the connection ends.
    """

    __slots__ = ("_on_failure", "_socket", "received", "unsent")

    def __init__(self, connected: socket.socket, on_failure: Callable[[Exception], object]) -> None:
        self._socket = connected
        self._on_failure = on_failure
        self.unsent: list[Descriptor] = []
        self.received: deque[Descriptor] = deque()

    def send(self, data: Buffer, flags: int, /) -> int:
        return self.sendmsg((data,), (), flags) if self.unsent else self._socket.send(data, flags)

    def sendmsg(self, pieces: Sequence[Buffer], ancillary: tuple[()], flags: int, /) -> int:
        descriptors = self.unsent[:_MAX_DESCRIPTORS]
        if not descriptors:
            return self._socket.sendmsg(pieces, (), flags)
        try:
            numbers = array("i", [descriptor.number for descriptor in descriptors])
            sent = self._socket.sendmsg(pieces, [(socket.SOL_SOCKET, socket.SCM_RIGHTS, numbers)], flags)
        except BlockingIOError, InterruptedError, ConnectionError:
            raise
        except Exception as error:
            self._on_failure(error)
            self._socket.shutdown(socket.SHUT_RDWR)
            raise ConnectionAbortedError from error
        del self.unsent[: len(descriptors)]
        return sent

    def recv(self, size: int, flags: int, /) -> bytes:
        if flags & _PEEK:
            return self._socket.recv(size, flags)
        data, ancillary, state, _ = self._socket.recvmsg(size, _ANCILLARY_BYTES, flags | _CLOSE_ON_EXEC)
        if ancillary or state & _TRUNCATED:
            self._keep(ancillary, state)
        return data

    def recv_into(self, target: memoryview, size: int, flags: int, /) -> int:
        targets = [target[:size] if size else target]
        count, ancillary, state, _ = self._socket.recvmsg_into(targets, _ANCILLARY_BYTES, flags | _CLOSE_ON_EXEC)
        if ancillary or state & _TRUNCATED:
            self._keep(ancillary, state)
        return count

    def _keep(self, ancillary: list[tuple[int, int, bytes]], state: int) -> None:
        for _, kind, numbers in ancillary:
            if kind == socket.SCM_RIGHTS:
                self.received.extend(map(Descriptor, array("i", numbers)))
        if state & _TRUNCATED or len(self.received) > _MAX_DESCRIPTORS:
            self.received.clear()
            self._on_failure(OSError(errno.EMFILE, "Too many open files"))
            raise ConnectionAbortedError
