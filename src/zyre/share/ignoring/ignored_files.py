"""Decides which files of a shared folder are not sent: those that an ignore file lists, and those that systems and
programs keep for themselves."""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from functools import lru_cache, partial
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig
from zyre.share.ignoring.ignore_file import IgnoreFile, Line
from zyre.share.versions import folders_of
from zyre.support.folders.changes import file_state
from zyre.support.folders.names import composed, is_system_file

__all__ = ["IGNORE_FILE", "Rules"]

IGNORE_FILE: Final = ".zyreignore"
#: The names that version 1.0 reads, too. Editors on Windows add ".txt" without showing it.
_USUAL_NAMES: Final = (IGNORE_FILE, f"{IGNORE_FILE}.txt")
_OF_SYNCTHING: Final = ".stignore"
#: Names under which people and editors save an ignore file. They include its conflict copies: if two computers bring
#: their own ignore files, the patterns of the one that loses must still count. Backups of editors do not count.
_NAMES: Final = re.compile(
    r"(?i)\.zyre[-_. ]?ignore(?!.*(~|\.(bak|old|orig|tmp|sw.))$)([. ].*)?"
    r"|_?zyre[-_. ]?ignore( \(.+\))?(\.(txt|rtf|docx?|odt|pages))*"
)

#: The ignore files of each folder that has some. A folder is "" for the top, or a path that ends with "/".
_Files: TypeAlias = dict[str, tuple[IgnoreFile, ...]]


