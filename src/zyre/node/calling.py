"""The methods of Node and AsyncNode that offer services to peers, and call the services of peers."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Coroutine
from dataclasses import replace
from functools import cache, wraps
from types import EllipsisType
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, cast, overload

from zyre.core.host import PEER_POLL_INTERVAL, Host, Lifecycle, identify, is_name, why_not
from zyre.errors import InvalidType, NotPaired, PeerGone, RequestTimeout, UsageError, require_function
from zyre.identity import NOBODY, NamedPeer, PeerId
from zyre.payload import Codec, encode_content
from zyre.requests.admission import CLOSED, may_go_by_name
from zyre.requests.readable import readable
from zyre.services.runtime import Runtime, ServiceNode, service_of
from zyre.services.trust import pairing_advice, require_flag
from zyre.statistics import Statistics
from zyre.support.deadline import require_seconds
from zyre.support.event_loop import TaskStarter, checkpoint
from zyre.valid_names import check_group, check_service
from zyre.waiting.parkers import in_thread, run

if TYPE_CHECKING:
    from zyre.node.sending import EarlySends
    from zyre.requests.async_requests import AsyncAnswers
    from zyre.requests.async_services import Runner
    from zyre.requests.balancing import Balancer
    from zyre.requests.outgoing_requests import Answers
    from zyre.requests.time_limit import TimeLimit
    from zyre.requests.values import Reply

__all__ = ["AsyncCaller", "Caller", "Offering"]

#: A Reply, or a coroutine that returns one.

#: The validated arguments of a request: peer, group, service, content and timeout. If the peer is None, the request
#: goes to any one member of the group.
_CheckedRequest: TypeAlias = tuple[PeerId | None, str, str, tuple[bytes, ...], float]

# Cached for speed: a global is read faster than a member of an enum.
_RUNNING: Final = Lifecycle.RUNNING


@cache
def _load_ask_peer_in_task() -> Callable[..., Coroutine[Any, Any, Reply]]:
    """Import the code of requests on first use. An import statement would take 0.5 µs of each request."""
    from zyre.requests.async_requests import ask_peer_in_task

    return ask_peer_in_task


def _check_arguments(peer: Any, service: Any, group: str | None, one: bool) -> None:
    """Check that a request names either a peer and a service, or a group with ``one=True``. Raises UsageError for a
    wrong combination, and InvalidType (a TypeError) if an argument is missing."""
    if group is not None and not one:
        raise UsageError(
            "request(group=...) asks any one member: add one=True. To ask all members, use ask(group, service)"
        )
    if group is None and (peer is ... or service is ...):
        raise InvalidType("request() needs a peer and a service, or a service with group= and one=True")
    if group is None and one:
        raise UsageError("request(one=True) needs group=, the group of which one member is asked")


class Offering:
    """Lets a node offer services to its peers. Node and AsyncNode inherit from it."""

    _host: Host
    _node_runtime: Runtime
    #: Whether services may be coroutine functions.
    _has_loop = False

    def _note(self, step: Callable[[Offering], object]) -> None:
        """Record a call, so that a forked process can replay it when it rebuilds the node; see ``zyre.node.forks``."""

    def _require_running(self, method: str) -> None:
        if self._host.lifecycle is not _RUNNING:
            with self._host.calling(method):  # raises the error of a stopped, killed or forked node
                raise why_not(self._host.lifecycle, method)

    def _request_timeout(self, timeout: float | None) -> float:
        if timeout is None:
            return self._node_runtime.config.timing.request
        require_seconds(timeout)
        return timeout

    def service[Service: Callable[..., object]](
        self,
        name: str,
        *,
        codec: str | Codec | None = None,
        at_once: int | None = None,
        replace: bool = False,
        open: bool = False,
    ) -> Callable[[Service], Service]:
        """Offer a function to paired peers, which call it with ``node.request`` or ``node.ask``.

            @node.service("add", codec="json")
            def add(request): return sum(request.json())

        The function gets a Request and returns the reply: one frame, several frames as a tuple, or None. With a
        ``codec`` it returns an object that the codec can encode. If it raises an exception, the caller gets a
        ServiceError with the text of the exception.

        Each plain function runs in up to ``Limits.service_threads`` threads, a coroutine function (AsyncNode only) in
        the event loop. ``at_once`` sets how many calls of this service run at the same time. Services can be added
        before the node has started. With ``open=True``, every peer may call the service, whether paired or not.

        If a notebook's cell or a reloaded module defines the same function again, the new definition replaces the old
        one. To replace a service with a different function, pass ``replace=True``.

        Raises:
            InvalidName: if the name is not valid.
            InvalidConfig: if the node already has another function for this name.
            UsageError: if a zyre.Node is given a coroutine function, or if the decorator is used without its brackets.
        """
        if callable(name):
            function_name = getattr(name, "__name__", "name")
            raise UsageError(f"the service needs a name: write @node.service({function_name!r}) above the function")
        kind = "service" if require_flag(open) else CLOSED

        def register(function: Service) -> Service:
            require_function(f"node.service({name!r})", function)
            in_loop = inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(type(function).__call__)
            if in_loop and not self._has_loop:
                raise UsageError(f"{function!r} is a coroutine function: use zyre.AsyncNode to run it")
            calls = self._node_runtime.calls
            calls.offer(name, function, codec=codec, at_once=at_once, in_loop=in_loop, replace=replace, open_as=kind)
            self._note(lambda node: node.service(name, codec=codec, at_once=at_once, replace=True, open=open)(function))
            return function

        return register

    def _count_calls(self, counted: Statistics) -> Statistics:
        calls = self._node_runtime.made_calls
        return counted if calls is None else replace(counted, calls=calls.statistics())


class _Requesting[Replying](Offering):
    """The method ``request`` of Node and AsyncNode. ``Replying`` is the type of its result."""

    @overload
    def request(
        self,
        peer: object,
        service: str,
        *frames: Any,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        retry: bool = False,
        open: bool = False,
    ) -> Replying: ...

    @overload
    def request(
        self,
        service: str,
        /,
        *frames: Any,
        group: str,
        one: Literal[True],
        timeout: float | None = None,
        codec: str | Codec | None = None,
        retry: bool = False,
        open: bool = False,
    ) -> Replying: ...

    def request(
        self,
        peer: object = ...,
        service: str | EllipsisType = ...,
        *frames: Any,
        group: str | None = None,
        one: bool = False,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        retry: bool = False,
        open: bool = False,
    ) -> Replying:
        """Send a request to a peer, and wait for its reply for up to ``timeout`` seconds (default: ``Timing.request``).

            total = node.request("bob", "add", [1, 2, 3], codec="json", timeout=2).json()
            total = node.request("add", [1, 2, 3], codec="json", group="CREW", one=True).json()

        The peer must offer a service with that name. The reply arrives even if the application does not read this
        node's events. A request is sent as a whisper, and keeps its order among other whispers. A node can also call
        its own services.

        If the peer has too many requests already, it refuses this one, and ServiceBusy is raised at once. With
        ``retry=True``, a refused request is retried until the peer accepts it or the timeout expires.

        With ``group`` and ``one=True``, any one paired member of the group is asked. If it has no such service or is
        busy, the next member is asked, until one answers or the time is over. If it goes away during the request, the
        service may have run, so PeerGone is raised; with ``retry=True``, the next member is asked instead. With
        ``open=True``, members that are not paired may be asked, too.

        Anybody can take any name. So if you give a peer by its name, and its computer is not paired, the request is
        sent only with ``open=True``. This does not apply to peers that cannot pair, such as libzyre.

        With AsyncNode, write ``await``. If the task is cancelled, the peer is told to stop.

        Raises:
            RequestTimeout, PeerGone, NoSuchService, ServiceBusy, ServiceError: if there is no reply. All are subclasses
                of CallError.
            NotPaired: if the computers would have to be paired. It is a NoSuchService.
            NoQuorum: if no member of the group could answer. It is a CallError, too.
            InvalidPeer, InvalidName, InvalidFrame, InvalidPayload: if an argument is not valid.
            NodeNotStarted, NodeStopped: if this node is not running.
        """
        return self._request(retry, open, peer, service, frames, group, one, timeout, codec)

    _is_early: bool

    if TYPE_CHECKING:  # ``Sends`` has this method

        def _early(self, peer: object) -> EarlySends | None: ...

    def _request(self, retry: bool, is_open: bool, *arguments: Any) -> Replying:
        """Check the other arguments with ``_prepare``, and send the request."""
        raise NotImplementedError

    def _balancer(self, group: str, service: str) -> Balancer:
        """The balancer for requests to any one member of a group. Each service has its own, because a member that lacks
        one service may well offer another."""
        from zyre.requests.balancing import Balancer

        calls = self._node_runtime.calls
        return service_of(cast("ServiceNode", self), (Balancer, group, service), lambda node: Balancer(calls))

    def _names_own_service(self, service: object) -> bool:
        """Whether a request to this node's name is meant for this node, and not for a paired peer of that name."""
        namesakes = self._host.roster.named(self._host.machine.name)
        return self._node_runtime.calls.offers(service) and not any(peer.paired for peer in namesakes)

    def _early_for(self, peer: object, group: str | None) -> EarlySends | None:
        """Like ``_early``, for a request to ``group`` or, without one, to ``peer``. Raises InvalidName."""
        if group is None:
            return self._early(peer)
        check_group(group)
        return self._early(NOBODY)

    def _time_limit(self, peer: object, group: str | None, service: object, timeout: float | None) -> TimeLimit:
        """Start the timeout of a new node's request to ``group`` or, without one, to ``peer``."""
        from zyre.requests.time_limit import TimeLimit

        host = self._host

        def has_receiver() -> object:
            if group is not None:
                return host.roster.in_group(group)
            return not is_name(peer) or peer == host.machine.name or host.roster.named(peer)

        receiver = repr(peer) if group is None else f"the group {group!r}"
        return TimeLimit(host, str(service), receiver, self._request_timeout(timeout), has_receiver)

    def _limit_of(self, arguments: tuple[Any, ...]) -> TimeLimit:
        """``_time_limit`` for the arguments of ``_prepare``, after ``is_open``."""
        peer, service, _, group, _, timeout, _ = arguments
        return self._time_limit(peer, group, service if group is None or peer is ... else peer, timeout)

    def _may_appear(self, limit: TimeLimit) -> bool:
        """Whether a new node should still wait for the name of a request's receiver."""
        return self._host.is_new and not limit.has_receiver and limit.left > 0

    def _check_name(self, name: str, target: PeerId, service: str, is_open: bool) -> None:
        """Check that a request may go to ``target``, which has the wanted name. Raises NotPaired, PeerGone."""
        found = self._host.roster._by_id.get(target)
        if (found is not None and found.paired) or not is_name(name):
            return
        if found is None:  # it has just left, and could be back as a stranger before the request is sent
            raise PeerGone(service, NamedPeer(target, name))
        if not may_go_by_name(self._host, found, service, require_flag(is_open)):
            remedy = "To send the request without pairing, pass open=True"
            raise NotPaired(service, f"{pairing_advice([found], service)}. {remedy}")

    def _prepare(
        self, is_open: bool, peer: Any, service: Any, frames: tuple[Any, ...], group: str | None, one: bool,
        timeout: float | None, codec: str | Codec | None,
    ) -> _CheckedRequest:  # fmt: skip
        _check_arguments(peer, service, group, one)
        self._require_running("request")
        seconds = self._request_timeout(timeout)
        if group is None:
            if peer == self._host.machine.name and self._names_own_service(service):
                peer = self._host.machine.identity
            content = encode_content(frames, codec)
            target = self._host.driver.recognise(peer) or identify(self._host, peer, "request")
            name = check_service(service)
            if isinstance(peer, str) and peer != target:
                self._check_name(peer, target, name, is_open)
            return target, "", name, readable(self._host, frames, content, target), seconds
        if service is not ...:  # in the form with group=, ``peer`` holds the service and ``service`` the first frame
            peer, frames = (service, frames) if peer is ... else (peer, (service, *frames))
        group, name = check_group(group), check_service(peer)
        content = readable(self._host, frames, encode_content(frames, codec), None, group)
        return None, group, name, content, seconds


