"""Lists the published folder, and reads parts of its files."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Final

from zyre.filemq.server import File, Read
from zyre.support.disk.left_out import HIDDEN, NOT_UTF8, is_own_file, is_utf8, special_kind
from zyre.support.disk.textfiles import stat_of_open

__all__ = ["Scan", "read_part"]

#: Number of files that one call of ``Scan.step`` lists. This takes some milliseconds. Between two calls, the thread can
#: send files.
_STEP: Final = 500


class Scan:
    """Lists all files of a folder in small steps. Names that begin with "." are left out, and symbolic links are not
    followed."""

    def __init__(self, folder: Path, prefix: str) -> None:
        self.files: dict[str, File] = {}
        self.skipped: dict[str, str] = {}
        """The reasons why files and folders are not published, by their names."""
        self.unseen: set[str] = set()
        """Names of links, and of files and folders that cannot be read. Files at and below these names were not
        deleted, as far as can be seen."""
        self.empty: set[str] = set()
        """Names of the folders without any entry. Each can be the mount point of a drive that was taken out."""
        self.devices: dict[str, int] = {}
        """The number of the device on which each folder lies, by the folder's name."""
        self._folder = folder
        self._walk = self._visit(folder, prefix)

    def step(self) -> bool:
        """List the next 500 files, and return whether the listing is complete. Raises OSError if the folder does not
        exist."""
        before = len(self.files)
        self.files.update(islice(self._walk, _STEP))
        if len(self.files) - before == _STEP:
            return False
        # If a drive was disconnected during the listing, the listing is incomplete. The missing files must not count as
        # deleted.
        if not os.path.samestat(self._root, os.stat(self._folder)):
            raise FileNotFoundError(self._folder)
        return True

    def _visit(self, folder: Path, prefix: str) -> Iterator[tuple[str, File]]:
        self._root = os.stat(folder)
        waiting = [(str(folder), prefix)]
        while waiting:
            path, base = waiting.pop()
            try:
                entries = list(os.scandir(path))
                self.devices[base[:-1]] = os.stat(path).st_dev
            except OSError as error:
                if path == str(folder):
                    raise
                self._skip(base[:-1], error)
                continue
            if not entries:
                self.empty.add(base[:-1])
            for entry in entries:
                name = base + entry.name
                about = self._about(entry, name)
                if about is None:
                    continue
                if stat.S_ISDIR(about.st_mode):
                    waiting.append((entry.path, f"{name}/"))
                elif stat.S_ISREG(about.st_mode):
                    yield name, file_of(about)
                else:
                    self.skipped[name] = special_kind(about.st_mode)
                    self.unseen.add(name)

    def _skip(self, name: str, error: OSError) -> None:
        if not isinstance(error, FileNotFoundError):  # otherwise, it was just deleted
            self.skipped[name] = error.strerror or str(error)
            self.unseen.add(name)

    def _about(self, entry: os.DirEntry[str], name: str) -> os.stat_result | None:
        """Return the properties of an entry, or None if it is not published."""
        if is_own_file(entry.name):
            return None
        if entry.name.startswith(".") or not is_utf8(entry.name):
            self.skipped[name] = HIDDEN if entry.name.startswith(".") else NOT_UTF8
            return None
        try:
            return os.lstat(entry.path)  # on Windows, the size and time in a folder's list can be outdated
        except OSError as error:  # a folder may be listed, but not entered
            self._skip(name, error)
            return None


def file_of(about: os.stat_result) -> File:
    """Return the properties by which a change of a file is noticed."""
    return File(about.st_size, about.st_mtime_ns, about.st_ctime_ns)


def read_part(folder: Path, prefix: str, read: Read) -> bytes | None:
    """Read a part of a file. Returns None if the file has changed since the folder was listed. Raises OSError."""
    path = folder / read.name.removeprefix(prefix)
    try:
        with open(path, "rb", buffering=0) as file:
            file.seek(read.offset)
            data = file.read(read.size)
            about = stat_of_open(file.fileno(), path, read.file[2])  # after reading, to notice a change
    except (FileNotFoundError, NotADirectoryError):
        return None
    return data if file_of(about) == read.file else None
