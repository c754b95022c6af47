"""The class with which programs put calls of a function into a queue."""

from __future__ import annotations

import inspect
import typing
from collections import abc
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import timedelta
from typing import Any, Final, TypedDict

from zyre.conversion import check_annotation, from_frames
from zyre.core.host import is_name
from zyre.errors import InvalidConfig, InvalidType, PayloadError, UsageError
from zyre.functions.offering import Offers
from zyre.functions.own_exceptions import ExceptionClasses, Expected
from zyre.functions.parameters import Parameters
from zyre.functions.wire import check_function
from zyre.identity import PeerId
from zyre.jobs.call_ticket import CallTicket
from zyre.jobs.contents import pack_values
from zyre.jobs.expected_failures import ExpectingHolder
from zyre.jobs.function_groups import group_of
from zyre.jobs.holders import HeldJob, Holder, OwnQueue
from zyre.jobs.kept_queue import KeptQueue
from zyre.jobs.mapping import MappedResults
from zyre.jobs.schedule import Options
from zyre.jobs.service import JobsService
from zyre.jobs.values import Result, require_priority_and_tries
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.deadline import require_seconds
from zyre.support.hints import Hinting
from zyre.valid_names import check_group, check_text
from zyre.waiting.parkers import run
from zyre.waiting.waits import checkpoint

__all__ = ["FunctionJobs", "JobOptions"]

#: Largest size in bytes of ``id``. ``map`` appends the index of each item, and a message has room for 255 bytes.
_MAX_ID_BYTES: Final = 230
#: The limits of ``every`` in seconds. The upper one, about 100 years, also applies to ``delay``.
_MIN_PERIOD: Final = 0.001
_MAX_SECONDS: Final = 3e9
_STREAMS: Final = (abc.Iterator, abc.Generator, abc.AsyncIterator, abc.AsyncIterable, abc.AsyncGenerator)


class JobOptions(TypedDict, total=False):
    """The options of ``node.jobs`` for a function."""

    priority: int
    tries: int
    id: str | None
    delay: float | timedelta
    every: float | timedelta | None
    peer: object
    timeout: float | None
    name: str | None
    raises: ExceptionClasses


class FunctionJobs[**P, R](Hinting):
    """The queue of a function, with the options of its jobs: see ``node.jobs``."""

    _hint_place = "function jobs"

    def __init__(
        self,
        node: ServiceNode,
        function: Callable[P, R],
        *,
        priority: int = 0,
        tries: int = 3,
        id: str | None = None,
        delay: float | timedelta = 0.0,
        every: float | timedelta | None = None,
        peer: object = None,
        timeout: float | None = None,
        name: str | None = None,
        raises: ExceptionClasses = (),
    ) -> None:
        self._host = runtime_of(node).host
        self._kept_node = self._host.owner()
        self._name = check_function(_name_of(node, function) if name is None else name)
        expected = Expected(raises)
        self._parameters = Parameters(function, self._name, expected.names)
        self._parameters.check_stub()
        _require_one_result(function, self._parameters, self._name)
        require_priority_and_tries(priority, tries)
        self._priority, self._tries = priority, tries
        self._options = Options(
            "" if id is None else check_text("id", id, most=_MAX_ID_BYTES),
            max(0.0, _seconds("delay", delay, -_MAX_SECONDS)),  # a time that has just passed means now
            0.0 if every is None else _seconds("every", every, _MIN_PERIOD),
        )
        self._holder = _holder_of(node, check_group(group_of(self._name)), peer, timeout)
        if expected.names:
            self._holder = ExpectingHolder(self._holder, expected, self._name)

    def put(self, /, *args: P.args, **kwargs: P.kwargs) -> CallTicket[R]:
        """Add a job that calls the function with these arguments, and return its ticket. If the node that keeps the
        queue has a store, the job is in it when this call returns.

        Raises:
            InvalidArguments, InvalidPayload: if the arguments do not fit the function.
            InvalidConfig: if ``id`` belongs to a job with other arguments.
            RequestTimeout: if ``peer`` does not reply.
            StoreError, WouldBlock: if the disk or the memory is full.
        """
        return CallTicket(run(self._put(self._encode(args, kwargs), self._options, in_task=False)), self._read)

    async def put_async(self, /, *args: P.args, **kwargs: P.kwargs) -> CallTicket[R]:
        """Like ``put``, for a task of asyncio or trio."""
        content = self._encode(args, kwargs)
        await checkpoint()
        return CallTicket(await self._put(content, self._options, in_task=True), self._read)

    def ticket(self, id: str) -> CallTicket[R]:
        """Return the ticket of an earlier job, given ``ticket.id`` or the option ``id``. If there is no such job, the
        ticket's ``info`` is None, and waiting for its result raises JobFailed. Raises InvalidName."""
        return CallTicket(self._holder.find(check_text("id", id)), self._read)

    def map(self, *iterables: Iterable[Any]) -> MappedResults[R]:
        """Put a job for each item, and return an iterator over the results, in the order of the items. Read it with
        ``for`` or ``async for``. As with the built-in ``map``, each iterable gives one argument. They must have the
        same length.

        Items are read only a little ahead of the results, so they may be endless. If a job fails, the iterator raises
        JobFailed and ends. With ``id``, a restarted program gets the stored results, and the failed jobs run again.
        """
        if not iterables or self._options.every:
            raise UsageError("jobs.map takes one iterable for each argument, and no every=")
        contents = (self._encode(args, {}) for args in zip(*iterables, strict=True))
        return MappedResults(self._host, contents, self._put_item, self._read, are_kept=bool(self._options.key))

    async def _put_item(self, content: bytes, index: int, in_task: bool) -> HeldJob:
        key = self._options.key
        return await self._put(content, self._options._replace(key=key and f"{key}/{index}"), in_task=in_task)

    async def _put(self, content: bytes, options: Options, *, in_task: bool) -> HeldJob:
        return await self._holder.put(content, self._priority, self._tries, options, in_task)

    def _encode(self, args: tuple[object, ...], kwargs: dict[str, object]) -> bytes:
        if self._options.key or self._options.every:
            with suppress(TypeError):  # ``encode_call`` gives the better error
                args, kwargs = _without_defaults(self._parameters.signature.bind(*args, **kwargs))
        return pack_values(self._parameters.encode_call(args, kwargs), "job")

    def _read(self, result: Result) -> R:
        try:
            value: R = from_frames(result.content, self._parameters.result_type, "result")
        except PayloadError as error:
            error.add_note(f"It has come from {result.name!r}.")
            raise
        return value

    def __repr__(self) -> str:
        return f"<Jobs of the function {self._name!r}>"


