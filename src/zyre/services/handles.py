"""Lets an object keep its node alive while the program holds the object, but not while only the node's service does.

A node stops when nothing refers to it any more. Its services must not refer to it, because the engine holds them for as
long as the node runs. Instead, each object that a program gets has a reference to the node, taken from ``Host.owner``.

That does not work for objects that the service holds as well, such as an event log or the clock: the node would never
stop. And an object in a reference cycle would keep its node running until the next garbage collection. In both cases,
the program gets a handle, which refers to the node, and the original object does not.
"""

from __future__ import annotations

import weakref
from typing import Any, Final, cast

from zyre.core.host import Host

__all__ = ["Handle"]


class Handle:
    """A proxy that refers to the node on behalf of an original object. It is an instance of the original's class and
    shares its ``__dict__``, so calls need no forwarding. Only the slots belong to the handle alone.

    In the original's methods, ``self`` may therefore be the handle. If a method stores ``self`` in the service, or the
    service compares it with ``is``, a subclass of ``Handle`` must override the method to use ``_original``.
    """

    __slots__ = ("_kept_node", "_original")

    _kept_node: object
    _original: Any

    @classmethod
    def of[T](cls, original: T, host: Host) -> T:
        """Return the handle for an object. As long as the program holds a handle, further calls return the same one."""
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
    """Return a class that inherits from both ``handle`` and ``original``, with the name and docstring of
    ``original``."""
    if (bases := (handle, original)) not in _combined:
        names = {"__doc__": original.__doc__, "__module__": original.__module__}
        _combined[bases] = type(original.__name__, bases, names)
    return _combined[bases]
