"""Creates anonymous files in memory, which the system frees when their last user is gone. Only Linux has them."""

from __future__ import annotations

import ctypes
import errno
import os
import sys
from typing import Final

__all__ = ["new_memory_file"]

# From linux/memfd.h.
_CLOSE_ON_EXEC: Final = 1
_ALLOW_SEALING: Final = 2


def new_memory_file(name: str) -> int:
    """Return the descriptor of a new file, which can be sealed. Raises OSError, also if a sandbox refuses the call.

    This calls the C library, because ``os.memfd_create`` is missing from the Pythons of conda and uv: they are built
    against an old C library.
    """
    create = getattr(ctypes.CDLL(None, use_errno=True), "memfd_create", None) if sys.platform == "linux" else None
    if create is None:
        raise OSError(errno.ENOSYS, "this system has no memfd_create")
    if (number := int(create(name.encode(), _CLOSE_ON_EXEC | _ALLOW_SEALING))) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return number
