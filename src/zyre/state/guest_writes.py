"""The rules for writes of guests: their rights, limits, conditions, and writes that were made offline."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from zyre.arrays.large_integers import has_long_number, restore_digits
from zyre.state import counters
from zyre.state.guest_notes import (
    AUTHORS,
    MOST_DELETIONS,
    RECEIPTS,
    Author,
    Receipt,
    author_of,
    count_values,
    encode_note,
    receipt_of,
)
from zyre.state.replica import COUNTER, MAP, Replica, Slot
from zyre.state.values import StateError, check_key, check_name, decode_value, encode_value

__all__ = ["AGAIN", "DELETED", "DONE", "LOST", "GuestBatch", "GuestWrite", "Outcome", "Room", "judge"]

#: Stands for the value of a key that is deleted.
DELETED: Final = object()
#: The version of a whole section is the sum of the times of its items, modulo this number, which JavaScript can add to
#: a time without rounding.
_VERSIONS: Final = 1 << 48
#: Failures of earlier batches that a receipt keeps, for a tab that repeats writes which another tab has sent for it.
_MOST_FAILURES: Final = 20
_UUID: Final = re.compile(r"[0-9A-F]{32}\Z")


class GuestWrite(NamedTuple):
    """Changes of several keys in one section, which are made or refused together. Times are in microseconds of the
    cluster's clock.

    In a counter, the only key is "", and its value is the number of the page's increments and their sum. So a repeated
    write counts once.
    """

    section: str
    values: Mapping[str, Any]
    at: int
    """Time at which the guest has made the write. It does not replace later ones."""
    after: Mapping[str, int] = MappingProxyType({})
    """Times of the guest's own changes of these keys that were on their way at that moment."""
    reads: Sequence[tuple[str | None, int]] | None = None
    """The condition of the write: keys with the times that their items must have, or 0 if a key must be free. The key
    None stands for the whole section."""
    number: int = 0
    """Rises with each write of a page, so the write counts once in whichever batch it is repeated. With 0, only the
    whole batch can be repeated."""


class GuestBatch(NamedTuple):
    """The writes that a page sends at once. ``number`` rises with each batch of this ``page``. With ``only_own``, the
    guest may not change the values of others."""

    uuid: str
    name: str
    page: str
    number: int
    writes: Sequence[GuestWrite]
    only_own: bool = False
    is_repeated: bool = False
    """Whether the page has sent the batch before, perhaps to another node."""
    refused: Mapping[int, str] = MappingProxyType({})
    """Earlier writes of the page that were refused, by number. A batch that writes nothing leaves no receipt."""
    rounds_integers: bool = False
    """Whether the guest is a page, which has only floats. A device keeps all digits."""

    @property
    def writer(self) -> str:
        """The key of this page's receipt, and of its parts in counters."""
        return f"{self.uuid} {self.page}"

    @property
    def has_condition(self) -> bool:
        """Whether a write depends on the values that the page has read."""
        return any(write.reads is not None for write in self.writes)


class Room(NamedTuple):
    """The size of a state up to which guests may add to it."""

    keys: int
    bytes: int


class Outcome(NamedTuple):
    """The result of a write. If it was refused, ``why`` is "rights", "size", "value" or "disk", and ``message`` is a
    sentence for people."""

    why: str
    message: str = ""
    key: str = ""


DONE: Final = Outcome("")
LOST: Final = Outcome("lost")
"""At least one of the keys has a later value, which stays."""
AGAIN: Final = Outcome("again")
"""The condition does not hold, and nothing was written."""


class _Refused(Exception):
    """A write is not made. The arguments are those of its ``Outcome``."""


def judge(replica: Replica, batch: GuestBatch, room: Room, now: int) -> tuple[dict[Slot, bytes | None], list[Outcome]]:
    """Return the items to write for a batch, and the outcome of each of its writes."""
    judgement = _Judgement(replica, batch, room, now)
    receipt = receipt_of(replica, batch.writer) or Receipt(-1, {})
    outcomes = [
        _earlier_outcome(receipt, batch, index) or judgement.add(write) for index, write in enumerate(batch.writes)
    ]
    if judgement.items:
        judgement.items[RECEIPTS, batch.writer] = encode_note(_next_receipt(receipt, batch, outcomes))
    return judgement.items, outcomes


def _label(batch: GuestBatch, index: int) -> str:
    """Return the key for the failure of a write in a receipt."""
    number = batch.writes[index].number
    return f"n{number}" if number else str(index)


def _earlier_outcome(receipt: Receipt, batch: GuestBatch, index: int) -> Outcome | None:
    """Return the outcome of a repeated write, or None if the write is new."""
    number = batch.writes[index].number
    if (number or batch.number) > receipt.number:
        return None
    is_known = number or batch.number == receipt.number
    return Outcome(str(receipt.failures.get(_label(batch, index), ""))) if is_known else DONE


def _next_receipt(before: Receipt, batch: GuestBatch, outcomes: list[Outcome]) -> Receipt:
    if outcomes == [AGAIN]:
        return Receipt(batch.number - 1, {})
    earlier = [(label, why) for label, why in before.failures.items() if label.startswith("n")]
    earlier += [(f"n{number}", why) for number, why in batch.refused.items()]
    failures = {_label(batch, index): outcome.why for index, outcome in enumerate(outcomes) if outcome.why}
    return Receipt(batch.number, dict(earlier[-_MOST_FAILURES:]) | failures)


