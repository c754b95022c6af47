"""The state of the direct connection to one peer. ``membership.direct_links`` changes it."""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from zyre.roster import SHARED_MEMORY

__all__ = ["SAME_ROUND", "DirectLink", "Phase"]

#: For this number of seconds after a failed attempt, a node makes no offer in return for one that it cannot use. The
#: two nodes would otherwise answer each other's offers without an end.
SAME_ROUND: Final = 15.0


class Phase(Enum):
    """The state of the direct connection to a peer, a socket that replaces ZeroMQ."""

    IDLE = auto()
    OFFERED = auto()
    DIALLING = auto()
    OPEN = auto()
    BROKEN = auto()
    """The connection is closed, and the peer has not reported yet how many messages it has received on it."""


class DirectLink:
    """State of the direct connection to one peer, a socket that replaces ZeroMQ."""

    __slots__ = (
        "announced", "asked", "attempt", "checks", "distrust", "distrusted_until", "has_offered", "is_new", "is_read",
        "longest", "pause", "paused_at", "phase", "received", "repeats", "sends", "shares", "uncounted", "was_read",
    )  # fmt: skip

    def __init__(self) -> None:
        self.phase = Phase.IDLE
        self.is_new = True
        """True until the first attempt to open a direct connection for the present ZeroMQ link."""
        self.attempt = 0
        self.checks = 0
        """Number of DirectCheck timers that were started for the peer."""
        self.has_offered = False
        """Whether this node has offered a connection since the last pause between attempts."""
        self.pause = 0.0
        """Time in seconds between the last failed attempt to open a direct connection and the next one."""
        self.paused_at = -SAME_ROUND
        """The time of the last failed attempt."""
        self.distrust = 0.0
        """Length in seconds of the pause after the last connection on which records were altered or withheld."""
        self.distrusted_until = 0.0
        """The end of that pause. Until then, this node neither offers nor accepts a connection."""
        self.sends = False
        """Whether this node sends its messages on the direct connection."""
        self.shares = False
        """Whether large frames to the peer pass through shared memory."""
        self.longest = 0
        """Size in bytes of the largest message that the peer accepts in one piece instead of many."""
        self.repeats = False
        """Whether the last SWITCHED message (which announces that the next messages use the direct connection) only
        repeated an earlier one. Then it does not matter if a full ZeroMQ link refuses it."""
        self.was_read = False
        """Whether the peer has confirmed that it reads the direct connection."""
        self.announced = False
        """Whether the peer has announced that it sends its messages on the direct connection."""
        self.is_read = False
        """Whether this node reads the direct connection."""
        self.uncounted = 0
        """Number of the attempt that has opened a connection, until the I/O layer reports how many messages were
        received on it; otherwise 0. The next attempt may begin earlier."""
        self.received = (0, 0)
        """About the last direct connection that was closed: the number of its attempt, and how many messages were
        received on it."""
        self.asked = 0
        """Number of the last connection attempt that was open here when the peer asked how many messages had arrived on
        it; 0 if there is none. This node then closes the connection before it answers."""

    def begin(self, phase: Phase, attempt: int) -> None:
        """Reset the state for a new attempt to open a direct connection."""
        self.phase, self.attempt = phase, attempt
        self.is_new = self.sends = self.was_read = self.announced = self.is_read = False
        self.longest = 0

    @property
    def way(self) -> str:
        """How messages reach the peer, as ``Peer.link`` says it."""
        if not self.sends:
            return "zeromq"
        return SHARED_MEMORY if self.shares else "direct"
