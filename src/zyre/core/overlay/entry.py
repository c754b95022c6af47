"""The entry of one member: the record that all nodes of a large cluster keep about that member.

Entries are immutable, and contain the Enter and Join events that they cause, so all nodes of a process can share them.
Each further member then costs a node only two dictionary items, and ten thousand simulated nodes fit into memory.

An entry has only one address. A member with several addresses publishes the one that most of its neighbours on other
computers use.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from hashlib import blake2b
from typing import Final, NamedTuple, cast, get_args

from zyre.config import OPEN
from zyre.core.admission.hello import is_group
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.peers.groups import permits
from zyre.core.peers.peer import common_extensions
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint, InvalidKey
from zyre.events import Enter, Event, ExitReason, Join
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.frozen_dict import FrozenDict
from zyre.version import PROTOCOL
from zyre.wire.extensions import application_headers, told_version
from zyre.wire.roster import Details, Member, State, encode_member, extensions_of

__all__ = ["RINGS", "Entry", "Owner", "entries_of", "entry_of", "notice", "places_of"]

#: Number of rings. Each ring arranges all members in a different order, and gives a node two neighbours that monitor
#: it. If a tenth of the cluster crashes, the chance that all eight neighbours of a node are among the crashed ones is 1
#: in 100 million.
RINGS: Final = 4
#: Maximum number of decoded entries that a process caches. That is about three entries for each node in a simulation of
#: ten thousand nodes.
_MAX_CACHED_ENTRIES: Final = 32768
#: Entries with more bytes than this are not cached, so that peers cannot fill this node's memory. For an entry with a
#: certificate and a signature, the limit is twice as high.
_MAX_CACHED_BYTES: Final = 1024
#: A member refutes a false report about itself by publishing a higher version. Entries with this version or a higher
#: one are refused, so that a higher one always exists. Honest versions begin at the time in nanoseconds.
_VERSION_LIMIT: Final = 1 << 63
_PLACES: Final = struct.Struct(f">{RINGS}I")
_REASONS: Final = frozenset(get_args(ExitReason))


class Owner(NamedTuple):
    """The contents of the certificate in a signed entry. A member keeps its ``name`` when it gets a new key."""

    name: str
    key: str
    issued: int
    groups: tuple[str, ...] | None


@dataclass(frozen=True, slots=True, eq=False)
class Entry:
    """A decoded ``wire.roster.Member``. The fields from ``public`` on are set only for a member that is alive."""

    octets: bytes
    peer: PeerId
    version: int
    state: State
    rank: int
    """Combines version and state. If a node gets two entries of one member, it keeps the one with the higher rank."""
    reason: ExitReason = "expired"
    shouts: int = 0
    public: Peer | None = None
    endpoint: Endpoint | None = None
    incarnation: int = 0
    events: tuple[Event, ...] = ()
    """The Enter event, and a Join event for each group."""
    places: tuple[int, ...] = ()
    """The member's position in each ring."""
    digest: int = 0
    size: int = 0
    """Size of the encoded entry in bytes, without certificate and signature."""
    owner: Owner | None = None
    """The signer, if the entry is signed. A member also signs the last entry that announces its departure."""


def _hash(data: bytes, size: int) -> bytes:
    return blake2b(data, digest_size=size).digest()


@lru_cache(maxsize=_MAX_CACHED_ENTRIES)
def places_of(peer: PeerId) -> tuple[int, ...]:
    """Return the position of a node in each ring.

    The positions are hashes, so that nodes are spread evenly even if programs choose similar identities.
    """
    return _PLACES.unpack(_hash(peer.octets, _PLACES.size))


@lru_cache(maxsize=1024)
def _owner_of(packed: bytes) -> Owner:
    # Imported here, because only nodes in clusters with certificates need these modules.
    from base64 import b64encode

    from zyre.security.access_rules import groups_of
    from zyre.security.credential import NAME, credential_of, parse_certificate

    try:
        certificate = parse_certificate(b64encode(packed).decode())
        issued, key = credential_of(certificate).issued, certificate.public_key
    except InvalidKey:
        raise DecodeError("an entry has no valid certificate") from None
    return Owner(certificate.metadata.get(NAME, key), key, issued, groups_of(certificate))


