"""Delivery reports: a node asks its peers how many of its best-effort messages have arrived.

Before the first message on a connection, the sender sends TALLY with the number 0, and the receiver starts to count.
While messages are unconfirmed, the sender asks again every ``Timing.tally`` seconds. The answer (TALLIED) covers all
messages that were sent before the question. An idle node needs no timer for this: it looks for unconfirmed messages
when it sends a beacon.

A question and its answer need more airtime than a change of shared data. So small messages of services on a direct
connection, which loses none unnoticed, are asked for less often: the more peers there are, the longer is the pause.
During the pause, TCP's own acknowledgements show that the link works. If they stop, the pause ends.

If the receiving application reads too slowly, its node delays the answers. The senders then reach their limit of
unconfirmed messages, and keep further ones in their own queues, where messages of the protocol can overtake them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum
from typing import Final

from zyre.core.discovery.announcer import Announcer
from zyre.core.effects import CheckDirect, DirectStalled, Dropped, Pressure
from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.link_speed import SLOWEST_RATE
from zyre.core.messaging.reliable import Reliable
from zyre.core.messaging.send_queue import PeerLate
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY, Violation
from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire import delivery_reports

__all__ = ["DeliveryReports"]


#: Longest beacon interval, in units of ``Timing.tally``, at which an idle node checks for unconfirmed messages whenever
#: it sends a beacon. With longer intervals, a timer is used.
_LONGEST_REST: Final = 1.25
#: Longest pause between questions about messages of services, as a share of ``Timing.prove``. It is below 1, so that
#: the questions replace the PINGs of an idle link.
_LONGEST_PAUSE: Final = 0.8
#: Assumed size in bytes of a small message, because their sizes are not counted.
_SMALL_SIZE: Final = 256


class _Question(Enum):
    DUE = "due"


class _Awaited(NamedTuple):
    """A question after ``sent`` messages, of which earlier reports had ``covered`` some."""

    sent: int
    covered: int
    late_at: float
    """The time by which even a slow link has brought another report."""
    heard: int
    """Number of the peer's messages. While it grows on a direct connection, the report may be behind them."""


def _is_direct(record: PeerRecord) -> bool:
    return record.direct is not None and record.direct.sends


