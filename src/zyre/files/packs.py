"""Combines small files into packs, so that one request fetches many files.

In a transfer to a group, receivers exchange packs like the pieces of a large file. The sender and all receivers derive
the same packs from the file list. Requests address the packs as the pieces of one virtual file, which has the position
after the last entry of the list.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple, TypeAlias

from zyre.files.landing import Landing, hidden_name
from zyre.files.partial import PartialFile
from zyre.files.pieces import PIECE, Pieces
from zyre.files.wire import Entry
from zyre.support.disk.user_files import UserFile

__all__ = ["MAX_FILES_IN_PACK", "SMALL_FILE_BYTES", "InPieces", "PackedFiles", "Packs", "SmallFile", "is_small"]

#: Files below this size in bytes are sent in packs, because a separate request for each would take most of the time.
SMALL_FILE_BYTES: Final = 1 << 16
#: Maximum number of files in one pack. With more files, the receiver would still be writing them to its disk when the
#: next pack arrives.
MAX_FILES_IN_PACK: Final = 256


def is_small(entry: Entry) -> bool:
    """Whether an entry in the list of files is a small file, which is sent in a pack with others."""
    return 0 <= entry.size < SMALL_FILE_BYTES and not entry.link


class Packs(Pieces):
    """All small files in a list of files, divided into packs. A pack has the contents of some files, one after the
    other, and is handled like a piece of a large file."""

    def __init__(self, entries: Iterable[tuple[int, Entry]]) -> None:
        self.files: list[list[int]] = []
        """The numbers of the files in each pack."""
        self._lengths: list[int] = []
        for number, entry in entries:
            if not is_small(entry):
                continue
            if not self.files or len(self.files[-1]) == MAX_FILES_IN_PACK or self._lengths[-1] + entry.size > PIECE:
                self.files.append([])
                self._lengths.append(0)
            self.files[-1].append(number)
            self._lengths[-1] += entry.size
        super().__init__(len(self.files) * PIECE)

    def length(self, number: int) -> int:
        """Return the size of a pack in bytes."""
        return self._lengths[number]

    @property
    def bytes(self) -> int:
        """Total size in bytes of the packs that have arrived."""
        return sum(length for number, length in enumerate(self._lengths) if number in self)


class SmallFile(NamedTuple):
    """A small file that is received in a transfer to a group."""

    entry: Entry
    path: str
    is_here: bool
    """Whether the file was received in an earlier transfer."""


class PackedFiles:
    """All small files that are received in a transfer to a group. ``files`` contains them by their numbers in the
    sender's list. This class has the same methods as ``PartialFile``, which stands for one large file."""

    def __init__(self, files: dict[int, SmallFile], landing: Landing) -> None:
        self.entry = Entry("the small files", sum(file.entry.size for file in files.values()), 0)
        """Describes all small files together."""
        self.pieces = Packs((number, file.entry) for number, file in files.items())
        self._files = files
        self._landing = landing
        self._guard = threading.Lock()
        for pack in range(self.pieces.count):
            if all(file.is_here for file in self._in_pack(pack)):
                self.pieces.add(pack)

    def _in_pack(self, number: int) -> Sequence[SmallFile]:
        return [self._files[file] for file in self.pieces.files[number]]

    @property
    def is_whole(self) -> bool:
        return not self.pieces.left

    @property
    def stored(self) -> int:
        """Total size in bytes of the packs on the disk."""
        return self.pieces.bytes

    def has_kept(self, number: int) -> bool:
        """Return False: unlike the pieces of a ``PartialFile``, packs are never kept from an interrupted transfer."""
        return False

    def kept(self, number: int) -> bytes:
        """Return no data; see ``has_kept``."""
        return b""

    def confirm(self, number: int) -> None:
        """Do nothing, because ``kept`` returns no data."""

    def write(self, number: int, data: bytes | memoryview) -> None:
        """Write the files of a pack to the disk.

        If that fails, OSError is raised, and the pack still counts as missing.
        """
        files, begin, view = [], 0, memoryview(data)
        for file in self._in_pack(number):
            end = begin + file.entry.size
            if not file.is_here:
                files.append((file.path, file.entry, view[begin:end]))
            begin = end
        with self._guard:
            # two threads may have fetched this pack; writing it twice would duplicate its files
            if number not in self.pieces:
                self._landing.add(files)
                self.pieces.add(number)

    def read(self, number: int) -> bytes:
        """Return a pack for another receiver. Raises LookupError if it has not arrived, or if a file was moved."""
        if number not in self.pieces:
            raise LookupError("this pack has not arrived yet")
        return b"".join(map(_read, self._in_pack(number)))

    def close(self) -> None:
        """Do nothing: no file stays open."""


#: A large file, or all small files together. Both arrive in pieces, from the sender or from other receivers.
InPieces: TypeAlias = PartialFile | PackedFiles


def _read(file: SmallFile) -> bytes:
    hidden = os.path.join(os.path.dirname(file.path), hidden_name(file.entry))
    # Try the hidden name before the final one. In the other order, we would miss a file that gets its final name
    # between the two attempts.
    for path in (hidden, file.path):
        try:
            with UserFile(path) as opened:
                return opened.read(SMALL_FILE_BYTES)
        except FileNotFoundError:
            continue
    raise LookupError("a file of this pack is no longer here")
