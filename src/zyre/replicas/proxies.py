"""The objects that ``node.replica`` returns. Each has the fields and methods of the replica's class as attributes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from functools import partial
from math import inf
from types import EllipsisType
from typing import TYPE_CHECKING, Any, Concatenate, Final, Self, cast
from uuid import UUID

from zyre.conversion.read_only import refuse_change
from zyre.errors import InvalidType, NodeStopped, UsageError
from zyre.replicas.definition import Method
from zyre.replicas.member import Member
from zyre.support.deadline import require_seconds
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import call_in_thread, new_async_parker

__all__ = ["AsyncReplica", "Replicated", "proxy_for"]

#: Longest id in characters. Each snapshot contains many ids.
_MAX_ID_LENGTH: Final = 200


class Replicated:
    """The methods that a replica has beside those of its class. If your class has a member with one of these names,
    yours is used.

    A replica has them in any case. Derive your dataclass from this class, so that type checkers know them, too.
    """

    __slots__ = ()

    def remote(self, *, id: str | int | UUID | None = None, timeout: float | EllipsisType | None = ...) -> Self:
        """Return the replica with options for its calls.

            number = shop.remote(id=basket, timeout=None).order("pie", 1)

        A call with an ``id`` is applied once, however often and on whichever member it is repeated. Each repetition
        gets the first outcome. ``timeout`` is in seconds, and None waits without a limit.
        """
        return cast("Self", _proxy(self)._with_options(id, timeout))

    def changes(self) -> Iterator[Self]:
        """Yield a copy of the object now, and after each change, until the node stops. A slow loop skips to the latest
        version."""
        proxy, version = _proxy(self), None
        with suppress(NodeStopped):
            while True:
                state, version = run(proxy._next_version(version))
                yield state

    def replace_voter(self, name: str, timeout: float | None = None) -> bool:
        """Let this node take over the vote of the node called ``name``, which has lost its disk or will not return.
        Returns False if a majority has not agreed within ``timeout`` seconds."""
        return _proxy(self)._member.log.replace(name, timeout)

    def close(self) -> None:
        """Close the replica on this node. Its data stays in the node's store."""
        _proxy(self)._member.close()


def _proxy(replica: object) -> _Proxy:
    if not isinstance(replica, _Proxy):
        raise UsageError(f"this {type(replica).__name__} is a plain object: use the result of node.replica()")
    return replica


class _Proxy:
    _member: Member
    _id: str | None
    _timeout: float | None
    _parker: NewParker

    def __init__(self, member: Member, id: str | None, timeout: float | None, parker: NewParker) -> None:
        # The node stops when nothing refers to it, so the proxy has to.
        vars(self).update(_member=member, _id=id, _timeout=timeout, _parker=parker, _node=member.host.owner())

    if not TYPE_CHECKING:
        __setattr__ = __delattr__ = refuse_change

    def _with_options(self, id: str | int | UUID | None, timeout: float | EllipsisType | None) -> Self:
        if id is not None and not (isinstance(id, (str, int, UUID)) and 0 < len(str(id)) <= _MAX_ID_LENGTH):
            raise InvalidType(f"id= is a number, a UUID or a text of 1 to {_MAX_ID_LENGTH} characters, not {id!r}")
        if isinstance(timeout, EllipsisType):
            timeout = self._timeout
        elif timeout is not None:
            require_seconds(timeout)
            timeout = None if timeout == inf else max(0.0, timeout)
        return type(self)(self._member, self._id if id is None else str(id), timeout, self._parker)

    def _call(self, method: Method, /, *args: Any, **kwargs: Any) -> Any:
        arguments = method.encode_arguments(args, kwargs)
        return run(self._member.call(method, arguments, self._id, self._timeout, self._parker))()

    async def _call_async(self, method: Method, /, *args: Any, **kwargs: Any) -> Any:
        arguments = method.encode_arguments(args, kwargs)
        return (await self._member.call(method, arguments, self._id, self._timeout, self._parker))()

    async def _read(self, name: str | None) -> Any:
        member = self._member
        await member.wait_known(self._timeout, self._parker)
        if name is None or name in member.definition.fields:
            return member.read(name)[0]
        return getattr(member.read(None)[0], name)  # a property runs on a copy, so that it cannot change the object

    async def _next_version(self, version: object) -> tuple[Any, object]:
        await self._member.wait_known(None, self._parker)
        await self._member.wait_changed(version, self._parker)
        return self._member.read(None)

    def __repr__(self) -> str:
        member = self._member
        return f"<replica {member.name} of {member.definition.name}: {member.log.status}>"


class _Blocking(_Proxy, Replicated):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self._member.close()


class AsyncReplica[T](_Proxy):
    """A replica on an ``AsyncNode``. Await its methods and its fields.

        shop = node.replica("SHOP", Shop, size=3)
        number = await shop.order("pie", 1)
        stock = await shop.stock

    Type checkers cannot follow these forms, but they check ``call`` and ``read``. If your class has a member with the
    name of one of the methods below, yours is used.
    """

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any: ...

    async def call[**P, R](self, method: Callable[Concatenate[T, P], R], /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Call a method of the replica's class, as in ``await shop.call(Shop.order, "pie", 1)``."""
        definition = self._member.definition
        if (found := definition.methods.get(getattr(method, "__name__", ""))) is None:
            raise InvalidType(f"{method!r} is no public method of {definition.name}")
        return cast("R", await self._call_async(found, *args, **kwargs))

    async def read(self) -> T:
        """Return a copy of the whole object."""
        return cast("T", await self._read(None))

    def remote(self, *, id: str | int | UUID | None = None, timeout: float | EllipsisType | None = ...) -> Self:
        """Return the replica with options for its calls; see ``Replicated.remote``."""
        return self._with_options(id, timeout)

    async def changes(self) -> AsyncIterator[T]:
        """Yield a copy of the object now, and after each change; see ``Replicated.changes``."""
        version = None
        with suppress(NodeStopped):
            while True:
                state, version = await self._next_version(version)
                yield state

    async def replace_voter(self, name: str, timeout: float | None = None) -> bool:
        """Let this node take over a lost vote; see ``Replicated.replace_voter``."""
        return await call_in_thread(partial(self._member.log.replace, name, timeout))

    async def close(self) -> None:
        """Close the replica on this node. Its data stays in the node's store."""
        await call_in_thread(self._member.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await call_in_thread(self._member.close)


def proxy_for(member: Member, is_async: bool) -> Any:
    call = _Proxy._call_async if is_async else _Proxy._call

    def reader(name: str) -> property:
        return property(lambda self: self._read(name) if is_async else run(self._read(name)))

    def caller(method: Method) -> Callable[..., Any]:
        return lambda self, /, *args, **kwargs: call(self, method, *args, **kwargs)

    definition = member.definition
    members = {name: reader(name) for name in definition.readable}
    methods = {name: caller(method) for name, method in definition.methods.items()}
    kind = type(definition.name, (AsyncReplica if is_async else _Blocking,), {**members, **methods})
    return kind(member, None, member.timeout, new_async_parker if is_async else blocking(member.host))
