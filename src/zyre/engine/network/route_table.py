"""Reads the routes to single hosts and small networks from all routing tables of Linux (rtnetlink(7))."""

from __future__ import annotations

import socket
import struct
from contextlib import closing, suppress
from itertools import islice
from typing import Final, NamedTuple

from zyre.engine.network import netlink

__all__ = ["Route", "narrow_routes"]

#: rtmsg: family, prefix length, protocol, type.
_ROUTE: Final = struct.Struct("=BB3xBxB4x")
_RTM_GETROUTE: Final = 26
_RTN_UNICAST: Final = 1
_RTA_DST, _RTA_OIF, _RTA_MULTIPATH = 1, 4, 9
#: Largest number of routes to read for each address family, because a router can have a million.
_MAX_ROUTES: Final = 4096
#: Routes with a shorter prefix, in bits, are left out.
_MIN_PREFIX_BITS: Final = {socket.AF_INET: 24, socket.AF_INET6: 128}


class Route(NamedTuple):
    """A route from the kernel's tables. ``protocol`` says what installed the route: RTPROT_* in linux/rtnetlink.h."""

    address: str
    prefix: int
    interface: str
    protocol: int


def narrow_routes() -> list[Route]:
    """The routes to single hosts, and to IPv4 networks of up to 256 addresses. Empty if the system cannot tell."""
    routes: list[Route] = []
    for family in _MIN_PREFIX_BITS:
        with suppress(OSError), closing(netlink.dump(_RTM_GETROUTE, _ROUTE.pack(family, 0, 0, 0))) as rows:
            messages = islice(rows, _MAX_ROUTES)
            routes += filter(None, (_decode(message, family) for message in messages))
    return routes


def _decode(message: bytes, wanted: socket.AddressFamily) -> Route | None:
    family, prefix, protocol, kind = _ROUTE.unpack_from(message)
    if family != wanted or kind != _RTN_UNICAST or prefix < _MIN_PREFIX_BITS[wanted]:
        return None
    values = netlink.attributes(message, _ROUTE.size)
    # If the route has several next hops, use the first.
    index = values.get(_RTA_OIF) or values.get(_RTA_MULTIPATH, b"")[4:8]
    try:
        name = socket.if_indextoname(*struct.unpack("=I", index))
    except OSError, struct.error:  # the interface is gone, or the route has none
        return None
    return Route(socket.inet_ntop(family, values[_RTA_DST]), prefix, name, protocol)
