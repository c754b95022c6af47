"""ZGOSSIP, the protocol of CZMQ's zgossip. It spreads tuples of a key and a value. Each message has one frame.

There is no RFC for this protocol, so this module follows what CZMQ 4.2 sends and accepts. CZMQ does not act on the
time-to-live field: it publishes with 0, and when it forwards a tuple, it sends the time to live that it last received.

Specified in docs/reference/protocol/wire-gossip.md.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import Final

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_longstr, pack_string

__all__ = [
    "COMMAND_NAMES",
    "HELLO",
    "INVALID",
    "MAX_KEY_BYTES",
    "PING",
    "PONG",
    "PUBLISH",
    "Publish",
    "decode_publish",
    "encode_command",
    "encode_publish",
    "read_command",
    "read_key",
]

HELLO: Final = 1
PUBLISH: Final = 2
PING: Final = 3
PONG: Final = 4
INVALID: Final = 5

COMMAND_NAMES: Final = {HELLO: "HELLO", PUBLISH: "PUBLISH", PING: "PING", PONG: "PONG", INVALID: "INVALID"}

#: Maximum size of a key in bytes: its length is stored in one byte.
MAX_KEY_BYTES: Final = 255

_HEADER = struct.Struct(">HBB")
_SIGNATURE: Final = 0xAAA0
_VERSION: Final = 1
_NO_TIME: Final = bytes(4)


@dataclass(frozen=True, slots=True)
class Publish:
    key: str
    value: str


def read_command(frame: bytes) -> int:
    """The message id of a frame. Raises DecodeError if the frame does not belong to ZGOSSIP."""
    if len(frame) < _HEADER.size:
        raise DecodeError("header is truncated")
    signature, command, version = _HEADER.unpack_from(frame)
    if signature != _SIGNATURE or version != _VERSION or command not in COMMAND_NAMES:
        raise DecodeError("signature, message id or version is not that of ZGOSSIP")
    return int(command)


def encode_command(command: int) -> bytes:
    """Encode a message without fields: HELLO, PING, PONG or INVALID."""
    return _HEADER.pack(_SIGNATURE, command, _VERSION)


def encode_publish(key: str, value: str) -> bytes:
    """Encode PUBLISH. The key may have at most 255 bytes; the caller must check that."""
    return _HEADER.pack(_SIGNATURE, PUBLISH, _VERSION) + pack_string(key) + pack_longstr(value) + _NO_TIME


def decode_publish(frame: bytes) -> Publish:
    """Decode a PUBLISH frame. Key and value end at the first NUL byte, as in CZMQ. Raises DecodeError."""
    cursor = Cursor(frame, _HEADER.size)
    key, value = read_key(cursor), cursor.longstr("value")
    cursor.number4("time to live")
    return Publish(key.partition("\0")[0], value.partition("\0")[0])


def read_key(cursor: Cursor) -> str:
    """Read the key of a tuple. Invalid UTF-8 is replaced by U+FFFD, which can make the key longer. If it then exceeds
    255 bytes, DecodeError is raised, because we could not forward the key.
    """
    key = cursor.raw(cursor.number1("key"), "key").decode("utf-8", "replace")
    if "\ufffd" in key and len(key.encode()) > MAX_KEY_BYTES:
        raise DecodeError("key is too long after invalid UTF-8 was replaced")
    return key
