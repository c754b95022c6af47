"""Scans, reads, replaces and deletes the files of a shared folder. No other module touches them.

A file is replaced only if it has not changed since the last scan. It is replaced by a rename, so that other programs
see the old content or the new one, but never a part.
"""

from __future__ import annotations

import errno
import filecmp
import os
import shutil
import stat
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from io import FileIO
from pathlib import Path
from typing import Final

from zyre.errors import DecodeError
from zyre.share.changed_files import Look
from zyre.share.ignored_files import CONTROL, Rules
from zyre.share.local_names import Places
from zyre.share.mounted_disks import Elsewhere, MountTable
from zyre.share.replica import Task
from zyre.share.versions import Present, Version, folders_of
from zyre.share.walk import Walk, is_link
from zyre.share.wire import PIECE, digest_of, piece_digest
from zyre.support.disk.syncing import sync
from zyre.support.disk.textfiles import stat_of_open

__all__ = ["Disk", "Moved"]


#: Name of an unfinished file on a disk that is mounted in the shared folder.
_NEW: Final = ".zyre-new"
#: The lower bits of a mark: a time in nanoseconds.
_TIME: Final = (1 << 64) - 1


class Moved(Exception):
    """Raised if a file has changed since the last scan of the folder. Such a file is not sent or replaced before the
    next scan has found its new state."""


