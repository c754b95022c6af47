"""Common code of the bridges to MQTT brokers and NATS servers.

A cluster is a set of nodes that see each other. In the connected groups, the broker appears as a separate peer, called
a *guest*, which this node represents. So the node itself need not join the groups, and its program gets no events of
them. If a cluster has several bridges to one broker, they share this guest. Only one node at a time can represent a
guest, so only one bridge is active: the last one that added the guest. The other bridges wait until the guest is gone.

If several clusters have a bridge to the same broker, the peers of each cluster appear as guests in the others.
"""

from __future__ import annotations

import hashlib
import logging
import os
import secrets
import socket
import ssl
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, ClassVar, Final, NamedTuple, Protocol, Self
from urllib.parse import urlsplit

import zyre
from zyre.bridge.broker_numbering import Numbering
from zyre.bridge.broker_records import Labels, PeerRecord, join_frames, split_frames
from zyre.bridge.route import Crossing, Selection
from zyre.config import SAME_UUID
from zyre.core.guests.limits import GROUPS, within_limit
from zyre.errors import InvalidConfig, NodeStopped, UsageError, ZyreError
from zyre.events import Event, Exit, Shout, Whisper
from zyre.guests import Guest, Guests
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.valid_names import check_collection, check_group

__all__ = [
    "CONNECTING",
    "MOST_PEERS",
    "RETURN",
    "SIGN",
    "SILENCE",
    "BrokerBridge",
    "BrokerStatistics",
    "parse_address",
    "refusal_of",
    "tls_context",
]

_log = logging.getLogger("zyre")

#: Seconds between two checks whether another bridge is still active.
_CHECK: Final = 1.0
#: Interval in seconds at which an active bridge shows the others that it is there.
SIGN: Final = 30.0
#: If an active bridge gives no sign for this number of seconds, it counts as gone. It is more than three intervals,
#: because messages can be lost.
SILENCE: Final = 3 * SIGN + 5
#: Largest number of peers of other clusters that this bridge shows in its own cluster as guests.
MOST_PEERS: Final = 500
#: Value of ``BrokerBridge.problem`` until the first attempt to connect has ended.
CONNECTING: Final = "not connected yet"
#: Delay in seconds before a bridge sends its waiting messages to a restarted broker. The broker delivers them only to
#: clients that have connected again, and other bridges need up to 2 s for that (their longest retry delay).
RETURN: Final = 3.0
#: Timeout in seconds: a bridge that stops first waits until the last messages of the groups are processed.
_LAST_MESSAGES: Final = 5.0
#: Characters that make a group name a pattern.
_WILDCARDS: Final = frozenset("*?[")


class BrokerStatistics(NamedTuple):
    """Counters since the start of the bridge."""

    sent: int
    """Messages passed to the broker."""
    received: int
    """Messages passed from the broker to the groups."""
    dropped: int
    """Messages that were lost because a queue was full: the queue to the broker, or the queue from the node to this
    bridge."""
    missed: int
    """Messages of other bridges that did not arrive here, for instance because a queue of the broker was full."""


class _Topics(Protocol):
    """The names of a broker's topics."""

    def group(self, name: str) -> str:
        """The topic for the messages of a group."""

    def whisper(self, uuid: str) -> str:
        """The topic for messages to one peer."""


