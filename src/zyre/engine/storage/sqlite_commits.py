"""Reveals commits that are missing from SQLite's write-ahead log, ``FILE-wal``.

After a crash, the log holds the latest commits. If it is damaged, truncated or missing, SQLite silently drops commits,
and the database looks intact. So the number of the last commit is also kept in a file of its own.
"""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final
from zlib import crc32

from zyre.engine.storage.sqlite_rows import FILE_ID_BYTES, Tally
from zyre.support.disk.syncing import create_private

__all__ = ["TallyFile"]

_TALLY: Final = struct.Struct(f">{FILE_ID_BYTES}sqqq")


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
