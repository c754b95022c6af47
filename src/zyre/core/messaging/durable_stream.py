"""The state of a stream of durable messages, at the sender and at the receiver.

    taken ........ sent ........ saved ........ next       message numbers at the sender
      |  in flight   |   waits     |  not on disk yet

    taken ........ arrived                                 message numbers at the receiver
      |  not processed by the program yet

The receiver's window limits the number of messages between ``taken`` and ``sent``, and so the memory that one sender
can occupy at the receiver. Some numbers are skipped, because their messages have expired or could not be stored.

Each start of the sender begins a new stream. It cannot continue the previous stream, because its store may have been
restored from a backup, and then the next numbers of that stream have already been used. The sender finishes the
previous stream before it sends the new one.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Iterator
from typing import Final, NamedTuple

from zyre.core.messaging.probes import OpenProbes
from zyre.fates import Fates
from zyre.identity import PeerId
from zyre.wire.batch import Parcel

__all__ = ["DurableInbox", "DurableMessage", "DurableOutbox", "MessageRun"]

#: Limits of one batch: it has at most 256 messages, and no further message is added once it has 64 KiB.
_MAX_BATCH_MESSAGES: Final = 256
_MAX_BATCH_BYTES: Final = 65536


class DurableMessage(NamedTuple):
    """A message in the sender's store."""

    group: str
    content: tuple[bytes, ...]
    size_bytes: int
    until: float
    """Time at which the message expires."""
    ticket: int
    """Number with which the outcome is reported to the caller; 0 if no caller waits for it."""


class MessageRun(NamedTuple):
    """A batch of messages with consecutive numbers, beginning with ``first``. ``after`` is the number that was sent
    before the batch. The receiver must skip the numbers between ``after`` and ``first``, because those messages no
    longer exist."""

    after: int
    first: int
    parcels: list[Parcel]


