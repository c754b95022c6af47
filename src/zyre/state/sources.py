"""Connects the values that a program reads from a state to their keys, so that they write through."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext, suppress
from math import isfinite
from typing import Any, Self, cast

from zyre.conversion import UnsendableValue, to_frames
from zyre.errors import StoreError
from zyre.state.content import Content
from zyre.state.live_objects import adopt, connect, unwatch
from zyre.state.origins import Origins, origins_of, registry
from zyre.state.overwriting import encode_over, has_fields
from zyre.state.replica import MAP, Slot
from zyre.state.values import MapClosed, StateError
from zyre.support.live_values import LiveDict, LiveList, Source

__all__ = ["CounterTotals", "KeySource", "ObjectSource", "check_open"]


def check_open(content: Content, slot: Slot, until: float | None) -> None:
    """Raise MapClosed if the deadline ``until`` for writes to a map has passed."""
    if until is not None and (late := content.time - until) > 0:
        raise MapClosed(slot[1], f"the map {slot[0].removeprefix(MAP)!r} was closed {late:.1f} s before")


class KeySource(Source):
    """The key from which a value was read. ``saved`` is the encoded value that the key must still have for a change.
    The value has only the types of JSON."""

    # The last four belong to ``ObjectSource``. They are here so that an instance can change to that class.
    __slots__ = ("_content", "_slot", "_until", "__weakref__", "_annotation", "_origins", "_records")

    _annotation: Any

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
        encoded = self._encode(value)
        try:
            self._content.replace(self._slot, self.saved, encoded, self)
        except StoreError:  # the write has taken effect, although it is not stored yet
            self._note_saved(value, encoded)
            raise
        self._note_saved(value, encoded)

    def _encode(self, value: Any) -> bytes:
        return encode_over(self._slot[1], value, Any, self.saved)

    def _note_saved(self, value: Any, encoded: bytes) -> None:
        self.saved = encoded
        if type(self) is KeySource and not _is_json(value):  # the program has added an object that may change, too
            self.__class__ = ObjectSource
            cast("ObjectSource", self).begin(Any)


class ObjectSource(KeySource):
    """The key of a value with any parts, such as dataclasses, sets and arrays. Its snapshot is the value's frame."""

    __slots__ = ()

    _origins: tuple[Origins, Origins]
    """For the present parts and for those that the last change has removed, what the state has stored of them."""
    _records: list[int]
    """The ids of the objects that report the assignments to their fields."""

    def begin(self, annotation: Any) -> Self:
        """Complete the construction."""
        self._annotation, self._origins, self._records = annotation, ({}, {}), []
        return self

    @property
    def origins(self) -> Origins:
        """What the state has stored of the value's parts, if that is more than their classes know."""
        return self._origins[1] | self._origins[0]

    def live(self, value: Any) -> Any:
        whole = adopt(self, value)
        self._note_change(whole, adopts=False)
        return whole

    @property
    def was_bypassed(self) -> bool:
        snapshot, whole = self._snapshot, self.whole
        return snapshot is not None and whole is not None and _snapshot_of(whole) != snapshot

    def release(self) -> None:
        unwatch(self, self._records)
        self._origins, self._records = ({}, {}), []
        super().release()

    def _encode(self, value: Any) -> bytes:
        return encode_over(self._slot[1], value, self._annotation, self.saved, is_in_place=True)

    def _note_change(self, whole: Any, *, adopts: bool) -> None:
        snapshot = None
        with suppress(RecursionError):  # the value contains itself, so its save has raised
            if adopts:
                adopt(self, whole)
            snapshot = _snapshot_of(whole)
        has_more = snapshot != self.saved and has_fields(self._annotation)
        before = self._origins[0]
        present = origins_of(whole, self.saved) if has_more or before else {}
        self._origins = present if has_more else {}, {one: before[one] for one in before.keys() - present}
        registry.add_holder(self, self._origins[0])
        kept = [origin.part for origins in self._origins for origin in origins.values()]
        self._parts, self._links, self._records = connect(self, whole, self._parts, self._records, kept)
        self._snapshot = snapshot


def _is_json(value: object) -> bool:
    """Whether a value has only the types of JSON. It must not contain itself."""
    if type(value) is list or type(value) is LiveList:
        return all(map(_is_json, value))
    if type(value) is dict or type(value) is LiveDict:
        return all(type(key) is str and _is_json(item) for key, item in value.items())
    return type(value) in (type(None), bool, int, str) or (type(value) is float and isfinite(value))


def _snapshot_of(value: object) -> bytes | str:
    try:
        return to_frames(value)[0]
    except UnsendableValue as error:
        return str(error)


class CounterTotals(Source):
    """The source of the dict ``state.counters``, which refuses all changes."""

    __slots__ = ()

    def __init__(self) -> None:
        super().__init__(None)

    def changing(self) -> AbstractContextManager[object]:
        return nullcontext()

    def save(self, value: Any) -> None:
        raise StateError("counters", "state.counters cannot be changed: use state.counter(name).add(1)")
