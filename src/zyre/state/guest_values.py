"""The values of a shared state for pages and devices, which have only JSON and bytes."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from zyre.conversion import WrongValue, read_plain
from zyre.conversion.arrays.plain import plain_frames
from zyre.conversion.marks import MARK_END
from zyre.state.overwriting import restore_marks
from zyre.state.values import StateError, decode_value, encode_value, has_marks, is_packed

__all__ = ["Packed", "decode_for_guests", "encode_guest_value", "with_stored_marks"]


class Packed(bytes):
    """A value that JSON cannot hold, in the binary format for arrays."""

    __slots__ = ()


def decode_for_guests(encoded: bytes) -> Any:
    """Return a value with the types of JSON, or else bytes or Packed."""
    if is_packed(encoded):
        return Packed(encoded)
    if has_marks(encoded) and encoded[0]:  # a value of the type bytes begins with a zero
        encoded = plain_frames((encoded.lstrip(),))[0].replace(MARK_END, b'"')
    return decode_value(encoded)


def encode_guest_value(key: str, value: object, stored: bytes | None = None) -> bytes:
    """Encode the value with which a guest replaces the ``stored`` one. Raises StateError."""
    if stored is not None and is_packed(stored):
        if value == stored:
            return stored
        # The guest could not read the value, so what it has computed from it is wrong. A new number may replace NaN.
        if not (type(value) in (int, float) and _is_number(stored)):
            raise StateError(key, "its present value has NaN, bytes or arrays, which would be lost: delete it first")
    encoded = encode_value(key, with_stored_marks(value, stored))
    if is_packed(encoded):
        raise StateError(key, "JSON cannot express the value")
    return encoded


def _is_number(encoded: bytes) -> bool:
    with suppress(WrongValue):
        return type(decode_value(encoded)) is float
    return False


def with_stored_marks(value: object, stored: bytes | None) -> object:
    """Return a value of JSON with the marks that it had in the ``stored`` value, such as numbers as keys."""
    if stored is not None and has_marks(stored):
        with suppress(WrongValue, RecursionError):
            return restore_marks(value, read_plain((stored,)), has_text_keys=True)
    return value
