"""Finds out whether a git commit is an ancestor of another one, by reading loose and packed commits.

The formats are those of gitformat-pack(5). An object that is missing or cannot be read counts as a commit without
parents. So a mistake can only make a branch look endangered, and never safe.
"""

from __future__ import annotations

import re
import zlib
from bisect import bisect_left
from collections import deque
from collections.abc import Container
from contextlib import suppress
from functools import cached_property
from io import BytesIO
from pathlib import Path
from typing import BinaryIO, Final

from zyre.support.folders.walk import Walk

__all__ = ["History"]

#: Limits for the work on one question: commits to visit, bytes of one commit, and deltas that build on each other.
_MAX_COMMITS: Final = 5000
_MAX_COMMIT_BYTES: Final = 1 << 20
_MAX_DELTAS: Final = 100
_PARENT: Final = re.compile(rb"^parent ([0-9a-f]{40}|[0-9a-f]{64})$", re.MULTILINE)
_INDEX_HEADER: Final = b"\xfftOc\0\0\0\2"
#: The position of the object names in a pack's index. The four bytes before them have their number.
_NAMES_AT: Final = len(_INDEX_HEADER) + 256 * 4
_OFFSET_DELTA, _NAME_DELTA = 6, 7


class History:
    """The commits in the folder ``objects`` of a repository, except for those in the files ``without``."""

    def __init__(self, objects: Path, without: Container[Path] = ()) -> None:
        self._objects, self._without = objects, without

    def has(self, name: str) -> bool:
        loose = self._objects / name[:2] / name[2:]
        try:
            is_loose = loose not in self._without and loose.exists()
            return is_loose or any(_offset_of(bytes.fromhex(name), index) for index in self._indexes)
        except OSError:
            return False

    def leads_to(self, tip: str, commit: str) -> bool:
        """Whether ``commit`` is ``tip`` or one of its ancestors."""
        seen, waiting = {tip}, deque([tip])
        while waiting and commit not in seen and len(seen) < _MAX_COMMITS:
            with suppress(OSError, ValueError, LookupError, zlib.error):
                header = self._read(waiting.popleft(), _MAX_DELTAS).partition(b"\n\n")[0]
                parents = {parent.decode() for parent in _PARENT.findall(header)} - seen
                seen |= parents
                waiting += parents
        return commit in seen

    @cached_property
    def _indexes(self) -> list[Path]:
        packs = self._objects / "pack"
        files = [packs / name for name, _ in Walk(packs, is_deep=False)]
        return [file for file in files if file.suffix == ".idx" and file not in self._without]

    def _read(self, name: str, deltas_left: int) -> bytes:
        with suppress(FileNotFoundError), (self._objects / name[:2] / name[2:]).open("rb") as file:
            return _inflate(file).partition(b"\0")[2]  # after the kind and the size
        for index in self._indexes:
            if offset := _offset_of(bytes.fromhex(name), index):
                with index.with_suffix(".pack").open("rb") as pack:
                    return self._unpack(pack, offset, len(name) // 2, deltas_left)
        raise LookupError(name)

    def _unpack(self, pack: BinaryIO, offset: int, hash_bytes: int, deltas_left: int) -> bytes:
        if not deltas_left:
            raise ValueError("too many deltas")
        pack.seek(offset)
        kind = _digits(pack)[0] >> 4 & 7
        if kind == _NAME_DELTA:
            base, delta = pack.read(hash_bytes).hex(), _inflate(pack)
            return _patch(self._read(base, deltas_left - 1), delta)
        if kind == _OFFSET_DELTA:
            distance = -1
            for digit in _digits(pack):
                distance = (distance + 1) << 7 | digit & 0x7F
            delta = _inflate(pack)
            return _patch(self._unpack(pack, offset - distance, hash_bytes, deltas_left - 1), delta)
        return _inflate(pack)


def _offset_of(name: bytes, index: Path) -> int:
    """Return the position of an object in the pack with this index, or 0 if the pack lacks it."""
    with index.open("rb") as file:

        def read(position: int, length: int) -> bytes:
            file.seek(position)
            return file.read(length)

        def name_at(number: int) -> bytes:
            return read(_NAMES_AT + number * len(name), len(name))

        count = int.from_bytes(read(_NAMES_AT - 4, 4))
        number = bisect_left(range(count), name, key=name_at)
        if read(0, len(_INDEX_HEADER)) != _INDEX_HEADER or name_at(number) != name:
            return 0
        offsets_at = _NAMES_AT + count * (len(name) + 4)
        is_large, offset = divmod(int.from_bytes(read(offsets_at + 4 * number, 4)), 1 << 31)
        return int.from_bytes(read(offsets_at + 4 * count + 8 * offset, 8)) if is_large else offset


def _digits(file: BinaryIO) -> bytes:
    """Read the bytes of an integer of variable length. All but the last one have the highest bit set."""
    digits = file.read(1)
    for _ in range(8):
        if digits[-1] >= 0x80:
            digits += file.read(1)
    return digits


def _inflate(file: BinaryIO) -> bytes:
    inflater, data = zlib.decompressobj(), b""
    while not inflater.eof and len(data) < _MAX_COMMIT_BYTES and (chunk := file.read(4096)):
        data += inflater.decompress(chunk, _MAX_COMMIT_BYTES)
    return data


def _patch(base: bytes, delta: bytes) -> bytes:
    """Apply a delta. After two sizes, it has instructions that either copy a part of ``base`` or insert bytes."""
    file, result = BytesIO(delta), b""
    for _ in range(2):
        _digits(file)
    while len(result) < _MAX_COMMIT_BYTES and (instruction := int.from_bytes(file.read(1))):
        if instruction < 0x80:
            result += file.read(instruction)
        else:
            fields = b"".join(file.read(1) if instruction >> bit & 1 else b"\0" for bit in range(7))
            start, length = int.from_bytes(fields[:4], "little"), int.from_bytes(fields[4:], "little")
            result += base[start : start + (length or 0x10000)]
    return result
