"""The state of a stream of reliable messages, at the sender and at the receiver.

    base ........... sent ........... next          message numbers at the sender
     |  in flight      |  not sent yet        |

The sender stores messages until they are acknowledged. When a peer connects again, the stream continues where the
receiver has stopped. A message may be sent several times, but the receiver accepts each number once.

The receiver has no reorder buffer. If a message is missing, the receiver drops all later ones, and the sender
retransmits them (go-back-N). So the receiver's state needs only about a hundred bytes, and can be kept after the sender
has left.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Sequence
from itertools import chain
from operator import attrgetter, itemgetter
from typing import Final, NamedTuple

from zyre.config import Limits
from zyre.identity import PeerId
from zyre.wire.batch import Batch, Parcel
from zyre.wire.reliable import INITIAL_CREDIT_BYTES, INITIAL_CREDIT_MESSAGES, Ack

__all__ = ["UnackedMessage", "OutgoingStream", "backoff", "IncomingStream", "OpenProbes"]

#: Limits of one batch: it has at most 512 messages, and no further message is added once it has 64 KiB.
_MAX_BATCH_MESSAGES: Final = 512
_MAX_BATCH_BYTES: Final = 65536
#: If a receiver does not reply, the interval between probes starts at ``Timing.resend`` and doubles, up to this
#: multiple of ``Timing.resend``.
_MAX_BACKOFF_FACTOR: Final = 8
#: Maximum number of unanswered probes that are remembered. That is enough for one minute of probes at the shortest
#: default interval.
_MAX_OPEN_PROBES: Final = 256

#: Creates a named tuple in half the time of its constructor.
_new: Final = tuple.__new__
_END: Final = attrgetter("end")
_PARCEL: Final = attrgetter("group", "content")
_CONTENT: Final = itemgetter(1)


def backoff(wait: float, resend: float) -> float:
    """Exponential backoff: return the number of seconds until the next probe. ``wait`` is the previous interval, or 0.
    The interval starts at ``resend`` and doubles each time, up to a limit."""
    return min(max(2 * wait, resend), _MAX_BACKOFF_FACTOR * resend)


class OpenProbes:
    """The stream positions at which the sender has sent probes that are still unanswered.

    On a slow link several probes are in flight, and a reply does not identify its probe. But a probe travels behind the
    messages that were sent before it. So if nothing was lost, the position in the reply equals the position at which
    one of the probes was sent.
    """

    __slots__ = ("_positions",)

    def __init__(self) -> None:
        self._positions: list[int] = []

    def add(self, position: int) -> None:
        if len(self._positions) < _MAX_OPEN_PROBES:
            self._positions.append(position)

    def shows_loss(self, position: int) -> bool:
        """Match a reply that reports ``position`` with a probe. Returns True if messages that were sent before that
        probe have not arrived, and so must be lost."""
        self._positions = [asked for asked in self._positions if asked >= position]
        if position in self._positions:
            self._positions.remove(position)
            return False
        return bool(self._positions) and self._positions.pop(0) > position

    def on_rewind(self, position: int) -> None:
        """Note that the sender retransmits from ``position``. The probes that are still in flight will report the same
        loss, so expect ``position`` in their replies. Otherwise each of them would cause another retransmission."""
        self._positions = [position] * len(self._positions)

    def on_opening(self, position: int) -> None:
        """Handle the receiver's first reply to a probe on a new connection. The sender continues with the messages from
        ``position``."""
        del self._positions[:1]
        self.on_rewind(position)

    def clear(self) -> None:
        self._positions.clear()


class UnackedMessage(NamedTuple):
    """A message that the receiver has not acknowledged."""

    group: str
    content: tuple[bytes, ...]
    end: int
    """Size in bytes of all messages of the stream up to and including this one."""
    ticket: int
    """Number with which the outcome is reported to the caller; 0 if no caller waits for it."""


class OutgoingStream:
    """The sender's state for the reliable messages to one peer. ``incarnation`` identifies the receiver's process: if
    it changes, the receiver has restarted and has lost its side of the stream."""

    __slots__ = (
        "absent_since",
        "allowed",
        "sends_singly",
        "base",
        "base_end",
        "credit",
        "burst_length",
        "high",
        "unacked",
        "incarnation",
        "next",
        "open",
        "is_batching",
        "peer",
        "posted_at",
        "probe_at",
        "probe_wait",
        "probes",
        "sent",
        "stream",
        "never_accepted",
    )

    def __init__(self, peer: PeerId, stream: int, number: int = 0) -> None:
        self.peer = peer
        self.stream = stream
        self.incarnation: int | None = None
        self.unacked: deque[UnackedMessage] = deque()
        self.base = number
        self.base_end = 0
        self.sent = number
        self.high = number
        """The highest value that ``sent`` has had. ``sent`` decreases when messages must be sent again."""
        self.next = number
        self.sends_singly = False
        """Whether to send each message in a batch of its own, because the receiver has refused a batch as too large."""
        self.never_accepted = -1
        """Number of a message that is too large for the receiver; -1 if there is none."""
        self.allowed = number + INITIAL_CREDIT_MESSAGES
        self.credit = INITIAL_CREDIT_BYTES
        self.open = True
        """Whether sending is possible. False after the peer has connected again, until it tells which messages have
        arrived."""
        self.absent_since: float | None = None
        self.posted_at = 0.0
        self.burst_length = 0
        """Length of the current burst: the number of consecutive messages that each came shortly after the previous
        one."""
        self.is_batching = False
        """Whether new messages are being collected in a batch. They wait for at most a millisecond."""
        self.probe_at = 0.0
        self.probe_wait = 0.0
        self.probes = OpenProbes()

    def accept(self, group: str, content: tuple[bytes, ...], ticket: int, limits: Limits | None) -> bool:
        """Store a message. Returns False if it would exceed the ``limits``. An empty stream takes any message."""
        unacked = self.unacked
        end = unacked[-1].end if unacked else self.base_end
        for frame in content:
            end += len(frame)
        if unacked and limits and (len(unacked) >= limits.kept_messages or end - self.base_end > limits.kept_bytes):
            return False
        unacked.append(_new(UnackedMessage, (group, content, end, ticket)))
        self.next += 1
        return True

    def is_in_burst(self, now: float, max_gap: float, min_length: int) -> bool:
        """Record the time of a new message, and return whether it belongs to a burst: more than ``min_length``
        consecutive messages, each at most ``max_gap`` seconds after the previous one."""
        self.burst_length = self.burst_length + 1 if now - self.posted_at <= max_gap else 0
        self.posted_at = now
        return self.burst_length > min_length

    def _end_of(self, number: int) -> int:
        """Size in bytes of all messages of the stream before ``number``."""
        return self.base_end if number == self.base else self.unacked[number - self.base - 1].end

    def take_run(self) -> tuple[int, list[Parcel]] | None:
        """Return the next batch to send, as the number of its first message and the messages, and count them as sent.
        Returns None if no message is waiting, or if the receiver's credit is used up."""
        first = self.sent
        if not self.open or first >= self.next or first >= self.allowed:
            return None
        begin = self._end_of(first)
        if begin >= self.credit:
            return None
        last = min(self.next, self.allowed, first + (1 if self.sends_singly else _MAX_BATCH_MESSAGES))
        unacked, low, high = self.unacked, first - self.base, last - self.base
        # The batch ends with the first message that uses up the credit or reaches the size limit of a batch.
        high = bisect_left(unacked, min(self.credit, begin + _MAX_BATCH_BYTES), low, high - 1, key=_END) + 1
        self.sent = self.base + high
        self.high = max(self.high, self.sent)
        return first, [_PARCEL(unacked[index]) for index in range(low, high)]

    def rewind(self, number: int) -> None:
        """Mark all messages from ``number`` on as unsent, so that they are sent again."""
        if self.base <= number < self.sent:
            self.sent = number

    def refuse(self, first: int, count: int) -> None:
        """Handle a batch that is too large for the receiver. If it has several messages, they are retransmitted one by
        one. If it has only one, that message is marked in ``never_accepted``, so that the sender gives it up."""
        if count > 1:
            self.sends_singly = True
            self.rewind(first)
        else:
            self.never_accepted = first

    def acknowledge(self, ack: Ack) -> list[UnackedMessage] | None:
        """Apply an acknowledgement. Returns the messages that it confirms, or None if it covers messages that were
        never sent."""
        if not self.base <= ack.expected <= self.next:
            return None if ack.expected > self.next else []
        self.allowed = max(self.allowed, ack.allowed)
        self.credit = max(self.credit, ack.octets)
        freed = [self.unacked.popleft() for _ in range(ack.expected - self.base)]
        if freed:
            self.base, self.base_end = ack.expected, freed[-1].end
        self.sent = max(self.sent, self.base)
        return freed

    def drain(self) -> list[UnackedMessage]:
        """Remove and return all messages that are not acknowledged."""
        given_up = list(self.unacked)
        self.unacked.clear()
        self.base = self.sent = self.next
        return given_up


