"""Messages that open and acknowledge streams of reliable messages (extension ``reliable``). BATCH has the contents.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "ACK",
    "ANSWER",
    "INITIAL_CREDIT_MESSAGES",
    "INITIAL_CREDIT_BYTES",
    "GAP",
    "LAST",
    "OPEN",
    "Ack",
    "decode_ack",
    "decode_open",
    "encode_ack",
    "encode_open",
]

OPEN: Final = 65
ACK: Final = 66

#: Flags of ACK. ANSWER means that it is the reply to an OPEN, with which the sender asks what has arrived. GAP means
#: that some messages before the last received one are missing. LAST means that the receiver is about to stop and
#: accepts no more messages.
ANSWER: Final = 1
GAP: Final = 2
LAST: Final = 4

#: The initial credit: how many messages and bytes a sender may send before it gets the first ACK.
INITIAL_CREDIT_MESSAGES: Final = 64
INITIAL_CREDIT_BYTES: Final = 65536

#: Largest message number and byte count that an OPEN may contain. Both counters grow with every message and must fit
#: into 64 bits, so a stream must not start near that limit.
_MAX_INITIAL_COUNT: Final = 1 << 62

_OPEN: Final = struct.Struct(">QQQ")
_ACK: Final = struct.Struct(">BQQQQQ")


class Ack(NamedTuple):
    """Tells the sender which messages of a stream have arrived, and how many more the receiver accepts."""

    flags: int
    stream: int
    life: int
    expected: int
    allowed: int
    octets: int


def encode_open(stream: int, base: int, acked_bytes: int) -> bytes:
    return _OPEN.pack(stream, base, acked_bytes)


def decode_open(frame: bytes) -> tuple[int, int, int]:
    """Stream number, first message number and number of acknowledged bytes in an OPEN frame. Raises DecodeError."""
    if len(frame) != HEADER_SIZE + _OPEN.size:
        raise DecodeError("OPEN has the wrong length")
    stream, base, octets = _OPEN.unpack_from(frame, HEADER_SIZE)
    if base > _MAX_INITIAL_COUNT or octets > _MAX_INITIAL_COUNT:
        raise DecodeError("OPEN has an invalid message number or size")
    return stream, base, octets


def encode_ack(ack: Ack) -> bytes:
    return _ACK.pack(*ack)


def decode_ack(frame: bytes) -> Ack:
    if len(frame) != HEADER_SIZE + _ACK.size:
        raise DecodeError("ACK has the wrong length")
    return Ack(*_ACK.unpack_from(frame, HEADER_SIZE))
