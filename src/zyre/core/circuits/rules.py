"""Decides whether a node takes part in circuits, and between which peers it forwards. SECURITY.md has the reasons."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.core.own_addresses import Interface, Locality, is_link_local, is_loopback
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId
from zyre.wire.circuits import MOST_RELAYS

__all__ = ["EXTENSION", "Rules", "host_of", "path_to"]

EXTENSION: Final = "circuits"


def path_to(record: PeerRecord) -> tuple[PeerId, ...]:
    """The nodes through which messages to a peer pass, and the peer itself."""
    return (record.peer,) if record.circuit is None else record.circuit.onward


def host_of(neighbour: PeerRecord) -> str:
    """The address at which this node sees a neighbour."""
    return neighbour.endpoint.host if neighbour.circuit is None else neighbour.circuit.host


class Rules(Component):
    """A *neighbour* is a peer that takes part in circuits, and needs no relay to talk to this node."""

    def __init__(self, shared: Shared, is_large: Callable[[], bool]) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._config = profile.config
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
        """Why this node takes no part: ``off``, ``scope``, ``loopback``, ``rules`` or ``large``. Empty if it does."""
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
        """Whether a node that has this address in its own network may become a peer through a relay."""
        return bool(self._config.relay) or self.locality.covers(host)

    def refusal(self, asker: PeerRecord, path: tuple[PeerId, ...]) -> str:
        """Why this node does not forward from a neighbour along a path: ``hops``, ``absent`` or ``vpn``. Empty if it
        does."""
        following = self.neighbour(path[0])
        if following is None or asker.peer in path:
            return "absent"
        if len(path) > MOST_RELAYS:
            return "hops"
        return "" if self.enters_vpns or (self._is_in_lan(asker) and self._is_in_lan(following)) else "vpn"

    def _is_in_lan(self, neighbour: PeerRecord) -> bool:
        """Whether a neighbour is certainly not behind a VPN. Behind any router there may be one, unless a relay has
        seen that network, or this node has connected to it from behind a NAT."""
        host, circuit = host_of(neighbour), neighbour.circuit
        interface = self.interface_toward(host)
        if interface is None or interface.kind == "vpn":
            return is_loopback(host)
        is_mesh = interface.network.num_addresses == 1
        connects_back = circuit is not None and circuit.position > 0
        return self.locality.has_neighbour(host) or is_mesh or connects_back or neighbour.was_relayed

    def interface_toward(self, host: str) -> Interface | None:
        if is_link_local(host):
            return next((one for one in self.locality.interfaces if one.name == host.partition("%")[2]), None)
        address = self._own_hello.address_toward(host)
        return next((one for one in self.locality.interfaces if one.address == address), None)

    def address_of(self, record: PeerRecord, receiver: PeerRecord) -> Endpoint:
        """The endpoint of a peer, with its key, for a neighbour that cannot reach it."""
        known = self._directory.portable_endpoint(record)
        host = self._own_hello.address_toward(host_of(receiver)) if is_loopback(known.host) else known.host
        return Endpoint("tcp", host.partition("%")[0], known.port, record.endpoint.key)
