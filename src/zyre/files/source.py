"""Reads the files of an outgoing transfer, and notices when one changes during the transfer.

A file or folder that is renamed during the transfer still arrives; a path that was given to ``send`` keeps its earlier
name at the receiver. A file that is deleted from a sent folder is left out.
"""

from __future__ import annotations

import os
import stat
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from zyre.errors import InvalidConfig
from zyre.files.names import numbered
from zyre.files.packs import Packs
from zyre.files.pieces import PIECE
from zyre.files.wire import Entry
from zyre.support.disk.busy_files import FileBusy, is_busy
from zyre.support.disk.modes import NO_LIMIT
from zyre.support.folders.changes import Changed, state_of
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.names import composed
from zyre.support.folders.reading import read_part
from zyre.support.folders.walk import Walk

__all__ = ["MAX_READ_BYTES", "MAX_RESCANS", "FixedSource", "Source"]

#: Size limit in bytes of a reply with the content of files. Other messages of the program may have to wait until a
#: whole reply was sent.
MAX_READ_BYTES: Final = 1 << 20
#: If a file changes during the transfer, the list of files is made again, up to this many times.
MAX_RESCANS: Final = 3
#: Maximum number of unreadable files that a message to the user lists by name. The others are only counted.
_MAX_SHOWN_FILES: Final = 3


