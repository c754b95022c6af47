"""The wait of ``run``: it ends early if the node reports a failure."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from zyre.core.host import Waker
from zyre.services.runtime import Runtime

__all__ = ["Run"]


class Run:
    """One call of ``run``, in a thread or in a task."""

    def __init__(self, runtime: Runtime) -> None:
        self._host, self._failures = runtime.host, runtime.last_messages.failures

    def check(self) -> None:
        """Raise the node's failure, if there is one."""
        if self._failures.first is not None and (failure := self._failures.take()) is not None:
            raise failure

    @contextmanager
    def waking(self, waker: Waker) -> Iterator[bool]:
        """Call ``waker`` if ``check`` gets a reason to raise during the block. Yields False if it has one already."""
        self._failures.watch(waker)
        try:
            yield self._failures.first is None
        finally:
            self._failures.unwatch(waker)

    def wait(self, timeout: float | None) -> None:
        """Block this thread until there is an event or a failure, or for ``timeout`` seconds."""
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
