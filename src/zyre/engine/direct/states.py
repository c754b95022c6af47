"""The states of a direct connection, and the transitions that are permitted.

A connection consists of five small state machines. They are separate because different threads change them:
``ConnectionState``, ``Window`` and ``Writing`` change under the node's lock, ``Reading`` and ``Duty`` in the thread
that reads the node's sockets. Each transition is a single assignment, so other threads never see an intermediate
state.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

__all__ = [
    "ACCEPTING", "ACKNOWLEDGE", "ALTERED", "CLOSED", "FREE", "FULL", "INTACT", "LOST", "NOTHING", "PUSHED", "REFUSED",
    "SETTLE", "SLOW", "TRANSITIONS", "UNWATCHED", "WATCHED", "Duty", "ConnectionState", "Reading", "State", "Window",
    "Writing",
]  # fmt: skip


class State(Enum):
    """Base class of the five enumerations below. It checks their transitions."""

    __hash__ = object.__hash__  # faster than ``Enum.__hash__``, which is written in Python

    def to[S: State](self, following: S) -> S:
        """Return the next state. Raises RuntimeError if it is a change that ``TRANSITIONS`` does not permit."""
        if following is self or following in TRANSITIONS[self]:
            return following
        raise RuntimeError(f"a direct connection cannot change from {self} to {following}; please report this defect")


class ConnectionState(State):
    """How this node uses the connection."""

    UNWATCHED = auto()
    """We may send, but don't read yet: the peer's messages could overtake earlier ones that are still on ZeroMQ."""
    WATCHED = auto()
    """This node also reads the peer's messages."""
    CLOSED = auto()
    """The socket is shut down. Unacknowledged messages can still be reclaimed, to be retransmitted over ZeroMQ."""


class Window(State):
    """The state of the send window, which decides whether the protocol code may send."""

    ACCEPTING = auto()
    FULL = auto()
    """A message was refused because too many were unacknowledged. This lasts until half of the window is free."""


class Writing(State):
    """Which thread writes the bytes that the socket did not take at once."""

    FREE = auto()
    """Any thread that holds the node's lock may write."""
    PUSHED = auto()
    """Only the sender of a large message may write. It does so without holding the lock."""
    SLOW = auto()
    """Like FREE, but senders may not start a blocking write (``push``), because the last one timed out. This lasts
    until all buffered bytes are written.
    """
    REFUSED = auto()
    """Writing has failed, because the peer has closed the connection. Its last messages may still be unread."""


class Reading(State):
    """The condition of the received stream."""

    INTACT = auto()
    LOST = auto()
    """The peer has closed the connection, or has sent an invalid message."""
    ALTERED = auto()
    """Bytes were tampered with in transit. Only encrypted connections can detect that."""


class Duty(State):
    """What remains to be done after reading a connection, such as sending an acknowledgement. Reading happens without
    the node's lock, so this work is left to ``DirectLinks.settle``, which holds the lock.
    """

    NOTHING = auto()
    SETTLE = auto()
    """An acknowledgement has arrived, or the stream has ended."""
    ACKNOWLEDGE = auto()
    """The peer has requested an acknowledgement. The work of SETTLE is done as well."""


# Enum members are cached in globals, which are read faster.
UNWATCHED: Final = ConnectionState.UNWATCHED
WATCHED: Final = ConnectionState.WATCHED
CLOSED: Final = ConnectionState.CLOSED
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
