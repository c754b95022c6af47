"""A request to a group that a newly started ``AsyncNode`` defers until it has discovered the group's members."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from zyre.fates import Fate
from zyre.requests.async_requests import AsyncAnswers
from zyre.waiting.receipts import Receipt

if TYPE_CHECKING:
    from zyre.requests.dispatcher import Calls
    from zyre.requests.values import Reply
    from zyre.waiting.parkers import NewParker

__all__ = ["DeferredAnswers"]


class DeferredAnswers(AsyncAnswers):
    """The replies to a deferred request. ``AsyncNode.ask`` is not a coroutine, and cannot wait for discovery. So it
    hands the sending to ``keep``, which performs it later. The timeout starts when the request is sent."""

    def __init__(
        self,
        calls: Calls,
        group: str,
        service: str,
        content: tuple[bytes, ...],
        quorum: int | None,
        timeout: float,
        is_open: bool,
        *,
        keep: Callable[[str, int, Callable[[], object]], None],
    ) -> None:
        self._keep, self._departure = keep, Receipt(calls.host)
        super().__init__(calls, group, service, content, quorum, timeout, is_open)

    def _send(self, timeout: float, content: tuple[bytes, ...]) -> None:
        self._keep(self._group, sum(map(len, content)), partial(self._send_now, timeout, content))

    def _send_now(self, timeout: float, content: tuple[bytes, ...]) -> None:
        try:
            if not self._ended:
                self._deadline = self._calls.host.now() + timeout
                super()._send(timeout, content)
        finally:
            self._departure.settle(Fate.UNKNOWN)

    async def _next(self, new_parker: NewParker) -> Reply | None:
        # Count this task as a waiter, so that the cancellation of another task does not close the request.
        self._waiting.append(None)
        try:
            await self._departure
        finally:
            self._waiting.pop()
        return await super()._next(new_parker)
