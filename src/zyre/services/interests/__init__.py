"""Lets a node receive the shouts to all groups that match a pattern (wildcard subscriptions).

The node announces its patterns, and the senders match them; see ``zyre.core.peers.followers``. Some senders cannot do
that. To receive their shouts too, the module ``joins`` joins each matching group that some peer is a member of.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from zyre.config import require_hello_fits
from zyre.core.peers.followers import (
    MAX_HEADER_BYTES,
    MAX_PATTERNS,
    PATTERNS_HEADER,
    format_patterns,
    read_patterns,
)
from zyre.errors import NodeStopped
from zyre.roster import Peer, Roster
from zyre.services.interests.joins import Joins
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import has_wildcard, with_our_wildcards
from zyre.valid_names import check_group, check_text

if TYPE_CHECKING:
    from zyre.core.driver import Driver

__all__ = ["PATTERNS_HEADER", "follow", "patterns_of", "receivers"]

_log = logging.getLogger("zyre")


def follow(node: ServiceNode, pattern: str, *, as_member: bool = False) -> Callable[[], None]:
    """Receive the shouts to all groups that match ``pattern``, until the returned function is called.

    A pattern without a wildcard joins its group. With ``as_member``, a wildcard also joins each matching group that the
    node can see, for example to learn of its leaders. ``follow`` may be called before the node starts.

    Subscriptions are reference-counted, and ending one never leaves a group that the program or a service has joined.
    The returned function may be called more than once, and after the node has stopped, but not with the node's lock
    held.

    Raises InvalidName, NodeStopped, and InvalidConfig if the node would have too many groups or headers.
    """
    check_text("pattern", pattern)
    if (corrected := with_our_wildcards(pattern)) != pattern:
        _log.warning("%r matches only a topic with this very name. The wildcard is *, as in %r", pattern, corrected)
    return service_of(node, "interests", _Interests).add(pattern, as_member)


def patterns_of(peer: Peer) -> tuple[str, ...]:
    """The wildcard patterns that a peer has subscribed to. Its subscriptions without wildcards are among its
    ``groups``. When the patterns change, the node gets an Updated event for ``PATTERNS_HEADER``."""
    return read_patterns(peer.headers.get(PATTERNS_HEADER, "")) or ()


def receivers(node: ServiceNode, group: str) -> Roster:
    """The peers that would get a shout to a group: its members, and the peers with a pattern that matches it. Must not
    be called with the node's lock held. Raises InvalidName."""
    return runtime_of(node).host.receivers(check_group(group))


class _Interests:
    """The patterns of one node. The node's lock guards all attributes."""

    def __init__(self, node: ServiceNode) -> None:
        runtime = runtime_of(node)
        self._host, self._limits = runtime.host, runtime.limits
        self._calls: dict[object, str] = {}
        """The pattern of each call of ``follow``."""
        self._counts: Counter[str] = Counter()
        self._announced: list[str] = []
        self._can_announce = bool(runtime.host.machine.extensions)
        self._joins = Joins(runtime.host, runtime.limits)

    def add(self, pattern: str, as_member: bool) -> Callable[[], None]:
        with self._host.calling("subscribe") as driver:
            is_refused = pattern not in self._counts and not self._begin(driver, pattern)
            if as_member:
                self._joins.add(driver, pattern, is_announced=False)
            self._calls[call := object()] = pattern
            self._counts[pattern] += 1
        if is_refused:
            _log.warning(
                "the pattern %r gets only the groups that some peer has joined. Senders match up to %d simple patterns "
                "of a node, with %d bytes together: use fewer or simpler ones",
                pattern,
                MAX_PATTERNS,
                MAX_HEADER_BYTES,
            )
        return partial(self._remove, call)

    def _begin(self, driver: Driver, pattern: str) -> bool:
        """Subscribe to a new pattern. Returns False if it cannot be announced to the senders, because the node's
        patterns would be too long or too complex. The node then joins the matching groups instead."""
        machine = driver.machine
        if not has_wildcard(pattern):
            require_hello_fits({*machine.own_groups, pattern}, machine.headers, self._limits)
            self._joins.add(driver, pattern, is_announced=False)
            return True
        text = format_patterns([*self._announced, pattern])
        fits = len(text.encode()) <= self._limits.header_value and read_patterns(text) is not None
        if fits and self._can_announce:
            require_hello_fits(machine.own_groups, {**machine.headers, PATTERNS_HEADER: text}, self._limits)
            self._announced.append(pattern)
            driver.set_header(PATTERNS_HEADER, text)
        self._joins.add(driver, pattern, is_announced=pattern in self._announced)
        return fits

    def _remove(self, call: object) -> None:
        with suppress(NodeStopped), self._host.calling("close") as driver:
            if (pattern := self._calls.pop(call, None)) is not None:
                self._counts[pattern] -= 1
                if not self._counts[pattern]:
                    del self._counts[pattern]
                    self._end(driver, pattern)

    def _end(self, driver: Driver, pattern: str) -> None:
        self._joins.remove(driver, pattern)
        if pattern in self._announced:
            self._announced.remove(pattern)
            if self._announced:
                driver.set_header(PATTERNS_HEADER, format_patterns(self._announced))
            else:
                driver.remove_header(PATTERNS_HEADER)
