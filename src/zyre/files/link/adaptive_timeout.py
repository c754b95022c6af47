"""An adaptive request timeout with exponential backoff. On a slow link, a fixed timeout would retransmit requests while
their replies are still in flight, which makes the link even slower.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

from zyre.errors import RequestTimeout

__all__ = ["TIMEOUT_FACTOR", "AdaptiveTimeout"]


#: A timeout is this many times the expected reply time, because other traffic may begin to share the link.
TIMEOUT_FACTOR: Final = 4
#: Maximum timeout in seconds. It is long enough for four pieces of 960 KiB at 64 kbit/s.
_MAX_TIMEOUT: Final = 500.0


class AdaptiveTimeout:
    """A timeout that grows after slow replies and after timeouts. It may be used from any thread.

    A raised timeout of N seconds expires after N seconds, so a short outage does not slow down later retransmissions.
    """

    def __init__(self) -> None:
        self._seconds = self._since = 0.0

    def timeout(self, least: float) -> float:
        return max(least, self._seconds if time.monotonic() - self._since <= self._seconds else 0.0)

    def note_reply(self, seconds: float) -> None:
        self._lengthen(TIMEOUT_FACTOR * seconds)

    def request[T](self, send: Callable[[float], T], least: float, most: float) -> T:
        """Call ``send`` with the current timeout, kept between ``least`` and ``most`` seconds. If the request times
        out, the timeout for the next one is doubled.
        """
        began, timeout = time.monotonic(), min(self.timeout(least), most)
        try:
            reply = send(timeout)
        except RequestTimeout:
            self._lengthen(2 * timeout)
            raise
        self.note_reply(time.monotonic() - began)
        return reply

    def _lengthen(self, seconds: float) -> None:
        if seconds >= self.timeout(0.0):
            self._seconds, self._since = min(seconds, _MAX_TIMEOUT), time.monotonic()
