"""Translates an annotation to a *target*: the type that msgspec converts plain data to.

msgspec checks the scalars, lists and fields. Where it lacks a type, or would accept less or more than the manual says,
the target is a custom type with a small reader.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, abc, defaultdict, deque
from datetime import date, datetime, time, timedelta
from enum import Enum
from functools import partial
from typing import Annotated, Any, Final, Literal, NotRequired, TypedDict, Union

import msgspec

from zyre.conversion import leaves, parts
from zyre.conversion.annotations import field_types, members_of, reduce, split
from zyre.conversion.checking import convert, custom_type
from zyre.conversion.faults import AmbiguousUnion, type_name
from zyre.conversion.forms import is_plain
from zyre.conversion.kinds import derives_from, is_array, is_written_as_text
from zyre.conversion.marks import without_marks
from zyre.conversion.models import ModelReader
from zyre.conversion.records import fields_of, has_own_code, is_named_tuple, is_record, tag_of
from zyre.conversion.times import read_duration, read_moment
from zyre.conversion.unions import UnionReader

__all__ = ["Translation"]

_SCALARS: Final = (type(None), bool, int, float, str)
#: The class that is built for each annotation.
_COLLECTIONS: Final[dict[Any, Any]] = {
    **{kind: kind for kind in (list, tuple, set, frozenset, deque)},
    **dict.fromkeys((abc.Iterable, abc.Collection, abc.Sequence, abc.MutableSequence), list),
    abc.Set: frozenset,
    abc.MutableSet: set,
}
_MAPPINGS: Final[dict[Any, Any]] = {
    **{kind: kind for kind in (dict, OrderedDict)},
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
    Counter: lambda pairs: Counter(dict(pairs)),
    defaultdict: partial(defaultdict, None),
}
#: If an annotation is a subclass of one of these, the error suggests that class.
_SUGGESTED: Final = (datetime, timedelta, list, dict, set)


class Translation:
    """The target for one annotation. Raises TypeError or NameError if a part of the annotation is not supported."""

    def __init__(self, annotation: Any, *, has_marks: bool) -> None:
        self.is_native = True
        """Whether msgspec can parse JSON straight into the annotation. It then accepts nothing that the target refuses,
        and gives the same value."""
        self.fields_hold: set[type] = set()
        """The classes with fields that occur within the annotation."""
        self._has_marks = has_marks
        self._made: list[tuple[Any, Any]] = []
        self.target = self._translate(annotation)

    def _translate(self, annotation: Any) -> Any:
        # msgspec would check a type variable against its bound.
        self.is_native &= getattr(annotation, "__bound__", None) is None
        annotation = reduce(annotation)
        if annotation is Any:
            return custom_type(leaves.read_any) if self._has_marks else Any
        if annotation is str and self._has_marks:
            return custom_type(lambda data: convert(without_marks(data), str))
        if any(annotation is scalar for scalar in _SCALARS):
            return annotation
        kind, arguments = split(annotation)
        if self._made and is_record(kind):
            self.fields_hold.add(kind)
        for known, target in self._made:  # an annotation need not be hashable
            if known == annotation:
                return target
        # The target is known before its reader is made, because a type may contain itself.
        target = custom_type(leaves.read_any)
        self._made.append((annotation, target))
        made = self._make(annotation, kind, arguments)
        target.read = made if isinstance(made, partial) else partial(convert, target=made)
        return target if isinstance(made, partial) else made

    def _make(self, annotation: Any, kind: Any, arguments: tuple[Any, ...]) -> Any:
        """Return a type of msgspec, or a reader as a ``partial``."""
        if kind is Annotated:
            return partial(parts.read_with_rules, self._translate(arguments[0]), arguments[1:])
        if kind is Union:
            return self._union(members_of(annotation))
        if kind is Literal:
            return partial(leaves.read_choice, arguments, "")
        if kind is tuple and arguments and ... not in arguments:
            return tuple[*map(self._translate, arguments)]  # type: ignore[misc]
        if kind in _COLLECTIONS:
            return self._collection(kind, (*arguments, Any)[0])
        if kind in _MAPPINGS:
            key, item = (*arguments, Any, Any)[:2]
            self.is_native &= kind is dict and reduce(key) in (str, Any)
            return partial(parts.read_mapping, _MAPPINGS[kind], self._translate(key), self._translate(item))
        if hasattr(kind, "__pydantic_validator__") or hasattr(kind, "__get_pydantic_core_schema__"):
            return self._model(annotation, kind)
        if is_record(kind) or is_named_tuple(kind) or hasattr(kind, "__required_keys__"):
            return self._record(annotation, kind)
        return self._leaf(annotation, kind)

    def _union(self, members: list[Any]) -> Any:
        if Any in members:
            if built := [member for member in members if not is_plain(member)]:
                raise AmbiguousUnion(type_name(built[0]), "Any")
            self.is_native = False
            return self._translate(Any)
        others = [member for member in members if member is not type(None) and member is not msgspec.UnsetType]
        targets = list(map(self._translate, members := [one for one in members if one is not msgspec.UnsetType]))
        if all(target in _SCALARS for target in targets) or len(others) == 1:
            return Union[*targets]
        self.is_native = False
        return partial(UnionReader(members, targets).read)

    def _collection(self, kind: Any, element: Any) -> Any:
        items = list[self._translate(element)]  # type: ignore[misc,valid-type]
        # Sets of numbers need the check against hash flooding.
        self.is_native &= kind in (list, tuple, abc.Sequence) or (kind in (set, frozenset) and reduce(element) is str)
        return items if _COLLECTIONS[kind] is list else partial(parts.read_collection, _COLLECTIONS[kind], items)

    def _model(self, annotation: Any, kind: Any) -> Any:
        self.is_native = False
        self._note_records(kind, set())
        return partial(ModelReader(annotation, has_marks=self._has_marks).read)

    def _note_records(self, annotation: Any, seen: set[type]) -> None:
        kind, arguments = split(annotation)
        if is_record(kind) and kind not in seen:
            seen.add(kind)
            arguments = tuple(field_types(annotation).values())
        for argument in arguments:
            if is_record(inner := split(argument)[0]):
                self.fields_hold.add(inner)
            self._note_records(argument, seen)

    def _record(self, annotation: Any, kind: Any) -> Any:
        types, fields = field_types(annotation), fields_of(kind)
        if is_record(kind):
            self.is_native &= all(field.parameter == field.name for field in fields) and not has_own_code(kind)
        targets = {key: Literal[tag] for key, tag in tag_of(kind).items()}
        targets |= {field.key: self._translate(types[field.name]) for field in fields}
        required = {field.key for field in fields if field.is_required}
        shape = {key: target if key in required else NotRequired[target] for key, target in targets.items()}
        return partial(parts.read_record, kind, TypedDict(kind.__name__, shape), list(targets))  # type: ignore[operator]

    def _leaf(self, annotation: Any, kind: Any) -> Any:
        if kind in (datetime, date, time):
            return partial(read_moment, kind)
        if isinstance(kind, type) and issubclass(kind, Enum):
            return partial(leaves.read_enum, kind)
        self.is_native &= derives_from(kind, "uuid", "UUID") and kind.__name__ == "UUID"
        if kind is timedelta:
            return partial(read_duration)
        if is_written_as_text(kind):
            return partial(leaves.read_from_text, kind)
        if is_array(kind):
            return partial(leaves.read_array, leaves.element_type(annotation))
        if derives_from(kind, "numpy", "generic"):
            return partial(leaves.read_numpy_scalar, kind)
        if isinstance(kind, type) and issubclass(kind, leaves.BUILT_IN):
            return partial(leaves.read_built_in, kind)
        bases = (base for base in _SUGGESTED if isinstance(kind, type) and issubclass(kind, base))
        remedy = next((base.__name__ for base in bases), "a dataclass, or Any for plain data that is not checked")
        raise TypeError(f"{type_name(annotation)} is not a type that zyre can build; use {remedy}")
