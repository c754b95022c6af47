"""The layout of a trash on the disk; see docs/reference/protocol/file-layouts.md.

A trash consists of *batches*. A batch is a folder with the files that one program has put into the trash within an
hour. The files are stored under hidden, numbered names, so that programs that search the user's folder do not find
them. Each batch has a list file, which records their original paths.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from json.encoder import encode_basestring_ascii as quoted
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_format import checksum_of
from zyre.support.disk.damage import report_damage
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import OWN

__all__ = [
    "BY_RESTORE",
    "FOLDER_MODES",
    "GROUP",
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

#: The path of the trash within a shared folder, and within any other folder that receives files.
IN_CONTROL: Final = f"{CONTROL}/trash"
PLAIN: Final = ".zyre-trash"
#: ``Trash.restore`` appends the restored paths to this file, one JSON string on each line. The program that shares the
#: folder reads it, so that it treats these files as new changes, and doesn't delete them again.
RESTORED: Final = f"{CONTROL}/restored"
LIST: Final = f"{OWN}list"
#: Recorded instead of a node's name in ``TrashedFile.by``, if the file was replaced by a restore from the trash.
BY_RESTORE: Final = "a restore"
#: A *note* is an extra line about a file in a batch's list. There are three kinds: the modes of the file's parent
#: folders, the group of files that were removed with it, such as a photo and its raw file, and the fact of its restore.
FOLDER_MODES: Final = "folders"
GROUP: Final = "group"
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
    """The earliest time at which the file can have had this content."""
    content: Path
    """The file in the trash."""


class TrashedFolder(NamedTuple):
    """A deleted folder. It is recorded separately from its files, so that a restore can bring back empty folders, which
    programs such as git and mail clients need.
    """

    path: str
    time: float
    modes: str
    """The result of ``encode_modes`` for the folders in its path, including itself."""


def encode_folder(folder: TrashedFolder) -> bytes:
    """Return the line for a deleted folder in a batch's list. Release 1.0 ignores such lines."""
    return _with_checksum(json.dumps(folder))


def encode_line(number: int, path: str, time: float, kind: str, by: str, about: os.stat_result) -> bytes:
    """Return the line for a file in a batch's list."""
    # This line and the note are written for each file, and ``json.dumps`` would be slower.
    times = f"{about.st_mtime!r}, {min(about.st_mtime, about.st_ctime)!r}"
    return _with_checksum(
        f"[{number}, {quoted(path)}, {time!r}, {quoted(kind)}, {quoted(by)}, {about.st_size}, {times}]"
    )


def encode_note(number: int, topic: str, text: str = "") -> bytes:
    """Return a line with extra information about the file ``number``. Release 1.0 ignores such lines."""
    return _with_checksum(f"[{number}, {quoted(topic)}, {quoted(text)}]")


def _with_checksum(text: str) -> bytes:
    """Encode a line with its checksum. The line break comes first, so that a line that was cut off by a crash does not
    merge with the next one.
    """
    return f"\n{checksum_of(text)} {text}".encode()


def _decode(line: bytes, types: tuple[type, ...]) -> list[Any]:
    """Return the fields of a line. The result is empty if the checksum is wrong, or the fields lack these types."""
    with suppress(ValueError, TypeError, RecursionError):
        fields: list[Any] = json.loads(line[9:])
        if tuple(map(type, fields)) == types and line[:8].decode() == checksum_of(line[9:]):
            return fields
    return []


class Batch(NamedTuple):
    """One folder of trashed files. ``began`` is its creation time on the trash's own clock (see ``LivedTime``)."""

    began: int
    folder: Path

    def names(self) -> set[str]:
        """Return the names of the files in this batch.

        The result is empty if its folder cannot be read, for example because it is gone or belongs to another user.
        """
        try:
            return {name for name in os.listdir(self.folder) if name.removeprefix(OWN).isdigit()}
        except OSError:
            return set()

    def read(self) -> Iterator[tuple[TrashedFile, bool]]:
        """Yield each file in the batch's list, in order, and whether it is still in the trash.

        If the list is damaged, the files that it lacks are yielded last, with paths below ``unknown/``.
        """
        # List the batch's directory before reading its list file. A file's line is written before the file is moved
        # here. In the other order, a file that arrives between the two steps would seem to have no line.
        left = self.names()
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
        """Return the texts of all notes in the list. The key is the file's name in this batch, and the note's topic."""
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
        """Delete the batch permanently. If another program has one of its files open and locked, the rest stays."""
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
