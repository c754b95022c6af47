"""Retained values, as in MQTT: gives late subscribers the last value of each topic. There is no broker, so each
publisher keeps its own values.

A node with retained values announces that in a header, and subscribers query it for the topics that match their
patterns. A reply is a lossless whisper, so it never overtakes a shout. A subscriber that has received the shout can
therefore drop the reply as a duplicate; see ``Reader.add_retained``.

Pages, devices and nodes behind bridges exchange the same messages with a publisher, as guests; see
``guest_subscribers`` and ``zyre.guests.retained``.

Strangers get a value only in the networks in which it was published; see ``core.admission.kept_values``.

A subscriber that has another value from the same publisher cannot tell whether that is older or newer than the reply.
So it sends a second query, ``Check``, to find out.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import Struct

from zyre.core.messaging.outcome import LOSSLESS, Outcome
from zyre.core.peers.groups import permits
from zyre.core.timers import NEVER
from zyre.events import Shout
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol
from zyre.roster import Peer
from zyre.services.runtime import Runtime
from zyre.services.work_thread import WorkThread
from zyre.support.patterns import has_wildcard, selects_group
from zyre.topics.backlog import Batch
from zyre.topics.guest_subscribers import GuestSubscribers, guest_may_get
from zyre.topics.reader import Reader
from zyre.wire import guests
from zyre.wire.retained import HEADER, Ask, Check, Latest, Value, decode, encode
from zyre.wire.services import RETAINED

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine
    from zyre.core.peers.peer import PeerRecord

__all__ = ["Retained"]

#: Seconds between two attempts to send the queries and replies that could not be sent yet.
_POLL_INTERVAL: Final = 0.01
#: Maximum number of received messages that wait to be handled. Further messages are dropped.
_MAX_PENDING: Final = 100_000
#: Maximum number of messages that are handled in one step, and of values that are sent to each node. The step holds a
#: lock that ``publish`` needs, so it must be short.
_MAX_MESSAGES_PER_STEP: Final = 200
#: The same limit for all guests together. A gateway cannot make a publisher wait, so this also sets the pace for it.
_MAX_GUEST_VALUES_PER_STEP: Final = 100


class _Kept(Struct, gc=False):
    frames: tuple[bytes, ...]
    published_at: float
    networks: set[str]


class _Query(NamedTuple):
    topic: str
    token: int | None = None
    """The token of a ``Check``. None for a query that came from an ``Ask``."""


def _permitted(peer: PeerId, topic: str, machine: NodeMachine) -> PeerRecord | None:
    """The record of a peer, if it is connected and its certificate allows a group."""
    record = machine.directory.by_id.get(peer)
    return record if record is not None and (record.permitted is None or permits(record.permitted, topic)) else None


def _may_get(peer: PeerId, topic: str, value: _Kept, machine: NodeMachine) -> bool:
    if (guest := machine.guests.table.by_id.get(peer)) is not None:
        return guest_may_get(guest, topic, value.networks, machine)
    record = _permitted(peer, topic, machine)
    return record is not None and machine.may_get_kept(record, topic, value.networks)


def _may_give(peer: PeerId, topic: str, machine: NodeMachine) -> bool:
    # The certificate of a guest's gateway was checked when the value arrived.
    record = machine.guests.table.by_id.get(peer) or _permitted(peer, topic, machine)
    return record is not None and machine.views.accepts(record, topic)


class Retained:
    """Stores the retained values of one node, and queries its peers for theirs. ``readers_of`` returns the
    subscriptions that match a topic."""

    def __init__(self, runtime: Runtime, readers_of: Callable[[str], Iterable[Reader]]) -> None:
        self._host, self._last_messages, self._readers_of = runtime.host, runtime.last_messages, readers_of
        self._thread = WorkThread(self._host, self._advance, self._host.now)
        self.lock = self._thread.lock
        """Protects the values. A thread that holds it may take the node's lock."""
        self._values: dict[str, _Kept] = {}
        self.latest: set[str] = set()
        """The topics for which the most recently published value was retained. When ``publish`` sends a value without
        ``retain``, it removes the topic from this set, without taking the lock."""
        self._sending: Counter[str] = Counter()
        """For each topic, the number of calls of ``publish`` that have not returned yet."""
        self._owed: dict[PeerId, dict[_Query, None]] = {}
        """For each peer, the queries that this node has not replied to yet, in their order of arrival."""
        self._inbox: deque[tuple[PeerId, Sequence[bytes], float]] = deque()
        self._queries: deque[tuple[PeerId, Ask | Check]] = deque()
        self._has_header = False
        self._guests = self._host.machine.guests.table.by_id
        self._guest_subscribers = GuestSubscribers(self._host.machine.guests.table, self._on_guest_subscription)
        with self._host.calling("publish") as driver:
            driver.pass_service(RETAINED, self._receive)

    # -- the publisher -----------------------------------------------------------------------------------------------

    def begin(self, topic: str) -> None:
        """Hold back the replies for a topic while its next value is being shouted, so that no reply overtakes the
        shout. The caller must call ``end`` afterwards."""
        if not self._has_header and self._host.machine.extensions:
            self._host.set_header(HEADER, "1")
        with self.lock:
            if not self._has_header and self._host.machine.extensions:
                self._host.subscribe(self._guest_subscribers, lambda machine: None)
                self._has_header = True
            self._sending[topic] += 1

    def end(self, topic: str, frames: tuple[bytes, ...], *, was_sent: bool) -> None:
        """Keep a value if it was sent. The caller holds ``lock``."""
        self._sending[topic] -= 1
        if not self._sending[topic]:
            del self._sending[topic]
        if was_sent:
            self.keep(topic, frames)

    def keep(self, topic: str, frames: tuple[bytes, ...]) -> None:
        """The caller holds ``lock``."""
        self._values[topic] = _Kept(frames, self._host.now(), self._host.machine.networks)
        self.latest.add(topic)

    def give_own(self, reader: Reader) -> None:
        """Give a new subscription the values of its own node. The caller holds ``lock``."""
        machine = self._host.machine
        for topic, value in self._values.items():
            if selects_group(reader.pattern, topic):
                batch = _batch_of(Shout(machine.identity, machine.name, topic, value.frames))
                reader.add_retained(batch, value.published_at)
                self._last_messages.count_receivers(topic, 1)

    def _on_guest_subscription(self, guest: PeerId, pattern: str) -> None:
        self._receive(guest, encode(Ask(pattern))[1:])

    def _on_ask(self, peer: PeerId, pattern: str) -> None:
        if has_wildcard(pattern):
            topics = [topic for topic in (*self._values, *self._sending) if selects_group(pattern, topic)]
        else:
            topics = [pattern] if pattern in self._values or pattern in self._sending else []
        self._owed.setdefault(peer, {}).update(dict.fromkeys(map(_Query, topics)))

    def _answer(self, peer: PeerId, queries: dict[_Query, None], limit: int) -> None:
        """Send a peer up to ``limit`` of the values that it has asked for, and remove the finished queries from
        ``queries``."""
        ready = (query for query in queries if not self._is_in_flight(query.topic))
        for query in list(islice(ready, limit)):
            topic, token = query
            value = self._values.get(topic) if token is None or topic in self.latest else None
            # ``host.ask`` also flushes the batched shouts, so the reply cannot overtake them.
            if value is not None and self._host.ask(partial(_may_get, peer, topic, value)):
                age = int((self._host.now() - value.published_at) * 1e6)
                answer = Value(age, topic, value.frames) if token is None else Latest(token, topic, value.frames)
                self._last_messages.count_receivers(topic, 1)
                if not self._send(peer, answer):
                    return
            del queries[query]

    def _is_in_flight(self, topic: str) -> bool:
        """Whether the shout of a topic's last value may not have been sent yet, so that a reply would overtake it."""
        return topic in self._sending or self._last_messages.has_queued

    # -- the subscriber ----------------------------------------------------------------------------------------------

    def ask(self, peer: PeerId, patterns: Iterable[str]) -> None:
        """Ask a peer for its values, in the background. The caller may hold the node's lock."""
        self._queries.extend((peer, Ask(pattern)) for pattern in patterns)
        self._thread.wake()

    def _send_queries(self) -> None:
        roster = self._host.roster
        for peer, query in dict.fromkeys(self._queries.popleft() for _ in range(len(self._queries))):
            if _retains(roster.get(peer)) and not self._send(peer, query):
                self._queries.append((peer, query))

    def _on_value(self, sender: Peer, topic: str, frames: tuple[bytes, ...], published_at: float) -> None:
        # ``host.ask`` waits for the node's lock. When it returns, all shouts that arrived before this value have
        # reached their subscriptions, so duplicates can be detected.
        if self._host.ask(partial(_may_give, sender.uuid, topic)):
            batch = _batch_of(Shout(sender.uuid, sender.name, topic, frames))
            doubts = [reader.add_retained(batch, published_at) for reader in self._readers_of(topic)]
            if any(doubts):
                self._queries.append((sender.uuid, Check(math.ceil(self._host.now() * 1e6), topic)))

    def _on_latest(self, sender: Peer, latest: Latest) -> None:
        if self._host.ask(partial(_may_give, sender.uuid, latest.topic)):
            batch = _batch_of(Shout(sender.uuid, sender.name, latest.topic, latest.content))
            for reader in self._readers_of(latest.topic):
                reader.add_latest(batch, min(latest.token / 1e6, self._host.now()))

    # -- both --------------------------------------------------------------------------------------------------------

    def _send(self, peer: PeerId, message: Ask | Value | Check | Latest) -> bool:
        """Returns False if the queue to the peer is full."""
        frames, guest = encode(message), self._guests.get(peer)
        if guest is not None and guest.peer.via != self._host.machine.identity:
            # A plain whisper to a guest could overtake the shouts that wait in the lossless stream to its gateway.
            peer, frames = guest.peer.via, (*guests.encode(guests.RelayedWhisper(guests.SENDER, peer.octets)), *frames)
        return self._host.sending.whisper_nowait(peer, frames, LOSSLESS) is not Outcome.BLOCKED

    def _receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        if len(self._inbox) < _MAX_PENDING:
            self._inbox.append((peer, frames, self._host.now()))
            self._thread.wake()

    def _handle(self, peer: PeerId, frames: Sequence[bytes], arrived_at: float) -> None:
        message = decode(frames)
        if isinstance(message, Ask):
            self._on_ask(peer, message.pattern)
        elif isinstance(message, Check):
            if message.topic in self.latest:
                self._owed.setdefault(peer, {})[_Query(message.topic, message.token)] = None
        elif message is not None and (sender := self._host.roster.get(peer)) is not None:
            if isinstance(message, Latest):
                self._on_latest(sender, message)
            else:
                self._on_value(sender, message.topic, message.content, arrived_at - message.age / 1e6)

    def _advance(self) -> float:
        for _ in range(min(len(self._inbox), _MAX_MESSAGES_PER_STEP)):
            self._handle(*self._inbox.popleft())
        self._send_queries()
        roster, left_for_guests = self._host.roster, _MAX_GUEST_VALUES_PER_STEP
        for peer, topics in self._owed.items():
            if peer in self._guests:
                before = len(topics)
                self._answer(peer, topics, left_for_guests)
                left_for_guests -= before - len(topics)
            else:
                self._answer(peer, topics, _MAX_MESSAGES_PER_STEP)
        self._owed = {peer: topics for peer, topics in self._owed.items() if topics and roster.get(peer) is not None}
        return self._host.now() + _POLL_INTERVAL if self._inbox or self._queries or self._owed else NEVER


def _retains(peer: Peer | None) -> bool:
    """Whether a peer can be queried for retained values."""
    if peer is None or HEADER not in peer.headers:
        return False
    return (
        bool(peer.extensions) if peer.via is None else guests.is_far(peer.headers) and not speaks_other_protocol(peer)
    )


def _batch_of(shout: Shout) -> Batch:
    return Batch([shout], sum(map(len, shout.content)), is_retained=True)
