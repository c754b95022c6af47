"""Messages of shared state. Each message has two frames: a head, which differs for each receiver, and a body, which is
encoded only once for all receivers.

Specified in docs/reference/protocol/wire-services.md.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import IntFlag
from functools import partial
from typing import Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_string

__all__ = [
    "MAX_SECTION_NAME_BYTES",
    "Body",
    "Changes",
    "Check",
    "Closed",
    "Flag",
    "Have",
    "Head",
    "Item",
    "ContextFrame",
    "Listing",
    "Section",
    "Slot",
    "Writer",
    "decode",
    "decode_changes",
    "decode_version_vector",
    "decode_context",
    "decode_contexts",
    "encode_body",
    "encode_head",
    "encode_version_vector",
    "encode_context",
    "encode_contexts",
    "new_item",
]

_VERSION: Final = 1
_CHECK, _HAVE, _CHANGES, _LISTING, _CLOSED = 1, 2, 3, 4, 5
_HEAD: Final = struct.Struct(">BBQQ")
_CHECK_BODY: Final = struct.Struct(">QB")
_PAIR: Final = struct.Struct(">QQ")
_WRITER: Final = struct.Struct(">QQQ")
_ITEM: Final = struct.Struct(">IQIH")
_CONTEXT_HEADER: Final = struct.Struct(">IB")
_NUMBER: Final = struct.Struct(">Q")
_COUNT: Final = struct.Struct(">I")
#: In the length field of an item's value, this number marks a tombstone (a deleted key).
_TOMBSTONE_LENGTH: Final = 0xFFFFFFFF

#: A CHANGES message is compressed only if it has at least this many bytes. Most contain a single write, and would not
#: get shorter.
_MIN_COMPRESSED_BYTES: Final = 512
#: Maximum size of a CHANGES message after decompression. It is larger than the size limit of a state, because two full
#: states may have been merged.
_MAX_DECOMPRESSED_BYTES: Final = 256 << 20

MAX_SECTION_NAME_BYTES: Final = 254
"""Size limit of a section's name in bytes: its length is stored in one byte."""


class Flag(IntFlag):
    """Options of a message."""

    ANSWER = 1
    """In CHANGES and LISTING: the message is the answer to a request of its receiver."""
    REPORT = 2
    """In CHECK: the receiver must answer with HAVE. In HAVE: the message is this answer."""
    EVEN = 4
    """In CHANGES: the sender already has all writes of the receiver. So both digests must be equal once the receiver
    has merged these changes; if not, one side has missed a deletion."""
    PACKED = 8
    """In CHANGES: the rest of the message is compressed. Only this module uses the flag."""
    RECEIPT = 16
    """In CHANGES: the receiver should acknowledge the writes with a HAVE that lists only the sender. In HAVE: the
    message is that acknowledgement. Unlike REPORT, this does not start a comparison of the replicas."""
    PASSED = 32
    """In CHANGES: the sender is forwarding the writes of other members through the tree."""


class Item(NamedTuple):
    """The latest write to a key: its timestamp, its writer id, and the value, which is None for a tombstone."""

    time: int
    writer_id: int
    value: bytes | None


new_item: Final[Callable[[tuple[int, int, bytes | None]], Item]] = partial(tuple.__new__, Item)
"""Makes an item from a tuple of its fields, in half the time of ``Item(...)``."""


class Head(NamedTuple):
    """The first frame of a message.

    ``time`` is the time on the sender's clock. ``ticket`` is the id of the ``sync`` call that the message belongs to,
    or 0.
    """

    group: str
    time: int
    ticket: int = 0
    reach: bytes = b""
    """An encoded ``Reach``."""


class Check(NamedTuple):
    """Announces the digest of the sender's replica, which is 0 if nothing was ever written."""

    digest: int
    flags: Flag = Flag(0)


class Have(NamedTuple):
    """A sync request: the sender gives its version vector, and asks for the writes that it lacks. With the flag REPORT
    or RECEIPT, the message only reports what the sender has."""

    version_vector: Mapping[int, int]
    flags: Flag = Flag(0)


class Writer(NamedTuple):
    """One run of a node that has written to the state. The message covers that writer's writes after the time
    ``after``, up to the time ``upto``."""

    writer_id: int
    after: int
    upto: int
    name: str


Section: TypeAlias = tuple[str, Mapping[str, Item]]
Slot: TypeAlias = tuple[str, str]
"""The section (the plain keys, a map or a counter) and the key of an item."""


class Changes(NamedTuple):
    """Contains writes, grouped by the sections of the state. Each item belongs to one of the writers."""

    digest: int
    writers: Sequence[Writer]
    sections: Sequence[Section]
    flags: Flag = Flag(0)

    def slots(self) -> list[Slot]:
        """Return the section and key of each item. On the wire, a causal context refers to its item by the index in
        this list."""
        return [(name, key) for name, items in self.sections for key in items]


