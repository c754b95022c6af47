"""The known network paths to one peer, and the choice among them.

A *way* is the path to one address of the peer. A *trial* probes a way with a TCP connection that is closed at once. The
peer's kernel accepts that connection, so a trial succeeds even while the peer's process is busy or suspended.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from zyre.core.own_addresses import Interface, Locality, is_link_local, without_scope
from zyre.core.timers import NEVER
from zyre.core.ways.wire import MAX_HOSTS, OTHER, VPN, WIRED, Address, Ways
from zyre.endpoint import Endpoint

__all__ = ["HEARTBEAT_TIMEOUT", "Pair", "Way", "interface_at"]

# All times below are multiples of the beacon interval (``Timing.beacon``), which the methods get as ``beat``. A way (a
# network path to a peer) counts as working for this long after a heartbeat or a test connection has succeeded on it.
HEARTBEAT_TIMEOUT: Final = 1.2
#: The link to a peer moves to a better network path only after that path has worked for a probation time. So
#: short-lived programs never switch paths. To damp flapping, the probation doubles, up to a maximum, each time the path
#: fails within ``_STABLE_TIME`` of being used.
_PROBATION: Final = 1.0
_MAX_PROBATION: Final = 64.0
_STABLE_TIME: Final = 30.0
#: Interval between two test connections over a network path. After many failures the slow interval applies, because the
#: likely cause is a firewall that lets only beacons through.
_RETRY_INTERVAL: Final = 0.35
_SLOW_RETRY_INTERVAL: Final = 30.0
_MANY_FAILURES: Final = 10
#: After this many failed test connections, a network path is tested again only if a new beacon has arrived on it.
_FEW_FAILURES: Final = 3
#: Extra cost of a way through a router. It makes such a way more expensive than any way within a local network.
_ROUTER_COST: Final = 2 * VPN + 1


def interface_at(address: str, locality: Locality) -> Interface | None:
    """Return this node's interface that has the given address. ``address`` must not have a ``%interface`` suffix."""
    return next((one for one in locality.interfaces if without_scope(one.address) == address), None)


def _cost_of(interface: Interface, locality: Locality) -> int:
    return WIRED if interface.name in locality.wired else VPN if interface.kind == "vpn" else OTHER


@dataclass(slots=True, eq=False)
class Way:
    endpoint: Endpoint
    last_seen: float
    """When the last beacon arrived from this address."""
    source: str = ""
    """This node's local address in the last successful trial. It is empty if no trial has succeeded yet, or if the
    node's rules forbid the way."""
    tried_at: float = -NEVER
    failures: int = 0
    """Number of trials since the last success."""
    reached_at: float = -NEVER
    works_since: float = NEVER
    """Start of the latest series of successful trials."""
    probation: float = _PROBATION

    def works(self, now: float, beat: float) -> bool:
        return now < self.reached_at + HEARTBEAT_TIMEOUT * beat

    def is_proven(self, now: float, beat: float) -> bool:
        return self.works(now, beat) and self.reached_at >= self.works_since + self.probation * beat

    def is_due(self, now: float, beat: float) -> bool:
        """Whether it is time for another test connection over this path. After a few failures, the path is tested only
        when a beacon has arrived on it, so that a dead path causes no traffic."""
        pause = _RETRY_INTERVAL if self.failures < _MANY_FAILURES else _SLOW_RETRY_INTERVAL
        return now >= self.tried_at + pause * beat and (self.last_seen > self.tried_at or self.failures < _FEW_FAILURES)

    def on_reached(self, source: str, now: float, beat: float) -> None:
        if not self.works(now, beat):
            self.works_since = now
        self.source, self.reached_at, self.failures = source, now, 0

    def on_silent(self, used: float, beat: float) -> None:
        """Record that this path has failed after being in use for ``used`` seconds. If it failed soon, double the time
        for which it must work before the link moves back to it."""
        self.probation = _PROBATION if used > _STABLE_TIME * beat else min(2 * self.probation, _MAX_PROBATION)
        self.reached_at, self.failures = -NEVER, 0


