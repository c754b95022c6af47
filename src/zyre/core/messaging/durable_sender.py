"""Sends durable messages (store and forward, with a persistent outbox). Each message stays on this node's disk until
the receiver's program has processed it. Lost messages are retransmitted with go-back-N, as in ``reliable``.

A message gets a number and is written to disk (``Keep``). It is sent only after the I/O layer has reported that it is
on disk (``Persisted``). So a number always means the same message, even after a crash. Messages to a peer that is not
connected wait until their time to live ends. durable_receiver.py has the other side, durable_stream.py the state for
each peer, and durable_disk.py the writes.

Messages are numbered within a stream, and each start of the sender begins a new stream. So the receiver does not
mistake new messages for duplicates, even if the sender's store was lost or restored from a backup. The number of a
stream is derived from the start time, so it is usually higher than the earlier ones. If the clock was set back and the
receiver knows a higher stream, the receiver replies with TOO_LOW, and the sender renumbers its stream.

The store also has an entry for each receiver that has left. Together, these entries take about 100 kB. When a node
starts, it warns about the messages that have expired since its last run.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Final

from zyre.config import Limits, Timing
from zyre.core.admission.access import AccessControl
from zyre.core.effects import Restored
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.absences import Absences
from zyre.core.messaging.durable_disk import DurableDisk, PendingWrite
from zyre.core.messaging.durable_receiver import DurableReceiver
from zyre.core.messaging.durable_stream import DurableMessage, DurableOutbox
from zyre.core.messaging.outcome import Outcome
from zyre.core.messaging.probes import backoff
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import PeerState, Violation
from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.wire import batch, durable
from zyre.wire.durable import ANSWER, ASK, GAP, NEW, TOO_LOW, Offer
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["MIN_REMEMBERED_RECEIVERS", "DurableSender"]

EXTENSION: Final = "durable"
#: The sender remembers at least this many receivers that have left and have no waiting messages. It needs their entries
#: to continue their streams, and for ``fates``.
MIN_REMEMBERED_RECEIVERS: Final = 1000
#: Minimum time in seconds between two searches for expired messages. Each search looks at all stored messages.
_MIN_SWEEP_INTERVAL: Final = 0.5
#: When a new stream needs a higher number than a known stream, the sender adds an offset of up to this value to the
#: known number. The offset depends on the node's start time, so that two runs that were restored from the same backup
#: do not choose the same number.
_MAX_STREAM_OFFSET: Final = 1 << 30
#: If a peer claims to know a stream above this number, the sender does not renumber its own stream. Otherwise a peer
#: could exhaust the range of stream numbers.
_MAX_STREAM_NUMBER: Final = 3 << 60


class _Due(Enum):
    """Timers: CHECK probes the peers that have not replied in time, and SWEEP deletes expired messages."""

    CHECK = "look"
    SWEEP = "sweep"


class DurableSender(Part):
    """Sends the durable messages of one node.

    ``parts`` lists all components for durable messages, including this one. Each message normally gets two entries in
    ``Delivery.settled``: one with the outcome None when it is on disk, and later one with its final outcome.
    """

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        lossless: LosslessSender,
        absences: Absences,
        *,
        access_control: AccessControl,
        await_entries: Callable[[Part], None],
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        profile = shared.profile
        self.delivered = 0
        """Number of messages that peers have confirmed, including messages from before a restart."""
        self._is_enabled = EXTENSION in profile.extensions
        self._epoch = profile.incarnation
        self._limits: Limits = profile.config.limits
        self._timing: Timing = profile.config.timing
        self._lossless, self._absences = lossless, absences
        self._settled = self._delivery.settled
        self._ledger = self._counters.ledger
        self._await_entries = await_entries
        self._disk = DurableDisk(
            shared,
            on_stored=self._on_stored,
            on_marked=self._on_marked,
            on_refused=self._on_not_stored,
            on_done=self._on_written,
            before_retry=self._before_retry,
        )
        self._receiver = DurableReceiver(shared, self._disk, access_control=access_control, await_entries=await_entries)
        self.parts: tuple[Part, ...] = (self._disk, self._receiver, self)
        self._outboxes: dict[PeerId, DurableOutbox] = {}
        self._written: dict[PeerId, None] = {}
        """Peers with messages that have just been written to disk, and can now be sent."""
        self._forget_at = 2 * MIN_REMEMBERED_RECEIVERS
        self._first_number = 1
        self._messages = self._stored_bytes = 0
        self._is_check_scheduled = False
        self._sweep_at = NEVER
        self._delivery.on_refused[durable.LETTERS] = self._on_refused

    def handlers(self) -> Mapping[int, Handler]:
        return {durable.HAVE: self._on_have}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Restored: self._on_restored}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Due: self._on_due}

    def fates(self, peer: PeerId) -> Fates | None:
        """Outcomes of all messages to a peer, of any kind. None if the peer is not connected and no message was stored
        for it."""
        outbox, sent = self._outboxes.get(peer), self._lossless.fates(peer)
        if outbox is None or not outbox.offered:
            return sent
        return outbox.fates() + (sent or Fates())

    @property
    def has_unsent(self) -> bool:
        """Whether messages for connected peers were not sent yet."""
        return any(outbox.has_unsent and self._connected(outbox.peer) for outbox in self._outboxes.values())

    def _on_restored(self, report: Restored, now: float) -> None:
        earliest = {stored.peer: stored.stream for stored in reversed(report.letters)}
        for peer, stream, number in report.streams:
            self._outboxes[peer] = DurableOutbox(peer, earliest.get(peer) or stream, number)
            self._await_entries(self)
            if stream >= self._epoch:
                # The clock was set back since an earlier run. New streams must still get higher numbers.
                self._epoch = self._stream_after(stream)
        for stored in report.letters:
            size_bytes, outbox = sum(map(len, stored.content)), self._outboxes[stored.peer]
            if stored.stream:
                outbox.begin(stored.stream, stored.number)
            outbox.restore(
                stored.number, DurableMessage(stored.group, stored.content, size_bytes, now + stored.left, 0)
            )
            self._count(size_bytes)
        self._receiver.restore(report.taken)
        self._sweep(now)  # delete messages that have expired while this node was not running

    def _stream_after(self, stream: int) -> int:
        return stream + 1 + self._epoch % _MAX_STREAM_OFFSET

    def _count(self, size_bytes: int) -> None:
        self._ledger.keep()
        self._messages += 1
        self._stored_bytes += size_bytes

    def waiting(self) -> list[PeerId]:
        """The peers for which messages are stored."""
        return [peer for peer, outbox in self._outboxes.items() if outbox.letters]

    # -- sending durable messages --------------------------------------------------------------------------------

    def keep(
        self, peer: PeerId, ticket: int, group: str, content: tuple[bytes, ...], ttl: float, now: float
    ) -> Outcome:
        """Store a message and send it later. The result SENT means that it is being written to disk."""
        if not self._is_enabled:
            return Outcome.UNABLE
        record = self._reach.receiver(peer)
        if record is not None and EXTENSION not in record.extensions:
            self._counters.dropped["plain_peer"] += 1
            self._ledger.refuse()
            return Outcome.PLAIN
        if self._disk.is_failing(now):
            return Outcome.BROKEN
        size_bytes = sum(map(len, content))
        if self._is_full(size_bytes):
            return Outcome.BLOCKED
        if group and record is None:
            self._absences.on_stored(peer, group)
        self._accept(peer, ticket, group, content, ttl, now)
        return Outcome.SENT

    def _accept(
        self, peer: PeerId, ticket: int, group: str, content: tuple[bytes, ...], ttl: float, now: float
    ) -> None:
        """Give a message the next number, and write it to disk."""
        outbox = self._outboxes.get(peer)
        if outbox is None:
            self._forget_receivers()
            outbox = self._outboxes[peer] = DurableOutbox(peer, self._epoch, self._first_number)
            self._await_entries(self)
        if not outbox.own_stream:
            outbox.own_stream = self._epoch
            outbox.begin(self._epoch, outbox.next)
        size_bytes = sum(map(len, content))
        number = outbox.accept(DurableMessage(group, content, size_bytes, now + ttl, ticket))
        self._count(size_bytes)
        self._disk.keep(peer, outbox.own_stream, number, group, content, ttl)
        self._sweep_by(now + ttl, now)
        if outbox.probed is None and not outbox.open and (connected := self._connected(peer)) is not None:
            self._probe(connected, outbox, now)

    def _forget_receivers(self) -> None:
        """If too many receivers are known, forget the oldest ones that have left and have no waiting messages.

        If a forgotten receiver returns, it gets a higher stream and higher message numbers than before. Otherwise it
        could take new messages for duplicates, or a retried deletion of old messages could delete new ones.
        """
        if len(self._outboxes) < self._forget_at:
            return
        busy = {*self._written, *self._disk.peers()}
        idle = [
            one for peer, one in self._outboxes.items() if not (one.letters or peer in busy or self._connected(peer))
        ]
        for outbox in idle[:-MIN_REMEMBERED_RECEIVERS]:
            del self._outboxes[outbox.peer]
            self._epoch = max(self._epoch, outbox.own_stream + 1, outbox.stream + 1)
            self._first_number = max(self._first_number, outbox.next)
        self._forget_at = 2 * max(MIN_REMEMBERED_RECEIVERS, len(self._outboxes))

    def _is_full(self, size_bytes: int) -> bool:
        limits = self._limits
        return self._messages > 0 and (
            self._messages >= limits.durable_messages or self._stored_bytes + size_bytes > limits.durable_bytes
        )

    @property
    def trouble(self) -> str:
        """Reason why the last write to disk failed; empty if it succeeded."""
        return self._disk.last_error

    def _on_marked(self, writing: PendingWrite) -> None:
        self._receiver.on_marked(writing)

    def _before_retry(self, now: float) -> None:
        self._receiver.mark_again()
        for outbox in self._outboxes.values():
            self._keep_renumbered(outbox, now)

    def _keep_renumbered(self, outbox: DurableOutbox, now: float) -> None:
        for number in sorted(outbox.renumbered):
            message = outbox.letters[number]
            self._disk.keep(outbox.peer, outbox.stream, number, message.group, message.content, message.until - now)

    def _on_stored(self, writing: PendingWrite) -> None:
        outbox = self._outboxes[writing.peer]
        outbox.saved = max(outbox.saved, writing.number)
        if writing.stream == outbox.own_stream:
            outbox.renumbered.discard(writing.number)
        durable_message = outbox.letters.get(writing.number)
        if durable_message is not None and durable_message.ticket:
            self._settled.append((durable_message.ticket, None))
        self._written[writing.peer] = None

    def _on_not_stored(self, writing: PendingWrite) -> None:
        outbox = self._outboxes[writing.peer]
        if writing.number in outbox.renumbered or writing.number <= outbox.saved:
            # Only a repeated write has failed, so do not refuse the message: an earlier write may have stored it. If
            # the message has moved to a new stream, the write is retried later.
            return
        durable_message = outbox.refuse(writing.number)
        if durable_message is not None:
            self._settle([durable_message], Fate.REFUSED)

    def _on_written(self, now: float) -> None:
        for peer in self._written:
            self._flush(self._outboxes[peer], now)
        self._written.clear()
        self._receiver.acknowledge_processed()

    def _connected(self, peer: PeerId) -> PeerRecord | None:
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not PeerState.READY or EXTENSION not in record.extensions:
            return None
        return record

    def _probe(self, record: PeerRecord, outbox: DurableOutbox, now: float) -> None:
        """Send a probe (OFFER), which asks the peer which messages it has received. The probe contains the number of
        the first message that is still stored."""
        outbox.advance()
        outbox.probed = outbox.sent
        outbox.probe_wait = backoff(outbox.probe_wait, self._timing.resend)
        outbox.probe_at = now + outbox.probe_wait
        first = next(iter(outbox.letters), outbox.sent + 1)  # ``outbox.next`` may be too low after a restart
        if not record.blocked:
            outbox.probes.add(max(outbox.sent, first - 1))
        self._offer(record, Offer(ASK | NEW if outbox.is_new else ASK, outbox.stream, 0, first))
        self._schedule_check(now)

    def _offer(self, record: PeerRecord, offer: Offer) -> None:
        self._delivery.send(record, durable.OFFER, encode_extension(offer))

    def _flush(self, outbox: DurableOutbox, now: float) -> None:
        record = self._connected(outbox.peer)
        if record is None:
            return
        if outbox.advance():
            self._probe(record, outbox, now)
        while not record.blocked and not record.has_stream_transfer and (run := outbox.take_run()) is not None:
            if run.first != run.after + 1:
                self._offer(record, Offer(0, outbox.stream, run.after, run.first))
            fields, *contents = batch.encode_batch(outbox.stream, run.first, run.parcels)
            self._delivery.transmit(record, durable.LETTERS, fields, contents)
            self._schedule_check(now)

    def writable(self, record: PeerRecord, now: float) -> None:
        """Resume sending to a peer when its connection accepts messages again."""
        outbox = self._outboxes.get(record.peer) if record.identity is not None else None
        if outbox is not None:
            self._flush(outbox, now)

    def _on_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        """Handle messages that a full connection has refused. They are sent again when it becomes writable."""
        stream, first = batch.first_of(frames[0])
        outbox = self._outboxes.get(record.peer)
        if outbox is not None and outbox.stream == stream and outbox.sent >= first:
            outbox.rewind(first - 1)

    def on_never_accepted(self, record: PeerRecord, fields: bytes, now: float) -> None:
        """Handle a batch that is too large for the receiver. If it has several messages, they are retransmitted one by
        one. If it has only one, that message is given up."""
        stream, first, count = batch.range_of(fields)
        outbox = self._outboxes.get(record.peer)
        if outbox is None or outbox.stream != stream:
            return
        if count > 1:
            outbox.sends_singly = True
        elif (durable_message := outbox.refuse(first)) is not None:
            self._settle([durable_message], Fate.REFUSED)
            self._disk.discard(record.peer, 0, (first,))
        outbox.rewind(min(outbox.sent, first - 1))

    def _settle(self, letters: Sequence[DurableMessage], fate: Fate) -> None:
        self._messages -= len(letters)
        self._stored_bytes -= sum(durable_message.size_bytes for durable_message in letters)
        self._ledger.settle(len(letters), fate)
        self._settled += [(durable_message.ticket, fate) for durable_message in letters if durable_message.ticket]

    # -- acknowledgements of the receiver ------------------------------------------------------------------------

    def _on_have(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        have = decode_extension(durable.Have, frames[1])
        if have.taken > have.arrived:
            raise DecodeError("HAVE says that more messages were taken than arrived")
        outbox = self._outboxes.get(record.peer)
        if outbox is None or have.stream != outbox.stream:
            return
        if have.flags & TOO_LOW:
            self._renumber(record, outbox, have.arrived, now)
            return
        # A peer must not acknowledge messages that were never sent. That can be checked only for the stream of this
        # run: if the store was restored from a backup, the peer may really have more messages of an earlier stream.
        if have.arrived >= outbox.next and outbox.stream == outbox.own_stream:
            self._counters.violations[Violation.ACK_WRONG] += 1
            return
        outbox.is_agreed = outbox.stream == outbox.own_stream
        outbox.window, outbox.window_bytes = have.messages, have.octets
        freed = outbox.acknowledge(have.taken)
        if freed:
            self.delivered += len(freed)
            self._settle(freed, Fate.DELIVERED)
            # Delete only up to ``outbox.last``, where the current stream ends. The peer may report a higher number, but
            # the stored messages with higher numbers belong to later streams, which the peer has not received yet.
            self._disk.discard(record.peer, min(have.taken, outbox.last) + 1)
            outbox.probe_wait = 0.0
            outbox.probe_at = now + self._timing.resend
        must_retransmit = bool(have.flags & GAP) and have.arrived < outbox.sent
        if have.flags & ANSWER and outbox.open:
            must_retransmit, outbox.probed = outbox.probes.shows_loss(have.arrived), None
            if have.arrived < outbox.sent and not (must_retransmit or record.has_stream_transfer):
                # The peer is behind, but replies do not identify their probe. Either this reply belongs to an old probe
                # and the data is still in flight, or that probe was lost with the data and the reply belongs to a newer
                # one. Probe again now to find out.
                outbox.probe_at = now
        elif have.flags & ANSWER and outbox.probed is not None:
            outbox.probes.on_opening(have.arrived)
            must_retransmit, outbox.probed, outbox.open = True, None, True
        if must_retransmit and not record.has_stream_transfer:
            outbox.rewind(have.arrived)
            outbox.probes.on_rewind(have.arrived)
        self._flush(outbox, now)

    def _renumber(self, record: PeerRecord, outbox: DurableOutbox, highest: int, now: float) -> None:
        """Handle TOO_LOW: move the messages of this run to a stream above ``highest``, the highest stream of this node
        that the peer has seen."""
        if not outbox.is_new:
            return
        if outbox.stream <= highest <= _MAX_STREAM_NUMBER:
            outbox.stream = outbox.own_stream = self._stream_after(highest)
            outbox.renumbered = set(outbox.letters)
            self._keep_renumbered(outbox, now)
        else:
            outbox.is_agreed = True
        self._probe(record, outbox, now)

    # -- new and lost connections, and timers --------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        """Ask a newly connected peer which messages it has received."""
        outbox = self._outboxes.get(record.peer)
        if outbox is not None and outbox.letters and EXTENSION in record.extensions:
            outbox.probe_wait = 0.0
            self._probe(record, outbox, now)

    def left(self, record: PeerRecord) -> None:
        """Stop sending to a peer that is gone. Its messages stay on disk."""
        outbox = self._outboxes.get(record.peer)
        if outbox is not None:
            outbox.open, outbox.probed = False, None
            outbox.probes.clear()

    def stop(self) -> None:
        """Report the outcome KEPT for all undelivered messages. They stay on disk when the node stops, and are sent
        after its next start."""
        for outbox in self._outboxes.values():
            outbox.open = False
            self._settled += [
                (durable_message.ticket, Fate.KEPT)
                for durable_message in outbox.letters.values()
                if durable_message.ticket
            ]

    def _schedule_check(self, now: float) -> None:
        if not self._is_check_scheduled:
            self._is_check_scheduled = True
            self._timers.add(now + self._timing.resend, _Due.CHECK)

    def _sweep_next(self, now: float) -> None:
        if self._messages:
            self._sweep_by(min(min(outbox.deadlines(), default=NEVER) for outbox in self._outboxes.values()), now)

    def _sweep_by(self, deadline: float, now: float) -> None:
        due = max(deadline, now + _MIN_SWEEP_INTERVAL)
        if due < self._sweep_at:
            self._sweep_at = due
            self._timers.add(due, _Due.SWEEP)

    def _on_due(self, timer: _Due, now: float) -> None:
        if timer is _Due.CHECK:
            self._check_replies(now)
        elif not now < self._sweep_at:  # ignore timers that were replaced by an earlier one
            self._sweep(now)

    def _check_replies(self, now: float) -> None:
        """Probe each peer that has not acknowledged its messages or replied to a probe in time."""
        self._is_check_scheduled = False
        for outbox in self._outboxes.values():
            record = self._connected(outbox.peer) if outbox.in_flight or outbox.probed is not None else None
            if record is not None:
                if not now < outbox.probe_at:
                    self._probe(record, outbox, now)
                self._schedule_check(now)

    def _sweep(self, now: float) -> None:
        """Delete expired messages from memory and disk."""
        self._sweep_at = NEVER
        for outbox in self._outboxes.values():
            late = outbox.expire(now)
            if late:
                self._settle(list(late.values()), Fate.EXPIRED)
                self._disk.discard(outbox.peer, 0, tuple(late))
                self._flush(outbox, now)
        self._forget_at = min(self._forget_at, 2 * max(MIN_REMEMBERED_RECEIVERS, self._messages))
        self._forget_receivers()
        self._sweep_next(now)
