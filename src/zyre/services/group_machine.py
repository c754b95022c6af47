"""Base class for services that exchange something within groups: one protocol object for each group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import ClassVar, Final, Protocol

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.circles import Circles
from zyre.services.group_limit import GroupLimit
from zyre.services.machine import ServiceMachine, changed_groups

__all__ = ["GroupMachine", "GroupProtocol"]

#: In a large cluster, we contact only the first members of a group right away, up to this number. Further ones wait
#: until the membership is stable. Hundreds more may follow, and if the group then exceeds its limit, the connections
#: would have been wasted.
_MAX_IMMEDIATE_MEMBERS: Final = 16
#: Waiting members are admitted when the membership has not changed for ``_QUIET_PERIOD`` seconds, but at the latest
#: after ``_MAX_ADMISSION_DELAY``.
_QUIET_PERIOD: Final = 0.5
_MAX_ADMISSION_DELAY: Final = 5.0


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
        """Resynchronise with a member, because messages between it and this node may have been lost."""

    def leave(self, peer: PeerId, now: float) -> None:
        """End the exchange with a member that is gone, or has left the group."""


class GroupMachine[P: GroupProtocol](ServiceMachine):
    """Routes each event to the protocol objects of the groups that it concerns.

    If a group grows beyond ``limit``, its new members are put on a waiting list. The protocols learn of them only when
    the group is small enough again, as if their JOIN had been delayed. The exchange with the earlier members continues.

    A protocol learns only of the members that are admitted to it. A subclass with ``has_items`` must also check each
    received message with ``admits``.
    """

    kind: ClassVar[str] = ""
    """The kind of item that each protocol is, such as "state"; see ``zyre.services.trust``."""

    def __init__(self) -> None:
        super().__init__()
        self.limit: GroupLimit | None = None
        """The size limit for groups, or None if there is none. A service must set it before the first peer enters."""
        self.circles = Circles()
        """The exclusions that restrict access. The default admits all peers; a service replaces it with its node's
        ``Circles``."""
        self.groups: dict[str, P] = {}
        self.peers: dict[PeerId, frozenset[str]] = {}
        """The groups that each peer has joined, whether or not this node uses the service in them. A group is left out
        while the peer is on its waiting list."""
        self._sizes: Counter[str] = Counter()
        self._waiting: dict[str, dict[PeerId, None]] = {}
        self._warned: set[str] = set()
        self._admit_at = self._admit_by = NEVER

    def require_size_limit(self, group: str) -> None:
        """Raise UsageError if a group has too many members."""
        if self.limit is not None:
            self.limit.require(group)

    def is_waiting(self, peer: PeerId, group: str) -> bool:
        """Whether a peer is on the waiting list of a group: it has joined, but the protocols have not been notified."""
        return peer in self._waiting.get(group, ())

    def admit(self, group: str, now: float) -> None:
        """Begin the exchange with the waiting members of a group, unless it is too large."""
        if self.limit is None or group in self.limit.exceeded:
            return
        self._warned.discard(group)
        for peer in self._waiting.pop(group, ()):
            self.peers[peer] = changed_groups(self.peers[peer], group, True)
            for protocol in self._listeners(group, peer):
                protocol.enter(peer, now)
                # We ignored the peer's messages while it was waiting, so resynchronise as after a loss.
                protocol.greet(peer, now)

    def _resize(self, limit: GroupLimit, group: str, change: int, now: float) -> None:
        """Count a member that has come or gone, and plan the admission of waiting members."""
        size = self._sizes[group] = self._sizes[group] + change
        if not size:
            del self._sizes[group]
        if size > limit.max_members:
            limit.exceeded[group] = size
            if group not in self._warned and self.protocols(group):
                self._warned.add(group)
                limit.warn(group, size)
            return
        limit.exceeded.pop(group, None)
        if group in self._waiting:
            self._admit_by = min(self._admit_by, now + _MAX_ADMISSION_DELAY)
            self._admit_at = min(self._admit_by, now + _QUIET_PERIOD)

    def add(self, group: str, protocol: P, now: float, name: str = "") -> None:
        """Start a protocol in a group that this node has joined. If a group has several protocols, each needs a unique
        ``name``."""
        self.admit(group, now)
        self.groups[name or group] = protocol
        for peer in self.members(group, name):
            protocol.enter(peer, now)

    def admits(self, name: str, peer: PeerId) -> bool:
        """Whether a peer is present, and admitted to the protocol ``name``."""
        return peer in self.peers and self.may_use(peer, self.kind, name)

    def exchanges_with(self, name: str, peer: PeerId) -> bool:
        """Whether messages of the protocol ``name`` may pass between this node and a peer."""
        return self.admits(name, peer) and (self.circles.are_open or self.circles.admits(name, peer))

    def send_within(self, name: str, peer: PeerId, *frames: bytes | memoryview) -> None:
        """Send a message for the protocol ``name``, unless the peer is excluded from it."""
        if self.exchanges_with(name, peer):
            self.outbox.append((peer, frames))

    def item_opened(self, kind: str, name: str, now: float) -> None:
        """If the item is a running protocol, begin its exchange with the strangers in its group."""
        if kind != self.kind or name not in self.groups:
            return
        for peer in self.restricted:
            if any(name in self._names_in(group) for group in self.peers[peer]):
                protocol = self._listener(name)
                protocol.leave(peer, now)  # a friend may have entered before
                protocol.enter(peer, now)
                # We have ignored the peer's messages so far, so resynchronise as after a loss.
                protocol.greet(peer, now)

    def circle_changed(self, name: str, peer: PeerId, group: str, now: float) -> None:
        """Restart the protocol ``name`` with a member of ``group``, after that member was added to its circle or
        removed from it."""
        if name in self.groups and group in self.peers.get(peer, ()) and self.admits(name, peer):
            self.groups[name].enter(peer, now)
            # If the peer was excluded until now, we have ignored its messages, so resynchronise as after a loss.
            self.groups[name].greet(peer, now)

    def protocols(self, group: str) -> Sequence[P]:
        """The protocols that get the events of a group."""
        return [self.groups[name] for name in self._names_in(group)]

    def _names_in(self, group: str) -> Collection[str]:
        """The names of the protocols of a group."""
        return (group,) if group in self.groups else ()

    def _listener(self, name: str) -> GroupProtocol:
        """The object to notify when members of a protocol come or go. By default this is the protocol itself, but a
        subclass may put another object in front of it."""
        return self.groups[name]

    def _listeners(self, group: str, peer: PeerId) -> list[GroupProtocol]:
        return [self._listener(name) for name in self._names_in(group) if self.admits(name, peer)]

    def members(self, group: str, name: str = "") -> list[PeerId]:
        """The peers in a group that are admitted to its protocol, or to the protocol ``name``."""
        return [peer for peer, groups in self.peers.items() if group in groups and self.admits(name or group, peer)]

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        earliest = self._admit_at
        # A plain loop is faster than ``min``, which matters because this property is read after each message.
        for protocol in self.groups.values():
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
        """Begin the exchange with a new member, or put it on the waiting list if the group is large."""
        if (limit := self.limit) is not None:
            size = self._sizes[group] + 1
            waits = size > limit.max_members or (size > _MAX_IMMEDIATE_MEMBERS and limit.is_large_cluster())
            if waits:
                self._waiting.setdefault(group, {})[peer] = None
            self._resize(limit, group, 1, now)
            if waits:
                return
        self.peers[peer] = changed_groups(self.peers[peer], group, True)
        for protocol in self._listeners(group, peer):
            protocol.enter(peer, now)

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        """End the exchange with a peer that has left a group."""
        if self.limit is not None:
            self._resize(self.limit, group, -1, now)
        if self.is_waiting(peer, group):
            del self._waiting[group][peer]
            return
        self.peers[peer] = changed_groups(self.peers[peer], group, False)
        for protocol in self._listeners(group, peer):
            protocol.leave(peer, now)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Resynchronise with a peer in all groups that it shares with this node."""
        for group in sorted(self.peers[peer]):
            for protocol in self._listeners(group, peer):
                protocol.greet(peer, now)