class Caller(_Requesting["Reply"]):
    """The methods of Node that send requests. The calling thread waits for the replies."""

    def _discover_receivers(self, peer: object, group: str | None, limit: TimeLimit) -> None:
        """If the node is new, wait until it has discovered the receivers of a request. Unlike a shout, this blocks even
        inside a handler, because the handler is going to block for the reply anyway."""
        if self._is_early and (early := self._early_for(peer, group)) is not None:
            early.wait(NOBODY if group else peer, group or "", limit=limit)
        while group is None and self._may_appear(limit):
            self._host.new_parker().park(PEER_POLL_INTERVAL)

    def _request(self, retry: bool, is_open: bool, *arguments: Any) -> Reply:
        limit = None
        if self._is_early or (type(arguments[0]) is str and self._host.is_new):
            self._discover_receivers(arguments[0], arguments[3], limit := self._limit_of(arguments))
        target, group, service, content, seconds = self._prepare(is_open, *arguments)
        from zyre.requests.outgoing_requests import ask_peer

        calls, new_parker = self._node_runtime.calls, in_thread(self._host)
        seconds = seconds if limit is None else limit.left
        try:
            if target is not None:
                return run(ask_peer(calls, target, service, content, seconds, new_parker, retry=retry))
            balancer = self._balancer(group, service)
            return run(
                balancer.ask_any(group, service, content, seconds, new_parker, require_flag(is_open), retry=retry)
            )
        except RequestTimeout as error:
            if limit is not None:
                limit.explain(error)
            raise

    def ask(
        self,
        group: str,
        service: str,
        *frames: Any,
        quorum: int | None = None,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        open: bool = False,
    ) -> Answers:
        """Send a request to all paired members of a group, and return their replies as they arrive; see Answers.

            for reply in node.ask("WORKERS", "load", timeout=5):
                print(reply.name, reply.json())

        With ``open=True``, the members that are not paired are asked, too.

        ``quorum`` is the number of replies needed. The iteration ends when this number has arrived. It raises NoQuorum
        if that takes longer than ``timeout`` seconds (default: ``Timing.request``). Also raises InvalidName,
        InvalidFrame, InvalidPayload, NodeNotStarted, NodeStopped.
        """
        from zyre.requests.outgoing_requests import Answers

        self._require_running("ask")
        content = readable(self._host, frames, encode_content(frames, codec), None, check_group(group))
        seconds = self._request_timeout(timeout)
        if self._is_early:
            self._discover_receivers(NOBODY, group, limit := self._time_limit(NOBODY, group, service, seconds))
            seconds = limit.left
        self._node_runtime.last_messages.before_sending(group)
        return Answers(
            self._node_runtime.calls,
            check_group(group),
            check_service(service),
            content,
            quorum,
            seconds,
            require_flag(open),
        )


