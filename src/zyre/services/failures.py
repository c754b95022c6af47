"""Keeps an error that occurred in the background until the program can get it, from ``run`` or at the node's end."""

from __future__ import annotations

from zyre.core.host import Waker

__all__ = ["Failures"]


class Failures:
    """The first error that the program has not got yet.

    Each change is one atomic operation on a dict. There is no lock, so that a signal handler may call the methods, and
    so may a thread that holds the node's lock.
    """

    def __init__(self) -> None:
        self._first: dict[None, Exception] = {}
        self._wakers: dict[Waker, bool] = {}

    @property
    def first(self) -> Exception | None:
        return self._first.get(None)

    def report(self, error: Exception) -> None:
        """Keep an error, unless an earlier one is still here."""
        self._first.setdefault(None, error)
        self.wake()

    def take(self) -> Exception | None:
        """Return the error, and forget it."""
        return self._first.pop(None, None)

    def wake(self) -> None:
        """Wake the threads and tasks that wait in ``run``."""
        for waker in self._wakers.copy():
            if self._wakers.pop(waker, False):
                waker()

    def watch(self, waker: Waker) -> None:
        """Call ``waker`` at the next error. The caller must then check whether one has come before."""
        self._wakers[waker] = True

    def unwatch(self, waker: Waker) -> None:
        self._wakers.pop(waker, None)
