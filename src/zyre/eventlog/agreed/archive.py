"""Finds the entries of an agreed log in its files, so that old entries need not stay in memory.

A *run* is a range of one file with the ENTRIES records for consecutive indexes; see zyre.eventlog.agreed.journal. Only
a small descriptor of each run stays in memory.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import Final, NamedTuple, TypeAlias

from zyre.errors import StoreError
from zyre.eventlog.agreed.consensus import Entry
from zyre.eventlog.pages import PAGE_BYTES

__all__ = ["Archive", "Location"]

#: Number of loaded runs that are cached. A run with thousands of tiny entries takes up to 1 MB.
_CACHED_RUNS: Final = 8

#: Where entries are stored: a function that returns the entries in a range of one file, and the start and the stop of
#: the range. The function raises StoreError.
Location: TypeAlias = tuple[Callable[[int, int], Sequence[Entry]], int, int]

_first: Final = attrgetter("first")


class _Run(NamedTuple):
    """The entries with the indexes ``first`` to ``last``. They are the first ones at their location; later ones there
    have been replaced."""

    first: int
    last: int
    location: Location


def _read(location: Location) -> Sequence[Entry]:
    read, start, stop = location
    return read(start, stop)


class Archive:
    """The locations of the entries that a member has written to its disk.

    One thread changes them, and calls ``publish`` afterwards. Any thread may call ``entries``, which sees only
    published changes.
    """

    def __init__(self) -> None:
        self._runs: list[_Run] = []
        self._published: list[_Run] = []
        self._is_open = False
        """Whether the last run ends with the last entry at its location, so that it can be extended."""
        self._read = lru_cache(_CACHED_RUNS)(_read)

    def add(self, first: int, count: int, location: Location) -> None:
        """Note that ``count`` entries from the index ``first`` on are at ``location``, and replace all later ones."""
        runs = self._runs
        if runs and runs[-1].last >= first:
            self._is_open = False
            self._runs = runs = runs[: bisect_left(runs, first, key=_first)]
            if runs and runs[-1].last >= first:
                runs[-1] = runs[-1]._replace(last=first - 1)
        if not count:
            return
        read, start, stop = location
        if runs and self._is_open:
            begins, last, (last_read, last_start, _) = runs[-1]
            if last_read is read and last + 1 == first and start - last_start < PAGE_BYTES:
                runs[-1] = _Run(begins, last + count, (read, last_start, stop))
                return
        runs.append(_Run(first, first + count - 1, location))
        self._is_open = True

    def hold(self, first: int, entries: Sequence[Entry]) -> None:
        """Like ``add``, for entries that are in no file."""
        self.add(first, len(entries), (lambda start, stop: entries, 0, 0))

    def trim(self, base: int) -> None:
        """Forget the runs that end at the index ``base`` or earlier."""
        if self._runs and self._runs[0].last <= base:
            self._runs = [run for run in self._runs if run.last > base]

    def clear(self) -> None:
        self._runs = []

    def publish(self) -> None:
        """Let readers see the changes. ``add`` only appends to the published list, and copies it for other changes."""
        self._published = self._runs

    def holes(self, first: int, last: int) -> Iterator[range]:
        """Yield the ranges of the indexes from ``first`` to ``last`` that have no entries."""
        for run in self._runs:
            if hole := range(first, min(run.first, last + 1)):
                yield hole
            first = max(first, run.last + 1)
        if first <= last:
            yield range(first, last + 1)

    def fill(self, hole: range, term: int) -> None:
        """Put no-op entries into a hole."""
        entries = [Entry(term, b"")] * len(hole)
        run = _Run(hole.start, hole.stop - 1, (lambda start, stop: entries, 0, 0))
        self._runs.insert(bisect_right(self._runs, hole.start, key=_first), run)

    def start_of(self, index: int) -> int:
        """Return the first index of the run that has the entry ``index``, or 0 if there is none."""
        at = bisect_right(self._runs, index, key=_first)
        return self._runs[at - 1].first if at else 0

    def entries(self, first: int, last: int) -> Iterator[Entry]:
        """Yield the entries with the indexes ``first`` to ``last``. Raises StoreError."""
        while first <= last:
            runs = self._published
            at = bisect_right(runs, first, key=_first) - 1
            if at < 0 or (run := runs[at]).last < first:
                raise StoreError(f"entry {first} of an agreed event log has been removed")
            try:
                entries = self._read(run.location)
            except StoreError:
                if runs is self._published:
                    raise
                continue  # the entries were copied to a new file in the meantime
            end = min(last, run.last)
            yield from entries[first - run.first : end - run.first + 1]
            first = end + 1
