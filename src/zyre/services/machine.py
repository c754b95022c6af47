"""Base class for the protocols of services: state machines without I/O, threads or a clock of their own."""

from __future__ import annotations

from collections.abc import Collection
from functools import lru_cache
from typing import ClassVar

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.services.meeting.in_flight import InFlight
from zyre.services.meeting.search import REPLY_TIMEOUT
from zyre.services.rights import Rights

__all__ = ["REPLY_TIMEOUT", "Frames", "ServiceMachine", "changed_groups"]

Frames = tuple[bytes | memoryview, ...]


@lru_cache(maxsize=64)
def changed_groups(groups: frozenset[str], group: str, is_member: bool) -> frozenset[str]:
    """Return a peer's set of groups after it has joined or left one. The result is cached, so that a thousand peers in
    the same groups share one set in memory."""
    return groups | {group} if is_member else groups - {group}


class ServiceMachine:
    """The protocol of one service on one node. All times come from a clock that is never adjusted; see
    ``Host.unadjusted_time``.

    The machine is notified only of peers that support services. If a connection breaks for a moment, messages can be
    lost. They are not retransmitted; instead, ``messages_lost`` is called on both sides.
    """

    service: ClassVar[int]
    """Number of the service in zyre.wire.services."""
    has_items: ClassVar[bool] = False
    """Whether the service has items that can be opened or granted one by one, such as states. Its machine is then told
    of every peer that is admitted to some item, and must ask ``may_use`` for each use of one. Other machines are
    told only of peers that are admitted to the whole node."""
    sends_bursts: ClassVar[bool] = False
    """Whether the service may send megabytes without getting a reply. The ``Runner`` then requests delivery reports
    during such a burst, so that the link does not seem dead."""

    def __init__(self) -> None:
        self.outbox: list[tuple[PeerId, Frames]] = []
        """Messages to send. After each call of the state machine, the ``Runner`` takes them from this list."""
        self.transit = InFlight()
        self.refused = 0
        """Number of received messages that were refused; see ``refuse``."""
        self.complaints: dict[PeerId, str] = {}
        """For each peer that has sent a refused message, the reason for the first refusal. The ``Runner`` logs these
        reasons, once for each peer."""
        self.restricted: dict[PeerId, Rights] = {}
        """The present peers that are not admitted to the whole node. Always empty without ``has_items``."""

    def send(self, peer: PeerId, *frames: bytes | memoryview) -> None:
        """Send a message of at least one frame to the service of a peer."""
        self.outbox.append((peer, frames))

    def may_use(self, peer: PeerId, kind: str, name: str) -> bool:
        """Whether a peer that has entered is admitted to an item."""
        return peer not in self.restricted or self.restricted[peer].include(kind, name)

    def refuse(self, peer: PeerId, reason: object) -> None:
        """Count a message that cannot be used, because its sender has a defect."""
        self.refused += 1
        self.complaints.setdefault(peer, str(reason))

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return NEVER

    def handle_timeout(self, now: float) -> None:
        """Called at the time that ``next_timeout`` has returned."""

    def has_undelivered(self, now: float) -> bool:
        """Whether a new peer still lacks something that the program of this node has written. If so, a node that stops
        waits for up to ``REPLY_TIMEOUT``."""
        return False

    def before_sending(self, now: float) -> None:
        """Called before the ``Runner`` sends the messages in ``outbox``, which may come from several calls. A service
        with a file can write all their changes here in one go."""

    def restrict(self, peer: PeerId, rights: Rights | None) -> None:
        """Called before ``peer_entered`` if a peer is not admitted to the whole node, and with None after its exit."""
        if rights is None:
            del self.restricted[peer]
        else:
            self.restricted[peer] = rights

    def item_opened(self, kind: str, name: str, now: float) -> None:
        """Called when the program has opened an item, so that all peers in ``restricted`` are now admitted to it."""

    def stranger_entered(self, now: float) -> None:
        """Called when a node has connected that is not admitted to the whole node, even if the machine is not told of
        that node."""

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Called when a peer has connected, perhaps again after a restart of its program."""

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Called when a peer is gone."""

    def peer_broke_off(self, peer: PeerId) -> None:
        """Called before ``peer_exited`` if the peer has gone without a goodbye, so that our last messages may not have
        reached it."""

    def peer_fell_silent(self, peer: PeerId, now: float) -> None:
        """Called instead of ``peer_exited`` when a peer was removed because it has timed out. Its process may still be
        running, and the peer may come back."""
        self.peer_exited(peer, now)

    def peer_is_late(self, peer: PeerId, now: float) -> None:
        """Called about once a second while a peer is unresponsive. The calls begin one to nine seconds after a small
        message that it has not acknowledged, or after four seconds of silence. The link may be broken, or the peer may
        just be busy."""

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        """Called when a peer has joined a group."""

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        """Called when a peer has left a group."""

    def uses_changed(self, peers: Collection[PeerId], now: float) -> None:
        """Called when members of a large cluster may have opened or closed shared data; see ``tree.uses``."""

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a message from the same service on a peer. ``now`` is the time at which the message arrived."""

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Called when messages from or to a peer may have been lost: at most 0.1 s after a connection has broken, and
        about a second after a single loss."""

    def order_restored(self, peer: PeerId, now: float) -> None:
        """Called when all large messages to a peer have been sent, if the service has set ``sends_bursts``. Large
        messages travel in pieces, so later small ones may have overtaken them. The peer may be gone by now."""
        self.transit.unordered.remove(peer)
