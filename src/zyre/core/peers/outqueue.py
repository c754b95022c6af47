"""A queue of application messages to one peer, used while the connection to the peer is full.

    whisper, shout ---> OutQueue ---+
                                    +---> connection: a few messages in libzmq's queue ---> peer
    membership, votes, probes ------+

Nothing can overtake a message that is in libzmq's queue, so that queue gets only a small share of the permitted
messages (``share_of_link``). The others wait here, where protocol messages can overtake them, and where their size can
be limited in bytes. ``messaging/send_queue`` decides which messages wait here.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from math import inf
from typing import Final, NamedTuple

from zyre.config import Limits
from zyre.wire.lossless import NUMBERED

__all__ = [
    "MAX_SMALL_BYTES",
    "OutQueue",
    "Series",
    "Waiting",
    "limited_bytes_of",
    "byte_window_of",
    "series_of",
    "share_of_link",
    "weight_of",
    "window_of",
]

#: libzmq's queue for a peer may hold only 1/10 of ``Limits.link_messages`` and 1/4 of ``Limits.link_bytes``. The rest
#: waits in the ``OutQueue``, where protocol messages can overtake it.
_LINK_MESSAGES_DIVISOR: Final = 10
_LINK_BYTES_DIVISOR: Final = 4
#: Only 1/4 of ``Limits.link_bytes`` may be in flight to a peer. This includes the bytes in libzmq's queues at both
#: nodes.
_IN_FLIGHT_BYTES_DIVISOR: Final = 4
#: Maximum size in bytes of a small message. The limits in bytes ignore small messages: even a thousand of them need
#: little memory.
MAX_SMALL_BYTES: Final = 4096
#: Estimated additional memory in bytes for each message, and for each of its frames.
_MESSAGE_OVERHEAD_BYTES: Final = 200
_FRAME_OVERHEAD_BYTES: Final = 48


def share_of_link(limits: Limits) -> tuple[int, int]:
    """How many messages, and how many bytes in large messages, may be in the queue of a connection before it counts as
    full."""
    return max(1, limits.link_messages // _LINK_MESSAGES_DIVISOR), max(1, limits.link_bytes // _LINK_BYTES_DIVISOR)


def window_of(limits: Limits) -> int:
    """How many messages may be in flight to one peer when they are sent in bundles (many messages in one frame). This
    is the number that libzmq's queues at both nodes would hold without bundles."""
    return limits.link_messages + limits.inbox_messages


