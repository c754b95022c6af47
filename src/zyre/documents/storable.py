"""Refuses the values that pycrdt cannot hold. Within a list or dict, pycrdt would store most of them as None."""

from __future__ import annotations

from typing import Any, Final

import pycrdt

from zyre.errors import InvalidType

__all__ = ["storable"]

_INTEGERS: Final = range(-(2**63), 2**63)
_OTHER_SHARED_TYPES: Final = (pycrdt.Doc, pycrdt.Text, pycrdt.XmlElement, pycrdt.XmlFragment, pycrdt.XmlText)


def storable(value: Any, path: str = "value") -> Any:
    """Return a value for a map or an array of pycrdt. Raises InvalidType if a part of it would be lost."""
    if isinstance(value, (pycrdt.Map, pycrdt.Array)):
        first = value.prelim  # the content that it was created with, if it is not in a document yet
        if isinstance(first, dict):
            value._prelim = {_key(key, path): storable(item, f"{path}[{key!r}]") for key, item in first.items()}
        elif first is not None:
            value._prelim = [storable(item, f"{path}[{index}]") for index, item in enumerate(first)]
        return value
    try:
        return value if isinstance(value, _OTHER_SHARED_TYPES) else _plain(value, path)
    except RecursionError:
        raise _refusal(path, "is nested too deeply, or contains itself") from None


def _plain(value: Any, path: str) -> Any:
    if isinstance(value, dict):
        return {_key(key, path): _plain(item, f"{path}[{key!r}]") for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_plain(item, f"{path}[{index}]") for index, item in enumerate(value)]
    if isinstance(value, (bytes, bytearray)):
        return bytes(value)  # pycrdt returns a bytearray, but does not take one
    if isinstance(value, int) and int(value) not in _INTEGERS:
        raise _refusal(path, "has more than 64 bits: store its text")
    if isinstance(value, str) and not value.isascii() and value.encode(errors="replace").decode() != value:
        raise _refusal(path, "has half of a surrogate pair: remove it with .encode(errors='replace').decode()")
    if value is None or isinstance(value, (int, float, str)):
        return value
    if isinstance(value, (pycrdt.Map, pycrdt.Array, *_OTHER_SHARED_TYPES)):
        raise _refusal(path, "is a type of pycrdt in a plain list or dict: put it into a pycrdt.Array or pycrdt.Map")
    remedy = "its .tolist()" if hasattr(value, "tolist") else "zyre.conversion.to_plain()"
    raise _refusal(path, f"is a {type(value).__name__}: convert it to basic types, for example with {remedy}")


def _key(key: object, path: str) -> Any:
    if not isinstance(key, str):
        raise _refusal(path, f"has the key {key!r}: convert it with str()")
    return _plain(key, path)


def _refusal(path: str, problem: str) -> InvalidType:
    return InvalidType(f"the document cannot hold this value, because {path} {problem}")
