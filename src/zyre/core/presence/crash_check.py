"""Distinguishes a crashed peer from a broken connection, by connecting to the peer's endpoint.

When a process dies, its kernel closes the connections, so this node notices the loss at once. But a connection also
breaks if a router or firewall drops its state; then the peer reconnects and nothing else has happened. So this node
probes a peer whose connection is lost. If the peer's computer refuses two probes, and the peer sends nothing in
between, the process has died. A computer that does not respond proves nothing: the silence timeouts handle it.

    LinkLost ──> Probe ──refused──> wait ──> Probe ──refused──> Exit(reason="crashed")
                   └──accepted, or no response──> the peer stays, and gets a PING

A restarted process may listen at the old endpoint. So after an accepted probe, a peer of this package also gets a HELLO
that is marked as an answer: the old process ignores it, but a new one replies at once.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from zyre.core.effects import LinkAnswered, LinkLost, LinkRefused, Probe
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.presence.failure_detector import FailureDetector
from zyre.core.states import ALIVE, READY, Input
from zyre.core.timers import NEVER
from zyre.support.light.tuples import NamedTuple
from zyre.wire import zre

__all__ = ["Recheck", "Verification"]


class Recheck(NamedTuple):
    """Timer for the second attempt to connect to a peer that may have crashed."""

    record: PeerRecord


class Verification(Part):
    """Checks whether peers have crashed, after their connection to this node was lost. The function ``depart``, which
    the caller provides, removes a crashed peer. ``on_greeted`` follows the HELLO for a process that may be new."""

    def __init__(
        self,
        shared: Shared,
        *,
        failure_detector: FailureDetector,
        depart: Callable[[PeerRecord, Input], None],
        on_greeted: Callable[[PeerRecord], None],
    ) -> None:
        super().__init__(shared)
        self._wait = shared.profile.config.timing.verify
        self._failure_detector = failure_detector
        self._depart, self._on_greeted = depart, on_greeted

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {LinkLost: self._on_lost, LinkRefused: self._on_refused, LinkAnswered: self._on_answered}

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
        """Handle a refused connection attempt. The second one means that the peer has crashed, unless it was heard in
        between. A peer that only repeats its HELLO is behind a firewall, so its signs of life do not count."""
        record = self._directory.at_link(report.link)
        if record is None or record.state is not READY:
            return
        if record.verified_at == NEVER or (self._was_heard_since(record) and not record.only_greets):
            record.heard_mark = record.quiet_at, record.received
            record.verified_at = now + self._wait
            self._timers.add(record.verified_at, Recheck(record))
        elif not now < record.verified_at:
            self._depart(record, Input.REFUSED)

    @staticmethod
    def _was_heard_since(record: PeerRecord) -> bool:
        """Whether a peer has shown a sign of life since its first refusal. A time that was only assumed is none: on a
        busy computer, late timers change ``quiet_at`` again and again."""
        quiet_at, received = record.heard_mark
        return record.received != received or record.quiet_at not in (quiet_at, record.presumed_at)

    def _on_recheck(self, timer: Recheck, now: float) -> None:
        record = timer.record
        if record.state is READY and not now < record.verified_at:
            self._probe(record)

    def _on_answered(self, report: LinkAnswered, now: float) -> None:
        """Handle an accepted connection attempt: the peer is reachable, so its beacons count as signs of life again. It
        also gets a HELLO, because its process may have been restarted."""
        record = self._directory.at_link(report.link)
        if record is not None and record.state is READY:
            is_news = record.phase is not ALIVE and record.answered_at < record.quiet_at
            record.answered_at, record.received_at_doubt = now, record.received
            record.verified_at = record.elsewhere_since = NEVER
            if doubted := record.doubted:
                self._delivery.report_loss(record)
            self._failure_detector.trust_link(record, now)
            if record.incarnation and (is_news or (doubted and not record.doubted)):
                self._delivery.send(record, zre.HELLO, self._own_hello.hello_to(record.endpoint, answer=""))
                self._delivery.on_missed_by(record)  # a HELLO hides a gap in the sequence numbers
                self._delivery.losses.tell_total(record)
                self._on_greeted(record)
