"""The first bytes of a connection to a door, the port for circuits. A trial may reach a stranger, so it has a hash in
place of the token.

Specified in docs/reference/protocol/relays.md.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import Final

from zyre.errors import DecodeError
from zyre.support.light.hashes import sha256
from zyre.support.light.tuples import NamedTuple
from zyre.wire.circuits import TOKEN_SIZE

__all__ = ["CALL_SIZE", "DIRECT", "INBOX", "LENT", "Call", "Purpose", "decode_call", "encode_call", "trial_words"]

_START: Final = b"ZYC1"
_CALL: Final = struct.Struct(f">4sBH{TOKEN_SIZE}s")
CALL_SIZE: Final = _CALL.size

#: The channels: ZeroMQ, the direct connection, and those that a node lends for one connection.
INBOX: Final = 0
DIRECT: Final = 1
LENT: Final = range(2, 1 << 16)


class Purpose(IntEnum):
    BACK = 0
    FORTH = 1
    STANDBY = 2
    TRIAL = 3


class Call(NamedTuple):
    purpose: Purpose
    token: str
    channel: int = INBOX


def encode_call(call: Call) -> bytes:
    return _CALL.pack(_START, call.purpose, call.channel, bytes.fromhex(call.token))


def decode_call(data: bytes) -> Call:
    """Raises DecodeError."""
    if len(data) != CALL_SIZE or not data.startswith(_START) or data[len(_START)] > max(Purpose):
        raise DecodeError("a connection to the door does not begin with a call")
    _, purpose, channel, token = _CALL.unpack(data)
    return Call(Purpose(purpose), token.hex(), channel)


def trial_words(token: str, *, of_last: bool) -> tuple[str, bytes]:
    """The question to one end of a circuit, and the answer that proves this end."""
    digest = sha256(bytes((of_last,)) + bytes.fromhex(token)).digest()
    return digest[:TOKEN_SIZE].hex(), digest[TOKEN_SIZE:]
