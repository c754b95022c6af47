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
from zyre.state.wire import Changes, Item, Writer, decode_changes, decode_known, encode_body, encode_known

__all__ = ["Conflicts", "encode_report"]

#: Number of the latest losers that are remembered, at some 300 bytes each.
_MOST_LOSERS: Final = 10_000


class Conflicts:
    """The losers that one replica knows of."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._losers: OrderedDict[tuple[Slot, int], int] = OrderedDict()
        """For each key and writer, the time of its last write that has lost."""

    def note(self, losers: Iterable[tuple[Slot, Item]]) -> None:
        for slot, loser in losers:
            self._losers[slot, loser.life] = max(loser.time, self._losers.pop((slot, loser.life), 0))
            if len(self._losers) > _MOST_LOSERS:
                self._losers.popitem(last=False)

    def frames_for(self, known: Mapping[int, int], answer: Changes) -> tuple[bytes, bytes]:
        """Return the report for a member that has the writes in ``known`` and gets this answer, and the writers that
        the answer does not name. All are needed, because the member may have got more since it has asked."""
        own, sent = self._replica.known, dict(answer.sections)
        report = encode_report(
            ((name, key), Item(time, life, None))
            for ((name, key), life), time in self._losers.items()
            if life in own and (time > known.get(life, 0) or key in sent.get(name, ()))
        )
        if all(name.startswith(COUNTER) for name in sent):  # each part of a counter has only one writer
            return report, b""
        named = {writer.life for writer in answer.writers}
        return report, encode_known({life: upto for life, upto in own.items() if life not in named})

    def read(self, changes: Changes, report: bytes, writers: bytes = b"") -> set[Slot]:
        """Take the further frames of a message, before that is merged. Return the keys at which its writes did not know
        the value of this replica."""
        try:
            sections = decode_changes(report).sections if report else ()
            known = decode_known(writers) | {one.life: one.upto for one in changes.writers} if writers else None
        except DecodeError:  # like any other extra frame
            return set()
        self.note(((name, key), loser) for name, items in sections for key, loser in items.items())
        return self.unseen_by(changes, self._replica.known if known is None else known)

    def unseen_by(self, changes: Changes, known: Mapping[int, int]) -> set[Slot]:
        """Like ``read``, for changes from a replica with the writes in ``known``."""
        return {
            (name, key)
            for name, items in changes.sections
            if (section := self._replica.sections.get(name))
            for key in items.keys() & section.keys()
            if self._is_unseen((name, key), section[key], known)
        }

    def _is_unseen(self, slot: Slot, item: Item, known: Mapping[int, int]) -> bool:
        return item.time > known.get(item.life, 0) or item.time == self._losers.get((slot, item.life))


def encode_report(losers: Iterable[tuple[Slot, Item]]) -> bytes:
    sections: dict[tuple[str, int], dict[str, Item]] = {}
    for (name, key), (time, life, _) in losers:
        sections.setdefault((name, life), {})[key] = Item(time, life, None)
    if not sections:
        return b""
    writers = [Writer(life, 0, 0, "") for life in sorted({life for _, life in sections})]
    return encode_body(Changes(0, writers, [(name, items) for (name, _), items in sections.items()]))
