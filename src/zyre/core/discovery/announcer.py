"""Sends this node's UDP beacons (the broadcasts for peer discovery) periodically, and a last one when the node
stops."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum
from typing import Final
from zlib import crc32

from zyre.core.beacon import BeaconDiscovery
from zyre.core.effects import Broadcast
from zyre.core.own_addresses import Locality
from zyre.core.part import Part, ReportHandler, Shared
from zyre.identity import PeerId

__all__ = ["Announcer"]


class _Beacon(Enum):
    DUE = "due"


#: Beacons can be lost, so when peers have to find this node quickly, it sends this many at a quarter of the usual
#: interval. That happens after its start, after a sleep of the computer, after a change of its key or network, and
#: whenever else ``announce_now`` is called. In a large cluster the fast beacons are cancelled, to limit the traffic.
_FAST_BEACONS: Final = 4
_FAST_SHARE: Final = 0.25
#: Each interval is shortened by up to this fraction. Otherwise nodes that started together would always send at the
#: same time.
_JITTER: Final = 0.2
#: The beacon interval grows with the number of peers, to limit the traffic, but at most by this factor.
_MAX_INTERVAL_FACTOR: Final = 2.0
#: Upper limit of the beacon interval, as a fraction of the silence after which peers send a PING (``Timing.ask``). It
#: is below one half, so that a single lost beacon causes no PING.
_SHARE_OF_ASK: Final = 0.45
#: Multiplier for multiplicative hashing. It turns similar checksums into evenly spread values.
_SCRAMBLE: Final = 2654435761


class Announcer(Part):
    """Sends beacons periodically, unless the cluster has no UDP port or the I/O layer cannot open a beacon socket."""

    __slots__ = (
        "_beacon",
        "_count",
        "_fast_beacons",
        "_interval",
        "_max_interval",
        "_usual_peers",
        "_identity_bytes",
        "_port",
        "_is_enabled",
        "awake_at",
        "companions",
        "discovery",
        "pause",
        "_sent_at",
    )

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        profile = shared.profile
        self.discovery = BeaconDiscovery(
            profile.identity, profile.cluster.port, profile.public_key, profile.cluster.name
        )
        self._is_enabled = bool(profile.cluster.port)
        timing = profile.config.timing
        self._interval = timing.beacon
        limits = profile.config.limits
        stretch = min(_MAX_INTERVAL_FACTOR, limits.peers / limits.beacons)
        self._max_interval = max(timing.beacon, min(timing.beacon * stretch, timing.ask * _SHARE_OF_ASK))
        self._usual_peers = limits.beacons
        self._identity_bytes = profile.identity.octets
        self._count = 0
        self._port = 0
        self._beacon = b""
        self._fast_beacons = 0
        self.pause = 0.0
        """In a large cluster, where beacons do not serve as heartbeats: the average seconds between two beacons of this
        node. Otherwise 0."""
        self.awake_at = 0.0
        """In a large cluster: the time of the overlay's next periodic check. The beacon timer uses the same time, to
        save a wake-up."""
        self._sent_at = 0.0
        self.companions: list[Callable[[float], None]] = []
        """Functions that are called each time the beacon timer fires. Periodic checks run here to save a wake-up."""

    def beats_within(self, seconds: float) -> bool:
        """Whether the beacon timer is running, and fires at least once every ``seconds``. If so, another periodic check
        can run in ``companions`` and needs no timer of its own."""
        return self.running and not seconds < self._max_interval

    @property
    def running(self) -> bool:
        return bool(self._beacon)

    def start(self, locality: Locality, now: float) -> None:
        """Start to send beacons if this computer has a network address for them."""
        if self._is_enabled and locality.beacon_port:
            self._port = locality.beacon_port
            self._beacon = self.discovery.announcement(self._port)
            self._fast_beacons = _FAST_BEACONS
            self._timers.add(now, _Beacon.DUE)

    def rekey(self, public_key: str) -> None:
        """Put a new public key into the beacons, and send one at once."""
        self.discovery.rekey(public_key)
        if self._beacon:
            self._beacon = self.discovery.announcement(self._port)
            self.announce_now()

    def fall_silent(self) -> None:
        """Stop, but do not send the last beacon, which would tell peers that this node has left."""
        self._beacon = b""

    def send_goodbye_of(self, uuid: PeerId) -> None:
        """Broadcast a goodbye beacon with another UUID, if this node sends beacons."""
        if self._beacon:
            self._delivery.effects.append(Broadcast(self.discovery.announcement(0, uuid)))

    def farewell(self) -> None:
        """Stop, and tell peers with a last beacon that this node has left. The beacon has port 0, as in libzyre."""
        if self._beacon:
            self._delivery.effects.append(Broadcast(self.discovery.announcement(0)))
            self._beacon = b""

    def _on_due(self, timer: _Beacon, now: float) -> None:
        if self.pause:
            self._fast_beacons = 0
        if not self.pause or self._is_turn(now):
            self._delivery.effects.append(Broadcast(self._beacon))
        self._sent_at = now
        due = now + self._next_interval()
        self._timers.add(self.awake_at if self.pause and self.awake_at > now else due, timer)
        for companion in self.companions:
            companion(now)

    def _is_turn(self, now: float) -> bool:
        """In a large cluster, decide whether to send a beacon this time.

        The choice is pseudo-random, so that the beacons of all nodes are spread evenly over time.
        """
        draw = crc32(self._identity_bytes, crc32(self._count.to_bytes(8))) * _SCRAMBLE % (1 << 32) / (1 << 32)
        return draw * self.pause < min(now - self._sent_at, self._max_interval)

    def _next_interval(self) -> float:
        """Return the seconds until the next beacon, with jitter so that nodes do not send at the same time.

        The jitter is computed from the node's identity and the beacon's number, so that a recorded run can be replayed.
        """
        self._count += 1
        jitter = crc32(self._count.to_bytes(8), crc32(self._identity_bytes)) / (1 << 32)
        interval = min(self._interval * max(1.0, len(self._directory) / self._usual_peers), self._max_interval)
        if self._fast_beacons:
            self._fast_beacons -= 1
            interval = self._interval * _FAST_SHARE
        return interval * (1.0 - _JITTER * jitter)

    def announce_now(self) -> None:
        """Send a beacon now and several more soon, so that peers that have removed this node find it again.

        In a large cluster, only the first of these beacons is sent.
        """
        if self._beacon:
            self._delivery.effects.append(Broadcast(self._beacon))
            self._fast_beacons = _FAST_BEACONS

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Beacon: self._on_due}
