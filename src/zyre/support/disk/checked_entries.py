"""A file format in which each entry has its own checksum, so that the intact entries of a damaged file can be
recovered.

Each entry is: length (4 bytes) | CRC-32 (4 bytes) | label | content. The numbers are big-endian.

The label is optional, and has a fixed size that the caller chooses for the whole file. The length and the checksum
cover only the content.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator
from typing import Final, NamedTuple

__all__ = ["Damage", "packed", "read_entries"]

_HEAD: Final = struct.Struct(">II")
#: After a damaged entry, the reader searches for the next valid one. This pattern matches the candidate positions:
#: those at which the length field would be above 0 and below 16 MiB. A longer entry is found only if the length field
#: of the damaged entry is intact and points to it.
_POSSIBLE: Final = re.compile(rb"(?=\0(?!\0\0\0)[\s\S]{7})")
#: The search for the next valid entry gives up after it has computed checksums over this many bytes, which takes about
#: a second.
_MAX_SEARCHED_BYTES: Final = 1 << 30


class Damage(NamedTuple):
    """A range of a file, from ``start`` to ``end``, that contains no valid entry. ``is_cut`` is true if the range looks
    like a last entry that a crash has cut off. In that case, no other entry is missing.
    """

    start: int
    end: int
    is_cut: bool


def packed(content: bytes, label: bytes = b"") -> bytes:
    """Return an entry with its length and its checksum."""
    return _HEAD.pack(len(content), zlib.crc32(content)) + label + content


def read_entries(data: bytes, start: int, label: int = 0) -> Iterator[bytes | Damage]:
    """Yield the entries in ``data`` from the offset ``start`` on, and a Damage for each damaged range. ``label`` is the
    size of the labels in bytes. Each yielded entry consists of its label followed by its content.
    """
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
    """Whether the entry at ``start`` was only partly written: either the data ends inside the entry, or only zeros
    follow, as can happen after a power failure.
    """
    left = len(data) - start - _HEAD.size - label
    return left < 0 or int(_HEAD.unpack_from(data, start)[0]) > left or data.count(0, start) == len(data) - start


def _search(data: bytes, damaged: int, label: int) -> int:
    """Return the position of the next valid entry after a damaged one, or the end of the data."""
    # If only the content is damaged, the length field still points to the next entry.
    if damaged + _HEAD.size <= len(data):
        following = damaged + _HEAD.size + label + int(_HEAD.unpack_from(data, damaged)[0])
        if following == len(data) or _entry_at(data, following, label) is not None:
            return following
    left = _MAX_SEARCHED_BYTES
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
