"""Connects to the peers that a gossip service reports.

A gossip service is a server that stores the addresses of nodes, for networks without beacons. It reports each peer only
once, as a pair of UUID and endpoint in libzyre's format. So while a reported peer is not connected, this module retries
until the service withdraws the pair. The retries use exponential backoff, because CZMQ's services also keep the pairs
of dead peers. Withdrawing a pair does not remove a peer that is connected.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import Locality
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.states import PeerState
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.errors import InvalidEndpoint, InvalidPeer
from zyre.identity import PeerId
from zyre.wire.discovery.envelope import gossip_key

__all__ = ["GossipDiscovery", "ReportedPeer"]

#: First and longest delay in seconds before the next connection attempt. The delay doubles after each attempt.
_FIRST_RETRY_DELAY: Final = 5.0
_MAX_RETRY_DELAY: Final = 300.0
#: Maximum number of reported peers, to bound memory. Further ones are ignored.
_MAX_PEERS: Final = 4096


@dataclass(slots=True)
class ReportedPeer:
    """A peer that the gossip service has reported.

    ``again_at`` is the time of the next connection attempt, and ``wait`` is the delay that will follow that attempt.
    """

    endpoint: Endpoint
    again_at: float
    wait: float


class _Retry(Enum):
    DUE = "due"


class GossipDiscovery(Part):
    """Connects to the peers that the gossip service reports."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._identity = profile.identity
        self._start = gossip_key(profile.cluster.name, "")
        self._membership = membership
        self._reported_peers: dict[PeerId, ReportedPeer] = {}
        self._next_at = NEVER
        self._locality: Locality | None = None

    def start(self, locality: Locality, now: float) -> None:
        """Connect to the peers that the gossip service has reported before the node started."""
        self._locality = locality
        self._connect_due(now)

    def on_tuple(self, key: str, contact: str, now: float) -> None:
        """Handle a key-value pair of the gossip service, which stores the addresses of nodes. The key contains a peer's
        UUID; ``contact`` is its endpoint, followed by ``|`` and the public key if there is one. An empty ``contact``
        withdraws the pair.

        Other clusters and applications may use the gossip service, too, so pairs in other formats are ignored.
        """
        if not key.startswith(self._start):
            return
        try:
            peer = PeerId.parse(key.removeprefix(self._start))
            endpoint = Endpoint.parse(contact) if contact else None
        except InvalidPeer, InvalidEndpoint:
            return
        if endpoint is None:
            self._reported_peers.pop(peer, None)
            return
        full = peer not in self._reported_peers and len(self._reported_peers) >= _MAX_PEERS
        if peer == self._identity or full or not endpoint.is_reachable:
            return
        self._reported_peers[peer] = reported = ReportedPeer(endpoint, now, _FIRST_RETRY_DELAY)
        if self._locality is not None:
            self._connect(peer, reported, self._locality, now)

    def _connect_due(self, now: float) -> None:
        """Connect to the reported peers that are due for their next attempt."""
        if self._locality is not None:
            for peer, reported in list(self._reported_peers.items()):
                if now < reported.again_at:
                    self._schedule(reported.again_at)
                else:
                    self._connect(peer, reported, self._locality, now)

    def _connect(self, peer: PeerId, reported: ReportedPeer, locality: Locality, now: float) -> None:
        """Connect to a reported peer, and schedule the next attempt.

        An endpoint that works only within one computer (ipc, inproc) is dropped, unless this node has such an endpoint
        itself.
        """
        if not self._membership.dialling.permits(reported.endpoint, locality):
            del self._reported_peers[peer]
            return
        if self._directory.state_of(peer) is PeerState.READY:
            reported.wait = _FIRST_RETRY_DELAY
            record = self._directory.by_id[peer]
            if record.found_by == "hello" and not record.beacon:
                # The peer gets no beacons from this node, so it needs a goodbye message when this node stops.
                record.found_by = "gossip"
        elif not self._directory.is_taken(reported.endpoint, peer):
            self._membership.on_found(FoundPeer(peer, reported.endpoint), "gossip", now)
        reported.again_at = now + reported.wait
        reported.wait = min(_MAX_RETRY_DELAY, 2 * reported.wait)
        self._schedule(reported.again_at)

    def _schedule(self, at: float) -> None:
        if at < self._next_at:
            self._next_at = at
            self._timers.add(at, _Retry.DUE)

    def _on_due(self, timer: _Retry, now: float) -> None:
        if not now < self._next_at:
            self._next_at = NEVER
        self._connect_due(now)

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Retry: self._on_due}
