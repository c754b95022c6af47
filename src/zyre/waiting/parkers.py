"""Lets threads and tasks share one coroutine.

Such a coroutine waits on a *parker*: an object on which a thread or task sleeps once, until it is woken. A thread's
parker blocks, so in a thread the coroutine never suspends, and needs no event loop.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Final, Protocol, TypeAlias, cast

from zyre.core.host import Host, Parker, Waker

__all__ = [
    "Interruption",
    "NewParker",
    "blocking",
    "in_thread",
    "in_thread_for_item",
    "interruptible",
    "may_be_interrupted",
    "run",
]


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


def in_thread_for_item(host: Host) -> NewParker:
    """Like ``in_thread``, for a wait that an ``Interruption`` may end."""
    return lambda: _ThreadParker(interruptible(host.new_reading_parker()))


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


class Interruption:
    """Ends a generator that a thread runs, even while it waits for an item, such as a subscription's next message.

    Once ``is_due`` returns True, that wait raises GeneratorExit, as a ``yield`` does in a closed generator. This
    happens only once, and never in a call or while sending, so that ``finally`` blocks can do their work.
    """

    def __init__(self, is_due: Callable[[], bool]) -> None:
        self.is_due = is_due
        self.has_happened = False
        self.waker: Waker | None = None

    def wake(self) -> None:
        """Any thread calls this after ``is_due`` has become true."""
        if (waker := self.waker) is not None:
            waker()

    def advance[T](self, generator: Iterator[T], end: T) -> T:
        """Like ``next(generator, end)``. If the generator is interrupted, the result is ``end``, too."""
        _interruptions[thread := threading.get_ident()] = self
        try:
            return next(generator, end)
        except GeneratorExit:
            if not self.has_happened:
                raise
            return end
        finally:
            del _interruptions[thread]


#: For each thread that is inside a remote generator, by the thread's id.
_interruptions: Final[dict[int, Interruption]] = {}


class _InterruptibleParker:
    def __init__(self, parker: Parker, interruption: Interruption) -> None:
        self._parker, self._interruption = parker, interruption
        self._unused = {None: parker.wake}

    def wake(self) -> None:
        # The item and the interruption may come together, but a parker must be woken only once.
        if (waker := self._unused.pop(None, None)) is not None:
            waker()

    def park(self, timeout: float | None) -> bool:
        interruption = self._interruption
        interruption.waker = self.wake
        try:
            if interruption.is_due():
                interruption.has_happened = True
                raise GeneratorExit
            return self._parker.park(timeout)
        finally:
            interruption.waker = None


def may_be_interrupted() -> bool:
    """Whether this thread must wait for items with an ``interruptible`` parker."""
    return (current := _interruptions.get(threading.get_ident())) is not None and not current.has_happened


def interruptible(parker: Parker) -> Parker:
    """Let an ``Interruption`` end the wait of a parker. The wait may then return without an item, so use it in a loop:
    the next wait raises GeneratorExit."""
    return _InterruptibleParker(parker, _interruptions[threading.get_ident()]) if may_be_interrupted() else parker
