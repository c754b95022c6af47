"""Conversion hooks for lists, sets, tuples and dicts.

They replace the hooks of cattrs for two reasons. cattrs accepts any iterable, so the string "abc" would become a list
of three strings. It also collects the errors of all elements, which takes seconds for a long list; these hooks stop at
the first error.
"""

from __future__ import annotations

import json
from collections import Counter, OrderedDict, abc, defaultdict, deque
from collections.abc import Iterable
from contextvars import ContextVar
from itertools import repeat
from typing import Any, Final, get_args, get_origin

from cattrs import BaseConverter

from zyre.conversion.faults import Fault, mismatch, shorten, step_to
from zyre.conversion.scalars import Hook

__all__ = [
    "collection_hook",
    "inner_hook",
    "is_collection",
    "is_fixed_tuple",
    "is_mapping",
    "mapping_hook",
    "tuple_hook",
]

#: The class that is built for each annotation.
_COLLECTIONS: Final[dict[Any, Any]] = {
    **{kind: kind for kind in (list, tuple, set, frozenset, deque)},
    **dict.fromkeys((abc.Iterable, abc.Collection, abc.Sequence, abc.MutableSequence), list),
    abc.Set: frozenset,
    abc.MutableSet: set,
}
_MAPPINGS: Final[dict[Any, Any]] = {
    **{kind: kind for kind in (dict, OrderedDict, Counter)},
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
    defaultdict: lambda pairs: defaultdict(None, pairs),
}
#: Defence against hash flooding. Python does not randomise the hashes of numbers, so a peer could send many keys with
#: the same hash, which would take quadratic time to insert.
_MAX_EQUAL_HASHES: Final = 100

_being_made: Final[ContextVar[tuple[Any, ...]]] = ContextVar("annotations", default=())


def inner_hook(annotation: Any, converter: BaseConverter) -> Hook:
    """Return the hook for a type that is nested in another type, such as the element type of a list. Handles recursive
    types."""
    outer = _being_made.get()
    if annotation in outer:  # the type contains itself, so its hook is looked up for each value
        return converter.structure
    token = _being_made.set((*outer, annotation))
    try:
        return converter.get_structure_hook(annotation)
    except RecursionError:  # how cattrs reports a dataclass that contains itself
        return converter.structure
    finally:
        _being_made.reset(token)


def is_collection(annotation: Any) -> bool:
    return (get_origin(annotation) or annotation) in _COLLECTIONS


def collection_hook(annotation: Any, converter: BaseConverter) -> Hook:
    kind = _COLLECTIONS[get_origin(annotation) or annotation]
    element = (*get_args(annotation), Any)[0]
    part = (inner_hook(element, converter), element)

    def read_collection(data: object, _: object) -> object:
        if not isinstance(data, list):
            raise mismatch("a list", data)
        items = data if element is Any else _read_items(data, repeat(part))
        if kind in (set, frozenset):
            _check_hashes(items)
        return items if kind is list else kind(items)

    return read_collection


def is_fixed_tuple(annotation: Any) -> bool:
    return get_origin(annotation) is tuple and bool(get_args(annotation)) and ... not in get_args(annotation)


def tuple_hook(annotation: Any, converter: BaseConverter) -> Hook:
    parts = [(inner_hook(element, converter), element) for element in get_args(annotation)]

    def read_tuple(data: object, _: object) -> object:
        if not isinstance(data, list) or len(data) != len(parts):
            raise mismatch(f"a list of length {len(parts)}", data)
        return tuple(_read_items(data, parts))

    return read_tuple


def _read_items(data: list[Any], parts: Iterable[tuple[Hook, Any]]) -> list[Any]:
    items: list[Any] = []
    try:
        for item, (hook, annotation) in zip(data, parts, strict=False):
            items.append(hook(item, annotation))
    except Fault as fault:
        fault.within(step_to(len(items)))
        raise
    return items


def is_mapping(annotation: Any) -> bool:
    return (get_origin(annotation) or annotation) in _MAPPINGS


def mapping_hook(annotation: Any, converter: BaseConverter) -> Hook:
    kind = _MAPPINGS[get_origin(annotation) or annotation]
    key_type, item_type = (*get_args(annotation), Any, Any)[:2]
    key_hook, item_hook = inner_hook(key_type, converter), inner_hook(item_type, converter)

    def read_mapping(data: object, _: object) -> object:
        if not isinstance(data, dict):
            raise mismatch("a dict", data)
        keys = [_read_key(key, key_hook, key_type) for key in data]
        _check_hashes(keys)
        items = []
        for key, item in data.items():
            try:
                items.append(item_hook(item, item_type))
            except Fault as fault:
                fault.within(step_to(key))
                raise
        mapping = dict(zip(keys, items, strict=True))
        return mapping if kind is dict else kind(mapping)

    return read_mapping


def _read_key(key: Any, hook: Hook, annotation: Any) -> Any:
    """Convert the key of a dict to its annotated type.

    JSON has only strings as keys. So if a string does not fit the type, try the number, boolean or None that it spells.
    If an integer does not fit, try it as a string.
    """
    try:
        return hook(key, annotation)
    except Fault as fault:
        problem = fault.problem
    try:
        return hook(str(key) if type(key) is int else json.loads(key), annotation)
    except Fault, ValueError, TypeError:
        raise Fault(f"has a wrong key: it {shorten(problem, 300)}") from None


def _check_hashes(keys: list[Any]) -> None:
    try:
        counts = Counter(map(hash, keys))
    except TypeError as error:
        raise Fault(f"has an element that cannot be in a set, or be a key ({error})") from None
    if max(counts.values(), default=0) > _MAX_EQUAL_HASHES:
        raise Fault(f"has more than {_MAX_EQUAL_HASHES} keys or elements with the same hash")
