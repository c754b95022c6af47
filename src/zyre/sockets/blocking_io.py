"""The blocking methods of sockets, for threads and for the greenlets of gevent. A call in a greenlet blocks only that
greenlet: the others in its thread continue to run."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

import zmq

from zyre.sockets.errors import SocketClosed, SocketTimeout
from zyre.sockets.handle import CLOSED, DONTWAIT, RECEIVE, SEND, Handle
from zyre.sockets.message import Content, Message, as_frame, as_text, encode, only_frame
from zyre.sockets.thread_wait import park
from zyre.sockets.waiting import Deadline

__all__ = ["BATCH", "ThreadVerbs"]


#: Default maximum number of messages that one call of ``recv_many`` returns. It is high enough to spread the cost of
#: the call, and low enough that the last message does not wait long while the first ones are processed.
BATCH: Final = 256
_EAGAIN: Final = int(zmq.EAGAIN)


class ThreadVerbs(Handle):
    """The methods of ``Socket`` that block a thread or greenlet."""

    __slots__ = ()

    def send(self, message: Content, timeout: float | None = None) -> None:
        """Send one whole message: bytes or str for one frame, or several of them.

        If there is no peer, or the queue is full, sockets of the types push, req, dealer and pair wait. Other types
        drop the message. Raises SocketTimeout after ``timeout`` seconds (default: the option sndtimeo).
        """
        if type(message) is not bytes:
            self._attempt(partial(self._put, encode(message)), "send", SEND, timeout, zmq.SNDTIMEO)
            return
        try:
            # This is a copy of ``_put``, inlined because the function call would cost a tenth of the time per message.
            # This method also uses ``partial`` instead of a lambda: a closure over local variables would slow down
            # every call of ``send``.
            self._acquire()
            try:
                self._send_frame(message, DONTWAIT)
            finally:
                if self._waiters:
                    self._wake_and_release()
                else:
                    self._release()
        except zmq.ZMQError as error:
            if error.errno != _EAGAIN:
                raise self._error("send", error) from None
        else:
            return
        self._repeat(partial(self._put, message), "send", SEND, timeout, zmq.SNDTIMEO)

    def recv(self, timeout: float | None = None) -> Message:
        """Return the next message. Raises SocketTimeout after ``timeout`` seconds (default: the option rcvtimeo)."""
        try:
            return self._take()
        except zmq.ZMQError as error:
            if error.errno != _EAGAIN:
                raise self._error("recv", error) from None
        return self._repeat(self._take, "recv", RECEIVE, timeout, zmq.RCVTIMEO)

    def recv_many(self, limit: int = BATCH, timeout: float | None = None) -> list[Message]:
        """Return the messages that are in the queue, up to ``limit``. If there are none, wait for the first one.

        This is the fastest way to receive, because many messages share the cost of one call. Raises SocketTimeout after
        ``timeout`` seconds (default: the option rcvtimeo).
        """
        return self._attempt(partial(self._take_many, limit), "recv_many", RECEIVE, timeout, zmq.RCVTIMEO)

    def send_string(self, text: str, timeout: float | None = None) -> None:
        """Send text as a message with one frame."""
        self.send(as_frame(0, text), timeout)

    def recv_string(self, timeout: float | None = None) -> str:
        """Return the text of the next message. If the message is not a single frame of UTF-8, raise UnexpectedMessage,
        which contains the message.
        """
        return as_text(self.recv(timeout), self._fault("recv_string"))

    def recv_bytes(self, timeout: float | None = None) -> bytes:
        """Return the frame of the next message. If the message has several frames, raise UnexpectedMessage, which
        contains the message.
        """
        return only_frame(self.recv(timeout), self._fault("recv_bytes"))

    def send_nowait(self, message: Content) -> None:
        """Send a message if this is possible without waiting. Otherwise raise WouldBlock."""
        frames = encode(message)
        try:
            self._put(frames)
        except zmq.ZMQError as error:
            raise self._error("send_nowait", error) from None

    def recv_nowait(self) -> Message:
        """Return the next message if it has already arrived. Otherwise raise WouldBlock."""
        try:
            return self._take()
        except zmq.ZMQError as error:
            raise self._error("recv_nowait", error) from None

    def __iter__(self) -> Iterator[Message]:
        """Iterate over received messages, waiting for each, until the socket is closed."""
        try:
            while True:
                yield self.recv()
        except SocketClosed:
            return

    def wait_writable(self, timeout: float | None = None) -> bool:
        """Wait until a message can be sent, for example until a peer is connected. Returns False after ``timeout``
        seconds.
        """
        deadline = Deadline(timeout)
        while not self._poll_events() & SEND:
            if deadline.passed():
                return False
            park(((self, SEND),), deadline.left())
        return True

    def wait_closed(self, timeout: float | None = None) -> bool:
        """Wait until the socket is closed. Returns False if that does not happen within ``timeout`` seconds."""
        deadline = Deadline(timeout)
        while not self._closed and not deadline.passed():
            park(((self, CLOSED),), deadline.left())
        return self._closed

    def _attempt[T](self, attempt: Callable[[], T], verb: str, interest: int, timeout: float | None, limit: int) -> T:
        """Call ``attempt`` once. If it cannot succeed now, wait and retry; see ``_repeat``."""
        try:
            return attempt()
        except zmq.ZMQError as error:
            if error.errno != _EAGAIN:
                raise self._error(verb, error) from None
        return self._repeat(attempt, verb, interest, timeout, limit)

    def _repeat[T](self, attempt: Callable[[], T], verb: str, interest: int, timeout: float | None, limit: int) -> T:
        """Wait and retry until ``attempt`` succeeds. Raises SocketTimeout after ``timeout`` seconds.

        ``interest`` says whether the socket must be able to send or to receive. ``limit`` is the libzmq option that has
        the default timeout: SNDTIMEO or RCVTIMEO.
        """
        deadline = Deadline(self._limit(limit) if timeout is None else timeout)
        while True:
            park(((self, interest),), deadline.left())
            try:
                return attempt()
            except zmq.ZMQError as error:
                if error.errno != _EAGAIN:
                    raise self._error(verb, error) from None
            if deadline.passed():
                assert deadline.timeout is not None
                raise SocketTimeout(self._fault(verb), deadline.timeout)

    def _limit(self, option: int) -> float | None:
        """Return the value of one of libzmq's timeout options in seconds. This package must apply the timeout itself,
        because it calls libzmq only in non-blocking mode.
        """
        with self._using("recv" if option == zmq.RCVTIMEO else "send"):
            milliseconds = int(self._get(option))
        return None if milliseconds < 0 else milliseconds / 1000
