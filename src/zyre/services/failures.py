"""Keeps an error that occurred in the background until the program can get it, from ``run`` or at the node's end."""

from __future__ import annotations

from zyre.core.host import Waker
from zyre.errors import MessagesLost

__all__ = ["Failures"]


class Failures:
    """The errors that the program has not got yet: the losses of each subscription and sender, and the first other one.

    Each change is one atomic operation on a dict. There is no lock, so that a signal handler may call the methods, and
    so may a thread that holds the node's lock.
    """

    def __init__(self) -> None:
        self._errors: dict[object, Exception] = {}
        self._wakers: dict[Waker, bool] = {}

    def __bool__(self) -> bool:
        return bool(self._errors)

    def report(self, error: Exception) -> None:
        if not isinstance(error, MessagesLost):
            self._errors.setdefault(None, error)
        else:
            key = error.pattern, error.peer
            while self._errors.setdefault(key, error) is not error:
                if isinstance(earlier := self._errors.pop(key, None), MessagesLost):
                    count = None if earlier.count is None or error.count is None else earlier.count + error.count
                    error = MessagesLost(error.pattern, error.sender, error.peer, count)
        self.wake()

    def take(self) -> Exception | None:
        """Return one of the errors, and forget it."""
        return next(filter(None, (self._errors.pop(key, None) for key in self._errors.copy())), None)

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
