"""The state of each neighbour of a gossip service. A neighbour is a client of this service, or a hub to which this
service is connected.

A CZMQ node sends every change to all its neighbours, including the sender of the change. If such an echo were accepted
as a new value, it would overwrite later changes. Two CZMQ nodes that publish a key at the same moment overwrite each
other's value endlessly, thousands of times a second. Therefore the values sent to a CZMQ node are remembered, and
ignored when they come back.
"""

from __future__ import annotations

from typing import Final, TypeAlias

from zyre.core.gossip.transitions import Phase
from zyre.support.light.dataclasses import dataclass, field

__all__ = ["Neighbour", "Place", "SentValues"]

#: Identifies a neighbour: the ZeroMQ identity of a client, or the number of the connection to a hub.
Place: TypeAlias = bytes | int

#: If a CZMQ node sends a value back within this many seconds, the value is an echo. Later it counts as a new value.
_ECHO_WITHIN: Final = 5.0
#: Maximum number of values remembered per key to recognise echoes. An echo of an even older value would count as a new
#: value, and replace the current one.
_MOST_SENT: Final = 8


@dataclass(slots=True)
class SentValues:
    """Values of one key that were sent to a CZMQ node, oldest first. If the node sends one of them back before the time
    ``until``, it is an echo."""

    values: list[str]
    until: float


@dataclass(slots=True)
class Neighbour:
    place: Place
    heard: float
    phase: Phase = Phase.START
    is_ours: bool = False
    """Whether the neighbour is a gossip service of this package, not a CZMQ node. Then it supports the extended
    protocol."""
    has: dict[str, str] = field(default_factory=dict)
    """The tuples that a CZMQ neighbour is known to have."""
    told: dict[str, SentValues] = field(default_factory=dict)
    backlog: set[str] = field(default_factory=set)
    """Keys of tuples that will be sent to the neighbour after its table of tuples was compared with that of this
    service."""
    suspected: tuple[int, int] | None = None
    """The checksums of this service's table of tuples and of the neighbour's, if they differed at the last ping."""
    settled_on: tuple[int, int] | None = None
    """The checksums of this service's table of tuples and of the neighbour's when the tables were last compared. While
    both checksums stay unchanged, another comparison would find nothing new."""

    @property
    def is_connected(self) -> bool:
        """Whether the session with this neighbour is established. Then each change is sent to it at once."""
        return self.phase is Phase.CONNECTED

    def note_sent(self, key: str, value: str, now: float) -> bool:
        """Record that a tuple is sent to a CZMQ node. Returns False if the node already has it, so that it need not be
        sent."""
        if self.has.get(key) == value:
            return False
        self.has[key] = value
        told = self.told.setdefault(key, SentValues([], 0.0))
        told.until = now + _ECHO_WITHIN
        told.values = [*told.values, value][-_MOST_SENT:]
        return True

    def note_received(self, key: str, value: str, now: float) -> bool:
        """Record a tuple from a CZMQ node. Returns False if the node only sends back a value that it got from this
        service."""
        self.has[key] = value
        told = self.told.get(key)
        if told is None:
            return True
        if not now < told.until or value not in told.values:
            if not now < told.until:
                del self.told[key]
            return True
        del told.values[: told.values.index(value) + 1]
        if not told.values:
            del self.told[key]
        return False

    def forget(self) -> None:
        """Reset the state for a new session, in which the neighbour sends all its tuples again."""
        self.phase = Phase.START
        self.has.clear()
        self.told.clear()
        self.backlog.clear()
        self.settled_on = self.suspected = None
