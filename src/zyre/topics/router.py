"""Passes the shouts of peers, and the node's own publications, to the subscriptions that match."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import chain, compress, groupby
from operator import attrgetter, itemgetter
from typing import Any, Final

from zyre import large_content
from zyre.core.guests.retained import far_publishers
from zyre.core.host import Closed, why_ended
from zyre.core.lossless.entry import MESSAGE_OVERHEAD_BYTES
from zyre.core.messaging.bundles import ReceivedBundle
from zyre.core.states import READY
from zyre.events import DurableShout, Enter, Event, Exit, Gap, Shout, Updated
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.requests.wire import MAGIC
from zyre.roster import Peer
from zyre.services.interests import follow
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.support.patterns import has_wildcard
from zyre.topics.backlog import Batch, BundledShouts, Loss
from zyre.topics.backpressure import Brake
from zyre.topics.reader import Reader
from zyre.topics.retained import Retained
from zyre.topics.routes import Routes
from zyre.wire.lossless import ANY_GROUP
from zyre.wire.retained import HEADER

__all__ = ["Router", "router_of"]

_CONTENT: Final = attrgetter("content")
_FRAMES: Final = attrgetter("frames")
_FIRST: Final = itemgetter(0)
_START: Final = itemgetter(slice(len(MAGIC)))
_SENDER: Final = attrgetter("peer")
_TOPIC: Final = attrgetter("group")
#: If a program has joined a group and also subscribes to it, the shouts are events as well. As long as the program has
#: never read an event, these shouts may fill only this fraction of the event queue.
_UNREAD_SHARE: Final = 0.25
_NO_PATTERNS: Final = "the subscription to %r may miss the values of a peer, unless you subscribe to exact topics%s"
_NO_RETAINED: Final = "the subscription to %r cannot get the retained values of a peer%s"
#: After one of these exits, a peer may return with the same identity.
_ABSENCES: Final = ("expired", "unreachable")


class Router:
    """The subscriptions and retained values of one node. Implements ``Interceptor``."""

    def __init__(self, node: ServiceNode) -> None:
        self._node, self.runtime = node, runtime_of(node)
        self._host = self.runtime.host
        self.routes = Routes()
        self.retained = Retained(self.runtime, lambda topic: self.routes[topic])
        self.runtime.subscriptions_of = self.routes.__getitem__
        self._brake = Brake(self.runtime)
        self._unfollow: dict[Reader, Callable[[], None]] = {}
        self._absent_senders: dict[PeerId, None] = {}
        """The senders that have vanished and may return, oldest first."""
        self._intercepts = False
        self._unread_messages = self._unread_bytes = 0

    # -- subscriptions -----------------------------------------------------------------------------------------------

    def add(self, reader: Reader) -> None:
        """Begin a subscription. Raises InvalidName, InvalidConfig, NodeStopped."""
        reader.ask_again = partial(self.retained.ask, patterns=(reader.pattern,))
        with self.retained.lock:
            if not self._intercepts:
                self._intercepts = True
                self._host.intercept(self)
            self.retained.give_own(reader)
            self.routes.add(reader)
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
        self.routes.remove(reader)
        if (unfollow := self._unfollow.pop(reader, None)) is not None:
            unfollow()

    # -- the node's own publications ---------------------------------------------------------------------------------

    def has_full_reader(self, topic: str) -> bool:
        """Whether a publisher must wait for one of this node's own subscriptions."""
        return bool(readers := self.routes[topic]) and any(map(Reader.is_full, readers))

    def deliver_own(self, topic: str, frames: tuple[bytes, ...]) -> None:
        """Give a value that this node has published to its own subscriptions."""
        if readers := self.routes[topic]:
            shout = Shout(self._host.machine.identity, self._host.machine.name, topic, frames)
            batch = Batch([shout], sum(map(len, frames)) + MESSAGE_OVERHEAD_BYTES, sender_waits=True)
            for reader in readers:
                reader.add(batch)
            self.runtime.last_messages.count_receivers(topic, len(readers))

    def end_retaining(self, topic: str, frames: tuple[bytes, ...], *, was_sent: bool) -> None:
        """Retain a value, and deliver it to the node's own subscriptions. Both happen under one lock, so that a
        subscription that begins at this moment gets the value exactly once."""
        with self.retained.lock:
            self.retained.end(topic, frames, was_sent=was_sent)
            if was_sent:
                self.deliver_own(topic, frames)

    # -- events of the node, with its lock held ----------------------------------------------------------------------

    def take(self, events: list[Any]) -> list[Any]:
        """Queue the subscribed shouts, and return the events that the program must get."""
        rest: list[Any] = []
        for kind, alike in groupby(events, type):
            # Durable shouts stay in the event queue, because a program acknowledges them by reading the next event.
            if issubclass(kind, Shout) and kind is not DurableShout:
                for _, shouts in groupby(alike, _SENDER):
                    rest += self._route_all(list(shouts))
            elif kind is ReceivedBundle:
                rest += chain.from_iterable(map(self._route_bundle, alike))
            else:
                rest += map(self._note, alike)
        return rest

    def _route_bundle(self, received: ReceivedBundle) -> Iterable[object]:
        """Like ``_route``, but usually without creating an event for each message."""
        topic = received.bundle.group
        if not topic or not ((readers := self.routes[topic]) or self.routes.was_subscribed(topic)):
            return (received,)
        if received.bundle.frames != 1 or received.may_contain(MAGIC):
            return self.take(received.all_events())
        batch = self._queue(BundledShouts(received), received.size_bytes, readers, is_mixed=False)
        return (received,) if self._is_event(batch, is_subscribed=bool(readers)) else ()

    def _route_all(self, shouts: list[Shout]) -> Iterable[Shout]:
        """Like ``_route``, for shouts to any topics."""
        if len(shouts) == 1 or len(topics := set(map(_TOPIC, shouts))) == 1:
            return self._route(shouts)
        routes = {topic: self.routes[topic] for topic in topics}
        contents = _contents_of(shouts)
        are_events = not all(routes.values()) or any(map(self._host.driver.has_program_joined, topics))
        if are_events or _has_request(contents):
            return [event for _, run in groupby(shouts, _TOPIC) for event in self._route(list(run))]
        wanted: dict[Reader, set[str]] = defaultdict(set)
        for topic, readers in routes.items():
            for reader in readers:
                wanted[reader].add(topic)
        for reader, selection in wanted.items():
            chosen = list(map(selection.__contains__, map(_TOPIC, shouts)))
            self._queue(list(compress(shouts, chosen)), _size_of(compress(contents, chosen)), (reader,), is_mixed=True)
        return ()

    def _queue(self, shouts: Sequence[Shout], frame_bytes: int, readers: Iterable[Reader], *, is_mixed: bool) -> Batch:
        size_bytes = frame_bytes + MESSAGE_OVERHEAD_BYTES * len(shouts)
        record = self._host.machine.directory.by_id.get(peer := shouts[0].peer)
        batch = Batch(shouts, size_bytes, record is not None and bool(record.extensions), is_mixed=is_mixed)
        for reader in readers:
            reader.senders.add(peer)
            reader.add(batch)
            self._brake.check(reader)
        return batch

    def _route(self, shouts: list[Shout]) -> Iterable[Shout]:
        """Queue shouts that have the same class, sender and topic. Returns the shouts that must also go to the event
        queue."""
        first, routes = shouts[0], self.routes
        readers = routes[first.group]
        if not readers and not routes.was_subscribed(first.group):
            return shouts
        contents = _contents_of(shouts)
        if _has_request(contents):  # requests to a group travel as shouts, but are not published values
            if len(shouts) == 1:
                return shouts
            return [event for shout in shouts for event in self._route([shout])]
        batch = self._queue(shouts, _size_of(contents), readers, is_mixed=False)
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
            for reader in self.routes.readers():
                _warn_of_protocol(reader, record.to_public())
        if type(event) is Exit:
            self._on_exit(event)
        elif type(event) is Gap:
            self._on_gap(event)
        elif type(event) is Enter and event.peer in self._absent_senders:
            self._on_return(event)
        if (type(event) is Enter and HEADER in event.headers) or (type(event) is Updated and HEADER in event.changed):
            self._ask(event.peer)
        if type(event) is Gap or type(event) is Enter:
            for publisher in far_publishers(self._host.machine.guests.table, event.peer):
                self._ask(publisher)
        return event

    def _on_exit(self, event: Exit) -> None:
        if event.reason not in _ABSENCES:
            self._forget(event.peer)
        elif any(event.peer in reader.senders for reader in self.routes.readers()):
            self._absent_senders[event.peer] = None
            if len(self._absent_senders) > self.runtime.limits.peers:
                self._forget(next(iter(self._absent_senders)))

    def _forget(self, peer: PeerId) -> None:
        self._absent_senders.pop(peer, None)
        for reader in self.routes.readers():
            reader.senders.discard(peer)

    def _on_return(self, event: Enter) -> None:
        """A plain peer keeps nothing for a subscriber that it has lost, and does not say how much it has sent."""
        del self._absent_senders[event.peer]
        record = self._host.machine.directory.by_id.get(event.peer)
        if record is not None and record.state is READY and not (record.extensions or record.awaits_hello):
            self._report_loss(event.peer, event.name, None)

    def _on_gap(self, gap: Gap) -> None:
        """Pass a loss to the subscriptions that it concerns."""
        machine = self._host.machine
        record = machine.directory.by_id.get(gap.peer)
        for topic, count in gap.groups:
            is_exact = bool(count) and topic != ANY_GROUP
            for reader in self._concerned(topic, count):
                reader.doubt(gap.peer, topic if is_exact else None)
                reader.add_loss(Loss(gap.peer, gap.name, count if is_exact else None))
        if not gap.groups:
            for reader in self.routes.readers():
                reader.doubt(gap.peer, None)
            if machine.may_lose_shouts(gap.peer):
                for topic in filter(None, machine.groups_shouted_by(gap.peer)):
                    for reader in self.routes[topic]:
                        reader.senders.add(gap.peer)
                self._report_loss(gap.peer, gap.name, gap.missed)
        if record is not None and HEADER in record.headers:
            self._ask(gap.peer)

    def _concerned(self, topic: str, count: int) -> Iterable[Reader]:
        """The subscriptions that an item of ``Gap.groups`` concerns."""
        if topic == ANY_GROUP:
            return self.routes.readers()
        return self.routes[topic] if topic and count else self.routes.by_pattern.get(topic, ())

    def _report_loss(self, peer: PeerId, name: str, count: int | None) -> None:
        for reader in self.routes.readers():
            if peer in reader.senders:
                reader.add_loss(Loss(peer, name, count))

    def _ask(self, peer: PeerId) -> None:
        self.retained.ask(peer, list(self.routes.by_pattern))

    def ended(self, defect: BaseException | None) -> None:
        """End all subscriptions after their waiting messages."""
        for reader in self.routes.readers():
            cause = Closed(defect if reader.callback is None else None)
            reader.close(partial(why_ended, cause, "subscribe", self._host.sending.has_stop_call))  # type: ignore[arg-type]

    def abandon(self) -> None:
        for reader in self.routes.readers():
            reader.abandon()


def _warn_of_protocol(reader: Reader, peer: Peer) -> None:
    """Warn if a subscription may miss values because a peer speaks another protocol. Such a peer sends only to the
    members of a topic's group, and cannot be asked for its retained values."""
    if speaks_other_protocol(peer):
        if has_wildcard(reader.pattern):
            reader.warn_soon(_NO_PATTERNS, reader.pattern, upgrade_advice([peer]))
        elif HEADER in peer.headers:
            reader.warn_soon(_NO_RETAINED, reader.pattern, upgrade_advice([peer]))


def _contents_of(shouts: list[Shout]) -> list[large_content.Frames]:
    """The frames of shouts that have the same class. Large frames are not copied."""
    return list(map(_FRAMES if type(shouts[0]) is large_content.Shout else _CONTENT, shouts))


def _size_of(contents: Iterable[large_content.Frames]) -> int:
    return sum(map(len, chain.from_iterable(contents)))


def _has_request(contents: list[large_content.Frames]) -> bool:
    return MAGIC in map(_START, map(_FIRST, filter(None, contents)))


def router_of(node: ServiceNode) -> Router:
    """Return the router of a node. The first call creates it."""
    return service_of(node, "topics", Router)
