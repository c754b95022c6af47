"""Detects changes such as ``notes["meta"]["tags"].append(...)``, which modify only a copy and never reach the document.

For pycrdt, a plain list or dict within a map or an array is one value, and each read returns a new copy of it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final

import pycrdt

from zyre.payload import codec_of
from zyre.services.copies.inspection import CONTAINERS
from zyre.services.copies.watcher import CopyWatcher

__all__ = ["describe_mistake", "watched"]


_json: Final = codec_of("json")


def describe_mistake(name: str, place: object) -> tuple[str, str]:
    """What the program has changed in the document ``name``, and the remedy."""
    remedy = "assign it to its key or index. A pycrdt.Array or pycrdt.Map can be changed in place"
    return f"a plain list or dict of the document {name!r}", remedy


def watched[T](shared: T, watcher: CopyWatcher) -> T:
    """Return the same object. If it is a map or an array of pycrdt, the values that pass through it are watched."""
    if isinstance(shared, (pycrdt.Map, pycrdt.Array)) and "_set" not in vars(shared):
        _Interceptor(shared, watcher)
    return shared


class _Interceptor:
    """Intercepts the reads and writes of one pycrdt map or array, by replacing the private methods that they all go
    through in pycrdt 0.14. Only this one instance is patched, and it keeps its class.

    The replacements call the original methods on a twin of the object. Calling the object itself would create a
    reference cycle, which would keep the node alive.
    """

    def __init__(self, shared: Any, watcher: CopyWatcher) -> None:
        self._watcher = watcher
        self._key = ""
        """The key that a map is currently reading. All values of an array share one key, because their indexes can
        change."""
        self._twin = twin = object.__new__(type(shared))
        vars(twin).update(vars(shared))
        shared._check_key, shared._maybe_as_type_or_doc, shared._set = self._check_key, self._read, self._write
        # A program may freely modify what ``to_py`` and ``pop`` return, so these two methods bypass the watcher.
        shared.to_py, shared.pop = twin.to_py, twin.pop

    def _check_key(self, key: str) -> None:
        self._twin._check_key(key)
        self._key = key

    def _read(self, stored: object) -> object:
        value = self._twin._maybe_as_type_or_doc(stored)
        if (encoded := _encoded(value)) is not None:
            self._watcher.watch(self._key, value, encoded)
        return watched(value, self._watcher)

    def _write(self, key: str | int, value: object) -> None:
        self._twin._set(key, value)
        self._watcher.on_write({key if isinstance(key, str) else "": _encoded(value)}, [value])
        watched(value, self._watcher)


def _encoded(value: object) -> bytes | None:
    """The JSON of a plain list or dict. None for other values, and if JSON cannot hold a part, such as bytes."""
    with suppress(TypeError, ValueError, RecursionError):
        return _json.encode(value) if type(value) in CONTAINERS else None
    return None
