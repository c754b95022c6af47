"""Connects the parts of a value that a program has read to the stored data, which may have more fields."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from sys import getrefcount
from threading import RLock
from typing import Any, Final, NamedTuple, Protocol
from weakref import WeakValueDictionary

from zyre.conversion import UnsendableValue, WrongValue, read_plain, to_frames
from zyre.conversion.records import fields_of, is_record

__all__ = ["Origin", "Origins", "origins_of", "pairs", "registry"]


class Origin(NamedTuple):
    part: Any
    data: Any
    """The stored data of the part."""
    whole: Any
    """The stored data of the whole value."""


#: The origin of each part of a value, by the part's id.
type Origins = dict[int, Origin]


def origins_of(value: object, stored: bytes) -> Origins:
    """Return the stored data of each part of a value that was read from ``stored``, or saved as that."""
    with suppress(WrongValue, RecursionError):
        whole = read_plain((stored,))
        return {id(part): Origin(part, data, whole) for part, data in pairs(value, whole)}
    return {}


def pairs(value: Any, data: Any) -> Iterator[tuple[Any, Any]]:
    """Yield each part of a value that is written as a list or dict, together with that list or dict."""
    if type(data) not in (dict, list):
        return
    yield value, data
    parts: Iterable[tuple[Any, Any]] = ()
    if getattr(value, "__pydantic_root_model__", False):
        parts = [(value.root, data)]
    elif is_record(type(value)) and type(data) is dict:
        parts = ((getattr(value, field.name, None), data.get(field.key)) for field in fields_of(value.__class__))
    elif isinstance(value, Mapping) and type(data) is dict:
        is_by_key = all(key in data for key in value)
        parts = zip(value.values(), map(data.get, value) if is_by_key else data.values(), strict=False)
    elif isinstance(value, (list, tuple, deque)) and type(data) is list:
        parts = zip(value, data, strict=False)
    for part, item in parts:
        yield from pairs(part, item)


class _Holder(Protocol):
    @property
    def origins(self) -> Origins: ...


class _Registry:
    """Finds the origins of values that a program moves from one key to another."""

    def __init__(self) -> None:
        self._holders: WeakValueDictionary[int, _Holder] = WeakValueDictionary()
        """For the id of each part of a value that writes through, the source of that value."""
        self._by_id: dict[int, Origins] = {}
        """The origins for each value that doesn't write through, because it is immutable or its key was popped."""
        self._next_sweep = 0
        self._lock = RLock()

    def add_holder(self, holder: _Holder, origins: Origins) -> None:
        """Note that a value that writes through has these origins."""
        self._holders.update(dict.fromkeys(origins, holder))

    def add(self, value: object, stored: bytes) -> None:
        """Note that a value that doesn't write through was read from ``stored``."""
        with suppress(UnsendableValue):
            if to_frames(value) == (stored,):
                return
        if not (origins := origins_of(value, stored)):
            return
        with self._lock:
            if len(self._by_id) >= self._next_sweep:
                # Lists and tuples allow no weak references. If the program has dropped a value, only its origin and the
                # argument of ``getrefcount`` refer to it.
                self._by_id = {one: kept for one, kept in self._by_id.items() if getrefcount(kept[one].part) > 2}
                self._next_sweep = 2 * len(self._by_id)
            self._by_id[id(value)] = origins

    def find(self, value: object, encoded: bytes) -> Origins:
        """Return the origins of all parts of a value that have come from a state."""
        found: Origins = {}
        if self._by_id or self._holders:
            with suppress(WrongValue, RecursionError):
                for part, _ in pairs(value, read_plain((encoded,))):
                    if id(part) not in found:
                        holder = self._holders.get(id(part))
                        origins = self._by_id.get(id(part)) or (holder.origins if holder else {})
                        found |= origins if id(part) in origins else {}
        return found


registry: Final = _Registry()
