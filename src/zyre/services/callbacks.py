"""Calls a user's function for each item of a feed, in order, without the program having to call ``run``.

Each function gets its own thread or, on an ``AsyncNode``, its own task. So a function that hangs does not block others.
"""

from __future__ import annotations

import inspect
import logging
import threading
from collections.abc import Callable
from itertools import count
from types import CoroutineType
from typing import Any, Final

from zyre.core.host import ThreadKilled, Waker
from zyre.errors import InvalidType, NodeStopped, ResourceError, UsageError, WouldBlock, ZyreError
from zyre.services.ending import FUNCTION_TIMEOUT, End, Rest, Steps, Work
from zyre.services.feed import Feed
from zyre.services.runtime import Runtime
from zyre.support.event_loop import checkpoint, running_trio
from zyre.support.signals import ends_program
from zyre.support.system.callers import current_task
from zyre.support.system.definitions import Definition
from zyre.support.system.stuck_functions import STUCK_AFTER, place_of_task, place_of_thread
from zyre.waiting.waits import TURN, new_async_parker

__all__ = ["Callback"]

#: For this many seconds, an ending node waits even for items that have arrived after its end began.
_GRACE_PERIOD: Final = 0.25

_NEEDS_LOOP: Final = "{} is a coroutine function, which needs a zyre.AsyncNode; with a zyre.Node, leave out 'async'"
_NO_THREAD: Final = (
    "the callback {} does not get {}, because the process cannot start another thread. Raise its limits for threads "
    "and address space, or use fewer callbacks: one subscription with a pattern can serve many topics"
)

_log = logging.getLogger("zyre")


