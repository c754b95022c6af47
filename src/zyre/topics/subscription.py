"""The objects that ``node.subscribe`` returns."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Generator
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Self

from zyre.core.host import require_started
from zyre.errors import InvalidType, MessagesLost, NodeStopped, UsageError, WouldBlock
from zyre.services.runtime import ServiceNode
from zyre.support.event_loop import checkpoint
from zyre.topics.callback import attach, is_function
from zyre.topics.message import Message
from zyre.topics.reader import Reader
from zyre.topics.router import Router, router_of
from zyre.valid_names import check_text
from zyre.waiting.waits import TURN

__all__ = ["AsyncSubscription", "Subscription"]


#: If a subscription is garbage-collected unread within this many seconds, the program has probably ignored the result
#: of ``subscribe``, and gets a warning.
_IGNORED_RESULT_SECONDS: Final = 0.1
_IGNORED: Final = (
    "the result of node.subscribe(%r) was not used, so the subscription has ended. Write 'for message in "
    "node.subscribe(...):', or use it as a decorator"
)


def _on_dropped(router: Router, reader: Reader) -> None:
    """End a subscription that the program has dropped. The garbage collector may call this with any lock held."""
    host = router.runtime.host
    if not host.lifecycle.over:
        if not reader.was_read and host.now() < reader.began + _IGNORED_RESULT_SECONDS:
            reader.warn_soon(_IGNORED, reader.pattern)
        host.call_soon(partial(router.remove, reader))


class _BaseSubscription[T]:
    """The methods that never wait."""

    def __init__(
        self,
        node: ServiceNode,
        pattern: str,
        annotation: Any,
        callback: Callable[[Any], object] | None,
        newest: bool = False,
    ) -> None:
        if callable(pattern):
            raise InvalidType('subscribe needs a topic or a pattern, as in @node.subscribe("climate/*")')
        check_text("pattern", pattern)
        if not isinstance(newest, bool):
            raise InvalidType(f"newest is {newest!r}; it must be True or False")
        if callback is None and is_function(annotation):
            annotation, callback = Any, annotation
        elif annotation is None:
            annotation = Any
        self._kept_node, self._router = node, router_of(node)
        self._host = self._router.runtime.host
        self._reader = Reader(self._router.runtime, pattern, annotation, newest=newest)
        self._router.add(self._reader)
        self._finalizer = weakref.finalize(self, _on_dropped, self._router, self._reader)
        self._finalizer.atexit = False
        if callback is not None:
            self(callback)

    def __call__[F: Callable[[Any], object]](self, function: F) -> F:
        """Call a function for each message from now on, and return the function. This makes a subscription a
        decorator."""
        if self._reader.callback is not None or self._reader.was_read:
            raise UsageError("this subscription is in use already; call node.subscribe() once for each callback")
        self._finalizer.detach()
        try:
            attach(self._router, self._reader, function)
        except BaseException:
            self.close()
            raise
        return function

    @property
    def pattern(self) -> str:
        """The topic or pattern that was given to ``subscribe``."""
        return self._reader.pattern

    @property
    def dropped(self) -> int:
        """The number of messages that this subscription has lost so far."""
        return self._reader.dropped

    @property
    def rejected(self) -> int:
        """The number of messages that were skipped because their values did not fit the type."""
        return self._reader.rejected

    def _begin_reading(self) -> None:
        if self._reader.callback is not None:
            raise UsageError("the callback of this subscription gets its messages. To wait, call node.run()")
        self._reader.was_read = True
        require_started(self._host, "subscribe(...).get")
        self._is_ready = True

    _is_ready = False
    """Whether ``_begin_reading`` has succeeded, so that further messages need no checks."""

    def get_nowait(self) -> Message[T]:
        """Return the next message without waiting. Raises WouldBlock if there is none, and NodeStopped if none will
        come."""
        if not self._is_ready:
            self._begin_reading()
        message: Message[T] = self._reader.get_nowait()
        return message

    def close(self) -> None:
        """End the subscription, and drop its unread messages. Loops over it end. A second call does nothing."""
        self._finalizer.detach()
        self._router.remove(self._reader)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __repr__(self) -> str:
        state = "closed" if self._reader.is_closed else f"{len(self._reader)} unread"
        return f"<{type(self).__name__} {self.pattern!r} {state}>"


class Subscription[T](_BaseSubscription[T]):
    """What ``Node.subscribe`` returns. Read its messages with ``for`` or ``get``, or decorate a function with it.

        with node.subscribe("climate/*") as subscription:
            message = subscription.get(timeout=10)
            print(message.sender, message.value)

    If messages were lost, reading raises MessagesLost at the place of the gap. You can read on afterwards.

    If several threads read, each message goes to one of them. The subscription ends with ``close``, with its ``with``
    block, or when the node stops. Without a callback, it also ends when the program drops it.
    """

    def get(self, timeout: float | None = None) -> Message[T]:
        """Wait for the next message, and return it. Raises RecvTimeout after ``timeout`` seconds, NodeNotStarted, and
        NodeStopped if no message will come."""
        if not self._is_ready:
            self._begin_reading()
        message: Message[T] | MessagesLost = self._reader.get(timeout)
        if isinstance(message, MessagesLost):
            raise message
        return message

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Message[T]:
        if not self._is_ready:
            self._begin_reading()
        try:
            message: Message[T] | MessagesLost = self._reader.get()
        except NodeStopped:
            raise StopIteration from None
        if isinstance(message, MessagesLost):
            raise message
        return message

    if not TYPE_CHECKING:  # hidden from type checkers, so that they still report this mistake

        def __aiter__(self):
            self.close()
            raise InvalidType("'async for' needs a zyre.AsyncNode, but this is a subscription of a zyre.Node")


class AsyncSubscription[T](_BaseSubscription[T]):
    """A ``Subscription`` of an ``AsyncNode``. Read it with ``async for`` or ``await get()``. No message is lost if a
    task is cancelled while it waits."""

    _turns = 0

    async def get(self, timeout: float | None = None) -> Message[T]:
        """Wait for the next message, and return it. Raises RecvTimeout after ``timeout`` seconds, NodeNotStarted, and
        NodeStopped if no message will come."""
        self._turns += 1
        if self._turns % TURN == 0:
            await checkpoint()
        try:
            return self.get_nowait()
        except WouldBlock:
            self._host.attend()
        message: Message[T] = await self._reader.get_async(timeout)
        return message

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Message[T]:
        try:
            return await self.get()
        except NodeStopped:
            raise StopAsyncIteration from None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        self.close()

    def __await__(self) -> Generator[Any, None, Self]:
        """Allow ``await node.subscribe(...)``, which users of other libraries expect, although ``subscribe`` never
        waits."""
        yield from checkpoint().__await__()
        return self

    if not TYPE_CHECKING:  # hidden from type checkers, so that they still report this mistake

        def __iter__(self):
            self.close()
            raise InvalidType("a subscription of a zyre.AsyncNode needs 'async for'")
