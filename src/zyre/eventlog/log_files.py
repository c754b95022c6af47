"""The folder of an event log beside the node's store. Its numbered files (segments) have the records.

    NUMBER.records     the records of an ordinary log; see zyre.eventlog.disk
    NUMBER.agreed      those of a member of a log with agreed order; see zyre.eventlog.agreed.disk
    lived              the time for which the folder was in use; see zyre.services.storage.lived_time
    lock               locked by the node that uses the folder; has the sizes of closed files
    NAME.place         the position of a reader

Each start of a node begins a new file, so a crash can cut off only the last entry of a file. A file is deleted when
none of its records is needed any more. If it is damaged, it is renamed instead.

Damage loses the affected records, and can lose others that were appended in the same millisecond. Other members resend
them.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import StoreError
from zyre.eventlog.reader_positions import Places
from zyre.services.storage.lived_time import SAVE_INTERVAL, LivedTime
from zyre.services.storage.record_file import APPEND, RecordFile, is_later_version
from zyre.support.disk.busy_files import is_busy, remove_file
from zyre.support.disk.checked_entries import read_entries
from zyre.support.disk.damage import damage_error, report_damage, set_aside
from zyre.support.disk.file_threads import FileThreads
from zyre.support.disk.syncing import sync, sync_folder

__all__ = ["HEAD_BYTES", "MAX_FILE_BYTES", "LogFile", "LogFiles"]

#: When a file exceeds this size, a new one begins. Disk space is freed only by deleting whole files.
MAX_FILE_BYTES: Final = 8 * 1024 * 1024
#: Size of the length and the checksum before each entry.
HEAD_BYTES: Final = 8

_log = logging.getLogger("zyre")


class LogFile(NamedTuple):
    path: Path
    last: int = -1
    """Position of the last record that the file can contain, or -1 if it is not known yet."""
    is_damaged: bool = False


class LogFiles(RecordFile):
    """The numbered files of one log. ``title`` is the first line of each file, and ``ending`` is the extension of their
    names. ``clock`` must be monotonic."""

    def __init__(
        self, folder: Path, title: str, group: str, ending: str, clock: Callable[[], float], threads: FileThreads
    ) -> None:
        super().__init__(f"the event log in {folder}", folder / "lock", "zyre-eventlog", SAVE_INTERVAL, threads)
        self.folder = folder
        self.places = Places(folder)
        self._title = f"{title}\n{group}\n".encode()
        self._ending = ending
        self._lived = LivedTime(folder / "lived", clock, threads.date)
        self._files: list[LogFile] = []
        self._unreadable: set[Path] = set()
        self._number = 0
        self._last_restored = 0
        """The number of the last file of earlier runs."""
        self._is_new = False
        """Whether a file was created after the last sync, so that the folder must be synced, too."""

    # -- reading at the start ----------------------------------------------------------------------------------------

    def _earlier_files(self, age: float) -> list[Path]:
        """Return the files of earlier runs, oldest first, and load the positions of readers and the time for which the
        folder has been in use. ``age`` is the number of seconds for which records are kept."""
        # A pause between two runs ages the records by at most half of their age limit.
        self._lived.load(age / 2)
        self.places.load_all()
        paths = sorted(path for path in self.folder.glob(f"*.{self._ending}") if path.stem.isdecimal())
        self._last_restored = self._number = max((int(path.stem) for path in paths), default=0)
        return paths

    def _has_title(self, path: Path, data: bytes, readable: int) -> bool:
        """Check that a file begins with the expected header (its title). If not, report the damage, with the number of
        entries that are still ``readable``, and return False. Raises ValueError if a later version of zyre has written
        the file."""
        if self._title.startswith(data):
            self._report(path, "a crash has cut it off", "it has no records")
        elif data.startswith(self._title):
            return True
        elif not readable and is_later_version(data, self._title):
            raise ValueError(f"{path.name} was written by a later version of zyre")
        else:
            self._report(path, "its beginning has changed", f"{readable} of its entries can be read")
        return False

    @staticmethod
    def _report(path: Path, why: str, loss: str) -> None:
        remedy = "Other members send missing records again; without any, restore the file from a backup"
        report_damage(path, why, loss=loss, remedy=remedy)

    def _sizes(self, is_closing: bool) -> dict[str, int]:
        sizes = {}
        for path in (file.path for file in self._files):
            if int(path.stem) <= self._last_restored:
                sizes[path.name] = self._closed_sizes.get(path.name, 0)
            elif is_closing:
                sizes[path.name] = path.stat().st_size
        return sizes

    # -- reading later, in any thread --------------------------------------------------------------------------------

    def _read_again(self, path: Path, start: int, stop: int, label: int = 0) -> list[bytes]:
        """Return the entries in a range of a file, which was intact when this node read or wrote it. Raises
        StoreError."""
        try:
            with path.open("rb") as file:
                file.seek(start)
                data = file.read(stop - start)
            entries = list(read_entries(data, 0, label))
            intact = [entry for entry in entries if isinstance(entry, bytes)]
            if len(data) < stop - start or len(intact) < len(entries):
                raise ValueError("it has changed while the log was open")
        except (OSError, ValueError) as why:
            remedy = "Close the log and open it again, to read on with the intact records"
            error: StoreError = damage_error(path, why, loss="some of its records cannot be read", remedy=remedy)
            if path not in self._unreadable and path.exists():
                self._unreadable.add(path)
                _log.warning("%s", error)
            raise error from why
        return intact

    # -- writing -----------------------------------------------------------------------------------------------------

    def _begin_file(self, last: int) -> None:
        """Sync and close the current file, and create the next one. ``last`` is the position in the log of the last
        record in the closed file, which tells us later when that file can be deleted. Raises OSError."""
        if self._descriptor >= 0:
            try:
                sync(self._descriptor)
            finally:
                self._close_file()
        self._files = [file if file.last >= 0 else file._replace(last=last) for file in self._files]
        self._number += 1
        path = self.folder / f"{self._number:012}.{self._ending}"
        self._descriptor = os.open(path, APPEND | os.O_CREAT | os.O_EXCL, 0o600)
        self._files.append(LogFile(path))
        self._size = 0
        self._is_new = True
        self._append(self._title)

    def _undo(self, count: int) -> None:
        """After a write error, delete the files that the failed attempt has created. ``count`` is the number of files
        that existed before the attempt, and are kept."""
        self._close_file()
        while len(self._files) > count:
            with suppress(OSError):
                self._files.pop().path.unlink()

    def _sync_folder(self) -> None:
        """Sync the folder to the disk if it has new files. Raises OSError."""
        if self._is_new:
            self._is_new = False
            sync_folder(self.folder)

    def _remove_files(self, last: int) -> None:
        """Delete the files whose records have all expired. ``last`` is the position in the log up to which records have
        expired. A damaged file is renamed instead, because it may contain more than could be read."""
        while self._files and 0 <= self._files[0].last <= last:
            if not self._remove(self._files[0]):
                return  # the next call tries again
            del self._files[0]

    @staticmethod
    def _remove(file: LogFile) -> bool:
        """Delete or rename a file. Returns False if it is busy, for example during a backup."""
        if is_busy(file.path):
            return False
        if not file.is_damaged:
            remove_file(file.path)
            return True
        with suppress(FileNotFoundError):
            _log.warning("the damaged file %s was renamed to %s", file.path, set_aside(file.path).name)
        return True

    def note_place(self) -> None:
        """Wake the disk thread, because the position of a named reader has changed and must be saved."""
        self._wake()
