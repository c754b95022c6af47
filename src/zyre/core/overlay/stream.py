"""What a node knows of the relayed shouts of one process.

A node is owed the shouts that were sent after its own start. So it begins a stream behind the last shout that is proven
to be older. Neighbours give the proof as an age, which needs no common clock, and stays true if it is delayed.
"""

from __future__ import annotations

from itertools import chain
from typing import Final

from zyre.identity import PeerId

__all__ = ["Stream", "stream_of"]

#: Number of times that are kept for shouts without a copy, and the least seconds between them. They tell a new node
#: roughly how many shouts it has missed.
_MARKS, _BETWEEN_MARKS = 16, 1.0
_UUID: Final = 16


def stream_of(peer: PeerId, incarnation: int) -> bytes:
    return peer.octets + incarnation.to_bytes(8)


class Stream:
    """``moved_at`` is a time of ``Table.lived``. All others are times of the node's clock."""

    __slots__ = (
        "asked", "copies", "head", "incarnation", "marks", "moved_at", "next", "older", "owed", "peer", "serial",
        "shown", "source", "proof", "proven", "withheld",
    )  # fmt: skip

    def __init__(self, name: bytes, lived: float) -> None:
        self.peer, self.incarnation = PeerId.parse(name[:_UUID]), int.from_bytes(name[_UUID:])
        self.next = 0
        """Number of the next shout to deliver; 0 until it is known where the stream begins for this node."""
        self.head = 0
        """Highest number that is known to exist."""
        self.older = 0
        """Highest number that is known to be older than this node."""
        self.shown = 0
        """Number of the last copy that the program got."""
        self.copies: dict[int, tuple[float, bytes]] = {}
        """The stored copies, each with the time of its arrival."""
        self.marks: tuple[tuple[int, float], ...] = ()
        """Some numbers without a copy, each with a time at which it existed."""
        self.moved_at = lived
        """When this node last had all shouts, or delivered one."""
        self.serial = 0
        self.source: PeerId | None = None
        """A neighbour that has the missing shouts."""
        self.asked = (0, 0)
        """The number with which the last FETCH began, and how often it was sent."""
        self.owed = 0
        """The sender waits until this node has its shouts up to this number; 0 if it does not wait."""
        # only in a cluster with an authority
        self.proven = 0
        """Highest number that the sender itself has confirmed."""
        self.proof = b""
        """The latest copy without its contents, which proves its number to other nodes."""
        self.withheld = 0, ""
        """Number and group of a shout that this node may read, but has got only without its contents."""

    def mark(self, number: int, at: float) -> None:
        """Remember that a shout existed at some time."""
        marks = self.marks
        if marks and number <= marks[-1][0]:
            return
        if len(marks) > 1 and marks[-1][1] < marks[-2][1] + _BETWEEN_MARKS:
            marks = marks[:-1]
        self.marks = (*marks[1 - _MARKS :], (number, at))

    def last_before(self, moment: float) -> tuple[int, float]:
        """The highest number that is known to have existed at a moment, and since when."""
        known = chain(self.marks, ((number, at) for number, (at, _) in self.copies.items()))
        return max((one for one in known if one[1] <= moment), default=(0, moment))

    def age_of(self, number: int, now: float) -> float:
        """Seconds for which a shout has existed at least."""
        if number in self.copies:
            return now - self.copies[number][0]
        return now - min((at for marked, at in self.marks if marked >= number), default=now)

    def note_older(self, number: int, at: float) -> None:
        """Take the proof that a shout existed at a time before this node's start."""
        if not self.next and number > self.older:
            self.older = number
            self.mark(number, at)

    def can_begin(self) -> bool:
        """Whether to begin behind ``older``. While the next copy is missing, a neighbour may prove it older, too."""
        return self.older >= self.head or self.older + 1 in self.copies
