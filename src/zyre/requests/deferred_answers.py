"""A request to a group that a newly started ``AsyncNode`` defers until it has discovered the group's members."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.host import PEER_POLL_INTERVAL
from zyre.requests.async_requests import AsyncAnswers

if TYPE_CHECKING:
    from zyre.requests.dispatcher import Calls
    from zyre.requests.time_limit import TimeLimit
    from zyre.requests.values import Reply
    from zyre.waiting.parkers import NewParker

__all__ = ["DeferredAnswers"]

#: If no member has appeared, the request is sent at its deadline, by another thread. That may take this many seconds.
_SEND_GRACE: Final = 0.25


class DeferredAnswers(AsyncAnswers):
    """The replies to a deferred request. ``AsyncNode.ask`` is not a coroutine, and cannot wait for discovery. So it
    hands the sending to ``keep``, which performs it later. ``limit`` covers that wait, too."""

    def __init__(
        self,
        calls: Calls,
        group: str,
        service: str,
        content: tuple[bytes, ...],
        quorum: int | None,
        limit: TimeLimit,
        is_open: bool,
        *,
        keep: Callable[[str, int, Callable[[], object], TimeLimit], None],
    ) -> None:
        self._keep, self._limit = keep, limit
        self._has_left = False
        super().__init__(calls, group, service, content, quorum, limit.left, is_open)

    def _send(self, timeout: float, content: tuple[bytes, ...]) -> None:
        self._keep(self._group, sum(map(len, content)), partial(self._send_now, content), self._limit)

    def _send_now(self, content: tuple[bytes, ...]) -> None:
        try:
            if not self._ended:
                super()._send(self._limit.left, content)
        finally:
            self._has_left = True

    async def _next(self, new_parker: NewParker) -> Reply | None:
        # Count this task as a waiter, so that the cancellation of another task does not close the request.
        self._waiting.append(None)
        try:
            while not self._has_left and not self._ended:
                if self._calls.host.now() > self._limit.deadline + _SEND_GRACE:
                    self.close()
                    raise self._limit.not_sent()
                await new_parker().park(PEER_POLL_INTERVAL)
        finally:
            self._waiting.pop()
        return await super()._next(new_parker)
