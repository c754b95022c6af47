"""Decides when a member tells others of changes that it has received, because their writer may not reach all.

If some probably lack a change, all are told at once. Otherwise one member is told each second, until all were. That
finds a broken link before its ends notice it, and costs nothing while the content stays as it is.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["PassingOn"]

#: Seconds between two members that are told as a precaution.
_INTERVAL: Final = 1.0
#: That interval while changes keep coming. Copies then differ anyway, and a comparison costs more.
_BUSY_INTERVAL: Final = 3.0
#: Seconds of pause for each member that was told at once. So a node sends at most twenty such messages a second.
_PAUSE: Final = 0.05


class PassingOn:
    """The members that the node ``own`` has yet to tell. Call ``take_due`` at the time ``due_at``."""

    def __init__(self, own: PeerId) -> None:
        self.due_at = NEVER
        self._last = own
        self._changes = 0
        self._told: dict[PeerId, int] = {}
        """For each member, the number of changes of which it knows."""
        self._is_urgent = False
        self._changed_at = self._paused_until = -NEVER

    def note(self, source: PeerId, now: float, *, is_urgent: bool) -> None:
        """Note a change that has come from ``source``."""
        if self._told.get(source, 0) == self._changes:
            self._told[source] = self._changes + 1
        self._changes += 1
        self._changed_at = now
        if is_urgent:
            self._is_urgent = True
            self.due_at = min(self.due_at, max(now, self._paused_until))
        elif self.due_at == NEVER:
            self.due_at = now + _INTERVAL

    def take_due(self, members: Collection[PeerId], now: float) -> list[PeerId]:
        """The members to tell now. They take turns, beginning after this node, so that all nodes choose others."""
        if now < self.due_at:
            return []
        told = self._told = {peer: self._told.get(peer, 0) for peer in members}
        waiting = sorted((peer <= self._last, peer) for peer in members if told[peer] < self._changes)
        due = [peer for _, peer in (waiting if self._is_urgent else waiting[:1])]
        for peer in due:
            told[peer], self._last = self._changes, peer
        self._is_urgent, self._paused_until = False, now + _PAUSE * len(due)
        is_busy = now < self._changed_at + _INTERVAL / 2
        self.due_at = NEVER if len(due) == len(waiting) else now + (_BUSY_INTERVAL if is_busy else _INTERVAL)
        return due
