"""Append-only files in which a service stores its records, so that they survive a killed process (as in a write-ahead
log).

    first line: the title with its version, such as "zyre state 1"; second line: the name of the content
    then entries, see zyre.support.disk.checked_entries

Each record is written before the program continues, and a thread syncs the file to the disk within 0.1 s (group
commit). So a power failure can lose the last entries, and leave one of them incomplete. After an error such as a full
disk, the thread tries every few seconds to write everything that is missing.

A file that has lost whole entries at its end looks undamaged. To detect that, the lock file records the size that each
file had when it was closed.
"""

from __future__ import annotations

import json
import logging
import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zyre.errors import StoreError
from zyre.process.forks import abandon_in_child
from zyre.support.disk.checked_entries import packed, read_entries
from zyre.support.disk.file_threads import REAL_THREADS, FileThreads, Joinable
from zyre.support.disk.filelock import lock
from zyre.support.disk.syncing import sync
from zyre.support.disk.textfiles import make_folder_of

__all__ = ["APPEND", "SYNC_INTERVAL", "RecordFile", "is_later_version"]


_BINARY: Final = getattr(os, "O_BINARY", 0)
#: Flags to open a file for ``RecordFile``.
APPEND: Final = os.O_WRONLY | os.O_APPEND | _BINARY
#: Seconds to wait for the lock: a node that has used the file may still be writing its last records.
_LOCK_TIMEOUT: Final = 5.0
#: Seconds between two syncs to the disk, unless a program waits for one.
SYNC_INTERVAL: Final = 0.1
#: After this many sync intervals without a new record, the thread stops polling and sleeps until it is woken.
_MAX_IDLE_POLLS: Final = 10
#: Retry delay in seconds after the records could not be written.
_RETRY_DELAY: Final = 2.0

_log = logging.getLogger("zyre")


