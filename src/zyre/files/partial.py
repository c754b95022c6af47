"""Writes a large file that is being received, so that the transfer can resume after a crash.

Until the file is complete, it has a hidden name in its final folder, derived from the name, size and time of the
original. A journal beside it, with the ending ``.json``, lists the pieces that were written.

A resumed transfer does not trust those pieces: the disk may have corrupted or lost them, or the original may have
changed without a change of size or time. Each piece counts only after its checksum was compared with the sender's.

If two programs receive the same file into one folder, the second waits for the first, and takes over if the first ends
early. The result is one copy, and both programs report ``done``.
"""

from __future__ import annotations

import errno
import json
import os
import threading
import time
from contextlib import suppress
from io import FileIO
from pathlib import Path
from typing import Final

from zyre.files.landing import hidden_name, set_time, take_name
from zyre.files.outside_changes import WriteDetector
from zyre.files.pieces import PIECE, Pieces, is_zeros
from zyre.files.wire import Entry
from zyre.process.forks import abandon_in_child
from zyre.support.disk.busy_files import is_busy, remove_file, replace_file
from zyre.support.disk.file_attributes import if_supported
from zyre.support.disk.filelock import lock, unlock
from zyre.support.disk.holes import occupied_bytes, write_at, write_sparse
from zyre.support.disk.modes import NO_LIMIT, file_mode, narrow
from zyre.support.disk.syncing import sync
from zyre.support.disk.user_files import UserFile

__all__ = ["PartialFile", "is_in_use", "open_part", "read_piece", "remove_forgotten", "write_at"]

#: Version of the journal's format.
_VERSION: Final = 2
#: The file is synced after this many bytes, or after this many seconds. Data that arrived after the last sync may have
#: to be fetched again after a crash.
_UNSYNCED_BYTES: Final = 64 << 20
_UNSYNCED_SECONDS: Final = 1.0
#: The journal (the list of received pieces) is written after this many received bytes, even without a sync. If the
#: program is killed, at most this many bytes are received again.
_MAX_UNJOURNALED_BYTES: Final = 8 << 20
#: The journal lists ranges of pieces, so it grows long if pieces arrive out of order. A long journal is written less
#: often: whenever it grows by this many ranges, the interval between two writes grows by ``_MAX_UNJOURNALED_BYTES``.
_RANGES_PER_JOURNAL_STEP: Final = 100
#: Partly received files are deleted after this many days without new data. The computer's clock can be wrong by years,
#: so their age is not used: only days on which another transfer to the folder has ended are counted.
_MAX_IDLE_DAYS: Final = 30
_OCCUPIED: Final = "another program receives it into the same folder"


