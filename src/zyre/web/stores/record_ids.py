"""The ids of the records that pages append to event logs: uuid, page and two numbers, with spaces between them."""

from __future__ import annotations

import re
from collections import OrderedDict
from typing import Final

from zyre.guests.fields import number_field
from zyre.web.frames import Record

__all__ = ["AgedRecords", "record_id"]

_ID: Final = re.compile(r"(\w{32} \w{1,32}) ([0-9]{1,16}) ([0-9]{1,4})")
#: Number of page loads that are remembered, with about 300 bytes each.
_MAX_PAGE_LOADS: Final = 20_000


def record_id(uuid: str, page: str, batch: int, index: int, write: Record) -> str:
    """Return the id of the record for a write. A write without its own number ``n``, such as one that a browser has
    stored under version 0.3, is known by its batch and its place there. Raises DecodeError."""
    number = int(number_field(write, "n", 0))
    return f"{uuid} {page} {number} 0" if number else f"{uuid} {page} {batch} {index}"


class AgedRecords:
    """Detects duplicates of records that have already dropped out of the index. A phone that was switched off before
    the acknowledgement arrived can retransmit a record weeks later. Each page numbers its records in order, so we only
    need to remember its highest number."""

    def __init__(self) -> None:
        self._highest: OrderedDict[str, tuple[int, int]] = OrderedDict()

    def add(self, id: str) -> None:
        """Remember a record. Those of programs are ignored."""
        if match := _ID.fullmatch(id):
            self._highest[match[1]] = max(self._highest.pop(match[1], (0, 0)), (int(match[2]), int(match[3])))
            if len(self._highest) > _MAX_PAGE_LOADS:
                self._highest.popitem(last=False)

    def __contains__(self, id: str) -> bool:
        match = _ID.fullmatch(id)
        return match is not None and (int(match[2]), int(match[3])) <= self._highest.get(match[1], (-1, 0))
