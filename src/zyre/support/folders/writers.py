"""Finds the files that programs have open, and which of them for writing, even if nothing is written at the moment."""

from __future__ import annotations

import glob
import os
import stat
import sys
from collections.abc import Hashable, Iterator
from contextlib import suppress

from zyre.support.disk.descriptors import own_numbers

__all__ = ["OpenFiles"]


class OpenFiles:
    """The files that any process has open at this moment, except for those that zyre reads in this process.

    Only root sees the files of other users' processes. On Windows, there are none.
    """

    def __init__(self) -> None:
        self._is_written: dict[Hashable, bool] = {}
        for process, number, file, is_written in _descriptors():
            if is_written or process != os.getpid() or number not in own_numbers():
                self._is_written[file] = is_written or self._is_written.get(file, False)

    def has_writer(self, path: str | os.PathLike[str]) -> bool | None:
        """Whether a process has a file open for writing. Returns None if the file is not open at all."""
        try:
            return self._is_written.get(_identity(path)) if self._is_written else None
        except OSError:
            return None


def _identity(path: str | os.PathLike[str]) -> Hashable:
    if sys.platform == "darwin":  # there, paths that differ in case or accents name the same file
        about = os.stat(path)
        return about.st_dev & 0xFFFFFFFF, about.st_ino  # stat gives the device with a sign, and libproc without
    return os.path.realpath(path)


def _descriptors() -> Iterator[tuple[int, int, Hashable, bool]]:
    """Yield the process, the number and the file of each descriptor, and whether it is open for writing."""
    if sys.platform == "darwin":
        from zyre.support.system.macos_files import open_files_of_all

        for file in open_files_of_all():
            yield file.process, file.number, (file.device, file.inode), file.is_written
    elif sys.platform == "linux":
        for link in glob.iglob("/proc/[0-9]*/fd/*"):
            _, _, process, _, number = link.split("/")
            with suppress(OSError):
                yield int(process), int(number), os.readlink(link), bool(os.lstat(link).st_mode & stat.S_IWUSR)
