"""The messages with which the nodes of a large cluster forward shouts to each other (extension ``roster``).

Specified in docs/reference/protocol/wire-roster.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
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
    "After",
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
    """One or more shouts from one sender to one group. They are forwarded together, under a single sequence number."""

    stream: Stream
    number: Number4
    follows: bool
    """Whether other nodes may still have the sender's previous relayed shout in store. If not, a new receiver starts
    the stream with this message.
    """
    group: ShortStr
    served: bytes
    """The UUIDs, 16 bytes each, of the peers that get these shouts directly from the sender, and so must not deliver
    them again.
    """
    entry: bytes
    """The sender's roster entry, if it has changed since the previous shout. Sending it along ensures that receivers
    report the sender's Join event before the shout.
    """
    contents: tuple[tuple[bytes, ...], ...]
    places: tuple[Number8, ...] = ()
    """For each peer in ``served``, the position of the first of these shouts among all messages to that peer, counted
    from 1, or 0 if there is none. The extension ``gaps`` uses it to detect losses.
    """
    totals: tuple[Total, ...] = ()
    """Message totals for peers that may have lost earlier messages, and to which the sender has no connection for a
    TOTAL.
    """


class After(NamedTuple):
    """A position, and the ``groups`` that the sender's total would name. The total is held back until REACHED."""

    stream: Stream
    number: Number4
    groups: tuple[ShortStr, ...] = ()


class Position(NamedTuple):
    """The content of REACHED."""

    stream: Stream
    number: Number4


class Begin(NamedTuple):
    stream: Stream
    ages: tuple[tuple[Number4, Number8], ...]
    """Pairs of a shout's number and a lower bound of its age in milliseconds. The receiver uses them to skip the shouts
    that were sent before it started.
    """


class Heads(NamedTuple):
    positions: tuple[Position, ...]
    ages: tuple[Number8, ...] = ()
    """For each item of ``positions``, a lower bound of the age of that shout in milliseconds."""


class Fetch(NamedTuple):
    """Requests the relayed shouts of a stream from ``number`` on. If ``number`` is 0, it asks for the shouts of the
    last ``milliseconds`` instead.
    """

    stream: Stream
    number: Number4
    milliseconds: Number4


_RELAYED: Final = Layout(Relayed)


def without_contents(fields: bytes) -> bytes:
    """Return the fields of a RELAYED message with the application's frames replaced by zeros, so that a journal can
    store them without the content. Returns empty bytes if the fields cannot be decoded.
    """
    try:
        copy = _RELAYED.decode(fields)
    except DecodeError:
        return b""
    blank = tuple(tuple(bytes(len(frame)) for frame in content) for content in copy.contents)
    plain = _RELAYED.encode(copy._replace(contents=blank))
    # In a signed message, a salt and a hash of the contents follow. Keep only the length field of the salt, and zero
    # the rest. Otherwise, a reader of the journal could guess the contents and check the guess against the hash.
    return (plain + fields[len(plain) :][:4]).ljust(len(fields), b"\0")
