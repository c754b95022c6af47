"""The UDP beacon with which nodes find each other: 22 bytes (36/ZRE), or 54 with a CURVE public key (43/ZRE).

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from zyre.errors import DecodeError

__all__ = ["MAX_SIZE", "STARTS", "Beacon", "decode_beacon", "encode_beacon"]

_BEACON = struct.Struct(">4s16sH")
_PLAIN: Final = b"ZRE\x01"
_SECURE: Final = b"ZRE\x03"
_KEY_SIZE: Final = 32
_SIZE: Final = _BEACON.size

STARTS: Final = (_PLAIN, _SECURE)
#: Size of the longest beacon in bytes. Sockets read one byte more, to notice datagrams that are too long.
MAX_SIZE: Final = _SIZE + _KEY_SIZE


@dataclass(frozen=True, slots=True)
class Beacon:
    """The content of a beacon. The node listens on the TCP ``port`` at the datagram's source address. ``uuid`` has 16
    bytes. A node with a ``key`` accepts only connections with CURVE encryption."""

    uuid: bytes
    port: int
    key: bytes | None = None


def encode_beacon(beacon: Beacon) -> bytes:
    if beacon.key is None:
        return _BEACON.pack(_PLAIN, beacon.uuid, beacon.port)
    return _BEACON.pack(_SECURE, beacon.uuid, beacon.port) + beacon.key


def decode_beacon(data: bytes) -> Beacon:
    """Decode a datagram. Raises DecodeError.

    A version-1 beacon with 54 bytes is accepted, as in libzyre; the additional bytes are ignored. A version-3 beacon
    with an all-zero key is refused, because 43/ZRE requires a valid key.
    """
    size = len(data)
    if size not in (_SIZE, MAX_SIZE):
        raise DecodeError("beacon has an unknown size")
    start, uuid, port = _BEACON.unpack_from(data)
    if start == _PLAIN:
        return Beacon(uuid, port)
    if start != _SECURE or size != MAX_SIZE:
        raise DecodeError("beacon has an unknown version")
    key = data[_SIZE:]
    if not any(key):
        raise DecodeError("beacon has an all-zero key")
    return Beacon(uuid, port, key)
