"""Route discovery: finds a relay for each peer that this node cannot reach, and opens a circuit through it.

Each round of a search has two steps. The node asks its neighbours for paths to the peer (Seek), and then chooses the
best path among their replies (Ways). Rounds are repeated with exponential backoff.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from zyre.core.circuits.circuit import Circuit
from zyre.core.circuits.rules import EXTENSION, Rules, path_to
from zyre.core.circuits.table import CircuitTable
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, PENDING, READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId
from zyre.wire.circuits import MAX_PEERS_PER_MESSAGE, MAX_RELAYS, Open, Seek, Way, Ways
from zyre.wire.discovery.introductions import MAX_ENDPOINT_BYTES

__all__ = ["Search", "SearchDue"]

#: Three delays of a search for a relay, as fractions of ``Timing.ping``. After the first neighbour has replied with a
#: path, we wait ``_REPLY_WINDOW`` for better paths. ``_FIRST_BACKOFF`` is the delay before we ask the neighbours a
#: second time. Before a search begins, ordinary discovery gets ``_HEAD_START`` for each peer to find a direct path.
_REPLY_WINDOW, _FIRST_BACKOFF, _HEAD_START = 0.03, 0.25, 0.03
#: Number of neighbours that are asked at a time for a path to an unreachable peer. A retry asks the next ones. The
#: lower number applies if all sought peers were connected directly and have fallen silent: such peers are probably
#: switched off, and all nodes search for them at once.
_PEERS_TO_ASK: Final = 16
_PEERS_TO_ASK_IF_SILENT: Final = 3


class SearchDue(Enum):
    STEP = "step"


@dataclass(slots=True)
class _Sought:
    due: float
    backoff: float = 0.0
    until: float = -NEVER
    """A neighbour has named the peer, so the search continues until this time even if the peer is not connected."""
    named_by: PeerId | None = None
    is_asked: bool = False
    ways: dict[PeerId, Way] = field(default_factory=dict)
    attempts: dict[PeerId, int] = field(default_factory=dict)
    """How many circuits to this peer have been attempted through each neighbour."""


def _works(record: PeerRecord) -> bool:
    return record.phase is ALIVE and (record.circuit is None or record.circuit.closed_at == NEVER)


class Search(Component):
    """Searches for paths to unreachable peers, and replies to the searches of neighbours."""

    def __init__(self, shared: Shared, rules: Rules, table: CircuitTable) -> None:
        super().__init__(shared)
        self._own = shared.profile.identity
        self._timing = shared.profile.config.timing
        self._max_sought = min(shared.profile.config.limits.mesh, MAX_PEERS_PER_MESSAGE)
        self._rules, self._table = rules, table
        self._sought: dict[PeerId, _Sought] = {}
        self._due = NEVER
        self._turn = 0

    def lacks(self, peer: PeerId) -> bool:
        """Whether this node needs a new path to a peer.

        A silent peer that still accepts connections needs none, because it is only busy.
        """
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY:
            return peer != self._own
        return not _works(record) and (record.circuit is not None or record.answered_at < record.quiet_at)

    @property
    def expects_peers(self) -> bool:
        fresh = (peer for peer, sought in self._sought.items() if sought.backoff <= self._timing.ping)
        return any(self._directory.state_of(peer) is not READY for peer in fresh)

    def on_named(self, peer: PeerId, neighbour: PeerId, now: float) -> None:
        was_greeted = self._directory.state_of(peer) is PENDING
        delay = self._timing.ping * (was_greeted + _HEAD_START * len(self._directory))
        if (sought := self._seek(peer, now + delay)) is not None:
            sought.until, sought.named_by = now + self._timing.unreachable, neighbour
            if neighbour not in sought.attempts:
                self._plan(sought, min(sought.due, now + delay))

    def on_quiet(self, record: PeerRecord, now: float) -> None:
        self._seek(record.peer, now + _FIRST_BACKOFF * self._timing.ping)

    def on_cut(self, record: PeerRecord, now: float) -> None:
        """Seek a peer at once, because its circuit has ended."""
        self._sought.pop(record.peer, None)
        self._seek(record.peer, now + _REPLY_WINDOW * self._timing.ping)

    def _seek(self, peer: PeerId, at: float) -> _Sought | None:
        if peer not in self._sought and len(self._sought) < self._max_sought and self.lacks(peer):
            self._sought[peer] = _Sought(at)
            self._schedule(at)
        return self._sought.get(peer)

    def _plan(self, sought: _Sought, at: float) -> None:
        sought.due = at
        self._schedule(at)

    def _schedule(self, at: float) -> None:
        if at < self._due:
            self._due = at
            self._timers.add(at, SearchDue.STEP)

    def on_due(self, timer: SearchDue, now: float) -> None:
        if now >= self._due:
            self._due = NEVER
        if self._rules.abstention():
            self._sought.clear()
        self._ask([peer for peer, sought in list(self._sought.items()) if self._step(peer, sought, now)])
        self._schedule(min((sought.due for sought in self._sought.values()), default=NEVER))

    def _step(self, peer: PeerId, sought: _Sought, now: float) -> bool:
        """Take the next step in the search for a peer. Returns True if the neighbours should be asked for paths now."""
        is_present = self._directory.state_of(peer) is READY
        first_pause = _FIRST_BACKOFF * self._timing.ping
        if now < sought.due:
            return False
        if not self.lacks(peer) or not (is_present or now < sought.until):
            del self._sought[peer]
        elif self._table.recent(peer, now):
            sought.due, sought.ways, sought.is_asked = now + first_pause, {}, False
        elif sought.ways:
            self._choose(sought, now)
        else:
            longest = self._timing.ping if is_present else self._timing.unreachable / 2
            sought.backoff = min(2 * sought.backoff or first_pause, longest)
            sought.due, sought.is_asked = now + sought.backoff, True
            return True
        return False

    def _ask(self, peers: list[PeerId]) -> None:
        neighbours = [record for record in self._rules.neighbours() if _works(record)] if peers else []
        records = [self._directory.by_id.get(peer) for peer in peers]
        count = _PEERS_TO_ASK_IF_SILENT if all(record and not record.circuit for record in records) else _PEERS_TO_ASK
        namers = {self._sought[peer].named_by for peer in peers}
        for index, record in enumerate(neighbours):
            if (index - self._turn) % len(neighbours) < count or record.peer in namers:
                self._table.send(record, Seek(tuple(peers)))
        self._turn += count * bool(peers)

    def on_ways(self, record: PeerRecord, message: Ways, now: float) -> None:
        """Handle a neighbour's reply with its paths to the sought peers. Raises InvalidEndpoint."""
        for way in message.ways:
            sought = self._sought.get(way.path[-1]) if 0 < len(way.path) <= MAX_RELAYS else None
            if sought and sought.is_asked and self._rules.accepts_through(record, Endpoint.parse(way.contact).host):
                sought.ways[record.peer], sought.until = way, now + self._timing.unreachable
                self._table.ensure_listener(SearchDue.STEP)
                self._plan(sought, min(sought.due, now + _REPLY_WINDOW * self._timing.ping))

    def _choose(self, sought: _Sought, now: float) -> None:
        """Open a circuit through the neighbour that has failed least often, and among those along the shortest path.

        If several are equal, take the relay that has been running longest, because a young one may be a short-lived
        command.
        """
        ways, attempts = sought.ways, sought.attempts
        sought.due, sought.ways, sought.is_asked = now + sought.backoff, {}, False
        relays = [record for record in map(self._rules.neighbour, ways) if record is not None]
        if not relays or not self._table.listener_port or not self._table.can_add_end:
            return
        relay = min(relays, key=lambda one: (attempts.get(one.peer, 0), len(ways[one.peer].path), one.incarnation))
        attempts[relay.peer] = attempts.get(relay.peer, 0) + 1
        way = ways[relay.peer]
        circuit = Circuit(self._table.new_token(), (self._own, relay.peer, *way.path), 0, now, way.contact)
        circuit.neighbours[relay.peer] = relay.endpoint
        self._table.add(circuit)
        self._table.send(relay, Open(circuit.token, circuit.path, self._table.listener_port, ""))

    def on_seek(self, asker: PeerRecord, message: Seek) -> bool:
        """Reply to a neighbour with this node's paths to the peers that it seeks. Returns whether there were any."""
        ways = []
        for record in map(self._directory.by_id.get, message.peers):
            if record is None or EXTENSION not in record.extensions or not _works(record):
                continue
            if not self._rules.refusal(asker, path_to(record)):
                ways.append(Way(path_to(record), self._rules.address_of(record, asker).contact))
        if ways := [way for way in ways if len(way.contact.encode()) <= MAX_ENDPOINT_BYTES]:
            self._table.send(asker, Ways(tuple(ways)))
        return bool(ways)
