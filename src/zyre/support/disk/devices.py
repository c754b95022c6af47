"""Finds the devices that store a folder. Two folders with a common device can be lost together."""

from __future__ import annotations

import os
import plistlib
import re
import struct
import subprocess
import sys
from contextlib import suppress
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import Final
from xml.parsers.expat import ExpatError

from zyre.support.disk.drives import DriveFolder

__all__ = ["devices_of"]

#: Linux lists mounts in the format of fstab(5). A partition is a subfolder of its disk, and each part of a volume of
#: LVM, LUKS or RAID names that volume in its subfolder "holders".
_MOUNTS: Final = Path("/proc/self/mounts")
_BLOCKS: Final = Path("/sys/class/block")
#: IOCTL_VOLUME_GET_VOLUME_DISK_EXTENTS of winioctl.h. Its answer has a count, and then the number of the disk, the
#: offset and the length for each part of the volume.
_GET_EXTENTS: Final = 0x560000
_COUNT, _EXTENT = struct.Struct("<I4x"), struct.Struct("<I20x")
#: Parts of one volume for which there is room. Most volumes have one.
_MOST_EXTENTS: Final = 256
_SHARE_READ_AND_WRITE: Final = 3
_DISKUTIL: Final = "/usr/sbin/diskutil"
#: Timeout of diskutil in seconds. It may have to wake a disk.
_PATIENCE: Final = 30.0


def devices_of(folder: Path) -> set[str]:
    """Return names for the file system of a folder, and for its disks. The folder need not exist. Raises OSError."""
    mount = Path(DriveFolder(folder).mount)
    number = mount.stat().st_dev
    found = {f"file system {number}"}
    if os.path.exists(_DISKUTIL):
        return found | _disks_on_macos(mount, number)
    with suppress(OSError):  # a drive in the network has no disk here
        found |= _disks_in(_extents_of(mount)) if os.name == "nt" else _disks_on_linux(mount)
    return found


def _disks_on_linux(mount: Path) -> set[str]:
    rows = (os.fsdecode(line).split(" ") for line in _MOUNTS.read_bytes().splitlines())
    mounts = {Path(place.replace("\\040", " ")): (source, kind) for source, place, kind, *_ in rows}
    # A subvolume of btrfs looks like a mount point, but may have no row.
    source, kind = next((mounts[place] for place in (mount, *mount.parents) if place in mounts), ("", ""))
    if kind == "zfs":
        return {f"pool {source.partition('/')[0]}"}
    return _disks_below(Path(source).resolve().name) if source.startswith("/dev/") and source != "/dev/fuse" else set()


def _disks_below(name: str) -> set[str]:
    block = (_BLOCKS / name).resolve()
    if (block / "partition").exists():
        return _disks_below(block.parent.name)
    parts = [part.name for part in _BLOCKS.iterdir() if (part / "holders" / name).exists()]
    return {name}.union(*map(_disks_below, parts))


@lru_cache(maxsize=16)
def _disks_on_macos(mount: Path, file_system: int) -> frozenset[str]:
    """A volume of APFS lies on a virtual disk, which partitions such as disk0s2 store. The number of the file system
    keeps another disk at the same mount point out of the cache."""
    try:
        answer = subprocess.run([_DISKUTIL, "info", "-plist", mount], capture_output=True, timeout=_PATIENCE)
        about = {} if answer.returncode else plistlib.loads(answer.stdout)  # it fails for a drive in the network
    except (subprocess.TimeoutExpired, ValueError, ExpatError) as error:
        raise OSError(f"diskutil cannot describe {mount}") from error
    stores = (store.get("APFSPhysicalStore", "") for store in about.get("APFSPhysicalStores", ()))
    return frozenset(re.findall(r"disk\d+", " ".join([about.get("ParentWholeDisk", ""), *stores])))


def _disks_in(extents: bytes) -> set[str]:
    (count,) = _COUNT.unpack_from(extents)
    return {f"disk {number}" for (number,) in islice(_EXTENT.iter_unpack(extents[_COUNT.size :]), count)}


def _extents_of(mount: Path) -> bytes:
    """Ask Windows for the parts of a volume. Opening it without any access needs no administrator."""
    import ctypes  # a Python for another system may lack it

    extents = ctypes.create_string_buffer(_COUNT.size + _MOST_EXTENTS * _EXTENT.size)
    if sys.platform == "win32":
        import _winapi

        kernel, volume = ctypes.WinDLL("kernel32", use_last_error=True), ctypes.create_unicode_buffer(64)
        if not kernel.GetVolumeNameForVolumeMountPointW(os.path.join(mount, ""), volume, len(volume)):
            raise ctypes.WinError(ctypes.get_last_error())
        handle = _winapi.CreateFile(volume.value.rstrip("\\"), 0, _SHARE_READ_AND_WRITE, 0, _winapi.OPEN_EXISTING, 0, 0)
        try:
            output = extents, len(extents), ctypes.byref(ctypes.c_ulong())
            if not kernel.DeviceIoControl(ctypes.c_void_p(handle), _GET_EXTENTS, None, 0, *output, None):
                raise ctypes.WinError(ctypes.get_last_error())
        finally:
            _winapi.CloseHandle(handle)
    return extents.raw
