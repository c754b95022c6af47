"""Refuses elections and locks that cannot be safe in a large group.

If a group has more than 200 other members, or more than 16 in a large cluster, a candidate does not contact each
member. Instead, it holds a poll, in which each member forwards the votes to eight others. A poll takes about 20 hops,
and a lease must be long enough for three polls. Each member handles about 1 message a second for ``contest()``, 3 for a
contest with ``size``, 0.8 for each held lock, and 3 when a lock changes hands. A new member learns the leader within 2
s.

In a group with more than 200 other members, a call raises UsageError if the group has more than twice ``size`` members,
or if the node lacks the extension ``roster``. If the group grows that large later, the node logs a warning.
"""

from __future__ import annotations

from zyre.core.elections.polling.large_groups import wrong_size
from zyre.errors import UsageError
from zyre.services.group_limit import GroupLimit
from zyre.services.runtime import ServiceNode, runtime_of

__all__ = ["VoteLimit"]


class VoteLimit:
    """Checks that a group is not too large for an election or a lock. ``call`` is the name of the calling method, for
    error messages."""

    def __init__(self, node: ServiceNode, call: str) -> None:
        self._limit = GroupLimit(node, call)
        self._can_poll = "roster" in runtime_of(node).host.machine.extensions

    def require(self, group: str, size: int = 0) -> None:
        """Raise UsageError if the group is large, and this node cannot hold polls, or ``size`` is far too small."""
        limit = self._limit
        if not self._can_poll:
            limit.require_now(group)
        elif size and limit.is_large_cluster():
            others = limit.count(group)
            if others > limit.max_members and (complaint := wrong_size(group, others + 1, size)):
                raise UsageError(complaint)
