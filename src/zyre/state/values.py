"""Keys and values of a shared state, and the changes that programs get."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final, NamedTuple

from zyre.errors import Closed, InvalidPayload, UsageError
from zyre.payload import codec_of, plain_number
from zyre.state.wire import MAX_SECTION_NAME_BYTES
from zyre.support.quick_json import make_encoder

__all__ = [
    "MAX_VALUE_BYTES",
    "Change",
    "MapClosed",
    "StateError",
    "check_key",
    "check_name",
    "decode_value",
    "decode_values",
    "encode_value",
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
_json_pieces: Final = make_encoder(plain_number)
_SCALARS: Final = frozenset((str, int, float, bool, type(None)))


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


class Change(NamedTuple):
    """A key that has changed, and its new value.

    ``name`` is the name of the node or guest that wrote the value, or "" if it is not known. If two nodes write to a
    key at the same time, all nodes keep the same one of the two values. If the value of this node was replaced in this
    way, it is in ``lost``. With a store, such a conflict is also reported after a restart. ``lost`` is None if the
    losing write was a deletion or the value None.

    In rare cases, ``lost`` reports a value although the other writer had seen it. This can happen only if writers race
    and the key's history is incomplete: after a restart, 16 further writers of the key, 1,000 deletions or 10,000
    replaced keys.
    """

    key: str
    value: Any
    name: str
    lost: Any = None
    deleted: bool = False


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


def encode_value(key: str, value: object) -> bytes:
    """Return a value as bytes. Raises StateError."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        encoded = _BYTES_PREFIX + bytes(value)
    else:
        try:
            encoded = _encode_json(value)
        except (TypeError, ValueError, RecursionError, InvalidPayload) as error:
            raise StateError(
                key,
                f"{error}; a value is bytes, or what JSON can express: None, True, False, numbers, text, lists, and "
                "dicts with text as keys",
            ) from None
    if len(encoded) > MAX_VALUE_BYTES:
        raise StateError(
            key,
            f"the value has {len(encoded):,} bytes; the limit is {MAX_VALUE_BYTES:,}: send larger data with node.files",
        )
    return encoded


def _encode_json(value: object) -> bytes:
    _check_names(value)
    return "".join(_json_pieces(value, 0)).encode()


def _check_names(value: object) -> None:
    """Raise TypeError for a dict with a key that is not text: JSON would silently turn the key 1 into "1"."""
    within: Iterable[object] = ()
    if isinstance(value, dict):
        for name in value:
            if not isinstance(name, str):
                raise TypeError(f"the key {name!r} in the value is not text")
        within = value.values()
    elif isinstance(value, (list, tuple)):
        within = value
    for part in within:
        if type(part) not in _SCALARS:
            _check_names(part)


def decode_value(encoded: bytes | None) -> Any:
    """Return the value as a new object. If a peer has written bytes that are not JSON, they are returned as bytes."""
    if encoded is None:
        return None
    if encoded[:1] == _BYTES_PREFIX:
        return encoded[1:]
    try:
        return _json.decode(encoded)
    except ValueError, RecursionError:
        return encoded


def decode_values(encoded: Mapping[str, bytes]) -> dict[str, Any]:
    """Like ``decode_value`` for the values of many keys, in less time."""
    texts = list(encoded.values())
    values: list[Any] = []
    for start in range(0, len(texts), _VALUES_PER_DECODE):
        values += _decode_together(texts[start : start + _VALUES_PER_DECODE])
    return dict(zip(encoded, values, strict=True))


def _decode_together(texts: list[bytes]) -> list[Any]:
    """Decode values as one JSON array, which is fast, or one by one if any of them is not JSON.

    Two invalid values from a peer, such as ``[1`` and ``2]``, could together form valid JSON. To detect that, we put a
    random number between the values, and check that it comes out as every second element.
    """
    separator = int.from_bytes(os.urandom(7))
    with suppress(ValueError, RecursionError):
        parts: list[Any] = _json.decode(b"[%b]" % (b",%d," % separator).join(texts))
        if len(parts) == 2 * len(texts) - 1 and parts[1::2].count(separator) == len(texts) - 1:
            return parts[::2]
    return list(map(decode_value, texts))


def read_value(encoded: bytes) -> Any:
    """Like ``decode_value``, but faster for a small value that was read recently. A list or dict may come from a cache,
    so the caller must copy it."""
    return decode_value(encoded) if len(encoded) > _MAX_CACHED_BYTES else _decode_cached(encoded)


_decode_cached: Final = lru_cache(_CACHED_VALUES)(decode_value)
