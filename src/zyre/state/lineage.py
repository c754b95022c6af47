"""Tells a value that another writer has seen and replaced from one that has lost against a simultaneous write.

A key with several writers has a *line*: for each writer, the time of its last value that another one has replaced.
Lines travel with the writes, so it does not matter which member brings a write, or in which order writes arrive.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from zyre.state.wire import Changes, Item, Lines, Slot, decode_line, encode_line

__all__ = ["Lineage"]

#: Number of writers in a line, at 16 bytes each.
_MOST_WRITERS: Final = 16
#: A line in a message may be longer. One byte counts its writers.
_MOST_SENT_WRITERS: Final = 255
#: Number of lines in a message. More would make a newcomer's copy several times as large as the content.
_MOST_LINES: Final = 10_000
#: In place of a writer: the line may lack values before this time.
_BEGINNING: Final = 0


class Lineage:
    """The lines of one replica."""

    def __init__(self, untraced: int = 0) -> None:
        self.untraced = untraced
        """Items up to this time may have come without their lines: from a store, or from an earlier version."""
        self.unsent: dict[Slot, bytes] = {}
        """The lines of the keys that this node has taken over from another writer since its last message."""
        self._forgotten = 0
        """Time of the latest item that was dropped together with its line."""
        self._lines: dict[Slot, bytes] = {}

    def is_lost(self, slot: Slot, loser: Item, winner: Item, received: bytes) -> bool | None:
        """Whether no other writer has built on ``loser``. None if the line does not reach back that far.
        ``received`` is the line in the present message, which may be longer."""
        line = decode_line(self._lines.get(slot, b""))
        if line.get(loser.life, 0) >= loser.time or decode_line(received).get(loser.life, 0) >= loser.time:
            return False
        is_traced = winner.time > self.untraced and loser.time >= max(line.get(_BEGINNING, 0), self._forgotten)
        return True if is_traced else None

    def note_replaced(self, slot: Slot, item: Item) -> None:
        """Note that this node writes over the item of another writer."""
        self._extend(slot, {item.life: item.time, _BEGINNING: item.time if item.time <= self.untraced else 0})
        self.unsent[slot] = self._lines[slot]

    def begin_at(self, slot: Slot, item: Item) -> None:
        """Note that the values before this item are unknown."""
        self._extend(slot, {_BEGINNING: item.time})

    def forget(self, slot: Slot, time: int) -> None:
        """Drop the line of a key of which the replica keeps nothing. ``time`` is that of its last item."""
        if self._lines.pop(slot, None) or time <= self.untraced:
            self._forgotten = max(self._forgotten, time)

    def add(self, lines: Lines) -> None:
        self.untraced = max(self.untraced, lines.untraced)
        self._forgotten = max(self._forgotten, lines.forgotten)
        for slot, line in lines.of_keys.items():
            if self._lines.setdefault(slot, line) != line:
                self._extend(slot, decode_line(line))

    def for_any(self, changes: Changes, succeeded: Iterable[tuple[Slot, Item]] = ()) -> Lines:
        """Return the lines for an answer, or for writes that are passed on. Beyond their limits, they name the items in
        ``succeeded``, which the receiver would otherwise take for lost."""
        lines = {slot: self._lines[slot] for slot in changes.slots() if slot in self._lines} if self._lines else {}
        times = (item.time for _, items in changes.sections for item in items.values())
        if len(lines) > _MOST_LINES:
            untraced, lines = max(times), {}
        else:
            untraced = self.untraced and max((time for time in times if time <= self.untraced), default=0)
        for slot, item in succeeded:
            line = decode_line(lines.get(slot, b""))
            if line.get(item.life, 0) < item.time and len(line) < _MOST_SENT_WRITERS:
                lines[slot] = encode_line(line | {item.life: item.time})
        return Lines(untraced, self._forgotten, lines)

    def _extend(self, slot: Slot, times: Mapping[int, int]) -> None:
        line = decode_line(self._lines.get(slot, b""))
        for life, time in times.items():
            if time > line.get(life, 0):
                line[life] = time
        if len(line) > _MOST_WRITERS + (_BEGINNING in line):
            beginning = line.pop(_BEGINNING, 0)
            line = {life: line[life] for life in sorted(line, key=line.__getitem__)[-_MOST_WRITERS:]}
            line[_BEGINNING] = max(beginning, min(line.values()))
        self._lines[slot] = encode_line(line)
