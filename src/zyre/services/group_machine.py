"""Base class for services that exchange something within groups: one protocol object for each group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final, Generic, Protocol, TypeVar

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.circles import Circles
from zyre.services.group_limit import GroupLimit
from zyre.services.machine import ServiceMachine, changed_groups

__all__ = ["GroupMachine", "GroupProtocol"]

#: In a large cluster, this number of members of a group is greeted at once. Further ones wait, because hundreds may
#: follow, and all connections would be in vain.
_AT_ONCE: Final = 16
#: Waiting members are greeted when no member has come or gone for ``_CALM`` seconds, or after ``_LONGEST_WAIT``.
_CALM: Final = 0.5
_LONGEST_WAIT: Final = 5.0


class GroupProtocol(Protocol):
    """The exchange between the members of one group."""

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""

    def handle_timeout(self, now: float) -> None:
        """Called at the time that ``next_timeout`` has returned."""

    def has_undelivered(self, now: float) -> bool:
        """Whether a new member still lacks something that the program of this node has written."""

    def enter(self, peer: PeerId, now: float) -> None:
        """Begin the exchange with a member of the group. It has joined, or its program was restarted."""

    def greet(self, peer: PeerId, now: float) -> None:
        """Find out what a member and this node lack, because messages between them were lost."""

    def leave(self, peer: PeerId, now: float) -> None:
        """End the exchange with a member that is gone, or has left the group."""


P = TypeVar("P", bound=GroupProtocol)


class GroupMachine(ServiceMachine, Generic[P]):
    """Passes each event to the protocols of the groups that it concerns.

    New members of a group beyond its ``limit`` wait: the protocols are told of them only when the group is small enough
    again, as if their JOIN were late. The exchange with earlier members continues.
    """

    def __init__(self) -> None:
        super().__init__()
        self.limit: GroupLimit | None = None
        """The service sets it before the first peer enters. None for no limit."""
        self.circles = Circles()
        """The service replaces them by those of its node."""
        self.groups: dict[str, P] = {}
        self.peers: dict[PeerId, frozenset[str]] = {}
        """The groups that each peer has joined, whether this node uses the service in them or not. A group in which
        the peer waits is left out."""
        self._sizes: Counter[str] = Counter()
        self._waiting: dict[str, dict[PeerId, None]] = {}
        self._warned: set[str] = set()
        self._admit_at = self._admit_by = NEVER

    def require_room(self, group: str) -> None:
        """Raise UsageError if a group has too many members."""
        if self.limit is not None:
            self.limit.require(group)

    def is_waiting(self, peer: PeerId, group: str) -> bool:
        """Whether a peer has joined a group, but the protocols were not told yet."""
        return peer in self._waiting.get(group, ())

    def admit(self, group: str, now: float) -> None:
        """Begin the exchange with the waiting members of a group, unless it is too large."""
        if self.limit is None or group in self.limit.exceeded:
            return
        self._warned.discard(group)
        for peer in self._waiting.pop(group, ()):
            self.peers[peer] = changed_groups(self.peers[peer], group, True)
            for protocol in self.protocols(group):
                protocol.enter(peer, now)
                protocol.greet(peer, now)  # its messages were ignored while it waited

    def _resize(self, limit: GroupLimit, group: str, change: int, now: float) -> None:
        """Count a member that has come or gone, and plan the admission of waiting members."""
        size = self._sizes[group] = self._sizes[group] + change
        if not size:
            del self._sizes[group]
        if size > limit.most:
            limit.exceeded[group] = size
            if group not in self._warned and self.protocols(group):
                self._warned.add(group)
                limit.warn(group, size)
            return
        limit.exceeded.pop(group, None)
        if group in self._waiting:
            self._admit_by = min(self._admit_by, now + _LONGEST_WAIT)
            self._admit_at = min(self._admit_by, now + _CALM)

    def add(self, group: str, protocol: P, now: float, name: str = "") -> None:
        """Begin the exchange in a group, which this node has joined. If a group has several, each needs a ``name``."""
        self.admit(group, now)
        self.groups[name or group] = protocol
        for peer in self.members(group):
            protocol.enter(peer, now)

    def send_within(self, name: str, peer: PeerId, *frames: bytes | memoryview) -> None:
        """Send a message of the protocol ``name``, unless the peer is outside its circle."""
        if self.circles.are_open or self.circles.admits(name, peer):
            self.outbox.append((peer, frames))

    def circle_changed(self, name: str, peer: PeerId, group: str, now: float) -> None:
        """Let the protocol ``name`` begin again with a member of ``group`` that has entered or left its circle."""
        if name in self.groups and group in self.peers.get(peer, ()):
            self.groups[name].enter(peer, now)
            self.groups[name].greet(peer, now)  # its messages were ignored until now

    def protocols(self, group: str) -> Sequence[P]:
        """The protocols that get the events of a group."""
        return (self.groups[group],) if group in self.groups else ()

    def _listeners(self, group: str) -> Sequence[GroupProtocol]:
        """The objects that are told of the members of a group. A subclass may put others in front of the protocols."""
        return self.protocols(group)

    def members(self, group: str) -> list[PeerId]:
        """The peers in a group."""
        return [peer for peer, groups in self.peers.items() if group in groups]

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        earliest = self._admit_at
        for protocol in self.groups.values():  # faster than ``min``, and this runs after each message
            if (timeout := protocol.next_timeout) < earliest:
                earliest = timeout
        return earliest

    def handle_timeout(self, now: float) -> None:
        """Let each protocol do what is due."""
        if self._admit_at <= now:
            self._admit_at = self._admit_by = NEVER
            for group in list(self._waiting):
                self.admit(group, now)
        for protocol in self.groups.values():
            if protocol.next_timeout <= now:
                protocol.handle_timeout(now)

    def has_undelivered(self, now: float) -> bool:
        """Whether a new member of any group still lacks something that the program of this node has written."""
        return any(protocol.has_undelivered(now) for protocol in self.groups.values())

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Begin the exchange with a new peer in all common groups."""
        if peer in self.peers:
            self.peer_exited(peer, now)
        self.peers[peer] = frozenset()
        for group in groups:
            self.peer_joined(peer, group, now)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """End the exchange with a peer that is gone."""
        waits_in = [group for group, waiting in self._waiting.items() if peer in waiting]
        for group in (*sorted(self.peers.get(peer, ())), *waits_in):
            self.peer_left(peer, group, now)
        self.peers.pop(peer, None)

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        """Begin the exchange with a new member, or let it wait."""
        if (limit := self.limit) is not None:
            size = self._sizes[group] + 1
            waits = size > limit.most or (size > _AT_ONCE and limit.is_large_cluster())
            if waits:
                self._waiting.setdefault(group, {})[peer] = None
            self._resize(limit, group, 1, now)
            if waits:
                return
        self.peers[peer] = changed_groups(self.peers[peer], group, True)
        for protocol in self._listeners(group):
            protocol.enter(peer, now)

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        """End the exchange with a peer that has left a group."""
        if self.limit is not None:
            self._resize(self.limit, group, -1, now)
        if self.is_waiting(peer, group):
            del self._waiting[group][peer]
            return
        self.peers[peer] = changed_groups(self.peers[peer], group, False)
        for protocol in self._listeners(group):
            protocol.leave(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Let both sides find out what they lack, in all common groups."""
        for group in sorted(self.peers[peer]):
            for protocol in self._listeners(group):
                protocol.greet(peer, now)
