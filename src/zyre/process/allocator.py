"""Lets the C library (glibc) keep freed memory for the next large frames. This cannot be undone."""

from __future__ import annotations

from functools import cache
from typing import Final

from zyre.process.switch import hooks_are_on

__all__ = ["keep_memory"]

#: Smallest and largest number of bytes that ``keep_memory`` allocates. After that, glibc keeps up to twice as many free
#: bytes. It does not adapt to allocations of 32 MiB or more.
_MIN_ALLOCATION_BYTES: Final = 4 << 20
_MAX_ALLOCATION_BYTES: Final = (32 << 20) - (64 << 10)


def keep_memory(size: int = 0) -> None:
    """Prepare the allocator for a stream of frames of ``size`` bytes.

    libzmq's thread allocates the memory of received frames, and the reading thread frees it. By default, glibc returns
    free memory of more than 128 KiB to the kernel, and later gets it back page by page. This costs up to 90 page faults
    for 1 MiB, and 540 us of CPU instead of 390 us. After a large allocation was freed, glibc raises this limit
    (mallopt(3), "dynamic mmap threshold").
    """
    _allocate_once(_MIN_ALLOCATION_BYTES if 4 * size <= _MIN_ALLOCATION_BYTES else _MAX_ALLOCATION_BYTES)


@cache
def _allocate_once(size: int) -> None:
    if hooks_are_on():
        bytes(size)
