"""Reads users' files. Unlike ``open``, this leaves the locks of the program in place; see ``descriptors``."""

from __future__ import annotations

import errno
import os
import stat
import sys
from collections.abc import Buffer
from io import BufferedReader, RawIOBase
from typing import Final, TypeAlias

from zyre.support.disk.descriptors import borrow, give_back

__all__ = ["UserFile", "have_same_content", "open_user_file", "read_at", "read_user_file"]

_Path: TypeAlias = "str | os.PathLike[str]"

#: Number of bytes that are compared at a time.
_BLOCK_BYTES: Final = 1 << 20


def read_at(descriptor: int, offset: int, length: int) -> bytes:
    """Read from a borrowed descriptor. The result is shorter only at the end of the file. Raises OSError."""
    data = b""
    while len(data) < length:
        if sys.platform == "win32":
            os.lseek(descriptor, offset + len(data), os.SEEK_SET)
            piece = os.read(descriptor, length - len(data))
        else:
            piece = os.pread(descriptor, length - len(data), offset + len(data))
        if not piece:
            break
        data += piece
    return data


class UserFile(RawIOBase):
    """A user's file, open for reading without a buffer. Raises OSError."""

    def __init__(self, path: _Path) -> None:
        self.name, self._position = os.fspath(path), 0
        try:
            self._descriptor = borrow(path)
        except BaseException:
            super().close()
            raise

    def fileno(self) -> int:
        """Return the descriptor. Other threads share it, so its position is meaningless."""
        if self.closed:
            raise ValueError(f"{self.name} is closed")
        return self._descriptor.number

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        if whence == os.SEEK_CUR:
            offset, whence = self._position + offset, os.SEEK_SET
        self._position = os.lseek(self.fileno(), offset, whence)
        return self._position

    def tell(self) -> int:
        return self._position

    def read(self, size: int = -1, /) -> bytes:
        if size < 0:
            return self.readall()
        data = read_at(self.fileno(), self._position, size)
        self._position += len(data)
        return data

    def readinto(self, buffer: Buffer, /) -> int:
        view = memoryview(buffer).cast("B")
        data = self.read(len(view))
        view[: len(data)] = data
        return len(data)

    def close(self) -> None:
        if not self.closed:
            super().close()
            give_back(self._descriptor)


def open_user_file(path: _Path) -> BufferedReader:
    """Like ``open(path, "rb")``, for regular files. Raises OSError."""
    mode = os.stat(path).st_mode
    if stat.S_ISDIR(mode):
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), os.fspath(path))
    if not stat.S_ISREG(mode):
        raise OSError(errno.EINVAL, "it is not a regular file", os.fspath(path))
    return BufferedReader(UserFile(path))


def read_user_file(path: _Path) -> bytes:
    """Like ``Path.read_bytes``. Raises OSError."""
    with open_user_file(path) as file:
        return file.read()


def have_same_content(one: _Path, other: _Path) -> bool:
    """Whether two paths lead to regular files with equal content. Raises OSError."""
    first, second = os.stat(one), os.stat(other)
    if not (stat.S_ISREG(first.st_mode) and stat.S_ISREG(second.st_mode) and first.st_size == second.st_size):
        return False
    with UserFile(one) as file, UserFile(other) as other_file:
        while block := file.read(_BLOCK_BYTES):
            if block != other_file.read(_BLOCK_BYTES):
                return False
        return not other_file.read(1)
