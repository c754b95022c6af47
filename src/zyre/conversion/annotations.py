"""Reduces the many spellings of a type to one."""

from __future__ import annotations

from inspect import Parameter
from typing import (
    Annotated,
    Any,
    Final,
    LiteralString,
    NewType,
    NotRequired,
    ReadOnly,
    Required,
    Self,
    TypeAliasType,
    TypeVar,
    Union,
    get_args,
    get_origin,
)

import msgspec

from zyre.conversion.records import hints_of

__all__ = ["field_types", "members_of", "reduce", "split"]

_WRAPPERS: Final = (Final, Required, NotRequired, ReadOnly)
_SYNONYMS: Final = ((Parameter.empty, Any), (object, Any), (None, type(None)), (LiteralString, str))


def reduce(annotation: Any) -> Any:
    """Remove aliases, wrappers and metadata from the outside of an annotation, except for ``msgspec.Meta``. Raises
    NameError."""
    origin, arguments = split(annotation)
    if isinstance(annotation, str) or hasattr(annotation, "__forward_arg__"):
        raise NameError(f"the name {getattr(annotation, '__forward_arg__', annotation)!r} is not defined")
    if isinstance(annotation, NewType):
        return reduce(annotation.__supertype__)
    if isinstance(origin, TypeAliasType):
        # NumPy's ArrayLike is a union of protocols.
        return Any if origin.__name__ == "ArrayLike" else reduce(_substitute(origin.__value__, origin, arguments))
    if origin is Annotated:
        rules = [rule for rule in arguments[1:] if isinstance(rule, msgspec.Meta)]
        return Annotated[reduce(arguments[0]), *rules] if rules else reduce(arguments[0])
    if arguments and origin in _WRAPPERS:
        return reduce(arguments[0])
    if isinstance(annotation, TypeVar):
        return Any
    return next((meaning for synonym, meaning in _SYNONYMS if annotation is synonym), annotation)


def split(annotation: Any) -> tuple[Any, tuple[Any, ...]]:
    """Return ``list`` and ``(int,)`` for ``list[int]``, and ``list`` and ``()`` for ``list``."""
    return get_origin(annotation) or annotation, get_args(annotation)


def members_of(annotation: Any) -> list[Any]:
    """Return the reduced alternatives of a union. Any other annotation is its own only member."""
    annotation = reduce(annotation)
    if get_origin(annotation) is not Union:
        return [annotation]
    members = [member for argument in get_args(annotation) for member in members_of(argument)]
    return [member for index, member in enumerate(members) if member not in members[:index]]


def field_types(annotation: Any) -> dict[str, Any]:
    """Return the type of each field of a class. For a generic class, its arguments replace the type variables."""
    kind, arguments = split(annotation)
    values: dict[Any, Any] = {
        Self: annotation,
        **dict(zip(getattr(kind, "__parameters__", ()), arguments, strict=False)),
    }
    for ancestor in kind.__mro__:
        for base in vars(ancestor).get("__orig_bases__", ()):
            parent, given = split(base)
            for variable, argument in zip(getattr(parent, "__parameters__", ()), given, strict=False):
                values.setdefault(variable, _replace(argument, values))
    return {name: _replace(hint, values) for name, hint in hints_of(kind).items()}


def _substitute(annotation: Any, generic: Any, arguments: tuple[Any, ...]) -> Any:
    return _replace(annotation, dict(zip(generic.__type_params__, arguments, strict=False)))


def _replace(annotation: Any, values: dict[Any, Any]) -> Any:
    if annotation is Self or isinstance(annotation, TypeVar):
        return values.get(annotation, Any)
    origin, arguments = split(annotation)
    if origin is Annotated:
        return Annotated[_replace(arguments[0], values), *arguments[1:]]
    replaced = tuple(_replace(argument, values) for argument in arguments)
    if all(new is old for new, old in zip(replaced, arguments, strict=True)):
        return annotation
    return origin[replaced if len(replaced) > 1 else replaced[0]]
