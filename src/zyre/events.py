"""Events: small immutable values that report what happens on the network, made for ``match``.

Every event has ``peer`` (the peer's identity, accepted wherever a method takes a peer) and ``name`` (the peer's name).
Each change is reported once. Events about a peer come after its Enter and before its Exit event.

    match event:
        case Enter(name=name, address=address):        print(f"{name} came, at {address}")
        case Whisper(peer=peer, content=(text,)):      node.whisper(peer, b"got " + text)
        case Exit(name=name, reason="expired"):        print(f"{name} went silent")
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal, TypeAlias

from zyre.identity import PeerId
from zyre.payload import FromPeer, Payload
from zyre.refusals import EXPLANATIONS, RefusalCode
from zyre.version import PROTOCOL

__all__ = [
    "Enter",
    "Exit",
    "Evasive",
    "Silent",
    "Returned",
    "Join",
    "Leave",
    "Updated",
    "Away",
    "Back",
    "Collision",
    "Whisper",
    "Shout",
    "ReliableWhisper",
    "ReliableShout",
    "DurableWhisper",
    "DurableShout",
    "Leader",
    "Leaderless",
    "Gap",
    "Refused",
    "NetworkChanged",
    "Event",
    "ExitReason",
]

#: Why a peer is gone:
#: ``left``         it said goodbye
#: ``crashed``      its process died: its computer refuses connections to its port
#: ``expired``      nothing was received from it for ``Timing.expired`` seconds
#: ``replaced``     it was restarted, or another node now uses its address
#: ``unreachable``  it is alive, but this node does not hear it, or cannot connect to it
#: ``collision``    another node has taken over the identity of this node, which has lost all its peers; see Collision
#: ``revoked``      it is no longer allowed in this network; see Refused
ExitReason: TypeAlias = Literal["left", "crashed", "expired", "replaced", "unreachable", "collision", "revoked"]


@dataclass(frozen=True, slots=True)
class Enter(FromPeer):
    """A peer has come, and can receive messages. A Join event follows for each of its groups."""

    peer: PeerId
    name: str
    address: str
    """The address of the peer, such as ``tcp://192.168.1.7:49152``."""
    headers: Mapping[str, str]
    """The peer's headers; read-only."""
    groups: frozenset[str] = frozenset()
    """The groups that the peer had already joined."""
    admitted: bool = field(default=True, compare=False, repr=False, kw_only=True)
    """Whether the peer may use this node's services, because it is paired or this node is open. Unlike
    ``Peer.paired``, this can still be read after the peer has left."""
    paired_for: frozenset[str] = field(default=frozenset(), compare=False, repr=False, kw_only=True)
    """If the peer is a friend, the names for which it is paired."""
    protocol: int = field(default=PROTOCOL, compare=False, repr=False, kw_only=True)
    """The number of the peer's protocol, as in ``Peer.protocol``."""


@dataclass(frozen=True, slots=True)
class Exit(FromPeer):
    """A peer is gone. It has left all its groups; there are no Leave events for them."""

    peer: PeerId
    name: str
    reason: ExitReason


@dataclass(frozen=True, slots=True)
class Evasive(FromPeer):
    """Nothing was received from a peer for ``Timing.evasive`` seconds. The node asks it with PINGs whether it is still
    there.
    """

    peer: PeerId
    name: str


@dataclass(frozen=True, slots=True)
class Silent(FromPeer):
    """A peer has not answered for ``Timing.silent`` seconds. It is reported as gone if it does not answer soon."""

    peer: PeerId
    name: str


@dataclass(frozen=True, slots=True)
class Returned(FromPeer):
    """A peer has answered again, after an Evasive or Silent event."""

    peer: PeerId
    name: str


@dataclass(frozen=True, slots=True)
class Join(FromPeer):
    """A peer joined a group, or was already a member when it came."""

    peer: PeerId
    name: str
    group: str


@dataclass(frozen=True, slots=True)
class Leave(FromPeer):
    """A peer left a group. It is still on the network."""

    peer: PeerId
    name: str
    group: str


@dataclass(frozen=True, slots=True)
class Updated(FromPeer):
    """A peer has changed its headers. Only peers that use this package announce such changes, so there is no such event
    for other ZRE implementations.
    """

    peer: PeerId
    name: str
    changed: Mapping[str, str]
    """New and changed headers, with their new values; read-only."""
    removed: frozenset[str]
    """Names of the removed headers."""


@dataclass(frozen=True, slots=True)
class Away(FromPeer):
    """A bridge has lost its connection to another site (a separate network). The peers at that site stay in
    ``node.peers`` for 30 seconds, and messages to them are queued during that time; see ``zyre.bridge``.
    """

    peer: PeerId
    """The identity of the bridge."""
    name: str
    site: str
    """Name of the other site's bridge."""
    peers: int
    """Number of peers at the other site."""


@dataclass(frozen=True, slots=True)
class Back(FromPeer):
    """A bridge is connected again to another site (a separate network), after an Away event."""

    peer: PeerId
    name: str
    site: str


