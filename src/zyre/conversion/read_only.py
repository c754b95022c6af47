"""Copies that refuse changes. Programs get them from replicas and from the properties of remote objects, where a change
of the copy would be lost."""

from __future__ import annotations

import copy
from dataclasses import is_dataclass
from typing import Any, Final, Never

from zyre.conversion.kinds import cached_by_type
from zyre.conversion.records import fields_of, is_record
from zyre.errors import InvalidType

__all__ = ["SCALARS", "Copier", "refuse_change"]

SCALARS: Final = frozenset((type(None), bool, int, float, str, bytes))


def refuse_change(*_: object, **__: object) -> Never:
    raise InvalidType(
        "only the methods of its class can change a replica or a remote object: write a method for this change, and "
        "call it. For a value of your own, use copy.deepcopy(value)"
    )


def _read_only(kind: type, changes: str) -> type:
    """Return a subclass of a container that refuses the methods in ``changes``. Its copies are ordinary containers."""
    members = dict.fromkeys(changes.split(), refuse_change)
    more = {"__reduce_ex__": lambda self, _: (kind, (kind(self),)), "__repr__": lambda self: repr(kind(self))}
    return type(kind.__name__, (kind,), {**members, **more, "__slots__": ()})


_Dict: Final = _read_only(dict, "__setitem__ __delitem__ __ior__ clear pop popitem setdefault update")
_List: Final = _read_only(
    list, "__setitem__ __delitem__ __iadd__ __imul__ append clear extend insert pop remove reverse sort"
)
_Set: Final = _read_only(
    set,
    "__iand__ __ior__ __isub__ __ixor__ add clear discard pop remove update difference_update intersection_update "
    "symmetric_difference_update",
)


@cached_by_type
def _may_derive_from(kind: type) -> bool:
    """Whether this is a dataclass whose own code would not notice a subclass."""
    own_bases = (base for base in kind.__mro__ if base.__module__ not in ("builtins", "typing"))
    return is_dataclass(kind) and not any("__init_subclass__" in vars(base) for base in own_bases)


@cached_by_type
def _read_only_dataclass(kind: Any) -> type:
    """Its instances name ``kind`` as their ``__class__``, because ``==`` of a dataclass compares the classes."""

    def reduce(record: object, _: int) -> tuple[Any, ...]:
        return _rebuild, (kind, {field.name: getattr(record, field.name) for field in fields_of(kind)})

    members = {"__setattr__": refuse_change, "__delattr__": refuse_change, "__reduce_ex__": reduce, "__slots__": ()}
    return type(kind)(kind.__name__, (kind,), {**members, "__class__": property(lambda _: kind)})  # type: ignore[no-any-return]


def _rebuild(kind: Any, fields: dict[str, object]) -> object:
    record = object.__new__(kind)
    for name, value in fields.items():
        object.__setattr__(record, name, value)
    return record


class Copier:
    """Makes a copy in which dicts, lists, sets and dataclasses are read-only."""

    def __init__(self) -> None:
        self.is_read_only = True
        """Whether the copy has no other mutable parts, so that several readers can share it."""

    def copy(self, value: Any) -> Any:
        kind = type(value)
        if kind in SCALARS:
            return value
        if kind is dict:
            if SCALARS.issuperset(map(type, value.values())):
                return _Dict(value)
            return _Dict(zip(value, map(self.copy, value.values()), strict=True))
        if kind is tuple:
            return value if SCALARS.issuperset(map(type, value)) else tuple(map(self.copy, value))
        if kind is list or kind is set:
            return (_List if kind is list else _Set)(map(self.copy, value))
        if not is_record(kind):
            self.is_read_only = False
            return copy.deepcopy(value)
        record = copy.copy(value)
        for field in fields_of(kind):
            object.__setattr__(record, field.name, self.copy(getattr(value, field.name)))
        if not _may_derive_from(kind):
            self.is_read_only = False
        elif not value.__dataclass_params__.frozen:
            object.__setattr__(record, "__class__", _read_only_dataclass(kind))
        return record
