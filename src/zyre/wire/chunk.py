"""The messages CHUNK, CHUNKED and WHOLE: large messages, for peers with extensions.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "CHUNK",
    "CHUNKED",
    "GAP",
    "MESSAGE_NAMES",
    "MAX_TRANSFER_FRAMES",
    "NEVER",
    "REFUSED",
    "WAIT",
    "WHOLE",
    "Chunk",
    "Chunked",
    "decode_chunk",
    "decode_chunked",
    "decode_whole",
    "encode_chunk",
    "encode_chunked",
    "encode_whole",
    "transfer_of",
]

CHUNK: Final = 73
CHUNKED: Final = 74
WHOLE: Final = 105
MESSAGE_NAMES: Final = {CHUNK: "CHUNK", CHUNKED: "CHUNKED", WHOLE: "WHOLE"}
#: Maximum number of frames of a message that is sent in pieces.
MAX_TRANSFER_FRAMES: Final = 65536

GAP: Final = 1
REFUSED: Final = 2
NEVER: Final = 4
WAIT: Final = 8

_CHUNK: Final = struct.Struct(">QQ")
_LENGTH: Final = struct.Struct(">I")
_CHUNKED: Final = struct.Struct(">BQQ")


class Chunk(NamedTuple):
    transfer: int
    offset: int
    octets: bytes
    head: bytes = b""
    """Message id and fields of the large message. Only in the first chunk."""
    plan: tuple[int, ...] = ()
    """Lengths of all frames of the large message in bytes. Only in the first chunk."""


class Chunked(NamedTuple):
    """The receiver's report about a large message that arrives in pieces (a transfer). ``octets`` is the number of
    bytes that have arrived."""

    flags: int
    transfer: int
    octets: int


def encode_chunk(chunk: Chunk) -> tuple[bytes, bytes]:
    """Encode a CHUNK, a piece of a large message. Returns its fields, and the frame that follows them."""
    fields = _CHUNK.pack(chunk.transfer, chunk.offset)
    if not chunk.offset:
        fields += _LENGTH.pack(len(chunk.head)) + chunk.head + struct.pack(f">{len(chunk.plan)}Q", *chunk.plan)
    return fields, chunk.octets


def transfer_of(frame: bytes) -> tuple[int, int]:
    """Transfer number and byte offset of a CHUNK (a piece of a large message) that this node has encoded."""
    transfer, offset = _CHUNK.unpack_from(frame, HEADER_SIZE)
    return transfer, offset


def decode_chunk(frame: bytes, contents: Sequence[bytes]) -> Chunk:
    """Decode a CHUNK (a piece of a large message) from its first frame and the ``contents`` that follow it. Raises
    DecodeError."""
    cursor = Cursor(frame, HEADER_SIZE)
    transfer, offset = _CHUNK.unpack(cursor.raw(_CHUNK.size, "chunk"))
    if len(contents) != 1 or not contents[0]:
        raise DecodeError("CHUNK does not have exactly one frame of contents")
    if offset:
        if cursor.left:
            raise DecodeError("CHUNK has the wrong length")
        return Chunk(transfer, offset, contents[0])
    head = cursor.raw(_LENGTH.unpack(cursor.raw(_LENGTH.size, "length"))[0], "head")
    count, rest = divmod(cursor.left, 8)
    if not head or rest or not 0 < count <= MAX_TRANSFER_FRAMES:
        raise DecodeError("first CHUNK has no message header or an invalid plan")
    plan = struct.unpack(f">{count}Q", cursor.raw(8 * count, "plan"))
    if not len(contents[0]) <= sum(plan) < 1 << 63:
        raise DecodeError("size in the plan of the first CHUNK is invalid")
    return Chunk(transfer, 0, contents[0], head, plan)


def encode_whole(transfer: int, previous: int, head: bytes) -> bytes:
    return _CHUNK.pack(transfer, previous) + head


def decode_whole(frame: bytes) -> tuple[int, int, bytes]:
    """Decode the first frame of a WHOLE, which carries a large message in one piece. Returns the transfer number, the
    number of the previous transfer, and the id and fields of the enclosed message. Raises DecodeError.
    """
    head = frame[HEADER_SIZE + _CHUNK.size :]
    if not head:
        raise DecodeError("WHOLE has no message header")
    transfer, previous = _CHUNK.unpack_from(frame, HEADER_SIZE)
    return transfer, previous, head


def encode_chunked(chunked: Chunked) -> bytes:
    return _CHUNKED.pack(*chunked)


def decode_chunked(frame: bytes) -> Chunked:
    if len(frame) != HEADER_SIZE + _CHUNKED.size:
        raise DecodeError("CHUNKED has the wrong length")
    return Chunked(*_CHUNKED.unpack_from(frame, HEADER_SIZE))
