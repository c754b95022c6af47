"""Opens and closes circuits with relays, in each role: as the first node, as a relay, and as the last node.

When a circuit has opened, only its first node acts, by sending HELLO through it. The last node moves its link only in
response to that HELLO. In a secured cluster a relay cannot forge a HELLO, so it cannot divert a working link through
itself.
"""

from __future__ import annotations

from itertools import pairwise
from typing import Final, NamedTuple

from zyre.core.beacon import FoundPeer
from zyre.core.circuits.circuit import Circuit
from zyre.core.circuits.effects import Hop
from zyre.core.circuits.rules import Rules
from zyre.core.circuits.search import Search
from zyre.core.circuits.table import CircuitTable
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import is_reachable_address
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.states import READY
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.circuits import Closed, Open, Opened, Renew

__all__ = ["Relaying", "Request"]

#: Keepalive: the first node sends Renew at the first interval, and a relay drops a circuit that has had no Renew for
#: the second. Both are in seconds. They are not configurable, because all nodes must agree on them.
_RENEW_INTERVAL: Final = 30.0
_RENEW_TIMEOUT: Final = 100.0


class Request(NamedTuple):
    """A neighbour's request to open a circuit. If this node's listener for circuits is not open yet, this object is
    scheduled as a timer, so that the request is handled again when the listener is open."""

    sender: PeerId
    message: Open


def _hop_to(neighbour: PeerRecord, door: int) -> Hop | None:
    circuit = neighbour.circuit
    return Hop(neighbour.endpoint.host, door) if circuit is None else circuit.back or circuit.forth


