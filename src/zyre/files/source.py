"""Reads the files of an outgoing transfer, and notices when one changes during the transfer."""

from __future__ import annotations

import errno
import os
import stat
import threading
import unicodedata
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Final

from zyre.errors import InvalidConfig
from zyre.files.names import numbered
from zyre.files.packs import SMALL, Packs
from zyre.files.pieces import PIECE
from zyre.files.wire import Entry
from zyre.support.disk.left_out import LeftOut, special_kind
from zyre.support.disk.textfiles import stat_of_open

__all__ = ["BLOCK", "MOST_LOOKS", "Changed", "FixedSource", "Source"]

#: Size limit in bytes of a reply with the content of files. Other messages of the program may have to wait until a
#: whole reply was sent.
BLOCK: Final = 1 << 20
#: If a file changes during the transfer, the list of files is made again, up to this many times.
MOST_LOOKS: Final = 3
#: Number of unreadable files that are named to the user. If there are more, their number is added.
_SHOWN: Final = 3


class Changed(Exception):
    """Raised if a file has changed since the list of files was made. The receiver then asks for a new list."""


class Source:
    """The files of an outgoing transfer: those at ``paths``, and all files in folders there. Raises InvalidConfig if a
    path is empty, or neither a file nor a folder, or if nothing can be read."""

    def __init__(self, paths: Iterable[str | os.PathLike[str]], *, links: bool = False) -> None:
        paths = list(paths)
        if any(not os.fspath(path) for path in paths):
            raise InvalidConfig("a path is empty: write '.' to send the current folder")
        self._roots = list(dict.fromkeys(os.path.abspath(os.path.expanduser(os.fspath(path))) for path in paths))
        if not self._roots:
            raise InvalidConfig("send needs at least one file or folder")
        self._tops = _different([os.path.basename(root) for root in self._roots])
        """The name of each root for the receiver."""
        self._root_identities = [_identity(root) for root in self._roots]
        self._links = links
        self.left_out = LeftOut("not sent")
        """Symbolic links, devices, sockets, and files that cannot be read or have vanished."""
        self.unreadable: dict[str, str] = {}
        """The reasons why files and folders cannot be read, by their names."""
        self._guard = threading.Lock()
        self._listings: list[tuple[list[Entry], list[str]]] = []
        self._listings.append(self._look())
        self._packs: dict[int, Packs] = {}
        """The packs of small files, by the number of the list of files. Only needed if the files are sent to a
        group."""

    def _current_roots(self) -> list[str]:
        return [_after_rename(*root) for root in zip(self._roots, self._root_identities, strict=True)]

    def _look(self) -> tuple[list[Entry], list[str]]:
        """List all files with their sizes and times. Contents are only read when a receiver asks for them."""
        entries, paths, left_out = [], [], {}
        unreadable: dict[str, str] = {}
        for root, name in zip(self._current_roots(), self._tops, strict=True):
            top = _composed(name, self._tops)
            try:
                root_about = os.stat(root)
            except OSError as error:
                if not self._listings:
                    raise InvalidConfig(f"there is no file or folder {root}") from None
                unreadable[top] = _reason(error)
                continue
            for path, name, about in _walk(root, top, root_about, unreadable):
                if stat.S_ISLNK(about.st_mode) and self._links and (target := _target_within(path, root)):
                    entries.append(Entry(name, 0, about.st_mtime_ns, link=target))
                    paths.append(path)
                    continue
                if not stat.S_ISREG(about.st_mode) and not stat.S_ISDIR(about.st_mode):
                    if path == root:
                        raise InvalidConfig(f"{root} is neither a file nor a folder")
                    leads_out = self._links and stat.S_ISLNK(about.st_mode)
                    left_out[name] = special_kind(about.st_mode) + " that leads out of the folder" * leads_out
                    continue
                size = about.st_size if stat.S_ISREG(about.st_mode) else -1
                if not os.access(path, os.R_OK if size >= 0 else os.R_OK | os.X_OK):
                    if os.path.lexists(path):  # otherwise, it was deleted a moment ago
                        unreadable[name] = "you lack the permission"
                    continue
                is_executable = bool(about.st_mode & stat.S_IXUSR)
                entries.append(Entry(name, size, about.st_mtime_ns, is_executable, stamp=about.st_ctime_ns))
                paths.append(path)
        if unreadable and not entries:
            name, why = next(iter(unreadable.items()))
            raise InvalidConfig(f"{name} cannot be read: {why}")
        self.unreadable = unreadable
        self.left_out.update(self._vanished(entries) | left_out | unreadable)
        return entries, paths

    def _vanished(self, entries: list[Entry]) -> dict[str, str]:
        if not self._listings:
            return {}
        names = {entry.name for entry in self._listings[0][0]} - {entry.name for entry in entries}
        return dict.fromkeys(sorted(names), "deleted or renamed during the transfer")

    @property
    def missing(self) -> str:
        """A sentence about the files and folders that cannot be read, or an empty text if there are none."""
        if not self.unreadable:
            return ""
        shown = ", ".join(f"{name} ({why})" for name, why in islice(self.unreadable.items(), _SHOWN))
        count = len(self.unreadable)
        which = shown if count <= _SHOWN else f"{count:,} files and folders, such as {shown}"
        return f"cannot read {which}; all others have arrived"

    @property
    def size(self) -> int:
        """Total size of all files in bytes."""
        return sum(max(0, entry.size) for entry in self._listings[0][0])

    def listing(self, look: int = 0) -> list[Entry]:
        """Return a list of all files. List 0 is made at the start. After a file has changed, the receiver asks for the
        list with the next number (``look``), and this request creates it."""
        with self._guard:
            if look == len(self._listings) <= MOST_LOOKS:
                self._listings.append(self._look())
            if look >= len(self._listings):
                raise Changed("the files change again and again")
            return self._listings[look][0]

    def _packs_of(self, look: int) -> Packs:
        entries = self.listing(look)
        with self._guard:
            if look not in self._packs:
                self._packs[look] = Packs(enumerate(entries))
            return self._packs[look]

    def size_of(self, look: int, number: int) -> int:
        """Return the size of file ``number`` in list ``look``. The number after the last file stands for all packs of
        small files together. Each pack counts as a piece of full size."""
        entries = self.listing(look)
        return self._packs_of(look).size if number == len(entries) else max(0, entries[number].size)

    def _locate(self, look: int, number: int) -> tuple[Entry, str]:
        entries, paths = self._listings[look]
        return entries[number], paths[number]

    def read(self, look: int, number: int, offset: int, length: int) -> bytes:
        """Return a part of file ``number`` in list ``look``, or a whole pack of small files; see ``size_of``. Raises
        OSError. Raises Changed if the size or time of the file differ from the list."""
        entries = self.listing(look)
        if number == len(entries):
            pack = self._packs_of(look).files[offset // PIECE]
            return b"".join(self.read(look, file, 0, entries[file].size) for file in pack)
        entry, path = self._locate(look, number)
        wanted = max(0, min(length, entry.size - offset))
        try:
            descriptor = os.open(path, os.O_RDONLY | getattr(os, "O_BINARY", 0))
        except (FileNotFoundError, NotADirectoryError):
            raise Changed(entry.name) from None
        try:
            if wanted >= SMALL and _is_hole(descriptor, offset, wanted):
                data = bytes(wanted)
            else:
                os.lseek(descriptor, offset, os.SEEK_SET)
                data = b"".join(_pieces(descriptor, wanted))
            _check(descriptor, path, entry)  # after reading, to notice a change while the file was read
        finally:
            os.close(descriptor)
        if len(data) != wanted:
            raise Changed(entry.name)
        return data


class FixedSource(Source):
    """A source for a protocol that cannot change its list. A file that is renamed, or moved within the sent folders, is
    read from its new place."""

    def __init__(self, paths: Iterable[str | os.PathLike[str]]) -> None:
        super().__init__(paths)
        entries, listed = self._listings[0]
        self._identities = [_identity(path) for path in listed]
        self._places = {
            identity: (path, entry.stamp)
            for identity, path, entry in zip(self._identities, listed, entries, strict=True)
        }
        """The path and the stamp of each file at the last search."""

    def _locate(self, look: int, number: int) -> tuple[Entry, str]:
        entry, path = super()._locate(look, number)
        identity = self._identities[number]
        if not identity or os.path.lexists(path):  # an editor that saves a file may rename its outdated version
            return entry, path
        with self._guard:
            if identity in self._places and not os.path.lexists(self._places[identity][0]):
                self._search()
            path, stamp = self._places.get(identity, (path, entry.stamp))
        return entry._replace(stamp=stamp), path

    def _search(self) -> None:
        self._places = {}
        for root in self._current_roots():
            with suppress(OSError):
                for path, _, about in _walk(root, "", os.stat(root), {}):
                    if stat.S_ISREG(about.st_mode):
                        self._places[_identity(path)] = path, about.st_ctime_ns


def _identity(path: str) -> tuple[int, ...]:
    """Return the properties that a rename keeps, or nothing if they are unknown. The inode alone is not enough, because
    a new file can get that of a deleted one."""
    try:
        about = os.stat(path)
    except OSError:
        return ()
    return (about.st_dev, about.st_ino, about.st_size, about.st_mtime_ns) if about.st_ino else ()


def _after_rename(path: str, identity: tuple[int, ...]) -> str:
    """Return the new path of a file or folder that has got another name in its folder, and otherwise ``path``."""
    if identity and not os.path.lexists(path):
        with suppress(OSError), os.scandir(os.path.dirname(path)) as items:
            return next((item.path for item in items if _identity(item.path) == identity), path)
    return path


def _is_hole(descriptor: int, offset: int, length: int) -> bool:
    """Whether a part of a sparse file is a hole, which contains only zeros and need not be read."""
    if not hasattr(os, "SEEK_DATA"):  # Windows
        return False
    try:
        return os.lseek(descriptor, offset, os.SEEK_DATA) >= offset + length
    except OSError as error:  # ENXIO: the hole extends to the end of the file
        return error.errno == errno.ENXIO


def _pieces(descriptor: int, wanted: int) -> Iterator[bytes]:
    """Yield ``wanted`` bytes of a file in blocks, or fewer if the file ends. One call of ``os.read`` may return less
    than requested."""
    while wanted > 0:
        piece = os.read(descriptor, wanted)
        if not piece:
            return
        wanted -= len(piece)
        yield piece


def _check(descriptor: int, path: str, entry: Entry) -> None:
    about = stat_of_open(descriptor, path, entry.stamp)
    if (about.st_size, about.st_mtime_ns, about.st_ctime_ns) != (entry.size, entry.mtime_ns, entry.stamp):
        raise Changed(entry.name)


def _reason(error: OSError) -> str:
    return error.strerror or str(error)


def _walk(
    path: str, name: str, about: os.stat_result, unreadable: dict[str, str]
) -> Iterator[tuple[str, str, os.stat_result]]:
    """Yield a file, or a folder and all that it contains, in alphabetical order. Each result has the path, the name for
    the receiver, and the attributes. Symbolic links are not followed. What cannot be read is added to ``unreadable``,
    with the reason."""
    yield path, name, about
    if stat.S_ISDIR(about.st_mode):
        try:
            items = sorted(os.scandir(path), key=lambda item: item.name)
        except FileNotFoundError:  # deleted a moment ago
            return
        except OSError as error:
            unreadable.setdefault(name, _reason(error))
            return
        names = {item.name for item in items}
        for item in items:
            below = f"{name}/{_composed(item.name, names)}"
            try:
                about = os.lstat(item.path)  # on Windows, the size and time in a folder's list can be outdated
            except FileNotFoundError:  # deleted a moment ago
                continue
            except OSError as error:
                unreadable[below] = _reason(error)
                continue
            yield from _walk(item.path, below, about, unreadable)


def _different(names: list[str]) -> list[str]:
    """Add a number to each name that is in the list before, as in ``film (2).mkv``."""
    result: list[str] = []
    for name in names:
        result.append(name if name not in result else next(one for one in numbered(name) if one not in names + result))
    return result


def _composed(name: str, names: Container[str]) -> str:
    """Return ``name`` in the common Unicode form (NFC). If this form is already in ``names``, the names in the same
    folder, return ``name`` unchanged."""
    composed = unicodedata.normalize("NFC", name)
    return name if composed in names else composed


def _target_within(path: str, root: str) -> str:
    """Return the target of a symbolic link as a relative path, or an empty string if it leads out of the folder
    ``root``."""
    try:
        target = os.readlink(path)
    except OSError:  # deleted a moment ago
        return ""
    end = os.path.normpath(os.path.join(os.path.dirname(path), target))
    return "" if os.path.isabs(target) or os.path.commonpath([end, root]) != root else target.replace(os.sep, "/")
