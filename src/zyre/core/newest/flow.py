"""Decides when a sender starts the next message to a reader that wants only the newest.

A message that waits in a queue or a socket cannot be replaced any more. So it starts only when the link is free:

    latency     time from a NOTICE to its answer, on a link without earlier messages
    transfer    time from a message to its acknowledgement, less the latency
    period      median time between the program's last messages

The link is free when all messages are acknowledged, or ``transfer`` after the last one started. The second rule keeps
a distant reader supplied. It ends when an acknowledgement is overdue, so nothing piles up for a stopped reader.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.support.light.dataclasses import dataclass, field
from zyre.wire.bundle import Content

__all__ = ["Flow"]

#: Most unacknowledged messages. They allow 60 messages a second with a latency of half a second.
_WINDOW: Final = 32
#: With a lower latency in seconds, each message waits for the acknowledgement of the one before, which costs little.
_NEAR: Final = 0.004
#: So it does on a link that is too slow, if the latency is below this share of the transfer.
_NEAR_SHARE: Final = 0.5
#: Measurements that are recent, and that are kept. Only the low ones count, because a busy reader answers late.
_SAMPLES, _KEPT = 4, 32
#: While messages are skipped, the link runs empty after this many latencies, because the latency may have changed.
_MEASURE_EVERY: Final = 10
#: Age in periods at which a message is outdated: two, less a margin for the time in the calls of both programs.
_OUTDATED: Final = 1.85
#: Longest transfer, in periods, after which a message is not outdated despite some jitter.
_QUICK: Final = 1.75
#: The program's next message is awaited for this many periods, and for at most a second. It may never come.
_PERIODS_AWAITED, _LONGEST_WAIT = 1.5, 1.0
#: Seconds for which the pieces of a live shout may delay other messages.
_DELAY: Final = 0.025
#: Fewest bytes of such pieces on their way. With fewer packets, TCP needs a timeout to repair a loss.
_NARROWEST: Final = 16_384


@dataclass(slots=True, eq=False)
class Flow:
    """The messages to one reader in one group. The group "" stands for whispers."""

    peer: PeerId
    group: str
    held: Content | None = None
    """The newest message, until it is sent."""
    held_at: float = -NEVER
    intervals: tuple[float, ...] = ()
    period: float = 0.0
    skipped: int = 0
    """Messages that were skipped since the last one was sent."""
    last: Content | None = None
    """The message that was sent last, until it is acknowledged."""
    last_stamp: bytes = b""
    number: int = 0
    """Of the message that was sent last."""
    resends: int = 0
    followed: int = 0
    """The reader was told that the messages up to this number have a successor."""
    flights: deque[tuple[int, float]] = field(default_factory=deque)
    """Number and starting time of each unacknowledged message."""
    idle_at: float = -NEVER
    """Time of the last NOTICE that had no message before it."""
    latency: float = 0.0
    latencies: tuple[float, ...] = ()
    transfers: tuple[float, ...] = ()
    wake_at: float = NEVER
    """Time of the earliest timer."""
    is_wished: bool = True
    """Whether the reader has asked for the newest message. Otherwise the group is live."""
    is_stamped: bool = True
    """Whether the reader acknowledges each message. Otherwise ``pings`` decides when it starts."""
    rates: tuple[float, ...] = ()
    """Bytes per second in the recent transfers of large messages."""
    is_in_pieces: bool = False
    """Whether the last message was sent with ``window_for``."""

    @property
    def is_quick(self) -> bool:
        """Whether a message can arrive before it is outdated. A busy reader slows the transfer of a large message, so
        the first measurements prove nothing: the reader must have waited for one."""
        if len(self.transfers) < _SAMPLES:
            return bool(self.transfers)
        return min(self.transfers) < _QUICK * self.period

    @property
    def outdated_at(self) -> float:
        return self.held_at + _OUTDATED * self.period

    @property
    def is_near(self) -> bool:
        """Whether the wait for an acknowledgement costs little."""
        return self.latency < max(_NEAR, _NEAR_SHARE * min(self.transfers, default=0.0))

    def date(self, now: float) -> None:
        """Note the time of the message that has just become ``held``."""
        if self.held_at != -NEVER:
            self.intervals = (*self.intervals, now - self.held_at)[-_SAMPLES:]
            self.period = sorted(self.intervals)[(len(self.intervals) - 1) // 2]
        self.held_at = now

    def needs_latency(self, now: float) -> bool:
        return len(self.latencies) < _SAMPLES or now > self.idle_at + _MEASURE_EVERY * self.latency

    def on_answer(self, asked_at: float, now: float) -> None:
        if asked_at == self.idle_at:
            self.latencies = (*self.latencies, now - asked_at)[-_KEPT:]
            # Not the lowest one: a lucky packet would make a link with jitter look slow.
            self.latency = min(sorted(self.latencies[-_SAMPLES:])[:2][-1], 2 * min(self.latencies))

    def acknowledge(self, number: int, now: float) -> None:
        while self.flights and self.flights[0][0] <= number:
            transfer = max(0.0, now - self.flights.popleft()[1] - self.latency)
            self.transfers = (*self.transfers, transfer)[-_KEPT:]
        if not self.flights:
            if self.transfers and (size := sum(map(len, self.last or ()))) > _NARROWEST:
                self.rates = (*self.rates, size / max(self.transfers[-1], _NEAR))[-_SAMPLES:]
            self.last = None

    def window_for(self, size: int) -> int:
        """The bytes of a message that may be on their way together; 0 if it delays others only briefly as a whole."""
        if not self.rates or not self.latencies:
            return 0
        # the median, because the window must also cover the queues of other senders on the link
        recent = sorted(self.latencies[-_SAMPLES:])
        rate, latency = max(self.rates), recent[(len(recent) - 1) // 2]
        window = max(_NARROWEST, int(rate * (latency + _DELAY)))
        return window if size > window + rate * _DELAY else 0

    def starts_at(self, now: float) -> float:
        """The time at which to send the held message; NEVER if an acknowledgement must come first."""
        start = max(now, self._free_at(now))
        # The message can stay the reader's newest until the next one has arrived, which takes two transfers. If it
        # would be more than two periods old by then, it is better to begin with the program's next message.
        age = start - self.held_at
        if age and age + 2 * min(self.transfers[-_SAMPLES:], default=0.0) > 2 * self.period:
            return max(start, self.held_at + min(_PERIODS_AWAITED * self.period, _LONGEST_WAIT))
        return start

    def _free_at(self, now: float) -> float:
        if not self.flights:
            return now
        if self.is_in_pieces:
            return NEVER
        latency = self.latency
        if latency < _NEAR or len(self.transfers) < _SAMPLES or len(self.flights) >= _WINDOW:
            return NEVER
        if self.skipped and (self.needs_latency(now) or latency < _NEAR_SHARE * self.transfers[-1]):
            return NEVER
        transfer = self.transfers[-1]  # the latest one, which grows as soon as messages wait on their way
        free_at = max(now, self.flights[-1][1] + max(transfer, latency / _WINDOW))
        return free_at if free_at < self.flights[0][1] + latency + transfer else NEVER
