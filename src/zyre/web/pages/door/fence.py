"""Tells the way to the Internet from this computer's other networks, by its routes.

Addresses cannot tell them apart: an uplink often has private ones, and a home with IPv6 has public ones.
"""

from __future__ import annotations

from ipaddress import ip_network
from typing import Final, NamedTuple

from zyre.web.pages.door.network import Route

__all__ = ["Exits", "Fence", "exits_of", "private_networks"]

#: Longest prefix, in bits, of a route to the Internet. VPNs split the default route, or use 2000::/3.
_WIDE: Final = 3
#: The addresses of homes and offices (RFC 1918), and those that VPNs such as Tailscale use (RFC 6598).
_PRIVATE: Final = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10")))


class Exits(NamedTuple):
    """The way to the Internet for one version of IP."""

    interfaces: frozenset[str] = frozenset()
    side_routers: frozenset[str] = frozenset()
    """Routers at these interfaces that lead only to other networks."""

    def carry(self, route: Route) -> bool:
        """Whether guests may use a route."""
        return route.interface in self.interfaces and route.gateway not in self.side_routers


class Fence(NamedTuple):
    """The destinations of admitted guests. ``opened`` has networks that they may reach by any route."""

    exits4: Exits
    exits6: Exits
    opened: tuple[str, ...]


def exits_of(routes: list[Route]) -> Exits | None:
    """Return None if no route leads to the Internet."""
    wide = [route for route in routes if route.network.prefixlen <= _WIDE]
    interfaces = frozenset(route.interface for route in wide)
    routers = frozenset(route.gateway for route in routes if route.gateway and route.interface in interfaces)
    return Exits(interfaces, routers - {route.gateway for route in wide}) if wide else None


def private_networks(routes: list[Route]) -> list[str]:
    """Return the private IPv4 networks that guests still reach."""
    exits = exits_of(routes)
    networks = dict.fromkeys(route.network for route in routes if exits is None or exits.carry(route))
    return [str(one) for one in networks if any(one[0] in block for block in _PRIVATE)]
