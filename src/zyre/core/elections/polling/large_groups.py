"""Decides in which groups a candidate cannot talk to each member. Only these load the rest of this package."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from zyre.core.part import Part, ReportHandler, Shared
from zyre.support.light.tuples import NamedTuple

if TYPE_CHECKING:
    from zyre.core.elections.polling.electorate import Electorate
    from zyre.core.elections.polling.polls import Polls

__all__ = ["FEW", "FOR_POLLS", "LargeGroups", "Wake", "has_polling", "wrong_size"]

#: The extensions of a node that takes part in polls.
FOR_POLLS: Final = frozenset({"leases", "polls", "roster", "terms"})
#: In a large cluster, this many members of a group may all talk to each other. With more, hundreds may follow.
FEW: Final = 16
#: A group may seem larger than its stated size by this factor, because restarted members count twice for a while.
_SURPLUS: Final = 2


def wrong_size(group: str, members: int, size: int) -> str:
    """The complaint about a stated size that is far too small, or "" if there is none."""
    if not 0 < _SURPLUS * size < members:
        return ""
    return (
        f"the group {group!r} has {members:,} members, but size={size}, so each side of a partition could have a "
        "leader or hold a lock: give the largest number of all members, not that of the candidates"
    )


@cache
def _load() -> None:
    from zyre.core.elections.polling import campaigns, electorate, rankings  # noqa: F401


def has_polling() -> bool:
    """Load the polls. Returns False while no descriptor is left for that; all its callers try again."""
    try:
        _load()
    except OSError:
        return False
    return True


class Wake(NamedTuple):
    """A timer of the polls."""

    owner: Polls
    subject: Any


class LargeGroups(Part):
    """The sizes of groups, and the members of large ones."""

    def __init__(
        self,
        shared: Shared,
        is_too_large: Callable[[str], bool],
        is_sparse: Callable[[], bool],
        is_strained: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        self._profile = shared.profile
        self.can_poll = shared.profile.extensions >= FOR_POLLS
        self._is_too_large, self._is_sparse = is_too_large, is_sparse
        self.is_strained = is_strained
        """Tells whether the computer is overloaded. Polls are then slow, and more of them would be slower still."""
        self._few = min(FEW, shared.profile.config.limits.mesh)
        self._electorates: dict[str, Electorate] = {}

    @property
    def shared(self) -> Shared:
        """For the components that are made later. It is not stored, because checkpoints would repeat it."""
        tables = self._own_hello, self._groups, self._directory
        return Shared(self._profile, *tables, self._delivery, self._counters, self._timers, self._events)

    def timer_handlers(self) -> dict[type, ReportHandler]:
        return {Wake: self._on_wake}

    def _on_wake(self, wake: Wake, now: float) -> None:
        wake.owner.on_wake(wake.subject, now)

    def is_large(self, group: str) -> bool:
        """Whether this node must not send to each member. Members without polls keep it doing so up to the limit."""
        return self._is_too_large(group) or (self._exceeds(group, self._few) and not self.electorate(group).unable)

    def is_polled(self, group: str) -> bool:
        return self.can_poll and self.is_large(group) and has_polling()

    def may_seem_large(self, group: str) -> bool:
        """Whether other members may count the group as large, because they know a few more members."""
        return self._exceeds(group, self._few // 2)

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
