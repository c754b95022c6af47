"""Finds out how many bytes must be under way to fill a link with a long round trip, without filling its queue.

A reply on a data connection shows two times. The wait for its first byte is the round trip plus the time in queues. The
time from there to its last byte shows the speed of the link, or a lower one while TCP still starts or repairs a loss.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from statistics import median_low
from typing import Final

from zyre.files.pieces import PIECE

__all__ = ["MOST_AT_ONCE", "SMALLEST", "Distance"]

#: Limit for the number of requests that wait for their replies. The replies have 8 MB together, which keeps a gigabit
#: link busy, even if its round trip takes 60 ms.
MOST_AT_ONCE: Final = 8
#: Size of the smallest request in bytes. Each request costs both nodes some tenths of a millisecond of CPU time.
SMALLEST: Final = PIECE // 32
#: Shortest round trip in seconds that counts as long. Below it, busy processors would be mistaken for queues.
_LONG: Final = 0.015
#: Accepted time in queues, as a share of the round trip: while the program exchanges messages, and otherwise.
_QUEUE_WITH_MESSAGES: Final = 1 / 50
_QUEUE: Final = 1 / 5
#: Without messages, at least this many seconds are accepted, because busy processors delay replies by as much.
_JITTER: Final = 0.01
#: Shares of the link's speed that a transfer always claims: of an empty link, and of one whose queue others fill.
_OF_EMPTY_LINK: Final = 0.9
_OF_BUSY_LINK: Final = 0.5


class Distance:
    """The link to one sender. If it ``is_long``, ``budget`` is the number of bytes that should be under way."""

    def __init__(self, has_messages: Callable[[], bool]) -> None:
        self._has_messages = has_messages
        self._guard = threading.Lock()
        self.round_trip = math.inf
        self.is_measurable = False
        """Whether there has been a data connection."""
        self._replies: list[tuple[float, float, int]] = []
        self.budget = MOST_AT_ONCE * SMALLEST
        self.readers = 0
        """Number of threads that fetch parts of large files, each with one request at a time."""
        self.pieces = 0
        """Number of pieces that will be fetched, if it is known."""

    @property
    def is_short(self) -> bool:
        return self.round_trip < _LONG

    @property
    def is_long(self) -> bool:
        return self.is_measurable and not self.is_short

    @property
    def requests(self) -> int:
        """Number of requests that share the budget. Many small replies delay a message less than a few large ones."""
        return min(MOST_AT_ONCE, self.budget // SMALLEST)

    @property
    def connections(self) -> int:
        """Number of data connections that should be opened ahead of their use."""
        return min(self.requests, max(self.readers, self.pieces)) if _LONG <= self.round_trip < math.inf else 0

    def note_round_trip(self, seconds: float) -> None:
        """Note the time of any request and its reply."""
        with self._guard:
            self.round_trip = min(self.round_trip, seconds)

    def note_reply(self, wait: float, duration: float, size: int) -> None:
        """Note a reply that began ``wait`` seconds after its request, and was complete ``duration`` seconds later."""
        self.note_round_trip(wait)
        with self._guard:
            self.is_measurable = True
            if size < SMALLEST // 4 or self.is_short:  # a few packets arrive together, and show no speed
                return
            self._replies.append((wait, duration, size))
            if len(self._replies) >= self.requests:
                wanted = min(max(self._wanted(), self.budget / 2), 2 * self.budget)
                self.budget = min(max(int(wanted), 2 * SMALLEST), MOST_AT_ONCE * PIECE)
                self._replies.clear()

    def _wanted(self) -> float:
        waits, durations, sizes = zip(*self._replies, strict=True)
        wait: float = median_low(waits)
        queue = _QUEUE_WITH_MESSAGES if self._has_messages() else max(_QUEUE, _JITTER / self.round_trip)
        # A change shows only after two rounds, so whole steps would make the budget swing.
        by_queue = self.budget * math.sqrt(self.round_trip * (1 + queue) / wait)
        # The clock of Windows may not have advanced during a reply.
        speed = median_low(size / duration if duration > 0 else 0.0 for _, duration, size in self._replies)
        wanted = max(by_queue, speed * max(_OF_EMPTY_LINK * self.round_trip, _OF_BUSY_LINK * wait))
        # A budget that small files or TCP cannot use must not grow: it would overfill the link later.
        is_held_back = self.requests == MOST_AT_ONCE and min(durations) > 2 * wait
        return min(wanted, self.budget) if is_held_back or 2 * sum(sizes) < self.budget else wanted