class DeliveryReports(Part):
    """Asks peers which messages have arrived, and answers such questions."""

    def __init__(
        self,
        shared: Shared,
        announcer: Announcer,
        reliable: Reliable,
        transfers: ChunkedTransfers,
        checks: tuple[Callable[[float], bool], ...],
        is_strained: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        self._interval = shared.profile.config.timing.tally
        self._longest_pause = _LONGEST_PAUSE * shared.profile.config.timing.prove
        self._waits = shared.profile.config.when_full == "block"
        """Whether peers must wait while the local application reads too slowly."""
        self._pressed = False
        self._withheld: dict[PeerId, delivery_reports.Tallied] = {}
        """Delivery reports that are delayed while the application reads too slowly. For each peer only the latest
        report is needed."""
        self._reliable = reliable
        self._transfers = transfers
        self._checks = checks
        """Other periodic checks for messages that are not confirmed. Each returns whether there are such messages."""
        self._announcer = announcer
        self._is_strained = is_strained
        self._rests = False
        announcer.companions.append(self._on_beat)
        self._sent = 0
        """Number of application messages sent until the last check; -1 if some were unconfirmed."""
        self._awaited: dict[int, _Awaited] = {}
        """The questions of the last check, by link."""

    def handlers(self) -> Mapping[int, Handler]:
        return {delivery_reports.TALLY: self._on_tally, delivery_reports.TALLIED: self._on_tallied}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Pressure: self._on_pressure, Dropped: self._on_dropped, DirectStalled: self._on_stalled}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Question: self._on_due}

    def start(self, locality: Locality, now: float) -> None:
        self._timers.add(now + self._interval, _Question.DUE)

    def take_leave(self, record: PeerRecord) -> None:
        """Tell a peer for the last time how many of its messages have arrived, because this node is about to stop
        reading messages."""
        account = record.books
        if account is not None and account.heard_link >= 0 and "tally" in record.extensions:
            self._answer(record, account.answer(delivery_reports.FINAL))

    def _on_due(self, timer: _Question, now: float) -> None:
        busy = self._ask_peers(now)
        self._rests = not busy and self._announcer.beats_within(_LONGEST_REST * self._interval)
        if not self._rests:
            self._timers.add(now + self._interval, timer)

    def _on_beat(self, now: float) -> None:
        if self._rests and self._ask_peers(now):
            self._rests = False
            self._timers.add(now + self._interval, _Question.DUE)

    def _ask_peers(self, now: float) -> bool:
        """Ask each peer that has not confirmed all messages how many have arrived. Returns whether to check again
        soon."""
        busy = False
        for look in self._checks:
            busy |= look(now)
        sent = self._counters.sent - self._delivery.not_data
        if self._sent == sent:  # nothing was sent since the last check, so skip the loop over all peers
            return busy
        before, self._awaited, self._sent = self._awaited, {}, sent
        for record in self._directory.ready():
            account = record.books
            if account is not None and account.tallied != account.offered and "tally" in record.extensions:
                self._sent = -1
                self._ask_if_due(record, before.get(record.link), now)
        return True

    def _ask_if_due(self, record: PeerRecord, awaited: _Awaited | None, now: float) -> None:
        account = record.account
        if self._is_strained() and self._was_just_asked(record, now):
            if awaited is not None:
                self._awaited[record.link] = awaited
            return
        if awaited is None or awaited.covered != account.tallied:
            if (awaited is None or account.tallied >= awaited.sent) and self._can_wait(record, now):
                self._delivery.effects.append(CheckDirect(record.link))
                return
            ahead = account.unsettled_weight + account.unsettled * _SMALL_SIZE
            ahead += self._transfers.unconfirmed(record.peer)
            awaited = _Awaited(account.offered, account.tallied, now + ahead / SLOWEST_RATE, account.heard)
        elif now >= awaited.late_at and not (_is_direct(record) and account.heard > awaited.heard):
            self._delivery.asides.append(PeerLate(record.peer))
        self._awaited[record.link] = awaited._replace(sent=account.offered, heard=account.heard)
        account.asked_at, account.unhurried = now, account.offered
        self.probe(record.peer)

    def _was_just_asked(self, record: PeerRecord, now: float) -> bool:
        """Whether an overloaded node can save the question. In a tree, these would be half of its messages."""
        account = record.account
        if account.asked_at is None or account.unhurried != account.offered or record.congested:
            return False
        return now < account.asked_at + self._longest_pause

    def _on_stalled(self, report: DirectStalled, now: float) -> None:
        """Ask the question that was put off."""
        record = self._directory.at_link(report.link)
        if record is not None and record.account.unsettled and record.link not in self._awaited:
            record.account.asked_at = None
            self._ask_if_due(record, None, now)

    def _can_wait(self, record: PeerRecord, now: float) -> bool:
        """Whether the last question is recent, and only small messages of services have followed it."""
        account = record.account
        if account.asked_at is None or account.unhurried != account.offered or account.unsettled_weight:
            return False
        if not _is_direct(record) or record.overlay is not None or record.congested:
            return False
        if record.circuit is not None:  # TCP acknowledges only the way to the relay
            return False
        pause = min(self._interval * len(self._directory.by_id), self._longest_pause)
        return now + self._interval / 2 < account.asked_at + pause

    def count_unhurried(self, peers: Iterable[PeerId]) -> None:
        """Note that the next message to each of these peers belongs to a service."""
        for peer in peers:
            record = self._directory.by_id.get(peer)
            if record is not None and record.books is not None:
                record.books.unhurried += 1

    def probe(self, peer: PeerId) -> None:
        """Ask a peer for a report, even if it owes none."""
        if (record := self._directory.by_id.get(peer)) is not None:
            fields = delivery_reports.encode_tally(record.link, record.account.offered)
            self._delivery.send(record, delivery_reports.TALLY, fields)

    def ask_now(self, peers: Iterable[PeerId]) -> dict[PeerId, tuple[int, int]]:
        """Ask peers for a report at once. Returns, for each peer that owes one, the arguments for ``has_reported``."""
        asked = {}
        for record in filter(None, map(self._directory.by_id.get, peers)):
            account = record.books
            if account is not None and account.tallied != account.offered and "tally" in record.extensions:
                asked[record.peer] = record.link, account.offered
                self._delivery.send(record, delivery_reports.TALLY, delivery_reports.encode_tally(*asked[record.peer]))
        return asked

    def has_reported(self, peer: PeerId, link: int, messages: int) -> bool:
        """Whether the reports of a peer cover the first ``messages`` on a link. Also true if it has another link."""
        record = self._directory.by_id.get(peer)
        return record is not None and (record.link != link or record.account.tallied >= messages)

    def _on_tally(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        link, sent = delivery_reports.decode_tally(frames[1])
        record.account.asked(link, sent)
        if sent and self._pressed:
            self._withheld[record.peer] = record.account.answer(sent)
        elif sent:
            self._answer(record, record.account.answer(sent))

    def _answer(self, record: PeerRecord, answer: delivery_reports.Tallied) -> None:
        self._delivery.send(record, delivery_reports.TALLIED, delivery_reports.encode_tallied(answer))

    def _on_pressure(self, report: Pressure, now: float) -> None:
        """Delay the delivery reports while the application reads too slowly, so that peers send less. If it does not
        read at all (``asleep``), do not delay them."""
        self._pressed = self._waits and report.high and not report.asleep
        if not self._pressed:
            withheld, self._withheld = self._withheld, {}
            for peer, answer in withheld.items():
                self._answer(self._directory.by_id[peer], answer)
        self._transfers.on_pressure(is_pressed=self._pressed)
        self._reliable.on_pressure(report, now)

    def _on_dropped(self, report: Dropped, now: float) -> None:
        record = self._directory.by_id.get(report.peer)
        if record is not None and record.state is READY and "tally" in record.extensions:
            self._answer(record, delivery_reports.Tallied(delivery_reports.DROPS, 0, 0, report.messages))

    def left(self, record: PeerRecord) -> None:
        self._withheld.pop(record.peer, None)

    def _on_tallied(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        answer = delivery_reports.decode_tallied(frames[1])
        account = record.account
        if answer.link == delivery_reports.DROPS:
            self._counters.ledger.dropped += answer.got
        elif answer.link == record.link & 0xFFFFFFFF:
            missing = account.lost + account.unknown
            if not account.settle(answer):
                self._counters.violations[Violation.TALLY_WRONG] += 1
            elif record.congested or record.queue is not None or record.pace is not None:
                self._delivery.on_report(record, now)
            if account.lost + account.unknown > missing:
                self._delivery.report_loss(record)
