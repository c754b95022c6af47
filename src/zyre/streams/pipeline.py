"""The building blocks of streams: sources of items, and steps that change or filter the items.

A source never waits. ``poll`` returns an item, or raises NotYet or Ended. To wait, a caller registers a function with
``park``, and polls again when the function is called or at the time ``next_at``. So each operation is written only
once, for threads and for async tasks; only the waiting differs.
"""

from __future__ import annotations

import itertools
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Protocol

from zyre.core.host import Host, Waker
from zyre.core.timers import NEVER
from zyre.engine.threads import ThreadParker
from zyre.errors import NodeStopped, RecvTimeout
from zyre.events import Event
from zyre.support.deadline import grace_after_pause
from zyre.waiting.handlers import call_handlers
from zyre.waiting.waits import Timekeeper

__all__ = [
    "Ended",
    "Every",
    "Limited",
    "Merged",
    "NodeSource",
    "NotYet",
    "RealTime",
    "Source",
    "Step",
    "Stepped",
]


#: Maximum number of items that one call of ``poll`` filters out before it raises NotYet. Without a limit, a flood of
#: unwanted items would delay timeouts and starve other tasks.
_MAX_FILTERED_PER_POLL = 64


class NotYet(Exception):
    """Raised by a source that has no item now."""


class Ended(Exception):
    """Raised by a source that will never have another item."""


class RealTime:
    """The clock of this computer, for sources without a node."""

    now = staticmethod(time.monotonic)
    new_parker = ThreadParker


class Source[T](Protocol):
    """Provides items without waiting."""

    time: Timekeeper

    def poll(self) -> T:
        """Return the next item. Raises NotYet or Ended, or RecvTimeout if a time limit is set to raise it."""

    def park(self, waker: Waker) -> bool:
        """Call ``waker`` once when there may be an item. If there may be one already, return False without calling
        ``waker``."""

    def unpark(self, waker: Waker) -> None:
        """Do not call ``waker`` any more."""

    def next_at(self) -> float:
        """Time at which to call ``poll`` again, even if no waker was called; infinity if that is not needed."""


class NodeSource:
    """The events of a node. If two streams read from one node, each event goes to only one of them.

    ``take`` returns the next event and the registered functions to call for it, or None if no event is waiting.
    """

    def __init__(self, take: Callable[[], tuple[Event, Iterable[Callable[..., object]]] | None], host: Host) -> None:
        self.time: Timekeeper = host
        self._take = take
        self._host = host
        self._event_queue = host.event_queue

    def poll(self) -> Event:
        try:
            taken = self._take()
            if taken is None:
                raise NotYet
            event, handlers = taken
            call_handlers(handlers, event)
            return event
        except NodeStopped:
            if not self._host.lifecycle.over:  # the exception came from a handler that used another, stopped node
                raise
            raise Ended from None

    def park(self, waker: Waker) -> bool:
        return self._event_queue.park(waker)

    def unpark(self, waker: Waker) -> None:
        self._event_queue.unpark(waker)

    def next_at(self) -> float:
        timeout = self._event_queue.poll_timeout(None)
        return NEVER if timeout is None else self.time.now() + timeout


class Every:
    """Produces an item every ``seconds``: the numbers 1, 2, 3, and so on. Items that were not read in time are
    skipped."""

    def __init__(self, seconds: float, clock: Timekeeper) -> None:
        self.time = clock
        self._seconds = seconds
        self._at = clock.now() + seconds
        self._ticks = 0

    def poll(self) -> int:
        now = self.time.now()
        if now < self._at:
            raise NotYet
        self._at += self._seconds * (1 + (now - self._at) // self._seconds)
        self._ticks += 1
        return self._ticks

    def park(self, waker: Waker) -> bool:
        return True

    def unpark(self, waker: Waker) -> None:
        pass

    def next_at(self) -> float:
        return self._at


class Limited[T]:
    """Adds a time limit to a source. The time begins with the first call of ``poll``.

    If ``renewed`` is true, the limit restarts with each item; otherwise it covers all items together. When the time is
    up, the source raises RecvTimeout if ``error`` is true, and otherwise ends.
    """

    def __init__(self, source: Source[T], seconds: float, *, renewed: bool, error: bool) -> None:
        self.time = source.time
        self._source = source
        self._seconds = seconds
        self._renewed = renewed
        self._error = error
        self._end: float | None = None
        self._has_had_grace = False

    def poll(self) -> T:
        now = self.time.now()
        if (end := self._end) is None:  # read only once, because another thread may renew the limit
            end = self._end = now + self._seconds
            self._has_had_grace = False
        if not self._renewed and not now < end:
            raise Ended
        try:
            item = self._source.poll()
        except NotYet:
            if now < end:
                raise
            if not self._has_had_grace and (grace := grace_after_pause(now - end, self._seconds)):
                self._end, self._has_had_grace = now + grace, True
                raise
            if self._error:
                self._end = None
                raise RecvTimeout(self._seconds) from None
            raise Ended from None
        if self._renewed:
            self._end = None
        return item

    def park(self, waker: Waker) -> bool:
        return self._source.park(waker)

    def unpark(self, waker: Waker) -> None:
        self._source.unpark(waker)

    def next_at(self) -> float:
        # ``_end`` is None if another reader has just taken an item. Ask for a ``poll`` at once, which restarts the
        # limit.
        end = self._end
        return min(self._source.next_at(), self.time.now() if end is None else end)


class Merged[T]:
    """Merges several sources. They are polled in turn, so that each gets its chance. Ends when all sources have
    ended."""

    def __init__(self, sources: Iterable[Source[T]]) -> None:
        self._sources = deque(sources)
        self.time: Timekeeper = self._sources[0].time if self._sources else RealTime()

    def poll(self) -> T:
        for source in tuple(self._sources):  # a copy, because another thread may read this stream, too
            self._sources.rotate(-1)  # rotate before polling, so that a failing source cannot starve the others
            try:
                return source.poll()
            except NotYet:
                pass
            except Ended:
                with suppress(ValueError):
                    self._sources.remove(source)
        raise NotYet if self._sources else Ended

    def park(self, waker: Waker) -> bool:
        once = _Once(waker)
        parked: list[Source[T]] = []
        for source in tuple(self._sources):
            if not source.park(once):
                for other in parked:
                    other.unpark(once)
                return False
            parked.append(source)
        return bool(parked)

    def unpark(self, waker: Waker) -> None:
        for source in tuple(self._sources):
            source.unpark(_Once(waker))

    def next_at(self) -> float:
        return min((source.next_at() for source in tuple(self._sources)), default=NEVER)


class _Once:
    """A wake-up function for several sources. Only its first call reaches the original function.

    Two objects that wrap the same function compare equal. ``unpark`` can therefore remove the registered object by
    passing a new one.
    """

    def __init__(self, waker: Waker) -> None:
        self._waker = waker
        self._left = [None]

    def __call__(self) -> None:
        try:
            self._left.pop()  # atomic, so only one thread succeeds
        except IndexError:
            return
        self._waker()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Once) and other._waker == self._waker

    def __hash__(self) -> int:
        return hash(self._waker)


