"""Delivery reports: a node asks its peers how many of its messages have arrived. A report also acknowledges the
numbered messages of ``core.lossless``.

A report request is the message TALLY, and the report is TALLIED. Before the first message on a connection, the sender
sends TALLY with the number 0, and the receiver starts to count. While messages are unconfirmed, the sender requests a
report every ``Timing.tally`` seconds. A report is a cumulative acknowledgement: it covers all messages that were sent
before the request. An idle node needs no timer for this, because it checks for unconfirmed messages whenever it sends a
beacon.

A request and its report use more airtime than a typical update of shared data. So if only small messages of services
are unconfirmed, and they use a direct connection, which cannot lose messages unnoticed, requests are sent less often.
The more peers there are, the longer is the interval. Between requests, the node checks that TCP receives
acknowledgements. If it does not, the node requests a report at once.

Reports also provide flow control. If the receiving application reads too slowly, its node withholds the reports. The
senders then reach their limit of unconfirmed messages, and keep further messages in their own queues, where protocol
messages can overtake them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum
from typing import Final, NamedTuple

from zyre.core.discovery.announcer import Announcer
from zyre.core.effects import CheckDirect, DirectStalled, Dropped, Pressure
from zyre.core.lossless.receiver import LosslessReceiver
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.link_speed import MIN_BYTES_PER_SECOND
from zyre.core.messaging.send_queue import PeerLate
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY, Violation
from zyre.identity import PeerId
from zyre.wire import delivery_reports

__all__ = ["DeliveryReports"]


#: To save a timer, an idle node checks for unconfirmed messages whenever it sends a beacon. It does so only if the
#: beacon interval is at most this multiple of ``Timing.tally``.
_MAX_BEACON_INTERVAL_FACTOR: Final = 1.25
#: Longest interval between report requests while only messages of services are unconfirmed, as a fraction of
#: ``Timing.prove``. An idle link gets a PING after ``Timing.prove``. With a fraction below 1, the reports arrive before
#: that, so no PING is needed.
_MAX_DEFERRAL_FRACTION: Final = 0.8
#: The sizes of small messages are not recorded. To estimate when a report is overdue, each one is assumed to have this
#: size.
_ASSUMED_SMALL_MESSAGE_BYTES: Final = 256


class _RequestTimer(Enum):
    DUE = "due"


class _OpenRequest(NamedTuple):
    """A request for a delivery report that the peer has not answered yet.

    ``sent`` is the number of messages that had been sent to the peer at the time of the request. ``covered`` is how
    many of them earlier reports had already accounted for.
    """

    sent: int
    covered: int
    late_at: float
    """The time after which the report is overdue, even on a slow link."""
    heard: int
    """Number of messages received from the peer so far. If it keeps growing on a direct connection, the report may only
    be queued behind these messages, so the peer does not count as late."""


def _is_direct(record: PeerRecord) -> bool:
    return record.direct is not None and record.direct.sends


class DeliveryReports(Part):
    """Requests delivery reports from peers, and replies to their requests."""

    def __init__(
        self,
        shared: Shared,
        announcer: Announcer,
        lossless: tuple[LosslessSender, LosslessReceiver],
        transfers: ChunkedTransfers,
        checks: tuple[Callable[[float], bool], ...],
        is_overloaded: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        self._interval = shared.profile.config.timing.tally
        self._max_deferral = _MAX_DEFERRAL_FRACTION * shared.profile.config.timing.prove
        self._waits = shared.profile.config.when_full == "block"
        """Whether peers must wait while the local application reads too slowly."""
        self._has_backpressure = False
        self._withheld: dict[PeerId, delivery_reports.Tallied] = {}
        """Delivery reports that are delayed while the application reads too slowly. For each peer only the latest
        report is needed."""
        self._sender, self._receiver = lossless
        self._transfers = transfers
        self._checks = checks
        """Periodic checks of other components, which share this timer. Each check returns True if its component still
        has unconfirmed messages."""
        self._announcer = announcer
        self._is_overloaded = is_overloaded
        self._is_idle = False
        announcer.companions.append(self._on_beacon_sent)
        self._sent = 0
        """Number of application messages that had been sent at the last check; -1 if some of them were unconfirmed."""
        self._awaited: dict[int, _OpenRequest] = {}
        """The report requests that were open at the last check, by link."""

    def handlers(self) -> Mapping[int, Handler]:
        return {delivery_reports.TALLY: self._on_tally, delivery_reports.TALLIED: self._on_tallied}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Pressure: self._on_backpressure, Dropped: self._on_dropped, DirectStalled: self._on_stalled}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_RequestTimer: self._on_due}

    def start(self, locality: Locality, now: float) -> None:
        self._timers.add(now + self._interval, _RequestTimer.DUE)

    def before_stop(self, record: PeerRecord) -> None:
        """Send a peer a final delivery report, because this node is about to stop reading messages."""
        counters = record.counters_if_any
        if counters is not None and counters.peer_link >= 0 and record.extensions:
            self._send_report(record, counters.make_report(delivery_reports.FINAL))

    def _on_due(self, timer: _RequestTimer, now: float) -> None:
        busy = self._request_reports(now)
        self._is_idle = not busy and self._announcer.beats_within(_MAX_BEACON_INTERVAL_FACTOR * self._interval)
        if not self._is_idle:
            self._timers.add(now + self._interval, timer)

    def _on_beacon_sent(self, now: float) -> None:
        if self._is_idle and self._request_reports(now):
            self._is_idle = False
            self._timers.add(now + self._interval, _RequestTimer.DUE)

    def _request_reports(self, now: float) -> bool:
        """Request a report from each peer that has unconfirmed messages. Returns whether another check is needed
        soon."""
        busy = False
        for check in self._checks:
            busy |= check(now)
        sent = self._counters.sent - self._delivery.not_data
        if self._sent == sent:  # nothing was sent since the last check, so skip the loop over all peers
            return busy
        before, self._awaited, self._sent = self._awaited, {}, sent
        for record in self._directory.ready():
            counters = record.counters_if_any
            if counters is not None and counters.tallied != counters.offered and record.extensions:
                self._sent = -1
                self._request_if_due(record, before.get(record.link), now)
        return True

    def _request_if_due(self, record: PeerRecord, awaited: _OpenRequest | None, now: float) -> None:
        counters = record.counters
        if self._is_overloaded() and self._was_just_asked(record, now):
            if awaited is not None:
                self._awaited[record.link] = awaited
            return
        if awaited is None or awaited.covered != counters.tallied:
            if (awaited is None or counters.tallied >= awaited.sent) and self._can_defer(record, now):
                self._delivery.effects.append(CheckDirect(record.link))
                return
            ahead = counters.unsettled_bytes + counters.unsettled * _ASSUMED_SMALL_MESSAGE_BYTES
            ahead += self._transfers.unconfirmed(record.peer)
            awaited = _OpenRequest(
                counters.offered, counters.tallied, now + ahead / MIN_BYTES_PER_SECOND, counters.received
            )
        elif now >= awaited.late_at and not (_is_direct(record) and counters.received > awaited.heard):
            self._delivery.asides.append(PeerLate(record.peer))
        self._awaited[record.link] = awaited._replace(sent=counters.offered, heard=counters.received)
        counters.asked_at, counters.unhurried = now, counters.offered
        self.probe(record.peer)

    def _was_just_asked(self, record: PeerRecord, now: float) -> bool:
        """Whether a delivery report was recently requested from a peer, and only messages of services were sent to it
        since.

        An overloaded node then skips its next request. Otherwise, when services forward data along a spanning tree, the
        requests would make up half of the node's traffic.
        """
        counters = record.counters
        if counters.asked_at is None or counters.unhurried != counters.offered or record.congested:
            return False
        return now < counters.asked_at + self._max_deferral

    def _on_stalled(self, report: DirectStalled, now: float) -> None:
        """Send the report request that was deferred, because TCP gets no acknowledgements on the direct connection."""
        record = self._directory.at_link(report.link)
        if record is not None and record.counters.unsettled and record.link not in self._awaited:
            record.counters.asked_at = None
            self._request_if_due(record, None, now)

    def _can_defer(self, record: PeerRecord, now: float) -> bool:
        """Whether the next report request can be deferred: the last request is recent, and only small messages of
        services have followed it on a direct connection."""
        counters = record.counters
        if counters.asked_at is None or counters.unhurried != counters.offered or counters.unsettled_bytes:
            return False
        if not _is_direct(record) or record.overlay is not None or record.congested:
            return False
        # A circuit passes through another node. TCP's acknowledgements then come from that node, and do not show that
        # the peer has received anything.
        if record.circuit is not None:
            return False
        pause = min(self._interval * len(self._directory.by_id), self._max_deferral)
        return now + self._interval / 2 < counters.asked_at + pause

    def count_unhurried(self, peers: Iterable[PeerId]) -> None:
        """Note that the next message to each of these peers belongs to a service, so that its report may be
        deferred."""
        for peer in peers:
            record = self._directory.by_id.get(peer)
            if record is not None and record.counters_if_any is not None:
                record.counters_if_any.unhurried += 1

    def probe(self, peer: PeerId) -> None:
        """Request a delivery report from a peer, even if all messages to it are confirmed."""
        if (record := self._directory.by_id.get(peer)) is not None:
            self._delivery.send(record, delivery_reports.TALLY, record.counters.request(record.link))

    def ask_now(self, peers: Iterable[PeerId]) -> dict[PeerId, tuple[int, int]]:
        """Request a report at once from each of these peers that has unconfirmed messages. Returns, for each such peer,
        the link and the message count to pass to ``has_reported``."""
        asked = {}
        for record in filter(None, map(self._directory.by_id.get, peers)):
            counters = record.counters_if_any
            if counters is not None and counters.tallied != counters.offered and record.extensions:
                asked[record.peer] = record.link, counters.offered
                self._delivery.send(record, delivery_reports.TALLY, counters.request(record.link))
        return asked

    def has_reported(self, peer: PeerId, link: int, messages: int) -> bool:
        """Whether a peer's reports cover the first ``messages`` messages on ``link``. Also True if that link has been
        replaced, because no further reports about it will come. False if the peer is gone."""
        record = self._directory.by_id.get(peer)
        return record is not None and (record.link != link or record.counters.tallied >= messages)

    def _on_tally(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        link, sent, numbered = delivery_reports.decode_tally(frames[1])
        record.counters.on_request_received(link, sent - numbered)
        if sent and self._has_backpressure:
            self._withheld[record.peer] = record.counters.make_report(sent, numbered)
        elif sent:
            self._send_report(record, record.counters.make_report(sent, numbered))

    def _send_report(self, record: PeerRecord, answer: delivery_reports.Tallied) -> None:
        if answer.numbered:
            stream, position = self._receiver.position_of(record.peer)
            answer = answer._replace(stream=stream, position=position)
        self._delivery.send(record, delivery_reports.TALLIED, delivery_reports.encode_tallied(answer))

    def _on_backpressure(self, report: Pressure, now: float) -> None:
        """Withhold the delivery reports while the local program reads too slowly, so that peers send less.

        The reports are not withheld if the program has stopped reading altogether (``report.asleep``), or if the
        setting ``when_full`` is not "block".
        """
        self._has_backpressure = self._waits and report.high and not report.asleep
        if not self._has_backpressure:
            withheld, self._withheld = self._withheld, {}
            for peer, answer in withheld.items():
                self._send_report(self._directory.by_id[peer], answer)
        self._transfers.on_backpressure(has_backpressure=self._has_backpressure)
        self._receiver.on_backpressure(report, now)

    def _on_dropped(self, report: Dropped, now: float) -> None:
        record = self._directory.by_id.get(report.peer)
        if record is not None and record.state is READY and record.extensions:
            self._send_report(record, delivery_reports.Tallied(delivery_reports.DROPS, 0, 0, report.messages))

    def left(self, record: PeerRecord) -> None:
        self._withheld.pop(record.peer, None)

    def _on_tallied(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        report = delivery_reports.decode_tallied(frames[1])
        counters = record.counters
        if report.link == delivery_reports.DROPS:
            self._counters.ledger.dropped += report.got
        elif report.link == record.link & 0xFFFFFFFF:
            missing = counters.lost + counters.unknown
            if not counters.settle(report):
                self._counters.violations[Violation.TALLY_WRONG] += 1
            elif record.congested or record.queue is not None or record.congestion_window is not None:
                self._delivery.on_report(record, now)
            if counters.lost + counters.unknown > missing:
                self._delivery.report_loss(record)
            self._sender.on_position(record, report.stream, report.position, now)
