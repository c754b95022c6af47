"""Decides with which members of a group this node shakes hands (HERE). Jobs are exchanged only after a handshake.

In a small group, a node contacts all members. In a large one, that would connect each worker to all others. So there a
node only announces its *roles*, by joining the groups ``zyre.workers/GROUP`` and ``zyre.issuers/GROUP``, and an issuer
contacts workers while its jobs wait; see ``hiring``. Members need not agree on whether the group is large, because a
node that sees another node's role announces its own, too.

A group counts as large if the cluster is too large for a full mesh, and the group has more than 16 other members.
"""

from __future__ import annotations

import logging
import zlib
from collections.abc import Collection
from typing import Final

from zyre.core.elections.polling.large_groups import MAX_DIRECT_MEMBERS
from zyre.core.timers import NEVER
from zyre.errors import UsageError
from zyre.identity import PeerId
from zyre.jobs.hiring import Hiring
from zyre.jobs.issuer import Issuer
from zyre.jobs.worker import Worker
from zyre.valid_names import ROLE_PREFIXES

__all__ = ["Contacts", "Surroundings"]

#: Maximum number of departed members that we remember, to shake hands again when they return.
_MAX_FORMER_MEMBERS: Final = 1024
_MAX_GROUP_NAME_BYTES: Final = 255

_log = logging.getLogger("zyre")


class Surroundings:
    """What the state machine needs from its node; ``OwnNode`` implements it. This base class is for a machine without a
    node, and treats every group as small."""

    mesh = 1 << 30
    largest_message = 1 << 40
    """Size in bytes of the largest message that the node accepts."""

    def is_sparse(self) -> bool:
        return False

    def join(self, role: str, group: str) -> bool:
        """Join the group that announces a role in ``group``. Returns False if the node is in too many groups."""
        return True

    def check_capacity(self, members: int) -> str:
        """Check that the node can connect to this many members, and raise its descriptor limit if necessary. Returns ""
        on success, and otherwise advice for the user."""
        return ""

    def large_messages(self, peer: PeerId) -> tuple[bool, int]:
        """Return whether a large message with jobs or results is in flight to a peer, and how many messages the peer
        has refused so far."""
        return False, 0

    def providers(self, function: str) -> Collection[PeerId]:
        """Return the admitted nodes that offer a function. This node may be one of them."""
        return ()

    def summon(self, peer: PeerId, function: str) -> None:
        """Ask a node to do the jobs of a function, or with "" to keep jobs for this node; see ``summons``."""


def _role(prefix: str, group: str) -> str:
    name = (prefix + group).encode()
    if len(name) > _MAX_GROUP_NAME_BYTES:
        name = name[: _MAX_GROUP_NAME_BYTES - 8] + b"%08x" % zlib.crc32(name)
    return name.decode(errors="ignore")


