"""A *stream* is the numbered sequence of relayed shouts from one process. This module has a receiver's view of it.

A node must deliver all shouts that were sent after its own start. So it begins a stream just after the last shout that
is known to be older than the node. It learns that from its neighbours, which report the ages of shouts. An age needs no
common clock, and a delay in transmission only makes the shout look younger, which is the safe direction.
"""

from __future__ import annotations

from itertools import chain
from typing import Final

from zyre.identity import PeerId

__all__ = ["Stream", "stream_of"]

#: When the stored copy of a shout expires, the stream may keep the shout's number and time. From these timestamps, a
#: new node can estimate how many shouts it has missed. The two constants are the maximum number of timestamps, and the
#: minimum interval between two of them in seconds.
_MAX_TIMESTAMPS, _MIN_TIMESTAMP_INTERVAL = 16, 1.0
_UUID_BYTES: Final = 16


def stream_of(peer: PeerId, incarnation: int) -> bytes:
    return peer.octets + incarnation.to_bytes(8)


class Stream:
    """This node's progress in the relayed shouts of one sender.

    ``moved_at`` is measured by ``Table.uptime``. All other times are those of the node's clock.
    """

    __slots__ = (
        "asked", "copies", "groups", "head", "incarnation", "timestamps", "moved_at", "next", "older", "owed", "peer",
        "serial", "shown", "source", "proof", "proven", "withheld",
    )  # fmt: skip

    def __init__(self, name: bytes, uptime: float) -> None:
        self.peer, self.incarnation = PeerId.parse(name[:_UUID_BYTES]), int.from_bytes(name[_UUID_BYTES:])
        self.next = 0
        """Number of the next shout to deliver. It is 0 until this node knows at which number to begin."""
        self.head = 0
        """Number of the newest shout that is known to exist."""
        self.older = 0
        """Number of the newest shout that is known to have been sent before this node started."""
        self.shown = 0
        """Number of the last copy that was delivered to the program."""
        self.copies: dict[int, tuple[float, bytes]] = {}
        """The stored copies, each with the time of its arrival."""
        self.groups: set[str] = set()
        """Some groups to which the sender has shouted. They hint at the groups of the lost ones."""
        self.timestamps: tuple[tuple[int, float], ...] = ()
        """Pairs of number and time for some shouts that have no stored copy. The shout already existed at that time."""
        self.moved_at = uptime
        """When this node last delivered a shout of this stream, or first noticed that it lacked one."""
        self.serial = 0
        self.source: PeerId | None = None
        """A neighbour that has the missing shouts."""
        self.asked = (0, 0)
        """The first number that the last FETCH requested, and how many times that number has been requested."""
        self.owed = 0
        """If the sender is holding back messages until this node has its earlier shouts: the number of the last of
        those shouts. Otherwise 0."""
        # The following attributes are needed only in a cluster with a certificate authority.
        self.proven = 0
        """Highest shout number that the sender itself has confirmed, as opposed to a neighbour's claim."""
        self.proof = b""
        """The latest signed copy, without its content. It proves to other nodes that this shout number exists."""
        self.withheld = 0, ""
        """Number and group of a shout that this node is allowed to read, but has received only as a blank copy."""

    def add_timestamp(self, number: int, at: float) -> None:
        """Remember that the shout with this number already existed at the time ``at``."""
        marks = self.timestamps
        if marks and number <= marks[-1][0]:
            return
        if len(marks) > 1 and marks[-1][1] < marks[-2][1] + _MIN_TIMESTAMP_INTERVAL:
            marks = marks[:-1]
        self.timestamps = (*marks[1 - _MAX_TIMESTAMPS :], (number, at))

    def last_before(self, moment: float) -> tuple[int, float]:
        """Return the newest shout that is known to have existed at ``moment``, as a pair of number and timestamp."""
        known = chain(self.timestamps, ((number, at) for number, (at, _) in self.copies.items()))
        return max((one for one in known if one[1] <= moment), default=(0, moment))

    def age_of(self, number: int, now: float) -> float:
        """Return a lower bound for the age of a shout, in seconds."""
        if number in self.copies:
            return now - self.copies[number][0]
        return now - min((at for marked, at in self.timestamps if marked >= number), default=now)

    def note_older(self, number: int, at: float) -> None:
        """Record that a shout existed at the time ``at``, before this node started, so it need not be delivered."""
        if not self.next and number > self.older:
            self.older = number
            self.add_timestamp(number, at)

    def can_begin(self) -> bool:
        """Whether this node can begin to deliver the stream's shouts. The first one would be the shout after ``older``,
        the last that is known to have been sent before this node started.

        If that first shout is missing, the node waits, because a neighbour may still report that it is too old as well.
        """
        return self.older >= self.head or self.older + 1 in self.copies
