"""Streams of events for threads (Stream) and for async tasks (AsyncStream)."""

from __future__ import annotations

import threading
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple, Protocol, get_args, overload

from zyre.core.newest.subscription import NewestSubscription
from zyre.errors import InvalidConfig, NodeStopped, UsageError
from zyre.events import Event, Leader, Shout
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.streams import newest
from zyre.streams.pipeline import (
    Each,
    Ended,
    Every,
    Limited,
    Merged,
    NodeSource,
    NotYet,
    RealTime,
    Scan,
    Source,
    Step,
    Stepped,
    Take,
    TakeWhile,
)
from zyre.support.deadline import seconds_until
from zyre.valid_names import check_group
from zyre.waiting.handlers import matcher, require_kinds
from zyre.waiting.parkers import interruptible
from zyre.waiting.waits import TURN, Timekeeper, checkpoint, new_async_parker

__all__ = ["AsyncStream", "Stream"]


class EventNode(ServiceNode, Protocol):
    """A ``Node`` or an ``AsyncNode``, as a stream sees it."""

    def source(self) -> NodeSource: ...


class _Membership(NamedTuple):
    """What the steps of a stream say about the group in which the node must be."""

    group: str | None = None
    is_needed: bool = False
    """Whether the stream selects events that only members get."""


