"""``Trash``: lists and restores the files that peers have deleted or replaced.

A restored file keeps its permissions and stays sparse, but never gets wider permissions than a file that it replaces.
Deleted folders come back with their permissions and their empty subfolders.

A restore can be incomplete for three reasons: files were removed from the trash early to free disk space, a part of the
trash belongs to another user, or the disk is too full to keep the file that would be replaced.
"""

from __future__ import annotations

import errno
import json
import logging
import math
import os
from collections import defaultdict
from contextlib import suppress
from datetime import datetime
from functools import cache
from pathlib import Path, PurePath
from typing import Final, NamedTuple

from zyre.errors import InvalidConfig
from zyre.files.names import free_name
from zyre.files.trash.batches import (
    BY_RESTORE,
    FOLDER_MODES,
    GROUP,
    LIST,
    RESTORED,
    WAS_RESTORED,
    Batch,
    TrashedFile,
    encode_note,
)
from zyre.files.trash.nesting import has_trash, is_trusted, own_batches, related_batches
from zyre.files.trash.trash_bin import TrashBin, place_of_trash
from zyre.support.disk.busy_files import FileBusy, remove_file, rename_file, replace_file
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.modes import decode_modes, make_folders, mode_of, narrow, narrow_to_replaced
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.in_use import is_in_use
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import OWN, composed

__all__ = ["Restored", "Trash"]

_GONE: Final = "that version is no longer in the trash"
_LEADS_OUT: Final = "its path leads out of the folder"
_LOCKED: Final = "this part of the trash belongs to another user, so try again as that user"

_log = logging.getLogger("zyre")


class Restored(NamedTuple):
    """The result of ``Trash.restore``."""

    files: list[Path]
    problems: dict[str, str]
    """The paths that could not be restored, and the reasons."""


class _Notes:
    """Looks up the notes (extra lines in a batch's list) about trashed files. The list of each batch is read
    only once.
    """

    def __init__(self) -> None:
        self._of_batch = cache(lambda folder: Batch(0, folder).notes())

    def _text(self, file: TrashedFile, topic: str) -> str | None:
        return self._of_batch(file.content.parent).get((file.content.name, topic))

    def was_restored(self, file: TrashedFile) -> bool:
        return self._text(file, WAS_RESTORED) is not None

    def group(self, file: TrashedFile) -> str | None:
        return self._text(file, GROUP)

    def folder_modes(self, file: TrashedFile, folder: Path) -> list[int]:
        """Return the modes that the parent folders of a file had when it was trashed, the outermost first. If the trash
        has not recorded the mode of a parent, its current mode in ``folder`` is used.
        """
        places = reversed((folder / file.path).parents[: file.path.count("/")])
        modes = [*map(mode_of, places)]
        if noted := decode_modes(self._text(file, FOLDER_MODES))[::-1][: len(modes)]:
            modes[-len(noted) :] = reversed(noted)
        return modes


