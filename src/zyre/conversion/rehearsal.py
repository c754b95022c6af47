"""Refuses a value that would arrive changed, although the receiver has the sender's classes.

Python does not check the annotations of a dataclass, but the receiver does. So the sender reads its own frame first.

The receiver builds a class with its constructor, so a ``__post_init__`` or a validator runs a second time. It also
builds the declared class of a field, and not the subclass that the sender has put there. We cannot tell from a class
what its code does, so for such classes the sender also compares the copy with the value.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, TypeAliasType, TypeVar

from zyre.conversion import models
from zyre.conversion.annotations import split
from zyre.conversion.arrays.packing import pack_value
from zyre.conversion.faults import SECRET, Fault, shorten, step_to
from zyre.conversion.kinds import cached_by_type, is_array, is_model, is_secret
from zyre.conversion.marks import has_marks, without_marks
from zyre.conversion.reading import reader_of
from zyre.conversion.records import fields_of, has_own_code, hints_of, is_record
from zyre.conversion.survey import survey
from zyre.conversion.writing import in_order, make_plain

__all__ = ["compare", "has_records", "is_worth_comparing", "may_change"]

_SEQUENCES: Final = (list, tuple, deque)
_CONTAINERS: Final = (*_SEQUENCES, Mapping)
_UNFIT: Final = "Correct the value or the annotation, or send zyre.conversion.to_plain(value), which is not checked"


@cached_by_type
def has_records(kinds: frozenset[type]) -> bool:
    return any(map(is_record, kinds))


@cached_by_type
def may_change(kinds: frozenset[type]) -> bool:
    """Whether a value with parts of these classes must be compared with its copy."""
    records = list(filter(is_record, kinds))
    if len(records) > 1 and any(getattr(kind, "__parameters__", ()) for kind in records):
        return True  # the copy has plain data in place of a type variable, which only ``compare`` reads
    if records and int in kinds:  # a field of the type float would round it
        return True
    if any(models.has_own_rules(kind) if is_model(kind) else has_own_code(kind) for kind in records):
        return True
    bases = {base for kind in records for base in kind.__mro__[1:] if is_record(base)}
    return bool(bases) and any(not bases.isdisjoint(_records_within(kind)) for kind in records)


@cached_by_type
def is_worth_comparing(kinds: frozenset[type]) -> bool:
    """Whether to compare a value with its copy of the declared type. Arrays take long, so they need a reason."""
    has_subclass = any(is_record(base) for kind in kinds for base in kind.__mro__[1:])
    return not any(map(is_array, kinds)) or has_subclass or may_change(kinds)


def _records_within(kind: type) -> set[type]:
    try:
        return reader_of(kind).fields_hold
    except Exception:  # no receiver can build this class
        return set()


def compare(sent: Any, received: Any, *, keeps_types: bool = False) -> None:
    """Raise Fault if ``received`` lacks something that was sent. It may be plain data, or have the declared types.
    With ``keeps_types``, a date that has become its text is a fault, too."""
    if is_record(type(sent)) and not is_record(type(received)):
        try:
            reader = reader_of(type(sent))
        except Exception:  # no receiver can declare this class, and the others get the right fields
            return
        try:
            received = reader.read(received, has_marks=has_marks(survey(received)))
        except Fault as fault:
            fault.problem += f", so it could not be received as {type(sent).__name__}. {_UNFIT}"
            raise
    if not _may_hide_change(sent) and _are_equal(sent, received):
        return
    if is_record(type(sent)):
        _compare_records(sent, received)
    elif keeps_types and type(sent) is not type(received):
        raise _changed(sent, received)
    elif is_record(type(received)):
        return  # the sender has given the fields as a dict
    elif isinstance(sent, Mapping) and isinstance(received, Mapping) and len(sent) == len(received):
        _compare_parts(zip(sent, sent.values(), received.values(), strict=True), step_to, keeps_types)
    elif isinstance(sent, _SEQUENCES) and isinstance(received, _SEQUENCES) and len(sent) == len(received):
        _compare_parts(zip(range(len(sent)), sent, received, strict=True), step_to, keeps_types)
    elif isinstance(sent, (set, frozenset)) and isinstance(received, list) and len(sent) == len(received):
        compare(in_order(sent), received)
    elif is_secret(type(sent)):
        raise Fault(SECRET)
    elif not _is_parsed(sent, received) and not _are_written_alike(sent, received):
        raise _changed(sent, received)


def _changed(sent: object, received: object) -> Fault:
    remedy = (
        "If a constructor, validator or serializer converts it, do that in a classmethod: the receiver runs them again"
    )
    if type(sent) is not type(received):
        remedy = f"Declare it as {type(sent).__name__} alone"
    return Fault(f"would arrive as {shorten(repr(received))} instead of {shorten(repr(sent))}. {remedy}")


def _compare_records(sent: Any, received: Any) -> None:
    kind, declared = type(sent), type(received)
    if kind is not declared:
        # An instance of a generic model may have been built with or without its arguments.
        if issubclass(kind, declared) and not kind.__name__.startswith(f"{declared.__name__}["):
            name, base = kind.__name__, declared.__name__
            raise Fault(f"is a {name}, but would arrive as its base class {base}: declare the type as {base} | {name}")
        return
    names = [field.name for field in fields_of(kind)]
    hints = {}
    if is_model(kind):
        names += [*(sent.__pydantic_extra__ or ()), *(sent.__pydantic_private__ or ())]
        hints = hints_of(kind)  # pydantic allows any union, and picks a member by rules of its own
    for name in names:
        part = name, getattr(sent, name), getattr(received, name, None)
        if is_model(kind) and _is_left_out(kind, name) and not _are_equal(*part[1:]):
            remedy = "make it an ordinary field, or send model.model_dump() to do without it"
            raise Fault(f"is not sent by pydantic, and would arrive as its default: {remedy}").within(f".{name}")
        _compare_parts([part], ".{}".format, name in hints and _names_all_types(hints[name]))


def _is_left_out(model: Any, name: str) -> bool:
    return name in model.__private_attributes__ or bool(getattr(model.model_fields.get(name), "exclude", False))


def _names_all_types(annotation: Any) -> bool:
    """Whether an annotation has no part that is left unchecked, as in ``dict[str, Any]`` or a bare ``list``."""
    kind, arguments = split(annotation)
    if kind in (Any, object) or isinstance(kind, (TypeVar, TypeAliasType)):
        return False
    return all(map(_names_all_types, arguments)) if arguments else kind not in (*_SEQUENCES, set, frozenset, dict)


def _compare_parts(parts: Iterable[tuple[Any, Any, Any]], step: Callable[[Any], str], keeps_types: bool) -> None:
    for key, sent, received in parts:
        try:
            compare(sent, received, keeps_types=keeps_types)
        except Fault as fault:
            fault.within(step(key))
            raise


def _may_hide_change(value: Any) -> bool:
    """Whether a value may contain a class that changes a field, and leaves that field out of its ``==``."""
    if not isinstance(value, _CONTAINERS):
        return _has_code_within(type(value))
    kinds = set(map(type, value.values() if isinstance(value, Mapping) else value))
    return any(issubclass(kind, _CONTAINERS) or _has_code_within(kind) for kind in kinds)


@cached_by_type
def _has_code_within(kind: type) -> bool:
    return is_record(kind) and any(not is_model(one) and has_own_code(one) for one in (kind, *_records_within(kind)))


def _are_equal(one: object, other: object) -> bool:
    try:
        return (one == other) is True
    except Exception:  # they contain arrays
        return False


def _is_parsed(sent: object, received: object) -> bool:
    """Whether the sender has given plain data for a richer type, such as a text for a date."""
    return type(sent) in (str, list) and not isinstance(received, (str, list, type(None)))


def _are_written_alike(one: object, other: object) -> bool:
    """Compares NaN and arrays, too, and finds a date equal to its text in a field of the type Any."""
    try:
        pairs = zip(*(pack_value(without_marks(make_plain(value))) for value in (one, other)), strict=True)
        return all(bytes(part) == bytes(rival) for part, rival in pairs)  # memoryviews compare slowly
    except ValueError:
        return False
