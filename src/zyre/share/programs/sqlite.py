"""Merges an SQLite database with its *sidecars*, the files ``-wal``, ``-journal`` and ``-shm``, into a single file.

A database is only consistent together with the sidecars from the same moment, and several files cannot be replaced
atomically. So only the merged file is shared. The formats are described at https://www.sqlite.org/fileformat2.html.
"""

from __future__ import annotations

import errno
import os
from contextlib import closing
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.in_use import SQLITE_HEADER, must_wait

__all__ = ["JOURNALS", "SIDECARS", "MIN_PAGE_BYTES", "database_of", "merge_journals", "is_database"]

#: The sidecars that can hold a part of the database's content. ``-shm`` is only an index for running programs.
JOURNALS: Final = ("-wal", "-journal")
SIDECARS: Final = (*JOURNALS, "-shm")

_WAL: Final = b"\x37\x7f\x06"
_JOURNAL: Final = b"\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"
#: The size of a database is a multiple of this number of bytes; see https://www.sqlite.org/fileformat.html#pages.
MIN_PAGE_BYTES: Final = 512


def database_of(sidecar: str) -> str:
    """Return the path of the database, given that of a sidecar."""
    return sidecar.rpartition("-")[0]


def is_database(file: str) -> bool:
    """Whether a file is a database. An encrypted or a new one can be recognized only by its sidecars."""
    return any(
        _read(file + suffix, 0, len(magic)) == magic
        for suffix, magic in (("", SQLITE_HEADER), ("-wal", _WAL), ("-journal", _JOURNAL))
    )


def _read(file: str, offset: int, length: int) -> bytes:
    """Read a part of a file, or return empty bytes if that fails. A negative ``offset`` counts from the end."""
    try:
        with open_user_file(file) as opened:
            opened.seek(offset, os.SEEK_END if offset < 0 else os.SEEK_SET)
            return opened.read(length)
    except OSError:
        return b""


def merge_journals(file: str) -> None:
    """Let SQLite merge the journals into the main file: it checkpoints committed transactions, and rolls back an
    unfinished one, as after a crash. Raises FileBusy if a program has the database open, and OSError.
    """
    # A journal that ends with this magic number names a super-journal. That can be any file on the disk, and SQLite
    # would delete it during the recovery.
    if _read(f"{file}-journal", -len(_JOURNAL), len(_JOURNAL)) == _JOURNAL:
        raise OSError(errno.ENOTSUP, "it has an unfinished transaction with other databases")
    import sqlite3  # imported here, because most folders have no database

    try:
        with closing(sqlite3.connect(file, timeout=0, isolation_level=None)) as database:
            for statement in ("pragma locking_mode=exclusive", "begin exclusive", "rollback"):
                database.execute(statement)
            database.execute("pragma wal_checkpoint(truncate)")
        # Open the database once more, without the exclusive lock: only then does SQLite delete a leftover -shm file.
        if os.path.exists(f"{file}-shm"):
            with closing(sqlite3.connect(file, timeout=0)) as database:
                database.execute("pragma schema_version")
    except sqlite3.Error as error:
        if getattr(error, "sqlite_errorcode", 0) & 0xFF == sqlite3.SQLITE_BUSY:
            raise must_wait(file) from None
        raise OSError(errno.ENOTSUP, f"SQLite cannot open it ({error}), so it waits until its program ends") from None
