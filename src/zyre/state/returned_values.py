"""Notices ``state["items"].append(...)``, which changes only a copy.

A subclass of list would notice it at once, but programs rely on plain lists and dicts. So each list or dict that the
program gets is kept, and compared with its original, until the program has no reference to it or to any of its parts.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import count, repeat
from typing import Any, Final, TypeVar

from zyre.core.host import Host, Parker
from zyre.state.copies import CONTAINERS, Copy, changed_keys, split_by_use
from zyre.state.replica import COUNTER, MAP, Slot
from zyre.support.signals import ShieldedLock

__all__ = ["ALL_COUNTERS", "ReturnedValues"]

T = TypeVar("T")

#: Stands for the dict ``state.counters``. No counter has an empty name.
ALL_COUNTERS: Final[Slot] = (COUNTER, "")

#: A thread that reads values checks the copies whenever their number has doubled, and grown by this number. That limits
#: the memory for copies that the program has dropped.
_BATCH: Final = 64
#: The first check comes sooner, because the mistake usually shows in the first reads.
_FIRST_BATCH: Final = 8
#: If a program has changed and dropped this many copies of one key, it is warned at once. One or two may have been
#: steps on the way to a new value.
_MOST_DROPPED: Final = 3
#: Seconds between two checks in the background.
_CHECK_INTERVAL: Final = 2.0
#: The program is warned when this many of these checks have found a changed copy of a key. If it keeps the copy, it
#: gets more time, because it may assign the copy after some slow work.
_CHECKS_IF_DROPPED: Final = 2
_CHECKS_IF_KEPT: Final = 5
#: Seconds that are added to the interval for each copy that the program keeps, so that checks cost little CPU time.
_INTERVAL_PER_COPY: Final = 0.0005

_log = logging.getLogger("zyre")


class ReturnedValues:
    """The lists and dicts that a program has read from one state, such as "the state of 'HOME'". It warns once."""

    def __init__(self, host: Host, subject: str) -> None:
        self._host = host
        self._subject = subject
        self._copies: dict[int, Copy] = {}
        """The copies by their ``id``. Readers add to it without the lock."""
        self._serial = count()
        self._written: dict[Slot, int] = {}
        """For each key that the program has written since the last check, the serial number of that write."""
        self._dropped: Counter[Slot] = Counter()
        """For each key, the number of copies that the program has changed and dropped."""
        self._findings: dict[Slot, int] = {}
        """For each key with a changed copy, the number of checks in the background that have found it."""
        self._check_at = _FIRST_BATCH
        self._guard = ShieldedLock()
        self._has_thread = False
        self._parker: Parker | None = None
        self._is_over = False

    def watch(self, slot: Slot, value: T, encoded: bytes) -> T:
        """Remember a value that the program gets, and return it."""
        if type(value) in CONTAINERS and not self._is_over:
            if len(self._copies) >= self._check_at:
                self._check_now()
            self._copies[id(value)] = slot, next(self._serial), encoded, value
            if not self._has_thread:
                self._start_thread()
        return value

    def watch_all(self, section: str, values: dict[str, Any], encoded: dict[str, bytes]) -> None:
        """Like ``watch`` for many keys of a section. Both dicts have the same keys, in the same order."""
        if len(self._copies) >= self._check_at:
            self._check_now()
        copies = zip(zip(repeat(section), values), repeat(next(self._serial)), encoded.values(), values.values())
        found = {id(copy[3]): copy for copy in copies if type(copy[3]) in CONTAINERS}
        if found and not self._is_over:
            self._copies.update(found)
            if not self._has_thread:
                self._start_thread()

    def on_write(self, written: Mapping[Slot, bytes | None], values: Iterable[object] = ()) -> None:
        """Forget the copies of keys that the program has assigned or deleted. If one of the assigned ``values`` is a
        copy, it now stands for its new key."""
        if not (self._copies or self._dropped):
            return
        with self._guard:
            serial = next(self._serial)
            for slot in written:
                self._written[slot] = serial
                self._dropped.pop(slot, None)
                self._findings.pop(slot, None)
            for (slot, encoded), value in zip(written.items(), values, strict=False):
                if encoded is not None and id(value) in self._copies:
                    self._copies[id(value)] = slot, serial, encoded, value

    def finish(self) -> None:
        """Warn if a changed copy was not assigned, because the state is closed now."""
        with self._guard:
            changed = self._find_changed()
        self._warn_of_first(changed)
        self.end()

    def end(self) -> None:
        """Stop watching, and let the thread end."""
        with self._guard:
            self._is_over = True
            self._copies.clear()
            self._dropped.clear()
            parker, self._parker = self._parker, None
        if parker is not None:
            parker.wake()

    # -- checks ------------------------------------------------------------------------------------------------------

    def _check_now(self) -> None:
        with self._guard:
            changed = self._find_changed(only_dropped=True)
        if changed:
            self._warn_of_first(slot for slot in changed if self._dropped[slot] >= _MOST_DROPPED)

    def _start_thread(self) -> None:
        with self._guard:
            has_thread, self._has_thread = self._has_thread, True
        if not has_thread:
            self._host.spawn(self._check_regularly)

    def _check_regularly(self) -> None:
        """Check the copies while there are any, so that a program is also warned if it reads nothing more."""
        while True:
            parker = self._host.new_parker()
            with self._guard:
                if self._is_over:
                    return
                self._parker = parker
            parker.park(_CHECK_INTERVAL + _INTERVAL_PER_COPY * len(self._copies))
            with self._guard:
                changed = self._find_changed()
                self._findings = {slot: self._findings.get(slot, 0) + 1 for slot in changed}
                overdue = [slot for slot in changed if self._is_overdue(slot)]
                self._has_thread = False  # before the look at the copies: ``watch`` takes the opposite order
                goes_on = self._has_thread = bool(self._copies or changed)
            self._warn_of_first(overdue)
            if not goes_on:
                return

    def _is_overdue(self, slot: Slot) -> bool:
        return self._findings[slot] >= (_CHECKS_IF_DROPPED if slot in self._dropped else _CHECKS_IF_KEPT)

    def _find_changed(self, *, only_dropped: bool = False) -> set[Slot]:
        """Return the keys with changed copies, and forget the copies that the program cannot change any more. The
        caller must hold the lock."""
        written, self._written = self._written, {}
        if written:
            for identity, (slot, serial, _, _) in self._copies.copy().items():
                if serial < written.get(slot, 0):
                    del self._copies[identity]
        # First the references, then the content, because another thread may change a copy and then drop it.
        kept, dropped = split_by_use(list(self._copies.values()))
        for copy in dropped:
            del self._copies[id(copy[3])]
        self._dropped.update(changed_keys(dropped))
        self._check_at = 2 * len(kept) + _BATCH
        return {*self._dropped, *(() if only_dropped else changed_keys(kept))}

    def _warn_of_first(self, slots: Iterable[Slot]) -> None:
        slot = min(slots, default=None)
        if slot is None or self._is_over:
            return
        self.end()
        section, key = slot
        if slot == ALL_COUNTERS:
            what, remedy = "the dict state.counters of", "add to the counter: state.counter(name).add(1)"
        else:
            owner = f"state.map({section.removeprefix(MAP)!r})" if section else "state"
            what = f"a list or dict that it read from the key {key!r} in"
            remedy = f"assign it to the key: {owner}[{key!r}] = value"
        _log.warning(
            "the program has changed %s %s, but that was only a copy. To share the change, %s",
            *(what, self._subject, remedy),
        )
