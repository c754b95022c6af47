"""What a node asks of its I/O layer for circuits, and what that layer reports.

A *circuit* leads from one node to another one, by up to three relays. All these nodes know it by one secret token. Each
of them has a *door*, a TCP port at which a connection names a token and a direction. The I/O layer passes the bytes of
such a connection to the next door, or at the end of the circuit to its own node.

A link to the endpoint ``circuit://TOKEN`` leads to the other end, and so does the direct connection of that link. A
``Probe`` of such an endpoint gets no report.
"""

from __future__ import annotations

from typing import TypeAlias

from zyre.support.light.tuples import NamedTuple

__all__ = [
    "AddressRulesSet", "CircuitEffect", "CircuitReport", "CloseDoor", "DoorOpened", "DropCircuit", "Hop", "OpenDoor",
    "PathWorks", "ReadReply", "Replied", "Reply", "SetCircuit", "TryPath",
]  # fmt: skip


class Hop(NamedTuple):
    """The way to the door of a neighbour: by ``host`` and ``port``, or by the connections that the neighbour keeps
    waiting for the circuit with the token ``standby``."""

    host: str = ""
    port: int = 0
    standby: str = ""


class OpenDoor(NamedTuple):
    """Begin to accept connections of circuits. The I/O layer reports DoorOpened soon, but not at once."""


class CloseDoor(NamedTuple):
    """End all circuits at once, with their connections, and accept no more."""


class SetCircuit(NamedTuple):
    """Forward the connections of a circuit: by ``back`` towards its first node, and by ``forth`` towards its last one.
    None stands for this node. With ``stands_by``, always keep a connection waiting at the door ``back``."""

    token: str
    back: Hop | None
    forth: Hop | None
    stands_by: bool = False


class DropCircuit(NamedTuple):
    """Forget a circuit after ``linger`` seconds, in which last messages still pass, and end its connections then."""

    token: str
    linger: float


class TryPath(NamedTuple):
    """Report PathWorks if the other end of a circuit has its door at ``host`` and the port ``door``, and something
    answers at ``port`` there. With the port 0, this node must answer instead. A failure is not reported."""

    token: str
    host: str
    door: int
    port: int


class Reply(NamedTuple):
    """Send a message backwards on the connection by which a node sends to this one. ``identity`` has the 17 bytes that
    precede its messages. The message waits there for ReadReply, and is lost with the connection."""

    identity: bytes
    message: bytes


class ReadReply(NamedTuple):
    """Report Replied if a message has come backwards on a link."""

    link: int


class DoorOpened(NamedTuple):
    """The ``port`` of the door; 0 if it could not be opened. ``seed`` is a random text, from which tokens are made."""

    port: int
    seed: str


class PathWorks(NamedTuple):
    token: str
    host: str
    port: int


class Replied(NamedTuple):
    """A message of the effect Reply, in hexadecimal digits. ``address`` is the IP address to which the link leads."""

    link: int
    address: str
    message: str


class AddressRulesSet(NamedTuple):
    """The program has set rules about the addresses of peers. A circuit would hide these addresses."""


CircuitEffect: TypeAlias = OpenDoor | CloseDoor | SetCircuit | DropCircuit | TryPath | Reply | ReadReply
CircuitReport: TypeAlias = DoorOpened | PathWorks | Replied | AddressRulesSet
