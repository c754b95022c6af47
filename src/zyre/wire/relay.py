"""Shouts that the nodes of a large cluster pass on to each other (extension ``roster``).

Specified in docs/reference/protocol/wire-roster.md.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from zyre.errors import DecodeError
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Layout, Number4, Number8, ShortStr, raw
from zyre.wire.gaps import Total

__all__ = [
    "AFTER",
    "BEGIN",
    "FETCH",
    "HEADS",
    "MESSAGE_NAMES",
    "REACHED",
    "RELAYED",
    "Begin",
    "Fetch",
    "Heads",
    "Position",
    "Relayed",
    "without_contents",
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
    """The UUIDs of the peers to which the sender shouts over a connection, 16 bytes each."""
    entry: bytes
    """The sender's entry, if it has changed since the previous shout. So its Join event comes before the shout."""
    contents: tuple[tuple[bytes, ...], ...]
    places: tuple[Number8, ...] = ()
    """For each of ``served``: the position of the first shout among all messages to that peer, from 1; otherwise 0."""
    totals: tuple[Total, ...] = ()
    """For peers that may have lost earlier messages, and have no connection."""


class Position(NamedTuple):
    """The content of AFTER and REACHED."""

    stream: Stream
    number: Number4


class Begin(NamedTuple):
    stream: Stream
    number: Number4
    ages: tuple[tuple[Number4, Number8], ...] = ()
    """Numbers of shouts, each with its least age in milliseconds. With these, the receiver chooses the beginning."""


class Heads(NamedTuple):
    positions: tuple[Position, ...]
    ages: tuple[Number8, ...] = ()
    """For each position: the least age of that shout in milliseconds."""


class Fetch(NamedTuple):
    """A request for shouts. With the number 0, it asks for those of the last ``milliseconds``."""

    stream: Stream
    number: Number4
    milliseconds: Number4


_RELAYED: Final = Layout(Relayed)


def without_contents(fields: bytes) -> bytes:
    """The fields of RELAYED with zeros in place of the program's frames, for a journal. Empty if they are damaged."""
    try:
        copy = _RELAYED.decode(fields)
    except DecodeError:
        return b""
    blank = tuple(tuple(bytes(len(frame)) for frame in content) for content in copy.contents)
    plain = _RELAYED.encode(copy._replace(contents=blank))
    # A proof keeps only the length of its salt. With the salt, a reader could test guesses of the contents.
    return (plain + fields[len(plain) :][:4]).ljust(len(fields), b"\0")
