"""The functions that one node offers. Each is a service that converts the arguments, and calls the user's function."""

from __future__ import annotations

import inspect
import logging
import operator
import sys
import threading
import traceback as tracebacks
from collections.abc import AsyncGenerator, Callable, Generator, Iterator
from contextlib import suppress
from functools import partial
from typing import Any, Final, Protocol

from zyre.errors import InvalidConfig, InvalidType, PayloadError, UsageError
from zyre.functions.arguments import Arguments
from zyre.functions.parameters import Parameters
from zyre.functions.wire import (
    DESCRIBE,
    HEADER,
    KIND,
    OBJECTS_HEADER,
    WRONG_ARGUMENTS,
    Description,
    check_function,
    decode_names,
)
from zyre.identity import PeerId
from zyre.requests.admission import CLOSED
from zyre.requests.nested_requests import current_call
from zyre.requests.values import Failure, Request, RunStep
from zyre.roster import Peer
from zyre.services.knocking import knocking_of
from zyre.services.runtime import Runtime
from zyre.support.plain_text import text_of
from zyre.support.system.definitions import Definition

__all__ = ["FOR_STRANGER", "Function", "Offered", "Offers"]

#: If a node stops within this many seconds after offering a function, and was never called, the program has probably
#: forgotten ``node.run()``, and gets a warning.
_EARLY_STOP_SECONDS: Final = 1.0
#: Seconds for which a stopping node refuses calls before it leaves the network. A caller can safely retry a refused
#: call at another provider. If the node left at once, a caller with a call in flight could not know whether that call
#: has run.
_DRAIN_DELAY: Final = 0.1
#: A stopping node drains its calls in this way only if a peer has called it within this many seconds.
_RECENT_CALL_SECONDS: Final = 1.0

#: The header of a call with which a node does the job of a peer that is not paired.
FOR_STRANGER: Final = "zyre-for-stranger"

_log = logging.getLogger("zyre")


class Offered(Protocol):
    """A function or an object of the program, as a service."""

    name: str
    definition: Definition
    is_async: bool
    is_object: bool
    at_once: int | None

    def serve(self, request: Request) -> tuple[bytes, ...] | None: ...
    async def serve_in_task(self, request: Request) -> tuple[bytes, ...] | None: ...
    def describe(self, *, hides_texts: bool) -> list[Description]: ...


