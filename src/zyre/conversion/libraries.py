"""Hooks for the types of optional libraries: NumPy's arrays and pydantic's models."""

from __future__ import annotations

import json
from typing import Any, get_args

from zyre.conversion.arrays.element_types import load_numpy
from zyre.conversion.faults import Fault, mismatch, refusal, shorten, step_to
from zyre.conversion.scalars import Hook

__all__ = ["array_hook", "model_hook"]


def array_hook(annotation: Any) -> Hook:
    """Make the hook for a NumPy array. An annotation such as ``NDArray[numpy.float32]`` requires that element type. A
    list of numbers is accepted and converted, because the command line and programs in other languages send lists."""
    numpy = load_numpy()
    dtype = get_args(annotation)[1] if len(get_args(annotation)) == 2 else None
    element = (*get_args(dtype), Any)[0]
    if not (isinstance(element, type) and issubclass(element, numpy.generic)):
        element = numpy.generic
    expected = "an array" if element is numpy.generic else f"an array of {element.__name__}"

    def read_array(data: Any, _: object) -> object:
        array = _from_list(data, element) if isinstance(data, list) else data
        if isinstance(array, numpy.ndarray) and numpy.issubdtype(array.dtype, element):
            return array
        raise mismatch(expected, data)

    return read_array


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
            converted = array.astype(element)
    except ValueError, TypeError, ArithmeticError:
        return None
    return converted if converted.dtype.kind == "f" or (converted == array).all() else None


def model_hook(model: Any) -> Hook:
    """A model is checked by pydantic, with the rules that the program has configured for it."""

    def read_model(data: object, _: object) -> object:
        try:
            # A strict model accepts a string for a date or a UUID only when it validates JSON, so convert the data back
            # to JSON.
            text = json.dumps(data)
        except TypeError:  # it has arrays or bytes
            text = None
        try:
            return model.model_validate(data, strict=False) if text is None else model.model_validate_json(text)
        except Exception as error:  # pydantic passes on most exceptions of a program's validators
            raise _model_fault(error, model) from None

    return read_model


def _model_fault(error: Any, model: type) -> Fault:
    if type(error).__name__ != "ValidationError" or not hasattr(error, "errors"):
        return refusal(model, error)
    first = error.errors(include_url=False, include_context=False, include_input=False)[0]
    fault = refusal(model, first["msg"])
    for step in reversed(first["loc"]):
        fault.within(f".{shorten(step)}" if isinstance(step, str) else step_to(step))
    return fault
