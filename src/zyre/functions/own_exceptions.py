"""Carries a program's own exceptions from a function to its caller: the option ``raises``.

The caller sends the names of the classes that it expects. If the function raises one of them, the provider adds the
exception's *details* to its error: the names of its classes, its ``args`` and its attributes. The caller compares these
names with its own classes. It imports nothing, and runs no ``__init__``.
"""

from __future__ import annotations

import typing
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import lru_cache
from types import MemberDescriptorType
from typing import Any, ClassVar, Final, NamedTuple

from zyre.conversion import UnsendableValue, WrongValue, from_frames, from_plain, to_frames
from zyre.errors import InvalidType, ServiceError
from zyre.support.plain_text import safe, text_of

__all__ = ["Expected", "ExceptionClasses", "details_of"]

type ExceptionClasses = type[Exception] | tuple[type[Exception], ...]

#: The ``args`` and attributes of an exception may have this many bytes together. A list of jobs carries them for each
#: failed job, so they must stay small.
_MAX_VALUE_BYTES: Final = 32 << 10
#: These would end the caller's loop in silence.
_ENDS_OF_LOOPS: Final = (StopIteration, StopAsyncIteration)


class _Details(NamedTuple):
    classes: list[str]
    """The names of the exception's class and of its bases."""
    args: list[Any]
    fields: dict[str, Any]
    left_out: list[str]
    """The attributes that could not be sent."""


class _Rebuilt(ServiceError):
    """The first base of a rebuilt exception. The program's class is the last one, and may use any ordinary name for
    its attributes."""

    _rebuilt_from: ClassVar[tuple[type[Exception], ...]]
    _rebuilt_text = ""
    _rebuilt_fields: dict[str, Any]

    def __str__(self) -> str:
        return self._rebuilt_text

    def __reduce__(self) -> tuple[Any, ...]:
        return _blank, self._rebuilt_from, {**vars(self), **self._rebuilt_fields, "args": self.args}

    def __setstate__(self, state: dict[str, Any] | None, /) -> None:
        for name, value in (state or {}).items():
            with suppress(AttributeError, TypeError):  # the program's class has a property with this name
                object.__setattr__(self, name, value)  # the class may be a frozen dataclass


# -- the provider ------------------------------------------------------------------------------------------------------


def details_of(error: Exception, expected: Collection[str], room: int = _MAX_VALUE_BYTES) -> bytes:
    """Encode an exception if the caller has named its class or one of its bases. Otherwise return no bytes. Values
    that exceed ``room`` bytes together are left out."""
    classes = [kind.__name__ for kind in type(error).__mro__ if issubclass(kind, Exception)]
    if set(classes).isdisjoint(expected) or isinstance(error, (UnsendableValue, *_ENDS_OF_LOOPS)):
        return b""

    def fits(value: object) -> bool:
        nonlocal room
        try:
            size = len(to_frames(value)[0])
        except UnsendableValue:
            return False
        if size > room:
            return False
        room -= size
        return True

    every = _fields_of(error)
    fields = {name: value for name, value in every.items() if fits(value)}
    args = list(error.args) if fits(error.args) else [text_of(error)[:1000]]
    return to_frames([classes, args, fields, [name for name in every if name not in fields]])[0]


def _fields_of(error: Exception) -> dict[str, Any]:
    if isinstance(error, _Rebuilt):  # it has come from a call that the function has made
        return error._rebuilt_fields
    fields = dict(vars(error))
    for kind in type(error).__mro__:
        # The slot ``obj`` of an AttributeError is the whole object that lacks the attribute.
        for name, slot in () if kind is AttributeError else vars(kind).items():
            if isinstance(slot, MemberDescriptorType) and hasattr(error, name):
                fields[name] = getattr(error, name)
    return {name: value for name, value in fields.items() if not name.startswith("__")}


# -- the caller --------------------------------------------------------------------------------------------------------


