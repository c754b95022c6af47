"""The states of a direct connection, and the transitions that are permitted.

A connection has one state of each kind. They are separate because different threads change them: ``Life``, ``Window``
and ``Writing`` change under the node's lock, ``Reading`` and ``Duty`` in the thread that reads the inbox. Each change
is one assignment, so another thread never sees half of it.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final, TypeVar

__all__ = [
    "ACCEPTING", "ACKNOWLEDGE", "ALTERED", "CLOSED", "FREE", "FULL", "INTACT", "LOST", "NOTHING", "PUSHED", "REFUSED",
    "SETTLE", "SLOW", "TRANSITIONS", "UNWATCHED", "WATCHED", "Duty", "Life", "Reading", "State", "Window", "Writing",
]  # fmt: skip

S = TypeVar("S", bound="State")


class State(Enum):
    """Base class of the kinds of states."""

    __hash__ = object.__hash__  # that of Enum is written in Python

    def to(self, following: S) -> S:
        """Return the next state. Raises RuntimeError if it is a change that ``TRANSITIONS`` does not permit."""
        if following is self or following in TRANSITIONS[self]:
            return following
        raise RuntimeError(f"a direct connection cannot change from {self} to {following}; please report this defect")


class Life(State):
    """How this node uses the connection."""

    UNWATCHED = auto()
    """This node may send. The peer's messages stay in the socket, because they could overtake those on ZeroMQ."""
    WATCHED = auto()
    """This node also reads the peer's messages."""
    CLOSED = auto()
    """Unconfirmed messages can still be taken back."""


class Window(State):
    """Whether the protocol code may send."""

    ACCEPTING = auto()
    FULL = auto()
    """A message was refused, because too many were unconfirmed. Lasts until half of the window is free."""


class Writing(State):
    """Which thread writes the bytes that the socket did not take at once."""

    FREE = auto()
    """Any thread that holds the node's lock."""
    PUSHED = auto()
    """Only the sender of a large message, without the lock."""
    SLOW = auto()
    """As in FREE, but no sender may push, because the peer has read too slowly. Lasts until all bytes are written."""
    REFUSED = auto()
    """Writing has failed, because the peer has closed the connection. Its last messages may still be unread."""


class Reading(State):
    """The condition of the received stream."""

    INTACT = auto()
    LOST = auto()
    """The peer has closed the connection, or has sent an invalid message."""
    ALTERED = auto()
    """Bytes were changed on their way. Only encrypted connections notice that."""


class Duty(State):
    """The work for ``DirectLinks.settle`` after a read."""

    NOTHING = auto()
    SETTLE = auto()
    """An acknowledgement has arrived, or the stream has ended."""
    ACKNOWLEDGE = auto()
    """The peer has asked for an acknowledgement. Includes SETTLE."""


# Shortcuts: before Python 3.12, reading an attribute of an enumeration takes as long as a function call.
UNWATCHED: Final = Life.UNWATCHED
WATCHED: Final = Life.WATCHED
CLOSED: Final = Life.CLOSED
ACCEPTING: Final = Window.ACCEPTING
FULL: Final = Window.FULL
FREE: Final = Writing.FREE
PUSHED: Final = Writing.PUSHED
SLOW: Final = Writing.SLOW
REFUSED: Final = Writing.REFUSED
INTACT: Final = Reading.INTACT
LOST: Final = Reading.LOST
ALTERED: Final = Reading.ALTERED
NOTHING: Final = Duty.NOTHING
SETTLE: Final = Duty.SETTLE
ACKNOWLEDGE: Final = Duty.ACKNOWLEDGE

#: The states that may follow each state. A connection begins with the first state of each kind.
TRANSITIONS: Final[Mapping[State, tuple[State, ...]]] = {
    UNWATCHED: (WATCHED, CLOSED),
    WATCHED: (CLOSED,),
    CLOSED: (),
    ACCEPTING: (FULL,),
    FULL: (ACCEPTING,),
    FREE: (PUSHED, REFUSED),
    PUSHED: (FREE, SLOW),
    SLOW: (FREE, REFUSED),
    REFUSED: (),
    INTACT: (LOST, ALTERED),
    LOST: (),
    ALTERED: (),
    NOTHING: (SETTLE, ACKNOWLEDGE),
    SETTLE: (NOTHING, ACKNOWLEDGE),
    ACKNOWLEDGE: (NOTHING,),
}
