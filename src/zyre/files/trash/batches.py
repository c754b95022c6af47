"""The layout of a trash on the disk; see docs/reference/protocol/file-layouts.md.

A trash has *batches*: folders with the files that one program has put there within an hour. The files have hidden names
with a number, so that programs which search the user's folder do not take them for its files. A list has their paths.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_text import checksum_of
from zyre.support.disk.damage import report_damage
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import OWN

__all__ = [
    "BY_RESTORE",
    "FOLDER_MODES",
    "IN_CONTROL",
    "LIST",
    "PLAIN",
    "RESTORED",
    "Batch",
    "TrashedFile",
    "TrashedFolder",
    "WAS_RESTORED",
    "batches_in",
    "encode_folder",
    "encode_line",
    "encode_note",
]

#: The place of the trash in a shared folder, and in other folders.
IN_CONTROL: Final = f"{CONTROL}/trash"
PLAIN: Final = ".zyre-trash"
#: Tells a shared folder which files were restored, with one path in JSON on each line.
RESTORED: Final = f"{CONTROL}/restored"
LIST: Final = f"{OWN}list"
#: Stands for the name of a node if a restore has replaced a file.
BY_RESTORE: Final = "a restore"
#: The topics of notes: the modes of the folders in the path of a file, and that a restore has taken the file out.
FOLDER_MODES: Final = "folders"
WAS_RESTORED: Final = "restored"
_FOLDER_TYPES: Final = (str, float, str)
_BATCH: Final = re.compile(r"(\d{1,12})-[0-9a-f]{8}", re.ASCII)
_TYPES: Final = (int, str, float, str, str, int, float, float)


class TrashedFile(NamedTuple):
    """A version of a file that was deleted or replaced. Times are seconds since 1970."""

    path: str
    """Its former path in the folder, with ``/`` between the parts."""
    time: float
    """When it was deleted or replaced."""
    kind: str
    """``deleted``, ``replaced`` or ``renamed``."""
    by: str
    """Name of the node that has deleted or replaced it, if that is known."""
    size: int
    modified: float
    since: float
    """The file did not have this content before that time."""
    content: Path
    """The file in the trash."""


class TrashedFolder(NamedTuple):
    """A deleted folder that may have had no files. Programs such as git and mail clients need their empty folders."""

    path: str
    time: float
    modes: str
    """The result of ``encode_modes`` for the folders in its path, including itself."""


def encode_folder(folder: TrashedFolder) -> bytes:
    """Return the line for a folder. Release 1.0 passes over such lines."""
    return _encode(folder)


def encode_line(number: int, path: str, time: float, kind: str, by: str, about: os.stat_result) -> bytes:
    """Return the line for a file."""
    since = min(about.st_mtime, about.st_ctime)
    return _encode((number, path, time, kind, by, about.st_size, about.st_mtime, since))


def encode_note(number: int, topic: str, text: str = "") -> bytes:
    """Return a line with a further fact about a file. Release 1.0 passes over such lines."""
    return _encode((number, topic, text))


def _encode(fields: tuple[object, ...]) -> bytes:
    """A line begins with a line break, so that a torn line does not spoil the next one."""
    text = json.dumps(fields)
    return f"\n{checksum_of(text)} {text}".encode()


def _decode(line: bytes, types: tuple[type, ...]) -> list[Any]:
    """Return the fields of an intact line that has these types, and otherwise none."""
    with suppress(ValueError, TypeError, RecursionError):
        fields: list[Any] = json.loads(line[9:])
        if tuple(map(type, fields)) == types and line[:8].decode() == checksum_of(line[9:]):
            return fields
    return []


class Batch(NamedTuple):
    """``began`` is the lived time of the trash at which the batch was created."""

    began: int
    folder: Path

    def names(self) -> set[str]:
        """Return the names of the files that are here. Another user's batch has none."""
        try:
            return {name for name in os.listdir(self.folder) if name.removeprefix(OWN).isdigit()}
        except OSError:
            return set()

    def read(self) -> Iterator[tuple[TrashedFile, bool]]:
        """Yield each listed file in order, and whether it is still here. Then yield files without a line."""
        left = self.names()  # the names first, because a line is written before its file arrives
        for line in self._lines():
            if fields := _decode(line, _TYPES):
                file = TrashedFile._make([*fields[1:], self.folder / f"{OWN}{fields[0]}"])
                yield file, file.content.name in left
                left.discard(file.content.name)
        if left:
            loss = f"{len(left)} files have lost their names"
            report_damage(self.folder / LIST, "it lacks lines", loss=loss, remedy="They are listed below 'unknown'")
        for name in sorted(left):
            with suppress(OSError):
                about = (content := self.folder / name).lstat()
                path = f"unknown/{self.folder.name}-{name.removeprefix(OWN)}"
                yield TrashedFile(path, about.st_ctime, "deleted", "", about.st_size, about.st_mtime, 0, content), True

    def notes(self) -> dict[tuple[str, str], str]:
        """Return the texts of all notes, by the name of the file in this batch and the topic."""
        notes = filter(None, (_decode(line, (int, str, str)) for line in self._lines()))
        return {(f"{OWN}{number}", topic): text for number, topic, text in notes}

    def folders(self) -> list[TrashedFolder]:
        """Return the listed folders in order."""
        return [TrashedFolder(*fields) for line in self._lines() if (fields := _decode(line, _FOLDER_TYPES))]

    def _lines(self) -> list[bytes]:
        try:
            return (self.folder / LIST).read_bytes().split(b"\n")
        except OSError:
            return []

    @property
    def is_locked(self) -> bool:
        """Whether the batch belongs to another user, so that its files cannot be listed."""
        return self.folder.is_dir() and not os.access(self.folder, os.R_OK | os.X_OK)

    def delete(self) -> None:
        """Delete the batch for good. Files that another program has open stay."""
        with suppress(OSError):
            for name in self.names():
                remove_file(self.folder / name)
            (self.folder / LIST).unlink(missing_ok=True)
            self.folder.rmdir()


def batches_in(trash: Path) -> list[Batch]:
    """Return the batches of a trash, the oldest first."""
    try:
        names = os.listdir(trash)
    except OSError:
        return []
    return sorted(Batch(int(found[1]), trash / name) for name in names if (found := _BATCH.fullmatch(name)))
