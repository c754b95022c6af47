"""Writes small received files, and renames complete files from their hidden temporary names to their final ones.

A file therefore appears under its final name only when it is complete. An existing file is not overwritten, unless the
same transfer has written it and the sender has changed the original since.
"""

from __future__ import annotations

import errno
import os
import secrets
import stat
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.files.names import numbered, similar_names
from zyre.files.trash.trash_bin import TrashBin
from zyre.files.wire import Entry
from zyre.support.disk.busy_files import FileBusy, hard_link, remove_file, rename_to_new, replace_file
from zyre.support.disk.modes import NO_LIMIT, file_mode, narrow_to_replaced
from zyre.support.disk.syncing import fsync, sync, sync_folder
from zyre.support.disk.user_files import have_same_content
from zyre.support.folders.in_use import is_in_use
from zyre.support.system.dates import set_file_time
from zyre.support.system.wide_hash import wide_hash

__all__ = ["Landing", "hidden_name", "is_here", "set_time", "sync_disk", "take_name", "write_small"]

#: Seconds between two syncs of the disk. After a crash, small files that have arrived since the last sync may have to
#: be fetched again.
_UNSYNCED_SECONDS: Final = 1.0
#: Some file systems round modification times. This is the largest rounding error in nanoseconds, that of FAT.
_MAX_TIME_ROUNDING_NS: Final = 2 * 10**9
#: Windows rounds the times of files down to a multiple of this number of nanoseconds.
_WINDOWS_TICK_NS: Final = 100
#: Number of attempts to give a file its name, if another program replaces the file at the same moment.
_MAX_LINK_ATTEMPTS: Final = 100
_NEW_FILE: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_BINARY", 0)
#: Whether the time of a file can be set through its descriptor. Windows needs the file's name.
_HAS_FUTIME: Final = os.utime in os.supports_fd

#: On a disk without hard links, ``rename_to_new`` reserves the final name with an empty file before it renames. Without
#: this lock, a second thread that receives the same file could see the empty file, take it for a different file, and
#: keep a second copy under a numbered name.
_renaming: Final = threading.Lock()


def is_here(path: str, about: os.stat_result | None, entry: Entry) -> bool:
    """Whether the file at ``path`` has the size and modification time of the original, so that it may have been
    received already. The caller must still compare the content. ``about`` is the file's stat result, or None if it is
    missing.
    """
    if about is None or about.st_size != entry.size:
        return False
    difference = abs(about.st_mtime_ns - entry.mtime_ns)
    return difference < 1000 or (
        difference <= _MAX_TIME_ROUNDING_NS and _time_on_disk(path, entry) == about.st_mtime_ns
    )


def _time_on_disk(path: str, entry: Entry) -> int:
    """Return the original's modification time as this disk would store it, or -1 if that cannot be found out.

    Memory cards and USB drives round times to two seconds, for example. To find out, this sets the time of a temporary
    file, and reads it back.
    """
    probe = f"{os.path.dirname(path)}{os.sep}{hidden_name(entry)}.time"
    try:
        write_small(probe, b"", entry.mtime_ns)
        time_ns = os.stat(probe).st_mtime_ns
        remove_file(probe)
    except OSError:
        return -1
    return time_ns


def hidden_name(entry: Entry) -> str:
    """Return the hidden name for a file that is being received. It depends on name, size and time of the original, so
    another version of the file has another hidden name."""
    return f".zyre-{blake2b(repr(entry[:3]).encode('utf-8', 'surrogatepass'), digest_size=8).hexdigest()}.part"


def take_name(part: str, path: str, entry: Entry | None = None, former: str = "", inbox: Path | None = None) -> str:
    """Rename a complete file from its hidden name ``part`` to ``path``, and return the path that it has got.

    If ``path`` is taken by a file with the same content (``entry`` describes the original), only that file stays. If it
    is taken by a different file, a number is added to the name. If the disk rejects the name, a similar one is used.

    If this transfer has already written an older copy of the file to ``path``, ``former`` is the hidden name that
    this version had. It is replaced and goes into the trash of ``inbox``, unless a user has edited it or a program
    uses it. Raises OSError.
    """
    if former and entry is not None and _is_version(path, former, entry) and not is_in_use(path):
        trash = TrashBin(inbox or Path(path).parent)
        try:
            narrow_to_replaced(part, path)
            with suppress(FileBusy), trash.replacing(path):  # if a program has the old version open, keep both
                replace_file(part, path)
                return path
        finally:
            trash.sync_and_evict()
    try:
        return _take_free_name(part, path, entry)
    except OSError:
        for similar in similar_names(path):
            if os.path.lexists(part):
                with suppress(OSError):
                    return _take_free_name(part, similar, entry)
        raise


