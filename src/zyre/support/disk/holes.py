"""Writes and copies files so that holes stay holes: a disk image of 100 GB with 1 GB of data takes 1 GB as a copy."""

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
    """Like ``write_at``, but skips the blocks that contain only zeros. So the file must be new, or have zeros at this
    place. The caller must set its size with ``truncate``, because skipped zeros at the end do not make it longer."""
    view, first = memoryview(data), -offset % _BLOCK
    begin = first if _ZEROS.startswith(view[:first]) else 0  # the rest of a block that the previous write has begun
    for start in _zero_blocks(view, first):
        if start > begin:
            write_at(file, offset + begin, view[begin:start])
        begin = start + _BLOCK
    write_at(file, offset + begin, view[begin:])


def _zero_blocks(view: memoryview, first: int) -> Iterator[int]:
    """Yield the positions of the blocks with only zeros. The first block begins at ``first``."""
    # Most blocks are ruled out by their first byte, so usual data cost one search instead of a loop in Python.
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
    """A new file that is written from its beginning to its end, with holes for the zeros. It has ``mode`` from the
    start, less the umask. Raises OSError, also if the file exists."""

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
    """Like ``shutil.copyfile``, but holes stay holes, and the copy is a new file with the mode 600. The caller gives it
    its final mode; ``copy_file`` takes that of the source. Raises OSError."""
    if not stat.S_ISREG(os.stat(source).st_mode):  # opening a named pipe would wait for a writer
        raise OSError(errno.EINVAL, "it is not a regular file", os.fspath(source))
    with FileIO(source) as original:
        remove_file(target)  # an existing file would keep its mode, and another user may have it open
        with FileIO(create_private(target), "w") as copy:
            offset = 0
            while True:
                offset = _seek_data(original, offset)
                if not (data := original.read(_CHUNK)):
                    break
                write_sparse(copy, offset, data)
                offset += len(data)
            copy.truncate(offset)


def _seek_data(file: FileIO, offset: int) -> int:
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
