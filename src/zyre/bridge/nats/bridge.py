"""Connects groups of a cluster with a NATS server."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Collection, Iterable
from typing import Any, Final
from urllib.parse import unquote

from nats.aio.msg import Msg

import zyre
from zyre.bridge.broker import MOST_PEERS, SIGN, SILENCE, BrokerBridge, parse_address, tls_context
from zyre.bridge.broker_records import Labels, PeerRecord
from zyre.bridge.nats.connection import Connection, Server
from zyre.bridge.nats.outbox import Message
from zyre.bridge.nats.subjects import Subjects, escape
from zyre.errors import ZyreError
from zyre.events import Enter, Event, Exit, Join, Leave, Updated
from zyre.identity import PeerId

__all__ = ["NatsBridge"]

#: Default port of NATS servers.
_PORT: Final = 4222
#: Shortest interval in seconds between two lists. Changes in between are published together.
_PAUSE: Final = 0.2


class NatsBridge(BrokerBridge):
    """Connects ``groups`` with the NATS server at ``url``: ``nats://HOST``, or ``tls://HOST`` with TLS. A user, a
    password and a port may be given: ``nats://USER:PASSWORD@HOST:4223``. A user without a password is a token.

    Args:
        groups: names or patterns, such as ``lab-*``.
        subject: common beginning of all subjects. By default ``zyre``, or ``zyre.CLUSTER`` for a cluster with a name.
        ca: file with the certificates to trust, for a server with a certificate that the system does not know.

    Raises InvalidConfig, InvalidName.
    """

    _labels = Labels("Zyre-Peer", "Zyre-Number", "Zyre-Frames")
    _topics: Subjects

    def __init__(
        self,
        node: zyre.Node,
        url: str,
        groups: Collection[str],
        *,
        subject: str | None = None,
        ca: str | os.PathLike[str] | None = None,
    ) -> None:
        parts = parse_address(url, "nats", "tls")
        cluster = node._host.machine.cluster
        self._topics = Subjects(subject or (f"zyre.{escape(cluster)}" if cluster else "zyre"))
        host, port = parts.hostname, parts.port or _PORT
        super().__init__(node, f"nats {host}", f"nats {host}:{port} {self._topics.base}", groups)
        self._heard: dict[str, float] = {}
        """For each bridge of another cluster, the time at which its latest list of peers arrived."""
        self._listed: frozenset[PeerId] = frozenset()
        """The peers in the latest list that this bridge has published."""
        self._last_list = b""
        self._listed_at = 0.0
        self._has_changed = threading.Event()
        self._lister = threading.Thread(target=self._keep_listing, name="zyre-bridge-peers", daemon=True)
        user, password = (None if text is None else unquote(text) for text in (parts.username, parts.password))
        by_name = [self._topics.peers, *map(self._topics.group, self._names)]
        own = [self._topics.all] if self._groups - self._names else by_name
        self._connection = Connection(
            Server(host, port, tls_context(parts, "tls", ca), user, password),
            [*own, self._topics.whispers],
            self._on_message,
            self._on_change,
        )

    # -- life ----------------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Connect in the background, and again whenever the connection is lost."""
        self._connection.start()
        self._thread.start()
        self._lister.start()

    def stop(self) -> None:
        """Tell the other bridges that this cluster's peers are gone, and disconnect. Messages that could not be sent
        count as dropped. A second call does nothing."""
        if self._over.is_set():
            return
        self._take_last_messages()
        self._over.set()
        self._has_changed.set()
        was_active = self.active
        self._remove_guests()
        if was_active and not self.problem:
            self._send_list(self._topics.peers, ())
        self._connection.stop()
        lost = sum(self._labels.number in message.headers for message in self._connection.outbox.left())
        self._counts["sent"] -= lost
        self._counts["dropped"] += lost

    def _on_active(self) -> None:
        for record in self._records.values():
            self._represent(record)
        self._last_list = b""
        self._has_changed.set()

    def _on_change(self, problem: str) -> None:
        """Called when the connection to the server begins or ends. ``problem`` is the reason why there is no
        connection, or empty if there is one."""
        self.problem = problem
        if not problem:  # ask the other bridges for their peers, and send them the peers of this cluster
            self._connection.send(Message(self._topics.peers, b"", {}, reply=self._topics.peers))
            self._last_list = b""
            self._has_changed.set()

    # -- from the groups to the server: called in the thread of the node's guests --------------------------------------

    def _introduce(self, uuid: PeerId) -> None:
        if uuid not in self._listed:
            self._talkers.add(uuid)
            self._list_peers()

    def _on_membership(self, event: Event) -> None:
        if isinstance(event, (Enter, Updated, Join, Leave, Exit)):
            if isinstance(event, Join):
                self._join((event.group,))
            self._has_changed.set()

    def _publish(self, topic: str, payload: bytes, fields: dict[str, str]) -> bool:
        return self._connection.send(Message(topic, payload, fields))

    # -- the list of peers ---------------------------------------------------------------------------------------------

    def _keep_listing(self) -> None:
        """Publish the list of peers and leave empty groups, after each change and every 30 s. Runs in a thread of its
        own."""
        while not self._over.is_set():
            self._has_changed.wait(SIGN)
            self._has_changed.clear()
            self._leave_empty_groups()
            if not self.problem:
                self._list_peers()
            self._forget_dead_bridges()
            self._over.wait(_PAUSE)

    def _give_sign(self) -> None:
        """Do nothing: ``_keep_listing`` repeats the list of peers."""

    def _list_peers(self) -> None:
        """Publish the list of peers, unless an equal one was published a moment ago."""
        with self._guard:
            if not self.active or self._over.is_set():
                return
            records = self._peers_here()
            payload = self._encode(records)
            now = time.monotonic()
            if payload != self._last_list or now - self._listed_at >= SIGN:
                self._last_list, self._listed_at = payload, now
                self._listed = frozenset(record.uuid for record in records)
                self._connection.send(Message(self._topics.peers, payload, {}))

    def _peers_here(self) -> list[PeerRecord]:
        """The peers of this cluster that other clusters must know."""
        peers = () if self._guest is None else self._guest.peers
        return [record for peer in peers if (record := self._record_of(peer)) is not None]

    def _encode(self, records: Iterable[PeerRecord]) -> bytes:
        peers = [{"uuid": record.uuid, **record.fields()} for record in records]
        head = {"bridge": self.node.uuid, "guest": self._uuid}
        payload = json.dumps({**head, "peers": peers}).encode()
        if len(payload) > self._connection.longest:  # the list is too long for one message: leave out the headers
            peers = [{**peer, "headers": {}} for peer in peers]
            payload = json.dumps({**head, "peers": peers}).encode()
        return payload

    def _send_list(self, subject: str, records: Iterable[PeerRecord]) -> None:
        self._connection.send(Message(subject, self._encode(records), {}))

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
            self._deliver(subject, message.data, message.headers or {}, target)

    def _on_peers(self, message: Msg) -> None:
        """Answer a request for the list of peers, or process the list of another bridge."""
        with self._guard:
            if message.reply:
                if self.active:
                    self._send_list(message.reply, self._peers_here())
                return
            try:
                fields: Any = json.loads(message.data)
                bridge = PeerId.parse(fields["bridge"])
                found = [
                    PeerRecord.read(peer["uuid"], peer, bridge, self._admits) for peer in fields["peers"][:MOST_PEERS]
                ]
                guest = str(fields.get("guest", ""))
            except (ValueError, TypeError, KeyError, RecursionError, ZyreError):
                return  # any program can publish on a server
            self._meet(bridge, guest)
            self._take_list(bridge, {record.uuid: record for record in found if record is not None})

    def _take_list(self, bridge: str, records: dict[PeerId, PeerRecord]) -> None:
        """Process the list of peers that another bridge has published. Called with the lock held."""
        if self._is_node_here(bridge):  # the other bridge is in this cluster, so its peers are known
            return
        for uuid in [uuid for uuid, known in self._records.items() if known.bridge == bridge and uuid not in records]:
            del self._records[uuid]
            self._remove_far_peer(uuid)
        self._heard.pop(bridge, None)
        for uuid, record in records.items():
            known = self._records.get(uuid)
            if known is None and len(self._records) >= MOST_PEERS:
                continue
            self._records[uuid] = record
            self._heard[bridge] = time.monotonic()
            if known is None or known._replace(bridge=bridge) != record or uuid not in self._far:
                self._represent(record)

    def _forget_dead_bridges(self) -> None:
        with self._guard:
            now = time.monotonic()
            for bridge in [bridge for bridge, heard in self._heard.items() if now - heard > SILENCE]:
                self._take_list(bridge, {})
