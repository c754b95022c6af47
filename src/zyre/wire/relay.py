"""Shouts that the nodes of a large cluster pass on to each other (extension ``roster``).

Each process numbers its relayed shouts from 1. A stream is the UUID and the incarnation of that process, 24 bytes.

     96 RELAYED  the fields of ``Relayed``
     97 HEADS    for some streams, the number up to which the sender has all shouts
     98 FETCH    "send me the shouts of this stream, from this number on"
     99 BEGIN    the answer to a FETCH without a number: "for you, the stream begins with this number"
    100 AFTER    "I send you nothing until you have my shouts up to this number"
    101 REACHED  the answer to AFTER
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.wire.codec import Number4, ShortStr, raw

__all__ = [
    "AFTER",
    "BEGIN",
    "FETCH",
    "HEADS",
    "MESSAGE_NAMES",
    "REACHED",
    "RELAYED",
    "Fetch",
    "Heads",
    "Position",
    "Relayed",
]

RELAYED: Final = 96
HEADS: Final = 97
FETCH: Final = 98
BEGIN: Final = 99
AFTER: Final = 100
REACHED: Final = 101

MESSAGE_NAMES: Final = {
    RELAYED: "RELAYED",
    HEADS: "HEADS",
    FETCH: "FETCH",
    BEGIN: "BEGIN",
    AFTER: "AFTER",
    REACHED: "REACHED",
}

Stream: TypeAlias = Annotated[bytes, raw(24)]


class Relayed(NamedTuple):
    """Shouts of one sender to one group, under one number."""

    stream: Stream
    number: Number4
    follows: bool
    """Whether other nodes may still store the previous shout. Otherwise a new receiver begins with this one."""
    group: ShortStr
    served: bytes
    """The UUIDs of the members that get the shouts from the sender itself, 16 bytes each."""
    entry: bytes
    """The sender's entry, if it has changed since the previous shout. So its Join event comes before the shout."""
    contents: tuple[tuple[bytes, ...], ...]


class Position(NamedTuple):
    """The content of BEGIN, AFTER and REACHED."""

    stream: Stream
    number: Number4


class Heads(NamedTuple):
    positions: tuple[Position, ...]


class Fetch(NamedTuple):
    """A request for shouts. With the number 0, it asks for those of the last ``milliseconds``."""

    stream: Stream
    number: Number4
    milliseconds: Number4
