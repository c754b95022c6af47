"""Functions that a program registers for events, and the calls of these functions.

If an asynchronous handler is cancelled, the event still goes to the other handlers and to the next reader.
"""

from __future__ import annotations

import inspect
import logging
import sys
import threading
import types
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import fields, is_dataclass
from enum import Enum
from types import CodeType, FrameType, FunctionType, TracebackType
from typing import Final, Literal, NamedTuple

from zyre.errors import InvalidConfig, InvalidPeer, UsageError, require_function
from zyre.events import Event
from zyre.identity import PeerId
from zyre.support.haste import handling
from zyre.valid_names import check_group

__all__ = [
    "HANDLED",
    "Handlers",
    "Registering",
    "Registrar",
    "await_handlers",
    "call_handlers",
    "matcher",
    "name_of",
    "require_kinds",
    "running",
]


_log = logging.getLogger("zyre")

#: The handlers that are running now, so that the watchdog can warn about a stuck one. The key is a thread id, or the
#: awaitable that an async handler has returned. The value is a new (handler, event) tuple for each call, so its
#: identity tells two calls apart.
running: Final[dict[object, tuple[Callable[..., object], Event]]] = {}


class _Result(Enum):
    HANDLED = "handled"


#: A handler returns this value to prevent later handlers from getting the event.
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
        if is_dataclass(kind) and (names := [one.name for one in fields(kind)]) and "group" not in names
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


def name_of(handler: Callable[..., object]) -> str:
    return f"{name}()" if (name := getattr(handler, "__qualname__", None)) else repr(handler)


def _is_filter(handler: Callable[..., object]) -> bool:
    """Whether a handler's code mentions HANDLED. If such a handler raises an exception, the later handlers are skipped,
    because it might have filtered out the event."""
    return "HANDLED" in getattr(getattr(handler, "__code__", None), "co_names", ())


def _note_failure(first: Exception | None, error: Exception, handler: Callable[..., object], event: Event) -> Exception:
    """Return the exception to raise in the code that reads the event. If several handlers fail, the first exception is
    raised, and the later ones are logged."""
    if isinstance(error, (StopIteration, StopAsyncIteration)):  # it would silently end the reader's loop
        cause, error = error, RuntimeError(f"{name_of(handler)} raised {type(error).__name__}")
        error.__cause__ = cause
    if first is None:
        return error
    _log.error("%s has failed for a %s event, too", name_of(handler), type(event).__name__, exc_info=error)
    return first


def _call(handler: Callable[..., object], event: Event) -> object:
    thread = threading.get_ident()
    running[thread] = handler, event
    try:
        return handler(event)
    finally:
        running.pop(thread, None)


def call_handlers(handlers: Iterable[Callable[..., object]], event: Event) -> None:
    """Call each function with the event, until one returns HANDLED. If one raises an exception, the others are still
    called, and then the exception is raised. Raises UsageError for a coroutine function, which cannot be awaited here.
    """
    failure: Exception | None = None
    thread = threading.get_ident()
    for handler in handlers:
        was_active, handling.is_active = handling.is_active, True
        running[thread] = handler, event  # ``_call`` is inlined here, to save a function call for each event
        try:
            result = handler(event)
        except Exception as error:
            failure = _note_failure(failure, error, handler, event)
            result = HANDLED if _is_filter(handler) else None
        finally:
            handling.is_active = was_active
            running.pop(thread, None)
        if result is HANDLED:
            break
        if isinstance(result, types.CoroutineType):
            result.close()
            raise UsageError(
                f"{handler!r} is a coroutine function, which recv_nowait, streams and zyre.Node cannot await: "
                "register a plain function, or read an AsyncNode by 'async for', recv() or run()"
            ) from failure
    if failure is not None:
        try:
            raise failure
        finally:
            failure = None  # break the cycle between traceback and frame, which would keep the node alive


async def await_handlers(
    handlers: list[Callable[..., object]],
    event: Event,
    on_cancel: Callable[[Event, list[Callable[..., object]]], object],
) -> None:
    """Like ``call_handlers``, but await the results of coroutine functions. If the task is cancelled during that,
    ``on_cancel`` gets the event and the functions that were not called yet."""
    failure: Exception | None = None
    for done, handler in enumerate(handlers, 1):
        try:
            result = _call(handler, event)
            if isinstance(result, Awaitable):
                awaited = result
                running[awaited] = handler, event
                try:
                    result = await awaited
                except Exception:
                    raise
                except BaseException:
                    if failure is not None:
                        _log.error("a function of node.on() has failed", exc_info=failure)
                    on_cancel(event, handlers[done:])
                    raise
                finally:
                    running.pop(awaited, None)
        except Exception as error:
            failure = _note_failure(failure, error, handler, event)
            result = HANDLED if _is_filter(handler) else None
        if result is HANDLED:
            break
    if failure is not None:
        try:
            raise failure
        finally:
            failure = None  # as in ``call_handlers``


class _Statement(NamedTuple):
    """A top-level statement that has registered a handler, for example in a notebook's cell."""

    module: object
    code: CodeType
    offset: int
    line: int
    peer: object
    """The argument ``peer`` of ``node.on``."""


