"""Shares the subfolders that cannot be inferred from their files: empty ones, and private ones.

An ordinary folder is created with its first file, and deleted with its last one. A folder that is empty, or closed to
other users, gets a *marker* instead: a record for a virtual file ``.zyre-folder`` in it, which exists on no disk. The
folder keeps its marker until it is deleted.

If a peer deletes a subfolder in which only system files remain, such as an editor's lock file, we remove the subfolder
once they are gone. A restart of the node forgets this intention.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Collection, Container, Iterable, Mapping
from hashlib import blake2b
from typing import Final, NamedTuple

from zyre.share.changed_files import FileStat
from zyre.share.versions import Present, folders_of
from zyre.support.disk.modes import NO_LIMIT, mode_of, narrow
from zyre.support.folders.other_names import folded

__all__ = ["Subfolder", "Subfolders", "folder_of", "folders_with", "is_marker", "marker_of", "present_marker"]

_MARKER: Final = "/.zyre-folder"
#: The permission bits that let group and others list and enter a folder.
_LIST_AND_ENTER_BITS: Final = 0o055
#: The subfolders of a Maildir. They get markers even if they are not empty, because mail programs need all three before
#: any message has arrived; see maildir(5).
_MAILDIR: Final = ("cur", "new", "tmp")


def is_marker(path: str) -> bool:
    return path.endswith(_MARKER)


def marker_of(folder: str) -> str:
    return folder + _MARKER


def folder_of(path: str) -> str:
    return path.rpartition("/")[0]


def present_marker(path: str, mode: int) -> Present:
    """Return the state of a folder's marker. A marker has no content. Its digest is a hash of its path, so that it is
    never mistaken for a copy of another file.
    """
    return Present(blake2b(path.encode("utf-8", "surrogatepass"), digest_size=32).hexdigest(), 0, 0, False, 0, mode)


class Subfolder(NamedTuple):
    """A folder as a scan has found it."""

    location: str
    """Its absolute path on this disk."""
    mode: int
    is_empty: bool


class Subfolders:
    """The subfolders of one shared folder. ``usual_mode`` is the mode that a new folder gets, or 0 if the disk has no
    permissions. ``folds`` says whether the disk treats ``Build`` and ``build`` as one name.
    """

    def __init__(self, usual_mode: int, *, folds: bool) -> None:
        self._usual_mode, self._folds = usual_mode, folds
        self._found: dict[str, Subfolder] = {}
        self._closed: set[str] = set()
        self.created: set[str] = set()
        """The absolute paths of the folders that the present round of changes has created."""
        self._inherited: set[tuple[str, str]] = set()
        """The pairs of source and target folder that ``inherit`` has already handled in the present round of
        changes.
        """

    def end_round(self) -> None:
        self.created.clear()
        self._inherited.clear()

    def _key(self, folder: str) -> str:
        return folded(folder) if self._folds else folder

    def _is_closed(self, mode: int) -> bool:
        """Whether a user has made a folder private: it gives group or others less access than a new folder would.

        Comparing with a new folder matters, because one node with a strict umask would otherwise make all folders
        private on all nodes.
        """
        return bool(self._usual_mode & ~mode & _LIST_AND_ENTER_BITS)

    def _file_stat(self, folder: Subfolder, before: Present | None) -> FileStat:
        mode = folder.mode & NO_LIMIT | stat.S_IRWXU
        is_limit = self._is_closed(mode) or (before is not None and before.mode == mode)
        return FileStat(0, 0, False, 0, mode if is_limit else NO_LIMIT if self._usual_mode else 0)

    def markers(self, found: Mapping[str, Subfolder], known: Mapping[str, Present]) -> dict[str, FileStat]:
        """Return the markers for the folders that a scan has ``found``. ``known`` has the files of the last scan."""
        self._found = {self._key(path): folder for path, folder in found.items()}
        self._closed = {path for path, folder in found.items() if self._is_closed(folder.mode)}
        earlier = {self._key(folder_of(path)): path for path in known if path.endswith(_MARKER)}
        markers = {
            path: self._file_stat(self._found[key], known[path]) for key, path in earlier.items() if key in self._found
        }
        new = [path for path in found if self._key(path) not in earlier]
        empty = {path for path in new if found[path].is_empty}
        # If a folder had files until now, don't share it as an empty folder yet, because its disk may only be
        # unmounted. If the files were really deleted, ``markers_of_emptied`` creates the folder's marker.
        empty -= folders_with(known) if empty else set()
        wanted = (path for path in new if path in empty or path in self._closed or _is_of_maildir(path, found))
        return markers | {marker_of(path): self._file_stat(found[path], None) for path in wanted}

    def markers_of_emptied(self, deleted: Collection[str], remaining: Iterable[str]) -> dict[str, Present]:
        """Return markers for the folders that still exist although all their files were deleted. Peers must get the
        markers together with the deletions, or they would delete the empty folders, too.
        """
        folders = {folder for folder in folders_with(deleted) if self._key(folder) in self._found}
        emptied = folders - folders_with(remaining) if folders else folders
        innermost = emptied - folders_with(emptied)
        file_stats = {
            marker_of(folder): self._file_stat(self._found[self._key(folder)], None) for folder in sorted(innermost)
        }
        return {path: present_marker(path, file_stat.mode) for path, file_stat in file_stats.items()}

    def location_of(self, folder: str) -> str | None:
        """Return the absolute path of a folder that the last scan has found."""
        found = self._found.get(self._key(folder))
        return None if found is None else found.location

    def is_hidden(self, path: str) -> bool:
        """Whether a file lies in a folder that is closed to other users."""
        return bool(self._closed) and not self._closed.isdisjoint(folders_of(path))

    def create(self, location: str) -> None:
        """Create a folder, and those above it. Raises OSError."""
        missing = []
        while not os.path.isdir(location):
            missing.append(location)
            location = os.path.dirname(location)
        for folder in reversed(missing):
            os.makedirs(folder, exist_ok=True)
            self.created.add(folder)

    def limit(self, folder: str, location: str, mode: int) -> int:
        """Remove the permissions that ``mode`` lacks from the folder at ``location``.

        If ``mode`` is 0 (unknown), the folder stays as it is. Returns the mode to record for the folder, or 0 if the
        disk has no permissions.
        """
        if not self._usual_mode:
            return 0
        if mode in (0, NO_LIMIT):
            return self._file_stat(Subfolder(location, mode_of(location), False), None).mode
        narrow(location, mode)
        self._closed.add(folder)
        return mode_of(location) | stat.S_IRWXU

    def inherit(self, source: str, target: str) -> None:
        """After a file was moved out of a private folder, make its newly created parent folder private, too.

        Such a move usually means that a user has renamed the folder on another computer, where it may not be private.
        Its files must not become readable for other users here as a result.
        """
        if (folders := (os.path.dirname(source), os.path.dirname(target))) in self._inherited:
            return
        self._inherited.add(folders)
        common, limit = os.path.commonpath([source, target]), NO_LIMIT
        new = [folder for folder in _folders_between(common, target) if folder in self.created]
        for folder in _folders_between(common, source) if new and self._usual_mode else ():
            limit &= mode_of(folder)
        if self._is_closed(limit):
            narrow(new[0], limit)


def _folders_between(top: str, file: str) -> list[str]:
    """Return the folders above a file and below ``top``, the innermost first."""
    folders = []
    while len(file := os.path.dirname(file)) > len(top):
        folders.append(file)
    return folders


def folders_with(paths: Iterable[str]) -> set[str]:
    """Return all folders that have one of these paths below them."""
    return {above for folder in set(map(folder_of, paths)) if folder for above in folders_of(f"{folder}/")}


def _is_of_maildir(folder: str, folders: Container[str]) -> bool:
    above, slash, name = folder.rpartition("/")
    return name in _MAILDIR and all(above + slash + other in folders for other in _MAILDIR)
