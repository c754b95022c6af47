"""Moves the files that peers delete or replace into the trash of their folder, and removes them when they are old."""

from __future__ import annotations

import errno
import logging
import math
import os
import stat
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from zyre.files.trash import space
from zyre.files.trash.batches import (
    FOLDER_MODES,
    GROUP,
    IN_CONTROL,
    LIST,
    PLAIN,
    Batch,
    TrashedFile,
    TrashedFolder,
    batches_in,
    encode_folder,
    encode_line,
    encode_note,
)
from zyre.services.storage.lived_time import LivedTime
from zyre.support.disk.busy_files import FileBusy, link_file, remove_file, rename_file, rename_to_new, replace_file
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.holes import occupied_bytes
from zyre.support.disk.modes import encode_modes, folder_modes
from zyre.support.disk.syncing import sync
from zyre.support.folders.in_use import UseWatch, is_in_use, must_wait
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import OWN

__all__ = ["TrashBin", "place_of_trash"]

#: Seconds for which a file is kept in the trash. They are measured on the trash's own clock (see ``LivedTime``).
_RETENTION_SECONDS: Final = 30 * 86400
#: If less than a tenth of the disk is free, files are kept for only this many seconds.
_SHORT_RETENTION_SECONDS: Final = 7 * 86400
#: A new batch (a subfolder of the trash) is started after this many seconds, or this many files.
_BATCH_SECONDS: Final = 3600
_BATCH_FILES: Final = 10_000
#: The time between two runs of the program counts as at most this many seconds. Otherwise a wrong system clock could
#: make all files look expired, and empty the trash.
_MAX_DOWNTIME_SECONDS: Final = 7 * 86400.0
#: Seconds between two checks for expired files, and minimum seconds between two warnings that the trash is full.
_EXPIRY_CHECK_INTERVAL: Final = 60.0
_WARNING_INTERVAL: Final = 3600.0
#: Seconds for which the modes of a file's parent folders are cached.
_MODES_CACHE_SECONDS: Final = 0.01
#: Within a ``series``, the batch's list is opened again after this many seconds, in case a user has emptied the trash.
_OPEN_LIST_SECONDS: Final = 0.01
#: Bytes that are freed on a full disk, so that a new batch and its list can be created.
_NEW_BATCH_BYTES: Final = 65536
_APPEND: Final = os.O_WRONLY | os.O_APPEND | os.O_CREAT | getattr(os, "O_BINARY", 0)
_FULL: Final = (errno.ENOSPC, getattr(errno, "EDQUOT", errno.ENOSPC))

_log = logging.getLogger("zyre")


def place_of_trash(folder: Path) -> str:
    """Return the relative path of a folder's trash, which depends on whether the folder is shared."""
    return IN_CONTROL if (folder / CONTROL).is_dir() else PLAIN


def _delete_expired(batches: list[Batch], now: float) -> None:
    for batch in batches:
        if batch.began + _BATCH_SECONDS < now - _RETENTION_SECONDS:
            batch.delete()


