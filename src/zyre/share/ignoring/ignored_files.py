"""Decides which files of a shared folder are not sent: those that an ignore file lists, and those that systems and
programs keep for themselves."""

from __future__ import annotations

import os
import re
import stat
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache, partial
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig
from zyre.share.ignoring.ignore_file import IgnoreFile
from zyre.share.ignoring.kept_back import KEPT_BACK, read_kept_back, write_kept_back
from zyre.share.ignoring.patterns import Pattern
from zyre.share.ignoring.syncthing_syntax import OF_SYNCTHING
from zyre.share.versions import folders_of
from zyre.support.folders.names import composed, is_system_file
from zyre.support.folders.walk import Walk

__all__ = ["IGNORE_FILE", "Rules", "is_ignore_file"]

IGNORE_FILE: Final = ".zyreignore"
#: The usual names of ignore files. The second exists because editors on Windows append ".txt" without showing it.
_USUAL_NAMES: Final = (IGNORE_FILE, f"{IGNORE_FILE}.txt")
#: All names that count as an ignore file, including common misspellings. Conflict copies count, too: if two computers
#: each bring their own ignore file, the patterns of the losing one must still apply. Backup files of editors do not
#: count.
_NAMES: Final = re.compile(
    r"(?i)\.zyre[-_. ]?ignore(?!.*(~|\.(bak|old|orig|tmp|sw.))$)([. ].*)?"
    r"|_?zyre[-_. ]?ignore( \(.+\))?(\.(txt|rtf|docx?|odt|pages))*"
    r"|(?-i:\.stignore)"
)

#: The ignore files of each folder that has some. A folder is "" for the top, or a path that ends with "/".
_Files: TypeAlias = dict[str, tuple[IgnoreFile, ...]]
_Match: TypeAlias = tuple[IgnoreFile, Pattern]


def is_ignore_file(path: str) -> bool:
    """Whether a file with this path counts as an ignore file."""
    return _NAMES.fullmatch(path.rpartition("/")[2]) is not None


