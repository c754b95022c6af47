"""Remembers the values that have lost against a simultaneous write, so that their writers get ``change.lost``.

After a partition, a writer may fetch the winning value from a member that already has both writes. ``Head.seen`` then
hides the conflict. So each member notes the losers that it meets, and adds a *report* of them to its answers.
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
        self.replaced: dict[Slot, int] = {}
        """The times of other writers' values that unsent writes of this node have replaced."""

    def before_write(self, slots: Iterable[Slot]) -> None:
        for slot in slots:
            if (item := self._replica.last_write(slot)) is not None and item.life != self._replica.life:
                self.replaced[slot] = item.time

    def bases_in(self, changes: Changes) -> list[tuple[int, int]]:
        """Return the times of the values that this node's writes have replaced, each after the position of its item."""
        if not (replaced := self.replaced):
            return []
        return [(place, replaced[slot]) for place, slot in enumerate(changes.slots()) if slot in replaced]

    def skips_successor(self, seen: Mapping[Slot, int]) -> bool:
        """Whether a write has overtaken the one that replaces a value of this node. That may hide a conflict."""
        replica = self._replica
        return any(
            (item := replica.get(slot)) is not None and item.life == replica.life and item.time < time
            for slot, time in seen.items()
        )

    def note_merged(self, seen: Mapping[Slot, int], *, is_whole: bool) -> None:
        """Note the losers of the last merge. ``seen`` has the times of the values that the winners knew. With
        ``is_whole``, they knew none for the other keys."""
        for slot, item, was_current in self._replica.beaten:
            if not was_current or seen.get(slot, 0 if is_whole else item.time) < item.time:
                self._note(slot, item)
        self._replica.beaten.clear()

    def report(self, known: Mapping[int, int], answer: Changes) -> bytes:
        """Return the report for a member that has the writes in ``known``, and gets this answer. It also names the
        writers of which that member has more: their values lose against those of the answer."""
        own, sent = self._replica.known, dict(answer.sections)
        sections: dict[tuple[str, int], dict[str, Item]] = {}
        for ((name, key), life), time in self._losers.items():
            if life in own and (time > known.get(life, 0) or key in sent.get(name, ())):
                sections.setdefault((name, life), {})[key] = Item(time, life, None)
        lives = {life for _, life in sections}
        if not all(name.startswith(COUNTER) for name in sent):  # each part of a counter has only one writer
            lives.update(life for life, upto in known.items() if upto > own.get(life, 0))
        if not lives:
            return b""
        writers = [Writer(life, 0, own.get(life, 0), "") for life in sorted(lives)]
        return encode_body(Changes(0, writers, [(name, items) for (name, _), items in sections.items()]))

    def read(self, frame: bytes, answer: Changes) -> dict[Slot, int]:
        """Take the report of an answer, before that is merged. For this replica's values that the writes of the answer
        did not know, return a time just before theirs."""
        try:
            report = decode_changes(frame)
        except DecodeError:  # like any other extra frame
            return {}
        for name, items in report.sections:
            for key, loser in items.items():
                self._note((name, key), loser)
        known = {writer.life: writer.upto for writer in report.writers}
        return {
            slot: item.time - 1
            for slot in answer.slots()
            if (item := self._replica.get(slot)) is not None
            and (item.time > known.get(item.life, item.time) or item.time == self._losers.get((slot, item.life)))
        }

    def _note(self, slot: Slot, item: Item) -> None:
        self._losers[slot, item.life] = max(item.time, self._losers.pop((slot, item.life), 0))
        if len(self._losers) > _MOST_LOSERS:
            self._losers.popitem(last=False)
