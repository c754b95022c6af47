"""Finds out whether msgspec would write a value unchanged, and refuses a huge value before anything is copied.

Each value is surveyed, so the loop over the usual types makes no calls.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Mapping, MappingView, Set
from datetime import datetime, time, tzinfo
from enum import Enum
from math import isfinite
from operator import attrgetter
from typing import Any, Final

from zyre.conversion import models
from zyre.conversion.arrays.layout import MAX_JSON_BYTES
from zyre.conversion.faults import too_large
from zyre.conversion.kinds import cached_by_type, is_model
from zyre.conversion.records import fields_of, has_properties, is_record
from zyre.conversion.times import is_fixed
from zyre.support.live_values import LiveDict, LiveList

__all__ = [
    "BYTES_PER_ELEMENT",
    "FEW_ELEMENTS",
    "LARGEST_EXACT",
    "BoundedDeque",
    "NotJson",
    "is_written_alike",
    "survey",
]

#: Each element of a list or dict takes at least this many bytes of JSON.
BYTES_PER_ELEMENT: Final = 2
#: A list with more elements is first tested for having only numbers, which is faster than a loop.
FEW_ELEMENTS: Final = 32
LARGEST_EXACT: Final = 2**53
_NUMBERS: Final = frozenset((bool, int, float))
_WRITTEN_ALIKE: Final = (("datetime", "date"), ("uuid", "UUID"), ("decimal", "Decimal"))

type _Parts = Callable[[Any], Collection[Any]]


class NotJson:
    """In the result of a survey, this means that the JSON of msgspec would not have all of the value."""


class BoundedDeque:
    """In the result of a survey, this stands for a deque with a ``maxlen``."""


def survey(value: object) -> set[type]:
    """Return the classes of a value's parts, except for the basic types of JSON. ``float``, ``dict`` and ``tzinfo``
    are included only if they are a reason for NotJson, and ``int`` only if a float could not hold it.

    Raises Fault if the value is too large, and RecursionError.
    """
    found: set[type] = set()
    _visit((value,), found, MAX_JSON_BYTES)
    return found


def _visit(parts: Collection[Any], found: set[type], room: int) -> int:
    """Return how many of the ``room`` bytes of JSON are left after these parts, at most."""
    room -= BYTES_PER_ELEMENT * (count := len(parts))
    if room < 0:
        raise too_large(MAX_JSON_BYTES - room)
    if count > FEW_ELEMENTS and _are_finite_numbers(parts):
        return room
    for part in parts:
        kind = type(part)
        if kind is str:
            room -= len(part)
        elif kind is float:
            if not isfinite(part):
                found |= {NotJson, float}
        elif kind is int:
            if not -LARGEST_EXACT <= part <= LARGEST_EXACT:
                found.add(int)
        elif kind is bool or part is None:
            pass
        elif kind is list or kind is tuple or kind is LiveList:
            room = _visit(part, found, room)
        elif kind is dict or kind is LiveDict:
            for key in part:
                if type(key) is str:
                    room -= len(key)
                else:
                    found |= {NotJson, dict, type(key)}
            room = _visit(part.values(), found, room)
        elif kind is datetime or kind is time:
            found.add(kind)
            if not is_fixed(part.tzinfo):
                found |= {NotJson, tzinfo}
        else:
            room = _visit_object(part, found, room)
    if room < 0:
        raise too_large(MAX_JSON_BYTES - room)
    return room


def _are_finite_numbers(parts: Collection[Any]) -> bool:
    kinds = set(map(type, parts))
    if not kinds <= _NUMBERS or (int in kinds and max(map(abs, parts)) > LARGEST_EXACT):
        return False
    return isfinite(sum(parts))


def _visit_object(value: Any, found: set[type], room: int) -> int:
    found.add(kind := type(value))
    is_json, parts_of = _look_at(kind)
    if not is_json or (parts_of is models.parts_of and not models.has_all_fields_set(value)):
        found.add(NotJson)
    if kind is deque and value.maxlen is not None:
        found.add(BoundedDeque)
    if parts_of is None:
        return room
    try:
        parts = parts_of(value)
    except Exception:  # a field is missing, or a property has raised; ``to_plain`` will name it
        found.add(NotJson)
        return room
    return _visit(parts, found, room)


def is_written_alike(kind: type) -> bool:
    """Whether msgspec writes the instances of a class as we do."""
    return _look_at(kind)[0]


@cached_by_type
def _look_at(kind: type) -> tuple[bool, _Parts | None]:
    """Return whether msgspec writes a class as we do, and the function that gives the parts of an instance."""
    if issubclass(kind, Enum):
        return all(type(member.value) in (str, int) for member in kind), None
    if is_model(kind):
        return True, models.parts_of
    if is_record(kind):
        fields = fields_of(kind)
        # msgspec leaves out the private fields of attrs, and fields that the constructor has not assigned.
        is_json = all(field.parameter == field.name for field in fields) and not has_properties(kind)
        names = [field.name for field in fields]
        return is_json, attrgetter(*names) if len(names) > 1 else lambda one: [getattr(one, name) for name in names]
    if issubclass(kind, Mapping):
        return False, lambda mapping: (mapping.keys(), mapping.values())
    if issubclass(kind, (list, tuple, Set, MappingView, deque, range)):
        return False, lambda collection: collection
    return (kind.__module__, kind.__name__) in _WRITTEN_ALIKE, None
