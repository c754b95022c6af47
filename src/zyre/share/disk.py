"""Scans, reads, replaces and deletes the files of a shared folder.

A file is replaced only if it has not changed since the last scan, and no program uses it. It is replaced atomically by
a rename, so other programs see either the old content or the new one. The old content goes into the trash, unless it is
kept as a conflict copy.
"""

from __future__ import annotations

import errno
import json
import os
import stat
import time
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from itertools import chain
from pathlib import Path
from typing import Final

from zyre.errors import DecodeError
from zyre.files.trash.batches import IN_CONTROL, RESTORED
from zyre.files.trash.trash_bin import TrashBin
from zyre.share.changed_files import FileStat, is_same
from zyre.share.ignoring.ignored_files import Rules, is_ignore_file
from zyre.share.local_names import Places
from zyre.share.mounted_disks import Elsewhere, MountTable, disk_at
from zyre.share.programs import git_paths, sqlite
from zyre.share.replica import Task
from zyre.share.subfolders import Subfolder, Subfolders, folder_of, is_marker, marker_of, present_marker
from zyre.share.together.snapshots import Snapshots
from zyre.share.versions import Present, Version, folders_of, has_attributes, mode_of
from zyre.share.wire import PIECE, digest_of, piece_digest
from zyre.support.disk.busy_files import (
    hard_link,
    remove_file,
    rename_file,
    rename_to_new,
    replace_file,
)
from zyre.support.disk.file_attributes import copy_file, if_supported
from zyre.support.disk.holes import copy_content
from zyre.support.disk.user_files import have_same_content
from zyre.support.folders.changes import Changed, State, is_unchanged, state_of
from zyre.support.folders.in_use import is_in_use, must_wait, require_unused
from zyre.support.folders.litter import remove_emptied, remove_if_empty
from zyre.support.folders.marks import CONTROL, without_echo
from zyre.support.folders.names import composed, is_system_file
from zyre.support.folders.other_names import folded, refuse_short_names
from zyre.support.folders.reading import read_part
from zyre.support.folders.walk import Walk, is_link
from zyre.support.system.dates import set_file_time
from zyre.support.system.wide_hash import wide_hash

__all__ = ["Disk"]

#: Name of a temporary copy in the destination's folder. It is used if a rename or a hard link is impossible, for
#: example onto another disk that is mounted in the shared folder.
_NEW: Final = ".zyre-new"
_FOLDER_IN_THE_WAY: Final = (
    "it is a file on another computer, but a folder here, with files that are not shared. Rename one of the two"
)


