"""Encodes small values that have only the types of JSON, in less time than ``to_frames`` needs for its survey."""

from __future__ import annotations

from math import isfinite
from typing import Any, Final

import msgspec

from zyre.support.live_values import LiveDict, LiveList

__all__ = ["is_small_json", "quick_json"]

#: A value is small if its elements and characters number at most this many.
_MAX_SIZE: Final = 65_536
_EXACT: Final = frozenset((type(None), bool, int))

_encode: Final = msgspec.json.Encoder().encode


def quick_json(value: object) -> bytes | None:
    """Return the frame that ``to_frames`` gives for a value, or None if the value needs that function."""
    try:
        return _encode(value) if type(value) in _EXACT or is_small_json(value) else None
    except ValueError, RecursionError:  # a text has a lone surrogate, or the value is too deep
        return None


def is_small_json(value: Any) -> bool:
    """Whether a value is small, and has only the types of JSON."""
    room, containers = _MAX_SIZE, [(value,)]
    for container in containers:
        for part in container:
            kind = type(part)
            if kind in _EXACT or (kind is float and isfinite(part)):
                continue
            if kind is list or kind is LiveList:
                containers.append(part)
            elif kind is dict or kind is LiveDict:
                for key in part:
                    if type(key) is not str:
                        return False
                    room -= len(key)
                containers.append(part.values())
            elif kind is not str:
                return False
            if (room := room - len(part)) < 0:
                return False
    return True