class Disk:
    """The files in the folder ``root``, which is shared as ``name``. All methods may raise OSError."""

    def __init__(self, root: Path, places: Places, rules: Rules, name: str = "") -> None:
        self.root = root
        self._name = name
        self.control = root / CONTROL
        self.places = places
        self.rules = rules
        self.clashes: dict[str, str] = {}
        """Files and folders that cannot be shared, and the reasons."""
        self.system_files: tuple[str, ...] = ()
        """Files and folders of the last scan that are never shared because of their names."""
        self._start = str(root)
        self.elsewhere = Elsewhere(self._start, self.control / "elsewhere")
        self._plain = {""}
        """Folders without a symbolic link in their paths, as checked since the last scan."""
        self._emptied: set[str] = set()
        """Folders from which a file was removed. They are deleted if they are empty."""
        self.has_modes = _has_modes(self.control)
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
        journals = set(self.control.glob("*.pieces"))  # a partly received large file itself has a fixed time
        for path in self.control.iterdir():
            journal = path.with_suffix(".pieces")
            if path.suffix == ".copy" or (path.suffix == ".part" and journal not in journals):
                path.unlink()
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

    # -- scanning -------------------------------------------------------------------------------------------------

    def scan(self, known: Mapping[str, Present], *, confirmed: bool = False) -> dict[str, Look]:
        """Return size, time and attributes of all files, by path. Symbolic links, devices and ignored files are left
        out. ``known`` has the files of the last scan.

        Files in ``known`` that are out of sight now count as unchanged: they are in a folder that cannot be read, or on
        a disk that is not mounted. In the second case, they count as deleted if a person has ``confirmed`` it.
        """
        found: dict[str, Look] = {}
        places: dict[str, str] = {}
        clashes: dict[str, str] = {}
        self._plain = {""}
        walk = Walk(self._start, self.rules, MountTable(self._start), self._name)
        for place, about in walk.files():
            path = self.places.path_of(place)
            if self.rules.ignores(path):
                continue
            if path in places:
                usual = self.places.irregular(path) or path
                first, second = (place, places[path]) if place == usual else (places[path], place)
                clashes[second] = f"has the same name as {first!r}, in another Unicode form"
                if second == place:
                    continue
            places[path] = place
            found[path] = self.look(about, known.get(path))
        if not self.is_there:  # the drive was disconnected during the scan, so missing files were not deleted
            raise FileNotFoundError(self.root)
        for path, place in places.items():
            self.places.remember(path, place)
        self.rules.inner = {self.places.path_of(place) for place in walk.inner}
        clashes |= dict.fromkeys(walk.inner, f"is left out: it is shared as {self._name!r} itself")
        for place, kind in walk.replaced.items():
            if not self.rules.ignores(self.places.path_of(place)):
                clashes[place] = f"is left out: it is {kind}"
        self.system_files = tuple(walk.system_files)
        found |= self._out_of_sight(walk, known, found, clashes, confirmed=confirmed)
        self.clashes = clashes
        return found

    def look(self, about: os.stat_result, before: Present | None = None) -> Look:
        """Return the properties by which a change of a file is recognized without reading it.

        Some programs set back the time of a file that they have changed, such as npm, Nix and VeraCrypt. So the mark
        consists of the inode and the time at which the inode was changed, which no program can set. Disks without
        permissions have neither, or lose it when they are connected again. ``before`` is the last state of the file,
        which has its executable bit on such disks.
        """
        executable = bool(about.st_mode & stat.S_IXUSR)
        if not self.has_modes:
            executable = before is not None and before.executable
        return Look(about.st_size, about.st_mtime_ns, executable, self._mark(about))

    def _mark(self, about: os.stat_result) -> int:
        return about.st_ino << 64 | about.st_ctime_ns & _TIME if self.has_inodes else 0

    def _out_of_sight(
        self,
        walk: Walk,
        known: Mapping[str, Present],
        found: Mapping[str, Look],
        clashes: dict[str, str],
        *,
        confirmed: bool,
    ) -> dict[str, Look]:
        """Return the missing files that were not deleted, but cannot be seen. Add the reasons to ``clashes``."""
        hidden: set[str] = set()
        if walk.unread:
            unread = {self.places.path_of(place) for place in walk.unread}
            hidden.update(path for path in known if not unread.isdisjoint((path, *folders_of(path))))
            clashes |= {place: reason for place, reason in walk.unread.items() if reason}
        mounted = {self.places.path_of(place): disk for place, disk in walk.mounted.items()}
        replaced = {self.places.path_of(place) for place in walk.replaced}
        seen = found.keys() | hidden
        for part, files in self.elsewhere.missing(known, seen, mounted, replaced, confirmed=confirmed).items():
            hidden.update(files)
            why = "is a link or a device now" if part in replaced else "is on a disk that is not mounted, or was moved"
            count = f"{len(files):,} file{'s' * (len(files) != 1)}"
            clashes[part] = f"{why}: {count} out of sight, which the other nodes keep"
        return {path: Look(*known[path][1:]) for path in hidden if path not in found}

    def digest(self, path: str, look: Look) -> Present:
        """Read a file to calculate the digest of its content. Raises Moved if the file changes while it is read."""
        with open(self.path(path), "rb", buffering=0) as file:
            digest = digest_of(self._digests(file))
            self._check(stat_of_open(file.fileno(), file.name, look.mark & _TIME), look)
        return Present(digest, *look)

    def _digests(self, file: FileIO) -> Iterator[bytes]:
        """Yield the digest of each piece of an open file. A piece has 960 KiB. An empty file has one piece, which is
        empty."""
        data = _read(file, PIECE)
        yield piece_digest(data)
        while len(data) == PIECE and (data := _read(file, PIECE)):
            if self.is_stopped:
                raise Moved
            yield piece_digest(data)

    def _check(self, about: os.stat_result, file: Look | Present) -> None:
        size, mtime_ns, _, mark = self.look(about)
        if (size, mtime_ns) != (file.size, file.mtime_ns) or (mark != file.mark and mark and file.mark):
            raise Moved

    # -- reading for peers ----------------------------------------------------------------------------------------

    def path(self, path: str) -> str:
        """Return the absolute path of a file on this disk. ``path`` is its path in the shared folder. The file need not
        exist yet. Raises DecodeError if a symbolic link leads out of the shared folder."""
        place = self.places.place_of(path)
        self.elsewhere.check(path, place)
        folder = place.rpartition("/")[0]
        if folder not in self._plain:
            parts = folder.split("/")
            for count in range(1, len(parts) + 1):
                if _is_link(os.path.join(self._start, *parts[:count])):
                    raise DecodeError(f"{path} leads through a symbolic link out of the folder")
            self._plain.add(folder)
        return os.path.join(self._start, place)

    def check(self, path: str, file: Present | None) -> None:
        """Check that a file can be replaced, before its new content is fetched. Raises the errors of ``perform``."""
        self._require(self.path(path), file)

    def is_writable(self, path: str) -> bool:
        """Whether the permissions allow to create or replace a file."""
        folder = os.path.dirname(os.path.join(self._start, self.places.place_of(path)))
        while not os.path.lexists(folder) and len(folder) > len(self._start):
            folder = os.path.dirname(folder)
        return os.access(folder, os.W_OK | os.X_OK)

    def _place(self, target: str) -> str:
        return target[len(self._start) + 1 :].replace(os.sep, "/")

    def read(self, path: str, file: Present, offset: int, length: int) -> bytes:
        """Return a part of a file. Raises Moved if the file has changed since the last scan."""
        with open(self.path(path), "rb", buffering=0) as source:
            source.seek(offset)
            data = _read(source, min(length, max(0, file.size - offset)))
            self._check(os.fstat(source.fileno()), file._replace(mark=0))  # the peer compares the digest
        return data

    def copy(self, path: str, file: Present, version: Version) -> Path:
        """Copy a file of the shared folder into the control folder (``.zyre-share``), as the new content of another
        file. ``version`` is the new version of this other file. Raises Moved if the copied file has changed since the
        last scan."""
        source = self.path(path)
        content = self.control / f"{version.digest}.copy"
        content.unlink(missing_ok=True)
        _copy(source, content)
        self._check(os.lstat(source), file)
        return content

    def move(self, path: str, file: Present, version: Version) -> Path:
        """Like ``copy``, for a file that will be deleted. If possible, a hard link to the file is created instead of a
        copy."""
        if (file.mtime_ns, file.executable) != (version.mtime_ns, version.executable):
            return self.copy(path, file, version)
        source = self.path(path)
        self._check(os.lstat(source), file)
        content = self.control / f"{version.digest}.copy"
        content.unlink(missing_ok=True)
        _duplicate(source, content)
        return content

    def duplicate(self, content: Path) -> Path:
        """Copy a received file, because several files of the folder need its content. Returns the path of the copy."""
        copy = content.with_suffix(".copy")
        _copy(content, copy)
        return copy

    # -- changing -------------------------------------------------------------------------------------------------

    def perform(self, task: Task, content: Path | None) -> Present | None:
        """Replace, create or delete the file that a task names. ``content`` is a file with the new content, or None if
        the content does not change. Returns the new state of the file, or None if it was deleted. Raises Moved if the
        file has changed since the last scan."""
        target = self.path(task.path)
        mode = self._require(target, task.replaces)
        if task.keep is not None:
            self._keep(target, task.keep)
        version = task.version
        if version is None:
            if task.replaces is not None:
                os.unlink(target)
            self.places.forget(task.path)
            self._give_name(self.places.displaced_by(task.path))
            self._emptied.add(os.path.dirname(target))
            return None
        about = os.stat(target if content is None else content)
        mode = about.st_mode if mode is None or content is None else mode & ~0o7000  # no setuid for new content
        if content is not None and about.st_mtime_ns != version.mtime_ns:
            os.utime(content, ns=(version.mtime_ns, version.mtime_ns))
            about = os.stat(content)
        if bool(mode & stat.S_IXUSR) != version.executable:
            mode = mode | (mode & 0o444) >> 2 if version.executable else mode & ~0o111
        if self.has_modes and mode != about.st_mode:
            os.chmod(target if content is None else content, stat.S_IMODE(mode))
        if content is not None and self._replace(content, target):
            about = _stat_of_written(target, about)
        self.places.remember(task.path, self._place(target))
        mark = self._new_mark(target, about)
        return Present(version.digest, about.st_size, about.st_mtime_ns, version.executable, mark)

    def _new_mark(self, target: str, before: os.stat_result) -> int:
        """Return the mark of a file that was just renamed or got other permissions. ``before`` has its properties
        before that. If another program has just changed the file, return the old mark, so that the next scan notices
        it."""
        now = _stat_of_written(target, before)
        is_same = (now.st_size, now.st_mtime_ns, now.st_ino) == (before.st_size, before.st_mtime_ns, before.st_ino)
        return self._mark(now if is_same else before)

    def rename(self, path: str, file: Present, new: str) -> Present:
        """Rename a file, and return its new state. Raises Moved if the file has changed since the last scan, or if
        another file has the new name. Always raises OSError on a disk that ignores case, where the old and the new name
        could be equal."""
        if self.places.folds:
            raise OSError(errno.ENOTSUP, "names may be equal here")
        source, target = self.path(path), self.path(new)
        about = os.lstat(source)
        self._check(about, file)
        self._require(target, None)
        if self._replace(source, target):
            about = _stat_of_written(target, about)
        self._emptied.add(os.path.dirname(source))
        self.places.forget(path)
        self.places.remember(new, self._place(target))
        return file._replace(mark=self._new_mark(target, about))

    def _give_name(self, path: str | None) -> None:
        """Rename the file ``path`` from ``name (2)`` to ``name``, because the other file that was called ``name`` has
        been deleted.

        For example, if another node renames ``File`` to ``file``, both exist here for a moment. A disk that ignores
        case must then call the new one ``file (2)`` at first.
        """
        if path is None:
            return
        before = self.path(path)
        self.places.forget(path)
        after = self.path(path)
        if os.path.lexists(after):  # another program has just created a file with this name
            after = before
        else:
            os.rename(before, after)
        self.places.remember(path, self._place(after))

    def _keep(self, target: str, path: str) -> None:
        """Keep a copy of the file ``target`` under the name ``path``, because the version that has won a conflict will
        replace the file."""
        copy = self.path(path)
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        if not os.path.exists(copy):
            _duplicate(target, copy)
        elif not filecmp.cmp(target, copy, shallow=False):
            raise Moved
        self.places.remember(path, self._place(copy))

    def _replace(self, content: Path | str, target: str) -> bool:
        """Rename a file. Returns whether it had to be copied, because another disk is mounted at its new place."""
        try:
            return _rename(content, target)
        except IsADirectoryError:
            os.rmdir(target)  # fails unless it is empty
            return _rename(content, target)
        except FileNotFoundError:
            if not self.is_there:  # the drive is gone: ``makedirs`` would create a folder in its place
                raise
            os.makedirs(os.path.dirname(target), exist_ok=True)
            return _rename(content, target)

    def _require(self, target: str, file: Present | None) -> int | None:
        """Check that a file can be replaced: ``target`` must still have the state ``file``, or must not be a file if
        ``file`` is None. Otherwise, raise Moved, or FileExistsError for a link or a device. Returns the type and
        permissions of the file."""
        try:
            about = os.lstat(target)
        except (FileNotFoundError, NotADirectoryError):
            if file is not None:
                raise Moved from None
            return None
        if file is not None:
            self._check(about, file)
            return about.st_mode
        if stat.S_ISREG(about.st_mode):
            raise Moved
        if not stat.S_ISDIR(about.st_mode):
            raise FileExistsError(errno.EEXIST, "a symbolic link or a device has this name")
        return None

    def drop_empty_folders(self) -> None:
        """Delete the folders that have become empty because ``perform`` and ``rename`` have removed their files."""
        folders, self._emptied = self._emptied, set()
        for folder in folders:
            while folder != self._start:
                try:
                    os.rmdir(folder)
                except OSError:  # not empty
                    break
                folder = os.path.dirname(folder)


