"""Collects the counters of all peers for a viewer, as a state machine."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import Any, ClassVar, Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.vitals.values import Vitals, decode_values
from zyre.vitals.wire import ANSWER, CODEC, DETAILS, LEASE, Report, Stop, Watch
from zyre.wire.services import VITALS

__all__ = ["Viewer"]

#: Seconds between two Watch messages to a peer, which renew the lease. The reply contains all counters, so it also
#: makes up for lost reports.
_RENEW_INTERVAL: Final = LEASE / 3
#: A peer's first reply is slow, because the peer has to load this service, so it is a poor RTT sample. To get better
#: samples soon, each of the first ``_INITIAL_SAMPLES`` replies is followed by another Watch message after
#: ``_INITIAL_SAMPLE_INTERVAL`` seconds.
_INITIAL_SAMPLE_INTERVAL: Final = 1.0
_INITIAL_SAMPLES: Final = 3
#: If a peer sends no report for this many seconds, its rates are shown as unknown. By then, at least two Watch messages
#: have gone unanswered.
_STALE_TIMEOUT: Final = 2.5 * _RENEW_INTERVAL
#: Number of samples of the RTT and the clock offset that are kept for each peer. They span a minute, in which a clock
#: drifts by less than 10 ms.
_MAX_SAMPLES: Final = 12
#: The values that become unknown while a peer does not answer.
_NO_RATES: Final[dict[str, Any]] = dict.fromkeys(
    ("received_rate", "sent_rate", "bytes_received_rate", "bytes_sent_rate", "cpu", "round_trip")
)


class _Answer(NamedTuple):
    error: float
    """Maximum error of ``offset``, in seconds. Of all samples for a peer, the one with the smallest error is
    reported.
    """
    offset: float
    round_trip: float


class _Peer:
    """A peer and its counters."""

    def __init__(self) -> None:
        self.vitals: Vitals | None = None
        self.last_seen = 0.0
        self.ask_at = -NEVER
        self.answers: deque[_Answer] = deque(maxlen=_MAX_SAMPLES)


class Viewer(ServiceMachine):
    """Asks peers for their counters. ``clock`` returns the time of a monotonic clock that is never adjusted, and
    ``system_time`` returns the time of day.
    """

    service: ClassVar[int] = VITALS

    def __init__(self, clock: Callable[[], float], system_time: Callable[[], float]) -> None:
        super().__init__()
        self._clock, self._system_time = clock, system_time
        self._peers: dict[PeerId, _Peer] = {}
        self._opened: PeerId | None = None
        self._next = NEVER

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must ask a peer again."""
        return self._next

    def vitals(self, peer: PeerId) -> Vitals | None:
        """The counters of a peer; None if it has not answered yet."""
        return None if (known := self._peers.get(peer)) is None else known.vitals

    def follow(self, peers: Collection[PeerId], now: float) -> None:
        """Watch these peers from now on, and no others."""
        for peer in self._peers.keys() - peers:
            del self._peers[peer]
        for peer in peers:
            if peer not in self._peers:
                self._peers[peer] = _Peer()
        self.handle_timeout(now)

    def release(self, peers: Collection[PeerId]) -> None:
        """Stop watching these peers, although they are still present, and send each a Stop message."""
        for peer in peers:
            if self._peers.pop(peer, None) is not None:
                self.send(peer, CODEC.encode(Stop()))

    def open(self, peer: PeerId | None, now: float) -> None:
        """Request the per-connection counters from ``peer``, instead of from the peer that was opened before."""
        for changed in {self._opened, peer} - {None}:
            if (known := self._peers.get(changed)) is not None:  # type: ignore[arg-type]
                known.ask_at = now
                if known.vitals is not None:
                    known.vitals = replace(known.vitals, links=())
        self._opened = peer
        self.handle_timeout(now)

    def stop(self) -> None:
        """Stop watching, and send a Stop message to each peer that has replied."""
        for peer, known in self._peers.items():
            if known.vitals is not None:
                self.send(peer, CODEC.encode(Stop()))
        self._peers.clear()
        self._next = NEVER

    def handle_timeout(self, now: float) -> None:
        """Send a Watch message to each peer for which one is due, and clear the rates of peers that have gone
        silent.
        """
        for peer, known in self._peers.items():
            if known.ask_at <= now:
                flags = DETAILS if peer == self._opened else 0
                self.send(peer, CODEC.encode(Watch(flags, self._clock())))
                known.ask_at = now + _RENEW_INTERVAL
                if known.vitals is not None and known.last_seen + _STALE_TIMEOUT < now:
                    known.vitals = replace(known.vitals, **_NO_RATES)
        self._next = min((known.ask_at for known in self._peers.values()), default=NEVER)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a report."""
        known = self._peers.get(peer)
        try:
            message = CODEC.decode(frames[0])
            if known is None or not isinstance(message, Report):
                return
            changes = decode_values(message.counters)
        except DecodeError:
            return
        known.last_seen = now
        if message.flags & ANSWER:
            round_trip = now - message.asked - message.held
            if 0 <= round_trip < LEASE and message.held >= 0:
                before = self._clock()
                arrived = self._system_time() - (before - now)
                # a pause of this process between the readings adds to the offset's error
                pause = self._clock() - before
                if len(known.answers) < _INITIAL_SAMPLES:
                    known.ask_at = now + _INITIAL_SAMPLE_INTERVAL
                    self._next = min(self._next, known.ask_at)
                offset = message.time + round_trip / 2 - arrived
                known.answers.append(_Answer(round_trip / 2 + pause, offset, round_trip))
                best = min(known.answers)
                changes |= {"round_trip": best.round_trip, "clock_offset": best.offset, "clock_error": best.error}
        known.vitals = replace(known.vitals or Vitals(), **changes)
