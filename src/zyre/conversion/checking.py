"""Lets msgspec check and convert plain data, and restates its errors with the path and the value."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

import msgspec

from zyre.conversion.arrays.plain import plain_number
from zyre.conversion.faults import Fault, mismatch, shorten

__all__ = ["convert", "custom_type"]

_ERROR: Final = re.compile(r"(.*?)(?: - at `\$(.*)`)?", re.DOTALL)
_STEP: Final = re.compile(r"\[(\d+)\]|\.([^.\[]*)")
_WRONG_TYPE: Final = re.compile(r"Expected `([^`]+)`( of length \d+)?, got .*")
_MISSING: Final = re.compile(r"Object missing required field `(.*)`")
_OUR_NAMES: Final = {"array": "a list", "object": "a dict", "null": "None"}
_LARGEST_EXACT: Final = 2**53


class _Custom(type):
    """The class of the types that msgspec hands back to us."""

    read: Callable[[Any], Any]

    def __instancecheck__(cls, instance: object) -> bool:
        return True  # msgspec checks the result of its hook


def custom_type(read: Callable[[Any], Any]) -> Any:
    """Return a type for which ``convert`` calls ``read`` with the plain data. ``read`` may raise Fault."""
    return _Custom("Custom", (), {"read": staticmethod(read)})


def _read_custom(kind: Any, data: object) -> object:
    return kind.read(data)


def convert(data: object, target: Any) -> Any:
    """Return plain data as a type of msgspec, which may contain custom types. Raises Fault."""
    if type(target) is _Custom:
        return target.read(data)
    try:
        return msgspec.convert(data, target, dec_hook=_read_custom)
    except msgspec.ValidationError as error:
        fault, found = _fault_of(error, data)
    if _usual_numbers(found) is not found and not isinstance(found, (dict, list)):
        return convert(_usual_numbers(data), target)
    raise fault


def _usual_numbers(data: Any) -> Any:
    """Replace the numbers that msgspec refuses, although they are right: many languages write 2.0 for an integer, and
    the dict of a plain shout can have NumPy's scalars."""
    if type(data) is dict:
        return {key: _usual_numbers(item) for key, item in data.items()}
    if type(data) is list:
        return list(map(_usual_numbers, data))
    with suppress(TypeError):
        data = plain_number(data)
    return int(data) if type(data) is float and data.is_integer() and abs(data) <= _LARGEST_EXACT else data


def _fault_of(error: msgspec.ValidationError, data: object) -> tuple[Fault, object]:
    """Return the fault, and the part of the data that msgspec itself has refused."""
    cause = error.__cause__ if isinstance(error.__cause__, Fault) else None
    text = str(error).removeprefix(cause.problem if cause else "")  # a peer's text in it could look like a path
    problem, path = _ERROR.fullmatch(text).groups("")  # type: ignore[union-attr]  # it matches any text
    if cause is not None:
        return cause.within(path), None
    found = _part_at(data, path)
    if wrong := _WRONG_TYPE.fullmatch(problem):
        expected = " or ".join(_OUR_NAMES.get(name, name) for name in wrong[1].split(" | "))
        fault = mismatch(expected + (wrong[2] or ""), found)
    elif missing := _MISSING.fullmatch(problem):
        fault = Fault("is missing").within(f".{missing[1]}")
    elif problem == "Number out of range":
        fault = Fault("is too large for a float")
    else:
        fault = Fault(f"is refused: {shorten(problem, 200)}")
    return fault.within(path), found


def _part_at(data: Any, path: str) -> object:
    with suppress(LookupError, TypeError):  # a key with a dot cannot be told from two keys
        for index, key in _STEP.findall(path):
            data = data[int(index) if index else key]
    return data
