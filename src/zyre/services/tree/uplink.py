"""Keeps a node attached to the spanning tree. If its parent does not reply, the node chooses another one, as if that
member had left.

The links to former parents stay open until the new one works (make before break). This can create a temporary cycle,
which is harmless because a node forwards only updates that are new to it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.links import Link, Links
from zyre.services.tree.users import Users
from zyre.services.tree.uses import Use

__all__ = ["Uplink"]

#: Timeout in seconds for the reply of a chosen parent. It grows with each member that we have skipped, because the
#: cause may be overload, which more connections would make worse.
_PARENT_TIMEOUT: Final = 1.6
#: If a member that we have given up on as a parent replies after all, it was only slow. For the next
#: ``_OVERLOAD_PERIOD`` seconds, we then give parents ``_LONG_PARENT_TIMEOUT`` seconds to reply. If this node is
#: overloaded itself, it gives them up to ``_OVERLOAD_PERIOD`` seconds.
_LONG_PARENT_TIMEOUT, _OVERLOAD_PERIOD = 10.0, 60.0
#: Delay in seconds before we choose another parent after a failure. It grows by this amount with each member that we
#: have skipped.
_RECHOOSE_DELAY: Final = 0.05
#: While a node finds no working parent, it keeps the links to at most this many of the members that it has tried
#: before.
_MAX_FORMER_PARENTS: Final = 3
#: Voters (see ``Use.vote``) form a full mesh of at most this many members: 25 voters, and two candidates that are
#: taking over votes.
_MAX_VOTERS: Final = 27


class Uplink:
    """The tree links that this node opens itself. One leads to its parent (``target``). If this node is a voter (see
    ``Use.vote``) or the root, there is also one to each voter."""

    def __init__(self, own: PeerId, users: Users, links: Links, admits: Callable[[PeerId], bool]) -> None:
        self._own, self._users, self._links, self._admits = own, users, links, admits
        self.target: PeerId | None = None
        """The member that we want as our parent. The root has no parent, and links to the next higher member instead,
        so that a new root can fetch the content."""
        self.is_root = True
        self.voters: list[PeerId] = []
        self.fails_at = NEVER
        self._parent: Link | None = None
        self._long_timeout_until = self._endures_until = -NEVER

    @property
    def parent(self) -> Link | None:
        """The link to the current parent: the most recent ``target`` that has replied."""
        link = self._parent
        return link if link and link.is_chosen and self._links.all.get(link.peer) is link else None

    def choose(self, use: Use, now: float) -> None:
        self._users.order.retry(now)
        former, (self.target, self.is_root) = self.target, self._find_target(use)
        if self.is_root:
            self._parent = None
        if self.target != former or self.target not in self._links.all:
            self.fails_at = NEVER
            if self.target is not None:
                self._links.choose(self.target, now)
        self.voters = self._find_voters(use)
        for peer in self.voters:
            if peer not in self._users.order.avoided:
                self._links.choose(peer, now)
        for link in [link for link in self.spare() if link is not self._parent][:-_MAX_FORMER_PARENTS]:
            self._links.release(link, now)

    def _find_target(self, use: Use) -> tuple[PeerId | None, bool]:
        """Return the member to link to, and whether this node is the root."""
        order = self._users.order
        parent = order.parent(self._fits)
        if parent is None and use.is_leaf:
            parent = order.lowest(self._fits)
        return (order.lowest(self._fits), True) if parent is None else (parent, False)

    def _fits(self, peer: PeerId) -> bool:
        return not self._users.all[peer].is_leaf and self._admits(peer)

    def _find_voters(self, use: Use) -> list[PeerId]:
        voters = [peer for peer, other in self._users.special.items() if other.vote]
        voters = sorted([*voters, self._own] if use.vote else voters)[:_MAX_VOTERS]
        return [peer for peer in voters if peer != self._own] if self.is_root or self._own in voters else []

    def spare(self) -> list[Link]:
        """The links that this node has opened but no longer needs, because they lead neither to its chosen parent nor
        to a voter."""
        chosen = (link for link in self._links.branches.values() if link.is_chosen)
        return [link for link in chosen if link.peer != self.target and link.peer not in self.voters]

    def check(self, now: float, *, is_overloaded: bool) -> bool:
        """Return whether the link to ``target`` works. If it has not worked for too long, skip that member and choose
        another one."""
        self._forgive(now)
        link = None if self.target is None else self._links.all.get(self.target)
        # There is no link to check: we have chosen no parent, or have given up on it and will soon choose another.
        if link is None or link.peer in self._users.order.avoided:
            self.fails_at = NEVER
        elif self._links.works(link, now):
            self.fails_at, self._parent = NEVER, None if self.is_root else link
            self._users.order.trust(link.peer)
            return True
        elif self.fails_at == NEVER:
            least = _LONG_PARENT_TIMEOUT if now < self._long_timeout_until else 0.0
            self.fails_at = now + max(least, _PARENT_TIMEOUT * (1 + len(self._users.order.avoided)))
            self._endures_until = now + _OVERLOAD_PERIOD
        elif is_overloaded and self.fails_at <= now < self._endures_until:
            self.fails_at = now + _LONG_PARENT_TIMEOUT / 2
        elif now >= self.fails_at:
            self.fails_at = NEVER
            self.on_lost(link.peer, now)
        return False

    def _forgive(self, now: float) -> None:
        for peer in list(self._users.order.avoided):
            if (link := self._links.branches.get(peer)) is not None and self._links.works(link, now):
                self._long_timeout_until = now + _OVERLOAD_PERIOD
                self._users.order.trust(peer)
                self._users.debounce.hurry(now)

    def on_lost(self, peer: PeerId, now: float) -> None:
        """Schedule a new choice if our target or a voter has left, has refused the link, or does not reply."""
        if peer == self.target or peer in self.voters:
            order = self._users.order
            if peer in self._users.all and peer not in order.avoided:
                order.avoid(peer, now)
            self._users.debounce.hurry(now + _RECHOOSE_DELAY * (1 + len(order.avoided)))
