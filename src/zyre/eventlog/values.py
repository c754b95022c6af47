"""Turns the arguments of ``append`` into the frames of a record, and those back into its value.

Texts and bytes are stored as they are, so the frames alone cannot tell ``"5"`` from ``5`` or ``b"5"``. Each record
therefore has a *form*, which is stored beside its frames.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import date, datetime, timedelta, tzinfo
from typing import Any, Final, NamedTuple

from zyre.conversion import WrongValue, from_frames, from_plain, to_frames
from zyre.conversion.annotations import members_of
from zyre.conversion.arrays.packing import pack_value
from zyre.conversion.kinds import cached_by_type
from zyre.conversion.survey import NotJson, survey
from zyre.errors import UsageError
from zyre.eventlog.wire import Content
from zyre.payload import Codec, encode_content

__all__ = ["BYTES", "FRAMES", "TEXT", "TUPLE", "UNKNOWN", "VALUE", "Encoded", "decode_value", "encode_record"]

UNKNOWN: Final = 0
"""The record was stored by version 1, which had no forms."""
FRAMES: Final = 1
"""The record has no value: it was appended as several frames, or with a codec other than JSON."""
BYTES: Final = 2
TEXT: Final = 3
VALUE: Final = 4
"""The first frame is that of ``zyre.conversion``."""
TUPLE: Final = 5
"""Like VALUE, and the list in the frame was a tuple."""

#: The classes that ``unpack`` returns unchanged within a dict, apart from those of NumPy.
_PACKED_KINDS: Final = frozenset(
    (NotJson, type(None), bool, int, float, complex, str, bytes, bytearray, date, datetime, tzinfo, timedelta)
)
_USE_FRAMES: Final = "read it with .text, .json(), .unpack(), .decode(codec) or .content"


class Encoded(NamedTuple):
    """A record that ``append`` takes as it is."""

    form: int
    frames: Content


def encode_record(content: tuple[Any, ...], codec: str | Codec | None, annotation: Any) -> tuple[int, Content]:
    """Return the form and the frames for the arguments of ``append``. Raises UsageError."""
    if len(content) != 1 or codec is not None:
        if annotation is not Any:
            raise UsageError("a log with a type takes one value and no codec=, as in log.append(value)")
        return VALUE if codec == "json" and len(content) == 1 else FRAMES, encode_content(content, codec)
    (value,) = content
    if annotation is not Any:
        frames = to_frames(value, annotation=annotation)
        return _as_it_is(value) or (_form_of(value), frames)
    if type(value) is bytes:
        return BYTES, content
    if type(value) is Encoded:
        return value
    return _as_it_is(value) or _as_dict(value) or (_form_of(value), to_frames(value))


def _form_of(value: object) -> int:
    return TUPLE if isinstance(value, tuple) else VALUE


def _as_it_is(value: object) -> tuple[int, Content] | None:
    if isinstance(value, str):
        try:
            frame = value.encode("utf-8", "surrogateescape")
        except UnicodeEncodeError:
            return None
        return (TEXT, (frame,)) if value.isascii() or _text_of(frame) == value else None
    return (BYTES, (bytes(value),)) if isinstance(value, (bytes, bytearray, memoryview)) else None


def _as_dict(value: object) -> tuple[int, Content] | None:
    """Encode a dict as ``shout`` does, if it can: ``unpack`` then returns its dates and NumPy scalars as such."""
    if isinstance(value, Mapping):
        try:
            if (kinds := survey(value)) and _can_pack(frozenset(kinds)):
                return VALUE, (b"".join(pack_value(value)),)
        except ValueError:  # ``to_frames`` accepts more, and gives the better error
            pass
    return None


@cached_by_type
def _can_pack(kinds: frozenset[type]) -> bool:
    return all(kind in _PACKED_KINDS or issubclass(kind, Mapping) or kind.__module__ == "numpy" for kind in kinds)


def _text_of(frame: bytes) -> str:
    return frame.decode("utf-8", "surrogateescape")


def decode_value(form: int, frames: Content, annotation: Any, name: str) -> Any:
    """Return the value of a record. Raises WrongValue, in which the value has this ``name``."""
    if form in (VALUE, TUPLE):
        value = from_frames(frames[:1], annotation, name)
        return tuple(value) if form == TUPLE and annotation is Any and type(value) is list else value
    if form in (TEXT, BYTES):
        plain = _text_of(frames[0]) if form == TEXT else frames[0]
        return plain if annotation is Any else from_plain(plain, annotation, name)
    if form != UNKNOWN or len(frames) > 1:
        raise WrongValue(name, f"does not exist, because the record has several frames or a codec: {_USE_FRAMES}")
    return _decode_unknown(frames[0], annotation, name)


def _decode_unknown(frame: bytes, annotation: Any, name: str) -> Any:
    """Without a form, the frame may be bytes, a text or JSON. Return its value if the type allows only one of these."""
    members, meanings = members_of(annotation), []
    if str not in members and bytes not in members and Any not in members:
        return from_frames((frame,), annotation, name)
    with suppress(WrongValue):
        meanings.append(from_frames((frame,), annotation))
    with suppress(WrongValue, UnicodeDecodeError):
        meanings.append(from_plain(frame.decode(), annotation))
    if bytes in members:
        meanings.append(frame)
    if len(meanings) != 1 or Any in members:
        raise WrongValue(name, f"was stored by zyre 1, without its type: {_USE_FRAMES}, or give the log an exact type")
    return meanings[0]
