"""Writes and copies sparse files without filling their holes (ranges of zeros that take no disk space). For example,
the copy of a 100 GB disk image with 1 GB of data takes only 1 GB.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
import threading
from collections.abc import Iterator
from io import FileIO
from typing import Final

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.syncing import create_private
from zyre.support.disk.user_files import UserFile

__all__ = ["SparseFile", "append_sparse", "copy_content", "occupied_bytes", "write_at", "write_sparse"]

#: The smallest hole, in bytes. Usual file systems store files in blocks of this size.
_BLOCK: Final = 4096
_ZEROS: Final = bytes(_BLOCK)
#: Number of bytes that are copied at a time.
_CHUNK: Final = 1 << 20
#: Windows cannot write at an offset in one step. This lock keeps other threads from moving the file position between
#: the seek and the write.
_SEEKING: Final = threading.Lock()


def write_at(file: FileIO, offset: int, data: bytes | memoryview) -> None:
    """Write data at an offset, from any thread. Raises OSError."""
    view = memoryview(data)
    while view:
        if hasattr(os, "pwrite"):
            written = os.pwrite(file.fileno(), view, offset)
        else:  # Windows
            with _SEEKING:
                file.seek(offset)
                written = FileIO.write(file, view)
        view, offset = view[written:], offset + written


def write_sparse(file: FileIO, offset: int, data: bytes | memoryview) -> None:
    """Like ``write_at``, but skips blocks that contain only zeros, so that they become holes.

    The file must be new, or already have zeros in this range. The caller must set the final size with ``truncate``,
    because zeros that are skipped at the end do not extend the file.
    """
    view, first = memoryview(data), -offset % _BLOCK
    # Skip the bytes before the first block boundary if they are all zeros.
    begin = first if _ZEROS.startswith(view[:first]) else 0
    for start in _zero_blocks(view, first):
        if start > begin:
            write_at(file, offset + begin, view[begin:start])
        begin = start + _BLOCK
    write_at(file, offset + begin, view[begin:])


def _zero_blocks(view: memoryview, first: int) -> Iterator[int]:
    """Yield the positions of the blocks with only zeros. The first block begins at ``first``."""
    # A loop over all blocks would be slow in Python. Most blocks of ordinary data do not begin with a zero, so we
    # search the first bytes of all blocks in one call, and examine only the blocks that do.
    first_bytes, number = view[first::_BLOCK].tobytes(), -1
    while (number := first_bytes.find(0, number + 1)) >= 0:
        start = first + number * _BLOCK
        if _ZEROS.startswith(view[start : start + _BLOCK]):
            yield start


def append_sparse(file: FileIO, size: int, data: bytes | memoryview) -> None:
    """Add data to the end of a file that has ``size`` bytes, with holes for their zeros. Raises OSError."""
    write_sparse(file, size, data)
    if data and data[-1] == 0:
        file.truncate(size + len(data))


class SparseFile(FileIO):
    """A new file that is written sequentially, and in which blocks of zeros become holes. It is created with the
    permissions ``mode``, reduced by the umask. Raises OSError, for example if the file already exists.
    """

    def __init__(self, path: str | os.PathLike[str], mode: int = 0o666) -> None:
        super().__init__(path, "x", opener=lambda name, flags: os.open(name, flags, mode))
        self._size = 0

    def write(self, data: bytes | memoryview, /) -> int:  # type: ignore[override]
        """Add all of ``data`` to the file."""
        view = memoryview(data)
        append_sparse(self, self._size, view)
        self._size += len(view)
        return len(view)


def copy_content(source: str | os.PathLike[str], target: str | os.PathLike[str]) -> None:
    """Like ``shutil.copyfile``, but keeps holes, and always creates a new file with the permissions 600. The caller
    sets the final permissions, as ``copy_file`` does. Raises OSError.
    """
    if not stat.S_ISREG(os.stat(source).st_mode):  # opening a named pipe would wait for a writer
        raise OSError(errno.EINVAL, "it is not a regular file", os.fspath(source))
    with UserFile(source) as original:
        remove_file(target)  # do not reuse an existing file: it would keep its mode, and another user may have it open
        with FileIO(create_private(target), "w") as copy:
            offset = 0
            while True:
                offset = _seek_data(original, offset)
                if not (data := original.read(_CHUNK)):
                    break
                write_sparse(copy, offset, data)
                offset += len(data)
            copy.truncate(offset)


def _seek_data(file: UserFile, offset: int) -> int:
    """Move the position of a file past the hole at ``offset``, if there is one. Returns the new position."""
    if sys.platform == "linux":  # Windows lacks SEEK_DATA, and on macOS it may skip data
        try:
            return file.seek(offset, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # no more data follow
                return file.seek(0, os.SEEK_END)
    return file.seek(offset)


def occupied_bytes(about: os.stat_result) -> int:
    """Return the size of a file without its holes."""
    # Windows counts no blocks, and its files have no holes.
    return min(about.st_size, about.st_blocks * 512) if hasattr(about, "st_blocks") else about.st_size
