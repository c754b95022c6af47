"""Peer exchange: asks connected peers for the addresses of other peers, for networks where beacons do not arrive.

One known node is then enough to find all others. Each peer that was not found by beacon is asked when it connects.
Afterwards, these peers are asked again periodically, one at a time. A reply lists only connected peers, so dead peers
do not circulate. Loopback addresses are sent only to peers on the same computer.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.membership.membership import Membership
from zyre.core.membership.turned_away import may_meet
from zyre.core.own_addresses import Locality, is_link_local, is_loopback, without_scope
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint
from zyre.identity import PeerId
from zyre.wire.discovery.introductions import (
    ASK,
    INTRODUCE,
    MAX_ENDPOINT_BYTES,
    MAX_INTRODUCED_PEERS,
    Introduce,
    Introduced,
)
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Introductions"]


#: This node repeatedly asks its peers for the addresses of other peers. These are the seconds until it asks again: the
#: short delay applies after something has changed, such as a new peer, and the long one otherwise.
_SHORT_DELAY: Final = 1.0
_LONG_DELAY: Final = 10.0
#: Values of ``found_by`` which show that beacons work between a peer and this node, so that the peer need not be asked
#: for other peers. "beacon" means that this node received the peer's beacon, and "hello" that the peer probably
#: received this node's.
_BY_BROADCAST: Final = ("beacon", "hello")


class _Query(Enum):
    DUE = "due"


class Introductions(Part):
    """Asks peers for the addresses of other peers, connects to these, and answers the requests of other nodes."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        self._identity = shared.profile.identity
        self._membership = membership
        self._asked: dict[PeerId, None] = {}
        """Peers that have been asked for other peers, and have not replied yet. An unsolicited list is refused, because
        it could make this node connect to arbitrary addresses."""
        self._introducers: dict[PeerId, None] = {}
        """Peers that are asked for other peers, one after the other."""
        self._unicast_hosts: frozenset[str] = frozenset()
        self._is_scheduled = False
        self._next_answer = 0
        """Position in the list of peers at which the next reply begins. If the list does not fit into one reply,
        successive requests get different parts of it."""

    def start(self, locality: Locality, now: float) -> None:
        self._membership.await_entries(self)

    # -- asking peers for other peers ----------------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        """Ask a newly connected peer for other peers, unless beacons work between it and this node.

        If the peer sent HELLO first, it has probably received a beacon, so it is usually not asked. It is asked anyway
        if the application may have called ``connect`` with its address. Such a peer can send HELLO first although
        beacons do not work: after a restart, or if it has several addresses.
        """
        if record.overlay is not None:
            return  # in a large cluster, the membership table already has all peers
        if record.circuit is not None and record.circuit.relay is not None:
            return  # a peer behind a relay would list addresses of another network
        dials = record.found_by == "hello" and self._membership.dialling.may_lead_to(record.endpoint)
        if not dials and not self._unicast_hosts and record.found_by in _BY_BROADCAST:
            return
        is_hidden = record.circuit is not None and record.circuit.position > 0
        sought = dials or is_hidden or record.endpoint.host in self._unicast_hosts
        if record.extensions and (sought or record.found_by not in _BY_BROADCAST):
            self._introducers[record.peer] = None
            self._ask(record)
            self._schedule(now + _SHORT_DELAY)

    def set_unicast_hosts(self, addresses: Sequence[str]) -> None:
        """Set the hosts to which beacons are sent by unicast. Peers that connect from these hosts are asked for other
        peers."""
        self._unicast_hosts = frozenset(addresses)

    def ask_unasked(self, now: float) -> None:
        """Request the addresses of other peers from those that were already connected when ``set_unicast_hosts`` named
        their hosts."""
        for record in self._directory.ready():
            if record.peer not in self._introducers and record.endpoint.host in self._unicast_hosts:
                self.entered(record, now)

    def left(self, record: PeerRecord) -> None:
        self._introducers.pop(record.peer, None)
        self._asked.pop(record.peer, None)

    def _ask(self, record: PeerRecord) -> None:
        self._asked[record.peer] = None
        self._delivery.send(record, ASK)

    def _schedule(self, at: float) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._timers.add(at, _Query.DUE)

    def _on_due(self, timer: _Query, now: float) -> None:
        self._is_scheduled = False
        if self._introducers:
            helper = next(iter(self._introducers))
            self._introducers[helper] = self._introducers.pop(helper)  # move to the end of the queue
            self._ask(self._directory.by_id[helper])
            self._schedule(now + _LONG_DELAY)

    def _on_introduce(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        introduced = decode_extension(Introduce, frames[1]).peers
        if record.peer not in self._asked:
            raise DecodeError("introductions without a request")
        del self._asked[record.peer]
        found_new = False
        for one in introduced:
            peer = PeerId.parse(one.uuid)
            if peer == self._identity or peer in self._directory.by_id:
                continue
            try:
                endpoint = Endpoint.parse(one.endpoint)
            except InvalidEndpoint:
                raise DecodeError("an introduction to no endpoint") from None
            if is_link_local(endpoint.host):
                endpoint = self._with_own_interface(endpoint, record)
            if endpoint.is_tcp and endpoint.is_reachable:
                found_new = True
                self._membership.on_found(FoundPeer(peer, endpoint), "introduced", now)
        if found_new:
            self._schedule(now + _SHORT_DELAY)

    def _interface_of(self, record: PeerRecord) -> str | None:
        """Return the name of the local IPv6 interface that leads to a peer.

        The name is empty if there is no such interface. Returns None if the peer is on this computer.
        """
        host, locality = record.endpoint.host, self._own_hello.locality
        if locality is None or is_loopback(host) or without_scope(host) in locality.own_addresses:
            return None
        return host.partition("%")[2] or locality.ipv6_interface_toward(host)

    def _with_own_interface(self, endpoint: Endpoint, introducer: PeerRecord) -> Endpoint:
        """Replace the interface name in a link-local endpoint that the peer ``introducer`` has sent us. The name is
        valid only on that peer's computer, so use the name of our own interface in the same network.

        If this computer has no such interface, the host of the result is empty.
        """
        name = self._interface_of(introducer)
        return endpoint if name is None else replace(endpoint, host=name and f"{without_scope(endpoint.host)}%{name}")

    # -- answering other nodes -----------------------------------------------------------------------------------

    def _on_ask(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        peers = (other for other in self._directory.ready() if other is not record and other.endpoint.is_tcp)
        others = (other for other in peers if may_meet(other, record))
        known = [Introduced(one.peer.octets, contact) for one in others if (contact := self._contact_of(one, record))]
        if len(known) > MAX_INTRODUCED_PEERS:
            start = self._next_answer % len(known)
            self._next_answer = start + MAX_INTRODUCED_PEERS
            known = (known[start:] + known[:start])[:MAX_INTRODUCED_PEERS]
        self._delivery.send(record, INTRODUCE, encode_extension(Introduce(known)))

    def _contact_of(self, other: PeerRecord, asker: PeerRecord) -> str:
        """Return the endpoint at which ``asker`` can reach the peer ``other``, or an empty string if there is none.

        Loopback addresses work only on this computer, and link-local ones only within their network. An endpoint is
        also left out if it is too long for the message, as a long host name with a key can be.
        """
        endpoint = other.endpoint if is_loopback(asker.endpoint.host) else self._directory.portable_endpoint(other)
        if is_loopback(endpoint.host) and not is_loopback(asker.endpoint.host):
            return ""
        if is_link_local(endpoint.host) and self._interface_of(asker) not in (None, endpoint.host.partition("%")[2]):
            return ""
        contact = endpoint.plain.contact
        return contact if len(contact.encode()) <= MAX_ENDPOINT_BYTES else ""

    def handlers(self) -> Mapping[int, Handler]:
        return {ASK: self._on_ask, INTRODUCE: self._on_introduce}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Query: self._on_due}

    # -- peers that were stored in an earlier run ----------------------------------------------------------------

    def connect_earlier_peers(self, places: Sequence[Sequence[str]], now: float) -> None:
        """Connect to peers that were stored in an earlier run, unless they are connected already."""
        for uuid, contact in places:
            peer, endpoint = PeerId.parse(uuid), Endpoint.parse(contact)
            if peer != self._identity and peer not in self._directory.by_id:
                self._membership.on_found(FoundPeer(peer, endpoint), "remembered", now)

    def contacts(self) -> list[tuple[PeerId, str]]:
        """Return the UUID and endpoint (with public key) of each peer that could be reached again after a restart."""
        known = ((record.peer, record.endpoint) for record in self._directory.ready())
        return [(peer, at.plain.contact) for peer, at in known if at.is_tcp and not is_link_local(at.host)]
