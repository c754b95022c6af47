"""A lock, so that only one program at a time shares a folder.

The lock file is in the system's folder for temporary files, because an open file in the shared folder would keep a USB
drive from being ejected. The lock file is deleted when sharing ends.
"""

from __future__ import annotations

import os
import tempfile
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.process.forks import abandon_in_child
from zyre.support.disk import filelock

__all__ = ["Claim"]

#: Permissions of the lock file. Other users must be able to open it, because they may share the same folder.
_FOR_ALL: Final = 0o644


class Claim:
    """The lock of one shared folder. Raises InvalidConfig if this or another program shares the folder already."""

    def __init__(self, folder: Path) -> None:
        about = folder.stat()  # the same for all paths to the folder, such as those of a mounted copy
        name = blake2b(f"{about.st_dev}:{about.st_ino}".encode(), digest_size=8)
        self._path = Path(tempfile.gettempdir()) / f"zyre-share-{name.hexdigest()}.lock"
        self._file = -1
        try:
            while self._file < 0:
                self._try()
        except (BlockingIOError, PermissionError):  # PermissionError if another user creates the file at this moment
            raise InvalidConfig(f"the folder {folder} is shared already: end the other program first") from None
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
            os.fchmod(file, _FOR_ALL)
        return file

    def abandon(self) -> None:
        """Called in a forked process, which must not delete the file."""
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def release(self) -> None:
        """Release the lock, so that another program can share the folder."""
        if self._file >= 0:
            with suppress(OSError):  # Windows deletes no open file, and Linux none that another user has left
                self._path.unlink()
            filelock.unlock(self._file)
            os.close(self._file)
            self._file = -1
            if os.name == "nt":
                with suppress(OSError):  # the next program has opened it already
                    self._path.unlink()