class Relaying(Component):
    """Handles Open, Opened, Renew and Closed."""

    def __init__(
        self,
        shared: Shared,
        membership: Membership,
        rules: Rules,
        table: CircuitTable,
        search: Search,
        renewal: KeyRotation,
    ) -> None:
        super().__init__(shared)
        self._own = shared.profile.identity
        self._timing = shared.profile.config.timing
        self._max_relayed_pairs = shared.profile.config.limits.relayed_pairs
        self._membership, self._rules, self._table, self._search = membership, rules, table, search
        self._renewal = renewal

    @property
    def is_full(self) -> bool:
        return self._table.transits >= self._max_relayed_pairs

    # -- opening -------------------------------------------------------------------------------------------------

    def on_open(self, record: PeerRecord, message: Open, now: float) -> None:
        """Handle a neighbour's request to open a circuit. Raises DecodeError or InvalidEndpoint."""
        path = message.path
        if len(set(path)) != len(path) or not path[2:] or (record.peer, self._own) not in pairwise(path):
            raise DecodeError("a circuit that does not lead from the sender to this node")
        if record.peer != path[0] and not Endpoint.parse(message.address).is_tcp:
            raise DecodeError("a circuit from no address")
        self.on_request(Request(record.peer, message), now)

    def on_request(self, request: Request, now: float) -> None:
        sender, message = self._rules.neighbour(request.sender), request.message
        if sender is None or message.token in self._table.by_token:
            return
        circuit = Circuit(message.token, message.path, message.path.index(self._own), now, message.address)
        circuit.neighbours[sender.peer], circuit.back = sender.endpoint, _hop_to(sender, message.door)
        if not self._permits(circuit, sender, now):
            self._table.send(sender, Closed(circuit.token, ""))
        elif circuit.is_transit and self.is_full:
            self._table.send(sender, Closed(circuit.token, "limit"))
        elif self._table.ensure_listener(request):
            (self._extend if circuit.is_transit else self._accept)(circuit, sender)

    def _permits(self, circuit: Circuit, sender: PeerRecord, now: float) -> bool:
        if self._rules.abstention():
            return False
        if circuit.peer is None:
            before, after = circuit.path[: circuit.position], circuit.path[circuit.position + 1 :]
            return not self._rules.refusal(sender, after, before)
        # If both ends open a circuit at the same time, the one from the node with the lower identity wins.
        if self._own < circuit.peer and any(one.position == 0 for one in self._table.recent(circuit.peer, now)):
            return False
        if self._may_be_restart(circuit):
            return False
        return self._table.can_add_end and self._rules.accepts_through(sender, Endpoint.parse(circuit.contact).host)

    def _may_be_restart(self, circuit: Circuit) -> bool:
        """Whether the far end of a circuit may be the restarted successor of a peer that is still connected.

        That is so if the peer has the same address, and has sent nothing since its connection was lost or probed. Our
        link to the old process may then have reconnected to the new one, which would receive messages from us on two
        links and confuse their sequence numbers. So the circuit is refused until a HELLO or a timeout has removed the
        old peer.
        """
        other = self._directory.at_endpoint(Endpoint.parse(circuit.contact))
        if other is None or other.peer == circuit.peer:
            return False
        return other.received == other.received_at_doubt

    def _extend(self, circuit: Circuit, sender: PeerRecord) -> None:
        following = self._directory.by_id[circuit.path[circuit.position + 1]]
        address = self._rules.address_of(sender, following).text if circuit.position == 1 else circuit.contact
        circuit.neighbours[following.peer] = following.endpoint
        self._table.add(circuit)
        self._table.send(following, Open(circuit.token, circuit.path, self._table.listener_port, address))

    def _accept(self, circuit: Circuit, sender: PeerRecord) -> None:
        for rival in self._table.recent(circuit.path[0], circuit.began_at):
            if not rival.is_open:
                self._table.close(rival, circuit.began_at)
        self._table.add(circuit)
        self._table.open(circuit)
        self._table.send(sender, Opened(circuit.token, self._table.listener_port))

    def on_opened(self, record: PeerRecord, message: Opened, now: float) -> None:
        circuit = self._table.by_token.get(message.token)
        if circuit is None or circuit.is_open or circuit.path[circuit.position + 1] != record.peer:
            return
        circuit.forth, circuit.renewed_at = _hop_to(record, message.door), now
        self._table.open(circuit)
        if circuit.peer is None:
            self._table.forward(circuit, Opened(circuit.token, self._table.listener_port), record.peer)
        elif self._search.lacks(circuit.peer) and not self._may_be_restart(circuit):
            endpoint = circuit.endpoint(Endpoint.parse(circuit.contact).key)
            self._membership.connect_through(circuit.peer, endpoint, "introduced", now)
        else:
            self._table.close(circuit, now)

    # -- keeping and ending --------------------------------------------------------------------------------------

    def on_renew(self, record: PeerRecord, message: Renew, now: float) -> None:
        circuit = self._table.by_token.get(message.token)
        if circuit is None:
            self._table.send(record, Closed(message.token, ""))
        elif record.peer in circuit.neighbours:
            circuit.renewed_at = now
            self._table.forward(circuit, message, record.peer)

    def check(self, circuit: Circuit, now: float) -> None:
        """Close a circuit if it is broken or unused. Otherwise, as its first node, send Renew when that is due."""
        if self._table.user_of(circuit) is not None:
            circuit.used_at = now
        ends_at = max(max(circuit.began_at, circuit.used_at) + self._timing.handshake, circuit.kept_until)
        if circuit.is_transit and circuit.is_open:
            ends_at = circuit.renewed_at + _RENEW_TIMEOUT
        present = [record and record.endpoint for record in map(self._rules.neighbour, circuit.neighbours)]
        if now >= ends_at or present != list(circuit.neighbours.values()):
            self.end(circuit, now)
        elif circuit.position == 0 and circuit.is_open and now >= circuit.renewed_at + _RENEW_INTERVAL:
            circuit.renewed_at = now
            self._table.forward(circuit, Renew(circuit.token))

    def on_neighbour_left(self, peer: PeerId, reason: str, now: float) -> None:
        for circuit in list(self._table.by_token.values()):
            if peer in circuit.neighbours and circuit.token in self._table.by_token:
                is_end = peer in (circuit.path[0], circuit.path[-1])
                self.end(circuit, now, reason if is_end and reason in ("crashed", "left") else "")

    def on_closed(self, record: PeerRecord, message: Closed, now: float) -> None:
        circuit = self._table.by_token.get(message.token)
        if circuit is None or record.peer not in circuit.neighbours:
            return
        if message.reason == "left" and circuit.is_open and not circuit.is_transit:
            # The other end has left, but its last messages, perhaps even its HELLO, may still be in flight. So keep the
            # circuit.
            circuit.neighbours.clear()
            return
        self.end(circuit, now, message.reason, record.peer)
        if message.reason == "limit" and circuit.position == 0:
            self._do_without(record, circuit, now)

    def _do_without(self, relay: PeerRecord, circuit: Circuit, now: float) -> None:
        """Called when a relay has refused a circuit because it is at its limit. Log a warning, and try to connect to
        the peer directly, in case a router leads to its address."""
        endpoint = Endpoint.parse(circuit.contact)
        if is_reachable_address(endpoint.host) and not self._rules.locality.has_neighbour(endpoint.host):
            self._membership.on_found(FoundPeer(circuit.path[-1], endpoint), "introduced", now)
        text = (
            f"some nodes may be missing, because the relay at or behind {relay.name!r} is full. Start a second node "
            "on its computer, or raise Limits.relayed_pairs there"
        )
        self._delivery.warn(relay, "full relay", text)

    def end(self, circuit: Circuit, now: float, reason: str = "", sender: PeerId | None = None) -> None:
        """Close a circuit.

        If this node's link to a peer has used it, look for another path to that peer, or remove it.
        """
        self._table.close(circuit, now, reason, sender)
        record = self._table.user_of(circuit)
        if record is None:
            return
        # A relay also reports a crash if a new firewall rule blocks its connections to the peer. So remove the peer as
        # crashed only if this node has lost its connection from the peer, too.
        if reason == "crashed" and record.doubted:
            self._membership.remove(record, "crashed")
        elif record.state is not READY or self._rules.abstention():
            self._membership.remove(record, "unreachable")
        elif not self._renewal.finish_move(record, now):
            self._search.on_cut(record, now)
