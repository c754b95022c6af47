"""The report of one node (one "end") in a path examination: its own settings, and what it received from the other.

Reports travel as JSON. They come from other computers, so ``EndReport.parse`` checks each value. It ignores unknown
fields, which later versions may add.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields
from functools import partial
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError

__all__ = ["BROADCAST", "LARGE", "MULTICAST", "UNICAST", "EndReport", "HostAddress", "Reply", "read_texts"]

#: The kinds of test datagrams. A large one fills the interface's largest packet (MTU).
BROADCAST: Final = "broadcast"
MULTICAST: Final = "multicast"
UNICAST: Final = "unicast"
LARGE: Final = "large"

#: Maximum length of a text in a report, in characters, and maximum number of items in a list. With these limits, a
#: report fits into one datagram.
_MAX_TEXT_CHARS: Final = 64
_MAX_LIST_ITEMS: Final = 8


class Reply:
    """Results of the attempts to connect to the other end by TCP."""

    ANSWERS = "answers"
    REFUSES = "refuses"
    NOTHING = "nothing"


class HostAddress(NamedTuple):
    """An IPv4 address of a computer. ``used`` tells whether the node there uses the interface with this address."""

    interface: str
    address: str
    prefix: int
    used: bool = True

    @property
    def broadcast(self) -> str:
        """The broadcast address of the network."""
        return str(ipaddress.ip_network(f"{self.address}/{self.prefix}", strict=False)[-1])

    @property
    def network(self) -> str:
        """The network, such as 10.0.0.0/24."""
        return str(ipaddress.ip_network(f"{self.address}/{self.prefix}", strict=False))

    def covers(self, address: str) -> bool:
        """Whether another address is in the network that this address and its prefix describe."""
        network = ipaddress.ip_network(f"{self.address}/{self.prefix}", strict=False)
        return ipaddress.ip_address(address) in network


@dataclass(frozen=True, slots=True)
class EndReport:
    """What one end of an examination reports. The fields after ``connected`` are known only at the end of the
    examination.
    """

    name: str = ""
    uuid: str = ""
    version: str = ""
    port: int = 0
    """UDP port of the beacons; 0 without beacons."""
    tcp_port: int = 0
    cluster: str = ""
    security: str = ""
    """How the node is secured: "secret", "certificate", or empty."""
    local: bool = False
    """Whether the node uses only loopback."""
    addresses: tuple[HostAddress, ...] = ()
    links: tuple[str, ...] = ()
    """The link-local IPv6 addresses that the node uses, such as "fe80::1%eth0"."""
    computer: str = ""
    """Equal for all nodes on one computer; see ``computer_id``."""
    tunnels: tuple[str, ...] = ()
    """The names of this computer's VPN interfaces."""
    forwards: bool | None = None
    """Whether the computer is a router. None if it cannot tell."""
    nat: str = ""
    """The default gateway, if its address suggests the NAT of a container or virtual machine. Otherwise empty."""
    joins: tuple[str, ...] = ()
    """The hosts that the node was given in ``join=``. Filled in only in replies to a survey of peers."""
    hidden: tuple[str, ...] = ()
    """One text "UUID ADDRESS" for each node that has sent us HELLO through a NAT, and to which we could not connect
    back. Filled in only in replies to a survey of peers.
    """
    abstention: str = ""
    """Why the node neither relays nor uses relays: "off", "rules" (address rules), "scope", "loopback", or "large" (the
    cluster is too large). Empty if it takes part in relaying.
    """
    confined: bool = False
    """Whether the node accepts relayed peers only from the networks of its selected interfaces."""
    connected: bool = False
    """Whether the other node of the examination is currently a peer of this node."""
    port_taken: bool = False
    """Whether another program uses the UDP port exclusively."""
    send_error: str = ""
    """Why test datagrams could not be sent: "firewall", or the system's reason."""
    large_sent: bool = False
    """Whether this node sent large test datagrams in at least two rounds. Only then does their absence point to an MTU
    problem. A node sends large datagrams only to addresses from which it has received one.
    """
    hears_itself: bool | None = None
    """Whether this end received its own broadcasts. None if it sent none."""
    heard: frozenset[str] = frozenset()
    """The kinds of the other end's test datagrams that arrived."""
    sources: tuple[str, ...] = ()
    """The source addresses of the other node's test datagrams."""
    tcp: str = ""
    """The result of the attempts to connect to the other end: a value of ``Reply``."""
    heard_ipv6: bool = False
    """Whether test datagrams of the other end arrived by IPv6."""
    tcp_ipv6: str = ""
    """The result of the attempts to connect to the IPv6 addresses that sent test datagrams: a value of ``Reply``."""
    tcp_unsent: bool = False
    """Whether this computer's own packet filter dropped its TCP connection requests (SYN)."""

    def record(self) -> dict[str, Any]:
        """This report as JSON values. Fields with their default value are left out."""
        found: dict[str, Any] = {}
        for field in fields(self):
            value = getattr(self, field.name)
            if value != field.default:
                found[field.name] = _plain(value)
        return found

    def distinct_addresses(self, other: EndReport) -> tuple[HostAddress, ...]:
        """Return this node's addresses, without those that ``other`` has too.

        An address that both computers have, such as Docker's 172.17.0.1, is useless for reaching the other computer. If
        no address is left, as when both nodes run on one computer, return all of them.
        """
        taken = {one.address for one in other.addresses}
        return tuple(one for one in self.addresses if one.address not in taken) or self.addresses

    def shuts_out(self, other: EndReport) -> bool:
        """Whether this node refuses ``other`` as a relayed peer, because it is outside the selected interfaces'
        subnets.
        """
        near = (one.covers(far.address) for one in self.addresses if one.used for far in other.addresses)
        return self.confined and not any(near)

    @classmethod
    def parse(cls, record: object) -> EndReport:
        """Read a report. Raises DecodeError."""
        if not isinstance(record, Mapping):
            raise DecodeError("a report is a JSON object")
        return cls(**{name: read(record[name]) for name, read in _READERS.items() if name in record})


