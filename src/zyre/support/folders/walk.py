"""Lists a folder recursively. An unreadable or unsupported entry does not abort the listing, but is recorded with the
reason.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from zyre.support.folders.left_out import reason_of
from zyre.support.folders.marks import MARK_FILES, marks_in
from zyre.support.folders.names import NOT_UTF8, OWN, is_litter, is_utf8

__all__ = ["MAX_FOLDER_DEPTH", "Walk", "files_in", "is_link"]

#: Maximum depth of nested folders. Receivers create the folders with recursive functions, so a deeper path could exceed
#: Python's recursion limit.
MAX_FOLDER_DEPTH: Final = 800
#: The errors for an entry that was deleted or replaced a moment ago.
_GONE: Final = (FileNotFoundError, NotADirectoryError)
#: The tag by which Windows marks junctions: links to folders, which also stand for mounted drives.
_JUNCTION: Final = 0xA0000003


@dataclass
class Walk:
    """Iterates over the files and folders below ``root``, and yields ``(name, stat_result)`` for each.

    Names are relative to ``root``, with "/" as separator. They come in sorted order, with each folder before its
    content. Iteration raises OSError only if ``root`` itself cannot be read, or is replaced during the listing.
    """

    root: str | os.PathLike[str]
    is_deep: bool = True
    links: Literal["left out", "kept", "followed"] = "left out"
    """How symbolic links are treated. Even with "followed", the walk never descends into a link to a folder."""
    needs_utf8: bool = False
    wants: Callable[[str], bool] | None = None
    """A filter that gets the last component of each name. Entries that it rejects are skipped without a
    ``stat`` call.
    """
    order: Callable[[str], str] | None = None
    mark: str = ""
    """The marker of ``root``. A subfolder that carries this marker is a copy of ``root``, so the walk does not descend
    into it; see the module ``marks``.
    """

    def __post_init__(self) -> None:
        self.left_out: dict[str, str] = {}
        """The reason for each entry that was skipped, by name. The caller can add a folder here when it is yielded, to
        keep the walk from descending into it.
        """
        self.unread: dict[str, OSError] = {}
        """The entries that could not be read or vanished during the walk. The caller must not conclude that the files
        below them were deleted.
        """
        self.special: set[str] = set()
        """Links and devices. They may have replaced a file or folder."""
        self.own: list[str] = []
        """The working files of zyre, which are never yielded."""
        self.empty: set[str] = set()
        """Folders that are empty except for litter such as .DS_Store. Any of them could be the mount point of a removed
        drive.
        """
        self.marks: set[tuple[str, str]] = set()
        self._start = os.path.join(self.root, "")

    def __iter__(self) -> Iterator[tuple[str, os.stat_result]]:
        before = os.stat(self._start + os.curdir)  # also fails if the folder may be listed, but not entered
        waiting = self._names_in("")
        while waiting:
            name = waiting.pop()
            try:
                # Ask for each file, because Windows may list outdated sizes and times.
                about = os.lstat(self._start + name)
                if self.needs_utf8 and not name.isascii() and not is_utf8(name):
                    self.left_out[name] = NOT_UTF8
                elif stat.S_ISREG(about.st_mode):
                    yield name, about
                elif stat.S_ISDIR(about.st_mode) and not is_link(self._start + name, about):
                    yield name, about
                    if self.is_deep and name not in self.left_out:
                        waiting += self._names_in(f"{name}/")
                else:
                    yield from self._special(name, about)
            except OSError as error:
                self.unread[name] = error
                if not isinstance(error, _GONE) or _is_out_of_reach(self._start + name):
                    self.left_out[name] = reason_of(error)
        # Otherwise the caller would take the unlisted files for deleted.
        if not os.path.samestat(before, os.stat(self._start)):
            raise OSError(errno.ESTALE, "it was replaced, or its drive was disconnected", self._start)

    def _names_in(self, folder: str) -> list[str]:
        """Return the entries of a folder in reverse order, so that ``pop`` takes them in sorted order."""
        if folder.count("/") > MAX_FOLDER_DEPTH:
            raise OSError(errno.ENAMETOOLONG, f"it lies in {MAX_FOLDER_DEPTH} folders, so move it up")
        names = sorted(filter(self.wants, os.listdir(self._start + folder)), key=self.order, reverse=True)
        if all(map(is_litter, names)):
            self.empty.add(folder[:-1])
        own = {name for name in names if OWN in name and name.startswith(OWN)}  # the first test is faster
        self.own += [folder + name for name in own]
        if not own.isdisjoint(MARK_FILES):
            self.marks |= {(mark, folder + place) for mark, place in marks_in(self._start + folder)}
        if folder and self.mark and (self.mark, folder) in self.marks:
            return []
        return [folder + name for name in names if name not in own]

    def _special(self, name: str, about: os.stat_result) -> Iterator[tuple[str, os.stat_result]]:
        path = self._start + name
        if self.links == "kept" and stat.S_ISLNK(about.st_mode):
            yield name, about
        elif self.links == "followed" and (os.path.isfile(path) or os.path.isdir(path)):
            yield name, os.stat(path)
        else:
            self.special.add(name)
            self.left_out[name] = "a symbolic link" if is_link(path, about) else "a device, pipe or socket"


def _is_out_of_reach(path: str) -> bool:
    """Whether Windows lists an entry, but cannot find it: its path is too long, or its name ends with a dot."""
    if sys.platform == "win32":
        folder, name = os.path.split(path)
        with suppress(OSError):
            return name in os.listdir(folder)
    return False


def files_in(folder: Path, *endings: str, is_deep: bool = False) -> list[Path]:
    """Return the files in ``folder`` that have one of these suffixes, which must be given in lower case.

    Links to files are included. Hidden files and litter such as Thumbs.db are not. If the folder cannot be read, the
    result is empty.
    """

    def wants(name: str) -> bool:
        return name.lower().endswith(endings or "") and "/." not in f"/{name}" and not is_litter(Path(name).name)

    walk = Walk(folder, is_deep, links="followed", wants=None if is_deep else wants)
    try:
        return [folder / name for name, about in walk if stat.S_ISREG(about.st_mode) and wants(name)]
    except (*_GONE, PermissionError):
        return []


def is_link(path: str, about: os.stat_result) -> bool:
    """Whether ``path`` is a symbolic link, or a Windows junction other than the mount point of a drive. ``about`` is
    the result of ``os.lstat(path)``.
    """
    if getattr(about, "st_reparse_tag", 0) == _JUNCTION:
        return not os.path.ismount(path)
    return stat.S_ISLNK(about.st_mode)
