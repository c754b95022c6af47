"""The peers that a node knows, as an immutable collection."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from zyre.config import PRIVATE
from zyre.errors import InvalidPeer
from zyre.identity import PeerId, is_same_peer
from zyre.support.plain_text import safe

__all__ = ["SHARED_MEMORY", "Leadership", "Peer", "Roster", "preferred"]


#: Largest number of peer names in an error message.
_MAX_NAMES_IN_ERROR: Final = 8
#: The value of ``Peer.link`` for a direct connection that passes large frames through shared memory.
SHARED_MEMORY: Final = "shared memory"


@dataclass(frozen=True, slots=True)
class Peer:
    """A peer, as it was when ``node.peers`` was read. It equals its identity in any form: ``peer == event.peer``."""

    uuid: PeerId
    name: str
    address: str
    """The address of the peer, such as ``tcp://192.168.1.7:49152``."""
    headers: Mapping[str, str]
    """The peer's headers; read-only."""
    groups: frozenset[str]
    found_by: str
    """How this node found the peer: ``beacon`` (by broadcast), ``hello`` (the peer connected to this node), ``connect``
    (the program connected to it), ``introduced`` (by another peer), ``gossip``, ``remembered`` (from an earlier run),
    or ``gateway`` (the peer is a guest of another node).
    """
    extensions: frozenset[str] = frozenset()
    """The extensions of the protocol 36/ZRE that this node can use with the peer. It is empty if the two are plain
    peers to each other. Otherwise it has the whole base set, and those of the options ``circuits``, ``direct``,
    ``durable``, ``memory`` and ``roster`` that both nodes have.
    """
    link: str = field(default="zeromq", compare=False)
    """How messages reach the peer:

    ``direct`` is a single connection without ZeroMQ, which is possible if both nodes use this package. ``zeromq`` is
    the standard transport of ZRE. ``on demand`` means that the first message will open a connection, as for most peers
    in a large cluster. ``relayed`` means that another node forwards the traffic. ``shared memory`` is a direct
    connection that passes large frames through shared memory.
    """
    relay: PeerId | None = field(default=None, compare=False)
    """The peer that forwards the traffic if the link is relayed, otherwise None. If the traffic passes several relays,
    this is the one next to this node.
    """
    version: str = field(default="", compare=False)
    """The version of zyre that the peer has announced, such as ``2.0.0``. It is empty if the peer announces none, as
    other implementations, guests and simulated nodes do.
    """
    protocol: int = field(default=0, compare=False)
    """The number of the peer's protocol: 1 up to zyre 1.1, and 2 since. If it differs from this node's, the two nodes
    exchange only whispers and shouts. It is 0 for other implementations, guests and nodes without extensions.
    """
    paired: bool = field(default=False, compare=False)
    """Whether the peer runs on a computer that you have paired, or as your user on this one. In a cluster with a secret
    or certificates, every peer is paired.
    """
    paired_for: frozenset[str] = field(default=frozenset(), compare=False)
    """If the peer's computer was paired with ``zyre pair --only``, the names that it may use."""

    @property
    def private(self) -> bool:
        """Whether the peer was created with ``private=True``. Other nodes can monitor the counters of a private node,
        but cannot read any text from it that way.
        """
        return PRIVATE in self.extensions

    @property
    def via(self) -> PeerId | None:
        """If the peer is a guest, the node that represents it; otherwise None. Guests, such as web browsers, have no
        node of their own.
        """
        return self.uuid.via

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Peer):
            return self._compared() == other._compared()
        return is_same_peer(self.uuid, self.name, other) or NotImplemented

    def __hash__(self) -> int:
        return hash(self.uuid)  # so a Peer finds its entry in a set or dict of identities

    def _compared(self) -> tuple[object, ...]:
        return self.uuid, self.name, self.address, self.headers, self.groups, self.found_by, self.extensions


def preferred(namesakes: Iterable[Peer]) -> tuple[Peer, ...]:
    """Those peers of one name that the name stands for. Anybody can take any name, so paired peers come first, then
    friends, and strangers only if there is nobody else."""
    peers = tuple(namesakes)
    return tuple(one for one in peers if one.paired) or tuple(one for one in peers if one.paired_for) or peers


class Leadership(NamedTuple):
    """The leader of a group, with the number of the election. It equals the leader's identity in any form, so
    ``group.leader() == node.uuid`` tells whether this node leads.
    """

    peer: PeerId
    name: str
    term: int
    """Number of the election. It increases with every new leader. 0 if the leader does not use this package."""
    token: int
    """A fencing token, which protects a shared resource from a former leader. Send it with each write, and let the
    resource refuse any token that is lower than the highest it has seen. It is 0 if the leader does not use this
    package.
    """

    def __eq__(self, other: object) -> bool:
        if isinstance(other, tuple):
            return tuple.__eq__(self, other)
        return is_same_peer(self.peer, self.name, other) or NotImplemented

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(self.peer)  # so a Leadership finds its entry in a set or dict of identities


