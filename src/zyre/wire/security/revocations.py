"""Messages that distribute the list of revoked keys among the nodes of a cluster (extension ``bulletin``).

Specified in docs/reference/protocol/wire-security.md.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.codec import Number8
from zyre.wire.zre import HEADER_SIZE

__all__ = ["BULLETIN", "MESSAGE_NAMES", "MAX_BULLETIN_BYTES", "NOTED", "NOTICE", "Notice", "decode_bulletin"]

NOTICE: Final = 80
BULLETIN: Final = 81
NOTED: Final = 82

MESSAGE_NAMES: Final = {NOTICE: "NOTICE", BULLETIN: "BULLETIN", NOTED: "NOTED"}

#: Maximum size in bytes of a list of revoked keys: 4096 keys, and 76 bytes for version, count and signature.
MAX_BULLETIN_BYTES: Final = 4096 * 32 + 76


class Notice(NamedTuple):
    """The content of NOTICE and NOTED: the version of the sender's list."""

    version: Number8


def decode_bulletin(frame: bytes) -> bytes:
    """The list of revoked keys in a BULLETIN frame. Its signature is not verified here. Raises DecodeError."""
    if not 0 < len(frame) - HEADER_SIZE <= MAX_BULLETIN_BYTES:
        raise DecodeError("BULLETIN has an invalid length")
    return frame[HEADER_SIZE:]
