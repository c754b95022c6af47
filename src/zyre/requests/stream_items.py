"""The iterators with which a caller reads a stream of replies. They behave like the generator at the provider."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Self

from zyre.errors import CallError, RequestTimeout, UsageError
from zyre.requests.incoming_streams import RETRANSMIT_INTERVAL
from zyre.requests.nested_requests import current_call
from zyre.requests.values import StreamReply
from zyre.requests.wire import encode_cancel, encode_credit
from zyre.support.closing import Closing
from zyre.support.event_loop import checkpoint, running_trio
from zyre.waiting.parkers import NewParker, in_thread, in_thread_for_item, run
from zyre.waiting.waits import TURN, new_async_parker

if TYPE_CHECKING:
    import asyncio

__all__ = ["AsyncItems", "Items"]


_INTERRUPTED: Final = (
    "the stream of {!r} was closed before its end, because reading it was cancelled or has failed; call the function "
    "again"
)


class _BaseItems[T]:
    """The common part of the iterators over a stream. Creating one sends the first credit, which starts the remote
    generator, unless the stream is in lockstep. ``decode`` converts the frames of an item."""

    def __init__(self, reply: StreamReply, decode: Callable[[tuple[bytes, ...]], T]) -> None:
        self._stream = reply.stream
        self._calls = reply.stream.calls
        self._kept_node = self._calls.host.owner()
        self._decode = decode
        self._stream.is_best_effort = self._calls.streams.is_best_effort(self._stream.peer)
        if self._stream.credit.items:
            self._send_credit()

    def close(self) -> None:
        """Stop reading. The provider closes its generator, which runs its ``finally`` blocks."""
        self._close(None)

    async def _close_and_wait(self, new_parker: NewParker) -> None:
        """Close the stream. In lockstep, also wait until the generator has ended. Raises CallError."""
        stream = self._stream
        self._close(None)
        if (timeout := stream.closing_timeout) is None:
            return
        if not await stream.wait_until_closed(self._calls.host.now() + timeout, new_parker):
            late = RequestTimeout(stream.service, stream.peer, timeout)
            late._remedy = "its generator has not ended yet. If it needs more time, use node.remote(..., timeout=60)"
            raise late
        if isinstance(error := stream.take_closing_error(), CallError):
            raise stream.convert_error(error)

    def _close_with_error(self) -> None:
        """Close the stream, and make later reads raise UsageError. Otherwise a later read would mistake the truncated
        stream for a complete one."""
        self._close(partial(UsageError, _INTERRUPTED.format(self._stream.service)))

    def _close(self, new_error: Callable[[], BaseException] | None) -> None:
        if self._stream.discard(new_error):
            self._calls.streams.keep_closing(self._stream)
            self._calls.send_or_drop(self._stream.peer, (encode_cancel(self._stream.id),))

    def __del__(self) -> None:
        if not self._stream.has_ended:
            self._stream.drop()
            self._calls.streams.keep_closing(self._stream)
            self._calls.streams.cancel_soon(self._stream.peer, self._stream.id)

    def _send_credit(self) -> None:
        self._calls.send_or_drop(self._stream.peer, (encode_credit(self._stream.credit),))

    def _take(self) -> tuple[bytes, ...] | None:
        content, is_credit_due = self._stream.take()
        if is_credit_due:
            self._send_credit()
        return content

    async def _wait_for_item(self, new_parker: NewParker) -> tuple[bytes, ...] | None:
        """Return the next item, or None if no more can come."""
        while True:
            # Read ``has_ended`` before trying to take an item. In the other order, the last item and the end of the
            # stream could both arrive between the two steps, and we would return without that item.
            has_ended = self._stream.has_ended
            if (content := self._take()) is not None or has_ended:
                return content
            if self._stream.ask_for_item():
                self._send_credit()
            await self._wait(new_parker)

    async def _wait(self, new_parker: NewParker) -> None:
        parker, outer = new_parker(), current_call.get()
        wake = parker.wake
        if not self._stream.park(wake):
            return
        if outer is not None:
            outer[0].count_wait(outer[1], +1)
        try:
            self._calls.host.attend()
            if not await parker.park(RETRANSMIT_INTERVAL):
                self._send_credit()
                self._stream.on_silence()
        finally:
            self._stream.unpark(wake)
            if outer is not None:
                outer[0].count_wait(outer[1], -1)

    def _ending(self, regular: type[Exception]) -> BaseException:
        new_error = self._stream.new_error
        error = regular() if new_error is None else new_error()
        return self._stream.convert_error(error) if isinstance(error, CallError) else error

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self._stream.service!r} from {self._stream.peer}>"


class Items[T](_BaseItems[T], Closing):
    """The items of a remote generator, as they arrive.

    If the generator raises an exception, the iteration raises ServiceError after the earlier items. If the provider
    disappears, it raises PeerGone. ``close``, the end of a ``with`` block, and dropping this object end the generator.
    """

    def close(self) -> None:
        """Stop reading. The provider closes its generator, which runs its ``finally`` blocks. If the generator belongs
        to an object, this waits for them, and raises a CallError if they fail or if their end is not confirmed."""
        run(self._close_and_wait(in_thread(self._calls.host)))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            content = self._take()
            if content is None:
                content = run(self._wait_for_item(in_thread_for_item(self._calls.host)))
            if content is not None:
                return self._decode(content)
        except BaseException:
            self._close_with_error()
            raise
        raise self._ending(StopIteration)


class AsyncItems[T](_BaseItems[T]):
    """The items of a remote generator, for ``async for``. The class Items does the same for threads. If the reading
    task is cancelled, the generator ends, too."""

    _reads = 0
    _unwatch: Callable[[], object] | None = None
    """Undoes ``_watch_task``."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        try:
            if self._reads % TURN == 0:
                self._watch_task()
                await checkpoint()
            self._reads += 1
            content = await self._wait_for_item(new_async_parker)
            if content is not None:
                return self._decode(content)
        except BaseException:
            self._close_with_error()
            raise
        raise self._ending(StopAsyncIteration)

    def _watch_task(self) -> None:
        """Arrange to close the stream if the first task that reads it is cancelled between two reads. ``__del__`` is
        not enough for that: a cancelled asyncio task keeps its local variables, and so this iterator, until the task is
        awaited."""
        if self._reads or self._unwatch is not None or running_trio() is not None:
            return
        import asyncio

        if (task := asyncio.current_task()) is not None:
            on_done = partial(_close_if_cancelled, weakref.ref(self))
            task.add_done_callback(on_done)
            self._unwatch = partial(task.get_loop().call_soon_threadsafe, task.remove_done_callback, on_done)

    def __del__(self) -> None:
        super().__del__()
        if self._unwatch is not None:
            with suppress(RuntimeError):  # the event loop is closed
                self._unwatch()

    async def aclose(self) -> None:
        """Like ``close``. If the generator belongs to an object, this also waits for its ``finally`` blocks."""
        await self._close_and_wait(new_async_parker)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()


def _close_if_cancelled(reference: weakref.ref[AsyncItems[Any]], task: asyncio.Task[Any]) -> None:
    items = reference()
    if items is not None and task.cancelled():
        items._close_with_error()
