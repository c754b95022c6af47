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

#: Seconds after which a question is repeated, if there is no answer. The time doubles up to ``_SLOWEST``.
_RETRY: Final = 0.5
_SLOWEST: Final = 1.0
#: A peer may be busy with the questions of other nodes for this number of seconds, before it is given up.
_BUSY: Final = 60.0
#: Shortest time in seconds between two questions to a node that still records its answer. Each question also measures
#: the difference of the clocks.
_SOON: Final = 0.05
#: Longest time in seconds between two questions to a node that still records its answer. So the clocks are compared
#: regularly.
_MEASURE: Final = 1.0
#: A peer's clock is measured until its error is below ``_EXACT`` seconds, but at most ``_MOST_MEASURED`` times after
#: the answer has arrived. The first exchange is slow, because the other node loads the code for it.
_EXACT: Final = 0.0005
_MOST_MEASURED: Final = 10
#: Largest answer in bytes that is accepted. A flight recorder has 16 MiB, before compression.
_LARGEST: Final = 64 << 20


class Source:
    """The answer of one node."""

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
        self.retry = _RETRY
        self.heard_at = now
        self.measured = 0
        """Number of measurements of the clock since all data has arrived."""

    @property
    def is_over(self) -> bool:
        return self.is_complete or self.is_gone

    def local_time(self, time: float) -> tuple[float, float]:
        """Convert a time of the peer's clock to ours. Returns it with its largest error in seconds."""
        bounds = self.clock.bounds
        if bounds is None:
            return time, NEVER
        local = time - bounds.middle
        return local, bounds.radius + DRIFT * abs(bounds.at - local)


class Collector(ServiceMachine):
    """Asks peers what they have recorded in the last ``last`` seconds, and will record in the next ``next`` seconds.
    Gives up a peer that does not answer for ``patience`` seconds."""

    service: ClassVar[int] = RECORDING

    def __init__(
        self, request: int, peers: Iterable[PeerId], last: float, next: float, patience: float, now: float
    ) -> None:
        super().__init__()
        self._request, self._last, self._next, self._patience = request, last, next, patience
        self._latest = now + next + _BUSY
        """Until this time, a peer that is still preparing its answer is not given up."""
        self.sources = {peer: Source(peer, now) for peer in peers}

    @property
    def is_over(self) -> bool:
        """Whether all peers have answered completely or were given up."""
        return all(source.is_over for source in self.sources.values())

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must ask a peer again."""
        return min((source.ask_at for source in self.sources.values() if not source.is_over), default=NEVER)

    def handle_timeout(self, now: float) -> None:
        """Ask the peers for which the time of the next question has come."""
        for source in self.sources.values():
            if source.is_over or source.ask_at > now:
                continue
            if now - source.heard_at > self._patience:
                source.is_gone = True
                continue
            self._ask(source, now)

    def _ask(self, source: Source, now: float) -> None:
        source.number += 1
        source.asked_at = now
        source.ask_at = now + source.retry
        source.retry = min(2 * source.retry, _SLOWEST)
        ask = Ask(self._request, source.number, self._last, self._next, len(source.data))
        self.send(source.peer, CODEC.encode(ask))

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Give up a peer that has left. What it has sent until then is kept."""
        if peer in self.sources:
            self.sources[peer].is_gone = True

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a part of a peer's answer, and ask for the next part."""
        source = self.sources.get(peer)
        try:
            part = CODEC.decode(frames[0])
            data = bytes(frames[1])
        except (DecodeError, IndexError):
            return
        if source is None or source.is_over or not isinstance(part, Part) or part.request != self._request:
            return
        if part.number != source.number:  # a late answer to an earlier question, which was repeated
            return
        source.has_answered = True
        source.clock.add(part.clock - now, part.clock - source.asked_at, now)
        if part.ready_in > 0:
            source.heard_at, source.retry = min(now, self._latest), _RETRY
            source.ask_at = now + min(max(part.ready_in, _SOON), _MEASURE)
            return
        if len(source.data) < part.length and (part.position != len(source.data) or not data):
            return  # not the answer to our question: ask again later, and give up at some time
        source.heard_at, source.retry = now, _RETRY
        source.data += data
        if len(source.data) >= part.length or len(source.data) > _LARGEST:
            source.measured += 1
            if source.measured > _MOST_MEASURED or source.local_time(part.clock)[1] < _EXACT:
                source.is_complete = True
                return
        self._ask(source, now)