def _take_free_name(part: str, path: str, entry: Entry | None) -> str:
    for final in numbered(path):
        try:
            _link(part, final)  # this fails if the name is taken
        except (FileExistsError, FileNotFoundError) as error:
            if not _is_received(part, final, entry):
                if isinstance(error, FileNotFoundError) and not os.path.lexists(final):
                    raise
                continue
        break
    # If the hidden name cannot be deleted now, that is harmless: the file already has its final name, and
    # ``remove_forgotten`` deletes the hidden one later.
    with suppress(FileBusy):
        remove_file(part)
    return final


def _is_version(path: str, former: str, entry: Entry) -> bool:
    """Whether the file at ``path`` is still the unedited version that was received under the hidden name ``former``.

    A hidden name is a hash of name, size and time, so it can be recomputed from the file on the disk.
    """
    try:
        about = os.lstat(path)
    except OSError:
        return False
    times = range(about.st_mtime_ns, about.st_mtime_ns + _WINDOWS_TICK_NS)
    return any(former == hidden_name(entry._replace(size=about.st_size, mtime_ns=time_ns)) for time_ns in times)


def _link(part: str, final: str) -> None:
    """Give the file ``part`` the name ``final``. Raises FileExistsError if that name is taken.

    FileNotFoundError can mean that another program is replacing ``part`` at this moment, so the call is retried. The
    number of attempts is limited, because some disks raise the same error for a name that they do not allow.
    """
    for _ in range(_MAX_LINK_ATTEMPTS):
        try:
            return _link_or_rename(part, final)
        except FileNotFoundError:
            if not (os.path.lexists(part) and os.path.isdir(os.path.dirname(final))):
                raise
    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), final)


def _link_or_rename(part: str, final: str) -> None:
    # Prefer a hard link, which never overwrites a file. On Windows, rename instead: there, the old name could not be
    # deleted after linking while a program has the file open.
    if os.name != "nt":
        try:
            return hard_link(part, final)
        except FileExistsError, FileNotFoundError:
            raise
        except OSError:
            # This system or disk has no hard links, like Android or FAT, so fall back to renaming.
            pass
    with _renaming:
        return rename_to_new(part, final)


def _is_received(part: str, path: str, entry: Entry | None) -> bool:
    """Whether the existing file at ``path`` has the same content as the newly received file ``part``.

    Modification times are not compared, because some disks do not store them.
    """
    try:
        about = os.lstat(path)
        if entry is None or about.st_size != entry.size or not stat.S_ISREG(about.st_mode):
            return False
        # If ``part`` is gone, another program has received the same file and has just renamed it. We can then compare
        # only size and time.
        if not os.path.lexists(part):
            return is_here(path, about, entry)
        return have_same_content(part, path)
    except OSError:
        return False


def _raise(entry: Entry, error: OSError) -> None:
    raise error


class Landing:
    """Writes small received files in batches.

    A file must be on the disk before it gets its final name, but an fsync for each file would take most of the
    transfer's time. So files are written under hidden names, the disk is synced once, and then all of them are renamed.
    """

    def __init__(
        self, folder: Path, landed: dict[str, str], refused: Callable[[Entry, OSError], object] = _raise
    ) -> None:
        self._folder = folder
        self._landed = landed
        """The caller's table of complete files. This class adds the final path of each file, with its former hidden
        name.
        """
        self._refused = refused
        """Called if a file cannot be written. If it returns, the other files are still written."""
        self.arrived: set[int] = set()
        """Hashes of the entries of all files that are complete and correct, including files that were here before the
        transfer. Storing the entries themselves would take much more memory.
        """
        self.is_disturbed = False
        """Whether another program has modified a file before it got its final name, so that it must be
        fetched again.
        """
        self._guard = threading.Lock()
        self._waiting: list[tuple[str, str, Entry, os.stat_result]] = []
        """Files that wait for ``flush``: the hidden path, the final path, the entry and the stat result of each."""
        self._since = time.monotonic()

    def add(self, files: Iterable[tuple[str, Entry, bytes | memoryview]]) -> None:
        """Write files under hidden names in their final folders. After an OSError, the caller must call this again with
        all ``files``."""
        written = []
        for path, entry, data in files:
            part = f"{path.rpartition(os.sep)[0]}{os.sep}{hidden_name(entry)}"
            try:
                write_small(part, data, entry.mtime_ns, executable=entry.executable, limit=entry.mode)
                written.append((part, path, entry, os.stat(part)))
            except OSError as error:
                self._refused(entry, error)
        with self._guard:
            self._waiting += written

    def flush_if_due(self) -> None:
        """Call ``flush``, but at most once a second. Raises OSError."""
        with self._guard:
            if time.monotonic() - self._since <= _UNSYNCED_SECONDS:
                return
            self._since = time.monotonic()
        self.flush()

    def flush(self) -> None:
        """Sync the disk. Then rename all files that ``add`` has written from their hidden names to their final ones.
        Raises OSError."""
        with self._guard:
            waiting, self._waiting = self._waiting, []
        if not waiting:
            return
        try:
            sync_disk(self._folder)
            while waiting:
                part, path, entry, before = waiting[-1]
                try:
                    if _is_changed(part, before):
                        self.is_disturbed = True
                        waiting.pop()
                        continue
                    final = take_name(part, path, entry, self._landed.get(path, ""), self._folder)
                except OSError as error:
                    self._refused(entry, error)
                else:
                    self._landed[final] = os.path.basename(part)
                    self.arrived.add(wide_hash(entry))
                waiting.pop()
        finally:
            with self._guard:
                self._waiting += waiting


