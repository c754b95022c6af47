"""Warns if a function that was registered with ``node.on`` does not return.

Such functions are called in order, so the others have to wait for it. Without the warning, the program would seem to
get no more messages.
"""

from __future__ import annotations

import logging
from typing import Final

from zyre.support.system.stuck_functions import STUCK_AFTER, Stopwatches, place_of_task, place_of_thread
from zyre.waiting.handlers import Handlers, name_of, running
from zyre.waiting.watchdog import CHECK_INTERVAL, Watchdog

__all__ = ["StuckHandlers"]

_log = logging.getLogger("zyre")

#: The names of the functions that were reported. All nodes share this set, because they also share ``running``.
_reported: Final[set[str]] = set()


class StuckHandlers:
    """Lets the watchdog check the running functions, as long as the program reads events of a node."""

    def __init__(self, watchdog: Watchdog, handlers: Handlers) -> None:
        self._watchdog, self._handlers = watchdog, handlers
        self._stopwatches = Stopwatches[int]()
        self._calls: dict[int, object] = {}
        """The calls of the last check. We keep them, so that no later call can get the same ``id``."""
        self._is_watched = False
        handlers.notify(self._watch)

    def _watch(self) -> None:
        if not self._is_watched:
            self._is_watched = self._watchdog.watch(self._check)

    def _check(self, elapsed: float) -> float | None:
        # Clear the flag first, so that the next event restarts the checks if this one is the last.
        self._is_watched = False
        was_active = self._handlers.notify(self._watch)
        calls = {id(call): (runner, call) for runner, call in running.copy().items()}
        for key in self._stopwatches.advance(calls, elapsed):
            runner, (handler, _) = calls[key]
            _warn(runner, name_of(handler))
        self._calls = dict(calls)
        if not was_active and not calls:
            return None
        self._is_watched = True
        return CHECK_INTERVAL


def _warn(runner: object, name: str) -> None:
    if name not in _reported:
        _reported.add(name)
        _log.warning(
            "%s, which is registered with node.on(), has not returned for over %g seconds, and stands in %s. Until it "
            "returns, its reader calls no other function and gets no event: move slow work to a thread or task",
            name,
            STUCK_AFTER,
            place_of_thread(runner) if isinstance(runner, int) else place_of_task(runner),
        )
