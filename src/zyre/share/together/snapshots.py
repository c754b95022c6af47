"""Snapshots: consistent copies of files, which peers can fetch while the originals keep changing.

A file is copied, and then compared with the copy in a second pass. If both agree, the file had this content at the
moment between the two passes. No lock is taken, so the program that writes the file is not disturbed.
"""

from __future__ import annotations

import errno
import os
import shutil
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from io import FileIO
from itertools import count
from pathlib import Path
from typing import Final

from zyre.share.changed_files import FileStat
from zyre.share.programs import sqlite
from zyre.share.versions import Present
from zyre.share.wire import PIECE, digest_of, piece_digest
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.holes import occupied_bytes, write_sparse
from zyre.support.disk.user_files import UserFile
from zyre.support.folders.changes import Changed, file_state, stat_by_name, state_of

__all__ = ["ONLY_IN_SNAPSHOT", "Snapshot", "Snapshots"]

#: A special fingerprint, which says that the shared content exists only in a snapshot, and the file itself may differ.
#: No real file has this fingerprint.
ONLY_IN_SNAPSHOT: Final = -1
#: Bytes that a snapshot leaves free on the disk, because the program that writes the original needs space, too.
_RESERVED_BYTES: Final = 64 << 20
#: Seconds between copying an ordinary file and verifying the copy. If a program is in the middle of rewriting the file,
#: this gives it time for its next write, which reveals that the copy is incomplete.
_VERIFY_DELAY: Final = 0.005


@dataclass
class Snapshot:
    content: Path
    states: tuple[object, ...] | None
    """For a database that was not being written: the states of its main file and journals when the snapshot
    was taken.
    """
    read_at: float = float("-inf")
    """The last time at which a peer has fetched a part."""


def _states_of(database: str) -> tuple[object, ...]:
    return tuple(file_state(database + suffix) for suffix in ("", *sqlite.JOURNALS))


class _Copy:
    """Copies an open file up to its current size. Raises Changed, OSError."""

    def __init__(self, source: UserFile, target: str, is_stopped: Callable[[], bool]) -> None:
        self._source, self._target, self._is_stopped = source, target, is_stopped
        # Scans compare this state with ``os.stat``, which differs from ``os.fstat`` on Windows.
        self.about = stat_by_name(source.name, os.fstat(source.fileno()))
        with FileIO(target, "w") as copy:
            for offset in self._offsets():
                write_sparse(copy, offset, self._read(offset))
            copy.truncate(self.about.st_size)

    def _offsets(self) -> range:
        return range(0, self.about.st_size or 1, PIECE)

    def _read(self, offset: int) -> bytes:
        length = min(PIECE, self.about.st_size - offset)
        self._source.seek(offset)
        data = self._source.read(length)
        if len(data) < length or self._is_stopped():
            raise Changed
        return data

    def verify(self) -> None:
        """Raise Changed unless the original still begins with the content of the copy."""
        with open(self._target, "rb") as copy:
            if any(self._read(offset) != copy.read(PIECE) for offset in self._offsets()):
                raise Changed

    def require_unwritten(self, *, may_grow: bool) -> None:
        """Raise Changed if the original was modified since the copy began. With ``may_grow``, a file that has become
        longer is accepted.
        """
        size, mtime_ns, _ = state_of(os.fstat(self._source.fileno()))
        has_grown = 0 < self.about.st_size < size
        if (size, mtime_ns) != state_of(self.about)[:2] and not (may_grow and has_grown):
            raise Changed


