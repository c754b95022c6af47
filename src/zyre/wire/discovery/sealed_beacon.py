"""The UDP beacon of a cluster with a secret or a certificate authority: a beacon of 43/ZRE with a timestamp, the
sender's addresses, and a proof that it belongs to the cluster.

Other implementations ignore these datagrams, because they do not start with "ZRE". (zeromq-pyre crashes on a 43/ZRE
beacon, which has 54 bytes.)

Specified in docs/reference/protocol/wire-security.md.
"""

from __future__ import annotations

import ipaddress
import struct
from collections.abc import Iterable
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.errors import DecodeError

__all__ = [
    "MAX_SEALED",
    "MAX_SIGNED",
    "PROOF_SIZE",
    "SEALED_START",
    "SIGNED_PROOF_SIZE",
    "Sealed",
    "decode_sealed",
    "encode_unsealed",
    "sealed_time",
    "sealed_uuid",
]

SEALED_START: Final = b"ZYR\x01"
PROOF_SIZE: Final = 32
SIGNED_PROOF_SIZE: Final = 176 + 64

_START_SIZE: Final = len(SEALED_START)
_BODY_SIZE: Final = 50
_UUID_SIZE: Final = 16
_ABOUT: Final = struct.Struct(">QB")
_FIXED: Final = _START_SIZE + _BODY_SIZE + _ABOUT.size
#: Maximum number of addresses that a beacon lists. If a node has more addresses, peers refuse the beacons that it sends
#: from the unlisted ones.
_MAX_ADDRESSES: Final = 32
_SIZES: Final = (4, 16)

_MAX_UNSEALED_BYTES: Final = _FIXED + _MAX_ADDRESSES * (1 + max(_SIZES))

#: Maximum size in bytes of a beacon with a proof. The proof is a keyed hash (``MAX_SEALED``) or a signature
#: (``MAX_SIGNED``).
MAX_SEALED: Final = _MAX_UNSEALED_BYTES + PROOF_SIZE
MAX_SIGNED: Final = _MAX_UNSEALED_BYTES + SIGNED_PROOF_SIZE


class Sealed(NamedTuple):
    """A decoded beacon from a secured cluster. Its proof (an HMAC or a signature) has not been verified yet.

    ``body`` is a 43/ZRE beacon without its first four bytes, and ``proven`` is the part of the datagram that ``proof``
    covers.
    """

    body: bytes
    milliseconds: int
    addresses: frozenset[bytes]
    proven: bytes
    proof: bytes


def encode_unsealed(body: bytes, milliseconds: int, addresses: Iterable[str]) -> bytes:
    """Encode a beacon to which the caller must append the proof."""
    packed = [ipaddress.ip_address(address.partition("%")[0]).packed for address in addresses][:_MAX_ADDRESSES]
    listed = b"".join(bytes((len(address),)) + address for address in packed)
    return SEALED_START + body + _ABOUT.pack(milliseconds, len(packed)) + listed


@lru_cache(maxsize=256)  # all nodes of a process get the same datagrams
def decode_sealed(data: bytes) -> Sealed:
    """Decode a datagram without verifying the proof in it. Raises DecodeError."""
    if len(data) < _FIXED + PROOF_SIZE or not data.startswith(SEALED_START):
        raise DecodeError("a sealed beacon is too short")
    milliseconds, count = _ABOUT.unpack_from(data, _START_SIZE + _BODY_SIZE)
    if count > _MAX_ADDRESSES:
        raise DecodeError("a sealed beacon has too many addresses")
    position = _FIXED
    addresses = set()
    for _ in range(count):
        size = data[position]
        if size not in _SIZES or position + 1 + size > len(data) - PROOF_SIZE:
            raise DecodeError("a sealed beacon has an invalid address")
        addresses.add(data[position + 1 : position + 1 + size])
        position += 1 + size
    if len(data) - position not in (PROOF_SIZE, SIGNED_PROOF_SIZE):
        raise DecodeError("a sealed beacon has an unknown size")
    body = data[_START_SIZE : _START_SIZE + _BODY_SIZE]
    return Sealed(body, milliseconds, frozenset(addresses), data[:position], data[position:])


def sealed_time(data: bytes) -> int:
    """Return the timestamp of a sealed beacon in milliseconds since 1970, without verifying the beacon. Returns 0 for
    any other datagram.
    """
    if len(data) < _FIXED or not data.startswith(SEALED_START):
        return 0
    milliseconds: int = _ABOUT.unpack_from(data, _START_SIZE + _BODY_SIZE)[0]
    return milliseconds


def sealed_uuid(data: bytes) -> bytes | None:
    """Return the sender's UUID from a sealed beacon, without verifying the beacon. Returns None for any other datagram.
    ``data`` need only contain the start of the datagram.
    """
    uuid = data[_START_SIZE : _START_SIZE + _UUID_SIZE]
    return uuid if data.startswith(SEALED_START) and len(uuid) == _UUID_SIZE else None
