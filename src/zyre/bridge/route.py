"""Decides which peers are visible in other sites, and which bridges lead to them if there are several ways.

The *route* to a peer lists the bridges between its site and this one, two for each connection. Routing is by path
vector: each bridge adds itself to the routes that it advertises. The cost of a connection is a constant plus a hash of
the identities of its two bridges, which breaks ties. So there is always exactly one shortest route between two peers,
the same in both directions, and all sites agree on it. Messages travel only on this route. Therefore sites that are
connected in a ring, or by two bridges, cause neither loops nor duplicates.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import lru_cache
from hashlib import blake2b
from typing import Final, NamedTuple

from zyre.bridge.wire import FarPeer
from zyre.core.admission.hello import is_group
from zyre.core.peers.followers import PATTERNS_HEADER, format_for_guest, read_patterns
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol
from zyre.roster import Peer
from zyre.support.patterns import matches
from zyre.wire.guests import BROKER, NO_NODE_HEADER, OTHER_PROTOCOL_HEADER, ROUTE_HEADER

__all__ = [
    "MAX_HOPS",
    "STALLED",
    "WEAKEST",
    "Crossing",
    "Selection",
    "claim_of",
    "offered",
    "returns",
    "route_of",
    "with_patterns",
]

#: Largest number of connections between bridges on a route. Peers that are further away are not visible.
MAX_HOPS: Final = 8

#: If several nodes can represent a peer as their guest, the one with the greatest *claim* does so; see
#: zyre.core.guests. A bridge without its connection has this claim, so that any other bridge can take over its guests.
WEAKEST: Final = 1
#: Claim of a bridge with a stalled connection, which may be broken. Any bridge with a better connection can take over
#: its guests, but other sites are not told that the route is broken.
STALLED: Final = 2
#: Claim for a route of length 0; longer routes have smaller claims. A node that serves a web page claims the page with
#: the time in nanoseconds, which is greater. So that node always wins against a bridge.
_MAX_ROUTE_CLAIM: Final = 1 << 60
_CHANCE_BITS: Final = 40
#: Prefix of the group names that built-in services of this package use. These groups do not cross a bridge.
_PRIVATE: Final = "zyre."
#: Prefix of the groups of shared folders. These groups cross a bridge only if one of its patterns begins with this
#: prefix; ``*`` is not enough.
_FOLDERS: Final = "zyre.share/"
#: Size limit of each cache of group names, because peers can invent any number of groups.
_MAX_CACHED_NAMES: Final = 10_000


class Selection(NamedTuple):
    """The groups that one bridge allows to cross, as patterns such as ``lab-*``."""

    both: tuple[str, ...] = ()
    incoming: tuple[str, ...] = ()
    """Groups from which this bridge only receives messages."""
    outgoing: tuple[str, ...] = ()
    """Groups to which this bridge only sends messages."""

    def sends(self, group: str) -> bool:
        return _matches(group, self.both) or _matches(group, self.outgoing)

    def receives(self, group: str) -> bool:
        return _matches(group, self.both) or _matches(group, self.incoming)


def _matches(group: str, patterns: Iterable[str]) -> bool:
    if group.startswith(_PRIVATE):
        patterns = (pattern for pattern in patterns if pattern.startswith(_FOLDERS))
    return matches(group, patterns)


def _head(pattern: str) -> str:
    """The text before the first wildcard."""
    return re.split(r"[*?[]", pattern, maxsplit=1)[0]


def _may_overlap(pattern: str, others: Iterable[str]) -> bool:
    """Whether a group may match both a pattern and one of the others. Only their beginnings are compared."""
    head = _head(pattern)
    return any(
        other_head.startswith(head) or (other_head != other and head.startswith(other_head))
        for other, other_head in ((other, _head(other)) for other in others)
    )


def with_patterns(headers: Mapping[str, str], translate: Callable[[str], str | None]) -> dict[str, str]:
    """Return a peer's headers with its patterns translated. Those for which ``translate`` returns None are left out."""
    result = dict(headers)
    patterns = read_patterns(result.pop(PATTERNS_HEADER, "")) or ()
    if translated := dict.fromkeys(filter(None, map(translate, patterns))):
        result[PATTERNS_HEADER] = format_for_guest(list(translated))
    return result


