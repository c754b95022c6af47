"""Gives each tab of a guest groups of its own."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from zyre.errors import UsageError
from zyre.events import Shout
from zyre.guests import Guest
from zyre.identity import PeerId
from zyre.node.protocol import (
    MAX_GUEST_PATTERN_BYTES,
    MAX_GUEST_PATTERNS,
    PATTERNS_HEADER,
    fits_a_guest,
    format_patterns,
)
from zyre.roster import Roster
from zyre.valid_names import check_header

__all__ = ["Tab", "page_headers"]


def page_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return ``headers`` without the header for subscription patterns. A page must not set that header itself; the
    gateway sets it after checking the patterns against the link."""
    return {name: value for name, value in headers.items() if name != PATTERNS_HEADER}


class Tab:
    """One tab's view of its guest. Each tab has its own groups, and the guest is a member of the groups of all its
    tabs.

    ``tabs`` is the list of all tabs of the guest, to which this one adds itself. ``on_groups`` is called when the
    guest's groups may have changed, and ``set_header`` sets a header of the guest.
    """

    def __init__(
        self, guest: Guest, tabs: list[Tab], on_groups: Callable[[], None], set_header: Callable[[str, str], None]
    ) -> None:
        self.uuid, self.name = guest.uuid, guest.name
        self.groups: frozenset[str] = frozenset()
        self.topics: frozenset[str] = frozenset()
        """The groups that the guest has joined because they match this tab's subscriptions."""
        self.patterns: frozenset[str] = frozenset()
        """This tab's wildcard patterns, which are announced to the senders."""
        self.page = ""
        """The page that is loaded in the tab."""
        self.hear: Callable[[Shout], None] = lambda event: None
        """Called with the shouts of the other tabs, because a guest does not get its own shouts."""
        self._guest, self._tabs, self._on_groups = guest, tabs, on_groups
        self._set_header = set_header
        tabs.append(self)

    @property
    def headers(self) -> Mapping[str, str]:
        """The headers that the pages of the guest have set."""
        return page_headers(self._guest.headers)

    @property
    def peers(self) -> Roster:
        """The peers of the guest."""
        return self._guest.peers

    def join(self, group: str) -> None:
        """Join a group. Raises InvalidName, UsageError."""
        if group not in self._guest.groups:
            self._guest.join(group)
            self._on_groups()
        self.groups |= {group}

    def leave(self, group: str) -> None:
        """Leave a group. The guest stays in it as long as another tab does. Raises InvalidName."""
        self.groups -= {group}
        if not any(group in tab.groups or group in tab.topics for tab in self._tabs):
            self._guest.leave(group)
            self._on_groups()

    def subscribe(self, topics: frozenset[str], patterns: frozenset[str]) -> None:
        """Replace ``topics`` and ``patterns``. Raises UsageError, and then changes nothing."""
        if (topics, patterns) == (self.topics, self.patterns):
            return
        others = [tab for tab in self._tabs if tab is not self]
        text = format_patterns(sorted(patterns.union(*(tab.patterns for tab in others))))
        guests = self._guest._guests
        if not fits_a_guest(text):
            raise UsageError(
                f"a guest has at most {MAX_GUEST_PATTERNS} patterns, with {MAX_GUEST_PATTERN_BYTES} bytes together"
            )
        guests.change(
            self._guest,
            headers=[check_header(PATTERNS_HEADER, text, guests.limits.header_value)] if text else [],
            removed_headers=[PATTERNS_HEADER],
            joined=topics,
            left=self.topics.difference(topics, self.groups, *(tab.groups | tab.topics for tab in others)),
        )
        self.topics, self.patterns = topics, patterns
        self._on_groups()

    def set_header(self, name: str, value: str) -> None:
        """Set a header of the guest. Raises InvalidName, UsageError."""
        if name == PATTERNS_HEADER:
            raise UsageError(f"the header {name} belongs to zyre itself; use subscribe")
        self._set_header(name, value)

    def whisper(self, peer: PeerId, *frames: bytes) -> bool:
        """Send a message to a peer; see ``Guest.whisper``."""
        return self._guest.whisper(peer, *frames)

    def shout(self, group: str, *frames: bytes, page: str) -> None:
        """Shout to a group, and deliver the message to the guest's other tabs, too. ``page`` is the id of the page that
        wrote the message, which gets no copy. Raises InvalidName, InvalidFrame."""
        self._guest.shout(group, *frames)
        for tab in self._tabs:
            is_author = tab is self if page == self.page else tab.page == page
            if not is_author and (group in tab.groups or group in tab.topics or tab.patterns):
                tab.hear(Shout(self.uuid, self.name, group, frames))

    def close(self) -> None:
        """Remove the tab. After the last one, the guest leaves the cluster."""
        self._tabs.remove(self)
        if not self._tabs:
            self._guest.remove()
            return
        self.subscribe(frozenset(), frozenset())
        for group in self.groups:
            self.leave(group)
