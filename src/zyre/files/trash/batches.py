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
from typing import Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_text import checksum_of
from zyre.support.disk.damage import report_damage
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import OWN

__all__ = ["BY_RESTORE", "IN_CONTROL", "LIST", "PLAIN", "RESTORED", "Batch", "TrashedFile", "batches_in", "encode_line"]

#: The place of the trash in a shared folder, and in other folders.
IN_CONTROL: Final = f"{CONTROL}/trash"
PLAIN: Final = ".zyre-trash"
#: Tells a shared folder which files were restored, with one path in JSON on each line.
RESTORED: Final = f"{CONTROL}/restored"
LIST: Final = f"{OWN}list"
#: Stands for the name of a node if a restore has replaced a file.
BY_RESTORE: Final = "a restore"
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


def encode_line(number: int, path: str, time: float, kind: str, by: str, about: os.stat_result) -> bytes:
    """Return the line for a file. It begins with a line break, so that a torn line does not spoil the next one."""
    since = min(about.st_mtime, about.st_ctime)
    text = json.dumps((number, path, time, kind, by, about.st_size, about.st_mtime, since))
    return f"\n{checksum_of(text)} {text}".encode()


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
        left, data = self.names(), b""  # the names first, because a line is written before its file arrives
        with suppress(OSError):
            data = (self.folder / LIST).read_bytes()
        for line in data.split(b"\n"):
            if file := self._decode(line):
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

    def _decode(self, line: bytes) -> TrashedFile | None:
        with suppress(ValueError, TypeError, RecursionError):
            fields = json.loads(line[9:])
            if line[:8].decode() == checksum_of(line[9:]) and tuple(map(type, fields)) == _TYPES:
                return TrashedFile._make([*fields[1:], self.folder / f"{OWN}{fields[0]}"])
        return None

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