class ContextFrame(NamedTuple):
    """The third frame of CHANGES, with the causal contexts of its keys; see ``CausalContexts``. Each context stays
    encoded, to save memory."""

    untraced: int
    forgotten: int
    of_keys: Mapping[Slot, bytes]


class Listing(NamedTuple):
    """Lists the digests of all items that the sender has, so that the receiver can find out which of its own items were
    deleted."""

    version_vector: Mapping[int, int]
    digests: Sequence[int]
    flags: Flag = Flag(0)


class Closed(NamedTuple):
    """Announces that the sender's program has closed the state, so the sender no longer replicates it."""


Body: TypeAlias = Check | Have | Changes | Listing | Closed
_KINDS: Final = {Check: _CHECK, Have: _HAVE, Changes: _CHANGES, Listing: _LISTING, Closed: _CLOSED}


# -- encoding ----------------------------------------------------------------------------------------------------------


def encode_head(kind: type[Body], head: Head) -> bytes:
    """Return the first frame of a message."""
    return _HEAD.pack(_VERSION, _KINDS[kind], head.time, head.ticket) + pack_string(head.group) + head.reach


def encode_body(body: Body) -> bytes:
    """Return the second frame of a message."""
    if isinstance(body, Check):
        return _CHECK_BODY.pack(body.digest, body.flags)
    if isinstance(body, Closed):
        return b""
    if isinstance(body, Have):
        return bytes((body.flags,)) + encode_version_vector(body.version_vector)
    if isinstance(body, Listing):
        digests = struct.pack(f">{len(body.digests)}Q", *body.digests)
        return (
            bytes((body.flags,)) + encode_version_vector(body.version_vector) + _COUNT.pack(len(body.digests)) + digests
        )
    content = b"".join(_pack_changes(body))
    is_long = len(content) >= _MIN_COMPRESSED_BYTES
    flags = body.flags | Flag.PACKED if is_long else body.flags
    return _CHECK_BODY.pack(body.digest, flags) + (zlib.compress(content, 1) if is_long else content)


