"""Recovers the intact rows from a damaged SQLite file and its write-ahead log, and reports what is lost.

A file also contains stale copies of rows, and damage can hide which copies are current. So we try several ways to read
it: the cells that each page's pointers list, or all cells in its content area, both with and without the damaged frames
of the log. If the checksums of one such reading add up to the stored total (``Tally``), that reading is exactly the
content before the damage. If none does, we use the newest copy of each row.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, BinaryIO, Final, NamedTuple

from zyre.engine.storage.sqlite_format import Format
from zyre.engine.storage.sqlite_log import Frame
from zyre.engine.storage.sqlite_pages import Cell, Pages, content_start, is_leaf, pointers, sealed_cells
from zyre.engine.storage.sqlite_rows import PAGE, SUM_MODULUS, Table, Tally, checksum_of, commit_of, file_id_of
from zyre.engine.storage.sqlite_tables import SealedTables

__all__ = ["Salvage"]

#: The first bytes of every store: SQLite's name, the size of pages, and the use of a log.
_BEGINNING: Final = b"SQLite format 3\0\x10\0\x02\x02"
_ZEROED_SECTOR: Final = bytes(512)


class _Copy(NamedTuple):
    """The location of an intact row. Its values aren't kept, but read again later, because the file may not fit into
    memory.
    """

    table: Table
    id: int
    seal: bytes
    pages: Pages
    number: int
    start: int
    is_listed: bool
    is_in_used_area: bool

    def values(self) -> list[Any]:
        cell = self.pages.cell(self.pages.read(self.number), self.start)
        if cell is None or not self.table.is_intact([cell.id, *cell.values[1:]]):
            raise OSError("the file changes while it is read")
        return cell.values[2:]


class Salvage:
    """The content of a damaged file. Raises OSError."""

    def __init__(self, format: Format, file: BinaryIO, frames: list[Frame]) -> None:
        self._format = format
        ends = [place for place, frame in enumerate(frames, 1) if frame.ends_commit or not frame.is_intact]
        committed = [frame for frame in frames[: max(ends, default=0)] if frame.is_intact]
        self._pages = Pages(file, committed)
        views = [self._pages] if len(committed) == len(frames) else [self._pages, Pages(file, frames)]
        found = [self._copies(pages) for pages in views]
        marks = Counter((copy.is_listed, file_id_of(copy.seal)) for copies in found for copy in copies)
        self.file_id = max(marks, key=lambda key: (key[0], marks[key]))[1] if marks else None
        """The id of this database, or None if no intact row was found. Rows with other ids are ignored: they belong to
        another store that was sent as the content of a message.
        """
        self._views = [[copy for copy in copies if file_id_of(copy.seal) == self.file_id] for copies in found]
        self._latest = _latest(copy for copies in self._views for copy in copies)

    def _copies(self, pages: Pages) -> list[_Copy]:
        tables = (self._format.tally, *self._format.tables)
        found: list[_Copy] = []
        overflow: set[int] = set()
        for number in pages.numbers:
            page, end = pages.read(number), 0
            listed, used = (pointers(page) if is_leaf(page) else set()), content_start(page)
            for start in sealed_cells(page):
                if start < end or (start < used and start not in listed) or (cell := pages.cell(page, start)) is None:
                    continue
                row = [cell.id, *cell.values[1:]]
                if table := next((table for table in tables if table.is_intact(row)), None):
                    found.append(_Copy(table, cell.id, row[1], pages, number, start, start in listed, start >= used))
                    overflow.update(cell.overflow)
                    end = cell.end
        return [copy for copy in found if copy.number not in overflow]

    def about(self) -> dict[str, str]:
        """Return the surviving entries of the table ``about``, such as the version and the owner."""
        if self.file_id is None:
            return {row[0]: row[1] for row in self._former_rows("about")}
        rows = [copy.values() for copy in self._latest if copy.table is self._format.about]
        return {row[0]: row[1] for row in rows}

    def is_foreign(self) -> bool:
        """Whether the file seems to be something other than a store: it has data, but no trace of our format."""
        first = self._pages.read(1)
        if self.file_id is not None or self._format.sign in first or self.about().keys() & {"owner", "queue"}:
            return False
        if self._pages.size <= PAGE and first.startswith(_BEGINNING[: self._pages.size]):
            return False
        return any(any(self._pages.read(number)) for number in self._pages.numbers)

    def copy_to(self, draft: SealedTables, noted: Tally) -> str | None:
        """Write the recovered rows to ``draft``. Returns the words that describe the loss, or None if nothing is lost.
        ``noted`` are the totals from ``FILE-commits``.
        """
        format = self._format
        if self.file_id is None:
            format.upgrade(self._former_rows, draft)
            left = _left(format, draft)
            doubt = " from a version without checksums" if left else ""
            return f"{left} {format.noun} are left{doubt}, and any others are lost"
        tally = self._tally(noted)
        exact = None if tally is None else self._reading_with(tally.checksums)
        for copy in self._latest if exact is None else exact + [copy for copy in self._latest if copy.table.is_bulky]:
            if copy.table not in (format.tally, format.about):
                draft.write(copy.table, [copy.id, None, *copy.values()])
        left = _left(format, draft)
        doubt = ", and finished ones may repeat" if exact is None else ""
        if tally is None or left > tally.records:
            return f"{left} {format.noun} are left, any others are lost{doubt}"
        if lost := tally.records - left:
            return f"{lost} of {tally.records} {format.noun} {'is' if lost == 1 else 'are'} lost{doubt}"
        return f"{left} of {left} {format.noun} are left{doubt}" if doubt else None

    def _tally(self, noted: Tally) -> Tally | None:
        """Return the totals of the last commit, or None if only those of an earlier commit have survived."""
        stored = [
            Tally(commit_of(copy.seal), *copy.values()) for copy in self._latest if copy.table is self._format.tally
        ]
        latest = max([noted, *stored])
        return latest if all(commit_of(copy.seal) <= latest.commit for copy in self._latest) else None

    def _reading_with(self, checksums: int) -> list[_Copy] | None:
        for view in self._views:
            counted = [copy for copy in view if not copy.table.is_bulky and copy.table is not self._format.tally]
            by_pointers = _latest(copy for copy in counted if copy.is_listed)
            by_area = _latest(copy for copy in counted if copy.is_in_used_area)
            for reading in (by_pointers, by_area):
                if sum(checksum_of(copy.seal) for copy in reading) % SUM_MODULUS == checksums:
                    return reading
        return None

    def _former_rows(self, name: str) -> Iterator[Sequence[Any]]:
        """Yield the rows of the table ``name`` from a file of an earlier version, which has no checksums.

        Only the types of its columns show to which table a row belongs, so rows that fit several tables are skipped.
        """
        format, free = self._format, self._pages.free()
        for number in self._pages.numbers:
            page = self._pages.read(number)
            for start in sorted(pointers(page)) if number not in free and page[0] else ():
                cell = self._pages.cell(page, start) if start >= content_start(page) else None
                if cell is not None and cell.values and not _runs_into_zeros(self._pages, page, cell):
                    row = [cell.id if cell.values[0] is None else cell.values[0], *cell.values[1:]]
                    if [table for table in format.former_tables if format.fits_former(table, row)] == [name]:
                        yield row


def _left(format: Format, draft: SealedTables) -> int:
    incomplete = format.reconcile(draft)
    return draft.records - incomplete


def _latest(copies: Iterable[_Copy]) -> list[_Copy]:
    """The latest copy of each row, in the order of ids."""
    ordered = sorted(copies, key=lambda copy: (copy.id, commit_of(copy.seal), copy.is_listed))
    return list({(copy.table, copy.id): copy for copy in ordered}.values())


def _runs_into_zeros(pages: Pages, page: bytes, cell: Cell) -> bool:
    """Whether truncation or a zeroed disk block may have changed a row that has no checksum.

    In an intact page, a cell is never followed by zeros, so zeros there suggest that the cell's end was overwritten,
    too.
    """
    after = min(cell.end + 4, PAGE)
    if not any(page[after - 4 : after]) or any(map(pages.is_cut, cell.overflow)):
        return True
    return any(isinstance(value, bytes) and _ZEROED_SECTOR in value for value in cell.values)
