"""Creates and maps segments of shared memory. A segment is an anonymous file (``memfd_create``), which the system
frees when its last user is gone.

A segment is divided into slots of equal size, and each slot holds one frame.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import mmap
import os
import sys
import weakref
from functools import lru_cache
from typing import Any, Final

from zyre.errors import DecodeError
from zyre.support.system.memory_files import new_memory_file

__all__ = ["Descriptor", "check_support", "create_segment", "map_segment", "slot_type"]

# Constants from linux/mman.h and fcntl.h. We define them here because Python lacks them if it was built
# against an old C library, as conda's is.
_MAP_FIXED: Final = 0x10
_ADD_SEALS, _GET_SEALS = 1033, 1034
_SEAL_SHRINK, _SEAL_GROW, _SEAL_FUTURE_WRITE = 2, 4, 0x10  # the last one needs Linux 5.1
#: These seals prevent any process from resizing the file, which could kill readers with SIGBUS. They also forbid new
#: writable mappings, so only the creator's existing mapping can write.
_SEALS: Final = _SEAL_SHRINK | _SEAL_GROW | _SEAL_FUTURE_WRITE
#: The unit of ``st_blocks`` in bytes.
_BLOCK_BYTES: Final = 512

_libc: Final = ctypes.CDLL(None, use_errno=True)
# On 32-bit systems, glibc's ``mmap`` takes a 32-bit offset, so use ``mmap64`` if it exists. With musl, ``mmap``
# itself always takes a 64-bit offset.
_mmap: Final = getattr(_libc, "mmap64", _libc.mmap)
_mmap.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_int64
_mmap.restype = ctypes.c_void_p


class Descriptor:
    """A file descriptor that is closed with the last reference to it."""

    def __init__(self, number: int) -> None:
        self.number = number
        weakref.finalize(self, os.close, number).atexit = False


def _last_error() -> OSError:
    return OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def create_segment(size: int) -> tuple[mmap.mmap, Descriptor]:
    """Return new writable memory, and a descriptor with which other processes can only read it. Raises OSError."""
    descriptor = Descriptor(new_memory_file("zyre"))
    os.fchmod(descriptor.number, 0o400)
    # Allocate the pages now, so that a lack of memory raises OSError here instead of causing a signal at a later write.
    os.posix_fallocate(descriptor.number, 0, size)
    memory = _map(descriptor, size, mmap.PROT_READ | mmap.PROT_WRITE)
    fcntl.fcntl(descriptor.number, _ADD_SEALS, _SEALS)
    return memory, descriptor


def map_segment(descriptor: Descriptor, size: int) -> mmap.mmap:
    """Map a peer's segment for reading. Raises OSError, and DecodeError if reading it would not be safe."""
    is_sealed = fcntl.fcntl(descriptor.number, _GET_SEALS) & _SEALS == _SEALS
    status = os.fstat(descriptor.number)
    if not is_sealed or not 0 < size == status.st_size <= status.st_blocks * _BLOCK_BYTES:
        raise DecodeError("a peer's shared memory is not sealed, or has the wrong size")
    return _map(descriptor, size, mmap.PROT_READ)


def _map(descriptor: Descriptor, size: int, protection: int) -> mmap.mmap:
    """Map a file, by creating an anonymous ``mmap`` object and replacing its pages with ``MAP_FIXED``.

    Mapping the file with ``mmap.mmap`` directly has two drawbacks. It would keep a descriptor open for each segment,
    and ctypes (see ``slot_type``) refuses read-only ``mmap`` objects.
    """
    if size > sys.maxsize:  # a 64-bit peer can create a segment that is too large for a 32-bit process
        raise OSError(errno.ENOMEM, os.strerror(errno.ENOMEM))
    memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    flags = mmap.MAP_SHARED | _MAP_FIXED | mmap.MAP_POPULATE
    if _mmap(address, size, protection, flags, descriptor.number, 0) != address:
        raise _last_error()
    return memory


@lru_cache(maxsize=128)
def slot_type(size: int) -> Any:
    """Return a ctypes array type of ``size`` bytes. Its ``from_buffer(memory, offset)`` creates an object for one
    slot.

    Every view, slice or array that is derived from this object keeps it alive, so a weak reference to it shows when the
    slot is unused. A memoryview wouldn't work for this, because its slices refer to the underlying buffer and not to
    the memoryview itself.
    """
    return type("Slot", (ctypes.c_ubyte * size,), {"__hash__": object.__hash__})


def check_support() -> None:
    """Raise OSError if this process cannot create and map a segment. Old kernels and sandboxes refuse that."""
    try:
        map_segment(create_segment(mmap.PAGESIZE)[1], mmap.PAGESIZE)
    except DecodeError as error:
        raise OSError(str(error)) from None