class Rules:
    """The ignore files of a shared folder and its subfolders. They are shared like any other file.

    A path is ignored if one of the files above it excludes it. So a file that is found during a scan can only exclude
    more. Only ``refresh`` excludes less, because a file that a scan has left out must not count as deleted.
    """

    def __init__(self, root: Path) -> None:
        self._root = root
        self.inner: set[str] = set()
        """Subfolders that are shared under the same name themselves. If their files were shared here, too, each file
        would be copied into the subfolder again and again."""
        self._has_new_files = False
        """Whether ``ignores_folder`` has found an ignore file since the last call of ``settle``."""
        self._use({})

    def _use(self, files: _Files) -> None:
        """Replace the files and the cache together, because other threads call ``ignores`` at any time."""
        self._matches: Callable[[str], tuple[IgnoreFile, Line] | None] = lru_cache(100_000)(partial(_match, files))
        self._files = files

    def refresh(self) -> bool:
        """Read the ignore files that have changed since the last call, and return whether there are any. Raises
        InvalidConfig if one cannot be used."""
        files: _Files = {}
        for folder in sorted({"", *self._files}):
            is_ignored = any(_match(files, f"{above}/") for above in folders_of(folder))
            if not is_ignored and (found := self._files_in(folder)):
                files[folder] = found
        has_changed = files != self._files
        if has_changed:
            self._use(files)
        self._check()
        return has_changed

    def _check(self) -> None:
        for file in self.files:
            if file.error:
                raise InvalidConfig(f"{file.path} {file.error}")

    def _files_in(self, folder: str) -> tuple[IgnoreFile, ...]:
        """Return the ignore files in a folder. Only new and changed ones are read."""
        known = {file.path: file for file in self._files.get(folder, ()) if not file.error}
        files = []
        for path in self._paths_in(folder):
            file = known.get(path)
            files.append(file if file and file.state == file_state(path) else IgnoreFile(path))
        # A conflict may have moved the patterns into a copy between the listing and the reading.
        copies = set(self._paths_in(folder)) - {file.path for file in files} if files else ()
        return (*files, *map(IgnoreFile, sorted(copies)))

    def _paths_in(self, folder: str) -> list[Path]:
        place = os.path.join(self._root, folder) if folder.isascii() else _place_of(self._root, folder)
        try:
            names = os.listdir(place)
        except OSError:  # the scan cannot list this folder either, and reports that
            return [file.path for file in self._files.get(folder, ()) if os.path.lexists(file.path)]
        if "ignore" not in "".join(names).lower():  # much faster than the test of each name
            return []
        paths = (Path(place, name) for name in sorted(names) if _NAMES.fullmatch(name))
        return [path for path in paths if path.name.startswith(".") or not path.is_dir()]

    def settle(self) -> bool:
        """Called after a scan, which has shown which lines match a file. Returns whether ``ignores`` may now return
        True for more files than before. Raises InvalidConfig if the scan has met an ignore file that cannot be used."""
        changes = [file.settle() for file in self.files]
        has_changed, self._has_new_files = self._has_new_files or any(changes), False
        if has_changed:
            self._use(self._files)
        self._check()
        return has_changed

    @property
    def files(self) -> list[IgnoreFile]:
        """The ignore files that are known so far."""
        return [file for files in self._files.values() for file in files]

    def name_of(self, file: IgnoreFile) -> str:
        """Return the path of an ignore file within the shared folder."""
        return file.path.relative_to(self._root).as_posix()

    @property
    def problem(self) -> str:
        """Sentences about ignore files and lines that were probably meant in another way than they are written. Empty
        if there are none."""
        sentences = []
        if "" not in self._files and os.path.isfile(self._root / _OF_SYNCTHING):
            sentences.append(f"is missing, and zyre does not read {_OF_SYNCTHING!r}, so its files are shared: copy it")
        for file in self.files:
            name = self.name_of(file)
            if file.path.name not in _USUAL_NAMES:
                sentences.append(f"also has the patterns of {name!r}: move them into a file named {IGNORE_FILE!r}")
            sentences += [one if name == IGNORE_FILE else f"in {name!r}, {one}" for one in file.problems]
        return "; ".join(sentences)

    @property
    def has_any(self) -> bool:
        """Whether more than the files of the system may be ignored. A scan may find the first ignore file later; then
        ``settle`` returns True."""
        return bool(self._files or self.inner)

    def ignores(self, path: str) -> bool:
        if any(map(is_system_file, path.split("/"))):
            return True
        if self.inner and not self.inner.isdisjoint(folders_of(path)):
            return True
        return bool(self._files) and self.excluding(path) is not None

    def excluding(self, path: str) -> tuple[IgnoreFile, Line] | None:
        """Return the ignore file and the line that exclude a path, or one of its folders. The path of a folder ends
        with "/"."""
        for folder in reversed(list(folders_of(path))):
            if found := self._matches(f"{folder}/"):
                return found
        return self._matches(path)

    def ignores_folder(self, path: str) -> bool:
        """Whether nothing in a folder is shared, so that it need not be scanned. Otherwise, its ignore files are read,
        so a scan must call this before it enters the folder."""
        folder = f"{path}/"
        if is_system_file(path.rpartition("/")[2]) or (self._files and self._matches(folder)):
            return True
        if folder not in self._files and (found := self._files_in(folder)):
            self._use(self._files | {folder: found})
            self._has_new_files = True
        return False


def _match(files: _Files, path: str) -> tuple[IgnoreFile, Line] | None:
    folders = (*(f"{above}/" for above in folders_of(path.rstrip("/"))), "")
    above = [(file, path[len(folder) :]) for folder in folders for file in files.get(folder, ())]
    for position, (file, rest) in enumerate(above):
        if line := file.find(rest):
            for inner, inner_rest in above[:position]:
                inner.note_overruled(inner_rest)
            return file, line
    return None


def _place_of(root: Path, folder: str) -> str:
    """Return the absolute path of a folder, although its name on the disk may have another Unicode form."""
    place = str(root)
    for part in folder.split("/")[:-1]:
        if not os.path.lexists(os.path.join(place, part)) and os.access(place, os.R_OK):
            part = next((name for name in os.listdir(place) if composed(name) == part), part)
        place = os.path.join(place, part)
    return place
