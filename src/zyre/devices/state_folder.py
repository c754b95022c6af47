"""The folder in which a host keeps the shared states of its devices.

FOLDER/groups        the names of the states, so that the next run can open them before any device has returned
FOLDER/NAME.state    one state
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import Final

from zyre.errors import StoreError
from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.disk.filelock import lock

__all__ = ["StateFolder", "free_folder"]

_TITLE: Final = "zyre device states 1"


class StateFolder:
    """Raises StoreError if the folder cannot be used."""

    def __init__(self, path: Path) -> None:
        self._path = path
        loss, remedy = "each state is offered only when a device uses it", "Restart the devices"
        try:
            path.mkdir(mode=0o700, parents=True, exist_ok=True)
            self.groups = set(read_records(path / "groups", _TITLE, loss=loss, remedy=remedy) or ())
        except OSError as error:
            raise StoreError(f"the store {path} cannot be used: {error.strerror}") from None

    def file_for(self, group: str) -> Path:
        """Return the file of a state, and remember its group. Raises StoreError."""
        if group not in self.groups:
            try:
                write_records(self._path / "groups", _TITLE, dict.fromkeys(sorted({*self.groups, group}), True))
            except OSError as error:
                raise StoreError(f"the store {self._path} cannot be written: {error.strerror}") from None
            self.groups.add(group)
        return self._path / f"{file_name(group)}.state"


@contextmanager
def free_folder(home: Path, cluster: str, port: int) -> Iterator[Path]:
    """Lock the folder for the states of a cluster below ``home``. If another host holds it, take the next free one.
    Raises OSError."""
    home.mkdir(mode=0o700, parents=True, exist_ok=True)
    for number in count(1):
        folder = home / "states" / f"{file_name(f'{port}-{cluster}')}-{number}"
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        with (folder / ".lock").open("ab") as file:
            try:
                lock(file.fileno())
            except BlockingIOError:
                continue
            yield folder
            return
