"""An advisory file lock, so that only one program at a time shares a folder.

The lock file is in the system's temporary folder, because an open file in the shared folder would keep a USB drive from
being ejected. It is deleted when sharing ends.

That is not enough for containers that mount the same volume: they do not see each other's temporary files, and some
have no temporary folder. So the control folder (``.zyre-share``) is locked, too, unless it lies on a drive that a user
may want to eject.
"""

from __future__ import annotations

import os
import re
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.process.forks import abandon_in_child
from zyre.support.disk import filelock
from zyre.support.disk.file_attributes import if_supported
from zyre.support.disk.temporary import system_folder
from zyre.support.folders.marks import CONTROL

__all__ = ["FolderLock"]

#: Permissions of the lock file. Other users must be able to open it, because they may share the same folder.
_LOCK_FILE_MODE: Final = 0o644


class FolderLock:
    """The lock of one shared folder. Raises InvalidConfig if this or another program shares the folder already."""

    def __init__(self, folder: Path) -> None:
        about = folder.stat()  # device and inode identify the folder under any path, including bind mounts
        name = blake2b(f"{about.st_dev}:{about.st_ino}".encode(), digest_size=8)
        temporary = system_folder()
        self._path = (temporary or folder) / f"zyre-share-{name.hexdigest()}.lock"
        self._file = self._control = -1
        try:
            while temporary and self._file < 0:
                self._try()
            self._lock_control(folder / CONTROL, is_only_lock=temporary is None)
        except BlockingIOError, PermissionError:  # PermissionError if another user creates the file at this moment
            self.release()
            raise InvalidConfig(
                f"the folder {folder} is shared already: end the other program first, or close() its SharedFolder in "
                "this one"
            ) from None
        abandon_in_child(self)

    def _try(self) -> None:
        """Try once to lock the file, and set ``_file`` on success. Raises BlockingIOError if another program holds the
        lock.

        The previous owner may delete the file between our open and our lock. We then hold a lock on a deleted file,
        while a third program could lock a new one. So the lock only counts if the path still leads to the locked file.
        """
        file = self._open()
        try:
            filelock.lock(file)
            if os.path.samestat(os.fstat(file), self._path.stat()):
                self._file = file
        except FileNotFoundError:
            pass
        finally:
            if self._file < 0:
                os.close(file)

    def _open(self) -> int:
        try:  # try without O_CREAT first: with it, Linux refuses to open another user's file in /tmp
            return os.open(self._path, os.O_RDWR)  # on NFS, only a file that is open for writing can be locked
        except PermissionError:
            with suppress(FileNotFoundError):
                return os.open(self._path, os.O_RDONLY)
        except FileNotFoundError:
            pass
        file = os.open(self._path, os.O_RDWR | os.O_CREAT, _LOCK_FILE_MODE)
        # Override the umask, so that other users can open the lock file. Windows has no fchmod and needs none, because
        # each user has a separate temporary folder there.
        if hasattr(os, "fchmod"):
            with if_supported():
                os.fchmod(file, _LOCK_FILE_MODE)
        return file

    def _lock_control(self, control: Path, is_only_lock: bool) -> None:
        """Lock the control folder, if that is possible. Raises BlockingIOError."""
        try:
            self._control = os.open(control, os.O_RDONLY)
            if is_only_lock or not _is_on_own_drive(self._control):
                filelock.lock(self._control)
                return
        except BlockingIOError:
            raise
        # Go on without a lock on the control folder where that lock is impossible: Windows cannot open a folder, NFS
        # cannot lock one, and only Linux has the mount table by which we recognize removable drives.
        except OSError:
            pass
        self._close_control()

    def _close_control(self) -> None:
        if self._control >= 0:
            os.close(self._control)
            self._control = -1

    def abandon(self) -> None:
        """Close the descriptors in a forked child process, without unlocking or deleting the parent's lock file."""
        self._close_control()
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def release(self) -> None:
        """Release the lock, so that another program can share the folder."""
        if self._control >= 0:
            with suppress(OSError):  # it was not locked
                filelock.unlock(self._control)
            self._close_control()
        if self._file >= 0:
            # Deleting the lock file may fail, which is harmless: Windows cannot delete an open file, and Linux cannot
            # delete another user's file.
            with suppress(OSError):
                self._path.unlink()
            filelock.unlock(self._file)
            os.close(self._file)
            self._file = -1
            if os.name == "nt":
                with suppress(OSError):  # the next program has opened it already
                    self._path.unlink()


def _is_on_own_drive(descriptor: int) -> bool:
    """Whether an open folder may lie on a removable drive: on a whole mounted file system other than the root.

    A container's volume usually does not count, because it is a bind mount of only one folder. The two files that are
    read here are described in proc(5). Raises OSError.
    """
    mount_ids = re.findall(rb"(?m)^mnt_id:\s*(\d+)", Path(f"/proc/self/fdinfo/{descriptor}").read_bytes())
    for line in Path("/proc/self/mountinfo").read_bytes().splitlines():
        mount_id, _, _, mounted_folder, mount_point, *_ = line.split(b" ")
        if mount_id in mount_ids:
            return mounted_folder == b"/" and mount_point != b"/"
    return True
