"""Puts the photos and films of a folder on one time axis, although their cameras state the time in different ways.

The same pass over the files reads their looks, which a page needs to lay out the wall.
"""

from __future__ import annotations

import threading
import time
from bisect import bisect_left
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from zyre.support.system.dates import local_time
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.pages.photos.capture_time import CaptureTime, read_capture_time
from zyre.web.pages.photos.looks import Damage, Look, read_look
from zyre.web.site.page import Caller

__all__ = ["Chronology", "Moment"]

#: Seconds for which one call reads files. A page repeats its call until a large folder is read.
_READ_SLICE_SECONDS: Final = 0.2
#: A file without a time zone borrows that of the nearest file that has one, if it is at most this many seconds away.
_MAX_ZONE_DISTANCE: Final = 3 * 86400


class Moment(NamedTuple):
    """When a file was taken."""

    seconds: float
    """Since 1970."""
    offset: int | None
    """Seconds by which the clocks at that place were ahead of UTC, if that is known."""


class _Read(NamedTuple):
    """What we have read in a file, and its entry in the listing at that time."""

    file: dict[str, Any]
    capture: CaptureTime | None
    look: Look | Damage


class Chronology:
    """The moments and looks of the files in a shared folder. Any thread may use it."""

    def __init__(self, files: SharedFolder) -> None:
        self._files = files
        self._guard = threading.Lock()
        #: The listing whose files have all been read.
        self._finished: list[dict[str, Any]] | None = None
        self._read: dict[str, _Read] = {}
        self._moments: dict[str, Moment] = {}
        self._looks: dict[str, Look | Damage] = {}
        self._revision = 0
        #: For each name, the revision in which its moment or its look last changed.
        self._revisions: dict[str, int] = {}

    def update(self) -> tuple[Mapping[str, Moment], bool]:
        """Read new and changed files for a short time. Returns all moments, and whether all files have been read. Until
        a file is read, it has its own date."""
        with self._guard:
            is_complete = self._update()
            return self._moments, is_complete

    def times(self, guest: Caller, after: int = 0) -> dict[str, object]:
        """Return the moments and looks that have changed after a revision. A new file can change the time zone of
        others. A damaged file has the look None."""
        with self._guard:
            is_complete = self._update()
            moments = {name: moment for name, moment in self._moments.items() if self._revisions[name] > after}
            looks = {
                name: look if isinstance(look, Look) else None for name in moments if (look := self._looks.get(name))
            }
            return {"moments": moments, "looks": looks, "revision": self._revision, "isComplete": is_complete}

    def with_looks(self, files: list[dict[str, Any]]) -> list[dict[str, Any]]:
        """Add ``look`` to a few entries of the listing, and leave out damaged files. Reads the files if necessary."""
        with self._guard:
            looks = [self._read_one(file).look for file in files]
        return [file | {"look": look} for file, look in zip(files, looks, strict=True) if isinstance(look, Look)]

    @property
    def damaged(self) -> dict[str, Damage]:
        """The files that are known to have no picture."""
        return {name: look for name, look in self._looks.items() if isinstance(look, Damage)}

    def set_damaged(self, name: str, damage: Damage) -> None:
        """Record a damage that only decoding the whole file has shown. It counts until the file changes."""
        with self._guard:
            if file := next((file for file in self._files.latest if file["name"] == name), None):
                self._read[name], self._finished = self._read_one(file)._replace(look=damage), None

    def _update(self) -> bool:
        """Return whether all files have been read."""
        if (listing := self._files.latest) is self._finished or listing == self._finished:
            return True
        is_complete = self._read_some(listing)
        self._finished = listing if is_complete else None
        self._read = {file["name"]: self._read[file["name"]] for file in listing if file["name"] in self._read}
        found = {name: read.capture for name, read in self._read.items() if read.capture}
        moments = {file["name"]: Moment(file["time"], None) for file in listing} | _moments_of(found)
        looks = {name: read.look for name, read in self._read.items()}
        self._revision += 1
        self._revisions = {
            name: self._revisions[name]
            if (moment, looks.get(name)) == (self._moments.get(name), self._looks.get(name))
            else self._revision
            for name, moment in moments.items()
        }
        self._moments, self._looks = moments, looks
        return is_complete

    def _read_some(self, listing: list[dict[str, Any]]) -> bool:
        end = time.monotonic() + _READ_SLICE_SECONDS
        for file in reversed(listing):  # the newest files are most likely on the first screen
            if self._read.get(file["name"]) is not self._read_one(file) and time.monotonic() > end:
                return False
        return True

    def _read_one(self, file: dict[str, Any]) -> _Read:
        read = self._read.get(file["name"])
        if read is None or read.file != file:
            path = self._files.folder / file["name"]
            read = self._read[file["name"]] = _Read(file, read_capture_time(path, file["time"]), read_look(path))
        return read


def _offset_of(moment: datetime) -> int:
    offset = moment.utcoffset()
    return round(offset.total_seconds()) if offset else 0


def _clock_of(moment: datetime) -> float:
    """Return the reading of a clock as a number of seconds, whatever its zone."""
    return moment.replace(tzinfo=UTC).timestamp()


def _moments_of(found: Mapping[str, CaptureTime]) -> dict[str, Moment]:
    """On a trip, a camera that states no time zone is in the zone of the other cameras, not in that of this computer.
    We use the computer's zone only if no file of those days has one."""
    zones = sorted((_clock_of(one.time), _offset_of(one.time)) for one in found.values() if one.has_zone)
    moments = {}
    for name, (taken, has_zone) in found.items():
        clock = _clock_of(taken)
        offset = _offset_of(taken) if has_zone else _nearest_offset(zones, clock)
        if taken.tzinfo is None:
            offset = _offset_of(local_time(clock)) if offset is None else offset
            moments[name] = Moment(clock - offset, offset)
        else:
            moments[name] = Moment(taken.timestamp(), offset)
    return moments


def _nearest_offset(zones: list[tuple[float, int]], clock: float) -> int | None:
    index = bisect_left(zones, (clock,))
    distances = [(abs(other - clock), offset) for other, offset in zones[max(0, index - 1) : index + 1]]
    return min(distances)[1] if distances and min(distances)[0] <= _MAX_ZONE_DISTANCE else None
