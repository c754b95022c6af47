"""The table of all peers, with a fast lookup by identity, connection, endpoint and beacon."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Final, Protocol

from zyre.core.own_addresses import is_reachable_address
from zyre.core.peers.followers import PATTERNS_HEADER, Followers, is_for_followers
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ABSENT, ALIVE, READY, REASONS_WITHOUT_GOODBYE, PeerState
from zyre.endpoint import Endpoint
from zyre.events import ExitReason
from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.wire.bundle import Content
from zyre.wire.zre import identity_frame

if TYPE_CHECKING:
    from zyre.core.admission.trust import Trust
    from zyre.core.circuits.circuit import Circuit
    from zyre.core.overlay.entry import Entry, Owner

__all__ = ["Directory"]

#: Maximum number of groups in the cache of listed members. The cache needs a limit, because a program may shout to any
#: number of groups.
_MAX_CACHED_GROUPS: Final = 1024


@lru_cache(maxsize=4096)
def _frame_of(peer: PeerId) -> bytes:
    """The identity frame of a peer's messages. Cached for simulated networks, where many nodes know the same peers."""
    return identity_frame(peer.octets)


class PublicPeer(Protocol):
    """A guest: a participant without a node, which another node represents. Programs see it as a peer, although it is
    not in this table."""

    @property
    def peer(self) -> PeerId:
        """The identity of the peer."""

    def to_public(self) -> Peer:
        """The peer as programs see it in ``node.peers``."""


