"""Parses the b-tree pages of a damaged SQLite file directly, because SQLite gives up at the first corrupt page.

Rows are in leaf pages. A leaf begins with a list of pointers to its cells, which fill the page from its end:

    cell      size of the record | id | record, or its beginning and the number of the page on which it continues
    record    size of its header | type of each column | values
"""

from __future__ import annotations

import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, BinaryIO, Final, NamedTuple

from zyre.engine.storage.sqlite_log import Frame
from zyre.engine.storage.sqlite_rows import MAGIC, PAGE

__all__ = ["Cell", "Pages", "content_start", "is_leaf", "pointers", "sealed_cells"]

_LEAF: Final = 13
#: Largest and smallest number of a record's bytes that SQLite stores in the leaf page. The rest goes to overflow pages.
_MAX_LOCAL_BYTES: Final = PAGE - 35
_MIN_LOCAL_BYTES: Final = (PAGE - 12) * 32 // 255 - 23
#: Sizes in bytes of SQLite's serial types 0 to 11. Higher types are blobs and texts.
_SIZES: Final = (0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0)
#: The serial types with which each of our records begins: NULL for ``id``, which SQLite stores outside the record, and
#: a blob of 20 bytes for ``seal``.
_SEALED_TYPES: Final = bytes((0, 12 + 2 * 20))
#: Upper limits in bytes for the header of one of our records, and for the two varints (size and id) that precede it.
_MAX_HEADER_BYTES: Final = 48
_MAX_PREFIX_BYTES: Final = 14


class Cell(NamedTuple):
    id: int
    values: list[Any]
    end: int
    """Position after the cell in its page."""
    overflow: list[int]
    """The pages on which the record continues."""


class Pages:
    """The pages of a database file. If the write-ahead log (``frames``) has a newer version of a page, that one is
    used.
    """

    def __init__(self, file: BinaryIO, frames: Iterable[Frame]) -> None:
        self._file = file
        self._later = {frame.number: frame.page for frame in frames}
        self.size = os.fstat(file.fileno()).st_size
        self._in_file = range(1, -(-self.size // PAGE) + 1)
        self.numbers = sorted({*self._in_file, *self._later})

    def read(self, number: int) -> bytes:
        """Return a page. Missing and unreadable bytes are zeros."""
        page = self._later.get(number, b"")
        if not page and number in self._in_file:
            with suppress(OSError):
                self._file.seek((number - 1) * PAGE)
                page = self._file.read(PAGE)
        return page.ljust(PAGE, b"\0")

    def is_cut(self, number: int) -> bool:
        return number not in self._later and number * PAGE > self.size

    def free(self) -> set[int]:
        """Return the numbers of the pages on SQLite's freelist. They may still contain deleted rows."""
        found: set[int] = set()
        number = int.from_bytes(self.read(1)[32:36])
        while number and number not in found and not is_leaf(page := self.read(number)):
            following, count, *listed = struct.unpack(f">{PAGE // 4}I", page)
            found.update((number, *listed[:count]))
            number = following
        return found

    def cell(self, page: bytes, start: int) -> Cell | None:
        """Decode the cell at ``start``. Returns None if the bytes there aren't a valid cell."""
        try:
            size, at = _varint(page, start)
            id, at = _varint(page, at)
            end = at + _local_size(size)
            record, overflow = page[at:end], []
            if size > _MAX_LOCAL_BYTES:
                rest = self._overflow(int.from_bytes(page[end : end + 4]), size - len(record))
                record, overflow, end = b"".join((record, *rest.values()))[:size], list(rest), end + 4
            return Cell(id, _values(record), end, overflow)
        except (IndexError, ValueError, struct.error):
            return None

    def _overflow(self, number: int, size: int) -> dict[int, bytes]:
        parts: dict[int, bytes] = {}
        for _ in range(0, size, PAGE - 4):
            if number in parts or (number not in self._in_file and number not in self._later):
                raise ValueError("the chain of pages is broken")
            page = self.read(number)
            parts[number] = page[4:]
            number = int.from_bytes(page[:4])
        return parts


def is_leaf(page: bytes) -> bool:
    return page[0] == _LEAF


def pointers(page: bytes) -> set[int]:
    """Return the offsets of the cells in a leaf page, as its cell pointer array lists them."""
    count = min(int.from_bytes(page[3:5]), (PAGE - 8) // 2)
    return set(struct.unpack_from(f">{count}H", page, 8))


def content_start(page: bytes) -> int:
    """Return the offset at which the cell content area begins, or 0 if it is unknown. The unused space before that
    offset may contain stale copies of cells.
    """
    start = int.from_bytes(page[5:7])
    return start if start <= PAGE and (is_leaf(page) or start in pointers(page)) else 0


def sealed_cells(page: bytes) -> Iterator[int]:
    """Yield the offsets at which one of our rows may begin. The page's cell pointers may be damaged, so this searches
    for ``MAGIC``, with which the column ``seal`` of each row begins.
    """
    seal = 0
    while (seal := page.find(MAGIC, seal + 1)) > 0:
        for record in range(max(0, seal - _MAX_HEADER_BYTES), seal):
            if page[record] == seal - record and page.startswith(_SEALED_TYPES, record + 1):
                with suppress(IndexError):
                    yield from _starts_before(page, record, seal)


def _starts_before(page: bytes, record: int, seal: int) -> Iterator[int]:
    size = seal - record + sum(map(_size, _types(page[record:seal])))
    for start in range(max(0, record - _MAX_PREFIX_BYTES), record - 1):
        stated, at = _varint(page, start)
        if stated == size and page[start] != 0x80 and _varint(page, at)[1] == record:
            yield start


def _local_size(size: int) -> int:
    if size <= _MAX_LOCAL_BYTES:
        return size
    local = _MIN_LOCAL_BYTES + (size - _MIN_LOCAL_BYTES) % (PAGE - 4)
    return local if local <= _MAX_LOCAL_BYTES else _MIN_LOCAL_BYTES


def _varint(data: bytes, start: int) -> tuple[int, int]:
    """Return a number of one to nine bytes, and the position after it."""
    value = 0
    for at in range(start, start + 8):
        value = value << 7 | data[at] & 0x7F
        if data[at] < 0x80:
            return value, at + 1
    return value << 8 | data[start + 8], start + 9


def _types(record: bytes) -> Iterator[int]:
    end, at = _varint(record, 0)
    while at < end:
        kind, at = _varint(record, at)
        yield kind


def _size(kind: int) -> int:
    return _SIZES[kind] if kind < len(_SIZES) else (kind - len(_SIZES)) // 2


def _values(record: bytes) -> list[Any]:
    at, values = _varint(record, 0)[0], []
    for kind in _types(record):
        values.append(_value(kind, record[at : at + _size(kind)]))
        at += _size(kind)
    if at != len(record):
        raise ValueError("the record has a wrong size")
    return values


def _value(kind: int, data: bytes) -> Any:
    if kind >= len(_SIZES):
        return data.decode() if kind % 2 else data
    if kind == 7:
        return struct.unpack(">d", data)[0]
    return int.from_bytes(data, signed=True) if data else {8: 0, 9: 1}.get(kind)
