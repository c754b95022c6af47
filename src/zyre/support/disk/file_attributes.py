"""Copies files, and sets their modes and times as far as the drive has such attributes.

Memory cards, Android's shared storage and many network drives refuse ``chmod`` or ``utime``. The content of a file
matters more than its attributes, so such a refusal must not fail the whole write.
"""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, TypeAlias

from zyre.support.disk.syncing import UNSUPPORTED, sync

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
    with if_supported():  # copystat stops at a refused time, and the copy would stay more open than its original
        shutil.copymode(source, target)
    with if_supported():
        shutil.copystat(source, target)


def copy_file(source: _Path, target: _Path) -> None:
    """Copy a file with its attributes. The copy is synced, so that the caller may delete the source. Raises OSError."""
    shutil.copyfile(source, target)
    with open(target, "r+b") as copy:
        sync(copy.fileno())
    copy_attributes(source, target)


def move_file(source: _Path, target: _Path) -> None:
    """Like ``shutil.move``, also to a drive without modes or times. Raises OSError."""
    shutil.move(source, target, copy_function=copy_file)
