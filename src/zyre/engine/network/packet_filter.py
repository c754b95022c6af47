"""Filters in the Linux kernel that drop datagrams before they wake this process (SO_ATTACH_FILTER in socket(7))."""

from __future__ import annotations

import socket
import struct
import sys
from array import array
from collections.abc import Sequence
from typing import Final, TypeAlias

from zyre.wire.discovery.beacon import STARTS
from zyre.wire.discovery.envelope import CLUSTER_START
from zyre.wire.discovery.knock import KNOCK_START
from zyre.wire.discovery.sealed_beacon import SEALED_START

__all__ = ["accept_beacons_only", "drop_everything", "dropped_by_kernel"]

_SO_ATTACH_FILTER: Final = 26
_SO_MEMINFO: Final = 55
#: The option SO_MEMINFO returns nine numbers. The last one is the number of dropped datagrams.
_MEMINFO: Final = struct.Struct("=9I")

#: An instruction of a kernel filter (classic BPF): the operation, the number of instructions to skip if a comparison is
#: true, the number to skip if it is false, and the operand.
_Instruction: TypeAlias = tuple[int, int, int, int]
_INSTRUCTION: Final = struct.Struct("=HBBI")
_LOAD_WORD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_UDP_HEADER: Final = 8
_PASS: Final = (_RETURN, 0, 0, 0xFFFFFFFF)
_DROP: Final = (_RETURN, 0, 0, 0)


def accept_beacons_only(receiver: socket.socket) -> None:
    """Let the kernel drop datagrams that do not begin like a beacon, the broadcast by which nodes find each other.

    Otherwise a flood of other datagrams could fill the socket's buffer, and beacons would be lost.
    """
    starts = [int.from_bytes(start, "big") for start in (*STARTS, SEALED_START, CLUSTER_START, KNOCK_START)]
    compare = [(_JUMP_IF_EQUAL, len(starts) - number, 0, start) for number, start in enumerate(starts)]
    _attach(receiver, [(_LOAD_WORD, 0, 0, _UDP_HEADER), *compare, _DROP, _PASS])


def drop_everything(receiver: socket.socket) -> bool:
    """Let the kernel drop everything that a socket would receive. Returns False if the system has no such filters."""
    return _attach(receiver, [_DROP])


def _attach(receiver: socket.socket, instructions: Sequence[_Instruction]) -> bool:
    if sys.platform != "linux":
        return False
    program = array("B", b"".join(_INSTRUCTION.pack(*one) for one in instructions))
    description = struct.pack("@HP", len(instructions), program.buffer_info()[0])
    try:
        receiver.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, description)
    except OSError:
        return False
    return True


def dropped_by_kernel(receiver: socket.socket) -> int:
    """Return the number of datagrams that the kernel has dropped because they were not beacons, or because the buffer
    was full. 0 if the system does not count dropped datagrams.
    """
    if sys.platform != "linux":
        return 0
    try:
        return int(_MEMINFO.unpack(receiver.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO.size))[-1])
    except OSError, struct.error:
        return 0
