"""Finds the files that a program still writes, also while it pauses."""

from __future__ import annotations

import glob
import os
import stat
import sys
from contextlib import suppress

__all__ = ["open_for_writing"]


def open_for_writing() -> set[str]:
    """Return the real paths of the files that are open for writing. Only Linux tells them, and those of other users
    only to root."""
    paths = set()
    for link in glob.iglob("/proc/[0-9]*/fd/*") if sys.platform == "linux" else ():
        with suppress(OSError):
            if os.lstat(link).st_mode & stat.S_IWUSR:
                paths.add(os.readlink(link))
    return paths