class Source:
    """The files of an outgoing transfer: those at ``paths``, and all files in folders there. Raises InvalidConfig if a
    path is empty or does not exist, or if nothing can be read."""

    def __init__(self, paths: Iterable[str | os.PathLike[str]], *, links: bool = False) -> None:
        paths = list(paths)
        if any(not os.fspath(path) for path in paths):
            raise InvalidConfig("a path is empty: write '.' to send the current folder")
        self._roots = list(dict.fromkeys(os.path.abspath(os.path.expanduser(os.fspath(path))) for path in paths))
        if not self._roots:
            raise InvalidConfig("send needs at least one file or folder")
        self._tops = _different([os.path.basename(root) for root in self._roots])
        """The name under which the receiver gets each of the paths that were passed to ``send``."""
        self._root_identities = [_identity(root) for root in self._roots]
        self._links = links
        self.left_out = LeftOut("not sent")
        """Symbolic links, devices, sockets, and files that cannot be read or have vanished."""
        self.unreadable: dict[str, str] = {}
        """The reasons why files and folders cannot be read, by their names."""
        self._guard = threading.Lock()
        self._listings: list[tuple[list[Entry], list[str]]] = []
        self._listings.append(self._scan())
        self._packs: dict[int, Packs] = {}
        """The packs of small files, by the number of the list of files. Only needed if the files are sent to a
        group."""

    def _current_roots(self) -> list[str]:
        return [_after_rename(*root) for root in zip(self._roots, self._root_identities, strict=True)]

    def _scan(self) -> tuple[list[Entry], list[str]]:
        """List all files with their sizes and times. Contents are only read when a receiver asks for them."""
        entries, paths = [], []
        left_out: dict[str, str] = {}
        unreadable: dict[str, str] = {}
        for root, top in zip(self._current_roots(), self._tops, strict=True):
            if not self._listings and not os.path.lexists(root):
                raise InvalidConfig(f"there is no file or folder {root}")
            for path, name, about in self._walk(root, top, left_out, unreadable):
                size, mtime_ns, stamp = state_of(about)
                is_folder = stat.S_ISDIR(about.st_mode)
                if stat.S_ISLNK(about.st_mode):
                    if target := _target_within(path, root):
                        entries.append(Entry(name, 0, mtime_ns, link=target))
                        paths.append(path)
                    else:
                        left_out[name] = "a symbolic link that leads out of the folder"
                elif not (obstacle := _obstacle(path, is_folder)):
                    is_executable, mode = about.st_mode & stat.S_IXUSR != 0, about.st_mode & NO_LIMIT
                    entries.append(Entry(name, -1 if is_folder else size, mtime_ns, is_executable, "", stamp, mode))
                    paths.append(path)
                elif os.path.lexists(path):  # otherwise, it was deleted a moment ago
                    unreadable[name] = obstacle
        entries = _with_composed_names(entries)
        if unreadable and not entries:
            name, why = next(iter(unreadable.items()))
            raise InvalidConfig(f"{name} cannot be read: {why}")
        self.unreadable = unreadable
        self.left_out.update(self._vanished(entries) | left_out | unreadable)
        return entries, paths

    def _walk(
        self, root: str, top: str, left_out: dict[str, str], unreadable: dict[str, str]
    ) -> Iterator[tuple[str, str, os.stat_result]]:
        """Yield ``root`` and everything below it, each as its local path, its name for the receiver, and its stat
        result.
        """
        walk = Walk(root, links="kept" if self._links else "left out")
        try:
            about = os.stat(root)
            if not stat.S_ISREG(about.st_mode) and not stat.S_ISDIR(about.st_mode):
                raise OSError("it is neither a file nor a folder")
            yield root, top, about
            for name, inner in walk if stat.S_ISDIR(about.st_mode) else ():
                path = f"{root}{os.sep}{name}"
                if top and self._listings and stat.S_ISDIR(inner.st_mode) and self._is_copy(top, name):
                    walk.left_out[name] = "it has appeared during the transfer, and seems to be the receiver's copy"
                else:
                    yield path, f"{top}/{name}", inner
        except OSError as error:
            unreadable.setdefault(top, reason_of(error))
        for name, why in (dict.fromkeys(walk.own, "a working file of zyre") | walk.left_out).items():
            (unreadable if name in walk.unread else left_out).setdefault(f"{top}/{name}", why)

    def _is_copy(self, top: str, folder: str) -> bool:
        """Whether a subfolder is probably the receiver's copy: it has appeared during the transfer, and has the name of
        a sent folder. That happens if a receiver on this computer writes into the folder that is being sent.
        """
        name = composed(f"{top}/{folder}")
        return os.path.basename(folder) in self._tops and all(one.name != name for one in self._listings[0][0])

    def _vanished(self, entries: list[Entry]) -> dict[str, str]:
        if not self._listings:
            return {}
        names = {entry.name for entry in self._listings[0][0]} - {entry.name for entry in entries}
        return dict.fromkeys(sorted(names), "deleted or renamed during the transfer")

    @property
    def missing(self) -> str:
        """A sentence about the files and folders that cannot be read, or an empty string if there are none."""
        if not self.unreadable:
            return ""
        shown = ", ".join(f"{name} ({why})" for name, why in islice(self.unreadable.items(), _MAX_SHOWN_FILES))
        count = len(self.unreadable)
        which = shown if count <= _MAX_SHOWN_FILES else f"{count:,} files and folders, such as {shown}"
        return f"cannot read {which}; all others have arrived"

    @property
    def size(self) -> int:
        """Total size of all files in bytes."""
        return self.total_size(0)

    def total_size(self, list_number: int) -> int:
        """Return the total size in bytes of the files in the list ``list_number``."""
        return sum(max(0, entry.size) for entry in self.listing(list_number))

    def listing(self, list_number: int = 0) -> list[Entry]:
        """Return the file list with this number. Raises Changed if the files have changed too often.

        List 0 is made at the start. After a file has changed, the receiver asks for the next number, and that request
        makes the sender scan the files again.
        """
        with self._guard:
            if list_number == len(self._listings) <= MAX_RESCANS:
                self._listings.append(self._scan())
            if list_number >= len(self._listings):
                raise Changed("the files change again and again")
            return self._listings[list_number][0]

    def _packs_of(self, list_number: int) -> Packs:
        entries = self.listing(list_number)
        with self._guard:
            if list_number not in self._packs:
                self._packs[list_number] = Packs(enumerate(entries))
            return self._packs[list_number]

    def size_of(self, list_number: int, number: int) -> int:
        """Return the size of file ``number`` in the list ``list_number``.

        The number after the last file stands for all packs of small files together, with each pack counted as a full
        piece.
        """
        entries = self.listing(list_number)
        return self._packs_of(list_number).size if number == len(entries) else max(0, entries[number].size)

    def _locate(self, list_number: int, number: int) -> tuple[Entry, str]:
        entries, paths = self._listings[list_number]
        return entries[number], paths[number]

    def read(self, list_number: int, number: int, offset: int, length: int) -> bytes:
        """Return a part of file ``number`` in the list ``list_number``, or a whole pack of small files; see
        ``size_of``.

        Raises Changed if the file's size or time differ from the list, and OSError.
        """
        entries = self.listing(list_number)
        if number == len(entries):
            pack = self._packs_of(list_number).files[offset // PIECE]
            return b"".join(self.read(list_number, file, 0, entries[file].size) for file in pack)
        entry, path = self._locate(list_number, number)
        try:
            return read_part(path, (entry.size, entry.mtime_ns, entry.stamp), offset, length)
        except Changed:
            raise Changed(entry.name) from None


class FixedSource(Source):
    """A source for protocols that cannot update their file list during a transfer. If a file is renamed, or moved
    within the sent folders, it is read from its new path.
    """

    def __init__(self, paths: Iterable[str | os.PathLike[str]]) -> None:
        self._identities: dict[str, tuple[int, ...]] = {}
        self._places: dict[tuple[int, ...], tuple[str, int]] = {}
        """The path and the stamp (see ``Entry.stamp``) of each file at the last scan, by the result of
        ``_identity``.
        """
        super().__init__(paths)

    def _walk(
        self, root: str, top: str, left_out: dict[str, str], unreadable: dict[str, str]
    ) -> Iterator[tuple[str, str, os.stat_result]]:
        for path, name, about in super()._walk(root, top, left_out, unreadable):
            self._identities.setdefault(path, identity := _identity(path, about))
            self._places[identity] = path, state_of(about)[2]
            yield path, name, about

    def _locate(self, list_number: int, number: int) -> tuple[Entry, str]:
        entry, path = super()._locate(list_number, number)
        identity = self._identities[path]
        # Prefer the original path while it exists. An editor may save a file by renaming the old version to a backup,
        # and following that rename would send outdated content.
        if not identity or os.path.lexists(path):
            return entry, path
        with self._guard:
            if identity in self._places and not os.path.lexists(self._places[identity][0]):
                self._search()
            path, stamp = self._places.get(identity, (path, entry.stamp))
        return entry._replace(stamp=stamp), path

    def _search(self) -> None:
        self._places = {}
        for root in self._current_roots():
            with suppress(InvalidConfig):
                list(self._walk(root, "", {}, {}))


def _obstacle(path: str, is_folder: bool) -> str:
    """Return the reason why a file or folder cannot be read, or an empty string."""
    if sys.platform == "win32" and not is_folder:  # on Windows, ``os.access`` ignores ACLs and locked files
        try:
            os.close(os.open(path, os.O_RDONLY))
        except OSError as error:
            return reason_of(FileBusy.at(path) if is_busy(path) else error)
    return "" if os.access(path, os.R_OK | os.X_OK if is_folder else os.R_OK) else "you lack the permission"


def _identity(path: str, about: os.stat_result | None = None) -> tuple[int, ...]:
    """Return a tuple by which a file is recognized after a rename, or an empty tuple if that is impossible.

    The inode alone is not enough, because a new file can reuse the inode of a deleted one.
    """
    try:
        about = about or os.stat(path)
    except OSError:
        return ()
    return (about.st_dev, about.st_ino, about.st_size, about.st_mtime_ns) if about.st_ino else ()


def _after_rename(path: str, identity: tuple[int, ...]) -> str:
    """If the file or folder ``path`` was renamed within its parent folder, return its new path. Otherwise return
    ``path``.
    """
    if identity and not os.path.lexists(path):
        folder = os.path.dirname(path)
        with suppress(OSError):
            others = (os.path.join(folder, name) for name, _ in Walk(folder, is_deep=False, links="kept"))
            return next((other for other in others if _identity(other) == identity), path)
    return path


def _different(names: list[str]) -> list[str]:
    """Make the names unique by adding a number to duplicates, as in ``film (2).mkv``."""
    result: list[str] = []
    for name in names:
        result.append(name if name not in result else next(one for one in numbered(name) if one not in names + result))
    return result


def _with_composed_names(entries: list[Entry]) -> list[Entry]:
    """Convert each name to the Unicode form NFC, unless it would then collide with another name in its folder."""
    names = {entry.name: entry.name for entry in entries if not entry.name.isascii()}
    if not names:
        return entries
    taken = set(names)
    for name in names:
        folder, slash, last = name.rpartition("/")
        if (usual := folder + slash + composed(last)) not in taken and not usual.isascii():
            taken.add(usual)
            last = composed(last)
        names[name] = names.get(folder, folder) + slash + last
    return [one if names.get(one.name, one.name) == one.name else one._replace(name=names[one.name]) for one in entries]


def _target_within(path: str, root: str) -> str:
    """Return the target of a symbolic link as a relative path, or an empty string if it leads out of the folder
    ``root``."""
    try:
        target = os.readlink(path)
    except OSError:  # deleted a moment ago
        return ""
    end = os.path.normpath(os.path.join(os.path.dirname(path), target))
    return "" if os.path.isabs(target) or os.path.commonpath([end, root]) != root else target.replace(os.sep, "/")
