"""Passes the shouts of peers, and the node's own publications, to the subscriptions that match."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from itertools import chain, groupby
from operator import attrgetter
from typing import Any, Final

from zyre import large_content
from zyre.core.host import Closed, why_ended
from zyre.errors import WouldBlock
from zyre.events import Enter, Event, Exit, Gap, ReliableShout, Shout, Updated
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.requests.wire import MAGIC
from zyre.roster import Peer
from zyre.services.interests import follow
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import has_wildcard, selects_group
from zyre.topics.backlog import Batch
from zyre.topics.backpressure import Brake
from zyre.topics.reader import Reader
from zyre.topics.retained import Retained
from zyre.topics.wire import HEADER
from zyre.waiting.receipts import Receipts

__all__ = ["Router", "router_of"]

#: The event classes that subscriptions receive, each with a function that returns an event's frames. Durable shouts are
#: left in the event queue, because a program acknowledges them by reading the next event.
_FRAMES_OF: Final[dict[type, Callable[[Shout], large_content.Frames]]] = {
    Shout: attrgetter("content"),
    ReliableShout: attrgetter("content"),
    large_content.Shout: attrgetter("frames"),
}
_TOPIC_AND_SENDER: Final = attrgetter("group", "peer")
#: Maximum number of topics in the routing cache, and of closed subscriptions for which the pattern is remembered.
_MAX_ROUTES: Final = 10_000
_MAX_CLOSED_PATTERNS: Final = 100
#: Memory of a queued message in addition to its frames, in bytes.
_MESSAGE_OVERHEAD_BYTES: Final = 200
#: If a program has joined a group and also subscribes to it, the shouts are events as well. As long as the program has
#: never read an event, these shouts may fill only this fraction of the event queue.
_UNREAD_SHARE: Final = 0.25
_NO_PATTERNS: Final = "the subscription to %r may miss the values of a peer, unless you subscribe to exact topics%s"
_NO_RETAINED: Final = "the subscription to %r cannot get the retained values of a peer%s"
_LOST: Final = (
    "the subscription to %r may have missed messages, because a connection broke or this process was held up. "
    "publish(..., mode='reliable') sends them again"
)


class _Routes(dict[str, tuple[Reader, ...]]):
    """A cache that maps each topic to the subscriptions that match it. The cache needs no lock, because the whole
    object is replaced when a subscription is added or removed."""

    def __init__(self, readers: tuple[Reader, ...] = (), closed: tuple[str, ...] = ()) -> None:
        super().__init__()
        self.readers = readers
        self.closed = closed[-_MAX_CLOSED_PATTERNS:]
        """The patterns of closed subscriptions. Shouts that match them may still be in flight, and must not show up as
        events."""

    def __missing__(self, topic: str) -> tuple[Reader, ...]:
        if len(self) >= _MAX_ROUTES:
            self.clear()
        found = self[topic] = tuple(reader for reader in self.readers if selects_group(reader.pattern, topic))
        return found


class Router:
    """The subscriptions and retained values of one node. Implements ``Interceptor``."""

    def __init__(self, node: ServiceNode) -> None:
        self._node, self.runtime = node, runtime_of(node)
        self._host = self.runtime.host
        self.routes = _Routes()
        self.retained = Retained(self.runtime, lambda topic: self.routes[topic])
        self._brake = Brake(self.runtime, lambda: self.routes.readers)
        self._unfollow: dict[Reader, Callable[[], None]] = {}
        self._senders: set[PeerId] = set()
        self._intercepts = False
        self._unread_messages = self._unread_bytes = 0

    # -- subscriptions -----------------------------------------------------------------------------------------------

    def add(self, reader: Reader) -> None:
        """Begin a subscription. Raises InvalidName, InvalidConfig, NodeStopped."""
        with self.retained.lock:
            if not self._intercepts:
                self._intercepts = True
                self._host.intercept(self)
            self.retained.give_own(reader)
            self.routes = _Routes((*self.routes.readers, reader), self.routes.closed)
        try:
            self._unfollow[reader] = follow(self._node, reader.pattern)
        except BaseException:
            self.remove(reader)
            raise
        for peer in self._host.roster:
            _warn_of_protocol(reader, peer)
            if HEADER in peer.headers:
                self.retained.ask(peer.uuid, (reader.pattern,))

    def remove(self, reader: Reader) -> None:
        """End a subscription. A second call does nothing."""
        reader.cancel()
        if self._host.lifecycle.over:  # in a forked child, the lock may still be held by a thread of the parent
            return
        with self.retained.lock:
            others = tuple(other for other in self.routes.readers if other is not reader)
            closed = (*(pattern for pattern in self.routes.closed if pattern != reader.pattern), reader.pattern)
            self.routes = _Routes(others, closed)
        if (unfollow := self._unfollow.pop(reader, None)) is not None:
            unfollow()

    # -- the node's own publications ---------------------------------------------------------------------------------

    def require_capacity(self, topic: str) -> None:
        """Raise WouldBlock if one of this node's own subscriptions is too full for a reliable message. Waiting instead
        could deadlock, because the publishing thread may be the one that reads the subscription."""
        for reader in self.routes[topic]:
            if reader.backlog.is_full_of_reliable:
                raise WouldBlock(f"this node's own subscription to {reader.pattern!r} is full: read it, or close it")

    def deliver_own(self, topic: str, frames: tuple[bytes, ...], *, is_reliable: bool) -> None:
        """Give a value that this node has published to its own subscriptions."""
        if readers := self.routes[topic]:
            shout = Shout(self._host.machine.identity, self._host.machine.name, topic, frames)
            batch = Batch([shout], sum(map(len, frames)) + _MESSAGE_OVERHEAD_BYTES, is_reliable)
            for reader in readers:
                reader.add(batch)
            self.runtime.last_messages.count_receivers(topic, len(readers))

    def end_retaining(self, topic: str, frames: tuple[bytes, ...], sent: Receipts | None, *, is_reliable: bool) -> None:
        """Retain a value, and deliver it to the node's own subscriptions. Both happen under one lock, so that a
        subscription that begins at this moment gets the value exactly once. ``sent`` is None if the shout has failed.
        """
        with self.retained.lock:
            self.retained.end(topic, frames, sent)
            if sent is not None:
                self.deliver_own(topic, frames, is_reliable=is_reliable)

    # -- events of the node, with its lock held ----------------------------------------------------------------------

    def take(self, events: list[Event]) -> list[Event]:
        """Queue the subscribed shouts, and return the events that the program must get."""
        rest: list[Any] = []
        for kind, alike in groupby(events, type):
            if kind in _FRAMES_OF:
                for _, shouts in groupby(alike, _TOPIC_AND_SENDER):
                    rest += self._route(list(shouts))  # type: ignore[arg-type]
            else:
                rest += map(self._note, alike)
        return rest

    def _route(self, shouts: list[Shout]) -> Iterable[Shout]:
        """Queue shouts that have the same class, sender and topic. Returns the shouts that must also go to the event
        queue."""
        first, routes = shouts[0], self.routes
        readers = routes[first.group]
        if not readers and not any(selects_group(pattern, first.group) for pattern in routes.closed):
            return shouts
        contents = list(map(_FRAMES_OF[type(first)], shouts))
        if any(map(_is_request, contents)):  # requests to a group travel as shouts, but are not published values
            if len(shouts) == 1:
                return shouts
            return [event for shout in shouts for event in self._route([shout])]
        size_bytes = sum(map(len, chain.from_iterable(contents))) + _MESSAGE_OVERHEAD_BYTES * len(shouts)
        batch = Batch(shouts, size_bytes, type(first) is ReliableShout)
        self._senders.add(first.peer)
        for reader in readers:
            reader.add(batch)
            self._brake.check(reader)
        return shouts if self._is_event(batch, is_subscribed=bool(readers)) else ()

    def _is_event(self, batch: Batch, *, is_subscribed: bool) -> bool:
        """Whether these shouts must also go to the event queue, because the program has joined the group itself."""
        if not self._host.driver.has_program_joined(batch.shouts[0].group):
            return False
        event_queue = self._host.event_queue
        if event_queue.was_read or not is_subscribed:
            return True
        # A program may call both ``join`` and ``subscribe``, but read only the subscription. Limit its unread events,
        # so that they do not fill the event queue.
        self._unread_messages += len(batch.shouts)
        self._unread_bytes += batch.size_bytes
        limits = self.runtime.limits
        return (
            self._unread_messages <= _UNREAD_SHARE * limits.mailbox_messages
            and self._unread_bytes <= _UNREAD_SHARE * limits.mailbox_bytes
        )

    def _note(self, event: Event) -> Event:
        """Ask for retained values that this node may lack, and report losses. Returns the event."""
        if type(event) is Enter and (record := self._host.machine.directory.by_id.get(event.peer)) is not None:
            for reader in self.routes.readers:
                _warn_of_protocol(reader, record.to_public())
        if type(event) is Exit:
            self._senders.discard(event.peer)
            self.retained.met_at.pop(event.peer, None)
        elif (type(event) is Enter and HEADER in event.headers) or (type(event) is Updated and HEADER in event.changed):
            self._ask(event.peer)
        elif type(event) is Gap:
            record = self._host.machine.directory.by_id.get(event.peer)
            if record is not None and HEADER in record.headers:
                self._ask(event.peer)
            if event.peer in self._senders:
                for reader in self.routes.readers:
                    if reader.has_received_from(event.peer):
                        reader.warn_soon(_LOST, reader.pattern)
        return event

    def _ask(self, peer: PeerId) -> None:
        self.retained.met_at[peer] = self._host.now()
        self.retained.ask(peer, [reader.pattern for reader in self.routes.readers])

    def ended(self, defect: BaseException | None) -> None:
        """End all subscriptions after their waiting messages."""
        for reader in self.routes.readers:
            cause = Closed(defect if reader.callback is None else None)
            reader.close(partial(why_ended, cause, "subscribe", self._host.sending.has_stop_call))  # type: ignore[arg-type]

    def abandon(self) -> None:
        for reader in self.routes.readers:
            reader.abandon()


def _warn_of_protocol(reader: Reader, peer: Peer) -> None:
    """Warn if a subscription may miss values because a peer speaks another protocol. Such a peer sends only to the
    members of a topic's group, and cannot be asked for its retained values."""
    if speaks_other_protocol(peer):
        if has_wildcard(reader.pattern):
            reader.warn_soon(_NO_PATTERNS, reader.pattern, upgrade_advice([peer]))
        elif HEADER in peer.headers:
            reader.warn_soon(_NO_RETAINED, reader.pattern, upgrade_advice([peer]))


def _is_request(frames: large_content.Frames) -> bool:
    return bool(frames) and frames[0][: len(MAGIC)] == MAGIC


def router_of(node: ServiceNode) -> Router:
    """Return the router of a node. The first call creates it."""
    return service_of(node, "topics", Router)
