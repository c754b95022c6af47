"""Tells whether this node is cut off from a large cluster. ``watch`` then lets it start again."""

from __future__ import annotations

from typing import Final

from zyre.config import Timing
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.entry import RINGS
from zyre.core.overlay.table import Table
from zyre.core.timers import NEVER

__all__ = ["Isolation"]

#: After starting again, peers have this share of ``Timing.expired`` to become known again.
_RELEARNING: Final = 0.7
#: A node that still has a neighbour starts again at most once in this multiple of ``Timing.expired``. Otherwise nodes
#: could tell each other of the same lost members without an end.
_RESTART_PAUSE: Final = 6.0
#: In a cluster of up to this many members, suspicions find all lost ones soon enough.
_FEW: Final = 4 * RINGS


class Isolation:
    """Judges by the silence of the neighbours whether this node's table can be trusted."""

    def __init__(self, timing: Timing, table: Table, connections: Connections) -> None:
        self._timing, self._table, self._connections = timing, table, connections
        self._restarted_at = -NEVER

    def is_searching(self, now: float) -> bool:
        """Whether this node has just started again, and looks for the members that it can still reach."""
        return now < self._restarted_at + _RELEARNING * self._timing.expired

    def is_testing(self, now: float) -> bool:
        """Whether neighbours that were trusted may still answer. Until then, they count as silent."""
        return any(now < link.tested_until for link in self._connections.active)

    def is_reliable(self, now: float) -> bool:
        """False if this node seems to be cut off, and has not started again yet."""
        heard, links = self._connections.heard_by(now), self._connections.links.values()
        if self._table.alive <= _FEW or self.is_searching(now):
            return True
        chosen = [link.record.quiet_at > heard and now >= link.tested_until for link in links if link.is_chosen]
        if not chosen or 2 * sum(chosen) > len(chosen):
            return True
        has_company = any(link.record.quiet_at > heard and not link.record.awaits_hello for link in links)
        return has_company and now < self._restarted_at + _RESTART_PAUSE * self._timing.expired

    def restart(self, now: float) -> None:
        """Start again like a new node. Peers stay only if this node learns of them a second time."""
        self._restarted_at = now
        self._table.doubt_all(_RELEARNING * self._timing.expired)
