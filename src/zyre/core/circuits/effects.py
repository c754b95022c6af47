"""The effects with which the core controls circuits in the I/O layer, and the reports that it gets back.

A *circuit* leads from one node to another through up to three relays. All these nodes know it by one secret token. Each
of them has a circuit listener, which the protocol calls its *door*. This is a TCP port at which each connection begins
by naming a token and a direction. The I/O layer forwards the bytes of such a connection to the next node's listener or,
at the end of the circuit, to its own node.

A link to the endpoint ``circuit://TOKEN`` leads to the other end of the circuit, and so does that link's direct
connection. A ``Probe`` of such an endpoint gets no report.
"""

from __future__ import annotations

from typing import NamedTuple, TypeAlias

__all__ = [
    "AddressRulesSet", "CircuitEffect", "CircuitReport", "CloseDoor", "DoorOpened", "DropCircuit", "Hop", "OpenDoor",
    "PathWorks", "ReadReply", "Replied", "Reply", "SetCircuit", "TryPath",
]  # fmt: skip


class Hop(NamedTuple):
    """How to reach the next node of a circuit.

    Normally this node connects to the listener at ``host`` and ``port``. If that node is behind a NAT, ``standby`` is
    set instead: it is the token of the circuit for which that node keeps a spare connection waiting here.
    """

    host: str = ""
    port: int = 0
    standby: str = ""


class OpenDoor(NamedTuple):
    """Open the listener for circuits. The I/O layer reports DoorOpened asynchronously."""


class CloseDoor(NamedTuple):
    """Close the listener for circuits, and end all circuits and their connections at once."""


class SetCircuit(NamedTuple):
    """Forward a circuit's connections: through ``back`` towards its first node, and through ``forth`` towards its last.

    A hop of None means that the circuit ends at this node. With ``stands_by``, the I/O layer always keeps a spare
    connection waiting at the listener of ``back``, because that node cannot connect to this one.
    """

    token: str
    back: Hop | None
    forth: Hop | None
    stands_by: bool = False


class DropCircuit(NamedTuple):
    """Remove a circuit and close its connections after ``linger`` seconds. Until then, its last messages still pass."""

    token: str
    linger: float


class TryPath(NamedTuple):
    """Test whether the other end of a circuit can be reached directly at ``host``, and report PathWorks if so.

    The test succeeds if that node's circuit listener is at the port ``door``, and a server responds at ``port``. If
    ``port`` is 0, this node connects to its own inbox instead, because a circuit is useless if a firewall blocks
    loopback. A failure is not reported.
    """

    token: str
    host: str
    door: int
    port: int


class Reply(NamedTuple):
    """Send a message in the reverse direction of the connection that another node has opened to this one.

    ``identity`` is that node's 17-byte identity frame, followed by its key if it has connected to the port for paired
    computers. The message stays unread until that node looks for it, and is lost if the connection closes first.
    """

    identity: bytes
    message: bytes


class ReadReply(NamedTuple):
    """Check whether the peer has sent a message back over the connection that this node has opened to it, which
    normally carries data in one direction only. If so, the I/O layer reports Replied."""

    link: int


class DoorOpened(NamedTuple):
    """Reports the ``port`` of the circuit listener, or 0 if it could not be opened.

    ``seed`` is a random string from which the core derives its secret tokens.
    """

    port: int
    seed: str


class PathWorks(NamedTuple):
    token: str
    host: str
    port: int


class Replied(NamedTuple):
    """Reports a message that a peer has sent with ``Reply``, in hexadecimal. ``address`` is that peer's IP address."""

    link: int
    address: str
    message: str


class AddressRulesSet(NamedTuple):
    """Reports that the program allows or denies peers by address. Circuits must stop, because they hide addresses."""


CircuitEffect: TypeAlias = OpenDoor | CloseDoor | SetCircuit | DropCircuit | TryPath | Reply | ReadReply
CircuitReport: TypeAlias = DoorOpened | PathWorks | Replied | AddressRulesSet
