"""Finds out which physical devices store a folder. If two folders share a device, one disk failure can destroy both."""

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

__all__ = ["MEMORY", "devices_of"]

#: The device of a file system that a restart empties.
MEMORY: Final = "memory"
_KINDS_IN_MEMORY: Final = ("tmpfs", "ramfs", "devtmpfs", "rootfs")
#: Where Linux describes its disks. ``_MOUNTS`` lists the mounts in the format of fstab(5). In ``_BLOCKS``, a partition
#: is a subfolder of its disk, and a device that belongs to an LVM, LUKS or RAID volume lists that volume in its
#: subfolder "holders".
_MOUNTS: Final = Path("/proc/self/mounts")
_BLOCKS: Final = Path("/sys/class/block")
#: IOCTL_VOLUME_GET_VOLUME_DISK_EXTENTS from winioctl.h, which asks Windows for the disks behind a volume. The reply is
#: a count, followed by the disk number, offset and length of each extent.
_GET_EXTENTS: Final = 0x560000
_COUNT, _EXTENT = struct.Struct("<I4x"), struct.Struct("<I20x")
#: Number of extents that fit into our buffer for the reply. Most volumes have only one extent.
_MAX_EXTENTS: Final = 256
_SHARE_READ_AND_WRITE: Final = 3
_DISKUTIL: Final = "/usr/sbin/diskutil"
#: Timeout for macOS's diskutil in seconds. It is long because diskutil may have to spin up a sleeping disk.
_DISKUTIL_TIMEOUT: Final = 30.0


def devices_of(folder: Path) -> set[str]:
    """Return identifiers for the file system that holds ``folder`` and for the disks below that file system. The folder
    need not exist. Raises OSError.
    """
    mount = Path(DriveFolder(folder).mount)
    number = mount.stat().st_dev
    found = {f"file system {number}"}
    if os.path.exists(_DISKUTIL):
        return found | _disks_on_macos(mount, number)
    with suppress(OSError):  # a network drive has no local disk
        found |= _disks_in(_extents_of(mount)) if os.name == "nt" else _disks_on_linux(mount)
    return found


def _disks_on_linux(mount: Path) -> set[str]:
    rows = (os.fsdecode(line).split(" ") for line in _MOUNTS.read_bytes().splitlines())
    mounts = {Path(place.replace("\\040", " ")): (source, kind) for source, place, kind, *_ in rows}
    # A btrfs subvolume looks like a mount point but may be missing from the mount table, so also try its parents.
    source, kind = next((mounts[place] for place in (mount, *mount.parents) if place in mounts), ("", ""))
    if kind in _KINDS_IN_MEMORY or re.fullmatch(r"/dev/z?ram\d+(p\d+)?", source):
        return {MEMORY}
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
    """Ask diskutil for the disks behind a mount point.

    An APFS volume lies on a virtual disk, so the result also includes the physical disks (disk0 for the partition
    disk0s2). ``file_system`` serves only as part of the cache key: if another disk is later mounted at the same place,
    it must not get the cached result.
    """
    try:
        answer = subprocess.run([_DISKUTIL, "info", "-plist", mount], capture_output=True, timeout=_DISKUTIL_TIMEOUT)
        about = {} if answer.returncode else plistlib.loads(answer.stdout)  # it fails for a drive in the network
    except (subprocess.TimeoutExpired, ValueError, ExpatError) as error:
        raise OSError(f"diskutil cannot describe {mount}") from error
    stores = (store.get("APFSPhysicalStore", "") for store in about.get("APFSPhysicalStores", ()))
    return frozenset(re.findall(r"disk\d+", " ".join([about.get("ParentWholeDisk", ""), *stores])))


def _disks_in(extents: bytes) -> set[str]:
    (count,) = _COUNT.unpack_from(extents)
    return {f"disk {number}" for (number,) in islice(_EXTENT.iter_unpack(extents[_COUNT.size :]), count)}


def _extents_of(mount: Path) -> bytes:
    """Ask Windows for the extents of a volume, that is, its parts on physical disks. The volume is opened without any
    access rights, so this works without administrator privileges.
    """
    import ctypes

    extents = ctypes.create_string_buffer(_COUNT.size + _MAX_EXTENTS * _EXTENT.size)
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
