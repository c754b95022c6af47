"""Connects the members of a large cluster to *outsiders*: peers that do not support the extension ``roster``.

Outsiders are plain 36/ZRE peers, which include nodes with another protocol number, nodes that have left out the
option, and nodes on computers that are not paired. They do not read entries, so they know only the nodes that are
connected to them. Therefore every member has to connect to every outsider.

When an outsider has replied to a node, that node announces it to its neighbours. They connect, too, and announce it to
their own neighbours. A node announces only outsiders that have replied to it, so dead ones do not keep circulating.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from zyre.core.membership.membership import Membership
from zyre.core.overlay.connections import Connections
from zyre.core.own_addresses import is_link_local, is_loopback
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint
from zyre.identity import PeerId
from zyre.wire import roster, zre
from zyre.wire.discovery.introductions import MAX_ENDPOINT_BYTES, MAX_INTRODUCED_PEERS, Introduce, Introduced
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Outsiders"]

#: Members send few beacons, but libzyre reports a peer as evasive after 5 s without a beacon or a message. So outsiders
#: get a PING at this interval, which is a fraction of ``Timing.evasive``.
_PING_SHARE: Final = 0.6


class Outsiders(Component):
    """The connected peers without the extension ``roster``."""

    def __init__(
        self, shared: Shared, membership: Membership, connections: Connections, announce: Callable[[], None]
    ) -> None:
        super().__init__(shared)
        self._own, self._timing = shared.profile.identity, shared.profile.config.timing
        self._membership, self._connections = membership, connections
        self._records: dict[PeerId, PeerRecord] = {}
        self._announce, self._announced_at = announce, -NEVER
        self._serial = 0
        self._pinged_at = self._repeated_at = -NEVER

    def __len__(self) -> int:
        return len(self._records)

    def add(self, record: PeerRecord) -> None:
        self._records[record.peer] = record
        self._serial += 1

    def remove(self, record: PeerRecord) -> None:
        self._records.pop(record.peer, None)

    def poll(self, now: float, *, has_rare_beacons: bool) -> None:
        """Send PINGs to the outsiders, and announce new outsiders to this node's neighbours."""
        if not self._records:
            return
        if now >= self._pinged_at + _PING_SHARE * self._timing.evasive:
            self._pinged_at = now
            for record in self._records.values():
                if has_rare_beacons or not record.extensions:
                    self._delivery.send(record, zre.PING)
        # Announce all outsiders again periodically, because a neighbour may have lost its connection to one.
        if now >= self._repeated_at + self._timing.expired:
            self._repeated_at = now
            self._serial += 1
        for link in self._connections.active:
            if link.others_sent != self._serial and not link.record.awaits_hello:
                link.others_sent = self._serial
                known = [one for one in self._records.values() if _serves(one.endpoint, link.record)]
                introduced = [Introduced(one.peer.octets, one.endpoint.plain.contact) for one in known]
                for at in range(0, len(introduced), MAX_INTRODUCED_PEERS):
                    self._connections.send(
                        link, roster.OTHERS, encode_extension(Introduce(introduced[at : at + MAX_INTRODUCED_PEERS]))
                    )

    def on_others(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        for one in decode_extension(Introduce, frames[1]).peers if record.overlay is not None else ():
            peer = PeerId.parse(one.uuid)
            if peer == self._own or peer in self._directory.by_id or peer in self._directory.listed:
                continue
            try:
                endpoint = Endpoint.parse(one.endpoint)
            except InvalidEndpoint:
                raise DecodeError("an introduction to no endpoint") from None
            # Skip the endpoint if another peer is known there. The neighbour may not have noticed yet that a new
            # process has replaced the outsider.
            if endpoint.is_tcp and endpoint.is_reachable and self._directory.is_vacant(endpoint):
                # In a cluster with certificates, the other node accepts only a few connections from keys that it has
                # not seen in a beacon. So send a beacon with this node's key before connecting.
                if self._own_hello.certificate and now >= self._announced_at + self._timing.handshake:
                    self._announced_at = now
                    self._announce()
                self._membership.connect_to_member(peer, endpoint.plain, now)


def _serves(endpoint: Endpoint, neighbour: PeerRecord) -> bool:
    """Whether an outsider's endpoint would work on a neighbour's computer, and fits into the message."""
    if not endpoint.is_tcp or len(endpoint.contact.encode()) > MAX_ENDPOINT_BYTES or is_link_local(endpoint.host):
        return False
    return not is_loopback(endpoint.host) or is_loopback(neighbour.endpoint.host)
