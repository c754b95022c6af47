"""Connects groups of a cluster with a NATS server."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Collection
from hashlib import sha256
from typing import Any, Final
from urllib.parse import unquote

from nats.aio.msg import Msg

from zyre.bridge.broker import HEARTBEAT_TIMEOUT, BrokerBridge
from zyre.bridge.broker_address import parse_address, tls_context
from zyre.bridge.broker_outbox import Message
from zyre.bridge.broker_peers import MAX_PEERS
from zyre.bridge.broker_records import Labels, PeerRecord
from zyre.bridge.nats.connection import Connection, Server
from zyre.bridge.nats.subjects import Subjects, escape
from zyre.errors import ZyreError
from zyre.identity import PeerId
from zyre.node import Node
from zyre.services.runtime import runtime_of
from zyre.wire.guests import ROUTE_HEADER

__all__ = ["NatsBridge"]

#: Default port of NATS servers.
_PORT: Final = 4222
#: A bridge publishes the list of all its peers after each change, but at most once in this many seconds.
_MIN_LIST_INTERVAL: Final = 0.2


class NatsBridge(BrokerBridge):
    """Connects ``groups`` with the NATS server at ``url``: ``nats://HOST``, or ``tls://HOST`` with TLS. A user, a
    password and a port may be given: ``nats://USER:PASSWORD@HOST:4223``. A user without a password is a token.

    Args:
        groups: names or patterns, such as ``lab-*``.
        subject: common beginning of all subjects. By default ``zyre``, or ``zyre.CLUSTER`` for a cluster with a name.
        ca: file with the certificates to trust, for a server with a certificate that the system does not know.

    Raises InvalidConfig, InvalidName.
    """

    _labels = Labels("Zyre-Peer", "Zyre-Number", "Zyre-Frames", "Zyre-Id")
    _topics: Subjects

    def __init__(
        self,
        node: Node,
        url: str,
        groups: Collection[str],
        *,
        subject: str | None = None,
        ca: str | os.PathLike[str] | None = None,
    ) -> None:
        parts = parse_address(url, "nats", "tls")
        cluster = runtime_of(node).host.machine.cluster
        self._topics = Subjects(subject or (f"zyre.{escape(cluster)}" if cluster else "zyre"))
        host, port = parts.hostname, parts.port or _PORT
        super().__init__(node, f"nats {host}", groups)
        self._listed: frozenset[PeerId] = frozenset()
        """The peers in the latest list that this bridge has published."""
        self._listed_at = 0.0
        user, password = (None if text is None else unquote(text) for text in (parts.username, parts.password))
        self._user = "" if password is None else user
        """The user name is part of the broker's identity, because users can have separate NATS accounts. If two users
        share an account, their bridges receive each other's heartbeats, and agree on one identity."""
        by_name = [self._topics.peers, *map(self._topics.group, self._names)]
        own = [self._topics.all] if self._groups - self._names else by_name
        self._connection = Connection(
            Server(host, port, tls_context(parts, "tls", ca), user, password),
            [*own, self._topics.whispers],
            self._on_message,
            self._on_change,
        )
        self._outbox = self._connection.outbox

    # -- life ----------------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Connect in the background, and again whenever the connection is lost."""
        self._connection.start()
        self._start_thread()

    def _disconnect(self) -> None:
        self._connection.stop()

    def _on_change(self, problem: str) -> None:
        """Called when the connection to the server begins or ends. ``problem`` is the reason why there is no
        connection, or empty if there is one."""
        with self._guard:
            self.problem = problem
            if problem:
                return
            # All bridges to one server derive the same UUID for its guest, before they have heard of each other.
            if self._has_heartbeats is None:
                self._has_heartbeats = True
                place = f"{self._connection.server_id} {self._topics.base} {self._user}"
                self._uuid = PeerId.parse("FFFF" + sha256(place.encode()).hexdigest()[:28])
            self._asked_at = time.monotonic()
            self._publish(Message(self._topics.peers, b"", {}, is_value=True, reply=self._topics.peers))
            if self.active:
                self._send_heartbeat()
            self._check_soon()

    def _check(self, now: float) -> None:
        self._has_heartbeats = self._has_heartbeats and self._connection.has_lists
        super()._check(now)
        for bridge in [bridge for bridge, heard in self._last_seen.items() if now - heard > HEARTBEAT_TIMEOUT]:
            del self._last_seen[bridge]
            for uuid in self._peers.of(bridge):
                self._peers.lose(uuid)
            self._take_list(bridge, ())

    # -- from the groups to the server -----------------------------------------------------------------------------

    def _publish(self, message: Message) -> None:
        sender = message.fields.get(self._labels.sender)
        if sender not in self._listed and sender in self._peers.own:
            self._send_heartbeat()
        self._connection.send(message)

    def _announce(self, changed: Collection[PeerRecord], gone: Collection[PeerId]) -> None:
        self._heartbeat_at = min(self._heartbeat_at, self._listed_at + _MIN_LIST_INTERVAL)
        if self._over.is_set():
            self._send_heartbeat()

    def _send_heartbeat(self) -> None:
        self._listed, self._listed_at = frozenset(self._peers.own), time.monotonic()
        self._send_list(self._topics.peers)

    def _send_list(self, subject: str) -> None:
        peers = [{"uuid": record.uuid, **record.fields()} for record in self._peers.own.values()]
        head = {"bridge": self.node.uuid, "guest": self._uuid}
        payload = json.dumps({**head, "peers": peers}).encode()
        if len(payload) > self._connection.longest:  # the list is too long for one message: leave out the headers
            for peer in peers:
                peer["headers"] = {name: value for name, value in peer["headers"].items() if name == ROUTE_HEADER}
            payload = json.dumps({**head, "peers": peers}).encode()
        self._publish(Message(subject, payload, {}, is_value=True))

    # -- from the server to the groups: called in the thread of the connection -----------------------------------------

    def _on_message(self, message: Msg) -> None:
        self._take(message.subject, lambda: self._process(message))

    def _process(self, message: Msg) -> None:
        subject, last = message.subject, message.subject.rpartition(".")[2]
        if subject == self._topics.peers:
            self._on_peers(message)
            return
        target = PeerId.parse(last) if subject == self._topics.whisper(last) else self._topics.group_of(subject)
        if target is not None and (isinstance(target, PeerId) or self._admits(target)):
            self._receive(subject, message.data, message.headers or {}, target)

    def _on_peers(self, message: Msg) -> None:
        """Answer a request for the list of peers, or process the list of another bridge."""
        if message.reply:
            if self.active:
                self._send_list(message.reply)
            return
        try:
            fields: Any = json.loads(message.data)
            bridge = PeerId.parse(fields["bridge"])
            found = [PeerRecord.read(peer["uuid"], peer, bridge, self._admits) for peer in fields["peers"][:MAX_PEERS]]
            guest = str(fields.get("guest", ""))
        except ValueError, TypeError, KeyError, RecursionError, ZyreError:
            return  # any program can publish on a server
        self._meet(guest, bridge)
        self._take_list(bridge, [record for record in found if record is not None])

    def _take_list(self, bridge: str, records: Collection[PeerRecord]) -> None:
        for uuid in self._peers.of(bridge):
            self._peers.forget(uuid)
        for record in records:
            self._on_record(record)
        self._check_soon()
