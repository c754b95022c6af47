"""A lock, so that only one program at a time shares a folder.

The lock file is in the system's folder for temporary files, because an open file in the shared folder would keep a USB
drive from being ejected. The lock file is deleted when sharing ends.

Containers that use the same volume do not see each other's temporary files, and some have no folder for them. So the
control folder within the shared folder is locked, too, unless it lies on a drive that a person may want to eject.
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

__all__ = ["Claim"]

#: Permissions of the lock file. Other users must be able to open it, because they may share the same folder.
_FOR_ALL: Final = 0o644


class Claim:
    """The lock of one shared folder. Raises InvalidConfig if this or another program shares the folder already."""

    def __init__(self, folder: Path) -> None:
        about = folder.stat()  # the same for all paths to the folder, such as those of a mounted copy
        name = blake2b(f"{about.st_dev}:{about.st_ino}".encode(), digest_size=8)
        temporary = system_folder()
        self._path = (temporary or folder) / f"zyre-share-{name.hexdigest()}.lock"
        self._file = self._control = -1
        try:
            while temporary and self._file < 0:
                self._try()
            self._lock_control(folder / CONTROL, is_only_lock=temporary is None)
        except (BlockingIOError, PermissionError):  # PermissionError if another user creates the file at this moment
            self.release()
            raise InvalidConfig(
                f"the folder {folder} is shared already: end the other program first, or close() its SharedFolder in "
                "this one"
            ) from None
        abandon_in_child(self)

    def _try(self) -> None:
        """Try to lock the file. This fails if the program that had locked it deletes it at this moment."""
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
        try:  # with O_CREAT, Linux refuses to open the file of another user
            return os.open(self._path, os.O_RDWR)  # on NFS, only a file that is open for writing can be locked
        except PermissionError:
            with suppress(FileNotFoundError):
                return os.open(self._path, os.O_RDONLY)
        except FileNotFoundError:
            pass
        file = os.open(self._path, os.O_RDWR | os.O_CREAT, _FOR_ALL)
        if hasattr(os, "fchmod"):  # not on Windows, where each user has a folder for temporary files
            with if_supported():
                os.fchmod(file, _FOR_ALL)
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
        except OSError:  # Windows cannot open a folder, NFS cannot lock one, and only Linux tells its mount
            pass
        self._close_control()

    def _close_control(self) -> None:
        if self._control >= 0:
            os.close(self._control)
            self._control = -1

    def abandon(self) -> None:
        """Called in a forked process, which must not delete the file."""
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
            with suppress(OSError):  # Windows deletes no open file, and Linux none that another user has left
                self._path.unlink()
            filelock.unlock(self._file)
            os.close(self._file)
            self._file = -1
            if os.name == "nt":
                with suppress(OSError):  # the next program has opened it already
                    self._path.unlink()


def _is_on_own_drive(descriptor: int) -> bool:
    """Whether an open folder lies on a whole file system that is not the root. A container's volume is usually only a
    folder of a file system. Raises OSError. The two files are described in proc(5)."""
    mount_ids = re.findall(rb"(?m)^mnt_id:\s*(\d+)", Path(f"/proc/self/fdinfo/{descriptor}").read_bytes())
    for line in Path("/proc/self/mountinfo").read_bytes().splitlines():
        mount_id, _, _, mounted_folder, mount_point, *_ = line.split(b" ")
        if mount_id in mount_ids:
            return mounted_folder == b"/" and mount_point != b"/"
    return True
