"""Preserves three things that JSON would lose, in a way that other JSON parsers skip.

A marked string is followed by a tab. That is white space to other parsers, and it never occurs within a program's own
strings, because JSON escapes it there.

- A marked key such as ``"7"``, ``"1.5"`` or ``"true"`` is that number, boolean or None. ``"[1,2]"`` is a tuple.
- Any other marked key is a field of a pydantic model that was not set explicitly.
- A marked time has the name of its zone, as in RFC 9557: ``"2030-01-02T03:04:00+01:00[Europe/Rome]"``.

In plain data, a marked string is a subclass of ``str`` that equals the text without the mark.
"""

from __future__ import annotations

import json
import os
import re
from collections import Counter
from json.encoder import encode_basestring_ascii
from typing import Any, Final

__all__ = [
    "MARK_END",
    "Marked",
    "ScalarKey",
    "UnsetKey",
    "ZonedText",
    "check_hashes",
    "has_marks",
    "quote",
    "read_marked",
    "without_marks",
    "without_zones",
    "write_marked",
]

MARK_END: Final = b'"\t'
#: This is appended to a marked string while it passes through Python's JSON encoder or decoder. It is random and never
#: sent, so no other string ends with it.
_STAND_IN: Final = os.urandom(8).hex()
_SCALAR: Final = r"true|false|null|-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:e[-+]?[0-9]+)?"
_ELEMENT: Final = rf'(?:{_SCALAR}|"(?:[^"\\\x00-\x1f]|\\["\\bfnrt]|\\u[0-9a-f]{{4}})*+")'
_SCALAR_KEY: Final = re.compile(rf"{_SCALAR}|\[(?:{_ELEMENT}(?:,{_ELEMENT})*+)?\]")
_ZONE: Final = r"\[([\w/+-]{1,64})\]"
_ZONED: Final = re.compile(rf"([-+:.\dTZ]+){_ZONE}")
_ZONE_AND_MARK: Final = re.compile(f'{_ZONE}"\t'.encode())
#: Defence against hash flooding. Python does not randomise the hashes of numbers, so a peer could send many keys with
#: the same hash, which would take quadratic time to insert.
_MAX_EQUAL_HASHES: Final = 100


class Marked(str):
    """A string of plain data that is written with a mark."""

    __slots__ = ()

    def with_zone(self) -> str:
        return str(self)


class ScalarKey(Marked):
    """The JSON text of a key that was a number, a boolean, None, or a tuple of those and of strings."""

    __slots__ = ()

    def meaning(self) -> object:
        if self.isdigit():
            return int(self)
        return tuple(json.loads(self)) if self.startswith("[") else json.loads(self)


class UnsetKey(Marked):
    """The name of a field that has its default, and that pydantic's ``exclude_unset`` would leave out."""

    __slots__ = ()

    @staticmethod
    def of(name: str) -> str:
        return name if _SCALAR_KEY.fullmatch(name) else UnsetKey(name)


class ZonedText(Marked):
    """The ISO 8601 text of a datetime, with the name of its zone."""

    __slots__ = ("zone",)

    zone: str

    @staticmethod
    def of(text: str, zone: str) -> ZonedText:
        zoned = ZonedText(text)
        zoned.zone = zone
        return zoned

    def with_zone(self) -> str:
        return f"{self}[{self.zone}]"


def has_marks(kinds: set[type]) -> bool:
    """Whether plain data with parts of these classes has a mark."""
    return not kinds.isdisjoint((ScalarKey, UnsetKey, ZonedText))


def quote(text: str) -> str:
    """Return a string as JSON, with its mark if it has one."""
    return (
        f"{encode_basestring_ascii(text.with_zone())}\t" if isinstance(text, Marked) else encode_basestring_ascii(text)
    )


def write_marked(data: Any) -> bytes:
    """Return plain data as JSON with marks. Raises TypeError or ValueError if JSON cannot hold the data."""
    text = json.dumps(_with_stand_ins(data), ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    # The escape that this handler writes for a lone surrogate is valid JSON, too.
    return text.replace(f'{_STAND_IN}"', '"\t').encode(errors="backslashreplace")


def _with_stand_ins(data: Any) -> Any:
    if isinstance(data, dict):
        return {_with_stand_ins(key): _with_stand_ins(item) for key, item in data.items()}
    if isinstance(data, list):
        return list(map(_with_stand_ins, data))
    return data.with_zone() + _STAND_IN if isinstance(data, Marked) else data


def read_marked(text: str) -> Any:
    """Decode JSON that may have marks or lone surrogates. Raises ValueError."""
    marked = text.replace('"\t', f'{_STAND_IN}"')
    data = json.loads(marked, parse_constant=_refuse_constant)
    return data if len(marked) == len(text) else _from_stand_ins(data)


def _refuse_constant(constant: str) -> None:
    raise ValueError(f"{constant} is not JSON")


def _from_stand_ins(data: Any) -> Any:
    if type(data) is dict:
        return {_read_key(key): _from_stand_ins(item) for key, item in data.items()}
    if type(data) is list:
        return list(map(_from_stand_ins, data))
    return _read_text(data.removesuffix(_STAND_IN)) if type(data) is str and data.endswith(_STAND_IN) else data


def _read_key(key: str) -> str:
    if not key.endswith(_STAND_IN):
        return key
    if _SCALAR_KEY.fullmatch(text := key.removesuffix(_STAND_IN)):
        return ScalarKey(text)
    return zoned if isinstance(zoned := _read_text(text), ZonedText) else UnsetKey(text)


def _read_text(text: str) -> str:
    return ZonedText.of(*zoned.groups()) if (zoned := _ZONED.fullmatch(text)) else text


def without_marks(data: Any) -> Any:
    """Return plain data for a program that names no type: with ordinary strings, and with numbers as keys. Raises
    ValueError."""
    if type(data) is dict:
        keys = [key.meaning() if type(key) is ScalarKey else without_marks(key) for key in data]
        check_hashes(keys)
        return dict(zip(keys, map(without_marks, data.values()), strict=True))
    if type(data) is list:
        return list(map(without_marks, data))
    return str(data) if isinstance(data, Marked) else data


def without_zones(frame: bytes) -> bytes:
    """Return JSON in which each time is plain ISO 8601, which is all that ``Date`` in JavaScript reads."""
    return _ZONE_AND_MARK.sub(b'"', frame)


def check_hashes(keys: list[Any]) -> None:
    """Raise ValueError if a dict or set with these keys would be slow to build."""
    if len(keys) > _MAX_EQUAL_HASHES and max(Counter(map(hash, keys)).values()) > _MAX_EQUAL_HASHES:
        raise ValueError(f"has more than {_MAX_EQUAL_HASHES} keys or elements with the same hash")
