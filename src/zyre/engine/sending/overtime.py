"""Tells the end of a node whether its last data are still crossing a slow link, so that it waits longer ("overtime").

A peer acknowledges only whole messages or chunks, and on a slow link each can take many seconds. So we measure progress
by the bytes that TCP has acknowledged. That works only on Linux, and not through relays; otherwise a live peer is
assumed to make progress. We assume the same for a while if our bytes are queued for a congested link, because other
connections can starve ours for many seconds.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping
from contextlib import suppress
from math import inf
from typing import Final, NamedTuple

from zyre.core.node import NodeMachine
from zyre.core.own_addresses import without_scope
from zyre.core.states import ALIVE, PENDING
from zyre.endpoint import Endpoint
from zyre.engine.direct.links import DirectLinks
from zyre.engine.network.dns_lookup import without_mapping
from zyre.engine.transport.black_holes import TcpState
from zyre.engine.transport.tcp_options import each_connection, inode_of
from zyre.identity import PeerId

__all__ = ["Overtime", "Progress", "is_alive", "is_far_and_alive", "measure_progress"]

#: Maximum overtime in seconds. This is enough to send 15 MB at 1 Mbit/s.
_MAX_OVERTIME_SECONDS: Final = 120.0
#: Overtime ends after this many seconds without progress.
_NO_PROGRESS_TIMEOUT: Final = 2.0
#: A stopping node normally gives up on a peer when its data make no progress. If our bytes are queued for a congested
#: link, it waits this many seconds longer. That covers five TCP retransmissions; after that, we consider the path
#: broken.
_CONGESTION_TIMEOUT: Final = 10.0
#: Seconds between two measurements, and the number of newly acknowledged bytes that counts as progress. Probes and
#: heartbeats alone stay below that number.
_MEASURE_INTERVAL, _MIN_PROGRESS_BYTES = 0.25, 1200


class Progress(NamedTuple):
    """One measurement of the connections to peers."""

    acknowledged: Mapping[PeerId, int]
    """For each peer, the number of bytes that its TCP stack has acknowledged."""
    congested: Container[PeerId] = ()
    """The peers for which bytes are queued because the network is congested."""


class Overtime:
    """Decides whether a stopping node keeps waiting. The waiting thread polls ``is_granted`` with the node's lock
    held.

    ``measure`` returns TCP's progress. If it has no data for a peer, or the peer's link is congested,
    ``presume(peer)`` decides whether to assume progress.
    """

    def __init__(self, measure: Callable[[], Progress], presume: Callable[[PeerId], bool]) -> None:
        self._measure, self._presume = measure, presume
        self._began, self._measure_at = inf, -inf
        self._progress = Progress({})
        self._until: dict[PeerId, float] = {}

    def is_granted(self, peers: Iterable[PeerId], *, awaits_turn: bool = False) -> bool:
        """Whether to keep waiting, because data are still flowing to one of ``peers``.

        Pass ``awaits_turn`` if a peer is downloading from other nodes first. We can't measure that, so it counts as
        progress.
        """
        if (now := time.monotonic()) >= self._measure_at:
            self._update_progress(now)
        return now < self._began + _MAX_OVERTIME_SECONDS and (
            awaits_turn or any(self._is_moving(peer, now) for peer in peers)
        )

    def _is_moving(self, peer: PeerId, now: float) -> bool:
        is_queued = peer in self._progress.congested and now < self._until.get(peer, self._began) + _CONGESTION_TIMEOUT
        is_unclear = is_queued or peer not in self._progress.acknowledged
        return now < self._until.get(peer, now) or (is_unclear and self._presume(peer))

    def _update_progress(self, now: float) -> None:
        self._began, self._measure_at = min(self._began, now), now + _MEASURE_INTERVAL
        before, self._progress = self._progress.acknowledged, self._measure()
        for peer, count in self._progress.acknowledged.items():
            if count >= before.get(peer, inf) + _MIN_PROGRESS_BYTES:
                # Progress extends the wait, but by no more than we have waited so far. Early progress proves little:
                # even if the peer's process is frozen, its kernel acknowledges bytes until the receive buffer is full.
                self._until[peer] = now + min(_NO_PROGRESS_TIMEOUT, now - self._began)


def is_alive(machine: NodeMachine, peer: PeerId) -> bool:
    """Whether a peer is connected, and has not missed its heartbeats."""
    record = machine.directory.by_id.get(peer)
    return record is not None and record.phase is ALIVE


def is_far_and_alive(machine: NodeMachine, peer: PeerId) -> bool:
    return is_alive(machine, peer) and machine.directory.by_id[peer].is_remote


def measure_progress(machine: NodeMachine, endpoints: Mapping[int, str], direct: DirectLinks | None) -> Progress:
    """Measure how many bytes TCP has delivered to each remote peer, over ZeroMQ and its direct connection together.

    Peers behind a relay are left out. A relay acknowledges megabytes at once, however slow the rest of the path is.
    """
    peers: dict[object, PeerId] = {}
    for record in machine.directory.by_id.values():
        if record.is_remote and not record.endpoint.is_circuit and record.link in endpoints:
            place = Endpoint.parse(endpoints[record.link])
            peers[without_scope(place.host), place.port] = record.peer
            if direct is not None and record.link in direct.connections:
                peers[inode_of(direct.connections[record.link].fileno())] = record.peer
    # Count a peer that has never replied as making no progress. It may be behind a firewall, so waiting would be
    # useless.
    counts = Counter({record.peer: 0 for record in machine.directory if record.state is PENDING})
    congested: set[PeerId] = set()
    for inode, connection, (host, port) in each_connection() if peers else ():
        if peer := peers.get(inode) or peers.get((without_mapping(host), port)):
            with suppress(OSError):  # the connection has just ended
                state = TcpState.of(connection)
                counts[peer] += state.acknowledged
                if state.waits_for_link:
                    congested.add(peer)
    return Progress(counts, congested)