class AsyncCaller(_Requesting[Coroutine[Any, Any, "Reply"]]):
    """The methods of AsyncNode that send requests and run services in an event loop."""

    _has_loop = True

    def _serve_in(self, runner: Runner) -> None:
        """From now on, use the event loop of ``runner`` for the services that are coroutine functions."""
        self._node_runtime.runner = runner
        self._node_runtime.tasks = TaskStarter()
        for function in self._node_runtime.on_loop.copy():
            function()
        if (calls := self._node_runtime.made_calls) is not None:
            calls.runner = runner
            runner.launch(calls)

    def _follow_loop(self) -> None:
        """If the event loop that ran the services has ended, move them to the caller's event loop. This happens when a
        program calls ``asyncio.run`` several times with one node."""
        runtime = self._node_runtime
        is_needed = runtime.made_calls is not None or runtime.on_loop
        if is_needed and runtime.runner is not None and runtime.runner.has_ended():
            from zyre.requests.async_services import new_runner

            self._serve_in(new_runner())

    if not TYPE_CHECKING:  # makes ``request`` a coroutine function for programs that check this

        @wraps(_Requesting.request)
        async def request(self, *arguments: Any, **options: Any) -> Reply:
            return await super().request(*arguments, **options)

    async def _discover_receivers(self, peer: object, group: str | None, limit: TimeLimit) -> None:
        """If the node is new, wait until it has discovered the receivers of a request."""
        from zyre.waiting.waits import new_async_parker

        if self._is_early and (early := self._early_for(peer, group)) is not None:
            await early.wait_in_task(NOBODY if group else peer, group or "", limit=limit)
        while group is None and self._may_appear(limit):
            await new_async_parker().park(PEER_POLL_INTERVAL)

    async def _request(self, retry: bool, is_open: bool, *arguments: Any) -> Reply:
        self._follow_loop()
        limit = None
        if self._is_early or (type(arguments[0]) is str and self._host.is_new):
            await self._discover_receivers(arguments[0], arguments[3], limit := self._limit_of(arguments))
        target, group, service, content, seconds = self._prepare(is_open, *arguments)
        seconds = seconds if limit is None else limit.left
        calls = self._node_runtime.calls
        try:
            if target is not None:
                return await _load_ask_peer_in_task()(calls, target, service, content, seconds, retry=retry)
            from zyre.waiting.waits import new_async_parker

            balancer = self._balancer(group, service)
            return await balancer.ask_any(
                group, service, content, seconds, new_async_parker, require_flag(is_open), retry=retry
            )
        except RequestTimeout as error:
            if limit is not None:
                limit.explain(error)
            await checkpoint()  # with a timeout near 0, the task may not have waited at all
            raise

    def ask(
        self,
        group: str,
        service: str,
        *frames: Any,
        quorum: int | None = None,
        timeout: float | None = None,
        codec: str | Codec | None = None,
        open: bool = False,
    ) -> AsyncAnswers:
        """Send a request to all paired members of a group, and return their replies for ``async for``. ``Node.ask``
        explains the arguments."""
        from zyre.requests.async_requests import AsyncAnswers

        self._require_running("ask")
        content = readable(self._host, frames, encode_content(frames, codec), None, check_group(group))
        seconds = self._request_timeout(timeout)
        require_flag(open)
        if self._is_early and (early := self._early(NOBODY)) is not None:
            from zyre.requests.deferred_answers import DeferredAnswers

            calls, keep = self._node_runtime.calls, early.keep_request
            limit = self._time_limit(NOBODY, group, service, seconds)
            return DeferredAnswers(calls, group, check_service(service), content, quorum, limit, open, keep=keep)
        self._node_runtime.last_messages.before_sending(group)
        return AsyncAnswers(
            self._node_runtime.calls, check_group(group), check_service(service), content, quorum, seconds, open
        )