def _is_changed(part: str, before: os.stat_result) -> bool:
    """Whether another program has modified the hidden file ``part`` since the stat result ``before``.

    A new inode does not count as a change: it means that another receiver of the same file has replaced ``part``.
    """
    try:
        now = os.stat(part)
    except FileNotFoundError:  # the other program has just completed the file
        return False
    return now.st_ino == before.st_ino and now.st_mtime_ns != before.st_mtime_ns


def write_small(
    part: str,
    data: bytes | memoryview,
    mtime_ns: int,
    *,
    executable: bool = False,
    is_single: bool = False,
    limit: int = NO_LIMIT,
) -> None:
    """Create or replace a file, and set its modification time. Raises OSError.

    With ``is_single``, the file is synced at once; otherwise it is durable only after ``sync_disk``. The file gets no
    permissions beyond the mode ``limit``.
    """
    try:
        descriptor = os.open(part, _NEW_FILE, file_mode(limit, executable=executable))
    except FileExistsError:
        # Replace ``part`` by a new file instead of overwriting it. A crash can have left ``part`` as a hard link to a
        # complete file, which the user may have edited since. Also, another program that receives the same file may be
        # about to rename ``part``, and must not get a half-written file.
        fresh = f"{part}-{secrets.token_hex(4)}.part"
        try:
            write_small(fresh, data, mtime_ns, executable=executable, is_single=is_single, limit=limit)
            replace_file(fresh, part)
        except OSError:
            Path(fresh).unlink(missing_ok=True)
            raise
        return
    try:
        written = os.write(descriptor, data)
        while written < len(data):
            written += os.write(descriptor, memoryview(data)[written:])
        if _HAS_FUTIME:
            set_time(descriptor, mtime_ns)
        if is_single:
            sync(descriptor)
        elif _syncfs() is None:  # Windows and macOS cannot sync a whole file system, so each file is synced
            fsync(descriptor)
    finally:
        os.close(descriptor)
    if not _HAS_FUTIME:
        set_time(part, mtime_ns)


def set_time(file: str | Path | int, mtime_ns: int) -> None:
    """Set the modification time of a file, if the disk can store it. Android's shared storage does not allow it."""
    with suppress(OSError):
        set_file_time(file, mtime_ns)


def sync_disk(folder: Path) -> None:
    """Make the files that ``write_small`` has written durable.

    On Linux, this syncs the whole file system that contains ``folder``, which is faster than an fsync for each file.
    """
    syncfs = _syncfs()
    if syncfs is None:
        with suppress(OSError):  # some network drives cannot sync folders
            sync_folder(folder)  # on macOS, only this empties the drive's cache
        return
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        syncfs(descriptor)
    finally:
        os.close(descriptor)


@cache
def _syncfs() -> Callable[[int], int] | None:
    """Return the function ``syncfs`` of Linux, which syncs one file system; None on other systems, and if a sandbox
    refuses it. Python's ``os`` does not have it."""
    try:
        import ctypes

        syncfs = ctypes.CDLL(None, use_errno=True).syncfs
        syncfs(-1)  # probe with an invalid descriptor: EBADF shows that the call has reached the kernel
    except AttributeError, ImportError, OSError, TypeError:
        return None
    return syncfs if ctypes.get_errno() == errno.EBADF else None
