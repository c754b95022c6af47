"""``typing.NamedTuple``, with a constructor that is compiled on first use.

A node defines 200 such classes, and uses few of them. The standard library would compile each constructor and each
annotation at once. Modules need ``from __future__ import annotations``, and a class can have no second base.
"""

from __future__ import annotations

import sys
from collections import namedtuple
from typing import TYPE_CHECKING, Any, Final, get_type_hints

from zyre.support.light.known_pythons import IS_KNOWN_PYTHON

__all__ = ["NamedTuple", "field_types"]

_standard: Final[Any] = namedtuple  # type checkers accept only literal fields
#: No class has more fields. Its descriptors read the items of any tuple, faster than properties.
_WIDEST: Final = _standard("_WIDEST", [f"item{index}" for index in range(32)])
_GETTERS: Final = [getattr(_WIDEST, name) for name in _WIDEST._fields]
_COMPILED: Final = [name for name in ("__new__", "__replace__", "_make", "_replace") if name in vars(_WIDEST)]


class _Placeholder:
    """Stands for a method in all classes. When it is read, the class gets the methods of a standard named tuple.

    There is no lock, which a fork or a signal handler could find taken. Two threads may both make equal methods.
    """

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, kind: type) -> Any:
        owner: Any = next(base for base in kind.__mro__ if base.__bases__ == (tuple,))
        standard = _standard(owner.__name__, owner._fields, defaults=owner._field_defaults.values())
        standard.__new__.__annotations__ = owner.__annotations__
        for name in _COMPILED:
            setattr(owner, name, vars(standard)[name])
        return vars(standard)[self._name].__get__(instance, kind)


def _represent(self: Any) -> str:
    return f"{self.__class__.__name__}({', '.join(map('{}={!r}'.format, self._fields, tuple.__iter__(self)))})"


def _new_arguments(self: Any) -> tuple[object, ...]:
    return tuple(self)


_COMMON: Final = {
    "__slots__": (),
    "__repr__": _represent,
    "__getnewargs__": _new_arguments,
    "_asdict": _WIDEST._asdict,
    **{name: _Placeholder(name) for name in _COMPILED},
}


def _new_class(name: str, written: dict[str, Any]) -> type:
    fields = tuple(written.get("__annotations__", ()))
    defaults = {field: written[field] for field in fields if field in written}
    body = {**_COMMON, **written, "__match_args__": fields, "_fields": fields, "_field_defaults": defaults}
    body.update(zip(fields, _GETTERS[: len(fields)], strict=True))
    body.setdefault("__doc__", f"{name}({', '.join(fields)})")
    return type(name, (tuple,), body)


def field_types(kind: type) -> dict[str, Any]:
    """The evaluated annotations of any named tuple. ``get_type_hints`` calls ``compile``, and the first such call
    creates the hundred classes of syntax trees."""
    if vars(kind).get("_asdict") is not _WIDEST._asdict:
        return get_type_hints(kind, include_extras=True)
    scope = vars(sys.modules[kind.__module__])
    return {name: eval(text, scope) for name, text in kind.__annotations__.items()}


if TYPE_CHECKING or not IS_KNOWN_PYTHON:
    from typing import NamedTuple
else:

    class _Definition(type):
        def __new__(cls, name, bases, body):
            if len(bases) > 1:
                raise TypeError(f"{name} has a second base, so it needs typing.NamedTuple")
            return _new_class(name, body)

    NamedTuple = type.__new__(_Definition, "NamedTuple", (), {})
