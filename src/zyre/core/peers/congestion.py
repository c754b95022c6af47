"""Congestion control for the program's messages to another computer. It is delay-based, like TCP Vegas
(see net/ipv4/tcp_vegas.c in Linux, and the paper by Brakmo and Peterson that it cites): the congestion window shrinks
when the round-trip time (RTT) rises above the lowest one seen. Unlike Vegas, it runs on top of TCP, and computes the
window directly from the measured throughput and a target delay, instead of adjusting it in steps.

The purpose is to avoid bufferbloat. Nothing can overtake a message that is already in a socket, and the fixed limits of
a link allow megabytes there, which take many seconds on Wi-Fi. So the sender times its requests for delivery reports,
and keeps the messages that exceed the window in the peer's ``OutQueue``, where urgent messages can overtake them.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

__all__ = ["CongestionWindow"]

#: The queueing delay, in seconds, that the window allows on top of the link's latency. With a shorter target, a brief
#: stall of Wi-Fi would close the window.
_TARGET_DELAY: Final = 0.4
#: Upper bound in seconds for the estimate of the base RTT, enough for a satellite link. Each RTT sample includes the
#: time to transfer a message, so on a slow link even the lowest sample can be far too high.
_MAX_BASE_RTT: Final = 0.6
#: This many bytes are added to each computed congestion window. A fixed addition helps a small window more than a large
#: one, so senders that share a link converge to equal shares.
_MIN_WINDOW_BYTES: Final = 128 << 10
#: The congestion window until the link has been measured. It limits the delay of the first burst: even a crowded Wi-Fi
#: carries this many bytes in two seconds.
_INITIAL_WINDOW_BYTES: Final = 512 << 10
#: A window is computed as at most this multiple of the bytes in the measurement. A rate-limited link may let a short
#: burst through quickly, so a small sample could overestimate the throughput.
_MAX_GROWTH_FACTOR: Final = 4
#: The sender takes 4 RTT samples per window, and at least one for every 2 MiB.
_SAMPLES_PER_WINDOW, _MAX_UNSAMPLED_BYTES = 4, 2 << 20
#: A link counts as fast from this throughput on. Such a link hardly needs a congestion window: it carries the 8 MiB
#: that may be in flight without one in about ``_TARGET_DELAY`` seconds.
_FAST_BYTES_PER_SECOND: Final = 20e6


@dataclass(slots=True)
class RttSample:
    """A timed request for a delivery report. It was sent after ``messages`` messages with ``sent`` bytes in total, of
    which ``ahead`` bytes were still unconfirmed."""

    messages: int
    sent: int
    ahead: int
    asked_at: float | None = None


@dataclass(slots=True)
class CongestionWindow:
    """The congestion window of one connection. ``window``, ``sent`` and ``confirmed`` are in bytes."""

    window: float = _INITIAL_WINDOW_BYTES
    sent: int = 0
    confirmed: int = 0
    next_check_bytes: float = 0
    """A precomputed threshold: while ``sent`` stays below it, the window is not full and no RTT sample is due. So most
    messages need only this one comparison."""
    base_rtt: float = _MAX_BASE_RTT
    is_fast: bool = False
    """Whether the last RTT sample showed a throughput of at least ``_FAST_BYTES_PER_SECOND``."""
    samples: list[RttSample] = field(default_factory=list)

    @property
    def available(self) -> float:
        return self.window - (self.sent - self.confirmed)

    @property
    def unsampled(self) -> int:
        return self.sent - (self.samples[-1].sent if self.samples else self.confirmed)

    @property
    def needs_sample(self) -> bool:
        return self.unsampled >= min(self.window / _SAMPLES_PER_WINDOW, _MAX_UNSAMPLED_BYTES)

    def begin_sample(self, messages: int) -> None:
        self.samples.append(RttSample(messages, self.sent, self.sent - self.confirmed))
        self._plan()

    def _plan(self) -> None:
        self.next_check_bytes = self.sent + min(
            self.available, min(self.window / _SAMPLES_PER_WINDOW, _MAX_UNSAMPLED_BYTES) - self.unsampled
        )

    def set_start_time(self, now: float) -> None:
        """Set the start time of the RTT samples that were just sent."""
        for sample in self.samples:
            if sample.asked_at is None:
                sample.asked_at = now

    def take_back(self, messages: int, size: int) -> None:
        """Undo the counting of a message of ``size`` bytes that the connection has refused. ``messages`` is the number
        of messages that the connection has accepted; RTT samples that were sent after these are discarded."""
        while self.samples and self.samples[-1].messages > messages:
            self.samples.pop()
        self.sent -= min(size, self.unsampled)
        self._plan()

    def on_report(self, messages: int, now: float, *, is_complete: bool) -> None:
        """Update the window from a delivery report that covers the first ``messages`` messages."""
        while self.samples and self.samples[0].messages <= messages:
            sample = self.samples.pop(0)
            self.confirmed = sample.sent
            if sample.asked_at is not None:
                self._measure(sample.ahead, now - sample.asked_at)
        if is_complete:
            self.confirmed = self.sent
        self._plan()

    def _measure(self, size: int, seconds: float) -> None:
        self.base_rtt = min(self.base_rtt, seconds)
        self.is_fast = size >= _FAST_BYTES_PER_SECOND * seconds
        allowed = self.base_rtt + _TARGET_DELAY
        window = _MIN_WINDOW_BYTES + size * allowed / max(seconds, allowed / _MAX_GROWTH_FACTOR)
        # Shrink the window only if the round trip took longer than allowed. If it was quick, a small result only means
        # that few bytes were sent, and not that the current window is too large.
        self.window = window if seconds > allowed else max(self.window, window)
