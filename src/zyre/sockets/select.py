"""Wait for several things at once: sockets, events, and objects with a file descriptor."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from typing import Protocol, TypeAlias, TypeGuard

from zyre.sockets.async_wait import park_task
from zyre.sockets.errors import Fault, WrongUse
from zyre.sockets.event import as_source
from zyre.sockets.handle import RECEIVE, Handle
from zyre.sockets.socket import Socket
from zyre.sockets.thread_wait import park
from zyre.sockets.waiting import Deadline, Source, poll_now

__all__ = [
    "HasFileno",
    "Selectable",
    "aselect",
    "check_for_task",
    "descriptor_of",
    "ready_of",
    "select",
    "wants_of",
]


class HasFileno(Protocol):
    """An object with a file descriptor: a file, a pipe, a socket of the standard library, and so on."""

    def fileno(self) -> int:
        """Return the file descriptor."""


Selectable: TypeAlias = Socket | threading.Event | HasFileno | int


def select[S: Selectable](*sources: S, timeout: float | None = None) -> list[S]:
    """Wait until one of ``sources`` is ready. Returns all that are ready, or an empty list after ``timeout`` seconds.

    A socket is ready when a message can be received, or when it is closed, because ``recv`` does not wait then either.
    An event is ready when it is set. Use ``zyre.sockets.Event`` if you can: for a ``threading.Event``, a helper thread
    runs until the event is set. Other objects are ready when their file descriptor is readable.

        while server in select(server, sys.stdin, stop, timeout=60): ...
    """
    deadline = Deadline(timeout)
    descriptors = [descriptor_of(source) for source in sources if _is_plain(source)]
    wants = wants_of(sources)
    while True:
        ready = ready_of(sources)
        if ready or deadline.passed():
            return ready
        park(wants, deadline.left(), descriptors)


async def aselect[A: Socket | threading.Event](*sources: A) -> list[A]:
    """Wait until a socket or an event is ready, as ``select`` does, but for a task of asyncio or trio. Returns all that
    are ready.
    """
    check_for_task("aselect", sources)
    wants = wants_of(sources)
    while True:
        ready = ready_of(sources)
        if ready:
            return ready
        await park_task(wants)


def check_for_task(operation: str, sources: Sequence[Selectable]) -> None:
    """Raise WrongUse if one of the ``sources`` has only a file descriptor, for which a task cannot wait."""
    for source in sources:
        if _is_plain(source):
            why = f"tasks can wait for sockets and events, not for {source!r}: let the event loop watch its descriptor"
            raise WrongUse(Fault(operation, strerror=why))


def wants_of(sources: Sequence[Selectable]) -> list[tuple[Source, int]]:
    """Return the sockets and events among ``sources`` as the (source, RECEIVE) pairs that ``park`` waits for."""
    handles: list[tuple[Source, int]] = [(each, RECEIVE) for each in sources if isinstance(each, Handle)]
    events = [(as_source(each), RECEIVE) for each in sources if _is_event(each)]
    return handles + events


def ready_of[S: Selectable](sources: Sequence[S]) -> list[S]:
    """Return those of the ``sources`` that are ready now, in the given order."""
    readable = set(poll_now([descriptor_of(source) for source in sources if _is_plain(source)]))
    return [source for source in sources if _is_ready(source, readable)]


def _is_ready(source: Selectable, readable: set[int]) -> bool:
    if isinstance(source, Socket):
        return source.readable
    if _is_event(source):
        return bool(source.is_set())
    return descriptor_of(source) in readable


def _is_event(source: object) -> TypeGuard[threading.Event]:
    """Whether ``source`` is an event: of threading, of gevent, or of this package."""
    return hasattr(source, "is_set")


def _is_plain(source: object) -> bool:
    return not isinstance(source, Handle) and not _is_event(source)


def descriptor_of(source: Selectable) -> int:
    """Return the file descriptor of a source."""
    return source if isinstance(source, int) else source.fileno()  # type: ignore[union-attr]
