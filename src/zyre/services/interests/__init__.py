"""Lets a node receive the shouts to all groups that match a pattern."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.config import require_room
from zyre.errors import InvalidConfig, NodeStopped
from zyre.events import Join, Leave
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import has_wildcard, selects_group
from zyre.valid_names import check_text

if TYPE_CHECKING:
    from zyre.core.driver import Driver

__all__ = ["follow"]

#: Name under which groups are joined here; see ``Host.join``.
_USER: Final = "interests"

_log = logging.getLogger("zyre")


def follow(node: ServiceNode, pattern: str) -> Callable[[], None]:
    """Receive the shouts to all groups that match ``pattern``, until the returned function is called.

    A pattern without a wildcard joins its group. Calls are counted, and a group that the program or a service has
    joined is never left. This also works before the node's start. The returned function may be called again, and after
    the node's stop, but not with the node's lock held.

    Raises InvalidName, NodeStopped, and InvalidConfig if the node would have too many groups or patterns.
    """
    check_text("pattern", pattern)
    return service_of(node, "interests", _Interests).add(pattern)


class _Interests:
    """The patterns of one node. The node's lock guards all attributes."""

    def __init__(self, node: ServiceNode) -> None:
        runtime = runtime_of(node)
        self._host, self._limits = runtime.host, runtime.limits
        self._patterns: dict[object, str] = {}
        """The pattern of each call of ``follow``."""
        self._counts: Counter[str] = Counter()
        self._joined: set[str] = set()
        self._is_update_due = False
        self._has_warned = False
        self._host.subscribe(self, lambda machine: None)

    def add(self, pattern: str) -> Callable[[], None]:
        with self._host.calling("subscribe") as driver:
            if not has_wildcard(pattern):
                require_room({*driver.machine.own_groups, pattern}, driver.machine.headers, self._limits)
            self._patterns[token := object()] = pattern
            self._counts[pattern] += 1
            self._update(driver)
        return partial(self._remove, token)

    def _remove(self, token: object) -> None:
        with suppress(NodeStopped), self._host.calling("close") as driver:
            if (pattern := self._patterns.pop(token, None)) is not None:
                self._counts -= Counter((pattern,))
                self._update(driver)

    def _update(self, driver: Driver) -> None:
        """Join the groups that the patterns need now, and leave the others."""
        machine = driver.machine
        names = {pattern for pattern in self._counts if not has_wildcard(pattern)}
        wildcards = self._counts.keys() - names
        known = machine.peer_groups | self._joined if wildcards else ()
        matching = {group for group in known if any(selects_group(pattern, group) for pattern in wildcards)}
        for group in sorted(self._joined - names - matching):
            self._joined.remove(group)
            driver.release_group(group, _USER)
        present = self._joined & machine.own_groups  # the program may have left some
        for group in sorted((names | matching) - present):
            if group in names or self._has_room(driver, group):
                self._joined.add(group)
                driver.join(group, _USER)

    def _has_room(self, driver: Driver, group: str) -> bool:
        try:
            require_room({*driver.machine.own_groups, group}, driver.machine.headers, self._limits)
        except InvalidConfig as error:
            if not self._has_warned:
                self._has_warned = True
                self._host.spawn(partial(_log.warning, "a pattern misses the group %r and others: %s", group, error))
            return False
        return True

    # -- events of the node ------------------------------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def hear(self, events: list[Any]) -> None:
        for event in events:
            if type(event) in (Join, Leave) and not self._is_update_due:
                self._is_update_due = True
                self._host.call_soon(self._update_later)

    def _update_later(self) -> None:
        with suppress(NodeStopped), self._host.calling("subscribe") as driver:
            self._is_update_due = False
            self._update(driver)

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing: a stopped node has left its groups."""
