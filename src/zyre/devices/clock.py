"""Dates the writes of a device, which has no date but only a counter of milliseconds."""

from __future__ import annotations

from typing import Final, NamedTuple

__all__ = ["DeviceClock", "seconds_between"]

#: The counter of a MicroPython board wraps around after this many milliseconds, which are 12 days.
_PERIOD_MS: Final = 1 << 30
#: Longest time in seconds that a hello can have taken to reach us.
_MAX_HELLO_DELAY: Final = 60.0
#: We assume that a device's counter runs at most this many times as fast as our clock.
_MAX_SPEED: Final = 2


def seconds_between(earlier: int, later: int) -> float:
    """Return the time between two values of a device's counter."""
    return (later - earlier) % _PERIOD_MS / 1000


class DeviceClock(NamedTuple):
    """The counter's value in a hello, and the time on our monotonic clock at which that hello arrived."""

    ticks: int
    arrived_at: float

    def age(self, ticks: int, now: float) -> float | None:
        """Return the seconds since the device has made a write. Return None if it made the write after its hello: that
        write has not waited for a host, and a counter drifts too much to date it days after the hello."""
        connected = now - self.arrived_at
        if (ticks - self.ticks - 1) % _PERIOD_MS < (connected * _MAX_SPEED + _MAX_HELLO_DELAY) * 1000:
            return None
        return seconds_between(ticks, self.ticks) + connected
