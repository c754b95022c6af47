"""Asks the operating system where an interface leads: to a LAN, into a VPN, or only to containers."""

from __future__ import annotations

import os
import re
import socket
import struct
import sys
from array import array
from itertools import islice
from typing import Final, NamedTuple

from zyre.core.own_addresses import InterfaceKind

__all__ = [
    "DefaultRoute",
    "bridge_of",
    "default_routes",
    "has_carrier",
    "is_empty_bridge",
    "is_internal",
    "is_up",
    "is_wired",
    "kind_of",
]

#: Folder in which Linux describes each interface, and the file with its IPv4 routes.
_SYSTEM: Final = "/sys/class/net"
_ROUTES: Final = "/proc/net/route"
#: Largest number of routes to read. Default routes are among the first, and a router can have a million others.
_MAX_ROUTES: Final = 64
#: The ``ioctl`` request that reads the flags of an interface (sockios.h), and some of these flags (if.h).
_SIOCGIFFLAGS: Final = 0xC0206911 if sys.platform == "darwin" else 0x8913
_IFF_UP: Final = 1
_IFF_POINTOPOINT: Final = 0x10
_IFF_RUNNING: Final = 0x40
#: The ``ioctl`` request and the ethtool command that describe a driver, and the size of the result in bytes
#: (linux/ethtool.h).
_SIOCETHTOOL: Final = 0x8946
_ETHTOOL_GDRVINFO: Final = 3
_DRIVER_INFO_SIZE: Final = 196
#: The ``ioctl`` request that reads the hardware address of an interface, and the address type that both Ethernet and
#: Wi-Fi report (if_arp.h).
_SIOCGIFHWADDR: Final = 0x8927
_ARPHRD_ETHER: Final = 1

#: Drivers of modems, and of phones that share their mobile data by USB. They look like Ethernet.
_MOBILE_DRIVERS: Final = frozenset({"ipheth", "rndis_host", "cdc_mbim", "qmi_wwan", "huawei_cdc_ncm"})
#: Drivers of tunnels that look like Ethernet. "tun" also drives the tap devices of ZeroTier and OpenVPN.
_TUNNEL_DRIVERS: Final = frozenset({"tun", "wireguard", "vxlan", "geneve", "gretap"})
# Patterns that recognize the interfaces of VPNs and of containers, in lower case. The first line of each pattern
# matches interface names on Linux and macOS, and the second line matches adapter descriptions on Windows.
_VPN_NAME: Final = re.compile(
    r"^((u?tun|tap|wg|ipsec|ppp|feth|ham|nebula)\d|wg-|zt)"
    r"|vpn|wireguard|wintun|tailscale|zerotier|tap-win|hamachi|nordlynx|anyconnect|pangp|fortinet|cloudflare ?warp"
)
_CONTAINERS_NAME: Final = re.compile(
    r"^(docker|podman|virbr|lx[cd]br|incusbr|cni|flannel|cilium_|kube-|vboxnet|vmnet|vnic|bridge1\d\d|br-[\da-f]{12})"
    r"|vethernet \((wsl|default switch|nat|docker)|virtualbox host-only|vmware virtual ethernet"
)


class DefaultRoute(NamedTuple):
    """A route for all addresses that have no route of their own."""

    metric: int
    interface: str
    gateway: str


def default_routes() -> list[DefaultRoute]:
    """The default routes for IPv4, the preferred one first. Empty if the system cannot tell."""
    try:
        with open(_ROUTES, errors="surrogateescape") as table:
            rows = [line.split() for line in islice(table, 1, _MAX_ROUTES)]
    except OSError:
        return []
    return sorted(
        DefaultRoute(int(metric), name, socket.inet_ntoa(struct.pack("=I", int(gateway, 16))))
        for name, _target, gateway, _flags, _users, _uses, metric, mask, *_ in rows
        if mask == "00000000"
    )


