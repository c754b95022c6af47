"""Locks files between processes. The operating system releases a lock when its process ends, even after a crash.

We do not use the library ``filelock``, because importing it changes the whole program. It makes ``os.fork`` raise
RuntimeError while another thread forks (versions 3.30 and 4.7), and ZYRE_PROCESS_HOOKS=off could not prevent that.
Its ``lock_descriptor`` also fails on drives that lack ``flock``.
"""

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
    import struct

    #: The errors of ``flock`` on a drive that lacks it, such as Android's shared storage.
    _NO_FLOCK = (errno.ENOSYS, errno.ENOLCK, errno.ENOTSUP, errno.EOPNOTSUPP)
    _NO_LOCKS = "its drive cannot lock files, so two programs could overwrite each other's data. Use a local disk"

    def lock(descriptor: int) -> None:
        """Lock an open file. Raises BlockingIOError if another process, or another ``open`` call, has locked it, and
        OSError if the drive has no locks."""
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            if error.errno not in _NO_FLOCK:
                raise
            _set_record_lock(descriptor, fcntl.F_WRLCK)

    def unlock(descriptor: int) -> None:
        """Release the lock, also if forked processes still have the file open."""
        try:
            fcntl.flock(descriptor, fcntl.LOCK_UN)
        except OSError as error:
            if error.errno not in _NO_FLOCK:
                raise
            _set_record_lock(descriptor, fcntl.F_UNLCK)

    def _set_record_lock(descriptor: int, kind: int) -> None:
        """Lock or unlock a file with an "open file description lock" of Linux, for drives that lack ``flock``.

        Like ``flock``, this lock belongs to one ``open`` call. ``lockf`` would not do: its locks belong to the process,
        so two nodes in one process could both lock the same file.
        """
        if not hasattr(fcntl, "F_OFD_SETLK"):
            raise OSError(errno.ENOLCK, _NO_LOCKS)
        whole_file = struct.pack("h62x", kind)  # a ``struct flock`` in which all other fields are 0
        try:
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, whole_file)
        except BlockingIOError:
            raise
        except OSError as error:
            raise OSError(errno.ENOLCK, _NO_LOCKS) from error
