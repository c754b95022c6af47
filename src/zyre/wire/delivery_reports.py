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
#: The further fields of both messages, which are left out until the connection has carried a numbered message.
_NUMBERED: Final = struct.Struct(">Q")
_ACKNOWLEDGEMENT: Final = struct.Struct(">QIQ")


class Tallied(NamedTuple):
    """A delivery report from the receiver: of the messages that were sent on connection ``link`` between the counts
    ``base`` and ``sent``, ``got`` have arrived.

    ``sent`` includes ``numbered`` messages, but ``base`` and ``got`` do not. For those, the report acknowledges the
    sender's ``stream`` up to ``position``.
    """

    link: int
    sent: int
    base: int
    got: int
    numbered: int = 0
    stream: int = 0
    position: int = 0


def encode_tally(link: int, sent: int, numbered: int = 0) -> bytes:
    return _TALLY.pack(link & 0xFFFFFFFF, sent) + (_NUMBERED.pack(numbered) if numbered else b"")


def decode_tally(frame: bytes) -> tuple[int, int, int]:
    """Decode a TALLY frame. Returns the number of the peer's connection, how many messages the peer has sent, and how
    many of those were numbered. Raises DecodeError."""
    rest = frame[HEADER_SIZE + _TALLY.size :]
    if len(frame) < HEADER_SIZE + _TALLY.size or len(rest) not in (0, _NUMBERED.size):
        raise DecodeError("TALLY has the wrong length")
    link, sent = _TALLY.unpack_from(frame, HEADER_SIZE)
    numbered = _NUMBERED.unpack(rest)[0] if rest else 0
    if numbered > sent:
        raise DecodeError("TALLY counts more numbered messages than messages")
    return link, sent, numbered


def encode_tallied(tallied: Tallied) -> bytes:
    return _TALLIED.pack(*tallied[:4]) + (_ACKNOWLEDGEMENT.pack(*tallied[4:]) if any(tallied[4:]) else b"")


def decode_tallied(frame: bytes) -> Tallied:
    rest = frame[HEADER_SIZE + _TALLIED.size :]
    if len(frame) < HEADER_SIZE + _TALLIED.size or len(rest) not in (0, _ACKNOWLEDGEMENT.size):
        raise DecodeError("TALLIED has the wrong length")
    return Tallied(*_TALLIED.unpack_from(frame, HEADER_SIZE), *(_ACKNOWLEDGEMENT.unpack(rest) if rest else ()))
