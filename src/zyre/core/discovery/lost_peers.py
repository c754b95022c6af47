"""Looks for peers that have vanished without a goodbye, so that a cluster reunites after a network partition (split
brain).

Where broadcasts may not arrive, this node keeps dialling the last known endpoints of lost peers, a few at a time and
with backoff. It accepts any node that replies, and skips endpoints that another peer has taken over. The I/O layer also
sends beacons to these hosts by unicast, which finds a node that was restarted with another port or key. A change of
this computer's addresses resets the backoff.

A node that has found all its peers by broadcast does not dial. In case broadcasts have stopped working, it sends one
extra beacon every 30 s to the host that most recently fell silent.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from enum import Enum
from typing import Final

from zyre.core.membership.dialling import Dial
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import Locality, is_link_local, is_reachable_address
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import REASONS_WITHOUT_GOODBYE
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.events import Exit
from zyre.identity import PeerId

__all__ = ["MAX_RETRY_DELAY", "LostPeers", "retry_delay"]

#: Longest delay between two attempts, in seconds.
MAX_RETRY_DELAY: Final = 30.0
#: The delay between two attempts to reconnect to a lost peer is this fraction of the time since it was lost. So the
#: backoff makes an outage at most an eighth longer.
_DELAY_SHARE: Final = 0.125
#: Maximum number of lost peers to remember, and also of former neighbours in a large cluster. A few are enough, because
#: any one that replies introduces the others.
_MAX_PEERS: Final = 64
#: Largest number of endpoints that are dialled at a time.
_MAX_PARALLEL_DIALS: Final = 4


def retry_delay(age: float) -> float:
    """Seconds until the next attempt to find something that has been missing for ``age`` seconds."""
    return min(MAX_RETRY_DELAY, _DELAY_SHARE * age)


@dataclass(slots=True, eq=False)
class LostPeer:
    endpoint: Endpoint
    has_ended: bool = False
    """Whether the peer's process has probably ended, because its computer refused connections. A firewall can do the
    same, so the peer is still retried."""
    tried_at: float = -NEVER


class _Round(Enum):
    DUE = "due"


class LostPeers(Part):
    """Remembers lost peers that may still be running, and tries to reconnect to them."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        self._membership = membership
        self._own = shared.profile.identity
        self._interval = shared.profile.config.timing.handshake / 2
        self._lost: dict[PeerId, LostPeer] = {}
        self._former: dict[PeerId, LostPeer] = {}
        """Members of a large cluster to which this node was once connected. If a member is lost, only its former
        neighbours look for it, so that it is not dialled by every node."""
        self._attempts: dict[PeerId, Dial] = {}
        self._lacks_broadcasts = not shared.profile.cluster.port
        self._is_scheduled = self._resets_backoff = False
        self._backoff_since = self._next_at = 0.0

    def start(self, locality: Locality, now: float) -> None:
        self._membership.await_entries(self)

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Round: self._on_round}

    def doubt_broadcasts(self) -> None:
        """Note that broadcasts may not reach all peers, because some are found in other ways. From now on, try to
        reconnect to lost peers instead of only waiting for their beacons."""
        self._lacks_broadcasts = True

    def reset_backoff(self) -> None:
        """Reset the backoff, because this computer's network has changed."""
        self._resets_backoff = True

    # -- peers that come and go ----------------------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        if self._lost:
            there = record.endpoint.text
            for peer in [peer for peer, lost in self._lost.items() if lost.endpoint.text == there] + [record.peer]:
                # A lost peer is back, so the other lost peers may be reachable again, too. Reset the backoff.
                self._resets_backoff |= self._forget(peer)
        # A peer that is connected through a circuit shows that broadcasts do not reach all peers. Note that now,
        # because this method is not called again if the peer later gets a direct path.
        if self._lacks_broadcasts or record.endpoint.is_circuit or not self._is_near(record.endpoint):
            self.doubt_broadcasts()
            self._schedule(now)

    def left(self, record: PeerRecord) -> None:
        self.disconnected(record)
        self.unlisted(record.peer)

    def disconnected(self, record: PeerRecord) -> None:
        endpoint, circuit = record.endpoint, record.circuit
        # The peer used a circuit only because this node is behind a NAT or firewall. We can still dial the peer's real
        # address, so remember that one.
        if circuit is not None and circuit.relay is None and circuit.position:
            endpoint = replace(Endpoint.parse(circuit.address), key=endpoint.key)
        if endpoint.is_tcp:
            _put(self._former, record.peer, LostPeer(endpoint.plain))

    def unlisted(self, peer: PeerId) -> None:
        if (lost := self._former.pop(peer, None)) is not None:
            exits = (event for event in reversed(self._events) if isinstance(event, Exit) and event.peer == peer)
            reason = next((event.reason for event in exits), "left")
            if reason in REASONS_WITHOUT_GOODBYE:
                lost.has_ended, self._resets_backoff = reason == "crashed", True
                _put(self._lost, peer, lost)

    def add_earlier(self, peer: PeerId, endpoint: Endpoint, now: float) -> None:
        """Start looking for a peer that was stored during an earlier run of this node."""
        if peer != self._own and peer not in self._lost and not self._is_present(peer):
            _put(self._lost, peer, LostPeer(endpoint.plain, has_ended=True))
            self._lacks_broadcasts = self._resets_backoff = True
            self._schedule(now)

    def _forget(self, peer: PeerId) -> bool:
        self._end_attempt(peer)
        return self._lost.pop(peer, None) is not None

    def _is_present(self, peer: PeerId) -> bool:
        return peer in self._directory.by_id or peer in self._directory.listed

    def _is_near(self, endpoint: Endpoint) -> bool:
        locality = self._own_hello.locality
        return locality is None or not endpoint.is_tcp or locality.has_neighbour(endpoint.host)

    def _missing(self) -> Iterator[tuple[PeerId, LostPeer]]:
        """Yield the peers to look for, beginning with the most recently lost.

        A crashed peer is left out if another node on its computer is connected. That computer is evidently reachable,
        so the crash was real, and not the effect of a partition.
        """
        hosts = {record.endpoint.host for record in self._directory.ready()} if self._lost else ()
        for peer, lost in reversed(self._lost.items()):
            if peer not in self._directory.listed and not (lost.has_ended and lost.endpoint.host in hosts):
                yield peer, lost

    def hosts(self) -> tuple[list[str], list[str]]:
        """Return two lists of hosts for unicast beacons.

        The hosts in the first list need beacons because broadcasts may not reach them. Those in the second list get one
        only occasionally, in case broadcasts have stopped working.
        """
        missing = [lost for _, lost in self._missing()]
        if self._lacks_broadcasts:
            return [lost.endpoint.host for lost in missing if is_reachable_address(lost.endpoint.host)], []
        silent = [lost.endpoint.host for lost in missing if not lost.has_ended and self._is_near(lost.endpoint)]
        return [], [host for host in silent if is_reachable_address(host) or is_link_local(host)][:1]

    # -- attempts ------------------------------------------------------------------------------------------------

    def _schedule(self, now: float) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._timers.add(now + self._interval, _Round.DUE)

    def _on_round(self, timer: _Round, now: float) -> None:
        self._is_scheduled = False
        for peer in list(self._attempts):
            self._end_attempt(peer)
        if self._resets_backoff:
            self._resets_backoff, self._backoff_since, self._next_at = False, now, now
        if self._lost and not now < self._next_at:
            self._next_at = now + retry_delay(now - self._backoff_since)
            for peer in self._choose():
                self._dial(peer, now)
        if self._lost or self._directory.by_id or self._directory.listed:
            self._schedule(now)

    def _choose(self) -> list[PeerId]:
        """Choose the peers to dial next: those that have not been tried for the longest time.

        Half of the slots are reserved for peers that fell silent, so that crashed peers cannot crowd them out.
        """
        free = {peer: lost for peer, lost in self._missing() if not self._is_present(peer) and self._is_free(lost)}
        waiting = sorted(free, key=lambda peer: free[peer].tried_at)
        silent = [peer for peer in waiting if not free[peer].has_ended][: _MAX_PARALLEL_DIALS // 2]
        return list(dict.fromkeys(silent + waiting))[:_MAX_PARALLEL_DIALS]

    def _is_free(self, lost: LostPeer) -> bool:
        """Whether a lost peer's endpoint may be dialled.

        It must not belong to this node, to another peer, or to a connection that the application has requested.
        """
        endpoint, locality, dialling = lost.endpoint, self._own_hello.locality, self._membership.dialling
        if locality is None or not locality.admits(endpoint.host) or not self._directory.is_vacant(endpoint):
            return False
        if self._own_hello.is_own(endpoint):
            return False
        return not any(dial.leads_to(endpoint.host) and dial.endpoint.port == endpoint.port for dial in dialling)

    def _dial(self, peer: PeerId, now: float) -> None:
        lost = self._lost[peer]
        if self._is_free(lost) and (dial := self._membership.dialling.add(lost.endpoint, None)) is not None:
            lost.tried_at, self._attempts[peer] = now, dial
            self._membership.dial(dial, now)
            if dial.record is not None:
                dial.record.found_by = "remembered"

    def give_way(self, endpoint: Endpoint) -> None:
        """Cancel any attempt to dial an endpoint, because the application is about to connect to it."""
        for peer in [peer for peer, dial in self._attempts.items() if dial.endpoint.text == endpoint.text]:
            self._end_attempt(peer)

    def _end_attempt(self, peer: PeerId) -> None:
        if (dial := self._attempts.pop(peer, None)) is None:
            return
        if (record := self._membership.dialling.remove(dial.endpoint)) is not None:
            self._delivery.close(record)
        if dial.paused_until or dial.answered_by not in (None, peer):  # another node has the endpoint now
            self._lost.pop(peer, None)


def _put(peers: dict[PeerId, LostPeer], peer: PeerId, lost: LostPeer) -> None:
    """Add a peer. If there are too many, forget the oldest crashed peer, or the oldest peer if none has crashed."""
    peers.pop(peer, None)
    peers[peer] = lost
    if len(peers) > _MAX_PEERS:
        del peers[max(peers, key=lambda one: peers[one].has_ended)]
