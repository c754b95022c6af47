"""The messages TALLY and TALLIED: reports about how many messages have arrived, for peers with the extension ``tally``.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from typing import Final

from zyre.errors import DecodeError
from zyre.support.light.tuples import NamedTuple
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
#: Special value of ``sent`` in the last report of a node that stops. The report covers all messages to that node, also
#: those that are still on the way.
FINAL: Final = (1 << 64) - 1
#: Special value of ``link`` in a report that ``got`` further messages were dropped after their arrival. Nodes that do
#: not know it take the report for one about another connection, and ignore it.
DROPS: Final = (1 << 32) - 1

_TALLY: Final = struct.Struct(">IQ")
_TALLIED: Final = struct.Struct(">IQQQ")


class Tallied(NamedTuple):
    """The receiver's report: of the messages with the numbers from ``base`` to ``sent``, ``got`` messages have
    arrived."""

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
