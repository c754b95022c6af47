"""Suggests a fix, for the error message, when a low-level method refuses a value, such as a dataclass in
``node.shout``.

Each fix is first tried on the actual value, so that following the advice never leads to a second error.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Callable
from typing import Any, Final

from zyre.conversion.arrays.packing import pack
from zyre.conversion.faults import UnsendableValue
from zyre.conversion.writing import to_plain

__all__ = ["advice_for_codec", "conversion_for", "remedy_for_frame", "remedy_for_socket"]

#: The conversions that can be suggested, keyed by the code that the user would write. The familiar ones come first.
_CONVERSIONS: Final[dict[str, Callable[[Any], object]]] = {
    "dataclasses.asdict(value)": dataclasses.asdict,
    "value.model_dump(mode='json')": lambda value: value.model_dump(mode="json"),
    "zyre.conversion.to_plain(value)": to_plain,
    "{'data': zyre.conversion.to_plain(value)}": lambda value: {"data": to_plain(value)},
}


def conversion_for(value: object, encode: Callable[[Any], object]) -> str:
    """Return an expression that ``encode`` accepts in place of the value; an empty text if there is none."""
    return next((text for text, convert in _CONVERSIONS.items() if _works(encode, convert, value)), "")


def advice_for_codec(value: object, encode: Callable[[Any], object]) -> str:
    """Return the end of the error for a value that ``encode`` has refused. It may be empty."""
    if conversion := conversion_for(value, encode):
        return f"; use {conversion} instead"
    if _works(_pack_frame, _unchanged, value):
        return "; send it without codec=, and read it with unpack()"
    if conversion := conversion_for(value, _pack_frame):
        return f"; send {conversion} without codec=, and read it with unpack()"
    try:
        to_plain(value)
    except UnsendableValue as error:
        return f"; {error}"
    return ""


def remedy_for_frame(value: object, encode_json: Callable[[Any], object]) -> str:
    """Return the remedy of InvalidFrame for a method that takes ``codec=``."""
    if _works(encode_json, _unchanged, value):
        return "codec='json'"
    return conversion_for(value, _pack_frame) or "codec='json' and a dict of its data"


def remedy_for_socket(value: object) -> str:
    """Return the remedy of InvalidFrame for a plain socket, which takes neither codecs nor arrays."""
    if _works(json.dumps, _unchanged, value):
        return "json.dumps(...)"
    if _works(bytes, lambda array: array.tobytes(), value):
        return "value.tobytes()"
    conversion = conversion_for(value, json.dumps)
    return f"json.dumps({conversion})" if conversion else "json.dumps(...) of a dict of its data"


def _pack_frame(value: object) -> None:
    if pack(value) is None:
        raise TypeError("neither an array nor a dict")


def _unchanged(value: object) -> object:
    return value


def _works(encode: Callable[[Any], object], convert: Callable[[Any], object], value: object) -> bool:
    try:
        encode(convert(value))
    except Exception:
        return False
    return True
