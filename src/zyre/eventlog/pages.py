"""The older batches of a stored log, which are only in its files, and are loaded when a reader or a member needs them.

A *page* is a run of batches that follow each other both in the history and in one file. Only a small descriptor of each
page stays in memory. The descriptors are built while the files are checked at the start, so no index is stored.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from functools import lru_cache
from operator import attrgetter
from typing import Final, NamedTuple

from zyre.eventlog.wire import Batch, StreamKey

__all__ = ["PAGE_BYTES", "Loaded", "Page", "Pages", "by_stream"]

#: A page ends when its batches have this many bytes. Larger pages need fewer descriptors, but take longer to load.
PAGE_BYTES: Final = 256 * 1024
#: Number of loaded pages that are cached. A page with thousands of tiny batches takes up to 2 MB.
_CACHED_PAGES: Final = 16

_first: Final = attrgetter("first")


class Page(NamedTuple):
    """The batches at the positions from ``first`` to just before ``end``.

    ``load`` reads them from the range ``start`` to ``stop`` of its source, and raises StoreError if it cannot; see
    ``Batch.where``. ``born`` is that of the first batch.
    """

    first: int
    end: int
    load: Callable[[Page], list[Batch]]
    start: int
    stop: int
    born: float


class Loaded(NamedTuple):
    """The batches of a page, in their order and by stream."""

    batches: list[Batch]
    streams: dict[StreamKey, list[Batch]]


class Pages:
    """The pages of one log, in the order of their positions. Any thread may call ``at`` and ``load``."""

    def __init__(self) -> None:
        self._pages: list[Page] = []
        self._shift = 0.0
        self.load = lru_cache(_CACHED_PAGES)(self._load)

    def __bool__(self) -> bool:
        return bool(self._pages)

    def _load(self, page: Page) -> Loaded:
        batches = page.load(page._replace(born=page.born + self._shift))
        return Loaded(batches, by_stream(batches))

    def add(self, page: Page) -> Page:
        """Add the newest page, and return the descriptor by which it is known from now on."""
        self._pages.append(page._replace(born=page.born - self._shift))
        return self._pages[-1]

    def at(self, place: int) -> Page | None:
        """Return the page that has the batch at a position, if any."""
        pages = self._pages
        index = bisect_right(pages, place, key=_first) - 1
        return pages[index] if index >= 0 and place < pages[index].end else None

    def remove_oldest(self) -> None:
        self._pages = self._pages[1:]  # a copy, because another thread may be searching the list

    def shift(self, seconds: float) -> None:
        """Add ``seconds`` to the ``born`` of all present pages."""
        self._shift += seconds
        self.load.cache_clear()


def by_stream(batches: list[Batch]) -> dict[StreamKey, list[Batch]]:
    streams: dict[StreamKey, list[Batch]] = {}
    for batch in batches:
        streams.setdefault(batch.key, []).append(batch)
    return streams
