"""Decides whether an assignment rests on an earlier read of its key, and so is an update.

We cannot follow a value through the program. So an assignment after a read counts as an update, however late it comes,
unless there is a sign that the two are unrelated: see ``_is_base``.
"""

from __future__ import annotations

import threading
from itertools import islice
from typing import Any, Final
from weakref import WeakKeyDictionary

from zyre.state.lost_updates import is_rewrite
from zyre.state.replica import Replica, Slot
from zyre.support.system.callers import current_task

__all__ = ["Readers", "Reads"]

#: An assignment that follows a read of its key within this many seconds always counts as an update.
_MOMENT: Final = 0.5
#: If a thread has read this many keys without writing them, the older half is forgotten. Each takes about 200 bytes.
_MAX_READS: Final = 100_000

#: The value that was read, and the time.
type _Read = tuple[bytes | None, float]


class Reads:
    """What one thread or task has read from one state, and has not written since."""

    def __init__(self) -> None:
        self._found: dict[Slot, _Read] = {}
        self._empty: tuple[str, float | None] | None = None
        """The section that was last found empty, as with ``if not state``, and the time of the first write after it."""
        self._changed: tuple[object, Slot, bytes, float] | None = None
        """If the last write was a change in place: the source of the value, its key, the new value and the time."""

    def note(self, slot: Slot, value: bytes | None, now: float) -> None:
        found = self._found
        earlier = found.pop(slot, None)  # the oldest reads are forgotten first
        if earlier is None and len(found) >= _MAX_READS:
            found = self._found = dict(islice(found.items(), _MAX_READS // 2, None))
        found[slot] = value, now

    def note_empty(self, section: str) -> None:
        """Remember that a section was empty. The next writes there rest on missing keys."""
        self._empty = section, None

    def note_change(self, slot: Slot, value: bytes, now: float, source: object) -> None:
        """Remember that ``source`` has changed a value in place."""
        self.refresh(slot, value)
        self._changed = source, slot, value, now

    def refresh(self, slot: Slot, value: bytes | None) -> None:
        """If a key was read, let the next write rest on this newer value instead."""
        if (read := self._found.get(slot)) is not None:
            self._found[slot] = value, read[1]

    def repeats_change(self, slot: Slot, value: bytes, now: float, source: object) -> bool:
        """Whether an assignment only repeats the last change in place, as at the end of ``state["cast"] += ["Ann"]``.
        A second write could replace a value that has arrived in between."""
        changed = self._changed
        return changed is not None and changed[:3] == (source, slot, value) and now < changed[3] + _MOMENT

    def forget(self, slot: Slot) -> None:
        """Let no later write rest on the reads of a key so far."""
        self._found.pop(slot, None)
        self._changed = None

    def take_bases(self, values: dict[Slot, bytes | None], replica: Replica, now: float) -> dict[Slot, bytes | None]:
        """Return the values on which writes rest, and forget the reads of their keys. A deletion rests on none."""
        self._changed = None
        bases: dict[Slot, bytes | None] = {}
        empty = self._empty_section(now) if self._empty else None
        for slot, value in values.items() if self._found or empty is not None else ():
            read = self._found.pop(slot, None)
            if value is None:
                continue
            # However long ago a key was found missing, the caller knows no better while it still is.
            if (slot[0] == empty or (read is not None and read[0] is None)) and replica.get(slot) is None:
                bases[slot] = None
            elif read is not None and _is_base(read, value, now):
                bases[slot] = read[0]
        return bases

    def _empty_section(self, now: float) -> str | None:
        section, written_at = self._empty or ("", None)
        if written_at is None:
            self._empty = section, now
        elif now >= written_at + _MOMENT:
            self._empty = None
            return None
        return section


def _is_base(read: _Read, value: bytes, now: float) -> bool:
    """Whether a value may have been computed from a read."""
    base, read_at = read
    return now < read_at + _MOMENT or is_rewrite(base, value)


class Readers(threading.local):
    """Keeps the reads of each thread and task apart."""

    def __init__(self) -> None:
        self._of_thread = Reads()
        self._of_tasks: WeakKeyDictionary[Any, Reads] = WeakKeyDictionary()

    def own(self) -> Reads:
        """Return the reads of the calling task, or else of the calling thread."""
        if (task := current_task()) is None:
            return self._of_thread
        return self._of_tasks.get(task) or self._of_tasks.setdefault(task, Reads())