class _Judgement:
    """Collects the items of those writes of a batch that are accepted."""

    def __init__(self, replica: Replica, batch: GuestBatch, room: Room, now: int) -> None:
        self.items: dict[Slot, bytes | None] = {}
        self._replica, self._batch, self._room, self._now = replica, batch, room, now
        self._more_keys = self._more_bytes = 0

    def add(self, write: GuestWrite) -> Outcome:
        """Judge the next write."""
        try:
            wanted = self._encode(write)
            if any(self._version(write.section, key) != version for key, version in write.reads or ()):
                self._cancel(wanted if self._batch.is_repeated else ())
                return AGAIN
            for slot in wanted if self._batch.only_own else ():
                self._check_own(slot)
            kept = {slot: value for slot, value in wanted.items() if not self._is_late(write, slot)}
            self._take_room(kept)
        except StateError as error:
            return Outcome("value", str(error), str(error.key))
        except _Refused as refusal:
            return Outcome(*refusal.args)
        note = encode_note(Author(self._batch.uuid, self._batch.name, min(write.at, self._now)))
        deletion_note = note if len(kept) <= MOST_DELETIONS else None
        for slot, value in kept.items():
            self.items[slot] = value
            if not write.section.startswith(COUNTER):
                self.items[AUTHORS + slot[0], slot[1]] = deletion_note if value is None else note
        return DONE if len(kept) == len(wanted) else LOST

    def _cancel(self, slots: Iterable[Slot]) -> None:
        """Write the present values of keys again. Another node may have stored an earlier attempt of the write just
        before it died. When that node returns, its values would otherwise appear, although the page has lost."""
        for slot in slots:
            item, note = self._replica.get(slot), (AUTHORS + slot[0], slot[1])
            author = None if item is None else author_of(self._replica, slot, item)
            self.items[slot] = None if item is None else item.value
            self.items[note] = None if author is None else encode_note(author)

    def _version(self, section: str, key: str | None) -> int:
        items = self._replica.sections.get(section, {})
        if key is None:
            return self._replica.time_sums.get(section, 0) % _VERSIONS
        return items[key].time if key in items else 0

    def _encode(self, write: GuestWrite) -> dict[Slot, bytes | None]:
        section = write.section
        if section and not section.startswith((MAP, COUNTER)):
            raise StateError(section, "it is neither a map nor a counter")
        if section:
            check_name(section[1:])
        if section.startswith(COUNTER):
            return {(section, self._batch.writer): counters.encode_part(section[1:], write.values.get(""))}
        return {
            (section, check_key(key)): None if value is DELETED else self._encode_value(section, key, value)
            for key, value in write.values.items()
        }

    def _encode_value(self, section: str, key: str, value: object) -> bytes:
        """A page that changes one field of a value writes the others back, and must not round their integers."""
        item = self._replica.get((section, key)) if self._batch.rounds_integers else None
        if item is not None and item.value is not None and has_long_number(b"[" + item.value):
            try:
                value = restore_digits(value, decode_value(item.value))
            except ValueError as error:
                raise StateError(key, str(error)) from None
        return encode_value(key, value)

    def _check_own(self, slot: Slot) -> None:
        section, key = slot
        item = self._replica.get(slot)
        if section.startswith(COUNTER):
            return
        if item is None:
            if _UUID.match(key) and key != self._batch.uuid:  # otherwise a guest could occupy the vote of another one
                raise _Refused("rights", "This key belongs to another guest.", key)
            return
        author = author_of(self._replica, slot, item)
        if author is None or author.uuid != self._batch.uuid:
            name = "the host" if author is None else author.name
            raise _Refused("rights", f"{key!r} belongs to {name}: this link may change only its own values.", key)

    def _is_late(self, write: GuestWrite, slot: Slot) -> bool:
        """Whether another writer has changed a key after the guest has made this write."""
        item = self._replica.get(slot) or self._replica.deleted.get(slot)
        if item is None or write.reads is not None or write.section.startswith(COUNTER):
            return False
        if item.time <= write.at or item.time == write.after.get(slot[1]):
            return False
        author = author_of(self._replica, slot, item)
        return author is None or author.at > write.at

    def _take_room(self, values: Mapping[Slot, bytes | None]) -> None:
        """Count the growth of the state. A write that makes it no larger is always accepted."""
        replica, room = self._replica, self._room
        keys = size = 0
        for slot, value in values.items():
            item = replica.get(slot)
            before = self.items.get(slot, None if item is None else item.value)
            more = (value is not None) - (before is not None)
            keys += more
            size += more * len(slot[1]) + len(value or b"") - len(before or b"")
        more_keys, more_bytes = self._more_keys + keys, self._more_bytes + size
        if keys > 0 and replica.size + more_keys > room.keys and count_values(replica) + more_keys > room.keys:
            raise _Refused("size", f"The shared state is full: its limit is {room.keys:,} keys. Delete some.")
        if size > 0 and replica.bytes + more_bytes > room.bytes:
            raise _Refused("size", f"The shared state is full: its limit is {room.bytes:,} bytes. Delete some values.")
        self._more_keys, self._more_bytes = more_keys, more_bytes
