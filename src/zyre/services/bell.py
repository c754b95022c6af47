"""Lets threads and tasks wait for a condition that depends on a service, such as "two members have this record"."""

from __future__ import annotations

from collections.abc import Callable

from zyre.core.host import Host, Waker
from zyre.errors import RecvTimeout, WouldBlock
from zyre.support.signals import ShieldedLock
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import new_async_parker, take_in_task

__all__ = ["Bell", "BellWait"]


class Bell:
    """A condition variable for threads and tasks. The service rings the bell after each change, which wakes all waiters
    so that they check their conditions again."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.ring_count = 0
        self.mutex = ShieldedLock()
        self.wakers: list[Waker] = []

    def ring(self) -> None:
        """Wake all waiting threads and tasks, because something has changed."""
        self.ring_count += 1
        # Usually there are no waiters. Checking that without the lock cannot lose a wakeup: a waiter that registers
        # after this check will see the new ``ring_count``, and not go to sleep.
        if not self.wakers:
            return
        with self.mutex:
            wakers, self.wakers = self.wakers, []
        for waker in wakers:
            waker()

    def wait(self, condition: Callable[[], bool], timeout: float | None) -> bool:
        """Wait in the calling thread until ``condition`` returns True. Returns False after ``timeout`` seconds. If
        ``condition`` raises an exception, this call raises it."""
        return run(self.wait_async(condition, timeout, blocking(self.host)))

    async def wait_async(
        self, condition: Callable[[], bool], timeout: float | None, new_parker: NewParker = new_async_parker
    ) -> bool:
        """Like ``wait``, for a task of asyncio or trio, or for a coroutine that threads and tasks share."""
        wait = BellWait(self, condition)
        try:
            await take_in_task(wait.check, wait, self.host.now, timeout, new_parker)
        except RecvTimeout:
            return False
        return True


class BellWait:
    """One thread or task that waits for a condition. Implements zyre.core.host.Place."""

    def __init__(self, bell: Bell, condition: Callable[[], bool]) -> None:
        self._bell = bell
        self._condition = condition
        self._ring_count_at_check = 0

    def check(self) -> None:
        self._ring_count_at_check = self._bell.ring_count
        if not self._condition():
            raise WouldBlock

    def park(self, waker: Waker) -> bool:
        with self._bell.mutex:
            self._bell.wakers.append(waker)
            if self._bell.ring_count == self._ring_count_at_check:
                return True
            # The bell rang between the check of the condition and this call, so check again instead of sleeping.
            self._bell.wakers.remove(waker)
        return False

    def unpark(self, waker: Waker) -> None:
        with self._bell.mutex:
            if waker in self._bell.wakers:
                self._bell.wakers.remove(waker)