class Expected:
    """The classes that a caller has listed in ``raises``. Raises InvalidType if one of them cannot be rebuilt."""

    def __init__(self, classes: ExceptionClasses) -> None:
        self._classes = tuple(classes) if isinstance(classes, (tuple, list, set, frozenset)) else (classes,)
        for kind in self._classes:
            if not (isinstance(kind, type) and issubclass(kind, Exception)) or issubclass(kind, _ENDS_OF_LOOPS):
                raise InvalidType(f"raises= takes a class of exceptions, or a tuple of such classes, not {kind!r}")
            try:
                _blank(kind)
            except TypeError as error:
                raise InvalidType(f"{kind.__name__} cannot be rebuilt, so leave it out of raises=: {error}") from None
        self.names = [kind.__name__ for kind in self._classes]

    def rebuild(self, error: ServiceError, also: Exception | None = None) -> ServiceError:
        """Return the program's own exception for a provider's error, or else that error. The result also gets the class
        and the attributes of ``also``."""
        try:
            details: _Details = from_frames((error._details,), _Details, "exception")
        except WrongValue:
            return error
        known = {kind.__name__: kind for listed in self._classes for kind in _family_of(listed)}
        for kind in (known[name] for name in details.classes if name in known):
            with suppress(TypeError):  # this subclass cannot be rebuilt, but one of its bases can
                return _fill(_blank(kind) if also is None else _blank(type(also), kind), details, error, also)
        return error


def _family_of(kind: type[Exception]) -> Iterator[type[Exception]]:
    """A class and its subclasses in the same module. So a peer cannot choose among all classes of the process."""
    for child in kind.__subclasses__():
        if child.__module__ == kind.__module__ and not issubclass(child, (_Rebuilt, *_ENDS_OF_LOOPS)):
            yield from _family_of(child)
    yield kind


@lru_cache(maxsize=256)
def _class_with(*bases: type) -> type[_Rebuilt]:
    own = bases[-1]
    every: list[type] = [_Rebuilt, *bases]
    needed = [base for base in bases if not any(issubclass(one, base) for one in every if one is not base)]
    return type(
        own.__name__,
        (_Rebuilt, *needed),
        {"__module__": own.__module__, "__qualname__": own.__qualname__, "_rebuilt_from": bases},
    )


def _blank(*bases: type) -> _Rebuilt:
    """Create an exception without running any code of its classes. Raises TypeError."""
    built_in: Any = next(kind for kind in bases[-1].__mro__ if kind.__module__ == "builtins")
    error: _Rebuilt = built_in.__new__(_class_with(*bases))
    return error


def _fill(new: _Rebuilt, details: _Details, error: ServiceError, also: Exception | None) -> _Rebuilt:
    own = new._rebuilt_from[-1]
    types = _types_of(own)
    fields = {
        name: _typed(value, types.get(name, Any)) for name, value in details.fields.items() if _may_set(new, name)
    }
    # If the program's class has an attribute such as ``kind``, too, its own value wins.
    state = {**vars(error), **(vars(also) if also else {}), **fields}
    state.pop("__notes__", None)
    new.__setstate__(state | {"args": tuple(details.args), "_rebuilt_text": error.text, "_rebuilt_fields": fields})
    new.add_note(safe(f"It was raised by {error.service!r} at {error.peer}."))
    if details.left_out:
        new.add_note(safe(f"These attributes could not be sent: {', '.join(details.left_out):.500}."))
    for note in getattr(error, "__notes__", ()):
        new.add_note(note)
    return new


def _may_set(error: _Rebuilt, name: str) -> bool:
    """A peer must not hide a method, or run the setter of a property."""
    present = getattr(type(error), name, None)
    is_data = isinstance(present, MemberDescriptorType) or not (callable(present) or hasattr(present, "__get__"))
    return is_data and not name.startswith("__") and name != "_rebuilt_from"


def _types_of(kind: type[Exception]) -> dict[str, Any]:
    """The types of the attributes: the annotations of the class, or else those of the parameters of ``__init__``."""
    types: dict[str, Any] = {}
    for annotated in (*(vars(base).get("__init__") for base in reversed(kind.__mro__)), kind):
        with suppress(NameError, AttributeError, SyntaxError, TypeError):
            types |= typing.get_type_hints(annotated, include_extras=True)
    return types


def _typed(value: object, annotation: Any) -> object:
    try:
        return from_plain(value, annotation)
    except WrongValue, InvalidType:  # ``__init__`` may have converted its argument before it stored it
        return value
