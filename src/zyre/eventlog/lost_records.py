"""Tracks the records that were lost in a damaged file, so that they can be fetched again from other members."""

from __future__ import annotations

from typing import Final, NamedTuple

from zyre.eventlog.wire import MAX_RECORDS, Batch, StreamKey, joined, part_of

__all__ = ["Holes"]

#: Maximum number of streams for which lost records are tracked. Further losses are not repaired.
_MAX_DAMAGED_STREAMS: Final = 10_000


class _Hole(NamedTuple):
    """A range of lost records in one stream. The records ``next`` to ``last`` are still missing, and ``parts`` has the
    earlier ones that were already fetched. ``place`` is the position of the range's ``Gap`` in the history."""

    place: int
    next: int
    last: int
    parts: tuple[Batch, ...] = ()


class Holes:
    """The lost records of one log."""

    def __init__(self) -> None:
        self._holes: dict[StreamKey, list[_Hole]] = {}

    def note(self, key: StreamKey, first: int, last: int, place: int) -> None:
        """Note that the records ``first`` to ``last`` of a stream are lost. The repaired range must fit into one batch,
        so a longer range is ignored."""
        if last - first < MAX_RECORDS and len(self._holes) < _MAX_DAMAGED_STREAMS:
            self._holes.setdefault(key, []).append(_Hole(place, first, last))

    def first(self, key: StreamKey) -> int | None:
        """Return the number of the first lost record of a stream, or None if there is none."""
        holes = self._holes.get(key)
        return holes[0].next if holes else None

    def fill(self, batch: Batch) -> tuple[int, Batch] | None:
        """Copy the records that the stream's first hole needs from ``batch``. If that completes the hole, return the
        position of its ``Gap`` and all its records; otherwise None."""
        holes = self._holes.get(batch.key)
        if not holes or not batch.first <= holes[0].next <= batch.end:
            return None
        place, number, last, parts = holes[0]
        part = part_of(batch, number, min(last, batch.end))
        if parts and not parts[0].is_like(part):
            self._drop(batch.key)
            return None
        if part.end < last:
            holes[0] = _Hole(place, part.end + 1, last, (*parts, part))
            return None
        self._drop(batch.key)
        return place, joined((*parts, part)) if parts else part

    def _drop(self, key: StreamKey) -> None:
        del self._holes[key][0]
        if not self._holes[key]:
            del self._holes[key]

    def __bool__(self) -> bool:
        return bool(self._holes)