class _Pipeline[T]:
    """The methods of Stream and AsyncStream. Each returns a new stream, without reading any event."""

    def __init__(
        self,
        make_source: Callable[[Timekeeper], Source[Any]],
        makers: tuple[Callable[[], Step], ...] = (),
        node: EventNode | None = None,
        selected: NewestSubscription | None = None,
        membership: _Membership | None = None,
    ) -> None:
        self._make_source = make_source
        self._makers = makers
        self._node = node
        """The node that provides the clock. A stream without a node (None) uses the clock of the stream that it is
        merged with."""
        self._selected = selected
        """The messages that this stream selects, for ``newest``. None after a step such as ``filter``, because the node
        cannot predict which messages that step lets through."""
        self._membership = membership or _Membership()
        self._begun: Stepped[T] | None = None
        self._beginning = threading.RLock()

    def _make(self, time: Timekeeper | None = None) -> Stepped[T]:
        """Create the source and the steps of this stream. They are new for each stream, because they contain counters
        and timers."""
        time = (time or RealTime()) if self._node is None else self._node.source().time
        return Stepped(self._make_source(time), [make() for make in self._makers])

    def _begin(self) -> Stepped[T]:
        """The source of this stream, created when the first item is requested."""
        if self._begun is None:
            with self._beginning:
                self._begun = self._begun or self._make()
        return self._begun

    @classmethod
    def over[S: _Pipeline[Any]](cls: type[S], node: EventNode) -> S:
        """Create a stream of all events of a node."""
        return cls(lambda time: node.source(), node=node, selected=NewestSubscription())

    @classmethod
    def every[S: _Pipeline[Any]](cls: type[S], seconds: float, node: EventNode | None = None) -> S:
        """Create a stream of the numbers 1, 2, 3, and so on, with one every ``seconds``. Merge it with the events of a
        node for periodic work.

        ``node`` provides the clock in a simulation. It is not needed on a real network, nor if the stream is merged
        with events of the simulated node.
        """
        _require_seconds(seconds)
        return cls(lambda time: Every(seconds, time), node=node)

    @classmethod
    def merge[S: _Pipeline[Any]](cls: type[S], *streams: _Pipeline[Any]) -> S:
        """Merge several streams. Items come in the order in which they arrive. Ends when all streams have ended. Raises
        InvalidConfig if one of the arguments is no stream."""
        for stream in streams:
            if not isinstance(stream, _Pipeline):
                raise InvalidConfig(f"merge needs streams, such as node.stream(), not {stream!r}")
        node = next((stream._node for stream in streams if stream._node is not None), None)
        return cls(lambda time: Merged([stream._make(time) for stream in streams]), node=node)

    def _then(self, make: Callable[[], Step], selected: NewestSubscription | None = None) -> Any:
        return type(self)(self._make_source, (*self._makers, make), self._node, selected, self._membership)

    def _select[S: _Pipeline[Any]](self: S, wanted: Callable[[Any], object], selected: NewestSubscription | None) -> S:
        return self._then(lambda: Each(lambda item: (item,) if wanted(item) else ()), selected)  # type: ignore[no-any-return]

    def _limited(self, seconds: float, *, renewed: bool, error: bool) -> Any:
        _require_seconds(seconds)
        return type(self)(
            lambda time: Limited(self._make(time), seconds, renewed=renewed, error=error),
            node=self._node,
            selected=self._selected,
            membership=self._membership,
        )

    def _with_membership[S: _Pipeline[Any]](self: S, membership: _Membership) -> S:
        """Join the stream's group as soon as the steps show that the stream would otherwise miss its events."""
        if membership != self._membership and membership.is_needed and membership.group and self._node is not None:
            with suppress(NodeStopped):  # the program reads the events that are left
                self._node.join(membership.group)
        self._membership = membership
        return self

    # -- streams with fewer events ---------------------------------------------------------------------------------

    def filter[S: _Pipeline[Any]](self: S, wanted: Callable[[Any], object]) -> S:
        """Keep only the items for which ``wanted(item)`` is true."""
        return self._select(wanted, None)

    def _of[S: _Pipeline[Any]](self: S, kinds: tuple[type[Event], ...]) -> S:
        """Implements ``of``. Stream and AsyncStream define that method themselves, to declare the type of its
        result."""
        require_kinds("stream.of", kinds)
        selected = self._selected and newest.of(self._selected, kinds)
        classes = (one for kind in kinds for one in get_args(kind) or (kind,))
        membership = self._membership._replace(is_needed=any(issubclass(one, (Shout, Leader)) for one in classes))
        return self._select(lambda event: isinstance(event, kinds), selected)._with_membership(membership)

    def in_group[S: _Pipeline[Any]](self: S, group: str) -> S:
        """Keep only the events of this group, such as Join, Leave, Shout and Leader.

        Only members get Shout and Leader. So if the stream also selects one of them with ``of``, the node joins the
        group.
        """
        selected = self._selected and newest.in_group(self._selected, group)
        stream = self._select(lambda event: getattr(event, "group", None) == group, selected)
        return stream._with_membership(self._membership._replace(group=group))

    def about[S: _Pipeline[Any]](self: S, peer: object) -> S:
        """Keep only events about this peer. A name is accepted even if the peer has not entered yet. Raises
        InvalidPeer."""
        return self._select(matcher(peer), self._selected and newest.about(self._selected, peer))

    def newest[S: _Pipeline[Any]](self: S) -> S:
        """Of the best-effort messages in this stream, keep only the newest of each sender and group:

            for frame in node.stream().of(Whisper).about("camera").newest(): ...

        The node and the senders skip the older ones, from now on and as long as the stream exists. So only ``of``,
        ``in_group``, ``about`` and time limits may come before this step. Raises UsageError otherwise.
        """
        selection = self._selected
        if selection is None or self._node is None:
            raise UsageError(
                "newest() must follow node.stream(), of(), in_group() or about(), because messages are skipped before "
                "other steps see them: write node.stream().of(zyre.Shout).newest().filter(...)"
            )
        if not selection.whispers and not selection.shouts:
            raise UsageError("newest() skips best-effort messages, but this stream has none: select Whisper or Shout")
        if selection.group:
            check_group(selection.group)
        return self._then(newest.OnlyNewest(runtime_of(self._node).host, selection), selection)  # type: ignore[no-any-return]

    def take[S: _Pipeline[Any]](self: S, count: int) -> S:
        """End after ``count`` items, without requesting the next one."""
        return self._then(lambda: Take(count))  # type: ignore[no-any-return]

    def take_while[S: _Pipeline[Any]](self: S, wanted: Callable[[Any], object]) -> S:
        """End at the first item for which ``wanted(item)`` is false. That item is lost."""
        return self._then(lambda: TakeWhile(wanted))  # type: ignore[no-any-return]

    # -- streams with other items ----------------------------------------------------------------------------------

    def map[U](self, function: Callable[[Any], U]) -> Any:
        """Replace each item by ``function(item)``."""
        return self._then(lambda: Each(lambda item: (function(item),)))

    def transform[U](self, function: Callable[[Any], Iterable[U]]) -> Any:
        """Replace each item by the items that ``function(item)`` returns. There may be any number of them."""
        return self._then(lambda: Each(lambda item: tuple(function(item))))

    def scan[U](self, function: Callable[[U, Any], U], start: U) -> Any:
        """Replace each item by ``result = function(result, item)``. ``start`` is the first value of ``result``."""
        return self._then(lambda: Scan(function, start))

    def tap[S: _Pipeline[Any]](self: S, look: Callable[[Any], object]) -> S:
        """Call ``look(item)`` for each item, and pass the item on."""

        def see(item: Any) -> tuple[Any]:
            look(item)
            return (item,)

        return self._then(lambda: Each(see))  # type: ignore[no-any-return]

    # -- streams that end ------------------------------------------------------------------------------------------

    def until[S: _Pipeline[Any]](self: S, seconds: float) -> S:
        """End the stream ``seconds`` after the first item was requested."""
        return self._limited(seconds, renewed=False, error=False)  # type: ignore[no-any-return]

    def idle[S: _Pipeline[Any]](self: S, seconds: float) -> S:
        """End the stream when no item has arrived for ``seconds``."""
        return self._limited(seconds, renewed=True, error=False)  # type: ignore[no-any-return]

    def timeout[S: _Pipeline[Any]](self: S, seconds: float) -> S:
        """Raise RecvTimeout when no item has arrived for ``seconds``. The stream can still be used afterwards."""
        return self._limited(seconds, renewed=True, error=True)  # type: ignore[no-any-return]


