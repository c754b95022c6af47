"""Notices that a member has refused a large message with jobs or results: a part of the state machine.

A node refuses a message if it exceeds ``Limits.unfinished_bytes``, alone or together with others that are arriving. The
core does not send it again, and does not report it as lost. Without this check, the job would never end.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["LARGE_MESSAGE_BYTES", "Refusals"]

LARGE_MESSAGE_BYTES: Final = 1 << 15
"""Only messages above this many bytes are watched. Smaller ones always travel in one piece, under any
``Limits.within``."""

#: Seconds from sending a large message to the first check for a refusal. The delay doubles with each consecutive
#: refusal, up to ``_MAX_CHECK_DELAY``.
_FIRST_CHECK_DELAY: Final = 0.25
_MAX_CHECK_DELAY: Final = 4.0


@dataclass
class _Watch:
    refused: int
    """How many messages the peer had refused in total at the last check."""
    due: float
    has_sent: bool = False
    """Whether a large message was sent since the last refusal."""
    in_a_row: int = 0


class Refusals:
    """Polls for refusals after large messages were sent. ``progress(peer)`` returns whether a large message to the peer
    is still in flight, and how many messages the peer has refused in total."""

    def __init__(self, progress: Callable[[PeerId], tuple[bool, int]]) -> None:
        self.next_timeout = NEVER
        self._progress = progress
        self._watches: dict[PeerId, _Watch] = {}

    def watch(self, peer: PeerId, now: float) -> None:
        """Note that a large message is about to be sent."""
        watch = self._watches.get(peer)
        if watch is None:
            watch = self._watches[peer] = _Watch(self._progress(peer)[1], now + _FIRST_CHECK_DELAY)
            self.next_timeout = min(self.next_timeout, watch.due)
        watch.has_sent = True

    def forget(self, peer: PeerId) -> None:
        """Stop watching a peer that is gone."""
        self._watches.pop(peer, None)

    def take_refused(self, now: float) -> list[PeerId]:
        """Return each peer that has refused a message since the last check."""
        found = []
        for peer, watch in list(self._watches.items()):
            if watch.due > now:
                continue
            is_sending, refused = self._progress(peer)
            if not is_sending and refused > watch.refused:
                watch.refused, watch.in_a_row = refused, watch.in_a_row + 1
                if watch.has_sent:
                    found.append(peer)
                watch.has_sent = False
            elif not is_sending:
                del self._watches[peer]
            watch.due = now + min(_MAX_CHECK_DELAY, _FIRST_CHECK_DELAY * 2 ** min(watch.in_a_row, 10))
        self.next_timeout = min((watch.due for watch in self._watches.values()), default=NEVER)
        return found
