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
from typing import TYPE_CHECKING, Final

from zyre.core.peers.followers import (
    MAX_HEADER_BYTES,
    MAX_PATTERNS,
    PATTERNS_HEADER,
    Edit,
    format_patterns,
    is_cheap,
    read_patterns,
)
from zyre.errors import InvalidConfig, InvalidName, NodeStopped
from zyre.roster import Peer, Roster
from zyre.services.interests.joins import Joins
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import has_wildcard, with_our_wildcards
from zyre.valid_names import check_group, check_text

if TYPE_CHECKING:
    from zyre.core.driver import Driver

__all__ = ["PATTERNS_HEADER", "follow", "patterns_of", "receivers"]

_TOO_COMPLEX: Final = "is too complex: it may have 16 of the characters * and [, and a range may span 256 characters"

_log = logging.getLogger("zyre")


def follow(node: ServiceNode, pattern: str, *, as_member: bool = False) -> Callable[[], None]:
    """Receive the shouts to all groups that match ``pattern``, until the returned function is called.

    A pattern without a wildcard joins its group. With ``as_member``, a wildcard also joins each matching group that the
    node can see, for example to learn of its leaders. ``follow`` may be called before the node starts.

    Subscriptions are reference-counted, and ending one never leaves a group that the program or a service has joined.
    The returned function may be called more than once, and after the node has stopped, but not with the node's lock
    held.

    Raises InvalidName, NodeStopped, and InvalidConfig if the node would have too many groups or patterns.
    """
    check_text("pattern", pattern)
    if has_wildcard(pattern) and not is_cheap(pattern):
        raise InvalidName("pattern", pattern, _TOO_COMPLEX)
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
        self._host = runtime.host
        self._calls: dict[object, str] = {}
        """The pattern of each call of ``follow``."""
        self._counts: Counter[str] = Counter()
        self._wildcard_count = 0
        self._header = ""
        self._can_announce = bool(runtime.host.machine.extensions)
        self._joins = Joins(runtime.host, runtime.limits)

    def add(self, pattern: str, as_member: bool) -> Callable[[], None]:
        with self._host.calling("subscribe") as driver:
            if pattern not in self._counts:
                self._begin(driver, pattern)
            if as_member:
                self._joins.add(driver, pattern, is_announced=False)
            self._calls[call := object()] = pattern
            self._counts[pattern] += 1
        return partial(self._remove, call)

    def _begin(self, driver: Driver, pattern: str) -> None:
        """Subscribe to a new pattern. If that raises InvalidConfig, nothing has changed."""
        if not has_wildcard(pattern):
            driver.machine.require_space(pattern)
        elif self._can_announce:
            header = Edit(True, format_patterns([pattern])).apply(self._header)
            if self._wildcard_count >= MAX_PATTERNS or len(header.encode()) > MAX_HEADER_BYTES:
                raise InvalidConfig(
                    f"cannot subscribe to {pattern!r}: a node has at most {MAX_PATTERNS:,} patterns with wildcards, of "
                    f"{MAX_HEADER_BYTES:,} bytes together. Close some subscriptions, or replace them by a wider pattern"
                )
            driver.machine.require_space(headers={PATTERNS_HEADER: header})
            self._header = header
            self._wildcard_count += 1
            driver.set_header(PATTERNS_HEADER, header)
        self._joins.add(driver, pattern, is_announced=self._can_announce)

    def _remove(self, call: object) -> None:
        with suppress(NodeStopped), self._host.calling("close") as driver:
            if (pattern := self._calls.pop(call, None)) is not None:
                self._counts[pattern] -= 1
                if not self._counts[pattern]:
                    del self._counts[pattern]
                    self._end(driver, pattern)

    def _end(self, driver: Driver, pattern: str) -> None:
        self._joins.remove(driver, pattern)
        if self._can_announce and has_wildcard(pattern):
            self._header = Edit(False, format_patterns([pattern])).apply(self._header)
            self._wildcard_count -= 1
            if self._header:
                driver.set_header(PATTERNS_HEADER, self._header)
            else:
                driver.remove_header(PATTERNS_HEADER)
