"""Detects whether a file has changed."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from typing import Final, TypeAlias

__all__ = [
    "Changed",
    "State",
    "change_time",
    "change_time_in",
    "file_state",
    "is_unchanged",
    "stat_by_name",
    "state_of",
]

#: What we compare to detect a change of a file: its size, its modification time in nanoseconds, and a stamp. The
#: modification time alone is not enough, because npm, Nix, VeraCrypt and others reset it after a write. The stamp
#: therefore contains the inode's change time (ctime), which programs cannot set. A stamp of 0 means unknown.
State: TypeAlias = tuple[int, int, int]

#: Mask for the ctime in a stamp. The higher bits may hold the inode number.
_TIME: Final = (1 << 64) - 1
#: The beginning of 1970 as Windows counts it, in units of 100 ns since 1601.
_WINDOWS_1970: Final = 11_644_473_600 * 10**7


class Changed(Exception):
    """Raised if a file has changed since its folder was listed."""


def state_of(about: os.stat_result, *, with_inode: bool = False) -> State:
    """Return the size, modification time and stamp of a file. With ``with_inode``, the stamp includes the inode number.
    That is optional because some drives assign new inode numbers each time they are connected.
    """
    stamp = about.st_ino << 64 | about.st_ctime_ns & _TIME if with_inode else about.st_ctime_ns
    return about.st_size, about.st_mtime_ns, stamp


def change_time_in(stamp: int) -> int:
    """Return the change time in a stamp with an inode number. Return 0 for any other stamp, and on Windows, where a
    stamp has the creation time."""
    return stamp & _TIME if stamp > _TIME and sys.platform != "win32" else 0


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
        # On Windows, ``st_ctime`` is the creation time (except in ``fstat``), so we ask the Windows API for the
        # change time.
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


def stat_by_name(path: str | os.PathLike[str], opened: os.stat_result) -> os.stat_result:
    """Return ``os.stat(path)`` if ``path`` still refers to the opened file, and otherwise ``opened``.

    On Windows, ``st_ctime`` is the creation time in ``os.stat`` but the time of the last change in ``os.fstat``. For a
    file that was ever renamed or edited, a state from ``os.stat`` therefore matches only another ``os.stat``.
    """
    with suppress(OSError):
        if os.path.samestat(named := os.stat(path), opened):
            return named
    return opened
