"""Reads the size and free space of a disk, and distinguishes "unknown" from "full".

A file system must fill in every field of ``statvfs``, even if it does not know the value. Network drives and FUSE file
systems then report 0, -1 or the largest integer. Only this module reads these fields, so that no other code mistakes
such a placeholder for a real size.
"""

from __future__ import annotations

import errno
import os
import shutil
from contextlib import suppress
from typing import Final, NamedTuple

__all__ = ["Space", "disk_space", "file_system_id", "inode_space"]

#: No real disk has this many bytes or inodes. A larger total means "no limit", or is -1 read as an unsigned number.
_MAX_TOTAL: Final = 1 << 62


class Space(NamedTuple):
    """The capacity of a disk, and the part of it that this user can still take."""

    total: int
    free: int


def disk_space(path: str | os.PathLike[str]) -> Space | None:
    """Return the total and free bytes of the disk that holds ``path``. Raises OSError if ``path`` does not exist.

    The result is None if the disk does not report usable numbers. In that case, the caller should try to write, and
    must not delete anything to free space.
    """
    try:
        disk = shutil.disk_usage(path)
    except OSError:
        os.stat(path)  # raise if the path is missing; otherwise the drive just cannot report its size
        return None
    # If a WebDAV server reports no quota, rclone reports 0 bytes used and 0 bytes free (rclone issue 7073).
    if disk.free == 0 and disk.used <= 0:
        return None
    return _if_possible(disk.total, disk.free)


def inode_space(folder: str | os.PathLike[str]) -> Space | None:
    """Return the inodes of the disk with a writable ``folder``, or None if their number is unknown or has no limit."""
    try:
        disk = os.statvfs(folder)
    except AttributeError, OSError:  # Windows has no such call
        return None
    # CephFS creates inodes on demand. It reports the existing inodes as the total, and -1 or 0 as free (Ceph pull
    # request 23323). So 0 free inodes may or may not mean that the disk is full, and we find out by creating a file.
    if disk.f_favail == 0 and disk.f_files > 0 and not _refuses_new_file(folder):
        return None
    return _if_possible(disk.f_files, disk.f_favail)


def file_system_id(path: str) -> int:
    """Return a number that identifies the file system with ``path``. Raises OSError."""
    try:
        return os.statvfs(path).f_fsid
    except AttributeError, OSError:  # the device number is only a fallback, because it can change after a reboot
        return os.stat(path).st_dev


def _if_possible(total: int, free: int) -> Space | None:
    return Space(total, free) if 0 < total < _MAX_TOTAL and 0 <= free <= total else None


def _refuses_new_file(folder: str | os.PathLike[str]) -> bool:
    """Whether an empty file cannot be created, because the disk is full."""
    probe = os.path.join(folder, f".zyre-{os.urandom(6).hex()}.part")
    try:
        os.close(os.open(probe, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
    except OSError as error:
        return error.errno in (errno.ENOSPC, errno.EDQUOT)
    with suppress(OSError):
        os.unlink(probe)
    return False
