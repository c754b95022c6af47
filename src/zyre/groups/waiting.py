"""Base class for objects that get a node's events, and for which a thread or task can wait."""

from __future__ import annotations

from zyre.core.host import Closed, Host, Waker, require_started
from zyre.support.signals import ShieldedLock

__all__ = ["Attention"]


class Attention:
    """An object that gets a node's events. Threads and tasks can wait until ``_is_there`` returns True."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._mutex = ShieldedLock()
        self._wakers: list[Waker] = []
        self._over: Closed | None = None

    def _is_there(self) -> bool:
        """Whether the event or value that a thread waits for is there. Called with the mutex held."""
        raise NotImplementedError

    def ended(self, defect: BaseException | None) -> None:
        """Called by the node after its last event. ``defect`` is the exception that stopped the node, if there is
        one."""
        with self._mutex:
            self._over = Closed(defect)
        self._wake()

    def _wake(self) -> None:
        """Wake all waiting threads and tasks. Called without the mutex."""
        with self._mutex:
            wakers, self._wakers = self._wakers, []
        for waker in wakers:
            waker()

    def park(self, waker: Waker) -> bool:
        """Call ``waker`` once when there is a result, or when the node stops. If one of these has already happened,
        return False instead, and do not call ``waker``. Raises NodeNotStarted, because nothing happens before the
        start."""
        require_started(self._host, "group")
        with self._mutex:
            if self._is_there() or self._over is not None:
                return False
            self._wakers.append(waker)
        self._host.attend()
        return True

    def unpark(self, waker: Waker) -> None:
        """Do not call ``waker`` any more."""
        with self._mutex:
            if waker in self._wakers:
                self._wakers.remove(waker)
