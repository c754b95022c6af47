"""Picks the member of a union that the sender has meant. It never guesses: a value that fits no member, or several, is
refused. msgspec's own unions allow only one class with fields, and only one type that is written as text."""

from __future__ import annotations

from contextlib import suppress
from itertools import combinations
from typing import Any

from zyre.conversion.checking import convert
from zyre.conversion.faults import AmbiguousUnion, Fault, mismatch, shorten, type_name
from zyre.conversion.forms import Shape, containers_differ, examples_of, form_of, forms_of, has_shape
from zyre.conversion.writing import make_plain

__all__ = ["UnionReader"]


class _Member:
    def __init__(self, annotation: Any, target: Any) -> None:
        self.annotation, self.target, self.name = annotation, target, type_name(annotation)
        self.forms = forms_of(annotation)
        self.shape = Shape.of(annotation) if has_shape(annotation) else None

    def reads_back(self, data: object) -> list[Any]:
        """Return a list with the value that this type would write as exactly this scalar, or an empty list."""
        with suppress(Fault):
            plain = make_plain(value := convert(data, self.target))
            if plain == data and isinstance(plain, float) == isinstance(data, float):
                return [value]
        return []


class UnionReader:
    """Raises AmbiguousUnion if two members cannot be told apart."""

    def __init__(self, annotations: list[Any], targets: list[Any]) -> None:
        self._members = list(map(_Member, annotations, targets))
        self._classes = {member: member.shape for member in self._members if member.shape is not None}
        self._expected = " or ".join(member.name for member in self._members)
        for one, other in combinations(self._members, 2):
            if _differ(one, other):
                continue
            if one.shape is None or other.shape is None:
                raise AmbiguousUnion(one.name, other.name)
            tag = f"kind: Literal[{one.name!r}] = {one.name!r}"
            raise AmbiguousUnion(one.name, other.name, f"give each class a field that tells them apart, such as {tag}")

    def read(self, data: Any) -> Any:
        form = form_of(type(data))
        members = [member for member in self._members if form in member.forms]
        if form == "dict" and len(self._classes) > 1:
            # Only one class is tried. Trying all would take exponential time for classes that contain each other.
            return convert(data, self._class_for(data).target)
        if form not in ("list", "dict") and len(members) > 1:
            for member in members:
                for value in member.reads_back(data):
                    return value
        faults = []
        # A member of another form may accept the data, too: an array takes a list of numbers.
        for member in members or self._members:
            try:
                return convert(data, member.target)
            except Fault as fault:
                faults.append(fault)
        # If the data has the form of one member, the error from inside that member is the most helpful one.
        raise faults[0] if len(members) == 1 else mismatch(self._expected, data)

    def _class_for(self, data: dict[Any, Any]) -> _Member:
        keys = data.keys()
        shapes = {member: shape for member, shape in self._classes.items() if _has_tags(data, shape)}
        tagged = [member for member, shape in shapes.items() if not keys.isdisjoint(shape.tags)]
        known = [member for member, shape in shapes.items() if keys <= shape.keys]
        complete = [member for member in known if keys >= shapes[member].required]
        exact = [member for member in known if keys >= shapes[member].always_sent]
        # Unknown fields are ignored only after a tag. Without one, they may belong to a class that we don't know.
        match exact or complete or known or tagged:
            case [member]:
                return member
            case [one, other, *_]:
                raise Fault(f"fits both {one.name} and {other.name}: send all fields of one of them")
        found = shorten(", ".join(f"{key}={data[key]!r}" if self._is_tag(key) else str(key) for key in data), 100)
        raise Fault(f"must be {self._expected}, but none of them has the fields {found}")

    def _is_tag(self, key: str) -> bool:
        return any(key in shape.tags for shape in self._classes.values())


def _has_tags(data: dict[Any, Any], shape: Shape) -> bool:
    return all(
        any(type(choice) is type(data[key]) and choice == data[key] for choice in choices)
        for key, choices in shape.tags.items()
        if key in data
    )


def _differ(one: _Member, other: _Member) -> bool:
    """Whether each value of either member arrives as an equal value."""
    shared = one.forms & other.forms
    if one.shape is not None and other.shape is not None:
        return one.shape.differs_from(other.shape)
    if shared & {"list", "dict"}:
        return not (one.shape or other.shape) and containers_differ(one.annotation, other.annotation)
    examples = [*examples_of(one.annotation), *examples_of(other.annotation)] if shared else []
    return all(
        value == rival for data in examples for value in one.reads_back(data) for rival in other.reads_back(data)
    )
