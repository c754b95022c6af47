"""Keys and values of a shared state, and the changes that programs get."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from itertools import repeat
from typing import Any, Final, NamedTuple

from zyre.conversion import UnsendableValue, WrongValue, from_frames, from_plain, to_frames
from zyre.conversion.arrays.layout import MARK
from zyre.conversion.faults import shorten
from zyre.errors import Closed, UsageError
from zyre.payload import codec_of
from zyre.state.wire import MAX_SECTION_NAME_BYTES

__all__ = [
    "MAX_VALUE_BYTES",
    "PACKED",
    "Change",
    "MapClosed",
    "StateError",
    "UnfitChange",
    "check_key",
    "check_name",
    "decode_value",
    "decode_values",
    "encode_value",
    "has_marks",
    "is_packed",
    "read_value",
]

#: Size limits of a value and of a key in bytes. Programs should store larger data in files, and only the names of these
#: files in the state.
MAX_VALUE_BYTES: Final = 65_536
_MAX_KEY_BYTES: Final = 1024
#: First byte of an encoded value of type ``bytes``. No JSON text begins with it.
_BYTES_PREFIX: Final = b"\0"
#: Size of the cache of decoded values: the number of entries, and the size in bytes of the largest value that is
#: cached.
_CACHED_VALUES: Final = 256
_MAX_CACHED_BYTES: Final = 1024
#: Maximum number of values in one call of the JSON decoder. Other threads cannot run during that call.
_VALUES_PER_DECODE: Final = 256
_json: Final = codec_of("json")
_TAB: Final = ord("\t")
#: An error shows only this much of a key, so that its path has room for the field.
_MAX_SHOWN_KEY_CHARS: Final = 100

PACKED: Final = object()
"""Stands for a value that ``read_value`` does not decode, because its arrays must not be cached."""


class StateError(UsageError, ValueError):
    """Raised if a key or value cannot be stored in a shared state. ``key`` is the key, ``why`` the reason. Nothing was
    changed."""

    def __init__(self, key: object, why: str) -> None:
        super().__init__(key, why)
        self.key = key
        self.why = why

    def __str__(self) -> str:
        return f"{self.key!r} was not written: {self.why}"


class MapClosed(StateError, Closed):
    """Raised for a write to a map after its time ``until`` has passed. Earlier writes remain."""


class Change[T = Any](NamedTuple):
    """A key that has changed, and its new value, which is None if the key was ``deleted``.

    ``name`` is the name of the node or guest that wrote the value, or "" if it is not known. If two nodes write to a
    key at the same time, all nodes keep the same one of the two values. If the value of this node was replaced in this
    way, it is in ``lost``. With a store, such a conflict is also reported after a restart. ``lost`` is None if the
    losing write was a deletion or the value None.

    In rare cases, ``lost`` reports a value although the other writer had seen it. This can happen only if writers race
    and the key's history is incomplete: after a restart, 16 further writers of the key, 1,000 deletions or 10,000
    replaced keys.
    """

    key: str
    value: T
    name: str
    lost: T | None = None
    deleted: bool = False


class UnfitChange(Change[Any]):
    """A change in which ``value`` or ``lost`` does not fit the state's type. That field holds the error, and raises it
    when it is read. So a loop over changes can catch the error and go on."""

    __slots__ = ()

    value = property(lambda self: self[1])
    lost = property(lambda self: self[3])

    def __getitem__(self, index: Any) -> Any:
        found = super().__getitem__(index)
        for field in found if isinstance(index, slice) else (found,):
            if isinstance(field, WrongValue):
                raise WrongValue(*field.args)
        return found

    def __iter__(self) -> Iterator[Any]:
        return map(self.__getitem__, range(len(self)))


def check_key(key: object) -> str:
    """Return ``key`` if it is a valid key. Raises StateError."""
    if not isinstance(key, str):
        raise StateError(key, f"keys are text, not {type(key).__name__}")
    try:
        length = len(key.encode())
    except UnicodeEncodeError:
        raise StateError(key, "the key cannot be encoded as UTF-8") from None
    if length > _MAX_KEY_BYTES:
        raise StateError(key[:60], f"the key has {length:,} bytes; the limit is {_MAX_KEY_BYTES:,}")
    return key


def check_name(name: str) -> str:
    """Return ``name`` if it is a valid name of a map or counter. Raises StateError."""
    if not name or len(check_key(name).encode()) >= MAX_SECTION_NAME_BYTES:
        raise StateError(name, f"the name of a map or counter has 1 to {MAX_SECTION_NAME_BYTES - 1} bytes")
    return name


def encode_value(key: str, value: object, annotation: Any = Any) -> bytes:
    """Return a value as bytes. Raises StateError, also if the value would not be read unchanged as ``annotation``."""
    encoded = _convert(key, value, annotation)
    if len(encoded) > MAX_VALUE_BYTES:
        raise StateError(
            key,
            f"the value has {len(encoded):,} bytes; the limit is {MAX_VALUE_BYTES:,}: send larger data with node.files",
        )
    return encoded


def _convert(key: str, value: object, annotation: Any) -> bytes:
    try:
        (frame,) = to_frames(value, annotation=annotation)
    except UnsendableValue as error:
        raise StateError(key, str(error)) from None
    if isinstance(value, (bytes, bytearray)) or (type(value) is memoryview and (value.format, value.ndim) == ("B", 1)):
        return _BYTES_PREFIX + bytes(value)
    # Programs compute with times and decimals, so these must not count as labels; see ``is_choice``.
    return b" " + frame if frame[:1] == b'"' and not isinstance(value, (str, Enum)) else frame


def decode_value(encoded: bytes | None, annotation: Any = Any, key: str = "") -> Any:
    """Return the value of a key as a new object. Raises WrongValue. If a peer has written something that is no value, a
    reader without a type gets it as bytes."""
    if encoded is None:
        return None
    if encoded[:1] == _BYTES_PREFIX:
        return encoded[1:] if annotation is Any else from_plain(encoded[1:], annotation, _name_of(key))
    if annotation is Any and not is_packed(encoded):
        try:
            return _json.decode(encoded) if _TAB not in encoded else from_frames((encoded,))
        except ValueError, RecursionError:
            return encoded
    return from_frames((encoded,), annotation, _name_of(key))


def _name_of(key: str) -> str:
    return f"state[{shorten(key, _MAX_SHOWN_KEY_CHARS)!r}]"


def is_packed(encoded: bytes) -> bool:
    """Whether a value has the binary format for arrays, because JSON cannot hold it."""
    return encoded.startswith(MARK)


def has_marks(encoded: bytes) -> bool:
    """Whether a value may have marks; see ``zyre.conversion.marks``."""
    return _TAB in encoded


def decode_values(encoded: Mapping[str, bytes], annotation: Any = Any) -> dict[str, Any]:
    """Like ``decode_value`` for the values of many keys, in less time."""
    keys, texts = list(encoded), list(encoded.values())
    values: list[Any] = []
    for start in range(0, len(texts), _VALUES_PER_DECODE):
        chunk = slice(start, start + _VALUES_PER_DECODE)
        together = _decode_together(texts[chunk]) if annotation is Any else None
        values += together or map(decode_value, texts[chunk], repeat(annotation), keys[chunk])
    return dict(zip(keys, values, strict=True))


def _decode_together(texts: list[bytes]) -> list[Any] | None:
    """Decode values as one JSON array, which is fast. Returns None if any of them is not JSON, or has marks.

    Two invalid values from a peer, such as ``[1`` and ``2]``, could together form valid JSON. To detect that, we put a
    random number between the values, and check that it comes out as every second element.
    """
    separator = int.from_bytes(os.urandom(7))
    array = b"[%b]" % (b",%d," % separator).join(texts)
    with suppress(ValueError, RecursionError):
        parts: list[Any] = [] if has_marks(array) else _json.decode(array)
        if len(parts) == 2 * len(texts) - 1 and parts[1::2].count(separator) == len(texts) - 1:
            return parts[::2]
    return None


def read_value(encoded: bytes) -> Any:
    """Like ``decode_value`` without a type, but faster for a small value that was read recently. A list or dict may
    come from a cache, so the caller must copy it. Returns PACKED for a value in the binary format."""
    return _decode_json(encoded) if len(encoded) > _MAX_CACHED_BYTES else _decode_cached(encoded)


def _decode_json(encoded: bytes) -> Any:
    return PACKED if is_packed(encoded) else decode_value(encoded)


_decode_cached: Final = lru_cache(_CACHED_VALUES)(_decode_json)
