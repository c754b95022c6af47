"""Handles a change of this computer's network interfaces or addresses, as in roaming between Wi-Fi networks.

The application gets a NetworkChanged event. A beacon is sent at once, so that peers in a new network find this node
without delay. Peers that use an old address of this node get a HELLO with the new one.

Connections that peers had opened to a vanished address are not handled here. The I/O layer closes each one a few
seconds after its peer has reconnected.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from zyre.core.discovery.lost_peers import LostPeers
from zyre.core.effects import LocalityChanged, RouteFound
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import Locality, is_loopback
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import OUR_ADDRESS_CHANGED
from zyre.core.states import PENDING
from zyre.endpoint import Endpoint
from zyre.events import NetworkChanged
from zyre.wire import zre

__all__ = ["NetworkChange"]


class NetworkChange(Part):
    """Updates this node's own addresses when the network changes. The caller provides ``announce``, which sends a
    beacon at once and several more soon."""

    def __init__(
        self, shared: Shared, membership: Membership, announce: Callable[[], object], lost_peers: LostPeers
    ) -> None:
        super().__init__(shared)
        self._membership = membership
        self._stopped = False
        self._profile = shared.profile
        self._announce = announce
        self._lost_peers = lost_peers

    def stop(self) -> None:
        self._stopped = True

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {LocalityChanged: self._on_changed, RouteFound: self._on_route}

    def _on_route(self, report: RouteFound, now: float) -> None:
        """Record which local address the operating system uses for connections to another computer.

        If a pending peer on that computer was sent a HELLO with a different address, it gets a new HELLO. Peers that
        have completed the handshake are skipped, because they can evidently reach this node.
        """
        self._own_hello.learn_route(report.host, report.address)
        for record in list(self._membership.everyone()):
            is_there = record.endpoint.host == report.host and record.state is PENDING
            if is_there and record.announced_endpoint != self._own_hello.endpoint_for(record.endpoint):
                self._membership.restart_handshake(record)

    def _on_changed(self, report: LocalityChanged, now: float) -> None:
        before = self._own_hello.locality
        self._own_hello.move(report.locality)
        before_addresses, present = _addresses(before), _addresses(report.locality)
        if before_addresses != present and not self._stopped:
            appeared = tuple(address for address in present if address not in before_addresses)
            vanished = tuple(address for address in before_addresses if address not in present)
            if appeared or vanished:  # otherwise only their order has changed
                self._events.append(NetworkChanged(self._profile.identity, self._profile.name, appeared, vanished))
            self._announce()
            self._lost_peers.reset_backoff()
            if vanished:
                self._repeat_endpoint(present)
            self._send_new_endpoint(before or report.locality, report.locality, now)
            self._membership.large.on_moved(now)

    def _repeat_endpoint(self, addresses: tuple[str, ...]) -> None:
        """Send HELLO again to peers that may be connecting to an address which this computer has lost.

        Other nodes may have given them that address. So if the address in our last HELLO to such a peer is still valid,
        repeat that HELLO, which makes the peer connect there. Peers found by beacon need no HELLO, because our next
        beacon corrects them.
        """
        for record in self._directory:
            there = Endpoint.parse(record.announced_endpoint).host in addresses
            if there and record.incarnation and record.found_by != "beacon":
                self._delivery.send(record, zre.HELLO, self._own_hello.hello(record, record.announced_endpoint))

    def _send_new_endpoint(self, before: Locality, locality: Locality, now: float) -> None:
        """Reconnect to each peer that only knows an old address of this node, because the connections in both
        directions are dead. The new HELLO contains the new address."""
        for record in list(self._directory):
            where = self._own_hello.endpoint_for(record.endpoint)
            if where == record.announced_endpoint or is_loopback(Endpoint.parse(where).host):
                continue
            # This computer may have left the peer's network and returned with a new address. In between, we gave the
            # peer our address in another network. That address still exists, but is the wrong one for this peer. In a
            # small cluster, our beacons correct it. In a large one they are too rare, so reconnect.
            is_back = locality.is_attached_to(record.endpoint) and not before.is_attached_to(record.endpoint)
            if locality.has(record.announced_endpoint) and not (is_back and record.overlay is not None):
                # The peer was found in a new network before this node knew its own address there, so our HELLO named
                # the wrong address. Start the handshake again.
                if record.state is PENDING:
                    self._membership.restart_handshake(record)
                continue
            record.relinked_until = record.resend_hello_at = now + self._profile.config.timing.handshake
            self._membership.reopen(record, record.endpoint)
            record.elsewhere_since = OUR_ADDRESS_CHANGED
        for dialled in self._membership.dialling.anonymous():
            dialled.resend_hello_at = now


def _addresses(locality: Locality | None) -> tuple[str, ...]:
    return () if locality is None else locality.addresses
