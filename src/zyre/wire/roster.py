"""The messages with which the nodes of a large cluster exchange their member lists (extension ``roster``). Each member
is described by one *entry*.

The entries in a message are divided by a separator byte. A receiver can thus split a thousand entries with one call,
and decode only those that it does not know yet.

Specified in docs/reference/protocol/wire-roster.md.
"""

from __future__ import annotations

import struct
from collections.abc import Container
from enum import IntEnum
from typing import Final, NamedTuple

from zyre.config import BASE_EXTENSIONS
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.codec import Dictionary, Layout, Number1, Number4, Number8, Rest, ShortStr
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "CHOSEN",
    "ENTRIES_AT",
    "KEEP",
    "MESSAGE_NAMES",
    "OTHERS",
    "PARENT",
    "QUIET",
    "REST",
    "RESTED",
    "SEPARATOR",
    "SHORT",
    "SPARSE",
    "STATUS",
    "TRUSTS",
    "WANTS_WHOLE",
    "WHOLE",
    "WORRIED",
    "Details",
    "Member",
    "Resting",
    "State",
    "decode_member",
    "decode_size",
    "decode_status",
    "encode_member",
    "escape",
    "extension_bits",
    "extensions_of",
    "pack_status",
    "unescape",
]

STATUS: Final = 92
REST: Final = 93
RESTED: Final = 94
OTHERS: Final = 95

MESSAGE_NAMES: Final = {STATUS: "STATUS", REST: "REST", RESTED: "RESTED", OTHERS: "OTHERS"}

#: Flag of STATUS: the sender has chosen the receiver as a neighbour.
CHOSEN: Final = 1
#: Flag of STATUS: the sender still needs this connection, so there is no point in asking to close it.
KEEP: Final = 2
#: Flag of STATUS: the receiver is the sender's parent in the tree of the cluster.
PARENT: Final = 4
#: Flag of STATUS: the sender keeps connections only to some peers.
SPARSE: Final = 8
#: Flag of STATUS: the sender's member list has not changed recently, so its digest should equal the receiver's.
QUIET: Final = 16
#: Flag of STATUS: the message has all entries of the sender.
WHOLE: Final = 32
#: Flag of STATUS: the sender asks for all entries of the receiver.
WANTS_WHOLE: Final = 64
#: Flag of STATUS: the sender has too few descriptors to connect to all peers.
SHORT: Final = 128

#: Flag of STATUS: a neighbour of the sender is silent. The byte for flags is full, so this flag and the next are sent
#: in the two highest bits of the byte ``depth``.
WORRIED: Final = 64 << 8
#: Flag of STATUS: the sender needs only infrequent heartbeats from the receiver.
TRUSTS: Final = 128 << 8
_DEPTH: Final = 63

SEPARATOR: Final = b"\n"
#: The header in a member's roster entry that lists the shared data that the member has open; see
#: ``services.tree.uses``.
USES_HEADER: Final = "X-ZYRE-USES"

#: The option or notice for each bit of ``Details.extensions``, starting with the lowest bit. The positions are part of
#: the wire format, so new names must be appended. Every member has the base set of extensions.
_EXTENSIONS: Final = ("circuits", "direct", "durable", "memory", "roster", "private", "same-uuid", "in-order", "open")

_STATUS: Final = struct.Struct(">BIQ16sB")
ENTRIES_AT: Final = HEADER_SIZE + _STATUS.size


class State(IntEnum):
    """The state of a member in its roster entry. If two entries for a member have the same version, the one with the
    higher state wins.
    """

    ALIVE = 0
    RUMOURED = 1
    """Some node considers the member gone, but perhaps only because of a network partition. This is handled like
    SUSPECTED, but the member gets more time to refute it.
    """
    SUSPECTED = 2
    """A neighbour receives nothing from the member. The member will be removed unless it soon refutes this by
    publishing an entry with a higher version.
    """
    GONE = 3


class Details(NamedTuple):
    """The content of a member's HELLO."""

    incarnation: Number8
    extensions: Number4
    endpoint: ShortStr
    name: ShortStr
    groups: tuple[ShortStr, ...]
    headers: Dictionary


class Member(NamedTuple):
    """The roster entry of one member. Only the member itself may increase ``version``."""

    peer: PeerId
    version: Number8
    state: Number1
    details: Details | None = None
    """Present if the member is alive."""
    reason: ShortStr = ""
    """The reason for the Exit event, if the member is not alive."""
    shouts: Number4 = 0
    """If the member has left: the number of its last relayed shout, provided that this shout may still be in flight.
    Otherwise 0.
    """


class Resting(NamedTuple):
    """The content of REST, which proposes to close an unneeded connection, and of its reply RESTED. The reply echoes
    ``token``.
    """

    token: Number4
    entry: Rest


_MEMBER: Final = Layout(Member)


def escape(fields: bytes) -> bytes:
    return fields.replace(b"\x1b", b"\x1b1").replace(SEPARATOR, b"\x1b2")


def unescape(entry: bytes) -> bytes:
    """Raises DecodeError."""
    if SEPARATOR in entry:
        raise DecodeError("an entry contains the separator")
    return entry.replace(b"\x1b2", SEPARATOR).replace(b"\x1b1", b"\x1b")


def encode_member(member: Member) -> bytes:
    return escape(_MEMBER.encode(member))


def decode_member(entry: bytes) -> Member:
    """Decode an entry. Raises DecodeError."""
    return _MEMBER.decode(unescape(entry))


def pack_status(flags: int, members: int, digest: int, root: bytes, depth: int) -> bytes:
    """Encode the fields of STATUS before its entries."""
    return _STATUS.pack(flags & 0xFF, members, digest, root, depth | flags >> 8)


def decode_size(frame: bytes) -> tuple[int, int]:
    """Return the flags and the number of members in a STATUS. Raises DecodeError."""
    if len(frame) < ENTRIES_AT:
        raise DecodeError("STATUS is truncated")
    return _STATUS.unpack_from(frame, HEADER_SIZE)[:2]


def decode_status(frame: bytes) -> tuple[int, int, int, bytes, int, list[bytes]]:
    """Return the flags, members, digest, root, depth and entries of a STATUS. Raises DecodeError."""
    if len(frame) < ENTRIES_AT:
        raise DecodeError("STATUS is truncated")
    flags, members, digest, root, depth = _STATUS.unpack_from(frame, HEADER_SIZE)
    entries = frame[ENTRIES_AT:]
    flags |= (depth & ~_DEPTH) << 8
    return flags, members, digest, root, depth & _DEPTH, entries.split(SEPARATOR) if entries else []


def extension_bits(extensions: Container[str]) -> int:
    return sum(1 << place for place, name in enumerate(_EXTENSIONS) if name in extensions)


def extensions_of(bits: int) -> frozenset[str]:
    return BASE_EXTENSIONS.union(name for place, name in enumerate(_EXTENSIONS) if bits >> place & 1)
