"""Decides whether a node takes part in circuits, and between which peers it relays. SECURITY.md has the reasons."""

from __future__ import annotations

from collections.abc import Callable
from ipaddress import ip_address
from typing import Final

from zyre.core.membership.dialling import Dialling
from zyre.core.membership.turned_away import may_meet
from zyre.core.own_addresses import Interface, Locality, is_address, is_link_local, is_loopback
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId
from zyre.wire.circuits import MAX_RELAYS

__all__ = ["EXTENSION", "Rules", "host_of", "path_to"]

EXTENSION: Final = "circuits"


def path_to(record: PeerRecord) -> tuple[PeerId, ...]:
    """The nodes through which messages to a peer pass, and the peer itself."""
    return (record.peer,) if record.circuit is None else record.circuit.onward


def host_of(neighbour: PeerRecord) -> str:
    """The address at which this node sees a neighbour."""
    return neighbour.endpoint.host if neighbour.circuit is None else neighbour.circuit.host


def _hosts_of(neighbour: PeerRecord) -> tuple[str, str]:
    """The address at which this node sees a neighbour, and the neighbour's own. They differ behind a NAT."""
    return host_of(neighbour), Endpoint.parse(neighbour.address).host


class Rules(Component):
    """The policy for circuits. A *neighbour* is a peer that supports circuits, and is connected without a relay."""

    def __init__(self, shared: Shared, dialling: Dialling, is_large: Callable[[], bool]) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._config = profile.config
        self._dialling = dialling
        self._is_large = is_large
        self.enters_vpns = bool(profile.public_key or profile.config.relay)
        self._lasting_reason = "" if EXTENSION in profile.extensions and profile.incarnation else "off"
        if profile.config.scope != "any":
            self._lasting_reason = "scope"

    def start(self, locality: Locality) -> None:
        if not locality.bound.is_tcp or (locality.interfaces and is_loopback(locality.bound.host)):
            self.abstain("loopback")
        elif self._lasting_reason:
            self.abstain(self._lasting_reason)

    def abstain(self, reason: str) -> None:
        self._lasting_reason = self._lasting_reason or reason
        self._own_hello.withhold(EXTENSION)

    def abstention(self) -> str:
        """Return the reason why this node takes no part in circuits, or an empty string if it does take part.

        The reason is ``large`` if the cluster is large, and ``rules`` if the program allows or denies peers by address.
        The reasons ``off``, ``scope`` and ``loopback`` come from the node's settings.
        """
        is_large = self._is_large() or len(self._directory) > self._config.limits.mesh
        return self._lasting_reason or ("large" if is_large else "")

    @property
    def locality(self) -> Locality:
        assert self._own_hello.locality is not None, "a node has peers only after its start"
        return self._own_hello.locality

    def participants(self) -> list[PeerRecord]:
        return [record for record in self._directory.ready() if EXTENSION in record.extensions]

    def neighbour(self, peer: PeerId) -> PeerRecord | None:
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY or EXTENSION not in record.extensions:
            return None
        if record.circuit is None:
            return record if record.endpoint.is_tcp else None
        return record if record.circuit.relay is None and record.circuit.closed_at == NEVER else None

    def neighbours(self) -> list[PeerRecord]:
        return [record for record in self._directory if self.neighbour(record.peer)]

    def accepts(self, host: str) -> bool:
        """Whether a node may become a peer through a relay. ``host`` is its address in its own network."""
        return bool(self._config.relay) or self.locality.covers(host)

    def accepts_through(self, relay: PeerRecord, host: str) -> bool:
        """Like ``accepts``, for a node that a certain neighbour would relay. A stranger may do that only within the
        subnet that this node shares with it."""
        return self.accepts(host) and (self._crosses_for(relay.peer) or self._is_one_subnet(host, *_hosts_of(relay)))

    def _crosses_for(self, peer: PeerId) -> bool:
        """Whether a node may be part of a circuit that leads from one network into another."""
        record, trust = self._directory.by_id.get(peer), self._directory.trust
        if self._config.relay or trust.admits_all:
            return True
        return record is not None and record.state is READY and trust.admits(record)

    def _is_one_subnet(self, *hosts: str) -> bool:
        """Whether all addresses are in one network to which this computer is attached."""
        locality = self.locality
        others = [self._dialling.address_of(host) for host in hosts if not is_loopback(host)]
        if not all(map(locality.has_neighbour, others)):
            return False
        # A link-local address names only its interface, which may have several subnets.
        interfaces = {one for host in others if (one := self.interface_toward(host)) is not None}
        subnets = {one.network for one in interfaces if not is_link_local(one.address)}
        return len({one.name for one in interfaces}) <= 1 and len(subnets) <= 1

    def refusal(self, asker: PeerRecord, path: tuple[PeerId, ...], before: tuple[PeerId, ...] = ()) -> str:
        """Return the reason why this node does not relay from ``asker`` along ``path``, or an empty string if it does.
        ``before`` has the nodes of the circuit that precede this one.

        The reasons are ``absent`` (the next node is no neighbour, or the path leads back to the asker), ``hops`` (too
        many relays), ``vpn`` (a cluster without a secret would leave the LAN), and ``unpaired`` (the circuit would join
        two networks for a stranger, or a stranger and a private node).
        """
        following = self.neighbour(path[0])
        if following is None or asker.peer in path:
            return "absent"
        if len(path) > MAX_RELAYS:
            return "hops"
        if not may_meet(asker, self._directory.by_id.get(path[-1], following)):
            return "unpaired"
        is_local = self._is_in_lan(asker, following) and self._is_in_lan(following, asker)
        if not (self.enters_vpns or is_local):
            return "vpn"
        is_allowed = all(map(self._crosses_for, (*before, asker.peer, *path)))
        return "" if is_allowed or self._is_one_subnet(*_hosts_of(asker), *_hosts_of(following)) else "unpaired"

    def _is_in_lan(self, neighbour: PeerRecord, other: PeerRecord) -> bool:
        """Whether this node may relay from ``neighbour`` to ``other`` in a cluster without encryption.

        Relaying must not expose such a cluster beyond the LAN, and a router may lead to a VPN or to the internet. So a
        neighbour behind a router must have a private address. It is also not relayed into a second network of this
        computer, unless this node is in a mesh network, or has connected to that neighbour from behind a NAT.
        """
        host, circuit = self._dialling.address_of(host_of(neighbour)), neighbour.circuit
        interface = self.interface_toward(host_of(neighbour))
        if interface is None or interface.kind == "vpn":
            return is_loopback(host)
        if self.locality.has_neighbour(host) or neighbour.was_relayed:
            return True
        second = self.interface_toward(host_of(other))
        is_beside = second is not None and (second.name == interface.name or second.is_loopback)
        is_mesh = interface.network.num_addresses == 1
        connects_back = circuit is not None and circuit.position > 0
        return is_address(host) and ip_address(host).is_private and (is_beside or is_mesh or connects_back)

    def interface_toward(self, host: str) -> Interface | None:
        if is_link_local(host):
            return next((one for one in self.locality.interfaces if one.name == host.partition("%")[2]), None)
        resolved = self._dialling.address_of(host)
        address = self._own_hello.address_toward(resolved if self.locality.has_neighbour(resolved) else host)
        return next((one for one in self.locality.interfaces if one.address == address), None)

    def address_of(self, record: PeerRecord, receiver: PeerRecord) -> Endpoint:
        """Return a peer's endpoint and key, as they are sent to a ``receiver`` that cannot reach the peer."""
        known = self._directory.portable_endpoint(record)
        host = self._own_hello.address_toward(host_of(receiver)) if is_loopback(known.host) else known.host
        return Endpoint("tcp", host.partition("%")[0], known.port, record.endpoint.plain.key)
