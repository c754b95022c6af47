"""Finds the members of a class that peers may use. Provider and proxy follow the same rule."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Collection
from functools import cached_property, wraps
from types import ClassMethodDescriptorType, MethodType
from typing import Any, NamedTuple

from zyre.errors import InvalidType
from zyre.support.spelling import closest

__all__ = ["Member", "members_of", "why_no_member"]


class Member(NamedTuple):
    """A method or a property. Its functions are bound, so they take no ``self``."""

    call: Callable[..., Any]
    """The method, or the getter of the property."""
    is_property: bool = False
    assign: Callable[..., Any] | None = None
    """The setter of the property, if it has one."""


def members_of(kind: type, instance: object) -> dict[str, Member]:
    """Return the public methods and properties of a class and of its bases, bound to ``instance``. This runs none of
    them. Class methods are left out, because most of them create objects. Raises InvalidType if there are none."""
    members = {}
    for name in dir(kind):
        found = None if name.startswith("_") else inspect.getattr_static(kind, name, None)
        if isinstance(found, property) and found.fget is not None:
            members[name] = Member(MethodType(found.fget, instance), True, _bound(found.fset, instance))
        elif isinstance(found, cached_property):
            members[name] = Member(MethodType(_reader_of(found, name), instance), True)
        elif isinstance(found, staticmethod):
            members[name] = Member(found.__func__)
        elif callable(found) and hasattr(type(found), "__get__") and not isinstance(found, ClassMethodDescriptorType):
            members[name] = Member(MethodType(found, instance))
    if not members:
        raise InvalidType(f"the class {kind.__name__} has no public method or property, so peers could not use it")
    return members


def _bound(function: Callable[..., Any] | None, instance: object) -> Callable[..., Any] | None:
    return None if function is None else MethodType(function, instance)


def _reader_of(cached: cached_property[Any], name: str) -> Callable[..., Any]:
    @wraps(cached.func)
    def read(self: object) -> object:
        return getattr(self, name)

    return read


def why_no_member(kind: type, name: str, members: Collection[str]) -> str:
    """The text of the error for a wrong name."""
    if not _declares(kind, name) and (nearest := closest(name, members)) is not None:
        return f"there is no method or property {name!r} (did you mean {nearest!r}?)"
    return (
        f"there is no method or property {name!r}, only {', '.join(members):.500}. A plain attribute is not offered, "
        "so make it a property"
    )


def _declares(kind: type, name: str) -> bool:
    """Whether a class has a public field or attribute of this name, or assigns one to its instances."""
    assigned = (one for base in kind.__mro__ for one in vars(base).get("__static_attributes__", ()))
    return not name.startswith("_") and name in (*dir(kind), *getattr(kind, "__dataclass_fields__", ()), *assigned)
