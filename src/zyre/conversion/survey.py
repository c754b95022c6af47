"""Finds out whether msgspec would write a value unchanged, and refuses a huge value before anything is copied.

Each value is surveyed, so this must be fast. We go through the value level by level, and handle all parts of one class
in a single call.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping, MappingView, Set
from datetime import date, datetime, time
from enum import Enum
from functools import lru_cache
from itertools import chain
from math import isfinite
from operator import attrgetter
from typing import Any, Final, NamedTuple

from zyre.conversion import models
from zyre.conversion.arrays.layout import MAX_JSON_BYTES
from zyre.conversion.faults import TOO_DEEP, Fault, too_large
from zyre.conversion.kinds import CACHED_TYPES, is_model
from zyre.conversion.records import fields_of, has_own_code, is_record
from zyre.conversion.times import is_fixed

__all__ = ["Survey", "survey"]

#: Maximum nesting depth. It also ends the survey of a value that contains itself.
_MAX_DEPTH: Final = 1000
#: Each element of a list or dict takes at least this many bytes of JSON.
_BYTES_PER_ELEMENT: Final = 2
_ALWAYS_EXACT: Final = frozenset((type(None), bool, int))


class Survey(NamedTuple):
    is_json: bool
    """Whether the JSON of msgspec has all of the value."""
    kinds: frozenset[type]
    """The classes of the value's parts."""


class _Kind(NamedTuple):
    """How to survey a list of values of one class."""

    are_json: Callable[[list[Any]], bool]
    parts: Callable[[list[Any]], Iterable[Any]] | None = None
    bytes_per_length: int = 0
    """The least size of a value in JSON, for each unit of its ``len``."""


def survey(value: object) -> Survey:
    """Raises Fault if the value is too large or too deep."""
    level, is_json, room = [value], True, MAX_JSON_BYTES
    found: set[type] = set()
    for _ in range(_MAX_DEPTH):
        kinds = set(map(type, level))
        found |= kinds
        below: list[Any] = []
        for kind in kinds - _ALWAYS_EXACT:
            values = level if len(kinds) == 1 else [part for part in level if type(part) is kind]
            are_json, parts, bytes_per_length = _kind_of(kind)
            if bytes_per_length and (room := room - bytes_per_length * sum(map(len, values))) < 0:
                raise too_large(MAX_JSON_BYTES - room)
            is_json = is_json and are_json(values)
            if parts is not None:
                try:
                    below += parts(values)
                except Exception:  # a field is missing, or a property has raised; ``to_plain`` will name it
                    is_json = False
        if not below:
            return Survey(is_json, frozenset(found))
        if len(below) * _BYTES_PER_ELEMENT > MAX_JSON_BYTES:
            raise too_large(len(below) * _BYTES_PER_ELEMENT)
        level = below
    raise Fault(TOO_DEEP)


def _always(_: object) -> bool:
    return True


def _never(_: object) -> bool:
    return False


def _have_text_keys(dicts: list[dict[Any, Any]]) -> bool:
    return set(map(type, chain.from_iterable(dicts))) <= {str}


def _keys_and_values(mappings: list[Mapping[Any, Any]]) -> Iterable[Any]:
    return chain(chain.from_iterable(mappings), chain.from_iterable(mapping.values() for mapping in mappings))


def _have_fixed_zones(moments: list[datetime | time]) -> bool:
    zones = {id(zone): zone for zone in map(attrgetter("tzinfo"), moments)}  # a zone need not be hashable
    return all(map(is_fixed, zones.values()))


_BUILT_IN: Final[dict[type, _Kind]] = {
    float: _Kind(lambda numbers: isfinite(sum(numbers))),
    str: _Kind(_always, None, 1),
    dict: _Kind(_have_text_keys, _keys_and_values, _BYTES_PER_ELEMENT),
    date: _Kind(_always),
    **dict.fromkeys((datetime, time), _Kind(_have_fixed_zones)),
    **dict.fromkeys((list, tuple, set, frozenset), _Kind(_always, chain.from_iterable, _BYTES_PER_ELEMENT)),
}


@lru_cache(CACHED_TYPES)
def _kind_of(kind: type) -> _Kind:
    if kind in _BUILT_IN:
        return _BUILT_IN[kind]
    if issubclass(kind, Enum):
        is_simple = all(type(member.value) in (str, int) for member in kind)
        return _Kind(_always if is_simple else _never)
    if is_model(kind):
        return _Kind(models.have_all_fields_set, models.parts_of)
    if is_record(kind):
        return _record_kind(kind)
    if issubclass(kind, Mapping):
        return _Kind(_never, _keys_and_values, _BYTES_PER_ELEMENT)
    if issubclass(kind, range):
        return _Kind(_never, None, _BYTES_PER_ELEMENT)
    if issubclass(kind, (list, tuple, Set, MappingView, deque)):
        return _Kind(_never, chain.from_iterable, _BYTES_PER_ELEMENT)
    return _Kind(_always if (kind.__module__, kind.__name__) in (("uuid", "UUID"), ("decimal", "Decimal")) else _never)


def _record_kind(kind: type) -> _Kind:
    fields = fields_of(kind)
    # msgspec leaves out the private fields of attrs, and fields that the constructor has not assigned.
    is_json = all(field.parameter == field.name for field in fields) and not has_own_code(kind)
    getters = [attrgetter(field.name) for field in fields]
    return _Kind(_always if is_json else _never, lambda records: [get(record) for get in getters for record in records])
