"""Looks for the redirects by which peers send a node to their encrypted ports; see ``core.membership.pairing``.

A redirect arrives on the DEALER socket that has sent the HELLO. These sockets are polled, and only for a while. Their
descriptors would be no reliable signal, because each message that the node sends can consume it.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Final

from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm

__all__ = ["Redirects"]

#: The pause between two polls is this share of the age of the newest connection, within these bounds in seconds.
_SHARE_OF_AGE: Final = 0.5
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.001, 0.5


class Redirects:
    """Polls each new plain link for ``timeout`` seconds, and after that for as long as its peer has not sent HELLO.

    Both functions are called with the node's ``lock``. ``read(link)`` handles a reply, and returns whether the link is
    still open. ``is_pending(link)`` returns whether its peer's HELLO is missing.
    """

    def __init__(
        self, lock: threading.Lock, timeout: float, read: Callable[[int], bool], is_pending: Callable[[int], bool]
    ) -> None:
        self.alarm = EngineAlarm(self._poll)
        self._lock, self._timeout, self._read, self._is_pending = lock, timeout, read, is_pending
        self._opened_at: dict[int, float] = {}

    def expect(self, link: int) -> None:
        """Begin to poll a link. The caller holds the lock."""
        now = self._opened_at[link] = clock.now()
        self.alarm.set(min(self.alarm.deadline, now + _SHORTEST_PAUSE))

    def _poll(self) -> None:
        with self._lock:
            now = clock.now()
            for link, opened_at in list(self._opened_at.items()):
                if not self._read(link) or (now > opened_at + self._timeout and not self._is_pending(link)):
                    del self._opened_at[link]
            age = now - max(self._opened_at.values(), default=now)
            pause = min(max(_SHORTEST_PAUSE, _SHARE_OF_AGE * age), _LONGEST_PAUSE)
            self.alarm.set(now + pause if self._opened_at else NEVER)
