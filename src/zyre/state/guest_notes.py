"""Records which guest has written a value. Guests, such as pages in a browser, write through a node, so their values
carry that node's writer id.

These records, called *notes*, are items in sections that programs do not see. All nodes replicate and store them like
other items. Their values are JSON:

    section       key                   value
    @ + section   the key of a value    [uuid, name, time at which the guest has made the write]
    #             uuid, space, page     [number of the page's latest batch, {label of a write: its failure}]

The label of a write is "n" followed by its number or, if it has no number, its index in the batch.

An author note (``@``) is written together with its value, so both have the same time and writer id. If these differ, a
program has overwritten the value since, and the note is outdated.
"""

from __future__ import annotations

import json
from typing import Any, Final, NamedTuple

from zyre.state.replica import Replica, Slot
from zyre.state.wire import Item

__all__ = [
    "AUTHORS",
    "MAX_DELETION_NOTES",
    "RECEIPTS",
    "Author",
    "Receipt",
    "author_of",
    "count_values",
    "encode_note",
    "is_note",
    "outdated",
    "receipt_of",
]

AUTHORS: Final = "@"
RECEIPTS: Final = "#"
#: Maximum number of pages for which we remember the result of the latest batch. A page needs this receipt only if its
#: connection broke before the reply arrived, and it retries the batch.
_MAX_RECEIPTS: Final = 2000
#: Maximum number of deleted keys that keep their author note. The note says when the guest made the deletion. Without
#: it, the deletion is dated by its arrival at the node, which is later if the guest was offline.
MAX_DELETION_NOTES: Final = 1000


class Author(NamedTuple):
    """The guest that has written a value. ``at`` is the cluster's time of the write in microseconds: if the guest was
    offline, it is earlier than the time of the item."""

    uuid: str
    name: str
    at: int


class Receipt(NamedTuple):
    """The result of a page's latest batch of writes. If the page retries the batch, even at another node, the receipt
    prevents it from being applied twice."""

    number: int
    failures: dict[str, str]


def is_note(section: str) -> bool:
    """Whether a section holds notes about guests, rather than values that programs or guests have written."""
    return section.startswith((AUTHORS, RECEIPTS))


def count_values(replica: Replica) -> int:
    """Return the number of items without the notes."""
    return sum(len(items) for section, items in replica.sections.items() if not is_note(section))


def encode_note(note: Author | Receipt) -> bytes:
    """Return a note as the value of an item."""
    return json.dumps(note, separators=(",", ":")).encode()


def author_of(replica: Replica, slot: Slot, item: Item) -> Author | None:
    """Return the guest that has written an item, or None if a program has written it."""
    note = replica.get((AUTHORS + slot[0], slot[1]))
    if note is None or note[:2] != item[:2]:
        return None
    fields = _decode(note, (str, str, int))
    return None if fields is None else Author(*fields)


def receipt_of(replica: Replica, key: str) -> Receipt | None:
    """Return the stored result of a browser page's latest batch of writes, or None if no valid one is stored. ``key``
    identifies the page; see ``GuestBatch.writer``."""
    note = replica.get((RECEIPTS, key))
    fields = None if note is None else _decode(note, (int, dict))
    return None if fields is None else Receipt(*fields)


def outdated(replica: Replica) -> list[Slot]:
    """Return the notes that are not needed any more."""
    receipts = replica.sections.get(RECEIPTS, {})
    found = [(RECEIPTS, key) for key in sorted(receipts, key=lambda key: receipts[key].time)[:-_MAX_RECEIPTS]]
    deletions: list[tuple[int, Slot]] = []
    for section, notes in replica.sections.items():
        if section.startswith(AUTHORS):
            items = replica.sections.get(section.removeprefix(AUTHORS), {})
            for key, note in notes.items():
                if replica.tombstones.get((section.removeprefix(AUTHORS), key), ())[:2] == note[:2]:
                    deletions.append((note.time, (section, key)))
                elif items.get(key, ())[:2] != note[:2]:
                    found.append((section, key))
    return found + [slot for _, slot in sorted(deletions)[:-MAX_DELETION_NOTES]]


def _decode(note: Item, types: tuple[type, ...]) -> list[Any] | None:
    """Return the fields of a note, or None if a defective peer has written something else."""
    try:
        fields = json.loads(note.value or b"")
    except ValueError, RecursionError:
        return None
    return fields if isinstance(fields, list) and tuple(map(type, fields)) == types else None
