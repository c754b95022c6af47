"""Notices ``notes["meta"]["tags"].append(...)``, which changes only a copy.

For pycrdt, a plain list or dict within a map or an array is one value, and each read returns a new copy of it.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any, Final, TypeVar

import pycrdt

from zyre.payload import codec_of
from zyre.services.copies.inspection import CONTAINERS
from zyre.services.copies.watcher import CopyWatcher

__all__ = ["describe_mistake", "watched"]

T = TypeVar("T")

_json: Final = codec_of("json")


def describe_mistake(name: str, place: object) -> tuple[str, str]:
    """What the program has changed in the document ``name``, and the remedy."""
    remedy = "assign it to its key or index. A pycrdt.Array or pycrdt.Map can be changed in place"
    return f"a plain list or dict of the document {name!r}", remedy


def watched(value: T, watcher: CopyWatcher) -> T:
    """Return a value that the program has read from a document, or has written to it. If it is a map or an array of
    pycrdt, the values that pass through it are watched, too."""
    if type(value) in CONTAINERS:
        with suppress(TypeError, ValueError, RecursionError):  # JSON cannot hold it, for example because it has bytes
            watcher.watch(object(), value, _json.encode(value))
    elif isinstance(value, (pycrdt.Map, pycrdt.Array)) and "_set" not in vars(value):
        _intercept(value, watcher)
    return value


def _intercept(shared: Any, watcher: CopyWatcher) -> None:
    """Replace the two methods that all reads and writes pass in pycrdt 0.14. Only this one object is changed, and it
    keeps its class. The replacements call a twin, because a reference to the object itself would form a cycle, which
    would keep the node alive."""
    twin = object.__new__(type(shared))
    vars(twin).update(vars(shared))
    shared._maybe_as_type_or_doc = partial(_read, twin, watcher)
    shared._set = partial(_write, twin, watcher)
    # The program expects that the results of these two methods are its own.
    shared.to_py, shared.pop = twin.to_py, twin.pop


def _read(twin: Any, watcher: CopyWatcher, stored: object) -> object:
    return watched(twin._maybe_as_type_or_doc(stored), watcher)


def _write(twin: Any, watcher: CopyWatcher, key: str | int, value: object) -> None:
    twin._set(key, value)
    watched(value, watcher)
