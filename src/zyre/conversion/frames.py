"""Encodes a value as one frame, and decodes it. The frame is ordinary JSON if JSON can hold the value, and otherwise
has the format of ``zyre.conversion.arrays``."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from operator import countOf
from typing import Any, Final

import msgspec

from zyre.conversion import rehearsal
from zyre.conversion.arrays.layout import MARK, MAX_JSON_BYTES
from zyre.conversion.arrays.packing import pack_value
from zyre.conversion.arrays.unpacking import unpack_marked
from zyre.conversion.exact import encode_json, exact_writer
from zyre.conversion.faults import TOO_DEEP, Fault, UnsendableValue, WrongValue, mismatch, too_large
from zyre.conversion.kinds import cached_by_type
from zyre.conversion.marks import has_marks, read_marked, write_marked
from zyre.conversion.reading import from_plain, reader_for
from zyre.conversion.records import is_record
from zyre.conversion.survey import BoundedDeque, NotJson, survey
from zyre.conversion.untyped import check_untyped, has_untyped_fields
from zyre.conversion.writing import make_plain
from zyre.errors import InvalidType
from zyre.payload import Join

__all__ = ["from_frames", "parse_all", "read_plain", "to_frames"]

#: Each mark has a tab; see ``marks``. Searching a frame for this one byte is several times faster than searching for
#: the whole mark.
_TAB: Final = ord("\t")
#: An untyped collection with more parts of different types is left to the survey.
_FEW_PARTS: Final = 16

_is_record: Final = cached_by_type(is_record)
_decode: Final = msgspec.json.Decoder().decode


def to_frames(value: object, name: str = "value", join: Join = b"".join, *, annotation: Any = Any) -> tuple[bytes, ...]:
    """Encode a value as one frame. ``join`` copies arrays and bytes into it.

    If the sender knows the receiver's ``annotation``, the value must arrive unchanged as that type.

    Raises:
    UnsendableValue: if the value cannot be sent, or would change. In its text, the value has this ``name``.
    InvalidType: if no value can have this annotation.
    """
    try:
        frame = exact_writer(type(value) if annotation is Any else annotation)(value)
    except TypeError:  # the metadata in Annotated need not be hashable
        frame = None
    if frame is None and annotation is Any and type(value) in (list, tuple, dict) and value:
        frame = _write_collection(value)
    if frame is not None:
        return (frame,)
    try:
        kinds = frozenset(survey(value))
        frames = (_write(value, join, is_json=NotJson not in kinds),)
        if has_untyped_fields(kinds):
            check_untyped(value)
        if annotation is not Any:
            received = from_frames(frames, annotation, name)
            if rehearsal.is_worth_comparing(kinds):
                rehearsal.compare(value, received)
            if BoundedDeque in kinds and deque in survey(received):
                raise Fault(
                    "has a deque that would lose its maxlen: use a list, and shorten it with del items[:-COUNT]"
                )
        elif rehearsal.has_records(kinds):
            _rehearse(value, frames, kinds)
    except Fault as fault:
        raise UnsendableValue(fault.path_from(name), fault.problem) from fault.__cause__
    except WrongValue as error:
        raise UnsendableValue(*error.args) from None
    except RecursionError:
        raise UnsendableValue(name, TOO_DEEP) from None
    return frames


def _write_collection(value: Any) -> bytes | None:
    """Like ``exact_writer``, for an untyped collection of records, or for a few parts such as a call's arguments."""
    if (evident := _evident_type(value)) is not None:
        return exact_writer(evident)(value)
    if len(value) > _FEW_PARTS or (type(value) is dict and set(map(type, value)) != {str}):
        return None
    parts, room = [], MAX_JSON_BYTES
    for part in value.values() if type(value) is dict else value:
        kind = (_evident_type(part) if type(part) in (list, dict) and part else None) or type(part)
        if (frame := exact_writer(kind)(part)) is None or (room := room - len(frame)) < 0:
            return None
        parts.append(msgspec.Raw(frame))
    with suppress(ValueError):  # a key has a lone surrogate
        frame = encode_json(dict(zip(value, parts, strict=True)) if type(value) is dict else parts)
        return frame if len(frame) <= MAX_JSON_BYTES else None
    return None


def _rehearse(value: object, frames: tuple[bytes, ...], kinds: frozenset[type]) -> None:
    """Raise Fault unless each record in a value can be read as its own class, and is unchanged then."""
    if (annotation := _evident_type(value)) is not None:
        with suppress(WrongValue, InvalidType):  # the slower way below decides, and gives the remedy
            if rehearsal.may_change(kinds):
                rehearsal.compare(value, from_frames(frames, annotation))
            elif frames[0][:4] == MARK:
                from_plain(make_plain(value), annotation)  # reading the frame would copy its arrays
            else:
                from_frames(frames, annotation)
            return
    rehearsal.compare(value, read_plain(frames))


