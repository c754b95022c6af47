"""Common code of the bridges to MQTT brokers and NATS servers.

A cluster is a set of nodes that see each other. In the connected groups, the broker appears as a separate peer, called
a *guest*, which this node represents. So the node itself need not join the groups, and its program gets no events of
them. If a cluster has several bridges to one broker, they share this guest. Only one node at a time can represent a
guest, so only one bridge is active: the last one that added the guest. The other bridges wait until the guest is gone.

If several clusters have a bridge to the same broker, the peers of each cluster appear as guests in the others, by the
rules of ``route``. The guest that stands for the broker has the same UUID in all clusters: each bridge proposes one,
and the smallest wins. If another bridge has another protocol number, its peers do not become guests here, because they
could then use files and shared folders. Their messages arrive like those of any other client of the broker.

Bridges publish heartbeats on the broker. Two bridges know that they share a broker when they receive each other's
heartbeats; the address doesn't matter. So two brokers that are both called ``localhost`` each get an active bridge, and
one broker with two addresses, or two connected brokers, get only one. On NATS, each account of a server counts as a
separate broker.

Any client of a broker can claim any identity. So the broker's guest and the peers behind it are strangers, unless the
bridge's node admits everybody: because it is open, or in a secured cluster.
"""

from __future__ import annotations

import logging
import random
import secrets
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from math import inf
from typing import ClassVar, Final, NamedTuple, Protocol, Self

from zyre.bridge import retained
from zyre.bridge.broker_numbering import Numbering
from zyre.bridge.broker_outbox import BrokerOutbox, Message
from zyre.bridge.broker_peers import MAX_PEERS, BrokerPeers
from zyre.bridge.broker_records import Labels, PeerRecord, join_frames, read_identity, split_frames
from zyre.bridge.broker_transit import Transit
from zyre.bridge.dropped import renamed
from zyre.bridge.own_node import OwnNode, Way
from zyre.bridge.route import WEAKEST, Crossing, Selection, claim_of, offered, route_of
from zyre.bridge.wire import FarPeer, Shout, Whisper
from zyre.config import SAME_UUID
from zyre.core.guests.limits import MAX_GROUPS, MAX_GROUPS_BYTES
from zyre.core.guests.loss_notice import is_notice
from zyre.core.guests.visibility import public_headers
from zyre.core.host import Lifecycle
from zyre.core.peers.followers import PATTERNS_HEADER, format_for_guest
from zyre.errors import NodeStopped, ZyreError
from zyre.guests.fields import is_internal
from zyre.identity import PeerId
from zyre.node import Node
from zyre.peer_versions import other_version
from zyre.process.forks import abandon_in_child
from zyre.roster import Peer
from zyre.services.runtime import runtime_of
from zyre.valid_names import check_collection, check_group
from zyre.version import PROTOCOL
from zyre.wire.guests import BROKER, NO_NODE_HEADER, ROUTE_HEADER, STRANGER_HEADER, is_far
from zyre.wire.retained import is_about_retained

__all__ = [
    "CONNECTING",
    "FLUSH_TIMEOUT",
    "BROKER_RESTART_DELAY",
    "HEARTBEAT_TIMEOUT",
    "BrokerBridge",
    "BrokerStatistics",
]

_log = logging.getLogger("zyre")