def byte_window_of(limits: Limits) -> int:
    """How many bytes of large messages may be in flight to one peer. At the receiver, libzmq limits only the number of
    messages, so without this window a slow reader could need any amount of memory."""
    return max(1, limits.link_bytes // _IN_FLIGHT_BYTES_DIVISOR)


def limited_bytes_of(content: Sequence[bytes]) -> int:
    """The number of bytes that a message counts against the byte limits: its size if it is large, and 0 if it is
    small."""
    size_bytes = sum(map(len, content))
    return size_bytes if size_bytes > MAX_SMALL_BYTES else 0


def weight_of(fields: bytes, content: Sequence[bytes]) -> int:
    """Estimated memory in bytes that a message needs in the queue."""
    return _MESSAGE_OVERHEAD_BYTES + len(fields) + sum(map(len, content)) + _FRAME_OVERHEAD_BYTES * len(content)


def series_of(message_id: int, fields: bytes, contents: Sequence[Sequence[bytes]]) -> Series:
    """Create one queue entry for several messages that differ only in their contents."""
    size_bytes = sum(weight_of(fields, content) for content in contents)
    return Series(message_id, fields, contents, len(contents), size_bytes)


class Waiting(NamedTuple):
    """A message in the queue, or a bundle that contains ``messages`` messages."""

    message_id: int
    fields: bytes
    content: Sequence[bytes]
    messages: int
    size_bytes: int
    is_urgent: bool = False


class Series(NamedTuple):
    """Several messages in the queue that differ only in their contents."""

    message_id: int
    fields: bytes
    contents: Sequence[Sequence[bytes]]
    messages: int
    size_bytes: int


class OutQueue:
    """The queue of messages to one peer, with limits for their number and size."""

    __slots__ = (
        "_returned",
        "_waiting",
        "added",
        "large_waits",
        "messages",
        "numbered",
        "size_bytes",
        "passed",
        "sender_waits",
        "urgent",
    )

    def __init__(self) -> None:
        self.messages = 0
        self.numbered = 0
        """How many of the queued messages are numbered."""
        self.size_bytes = 0
        self.added = 0
        """Number of messages that were appended so far, not counting urgent ones that have left by overtaking
        others."""
        self.urgent = 0
        """How many of the queued bytes belong to urgent messages."""
        self.passed = 0
        """Number of bytes of urgent messages that have overtaken the message at the front of the queue."""
        self.sender_waits = False
        """Whether a sender has found the queue full, and must be woken when there is space."""
        self.large_waits = False
        """Whether the message of the waiting sender is large."""
        self._waiting: deque[Waiting | Series] = deque()
        self._returned: list[Waiting] = []
        """Messages that were taken out, but not accepted by the connection. They are sent first."""

    def __bool__(self) -> bool:
        return bool(self._waiting or self._returned)

    @property
    def has_numbered(self) -> bool:
        return self.numbered > 0

    @property
    def unnumbered(self) -> int:
        return self.messages - self.numbered

    def has(self, fields: bytes) -> bool:
        """Whether a message with these fields waits here."""
        return any(waiting.fields == fields for waiting in (*self._returned, *self._waiting))

    def has_capacity(self, messages: int, size_bytes: int, limits: Limits) -> bool:
        """Whether these messages fit into the queue. An empty queue accepts one message of any size."""
        share, share_bytes = share_of_link(limits)
        if self.messages + messages > limits.link_messages - share:
            return False
        return not self.messages or self.size_bytes + size_bytes <= limits.link_bytes - share_bytes

    def is_half_empty(self, limits: Limits) -> bool:
        """Whether at least half of the queue is free. Waiting senders are woken only then, and not after each message
        that leaves."""
        share, share_bytes = share_of_link(limits)
        max_messages, max_bytes = limits.link_messages - share, limits.link_bytes - share_bytes
        return self.messages <= max_messages // 2 and self.size_bytes <= max_bytes // 2

    def add(self, waiting: Waiting | Series) -> None:
        self._waiting.append(waiting)
        self.added += waiting.messages
        self._count(waiting)

    def put_back(self, waiting: Waiting) -> None:
        """Put back a message that the connection has not accepted. It is sent before the messages that still wait."""
        self._returned.append(waiting)
        self._count(waiting)

    def _count(self, waiting: Waiting | Series) -> None:
        self.messages += waiting.messages
        self.size_bytes += waiting.size_bytes
        if waiting.message_id == NUMBERED:
            self.numbered += waiting.messages
        if type(waiting) is Waiting and waiting.is_urgent:
            self.urgent += waiting.size_bytes

    def take(self, max_messages: int, size_bytes: float = inf) -> list[Waiting | Series]:
        """Remove and return messages from the front, until ``max_messages`` messages or ``size_bytes`` bytes have been
        taken."""
        if self._returned:
            self._waiting.extendleft(reversed(self._returned))
            self._returned.clear()
        taken: list[Waiting | Series] = []
        while self._waiting and max_messages > 0 and size_bytes > 0:
            waiting = self._waiting.popleft()
            max_messages -= waiting.messages if type(waiting) is Series else 1
            size_bytes -= waiting.size_bytes
            self.messages -= waiting.messages
            self.size_bytes -= waiting.size_bytes
            if waiting.message_id == NUMBERED:
                self.numbered -= waiting.messages
            self.passed = 0
            if self.urgent and type(waiting) is Waiting and waiting.is_urgent:
                self.urgent -= waiting.size_bytes
            taken.append(waiting)
        return taken

    def admits_urgent(self, size_bytes: int, limits: Limits) -> bool:
        """Whether an urgent message may still be added to a full queue. Urgent messages have a reserve of
        ``Limits.chunk_window`` bytes, provided that other messages make up more than half of the queue."""
        return self.urgent + size_bytes <= limits.chunk_window and 2 * self.urgent < self.size_bytes

    def take_urgent(self, limits: Limits) -> list[Waiting]:
        """Remove and return urgent messages, in their order, so that they can overtake the others.

        Only ``Limits.chunk_window`` bytes may overtake each ordinary message. Otherwise a file transfer, which consists
        of urgent messages, could starve the program's messages, and a suspended peer would be sent unlimited data.
        """
        if not 0 < self.urgent < self.size_bytes:
            return []
        self.take(0)
        taken, others = [], []
        while self.urgent and self.passed < limits.chunk_window:
            waiting = self._waiting.popleft()
            if type(waiting) is Waiting and waiting.is_urgent:
                taken.append(waiting)
                self.passed += waiting.size_bytes
                self.urgent -= waiting.size_bytes
                self.size_bytes -= waiting.size_bytes
            else:
                others.append(waiting)
        self._waiting.extendleft(reversed(others))
        self.messages -= len(taken)
        self.added -= len(taken)
        return taken
