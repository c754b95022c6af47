"""The known ways to one peer, and the choice among them.

A way is one address of the peer. A *trial* is a TCP connection to it, which is closed at once. The peer's kernel
accepts it, so a trial also succeeds while the peer's process is busy or paused.
"""

from __future__ import annotations

from typing import Final

from zyre.core.own_addresses import Interface, Locality, is_link_local, without_scope
from zyre.core.timers import NEVER
from zyre.core.ways.wire import MOST_HOSTS, OTHER, VPN, WIRED, Address, Ways
from zyre.endpoint import Endpoint
from zyre.support.light.dataclasses import dataclass, field

__all__ = ["GAP", "Pair", "Way", "interface_at"]

# Times are in beacon intervals (``Timing.beacon``).
#: Longest time between two signs of life of a healthy way.
GAP: Final = 1.2
#: Time for which a better way must work before it is taken. Short programs have ended by then. It doubles, up to a
#: limit, whenever the way falls silent before it has lasted.
_PROBATION: Final = 1.0
_LONGEST_PROBATION: Final = 64.0
_LASTING: Final = 30.0
#: Time between two trials. After many failures it is longer, because a firewall lets only beacons pass.
_RETRY: Final = 0.35
_SLOW_RETRY: Final = 30.0
_MANY_FAILURES: Final = 10
#: After this number of failures, each further trial waits for a beacon.
_FEW_FAILURES: Final = 3
#: Added cost of a way through a router: more than that of any way without one.
_ROUTED: Final = 2 * VPN + 1


def interface_at(address: str, locality: Locality) -> Interface | None:
    """The node's interface with an address, which has no interface name."""
    return next((one for one in locality.interfaces if without_scope(one.address) == address), None)


def _cost_of(interface: Interface, locality: Locality) -> int:
    return WIRED if interface.name in locality.wired else VPN if interface.kind == "vpn" else OTHER


@dataclass(slots=True, eq=False)
class Way:
    endpoint: Endpoint
    heard_at: float
    """Time of the last beacon."""
    source: str = ""
    """This node's address in the last successful trial. Empty before it, and if the rules forbid the way."""
    tried_at: float = -NEVER
    failures: int = 0
    """Number of trials since the last success."""
    reached_at: float = -NEVER
    works_since: float = NEVER
    """Start of the latest series of successful trials."""
    probation: float = _PROBATION

    def works(self, now: float, beat: float) -> bool:
        return now < self.reached_at + GAP * beat

    def is_proven(self, now: float, beat: float) -> bool:
        return self.works(now, beat) and self.reached_at >= self.works_since + self.probation * beat

    def is_due(self, now: float, beat: float) -> bool:
        """Whether to try the way again. One without signs of life costs nothing."""
        pause = _RETRY if self.failures < _MANY_FAILURES else _SLOW_RETRY
        return now >= self.tried_at + pause * beat and (self.heard_at > self.tried_at or self.failures < _FEW_FAILURES)

    def on_reached(self, source: str, now: float, beat: float) -> None:
        if not self.works(now, beat):
            self.works_since = now
        self.source, self.reached_at, self.failures = source, now, 0

    def on_silent(self, used: float, beat: float) -> None:
        """Note that the way has failed after it was ``used`` for a number of seconds."""
        self.probation = _PROBATION if used > _LASTING * beat else min(2 * self.probation, _LONGEST_PROBATION)
        self.reached_at, self.failures = -NEVER, 0


@dataclass(slots=True, eq=False)
class Pair:
    present: Way
    began_at: float
    ways: dict[str, Way] = field(default_factory=dict)
    # the link on the present way
    link: int = 0
    linked_at: float = 0.0
    source: str = ""
    """This node's address on the link. A new route changes only that of later trials."""
    proven_at: float = 0.0
    """When a message or a trial last showed that the way works. ``sent`` is the link's sequence number then."""
    sent: int = 0
    received: int = 0
    strikes: int = 0
    """Number of checks in a row at which only other ways worked."""
    # the agreement with the peer
    theirs: Ways | None = None
    told: Ways | None = None
    serial: int = 0
    repeat_at: float = NEVER
    settled_until: float = -NEVER
    """Until then, checks only look for silence, because nothing has changed."""

    def way_to(self, endpoint: Endpoint, now: float) -> Way:
        """Find or add a way. At the limit, it replaces the one with the oldest beacon."""
        if endpoint.host not in self.ways and len(self.ways) >= MOST_HOSTS:
            del self.ways[min(self.others(), key=lambda way: way.heard_at).endpoint.host]
        return self.ways.setdefault(endpoint.host, Way(endpoint, now))

    def others(self) -> list[Way]:
        return [way for way in self.ways.values() if way is not self.present]

    def describe(self, purpose: int, locality: Locality) -> Ways:
        """The message for the peer. It names only addresses in the networks of the pair's ways."""
        ways = [self.present, *(way for way in self.others() if way.source)]
        sources = filter(None, (interface_at(way.source, locality) for way in ways))
        networks = {(one.name if one.is_ipv6 else "", one.network) for one in sources}
        near = [one for one in locality.interfaces if (one.name if one.is_ipv6 else "", one.network) in networks]
        own = tuple(Address(without_scope(one.address), _cost_of(one, locality)) for one in near[:MOST_HOSTS])
        return Ways(purpose, own, tuple(without_scope(way.endpoint.host) for way in ways), silent="")

    def _far_cost(self, way: Way) -> int | None:
        addresses = () if self.theirs is None else self.theirs.own
        return next((one.cost for one in addresses if one.host == without_scope(way.endpoint.host)), None)

    def _cost(self, way: Way, locality: Locality) -> int:
        """The cost of both ends of a way. An unknown end counts as wired, so that it is no reason to move."""
        interface = interface_at(way.source, locality)
        ends = (WIRED if interface is None else _cost_of(interface, locality)) + (self._far_cost(way) or WIRED)
        return ends + (0 if locality.has_neighbour(way.endpoint.host) else _ROUTED)

    def alternatives(self, locality: Locality) -> list[Way]:
        """The other ways that both nodes allow, the best one first."""
        sources = locality.own_addresses.intersection(() if self.theirs is None else self.theirs.accepted)
        allowed = [way for way in self.others() if way.source in sources and self._far_cost(way) is not None]
        return sorted(allowed, key=lambda way: (self._cost(way, locality), is_link_local(way.endpoint.host)))

    def better(self, locality: Locality) -> list[Way]:
        present = self._cost(self.present, locality)
        return [way for way in self.alternatives(locality) if self._cost(way, locality) < present]

    def is_shared(self, locality: Locality) -> bool:
        """Whether the peer sends to the interface of the present way, so that its messages prove this way."""
        if self.theirs is None or not self.theirs.accepted:
            return True
        arriving, leaving = interface_at(self.theirs.accepted[0], locality), interface_at(self.source, locality)
        return arriving is None or leaving is None or arriving.name == leaving.name
