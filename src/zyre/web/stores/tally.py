"""Counts the entries that guests have in the maps of a state. Pages do the same in zyre-tally.js."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import count
from typing import Final

from zyre.state.replica import MAP
from zyre.web.frames import json_text

__all__ = ["Tally", "marks_of", "owner_of"]

_OWNED: Final = re.compile(r"[0-9A-F]{32}(?= |\Z)")
#: Pages always get the counts of this many of the most frequent values. There has to be a limit, or every free-text
#: answer would be sent to every phone.
_MIN_LISTED_VALUES: Final = 100
#: Pages also get less frequent values, up to this total length. It is enough for all options of a vote.
_MAX_LISTED_CHARS: Final = 4000


def owner_of(section: str, key: str) -> str:
    """Return the uuid in the key "UUID" or "UUID NAME" of a map, and an empty text for any other key."""
    return found[0] if section.startswith(MAP) and (found := _OWNED.match(key)) else ""


def marks_of(key: str, value: object) -> frozenset[tuple[str, str]]:
    """Return the counters that a guest's map entry contributes to. Each is a pair of a kind and a value in JSON."""
    _, space, name = key.partition(" ")
    if space:
        return frozenset({("names", json_text(name))})
    kind, values = ("items", value) if isinstance(value, list) else ("values", [value])
    marks = {(kind, _as_json(one)) for one in values if isinstance(one, str | int | float) and one != ""}
    return frozenset(marks and {*marks, ("guests", "null")})


def _as_json(value: str | float) -> str:
    is_whole = isinstance(value, float) and value.is_integer() and abs(value) <= 1 << 53  # 1.0 is 1 in a page
    return json_text(int(value) if is_whole else value)


class Tally:
    """The counts of one kind in one map. With ``is_limited``, pages get only the most frequent values."""

    def __init__(self, is_limited: bool) -> None:
        self._is_limited = is_limited
        self._counts: dict[str, int] = {}
        self._ranks: dict[str, int] = {}
        """The order in which the values have appeared. It decides between equal counts."""
        self._numbers = count()
        self._changed: set[str] = set()
        self._listed: set[str] = set()

    def __bool__(self) -> bool:
        return bool(self._counts)

    def add(self, value: str, amount: int) -> None:
        """Change the count of a value."""
        self._changed.add(value)
        if total := self._counts.get(value, 0) + amount:
            self._counts[value] = total
            self._ranks.setdefault(value, next(self._numbers))
        else:
            del self._counts[value], self._ranks[value]

    def take(self) -> dict[str, tuple[int, int] | None]:
        """Return the updates for pages since the last call: for each changed value its count and rank, or None if pages
        must remove the value."""
        changed, self._changed = self._changed, set()
        if self._is_limited:
            before, self._listed = self._listed, set(self._most_frequent())
            changed |= before ^ self._listed
        listed = self._listed if self._is_limited else self._counts
        return {value: (self._counts[value], self._ranks[value]) if value in listed else None for value in changed}

    def _most_frequent(self) -> Iterator[str]:
        size = 0
        for place, value in enumerate(sorted(self._counts, key=self._counts.__getitem__, reverse=True)):
            size += len(value)
            if place >= _MIN_LISTED_VALUES and size > _MAX_LISTED_CHARS:
                return
            yield value