class Step:
    """An operation on the items of a stream. Each item can have any number of results. ``done`` is True when no more
    results can follow."""

    done = False

    def feed(self, item: Any) -> Sequence[Any]:
        raise NotImplementedError


class Each(Step):
    """Replaces each item by the items that ``function`` returns for it."""

    def __init__(self, function: Callable[[Any], Sequence[Any]]) -> None:
        self.feed = function  # type: ignore[assignment,method-assign]


class Take(Step):
    def __init__(self, count: int) -> None:
        self._count = count
        self._taken = itertools.count(1)  # atomic, because several threads may read one stream
        self.done = count <= 0

    def feed(self, item: Any) -> Sequence[Any]:
        number = next(self._taken)
        if number >= self._count:
            self.done = True
        return (item,) if number - 1 < self._count else ()


class TakeWhile(Step):
    def __init__(self, wanted: Callable[[Any], object]) -> None:
        self._wanted = wanted

    def feed(self, item: Any) -> Sequence[Any]:
        if self._wanted(item):
            return (item,)
        self.done = True
        return ()


class Scan(Step):
    def __init__(self, function: Callable[[Any, Any], Any], state: Any) -> None:
        self._function = function
        self._state = state
        self._turn = threading.RLock()

    def feed(self, item: Any) -> Sequence[Any]:
        with self._turn:  # without the lock, two threads could start from the same state and lose an item
            self._state = self._function(self._state, item)
            return (self._state,)


class Stepped[T]:
    """Passes the items of a source through several steps. If a step raises an exception, only its item is lost.

    Several threads or tasks may read. No lock is held, so a step that hangs in one thread does not stop the others.
    """

    def __init__(self, source: Source[Any], steps: Sequence[Step]) -> None:
        self.time = source.time
        self._source = source
        self._steps = steps
        self._endings = [step for step in steps if isinstance(step, (Take, TakeWhile))]
        self._pending: list[tuple[Any, int]] = []
        """If a step returns several results, the extra ones wait on this stack, each with the index of its next
        step."""
        self._waiting: dict[Waker, _Once] = {}
        """The parked readers, tracked only if a step can end the stream. They must be woken from here when that
        happens, because the source does not know about it."""

    def poll(self) -> T:
        for _ in range(_MAX_FILTERED_PER_POLL):
            if (pending := self._pop_pending() if self._pending else None) is not None:
                results = self._feed(*pending)
            elif self._endings and self._has_ended():
                raise Ended
            else:
                results = self._feed(self._source.poll(), 0)
            if self._waiting and self._has_ended():
                for wake in tuple(self._waiting.values()):
                    wake()
            for result in results:
                return result
        raise NotYet

    def _has_ended(self) -> bool:
        return any(step.done for step in self._endings)

    def _pop_pending(self) -> tuple[Any, int] | None:
        try:
            return self._pending.pop()
        except IndexError:  # another thread has taken it
            return None

    def _feed(self, item: Any, first: int) -> Sequence[T]:
        """Pass an item through the steps, from the index ``first`` on. Returns one result or none.

        If a step returns several results, the first one goes through all later steps before the second one. So when a
        step ends the stream, the remaining results are not processed.
        """
        for following, step in enumerate(self._steps[first:], first + 1):
            try:
                results = () if step.done else step.feed(item)
            except (StopIteration, StopAsyncIteration) as error:  # it would silently end the reader's loop
                raise RuntimeError(f"a function of a stream raised {type(error).__name__}") from error
            if not results:
                return ()
            item = results[0]
            if len(results) > 1:
                self._pending += [(result, following) for result in reversed(results[1:])]
        return (item,)

    def park(self, waker: Waker) -> bool:
        if self._pending:
            return False
        if not self._endings:
            return self._source.park(waker)
        once = self._waiting[waker] = _Once(waker)
        if not self._has_ended() and self._source.park(once):
            return True
        del self._waiting[waker]
        return False

    def unpark(self, waker: Waker) -> None:
        self._source.unpark(self._waiting.pop(waker, waker))

    def next_at(self) -> float:
        return self._source.next_at()
