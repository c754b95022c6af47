"""Handles integers beyond 2**53, which browser pages round because JavaScript has only floats.

This module warns when a page receives such an integer, and restores the exact digits when a page writes the rounded
value back. Sending one is not an error: the page can still read the message, and a rounded ``time.time_ns()`` is often
good enough.
"""

from __future__ import annotations

import logging
import re
import sys
from collections.abc import Iterator
from functools import lru_cache
from numbers import Integral
from typing import Any, Final

from zyre.identity import PeerId

__all__ = ["has_long_number", "restore_digits", "warn_of_value"]

_LARGEST_EXACT: Final = 1 << 53
#: JavaScript writes numbers from this size on with an exponent, so they return as floats.
_EXPONENT_FROM: Final = 10**21
#: Maximum number of warnings for one place (a source of values). If a dict has ids as its keys, each new id would
#: otherwise cause a new warning.
_MAX_WARNINGS_PER_PLACE: Final = 20
#: Maximum number of places for which the logged warnings are remembered, to avoid repeating them.
_MAX_PLACES: Final = 1024
#: Maximum length of the path of a value in a warning. The keys in a path can come from a peer.
_MAX_PATH_CHARS: Final = 200

#: Turns digits into 0, and the characters that can precede an integer into a space.
_SHAPES: Final = bytes.maketrans(b"123456789:,[-\t\n\r", b"000000000       ")
_DIGITS: Final = b"0" * len(str(_LARGEST_EXACT))
_CONTAINER: Final = re.compile(rb'\s*(\{\s*"|\[)')

_log = logging.getLogger("zyre")


def has_long_number(frame: bytes) -> bool:
    """Whether a frame may be a list or dict in JSON with an integer above 2**53. Much faster than decoding it."""
    return bool(_CONTAINER.match(frame)) and b" " + _DIGITS in bytes(frame).translate(_SHAPES)


def warn_of_value(value: object, node: PeerId, place: str) -> None:
    """Warn about the integers in ``value`` that a page would round. Each path is reported once for each ``node`` and
    ``place``."""
    for path in _rounded(value):
        named = _named(node, place)
        if len(named) >= _MAX_WARNINGS_PER_PLACE:
            return
        if path not in named:
            named.add(path)
            _log.warning(
                "pages round the integer%s in %s, because it is beyond 2**53. Use str() if each digit counts, and "
                "float() if not%s",
                path and f" at {path}",
                place,
                "; no more such integers are named" if len(named) == _MAX_WARNINGS_PER_PLACE else "",
            )


@lru_cache(_MAX_PLACES)
def _named(node: PeerId, place: str) -> set[str]:
    return set()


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


def _rounded(whole: object) -> Iterator[str]:
    """Yield the paths of rounded integers."""
    for path, holder, key in _leaves([whole]):
        if isinstance(holder[key], (int, Integral)) and not _keeps_digits(abs(int(holder[key]))):
            yield path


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


def _keeps_digits(number: int) -> bool:
    """Whether this integer survives conversion to a JavaScript number and back to digits. That holds for every integer
    that a page has written itself."""
    if not _LARGEST_EXACT < number < _EXPONENT_FROM:
        return number <= _LARGEST_EXACT
    shortest = repr(float(number)).partition("e")[0].replace(".", "")
    return shortest.rstrip("0") == str(number).rstrip("0")
