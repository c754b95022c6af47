"""Collects the flight recorders of all peers, as a state machine."""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar, Final

from zyre.clock.offset import DRIFT, Tracker
from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.flight.wire import CODEC, Ask, Part
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.wire.services import RECORDING

__all__ = ["Collector", "Source"]

#: Seconds after which an unanswered request is retransmitted. The delay doubles each time, up to ``_MAX_RETRY_DELAY``.
_RETRY_DELAY: Final = 0.5
_MAX_RETRY_DELAY: Final = 1.0
#: A peer that is serving too many other collectors asks us to wait. We give up on it after this many seconds.
_BUSY_TIMEOUT: Final = 60.0
#: Minimum interval, in seconds, for polling a peer that is still recording the period that we asked for.
_MIN_POLL_INTERVAL: Final = 0.05
#: Maximum interval, in seconds, for polling a peer that is still recording. Each poll also measures the offset between
#: the two clocks, so this keeps the offset up to date.
_MAX_POLL_INTERVAL: Final = 1.0
#: The first round trip is slow, because the peer has to load this service, so it gives a poor estimate of the clock
#: offset. After all data has arrived, we therefore keep sending requests until the error is below ``_MAX_CLOCK_ERROR``
#: seconds, but at most ``_MAX_CLOCK_SAMPLES`` times.
_MAX_CLOCK_ERROR: Final = 0.0005
_MAX_CLOCK_SAMPLES: Final = 10
#: Stop fetching from a peer after this many bytes. A flight recorder holds only 16 MiB, before compression.
_MAX_RECORDING_BYTES: Final = 64 << 20


class Source:
    """The progress of fetching one peer's flight recorder, and the data received so far."""

    def __init__(self, peer: PeerId, now: float) -> None:
        self.peer = peer
        self.data = bytearray()
        self.clock = Tracker()
        """The difference between the clocks: the peer's time minus ours."""
        self.is_complete = False
        self.has_answered = False
        self.is_gone = False
        self.ask_at = now
        self.number = 0
        self.asked_at = 0.0
        self.retry = _RETRY_DELAY
        self.last_seen = now
        self.measured = 0
        """Number of measurements of the clock since all data has arrived."""

    @property
    def is_over(self) -> bool:
        return self.is_complete or self.is_gone

    def local_time(self, time: float) -> tuple[float, float]:
        """Convert a time on the peer's clock to our clock. Returns the local time and its maximum error in seconds."""
        bounds = self.clock.bounds
        if bounds is None:
            return time, NEVER
        local = time - bounds.middle
        return local, bounds.radius + DRIFT * abs(bounds.at - local)


class Collector(ServiceMachine):
    """Asks peers what they have recorded in the last ``last`` seconds, and what they record in the next ``next``
    seconds. If a peer does not reply for ``timeout`` seconds, the collector gives up on it.
    """

    service: ClassVar[int] = RECORDING

    def __init__(
        self, request: int, peers: Iterable[PeerId], last: float, next: float, timeout: float, now: float
    ) -> None:
        super().__init__()
        self._request, self._last, self._next, self._timeout = request, last, next, timeout
        self._latest = now + next + _BUSY_TIMEOUT
        """Until this time, a "not ready yet" reply restarts a peer's timeout. The limit keeps a peer that is always
        busy from stalling the collection.
        """
        self.sources = {peer: Source(peer, now) for peer in peers}

    @property
    def is_over(self) -> bool:
        """Whether each peer has either sent all its data, left, or timed out."""
        return all(source.is_over for source in self.sources.values())

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must ask a peer again."""
        return min((source.ask_at for source in self.sources.values() if not source.is_over), default=NEVER)

    def handle_timeout(self, now: float) -> None:
        """Send a request to each peer for which one is due, and give up on peers that have timed out."""
        for source in self.sources.values():
            if source.is_over or source.ask_at > now:
                continue
            if now - source.last_seen > self._timeout:
                source.is_gone = True
                continue
            self._ask(source, now)

    def _ask(self, source: Source, now: float) -> None:
        source.number += 1
        source.asked_at = now
        source.ask_at = now + source.retry
        source.retry = min(2 * source.retry, _MAX_RETRY_DELAY)
        ask = Ask(self._request, source.number, self._last, self._next, len(source.data))
        self.send(source.peer, CODEC.encode(ask))

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Stop waiting for a peer that has left. The data that it has sent so far is kept."""
        if peer in self.sources:
            self.sources[peer].is_gone = True

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a part of a peer's answer, and ask for the next part."""
        source = self.sources.get(peer)
        try:
            part = CODEC.decode(frames[0])
            data = bytes(frames[1])
        except DecodeError, IndexError:
            return
        if source is None or source.is_over or not isinstance(part, Part) or part.request != self._request:
            return
        if part.number != source.number:  # a late reply to a request that we have since retransmitted
            return
        source.has_answered = True
        source.clock.add(part.clock - now, part.clock - source.asked_at, now)
        if part.ready_in > 0:
            source.last_seen, source.retry = min(now, self._latest), _RETRY_DELAY
            source.ask_at = now + min(max(part.ready_in, _MIN_POLL_INTERVAL), _MAX_POLL_INTERVAL)
            return
        if len(source.data) < part.length and (part.position != len(source.data) or not data):
            # This is not the part that we asked for. Ignore it without restarting the timeout, so that we retry later
            # and eventually give up.
            return
        source.last_seen, source.retry = now, _RETRY_DELAY
        source.data += data
        if len(source.data) >= part.length or len(source.data) > _MAX_RECORDING_BYTES:
            source.measured += 1
            if source.measured > _MAX_CLOCK_SAMPLES or source.local_time(part.clock)[1] < _MAX_CLOCK_ERROR:
                source.is_complete = True
                return
        self._ask(source, now)
