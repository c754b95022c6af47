"""Writes the bytes of a direct connection in order.

The thread that sends a message also writes it. If the socket's buffer is full, the remaining bytes are kept, and the
sender or the engine's thread writes them later."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from itertools import islice
from typing import Final

from zyre.engine.direct.states import FREE, PUSHED, REFUSED, SLOW, Writing
from zyre.engine.direct.streams import DONT_WAIT, Writer

__all__ = ["ByteWriter"]

#: Largest number of buffers that one ``sendmsg`` call writes. Linux allows 1024.
_MAX_BUFFERS_PER_WRITE: Final = 64


class ByteWriter:
    """Writes to one socket, and buffers the bytes that it doesn't accept at once.

    All methods except ``push`` are called with the node's lock held. A method that writes returns False if bytes are
    left over; the caller must then arrange for them to be written later.
    """

    __slots__ = ("_send", "_stream", "cork", "state", "unsent")

    def __init__(self, stream: Writer) -> None:
        self._stream, self._send = stream, stream.send
        self.state: Writing = FREE
        self.unsent: deque[memoryview | bytes] = deque()
        """Bytes that must still be written to the socket."""
        self.cork = 0
        """While the connection is corked, the number of messages that ``hold`` collects before it writes; otherwise
        0.
        """

    def use(self, stream: Writer) -> None:
        """Switch to another wrapper around the same socket, such as one that can pass file descriptors."""
        self._stream, self._send = stream, stream.send

    def write(self, data: bytes) -> bool:
        if self.unsent:
            self.unsent.append(data)
            return not self.cork or self.flush()
        try:
            sent = self._send(data, DONT_WAIT)
            if sent == len(data):
                return True
        except BlockingIOError, InterruptedError:
            sent = 0
        except OSError:
            self.state, sent = self.state.to(REFUSED), 0
        self.unsent.append(memoryview(data)[sent:])
        return False

    def hold(self, data: bytes) -> bool:
        """Buffer a message, and write the buffer once it has ``cork`` messages. Only for corked connections; see
        ``corking.py``.
        """
        self.unsent.append(data)
        return len(self.unsent) < self.cork or self.flush()

    def write_large(self, pieces: list[bytes], size: int) -> bool:
        """Write as much of a large message as the socket accepts, without copying its frames, and buffer the rest."""
        sent = 0
        if self.cork:
            self.flush()
        if not self.unsent:
            try:
                sent = self._stream.sendmsg(pieces[:_MAX_BUFFERS_PER_WRITE], (), DONT_WAIT)
                if sent == size:
                    return True
            except BlockingIOError, InterruptedError:
                pass
            except OSError:
                self.state = self.state.to(REFUSED)
        self.unsent.extend(pieces)
        self._drop_sent(sent)
        return self.state is PUSHED

    def flush(self) -> bool:
        """Write unsent bytes until the socket's buffer is full."""
        if self.state is PUSHED:
            return True
        while self.unsent:
            try:
                self._drop_sent(self._stream.sendmsg(self._pieces(), (), DONT_WAIT))
            except BlockingIOError, InterruptedError:
                return False
            except OSError:
                self.state = self.state.to(REFUSED)
                return False
        if self.state is SLOW:
            self.state = self.state.to(FREE)
        return True

    def _pieces(self) -> list[memoryview | bytes]:
        return list(islice(self.unsent, _MAX_BUFFERS_PER_WRITE))

    def _drop_sent(self, count: int) -> None:
        unsent = self.unsent
        while unsent and count >= len(unsent[0]):
            count -= len(unsent.popleft())
        if count:
            unsent[0] = memoryview(unsent[0])[count:]

    def reserve_push(self) -> bool:
        """Give the calling thread the sole right to write the buffered bytes; it must then call ``push``.

        Returns False if nothing is buffered, another thread has this right, the last ``push`` has timed out, or the
        peer has closed the connection.
        """
        if self.state is not FREE or not self.unsent:
            return False
        self.state = self.state.to(PUSHED)
        return True

    def push(self, lock: threading.Lock, deadline: float, is_wanted: Callable[[], bool]) -> bool:
        """Write the rest of a large message with blocking calls, in the thread that sent the message.

        The node's ``lock`` is released during each write, so that other threads can use the node. We stop early if
        ``is_wanted()`` says that the connection was closed. Returns False if the peer reads too slowly or
        ``deadline`` has passed; the engine's thread must then write the rest.
        """
        sent = 0
        while True:
            with lock:
                self._drop_sent(sent)
                if not self.unsent or not is_wanted():
                    self.state = self.state.to(FREE)
                    return True
                if time.monotonic() > deadline:
                    self.state = self.state.to(SLOW)
                    return False
                pieces = self._pieces()
            try:
                sent = self._stream.sendmsg(pieces, (), 0)
            except OSError:
                # Either the write timed out, or the peer has closed the connection. The engine's thread finds out which
                # when it tries to write the rest.
                with lock:
                    self.state = self.state.to(SLOW)
                return False
