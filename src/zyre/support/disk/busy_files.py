"""Renames, replaces and deletes files with the same result on all systems.

Windows refuses all three while a program has the file open: the file is *busy*. Virus scanners, search indexes and our
own threads open files for a moment, so the calls here try again. Windows also refuses to replace or delete a read-only
file, where other systems only ask for the permissions of its folder.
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

__all__ = ["FileBusy", "is_busy", "link_file", "remove_file", "rename_file", "replace_file"]

_Path: TypeAlias = "str | os.PathLike[str]"

#: Error codes of Windows. It gives the first one for a target that is open, read-only or a folder.
_ACCESS_DENIED: Final = 5
_SHARING_VIOLATION: Final = 32
#: Retry delays in seconds, about one second in all. A file that stays open for longer is probably in a person's use.
_DELAYS: Final = (0.001, 0.003, 0.01, 0.03, *[0.05] * 20)


class FileBusy(PermissionError):
    """Windows refuses to change a file, because a program has it open."""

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


def link_file(source: _Path, target: _Path) -> None:
    """Like ``os.link``. Raises FileBusy without a second try, and OSError."""
    if is_busy(source):  # Windows would not remove the new name again
        raise FileBusy.at(source)
    try:
        os.link(source, target)
    except PermissionError as error:
        if _code(error) == _SHARING_VIOLATION:
            raise FileBusy.at(source) from error
        raise


def rename_file(source: _Path, target: _Path) -> None:
    """Like ``os.rename``. Raises FileBusy, OSError."""
    _retry(lambda: os.rename(source, target), source)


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
    """Call ``remove``, which replaces or deletes ``path``, also if that is read-only."""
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
