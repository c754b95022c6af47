"""Encodes this node's UDP beacons, and decides what a received one means (36/ZRE and 43/ZRE)."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Final, TypeAlias

from zyre.core.own_addresses import Locality, is_loopback, without_scope
from zyre.core.states import Violation
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.refusals import RefusalCode
from zyre.security.keys import decode_key, encode_key
from zyre.wire.discovery.beacon import Beacon, decode_beacon, encode_beacon
from zyre.wire.discovery.envelope import envelope_of, open_envelope
from zyre.wire.discovery.sealed_beacon import sealed_uuid

__all__ = [
    "BeaconDiscovery",
    "GoodbyeBeacon",
    "FoundPeer",
    "OwnEcho",
    "Source",
    "IncompatibleSecurity",
    "Verdict",
    "beacon_of",
]

#: Size of the caches of encoded and decoded beacons. They help in simulated networks, where many nodes decode the same
#: beacon. The nodes then share one result, which also saves memory.
_MAX_CACHED_BEACONS: Final = 2048

#: Sender of a datagram: address and UDP port.
Source: TypeAlias = tuple[str, int]


@dataclass(frozen=True, slots=True)
class FoundPeer:
    """A received beacon of another node, which listens at ``endpoint``. ``odd_source`` is True if the beacon was not
    sent from the beacon port."""

    peer: PeerId
    endpoint: Endpoint
    odd_source: bool = False

    @property
    def key(self) -> str:
        """The public key in the beacon, in Z85; empty if there is none."""
        return self.endpoint.key


@dataclass(frozen=True, slots=True)
class GoodbyeBeacon:
    """A received beacon with which a node announces that it is about to stop. ``key`` is its public key, if the beacon
    has one."""

    peer: PeerId
    key: str = ""


@dataclass(frozen=True, slots=True)
class OwnEcho:
    """A received beacon that this node has sent itself."""


@dataclass(frozen=True, slots=True)
class IncompatibleSecurity:
    """A received beacon of a node to which this node must not connect: it has another cluster, other security settings,
    or an address outside of the permitted networks."""

    peer: PeerId
    code: RefusalCode


Verdict: TypeAlias = FoundPeer | GoodbyeBeacon | OwnEcho | IncompatibleSecurity | Violation


@lru_cache(maxsize=_MAX_CACHED_BEACONS)
def beacon_of(peer: PeerId, port: int, key: str = "", envelope: bytes = b"") -> bytes:
    """Encode the beacon of a node that listens on a TCP port. ``key`` is its public key as text (Z85)."""
    return envelope + encode_beacon(Beacon(peer.octets, port, decode_key(key) if key else None))


class BeaconDiscovery:
    """Encodes this node's beacons, and evaluates received ones.

    A node with a public key uses the beacons of 43/ZRE, and requires them of other nodes. The beacons of a named
    ``cluster`` begin with a hash of its name.
    """

    __slots__ = ("_envelope", "_key", "_uuid_bytes", "_port")

    def __init__(self, identity: PeerId, port: int, public_key: str = "", cluster: str = "") -> None:
        self._envelope = envelope_of(cluster)
        self._uuid_bytes = identity.octets
        self._port = port
        self._key = decode_key(public_key) if public_key else None

    def rekey(self, public_key: str) -> None:
        self._key = decode_key(public_key)

    def announcement(self, port: int, uuid: PeerId | None = None) -> bytes:
        """The datagram that announces this node's TCP port. Port 0 announces that the node stops."""
        key = encode_key(self._key) if self._key else ""
        return beacon_of(uuid or PeerId.parse(self._uuid_bytes), port, key, self._envelope)

    def sender_of(self, data: bytes) -> PeerId | None:
        """The sender of a beacon of this cluster; None for other datagrams. Much faster than ``judge``."""
        return _sender_of(data, self._envelope)

    def judge(self, data: bytes, source: Source, locality: Locality) -> Verdict:
        """Evaluate a datagram from ``source``, an address and a port.

        A beacon contains only a port, so the address of the endpoint is that of the sender. If this node receives a
        beacon that it has sent itself, the result is OwnEcho. If another node uses the same identity by mistake, the
        result is a FoundPeer with that identity.
        """
        envelope, data = open_envelope(data)
        is_other_cluster = envelope != self._envelope
        if (sealed := sealed_uuid(data)) is not None:
            code: RefusalCode = "wrong secret" if self._key else "secured peer"
            return IncompatibleSecurity(PeerId.parse(sealed), "other cluster" if is_other_cluster else code)
        address, port = source
        try:
            beacon, found = _decode(data, address, port != self._port)
        except DecodeError:
            return Violation.BEACON_MALFORMED
        if is_other_cluster:
            return IncompatibleSecurity(found.peer, "other cluster")
        if beacon.uuid == self._uuid_bytes and _is_echo(beacon.port, address, locality):
            return OwnEcho()
        if (beacon.key is None) != (self._key is None):
            return IncompatibleSecurity(found.peer, "secured peer" if self._key is None else "open peer")
        if locality.scope != "any" and not locality.admits(address):
            return IncompatibleSecurity(found.peer, "out of scope")
        if locality.restricted and not locality.covers(address):
            return Violation.BEACON_ELSEWHERE
        if beacon.port == 0:
            return GoodbyeBeacon(found.peer, found.key)
        return found


@lru_cache(maxsize=_MAX_CACHED_BEACONS)
def _decode(data: bytes, address: str, odd_source: bool) -> tuple[Beacon, FoundPeer]:
    """Decode a beacon from an address. Raises DecodeError."""
    beacon = decode_beacon(data)
    key = "" if beacon.key is None else encode_key(beacon.key)
    return beacon, FoundPeer(PeerId.parse(beacon.uuid), Endpoint("tcp", address, beacon.port, key), odd_source)


@lru_cache(maxsize=_MAX_CACHED_BEACONS)
def _sender_of(data: bytes, envelope: bytes) -> PeerId | None:
    theirs, data = open_envelope(data)
    try:
        return PeerId.parse(decode_beacon(data).uuid) if theirs == envelope else None
    except DecodeError:
        return None


def _is_echo(port: int, address: str, locality: Locality) -> bool:
    """Whether a received beacon with this node's identity was sent by this node, and not by another one with the same
    identity. It must contain this node's port and come from one of its addresses. A goodbye beacon always counts as
    this node's own."""
    own = locality.own_addresses
    here = without_scope(address) in own or is_loopback(address) or not own
    return port == 0 or (port == locality.beacon_port and here)