class Crossing:
    """Decides which groups are connected: those that both bridges have selected.

    With a ``prefix``, a group of the other site has a longer name here: ``lab-1`` becomes ``home/lab-1``.
    """

    def __init__(self, here: Selection, there: Selection, prefix: str = "") -> None:
        self._here, self._there, self._prefix = here, there, prefix
        self._known: dict[str, tuple[bool, bool]] = {}
        self._names: dict[str, str | None] = {}
        self._sent_as: dict[str, str | None] = {}

    def directions(self, group: str) -> tuple[bool, bool]:
        """Return whether shouts to a group are sent to the other site, and whether they are received from there.
        ``group`` is the name of the group in the other site."""
        known = self._known.get(group)
        if known is None:
            known = (
                self._here.sends(group) and self._there.receives(group),
                self._here.receives(group) and self._there.sends(group),
            )
            if len(self._known) < _MAX_CACHED_NAMES:
                self._known[group] = known
        return known

    def admits(self, group: str) -> bool:
        """Whether a group crosses, in any direction."""
        return any(self.directions(group))

    def there(self, group: str) -> str | None:
        """Return the name that a group of this site has in the other site; None if the group does not cross."""
        name = group.removeprefix(self._prefix)
        return name if group.startswith(self._prefix) and self.admits(name) else None

    def sent_as(self, group: str) -> str | None:
        """Like ``there``, but also None if shouts to the group are only received from the other site."""
        if group in self._sent_as:
            return self._sent_as[group]
        name = self.there(group)
        known = name if name is not None and self.directions(name)[0] else None
        if len(self._sent_as) < _MAX_CACHED_NAMES:
            self._sent_as[group] = known
        return known

    def here(self, group: str) -> str | None:
        """Return the name that a group of the other site has in this site; None if the group does not cross."""
        if group in self._names:
            return self._names[group]
        name = self._prefix + group
        known = name if self.admits(group) and is_group(name) else None
        if len(self._names) < _MAX_CACHED_NAMES:
            self._names[group] = known
        return known

    def pattern_there(self, pattern: str) -> str | None:
        """Translate the pattern of a follower (a peer that subscribes to groups by pattern) into the group names of the
        other site. Returns None if no matching shout can arrive from there. The result may match too many groups; that
        is harmless, because this site matches each shout again."""
        head, here, there = _head(pattern), self._here, self._there
        if head.startswith(self._prefix):
            name = pattern.removeprefix(self._prefix)
        elif self._prefix.startswith(head):
            name = "*"
        else:
            return None
        is_received = _may_overlap(name, here.both + here.incoming) and _may_overlap(name, there.both + there.outgoing)
        return name if is_received else None

    def pattern_here(self, pattern: str) -> str:
        """Translate a group pattern of a peer in the other site into the group names of this site, by adding the
        escaped prefix."""
        return re.sub(r"[*?[]", r"[\g<0>]", self._prefix) + pattern


def route_of(headers: Mapping[str, str]) -> tuple[str, ...]:
    """The bridges on the way to a peer with these headers; none for a peer in this site."""
    return tuple(headers.get(ROUTE_HEADER, "").split())


def offered(
    peers: Iterable[Peer],
    name_there: Callable[[str], str | None],
    *,
    talkers: Collection[PeerId],
    far: PeerId,
    described: Mapping[PeerId, FarPeer],
    unreached: Collection[PeerId] = (),
    pattern_there: Callable[[str], str | None] = lambda pattern: None,
) -> dict[PeerId, FarPeer]:
    """Return the peers to describe to another bridge: members and followers of the connected groups, and ``talkers``,
    which have sent a message to the other site. ``far`` is the identity of that bridge. For ``name_there`` and
    ``pattern_there``, see ``Crossing``.

    ``described`` are the peers that the other bridge has described. If its route to a peer is shorter, the peer is on
    its side and is left out. ``unreached`` are peers behind a broken connection. Their routes count as longer than all
    others.
    """
    found = {}
    for peer in peers:
        groups = tuple(sorted(filter(None, map(name_there, peer.groups))))
        shown = with_patterns(peer.headers, pattern_there) if PATTERNS_HEADER in peer.headers else peer.headers
        if not groups and PATTERNS_HEADER not in shown and peer.uuid not in talkers:
            continue
        route = route_of(peer.headers)
        if peer.uuid in unreached:
            route += route[-1:] * 2
        known = described.get(peer.uuid)
        if peer.uuid == far or far in route or len(route) >= 2 * MAX_HOPS:
            continue
        # If both sites have a bridge to the same broker, their routes to its guest are equal. Advertise the guest in
        # that case. Otherwise each site would withdraw it in favour of the other, then advertise it again, without end.
        is_broker = peer.headers.get(NO_NODE_HEADER) == BROKER
        if known is not None and claim_of(known.route) >= claim_of(route) + is_broker:
            continue
        headers = {name: value for name, value in shown.items() if name != ROUTE_HEADER}
        if peer.via is not None and not route:
            headers.setdefault(NO_NODE_HEADER, "1")
        if speaks_other_protocol(peer):
            headers[OTHER_PROTOCOL_HEADER] = f"{peer.protocol} {peer.version}"
        found[peer.uuid] = FarPeer(0, PeerId(peer.uuid[:]), peer.name, headers, groups, route)
    return found


def returns(peer: FarPeer, is_here: Callable[[PeerId], bool]) -> bool:
    """Loop detection: whether a peer that another bridge has described is a node of this site, or has a route through
    this site. ``is_here`` returns whether an identity is that of a node in this site."""
    return is_here(peer.peer) or any(is_here(PeerId(bridge)) for bridge in peer.route)


def claim_of(route: tuple[str, ...]) -> int:
    """Return the claim (priority) of a bridge to represent a peer of another site. The shorter the route to the peer,
    the greater is the claim."""
    pairs = zip(route[::2], route[1::2], strict=False)
    return _MAX_ROUTE_CLAIM - sum(_weight(*sorted(pair)) for pair in pairs)


@lru_cache(4096)
def _weight(one: str, other: str) -> int:
    if one == other:  # a route lists the same bridge twice to indicate a broken connection
        return MAX_HOPS << _CHANCE_BITS + 1
    digest = blake2b(f"{one} {other}".encode(), digest_size=_CHANCE_BITS // 8).digest()
    return (1 << _CHANCE_BITS) + int.from_bytes(digest, "big")