class Callback[T]:
    """Calls ``function`` with each item of ``feed``, until the feed ends or ``close`` is called. ``what`` names the
    items in log messages, as in ``"the messages of 'climate/*'"``. Raises InvalidType or UsageError if ``function`` is
    unsuitable.

    The thread or task starts only when the first item arrives, so a callback can be created before the node runs. The
    end of the node waits for the function to process the remaining items. A callback does not keep its node alive,
    unless the function or the feed refers to the node.
    """

    def __init__(self, runtime: Runtime, feed: Feed[T], function: Callable[[T], object], what: str) -> None:
        if not callable(function):
            raise InvalidType(f"the callback for {what} is {function!r}; it must be a function")
        self.definition = Definition(function)
        if inspect.iscoroutinefunction(function) and not runtime.is_async:
            raise UsageError(_NEEDS_LOOP.format(self.definition))
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise UsageError(f"{self.definition} is a generator function, which a call does not run: leave out 'yield'")
        self.function = function
        self.before_stop: Callable[[], object] = lambda: None
        """Called when the node is about to stop, unless the callback was closed."""
        self._runtime, self._host, self._feed, self._what = runtime, runtime.host, feed, what
        self._is_closed = self._is_busy = self._is_known_as_stuck = self._lacks_thread = False
        self._thread = 0
        self._task: object = None
        self._called_at: float | None = None
        """The time at which the running call of the function began, or None between calls."""
        self._handled = 0
        runtime.last_messages.add_work(Work.CALLBACKS, self._rest)
        self._is_armed = False
        """Whether the thread or task is running, or is set to start when the next item arrives."""
        runtime.on_loop[self._arm] = None
        # If an ``AsyncNode`` has no event loop yet, we cannot start a task. The items then stay in the feed, and the
        # node calls ``_arm`` when it gets its loop.
        if runtime.tasks is not None or not runtime.is_async:
            self._arm()

    def _arm(self) -> None:
        """Arrange for the thread or task to start when the next item arrives. This is called again whenever the node
        gets a new event loop, for example in a second ``asyncio.run``."""
        if not self._is_armed:
            self._is_armed = True
            if not self._feed.park(self._begin):
                self._begin()

    def close(self) -> None:
        """Stop calling the function, and close the feed. A call that is already running is not interrupted."""
        self._is_closed = True
        self._runtime.last_messages.remove_work(self._rest)
        self._runtime.on_loop.pop(self._arm, None)
        self._feed.close()

    def warn_if_stuck(self) -> None:
        """Warn once if a new item has to wait for a call that hangs. The caller may hold the node's lock."""
        called_at = self._called_at
        if called_at is None or self._is_known_as_stuck:
            return
        if (busy := self._host.now() - called_at) > STUCK_AFTER and not self._host.is_held_up(busy):
            self._is_known_as_stuck = True
            text = "the callback %s has not returned for over %g seconds, and stands in %s. Until it returns, %s wait"
            self._host.spawn(lambda: _log.warning(text, self.definition, STUCK_AFTER, self._place(), self._what))

    def _place(self) -> str:
        return place_of_thread(self._thread) if self._task is None else place_of_task(self._task, self._thread)

    def _begin(self) -> None:
        """Start the thread or task. The caller may hold the node's lock."""
        if self._is_closed:
            return
        self._is_busy = True
        tasks = self._runtime.tasks
        if tasks is None:
            if not self._host.spawn(self._run_in_thread):
                self._is_busy, self._lacks_thread = False, True
                self._runtime.report_failure(ResourceError(_NO_THREAD.format(self.definition, self._what)))
        elif not tasks.start(self._run_in_task, f"zyre-callback {self.definition}"):
            self._is_busy = self._is_armed = False
            if not self._host.lifecycle.over:
                text = "the callback %s cannot get %s now, because the event loop that started its node has ended"
                self._host.spawn(lambda: _log.warning(text, self.definition, self._what))

    def _run_in_thread(self) -> None:
        self._thread = threading.get_ident()
        try:
            while not self._is_closed:
                try:
                    item = self._feed.get_nowait()
                except WouldBlock:
                    parker = self._host.new_parker()
                except ZyreError as error:
                    if self._survives(error):
                        continue
                    break
                else:
                    self._call(item)
                    continue
                if self._register_waker(parker.wake):
                    parker.park(None)
        finally:
            self._is_busy = False

    async def _run_in_task(self) -> None:
        self._thread, self._task = threading.get_ident(), current_task()
        try:
            for turn in count(1):
                if turn % TURN == 0:
                    await checkpoint()
                if self._is_closed:
                    break
                try:
                    item = self._feed.get_nowait()
                except WouldBlock:
                    parker = new_async_parker()
                except ZyreError as error:
                    if self._survives(error):
                        continue
                    break
                else:
                    await self._call_in_task(item)
                    continue
                if self._register_waker(parker.wake):
                    await parker.park(None)
        finally:
            self._is_busy = self._is_armed = False
            self._called_at = None

    def _survives(self, error: ZyreError) -> bool:
        """Handle an error that the feed has raised in place of an item. Returns whether more items may follow."""
        if isinstance(error, NodeStopped):
            return False
        self._runtime.report_failure(error)
        # A feed that was closed with an error raises it at each read.
        return not self._feed.is_closed or len(self._feed) > 0

    def _register_waker(self, wake: Waker) -> bool:
        """Ask the feed to call ``wake`` when the next item arrives. Returns False if an item may be there already, in
        which case the caller must not sleep."""

        def waker() -> None:
            # Set the flag here, not in the woken thread. Otherwise a node that stops in between could see an idle
            # callback, and not wait for it to process the new item.
            self._is_busy = True
            wake()

        self._is_busy = False
        if self._feed.park(waker):
            return True
        self._is_busy = True
        return False

    def _call(self, item: T) -> None:
        self._called_at = self._host.now()
        try:
            if type(result := self.function(item)) is CoroutineType:
                result.close()
                raise UsageError(_NEEDS_LOOP.format(f"what {self.definition} calls"))
        except ThreadKilled:
            raise
        except BaseException as error:
            # Catch SystemExit too: it would silently end this thread, but not the program.
            self._report(error)
        self._called_at = None
        self._handled += 1

    async def _call_in_task(self, item: T) -> None:
        self._called_at = self._host.now()
        try:
            if (result := self.function(item)) is not None and inspect.isawaitable(result):
                await result
        except BaseException as error:
            if _ends_task(error, self._task):
                raise
            self._report(error)
        self._called_at = None
        self._handled += 1

    def _report(self, error: BaseException) -> None:
        # NodeStopped is expected while the program is ending, so don't log it.
        if isinstance(error, NodeStopped) and self._host.lifecycle.over:
            return
        advice = ". To end the program, call node.stop()" if isinstance(error, SystemExit) else ""
        _log.error("the callback %s for %s has failed%s", self.definition, self._what, advice, exc_info=error)
        self._host.note_raised(error, f"the callback {self.definition}")

    def _rest(self, end: End) -> Steps:
        """Wait for the function to process the items that have arrived. A closing node then closes the callback."""
        if end.is_closing:
            self.before_stop()
        try:
            # A feed may create its items only when they are read, so its length may be too low.
            wanted, grace_ends = self._handled + len(self._feed) + 1, self._host.now() + _GRACE_PERIOD
            while self._has_work and (self._handled < wanted or self._host.now() < grace_ends):
                yield self._describe_rest()
        finally:
            if end.is_closing:
                self.close()
        while end.is_closing and self._called_at is not None and not self._is_stopping_node:
            yield self._describe_rest()

    @property
    def _has_work(self) -> bool:
        return (self._is_busy or len(self._feed) > 0) and not self._is_closed and not self._is_stopping_node

    @property
    def _is_stopping_node(self) -> bool:
        return self._runtime.last_messages.is_stopping(self._task or self._thread)

    def _describe_rest(self) -> Rest:
        what = f"the callback {self.definition} for {self._what}, with {len(self._feed):,} more waiting"
        now, progress = self._host.now(), float(self._handled)
        if (called_at := self._called_at) is not None and now > called_at + _GRACE_PERIOD:
            what += f" (it stands in {self._place()})"
            if self._host.is_held_up(now - called_at):  # waiting for a slow receiver is progress, too
                progress = now
        return Rest(what, progress, FUNCTION_TIMEOUT if self._can_run else 0.0)

    @property
    def _can_run(self) -> bool:
        """False if the thread could not start, or if the event loop has ended."""
        return self._is_armed and not self._lacks_thread


def _ends_task(error: BaseException, task: Any) -> bool:
    """Whether an exception from the user's function must propagate to the event loop, instead of being logged."""
    if isinstance(error, GeneratorExit):
        return True
    # Under trio, only a cancellation may propagate. Trio treats any other exception from a system task as an internal
    # error.
    if (trio := running_trio()) is not None:
        return isinstance(error, trio.Cancelled)
    return bool(task.cancelling() and not isinstance(error, Exception)) or ends_program(error)
