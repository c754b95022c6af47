"""Logs the problems of devices on the host, because a device such as a light bulb has no console that a user reads."""

from __future__ import annotations

import logging
import time
from typing import Final

from zyre.support.token_bucket import TokenBucket

__all__ = ["Problems"]

#: Rate limit for warnings, per second and in a burst, so that a faulty device cannot fill the log.
_WARNINGS_PER_SECOND: Final = 0.1
_BURST_WARNINGS: Final = 20
#: Seconds before the same warning is logged again. A device that belongs to another cluster may send discovery queries
#: all day.
_REPEAT_INTERVAL: Final = 3600.0
#: Names and problem texts are cut to this length, because they may come from the device.
_MAX_TEXT_CHARS: Final = 300

_log = logging.getLogger("zyre")


class Problems:
    """Logs each problem at most once an hour."""

    def __init__(self) -> None:
        self._bucket = TokenBucket(_WARNINGS_PER_SECOND, _BURST_WARNINGS)
        self._logged: set[tuple[str, str]] = set()
        self._forget_at = 0.0

    def report(self, device: str, problem: str) -> None:
        """Log a warning about the device with this name or address."""
        now, warning = time.monotonic(), (device[:_MAX_TEXT_CHARS], problem[:_MAX_TEXT_CHARS])
        if now >= self._forget_at:
            self._logged, self._forget_at = set(), now + _REPEAT_INTERVAL
        if warning not in self._logged and not self._bucket.pause(now):
            self._bucket.take()
            self._logged.add(warning)
            _log.warning("device %s: %s", *warning)