class Directory:
    """All peers with a known identity. Each lookup is one dictionary access.

    If ``proven`` is True, the I/O layer appends the sender's CURVE key to the identity frame of each message, and
    lookups check both. If a peer disappears without a goodbye, its address is remembered, for up to ``max_vanished``
    peers.
    """

    __slots__ = (
        "_by_endpoint",
        "_by_link",
        "_other_addresses",
        "_by_other_address",
        "_vanished",
        "_max_vanished",
        "_proven",
        "by_beacon",
        "has_relayed",
        "by_frame",
        "by_id",
        "changed",
        "circuits",
        "listed",
        "_listed_in",
        "listed_followers",
        "_knows_followers",
        "owners",
        "trust",
    )

    def __init__(self, max_vanished: int, trust: Trust, *, proven: bool = False) -> None:
        self.trust = trust
        self._proven = proven
        self._vanished: dict[PeerId, tuple[Endpoint, str]] = {}
        self._max_vanished = max_vanished
        self.by_id: dict[PeerId, PeerRecord] = {}
        self.by_frame: dict[bytes, PeerRecord] = {}
        """Peers by the identity frame of their messages: 17 bytes, and the sender's CURVE key if it is known. So a
        sender that copies an identity, but has another key, is not found. Used for every message."""
        self.by_beacon: dict[bytes, PeerRecord] = {}
        """Peers by their last beacon, the complete datagram. An unchanged beacon needs no decoding."""
        self.changed = True
        """Whether the result of ``roster`` has changed. A caller that has read the new result sets this to False."""
        self._by_link: dict[int, PeerRecord] = {}
        self._by_endpoint: dict[str, PeerRecord] = {}
        self._other_addresses: dict[PeerId, tuple[str, float]] = {}
        """For each peer with beacons from an address other than its endpoint: that address, and the time of the last
        such beacon. Computers with several interfaces send such beacons."""
        self._by_other_address: dict[str, PeerId] = {}
        self.circuits: dict[str, Circuit] = {}
        """The circuits (tunnels between nodes that cannot both connect to each other) that begin, end or are relayed at
        this node, by their tokens."""
        self.has_relayed = False
        """Whether other nodes may still be forwarding shouts of this node. A lossless shout would overtake those."""
        self.listed: dict[PeerId, Entry] = {}
        """The listed peers: members of a large cluster that this node knows from the roster, but has no connection to.
        Call ``on_listed`` after changing this dict."""
        self._listed_in: dict[str, tuple[PeerId, ...]] = {}
        self.listed_followers = Followers()
        self._knows_followers = False
        """Whether ``listed_followers`` is up to date. It is filled at the first shout after a change."""
        self.owners: dict[PeerId, Owner] = {}
        """In a large cluster with a certificate authority: for each UUID, the certificate in its latest roster
        entry."""

    def signed_key(self, peer: PeerId) -> str:
        """The public key in the certificate of a peer that is present but not connected (``listed``). Empty for all
        other peers, and if there is no certificate."""
        return self.owners[peer].key if peer in self.owners and peer in self.listed else ""

    def on_listed(self) -> None:
        self.changed = True
        self._listed_in.clear()
        self._knows_followers = False

    def listed_in(self, group: str) -> tuple[PeerId, ...]:
        """The listed peers in a group."""
        members = self._listed_in.get(group) if self.listed else ()
        if members is None:
            if len(self._listed_in) >= _MAX_CACHED_GROUPS:
                self._listed_in.clear()
            found = [peer for peer, entry in self.listed.items() if entry.public and group in entry.public.groups]
            members = self._listed_in[group] = tuple(found)
        return members

    def listed_receivers(self, group: str, contents: Sequence[Content] = ()) -> tuple[PeerId, ...]:
        """The peers without a connection (``listed``) that get these shouts: the members of the group, and the peers
        that subscribe to it by pattern."""
        if not self.listed:
            return ()
        if not self._knows_followers:
            self._find_listed_followers()
        members, followers = self.listed_in(group), self.listed_followers.of(group)
        return tuple(dict.fromkeys(members + followers)) if followers and is_for_followers(contents) else members

    def _find_listed_followers(self) -> None:
        self._knows_followers = True
        self.listed_followers.clear()
        for peer, entry in self.listed.items():
            if entry.public is not None and (text := entry.public.headers.get(PATTERNS_HEADER)):
                self.listed_followers.put(peer, text, None if entry.owner is None else entry.owner.groups)

    def listed_peers(self) -> Iterator[Peer]:
        return (entry.public for entry in self.listed.values() if entry.public is not None)

    def add(self, record: PeerRecord) -> None:
        peer = record.peer
        if self._vanished:
            self._vanished.pop(peer, None)
        self.trust.judge(record)
        self.by_id[peer] = record
        self.by_frame[self.frame_of(record)] = record
        self._by_link[record.link] = record
        self._by_endpoint[record.endpoint.text] = record
        if record.endpoint.is_circuit:
            record.circuit = self.circuits.get(record.endpoint.host, record.circuit)
            record.was_relayed |= record.circuit is not None and record.circuit.relay is not None
        elif record.circuit is not None:
            record.circuit = None

    def has_circuit(self, peer: PeerId, endpoint: Endpoint) -> bool:
        """Whether an endpoint names an open circuit to this peer."""
        circuit = self.circuits.get(endpoint.host)
        return circuit is not None and circuit.is_open and circuit.peer == peer

    def endpoint_of(self, peer: PeerId) -> Endpoint | None:
        """The endpoint, with its key, to which a connection to a peer leads or would lead."""
        if (entry := self.listed.get(peer)) is not None and entry.endpoint is not None:
            return self.trust.contact(entry.endpoint)
        return self.by_id[peer].endpoint if peer in self.by_id else None

    def portable_endpoint(self, record: PeerRecord) -> Endpoint:
        """The endpoint of a peer in a form that other nodes can use. If this node reaches the peer at a loopback or
        link-local address, this returns another address from which the peer has sent beacons, if there is one."""
        best = Endpoint.parse(record.address)
        if record.portable is not None and not is_reachable_address(best.host):
            best = record.portable
        return Endpoint(best.transport, best.host, best.port, record.endpoint.key)

    def remember(self, beacon: bytes, record: PeerRecord) -> None:
        """Index a peer by its latest beacon, so that identical beacons are recognised without decoding them."""
        if record.beacon:
            self.forget_beacon(record)
        record.beacon = beacon
        self.by_beacon[beacon] = record

    def forget_beacon(self, record: PeerRecord) -> None:
        """Decode the next beacon of a peer, even if it has not changed, because the peer's state must be checked."""
        self.by_beacon.pop(record.beacon, None)

    def remove(self, record: PeerRecord) -> None:
        del self.by_id[record.peer]
        del self.by_frame[self.frame_of(record)]
        del self._by_link[record.link]
        self.forget_beacon(record)
        if self._other_addresses:
            self._forget_other_address(record.peer)
        if self._by_endpoint.get(record.endpoint.text) is record:
            del self._by_endpoint[record.endpoint.text]

    def frame_of(self, record: PeerRecord) -> bytes:
        """The first frame of a peer's messages; see ``by_frame``."""
        frame, endpoint = _frame_of(record.peer), record.endpoint
        return frame + endpoint.public_key.encode() if self._proven or endpoint.is_paired_port else frame

    def remember_vanished(self, record: PeerRecord, reason: ExitReason) -> None:
        """Remember the address of a peer that has disappeared without a goodbye, because it may still run."""
        if reason not in REASONS_WITHOUT_GOODBYE:
            return
        if record.circuit is None:
            self._vanished[record.peer] = record.endpoint, record.found_by
        else:
            # The peer was behind a circuit, so its address belongs to another network. In this network, the same
            # address may lead to a different node.
            self._vanished[record.peer] = Endpoint.parse(record.address), ""
        if len(self._vanished) > self._max_vanished:
            del self._vanished[next(iter(self._vanished))]

    def has_vanished(self, peer: PeerId) -> bool:
        """Whether the peer has disappeared without a goodbye, and its address is still remembered."""
        return peer in self._vanished

    def vanished_address(self, peer: PeerId) -> str | None:
        """The last address of a peer that has disappeared without a goodbye. None if it is unknown."""
        return self._vanished[peer][0].text if peer in self._vanished else None

    def take_vanished(self, peer: PeerId) -> tuple[Endpoint, str] | None:
        """Remove and return the endpoint of a peer that has disappeared, and how the peer had been found. Returns None
        if the peer is not remembered, if it was reached through a circuit, or if another peer has the endpoint now."""
        missed = self._vanished.get(peer)
        is_usable = missed is not None and missed[1] and not self.is_taken(missed[0], peer)
        return self._vanished.pop(peer) if is_usable else None

    def at_link(self, link: int) -> PeerRecord | None:
        return self._by_link.get(link)

    def at_endpoint(
        self, endpoint: Endpoint, is_recent: Callable[[PeerRecord, float], bool] | None = None
    ) -> PeerRecord | None:
        """Return the peer with this endpoint, or None.

        If ``is_recent`` is given, a peer with another endpoint also matches if it has sent a beacon from this one, and
        ``is_recent(record, time_of_that_beacon)`` returns True.
        """
        record = self._by_endpoint.get(endpoint.text)
        if record is None and is_recent is not None and (peer := self._by_other_address.get(endpoint.text)) is not None:
            record = self.by_id[peer] if is_recent(self.by_id[peer], self._other_addresses[peer][1]) else None
        return record

    def is_vacant(self, endpoint: Endpoint) -> bool:
        """Whether no peer has this endpoint or has sent a beacon from there."""
        text = endpoint.text
        return text not in self._by_endpoint and text not in self._by_other_address

    def note_other_address(self, record: PeerRecord, endpoint: Endpoint, now: float) -> float:
        """Remember that a peer has sent a beacon from an address other than its endpoint. Only the last such address is
        kept. Returns the seconds since the previous such beacon, or 0."""
        _, previous = self._other_addresses.get(record.peer, ("", now))
        self._forget_other_address(record.peer)
        self._other_addresses[record.peer] = endpoint.text, now
        self._by_other_address[endpoint.text] = record.peer
        if is_reachable_address(endpoint.host):
            record.portable = endpoint
        return now - previous

    def _forget_other_address(self, peer: PeerId) -> None:
        text, _ = self._other_addresses.pop(peer, ("", 0.0))
        if text and self._by_other_address.get(text) == peer:
            del self._by_other_address[text]

    def has_peer_at(self, host: str) -> bool:
        """Whether a peer is connected at an address, or through a circuit that begins there."""
        return any((record.circuit or record.endpoint).host == host for record in self.ready())

    def has_plain_peer_at(self, host: str) -> bool:
        """Whether a node of another implementation is connected at an address."""
        return any(not record.protocol and record.endpoint.host == host for record in self.ready())

    def is_taken(self, endpoint: Endpoint, peer: PeerId) -> bool:
        """Whether a connected peer other than ``peer`` now has this endpoint. Callers check this before they use a
        remembered endpoint, so that outdated information does not displace that peer."""
        record = self._by_endpoint.get(endpoint.text)
        return record is not None and record.state is READY and record.peer != peer

    def state_of(self, peer: PeerId) -> PeerState:
        """The state of a peer; ABSENT if the peer is unknown."""
        record = self.by_id.get(peer)
        return ABSENT if record is None else record.state

    def ready(self) -> Iterator[PeerRecord]:
        """The connected peers."""
        return (record for record in self.by_id.values() if record.state is READY)

    def is_quiet(self, peer: PeerId) -> bool:
        """Whether a peer is gone, or has been silent for so long that it counts as evasive."""
        record = self.by_id.get(peer)
        return peer not in self.listed if record is None else record.phase is not ALIVE

    def acquaintances(self) -> tuple[tuple[bytes, str, str, str, bool, bool, bool], ...]:
        """A tuple for each known peer: its UUID, name and endpoint, how it was found, whether it is connected, whether
        attempts to open a direct connection have failed, and whether it has been silent for some seconds."""
        listed = (
            (one.uuid.octets, one.name, one.address, one.found_by, True, False, False) for one in self.listed_peers()
        )
        return tuple(listed) + tuple(
            (
                record.peer.octets,
                record.name,
                record.address,
                record.found_by,
                record.state is READY,
                record.direct is not None and record.direct.pause > 0,
                record.phase is not ALIVE,
            )
            for record in self
            if record.peer not in self.listed
        )

    def roster(self, guests: Iterable[PublicPeer] = ()) -> Roster:
        """An immutable copy of the present peers, together with ``guests``."""
        peers: dict[PeerId, Peer] = {record.peer: record.to_public() for record in self.ready()}
        peers.update({peer: entry.public for peer, entry in self.listed.items() if entry.public is not None})
        peers.update((guest.peer, guest.to_public()) for guest in guests)
        return Roster(peers)

    def __len__(self) -> int:
        return len(self.by_id)

    def __iter__(self) -> Iterator[PeerRecord]:
        return iter(self.by_id.values())
