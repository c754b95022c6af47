"""An object that a node offers. It passes each call to the function of one member."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from zyre.errors import InvalidType, PayloadError
from zyre.functions.arguments import Arguments, Slot, decode_argument, split_arguments
from zyre.functions.offering import Function, Offers
from zyre.functions.wire import WRONG_ARGUMENTS, Description, check_function
from zyre.objects.members import members_of, why_no_member
from zyre.objects.own_thread import OwnThread
from zyre.requests.values import Failure, Request
from zyre.support.system.definitions import Definition

__all__ = ["OfferedObject"]


class OfferedObject:
    """Implements ``Offered``. Raises InvalidName and InvalidType."""

    is_object = True

    def __init__(self, offers: Offers, instance: object, name: str, *, sends_traceback: bool) -> None:
        self.name, self.definition = check_function(name), Definition(type(instance))
        self.at_once: int | None = None
        self._offers, self._sends_traceback = offers, sends_traceback
        self._kind, self._members = type(instance), members_of(type(instance), instance)
        self._calls = {key: self._function(key, one.call) for key, one in self._members.items()}
        self._setters = {key: self._function(key, one.assign) for key, one in self._members.items() if one.assign}
        # If one method needs the event loop, all run in it, because they share the object's state.
        self.is_async = any(isinstance(one, Function) and one.is_async for one in self._calls.values())
        # An object that replaces another one takes over its thread.
        runtime, key = offers.runtime, (OwnThread, name)
        self._thread: OwnThread = runtime.services.get(key) or runtime.services.setdefault(
            key, OwnThread(runtime.calls)
        )

    def _function(self, member: str, function: Callable[..., Any]) -> Function | str:
        """Return the function for a member, or the reason why peers cannot call it. A class often has methods that only
        its own program uses, for example with a callback as an argument, and these must not keep the others out."""
        try:
            new = Function(
                self._offers, function, f"{self.name}.{member}", sends_traceback=self._sends_traceback, in_lockstep=True
            )
            new.parameters.check_parameters()
        except InvalidType as error:
            return str(error)
        return new

    def serve(self, request: Request) -> tuple[bytes, ...] | None:
        function, arguments = self._find(request)
        if self.at_once != 1:
            return function.serve(request, arguments)
        return function.serve(request, arguments, self._thread.for_call())

    async def serve_in_task(self, request: Request) -> tuple[bytes, ...] | None:
        function, arguments = self._find(request)
        return await function.serve_in_task(request, arguments)

    def _find(self, request: Request) -> tuple[Function, Arguments]:
        """Return the function that a call names, and its arguments. Raises Failure."""
        try:
            args, kwargs = split_arguments(request.content[0]) if request.content else ([], {})
            name = decode_argument(args[0], Slot("the first argument", str)) if args else None
        except (TypeError, PayloadError) as error:
            raise Failure(WRONG_ARGUMENTS, f"{error}; {self._usage()}") from None
        if name is None:
            raise Failure(WRONG_ARGUMENTS, self._usage())
        if name not in self._members:
            raise Failure(WRONG_ARGUMENTS, why_no_member(self._kind, name[:100], self._members))
        function = self._calls[name]
        if self._members[name].is_property and (len(args) > 1 or kwargs):
            function = self._setters.get(name, f"the property {name!r} is read-only")
        if isinstance(function, str):
            raise Failure(WRONG_ARGUMENTS, function)
        return function, (args[1:], kwargs)

    def _usage(self) -> str:
        return f"it is an object, so the first argument must name one of its members: {', '.join(self._members)}"

    def describe(self, *, hides_texts: bool) -> list[Description]:
        """A description for each member. That of a property has the parameter of its setter."""
        described = []
        for name, function in self._calls.items():
            if isinstance(function, Function):
                (one,) = function.describe(hides_texts=hides_texts)
                if self._members[name].is_property:
                    setter = self._setters.get(name)
                    parameters = setter.parameters.describe() if isinstance(setter, Function) else []
                    signature = one.signature.replace("() -> ", ": ", 1).removeprefix("()")
                    one = one._replace(signature=signature + " (writable)" * bool(parameters), parameters=parameters)
                described.append(one._replace(name=f"{self.name} {name}"))
        return described