class Roster(Collection[Peer]):
    """All peers of a node at one moment: iterate over them, count them, or get one by name or identity.

        for peer in node.peers:
            print(peer.name)

        print(node.peers["ben"].address)
        print(node.peers[event.peer].headers["role"])

    A Roster never changes; ``node.peers`` returns a new one after a change.
    """

    __slots__ = ("_by_id", "_groups", "_identified", "_nodes")

    def __init__(self, peers: Mapping[PeerId, Peer]) -> None:
        self._by_id = peers
        self._nodes: Roster | None = None
        self._groups: dict[str, Roster] = {}
        """Cache of the non-empty results of ``in_group``, by group. Every reliable shout looks up the members of its
        group.
        """
        self._identified: dict[str, PeerId] = {}
        """Cache of the identity for each unique name that ``identify`` has resolved. ``Driver.recognise`` reads it
        directly, as a fast path.
        """

    @property
    def nodes(self) -> Roster:
        """The peers that are nodes themselves. Guests, such as web browsers, are left out, because another node
        represents them.
        """
        if self._nodes is None:
            self._nodes = Roster({uuid: peer for uuid, peer in self._by_id.items() if peer.via is None})
        return self._nodes

    def __iter__(self) -> Iterator[Peer]:
        return iter(self._by_id.values())

    def __len__(self) -> int:
        return len(self._by_id)

    def __contains__(self, peer: object) -> bool:
        try:
            return self.identify(peer) in self._by_id
        except InvalidPeer:
            return isinstance(peer, str) and bool(self.named(peer))  # several peers may have this name

    def __getitem__(self, peer: object) -> Peer:
        """Return the peer with this identity or name.

        Raises KeyError if the peer with this identity is not present. Raises InvalidPeer if no peer has this name, or
        several peers have it.
        """
        return self._by_id[self.identify(peer)]

    def get(self, peer: object) -> Peer | None:
        """Return the peer with this identity or name, or None if it is not present. Raises InvalidPeer if several peers
        have this name.
        """
        if isinstance(peer, PeerId):
            return self._by_id.get(peer)
        if isinstance(peer, str) and not self.named(peer):
            try:
                return self._by_id.get(PeerId.parse(peer))
            except InvalidPeer:
                return None
        return self._by_id.get(self.identify(peer))

    def identify(self, peer: object) -> PeerId:
        """Return the identity of a peer. ``peer`` may be the name of a present peer, an event, a Peer, or an identity
        in any form. Raises InvalidPeer if it does not identify exactly one peer. If a paired peer and a stranger
        have the name, it stands for the paired peer.
        """
        try:
            return PeerId.parse(peer)
        except InvalidPeer:
            if not isinstance(peer, str):
                raise
        named = preferred(self.named(peer))
        if len(named) == 1:
            self._identified[named[0].name] = named[0].uuid
            return named[0].uuid
        if named:
            which = ", ".join(f"{one.uuid.short} at {one.address}" for one in named[:_MAX_NAMES_IN_ERROR])
            raise InvalidPeer(peer, f"is the name of {len(named)} peers: {which}; give the uuid of one of them")
        here = ", ".join(sorted({one.name for one in self})[:_MAX_NAMES_IN_ERROR]) or (
            f"nobody. A new node finds others within about a second: node.wait_for({peer!r}) waits for this peer"
        )
        raise InvalidPeer(peer, f"is not the name of a peer that is here; here: {here}")

    def named(self, name: str) -> tuple[Peer, ...]:
        """Return all peers with this name. Names need not be unique."""
        return tuple(peer for peer in self if peer.name == name)

    def in_group(self, group: str) -> Roster:
        """Return the peers that have joined this group."""
        if group in self._groups:
            return self._groups[group]
        members = Roster({peer.uuid: peer for peer in self if group in peer.groups})
        if members:
            self._groups[group] = members
        return members

    def __call__(self, **headers: str) -> Roster:
        """Return the peers that have all these headers with these values: ``node.peers(role="gpu")``.

        If the name of a header is not a Python identifier, write ``node.peers(**{"x-role": "gpu"})``.
        """
        wanted = headers.items()
        return Roster({peer.uuid: peer for peer in self if wanted <= peer.headers.items()})

    def __eq__(self, other: object) -> bool:
        return self._by_id == other._by_id if isinstance(other, Roster) else NotImplemented

    def __hash__(self) -> int:
        return hash(frozenset(peer._compared() for peer in self))

    def __repr__(self) -> str:
        return f"Roster({', '.join(safe(peer.name) for peer in self)})"
