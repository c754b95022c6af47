"""Writes the usual value quickly: one in which each part has exactly its declared type.

Such a value arrives unchanged, so it needs no survey and no rehearsal. For each annotation, we generate a function that
tests the types of the parts, as ``dataclasses`` generates ``__init__``. It returns None for any other value, and never
explains why: ``to_frames`` then decides. A generic walk over the value would take four times as long.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import UTC, date, datetime, time
from enum import Enum, Flag
from itertools import count
from math import isfinite
from operator import countOf
from typing import Annotated, Any, Final, Literal, NewType, TypeAliasType, Union

import msgspec

from zyre.conversion import models
from zyre.conversion.annotations import field_types, members_of, reduce, split
from zyre.conversion.arrays.layout import MAX_JSON_BYTES
from zyre.conversion.forms import has_shape
from zyre.conversion.kinds import cached_by_type, derives_from, is_model
from zyre.conversion.reading import reader_of
from zyre.conversion.records import fields_of, has_own_code, is_record
from zyre.conversion.survey import BYTES_PER_ELEMENT, FEW_ELEMENTS, LARGEST_EXACT, is_written_alike
from zyre.conversion.times import is_fixed

__all__ = ["encode_json", "exact_writer"]

_SCALARS: Final = (float, int, str, bool, type(None))
#: The simple constraints of pydantic's fields, by the names of their classes: the attribute, and the test.
_LIMITS: Final = {
    "Gt": ("gt", "{} > {}"),
    "Ge": ("ge", "{} >= {}"),
    "Lt": ("lt", "{} < {}"),
    "Le": ("le", "{} <= {}"),
    "MinLen": ("min_length", "len({}) >= {}"),
    "MaxLen": ("max_length", "len({}) <= {}"),
}
#: A class may occur many times in an annotation, and gets its own lines each time.
_MAX_NAMES: Final = 5000

encode_json: Final = msgspec.json.Encoder(enc_hook=lambda model: msgspec.Raw(models.dump_json(model))).encode


@cached_by_type
def exact_writer(annotation: Any) -> Callable[[Any], bytes | None]:
    """Return a function that encodes a value as JSON if it has exactly this type, and otherwise returns None."""
    source = _Source()
    try:
        reader = reader_of(annotation)
        tests = list(source.tests(annotation, "value", ()))
        lines = [
            f"room = {MAX_JSON_BYTES}",
            *tests,
            "if room < 0: return",
            f"frame = {source.name(models.dump_json if is_model(annotation) else encode_json)}(value)",
            *([f"{source.name(reader.parse)}(frame)"] if source.needs_validation else []),
            f"if len(frame) <= {MAX_JSON_BYTES}: return frame",
        ]
        exec("\n".join(["def write(value):", " try:", *_inner(_inner(lines)), " except Exception: pass"]), source.names)
    except Exception:  # the annotation has a part that is not listed below, or no value can have it
        return lambda value: None
    write: Callable[[Any], bytes | None] = source.names["write"]
    return write


def _inner(lines: Iterator[str] | list[str]) -> Iterator[str]:
    return (f" {line}" for line in lines)


class _Source:
    """Generates statements that return from the function unless a value has a type. They subtract the value's least
    size from the variable ``room``, so that a huge value is never encoded. Raises TypeError for other types."""

    def __init__(self) -> None:
        self.names: dict[str, Any] = {"countOf": countOf, "isfinite": isfinite, "is_fixed": is_fixed, "UTC": UTC}
        self.needs_validation = False
        """Whether a model has constraints that only pydantic can test."""
        self._numbers = count()

    def _new_name(self) -> str:
        if (number := next(self._numbers)) > _MAX_NAMES:
            raise TypeError("the annotation is too large")
        return f"_{number}"

    def name(self, constant: object) -> str:
        self.names[name := self._new_name()] = constant
        return name

    def tests(self, annotation: Any, value: str, outer: tuple[type, ...]) -> Iterator[str]:
        """``value`` is the name of a variable, and ``outer`` has the classes that contain it."""
        if _has_metadata(annotation) and any(map(is_model, outer)):
            self.needs_validation = True
        kind, arguments = split(annotation := reduce(annotation))
        if kind is Any or kind is Union:
            yield from self._union(_SCALARS if kind is Any else members_of(annotation), value, outer)
        elif kind is Literal and all(type(one) is str for one in arguments):
            yield f"if type({value}) is not str or {value} not in {self.name(frozenset(arguments))}: return"
        elif kind is float:
            yield f"if type({value}) is float:"
            yield f" if not isfinite({value}): return"
            yield f"elif type({value}) is not int or abs({value}) > {LARGEST_EXACT}: return"
        else:
            yield f"if type({value}) is not {self.name(kind)}: return"
            yield from self._contents(kind, arguments, value, outer)

    def _union(self, members: Any, value: str, outer: tuple[type, ...]) -> Iterator[str]:
        others = [member for member in members if member is not type(None)]
        if len(others) == 1:
            yield f"if {value} is not None:"
            yield from _inner(self.tests(others[0], value, outer))
        elif all(member in _SCALARS for member in others):
            yield f"if type({value}) not in {self.name(frozenset(members))}: return"
            yield f"if type({value}) is str: room -= len({value})"
            yield f"elif type({value}) is float and not isfinite({value}): return"
        elif all(map(_sends_all_fields, others)) and not any(map(is_model, outer)):
            # ``reader_of`` has made sure that such classes differ in their fields or in a tag.
            yield f"if type({value}) not in {self.name(frozenset(members))}: return"
            for member in others:
                yield f"if type({value}) is {self.name(member)}:"
                yield from _inner(self.tests(member, value, outer))
        else:
            raise TypeError("the receiver may choose another member")

    def _contents(self, kind: Any, arguments: tuple[Any, ...], value: str, outer: tuple[type, ...]) -> Iterator[str]:
        if kind is str:
            yield f"room -= len({value})"
        elif kind is datetime or kind is time:
            yield f"if {value}.tzinfo is not UTC and not is_fixed({value}.tzinfo): return"
        elif derives_from(kind, "decimal", "Decimal") and is_written_alike(kind):
            yield f"if not {value}.is_finite(): return"
        elif kind is tuple and arguments and ... not in arguments:
            parts = [self._new_name() for _ in arguments]
            yield f"{', '.join(parts)}, = {value}"
            for part, argument in zip(parts, arguments, strict=True):
                yield from self.tests(argument, part, outer)
        elif kind is list or (kind is tuple and arguments):
            yield from self._elements(reduce((*arguments, Any)[0]), value, outer)
        elif kind is dict and reduce((*arguments, str)[0]) is str:
            yield from self._elements(str, value, outer)
            yield f"{(values := self._new_name())} = {value}.values()"
            yield from self._elements(reduce((*arguments, Any, Any)[1]), values, outer)
        elif is_record(kind) and kind not in outer and not getattr(kind, "__parameters__", ()):
            yield from self._record(kind, value, (*outer, kind))
        elif not (kind in (*_SCALARS, date) or _is_simple_leaf(kind)):
            raise TypeError(f"{kind} needs a survey")

    def _elements(self, annotation: Any, value: str, outer: tuple[type, ...]) -> Iterator[str]:
        element = self._new_name()
        yield f"room -= {BYTES_PER_ELEMENT} * len({value})"
        yield "if room < 0: return"
        loop = [f"for {element} in {value}:", *_inner(self.tests(annotation, element, outer))]
        if annotation in (float, int, Any):  # a long list of numbers needs no loop in Python
            kind = "int" if annotation is int else "float"
            are_alike = f"countOf(map(type, {value}), {kind}) == len({value})"
            yield f"if len({value}) <= {FEW_ELEMENTS} or not ({are_alike} and isfinite(sum({value}))):"
            yield from _inner(loop)
        elif annotation is str:
            yield f"if len({value}) <= {FEW_ELEMENTS} or countOf(map(type, {value}), str) < len({value}):"
            yield from _inner(loop)
            yield f"else: room -= sum(map(len, {value}))"
        else:
            yield from loop

    def _record(self, kind: Any, value: str, outer: tuple[type, ...]) -> Iterator[str]:
        fields, types = fields_of(kind), field_types(kind)
        has_rules = models.has_own_rules(kind) or kind.__pydantic_root_model__ if is_model(kind) else has_own_code(kind)
        may_need_more = is_model(kind) or len(getattr(kind, "__dataclass_fields__", ())) > len(fields)  # an InitVar
        if has_rules or not is_written_alike(kind) or (may_need_more and reader_of(kind).parse is None):
            raise TypeError(f"{kind} needs a rehearsal")
        self.needs_validation |= not is_model(kind) and any(map(is_model, outer))  # pydantic has its own rules for it
        yield f"room -= {BYTES_PER_ELEMENT * len(fields)}"
        if is_model(kind):
            yield f"if {value}.__pydantic_extra__: return"
            yield f"if not {value}.__pydantic_fields_set__ >= {self.name(set(types))}: return"
            yield f"{(holder := self._new_name())} = {value}.__dict__"
        for field in fields:
            if not field.name.isidentifier():
                raise TypeError(f"{field.name!r} cannot be written as an attribute")
            part = self._new_name()
            yield f"{part} = {holder}[{field.name!r}]" if is_model(kind) else f"{part} = {value}.{field.name}"
            yield from self.tests(types[field.name], part, outer)
            for rule in kind.model_fields[field.name].metadata if is_model(kind) else ():
                yield from self._constraint(rule, part)

    def _constraint(self, rule: object, value: str) -> Iterator[str]:
        if type(rule).__module__ == "annotated_types" and type(rule).__name__ in _LIMITS:
            attribute, test = _LIMITS[type(rule).__name__]
            yield f"if {value} is not None and not {test.format(value, self.name(getattr(rule, attribute)))}: return"
        else:
            self.needs_validation = True


def _has_metadata(annotation: Any) -> bool:
    """Whether an annotation may have constraints that ``reduce`` would drop, as ``list[PositiveInt]`` has."""
    kind, arguments = split(annotation)
    return kind is Annotated or isinstance(kind, (TypeAliasType, NewType)) or any(map(_has_metadata, arguments))


def _sends_all_fields(kind: Any) -> bool:
    """Whether a class is always written as a dict with each of its fields."""
    is_dict = is_record(kind) and not is_model(kind) and has_shape(kind)
    return is_dict and all(field.is_always_sent for field in fields_of(kind))


def _is_simple_leaf(kind: Any) -> bool:
    is_enum = isinstance(kind, type) and issubclass(kind, Enum) and not issubclass(kind, Flag)
    return (is_enum or derives_from(kind, "uuid", "UUID")) and is_written_alike(kind)
