"""Tracks the completely written files in an inbox, whether they came by upload or from another program."""

from __future__ import annotations

import math
import os
import re
import stat
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import remove_file
from zyre.support.folders.changes import State, state_of
from zyre.support.folders.in_use import is_in_use
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.names import is_system_file
from zyre.support.folders.walk import Walk
from zyre.web.pages.inbox.drafts import is_draft_of_another_run

__all__ = ["Contents", "is_ignored"]

#: Temporary names under which programs write a file before they rename it. The patterns cover most apps, FolderSync,
#: GNOME, Android and Cyberduck.
_UNFINISHED: Final = re.compile(
    r".*\.(tmp|temp|part|partial|filepart|crdownload|upload|uploading)|.*\.tacitpart"
    r"|\.goutputstream-\w+|\.pending-\d+-.*|.*\.\w{2,4}-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    re.IGNORECASE | re.DOTALL,
)
#: Matches the temporary file or folder in which a macOS program writes a new version of a file ("safe save").
_SAFE_SAVE: Final = re.compile(r"\.sb-[0-9a-f]{8}-\w{6}(/|$)")
#: Seconds after which an unchanged file with a temporary name counts as finished, because a user may have given it that
#: name. Programs rename their temporary files at once. An unused draft of another run is deleted after the same time.
_IDLE_SECONDS: Final = 5.0
#: Minimum number of seconds between two scans of the inbox. Scans are needed only for the files of other programs,
#: because uploads are recorded at once.
_MIN_SCAN_INTERVAL: Final = 2.0
#: The interval between scans is at least this many times the duration of the last scan, so scanning a large inbox takes
#: at most 2 % of a core.
_SCAN_INTERVAL_FACTOR: Final = 50


def is_ignored(name: str) -> bool:
    """Whether a relative path belongs to the system or to a file manager, and so is never listed or copied. Editors
    use names such as ``#party#`` and ``~$1.jpg``, but so may users."""
    return any(is_system_file(part) and not part.startswith(("#", "~")) for part in name.split("/"))


def _looks_temporary(name: str) -> bool:
    last = name.rpartition("/")[2]
    return bool(_UNFINISHED.fullmatch(last) or _SAFE_SAVE.search(name) or is_system_file(last))


def _is_idle(about: os.stat_result) -> bool:
    """Whether a file has not changed lately. A date that lies far in the future is no recent change."""
    return all(abs(time.time() - date) >= _IDLE_SECONDS for date in (about.st_mtime, about.st_ctime))


class Contents:
    """The files below ``folder``, by their relative paths with "/" as separator. Thread-safe.

    ``is_copied`` says that the inbox has a backup. In that case, the terminal lists the entries that the backup skips.
    """

    def __init__(self, folder: Path, is_copied: bool = False) -> None:
        self.folder = folder
        self.version = 0
        """Grows with each change."""
        self.problem = ""
        """The reason why files cannot be stored in the folder, or ""."""
        self._left_out = LeftOut(f"not copied from {folder}") if is_copied else None
        self._files: dict[str, State] = {}
        self._noted: set[Path] = set()
        self._final: set[str] = set()
        self._guard, self._listing = threading.RLock(), threading.Lock()
        self._due, self._is_listed = -math.inf, False

    def files(self) -> dict[str, State]:
        """Return the state of each file."""
        if not self._is_listed:
            self.refresh()
        with self._guard:
            return dict(self._files)

    def __contains__(self, name: str) -> bool:
        if not self._is_listed:
            self.refresh()
        return name in self._files

    def note(self, path: Path) -> bool:
        """Update the record of a file that was just written, moved or deleted. Returns whether it is a complete file
        now."""
        name = path.relative_to(self.folder).as_posix()
        with self._guard:
            self._noted.add(path)
            self._files.pop(name, None)
            with suppress(OSError):
                if self._is_content(name, about := path.lstat()):
                    self._files[name] = state_of(about)
            self.version += 1
            return name in self._files

    def take_as_final(self, path: Path) -> None:
        """Note that a user has chosen the name of a file, so that it counts at once even if it looks temporary."""
        if _looks_temporary(name := path.relative_to(self.folder).as_posix()):
            self._final.add(name)

    def _is_content(self, name: str, about: os.stat_result) -> bool:
        """Whether an entry is a finished file of a user. Empty files don't count, because WebDAV clients create an
        empty placeholder before they send the content."""
        if not stat.S_ISREG(about.st_mode) or not about.st_size or is_ignored(name):
            return False
        return not _looks_temporary(name) or name in self._final or _is_idle(about)

    def expire(self) -> None:
        """Let the next ``refresh`` list the folder."""
        self._due = -math.inf

    def refresh(self) -> None:
        """List the folder, if that is due."""
        with self._listing:
            if (began := time.monotonic()) < self._due:
                return
            with self._guard:
                self._noted.clear()
            found = self._list()
            with self._guard:
                self.version += found != self._files
                self._files = found
                # These files changed while the scan ran, so its result may be out of date for them. Check them again.
                for path in list(self._noted):
                    self.note(path)
            self._due, self._is_listed = (
                began + max(_MIN_SCAN_INTERVAL, _SCAN_INTERVAL_FACTOR * (time.monotonic() - began)),
                True,
            )

    def _list(self) -> dict[str, State]:
        walk, found, skipped = Walk(self.folder), {}, set()
        try:
            for name, about in walk:
                if self._is_content(name, about):
                    found[name] = state_of(about)
                elif stat.S_ISREG(about.st_mode):
                    skipped.add(name)
        except OSError as error:
            self.problem = reason_of(error)
            return {}
        self._remove_abandoned_drafts(walk.own)
        self.problem = "" if os.access(self.folder, os.W_OK) else "it is read-only"
        if self._left_out is not None:
            # Report skipped files only in the first scan. Later, such files appear briefly during each upload from a
            # file manager.
            named = () if self._is_listed else skipped
            self._left_out.update(walk.left_out | dict.fromkeys(named, "empty, unfinished, or a file of the system"))
        return found

    def _remove_abandoned_drafts(self, names: list[str]) -> None:
        for path in filter(is_draft_of_another_run, map(self.folder.joinpath, names)):
            with suppress(OSError):
                if _is_idle(path.lstat()) and not is_in_use(path):
                    remove_file(path)
