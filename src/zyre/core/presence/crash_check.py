"""Distinguishes a crashed peer from a broken connection, by connecting to the peer's endpoint (a *probe*, or TCP health
check).

When a process dies, its kernel closes its connections, so this node notices at once. But a connection also breaks if a
router or firewall drops its state, and then the peer reconnects. So this node probes a peer when the connection from it
is lost. If the peer's computer refuses two probes, and the peer sends nothing in between, the process has died. If the
computer does not respond at all, nothing is proved, and the ordinary timeouts decide.

    LinkLost ──> Probe ──refused──> wait ──> Probe ──refused──> Exit(reason="crashed")
                   └──accepted, or no response──> the peer stays, and gets a PING

A restarted process may be listening at the old endpoint. So after an accepted probe, a peer of this package also gets a
HELLO that is marked as a reply. The old process does not respond to that, but a new one does at once.

If a peer's firewall refuses all incoming connections and no relay helps, the program gets an Enter event, and 6 to 12 s
later an Exit with the reason "unreachable". If the firewall drops them silently while the peer's beacons arrive,
Evasive comes after about 15 s, and Exit 10 to 30 s later.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from zyre.core.effects import LinkAnswered, LinkLost, LinkRefused, Probe
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.presence.failure_detector import FailureDetector
from zyre.core.states import ALIVE, READY, Input
from zyre.core.timers import NEVER
from zyre.wire import zre

__all__ = ["Recheck", "Verification"]


class Recheck(NamedTuple):
    """Timer for the second attempt to connect to a peer that may have crashed."""

    record: PeerRecord


class Verification(Part):
    """Checks whether a peer has crashed, after its connection to this node was lost.

    The caller provides two functions. ``depart`` removes a crashed peer. ``on_hello_sent`` is called after the HELLO
    that tests whether the peer has been restarted.
    """

    def __init__(
        self,
        shared: Shared,
        *,
        failure_detector: FailureDetector,
        depart: Callable[[PeerRecord, Input], None],
        on_hello_sent: Callable[[PeerRecord], None],
    ) -> None:
        super().__init__(shared)
        self._wait = shared.profile.config.timing.verify
        self._failure_detector = failure_detector
        self._depart, self._on_hello_sent = depart, on_hello_sent

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        handlers: dict[type, ReportHandler] = {
            LinkLost: self._on_lost,
            LinkRefused: self._on_refused,
            LinkAnswered: self._on_answered,
        }
        return handlers

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Recheck: self._on_recheck}

    def _on_lost(self, report: LinkLost, now: float) -> None:
        record = self._directory.by_frame.get(report.identity)
        if record is not None and record.state is READY:
            record.received_at_doubt = record.received
            self._failure_detector.doubt_link(record)
            self._probe(record)

    def _probe(self, record: PeerRecord) -> None:
        self._delivery.effects.append(Probe(record.link, record.endpoint.text))

    def _on_refused(self, report: LinkRefused, now: float) -> None:
        """Handle a refused probe. A second refusal means a crash, unless the peer has sent something in between.

        A peer that sends nothing but HELLOs is removed anyway: a firewall evidently keeps our messages from reaching
        it.
        """
        record = self._directory.at_link(report.link)
        if record is None or record.state is not READY:
            return
        if record.verified_at == NEVER or (self._was_seen_since(record) and not record.sends_only_hello):
            record.seen_at_refusal = record.quiet_at, record.received
            record.verified_at = now + self._wait
            self._timers.add(record.verified_at, Recheck(record))
        elif not now < record.verified_at:
            self._depart(record, Input.REFUSED)

    @staticmethod
    def _was_seen_since(record: PeerRecord) -> bool:
        """Whether a message or heartbeat has arrived from a peer since it refused the first probe.

        Each heartbeat advances ``record.quiet_at``. But the failure detector also advances it when this process was
        suspended, and then sets ``presumed_at`` to the same value. Such a change does not count.
        """
        quiet_at, received = record.seen_at_refusal
        return record.received != received or record.quiet_at not in (quiet_at, record.presumed_at)

    def _on_recheck(self, timer: Recheck, now: float) -> None:
        record = timer.record
        if record.state is READY and not now < record.verified_at:
            self._probe(record)

    def _on_answered(self, report: LinkAnswered, now: float) -> None:
        """Handle an accepted probe: the peer is reachable, so its beacons count as heartbeats again.

        The peer may also get a HELLO, in case a restarted process has accepted the probe.
        """
        record = self._directory.at_link(report.link)
        if record is not None and record.state is READY:
            is_news = record.phase is not ALIVE and record.answered_at < record.quiet_at
            record.answered_at, record.received_at_doubt = now, record.received
            record.verified_at = record.elsewhere_since = NEVER
            if doubted := record.doubted:
                self._delivery.report_loss(record)
            self._failure_detector.trust_link(record, now)
            if record.incarnation and (is_news or (doubted and not record.doubted)):
                self._delivery.send(record, zre.HELLO, self._own_hello.hello_to(record, answer=""))
                # A HELLO resets the sequence numbers, so the peer would see no gap if messages were lost. Send it the
                # total number of messages that we have sent, which it can compare with its own count.
                self._delivery.on_missed_by(record)
                self._delivery.losses.send_total(record)
                self._on_hello_sent(record)
