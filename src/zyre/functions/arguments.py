"""Encodes the arguments of a call as one frame, and decodes them, each with its own annotation."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from zyre.conversion import UnsendableValue, WrongValue, from_frames, from_plain, read_plain, to_frames
from zyre.conversion.arrays.layout import MARK, MAX_JSON_BYTES
from zyre.functions.wire import pack_arguments, unpack_arguments

__all__ = ["Arguments", "Slot", "decode_argument", "encode_arguments", "encode_value", "has_frame", "split_arguments"]

#: The arguments of a call by position and by name, before they are decoded.
type Arguments = tuple[list[Any], Mapping[str, Any]]

#: A frame with a tab has marks, which ``msgspec.Raw`` would drop from the ends of its parts.
_TAB: Final = ord("\t")

_encode: Final = msgspec.json.Encoder().encode
_split: Final = msgspec.json.Decoder(list[msgspec.Raw] | dict[str, msgspec.Raw]).decode
_SCALAR_PARSERS: Final[dict[type, Callable[[Any], Any]]] = {
    kind: msgspec.json.Decoder(kind).decode for kind in (bool, int, float, str)
}


class Slot(NamedTuple):
    """The parameter that gets an argument. Errors use the ``name``."""

    name: str
    annotation: Any


def encode_value(value: object, name: str, annotation: Any) -> tuple[bytes, ...]:
    """Like ``to_frames``, but faster for an array."""
    if _is_raw_data(value):
        try:
            from_plain(value, annotation, name)
        except WrongValue as error:
            raise UnsendableValue(*error.args) from None
        return to_frames(value, name)
    return to_frames(value, name, annotation=annotation)


def _is_raw_data(value: object) -> bool:
    """Whether a value is bytes or an array. These never change on the way, so we check them without a copy."""
    kind = type(value)
    return kind is bytes or (kind.__name__ == "ndarray" and kind.__module__ == "numpy")


def encode_arguments(values: Sequence[object], slots: Sequence[Slot], keywords: Sequence[str]) -> bytes:
    """Return the frame of a call. The last values belong to the ``keywords``.

    Raises:
        WrongValue: if a value does not fit its annotation.
        UnsendableValue: if a value cannot be sent, whatever its annotation.
    """
    parts: list[object] = []
    is_json = True
    for value, (name, annotation) in zip(values, slots, strict=True):
        if _is_raw_data(value):
            from_plain(value, annotation, name)
            is_json = False
        else:
            frame = _encode_argument(value, name, annotation)
            is_json = is_json and not frame.startswith(MARK)
            parts.append(msgspec.Raw(frame))
    if is_json:
        with suppress(ValueError):  # a keyword has a lone surrogate
            if len(frame := _encode(_pack(parts, keywords))) <= MAX_JSON_BYTES:
                return frame
    return to_frames(_pack(values, keywords), "arguments")[0]


def _encode_argument(value: object, name: str, annotation: Any) -> bytes:
    try:
        return to_frames(value, name, annotation=annotation)[0]
    except UnsendableValue as error:
        to_frames(value, name)  # raises if the annotation is not the cause
        raise WrongValue(*error.args) from None


def _pack(values: Sequence[object], keywords: Sequence[str]) -> object:
    if not keywords:
        return values
    count = len(values) - len(keywords)
    return pack_arguments(tuple(values[:count]), dict(zip(keywords, values[count:], strict=True)))


def split_arguments(frame: bytes) -> Arguments:
    """Return the arguments by position and by name, for ``decode_argument``. Raises TypeError and WrongValue."""
    if not frame.startswith(MARK) and len(frame) <= MAX_JSON_BYTES and _TAB not in frame:
        try:
            parts = _split(frame)
        except ValueError, RecursionError:  # ``read_plain`` accepts a little more, and gives the better error
            pass
        else:
            return (parts, {}) if type(parts) is list else unpack_arguments(parts)
    return unpack_arguments(read_plain((frame,), "the arguments"))


def decode_argument(part: object, slot: Slot) -> Any:
    """Raises WrongValue."""
    name, annotation = slot
    if type(part) is not msgspec.Raw:
        return from_plain(part, annotation, name)
    if type(annotation) is type and (parse := _SCALAR_PARSERS.get(annotation)) is not None:
        try:
            return parse(part)
        except ValueError:  # ``from_frames`` accepts a little more, and gives the better error
            pass
    return from_frames((bytes(part),), annotation, name)


def has_frame(part: object, frame: bytes) -> bool:
    """Whether an argument from ``split_arguments`` is the value that was encoded as ``frame``."""
    with suppress(UnsendableValue):
        return (bytes(part) if type(part) is msgspec.Raw else to_frames(part)[0]) == frame
    return False