@dataclass(slots=True, eq=False)
class Pair:
    present: Way
    began_at: float
    ways: dict[str, Way] = field(default_factory=dict)
    # State of the link on the current way.
    link: int = 0
    linked_at: float = 0.0
    source: str = ""
    """This node's local address on the link. If the route changes, later trials report another address, but the link
    keeps this one."""
    proven_at: float = 0.0
    """When a message or a trial last showed that the current way works. ``sent`` and ``received`` are the link's
    sequence numbers at that time."""
    sent: int = 0
    received: int = 0
    strikes: int = 0
    """Number of consecutive checks at which the current way failed while another way worked."""
    # The last LINK-WAYS messages that the peer and this node have sent. Each says which addresses its sender accepts.
    theirs: Ways | None = None
    announced: Ways | None = None
    serial: int = 0
    retransmit_at: float = NEVER
    settled_until: float = -NEVER
    """Until this time, checks only test whether the way is silent, and skip the search for a better one."""

    def way_to(self, endpoint: Endpoint, now: float) -> Way:
        """Find or add the way to an endpoint.

        If there are too many ways, drop the unused one with the oldest beacon.
        """
        if endpoint.host not in self.ways and len(self.ways) >= MAX_HOSTS:
            del self.ways[min(self.others(), key=lambda way: way.last_seen).endpoint.host]
        return self.ways.setdefault(endpoint.host, Way(endpoint, now))

    def others(self) -> list[Way]:
        return [way for way in self.ways.values() if way is not self.present]

    def describe(self, purpose: int, locality: Locality) -> Ways:
        """Build the LINK-WAYS message for the peer.

        It reveals only those addresses of this node that are in a network through which the peer has been reached.
        """
        ways = [self.present, *(way for way in self.others() if way.source)]
        sources = filter(None, (interface_at(way.source, locality) for way in ways))
        networks = {(one.name if one.is_ipv6 else "", one.network) for one in sources}
        near = [one for one in locality.interfaces if (one.name if one.is_ipv6 else "", one.network) in networks]
        own = tuple(Address(without_scope(one.address), _cost_of(one, locality)) for one in near[:MAX_HOSTS])
        return Ways(purpose, own, tuple(without_scope(way.endpoint.host) for way in ways), silent="")

    def _far_cost(self, way: Way) -> int | None:
        addresses = () if self.theirs is None else self.theirs.own
        return next((one.cost for one in addresses if one.host == without_scope(way.endpoint.host)), None)

    def _cost(self, way: Way, locality: Locality) -> int:
        """Return the cost of a way: the sum for the interfaces at both ends, plus a penalty for a router.

        An unknown interface counts as wired, the cheapest kind, so that missing information never makes the link leave.
        """
        interface = interface_at(way.source, locality)
        ends = (WIRED if interface is None else _cost_of(interface, locality)) + (self._far_cost(way) or WIRED)
        return ends + (0 if locality.has_neighbour(way.endpoint.host) else _ROUTER_COST)

    def alternatives(self, locality: Locality) -> list[Way]:
        """The other ways that both nodes allow, the best one first."""
        sources = locality.own_addresses.intersection(() if self.theirs is None else self.theirs.accepted)
        allowed = [way for way in self.others() if way.source in sources and self._far_cost(way) is not None]
        return sorted(allowed, key=lambda way: (self._cost(way, locality), is_link_local(way.endpoint.host)))

    def better(self, locality: Locality) -> list[Way]:
        present = self._cost(self.present, locality)
        return [way for way in self.alternatives(locality) if self._cost(way, locality) < present]

    def is_shared(self, locality: Locality) -> bool:
        """Whether messages to the peer and from the peer pass through the same network interface of this node. Only
        then does a message from the peer prove that the path on which we send works."""
        if self.theirs is None or not self.theirs.accepted:
            return True
        arriving, leaving = interface_at(self.theirs.accepted[0], locality), interface_at(self.source, locality)
        return arriving is None or leaving is None or arriving.name == leaving.name
