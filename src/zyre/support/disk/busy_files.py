"""Renames, replaces and deletes files so that the result is the same on all systems.

Windows refuses these operations while any program has the file open; we call such a file *busy*. Virus scanners, search
indexers and our own threads often open a file for just a moment, so the functions here retry. Windows also refuses to
replace or delete a read-only file, whereas other systems only check the permissions of the folder.

Callers cannot rely on hard links: FAT has none, and Python on Android even lacks ``os.link``.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final, TypeAlias

__all__ = [
    "FileBusy",
    "hard_link",
    "is_busy",
    "link_file",
    "remove_file",
    "rename_file",
    "rename_to_new",
    "replace_file",
]

_Path: TypeAlias = "str | os.PathLike[str]"

#: Windows error codes. Windows reports ERROR_ACCESS_DENIED if the target is open, is read-only, or is a folder.
_ACCESS_DENIED: Final = 5
_SHARING_VIOLATION: Final = 32
#: Delays in seconds between the retries on a busy file, about one second in total. If a file stays open for longer, a
#: person is probably working with it, and further retries would not help.
_DELAYS: Final = (0.001, 0.003, 0.01, 0.03, *[0.05] * 20)
#: Arguments of Linux's renameat2(2): paths are relative to the working folder, and the target must not exist.
_AT_FDCWD: Final = -100
_RENAME_NOREPLACE: Final = 1


class FileBusy(PermissionError):
    """A file cannot be changed now, because a program has it open."""

    @classmethod
    def at(cls, path: _Path) -> FileBusy:
        return cls(errno.EACCES, "another program has it open", os.fspath(path))


def is_busy(path: _Path) -> bool:
    """Whether a file cannot be renamed, replaced or deleted, because it is open."""
    if sys.platform == "win32":
        try:
            os.rename(path, path)
        except OSError as error:
            return _code(error) == _SHARING_VIOLATION
    return False


def hard_link(source: _Path, target: _Path) -> None:
    """Like ``os.link``. Raises OSError, also in a Python that lacks this function."""
    if not hasattr(os, "link"):
        raise OSError(errno.ENOTSUP, "this system has no hard links", os.fspath(target))
    os.link(source, target)


def link_file(source: _Path, target: _Path) -> None:
    """Like ``hard_link``, but raises FileBusy at once if a program has ``source`` open on Windows. Raises OSError for
    other failures.
    """
    if is_busy(source):  # we could not delete the new link afterwards while the file is open
        raise FileBusy.at(source)
    try:
        hard_link(source, target)
    except PermissionError as error:
        if _code(error) == _SHARING_VIOLATION:
            raise FileBusy.at(source) from error
        raise


def rename_file(source: _Path, target: _Path) -> None:
    """Like ``os.rename``. Raises FileBusy, OSError."""
    _retry(lambda: os.rename(source, target), source)


def rename_to_new(source: _Path, target: _Path) -> None:
    """Rename a file, but never replace an existing ``target``, even if another program creates it at the same moment.
    This works without hard links. Raises FileExistsError if ``target`` exists, FileBusy, and OSError.
    """
    if os.name == "nt":  # on Windows, ``os.rename`` never replaces a file
        rename_file(source, target)
    elif not _try_renameat2(source, target):
        # Fall back to reserving the name with an empty file. This is the last resort, because other programs can see
        # the empty file for a moment.
        os.close(os.open(target, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        try:
            replace_file(source, target)
        except OSError:
            with suppress(OSError):
                if not os.lstat(target).st_size:
                    os.unlink(target)
            raise


def _try_renameat2(source: _Path, target: _Path) -> bool:
    """Rename a file with Linux's renameat2(2), which checks atomically that ``target`` does not exist. Returns False if
    the call is not available or fails for any reason.
    """
    try:
        import ctypes

        renameat2 = ctypes.CDLL(None).renameat2
    except AttributeError, ImportError, OSError:
        return False
    return bool(renameat2(_AT_FDCWD, os.fsencode(source), _AT_FDCWD, os.fsencode(target), _RENAME_NOREPLACE) == 0)


def replace_file(source: _Path, target: _Path) -> None:
    """Like ``os.replace``. Raises FileBusy, OSError."""
    _retry(lambda: _overrule(lambda: os.replace(source, target), target), target, source)


def remove_file(path: _Path) -> None:
    """Delete a file if it exists. Raises FileBusy, OSError."""
    with suppress(FileNotFoundError):
        _retry(lambda: _overrule(lambda: os.unlink(path), path), path)


def _code(error: OSError) -> int | None:
    return getattr(error, "winerror", None)


def _retry(change: Callable[[], None], *paths: _Path) -> None:
    delays = iter(_DELAYS)
    while True:
        try:
            return change()
        except PermissionError as error:
            if _code(error) not in (_ACCESS_DENIED, _SHARING_VIOLATION):
                raise
            if (delay := next(delays, None)) is None:
                if busy := next(filter(is_busy, paths), None):
                    raise FileBusy.at(busy) from error
                raise
        time.sleep(delay)


def _overrule(remove: Callable[[], None], path: _Path) -> None:
    """Call ``remove``, which replaces or deletes ``path``. If Windows refuses because the file is read-only, make the
    file writable and try again.
    """
    try:
        return remove()
    except PermissionError as error:
        if _code(error) != _ACCESS_DENIED or not os.path.exists(path):
            raise
        mode = os.lstat(path).st_mode
        if stat.S_ISDIR(mode):
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), os.fspath(path)) from error
        if mode & stat.S_IWRITE:
            raise
    os.chmod(path, mode | stat.S_IWRITE)
    try:
        remove()
    except OSError:
        os.chmod(path, mode)
        raise
