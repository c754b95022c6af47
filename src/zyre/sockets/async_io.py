"""The socket methods for tasks of asyncio and trio. They have the names of the blocking methods with an ``a`` in front:
``asend``, ``arecv``.

A task can be cancelled at any time without losing a message, because a method sends or receives only in its last step.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final, Self

import zmq

from zyre.sockets.async_wait import park_task
from zyre.sockets.blocking_io import BATCH
from zyre.sockets.errors import SocketClosed
from zyre.sockets.handle import CLOSED, RECEIVE, SEND, Handle
from zyre.sockets.message import Content, Message, as_frame, as_text, encode, only_frame
from zyre.sockets.waiting import TURN
from zyre.support.event_loop import checkpoint

__all__ = ["TaskVerbs"]


_EAGAIN: Final = int(zmq.EAGAIN)


class TaskVerbs(Handle):
    """The methods of ``Socket`` for tasks of asyncio and trio."""

    __slots__ = ("_turn",)

    #: Number of messages sent and received since this socket last let other tasks of the event loop run.
    _turn: int

    async def asend(self, message: Content) -> None:
        """Send a message, as ``send`` does, but for a task of asyncio or trio.

        For a timeout, use ``asyncio.timeout()`` or ``trio.move_on_after()``.
        """
        frames = message if type(message) is bytes else encode(message)
        self._turn += 1
        if self._turn >= TURN:
            await self._pass_turn()
        try:
            self._put(frames)
        except zmq.ZMQError as error:
            if error.errno != _EAGAIN:
                raise self._error("asend", error) from None
        else:
            return
        await self._await(partial(self._put, frames), "asend", SEND)

    async def arecv(self) -> Message:
        """Return the next message, as ``recv`` does, but for a task of asyncio or trio.

        For a timeout, use ``asyncio.timeout()`` or ``trio.move_on_after()``.
        """
        self._turn += 1
        if self._turn >= TURN:
            await self._pass_turn()
        try:
            return self._take()
        except zmq.ZMQError as error:
            if error.errno != _EAGAIN:
                raise self._error("arecv", error) from None
        return await self._await(self._take, "arecv", RECEIVE)

    async def arecv_many(self, limit: int = BATCH) -> list[Message]:
        """Return the messages that are in the queue, as ``recv_many`` does, but for a task of asyncio or trio."""
        await self._pass_turn()
        return await self._await(partial(self._take_many, limit), "arecv_many", RECEIVE)

    async def asend_string(self, text: str) -> None:
        """Send text as a message with one frame, for a task of asyncio or trio."""
        await self.asend(as_frame(0, text))

    async def arecv_string(self) -> str:
        """Return the text of the next message, as ``recv_string`` does, but for a task of asyncio or trio."""
        return as_text(await self.arecv(), self._fault("arecv_string"))

    async def arecv_bytes(self) -> bytes:
        """Return the frame of the next message, as ``recv_bytes`` does, but for a task of asyncio or trio."""
        return only_frame(await self.arecv(), self._fault("arecv_bytes"))

    # Iteration is not implemented as an asynchronous generator: programs would have to close it after leaving a loop
    # early.
    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Message:
        """Return the next message. Iteration ends when the socket is closed."""
        try:
            return await self.arecv()
        except SocketClosed:
            raise StopAsyncIteration from None

    async def await_closed(self) -> None:
        """Wait until the socket is closed, for a task of asyncio or trio."""
        while not self._closed:
            await park_task(((self, CLOSED),))

    async def _await[T](self, attempt: Callable[[], T], verb: str, interest: int) -> T:
        """Retry ``attempt`` until it succeeds. Between attempts, wait for the event ``interest``: SEND or RECEIVE."""
        self._turn = 0
        while True:
            try:
                return attempt()
            except zmq.ZMQError as error:
                if error.errno != _EAGAIN:
                    raise self._error(verb, error) from None
            await park_task(((self, interest),))

    async def _pass_turn(self) -> None:
        self._turn = 0
        await checkpoint()
