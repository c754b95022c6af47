"""Failure detector: sends PING to quiet peers, and reports peers that stay quiet as evasive, silent and expired.

It uses heartbeats (keep-alive) with fixed timeouts. Three things count as a heartbeat: a message from the peer, a
beacon from its known address, and a full connection to it that accepts messages again.

A beacon proves that the peer is running, but not that messages reach it. So a peer that sends only beacons gets a PING
from time to time. If no message follows, or if the peer's connection has broken, its beacons are ignored until a
message arrives.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Final

from zyre.core.effects import Probe
from zyre.core.messaging.send_queue import PeerLate
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord, WheelSlot
from zyre.core.presence.timeouts import SilencePhases
from zyre.core.presence.timer_wheel import Tick, TimerWheel
from zyre.core.states import ALIVE, READY, Input, Phase
from zyre.core.timers import NEVER
from zyre.events import Evasive, Returned, Silent
from zyre.wire import zre
from zyre.wire.roster import SPARSE

__all__ = ["FailureDetector"]


#: Number of periodic checks within the evasive timeout (Timing.evasive). Silence is noticed at most one interval late.
_TICKS_PER_EVASIVE: Final = 50
#: The time at which an active peer is checked again is rounded up to a multiple of this many check intervals. Many
#: peers are then due at the same time, and share one timer.
_CHECK_TICKS: Final = 5
#: Tolerance as a fraction of the check interval. Without it, rounding errors could delay a check by one interval.
_ROUNDING: Final = 1e-6
#: If a timer fires more than this many seconds late, this process was suspended or blocked.
_LATE_SECONDS: Final = 0.1
#: If a timer fires more than this many seconds late, the computer may have slept. Shorter delays never count as sleep.
_MIN_SLEEP_SECONDS: Final = 1.0

#: Both ends of a connection check it, but one PING and its reply are proof enough for both. So the node with the higher
#: identity waits this many times as long, and usually does not need to send its own PING.
_PASSIVE_END_FACTOR: Final = 1.5

_link: Final = attrgetter("link")


class FailureDetector(Part):
    """Schedules the checks of all peers.

    The caller provides two functions: ``ask_others`` asks other nodes about a quiet peer, and ``depart`` removes a peer
    that has expired.
    """

    __slots__ = (
        "_ask_others",
        "_depart",
        "_tick_seconds",
        "_last_tick",
        "_ping_lead",
        "_check_ticks",
        "_own",
        "_link_check",
        "_link_check_per_peer",
        "_next_sleep_at",
        "_timer_wheel",
        "_sleep",
        "_until_doubt",
        "presence",
    )

    def __init__(
        self,
        shared: Shared,
        *,
        ask_others: Callable[[PeerRecord, float], None],
        depart: Callable[[PeerRecord, Input], None],
    ) -> None:
        super().__init__(shared)
        profile = shared.profile
        self.presence = SilencePhases(profile.config.timing)
        self._ask_others = ask_others
        self._depart = depart
        self._last_tick = -1
        self._tick_seconds = profile.config.timing.evasive / _TICKS_PER_EVASIVE
        self._timer_wheel = TimerWheel(self._tick_seconds, self._timers)
        self._sleep = max(profile.config.timing.evasive, _MIN_SLEEP_SECONDS)
        self._next_sleep_at = -NEVER
        self._ping_lead = self.presence.lead
        self._check_ticks = _CHECK_TICKS if _CHECK_TICKS * self._tick_seconds < self._ping_lead else 1
        self._own = profile.identity
        self._link_check = profile.config.timing.prove
        self._link_check_per_peer = profile.config.timing.prove_next
        self._until_doubt = profile.config.timing.expired - profile.config.timing.evasive

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Tick: self._on_tick}

    # -- heartbeats ----------------------------------------------------------------------------------------------

    def begin(self, record: PeerRecord, now: float) -> None:
        """Start to monitor a peer to which this node has sent HELLO."""
        record.quiet_at = now + self.presence.evasive
        record.proven_at = now
        self._timer_wheel.put(record, self._ping_tick_of(record))

    def end(self, record: PeerRecord) -> None:
        self._timer_wheel.drop(record)

    def presume_alive(self, record: PeerRecord, now: float) -> None:
        """Treat a peer as alive without any evidence, and stop monitoring it until ``resume`` is called."""
        record.quiet_at = record.presumed_at = now + self.presence.evasive
        if record.watched is not None:
            self._timer_wheel.drop(record)

    def resume(self, record: PeerRecord, quiet_at: float, now: float) -> None:
        """Monitor a peer again after ``presume_alive``. Without a heartbeat, it becomes evasive at ``quiet_at``."""
        record.quiet_at = record.presumed_at = quiet_at
        record.proven_at = now
        self._timer_wheel.put(record, self._ping_tick_of(record))

    def record_heartbeat(self, record: PeerRecord, now: float) -> None:
        """Record a heartbeat. If the peer was reported as evasive or silent, the program gets a Returned event."""
        if self.presence.record_heartbeat(record, now) and record.state is READY:
            self._events.append(Returned(record.peer, record.name))

    def link_accepted_more(self, record: PeerRecord, now: float) -> None:
        """Record that a full connection has accepted more messages, which proves that the peer is reading.

        A PING would take longer to prove that, because it would have to wait behind the queued messages.
        """
        record.proven_at = now
        record.doubted = False
        self.record_heartbeat(record, now)

    def doubt_link(self, record: PeerRecord) -> None:
        """Ignore a peer's beacons until a message arrives, because the connection to the peer may be broken."""
        record.doubted, record.proven = True, record.received
        self._directory.forget_beacon(record)

    def trust_link(self, record: PeerRecord, now: float) -> None:
        """Count a peer's beacons as heartbeats again, because it has accepted a TCP connection (a probe). If no message
        has arrived from the peer for too long, its beacons stay ignored."""
        if record.doubted and now < self._proof_at(record, self._prove_after()) + self._until_doubt:
            record.doubted = False
            self._delivery.send(record, zre.PING)

    def on_late(self, late: float, now: float) -> bool:
        """Handle a timer that fired ``late`` seconds late. Returns True if the caller should send beacons at once.

        This process could not receive anything during the delay, so the delay does not count as silence of the peers.
        After a long delay, such as a sleep of the computer, every peer gets a PING, because it may have removed this
        node. An overloaded computer is late repeatedly, though, and the PINGs would add to its load. So they are not
        repeated for delays that follow soon after.
        """
        if late < _LATE_SECONDS:
            return False
        asleep = not late < self._sleep
        for record in self._directory:
            self.presence.leave_out_pause(record, late, now, restart_phase=asleep)
        if not asleep or now < self._next_sleep_at:
            return False
        self._next_sleep_at = now + self._prove_after()
        # Send no PING to our neighbours in a large cluster. The overlay sends them a STATUS message instead, and sends
        # beacons if they do not reply to that.
        has_neighbours = False
        for record in self._directory.ready():
            if record.overlay is not None and record.overlay.flags & SPARSE:
                has_neighbours = True
            else:
                self._delivery.send(record, zre.PING)
        return not has_neighbours

    # -- periodic checks of all peers ----------------------------------------------------------------------------

    def _check_at(self, record: PeerRecord, at: float) -> None:
        """Schedule the next check of a peer for the first check interval that ends at or after the time ``at``."""
        self._timer_wheel.put(record, self._tick_of(at))

    def _tick_of(self, at: float, ticks: int = 1) -> int:
        """Number of the first future check interval that ends at or after a time. The number is rounded up to a
        multiple of ``ticks``, so that one timer serves many peers."""
        tick = math.ceil(at / self._tick_seconds - _ROUNDING)
        if tick <= self._last_tick:
            tick = self._last_tick + 1
        return tick + -tick % ticks

    def _ping_tick_of(self, record: PeerRecord) -> int:
        """Return the number of the check interval in which to send a PING to a peer if it stays quiet. That is early
        enough for its reply to arrive before it would count as evasive."""
        return self._tick_of(record.quiet_at - self._ping_lead, self._check_ticks)

    def _on_tick(self, tick: Tick, now: float) -> None:
        """Check the peers that are due. Most of these peers have sent something since the last check, so they are only
        scheduled again. This loop must be fast, because a node may have a thousand peers."""
        self._last_tick = tick.number
        prove_after, lead = self._prove_after(), self._ping_lead
        slots: dict[float, WheelSlot] = {}  # peers with the same ``quiet_at`` share one lookup of their slot
        due = []
        for record in self._timer_wheel.take(tick.number):
            if record.received != record.proven:
                self._record_messages(record, now)
            quiet_at = record.quiet_at
            if record.phase is ALIVE and now < quiet_at - lead and now < record.proven_at + prove_after:
                slot = slots.get(quiet_at)
                if slot is None:
                    slot = slots[quiet_at] = self._timer_wheel.slot_at(self._ping_tick_of(record))
                record.watched = slot
                slot.records.append(record)
                slot.size += 1
            else:
                record.watched = None
                due.append(record)
        due.sort(key=_link)  # a fixed order that does not depend on the order of scheduling
        for record in due:
            self._check(record, prove_after, now)

    def _check(self, record: PeerRecord, prove_after: float, now: float) -> None:
        """Check a peer that may be quiet, or that may have sent only beacons for too long."""
        proof_at = self._proof_at(record, prove_after)
        if not now < proof_at and record.state is READY:
            self._check_link(record, proof_at, now)
        if record.phase is not ALIVE or not now < self.presence.asks_at(record):
            self._advance_phase(record, now)
            return
        self._timer_wheel.put(record, self._ping_tick_of(record))

    def _record_messages(self, record: PeerRecord, now: float) -> None:
        """Record that messages have arrived since the last check, which proves that the connection works.

        The caller detects them by comparing counters, which is cheaper than taking a timestamp for every message.
        """
        record.proven, record.proven_at = record.received, now
        record.doubted, record.verified_at = False, NEVER

    def _prove_after(self) -> float:
        """Seconds without a message after which a peer that sends beacons gets a PING. More peers mean longer
        intervals, to limit the traffic."""
        return max(self._link_check, self._link_check_per_peer * len(self._directory.by_id))

    def _proof_at(self, record: PeerRecord, prove_after: float) -> float:
        """Time of the next PING to a peer that sends only beacons."""
        if record.peer > self._own or not record.extensions:
            return record.proven_at + prove_after
        return record.proven_at + prove_after * _PASSIVE_END_FACTOR

    def _check_link(self, record: PeerRecord, proof_at: float, now: float) -> None:
        if not record.doubted and not now < proof_at + self._until_doubt:
            self.doubt_link(record)
            record.quiet_at = record.presumed_at = min(record.quiet_at, now)
        elif record.phase is ALIVE and now < self.presence.asks_at(record):
            self._delivery.send(record, zre.PING)

    def _advance_phase(self, record: PeerRecord, now: float) -> None:
        """Report a quiet peer as evasive or silent, or remove it, if the timeout for that has passed. Otherwise send a
        PING when one is due."""
        silence = self.presence.check(record, now)
        if silence.entered is Phase.EXPIRED:
            self._depart(record, Input.BEYOND if silence.beyond else Input.OVERDUE)
            return
        self._check_at(record, silence.check_again_at)
        if record.state is not READY:
            return
        if silence.entered is not None:
            self._directory.forget_beacon(record)
        if silence.entered is Phase.EVASIVE:
            self._events.append(Evasive(record.peer, record.name))
        elif silence.entered is Phase.SILENT:
            self._events.append(Silent(record.peer, record.name))
        if silence.ping:
            self._delivery.send(record, zre.PING)
            if self.presence.was_asked(record, now):
                self._delivery.asides.append(PeerLate(record.peer))
            if record.phase is not ALIVE:
                self._delivery.effects.append(Probe(record.link, record.endpoint.text))
                self._ask_others(record, now)
