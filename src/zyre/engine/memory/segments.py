"""Creates and maps segments: files in memory without a name, which the system frees with their last user.

A segment is divided into slots of equal size, and each slot holds one frame."""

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

__all__ = ["Descriptor", "check_support", "create_segment", "map_segment", "slot_type"]

# From linux/mman.h, memfd.h and fcntl.h. A Python that was built for an old C library, as conda's is, lacks the names.
_MAP_FIXED: Final = 0x10
_MFD_CLOEXEC, _MFD_ALLOW_SEALING = 1, 2
_ADD_SEALS, _GET_SEALS = 1033, 1034
_SEAL_SHRINK, _SEAL_GROW, _SEAL_FUTURE_WRITE = 2, 4, 0x10  # the last one needs Linux 5.1
#: With these seals, no process can remove pages, which would end readers with SIGBUS, and only the creator can write.
_SEALS: Final = _SEAL_SHRINK | _SEAL_GROW | _SEAL_FUTURE_WRITE
#: The unit of ``st_blocks`` in bytes.
_BLOCK: Final = 512

_libc: Final = ctypes.CDLL(None, use_errno=True)
# On 32-bit systems, only glibc's second name takes an offset of 64 bits. With musl, every offset has this size.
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


def _memfd_create() -> int:
    flags = _MFD_CLOEXEC | _MFD_ALLOW_SEALING
    if hasattr(os, "memfd_create"):
        return os.memfd_create("zyre", flags)
    if (number := int(_libc.memfd_create(b"zyre", flags))) < 0:
        raise _last_error()
    return number


def create_segment(size: int) -> tuple[mmap.mmap, Descriptor]:
    """Return new writable memory, and a descriptor with which other processes can only read it. Raises OSError."""
    descriptor = Descriptor(_memfd_create())
    os.fchmod(descriptor.number, 0o400)
    os.posix_fallocate(descriptor.number, 0, size)  # a lack of memory is an error here, and not a signal later
    memory = _map(descriptor, size, mmap.PROT_READ | mmap.PROT_WRITE)
    fcntl.fcntl(descriptor.number, _ADD_SEALS, _SEALS)
    return memory, descriptor


def map_segment(descriptor: Descriptor, size: int) -> mmap.mmap:
    """Map a peer's segment for reading. Raises OSError, and DecodeError if reading it would not be safe."""
    is_sealed = fcntl.fcntl(descriptor.number, _GET_SEALS) & _SEALS == _SEALS
    status = os.fstat(descriptor.number)
    if not is_sealed or not 0 < size == status.st_size <= status.st_blocks * _BLOCK:
        raise DecodeError("a peer's shared memory is not sealed, or has the wrong size")
    return _map(descriptor, size, mmap.PROT_READ)


def _map(descriptor: Descriptor, size: int, protection: int) -> mmap.mmap:
    """Map a file over anonymous memory. ``mmap.mmap`` alone would keep a descriptor for each segment, and ``slot_type``
    does not accept its read-only objects."""
    if size > sys.maxsize:  # a peer with 64 bits can make such a segment
        raise OSError(errno.ENOMEM, os.strerror(errno.ENOMEM))
    memory = mmap.mmap(-1, size, mmap.MAP_PRIVATE)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    flags = mmap.MAP_SHARED | _MAP_FIXED | mmap.MAP_POPULATE
    if _mmap(address, size, protection, flags, descriptor.number, 0) != address:
        raise _last_error()
    return memory


@lru_cache(maxsize=128)
def slot_type(size: int) -> Any:
    """A class whose ``from_buffer(memory, offset)`` returns one slot. Every view, slice or array that is made from that
    object keeps it alive, so a weak reference tells when the slot is unused. A memoryview cannot do that, because its
    slices do not refer to it."""
    return type("Slot", (ctypes.c_ubyte * size,), {"__hash__": object.__hash__})


def check_support() -> None:
    """Raise OSError if this process cannot create and map a segment. Old kernels and sandboxes refuse that."""
    try:
        map_segment(create_segment(mmap.PAGESIZE)[1], mmap.PAGESIZE)
    except (DecodeError, AttributeError) as error:  # glibc has memfd_create only since 2.27
        raise OSError(str(error)) from None
