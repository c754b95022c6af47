"""Entries of a file with a checksum each, and the search for the undamaged ones in a damaged file.

an entry: length, 4 bytes | CRC-32, 4 | label | content; numbers are big-endian

A file whose entries have labels defines their size. The length and the checksum are those of the content alone.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator
from typing import Final

from zyre.support.light.tuples import NamedTuple

__all__ = ["Damage", "packed", "read_entries"]

_HEAD: Final = struct.Struct(">II")
#: Matches each position at which an entry can begin: its length is not 0, and below 16 MiB. Longer entries after a
#: damaged one are only found by the length of the damaged one.
_POSSIBLE: Final = re.compile(rb"(?=\0(?!\0\0\0)[\s\S]{7})")
#: Number of bytes that the search for the next entry compares with checksums. It takes about a second, and then ends.
_MOST_SEARCHED: Final = 1 << 30


class Damage(NamedTuple):
    """Bytes of a file that are no entry, from ``start`` to ``end``. ``is_cut`` tells that they look as after a crash
    that has cut off the last entry. Nothing else is missing then."""

    start: int
    end: int
    is_cut: bool


def packed(content: bytes, label: bytes = b"") -> bytes:
    """Return an entry with its length and its checksum."""
    return _HEAD.pack(len(content), zlib.crc32(content)) + label + content


def read_entries(data: bytes, start: int, label: int = 0) -> Iterator[bytes | Damage]:
    """Yield the entries from the position ``start`` on, and a Damage in place of damaged ones. An entry begins with its
    label, which has ``label`` bytes."""
    while start < len(data):
        entry = _entry_at(data, start, label)
        if entry is None:
            following = _search(data, start, label)
            yield Damage(start, following, following == len(data) and _is_cut(data, start, label))
            start = following
        else:
            yield entry
            start += _HEAD.size + len(entry)


def _entry_at(data: bytes, start: int, label: int) -> bytes | None:
    if start + _HEAD.size > len(data):
        return None
    size, checksum = _HEAD.unpack_from(data, start)
    start += _HEAD.size
    if not 0 < size <= len(data) - start - label:
        return None
    entry = data[start : start + label + size]
    return entry if zlib.crc32(entry[label:] if label else entry) == checksum else None


def _is_cut(data: bytes, start: int, label: int) -> bool:
    """Whether the data ends within the entry at ``start``. After a power failure, zeros can stand in its place."""
    left = len(data) - start - _HEAD.size - label
    return left < 0 or int(_HEAD.unpack_from(data, start)[0]) > left or data.count(0, start) == len(data) - start


def _search(data: bytes, damaged: int, label: int) -> int:
    """Return the position of the next valid entry after a damaged one, or the end of the data."""
    if damaged + _HEAD.size <= len(data):  # if only the content is damaged, the length still leads to the next entry
        following = damaged + _HEAD.size + label + int(_HEAD.unpack_from(data, damaged)[0])
        if following == len(data) or _entry_at(data, following, label) is not None:
            return following
    left = _MOST_SEARCHED
    for found in _POSSIBLE.finditer(data, damaged + 1):
        size = int(_HEAD.unpack_from(data, found.start())[0])
        if size > len(data) - found.start() - _HEAD.size:
            continue
        if _entry_at(data, found.start(), label) is not None:
            return found.start()
        left -= size
        if left < 0:
            break
    return len(data)