class Rules:
    """The ignore files of a shared folder and its subfolders. They are shared like any other file.

    A path is ignored if an ignore file in any of its parent folders excludes it. During a scan, the rules can only
    become stricter. They are relaxed only by ``refresh``, before a scan; otherwise a file that the scan has skipped
    would count as deleted.
    """

    def __init__(self, root: Path, also_kept_back: frozenset[str] = frozenset()) -> None:
        self._root = root
        self._also_kept_back = also_kept_back
        """Paths that count as kept back although they are not listed, because a preview writes nothing."""
        self.inner: set[str] = set()
        """Subfolders that are themselves shared under the same name as this folder. They are skipped, because each file
        would otherwise be copied into the subfolder again and again, one level deeper each time.
        """
        self._has_new_files = False
        """Whether ``ignores_folder`` has found an ignore file since the last call of ``settle``."""
        self._kept_back: frozenset[str] = frozenset()
        """Paths that were excluded until an upgrade or a change on another computer; see ``kept_back``."""
        self._changing = threading.Lock()
        """Keeps ``refresh`` from running during ``changed_by_peer``. It could otherwise read the peer's new ignore file
        together with the old list of kept-back paths, and the next scan would share private files.
        """
        self._use({})

    def _use(self, files: _Files) -> None:
        """Switch to new ignore files, with a fresh cache. The cache is bound to its files, so a thread that calls
        ``ignores`` at this moment cannot put an outdated result into the new cache.
        """
        self._matches: Callable[[str], _Match | None] = lru_cache(100_000)(partial(_match, files))
        self._files = files

    def refresh(self) -> bool:
        """Read the ignore files that have changed since the last call, and return whether there are any. Raises
        InvalidConfig if one cannot be used."""
        files: _Files = {}
        with self._changing:
            for folder in sorted({"", *self._files}):
                is_ignored = any(_is_whole(_match(files, f"{above}/")) for above in folders_of(folder))
                if not is_ignored and (found := self._files_in(folder)):
                    files[folder] = found
            kept_back = read_kept_back(self._root) | self._also_kept_back
            has_changed = (files, kept_back) != (self._files, self._kept_back)
            if has_changed:
                # Kept-back paths stay private although no ignore file excludes them any more. Add the new ones before
                # switching to the new ignore files, and drop the old ones only afterwards. Otherwise another thread
                # could briefly see a private file as neither ignored nor kept back, and share it.
                self._kept_back |= kept_back
                self._use(files)
                self._kept_back = kept_back
        self._check()
        return has_changed

    @contextmanager
    def changed_by_peer(self, path: str) -> Iterator[None]:
        """A context manager around the replacement, deletion or renaming of an ignore file by a peer. Raises OSError.

        Files that are excluded on this computer before the change stay excluded after it; see ``kept_back``.
        """
        with self._changing:
            self._kept_back |= set(self._excluded_below(path[: path.rfind("/") + 1]))
            write_kept_back(self._root, self._kept_back)  # before the change, in case of a crash
            try:
                yield
            finally:
                # Keep back only the paths that the new ignore files no longer exclude. The owner can then still share
                # the others by editing an ignore file. If this write fails, too many paths stay private, which is safe.
                with suppress(OSError, InvalidConfig):
                    write_kept_back(self._root, _not_excluded(self._root, self._kept_back))

    def _excluded_below(self, folder: str) -> Iterator[str]:
        """Yield the files and folders in a folder that a line of an ignore file excludes."""
        walk = Walk(_place_of(self._root, folder))
        for place, about in walk:
            path = folder + composed(place) + "/" * stat.S_ISDIR(about.st_mode)
            found = self._matches(path)
            if found and not found[0].error and (_is_whole(found) or not path.endswith("/")):
                walk.left_out[place] = ""  # the walk does not enter this folder
                yield path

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
            files.append(file if file and file.is_current else IgnoreFile(path))
        # List the folder again. Between the first listing and the reading, a conflict may have renamed the ignore file
        # to a conflict copy, and its patterns would then be missed.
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
        """Call this after a scan. Returns whether the scan has found new ignore files, so that ``ignores`` may now
        exclude more files than at its start. Raises InvalidConfig if one cannot be used.
        """
        has_changed, self._has_new_files = self._has_new_files, False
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
        """Warnings about ignore files and lines that probably do not do what their authors meant, or an empty
        string.
        """
        sentences = []
        if kept := sorted(path for path in self._kept_back if self._is_only_kept_back(path)):
            more = f" and {len(kept) - 1:,} more" if kept[1:] else ""
            sentences.append(
                f"no longer excludes {kept[0]!r}{more} since an upgrade or a change on another computer, but this "
                f"computer keeps that back: to share it, delete {KEPT_BACK!r}"
            )
        if [file.path.name for file in self._files.get("", ())] == [OF_SYNCTHING]:
            sentences.append(
                f"is missing, but {OF_SYNCTHING!r} keeps files back, on this computer alone. If that is what you want, "
                f"create an empty {IGNORE_FILE!r}"
            )
        for file in self.files:
            name = self.name_of(file)
            if file.path.name not in (*_USUAL_NAMES, OF_SYNCTHING):
                sentences.append(f"also has the patterns of {name!r}: move them into a file named {IGNORE_FILE!r}")
            sentences += [one if name == IGNORE_FILE else f"in {name!r}, {one}" for one in file.problems]
        return "; ".join(sentences)

    def _is_only_kept_back(self, path: str) -> bool:
        return not self.excludes_all(path) and os.path.lexists(_place_of(self._root, f"{path.rstrip('/')}/"))

    def is_kept_back(self, path: str) -> bool:
        """Whether a path, or one of its folders, stays private although no ignore file may exclude it."""
        kept = self._kept_back
        return bool(kept) and (path in kept or any(f"{folder}/" in kept for folder in folders_of(path)))

    @property
    def has_any(self) -> bool:
        """Whether there are any rules besides the built-in list of system files.

        If not, a scan need not match files against ignore files. Should it find the first ignore file meanwhile,
        ``settle`` returns True, which tells the caller that more files may be excluded now.
        """
        return bool(self._files or self.inner or self._kept_back)

    def ignores(self, path: str) -> bool:
        if any(map(is_system_file, path.split("/"))):
            return True
        if self.inner and not self.inner.isdisjoint(folders_of(path)):
            return True
        return (bool(self._files) and self.excluding(path) is not None) or self.is_kept_back(path)

    def excluding(self, path: str) -> _Match | None:
        """Return the ignore file and the pattern that exclude a path, or one of its folders. The path of a folder ends
        with "/"."""
        for folder in reversed(list(folders_of(path))):
            if (found := self._matches(f"{folder}/")) and _is_whole(found):
                return found
        return self._matches(path)

    def excludes_all(self, path: str) -> bool:
        """Whether a line excludes a file, or a folder with everything in it."""
        found = self.excluding(path)
        return _is_whole(found) if path.endswith("/") else found is not None

    def ignores_folder(self, path: str) -> bool:
        """Whether a whole folder is ignored, so that a scan can skip it.

        If it is not, this loads the folder's own ignore files. A scan must therefore call it before it enters a folder.
        """
        folder = f"{path}/"
        if is_system_file(path.rpartition("/")[2]) or (self._files and _is_whole(self._matches(folder))):
            return True
        if folder in self._kept_back:
            return True
        self.load(folder)
        return False

    def load(self, folder: str) -> None:
        """Read the ignore files of a folder, unless they are known. It is "" for the top, or ends with "/"."""
        if folder not in self._files and (found := self._files_in(folder)):
            self._use(self._files | {folder: found})
            self._has_new_files = True

    def files_above(self, path: str) -> list[tuple[IgnoreFile, str]]:
        """Return the ignore files that apply to a path, each with the path as seen from its folder."""
        return _files_above(self._files, path)


