"""Fragments large messages into pieces (chunks) and reassembles them, to avoid head-of-line blocking: other messages to
the same peer can go between the pieces. Lost pieces are recovered with a sliding window and go-back-N, counted in
bytes.

A message is fragmented if it has more than ``Limits.chunk_window`` bytes and the peer has extensions.
That number is also the window: the most bytes that may be unacknowledged. Large messages to one peer keep their order,
and the peer acknowledges them even if they are best-effort.

Pieces cost copies and acknowledgements. So a message is sent whole if it cannot delay others for long: through shared
memory, or on a direct connection that has just been measured to be fast. A whole message uses the same queue and the
same acknowledgements, so the sender can switch between the two methods at any time.

This module stores and counts large best-effort messages until their outcome is known. If the peer leaves or dies during
a transfer, they count as lost. Numbered and durable messages (``is_reliable``) are stored and counted by their own
modules. To keep their order, those modules send no small message to the peer while a large one leaves in pieces.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from collections.abc import Mapping, Sequence
from io import BytesIO
from itertools import accumulate, islice
from typing import Final

from zyre.core.effects import ReportRefusal
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.durable_sender import DurableSender
from zyre.core.messaging.link_speed import LinkSpeed
from zyre.core.messaging.outcome import Outcome
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import Violation
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.large_content import LargeFrames
from zyre.wire import chunk, zre
from zyre.wire.chunk import GAP, NEVER, REFUSED, WAIT, Chunk, Chunked
from zyre.wire.durable import LETTERS
from zyre.wire.lossless import NUMBERED

__all__ = ["ChunkedTransfers", "IncomingTransfer", "OutgoingTransfer", "TransferQueue"]

#: Ids of the message types that may be sent in pieces. All other types are always small.
_FRAGMENTABLE_IDS: Final = (zre.WHISPER, zre.SHOUT, NUMBERED, LETTERS)
#: Size of the largest message that is passed through shared memory in one piece. Copying a message of this size blocks
#: a thread for 30 ms.
_MAX_WHOLE_SHARED_BYTES: Final = 128 << 20
#: Size of the largest message that is sent in one piece on a fast link, as a multiple of ``Limits.chunk_window``. On
#: the slowest link that counts as fast, a message of this size delays other messages by 0.13 s.
_MAX_WHOLE_WINDOWS: Final = 32
#: A message with more frames than this is never sent in one piece. Each frame costs processing time, and pieces spread
#: that work out.
_MAX_WHOLE_FRAMES: Final = 1024
#: This many whole messages may be in flight even if together they exceed ``Limits.link_bytes``, so that the sender can
#: write one message while the receiver reads another.
_MIN_WHOLE_IN_FLIGHT: Final = 2
#: When the program's event queue is half full, the node applies backpressure. It still accepts large messages for
#: another 1/4 of the queue before it pauses their senders, because an earlier pause could block a burst that would have
#: fitted.
_HEADROOM_DIVISOR: Final = 4
#: A shout to a live group (in which only the newest shout matters) may have only a few bytes in flight. That window is
#: divided into this many pieces. More pieces would use the link better, but each piece costs an acknowledgement.
_LIVE_PIECES_PER_WINDOW: Final = 3
#: A shout to a live group (in which only the newest shout matters) should not wait long. So it joins a peer's queue of
#: large messages only if that queue holds at most this multiple of the shout's own size. A camera frame can then queue
#: behind the frames of a few other cameras, but not behind a much larger message.
_MAX_LIVE_BACKLOG_FACTOR: Final = 4


class ChunkedTransfers(Part):
    """Sends and receives those messages of one node that are split into pieces.

    ``table`` has the handlers for reassembled messages, by message id. The components ``lossless`` and ``durable``
    pause while one of their large messages is in flight, and this class resumes them when it has arrived.
    """

    def __init__(
        self, shared: Shared, table: Mapping[int, Handler], *, lossless: LosslessSender, durable: DurableSender
    ) -> None:
        super().__init__(shared)
        self.delivered = 0
        """Number of best-effort messages that were sent in pieces, and that peers have confirmed."""
        self._lossless = lossless
        self._durable = durable
        self._limits = shared.profile.config.limits
        self._table = table
        self._queues: dict[PeerId, TransferQueue] = {}
        self._incoming: dict[PeerId, IncomingTransfer] = {}
        self._done: dict[PeerId, tuple[int, int]] = {}
        """For each peer: the transfer number and the size in bytes of the last message that has arrived completely. If
        the peer retransmits a piece of that message, this node only acknowledges it again."""
        self._first_duplicate: dict[PeerId, int] = {}
        """For each peer: the lowest transfer number that the peer may still retransmit, because our acknowledgement may
        not have reached it. Transfers from there up to the last complete one are duplicates."""
        self._headroom_bytes: int | None = None
        """During backpressure: how many more bytes may arrive before senders are paused. None at other times."""
        self._paused: set[PeerId] = set()
        """The peers that were told to wait, because this node's program reads too slowly."""
        self._numbers = 0
        self._expected = 0
        """Size in bytes of all messages that have arrived only partly. Limited by ``Limits.unfinished_bytes``."""
        self._delivery.on_refused[chunk.CHUNK] = self._on_refused
        self._delivery.on_refused[chunk.WHOLE] = self._on_whole_refused
        self._delivery.send_chunked = self._start_transfer
        self._delivery.progress_in_pieces = self.progress_in_pieces

    def handlers(self) -> Mapping[int, Handler]:
        return {chunk.CHUNK: self._on_chunk, chunk.CHUNKED: self._on_chunked, chunk.WHOLE: self._on_whole}

    def fates(self, peer: PeerId) -> Fates | None:
        """Outcomes of all messages to a peer, of any kind and size. None if there are none."""
        others, transfer_queue = self._durable.fates(peer), self._queues.get(peer)
        if transfer_queue is None or not transfer_queue.offered:
            return others
        return transfer_queue.fates() + (others or Fates())

    def count(self, peer: PeerId) -> tuple[int, int]:
        """Return how many large best-effort messages to a peer were accepted so far, and how many of them are still
        unfinished."""
        queue = self._queues.get(peer)
        return (0, 0) if queue is None else (queue.offered, queue.offered - queue.delivered - queue.refused)

    def receivers(self) -> list[str]:
        """The names of the present peers that have not received all of their large messages yet."""
        present = self._directory.by_id
        return [present[peer].name for peer, queue in self._queues.items() if queue.queue and peer in present]

    def waiting(self) -> list[PeerId]:
        """The peers to which a large message is being sent."""
        return [peer for peer, transfer_queue in self._queues.items() if transfer_queue.queue]

    def is_busy(self, peer: PeerId) -> bool:
        """Whether a large message from or to a peer is unfinished."""
        return peer in self._incoming or (peer in self._queues and bool(self._queues[peer].queue))

    def is_sending(self, peer: PeerId, first_frame: bytes) -> bool:
        """Whether the queue for a peer has an unfinished large message with ``first_frame`` as its first frame."""
        return peer in self._queues and any(one.frames[0] == first_frame for one in self._queues[peer].queue)

    def progress_in_pieces(self, peer: PeerId) -> tuple[int, int] | None:
        """If a numbered message to a peer has not left completely, return the number of the first unfinished transfer
        and its acknowledged bytes. Otherwise, return None."""
        queue = self._queues.get(peer)
        if queue is None or not any(one.head[0] == NUMBERED for one in islice(queue.queue, queue.whole, None)):
            return None
        return queue.queue[0].number, queue.queue[0].acked

    def unconfirmed(self, peer: PeerId) -> int:
        """Number of bytes of large messages that were sent to a peer and are not acknowledged yet."""
        transfer_queue = self._queues.get(peer)
        return transfer_queue.unconfirmed if transfer_queue is not None and transfer_queue.queue else 0

    # -- sending a large message in pieces -----------------------------------------------------------------------

    def send_with_window(self, record: PeerRecord, stamp: bytes, contents: Sequence[bytes], window: int) -> bool:
        """Send a shout to a live group in small pieces, with at most ``window`` bytes in flight, so that it delays
        other messages only briefly. Returns False if the peer does not support pieces, or if the shout would have to
        queue behind much larger messages."""
        queue, size = self._queues.get(record.peer), sum(map(len, contents))
        if not self._delivery.may_chunk(record, contents):
            return False
        if queue is not None and queue.size_bytes > min(
            _MAX_LIVE_BACKLOG_FACTOR * size, max(0, self._limits.kept_bytes - size)
        ):
            return False
        window = min(window, self._limits.chunk_window)
        return (
            self._start_transfer(record, zre.WHISPER, stamp, contents, is_reliable=False, window=window) is Outcome.SENT
        )

    def _start_transfer(
        self,
        record: PeerRecord,
        message_id: int,
        fields: bytes,
        contents: Sequence[bytes],
        *,
        is_reliable: bool,
        window: int = 0,
    ) -> Outcome:
        """Queue a large message and begin to send it. If a best-effort message would take the queue beyond
        ``Limits.kept_bytes``, the result is BLOCKED, or SHED once the queue has been full for
        ``Timing.send_patience``."""
        transfer_queue = self._queues.get(record.peer)
        if transfer_queue is None:
            transfer_queue = self._queues[record.peer] = TransferQueue()
        outgoing_transfer = OutgoingTransfer(
            self._numbers + 1, bytes((message_id,)) + fields, contents, is_reliable=is_reliable
        )
        outgoing_transfer.window = window
        if not is_reliable:
            if record.direct is None or record.direct.is_new:
                self._delivery.want_direct(record)
            if not self._has_capacity(record, transfer_queue, outgoing_transfer):
                return (
                    self._delivery.drop(record, 1)
                    if record.is_dropping_large or record.is_dropping
                    else Outcome.BLOCKED
                )
            self._counters.ledger.keep()
            transfer_queue.offered += 1
        self._numbers += 1
        if record.overlay is not None:
            record.transmitted += 1
        record.has_stream_transfer = record.has_stream_transfer or message_id == LETTERS
        transfer_queue.queue.append(outgoing_transfer)
        transfer_queue.size_bytes += outgoing_transfer.total
        self._flush(record, transfer_queue)
        return Outcome.SENT

    def _has_capacity(self, record: PeerRecord, transfer_queue: TransferQueue, transfer: OutgoingTransfer) -> bool:
        """Whether to accept another large message for a peer: it fits into the peer's queue, or can be sent through
        shared memory at once."""
        if not transfer_queue.queue or transfer_queue.size_bytes + transfer.total <= self._limits.kept_bytes:
            return True
        is_next = transfer_queue.whole == len(transfer_queue.queue) and not transfer_queue.is_paused
        return (
            is_next
            and record.direct is not None
            and record.direct.shares
            and self._goes_whole(record, transfer_queue, transfer)
        )

    def _goes_whole(self, record: PeerRecord, transfer_queue: TransferQueue, transfer: OutgoingTransfer) -> bool:
        """Whether the next message can be sent now without fragmenting it.

        The message must not exceed the size that the receiver has announced for the direct connection. That size is a
        share of the receiver's ``Limits.unfinished_bytes``: a half for its first direct connection, a third for the
        second, and so on. These shares come on top of the limit for messages in pieces.

        If a fast link becomes slow while a whole message is in flight, other messages wait for up to two seconds, until
        ``check_stalled`` notices it.
        """
        direct, frames = record.direct, len(transfer.frames)
        if direct is None or not direct.sends or transfer.sent or frames > _MAX_WHOLE_FRAMES:
            return False
        if (
            transfer.total + len(transfer.head) + 8 * frames > direct.max_whole_bytes
        ):  # each frame has a size of 8 bytes
            return False
        if transfer_queue.whole >= _MIN_WHOLE_IN_FLIGHT and transfer_queue.unconfirmed >= self._limits.link_bytes:
            return False
        if direct.shares:
            return transfer.total <= _MAX_WHOLE_SHARED_BYTES
        return transfer_queue.speed.is_fast and transfer.total <= _MAX_WHOLE_WINDOWS * self._limits.chunk_window

    def _flush(self, record: PeerRecord, transfer_queue: TransferQueue, *, in_pieces: bool = False) -> None:
        limits, queue = self._limits, transfer_queue.queue
        while (ahead := transfer_queue.whole) < len(queue) and not record.blocked:
            transfer = queue[ahead]
            if transfer_queue.is_paused and not transfer.is_reliable:
                # The peer has asked for a pause. That applies only to best-effort messages, because numbered and
                # durable ones have their own flow control.
                return
            if not in_pieces and self._goes_whole(record, transfer_queue, transfer):
                transfer_queue.whole += 1
                fields = chunk.encode_whole(transfer.number, queue[ahead - 1].number if ahead else 0, transfer.head)
                self._delivery.transmit_whole(record, chunk.WHOLE, fields, transfer.frames)
                continue
            piece = None if ahead else transfer.take_chunk(limits.chunk_bytes, limits.chunk_window)
            if piece is None:
                return
            fields, data = chunk.encode_chunk(piece)
            self._delivery.transmit_whole(record, chunk.CHUNK, fields, (data,))

    def check_stalled(self, now: float) -> bool:
        """Periodic check for stalled transfers. Returns whether any message is unfinished.

        A transfer has stalled if the peer has acknowledged nothing since the last call. That includes a message of
        which nothing was sent yet, for example because its connection was full and has been replaced since.
        """
        for peer, transfer_queue in self._queues.items():
            outgoing_transfer = transfer_queue.queue[0] if transfer_queue.queue else None
            seen, transfer_queue.seen = (
                transfer_queue.seen,
                (0, 0) if outgoing_transfer is None else (outgoing_transfer.number, outgoing_transfer.acked),
            )
            record = self._directory.by_id.get(peer)
            transfer_queue.speed.age()
            if outgoing_transfer is not None and record is not None and seen == transfer_queue.seen:
                self._on_stalled(record, transfer_queue)
        return any(transfer_queue.queue for transfer_queue in self._queues.values())

    def _on_stalled(self, record: PeerRecord, transfer_queue: TransferQueue) -> None:
        """Handle a stalled transfer: retransmit, or first find out with a probe whether anything was lost.

        If pieces are in flight, the link may only be slow, and a retransmission would make that worse. So the sender
        puts a probe behind the pieces: one byte of a transfer that does not exist, to which every version of this
        package replies with GAP. If that reply arrives before any acknowledgement, pieces or their acknowledgements
        were lost.
        """
        if transfer_queue.whole or not transfer_queue.unconfirmed:
            self._retransmit(record, transfer_queue)
        elif not record.blocked:
            if not transfer_queue.probe:
                self._numbers = transfer_queue.probe = self._numbers + 1
            fields, data = chunk.encode_chunk(Chunk(transfer_queue.probe, 1, b"\0"))
            self._delivery.transmit_whole(record, chunk.CHUNK, fields, (data,))

    def _retransmit(self, record: PeerRecord, transfer_queue: TransferQueue) -> None:
        """Go back to the last acknowledged byte, and send everything after it again."""
        transfer_queue.probe = 0
        if transfer_queue.whole and record.direct is not None and not record.direct.shares:
            # The link was fast when the whole message was sent, but may have become slow since. Heartbeats could then
            # wait behind the message for minutes, so close the connection.
            self._delivery.break_direct(record)
        # Retransmit in pieces. If the peer's process is suspended, each retransmission of a whole message would occupy
        # more shared memory.
        is_retransmission = bool(transfer_queue.whole or transfer_queue.queue[0].sent)
        transfer_queue.whole, transfer_queue.speed = 0, LinkSpeed()
        transfer_queue.is_paused = False  # the acknowledgement that ends the pause may have been lost
        transfer_queue.queue[0].sent = transfer_queue.queue[0].acked
        self._flush(record, transfer_queue, in_pieces=is_retransmission)

    def writable(self, record: PeerRecord) -> None:
        """Resume sending to a peer when its connection accepts messages again."""
        transfer_queue = self._queues.get(record.peer) if record.identity is not None else None
        if transfer_queue is not None:
            self._flush(record, transfer_queue)

    def _on_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        """Handle a piece that a full connection has refused. It is sent again when the connection becomes writable."""
        number, offset = chunk.transfer_of(frames[0])
        transfer_queue = self._queues.get(record.peer)
        if transfer_queue is not None and transfer_queue.queue and transfer_queue.queue[0].number == number:
            transfer_queue.queue[0].sent = min(transfer_queue.queue[0].sent, offset)
            transfer_queue.probe = 0

    def _on_whole_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        """Handle a whole message that a full or broken connection has returned. It is sent again, maybe in pieces."""
        transfer_queue = self._queues.get(record.peer)
        if transfer_queue is not None and (place := transfer_queue.find(chunk.decode_whole(frames[0])[0])) is not None:
            transfer_queue.whole = min(transfer_queue.whole, place)

    def _on_chunked(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        progress = chunk.decode_chunked(frames[1])
        transfer_queue = self._queues.get(record.peer)
        if transfer_queue is None:
            return
        if progress.flags & GAP and transfer_queue.find(progress.transfer) is None:
            if transfer_queue.probe and progress.transfer == transfer_queue.probe:
                self._retransmit(record, transfer_queue)
            return
        if transfer_queue.is_paused != bool(progress.flags & WAIT):
            transfer_queue.is_paused, transfer_queue.seen = not transfer_queue.is_paused, (0, 0)
        if (place := transfer_queue.find(progress.transfer)) is None:
            self._flush(record, transfer_queue)
            return
        total = transfer_queue.queue[place].total
        if progress.octets > total or (place and progress.octets < total):
            self._counters.violations[Violation.ACK_WRONG] += 1
            return
        for _ in range(place):
            self._finish(record, transfer_queue, Fate.DELIVERED, now)
        if not progress.flags & ~WAIT:
            unconfirmed = transfer_queue.unconfirmed
            confirmed = min(max(0, progress.octets - transfer_queue.queue[0].acked), unconfirmed)
            transfer_queue.speed.on_confirmed(confirmed, unconfirmed - confirmed, self._limits.chunk_window, now)
        self._on_progress(record, transfer_queue, progress, now)

    def _on_progress(self, record: PeerRecord, transfer_queue: TransferQueue, progress: Chunked, now: float) -> None:
        """Apply an acknowledgement for the first message in the queue."""
        outgoing_transfer = transfer_queue.queue[0]
        transfer_queue.probe = 0
        if progress.flags & GAP:
            outgoing_transfer.acked = outgoing_transfer.sent = progress.octets
        else:
            outgoing_transfer.acked = max(outgoing_transfer.acked, progress.octets)
            outgoing_transfer.sent = max(outgoing_transfer.sent, outgoing_transfer.acked)
        if progress.flags & REFUSED:
            refusal = f"{record.name!r} has refused a message of {outgoing_transfer.total:,} bytes"
            self._warn(record, refusal, "that node", outgoing_transfer.head, progress.flags)
            if not outgoing_transfer.is_reliable:
                first, size = outgoing_transfer.frames[0], outgoing_transfer.total
                self._delivery.effects.append(ReportRefusal(record.peer, first, size, bool(progress.flags & NEVER)))
        if progress.flags & NEVER and outgoing_transfer.is_reliable:
            stream = self._lossless if outgoing_transfer.head[0] == NUMBERED else self._durable
            stream.on_never_accepted(record, outgoing_transfer.head[1:], now)
        if progress.flags & REFUSED or outgoing_transfer.acked == outgoing_transfer.total:
            self._finish(record, transfer_queue, Fate.REFUSED if progress.flags & REFUSED else Fate.DELIVERED, now)
        self._flush(record, transfer_queue)

    def _finish(self, record: PeerRecord, transfer_queue: TransferQueue, fate: Fate, now: float) -> None:
        outgoing_transfer = transfer_queue.queue.popleft()
        transfer_queue.size_bytes -= outgoing_transfer.total
        transfer_queue.whole = max(0, transfer_queue.whole - 1)
        record.is_dropping_large = False
        self._delivery.wake_waiting()
        if not outgoing_transfer.is_reliable:
            self.delivered += fate is Fate.DELIVERED
            transfer_queue.delivered += fate is Fate.DELIVERED
            transfer_queue.refused += fate is Fate.REFUSED
            self._counters.ledger.settle(1, fate)
            if fate is Fate.REFUSED and record.overlay is not None:
                self._delivery.losses.skip(record, 1)
            return
        record.has_stream_transfer = any(other.head[0] == LETTERS for other in transfer_queue.queue)
        waiting = (self._lossless, self._durable)
        for stream in reversed(waiting) if outgoing_transfer.head[0] == NUMBERED else waiting:
            # Resume the other kind of stream first, so that numbered and durable messages take turns.
            stream.writable(record, now)

    # -- receiving a large message in pieces ---------------------------------------------------------------------

    def _on_chunk(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        piece = chunk.decode_chunk(frames[1], frames[2:])
        incoming = self._incoming.get(record.peer)
        if incoming is None or incoming.number != piece.transfer:
            incoming = self._start_receiving(record, piece)
            if incoming is None:
                return
        if piece.offset > incoming.received_bytes:
            if incoming.gap_reported_at != incoming.received_bytes:
                incoming.gap_reported_at = incoming.received_bytes
                self._report_progress(record, Chunked(GAP, incoming.number, incoming.received_bytes))
            return
        if piece.offset == incoming.received_bytes and not incoming.take(piece.octets):
            self._counters.violations[Violation.FRAME_MALFORMED] += 1
            self._discard(record.peer)
            return
        if not incoming.complete:
            self._report_progress(record, Chunked(0, incoming.number, incoming.received_bytes))
            return
        self._first_duplicate[record.peer] = incoming.number
        self._complete(record, incoming.number, incoming.total)
        self._dispatch(record, [frames[0], incoming.head, *incoming.ready], now)

    def _on_whole(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        number, previous, head = chunk.decode_whole(frames[1])
        if self._confirm_again(record, number):
            return
        if not previous:
            self._first_duplicate[record.peer] = number
        elif previous != self._done.get(record.peer, (0, 0))[0]:
            return  # The previous message is missing. Drop this one to keep the order: the sender retransmits both.
        contents = frames[2:]
        self._complete(record, number, sum(map(len, contents)))
        if type(frames) is LargeFrames and head[0] != LETTERS:
            self._dispatch(record, LargeFrames((frames[0], head, *contents)), now)
        else:
            self._dispatch(record, [frames[0], head, *map(bytes, contents)], now)

    def _complete(self, record: PeerRecord, number: int, size_bytes: int) -> None:
        self._discard(record.peer)
        self._done[record.peer] = number, size_bytes
        if self._headroom_bytes is not None:
            self._headroom_bytes -= size_bytes
        self._confirm(record)

    def _confirm_again(self, record: PeerRecord, number: int) -> bool:
        """If the large message ``number`` was already received completely, send the peer the latest acknowledgement
        again and return True."""
        done = self._done.get(record.peer)
        if done is None or not self._first_duplicate.get(record.peer, done[0]) <= number <= done[0]:
            return False
        self._confirm(record)
        return True

    def _confirm(self, record: PeerRecord) -> None:
        """Acknowledge the last large message that has arrived completely from a peer.

        If the local program has fallen too far behind, the flag WAIT asks the peer to pause. Only peers that can send
        large messages in one piece know this flag, so the others do not get it.
        """
        can_wait = record.direct is not None and record.direct.max_whole_bytes > 0
        must_wait = can_wait and self._headroom_bytes is not None and self._headroom_bytes <= 0
        if must_wait:
            self._paused.add(record.peer)
        self._report_progress(record, Chunked(WAIT if must_wait else 0, *self._done[record.peer]))

    def on_backpressure(self, *, has_backpressure: bool) -> None:
        """Start or end the backpressure on senders of large messages, when the program reads too slowly or catches up.

        Reading less from the network is not enough. The node must still read now and then to receive heartbeats, and
        those reads would bring in enough large messages to overflow the event queue.
        """
        self._headroom_bytes = self._limits.mailbox_bytes // _HEADROOM_DIVISOR if has_backpressure else None
        if not has_backpressure:
            for peer in sorted(self._paused):
                if (record := self._directory.by_id.get(peer)) is not None:
                    self._confirm(record)
            self._paused.clear()

    def _start_receiving(self, record: PeerRecord, piece: Chunk) -> IncomingTransfer | None:
        """Begin to receive a message. Returns None if it was already received, if its first piece is missing, or if it
        is too large."""
        if self._confirm_again(record, piece.transfer):
            return None
        if piece.offset:
            if not record.blocked:
                # A full connection stores only the latest CHUNKED in its backlog, so this GAP would replace an
                # acknowledgement that is waiting there.
                self._report_progress(record, Chunked(GAP, piece.transfer, 0))
            return None
        self._discard(record.peer)
        incoming = IncomingTransfer(piece)
        if self._expected + incoming.total > self._limits.unfinished_bytes:
            self._counters.dropped["too_large"] += 1
            flags = REFUSED | NEVER if incoming.total > self._limits.unfinished_bytes else REFUSED
            self._report_progress(record, Chunked(flags, piece.transfer, 0))
            refusal = f"a message of {incoming.total:,} bytes from {record.name!r} was refused"
            self._warn(record, refusal, "this node", incoming.head, flags)
            return None
        self._incoming[record.peer] = incoming
        self._expected += incoming.total
        return incoming

    def _warn(self, record: PeerRecord, refusal: str, receiver: str, head: bytes, flags: int) -> None:
        """Log a warning about a refused message. Numbered and durable messages are retransmitted until the receiver has
        memory for them, so they cause a warning only if they can never fit."""
        if flags & NEVER or head[0] not in (NUMBERED, LETTERS):
            cause = "it is too large" if flags & NEVER else "other large messages are arriving"
            remedy = f"Raise Limits.unfinished_bytes of {receiver} (a quarter of Limits.within), or send a file"
            self._delivery.warn(record, f"refused by {receiver}", f"{refusal}: {cause}. {remedy}")

    def _discard(self, peer: PeerId) -> None:
        incoming = self._incoming.pop(peer, None)
        if incoming is not None:
            self._expected -= incoming.total

    def _report_progress(self, record: PeerRecord, chunked: Chunked) -> None:
        self._delivery.send(record, chunk.CHUNKED, chunk.encode_chunked(chunked))

    def _dispatch(self, record: PeerRecord, frames: list[bytes], now: float) -> None:
        """Pass a complete message to its handler, like a small one. ``frames`` has its sender, head and contents."""
        message_id = frames[1][0]
        if message_id not in _FRAGMENTABLE_IDS:
            self._counters.violations[Violation.FRAME_MALFORMED] += 1
            return
        received = record.counters.received
        frames[1] = zre.pack_header(message_id, 0) + frames[1][1:]
        self._table[message_id](record, frames, now)
        # The handler has counted this message as an ordinary one. Undo that, because large messages are counted
        # separately.
        record.counters.received = received

    # -- end of a connection ---------------------------------------------------------------------------------------

    def left(self, record: PeerRecord) -> None:
        """Give up all unfinished messages from and to a peer that is gone."""
        self._discard(record.peer)
        self._done.pop(record.peer, None)
        self._first_duplicate.pop(record.peer, None)
        self._paused.discard(record.peer)
        transfer_queue = self._queues.pop(record.peer, None)
        if transfer_queue is not None:
            self._delivery.losses.skip(record, sum(not one.is_reliable for one in transfer_queue.queue))
            self._end(transfer_queue, Fate.LOST)

    def _end(self, transfer_queue: TransferQueue, fate: Fate) -> None:
        self._counters.ledger.settle(
            sum(not outgoing_transfer.is_reliable for outgoing_transfer in transfer_queue.queue), fate
        )
        self._delivery.wake_waiting()

    def stop(self) -> None:
        """Report the outcome of all unfinished messages as unknown, because the node has stopped."""
        for transfer_queue in self._queues.values():
            self._end(transfer_queue, Fate.UNKNOWN)
        self._queues.clear()
        self._incoming.clear()
        self._expected = 0


class OutgoingTransfer:
    """A large message to one peer, with the progress of its transfer. ``is_reliable`` is True for numbered and durable
    messages, which their own modules store and count."""

    __slots__ = ("acked", "ends", "frames", "head", "is_reliable", "number", "sent", "total", "window")

    def __init__(self, number: int, head: bytes, frames: Sequence[bytes], *, is_reliable: bool) -> None:
        self.number = number
        self.head = head
        self.frames = tuple(frames)
        self.ends = list(accumulate(map(len, frames)))
        self.total = self.ends[-1]
        self.is_reliable = is_reliable
        self.sent = 0
        self.acked = 0
        self.window = 0
        """A smaller window in bytes for this message only; 0 if the usual window applies."""

    def take_chunk(self, size_bytes: int, window: int) -> Chunk | None:
        """Return the next piece of the message, with at most ``size_bytes`` bytes, and count it as sent. Returns None
        if everything was sent, or if ``window`` bytes are unacknowledged."""
        if self.window:
            size_bytes, window = min(size_bytes, -(-self.window // _LIVE_PIECES_PER_WINDOW)), self.window
        if self.sent >= self.total or self.sent >= self.acked + window:
            return None
        offset = self.sent
        end = min(offset + size_bytes, self.total)
        self.sent = end
        data = self._slice(offset, end)
        if offset:
            return Chunk(self.number, offset, data)
        return Chunk(self.number, 0, data, self.head, tuple(map(len, self.frames)))

    def _slice(self, begin: int, end: int) -> bytes:
        pieces = []
        number = bisect_right(self.ends, begin)  # the frame that contains the byte at ``begin``
        at = self.ends[number - 1] if number else 0
        while at < end:
            pieces.append(self.frames[number][max(0, begin - at) : end - at])
            at = self.ends[number]
            number += 1
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)


class TransferQueue:
    """The large messages to one peer that the peer has not acknowledged yet, in order."""

    __slots__ = (
        "delivered",
        "is_paused",
        "size_bytes",
        "offered",
        "probe",
        "queue",
        "refused",
        "seen",
        "speed",
        "whole",
    )

    def __init__(self) -> None:
        self.queue: deque[OutgoingTransfer] = deque()
        self.size_bytes = 0
        self.offered = self.delivered = self.refused = 0
        """Counts of best-effort messages: all that were accepted, those that have arrived, and those that the peer has
        refused."""
        self.seen = (0, 0)
        """State of the first message at the last check: its number, and how many of its bytes were acknowledged. If
        both are unchanged at the next check, sending has stalled."""
        self.probe = 0
        """Transfer number of the probes that were sent since the last acknowledgement; 0 if there are none."""
        self.whole = 0
        """Number of messages at the front of the queue that were sent whole and are not acknowledged yet. Pieces are
        sent only while this is 0."""
        self.speed = LinkSpeed()
        self.is_paused = False
        """Whether the peer has asked this node to wait with further messages."""

    @property
    def unconfirmed(self) -> int:
        """Number of bytes that were sent and are not acknowledged yet. The queue must not be empty."""
        if self.whole == len(self.queue):
            return self.size_bytes
        if self.whole:
            return sum(transfer.total for transfer in islice(self.queue, self.whole))
        return max(0, self.queue[0].sent - self.queue[0].acked)

    def find(self, number: int) -> int | None:
        """The position of a message in the queue."""
        for place, transfer in enumerate(self.queue):
            if transfer.number >= number:
                return place if transfer.number == number else None
        return None

    def fates(self) -> Fates:
        """Count what became of the best-effort messages that were sent to this peer in pieces."""
        left = self.offered - self.delivered - self.refused
        return Fates(offered=self.offered, delivered=self.delivered, refused=self.refused, in_flight=left)


class IncomingTransfer:
    """A message that arrives in pieces."""

    __slots__ = ("buffer", "gap_reported_at", "received_bytes", "head", "left", "number", "plan", "ready", "total")

    def __init__(self, chunk: Chunk) -> None:
        self.number = chunk.transfer
        self.head = chunk.head
        self.plan = deque(chunk.plan)
        self.total = sum(chunk.plan)
        self.received_bytes = 0
        self.gap_reported_at = -1
        self.ready: list[bytes] = []
        """The frames that have arrived completely."""
        self.buffer = BytesIO()
        """The part of the current frame that has arrived. BytesIO can return it without a copy; copying gigabytes would
        block the node."""
        self.left = self.plan.popleft()
        """Number of bytes of the current frame that are still missing."""
        self._finish_frames()

    def _finish_frames(self) -> None:
        while not self.left:
            self.ready.append(self.buffer.getvalue())
            self.buffer = BytesIO()
            if not self.plan:
                return
            self.left = self.plan.popleft()

    def take(self, data: bytes) -> bool:
        """Add the next piece. Returns False if the message would become larger than announced."""
        if self.received_bytes + len(data) > self.total:
            return False
        self.received_bytes += len(data)
        view, at = memoryview(data), 0
        while at < len(data):
            taken = min(self.left, len(data) - at)
            self.buffer.write(view[at : at + taken])
            at += taken
            self.left -= taken
            self._finish_frames()
        return True

    @property
    def complete(self) -> bool:
        return self.received_bytes == self.total
