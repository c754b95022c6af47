"""The state of each neighbour of a gossip service. A neighbour is a client of this service, or a hub to which this
service is connected.

A CZMQ node sends every change to all its neighbours, including the one that the change came from. If this echo were
accepted as a new value, it would overwrite later changes. That happens between CZMQ nodes: if two of them publish a key
at the same moment, they overwrite each other's value endlessly, thousands of times a second. So this service remembers
the values that it has sent to a CZMQ node, and ignores them when they come back.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final, TypeAlias

from zyre.core.gossip.transitions import Phase

__all__ = ["Neighbour", "Place", "SentValues"]

#: Identifies a neighbour: the ZeroMQ identity of a client, or the number of the connection to a hub.
Place: TypeAlias = bytes | int

#: If a CZMQ node sends a value back within this many seconds, the value is an echo. Later it counts as a new value.
_ECHO_TIMEOUT: Final = 5.0
#: Maximum number of values remembered per key to recognise echoes. An echo of an even older value would count as a new
#: value, and replace the current one.
_MAX_SENT_VALUES: Final = 8


@dataclass(slots=True)
class SentValues:
    """Values of one key that were sent to a CZMQ node, oldest first. If the node sends one of them back before the time
    ``until``, it is an echo."""

    values: list[str]
    until: float


@dataclass(slots=True)
class Neighbour:
    place: Place
    last_seen: float
    phase: Phase = Phase.START
    is_ours: bool = False
    """Whether the neighbour is a gossip service of this package, not a CZMQ node. Then it supports the extended
    protocol."""
    has: dict[str, str] = field(default_factory=dict)
    """The tuples that a CZMQ neighbour is known to have."""
    sent_values: dict[str, SentValues] = field(default_factory=dict)
    backlog: set[str] = field(default_factory=set)
    """Keys of the tuples to send to the neighbour when the current comparison of the two tables has finished."""
    suspected: tuple[int, int] | None = None
    """The checksums of this service's table and of the neighbour's table, if they differed at the last ping. If the
    next ping finds the same pair, the tables are compared."""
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
        sent = self.sent_values.setdefault(key, SentValues([], 0.0))
        sent.until = now + _ECHO_TIMEOUT
        sent.values = [*sent.values, value][-_MAX_SENT_VALUES:]
        return True

    def note_received(self, key: str, value: str, now: float) -> bool:
        """Record a tuple from a CZMQ node. Returns False if the node only sends back a value that it got from this
        service."""
        self.has[key] = value
        sent = self.sent_values.get(key)
        if sent is None:
            return True
        if not now < sent.until or value not in sent.values:
            if not now < sent.until:
                del self.sent_values[key]
            return True
        del sent.values[: sent.values.index(value) + 1]
        if not sent.values:
            del self.sent_values[key]
        return False

    def forget(self) -> None:
        """Reset the state for a new session, in which the neighbour sends all its tuples again."""
        self.phase = Phase.START
        self.has.clear()
        self.sent_values.clear()
        self.backlog.clear()
        self.settled_on = self.suspected = None
