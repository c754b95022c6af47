"""Converts dates that may be outside the range of the system's ``time_t``.

On many 32-bit systems, ``time_t`` ends in 2038, and Windows cannot convert times before 1970. Timestamps from peers and
files can have any value.
"""

from __future__ import annotations

import os
from datetime import UTC, datetime, timedelta
from typing import Final

__all__ = ["local_time", "set_file_time", "utc_time"]

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
#: The largest ``time_t`` of 32 bits, in nanoseconds.
_LAST_NS: Final = ((1 << 31) - 1) * 10**9


def utc_time(seconds: float) -> datetime:
    """Convert seconds since 1970. Raises OverflowError outside the years 1 to 9999, and ValueError for NaN."""
    return _EPOCH + timedelta(seconds=seconds)


def local_time(seconds: float) -> datetime:
    """``utc_time`` in the local zone. If the system has no offset for that date, today's offset is used."""
    moment = utc_time(seconds)
    try:
        return moment.astimezone()
    except OverflowError, OSError:
        return moment.astimezone(datetime.now().astimezone().tzinfo)


def set_file_time(file: str | os.PathLike[str] | int, mtime_ns: int) -> None:
    """Set the modification time of a file. If the time is outside the system's range, it is clamped to that range, as
    file systems do. Raises OSError.
    """
    try:
        os.utime(file, ns=(mtime_ns, mtime_ns))
    except OverflowError:
        nearest = max(-_LAST_NS, min(mtime_ns, _LAST_NS))
        os.utime(file, ns=(nearest, nearest))
