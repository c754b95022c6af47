"""The groups of this node, and the peers in each group.

A peer's ``status`` counts how often it has joined or left a group, modulo 256. If a peer sends a wrong value, this node
only counts that in the statistics. ``admission.views`` has the groups and the status that this node announces.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import lru_cache
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.config import size_in_hello
from zyre.core.peers.followers import PATTERNS_HEADER, Followers, is_for_followers, permits
from zyre.core.peers.peer import PeerRecord
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.version import PROTOCOL
from zyre.wire.bundle import Content

if TYPE_CHECKING:
    from zyre.core.admission.trust import Item, Trust
    from zyre.security.grants import Grantee

__all__ = ["STATUS_MODULUS", "Arrival", "Departure", "Groups", "NewFollower", "permits"]

STATUS_MODULUS: Final = 256
_UNKNOWN: Final = -1
_NO_MEMBERS: Final[Mapping[PeerId, PeerRecord]] = MappingProxyType({})


#: Cached, so that peers in the same groups share one set. That saves memory in large clusters.
_set_of: Final[Callable[[tuple[str, ...]], frozenset[str]]] = lru_cache(maxsize=256)(frozenset)


def _own_set(record: PeerRecord) -> set[str]:
    """Return a peer's groups as a set that may be changed. A copy for each JOIN would take quadratic time."""
    if not isinstance(record.groups, set):
        record.groups = set(record.groups)
    return record.groups


class Arrival(NamedTuple):
    """A peer has joined a group. If ``peer`` is None, this node has joined it."""

    group: str
    peer: PeerId | None


class Departure(NamedTuple):
    """A peer has left a group or disconnected."""

    group: str
    peer: PeerId
    silent: Peer | None = None
    """The peer as it was last known, if it has only fallen silent and may still be running."""
    claimed_key: str = ""
    """See ``HelloFields.claimed_key``."""


class NewFollower(NamedTuple):
    """A peer has a new pattern that matches a live group."""

    group: str
    peer: PeerId


