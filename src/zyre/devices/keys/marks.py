"""The records that hosts keep about device keys. A *mark* says either that a key was issued for a name, or that the
keys of a name were revoked.

Marks are never removed. They form a grow-only set, so replicas can merge in any order, without a clock. On disk, each
mark is the *name* of a file. So several processes can add marks without a lock, and damage to a file's content cannot
undo a revocation.
"""

from __future__ import annotations

import hashlib
import os
import re
import secrets
import unicodedata
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.disk.damage import damage_error
from zyre.support.disk.syncing import sync_folder, write_file

__all__ = ["ISSUED", "NUMBER_SIZE", "Mark", "MarkFolder", "new_revocation", "subject_of"]

#: Length in bytes of the random number that identifies a revocation. It can be short, because it only has to differ
#: from the few other revocations of the same name.
NUMBER_SIZE: Final = 4
#: A reserved number: a mark with it is no revocation, but records that a key was issued for the name.
ISSUED: Final = bytes(NUMBER_SIZE)
_SUBJECT_SIZE: Final = 16
_FILE: Final = re.compile(r"([0-9a-f]{32})-([0-9a-f]{8})")
_SUFFIX: Final = ".mark"
_CONTENT: Final = "zyre devices 1\nOnly the name of this file counts. Without it, a revoked key may work again.\n"


class Mark(NamedTuple):
    """The record of one issued or revoked key. ``subject`` is the hash of the device's name. ``number`` is ``ISSUED``,
    or the random id of a revocation."""

    subject: bytes
    number: bytes

    @property
    def is_valid(self) -> bool:
        """Whether both fields have the right length."""
        return (len(self.subject), len(self.number)) == (_SUBJECT_SIZE, NUMBER_SIZE)


def subject_of(name: str) -> bytes:
    """Hash a device's name, so that the result is a valid file name everywhere. The name is normalised first, so
    composed and decomposed accents give the same hash."""
    return hashlib.sha256(unicodedata.normalize("NFC", name).encode()).digest()[:_SUBJECT_SIZE]


def new_revocation(name: str) -> Mark:
    """Return a new revocation. It invalidates all existing keys of the name, because none of their tickets lists its
    random number."""
    return Mark(subject_of(name), (1 + secrets.randbelow(256**NUMBER_SIZE - 1)).to_bytes(NUMBER_SIZE, "big"))


class MarkFolder:
    """The marks of one secret on this computer. All methods raise OSError."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def read(self) -> set[Mark]:
        """Return the stored marks."""
        try:
            names = os.listdir(self.path)
        except FileNotFoundError:
            return set()
        return {self._mark_of(name) for name in names if name.endswith(_SUFFIX) and not name.startswith(".")}

    def add(self, marks: Iterable[Mark]) -> None:
        """Store marks, so that they survive a power failure."""
        for mark in marks:
            self._create(f"{mark.subject.hex()}-{mark.number.hex()}{_SUFFIX}")

    @property
    def has_host(self) -> bool:
        """Whether a host has used this folder."""
        return (self.path / "host").exists()

    def note_host(self) -> None:
        """Record that a host uses this folder."""
        if not self.has_host:
            self._create("host")

    def _mark_of(self, name: str) -> Mark:
        if found := _FILE.match(name):
            return Mark(*map(bytes.fromhex, found.groups()))
        remedy = "Remove the file, and repeat 'zyre keys revoke' for all lost devices"
        raise damage_error(self.path / name, "its name has changed", loss="a revocation may be lost", remedy=remedy)

    def _create(self, name: str) -> None:
        for folder in (self.path.parent, self.path):
            if not folder.is_dir():
                folder.mkdir(0o700, parents=True, exist_ok=True)
                with suppress(OSError):  # some network drives cannot sync folders
                    sync_folder(folder.parent)
        with suppress(FileExistsError):
            write_file(self.path / name, _CONTENT, replace=False)
