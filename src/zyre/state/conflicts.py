"""Remembers lost values, for the cases that ``Lineage`` cannot judge, such as a winner that comes from a store.

Their writer may fetch the winner from a member that already has both writes. ``Head.seen`` then hides the conflict. So
the member at which the two meet notes the loser, and adds a *report* of it to its messages.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Mapping
from typing import Final

from zyre.errors import DecodeError
from zyre.state.replica import COUNTER, Replica, Slot
from zyre.state.wire import Changes, Item, Writer, decode_changes, encode_body

__all__ = ["Conflicts"]

#: Number of the latest losers that are remembered, at some 300 bytes each.
_MOST_LOSERS: Final = 10_000


class Conflicts:
    """The losers that one replica knows of."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._losers: OrderedDict[tuple[Slot, int], int] = OrderedDict()
        """For each key and writer, the time of its last write that has lost."""

    def note(self, slot: Slot, loser: Item) -> None:
        self._losers[slot, loser.life] = max(loser.time, self._losers.pop((slot, loser.life), 0))
        if len(self._losers) > _MOST_LOSERS:
            self._losers.popitem(last=False)

    def report_for(self, known: Mapping[int, int], answer: Changes) -> bytes:
        """Return the report for a member that has the writes in ``known``, and gets this answer. It also names the
        writers of which that member has more: their values lose against those of the answer."""
        own, sent = self._replica.known, dict(answer.sections)
        losers = (
            ((name, key), Item(time, life, None))
            for ((name, key), life), time in self._losers.items()
            if life in own and (time > known.get(life, 0) or key in sent.get(name, ()))
        )
        has_values = not all(name.startswith(COUNTER) for name in sent)  # each part of a counter has only one writer
        ahead = [life for life, upto in known.items() if upto > own.get(life, 0)] if has_values else []
        return self.report_of(losers, ahead)

    def report_of(self, losers: Iterable[tuple[Slot, Item]], further_lives: Iterable[int] = ()) -> bytes:
        own = self._replica.known
        sections: dict[tuple[str, int], dict[str, Item]] = {}
        for (name, key), (time, life, _) in losers:
            sections.setdefault((name, life), {})[key] = Item(time, life, None)
        lives = {life for _, life in sections}.union(further_lives)
        if not lives:
            return b""
        writers = [Writer(life, 0, own.get(life, 0), "") for life in sorted(lives)]
        return encode_body(Changes(0, writers, [(name, items) for (name, _), items in sections.items()]))

    def read(self, frame: bytes, changes: Changes) -> set[Slot]:
        """Take the report of a message, before that is merged. Return the keys at which its writes did not know the
        value of this replica."""
        try:
            report = decode_changes(frame)
        except DecodeError:  # like any other extra frame
            return set()
        for name, items in report.sections:
            for key, loser in items.items():
                self.note((name, key), loser)
        known = {writer.life: writer.upto for writer in report.writers}
        return {
            slot
            for slot in changes.slots()
            if (item := self._replica.get(slot)) is not None
            and (item.time > known.get(item.life, item.time) or item.time == self._losers.get((slot, item.life)))
        }