#: Intervals in seconds: how often the bridge's thread runs its timers, and how often it checks for changed peers and
#: whether this bridge must become the active one.
_TIMER_INTERVAL, _CHECK_INTERVAL = 0.2, 0.5
#: Two sites may be connected both by a trunk and by a broker, so the same update can arrive twice at different times.
#: We assume that the slower path is at most this many seconds behind the faster one.
_MAX_PATH_DELAY_DIFFERENCE: Final = 1.0
#: Duplicates of shouts without a sequence number are recognised by their content. If this node represents the sender,
#: it looks back this many seconds for an equal shout that came by another path. So for this long after one of several
#: routes has failed, a repeated message can be mistaken for a duplicate.
_DUPLICATE_TIMEOUT: Final = 60.0
#: Interval in seconds between the heartbeats that an active bridge publishes on the broker.
HEARTBEAT_INTERVAL: Final = 30.0
#: If an active bridge sends no heartbeat for this many seconds, the other bridges treat it as gone. This is more than
#: three intervals, because heartbeats can be lost.
HEARTBEAT_TIMEOUT: Final = 3 * HEARTBEAT_INTERVAL + 5
#: Value of ``BrokerBridge.problem`` until the first attempt to connect has ended.
CONNECTING: Final = "not connected yet"
#: After a restart, a broker delivers messages only to the clients that have already reconnected. So a bridge holds back
#: its queued messages for this many seconds. Other bridges need up to 2 s to reconnect (their longest retry delay).
BROKER_RESTART_DELAY: Final = 3.0
#: Longest time in seconds that ``stop`` waits until the broker has confirmed the last messages.
FLUSH_TIMEOUT: Final = 3.0
#: Characters that make a group name a pattern.
_WILDCARDS: Final = frozenset("*?[")


class BrokerStatistics(NamedTuple):
    """Counters since the start of the bridge."""

    sent: int
    """Messages passed to the broker."""
    received: int
    """Messages passed from the broker to the groups."""
    dropped: int
    """Messages that were lost because the broker refused them, or because a queue of this bridge was full."""
    missed: int
    """Messages of other bridges that did not arrive here, for instance because a queue of the broker was full."""


class _Topics(Protocol):
    """The names of a broker's topics."""

    def group(self, name: str) -> str:
        """The topic for the messages of a group."""

    def whisper(self, uuid: str) -> str:
        """The topic for messages to one peer."""


