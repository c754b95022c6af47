"""Lists the network interfaces of this computer, and chooses those that a node uses.

Users select interfaces with a list of names, addresses, networks (``192.168.1.0/24``) and patterns (``en*``), separated
by commas. A ``!`` before an entry excludes what the entry matches: ``"eth*, !eth2"``. If all entries exclude, every
other interface is used.
"""

from __future__ import annotations

import errno
import fnmatch
import ipaddress
import re
import socket
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from typing import Final, TypeAlias

from zyre.core.own_addresses import Interface, InterfaceKind, is_link_local, ranked
from zyre.engine.network.address_table import system_addresses
from zyre.engine.network.interface_kinds import (
    bridge_of,
    default_routes,
    has_carrier,
    is_empty_bridge,
    is_internal,
    is_up,
    is_wired,
    kind_of,
)
from zyre.engine.network.routes import own_address_toward
from zyre.errors import InvalidConfig, NetworkError, NoInterface
from zyre.support.environment import from_environment
from zyre.valid_names import check_collection

__all__ = [
    "INTERFACE_VARIABLE",
    "InterfaceChoice",
    "Selection",
    "ChoiceReason",
    "beacon_interfaces",
    "choose_interfaces",
    "choose_within",
    "connected_interfaces",
    "consider_interfaces",
    "has_carrier",
    "is_awaited",
    "is_empty_bridge",
    "is_internal",
    "is_up",
    "list_interfaces",
    "selected",
    "selection_words",
    "selects_loopback",
    "with_cable",
    "without_carrier",
]

#: Environment variable with the interfaces to use, like ZSYS_INTERFACE of CZMQ. It applies to nodes for which the
#: program selects no interfaces.
INTERFACE_VARIABLE: Final = "ZYRE_INTERFACE"

_ANY: Final = "*"
#: Selects loopback on every system. macOS calls it lo0, and Windows "Loopback Pseudo-Interface 1".
_LOOPBACK: Final = "lo"
#: Interfaces of macOS that have link-local IPv6 addresses, but don't lead to a LAN: loopback, AirDrop, tunnels and
#: internal devices.
_APPLE_ONLY: Final = re.compile(r"(lo|awdl|llw|utun|anpi)\d+")
#: Longest network prefix, in bits, with which an interface has a broadcast address. Networks of one or two addresses
#: have none.
_MAX_BROADCAST_PREFIX_BITS: Final = 30
#: Largest number of IPv6 interfaces that a node uses if the user selects none. Each interface takes a file descriptor,
#: and a computer with many containers may have hundreds of them. The computer's own interfaces are rarely left out,
#: because the system lists them first.
_MAX_IPV6_INTERFACES: Final = 32
#: An address for finding out which interface has the default route. It is reserved for documentation (RFC 5737), so no
#: other route leads to it. Nothing is sent to it.
_FAR_AWAY: Final = "203.0.113.1"

#: Names that operating systems and VPNs usually give to interfaces, such as eth0, enp3s0, wlan0, wg0 or en0.
_USUAL_NAME: Final = (
    r"(eth|wlan|wwan|usb|ppp|tun|tap|utun|wg|tailscale|br|virbr|docker|bond|team|bat|can|ib|en|wl|ww)\d+([.:]\d+)?"
    r"|(en|wl|ww|ib|sl)[bcdopsuvx]\w+|zt\w+|(br|wg)-[\w-]+|(Ethernet|Wi-Fi)( \d+)?"
)

#: The interfaces that a program selects, as one text or several. None means the value of ZYRE_INTERFACE.
Selection: TypeAlias = str | Iterable[str] | None


class ChoiceReason(StrEnum):
    """Why an interface is used or not. Programs may rely on these values."""

    USED = "used"
    CHOSEN = "chosen"
    """The interface is used because the user has selected it."""
    DOWN = "down"
    """The interface is switched off."""
    NO_BROADCAST = "no-broadcast"
    """The interface is a point-to-point link or a tunnel, and has no broadcast address. So it is used for connections,
    but not for discovery by broadcast, unless the user has selected it.
    """
    NOT_CHOSEN = "not-chosen"
    """The interface is not among the interfaces that the user has selected."""
    EXCLUDED = "excluded"
    """The user has excluded the interface."""


@dataclass(frozen=True, slots=True)
class InterfaceChoice:
    """An address of a network interface, and the reason why it is used for discovery by broadcast, or is not used."""

    interface: Interface
    why: ChoiceReason

    @property
    def is_used(self) -> bool:
        """Whether the node sends broadcasts (beacons) from this address."""
        return self.why in (ChoiceReason.USED, ChoiceReason.CHOSEN)


