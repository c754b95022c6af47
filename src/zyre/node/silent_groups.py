"""Warns if a program waits for shouts that can never arrive.

There are two such mistakes: passing a pattern to ``join``, which takes it as a literal name, and registering a handler
for a group that the node never joins.
"""

from __future__ import annotations

import logging

from zyre.core.host import Host, Lifecycle
from zyre.core.peers.followers import PATTERNS_HEADER, Subscription
from zyre.events import Shout
from zyre.support.patterns import with_our_wildcards
from zyre.support.system.stuck_functions import Stopwatches
from zyre.waiting.handlers import Handlers, name_of
from zyre.waiting.watchdog import CHECK_INTERVAL, Watchdog

__all__ = ["UnjoinedGroups", "warn_of_wildcard"]

_log = logging.getLogger("zyre")


def warn_of_wildcard(group: str) -> None:
    """Warn that the program has joined a group with a name that looks like a pattern."""
    _log.warning(
        "the group %r is joined by this very name, because groups have no wildcards. To get the messages of all groups "
        "that match, use node.subscribe(%r)",
        group,
        with_our_wildcards(group),
    )


class UnjoinedGroups:
    """Finds the functions that are registered for the shouts to a group that the node has never joined."""

    def __init__(self, host: Host, handlers: Handlers) -> None:
        self._host, self._handlers = host, handlers
        self._settled: set[str] = set()
        """The groups that need no further check, because the node has been a member or the warning was logged."""
        self._stopwatches = Stopwatches[str]()

    @property
    def is_running(self) -> bool:
        return self._host.lifecycle is Lifecycle.RUNNING

    def watch(self, watchdog: Watchdog) -> None:
        """Let the watchdog warn about each group that has a handler, but is not joined within a few seconds. We don't
        warn at once, because the program may be just about to join."""
        if self._find():
            watchdog.watch(self._check)

    def _check(self, elapsed: float) -> float | None:
        unjoined = self._find() if self.is_running else {}
        for group in self._stopwatches.advance(unjoined, elapsed):
            self._warn(group, unjoined[group])
        return CHECK_INTERVAL if unjoined else None

    def check_at_stop(self) -> None:
        """Warn about each group that has a handler, but was never joined."""
        for group, name in self._find().items():
            self._warn(group, name)

    def _find(self) -> dict[str, str]:
        """Return the groups that are not joined, each with the name of its first handler."""
        unjoined: dict[str, str] = {}
        for handler, kinds, group, _, _ in self._handlers.registered:
            if group is None or group in self._settled or not all(map(_is_shout, kinds)):
                continue
            if self._receives(group):
                self._settled.add(group)
            else:
                unjoined.setdefault(group, name_of(handler))
        return unjoined

    def _warn(self, group: str, handler: str) -> None:
        self._settled.add(group)
        _log.warning(
            "%s is registered with node.on() for the group %r, but gets no shouts, because %r has not joined it: call "
            "node.join(%r), or use node.subscribe(%r), which also takes patterns",
            handler,
            group,
            self._host.machine.name,
            group,
            group,
        )

    def note_leave(self, group: str) -> None:
        """Note that the program has left a group, so it expects no further shouts."""
        if any(registration.group == group for registration in self._handlers.registered):
            self._settled.add(group)

    def _receives(self, group: str) -> bool:
        machine = self._host.machine
        patterns = Subscription(machine.headers.get(PATTERNS_HEADER, ""), None)
        # ``on`` compares group names literally. A handler with a pattern as its group thus matches nothing, even if the
        # node subscribes to that pattern.
        return machine.has_joined(group) or ("*" not in group and patterns.selects(group))


def _is_shout(kind: object) -> bool:
    """Whether events of this class arrive only in groups that the node has joined. Join and Leave events arrive for all
    groups."""
    return isinstance(kind, type) and issubclass(kind, Shout)