class Function:
    """Implements ``Offered`` for a function. ``in_lockstep`` is for generators; see ``requests.outgoing_streams``."""

    is_object = False

    def __init__(
        self,
        offers: Offers,
        function: Callable[..., Any],
        name: str,
        *,
        sends_traceback: bool,
        in_lockstep: bool = False,
    ) -> None:
        self.function, self.name = function, name
        self.at_once: int | None = None
        self.definition = Definition(function)
        self.parameters = Parameters(function, name)
        # A synchronous decorator around an ``async def`` may either return the coroutine or run it. An AsyncNode
        # assumes the first, and looks at the wrapped function. A Node assumes the second.
        inner = inspect.unwrap(function) if offers.runtime.is_async else function
        self.is_async = _is_async(function) or _is_async(inner)
        self._offers = offers
        self._sends_traceback = sends_traceback
        self._in_lockstep = in_lockstep

    def serve(
        self, request: Request, split: Arguments | None = None, run_step: RunStep = operator.call
    ) -> tuple[bytes, ...] | None:
        args, kwargs = self._arguments(request, split)
        try:
            result = run_step(partial(self.function, *args, **kwargs))
            if isinstance(result, Iterator):
                from zyre.requests.outgoing_streams import send_items

                send_items(_as_generator(result), self.parameters.encode_item, self._in_lockstep, run_step)
                return None
            return self.parameters.encode_result(result)
        except Exception as error:
            self._explain(request, error)
            raise

    async def serve_in_task(self, request: Request, split: Arguments | None = None) -> tuple[bytes, ...] | None:
        args, kwargs = self._arguments(request, split)
        try:
            result = self.function(*args, **kwargs)
            if inspect.isawaitable(result):
                result = await result
            if isinstance(result, (AsyncGenerator, Iterator)):
                from zyre.requests.outgoing_streams import send_items_in_task

                items = result if isinstance(result, AsyncGenerator) else _as_generator(result)
                await send_items_in_task(items, self.parameters.encode_item, self._in_lockstep)
                return None
            return self.parameters.encode_result(result)
        except Exception as error:
            self._explain(request, error)
            raise

    def _arguments(self, request: Request, split: Arguments | None) -> tuple[list[Any], dict[str, Any]]:
        """Return the converted arguments of a call. If they are invalid, raise Failure, which is sent to the caller but
        not logged here, because the mistake is the caller's."""
        self._offers.on_call(request)
        try:
            return self.parameters.decode_call(request.content, split)
        except InvalidType:  # the function's annotations are wrong, which is not the caller's mistake
            raise
        except (TypeError, PayloadError) as error:
            raise Failure(WRONG_ARGUMENTS, self.parameters.refusal(error)) from None

    def _explain(self, request: Request, error: Exception) -> None:
        """Raise a Failure if the caller gets more than the class and text of ``error``: its details, because it expects
        this exception, or its traceback. An expected exception is not logged."""
        if isinstance(error, Failure):
            return
        details, lines = b"", []
        if len(request.content) == 2 and (expected := decode_names(request.content[1]).raises):
            from zyre.functions.own_exceptions import details_of
            from zyre.support.system.libraries import is_library

            module = getattr(self.function, "__module__", None) or ""
            # A library's exception may hold what the program never meant to show, such as the output of a command.
            is_private = is_library(type(error).__module__, module) and not self._offers.is_from_paired(request)
            details = details_of(error, expected, room=0) if is_private else details_of(error, expected)
        if self._sends_traceback and not details:
            with suppress(Exception):  # ``logging`` raises ValueError if the function has closed standard error
                _log.error("service %r raised an exception, called by %s", self.name, request.name, exc_info=error)
        if self._sends_traceback:
            frames = error.__traceback__ and error.__traceback__.tb_next  # without the frame of this class
            lines = tracebacks.format_exception(type(error), error, frames)
        if details or lines:
            raise Failure(type(error).__name__, text_of(error), "".join(lines), details) from error

    def describe(self, *, hides_texts: bool) -> list[Description]:
        function = self.function.func if isinstance(self.function, partial) else self.function
        doc = "" if hides_texts else inspect.getdoc(function) or ""
        is_stream = _is_generator(inspect.unwrap(function))
        return [Description(self.name, str(self.parameters), doc, is_stream, self.parameters.describe())]


def _as_generator(items: Iterator[object]) -> Generator[object]:
    """A function may also return an iterator that is no generator, such as that of ``map``."""
    return items if isinstance(items, Generator) else (item for item in items)


def _is_async(function: Callable[..., object]) -> bool:
    forms = (function, type(function).__call__)
    return any(inspect.iscoroutinefunction(form) or inspect.isasyncgenfunction(form) for form in forms)


def _is_generator(function: Callable[..., object]) -> bool:
    forms = (function, type(function).__call__)
    return any(inspect.isgeneratorfunction(form) or inspect.isasyncgenfunction(form) for form in forms)


