"""Decides whether the plain data of two types can be told apart. A message names no class, so a union needs that."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date, datetime, time, timedelta
from enum import Enum
from typing import Annotated, Any, Final, Literal, NamedTuple

from zyre.conversion.annotations import field_types, members_of, split
from zyre.conversion.kinds import cached_by_type, derives_from, is_array, is_model
from zyre.conversion.records import fields_of, is_named_tuple, is_record, tag_of
from zyre.conversion.writing import make_plain

__all__ = ["Shape", "containers_differ", "examples_of", "form_of", "forms_of", "has_shape", "is_plain"]

_FORMS: Final[dict[Any, str]] = {
    type(None): "None",
    bool: "bool",
    **dict.fromkeys((int, float, timedelta), "number"),
    **dict.fromkeys((bytes, bytearray, memoryview), "bytes"),
    complex: "complex",
    str: "text",
    Mapping: "dict",
    Iterable: "list",
}
_EXAMPLES: Final[dict[Any, object]] = {
    datetime: "2030-12-31T23:59:00",
    date: "2030-12-31",
    time: "23:59:00",
    timedelta: 1.5,
    str: "a text",
    int: 7,
    float: 1.5,
    **dict.fromkeys((bytes, bytearray, memoryview), b"bytes"),
}
_TEXT_EXAMPLES: Final = {
    ("uuid", "UUID"): "00000000-0000-0000-0000-00000000000a",
    ("pathlib", "PurePath"): "name",
    ("decimal", "Decimal"): "1.5",
    ("ipaddress", "IPv4Address"): "10.0.0.1",
    ("ipaddress", "IPv6Address"): "::1",
    ("ipaddress", "IPv4Network"): "10.0.0.0/8",
    ("ipaddress", "IPv6Network"): "::/64",
}
_SCALARS: Final = (type(None), bool, int, float, str)
_ALSO_ACCEPTED: Final = {"complex": "number", "array": "list"}


@cached_by_type
def form_of(kind: type) -> str:
    """Return the form of plain data that instances of a class are written in, such as "number" or "list"."""
    if is_array(kind):
        return "array"
    if derives_from(kind, "numpy", "number"):
        return "number"
    if is_record(kind):
        return "list" if getattr(getattr(kind, "__struct_config__", None), "array_like", False) else "dict"
    if any(derives_from(kind, *name) for name in _TEXT_EXAMPLES):
        return "text"
    return next((form for base, form in _FORMS.items() if issubclass(kind, base)), "text")


def forms_of(annotation: Any) -> set[str]:
    forms: set[str] = set()
    for member in members_of(annotation):
        kind, arguments = split(member)
        if kind is Any:
            return {*_FORMS.values(), "array"}
        if kind is Annotated:
            forms |= forms_of(arguments[0])
        elif kind is Literal or issubclass(kind, Enum):
            forms |= {form_of(type(example)) for example in examples_of(member)}
        elif is_model(kind) and kind.__pydantic_root_model__:
            forms |= forms_of(field_types(kind)["root"])
        else:
            forms.add(form_of(kind))
    return forms


def examples_of(member: Any) -> list[Any]:
    """Return plain data of a type without parts: all that there are for a choice, and else a typical one."""
    kind, arguments = split(member)
    if kind is Annotated:
        return examples_of(arguments[0])
    if kind is Literal or issubclass(kind, Enum):
        return list(map(make_plain, arguments or kind))
    examples = [example for base, example in _EXAMPLES.items() if issubclass(kind, base) and kind is not bool]
    examples += [example for name, example in _TEXT_EXAMPLES.items() if derives_from(kind, *name)]
    if derives_from(kind, "pydantic.networks", "AnyUrl"):
        examples.append("https://example.org/")
    return examples[:1]


def is_plain(annotation: Any) -> bool:
    """Whether the values of a type are plain data already, so that reading them changes nothing."""
    return all(
        kind in (*_SCALARS, bytes, Any) or (kind in (list, dict) and all(map(is_plain, arguments)))
        for kind, arguments in map(split, members_of(annotation))
    )


def has_shape(member: Any) -> bool:
    """Whether a type is written as a dict with fixed keys."""
    kind = split(member)[0]
    if is_model(kind) and kind.__pydantic_root_model__:
        return False
    return hasattr(kind, "__required_keys__") or (is_record(kind) and form_of(kind) == "dict")


class Shape(NamedTuple):
    """The keys by which a class is recognised."""

    keys: frozenset[str]
    required: frozenset[str]
    always_sent: frozenset[str]
    tags: dict[str, list[Any]]
    """The allowed values of each field that is a Literal."""

    @staticmethod
    def of(member: Any) -> Shape:
        kind, types = split(member)[0], field_types(member)
        fields, tag = fields_of(kind), tag_of(kind)
        tags = {key: [value] for key, value in tag.items()}
        for field in fields:
            choices = members_of(types[field.name])
            if all(split(choice)[0] is Literal for choice in choices):
                tags[field.key] = [example for choice in choices for example in examples_of(choice)]
        return Shape(
            frozenset([*tag, *(field.key for field in fields)]),
            frozenset(field.key for field in fields if field.is_required),
            frozenset([*tag, *(field.key for field in fields if field.is_always_sent)]),
            tags,
        )

    def differs_from(self, other: Shape) -> bool:
        if not self.always_sent | other.always_sent <= self.keys & other.keys:
            return True
        shared = self.tags.keys() & other.tags.keys() & self.always_sent & other.always_sent
        return any(all(value not in other.tags[key] for value in self.tags[key]) for key in shared)


def containers_differ(one: Any, other: Any) -> bool:
    """Whether two types that are both written as lists, or both as dicts, can be told apart."""
    (kind, length, first), (other_kind, other_length, other_first) = _outline(one), _outline(other)
    if length != other_length and None not in (length, other_length):
        return True
    if kind is not other_kind and length is None and other_length is None:
        return False  # both can be empty
    if _accepted_forms(first).isdisjoint(_accepted_forms(other_first)):
        return True
    parts = (*split(one)[1], *split(other)[1])
    return kind is other_kind and all(part is ... or is_plain(part) for part in parts)


def _accepted_forms(annotation: Any) -> set[str]:
    """Return the forms that a type is written in, and those that it also accepts."""
    forms = forms_of(annotation)
    return forms | {_ALSO_ACCEPTED[form] for form in forms if form in _ALSO_ACCEPTED}


def _outline(member: Any) -> tuple[Any, int | None, Any]:
    """Return the class of a container, its length if that is fixed, and the type of its first value."""
    kind, arguments = split(member)
    if is_named_tuple(kind) or is_record(kind) or has_shape(member):
        tags = [Literal[tag] for tag in tag_of(kind).values()]
        types = [*tags, *field_types(member).values()]
        return kind, len(types), (*types, Any)[0]
    if kind is tuple and arguments and ... not in arguments:
        return kind, len(arguments), arguments[0]
    return kind, None, (*arguments, Any, Any)[isinstance(kind, type) and issubclass(kind, Mapping)]
