"""Adds a checksum to each row of an SQLite table, because SQLite itself does not detect corrupted values (bit rot).

Each table begins with the columns ``id`` and ``seal``:

    seal    a constant, 3 bytes | random id of the file, 5 | number of the commit, 8 | CRC-32, 4

The CRC covers the rest of the seal, the names of the format and the table, and all values. To detect missing and
outdated rows, the file also stores totals (``Tally``): the number of records, and the sum of all checksums.
"""

from __future__ import annotations

import sqlite3
import struct
from collections.abc import Sequence
from typing import Any, Final, NamedTuple, TypeAlias
from zlib import crc32

__all__ = [
    "FILE_ID_BYTES",
    "MAX_ROWS_PER_STATEMENT",
    "PAGE",
    "SUM_MODULUS",
    "Damaged",
    "Row",
    "Table",
    "Tally",
    "checksum_of",
    "commit_of",
    "is_damage",
    "file_id_of",
    "stamp_of",
]

Row: TypeAlias = Sequence[Any]
"""The values of all columns, beginning with ``id`` and ``seal``."""

PAGE: Final = 4096
_MAGIC: Final = b"\xf5z\xc1"
FILE_ID_BYTES: Final = 5
#: Largest number of rows that one statement writes. The limit is small because each row count needs its own prepared
#: statement in the cache.
MAX_ROWS_PER_STATEMENT: Final = 16
#: Sums of checksums are taken modulo this number, so that SQLite can store them.
SUM_MODULUS: Final = 1 << 62

#: Errors that come from the environment, such as a full disk or a lock, and don't mean that the file is damaged.
_ENVIRONMENT_ERRORS: Final = frozenset(
    {
        sqlite3.SQLITE_BUSY,
        sqlite3.SQLITE_LOCKED,
        sqlite3.SQLITE_FULL,
        sqlite3.SQLITE_IOERR,
        sqlite3.SQLITE_PERM,
        sqlite3.SQLITE_CANTOPEN,
        sqlite3.SQLITE_READONLY,
        sqlite3.SQLITE_PROTOCOL,
        sqlite3.SQLITE_TOOBIG,
    }
)


class Tally(NamedTuple):
    """The totals of a database after a commit: the number of records, and the sum of the checksums of all rows."""

    commit: int = 0
    records: int = 0
    checksums: int = 0


class Damaged(sqlite3.DatabaseError):
    """SQLite can read the file, but its content is wrong."""


def is_damage(error: BaseException) -> bool:
    """Whether an error is due to the content of a file."""
    code = getattr(error, "sqlite_errorcode", None)
    if code is None:  # Python raises OperationalError for text that is not UTF-8
        return isinstance(error, (Damaged, UnicodeDecodeError, sqlite3.OperationalError))
    return code == sqlite3.SQLITE_IOERR_SHORT_READ or code & 0xFF not in _ENVIRONMENT_ERRORS


class Table:
    """A table in which each row has a checksum, in the column ``seal``.

    ``integers``, ``reals``, ``texts`` and ``blobs`` name the other columns of each type, separated by spaces. A table
    that ``is_bulky`` holds large payloads for the rows of another table. Its rows are left out of the totals
    (``Tally``), so that a large file can be opened without reading them.
    """

    def __init__(
        self, format: str, name: str, *, integers: str = "", reals: str = "", texts: str = "", blobs: str = "",
        is_bulky: bool = False,
    ) -> None:  # fmt: skip
        self.name = name
        self.is_bulky = is_bulky
        kinds = {"INTEGER": integers.split(), "REAL": reals.split(), "TEXT": texts.split(), "BLOB": blobs.split()}
        columns = [f"{column} {kind}" for kind, names in kinds.items() for column in names]
        self.width = 2 + len(columns)
        self.create = f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, seal BLOB, {', '.join(columns)})"
        values = f"({','.join('?' * self.width)})"
        self.replace = [
            f"REPLACE INTO {name} VALUES {','.join([values] * rows)}" for rows in range(MAX_ROWS_PER_STATEMENT + 1)
        ]
        """The REPLACE statements, indexed by the number of rows that they write."""
        changes = (f"{column.split()[0]} = ?" for column in ("seal", *columns))
        self.update = f"UPDATE {name} SET {', '.join(changes)} WHERE id = ?"
        self._seed = crc32(f"{format} {name}".encode())
        self._texts = 2 + len(kinds["INTEGER"]) + len(kinds["REAL"])
        self._blobs = self._texts + len(kinds["TEXT"])
        self._pack = struct.Struct(
            f">q16s{len(kinds['INTEGER'])}q{len(kinds['REAL'])}d{self.width - self._texts}I"
        ).pack

    def checksum(self, row: Row) -> int:
        """Compute the checksum of a row. Only the first 16 bytes of its ``seal`` are used, so the rest may be
        missing.
        """
        texts, blobs = self._texts, self._blobs
        value = crc32(self._pack(*row[:texts], *map(len, row[texts:])) + "".join(row[texts:blobs]).encode(), self._seed)
        for blob in row[blobs:]:
            value = crc32(blob, value)
        return value

    def is_intact(self, row: Row) -> bool:
        try:
            return bool(self.checksum(row).to_bytes(4) == row[1][16:])
        except struct.error, TypeError:  # SQLite allows any type in any column
            return False


def stamp_of(file_id: bytes, commit: int) -> bytes:
    """The part of a seal before the checksum."""
    return _MAGIC + file_id + commit.to_bytes(8)


def file_id_of(seal: bytes) -> bytes:
    return seal[3:8]


def commit_of(seal: bytes) -> int:
    return int.from_bytes(seal[8:16])


def checksum_of(seal: bytes) -> int:
    return int.from_bytes(seal[16:])
