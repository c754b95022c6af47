"""Lets a thread that waits for a result of a service process arriving messages itself, which is faster than waiting for
the background thread."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from zyre.core.host import Waker
from zyre.services.runner import Runner

__all__ = ["MessageWait"]


class MessageWait:
    """Wakes a waiting thread for a message to the service, and for the service's own signal, whichever comes first.

    ``park`` stores a function that the service's signal calls, and returns False if there was a signal already.
    ``unpark`` removes the function.
    """

    def __init__(self, runner: Runner[Any], park: Callable[[Waker], bool], unpark: Callable[[Waker], None]) -> None:
        self._runner, self._park, self._unpark = runner, park, unpark
        self._alarms: dict[Waker, Waker] = {}
        """For the ``waker`` of each waiting thread or task, the function that stands for it."""

    def park(self, waker: Waker) -> bool:
        """Store the function ``waker``, which is called once for a signal or a message. Returns False if there may be
        one already."""
        wakers = [waker]

        def wake() -> None:
            """Call ``waker`` only once, although two threads may call this function at the same time: one for the
            signal, one for a message."""
            try:
                wakers.pop()()
            except IndexError:
                pass

        if not self._park(wake):
            return False
        self._alarms[waker] = wake
        if self._runner.wake_instead(wake):
            return True
        self._unpark(wake)
        if wakers:
            del self._alarms[waker]  # the caller does not wait, and so does not call ``unpark``
            return False
        return True  # ``waker`` was already called: the wait ends at once

    def unpark(self, waker: Waker) -> None:
        """Remove the function that ``park`` has stored, because the thread does not wait any more."""
        alarm = self._alarms.pop(waker, None)
        if alarm is not None:
            self._unpark(alarm)
            self._runner.end_reading(alarm, is_interrupted=sys.exc_info()[0] is not None)