class Trash:
    """The files that peers have deleted or replaced in a folder within the last 30 days.

    A Trash needs no node, and can be used while the folder is shared. If a parent folder or a subfolder is shared
    separately, this folder's files in those trashes are included. All paths are relative to the folder.

    Raises InvalidConfig if the folder does not exist.
    """

    def __init__(self, folder: str | os.PathLike[str]) -> None:
        self.folder = Path(user_path(folder)).absolute()
        if not self.folder.is_dir():
            raise InvalidConfig(f"there is no folder {self.folder}")

    def __repr__(self) -> str:
        return f"<Trash of {self.folder}>"

    @classmethod
    def around(cls, path: Path) -> Trash | None:
        """Return the nearest trash at or above an absolute path, which need not exist."""
        return next(map(cls, filter(has_trash, (path, *path.parents))), None)

    def files(self, path: str | os.PathLike[str] = "") -> list[TrashedFile]:
        """Return the versions of a file, or of all files in a folder, the latest first."""
        locked: dict[str, str] = {}
        files = [file for file, is_here in reversed(self._history(path, locked)) if is_here]
        if locked:
            _log.warning("%s is not listed: %s", *locked.popitem())
        return files

    def restore(
        self,
        path: str | os.PathLike[str] | TrashedFile = "",
        *,
        as_of: datetime | float | None = None,
        to: str | os.PathLike[str] | None = None,
    ) -> Restored:
        """Restore files from the trash.

        If ``path`` is a file, its latest version is restored. If it is a folder, the deleted files in it are restored.
        It can also be one of the versions that ``files`` returns. If a page has removed a named file together with
        others, such as a photo with its raw file, they are restored, too.

        With ``as_of``, each file gets the version that it had at that time, and files that were created later stay. A
        renamed file also gets its old name back, unless the disk has no hard links, like FAT.

        A file that is overwritten goes into the trash itself. If a folder is in the place of a restored file, or a file
        in the place of a folder, it is renamed by adding a number. With ``to``, the files are copied into that folder
        instead, and nothing else changes.
        """
        result, notes, time = Restored([], {}), _Notes(), -math.inf
        if isinstance(path, TrashedFile):
            chosen = [path]
        elif as_of is None:
            chosen = self._choose_latest(path, notes, result.problems)
        else:
            time = as_of.timestamp() if isinstance(as_of, datetime) else as_of
            chosen = self._choose_at(path, time, to is not None, result.problems)
        root = self.folder if to is None else Path(user_path(to)).absolute()
        returning = {folder for folder in _folders_above(chosen) if not (root / folder).is_dir()}
        trash_bin = TrashBin(self.folder, place_of_trash(self.folder), loses_nothing=True)
        try:
            for file in chosen:
                try:
                    modes = notes.folder_modes(file, self.folder)
                    if to is None:
                        result.files.append(self._move_back(file, modes, trash_bin))
                        _note_restore(file, result.files[-1], self.folder)
                    else:
                        result.files.append(_copy_out(file, [mode_of(self.folder), *modes], to))
                except (OSError, ValueError) as error:
                    result.problems[file.path] = reason_of(error)
        finally:
            trash_bin.sync_and_evict()
        if returning and not isinstance(path, TrashedFile):
            self._restore_empty_folders(self._relative(path), time, returning, root, result.problems)
        return result

    def _restore_empty_folders(
        self, path: str, time: float, returning: set[PurePath], root: Path, problems: dict[str, str]
    ) -> None:
        """Recreate, in ``root``, the empty folders below ``path`` that were deleted after ``time``.

        ``returning`` has the deleted folders that this restore brings back. Only empty folders inside them are
        recreated, because the user is unlikely to want any others.
        """
        for folder in (folder for batch in related_batches(self.folder, path) for folder in batch.folders()):
            is_wanted = folder.time > time and composed(folder.path).startswith(f"{path}/".lstrip("/"))
            if is_wanted and not returning.isdisjoint(PurePath(folder.path).parents):
                try:
                    modes = decode_modes(folder.modes)[-1 - folder.path.count("/") :]
                    make_folders(_place_inside(root, folder.path), modes)
                except (OSError, ValueError) as error:
                    problems[folder.path] = reason_of(error)

    def empty(self) -> int:
        """Permanently delete all files in this folder's own trash, and return their number. The trashes of parent
        folders and subfolders are not touched.
        """
        count = 0
        for batch in own_batches(self.folder):
            before = len(batch.names())
            batch.delete()
            count += before - len(batch.names())
        return count

    def _relative(self, path: str | os.PathLike[str]) -> str:
        whole = Path(os.path.normpath(self.folder / path))
        if not whole.is_relative_to(root := os.path.normpath(self.folder)):
            raise InvalidConfig(f"{os.fspath(path)} is not in the folder {self.folder}")
        return composed("/".join(whole.relative_to(root).parts))

    def _history(self, path: str | os.PathLike[str], problems: dict[str, str]) -> list[tuple[TrashedFile, bool]]:
        """Return all listed versions at or below a path, the oldest first, and whether each is still here. Batches that
        cannot be read are added to ``problems``."""
        named = self._relative(path)
        batches, start = related_batches(self.folder, named), f"{named}/".lstrip("/")
        problems |= {str(one.batch.folder): _LOCKED for one in batches if one.batch.is_locked and not one.above}
        listed = (pair for batch in batches for pair in batch.read())
        wanted = (pair for pair in listed if f"{composed(pair[0].path)}/".startswith(start))
        return sorted(wanted, key=lambda pair: pair[0].time)

    def _choose_latest(
        self, path: str | os.PathLike[str], notes: _Notes, problems: dict[str, str]
    ) -> list[TrashedFile]:
        history, named = self._history(path, problems), self._relative(path)
        latest = {file.path: file for file, is_here in history if is_here}
        for file, is_here in {pair[0].path: pair for pair in history}.values():
            # If the disk was full, the latest version may have been removed from the trash. Report that, because the
            # file then stays missing or is restored with older content.
            is_lost = not is_here and file.kind == "deleted" and not notes.was_restored(file)
            if is_lost and not os.path.lexists(self._place(file)):
                problems[file.path] = "only an earlier version is left" if file.path in latest else _GONE
        chosen = [
            file
            for file in latest.values()
            if composed(file.path) == named or (file.kind != "renamed" and not os.path.lexists(self._place(file)))
        ]
        return self._whole_groups(chosen, named, notes)

    def _whole_groups(self, chosen: list[TrashedFile], named: str, notes: _Notes) -> list[TrashedFile]:
        """Keep files together that were removed together. A named file brings the others with it. The restore of a
        folder replaces nothing, so it leaves out a group of which only a part could come back."""
        if not (groups := {notes.group(file) for file in chosen} - {None}):
            return chosen
        members = [file for file, is_here in self._history("", {}) if is_here and notes.group(file) in groups]
        if [composed(file.path) for file in chosen] == [named]:
            return members
        blocked = {notes.group(file) for file in set(members) - set(chosen) if not file.path.startswith(OWN)}
        whole = [file for file in (*chosen, *members) if notes.group(file) not in blocked]
        return list(dict.fromkeys(whole))

    def _choose_at(
        self, path: str | os.PathLike[str], time: float, is_copy: bool, problems: dict[str, str]
    ) -> list[TrashedFile]:
        later: defaultdict[str, list[tuple[TrashedFile, bool]]] = defaultdict(list)
        for file, is_here in self._history(path, problems):
            if file.time > time:
                later[file.path].append((file, is_here))
        chosen = []
        for (first, is_here), *others in later.values():
            if first.since > time:
                continue
            # An earlier restore may have taken the wanted version out of the trash. Then look for it at its original
            # path, and among the later entries of the file, in case it was trashed again.
            equal = [one for one, stays in others if stays and (one.size, one.modified) == (first.size, first.modified)]
            if is_here:
                chosen.append(first)
            elif _is_at(first, self._place(first)):
                chosen += [first._replace(content=self._place(first))] * is_copy
            elif equal:
                chosen.append(equal[0])
            elif first.kind != "renamed":
                # Report the version as lost, unless the entry only records a rename. The content of a renamed file
                # still exists under its new name.
                problems[first.path] = _GONE
        return chosen

    def _place(self, file: TrashedFile) -> Path:
        return self.folder / file.path

    def _move_back(self, file: TrashedFile, modes: list[int], trash_bin: TrashBin) -> Path:
        target = _inside(self.folder, file)
        if is_in_use(target):
            raise FileBusy(errno.EACCES, "a program has it open; close that, and restore it again", str(target))
        has_other_names = file.content.lstat().st_nlink > 1  # a hard link remains after a rename or a crash
        files = (one for one in target.parents if one.is_file() and one.is_relative_to(self.folder))
        if obstacle := target if target.is_dir() else next(files, None):
            rename_file(obstacle, free_name(obstacle))
        limit = make_folders(target.parent, modes)
        if not has_other_names and file.content.stat().st_dev == target.parent.stat().st_dev:
            narrow(file.content, limit)
            narrow_to_replaced(file.content, target)
            with trash_bin.replacing(target, BY_RESTORE):
                replace_file(file.content, target)
            return target
        draft = target.with_name(f".zyre-{os.urandom(6).hex()}.part")
        try:
            copy_file(file.content, draft, limit & mode_of(target))
            with trash_bin.replacing(target, BY_RESTORE):
                replace_file(draft, target)
        finally:
            remove_file(draft)
        remove_file(file.content)
        return target