class TrashBin:
    """Moves files into the trash of ``folder``, which lies at the relative path ``place``. Any thread may use it.

    The trash is created with its first file. With ``loses_nothing``, no file is ever deleted permanently, and a full
    disk raises OSError instead.
    """

    def __init__(self, folder: Path, place: str = PLAIN, *, loses_nothing: bool = False) -> None:
        self._loses_nothing = loses_nothing
        self._folder, self._trash = folder, folder / place
        self._start = len(os.path.join(folder, ""))
        self._guard = threading.RLock()
        self._lived: LivedTime | None = None
        self._batch, self._number, self._batch_ends = "", 0, -math.inf
        self._is_synced = True
        self._is_in_series = False
        self._list: int | None = None
        """The descriptor of the batch's list. It stays open only in a series, or the drive could not be ejected."""
        self._list_expires_at = 0.0
        self._last_modes = "", "", -math.inf
        self._size: int | None = None
        """An upper bound for the bytes in the trash, or None. The trash is measured only when the disk is
        nearly full.
        """
        self._check_at = self._count_at = self._warn_at = -math.inf

    @contextmanager
    def series(self) -> Iterator[None]:
        """A context manager around many changes in quick succession. It saves opening the batch's list for each."""
        self._is_in_series = True
        try:
            yield
        finally:
            with self._guard:
                self._is_in_series = False
                self._close_list()

    def delete(self, file: str | Path, by: str = "", about: os.stat_result | None = None, group: str = "") -> None:
        """Move a file into the trash, if it exists. Raises FileBusy if a program uses it, and OSError.

        ``by`` names the computer that has deleted it. ``about`` is its stat result, if the caller has just got one.
        Files with the same ``group`` are restored together.
        """
        with self._guard:
            if (about := about or _stat_of_regular(file)) is None:
                remove_file(file)
                return
            with UseWatch(file, about) as watch:
                if not (kept := self._take(os.fspath(file), "deleted", by, about, group)):
                    remove_file(file)
                elif watch.was_used(kept) and _put_back(rename_to_new, kept, file):
                    raise must_wait(file)

    @contextmanager
    def replacing(self, file: str | Path, by: str = "") -> Iterator[None]:
        """A context manager around the replacement of a file, which keeps the old version in the trash. Raises
        FileBusy if a program uses the file, and OSError.

        If the disk has hard links, the old version is linked instead of moved, so the path exists at all times.
        """
        with self._guard:
            if (about := _stat_of_regular(file)) is None:
                yield
                return
            with UseWatch(file, about) as watch:
                kept = self._take(os.fspath(file), "replaced", by, about)
                try:
                    yield
                except OSError:
                    with suppress(OSError):
                        if kept and not os.path.lexists(file):
                            rename_file(kept, file)
                        elif kept and os.path.samefile(kept, file):
                            remove_file(kept)
                    raise
                if kept and watch.was_used(kept) and not is_in_use(file) and _put_back(replace_file, kept, file):
                    raise must_wait(file)

    def adopt(self, file: Path, path: str, kind: str, by: str, group: str) -> None:
        """Move a file into the trash as a version of another ``path`` in the folder. Raises OSError."""
        with self._guard:
            self._store(os.fspath(file), kind, by, file.lstat(), group, path)
            remove_file(file)  # a replaced file was only linked

    def note_rename(self, file: str, about: os.stat_result) -> None:
        """Record the old name of a file that is about to be renamed, as a hard link in the trash. Nothing is recorded
        if the disk has no hard links.

        Raises FileBusy if a program has the file open. The caller must then not rename it, but may move it to the
        trash.
        """
        try:
            with self._guard:
                self._store(file, "renamed", "", about)
        except FileBusy:
            raise
        except OSError:
            # Ignore other errors. A restore then cannot bring the old name back, but the content stays in the folder.
            pass

    def note_folder(self, folder: str) -> None:
        """Record the name of a folder that is about to be deleted. If the disk is full, the name is not recorded."""
        path = folder[self._start :].replace(os.sep, "/")
        with self._guard, suppress(OSError):
            line = encode_folder(TrashedFolder(path, time.time(), self._modes_along(path)))
            self._append(self._open_list(), line)

    def _take(self, file: str, kind: str, by: str, about: os.stat_result, group: str = "") -> str:
        """Put a regular file into the trash, and return its path there. The result is empty if the disk is full even
        after an eviction.
        """
        for is_last in (False, True):
            try:
                return self._store(file, kind, by, about, group)
            except OSError as error:
                if error.errno not in _FULL or self._loses_nothing:
                    raise
                # If the file is on another disk than the trash, deleting it would free no space on the full disk. So
                # fail, instead of deleting it without a copy.
                if about.st_dev != self._folder.stat().st_dev:
                    raise
                if is_last:
                    self._warn(file[self._start :], 1)
                else:
                    self.make_room(_NEW_BATCH_BYTES, is_full=True)
        return ""

    def _store(self, file: str, kind: str, by: str, about: os.stat_result, group: str = "", path: str = "") -> str:
        path = path or file[self._start :].replace(os.sep, "/")
        # record the modes of the parent folders, in case a restore must recreate them
        modes = self._modes_along(folder) if (folder := path.rpartition("/")[0]) else None
        lines = self._open_list()
        self._number += 1
        line = encode_line(self._number, path, time.time(), kind, by, about)
        if group:
            line += encode_note(self._number, GROUP, group)
        self._append(lines, line if modes is None else line + encode_note(self._number, FOLDER_MODES, modes))
        kept = f"{self._batch}{os.sep}{OWN}{self._number}"
        if kind == "renamed":
            link_file(file, kept)
            return kept
        if kind == "deleted" or not _link(file, kept):
            _move(file, kept, may_stay=kind == "replaced")
        if self._size is not None:
            self._size += space.size_on_disk(about.st_size)
        return kept

    def _modes_along(self, folder: str) -> str:
        """Return the encoded modes of the folders in a path. The last result is cached briefly, because the files of
        one folder are usually deleted one after the other.
        """
        last_folder, modes, valid_until = self._last_modes
        if folder != last_folder or time.monotonic() >= valid_until:
            modes = encode_modes(folder_modes(self._folder, folder.split("/")))
            self._last_modes = folder, modes, time.monotonic() + _MODES_CACHE_SECONDS
        return modes

    def _append(self, lines: int, line: bytes) -> None:
        self._is_synced = False
        try:
            if os.write(lines, line) != len(line):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        finally:
            if not self._is_in_series:
                self._close_list()

    def _open_list(self) -> int:
        if self._list is None or self._number >= _BATCH_FILES or time.monotonic() >= self._list_expires_at:
            self._close_list()
            self._list, self._list_expires_at = self._open_current_list(), time.monotonic() + _OPEN_LIST_SECONDS
        return self._list

    def _close_list(self) -> None:
        if self._list is not None:
            lines, self._list = self._list, None
            os.close(lines)

    def _open_current_list(self) -> int:
        if self._number < _BATCH_FILES and time.monotonic() < self._batch_ends:
            with suppress(FileNotFoundError):  # a person has emptied the trash
                return os.open(f"{self._batch}{os.sep}{LIST}", _APPEND, 0o600)
        self._sync_list()
        self._trash.mkdir(exist_ok=True)  # don't create parents: if they are missing, the drive is unplugged
        batch = self._trash / f"{self._now():.0f}-{os.urandom(4).hex()}"
        batch.mkdir(mode=0o700)  # the files may come from private folders
        self._batch, self._number, self._batch_ends = str(batch), 0, time.monotonic() + _BATCH_SECONDS
        return os.open(batch / LIST, _APPEND, 0o600)

    def _sync_list(self) -> None:
        if not self._is_synced:
            self._is_synced = True
            with suppress(OSError), open(os.path.join(self._batch, LIST), "r+b") as lines:
                sync(lines.fileno())

    def _now(self) -> float:
        if self._lived is None:
            self._lived = LivedTime(self._trash / f"{OWN}time", time.monotonic)
            self._lived.load(_MAX_DOWNTIME_SECONDS)
            self._lived.at_least(max((batch.began for batch in batches_in(self._trash)), default=0))
        self._lived.save()
        return self._lived.now()

    def sync_and_evict(self) -> None:
        """Sync the batch's list to the disk, and evict files that are expired or exceed the limits.

        Call this after a series of changes, and about once a minute.
        """
        with self._guard:
            has_grown = not self._is_synced
            self._sync_list()
            if self._loses_nothing:
                return
            if has_grown:
                self._count_at = -math.inf
                self.make_room(0)
            if time.monotonic() >= self._check_at:
                self._check_at = time.monotonic() + _EXPIRY_CHECK_INTERVAL
                if batches := batches_in(self._trash):
                    self._expire(batches)

    def expire(self) -> None:
        """Evict only the files that are expired, even with ``loses_nothing``."""
        with self._guard:
            if batches := batches_in(self._trash):
                _delete_expired(batches, self._now())

    def _expire(self, batches: list[Batch]) -> None:
        _delete_expired(batches, now := self._now())
        if time.monotonic() >= self._count_at:
            self._size, self._count_at = None, time.monotonic() + _BATCH_SECONDS
            with suppress(OSError):
                self._limit_count(batches)
                self._thin_out(
                    {one.folder for one in batches if one.began + _BATCH_SECONDS < now - _SHORT_RETENTION_SECONDS}
                )
        self.make_room(0)

    def _limit_count(self, batches: list[Batch]) -> None:
        """If the trash has too many files, evict intermediate versions first, and then the smallest files. That way, a
        flood of tiny files does not push out the user's photos.
        """
        if count := space.excess_files(sum(len(batch.names()) for batch in batches), self._trash):
            files, between = self._read()
            self._destroy(sorted(files, key=lambda file: (file not in between, file.size))[:count])

    def _thin_out(self, old_batches: set[Path]) -> None:
        """If less than a tenth of the disk is free, evict intermediate versions, and then the files of
        ``old_batches``.
        """
        disk = disk_space(self._trash)
        if disk is not None and disk.free < (wanted := space.WANTED_FREE_FRACTION * disk.total):
            self._shrink(disk.free, wanted, old_batches)

    def make_room(self, size: int, *, is_full: bool = False) -> None:
        """Evict files from the trash if the disk would be too full after ``size`` more bytes.

        ``is_full`` says that a write has just failed for lack of space. If the drive does not report its free space,
        files are evicted only in that case.
        """
        with self._guard, suppress(OSError):  # there is no trash, or its drive is gone
            if (disk := disk_space(self._trash)) is not None:
                free, wanted = disk.free - size, space.reserve(disk.total)
            elif is_full:
                free, wanted = -size, 0.0
            else:
                return
            if free < wanted and (self._size is None or space.excess(self._size, free, wanted)):
                self._shrink(free, wanted, {batch.folder for batch in batches_in(self._trash)})

    def _read(self) -> tuple[list[TrashedFile], set[TrashedFile]]:
        """Return all files in the trash, and the intermediate versions among them (see
        ``space.intermediate_versions``).
        """
        history = [pair for batch in batches_in(self._trash) for pair in batch.read()]
        return [file for file, is_here in history if is_here], space.intermediate_versions(history)

    def _shrink(self, free: int, wanted: float, batches: set[Path]) -> None:
        """Evict files until ``wanted`` bytes are free, within the limits of ``space.excess``.

        Intermediate versions go first, so that a file that changes all the time does not push out other files. The
        oldest files of ``batches`` follow.
        """
        files, between = self._read()
        sizes = {}
        for file in files:
            with suppress(FileNotFoundError):  # a restore has just moved the file out of the trash
                about = file.content.lstat()
                # The entry for a rename is a hard link. Evicting it frees no space while the file has another name.
                if file.kind != "renamed" or about.st_nlink == 1:
                    sizes[file] = occupied_bytes(about)
        self._size = sum(map(space.size_on_disk, sizes.values()))
        spare = [file for file in sizes if file in between or file.content.parent in batches]
        spare.sort(key=lambda file: file not in between)
        without_holes = (file._replace(size=sizes[file]) for file in spare)
        self._destroy(space.fewest_for(space.excess(self._size, free, wanted), without_holes))

    def _destroy(self, files: Iterable[TrashedFile]) -> None:
        lost = []
        for file in files:
            with suppress(FileBusy):
                remove_file(file.content)
                lost.append(file.path)
        if lost:
            # Measure the size of the trash again next time, instead of subtracting. An evicted file may have had a
            # second hard link in the trash, from a rename, which still takes up its space.
            self._size = None
            self._warn(lost[0], len(lost))

    def _warn(self, example: str, lost: int) -> None:
        if time.monotonic() >= self._warn_at:
            self._warn_at = time.monotonic() + _WARNING_INTERVAL
            _log.warning(
                "the trash of %s has reached its limit: deleted or replaced files cannot be brought back (%d, such as "
                "%s), and more may follow. Make room on its disk",
                self._folder,
                lost,
                example,
            )


