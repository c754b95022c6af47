"""Reliable messages: each arrives exactly once and in order, as long as both nodes run. This is a sliding-window
protocol with cumulative acknowledgements and go-back-N retransmission
(RFC 3366 describes this family, sliding-window ARQ). Unlike the textbook protocol, it does not
retransmit when a timeout expires, because the messages may only be slow. It sends a probe (OPEN), and retransmits only
if the reply shows a loss, or if the receiver reports a gap.

The sender stores each message until the receiver acknowledges it. Messages to a peer that is not connected expire after
``Timing.keep`` seconds. If the peer's process restarts, the outcome of messages that were sent but not acknowledged is
unknown.

Messages that follow each other quickly are sent in batches. A single message is sent at once.

Flow control is credit-based: each acknowledgement says how many further messages and bytes the receiver accepts. While
the receiving application reads too slowly (the I/O layer reports ``Pressure``), the receiver grants no new credit. So
the senders wait, and nothing is dropped.

If the peer crashes and restarts, a message that was being retransmitted may reach both the old and the new process.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.effects import Intercepted, Pressure
from zyre.core.messaging.absences import Absences
from zyre.core.messaging.outcome import Outcome
from zyre.core.messaging.reliable_stream import IncomingStream, OutgoingStream, UnackedMessage, backoff
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.counters import Ledger
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import PeerState, Violation
from zyre.events import ReliableShout, ReliableWhisper
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.wire import batch, reliable
from zyre.wire.reliable import ANSWER, GAP, LAST, Ack

__all__ = ["Reliable"]

#: Time in seconds for which an acknowledgement is delayed, to combine it with later ones. The first acknowledgement
#: after a pause is sent at once.
_ACK_DELAY: Final = 0.01
#: An acknowledgement is sent without delay once the sender has used 1/4 of its receive window. The acknowledgement
#: grants new credit, without which the sender might have to stop.
_ACK_WINDOW_DIVISOR: Final = 4
#: Flow control: all senders together get a receive window of 1/10 of the local event queue, in equal shares. With many
#: senders, a share could shrink to a single message, so each sender gets at least 16 messages and 64 KiB.
_WINDOW_DIVISOR: Final = 10
_MIN_WINDOW_MESSAGES: Final = 16
_MIN_WINDOW_BYTES: Final = 65536
#: A burst is a run of more than 16 messages, each at most 0.2 ms after the previous one. During a burst, messages are
#: collected in a batch, which is sent when it has 64 messages or after 1 ms. The gap of 0.2 ms is about the time that
#: it takes to send one shout to ten members.
_MAX_BURST_GAP: Final = 0.0002
_MIN_BURST_MESSAGES: Final = 16
_FULL_BATCH_MESSAGES: Final = 64
_BATCH_DELAY: Final = 0.001

# A module-level alias, because looking up the enum member would add measurable time to every message.
_SENT: Final = Outcome.SENT


class _Due(Enum):
    """Timers: ACKS sends delayed acknowledgements, BATCHES sends the batches that were being collected, and CHECK
    probes peers with unacknowledged messages."""

    ACKS = "acks"
    BATCHES = "packs"
    CHECK = "look"


class Reliable(Part):
    """Sends and receives the reliable messages of one node. The outcomes of sent messages are added to ``settled``."""

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        absences: Absences,
        *,
        access_control: AccessControl,
        await_entries: Callable[[Part], None],
    ) -> None:
        super().__init__(shared)
        self.absences = absences
        self._reach = reach
        self._access_control = access_control
        profile = shared.profile
        self.settled = self._delivery.settled
        self._limits = profile.config.limits
        self._timing = profile.config.timing
        self._ledger = self._counters.ledger
        self._incarnation = profile.incarnation
        """Number of this process, higher than the numbers of all earlier processes of this node, even after a restart
        of the computer. Peers remember the streams of earlier processes, and accept only streams with higher
        numbers."""
        self._streams = 0
        self._outgoing: dict[PeerId, OutgoingStream] = {}
        self._incoming: dict[PeerId, IncomingStream] = {}
        self._present = 0
        """Number of connected peers that send reliable messages to this node."""
        self._delayed_acks: list[PeerId] = []
        self._batching: list[PeerId] = []
        self._is_check_scheduled = False
        self._has_backpressure = False
        self._await_entries = await_entries
        self._delivery.on_refused[batch.BATCH] = self._on_refused

    def start(self, locality: Locality, now: float) -> None:
        self._incarnation = self._streams = self._incarnation or int(now * 1e6)

    def handlers(self) -> Mapping[int, Handler]:
        return {batch.BATCH: self._on_batch, reliable.OPEN: self._on_open, reliable.ACK: self._on_ack}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Intercepted: self._on_intercepted}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Due: self._on_due}

    def refuse(self, messages: int) -> None:
        """Count messages that were not sent, because their receivers do not support reliable messages."""
        self._counters.dropped["plain_peer"] += messages
        self._ledger.refuse(messages)

    def fates(self, peer: PeerId) -> Fates | None:
        """Outcomes of the best-effort and reliable messages to a peer since it has connected. None if it is not
        connected."""
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not PeerState.READY:
            return Fates() if peer in self._directory.listed else None
        best_effort = Ledger().fates((record,))
        flow = self._outgoing.get(peer)
        if flow is None:
            return best_effort
        return best_effort + Fates(offered=flow.next, delivered=flow.base, in_flight=flow.next - flow.base)

    def receivers(self) -> list[str]:
        """The names of the connected peers that have not acknowledged all of their reliable messages yet."""
        records = (self._directory.by_id.get(peer) for peer, flow in self._outgoing.items() if flow.unacked)
        return [record.name for record in records if record is not None and record.state is PeerState.READY]

    def waiting(self) -> list[PeerId]:
        """The peers for which messages are stored."""
        return [peer for peer, flow in self._outgoing.items() if flow.unacked]

    # -- sending reliable messages -------------------------------------------------------------------------------

    def post(self, peer: PeerId, ticket: int, group: str, content: tuple[bytes, ...], now: float) -> Outcome:
        """Send a reliable message. The result SENT means that it is stored; the outcome is reported later."""
        record = self._reach.receiver(peer)
        if record is None:
            is_buffered = group and self._buffer_for_return(peer, ticket, group, content, now)
            return Outcome.SENT if is_buffered else self._refuse("absent", Outcome.ABSENT)
        if not record.extensions:
            return self._refuse("plain_peer", Outcome.PLAIN)
        flow = self._outgoing.get(peer) or self._begin(record, now)
        if not flow.accept(group, content, ticket, self._limits):
            return Outcome.BLOCKED
        self._ledger.keep()
        if (
            not flow.is_in_burst(now, _MAX_BURST_GAP, _MIN_BURST_MESSAGES)
            or flow.next - flow.sent >= _FULL_BATCH_MESSAGES
        ):
            self._flush(record, flow)
        elif not flow.is_batching:
            flow.is_batching = True
            if not self._batching:
                self._timers.add(now + _BATCH_DELAY, _Due.BATCHES)
            self._batching.append(peer)
        if not self._is_check_scheduled:
            self._schedule_check(now)
        return _SENT

    def _buffer_for_return(self, peer: PeerId, ticket: int, group: str, content: tuple[bytes, ...], now: float) -> bool:
        """Buffer a shout for a member that has stopped responding, in case it returns. Returns False if the peer is not
        such a member, or if its buffer is full."""
        cut_off, flow = self.absences.cut_off.get(peer), self._outgoing.get(peer)
        if cut_off is None:
            return False
        if flow is None:
            self._streams += 1
            flow = self._outgoing[peer] = OutgoingStream(peer, self._streams)
            flow.absent_since = cut_off.since
            self._await_entries(self)
        if not flow.accept(group, content, ticket, self._limits):
            return False
        cut_off.buffered += 1
        self._ledger.keep()
        self._schedule_check(now)
        return True

    def _refuse(self, reason: str, outcome: Outcome) -> Outcome:
        self._counters.dropped[reason] += 1
        self._ledger.refuse()
        return outcome

    def _begin(self, record: PeerRecord, now: float, number: int = 0) -> OutgoingStream:
        self._streams += 1
        flow = self._outgoing[record.peer] = OutgoingStream(record.peer, self._streams, number)
        self._await_entries(self)
        self._probe(record, flow, now)
        return flow

    def _probe(self, record: PeerRecord, flow: OutgoingStream, now: float) -> None:
        """Send a probe (OPEN), which asks the peer which messages it has received, and back off the next probe."""
        if not record.blocked:
            flow.probes.add(flow.sent)
        flow.probe_wait = backoff(flow.probe_wait, self._timing.resend)
        flow.probe_at = now + flow.probe_wait
        fields = reliable.encode_open(flow.stream, flow.base, flow.base_end)
        self._delivery.send(record, reliable.OPEN, fields)

    def probe_now(self, record: PeerRecord, now: float) -> None:
        """Probe a peer at once, without waiting for the timer, because the last messages to it were probably lost."""
        if (flow := self._outgoing.get(record.peer)) is not None and flow.unacked:
            flow.probe_wait = 0.0
            self._probe(record, flow, now)

    def _flush(self, record: PeerRecord, flow: OutgoingStream) -> None:
        while not record.blocked and not record.has_stream_transfer and (run := flow.take_run()) is not None:
            fields, *contents = batch.encode_batch(flow.stream, *run, prompt=run[0] == flow.base)
            self._delivery.transmit(record, batch.BATCH, fields, contents)

    def writable(self, record: PeerRecord, now: float) -> None:
        """Resume sending to a peer when its connection accepts messages again."""
        flow = self._outgoing.get(record.peer) if record.identity is not None else None
        if flow is not None:
            self._flush(record, flow)

    def _on_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        """Handle messages that a full connection has refused. They are sent again when it becomes writable."""
        stream, first = batch.first_of(frames[0])
        flow = self._outgoing.get(record.peer)
        if flow is not None and flow.stream == stream:
            flow.rewind(first)

    def on_never_accepted(self, record: PeerRecord, fields: bytes, now: float) -> None:
        """Handle a batch that is too large for the receiver. If it has several messages, they are retransmitted one by
        one. If it has only one, that message is given up as soon as all earlier messages are acknowledged."""
        stream, first, count = batch.range_of(fields)
        flow = self._outgoing.get(record.peer)
        if flow is not None and flow.stream == stream:
            flow.refuse(first, count)
            self._probe(record, flow, now)

    def _settle(self, messages: Sequence[UnackedMessage], fate: Fate) -> None:
        self._ledger.settle(len(messages), fate)
        self.settled += [(message.ticket, fate) for message in messages if message.ticket]

    def _end(self, flow: OutgoingStream, fate: Fate) -> None:
        del self._outgoing[flow.peer]
        self._settle(flow.drain(), fate)

    # -- acknowledgements of the receiver ------------------------------------------------------------------------

    def _on_ack(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        ack = reliable.decode_ack(frames[1])
        flow = self._outgoing.get(record.peer)
        if flow is None or ack.stream != flow.stream:
            return
        if flow.incarnation is None:
            flow.incarnation = ack.life
        elif flow.incarnation != ack.life:
            self._restart(record, flow, max(0, flow.high - flow.base), Fate.UNKNOWN, now)
            return
        freed = flow.acknowledge(ack)
        if freed is None:
            self._counters.violations[Violation.ACK_WRONG] += 1
            return
        if freed:
            self._settle(freed, Fate.DELIVERED)
            flow.probe_wait = 0.0
            flow.probe_at = now + self._timing.resend
        if ack.flags & LAST:
            self._end(flow, Fate.LOST)
            return
        if flow.base == flow.never_accepted:
            self._restart(record, flow, 1, Fate.REFUSED, now, flow.base)
            return
        must_retransmit = bool(ack.flags & GAP)
        if ack.flags & ANSWER:
            must_retransmit = flow.probes.shows_loss(ack.expected) or not flow.open
            if ack.expected < flow.sent and not (must_retransmit or record.has_stream_transfer):
                # The peer is behind, but replies do not identify their probe. Either this reply belongs to an old probe
                # and the data is still in flight, or that probe was lost with the data and the reply belongs to a newer
                # one. Probe again now to find out.
                flow.probe_at = now
            flow.open = True
        if must_retransmit and not record.has_stream_transfer:
            flow.rewind(ack.expected)
            flow.probes.on_rewind(ack.expected)
        self._flush(record, flow)

    def _restart(
        self, record: PeerRecord, flow: OutgoingStream, left: int, fate: Fate, now: float, number: int = 0
    ) -> None:
        """Replace the stream of messages to a peer by a new one. The first ``left`` unacknowledged messages are given
        up with the outcome ``fate``, and the others move to the new stream.

        Needed if the peer has restarted, because its new process does not know which messages have arrived. Also needed
        if the first message is too large for the peer.
        """
        unacked = flow.drain()
        self._settle(unacked[:left], fate)
        successor = self._begin(record, now, number)
        for message in unacked[left:]:
            successor.accept(message.group, message.content, message.ticket, None)
        self._flush(record, successor)

    # -- receiving reliable messages -----------------------------------------------------------------------------

    def _on_open(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        stream, base, size_bytes = reliable.decode_open(frames[1])
        flow = self._incoming.get(record.peer)
        if flow is None or stream > flow.stream:
            if flow is None:
                self._present += 1
                self._evict_absent_sender()
            flow = self._incoming[record.peer] = IncomingStream(stream, base, size_bytes, record.incarnation)
            self._await_entries(self)
        if stream == flow.stream:
            self._acknowledge(record, flow, now, ANSWER)

    def _evict_absent_sender(self) -> None:
        """If too many peers have sent reliable messages, forget the state of one that is not connected."""
        if len(self._incoming) >= self._limits.peers:
            for peer in self._incoming:
                if self._directory.state_of(peer) is PeerState.ABSENT:
                    del self._incoming[peer]
                    return

    def _on_batch(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        arrived = batch.decode_batch(frames[1], frames[2:])
        flow = self._incoming.get(record.peer)
        if flow is None or arrived.stream != flow.stream:
            return
        end = arrived.first + len(arrived.parcels)
        if end > flow.allowed or (end > flow.expected and not flow.received_bytes < flow.credit):
            self._counters.violations[Violation.CREDIT_EXCEEDED] += 1
            return
        taken = flow.take(arrived)
        if taken is None:
            if flow.gap_reported_at != flow.expected:
                flow.gap_reported_at = flow.expected
                self._acknowledge(record, flow, now, GAP)
            return
        number, parcels = taken
        for group, content in parcels:
            if not group:
                self._events.append(ReliableWhisper(record.peer, record.name, content, number))
            elif self._access_control.accepts_shout(record, group):
                self._events.append(ReliableShout(record.peer, record.name, group, content, number))
            number += 1
        if arrived.prompt:
            self._acknowledge(record, flow, now)
        else:
            self._acknowledge_later(record, flow, now)

    def _acknowledge_later(self, record: PeerRecord, flow: IncomingStream, now: float) -> None:
        """Acknowledge messages after a short delay. Do it at once if the last acknowledgement was some time ago, or if
        the sender might have to wait for this one."""
        messages, size_bytes = self._window()
        low = flow.allowed - flow.expected < messages - messages // _ACK_WINDOW_DIVISOR or (
            flow.credit - flow.received_bytes < size_bytes - size_bytes // _ACK_WINDOW_DIVISOR
        )
        if not now < flow.acked_at + _ACK_DELAY or (low and not self._has_backpressure):
            self._acknowledge(record, flow, now)
        elif not flow.has_delayed_ack:
            flow.has_delayed_ack = True
            if not self._delayed_acks:
                self._timers.add(now + _ACK_DELAY, _Due.ACKS)
            self._delayed_acks.append(record.peer)

    def _window(self) -> tuple[int, int]:
        """The receive window of each sender, in messages and in bytes. All connected senders get equal shares."""
        limits, share = self._limits, _WINDOW_DIVISOR * max(1, self._present)
        messages = min(limits.window_messages, limits.mailbox_messages // share)
        size_bytes = min(limits.window_bytes, limits.mailbox_bytes // share)
        return max(_MIN_WINDOW_MESSAGES, messages), max(_MIN_WINDOW_BYTES, size_bytes)

    def _acknowledge(self, record: PeerRecord, flow: IncomingStream, now: float, flags: int = 0) -> None:
        if not self._has_backpressure:
            flow.grant(*self._window())
        flow.acked_at = now
        ack = Ack(flags, flow.stream, self._incarnation, flow.expected, flow.allowed, flow.credit)
        self._delivery.send(record, reliable.ACK, reliable.encode_ack(ack))

    @property
    def has_backpressure(self) -> bool:
        """Whether senders get no new credit, because the application reads too slowly."""
        return self._has_backpressure

    def _on_intercepted(self, report: Intercepted, now: float) -> None:
        """Return the credit for messages that the node has handled itself, and that never entered the event queue.

        The items of a remote generator are such messages. Without this, a program that iterates over the generator
        while its event queue is full would deadlock: the sender would wait for credit, and the program for the next
        item.
        """
        record, flow = self._directory.by_id.get(report.peer), self._incoming.get(report.peer)
        if record is not None and record.state is PeerState.READY and flow is not None:
            messages, size_bytes = self._window()
            flow.grant(
                min(messages, flow.allowed - flow.expected + report.messages),
                min(size_bytes, flow.credit - flow.received_bytes + report.octets),
            )
            self._acknowledge(record, flow, now)

    def on_backpressure(self, report: Pressure, now: float) -> None:
        self._has_backpressure = report.high
        if not report.high:
            for record in self._directory.ready():
                flow = self._incoming.get(record.peer)
                if flow is not None:
                    self._acknowledge(record, flow, now)

    # -- new and lost connections, and timers --------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        """Handle a peer that has connected: if messages to it are waiting, ask which ones it has received.

        If the peer has restarted, also forget the stream of its earlier process. Otherwise its new stream could be
        refused: a known stream is replaced only by one with a higher number, and the new number may be lower if the
        peer's clock was set back.
        """
        incoming = self._incoming.get(record.peer)
        if incoming is not None and incoming.incarnation == record.incarnation:
            self._present += 1
        elif incoming is not None:
            del self._incoming[record.peer]
        flow = self._outgoing.get(record.peer)
        if flow is None:
            return
        if not record.extensions:
            self._end(flow, Fate.UNKNOWN)
            return
        flow.open = False
        flow.probes.clear()
        flow.absent_since = None
        flow.probe_wait = 0.0
        self._probe(record, flow, now)

    def left(self, record: PeerRecord) -> None:
        """Stop sending to a peer that is gone. Unacknowledged messages are kept for ``Timing.keep`` seconds."""
        if record.peer in self._incoming:
            self._present -= 1
        self.unlisted(record.peer)

    def disconnected(self, record: PeerRecord) -> None:
        """Handle a closed connection to a peer that is still in the cluster. The stream is kept, so that its message
        numbers continue on the next connection."""
        self._present -= record.peer in self._incoming

    def unlisted(self, peer: PeerId) -> None:
        flow = self._outgoing.get(peer)
        if flow is not None and not flow.unacked:
            del self._outgoing[peer]
        elif flow is not None:
            self._delivery.wake_waiting()

    def before_stop(self, record: PeerRecord) -> None:
        """Send all unsent messages and a last acknowledgement to a peer, because this node is about to stop."""
        outgoing_stream = self._outgoing.get(record.peer) if record.identity is not None else None
        if outgoing_stream is not None:
            self._flush(record, outgoing_stream)
        flow = self._incoming.get(record.peer) if record.identity is not None else None
        if flow is not None and record.extensions:
            self._acknowledge(record, flow, flow.acked_at, LAST)

    def stop(self) -> None:
        """Report the outcome of all unacknowledged messages as unknown, because the node has stopped."""
        for flow in list(self._outgoing.values()):
            self._end(flow, Fate.UNKNOWN)

    def _schedule_check(self, now: float) -> None:
        if not self._is_check_scheduled:
            self._is_check_scheduled = True
            self._timers.add(now + self._timing.resend, _Due.CHECK)

    def _on_due(self, timer: _Due, now: float) -> None:
        if timer is _Due.CHECK:
            self._check_streams(now)
        elif timer is _Due.BATCHES:
            packing, self._batching = self._batching, []
            for peer in packing:
                self._send_batch(peer)
        else:
            owing, self._delayed_acks = self._delayed_acks, []
            for peer in owing:
                self._send_due_ack(peer, now)

    def _send_batch(self, peer: PeerId) -> None:
        record, flow = self._directory.by_id.get(peer), self._outgoing.get(peer)
        if flow is not None:
            flow.is_batching = False
            if record is not None and record.state is PeerState.READY:
                self._flush(record, flow)

    def _send_due_ack(self, peer: PeerId, now: float) -> None:
        record, flow = self._directory.by_id.get(peer), self._incoming.get(peer)
        if flow is not None:
            flow.has_delayed_ack = False
            if record is not None and record.state is PeerState.READY:
                self._acknowledge(record, flow, now)

    def _check_streams(self, now: float) -> None:
        """If a peer has not acknowledged messages in time, ask it which ones have arrived. Delete messages to peers
        that have been disconnected for too long."""
        self._is_check_scheduled = False
        for flow in list(self._outgoing.values()):
            if not flow.unacked:
                continue
            record = self._directory.by_id.get(flow.peer)
            if record is not None and record.state is PeerState.READY:
                if not now < flow.probe_at:
                    self._probe(record, flow, now)
            elif flow.absent_since is None:
                flow.absent_since = now
            elif not now < flow.absent_since + self._timing.keep:
                # The peer has been away for too long, so the shouts that were buffered for it expire. From now on they
                # count as missed, so that the peer's Gap event includes them if it returns.
                self.absences.cut_off.pop(flow.peer, None)
                self._end(flow, Fate.EXPIRED)
                continue
            self._schedule_check(now)