def _statement_of(caller: FrameType, peer: object) -> _Statement | None:
    if caller.f_code.co_flags & inspect.CO_OPTIMIZED:
        return None
    module, peer = caller.f_globals.get("__name__"), getattr(peer, "uuid", peer)
    return _Statement(module, caller.f_code, caller.f_lasti, caller.f_lineno, peer)


def _global_name(handler: Callable[..., object]) -> str | None:
    """The name of a function that was defined outside of classes and functions, unless it is ``_`` or a lambda."""
    name = handler.__qualname__ if isinstance(handler, FunctionType) else ""
    return name if name.isidentifier() and name != "_" else None


class _Registration(NamedTuple):
    handler: Callable[..., object]
    kinds: tuple[type, ...]
    group: str | None
    is_about: Callable[[Event], bool] | None
    statement: _Statement | None

    def replaces(self, earlier: _Registration) -> bool:
        """Whether this registration comes from a notebook's cell that has run again, perhaps after an edit, and so
        should replace ``earlier``."""
        new, old = self.statement, earlier.statement
        # A script is compiled only once, so two registrations with the same code object come from one run, for example
        # from a loop. Both must stay.
        if new is None or old is None or new.code is old.code:
            return False
        if (self.kinds, self.group, new.peer, new.module) != (earlier.kinds, earlier.group, old.peer, old.module):
            return False
        if new.code == old.code:  # unchanged
            return new.offset == old.offset
        # IPython compiles each statement separately. Statements from one run of a cell have the same file name, but
        # different line numbers.
        is_same_run = new.code.co_filename == old.code.co_filename and new.line != old.line
        name = _global_name(self.handler)
        return not is_same_run and name is not None and name == _global_name(earlier.handler)


class Handlers:
    """The functions that a program has registered. They are called in the order of registration, and may register and
    remove functions while they run.
    """

    __slots__ = ("_guard", "_has_run", "_is_notified", "_on_event", "registered")

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._has_run = False
        self._on_event: Callable[[], object] | None = None
        self._is_notified = False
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
        statement: _Statement | None = None,
    ) -> Callable[[], None]:
        """Register a function, to be called after the present ones, or before them with ``first``. Returns a function
        that undoes it.
        """
        new = _Registration(handler, kinds, group, is_about, statement)
        with self._guard:
            entries = list(self.registered)
            replaced = next((at for at, entry in enumerate(entries) if new.replaces(entry)), None)
            if replaced is None:
                entries.insert(0 if first else len(entries), new)
            else:
                entries[replaced] = new
            self.registered = tuple(entries)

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

    def notify(self, on_event: Callable[[], object]) -> bool:
        """Call ``on_event`` once, when the program reads its next event. Returns whether it has read one since the last
        call of this method."""
        self._on_event, was_notified, self._is_notified = on_event, self._is_notified, False
        return was_notified

    def matching(self, event: Event) -> list[Callable[..., object]]:
        if not self._is_notified:
            self._is_notified = self._has_run = True
            if self._on_event is not None:
                self._on_event()
        found = []
        for handler, kinds, group, is_about, _ in self.registered:  # a plain loop is fastest, and runs for each event
            if (
                isinstance(event, kinds)
                and (group is None or getattr(event, "group", None) == group)
                and (is_about is None or is_about(event))
            ):
                found.append(handler)
        return found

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

    __slots__ = ("_add", "_handlers", "_in_block", "_on_added", "_peer", "_undo")

    def __init__(
        self, handlers: Handlers, on_added: Callable[[], None], kinds: tuple[type, ...], group: str | None, peer: object
    ) -> None:
        self._handlers = handlers
        self._on_added = on_added  # this bound method keeps the node alive
        self._peer = peer
        self._add = (kinds, group, None if peer is None else matcher(peer))
        self._in_block = False
        self._undo: list[Callable[[], None]] = []

    def __call__[Handler: Callable[..., object]](self, handler: Handler) -> Handler:
        require_function("node.on(...)", handler)
        statement = None if self._in_block else _statement_of(sys._getframe(1), self._peer)
        undo = self._handlers.add(handler, *self._add, first=self._in_block, statement=statement)
        self._on_added()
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

    def _watch_handlers(self) -> None:
        """From now on, warn if a registered function does not return."""

    def on(self, *kinds: type[Event], group: str | None = None, peer: object = None) -> Registrar:
        """Register a function for events of some classes, and optionally of one group or one peer (a name is enough).

            @node.on(Shout, group="CHAT")
            def show(event): print(event.name, event.content)

        The function is called when the program reads the event, in the reading thread and before the reader gets the
        event. Its exception is raised in the reader, after the other functions have had the event. If your program does
        not read events in another way, call ``node.run()``. To remove a function, call ``off``. A notebook's cell that
        runs again replaces its function.

        Functions are called in the order of registration. If one returns ``zyre.HANDLED``, the later functions are
        skipped, but the reader still gets the event. Functions that you register in a ``with`` block are called before
        all others, and are removed at the end of the block:

            with node.on(Whisper) as register:
                register(answer)
        """
        require_kinds("node.on", kinds)
        wanted_group = None if group is None else check_group(group)
        if wanted_group is not None:
            _require_group(kinds)
        return Registrar(self._handlers, self._watch_handlers, kinds, wanted_group, peer)

    def off(self, handler: Callable[..., object]) -> None:
        """Remove a function that was registered with ``on``."""
        self._handlers.remove(handler)
