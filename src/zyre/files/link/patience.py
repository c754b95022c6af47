"""Lengthens timeouts while a link is slow. A request that is repeated too early only makes it slower."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final, TypeVar

from zyre.errors import RequestTimeout

__all__ = ["MARGIN", "Patience"]

T = TypeVar("T")

#: A reply may take this many times as long as the link lets expect, because others may begin to share it.
MARGIN: Final = 4
#: Longest timeout in seconds. It suffices for four pieces at 64 kbit/s.
_LONGEST: Final = 500.0


class Patience:
    """The timeout that recent requests have shown to be necessary. It lasts as long as itself, so that an interruption
    is soon forgotten. Any thread may use it."""

    def __init__(self) -> None:
        self._seconds = self._since = 0.0

    def timeout(self, least: float) -> float:
        return max(least, self._seconds if time.monotonic() - self._since <= self._seconds else 0.0)

    def note_reply(self, seconds: float) -> None:
        self._lengthen(MARGIN * seconds)

    def request(self, send: Callable[[float], T], least: float, most: float) -> T:
        """Call ``send`` with a timeout of ``least`` to ``most`` seconds. If it passes, the next is twice as long."""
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
            self._seconds, self._since = min(seconds, _LONGEST), time.monotonic()
