"""The extended protocol between gossip services of this package, which synchronises their tables of key-value tuples.

Specified in docs/reference/protocol/wire-gossip.md.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.discovery.zgossip import read_key
from zyre.wire.fields import Cursor, pack_longstr, pack_string

__all__ = [
    "BEATS",
    "BUCKETS",
    "ECHO",
    "LISTING",
    "MARK",
    "MESSAGES",
    "PULSE",
    "SUMMARY",
    "TUPLES",
    "WANT",
    "WELCOME",
    "Beat",
    "Entry",
    "Listing",
    "Stamp",
    "State",
    "Tuple",
    "decode_beats",
    "decode_listing",
    "decode_root",
    "decode_summary",
    "decode_tuples",
    "decode_want",
    "decode_welcome",
    "encode_beats",
    "encode_listing",
    "encode_root",
    "encode_summary",
    "encode_tuples",
    "encode_want",
    "encode_welcome",
    "is_own",
    "read_message",
]

#: A client that supports this protocol begins its ZeroMQ identity with these bytes. They cannot occur by chance in an
#: identity that libzmq generates, because those begin with a zero byte.
MARK: Final = b"\x01ZYG\x01"

WELCOME: Final = 1
PULSE: Final = 2
ECHO: Final = 3
SUMMARY: Final = 4
LISTING: Final = 5
WANT: Final = 6
TUPLES: Final = 7
BEATS: Final = 8
MESSAGES: Final = frozenset(range(1, 9))

#: Number of parts into which the table of tuples is divided. Each has a checksum, so that a difference can be located
#: without sending all keys.
BUCKETS: Final = 256

_HEADER = struct.Struct(">HBB")
_SIGNATURE: Final = 0xAAA2
_VERSION: Final = 1
_U32 = struct.Struct(">I")
_U64 = struct.Struct(">Q")
_SUMS = struct.Struct(f">{BUCKETS}Q")
_STAMP = struct.Struct(">Q16s")
_BEAT = struct.Struct(">16sQI")
_RECORD = struct.Struct(">BII")
_MAX_MILLISECONDS: Final = 0xFFFFFFFF
_ADOPTED: Final = 0x80
_HIGHEST_VERSION: Final = 1 << 62


class Stamp(NamedTuple):
    """Version of a tuple (a key-value pair). Of two tuples with the same key, the one with the greater stamp is newer.
    ``owner`` is the identity of the service that has published it."""

    version: int
    owner: bytes


class State:
    """States of a tuple: it exists (LIVE), was deleted (WITHDRAWN), or has expired (LAPSED)."""

    LIVE: Final = 0
    WITHDRAWN: Final = 1
    LAPSED: Final = 2
    ALL: Final = frozenset({LIVE, WITHDRAWN, LAPSED})


@dataclass(frozen=True, slots=True)
class Tuple:
    """A key-value tuple with its version and lifetime.

    If ``lease`` is not 0, the tuple expires after that many seconds without a heartbeat from its owner. ``left`` is the
    number of seconds until the sender will delete the tuple; 0 means never. ``adopted`` means that the tuple came from
    a CZMQ service; its owner then keeps it only as long as a CZMQ service has it.
    """

    key: str
    value: str
    stamp: Stamp
    state: int = State.LIVE
    lease: float = 0.0
    left: float = 0.0
    adopted: bool = False


class Entry(NamedTuple):
    """Key and version of a tuple, without its value. ``gone`` is True if the tuple was deleted or has expired."""

    key: str
    stamp: Stamp
    gone: bool = False


class Beat(NamedTuple):
    """A heartbeat of the publisher ``owner``, sent ``age`` seconds ago. ``number`` increases with each heartbeat."""

    owner: bytes
    number: int
    age: float


@dataclass(frozen=True, slots=True)
class Listing:
    """The keys and versions of all tuples in some parts of the table. ``more`` is True if another listing follows."""

    buckets: frozenset[int]
    entries: tuple[Entry, ...]
    more: bool = False


def is_own(frame: bytes) -> bool:
    """Whether a frame belongs to this protocol, and not to that of CZMQ."""
    return frame[:2] == b"\xaa\xa2"


def read_message(frame: bytes) -> int:
    """The message id of a frame. Raises DecodeError if the frame does not belong to this protocol."""
    if len(frame) < _HEADER.size:
        raise DecodeError("header is truncated")
    signature, message, version = _HEADER.unpack_from(frame)
    if signature != _SIGNATURE or version != _VERSION or message not in MESSAGES:
        raise DecodeError("unknown signature, message id or version")
    return int(message)


def _header(message: int) -> bytes:
    return _HEADER.pack(_SIGNATURE, message, _VERSION)


def _fields(frame: bytes) -> Cursor:
    return Cursor(frame, _HEADER.size)


# -- messages to compare two tables ----------------------------------------------------------------------------------


def encode_welcome(node: bytes, root: int) -> bytes:
    return _header(WELCOME) + node + _U64.pack(root)


def decode_welcome(frame: bytes) -> tuple[bytes, int]:
    """Decode WELCOME, a hub's answer to a new client. Returns the hub's identity and the checksum of its table. Raises
    DecodeError."""
    cursor = _fields(frame)
    return cursor.raw(16, "node"), cursor.number8("root")


def encode_root(message: int, root: int) -> bytes:
    return _header(message) + _U64.pack(root)


def decode_root(frame: bytes) -> int:
    """Decode PULSE (a heartbeat) or ECHO (its answer). Returns the checksum of the sender's table. Raises
    DecodeError."""
    return _fields(frame).number8("root")


def encode_summary(sums: Sequence[int]) -> bytes:
    """Encode SUMMARY, a client's message with one checksum for each part of its table."""
    return _header(SUMMARY) + _SUMS.pack(*sums)


