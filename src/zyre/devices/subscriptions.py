"""The groups that one device has joined, and the wildcard patterns to which it has subscribed.

If the device may use only certain groups, it joins those that match a pattern. Otherwise a pattern can also match
groups that do not exist yet, so it is announced to the senders, which do the matching; see
``zyre.core.peers.followers``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Final

from zyre.devices.admission import Rights
from zyre.devices.hello import MAX_GROUPS, Hello
from zyre.errors import UsageError
from zyre.guests import Guest
from zyre.node.protocol import PATTERNS_HEADER, fits_a_guest, format_patterns
from zyre.support.patterns import group_selector
from zyre.valid_names import check_group, check_header

__all__ = ["Subscriptions", "first_subscriptions"]

_MAX_PATTERNS: Final = 16


def first_subscriptions(hello: Hello, rights: Rights, longest: int) -> tuple[frozenset[str], dict[str, str]]:
    """Return the groups and headers for a device's new guest. They include its patterns, because senders would leave a
    device out if it came from another host without them. ``longest`` limits a header's value. What is invalid is left
    out here, and refused when the session begins."""
    groups, headers, selectors = hello.groups, dict(hello.headers), {}
    for pattern in hello.patterns if len(hello.patterns) <= _MAX_PATTERNS else ():
        with suppress(UsageError):
            selectors[pattern] = _new_selector(pattern, rights)
    if rights.groups is not None:
        groups &= rights.groups
        wanted = groups.union(*(filter(selects, rights.groups) for selects in selectors.values()))
        return wanted if len(wanted) <= MAX_GROUPS else groups, headers
    if selectors and fits_a_guest(text := format_patterns(selectors)):
        with suppress(UsageError):
            headers.update([check_header(PATTERNS_HEADER, text, longest)])
    return groups, headers


def _new_selector(pattern: str, rights: Rights) -> Callable[[str], bool]:
    if not fits_a_guest(format_patterns([check_group(pattern)])):
        raise UsageError(f"the pattern {pattern!r} is too complex: use fewer wildcards, and only Latin-1 in [ ]")
    selects = group_selector([pattern])
    if rights.groups is not None and not any(map(selects, rights.groups)):
        raise UsageError(f"this device may use no group that matches {pattern!r}")
    return selects


class Subscriptions:
    """Keeps a device's ``guest`` in the groups that the device has joined, and in those that its patterns need."""

    def __init__(self, guest: Guest, rights: Rights, joined: frozenset[str]) -> None:
        self._guest, self._rights = guest, rights
        self.joined = guest.groups & joined
        self._matched = guest.groups - joined
        self._selectors: dict[str, Callable[[str], bool]] = {}

    def join(self, group: str) -> None:
        """Join a group. Raises UsageError."""
        self._require_room(self._guest.groups | {group})
        self._guest.join(self._rights.check(group))
        self.joined |= {group}

    def leave(self, group: str) -> None:
        """Leave a group, unless a pattern needs it. Raises UsageError."""
        self.joined -= {group}
        if group not in self._matched:
            self._guest.leave(group)

    def replace(self, patterns: Collection[str], refuse: Callable[[str], None]) -> None:
        """Replace the patterns. ``refuse`` is called with the reason for each one that is left out. Raises UsageError
        if they are too many together, and then changes nothing."""
        if len(patterns) > _MAX_PATTERNS:
            raise UsageError(f"a device has at most {_MAX_PATTERNS} patterns")
        selectors = {}
        for pattern in patterns:
            try:
                selectors[pattern] = self._selectors.get(pattern) or _new_selector(pattern, self._rights)
            except UsageError as error:
                refuse(str(error))
        if selectors.keys() == self._selectors.keys():
            return
        if self._rights.groups is None:
            self._announce(format_patterns(selectors))
        else:
            permitted = self._rights.groups
            self._join_matching(frozenset(group for one in selectors.values() for group in filter(one, permitted)))
        self._selectors = selectors

    @property
    def names(self) -> frozenset[str]:
        """All subscriptions: the joined groups, and the patterns."""
        return self.joined.union(self._selectors)

    def names_for(self, group: str) -> list[str]:
        """Return those of ``names`` that get the shouts to a group."""
        if group in self._guest.groups or self._rights.groups is None:
            return list(dict.fromkeys([*self.joined & {group}, *self.matching(group)]))
        return []

    def matching(self, group: str) -> list[str]:
        """Return the patterns that match a group."""
        return [pattern for pattern, selects in self._selectors.items() if selects(group)]

    def _announce(self, text: str) -> None:
        guests = self._guest._guests
        if not fits_a_guest(text):
            raise UsageError("the patterns are too long together")
        headers = [check_header(PATTERNS_HEADER, text, guests.limits.header_value)] if text else []
        guests.change(self._guest, headers=headers, removed_headers=[PATTERNS_HEADER])

    def _join_matching(self, matched: frozenset[str]) -> None:
        self._require_room(self.joined | matched)
        self._guest._guests.change(self._guest, joined=matched, left=self._matched - matched - self.joined)
        self._matched = matched

    def _require_room(self, groups: frozenset[str]) -> None:
        if len(groups) > MAX_GROUPS:
            raise UsageError(f"a device has at most {MAX_GROUPS} groups")
