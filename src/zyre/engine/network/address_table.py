"""Asks the system for the IP addresses of its interfaces.

On Linux, this module uses netlink. Other systems use the library ``ifaddr``, which we avoid on Linux because importing
it runs ``ldconfig``, and would make a node's start a tenth slower.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
import sys
from typing import Final, NamedTuple

from zyre.engine.network import netlink

__all__ = ["Address", "system_addresses"]

#: ifaddrmsg: family, prefix length, index of the interface.
_ADDRESS: Final = struct.Struct("=BB2xI")
_RTM_GETADDR: Final = 22
_ALL_FAMILIES: Final = 0
_IFA_ADDRESS, _IFA_LOCAL, _IFA_LABEL = 1, 2, 3


class Address(NamedTuple):
    interface: str
    """The name by which users know the interface."""
    address: str
    prefix: int
    description: str = ""
    """The make of the adapter, on Windows."""


def system_addresses() -> list[Address]:
    """Return the addresses of all interfaces, grouped by interface. Raises OSError."""
    return _from_kernel() if sys.platform == "linux" and hasattr(socket, "AF_NETLINK") else _from_ifaddr()


def _from_kernel() -> list[Address]:
    # Read the whole reply first, so that the netlink socket is closed before we decode it. Decoding looks up interface
    # names, which takes a file descriptor, and the process may have only one left.
    rows = list(netlink.dump(_RTM_GETADDR, _ADDRESS.pack(_ALL_FAMILIES, 0, 0)))
    by_interface: dict[str, list[Address]] = {}
    for found in filter(None, map(_decode, rows)):
        by_interface.setdefault(found.interface, []).append(found)
    return [found for addresses in by_interface.values() for found in addresses]


def _decode(row: bytes) -> Address | None:
    family, prefix, index = _ADDRESS.unpack_from(row)
    values = netlink.attributes(row, _ADDRESS.size)
    # On a point-to-point link, IFA_ADDRESS is the address of the remote end.
    packed = values.get(_IFA_LOCAL) or values.get(_IFA_ADDRESS)
    if family not in (socket.AF_INET, socket.AF_INET6) or not packed:
        return None
    try:
        name = os.fsdecode(values.get(_IFA_LABEL, b"").partition(b"\0")[0]) or socket.if_indextoname(index)
    except OSError as error:
        if error.errno in (errno.ENXIO, errno.ENODEV):  # the interface has just gone
            return None
        raise
    return Address(name, socket.inet_ntop(family, packed), prefix)


def _from_ifaddr() -> list[Address]:
    import ifaddr

    is_windows = sys.platform == "win32"  # on Windows, ``adapter.name`` is a GUID
    return [
        Address(
            str(ip.nice_name if is_windows else adapter.name),
            ip.ip if isinstance(ip.ip, str) else ip.ip[0],
            ip.network_prefix,
            adapter.nice_name if is_windows else "",
        )
        for adapter in ifaddr.get_adapters()
        for ip in adapter.ips
    ]


if sys.platform != "linux":
    import ifaddr  # noqa: F401 - now, because a node holds its lock while it lists the addresses
