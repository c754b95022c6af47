"""Examines the copies of shared values that a program was given: does it still refer to them, and has it changed them?

For speed, ``split_by_use`` and ``changed_keys`` first check all copies in bulk, with little Python code for each one.
They examine individual copies only if the bulk check finds something.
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

#: A list or dict that the program has read or assigned: its key, the original value as JSON, and the object itself.
Copy: TypeAlias = tuple[Hashable, bytes, Any]

#: The types of values that a program can change in place.
CONTAINERS: Final[frozenset[type]] = frozenset((list, dict))

_json: Final = codec_of("json")
_original: Final = itemgetter(1)
_object: Final = itemgetter(2)


def split_by_use(copies: list[Copy]) -> tuple[list[Copy], list[Copy]]:
    """Split the copies by their reference counts: into those that the program still refers to, directly or through a
    nested list or dict, and those that it has dropped."""
    are_kept = list(map(_BASE_REFCOUNT.__lt__, _reference_counts(list(map(_object, copies)))))
    kept, rest = list(compress(copies, are_kept)), list(compress(copies, map(not_, are_kept)))
    if all(map(is_flat, set(map(_original, rest)))) or not _has_kept_part(list(map(_object, rest))):
        return kept, rest
    dropped: list[Copy] = []
    for copy in rest:
        (kept if _has_kept_part([copy[2]]) else dropped).append(copy)
    return kept, dropped


def is_flat(encoded: bytes) -> bool:
    """Whether a JSON list or dict certainly has no nested list or dict."""
    return encoded.count(b"{") + encoded.count(b"[") == 1


def _has_kept_part(level: list[Any]) -> bool:
    """Whether the program refers to a list or dict that is nested in one of these objects. A reference cycle also gives
    True."""
    while level := _containers_in(level):
        if max(_reference_counts(level)) > _BASE_REFCOUNT:
            return True
    return False


def _containers_in(objects: list[Any]) -> list[Any]:
    # Copy the values with ``tuple``, which is atomic. Iterating over them would fail if another thread added a key to
    # the dict at the same time.
    parts = (tuple(one.values()) if type(one) is dict else one for one in objects)
    return [part for part in chain.from_iterable(parts) if type(part) in CONTAINERS]


def _reference_counts(objects: list[Any]) -> list[int]:
    return list(map(sys.getrefcount, objects))


def _count_with_one_owner() -> int:
    owner: tuple[list[Any]] = ([],)
    return _reference_counts(list(owner))[0]


#: The reference count that we measure for an object if only its container refers to it. It depends on the version of
#: Python.
_BASE_REFCOUNT: Final = _count_with_one_owner()


def changed_keys(copies: list[Copy]) -> list[Hashable]:
    """Return the key of each copy that differs from its original."""
    originals = list(map(_original, copies))
    different = dict.fromkeys(originals)
    # Decode all originals at once, as one JSON list. For a very deeply nested value, that extra level can exceed
    # Python's recursion limit. In that case, fall back to comparing the values one by one.
    with suppress(RecursionError):
        decoded = dict(zip(different, _json.decode(b"[%b]" % b",".join(different)), strict=True))
        if _are_equal(list(map(_object, copies)), list(map(decoded.get, originals))):
            return []
    return [key for key, original, value in copies if _differs(value, original)]


def _differs(value: object, original: bytes) -> bool:
    """Whether a value differs from its original JSON. Comparing the objects is fast, but tuples are decoded as lists
    and then seem different. So confirm a difference by comparing the JSON, too."""
    try:
        return not _are_equal(value, _json.decode(original)) and _json.encode(value) != original
    except TypeError, ValueError, RuntimeError:
        # The program has added something that JSON cannot encode, such as an array, or another thread is changing the
        # value right now.
        return True


def _are_equal(value: object, original: object) -> bool:
    try:
        return bool(value == original)
    except Exception:
        # The program has added an object, such as a NumPy array, for which ``==`` raises or has no truth value.
        return False
