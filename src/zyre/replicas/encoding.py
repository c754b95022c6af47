"""Encodes the object of a replica for a snapshot, and refuses one that would not come back as it is.

The first byte names the form: "C" for a frame of ``zyre.conversion``, or "M" for MessagePack. The second form is only
for classes with simple types. It is there because ``zyre.conversion`` takes over ten times as long for a dict with
numbers as keys, which would make the start of a large replica slow.
"""

from __future__ import annotations

import dataclasses
from collections import defaultdict, deque
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain
from typing import Any, Final

import msgspec

from zyre.conversion import from_frames, to_frames
from zyre.conversion.annotations import field_types, members_of, split
from zyre.conversion.read_only import SCALARS
from zyre.conversion.records import fields_of, has_own_code, is_record
from zyre.errors import InvalidType, UsageError

__all__ = ["Encoding"]

_CONTAINERS: Final = (list, set, deque, tuple)
_CONVERTED, _PACKED = b"C", b"M"
_NO_DEFAULTDICT: Final = "has a defaultdict, whose factory cannot be stored: use a dict with setdefault, or a Counter"


class Encoding:
    """The encoding of one dataclass. Raises InvalidType if a field cannot be stored."""

    def __init__(self, kind: type) -> None:
        self._kind, self._name = kind, kind.__name__
        parts = list(_parts_of(kind, "", ()))
        for path, member in parts:
            if problem := _problem_with(member):
                raise InvalidType(f"{self._name}.{path} {problem}")
        self.paths = sorted({path for path, _ in parts if path})
        """The names of all fields, also of those in nested classes, such as "open.item"."""
        self._decoder: msgspec.msgpack.Decoder[Any] | None = None
        if all(_is_simple(member) for _, member in parts):
            with suppress(TypeError, NameError):  # msgspec takes fewer unions
                self._decoder = msgspec.msgpack.Decoder(kind)

    def encode(self, state: Any) -> bytes:
        """Raises UsageError."""
        if others := getattr(state, "__dict__", {}).keys() - {field.name for field in fields_of(self._kind)}:
            raise UsageError(f"{self._name}.{min(others)} is no field, so it would not be stored: annotate it")
        data = self._pack(state) or _CONVERTED + to_frames(state, self._name, annotation=self._kind)[0]
        _check_parts(state, self._name)
        return data

    def _pack(self, state: object) -> bytes | None:
        if self._decoder is not None:
            with suppress(TypeError, ValueError, OverflowError, RecursionError, msgspec.MsgspecError):
                if self._decoder.decode(data := msgspec.msgpack.encode(state)) == state:
                    return _PACKED + data
        return None

    def decode(self, data: bytes) -> Any:
        """Raises WrongValue."""
        frames: tuple[bytes, ...] = (data[1:],)
        if data.startswith(_PACKED):
            if self._decoder is not None:
                with suppress(msgspec.ValidationError):
                    return self._decoder.decode(frames[0])
            frames = to_frames(msgspec.msgpack.decode(frames[0]))  # the class has changed since
        return from_frames(frames, self._kind, self._name)


def _parts_of(annotation: Any, path: str, outer: tuple[Any, ...]) -> Iterator[tuple[str, Any]]:
    """Yield each type within an annotation, with the path of the field that has it."""
    for member in members_of(annotation):
        yield path, member
        if member in outer:
            continue
        kind, arguments = split(member)
        if is_record(kind):
            for name, hint in field_types(member).items():
                yield from _parts_of(hint, f"{path}.{name}".removeprefix("."), (*outer, member))
        elif isinstance(kind, type):
            for argument in arguments:
                yield from _parts_of(argument, path, (*outer, member))


def _problem_with(member: Any) -> str:
    kind, arguments = split(member)
    if kind is defaultdict:
        return _NO_DEFAULTDICT
    if kind is dict and arguments and any(is_record(split(key)[0]) for key in members_of(arguments[0])):
        return "has keys with fields, which cannot be stored: use a text, a number or a tuple of those"
    return ""


def _is_simple(member: Any) -> bool:
    kind, arguments = split(member)
    if kind is dict:
        return bool(arguments) and arguments[0] in (int, str)
    if kind is list or kind is tuple:
        return bool(arguments)
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return not has_own_code(kind) and all(field.compare and field.init for field in dataclasses.fields(kind))
    return kind is ... or (isinstance(kind, type) and kind in SCALARS)


def _check_parts(state: object, name: str) -> None:
    """Raise UsageError if an object would behave differently after a snapshot, although it would be equal."""
    seen: set[int] = set()
    level: list[Any] = [state]
    while level:
        if set(map(type, level)) == {tuple}:  # a large table of tuples needs no loop in Python
            parts = list(chain.from_iterable(level))
        else:
            parts = []
            for value in level:
                if isinstance(value, defaultdict):
                    raise UsageError(f"{name} {_NO_DEFAULTDICT}")
                if isinstance(value, dict):
                    parts += value.values()
                elif isinstance(value, _CONTAINERS):
                    parts += value
                elif is_record(type(value)):
                    parts += (getattr(value, field.name) for field in fields_of(type(value)))
                else:
                    continue
                if type(value).__hash__ is None or not (isinstance(value, tuple) or _is_frozen(value)):
                    if id(value) in seen:
                        raise UsageError(
                            f"{name} has the same {type(value).__name__} in two places, which a snapshot would turn "
                            "into two objects: store it once, and refer to it by a key"
                        )
                    seen.add(id(value))
        level = [part for part in parts if type(part) not in SCALARS]


def _is_frozen(record: Any) -> bool:
    """Whether a hashable record is immutable. A dataclass with ``eq=False`` is hashable, but mutable."""
    return not dataclasses.is_dataclass(record) or record.__dataclass_params__.frozen  # type: ignore[union-attr]