class BrokerBridge(ABC):
    """Connects groups with a message broker. Each protocol, such as MQTT, has a subclass. Private methods are called
    with the lock ``_guard`` held; see ``_take``."""

    _labels: ClassVar[Labels]
    _topics: _Topics
    _outbox: BrokerOutbox

    def __init__(self, node: Node, name: str, groups: Collection[str], others: Iterable[str] = ()) -> None:
        """``name`` is the name of the guest, the peer that stands for the broker in this cluster. ``groups`` are names
        or patterns of the connected groups. ``others`` are further groups that the guest joins; their messages are not
        sent to the broker."""
        self.node = node
        self.problem = CONNECTING
        """The reason why there is no connection to the broker; empty if there is one."""
        self._name = name
        self._trust = runtime_of(node).host.machine.trust
        self._uuid = _new_identity()
        """The UUID of the guest that stands for the broker. It changes if another bridge proposes a smaller one; see
        ``_meet``."""
        self._has_heartbeats: bool | None = None
        """Whether the broker's access rules let bridges receive each other's heartbeats. While this is None (not known
        yet), the bridge doesn't become active."""
        self._last_seen: dict[str, float] = {}
        """The time of the latest heartbeat of each other bridge, by the UUID of its node."""
        self._asked_at = -inf
        """When this bridge last asked the others for a heartbeat. This is only needed on NATS, which doesn't retain
        messages for new clients."""
        self._is_next = True
        """Whether this bridge takes over even if another one is active. True until its first activation, so the bridge
        that started last wins."""
        self._former: str | None = None
        """The node of the bridge that this one has replaced."""
        self._claim = 0
        self._active_at = self._check_at = self._heartbeat_at = self._closed_at = 0.0
        self._groups = frozenset(map(check_group, check_collection("groups", groups)))
        selection = Selection(tuple(self._groups))
        self._crossing = Crossing(selection, selection)
        self._names = frozenset(filter(_WILDCARDS.isdisjoint, self._groups))
        """The groups that were given by name, and not by a pattern."""
        self._guest_groups = self._names.union(others)
        """The groups that the guest for the broker is always in."""
        self._headers = {NO_NODE_HEADER: BROKER}
        """The headers of the broker's guest. They list the group patterns, so that the guest also receives shouts to
        matching groups that have no members."""
        if patterns := sorted(self._groups - self._names):
            self._headers[PATTERNS_HEADER] = format_for_guest(patterns)
        self._left_out: list[str] = []
        self._other_versions: set[str] = set()
        """The bridges with another protocol that were reported, by the UUID of their node."""
        self._peers = BrokerPeers(self._is_node_here)
        self._talkers: dict[PeerId, Peer] = {}
        """Peers that have sent messages to the broker. We publish their descriptions even if they are in no connected
        group, so that receivers know the sender."""
        self._elsewhere: dict[PeerId, float] = {}
        """Peers that another bridge of this site represents, each with a deadline. If one of them leaves, the broker
        may still have its description for a moment. So we don't add the peer as our guest before the deadline."""
        self._strangers: dict[PeerId, tuple[float, list[Whisper | Shout]]] = {}
        """Senders for which no description has arrived yet, each with a deadline and the messages that are held until
        then."""
        self._transit = Transit()
        self._guessed_place = random.random()
        self._numbering = Numbering(secrets.token_hex(4))
        self._sent = self._received = self._missed = 0
        self._guard = threading.RLock()
        self._over, self._bell = threading.Event(), threading.Event()
        self._own_node = OwnNode(node, self._bell.set, self._gets_itself)
        self._thread = threading.Thread(target=self._run, name="zyre-bridge", daemon=True)

    @abstractmethod
    def start(self) -> None:
        """Connect in the background, and again whenever the connection is lost."""

    @abstractmethod
    def _disconnect(self) -> None:
        """Send the waiting messages if that is possible in time, and disconnect. Called without the lock."""

    @abstractmethod
    def _publish(self, message: Message) -> None:
        """Send a message to the broker, now or when there is a connection."""

    @abstractmethod
    def _announce(self, changed: Collection[PeerRecord], gone: Collection[PeerId]) -> None:
        """Publish the descriptions of new and changed peers, and withdraw those of the peers that are ``gone``."""

    @abstractmethod
    def _send_heartbeat(self) -> None:
        """Publish a heartbeat for the other bridges on the broker. It carries the UUID that this bridge uses for the
        broker's guest."""

    def _on_active(self) -> None:
        """Called when this bridge has become the active one."""
        self._peers.own, self._peers.near = self._peers.near, {}

    def _on_query(self, query: Whisper, now: float) -> None:  # noqa: B027 (not all brokers retain messages)
        """Called when a peer asks the broker's guest for retained values."""

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Send the last messages, remove this bridge's peers here and on the broker, and disconnect. Messages that
        could not be sent count as dropped. A second call does nothing."""
        with self._guard:
            if self._over.is_set():
                return
            self._asked_at = -inf  # we are stopping, so don't wait for the heartbeats of other bridges
            with suppress(NodeStopped):
                self._own_node.attend()  # makes the node hand us the messages that it has batched
                self._pass_messages(time.monotonic())
                self._check(time.monotonic())
            self._over.set()
            self._bell.set()
            self._set_descriptions({})
            with suppress(NodeStopped):
                self._own_node.close()
        self._disconnect()

    def abandon(self) -> None:
        """Mark the bridge as stopped in a forked child, without disconnecting: the connection and the peers belong to
        the parent."""
        self._guard, self._over = threading.RLock(), threading.Event()  # a thread of the parent may have held them
        self._over.set()

    @property
    def active(self) -> bool:
        """Whether this bridge forwards messages. If a cluster has several bridges to one broker, only one of them is
        active."""
        return self._own_node.owner_of(self._uuid) is self and not self._own_node.is_ended

    def statistics(self) -> BrokerStatistics:
        """Return the counters of this bridge."""
        lost, unsent = self._outbox.dropped, self._own_node.dropped
        if self._over.is_set():
            lost += len(self._outbox.left())
            unsent += sum(map(len, self._transit.waiting.values()))
        return BrokerStatistics(self._sent - lost, self._received, lost + unsent, self._missed)

    def _take(self, topic: str, job: Callable[[], object]) -> None:
        """Call ``job`` with the lock held, unless the bridge has stopped. Errors are only logged: any program can
        publish on a broker, and a bad message must not stop the bridge."""
        try:
            with self._guard, suppress(NodeStopped):
                if not self._over.is_set():
                    job()
        except ZyreError as error:
            _log.warning("the bridge ignores a message on %s: %s", topic, error)
        except Exception:
            _log.exception("the bridge failed for a message on %s", topic)

    def _start_thread(self) -> None:
        abandon_in_child(self)
        self._thread.start()

    def _run(self) -> None:
        while not self._over.is_set():
            self._bell.wait(_TIMER_INTERVAL)
            self._bell.clear()
            self._take(self._name, lambda: self._poll(time.monotonic()))

    def _poll(self, now: float) -> None:
        if self._pass_messages(now) or now >= self._check_at:
            self._check(now)
        if self.active and not self.problem and now >= self._heartbeat_at:
            self._heartbeat_at = now + HEARTBEAT_INTERVAL
            self._send_heartbeat()

    def _check_soon(self) -> None:
        self._check_at = 0.0
        self._bell.set()

    # -- the guests ------------------------------------------------------------------------------------------------

    def _meet(self, guest: str, bridge: str = "") -> None:
        """Process a heartbeat of another bridge, which proposes ``guest`` as the UUID of the broker's guest. If that
        UUID is smaller than ours, adopt it, so that all bridges on one broker end up with the same UUID."""
        now = time.monotonic()
        if bridge and (bridge in self._last_seen or len(self._last_seen) < MAX_PEERS):
            if bridge not in self._last_seen and not self._is_node_here(bridge):
                self._transit.wait_again()
            self._last_seen[bridge] = now
        if guest and guest != self._uuid and (uuid := PeerId.parse(guest)) < self._uuid:
            was_active, self._uuid, self._heartbeat_at = self.active, uuid, 0.0
            if was_active:
                self._activate(now)
            elif not self._is_next:
                # Give the active bridge time to adopt the new UUID. Otherwise we would find no guest with that UUID,
                # and take over.
                self._check_at = now + _CHECK_INTERVAL

    def _active_bridge(self) -> str | None:
        """Return the node that runs the active bridge of this cluster, that is, the node that represents the broker's
        guest.

        Returns None if that node has died (its guest stays visible for some seconds), or if the guest is only visible
        here through a trunk from another site.
        """
        guest = self._own_node.guest(self._uuid)
        if guest is None or route_of(guest.headers) or not self._is_node_here(guest.peer.via):
            return None
        return guest.peer.via

    def _check(self, now: float) -> None:
        """Become active if no other bridge is. Update the guests and the descriptions."""
        if self.active:
            self._check_at = now + _CHECK_INTERVAL
            self._represent(now)
            self._describe(self._own_node.peers(), now)
            return
        self._own_node.represent([Way(self, {}, ()), Way(self._peers, {}, ())], now)
        self._peers.own, self._peers.lost = {}, set()
        if (
            now < self._check_at
            or self.problem
            or self._has_heartbeats is None
            or runtime_of(self.node).host.lifecycle is Lifecycle.NEW
        ):
            return
        self._check_at, other = now + _CHECK_INTERVAL, self._active_bridge()
        is_silent = (
            other is not None
            and now > max(self._last_seen.get(other, self._active_at), self._closed_at) + HEARTBEAT_TIMEOUT
        )
        if is_silent and self._has_heartbeats and not self._is_next:
            self._uuid, other = _new_identity(), None  # that bridge is not on this broker any more
        if other is None or self._is_next:
            self._is_next, self._active_at, self._heartbeat_at = False, now, 0.0
            self._activate(now)
            self._on_active()
            self._describe(self._own_node.peers(), now)
        elif guest := self._own_node.guest(self._uuid):
            reason = "another bridge to this broker is active; give both the same groups"
            self._leave_out(sorted(self._guest_groups - guest.groups), reason)

    def _activate(self, now: float) -> None:
        known = self._own_node.guest(self._uuid)
        self._claim = max(time.time_ns(), claim_of(()), 0 if known is None else known.claim + 1)
        self._former = self._active_bridge()
        self._represent(now)

    def _represent(self, now: float) -> None:
        """Make the node represent the broker, and the peers of other clusters, as guests in this cluster."""
        own = FarPeer(0, self._uuid, self._name, self._headers, self._joined_groups(), ())
        ways = [Way(self, {self._uuid: self._judged(own)}, (), self._claim)]
        self._elsewhere = {uuid: until for uuid, until in self._elsewhere.items() if now < until}
        by_claim: dict[int | None, dict[PeerId, FarPeer]] = {None: {}}
        for uuid, record in self._peers.far.items():
            if self._own_node.gateway_of(uuid):
                self._elsewhere[uuid] = now + _MAX_PATH_DELAY_DIFFERENCE
            # Skip a peer that has just left by another path.
            if self._own_node.guest(uuid) or uuid not in self._elsewhere:
                by_claim.setdefault(self._claim_to(record), {})[uuid] = self._judged(record.far_peer())
        # Listing the broker twice in the route gives this path the high cost of a broken connection. So any working
        # route over trunks is preferred to the broker.
        ends = str(self.node.uuid), str(self._uuid), str(self._uuid)
        lost, self._peers.lost = self._peers.lost, set()
        for claim, peers in by_claim.items():
            ways.append(Way(self._peers, peers, ends, claim, admits=self._admits, lost=lost))
        self._own_node.represent(ways, now, self._former)

    def _judged(self, far: FarPeer) -> FarPeer:
        """Mark a peer behind the broker as a stranger, unless this node admits everybody."""
        return far if self._trust.admits_all else far._replace(headers={**far.headers, STRANGER_HEADER: ""})

    def _claim_to(self, record: PeerRecord) -> int | None:
        """Return our priority for representing a peer behind the broker; see ``Way.claim``.

        The priority is the lowest if we aren't connected, or if a trunk represents the peer with groups that the broker
        doesn't carry. That trunk keeps the peer even while it is broken, because messages for those groups are queued
        there.
        """
        known = self._own_node.guest(record.uuid)
        if self.problem:
            return WEAKEST
        if known is None or known.is_at_broker:
            return None
        has_only_patterns = not record.groups and PATTERNS_HEADER in known.headers
        return WEAKEST if has_only_patterns or not known.groups <= record.groups else None

    def _joined_groups(self) -> tuple[str, ...]:
        """Return the groups that the broker's guest must join: those given by name, and existing groups that match a
        pattern. Groups beyond the limits of a guest are left out, with a warning."""
        # The list is cut from the end, so the groups of real nodes come first. A group of a guest may be unused: the
        # guests of two brokers each stay in a group as long as the other one is a member.
        members = [self.node.groups, *(peer.groups for peer in self.node.peers.nodes)]
        members += [peer.groups for peer in self.node.peers if peer.via and peer.uuid != self._uuid]
        members += [record.groups for record in self._peers.far.values() if record.uuid != self._uuid]
        present = dict.fromkeys(group for groups in members for group in sorted(groups))
        groups, left_out = list(dict.fromkeys([*sorted(self._guest_groups), *filter(self._admits, present)])), []
        size = len("".join(groups).encode())
        while len(groups) > MAX_GROUPS or size > MAX_GROUPS_BYTES:
            left_out.append(groups.pop())
            size -= len(left_out[-1].encode())
        self._leave_out(left_out, "too many groups match its patterns")
        return tuple(groups)

    def _leave_out(self, groups: list[str], reason: str) -> None:
        if groups and groups != self._left_out:
            _log.warning("the bridge cannot connect the group %s: %s", groups[-1], reason)
        self._left_out = groups

    def _admits(self, group: str) -> bool:
        """Whether a group is connected with the broker."""
        return group in self._groups or self._crossing.admits(group)

    def _is_node_here(self, uuid: str) -> bool:
        """Whether a node of this cluster has this identity."""
        return uuid == self.node.uuid or ((peer := self.node.peers.get(uuid)) is not None and peer.via is None)

    # -- from the groups to the broker -----------------------------------------------------------------------------

    def _delay(self, now: float) -> float:
        """Return how many seconds to wait before publishing a shout or description that a bridge of another site may
        publish, too. The delay depends on the order of the bridges' UUIDs, so that two bridges don't publish at the
        same time."""
        if others := [bridge for bridge in self._last_seen if not self._is_node_here(bridge)]:
            place = sum(bridge > self.node.uuid for bridge in others) / len(others)
        elif self._has_heartbeats and now >= self._asked_at + _MAX_PATH_DELAY_DIFFERENCE:
            return 0.0
        else:  # there may be unknown bridges
            place = self._guessed_place
        return _MAX_PATH_DELAY_DIFFERENCE * (1 + place / 2)

    def _describe(self, present: Iterable[Peer], now: float, sender: PeerId | None = None) -> None:
        """Work out which peers the other clusters must know, and publish the descriptions that have changed."""
        peers = {peer.uuid: peer for peer in present}
        if left := self._talkers.keys() - peers.keys():  # a sender stays described while its messages wait
            waiting = {message.fields[self._labels.sender] for message in self._outbox.left()}
            for uuid in left - waiting - {sender for sender, _ in self._transit.waiting}:
                del self._talkers[uuid]
        peers = self._talkers | peers
        self._talkers = {  # forget a sender that has left its last connected group
            uuid: peers[uuid]
            for uuid, former in self._talkers.items()
            if any(map(self._admits, peers[uuid].groups)) or not any(map(self._admits, former.groups))
        }
        records = []
        for uuid, far in offered(
            peers.values(),
            lambda group: group if self._admits(group) else None,
            talkers=self._talkers,
            far=self._uuid,
            described={},
            unreached=self._own_node.with_claim(WEAKEST),
            pattern_there=self._crossing.pattern_there,
        ).items():
            headers = {**far.headers, ROUTE_HEADER: " ".join(far.route)} if far.route else far.headers
            if not self._trust.admits_all:
                headers = public_headers(headers)
            origin = self.node.uuid, self._uuid, SAME_UUID in peers[uuid].extensions
            records.append(PeerRecord(uuid, far.name, frozenset(far.groups), headers, *origin))
        self._set_descriptions(self._peers.choose(records, sender, self._delay(now), now))

    def _set_descriptions(self, records: dict[PeerId, PeerRecord]) -> None:
        before, self._peers.own = self._peers.own, records
        if before != records:
            changed = [record for uuid, record in records.items() if before.get(uuid) != record]
            for record in changed:
                self._peers.forget(record.uuid)
            self._announce(changed, [uuid for uuid in before if uuid not in records])

    def _pass_messages(self, now: float) -> bool:
        """Forward the node's new messages to the broker, and release held messages that are due. Returns whether any
        peer has appeared, left or changed."""
        heard = self._own_node.take(now)
        passed = [(self._own_node.owner_of(towards), message) for message, towards, *_ in heard.passed_on if towards]
        # A retained value that was granted to a peer behind a trunk may not be meant for the broker's clients.
        passed = [pair for pair in passed if not (isinstance(pair[1], Whisper) and is_about_retained(pair[1].content))]
        # The broker's guest receives every shout to a connected group itself. So we ignore the shouts that other
        # bridges forward to us, and those addressed to peers behind the broker: they would be duplicates.
        for owner, message in [*(pair for pair in passed if isinstance(pair[1], Whisper)), *heard.messages]:
            if isinstance(message, Shout | Whisper) and is_notice(message.content) and not self._is_for_nodes(message):
                continue
            if isinstance(message, Whisper) and owner is not None:
                # The clients of the broker know only shouts, so they get nothing about retained values.
                if message.receiver == self._uuid and is_about_retained(message.content):
                    self._on_query(message, now)
                elif retained.outgoing(message, self._crossing):
                    self._send(self._topics.whisper(message.receiver), message)
            elif isinstance(message, Shout) and owner is self and self._admits(message.group):
                self._on_shout(message, now)
        if not self._outbox.is_open:
            self._closed_at = now
            self._transit.leave_to_others()
        for stream in list(self._transit.waiting):
            # If another bridge has described the sender, it is nearer to it. Wait twice as long, so that it publishes
            # first.
            delay = self._delay(now) * (2 if stream[0] in self._peers.far else 1)
            is_returning = delay and self._outbox.connection and now < self._closed_at + BROKER_RESTART_DELAY + delay
            for shout in self._transit.due(stream, inf if is_returning else delay, now):
                self._send(self._topics.group(shout.group), shout)
        for sender in list(self._strangers):
            self._release(sender, now)
        return heard.has_changed

    def _is_for_nodes(self, message: Whisper | Shout) -> bool:
        """Whether a notice of losses may go to the broker. Its ordinary clients would take one for a message, so it
        must be a whisper to a node, about whispers or a connected group."""
        if not isinstance(message, Whisper) or message.receiver == self._uuid:
            return False
        return renamed(message, lambda group: group if self._admits(group) else None) is not None

    def _on_shout(self, shout: Shout, now: float) -> None:
        sender = self._talker(shout.sender)
        if sender is None or (sender.via and (is_far(sender.headers) or shout.sender in self._peers.far)):
            self._transit.offer(shout, self._active_at, now)
        elif self._transit.is_new(shout):
            self._send(self._topics.group(shout.group), shout)

    def _talker(self, sender: PeerId) -> Peer | None:
        """Return the sender of a message, and remember it: we must still describe it if it leaves while its message is
        queued."""
        if sender not in self._talkers and not self._own_node.is_ended:
            self._talkers |= {peer.uuid: peer for peer in self._own_node.peers_with(sender) if peer.uuid == sender}
        return self._talkers.get(sender)

    def _send(self, topic: str, message: Whisper | Shout) -> None:
        sender = message.sender
        if sender not in self._peers.own and sender not in self._peers.far and self.active and self._talker(sender):
            # Without a description, the other clusters could neither name the sender nor answer it.
            self._describe([self._talkers[sender], *self._own_node.peers_with(sender)], time.monotonic(), sender)
        labels, (payload, sizes) = self._labels, join_frames(message.content)
        fields = {labels.sender: str(message.sender), labels.number: self._numbering.next(topic)}
        fields[labels.identity] = f"{message.number:016x} {self._uuid}"
        if sizes:
            fields[labels.frames] = sizes
        self._sent += 1
        self._publish(Message(topic, payload, fields))

    # -- from the broker to the groups -----------------------------------------------------------------------------

    def _on_record(self, record: PeerRecord) -> None:
        if record.protocol != PROTOCOL:
            if record.bridge not in self._other_versions and len(self._other_versions) < MAX_PEERS:
                self._other_versions.add(record.bridge)
                advice = other_version("its bridge to this broker", record.protocol)
                _log.warning("%r and its cluster are not visible here, because %s", record.name, advice)
            return
        if record.uuid == self._uuid and self._is_node_here(record.bridge):
            # A bridge of this cluster published our own guest as a peer, before it knew that we share a broker.
            # Withdraw that description.
            self._announce((), [record.uuid])
        elif (better := self._peers.hear(record)) is not None:
            self._announce([better], ())
        if record.uuid in self._strangers:
            self._release(record.uuid, time.monotonic())
        self._check_soon()

    def _gets_itself(self, shout: Shout) -> bool:
        """Whether this bridge receives a shout directly from the broker: a client of the broker sent it, on a topic to
        which we subscribe."""
        return shout.sender == self._uuid and self._admits(shout.group)

    def _receive(self, topic: str, payload: bytes, fields: Mapping[str, str], target: str | PeerId) -> None:
        """Process a message to a group or a peer."""
        missed = self._numbering.missed_before(topic, fields.get(self._labels.number, ""))
        if missed is None:
            return
        self._missed += missed
        number, guest = read_identity(fields.get(self._labels.identity, ""))
        self._meet(guest)
        frames = split_frames(payload, fields.get(self._labels.frames, ""))
        sender = PeerId.parse(fields.get(self._labels.sender) or self._uuid)
        if not isinstance(target, PeerId):
            shout = Shout(sender, check_group(target), frames, number)
            is_known = sender != self._uuid and self._transit.hear(shout, time.monotonic())
            if not is_known or self._own_node.guest(sender):  # skip a duplicate if its sender has left since
                self._deliver(shout)
        elif self._leads_to(target):
            whisper = retained.incoming(Whisper(sender, target, frames, number), self._crossing)
            if whisper is not None:
                self._deliver(whisper)

    def _leads_to(self, receiver: PeerId) -> bool:
        """Whether the receiver of a whisper is reached through this bridge. If not, the bridge of another site delivers
        the whisper."""
        if receiver in self._peers.own or self._is_node_here(receiver):
            return True
        return receiver not in self._peers.far and self._own_node.gateway_of(receiver) is not None

    def _deliver(self, message: Whisper | Shout) -> None:
        sender, now = message.sender, time.monotonic()
        if not self.active or (self._own_node.guest(sender) is None and self._is_node_here(sender)):
            return
        if sender in self._strangers or not self._knows(sender, now):
            if sender not in self._strangers and len(self._strangers) >= MAX_PEERS:
                self._release(oldest := next(iter(self._strangers)), now, is_forced=True)
                self._strangers.pop(oldest, None)
            self._strangers.setdefault(sender, (now + _MAX_PATH_DELAY_DIFFERENCE, []))[1].append(message)
            self._release(sender, now)
        else:
            self._speak(message, now)

    def _knows(self, sender: PeerId, now: float) -> bool:
        """Whether a sender is a guest in this cluster. If its description has only just arrived, add it as a guest
        first."""
        if self._own_node.guest(sender) is None and sender in self._peers.far and self.active:
            self._elsewhere.pop(sender, None)
            self._represent(now)
        return self._own_node.guest(sender) is not None

    def _release(self, sender: PeerId, now: float, *, is_forced: bool = False) -> None:
        """Deliver the held messages of a sender as soon as its description has arrived. If the deadline passes first,
        or if ``is_forced``, deliver them with the broker's guest as their sender."""
        until, waiting = self._strangers[sender]
        if is_known := bool(waiting) and self._knows(sender, now):
            del self._strangers[sender]
        if is_known or is_forced or now >= until:
            for message in waiting:
                if is_known:
                    self._speak(message, now)
                else:
                    self._speak(message._replace(sender=self._uuid, number=0), now)
            waiting.clear()

    def _speak(self, message: Whisper | Shout, now: float) -> None:
        sender = self._own_node.guest(message.sender)
        if sender is not None and sender.is_vouched and not self._trust.admits_all and is_internal(message.content):
            return  # a trunk vouches for this sender, but any client of the broker can use its name
        since = (
            self._active_at
            if self._own_node.gateway_of(message.sender)
            else max(self._active_at, now - _DUPLICATE_TIMEOUT)
        )
        self._received += 1  # count before delivering, because a receiver may read the counters at once
        way = self if message.sender == self._uuid else self._peers
        if not self._own_node.deliver(message, way, since, now):
            self._received -= 1


def _new_identity() -> PeerId:
    """Return a new UUID for the broker's guest. The smallest UUID wins, and this one begins with the time, so starting
    a bridge doesn't change the UUID that running bridges use."""
    return PeerId(f"FFFF{time.time_ns():016X}{secrets.randbits(48):012X}")
