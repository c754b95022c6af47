"""The wait of ``run``: it ends early if the node reports a failure, or if the process gets SIGTERM."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext

from zyre.core.host import Waker
from zyre.services.runtime import Runtime
from zyre.support.event_loop import running_trio

__all__ = ["Run", "exit_from_loop"]


class Run:
    """One call of ``run``, in a thread or in a task."""

    def __init__(self, runtime: Runtime) -> None:
        self._host, self._failures = runtime.host, runtime.last_messages.failures
        self.is_terminated = False

    def check(self) -> None:
        """Raise the node's failure, if there is one."""
        if self._failures and (failure := self._failures.take()) is not None:
            raise failure

    @contextmanager
    def catching_sigterm(self, *, is_real: bool) -> Iterator[None]:
        """Set ``is_terminated`` if SIGTERM arrives during the block. A simulated node is no process, so it does not."""
        from zyre.process.termination import on_termination  # loads ctypes

        with on_termination(self._terminate) if is_real else nullcontext():
            yield

    def _terminate(self) -> None:
        self.is_terminated = True
        self._failures.wake()

    @contextmanager
    def waking(self, waker: Waker) -> Iterator[bool]:
        """Call ``waker`` if a failure or SIGTERM comes during the block. Yields False if one has come already."""
        self._failures.watch(waker)
        try:
            yield not self._failures and not self.is_terminated
        finally:
            self._failures.unwatch(waker)

    def wait(self, timeout: float | None) -> None:
        """Block this thread until there is an event, a failure or SIGTERM, or for ``timeout`` seconds."""
        event_queue, parker = self._host.event_queue, self._host.new_parker()
        unused = {None: parker.wake}

        def wake() -> None:
            # An event and a failure may come together, but a parker must be woken only once.
            if (waker := unused.pop(None, None)) is not None:
                waker()

        with self.waking(wake) as may_wait:
            if may_wait and event_queue.park(wake):
                try:
                    parker.park(event_queue.poll_timeout(timeout))
                finally:
                    event_queue.unpark(wake)


async def exit_from_loop() -> None:
    """Let asyncio's loop itself raise SystemExit, and wait to be cancelled. If a task other than the main one raised
    it, asyncio would log it as an error. Trio has no such way, so there the function returns at once."""
    if running_trio() is None:
        import asyncio

        loop = asyncio.get_running_loop()
        loop.call_soon(sys.exit)
        await loop.create_future()
