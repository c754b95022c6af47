"""Computes how long a peer has been quiet, and whether it counts as alive, evasive, silent or expired.

Each heartbeat sets just one attribute, ``record.quiet_at``: the time at which the peer will become evasive. The later
states begin at fixed intervals after that time. A heartbeat does not reset the peer's timer. Instead, the timer fires
when the next state could begin, and is set again if a heartbeat has arrived since.

    heartbeat ──ask──────evasive─────silent─────expired─ ─ ─ ─ ─ ─ ─ ─unreachable
               PING, without an event            └ delayed while others see it, or its host accepts connections
"""

from __future__ import annotations

from dataclasses import dataclass

from zyre.config import Timing
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, Phase
from zyre.core.timers import NEVER

__all__ = ["SilencePhases", "Silence"]


@dataclass(frozen=True, slots=True)
class Silence:
    """Result of checking a quiet peer.

    ``entered`` is the new state (evasive, silent or expired), or None if it has not changed. ``ping`` tells whether to
    send a PING. ``beyond`` is True if the peer is alive, but unreachable from this node.
    """

    entered: Phase | None
    ping: bool
    check_again_at: float
    beyond: bool = False


class SilencePhases:
    """Computes whether a peer counts as alive, evasive, silent or expired, from the configured timeouts and from the
    times in the peer's record."""

    __slots__ = ("_after_quiet", "_max_silence", "_ping", "evasive", "expired", "lead")

    def __init__(self, timing: Timing) -> None:
        self.evasive = timing.evasive
        self.expired = timing.expired
        self._ping = timing.ping
        self.lead = timing.evasive - min(timing.ask, timing.evasive)
        """Time in seconds between the first PING to a quiet peer and the moment when the peer counts as evasive."""
        self._max_silence = max(timing.unreachable, timing.expired) - timing.evasive
        self._after_quiet = {
            Phase.EVASIVE: 0.0,
            Phase.SILENT: timing.silent - timing.evasive,
            Phase.EXPIRED: timing.expired - timing.evasive,
        }

    def record_heartbeat(self, record: PeerRecord, now: float) -> bool:
        """Record a heartbeat. Returns True if the peer had counted as evasive or silent."""
        record.quiet_at = now + self.evasive
        if record.phase is ALIVE:
            return False
        record.phase = ALIVE
        return True

    def last_seen(self, record: PeerRecord) -> float:
        """Time of the peer's last heartbeat, or minus infinity if it is unknown, as after this computer has slept."""
        return -NEVER if record.quiet_at == record.presumed_at else record.quiet_at - self.evasive

    def is_recent(self, record: PeerRecord, seen_at: float) -> bool:
        """Whether a beacon that arrived from a peer at ``seen_at`` is still recent: at most one evasive timeout older
        than the peer's last heartbeat."""
        return seen_at >= self.last_seen(record) - self.evasive

    def asks_at(self, record: PeerRecord) -> float:
        """Time of the first PING to a peer that stays quiet."""
        return record.quiet_at - self.lead

    def was_asked(self, record: PeerRecord, now: float) -> bool:
        """Whether a quiet peer has had the time to answer its first PING."""
        return now >= self.asks_at(record) + self._ping

    def begins_at(self, record: PeerRecord, phase: Phase) -> float:
        """Return the time at which a quiet peer enters a phase: evasive, silent or expired.

        If other nodes still receive from the peer, or if its computer accepts connections, expiry is postponed, but not
        beyond ``Timing.unreachable``.
        """
        after = self._after_quiet[phase]
        begins_at = record.quiet_at + after
        if phase is not Phase.EXPIRED:
            return begins_at
        held_until = max(record.answered_at + after, record.vouched_at + self.expired)
        return min(max(begins_at, held_until), record.quiet_at + self._max_silence)

    def check(self, record: PeerRecord, now: float) -> Silence:
        """Update the state of a quiet peer.

        A peer must get a PING before it counts as silent. If this check comes too late for that, the peer first becomes
        evasive, and gets its PING now.
        """
        if record.phase is ALIVE and not now < self.begins_at(record, Phase.SILENT):
            record.quiet_at = record.presumed_at = now
        entered = None
        while record.phase is not Phase.EXPIRED:
            following = Phase(record.phase + 1)
            begins_at = self.begins_at(record, following)
            if now < begins_at:
                break
            entered = record.phase = following
        if record.phase is Phase.EXPIRED:
            held = self._max_silence > self._after_quiet[Phase.EXPIRED]
            beyond = held and not self.begins_at(record, Phase.EXPIRED) < record.quiet_at + self._max_silence
            return Silence(entered, ping=False, check_again_at=now, beyond=beyond)
        asks_at = self.asks_at(record)
        if record.phase is ALIVE and now < asks_at:
            return Silence(None, ping=False, check_again_at=asks_at)
        return Silence(entered, ping=True, check_again_at=min(begins_at, now + self._ping))

    def leave_out_pause(self, record: PeerRecord, late: float, now: float, *, restart_phase: bool) -> None:
        """Do not count the last ``late`` seconds, in which this process was suspended, as silence of the peer. With
        ``restart_phase``, the timeouts start over: a peer that counts as alive gets the full evasive timeout, and any
        other peer is treated as if it had just become evasive."""
        latest = now + self.evasive
        record.proven_at = min(record.proven_at + late, now)
        record.resend_hello_at += late
        if restart_phase:
            record.quiet_at = latest if record.phase is ALIVE else now
        else:
            record.quiet_at = min(record.quiet_at + late, latest)
        record.presumed_at = record.quiet_at