class Contacts:
    """The other members of one group."""

    def __init__(self, own: PeerId, issuer: Issuer, worker: Worker, node: Surroundings) -> None:
        self._own, self._issuer, self._worker, self._node = own, issuer, worker, node
        self.roles = tuple(_role(prefix, issuer.group) for prefix in ROLE_PREFIXES)
        self.workers: set[PeerId] = set()
        """The members that have announced the worker role."""
        self.issuers: set[PeerId] = set()
        self.contacted = {own}
        self.next_timeout = NEVER
        self._members: set[PeerId] = set()
        self._new: dict[PeerId, None] = {}
        """Members that have joined, or changed their roles, since the last ``update``."""
        self._former = dict.fromkeys(issuer.busy_workers)
        """Members that we have lost contact with, but that may still have our jobs or wait for some. We shake hands
        again when they return."""
        self._announced_roles: set[str] = set()
        self._hiring: Hiring | None = None
        """Chooses the workers to contact. None until the group has become large."""

    # -- members -------------------------------------------------------------------------------------------------

    def enter(self, peer: PeerId, *, asks: bool = False) -> None:
        self._members.add(peer)
        if self._hiring is None and not self._is_crowded():
            self._send_handshake(peer, asks)
        else:
            # The group may be large. Leave it to ``update`` whether to contact this member, because hundreds more may
            # join before then.
            self._new[peer] = None

    def _is_crowded(self) -> bool:
        return self._node.is_sparse() or len(self._members) > self._node.mesh

    def leave(self, peer: PeerId) -> None:
        if peer in self.contacted and (self._hiring is not None or self._is_crowded()):
            self._former[peer] = None
            if len(self._former) > _MAX_FORMER_MEMBERS:
                del self._former[next(iter(self._former))]
        for peers in (self._members, self.contacted, self.workers, self.issuers):
            peers.discard(peer)
        self._new.pop(peer, None)

    def take_roles(self, peer: PeerId, groups: Collection[str]) -> None:
        for role, peers in zip(self.roles, (self.workers, self.issuers), strict=True):
            if role in groups and peer in self._members:
                peers.add(peer)
                self._new[peer] = None
            else:
                peers.discard(peer)

    def _send_handshake(self, peer: PeerId, asks: bool = True) -> None:
        self.contacted.add(peer)
        self._former.pop(peer, None)
        self._worker.send_handshake(peer, asks)

    def on_handshake(self, peer: PeerId, asks: bool) -> None:
        if asks or peer not in self.contacted:
            self._send_handshake(peer, asks=False)

    def on_message(self, peer: PeerId) -> None:
        """If a member sends job messages although we have forgotten it, repeat the handshake."""
        if peer not in self.contacted:
            self._send_handshake(peer)

    @property
    def others(self) -> set[PeerId]:
        """The other members to which this node has sent its handshake, except for announced workers and issuers."""
        return self.contacted - {self._own} - self.workers - self.issuers

    def may_work(self, peer: PeerId) -> bool:
        """Whether a member may get jobs of this node."""
        return self._hiring is None or peer == self._own or self._hiring.admits(peer)

    def with_jobs(self, contacted: set[PeerId]) -> set[PeerId]:
        """Return the members that may have put jobs: the announced issuers, and those contacted members that are not
        announced as workers. Raises UsageError if this node cannot connect to so many."""
        found = (contacted - self.workers) | self.issuers
        if self._hiring is not None and (remedy := self._node.check_capacity(len(found))):
            raise UsageError(f"this call connects to the {len(found):,} issuers of {self._issuer.group!r}: {remedy}")
        return found

    # -- decisions -----------------------------------------------------------------------------------------------

    def update(self, now: float) -> None:
        """Act on all changes since the last call."""
        if self._new:
            self._handle_new_members()
        if self._hiring is None:
            return
        for role, applies in zip(self.roles, (self._worker.works, self._issuer.has_put), strict=True):
            if applies and role not in self._announced_roles:
                self._announce_role(role)
        for peer in self._hiring.choose(self.workers, len(self.issuers) + 1, now):
            self._send_handshake(peer)
        self.next_timeout = self._hiring.next_timeout

    def _handle_new_members(self) -> None:
        node, new, self._new = self._node, list(self._new), {}
        is_large = self._is_crowded() and len(self._members) > min(MAX_DIRECT_MEMBERS, node.mesh)
        if self._hiring is None and (is_large or self.workers or self.issuers):
            self._hiring = Hiring(self._own, self._issuer, node.check_capacity)
        self._raise_descriptor_limit()
        for peer in new:
            if peer not in self.contacted and (
                self._hiring is None or (peer in self._former and self._is_partner(peer))
            ):
                self._send_handshake(peer)

    def _is_partner(self, peer: PeerId) -> bool:
        if peer in self.workers or peer in self.issuers:
            return (peer in self.workers and self._issuer.has_put) or (peer in self.issuers and self._worker.works)
        # The peer has not announced whether it puts or does jobs. If the group is small, it may never do so, and we
        # contact it anyway.
        return len(self._members) <= self._node.mesh

    def _raise_descriptor_limit(self) -> None:
        """Raise the limit on file descriptors in advance, because many members can connect at the same moment."""
        self._node.check_capacity(max(len(self.workers) * self._issuer.has_put, len(self.issuers) * self._worker.works))

    def _announce_role(self, role: str) -> None:
        self._announced_roles.add(role)
        self._raise_descriptor_limit()
        if not self._node.join(role, self._issuer.group):
            _log.warning("the jobs of a large group need the group %r: leave others, or raise Limits.groups", role)
