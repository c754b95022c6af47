"""Saves the positions of named readers (consumer offsets): one file for each, ``NAME.place``.

Positions are saved with a short delay, so after a crash a reader may repeat the records of the last 0.1 s or so.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Final

from zyre.errors import StoreError
from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import damage_error

__all__ = ["Places"]

_TITLE: Final = "zyre reader 2"
#: In files with this title, the checksum may be missing.
_EARLIER_TITLE: Final = "zyre reader 1"


class Places:
    """The positions of the readers of one log."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._readers: dict[str, Callable[[], str | None]] = {}
        self._saved: dict[str, str] = {}

    def load(self, reader: str) -> str | None:
        """Return the position of a reader, or None if there is none. Raises StoreError."""
        # The reader was already used in this run, and its file may lag behind, so we ask the reader itself.
        if reader in self._readers:
            return self._readers[reader]()
        path = self._path(reader)
        try:
            return read_checked(path, _TITLE, unchecked_title=_EARLIER_TITLE)
        except FileNotFoundError:
            return None
        except (OSError, ValueError) as error:
            raise self.unreadable(reader, error) from error

    def unreadable(self, reader: str, why: object) -> StoreError:
        """Return the error for a reader with a damaged file."""
        loss = f"the position of the reader {reader!r} cannot be read"
        remedy = "If you delete this file, the reader begins again at since="
        return damage_error(self._path(reader), why, loss=loss, remedy=remedy)

    def keep(self, reader: str, place: Callable[[], str | None]) -> None:
        """Register a named reader, so that each later ``save`` writes its position to the disk. ``place`` is a function
        that returns the reader's current position."""
        self._readers[reader] = place

    def save(self) -> None:
        """Write the positions that have changed. Raises OSError."""
        for reader, place in list(self._readers.items()):
            text = place()
            if text is not None and text != self._saved.get(reader):
                write_checked(self._path(reader), _TITLE, text)
                self._saved[reader] = text

    def _path(self, reader: str) -> Path:
        return self._folder / f"{file_name(reader)}.place"
