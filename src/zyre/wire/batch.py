"""A batch: several reliable or durable messages in one frame. Large frames stay apart, so that they are never copied.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from itertools import accumulate
from typing import Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Batch", "Parcel", "decode_batch", "encode_batch", "first_of", "range_of"]

MIXED: Final = 1
APART: Final = 2
_HEAD: Final = struct.Struct(">BQQI")
_U16: Final = struct.Struct(">H")
#: A batch with fewer bytes of content than this is joined into one frame. In a larger batch, the frames are sent
#: separately, to avoid copying them.
_JOIN_BELOW_BYTES: Final = 65536

#: A message in a batch: its group ("" for a whisper), and its frames.
Parcel: TypeAlias = tuple[str, tuple[bytes, ...]]


class Batch(NamedTuple):
    stream: int
    first: int
    parcels: Sequence[Parcel]


def encode_batch(stream: int, first: int, parcels: Sequence[Parcel]) -> tuple[bytes, ...]:
    """Encode several messages as one batch. Returns its fields, and the frames that follow them. A message can have up
    to 65,535 frames."""
    groups = [group for group, _ in parcels]
    contents = [content for _, content in parcels]
    shape = list(map(len, contents))
    mixed = any(groups) or shape.count(1) != len(shape)
    frames = [frame for content in contents for frame in content]
    sizes = list(map(len, frames))
    apart = len(parcels) == 1 or sum(sizes) >= _JOIN_BELOW_BYTES
    head = _HEAD.pack(mixed * MIXED | apart * APART, stream, first, len(parcels))
    if mixed:
        head += _encode_table(groups, shape)
    if apart:
        return (head, *frames)
    return head + struct.pack(f">{len(sizes)}I", *sizes), b"".join(frames)


def _encode_table(groups: Sequence[str], shape: Sequence[int]) -> bytes:
    """Encode the group and the number of frames of each message."""
    count = len(groups)
    pairs = [0] * (2 * count)
    pairs[1::2] = shape
    # The usual case: all messages go to one group, so no lookup per message is needed.
    if groups[0] and groups.count(groups[0]) == count:
        names = [groups[0]]
        pairs[::2] = [1] * count
    else:
        names = [group for group in dict.fromkeys(groups) if group]
        numbers = {group: number for number, group in enumerate(["", *names])}
        pairs[::2] = map(numbers.__getitem__, groups)
    return _U16.pack(len(names)) + b"".join(map(pack_string, names)) + struct.pack(f">{len(pairs)}H", *pairs)


def first_of(frame: bytes) -> tuple[int, int]:
    """Return the stream number and the number of the first message in a batch frame. The frame is not validated, so it
    must be one that this node has encoded.
    """
    return range_of(frame, HEADER_SIZE)[:2]


def range_of(fields: bytes, begin: int = 0) -> tuple[int, int, int]:
    """Return the stream number, the number of the first message, and the message count of a batch that this node has
    encoded. ``begin`` is the offset of the batch's fields in ``fields``.
    """
    _, stream, first, count = _HEAD.unpack_from(fields, begin)
    return stream, first, count


def decode_batch(frame: bytes, contents: Sequence[bytes]) -> Batch:
    """Decode a batch from its first frame and the ``contents`` that follow it. Raises
    DecodeError."""
    cursor = Cursor(frame, HEADER_SIZE)
    flags, stream, first, count = _HEAD.unpack(cursor.raw(_HEAD.size, "batch"))
    if flags & ~(MIXED | APART) or not count or first + count >= 1 << 64:
        raise DecodeError("a batch has unknown flags or an invalid message count")
    groups, shape = _decode_table(cursor, count) if flags & MIXED else (None, None)
    parts = count if shape is None else sum(shape)
    frames = list(contents) if flags & APART else _take_apart(cursor, parts, contents)
    if len(frames) != parts or cursor.left:
        raise DecodeError("a batch has the wrong number of frames")
    messages = zip(frames) if shape is None or shape.count(1) == count else _slices(tuple(frames), shape)
    return Batch(stream, first, list(zip(groups or [""] * count, messages, strict=True)))


def _decode_table(cursor: Cursor, count: int) -> tuple[list[str], list[int]]:
    names = ["", *(cursor.string("group") for _ in range(cursor.number2("groups")))]
    if count * 4 > cursor.left:
        raise DecodeError("a batch counts more messages than it can hold")
    pairs = struct.unpack(f">{2 * count}H", cursor.raw(4 * count, "table"))
    if max(pairs[::2]) >= len(names):
        raise DecodeError("a batch refers to a group that it does not list")
    return [names[number] for number in pairs[::2]], list(pairs[1::2])


def _take_apart(cursor: Cursor, parts: int, contents: Sequence[bytes]) -> list[bytes]:
    if len(contents) != 1 or cursor.left != 4 * parts:
        raise DecodeError("lengths in a batch do not match its contents")
    sizes = struct.unpack(f">{parts}I", cursor.raw(4 * parts, "lengths"))
    body = contents[0]
    if sum(sizes) != len(body):
        raise DecodeError("lengths in a batch do not match its contents")
    return _slices(body, sizes)


def _slices[Sliceable: (bytes, tuple[bytes, ...])](whole: Sliceable, sizes: Sequence[int]) -> list[Sliceable]:
    return [whole[end - size : end] for end, size in zip(accumulate(sizes), sizes, strict=True)]