class Disk:
    """The files in the folder ``root``, which is shared as ``name``. All methods may raise OSError."""

    def __init__(self, root: Path, places: Places, rules: Rules, name: str = "") -> None:
        self.root = root
        self._name = name
        self.control = root / CONTROL
        self.trash = TrashBin(root, IN_CONTROL)
        self.places = places
        self.rules = rules
        self.clashes: dict[str, str] = {}
        """Files and folders that cannot be shared, and the reasons."""
        self.system_files: tuple[str, ...] = ()
        """Files and folders of the last scan that are never shared because of their names."""
        self._start = str(root)
        self._prefix = os.path.join(root, "")
        self.elsewhere = Elsewhere(self._start, self.control / "elsewhere")
        self._plain = {""}
        """A cache of the folders that have no symbolic link in their paths. Each scan clears it."""
        self.removed: set[str] = set()
        """Files that were removed. Their folders are deleted if they are empty."""
        self.moved: set[str] = set()
        """Files that were renamed on this disk only, and for which the index still has the old local name."""
        self._written: set[str] = set()
        """Files that this class has changed since the current scan began. The scan may have seen them under their old
        local names, so it must not store those names.
        """
        self._mounted: dict[str, str] = {}
        """Folders of the last scan in which another disk is mounted, and these disks; see ``disk_at``."""
        self.has_modes = _has_modes(self.control)
        self._usual_mode = _usual_mode(self.control) if self.has_modes else 0
        self._modes: dict[Path, int] = {}
        """For each temporary copy of a local file, the mode that the copy should get when it is put in place."""
        self.subfolders = Subfolders(_with_execution(self._usual_mode), folds=places.folds)
        self.snapshots = Snapshots(self.control / "snapshots", self.file_stat, lambda: self.is_stopped)
        self.databases: set[str] = set()
        """SQLite databases that had a non-empty journal at the last scan, so that their main file alone is
        incomplete.
        """
        self._with_sent_sidecars: set[str] = set()
        """Databases with sidecar files (such as ``-wal``) that have records of their own, because version 1.0 has
        stored them in the index as separate files. These databases and their sidecars are treated as ordinary files.
        """
        self.has_inodes = self.has_modes or os.name == "nt"
        """Whether files keep their inodes. On Linux, files on FAT get new ones each time the drive is connected."""
        self.is_stopped = False
        """Set when sharing ends, so that ``digest`` stops reading a large file."""

    @property
    def is_there(self) -> bool:
        """Whether the shared folder is available. If its control folder (``.zyre-share``) is missing, the drive is not
        connected."""
        return self.control.is_dir()

    def clean(self, before: float) -> None:
        """Delete old temporary files: copies, and partly received files that have not grown since the time
        ``before``."""
        self.snapshots.clear()
        # The modification time of a partly received large file doesn't show its age, because ``WriteDetector`` sets it
        # to a fixed value. So use the time of its journal, the ``.pieces`` file beside it.
        journals = set(self.control.glob("*.pieces"))
        for path in self.control.iterdir():
            journal = path.with_suffix(".pieces")
            if path.suffix in (".copy", ".staged") or (path.suffix == ".part" and journal not in journals):
                remove_file(path)
        for journal in journals:
            if journal.stat().st_mtime < before:
                journal.with_suffix(".part").unlink(missing_ok=True)
                journal.unlink()

    def discard_parts(self, is_needed: Callable[[str], bool]) -> None:
        """Delete partly received large files for which ``is_needed`` returns False. Its argument is the digest of the
        content."""
        with suppress(OSError):  # the drive was disconnected, which the next scan notices
            for journal in self.control.glob("*.pieces"):
                if not is_needed(journal.stem):
                    journal.with_suffix(".part").unlink(missing_ok=True)
                    journal.unlink(missing_ok=True)

    def restored(self) -> set[str]:
        """Return the files that were restored from the trash since ``forget_restored``."""
        paths = set()
        with suppress(FileNotFoundError):
            for line in (self.root / RESTORED).read_bytes().splitlines():
                with suppress(ValueError):
                    paths.add(self.places.path_of(str(json.loads(line))))
        return paths

    def forget_restored(self) -> None:
        """Delete the list of files that were restored from the trash. Call this once the index includes all of them."""
        with suppress(OSError):
            (self.root / RESTORED).unlink()

    # -- scanning -------------------------------------------------------------------------------------------------

    def scan(self, known: Mapping[str, Present], *, confirmed: bool = False) -> dict[str, FileStat]:
        """Return the size, time and attributes of all files, by path. Symbolic links, devices and ignored files are
        left out. ``known`` has the files of the last scan.

        If a known file is in a folder that cannot be read now, or on a disk that is not mounted, it is returned as
        unchanged, so that peers do not delete it. If the user has ``confirmed`` the deletions, files on unmounted disks
        count as deleted.
        """
        found: dict[str, FileStat] = {}
        places: dict[str, str] = {}
        clashes: dict[str, str] = {}
        self._plain, self._written = {""}, set()
        walk = Walk(self._start, mark=self._name)
        folders: dict[str, int] = {}
        for place, about in self._files(walk, folders):
            path = self.places.path_of(place)
            if (self.rules.has_any or path != place or ".git/" in path) and self.ignores(path):
                continue
            if path in places:
                usual = self.places.irregular(path) or path
                first, second = (place, places[path]) if place == usual else (places[path], place)
                clashes[second] = f"has the same name as {first!r}, in another Unicode form"
                if second == place:
                    continue
            places[path] = place
            found[path] = self.file_stat(about, known.get(path))
        # If the drive was disconnected during the scan, fail. Otherwise its files would be reported as deleted.
        if not self.is_there:
            raise FileNotFoundError(self.root)
        for path in list(self._written):
            places.pop(path, None)
        self.places.remember_scan(places)
        for folder, name in self._misspelled(place for path, place in places.items() if path != place).items():
            clashes[folder] = f"is called {name!r} on other nodes: to change its case, give it another name first"
        inner = {place[:-1] for mark, place in walk.marks if place and mark == self._name}
        self.rules.inner = set(map(self.places.path_of, inner))
        clashes |= dict.fromkeys(inner, f"is left out: it is shared as {self._name!r} itself, or is a copy of that")
        for place, why in walk.left_out.items():
            if why and not self.rules.ignores(self.places.path_of(place)):
                clashes[place] = f"cannot be read: {why}" if place in walk.unread else f"is left out: it is {why}"
        self._join_databases(found, known)
        found |= self.subfolders.markers(self._subfolders(walk, folders), known)
        found |= self._out_of_sight(walk, known, found, clashes, confirmed=confirmed)
        self.clashes = clashes
        return found

    def ignores(self, path: str) -> bool:
        """Whether a path is excluded from sharing in both directions.

        A marker (the virtual file that stands for a folder) is excluded if its folder is.
        """
        if is_marker(path):
            return self.rules.ignores(f"{folder_of(path)}/")
        return self.rules.ignores(path) or (".git/" in path and git_paths.is_private(path))

    def _subfolders(self, walk: Walk, modes: Mapping[str, int]) -> dict[str, Subfolder]:
        """Return the subfolders that a scan has found, by path.

        A folder that zyre has just emptied and is about to delete does not count as empty, because empty folders are
        shared, and it would then never be deleted.
        """
        empty = walk.empty - {self._place(os.path.dirname(file)) for file in tuple(self.removed)}
        return {
            path: Subfolder(os.path.join(self._start, place), mode, place in empty)
            for place, mode in modes.items()
            if not self.ignores(marker_of(path := self.places.path_of(place)))
        }

    def _join_databases(self, found: dict[str, FileStat], known: Mapping[str, Present]) -> None:
        """Remove the sidecar files of SQLite databases from ``found``, and merge the state of each journal into that of
        its database. A change of the journal then counts as a change of the database.
        """
        databases, with_sent_sidecars = set(), set()
        for path in found.keys() & {sqlite.database_of(path) for path in found if path.endswith(sqlite.SIDECARS)}:
            sidecars = {path + suffix: found[path + suffix] for suffix in sqlite.SIDECARS if path + suffix in found}
            if all(is_same(known.get(sidecar), file_stat) for sidecar, file_stat in sidecars.items()):
                with_sent_sidecars.add(path)
            elif sqlite.is_database(location := self.locate(path)):
                for sidecar in sidecars:
                    del found[sidecar]
                journals = [
                    file_stat
                    for name, file_stat in sidecars.items()
                    if file_stat.size and name.endswith(sqlite.JOURNALS)
                ]
                if self.snapshots.is_current(path, known.get(path), location):
                    found[path] = FileStat(*known[path][1:])
                elif journals:
                    file_stats = [found[path], *journals]
                    mtime_ns, fingerprint = (
                        max(file_stat.mtime_ns for file_stat in file_stats),
                        wide_hash(tuple(chain(*file_stats))),
                    )
                    found[path] = found[path]._replace(mtime_ns=mtime_ns, fingerprint=fingerprint)
                    databases.add(path)
        self.databases, self._with_sent_sidecars = databases, with_sent_sidecars

    def _files(self, walk: Walk, folders: dict[str, int]) -> Iterator[tuple[str, os.stat_result]]:
        """Yield the regular files outside of ignored folders, and add the mode of each scanned folder to ``folders``.

        As a side effect, this updates ``system_files`` and ``_mounted``.
        """
        mounts, system_files, self._mounted = MountTable(self._start), [], {}
        for place, about in walk:
            if is_system_file(place.rpartition("/")[2]):
                system_files.append(place)
                walk.left_out[place] = ""
            elif stat.S_ISREG(about.st_mode):
                yield place, about
            elif self.rules.ignores_folder(composed(place)):
                walk.left_out[place] = ""
            elif any(output and without_echo(f"{place}/", output[:-1]) for _, output in walk.marks):
                walk.marks.add((self._name, f"{place}/"))
            else:
                self.places.notice_folder(place)
                folders[place] = about.st_mode
                if mounts.has(path := os.path.join(self._start, place)):
                    # Errors can be ignored here: the walk then fails to read this folder, too, and reports it.
                    with suppress(OSError):
                        self._mounted[place] = disk_at(path)
        self.system_files = tuple(system_files)

    def _misspelled(self, places: Iterable[str]) -> dict[str, str]:
        """Return the local parent folders of these files whose names differ in case from the names that other nodes
        use.

        Each is mapped to the name on the other nodes. The result is empty if this disk is case-sensitive.
        """
        folders = {folder for place in places for folder in folders_of(place)} if self.places.folds else ()
        return self.places.misspelled(folders) if folders else {}

    def file_stat(self, about: os.stat_result, before: Present | None = None) -> FileStat:
        """Return the attributes by which a change of a file is detected without reading it.

        The fingerprint is 0 on disks such as FAT, where inodes change whenever the drive is connected. Such disks also
        have no executable bit, so it is taken from ``before``, the file's state at the last scan.
        """
        executable = bool(about.st_mode & stat.S_IXUSR)
        if not self.has_modes:
            executable = before is not None and before.executable
        size, mtime_ns, fingerprint = state_of(about, with_inode=True)
        mode = about.st_mode & 0o666 | 0o600 if self.has_modes else 0
        return FileStat(size, mtime_ns, executable, fingerprint if self.has_inodes else 0, mode)

    def _state(self, file: FileStat | Present) -> State:
        return file.size, file.mtime_ns, file.fingerprint if self.has_inodes else 0

    def _out_of_sight(
        self,
        walk: Walk,
        known: Mapping[str, Present],
        found: Mapping[str, FileStat],
        clashes: dict[str, str],
        *,
        confirmed: bool,
    ) -> dict[str, FileStat]:
        """Return the known files that the scan has missed although they were not deleted, because their folder is
        unreadable, skipped, or on an unmounted disk.

        Messages for the user are added to ``clashes``.
        """
        hidden: set[str] = set()
        if walk.unread:
            unread = {self.places.path_of(place) for place in walk.unread}
            hidden.update(path for path in known if not unread.isdisjoint((path, *folders_of(path))))
        mounted = {self.places.path_of(place): disk for place, disk in self._mounted.items()}
        replaced = {self.places.path_of(place) for place in walk.special}
        seen = found.keys() | hidden
        for part, files in self.elsewhere.missing(known, seen, mounted, replaced, confirmed=confirmed).items():
            hidden.update(files)
            why = "is a link or a device now" if part in replaced else "is on a disk that is not mounted, or was moved"
            count = f"{len(files):,} file{'s' * (len(files) != 1)}"
            clashes[part] = f"{why}: {count} out of sight, which the other nodes keep"
        for path, folder in self._in_unscanned_namesakes(walk, known.keys() - found.keys() - hidden):
            hidden.add(path)
            clashes[path] = f"is in {folder!r} here, which is left out: changes on this node are not sent"
        return {path: FileStat(*known[path][1:]) for path in hidden if path not in found}

    def _in_unscanned_namesakes(self, walk: Walk, missing: Iterable[str]) -> Iterator[tuple[str, str]]:
        """Yield the missing files that lie in a skipped folder only because this disk ignores case, each with that
        folder.

        For example, a peer's ``Build/notes`` is stored in the local folder ``build``, which may be ignored.
        """
        unscanned = {folded(place): place for place in walk.left_out} if self.places.folds else {}
        for path in missing if unscanned else ():
            for folder in folders_of(self.places.place_of(path)):
                place = unscanned.get(folded(folder))
                if place and not path.startswith(f"{self.places.path_of(place)}/") and not self.ignores(path):
                    yield path, place

    def digest(self, path: str, file_stat: FileStat) -> Present:
        """Read a file to calculate the digest of its content. Raises Changed if the file changes while it is read."""
        if is_marker(path):
            return present_marker(path, file_stat.mode)
        return Present(digest_of(self._digests(self.path(path), file_stat)), *file_stat)

    def _digests(self, target: str, file_stat: FileStat) -> Iterator[bytes]:
        """Yield the digest of each piece of a file. A piece has 960 KiB. An empty file has one, which is empty."""
        for offset in range(0, file_stat.size or 1, PIECE):
            if offset and self.is_stopped:
                raise Changed
            yield piece_digest(read_part(target, self._state(file_stat), offset, PIECE))

    def _check(self, about: os.stat_result, file: Present) -> None:
        if not is_unchanged(about, *self._state(file)):
            raise Changed

    # -- reading for peers ----------------------------------------------------------------------------------------

    def path(self, path: str) -> str:
        """Return the absolute path on this disk for a path in the shared folder. The file need not exist yet.

        Raises DecodeError if one of its parent folders is a symbolic link, which could lead out of the shared folder.
        """
        place = self.places.place_of(path)
        self.elsewhere.check(path, place)
        folder = place.rpartition("/")[0]
        if folder not in self._plain:
            refuse_short_names(self._start, folder)
            parts = folder.split("/")
            for count in range(1, len(parts) + 1):
                if _is_link(os.path.join(self._start, *parts[:count])):
                    raise DecodeError(f"{path} leads through a symbolic link out of the folder")
            self._plain.add(folder)
        return self._prefix + place

    def locate(self, path: str) -> str:
        """Like ``path``, but without the safety checks. Use it only to inspect a file that a scan has found."""
        return self._prefix + self.places.place_of(path)

    def check(self, path: str, file: Present | None) -> None:
        """Check that a file can be replaced, before its new content is fetched.

        Raises Changed if the file has changed since the last scan, FileBusy if a program has it open, and OSError.
        """
        if is_marker(path):
            return
        self._require_whole(path, target := self.path(path), file)
        self._require(target, file)
        if file is not None:
            require_unused(target)

    def is_busy(self, path: str) -> bool:
        """Whether a file must not be replaced, renamed or deleted now, because a program uses it."""
        return is_in_use(self.locate(path))

    def is_writable(self, path: str) -> bool:
        """Whether the permissions allow to create or replace a file."""
        folder = os.path.dirname(self.locate(path))
        while not os.path.lexists(folder) and len(folder) > len(self._start):
            folder = os.path.dirname(folder)
        return os.access(folder, os.W_OK | os.X_OK)

    def _place(self, target: str) -> str:
        return target[len(self._start) + 1 :].replace(os.sep, "/")

    def read(self, path: str, file: Present, offset: int, length: int) -> bytes:
        """Return a part of a file. Raises Changed if the file has changed since the last scan."""
        if (snapshot := self.snapshots.get(path, file)) is not None:
            snapshot.read_at = time.monotonic()
            with open(snapshot.content, "rb") as content:
                content.seek(offset)
                return content.read(length)
        # Check only that size and time are unchanged, and pass 0 for the fingerprint. If another change slips through,
        # the peer notices it when it verifies the digest of the content.
        return read_part(self.path(path), (file.size, file.mtime_ns, 0), offset, length)

    def copy(self, path: str, file: Present, version: Version) -> Path:
        """Copy a local file into the control folder (``.zyre-share``), so that its content need not be fetched for
        another file. ``version`` is the new version of that other file.

        Returns the path of the copy. Raises Changed if the source has changed since the last scan.
        """
        source = self.path(path)
        content = self.control / f"{version.digest}.copy"
        remove_file(content)
        if (snapshot := self.snapshots.get(path, file)) is not None:
            _copy(snapshot.content, content)
        else:
            _copy(source, content)
            self._check(os.lstat(source), file)
        # If the peer's version has no mode, use the mode of the source: the peer has probably copied or renamed it.
        self._modes[content] = self._usual_mode & (mode_of(version) or file.mode or 0o666)
        return content

    def move(self, path: str, file: Present, version: Version) -> Path:
        """Like ``copy``, for a file that will be deleted. If possible, a hard link to the file is created instead of a
        copy."""
        if not has_attributes(file, version) or self.is_busy(path):
            return self.copy(path, file, version)
        source = self.path(path)
        self._check(about := os.lstat(source), file)
        content = self.control / f"{version.digest}.copy"
        remove_file(content)
        _duplicate(source, content)
        self._modes[content] = stat.S_IMODE(about.st_mode)
        return content

    def duplicate(self, content: Path) -> Path:
        """Copy a received file, because several files of the folder need its content. Returns the path of the copy."""
        copy = content.with_suffix(".copy")
        _copy(content, copy)
        return copy

    # -- changing -------------------------------------------------------------------------------------------------

    def perform(self, task: Task, content: Path | None, deleter: str = "") -> Present | None:
        """Replace, create or delete the file that a task names. ``content`` is a file with the new content, or None if
        the content does not change. ``deleter`` is the node that has deleted the file. Returns the new state of the
        file, or None if it was deleted. Raises Changed if the file has changed since the last scan."""
        if is_marker(task.path):
            return self._perform_for_folder(task)
        if task.replaces is None:
            return self._perform_for_file(task, content, deleter)
        with self._changing(task.path):
            return self._perform_for_file(task, content, deleter)

    def _changing(self, path: str) -> AbstractContextManager[None]:
        """Return the context manager that must surround the replacement, deletion or renaming of an existing file.

        If ``path`` is an ignore file, the context manager keeps the files that it has excluded so far from being shared
        after the change. For other files, it does nothing.
        """
        return self.rules.changed_by_peer(path) if is_ignore_file(path) else nullcontext()

    def _perform_for_file(self, task: Task, content: Path | None, deleter: str) -> Present | None:
        target = self.path(task.path)
        inherited = None if content is None else self._modes.pop(content, None)
        self._require_whole(task.path, target, task.replaces)
        old = self._require(target, task.replaces)
        self._written.add(task.path)
        version = task.version
        if task.keep is not None:  # otherwise the trash checks whether the file is in use
            require_unused(target)
            self._keep(target, task.keep)
        if version is None:
            if task.keep is not None:
                remove_file(target)
            elif task.replaces is not None:
                self.trash.delete(target, deleter, old)
            self.places.forget(task.path)
            self._give_name(self.places.displaced_by(task.path))
            self.removed.add(target)
            return None
        if task.path.endswith(sqlite.SIDECARS):
            self._with_sent_sidecars.add(sqlite.database_of(task.path))
        about = os.stat(target if content is None else content)
        if content is not None and about.st_mtime_ns != version.mtime_ns:
            with if_supported():
                set_file_time(content, version.mtime_ns)
            about = os.stat(content)
        mode = old.st_mode if old else 0
        if content is not None:
            mode &= ~0o7000  # content from a peer must not inherit the setuid, setgid or sticky bit
        mode = _mode_for(version, stat.S_IMODE(mode or inherited or self._usual_mode))
        if self.has_modes and mode != stat.S_IMODE(about.st_mode):
            os.chmod(target if content is None else content, mode)
        if content is not None:
            is_lost = task.replaces is not None and task.keep is None
            with self.trash.replacing(target, version.author) if is_lost else nullcontext():
                if self._put(task.path, content, target, is_new=task.replaces is None):
                    about = _stat_of_written(target, about)
        fingerprint = self._new_fingerprint(target, about)
        mode = mode & 0o666 | 0o600 if self.has_modes else 0
        return Present(version.digest, about.st_size, about.st_mtime_ns, version.executable, fingerprint, mode)

    def _perform_for_folder(self, task: Task) -> Present | None:
        folder = folder_of(task.path)
        location = os.path.dirname(self.path(task.path))
        if not os.path.isdir(location):  # the folder's name may have another Unicode form on this disk
            found = self.subfolders.location_of(folder)
            location = found if found is not None and os.path.isdir(found) else location
        if task.version is None:
            self.trash.note_folder(location)
            self.removed.add(os.path.join(location, os.path.basename(task.path)))
            return None
        if not self.is_there:  # if the drive is unplugged, don't create folders at its mount point
            raise FileNotFoundError(self.root)
        self._make_way(self._place(f"{location}/"))
        self.subfolders.create(location)
        mode = self.subfolders.limit(folder, location, mode_of(task.version))
        return Present(task.version.digest, 0, 0, task.version.executable, 0, mode)

    def _require_whole(self, path: str, target: str, file: Present | None) -> None:
        """If ``path`` is an SQLite database, merge its journals into the main file before it is replaced or deleted.

        Otherwise SQLite would apply the old journals to the new file. Raises FileBusy if a program has the database
        open.
        """
        if file is None or file.size % sqlite.MIN_PAGE_BYTES or path in self._with_sent_sidecars:
            return
        if any(os.path.exists(target + suffix) for suffix in sqlite.JOURNALS) and sqlite.is_database(target):
            require_unused(target)  # SQLite would lock the database, and the program's next statement could fail
            sqlite.merge_journals(target)

    def _put(self, path: str, content: Path | str, target: str, *, is_new: bool) -> bool:
        """Rename the file ``content`` to ``target``, and record ``target`` as the local name of the shared file
        ``path``.

        The name is recorded before the rename. Otherwise a scan in between could find a file with a local name such as
        ``name (2)``, and share it as a new file.
        """
        self._make_way(place := self._place(target))
        self.places.remember(path, place)
        try:
            return self._replace(content, target)
        except OSError:
            if is_new:
                self.places.forget(path)
            raise

    def _new_fingerprint(self, target: str, before: os.stat_result) -> int:
        """Return the fingerprint of a file that zyre has just renamed or given another mode. ``before`` is its stat
        result before that.

        If another program has already modified the file, the old fingerprint is returned, so that the next scan sees a
        change.
        """
        now = _stat_of_written(target, before)
        is_same = (now.st_size, now.st_mtime_ns, now.st_ino) == (before.st_size, before.st_mtime_ns, before.st_ino)
        return self.file_stat(now if is_same else before).fingerprint

    def rename(self, path: str, file: Present, new: str) -> Present:
        """Rename a file, and return its new state.

        Raises Changed if the file has changed since the last scan, or if another file has the new name. Raises OSError
        if this disk ignores case, and the old name equals the new one or one of its parent folders.
        """
        if self.places.folds and folded(f"{new}/").startswith(folded(f"{path}/")):
            raise OSError(errno.ENOTSUP, "the names are equal here")
        source, target = self.path(path), self.path(new)
        self._require_whole(path, source, file)
        self._check(about := os.lstat(source), file)
        require_unused(source)
        self._require(target, None)
        self._written.update((path, new))
        self.trash.note_rename(source, about)
        with self._changing(path):
            if self._put(new, source, target, is_new=True):
                about = _stat_of_written(target, about)
        self.subfolders.inherit(source, target)
        self.removed.add(source)
        self.places.forget(path)
        self._give_name(self.places.displaced_by(path))
        return file._replace(fingerprint=self._new_fingerprint(target, about))

    def _give_name(self, path: str | None) -> None:
        """Rename the file ``path`` from ``name (2)`` to ``name``, because the other file that was called ``name`` has
        been deleted.

        For example, if another node renames ``File`` to ``file``, both exist here for a moment. A disk that ignores
        case must then call the new one ``file (2)`` at first.
        """
        if path is None:
            return
        before = self.places.place_of(path)
        self.places.forget(path)
        after = self.places.place_of(path)
        self.places.remember(path, before)
        # If the file is open, or another program has just taken the name, the file is still called ``name (2)``.
        with suppress(OSError, Changed):
            self._move_here(path, after)

    def _make_way(self, place: str) -> None:
        """On a disk that ignores case, rename any file that blocks a parent folder of ``place``, by adding a number.

        For example, the file ``BUILD`` blocks the folder of ``build/log``.
        """
        for folder in folders_of(place) if self.places.folds else ():
            if (path := self.places.owner_of(folder)) is not None and os.path.isfile(self.path(path)):
                self._move_here(path, self.places.numbered_place(self.places.place_of(path)))

    def _move_here(self, path: str, place: str) -> None:
        """Rename a file on this disk only. Other nodes keep knowing it as ``path``."""
        source, target = self.path(path), os.path.join(self._start, place)
        if os.path.lexists(target):
            raise Changed
        if is_in_use(source):
            raise must_wait(source)
        self._written.add(path)
        self.places.remember(path, place)
        try:
            rename_file(source, target)
        except OSError:
            self.places.remember(path, self._place(source))
            raise
        self.moved.add(path)

    def _keep(self, target: str, path: str) -> None:
        """Keep a copy of the file ``target`` under the name ``path``, because the version that has won a conflict will
        replace the file."""
        copy = self.path(path)
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        if not os.path.exists(copy):
            _duplicate(target, copy)
        elif not have_same_content(target, copy):
            raise Changed
        self.places.remember(path, self._place(copy))

    def _replace(self, content: Path | str, target: str) -> bool:
        """Rename the file ``content`` to ``target``, and create missing parent folders.

        Returns True if the file had to be copied instead, because ``target`` is on another disk.
        """
        try:
            return _rename(content, target)
        except IsADirectoryError:
            if not remove_if_empty(Path(target), self.removed):
                raise IsADirectoryError(errno.EISDIR, _FOLDER_IN_THE_WAY, target) from None
            return _rename(content, target)
        except FileNotFoundError:
            if not self.is_there:  # if the drive is unplugged, don't create folders at its mount point
                raise
            self.subfolders.create(os.path.dirname(target))
            return _rename(content, target)

    def _require(self, target: str, file: Present | None) -> os.stat_result | None:
        """Check that ``target`` is as the last scan found it, so that it may be replaced. Returns its stat result, or
        None.

        ``file`` is the expected state, or None if no file is expected. Raises Changed if it differs, and
        FileExistsError if a symbolic link or a device has the name.
        """
        try:
            about = os.lstat(target)
        except FileNotFoundError, NotADirectoryError:
            if file is not None:
                raise Changed from None
            return None
        if file is not None:
            self._check(about, file)
            return about
        if stat.S_ISREG(about.st_mode):
            raise Changed
        if not stat.S_ISDIR(about.st_mode):
            raise FileExistsError(errno.EEXIST, "a symbolic link or a device has this name")
        return None

    def drop_empty_folders(self, markers: Container[str] = ()) -> None:
        """Delete the folders that ``perform`` and ``rename`` have emptied, unless their marker is in ``markers``.

        If peers have only changed the case of a folder's name, and this disk ignores case, the folder still contains
        its files. It is then renamed instead.
        """

        def stays(folder: Path) -> bool:
            return marker_of(self.places.path_of(self._place(str(folder)))) in markers

        removed = set(self.removed)
        self.removed = remove_emptied(self.root, removed, stays=stays)
        self.subfolders.end_round()
        for folder, name in self._misspelled(map(self._place, removed)).items():
            # The rename can fail if a file in the folder is open. The next scan then tells the user that the case of
            # the folder's name differs from that on other nodes.
            with suppress(OSError):
                os.rename(self.root / folder, (self.root / folder).with_name(name))


