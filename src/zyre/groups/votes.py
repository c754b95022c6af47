"""Refuses elections and locks that cannot be safe in a large group."""

from __future__ import annotations

from zyre.core.elections.polling.large_groups import FOR_POLLS, wrong_size
from zyre.errors import UsageError
from zyre.services.group_limit import GroupLimit
from zyre.services.runtime import ServiceNode, runtime_of

__all__ = ["VoteLimit"]


class VoteLimit:
    """``call`` names the method in messages."""

    def __init__(self, node: ServiceNode, call: str) -> None:
        self._limit = GroupLimit(node, call)
        self._can_poll = runtime_of(node).host.machine.extensions >= FOR_POLLS

    def require(self, group: str, size: int = 0) -> None:
        """Raise UsageError if the group is large, and this node lacks an extension, or ``size`` is far too small."""
        limit = self._limit
        if not self._can_poll:
            limit.require_now(group)
        elif size and limit.is_large_cluster():
            others = limit.count(group)
            if others > limit.most and (complaint := wrong_size(group, others + 1, size)):
                raise UsageError(complaint)