def list_interfaces() -> tuple[Interface, ...]:
    """Return the IPv4 addresses and the link-local IPv6 addresses of all interfaces. The address that other
    computers most likely reach comes first.

    Raises NetworkError if the system does not list its interfaces.
    """
    try:
        addresses = system_addresses()
    except OSError as error:
        raise NetworkError(_why_unlisted(error)) from error
    # Cache the result, so that a bridge is examined once, and not again for each of the hundreds of containers that may
    # be attached to it.
    kinds = cache(kind_of)
    found = (_interface(name, ip, prefix, kinds(bridge_of(name), make)) for name, ip, prefix, make in addresses)
    return ranked(_by_default_route([interface for interface in found if interface is not None]))


def _by_default_route(found: list[Interface]) -> list[Interface]:
    """Sort addresses: first those with a default route, in the order in which the system prefers these routes."""
    if sum(not one.is_ipv6 and not one.is_loopback for one in found) < 2:
        return found
    routes = default_routes()
    outward = "" if routes else own_address_toward(_FAR_AWAY)

    def place(one: Interface) -> tuple[int, bool, bool]:
        for number, route in enumerate(routes):
            if route.interface == one.name.partition(":")[0]:
                return number, ipaddress.ip_address(route.gateway) not in one.network, one.broadcast is None
        return len(routes), one.address != outward, one.broadcast is None

    return sorted(found, key=place)


def _why_unlisted(error: OSError) -> str:
    why = f"the system does not list its network interfaces: {error.strerror or error}"
    if error.errno not in (errno.EAFNOSUPPORT, errno.EPERM, errno.EACCES):
        return why
    # Do not continue without the list of interfaces: libzmq needs it, too, and aborts the process if it cannot get it.
    return (
        f"{why}. On Linux that takes a socket of the family AF_NETLINK: allow it in the sandbox, for instance by "
        "'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK' in a systemd unit"
    )


def _interface(name: str, address: str, prefix: int, kind: InterfaceKind = "lan") -> Interface | None:
    if ":" in address:
        # sockets of Windows do not accept addresses with an interface name
        usable = is_link_local(address) and sys.platform != "win32" and not _APPLE_ONLY.fullmatch(name)
        return Interface(name, f"{address}%{name}", prefix, None, kind) if usable else None
    broadcast = None
    if prefix <= _MAX_BROADCAST_PREFIX_BITS:
        network = ipaddress.IPv4Network(f"{address}/{prefix}", strict=False)
        broadcast = str(network.broadcast_address)
    return Interface(name, address, prefix, broadcast, kind)


def without_carrier(interfaces: Iterable[Interface]) -> frozenset[str]:
    """The names of interfaces that are not connected to a cable or a wireless network."""
    return frozenset(name for name in {interface.name for interface in interfaces} if not has_carrier(name))


def with_cable(interfaces: Iterable[Interface]) -> frozenset[str]:
    """Return the names of the interfaces that are known to be wired. On Windows, we can only go by the name
    "Ethernet".
    """
    names = {one.name for one in interfaces if one.kind == "lan" and not one.is_loopback}
    return frozenset(name for name in names if name.startswith("Ethernet") or is_wired(name))


def selection_words(wanted: Selection) -> tuple[str, ...]:
    """Return the entries of the list of interfaces in ``wanted``, or in ZYRE_INTERFACE if ``wanted`` is None. An empty
    result means all interfaces. Raises InvalidConfig.
    """
    if wanted is None:
        wanted = from_environment(INTERFACE_VARIABLE) or ()
    texts = (wanted,) if isinstance(wanted, str) else check_collection("interface", wanted)
    for text in texts:
        if not isinstance(text, str):
            raise InvalidConfig(f"an interface is named by text such as 'eth0' or '!docker*', not {text!r}")
    words = tuple(word.strip() for text in texts for word in text.split(",") if word.strip())
    if words == (_ANY,):
        return ()
    for word in words:
        if not word.removeprefix("!").strip():
            raise InvalidConfig(f"{wanted!r} excludes nothing: say what, as in '!docker*'")
    return words


def _matches(word: str, interface: Interface) -> bool:
    if word in (interface.name, interface.address, interface.address.partition("%")[0]):
        return True
    if word == _LOOPBACK:
        return interface.is_loopback
    if "/" in word:
        try:
            return ipaddress.ip_address(interface.address) in ipaddress.ip_network(word, strict=False)
        except ValueError:
            return False
    return fnmatch.fnmatchcase(interface.name, word)


def is_awaited(wanted: Selection) -> bool:
    """Whether interfaces that match ``wanted`` may appear later, although none exists now: a Wi-Fi adapter, a VPN, or
    an address from DHCP.

    If the result is False, the name is probably misspelt.
    """
    words = selection_words(wanted)
    chosen = [word for word in words if not word.startswith("!")]
    return bool(words) and (not chosen or any(map(_may_come, chosen)))


def _may_come(word: str) -> bool:
    if word == _LOOPBACK or any(character in word for character in "*?[") or re.fullmatch(_USUAL_NAME, word):
        return True
    try:
        ipaddress.ip_network(word, strict=False)
    except ValueError:
        try:  # the interface may exist, but have no address yet
            return any(word == name for _, name in socket.if_nameindex())
        except OSError:  # Android does not let apps list the interfaces in this way
            return False
    return True


