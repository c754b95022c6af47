"""Flow control for conflated messages: decides when to send the next message to a reader that wants only the newest.

Once a message is in a queue or a socket, a newer one cannot replace it. So the sender holds the message back until the
link is free. It measures three times for that:

    latency     time from a NOTICE to its reply, on a link without earlier messages
    transfer    time from a message to its acknowledgement, minus the latency
    period      median time between the program's last messages

The link counts as free when all messages are acknowledged, or when ``transfer`` seconds have passed since the last
message was sent. The second rule keeps a link with a high latency busy. It is suspended while an acknowledgement is
overdue, so that messages do not pile up for a reader that has stopped.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.bundle import Content

__all__ = ["Flow"]

#: Maximum number of unacknowledged messages. This allows 60 messages per second with a latency of half a second.
_MAX_UNACKED_MESSAGES: Final = 32
#: If the latency is below this many seconds, the sender uses stop-and-wait: each message waits for the acknowledgement
#: of the previous one. At such a latency, that costs little throughput.
_STOP_AND_WAIT_LATENCY: Final = 0.004
#: Stop-and-wait (one unacknowledged message at a time) costs little if the latency is below this fraction of a
#: message's transfer time. So the sender uses it on such a link, if the link is too slow to carry all messages.
_STOP_AND_WAIT_FRACTION: Final = 0.5
#: The last 4 measurements count as recent, and the last 32 are stored. The estimates use mainly the lowest values,
#: because a busy reader replies late and inflates the others.
_RECENT_SAMPLES, _MAX_SAMPLES = 4, 32
#: The latency of a link may change, and can be measured only while the link is idle. A link that is too slow for all
#: messages is never idle by itself. So the sender pauses for a new measurement when the last one is older than this
#: multiple of the latency.
_REMEASURE_AFTER_LATENCIES: Final = 10
#: A message counts as outdated at this age, measured in periods (intervals between the program's messages). The aim is
#: that a reader gets no message older than two periods. The rest is a margin for the time that the calls to send and to
#: receive take.
_OUTDATED_PERIODS: Final = 1.85
#: A link is quick if it transfers a message within this many periods. The message then arrives before it is outdated,
#: even with some jitter.
_MAX_QUICK_TRANSFER_PERIODS: Final = 1.75
#: If the waiting message is already old when the link becomes free, the sender may wait for the program's next message
#: instead. That one may never come. So the old message is held back for at most 1.5 periods (intervals between the
#: program's messages), and for at most a second.
_MAX_HOLD_PERIODS, _MAX_HOLD_DELAY = 1.5, 1.0
#: A large shout to a live group is sent in pieces. The sender limits the bytes in flight so that the pieces delay other
#: messages by about this many seconds.
_TARGET_DELAY: Final = 0.025
#: Lower limit of the window for the pieces of a shout to a live group. With fewer packets in flight, TCP would need a
#: retransmission timeout to repair a loss.
_MIN_WINDOW_BYTES: Final = 16_384


@dataclass(slots=True, eq=False)
class Flow:
    """The sender's state for the conflated messages to one reader in one group. The group "" stands for whispers."""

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
    """The number of the message that was sent last."""
    resends: int = 0
    followed: int = 0
    """The highest message number for which the reader was notified that a newer message will follow."""
    flights: deque[tuple[int, float]] = field(default_factory=deque)
    """Number and starting time of each unacknowledged message."""
    idle_at: float = -NEVER
    """When the last NOTICE was sent while no message was in flight. Only the reply to such a NOTICE measures the
    latency."""
    latency: float = 0.0
    latencies: tuple[float, ...] = ()
    transfers: tuple[float, ...] = ()
    wake_at: float = NEVER
    """Time of the earliest timer."""
    is_subscribed: bool = True
    """True if the reader has subscribed to the newest message only. False if the flow exists because the sender has
    made the group live."""
    is_stamped: bool = True
    """Whether the messages carry a ``Stamp``, which the reader acknowledges. Otherwise ``pings`` decides when the next
    message is sent."""
    rates: tuple[float, ...] = ()
    """Bytes per second in the recent transfers of large messages."""
    is_in_pieces: bool = False
    """Whether the last message was sent in small pieces, with the window from ``window_for``."""

    @property
    def is_quick(self) -> bool:
        """Whether the link is fast enough for a message to arrive before it is outdated.

        A busy reader slows down the transfer of a large message, so a few slow measurements do not prove that the link
        is slow. After the first measurement, the link therefore counts as quick until there are enough of them. On a
        quick link the reader waits for fresh messages, and a reader that is waiting does not distort the next
        measurement.
        """
        if len(self.transfers) < _RECENT_SAMPLES:
            return bool(self.transfers)
        return min(self.transfers) < _MAX_QUICK_TRANSFER_PERIODS * self.period

    @property
    def outdated_at(self) -> float:
        return self.held_at + _OUTDATED_PERIODS * self.period

    @property
    def is_near(self) -> bool:
        """Whether the latency is so low that waiting for each acknowledgement costs little throughput."""
        return self.latency < max(_STOP_AND_WAIT_LATENCY, _STOP_AND_WAIT_FRACTION * min(self.transfers, default=0.0))

    def set_held_time(self, now: float) -> None:
        """Record the time at which the program sent the message in ``held``, and update the estimate of its period."""
        if self.held_at != -NEVER:
            self.intervals = (*self.intervals, now - self.held_at)[-_RECENT_SAMPLES:]
            self.period = sorted(self.intervals)[(len(self.intervals) - 1) // 2]
        self.held_at = now

    def needs_latency(self, now: float) -> bool:
        return len(self.latencies) < _RECENT_SAMPLES or now > self.idle_at + _REMEASURE_AFTER_LATENCIES * self.latency

    def on_reply(self, asked_at: float, now: float) -> None:
        if asked_at == self.idle_at:
            self.latencies = (*self.latencies, now - asked_at)[-_MAX_SAMPLES:]
            # Use the second lowest of the recent samples. With the lowest, one lucky packet would make the latency too
            # low, so the transfers on a link with jitter would seem slow.
            self.latency = min(sorted(self.latencies[-_RECENT_SAMPLES:])[:2][-1], 2 * min(self.latencies))

    def acknowledge(self, number: int, now: float) -> None:
        while self.flights and self.flights[0][0] <= number:
            transfer = max(0.0, now - self.flights.popleft()[1] - self.latency)
            self.transfers = (*self.transfers, transfer)[-_MAX_SAMPLES:]
        if not self.flights:
            if self.transfers and (size := sum(map(len, self.last or ()))) > _MIN_WINDOW_BYTES:
                self.rates = (*self.rates, size / max(self.transfers[-1], _STOP_AND_WAIT_LATENCY))[-_RECENT_SAMPLES:]
            self.last = None

    def window_for(self, size: int) -> int:
        """The window in bytes for sending a message of ``size`` bytes in pieces. Returns 0 if the message can be sent
        whole, because it delays other messages only briefly, or if the link has not been measured yet."""
        if not self.rates or not self.latencies:
            return 0
        # Use the median latency, not the lowest, because the window must also cover the queueing that other senders
        # cause on the link.
        recent = sorted(self.latencies[-_RECENT_SAMPLES:])
        rate, latency = max(self.rates), recent[(len(recent) - 1) // 2]
        window = max(_MIN_WINDOW_BYTES, int(rate * (latency + _TARGET_DELAY)))
        return window if size > window + rate * _TARGET_DELAY else 0

    def starts_at(self, now: float) -> float:
        """The time at which to send the held message; NEVER if an acknowledgement must come first."""
        start = max(now, self._free_at(now))
        # If this message is sent now, it remains the reader's newest until the next one has arrived, which takes two
        # transfers. If it would be more than two periods (intervals between the program's messages) old by then, wait
        # for the program's next message instead.
        age = start - self.held_at
        if age and age + 2 * min(self.transfers[-_RECENT_SAMPLES:], default=0.0) > 2 * self.period:
            return max(start, self.held_at + min(_MAX_HOLD_PERIODS * self.period, _MAX_HOLD_DELAY))
        return start

    def _free_at(self, now: float) -> float:
        if not self.flights:
            return now
        if self.is_in_pieces:
            return NEVER
        latency = self.latency
        if (
            latency < _STOP_AND_WAIT_LATENCY
            or len(self.transfers) < _RECENT_SAMPLES
            or len(self.flights) >= _MAX_UNACKED_MESSAGES
        ):
            return NEVER
        if self.skipped and (self.needs_latency(now) or latency < _STOP_AND_WAIT_FRACTION * self.transfers[-1]):
            return NEVER
        transfer = self.transfers[-1]  # use the latest sample, which grows as soon as a queue builds up on the link
        free_at = max(now, self.flights[-1][1] + max(transfer, latency / _MAX_UNACKED_MESSAGES))
        return free_at if free_at < self.flights[0][1] + latency + transfer else NEVER
