"""Calls of functions in asyncio and trio."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Coroutine, Generator
from typing import Any, NoReturn

from zyre.errors import InvalidArguments, InvalidType
from zyre.functions.calling import Remote
from zyre.requests.values import StreamReply
from zyre.waiting.waits import checkpoint, new_async_parker

__all__ = ["AsyncCall", "AsyncRemote"]


class AsyncRemote(Remote):
    """Like Remote, for an AsyncNode. ``follow_loop`` lets the node's own functions run in the caller's event loop."""

    def __init__(self, follow_loop: Callable[[], None], *arguments: Any) -> None:
        super().__init__(*arguments)
        self._follow_loop = follow_loop

    def __call__(self, /, *args: Any, **kwargs: Any) -> AsyncCall:
        try:
            return AsyncCall(self._call_in_task(self._encode(args, kwargs)), self._wanted.name)
        except InvalidArguments as error:  # ``await`` raises it, whether the stub or the provider has refused the call
            return AsyncCall(_fail(error), self._wanted.name)

    async def _call_in_task(self, content: tuple[bytes, ...]) -> Any:
        providers = self._providers()
        self._follow_loop()
        deadline = self._runtime.host.now() + self._timeout
        if providers.is_early and (first := self._first_messages(providers)) is not None:
            await first.wait_in_task(*self._receivers(), self._time_limit(providers))
        try:
            return await self._call(providers, content, deadline, new_async_parker)
        except Exception:
            await checkpoint()  # with a timeout near 0, the task may not have waited at all
            raise

    def _items(self, reply: StreamReply, decode: Callable[[tuple[bytes, ...]], Any]) -> object:
        from zyre.requests.stream_items import AsyncItems

        return AsyncItems(reply, decode)


async def _fail(error: Exception) -> NoReturn:
    await checkpoint()
    raise error


class AsyncCall(Coroutine[Any, Any, Any]):
    """A remote call that has not been sent yet. ``await`` returns its result, and ``async for`` yields the items of a
    remote generator. The object is a coroutine, so it can also be run as a task."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any], name: str) -> None:
        # Python's warning shows this name if the program forgets ``await``.
        coroutine.__qualname__ = f"call({name!r})"  # type: ignore[attr-defined]
        self._coroutine, self._name = coroutine, name
        self._items: Any = None

    def __await__(self) -> Generator[Any, None, Any]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()
        if self._items is not None:
            self._items.close()

    async def aclose(self) -> None:
        """Stop the generator at its provider. If it belongs to an object, wait for its ``finally`` blocks."""
        self.close()
        if self._items is not None:
            await self._items.aclose()

    def __iter__(self) -> NoReturn:
        self.close()
        raise InvalidType(f"with a zyre.AsyncNode, a call of {self._name!r} needs 'await' or 'async for'")

    def __bool__(self) -> NoReturn:
        self.__iter__()

    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        if self._items is None:
            result = await self._coroutine
            if not isinstance(result, AsyncIterator):
                raise InvalidType(f"{self._name!r} is no generator: call it with 'await' instead of 'async for'")
            self._items = result
        return await anext(self._items)

    def __repr__(self) -> str:
        return f"<call of {self._name!r}, which needs 'await' or 'async for'>"
