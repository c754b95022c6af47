"""Lists the files that processes have open on macOS, through libproc. The layouts are those of <sys/proc_info.h>."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, NamedTuple

__all__ = ["OpenFile", "open_files_of_all"]

_PROC_ALL_PIDS: Final = 1
_PROC_PIDLISTFDS: Final = 1
_PROC_PIDFDVNODEINFO: Final = 1
_PROX_FDTYPE_VNODE: Final = 1
_FWRITE: Final = 0x2
#: The flag of a descriptor that only watches a file, as the Finder does.
_O_EVTONLY: Final = 0x8000

_PROCESS: Final = struct.Struct("=i")
#: A ``struct proc_fdinfo``: the descriptor and its type.
_DESCRIPTOR: Final = struct.Struct("=iI")
#: A ``struct vnode_fdinfo``, of which we read the open flags, the device and the inode.
_VNODE: Final = struct.Struct("=I20xI4xQ136x")
#: Extra bytes in a buffer, because a list can grow between the call that measures it and the one that fills it.
_SPARE_BYTES: Final = 1024


class OpenFile(NamedTuple):
    """A descriptor of some process."""

    process: int
    number: int
    device: int
    inode: int
    is_written: bool


def open_files_of_all() -> Iterator[OpenFile]:
    """Yield the open files of all processes. Only root sees those of other users."""
    libc, answer = ctypes.CDLL(None), ctypes.create_string_buffer(_VNODE.size)
    for (process,) in _PROCESS.iter_unpack(_fetch(partial(libc.proc_listpids, _PROC_ALL_PIDS, 0))):
        descriptors = _fetch(partial(libc.proc_pidinfo, process, _PROC_PIDLISTFDS, ctypes.c_uint64(0)))
        for number, kind in _DESCRIPTOR.iter_unpack(descriptors):
            if kind != _PROX_FDTYPE_VNODE:
                continue
            if libc.proc_pidfdinfo(process, number, _PROC_PIDFDVNODEINFO, answer, len(answer)) == len(answer):
                flags, device, inode = _VNODE.unpack(answer)
                if not flags & _O_EVTONLY:
                    yield OpenFile(process, number, device, inode, bool(flags & _FWRITE))


def _fetch(function: Callable[[object, int], int]) -> bytes:
    """Return the list that a function of libproc writes into a buffer. Without a buffer, such a function returns the
    size that it needs. It returns 0 if the process has ended, or belongs to another user.
    """
    if not (size := function(None, 0)):
        return b""
    buffer = ctypes.create_string_buffer(size + _SPARE_BYTES)
    size = function(buffer, len(buffer))
    return buffer.raw[:size]
