"""Collects the writes of other members for the branches of a large group.

The sender of such a write is not its writer, so ``Head.seen`` does not tell whether the writer knew the value that it
has replaced. Each write therefore travels with its *bases*: the time of that value, and of those before it. A branch
gets only the last of several writes, so that one carries the bases of all.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, TypeAlias

from zyre.identity import PeerId
from zyre.services.tree.routes import LARGE_ANSWER
from zyre.state.replica import COUNTER, Replica, Slot, beats
from zyre.state.wire import Changes, Flag, Item, Writer

__all__ = ["Bases", "Forwarding", "is_large", "news_in"]

Bases: TypeAlias = Sequence[int]

#: Number of the latest writes with known bases. Each takes some 300 bytes, and 40 for each further base.
_MOST_WRITES: Final = 10_000
#: Number of bases that are kept with a write, for members that fetch it later. Each takes 12 bytes in a message.
_MOST_BASES: Final = 16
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
        self.waiting: dict[PeerId, list[tuple[Changes, Mapping[Slot, Bases]]]] = {}
        self._bases: OrderedDict[Slot, tuple[int, Bases]] = OrderedDict()
        """For each key, the time of a write, and its bases."""

    def take(self, peer: PeerId) -> tuple[Changes, list[tuple[int, int]]]:
        """Return the news for a branch as one message with the last value of each key, and bases like ``bases_in``."""
        writers: dict[int, Writer] = {}
        sections: dict[str, dict[str, Item]] = {}
        bases: dict[Slot, set[int]] = {}
        for changes, found in self.waiting.pop(peer):
            for slot, times in found.items():
                bases.setdefault(slot, set()).update(times)
            for writer in changes.writers:
                first = writers.get(writer.life)
                writers[writer.life] = writer if first is None else writer._replace(after=first.after)
            for name, items in changes.sections:
                section = sections.setdefault(name, {})
                for key, item in items.items():
                    if key not in section or beats((name, key), item, section[key]):
                        section[key] = item
        news = Changes(self._replica.digest, list(writers.values()), list(sections.items()), Flag.PASSED)
        slots = news.slots() if bases else ()
        return news, [(place, base) for place, slot in enumerate(slots) for base in sorted(bases.get(slot, ()))]

    def bases_before_write(self, slots: Iterable[Slot]) -> dict[Slot, Bases]:
        """Several writes of this node in a row have the bases of the first one."""
        found: dict[Slot, Bases] = {}
        for slot in slots:
            if (item := self._replica.last_write(slot)) is None:
                found[slot] = (0,)
            elif (bases := self._bases_of(slot, item)) and item.life == self._replica.life:
                found[slot] = bases
            else:
                found[slot] = (*bases, item.time)
        return found

    def note_written(self, found: Mapping[Slot, Bases]) -> None:
        for slot, bases in found.items():
            if not slot[0].startswith(COUNTER):  # each part of a counter has only one writer
                self._note(slot, self._replica.latest, bases)

    def unseen_by(self, known: Mapping[int, int], changes: Changes, found: Mapping[Slot, Bases]) -> dict[Slot, Bases]:
        """Add a base to the writes that a partner had while it lacked this replica's value. After a long partition,
        all their own bases may be later values from their side, which would hide the conflict. The report
        of ``Conflicts`` does not suffice: branches get these writes without it."""
        lower: dict[Slot, Bases] = {}
        for name, section in changes.sections:
            for key, item in () if name.startswith(COUNTER) else section.items():
                own = self._replica.last_write(slot := (name, key))
                if own is not None and item.time <= known.get(item.life, 0) and known.get(own.life, 0) < own.time:
                    lower[slot] = (*found.get(slot, ()), own.time - 1)
        return lower

    def seen_of(self, found: Mapping[Slot, Bases]) -> dict[Slot, int]:
        """Return the latest base up to the time of this replica's value. It is earlier if the writers skipped that."""
        times = {slot: item.time for slot in found if (item := self._replica.last_write(slot)) is not None}
        return {slot: max((base for base in found[slot] if base <= time), default=time) for slot, time in times.items()}

    def note_merged(self, changes: Changes, found: Mapping[Slot, Bases]) -> None:
        sections = dict(changes.sections)
        for slot, bases in found.items():
            if (item := self._replica.last_write(slot)) is not None and item is sections[slot[0]].get(slot[1]):
                self._note(slot, item.time, bases)

    def bases_in(self, changes: Changes) -> list[tuple[int, int]]:
        """Return the known bases, each after the position of its item."""
        items = (((name, key), item) for name, section in changes.sections for key, item in section.items())
        return [
            (place, base)
            for place, (slot, item) in enumerate(items if self._bases else ())
            for base in self._bases_of(slot, item)
        ]

    def _bases_of(self, slot: Slot, item: Item) -> Bases:
        time, bases = self._bases.get(slot, (0, ()))
        return bases if time == item.time else ()

    def _note(self, slot: Slot, time: int, bases: Bases) -> None:
        self._bases[slot] = time, bases[-_MOST_BASES:]
        self._bases.move_to_end(slot)
        if len(self._bases) > _MOST_WRITES:
            self._bases.popitem(last=False)
