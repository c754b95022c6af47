"""Sends the calls of a function, and returns their results. Threads and tasks use the same coroutines; see
``zyre.waiting.parkers``."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.conversion import WrongValue, from_frames, to_frames
from zyre.core.host import Lifecycle, is_name, require_own_process, why_not
from zyre.core.messaging.outcome import Outcome
from zyre.errors import (
    CallError,
    InvalidArguments,
    NoSuchService,
    NotPaired,
    PayloadError,
    PeerGone,
    RequestTimeout,
    ServiceBusy,
    ServiceError,
)
from zyre.functions.directory import is_node
from zyre.functions.parameters import Parameters
from zyre.functions.providers import Providers, Wanted
from zyre.functions.results import Errors, IncompleteResults, Results, UnseenErrors
from zyre.functions.wire import WRONG_ARGUMENTS, StubNames, encode_names, pack_arguments
from zyre.identity import GuestId, NamedPeer, PeerId
from zyre.requests.dispatcher import Calls, next_backoff
from zyre.requests.outgoing_requests import BaseAnswers
from zyre.requests.time_limit import TimeLimit
from zyre.requests.values import Reply, StreamReply
from zyre.roster import Peer
from zyre.services.meeting.first_messages import FirstMessages
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.hints import hint_for
from zyre.support.plain_text import safe_join
from zyre.waiting.parkers import NewParker, in_thread, run

if TYPE_CHECKING:
    from zyre.functions.own_exceptions import Expected

__all__ = ["Remote"]


#: Maximum number of retries for a call that may already have run. The limit matters if the call itself crashes each
#: provider that runs it.
_MAX_RETRIES: Final = 3
_UNKNOWN_KEYWORD: Final = re.compile(r"there is no parameter '(\w+)'")


class Remote:
    """A function of the network, with the options of its calls; see ``Node.remote``. This class is for threads."""

    def __init__(
        self,
        node: ServiceNode,
        wanted: Wanted,
        parameters: Parameters | None = None,
        timeout: float | None = None,
        retry: bool = False,
        to_all: bool = False,
        expected: Expected | None = None,
    ) -> None:
        self._node, self._wanted, self._parameters = node, wanted, parameters
        self._runtime = runtime_of(node)
        self._timeout = self._runtime.config.timing.request if timeout is None else timeout
        self._retry, self._to_all, self._expected = retry, to_all, expected
        self._finish: Callable[[Any], Any] | None = None
        """Converts each result."""

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        content = self._encode(args, kwargs)
        providers = self._providers()
        host = self._runtime.host
        deadline = host.now() + self._timeout
        if providers.is_early and (first := self._first_messages(providers)) is not None:
            with first.turn(*self._receivers(), self._time_limit(providers)):
                pass
        return run(self._call(providers, content, deadline, in_thread(host)))

    if not TYPE_CHECKING:  # a type checker that sees this method accepts every attribute, also misspelt ones

        def __getattr__(self, name):
            if name.startswith("_") or self._parameters is not None:
                return object.__getattribute__(self, name)
            wanted = self._wanted.name
            raise AttributeError(
                f"a remote function has no attribute {name!r}. If {wanted!r} is an object, pass its class, as in "
                f"node.remote(CLASS, name={wanted!r}), or write node.call({wanted!r}, {name!r}, ...)"
            )

    def __repr__(self) -> str:
        return f"<{type(self).__name__} function {self._wanted.name!r}>"

    def _encode(self, args: tuple[object, ...], kwargs: dict[str, object]) -> tuple[bytes, ...]:
        if self._parameters is None:
            content = to_frames(pack_arguments(args, kwargs), "arguments")
            if self._expected is None:
                return content
            return *content, encode_names(StubNames([], [], tuple(self._expected.names)))
        _ = self._parameters.result_type  # if the annotation is undefined, raise before the function has run
        try:
            return self._parameters.encode_call(args, kwargs)
        except InvalidArguments as error:
            raise _specific(error) from None

    def _providers(self) -> Providers:
        """Raises NodeNotStarted, NodeStopped and ForkedNodeError."""
        host = self._runtime.host
        if host.lifecycle is not Lifecycle.RUNNING:
            raise why_not(require_own_process(host, "call").lifecycle, "call")
        providers: Providers = self._runtime.services.get(Providers) or service_of(self._node, Providers, Providers)
        return providers

    def _first_messages(self, providers: Providers) -> FirstMessages | None:
        """If the node is new, return the object with which the call waits until the present peers are discovered.
        Returns None if the call need not wait."""
        last_messages, wanted = self._runtime.last_messages, self._wanted
        first = last_messages.first_messages()
        providers.is_early = first is not None
        if first is None or self._to_all:
            return first
        if any(one.uuid == self._node.uuid for one in providers.present(wanted)):
            return None  # the node can run the function itself
        # Any paired provider will do for a function, so the call needs no other peer. ``_call_one`` waits for one.
        is_choosy = wanted.peer is not None or wanted.group is not None or wanted.is_open or wanted.is_object
        return first if is_choosy or last_messages.has_queued else None

    def _receivers(self) -> tuple[str, str]:
        """Return the group and the peer name that a new node must discover before it sends the call. Each may be
        empty."""
        return self._wanted.group or "", self._wanted.peer if is_name(self._wanted.peer) else ""

    def _time_limit(self, providers: Providers) -> TimeLimit:
        # A call to one provider has its own wait for it, which also finds out why there is none.
        return TimeLimit(
            self._runtime.host,
            self._wanted.name,
            "a provider",
            self._timeout,
            lambda: not self._to_all or providers.present(self._wanted),
        )

    async def _call(
        self, providers: Providers, content: tuple[bytes, ...], deadline: float, new_parker: NewParker
    ) -> Any:
        if self._to_all:
            return await self._call_all(providers, content, deadline, new_parker)
        try:
            reply = await self._call_one(providers, content, deadline, new_parker)
        except CallError as error:
            # Drop the traceback: the stack frames of this package would only distract from the caller's own line.
            raise _specific(error, self._expected).with_traceback(None) from None
        if type(reply) is StreamReply:
            reply.stream.convert_error = partial(_specific, expected=self._expected)
            if self._parameters is not None and not self._parameters.may_stream:
                self._items(reply, tuple).close()
                problem = WrongValue(
                    "result", "is a generator, but the stub returns one value: annotate it as Iterator"
                )
                raise _from_peer(problem, reply.peer, reply.name)
            annotation = Any if self._parameters is None else self._parameters.item_type
            return self._items(reply, partial(_decode, reply.peer, reply.name, annotation, "item"))
        return self._result(reply)

    def _result(self, reply: Reply) -> Any:
        annotation = Any if self._parameters is None else self._parameters.result_type
        result = _decode(reply.peer, reply.name, annotation, "result", reply.content or (b"null",))
        return result if self._finish is None else self._finish(result)

    def _items(self, reply: StreamReply, decode: Callable[[tuple[bytes, ...]], Any]) -> Any:
        from zyre.requests.stream_items import Items

        return Items(reply, decode)

    async def _call_one(
        self, providers: Providers, content: tuple[bytes, ...], deadline: float, new_parker: NewParker
    ) -> Reply:
        """Call one provider after the other, until one of them answers."""
        calls, wanted, balancer = self._runtime.calls, self._wanted, providers.balancer
        now = calls.host.now
        pause, retries = 0.0, _MAX_RETRIES if self._retry else 0
        tried: list[PeerId] = []
        while True:
            present = providers.present(wanted)
            is_object = False
            if len(present) != 1 or wanted.is_object or providers.is_object(present[0], wanted.name):
                present = await providers.choices(wanted, deadline, new_parker)
                is_object = wanted.is_object or providers.is_object(present[0], wanted.name)
            providers.called.add(wanted.name)
            peer = balancer.choose(wanted, present, tried)
            # Pages and devices take the arguments as they are, and have no use for the names of a stub.
            frames = content if wanted.peer is None or is_node(present[0], calls.host) else content[:1]
            if is_object:
                await calls.streams.wait_for_closing(peer, wanted.name, deadline, new_parker)
            try:
                reply = await balancer.ask(peer, wanted.name, frames, deadline - now(), new_parker, accepts_stream=True)
                if is_object and type(reply) is StreamReply:
                    reply.stream.run_in_lockstep(self._timeout)
                return reply
            except (ServiceBusy, NoSuchService) as error:  # the function has not run
                is_final = isinstance(error, NoSuchService) and wanted.peer is not None
                is_final |= isinstance(error, NotPaired) and len(present) == 1
                if is_final or now() + next_backoff(pause or calls.first_backoff()) >= deadline:
                    raise
            except (PeerGone, RequestTimeout) as error:
                has_other = any(one.uuid != peer and one.uuid not in tried for one in providers.present(wanted))
                if not retries or not (has_other or isinstance(error, PeerGone)):
                    raise self._explained(error, peer) from None
                deadline, retries = now() + self._timeout, retries - 1
            tried.append(peer)
            if all(one.uuid in tried for one in present):
                tried.clear()
                pause = next_backoff(pause) if pause else calls.first_backoff()
                await new_parker().park(pause)

    def _explained(self, error: PeerGone | RequestTimeout, peer: PeerId) -> CallError:
        """Add the remedy to the error of a call that may have run."""
        name, is_object = self._wanted.name, self._wanted.is_object
        wanted = f"CLASS, name={name!r}" if is_object else repr(name)
        if isinstance(error, RequestTimeout):
            title = self._parameters.name if is_object and self._parameters else name
            error = RequestTimeout(title, error.peer, self._timeout)
            error._remedy = f"if the function needs more time, call it through node.remote({wanted}, timeout=60)"
            if isinstance(peer, GuestId) and self._has_moved(peer):
                error._remedy = (
                    "it moved to another host during the call, so the request or the reply may be lost. Call again if "
                    "the function may run twice"
                )
        elif not self._retry:
            error.add_note(f"The function may have run. If it may run twice, use node.remote({wanted}, retry=True).")
        return error

    def _has_moved(self, guest: GuestId) -> bool:
        """Whether a guest is now connected to another node than ``guest.via``."""
        present = self._runtime.host.roster.get(guest)
        return present is not None and present.via != guest.via

    async def _call_all(
        self, providers: Providers, content: tuple[bytes, ...], deadline: float, new_parker: NewParker
    ) -> Results[Any]:
        calls, name = self._runtime.calls, self._wanted.name
        present = await providers.wait(self._wanted, deadline, new_parker)
        answers = _AllAnswers(calls, present, name, content, deadline - calls.host.now())
        await answers.wait(new_parker)
        replies = {reply.peer: reply for reply in answers.replies}
        errors = {error.peer: error for error in answers.errors}
        namesakes = Counter(one.name for one in present)
        results: dict[str, Any] = {}
        failures: Errors = {}
        for one in sorted(present, key=lambda one: (one.name, one.uuid)):
            peer = NamedPeer(one.uuid, one.name)
            key = one.name if namesakes[one.name] == 1 else str(peer)
            try:
                if peer in replies:
                    results[key] = self._result(replies[peer])
                else:
                    failure = errors.get(peer) or RequestTimeout(name, peer, self._timeout)
                    failures[key] = _specific(failure, self._expected)
            except PayloadError as error:
                failures[key] = error
        if not results:
            raise next(iter(failures.values()))
        if failures:
            return IncompleteResults(results, failures, service_of(self._node, UnseenErrors, UnseenErrors))
        return Results(results)


class _AllAnswers(BaseAnswers):
    """The replies of several providers to one call."""

    def __init__(
        self, calls: Calls, providers: Sequence[Peer], name: str, content: tuple[bytes, ...], timeout: float
    ) -> None:
        self._providers = providers
        super().__init__(calls, "", name, content, None, timeout)

    def _send(self, timeout: float, content: tuple[bytes, ...]) -> None:
        self._inquiry.expect((one.uuid, one.name) for one in self._providers)
        for one in self._providers:
            outcome = self._calls.ask_peer(self._inquiry, one.uuid, timeout, content)
            if outcome is Outcome.ABSENT:
                self._inquiry.on_gone(one.uuid)
            elif outcome is not Outcome.SENT:
                self._inquiry.refuse(one.uuid, "reads too slowly: its queue is full")

    async def wait(self, new_parker: NewParker) -> None:
        """Wait until all providers have answered or failed, or the time is over."""
        await self._all(new_parker)


def _specific(error: CallError, expected: Expected | None = None) -> CallError:
    """Turn the error for refused arguments into InvalidArguments, and an ``expected`` one into the program's own class.
    Let Python print a provider's traceback."""
    if isinstance(error, ServiceError) and error.kind == WRONG_ARGUMENTS:
        unknown = _UNKNOWN_KEYWORD.match(error.text)
        hint = hint_for("call", unknown[1]) if unknown else ""
        return InvalidArguments(error.service, error.peer, error.kind, error.text + hint)
    if isinstance(error, ServiceError) and error.traceback:
        error.add_note(safe_join([f"At {error.peer}:", *error.traceback.splitlines()]))
    if isinstance(error, ServiceError) and expected is not None and error._details:
        return expected.rebuild(error)
    return error


def _decode(peer: PeerId, peer_name: str, annotation: Any, what: str, frames: tuple[bytes, ...]) -> Any:
    try:
        return from_frames(frames, annotation, what)
    except PayloadError as error:
        _from_peer(error, peer, peer_name)
        raise


def _from_peer(error: PayloadError, peer: PeerId, name: str) -> PayloadError:
    error.peer = NamedPeer(peer, name)
    error.add_note(f"It has come from {error.peer}.")
    return error