class Offers:
    """The functions and objects of one node."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime = runtime
        self._host = runtime.host
        self._mutex = threading.RLock()
        self._functions: dict[str, Offered] = {}
        self._offered_at = 0.0
        self._was_called = False
        self._last_call_of_peer = float("-inf")
        runtime.calls.offer(DESCRIBE, self._describe, codec="json", replace=True, checks_callers=True)
        for header in (HEADER, OBJECTS_HEADER):
            self._host.restrict_header(header, KIND, None)
        knocking_of(runtime).hides[KIND] = self._hides_functions
        runtime.last_messages.add(self._before_stop)
        runtime.services[Offers] = self  # for the workers of jobs

    def new_function(self, function: Callable[..., Any], name: str, *, sends_traceback: bool) -> Function:
        """Check a function for ``add``. Raises InvalidName, InvalidType."""
        new = Function(self, function, check_function(name), sends_traceback=sends_traceback)
        if inspect.isfunction(function) and next(iter(new.parameters.signature.parameters), "") == "self":
            raise InvalidType(
                f"{name!r} is a method, and needs its object: create the object, and then call "
                f"node.function(the_object.{function.__name__})"
            )
        new.parameters.check_parameters()
        return new

    def add(
        self, new: Offered, announce: Callable[[str, str], None], *, at_once: int | None, replace: bool, is_open: bool
    ) -> None:
        """Offer a function or object. ``announce`` sets a header of the node. ``Node.function`` explains the rest."""
        name = new.name
        if new.is_async and not self.runtime.is_async:
            raise UsageError(f"{name!r} is defined with 'async def': use zyre.AsyncNode to run it")
        with self._mutex:
            if not replace:
                self._require_free(new)
            serve = new.serve_in_task if new.is_async else new.serve
            kind = KIND if is_open else CLOSED
            self.runtime.calls.offer(name, serve, at_once=at_once, in_loop=new.is_async, replace=True, open_as=kind)
            self._functions[name], new.at_once = new, at_once
            self._offered_at = self._host.now()
            objects = " ".join(key for key, one in self._functions.items() if one.is_object)
            if objects != self._host.machine.headers.get(OBJECTS_HEADER, ""):
                announce(OBJECTS_HEADER, objects)  # first, so that no peer takes the object for a function
            announce(HEADER, " ".join(self._functions))

    def _require_free(self, new: Offered) -> None:
        """Raise InvalidConfig if the name is in use, unless the same definition runs again, as in a notebook."""
        if not self.runtime.calls.offers(new.name):
            return
        earlier = self._functions.get(new.name)
        if earlier is None or not new.definition.repeats(earlier.definition):
            raise InvalidConfig(
                f"this node already offers {new.name!r}, which is {earlier.definition if earlier else 'a service'}; "
                f"give {new.definition} another name with name=, or add replace=True"
            )
        if not new.definition.is_distinct:
            _log.warning(
                "function %r was defined again: %s replaces %s. If that is intended, add replace=True",
                new.name,
                new.definition,
                earlier.definition,
            )

    def name_of(self, function: object) -> str | None:
        """The name under which this node offers a function; None if it does not."""
        functions = (known for known in list(self._functions.values()) if isinstance(known, Function))
        return next((known.name for known in functions if known.function == function), None)

    def capacity_of(self, name: str) -> int | None:
        """The ``at_once`` of a function, or 0 if it has none. None if this node does not offer the function."""
        known = self._functions.get(name)
        return None if known is None or known.is_object else int(min(known.at_once or 0, sys.maxsize))

    def is_async(self, name: str) -> bool:
        return self._functions[name].is_async

    def on_call(self, request: Request) -> None:
        self._was_called = True
        if request.peer != self._host.machine.identity:
            self._last_call_of_peer = self._host.now()

    def is_paired(self, peer: PeerId) -> bool:
        """Whether a peer is this node, or is admitted to all of it."""
        machine, caller = self._host.machine, self.runtime.calls.find_caller(peer)
        return peer == machine.identity or (caller is not None and machine.trust.admits(caller))

    def is_from_paired(self, request: Request) -> bool:
        """Like ``is_paired``, for the origin of the request that this thread or task serves."""
        current = current_call.get()
        return self.is_paired(request.peer) and not (current is not None and FOR_STRANGER in current[1].trace)

    def _hides_functions(self, caller: Peer) -> bool:
        return not all(self.runtime.calls.serves(caller, name) for name in list(self._functions))

    def _describe(self, request: Request) -> dict[str, object]:
        """List the functions and services that the caller may call."""
        calls, caller = self.runtime.calls, self._host.roster.get(request.peer)
        is_own, hides_texts = request.peer == calls.identity, self.runtime.hides_texts
        names = [name for name in calls.service_names() if is_own or (caller and calls.serves(caller, name))]
        functions = {name: one for name, one in dict(self._functions).items() if name in names}
        services = [name for name in names if name not in functions]
        return {
            "functions": [
                part._asdict() for one in functions.values() for part in one.describe(hides_texts=hides_texts)
            ],
            "services": [name for name in services if not name.startswith("zyre.")],
        }

    def _before_stop(self, timeout: float) -> None:
        """Called after ``Calls.refuse_all``, so the node already refuses new calls."""
        now = self._host.now()
        if now < self._last_call_of_peer + _RECENT_CALL_SECONDS:
            self._host.remove_header(HEADER)
            self._host.attend()
            self._host.new_parker().park(min(timeout, _DRAIN_DELAY))
        elif (
            not self._was_called
            and now < self._offered_at + _EARLY_STOP_SECONDS
            and self.runtime.last_messages.reason is None
        ):
            _log.warning(
                "%r stops right after it has offered %s, so no peer can call it. To keep answering calls, end the "
                "program with %s, inside the node's 'with' block",
                self._host.machine.name,
                ", ".join(map(repr, self._functions)),
                "'await node.run()'" if self.runtime.is_async else "node.run()",
            )
