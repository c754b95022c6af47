"""Divides the timeout of a new node's request between the wait for discovery and the wait for the reply."""

from __future__ import annotations

from collections.abc import Callable

from zyre.core.host import Host
from zyre.errors import RequestTimeout

__all__ = ["TimeLimit"]


class TimeLimit:
    """The timeout of one request, which begins now. ``has_receiver`` tells whether the request could be sent yet.

    Discovery may take all the time while there is no receiver. If there is one, the node looks for further ones for at
    most half of the time, so that the reply has the other half.
    """

    def __init__(
        self, host: Host, service: str, receiver: str, timeout: float, has_receiver: Callable[[], object]
    ) -> None:
        self._now, self._has_receiver = host.now, has_receiver
        self._service, self._receiver, self._timeout = service, receiver, timeout
        self.deadline = host.now() + timeout

    @property
    def left(self) -> float:
        """The remaining seconds."""
        return max(0.0, self.deadline - self._now())

    @property
    def ends_discovery(self) -> bool:
        """Whether the request must not wait for more peers."""
        return not (left := self.left) or (left <= self._timeout / 2 and self.has_receiver)

    @property
    def has_receiver(self) -> bool:
        return bool(self._has_receiver())

    def explain(self, error: RequestTimeout) -> None:
        """Let an error name the caller's timeout, instead of the part that discovery has left."""
        error.timeout, error.args = self._timeout, (*error.args[:2], self._timeout)

    def not_sent(self) -> RequestTimeout:
        """The error for a request that has timed out behind earlier messages, which it must not overtake."""
        error = RequestTimeout(self._service, self._receiver, self._timeout)
        error._remedy = (
            "the request was not sent, because earlier messages of this new node still wait for a peer that is slow to "
            "connect. Use a longer timeout"
        )
        return error
