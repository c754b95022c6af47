"""Asks the kernel whether NTP or PTP synchronises the system clock."""

from __future__ import annotations

import os
import sys
import time
from functools import cache
from typing import Any, Final, NamedTuple

__all__ = ["Kernel", "read_kernel", "read_synchronisation"]

#: Flag in the field ``status`` of the kernel's report: the clock is not synchronised. It is also set when a program
#: changes the clock.
_UNSYNCHRONISED: Final = 0x40
_MICROSECOND: Final = 1e-6
#: systemd-timesyncd touches this file after each synchronisation, see systemd-timesyncd(8).
_TIMESYNCD_MARK: Final = "/run/systemd/timesync/synchronized"
#: A synchronisation counts as valid for this many seconds after the file was touched. The kernel marks the clock as
#: unsynchronised at about the same age, when its error estimate reaches 16 s.
_MAX_MARK_AGE: Final = 32_000
#: The clock error in seconds that we assume if the file of systemd-timesyncd is our only source of information.
_MARK_ERROR: Final = 1.0


@cache
def _timex_type() -> Any:
    import ctypes

    class Timex(ctypes.Structure):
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

    return Timex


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
    try:
        import ctypes

        timex = _timex_type()()  # its field ``modes`` is 0, which means: only read
        if ctypes.CDLL(None).adjtimex(ctypes.byref(timex)) < 0:  # a sandbox may forbid the call
            return None
    except OSError, AttributeError:
        return None
    return Kernel(not timex.status & _UNSYNCHRONISED, timex.maxerror * _MICROSECOND)


def read_synchronisation() -> Kernel | None:
    """Like ``read_kernel``, but if a sandbox forbids that call, ask systemd-timesyncd, provided that it is running."""
    if (kernel := read_kernel()) is not None or not os.path.isdir(os.path.dirname(_TIMESYNCD_MARK)):
        return kernel
    try:
        return Kernel(0 <= time.time() - os.stat(_TIMESYNCD_MARK).st_mtime < _MAX_MARK_AGE, _MARK_ERROR)
    except OSError:  # it has not reached a server yet
        return Kernel(False, _MARK_ERROR)
