"""The part of a message in which a member describes its set of replication peers; see ``DigestForwarder``.

It is specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

import struct
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.identity import PeerId

__all__ = ["ASKS", "PROMISES", "Reach", "decode_reach", "encode_reach"]

_START: Final = struct.Struct(">IBH")
ASKS, PROMISES = 1, 2
_UUID_BYTES: Final = 16


class Reach(NamedTuple):
    """Describes which members the sender's messages reach. ``audience`` is a hash of the identities of the sender and
    its replication peers."""

    audience: int
    asks: bool = False
    """Whether the receiver must reply with its digest, and promise to announce the next change of its audience."""
    promises: bool = False
    """Whether the sender will report the next change of its audience."""
    unreached: tuple[PeerId, ...] = ()
    """Members that do not respond to the sender. The receiver should send them its digest, so that they can fetch what
    they have missed."""


# Cached, because every message carries this frame and it rarely changes.
@lru_cache(maxsize=64)
def encode_reach(audience: int, asks: bool, promises: bool, unreached: tuple[PeerId, ...]) -> bytes:
    start = _START.pack(audience, asks * ASKS | promises * PROMISES, len(unreached))
    return start + b"".join(peer.octets for peer in unreached)


def decode_reach(frame: bytes) -> Reach | None:
    """Decode a ``Reach``, or return None if it is truncated. The caller can still use the rest of the message."""
    if len(frame) < _START.size:
        return None
    audience, flags, count = _START.unpack_from(frame)
    end = _START.size + count * _UUID_BYTES
    if len(frame) < end:
        return None
    unreached = tuple(PeerId.parse(frame[at : at + _UUID_BYTES]) for at in range(_START.size, end, _UUID_BYTES))
    return Reach(audience, bool(flags & ASKS), bool(flags & PROMISES), unreached)
