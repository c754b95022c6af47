"""Finds out whether a neighbour has peers that this node lacks, and that it could therefore reach through a relay.

This is a form of anti-entropy that costs almost nothing if all nodes have the same peers. Shortly after its peers have
changed, a node sends a digest of them (Census) to just one neighbour: the one with the next higher identity. If all
digests around this ring are equal, nothing more is sent. Two nodes with different digests exchange their lists of peers
(Known). A node that turns out to be needed as a relay sends its digest to all neighbours.
"""

from __future__ import annotations

from enum import Enum
from hashlib import sha256
from typing import Final

from zyre.core.circuits.rules import Rules, path_to
from zyre.core.circuits.search import Search
from zyre.core.circuits.table import CircuitTable
from zyre.core.own_addresses import is_reachable_address
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.circuits import DIGEST_SIZE, MAX_PEERS_PER_MESSAGE, Census, Known

__all__ = ["CensusDue", "Comparison"]

#: Debounce: a node sends the digest (hash) of its set of peers only after that set has not changed for a quiet period.
#: The period is a base time plus a time for each peer, because many nodes need longer to discover each other. Both are
#: multiples of ``Timing.beacon``.
_QUIET_PERIOD, _QUIET_PERIOD_PER_PEER = 0.1, 0.03
#: If peers come and go all the time, the digest of the set of peers is sent anyway after it has been postponed this
#: many times.
_MAX_POSTPONEMENTS: Final = 4


class CensusDue(Enum):
    CHANGED = "changed"


class Comparison(Component):
    """Compares the peers of this node with those of its neighbours."""

    def __init__(self, shared: Shared, rules: Rules, table: CircuitTable, search: Search) -> None:
        super().__init__(shared)
        self._own = shared.profile.identity
        self._timing = shared.profile.config.timing
        self._rules, self._table, self._search = rules, table, search
        self._is_scheduled = self._has_changed = False
        self._delays = 0
        self._received: dict[PeerId, bytes] = {}
        """Digests that arrived while this node's peers were still changing. They are compared after the quiet
        period."""
        self._sent_to_all = b""
        self._repeated_at = -NEVER
        self._turn = 0
        self._sides: set[str] = set()
        """The endpoints of this node that neighbours on other computers use."""

    def welcome(self, record: PeerRecord) -> None:
        """Send a new neighbour a list of the peers that it probably cannot reach by itself.

        These are the peers in this computer's other networks, and those that already need a relay. The list is sent at
        once, because the neighbour may be a short-lived command that would end before the next digest. In a single
        network without relays, nothing is sent.
        """
        if self._is_remote(record) and record.announced_endpoint not in self._sides:
            self._sides = {one.announced_endpoint for one in self._directory.ready() if self._is_remote(one)}
        if (len(self._sides) < 2 and not self._table.by_token) or not self._rules.neighbour(record.peer):
            return
        ends = {peer for circuit in self._table.by_token.values() for peer in (circuit.path[0], circuit.path[-1])}
        elsewhere = self._sides - {record.announced_endpoint} if self._is_remote(record) or record.circuit else ()
        if far := [
            one.peer for one in self._offered_to(record) if one.peer in ends or one.announced_endpoint in elsewhere
        ]:
            self._table.send(record, Known(tuple(far[:MAX_PEERS_PER_MESSAGE]), is_answer=True))

    def _is_remote(self, record: PeerRecord) -> bool:
        host = record.endpoint.host
        return is_reachable_address(host) and host not in self._rules.locality.own_addresses

    def _offered_to(self, receiver: PeerRecord) -> list[PeerRecord]:
        return [one for one in self._rules.participants() if not self._rules.refusal(receiver, path_to(one))]

    def on_change(self, now: float) -> None:
        self._has_changed = self._is_scheduled
        if not self._is_scheduled:
            self._is_scheduled = True
            quiet_period = self._timing.beacon * (_QUIET_PERIOD + _QUIET_PERIOD_PER_PEER * len(self._directory))
            self._timers.add(now + quiet_period, CensusDue.CHANGED)

    def on_due(self, timer: CensusDue, now: float) -> None:
        self._is_scheduled = False
        if self._has_changed and self._delays < _MAX_POSTPONEMENTS:
            self._delays += 1
            self.on_change(now)
            return
        received, self._received, self._delays, self._sent_to_all = self._received, {}, 0, b""
        neighbours = self._rules.neighbours()
        if self._rules.abstention() or not neighbours:
            return
        for record in neighbours:
            if record.peer in received:
                self.on_census(record, Census(received[record.peer]))
        if self._table.transits:
            self.ask_all()
        else:
            successor = min(neighbours, key=lambda record: (record.peer < self._own, record.peer))
            self._table.send(successor, Census(self._digest()))

    def ask_all(self) -> None:
        """Send the digest of this node's set of peers to all neighbours, unless they have all just been sent the same
        one."""
        if (digest := self._digest()) != self._sent_to_all:
            self._sent_to_all = digest
            for record in self._rules.neighbours():
                self._table.send(record, Census(digest))

    def repeat(self, now: float) -> None:
        """While circuits exist, send the digest of this node's set of peers periodically, each time to another
        neighbour.

        This makes up for lost messages, and can reveal a shorter path to a peer.
        """
        if now >= self._repeated_at + self._timing.handshake and (neighbours := self._rules.neighbours()):
            self._repeated_at = now
            self._turn += 1
            self._table.send(neighbours[self._turn % len(neighbours)], Census(self._digest()))

    def _digest(self) -> bytes:
        peers = sorted((self._own, *(record.peer for record in self._rules.participants())))
        return sha256(b"".join(peer.octets for peer in peers)).digest()[:DIGEST_SIZE]

    def on_census(self, record: PeerRecord, message: Census) -> None:
        if self._is_scheduled:
            self._received[record.peer] = message.digest
        elif message.digest != self._digest():
            self._send_list(record, is_answer=False)

    def on_known(self, record: PeerRecord, message: Known, now: float) -> None:
        if not message.is_answer:
            self._send_list(record, is_answer=True)
        for peer in message.peers:
            self._search.on_named(peer, record.peer, now)

    def _send_list(self, receiver: PeerRecord, *, is_answer: bool) -> None:
        peers = [one.peer for one in self._offered_to(receiver)]
        self._table.send(receiver, Known(tuple(peers[:MAX_PEERS_PER_MESSAGE]), is_answer))
