"""Measures how long a program has kept its data, without trust in the date of the computer.

Computers start in 1970, three days back or forty days ahead, and get the right time later. If ages were measured by the
date, one such start would make all data look too old. So only time counts that has certainly passed: while a node runs,
the time of a clock that is never set. For the time between two runs, both this clock and the date must show it, because
the first one begins again with the computer, and differs from computer to computer.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import give_up

__all__ = ["LivedTime"]

_TITLE: Final = "zyre lived time 1"
#: Seconds after which a thread that has nothing else to do calls ``save``. After a power failure, up to this much time
#: does not count.
SAVE_INTERVAL: Final = 600.0
#: Shortest time in seconds between two writes of the file.
_LEAST: Final = 60.0


class LivedTime:
    """A clock that continues from run to run. ``path`` is the file that keeps its time. ``clock`` is never set, and
    ``wall`` shows the date in seconds since 1970."""

    def __init__(self, path: Path, clock: Callable[[], float], wall: Callable[[], float] = time.time) -> None:
        self._path = path
        self._clock = clock
        self._wall = wall
        self._saved_at = 0.0
        self.offset = 0.0
        """Lived time minus the time of ``clock``."""

    def now(self) -> float:
        """Return the time in seconds that has certainly passed since the file was first written."""
        return self._clock() + self.offset

    def load(self, most: float) -> None:
        """Continue with the time in the file. The time since the last run counts up to ``most`` seconds, so that no
        single pair of wrong clocks makes all data too old."""
        lived = 0.0
        now = self._clock()
        self._saved_at = -float("inf")
        try:
            lived, clock, wall = map(float, json.loads(read_checked(self._path, _TITLE)))
            # After a restart of the computer, ``now`` is the time since then.
            passed = now - clock if now >= clock else now
            lived += max(0.0, min(passed, self._wall() - wall, most))
            if not abs(lived) < float("inf"):
                raise ValueError("not a number")
            self._saved_at = min(clock, now)
        except FileNotFoundError:
            pass
        except (OSError, ValueError, TypeError, OverflowError) as error:
            lived = 0.0
            give_up(self._path, error, loss="records are kept for longer", remedy="Nothing needs to be done")
        self.offset = lived - now
        self.save()

    def at_least(self, lived: float) -> None:
        """Continue with a later time that other files prove, because the file was lost or is older than they are."""
        self.offset = max(self.offset, lived - self._clock())

    def save(self) -> None:
        """Write the file if the last write was long ago. Errors are ignored: without a new file, less time counts, and
        data is kept for longer."""
        now = self._clock()
        if now - self._saved_at >= _LEAST:
            self._saved_at = now
            with suppress(OSError):
                write_checked(self._path, _TITLE, json.dumps([now + self.offset, now, self._wall()]))
