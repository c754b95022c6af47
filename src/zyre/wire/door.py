"""The header that begins each connection to a node's circuit listener (its "door"), the TCP port for relayed traffic.

The header normally contains the circuit's secret token. A TRIAL connection, which tests whether a direct path exists,
might reach an unrelated host, so it contains a hash of the token instead.

Specified in docs/reference/protocol/relays.md.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from hashlib import sha256
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.circuits import TOKEN_SIZE

__all__ = [
    "CALL_SIZE",
    "DIRECT",
    "INBOX",
    "LENT",
    "Call",
    "Purpose",
    "decode_call",
    "encode_call",
    "trial_words",
    "PAIRED_INBOX",
]

_START: Final = b"ZYC1"
_CALL: Final = struct.Struct(f">4sBH{TOKEN_SIZE}s")
CALL_SIZE: Final = _CALL.size

#: The channel says what a connection through a circuit carries: ZeroMQ traffic (INBOX), a direct connection (DIRECT),
#: ZeroMQ traffic for the encrypted port (PAIRED_INBOX), or a single other connection, such as a file transfer, for
#: which a node assigns a number from LENT.
INBOX: Final = 0
DIRECT: Final = 1
PAIRED_INBOX: Final = 0xFFFF
LENT: Final = range(2, PAIRED_INBOX)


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
    """Return the challenge for one end of a circuit, and the response that this end must give. Both are halves of a
    hash of the secret token. ``of_last`` selects the last node of the path rather than the first.
    """
    digest = sha256(bytes((of_last,)) + bytes.fromhex(token)).digest()
    return digest[:TOKEN_SIZE].hex(), digest[TOKEN_SIZE:]
