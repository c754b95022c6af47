"""Replaces a circuit by a direct path as soon as there is one, without losing a message.

Both ends probe each other's addresses from time to time. They probe the circuit listener instead of sending HELLO,
because the same address may belong to another node in this network, and a HELLO would disturb that node. If only one
end can reach the other, they switch to a circuit without relays (see ``connect_back``), which frees the relay.
"""

from __future__ import annotations

from dataclasses import dataclass

from zyre.core.circuits.circuit import Circuit
from zyre.core.circuits.connect_back import ConnectBack, Hidden
from zyre.core.circuits.effects import PathWorks, TryPath
from zyre.core.circuits.rules import Rules, host_of
from zyre.core.circuits.table import CircuitTable
from zyre.core.own_addresses import is_reachable_address
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.wire.circuits import MAX_ANNOUNCED_HOSTS, Addresses, Offer

__all__ = ["Shortcuts"]


@dataclass(slots=True)
class _Trial:
    announced: Addresses | None = None
    theirs: Addresses | None = None
    beacon_host: str = ""
    tried_at: float = -NEVER
    reached: Endpoint | None = None
    """The endpoint at which the latest probe has reached the other end; None until that probe succeeds."""
    last_reached: Endpoint | None = None
    """The endpoint that the last successful probe has reached. The other end may move its link because of that probe
    while the next probe is running, and ``reached`` is None."""
    was_reached_at: float = -NEVER
    is_leaving: bool = False


class Shortcuts(Component):
    """Tries direct paths to the peers behind circuits."""

    def __init__(
        self, shared: Shared, rules: Rules, table: CircuitTable, connect_back: ConnectBack, renewal: KeyRotation
    ) -> None:
        super().__init__(shared)
        self._timing = shared.profile.config.timing
        self._rules, self._table, self._connect_back, self._renewal = rules, table, connect_back, renewal
        self._trials: dict[str, _Trial] = {}

    def _trial_of(self, circuit: Circuit) -> _Trial:
        if circuit.token not in self._trials:
            self._trials = {token: one for token, one in self._trials.items() if token in self._table.by_token}
        return self._trials.setdefault(circuit.token, _Trial())

    def check(self, record: PeerRecord, circuit: Circuit, now: float) -> None:
        trial, own = self._trial_of(circuit), self._own_addresses(circuit)
        if own != trial.announced:
            trial.announced = own
            self._table.send(record, own)
        if now >= trial.tried_at + self._timing.handshake:
            self._try(trial, now)

    def _own_addresses(self, circuit: Circuit) -> Addresses:
        locality = self._rules.locality
        permitted = (one for one in locality.interfaces if one.kind != "vpn" or self._rules.enters_vpns)
        hosts = tuple(one.address for one in permitted if is_reachable_address(one.address))
        return Addresses(
            circuit.token,
            hosts[:MAX_ANNOUNCED_HOSTS],
            self._table.listener_port,
            locality.bound.port,
            has_reached=False,
        )

    def _try(self, trial: _Trial, now: float) -> None:
        if (theirs := trial.theirs) is None or trial.is_leaving:
            return
        trial.tried_at, trial.reached = now, None
        hosts = [host for host in theirs.hosts if is_reachable_address(host) and self._rules.accepts(host)]
        for host in dict.fromkeys(filter(None, (*hosts, trial.beacon_host))):
            self._delivery.effects.append(TryPath(theirs.token, host, theirs.door, theirs.port))

    def on_beacon(self, circuit: Circuit, endpoint: Endpoint, now: float) -> None:
        trial = self._trial_of(circuit)
        is_first, trial.beacon_host = not trial.beacon_host, endpoint.host
        if is_first:
            self._try(trial, now)

    def on_addresses(self, record: PeerRecord, message: Addresses, now: float) -> None:
        circuit = record.circuit
        if circuit is None or circuit.token != message.token or circuit.closed_at != NEVER:
            return
        trial = self._trial_of(circuit)
        # This is the peer's first list of addresses, so send ours again. The peer has ignored our earlier list if that
        # arrived before the peer was using the circuit.
        if trial.theirs is None:
            self._table.send(record, self._own_addresses(circuit))
        is_new, trial.theirs = trial.theirs is None or trial.theirs.hosts != message.hosts, message
        if message.has_reached:
            self._on_reached_by_peer(record, circuit, now)
        elif is_new:
            self._try(trial, now)

    def _on_reached_by_peer(self, record: PeerRecord, circuit: Circuit, now: float) -> None:
        trial = self._trial_of(circuit)
        since, trial.was_reached_at = now - trial.was_reached_at, now
        relay = circuit.relay and self._rules.neighbour(circuit.relay)
        if trial.reached is not None:
            self._leave(record, trial, trial.reached, now)
        elif relay and self._timing.ping < since < self._timing.unreachable and self._table.can_add_end:
            hidden = Hidden(record.peer, circuit.address, host_of(relay))
            self._table.send(record, self._connect_back.new_offer(hidden, now))
        else:
            self._try(trial, now)

    def on_path(self, record: PeerRecord, circuit: Circuit, report: PathWorks, now: float) -> None:
        trial = self._trial_of(circuit)
        if trial.reached is None:
            trial.reached = trial.last_reached = Endpoint("tcp", report.host, report.port)
            self._table.send(record, self._own_addresses(circuit)._replace(has_reached=True))

    def on_offer(self, record: PeerRecord, offer: Offer, now: float) -> None:
        if record.circuit is None or offer.sender != record.peer:
            return
        trial = self._trial_of(record.circuit)
        if trial.reached is not None and (circuit := self._connect_back.take(offer, trial.reached, now)) is not None:
            self._leave(record, trial, circuit.endpoint(""), now)

    def on_peer_moved(self, record: PeerRecord, circuit: Circuit, endpoint: Endpoint, now: float) -> None:
        """Move this node's link off a circuit, because the peer has done so.

        ``endpoint`` is from the peer's new HELLO.
        """
        trial, other = self._trial_of(circuit), self._table.by_token.get(endpoint.host)
        if trial.is_leaving:
            self._renewal.retransmit_pause(record)
        elif other is not None and other.relay is None and other.began_at > circuit.began_at:
            self._leave(record, trial, endpoint, now)
        elif endpoint.is_tcp and trial.last_reached is not None:
            self._leave(record, trial, trial.last_reached, now)

    def release_left(self, record: PeerRecord, endpoint: Endpoint) -> None:
        """Stop keeping old circuits open for a peer, because its new HELLO shows that it now uses ``endpoint``
        instead."""
        for circuit in self._table.by_token.values():
            if circuit.peer == record.peer and circuit.token != endpoint.host:
                circuit.kept_until = -NEVER

    def _leave(self, record: PeerRecord, trial: _Trial, endpoint: Endpoint, now: float) -> None:
        if not trial.is_leaving:
            assert record.circuit is not None
            trial.is_leaving, record.circuit.kept_until = True, now + self._timing.expired
            if (following := self._table.by_token.get(endpoint.host)) is not None:
                # Moving the link to the new circuit can take up to ``Timing.handshake``. Count the circuit as used
                # until then, so that it is not closed as idle during the move.
                following.used_at = now + self._timing.handshake
            self._renewal.move(record, endpoint, now)
