"""Readers for the types without parts that msgspec lacks, or reads by other rules. Each takes plain data as its last
argument, and raises Fault."""

from __future__ import annotations

from contextlib import suppress
from enum import Enum
from typing import Any, Final, get_args

from zyre.conversion.annotations import reduce, split
from zyre.conversion.arrays.element_types import load_numpy
from zyre.conversion.checking import convert
from zyre.conversion.faults import Fault, mismatch, refusal, shorten, type_name
from zyre.conversion.marks import ScalarKey, without_marks
from zyre.conversion.writing import make_plain

__all__ = [
    "BUILT_IN",
    "element_type",
    "key_meant_by",
    "read_any",
    "read_array",
    "read_built_in",
    "read_choice",
    "read_enum",
    "read_from_text",
    "read_numpy_scalar",
]

#: The classes that ``read_built_in`` reads, with their subclasses.
BUILT_IN: Final = (bytes, bytearray, memoryview, complex, str, int, float)


def read_any(data: object) -> object:
    try:
        return without_marks(data)
    except ValueError as error:
        raise Fault(str(error)) from None


def key_meant_by(key: object) -> object:
    return key.meaning() if type(key) is ScalarKey else key


def read_built_in(kind: Any, data: object) -> object:
    if type(data) is kind:
        return data
    if issubclass(kind, (bytes, bytearray, memoryview)):
        if type(data) is not bytes:  # msgspec would take a text for base64
            raise mismatch("bytes", data)
    elif not (issubclass(kind, complex) and isinstance(data, complex)):
        data = convert(data, next((base for base in (str, int) if issubclass(kind, base)), float))
    try:
        return kind(data)
    except Exception as error:
        raise refusal(kind, error) from None


def read_from_text(kind: Any, data: object) -> object:
    """Read a UUID, path, decimal or IP address."""
    if isinstance(data, str):
        with suppress(ValueError, ArithmeticError, NotImplementedError):
            return kind(str(data))
    raise mismatch(f"the text of a {kind.__name__}", data)


def read_enum(kind: type[Enum], data: object) -> Enum:
    with suppress(ValueError, TypeError):
        member = kind(data)  # also finds combinations of flags, and asks _missing_
        if isinstance(member.value, bool) == isinstance(data, bool):
            return member
    return read_choice(tuple(kind), f" ({type_name(kind)})", data)  # type: ignore[no-any-return]


def read_choice(choices: tuple[Any, ...], note: str, data: object) -> Any:
    for choice in choices:
        plain = make_plain(choice)
        with suppress(ValueError):  # the data contain an array, which cannot be compared
            if isinstance(plain, bool) == isinstance(data, bool) and (plain == data) is True:  # True == 1
                return choice
    listed = shorten(", ".join(repr(make_plain(choice)) for choice in choices), 200)
    raise mismatch(f"one of {listed}{note}" if len(choices) > 1 else f"{listed}{note}", data)


def element_type(annotation: Any) -> Any:
    """Return ``numpy.float32`` for ``NDArray[numpy.float32]``, and ``numpy.generic`` if any type is allowed."""
    generic = load_numpy().generic
    dtype = get_args(annotation)[1] if len(get_args(annotation)) == 2 else None
    element = split(reduce((*get_args(dtype), Any)[0]))[0]
    return element if isinstance(element, type) and issubclass(element, generic) else generic


def read_array(element: Any, data: Any) -> object:
    """A list of numbers is accepted and converted, because the shell and programs in other languages send lists."""
    numpy = load_numpy()
    array = _from_list(data, element) if isinstance(data, list) else data
    if isinstance(array, numpy.ndarray) and numpy.issubdtype(array.dtype, element):
        return array
    raise mismatch("an array" if element is numpy.generic else f"an array of {element.__name__}", data)


def read_numpy_scalar(kind: Any, data: object) -> object:
    if isinstance(data, kind):
        return data
    if issubclass(kind, (str, bytes)):
        return read_built_in(kind, data)
    if isinstance(data, (int, float)) and (array := _from_list([data], kind)) is not None:
        return array[0]
    raise mismatch(kind.__name__, data)


def _from_list(data: list[Any], element: type) -> Any:
    """Convert a list to an array. Returns None if the list has anything but numbers, is ragged, or has a number that
    the type ``element`` cannot hold."""
    numpy = load_numpy()
    try:
        # Check the types in an array of objects first. If the list had one long string among its numbers, a plain
        # ``numpy.array`` would allocate that string's length for every element.
        if not set(map(type, numpy.array(data, object).ravel())) <= {bool, int, float}:
            return None
        array = numpy.array(data)
        if array.dtype.kind not in "biuf":
            return None
        if numpy.issubdtype(array.dtype, element):
            return array
        with numpy.errstate(all="raise", under="ignore"):
            converted = array.astype(float if element is numpy.floating else element)
    except ValueError, TypeError, ArithmeticError:
        return None
    return converted if converted.dtype.kind == "f" or (converted == array).all() else None