class PartialFile:
    """A file that is being received. Its pieces may arrive in any order, in several threads."""

    def __init__(self, path: Path, entry: Entry) -> None:
        self.path, self.entry = path, entry
        self.part = path.with_name(hidden_name(entry))
        self._journal = self.part.with_suffix(".json")
        self.former = ""
        """The hidden name of an older copy that this transfer has written to ``path``; see ``take_name``."""
        self.inbox: Path | None = None
        self._guard = threading.Lock()
        self._syncing = threading.Lock()
        path.parent.mkdir(parents=True, exist_ok=True)
        if is_busy(self.part):
            raise OSError(errno.EBUSY, _OCCUPIED)
        self._drop_second_name()
        try:
            self._file = open_part(self.part, entry.mode)
        except PermissionError:
            # The partial file belongs to another user, for example after a transfer with sudo. Replace it by a new one.
            self.part.unlink()
            self._file = open_part(self.part, entry.mode)
        abandon_in_child(self)
        self._require_alone()
        self.pieces = Pieces(entry.size)
        """The pieces that have arrived, or that equal the original."""
        about = os.fstat(self._file.fileno())
        self._is_new = not about.st_size
        self._written = Pieces(entry.size, () if self._is_new else self._read_journal())
        """The pieces on the disk, including those of an earlier transfer that were not compared yet."""
        self._unsynced = 0
        self._synced_at = time.monotonic()
        self._journaled_ranges = 0
        self._unjournaled = 0
        try:
            # The partial file is left from an earlier transfer, and the original's permissions have been restricted
            # since.
            if about.st_mode & 0o077 & ~entry.mode:
                narrow(self.part, entry.mode)
            # Give the file its full size now, as a sparse file. Not on Windows, which would really write the zeros,
            # before we have checked that the disk has room for them.
            if os.name != "nt":
                self._file.truncate(entry.size)
        except OSError:  # for example, FAT allows no files of 4 GiB or more
            self._file.close()
            self.part.unlink()
            raise
        self._write_detector = WriteDetector(self._file)

    def _drop_second_name(self) -> None:
        """Delete the hidden file if it is a hard link to a complete file.

        A file gets its final name by a link, after which the hidden name is deleted. If the program crashed between
        those two steps, writing to the hidden file now would modify the complete file.
        """
        with suppress(FileNotFoundError):
            if self.part.stat().st_nlink > 1:
                self.part.unlink()

    def abandon(self) -> None:
        """Close the file in a forked child process, which would otherwise keep holding the lock."""
        self._file.close()

    def _require_alone(self) -> None:
        """Lock the file. Raises OSError if another program is receiving the same file into this folder, because the two
        would overwrite each other's data.
        """
        # Windows needs no lock: ``is_busy`` detects an open file, and a lock would block our own reading threads.
        if os.name == "nt":
            return
        try:
            lock(self._file.fileno())
            is_alone = os.path.samestat(os.fstat(self._file.fileno()), self.part.stat())
        except BlockingIOError, FileNotFoundError:  # another program has locked it, or has completed it
            is_alone = False
        except OSError:  # some network drives have no locks
            return
        if not is_alone:
            self._file.close()
            raise OSError(errno.EBUSY, _OCCUPIED)

    def _read_journal(self) -> list[tuple[int, int]]:
        """Return the pieces that an earlier transfer may have left on the disk, as ranges."""
        try:
            journal = json.loads(self._journal.read_text())
            ranges = [(int(begin), int(end)) for begin, end in journal["written"]]
            if all(0 <= begin < end for begin, end in ranges):
                return ranges
        except OSError, ValueError, KeyError, TypeError, RecursionError:
            pass
        # The journal is missing, damaged, or in the old format 1. Any piece may then be on the disk, so all must be
        # compared with the original.
        return [(0, self.pieces.count)]

    def has_kept(self, number: int) -> bool:
        """Whether an earlier transfer may have left a piece, which was not compared with the original yet."""
        return number in self._written and number not in self.pieces

    def kept(self, number: int) -> bytes:
        """Return the data that an earlier transfer has left for a piece. The result is empty if there are none, or only
        zeros.
        """
        if not self.has_kept(number):
            return b""
        try:
            data = self._read(number)
        except OSError:  # the disk is damaged: the piece is written again
            return b""
        return b"" if is_zeros(data) else data

    def confirm(self, number: int) -> None:
        """Count a piece as received, after the caller has verified the data that ``kept`` returned for it."""
        with self._guard:
            self.pieces.add(number)

    def write(self, number: int, data: bytes | memoryview) -> None:
        """Write a piece to the disk. After an OSError, the piece still counts as missing."""
        # Skip pieces of zeros, so that a sparse file stays sparse. They must be written only if an earlier transfer has
        # left other data in their place.
        has_old_data = self._has_old_data(number)
        if has_old_data or not is_zeros(data):
            with self._write_detector.writing():
                (write_at if has_old_data else write_sparse)(self._file, number * PIECE, data)
        with self._guard:
            self._written.add(number)
            added = len(data) if self.pieces.add(number) else 0
            self._unsynced += added
            self._unjournaled += added
            is_unnoted = self._unjournaled >= _MAX_UNJOURNALED_BYTES * (
                1 + self._journaled_ranges // _RANGES_PER_JOURNAL_STEP
            )
            late = time.monotonic() - self._synced_at > _UNSYNCED_SECONDS
            due = self._unsynced >= _UNSYNCED_BYTES or (self._unsynced and late)
        # if another thread is syncing, don't wait for it
        if (due or is_unnoted) and self._syncing.acquire(blocking=False):
            try:
                self._sync() if due else self._save_journal()
            finally:
                self._syncing.release()

    def _has_old_data(self, number: int) -> bool:
        try:
            return not (self._is_new or is_zeros(self._read(number)))
        except OSError:
            return True

    @property
    def is_whole(self) -> bool:
        return not self.pieces.left

    @property
    def stored(self) -> int:
        """Total size in bytes of the pieces on the disk."""
        return self._written.bytes

    @property
    def occupied(self) -> int:
        """Bytes that the file already occupies on the disk.

        After a crash, this includes pieces that were written, but not yet listed in the journal.
        """
        return max(self.stored, min(self.entry.size, occupied_bytes(os.fstat(self._file.fileno()))))

    def read(self, number: int) -> bytes:
        """Return a piece for another receiver. Raises LookupError if the piece has not arrived."""
        with self._guard:
            if number not in self.pieces:
                raise LookupError("this piece has not arrived yet")
        if hasattr(os, "pread"):
            # This read fails if the file was completed and closed meanwhile. It is then opened by its name below.
            with suppress(OSError, ValueError):
                return self._read(number)
        length = self.pieces.length(number)
        # Try the hidden name before the final one. In the other order, we would miss a file that gets its final name
        # between the two attempts.
        for path in (self.part, self.path):
            with suppress(FileNotFoundError):
                return read_piece(path, number, length).ljust(length, b"\0")
        raise LookupError("the file is no longer here")

    def _read(self, number: int) -> bytes:
        length = self.pieces.length(number)
        if hasattr(os, "pread"):
            return os.pread(self._file.fileno(), length, number * PIECE)
        # On Windows, the file isn't preallocated, and may end before the piece does. The missing bytes are zeros.
        return read_piece(self.part, number, length).ljust(length, b"\0")

    def _sync(self) -> None:
        with self._guard:
            unsynced = self._unsynced
        sync(self._file.fileno())
        self._save_journal()
        with self._guard:
            self._unsynced -= unsynced
            self._synced_at = time.monotonic()

    def _save_journal(self) -> None:
        """Write the journal, which lists all written pieces."""
        with self._guard:
            written, self._unjournaled = self._written.ranges(), 0
            self._journaled_ranges = len(written)
        fields = {"version": _VERSION, "written": written, "name": self.entry.name}
        with suppress(OSError):  # without a journal, the next transfer compares all pieces
            _write_journal(self._journal, fields)

    def close(self) -> None:
        """Stop writing. The received pieces stay on the disk for a later transfer."""
        with self._syncing:
            if not self._file.closed:
                try:
                    self._sync()
                finally:
                    with suppress(OSError):  # unlock explicitly, because a forked process may still have the file open
                        unlock(self._file.fileno())
                    self._file.close()

    def discard(self) -> None:
        """Delete the received pieces of an incomplete file, because the sender has deleted it."""
        remove_file(self.part)
        remove_file(self._journal)

    def leave_to(self, entry: Entry) -> None:
        """Rename the partial file for a new version of the original, described by ``entry``, so that pieces that have
        not changed need not be fetched again. Raises OSError.
        """
        part = self.path.with_name(hidden_name(entry))
        with suppress(FileNotFoundError):
            replace_file(self.part, part)
            replace_file(self._journal, part.with_suffix(".json"))

    def complete(self) -> Path:
        """Give the complete file its final name; see ``take_name``. Returns the new path. Raises OSError. Raises
        Disturbed if another program has changed the file: its pieces must be compared again."""
        with self._syncing:
            if not self._file.closed:
                if os.name == "nt":
                    self._file.truncate(self.entry.size)
                sync(self._file.fileno())
                self._write_detector.check()
            if os.name == "nt":  # an open file cannot be renamed there
                self._file.close()
            self.path = _land(self.part, self.path, self.entry, self.former, self.inbox)
            # Close the file only after the rename. Closing releases its lock, and another program that receives the
            # same file could then truncate it.
            self._file.close()
        remove_file(self._journal)
        return self.path


