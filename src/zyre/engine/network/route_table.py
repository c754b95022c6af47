"""Reads the routes to single hosts and small networks from all routing tables of Linux (rtnetlink(7))."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from zyre.support.light.tuples import NamedTuple

__all__ = ["Route", "narrow_routes"]

#: nlmsghdr: length, type, flags. rtmsg: family, prefix length, protocol, type. rtattr: length, type.
_HEADER: Final = struct.Struct("=IHH8x")
_ROUTE: Final = struct.Struct("=BB3xBxB4x")
_ATTRIBUTE: Final = struct.Struct("=HH")
_RTM_NEWROUTE, _RTM_GETROUTE = 24, 26
_REQUEST_DUMP: Final = 0x301
_RTN_UNICAST: Final = 1
_RTA_DST, _RTA_OIF, _RTA_MULTIPATH = 1, 4, 9
_READ: Final = 65536
#: Largest number of routes to read for each address family, because a router can have a million.
_MOST_ROUTES: Final = 4096
#: Routes with a shorter prefix, in bits, are left out.
_SHORTEST_PREFIX: Final = {socket.AF_INET: 24, socket.AF_INET6: 128}


class Route(NamedTuple):
    """``protocol`` is the number of the program that has made the route: RTPROT_* in linux/rtnetlink.h."""

    address: str
    prefix: int
    interface: str
    protocol: int


def narrow_routes() -> list[Route]:
    """The routes to single hosts, and to IPv4 networks of up to 256 addresses. Empty if the system cannot tell."""
    routes: list[Route] = []
    if hasattr(socket, "AF_NETLINK"):
        for family in _SHORTEST_PREFIX:
            with suppress(OSError), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
                messages = islice(_dump(kernel, family), _MOST_ROUTES)
                routes += filter(None, (_decode(message, family) for message in messages))
    return routes


def _dump(kernel: socket.socket, family: int) -> Iterator[bytes]:
    kernel.setblocking(False)  # the kernel makes each part of its answer within the call before
    kernel.send(_HEADER.pack(_HEADER.size + _ROUTE.size, _RTM_GETROUTE, _REQUEST_DUMP) + _ROUTE.pack(family, 0, 0, 0))
    while data := kernel.recv(_READ):
        position = 0
        while position < len(data):
            length, kind, _ = _HEADER.unpack_from(data, position)
            if kind != _RTM_NEWROUTE:
                return
            yield data[position + _HEADER.size : position + length]
            position += _aligned(length)


def _decode(message: bytes, wanted: socket.AddressFamily) -> Route | None:
    family, prefix, protocol, kind = _ROUTE.unpack_from(message)
    if family != wanted or kind != _RTN_UNICAST or prefix < _SHORTEST_PREFIX[wanted]:
        return None
    values = dict(_attributes(message))
    index = values.get(_RTA_OIF) or values.get(_RTA_MULTIPATH, b"")[4:8]  # of several next hops, the first
    try:
        name = socket.if_indextoname(*struct.unpack("=I", index))
    except (OSError, struct.error):  # the interface is gone, or the route has none
        return None
    return Route(socket.inet_ntop(family, values[_RTA_DST]), prefix, name, protocol)


def _attributes(message: bytes) -> Iterator[tuple[int, bytes]]:
    position = _ROUTE.size
    while position < len(message):
        length, kind = _ATTRIBUTE.unpack_from(message, position)
        yield kind, message[position + _ATTRIBUTE.size : position + length]
        position += _aligned(length)


def _aligned(length: int) -> int:
    return (length + 3) & ~3
