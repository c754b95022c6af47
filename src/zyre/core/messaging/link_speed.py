"""Finds out whether a link is so fast that large messages need not be sent in pieces."""

from __future__ import annotations

from typing import Final

__all__ = ["SLOWEST_RATE", "LinkSpeed"]

#: Rate in bytes per second of the slowest healthy link. At a lower one, a single piece makes its sender evasive.
SLOWEST_RATE: Final = 16_000
#: A link is fast if it carries ``Limits.chunk_window`` bytes in this number of seconds: 2 Gbit/s by default. Slower
#: links are kept full by pieces, too.
_FAST_WINDOW: Final = 0.004
#: A measurement covers at least this number of windows, because a link with a limited rate may allow short bursts.
_SAMPLE_WINDOWS: Final = 2
#: A link counts as fast until ``age`` was called this number of times after its last fast measurement.
_VALID_CHECKS: Final = 2


class LinkSpeed:
    """Measures from the acknowledgements of large messages to one peer.

    Only bytes that were both sent and confirmed between two acknowledgements count. So pauses, and acknowledgements
    that are read late, never make a link seem faster than it is."""

    __slots__ = ("_confirmed", "_since", "_valid")

    def __init__(self) -> None:
        self._since: float | None = None
        self._confirmed = 0
        """Bytes confirmed after ``_since``, minus those that were on their way at that time."""
        self._valid = 0

    @property
    def is_fast(self) -> bool:
        return self._valid > 0

    def on_confirmed(self, octets: int, unconfirmed: int, window: int, now: float) -> None:
        """Count newly confirmed bytes. ``unconfirmed`` bytes are still on their way."""
        self._confirmed += octets
        if self._since is not None:
            if self._confirmed < _SAMPLE_WINDOWS * window:
                return
            if now - self._since <= _FAST_WINDOW * self._confirmed / window:
                self._valid = _VALID_CHECKS
        self._since, self._confirmed = now, -unconfirmed

    def age(self) -> None:
        self._valid = max(0, self._valid - 1)
