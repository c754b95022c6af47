"""Counts the shouts without a number that a peer misses after this node has removed it, so that it gets a Gap event if
it returns.

A removed peer may only be paused or cut off from the network. If it has never removed this node in turn, its program
gets no Exit event, and would not notice the loss without this count.

Shouts go to the members of a group and to its followers, which are peers that subscribe to groups by pattern.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, NamedTuple

from zyre.core.peers.followers import Followers, Subscription
from zyre.identity import PeerId
from zyre.roster import Peer

__all__ = ["Absences", "CutOff"]

#: Maximum number of absent followers (subscribers by pattern) for which missed shouts are counted. The limit bounds the
#: cost of a shout, which updates one counter for each absent follower that it matches.
_MAX_FOLLOWERS: Final = 64


@dataclass(slots=True)
class MissedGroup:
    """A group with absent members: how many are absent, and how many shouts they have missed so far."""

    members: int = 0
    shouts: int = 0


class Absence(NamedTuple):
    incarnation: int
    shouts: tuple[tuple[str, int], ...]
    """For each group of the peer: its name, and the value of ``MissedGroup.shouts`` when the peer was removed."""


class CutOff:
    """A peer that stopped responding at the time ``since``, and may return."""

    __slots__ = ("modes", "peer", "since")

    def __init__(self, peer: Peer, since: float) -> None:
        self.peer, self.since = peer, since
        self.modes = frozenset(peer.extensions & {"reliable", "durable"})


class Absences:
    """The peers that were removed without a goodbye, with the number of shouts that each has missed.

    Only the latest ``max_peers`` peers are remembered. If the cluster has been larger than that, its size is the limit.
    """

    __slots__ = ("_followers", "_max_peers", "cut_off", "follower_misses", "groups", "peers")

    def __init__(self, max_peers: int) -> None:
        self._max_peers = max_peers
        self.peers: dict[PeerId, Absence] = {}
        self.groups: dict[str, MissedGroup] = {}
        self.cut_off: dict[PeerId, CutOff] = {}
        self._followers = Followers()
        self.follower_misses: dict[PeerId, int] = {}
        """For each absent follower (a subscriber by pattern): the number of shouts that it has missed in groups of
        which it was not a member. Shouts to its own groups are counted in ``groups``."""

    def begin(self, peer: Peer, incarnation: int, cluster_size: int) -> tuple[PeerId, ...]:
        """Start to count the shouts that a removed peer misses. Returns the older peers that had to be forgotten to
        stay within the limit."""
        groups = {name: self.groups.setdefault(name, MissedGroup()) for name in sorted(peer.groups)}
        for group in groups.values():
            group.members += 1
        self.peers[peer.uuid] = Absence(incarnation, tuple((name, group.shouts) for name, group in groups.items()))
        self._max_peers = max(self._max_peers, cluster_size)
        if len(self.peers) <= self._max_peers:
            return ()
        self._remove(oldest := next(iter(self.peers)))
        return (oldest,)

    def add_follower(self, peer: PeerId, subscription: Subscription) -> None:
        """Also count the shouts that match the patterns of a peer. Call this after ``begin``."""
        if len(self.follower_misses) >= _MAX_FOLLOWERS:
            self._remove_follower(next(iter(self.follower_misses)))
        self._followers.put(peer, *subscription)
        self.follower_misses[peer] = 0

    def _remove_follower(self, peer: PeerId) -> None:
        self._followers.discard(peer)
        self.follower_misses.pop(peer, None)

    def _was_member(self, peer: PeerId, group: str) -> bool:
        return any(name == group for name, _ in self.peers[peer].shouts)

    def end(self, peer: Peer, incarnation: int) -> int | None:
        """Stop counting for a peer that has returned, and return the number of shouts that it has missed. Returns None
        if the peer has restarted, because the new process has missed nothing."""
        absence = self.peers[peer.uuid]
        missed = sum(self.groups[name].shouts - before for name, before in absence.shouts if name in peer.groups)
        missed += self.follower_misses.get(peer.uuid, 0)
        self._remove(peer.uuid)
        return max(0, missed) if absence.incarnation == incarnation else None

    def _remove(self, peer: PeerId) -> None:
        self.cut_off.pop(peer, None)
        self._remove_follower(peer)
        for name, _ in self.peers.pop(peer).shouts:
            self.groups[name].members -= 1
            if not self.groups[name].members:
                del self.groups[name]

    def members(self, group: str) -> int:
        """Number of absent members of a group. Can be read without the node's lock."""
        missed = self.groups.get(group)
        return 0 if missed is None else missed.members

    def may_miss(self, group: str) -> bool:
        """Whether absent peers may miss the shouts to a group. Can be read without the node's lock."""
        return group in self.groups or bool(self.follower_misses)

    def awaited(self, group: str, mode: str, since: float) -> list[PeerId]:
        """The absent members and followers (subscribers by pattern) of a group for which shouts should be stored until
        they return.

        These are the peers that stopped responding after the time ``since``, and that support the delivery ``mode``
        ("reliable" or "durable").
        """
        recent = (peer for peer, one in self.cut_off.items() if one.since > since and mode in one.modes)
        return [peer for peer in recent if self._was_member(peer, group) or peer in self._followers.of(group)]

    def on_stored(self, peer: PeerId, group: str) -> None:
        """Do not count the latest shout to ``group`` as missed by ``peer``, because it is durable."""
        if (absence := self.peers.get(peer)) is not None:
            shouts = tuple((name, before + (name == group)) for name, before in absence.shouts)
            self.peers[peer] = absence._replace(shouts=shouts)
            if peer in self.follower_misses and not self._was_member(peer, group):
                self.follower_misses[peer] -= 1

    def miss(self, group: str, shouts: int, *, by_followers: bool = True) -> None:
        """Count shouts to a group as missed by its absent members. If ``by_followers`` is true, absent peers that
        subscribe to the group by pattern have missed them, too."""
        if group in self.groups:
            self.groups[group].shouts += shouts
        for peer in self._followers.of(group) if by_followers else ():
            if not self._was_member(peer, group):
                self.follower_misses[peer] += shouts
