"""Keeps the integer keys of dicts, which JSON would turn into texts.

Such a key is written with a tab before its colon. For other readers of JSON, the tab is white space, and they get the
text. A tab cannot be part of a string in JSON, so the mark never occurs within a text of the program.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, Final

__all__ = ["IntegerKey", "may_have_integer_keys", "read_marked", "with_integer_keys", "write_marked"]

#: Stands for the mark while Python's encoder or decoder has the key. UTF-8 cannot hold it, so no valid text has it.
_STAND_IN: Final = "\udc00"
#: Up to 20 digits, as in the format for arrays. With more, a peer could give all keys of a dict the same hash.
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
    if type(data) is dict:
        return {replace(key): _replace_keys(item, replace) for key, item in data.items()}
    return [_replace_keys(item, replace) for item in data] if type(data) is list else data
