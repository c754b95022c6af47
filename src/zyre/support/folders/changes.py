"""Tells whether a file has changed, and reads files that must not change."""

from __future__ import annotations

import errno
import os
import sys
from contextlib import suppress
from typing import Final, TypeAlias

__all__ = ["Changed", "State", "change_time", "file_state", "is_unchanged", "read_part", "state_of"]

#: Size, modification time in nanoseconds, and a stamp. Some programs set back the time of a file that they have
#: changed, such as npm, Nix and VeraCrypt. So the stamp has the time at which the inode was changed, which no program
#: can set. It is 0 if it is unknown.
State: TypeAlias = tuple[int, int, int]

#: The bits of a stamp that have this time.
_TIME: Final = (1 << 64) - 1
#: Without O_NONBLOCK, a pipe in the place of a file would block its reader.
_READ: Final = os.O_RDONLY | getattr(os, "O_BINARY", 0) | getattr(os, "O_NONBLOCK", 0)
#: Parts of fewer bytes are read without the search for a hole, which takes as long.
_SMALLEST_HOLE: Final = 1 << 16
#: The beginning of 1970 as Windows counts it, in units of 100 ns since 1601.
_WINDOWS_1970: Final = 11_644_473_600 * 10**7


class Changed(Exception):
    """Raised if a file has changed since its folder was listed."""


def state_of(about: os.stat_result, *, with_inode: bool = False) -> State:
    """Return the state of a file. Some drives give their files new inodes each time they are connected."""
    stamp = about.st_ino << 64 | about.st_ctime_ns & _TIME if with_inode else about.st_ctime_ns
    return about.st_size, about.st_mtime_ns, stamp


def file_state(path: str | os.PathLike[str]) -> tuple[int, ...]:
    """Values that change when a file is written or replaced, or gets another owner or other permissions. Empty if the
    file does not exist."""
    try:
        about = os.stat(path)
    except OSError:
        return ()
    return about.st_ino, *state_of(about)


def change_time(path: str | os.PathLike[str]) -> int:
    """Return the time in nanoseconds at which a file was last written or got other attributes. Raises OSError."""
    with open(path, "rb") as file:
        # There, ``st_ctime`` is the time of creation, except in ``fstat`` from Python 3.12 on.
        if sys.platform == "win32" and os.name == "nt":
            import ctypes
            import msvcrt

            handle = ctypes.c_void_p(msvcrt.get_osfhandle(file.fileno()))
            # FILE_BASIC_INFO, class 0: times of creation, access, write and change, then the attributes.
            info = (ctypes.c_int64 * 5)()
            if ctypes.windll.kernel32.GetFileInformationByHandleEx(handle, 0, info, ctypes.sizeof(info)):
                return int(info[3] - _WINDOWS_1970) * 100
        return os.fstat(file.fileno()).st_ctime_ns


def is_unchanged(about: os.stat_result, size: int, mtime_ns: int, stamp: int = 0) -> bool:
    """Whether a file still has this state."""
    now = state_of(about, with_inode=stamp > _TIME)
    return now == (size, mtime_ns, stamp or now[2])


def read_part(path: str | os.PathLike[str], state: State, offset: int, length: int) -> bytes:
    """Return up to ``length`` bytes of a file that must still have this state. Raises Changed, OSError."""
    wanted = max(0, min(length, state[0] - offset))
    try:
        descriptor = os.open(path, _READ)
    except (FileNotFoundError, NotADirectoryError):
        raise Changed from None
    try:
        data = bytes(wanted) if _is_hole(descriptor, offset, wanted) else b""
        os.lseek(descriptor, offset, os.SEEK_SET)
        while len(data) < wanted and (piece := os.read(descriptor, wanted - len(data))):
            data += piece
        opened = os.fstat(descriptor)  # after reading, to notice a change while the file was read
    finally:
        os.close(descriptor)
    if len(data) == wanted and (is_unchanged(opened, *state) or is_unchanged(_by_name(path, opened), *state)):
        return data
    raise Changed


def _by_name(path: str | os.PathLike[str], opened: os.stat_result) -> os.stat_result:
    """On Windows, ``st_ctime`` is the time of creation in ``os.stat``, but that of the last change in ``os.fstat``.
    They differ for each file that was renamed or edited."""
    with suppress(OSError):
        if os.path.samestat(named := os.stat(path), opened):
            return named
    return opened


def _is_hole(descriptor: int, offset: int, length: int) -> bool:
    """Whether a part of a sparse file is a hole, which contains only zeros and need not be read."""
    # Windows lacks SEEK_DATA. macOS promises only the start of the next data, which may skip the present ones.
    if length < _SMALLEST_HOLE or sys.platform != "linux":
        return False
    try:
        return os.lseek(descriptor, offset, os.SEEK_DATA) >= offset + length
    except OSError as error:  # ENXIO: the hole extends to the end of the file
        return error.errno == errno.ENXIO
