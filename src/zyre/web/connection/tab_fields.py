"""Exchanges the shown fields and the headers of a guest with one connection of a tab."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zyre.errors import UsageError
from zyre.web.connection.shown_fields import read_changes
from zyre.web.frames import Record

if TYPE_CHECKING:
    from zyre.web.connection.tabs import Visit

__all__ = ["TabFields"]


class TabFields:
    """Keeps one tab in sync with its guest's shown fields and headers. The tab gets those of the other tabs only if its
    ``hello`` has asked for them."""

    def __init__(self, visit: Visit, limit: int) -> None:
        self._visit, self._visitor, self._limit = visit, visit.visitor, limit
        self._merges = visit.hello.merges
        self._sent_version = self._sent_header_stamp = 0
        """The version of the fields and the stamp of the headers that the page has."""

    def updates(self) -> Record | None:
        """Return a frame with the fields and headers that the page lacks, if there are any."""
        shown, stamp = self._visitor.shown, self._visitor.header_stamp
        if not self._merges or (self._sent_version == shown.version and self._sent_header_stamp == stamp):
            return None
        record: Record = {"type": "shown", "changes": shown.since(self._sent_version)}
        if self._sent_header_stamp != stamp:
            record |= {"headers": dict(self._visit.session.guest.headers), "stamps": self._visitor.header_stamps}
        self._sent_version, self._sent_header_stamp = shown.version, stamp
        return record

    def receive(self, record: Record) -> None:
        """Process a ``show`` frame. Raises UsageError, DecodeError."""
        if "fields" in record:
            raise UsageError("this page has an outdated zyre.js: update its copy, or its npm package")
        if "changes" not in record:
            return
        if self._visit.session.invitation.read_only:
            raise UsageError("this link is read-only")
        changes = read_changes(record["changes"])
        shown = self._visitor.shown
        was_told = self._sent_version == shown.version
        fits = shown.merge(changes, self._visit.tab)
        if was_told and fits and shown.corrected <= self._sent_version:
            self._sent_version = shown.version
        self._visitor.wake_tabs(self._visit)
        if not fits:
            raise UsageError(f"a guest shows an object of at most {self._limit:,} bytes in all; use the state for more")
