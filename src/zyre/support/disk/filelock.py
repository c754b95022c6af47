"""Locks files between processes. The operating system releases a lock when its process ends, even after a crash."""

from __future__ import annotations

import errno
import os
import sys

__all__ = ["lock", "unlock"]

if sys.platform == "win32":  # pragma: no cover  (tests/support/windows.py)
    import msvcrt

    def lock(descriptor: int) -> None:
        """Lock an open file. Raises BlockingIOError if another process, or another ``open`` call, has locked it."""
        os.lseek(descriptor, 0, os.SEEK_SET)
        try:
            msvcrt.locking(descriptor, msvcrt.LK_NBLCK, 1)
        except OSError as error:
            if error.errno in (errno.EBADF, errno.EINVAL):
                raise
            # Windows gives EACCES for a refused lock, and Wine sets no number.
            raise BlockingIOError(errno.EAGAIN, "the file is locked") from None

    def unlock(descriptor: int) -> None:
        os.lseek(descriptor, 0, os.SEEK_SET)
        msvcrt.locking(descriptor, msvcrt.LK_UNLCK, 1)

else:
    import fcntl

    def lock(descriptor: int) -> None:
        """Lock an open file. Raises BlockingIOError if another process, or another ``open`` call, has locked it."""
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def unlock(descriptor: int) -> None:
        """Release the lock, also if forked processes still have the file open."""
        fcntl.flock(descriptor, fcntl.LOCK_UN)
