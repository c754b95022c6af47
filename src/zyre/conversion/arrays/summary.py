"""Makes a human-readable summary of a frame with arrays, such as ``{'time': 1.5, 'image': uint8[480, 640, 3]}``. This
works without NumPy."""

from __future__ import annotations

import json
import struct
from typing import Any, Final

from zyre.conversion.arrays.element_types import VIEW_FORMATS
from zyre.conversion.arrays.layout import MARK, split

__all__ = ["summarize"]

_NUMBERS: Final = {"i": "int", "u": "uint", "f": "float", "c": "complex"}


class _Unquoted(str):
    def __repr__(self) -> str:
        return str(self)


def summarize(frame: bytes) -> str | None:
    """Return a readable summary of a frame with arrays, or None if the frame has no valid header. The result may
    contain unescaped text from the peer."""
    if not frame.startswith(MARK):
        return None
    try:
        header, data = split(memoryview(frame))
        return repr(json.loads(header, object_hook=lambda record: _summarize_object(record, data)))
    except ValueError, TypeError, LookupError, OverflowError, RecursionError, struct.error:
        return None


def _summarize_object(record: dict[str, Any], data: memoryview) -> object:
    match record:
        case {"$": "scalar", "type": str(name), "offset": offset} if name in VIEW_FORMATS:
            return struct.unpack_from(VIEW_FORMATS[name], data, offset)[0]
        case {"$": "array" | "scalar", "type": description, "shape": shape}:
            return _Unquoted(f"{_type_name(description)}{shape}")
        case {"$": "bytes", "size": size}:
            return _Unquoted(f"bytes[{size}]")
        case {"$": tag, "value": value}:
            return _Unquoted(value if isinstance(value, str) else f"{tag}{value}")
    return record


def _type_name(description: Any) -> str:
    if not isinstance(description, str):
        fields = (f"{name}: {_type_name(inner)}{shape or ''}" for name, inner, shape, _ in description["fields"])
        return f"({', '.join(fields)})"
    if description[1] in _NUMBERS:
        return f"{_NUMBERS[description[1]]}{8 * int(description[2:])}"
    return "bool" if description[1] == "b" else description
