"""Restores integers beyond 2**53 in the writes of older pages. A page that was bundled with the zyre.js of version 1.1
rounds them when it reads a value."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from typing import Any, Final

__all__ = ["has_long_number", "restore_digits"]

_LARGEST_EXACT: Final = 1 << 53
#: Maximum length of the path of a value. The keys in a path can come from a peer.
_MAX_PATH_CHARS: Final = 200

#: Turns digits into 0, and the characters that can precede an integer into a space.
_SHAPES: Final = bytes.maketrans(b"123456789:,[-\t\n\r", b"000000000       ")
_DIGITS: Final = b"0" * len(str(_LARGEST_EXACT))
_CONTAINER: Final = re.compile(rb'\s*(\{\s*"|\[)')


def has_long_number(frame: bytes) -> bool:
    """Whether a frame may be a list or dict in JSON with an integer above 2**53. Much faster than decoding it."""
    return bool(_CONTAINER.match(frame)) and b" " + _DIGITS in bytes(frame).translate(_SHAPES)


def restore_digits(written: object, before: object) -> object:
    """Undo the rounding of large integers in a value that a page has read and written back.

    Each large number in ``written`` is replaced with the exact integer in the previous value ``before`` that rounds to
    it. Lists and dicts are changed in place. Raises ValueError if a rounded number matches several integers.
    """
    anywhere: dict[float, set[float]] = {}
    at_path: dict[tuple[str, float], set[float]] = {}
    for path, holder, key in _leaves([before]):
        if _is_large(exact := holder[key]):
            anywhere.setdefault(float(exact), set()).add(exact)
            at_path.setdefault((path, float(exact)), set()).add(exact)
    for path, holder, key in _leaves(whole := [written]):
        if _is_large(holder[key]) and (rounded := float(holder[key])) in anywhere:
            holder[key], *others = sorted(at_path.get((path, rounded), anywhere[rounded]))
            if others:
                raise ValueError(f"a page cannot tell {holder[key]} from {others[0]}: store such integers as texts")
    return whole[0]


def _is_large(value: object) -> bool:
    return isinstance(value, (int, float)) and _LARGEST_EXACT <= abs(value) <= sys.float_info.max


def _leaves(box: list[object]) -> Iterator[tuple[str, Any, Any]]:
    """Yield path, container and key of each plain value within ``box[0]``. All elements of a list have one path."""
    parts: list[tuple[str, Any, Any]] = [("", box, 0)]
    for path, holder, key in parts:
        value = holder[key]
        if isinstance(value, dict):
            parts += [(f"{path}[{name!r}]"[:_MAX_PATH_CHARS], value, name) for name in value]
        elif isinstance(value, (list, tuple)):
            within = f"{path}[...]"[:_MAX_PATH_CHARS]
            parts += [(within, value, index) for index in range(len(value))]
        else:
            yield path, holder, key
