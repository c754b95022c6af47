"""Remembers lost values, for the cases that ``Lineage`` cannot judge, such as a winner that comes from a store.

Their writer may fetch the winner from a member that already has both writes. ``Head.seen`` then hides the conflict. So
the member at which the two meet notes the loser, and adds a *report* of it to its messages and to its store.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.state.wire import Changes, Item, Slot, Writer, decode_changes, encode_body

__all__ = ["Conflicts", "Loser"]

#: Number of the latest losers that are remembered, at some 300 bytes each.
_MOST_LOSERS: Final = 10_000


class Loser(NamedTuple):
    """A write that another one has replaced without knowing it."""

    slot: Slot
    time: int
    life: int


class Conflicts:
    """The losers that one replica knows of."""

    def __init__(self) -> None:
        self.unsaved: list[Loser] = []
        """New losers for the file. ``Content`` takes them from this list."""
        self._times: OrderedDict[tuple[Slot, int], int] = OrderedDict()
        """For each key and writer, the time of its last write that has lost."""
        self._forgotten = 0
        """Time of the latest loser that this replica, or a member that reported to it, has forgotten."""

    def __iter__(self) -> Iterator[Loser]:
        return (Loser(slot, time, life) for (slot, life), time in self._times.items())

    def may_have_lost(self, slot: Slot, item: Item) -> bool:
        """Whether the item is a loser, or as old as a forgotten one. A needless notice is better than a silent loss."""
        return item.time <= self._forgotten or item.time == self._times.get((slot, item.life))

    def note(self, loser: Loser) -> None:
        slot, time, life = loser
        if time <= self._times.get((slot, life), self._forgotten):
            return
        self._times[slot, life] = time
        self._times.move_to_end((slot, life))
        self.unsaved.append(loser)
        if len(self._times) > _MOST_LOSERS:
            self._forgotten = max(self._forgotten, self._times.popitem(last=False)[1])

    def read(self, report: bytes) -> list[Loser]:
        """Note the losers in a report, and return them."""
        if not report:
            return []
        try:
            forgotten, _, sections, _ = decode_changes(report)
        except DecodeError:  # like any other extra frame
            return []
        self._forgotten = max(self._forgotten, forgotten)
        losers = [Loser((name, key), item.time, item.life) for name, items in sections for key, item in items.items()]
        for loser in losers:
            self.note(loser)
        return losers

    def report(self, losers: Iterable[Loser]) -> bytes:
        """Encode losers for ``read``. The result is empty if there is nothing to tell."""
        sections: dict[tuple[str, int], dict[str, Item]] = {}
        for (name, key), time, life in sorted(losers):  # the last write of each writer remains
            sections.setdefault((name, life), {})[key] = Item(time, life, None)
        if not (sections or self._forgotten):
            return b""
        writers = [Writer(life, 0, 0, "") for life in sorted({life for _, life in sections})]
        return encode_body(Changes(self._forgotten, writers, [(name, items) for (name, _), items in sections.items()]))
