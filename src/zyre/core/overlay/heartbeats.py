"""Decides from which neighbours a node needs frequent heartbeats, or keep-alive messages.

Heartbeats on all links would keep an idle cluster busy. So a node normally monitors only its two neighbours in the
first ring, and the connections that are in use. It *trusts* the other neighbours: they count as alive, and send
heartbeats only rarely. A crash is still noticed at once, because it closes the connection.

If a monitored neighbour falls silent, more members may have failed. The node then sets the flag WORRIED in its STATUS,
and both it and its neighbours probe all their connections and monitor them for a while.
"""

from __future__ import annotations

from typing import Final

from zyre.config import Timing
from zyre.core.overlay.members import Members
from zyre.core.peers.overlay_link import TRUSTED_HEARTBEAT_FACTOR, Link
from zyre.core.presence.failure_detector import FailureDetector
from zyre.core.states import ALIVE
from zyre.core.timers import NEVER
from zyre.wire.roster import WORRIED

__all__ = ["HeartbeatPolicy"]

#: When a neighbour is no longer trusted, it must reply within this fraction of ``Timing.ask``, or it counts as silent.
_PROBE_TIMEOUT: Final = 0.8


class HeartbeatPolicy:
    """Decides for each link whether its peer counts as alive without frequent heartbeats (``Link.is_trusted``)."""

    def __init__(self, timing: Timing, members: Members, failure_detector: FailureDetector) -> None:
        self._timing, self._failure_detector = timing, failure_detector
        self._table, self._connections, self._exchange = members.table, members.connections, members.exchange
        self._copies, self._overload = members.copies, members.overload
        self._ask = min(timing.ask, timing.evasive)
        self._alert_until = -NEVER
        self._may_trust = False

    def poll(self, is_settled: bool, now: float) -> None:
        """Decide again for each link whether to trust or to monitor it.

        No link is trusted unless ``is_settled`` is true, which means that this node is established in a large cluster.
        """
        active = self._connections.active
        cutoff = now if self._overload.is_overloaded(now) else self._connections.heartbeat_cutoff(now)
        is_worried = self._exchange.is_worried = not self._exchange.is_throttled(now) and any(
            link.record.quiet_at <= cutoff and not link.is_trusted for link in active
        )
        if is_worried or any(link.flags & WORRIED for link in active):
            self._alert_until = now + self._timing.evasive
        self._may_trust = is_settled and now >= self._alert_until
        watched = self._watched()
        for link in self._connections.links.values():
            if link not in watched and self._deserves_trust(link, now):
                self._trust(link, now)
            elif link.is_trusted:
                self._test(link, now)

    def on_answered(self, link: Link, now: float) -> None:
        """Decide whether the peer of a new link may send heartbeats only rarely (is trusted). This happens before the
        first STATUS is sent on the link, so that no second STATUS is needed to announce the decision."""
        link.last_seen = now
        if self._deserves_trust(link, now) and link not in self._watched():
            self._trust(link, now)

    def _watched(self) -> list[Link | None]:
        watched = list(map(self._connections.links.get, self._table.rings.neighbours(1)))
        return [*watched, *self._exchange.tree()] if self._copies.has_any else watched

    def _deserves_trust(self, link: Link, now: float) -> bool:
        record = link.record
        if not (self._may_trust and link.is_active):
            return False
        if record.phase is not ALIVE or record.doubted or record.awaits_hello or not self._table.is_alive(record.peer):
            return False
        is_heard = now < link.last_seen + self._ask * (TRUSTED_HEARTBEAT_FACTOR + 1 if link.is_trusted else 1)
        return is_heard and now >= link.used_at + self._timing.expired

    def _trust(self, link: Link, now: float) -> None:
        link.is_trusted = True
        self._failure_detector.presume_alive(link.record, now)

    def _test(self, link: Link, now: float) -> None:
        """Monitor a neighbour again that was allowed to send only rare heartbeats. The next STATUS to it lacks the flag
        TRUSTS, which makes the neighbour reply at once."""
        link.is_trusted, link.tested_until = False, now + _PROBE_TIMEOUT * self._ask
        self._failure_detector.resume(link.record, self._connections.heartbeat_cutoff(link.tested_until), now)
