"""Joins groups on behalf of subscriptions: the named group for a pattern without wildcards, and all visible matching
groups if some sender cannot match patterns.

Such senders are plain 36/ZRE peers, and peers behind a bridge. A group that was joined for them stays joined
until the subscription ends, because a short-lived sender may come back.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.config import Limits, require_hello_fits
from zyre.core.host import Host
from zyre.errors import InvalidConfig, NodeStopped
from zyre.events import Enter, Exit, Join, Leave
from zyre.roster import Peer
from zyre.support.patterns import has_wildcard, selects_group
from zyre.wire.guests import is_far

if TYPE_CHECKING:
    from zyre.core.driver import Driver

__all__ = ["Joins"]

#: Name under which groups are joined here; see ``Host.join``.
_USER: Final = "interests"
#: Wildcards join groups only up to this fraction of ``Limits.groups``, so that the program can still join its own.
_MAX_GROUP_SHARE: Final = 0.9
_RELEVANT: Final = frozenset({Enter, Exit, Join, Leave})

_log = logging.getLogger("zyre")


class Joins:
    """The groups that one node has joined for its patterns. The node's lock guards all attributes."""

    def __init__(self, host: Host, limits: Limits) -> None:
        self._host, self._limits = host, limits
        self._names: set[str] = set()
        self._wildcards: dict[str, bool] = {}
        """The patterns with wildcards. Each maps to whether it was announced to the senders."""
        self._joined: set[str] = set()
        self._public: set[str] = set()
        """The joined groups that strangers see: the program has named them, or a stranger has; see ``join_seen``."""
        self._is_update_due = False
        self._has_warned = False
        host.subscribe(self, lambda machine: None)

    def add(self, driver: Driver, pattern: str, *, is_announced: bool) -> None:
        if has_wildcard(pattern):
            self._wildcards[pattern] = is_announced
            self._join_visible(driver)
        else:
            self._names.add(pattern)
            self._join(driver, pattern, is_public=True)

    def remove(self, driver: Driver, pattern: str) -> None:
        self._names.discard(pattern)
        self._wildcards.pop(pattern, None)
        for group in sorted(self._joined - self._names):
            if not any(selects_group(other, group) for other in self._wildcards):
                self._joined.remove(group)
                self._public.discard(group)
                driver.release_group(group, _USER)

    def _join(self, driver: Driver, group: str, *, is_public: bool) -> None:
        self._joined.add(group)
        if is_public:
            self._public.add(group)
            driver.join(group, _USER)
        else:
            driver.join_seen(group, _USER)

    def _join_visible(self, driver: Driver) -> None:
        needs_all = bool(self._wildcards) and any(map(self._ignores_patterns, driver.roster))
        patterns = [pattern for pattern, is_announced in self._wildcards.items() if needs_all or not is_announced]
        for group in sorted(driver.machine.peer_groups - self._public) if patterns else ():
            is_public = driver.machine.has_stranger(group)
            if (is_public or group not in self._joined) and any(selects_group(one, group) for one in patterns):
                if not self._has_room(driver, group):
                    self._warn_of_limit(group)
                    return
                self._join(driver, group, is_public=is_public)

    def _ignores_patterns(self, peer: Peer) -> bool:
        # A guest's gateway matches our patterns on its behalf. The exception is a guest that a bridge has brought in
        # from another network.
        if peer.via is not None:
            return is_far(peer.headers)
        return not peer.extensions

    def _has_room(self, driver: Driver, group: str) -> bool:
        groups = {*driver.machine.own_groups, group}
        try:
            require_hello_fits(groups, driver.machine.headers, self._limits)
        except InvalidConfig:
            return False
        return len(groups) <= max(1, _MAX_GROUP_SHARE * self._limits.groups)

    def _warn_of_limit(self, group: str) -> None:
        if not self._has_warned:
            self._has_warned = True
            text = (
                "a pattern may miss shouts to %r and further groups: some senders reach only members, and this node "
                "cannot join more groups. Use a narrower pattern, or raise Limits.groups on all nodes"
            )
            # Log in another thread, because we hold the node's lock, which a log handler may need.
            self._host.spawn(partial(_log.warning, text, group))

    # -- events of the node ------------------------------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. ``Host.subscribe`` requires this method."""

    def on_events(self, events: list[Any]) -> None:
        if _RELEVANT.isdisjoint(map(type, events)):
            return
        if not self._is_update_due and (self._names or self._wildcards):
            self._is_update_due = True
            self._host.call_soon(self._update)

    def _update(self) -> None:
        with suppress(NodeStopped), self._host.calling("subscribe") as driver:
            self._is_update_due = False
            # Rejoin any group that the program has left although a pattern still needs it.
            for group in sorted(self._joined - driver.machine.own_groups):
                self._join(driver, group, is_public=group in self._public)
            self._join_visible(driver)

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing: a stopped node has left its groups."""
