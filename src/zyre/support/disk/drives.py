"""Notices when the drive with a folder was taken out.

Its mount point usually stays, as an empty folder on the system's disk. What is written there is hidden as soon as the
drive is back, and what is missing there was not deleted.
"""

from __future__ import annotations

import errno
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

__all__ = ["DriveFolder", "is_bare"]

#: Folders in which systems mount disks, and the file that names further mount points.
_MOUNT_PLACES: Final = ("/media", "/run/media", "/mnt", "/Volumes")
_FSTAB: Final = Path("/etc/fstab")


def is_bare(path: Path) -> bool:
    """Whether a path is missing, or an empty folder."""
    try:
        with os.scandir(path) as entries:
            return next(entries, None) is None
    except OSError as error:
        return isinstance(error, FileNotFoundError)


class DriveFolder:
    """A folder, and the mount point of its drive at the moment when this object is created."""

    def __init__(self, path: Path) -> None:
        self.path = path
        mount = os.path.realpath(path)
        while not os.path.ismount(mount):
            mount = os.path.dirname(mount)
        self.mount = mount

    @property
    def is_here(self) -> bool:
        """Whether the drive is still mounted. The folder itself may have been deleted."""
        return os.path.ismount(self.mount)

    def lacks_mount(self) -> bool:
        """Whether the folder lies where a drive should be mounted, but none is."""
        places = list(_MOUNT_PLACES)
        with suppress(OSError):
            listed = re.findall(r"(?m)^[ \t]*[^#\s]+[ \t]+(/\S+)", os.fsdecode(_FSTAB.read_bytes()))
            places += [place.replace("\\040", " ") for place in listed]
        real = Path(os.path.realpath(self.path))
        return any(real.is_relative_to(place) and not Path(self.mount).is_relative_to(place) for place in places)

    def vacant_mount_point(self) -> Path | None:
        """If the path is missing and so, by all signs, is its drive, return the nearest folder that exists. That is an
        empty mount point, or a folder in which only the system creates them."""
        if os.path.exists(self.path) or not self.lacks_mount():
            return None
        above = next(filter(os.path.exists, Path(os.path.realpath(self.path)).parents))
        # An empty /mnt is no sign: containers often keep plain folders there.
        is_vacant = str(above) not in _MOUNT_PLACES and is_bare(above)
        return above if is_vacant or not os.access(above, os.W_OK) else None

    def make(self) -> None:
        """Create the folder if it was deleted. Raises OSError, also if the drive was taken out, or if the path leads
        through a link to a missing folder, which may be on such a drive."""
        if not self.is_here:
            raise OSError(errno.ENODEV, "the drive is not there", self.mount)
        for above in (self.path, *self.path.parents):
            if above.is_symlink() and not above.exists():
                raise FileNotFoundError(errno.ENOENT, f"{above} is a link to {os.readlink(above)}, which is not there")
        os.makedirs(self.path, exist_ok=True)