class Groups:
    """The groups that this node has joined, in order, and the peers in each group."""

    __slots__ = (
        "_follower_records", "_members", "_trust", "changes", "followers", "live", "own", "own_bytes", "own_patterns",
        "private", "watched"
    )  # fmt: skip

    def __init__(self, trust: Trust) -> None:
        self._trust = trust
        self.changes: list[Arrival | Departure | NewFollower] = []
        """The changes of group membership that the current input has caused. ``Elections.follow`` handles them after
        all other components have seen the input."""
        self.own: dict[str, None] = {}
        self.own_bytes = 0
        """The size of ``own`` in a HELLO."""
        self.live: set[str] = set()
        """The live groups, in which this node sends each member only its newest shout. This set is never replaced, so
        other objects may keep a reference."""
        self.private: dict[str, Item] = {}
        """The groups of pages, each with an item. Their shouts pass only between peers that are admitted to it."""
        self._members: dict[str, dict[PeerId, PeerRecord]] = {}
        self.watched: Collection[str] = ()
        """The groups with elections, for which ``changes`` matters; set by Elections."""
        self.followers = Followers()
        """The connected peers with patterns."""
        self._follower_records: dict[PeerId, PeerRecord] = {}
        self.own_patterns = Followers(is_exact=True)
        """This node's own patterns, in a table with at most one follower."""

    def join(self, group: str) -> bool:
        """Add this node to a group. Returns False if it was already a member."""
        if group in self.own:
            return False
        self.own[group] = None
        self.own_bytes += size_in_hello((group,))
        return True

    def leave(self, group: str) -> bool:
        """Remove this node from a group. Returns False if it was not a member."""
        if group not in self.own:
            return False
        del self.own[group]
        self.own_bytes -= size_in_hello((group,))
        return True

    def excludes(self, peer: Grantee, group: str) -> bool:
        """Whether a group is private, and the peer is not admitted to it. A node with another protocol never is, even
        with the cluster's secret, because it would pass the shouts on to guests that lack the page's link."""
        if group not in self.private:
            return False
        has_other_protocol = isinstance(peer, PeerRecord | Peer) and peer.protocol not in (0, PROTOCOL)
        return has_other_protocol or not self._trust.admits(peer, *self.private[group])

    def has_stranger(self, group: str) -> bool:
        """Whether a member is paired for nothing, so that the group's name is no secret."""
        return any(not (record.paired or record.paired_for) for record in self.connected(group).values())

    def connected(self, group: str) -> Mapping[PeerId, PeerRecord]:
        """The peers in a group to which this node is connected."""
        return self._members.get(group, _NO_MEMBERS)

    def receivers(self, group: str, contents: Sequence[Content] = ()) -> Mapping[PeerId, PeerRecord]:
        """The connected peers that get shouts with these contents: the members of the group, and its followers."""
        receivers = self._members.get(group, _NO_MEMBERS)
        if self._follower_records and (followers := self.followers.of(group)) and is_for_followers(contents):
            receivers = {**receivers, **{peer: self._follower_records[peer] for peer in followers}}
        if group in self.private:
            return {peer: record for peer, record in receivers.items() if not self.excludes(record, group)}
        return receivers

    def reaches(self, record: PeerRecord, group: str, contents: Sequence[Content] = ()) -> bool:
        """Whether a peer is one of the ``receivers``."""
        if group in self.private and self.excludes(record, group):
            return False
        return group in record.groups or (record.peer in self.followers.of(group) and is_for_followers(contents))

    def is_wanted(self, group: str, contents: Sequence[Content] = ()) -> bool:
        """Whether this node's program gets shouts with these contents."""
        return group in self.own or (bool(self.own_patterns.of(group)) and is_for_followers(contents))

    def read_patterns(self, record: PeerRecord) -> None:
        """Apply the patterns of a connected peer, after a change of its headers or permissions."""
        text, peer = record.headers.get(PATTERNS_HEADER, ""), record.peer
        if not text and peer not in self._follower_records:
            return
        unreached = [group for group in sorted(self.live) if not self.reaches(record, group)]
        if self.followers.put(peer, text, record.permitted):
            self._follower_records[peer] = record
            self.changes += [NewFollower(group, peer) for group in unreached if self.reaches(record, group)]
        else:
            self._follower_records.pop(peer, None)

    def enter(self, record: PeerRecord, group: str) -> bool:
        """Add a peer to a group. Returns False if it was already a member."""
        if group in record.groups:
            return False
        _own_set(record).add(group)
        record.snapshot = None
        self._members.setdefault(group, {})[record.peer] = record
        self.changes.append(Arrival(group, record.peer))
        return True

    def set_groups(self, record: PeerRecord, groups: tuple[str, ...]) -> None:
        """Set the groups of a peer that has just connected."""
        self.attach(record, groups)
        self.changes += [Arrival(group, record.peer) for group in groups]

    def attach(self, record: PeerRecord, groups: tuple[str, ...]) -> None:
        """Set the groups of a peer without reporting arrivals. In a large cluster, a peer is already a member of its
        groups before this node connects to it."""
        record.groups = _set_of(groups)
        record.snapshot = None
        for group in groups:
            members = self._members.get(group)
            if members is None:
                members = self._members[group] = {}
            members[record.peer] = record
        self.read_patterns(record)

    def detach(self, record: PeerRecord) -> None:
        """Remove a peer from the tables without reporting departures. In a large cluster, a peer remains a member of
        its groups after its connection is closed."""
        before = len(self.changes)
        self.remove(record)
        del self.changes[before:]

    def exit(self, record: PeerRecord, group: str, silent: Peer | None = None) -> bool:
        """Remove a peer from a group. Returns False if it was not a member."""
        if group not in record.groups:
            return False
        _own_set(record).remove(group)
        record.snapshot = None
        members = self._members[group]
        del members[record.peer]
        if not members:
            del self._members[group]
        self.changes.append(Departure(group, record.peer, silent, record.claimed_key))
        return True

    def remove(self, record: PeerRecord, *, is_silent: bool = False) -> None:
        """Remove a peer from all groups."""
        silent = record.to_public() if is_silent and record.groups else None
        for group in sorted(record.groups):  # a fixed order, because the order of a set differs between processes
            self.exit(record, group, silent)
        if self._follower_records.get(record.peer) is record:
            del self._follower_records[record.peer]
            self.followers.discard(record.peer)

    def repeat_arrivals(self, record: PeerRecord, groups: Collection[str]) -> None:
        """Let the elections treat a peer as a new member of ``groups``, because it may have missed their messages."""
        self.changes += [Arrival(group, record.peer) for group in sorted(groups)]

    def all_known(self) -> frozenset[str]:
        """All groups that contain at least one peer."""
        return frozenset(self._members)

    def accept_status(self, record: PeerRecord, status: int) -> bool:
        """Store the ``status`` of a peer's JOIN or LEAVE, which counts the peer's changes of groups. Returns whether it
        is the expected value: the previous status plus one, or any value if messages of the peer were lost."""
        last, record.status = record.status, status
        return last == _UNKNOWN or status == (last + 1) % STATUS_MODULUS

    def accept_any_status(self, record: PeerRecord) -> None:
        """Accept any status in the peer's next JOIN or LEAVE, because a previous JOIN or LEAVE may be missing."""
        record.status = _UNKNOWN