def _require_seconds(seconds: object) -> None:
    if not isinstance(seconds, (int, float)) or not seconds > 0:
        raise InvalidConfig(f"the time must be a number of seconds above 0, not {seconds!r}")


class Stream[T](_Pipeline[T]):
    """A stream of events for threads: an iterator that waits for its next item."""

    @overload
    def of[A](self, kind: type[A], /) -> Stream[A]: ...
    @overload
    def of[A, B](self, kind: type[A], other: type[B], /) -> Stream[A | B]: ...
    @overload
    def of(self, *kinds: type[Event]) -> Stream[Event]: ...
    def of(self, *kinds: type[Any]) -> Stream[Any]:
        """Keep only events of these classes."""
        return self._of(kinds)

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        source = self._begin()
        while True:
            try:
                return source.poll()
            except Ended:
                raise StopIteration from None
            except NotYet:
                pass
            parker = interruptible(source.time.new_parker())
            if source.park(parker.wake):
                try:
                    parker.park(seconds_until(source.time.now, source.next_at()))
                finally:
                    source.unpark(parker.wake)


class AsyncStream[T](_Pipeline[T]):
    """A stream of events for asyncio and trio: an async iterator. Cancelling it while it waits loses no item."""

    @overload
    def of[A](self, kind: type[A], /) -> AsyncStream[A]: ...
    @overload
    def of[A, B](self, kind: type[A], other: type[B], /) -> AsyncStream[A | B]: ...
    @overload
    def of(self, *kinds: type[Event]) -> AsyncStream[Event]: ...
    def of(self, *kinds: type[Any]) -> AsyncStream[Any]:
        """Keep only events of these classes."""
        return self._of(kinds)

    _asked = 0

    def __aiter__(self) -> AsyncIterator[T]:
        return self

    async def __anext__(self) -> T:
        source = self._begin()
        self._asked += 1
        if self._asked % TURN == 0:
            await checkpoint()
        while True:
            try:
                return source.poll()
            except Ended:
                raise StopAsyncIteration from None
            except NotYet:
                pass
            parker = new_async_parker()
            if not source.park(parker.wake):
                await checkpoint()
                continue
            try:
                await parker.park(seconds_until(source.time.now, source.next_at()))
            finally:
                source.unpark(parker.wake)
