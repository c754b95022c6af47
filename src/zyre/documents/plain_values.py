"""Makes changes such as ``notes["meta"]["tags"].append(...)`` reach the document.

For pycrdt, a plain list or dict within a map or an array is one value, and each read returns a new copy of it. We
return a copy that replaces this value whenever the program changes it.
"""

from __future__ import annotations

import json
from contextlib import AbstractContextManager
from typing import Any

import pycrdt

from zyre.documents.shared_doc import SharedDoc
from zyre.documents.storable import storable
from zyre.errors import Conflict
from zyre.support.live_values import CONTAINERS, Source, plain

__all__ = ["copy_for", "writing_through"]


def copy_for(document: SharedDoc, shared: Any) -> Any:
    """Return a shallow copy of a pycrdt text, array or map that refers to ``document`` as its owner. Both objects share
    one list of subscriptions, so an observer of either is called as long as one of them exists."""
    copy = object.__new__(type(shared))
    copy.__dict__ = {**shared.__dict__, "_doc": document}
    return copy


def writing_through[T](shared: T, document: SharedDoc) -> T:
    """Return the same object. If it is a map or an array of pycrdt, the plain lists and dicts that are read from it
    write through. ``document`` is the underlying document, not its handle."""
    if isinstance(shared, (pycrdt.Map, pycrdt.Array)) and "_set" not in vars(shared):
        _Interceptor(shared, document)
    return shared


class Array(pycrdt.Array[Any]):
    """An array that is unchanged if an assignment is refused. pycrdt would already have deleted the old item."""

    def __setitem__(self, key: Any, value: Any) -> None:
        if isinstance(key, slice):
            super().__setitem__(key, [storable(item) for item in value])
            return
        with self.doc.transaction():
            index = self._check_index(key)
            self.insert(index, value)
            del self[index + 1]


class _Interceptor:
    """Intercepts the reads and writes of one pycrdt map or array, by replacing the private methods that they all go
    through in pycrdt 0.14. Only this one instance is patched.

    The replacements call the original methods on a twin of the object. Calling the object itself would create a
    reference cycle, which would keep the node alive.
    """

    def __init__(self, shared: Any, document: SharedDoc) -> None:
        self._document = document
        self._place: str | int = ""
        """The key or index that is being read. pycrdt checks it in the same transaction, right before the read."""
        if type(shared) is pycrdt.Array:
            shared.__class__ = Array
        self._twin = twin = object.__new__(type(shared))
        vars(twin).update(vars(shared))
        shared._check_key, shared._check_index = self._check_key, self._check_index
        shared._maybe_as_type_or_doc, shared._set = self._read, self._write
        # A program may freely modify what ``to_py`` and ``pop`` return, so these two methods return plain values.
        shared.to_py, shared.pop = twin.to_py, twin.pop

    def _check_key(self, key: str) -> None:
        self._twin._check_key(key)
        self._place = key

    def _check_index(self, index: int) -> int:
        checked: int = self._twin._check_index(index)
        self._place = checked
        return checked

    def _read(self, stored: object) -> object:
        if type(stored) in CONTAINERS:
            # The document keeps the entry, so the entry must not refer to the handle, which keeps the node alive.
            shared = copy_for(self._document, self._twin)
            return self._document._lent.lend(stored, _Entry(shared, self._place, stored))
        return writing_through(self._twin._maybe_as_type_or_doc(stored), self._document)

    def _write(self, key: str | int, value: object) -> None:
        self._twin._set(key, storable(value))
        writing_through(value, self._document)


class _Entry(Source):
    """A key of a map, or an index of an array, from which the program has read a plain list or dict."""

    __slots__ = ("_place", "_shared")

    def __init__(self, shared: Any, place: str | int, value: object) -> None:
        super().__init__(value)
        self._shared, self._place = shared, place

    def before_change(self) -> None:
        self._shared.doc.save_bypassed()

    def changing(self) -> AbstractContextManager[object]:
        transaction: AbstractContextManager[object] = self._shared.doc.transaction()
        return transaction

    def save(self, value: Any) -> None:
        shared, place = self._shared, self._place
        exists = place in shared if isinstance(place, str) else place < len(shared)
        if not (exists and _are_same(shared[place], self.saved)):
            raise Conflict(f"the document {shared.doc._name!r}", str(place))
        shared[place] = storable(plain(value))
        self.saved = shared[place]


def _are_same(one: object, other: object) -> bool:
    """Whether two values are equal, also if they contain NaN."""
    return one == other or len({json.dumps(value, sort_keys=True, default=repr) for value in (one, other)}) == 1
