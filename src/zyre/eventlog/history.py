"""The records of a log that one member stores. Their number, size and age can be limited.

A *stream* contains the records that one node has appended during one run, from its start to its stop. Records arrive
and are stored in *batches*: consecutive records of one stream.

A log without a store has all its batches in memory. A stored log has only the newest ones there, its *tail*, and loads
the others from its files; see zyre.eventlog.pages.

Readers need no lock for ``get`` while another thread adds and removes batches. ``next`` is increased only after a new
batch was stored in ``batches``, and readers skip positions that are missing.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from hashlib import blake2b
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import StoreError
from zyre.eventlog.lost_records import Holes
from zyre.eventlog.pages import PAGE_BYTES, Page, Pages, by_stream
from zyre.eventlog.stream import Stream
from zyre.eventlog.wire import Batch, Span, StreamKey

__all__ = ["NO_LIMIT", "Gap", "History", "Keep"]

#: When all records of a stream have expired, we still remember its last number, so that we don't fetch the same records
#: again from other members. This is the maximum number of such empty streams; the oldest is forgotten first.
_MAX_EMPTY_STREAMS: Final = 10_000
#: Bytes of memory for the tail of a stored log. Readers and members that keep up are served from it.
_TAIL_BYTES: Final = 16 * 1024 * 1024
#: While the disk cannot be written, the tail grows. At this many bytes, the log takes no more records.
_MAX_TAIL_BYTES: Final = 48 * 1024 * 1024
#: Bytes of memory that a batch takes beside its frame.
_BATCH_OVERHEAD: Final = 500
#: In a log without a limit of records, a writer waits if this many of its records are not replicated yet.
_DEFAULT_WINDOW: Final = 25_000
#: Stands for "unlimited" records or bytes. ``sys.maxsize`` would not do: on a 32-bit system, a stored log can be
#: larger.
NO_LIMIT: Final = (1 << 63) - 1


class Keep(NamedTuple):
    """Limits for the records that a node stores of a log: their number, their size in bytes and their age in
    seconds.

    A computer's date can be wrong by years after a boot, so the date does not decide when a record expires. Instead, a
    record ages while a member that stores it is running. The time between two runs of a program counts only if the
    computer stayed on, and only up to half of the age limit. A record can therefore be kept for longer than the limit,
    but a wrong clock never removes it. After a restart, its age is exact to a minute, or a hundredth of the limit if
    that is less.
    """

    records: int
    size: int
    age: float


class Gap(NamedTuple):
    """Marks missing records of a stream, up to number ``end``. This node never got them, because all members had
    already removed them."""

    key: StreamKey
    end: int


class History:
    """All stored records of one log."""

    def __init__(self, own: StreamKey, keep: int, size: int) -> None:
        self._own = own
        self.keep = keep
        self.max_bytes = size
        self.window = _DEFAULT_WINDOW if keep >= NO_LIMIT else keep // 4
        """By how many records a writer may be ahead of the members that replicate them."""
        self.streams: dict[StreamKey, Stream] = {}
        self.batches: dict[int, Batch | Gap] = {}
        """The gaps, and the batches that are in memory, by their position: they are numbered in the order in which they
        arrived."""
        self.pages = Pages()
        self.paged = 0
        """Position at which the tail begins."""
        self.stored = 0
        """The batches before this position are safely in the files, and so may leave the memory."""
        self.page_seconds = NEVER
        """Largest difference of ``born`` within a page."""
        self.has_failed: Callable[[], bool] = lambda: False
        """Returns whether the files cannot be written at present."""
        self.on_removed: Callable[[Batch], object] | None = None
        self._tail_bytes = 0
        self.first = 0
        """Position of the oldest batch."""
        self.next = 0
        """Position of the next batch that will arrive."""
        self.records = 0
        self.size = 0
        self.holes = Holes()
        self.positions: Mapping[str, Mapping[StreamKey, int]] = {}
        """How far each named reader has read. Later records are not removed, whatever the limits say."""
        self.unread: tuple[StreamKey, int] | None = None
        """If the log is over its limit of records or bytes because a named reader has not read its oldest record: the
        stream and the number of that record."""
        self._empty: dict[StreamKey, None] = {}
        self._hashes: dict[StreamKey, int] = {}
        self._changed: set[StreamKey] = set()
        self._digest = 0

    def stream(self, key: StreamKey) -> Stream:
        """Return a stream. If it is new, create it first."""
        stream = self.streams.get(key)
        if stream is None:
            stream = self.streams[key] = Stream(key, self.pages.load)
        return stream

    def add(self, batch: Batch) -> None:
        """Add the next records of a stream. The caller has checked their numbers."""
        self.stream(batch.key).add(batch)
        self._empty.pop(batch.key, None)
        self._changed.add(batch.key)
        self.batches[self.next] = batch
        self.next += 1
        self.records += batch.end - batch.first + 1
        self.size += len(batch.frame)
        self._tail_bytes += len(batch.frame) + _BATCH_OVERHEAD
        while self._tail_bytes > _TAIL_BYTES and self.paged < self.stored:
            self._page_out()

    def get(self, place: int) -> Batch | Gap | None:
        """Return the batch or gap at a position, or None if it was removed. Raises StoreError."""
        if (batch := self.batches.get(place)) is not None:
            return batch
        if (page := self.pages.at(place)) is None:
            return self.batches.get(place)  # another thread may just have paged it in
        try:
            return self.pages.load(page).batches[place - page.first]
        except StoreError:
            if place < self.first:  # its file was deleted in the meantime
                return None
            raise

    @property
    def is_full(self) -> bool:
        """Whether no more records may be added, because too many wait for a disk that cannot be written."""
        return self._tail_bytes > _MAX_TAIL_BYTES and self.has_failed()

    def _page_out(self) -> None:
        """Replace the oldest batches of the tail by a page. A gap, or a batch that the files don't have in this form,
        stays in memory."""
        first = self.paged
        oldest = self.batches[first]
        if isinstance(oldest, Gap) or oldest.where[0] is None or oldest.kept > oldest.first:
            self._tail_bytes -= 0 if isinstance(oldest, Gap) else len(oldest.frame) + _BATCH_OVERHEAD
            self.paged += 1
            return
        load, start, stop = oldest.where
        batches, size, latest = [oldest], len(oldest.frame), oldest.born + self.page_seconds
        for place in range(first + 1, self.stored):
            batch = self.batches[place]
            if size >= PAGE_BYTES or isinstance(batch, Gap):
                break
            source, begins, ends = batch.where
            if source is not load or begins != stop or batch.born > latest:
                break
            batches.append(batch)
            size, stop = size + len(batch.frame), ends
        page = self.pages.add(Page(first, first + len(batches), load, start, stop, oldest.born))
        for key, own in by_stream(batches).items():
            self.streams[key].page_out(page, own)
        self.paged = page.end
        self._tail_bytes -= size + len(batches) * _BATCH_OVERHEAD
        for place in range(first, page.end):
            del self.batches[place]

    def _page_in(self) -> None:
        """Replace the oldest page by its batches, so that they can be removed one by one. Raises StoreError."""
        page = self.pages.at(self.first)
        assert page is not None
        loaded = self.pages.load(page)
        self.batches.update(enumerate(loaded.batches, page.first))
        for key, own in loaded.streams.items():
            self.streams[key].page_in(own)
        self.pages.remove_oldest()

    def first_unread_page(self, last: Callable[[StreamKey], int]) -> int:
        """Return a position before which no page has records after the number ``last(key)`` of their stream."""
        pages = (stream.first_page_after(last(key)) for key, stream in self.streams.items()) if self.pages else ()
        return min((page.first for page in pages if page is not None), default=self.paged)

    def shift(self, seconds: float) -> None:
        """Add ``seconds`` to the ``born`` of all batches."""
        self.pages.shift(seconds)
        for batch in self.batches.values():
            if isinstance(batch, Batch):
                batch.born += seconds

    def skip(self, key: StreamKey, last: int) -> None:
        """Add a ``Gap``: the records of a stream up to number ``last`` are missing, because no member has them any
        more."""
        stream = self.stream(key)
        if stream.last == stream.unseen:
            stream.unseen = last
        self.add_gap(key, last)

    def add_gap(self, key: StreamKey, last: int) -> None:
        """Like ``skip``, but readers report the gap even if it is at the start of its stream."""
        self.stream(key).last = last
        self.batches[self.next] = Gap(key, last)
        self.next += 1

    def lose(self, key: StreamKey, last: int) -> None:
        """Add a ``Gap`` for the records of a stream up to ``last``, which were lost in a damaged file. Unlike after
        ``skip``, ``fill`` can add these records later."""
        self.holes.note(key, self.stream(key).last + 1, last, self.next)
        self.add_gap(key, last)

    def fill(self, batch: Batch) -> Batch | None:
        """Restore records that were lost in a damaged file, from a batch that another member has sent.

        Once all records of a hole have arrived, they replace its ``Gap``, so that new readers get them in order.
        Returns the restored records, or None if no hole is complete yet.
        """
        found = self.holes.fill(batch)
        if found is None or not isinstance(self.batches.get(found[0]), Gap):
            return None
        place, lost = found
        self.stream(lost.key).insert(lost)
        self.batches[place] = lost
        self.records += lost.end - lost.first + 1
        self.size += len(lost.frame)
        if place >= self.paged:
            self._tail_bytes += len(lost.frame) + _BATCH_OVERHEAD
        return lost

    def trim(self, expiry: float) -> float:
        """Remove the oldest records until the limits for number and size are met, and all batches that were ``born``
        before ``expiry``. Returns the ``born`` of the oldest remaining batch, or NEVER if the history is empty.

        The removal stops at the first record that a named reader has not read.
        """
        self.unread = None
        positions = list(self.positions.values())
        while self.first < self.next:
            if self.first not in self.batches:
                try:
                    self._page_in()
                except StoreError:  # readers report it
                    return NEVER
            batch = self.batches[self.first]
            if isinstance(batch, Gap):
                self._remove_gap(batch)
                continue
            left = batch.end - batch.kept + 1
            excess = self.records - self.keep
            is_due = excess >= left or self.size > self.max_bytes or batch.born < expiry
            read = left
            if positions:
                read = min(position.get(batch.key, 0) for position in positions) - batch.kept + 1
            if not is_due or read < left:
                if (count := min(excess, read)) > 0:
                    batch.kept += count
                    self.streams[batch.key].trimmed = batch.kept - 1
                    self.records -= count
                if self.records > self.keep or self.size > self.max_bytes:
                    self.unread = batch.key, max(batch.kept, batch.end - left + 1 + read)
                return batch.born
            self._remove_oldest(batch, left)
        return NEVER

    def remove_before(self, place: int) -> None:
        """Remove the batches and gaps before a position, whatever the limits say. Raises StoreError."""
        while self.first < place:
            if self.first not in self.batches:
                self._page_in()
            batch = self.batches[self.first]
            if isinstance(batch, Gap):
                self._remove_gap(batch)
            else:
                self._remove_oldest(batch, batch.end - batch.kept + 1)

    def _remove_gap(self, gap: Gap) -> None:
        if gap.key in self.streams:
            self.streams[gap.key].trimmed = gap.end
            self._forget(gap.key)
        del self.batches[self.first]
        self.first += 1
        self.paged = max(self.paged, self.first)

    def _remove_oldest(self, batch: Batch, left: int) -> None:
        self.streams[batch.key].remove_oldest()
        self._forget(batch.key)
        del self.batches[self.first]
        self.first += 1
        self.records -= left
        self.size -= len(batch.frame)
        if self.paged < self.first:
            self.paged = self.first
            self._tail_bytes -= len(batch.frame) + _BATCH_OVERHEAD
        if self.on_removed is not None:
            self.on_removed(batch)

    def _forget(self, key: StreamKey) -> None:
        """Called after records of a stream were removed.

        An empty stream is remembered, so that its records are not fetched again, but only ``_MAX_EMPTY_STREAMS`` of
        them are. If this stream has become one too many, forget the oldest.
        """
        if self.streams[key]:
            return
        self._changed.add(key)
        if key != self._own:
            self._empty[key] = None
        if len(self._empty) > _MAX_EMPTY_STREAMS:
            forgotten = next(iter(self._empty))
            del self._empty[forgotten], self.streams[forgotten]
            self._changed.discard(forgotten)
            self._digest -= self._hashes.pop(forgotten, 0)

    def spans(self) -> list[Span]:
        """Return the numbers of the first and the last stored record of each stream."""
        return [stream.span for stream in self.streams.values() if stream]

    def digest(self) -> int:
        """Return a hash of all streams that have records, and of the numbers of their last records. Members compare
        these hashes to find out whether they have the same records."""
        for key in self._changed:
            self._digest -= self._hashes.pop(key, 0)
            stream = self.streams.get(key)
            if stream:
                name = b"%s %d %d" % (key[0].octets, key[1], stream.last)
                self._hashes[key] = value = int.from_bytes(blake2b(name, digest_size=8).digest(), "big")
                self._digest += value
        self._changed.clear()
        return self._digest & 0xFFFFFFFFFFFFFFFF
