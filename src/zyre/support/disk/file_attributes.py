"""Copies files, and sets their modes and times as far as the drive has such attributes.

Memory cards, Android's shared storage and many network drives refuse ``chmod`` or ``utime``. The content of a file
matters more than its attributes, so such a refusal must not fail the whole write.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, TypeAlias

from zyre.support.disk.holes import copy_content
from zyre.support.disk.syncing import UNSUPPORTED, set_owner, sync
from zyre.support.system.dates import set_file_time

__all__ = ["copy_attributes", "copy_file", "if_supported", "move_file"]

_Path: TypeAlias = "str | os.PathLike[str]"

#: Drives on which all files have one fixed owner answer as if the caller lacked the right.
_REFUSALS: Final = UNSUPPORTED | {errno.EPERM, errno.EACCES}


@contextmanager
def if_supported() -> Iterator[None]:
    """Leave the block if the drive refuses to set an attribute. Other errors, such as a missing file, are raised."""
    try:
        yield
    except OSError as error:
        if error.errno not in _REFUSALS:
            raise


def copy_attributes(source: _Path, target: _Path, limit: int = 0o777) -> None:
    """Like ``shutil.copystat``, for the attributes that the drive accepts. Group and others get no rights that the mode
    ``limit`` lacks. Raises OSError."""
    original = os.stat(source)
    mode = stat.S_IMODE(original.st_mode) & (limit | ~0o077)
    set_owner(Path(target), os.stat(target).st_uid, original.st_gid)
    if os.stat(target).st_gid != original.st_gid:
        mode &= ~0o070 | (mode & 0o007) << 3  # another group gets only the rights that all other users have
    with if_supported():  # copystat stops at a refused time, before it has set the mode
        os.chmod(target, mode)
    with if_supported():
        if mode == stat.S_IMODE(original.st_mode):
            shutil.copystat(source, target)
        else:
            set_file_time(target, original.st_mtime_ns)


def copy_file(source: _Path, target: _Path, limit: int = 0o777) -> None:
    """Copy a file with its holes and attributes. At no time is the copy more open than the source, or than the mode
    ``limit``. It is synced, so that the caller may delete the source. Raises OSError."""
    copy_content(source, target)
    with open(target, "r+b") as copy:
        sync(copy.fileno())
    copy_attributes(source, target, limit)


def move_file(source: _Path, target: _Path) -> None:
    """Like ``shutil.move``, also to a drive without modes or times. Raises OSError."""
    if os.path.isdir(source) and not os.path.islink(source) and not os.path.lexists(target):
        try:
            return os.rename(source, target)
        except OSError as error:
            if error.errno != errno.EXDEV:
                raise
        os.mkdir(target, 0o700)  # copytree gives a folder its mode only after it has copied the content
        shutil.copytree(source, target, symlinks=True, copy_function=copy_file, dirs_exist_ok=True)
        shutil.rmtree(source)
    else:
        shutil.move(source, target, copy_function=copy_file)
