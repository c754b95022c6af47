"""Copies of a replica's object. Programs read only copies, so they cannot change the object without a call."""

from __future__ import annotations

import copy
import pickle
from typing import Any, Final, Never

from zyre.conversion.records import fields_of, is_record
from zyre.errors import InvalidType

__all__ = ["SCALARS", "Copier", "clone", "refuse_change"]

SCALARS: Final = frozenset((type(None), bool, int, float, str, bytes))


def clone[T](value: T) -> T:
    """Return a deep copy. pickle is many times faster than ``deepcopy``. Its bytes never leave this function."""
    try:
        copied: T = pickle.loads(pickle.dumps(value, pickle.HIGHEST_PROTOCOL))
    except pickle.PicklingError, AttributeError:  # the class was defined within a function
        return copy.deepcopy(value)
    return copied


def refuse_change(*_: object, **__: object) -> Never:
    raise InvalidType("only the methods of its class can change a replica: write a method for this change, and call it")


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


class Copier:
    """Makes a copy in which dicts, lists and sets are read-only."""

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
        self.is_read_only = False
        if not is_record(kind):
            return copy.deepcopy(value)
        record = copy.copy(value)
        for field in fields_of(kind):
            object.__setattr__(record, field.name, self.copy(getattr(value, field.name)))
        return record
