"""``Trash``: lists and restores the files that peers have deleted or replaced."""

from __future__ import annotations

import errno
import json
import os
from collections import defaultdict
from contextlib import suppress
from datetime import datetime
from pathlib import Path, PurePath
from typing import Final, NamedTuple

from zyre.errors import InvalidConfig
from zyre.files.names import free_name
from zyre.files.trash.batches import BY_RESTORE, IN_CONTROL, PLAIN, RESTORED, Batch, TrashedFile, batches_in
from zyre.files.trash.trash_bin import TrashBin
from zyre.support.disk.busy_files import remove_file, rename_file, replace_file
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import composed

__all__ = ["Restored", "Trash"]

_PLACES: Final = (IN_CONTROL, PLAIN)


class Restored(NamedTuple):
    """The result of ``Trash.restore``."""

    files: list[Path]
    problems: dict[str, str]
    """The paths that could not be restored, and the reasons."""


class Trash:
    """The files that peers have deleted or replaced in a folder within the last 30 days. It needs no node, and works
    while the folder is shared. Paths are relative to the folder. Raises InvalidConfig if the folder is missing."""

    def __init__(self, folder: str | os.PathLike[str]) -> None:
        self.folder = Path(user_path(folder)).absolute()
        if not self.folder.is_dir():
            raise InvalidConfig(f"there is no folder {self.folder}")

    def __repr__(self) -> str:
        return f"<Trash of {self.folder}>"

    @classmethod
    def around(cls, path: Path) -> Trash | None:
        """Return the nearest trash at or above an absolute path, which need not exist."""
        found = (one for one in (path, *path.parents) if any(os.path.isdir(one / name) for name in (CONTROL, PLAIN)))
        return next(map(cls, found), None)

    def files(self, path: str | os.PathLike[str] = "") -> list[TrashedFile]:
        """Return the versions of a file, or of all files in a folder, the latest first."""
        return [file for file, is_here in reversed(self._history(path)) if is_here]

    def restore(
        self,
        path: str | os.PathLike[str] | TrashedFile = "",
        *,
        as_of: datetime | float | None = None,
        to: str | os.PathLike[str] | None = None,
    ) -> Restored:
        """Bring back the latest version of a file, the deleted files of a folder, or one result of ``files``.

        With ``as_of``, each file gets the version that it had at that time; later files stay. A file that is in the way
        goes into the trash itself; a folder in the place of a file, or the reverse, gets a number. With ``to``, the
        files are copied into that folder, and nothing else changes.
        """
        result = Restored([], {})
        chosen = [path] if isinstance(path, TrashedFile) else self._choose(path, as_of, to is not None, result.problems)
        trash_bin = TrashBin(self.folder, IN_CONTROL if (self.folder / CONTROL).is_dir() else PLAIN, loses_nothing=True)
        try:
            for file in chosen:
                try:
                    result.files.append(self._move_back(file, trash_bin) if to is None else _copy_out(file, to))
                except (OSError, ValueError) as error:
                    result.problems[file.path] = reason_of(error)
                    continue
                if to is None:
                    self._note(result.files[-1])
        finally:
            trash_bin.rest()
        return result

    def empty(self) -> int:
        """Delete all files in the trash for good. Returns their number."""
        before = len(self.files())
        for batch in self._batches():
            batch.delete()
        return before - len(self.files())

    def _note(self, restored: Path) -> None:
        """If the folder is shared, tell it of a file at once: it may scan before a long restore has ended."""
        with suppress(OSError), open(self.folder / RESTORED, "a", encoding="ascii") as note:
            note.write(f"\n{json.dumps(restored.relative_to(self.folder).as_posix())}")

    def _batches(self) -> list[Batch]:
        return [batch for place in _PLACES for batch in batches_in(self.folder / place)]

    def _relative(self, path: str | os.PathLike[str]) -> str:
        whole = Path(os.path.normpath(self.folder / path))
        if not whole.is_relative_to(root := os.path.normpath(self.folder)):
            raise InvalidConfig(f"{os.fspath(path)} is not in the folder {self.folder}")
        return composed("/".join(whole.relative_to(root).parts))

    def _history(self, path: str | os.PathLike[str]) -> list[tuple[TrashedFile, bool]]:
        """Return all listed versions at or below a path, the oldest first, and whether each is still here."""
        start = f"{self._relative(path)}/".lstrip("/")
        listed = (pair for batch in self._batches() for pair in batch.read())
        wanted = (pair for pair in listed if f"{composed(pair[0].path)}/".startswith(start))
        return sorted(wanted, key=lambda pair: pair[0].time)

    def _choose(
        self, path: str | os.PathLike[str], as_of: datetime | float | None, is_copy: bool, problems: dict[str, str]
    ) -> list[TrashedFile]:
        if as_of is not None:
            return self._choose_at(path, as_of.timestamp() if isinstance(as_of, datetime) else as_of, is_copy, problems)
        latest, named = {file.path: file for file in reversed(self.files(path))}, self._relative(path)
        return [
            file
            for file in latest.values()
            if composed(file.path) == named or (file.kind != "renamed" and not os.path.lexists(self._place(file)))
        ]

    def _choose_at(
        self, path: str | os.PathLike[str], time: float, is_copy: bool, problems: dict[str, str]
    ) -> list[TrashedFile]:
        later: defaultdict[str, list[tuple[TrashedFile, bool]]] = defaultdict(list)
        for file, is_here in self._history(path):
            if file.time > time:
                later[file.path].append((file, is_here))
        chosen = []
        for (first, is_here), *others in later.values():
            if first.since > time:
                continue
            # A version that was restored may be in its place, or in the trash for a second time.
            equal = [one for one, stays in others if stays and (one.size, one.modified) == (first.size, first.modified)]
            if is_here:
                chosen.append(first)
            elif _is_at(first, self._place(first)):
                chosen += [first._replace(content=self._place(first))] * is_copy
            elif equal:
                chosen.append(equal[0])
            elif first.kind != "renamed":  # a disk without hard links keeps no former names
                problems[first.path] = "that version is no longer in the trash"
        return chosen

    def _place(self, file: TrashedFile) -> Path:
        return self.folder / file.path

    def _move_back(self, file: TrashedFile, trash_bin: TrashBin) -> Path:
        target = _inside(self.folder, file)
        has_other_names = file.content.lstat().st_nlink > 1  # as after a rename, or a crash
        files = (one for one in target.parents if one.is_file() and one.is_relative_to(self.folder))
        if obstacle := target if target.is_dir() else next(files, None):
            rename_file(obstacle, free_name(obstacle))
        target.parent.mkdir(parents=True, exist_ok=True)
        if not has_other_names and file.content.stat().st_dev == target.parent.stat().st_dev:
            with trash_bin.replacing(target, BY_RESTORE):
                replace_file(file.content, target)
            return target
        draft = target.with_name(f".zyre-{os.urandom(6).hex()}.part")
        try:
            copy_file(file.content, draft)
            with trash_bin.replacing(target, BY_RESTORE):
                replace_file(draft, target)
        finally:
            remove_file(draft)
        remove_file(file.content)
        return target


def _is_at(file: TrashedFile, path: Path) -> bool:
    return os.path.isfile(path) and (os.path.getsize(path), os.path.getmtime(path)) == (file.size, file.modified)


def _inside(folder: Path, file: TrashedFile) -> Path:
    """Return the path of a file in a folder. Raises OSError if it leads out: a peer may have sent a false list."""
    target = folder / file.path
    is_inside = Path(os.path.realpath(target.parent)).is_relative_to(os.path.realpath(folder))
    if not is_inside or target == folder or ".." in PurePath(file.path).parts or file.content.is_symlink():
        raise OSError(errno.EINVAL, "its path leads out of the folder")
    return target


def _copy_out(file: TrashedFile, folder: str | os.PathLike[str]) -> Path:
    target = free_name(_inside(Path(user_path(folder)).absolute(), file))
    target.parent.mkdir(parents=True, exist_ok=True)
    try:
        copy_file(file.content, target)
    except OSError:
        remove_file(target)
        raise
    return target
