"""Reorder buffers that sort the records of all writers by time. They hold a record back while an earlier one may still
be in flight."""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Iterable
from typing import Final, TypeAlias

from zyre.eventlog.records import Missed, Record
from zyre.eventlog.wire import StreamKey

__all__ = ["MAX_CLOCK_SKEW", "REORDER_DELAY", "CausalOrder", "TimeOrder"]

#: Seconds for which a record is held back. This is longer than a message takes in a local network.
REORDER_DELAY: Final = 0.05
#: If a record's timestamp is this many seconds ahead of our clock, we assume that one of the clocks is or was wrong.
MAX_CLOCK_SKEW: Final = 60.0

Entry: TypeAlias = Record | Missed
#: The sort key of a record: its time, its stream and its number. All members compute the same key.
_Rank: TypeAlias = tuple[float, StreamKey, int]


class CausalOrder:
    """Returns each record after all records that its writer had when it appended it.

    Timestamps come from a hybrid logical clock, so sorting by them puts a cause before its reaction. Unlike
    ``TimeOrder``, this buffer delays a record only while earlier records are known to be missing.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[float, int, Entry]] = []
        self._added = 0
        self._times: dict[StreamKey, float] = {}

    def __bool__(self) -> bool:
        """Whether any records are held back."""
        return bool(self._waiting)

    def add(self, entries: Iterable[Entry]) -> None:
        """Add records that have arrived. Records of one stream keep their order, even if their times are wrong."""
        for entry in entries:
            key = entry.writer, entry.life
            time = self._times[key] = max(self._times.get(key, 0.0), entry.time if isinstance(entry, Record) else 0.0)
            self._added += 1
            heapq.heappush(self._waiting, (time, self._added, entry))

    def sort(self, entries: list[Entry], horizon: float) -> list[Entry]:
        """Add records, and return those with times up to ``horizon``."""
        if not self._waiting:
            # Records that are in order already need not go through the heap.
            times = [entry.time for entry in entries if isinstance(entry, Record)]
            if times and len(times) == len(entries) and times[-1] <= horizon and times == sorted(times):
                return entries
        self.add(entries)
        return self.release(horizon)

    def release(self, horizon: float) -> list[Entry]:
        """Return the records with times up to ``horizon``."""
        released: list[Entry] = []
        while self._waiting and self._waiting[0][0] <= horizon:
            released.append(heapq.heappop(self._waiting)[2])
        if not self._waiting:
            self._times.clear()
        return released


class TimeOrder:
    """Holds records back, and returns them in the order of their times."""

    def __init__(self) -> None:
        self._waiting: list[tuple[_Rank, Entry]] = []
        self._due: deque[tuple[float, _Rank]] = deque()
        """For each call of ``add``: the time at which its records are released, and their highest sort key."""
        self._released: _Rank | None = None
        """The sort key up to which records were released. A record that arrives with a lower key is late."""
        self._times: dict[StreamKey, float] = {}

    @property
    def next_at(self) -> float:
        """The time at which ``release`` returns the next records."""
        return self._due[0][0] if self._due else float("inf")

    def add(self, entries: Iterable[Entry], now: float) -> None:
        """Add records that have just arrived. Records of one stream keep their order, even if their times are wrong."""
        rank: _Rank | None = None
        for entry in entries:
            key = entry.writer, entry.life
            time = self._times[key] = max(self._times.get(key, 0.0), entry.time if isinstance(entry, Record) else 0.0)
            own = time, key, entry.number
            if isinstance(entry, Record) and self._released is not None and own < self._released:
                entry = entry._replace(late=True)
            heapq.heappush(self._waiting, (own, entry))
            if rank is None or own > rank:
                rank = own
        if rank is not None:
            self._due.append((now + REORDER_DELAY, rank))

    def settle(self, time: float, now: float) -> None:
        """Let the next ``release`` return the records from before ``time`` at once, without holding them back. Records
        with a timestamp far in the future are released too, because it comes from a wrong clock."""
        old = [rank for rank, _ in self._waiting if not time <= rank[0] < time + MAX_CLOCK_SKEW]
        if old:
            self._due.appendleft((now, max(old)))

    def release_before(self, time: float) -> list[Entry]:
        """Return the records from before ``time`` at once. This is for a backlog that is added in the order of time."""
        released: list[Entry] = []
        while self._waiting and self._waiting[0][0][0] < time:
            rank, entry = heapq.heappop(self._waiting)
            released.append(entry)
            if self._released is None or rank > self._released:
                self._released = rank
        while self._due and self._due[0][1][0] < time:
            self._due.popleft()
        return released

    def release(self, now: float) -> list[Entry]:
        """Return the records that were held back long enough, and all records with earlier times."""
        upto = self._released
        while self._due and self._due[0][0] <= now:
            rank = self._due.popleft()[1]
            upto = rank if upto is None else max(upto, rank)
        released: list[Entry] = []
        while upto is not None and self._waiting and self._waiting[0][0] <= upto:
            released.append(heapq.heappop(self._waiting)[1])
        self._released = upto
        return released
