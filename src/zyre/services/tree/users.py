"""Tracks the members of a group, and which of them are *users* of one shared object: members that have it open."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.tree.order import Debounce, Order
from zyre.services.tree.uses import Use, Uses

__all__ = ["Users"]

#: Limits for the warning about members that cannot take part in the tree: how many of them it names, and the minimum
#: number of seconds between two such warnings.
_MAX_NAMED_MEMBERS, _MIN_WARNING_INTERVAL = 10, 60.0
#: A group counts as growing for this many seconds after a member has joined.
_GROWTH_PERIOD: Final = 10.0
#: A group that is not growing switches from a tree back to a mesh when it has shrunk to this fraction of
#: ``Limits.mesh``.
_MESH_RETURN_SHARE: Final = 0.75
#: On an overloaded computer, the members' announcements that they use an object arrive in bursts, with longer pauses in
#: larger groups. Before choosing a parent, we wait for the next burst for one second per this many members. The number
#: was measured with real nodes on two cores.
_OVERLOADED_ENTRIES_PER_SECOND: Final = 70

_log = logging.getLogger("zyre")


class Users:
    """Tracks how each member uses one object, according to the member's announcements. Each change is applied
    incrementally, without a pass over all members."""

    def __init__(self, uses: Uses, key: str) -> None:
        self._uses, self._key = uses, key
        self.members: dict[PeerId, None] = {}
        self.without_tree: dict[PeerId, bool] = {}
        """The members that do not support trees. Each maps to whether a warning has mentioned it."""
        self.all: dict[PeerId, Use] = {}
        self.special: dict[PeerId, Use] = {}
        """The users that need special treatment in the tree: leaves and voters."""
        self.needing = 0
        """Number of users that need a tree."""
        self.order, self.debounce = Order(uses.own), Debounce()
        self._warned_at = self._added_at = -NEVER
        self._likely: PeerId | None = None
        """The member that would be our parent if all members opened the object."""
        self._is_likely_outdated = True

    def add(self, peer: PeerId, now: float) -> None:
        self.members[peer], self._added_at, self._is_likely_outdated = None, now, True
        if self._uses.lacks_tree_support(peer):
            self.without_tree[peer] = False
        self.debounce.on_change(now)
        self.read((peer,), now)

    def remove(self, peer: PeerId, now: float) -> None:
        self.members.pop(peer, None)
        self.without_tree.pop(peer, None)
        self._is_likely_outdated = True
        self._change(peer, None, now)

    def read(self, peers: Iterable[PeerId], now: float) -> None:
        """Read the latest announcements of these peers. A member that is suspected to have failed has no valid
        announcement, and keeps its place in the tree until it is removed."""
        for peer in peers:
            found = self._uses.of(peer) if peer in self.members else None
            if found is not None and (use := found.get(self._key)) != self.all.get(peer):
                self._change(peer, use, now)

    def _change(self, peer: PeerId, use: Use | None, now: float) -> None:
        self.debounce.on_change(now)
        if (former := self.all.pop(peer, None)) is not None:
            self.needing -= former.needs_tree
            self.special.pop(peer, None)
            self.order.remove(peer)
        if use is not None:
            self.all[peer] = use
            self.needing += use.needs_tree
            self.order.add(peer)
            if use.is_leaf or use.vote:
                self.special[peer] = use

    def awaits_more(self, now: float) -> bool:
        """Whether to postpone the choice of a parent, because this computer is overloaded and more users may still be
        announced."""
        if len(self.all) == len(self.members) or not self._uses.is_overloaded:
            return False
        if self._is_likely_outdated:
            former, self._likely = self._likely, Order(self._uses.own, self.members).parent()
            self._is_likely_outdated = False
            if self._likely and self._likely != former and self._likely not in (*self.all, *self.without_tree):
                self._uses.watch(self._likely)
        if len(self.all) > self._uses.few and self._likely in self.all:
            # The member that would be our best parent has already opened the object, so waiting for more members cannot
            # improve our choice.
            return False
        return self.debounce.prolong(len(self.members) / _OVERLOADED_ENTRIES_PER_SECOND, now)

    def is_too_large(self, was_too_large: bool, now: float) -> bool:
        """Whether the group is so large that this node needs a tree.

        A stable group within ``Limits.mesh`` stays a mesh, which gives stronger guarantees. So does a group within that
        limit that has members without support for trees.
        """
        size, uses = len(self.members), self._uses
        if size > uses.mesh:
            return uses.is_known
        if self.without_tree or not uses.is_sparse:
            return False
        if not was_too_large:
            return size > uses.few and uses.may_grow
        # Hysteresis: leave the tree only at a lower size, so that one member that comes and goes does not make the
        # group switch back and forth.
        is_growing = uses.may_grow or now < self._added_at + _GROWTH_PERIOD
        return size > (uses.few // 2 if is_growing else _MESH_RETURN_SHARE * uses.mesh)

    def expected(self, admits: Callable[[PeerId], bool]) -> int:
        """Return the number of other members whose changes a survey of the tree must cover. Members that might not
        share their changes with this node are left out."""
        doubtful = (peer for peer, use in self.special.items() if use.is_leaf)
        return sum(map(admits, self.all)) - sum(map(admits, doubtful))

    def warn_of_excluded(self, subject: str, now: float) -> None:
        """Warn about members that cannot take part in the tree, and so do not get the shared data."""
        new = [peer for peer, is_named in self.without_tree.items() if not is_named]
        if not new or len(self.members) <= self._uses.mesh or now < self._warned_at + _MIN_WARNING_INTERVAL:
            return
        self._warned_at = now
        self.without_tree.update(dict.fromkeys(new, True))
        names = ", ".join(sorted(map(self._uses.name_of, new[:_MAX_NAMED_MEMBERS])))
        _log.warning(
            "%s is not shared with %s: nodes that are not fully paired, or lack the extension 'roster', take part only "
            "among up to %d other nodes, and there are %d. Pair them, create them without extensions=, or use smaller "
            "groups",
            subject,
            names if len(new) <= _MAX_NAMED_MEMBERS else f"{names} and {len(new) - _MAX_NAMED_MEMBERS} more",
            self._uses.mesh,
            len(self.members),
        )
