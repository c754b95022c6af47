"""Decode a frame with arrays. Nothing in it is trusted, and its size bounds the time and memory that are used.

Without NumPy, an empty array becomes a ``memoryview`` with the shape ``(0,)``, whatever its shape was.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from datetime import date, datetime, timedelta
from functools import lru_cache, partial
from typing import Any, Final, TypeAlias

from zyre.conversion.arrays.element_types import MAX_CACHE_ENTRIES, VIEW_FORMATS, load_numpy, parse_dtype
from zyre.conversion.arrays.layout import KEY_LIMIT, MARK, MAX_DEPTH, check_shape, split
from zyre.conversion.marks import read_marked, without_marks
from zyre.conversion.times import read_moment

__all__ = ["unpack", "unpack_marked"]

_parse: Final = json.JSONDecoder().raw_decode
_CONTAINERS: Final = frozenset((dict, list))
#: Maximum nesting depth of the JSON in a header. A dict that is written as a list of pairs takes three JSON levels.
_MAX_HEADER_DEPTH: Final = 3 * (MAX_DEPTH + 1)
#: Only headers of up to this many characters are cached. That keeps the cache small, and is enough for 30 fields.
_MAX_CACHED_HEADER_CHARS: Final = 1024

#: The dtype and shape of an array, and the offset and size of its bytes.
_Location: TypeAlias = tuple[Any, list[int], int, int]


def unpack(frame: memoryview, copy: bool) -> Any:
    """Decode a read-only frame. Invalid frames raise ValueError or another built-in exception."""
    if frame[: len(MARK)].tobytes() != MARK:
        try:
            return json.loads(frame.tobytes().decode())
        except ValueError:
            raise ValueError("it was sent as plain bytes or text: read it with content, view or text") from None
    return _unpack(frame, copy, keeps_marks=False)


def unpack_marked(frame: memoryview) -> Any:
    """Decode a frame that begins with MARK, as plain data that keeps its marks."""
    return _unpack(frame, True, keeps_marks=True)


def _unpack(frame: memoryview, copy: bool, *, keeps_marks: bool) -> Any:
    header, data = split(frame)
    try:
        if header.startswith('{"$":"array"') and len(header) <= _MAX_CACHED_HEADER_CHARS and load_numpy():
            return _Unpacker(data, copy).read_elements(_locate_single(header))
        if "\t" not in header:
            return _Unpacker(data, copy).read(_parse(header.lstrip())[0], 0)
        value = _Unpacker(data, copy).read(read_marked(header), 0)
        return value if keeps_marks else without_marks(value)
    except KeyError as error:
        raise ValueError(f"an object in the header lacks the key {error}") from None


class _Unpacker:
    """Replaces the objects with the key "$" in one parsed header."""

    __slots__ = ("_data", "_copy", "_taken")

    def __init__(self, data: memoryview, copy: bool) -> None:
        self._data = data
        self._copy = copy
        self._taken = 0

    def read(self, value: Any, depth: int) -> Any:
        if depth > _MAX_HEADER_DEPTH:
            raise ValueError("the header is nested too deeply")
        if type(value) is dict:
            if "$" in value:
                return self._read_tagged(value, depth)
            for key, item in value.items():
                if type(item) in _CONTAINERS:
                    value[key] = self.read(item, depth + 1)
        elif type(value) is list:
            return [self.read(item, depth + 1) if type(item) in _CONTAINERS else item for item in value]
        return value

    def _read_tagged(self, record: dict[str, Any], depth: int) -> Any:
        tag = record["$"]
        if tag == "array":
            return self._read_array(record)
        if tag == "scalar":
            return self._read_array(record)[()]
        if tag == "bytes":
            return self._take(record["offset"], record["size"]).tobytes()
        if tag not in _READERS:
            raise ValueError(f"unknown kind of value {str(tag)[:40]!r}")
        return _READERS[tag](self.read(record["value"], depth + 1))

    def _read_array(self, record: dict[str, Any]) -> Any:
        return self.read_elements(_locate(record)) if load_numpy() else self._read_view(record)

    def read_elements(self, location: _Location) -> Any:
        dtype, shape, offset, size = location
        numpy, data = load_numpy(), self._take(offset, size)
        # Use ``frombuffer`` instead of ``ndarray(buffer=...)``, because it keeps a reference to the memoryview. The
        # memory thus stays reserved and read-only while the array exists.
        array = None if self._copy else numpy.frombuffer(data, dtype)
        if array is None or not array.flags.aligned:
            array = numpy.frombuffer(data, "B").copy().view(dtype)  # as bytes, because fields are copied slowly
            array.setflags(self._copy)
        if dtype.kind in "MUV":
            _check_elements(array)
        return array.reshape(shape)

    def _read_view(self, record: dict[str, Any]) -> memoryview:
        name, count = str(record["type"]), check_shape(record["shape"])
        if name not in VIEW_FORMATS:
            raise ValueError(f"reading elements of the type {name[:40]!r} needs NumPy: pip install numpy")
        data = self._take(record["offset"], count * int(name[2:]))
        if self._copy:
            data = memoryview(bytearray(data))
        format = VIEW_FORMATS[name]
        # ``cast`` refuses a shape with a zero.
        view: memoryview = data.cast(format, record["shape"]) if count else data.cast(format)
        return view

    def _take(self, offset: int, size: int) -> memoryview:
        """Return a slice of the frame's data. The total size of all slices must not exceed the data either. Otherwise a
        small frame could refer to the same bytes many times, and exhaust the memory."""
        if type(offset) is not int or type(size) is not int or offset < 0 or size < 0:
            raise ValueError("offsets and sizes must be whole numbers, and not negative")
        self._taken += size
        if max(offset + size, self._taken) > len(self._data):
            raise ValueError(f"the header describes more than the {len(self._data):,} bytes of data")
        return self._data[offset : offset + size]


def _locate(record: dict[str, Any]) -> _Location:
    dtype, shape = parse_dtype(record["type"]), record["shape"]
    return dtype, shape, record["offset"], check_shape(shape) * dtype.itemsize


@lru_cache(MAX_CACHE_ENTRIES)
def _locate_single(header: str) -> _Location:
    """Parse the header of a frame with a single array. The result is cached, because a source such as a camera sends
    the same header with every frame."""
    return _locate(_parse(header)[0])


def _check_elements(array: Any) -> None:
    """Refuse elements for which NumPy would raise an exception later, when the program reads them."""
    dtype = array.dtype
    if dtype.kind == "U" and array.ravel().view(dtype.byteorder + "u4").max(initial=0) > sys.maxunicode:
        raise ValueError("an array of texts is not valid UTF-32")
    if dtype.str[1:] == "M8" and not load_numpy().isnat(array).all():
        raise ValueError("an array of times has no unit")
    for name in dtype.names or ():
        if dtype[name].kind in "MUV":
            _check_elements(array[name])


def _read_pairs(pairs: object) -> dict[str | int, Any]:
    if type(pairs) is not list:
        raise ValueError("a dict must be a list of pairs")
    for key, _ in pairs:
        if not isinstance(key, str) and not (type(key) is int and abs(key) < KEY_LIMIT):
            raise ValueError("keys must be texts, or integers of up to 64 bits")
    return dict(pairs)


def _numbers(values: object) -> list[float]:
    if type(values) is not list or not all(type(value) in (int, float) for value in values):
        raise ValueError("a duration or a complex number must be a list of numbers")
    return values


_READERS: Final[dict[str, Callable[[Any], object]]] = {
    "float": float,
    "complex": lambda parts: complex(*_numbers(parts)),
    "datetime": partial(read_moment, datetime),
    "date": date.fromisoformat,
    "timedelta": lambda parts: timedelta(*_numbers(parts)),
    "dict": _read_pairs,
}
