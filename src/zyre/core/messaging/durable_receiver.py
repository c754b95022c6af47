"""Receives durable messages, and remembers on disk which ones the local program has processed.

The program gets the messages of each peer in order, and duplicates are dropped (deduplication). A message counts as
processed when the program asks for the next event (``Taken``). The receiver writes that fact to disk, and only then
acknowledges the message. So delivery is at-least-once: if the program crashes while it processes a message, that
message is delivered again with the same number. The program can use that number to make its processing idempotent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.effects import Taken
from zyre.core.messaging.durable_disk import DurableDisk, PendingWrite
from zyre.core.messaging.durable_stream import DurableInbox
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import PeerState, Violation
from zyre.errors import DecodeError
from zyre.events import DurableShout, DurableWhisper
from zyre.identity import PeerId
from zyre.wire import batch, durable
from zyre.wire.durable import ANSWER, ASK, GAP, NEW, TOO_LOW, Have
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["DurableReceiver"]

#: Flow control: all senders together get a receive window of 1/10 of the local event queue, in equal shares. With many
#: senders, a share could shrink to a single message, so each sender gets at least 16 messages and 64 KiB.
_WINDOW_DIVISOR: Final = 10
_MIN_WINDOW_MESSAGES: Final = 16
_MIN_WINDOW_BYTES: Final = 65536


class DurableReceiver(Part):
    """Receives the durable messages of all peers."""

    def __init__(
        self, shared: Shared, disk: DurableDisk, *, access_control: AccessControl, await_entries: Callable[[Part], None]
    ) -> None:
        super().__init__(shared)
        self._limits = shared.profile.config.limits
        self._disk = disk
        self._access_control = access_control
        self._durable_inboxes: dict[PeerId, DurableInbox] = {}
        self._present = 0
        """Number of connected peers that send durable messages to this node."""
        self._marked: dict[PeerId, None] = {}
        """The peers that need an acknowledgement, because the disk has just recorded their messages as processed."""
        self._await_entries = await_entries

    def handlers(self) -> Mapping[int, Handler]:
        return {durable.OFFER: self._on_offer, durable.LETTERS: self._on_letters}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Taken: self._on_taken}

    def restore(self, taken: Iterable[tuple[PeerId, int, int]]) -> None:
        """Load which messages were processed before this node was restarted, as (peer, stream, number)."""
        for peer, stream, number in taken:
            self._durable_inboxes[peer] = DurableInbox(stream, number, self._durable_inboxes.get(peer))
            self._await_entries(self)

    def _on_offer(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        offer = decode_extension(durable.Offer, frames[1])
        if offer.after >= offer.first:
            raise DecodeError("OFFER has an invalid message number")
        durable_inbox = self._durable_inboxes.get(record.peer)
        if offer.flags & NEW and durable_inbox is not None and durable_inbox.has_passed(offer.stream):
            refusal = Have(TOO_LOW, offer.stream, durable_inbox.highest, 0, 0, 0)
            self._delivery.send(record, durable.HAVE, encode_extension(refusal))
            return
        if durable_inbox is None or durable_inbox.stream != offer.stream:
            if durable_inbox is None:
                self._present += 1
                self._evict_absent_sender()
            durable_inbox = self._durable_inboxes[record.peer] = DurableInbox(offer.stream, 0, durable_inbox)
            self._await_entries(self)
        if offer.flags & ASK and not durable_inbox.waiting:
            # The sender may have told this node to skip the numbers of messages that no longer existed. If the sender
            # was restored from a backup since, it may have those messages again. So accept everything after the last
            # processed message.
            durable_inbox.arrived = durable_inbox.taken
        if durable_inbox.arrived >= offer.after:
            durable_inbox.arrived = max(durable_inbox.arrived, offer.first - 1)
        if offer.flags & ASK:
            self._acknowledge(record, durable_inbox, ANSWER)

    def _evict_absent_sender(self) -> None:
        """Limit the memory for senders of durable messages. If too many are known, forget one that is disconnected and
        has no messages waiting to be processed."""
        if len(self._durable_inboxes) >= self._limits.peers:
            for peer, durable_inbox in self._durable_inboxes.items():
                if self._directory.state_of(peer) is not PeerState.READY and not durable_inbox.waiting:
                    del self._durable_inboxes[peer]
                    return

    def _on_letters(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        arrived = batch.decode_batch(frames[1], frames[2:])
        durable_inbox = self._durable_inboxes.get(record.peer)
        if durable_inbox is None or arrived.stream != durable_inbox.stream:
            return
        skip = durable_inbox.arrived + 1 - arrived.first
        if skip < 0:
            if durable_inbox.gap_reported_at != durable_inbox.arrived:
                durable_inbox.gap_reported_at = durable_inbox.arrived
                self._acknowledge(record, durable_inbox, GAP)
            return
        limits = self._limits
        if len(durable_inbox.waiting) >= limits.window_messages or durable_inbox.waiting_bytes >= limits.window_bytes:
            self._counters.violations[Violation.CREDIT_EXCEEDED] += 1
            return
        for group, content in arrived.parcels[skip:]:
            number = durable_inbox.put(sum(map(len, content)))
            if group and not self._access_control.accepts_shout(record, group):
                self._on_taken(Taken(record.peer, durable_inbox.stream, number), now)
            elif group:
                self._events.append(
                    DurableShout(record.peer, record.name, group, content, durable_inbox.stream, number)
                )
            else:
                self._events.append(DurableWhisper(record.peer, record.name, content, durable_inbox.stream, number))

    def _on_taken(self, report: Taken, now: float) -> None:
        durable_inbox = self._durable_inboxes.get(report.peer)
        known = durable_inbox is None or durable_inbox.stream != report.stream or not durable_inbox.take(report.number)
        if not known and not self._disk.is_failing(now):
            self._disk.mark(*report)

    def mark_again(self) -> None:
        """After a failed write, record again on disk how far the program has processed the messages of each peer."""
        for peer, durable_inbox in self._durable_inboxes.items():
            if durable_inbox.saved != durable_inbox.taken:
                self._disk.mark(peer, durable_inbox.stream, durable_inbox.taken)

    def on_marked(self, writing: PendingWrite) -> None:
        """Called when the disk has stored how far the program has processed a peer's messages. The processed messages
        can now be confirmed to the peer."""
        durable_inbox = self._durable_inboxes.get(writing.peer)
        if durable_inbox is not None and durable_inbox.stream == writing.stream:
            durable_inbox.saved = writing.number
            self._marked[writing.peer] = None

    def acknowledge_processed(self) -> None:
        """Confirm to the senders all messages that are stored on disk as processed."""
        for peer in self._marked:
            record = self._directory.by_id.get(peer)
            if record is not None and record.state is PeerState.READY and "durable" in record.extensions:
                self._acknowledge(record, self._durable_inboxes[peer])
        self._marked.clear()

    def _acknowledge(self, record: PeerRecord, durable_inbox: DurableInbox, flags: int = 0) -> None:
        limits, share = self._limits, _WINDOW_DIVISOR * max(1, self._present)
        messages = max(_MIN_WINDOW_MESSAGES, min(limits.window_messages, limits.mailbox_messages // share))
        size_bytes = max(_MIN_WINDOW_BYTES, min(limits.window_bytes, limits.mailbox_bytes // share))
        have = Have(flags, durable_inbox.stream, durable_inbox.arrived, durable_inbox.saved, messages, size_bytes)
        self._delivery.send(record, durable.HAVE, encode_extension(have))

    def entered(self, record: PeerRecord, now: float) -> None:
        self._present += record.peer in self._durable_inboxes

    def left(self, record: PeerRecord) -> None:
        self._present -= record.peer in self._durable_inboxes