@dataclass(frozen=True, slots=True)
class Whisper(Payload):
    """A message from a peer to this node alone."""

    peer: PeerId
    name: str
    content: tuple[bytes, ...]
    """The frames of the message, exactly as they were sent."""
    late: ClassVar[float] = 0.0
    """The number of seconds by which the message missed its delivery time, if it was sent with ``at=``. Otherwise 0."""
    mode: ClassVar[str] = "best_effort"
    """How the message was sent: ``best_effort``, ``reliable`` or ``durable``."""


@dataclass(frozen=True, slots=True)
class Shout(Payload):
    """A message from a peer to all members of a group."""

    peer: PeerId
    name: str
    group: str
    content: tuple[bytes, ...]
    """The frames of the message, exactly as they were sent."""
    late: ClassVar[float] = 0.0
    """The number of seconds by which the message missed its delivery time, if it was sent with ``at=``. Otherwise 0."""
    mode: ClassVar[str] = "best_effort"
    """How the message was sent: ``best_effort``, ``reliable`` or ``durable``."""


@dataclass(frozen=True, slots=True)
class ReliableWhisper(Whisper):
    """A Whisper that was sent with ``mode="reliable"``. It arrives once, and after all reliable messages that the peer
    sent earlier.
    """

    mode: ClassVar[str] = "reliable"
    number: int
    """Sequence number of the reliable messages from this peer to this node. It starts at 0. It counts messages to this
    node alone and messages to a group together.
    """


@dataclass(frozen=True, slots=True)
class ReliableShout(Shout):
    """A Shout that was sent with ``mode="reliable"``. It arrives once, and after all reliable messages that the peer
    sent earlier.
    """

    mode: ClassVar[str] = "reliable"
    number: int
    """Sequence number of the reliable messages from this peer to this node. It starts at 0. It counts messages to this
    node alone and messages to a group together.
    """


@dataclass(frozen=True, slots=True)
class DurableWhisper(Whisper):
    """A Whisper that was sent with ``mode="durable"``.

    The message counts as processed when the program reads its next event or stops the node. Until then, the message
    stays on the sender's disk. If this program ends before that, for example by a crash, the message is delivered
    again.

    ``(stream, number)`` increases with every message from a peer, even if both nodes are restarted. To process each
    message exactly once, store the pair of the latest message together with your results, as ``zyre.once`` does.
    """

    mode: ClassVar[str] = "durable"
    stream: int
    """Number that the sender increases when it has lost its stored messages. Message numbers then begin at 1 again."""
    number: int
    """Number of the message in its stream. It increases, with gaps where messages have expired."""


@dataclass(frozen=True, slots=True)
class DurableShout(Shout):
    """A Shout that was sent with ``mode="durable"``. It counts as processed when the program reads its next event.
    Until then, it stays on the sender's disk, and is delivered again if this program dies.
    """

    mode: ClassVar[str] = "durable"
    stream: int
    """Number that the sender increases when it has lost its stored messages. Message numbers then begin at 1 again."""
    number: int
    """Number of the message in its stream. It increases, with gaps where messages have expired."""


@dataclass(frozen=True, slots=True)
class Leader(FromPeer):
    """A group has a new leader: the node ``peer``, called ``name``. It may be this node itself."""

    peer: PeerId
    name: str
    group: str
    term: int = 0
    """Number of the election. It increases with every new leader. 0 if the leader does not use this package."""
    token: int = 0
    """A fencing token, which protects a shared resource from a former leader. Send it with each write, and let the
    resource refuse any token that is lower than the highest it has seen. It is 0 if the leader does not use this
    package.
    """


@dataclass(frozen=True, slots=True)
class Leaderless(FromPeer):
    """A group has no leader any more: ``peer`` has stepped down, or could not reach a majority of the members. It may
    be this node itself.

    If the leader leaves the network, its Exit event is reported instead.
    """

    peer: PeerId
    name: str
    group: str
    term: int


@dataclass(frozen=True, slots=True)
class Gap(FromPeer):
    """Messages from a peer were lost, either in the network or because this node's event queue was full.

    ``missed`` is the number of lost messages. It may include internal messages of the protocol and of services, and
    several messages that were sent as one batch may count as one. For exact numbers, see the sender's delivery
    statistics (``fates``), which count each message.
    """

    peer: PeerId
    name: str
    missed: int
    groups: tuple[tuple[str, int], ...] = field(default=(), compare=False, repr=False)
    """If the sender has reported the loss: each group with its number of lost shouts. The group ``""`` stands for
    whispers, and ``"*"`` for groups that the sender could not list. If the sender has ended while this node was
    paused, each item is a group or a pattern of this node with the number 0, which means unknown, and ``missed`` is 1.
    Such a Gap can follow the sender's Exit. For a guest that has just moved to another gateway, both the number and
    ``missed`` can be 0."""


