"""Turns the values of a program into plain data. This needs no annotation, because each object has its class."""

from __future__ import annotations

import json
import sys
from collections import deque
from collections.abc import Callable, Mapping, MappingView, Set
from datetime import date, time, timedelta, tzinfo
from enum import Enum
from functools import partial
from math import isfinite
from operator import attrgetter
from typing import Any, Final

import msgspec

from zyre.conversion import models
from zyre.conversion.arrays.plain import plain_number
from zyre.conversion.arrays.sources import elements_of
from zyre.conversion.faults import SECRET, TOO_DEEP, Fault, UnsendableValue, shorten, step_to
from zyre.conversion.kinds import cached_by_type, derives_from, is_missing, is_model, is_secret, is_written_as_text
from zyre.conversion.marks import Marked, ScalarKey
from zyre.conversion.records import fields_of, is_record, tag_of
from zyre.conversion.survey import survey
from zyre.conversion.times import write_duration, write_moment

__all__ = ["in_order", "make_plain", "simplifier_of", "to_plain"]

_LEAVES: Final = frozenset((type(None), bool, int, float, str, bytes, complex))
#: If the survey of a model's field finds one of these classes, pydantic's JSON would lose something, or have no
#: fixed order.
_LOST_IN_JSON: Final = (float, complex, bytes, bytearray, dict, set, frozenset)


def to_plain(value: object, name: str = "value") -> Any:
    """Return a value as plain data. Arrays are not copied. Raises UnsendableValue, in which the value has this name."""
    try:
        survey(value)
        return make_plain(value)
    except Fault as fault:
        raise UnsendableValue(fault.path_from(name), fault.problem) from fault.__cause__
    except RecursionError:
        raise UnsendableValue(name, TOO_DEEP) from None


def make_plain(value: Any) -> Any:
    """Like ``to_plain``, for a value that has been surveyed. Raises Fault."""
    if type(value) in _LEAVES:
        return value
    try:
        simplify = simplifier_of(type(value))
        if simplify is None:
            return _parts_to_plain(value)
        simpler = simplify(value)
    except Fault, RecursionError:
        raise
    except Exception as error:  # the properties and serializers of a program's class may raise anything
        raise Fault(f"cannot be sent: {error}") from error
    if isinstance(simpler, dict) and is_record(type(value)):
        return _dict_to_plain(simpler, ".{}".format)
    return make_plain(simpler)


def _parts_to_plain(value: Any) -> Any:
    if isinstance(value, dict):
        return _dict_to_plain(value, step_to)
    if not isinstance(value, (list, tuple)):
        return _leaf_to_plain(value)
    if set(map(type, value)) <= _LEAVES:
        return list(value)
    return [_part_to_plain(item, index, step_to) for index, item in enumerate(value)]


def _dict_to_plain(value: dict[Any, Any], step: Callable[[Any], str]) -> dict[str, Any]:
    plain = {_key_to_text(key): _part_to_plain(item, key, step) for key, item in value.items()}
    if len(plain) < len(value):
        raise Fault("has two keys with the same text, such as 1 and '1', but JSON can hold only one of them")
    return plain


def _part_to_plain(part: object, key: object, step: Callable[[Any], str]) -> Any:
    try:
        return make_plain(part)
    except Fault as fault:
        fault.within(step(key))
        raise


def _key_to_text(key: object) -> str:
    if type(key) is int:
        return ScalarKey(key)
    plain = make_plain(key)
    if isinstance(plain, str):
        return plain
    if _is_json_scalar(plain) or (isinstance(key, tuple) and all(map(_is_json_scalar, plain))):
        return ScalarKey(json.dumps(plain, ensure_ascii=False, separators=(",", ":")))
    raise Fault(f"has the key {shorten(repr(key))}, which JSON cannot hold: use a text, a number or a tuple of those")


def _is_json_scalar(data: object) -> bool:
    return data is None or type(data) in (bool, int, str) or (type(data) is float and isfinite(data))


def _leaf_to_plain(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray)) or (isinstance(value, memoryview) and _is_flat_bytes(value)):
        return bytes(value)
    if isinstance(value, str):
        return value if isinstance(value, Marked) else str.__str__(value)
    if isinstance(value, int):
        return int.__int__(value)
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


@cached_by_type
def simplifier_of(kind: type) -> Callable[[Any], Any] | None:
    """Return the function that replaces an object with a simpler one, such as a dataclass with a dict of its fields."""
    if issubclass(kind, Enum):
        return attrgetter("value")
    if is_missing(kind):
        return lambda _: None
    if is_secret(kind):
        return _refuse_secret
    if is_model(kind):
        return partial(models.dump, mode_for=_mode_for)
    if is_record(kind):
        return _record_to_fields
    if issubclass(kind, (date, time)):
        return write_moment
    if issubclass(kind, timedelta):
        return write_duration
    if is_written_as_text(kind):
        return str
    if kind.__module__.startswith("pydantic") or derives_from(kind, "pydantic.networks", "AnyUrl"):
        return sys.modules["pydantic_core"].to_jsonable_python  # type: ignore[no-any-return]
    if issubclass(kind, Mapping) and not issubclass(kind, dict):
        return dict
    if issubclass(kind, (MappingView, deque, range)):
        return list
    return in_order if issubclass(kind, Set) else None


def in_order(elements: Set[Any]) -> list[Any]:
    """Return the elements of a set in the same order in each process, so that equal sets have equal frames."""
    if set(map(type, elements)) in ({int}, {str}):
        return sorted(elements)
    return sorted(elements, key=lambda element: repr(make_plain(element)))


def _record_to_fields(record: Any) -> object:
    kind = type(record)
    fields = tag_of(kind) | {field.key: getattr(record, field.name) for field in fields_of(kind)}
    if isinstance(record, msgspec.Struct) and record.__struct_config__.array_like:
        return list(fields.values())
    return {key: value for key, value in fields.items() if value is not msgspec.UNSET}


def _mode_for(value: object) -> str | None:
    """Return the mode of pydantic's ``model_dump`` for a field with this value, or None if we write the value."""
    kinds = survey(value)
    if any(map(is_record, kinds)):
        return None
    is_lossy = any(issubclass(kind, _LOST_IN_JSON) or kind.__module__.startswith(("numpy", "pandas")) for kind in kinds)
    return "python" if is_lossy or tzinfo in kinds else "json"


def _refuse_secret(_: object) -> None:
    raise Fault(SECRET)
