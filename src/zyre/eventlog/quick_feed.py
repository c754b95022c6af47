"""A queue for readers of an event log. While a reader waits, it processes arriving messages itself. This is faster than
waiting for the background thread."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from typing import Any

from zyre.core.host import Host, Waker
from zyre.services.feed import Feed
from zyre.services.message_wait import MessageWait
from zyre.services.runner import Runner

__all__ = ["QuickFeed"]


class _Leading:
    """Wraps a QuickFeed while the thread that waits on it reads the node's socket itself. That thread will also process
    the messages that arrive, so the wrapper tells ``Runner`` not to wake the background thread for them."""

    def __init__(self, park: Callable[[Waker], bool], unpark: Callable[[Waker], None], runner: Runner[Any]) -> None:
        self._park, self._unpark = park, unpark
        self._runner = runner

    def park(self, waker: Waker) -> bool:
        """Register ``waker``, which another thread calls once when there may be an item. Returns False instead if an
        item or an unprocessed message may be there already."""
        if not self._runner.lead():
            return False
        if self._park(waker):
            return True
        self._runner.end_leading(is_interrupted=False)
        return False

    def unpark(self, waker: Waker) -> None:
        """Unregister ``waker`` when the waiting thread has finished reading the socket, and let the background thread
        process arriving messages again."""
        self._unpark(waker)
        self._runner.end_leading(is_interrupted=sys.exc_info()[0] is not None)


class QuickFeed[T](Feed[T]):
    """A queue that wakes its reader as soon as a message arrives for the node. The reader then processes the message
    itself."""

    def __init__(self, runner: Runner[Any], host: Host, more: Callable[[], Iterable[T]]) -> None:
        super().__init__(host, more)
        self._runner = runner
        self._wait = MessageWait(runner, super().park, super().unpark)
        self._place = _Leading(super().park, super().unpark, runner)

    def _next(self) -> Any:
        if self._runner.has_arrived:
            self._runner.catch_up()
        return super()._next()

    def park(self, waker: Waker) -> bool:
        """Store the function ``waker``, which is called once when there may be an item in the queue or a message for
        the node. Returns False if there may be one already."""
        return self._wait.park(waker)

    def unpark(self, waker: Waker) -> None:
        """Remove the function that ``park`` has stored, because the reader does not wait any more."""
        self._wait.unpark(waker)
