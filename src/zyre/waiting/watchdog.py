"""The watchdog of a node, which notices that a function of the program does not return: a service, a handler or a job.

Python cannot kill a running function, so the checks only report it. ``support.system.stuck_functions`` tells which
calls are stuck, and at which line.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final, TypeAlias
from weakref import WeakMethod

from zyre.core.host import Host, Parker
from zyre.errors import NodeStopped

__all__ = ["CHECK_INTERVAL", "Watchdog"]

#: A method that takes the seconds since the last check. It returns the seconds until the next check, or None if it has
#: nothing left to watch.
_Check: TypeAlias = Callable[[float], float | None]

CHECK_INTERVAL: Final = 0.5
"""The usual number of seconds between two checks."""

_log = logging.getLogger("zyre")


class Watchdog:
    """Runs the checks of one node in a thread, which exists only while one of them has something to watch."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._guard = threading.Lock()
        """Protects the attributes below. A thread that holds it takes no other lock."""
        self._checks: dict[WeakMethod[_Check], None] = {}
        """The checks of the next round. The references are weak, so that a dropped node can stop."""
        self._has_thread = False
        self._parker: Parker | None = None
        """Wakes the thread. None while the thread works, or has been woken."""

    def watch(self, check: _Check) -> bool:
        """Call the method ``check`` soon, and again until it returns None. Returns False if no thread can be started.
        The caller may hold any lock."""
        with self._guard:
            self._checks[WeakMethod(check)] = None
            parker, self._parker = self._parker, None
            if parker is not None:
                parker.wake()
            self._has_thread = self._has_thread or self._host.spawn(self._run)
            return self._has_thread

    def _run(self) -> None:
        checked_at = self._host.now()
        while True:
            with self._guard:
                checks, self._checks, self._parker = self._checks, {}, None
            before, checked_at = checked_at, self._host.now()
            # If the whole process was paused, much time has passed although no function had a chance to return. So we
            # count at most two intervals.
            elapsed = min(checked_at - before, 2 * CHECK_INTERVAL)
            delays = {check: delay for check in checks if (delay := _run_check(check, elapsed)) is not None}
            with self._guard:
                delay = 0.0 if self._checks else min(delays.values(), default=0.0)
                self._checks |= dict.fromkeys(delays)
                if not self._checks or self._host.lifecycle.over:
                    self._has_thread = False
                    return
                parker = self._parker = self._host.new_parker()
            parker.park(delay)


def _run_check(reference: WeakMethod[_Check], elapsed: float) -> float | None:
    try:
        check = reference()
        return None if check is None else check(elapsed)
    except NodeStopped:
        return None
    except Exception:  # the other checks must go on
        with suppress(Exception):  # ``logging`` raises ValueError if the program has closed standard error
            _log.exception("a check of the watchdog has failed")
        return CHECK_INTERVAL
