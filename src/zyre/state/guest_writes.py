"""Decides which writes of guests are accepted: checks permissions, size limits and compare-and-set conditions, and
resolves writes that were made offline."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from zyre.conversion.arrays.large_integers import has_long_number, restore_digits
from zyre.state import counters
from zyre.state.guest_notes import (
    AUTHORS,
    MAX_DELETION_NOTES,
    RECEIPTS,
    Author,
    Receipt,
    author_of,
    count_values,
    encode_note,
    receipt_of,
)
from zyre.state.guest_values import decode_for_guests, encode_guest_value
from zyre.state.lost_updates import is_same_assignment
from zyre.state.replica import COUNTER, MAP, Replica, Slot
from zyre.state.values import StateError, check_key, check_name

__all__ = [
    "AGAIN",
    "DELETED",
    "DONE",
    "LOST",
    "GuestBatch",
    "GuestWrite",
    "Outcome",
    "Quota",
    "judge",
    "short_version",
]

#: Stands for the value of a key that is deleted.
DELETED: Final = object()
#: The version of a section is the sum of its items' timestamps, modulo this number. The modulus is small enough that
#: JavaScript can add a timestamp to a version without rounding.
_VERSION_MODULUS: Final = 1 << 48
#: Integers below this limit take no heap on a MicroPython board.
_SHORT_VERSIONS: Final = 1 << 30
#: A page's receipt has the results of its latest batch of writes, and also up to this many failures from earlier
#: batches. A browser tab needs those if it retries writes that another tab has already sent on its behalf.
_MAX_EARLIER_FAILURES: Final = 20
#: The section of the one map in which guests with ``only_own`` may also change the values of others. Its name begins
#: with "zyre.", so that no map of an existing page loses its protection.
_MAP_OF_EVERYONE: Final = f"{MAP}zyre.everyone"
_UUID: Final = re.compile(r"[0-9A-F]{32}\Z")


class GuestWrite(NamedTuple):
    """An atomic write to several keys of one section. Times are in microseconds of the cluster's clock.

    For a counter, the only key is "". Its value is the total number of the page's increments and their sum, rather than
    a difference, so a retried write is not counted twice.
    """

    section: str
    values: Mapping[str, Any]
    at: int
    """Time at which the guest made the write. If the guest was offline, a key that was written after this time keeps
    its value."""
    after: Mapping[str, int] = MappingProxyType({})
    """For each key, the timestamp of the guest's own previous write, if that was still in flight at the time ``at``.
    This write may replace that one, although its timestamp is later."""
    reads: Sequence[tuple[str | None, int]] | None = None
    """The condition for a compare-and-set: pairs of a key and the timestamp that its item must still have, or 0 if the
    key must not exist. The key None stands for the version of the whole section."""
    number: int = 0
    """Sequence number of the write within its page. It lets us recognise a retried write even in a different batch. If
    it is 0, retries are recognised only by the number of the batch."""
    bases: Mapping[str, int] = MappingProxyType({})
    """For each key that the guest has read before this write, the timestamp of the item that it has read or its
    ``short_version``, or 0 if the key was missing. If another writer has changed the key since, nothing is written."""


class GuestBatch(NamedTuple):
    """The writes that a page sends at once. ``number`` rises with each batch of this ``page``. With ``only_own``, the
    guest may not change the values of others, except in the map "zyre.everyone"."""

    uuid: str
    name: str
    page: str
    number: int
    writes: Sequence[GuestWrite]
    only_own: bool = False
    is_repeated: bool = False
    """Whether the page has sent the batch before, perhaps to another node."""
    refused: Mapping[int, str] = MappingProxyType({})
    """The reasons why earlier writes of the page were refused, by write number. The page has to supply them, because a
    batch that writes nothing leaves no receipt in the state."""
    rounds_integers: bool = False
    """Whether the guest rounds large integers. A page does if it was bundled with the zyre.js of version 1.1."""
    is_in_order: bool = False
    """Whether the guest's writes arrive in the order in which it made them, so that each replaces the guest's earlier
    ones whatever their times. That holds for a device, but not for the tabs of a browser."""

    @property
    def writer(self) -> str:
        """A string that identifies the browser page that sent this batch. It is the key under which the state stores
        the result of the page's latest batch, and the page's sum in each counter."""
        return f"{self.uuid} {self.page}"

    @property
    def has_condition(self) -> bool:
        """Whether a write depends on the values that the page has read."""
        return any(write.reads is not None for write in self.writes)


class Quota(NamedTuple):
    """The number of keys and bytes up to which guests may make a state grow."""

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
"""The write came too late for at least one key, which keeps the value of another writer."""
AGAIN: Final = Outcome("again")
"""The compare-and-set condition has failed, so nothing was written."""


class _Refused(Exception):
    """Raised to refuse a write. The arguments are the fields of its ``Outcome``."""


def judge(
    replica: Replica, batch: GuestBatch, quota: Quota, now: int
) -> tuple[dict[Slot, bytes | None], list[Outcome]]:
    """Return the items to write for a batch, and the outcome of each of its writes."""
    judgement = _Judgement(replica, batch, quota, now)
    receipt = receipt_of(replica, batch.writer) or Receipt(-1, {})
    outcomes = [
        _earlier_outcome(receipt, batch, index) or judgement.add(write) for index, write in enumerate(batch.writes)
    ]
    if judgement.items:
        judgement.items[RECEIPTS, batch.writer] = encode_note(_next_receipt(receipt, batch, outcomes))
    return judgement.items, outcomes


def short_version(time: int) -> int:
    """Return the version by which a device knows the item with this timestamp."""
    return time % _SHORT_VERSIONS


def _label(batch: GuestBatch, index: int) -> str:
    """Return the label under which a page's receipt records that the write at ``index`` in ``batch`` has failed."""
    number = batch.writes[index].number
    return f"n{number}" if number else str(index)


