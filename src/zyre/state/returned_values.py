"""Notices ``state["items"].append(...)``, which changes only a copy. A subclass of list would notice it at once, but
programs rely on plain lists and dicts."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable
from typing import Final, TypeVar

from zyre.state.replica import Slot
from zyre.state.values import decode_value, encode_value

__all__ = ["ReturnedValues"]

T = TypeVar("T")

#: Number of reads that are checked. The mistake shows in the first ones, and a check costs as much as a read.
_MOST_READS: Final = 100
#: Number of changed copies of a key after which a running program is warned. It may still assign the first ones.
_MOST_CHANGED: Final = 3

_log = logging.getLogger("zyre")


class ReturnedValues:
    """The first lists and dicts that a program has read from one state, such as "the state of 'HOME'"."""

    def __init__(self, subject: str) -> None:
        self._subject = subject
        self._reads_left = _MOST_READS
        self._latest: dict[Slot, tuple[object, bytes]] = {}
        self._changed: Counter[Slot] = Counter()

    def watch(self, slot: Slot, value: T, encoded: bytes) -> T:
        """Remember a value that the program gets, and return it."""
        if self._reads_left > 0 and type(value) in (list, dict):
            self._reads_left -= 1
            self._check(slot, _MOST_CHANGED)
            self._latest[slot] = value, encoded
        return value

    def on_write(self, slots: Iterable[Slot]) -> None:
        """Forget the values of keys that the program has assigned or deleted."""
        for slot in slots if self._latest else ():
            self._latest.pop(slot, None)
            self._changed.pop(slot, None)

    def finish(self) -> None:
        """Warn if a changed value was not assigned, because the state is closed now."""
        for slot in list(self._latest):
            self._check(slot, 1)

    def _check(self, slot: Slot, most_changed: int) -> None:
        if (latest := self._latest.pop(slot, None)) is None:
            return
        self._changed[slot] += _differs(*latest)
        if self._changed[slot] >= most_changed:
            self._reads_left = 0
            self._latest.clear()
            _log.warning(
                "the program has changed the %s that it read from the key %r in %s, but that was only a copy. To share "
                "the change, assign it to the key: state[%r] = value",
                *(type(latest[0]).__name__, slot[1], self._subject, slot[1]),
            )


def _differs(value: object, encoded: bytes) -> bool:
    """The first comparison is quick. The second one is for defaults with tuples, which come back as lists."""
    try:
        return bool(value != decode_value(encoded)) and encode_value("", value) != encoded
    except (ValueError, RuntimeError):  # the program has added an array, or is changing the value in another thread
        return True
