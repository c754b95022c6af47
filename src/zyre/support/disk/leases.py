"""Asks Linux whether anybody else has a file open, by taking a lease on it for a moment (fcntl(2), "Leases").

The kernel grants a write lease only if the file is open nowhere else, and a read lease only if nobody has it open for
writing. This covers all users and containers, and costs a microsecond. While a lease lasts, programs that open the file
have to wait. So each lease is taken and ended without releasing Python's global lock, for which we might wait long.
"""

from __future__ import annotations

import errno
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache, lru_cache
from itertools import starmap, takewhile
from operator import call, not_
from pathlib import Path
from typing import Any, Final

__all__ = ["close_if_alone", "is_open_elsewhere"]

#: Commands and arguments of fcntl(2). The module ``fcntl`` cannot be used, because it releases Python's global lock.
_F_SETSIG: Final = 10
_F_SETLEASE: Final = 1024
_F_RDLCK, _F_WRLCK, _F_UNLCK = 0, 1, 2
_SIGURG: Final = int(getattr(signal, "SIGURG", 0))  # Windows lacks it
#: File systems that refuse a lease unless their server has delegated the file, whether or not it is open here.
_NETWORK_DRIVES: Final = (b"nfs", b"nfs4", b"cifs", b"smb3")


def close_if_alone(descriptor: int, *, despite_readers: bool = False) -> bool:
    """Close a descriptor if no other one refers to its file, in any process. Nobody can open the file between the check
    and the closing. Returns False if the descriptor is still open, also on a system or a drive without leases.

    With ``despite_readers``, only descriptors for writing count.

    No forked child may have inherited the descriptor, or the lease would last until that child ends.
    """
    libc, kind = _libc(), _F_RDLCK if despite_readers else _F_WRLCK
    return libc is not None and _with_lease(libc, descriptor, kind, (libc.close, descriptor))


def is_open_elsewhere(descriptor: int, *, for_writing: bool = False) -> bool | None:
    """Whether the file of a read-only descriptor is also open through another one, in this process or any other.

    Returns None if the system or the drive has no leases, or if the file belongs to another user.
    """
    if (libc := _libc()) is None:
        return None
    kind = _F_RDLCK if for_writing else _F_WRLCK
    if _with_lease(libc, descriptor, kind, (libc.fcntl, descriptor, _F_SETLEASE, _F_UNLCK)):
        return False
    import ctypes

    with suppress(OSError):
        if ctypes.get_errno() == errno.EAGAIN and not _is_network_drive(os.fstat(descriptor).st_dev, int(time.time())):
            return True
    return None


def _with_lease(libc: Any, descriptor: int, kind: int, ending: tuple[Callable[..., int], *tuple[int, ...]]) -> bool:
    """Take a lease, and end it at once by ``ending``, a function with its arguments. Returns whether it was granted."""
    # If a program opens the file meanwhile, the kernel sends us a signal. The usual SIGIO would end this process,
    # whereas SIGURG is ignored.
    steps = (libc.fcntl, descriptor, _F_SETSIG, _SIGURG), (libc.fcntl, descriptor, _F_SETLEASE, kind), ending
    # Make the calls up to the first failure. Unlike a loop, this runs no bytecode, so no other thread can intervene.
    succeeded = [*takewhile(not_, starmap(call, steps))]
    return len(succeeded) >= 2


@lru_cache(maxsize=16)
def _is_network_drive(device: int, second: int) -> bool:
    """``second`` only limits how long the result is cached, because another drive can get the same number later."""
    number = b"%d:%d" % (os.major(device), os.minor(device))
    with suppress(OSError):
        for line in Path("/proc/self/mountinfo").read_bytes().splitlines():  # described in proc(5)
            if line.split(b" ")[2] == number:
                return line.partition(b" - ")[2].split(b" ")[0] in _NETWORK_DRIVES
    return False


@cache
def _libc() -> Any:
    """Return the C library, with functions that keep Python's global lock, or None if it has no leases."""
    if sys.platform not in ("linux", "android"):
        return None
    try:
        import ctypes

        return ctypes.PyDLL(None, use_errno=True)
    except ImportError, OSError:
        return None
