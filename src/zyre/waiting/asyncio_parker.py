"""Lets tasks of asyncio wait until another thread has something for them. This module imports asyncio, so programs with
trio do not load it."""

from __future__ import annotations

import asyncio
import math
import threading
from collections import deque
from collections.abc import Callable
from contextvars import Context
from typing import Any, Final
from weakref import WeakValueDictionary

from zyre.engine.receiving.loop_reader import READING, LoopReader

__all__ = ["AsyncioParker", "PromptFuture"]


class PromptFuture(asyncio.Future[bool]):
    """A future that resumes its only waiting task immediately. An ordinary future resumes the task in the next
    iteration of the event loop, which would cost a tenth of a message's round-trip time."""

    _task: tuple[Callable[..., object], Context | None] | None = None

    def add_done_callback(self, callback: Callable[..., object], *, context: Context | None = None) -> None:
        self._task = callback, context

    def finish(self, result: bool) -> None:
        """Set the result, and continue the task. Call this only in a callback of the event loop, because no other task
        may be running. Does nothing if the future is done."""
        if self.done():
            return
        self.set_result(result)
        if self._task is not None:
            callback, context = self._task
            if context is None:
                callback(self)
            else:
                context.run(callback, self)

    def cancel(self, msg: Any = None) -> bool:
        if not super().cancel(msg):
            return False
        if self._task is not None:
            callback, context = self._task
            self.get_loop().call_soon(callback, self, context=context)
        return True


class _Timeouts:
    """The deadlines of the tasks that wait in one event loop.

    Most waits end long before their timeout, and setting and cancelling a timer for each wait would take a sixth of the
    time of a request. So all waits share one timer, for the earliest deadline. When that timer fires, each task that is
    still waiting gets a timer of its own.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._deadlines: dict[AsyncioParker, float] = {}
        self._own_timers: dict[AsyncioParker, asyncio.TimerHandle] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._earliest = math.inf

    def add(self, parker: AsyncioParker, timeout: float) -> None:
        deadline = self._deadlines[parker] = self._loop.time() + timeout
        if deadline < self._earliest:
            if self._timer is not None:
                self._timer.cancel()
            self._earliest = deadline
            self._timer = self._loop.call_at(deadline, self._set_own_timers, context=Context())

    def remove(self, parker: AsyncioParker) -> None:
        if self._deadlines.pop(parker, None) is None:
            self._own_timers.pop(parker).cancel()

    def _set_own_timers(self) -> None:
        self._timer, self._earliest = None, math.inf
        deadlines, self._deadlines = self._deadlines, {}
        for parker, deadline in deadlines.items():
            self._own_timers[parker] = self._loop.call_at(deadline, parker.proceed)


#: The ``_Timeouts`` of each event loop. The values are weak: an entry lives only as long as its timer or a waiting
#: task, so it does not keep a closed event loop alive.
_TIMEOUTS: Final[WeakValueDictionary[asyncio.AbstractEventLoop, _Timeouts]] = WeakValueDictionary()


class _Wakeups:
    """The tasks of one event loop that other threads have woken. They share one ``call_soon_threadsafe``, because each
    such call writes to a socket, and the waking thread loses the GIL during the write."""

    def __init__(self) -> None:
        self.parkers: deque[AsyncioParker] = deque()
        self.has_begun = False

    def resume_all(self) -> None:
        self.has_begun = True
        try:
            while self.parkers:
                self.parkers.popleft()._end()
        finally:
            if self.parkers:  # a task has raised KeyboardInterrupt or SystemExit, and the loop may run again
                asyncio.get_running_loop().call_soon(self.resume_all)


#: The latest ``_Wakeups`` of each event loop, for as long as it is scheduled.
_WAKEUPS: Final[WeakValueDictionary[asyncio.AbstractEventLoop, _Wakeups]] = WeakValueDictionary()


class AsyncioParker:
    """Lets one task of asyncio wait until it is woken."""

    __slots__ = ("_loop", "_thread", "_woken")

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._woken = PromptFuture(loop=self._loop)

    def wake(self) -> None:
        woken = READING.get(self._thread)
        if woken is not None and self._thread == threading.get_ident():
            woken.append(self._end)
            return
        if (wakeups := _WAKEUPS.get(self._loop)) is not None and not wakeups.has_begun:
            wakeups.parkers.append(self)
            if not wakeups.has_begun:  # otherwise the loop may have missed this task
                return
        wakeups = _WAKEUPS[self._loop] = _Wakeups()
        wakeups.parkers.append(self)
        try:
            self._loop.call_soon_threadsafe(wakeups.resume_all)
        except RuntimeError:  # the loop is closed, so no task is waiting
            pass

    def _end(self) -> None:
        self._woken.finish(True)

    def proceed(self) -> None:
        self._woken.finish(False)

    async def park(self, timeout: float | None, reader: LoopReader | None = None) -> bool:
        if timeout is None:
            return await self._woken
        if (timeouts := _TIMEOUTS.get(self._loop)) is None:
            timeouts = _TIMEOUTS[self._loop] = _Timeouts(self._loop)
        timeouts.add(self, timeout)
        try:
            return await self._woken
        finally:
            timeouts.remove(self)