def _rename(source: Path | str, target: str) -> bool:
    try:
        replace_file(source, target)
        return False
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
    new = os.path.join(os.path.dirname(target), _NEW)
    _copy(source, new, copy_file)
    replace_file(new, target)
    remove_file(source)
    return True


def _stat_of_written(path: str, before: os.stat_result) -> os.stat_result:
    """Return the stat result of a file that zyre has just written, or ``before`` if another program has already moved
    it away.

    The write must count as successful even then. The next scan then reports the file as deleted, instead of zyre
    fetching it again.
    """
    try:
        return os.lstat(path)
    except FileNotFoundError, NotADirectoryError:
        return before


def _is_link(path: str) -> bool:
    try:
        return is_link(path, os.lstat(path))
    except OSError:  # there is nothing yet
        return False


def _duplicate(source: str, target: str | Path) -> None:
    """Create a hard link to a file, or a copy if the disk has no hard links. Like a link, the copy appears atomically
    and never replaces an existing file.
    """
    try:
        hard_link(source, target)
    except OSError:
        draft = os.path.join(os.path.dirname(target), _NEW)
        remove_file(draft)
        try:
            copy_file(source, draft)
            rename_to_new(draft, target)
        finally:
            remove_file(draft)


def _copy(source: str | Path, target: str | Path, copy: Callable[..., object] = copy_content) -> None:
    """Copy a file. If that fails, for example because the disk is full, no part of the copy stays."""
    try:
        copy(source, target)
    except OSError:
        Path(target).unlink(missing_ok=True)
        raise


