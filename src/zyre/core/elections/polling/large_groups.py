"""Decides which groups are too large for a candidate to send to every member. These groups use polls instead. The other
modules of this package are imported only when polls may be needed."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from zyre.core.part import Part, ReportHandler, Shared

if TYPE_CHECKING:
    from zyre.core.elections.polling.electorate import Electorate
    from zyre.core.elections.polling.polls import Polls

__all__ = ["MAX_DIRECT_MEMBERS", "LargeGroups", "Wake", "has_polling", "wrong_size"]

#: In a large cluster, a group with more than this many members votes by polls along a tree, and not by a message to
#: each member. The limit is low because a group of that size may be about to grow to hundreds of members.
MAX_DIRECT_MEMBERS: Final = 16
#: A group may have this many times its stated size before the size counts as wrong. Some excess is normal, because a
#: restarted member is counted twice for a while.
_SIZE_TOLERANCE_FACTOR: Final = 2


def wrong_size(group: str, members: int, size: int) -> str:
    """Return a warning if a group has far more members than the ``size`` that the program has stated; otherwise ""."""
    if not 0 < _SIZE_TOLERANCE_FACTOR * size < members:
        return ""
    return (
        f"the group {group!r} has {members:,} members, but size={size}, so each side of a partition could have a "
        "leader or hold a lock: give the largest number of all members, not that of the candidates"
    )


@cache
def _load() -> None:
    from zyre.core.elections.polling import campaigns, electorate, rankings  # noqa: F401


def has_polling() -> bool:
    """Import the modules for polls. Returns False if the import fails, as it does when the process has run out of file
    descriptors. All callers try again later."""
    try:
        _load()
    except OSError:
        return False
    return True


class Wake(NamedTuple):
    """A timer that calls ``owner.on_wake(subject)``."""

    owner: Polls
    subject: Any


class LargeGroups(Part):
    """The sizes of groups, and the members of large ones."""

    def __init__(
        self,
        shared: Shared,
        is_too_large: Callable[[str], bool],
        is_sparse: Callable[[], bool],
        is_overloaded: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        self._profile = shared.profile
        self.can_poll = "roster" in shared.profile.extensions
        self._is_too_large, self._is_sparse = is_too_large, is_sparse
        self.is_overloaded = is_overloaded
        """Returns whether the computer is overloaded. Polls are then slow, and retries would only add to the load."""
        self._max_direct_members = min(MAX_DIRECT_MEMBERS, shared.profile.config.limits.mesh)
        self._electorates: dict[str, Electorate] = {}

    @property
    def shared(self) -> Shared:
        """The node's shared tables, for components that are created on demand."""
        tables = self._own_hello, self._groups, self._directory
        return Shared(self._profile, *tables, self._delivery, self._counters, self._timers, self._events)

    def timer_handlers(self) -> dict[type, ReportHandler]:
        return {Wake: self._on_wake}

    def _on_wake(self, wake: Wake, now: float) -> None:
        wake.owner.on_wake(wake.subject, now)

    def is_large(self, group: str) -> bool:
        """Whether a group is too large for this node to send to each member.

        In a large cluster, that is normally the case above ``MAX_DIRECT_MEMBERS``. But if some members do not support
        polls, direct messages are used up to ``Limits.mesh`` members.
        """
        return self._is_too_large(group) or (
            self._exceeds(group, self._max_direct_members) and not self.electorate(group).unable
        )

    def is_polled(self, group: str) -> bool:
        return self.can_poll and self.is_large(group) and has_polling()

    def may_seem_large(self, group: str) -> bool:
        """Whether the group is so close to the limit that other members, which may know a few more members than this
        node, could already count it as large."""
        return self._exceeds(group, self._max_direct_members // 2)

    def _exceeds(self, group: str, members: int) -> bool:
        if not (self.can_poll and self._is_sparse()):
            return False
        return len(self._directory.listed_in(group)) + len(self._groups.connected(group)) > members and has_polling()

    def electorate(self, group: str) -> Electorate:
        """The present members of a group."""
        electorate = self._electorates.get(group)
        if electorate is None:
            from zyre.core.elections.polling.electorate import Electorate

            self._electorates = {name: kept for name, kept in self._electorates.items() if name in self._groups.own}
            electorate = self._electorates[group] = Electorate(self.shared, group)
        electorate.update()
        return electorate
