"""The conversion hook for unions. A message does not name a class, so the data alone must decide between the
alternatives.

cattrs is not enough here: it handles only optional values, and unions of classes that each have a unique required
field.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from types import UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from cattrs import BaseConverter

from zyre.conversion.containers import inner_hook
from zyre.conversion.faults import Fault, mismatch, type_name
from zyre.conversion.kinds import is_model
from zyre.conversion.records import is_record
from zyre.conversion.scalars import Hook
from zyre.conversion.writing import to_plain

__all__ = ["is_union", "union_hook"]


def is_union(annotation: Any) -> bool:
    return get_origin(annotation) in (Union, UnionType)


def union_hook(annotation: Any, converter: BaseConverter) -> Hook:
    hooks = {member: inner_hook(member, converter) for member in get_args(annotation)}
    unchanged = {member for member in hooks if member in (type(None), bool, int, float, str, bytes)}
    classes = [member for member in hooks if is_record(member) or is_model(member)]
    shapes = [_Shape(member) for member in classes] if len(classes) > 1 else []
    others = [member for member in hooks if member not in classes and member is not type(None)]
    expected = " or ".join(map(type_name, hooks))

    def read_union(data: object, _: object) -> object:
        if type(data) in unchanged:  # so that 1 stays an int in `float | int`
            return data
        # Only one class is tried. Trying all would take exponential time for classes that contain each other.
        members = [_closest(shapes, data), *others] if shapes and isinstance(data, dict) else [*classes, *others]
        faults = []
        for member in members:
            try:
                return hooks[member](data, member)
            except Fault as fault:
                faults.append(fault)
        # If the data has the outer form of one alternative, an error from inside that alternative is the most helpful
        # one to report.
        raise next((fault for fault in faults if fault.path_from("") or len(faults) == 1), mismatch(expected, data))

    return read_union


class _Shape:
    """The fields by which a class is recognised."""

    def __init__(self, member: Any) -> None:
        self.member = member
        fields = _fields_of(get_origin(member) or member)
        self._names = set(fields)
        self._literals = {
            name: to_plain(get_args(annotation))
            for name, annotation in fields.items()
            if get_origin(annotation) is Literal
        }

    def fit(self, data: dict[str, Any]) -> tuple[bool, int, int]:
        """Return a sort key for how well the data fits this class. First, the Literal fields must match. Then more
        fields in common are better, and then fewer missing fields."""
        agrees = all(_is_among(data[name], choices) for name, choices in self._literals.items() if name in data)
        present = sum(name in data for name in self._names)
        return agrees, present, present - len(self._names)


def _is_among(data: object, choices: Iterable[object]) -> bool:
    return any(type(choice) is type(data) and choice == data for choice in choices)


def _fields_of(kind: Any) -> dict[str, Any]:
    if is_model(kind):
        return {field.alias or name: field.annotation for name, field in kind.model_fields.items()}
    hints = get_type_hints(kind)
    if dataclasses.is_dataclass(kind):
        return {field.name: hints[field.name] for field in dataclasses.fields(kind)}
    return hints


def _closest(shapes: list[_Shape], data: dict[str, Any]) -> Any:
    first, second, *_ = sorted(shapes, key=lambda shape: shape.fit(data), reverse=True)
    agrees, present, lacking = first.fit(data)
    if agrees and (present or not lacking) and first.fit(data) == second.fit(data):
        one, other = type_name(first.member), type_name(second.member)
        raise Fault(
            f"fits both {one} and {other}: give each class a field that tells them apart, "
            f"such as kind: Literal[{one!r}] = {one!r}"
        )
    return first.member
