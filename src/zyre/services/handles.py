"""Lets an object keep its node alive while the program holds it, but not while only the node's service does.

A node stops when nothing refers to it. Its services cannot refer to it, because the engine holds them for as long as
the node runs. So each object that a program gets has a reference to the node, which it takes from ``Host.owner``.

That is not enough for an event log or the clock, which the service holds, too: such a node would never stop. Nor does
it suit an object in a reference cycle, which would keep its node until the garbage collector runs. For both, the
program gets a handle instead.
"""

from __future__ import annotations

import weakref
from typing import Any, Final, TypeVar, cast

from zyre.core.host import Host

__all__ = ["Handle"]

T = TypeVar("T")


class Handle:
    """A second object of its original's class. Both have the same ``__dict__``, so that calls need no forwarding. Only
    the slots are the handle's own.

    If a method stores ``self`` in the service, or lets the service compare it with ``is``, a subclass must override it
    to use ``_original``.
    """

    __slots__ = ("_kept_node", "_original")

    _kept_node: object
    _original: Any

    @classmethod
    def of(cls, original: T, host: Host) -> T:
        """Return the handle for an object. As long as the program holds one, it gets the same one again."""
        attributes = vars(original)
        known = attributes.get("_handle")
        handle = None if known is None else known()
        if handle is None:
            handle = object.__new__(_combine(cls, original.__class__))
            handle.__dict__ = attributes  # type: ignore[misc]  # the original's class has one
            handle._kept_node, handle._original = host.owner(), original
            handle._prepare_handle()
            attributes["_handle"] = weakref.ref(handle)
        return cast("T", handle)

    def _prepare_handle(self) -> None:
        """Fill the slots of a subclass."""

    def __eq__(self, other: object) -> bool:
        return self._original is (other._original if isinstance(other, Handle) else other)

    def __hash__(self) -> int:
        return hash(self._original)


_combined: Final[dict[tuple[type, type], type[Handle]]] = {}


def _combine(handle: type[Handle], original: type) -> type[Handle]:
    """Return the class of the handles for one class. It has that class's name and help."""
    if (bases := (handle, original)) not in _combined:
        names = {"__doc__": original.__doc__, "__module__": original.__module__}
        _combined[bases] = type(original.__name__, bases, names)
    return _combined[bases]