def _note_restore(file: TrashedFile, restored: Path, root: Path) -> None:
    """Record a restore: in the batch's list, so that the file does not count as lost, and in each shared folder that
    contains it. This is done after each file, because a shared folder may scan before a long restore has ended.
    """
    with suppress(OSError), open(file.content.with_name(LIST), "ab") as lines:
        lines.write(encode_note(int(file.content.name.removeprefix(OWN)), WAS_RESTORED))
    for folder in restored.parents:
        if os.path.isdir(folder / CONTROL) and (folder.is_relative_to(root) or is_trusted(folder / CONTROL, root)):
            with suppress(OSError), open(folder / RESTORED, "a", encoding="ascii") as note:
                note.write(f"\n{json.dumps(restored.relative_to(folder).as_posix())}")


def _is_at(file: TrashedFile, path: Path) -> bool:
    return os.path.isfile(path) and (os.path.getsize(path), os.path.getmtime(path)) == (file.size, file.modified)


def _folders_above(files: list[TrashedFile]) -> set[PurePath]:
    """Return the subfolders in the paths of files."""
    innermost = {file.path.rpartition("/")[0] for file in files}
    return {above for folder in innermost for above in (PurePath(folder), *PurePath(folder).parents)} - {PurePath()}


def _inside(folder: Path, file: TrashedFile) -> Path:
    """Return the path to which a file is restored in ``folder``. Raises OSError if it leads out of the folder: the
    trash's list cannot be trusted, because a peer may have sent a forged one.
    """
    if file.content.is_symlink():
        raise OSError(errno.EINVAL, _LEADS_OUT)
    return _place_inside(folder, file.path)


def _place_inside(folder: Path, path: str) -> Path:
    target = folder / path
    is_inside = Path(os.path.realpath(target.parent)).is_relative_to(os.path.realpath(folder))
    if not is_inside or target == folder or ".." in PurePath(path).parts:
        raise OSError(errno.EINVAL, _LEADS_OUT)
    return target


def _copy_out(file: TrashedFile, modes: list[int], folder: str | os.PathLike[str]) -> Path:
    target = free_name(_inside(Path(user_path(folder)).absolute(), file))
    limit = make_folders(target.parent, modes)
    try:
        copy_file(file.content, target, limit)
    except OSError:
        remove_file(target)
        raise
    return target
