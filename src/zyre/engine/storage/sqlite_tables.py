"""Reads and writes the sealed rows of an open SQLite file, and keeps their tally.

The table ``tally`` would add a page to every commit. So it is written only if no other row shows the number of the
commit, as after a deletion, and when the file is closed.

Each call of SQLite lets other threads take Python's lock, which costs more than a checksum. So rows are collected until
the next query or commit, and written with one statement.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Generator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from zyre.engine.storage.sqlite_format import Format
from zyre.engine.storage.sqlite_rows import (
    MARK_BYTES,
    MOST_ROWS,
    PAGE,
    SUMS,
    Damaged,
    Row,
    Table,
    Tally,
    checksum_of,
    commit_of,
    mark_of,
    stamp_of,
)

__all__ = ["SealedTables"]

#: Largest number of ids in one statement. Older versions of SQLite allow 999 values.
_MOST_IDS: Final = 500

#: With "secure_delete", deleted rows are overwritten, so that a repair cannot find them. On macOS, fsync() leaves data
#: in the disk's cache. With the two options "fullfsync", SQLite uses F_FULLFSYNC instead.
_PRAGMAS: Final = (
    "locking_mode=EXCLUSIVE",
    f"page_size={PAGE}",
    "secure_delete=ON",
    "cell_size_check=ON",
    "fullfsync=ON",
    "checkpoint_fullfsync=ON",
)


class SealedTables:
    """The tables of one format. The first change begins a transaction. All methods raise sqlite3.Error.

    A file that ``is_draft`` is being filled with the rest of a damaged one.
    """

    connection: sqlite3.Connection

    def __init__(self, format: Format, *, is_draft: bool = False) -> None:
        self.format = format
        self.is_draft = is_draft
        self.mark = os.urandom(MARK_BYTES)
        """Identifies the file. It is in every seal, so it survives as long as one row does."""
        self.commits = self.records = self._checksums = 0
        self._committed = 0, 0
        self._tallied = 0
        """The commit that has last written the table ``tally``."""
        self._stamp = b""
        """The beginning of the seals of the next commit; empty while nothing has changed."""
        self._unwritten: dict[Table, list[Any]] = {}
        """The values of the collected rows, one row after the other."""
        self._shows_commit = False
        """Whether a row has the number of the next commit, so that the table ``tally`` can stay behind."""

    def connect(self, path: str | os.PathLike[str], timeout: float = 0.0) -> None:
        self.connection = sqlite3.connect(path, timeout=timeout, isolation_level=None, check_same_thread=False)
        for pragma in _PRAGMAS:
            self.connection.execute(f"PRAGMA {pragma}")

    def create(self, about: Mapping[str, str]) -> None:
        """Create the tables."""
        self.begin()
        self.records = self._checksums = 0
        for statement in self.format.schema:
            self.connection.execute(statement)
        facts = {"format": self.format.name, "version": self.format.version_text, **about}
        for id, fact in enumerate(facts.items(), 1):
            self.write(self.format.about, [id, None, *fact])

    def check(self, *, with_bulky: bool) -> None:
        """Check the structure and the rows of an existing file, and continue with their tally."""
        format, ask = self.format, self.connection.execute
        self.check_structure(None if with_bulky else format.records)
        if not set(format.schema) <= {statement for (statement,) in ask("SELECT sql FROM sqlite_master")}:
            raise Damaged("its tables have changed")
        _, seal, *counts = self.require(format.tally, 1)
        latest, records, checksums = seal, 0, 0
        for table in format.tables:
            for row in self.read(table) if with_bulky or not table.is_bulky else ():
                latest = max(latest, row[1])
                records += table is format.records
                checksums += 0 if table.is_bulky else checksum_of(row[1])
        self.mark, self.commits = mark_of(seal), commit_of(latest)
        self._committed = self.records, self._checksums = records, checksums % SUMS
        self._tallied = commit_of(seal)
        self.compare(Tally(commit_of(seal), *counts))
        if with_bulky and ask(format.mismatches).fetchall():
            raise Damaged("rows are missing")

    def compare(self, tally: Tally) -> None:
        """Check the rows with a tally, if it is that of the last commit."""
        if tally.commit == self.commits and tally[1:] != self._committed:
            raise Damaged("rows are missing or outdated")

    def check_structure(self, table: Table | None = None) -> None:
        if self.connection.execute(f"PRAGMA integrity_check({table.name if table else 1})").fetchall() != [("ok",)]:
            raise Damaged("its pages do not fit together")

    # -- reading -----------------------------------------------------------------------------------------------------

    def ask(self, query: str, *values: object) -> sqlite3.Cursor:
        """Run a query without checking its rows."""
        if self._unwritten:
            self.begin()
        return self.connection.execute(query, values)

    def read(self, table: Table, clauses: str = "", *values: object) -> Generator[Row, None, None]:
        """Iterate over checked rows. ``clauses`` follow the name of the table in the query."""
        cursor = self.ask(f"SELECT * FROM {table.name} {clauses}", *values)
        for row in cursor:
            if not table.is_whole(row):
                cursor.close()
                raise Damaged("a row has a wrong checksum")
            yield row

    def find(self, table: Table, id: int) -> Row | None:
        row: Row | None = self.ask(f"SELECT * FROM {table.name} WHERE id = ?", id).fetchone()
        if row is not None and not table.is_whole(row):
            raise Damaged("a row has a wrong checksum")
        return row

    def select(self, table: Table, condition: str, *values: object, limit: int | None = None) -> list[Row]:
        """Return id and seal of the first rows that meet a condition, for ``delete``. The condition is checked in the
        index and in the table, so that damage to one of them selects no other row."""
        first = "" if limit is None else f"ORDER BY +id LIMIT {limit}"
        query = (
            f"SELECT group_concat(id || ' ' || hex(seal)) FROM (SELECT id FROM {table.name} WHERE {condition} {first}) "
            f"CROSS JOIN {table.name} NOT INDEXED USING (id) WHERE {condition}"
        )
        ((found,),) = self.ask(query, *values, *values)
        pairs = (row.split(" ") for row in found.split(",")) if found else ()
        return [(int(id), bytes.fromhex(seal)) for id, seal in pairs]

    def require(self, table: Table, id: int) -> Row:
        """Return a row that must be there."""
        row = self.find(table, id)
        if row is None:
            raise Damaged("a row is missing")
        return row

    def last_id(self, table: Table) -> int:
        return max((row[0] for row in self.read(table, "ORDER BY id DESC LIMIT 1")), default=0)

    # -- writing -----------------------------------------------------------------------------------------------------

    def begin(self) -> None:
        """Begin a transaction if there is none, and pass the collected rows to SQLite."""
        self._stamp = self._stamp or stamp_of(self.mark, self.commits + 1)
        if not self.connection.in_transaction:
            self.connection.execute("BEGIN IMMEDIATE")
        self._write_collected()

    def _write_collected(self) -> None:
        while self._unwritten:
            table, values = self._unwritten.popitem()
            self.connection.execute(table.replace[len(values) // table.width], values)

    def write(self, table: Table, row: list[Any]) -> None:
        """Store a row, and put its new seal into it. It comes with the seal of the row that it replaces, or None."""
        former = row[1]
        row[1] = self._stamp = self._stamp or stamp_of(self.mark, self.commits + 1)
        checksum = table.checksum(row)
        row[1] += checksum.to_bytes(4)
        if table.is_bulky:
            self.begin()
            # UPDATE leaves the pages alone that do not change.
            if former is None or not self.connection.execute(table.update, (*row[1:], row[0])).rowcount:
                self.connection.execute(table.replace[1], row)
            return
        self._shows_commit = True
        self._checksums += checksum if former is None else checksum - checksum_of(former)
        self.records += former is None and table is self.format.records
        values = self._unwritten.setdefault(table, [])
        values += row
        if len(values) == MOST_ROWS * table.width:
            self.begin()

    def delete(self, table: Table, rows: Sequence[Row]) -> None:
        for start in range(0, len(rows), _MOST_IDS):
            ids = [row[0] for row in rows[start : start + _MOST_IDS]]
            self.begin()
            self.connection.execute(f"DELETE FROM {table.name} WHERE id IN ({','.join('?' * len(ids))})", ids)
        if rows and not table.is_bulky:
            self._shows_commit = False
            self._checksums -= sum(checksum_of(row[1]) for row in rows)
            self.records -= len(rows) if table is self.format.records else 0

    def commit(self) -> None:
        if not self._stamp:
            return
        tally = self.records, self._checksums % SUMS
        if with_tally := not self._shows_commit or not self.commits:
            seal = self._stamp + self.format.tally.checksum((1, self._stamp, *tally)).to_bytes(4)
            self._unwritten[self.format.tally] = [1, seal, *tally]
        if len(self._unwritten) == 1 and not self.connection.in_transaction:
            self._write_collected()  # a single statement is a transaction
        else:
            self.begin()
            self.connection.execute("COMMIT")
        self.commits += 1
        self._committed, self._stamp, self._shows_commit = tally, b"", False
        if with_tally:
            self._tallied = self.commits

    def rollback(self) -> None:
        """Drop the changes since the last commit."""
        self.records, self._checksums = self._committed
        self._stamp, self._shows_commit = b"", False
        self._unwritten.clear()
        with suppress(sqlite3.Error):  # after some errors, SQLite has already done it
            self.connection.execute("ROLLBACK")
