"""Reads parts of a file only if it is still unchanged."""

from __future__ import annotations

import errno
import os
import sys
from typing import Final

from zyre.support.disk.descriptors import borrow, give_back
from zyre.support.disk.user_files import read_at
from zyre.support.folders.changes import Changed, State, is_unchanged, stat_by_name

__all__ = ["read_part"]

#: Reads that are smaller than this many bytes skip the check for a hole in a sparse file, because the check would take
#: as long as the read.
_MIN_HOLE_CHECK_BYTES: Final = 1 << 16


def read_part(path: str | os.PathLike[str], state: State, offset: int, length: int) -> bytes:
    """Return up to ``length`` bytes of a file that must still have this state. Raises Changed, OSError."""
    wanted = max(0, min(length, state[0] - offset))
    try:
        descriptor = borrow(path)
    except FileNotFoundError, NotADirectoryError:
        raise Changed from None
    try:
        number = descriptor.number
        data = bytes(wanted) if _is_hole(number, offset, wanted) else read_at(number, offset, wanted)
        opened = os.fstat(number)  # check after reading, to detect a change during the read
    finally:
        give_back(descriptor)
    if len(data) == wanted and (is_unchanged(opened, *state) or is_unchanged(stat_by_name(path, opened), *state)):
        return data
    raise Changed


def _is_hole(descriptor: int, offset: int, length: int) -> bool:
    """Whether a part of a sparse file is a hole, which contains only zeros and need not be read."""
    # Use SEEK_DATA only on Linux. Windows lacks it, and on macOS it may skip the data at ``offset`` and return the
    # start of the following data.
    if length < _MIN_HOLE_CHECK_BYTES or sys.platform != "linux":
        return False
    try:
        return os.lseek(descriptor, offset, os.SEEK_DATA) >= offset + length
    except OSError as error:  # ENXIO: the hole extends to the end of the file
        return error.errno == errno.ENXIO
