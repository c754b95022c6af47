"""The messages of 36/ZRE between two nodes.

The version field of a message is always 2, even for nodes that send version-3 beacons. No implementation sends version
3, and libzyre would drop such messages. ELECT, LEADER and GOODBYE are libzyre's additions to 36/ZRE.

Every message passes through this module, so the functions for the header, WHISPER and SHOUT return plain values instead
of message objects, which is faster.

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_dictionary, pack_string, pack_strings

__all__ = [
    "BEGINNINGS",
    "HELLO",
    "WHISPER",
    "SHOUT",
    "JOIN",
    "LEAVE",
    "PING",
    "PING_OK",
    "ELECT",
    "LEADER",
    "GOODBYE",
    "MESSAGE_NAMES",
    "GroupChange",
    "Hello",
    "Vote",
    "after_group_change",
    "decode_group_change",
    "decode_hello",
    "decode_shout_group",
    "decode_vote",
    "encode_group_change",
    "encode_hello",
    "encode_shout",
    "encode_vote",
    "identity_frame",
    "kind_of",
    "pack_beginning",
    "pack_header",
    "pack_sequence",
    "split_header",
    "unpack_header",
]

HELLO: Final = 1
WHISPER: Final = 2
SHOUT: Final = 3
JOIN: Final = 4
LEAVE: Final = 5
PING: Final = 6
PING_OK: Final = 7
ELECT: Final = 8
LEADER: Final = 9
GOODBYE: Final = 10

MESSAGE_NAMES: Final = {
    HELLO: "HELLO",
    WHISPER: "WHISPER",
    SHOUT: "SHOUT",
    JOIN: "JOIN",
    LEAVE: "LEAVE",
    PING: "PING",
    PING_OK: "PING-OK",
    ELECT: "ELECT",
    LEADER: "LEADER",
    GOODBYE: "GOODBYE",
}

SIGNATURE: Final = 0xAAA1
VERSION: Final = 2
_HEADER = struct.Struct(">HBBH")
_BEGINNING = struct.Struct(">HBB")
HEADER_SIZE: Final = _HEADER.size
#: Encodes a sequence number. For a message to many peers, ``pack_beginning`` and this function create the headers
#: faster than ``pack_header``.
pack_sequence: Final = struct.Struct(">H").pack
#: A fast way to read a header: returns the first four bytes of a frame as one integer, and the sequence number. Nothing
#: is validated, so the caller must compare the integer with a result of ``kind_of``. Raises struct.error if the frame
#: is too short.
split_header: Final = struct.Struct(">IH").unpack_from
#: Maximum size in bytes of the first frame of a SHOUT: group names have at most 255 bytes.
_MAX_SHOUT_HEADER_BYTES: Final = HEADER_SIZE + 1 + 255


def pack_header(message_id: int, sequence: int) -> bytes:
    """The six-byte header of a message. WHISPER, PING, PING-OK and GOODBYE have no other fields."""
    return _HEADER.pack(SIGNATURE, message_id, VERSION, sequence)


def pack_beginning(message_id: int) -> bytes:
    """The first four bytes of the header, which do not depend on the sequence number."""
    return _BEGINNING.pack(SIGNATURE, message_id, VERSION)


#: The results of ``pack_beginning`` for all message ids.
BEGINNINGS: Final = tuple(_BEGINNING.pack(SIGNATURE, message_id, VERSION) for message_id in range(256))


def kind_of(message_id: int) -> int:
    """The first four bytes of the header as a number, to compare with the result of ``split_header``."""
    return int.from_bytes(pack_beginning(message_id), "big")


def unpack_header(frame: bytes) -> tuple[int, int]:
    """Message id and sequence number of a frame. Raises DecodeError if the frame is not 36/ZRE version 2."""
    if len(frame) < HEADER_SIZE:
        raise DecodeError("header is truncated")
    signature, message_id, version, sequence = _HEADER.unpack_from(frame)
    if signature != SIGNATURE or version != VERSION:
        raise DecodeError("signature or version is not that of 36/ZRE")
    return message_id, sequence


def identity_frame(uuid: bytes) -> bytes:
    """The ZeroMQ identity with which a node connects to its peers: 01 and the UUID. libzmq does not allow identities
    that start with 00."""
    return b"\x01" + uuid


@dataclass(frozen=True, slots=True)
class Hello:
    """The first message to a peer: the sender's endpoint, name, groups and headers. ``status`` counts its group changes
    modulo 256."""

    endpoint: str
    name: str
    groups: tuple[str, ...] = ()
    status: int = 0
    headers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class GroupChange:
    """JOIN or LEAVE: the group, and how many groups the sender has joined or left so far, modulo 256."""

    group: str
    status: int


@dataclass(frozen=True, slots=True)
class Vote:
    """ELECT or LEADER: the group, and the UUID of the candidate or leader as 32 upper-case digits."""

    group: str
    candidate: str


def encode_hello(hello: Hello) -> bytes:
    """Return the fields of HELLO, without the header."""
    return b"".join(
        (
            pack_string(hello.endpoint),
            pack_strings(hello.groups),
            bytes((hello.status,)),
            pack_string(hello.name),
            pack_dictionary(hello.headers),
        )
    )


def decode_hello(frame: bytes) -> Hello:
    cursor = Cursor(frame, HEADER_SIZE)
    endpoint = cursor.string("endpoint")
    groups = tuple(cursor.strings("groups"))
    status = cursor.number1("status")
    name = cursor.string("name")
    return Hello(endpoint, name, groups, status, cursor.dictionary("headers"))


def encode_group_change(group: str, status: int) -> bytes:
    return pack_string(group) + bytes((status,))


def decode_group_change(frame: bytes) -> GroupChange:
    cursor = Cursor(frame, HEADER_SIZE)
    return GroupChange(cursor.string("group"), cursor.number1("status"))


def after_group_change(frame: bytes) -> str:
    """Return the text that follows the standard fields of a valid JOIN frame. Other implementations ignore these extra
    bytes.
    """
    return frame[HEADER_SIZE + frame[HEADER_SIZE] + 2 :].decode("latin-1")


def decode_shout_group(frame: bytes) -> str:
    """The group of a SHOUT. Raises DecodeError."""
    if len(frame) > _MAX_SHOUT_HEADER_BYTES:  # the frame has unknown additional bytes, which must not fill the cache
        return Cursor(frame, HEADER_SIZE).string("group")
    return _decode_group(frame[HEADER_SIZE:])


@lru_cache(maxsize=1024)
def _decode_group(fields: bytes) -> str:
    """Decode a group name. The result is cached, because most shouts go to a few groups."""
    return Cursor(fields).string("group")


@lru_cache(maxsize=1024)
def encode_shout(group: str) -> bytes:
    return pack_string(group)


def encode_vote(group: str, candidate: str) -> bytes:
    return pack_string(group) + pack_string(candidate)


def decode_vote(frame: bytes) -> Vote:
    cursor = Cursor(frame, HEADER_SIZE)
    return Vote(cursor.string("group"), cursor.string("challenger or leader id"))
