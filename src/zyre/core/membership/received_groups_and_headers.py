"""Applies changes of a peer's groups and headers. Only a real difference causes an event, so repeated messages have no
effect. Changes of this node's own groups and headers are sent by ``group_and_header_sync``."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import is_group
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.part import Component, Shared
from zyre.core.peers.followers import MAX_HEADER_BYTES, PATTERNS_HEADER, Edit, longest_header
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import Violation
from zyre.events import Join, Leave, Updated
from zyre.support.frozen_dict import FrozenDict
from zyre.wire import zre
from zyre.wire.extensions import application_headers

__all__ = ["PeerUpdates"]


class PeerUpdates(Component):
    """Changes the groups and headers of connected peers, and creates the events for the application."""

    def __init__(self, shared: Shared, *, access_control: AccessControl) -> None:
        super().__init__(shared)
        self._limits = shared.profile.config.limits
        self._access_control = access_control

    def on_join(self, record: PeerRecord, change: zre.GroupChange) -> None:
        self._count_change(record, change)
        self._add_group(record, change.group)

    def on_leave(self, record: PeerRecord, change: zre.GroupChange) -> None:
        self._count_change(record, change)
        self._remove_group(record, change.group)

    def _count_change(self, record: PeerRecord, change: zre.GroupChange) -> None:
        if not self._groups.accept_status(record, change.status):
            self._counters.violations[Violation.STATUS_WRONG] += 1

    def take_groups(self, record: PeerRecord, groups: Collection[str], status: int) -> None:
        """Replace the groups of a peer. Each difference causes a Join or Leave event."""
        record.status = status
        for group in sorted(record.groups.difference(groups)):
            self._remove_group(record, group)
        for group in groups:
            self._add_group(record, group)
        self._groups.read_patterns(record)  # the peer's permissions may have changed

    def check_patterns(self, record: PeerRecord) -> None:
        """Warn if a peer's header with group patterns is ignored, because it is too long or too expensive to match.

        Nodes of this package never send such a header.
        """
        text = record.headers.get(PATTERNS_HEADER)
        followers = self._groups.followers
        if text and followers.is_enabled and record.peer not in followers.by_id and not text.isspace():
            problem = f"the header {PATTERNS_HEADER} of {record.name!r} is too long, or too expensive to match"
            self._delivery.warn(record, PATTERNS_HEADER, f"{problem}: this peer gets only the shouts of its own groups")

    def _add_group(self, record: PeerRecord, group: str) -> None:
        if group in record.groups:
            return
        if len(record.groups) >= self._limits.groups or not is_group(group):
            self._counters.violations[Violation.GROUP_REFUSED] += 1
            return
        if not self._access_control.admits(record, group):
            return
        self._groups.enter(record, group)
        self._directory.changed = True
        self._events.append(Join(record.peer, record.name, group))

    def _remove_group(self, record: PeerRecord, group: str) -> None:
        if not self._groups.exit(record, group):
            return
        self._directory.changed = True
        self._events.append(Leave(record.peer, record.name, group))

    def edit_patterns(self, record: PeerRecord, edit: Edit) -> None:
        """Add or remove one pattern of a peer. The caller must create the Updated event."""
        text = edit.apply(record.headers.get(PATTERNS_HEADER, ""))
        if len(text) > MAX_HEADER_BYTES:
            self._counters.violations[Violation.HEADERS_REFUSED] += 1
            return
        record.headers = FrozenDict({**record.headers, PATTERNS_HEADER: text})
        record.snapshot = None
        self._groups.read_patterns(record)
        self.check_patterns(record)
        self._directory.changed = True

    def take_headers(self, record: PeerRecord, headers: Mapping[str, str]) -> None:
        """Replace the headers of a peer. If the new ones exceed a limit, the old ones stay."""
        headers = application_headers(headers)
        # The peer's key was checked when it connected, so this message must not change it.
        if PUBLIC_KEY_HEADER in record.headers:
            headers[PUBLIC_KEY_HEADER] = record.headers[PUBLIC_KEY_HEADER]
        else:
            headers.pop(PUBLIC_KEY_HEADER, None)
        is_too_long = longest_header(headers) > self._limits.header_value
        is_too_long |= len(headers.get(PATTERNS_HEADER, "")) > MAX_HEADER_BYTES
        if len(headers) > self._limits.headers or is_too_long:
            self._counters.violations[Violation.HEADERS_REFUSED] += 1
            return
        known = record.headers
        changed = {name: value for name, value in headers.items() if known.get(name) != value}
        removed = frozenset(known).difference(headers)
        if not changed and not removed:
            return
        record.headers = FrozenDict(headers)
        record.snapshot = None
        if PATTERNS_HEADER in changed or PATTERNS_HEADER in removed:
            self._groups.read_patterns(record)
            self.check_patterns(record)
        self._directory.changed = True
        self._events.append(Updated(record.peer, record.name, FrozenDict(changed), removed))
