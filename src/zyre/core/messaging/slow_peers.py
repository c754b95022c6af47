"""Watches peers for which best-effort messages are queued. If a peer is slow, urgent messages may overtake the queue,
and the node logs one warning.

Urgent messages are requests, replies and the messages of services. They overtake other messages once those have waited
for a second. They cannot overtake data that has already left the queue, such as a flood of bundles or the data in
flight to another implementation. A reply above 1 MiB is sent in pieces, so it still waits for earlier messages of that
size. Requests of guests always keep their place.

This module also finds the peers on other computers for which a stopping node has to wait, because much data to them is
unconfirmed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.queue_position import Position, position_of
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.congestion import CongestionWindow
from zyre.core.peers.lag import Lag
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE
from zyre.core.timers import NEVER
from zyre.wire import zre

__all__ = ["SlowPeers"]

#: A queue is checked every 0.25 s, and a message counts as late if it is still there after 4 checks. Until then, a
#: request stays behind earlier messages, because its handler may rely on them.
_CHECK_INTERVAL, _LATE_AFTER_CHECKS = 0.25, 4
#: A peer must stay behind for this many seconds before a warning is logged, so that a single burst causes none.
_WARNING_DELAY: Final = 3.0
#: A peer has caught up if no message to it was late or refused for this many seconds. This must be more than a second,
#: because a blocked sender may take that long to try again.
_QUIET_PERIOD: Final = 1.5
#: TCP's initial window of ten segments (RFC 6928). TCP sends this much without waiting for an acknowledgement, so a
#: stopping node waits only for peers with more unconfirmed bytes than this.
_TCP_INITIAL_WINDOW_BYTES: Final = 14_600


@dataclass(slots=True, eq=False)
class Watch:
    record: PeerRecord
    positions: tuple[Position, ...]
    """Snapshots of the peer's queues at the last few checks, oldest first."""
    behind_since: float = NEVER
    behind_at: float = -NEVER


class SlowPeers(Part):
    """Runs a periodic check for each peer that has messages waiting (``PeerRecord.lag``)."""

    def __init__(self, shared: Shared, transfers: ChunkedTransfers) -> None:
        super().__init__(shared)
        self._transfers = transfers

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Watch: self._check}

    def on_time(self, link: int, now: float) -> None:
        """Handle the effect TimeLink, by which the sending code, which has no clock, asks for the current time.

        The round-trip measurements that have just begun on ``link`` get ``now`` as their start. If messages to the peer
        are waiting, the periodic check of its queue begins.
        """
        if (record := self._directory.at_link(link)) is None:
            return
        if record.congestion_window is not None:
            record.congestion_window.set_start_time(now)
        if record.lag is not None and not record.lag.is_watched:
            record.lag.is_watched = True
            self._timers.add(now + _CHECK_INTERVAL, Watch(record, (position_of(record, self._transfers),)))

    def _check(self, watch: Watch, now: float) -> None:
        record, lag = watch.record, watch.record.lag
        if lag is None or self._directory.by_id.get(record.peer) is not record:
            record.lag = None
            return
        position = position_of(record, self._transfers)
        old, old_large = position.left_of(watch.positions[0]) if len(watch.positions) == _LATE_AFTER_CHECKS else (0, 0)
        watch.positions = (*watch.positions, position)[-_LATE_AFTER_CHECKS:]
        lag.is_late = bool(old) and not record.on_hold
        self._delivery.pass_urgent(record)
        if lag.is_late or lag.has_refused or old_large > 1:
            # The peer is behind. A single large message that has waited long does not count as a sign of that, because
            # it is the one that is being transferred.
            watch.behind_since, watch.behind_at, lag.has_refused = min(watch.behind_since, now), now, False
            if lag.largest and now >= watch.behind_since + _WARNING_DELAY:
                self._warn(record, lag)
        elif now >= watch.behind_at + _QUIET_PERIOD:
            watch.behind_since = NEVER
            if not position.waiting and not position.large_waiting:
                record.lag = None
                return
        self._timers.add(now + _CHECK_INTERVAL, watch)

    def _warn(self, record: PeerRecord, lag: Lag) -> None:
        group = zre.decode_shout_group(bytes(zre.HEADER_SIZE) + lag.shout) if lag.shout else ""
        if group not in self._groups.live:
            text = (
                f"{record.name!r} receives more slowly than this node sends, so messages to it are late, and the "
                "sender may have to wait. If only the newest message matters, as with a camera, shout to "
                f"node.group({repr(group) if group else 'name'}, live=True)"
            )
            self._delivery.warn(record, "slow", text)

    def receivers(self) -> list[str]:
        """The names of the peers with much data in flight. A stopping node waits for them. If it closed its socket
        earlier and the peer then sent anything, the operating system would discard the unsent data."""
        return [record.name for record, _ in self._unconfirmed()]

    def _unconfirmed(self) -> Iterator[tuple[PeerRecord, CongestionWindow]]:
        for record in self._directory.ready():
            if (congestion := record.congestion_window) is None or record.phase is not ALIVE or record.is_dropping:
                continue
            if congestion.sent - congestion.confirmed > _TCP_INITIAL_WINDOW_BYTES or (
                record.queue and congestion.samples
            ):
                yield record, congestion

    def ask_for_last_reports(self) -> None:
        """Request a delivery report from each peer for which a stopping node waits, if no request covers the last
        messages yet."""
        for record, congestion in self._unconfirmed():
            if congestion.unsampled and not (record.queue or record.blocked):
                self._delivery.request_rtt_sample(record, congestion)

    def before_stop(self, record: PeerRecord) -> None:
        self._delivery.keep_order(record, even_late=True)