class RecordFile:
    """Base class for stores that append records to one file, or to a series of files.

    ``about`` names the store in messages. ``lock_path`` is a separate file for the lock, because the files with records
    get replaced. If ``idle`` is given, the thread calls ``_save`` after that many seconds even if nothing has changed.
    """

    _effect = "and is behind until it can"
    """The effect of an error, for the log message."""

    def __init__(
        self,
        about: str,
        lock_path: str | os.PathLike[str],
        thread: str,
        idle: float | None = None,
        threads: FileThreads = REAL_THREADS,
    ) -> None:
        self.failure = ""
        """The reason why the latest records could not be written to the disk, or "" if there is no error."""
        self.attempts = 0
        """Number of attempts to sync that the thread has finished, successfully or not."""
        self._begun = 0
        """Number of attempts that have begun."""
        self._about, self._lock_path, self._thread_name, self._idle = about, lock_path, thread, idle
        self._guard = threading.Lock()
        """Lock for the file, which is used by the threads that write records and by the thread that syncs them."""
        self._descriptor = -1
        self._size = 0
        self._has_lost = False
        """Whether a write or sync has failed. If so, all unsynced records must be written again, to a new file. A later
        successful sync would not prove that they are on the disk, because systems drop data that they could not
        write."""
        self._closed_sizes: dict[str, int] = {}
        """The file sizes that earlier runs have recorded in the lock file; see ``_sizes``."""
        self._lock = -1
        self._threads = threads
        self._new_records = threads.new_event()
        self._hurry = threads.new_event()
        self._is_busy = self._over = False
        self._is_closed = False
        """Whether the lock was released, so that another node may use the files."""
        self._has_thread = False
        """Whether a thread uses the file. If so, this thread also closes it."""
        self._thread: Joinable | None = None

    # -- opening -----------------------------------------------------------------------------------------------------

    def _open[T](self, read: Callable[[], T]) -> T:
        """Lock the files, and return the result of ``read``. A missing folder is created. Raises StoreError."""
        try:
            make_folder_of(self._lock_path)
            self._lock = os.open(self._lock_path, os.O_RDWR | os.O_CREAT | _BINARY, 0o600)
            abandon_in_child(self)
            self._wait_for_lock()
            self._read_sizes()
            content = read()
            self._note_sizes(is_closing=False)
            return content
        except BaseException as error:
            self._end()
            if isinstance(error, StoreError) or not isinstance(error, (OSError, ValueError)):
                raise
            raise StoreError(f"{self._about} cannot be opened: {_reason(error)}") from error

    def _wait_for_lock(self) -> None:
        deadline = time.monotonic() + _LOCK_TIMEOUT
        while True:
            try:
                lock(self._lock)
                return
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise StoreError(f"{self._about} is in use by another node or process") from None
            time.sleep(0.01)

    def _read_sizes(self) -> None:
        os.lseek(self._lock, 0, os.SEEK_SET)
        entry = next(read_entries(os.read(self._lock, os.fstat(self._lock).st_size), 0), None)
        if isinstance(entry, bytes):
            self._closed_sizes = json.loads(entry)

    def _note_sizes(self, *, is_closing: bool) -> None:
        # Ignore errors such as a full disk. The sizes only help to detect truncation, and the records are valid without
        # them.
        with suppress(OSError):
            os.lseek(self._lock, 0, os.SEEK_SET)
            os.write(self._lock, packed(json.dumps(self._sizes(is_closing)).encode()))

    def _sizes(self, is_closing: bool) -> dict[str, int]:
        """Return the minimum size in bytes that each file must have at the next start, even after a crash. Raises
        OSError."""
        raise NotImplementedError

    def start(self) -> None:
        """Start the thread that syncs the records to the disk."""
        # Set ``_has_thread`` before reading ``_over``. A concurrent ``close`` does the reverse, so at least one of us
        # sees the other's flag, and the files are never closed under a thread that is about to start.
        self._has_thread = True
        if self._over:  # the node has stopped in the meantime
            self._end()
        else:
            self._thread = self._threads.start(self._run, self._thread_name, self._end)

    # -- writing -----------------------------------------------------------------------------------------------------

    def _append(self, data: bytes) -> None:
        """Append data to the file. If that fails, truncate the file to its previous size and close it. The caller must
        hold ``_guard``. Raises OSError."""
        try:
            written = os.write(self._descriptor, data)
            while written < len(data):
                written += os.write(self._descriptor, data[written:])
        except OSError:
            with suppress(OSError):
                os.ftruncate(self._descriptor, self._size)
            self._close_file()
            raise
        self._size += written

    def _close_file(self) -> None:
        if self._descriptor >= 0:
            descriptor, self._descriptor = self._descriptor, -1
            os.close(descriptor)

    def _fail(self, error: Exception) -> None:
        if not self.failure:
            _log.warning("%s cannot be written, %s: %s", self._about, self._effect, error)
        self.failure = _reason(error)
        self._has_lost = True

    def require_written(self) -> None:
        """Raise StoreError if the file lacks records. Call this after a change that the program has made."""
        if failure := self.failure:
            raise StoreError(
                f"{self._about} cannot be written: {failure}. The change has taken effect in memory, and is stored as "
                "soon as that is possible, if the node still runs then"
            )

    def _wake(self) -> None:
        """Let the thread sync the records soon."""
        if not self._new_records.is_set():
            self._new_records.set()

    def hurry(self) -> int:
        """Ask the thread to sync all records to the disk now. Returns the number of the attempt that will cover them,
        which the caller can compare with ``attempts``."""
        attempt = self._begun + 1
        self._hurry.set()
        self._new_records.set()
        return attempt

    # -- the end -----------------------------------------------------------------------------------------------------

    def close(self) -> None:
        """Tell the thread to sync and unlock the files, and to end. ``wait`` waits for that."""
        self._over = True
        self.hurry()
        if not self._has_thread:
            self._end()

    def wait(self, timeout: float | None = None) -> None:
        """Wait until the thread has ended, so that the files can be opened again."""
        if self._thread is not None:
            self._thread.join(timeout)

    def abandon(self) -> None:
        """Called in a forked child process: close its copies of the descriptors. Otherwise, the child could write to
        the files of its parent, and would keep them locked after the parent has ended."""
        self._guard = threading.Lock()  # a thread of the parent may have held the old lock during the fork
        self._end()

    def _end(self) -> None:
        with self._guard:
            self._is_closed = True
            self._close_file()
        if self._lock >= 0:
            descriptor, self._lock = self._lock, -1
            os.close(descriptor)

    # -- in the thread of the file -----------------------------------------------------------------------------------

    def _run(self) -> None:
        is_over = has_failed = False
        while not is_over:
            if has_failed:
                self._hurry.wait(_RETRY_DELAY)
            else:
                self._wait_for_records()
            self._hurry.clear()
            self._new_records.clear()
            # Check before saving whether ``close`` was called. If it is called during the save, the loop then runs once
            # more, and saves the last records too.
            is_over = self._over
            self._begun += 1
            try:
                with self._threads.saving():
                    self._save()
            except Exception as error:
                # Catch unexpected errors too, because this thread must survive to try again.
                self._fail(error)
            if self.failure:
                # Take the lock, so that we don't clear an error that a writing thread is reporting right now.
                with self._guard:
                    if not self._has_lost:
                        _log.warning("%s can be written again, and has everything", self._about)
                        self.failure = ""
            has_failed = self._has_lost
            self.attempts = self._begun
            self._saved()
        if not has_failed:
            self._note_sizes(is_closing=True)
        self._end()

    def _wait_for_records(self) -> None:
        """Wait for a new record, and return at most ``SYNC_INTERVAL`` after it.

        While records are frequent, this thread polls instead of waiting to be woken. Waking it would make the writing
        thread lose the GIL just when it is about to send its record to other nodes.
        """
        for _ in range(_MAX_IDLE_POLLS if self._is_busy else 0):
            if self._hurry.wait(SYNC_INTERVAL) or self._new_records.is_set():
                return
        self._is_busy = self._new_records.wait(self._idle)
        self._hurry.wait(SYNC_INTERVAL)

    def _save(self) -> None:
        """Sync all records to the disk. After an error, write the unsynced ones again. Raises OSError."""
        raise NotImplementedError

    def _saved(self) -> None:
        """Called after each attempt."""

    def _sync(self) -> None:
        """Sync the file to the disk. Another thread may close it at the same time. Raises OSError."""
        with self._guard:
            descriptor = os.dup(self._descriptor) if self._descriptor >= 0 else -1
        if descriptor >= 0:
            try:
                sync(descriptor)
            finally:
                os.close(descriptor)


def is_later_version(data: bytes, title: bytes) -> bool:
    """Whether the first line of a file names a later version of the format than ``title``."""
    kind, _, version = title.partition(b"\n")[0].rpartition(b" ")
    found, _, later = data[: len(title)].partition(b"\n")[0].rpartition(b" ")
    return found == kind and later.isdigit() and int(later) > int(version)


def _reason(error: Exception) -> str:
    return getattr(error, "strerror", None) or str(error) or type(error).__name__
