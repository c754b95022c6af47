"""Checks plain data against an annotation, and builds the annotated type."""

from __future__ import annotations

from functools import lru_cache
from inspect import Parameter
from typing import Annotated, Any, get_origin

from zyre.conversion.faults import Fault, WrongValue, type_name
from zyre.conversion.kinds import CACHED_TYPES
from zyre.conversion.scalars import SCALAR_HOOKS, Hook
from zyre.errors import InvalidType

__all__ = ["check_annotation", "from_plain"]


def from_plain(data: object, annotation: Any = Any, name: str = "value") -> Any:
    """Return plain data as the type that ``annotation`` names.

    Raises:
    WrongValue: if the data does not fit. In its text, the value has this ``name``.
    InvalidType: if no value can have this annotation.
    """
    try:
        hook = _hook_for(annotation)  # the usual case, with one call less
    except Exception:
        hook, annotation = _prepare(annotation, name)
    try:
        return hook(data, annotation)
    except Fault as fault:
        raise WrongValue(fault.path_from(name), fault.problem) from None
    except RecursionError:
        raise WrongValue(name, "is nested too deeply") from None


def check_annotation(annotation: Any, name: str = "value") -> None:
    """Raise InvalidType if no value can have this annotation, so that a program fails before the first message."""
    _prepare(annotation, name)


def _prepare(annotation: Any, name: str) -> tuple[Hook, Any]:
    try:
        return _hook_for(annotation), annotation
    except Exception as error:
        if get_origin(annotation) is Annotated:  # its metadata need not be hashable
            return _prepare(annotation.__origin__, name)
        raise InvalidType(f"{name} cannot be received as {type_name(annotation)}: {_explain(error)}") from error


def _explain(error: Exception) -> str:
    if isinstance(error, NameError):
        return f"{error}; define or import that name at the top level of the module, outside `if TYPE_CHECKING:`"
    return str(error)


@lru_cache(CACHED_TYPES)
def _hook_for(annotation: Any) -> Hook:
    if annotation is Parameter.empty:
        return SCALAR_HOOKS[Any]
    if annotation in SCALAR_HOOKS:
        return SCALAR_HOOKS[annotation]
    from zyre.conversion.converter import hook_for  # only here, because importing cattrs takes 50 ms

    return hook_for(annotation)
