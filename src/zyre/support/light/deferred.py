"""Attributes of a class that are made on first use. Each then replaces its placeholder, so later uses cost nothing.

There is no lock, which a fork or a signal handler could find taken. Two threads may both make an equal attribute.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

__all__ = ["Deferred", "deferred_operator"]


class Deferred:
    """Stands for the attribute ``name`` of the class ``owner`` until it is read. ``make(name)`` returns the value."""

    __slots__ = ("_make", "_name", "_owner")

    def __init__(self, owner: type, name: str, make: Callable[[str], Any]) -> None:
        self._owner, self._name, self._make = owner, name, make

    def __get__(self, instance: object, kind: type | None = None) -> Any:
        value = self._make(self._name)
        setattr(self._owner, self._name, value)
        return value.__get__(instance, kind) if hasattr(value, "__get__") else value


def deferred_operator(owner: type, name: str, make: Callable[[str], Any]) -> Callable[..., Any]:
    """Like ``Deferred``, but until the method is called. Python drops exceptions while it looks up ``__eq__``,
    ``__hash__`` or ``__repr__``, so a Ctrl-C at that moment would get lost, and cause a wrong result."""
    method = None

    def first_call(*arguments: object) -> Any:
        nonlocal method
        if method is None:  # a subclass may keep this function: ``__hash__ = Base.__hash__``
            method = make(name)
            setattr(owner, name, method)
        return method(*arguments)

    return first_call
