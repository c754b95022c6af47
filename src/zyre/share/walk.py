"""Lists the files of a shared folder, and the places in it that cannot be looked into.

A file that is not in the list may only be out of sight: its folder cannot be read, or it was replaced by a symbolic
link. ``Walk`` remembers such places, so that no file there counts as deleted.
"""

from __future__ import annotations

import errno
import json
import os
import stat
import unicodedata
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.share.ignored_files import CONTROL, Rules
from zyre.share.mounted_disks import MountTable, disk_at
from zyre.share.system_files import is_system_file
from zyre.support.disk.left_out import is_own_file, special_kind
from zyre.support.disk.syncing import replace_text

__all__ = ["Walk", "is_link", "label", "shared_as"]

#: The tag by which Windows marks junctions: links to folders, which also stand for mounted drives.
_JUNCTION: Final = 0xA0000003
#: Name of the file in the control folder that has the name of the shared folder.
_LABEL: Final = "name"


class Walk:
    """One walk through the folder ``root``. Call ``files`` first."""

    def __init__(self, root: str, rules: Rules, mounts: MountTable, name: str = "") -> None:
        self._root, self._rules, self._mounts, self._name = root, rules, mounts, name
        self.inner: set[str] = set()
        """Folders that are shared under ``name`` themselves."""
        self.unread: dict[str, str] = {}
        """Files and folders that cannot be read, and the reasons. The reason is empty if they were deleted during the
        walk."""
        self.replaced: dict[str, str] = {}
        """Links and devices, and their kinds. They may have replaced a shared file or folder."""
        self.system_files: list[str] = []
        """Files and folders that are never shared because of their names."""
        self.mounted: dict[str, str] = {}
        """Folders in which another disk is mounted, and these disks; see ``disk_at``."""

    def files(self, folder: str = "") -> Iterator[tuple[str, os.stat_result]]:
        """Yield the name and properties of each file in ``folder`` and its subfolders. Raises OSError if the shared
        folder itself cannot be read."""
        try:
            with os.scandir(os.path.join(self._root, folder)) as found:
                items = sorted(found, key=lambda item: item.name)
        except OSError as error:
            if not folder:
                raise
            self._fail(folder, error)
            return
        has_control = folder and self._name and any(item.name == CONTROL for item in items)
        if has_control and shared_as(os.path.join(self._root, folder, CONTROL)) == self._name:
            self.inner.add(folder)
            return
        for item in items:
            place = f"{folder}/{item.name}" if folder else item.name
            if is_system_file(item.name) and not is_own_file(item.name):
                self.system_files.append(place)
            try:
                about = os.stat(item.path, follow_symlinks=False)
            except PermissionError as error:  # the folder may be listed, but not entered
                if not folder:
                    raise
                self._fail(folder, error)
                return
            except OSError as error:
                self._fail(place, error)
                continue
            if stat.S_ISDIR(about.st_mode) and not is_link(item.path, about):
                if not self._rules.ignores_folder(unicodedata.normalize("NFC", place)):
                    if self._mounts.has(item.path):
                        with suppress(OSError):  # then the folder cannot be read either
                            self.mounted[place] = disk_at(item.path)
                    yield from self.files(place)
            elif stat.S_ISREG(about.st_mode):
                yield place, about
            else:
                self.replaced[place] = special_kind(about.st_mode)

    def _fail(self, place: str, error: OSError) -> None:
        is_gone = error.errno in (errno.ENOENT, errno.ENOTDIR)
        self.unread[place] = "" if is_gone else f"cannot be read: {error.strerror}"


def is_link(path: str, about: os.stat_result) -> bool:
    """Whether ``path`` is a symbolic link, or a junction of Windows that leads to a folder. ``about`` are the
    properties of the link itself."""
    if getattr(about, "st_reparse_tag", 0) == _JUNCTION:
        return not os.path.ismount(path)
    return stat.S_ISLNK(about.st_mode)


def label(control: Path, name: str) -> None:
    """Write the name under which a folder is shared into its control folder ``control``, together with the inode of
    this control folder: a copy of the folder has another one, and is not shared."""
    replace_text(control / _LABEL, json.dumps([name, control.stat().st_ino]))


def shared_as(control: str) -> str | None:
    """Return the name under which the folder with this control folder is shared. Returns None if it is not shared."""
    try:
        with open(os.path.join(control, _LABEL), encoding="utf-8") as file:
            name, inode = json.load(file)
        return str(name) if inode == os.stat(control).st_ino else None
    except (OSError, ValueError, TypeError):
        return None