def _with_execution(mode: int) -> int:
    """Add the permission to run a file, or to enter a folder, wherever the mode permits reading."""
    return mode | (mode & 0o444) >> 2


def _mode_for(version: Version, mode: int) -> int:
    """Return ``mode``, adjusted to the executable bit of ``version`` and restricted to the version's permissions."""
    if bool(mode & stat.S_IXUSR) != version.executable:
        mode = _with_execution(mode) if version.executable else mode & ~0o111
    return mode & (_with_execution(limit) | 0o7700) if (limit := mode_of(version)) else mode


def _usual_mode(folder: Path) -> int:
    """Return the mode that a new file gets in ``folder``. It depends on the umask, and on the folder's default ACL."""
    probe = folder / "probe"
    probe.touch()
    mode = stat.S_IMODE(probe.stat().st_mode)
    probe.unlink()
    return mode | 0o600


def _has_modes(folder: Path) -> bool:
    """Whether the disk stores the executable bit of files. Windows does not, nor do FAT and most network drives."""
    probe = folder / "probe"
    try:
        probe.touch()
        bits = []
        for mode in (0o600, 0o700):
            os.chmod(probe, mode)
            bits.append(bool(probe.stat().st_mode & stat.S_IXUSR))
        probe.unlink()
    except OSError:  # the disk refuses to change the permissions
        return False
    return bits == [False, True]