def _evident_type(value: Any) -> Any:
    """Return the type of a record, or of a list or dict with records of one class. Returns None for other values."""
    kind = type(value)
    if kind is not list and kind is not dict:
        return kind if _is_record(kind) else None
    parts = value if kind is list else value.values()
    if not _is_record(item := type(next(iter(parts), None))) or countOf(map(type, parts), item) < len(parts):
        return None
    return list[item] if kind is list else dict[str, item]  # type: ignore[valid-type]


def _write(value: object, join: Join, *, is_json: bool) -> Any:
    if is_json:
        try:
            return _within_limit(encode_json(value))
        except Fault:
            raise
        except Exception:  # a text has a lone surrogate, or a model's serializer has raised, which is named below
            pass
    data = make_plain(value)
    if (frame := _as_json(data)) is not None:
        return _within_limit(frame)
    try:
        return join(pack_value(data))
    except ValueError as error:
        raise Fault(f"cannot be sent: {error}") from None


def _as_json(data: object) -> bytes | None:
    """Return plain data as JSON, or None if JSON cannot hold it."""
    kinds = survey(data)
    if NotJson not in kinds:
        with suppress(ValueError):  # a lone surrogate, or an integer with thousands of digits
            return encode_json(data)
    elif not has_marks(kinds):
        return None
    with suppress(TypeError, ValueError):
        return write_marked(data)
    return None


def _within_limit(frame: bytes) -> bytes:
    if len(frame) > MAX_JSON_BYTES:
        raise too_large(len(frame))
    return frame


def from_frames(frames: Sequence[bytes | memoryview], annotation: Any = Any, name: str = "value") -> Any:
    """Decode the value of a message, as the type that ``annotation`` names.

    Raises:
    WrongValue: if the message has no such value. In its text, the value has this ``name``.
    InvalidType: if no value can have this annotation.
    """
    reader, frame = reader_for(annotation, name), _only_frame(frames, name)
    if frame[:4] == MARK:
        return reader.read_as(name, read_plain(frames, name), has_marks=_has_marked_header(frame))
    text = bytes(frame)
    is_marked = _TAB in text
    if reader.parse is not None and not is_marked and len(text) <= MAX_JSON_BYTES:
        try:
            return reader.parse(text)
        except Exception:  # ``read`` decides
            pass
    return reader.read_as(name, read_plain((text,), name), has_marks=is_marked)


def parse_all(frames: Sequence[bytes], annotation: Any) -> list[Any]:
    """Decode values that have one frame each, for as long as they need no special care. Use ``from_frames`` for the
    rest. Raises InvalidType."""
    values: list[Any] = []
    parse = reader_for(annotation, "value").parse
    if parse is not None and sum(map(len, frames)) <= MAX_JSON_BYTES and _TAB not in b"".join(frames):
        with suppress(Exception):  # ``extend`` keeps the values before the one that has failed
            values.extend(map(parse, frames))
    return values


def _has_marked_header(frame: bytes | memoryview) -> bool:
    return _TAB in bytes(frame[8 : int.from_bytes(frame[4:8], "little")])


def read_plain(frames: Sequence[bytes | memoryview], name: str = "value") -> Any:
    """Decode the value of a message as plain data that keeps its marks, for ``from_plain`` or ``to_frames``. Raises
    WrongValue."""
    frame = _only_frame(frames, name)
    if frame[:4] == MARK:
        try:
            return unpack_marked(memoryview(frame))
        except Exception as error:
            raise WrongValue(name, f"is not valid array data: {error}") from None
    if len(frame) > MAX_JSON_BYTES:
        raise WrongValue(name, too_large(len(frame)).problem)
    text = bytes(frame)
    try:
        if _TAB not in text:
            with suppress(ValueError):  # msgspec refuses lone surrogates, which JavaScript writes for half an emoji
                return _decode(text)
        return read_marked(text.decode())
    except RecursionError:
        raise WrongValue(name, "is nested too deeply") from None
    except ValueError as error:
        raise WrongValue(name, _why_no_json(text, error)) from None


def _only_frame(frames: Sequence[bytes | memoryview], name: str) -> bytes | memoryview:
    if len(frames) != 1:
        raise WrongValue(name, f"must be one frame, but the message has {len(frames)}")
    return frames[0]


def _why_no_json(frame: bytes, error: ValueError) -> str:
    found = frame[:200]
    problem = mismatch("JSON", found if isinstance(error, UnicodeError) else found.decode(errors="replace")).problem
    return f"{problem} ({error})"
