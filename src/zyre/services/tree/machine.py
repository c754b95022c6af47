"""Base class for the state machines of shared data, in groups of any size."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.circles import circles_of
from zyre.services.group_limit import GroupLimit
from zyre.services.group_machine import GroupMachine, GroupProtocol
from zyre.services.machine import Frames
from zyre.services.meeting.pairing_hint import PairingHint
from zyre.services.runtime import ServiceNode
from zyre.services.tree.routes import ReplicaProtocol
from zyre.services.tree.uses import Uses, key_of, uses_of
from zyre.wire.services import FENCE

if TYPE_CHECKING:
    from zyre.services.tree.fences import Fences
    from zyre.services.tree.tree import Tree

__all__ = ["BRANCH", "SharedMachine"]

#: The first frame of a ``Branch`` message. It cannot be confused with a service's own messages, which begin with their
#: version number, 1.
BRANCH: Final = b"\0"


class SharedMachine[C: ReplicaProtocol](GroupMachine[C]):
    """Routes events to the replicas of shared objects. Once the cluster has been large, each replica gets a ``Tree``,
    which receives the membership events instead, and chooses the replica's replication peers.

    A subclass must offer each message to ``receive_common``, and check all others with ``accepts``.
    """

    has_items = True

    def __init__(self) -> None:
        super().__init__()
        self._uses: Uses | None = None
        self._hint: PairingHint | None = None
        self._trees: dict[str, Tree] = {}
        self._fences: Fences | None = None
        self._homes: dict[str, str] = {}
        """The group of each open object."""

    def attach(self, node: ServiceNode, call: str) -> None:
        """Use the settings of a node, before the first peer enters. ``call`` names the service in errors."""
        self.circles, self._uses = circles_of(node), uses_of(node)
        self.limit = GroupLimit(node, call) if self._uses is None else None
        self._hint = PairingHint(node, self.kind)

    def require_opening(self, group: str) -> None:
        """Raise UsageError if no further object can be opened in a group. Any thread may call this."""
        if self.limit is not None:
            self.limit.require_now(group)
        elif self._uses is not None:
            self._uses.require_capacity()

    # -- objects -----------------------------------------------------------------------------------------------------

    def add(self, group: str, protocol: C, now: float, name: str = "") -> None:
        self._homes[name or group], protocol.opened_at = group, now
        if self._hint is not None:
            self._hint.on_open(name or group, protocol.subject, now)
        if self._trees or (self._uses is not None and self._uses.is_known):
            self._plant_missing(now)
            self.groups[name or group] = protocol
            self._plant(name or group, now, has_met=False)
        else:
            super().add(group, protocol, now, name)

    def remove(self, name: str, now: float) -> Collection[PeerId]:
        """Stop replicating an object. Returns the members that the caller must still notify that it is closed."""
        group, tree = self._homes.pop(name), self._trees.pop(name, None)
        del self.groups[name]
        if self._hint is not None:
            self._hint.on_close(name)
        return self.members(group, name) if tree is None else tree.close(now)

    def _plant_if_large(self, now: float) -> None:
        if not self._trees and self._uses is not None and self._uses.is_known:
            self._plant_missing(now)

    def _plant_missing(self, now: float) -> None:
        for name in () if self._trees else self.groups:
            self._plant(name, now, has_met=True)

    def _plant(self, name: str, now: float, *, has_met: bool) -> None:
        # Import lazily, because most clusters never become large.
        from zyre.services.tree.tree import Tree
        from zyre.services.tree.wire import encode_branch

        assert self._uses is not None
        self._trees[name] = tree = Tree(
            self.groups[name],
            self._uses,
            key_of(self.service, name),
            now,
            send=lambda peer, branch: self.send(peer, BRANCH, encode_branch(name, branch)),
            admits=partial(self.exchanges_with, name),
        )
        tree.begin(self.members(self._homes[name], name), now, is_replicating=has_met)

    def _listener(self, name: str) -> GroupProtocol:
        return self._trees[name] if self._trees else self.groups[name]

    # -- events ------------------------------------------------------------------------------------------------------

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        self._plant_if_large(now)
        super().peer_joined(peer, group, now)

    def stranger_entered(self, now: float) -> None:
        if self._hint is not None:
            self._hint.on_stranger(self._lonely(), now)

    def _lonely(self) -> Iterator[tuple[str, str]]:
        """Yield the name and subject of each object that no peer shares."""
        for name, protocol in self.groups.items():
            if not any(map(protocol.has_partner, self.peers)):
                yield name, protocol.subject

    def uses_changed(self, peers: Collection[PeerId], now: float) -> None:
        self._plant_if_large(now)
        for tree in self._trees.values():
            tree.read_uses(peers, now)

    def circle_changed(self, name: str, peer: PeerId, group: str, now: float) -> None:
        if name in self._trees:
            self._trees[name].on_circle(peer, now)
        else:
            super().circle_changed(name, peer, group, now)
            # The peer may have noticed no change, and still regard this node as its partner.
            if name in self.groups and group in self.peers.get(peer, ()) and self.exchanges_with(name, peer):
                self.groups[name].resume(peer, now)

    def peer_broke_off(self, peer: PeerId) -> None:
        for copy in self.groups.values():
            copy.doubt(peer)

    def order_restored(self, peer: PeerId, now: float) -> None:
        for copy in self.groups.values():
            copy.compare_again(peer, now)
        super().order_restored(peer, now)

    def peer_is_late(self, peer: PeerId, now: float) -> None:
        for copy in self.groups.values():
            copy.forwarder.on_late(peer, now)
        for tree in self._trees.values():
            tree.on_late(peer, now)

    def accepts(self, name: str, peer: PeerId, now: float) -> bool:
        """Whether a message from a peer should be passed to the replica of the open object ``name``."""
        if not self.exchanges_with(name, peer):
            return False
        self._note_member(name)
        return not self._trees or self._trees[name].accepts(peer, now)

    def _note_member(self, name: str) -> None:
        if self._hint is not None:
            self._hint.lonely.pop(name, None)

    def receive_common(self, peer: PeerId, frames: Frames, now: float) -> bool:
        """Process a message if it is about a tree or a fence, and return whether it was."""
        if frames and frames[0] == BRANCH:
            self._receive_branch(peer, frames, now)
        elif frames and frames[0] == FENCE:
            try:
                self.fences.receive(peer, frames)
            except DecodeError as error:
                self.refuse(peer, error)
        else:
            return False
        return True

    def _receive_branch(self, peer: PeerId, frames: Frames, now: float) -> None:
        from zyre.services.tree.wire import Branch, decode_branch, encode_branch

        if self._uses is None or (found := decode_branch(frames[1:])) is None:
            self.refuse(peer, "a message about the partners in a large group is truncated, or was not agreed on")
            return
        name, branch = found
        if not self.admits(name, peer):
            return
        self._plant_missing(now)
        if name in self._trees:
            self._trees[name].receive(peer, branch, now)
        elif branch.flags:
            self.send(peer, BRANCH, encode_branch(name, Branch()))

    # -- fences ------------------------------------------------------------------------------------------------------

    @property
    def fences(self) -> Fences:
        if self._fences is None:
            from zyre.services.tree.fences import Fences  # most programs use no lock

            self._fences = Fences(self)
        return self._fences

    def may_share(self, name: str, peer: PeerId) -> bool:
        """Whether a peer is, or may become, a partner for an open object."""
        if self._trees and peer not in self._trees[name].users:
            return False
        return self._homes[name] in self.peers.get(peer, ()) and self.exchanges_with(name, peer)

    def flush(self, name: str, now: float) -> None:
        """Send the writes to an object that are held back for batching."""

    def before_sending(self, now: float) -> None:
        if self._fences is not None:
            self._fences.advance(now)

    # -- time --------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        earliest = self._admit_at if self._hint is None else min(self._admit_at, self._hint.due_at)
        for protocol in (self._trees or self.groups).values():
            if (timeout := protocol.next_timeout) < earliest:
                earliest = timeout
        return earliest

    def handle_timeout(self, now: float) -> None:
        if self._hint is not None and self._hint.due_at <= now:
            self._hint.check()
        if not self._trees:
            super().handle_timeout(now)
        for tree in self._trees.values():
            if tree.next_timeout <= now:
                tree.handle_timeout(now)

    def has_undelivered(self, now: float) -> bool:
        return any(protocol.has_undelivered(now) for protocol in (self._trees or self.groups).values())
