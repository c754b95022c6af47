"""Detects damage to SQLite's write-ahead log (WAL), ``FILE-wal``, which holds the latest commits after a crash.

SQLite treats the first frame with a wrong checksum as the end of the log, and silently drops all later commits.
``read_frames`` reads past that point, so that the loss can be noticed. A truncated log looks valid, so ``TallyFile``
records the number and the totals of the last commit in a separate file.
"""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple
from zlib import crc32

from zyre.engine.storage.sqlite_rows import FILE_ID_BYTES, PAGE, Tally
from zyre.support.disk.syncing import create_private

__all__ = ["Frame", "TallyFile", "has_lost_commits", "read_frames"]

_HEADER: Final = 32
#: The header of a frame: the page number, the size of the database in pages if the frame ends a commit (otherwise 0),
#: two salts, and the checksum.
_FRAME: Final = struct.Struct(">II4s4s8s")
_TALLY: Final = struct.Struct(f">{FILE_ID_BYTES}sqqq")


class Frame(NamedTuple):
    """One entry of the write-ahead log: a new version of the database page ``number``."""

    number: int
    page: bytes
    is_intact: bool
    ends_commit: bool


def read_frames(path: Path) -> list[Frame]:
    """Return the frames of a log, including damaged ones. Raises OSError."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return []
    size = _FRAME.size + PAGE
    starts = range(_HEADER, len(data) - _FRAME.size, size)
    salts, before = data[16:24], data[24:32]
    if not starts:
        return []
    if not any(salts) or not _has_checksum(data[:24], bytes(8), before):
        salts = next(filter(any, (data[start + 8 : start + 16] for start in starts)), b"")
        before = bytes(8)
    # After a checkpoint, SQLite overwrites the log from its beginning, with new salts. Drop the stale frames at the
    # end, which still have the old salts.
    heads = [_FRAME.unpack_from(data, start) for start in starts]
    while heads and heads[-1][2] != salts[:4] and heads[-1][3] != salts[4:]:
        heads.pop()
    frames = []
    for start, (number, pages, salt, other_salt, checksum) in zip(starts, heads, strict=False):
        page = data[start + _FRAME.size : start + size].ljust(PAGE, b"\0")
        is_whole = salt + other_salt == salts and _has_checksum(data[start : start + 8] + page, before, checksum)
        frames.append(Frame(number, page, is_whole, pages > 0))
        before = checksum
    return frames


def has_lost_commits(frames: list[Frame]) -> bool:
    """Whether SQLite would drop commits because of a damaged frame.

    A crash can leave the last commit incomplete, which is normal. So this is true only if more than one commit ends at
    or after the first damaged frame.
    """
    first = next((place for place, frame in enumerate(frames) if not frame.is_intact), len(frames))
    return sum(frame.ends_commit for frame in frames[first:]) > 1


def _has_checksum(data: bytes, before: bytes, checksum: bytes) -> bool:
    """Whether ``data`` has this WAL checksum. The checksums are cumulative: ``before`` is that of the previous frame.
    Both byte orders are tried, because the log uses that of the computer that wrote it.
    """
    for order in ("<II", ">II"):
        one, two = struct.unpack(">II", before)
        for first, second in struct.iter_unpack(order, data):
            one = (one + first + two) & 0xFFFFFFFF
            two = (two + second + one) & 0xFFFFFFFF
        if struct.pack(">II", one, two) == checksum:
            return True
    return False


class TallyFile:
    """The file ``FILE-commits``, which has the number and the totals (``Tally``) of the last commit. It exists as long
    as the write-ahead log does.

    The file is never synced, and errors are ignored. That is safe, because an outdated or missing file can't make an
    intact database look damaged.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._descriptor: int | None = None

    def read(self, file_id: bytes | None) -> Tally:
        """Return the stored totals if they belong to the database ``file_id``; None matches any database. If they are
        missing or damaged, the result has the commit number 0.
        """
        with suppress(OSError, struct.error):
            data = self._path.read_bytes()
            found, *tally = _TALLY.unpack(data[:-4])
            if file_id in (None, found) and crc32(data[:-4]).to_bytes(4) == data[-4:]:
                return Tally(*tally)
        return Tally()

    def write(self, file_id: bytes, commit: int, records: int, checksums: int) -> None:
        """Record the totals of a commit that has succeeded."""
        data = _TALLY.pack(file_id, commit, records, checksums)
        data += crc32(data).to_bytes(4)
        try:
            if self._descriptor is None:
                self.remove()
                self._descriptor = create_private(self._path)
            if hasattr(os, "pwrite"):
                os.pwrite(self._descriptor, data, 0)
            else:
                os.lseek(self._descriptor, 0, os.SEEK_SET)
                os.write(self._descriptor, data)
        except OSError:
            pass

    def close(self) -> None:
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None

    def remove(self) -> None:
        self.close()
        with suppress(OSError):
            self._path.unlink()
