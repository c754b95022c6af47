"""Tells whether replacing, renaming or deleting a file would harm a program that has it open.

Outside of Windows, such a program goes on using the old file. That does no harm to one that only reads, such as a film
player. But a writer's further output would be lost, and a database would go stale.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
import time
from typing import Final, Self

from zyre.support.disk.busy_files import FileBusy, is_busy
from zyre.support.disk.descriptors import Descriptor, borrow, give_back, give_back_if_alone, lock_holder
from zyre.support.disk.leases import is_open_elsewhere
from zyre.support.disk.user_files import read_at
from zyre.support.folders.writers import OpenFiles

__all__ = ["SQLITE_HEADER", "WAITS", "UseWatch", "is_in_use", "must_wait", "require_unused"]

SQLITE_HEADER: Final = b"SQLite format 3\0"
#: The reason that users are given.
WAITS: Final = "another program has it open, so the change waits until it is closed"

_IS_LINUX: Final = sys.platform in ("linux", "android")
#: A list of all open files takes milliseconds. So it is reused for this many times as long as it took to make, up to a
#: number of seconds.
_LISTING_REUSE_FACTOR: Final = 20
_MAX_LISTING_AGE: Final = 1.0


def is_in_use(path: str | os.PathLike[str]) -> bool:
    """Whether a program has a file open for writing, has locked it, or has it open as an SQLite database. That can be
    the program in which zyre runs. On Windows, any open file is in use.
    """
    try:
        return stat.S_ISREG(os.lstat(path).st_mode) and _is_regular_file_in_use(path)
    except OSError:
        return False


def require_unused(path: str | os.PathLike[str]) -> None:
    """Raise FileBusy if a file is in use. The caller has checked that it is a regular file."""
    if _is_regular_file_in_use(path):
        raise must_wait(path)


def must_wait(path: str | os.PathLike[str]) -> FileBusy:
    """Return the error for a change that has to wait until a file is closed."""
    return FileBusy(errno.EACCES, WAITS, os.fspath(path))


class UseWatch:
    """A context manager that notices a program that opens a file after the check, just before zyre renames the file.

    Entering it raises FileBusy if the file is in use. ``about`` is the stat result of the file, which must be regular.
    A lease cannot keep the program out: the kernel only delays its ``open``, which then returns the renamed file.
    """

    def __init__(self, path: str | os.PathLike[str], about: os.stat_result) -> None:
        self._path, self._about = path, about
        self._descriptor: Descriptor | None = None

    def __enter__(self) -> Self:
        if is_busy(self._path):
            raise must_wait(self._path)
        if _may_be_open(self._path):
            try:
                self._descriptor = borrow(self._path)
            except OSError:
                return self
            if (is_open := is_open_elsewhere(self._descriptor.number)) is not False:
                is_used = _is_used_elsewhere(self._path, self._descriptor.number)
                if is_used or is_open is None:  # without leases, a second check would only repeat this one
                    self.__exit__()
                if is_used:
                    raise must_wait(self._path)
        return self

    def was_used(self, new_path: str) -> bool:
        """Whether the file, which is now at ``new_path``, is in use or has been written. Call this only once."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None and _check_and_give_back(new_path, descriptor):
            return True
        try:
            now = os.lstat(new_path)
        except OSError:
            return False
        # A copy on another drive may have a coarser time.
        has_new_time = now.st_dev == self._about.st_dev and now.st_mtime_ns != self._about.st_mtime_ns
        return has_new_time or now.st_size != self._about.st_size

    def __exit__(self, *error: object) -> None:
        if self._descriptor is not None:
            descriptor, self._descriptor = self._descriptor, None
            give_back(descriptor)


def _is_regular_file_in_use(path: str | os.PathLike[str]) -> bool:
    return is_busy(path) or (_may_be_open(path) and _is_in_use_on_posix(path))


def _may_be_open(path: str | os.PathLike[str]) -> bool:
    """Whether the check needs a descriptor of the file. Without leases, closing it could release a lock of the program,
    so we avoid that for files that no process has open.
    """
    return _IS_LINUX or _listing.current().has_writer(path) is not None


def _is_in_use_on_posix(path: str | os.PathLike[str]) -> bool:
    try:
        descriptor = borrow(path)
    except OSError:
        return False
    return _check_and_give_back(path, descriptor)


def _check_and_give_back(path: str | os.PathLike[str], descriptor: Descriptor) -> bool:
    """Return whether the file of a borrowed descriptor is in use."""
    if give_back_if_alone(descriptor):  # the usual case, which needs only one lease
        return False
    try:
        return _is_used_elsewhere(path, descriptor.number)
    finally:
        give_back(descriptor)


def _is_used_elsewhere(path: str | os.PathLike[str], descriptor: int) -> bool:
    is_open = is_open_elsewhere(descriptor)
    if is_open is False:
        return False
    if is_open:
        has_writer = is_open_elsewhere(descriptor, for_writing=True)
    else:
        has_writer = _listing.current().has_writer(path)
        is_open = has_writer is not None
    if has_writer or lock_holder(descriptor) is not None:
        return True
    try:
        return is_open and read_at(descriptor, 0, len(SQLITE_HEADER)) == SQLITE_HEADER
    except OSError:  # the drive fails, which the caller's next step reports
        return False


class _Listing:
    """A recent list of all open files, for files on which we get no lease."""

    def __init__(self) -> None:
        self._files: OpenFiles | None = None
        self._expires_at = 0.0

    def current(self) -> OpenFiles:
        if (began := time.monotonic()) >= self._expires_at or self._files is None:
            self._files = OpenFiles()
            now = time.monotonic()
            self._expires_at = now + min(_LISTING_REUSE_FACTOR * (now - began), _MAX_LISTING_AGE)
        return self._files


_listing: Final = _Listing()
