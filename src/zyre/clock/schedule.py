"""Holds timed messages, which were sent with ``at=``, until they are due."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Container
from itertools import count
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["MAX_SCHEDULED_BYTES", "MAX_SCHEDULED_MESSAGES", "Schedule", "Timed"]

#: Limits for the number and the total bytes of waiting messages. Otherwise a program that sends messages for a distant
#: future could fill the memory of other nodes.
MAX_SCHEDULED_MESSAGES: Final = 10_000
MAX_SCHEDULED_BYTES: Final = 64 * 1024 * 1024


class Timed(NamedTuple):
    """A message that a program gets at a given ``moment`` of the cluster's time."""

    moment: float
    peer: PeerId
    """The sender of the message or, if ``is_ours``, its receiver."""
    name: str
    """The peer's public name."""
    group: str
    """Empty for a whisper."""
    content: tuple[bytes, ...]
    is_ours: bool = False
    """True for an outgoing message. This node holds it and sends it when it is due, because the receiver cannot hold
    it."""
    late: float = 0.0
    """Seconds by which the message arrived after its moment; 0 if it was in time."""
    stays: bool = False
    """Whether this node must keep its message until the moment, even if the receiver runs a clock."""
    origin: tuple[bytes, float] | None = None
    """The sender's timescale, and the delivery time in that timescale. None for outgoing messages."""


class Schedule:
    """The waiting messages, ordered by their moments."""

    def __init__(self) -> None:
        self.ahead: Callable[[str], float] = lambda group: 0.0
        """Returns how many seconds before its moment a message for the program of this node is taken out, so that its
        thread can wake up in time."""
        self.dropped = 0
        """Number of messages that were dropped, because too many were waiting."""
        self._heap: list[tuple[float, int, Timed]] = []
        self._count = count()
        self._bytes = 0

    def add(self, message: Timed) -> bool:
        """Add a message. Returns False if it was dropped, because too many are waiting."""
        size = sum(map(len, message.content))
        if len(self._heap) >= MAX_SCHEDULED_MESSAGES or self._bytes + size > MAX_SCHEDULED_BYTES:
            self.dropped += 1
            return False
        self._bytes += size
        heapq.heappush(self._heap, self._entry(next(self._count), message))
        return True

    def _entry(self, number: int, message: Timed) -> tuple[float, int, Timed]:
        return message.moment - (0.0 if message.is_ours else self.ahead(message.group)), number, message

    @property
    def next_moment(self) -> float:
        """The time at which the next message is due, or NEVER."""
        return self._heap[0][0] if self._heap else NEVER

    def take(self, time: float) -> list[Timed]:
        """Remove and return the messages that are due."""
        due = []
        while self._heap and self._heap[0][0] <= time:
            message = heapq.heappop(self._heap)[2]
            self._bytes -= sum(map(len, message.content))
            due.append(message)
        return due

    def own(self) -> list[Timed]:
        """The messages that this node must send. They are lost if the node stops."""
        return [message for _, _, message in self._heap if message.is_ours]

    def move(self, seconds: float, timescale: bytes) -> None:
        """Shift the delivery times after the clock has jumped by ``seconds`` to ``timescale``, so that the remaining
        delay of each message stays the same."""
        self._heap = [self._entry(number, _moved(message, seconds, timescale)) for _, number, message in self._heap]
        heapq.heapify(self._heap)

    def take_own(self, receivers: Container[PeerId]) -> list[Timed]:
        """Remove and return the messages of this node that these peers can keep until their moments."""
        taken = [entry for entry in self._heap if _can_leave(entry[2], receivers)]
        if taken:
            self._heap = [entry for entry in self._heap if not _can_leave(entry[2], receivers)]
            heapq.heapify(self._heap)
            self._bytes -= sum(len(frame) for entry in taken for frame in entry[2].content)
        return [message for _, _, message in sorted(taken)]

    def __len__(self) -> int:
        return len(self._heap)


def _moved(message: Timed, seconds: float, timescale: bytes) -> Timed:
    if message.origin is not None and message.origin[0] == timescale:
        return message._replace(moment=message.origin[1])
    return message._replace(moment=message.moment + seconds)


def _can_leave(message: Timed, receivers: Container[PeerId]) -> bool:
    return message.is_ours and not message.stays and message.peer in receivers
