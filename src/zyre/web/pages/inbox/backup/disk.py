"""Checks that the backup disk is mounted. If it were not, the copies would land in its empty mount point.

We cannot always tell an empty mount point from a plain folder. In doubt, the folder gets the copies, but the page does
not call them safe. The same checks apply to each disk behind an rclone remote such as ``crypt`` or ``union``.

If a folder looks like a mount point at its first use, the user can declare it a plain folder by putting any file into
it. Behind a remote, that file must be called ``no-disk``. If a disk is later mounted over a folder that has copies, all
files are copied again, to the disk.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.devices import MEMORY, devices_of
from zyre.support.disk.drives import DriveFolder
from zyre.support.folders.names import readable
from zyre.support.folders.walk import Walk
from zyre.web.pages.inbox.backup.target import Problem

__all__ = ["Disk"]

_TITLE: Final = "zyre inbox 1 drive"
#: A file with which the user says that a folder needs no disk of its own.
_NO_DISK: Final = "no-disk"


def _system_folders() -> list[Path]:
    home = Path(os.path.expanduser("~"))
    temporary = map(Path, filter(os.path.isdir, ("/run", "/tmp")))
    return [home, Path(home.anchor or os.sep), *temporary]


class Disk:
    """The disk that holds ``folder``, which gets the copies of ``inbox``. Its mount point is remembered in the folder
    ``data``. ``is_wrapped`` says that the copies are written through an rclone remote. Raises OSError."""

    def __init__(self, folder: Path, inbox: Path, data: Path, is_wrapped: bool = False) -> None:
        self._inbox, self._is_wrapped = inbox, is_wrapped
        self._folder, self._memory = folder, data / "last.drive"
        self.folder_name = readable(folder.name or str(folder))
        known = read_or_give_up(
            self._memory, _TITLE, loss="the disk for the copies is forgotten", remedy="Make sure that it is connected"
        )
        self._last = json.loads(known or '""')
        # Version 1.1 has stored only the mount point.
        last = self._last if isinstance(self._last, dict) else {"mount": self._last, "isSeparate": bool(self._last)}
        self.mount: str = last["mount"]
        is_mounted = bool(self.mount) and os.path.ismount(self.mount)
        self.is_separate: bool = self._is_apart(self.mount) if is_mounted else last["isSeparate"]
        """Whether the existing copies are known to be on a separate disk. If the disk is unplugged now, the result of
        its last check holds."""

    def prepare(self, forget_copies: Callable[[], None]) -> None:
        """Check the disk, and create the folder at its first use. Later, a missing folder raises Problem, because it
        may mean that the wrong disk is connected.

        ``forget_copies`` is called if the folder now lies on another mount than the existing copies.
        """
        drive = self.check()
        if self.mount and drive.mount != self.mount:
            # Forget them before storing the new mount. In the other order, a crash in between would leave the old
            # copies recorded as safe.
            forget_copies()
        if not self.mount or self.has_appeared():
            drive.make()
        if not self._folder.is_dir():
            raise Problem("The folder for the copies is missing.", f"Connect its disk, or make {self._folder} again.")
        last = {"mount": drive.mount, "isSeparate": self._is_apart(drive.mount)}
        if last != self._last:
            write_checked(self._memory, _TITLE, json.dumps(last))
        self._last, self.mount, self.is_separate = last, drive.mount, bool(last["isSeparate"])

    def has_appeared(self) -> bool:
        """Whether a disk has been mounted over the folder since its last use, and now hides the existing copies."""
        return bool(self.mount) and Path(self.mount) in Path(DriveFolder(self._folder).mount).parents

    def check(self) -> DriveFolder:
        """Raise Problem if the path leads to the empty mount point of a disk."""
        if os.path.exists(self._folder.anchor):  # on Windows, the drive letter may be missing
            drive = DriveFolder(self._folder)
            if os.path.ismount(self.mount) if self.mount else not self._is_awaited(drive):
                return drive
        other_way = "" if self.mount else f" If it needs none, put a file called {_NO_DISK} there."
        raise Problem("The disk for the copies is not connected.", f"Connect the disk with {self._folder}.{other_way}")

    def has_strays(self) -> bool:
        """Whether we have never seen the disk, but its empty mount point already contains something."""
        return not self.mount and bool(self._entries()) and self._is_awaited(DriveFolder(self._folder))

    def _is_apart(self, mount: str) -> bool:
        """Whether ``mount`` survives a restart, and is on another device than both the inbox and the system. The
        system's disk is excluded because an empty mount point usually lies on it, even if the inbox does not."""
        system = [] if os.path.exists(self._folder / _NO_DISK) else _system_folders()
        with suppress(OSError):
            devices = devices_of(Path(mount))
            return devices.isdisjoint({MEMORY}.union(*map(devices_of, (self._inbox, *system))))
        return False

    def _entries(self) -> dict[str, os.stat_result]:
        with suppress(OSError):
            return dict(Walk(self._folder, is_deep=False))
        return {}

    def _is_awaited(self, drive: DriveFolder) -> bool:
        """Whether the folder looks like an empty mount point that still waits for its disk.

        Normally, any file in it shows that the user wants a plain folder. Behind an rclone remote, only ``no-disk``
        shows that, because an empty mount point may hold copies that an earlier version has stored there.
        """
        if not drive.lacks_mount():
            return False
        files = [name for name, about in self._entries().items() if stat.S_ISREG(about.st_mode)]
        return _NO_DISK not in files if self._is_wrapped else not files
