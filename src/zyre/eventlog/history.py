"""The records of a log that one member stores in memory. Their number, size and age are limited.

A *stream* contains the records that one node has appended during one run, from its start to its stop. Records arrive
and are stored in *batches*: consecutive records of one stream.

Readers need no lock while another thread adds and removes batches. ``next`` is increased only after a new batch was
stored in ``batches``, and readers skip positions that are missing there.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Mapping
from hashlib import blake2b
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.eventlog.lost_records import Holes
from zyre.eventlog.wire import Batch, Span, StreamKey

__all__ = ["Gap", "History", "Keep", "Stream"]

#: When all records of a stream have expired, we still remember its last number, so that we don't fetch the same records
#: again from other members. This is the maximum number of such empty streams; the oldest is forgotten first.
_MAX_EMPTY_STREAMS: Final = 10_000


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


class Stream:
    """The stored records of one stream: those that one node has appended during one run."""

    __slots__ = ("_batches", "_firsts", "_start", "key", "last", "name", "time", "trimmed", "unseen")

    def __init__(self, key: StreamKey) -> None:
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
        self._firsts: list[int] = []
        self._batches: list[Batch | None] = []
        self._start = 0

    def __bool__(self) -> bool:
        """Whether the stream has any stored records."""
        return self._start < len(self._batches)

    @property
    def span(self) -> Span:
        """The numbers of the first and the last stored record."""
        batch = self._batches[self._start]
        assert batch is not None
        newest = self._batches[-1]
        assert newest is not None
        return Span(self.key, batch.kept, newest.end)

    def add(self, batch: Batch) -> None:
        """Add the next batch."""
        self._firsts.append(batch.first)
        self._batches.append(batch)
        self.name = batch.name
        self.last = batch.end
        self.time = max(self.time, batch.time)

    def insert(self, batch: Batch) -> None:
        """Insert a batch before later batches of the stream, in the order of record numbers. This restores records that
        were lost in a damaged file."""
        index = max(bisect_right(self._firsts, batch.first), self._start)
        self._firsts.insert(index, batch.first)
        self._batches.insert(index, batch)

    def remove_oldest(self) -> None:
        """Remove the oldest batch."""
        batch = self._batches[self._start]
        assert batch is not None
        self.trimmed = batch.end
        self._batches[self._start] = None
        self._start += 1
        # Deleting from the front moves all later items, so we wait until half of the list is unused.
        if self._start * 2 > len(self._batches):
            del self._batches[: self._start], self._firsts[: self._start]
            self._start = 0

    def find(self, number: int) -> Batch | None:
        """Return the batch that contains the record ``number``, or the next batch if this record was removed."""
        index = max(bisect_right(self._firsts, number) - 1, self._start)
        return next((batch for batch in self._batches[index : index + 2] if batch and batch.end >= number), None)

    def following(self, batch: Batch, size: int, count: int, span: float = float("inf")) -> list[Batch]:
        """Return ``batch`` and as many of the next batches as fit into one message of ``size`` bytes and ``count``
        records. A message states one age for all its records, so batches that are more than ``span`` seconds newer than
        ``batch`` are left out."""
        found = [batch]
        index = bisect_right(self._firsts, batch.first)
        size -= len(batch.frame)
        while index < len(self._batches):
            following = self._batches[index]
            assert following is not None
            size -= len(following.frame)
            if (
                size < 0
                or following.end - batch.first >= count
                or following.first != found[-1].end + 1
                or following.frames != batch.frames
                or following.born > batch.born + span
            ):
                break
            found.append(following)
            index += 1
        return found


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
        self.streams: dict[StreamKey, Stream] = {}
        self.batches: dict[int, Batch | Gap] = {}
        """Batches and gaps by their position: they are numbered in the order in which they arrived."""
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
            stream = self.streams[key] = Stream(key)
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

    def skip(self, key: StreamKey, last: int) -> None:
        """Add a ``Gap``: the records of a stream up to number ``last`` are missing, because no member has them any
        more."""
        stream = self.stream(key)
        if stream.last == stream.unseen:
            stream.unseen = last
        self._add_gap(key, last)

    def _add_gap(self, key: StreamKey, last: int) -> None:
        self.stream(key).last = last
        self.batches[self.next] = Gap(key, last)
        self.next += 1

    def lose(self, key: StreamKey, last: int) -> None:
        """Add a ``Gap`` for the records of a stream up to ``last``, which were lost in a damaged file. Unlike after
        ``skip``, ``fill`` can add these records later."""
        self.holes.note(key, self.stream(key).last + 1, last, self.next)
        self._add_gap(key, last)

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
        return lost

    def trim(self, expiry: float) -> float:
        """Remove the oldest records until the limits for number and size are met, and all batches that were ``born``
        before ``expiry``. Returns the ``born`` of the oldest remaining batch, or NEVER if the history is empty.

        The removal stops at the first record that a named reader has not read.
        """
        self.unread = None
        positions = list(self.positions.values())
        while self.first < self.next:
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

    def _remove_gap(self, gap: Gap) -> None:
        if gap.key in self.streams:
            self.streams[gap.key].trimmed = gap.end
            self._forget(gap.key)
        del self.batches[self.first]
        self.first += 1

    def _remove_oldest(self, batch: Batch, left: int) -> None:
        self.streams[batch.key].remove_oldest()
        self._forget(batch.key)
        del self.batches[self.first]
        self.first += 1
        self.records -= left
        self.size -= len(batch.frame)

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
