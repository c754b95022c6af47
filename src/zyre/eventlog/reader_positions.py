"""Saves the positions of named readers (consumer offsets): one file for each, ``NAME.place``.

Positions are saved with a short delay, so after a crash a reader may repeat the records of the last 0.1 s or so.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from zyre.errors import InvalidConfig, StoreError
from zyre.eventlog.wire import StreamKey
from zyre.identity import PeerId
from zyre.services.storage.file_names import file_name
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import damage_error
from zyre.support.signals import ShieldedLock

__all__ = ["Places", "parse_position"]

_TITLE: Final = "zyre reader 2"
#: In files with this title, the checksum may be missing.
_EARLIER_TITLE: Final = "zyre reader 1"


def parse_position(text: str) -> dict[StreamKey, int]:
    """Return, for each stream in a position, the number of the last record that was read. Raises InvalidConfig."""
    places = {}
    try:
        for place in text.split(",") if text else ():
            writer, writer_id, number = place.split(":")
            places[PeerId.parse(writer), int(writer_id, 16)] = int(number)
    except ValueError:
        raise InvalidConfig(
            f"{text!r} is no place to begin: use 'beginning', 'now', a number, a datetime or reading.position"
        ) from None
    return places


class Places:
    """The positions of the readers of one log."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._readers: dict[str, Callable[[], str | None]] = {}
        self._saved: dict[str, str] = {}
        self._saving = ShieldedLock()
        """Keeps the disk thread from writing the file of a reader that is being deleted."""
        self.positions: dict[str, dict[StreamKey, int]] = {}
        """For each reader, by its ``file_name``, how far it is known to have read. The log keeps all later records."""

    def load_all(self) -> None:
        """Fill ``positions`` from the files of earlier runs, because a reader may start much later than its log."""
        for path in self._folder.glob("*.place"):
            try:
                position = parse_position(read_checked(path, _TITLE, unchecked_title=_EARLIER_TITLE))
            except OSError, ValueError:
                position = {}  # the reader may need any record; ``load`` reports the damage
            self.positions[path.stem] = position

    def refresh(self) -> None:
        """Update ``positions`` from the readers of this run."""
        with self._saving:
            for reader, place in self._readers.items():
                self.positions[file_name(reader)] = parse_position(place() or "")

    def behind(self, key: StreamKey, number: int) -> list[str]:
        """Return the names of the readers that have not read a record. Long names are cut off."""
        late = (name for name, position in list(self.positions.items()) if position.get(key, 0) < number)
        return sorted(unquote(name.rpartition("-")[0]) for name in late)

    def delete(self, reader: str) -> None:
        """Forget a reader and its position. Raises StoreError."""
        with self._saving:
            try:
                remove_file(self._path(reader))
            except OSError as error:
                raise StoreError(f"{self._path(reader)} cannot be deleted: {error}") from error
            self._readers.pop(reader, None)
            self._saved.pop(reader, None)
            self.positions.pop(file_name(reader), None)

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
        with self._saving:
            self._readers[reader] = place
            self.positions[file_name(reader)] = parse_position(place() or "")

    def save(self) -> None:
        """Write the positions that have changed. Raises OSError."""
        with self._saving:
            for reader, place in self._readers.items():
                text = place()
                if text is not None and text != self._saved.get(reader):
                    self.positions[file_name(reader)] = parse_position(text)
                    write_checked(self._path(reader), _TITLE, text)
                    self._saved[reader] = text

    def _path(self, reader: str) -> Path:
        return self._folder / f"{file_name(reader)}.place"
