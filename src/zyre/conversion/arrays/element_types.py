"""Convert element types between headers, NumPy and the buffer protocol. Python objects are refused both ways."""

from __future__ import annotations

import importlib
import json
import re
import struct
import sys
from functools import cache, lru_cache
from typing import Any, Final

from zyre.conversion.arrays.layout import MAX_DEPTH, check_shape

__all__ = ["MAX_CACHE_ENTRIES", "VIEW_FORMATS", "buffer_type", "describe_dtype", "load_numpy", "parse_dtype"]

#: Matches the supported element types without fields. Long doubles are excluded, because their format differs between
#: processors.
_SIMPLE: Final = re.compile(
    r"[|<>](?:[biu]1|[SV][1-9][0-9]{0,8})"
    r"|[<>](?:[iuf][248]|c8|c16|U[1-9][0-9]{0,7}|[Mm]8(?:\[(?:[1-9][0-9]{0,8})?(?:[YMWDhm]|[munpfa]?s)\])?)"
)
_NATIVE: Final = "<" if sys.byteorder == "little" else ">"
_ORDERS: Final = {"": _NATIVE, "@": _NATIVE, "=": _NATIVE, "<": "<", ">": ">", "!": ">"}
_KINDS: Final = {"?": "b", **dict.fromkeys("bhlqi", "i"), **dict.fromkeys("cBHLQI", "u"), **dict.fromkeys("fd", "f")}
#: Maximum number of types or shapes in each cache. A program uses only a few, but a peer could send millions.
MAX_CACHE_ENTRIES: Final = 256


@cache
def load_numpy() -> Any:
    """Import NumPy; return None if it is not installed."""
    try:
        return importlib.import_module("numpy")
    except ImportError:
        return None


def buffer_type(format: str, size: int) -> str | None:
    """The type of a buffer's elements, which have ``size`` bytes each; None unless they are plain numbers."""
    order, kind = _ORDERS.get(format[:-1]), _KINDS.get(format[-1:])
    if order is None or kind is None or (format == "B" and size != 1):  # ctypes calls packed structures "B"
        return None
    return f"{'|' if size == 1 else order}{kind}{size}"


#: The format of a memoryview for each type that it can show.
VIEW_FORMATS: Final[dict[str | None, Any]] = {buffer_type(code, struct.calcsize(code)): code for code in _KINDS}


@lru_cache(MAX_CACHE_ENTRIES)
def describe_dtype(dtype: Any) -> tuple[str, bool]:
    """Return a dtype as JSON, and whether it has bytes outside its fields. Raises ValueError."""
    description = _describe(dtype)
    try:
        is_kept = parse_dtype(description) == dtype
    except ValueError:
        is_kept = False
    if not is_kept:
        raise ValueError(
            f"arrays of the type {dtype} cannot be sent: convert to numbers of up to 64 bits, texts of a fixed length "
            "or plain fields with astype(), or put array.tolist() into a dict"
        )
    return json.dumps(description, separators=(",", ":")), _has_padding(dtype)


def _describe(dtype: Any) -> object:
    if dtype.names is None:
        return dtype.str
    fields = [[name, _describe(dtype[name].base), [*dtype[name].shape], dtype.fields[name][1]] for name in dtype.names]
    return {"fields": fields, "size": dtype.itemsize}


def _has_padding(dtype: Any) -> bool:
    if dtype.names is None:
        return False
    fields = [dtype[name] for name in dtype.names]
    return sum(field.itemsize for field in fields) < dtype.itemsize or any(_has_padding(field.base) for field in fields)


def parse_dtype(description: Any, depth: int = 0) -> Any:
    """Return the dtype for a type from a header. Raises ValueError, TypeError, KeyError, OverflowError."""
    if type(description) is str:
        return _parse_simple(description)
    if depth == MAX_DEPTH:
        raise ValueError(f"a type has more than {MAX_DEPTH} levels")
    names, formats, offsets, spans = [], [], [], []
    for name, inner, shape, offset in description["fields"]:
        base = parse_dtype(inner, depth + 1)
        spans.append((offset, offset + check_shape(shape) * base.itemsize))
        names.append(name)
        formats.append((base, tuple(shape)) if shape else base)
        offsets.append(offset)
    _check_spans(spans, description["size"])
    return load_numpy().dtype({"names": names, "formats": formats, "offsets": offsets, "itemsize": description["size"]})


def _check_spans(spans: list[tuple[int, int]], size: int) -> None:
    """Check that the fields of a structured type are not empty and do not overlap. Otherwise a small frame could
    describe a huge number of fields, and cause unbounded work."""
    position = 0
    for start, end in sorted(spans):
        if not position <= start < end <= size:
            raise ValueError("a field is empty, overlaps another, or lies outside its element")
        position = end
    if not position:
        raise ValueError("a structured type has no fields")


@lru_cache(MAX_CACHE_ENTRIES)
def _parse_simple(text: str) -> Any:
    if not _SIMPLE.fullmatch(text):
        raise ValueError(f"unknown element type {text[:40]!r}")
    return load_numpy().dtype(text)
