"""This node's addresses: where it listens, which network interfaces it uses, and at which address each peer can reach
it.

On a computer with several networks, no single address works for every peer. So this node sends each peer a separate
HELLO message, with the address that this peer can reach. The protocol 36/ZRE allows that.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Container, Iterable
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from typing import Literal, TypeAlias

from zyre.endpoint import Endpoint

__all__ = [
    "Interface",
    "InterfaceKind",
    "Locality",
    "is_address",
    "is_reachable_address",
    "is_link_local",
    "is_loopback",
    "ranked",
    "without_scope",
]

_Address = ipaddress.IPv4Address | ipaddress.IPv6Address

#: What an interface is connected to. "vpn" is any tunnel or point-to-point link, with or without broadcasts.
#: "containers" is a virtual switch with only containers or virtual machines of this computer. "lan" is everything else,
#: including loopback.
InterfaceKind: TypeAlias = Literal["lan", "vpn", "containers"]


@lru_cache(maxsize=1024)
def _parse_address(text: str) -> _Address | None:
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None


def is_address(host: str) -> bool:
    """Whether a host is given by an IP address, not by a name."""
    return _parse_address(host) is not None


def is_loopback(host: str) -> bool:
    """Whether this is a loopback address, which works only within one computer."""
    address = _parse_address(host)
    return address is not None and address.is_loopback


def without_scope(address: str) -> str:
    """Remove the interface name (``%eth0``) from an IPv6 link-local address. Addresses are compared without it: if two
    interfaces of a computer are in the same network, a datagram may arrive with the name of the other interface."""
    return address.partition("%")[0]


def is_link_local(host: str) -> bool:
    """Whether this is an IPv6 link-local address. It is valid only in one network, so connecting to it also needs the
    name of an interface."""
    return host[:5].lower() == "fe80:"


def is_reachable_address(host: str) -> bool:
    """Whether a host is given by an IP address that is valid on other computers, too."""
    return is_address(host) and not is_loopback(host) and not is_link_local(host)


@dataclass(frozen=True)
class Interface:
    """A network interface with one of its addresses. ``broadcast`` is None if the network has no broadcast address."""

    name: str
    address: str
    prefix: int
    broadcast: str | None = None
    kind: InterfaceKind = "lan"

    @cached_property
    def network(self) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
        return ipaddress.ip_network(f"{self.address}/{self.prefix}", strict=False)

    @property
    def is_ipv6(self) -> bool:
        """Whether the address is an IPv6 address. A link-local address contains the interface name:
        ``fe80::1%eth0``."""
        return ":" in self.address

    @property
    def is_loopback(self) -> bool:
        """Whether only programs on this computer can use the interface."""
        return self.network.is_loopback


def ranked(interfaces: Iterable[Interface], unplugged: Container[str] = ()) -> tuple[Interface, ...]:
    """Sort addresses, so that the one that other computers most likely reach comes first. Equally good ones keep their
    order. ``unplugged`` has the names of interfaces without a connection."""

    def drawbacks(one: Interface) -> tuple[bool, ...]:
        return (  # the worst first
            one.is_loopback,
            one.name in unplugged,
            one.is_ipv6,
            one.kind == "containers",
            one.address.startswith("169.254."),  # a computer takes such an address if DHCP fails
            one.kind == "vpn",
        )

    return tuple(sorted(interfaces, key=drawbacks))


@dataclass(frozen=True)
class Locality:
    """The endpoint at which this node listens, and the interfaces that it uses.

    ``bound`` is the endpoint at which this node listens, with its actual port. ``advertise`` is an endpoint that the
    application wants peers to use instead. ``restricted`` means that the application has chosen the interfaces, so
    beacons from other networks are ignored.
    """

    bound: Endpoint
    interfaces: tuple[Interface, ...] = ()
    advertise: str | None = None
    restricted: bool = False
    unplugged: frozenset[str] = frozenset()
    """Names of the interfaces that have no network connection at present."""
    scope: str = "any"
    """How far away peers may be: "any" (no limit), "link" (only in the networks of this computer) or "host" (only on
    this computer)."""
    far_hosts: frozenset[str] = frozenset()
    """Hosts outside the networks of ``interfaces`` to which this node sends beacons. Their beacons are accepted even if
    ``restricted`` is set."""
    # Left out of the repr, because the trace of a simulation hashes the repr, and the order of a set differs between
    # processes.
    wired: frozenset[str] = field(default=frozenset(), repr=False)
    """Names of the interfaces that are known to have a cable."""
    key: str = field(default="", repr=False)
    """If the node has an encrypted port beside its plain one: its key and that port, as in ``Endpoint.key``."""

    @property
    def addresses(self) -> tuple[str, ...]:
        """Addresses of the connected interfaces."""
        return tuple(dict.fromkeys(one.address for one in self.interfaces if one.name not in self.unplugged))

    @property
    def beacon_port(self) -> int:
        """The TCP port to announce in beacons; 0 if the node does not listen on TCP."""
        return self.bound.port if self.bound.is_tcp else 0

    @cached_property
    def own_addresses(self) -> frozenset[str]:
        """Addresses of the interfaces that this node uses, without interface names."""
        return frozenset(without_scope(interface.address) for interface in self.interfaces)

    def covers(self, source: str) -> bool:
        """Whether a datagram from ``source`` comes from the network of an interface that this node uses.

        The socket receives datagrams on every interface of the computer, but two nodes in one process may use different
        interfaces. A node that uses all interfaces accepts every source, because the netmasks of the interfaces may be
        wrong.
        """
        if not self.restricted or source in self.far_hosts:
            return True
        address = _parse_address(source)
        if is_link_local(source):
            return any(interface.name == source.partition("%")[2] for interface in self.interfaces)
        return address is not None and any(address in interface.network for interface in self.interfaces)

    def is_attached_to(self, remote: Endpoint) -> bool:
        """Whether an endpoint is in the network of an interface that this node uses."""
        return remote.is_tcp and self.has_neighbour(remote.host)

    def has_neighbour(self, host: str) -> bool:
        """Whether an address is in the network of an interface that this node uses."""
        if is_link_local(host):
            return any(interface.name == host.partition("%")[2] for interface in self.interfaces)
        address = _parse_address(host)
        return address is not None and any(address in interface.network for interface in self.interfaces)

    def ipv6_interface_toward(self, host: str) -> str:
        """If ``host`` is in the network of an interface on which this node also has an IPv6 link-local address, return
        the name of that interface. Otherwise return an empty string."""
        address = _parse_address(host)
        near = {one.name for one in self.interfaces if address is not None and address in one.network}
        return next((one.name for one in self.interfaces if one.name in near and is_link_local(one.address)), "")

    def admits(self, host: str) -> bool:
        """Whether peers at an address are permitted by this node's ``scope`` (how far away peers may be). Host names
        are accepted only if the scope is "any"."""
        if self.scope == "any" or host == "localhost" or is_loopback(host):
            return True
        return self.scope == "link" and self.has_neighbour(host)

    def has(self, told: str) -> bool:
        """Whether the host in the endpoint ``told`` is still an address of this computer."""
        host = Endpoint.parse(told).host
        return any(without_scope(interface.address) == host for interface in self.interfaces)

    def listens_at(self, address: str) -> bool:
        """Whether this node accepts connections to an address of this computer."""
        return address in self.own_addresses or (self.bound.host == "::" and ":" in address)

    def toward(self, remote: Endpoint, route: str = "") -> str:
        """The endpoint at which a peer at ``remote`` can reach this node. If the peer is outside of this computer's
        networks, ``route`` is the local address that this computer uses for connections to it."""
        told = self.told_to_all
        return self._choose(remote, route) if told is None else told

    @cached_property
    def told_to_all(self) -> str | None:
        """This node's endpoint if it is the same for all peers, as on a computer with a single interface. None if peers
        in different networks need different addresses."""
        if self.advertise is not None:
            return self.advertise
        if any(is_link_local(interface.address) for interface in self.interfaces):
            return None
        if not self.bound.any_host:
            return self.bound.text
        return str(Endpoint("tcp", self.interfaces[0].address, self.bound.port)) if len(self.interfaces) == 1 else None

    def _choose(self, remote: Endpoint, route: str) -> str:
        if self.bound.is_tcp and is_link_local(remote.host):
            scope = remote.host.partition("%")[2]
            for interface in self.interfaces:
                if interface.name == scope and is_link_local(interface.address):
                    # Leave out the interface name, because it is valid only on this computer. The peer adds the name of
                    # the interface on which this node's message arrives.
                    return str(Endpoint("tcp", interface.address.partition("%")[0], self.bound.port))
        if not self.bound.any_host:
            return self.bound.text
        return str(Endpoint("tcp", self.address_toward(remote, route), self.bound.port))

    def address_toward(self, remote: Endpoint, route: str) -> str:
        """This computer's address for a peer; see ``toward``."""
        address = _parse_address(remote.host) if remote.is_tcp else None
        if address is not None:
            for interface in self.interfaces:
                if address in interface.network:
                    return interface.address
        return route or self.main_address

    @property
    def main_address(self) -> str:
        """The address for peers in unknown networks."""
        return ranked(self.interfaces, self.unplugged)[0].address if self.interfaces else "127.0.0.1"

    @property
    def endpoint(self) -> str:
        """This node's endpoint for display. Peers in unknown networks are told this endpoint, too."""
        if self.advertise is not None:
            return self.advertise
        if not self.bound.any_host:
            return str(self.bound)
        return str(Endpoint("tcp", self.main_address, self.bound.port))
