"""Records the backup copy of each file. If this ledger is lost, the copies are read back and verified again, but none
is sent twice."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.folders.changes import State
from zyre.support.folders.walk import files_in
from zyre.web.pages.inbox.backup.target import Stamp

__all__ = ["Copy", "Ledger"]

_TITLE: Final = "zyre inbox 1 copies"
#: Number of records in one file of the ledger, about 100 KB. The ledger is split so that a batch has to rewrite only
#: the files that contain its own records.
_RECORDS_PER_FILE: Final = 500


class Copy(NamedTuple):
    """The record of one backup copy. ``state`` and ``digest`` describe the original. The record is stored before the
    copy is sent."""

    state: State
    digest: str
    name: str
    """Its name at the target."""
    stamp: Stamp | None = None
    """The size and time of the copy at the target. None until a new copy is completely written."""
    is_checked: bool = False
    has_changed: bool = False
    """Whether the copy was checked once, but has changed or vanished since."""
    serial: int = 0
    """``Ledger.update`` numbers the records of checked copies, so the copy that was read longest ago has the lowest."""


class Ledger:
    """The records of all copies, stored as numbered files in ``folder``. Only one thread may write, but any thread may
    look up ``copies``. Raises OSError."""

    def __init__(self, folder: Path) -> None:
        self.copies: dict[str, Copy] = {}
        """By the name of the original."""
        self._folder = folder
        self._sheets: dict[int, list[str]] = {}
        self._sheet_of: dict[str, int] = {}
        loss, remedy = "some files do not count as safe", "Their copies are checked again"
        for number in sorted(int(path.stem) for path in files_in(folder, ".copies") if path.stem.isdecimal()):
            records = read_records(self._path(number), _TITLE, loss=loss, remedy=remedy) or {}
            self._sheets[number] = list(records)
            for name, (state, digest, there, stamp, *flags) in records.items():
                self.copies[name] = Copy(tuple(state), digest, there, stamp and tuple(stamp), *flags)
                self._sheet_of[name] = number
        self._serials = count(1 + max((copy.serial for copy in self.copies.values()), default=0))

    def is_safe(self, name: str, state: State) -> bool:
        """Whether a file in this state has a checked copy."""
        copy = self.copies.get(name)
        return copy is not None and copy.is_checked and copy.state == state

    def update(self, changes: Mapping[str, Copy | None]) -> None:
        """Store the records in ``changes``, by the name of the original. A value of None deletes the record."""
        for name, copy in changes.items():
            if copy is None:
                self.copies.pop(name, None)
            else:
                self.copies[name] = copy._replace(serial=next(self._serials)) if copy.is_checked else copy
        for number in {self._sheet_for(name) for name in changes}:
            records = {name: self.copies[name] for name in self._sheets[number] if name in self.copies}
            write_records(self._path(number), _TITLE, records)

    def _sheet_for(self, name: str) -> int:
        if name not in self._sheet_of:
            last = next(reversed(self._sheets), 0)
            number = self._sheet_of[name] = last + (len(self._sheets.get(last, ())) >= _RECORDS_PER_FILE)
            self._sheets.setdefault(number, []).append(name)
        return self._sheet_of[name]

    def _path(self, number: int) -> Path:
        return self._folder / f"{number}.copies"
