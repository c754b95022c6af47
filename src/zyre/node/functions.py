"""The methods of Node and AsyncNode that offer functions and objects to peers, and call theirs."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import TYPE_CHECKING, Any, Final, Literal, Never, TypedDict, Unpack, cast, overload

from zyre.core.host import is_name
from zyre.errors import InvalidType, UsageError, require_function
from zyre.identity import PeerId
from zyre.services.trust import require_flag
from zyre.support.deadline import require_seconds
from zyre.support.hints import refuse_keywords
from zyre.valid_names import check_group

if TYPE_CHECKING:
    from zyre.functions.async_call import AsyncCall
    from zyre.functions.calling import Remote
    from zyre.functions.offering import Offered, Offers
    from zyre.functions.own_exceptions import ExceptionClasses
    from zyre.functions.providers import Wanted
    from zyre.functions.results import Results
    from zyre.node.base import BaseNode
    from zyre.node.calling import AsyncCaller

    # mypy refuses an abstract class or a protocol as ``type[T]``, but not as part of a union.
    type AnyClass[T] = type[T] | type[Never]

    class _Options(TypedDict, total=False):
        name: str | None
        peer: object
        group: str | None
        timeout: float | None
        retry: bool
        open: bool
        raises: ExceptionClasses


__all__ = ["AsyncFunctions", "Functions"]

#: The checked names that ``call`` was given. Checking a name again would take a tenth of the caller's time.
_called: Final[dict[str, Wanted]] = {}
_MAX_CALLED_NAMES: Final = 1000


class _OfferingObjects:
    """The method ``object``. It has a class of its own, because it hides the built-in name from other annotations."""

    def object[T](
        self,
        instance: T,
        /,
        *,
        name: str | None = None,
        at_once: int = 1,
        traceback: bool = False,
        replace: bool = False,
        open: bool = False,
    ) -> T:
        """Offer the public methods and properties of an object to paired nodes, and return the object.

            class Supply:
                def set(self, volts: float) -> None:
                    print("now at", volts)

            node.object(Supply(), name="psu1")

        Other nodes get a proxy with ``node.remote(Supply, name="psu1")``. Only one node may offer each name.

        The calls of peers run one at a time, unless ``at_once`` allows more. The default ``name`` is that of the class.
        ``Node.function`` explains the other arguments, and the exceptions.
        """
        from zyre.objects.offering import OfferedObject

        if isinstance(instance, type):
            raise InvalidType(f"node.object needs an object, and not its class: write {instance.__name__}(...)")
        name = type(instance).__name__ if name is None else name
        cast("_Offering", self)._offer(
            lambda offers: OfferedObject(offers, instance, name, sends_traceback=traceback),
            at_once,
            replace,
            require_flag(open),
        )
        return instance


class _Offering(_OfferingObjects):
    """The method ``function``, and what ``call`` and ``remote`` of both kinds of node share."""

    _offers: Offers | None = None

    @overload
    def function[F: Callable[..., object]](
        self,
        function: F,
        /,
        *,
        name: str | None = None,
        at_once: int | None = None,
        traceback: bool = False,
        replace: bool = False,
        open: bool = False,
    ) -> F: ...

    @overload
    def function[F: Callable[..., object]](
        self,
        function: str | None = None,
        /,
        *,
        name: str | None = None,
        at_once: int | None = None,
        traceback: bool = False,
        replace: bool = False,
        open: bool = False,
    ) -> Callable[[F], F]: ...

    def function(
        self,
        function: Callable[..., object] | str | None = None,
        /,
        *,
        name: str | None = None,
        at_once: int | None = None,
        traceback: bool = False,
        replace: bool = False,
        open: bool = False,
    ) -> Any:
        """Offer a function to paired nodes, which can then call it with ``node.call`` or ``node.remote``.

            @node.function
            def add(x: int, y: int) -> int:
                return x + y

            node.run()

        The caller's arguments are checked against the function's annotations, and converted to those types. If the
        function is a generator, the caller gets its items one by one.

        Plain functions run in threads, and ``async def`` functions in the event loop of an AsyncNode. The decorator
        returns the function unchanged. To offer a method, write ``node.function(arm.move)``.

        Args:
            name: the name by which peers call it; by default that of the function.
            at_once: how many calls may run at the same time. For a plain function, the default is 8.
            traceback: whether callers get the traceback of an exception, and not only its class and text.
            replace: whether it may replace another function with this name. If a notebook's cell defines the same
                function again, that is not needed.
            open: whether every peer may call it, whether paired or not.

        Raises InvalidName, InvalidConfig if the name is in use, and UsageError for ``async def`` on a zyre.Node.
        """
        if isinstance(function, str):  # as in ``@node.service("add")``
            function, name = None, function

        def offer[F: Callable[..., object]](function: F) -> F:
            require_function("node.function", function)
            if isinstance(function, type):
                raise InvalidType(
                    f"{function.__name__} is a class, and node.function would not offer its methods: create the "
                    "object, and then call node.object(the_object)"
                )
            own_name = _name_of(function, name)
            self._offer(
                lambda offers: offers.new_function(function, own_name, sends_traceback=traceback),
                at_once,
                replace,
                require_flag(open),
            )
            return function

        return offer if function is None else offer(function)

    def _offer(self, make: Callable[[Offers], Offered], at_once: int | None, replace: bool, is_open: bool) -> None:
        from zyre.functions.offering import Offers

        node = cast("BaseNode", self)
        runtime = node._node_runtime
        with runtime._services_guard:
            if self._offers is None or self._offers.runtime is not runtime:  # a forked process has a new runtime
                self._offers = Offers(runtime)
        self._offers.add(make(self._offers), node.set_header, at_once=at_once, replace=replace, is_open=is_open)
        node._note(lambda copy: cast("_Offering", copy)._offer(make, at_once, True, is_open))

    def _remote(
        self,
        function: Callable[..., object] | str,
        name: str | None = None,
        peer: object = None,
        group: str | None = None,
        timeout: float | None = None,
        retry: bool = False,
        to_all: bool = False,
        is_open: bool = False,
        raises: ExceptionClasses = (),
    ) -> Any:
        from zyre.functions.parameters import Parameters
        from zyre.functions.providers import Wanted
        from zyre.functions.wire import check_function

        if timeout is not None:
            require_seconds(timeout)
        if to_all and (retry or peer is not None):
            raise UsageError("remote(all=True) calls each provider once, so it takes neither peer= nor retry=")
        expected = None
        if raises:
            from zyre.functions.own_exceptions import Expected

            expected = Expected(raises)
        names, parameters = expected.names if expected else (), None
        if isinstance(function, type):
            if to_all:
                raise UsageError("an object has one provider, so remote takes no all=True for a class")
            name = check_function(_name_of(function, name))
        elif callable(function):
            if name is None and self._offers is not None:
                name = self._offers.name_of(function)
            name = check_function(_name_of(function, name))
            parameters = Parameters(function, name, names)
            parameters.check_stub()
        else:
            name = check_function(name or function)
        wanted = Wanted(
            name,
            peer=peer if peer is None or is_name(peer) else PeerId.parse(peer),
            group=None if group is None else check_group(group),
            may_be_misspelt=not callable(function) and timeout is None,
            is_open=require_flag(is_open),
            has_timeout=timeout is not None,
            is_object=isinstance(function, type),
        )

        def new_remote(parameters: Parameters | None) -> Remote:
            return self._new_remote(self, wanted, parameters, timeout, retry, to_all, expected)

        if isinstance(function, type):
            from zyre.objects.proxy import Proxy

            return Proxy(function, name, names, new_remote, isinstance(self, AsyncFunctions))
        return new_remote(parameters)

    def _remote_for_call(self, function: Callable[..., object] | str) -> Any:
        # The result itself is not cached, because it refers to the node, which would then never be freed.
        if type(function) is str and (wanted := _called.get(function)) is not None:
            return self._new_remote(self, wanted)
        if isinstance(function, type):
            raise InvalidType(f"node.call takes no class: get a proxy with node.remote({function.__name__})")
        remote = self._remote(function)
        if type(function) is str and len(_called) < _MAX_CALLED_NAMES:
            _called[function] = remote._wanted
        return remote

    def _new_remote(self, *arguments: Any) -> Remote:
        raise NotImplementedError


def _name_of(function: Callable[..., object], name: str | None) -> str:
    if name is not None:
        return name
    own_name: str = getattr(function, "__name__", "<lambda>")
    if own_name == "<lambda>":
        raise InvalidType(f"{function!r} has no name: add name=")
    return own_name


class Functions(_Offering):
    """The methods of Node that offer functions to peers, and call theirs."""

    def call(self, function: str | Callable[..., object], /, *args: Any, **kwargs: Any) -> Any:
        """Call a function that a paired node offers with ``@node.function``, and return its result (RPC).

            total = node.call("add", 1, y=2)
            for line in node.call("tail", "syslog"):    # tail is a generator
                print(line)

        All arguments after the name go to the function. The result consists of plain dicts, lists, strings and numbers.
        If the function is a generator, you get an iterator over its items.

        If no node offers the function yet, the call waits for one. The whole call times out after 5 seconds
        (``Timing.request``). To set another timeout, to choose the node or to retry, use ``remote``.

        Raises:
            NoSuchFunction: if no node offers the function. The message suggests a similar name.
            NotPaired: if only computers that are not paired could offer it. It is a NoSuchFunction.
            InvalidArguments: if the arguments do not fit the function, which has not run.
            ServiceError: if the function has raised an exception.
            RequestTimeout, PeerGone, ServiceBusy: if there is no result. Like those above, they are CallErrors.
            InvalidName, InvalidPayload: if the name is not valid, or an argument cannot be sent.
            NodeNotStarted, NodeStopped: if this node is not running.
        """
        return self._remote_for_call(function)(*args, **kwargs)

    @overload
    def remote[T](  # type: ignore[overload-overlap]  # a class is callable, too
        self, function: AnyClass[T], /, **options: Unpack[_Options]
    ) -> T: ...

    @overload
    def remote(
        self, function: str, /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[..., Results[Any]]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, Coroutine[Any, Any, R]], /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[P, Results[R]]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, R], /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[P, Results[R]]: ...

    @overload
    def remote(self, function: str, /, **options: Unpack[_Options]) -> Callable[..., Any]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, Coroutine[Any, Any, R]], /, **options: Unpack[_Options]
    ) -> Callable[P, R]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, AsyncIterator[R]], /, **options: Unpack[_Options]
    ) -> Callable[P, Iterator[R]]: ...

    @overload
    def remote[**P, R](self, function: Callable[P, R], /, **options: Unpack[_Options]) -> Callable[P, R]: ...

    def remote(
        self,
        function: Callable[..., object] | str,
        /,
        *,
        name: str | None = None,
        peer: object = None,
        group: str | None = None,
        timeout: float | None = None,
        retry: bool = False,
        all: bool = False,
        open: bool = False,
        raises: ExceptionClasses = (),
        **unknown: Never,
    ) -> Any:
        """Return a proxy for a remote function or object, with options such as a timeout or the node to call.

            def move(pose: Pose, speed: float) -> float: ...

            move_arm = node.remote(move, peer="arm", timeout=30)
            distance = move_arm(Pose(1, 2), speed=0.5)

        Pass either the function's name, or a Python function with the same name and signature, which may have ``...``
        as its body. Such a stub supplies its defaults, checks the arguments, and converts the result to the annotated
        return type. Type checkers can then check your calls, too.

        If you pass a class, you get a proxy for an object that a node offers with ``node.object``. The methods and
        properties of the class are its stubs.

        Args:
            name: the name under which it is offered, if the Python function or class has another one.
            peer: the name or uuid of the only node that may run it. If its computer is not paired, a name needs
                ``open=True``.
            group: a group, if only its members may run it.
            timeout: seconds for each call, including the wait for a provider. For a generator, it limits only the wait
                for its start.
            retry: True if the function may run twice. If its provider dies or does not answer in time, the call then
                goes to another one.
            all: True calls all providers at the same time, and returns a dict of their names and results.
            open: True if a computer that is not paired may run it. It then gets the arguments, and you get its result.
            raises: a class of exceptions, or a tuple of them. If the function raises one, the call raises that class,
                with the exception's attributes. It is also a ServiceError.
        """
        if unknown:
            refuse_keywords("remote", self.remote, unknown)
        return self._remote(function, name, peer, group, timeout, retry, all, open, raises)

    def _new_remote(self, *arguments: Any) -> Remote:
        from zyre.functions.calling import Remote

        return Remote(*arguments)


class AsyncFunctions(_Offering):
    """The methods of AsyncNode that offer functions to peers, and call theirs."""

    def call(self, function: str | Callable[..., object], /, *args: Any, **kwargs: Any) -> AsyncCall:
        """Call a function that a paired node offers with ``@node.function``; see ``Node.call``.

            total = await node.call("add", 1, y=2)
            async for line in node.call("tail", "syslog"): ...

        If the task is cancelled, the provider is told to stop.
        """
        return cast("AsyncCall", self._remote_for_call(function)(*args, **kwargs))

    @overload
    def remote[T](  # type: ignore[overload-overlap]  # a class is callable, too
        self, function: AnyClass[T], /, **options: Unpack[_Options]
    ) -> T: ...

    @overload
    def remote(
        self, function: str, /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[..., Coroutine[Any, Any, Results[Any]]]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, Coroutine[Any, Any, R]], /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[P, Coroutine[Any, Any, Results[R]]]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, R], /, *, all: Literal[True], **options: Unpack[_Options]
    ) -> Callable[P, Coroutine[Any, Any, Results[R]]]: ...

    @overload
    def remote(self, function: str, /, **options: Unpack[_Options]) -> Callable[..., AsyncCall]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, Coroutine[Any, Any, R]], /, **options: Unpack[_Options]
    ) -> Callable[P, Coroutine[Any, Any, R]]: ...

    @overload
    def remote[**P, R](  # type: ignore[overload-overlap]  # the last form is for all other results
        self, function: Callable[P, AsyncIterator[R] | Iterator[R]], /, **options: Unpack[_Options]
    ) -> Callable[P, AsyncIterator[R]]: ...

    @overload
    def remote[**P, R](
        self, function: Callable[P, R], /, **options: Unpack[_Options]
    ) -> Callable[P, Coroutine[Any, Any, R]]: ...

    def remote(
        self,
        function: Callable[..., object] | str,
        /,
        *,
        name: str | None = None,
        peer: object = None,
        group: str | None = None,
        timeout: float | None = None,
        retry: bool = False,
        all: bool = False,
        open: bool = False,
        raises: ExceptionClasses = (),
        **unknown: Never,
    ) -> Any:
        """Return a proxy for a remote function or object. Use its calls and properties with ``await``, and generators
        with ``async for``. ``Node.remote`` explains the arguments."""
        if unknown:
            refuse_keywords("remote", self.remote, unknown)
        return self._remote(function, name, peer, group, timeout, retry, all, open, raises)

    def _new_remote(self, *arguments: Any) -> Remote:
        from zyre.functions.async_call import AsyncRemote

        return AsyncRemote(cast("AsyncCaller", self)._follow_loop, *arguments)
