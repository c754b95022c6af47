"""Encode an array or a dict as the parts of one frame. The caller joins them, which is the only copy."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from datetime import date, datetime, timedelta
from functools import lru_cache
from itertools import filterfalse
from math import isfinite
from numbers import Integral
from typing import Any, Final

import msgspec

from zyre.conversion.arrays.element_types import MAX_CACHE_ENTRIES
from zyre.conversion.arrays.layout import ALIGNMENT, KEY_LIMIT, MARK, MAX_DEPTH, MAX_JSON_BYTES, PREFIX
from zyre.conversion.arrays.sources import Elements, elements_of
from zyre.conversion.marks import ScalarKey, quote
from zyre.conversion.times import with_zone

__all__ = ["pack", "pack_value"]

#: A list with up to this many elements is written one by one.
_FEW_FLOATS: Final = 16


def pack(value: object) -> list[bytes | memoryview] | None:
    """Return the flat parts of a frame, or None if the value is neither an array nor a dict. Raises ValueError."""
    packer = _Packer()
    if type(value) is not dict and (elements := elements_of(value)) is not None:
        header = packer.write_array(elements).encode()
    elif isinstance(value, Mapping):
        header = packer.write_dict(value, 1).encode()
    else:
        return None
    return _frame_parts(packer, header)


def pack_value(value: object) -> list[bytes | memoryview]:
    """Like ``pack``, but for all that a dict may contain, such as bytes or a list of arrays."""
    packer = _Packer()
    return _frame_parts(packer, packer.write(value, 0).encode())


def _frame_parts(packer: _Packer, header: bytes) -> list[bytes | memoryview]:
    if packer.is_json:
        return [_with_whole_emoji(header) if b"\\ud" in header else header]
    start = PREFIX.size + len(header)
    start += -start % ALIGNMENT
    if start > MAX_JSON_BYTES:
        raise ValueError(
            f"the values beside the arrays take {start:,} bytes; the limit is {MAX_JSON_BYTES:,}: "
            "send long lists as one array, and long texts as bytes"
        )
    return [(PREFIX.pack(MARK, start) + header).ljust(start), *packer.data]


def _with_whole_emoji(text: bytes) -> bytes:
    """Re-encode JSON as UTF-8, without escapes. An escaped emoji is a surrogate pair, which MicroPython would read as
    two invalid characters."""
    try:
        return json.dumps(json.loads(text), ensure_ascii=False, separators=(",", ":")).encode()
    except UnicodeEncodeError:  # a lone surrogate cannot be encoded in UTF-8
        return text


class _Packer:
    """Collects the data of one frame. Each ``write`` method returns the JSON for the header."""

    __slots__ = ("data", "is_json", "_size")

    def __init__(self) -> None:
        self.data: list[bytes | memoryview] = []
        self.is_json = True
        """Whether plain JSON has sufficed for all values."""
        self._size = 0

    def write_array(self, elements: Elements) -> str:
        tag, description, shape, data = elements
        return _write_array(tag, description, shape, self._append(data))

    def write_dict(self, value: Mapping[Any, Any], depth: int) -> str:
        for key in value:
            if not isinstance(key, str) or key == "$":
                pairs = [f"[{_write_key(key)},{self.write(item, depth)}]" for key, item in value.items()]
                return self._write_tagged("dict", f"[{','.join(pairs)}]")
        return "{" + ",".join([f"{quote(key)}:{self.write(item, depth)}" for key, item in value.items()]) + "}"

    def write(self, value: Any, depth: int) -> str:
        if type(value) is float:
            return repr(value) if isfinite(value) else self._write_tagged("float", f'"{value}"')
        if isinstance(value, str):
            return quote(value)
        if isinstance(value, int):
            return "true" if value is True else "false" if value is False else int.__repr__(value)
        if value is None:
            return "null"
        if isinstance(value, (bytes, bytearray)):
            return f'{{"$":"bytes","size":{len(value)},"offset":{self._append(memoryview(value))}}}'
        if not isinstance(value, (dict, list, tuple)) and (elements := elements_of(value)) is not None:
            return self.write_array(elements)
        if isinstance(value, (list, tuple, Mapping)):
            return self._write_container(value, depth + 1)
        return self._write_rare(value)

    def _write_container(self, value: Any, depth: int) -> str:
        if depth > MAX_DEPTH:
            raise ValueError(f"it has more than {MAX_DEPTH} levels, or contains itself")
        if isinstance(value, (list, tuple)):
            if len(value) > _FEW_FLOATS and set(map(type, value)) == {float}:
                return self._write_floats(value)
            return "[" + ",".join([self.write(item, depth) for item in value]) + "]"
        return self.write_dict(value, depth)

    def _write_floats(self, numbers: Sequence[float]) -> str:
        """msgspec writes floats ten times as fast as ``repr``. It writes null for those that are not finite."""
        first, *rest = msgspec.json.encode(list(numbers)).decode().split("null")
        tags = (self.write(number, 0) for number in filterfalse(isfinite, numbers))
        return first + "".join(map(str.__add__, tags, rest))

    def _write_rare(self, value: object) -> str:
        if isinstance(value, date):
            text = quote(with_zone(value.isoformat(), value))
            return self._write_tagged("datetime" if isinstance(value, datetime) else "date", text)
        if isinstance(value, timedelta):
            return self._write_tagged("timedelta", f"[{value.days},{value.seconds},{value.microseconds}]")
        if isinstance(value, complex):
            return self._write_tagged("complex", self.write([value.real, value.imag], 0))
        if isinstance(value, float):
            return self.write(float(value), 0)
        raise ValueError(
            f"it contains a {type(value).__name__}: convert that to an array, number, str, bytes, list or dict"
        )

    def _write_tagged(self, tag: str, text: str) -> str:
        self.is_json = False
        return f'{{"$":"{tag}","value":{text}}}'

    def _append(self, data: bytes | memoryview) -> int:
        """Add data at the next aligned offset, and return that offset."""
        self.is_json = False
        if gap := -self._size % ALIGNMENT:
            self.data.append(bytes(gap))
        offset = self._size + gap
        self.data.append(data)
        self._size = offset + len(data)
        return offset


@lru_cache(MAX_CACHE_ENTRIES)
def _write_array(tag: str, description: str, shape: tuple[int, ...], offset: int) -> str:
    lengths = ",".join(map(str, shape))
    return f'{{"$":"{tag}","type":{description},"shape":[{lengths}],"offset":{offset}}}'


def _write_key(key: object) -> str:
    if isinstance(key, ScalarKey):
        return _write_key(key.meaning())
    if isinstance(key, str):
        return quote(key)
    if isinstance(key, Integral) and abs(int(key)) < KEY_LIMIT:
        return str(int(key))
    raise ValueError(f"a key is a {type(key).__name__}, but keys must be str, or int of up to 64 bits")
