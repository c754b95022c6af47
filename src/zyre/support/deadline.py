"""Validates timeouts, and implements blocking waits that Ctrl-C can interrupt on every system."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from math import inf
from numbers import Real
from typing import TYPE_CHECKING, Final

from zyre.errors import InvalidConfig, InvalidType

if TYPE_CHECKING:
    import queue

__all__ = [
    "deadline_of",
    "grace_after_pause",
    "piece_of",
    "require_seconds",
    "seconds_until",
    "take_from",
    "wait_in_pieces",
]


#: Maximum time in seconds for which the main thread blocks in one call. On Windows, Ctrl-C does not interrupt a wait
#: for a lock or a socket, and Python raises KeyboardInterrupt only when the wait is over. So a long wait is split into
#: short pieces there.
_MAIN_PIECE: Final = 0.2 if sys.platform == "win32" else threading.TIMEOUT_MAX
#: If a wait ends more than this many seconds after its deadline, we assume that the process was suspended. This is also
#: the longest extra time that ``grace_after_pause`` grants.
_SUSPENSION_THRESHOLD: Final = 0.25


def grace_after_pause(late: float, timeout: float | None) -> float:
    """Return how many more seconds to wait for a message, given that the wait ended ``late`` seconds after its
    deadline.

    If the process was suspended, for example by Ctrl-Z or a debugger, libzmq's thread was suspended as well. A message
    that arrived in time may then still be in the kernel's buffer, and a timeout would be wrong. Callers must grant the
    extra time only once per wait. Otherwise, the wait might never end on an overloaded computer.
    """
    return (
        min(timeout, _SUSPENSION_THRESHOLD)
        if timeout is not None and timeout > 0 and late > _SUSPENSION_THRESHOLD
        else 0.0
    )


def deadline_of(now: Callable[[], float], timeout: float | None) -> float | None:
    """The time ``timeout`` seconds from now; None if there is no limit. Raises InvalidType, InvalidConfig."""
    if timeout is None:
        return None
    try:
        deadline = now() + timeout
    except TypeError:
        require_seconds(timeout)
        raise
    if deadline != deadline:
        require_seconds(timeout)
    return deadline


def piece_of[Timeout: float | None](timeout: Timeout) -> Timeout | float:
    """Return how much of ``timeout`` the calling thread may spend in one blocking call without missing Ctrl-C."""
    if _MAIN_PIECE == threading.TIMEOUT_MAX or threading.current_thread() is not threading.main_thread():
        return timeout
    return _MAIN_PIECE if timeout is None or timeout > _MAIN_PIECE else timeout


def wait_in_pieces(wait: Callable[[float | None], object], timeout: float | None) -> bool:
    """Call ``wait(seconds)``, for example ``Event.wait``, repeatedly until it returns true, so that Ctrl-C can
    interrupt between the calls. Returns False if ``timeout`` expires first. Raises InvalidType, InvalidConfig.
    """
    return any(map(wait, _pieces(timeout)))


def take_from[Item](items: queue.Queue[Item] | queue.SimpleQueue[Item], timeout: float | None) -> Item:
    """Wait for the next item. Raises queue.Empty after the timeout, InvalidType, InvalidConfig."""
    # The caller has imported ``queue``; we avoid the import because a plain node never needs it.
    empty = sys.modules["queue"].Empty
    for piece in _pieces(timeout):
        with suppress(empty):
            return items.get(timeout=piece)
    raise empty


def _pieces(timeout: float | None) -> Iterator[float | None]:
    deadline = deadline_of(time.monotonic, timeout)
    while True:
        left = seconds_until(time.monotonic, deadline)
        piece = piece_of(left and min(left, threading.TIMEOUT_MAX))
        yield piece
        if piece == left:
            return


def require_seconds(timeout: object, name: str = "timeout") -> None:
    """Raise InvalidType if a timeout is not a number, for example a text from the command line. Raise InvalidConfig for
    NaN, because the wait would never end."""
    if not isinstance(timeout, (float, int, Real)):
        raise InvalidType(f"{name} is {timeout!r}; it must be a number of seconds, such as 2.0") from None
    if timeout != timeout:
        raise InvalidConfig(f"{name} is nan; it must be a number of seconds, such as 2.0")


def seconds_until(now: Callable[[], float], deadline: float | None) -> float | None:
    """The rest of a timeout, at least 0; None if there is no limit."""
    return None if deadline is None or deadline == inf else max(0.0, deadline - now())
