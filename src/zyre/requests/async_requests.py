"""Requests, and the replies of a group, in asyncio and trio."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial
from typing import Final

from zyre.requests.outgoing_requests import BaseAnswers, ask_peer
from zyre.requests.values import Reply
from zyre.waiting.waits import new_async_parker

__all__ = ["AsyncAnswers", "ask_peer_in_task"]

ask_peer_in_task: Final = partial(ask_peer, new_parker=new_async_parker)


class AsyncAnswers(BaseAnswers):
    """The replies of a group, for ``async for``: see ``AsyncNode.ask``. The class Answers does the same for threads."""

    def __aiter__(self) -> AsyncIterator[Reply]:
        return self

    async def __anext__(self) -> Reply:
        reply = await self._next(new_async_parker)
        if reply is None:
            raise StopAsyncIteration
        return reply

    async def all(self) -> tuple[Reply, ...]:
        """Wait until no more replies can come, and return all replies. Raises NoQuorum."""
        return await self._all(new_async_parker)

    async def __aenter__(self) -> AsyncAnswers:
        return self

    async def __aexit__(self, *error: object) -> None:
        self.close()
