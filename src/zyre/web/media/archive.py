"""Packs photos into a ZIP archive while it is sent."""

from __future__ import annotations

import io
from collections.abc import Iterable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, Final
from zipfile import ZipFile, ZipInfo

from zyre.web.media.places import patched, place_patches
from zyre.web.media.previews import taken_at

__all__ = ["archive"]

_PIECE: Final = 1 << 20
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


def archive(paths: Iterable[Path]) -> Iterator[bytes]:
    """Yield an archive in pieces. Each file has the date at which it was taken, and not its place."""
    pieces = _Pieces()
    with ZipFile(pieces, "w") as packed:
        for path in paths:
            try:
                patches, date, file = place_patches(path), min(max(taken_at(path), _FIRST), _LAST), path.open("rb")
            except FileNotFoundError:  # a guest has removed it a moment ago
                continue
            about = ZipInfo(path.name, date.timetuple()[:6])
            about.file_size, about.external_attr = file.seek(0, io.SEEK_END), 0o644 << 16
            position = file.seek(0)
            with file, packed.open(about, "w") as entry:
                while piece := file.read(_PIECE):
                    position += entry.write(patched(piece, position, patches))
                    yield pieces.take()
    yield pieces.take()
