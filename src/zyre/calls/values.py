"""The Request that a service gets as its argument, and the Reply that its caller gets."""

from __future__ import annotations

from collections.abc import Callable

from zyre.identity import PeerId
from zyre.payload import Payload
from zyre.support.light.dataclasses import dataclass
from zyre.support.plain_text import safe

__all__ = ["Reply", "Request"]


@dataclass(frozen=True, slots=True)
class Reply(Payload):
    """The reply of a peer. ``json()`` and ``decode(...)`` convert its content, like the methods of message events."""

    peer: PeerId
    name: str
    content: tuple[bytes, ...]
    """The frames of the reply."""


class Request(Payload):
    """The argument of a service. ``json()`` and ``decode(...)`` convert its content, like the methods of message
    events."""

    __slots__ = ("_deadline", "_now", "_was_cancelled", "content", "group", "name", "peer", "service")

    def __init__(
        self,
        peer: PeerId,
        name: str,
        service: str,
        group: str | None,
        content: tuple[bytes, ...],
        deadline: float,
        now: Callable[[], float],
    ) -> None:
        self.peer = peer
        self.name = name
        self.service = service
        self.group = group
        """The group to which the request was sent; None if it was sent only to this node."""
        self.content = content
        self._was_cancelled = False
        self._deadline = deadline
        self._now = now

    @property
    def cancelled(self) -> bool:
        """Whether the caller does not wait any more, because it has cancelled the request, has timed out, or left."""
        return self._was_cancelled or not self.time_left

    @cancelled.setter
    def cancelled(self, value: bool) -> None:
        self._was_cancelled = value

    @property
    def time_left(self) -> float:
        """Seconds until the caller's timeout; infinity if there is none, 0 if it has passed."""
        return max(0.0, self._deadline - self._now())

    def __repr__(self) -> str:
        return f"<Request {safe(self.service)} of {safe(self.name)}, {self.time_left:.3g} s left>"
