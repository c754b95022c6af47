"""Merges the *shown fields* of a guest's tabs: the small JSON object that other pages see beside the guest's name.

The last writer wins, field by field. Each change has a *stamp*: the cluster's time in microseconds, raised above all
stamps that its tab has seen. When a page ends, its changes are withdrawn, and those of the other tabs apply again. Each
tab retransmits its own changes after reconnecting. zyre-shown.js implements the page's side.

If a change would make the merged fields exceed the size limit, it is undone, and its tab gets the event ``refused``.

When a page's changes are withdrawn depends on how the page went away. After a reload, they are withdrawn when the new
page joins. After a close, they are withdrawn five seconds later, or when another tab joins. If the page crashed while
visible, they are withdrawn once another tab has been connected for about ten seconds, or else when the guest leaves. If
the page crashed while hidden, is asleep or is out of reach, they last for two minutes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.web.frames import json_text

__all__ = ["Change", "ShownFields", "read_changes"]

#: Tombstones of removed fields may take this multiple of the size limit. By default, that is about 1,000 short names.
_TOMBSTONE_SIZE_FACTOR: Final = 8
#: Bytes that a removed field takes in a frame, without its name.
_TOMBSTONE_OVERHEAD_BYTES: Final = 24


class Change(NamedTuple):
    """The last change of a field."""

    name: str
    stamp: int
    value: tuple[Any, ...] = ()
    """One value, or none if the field was removed."""


def _change_of(name: str, stamp: int, fields: dict[str, Any]) -> Change:
    """Return the change that makes a field equal to the one in ``fields``."""
    return Change(name, stamp, (fields[name],) if name in fields else ())


def read_changes(records: object) -> list[Change]:
    """Decode the changes in a frame. Raises DecodeError."""
    if not isinstance(records, list):
        raise DecodeError("the changes of shown fields are not a list")
    changes = []
    for record in records:
        match record:
            case [str(name), int(stamp), *value] if len(value) < 2 and abs(stamp) < 1 << 53:
                changes.append(Change(name, stamp, tuple(value)))
            case _:
                raise DecodeError("a change of a shown field is not a list of its name, stamp and value")
    return changes


class ShownFields:
    """The fields of one guest, which have at most ``limit`` bytes."""

    def __init__(self, limit: int) -> None:
        self.text = "{}"
        """The fields as JSON."""
        self.version = 0
        """Rises with each change."""
        self.latest = 0
        """The highest stamp."""
        self.corrected = 0
        """The last ``version`` in which we raised the stamp of a change. The tab that made the change must receive it
        back, to learn the new stamp."""
        self._limit = limit
        self._values: dict[str, Any] = {}
        self._changes: dict[str, tuple[int, Change]] = {}
        """The last change of each field, together with the ``version`` that the change has produced."""
        self._made: dict[str, dict[str, Change]] = {}
        """For each field, the last change of each living tab."""

    @property
    def values(self) -> Mapping[str, Any]:
        """The fields. A change replaces this object, so any thread may read it."""
        return self._values

    def since(self, version: int) -> list[list[Any]]:
        """Return the changes after a version, for a frame."""
        return [[name, stamp, *value] for made, (name, stamp, value) in self._changes.values() if made > version]

    def merge(self, changes: Iterable[Change], tab: str = "") -> bool:
        """Apply those changes from a tab that are newer than the ones we have.

        Returns False if the new values would exceed the size limit. The fields then keep their old values, but get
        higher stamps, so that the tab undoes its changes.
        """
        own = [one for one in changes if self._is_new(one, tab)]
        new = [one for one in own if all(one.stamp > other.stamp for other in self._made.get(one.name, {}).values())]
        removals = [one for one in new if not one.value]
        fits = self._apply(new)
        if not fits:
            self._apply(removals + [_change_of(name, stamp + 1, self._values) for name, stamp, value in new if value])
        for change in own:
            # Once a field is removed, the older values of other tabs must not come back, so we drop them. Values are
            # thus stored only for fields that are shown, which bounds the memory.
            if change.name not in self._values and not change.value:
                self._keep_only_removals(change.name)
            if not change.value or (fits and change.name in self._values):
                self._made.setdefault(change.name, {})[tab] = change
        if removals or not fits:
            self._forget_removed()
        return fits

    def end(self, tab: str) -> None:
        """Take back the changes of a tab, because its page has ended."""
        following = []
        for name, made in self._made.items():
            if made.pop(tab, None) is not None:
                change = max(made.values(), key=lambda one: one.stamp, default=Change(name, 0))
                if repr(change.value) != repr(_change_of(name, 0, self._values).value):  # 1 == True
                    following.append(change)
        if not self._apply(following):  # the other tabs' values exceed the size limit, so remove those fields
            self._apply([Change(one.name, 0) for one in following])
        self._forget_removed()

    def _is_new(self, change: Change, tab: str) -> bool:
        before = self._made.get(change.name, {}).get(tab)
        return before is None or change.stamp > before.stamp

    def _keep_only_removals(self, name: str) -> None:
        self._made[name] = {tab: one for tab, one in self._made.get(name, {}).items() if not one.value}

    def _apply(self, changes: list[Change]) -> bool:
        values = dict(self._values)
        for name, _, value in changes:
            if value:
                values[name] = value[0]
            else:
                values.pop(name, None)
        try:
            text = json_text(values)
        except ValueError, RecursionError:
            return False
        if len(text.encode()) > self._limit:
            return False
        self._values, self.text = values, text
        for name, given, value in changes:
            self.version += 1
            # When a page ends, an older change of another tab applies again. Tabs ignore a change unless its stamp is
            # higher than the one that they have, so we raise the stamp.
            stamp = max(given, self._changes[name][1].stamp + 1) if name in self._changes else given
            if stamp != given:
                self.corrected = self.version
            self.latest = max(self.latest, stamp)
            self._changes[name] = self.version, Change(name, stamp, value)
        return True

    def _forget_removed(self) -> None:
        room = _TOMBSTONE_SIZE_FACTOR * self._limit
        removed = [(stamp, name) for _, (name, stamp, value) in self._changes.values() if not value]
        for _, name in sorted(removed, reverse=True):
            room -= len(name) + _TOMBSTONE_OVERHEAD_BYTES
            if room < 0:
                del self._changes[name]
                self._made.pop(name, None)
