"""Remembers which writes have lost a conflict, so that their writers can be notified (see ``Change.lost``).

Causal contexts usually reveal a conflict, but they can be missing, for example if the winning write comes from a store.
The losing writer may then fetch the winner from a member that already has both writes. The version vector of this
member covers the losing write, so the conflict looks like an ordinary overwrite. To prevent this, the member that first
sees both writes records the loser, and adds a *conflict report* to its messages and to its store.

A report has the format of a CHANGES message, with a section for each writer. If hundreds of members race for one key,
decoding that format takes longer than processing all their writes. So writes that are forwarded in a tree have a
*compact* report, which has one entry for each key. It is specified in docs/reference/protocol/wire-tree.md.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.state.wire import (
    Changes,
    Item,
    Slot,
    Writer,
    decode_changes,
    decode_context,
    encode_body,
    encode_version_vector,
)
from zyre.wire.fields import Cursor, pack_string

__all__ = ["COMPACT", "Conflicts", "Loser", "Losers"]

COMPACT: Final = b"\x80"
"""Marks a compact conflict report, at the position where an ordinary report has the flags of CHANGES."""
#: Maximum number of losing writes that a replica remembers; the oldest are forgotten. Each takes up to 450 bytes.
_MAX_LOSERS: Final = 10_000
#: Header of a conflict report in either format. It has the time of the latest losing write that the sender has
#: forgotten, and the flags.
_REPORT_HEADER: Final = struct.Struct(">Qc")
_KEY_LENGTH: Final = struct.Struct(">H")
#: Size of one losing write in a compact conflict report: a writer id and a timestamp.
_LOSER_BYTES: Final = 16


class Loser(NamedTuple):
    """A write that has lost a conflict: it was replaced by a concurrent write."""

    slot: Slot
    time: int
    writer_id: int


class Losers:
    """A set of losing writes. For each key and writer, it holds only the time of the latest one."""

    def __init__(self) -> None:
        self.times: dict[Slot, dict[int, int]] = {}
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Loser]:
        return (Loser(slot, time, writer_id) for slot, times in self.times.items() for writer_id, time in times.items())

    def add(self, slot: Slot, times: Mapping[int, int], after: int = 0) -> Mapping[int, int]:
        """Add losing writes of one key, given as a time for each writer id. Returns those that are new. If a writer has
        no entry for this key yet, its write is added only if it is later than ``after``."""
        present = self.times.get(slot, {})
        new = {writer_id: time for writer_id, time in times.items() if time > present.get(writer_id, after)}
        if new:
            before = len(present)
            present.update(new)
            self.times[slot] = present
            self._count += len(present) - before
        return new

    def update(self, other: Losers) -> None:
        for slot, times in other.times.items():
            self.add(slot, times)

    def clear(self) -> None:
        self.times.clear()
        self._count = 0


class Conflicts:
    """The losing writes that one replica knows of."""

    def __init__(self) -> None:
        self.unsaved = Losers()
        """The losers that are not in the store yet. ``Content`` writes them to the file, and clears this set."""
        self._losers = Losers()
        self._forgotten = 0
        """Time of the latest loser that this replica, or a member that reported to it, has forgotten."""

    def __iter__(self) -> Iterator[Loser]:
        return iter(self._losers)

    def may_have_lost(self, slot: Slot, item: Item) -> bool:
        """Whether an item is known to have lost a conflict, or is so old that the record of its loss may have been
        forgotten. We would rather report a conflict needlessly than lose a value silently."""
        return item.time <= self._forgotten or item.time == self._losers.times.get(slot, {}).get(item.writer_id)

    def note(self, loser: Loser) -> None:
        self._note_all(loser.slot, {loser.writer_id: loser.time})

    def _note_all(self, slot: Slot, times: Mapping[int, int]) -> None:
        self.unsaved.add(slot, self._losers.add(slot, times, self._forgotten))
        # To find the oldest losing writes we have to sort all of them, which is slow. So let their number exceed the
        # limit by a tenth, and then forget many at once.
        if len(self._losers) > _MAX_LOSERS + _MAX_LOSERS // 10:
            self._forget_oldest()

    def _forget_oldest(self) -> None:
        former, self._losers = self._losers.times, Losers()
        ordered = sorted(time for times in former.values() for time in times.values())
        self._forgotten = max(self._forgotten, ordered[-_MAX_LOSERS - 1])
        for slot, times in former.items():
            self._losers.add(slot, times, self._forgotten)

    def read(self, report: bytes) -> Losers:
        """Decode a conflict report in either format, remember the losing writes that it lists, and return them."""
        if len(report) < _REPORT_HEADER.size:
            return Losers()
        forgotten, flags = _REPORT_HEADER.unpack_from(report)
        try:
            losers = _decode_compact(report) if flags == COMPACT else _decode(report)
        except DecodeError:
            # The protocol allows extra frames, so a frame that is not a report is ignored.
            return Losers()
        self._forgotten = max(self._forgotten, forgotten)
        for slot, times in losers.times.items():
            self._note_all(slot, times)
        return losers

    def report(self, losers: Iterable[Loser]) -> bytes:
        """Encode a conflict report, which ``read`` decodes. The result is empty if there is nothing to report."""
        sections: dict[tuple[str, int], dict[str, Item]] = {}
        # A report holds one write for each key and writer. Go through the writes in time order, so that the latest one
        # remains.
        for (name, key), time, writer_id in sorted(losers):
            sections.setdefault((name, writer_id), {})[key] = Item(time, writer_id, None)
        if not (sections or self._forgotten):
            return b""
        writers = [Writer(writer_id, 0, 0, "") for writer_id in sorted({writer_id for _, writer_id in sections})]
        return encode_body(Changes(self._forgotten, writers, [(name, items) for (name, _), items in sections.items()]))

    def compact_report(self, losers: Losers) -> bytes:
        """Like ``report``, but in the compact format."""
        if not (losers or self._forgotten):
            return b""
        parts = [_REPORT_HEADER.pack(self._forgotten, COMPACT)]
        for (name, key), times in losers.times.items():
            raw = key.encode()
            parts += pack_string(name), _KEY_LENGTH.pack(len(raw)), raw, encode_version_vector(times)
        return b"".join(parts)


def _decode(report: bytes) -> Losers:
    losers = Losers()
    for name, items in decode_changes(report).sections:
        for key, item in items.items():
            losers.add((name, key), {item.writer_id: item.time})
    return losers


def _decode_compact(report: bytes) -> Losers:
    losers, fields = Losers(), Cursor(report, _REPORT_HEADER.size)
    while fields.left:
        name = fields.string("section")
        key = fields.raw(fields.number2("key"), "key").decode("utf-8", "replace")
        times = fields.raw(fields.number4("losers") * _LOSER_BYTES, "losers")
        losers.add((name, key), decode_context(times))
    return losers
