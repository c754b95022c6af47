"""Examines copies of shared values: does the program still refer to them, and has it changed them?

Both functions first examine all copies together, with little Python code for each. They look at single copies only if
that finds something.
"""

from __future__ import annotations

import sys
from collections.abc import Hashable
from contextlib import suppress
from itertools import chain, compress
from operator import itemgetter, not_
from typing import Any, Final, TypeAlias

from zyre.payload import codec_of

__all__ = ["CONTAINERS", "Copy", "changed_keys", "is_flat", "split_by_use"]

#: A list or dict of the program: its key, the original as JSON, and the object.
Copy: TypeAlias = tuple[Hashable, bytes, Any]

#: The types of values that a program can change in place.
CONTAINERS: Final[frozenset[type]] = frozenset((list, dict))

_json: Final = codec_of("json")
_original: Final = itemgetter(1)
_object: Final = itemgetter(2)


def split_by_use(copies: list[Copy]) -> tuple[list[Copy], list[Copy]]:
    """Return the copies that the program can still change, also through a part of them, and those that it has
    dropped."""
    are_kept = list(map(_ONE_OWNER.__lt__, _reference_counts(list(map(_object, copies)))))
    kept, rest = list(compress(copies, are_kept)), list(compress(copies, map(not_, are_kept)))
    if all(map(is_flat, set(map(_original, rest)))) or not _has_kept_part(list(map(_object, rest))):
        return kept, rest
    dropped: list[Copy] = []
    for copy in rest:
        (kept if _has_kept_part([copy[2]]) else dropped).append(copy)
    return kept, dropped


def is_flat(encoded: bytes) -> bool:
    """Whether a list or dict in JSON certainly contains no other one."""
    return encoded.count(b"{") + encoded.count(b"[") == 1


def _has_kept_part(level: list[Any]) -> bool:
    """Whether the program refers to a list or dict within these objects. A cycle counts as such a reference."""
    while level := _containers_in(level):
        if max(_reference_counts(level)) > _ONE_OWNER:
            return True
    return False


def _containers_in(objects: list[Any]) -> list[Any]:
    # ``tuple`` takes the values in one step, because another thread may be adding keys to a dict.
    parts = (tuple(one.values()) if type(one) is dict else one for one in objects)
    return [part for part in chain.from_iterable(parts) if type(part) in CONTAINERS]


def _reference_counts(objects: list[Any]) -> list[int]:
    return list(map(sys.getrefcount, objects))


def _count_with_one_owner() -> int:
    owner: tuple[list[Any]] = ([],)
    return _reference_counts(list(owner))[0]


#: The reference count of an object to which only its container refers. It depends on the version of Python.
_ONE_OWNER: Final = _count_with_one_owner()


def changed_keys(copies: list[Copy]) -> list[Hashable]:
    """Return the key of each copy that differs from its original."""
    originals = list(map(_original, copies))
    different = dict.fromkeys(originals)
    with suppress(RecursionError):  # a peer may have written a value that is nested up to Python's limit
        decoded = dict(zip(different, _json.decode(b"[%b]" % b",".join(different)), strict=True))
        if _are_equal(list(map(_object, copies)), list(map(decoded.get, originals))):
            return []
    return [key for key, original, value in copies if _differs(value, original)]


def _differs(value: object, original: bytes) -> bool:
    """The first comparison is quick. The second one is for assigned values with tuples, which come back as lists."""
    try:
        return not _are_equal(value, _json.decode(original)) and _json.encode(value) != original
    except (TypeError, ValueError, RuntimeError):  # the program has added an array, or another thread is changing it
        return True


def _are_equal(value: object, original: object) -> bool:
    try:
        return bool(value == original)
    except Exception:  # the program has added an object, such as an array, that cannot be compared in this way
        return False
