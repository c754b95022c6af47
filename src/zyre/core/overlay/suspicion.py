"""Reports the failures of this node's connected peers to all members of a large cluster.

- A crash or a goodbye is reported as a fact.
- Silence is reported only as a suspicion, because just the path between the two nodes may be broken. A member that is
  still running receives the suspicion by another path, and refutes it with a higher version of its entry.
- If half of its neighbours fall silent together, this node has probably been cut off by a network partition. It cannot
  probe thousands of members, and its suspicions would disturb the whole cluster when the partition heals. So it rejoins
  like a new node, and removes the peers that it does not find again.

There are two known limits. If a firewall resets a connection between neighbours and refuses new ones, that looks like a
crash: all nodes get an ``Exit``, and then an ``Enter``. And on an unused connection, where heartbeats are rare,
``Evasive`` and ``Silent`` can come up to 23 s late.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.core.overlay.entry import Entry, entry_of
from zyre.core.overlay.members import Members
from zyre.core.overlay.table import GRACE
from zyre.core.overlay.upkeep import Upkeep
from zyre.core.part import Component, Shared
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE
from zyre.events import ExitReason, Returned
from zyre.wire.extensions import with_version
from zyre.wire.roster import Details, Member, State, extension_bits

__all__ = ["FailureReporter"]

#: If this node cannot reach a member that is known to be running, it avoids that member as a neighbour for a while.
#: This is the duration, as a multiple of ``Timing.expired``.
_AVOID_DURATION: Final = 6.0


class FailureReporter(Component):
    """Reports silent and departed members. ``announce`` sends beacons, by which a rejoining node finds others."""

    def __init__(self, shared: Shared, members: Members, upkeep: Upkeep, announce: Callable[[], None]) -> None:
        super().__init__(shared)
        self._timing = shared.profile.config.timing
        self._table, self._connections, self._exchange = members.table, members.connections, members.exchange
        self._isolation, self._upkeep = members.isolation, upkeep
        self._announce = announce

    def poll(self, now: float) -> None:
        """Report the members that have been silent for too long."""
        timing = self._timing
        grace = GRACE * timing.expired
        # Do not suspect a peer as soon as it is evasive. Wait for one PING interval first, which gives a busy peer time
        # to accept a test connection.
        suspected = now - timing.ping
        for link in self._connections.links.values():
            record = link.record
            if record.quiet_at > suspected:
                link.accused = 0
            elif not link.accused and self._table.is_alive(record.peer):
                is_busy = record.answered_at > now - (timing.expired - timing.evasive)  # it still accepts connections
                if not is_busy or now >= record.quiet_at - timing.evasive + timing.unreachable - grace:
                    self._accuse(link, "unreachable" if is_busy else "expired", now)

    def _accuse(self, link: Link, reason: ExitReason, now: float) -> None:
        peer = link.record.peer
        if not self._isolation.is_reliable(now):
            if not self._isolation.is_testing(now):
                self._isolation.rejoin(now)
                self._exchange.publish(now)
                self._announce()
            return
        link.accused = self._table.entries[peer].version
        if peer not in self._table.avoided:
            self._exchange.spread(self._table.report(peer, State.SUSPECTED, reason), now)

    def on_departure(self, record: PeerRecord, reason: ExitReason, now: float) -> bool:
        """Handle the removal of a connected member. Returns True if the member stays present without a connection."""
        link, table, peer = record.overlay, self._table, record.peer
        entry = table.entries.get(peer)
        if link is None or entry is None or peer in table.unpaired:
            return False
        if entry.state is State.GONE or (entry.public is not None and entry.incarnation != record.incarnation):
            return False
        is_certain = record.phase is ALIVE and not record.awaits_hello and reason in ("crashed", "replaced")
        if is_certain or reason in ("left", "revoked"):
            # A revocation is reported only as a suspicion, because other members may still accept the key.
            state = State.SUSPECTED if reason == "revoked" else State.GONE
            self._exchange.spread(table.report(peer, state, reason), now)
            return False
        if entry.public is None and not table.is_doubted(peer):
            # The member was already suspected, and has not refuted that in time.
            return False
        # If a peer is "unreachable" although it has missed no heartbeat, this node could not open a socket. That is not
        # the member's fault.
        is_local = reason == "unreachable" and record.phase is ALIVE
        is_refuted = entry.state is State.ALIVE and (0 < link.accused < entry.version or peer in table.avoided)
        self._delivery.report_loss(record)
        self._upkeep.close(record, entry if entry.public is not None else self._stand_in(record), flush=False)
        if is_refuted or is_local:
            table.avoid(peer, self._timing.handshake if is_local else _AVOID_DURATION * self._timing.expired)
            if peer in table.quiet:
                table.quiet.discard(peer)
                self._events.append(Returned(peer, record.name))
        else:
            self._exchange.spread(table.report(peer, State.SUSPECTED, reason), now)
        return True

    def _stand_in(self, record: PeerRecord) -> Entry:
        """Build a substitute entry for a suspected peer, so that it can stay listed until the suspicion ends.

        The peer's real entry has been replaced by the suspicion, which has no name, groups or headers.
        """
        bits = extension_bits(record.extensions)
        about = record.incarnation, bits, record.endpoint.contact, record.name, tuple(sorted(record.groups))
        details = Details(*about, with_version(record.headers, record.version))
        return entry_of(Member(record.peer, 0, State.ALIVE, details), self._table.extensions)
