"""Strict conversion hooks for scalar values. The hooks of cattrs just call the type, so they would accept 1.7 as an
int, and turn "false" into True.

A hook takes plain data and its annotation. It returns the value, or raises Fault.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from enum import Enum
from numbers import Integral, Real
from typing import Any, Final, TypeAlias, get_args

from zyre.conversion.faults import Fault, mismatch, shorten, type_name
from zyre.conversion.writing import to_plain

__all__ = ["SCALAR_HOOKS", "Hook", "choice_hook", "read_enum", "read_from_text"]

Hook: TypeAlias = Callable[[Any, Any], Any]

_EXAMPLES: Final = {datetime: "2030-12-31T23:59:00+01:00", date: "2030-12-31", time: "23:59:00"}


def _read_anything(data: object, _: object) -> object:
    return data


def _read_none(data: object, _: object) -> None:
    if data is not None:
        raise mismatch("None", data)


def _read_exactly(data: object, kind: type) -> object:
    if type(data) is kind:
        return data
    raise mismatch(kind.__name__, data)


def _read_bool(data: Any, _: object) -> bool:
    if type(data) is bool:
        return data
    if getattr(data, "dtype", None) == "bool" and data.ndim == 0:
        return bool(data)
    raise mismatch("bool", data)


def _read_int(data: object, _: object) -> int:
    if type(data) is int:
        return data
    # Many languages write 2.0 for a whole number. Beyond 2**53, a float may have been rounded.
    if _is_number(data, Integral) or (isinstance(data, float) and data.is_integer() and abs(data) <= 2**53):
        return int(data)  # type: ignore[call-overload,no-any-return]
    raise mismatch("int", data)


def _read_float(data: Any, _: object) -> float:
    if type(data) is float:
        return data
    if type(data) is not int and not _is_number(data, Real):
        raise mismatch("float", data)
    try:
        return float(data)
    except OverflowError:
        raise Fault("is too large for a float") from None


def _is_number(data: object, kind: type) -> bool:
    """Whether ``data`` is a number of this kind, including NumPy's scalars, which can arrive in the dicts of plain
    shouts. ``bool`` and NumPy's ``timedelta64`` are excluded, although they are registered as integers."""
    return isinstance(data, kind) and type(data).__name__ not in ("bool", "timedelta64")


def _read_complex(data: object, _: object) -> complex:
    return data if isinstance(data, complex) else complex(_read_float(data, float))


def _read_buffer(data: object, kind: type) -> object:
    return kind(_read_exactly(data, bytes))


def _read_moment(data: object, kind: Any) -> object:
    if type(data) is kind:
        return data
    try:
        return kind.fromisoformat(data)
    except TypeError, ValueError:
        raise mismatch(f"a {kind.__name__} such as {_EXAMPLES[kind]!r}", data) from None


def _read_duration(data: object, _: object) -> timedelta:
    if isinstance(data, timedelta):
        return data
    try:
        return timedelta(seconds=_read_float(data, float))
    except Fault, ValueError, OverflowError:
        raise mismatch("a timedelta in seconds", data) from None


def read_from_text(data: object, kind: type) -> object:
    """The hook for UUIDs, paths, decimals and IP addresses."""
    if isinstance(data, str):
        try:
            return kind(data)
        except ValueError, ArithmeticError:
            pass
    raise mismatch(f"the text of a {kind.__name__}", data)


def read_enum(data: object, kind: type[Enum]) -> Enum:
    try:
        member = kind(data)  # also finds combinations of flags, and asks _missing_
        if isinstance(member.value, bool) == isinstance(data, bool):
            return member
    except ValueError, TypeError:
        pass
    return _choose(data, tuple(kind), f" ({type_name(kind)})")  # type: ignore[no-any-return]


def choice_hook(annotation: object) -> Hook:
    """Make the hook for a Literal."""
    choices = get_args(annotation)
    return lambda data, _: _choose(data, choices)


def _choose(data: object, choices: tuple[Any, ...], note: str = "") -> Any:
    for choice in choices:
        plain = to_plain(choice)
        with suppress(ValueError):  # the data contain an array, which cannot be compared
            if type(plain) is type(data) and plain == data:  # the type counts, because True == 1
                return choice
    listed = shorten(", ".join(repr(to_plain(choice)) for choice in choices), 200)
    raise mismatch(f"one of {listed}{note}" if len(choices) > 1 else f"{listed}{note}", data)


#: The annotations that need no cattrs.
SCALAR_HOOKS: Final[dict[Any, Hook]] = {
    Any: _read_anything,
    object: _read_anything,
    None: _read_none,
    type(None): _read_none,
    bool: _read_bool,
    int: _read_int,
    float: _read_float,
    complex: _read_complex,
    str: _read_exactly,
    bytes: _read_exactly,
    list: _read_exactly,
    dict: _read_exactly,
    bytearray: _read_buffer,
    memoryview: _read_buffer,
    datetime: _read_moment,
    date: _read_moment,
    time: _read_moment,
    timedelta: _read_duration,
}