def _plain(value: Any) -> Any:
    if isinstance(value, str):
        return value[:_MAX_TEXT_CHARS]
    if isinstance(value, frozenset):
        return sorted(value)
    if isinstance(value, tuple):
        return [_plain(item) for item in value[:_MAX_LIST_ITEMS]]
    return value


def _text(value: object) -> str:
    if not isinstance(value, str) or len(value) > _MAX_TEXT_CHARS:
        raise DecodeError("a text of a report is missing or too long")
    return value


def _flag(value: object) -> bool:
    if not isinstance(value, bool):
        raise DecodeError("a report contains something else than true or false")
    return value


def _port(value: object) -> int:
    if type(value) is not int or not 0 <= value <= 65535:
        raise DecodeError("a report contains no valid port")
    return value


def _each(read: Callable[[object], Any], value: object) -> tuple[Any, ...]:
    if not isinstance(value, list) or len(value) > _MAX_LIST_ITEMS:
        raise DecodeError("a list of a report is missing or too long")
    return tuple(map(read, value))


def read_texts(value: object) -> tuple[str, ...]:
    """Read a short list of short texts. Raises DecodeError."""
    return _each(_text, value)


def _address(value: Any) -> HostAddress:
    try:
        interface, address, prefix, used = value
        if type(prefix) is not int:
            raise TypeError
        ipaddress.IPv4Network(f"{_text(address)}/{prefix}", strict=False)
    except TypeError, ValueError:
        raise DecodeError("a report contains no valid address") from None
    return HostAddress(_text(interface), address, prefix, _flag(used))


_READERS: Final[dict[str, Callable[[object], Any]]] = {
    **dict.fromkeys(("name", "uuid", "version", "cluster", "security", "send_error", "tcp", "tcp_ipv6"), _text),
    **dict.fromkeys(("port", "tcp_port"), _port),
    **dict.fromkeys(
        ("local", "connected", "port_taken", "hears_itself", "large_sent", "heard_ipv6", "tcp_unsent"), _flag
    ),
    "heard": lambda value: frozenset(read_texts(value)),
    **dict.fromkeys(("links", "tunnels", "joins", "hidden", "sources"), read_texts),
    **dict.fromkeys(("computer", "nat", "abstention"), _text),
    **dict.fromkeys(("forwards", "confined"), _flag),
    "addresses": partial(_each, _address),
}
