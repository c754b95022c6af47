"""Tells the user of a host about the problems of devices, because nobody reads what a light bulb prints."""

from __future__ import annotations

import logging
import time
from typing import Final

from zyre.guests.token_bucket import TokenBucket

__all__ = ["Problems"]

#: Warnings per second, and at once, so that a defective device cannot fill the log.
_RATE: Final = 0.1
_BURST: Final = 20
#: Seconds after which a warning is repeated. A neighbour's device asks all day.
_AGAIN: Final = 3600.0
#: Characters of a name or a sentence, which a device may have chosen.
_LONGEST: Final = 300

_log = logging.getLogger("zyre")


class Problems:
    """Logs each problem once."""

    def __init__(self) -> None:
        self._bucket = TokenBucket(_RATE, _BURST)
        self._told: set[tuple[str, str]] = set()
        self._forget_at = 0.0

    def report(self, device: str, problem: str) -> None:
        """Log a warning about the device with this name or address."""
        now, warning = time.monotonic(), (device[:_LONGEST], problem[:_LONGEST])
        if now >= self._forget_at:
            self._told, self._forget_at = set(), now + _AGAIN
        if warning not in self._told and not self._bucket.pause(now):
            self._bucket.take()
            self._told.add(warning)
            _log.warning("device %s: %s", *warning)