def _rename(source: Path | str, target: str) -> bool:
    try:
        os.replace(source, target)
        return False
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
    new = os.path.join(os.path.dirname(target), _NEW)
    _copy(source, new, shutil.copy2)
    with open(new, "r+b") as file:
        sync(file.fileno())
    os.replace(new, target)
    os.unlink(source)
    return True


def _stat_of_written(path: str, before: os.stat_result) -> os.stat_result:
    """Return the properties of a file that was just written, or ``before`` if another program has already moved it. It
    must count as written: then the next scan reports that it is gone, and it is not fetched again."""
    try:
        return os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return before


def _is_link(path: str) -> bool:
    try:
        return is_link(path, os.lstat(path))
    except OSError:  # there is nothing yet
        return False


def _read(file: FileIO, size: int) -> bytes:
    """Read ``size`` bytes, or up to the end of the file. One call of ``file.read`` may return less than that."""
    pieces = []
    while size and (piece := file.read(size)):
        pieces.append(piece)
        size -= len(piece)
    return pieces[0] if len(pieces) == 1 else b"".join(pieces)


def _duplicate(source: str, target: str | Path) -> None:
    """Create a hard link to a file, or a copy if the disk has no links."""
    try:
        os.link(source, target)
    except OSError:
        _copy(source, target, shutil.copy2)


def _copy(source: str | Path, target: str | Path, copy: Callable[..., object] = shutil.copyfile) -> None:
    """Copy a file. If that fails, for example because the disk is full, no part of the copy stays."""
    try:
        copy(source, target)
    except OSError:
        Path(target).unlink(missing_ok=True)
        raise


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
