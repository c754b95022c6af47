"""Puts the earlier version of the notes into the trash of their folder when much of the text is deleted."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.textfiles import decode_text
from zyre.support.disk.user_files import read_user_file
from zyre.support.system.dates import set_file_time
from zyre.web.pages.notes.merging import edits_between
from zyre.web.pages.notes.notes_file import NotesFile

if TYPE_CHECKING:
    from zyre.web.site.page_trash import PageTrash

__all__ = ["EarlierVersions"]

#: A version is kept if this many of its characters are deleted, or half of them. Spaces do not count.
_MANY_CHARS: Final = 100
#: In nearly empty notes, each corrected typo deletes half of the text. So a loss of fewer characters than this keeps a
#: version only once in ``_SMALL_LOSS_INTERVAL`` seconds.
_FEW_CHARS: Final = 20
_SMALL_LOSS_INTERVAL: Final = 60.0
#: Maximum number of versions that wait in memory while the trash cannot be written. The last place has the latest one.
_MAX_WAITING_VERSIONS: Final = 20


class _Version(NamedTuple):
    text: str
    since: float
    """The time at which the notes got this text, in seconds since 1970."""


def _visible_chars(text: str) -> int:
    return sum(map(len, text.split()))


def _lost_chars(old: str, new: str) -> int:
    return sum(_visible_chars(old[start:end]) for start, end, _ in edits_between(old, new))


class EarlierVersions:
    """Watches the text of the notes, which is ``text`` at first. The caller must serialize all calls."""

    def __init__(
        self, file: NotesFile, trash: PageTrash, text: str, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._file, self._trash, self._clock = file, trash, clock
        self._name, since = file.target.name, time.time()
        with suppress(OSError):
            since = file.target.stat().st_mtime
        self._latest = _Version(text, since)
        self._longest = self._latest
        """The version from before the text began to shrink. A held Backspace key deletes much in many small steps."""
        self._waiting: list[tuple[_Version, str]] = []
        self._small_loss_due = -math.inf

    def notice(self, text: str, by: str = "") -> None:
        """Call this when the text may have changed. ``by`` names the guest that has changed it."""
        if text == self._latest.text:
            return
        candidates = dict.fromkeys((self._latest, self._longest))
        earlier = next((version for version in candidates if self._has_lost_much(version.text, text)), None)
        self._latest = _Version(text, time.time())
        if earlier or len(text) >= len(self._longest.text):
            self._longest = self._latest
        if earlier and (not self._waiting or _lost_chars(earlier.text, self._waiting[-1][0].text)):
            self._waiting[_MAX_WAITING_VERSIONS - 1 :] = [(earlier, by)]

    def _has_lost_much(self, old: str, new: str) -> bool:
        lost = _lost_chars(old, new)
        if not lost or (lost < _MANY_CHARS and 2 * lost < _visible_chars(old)):
            return False
        if lost < _FEW_CHARS:
            if self._clock() < self._small_loss_due:
                return False
            self._small_loss_due = self._clock() + _SMALL_LOSS_INTERVAL
        return True

    def store(self) -> None:
        """Put the waiting versions into the trash. Call this before the file is replaced. Raises OSError."""
        while self._waiting:
            version, by = self._waiting[0]
            self._trash.folder.mkdir(parents=True, exist_ok=True)
            if not self._is_in_trash(version.text):
                self._put(version, by)
            del self._waiting[0]

    def _is_in_trash(self, text: str) -> bool:
        """Whether the latest version in the trash contains all of a text."""
        for latest in self._trash.contents.files(self._name)[:1]:
            with suppress(OSError, UnicodeDecodeError):
                return not _lost_chars(text, decode_text(read_user_file(latest.content)).replace("\r\n", "\n"))
        return False

    def _put(self, version: _Version, by: str) -> None:
        # The file may never have had this version, or an editor has overwritten it. So we write a copy for the trash.
        copy = self._file.temporary("version")
        try:
            self._file.write_copy(copy, version.text)
            with suppress(OSError):
                set_file_time(copy, round(version.since * 1e9))
            self._trash.adopt(copy, self._name, kind="replaced", by=by, ticket="")
        finally:
            with suppress(OSError):
                remove_file(copy)
