"""The messages that number, acknowledge and hold back a program's whispers and shouts.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.bundle import Content, decode_bundle, encode_bundle
from zyre.wire.codec import Number1, Number4, ShortStr
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "ACK", "ANY_GROUP", "BUNDLE", "EVERY_GROUP", "EVERY_RELIABLE", "GAP", "HOLD", "INTERNAL", "LAST", "LOST",
    "MESSAGE_NAMES", "MIXED", "NUMBERED", "PROBE", "PROMPT", "READING", "RELIABLE", "SHOUT", "STAMP", "WHISPER",
    "Ack", "Hold", "Probe", "decode_losses", "decode_mixed", "encode_losses", "encode_mixed", "has_many", "is_single",
    "messages_in",
]  # fmt: skip

NUMBERED: Final = 64
PROBE: Final = 65
ACK: Final = 66
HOLD: Final = 67
MESSAGE_NAMES: Final = {NUMBERED: "NUMBERED", PROBE: "PROBE", ACK: "ACK", HOLD: "HOLD"}

#: The first fields of NUMBERED: flags, kind, attempt, count of messages, stream and number.
STAMP: Final = struct.Struct(">BBBHIQ")
#: Flags of NUMBERED. PROMPT asks for an ACK at once. INTERNAL marks messages that never enter the event queue.
PROMPT: Final = 1
INTERNAL: Final = 2
#: The kinds of NUMBERED, which say what follows the stamp.
LOST: Final = 0
RELIABLE: Final = 1
WHISPER: Final = 2
SHOUT: Final = 3
BUNDLE: Final = 4
MIXED: Final = 5

#: Flags of ACK. GAP asks the sender to go back to ``position``. LAST means that the receiver is about to stop.
GAP: Final = 1
LAST: Final = 2

#: Flags of HOLD: the sender must hold back all lossless messages, or all reliable ones. READING says that the program
#: reads its events, although the node withholds its acknowledgements.
EVERY_GROUP: Final = 1
EVERY_RELIABLE: Final = 2
READING: Final = 4

#: In a notice of losses, this name stands for the groups that the sender could not list.
ANY_GROUP: Final = "*"


class Probe(NamedTuple):
    """Asks for an ACK. ``position`` is the number of NUMBERED messages that have been sent before this one."""

    attempt: Number1
    stream: Number4
    position: int


class Ack(NamedTuple):
    """Confirms the NUMBERED messages below ``position``. ``attempt`` repeats that of the message that caused it."""

    flags: Number1
    attempt: Number1
    stream: Number4
    position: int


class Hold(NamedTuple):
    """Asks a sender to let its program wait before it shouts to a group that matches one of the ``patterns``."""

    flags: Number1
    patterns: tuple[ShortStr, ...]
    awaited: tuple[PeerId, ...] = ()
    """The nodes for which the program that asks is itself waiting, directly or through others."""


class _Losses(NamedTuple):
    groups: tuple[tuple[ShortStr, int], ...]


def encode_losses(groups: Mapping[str, int]) -> bytes:
    """Encode how many messages to each group were given up. The empty group stands for whispers."""
    return encode_extension(_Losses(tuple(groups.items())))


def decode_losses(frame: bytes) -> tuple[tuple[str, int], ...]:
    """Decode a notice of losses, which begins at ``HEADER_SIZE``. Raises DecodeError."""
    return decode_extension(_Losses, frame).groups


def encode_mixed(groups: Sequence[str], contents: Sequence[Content]) -> tuple[bytes, bytes]:
    """Encode shouts to several groups: a table with the group of each, and then a bundle of their contents."""
    places = {group: place for place, group in enumerate(dict.fromkeys(groups))}
    fields, body = encode_bundle("", contents)
    table = struct.pack(f">{len(groups) + 1}H", len(groups), *map(places.__getitem__, groups))
    return b"".join((len(places).to_bytes(2), *map(pack_string, places), table, fields)), body


def decode_mixed(frame: bytes, contents: Sequence[bytes]) -> tuple[list[str], Iterator[Content]]:
    """The opposite of ``encode_mixed``, for fields that begin at ``HEADER_SIZE``. Raises DecodeError."""
    cursor = Cursor(frame, HEADER_SIZE)
    names = [cursor.string("group") for _ in range(cursor.number2("groups"))]
    count = cursor.number2("messages")
    places = struct.unpack(f">{count}H", cursor.raw(2 * count, "table"))
    found = decode_bundle(frame[-cursor.left - HEADER_SIZE :], list(map(bytes, contents)))
    if found.messages != count or max(places) >= len(names) or not all(names):
        raise DecodeError("the table of groups in NUMBERED does not fit its messages")
    return list(map(names.__getitem__, places)), found.contents()


def messages_in(frame: bytes) -> int:
    """The number of messages in a NUMBERED, given its first frame."""
    return int(STAMP.unpack_from(frame, HEADER_SIZE)[3])


def is_single(frame: bytes) -> bool:
    """Whether a NUMBERED, given its first frame, has one message, with its frames as they are."""
    return len(frame) >= HEADER_SIZE + STAMP.size and STAMP.unpack_from(frame, HEADER_SIZE)[1] in (WHISPER, SHOUT)


def has_many(frame: bytes) -> bool:
    """Whether the message with this first frame is a NUMBERED that stands for several messages."""
    return frame[2] == NUMBERED and len(frame) >= HEADER_SIZE + STAMP.size and messages_in(frame) > 1
