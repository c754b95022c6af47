"""Preserves the integer keys of dicts, which JSON would turn into strings.

An integer key is written as a string, with a tab before its colon as a marker. Other JSON parsers skip the tab as white
space, and just see a string key. JSON strings cannot contain a raw tab, so the marker never occurs within the program's
own strings.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

__all__ = ["IntegerKey", "may_have_integer_keys", "read_marked", "with_integer_keys", "write_marked"]

#: A lone surrogate that is appended to an integer key while the key passes through Python's JSON encoder or decoder.
#: UTF-8 cannot encode it, so no valid string contains it.
_STAND_IN: Final = "\udc00"
#: Integer keys have at most 20 digits, as in the format for arrays. With more digits, a peer could give all keys of a
#: dict the same hash (hash flooding).
_INTEGER: Final = r"-?[0-9]{1,20}"
_MARKED_KEY: Final = re.compile(_INTEGER + _STAND_IN)

may_have_integer_keys: Final = re.compile(f'"{_INTEGER}":'.encode()).search


class IntegerKey(str):
    """The text of a key that was an integer."""

    __slots__ = ()


def with_integer_keys(data: Any) -> Any:
    """Return plain data in which each IntegerKey is an int again."""
    return _replace_keys(data, lambda key: int(key) if type(key) is IntegerKey else key)


def write_marked(data: Any, encode: Callable[[object], str]) -> bytes:
    """Return plain data as JSON, with a mark for each IntegerKey."""
    text = encode(_replace_keys(data, lambda key: key + _STAND_IN if type(key) is IntegerKey else key))
    return text.replace(f'{_STAND_IN}":', '"\t:').encode()


def read_marked(frame: bytes, decode: Callable[[bytes], object]) -> Any:
    """Decode JSON that has marks. Raises the errors of ``decode``."""
    data = decode(re.sub(rf'(?<!\\)("{_INTEGER})"\t:'.encode(), rb'\1\\udc00":', frame))
    return _replace_keys(data, lambda key: int(key[:-1]) if _MARKED_KEY.fullmatch(key) else key)


def _replace_keys(data: Any, replace: Callable[[str], object]) -> Any:
    if isinstance(data, dict):
        return {replace(key): _replace_keys(item, replace) for key, item in data.items()}
    return [_replace_keys(item, replace) for item in data] if isinstance(data, list) else data
