"""Finds the devices that store a folder. Two folders with a common device can be lost together."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.drives import DriveFolder

__all__ = ["devices_of"]

#: Linux lists mounts in the format of fstab(5). A partition is a subfolder of its disk, and each part of a volume of
#: LVM, LUKS or RAID names that volume in its subfolder "holders".
_MOUNTS: Final = Path("/proc/self/mounts")
_BLOCKS: Final = Path("/sys/class/block")


def devices_of(folder: Path) -> set[str]:
    """Return names for the file system of a folder, and on Linux also for its disks. The folder need not exist.
    Raises OSError."""
    mount = Path(DriveFolder(folder).mount)
    found = {f"file system {mount.stat().st_dev}"}
    with suppress(OSError):  # other systems lack these files
        rows = (os.fsdecode(line).split(" ") for line in _MOUNTS.read_bytes().splitlines())
        mounts = {Path(place.replace("\\040", " ")): (source, kind) for source, place, kind, *_ in rows}
        # A subvolume of btrfs looks like a mount point, but may have no row.
        source, kind = next((mounts[place] for place in (mount, *mount.parents) if place in mounts), ("", ""))
        if kind == "zfs":
            found.add(f"pool {source.partition('/')[0]}")
        elif source.startswith("/dev/") and source != "/dev/fuse":
            found |= _disks_below(Path(source).resolve().name)
    return found


def _disks_below(name: str) -> set[str]:
    block = (_BLOCKS / name).resolve()
    if (block / "partition").exists():
        return _disks_below(block.parent.name)
    parts = [part.name for part in _BLOCKS.iterdir() if (part / "holders" / name).exists()]
    return {name}.union(*map(_disks_below, parts))
