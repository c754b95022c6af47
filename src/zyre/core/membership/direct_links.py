"""Direct links: one TCP or Unix connection between two nodes of this package, used instead of two ZeroMQ links.

    IDLE ──offer──> OFFERED ──peer connects──> OPEN ──connection breaks──> BROKEN ──peer's count──> IDLE
      └──peer's offer──> DIALLING ──connected──┘

The ZeroMQ links stay open, and carry the LINK messages with which the nodes negotiate the direct connection. No message
is lost, duplicated or reordered when a node switches from one kind of connection to the other:

- To the direct connection: SWITCHED is the last message over ZeroMQ. The peer begins to read the direct connection only
  when SWITCHED has arrived, so earlier messages come first.
- Back to ZeroMQ: the sender holds back new messages, and asks the peer how many have arrived on the broken connection
  (BROKEN). It then renumbers the lost messages, and retransmits them in their original order.

The two directions switch independently. A node offers a connection when it sends its first application message to a
peer. If the peer cannot connect, for example because of a firewall, the peer offers a connection in turn.

In a secured cluster, the peer replies to an offer with ACCEPT, because the keys need a secret from each node. On an
encrypted connection, each node also reports over ZeroMQ how many records it has written (WRITTEN). This module only
carries these two messages between the I/O layers of the two nodes.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from zyre.core.effects import (
    AcceptDirect,
    CloseDirect,
    DialDirect,
    DirectAccepted,
    DirectClosed,
    DirectFailed,
    DirectLost,
    DirectOffered,
    DirectReady,
    DirectReturned,
    DirectShared,
    DirectWritten,
    ExpectDirect,
    OfferDirect,
    ReadDirect,
    ReclaimDirect,
    Send,
    SwitchToDirect,
)
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.direct_link import COUNTER_OFFER_DELAY, DirectLink, Phase
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY, Violation
from zyre.wire.direct import LinkMessage, Step, decode_link, encode_link

__all__ = ["EXTENSION", "DirectCheck", "DirectLink", "DirectLinks", "Phase"]

EXTENSION: Final = "direct"

#: ZeroMQ loses messages when a connection breaks. So a LINK message is retransmitted if the peer has not replied within
#: this many seconds.
_RETRANSMIT_INTERVAL: Final = 1.0
#: If SWITCHED cannot be sent because the ZeroMQ link is full, the node retries after this many seconds. The delay is
#: short because the peer may be waiting for acknowledgements. Those are sent on the direct connection, which the peer
#: reads only after SWITCHED.
_FULL_RETRY_DELAY: Final = 0.05
#: Seconds until a node offers a new direct connection after the last one has broken.
_REOFFER_DELAY: Final = 1.0
#: Backoff, in seconds, after an attempt to open a direct connection has failed. It doubles with each failure, up to an
#: hour, because the usual cause is a firewall, which rarely changes. The same backoff applies if encrypted records were
#: altered or withheld, because each such connection delays messages.
_FIRST_BACKOFF: Final = 30.0
_MAX_BACKOFF: Final = 3600.0


class DirectCheck(NamedTuple):
    """Timer that retries the last step of opening or closing a peer's direct connection, if it has made no progress.

    Only the latest timer for a peer counts. Older ones are recognised by their ``number``, and ignored.
    """

    record: PeerRecord
    number: int


class DirectLinks(Part):
    """Opens and closes the direct connections of one node.

    The caller provides four functions. ``record_heartbeat`` records that a peer is alive. ``continue_sending`` sends
    the messages that are queued for a peer. ``on_ways`` handles the LINK messages that belong to ``core.ways``.
    ``is_overloaded`` returns whether the computer is overloaded.
    """

    def __init__(
        self,
        shared: Shared,
        *,
        record_heartbeat: Callable[[PeerRecord, float], object],
        continue_sending: Callable[[PeerRecord, float], object],
        on_ways: Callable[[PeerRecord, LinkMessage, float], object],
        is_overloaded: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        self._identity = shared.profile.identity
        self._unfinished_bytes = shared.profile.config.limits.unfinished_bytes
        self._record_heartbeat = record_heartbeat
        self._continue_sending = continue_sending
        self._on_ways = on_ways
        self._is_overloaded = is_overloaded
        self._attempts = 0
        self._by_link: dict[int, PeerRecord] = {}
        """Peers with a direct connection, or an attempt to open one, by the number of their ZeroMQ link."""
        self._delivery.want_direct = self.want
        self._delivery.end_direct = self.on_link_closed
        self._delivery.break_direct = self._break

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {
            DirectOffered: self._on_offered,
            DirectAccepted: self._on_accepted,
            DirectWritten: self._on_written,
            DirectShared: self._on_shared,
            DirectReady: self._on_ready,
            DirectFailed: self._on_failed,
            DirectLost: self._on_lost,
            DirectClosed: self._on_closed,
            DirectReturned: self._on_returned,
        }

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {DirectCheck: self._on_check}

    def _send_step(
        self, record: PeerRecord, step: Step, *, offer: bytes = b"", attempt: int = 0, messages: int = 0
    ) -> None:
        assert record.direct is not None
        message = LinkMessage(step, attempt or record.direct.attempt, offer, messages)
        self._delivery.count_unnumbered(1)
        self._delivery.effects.append(Send(record.link, (encode_link(message),)))

    def _check_in(self, seconds: float, record: PeerRecord, now: float) -> None:
        assert record.direct is not None
        record.direct.checks += 1
        self._timers.add(now + seconds, DirectCheck(record, record.direct.checks))

    # -- beginning -----------------------------------------------------------------------------------------------

    def want(self, record: PeerRecord) -> None:
        """Offer a direct connection to a peer, because the application sends to it. Do nothing if that was already
        tried for the present ZeroMQ link."""
        is_tcp = record.endpoint.is_tcp or record.circuit is not None
        if EXTENSION not in record.extensions or record.state is not READY or not is_tcp:
            return
        if (
            self._is_overloaded()
            and not (record.counters_if_any and record.counters_if_any.offered)
            and not record.transmitted
        ):
            # This is the first message to the peer. Under overload, opening a direct connection would cost more than
            # sending a few messages over ZeroMQ, so wait. If the application sends many messages, this method is called
            # again.
            return
        if record.direct is None:
            record.direct = DirectLink()
        if record.direct.is_new:
            self._offer(record, record.direct)

    def _offer(self, record: PeerRecord, direct: DirectLink) -> None:
        self._attempts += 1
        direct.begin(Phase.OFFERED, 2 * self._attempts + (self._identity > record.peer))
        direct.has_offered = True
        self._by_link[record.link] = record
        self._delivery.effects.append(OfferDirect(record.link))

    def _on_offered(self, report: DirectOffered, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is not None and record.direct is not None and record.direct.phase is Phase.OFFERED:
            if report.offer:
                self._send_step(record, Step.OFFER, offer=report.offer)
            else:
                self._back_off(record, record.direct, now)

    def _on_accepted(self, report: DirectAccepted, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is None or (direct := record.direct) is None:
            return
        if direct.phase is Phase.DIALLING and direct.attempt == report.attempt:
            self._send_step(record, Step.ACCEPT, offer=report.acceptance)

    def _back_off(self, record: PeerRecord, direct: DirectLink, now: float) -> None:
        """Schedule the next attempt to open a direct connection after a failure, with exponential backoff."""
        direct.phase, direct.has_offered, direct.paused_at = Phase.IDLE, False, now
        direct.pause = min(2 * direct.pause or _FIRST_BACKOFF, _MAX_BACKOFF)
        self._check_in(direct.pause, record, now)

    def _on_failed(self, report: DirectFailed, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is None or (direct := record.direct) is None:
            return
        if direct.phase is Phase.DIALLING:
            self._send_step(record, Step.FAILED)
            if not direct.has_offered and now >= direct.paused_at + COUNTER_OFFER_DELAY:
                self._offer(record, direct)
                return
        if direct.phase in (Phase.OFFERED, Phase.DIALLING):
            may_be_lost = direct.phase is Phase.OFFERED and not direct.pause and not self._is_overloaded()
            self._back_off(record, direct, now)
            if may_be_lost:  # the first offer may just have been lost, so retry soon
                self._check_in(_RETRANSMIT_INTERVAL, record, now)

    def _on_ready(self, report: DirectReady, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is None or (direct := record.direct) is None or direct.phase not in (Phase.OFFERED, Phase.DIALLING):
            return
        direct.phase, direct.has_offered, direct.pause = Phase.OPEN, False, 0.0
        direct.uncounted = direct.attempt
        self._switch(record, direct, now)
        if direct.announced:
            self._read(record, direct)

    def _switch(self, record: PeerRecord, direct: DirectLink, now: float) -> None:
        """Send SWITCHED, and use the direct connection from now on, unless the ZeroMQ link is full.

        A timer repeats this until the peer has confirmed that it reads the direct connection.
        """
        if direct.sends or not record.blocked:
            direct.is_switch_retransmitted, direct.sends = direct.sends, True
            self._show(record)
            self._send_beside(record, LinkMessage(Step.SWITCHED, direct.attempt))
        self._check_in(_RETRANSMIT_INTERVAL if direct.sends else _FULL_RETRY_DELAY, record, now)

    def _send_beside(self, record: PeerRecord, message: LinkMessage) -> None:
        """Send ``message`` over ZeroMQ, and all later messages to the peer on the direct connection."""
        self._delivery.count_unnumbered(1)
        self._delivery.effects.append(SwitchToDirect(record.link, (encode_link(message),)))

    def send_by_zeromq(self, record: PeerRecord, message: LinkMessage) -> None:
        """Send a LINK message over ZeroMQ, so that it does not queue behind the data on the direct connection.

        If the ZeroMQ link is full, the message is dropped.
        """
        if record.direct is not None and record.direct.sends:
            self._send_beside(record, message)
        else:
            self._delivery.count_unnumbered(1)
            self._delivery.effects.append(Send(record.link, (encode_link(message),)))

    def _on_written(self, report: DirectWritten, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is not None and record.direct is not None and record.direct.sends:
            self._send_beside(record, LinkMessage(Step.WRITTEN, record.direct.attempt, messages=report.records))

    def _on_shared(self, report: DirectShared, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is not None and record.direct is not None and record.direct.phase is Phase.OPEN:
            record.direct.shares = report.shares
            # Shared memory means that the peer is on this computer, so the link needs no congestion window.
            if report.shares:
                record.congestion_window = None
            self._show(record)

    def _read(self, record: PeerRecord, direct: DirectLink) -> None:
        if not direct.is_read:
            direct.is_read = True
            self._delivery.effects.append(ReadDirect(record.link))
        self._send_step(record, Step.READING, messages=self._unfinished_bytes // (1 + len(self._by_link)))

    def _on_check(self, timer: DirectCheck, now: float) -> None:
        record, direct = timer.record, timer.record.direct
        if record.state is not READY or direct is None or direct.checks != timer.number:
            return
        if direct.phase is Phase.OPEN and not direct.was_read:
            self._switch(record, direct, now)
        elif direct.phase is Phase.BROKEN:
            self._request_count(record, now)
        elif direct.phase is Phase.IDLE and now < direct.distrusted_until:
            self._check_in(direct.distrusted_until - now + _REOFFER_DELAY, record, now)
        elif direct.phase is Phase.IDLE and not direct.is_new:
            self._offer(record, direct)

    # -- ending --------------------------------------------------------------------------------------------------

    def on_link_closed(self, record: PeerRecord, flush: bool) -> None:
        """Close the direct connection that belongs to a ZeroMQ link, because that link is about to be closed.

        Messages that the peer has not received are lost, as on the ZeroMQ link itself. If the peer stays connected
        through a new link, it may ask how many of its messages have arrived, so this node keeps that count. If the peer
        is leaving, or ``flush`` is set, the I/O layer first sends the remaining messages, and then closes the direct
        connection.
        """
        direct = record.direct
        if direct is None:
            return
        if flush or record.state is not READY:
            self._by_link.pop(record.link, None)
        elif direct.phase in (Phase.OFFERED, Phase.DIALLING, Phase.OPEN):
            self._delivery.effects.append(CloseDirect(record.link))
        elif direct.phase is Phase.BROKEN:
            record.awaits_count = False
            # The peer may have just reported how many messages it received (RECEIVED). In that case, a request to take
            # back the lost ones is still waiting for the I/O layer. Cancel the request, because its link is closing.
            effects = self._delivery.effects
            effects[:] = [one for one in effects if type(one) is not ReclaimDirect or one.link != record.link]
        direct.phase, direct.is_new, direct.sends, direct.shares = Phase.IDLE, True, False, False

    def _on_lost(self, report: DirectLost, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is None or (direct := record.direct) is None or direct.phase is not Phase.OPEN:
            return
        if report.is_attacked:
            self._counters.violations[Violation.DIRECT_ALTERED] += 1
            direct.distrust = min(2 * direct.distrust or _FIRST_BACKOFF, _MAX_BACKOFF)
            direct.distrusted_until = now + direct.distrust
        self._end(record, direct)

    def _break(self, record: PeerRecord) -> None:
        if record.direct is not None and record.direct.phase is Phase.OPEN:
            self._end(record, record.direct)

    def _end(self, record: PeerRecord, direct: DirectLink) -> None:
        self._delivery.effects.append(CloseDirect(record.link))
        direct.phase = Phase.BROKEN if direct.sends else Phase.IDLE
        direct.shares = False
        if direct.sends:
            direct.sends = False
            record.awaits_count = record.blocked = True
            self._show(record)

    def _show(self, record: PeerRecord) -> None:
        """Invalidate the snapshot behind ``node.peers``, which shows the kind of link to each peer."""
        record.snapshot = None
        self._directory.changed = True

    def _on_closed(self, report: DirectClosed, now: float) -> None:
        record = self._by_link.get(report.link)
        if record is None or (direct := record.direct) is None:
            return
        # Store the count only if a connection was open. If just an offer was withdrawn, keep the count of the previous
        # connection, for which the peer may still ask.
        if direct.uncounted:
            direct.received, direct.uncounted = (direct.uncounted, report.received), 0
            if direct.asked == direct.received[0] and record.state is READY:
                self._report_count(record, direct, direct.asked)
        if direct.phase is Phase.DIALLING and record.link == report.link:
            return
        del self._by_link[report.link]
        if record.link != report.link or record.state is not READY:
            return
        if direct.phase is Phase.BROKEN:
            self._request_count(record, now)
        elif not direct.is_new and not direct.pause:  # after a failed attempt, the backoff timer is already running
            self._check_in(_REOFFER_DELAY, record, now)

    def _request_count(self, record: PeerRecord, now: float) -> None:
        self._send_step(record, Step.BROKEN)
        self._check_in(_RETRANSMIT_INTERVAL, record, now)

    def _report_count(self, record: PeerRecord, direct: DirectLink, attempt: int) -> None:
        """Report to the peer how many of its messages have arrived on a closed direct connection.

        If this node does not know the ``attempt``, that attempt never led to a connection, so the count is 0.
        """
        closed, received = direct.received
        self._send_step(record, Step.RECEIVED, attempt=attempt, messages=received if closed == attempt else 0)

    # -- messages of the peer ------------------------------------------------------------------------------------

    def receive(self, frames: Sequence[bytes], now: float) -> None:
        """Handle a LINK message, with which the peer opens, checks or ends a direct connection. Raises DecodeError."""
        record = self._directory.by_frame.get(frames[0])
        if record is None or record.state is not READY or EXTENSION not in record.extensions:
            return
        message = decode_link(frames[1])
        self._record_heartbeat(record, now)
        if message.step is Step.WAYS:
            self._on_ways(record, message, now)
            return
        if record.direct is None:
            record.direct = DirectLink()
        direct, is_current = record.direct, record.direct.attempt == message.attempt
        if message.step is Step.OFFER:
            self._on_offer(record, direct, message, now)
        elif message.step is Step.BROKEN:
            self._on_broken(record, direct, message.attempt)
        elif message.step is Step.SWITCHED and (not is_current or direct.phase in (Phase.IDLE, Phase.BROKEN)):
            if direct.phase is Phase.OPEN and not direct.was_read:
                # The peer has switched to another connection than the one that this node has open, so it will never
                # read this one. Close it, because messages sent on it would not arrive.
                self._end(record, direct)
            self._send_step(record, Step.FAILED, attempt=message.attempt)
        elif is_current:
            self._on_step(record, direct, message, now)

    def _on_step(self, record: PeerRecord, direct: DirectLink, message: LinkMessage, now: float) -> None:
        """Handle a message about the present attempt."""
        if message.step is Step.ACCEPT and direct.phase is Phase.OFFERED:
            self._delivery.effects.append(AcceptDirect(record.link, message.offer))
        elif message.step is Step.WRITTEN and direct.phase is Phase.OPEN:
            self._delivery.effects.append(ExpectDirect(record.link, message.messages))
        elif message.step is Step.FAILED and direct.phase is Phase.OFFERED:
            self._delivery.effects.append(CloseDirect(record.link))
            self._back_off(record, direct, now)
        elif message.step is Step.FAILED and direct.phase is Phase.OPEN:
            self._end(record, direct)
        elif message.step is Step.SWITCHED:
            direct.announced = True
            if direct.phase is Phase.OPEN:
                self._read(record, direct)
        elif message.step is Step.READING:
            direct.was_read, direct.max_whole_bytes = True, message.messages
        elif message.step is Step.RECEIVED and direct.phase is Phase.BROKEN:
            self._delivery.effects.append(ReclaimDirect(record.link, message.messages))

    def _on_offer(self, record: PeerRecord, direct: DirectLink, message: LinkMessage, now: float) -> None:
        """Accept a peer's offer of a direct connection, and connect to the peer. If both nodes have made offers, the
        offer of the node with the lower identity counts."""
        if direct.phase in (Phase.OPEN, Phase.BROKEN) or now < direct.distrusted_until:
            # Refuse explicitly. Otherwise the peer would wait for seconds, and might ignore this node's next offer in
            # that time.
            if message.attempt != direct.attempt:
                self._send_step(record, Step.FAILED, attempt=message.attempt)
            return
        if direct.phase is Phase.OFFERED and self._identity > record.peer:
            self._delivery.effects.append(CloseDirect(record.link))
            # Both nodes have made offers, and the peer's wins. If connecting to the peer fails, this node must be
            # allowed to make its own offer again, because a firewall may permit connections only in that direction.
            direct.has_offered = False
        elif direct.phase is not Phase.IDLE:
            return
        direct.begin(Phase.DIALLING, message.attempt)
        self._by_link[record.link] = record
        self._delivery.effects.append(DialDirect(record.link, message.offer))

    def _on_broken(self, record: PeerRecord, direct: DirectLink, attempt: int) -> None:
        # The count is not final until the I/O layer has closed the connection, so ``_on_closed`` sends the reply.
        if attempt and direct.uncounted == attempt:
            direct.asked = attempt
            if direct.phase is Phase.OPEN:
                self._end(record, direct)
            return
        if direct.attempt == attempt:
            # The peer has given this connection up, but it may still open at this end, for example if its
            # authentication was delayed. Never read it then: after this node has reported 0 received messages, the peer
            # retransmits them all, so they would arrive twice.
            direct.announced = False
        self._report_count(record, direct, attempt)

    def _on_returned(self, report: DirectReturned, now: float) -> None:
        """Retransmit the messages that a broken direct connection has lost, and then send the held-back ones."""
        record = self._directory.at_link(report.link)
        if record is None or record.direct is None:
            return
        self._delivery.take_back(record, report.messages)
        record.direct.phase, record.awaits_count = Phase.IDLE, False
        self._delivery.on_writable(record)
        self._continue_sending(record, now)
        self._check_in(_REOFFER_DELAY, record, now)
