"""The topics to which one page has subscribed.

If the page's link lists its groups, the page joins those that match a pattern. If the link permits all groups, a
wildcard can also match groups that do not exist yet. In that case the pattern is announced to the senders, which do the
matching; see ``zyre.core.peers.followers``.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.errors import DecodeError, UsageError
from zyre.guests.retained import RetainedValues
from zyre.identity import PeerId
from zyre.node.protocol import MAX_GUEST_PATTERNS, is_cheap
from zyre.support.event_json import timestamp
from zyre.support.patterns import group_selector, has_wildcard, is_own_group
from zyre.valid_names import check_group
from zyre.web.access.invitation import EVERY_GROUP, Invitation
from zyre.web.connection.tab_groups import Tab
from zyre.web.frames import Frame, Record, encode_frame

__all__ = ["Subscriptions"]

#: Number of groups for which the matching patterns are cached. Senders may use any number of groups.
_MAX_CACHED_GROUPS: Final = 256


class Subscriptions:
    """The subscription patterns of one page. The caller must hold the lock of the visit.

    ``is_personal(group)`` says whether a group is a page's own. A wildcard matches such a group
    only if the page has joined it.
    """

    def __init__(
        self,
        tab: Tab,
        invitation: Invitation,
        max_groups: int,
        is_personal: Callable[[str], bool],
        retained: RetainedValues,
    ) -> None:
        self._retained = retained
        self._tab, self._invitation, self._max_groups = tab, invitation, max_groups
        self._is_personal = is_personal
        self._selectors: dict[str, Callable[[str], bool]] = {}
        self._refused: set[str] = set()
        self._by_group: dict[str, tuple[str, ...]] = {}

    def replace(self, patterns: object, again: object = None) -> list[str]:
        """Replace the patterns with those that the page has sent, and return a reason for each newly refused one.
        ``again`` may list patterns for which the page wants the retained values once more.

        Raises DecodeError if ``patterns`` is not a list of strings, and UsageError if there are too many.
        """
        if not isinstance(patterns, list) or not all(isinstance(pattern, str) for pattern in patterns):
            raise DecodeError("a frame has no list of texts 'patterns'")
        if len(patterns) > MAX_GUEST_PATTERNS:
            raise UsageError(f"a page subscribes to at most {MAX_GUEST_PATTERNS} patterns")
        selectors, refusals = {}, {}
        for pattern in patterns:
            try:
                selectors[pattern] = self._selectors.get(pattern) or self._new_selector(pattern)
            except UsageError as error:
                refusals[pattern] = str(error)
        self._tell_senders(selectors)
        reasons = [reason for pattern, reason in refusals.items() if pattern not in self._refused]
        self._selectors, self._refused, self._by_group = selectors, set(refusals), {}
        self._retained.subscribe(selectors, [one for one in selectors if isinstance(again, list) and one in again])
        return reasons

    def clear(self) -> None:
        """End all subscriptions."""
        if self._selectors or self._refused:
            self.replace([])

    def matching(self, group: str) -> tuple[str, ...]:
        """Return the patterns that get the shouts to a group."""
        if not self._selectors:
            return ()
        if group not in self._by_group:
            if len(self._by_group) >= _MAX_CACHED_GROUPS:
                self._by_group.clear()
            self._by_group[group] = tuple(pattern for pattern, selects in self._selectors.items() if selects(group))
        return tuple(pattern for pattern in self._by_group[group] if self._permits(pattern, group))

    def next_retained(self, is_hidden: Callable[[str, PeerId], bool]) -> Frame | None:
        """Return the frame of the next retained value, if one is due."""
        due = self._retained.next(lambda peer, topic: () if is_hidden(topic, peer) else self.matching(topic))
        if due is None:
            return None
        shout = due.shout
        record: Record = {"type": "publication", "time": timestamp(), "peer": shout.peer, "name": shout.name}
        record |= {"group": shout.group, "patterns": due.patterns}
        record |= {"retained": "update" if due.is_update else "first", "age": round(due.age, 3)}
        return encode_frame(record, shout.content)

    def _permits(self, pattern: str, group: str) -> bool:
        is_named = pattern == group or group in self._tab.groups
        return self._invitation.permits(group) and (is_named or not self._is_personal(group))

    def _new_selector(self, pattern: str) -> Callable[[str], bool]:
        if is_own_group(check_group(pattern)):
            raise UsageError(f"{pattern!r} names a group of zyre itself")
        if not is_cheap(pattern):
            raise UsageError(f"the pattern {pattern!r} is too complex: use fewer wildcards, and only Latin-1 in [ ]")
        selects = group_selector([pattern])
        if EVERY_GROUP not in self._invitation.groups and not self._groups_of(pattern, selects):
            raise UsageError(f"this link includes no group that matches {pattern!r}")
        return selects

    def _groups_of(self, pattern: str, selects: Callable[[str], bool]) -> set[str]:
        """Return the groups that the page joins for a pattern."""
        names = self._invitation.groups - {EVERY_GROUP}
        if not has_wildcard(pattern):
            names |= {pattern}
        return {group for group in names if selects(group) and self._permits(pattern, group)}

    def _tell_senders(self, selectors: dict[str, Callable[[str], bool]]) -> None:
        groups = frozenset(group for item in selectors.items() for group in self._groups_of(*item))
        if groups - self._tab.groups and len(groups | self._tab.groups) > self._max_groups:
            raise UsageError(f"a guest has at most {self._max_groups} groups, including those of its subscriptions")
        wildcards = filter(has_wildcard, selectors) if EVERY_GROUP in self._invitation.groups else ()
        self._tab.subscribe(groups, frozenset(wildcards))
