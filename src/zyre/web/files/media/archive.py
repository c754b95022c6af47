"""Packs photos into a ZIP archive while it is sent."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, Final
from zipfile import ZipFile, ZipInfo

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.left_out import reason_of
from zyre.support.plain_text import safe
from zyre.web.files.media.place_removal.any_file import Withheld, WithoutPlace
from zyre.web.files.media.previews import taken_at

__all__ = ["archive"]

#: Name of the text file in an archive that lists the photos that were left out.
_LEFT_OUT: Final = "LEFT OUT BY ZYRE.txt"
_CHUNK_BYTES: Final = 1 << 20
#: The dates that the format can express.
_FIRST: Final = datetime(1980, 1, 1)
_LAST: Final = datetime(2107, 1, 1)


class _Pieces(io.RawIOBase):
    """Collects the output of ``ZipFile``."""

    def __init__(self) -> None:
        self._waiting = bytearray()

    def write(self, data: Any) -> int:
        self._waiting += data
        return len(data)

    def take(self) -> bytes:
        """Return the bytes since the last call."""
        data, self._waiting = bytes(self._waiting), bytearray()
        return data


def archive(folder: Path, names: Iterable[str], on_left_out: Callable[[str, str], None]) -> Iterator[bytes]:
    """Yield a ZIP archive of photos in chunks. Each photo has its location data removed, and is dated when it was
    taken.

    A text file in the archive lists the photos that could not be packed, with the reasons. ``on_left_out`` is called
    for each of them.
    """
    pieces, missing = _Pieces(), {}
    with ZipFile(pieces, "w") as packed:
        for name in names:
            try:
                yield from _pack(folder / name, name, packed, pieces)
            except (OSError, Withheld) as error:
                is_begun = name in packed.NameToInfo
                missing[name] = "incomplete: " * is_begun + reason_of(error)
                on_left_out(name, missing[name])
        if missing:
            lines = (safe(f"{name}: {why}") + "\r\n" for name, why in sorted(missing.items()))
            packed.writestr(ZipInfo(_LEFT_OUT), "".join(lines))
    yield pieces.take()


def _pack(path: Path, name: str, packed: ZipFile, pieces: _Pieces) -> Iterator[bytes]:
    cleaned, date = WithoutPlace(path), min(max(taken_at(path), _FIRST), _LAST)
    about = ZipInfo(name, date.timetuple()[:6])
    about.file_size, about.external_attr, position = path.stat().st_size, 0o644 << 16, 0
    with open_user_file(path) as file, packed.open(about, "w") as entry:
        while piece := file.read(_CHUNK_BYTES):
            position += entry.write(cleaned.piece(piece, position))
            yield pieces.take()
