"""A document as a program holds it; see ``zyre.services.handles``."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import Any

import pycrdt

from zyre.documents.plain_values import copy_for, writing_through
from zyre.documents.shared_doc import SharedDoc
from zyre.documents.storable import storable
from zyre.services.handles import Handle

__all__ = ["DocumentHandle"]


class DocumentHandle(Handle, SharedDoc):
    __slots__ = ("_handed_out",)

    #: The texts, arrays and maps that the program holds, by their keys. They refer to this handle, and so keep the node
    #: alive. Their counterparts in ``_shared`` refer to the underlying document, and do not keep the node alive.
    _handed_out: dict[str, weakref.ref[Any]]

    def _prepare_handle(self) -> None:
        self._handed_out = {}

    def _hand_out(self, key: str, shared: Any) -> Any:
        if shared is None:  # peers have created this key, but this node has not declared its type
            return None
        held = None if (known := self._handed_out.get(key)) is None else known()
        if held is None or held._subscriptions is not shared._subscriptions:
            held = writing_through(copy_for(self, shared), self._original)
            self._handed_out[key] = weakref.ref(held)
        return held

    def __getitem__(self, key: str) -> Any:
        return self._hand_out(key, self._original[key])

    def get(self, key: str, *, type: type[Any]) -> Any:
        self._await_content()
        return self._hand_out(key, self._original.get(key, type=type))

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, storable(value))
        self._shared[key] = copy_for(self._original, value)
        self._handed_out[key] = weakref.ref(writing_through(value, self._original))

    def observe(self, callback: Callable[[pycrdt.TransactionEvent], Any]) -> pycrdt.Subscription:
        subscription: pycrdt.Subscription = self._original.observe(callback)
        return subscription

    # Each read and edit of the program begins with one of the next two calls.

    def transaction(self, origin: Any = None) -> pycrdt.Transaction:
        self.save_bypassed()
        return super().transaction(origin)

    def new_transaction(self, origin: Any = None, timeout: float | None = None) -> pycrdt.NewTransaction:
        self.save_bypassed()
        return super().new_transaction(origin, timeout)

    def close(self) -> None:
        self._original.close()