class Snapshots:
    """The snapshots of one shared folder. They lie in ``folder``, and do not outlive the program."""

    def __init__(
        self, folder: Path, file_stat: Callable[[os.stat_result], FileStat], is_stopped: Callable[[], bool]
    ) -> None:
        self._folder, self._file_stat, self._is_stopped = folder, file_stat, is_stopped
        self._taken: dict[tuple[str, Present], Snapshot] = {}
        self._numbers = count()

    def get(self, path: str, file: Present | None) -> Snapshot | None:
        """Return the snapshot of the file ``path`` in the state ``file``, or None if there is no such snapshot."""
        return self._taken.get((path, file)) if self._taken and file is not None else None

    def is_current(self, path: str, file: Present | None, source: str) -> bool:
        """Whether the database at ``source`` and its journals are unchanged since the snapshot in the state ``file``
        was taken.

        False if there is no such snapshot.
        """
        snapshot = self.get(path, file)
        return snapshot is not None and snapshot.states == _states_of(source)

    def take(self, path: str, source: str, *, is_at_rest: bool) -> Present:
        """Copy the file ``source``, and return the state of the copy. Raises Changed, OSError."""
        self._require_free_space(os.stat(source))
        with suppress(FileExistsError):
            self._folder.mkdir(mode=0o700)  # the files may come from private folders
        target, states = str(self._folder / str(next(self._numbers))), _states_of(source)
        try:
            file, has_journal = self._copy(source, target)
        except BaseException:
            remove_file(target)
            raise
        finally:
            for suffix in sqlite.SIDECARS:
                remove_file(target + suffix)
        # Mark the content as existing only in the snapshot if the original may differ from it. That is so if a journal
        # was merged into the copy, or if the file is still being written: a write within the same clock tick would not
        # change the file's fingerprint, and the next scan would miss it.
        if has_journal or not is_at_rest:
            file = file._replace(fingerprint=ONLY_IN_SNAPSHOT)
        self._discard((path, file))
        self._taken[path, file] = Snapshot(Path(target), states if has_journal and is_at_rest else None)
        return file

    def _require_free_space(self, about: os.stat_result) -> None:
        disk = disk_space(self._folder.parent)
        if disk is not None and disk.free < occupied_bytes(about) + min(_RESERVED_BYTES, disk.total // 10):
            raise OSError(errno.ENOSPC, "the disk has no room for a copy of it")

    def _copy(self, source: str, target: str) -> tuple[Present, bool]:
        """Copy a file to ``target``, and verify the copy.

        The journals of a database are merged into the copy. Returns the state of the copy, and whether a journal was
        merged.
        """
        is_database = sqlite.is_database(source)
        with ExitStack() as files:
            main, journals = _Copy(files.enter_context(UserFile(source)), target, self._is_stopped), []
            # Journals may grow during the copy. SQLite only appends to a journal until it starts a new one, and ignores
            # an incomplete last entry by its checksum.
            for suffix in sqlite.JOURNALS if is_database else ():
                with suppress(FileNotFoundError):
                    journals.append(
                        _Copy(files.enter_context(UserFile(source + suffix)), target + suffix, lambda: False)
                    )
            if not is_database:
                time.sleep(_VERIFY_DELAY)
            main.require_unwritten(may_grow=not is_database)
            for copy in (*journals, main):
                copy.verify()
        if journals := [journal for journal in journals if journal.about.st_size]:
            sqlite.merge_journals(target)
        with open(target, "rb") as whole:  # hashing is slow, so it comes after the two passes
            digest = digest_of([*map(piece_digest, iter(lambda: whole.read(PIECE), b""))] or [piece_digest(b"")])
            size = whole.tell()
        mtime_ns = max(state_of(copy.about)[1] for copy in (main, *journals))
        return Present(digest, *self._file_stat(main.about)._replace(size=size, mtime_ns=mtime_ns)), bool(journals)

    def prune(self, present: Mapping[str, Present], is_restless: Callable[[str], bool]) -> None:
        """Delete the snapshots that are no longer needed: the file has a newer version, or it has stopped changing and
        peers can read the same content from the file itself.
        """
        for path, file in list(self._taken):
            if present.get(path) != file or not (file.fingerprint == ONLY_IN_SNAPSHOT or is_restless(path)):
                self._discard((path, file))

    def _discard(self, key: tuple[str, Present]) -> None:
        if (snapshot := self._taken.pop(key, None)) is not None:
            # On Windows, this fails while a peer is reading from the snapshot. ``clear`` then deletes it later.
            with suppress(OSError):
                remove_file(snapshot.content)

    def clear(self) -> None:
        """Delete all snapshots, also those of an earlier run."""
        self._taken.clear()
        shutil.rmtree(self._folder, ignore_errors=True)
