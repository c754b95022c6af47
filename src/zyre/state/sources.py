"""Connects the lists and dicts that a program reads from a state to their keys, so that they write through."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import Any

from zyre.errors import StoreError
from zyre.state.content import Content
from zyre.state.replica import MAP, Slot
from zyre.state.values import MapClosed, StateError, encode_value
from zyre.support.live_values import Source

__all__ = ["CounterTotals", "KeySource", "check_open"]


def check_open(content: Content, slot: Slot, until: float | None) -> None:
    """Raise MapClosed if the deadline ``until`` for writes to a map has passed."""
    if until is not None and (late := content.time - until) > 0:
        raise MapClosed(slot[1], f"the map {slot[0].removeprefix(MAP)!r} was closed {late:.1f} s before")


class KeySource(Source):
    """The key from which a value was read. ``saved`` is the encoded value that the key must still have for a change."""

    __slots__ = ("_content", "_slot", "_until")

    def __init__(self, content: Content, slot: Slot, encoded: bytes, until: float | None) -> None:
        super().__init__(encoded)
        self._content = content
        self._slot = slot
        self._until = until

    def changing(self) -> AbstractContextManager[object]:
        return self._content.changing

    def before_change(self) -> None:
        self._content.begin_use()

    def save(self, value: Any) -> None:
        check_open(self._content, self._slot, self._until)
        encoded = encode_value(self._slot[1], value)
        try:
            self._content.replace(self._slot, self.saved, encoded, self)
        except StoreError:  # the write has taken effect, although it is not stored yet
            self.saved = encoded
            raise
        self.saved = encoded


class CounterTotals(Source):
    """The source of the dict ``state.counters``, which refuses all changes."""

    __slots__ = ()

    def __init__(self) -> None:
        super().__init__(None)

    def changing(self) -> AbstractContextManager[object]:
        return nullcontext()

    def save(self, value: Any) -> None:
        raise StateError("counters", "state.counters cannot be changed: use state.counter(name).add(1)")
