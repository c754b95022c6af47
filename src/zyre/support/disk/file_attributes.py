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


def copy_attributes(source: _Path, target: _Path) -> None:
    """Like ``shutil.copystat``, for the attributes that the drive accepts. Raises OSError."""
    original = os.stat(source)
    set_owner(Path(target), os.stat(target).st_uid, original.st_gid)
    if os.stat(target).st_gid != original.st_gid:
        # The rights of the original's group must not pass to another group. That one gets what all other users have.
        with if_supported():
            os.chmod(target, stat.S_IMODE(original.st_mode) & (0o707 | (original.st_mode & 0o007) << 3))
        with if_supported():
            os.utime(target, ns=(original.st_atime_ns, original.st_mtime_ns))
        return
    with if_supported():  # copystat stops at a refused time, and the copy would stay more open than its original
        shutil.copymode(source, target)
    with if_supported():
        shutil.copystat(source, target)


def copy_file(source: _Path, target: _Path) -> None:
    """Copy a file with its holes and attributes. At no time is the copy more open than the source. It is synced, so
    that the caller may delete the source. Raises OSError."""
    copy_content(source, target)
    with open(target, "r+b") as copy:
        sync(copy.fileno())
    copy_attributes(source, target)


def move_file(source: _Path, target: _Path) -> None:
    """Like ``shutil.move``, also to a drive without modes or times. Raises OSError."""
    shutil.move(source, target, copy_function=copy_file)
