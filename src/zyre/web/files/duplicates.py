"""Detects whether an upload duplicates an existing file. Only contents are compared, because phones change names and
dates."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.web.files.media.place_removal.any_file import Withheld, WithoutPlace

__all__ = ["equal_file"]

#: Bytes that are compared at a time. Different files of one size nearly always differ within the first block.
_BLOCK_BYTES: Final = 256 << 10


def equal_file(upload: Path, others: Iterable[Path], *, hides_place: bool) -> Path | None:
    """Return the first of ``others`` that has the same bytes as ``upload``, or None. With ``hides_place``, the others
    are compared as pages would get them, without location data. Raises OSError."""
    size = upload.stat().st_size
    for other in others:
        with suppress(OSError, Withheld):
            is_alike = other.is_file() and not other.is_symlink() and other.stat().st_size == size
            if is_alike and _is_equal(upload, other, WithoutPlace(other) if hides_place else None):
                return other
    return None


def _is_equal(upload: Path, other: Path, cleaned: WithoutPlace | None) -> bool:
    with open_user_file(upload) as new, open_user_file(other) as old:
        while block := new.read(_BLOCK_BYTES):
            position, stored = old.tell(), old.read(_BLOCK_BYTES)
            if block != (cleaned.piece(stored, position) if cleaned else stored):
                return False
    return True
