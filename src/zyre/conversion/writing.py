"""Turns the values of a program into plain data. This needs no annotation, because each object has its class."""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Callable, Mapping, MappingView, Set
from dataclasses import fields, is_dataclass
from datetime import date, time, timedelta
from enum import Enum
from functools import lru_cache
from operator import attrgetter
from typing import Any, Final

from zyre.conversion.arrays.layout import KEY_LIMIT
from zyre.conversion.arrays.plain import plain_number
from zyre.conversion.arrays.sources import elements_of
from zyre.conversion.faults import Fault, UnsendableValue, shorten, step_to
from zyre.conversion.integer_keys import IntegerKey
from zyre.conversion.kinds import CACHED_TYPES, is_model, is_written_as_text

__all__ = ["TOO_DEEP", "simplify", "to_plain"]

TOO_DEEP: Final = "is nested too deeply, or contains itself"
_LEAVES: Final = frozenset((type(None), bool, int, float, str, bytes, complex))


def to_plain(value: object, name: str = "value") -> Any:
    """Return a value as plain data. Arrays are not copied. Raises UnsendableValue, in which the value has this name."""
    try:
        return _to_plain(value)
    except Fault as fault:
        raise UnsendableValue(fault.path_from(name), fault.problem) from fault.__cause__
    except RecursionError:
        raise UnsendableValue(name, TOO_DEEP) from None


def simplify(value: Any) -> Any:
    """Replace an object that JSON cannot encode with a simpler one, such as a dataclass with a dict of its fields. The
    fields themselves are not converted.

    This is the ``default`` hook of the JSON encoder, so it raises TypeError if there is no simpler form.
    """
    simplifier = _simplifier_of(value.__class__)
    return plain_number(value) if simplifier is None else simplifier(value)


def _to_plain(value: Any) -> Any:
    if type(value) in _LEAVES:
        return value
    if isinstance(value, dict):
        return _dict_to_plain(value, step_to)
    if isinstance(value, (list, tuple)):
        return [_part_to_plain(item, index, step_to) for index, item in enumerate(value)]
    try:
        simplifier = _simplifier_of(value.__class__)
        if simplifier is None:
            return _leaf_to_plain(value)
        simpler = simplifier(value)
    except Fault, RecursionError:
        raise
    except Exception as error:  # the properties and serializers of a program's class may raise anything
        raise Fault(f"cannot be sent: {error}") from error
    if isinstance(simpler, dict) and not isinstance(value, Mapping):
        return _dict_to_plain(simpler, ".{}".format)
    return _to_plain(simpler)


def _dict_to_plain(value: dict[Any, Any], step: Callable[[Any], str]) -> dict[str, Any]:
    plain = {_key_to_text(key): _part_to_plain(item, key, step) for key, item in value.items()}
    if len(plain) < len(value):
        raise Fault("has two keys with the same text, such as 1 and '1', but JSON can hold only one of them")
    return plain


def _part_to_plain(part: object, key: object, step: Callable[[Any], str]) -> Any:
    try:
        return _to_plain(part)
    except Fault as fault:
        fault.within(step(key))
        raise


def _key_to_text(key: object) -> str:
    plain = _to_plain(key)
    if isinstance(plain, str):
        return plain
    if isinstance(plain, int) and not isinstance(plain, bool) and abs(plain) < KEY_LIMIT:
        return IntegerKey(int(plain))
    if plain is None or isinstance(plain, (int, float)):
        return json.dumps(plain)
    raise Fault(f"has the key {shorten(repr(key))}, which JSON cannot hold: send list(the_dict.items()) instead")


def _leaf_to_plain(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray)) or (isinstance(value, memoryview) and _is_flat_bytes(value)):
        return bytes(value)
    if isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return float(value)
    try:
        return plain_number(value)
    except TypeError:
        if not isinstance(value, type) and elements_of(value) is not None:
            return value
    if isinstance(value, type):
        raise Fault(f"is the class {value.__name__}: send an instance, such as {value.__name__}(...)")
    remedy = "send list(...) of it" if hasattr(value, "__next__") else "put its data into a dataclass or a dict"
    raise Fault(f"has the type {type(value).__name__}, which cannot be sent: {remedy}")


def _is_flat_bytes(view: memoryview) -> bool:
    return view.format == "B" and view.ndim == 1


@lru_cache(CACHED_TYPES)
def _simplifier_of(kind: type) -> Callable[[Any], Any] | None:
    if issubclass(kind, Enum):
        return attrgetter("value")
    if is_model(kind):
        return _dump_model
    if is_dataclass(kind):
        return _field_reader(tuple(field.name for field in fields(kind)))
    if hasattr(kind, "__attrs_attrs__"):
        return _field_reader(tuple(field.name for field in kind.__attrs_attrs__))
    if issubclass(kind, (date, time)):
        return kind.isoformat
    if issubclass(kind, timedelta):
        return kind.total_seconds
    if is_written_as_text(kind):
        return str
    if issubclass(kind, Mapping):
        return dict
    if issubclass(kind, (Set, MappingView, deque, range)):
        return list
    return None


def _field_reader(names: tuple[str, ...]) -> Callable[[Any], dict[str, Any]]:
    def read_fields(value: object) -> dict[str, Any]:
        values = {}
        for name in names:  # for a few fields, a loop is faster than a comprehension
            values[name] = getattr(value, name)
        return values

    return read_fields


def _dump_model(model: Any) -> Any:
    try:
        return model.model_dump(mode="json", by_alias=True, round_trip=True)
    except ValueError:  # it has arrays, or bytes that are no text
        return model.model_dump(by_alias=True, round_trip=True)
