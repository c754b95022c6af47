"""Encodes a value as one frame, and decodes it. The frame is ordinary JSON if JSON can hold the value, and otherwise
has the format of ``zyre.conversion.arrays``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from zyre.conversion import integer_keys
from zyre.conversion.arrays.layout import MARK
from zyre.conversion.faults import UnsendableValue, WrongValue, mismatch
from zyre.conversion.integer_keys import may_have_integer_keys
from zyre.conversion.reading import from_plain
from zyre.conversion.writing import TOO_DEEP, simplify, to_plain
from zyre.payload import Join, codec_of
from zyre.support.quick_json import make_encoder

__all__ = ["MAX_JSON_BYTES", "from_frames", "to_frames"]

#: Maximum size of the JSON in a value. Parsing JSON holds the GIL, and can take 25 times its size in memory. Bytes and
#: arrays do not count towards the limit.
MAX_JSON_BYTES: Final = 16 << 20
#: Integer keys are marked with a tab; see ``integer_keys``. Searching a frame for this one byte is several times faster
#: than searching for the whole marker.
_TAB: Final = ord("\t")

_encode: Final = make_encoder(simplify)
_decode: Final = codec_of("json").decode


def to_frames(value: object, name: str = "value", join: Join = b"".join) -> tuple[bytes, ...]:
    """Encode a value as one frame. ``join`` copies arrays and bytes into it. Raises UnsendableValue."""
    try:
        frame = "".join(_encode(value, 0)).encode()
    except RecursionError:
        raise UnsendableValue(name, TOO_DEEP) from None
    except Exception:  # the value has arrays, bytes or NaN, or an invalid part that ``to_plain`` will name
        frame = None
    if frame is None or may_have_integer_keys(frame):  # the fast encoder writes the keys 1 and "1" alike
        data = to_plain(value, name)
        try:
            frame = integer_keys.write_marked(data, lambda marked: "".join(_encode(marked, 0)))
        except TypeError, ValueError:  # JSON cannot hold it
            return (_pack(integer_keys.with_integer_keys(data), name, join),)
    _check_size(len(frame), name)
    return (frame,)


def _pack(data: object, name: str, join: Join) -> Any:
    from zyre.conversion.arrays.packing import pack_value

    try:
        parts = pack_value(data)
    except ValueError as error:
        raise UnsendableValue(name, f"cannot be sent: {error}") from None
    if len(parts) == 1:
        _check_size(len(parts[0]), name)
    return join(parts)


def _check_size(size: int, name: str) -> None:
    if size > MAX_JSON_BYTES:
        raise UnsendableValue(name, f"{_too_large(size)}: send long lists as arrays, and long texts as bytes")


def _too_large(size: int) -> str:
    return f"has {size:,} bytes of JSON, but the limit is {MAX_JSON_BYTES:,}"


def from_frames(frames: Sequence[bytes | memoryview], annotation: Any = Any, name: str = "value") -> Any:
    """Decode the value of a message, as the type that ``annotation`` names. The annotation ``bytes`` also takes the
    frame of a plain shout as it is.

    Raises:
    WrongValue: if the message has no such value. In its text, the value has this ``name``.
    InvalidType: if no value can have this annotation.
    """
    if len(frames) != 1:
        raise WrongValue(name, f"must be one frame, but the message has {len(frames)}")
    frame = frames[0]
    if frame[:4] == MARK:
        data = _unpack(frame, name)
    elif annotation is bytes:
        return bytes(frame)
    elif len(frame) > MAX_JSON_BYTES:
        raise WrongValue(name, _too_large(len(frame)))
    else:
        try:
            text = frame if type(frame) is bytes else bytes(frame)
            data = integer_keys.read_marked(text, _decode) if _TAB in text else _decode(text)
        except RecursionError:
            raise WrongValue(name, "is nested too deeply") from None
        except ValueError as error:
            raise WrongValue(name, _why_no_json(frame, error)) from None
    return data if annotation is Any else from_plain(data, annotation, name)


def _unpack(frame: bytes | memoryview, name: str) -> Any:
    from zyre.conversion.arrays.unpacking import unpack

    try:
        return unpack(memoryview(frame), True)
    except Exception as error:
        raise WrongValue(name, f"is not valid array data: {error}") from None


def _why_no_json(frame: bytes | memoryview, error: ValueError) -> str:
    found = bytes(frame[:200])
    problem = mismatch("JSON", found if isinstance(error, UnicodeError) else found.decode(errors="replace")).problem
    return f"{problem} ({error}); to receive frames as they are, ask for the type bytes"
