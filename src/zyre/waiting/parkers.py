"""Lets threads and tasks share one coroutine.

Such a coroutine waits on a *parker*: an object on which a thread or task sleeps once, until it is woken. A thread's
parker blocks, so in a thread the coroutine never suspends, and needs no event loop.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any, Protocol, TypeAlias, cast

from zyre.core.host import Host, Parker, Waker

__all__ = ["NewParker", "blocking", "in_thread", "run"]


class _Waiting(Protocol):
    """Lets a thread or a task wait until it is woken."""

    @property
    def wake(self) -> Waker: ...

    async def park(self, timeout: float | None) -> bool: ...


#: A factory for parkers. A task passes ``new_async_parker``, and a thread the result of ``in_thread`` or ``blocking``.
NewParker: TypeAlias = Callable[[], _Waiting]


class _ThreadParker:
    """Gives a blocking parker the interface of an async one. ``park`` blocks the thread, so the coroutine that awaits
    it never suspends."""

    def __init__(self, parker: Parker) -> None:
        self.wake = parker.wake
        self._parker = parker

    async def park(self, timeout: float | None) -> bool:
        return self._parker.park(timeout)


def in_thread(host: Host) -> NewParker:
    """Return a factory of parkers that block the calling thread. The thread reads the network while it waits, so it
    gets a reply sooner."""
    return lambda: _ThreadParker(host.new_reading_parker())


def blocking(host: Host) -> NewParker:
    """Like ``in_thread``, but the thread only sleeps."""
    return lambda: _ThreadParker(host.new_parker())


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in this thread without an event loop, and return its result. The coroutine may wait only with
    parkers from ``in_thread`` or ``blocking``."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast("T", end.value)
    raise AssertionError("the coroutine waits for an event loop")