def open_part(part: Path, limit: int = NO_LIMIT) -> FileIO:
    """Open a partial file for reading and writing. If it is missing, create it with no permissions beyond ``limit``."""
    flags = os.O_RDWR | os.O_CREAT | getattr(os, "O_BINARY", 0)
    return open(part, "r+b", buffering=0, opener=lambda name, _: os.open(name, flags, file_mode(limit)))


def is_in_use(path: Path, entry: Entry) -> bool:
    """Whether another program is receiving this file into the same folder, and has locked its partial file."""
    return _is_locked(path.with_name(hidden_name(entry)))


def _is_locked(path: Path) -> bool:
    if os.name == "nt":
        return is_busy(path)
    try:
        with open(path, "r+b") as part:
            lock(part.fileno())
    except BlockingIOError:
        return True
    except OSError:  # the other program has completed the file
        pass
    return False


def remove_forgotten(folder: str) -> None:
    """Delete the partly received files in a folder that have got no new data for 30 days.

    Call this after each transfer. It adds the current date to the journal of each partial file, and deletes the file
    when more than 30 dates are listed. New data clear the list.
    """
    today = time.strftime("%Y-%m-%d")
    for part in Path(folder).glob(".zyre-*.part"):
        journal = part.with_suffix(".json")
        with suppress(OSError):
            if _is_locked(part):
                continue
            try:
                fields = dict(json.loads(journal.read_text()))
                days = set(map(str, fields.get("unused", ())))
            except OSError, ValueError, TypeError, RecursionError:
                fields, days = {}, set()
            if len(days | {today}) > _MAX_IDLE_DAYS:
                part.unlink()
                journal.unlink(missing_ok=True)
            elif today not in days:
                _write_journal(journal, fields | {"unused": sorted(days | {today})})


def _write_journal(journal: Path, fields: dict[str, object]) -> None:
    fresh = journal.with_suffix(".new")
    fresh.write_text(json.dumps(fields))
    replace_file(fresh, journal)


def _land(part: Path, path: Path, entry: Entry, former: str, inbox: Path | None) -> Path:
    """Set time and permissions of a complete file, and rename it from its hidden name ``part`` to ``path``; see
    ``take_name``. Returns the new path. Raises OSError."""
    with suppress(FileNotFoundError):  # if another program has just completed the file, ``take_name`` finds it
        if entry.executable:
            with if_supported():
                mode = part.stat().st_mode
                part.chmod(mode | (mode & 0o444) >> 2 & file_mode(entry.mode, executable=True))
        set_time(part, entry.mtime_ns)
    return Path(take_name(str(part), str(path), entry, former, inbox))


def read_piece(path: str | Path, number: int, length: int) -> bytes:
    """Return a piece of the file at ``path``. Raises OSError."""
    with UserFile(path) as file:
        file.seek(number * PIECE)
        return file.read(length)