class BrokerBridge(ABC):
    """Connects groups with a message broker. Each protocol, such as MQTT, has a subclass."""

    _labels: ClassVar[Labels]
    _topics: _Topics

    def __init__(
        self, node: zyre.Node, name: str, place: str, groups: Collection[str], others: Iterable[str] = ()
    ) -> None:
        """``name`` is the name of the guest, the peer that stands for the broker in this cluster. ``groups`` are names
        or patterns of the connected groups. ``others`` are further groups that the guest joins; their messages are not
        sent to the broker. ``place`` identifies the broker: bridges of one cluster with an equal ``place`` share the
        guest."""
        self.node = node
        self.problem = CONNECTING
        """The reason why there is no connection to the broker; empty if there is one."""
        self._name = name
        self._own_uuid = self._uuid = PeerId.parse(hashlib.sha256(place.encode()).digest()[:16])
        """The identity of the guest that stands for the broker. ``_meet`` can replace it by that of another bridge."""
        self._is_next = True
        """Whether this bridge must become active even if another one is."""
        self._met_at = 0.0
        """The latest time at which this bridge has heard of another one in its cluster from the broker."""
        self._groups = frozenset(map(check_group, check_collection("groups", groups)))
        selection = Selection(tuple(self._groups))
        self._crossing = Crossing(selection, selection)
        self._names = frozenset(filter(_WILDCARDS.isdisjoint, self._groups))
        """The groups that were given by name, and not by a pattern."""
        self._guest_groups = self._names.union(others)
        """The groups that the guest for the broker is always in."""
        self._guest: Guest | None = None
        self._far: dict[PeerId, Guest | None] = {}
        """For each peer of another cluster, the guest that represents it here; None while that guest is being added."""
        self._leaving: set[PeerId] = set()
        """Peers of other clusters whose guests are removed, until their Exit is processed. Their last messages may
        still wait among the events, and must not return to the broker."""
        self._talkers: set[PeerId] = set()
        """Peers of this cluster that are in no connected group, but have sent messages to the broker."""
        self._records: dict[PeerId, PeerRecord] = {}
        """The descriptions of peers that this bridge has received from other bridges, or has published itself."""
        self._numbering = Numbering(secrets.token_hex(4))
        self._guard = threading.RLock()
        self._over = threading.Event()
        self._has_last = threading.Event()
        """Set when the last messages of the groups are processed; see ``_take_last_messages``."""
        self._guests: Guests | None = None
        """The object ``node.guests``, with which this bridge adds guests. None until this bridge becomes active for the
        first time."""
        self._dropped_before = 0
        """Number of messages to guests that the node had already dropped when this bridge became active. ``statistics``
        does not count them."""
        self._counts = {"sent": 0, "received": 0, "dropped": 0, "missed": 0}
        self._thread = threading.Thread(target=self._watch, name="zyre-bridge", daemon=True)

    @abstractmethod
    def start(self) -> None:
        """Connect in the background, and again whenever the connection is lost."""

    @abstractmethod
    def stop(self) -> None:
        """Remove the peers that this bridge has added to the cluster, and disconnect. A second call does nothing."""

    @abstractmethod
    def _on_membership(self, event: Event) -> None:
        """Process an event, other than a message, for the guest that stands for the broker. Called in the thread that
        handles the events of the node's guests."""

    @abstractmethod
    def _introduce(self, uuid: PeerId) -> None:
        """Describe the sender of a message to the other bridges, unless they know it already. Without the description,
        the other clusters could neither name the sender nor answer it."""

    @abstractmethod
    def _publish(self, topic: str, payload: bytes, fields: dict[str, str]) -> bool:
        """Send a message to the broker, now or when there is a connection. Returns False if it is dropped."""

    @abstractmethod
    def _on_active(self) -> None:
        """Called with the lock ``_guard`` held, when this bridge has become the active one."""

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.stop()

    @property
    def active(self) -> bool:
        """Whether this bridge passes messages on. If a cluster has several bridges to one broker, only one of them is
        active."""
        guest = self._guest
        return guest is not None and guest.is_here

    def statistics(self) -> BrokerStatistics:
        """Return the counters of this bridge."""
        counts = BrokerStatistics(**self._counts)
        dropped = 0 if self._guests is None else self._guests.dropped - self._dropped_before
        return counts._replace(dropped=counts.dropped + dropped)

    def _watch(self) -> None:
        """Make this bridge active as soon as no other bridge is active. Runs in a thread of its own."""
        warned, sign_at = "", 0.0
        while not self._over.wait(0.05 if self._is_next else _CHECK):
            if self.active and not self.problem and time.monotonic() >= sign_at:
                sign_at = time.monotonic() + SIGN
                self._give_sign()
            if self.problem or self.active or (not self._is_next and self._is_represented()):
                self._leave_silent_bridge()
                continue
            try:
                self._activate()
            except NodeStopped:
                return
            except UsageError as error:
                if warned != (warned := str(error)):
                    _log.warning("the bridge to %s cannot start: %s", self._name, error)

    def _meet(self, bridge: str, guest: str) -> None:
        """Process a sign of another bridge on the broker, for which that bridge uses the guest ``guest``.

        If that bridge is in this cluster, but has another guest, the two know one broker by different addresses, or
        their brokers are connected. Each message would arrive twice, or go round in circles. So both must use one
        guest: the one with the smaller identity. The bridge that changes its guest becomes the active one, as if it had
        just started."""
        with self._guard:
            if not guest or not self._is_node_here(bridge):
                return
            self._met_at = time.monotonic()
            if (uuid := PeerId.parse(guest)) < self._uuid:
                former, self._guest, self._uuid = self._guest, None, uuid
                if former is not None:
                    self._is_next = former.is_here
                    former.remove()

    def _leave_silent_bridge(self) -> None:
        """Use this bridge's own guest again if the other bridge is not heard on this broker any more."""
        with self._guard:
            if self._uuid != self._own_uuid and not self.active and time.monotonic() > self._met_at + SILENCE:
                self._uuid = self._own_uuid

    @abstractmethod
    def _give_sign(self) -> None:
        """Show the other bridges on the broker that this one is there. Called every 30 s while it is active."""

    def _is_represented(self) -> bool:
        """Whether another bridge is active. False if the node of that bridge has died, although its guest stays visible
        for some seconds: this bridge can take over the guest at once."""
        guest = self.node.peers.get(self._uuid)
        return guest is not None and self._is_node_here(guest.via)

    def _activate(self) -> None:
        with self._guard:  # events of the guest must wait until ``_guest`` is set
            if self._over.is_set():
                return
            self._is_next = False
            self._leaving.clear()  # the new guest gets no Exit of them
            if self._guests is None:
                self._guests = self.node.guests
                self._dropped_before = self._guests.dropped
            self._guest = self._guests.add(self._name, self._uuid, groups=self._first_groups(), on_event=self._on_event)
            self._on_active()

    def _admits(self, group: str) -> bool:
        """Whether a group is connected with the broker."""
        return group in self._groups or self._crossing.admits(group)

    def _first_groups(self) -> frozenset[str]:
        """The groups that the guest for the broker joins when this bridge becomes active: its fixed groups, and all
        existing groups that match a pattern. If this bridge replaces another one, it thus misses no message."""
        present = {group for peer in self.node.peers for group in peer.groups if self._admits(group)}
        room = max(0, GROUPS - len(self._guest_groups))
        return self._guest_groups.union(sorted(present - self._guest_groups)[:room])

    def _join(self, groups: Iterable[str]) -> None:
        """Let the guest that stands for the broker join those of the ``groups`` that match a pattern."""
        with self._guard:
            wanted = set() if self._guest is None else set(filter(self._admits, groups)) - self._guest.groups
            if self._guest is None or not wanted:
                return
            if len(self._guest.groups) + len(wanted) > GROUPS:
                self._leave_empty_groups()
            try:
                self.node.guests.change(self._guest, joined=wanted)
            except UsageError as error:
                _log.warning("the bridge cannot connect the group %s: %s", ", ".join(sorted(wanted)), error)

    def _leave_empty_groups(self) -> None:
        """Let the guest that stands for the broker leave groups without other members, because a guest can be in 1,000
        groups at most."""
        with self._guard:
            if self._guest is not None:
                present = {group for peer in self._guest.peers for group in peer.groups}
                if empty := self._guest.groups - self._guest_groups - present:
                    self.node.guests.change(self._guest, left=empty)

    def _take_last_messages(self) -> None:
        """Wait until the messages that were sent to the groups before this call have been passed to the broker."""
        if (guest := self._guest) is not None and guest.whisper(self._uuid):  # the guest gets it after all others
            self._has_last.wait(_LAST_MESSAGES)

    def _remove_guests(self) -> None:
        """Remove the guests that represent the broker and the peers of other clusters."""
        with self._guard:
            guests = [self._guest, *self._far.values()]
            self._guest = None
        for guest in guests:
            if guest is not None:
                guest.remove()

    def _peer(self, uuid: PeerId) -> Peer | None:
        """Return the peer with this identity if it shares a group with the guest that stands for the broker; otherwise
        None."""
        with self._guard:
            guest = self._guest
        return None if guest is None else guest.peers.get(uuid)

    # -- from the groups to the broker: called in the thread of the node's guests --------------------------------------

    def _on_event(self, event: Event) -> None:
        """Process an event for the guest that stands for the broker."""
        if isinstance(event, Shout):
            if self._admits(event.group):
                self._send(self._topics.group(event.group), event)
        elif isinstance(event, Whisper):
            if event.peer == self._uuid:
                self._has_last.set()
            else:
                self._send(self._topics.whisper(self._uuid), event)
        else:
            if isinstance(event, Exit):
                self._talkers.discard(event.peer)
                self._leaving.discard(event.peer)
            self._on_membership(event)

    def _on_far_event(self, uuid: PeerId, event: Event) -> None:
        """Process an event for a guest that represents a peer of another cluster. Shouts to this guest are ignored,
        because the guest that stands for the broker gets them, too."""
        if isinstance(event, Whisper):
            self._send(self._topics.whisper(uuid), event)

    def _send(self, topic: str, event: Shout | Whisper) -> None:
        """Pass a message of a peer of this cluster to the broker."""
        # If a node of this cluster has replaced a guest at the moment of its removal, no Exit follows.
        if self._is_far(event.peer) or (event.peer in self._leaving and not self._is_node_here(event.peer)):
            return
        self._introduce(event.peer)
        payload, sizes = join_frames(event.content)
        fields = {self._labels.sender: str(event.peer), self._labels.number: self._numbering.next(topic)}
        if sizes:
            fields[self._labels.frames] = sizes
        self._counts["sent"] += 1  # counted before sending: a receiver may read the counters at once
        if not self._publish(topic, payload, fields):
            self._counts["sent"] -= 1
            self._counts["dropped"] += 1

    def _record_of(self, peer: Peer) -> PeerRecord | None:
        """Return the description of a peer for other clusters. The result is None if other clusters need not know the
        peer."""
        groups = frozenset(filter(self._admits, peer.groups))
        if self._is_far(peer.uuid) or not (groups or peer.uuid in self._talkers):
            return None
        is_lasting = SAME_UUID in peer.extensions
        return PeerRecord(peer.uuid, peer.name, groups, peer.headers, self.node.uuid, self._uuid, is_lasting)

    # -- from the broker to the groups -----------------------------------------------------------------------------

    def _take(self, topic: str, job: Callable[[], object]) -> None:
        """Process a message of the broker with ``job``. Any program can publish on a broker, so errors are only
        logged."""
        try:
            job()
        except ZyreError as error:
            _log.warning("the bridge ignores a message on %s: %s", topic, error)
        except Exception:
            _log.exception("the bridge failed for a message on %s", topic)

    def _deliver(self, topic: str, payload: bytes, fields: Mapping[str, str], target: str | PeerId) -> None:
        """Pass a message to a group or a peer of this cluster, unless it has arrived before."""
        missed = self._numbering.missed_before(topic, fields.get(self._labels.number, ""))
        if missed is None:
            return
        self._counts["missed"] += missed
        frames, sender = split_frames(payload, fields.get(self._labels.frames, "")), fields.get(self._labels.sender, "")
        if isinstance(target, PeerId):
            self._whisper(target, frames, sender)
        else:
            self._shout(target, frames, sender)

    def _shout(self, group: str, frames: tuple[bytes, ...], sender: str) -> None:
        guest = self._speaker(sender)
        if guest is not None:
            self._counts["received"] += 1
            guest.shout(group, *frames)

    def _whisper(self, receiver: PeerId, frames: tuple[bytes, ...], sender: str) -> None:
        if receiver == self._uuid or receiver in self._far or not self._is_here(receiver):
            return  # another bridge delivers it
        guest = self._speaker(sender)
        if guest is not None:
            self._counts["received"] += 1
            guest.whisper(receiver, *frames)

    def _speaker(self, sender: str) -> Guest | None:
        """Return the guest that must send a message from the broker to this cluster: the guest for the original sender
        or, if the sender is unknown, the guest for the broker. Returns None if the message comes from this cluster, or
        if another bridge is active."""
        with self._guard:  # wait while this bridge becomes active: its guest is visible before ``_guest`` is set
            guest = self._guest
        if sender:
            uuid = PeerId.parse(sender)
            if uuid in self._far:
                guest = self._far[uuid] or guest
            elif self._is_here(uuid):
                return None
        return guest if self.active else None

    def _is_far(self, uuid: PeerId) -> bool:
        """Whether a peer belongs to another cluster. This bridge represents such a peer here, or another bridge of this
        cluster does. False if the peer belonged to another cluster earlier, but is now a node of this one."""
        with self._guard:  # wait while this bridge becomes active: ``_far`` is incomplete until then
            if uuid in self._far and ((guest := self._far[uuid]) is None or guest.is_here):
                return True
            record = self._records.get(uuid)
            return record is not None and not self._is_node_here(record.bridge) and not self._is_node_here(uuid)

    def _is_here(self, uuid: PeerId) -> bool:
        """Whether a peer belongs to the cluster of this node."""
        return uuid == self.node.uuid or self.node.peers.get(uuid) is not None

    def _is_node_here(self, uuid: str | None) -> bool:
        """Whether a node of this cluster has this identity."""
        return uuid == self.node.uuid or (uuid is not None and self.node.peers.nodes.get(uuid) is not None)

    def _represent(self, record: PeerRecord) -> None:
        """Like ``_add_far_peer``, but only log an error, so that other peers are still added."""
        try:
            self._add_far_peer(record)
        except ZyreError as error:
            _log.warning("the bridge cannot add the peer %s: %s", record.name, error)

    def _add_far_peer(self, record: PeerRecord) -> None:
        """Make a peer of another cluster visible here as a guest. If another bridge of this cluster represents the
        peer, this bridge takes it over."""
        uuid = record.uuid
        with self._guard:
            if uuid in (self._uuid, self._own_uuid):
                return  # a bridge that knows this broker by another name has taken its guest for an ordinary peer
            is_new = uuid not in self._far
            known = self._is_node_here(uuid) or self._is_node_here(record.bridge)
            if (
                not self.active
                or record.bridge == self.node.uuid
                or (is_new and (known or len(self._far) >= MOST_PEERS))
            ):
                return
            self._far.setdefault(uuid, None)
        # Messages in these groups reach this bridge only if the guest that stands for the broker is a member.
        self._join(record.groups)
        try:
            self._far[uuid] = self.node.guests.add(
                record.name,
                uuid,
                within_limit(record.headers),
                record.groups,
                lambda event: self._on_far_event(uuid, event),
            )
        except ZyreError:
            self._far.pop(uuid)
            raise

    def _remove_far_peer(self, uuid: PeerId) -> None:
        guest = self._far.get(uuid)
        if guest is not None:
            if guest.is_here and self.active:
                self._leaving.add(uuid)
            guest.remove()
            self._far.pop(uuid, None)