class DurableOutbox:
    """The stored messages to one peer, by number."""

    __slots__ = (
        "sends_singly",
        "delivered",
        "expired",
        "is_agreed",
        "letters",
        "next",
        "offered",
        "open",
        "own_stream",
        "peer",
        "probe_at",
        "probe_wait",
        "probed",
        "probes",
        "refused",
        "renumbered",
        "saved",
        "sent",
        "stream",
        "in_flight",
        "in_flight_bytes",
        "later",
        "window",
        "window_bytes",
    )

    def __init__(self, peer: PeerId, stream: int, number: int = 1) -> None:
        self.peer = peer
        self.stream = stream
        """The stream that is being sent."""
        self.later: deque[tuple[int, int]] = deque()
        """The streams to send after the current one, as pairs of the stream and its first message number. Message
        numbers continue from one stream to the next."""
        self.own_stream = 0
        """The stream for the messages that this run of the node has accepted; 0 until the first such message."""
        self.is_agreed = False
        """Whether the peer has accepted the number of ``own_stream``."""
        self.renumbered: set[int] = set()
        """The messages of a renumbered stream that still have the old stream number on disk. Nothing is sent until all
        of them have been written again."""
        self.next = number
        self.saved = number - 1
        """All messages up to this number are on disk, or were given up."""
        self.letters: dict[int, DurableMessage] = OrderedDict()
        """Stored messages by number. In a plain dict, finding the first key after many deletions would be slow: 0.1 ms
        after 100,000 of them."""
        self.sent = 0
        self.in_flight = self.in_flight_bytes = 0
        """Number of messages that were sent but not confirmed, and their size in bytes."""
        self.window = self.window_bytes = 0
        self.sends_singly = False
        """Whether to send each message in a batch of its own, because the receiver has refused a batch as too large."""
        self.open = False
        """Whether the peer has reported which messages it has, since it last connected. No messages are sent until
        then."""
        self.probe_at = 0.0
        self.probe_wait = 0.0
        self.probed: int | None = None
        """The value of ``sent`` when the last probe was sent; None if the peer has replied to it."""
        self.probes = OpenProbes()
        self.offered = self.delivered = self.expired = self.refused = 0

    @property
    def last(self) -> int:
        """Highest number in the stream that is being sent."""
        return (self.later[0][1] if self.later else self.next) - 1

    def begin(self, stream: int, first: int) -> None:
        """Note that the messages from the number ``first`` onwards belong to ``stream``."""
        if stream != (self.later[-1][0] if self.later else self.stream):
            self.later.append((stream, first))

    def advance(self) -> bool:
        """If the current stream has no messages left, and a later stream is waiting, change to that one. Returns
        whether the stream has changed."""
        is_new = False
        while self.later and not (self.letters and next(iter(self.letters)) <= self.last):
            self.stream, first = self.later.popleft()
            self.sent = first - 1
            self.in_flight = self.in_flight_bytes = 0
            self.open, self.probed, is_new = False, None, True
            self.probes.clear()
        return is_new

    @property
    def is_new(self) -> bool:
        """Whether the current stream can still be renumbered: it began in this run, and the peer has not accepted it
        yet, so the peer has none of its messages."""
        return self.stream == self.own_stream and not self.is_agreed

    @property
    def has_unsent(self) -> bool:
        return bool(self.letters) and next(reversed(self.letters)) > self.sent

    def accept(self, durable_message: DurableMessage) -> int:
        """Store a message, and return its number."""
        number = self.next
        self.letters[number] = durable_message
        self.next += 1
        self.offered += 1
        return number

    def restore(self, number: int, durable_message: DurableMessage) -> None:
        """Load a message from disk. Messages must be loaded in the order of their numbers."""
        self.letters[number] = durable_message
        self.offered += 1

    def take_run(self) -> MessageRun | None:
        """Return the next batch of messages, and count them as sent. Only messages that are on disk and fit into the
        receive window are included. Returns None if there are none."""
        if not self.open or not self.letters or self.renumbered:
            return None
        number = max(self.sent + 1, next(iter(self.letters)))
        last = min(self.saved, self.last)
        while number <= last and number not in self.letters:
            number += 1
        after, first, size_bytes = self.sent, number, 0
        parcels: list[Parcel] = []
        while number <= last and number in self.letters and self._fits_in_batch(len(parcels), size_bytes):
            durable_message = self.letters[number]
            parcels.append((durable_message.group, durable_message.content))
            size_bytes += durable_message.size_bytes
            number += 1
        if not parcels:
            return None
        self.sent = number - 1
        self.in_flight += len(parcels)
        self.in_flight_bytes += size_bytes
        return MessageRun(after, first, parcels)

    def _fits_in_batch(self, messages: int, size_bytes: int) -> bool:
        if messages >= (1 if self.sends_singly else _MAX_BATCH_MESSAGES) or size_bytes >= _MAX_BATCH_BYTES:
            return False
        return self.in_flight + messages < self.window and self.in_flight_bytes + size_bytes < self.window_bytes

    def rewind(self, arrived: int) -> None:
        """Mark all messages after the number ``arrived`` as unsent, so that they are sent again. ``arrived`` is the
        last message that the receiver has."""
        arrived = self.sent = min(arrived, self.last)
        self.in_flight = self.in_flight_bytes = 0
        for number, durable_message in self.letters.items():
            if number > arrived:
                break
            self.in_flight += 1
            self.in_flight_bytes += durable_message.size_bytes

    def acknowledge(self, taken: int) -> list[DurableMessage]:
        """Remove and return the messages up to the number ``taken``, which the peer's program has processed."""
        freed = []
        taken = min(taken, self.last)
        while self.letters and (number := next(iter(self.letters))) <= taken:
            freed.append(self._pop(number))
        self.sent = max(self.sent, taken)
        self.delivered += len(freed)
        return freed

    def expire(self, now: float) -> dict[int, DurableMessage]:
        """Remove and return the expired messages."""
        late = [number for number, durable_message in self.letters.items() if not now < durable_message.until]
        self.expired += len(late)
        return {number: self._pop(number) for number in late}

    def refuse(self, number: int) -> DurableMessage | None:
        """Remove a message that could not be written to disk, or that is too large for the receiver."""
        self.saved = max(self.saved, number)
        if number not in self.letters:
            return None
        self.refused += 1
        return self._pop(number)

    def _pop(self, number: int) -> DurableMessage:
        durable_message = self.letters.pop(number)
        self.renumbered.discard(number)
        if number <= self.sent:
            self.in_flight -= 1
            self.in_flight_bytes -= durable_message.size_bytes
        return durable_message

    def deadlines(self) -> Iterator[float]:
        """The times at which the messages expire."""
        return (durable_message.until for durable_message in self.letters.values())

    def fates(self) -> Fates:
        """Outcomes of all messages to this peer since the node's start, including those loaded from disk."""
        return Fates(
            offered=self.offered,
            delivered=self.delivered,
            expired=self.expired,
            refused=self.refused,
            in_flight=len(self.letters),
        )


class DurableInbox:
    """Which durable messages of one peer have arrived, and which of them the program has processed."""

    __slots__ = ("arrived", "gap_reported_at", "highest", "waiting_bytes", "saved", "stream", "taken", "waiting")

    def __init__(self, stream: int, taken: int = 0, former: DurableInbox | None = None) -> None:
        self.stream = stream
        self.highest: int = stream if former is None else max(stream, former.highest)
        """The highest stream number that this peer has used so far. The current stream can be lower if the peer was
        restored from a backup."""
        self.arrived = self.taken = self.saved = taken
        """Numbers of three messages: the last that has arrived, the last that the program has processed, and the last
        that is stored on disk as processed."""
        self.waiting: deque[tuple[int, int]] = deque()
        """Number and size in bytes of each message that the program has not processed yet."""
        self.waiting_bytes = 0
        self.gap_reported_at = -1

    def has_passed(self, stream: int) -> bool:
        """Whether the sender must choose a higher number than ``stream`` for its new stream. That is the case if this
        receiver has seen a higher number, or may already have got messages under this one, so that new messages could
        be mistaken for duplicates."""
        is_unused = stream == self.stream and not self.taken and not self.waiting
        return stream < self.highest or (stream == self.highest and not is_unused)

    def put(self, size_bytes: int) -> int:
        """Record that the next message has arrived, and return its number."""
        self.arrived += 1
        self.waiting.append((self.arrived, size_bytes))
        self.waiting_bytes += size_bytes
        return self.arrived

    def take(self, number: int) -> bool:
        """Record that the program has processed all messages up to ``number``. Returns False if that was known
        before."""
        if not self.taken < number <= self.arrived:
            return False
        self.taken = number
        while self.waiting and self.waiting[0][0] <= number:
            self.waiting_bytes -= self.waiting.popleft()[1]
        return True