def _not_excluded(root: Path, paths: frozenset[str]) -> list[str]:
    """Return those paths that the present ignore files do not exclude. Raises InvalidConfig if one cannot be used."""
    rules = Rules(root)
    rules.refresh()
    for folder in sorted({folder for path in paths for folder in folders_of(path)}):
        rules.ignores_folder(folder)
    rules._check()
    return [path for path in paths if not rules.excludes_all(path)]


def _files_above(files: _Files, path: str) -> list[tuple[IgnoreFile, str]]:
    folders = (*(f"{above}/" for above in folders_of(path.rstrip("/"))), "")
    return [(file, path[len(folder) :]) for folder in folders for file in files.get(folder, ())]


def _match(files: _Files, path: str) -> _Match | None:
    above, partly = _files_above(files, path), None
    for position, (file, rest) in enumerate(above):
        pattern = file.find(rest)
        if pattern and pattern.has_exceptions and path.endswith("/"):
            partly = file, pattern  # another ignore file may still exclude the whole folder
        elif pattern:
            for inner, inner_rest in above[:position]:
                inner.note_overruled(inner_rest)
            return file, pattern
    return partly


def _is_whole(match: _Match | None) -> bool:
    """Whether the match of a folder excludes everything in it."""
    return match is not None and not match[1].has_exceptions


def _place_of(root: Path, folder: str) -> str:
    """Return the absolute path of a folder, although its name on the disk may have another Unicode form."""
    place = str(root)
    for part in folder.split("/")[:-1]:
        if not os.path.lexists(os.path.join(place, part)) and os.access(place, os.R_OK):
            part = next((name for name in os.listdir(place) if composed(name) == part), part)
        place = os.path.join(place, part)
    return place