def parse_address(url: str, *schemes: str) -> Any:
    """Split the address of a broker, such as ``mqtt://HOST``, into its parts. Raises InvalidConfig."""
    try:
        parts = urlsplit(url)
        parts.port  # noqa: B018  # raises ValueError
    except ValueError as error:
        raise InvalidConfig(f"{url!r} is no address of a broker: {error}") from None
    plain, encrypted = schemes
    if parts.scheme not in schemes or not parts.hostname or parts.path not in ("", "/"):
        forms = f"{plain}://HOST, {plain}://HOST:PORT or {encrypted}://HOST"
        raise InvalidConfig(f"{url!r} is no address of a broker; give {forms}")
    return parts


def tls_context(parts: Any, encrypted: str, ca: str | os.PathLike[str] | None) -> ssl.SSLContext | None:
    """Return the TLS settings for an address with the scheme ``encrypted``; None for other schemes. ``ca`` is a file
    with the certificates to trust, instead of those of the system. Raises InvalidConfig."""
    if parts.scheme != encrypted:
        if ca is not None:
            raise InvalidConfig(f"certificates are for encrypted connections: give {encrypted}://HOST")
        return None
    try:
        return ssl.create_default_context(cafile=None if ca is None else os.fspath(ca))
    except OSError as error:  # also ssl.SSLError
        reason = error.strerror if isinstance(error, FileNotFoundError) else "it has no certificate in PEM format"
        raise InvalidConfig(f"{os.fspath(ca or '')} cannot be used: {reason}") from None


def refusal_of(error: BaseException | None, host: str, port: int, broker: str) -> str:
    """Return a sentence for the user: why connecting to a broker has failed, and what to do."""
    if isinstance(error, ssl.SSLCertVerificationError):
        remedy = "if that is right, give the file with the certificate of its authority as --ca"
        return f"the certificate of {host} is not accepted ({error.verify_message}); {remedy}"
    if isinstance(error, ssl.SSLError):
        return f"no encrypted connection to {host}:{port}: {error.reason or error}"
    if isinstance(error, socket.gaierror):
        return f"no address is known for {host}: check its spelling, or use an address in digits"
    return f"no {broker} answers at {host}:{port}"
