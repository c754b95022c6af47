"""Asks the kernel whether NTP or PTP synchronises the system clock."""

from __future__ import annotations

import ctypes
import sys
from typing import Final

from zyre.support.light.tuples import NamedTuple

__all__ = ["Kernel", "read_kernel"]

#: Flag in the field ``status`` of the kernel's report: the clock is not synchronised. It is also set when a program
#: changes the clock.
_UNSYNCHRONISED: Final = 0x40
_MICROSECOND: Final = 1e-6


class _Timex(ctypes.Structure):
    """The first fields of ``struct timex``, the argument of adjtimex(2). ``others`` reserves enough memory for the
    remaining fields."""

    _fields_ = (
        ("modes", ctypes.c_uint),
        ("offset", ctypes.c_long),
        ("freq", ctypes.c_long),
        ("maxerror", ctypes.c_long),
        ("esterror", ctypes.c_long),
        ("status", ctypes.c_int),
        ("others", ctypes.c_byte * 256),
    )


class Kernel(NamedTuple):
    """The kernel's report about the system clock."""

    synchronised: bool
    error: float
    """Largest possible error of the system clock in seconds."""


def read_kernel() -> Kernel | None:
    """Ask the kernel about the system clock. Returns None if the call is not allowed, and on systems other than
    Linux."""
    if sys.platform != "linux":
        return None
    timex = _Timex()  # its field ``modes`` is 0, which means: only read
    try:
        if ctypes.CDLL(None).adjtimex(ctypes.byref(timex)) < 0:  # a sandbox may forbid the call
            return None
    except (OSError, AttributeError):
        return None
    return Kernel(not timex.status & _UNSYNCHRONISED, timex.maxerror * _MICROSECOND)
