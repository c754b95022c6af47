"""A folder as the place for copies, often on a disk that is not always connected."""

from __future__ import annotations

import errno
import json
import os
import re
import sys
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.files.names import forbids_characters
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.syncing import publish, sync, sync_folder
from zyre.support.folders.changes import state_of
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.names import OWN, readable
from zyre.support.folders.walk import Walk
from zyre.support.system.identifiers import lasting_host_id
from zyre.web.pages.inbox.backup.target import (
    Problem,
    Proceed,
    Stamp,
    Upload,
    blocks_of,
    digest_of,
    escaped,
    overlap,
    part_of,
)

__all__ = ["FolderTarget"]

_TITLE: Final = "zyre inbox 1 drive"
#: Folders in which systems mount disks, and the file that names further mount points.
_MOUNT_PLACES: Final = ("/media", "/run/media", "/mnt", "/Volumes")
_FSTAB: Final = Path("/etc/fstab")
_NOT_ON_FAT: Final = re.compile('[<>:"|?*\\\\\0-\x1f\ud800-\udfff]|[. ](?=/|$)')


class FolderTarget:
    """A ``Target``. It remembers the mount point of its disk in the folder ``data``."""

    host: str | None = None

    def __init__(self, folder: Path, inbox: Path, data: Path, proceed: Proceed) -> None:
        self.label, self.where = str(folder), f"in the folder \u201c{readable(folder.name or str(folder))}\u201d"
        self._folder, self._inbox, self._memory, self._proceed = folder, inbox, data / "last.drive", proceed
        known = read_or_give_up(
            self._memory, _TITLE, loss="the disk for the copies is forgotten", remedy="Make sure that it is connected"
        )
        self.mount: str = json.loads(known) if known else ""
        # The name is the same at each start, so that crashes leave at most one behind.
        writer = blake2b(ascii((lasting_host_id(), data)).encode(), digest_size=8).hexdigest()
        self._draft_name = f"{OWN}{writer}.part"
        self._is_fat: bool | None = None

    def prepare(self) -> None:
        """Make the folder at its first use. Later, a missing folder may mean that another disk is connected."""
        drive = self._drive()
        if overlap(self._folder, self._inbox):
            raise Problem("The folder for the copies leads into the inbox.", "Name another one with --to.")
        if not self.mount:
            drive.make()
        if not self._folder.is_dir():
            raise Problem("The folder for the copies is missing.", f"Connect its disk, or make {self._folder} again.")
        if not os.access(self._folder, os.W_OK):
            raise Problem("The folder for the copies is read-only.", f"Allow writing to {self._folder}.")
        if drive.mount != self.mount:
            write_checked(self._memory, _TITLE, json.dumps(drive.mount))
            self.mount, self._is_fat = drive.mount, None

    def _drive(self) -> DriveFolder:
        """Raise Problem if the path leads to the empty mount point of a disk."""
        if os.path.exists(self._folder.anchor):  # on Windows, the letter of the drive
            drive = DriveFolder(self._folder)
            if os.path.ismount(self.mount) if self.mount else not _awaits_disk(drive):
                return drive
        raise Problem("The disk for the copies is not connected.", f"Connect the disk with {self._folder}.")

    def usable_name(self, name: str) -> str:
        """Escape characters only on a disk that forbids them."""
        if self._is_fat is None and _NOT_ON_FAT.search(name):
            self._is_fat = forbids_characters(self._folder)
        return escaped(name, _NOT_ON_FAT) if self._is_fat else name

    def survey(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the stamps; a folder has no faster way for many names."""
        return self.stamps(names)

    def stamps(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the stamps of the names that are in use."""
        found = {}
        for name in names:
            self._proceed()
            with suppress(FileNotFoundError, NotADirectoryError):
                size, modified, changed = state_of(os.lstat(os.path.join(self._folder, name)))
                found[name] = size, f"{modified} {changed}"
        self._drive()  # without the disk, the copies are out of sight, but not lost
        return found

    def digests(self, names: Collection[str]) -> dict[str, str]:
        """Read copies back. A link is no copy, because it may lead to the original."""
        paths = {name: self._folder / name for name in names}
        return {name: digest_of(path, self._proceed) if self._is_copy(path) else "" for name, path in paths.items()}

    def _is_copy(self, path: Path) -> bool:
        return path.is_file() and not path.is_symlink() and not path.resolve().is_relative_to(self._inbox)

    def part(self, name: str, offset: int, size: int) -> bytes:
        """Read a part of a copy."""
        return part_of(self._folder / name, offset, size)

    def reserve(self, digests: Mapping[str, str]) -> set[str]:
        """Do nothing, because ``publish`` refuses a name that is in use."""
        return set()

    def release(self) -> None:
        """Do nothing."""

    def send(self, uploads: Sequence[Upload]) -> dict[str, Problem]:
        """Write copies. Each gets its name only when it is complete."""
        problems = {}
        for upload in uploads:
            self._drive()
            try:
                self._write(upload)
            except OSError as error:
                is_full = error.errno == errno.ENOSPC
                cause = "The disk for the copies is full." if is_full else f"Writing fails: {reason_of(error)}."
                problems[upload.name] = Problem(cause)
        for folder in {(self._folder / upload.name).parent for upload in uploads}:
            with suppress(OSError):  # some network drives cannot sync folders
                sync_folder(folder)
        return problems

    def _write(self, upload: Upload) -> None:
        place = self._folder / upload.name
        if place.parent.resolve().is_relative_to(self._inbox):
            raise OSError(errno.ELOOP, "a link leads back into the inbox")
        place.parent.mkdir(parents=True, exist_ok=True)
        draft = place.with_name(self._draft_name)
        draft.unlink(missing_ok=True)
        try:
            with draft.open("xb") as file:
                if sys.platform == "darwin":  # it cannot drop a file from its cache afterwards
                    import fcntl

                    with suppress(OSError):
                        fcntl.fcntl(file, fcntl.F_NOCACHE, 1)
                file.writelines(blocks_of(upload.source, self._proceed))
                file.flush()
                sync(file.fileno())
                if hasattr(os, "posix_fadvise"):  # the check must read the disk, not the cache
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            with suppress(OSError):  # some network drives keep no dates
                date = upload.source.stat().st_mtime
                os.utime(draft, (date, date))
            if upload.is_repair:
                draft.replace(place)
            else:
                publish(draft, place)
        finally:
            draft.unlink(missing_ok=True)


def _awaits_disk(drive: DriveFolder) -> bool:
    """Whether a folder is empty or missing, and lies where a disk should be mounted, but none is."""
    with suppress(OSError):
        if any(Walk(drive.path, is_deep=False)):
            return False
    places = list(_MOUNT_PLACES)
    with suppress(OSError):
        listed = re.findall(r"(?m)^[ \t]*[^#\s]+[ \t]+(/\S+)", os.fsdecode(_FSTAB.read_bytes()))
        places += [place.replace("\\040", " ") for place in listed]
    real = Path(os.path.realpath(drive.path))
    return any(real.is_relative_to(place) and not Path(drive.mount).is_relative_to(place) for place in places)
