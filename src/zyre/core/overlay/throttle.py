"""Limits the number of handshakes that this node has in progress, that is, of HELLOs without a reply.

A new node does not know the size of its cluster. If a large cluster is starting, the node receives hundreds of beacons
before the first reply tells it the size, and connecting to all their senders would delay that reply further. In a small
cluster, replies take a millisecond, so the limit has no noticeable effect.

Late replies indicate overload. More connections would make the overload worse, above all encrypted ones, because their
handshakes would time out and start again. So after a late reply, the node opens fewer connections.

A queued node must be forgotten when it ends, because the next node on its computer takes the same port. A connection
that was meant for the old node would reach the new one, and displace this node's real connection there.
"""

from __future__ import annotations

from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.membership.membership import Membership
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId

__all__ = ["HandshakeThrottle", "Turn"]

#: A node may have two unanswered HELLOs at first, and one more for every eight peers that it knows.
_INITIAL_WINDOW, _PEERS_PER_SLOT = 2, 8
#: A firewall may drop a HELLO, so an unanswered one stops counting against the limit after a timeout. The timeout
#: doubles while no reply arrives. These are its minimum and maximum, as multiples of ``Timing.beacon``.
_MIN_REPLY_TIMEOUT, _MAX_REPLY_TIMEOUT = 0.25, 2.0
#: A reply that takes longer than this fraction of ``Timing.handshake`` indicates overload.
_LATE_REPLY_SHARE: Final = 0.4
#: Maximum number of unanswered connections of a sparse node: normally, and after a late reply has indicated overload.
_MAX_PENDING, _MAX_PENDING_OVERLOADED = 12, 2
#: Delay, in seconds, between receiving a peer's HELLO and connecting to more nodes. The peer's next message may say
#: that the cluster is large, in which case this node should not connect to every node that sends a beacon.
_DELAY_AFTER_REPLY: Final = 0.001


class Turn(Enum):
    ANSWERED = "answered"
    OVERDUE = "overdue"


class HandshakeThrottle(Component):
    """Queues the senders of beacons while too many handshakes are in progress, and connects to them later."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        self._membership = membership
        self._timing = shared.profile.config.timing
        self._reply_timeout = _MIN_REPLY_TIMEOUT * self._timing.beacon
        self._late_at = self._admitted_at = -NEVER
        self._unanswered: dict[PeerId, float] = {}
        self.waiting: dict[PeerId, FoundPeer] = {}
        """Nodes that have sent a beacon, and to which this node has not sent HELLO yet."""
        self._waiting_at: dict[str, PeerId] = {}
        """The node that was last queued with each endpoint."""
        self._scheduled: dict[Turn, None] = {}

    def admits(self, found: FoundPeer, now: float) -> bool:
        """Whether to send HELLO to the sender of a beacon now. If not, the sender is queued for later."""
        if self._has_capacity(now):
            self._unanswered[found.peer] = now
            self.waiting.pop(found.peer, None)
            return True
        if not self.waiting:
            self._waiting_at.clear()
        self.waiting[found.peer] = found
        self._waiting_at[found.endpoint.text] = found.peer
        self._schedule(Turn.OVERDUE, now + self._reply_timeout)
        return False

    def on_claimed(self, endpoint: Endpoint, peer: PeerId) -> None:
        """Called when ``peer`` names an endpoint as its own. Another node that is queued with it has ended."""
        former = self._waiting_at.get(endpoint.text, peer)
        if former != peer and (found := self.waiting.get(former)) is not None and found.endpoint.text == endpoint.text:
            del self.waiting[former]

    def _has_capacity(self, now: float) -> bool:
        unanswered = self._unanswered
        while unanswered and now >= self._hello_sent_at(oldest := next(iter(unanswered))) + self._reply_timeout:
            del unanswered[oldest]
        return len(unanswered) < _INITIAL_WINDOW + len(self._directory) // _PEERS_PER_SLOT

    def _hello_sent_at(self, peer: PeerId) -> float:
        """Return the time at which this node sent a HELLO that the peer has not answered yet.

        If this process was suspended since, it could not read a reply. The result is then later by the length of the
        suspension, so that the peer does not seem slow.
        """
        record = self._directory.by_id.get(peer)
        return self._unanswered[peer] if record is None else record.resend_hello_at - self._timing.handshake

    def _schedule(self, turn: Turn, at: float) -> None:
        if turn not in self._scheduled:
            self._scheduled[turn] = None
            self._timers.add(at, turn)

    def is_overloaded(self, now: float) -> bool:
        return now < self._late_at + self._timing.handshake

    def capacity(self, now: float) -> int:
        """Return how many more connections to members a sparse node may open now."""
        return max(0, self._max_pending(now) - sum(record.awaits_hello for record in self._directory))

    def admits_stranger(self, now: float) -> bool:
        """Whether a sparse node may send HELLO to an unknown node.

        One HELLO per ``Timing.handshake`` is always allowed, so that nodes that never reply cannot block discovery.
        """
        unanswered = sum(record.state is not READY for record in self._directory)
        if unanswered >= self._max_pending(now) and now < self._admitted_at + self._timing.handshake:
            return False
        self._admitted_at = now
        return True

    def _max_pending(self, now: float) -> int:
        return _MAX_PENDING_OVERLOADED if self.is_overloaded(now) else _MAX_PENDING

    def on_reply(self, record: PeerRecord, now: float) -> None:
        timing = self._timing
        delay = now + timing.handshake - record.resend_hello_at
        if delay > 0:  # otherwise the peer sent its HELLO first, and there is no delay to measure
            self._reply_timeout = min(
                max(_MIN_REPLY_TIMEOUT * timing.beacon, 2 * delay), _MAX_REPLY_TIMEOUT * timing.beacon
            )
            if delay > _LATE_REPLY_SHARE * timing.handshake:
                self._late_at = now
        self._unanswered.pop(record.peer, None)
        self.waiting.pop(record.peer, None)
        self.on_claimed(record.endpoint, record.peer)
        if self.waiting:
            self._schedule(Turn.ANSWERED, now + _DELAY_AFTER_REPLY)

    def on_turn(self, turn: Turn, now: float) -> None:
        del self._scheduled[turn]
        while self.waiting and self._has_capacity(now):
            found = self.waiting[next(iter(self.waiting))]
            self._membership.on_found(found, "beacon", now)
            self.waiting.pop(found.peer, None)
        if self.waiting:
            if turn is Turn.OVERDUE:
                self._reply_timeout = min(2 * self._reply_timeout, _MAX_REPLY_TIMEOUT * self._timing.beacon)
            self._schedule(Turn.OVERDUE, now + self._reply_timeout)
