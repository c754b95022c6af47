"""Uses PING as an acknowledgement for the shouts of live groups, for peers that do not acknowledge them.

Every 36/ZRE node replies to a PING after it has read the messages before it. So the sender works in rounds: it sends
the waiting shouts, then a PING, and waits for the reply. Replies carry no number, and the failure detector sends PINGs,
too. Therefore a round ends only when all PINGs to the peer have been answered.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.queue_position import Position, position_of
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.identity import PeerId
from zyre.wire import zre

__all__ = ["PingRounds"]

#: Seconds between two checks whether the shouts of a round have left their queue.
_QUEUE_POLL_INTERVAL: Final = 0.005
#: After this many seconds without a reply, a PING is assumed to be lost. If the link is only slow, the mistake costs no
#: more than another PING.
_PING_TIMEOUT: Final = 0.5


@dataclass(slots=True, eq=False)
class Round:
    peer: PeerId
    moved_at: float
    """The time at which the round began, or at which the latest reply arrived."""
    queued: Position | None = None
    """While the shouts of this round wait in a queue: the queue position after the last of them. The PING is sent only
    when they have left, because it would overtake them. None once the PING has been sent."""
    is_answered: bool = False


class PingRounds(Part):
    """Runs one round of shouts and PING at a time for each peer. ``on_end`` is called when a round has ended, so that
    the next shouts can be sent."""

    def __init__(self, shared: Shared, transfers: ChunkedTransfers, on_end: Callable[[PeerId, float], None]) -> None:
        super().__init__(shared)
        self._transfers = transfers
        self._on_end = on_end
        self._rounds: dict[PeerId, Round] = {}

    def handlers(self) -> Mapping[int, Handler]:
        return {zre.PING_OK: self._on_ping_ok}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Round: self._send_ping}

    def is_free(self, peer: PeerId, now: float) -> bool:
        """Whether a round can begin. If not, ``on_end`` will be called."""
        if self._delivery.pings.get(peer):
            # A heartbeat PING is unanswered. Wait for its reply first, which would otherwise be mistaken for the
            # acknowledgement of the new shouts.
            self._rounds.setdefault(peer, Round(peer, now))
        return peer not in self._rounds

    def begin(self, record: PeerRecord, now: float) -> None:
        """Start a round, which ends when all messages that were sent to the peer so far have arrived."""
        self._delivery.pings.setdefault(record.peer, 0)
        self._rounds[record.peer] = Round(record.peer, now, position_of(record, self._transfers))
        self._send_ping(self._rounds[record.peer], now)

    def _send_ping(self, current: Round, now: float) -> None:
        if self._rounds.get(current.peer) is not current or current.queued is None:
            return
        record = self._directory.by_id[current.peer]
        if record.blocked or not position_of(record, self._transfers).has_sent(current.queued):
            self._timers.add(now + min(_QUEUE_POLL_INTERVAL + (now - current.moved_at) / 8, _PING_TIMEOUT), current)
            return
        current.queued = None
        self._delivery.send(record, zre.PING)

    def _on_ping_ok(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        pings, current = self._delivery.pings, self._rounds.get(record.peer)
        if pings.get(record.peer):
            pings[record.peer] -= 1
        if current is not None and current.queued is None:
            current.moved_at, current.is_answered = now, True
            if not pings[record.peer]:
                self._end(record.peer, now)

    def check_overdue(self, now: float) -> bool:
        """Periodic check for lost PINGs and replies. An overdue round ends if it has had any reply, and otherwise gets
        another PING. Returns whether a round is still open."""
        for peer, current in list(self._rounds.items()):
            if current.queued is not None or now < current.moved_at + _PING_TIMEOUT:
                continue
            if current.is_answered:
                self._end(peer, now)
            else:
                self._delivery.send(self._directory.by_id[peer], zre.PING)
        return bool(self._rounds)

    def _end(self, peer: PeerId, now: float) -> None:
        self._delivery.pings[peer] = 0
        del self._rounds[peer]
        self._on_end(peer, now)

    def left(self, record: PeerRecord) -> None:
        self._delivery.pings.pop(record.peer, None)
        self._rounds.pop(record.peer, None)
