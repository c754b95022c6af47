"""Remembers which parts of a shared folder lie on other disks: below a mount point, or behind a symbolic link.

If such a disk is unmounted, its files look deleted, and peers would delete them, too. So the missing files of such a
part count as unchanged until they are back, or until a user confirms the deletion.

If a different disk is mounted there, it may lack files that were never copied to it. The same applies to a real folder
that replaces a link. Such files are fetched from the other nodes.
"""

from __future__ import annotations

import errno
import json
import os
import re
import sys
from collections.abc import Collection, Container, Iterable, Mapping
from pathlib import Path
from typing import Final
from zlib import crc32

from zyre.share.versions import folders_of
from zyre.support.disk.damage import give_up
from zyre.support.disk.free_space import file_system_id
from zyre.support.disk.syncing import replace_text

__all__ = ["Elsewhere", "MountTable", "disk_at"]

_TABLE: Final = "/proc/self/mountinfo"
#: Stored instead of a disk's identity (see `disk_at`) for a path in the shared folder that is now a symbolic link.
_LINK: Final = "link"


class MountTable:
    """The mount points below the folder ``root`` at this moment."""

    def __init__(self, root: str) -> None:
        self._root, self._real = root, os.path.realpath(root)
        self._points: set[str] | None = None
        """The mount points, or None if the system has no list of them."""
        if sys.platform == "linux":
            try:
                with open(_TABLE, "rb") as table:
                    self._points = {_unescape(line.split(b" ")[4]) for line in table}
            except OSError:  # /proc is not mounted
                pass

    def has(self, path: str) -> bool:
        """Whether a disk or another folder is mounted at ``path``, an absolute path below ``root``."""
        if self._points is None:
            return os.path.ismount(path)
        return bool(self._points) and self._real + path[len(self._root) :] in self._points


def disk_at(path: str) -> str:
    """Return a string that identifies what is mounted at ``path``: the file system, and the inode of the mounted
    folder, which tells bind mounts apart. Raises OSError.
    """
    return f"{file_system_id(path)}:{os.stat(path).st_ino}"


def _unescape(name: bytes) -> str:
    return os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), name))


class Elsewhere:
    """The parts of the shared folder ``root`` that lie on other disks. They are stored in ``file``."""

    def __init__(self, root: str, file: Path) -> None:
        self._root, self._file = root, file
        self._parts: dict[str, str] = {}
        """The disk of each part, or "link", by the path of the part in the shared folder."""
        self.unseen: set[str] = set()
        """Files that are missing from a newly mounted disk, and may never have been on it. ``missing`` sets this."""
        self._is_damaged = False
        """Whether the stored list of parts was damaged. Then any missing file may lie on an unmounted disk, so none
        counts as deleted until a scan has found all files.
        """
        try:
            parts, check = json.loads(file.read_text("utf-8"))
            if check != _check(parts):
                raise ValueError
            self._parts = parts
        except FileNotFoundError:
            pass
        except ValueError, TypeError:
            self._is_damaged = True
            loss = "it is not known which parts of the folder lie on other disks"
            give_up(file, "its checksum is wrong", loss=loss, remedy="Check that all disks in the folder are mounted")

    def missing(
        self,
        known: Iterable[str],
        found: Container[str],
        mounted: Mapping[str, str],
        replaced: Collection[str],
        *,
        confirmed: bool = False,
    ) -> dict[str, list[str]]:
        """Return the files that are missing only because their disk is unmounted, grouped by mount point or link. They
        count as unchanged. Files that a newly mounted disk lacks are put into ``unseen``, to be fetched again.

        ``known`` has the files of the last scan, and ``found`` those of this one. ``mounted`` has the mount points and
        their disks, and ``replaced`` has the paths that are now links or devices. If the user has ``confirmed`` the
        deletions, the files of unmounted disks count as deleted.
        """
        before = dict(self._parts)
        is_simple = not (self._parts or mounted or replaced or self._is_damaged)
        lost = [] if is_simple else [path for path in known if path not in found]
        if lost and replaced:
            above = {folder for path in lost for folder in (path, *folders_of(path))}
            self._parts |= {part: _LINK for part in replaced if part in above and part not in self._parts}
        result: dict[str, list[str]] = {}
        self.unseen = set(lost) if self._is_damaged and not confirmed else set()
        self._is_damaged = bool(self.unseen)
        for part in self._parts.keys() | mounted.keys():
            files = [path for path in lost if _is_below(path, part)]
            is_settled = not files or (confirmed and part not in replaced)
            if part in mounted:
                if is_settled or self._parts.get(part) == mounted[part]:
                    self._parts[part] = mounted[part]
                else:
                    self.unseen.update(files)
            elif is_settled:
                del self._parts[part]
            elif self._parts[part] == _LINK and part not in replaced and _has_some(part, known, found):
                self.unseen.update(files)
            else:
                result[part] = files
        if self._parts != before:
            replace_text(self._file, json.dumps([self._parts, _check(self._parts)]))
        return result

    def check(self, path: str, place: str) -> None:
        """Raise FileNotFoundError if the file ``path`` belongs on a disk that is not mounted. Otherwise it would be
        written into the empty mount point. ``place`` is the file's local name.
        """
        for part, kind in list(self._parts.items()):
            if kind != _LINK and _is_below(path, part):
                folder = "/".join(place.split("/")[: part.count("/") + 1])
                if not MountTable(self._root).has(os.path.join(self._root, folder)):
                    raise FileNotFoundError(errno.ENOENT, f"the disk of {folder} is not mounted")


def _check(parts: dict[str, str]) -> int:
    return crc32(json.dumps(parts).encode())


def _has_some(part: str, known: Iterable[str], found: Container[str]) -> bool:
    return any(_is_below(path, part) and path in found for path in known)


def _is_below(path: str, part: str) -> bool:
    return path.startswith(part) and path[len(part) : len(part) + 1] in ("", "/")
