"""The Request that a service gets as its argument, and the Reply that its caller gets."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from zyre.identity import PeerId
from zyre.payload import Payload
from zyre.support.plain_text import safe

if TYPE_CHECKING:
    from zyre.requests.incoming_streams import IncomingStream

__all__ = ["Failure", "Reply", "Request", "RunStep", "StreamReply"]

#: Calls a function without arguments, perhaps in another thread, and returns its result.
type RunStep = Callable[[Callable[[], Any]], Any]


@dataclass(frozen=True, slots=True)
class Reply(Payload):
    """The reply of a peer. ``json()`` and ``decode(...)`` convert its content, like the methods of message events."""

    peer: PeerId
    name: str
    content: tuple[bytes, ...]
    """The frames of the reply."""


@dataclass(frozen=True, slots=True)
class StreamReply(Reply):
    """A reply without content which means that the service replies with a stream. ``zyre.requests.stream_items`` reads
    the stream."""

    stream: IncomingStream


class Failure(Exception):
    """A service raises this to choose the error that its caller gets. The node logs nothing about it."""

    def __init__(self, kind: str, text: str, traceback: str = "", details: bytes = b"") -> None:
        super().__init__(kind, text, traceback)
        self.details = details
        self.kind = kind
        self.text = text
        self.traceback = traceback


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
        """Whether the caller has stopped waiting, because it has cancelled the request, has timed out, or has left.

        Once a function has read True here, its reply is not sent, because it may be incomplete.
        """
        if not self.time_left:
            self._was_cancelled = True
        return self._was_cancelled

    @cancelled.setter
    def cancelled(self, value: bool) -> None:
        self._was_cancelled = value

    @property
    def time_left(self) -> float:
        """Seconds until the caller's timeout; infinity if there is none, 0 if it has passed."""
        return max(0.0, self._deadline - self._now())

    def __repr__(self) -> str:
        return f"<Request {safe(self.service)} of {safe(self.name)}, {self.time_left:.3g} s left>"