def _earlier_outcome(receipt: Receipt, batch: GuestBatch, index: int) -> Outcome | None:
    """If the receipt shows that a write was processed before, return its earlier outcome. Return None for a new
    write."""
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
    return Receipt(batch.number, dict(earlier[-_MAX_EARLIER_FAILURES:]) | failures)


class _Judgement:
    """Collects the items of those writes of a batch that are accepted."""

    def __init__(self, replica: Replica, batch: GuestBatch, quota: Quota, now: int) -> None:
        self.items: dict[Slot, bytes | None] = {}
        self._replica, self._batch, self._quota, self._now = replica, batch, quota, now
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
            for slot, value in wanted.items() if write.bases else ():
                if slot[1] in write.bases and self._is_stale(write.bases[slot[1]], slot, value):
                    return LOST._replace(message=f"{slot[1]!r} was changed by another writer since it was read")
            kept = {slot: value for slot, value in wanted.items() if not self._is_late(write, slot)}
            self._charge_quota(kept)
        except StateError as error:
            return Outcome("value", str(error), str(error.key))
        except _Refused as refusal:
            return Outcome(*refusal.args)
        note = encode_note(Author(self._batch.uuid, self._batch.name, min(write.at, self._now)))
        deletion_note = note if len(kept) <= MAX_DELETION_NOTES else None
        for slot, value in kept.items():
            self.items[slot] = value
            if not write.section.startswith(COUNTER):
                self.items[AUTHORS + slot[0], slot[1]] = deletion_note if value is None else note
        return DONE if len(kept) == len(wanted) else LOST

    def _cancel(self, slots: Iterable[Slot]) -> None:
        """Overwrite keys with their current values, to cancel an earlier attempt of a write that is now refused.

        The page may have sent the write to another node, which stored it and died before replicating it. When that node
        comes back, the write would take effect, although the page was told that it had failed. The newer timestamps
        prevent that.
        """
        for slot in slots:
            item, note = self._replica.get(slot), (AUTHORS + slot[0], slot[1])
            author = None if item is None else author_of(self._replica, slot, item)
            self.items[slot] = None if item is None else item.value
            self.items[note] = None if author is None else encode_note(author)

    def _version(self, section: str, key: str | None) -> int:
        items = self._replica.sections.get(section, {})
        if key is None:
            return self._replica.time_sums.get(section, 0) % _VERSION_MODULUS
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
        """Encode a guest's value. If the browser has rounded large integers, restore them from the key's current value.
        A page that changes one field of a value sends the other fields back too, and those must not change."""
        stored = None if (item := self._replica.get((section, key))) is None else item.value
        if self._batch.rounds_integers and stored is not None and has_long_number(b"[" + stored):
            try:
                value = restore_digits(value, decode_for_guests(stored))
            except ValueError as error:
                raise StateError(key, str(error)) from None
        return encode_guest_value(key, value, stored)

    def _check_own(self, slot: Slot) -> None:
        section, key = slot
        item = self._replica.get(slot)
        if section.startswith(COUNTER) or section == _MAP_OF_EVERYONE:
            return
        if item is None:
            # A key that is a guest's uuid is reserved for that guest. Otherwise one guest could, for example, cast
            # another guest's vote.
            if _UUID.match(key) and key != self._batch.uuid:
                raise _Refused("rights", "This key belongs to another guest.", key)
            return
        author = author_of(self._replica, slot, item)
        if author is None:
            raise _Refused("rights", f"{key!r} belongs to the host: this link may change only its own values.", key)
        if author.uuid != self._batch.uuid:
            sentence = f"{key!r} belongs to {author.name}: this link may change only its own values."
            raise _Refused("rights", sentence, key)

    def _is_stale(self, base: int, slot: Slot, value: bytes | None) -> bool:
        """Whether another writer has changed a key since the guest has read the version ``base``."""
        item = self._replica.get(slot) or self._replica.tombstones.get(slot)
        if item is None or is_same_assignment(value, item.value):
            return False
        if short_version(base) == (0 if item.value is None else short_version(item.time)):
            return False
        author = author_of(self._replica, slot, item)
        if author is None or author.uuid != self._batch.uuid:
            return True
        # The tabs of a browser are one guest. An item that is later than this page's last batch is from another tab.
        receipt = self._replica.get((RECEIPTS, self._batch.writer))
        return receipt is None or receipt.time < item.time

    def _is_late(self, write: GuestWrite, slot: Slot) -> bool:
        """Whether a guest's write is outdated for one key, because someone else has written to that key later. This
        happens if the guest made the write while it was offline."""
        item = self._replica.get(slot) or self._replica.tombstones.get(slot)
        if item is None or write.reads is not None or write.section.startswith(COUNTER):
            return False
        if item.time <= write.at or item.time == write.after.get(slot[1]):
            return False
        author = author_of(self._replica, slot, item)
        if author is not None and self._batch.is_in_order and author.uuid == self._batch.uuid:
            return False
        return author is None or author.at > write.at

    def _charge_quota(self, values: Mapping[Slot, bytes | None]) -> None:
        """Add a write to the size of the state, and refuse it if that exceeds the quota. A write that does not make the
        state larger is always accepted."""
        replica, quota = self._replica, self._quota
        keys = size = 0
        for slot, value in values.items():
            item = replica.get(slot)
            before = self.items.get(slot, None if item is None else item.value)
            more = (value is not None) - (before is not None)
            keys += more
            size += more * len(slot[1]) + len(value or b"") - len(before or b"")
        more_keys, more_bytes = self._more_keys + keys, self._more_bytes + size
        if keys > 0 and replica.size + more_keys > quota.keys and count_values(replica) + more_keys > quota.keys:
            raise _Refused("size", f"The shared state is full: its limit is {quota.keys:,} keys. Delete some.")
        if size > 0 and replica.bytes + more_bytes > quota.bytes:
            raise _Refused("size", f"The shared state is full: its limit is {quota.bytes:,} bytes. Delete some values.")
        self._more_keys, self._more_bytes = more_keys, more_bytes
