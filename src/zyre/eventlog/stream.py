"""Finds the records of one stream by their numbers, in memory and in the pages of a stored log."""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from operator import attrgetter
from typing import Final

from zyre.eventlog.pages import Loaded, Page
from zyre.eventlog.wire import Batch, Span, StreamKey

__all__ = ["Stream"]

_first: Final = attrgetter("first")
_end: Final = attrgetter("end")


class Stream:
    """The stored records of one stream: those that one node has appended during one run.

    The methods that return batches raise StoreError if ``load`` does.
    """

    __slots__ = (
        "_batches",
        "_end",
        "_firsts",
        "_load",
        "_page_firsts",
        "_pages",
        "_start",
        "key",
        "last",
        "name",
        "time",
        "trimmed",
        "unseen",
    )

    def __init__(self, key: StreamKey, load: Callable[[Page], Loaded]) -> None:
        self.key = key
        self.name = key[0].short
        self.last = 0
        """Number of the last record that has arrived, or that was skipped because no member has it any more."""
        self.trimmed = 0
        """Number of the last record that was removed."""
        self.time = 0
        """The highest timestamp of the records that have arrived, in microseconds since 1970."""
        self.unseen = 0
        """The records up to this number were already gone when this node first heard of the stream."""
        self._end = 0
        """Number of the last stored record."""
        self._firsts: list[int] = []
        self._batches: list[Batch | None] = []
        """The batches that are in memory, from the index ``_start`` on. Pages can lie between them."""
        self._start = 0
        self._load = load
        self._pages: list[Page] = []
        self._page_firsts = array("q")
        """For each of ``_pages``, the number of this stream's first record in it."""

    def __bool__(self) -> bool:
        """Whether the stream has any stored records."""
        return self._start < len(self._batches) or bool(self._pages)

    @property
    def span(self) -> Span:
        """The numbers of the first and the last stored record."""
        first = self._page_firsts[0] if self._pages else self._end
        if self._start < len(self._batches) and (batch := self._batches[self._start]):
            first = min(first, batch.kept)
        return Span(self.key, first, self._end)

    # -- adding and removing -----------------------------------------------------------------------------------------

    def add(self, batch: Batch) -> None:
        """Add the next batch."""
        self._firsts.append(batch.first)
        self._batches.append(batch)
        self.name = batch.name
        self.last = self._end = batch.end
        if batch.time > self.time:
            self.time = batch.time

    def insert(self, batch: Batch) -> None:
        """Insert a batch before later batches of the stream, in the order of record numbers. This restores records that
        were lost in a damaged file."""
        index = max(bisect_right(self._firsts, batch.first), self._start)
        self._firsts.insert(index, batch.first)
        self._batches.insert(index, batch)
        self._end = max(self._end, batch.end)

    def remove_oldest(self) -> None:
        """Remove the oldest batch, which must be in memory."""
        batch = self._batches[self._start]
        assert batch is not None
        self.trimmed = batch.end
        self._batches[self._start] = None
        self._start += 1
        # Deleting from the front moves all later items, so we wait until half of the list is unused.
        if self._start * 2 > len(self._batches):
            del self._batches[: self._start], self._firsts[: self._start]
            self._start = 0

    def page_out(self, page: Page, batches: list[Batch]) -> None:
        """Drop consecutive batches from memory, because ``page`` has them."""
        index = bisect_left(self._firsts, batches[0].first, self._start)
        del self._batches[index : index + len(batches)], self._firsts[index : index + len(batches)]
        self._pages.append(page)
        self._page_firsts.append(batches[0].first)

    def page_in(self, batches: list[Batch]) -> None:
        """Replace the oldest page by its batches. They must be the oldest ones of the stream."""
        self._batches[: self._start] = batches
        self._firsts[: self._start] = map(_first, batches)
        self._start = 0
        del self._pages[0], self._page_firsts[0]

    # -- finding -----------------------------------------------------------------------------------------------------

    def batches_from(self, number: int, count: int) -> list[Batch]:
        """Return the batch that contains the record ``number``, or the next batch if this record was removed, and some
        later batches: at most ``count`` in total. Records can be missing between them."""
        index = max(bisect_right(self._firsts, number) - 1, self._start)
        if index < len(self._batches) and (batch := self._batches[index]) and batch.end < number:
            index += 1
        found: list[Batch] = self._batches[index : index + count]  # type: ignore[assignment]
        if not self._pages or number > self._end or (found and found[0].first <= number):
            return found
        index = max(bisect_right(self._page_firsts, number) - 1, 0)
        for page, first in zip(self._pages[index : index + 2], self._page_firsts[index : index + 2], strict=True):
            if found and found[0].first < first:
                break
            batches = self._load(page).streams[self.key]
            if (at := bisect_left(batches, number, key=_end)) < len(batches):
                return batches[at : at + count]
        return found

    def find(self, number: int) -> Batch | None:
        """Return the batch that contains the record ``number``, or the next batch if this record was removed."""
        found = self.batches_from(number, 1)
        return found[0] if found else None

    def find_back(self, number: int) -> Batch | None:
        """Return the batch with the last stored record up to ``number``."""
        index = bisect_right(self._firsts, number) - 1
        found = self._batches[index] if index >= self._start else None
        index = bisect_right(self._page_firsts, number) - 1
        if index >= 0 and (found is None or found.first < self._page_firsts[index]):
            batches = self._load(self._pages[index]).streams[self.key]
            found = batches[bisect_right(batches, number, key=_first) - 1]
        return found if found is not None and found.kept <= number else None

    def following(self, batch: Batch, size: int, count: int, span: float = float("inf")) -> list[Batch]:
        """Return ``batch`` and as many of the next batches as fit into one message of ``size`` bytes and ``count``
        records. A message states one age for all its records, so batches that are more than ``span`` seconds newer than
        ``batch`` are left out."""
        found = [batch]
        size -= len(batch.frame)
        for following in self.batches_from(batch.first, count)[1:]:
            size -= len(following.frame)
            if (
                size < 0
                or following.end - batch.first >= count
                or following.first != found[-1].end + 1
                or not following.is_like(batch)
                or following.born > batch.born + span
            ):
                break
            found.append(following)
        return found

    def first_page_after(self, number: int) -> Page | None:
        """Return the first page that may have records after ``number``, without loading it."""
        if not self._pages or number >= self._end:
            return None
        index = bisect_right(self._page_firsts, number + 1) - 1
        in_memory = bisect_right(self._firsts, number + 1) - 1
        if index >= 0 and in_memory >= self._start and self._firsts[in_memory] > self._page_firsts[index]:
            index += 1
        return self._pages[max(index, 0)] if index < len(self._pages) else None

    def last_before(self, time: int) -> int:
        """Return a number up to which all records are from before ``time``, and no later page is wholly before it."""
        if not self._pages:
            return 0
        if self.time < time:
            return self.last
        # The times of a stream rise with its numbers.
        index = bisect_left(self._pages, time, key=lambda page: self._load(page).streams[self.key][0].time)
        return self._page_firsts[index - 1] - 1 if index else 0
