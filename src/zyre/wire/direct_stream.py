"""The bytes on a direct connection: the frames of 36/ZRE messages, one message after the other.

    size, 8 bytes | size of the first frame, 4 | number of frames, 4 | first frame | [sizes, 8 each] | other frames

All numbers are little endian. ``size`` is the number of bytes after the first 16. ``sizes`` has the size of each of the
other frames. It is left out if there are only two frames, as in nearly all messages.

The highest bit of the number of frames (ASK) asks for an acknowledgement. This is a message of 0 frames, with the
number of messages received so far in the field ``size``.

Before the first message, both ends prove their identity; see direct_offers.py.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final

from zyre.errors import DecodeError

__all__ = ["ACKNOWLEDGEMENT", "ASK", "HEADER", "TWO_SIZES", "encode", "split_frames"]

HEADER: Final = struct.Struct("<QII")
#: The field ``sizes`` of a message with three frames.
TWO_SIZES: Final = struct.Struct("<QQ")
ASK: Final = 1 << 31
#: An acknowledgement is a message with this number of frames.
ACKNOWLEDGEMENT: Final = 0


def encode(frames: Sequence[bytes], ask: int = 0) -> bytes:
    """Encode the beginning of a message on a direct connection: the numbers, the first frame, and ``sizes``. The caller
    sends the other frames after it. ``ask`` is 0 or ASK."""
    first, others = frames[0], frames[1:]
    size = sum(map(len, frames))
    table = b"" if len(others) <= 1 else struct.pack(f"<{len(others)}Q", *map(len, others))
    return HEADER.pack(size + len(table), len(first), len(frames) | ask) + first + table


def split_frames(body: bytes, first: int, frames: int) -> list[bytes]:
    """Split the ``body`` of a message, which follows its first 16 bytes. ``first`` is the size of the first frame,
    ``frames`` the number of frames. Raises DecodeError."""
    if not frames or first > len(body) or (frames == 1 and first != len(body)):
        raise DecodeError("a message on a direct connection has a wrong size")
    if frames <= 2:
        return [body[:first], body[first:]][:frames]
    begin = first + 8 * (frames - 1)
    if begin > len(body):
        raise DecodeError("a message on a direct connection has too many frames")
    found = [body[:first]]
    for size in struct.unpack_from(f"<{frames - 1}Q", body, first):
        found.append(body[begin : begin + size])
        begin += size
    if begin != len(body):
        raise DecodeError("a message on a direct connection has wrong sizes")
    return found
