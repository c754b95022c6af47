"""Checks the timeout that a program gives, and converts it to the time at which the wait ends."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from numbers import Real
from threading import TIMEOUT_MAX

from zyre.errors import InvalidConfig, InvalidType

__all__ = ["deadline_of", "require_seconds", "seconds_until", "wait_limit"]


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


def wait_limit(timeout: float | None) -> float | None:
    """The timeout within the range that locks and queues accept. Raises InvalidType, InvalidConfig."""
    if timeout is None:
        return None
    require_seconds(timeout)
    return max(0.0, min(timeout, TIMEOUT_MAX))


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
