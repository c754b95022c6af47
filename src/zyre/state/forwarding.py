"""Collects the writes of other members for the branches of a large group.

The sender of such a write is not its writer, so ``Head.seen`` does not tell whether the writer knew the value that it
has replaced. Each write therefore travels with its *base*: the time of that value.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Mapping
from typing import Final

from zyre.identity import PeerId
from zyre.services.tree.routes import LARGE_ANSWER
from zyre.state.replica import COUNTER, Replica, Slot, beats
from zyre.state.wire import Changes, Flag, Item, Writer

__all__ = ["Forwarding", "is_large", "news_in"]

#: Number of the latest writes with a known base. Each takes some 300 bytes.
_MOST_BASES: Final = 10_000
#: Bytes of an encoded writer, or of an item without its key and value.
_OVERHEAD: Final = 25


def news_in(changes: Changes, known: Mapping[int, int]) -> Changes:
    """Return the part of ``changes`` that a replica with these writes lacks."""
    if all(known.get(life, 0) == after < upto for life, after, upto, _ in changes.writers):
        return changes
    writers = [
        one._replace(after=known.get(one.life, 0)) for one in changes.writers if one.upto > known.get(one.life, 0)
    ]
    sections = [
        (name, {key: item for key, item in items.items() if item.time > known.get(item.life, 0)})
        for name, items in changes.sections
    ]
    return changes._replace(writers=writers, sections=sections)


def is_large(changes: Changes) -> bool:
    sizes = (
        _OVERHEAD + len(key) + len(item.value or b"") for _, items in changes.sections for key, item in items.items()
    )
    return _OVERHEAD * len(changes.writers) + sum(sizes) > LARGE_ANSWER


class Forwarding:
    """The unsent news of one replica, and the bases of its latest writes."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self.waiting: dict[PeerId, list[Changes]] = {}
        self._bases: OrderedDict[Slot, tuple[int, int]] = OrderedDict()
        """For each key, the time of a write, and its base."""

    def take(self, peer: PeerId) -> Changes:
        """Return the news for a branch as one message, with the last value of each key."""
        writers: dict[int, Writer] = {}
        sections: dict[str, dict[str, Item]] = {}
        for changes in self.waiting.pop(peer):
            for writer in changes.writers:
                first = writers.get(writer.life)
                writers[writer.life] = writer if first is None else writer._replace(after=first.after)
            for name, items in changes.sections:
                section = sections.setdefault(name, {})
                for key, item in items.items():
                    if key not in section or beats((name, key), item, section[key]):
                        section[key] = item
        return Changes(self._replica.digest, list(writers.values()), list(sections.items()), Flag.PASSED)

    def bases_before_write(self, slots: Iterable[Slot]) -> dict[Slot, int]:
        """Several writes of this node in a row have the base of the first one."""
        bases = {}
        for slot in slots:
            if (item := self._current(slot)) is None:
                bases[slot] = 0
            else:
                time, base = self._bases.get(slot, (0, 0))
                bases[slot] = base if item[:2] == (time, self._replica.life) else item.time
        return bases

    def note_written(self, bases: Mapping[Slot, int]) -> None:
        for slot, base in bases.items():
            if not slot[0].startswith(COUNTER):  # each part of a counter has only one writer
                self._note(slot, self._replica.latest, base)

    def unseen_by(self, known: Mapping[int, int], changes: Changes, bases: Mapping[Slot, int]) -> dict[Slot, int]:
        """Return lower bases for the writes that a partner had while it lacked this replica's value. After a partition,
        their own bases may be later values from their side, which would hide the conflict."""
        lower = {}
        for name, section in changes.sections:
            for key, item in () if name.startswith(COUNTER) else section.items():
                own = self._current(slot := (name, key))
                if own is not None and item.time <= known.get(item.life, 0) and known.get(own.life, 0) < own.time:
                    lower[slot] = min(bases.get(slot, own.time), own.time - 1)
        return lower

    def note_merged(self, changes: Changes, bases: Mapping[Slot, int]) -> None:
        sections = dict(changes.sections)
        for slot, base in bases.items():
            if (item := self._current(slot)) is not None and item is sections[slot[0]].get(slot[1]):
                self._note(slot, item.time, base)

    def bases_in(self, changes: Changes) -> list[tuple[int, int]]:
        """Return the known bases, each after the position of its item."""
        items = (((name, key), item) for name, section in changes.sections for key, item in section.items())
        return [
            (place, known[1])
            for place, (slot, item) in enumerate(items if self._bases else ())
            if (known := self._bases.get(slot)) is not None and known[0] == item.time
        ]

    def _current(self, slot: Slot) -> Item | None:
        return self._replica.get(slot) or self._replica.deleted.get(slot)

    def _note(self, slot: Slot, time: int, base: int) -> None:
        self._bases[slot] = time, base
        self._bases.move_to_end(slot)
        if len(self._bases) > _MOST_BASES:
            self._bases.popitem(last=False)
