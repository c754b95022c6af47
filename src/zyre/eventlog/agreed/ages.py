"""The ages of the entries of a log with agreed order. See ``zyre.services.storage.lived_time``."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import Final

from zyre.eventlog.agreed.journal import Commit, Memory

__all__ = ["Ages"]

#: Largest difference in seconds between the ages of entries that are stored with one age.
_STEP: Final = 60.0


class Ages:
    """Tells when entries were committed. ``age`` is the number of seconds for which they are kept, and ``now`` the last
    known time of the clock for timeouts."""

    def __init__(self, memory: Memory, age: float, now: float) -> None:
        self.now = now
        self._age = age
        self._offset = memory.lived - now
        """Lived time minus the time of the clock for timeouts."""
        self._commits = deque(memory.commits)

    @property
    def lived(self) -> float:
        """The present lived time."""
        return self.now + self._offset

    @property
    def expiry(self) -> float:
        """Entries that were committed before this time are too old."""
        return self.now - self._age

    def born(self, index: int) -> float:
        """Return the time at which the entry at the place ``index`` was committed, by the clock for timeouts. Entries
        must be asked for in their order."""
        while self._commits and self._commits[0].place < index:
            self._commits.popleft()
        return self._commits[0].born - self._offset if self._commits else self.now

    def summary(self, entries: Iterable[tuple[int, float]]) -> Iterator[Commit]:
        """Yield the lived time at which entries were committed, for groups of entries of almost one age. ``entries``
        has the place of each, and the result of ``born``."""
        last: Commit | None = None
        for index, born in entries:
            lived = born + self._offset
            if last is not None and lived - last.born > _STEP:
                yield last
                last = None
            last = Commit(index, lived if last is None else last.born)
        if last is not None:
            yield last