def kind_of(name: str, description: str = "") -> InterfaceKind:
    """Classify an interface as "lan", "vpn" or "containers". ``description`` is the adapter's product name on
    Windows.
    """
    words = f"{name} {description}".lower()
    name = name.partition(":")[0]  # eth0:1 is a second address of eth0
    if is_internal(name) or (_CONTAINERS_NAME.search(words) and not _has_default_route(name)):
        return "containers"
    if _VPN_NAME.search(words) or _flags(name) & _IFF_POINTOPOINT or _driver(name) in _TUNNEL_DRIVERS:
        return "vpn"
    return "lan"


def _has_default_route(name: str) -> bool:
    return any(route.interface == name for route in default_routes())


def is_up(name: str) -> bool:
    """Whether an interface is switched on. True if the system cannot tell."""
    return bool(_flags(name) & _IFF_UP)


def has_carrier(name: str) -> bool:
    """Whether an interface is connected to a cable or a wireless network. True if the system cannot tell."""
    return bool(_flags(name) & _IFF_RUNNING)


def is_wired(name: str) -> bool:
    """Whether an interface is wired Ethernet and leads to a LAN. Always False on systems other than Linux."""
    address = _ioctl(_SIOCGIFHWADDR, name) if sys.platform == "linux" else b""
    is_ethernet = bool(address) and struct.unpack_from("=16xH", address)[0] == _ARPHRD_ETHER
    is_radio = name.startswith(("wl", "ww", "bnep")) or os.path.exists(f"{_SYSTEM}/{name}/phy80211")
    return is_ethernet and not is_radio and _driver(name) not in _MOBILE_DRIVERS and kind_of(name) == "lan"


def is_empty_bridge(name: str) -> bool:
    """Whether an interface is a virtual switch to which nothing is connected, such as docker0 without containers. It
    has no carrier, and leads nowhere. False if the system cannot tell.
    """
    try:
        return not os.listdir(f"{_SYSTEM}/{name}/brif")
    except OSError:
        return False


def bridge_of(name: str) -> str:
    """The virtual switch to which an interface belongs, or else the interface itself."""
    try:
        return os.path.basename(os.readlink(f"{_SYSTEM}/{name}/brport/bridge"))
    except OSError:
        return name


def is_internal(name: str) -> bool:
    """Whether an interface leads only to containers and virtual machines of this computer: it is a virtual switch such
    as docker0, or belongs to one. False if the system cannot tell.
    """
    name = bridge_of(name)
    try:
        parts = [part for port in os.listdir(f"{_SYSTEM}/{name}/brif") for part in os.listdir(f"{_SYSTEM}/{port}")]
    except OSError:
        return False
    # A bridge isn't internal if one of its ports leads to other computers. In sysfs, such a port has an entry "device"
    # if it is hardware, or "lower_*" if it is stacked on another interface, as a VLAN is.
    return not _has_default_route(name) and not any(part == "device" or part.startswith("lower_") for part in parts)


def _flags(name: str) -> int:
    answer = _ioctl(_SIOCGIFFLAGS, name)
    return int(struct.unpack_from("=16xH", answer)[0]) if answer else _IFF_UP | _IFF_RUNNING


def _driver(name: str) -> str:
    """The name of the driver of an interface. Empty if the system cannot tell."""
    info = array("B", struct.pack("=I", _ETHTOOL_GDRVINFO).ljust(_DRIVER_INFO_SIZE, b"\0"))
    if sys.platform == "linux":
        _ioctl(_SIOCETHTOOL, name, info.buffer_info()[0])
    return info.tobytes()[4:].partition(b"\0")[0].decode("ascii", "replace")


def _ioctl(request: int, name: str, pointer: int = 0) -> bytes:
    """Run an ``ioctl`` on an interface, and return the result. Empty if the request or the interface is unknown."""
    try:
        import fcntl

        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
            return fcntl.ioctl(any_socket, request, struct.pack("16sP16x", os.fsencode(name)[:15], pointer))
    except ImportError, OSError:
        return b""
