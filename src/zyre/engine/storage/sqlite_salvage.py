"""Copies the rows that SQLite can still read from a damaged file, and says what is lost.

SQLite cannot reach the rows on or below a damaged page, nor the commits that follow damage in its write-ahead log. The
totals of the last commit (``Tally``) show whether rows are missing.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from zyre.engine.storage.sqlite_format import Format
from zyre.engine.storage.sqlite_rows import (
    SUM_MODULUS,
    Row,
    Table,
    Tally,
    checksum_of,
    commit_of,
    file_id_of,
    is_damage,
)
from zyre.engine.storage.sqlite_tables import SealedTables

__all__ = ["Salvage"]

#: The ids of all rows are below this number.
_END_OF_IDS: Final = 1 << 62
#: Number of ids at each end of damage that are tried one by one. A page has fewer than 150 rows.
_NEAR_IDS: Final = 512
_ZEROED_SECTOR: Final = bytes(512)


class Salvage:
    """The content of a damaged file. ``is_cut`` tells whether the file ends in the middle of a page. Raises
    sqlite3.Error, but not for damage."""

    def __init__(self, format: Format, connection: sqlite3.Connection, *, is_cut: bool) -> None:
        self._format = format
        self._connection = connection
        self._is_cut = is_cut
        # With the first setting, SQLite reads a truncated file, and skips the damaged parts of the schema. With the
        # second one, a damaged row doesn't cost the other rows of its page.
        connection.execute("PRAGMA writable_schema=ON")
        connection.execute("PRAGMA cell_size_check=OFF")
        first = next((row for table in (format.tally, *format.tables) for row in self._intact_rows(table)), None)
        self.file_id = None if first is None else file_id_of(first[1])
        """The id of this database, or None if no row with a right checksum was found."""

    def about(self) -> dict[str, str]:
        """Return the surviving entries of the table ``about``, such as the version and the owner."""
        rows = self._former_rows("about") if self.file_id is None else self._intact_rows(self._format.about)
        return {row[-2]: row[-1] for row in rows}

    def copy_to(self, draft: SealedTables, noted: Tally) -> str | None:
        """Write the readable rows to ``draft``. Returns the words that describe the loss, or None if nothing is lost.
        ``noted`` are the totals from ``FILE-commits``.
        """
        format = self._format
        if self.file_id is None:
            format.upgrade(self._former_rows, draft)
            left = _left(format, draft)
            doubt = " from a version without checksums" if left else ""
            return f"{left} {format.noun} are left{doubt}, and any others are lost"
        stored = [Tally(commit_of(row[1]), *row[2:]) for row in self._intact_rows(format.tally)]
        latest, checksums = max((each.commit for each in stored), default=0), 0
        for table in format.tables:
            for row in self._intact_rows(table):
                latest = max(latest, commit_of(row[1]))
                checksums += 0 if table.is_bulky else checksum_of(row[1])
                if table is not format.about:
                    draft.write(table, [row[0], None, *row[2:]])
        tally, left = max([noted, *stored]), _left(format, draft)
        is_exact = tally.commit >= latest and tally.checksums == checksums % SUM_MODULUS
        doubt = "" if is_exact else ", and finished ones may repeat"
        # If the totals are of another commit than the rows, finished records may make up for lost ones in the count.
        if not is_exact and (tally.commit != latest or left > tally.records):
            return f"{left} {format.noun} are left, any others are lost{doubt}"
        if lost := tally.records - left:
            return f"{lost} of {tally.records} {format.noun} {'is' if lost == 1 else 'are'} lost{doubt}"
        return f"{left} of {left} {format.noun} are left{doubt}" if doubt else None

    def _intact_rows(self, table: Table) -> Iterator[Row]:
        return self._rows(table.name, table.is_intact)

    def _former_rows(self, name: str) -> Iterator[Row]:
        """Yield the rows of the table ``name`` from a file that was stored without checksums."""
        return self._rows(name, partial(self._is_plausible, name))

    def _is_plausible(self, name: str, row: Row) -> bool:
        """Whether a row without a checksum has the right types, and no sign of a zeroed disk block. SQLite also fills
        the rest of a truncated page with zeros."""
        blobs = [value for value in row if isinstance(value, bytes)]
        is_zeroed = any(_ZEROED_SECTOR in blob for blob in blobs)
        is_padded = self._is_cut and bool(blobs) and blobs[-1].endswith(b"\0")
        return self._format.fits_former(name, row) and not is_zeroed and not is_padded

    def _rows(self, name: str, is_good: Callable[[Row], bool]) -> Iterator[Row]:
        """Yield each good row of a table once. The table is scanned up to the first error, and the rows after that are
        looked up one by one."""
        seen: set[int] = set()
        start = 0
        try:
            for id, *row in self._connection.execute(f"SELECT rowid, * FROM {name} NOT INDEXED"):
                if id not in seen and is_good(row):
                    seen.add(id)
                    start = id + 1
                    yield row
            return
        except (sqlite3.Error, UnicodeDecodeError) as error:
            if not is_damage(error):
                raise
        finder = _RowFinder(self._connection, name, is_good)
        while found := finder.next_row(start):
            id, *row = found
            start = id + 1
            if id not in seen:
                yield row


class _RowFinder:
    """Finds the good rows of a table that SQLite cannot scan to its end, by looking up ids."""

    def __init__(self, connection: sqlite3.Connection, name: str, is_good: Callable[[Row], bool]) -> None:
        self._connection = connection
        self._name = name
        self._is_good = is_good
        self._bad_ids: set[int] = set()
        """The rows that were read in vain. Many lookups can lead to the same row, and a row can be large."""

    def next_row(self, start: int) -> Row:
        """Return the id and the values of the first good row from the id ``start`` on, or () if there is none.

        Ids can be far apart, so the search steps over damage in doubling steps, and then bisects to find its end. That
        could skip good pages between two damaged ones, so each id near both ends of the damage is tried, too.
        """
        bad, step = start + _NEAR_IDS - 1, 1
        good = self._first_good(range(start, bad + 1))
        if good is not None:
            return self._row_from(good) or ()
        while self._row_from(bad + step) is None:
            step *= 2
        good = self._end_of_damage(bad, bad + step)
        while (earlier := self._first_good(range(max(bad, good - _NEAR_IDS), good))) is not None:
            good = self._end_of_damage(bad, earlier)
        return self._row_from(good) or ()

    def _first_good(self, ids: range) -> int | None:
        return next((id for id in ids if self._row_from(id) is not None), None)

    def _end_of_damage(self, bad: int, good: int) -> int:
        """Bisect between two ids, and return a good one that directly follows a bad one."""
        while good - bad > 1:
            middle = (bad + good) // 2
            bad, good = (middle, good) if self._row_from(middle) is None else (bad, middle)
        return good

    def _row_from(self, start: int) -> Row | None:
        """Return the first row from the id ``start`` on, () if there is none, or None if that row is damaged."""
        if start >= _END_OF_IDS:
            return ()
        ask, rest = self._connection.execute, f"FROM {self._name} WHERE rowid >= ? LIMIT 1"
        try:
            found = ask(f"SELECT rowid {rest}", (start,)).fetchone()
            if found is None:
                return ()
            if (id := found[0]) < start or id in self._bad_ids:
                return None
            self._bad_ids.add(id)  # before reading, which may raise
            row: Row = ask(f"SELECT rowid, * {rest}", (start,)).fetchone()
        except (sqlite3.Error, UnicodeDecodeError) as error:
            if not is_damage(error):
                raise
            return None
        if not self._is_good(row[1:]):
            return None
        self._bad_ids.remove(id)
        return row


def _left(format: Format, draft: SealedTables) -> int:
    incomplete = format.reconcile(draft)
    return draft.records - incomplete