def encode_contexts(contexts: ContextFrame, changes: Changes) -> bytes:
    """Encode the causal contexts as the third frame of CHANGES. The frame is empty if there is nothing to send."""
    if not any(contexts):
        return b""
    found = map(contexts.of_keys.get, changes.slots()) if contexts.of_keys else ()
    parts = [
        _CONTEXT_HEADER.pack(place, len(context) // _PAIR.size) + context
        for place, context in enumerate(found)
        if context
    ]
    return _PAIR.pack(contexts.untraced, contexts.forgotten) + b"".join(parts)


def encode_context(times: Mapping[int, int]) -> bytes:
    return b"".join(map(_PAIR.pack, times, times.values()))


def encode_version_vector(version_vector: Mapping[int, int]) -> bytes:
    return _COUNT.pack(len(version_vector)) + encode_context(version_vector)


def _pack_changes(changes: Changes) -> Iterable[bytes]:
    yield _COUNT.pack(len(changes.writers))
    for writer_id, after, upto, name in changes.writers:
        yield _WRITER.pack(writer_id, after, upto) + pack_string(name)
    places = {writer.writer_id: index for index, writer in enumerate(changes.writers)}
    yield _COUNT.pack(len(changes.sections))
    for section, items in changes.sections:
        yield pack_string(section) + _COUNT.pack(len(items))
        for key, (time, writer_id, value) in items.items():
            raw = key.encode()
            length = _TOMBSTONE_LENGTH if value is None else len(value)
            yield _ITEM.pack(places[writer_id], time, length, len(raw)) + raw + (value or b"")


# -- decoding ----------------------------------------------------------------------------------------------------------


def decode(frames: Sequence[bytes | memoryview]) -> tuple[Head, Body]:
    """Decode a message. Extra frames and bytes are ignored, for later versions. Raises DecodeError."""
    if len(frames) < 2 or len(frames[0]) < _HEAD.size:
        raise DecodeError("message of a shared state is truncated")
    first = bytes(frames[0])
    version, kind, time, ticket = _HEAD.unpack_from(first)
    if version != _VERSION:
        raise DecodeError(f"message of a shared state has the unknown version {version}")
    reader = _READERS.get(kind)
    if reader is None:
        raise DecodeError(f"message of a shared state has the unknown kind {kind}")
    fields = Cursor(first, _HEAD.size)
    head = Head(fields.string("group"), time, ticket, fields.raw(fields.left, "reach"))
    return head, reader(Cursor(bytes(frames[1])))


def decode_changes(body: bytes) -> Changes:
    """Decode the second frame of CHANGES, which is also the format of a stored state. Raises DecodeError."""
    return _read_changes(Cursor(body))


def decode_contexts(frame: bytes, changes: Changes) -> ContextFrame | None:
    """Decode the causal contexts in the third frame of CHANGES. Returns None if the frame has a different format,
    because the protocol allows unknown extra frames."""
    if not frame:
        return ContextFrame(0, 0, {})
    start, of_keys = _PAIR.size, {}
    slots = changes.slots() if len(frame) > start else []
    try:
        untraced, forgotten = _PAIR.unpack_from(frame)
        while start < len(frame):
            place, count = _CONTEXT_HEADER.unpack_from(frame, start)
            end = start + _CONTEXT_HEADER.size + count * _PAIR.size
            of_keys[slots[place]] = frame[start + _CONTEXT_HEADER.size : end]
            start = end
    except struct.error, IndexError:
        return None
    return ContextFrame(untraced, forgotten, of_keys) if start == len(frame) else None


def decode_context(context: bytes) -> dict[int, int]:
    return dict(_PAIR.iter_unpack(context))


def decode_version_vector(frame: bytes) -> dict[int, int]:
    """Raises DecodeError."""
    return _read_version_vector(Cursor(frame))


def _read_check(fields: Cursor) -> Check:
    return Check(fields.number8("digest"), Flag(fields.number1("flags")))


def _read_have(fields: Cursor) -> Have:
    flags = Flag(fields.number1("flags"))
    return Have(_read_version_vector(fields), flags)


def _read_version_vector(fields: Cursor) -> dict[int, int]:
    count = len(fields.count("writers", _PAIR.size))
    return dict(_PAIR.iter_unpack(fields.raw(count * _PAIR.size, "writers")))


def _read_listing(fields: Cursor) -> Listing:
    flags, known = Flag(fields.number1("flags")), _read_version_vector(fields)
    count = len(fields.count("digests", _NUMBER.size))
    return Listing(known, struct.unpack(f">{count}Q", fields.raw(count * _NUMBER.size, "digests")), flags)


def _read_changes(fields: Cursor) -> Changes:
    digest, flags = fields.number8("digest"), Flag(fields.number1("flags"))
    content = fields.raw(fields.left, "changes")
    if flags & Flag.PACKED:
        content, flags = _unpack(content), flags ^ Flag.PACKED
    fields = Cursor(content)
    writers = [_read_writer(fields) for _ in fields.count("writers", _WRITER.size + 1)]
    writer_ids = [writer.writer_id for writer in writers]
    sections: list[Section] = []
    for _ in fields.count("sections", 1 + _COUNT.size):
        name = fields.string("section")
        count = fields.count("items", _ITEM.size)
        items, end = _read_items(content, len(content) - fields.left, count, writer_ids)
        fields = Cursor(content, end)
        sections.append((name, items))
    return Changes(digest, writers, sections, flags)


def _unpack(content: bytes) -> bytes:
    unpacking = zlib.decompressobj()
    try:
        unpacked = unpacking.decompress(content, _MAX_DECOMPRESSED_BYTES)
    except zlib.error as error:
        raise DecodeError(f"changes cannot be unpacked: {error}") from None
    if not unpacking.eof:
        raise DecodeError("changes are truncated, or too long")
    return unpacked


def _read_writer(fields: Cursor) -> Writer:
    writer_id, after, upto = _WRITER.unpack(fields.raw(_WRITER.size, "writer"))
    return Writer(writer_id, after, upto, fields.string("name of a writer"))


def _read_items(
    content: bytes, start: int, count: Iterable[int], writer_ids: Sequence[int]
) -> tuple[dict[str, Item], int]:
    """Decode the items of a section, which begin at ``start``. Also returns the position after them. It unpacks the
    bytes directly, because decoding a state with 100,000 items takes three times as long with a ``Cursor``."""
    items: dict[str, Item] = {}
    unpack, head = _ITEM.unpack_from, _ITEM.size
    try:
        for _ in count:
            place, time, length, key_length = unpack(content, start)
            start += head
            end = start + key_length
            key = content[start:end].decode("utf-8", "replace")
            start = end if length == _TOMBSTONE_LENGTH else end + length
            items[key] = new_item(
                (time, writer_ids[place], None if length == _TOMBSTONE_LENGTH else content[end:start])
            )
    except struct.error:
        raise DecodeError("items are truncated") from None
    except IndexError:
        raise DecodeError("item has no writer") from None
    if start > len(content):
        raise DecodeError("items are truncated")
    return items, start


_READERS: Final[Mapping[int, Callable[[Cursor], Body]]] = {
    _CHECK: _read_check,
    _HAVE: _read_have,
    _CHANGES: _read_changes,
    _LISTING: _read_listing,
    _CLOSED: lambda fields: Closed(),
}
