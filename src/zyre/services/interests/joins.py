"""Joins groups on behalf of subscriptions: the named group for a pattern without wildcards, and all visible matching
groups if some sender cannot match patterns.

Such senders are plain 36/ZRE peers, and peers behind a bridge. A group that was joined for them stays joined
until the subscription ends, because a short-lived sender may come back.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.config import Limits
from zyre.core.host import Host
from zyre.core.peers.pattern_index import PatternIndex
from zyre.errors import InvalidConfig, NodeStopped
from zyre.events import Enter, Exit, Join, Leave
from zyre.roster import Peer
from zyre.support.patterns import has_wildcard
from zyre.wire.guests import is_far

if TYPE_CHECKING:
    from zyre.core.driver import Driver

__all__ = ["Joins"]

#: Name under which groups are joined here; see ``Host.join``.
_USER: Final = "interests"
#: Wildcards join groups only up to this fraction of ``Limits.groups``, so that the program can still join its own.
_MAX_GROUP_SHARE: Final = 0.9
#: The beginning of a pattern that has only ASCII characters and no wildcard.
_PLAIN_START: Final = r"[^*?\[\x80-\U0010ffff]*"
_RELEVANT: Final = frozenset({Enter, Exit, Join, Leave})

_log = logging.getLogger("zyre")


class Joins:
    """The groups that one node has joined for its patterns. The node's lock guards all attributes."""

    ignores_shouts = True

    def __init__(self, host: Host, limits: Limits) -> None:
        self._host, self._limits = host, limits
        self._names: set[str] = set()
        self._wildcards = PatternIndex()
        self._unannounced = PatternIndex()
        """The wildcards that join their groups even if all senders match patterns."""
        self._joined: set[str] = set()
        self._joined_by: dict[str, set[str]] = {}
        """For each wildcard, the groups that were joined for it. If several match a group, only one of them has it."""
        self._public: set[str] = set()
        """The joined groups that strangers see: the program has named them, or a stranger has; see ``join_seen``."""
        self._needs_all = False
        """Whether some sender ignores patterns."""
        self._changed: set[str] = set()
        """The groups that were joined or left since the last update."""
        self._have_peers_changed = True
        self._is_update_due = False
        self._has_warned = False
        host.subscribe(self, lambda machine: None)

    def add(self, driver: Driver, pattern: str, *, is_announced: bool) -> None:
        if not has_wildcard(pattern):
            self._names.add(pattern)
            self._join(driver, pattern, is_public=True)
            return
        self._wildcards.add(pattern)
        if not is_announced:
            self._unannounced.add(pattern)
        self._catch_up(driver)
        if self._needs_all or not is_announced:
            # Search the groups for the pattern's beginning first, which is much faster than matching each of them.
            start = re.match(_PLAIN_START, pattern)[0]  # type: ignore[index]
            groups = driver.machine.peer_groups - self._public
            self._join_visible(driver, [group for group in groups if not group.isascii() or group.startswith(start)])

    def remove(self, driver: Driver, pattern: str) -> None:
        self._names.discard(pattern)
        self._wildcards.discard(pattern)
        self._unannounced.discard(pattern)
        for group in sorted({pattern, *self._joined_by.pop(pattern, ())} & self._joined):
            if others := self._wildcards.matching(group):
                self._joined_by.setdefault(others[0], set()).add(group)
            elif group not in self._names:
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

    def _join_visible(self, driver: Driver, groups: Iterable[str]) -> None:
        """Join those of these groups of peers that a wildcard needs."""
        patterns = self._wildcards if self._needs_all else self._unannounced
        for group in sorted(groups) if patterns else ():
            is_public = driver.machine.has_stranger(group)
            if (is_public or group not in self._joined) and (matching := patterns.matching(group)):
                if not self._has_room(driver, group):
                    self._warn_of_limit(group)
                    return
                self._joined_by.setdefault(matching[0], set()).add(group)
                self._join(driver, group, is_public=is_public)

    def _catch_up(self, driver: Driver) -> None:
        """Apply the events since the last call."""
        machine = driver.machine
        changed, self._changed = self._changed, set()
        # Rejoin any group that the program has left although a pattern still needs it.
        for group in sorted(changed & self._joined):
            if not machine.has_joined(group):
                self._join(driver, group, is_public=group in self._public)
        if self._have_peers_changed and self._wildcards:
            self._have_peers_changed = False
            self._needs_all = any(map(self._ignores_patterns, driver.roster))
            self._join_visible(driver, machine.peer_groups - self._public)
        elif changed and (self._needs_all or self._unannounced):
            self._join_visible(driver, (changed - self._public) & machine.peer_groups)

    def _ignores_patterns(self, peer: Peer) -> bool:
        # A guest's gateway matches our patterns on its behalf. The exception is a guest that a bridge has brought in
        # from another network.
        if peer.via is not None:
            return is_far(peer.headers)
        return not peer.extensions

    def _has_room(self, driver: Driver, group: str) -> bool:
        machine = driver.machine
        try:
            machine.require_space(group)
        except InvalidConfig:
            return False
        count = machine.own_group_count + (not machine.has_joined(group))
        return count <= max(1, _MAX_GROUP_SHARE * self._limits.groups)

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
        is_used = bool(self._names or self._wildcards)
        for event in events:
            if type(event) is Enter or type(event) is Exit:
                self._have_peers_changed = True
            elif is_used and (type(event) is Join or type(event) is Leave):
                self._changed.add(event.group)
        if is_used and not self._is_update_due:
            self._is_update_due = True
            self._host.call_soon(self._update)

    def _update(self) -> None:
        with suppress(NodeStopped), self._host.calling("subscribe") as driver:
            self._is_update_due = False
            self._catch_up(driver)

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing: a stopped node has left its groups."""
