"""Refuses a value that would change in a field of the type Any.

The receiver builds only the types that an annotation names. So in such a field, a date would arrive as its text, and a
tuple as a list. Outside of a class, and in place of a type variable, the receiver may still name the type.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Set
from itertools import repeat
from typing import Annotated, Any, Final, Literal, TypeVar, Union

from zyre.conversion.annotations import reduce, split
from zyre.conversion.faults import Fault, step_to
from zyre.conversion.kinds import cached_by_type, is_array, is_missing, is_model
from zyre.conversion.records import hints_of, is_named_tuple, is_record
from zyre.conversion.writing import simplifier_of

__all__ = ["check_untyped", "has_any", "has_untyped_fields"]

#: Stands for a type that the receiver chooses.
_OPEN: Final[Any] = TypeVar("_OPEN")  # type: ignore[misc]
_SCALARS: Final = frozenset((type(None), bool, int, float, str, bytes))
_CONTAINERS: Final = (dict, list, tuple, deque, Set, Mapping)

#: The step of the path to a part of a value, the part, and its annotation.
type _Part = tuple[str, object, Any]


@cached_by_type
def has_untyped_fields(kinds: frozenset[type]) -> bool:
    """Whether a value with parts of these classes needs ``check_untyped``."""
    records: list[Any] = list(filter(is_record, kinds))
    if any(is_model(kind) and kind.model_config.get("extra") == "allow" for kind in records):
        return True
    return any(hint is not _OPEN for kind in records for _, hint in _fields_of(kind))


@cached_by_type
def _fields_of(kind: type) -> list[tuple[str, Any]]:
    """Return the name and annotation of each field. An annotation without Any is replaced by ``_OPEN``."""
    return [(name, hint if has_any(hint, []) else _OPEN) for name, hint in _hints_of(kind).items()]


def has_any(annotation: Any, seen: list[Any]) -> bool:
    """Whether an annotation leaves the type of a part open, apart from the fields of its classes."""
    if annotation in seen:
        return False
    seen.append(annotation)
    for member in _members_of(annotation):
        kind, arguments = split(member)
        if kind is Literal or is_array(kind) or is_record(kind):
            continue
        if _has_named_parts(kind):
            arguments = tuple(_hints_of(kind).values())
        elif kind is Any or (_is_container(kind) and not arguments):
            return True
        if any(has_any(argument, seen) for argument in arguments):
            return True
    return False


def check_untyped(value: object, annotation: Any = _OPEN) -> None:
    """Raise Fault if a field of a record in this value has a part that needs a type, but is declared without one."""
    if type(value) in _SCALARS or _has_only_scalars(value):
        return
    declared = _OPEN if annotation is _OPEN else _member_for(value, annotation)
    if declared is Any and _is_converted(type(value)):
        raise Fault(
            f"is a {type(value).__name__}, but the field's annotation has no type for it, so it would arrive as plain "
            "data: name the type there, or convert the value with zyre.conversion.to_plain()"
        )
    for step, part, expected in _parts_of(value, declared):
        try:
            check_untyped(part, expected)
        except Fault as fault:
            fault.within(step)
            raise


def _has_only_scalars(value: object) -> bool:
    if type(value) is dict:
        return _SCALARS.issuperset(map(type, value)) and _SCALARS.issuperset(map(type, value.values()))
    return type(value) is list and _SCALARS.issuperset(map(type, value))


@cached_by_type
def _is_converted(kind: type) -> bool:
    """Whether the instances of a class differ from their plain data."""
    if issubclass(kind, (Mapping, str, int, float)) or is_missing(kind):
        return False
    return issubclass(kind, tuple) or simplifier_of(kind) is not None


def _member_for(value: object, annotation: Any) -> Any:
    """Return Any, or the container in an annotation that receives this value. Returns ``_OPEN`` if there is none."""
    members = _members_of(annotation)
    if Any in members:
        return Any
    for member in members:
        kind = split(member)[0]
        if _is_container(kind) and issubclass(kind, Mapping) == isinstance(value, Mapping):
            return member
    return _OPEN


def _parts_of(value: Any, declared: Any) -> Iterator[_Part]:
    if isinstance(value, _CONTAINERS):
        yield from _elements_of(value, declared)
    elif is_record(type(value)):
        extras = getattr(value, "__pydantic_extra__", None) or {}
        yield from ((f".{name}", getattr(value, name), hint) for name, hint in _fields_of(type(value)))
        yield from ((f".{name}", part, Any) for name, part in extras.items())


def _elements_of(value: Any, declared: Any) -> Iterator[_Part]:
    kind, arguments = split(declared)
    default = _OPEN if declared is _OPEN else Any
    hints = _hints_of(kind) if _has_named_parts(kind) else {}
    if isinstance(value, Mapping):
        key_type, item_type = (_OPEN, _OPEN) if hints else (*arguments, default, default)[:2]
        for key, item in value.items():
            yield step_to(key), key, key_type
            yield step_to(key), item, hints.get(key, item_type)
    else:
        has_fixed_length = kind is tuple and arguments and ... not in arguments
        types = hints.values() or (arguments if has_fixed_length else repeat((*arguments, default)[0]))
        yield from zip(map(step_to, range(len(value))), value, types, strict=False)


def _members_of(annotation: Any) -> list[Any]:
    """Like ``annotations.members_of``, but without type variables and names that are not defined."""
    try:
        kind, arguments = split(reduced := reduce(annotation))
    except NameError:
        return []
    if kind is Union or kind is Annotated:
        return [member for one in (arguments if kind is Union else arguments[:1]) for member in _members_of(one)]
    return [] if isinstance(annotation, TypeVar) else [reduced]


@cached_by_type
def _hints_of(kind: type) -> dict[str, Any]:
    try:
        return hints_of(kind)
    except Exception:  # no receiver can build this class
        return {}


def _has_named_parts(kind: object) -> bool:
    return is_named_tuple(kind) or hasattr(kind, "__required_keys__")


def _is_container(kind: object) -> bool:
    if not isinstance(kind, type) or is_record(kind) or is_array(kind):
        return False
    return issubclass(kind, Iterable) and not issubclass(kind, (str, bytes, bytearray, memoryview))
