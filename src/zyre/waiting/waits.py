"""Let threads and tasks wait until another thread has something for them."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from functools import cache
from typing import Any, Final, Protocol

from zyre.core.host import PEER_POLL_INTERVAL, Host, Parker, Place, identify, is_name
from zyre.core.messaging.outcome import BEST_EFFORT, Care, Outcome
from zyre.engine.receiving.loop_reader import READING, AsyncParker, LoopReader
from zyre.engine.threads import spawn
from zyre.errors import RecvTimeout, UsageError, WouldBlock
from zyre.identity import PeerId
from zyre.support.deadline import deadline_of
from zyre.support.event_loop import checkpoint, running_trio, simulated_process
from zyre.waiting.parkers import NewParker, interruptible

__all__ = [
    "SILENCE",
    "TURN",
    "AsyncParker",
    "Timekeeper",
    "call_in_thread",
    "checkpoint",
    "explain_wait",
    "identify_in_task",
    "new_async_parker",
    "send_when_free",
    "take_in_task",
    "take_in_thread",
]


#: If a wait without a timeout lasts this many seconds, a warning is logged, because a peer's name may be misspelt.
SILENCE: Final = 10.0

_log = logging.getLogger("zyre")

#: A task yields to the event loop after this many operations, even if it never had to wait, so that it cannot starve
#: other tasks.
TURN = 64


def explain_wait(cause: Exception) -> None:
    """Log what a call without a timeout waits for. ``cause`` is the exception that the call would raise after a
    timeout."""
    _log.warning("still waiting: %s", str(cause).removeprefix("timeout: "))


class Timekeeper(Protocol):
    """The clock by which a thread waits. It is real, or that of a simulation."""

    def now(self) -> float:
        """The present time in seconds."""

    def new_parker(self) -> Parker:
        """An object with which the calling thread can wait once."""


class _TrioParker:
    def __init__(self, trio: Any) -> None:
        self._trio = trio
        self._thread = threading.get_ident()
        self._token = trio.lowlevel.current_trio_token()
        self._is_woken = False
        self._task: Any = None
        """The task, while it waits."""
        self._descriptor = -1
        """The descriptor, while the task waits for it."""

    def wake(self) -> None:
        try:
            if self._thread in READING and self._thread == threading.get_ident():
                self._end()
            else:
                self._token.run_sync_soon(self._end)
        except self._trio.RunFinishedError:  # trio has ended, so no task is waiting
            pass

    def _end(self) -> None:
        self._is_woken = True
        if self._task is not None:
            self._trio.lowlevel.reschedule(self._task)
            self._task = None
        elif self._descriptor >= 0:
            self._trio.lowlevel.notify_closing(self._descriptor)

    def proceed(self) -> None:
        """Do nothing, because the task itself waits for the descriptor."""

    async def park(self, timeout: float | None, reader: LoopReader | None = None) -> bool:
        if timeout is None:
            await self._wait(reader)
        else:
            with self._trio.move_on_after(timeout):
                await self._wait(reader)
        return self._is_woken

    async def _wait(self, reader: LoopReader | None) -> None:
        """Wait until ``wake`` is called, or until the reader has a message. This takes half the time of a
        ``trio.Event``."""
        if self._is_woken:
            await self._trio.lowlevel.checkpoint()
        elif reader is None or not await self._wait_for(reader):
            self._task = self._trio.lowlevel.current_task()
            await self._trio.lowlevel.wait_task_rescheduled(self._on_cancelled)

    async def _wait_for(self, reader: LoopReader) -> bool:
        """Wait until a message may have arrived, or until ``wake`` is called. Returns False if the reader has ended."""
        self._descriptor = reader.descriptor
        try:
            await self._trio.lowlevel.wait_readable(reader.descriptor)
            reader.is_readable = True
        except self._trio.ClosedResourceError:
            return self._is_woken
        finally:
            self._descriptor = -1
        return True

    def _on_cancelled(self, raise_cancel: object) -> Any:
        self._task = None
        return self._trio.lowlevel.Abort.SUCCEEDED


@cache
def _asyncio_parker() -> type[AsyncParker]:
    from zyre.waiting.asyncio_parker import AsyncioParker  # imports asyncio, which trio programs do not need

    return AsyncioParker


def new_async_parker() -> AsyncParker:
    """An object with which one task of the running event loop can wait once. Raises UsageError if no event loop
    runs.
    """
    trio = running_trio()
    if trio is not None:
        return _TrioParker(trio)
    try:
        return _asyncio_parker()()
    except RuntimeError:
        raise UsageError(
            "AsyncNode needs a running asyncio or trio event loop: call it from a coroutine, or use zyre.Node in "
            "threads"
        ) from None


async def call_in_thread[T](function: Callable[[], T]) -> T:
    """Call a function in a new thread, so that only this task waits. If the task is cancelled, the thread goes on."""
    parker = new_async_parker()
    results: list[T] = []
    errors: list[BaseException] = []

    def call() -> None:
        try:
            results.append(function())
        except BaseException as error:  # it is raised again in the waiting task
            errors.append(error)
        parker.wake()

    start = simulated_process.spawn or spawn
    if not start(call):  # no thread can start, because the program is ending: block the event loop instead
        call()
    await parker.park(None)
    if errors:
        raise errors[0]
    return results[0]


async def identify_in_task(host: Host, peer: object, method: str = "whisper") -> PeerId:
    """Like ``identify`` with ``waits``, but only the calling task waits."""
    while is_name(peer) and (host.expects_peers(peer) or (host.is_new and not host.roster.named(peer))):
        await new_async_parker().park(PEER_POLL_INTERVAL)
    return identify(host, peer, method)


async def send_when_free(
    host: Host, peer: PeerId, send: Callable[[], Outcome], group: str = "", care: Care = BEST_EFFORT
) -> Outcome:
    """Call ``send`` until the peer's queue accepts the message. If the queue is still full after the usual send
    timeout, the peer counts as too slow, and the message is dropped unless it is numbered."""
    deadline = host.now() + host.sending.send_timeout
    while True:
        parker = new_async_parker()
        host.sending.on_capacity(parker.wake)
        outcome = send()
        if outcome is not Outcome.BLOCKED:
            return outcome
        if (left := deadline - host.now()) > 0:
            # This task is woken only when half of the peer's queue is free. One message may fit earlier, so retry after
            # the timeout, too.
            await parker.park(left)
        else:
            host.sending.start_dropping(peer, group, care)
            deadline = host.now() + host.sending.send_timeout


def take_in_thread[T](take: Callable[[], T], place: Place, clock: Timekeeper, timeout: float | None) -> T:
    """Call ``take`` until it does not raise WouldBlock, and return its result. In between, wait in this thread until
    ``place`` has an item.

    Raises RecvTimeout after ``timeout`` seconds, and all other exceptions of ``take``.
    """
    deadline = deadline_of(clock.now, timeout)
    while True:
        try:
            return take()
        except WouldBlock:
            pass  # wait outside of this block; otherwise an interrupted wait would show WouldBlock as its cause
        left = _seconds_left(deadline, clock.now, timeout)
        parker = interruptible(clock.new_parker())
        if place.park(parker.wake):
            try:
                parker.park(left)
            finally:
                place.unpark(parker.wake)


async def take_in_task[T](
    take: Callable[[], T],
    place: Place,
    now: Callable[[], float],
    timeout: float | None,
    new_parker: NewParker = new_async_parker,
) -> T:
    """Call ``take`` until it does not raise WouldBlock, and return its result. In between, wait in this task until
    ``place`` has an item.

    Raises RecvTimeout after ``timeout`` seconds, and all other exceptions of ``take``. A cancelled task takes no item.
    """
    deadline = deadline_of(now, timeout)
    while True:
        try:
            return take()
        except WouldBlock:
            pass
        left = _seconds_left(deadline, now, timeout)
        parker = new_parker()
        if place.park(parker.wake):
            try:
                await parker.park(left)
            finally:
                place.unpark(parker.wake)


def _seconds_left(deadline: float | None, now: Callable[[], float], timeout: float | None) -> float | None:
    if deadline is None:
        return None
    left = deadline - now()
    if left <= 0:
        raise RecvTimeout(timeout or 0.0)
    return left