@dataclass(frozen=True, slots=True)
class Collision(FromPeer):
    """Two running nodes have the same identity. The node that was started last keeps it, and the other node loses all
    its peers.

    Both nodes get this event once, and so does every peer of the node that keeps the identity.
    """

    peer: PeerId
    """The identity that both nodes have."""
    name: str
    """Name of the node that keeps the identity."""
    address: str
    """The address of the node that keeps the identity."""
    rival_name: str
    """Name of the node that lost the identity."""
    rival_address: str
    """The former address of the node that lost the identity."""
    lost: bool = False
    """Whether this node itself has lost the identity. If so, it has no peers any more, and gets no new ones. Stop it,
    and start another node with an identity of its own.
    """


@dataclass(frozen=True, slots=True)
class NetworkChanged(FromPeer):
    """The addresses of this computer have changed: a cable, an address or an interface was added or removed.

    ``peer`` and ``name`` are this node's own. The node connects to its peers again by itself where this is necessary.
    """

    peer: PeerId
    name: str
    appeared: tuple[str, ...]
    """New addresses."""
    vanished: tuple[str, ...]
    """Removed addresses."""


@dataclass(frozen=True, slots=True)
class Refused(FromPeer):
    """This node has refused a connection or an announcement of another node. ``code`` is the reason.

    The event comes once for each reason and address; the statistics count every refusal. ``peer`` and ``name`` are what
    the refused node claims to be: 32 zeros and "" if it has not identified itself.
    """

    peer: PeerId
    name: str
    code: RefusalCode
    address: str
    """The address from which the connection or announcement came, such as ``192.168.1.7``. It is empty for sockets on
    this computer.
    """

    @property
    def explanation(self) -> str:
        """What the code means, and how to admit the node if the refusal was a mistake."""
        return EXPLANATIONS[self.code]


Event: TypeAlias = (
    Enter
    | Exit
    | Evasive
    | Silent
    | Returned
    | Join
    | Leave
    | Updated
    | Away
    | Back
    | Whisper
    | Shout
    | Leader
    | Leaderless
    | Gap
    | Refused
    | Collision
    | ReliableWhisper
    | ReliableShout
    | DurableWhisper
    | DurableShout
    | NetworkChanged
)


class _NewWhisper(Payload):
    """Creates a Whisper in half the time that its own constructor needs.

    Whisper is an immutable dataclass, which sets each field in a slow way. This class sets the fields normally, and
    then turns the object into a Whisper. Whisper and Shout are the most frequent events.
    """

    __slots__ = Whisper.__slots__

    def __init__(self, peer: PeerId, name: str, content: tuple[bytes, ...]) -> None:
        self.peer = peer
        self.name = name
        self.content = content
        self.__class__ = Whisper  # type: ignore[assignment]


class _NewShout(Payload):
    """Creates a Shout in half the time that its own constructor needs, by setting the fields before the object becomes
    immutable.
    """

    __slots__ = Shout.__slots__

    def __init__(self, peer: PeerId, name: str, group: str, content: tuple[bytes, ...]) -> None:
        self.peer = peer
        self.name = name
        self.group = group
        self.content = content
        self.__class__ = Shout  # type: ignore[assignment]


class _NewEnter(FromPeer):
    """Creates an Enter in half the time that the constructor of the frozen dataclass needs; ``_NewWhisper`` explains
    how. The speed matters because a node may discover a thousand peers at once.
    """

    __slots__ = Enter.__slots__

    def __init__(
        self,
        peer: PeerId,
        name: str,
        address: str,
        headers: Mapping[str, str],
        groups: frozenset[str],
        admitted: bool,
        paired_for: frozenset[str],
        protocol: int,
    ) -> None:
        self.peer = peer
        self.name = name
        self.address = address
        self.headers = headers
        self.groups = groups
        self.admitted = admitted
        self.paired_for = paired_for
        self.protocol = protocol
        self.__class__ = Enter  # type: ignore[assignment]


class _NewJoin(FromPeer):
    """Creates a Join in half the time that its own constructor needs."""

    __slots__ = Join.__slots__

    def __init__(self, peer: PeerId, name: str, group: str) -> None:
        self.peer = peer
        self.name = name
        self.group = group
        self.__class__ = Join  # type: ignore[assignment]


#: Creates an Enter event faster than the class itself.
new_enter: Callable[[PeerId, str, str, Mapping[str, str], frozenset[str], bool, frozenset[str], int], Enter] = _NewEnter  # type: ignore[assignment]
#: Creates a Join event faster than the class itself.
new_join: Callable[[PeerId, str, str], Join] = _NewJoin  # type: ignore[assignment]
#: Creates a Whisper event faster than the class itself.
new_whisper: Callable[[PeerId, str, tuple[bytes, ...]], Whisper] = _NewWhisper  # type: ignore[assignment]
#: Creates a Shout event faster than the class itself.
new_shout: Callable[[PeerId, str, str, tuple[bytes, ...]], Shout] = _NewShout  # type: ignore[assignment]