class IncomingStream:
    """The receiver's state for the messages of one peer."""

    __slots__ = (
        "acked_at",
        "allowed",
        "credit",
        "expected",
        "gap_reported_at",
        "incarnation",
        "received_bytes",
        "has_delayed_ack",
        "stream",
    )

    def __init__(self, stream: int, base: int, size_bytes: int, incarnation: int = 0) -> None:
        self.stream = stream
        self.incarnation = incarnation
        """Number of the peer's process that sends the stream."""
        self.expected = base
        self.received_bytes = size_bytes
        """Size in bytes of all messages before the next one, which has the number ``expected``."""
        self.allowed = base + INITIAL_CREDIT_MESSAGES
        self.credit = size_bytes + INITIAL_CREDIT_BYTES
        self.acked_at = -1.0
        self.has_delayed_ack = False
        """Whether an acknowledgement is being delayed, to combine it with later ones."""
        self.gap_reported_at = -1

    def take(self, batch: Batch) -> tuple[int, Sequence[Parcel]] | None:
        """Accept a batch, and skip any duplicates at its start. Returns the number of the first new message and the new
        messages, or None if messages before the batch are missing."""
        skip = self.expected - batch.first
        if skip < 0:
            return None
        new = batch.parcels[skip:] if skip else batch.parcels
        first = self.expected
        self.expected += len(new)
        self.received_bytes += sum(map(len, chain.from_iterable(map(_CONTENT, new))))
        return first, new

    def grant(self, messages: int, size_bytes: int) -> None:
        """Grant the sender credit for this many further messages and bytes. Credit that was granted before is never
        withdrawn."""
        self.allowed = max(self.allowed, self.expected + messages)
        self.credit = max(self.credit, self.received_bytes + size_bytes)
