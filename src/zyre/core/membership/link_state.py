"""Handles the I/O layer's reports that a connection to a peer is full, is writable again, or cannot be opened."""

from __future__ import annotations

from collections.abc import Mapping

from zyre.core.effects import LinkBlocked, LinkFailed, LinkWritable
from zyre.core.lossless.sender import LosslessSender
from zyre.core.membership.membership import Membership
from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.durable_sender import DurableSender
from zyre.core.own_addresses import Locality
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord

__all__ = ["Links"]


class Links(Part):
    """Passes each report about a connection to the components that send on it. Reports about closed connections are
    ignored."""

    def __init__(
        self,
        shared: Shared,
        membership: Membership,
        lossless: LosslessSender,
        durable: DurableSender,
        carrying: ChunkedTransfers,
    ) -> None:
        super().__init__(shared)
        self._membership = membership
        self._lossless = lossless
        self._durable = durable
        self._chunked_transfers = carrying
        self._running = False

    def start(self, locality: Locality, now: float) -> None:
        self._running = True

    def stop(self) -> None:
        self._running = False

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {LinkBlocked: self._on_blocked, LinkWritable: self._on_writable, LinkFailed: self._on_failed}

    def _at(self, link: int) -> PeerRecord | None:
        if not self._running:
            return None
        return self._directory.at_link(link) or self._membership.dialling.at_link(link)

    def _on_blocked(self, report: LinkBlocked, now: float) -> None:
        self._delivery.on_blocked(self._at(report.link), report.frames)

    def _on_writable(self, report: LinkWritable, now: float) -> None:
        record = self._at(report.link)
        # After a direct connection has broken, sending must wait until the peer reports how many messages it has
        # received.
        if record is not None and not record.awaits_count:
            if record.blocked and not record.on_hold:
                self._membership.failure_detector.link_accepted_more(record, now)
            self._delivery.on_writable(record)
            self.continue_sending(record, now)

    def continue_sending(self, record: PeerRecord, now: float) -> None:
        """Let all components send what they have queued for a peer, because its connection is writable again."""
        self._chunked_transfers.writable(record)
        self._lossless.writable(record, now)
        self._durable.writable(record, now)

    def _on_failed(self, report: LinkFailed, now: float) -> None:
        record = self._at(report.link)
        if record is None:
            return
        self._counters.failures["link"] += 1
        if record.identity is not None:
            self._membership.remove(record, "unreachable")
