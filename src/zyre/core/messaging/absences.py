"""Counts the shouts that peers miss while this node takes them for gone.

Such a peer may only be paused or cut off. It may never have removed this node, so no Exit event warns its program.
"""

from __future__ import annotations

from typing import Final

from zyre.core.peers.followers import Followers, Subscription
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.light.dataclasses import dataclass
from zyre.support.light.tuples import NamedTuple

__all__ = ["Absences", "CutOff"]

#: Number of absent followers for which shouts are counted. Each shout takes a moment for each one that it matches.
_MAX_FOLLOWERS: Final = 64


@dataclass(slots=True)
class MissedGroup:
    members: int = 0
    shouts: int = 0


class Absence(NamedTuple):
    incarnation: int
    shouts: tuple[tuple[str, int], ...]
    """Each group of the peer, with its count of shouts when the peer was removed."""


class CutOff:
    """A peer that fell silent at the time ``since``, and has ``kept`` reliable shouts that wait for its return."""

    __slots__ = ("kept", "modes", "since")  # a checkpoint restores only slots of objects that a new node lacks

    def __init__(self, peer: Peer, since: float) -> None:
        self.since, self.kept = since, 0
        self.modes = frozenset(peer.extensions & {"reliable", "durable"})


class Absences:
    """The peers that were removed without a goodbye: the latest ``most``, or as many as the cluster had."""

    __slots__ = ("_followers", "_most", "cut_off", "follower_misses", "groups", "peers")

    def __init__(self, most: int) -> None:
        self._most = most
        self.peers: dict[PeerId, Absence] = {}
        self.groups: dict[str, MissedGroup] = {}
        self.cut_off: dict[PeerId, CutOff] = {}
        self._followers = Followers()
        self.follower_misses: dict[PeerId, int] = {}
        """For each absent follower, the number of missed shouts to groups in which it was no member."""

    def begin(self, peer: Peer, incarnation: int, cluster_size: int) -> tuple[PeerId, ...]:
        """Count for a peer from now on. Returns the peers that are forgotten to make room."""
        groups = {name: self.groups.setdefault(name, MissedGroup()) for name in sorted(peer.groups)}
        for group in groups.values():
            group.members += 1
        self.peers[peer.uuid] = Absence(incarnation, tuple((name, group.shouts) for name, group in groups.items()))
        self._most = max(self._most, cluster_size)
        if len(self.peers) <= self._most:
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
        """Return the number of shouts that a returning peer has missed; None if it is another process."""
        absence = self.peers[peer.uuid]
        missed = sum(self.groups[name].shouts - before for name, before in absence.shouts if name in peer.groups)
        missed += self.follower_misses.get(peer.uuid, 0)
        if peer.uuid in self.cut_off:
            missed -= self.cut_off[peer.uuid].kept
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
        """The members and followers of a group that support a mode, and fell silent after the time ``since``."""
        recent = (peer for peer, one in self.cut_off.items() if one.since > since and mode in one.modes)
        return [peer for peer in recent if self._was_member(peer, group) or peer in self._followers.of(group)]

    def on_stored(self, peer: PeerId, group: str) -> None:
        """Take a durable shout out of a peer's count. It still waits when the reliable ones have expired."""
        if (absence := self.peers.get(peer)) is not None:
            shouts = tuple((name, before + (name == group)) for name, before in absence.shouts)
            self.peers[peer] = absence._replace(shouts=shouts)
            if peer in self.follower_misses and not self._was_member(peer, group):
                self.follower_misses[peer] -= 1

    def miss(self, group: str, shouts: int, *, by_followers: bool = True) -> None:
        """Count shouts that only the present members of a group get."""
        if group in self.groups:
            self.groups[group].shouts += shouts
        for peer in self._followers.of(group) if by_followers else ():
            if not self._was_member(peer, group):
                self.follower_misses[peer] += shouts
