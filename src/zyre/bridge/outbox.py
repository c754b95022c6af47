"""The queue of messages to another bridge. Messages stay in it until that bridge has confirmed them.

Long messages are sent in pieces, so that short ones can pass. But within one group, a short message waits for the same
sender's earlier messages.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from enum import IntEnum
from typing import Final

from zyre.bridge.wire import (
    MAX_MESSAGE_BYTES,
    MAX_PART_BYTES,
    Part,
    completes_message,
    encode,
    is_message,
    is_part,
    join,
    must_follow,
    number_of,
)

__all__ = ["CAPACITY_BYTES", "Outbox", "Urgency"]

#: Size limit in bytes of the queue, including sent messages that are not confirmed. A connection with 1 Mbit/s needs a
#: minute for so many bytes. If the queue is full, further whispers and shouts are dropped; see ``Site``.
CAPACITY_BYTES: Final = 8 << 20
#: Long messages have a capacity of their own, so that they can't crowd out short ones. It is this multiple of the
#: normal capacity, enough for 60 photos at once. If no other long message is queued, one may exceed it.
_LONG_FACTOR: Final = 8


class Urgency(IntEnum):
    """Messages with a smaller number are sent first. Those with the same number keep their order."""

    MEMBERSHIP = 0
    MESSAGE = 1


class Outbox:
    """The queue of messages to one other bridge. It is kept when the connection breaks."""

    def __init__(self, capacity: int = CAPACITY_BYTES) -> None:
        self.dropped = 0
        """Number of messages that were dropped because the queue was full."""
        self.lost = 0
        """Number of messages that may be lost: the other bridge had not confirmed them when it restarted."""
        self.confirmed = 0
        """Number of messages that the other bridge has confirmed since its start. Each part of a long message counts as
        one."""
        self.window = capacity
        """Limit in bytes for sent data that are not confirmed. While it is reached, parts of long messages are held
        back; see ``CongestionWindow``."""
        self.piece = MAX_PART_BYTES
        """Size in bytes of the parts into which long messages are divided."""
        self.is_collecting = False
        """Whether new whispers and shouts are held back until ``sort`` is called. This is used while we take over from
        another bridge, which may still forward older messages to us."""
        self._collected: list[bytes] = []
        self._capacity = capacity
        self._waiting: tuple[deque[bytes], ...] = tuple(deque() for _ in Urgency)
        self._long: deque[list[bytes]] = deque()
        """Each waiting long message, followed by the short ones that must not overtake it."""
        self._begun = 0
        """Number of bytes of the first waiting long message that were already sent in parts."""
        self._sent: deque[bytes] = deque()
        """Sent messages that the other bridge has not confirmed."""
        self._sizes = [0, 0]
        """Total size in bytes of the messages that wait to be sent or confirmed: first of the short ones, then of the
        long ones."""
        self._bytes_in_flight = 0
        """Bytes of the messages in ``_sent``."""
        self._retransmit_count = 0
        """Number of messages at the end of ``_sent`` that must be retransmitted, because the connection has broken."""

    @property
    def size(self) -> int:
        """Total size in bytes of the messages that wait to be sent or confirmed."""
        return sum(self._sizes)

    @property
    def has_long(self) -> bool:
        """Whether a long message waits to be sent or confirmed."""
        return self._sizes[True] > 0

    @property
    def last_sent(self) -> int:
        """The value that ``confirmed`` will have when the latest sent message is confirmed."""
        return self.confirmed + len(self._sent) - self._retransmit_count

    def put(self, encoded: bytes, urgency: Urgency, *, is_forced: bool = False) -> bool:
        """Add a message. If the queue is full, whispers and shouts are dropped unless they are forced, and the result
        is False."""
        if is_message(encoded) and not (is_forced or self.has_space_for(len(encoded))):
            self.dropped += 1
            return False
        self._sizes[len(encoded) > MAX_PART_BYTES] += len(encoded)
        if self.is_collecting and urgency is Urgency.MESSAGE:
            self._collected.append(encoded)
        else:
            self._enqueue(encoded, urgency)
        return True

    def _enqueue(self, encoded: bytes, urgency: Urgency) -> None:
        if len(encoded) > MAX_PART_BYTES:
            self._long.append([encoded])
            return
        for row in reversed(self._long):
            if urgency is Urgency.MESSAGE and must_follow(encoded, row[0]):
                row.append(encoded)
                return
        self._waiting[urgency].append(encoded)

    def has_space_for(self, size: int) -> bool:
        """Whether the queue takes a whisper or shout of so many bytes."""
        is_long = size > MAX_PART_BYTES
        used, capacity = self._sizes[is_long], self._capacity * (_LONG_FACTOR if is_long else 1)
        return size <= MAX_MESSAGE_BYTES and (used + size <= capacity or (is_long and used == 0))

    def next(self) -> bytes | None:
        """Return the message to send next. Returns None if no message waits, or if only long messages wait and the
        limit ``window`` is reached."""
        if self._retransmit_count:
            self._retransmit_count -= 1
            return self._sent[len(self._sent) - self._retransmit_count - 1]
        for waiting in self._waiting:
            if waiting:
                return self._note(waiting.popleft())
        if self._long and self._bytes_in_flight < self.window:
            return self._note(self._cut())
        return None

    def _note(self, encoded: bytes) -> bytes:
        self._sent.append(encoded)
        self._bytes_in_flight += len(encoded)
        return encoded

    def _cut(self) -> bytes:
        """Return the next part of the first long message."""
        long = self._long[0][0]
        data = long[self._begun : self._begun + self.piece]
        self._begun += len(data)
        is_last = self._begun == len(long)
        if is_last:
            self._waiting[Urgency.MESSAGE].extend(self._long.popleft()[1:])
            self._begun = 0
        part = encode(Part(is_last, data))
        self._sizes[True] += len(part) - len(data)
        return part

    def confirm(self, count: int) -> None:
        """Remove confirmed messages: the other bridge has received ``count`` messages since it started."""
        for _ in range(min(count - self.confirmed, len(self._sent) - self._retransmit_count)):
            encoded = self._sent.popleft()
            self._sizes[is_part(encoded)] -= len(encoded)
            self._bytes_in_flight -= len(encoded)
            self.confirmed += 1

    def resume(self, count: int) -> None:
        """Continue on a new connection. The other bridge has received ``count`` messages so far; the later ones are
        sent again."""
        self._retransmit_count = 0
        self.confirm(count)
        self._retransmit_count = len(self._sent)

    @property
    def is_half_full(self) -> bool:
        """Whether short messages fill half of the queue."""
        return 2 * self._sizes[False] > self._capacity

    def sort(self, is_wanted: Callable[[bytes], bool]) -> int:
        """Stop holding messages back, and queue the held ones in the order of their sequence numbers. Those for which
        ``is_wanted`` returns False are dropped; the result is their number."""
        collected, self._collected, self.is_collecting = self._collected, [], False
        refused = 0
        for encoded in sorted(collected, key=number_of):
            if is_wanted(encoded):
                self._enqueue(encoded, Urgency.MESSAGE)
            else:
                self._sizes[len(encoded) > MAX_PART_BYTES] -= len(encoded)
                refused += 1
        return refused

    def messages(self) -> list[bytes]:
        """Return all whispers and shouts that were not sent or not confirmed."""
        return [encoded for encoded in join(self._all()) if is_message(encoded)]

    def take_messages(self) -> list[bytes]:
        """Remove and return all whispers and shouts that were not sent or not confirmed, so that another bridge can
        send them. A long message is lost if the other side has confirmed its first parts, because those are not stored
        any more."""
        found = self.messages()
        for waiting in (*self._waiting, self._collected):
            waiting.clear()
        self._long.clear()
        self.confirmed += len(self._sent)
        self._sent.clear()
        self._sizes = [0, 0]
        self._begun = self._bytes_in_flight = self._retransmit_count = 0
        return found

    def _all(self) -> Iterator[bytes]:
        for waiting in (self._sent, *self._waiting):
            yield from waiting
        for number, (long, *later) in enumerate(self._long):
            yield encode(Part(True, long[self._begun :])) if number == 0 and self._begun else long
            yield from later
        yield from self._collected

    def restart(self) -> list[bytes]:
        """Forget all sent messages, because the other bridge has restarted, and will never confirm them. If only some
        parts of a long message were sent, the message is sent again from its beginning. Returns the whispers and
        shouts that may be lost."""
        lost = [encoded for encoded in join(self._sent) if is_message(encoded)]
        self.lost += sum(map(completes_message, self._sent))
        self._sent.clear()
        self.confirmed = self._begun = self._bytes_in_flight = self._retransmit_count = 0
        self._waiting[Urgency.MEMBERSHIP].clear()  # ``Site`` describes all peers again
        self._sizes = [0, 0]
        for encoded in self._all():
            self._sizes[len(encoded) > MAX_PART_BYTES] += len(encoded)
        return lost
