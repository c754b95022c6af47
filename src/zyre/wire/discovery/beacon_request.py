"""A datagram that asks a node for its beacon. A node behind a NAT uses it to learn the TCP port and the key of a node
outside.

The request has the format of a goodbye beacon (port 0) from a node that does not exist, so other implementations
ignore it. It is exactly as long as the beacon that is sent in reply.

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

from ipaddress import IPv4Address
from typing import Final

from zyre.wire.discovery.envelope import open_envelope

__all__ = ["encode_request", "is_request", "read_request"]

_MARK: Final = b"ZYB?"
#: Positions of the UUID, of the port, and of the rest of a beacon, with or without a proof.
_UUID, _PORT, _REST = 4, 20, 22
_NO_PORT: Final = bytes(2)


def encode_request(beacon: bytes, source: str, target: str) -> bytes:
    """Build a request from this node's own ``beacon``. The IPv4 addresses ``source`` and ``target`` are encoded in the
    UUID field.
    """
    envelope, plain = open_envelope(beacon)
    uuid = _MARK + IPv4Address(source).packed + IPv4Address(target).packed + plain[_UUID : _UUID + 4]
    return envelope + plain[:_UUID] + uuid + _NO_PORT + plain[_REST:]


def is_request(data: bytes) -> bool:
    if _MARK not in data:  # nearly all datagrams end here
        return False
    plain = open_envelope(data)[1]
    return plain.startswith(_MARK, _UUID) and plain[_PORT:_REST] == _NO_PORT


def read_request(request: bytes, beacon: bytes) -> tuple[str, str] | None:
    """Return the source and target addresses in a request. Returns None if the request is from another cluster, as seen
    by comparing it with this node's own ``beacon``.
    """
    start = len(open_envelope(beacon)[0]) + _UUID
    if len(request) != len(beacon) or request[:start] != beacon[:start]:
        return None
    return str(IPv4Address(request[start + 4 : start + 8])), str(IPv4Address(request[start + 8 : start + 12]))
