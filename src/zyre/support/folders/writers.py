"""Finds the files that programs have open, and which of them for writing, even if nothing is written at the moment."""

from __future__ import annotations

import glob
import os
import stat
import sys
from contextlib import suppress

from zyre.support.disk.descriptors import own_numbers

__all__ = ["open_files", "open_for_writing"]


def open_files() -> dict[str, bool]:
    """Return the real paths of all files that any process has open, each with whether it is open for writing. This
    works only on Linux, and only root sees the files of other users' processes. What zyre reads here is left out.
    """
    files: dict[str, bool] = {}
    for link in glob.iglob("/proc/[0-9]*/fd/*") if sys.platform == "linux" else ():
        with suppress(OSError):
            is_written, path = bool(os.lstat(link).st_mode & stat.S_IWUSR), os.readlink(link)
            _, _, process, _, number = link.split("/")
            if is_written or int(process) != os.getpid() or int(number) not in own_numbers():
                files[path] = is_written or files.get(path, False)
    return files


def open_for_writing() -> set[str]:
    """Return the real paths of all files that any process has open for writing; see ``open_files``."""
    return {path for path, is_written in open_files().items() if is_written}
