"""The part of a message in which a member tells how far its messages reach; see ``PassingOn``.

Earlier versions ignore it. Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

import struct
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.identity import PeerId

__all__ = ["ASKS", "PROMISES", "Reach", "decode_reach", "encode_reach"]

_START: Final = struct.Struct(">IBH")
ASKS, PROMISES = 1, 2
_UUID: Final = 16


class Reach(NamedTuple):
    """``audience`` is a hash of the sender and its partners."""

    audience: int
    asks: bool = False
    """Whether the receiver must answer with its digest, and promise."""
    promises: bool = False
    """Whether the sender will report the next change of its audience."""
    unreached: tuple[PeerId, ...] = ()
    """Members that do not answer the sender. The receiver sends them its digest."""


@lru_cache(maxsize=64)  # each message has this frame, and it rarely changes
def encode_reach(audience: int, asks: bool, promises: bool, unreached: tuple[PeerId, ...]) -> bytes:
    start = _START.pack(audience, asks * ASKS | promises * PROMISES, len(unreached))
    return start + b"".join(peer.octets for peer in unreached)


def decode_reach(frame: bytes) -> Reach | None:
    """Returns None for a truncated frame. Its message is still usable, like one of an earlier version."""
    if len(frame) < _START.size:
        return None
    audience, flags, count = _START.unpack_from(frame)
    end = _START.size + count * _UUID
    if len(frame) < end:
        return None
    unreached = tuple(PeerId.parse(frame[at : at + _UUID]) for at in range(_START.size, end, _UUID))
    return Reach(audience, bool(flags & ASKS), bool(flags & PROMISES), unreached)