def _without_defaults(call: inspect.BoundArguments) -> tuple[tuple[object, ...], dict[str, object]]:
    """Leave out the arguments that only repeat a default, so that an id finds its job with or without them."""
    parameters = call.signature.parameters
    if all(one.kind not in (one.POSITIONAL_ONLY, one.VAR_POSITIONAL) for one in parameters.values()):
        for name, value in list(call.arguments.items()):
            default = parameters[name].default
            if value is default or (type(value) is type(default) in (int, float, str) and value == default):
                del call.arguments[name]
    return call.args, call.kwargs


def _name_of(node: ServiceNode, function: Callable[..., object]) -> str:
    offers: Offers | None = runtime_of(node).services.get(Offers)
    name = (offers and offers.name_of(function)) or str(getattr(function, "__name__", "<lambda>"))
    if name == "<lambda>":
        raise InvalidType(f"{function!r} has no name: add name=")
    return name


def _require_one_result(function: Callable[..., object], parameters: Parameters, name: str) -> None:
    """Raise InvalidType if a job could not return the function's result."""
    annotation = parameters.result_type
    is_generator = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
    if is_generator or (typing.get_origin(annotation) or annotation) in _STREAMS:
        raise InvalidType(f"{name!r} is a generator, but a job has one result: return a list, or use node.remote")
    check_annotation(annotation, f"the result of {name!r}")


def _seconds(name: str, span: float | timedelta, least: float) -> float:
    seconds = span.total_seconds() if isinstance(span, timedelta) else span
    if not (isinstance(seconds, (int, float)) and least <= seconds <= _MAX_SECONDS):
        raise InvalidConfig(f"{name} is {seconds!r}; it must be a number of seconds from {least:g} to {_MAX_SECONDS:g}")
    return float(seconds)


def _holder_of(node: ServiceNode, group: str, peer: object, timeout: float | None) -> Holder:
    if timeout is None:
        timeout = runtime_of(node).config.timing.request
    elif peer is None:
        raise UsageError("timeout= limits the wait for peer=. To limit the wait for a job, use ticket.result(timeout=)")
    require_seconds(timeout)
    keeper = peer if peer is None or is_name(peer) else PeerId.parse(peer)
    service = service_of(node, "jobs", JobsService)
    if keeper is None or keeper in (node.name, node.uuid):
        return OwnQueue(service.open(group))
    return KeptQueue(service, group, keeper, timeout)