def _stat_of_regular(file: str | Path) -> os.stat_result | None:
    """Return the stat result of a file, or None if it is missing or no regular file."""
    try:
        about = os.lstat(file)
    except FileNotFoundError, NotADirectoryError:
        return None
    return about if stat.S_ISREG(about.st_mode) else None


def _put_back(rename: Callable[[str, str | Path], None], kept: str, file: str | Path) -> bool:
    """Give a file its name back, because a program has opened it just before it went into the trash. Returns False if
    the name is taken, or if the trash is on another disk.
    """
    try:
        rename(kept, file)
    except OSError:
        return False
    return True


def _link(file: str, kept: str) -> bool:
    """Create a hard link to a file. Returns False if the disk has no hard links, or if the file is busy."""
    try:
        link_file(file, kept)
    except OSError:
        return False
    return True


def _move(file: str, kept: str, *, may_stay: bool) -> None:
    """Move ``file`` to the path ``kept`` in the trash.

    If the trash is on another disk, the file is copied, and then deleted unless ``may_stay`` is set.
    """
    try:
        rename_file(file, kept)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        disk = disk_space(os.path.dirname(kept))
        if (
            disk is not None
            and disk.free - occupied_bytes(os.stat(file)) < space.reserve(disk.total) + _NEW_BATCH_BYTES
        ):
            raise OSError(errno.EXDEV, "the trash is on another disk, which has no room for the old file") from None
        draft = f"{kept}.new"
        try:
            copy_file(file, draft)
            rename_file(draft, kept)
            if not may_stay:
                remove_file(file)
        except OSError:
            remove_file(draft)
            remove_file(kept)
            raise
