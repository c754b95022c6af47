"""The messages TALLY and TALLIED: reports about how many messages have arrived, for peers with extensions.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "DROPS",
    "FINAL",
    "TALLIED",
    "TALLY",
    "Tallied",
    "decode_tallied",
    "decode_tally",
    "encode_tallied",
    "encode_tally",
]

TALLY: Final = 68
TALLIED: Final = 69
#: A stopping node puts this value into the field ``sent`` of its last delivery report. It means that the report covers
#: all messages to that node, including those still in flight.
FINAL: Final = (1 << 64) - 1
#: If the field ``link`` of a report has this value, the report says that ``got`` more messages were dropped after they
#: had arrived, by a full event queue.
DROPS: Final = (1 << 32) - 1

_TALLY: Final = struct.Struct(">IQ")
_TALLIED: Final = struct.Struct(">IQQQ")


class Tallied(NamedTuple):
    """A delivery report from the receiver: of the messages that were sent on connection ``link`` between the counts
    ``base`` and ``sent``, ``got`` have arrived.
    """

    link: int
    sent: int
    base: int
    got: int


def encode_tally(link: int, sent: int) -> bytes:
    return _TALLY.pack(link & 0xFFFFFFFF, sent)


def decode_tally(frame: bytes) -> tuple[int, int]:
    """Decode a TALLY frame, in which a peer says how many messages it has sent. Returns the number of the peer's
    connection, and the number of sent messages. Raises DecodeError."""
    if len(frame) != HEADER_SIZE + _TALLY.size:
        raise DecodeError("TALLY has the wrong length")
    link, sent = _TALLY.unpack_from(frame, HEADER_SIZE)
    return link, sent


def encode_tallied(tallied: Tallied) -> bytes:
    return _TALLIED.pack(*tallied)


def decode_tallied(frame: bytes) -> Tallied:
    if len(frame) != HEADER_SIZE + _TALLIED.size:
        raise DecodeError("TALLIED has the wrong length")
    return Tallied(*_TALLIED.unpack_from(frame, HEADER_SIZE))
