"""The state machine of a gossip service. A service is a hub for its own clients and a client of other hubs, and has one
table of tuples (key-value pairs). It floods each change to its neighbours, like CZMQ's zgossip (``src/zgossip.c`` in
CZMQ). Unlike zgossip, it also has versions, deletions, expiry and anti-entropy.

It speaks ZGOSSIP with CZMQ nodes, and an extended protocol (zyre.wire.discovery.gossip) with services of this package.
This module only routes messages; the other modules of this folder make the decisions.

A restarted hub gets all tuples back from its clients within three seconds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from zyre.config import GossipConfig
from zyre.core.effects import CloseLink
from zyre.core.gossip.czmq_tuples import Adoption
from zyre.core.gossip.effects import ClientLost, Delivery, GossipEffect, GossipReport, OpenRemote
from zyre.core.gossip.hubs import HubLink, Hubs
from zyre.core.gossip.neighbours import Neighbour
from zyre.core.gossip.outbox import Outbox
from zyre.core.gossip.own_protocol import OwnProtocol
from zyre.core.gossip.publications import Publications
from zyre.core.gossip.transitions import CLIENT_RULES, HUB_RULES, Action, Phase
from zyre.core.gossip.tuple_table import TupleTable
from zyre.core.timers import NEVER, Deadlines
from zyre.errors import DecodeError
from zyre.wire.discovery import gossip, zgossip

__all__ = ["GossipCounters", "GossipMachine"]


@dataclass(slots=True)
class GossipCounters:
    received: int = 0
    """Number of messages from hubs (services to which this one has connected) and clients."""
    violations: int = 0
    """Number of messages that could not be decoded, or were not allowed in the current state of the session."""
    invalid_sent: int = 0
    invalid_received: int = 0
    echoes: int = 0
    """Number of tuples (key-value pairs) that CZMQ nodes have sent back after they had received them from this
    service."""
    reconnects: int = 0
    """Number of connections to hubs that were lost or refused, and are tried again."""
    clients_refused: int = 0


class GossipMachine:
    """One gossip service, which shares a table of key-value pairs with other services. ``node`` is its identity: 16
    random bytes, chosen at each start. ``epoch`` is the time of day that corresponds to a ``now`` of 0."""

    def __init__(self, node: bytes, config: GossipConfig, epoch: float = 0.0) -> None:
        self.node = node
        self.counters = GossipCounters()
        self.table = TupleTable(node, config, epoch)
        self.client_timeout: float | None = None
        self._config = config
        self._hubs = Hubs(config)
        self._clients: dict[bytes, Neighbour] = {}
        self._client_timeouts: Deadlines[bytes] = Deadlines()
        self._adoption = Adoption(self.table, config, self._czmq_neighbours)
        self._publications = Publications(node, self.table)
        self._outbox = Outbox(self.table, self._neighbours)
        self._own_protocol = OwnProtocol(node, self.table, config, self._adoption, self._publications, self._outbox)
        self._beat_at = NEVER
        self._expire_after = -NEVER
        """No tuple expires before this time. It is set when this computer wakes from sleep, to give the publishers'
        heartbeats time to arrive."""

    # -- calls of the application ------------------------------------------------------------------------------------

    def connect(self, endpoint: str, now: float, public_key: str | None = None) -> None:
        """Connect to a hub (another gossip service, which accepts connections), and reconnect after failures. If the
        hub was given before, this only replaces its public key."""
        self._start_beating(now)
        self._hubs.add(endpoint, public_key, now)
        self._check_hubs(now)

    def disconnect(self, endpoint: str, now: float) -> None:
        """Close the connection to a hub permanently."""
        hub = self._hubs.remove(endpoint)
        if hub is not None:
            self._close(hub, now)

    def publish(self, key: str, value: str, now: float, *, ttl: float = 0.0, lasting: bool = False) -> bool:
        """Publish a tuple (a key-value pair). Returns False if the table is full or the value is too large.

        If ``ttl`` is above 0, the tuple expires after that many seconds. Otherwise it exists as long as this service
        runs or, if ``lasting``, without a time limit.
        """
        self._start_beating(now)
        lease = 0.0 if lasting else self._config.lease
        if ttl:
            self._publications.forget(key)
            record = self.table.publish(key, value, now, lease=0.0, ttl=ttl)
        elif self._publications.is_current(key, value, lease):
            return True
        else:
            record = self._publications.publish(key, value, now, lease)
        self._outbox.spread([record] if record else [], now)
        return record is not None

    def unpublish(self, key: str, now: float) -> bool:
        """Delete a tuple (a key-value pair) from all gossip services of this package. Returns False if the key has no
        tuple. CZMQ nodes keep the tuple, because their protocol has no message for deletions."""
        self._publications.forget(key)
        record = self.table.withdraw(key, now)
        if record is not None:
            self._outbox.spread([record], now)
        return record is not None

    def expire_clients_after(self, seconds: float | None, now: float) -> None:
        """Set the time of silence after which a client is forgotten, like CZMQ's setting ``server/timeout``. If
        ``seconds`` is infinity, silence never counts. If it is None, a client is forgotten when its connection is
        lost."""
        self.client_timeout = seconds
        self._client_timeouts.clear()
        for client in self._clients:
            self._client_timeouts.add(now + (self._config.probe if seconds is None else seconds), client)

    @property
    def has_unsent(self) -> bool:
        """Whether closing this service now would lose a tuple that is meant to outlive it, because no other service has
        got the tuple yet.

        That is the case if this service has hubs to connect to, but no neighbour is connected, and no hub has replied
        since the tuple was published.
        """
        if not len(self._hubs) or any(neighbour.is_connected for neighbour in self._neighbours()):
            return False
        last_seen = max(hub.last_seen for hub in self._hubs)
        return any(not record.lease and record.published_at > last_seen for record in self.table.live())

    def leave(self, now: float) -> None:
        """Stop this service: delete the tuples that must not outlive it, and close the connections to hubs."""
        for key in self._publications.ending():
            self.unpublish(key, now)
        for hub in self._hubs:
            self._close(hub, now)

    def _start_beating(self, now: float) -> None:
        if self._beat_at == NEVER:
            self._beat_at = now + self._config.beat

    def _beat(self, now: float) -> None:
        """Send a heartbeat, and do the periodic maintenance."""
        self._beat_at = now + self._config.beat
        self._outbox.spread(list(self._publications.renew(now)), now)
        self._outbox.spread(self._adoption.sweep(self.node, now), now)
        self.table.leases.forget_before(now - self._config.remember, self.table.owners())
        self._own_protocol.beat()

    # -- received messages and timeouts ------------------------------------------------------------------------------

    def receive_frames(self, frames: Sequence[bytes], now: float) -> None:
        """Handle a message from a client, as received by the ROUTER socket: the client's identity and one frame."""
        self.counters.received += 1
        if len(frames) != 2:
            self.counters.violations += 1
            return
        client, frame = frames
        neighbour = self._clients.get(client) or self._new_client(client, now)
        if neighbour is None:
            return
        neighbour.last_seen = now
        try:
            if gossip.is_own(frame):
                self._on_own_command_of_client(neighbour, client, frame, now)
            else:
                self._on_command_of_client(neighbour, client, frame, now)
        except DecodeError:
            self.counters.violations += 1

    def receive_reply(self, link: int, frame: bytes, now: float) -> None:
        """Handle a message from a hub, a gossip service to which this one has connected."""
        self.counters.received += 1
        hub = self._hubs.at(link)
        if hub is None or hub.neighbour is None:
            return
        self._hubs.on_message(hub, now)
        try:
            if gossip.is_own(frame):
                self._on_own_command_of_hub(hub, hub.neighbour, frame, now)
            else:
                self._on_command_of_hub(hub, hub.neighbour, frame, now)
        except DecodeError:
            self.counters.violations += 1

    def receive_report(self, report: GossipReport, now: float) -> None:
        """Handle a report of the I/O layer about a lost connection."""
        if isinstance(report, ClientLost):
            self._clients.pop(report.client, None)
            return
        hub = self._hubs.at(report.link)
        if hub is not None:
            self.counters.reconnects += 1
            self._close(hub, now)

    def handle_timeout(self, now: float) -> None:
        """Handle all timeouts that are due.

        If the call is very late, this computer has probably slept and missed the heartbeats of other services. The
        expiry of tuples is then postponed, so that new heartbeats can arrive first.
        """
        if now - self.next_timeout() > self._config.patience:
            self._expire_after = now + self._config.patience
        if not now < self._expire_after:
            self.table.pass_time(now)
        self._check_hubs(now)
        for client in self._client_timeouts.due(now):
            self._check_client(client, now)
        for record in self._adoption.settle(now):
            self._publications.forget(record.key)
            self._outbox.spread([record], now)
        if not now < self._beat_at:
            self._beat(now)
        self._own_protocol.forward_beats(now)

    def next_timeout(self) -> float:
        """Time at which ``handle_timeout`` must be called; infinity if no timeout is pending."""
        return min(
            max(self.table.next_at, self._expire_after),
            self._hubs.next_at,
            self._client_timeouts.next_at,
            self._adoption.next_at,
            self._beat_at,
            self._own_protocol.next_at,
        )

    def take_effects(self) -> list[GossipEffect]:
        """Remove and return the pending requests to the I/O layer, in order."""
        taken, self._outbox.effects = self._outbox.effects, []
        return taken

    def take_events(self) -> list[Delivery]:
        """Remove and return the pending events for the application, in order."""
        taken, self.table.events = self.table.events, []
        return taken

    @property
    def sent(self) -> int:
        """Number of messages sent to hubs and clients."""
        return self._outbox.sent

    @property
    def resyncs(self) -> int:
        """Number of times that this service's table was compared with that of another service."""
        return self._own_protocol.resyncs

    @property
    def suppressed(self) -> int:
        """Number of tuples from CZMQ nodes that were ignored because they had been deleted."""
        return self._adoption.suppressed

    # -- messages of clients, for which this service is the hub ------------------------------------------------------

    @property
    def clients(self) -> int:
        return len(self._clients)

    def _new_client(self, client: bytes, now: float) -> Neighbour | None:
        if len(self._clients) >= self._config.neighbours:
            self.counters.clients_refused += 1
            return None
        self._start_beating(now)
        self._clients[client] = Neighbour(client, now)
        self._client_timeouts.add(
            now + (self._config.probe if self.client_timeout is None else self.client_timeout), client
        )
        return self._clients[client]

    def _check_client(self, client: bytes, now: float) -> None:
        """Check whether a client is still there.

        If ``client_timeout`` is set, forget the client when it has been silent for that long. Otherwise probe a silent
        client with a PONG. ZGOSSIP has no message to which a client must reply, but the I/O layer reports an error if
        the PONG cannot be sent.
        """
        neighbour = self._clients.get(client)
        if neighbour is None:
            return
        if self.client_timeout is not None:
            if now < neighbour.last_seen + self.client_timeout:
                self._client_timeouts.add(neighbour.last_seen + self.client_timeout, client)
            else:
                del self._clients[client]
            return
        if not now < neighbour.last_seen + self._config.probe:
            self._outbox.send(neighbour, zgossip.encode_command(zgossip.PONG))
        self._client_timeouts.add(now + self._config.probe, client)

    def _on_command_of_client(self, neighbour: Neighbour, client: bytes, frame: bytes, now: float) -> None:
        match HUB_RULES[neighbour.phase, zgossip.read_command(frame)]:
            case Action.START_SESSION:
                self._start_session(neighbour, client, now)
            case Action.PONG:
                self._outbox.send(neighbour, zgossip.encode_command(zgossip.PONG))
            case Action.TAKE:
                self._take_czmq_tuple(neighbour, frame, now)
            case _:
                self._refuse(neighbour, client)

    def _start_session(self, neighbour: Neighbour, client: bytes, now: float) -> None:
        neighbour.forget()
        neighbour.phase = Phase.CONNECTED
        neighbour.is_ours = client.startswith(gossip.MARK) and not self._config.plain
        if neighbour.is_ours:
            self._outbox.send(neighbour, gossip.encode_welcome(self.node, self.table.root))
            self._own_protocol.send_known_beats(neighbour, now)
        else:
            self._outbox.send_missing(neighbour, now)

    def _refuse(self, neighbour: Neighbour, client: bytes) -> None:
        self.counters.invalid_sent += 1
        self._outbox.send(neighbour, zgossip.encode_command(zgossip.INVALID))
        self._clients.pop(client, None)

    def _on_own_command_of_client(self, neighbour: Neighbour, client: bytes, frame: bytes, now: float) -> None:
        message = gossip.read_message(frame)
        if not neighbour.is_ours:
            if client.startswith(gossip.MARK):  # this hub does not know the client, probably after a restart
                self._refuse(neighbour, client)
            else:
                self.counters.violations += 1
        elif message == gossip.PULSE:
            self._outbox.send(neighbour, gossip.encode_root(gossip.ECHO, self.table.root))
        elif message == gossip.SUMMARY:
            self._own_protocol.list_differences(neighbour, frame, now)
        else:
            self._own_protocol.receive(neighbour, message, frame, now)

    # -- connections to hubs, at which this service is a client ------------------------------------------------------

    @property
    def hubs(self) -> int:
        """Number of connected hubs."""
        return sum(neighbour.phase is Phase.CONNECTED for neighbour in self._hubs.neighbours())

    def _check_hubs(self, now: float) -> None:
        for hub in self._hubs:
            if hub.neighbour is not None and not now < hub.gone_at:
                self.counters.reconnects += 1
                self._close(hub, now)
                hub.due = now
            if now < hub.due:
                continue
            if hub.neighbour is None:
                self._open(hub, now)
            else:
                self._ping(hub.neighbour)
            hub.due = now + self._config.ping

    def _open(self, hub: HubLink, now: float) -> None:
        neighbour, link = self._hubs.open(hub, now)
        identity = b"" if self._config.plain else gossip.MARK + self.node + link.to_bytes(4, "big")
        self._outbox.effects.append(OpenRemote(link, hub.endpoint, identity, hub.public_key))
        self._say_hello(neighbour)

    def _say_hello(self, neighbour: Neighbour) -> None:
        """Start a session with HELLO and PING. The hub answers HELLO with its tuples, and PING with PONG. So the PONG
        marks the end of the tuples."""
        for command in (zgossip.HELLO, zgossip.PING):
            self._outbox.send(neighbour, zgossip.encode_command(command))

    def _ping(self, neighbour: Neighbour) -> None:
        if neighbour.is_ours:
            self._outbox.send(neighbour, gossip.encode_root(gossip.PULSE, self.table.root))
        else:
            self._outbox.send(neighbour, zgossip.encode_command(zgossip.PING))

    def _close(self, hub: HubLink, now: float) -> None:
        link = self._hubs.close(hub, now)
        if link is not None:
            self._outbox.effects.append(CloseLink(link, True))

    def _on_command_of_hub(self, hub: HubLink, neighbour: Neighbour, frame: bytes, now: float) -> None:
        match CLIENT_RULES[neighbour.phase, zgossip.read_command(frame)]:
            case Action.TAKE if neighbour.phase is Phase.START and self._has_newer(hub, zgossip.decode_publish(frame)):
                # The hub's value is outdated, so ignore it. This service sends its newer value when the hub has sent
                # all its tuples.
                pass
            case Action.TAKE:
                self._take_czmq_tuple(neighbour, frame, now)
            case Action.SETTLE:
                neighbour.phase = Phase.CONNECTED
                self._outbox.send_missing(neighbour, now)
            case Action.RESTART_SESSION:
                self.counters.invalid_received += 1
                neighbour.forget()
                neighbour.is_ours = False
                self._say_hello(neighbour)
            case _:
                pass

    def _has_newer(self, hub: HubLink, item: zgossip.Publish) -> bool:
        """Whether the local application has published a key since this service last received a message from a CZMQ hub.
        If so, the hub's value for the key is outdated: a hub begins each session by sending all its tuples, however old
        they are."""
        known = self.table.get(item.key)
        return known is not None and known.is_live and known.published_at > hub.last_seen

    def _on_own_command_of_hub(self, hub: HubLink, neighbour: Neighbour, frame: bytes, now: float) -> None:
        message = gossip.read_message(frame)
        if self._config.plain or not (neighbour.is_ours or message == gossip.WELCOME):
            self.counters.violations += 1
        elif message == gossip.WELCOME:
            node, root = gossip.decode_welcome(frame)
            if node == self.node:  # this service is connected to itself
                self.disconnect(hub.endpoint, now)
                return
            self._own_protocol.welcome(neighbour, root, now)
        elif message == gossip.ECHO:
            self._own_protocol.echo(neighbour, gossip.decode_root(frame))
        elif message == gossip.LISTING:
            self._own_protocol.apply_listing(neighbour, frame, now)
        else:
            self._own_protocol.receive(neighbour, message, frame, now)

    # -- tuples from CZMQ nodes --------------------------------------------------------------------------------------

    def _take_czmq_tuple(self, neighbour: Neighbour, frame: bytes, now: float) -> None:
        item = zgossip.decode_publish(frame)
        if neighbour.note_received(item.key, item.value, now):
            record = self._adoption.take(neighbour.place, item.key, item.value, now)
            if record is not None:
                self._publications.forget(item.key)
                self._outbox.spread([record], now)
            elif self.table.get(item.key) is None:
                # The table has not stored the tuple, for example because it is full. Do not record that the neighbour
                # has the tuple either, or refused tuples could fill the memory.
                neighbour.has.pop(item.key, None)
            return
        self.counters.echoes += 1
        known = self.table.get(item.key)
        if known is not None and item.key not in neighbour.sent_values:
            self._outbox.publish_to(neighbour, known, now)

    # -- all connected clients and hubs ------------------------------------------------------------------------------

    def _neighbours(self) -> Iterator[Neighbour]:
        yield from self._clients.values()
        yield from self._hubs.neighbours()

    def _czmq_neighbours(self) -> Iterator[Neighbour]:
        return (neighbour for neighbour in self._neighbours() if not neighbour.is_ours)