def decode_summary(frame: bytes) -> tuple[int, ...]:
    """Decode SUMMARY, a client's message about its table. Returns one checksum for each part of the table. Raises
    DecodeError."""
    return _SUMS.unpack(_fields(frame).raw(_SUMS.size, "sums"))


def encode_listing(listing: Listing) -> bytes:
    flags = bytearray(BUCKETS // 8)
    for bucket in listing.buckets:
        flags[bucket >> 3] |= 1 << (bucket & 7)
    lines = b"".join(
        pack_string(entry.key) + _STAMP.pack(*entry.stamp) + bytes((entry.gone,)) for entry in listing.entries
    )
    return _header(LISTING) + bytes((listing.more, *flags)) + _U32.pack(len(listing.entries)) + lines


def decode_listing(frame: bytes) -> Listing:
    cursor = _fields(frame)
    more = bool(cursor.number1("more"))
    flags = cursor.raw(BUCKETS // 8, "buckets")
    entries = tuple(_read_entry(cursor) for _ in cursor.count("entries", least=26))
    return Listing(frozenset(n for n in range(BUCKETS) if flags[n >> 3] & 1 << (n & 7)), entries, more)


def _read_entry(cursor: Cursor) -> Entry:
    return Entry(read_key(cursor), _stamp(cursor), bool(cursor.number1("gone")))


def _stamp(cursor: Cursor) -> Stamp:
    stamp = Stamp(*_STAMP.unpack(cursor.raw(_STAMP.size, "stamp")))
    # Reject extreme versions, because each later change of the tuple needs a higher one.
    if stamp.version > _HIGHEST_VERSION:
        raise DecodeError("version of a tuple is too high")
    return stamp


def encode_want(keys: Sequence[str]) -> bytes:
    return _header(WANT) + _U32.pack(len(keys)) + b"".join(map(pack_string, keys))


def decode_want(frame: bytes) -> tuple[str, ...]:
    """The keys that a WANT frame requests. Raises DecodeError."""
    cursor = _fields(frame)
    return tuple(read_key(cursor) for _ in cursor.count("keys", least=1))


# -- messages with tuples and heartbeats -------------------------------------------------------------------------------


def encode_tuples(tuples: Sequence[Tuple]) -> bytes:
    return _header(TUPLES) + _U32.pack(len(tuples)) + b"".join(map(_pack_tuple, tuples))


def _pack_tuple(item: Tuple) -> bytes:
    flags = item.state | (_ADOPTED if item.adopted else 0)
    times = _RECORD.pack(flags, _milliseconds(item.lease), _milliseconds(item.left))
    return pack_string(item.key) + pack_longstr(item.value) + _STAMP.pack(*item.stamp) + times


def decode_tuples(frame: bytes) -> list[Tuple]:
    cursor = _fields(frame)
    return list(_read_tuples(cursor))


def _read_tuples(cursor: Cursor) -> Iterator[Tuple]:
    for _ in cursor.count("tuples", least=38):
        key, value, stamp = read_key(cursor), cursor.longstr("value"), _stamp(cursor)
        flags, lease, left = _RECORD.unpack(cursor.raw(_RECORD.size, "times"))
        state = flags & ~_ADOPTED
        if state not in State.ALL:
            raise DecodeError("unknown state of a tuple")
        yield Tuple(key, value, stamp, state, lease / 1000, left / 1000, bool(flags & _ADOPTED))


def encode_beats(beats: Iterable[Beat]) -> bytes:
    packed = [_BEAT.pack(beat.owner, beat.number, _milliseconds(beat.age)) for beat in beats]
    return _header(BEATS) + _U32.pack(len(packed)) + b"".join(packed)


def decode_beats(frame: bytes) -> list[Beat]:
    cursor = _fields(frame)
    beats = []
    for _ in cursor.count("beats", least=_BEAT.size):
        owner, number, age = _BEAT.unpack(cursor.raw(_BEAT.size, "beat"))
        beats.append(Beat(owner, number, age / 1000))
    return beats


def _milliseconds(seconds: float) -> int:
    """Convert seconds to whole milliseconds. A positive time gives at least 1, because 0 means "never" on the wire."""
    return min(_MAX_MILLISECONDS, max(1, round(seconds * 1000))) if seconds > 0 else 0
