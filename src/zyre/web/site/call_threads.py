"""Runs the plain functions of ``@page.call`` in threads.

Starlette's thread pool has 40 threads for the whole server, and they also read the site's files. A function that hangs
could use them all up. So each function has its own limit, and the other calls and the site keep working.

If a function is still running after 65 s, a warning names the line at which it is stuck.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Callable
from typing import Final

from anyio import CapacityLimiter, to_thread

from zyre.support.system.stuck_functions import STUCK_AFTER, place_of_thread

__all__ = ["CallThreads"]


#: Most calls of one function that run at the same time. Further ones wait.
_MAX_THREADS: Final = 40
#: Seconds after which ``room.call`` gives up.
_PAGE_TIMEOUT: Final = 60.0

_log = logging.getLogger("zyre")


class CallThreads:
    """The threads for one function of a page. Use it only in the server's event loop."""

    def __init__(self, page: str, name: str) -> None:
        self._page, self._name = page, name
        self._limiter = CapacityLimiter(_MAX_THREADS)
        self._stuck: set[int] = set()

    async def run[Result](self, function: Callable[[], Result]) -> Result:
        """Call the function in a thread, and return its result."""
        loop = asyncio.get_running_loop()
        thread = 0

        def call() -> Result:
            nonlocal thread
            thread = threading.get_ident()
            return function()

        timer = loop.call_later(_PAGE_TIMEOUT + STUCK_AFTER, lambda: self._on_stuck(thread))
        try:
            return await to_thread.run_sync(call, limiter=self._limiter)
        finally:
            timer.cancel()
            self._stuck.discard(thread)

    def _on_stuck(self, thread: int) -> None:
        if not thread:  # the call has not begun
            return
        if not self._stuck:  # one warning, however many calls hang
            _log.warning(
                "%s: the call %r still runs, although a page waits only %g s. It stands in %s. Python cannot end a "
                "thread: give that line a timeout",
                self._page,
                self._name,
                _PAGE_TIMEOUT,
                place_of_thread(thread),
            )
        self._stuck.add(thread)
