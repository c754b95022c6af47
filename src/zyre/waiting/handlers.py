"""Functions that a program registers for events, and the calls of these functions."""

from __future__ import annotations

import logging
import threading
import types
from collections.abc import Callable, Iterable
from enum import Enum
from types import TracebackType
from typing import Final, Literal, TypeVar

from zyre.errors import InvalidConfig, InvalidPeer, UsageError, require_function
from zyre.events import Event
from zyre.identity import PeerId
from zyre.support.haste import handling
from zyre.support.light.dataclasses import field_names
from zyre.support.light.tuples import NamedTuple
from zyre.valid_names import check_group

__all__ = ["HANDLED", "Handlers", "Registering", "Registrar", "call_handlers", "matcher", "require_kinds"]

Handler = TypeVar("Handler", bound=Callable[..., object])

_log = logging.getLogger("zyre")


class _Result(Enum):
    HANDLED = "handled"


#: A registered function returns this to keep an event from the functions after it.
HANDLED: Final[Literal[_Result.HANDLED]] = _Result.HANDLED


def require_kinds(method: str, kinds: tuple[object, ...]) -> None:
    """Check that ``kinds`` are event classes. Raises InvalidConfig otherwise, for example if a decorator was used
    without its brackets.
    """
    if not kinds or not all(isinstance(kind, (type, types.UnionType)) for kind in kinds):
        given = ", ".join(map(repr, kinds)) or "nothing"
        raise InvalidConfig(
            f"{method} needs event classes, as in {method}(zyre.Shout) or {method}(zyre.Enter, zyre.Exit), not {given}"
        )


def _require_group(kinds: tuple[type, ...]) -> None:
    """Raise UsageError if events of these classes have no group. A function that is registered for such events and a
    group would never be called.
    """
    without = [
        kind.__name__
        for kind in kinds
        if isinstance(kind, type) and (names := field_names(kind)) and "group" not in names
    ]
    if without:
        raise UsageError(
            f"{' and '.join(without)} events belong to no group, so group= cannot select them. Register for Leave to "
            "learn that a peer left a group, and for Exit without group= to learn that it left the network"
        )


def matcher(peer: object) -> Callable[[Event], bool]:
    """Return a function that tells whether an event is about a peer. A name selects all peers with this name, also
    those that are not here yet. Raises InvalidPeer.
    """
    try:
        identity = PeerId.parse(peer)
    except InvalidPeer:
        if not isinstance(peer, str) or not peer:
            raise
        return lambda event: event.name == peer
    return lambda event: event.peer == identity


def call_handlers(handlers: Iterable[Callable[..., object]], event: Event) -> None:
    """Call each function with the event, until one returns HANDLED. Raises UsageError for a coroutine function, which
    cannot be awaited here.
    """
    for handler in handlers:
        was_active, handling.is_active = handling.is_active, True
        try:
            result = handler(event)
        finally:
            handling.is_active = was_active
        if result is HANDLED:
            return
        if isinstance(result, types.CoroutineType):
            result.close()
            raise UsageError(
                f"{handler!r} is a coroutine function, which recv_nowait, streams and zyre.Node cannot await: "
                "register a plain function, or read an AsyncNode by 'async for', recv() or run()"
            )


class _Registration(NamedTuple):
    handler: Callable[..., object]
    kinds: tuple[type, ...]
    group: str | None
    is_about: Callable[[Event], bool] | None

    def concerns(self, event: Event) -> bool:
        return (
            isinstance(event, self.kinds)
            and (self.group is None or getattr(event, "group", None) == self.group)
            and (self.is_about is None or self.is_about(event))
        )


class Handlers:
    """The functions that a program has registered. They are called in the order of registration, and may register and
    remove functions while they run.
    """

    __slots__ = ("_guard", "_has_run", "registered")

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._has_run = False
        self.registered: tuple[_Registration, ...] = ()
        """All registered functions. They are in a tuple, because the node checks for each event whether there are any,
        and this is fastest for a tuple."""

    def add(
        self,
        handler: Callable[..., object],
        kinds: tuple[type, ...],
        group: str | None,
        is_about: Callable[[Event], bool] | None,
        *,
        first: bool = False,
    ) -> Callable[[], None]:
        """Register a function, to be called after the present ones, or before them with ``first``. Returns a function
        that undoes it.
        """
        new = _Registration(handler, kinds, group, is_about)
        with self._guard:
            self.registered = (new, *self.registered) if first else (*self.registered, new)

        def undo() -> None:
            with self._guard:
                self.registered = tuple(entry for entry in self.registered if entry is not new)

        return undo

    def remove(self, handler: Callable[..., object]) -> None:
        """Remove all registrations of a function. Functions are compared by equality, because each access to a method
        such as ``self.show`` creates a new object.
        """
        with self._guard:
            self.registered = tuple(entry for entry in self.registered if entry.handler != handler)

    def matching(self, event: Event) -> list[Callable[..., object]]:
        self._has_run = True
        return [entry.handler for entry in self.registered if entry.concerns(event)]

    def warn_if_unused(self, node: str) -> None:
        """Warn if the program has registered functions, but has never read events, so that none was called. Call this
        when the node stops and peers are present."""
        if self.registered and not self._has_run:
            _log.warning(
                "the functions that are registered with node.on() of %r were never called, because the program read no "
                "events: call node.run()",
                node,
            )

    def __bool__(self) -> bool:
        return bool(self.registered)

    def dispatch(self, event: Event) -> None:
        """Call the functions that are registered for an event. Raises UsageError for a coroutine function."""
        call_handlers(self.matching(event), event)


class Registrar:
    """Registers functions, as a decorator or in a ``with`` block; see ``Node.on``."""

    __slots__ = ("_add", "_handlers", "_in_block", "_undo")

    def __init__(
        self,
        handlers: Handlers,
        kinds: tuple[type, ...],
        group: str | None,
        is_about: Callable[[Event], bool] | None,
    ) -> None:
        self._handlers = handlers
        self._add = (kinds, group, is_about)
        self._in_block = False
        self._undo: list[Callable[[], None]] = []

    def __call__(self, handler: Handler) -> Handler:
        require_function("node.on(...)", handler)
        undo = self._handlers.add(handler, *self._add, first=self._in_block)
        if self._in_block:
            self._undo.append(undo)
        return handler

    def __enter__(self) -> Registrar:
        self._in_block = True
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._in_block = False
        while self._undo:
            self._undo.pop()()


class Registering:
    """The methods of a node that register functions for events."""

    _handlers: Handlers

    def on(self, *kinds: type[Event], group: str | None = None, peer: object = None) -> Registrar:
        """Register a function for events of some classes, and optionally of one group or one peer (a name is enough).

            @node.on(Shout, group="CHAT")
            def show(event): print(event.name, event.content)

        The function is called when the program reads the event, in the reading thread and before the reader gets the
        event. Exceptions of the function are raised in the reader. If your program does not read events in another way,
        call ``node.run()``. To remove a function, call ``off``.

        Functions are called in the order of registration. One that returns ``zyre.HANDLED`` keeps the event from those
        after it; the reader still gets it. A ``with`` block puts a layer of functions before the others, and removes
        them at its end:

            with node.on(Whisper) as register:
                register(answer)
        """
        require_kinds("node.on", kinds)
        wanted_group = None if group is None else check_group(group)
        if wanted_group is not None:
            _require_group(kinds)
        is_about = None if peer is None else matcher(peer)
        return Registrar(self._handlers, kinds, wanted_group, is_about)

    def off(self, handler: Callable[..., object]) -> None:
        """Remove a function that was registered with ``on``."""
        self._handlers.remove(handler)
