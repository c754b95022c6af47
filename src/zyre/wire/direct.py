"""The message LINK, with which two nodes of this package agree on a direct connection (extension ``direct``).

Specified in docs/reference/protocol/links.md.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.zre import HEADER_SIZE, pack_header

__all__ = [
    "LINK",
    "MESSAGE_NAMES",
    "MAX_OFFER_BYTES",
    "LinkMessage",
    "Step",
    "decode_link",
    "encode_link",
    "is_link",
    "without_secrets",
]

LINK: Final = 88
MESSAGE_NAMES: Final = {LINK: "LINK"}
#: Longest offer in bytes. An offer has a port, a short name and two secrets.
MAX_OFFER_BYTES: Final = 512

_BEGIN: Final = struct.Struct(">BI")
_COUNT: Final = struct.Struct(">Q")
_ID: Final = 2


class Step(IntEnum):
    """What a LINK message says."""

    OFFER = 1
    FAILED = 2
    SWITCHED = 3
    READING = 4
    BROKEN = 5
    RECEIVED = 6
    ACCEPT = 7
    WRITTEN = 8
    WAYS = 9


_WITH_COUNT: Final = Step.RECEIVED, Step.WRITTEN
_WITH_SECRETS: Final = Step.OFFER, Step.ACCEPT


class LinkMessage(NamedTuple):
    """A decoded LINK message, one step in setting up or monitoring a direct connection.

    The meaning of two fields depends on ``step``. ``offer`` holds the encoded offer (OFFER), the acceptance (ACCEPT),
    or the fields of WAYS. ``messages`` is a count of messages (RECEIVED), of records (WRITTEN), or of bytes (READING).
    """

    step: Step
    attempt: int
    offer: bytes = b""
    messages: int = 0


def encode_link(message: LinkMessage) -> bytes:
    """Encode a LINK message, which is about a direct connection. Returns the whole frame, header included."""
    rest = message.offer
    if message.step in _WITH_COUNT or (message.step is Step.READING and message.messages):
        rest = _COUNT.pack(message.messages)
    return pack_header(LINK, 0) + _BEGIN.pack(message.step, message.attempt) + rest


def decode_link(frame: bytes) -> LinkMessage:
    """Decode a LINK frame, a message about a direct connection. Raises DecodeError."""
    rest = frame[HEADER_SIZE + _BEGIN.size :]
    try:
        step, attempt = _BEGIN.unpack_from(frame, HEADER_SIZE)
        step = Step(step)
        messages = _COUNT.unpack(rest)[0] if step in _WITH_COUNT or (step is Step.READING and rest) else 0
    except ValueError, struct.error:
        raise DecodeError("LINK has an unknown step or the wrong length") from None
    if step is Step.WAYS:
        return LinkMessage(step, attempt, rest)
    if step not in _WITH_SECRETS:
        return LinkMessage(step, attempt, b"", messages)
    if len(rest) > MAX_OFFER_BYTES:
        raise DecodeError("the offer in LINK is too long")
    return LinkMessage(step, attempt, rest)


def is_link(frame: bytes) -> bool:
    """Whether a sent message is a LINK message (about a direct connection). ``frame`` is its first frame."""
    return frame[_ID] == LINK


def without_secrets(frame: bytes) -> bytes:
    """Return a LINK frame that is safe to store in a recording: an offer or acceptance contains secrets, so its bytes
    are replaced by zeros.
    """
    begin = HEADER_SIZE + _BEGIN.size
    if len(frame) > begin and frame[HEADER_SIZE] in _WITH_SECRETS:
        return frame[:begin] + bytes(len(frame) - begin)
    return frame
