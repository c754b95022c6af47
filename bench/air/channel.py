"""A model of one radio channel: it carries one Ethernet frame at a time, and stations with frames take turns."""

from __future__ import annotations

import math
import random
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass

__all__ = ["PROFILES", "Channel", "Profile"]


@dataclass(frozen=True)
class Profile:
    """Rates are in bit/s, and times in seconds."""

    rate: float
    broadcast_rate: float
    overhead: float
    """Airtime of a frame besides its bits."""
    delay: float
    queue: int
    """Frames that can wait at a station."""
    loss: float = 0.0
    broadcast_loss: float = 0.0
    pause: float = 0.0
    """Length of the interruptions, which come every two to six seconds."""


PROFILES = {
    "home": Profile(65e6, 6e6, overhead=70e-6, delay=0.003, queue=256, broadcast_loss=0.02),
    "crowded": Profile(13e6, 1e6, overhead=350e-6, delay=0.02, queue=128, loss=0.01, broadcast_loss=0.2, pause=0.3),
    "far": Profile(54e6, 54e6, overhead=0.0, delay=0.04, queue=512),
}


class Channel:
    """The last byte of a station's hardware address is its number. The time is a parameter, and begins at 0."""

    def __init__(self, stations: int, profile: Profile, seed: int) -> None:
        self.frames = self.bytes = 0
        self._stations, self._profile, self._chance = range(stations), profile, random.Random(seed)
        self._waiting: dict[int, deque[bytes]] = {}
        """The stations with frames, in the order of their turns."""
        self._sent: deque[tuple[float, int, bytes]] = deque()
        self._busy_until, self._pause_at = 0.0, 2.0

    @property
    def next_arrival(self) -> float:
        """No frame arrives before this time."""
        if self._sent:
            return self._sent[0][0]
        return self._busy_until + self._profile.delay if self._waiting else math.inf

    def offer(self, station: int, frame: bytes, now: float) -> None:
        """Queue a frame, or drop it if the station's queue is full."""
        self._advance(now)
        if len(queue := self._waiting.setdefault(station, deque())) < self._profile.queue:
            queue.append(frame)

    def arrivals(self, now: float) -> Iterator[tuple[int, bytes]]:
        """Yield each frame that has arrived, with its receiver."""
        self._advance(now)
        while self._sent and self._sent[0][0] <= now:
            _, sender, frame = self._sent.popleft()
            loss = self._profile.broadcast_loss if _is_for_all(frame) else self._profile.loss
            for station in self._stations if _is_for_all(frame) else self._stations[frame[5] : frame[5] + 1]:
                if station != sender and self._chance.random() >= loss:
                    yield station, frame

    def _advance(self, now: float) -> None:
        while self._waiting and self._busy_until <= now:
            queue = self._waiting.pop(station := next(iter(self._waiting)))
            self._transmit(station, queue.popleft())
            if queue:
                self._waiting[station] = queue
        self._busy_until = max(self._busy_until, now)

    def _transmit(self, station: int, frame: bytes) -> None:
        profile = self._profile
        while self._pause_at <= self._busy_until:
            self._busy_until = max(self._busy_until, self._pause_at + profile.pause)
            self._pause_at += self._chance.uniform(2, 6)
        rate = profile.broadcast_rate if _is_for_all(frame) else profile.rate
        self._busy_until += profile.overhead + len(frame) * 8 / rate
        self._sent.append((self._busy_until + profile.delay, station, frame))
        self.frames += 1
        self.bytes += len(frame)


def _is_for_all(frame: bytes) -> bool:
    return bool(frame[0] & 1)