def _decode(ours: frozenset[str], encoded: bytes) -> Entry:
    from zyre.wire.security.signed_roster import SignedEntry  # imported late: small clusters never get here

    member, certificate, _ = SignedEntry.decode(encoded)
    owner, plain = (_owner_of(certificate), encode_member(member)) if certificate else (None, encoded)
    peer, version, details = member.peer, member.version, member.details
    if member.state > State.GONE or version >= _VERSION_LIMIT or (details is None) == (member.state == State.ALIVE):
        raise DecodeError("an entry has an impossible state")
    state = State(member.state)
    rank = version * len(State) + state
    if details is None:
        reason = cast("ExitReason", member.reason if member.reason in _REASONS else "expired")
        return Entry(encoded, peer, version, state, rank, reason, member.shouts, owner=owner)
    endpoint = _endpoint_of(details)
    groups = tuple(dict.fromkeys(group for group in details.groups if is_group(group)))
    if owner is not None:
        if not owner.key == endpoint.key == details.headers.get(PUBLIC_KEY_HEADER):
            raise DecodeError("an entry has another key than its certificate")
        groups = tuple(group for group in groups if owner.groups is None or permits(owner.groups, group))
    name, headers = details.name or peer.short, FrozenDict(application_headers(details.headers))
    extensions = common_extensions(ours, extensions_of(details.extensions))
    public = Peer(
        uuid=peer,
        name=name,
        address=endpoint.text,
        headers=headers,
        groups=frozenset(groups),
        found_by="introduced",
        extensions=extensions,
        link="on demand",
        version=told_version(details.headers),
        protocol=PROTOCOL,  # entries travel only between nodes with the same protocol number
        paired=OPEN not in ours,  # see ``Trust.shares_roster``
    )
    return Entry(
        octets=encoded,
        peer=peer,
        version=version,
        state=state,
        rank=rank,
        public=public,
        endpoint=endpoint,
        incarnation=details.incarnation,
        events=(Enter(peer, name, endpoint.text, headers, public.groups), *(Join(peer, name, one) for one in groups)),
        places=places_of(peer),
        digest=int.from_bytes(_hash(plain, 8)),
        size=len(plain),
        owner=owner,
    )


def _endpoint_of(details: Details) -> Endpoint:
    try:
        endpoint = Endpoint.parse(details.endpoint)
    except InvalidEndpoint:
        raise DecodeError("an entry has no endpoint") from None
    if not endpoint.is_tcp or not endpoint.is_reachable or not details.incarnation:
        raise DecodeError("an entry has no TCP endpoint, or no incarnation")
    return endpoint


class _Decoded(dict[bytes, Entry]):
    """A cache of decoded entries that is cleared when it is full.

    When a large cluster starts, the cache gets millions of hits. Keeping the order of use for an LRU cache would be
    slow.
    """

    def __init__(self, ours: frozenset[str]) -> None:
        self._ours = ours

    def __missing__(self, encoded: bytes) -> Entry:
        entry = _decode(self._ours, encoded)
        if len(self) >= _MAX_CACHED_ENTRIES:
            self.clear()
        longest = _MAX_CACHED_BYTES if entry.owner is None else 2 * _MAX_CACHED_BYTES
        return self.setdefault(encoded, entry) if len(encoded) <= longest else entry


_decoded: Final = lru_cache(maxsize=8)(_Decoded)


def entries_of(encoded: Sequence[bytes], ours: frozenset[str]) -> list[Entry]:
    """Decode entries. ``ours`` has the extensions of the receiving node. Raises DecodeError."""
    return list(map(_decoded(ours).__getitem__, encoded))


def entry_of(member: Member, ours: frozenset[str]) -> Entry:
    return entries_of((encode_member(member),), ours)[0]


@lru_cache(maxsize=_MAX_CACHED_ENTRIES)
def _notice(peer: PeerId, version: int, state: State, reason: ExitReason, ours: frozenset[str]) -> Entry:
    return entry_of(Member(peer, version, state, None, reason), ours)


def notice(entry: Entry, state: State, reason: ExitReason, ours: frozenset[str]) -> Entry:
    """Create an entry that reports the member of ``entry`` as suspected or gone.

    The result does not name the reporter, so several reports of the same failure have identical bytes.
    """
    return _notice(entry.peer, entry.version, state, reason, ours)
