"""Reads and writes the checksummed rows of an open SQLite file, and maintains their totals (``Tally``).

Updating the table ``tally`` would add a page to every commit. So that table is written only when the file is closed,
and if no other row would carry the number of the commit, as after a deletion.

Each call into SQLite releases the GIL, and getting it back costs more than computing a checksum. So rows are buffered
until the next query or commit, and then written with one statement.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Generator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from zyre.engine.storage.sqlite_format import Format
from zyre.engine.storage.sqlite_rows import (
    FILE_ID_BYTES,
    MAX_ROWS_PER_STATEMENT,
    PAGE,
    SUM_MODULUS,
    Damaged,
    Row,
    Table,
    Tally,
    checksum_of,
    commit_of,
    file_id_of,
    stamp_of,
)

__all__ = ["SealedTables"]

#: Largest number of ids in one statement. Before 3.32, SQLite allows 999 values.
_MAX_IDS_PER_STATEMENT: Final = 500

#: "secure_delete" overwrites deleted rows, so that a repair can't bring them back. On macOS, fsync() leaves data in the
#: disk's cache; the two "fullfsync" options make SQLite use F_FULLFSYNC instead.
_PRAGMAS: Final = (
    "temp_store=MEMORY",  # a container may have no folder for temporary files
    "locking_mode=EXCLUSIVE",
    f"page_size={PAGE}",
    "secure_delete=ON",
    "cell_size_check=ON",
    "fullfsync=ON",
    "checkpoint_fullfsync=ON",
)


class SealedTables:
    """The tables of one database. The first change begins a transaction. All methods may raise sqlite3.Error.

    ``is_draft`` is true for the new file into which a repair copies the surviving rows.
    """

    connection: sqlite3.Connection

    def __init__(self, format: Format, *, is_draft: bool = False) -> None:
        self.format = format
        self.is_draft = is_draft
        self.file_id = os.urandom(FILE_ID_BYTES)
        """A random id of this database. Every row contains it, so it survives damage as long as one row does."""
        self.commits = self.records = self._checksums = 0
        self._committed = 0, 0
        self._tallied = 0
        """The number of the last commit that wrote the table ``tally``."""
        self._stamp = b""
        """The bytes with which the column ``seal`` begins in all rows of the next commit. Empty while nothing has
        changed.
        """
        self._unwritten: dict[Table, list[Any]] = {}
        """For each table, the values of the buffered rows, as one flat list."""
        self._shows_commit = False
        """Whether a row carries the number of the next commit. If so, that commit needn't update the table
        ``tally``.
        """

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

    def check(self, *, with_bulky: bool, format: Format | None = None) -> None:
        """Verify the structure and the rows of an existing file, and load its id and totals. ``format`` is that of the
        file, if it is not the present one. Raises Damaged."""
        format, ask = format or self.format, self.connection.execute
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
        self.file_id, self.commits = file_id_of(seal), commit_of(latest)
        self._committed = self.records, self._checksums = records, checksums % SUM_MODULUS
        self._tallied = commit_of(seal)
        self.compare(Tally(commit_of(seal), *counts))
        if with_bulky and ask(format.mismatches).fetchall():
            raise Damaged("rows are missing")

    def compare(self, tally: Tally) -> None:
        """Compare stored totals with those computed from the rows, and raise Damaged if they differ.

        Totals of any commit but the last one are ignored.
        """
        if tally.commit == self.commits and tally[1:] != self._committed:
            raise Damaged("rows are missing or outdated")

    def check_structure(self, table: Table | None = None) -> None:
        # ``quick_check`` would not compare the index with its table, and a damaged index can hide rows from a query.
        if self.connection.execute(f"PRAGMA integrity_check({table.name if table else 1})").fetchall() != [("ok",)]:
            raise Damaged("its pages do not fit together")

    # -- reading -----------------------------------------------------------------------------------------------------

    def ask(self, query: str, *values: object) -> sqlite3.Cursor:
        """Run a query without checking its rows."""
        if self._unwritten:
            self.begin()
        return self.connection.execute(query, values)

    def read(self, table: Table, clauses: str = "", *values: object) -> Generator[Row]:
        """Yield the rows of a table, and verify the checksum of each. ``clauses`` is SQL to append, such as
        ORDER BY.
        """
        cursor = self.ask(f"SELECT * FROM {table.name} {clauses}", *values)
        for row in cursor:
            if not table.is_intact(row):
                cursor.close()
                raise Damaged("a row has a wrong checksum")
            yield row

    def find(self, table: Table, id: int) -> Row | None:
        row: Row | None = self.ask(f"SELECT * FROM {table.name} WHERE id = ?", id).fetchone()
        if row is not None and not table.is_intact(row):
            raise Damaged("a row has a wrong checksum")
        return row

    def select(self, table: Table, condition: str, *values: object, limit: int | None = None) -> list[Row]:
        """Return ``id`` and ``seal`` of the rows that meet a condition, in the form that ``delete`` needs.

        The query tests the condition both in the index and in the table, so that damage to one of them can't select a
        wrong row.
        """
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
        """Begin a transaction if there is none, and pass the buffered rows to SQLite."""
        self._stamp = self._stamp or stamp_of(self.file_id, self.commits + 1)
        if not self.connection.in_transaction:
            self.connection.execute("BEGIN IMMEDIATE")
        self._write_collected()

    def _write_collected(self) -> None:
        while self._unwritten:
            table, values = self._unwritten.popitem()
            self.connection.execute(table.replace[len(values) // table.width], values)

    def write(self, table: Table, row: list[Any]) -> None:
        """Store a row. ``row[1]`` is the column ``seal``, which has the checksum. The caller sets it to the seal of the
        row that is being replaced, or to None for a new row. This method overwrites it with the new seal.
        """
        former = row[1]
        row[1] = self._stamp = self._stamp or stamp_of(self.file_id, self.commits + 1)
        checksum = table.checksum(row)
        row[1] += checksum.to_bytes(4)
        if table.is_bulky:
            self.begin()
            # Prefer UPDATE to REPLACE, because UPDATE doesn't rewrite the pages of a large row that stay the same.
            if former is None or not self.connection.execute(table.update, (*row[1:], row[0])).rowcount:
                self.connection.execute(table.replace[1], row)
            return
        self._shows_commit = True
        self._checksums += checksum if former is None else checksum - checksum_of(former)
        self.records += former is None and table is self.format.records
        values = self._unwritten.setdefault(table, [])
        values += row
        if len(values) == MAX_ROWS_PER_STATEMENT * table.width:
            self.begin()

    def delete(self, table: Table, rows: Sequence[Row]) -> None:
        for start in range(0, len(rows), _MAX_IDS_PER_STATEMENT):
            ids = [row[0] for row in rows[start : start + _MAX_IDS_PER_STATEMENT]]
            self.begin()
            self.connection.execute(f"DELETE FROM {table.name} WHERE id IN ({','.join('?' * len(ids))})", ids)
        if rows and not table.is_bulky:
            self._shows_commit = False
            self._checksums -= sum(checksum_of(row[1]) for row in rows)
            self.records -= len(rows) if table is self.format.records else 0

    def commit(self) -> None:
        if not self._stamp:
            return
        tally = self.records, self._checksums % SUM_MODULUS
        if with_tally := not self._shows_commit or not self.commits:
            seal = self._stamp + self.format.tally.checksum((1, self._stamp, *tally)).to_bytes(4)
            self._unwritten[self.format.tally] = [1, seal, *tally]
        if len(self._unwritten) == 1 and not self.connection.in_transaction:
            self._write_collected()  # a single statement is atomic without BEGIN and COMMIT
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
        with suppress(sqlite3.Error):  # after some errors, SQLite has already rolled back
            self.connection.execute("ROLLBACK")