def consider_interfaces(
    wanted: Selection = None,
    available: Iterable[Interface] | None = None,
    up: Callable[[str], bool] = is_up,
) -> tuple[InterfaceChoice, ...]:
    """Decide for each address of this computer whether a node uses it, and why. Raises InvalidConfig.

    ``wanted`` are the interfaces that the user selects, and ``available`` are the interfaces of this computer. ``up``
    tells whether an interface is switched on.
    """
    words = selection_words(wanted)
    chosen = [word for word in words if not word.startswith("!")]
    excluded = [word[1:].strip() for word in words if word.startswith("!")]

    def why(interface: Interface) -> ChoiceReason:
        if any(_matches(word, interface) for word in excluded):
            return ChoiceReason.EXCLUDED
        if chosen and not any(_matches(word, interface) for word in chosen):
            return ChoiceReason.NOT_CHOSEN
        if not up(interface.name):
            return ChoiceReason.DOWN
        if chosen:
            return ChoiceReason.CHOSEN
        return ChoiceReason.USED if interface.broadcast or interface.is_ipv6 else ChoiceReason.NO_BROADCAST

    everything = list_interfaces() if available is None else available
    return tuple(InterfaceChoice(interface, why(interface)) for interface in everything)


def selected(wanted: Selection, available: Iterable[Interface]) -> tuple[Interface, ...]:
    """Return those of the ``available`` interfaces that the user permits. Raises InvalidConfig."""
    unwanted = (ChoiceReason.EXCLUDED, ChoiceReason.NOT_CHOSEN)
    considered = consider_interfaces(wanted, available, lambda name: True)
    return tuple(one.interface for one in considered if one.why not in unwanted)


def connected_interfaces(wanted: Selection) -> tuple[Interface, ...]:
    """Return the IPv4 addresses at which this computer can be reached now, the best one first.

    Addresses change, so a caller that displays one should call this again from time to time. Raises NetworkError,
    InvalidConfig.
    """
    return selected(wanted, (one for one in list_interfaces() if not one.is_ipv6 and has_carrier(one.name)))


def selects_loopback(wanted: Selection) -> bool:
    """Whether the user has selected nothing but loopback. Raises NetworkError, InvalidConfig."""
    chosen = [word for word in selection_words(wanted) if not word.startswith("!")]
    if not chosen or _ANY in chosen:
        return False
    present = [one for one in list_interfaces() if not one.is_ipv6]
    matches = [[one for one in present if _matches(word, one)] for word in chosen]
    return all(found and all(one.is_loopback for one in found) for found in matches)


def choose_within(scope: str, wanted: Selection) -> tuple[tuple[Interface, ...], bool]:
    """Choose the interfaces of a node. If its scope is "host", use only loopback.

    Returns the interfaces, and whether the user or the scope has restricted them. Raises NoInterface, NetworkError,
    InvalidConfig.
    """
    interfaces, restricted = choose_interfaces(wanted)
    if not restricted:
        too_many = [interface for interface in interfaces if interface.is_ipv6][_MAX_IPV6_INTERFACES:]
        interfaces = tuple(interface for interface in interfaces if interface not in too_many)
    if scope != "host":
        return interfaces, restricted
    here = tuple(interface for interface in interfaces if interface.is_loopback)
    if not here:
        raise NoInterface("loopback", tuple(interface.name for interface in interfaces))
    return here, True


def beacon_interfaces(interfaces: Iterable[Interface], wanted: Selection) -> tuple[Interface, ...]:
    """Choose the interfaces on which a node sends broadcasts (beacons): all interfaces of the node if the user has
    selected them by name, otherwise only those that can broadcast.
    """
    are_named = any(not word.startswith("!") for word in selection_words(wanted))
    return tuple(one for one in interfaces if are_named or one.broadcast or one.is_ipv6)


def choose_interfaces(
    wanted: Selection, available: Iterable[Interface] | None = None, up: Callable[[str], bool] = is_up
) -> tuple[tuple[Interface, ...], bool]:
    """Choose the interfaces of a node. Returns these interfaces, and whether the user has restricted them.

    Args:
        wanted: the interfaces that the user selects. None means the value of ZYRE_INTERFACE; without this variable,
            every interface is used, including loopback. ``"*"`` ignores the variable.
        available: the interfaces to choose from; by default, all interfaces of this computer.
        up: tells whether an interface is switched on.

    Raises:
        NoInterface: if no interface matches.
        NetworkError: if the system does not list its interfaces.
        InvalidConfig: if ``wanted`` has a syntax error.
    """
    considered = consider_interfaces(wanted, available, up)
    words = selection_words(wanted)
    used = tuple(one.interface for one in considered if one.is_used or one.why is ChoiceReason.NO_BROADCAST)
    if not used:
        names = dict.fromkeys(f"{one.interface.name} ({one.interface.address})" for one in considered)
        raise NoInterface(", ".join(words) or None, tuple(names))
    return used, bool(words)
