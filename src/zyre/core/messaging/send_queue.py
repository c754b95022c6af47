"""Numbers all messages to peers, and queues them while a connection is full. The queue itself is ``peers/outqueue``.

libzyre disconnects a sender after a gap in the sequence numbers. So if the transport refuses a message, its number is
used again. Messages of the protocol (JOIN, LEAVE, ...) then wait in the peer's backlog, messages of the application in
its OutQueue. When the connection has room, the backlog is sent first.

If the OutQueue is full, too, further messages are refused (BLOCKED), and the caller decides whether to wait. If the
queue stays full for longer than ``Timing.send_patience`` seconds, load shedding begins: messages to the peer are
dropped and counted until its connection accepts messages again.

On a link to another computer, messages also wait in the OutQueue while the congestion window is full
(``peers/congestion``). If they have waited for a second, urgent messages may overtake them: requests, replies and the
messages of services (``slow_peers``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final, NamedTuple

from zyre.config import IN_ORDER, Limits
from zyre.core.effects import AskRoom, CloseLink, Effect, OpenLink, Send, TimeLink, Warn
from zyre.core.messaging.outcome import Outcome
from zyre.core.peers.congestion import CongestionWindow
from zyre.core.peers.counters import Counters
from zyre.core.peers.lag import Lag, is_urgent
from zyre.core.peers.outqueue import (
    MAX_SMALL_BYTES,
    OutQueue,
    Series,
    Waiting,
    byte_window_of,
    limited_bytes_of,
    series_of,
    share_of_link,
    weight_of,
    window_of,
)
from zyre.core.peers.peer import PeerRecord
from zyre.events import ExitReason
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.large_content import LARGE_FROM
from zyre.roster import Peer
from zyre.wire import bundle, chunk, delivery_reports, durable, lossless, relay, roster, state_sync, zre
from zyre.wire.direct import Step, decode_link, is_link
from zyre.wire.elections import leases

__all__ = ["Delivery", "LossCounter", "MessagesLost", "PeerLate", "UsesChanged"]

_DATA: Final = (zre.WHISPER, zre.SHOUT, bundle.BUNDLE, lossless.NUMBERED)
_NUMBERED: Final = zre.pack_beginning(lossless.NUMBERED)
#: Protocol messages that are dropped while the connection is full. A late heartbeat or acknowledgement is useless, and
#: a timer causes each of these messages to be sent again.
_PERISHABLE: Final = (
    zre.PING,
    zre.PING_OK,
    delivery_reports.TALLY,
    delivery_reports.TALLIED,
    state_sync.CHECK,
    state_sync.CONFIRM,
    state_sync.ASK,
    lossless.PROBE,
    lossless.ACK,
    lossless.HOLD,
    durable.OFFER,
    durable.HAVE,
    chunk.CHUNKED,
    leases.CLAIM,
    leases.VOTE,
    leases.HELD,
)
#: The peer's flow control depends on these messages. So although they are perishable, the latest one of each kind waits
#: in the backlog. Heavy traffic in both directions can keep a connection full, and then none would ever get through.
_FLOW_CONTROL: Final = (delivery_reports.TALLIED, lossless.ACK, lossless.HOLD, chunk.CHUNKED)
#: Protocol messages that are never dropped. A peer that misses a JOIN or LEAVE would have wrong groups for this node
#: permanently, and a libzyre peer would abort at the next one. These messages cannot fill the memory: only the local
#: application causes them, and a peer is removed if its connection stays full.
_NEVER_DROPPED: Final = (zre.HELLO, zre.JOIN, zre.LEAVE, state_sync.FOLLOW)
#: Messages of a large cluster that are dropped instead of queued if the connection is full, because they may be large.
#: That is safe: the receiver notices what is missing, and requests it.
_REPAIRED: Final = (roster.STATUS, relay.RELAYED)
_ONE_EMPTY_FRAME: Final = (b"",)
#: Copied into this module, because an enum lookup would add measurable time to every message.
_SENT: Final = Outcome.SENT
#: Messages are moved from the queue to the connection in rounds of at most 64 messages and 1/8 of the connection's byte
#: limit. Larger rounds would waste work, because whatever the connection refuses has to be put back.
_MAX_ROUND_MESSAGES: Final = 64
_ROUND_BYTES_DIVISOR: Final = 8
#: Creates a named tuple in half the time that a call of its class takes. Used because every message needs one.
_new: Final = tuple.__new__


def _sends_directly(record: PeerRecord) -> bool:
    """Whether messages to a peer use a direct connection, which has its own limit for unconfirmed bytes."""
    return record.direct is not None and record.direct.sends


def _is_congestion_controlled(message_id: int, fields: bytes, content: Sequence[bytes]) -> bool:
    """Whether a message counts against the congestion window.

    Two kinds do not, because they have flow control of their own: urgent messages (requests, replies and messages of
    services), and messages for readers that want only the newest one (see ``core.newest``).
    """
    return message_id in (bundle.BUNDLE, lossless.NUMBERED) or not (
        is_urgent(content) or (message_id == zre.WHISPER and fields)
    )


def _is_window_full(record: PeerRecord) -> bool:
    return (
        record.congestion_window is not None
        and record.congestion_window.available <= 0
        and record.counters.unsettled > 0
    )


def _asks_too_early(record: PeerRecord, message_id: int, fields: bytes) -> bool:
    """Whether a report request in the backlog counts messages that have been put back into the queue since. If it were
    sent now, it would arrive before those messages, and the report would show them as lost."""
    if message_id != delivery_reports.TALLY:
        return False
    _, sent, _ = delivery_reports.decode_tally(zre.pack_header(message_id, 0) + fields)
    return sent > record.counters.offered


class MessagesLost(NamedTuple):
    """An event for services: messages from or to a connected peer may be lost. Applications get the event Gap."""

    peer: PeerId


@dataclass(frozen=True, slots=True)  # not a NamedTuple, which would compare equal to ``MessagesLost``
class PeerLate:
    """An event for services: a peer has not replied to a PING or a report request in time, so it is being asked
    again."""

    peer: PeerId


@dataclass(frozen=True, slots=True)
class UsesChanged:
    """An event for services: a member of a large cluster has published which shared data it has open (the header
    ``roster.USES_HEADER``). The list may differ from its previous one."""

    peer: PeerId


class LossCounter:
    """Callbacks for every situation in which best-effort messages can be lost. These defaults do nothing; ``gaps.Gaps``
    implements them."""

    __slots__ = ()

    def on_closing(self, record: PeerRecord, queued: int) -> None:
        """Called before the connection to a peer is closed, with the number of queued messages that are dropped."""

    def skip(self, record: PeerRecord, messages: int) -> None:
        """Count lost messages that never were in the peer's queue."""

    def skip_listed(self, peer: PeerId, messages: int) -> None:
        """Count messages that could not be sent to a member of a large cluster, because no connection to it could be
        opened."""

    def doubt(self, record: PeerRecord) -> None:
        """Note that a peer may have lost messages, so that it needs the total number of messages that were sent to
        it."""

    def send_total(self, record: PeerRecord) -> None:
        """Send a peer the total number of messages to it, if it needs that total and its connection is not full."""

    def on_interruption(self, record: PeerRecord, reported: int = 0) -> None:
        """Called when messages from a peer may have been lost, because its connection has ended or its sequence numbers
        have jumped. ``reported`` is the number of lost messages for which the program has already got a Gap event."""

    def is_retransmitting(self, peer: PeerId) -> bool:
        """Whether a peer has sent numbered messages, which it sends again if they are lost."""
        return False

    def on_forbidden(self, record: PeerRecord, messages: int) -> None:
        """Count messages that have arrived but were dropped, because the peer has no permission to send them. They must
        not be reported as lost."""

    def on_exit(self, peer: Peer, incarnation: int, reason: ExitReason, quiet_at: float = -inf) -> None:
        """Called before a peer is removed. For a connected peer, ``quiet_at`` is the deadline for its next heartbeat,
        after which it counts as not responding."""


class Delivery:
    """Numbers and queues the messages to all peers, and collects them for the I/O layer. Also numbers the
    connections."""

    __slots__ = (
        "_backlog_limit",
        "_counters",
        "_hello_frames",
        "_max_round_bytes",
        "_hello",
        "_is_in_order",
        "_limits",
        "_links",
        "_window_bytes",
        "_series",
        "_window",
        "asides",
        "break_direct",
        "effects",
        "end_direct",
        "large",
        "losses",
        "not_data",
        "on_refused",
        "pings",
        "progress_in_pieces",
        "send_chunked",
        "settled",
        "small",
        "want_direct",
    )

    def __init__(self, limits: Limits, counters: Counters, asides: list[object], *, is_in_order: bool = False) -> None:
        self._is_in_order = is_in_order
        """Whether this node has the notice ``config.IN_ORDER``."""
        self.asides = asides
        self._limits = limits
        self._backlog_limit = limits.backlog
        self._window = window_of(limits)
        self._window_bytes = byte_window_of(limits)
        self._series = share_of_link(limits)[0]
        self._max_round_bytes = max(1, share_of_link(limits)[1] // _ROUND_BYTES_DIVISOR)
        self.large = limits.chunk_window
        """Size in bytes above which a message is sent in pieces, if the peer supports that."""
        self.small = min(MAX_SMALL_BYTES, self.large)
        """Size in bytes up to which a message is small: it is never fragmented, and does not count against byte
        limits."""
        self.send_chunked: Callable[..., Outcome]
        """Sends a message in pieces. Set by ChunkedTransfers."""
        self.progress_in_pieces: Callable[[PeerId], tuple[int, int] | None]
        """See ``ChunkedTransfers.progress_in_pieces``, which sets it."""
        self.want_direct: Callable[[PeerRecord], None] = self._do_without_direct
        """Called when application data is sent to a peer, if there is no direct connection (a socket that replaces
        ZeroMQ) to it; set by DirectLinks."""
        self.end_direct: Callable[[PeerRecord, bool], None] = self._do_without_direct
        """Called before a connection (link) is closed; set by DirectLinks."""
        self.break_direct: Callable[[PeerRecord], None] = self._do_without_direct
        """Closes a peer's direct connection, so that its unacknowledged messages are queued again; set by
        DirectLinks."""
        self.losses = LossCounter()
        self._counters = counters
        self._links = 0
        self.not_data = 0
        """Number of sent messages that belong to the protocol, not to the application."""
        self.effects: list[Effect] = []
        """Requests for the I/O layer, for example to send a message. Always the same list, so other objects may keep a
        reference."""
        self._hello = b""
        self._hello_frames: tuple[bytes, ...] = ()
        """The last HELLO with its header. It is cached, because most peers get an identical one."""
        self.on_refused: dict[int, Callable[[PeerRecord, Sequence[bytes]], None]] = {}
        """Callbacks by message id, which get back the messages that a full connection has refused. Only components with
        a retransmission buffer of their own register one."""
        self.pings: dict[PeerId, int] = {}
        """Number of unanswered PINGs for each peer. Only peers that ``newest.pings`` has added to this dict are
        counted."""
        self.settled: list[tuple[int, Fate | None]] = []
        """Outcomes that the driver has not reported yet, as pairs of a message's ticket and its outcome. The ticket 0
        belongs to no message: it only wakes the callers that wait for space in a queue."""

    def _do_without_direct(self, record: PeerRecord, flush: bool = False) -> None:
        """Do nothing, in a node without direct connections."""

    def report_loss(self, record: PeerRecord) -> None:
        """Handle a sign that messages from or to a peer may be lost."""
        self.notify_services(record.peer)
        self.on_missed_by(record)

    def on_missed_by(self, record: PeerRecord) -> None:
        """Handle a sign that a peer may have missed messages of this node. The peer will be sent this node's message
        counts again, from which it can work out how many are missing."""
        self.losses.doubt(record)
        if record.overlay is not None:
            record.overlay.heads_sent = 0

    def notify_services(self, peer: PeerId) -> None:
        """Tell the services of this node that messages from or to a peer may be lost."""
        if (loss := MessagesLost(peer)) not in self.asides:
            self.asides.append(loss)

    def warn(self, record: PeerRecord, subject: str, text: str) -> None:
        """Log a warning, once for each peer and subject."""
        if subject not in record.warned:
            record.warned += (subject,)
            self.effects.append(Warn(text))

    def new_link(self) -> int:
        """The number for a new connection."""
        self._links += 1
        return self._links

    def send_hello(self, record: PeerRecord, hello: bytes) -> None:
        """Connect to a peer and send HELLO, then the queued messages. ``hello`` has the encoded fields of the HELLO."""
        endpoint = record.endpoint
        self.effects.append(_new(OpenLink, (record.link, endpoint.contact if endpoint.key else endpoint.text)))
        if hello is not self._hello:
            self._hello, self._hello_frames = hello, (zre.pack_header(zre.HELLO, 1) + hello,)
        record.sent = 1
        self._counters.sent += 1
        self.not_data += 1
        self.effects.append(_new(Send, (record.link, self._hello_frames)))
        if record.queue is not None or record.owes_total:
            self.send_queued(record)

    def close(self, record: PeerRecord, *, flush: bool = False, queued: int = 0) -> None:
        """Close the connection to a peer. The outcome of messages that the peer has not confirmed is then unknown.
        ``queued`` is the number of messages that were dropped from its queue."""
        self.losses.on_closing(record, queued)
        self._counters.ledger.retire(record)
        if record.congestion_window is not None:
            record.congestion_window = None
        if record.congested:
            self.wake_waiting()
        if record.direct is not None:
            self.end_direct(record, flush)
        self.effects.append(CloseLink(record.link, flush))

    def offer(self, record: PeerRecord, message_id: int, fields: bytes, content: tuple[bytes, ...]) -> Outcome:
        """Send a message of the application, or queue it while the connection is full.

        A message without frames is sent with one empty frame, unless the peer supports empty messages: libzyre cannot
        parse a WHISPER or SHOUT without content.
        """
        if record.blocked or record.congested or record.queue:
            return self._offer_later(record, message_id, fields, content)
        if content and (len(content[0]) > self.small or len(content) > 1):
            size_bytes = sum(map(len, content))
            if size_bytes > self.large and self.goes_in_chunks(record, content):
                return self._offer_in_chunks(record, message_id, fields, content)
            if size_bytes > MAX_SMALL_BYTES:
                is_held = (
                    (congestion := record.congestion_window) is not None
                    and congestion.sent >= congestion.next_check_bytes
                    and _is_window_full(record)
                )
                if (is_held and _is_congestion_controlled(message_id, fields, content)) or self._fills_window(record):
                    return self._offer_later(record, message_id, fields, content)
                self._count_bytes(record, size_bytes)
                self._send_data(record, message_id, fields, content)
                if record.congestion_window is not None and _is_congestion_controlled(message_id, fields, content):
                    self._count_in_window(record, record.congestion_window, size_bytes)
                return _SENT
        return self._send_data(record, message_id, fields, content)

    def _send_data(self, record: PeerRecord, message_id: int, fields: bytes, content: tuple[bytes, ...]) -> Outcome:
        counters = record.counters_if_any or record.counters
        if not counters.offered and not counters.opened and record.extensions:
            self._request_report(record)
        counters.offered += 1
        if not content and not record.extensions:
            content = _ONE_EMPTY_FRAME
        self._counters.sent += 1
        first = zre.BEGINNINGS[message_id] + zre.pack_sequence(record.next_sequence()) + fields
        self.effects.append(_new(Send, (record.link, (first, *content))))
        return _SENT

    def offer_to_all(
        self, records: Iterable[PeerRecord], message_id: int, fields: bytes, content: tuple[bytes, ...]
    ) -> tuple[int, list[PeerId]]:
        """Send one message to many peers. Returns the number of peers that get it, and the peers with full queues.

        For most peers only the sequence number is encoded, which makes sending almost twice as fast (0.37 instead of
        0.66 us per peer).
        """
        beginning, pack_sequence, add = zre.pack_beginning(message_id), zre.pack_sequence, self.effects.append
        is_small = bool(content) and sum(map(len, content)) <= self.small
        sent, numbered, blocked = 0, 0, []
        for record in records:
            counters = record.counters_if_any
            full = record.blocked or record.congested or record.queue
            if is_small and counters is not None and counters.offered and not full:
                counters.offered += 1
                numbered += 1
                first = beginning + pack_sequence(record.next_sequence()) + fields
                add(_new(Send, (record.link, (first, *content))))
                continue
            outcome = self.offer(record, message_id, fields, content)
            sent += outcome is Outcome.SENT
            if outcome is Outcome.BLOCKED:
                blocked.append(record.peer)
        self._counters.sent += numbered
        return sent + numbered, blocked

    def takes_series(self, record: PeerRecord, messages: int) -> bool:
        """Whether ``offer_series`` can send this number of small messages to a peer. The first message to a peer must
        be sent alone, because it also starts the delivery reports."""
        if record.counters_if_any is None or not record.counters_if_any.offered or record.extensions:
            return False
        return messages <= self._series

    def offer_series(
        self, record: PeerRecord, message_id: int, fields: bytes, contents: Sequence[Sequence[bytes]]
    ) -> Outcome:
        """Send several messages to a peer for which ``takes_series`` has returned True. Either all messages are
        accepted, or none."""
        if not record.blocked and not record.congested and not record.queue:
            self._send_series(record, message_id, fields, contents)
            return Outcome.SENT
        handfuls = [contents[at : at + _MAX_ROUND_MESSAGES] for at in range(0, len(contents), _MAX_ROUND_MESSAGES)]
        return self._enqueue(record, *(series_of(message_id, fields, handful) for handful in handfuls))

    def _send_series(
        self, record: PeerRecord, message_id: int, fields: bytes, contents: Sequence[Sequence[bytes]]
    ) -> None:
        beginning, pack_sequence, add = zre.pack_beginning(message_id), zre.pack_sequence, self.effects.append
        link, next_sequence = record.link, record.next_sequence
        for content in contents:
            add(_new(Send, (link, (beginning + pack_sequence(next_sequence()) + fields, *content))))
        record.counters.offered += len(contents)
        self._counters.sent += len(contents)

    def _offer_later(self, record: PeerRecord, message_id: int, fields: bytes, content: tuple[bytes, ...]) -> Outcome:
        if content and self.goes_in_chunks(record, content):
            return self._offer_in_chunks(record, message_id, fields, content)
        return self._enqueue(record, self._entry_for(record, message_id, fields, content))

    def _entry_for(
        self, record: PeerRecord, message_id: int, fields: bytes, content: Sequence[bytes], messages: int = 1
    ) -> Waiting:
        # In a large cluster, even an urgent shout must not overtake other messages. If the shout is lost, the receiver
        # recovers it by its position among the sender's messages, so that position must not change.
        may_pass = message_id == zre.WHISPER or (message_id == zre.SHOUT and record.overlay is None)
        passes = may_pass and is_urgent(content)
        return _new(Waiting, (message_id, fields, content, messages, weight_of(fields, content), passes))

    def _offer_in_chunks(self, record: PeerRecord, message_id: int, fields: bytes, content: Sequence[bytes]) -> Outcome:
        if not _is_congestion_controlled(message_id, fields, content):
            self.keep_order(record)
            return self.send_chunked(record, message_id, fields, content, is_reliable=False)
        self.keep_order(record, even_late=True)
        outcome = self.send_chunked(record, message_id, fields, content, is_reliable=False)
        self._note_lag(record, message_id, fields, self.large, is_refused=outcome is not _SENT)
        return outcome

    def _note_lag(
        self, record: PeerRecord, message_id: int, fields: bytes, size_bytes: int, *, is_refused: bool
    ) -> None:
        """Record that a message to a peer has to wait, so that ``slow_peers`` starts to watch the peer. ``size_bytes``
        is the size of the message, or 0 if its delay is worth no warning."""
        lag = record.lag = record.lag or Lag()
        if not lag.is_watched:
            self.effects.append(TimeLink(record.link))
        if size_bytes > lag.largest:
            lag.largest, lag.shout = size_bytes, fields if message_id == zre.SHOUT else b""
        if size_bytes and is_refused:
            lag.has_refused = True

    def _enqueue(self, record: PeerRecord, *entries: Waiting | Series) -> Outcome:
        """Add messages to a peer's queue. Either all of them are accepted, or none."""
        queue = record.queue = OutQueue() if record.queue is None else record.queue
        messages, size_bytes = sum(each.messages for each in entries), sum(each.size_bytes for each in entries)
        if (
            record.congestion_window is not None
            and record.congestion_window.is_fast
            and not queue.has_capacity(messages, size_bytes, self._limits)
        ):
            # The queue is full although the link is fast. Probably the receiving program is just busy, which delays its
            # delivery reports, and its event queue still has room for the whole burst. So ignore the congestion window
            # and send the queued messages.
            self.keep_order(record, even_late=True)
        first = entries[0]
        passes = type(first) is Waiting and first.is_urgent
        fits = not record.congested and self._has_capacity(record, queue, messages, size_bytes)
        fits = fits or (passes and not record.blocked and queue.admits_urgent(size_bytes, self._limits))
        is_numbered = first.message_id == lossless.NUMBERED
        late_bytes = 0 if passes or is_numbered else size_bytes
        self._note_lag(record, first.message_id, first.fields, late_bytes, is_refused=not fits)
        if fits:
            for each in entries:
                queue.add(each)
            if passes:
                self.pass_urgent(record)
            return Outcome.SENT
        return self._refuse(record, messages, is_large=size_bytes >= LARGE_FROM * messages, may_drop=not is_numbered)

    def _has_capacity(self, record: PeerRecord, queue: OutQueue, messages: int, size_bytes: int) -> bool:
        """Whether a peer's queue can take this many more messages and bytes.

        Congestion control should not reduce how much a program can send without blocking. So while the congestion
        window holds messages back, the queue may exceed its limits by as much as the connection would otherwise have
        accepted.
        """
        if record.congestion_window is not None and not record.blocked and _is_window_full(record):
            share = self._window_bytes * (2 if _sends_directly(record) else 1)
            messages -= max(0, self._series - record.counters.unsettled)
            size_bytes -= max(0, share - record.counters.unsettled_bytes)
        return queue.has_capacity(messages, size_bytes, self._limits)

    def _refuse(self, record: PeerRecord, messages: int, *, is_large: bool = False, may_drop: bool = True) -> Outcome:
        """Refuse messages because the peer's queue is full. Callers that wait are woken when the queue has space
        again."""
        record.queue = OutQueue() if record.queue is None else record.queue
        record.queue.sender_waits, record.queue.large_waits = True, is_large
        return self.drop(record, messages) if record.is_dropping and may_drop else Outcome.BLOCKED

    def send_queued(self, record: PeerRecord, max_messages: int = _MAX_ROUND_MESSAGES, size_bytes: int = 0) -> None:
        """Send messages from the front of a peer's queue: at most ``max_messages`` messages and ``size_bytes`` bytes.
        If ``size_bytes`` is 0, the default limit and the congestion window apply."""
        if record.owes_total:
            self.losses.send_total(record)
        self.pass_urgent(record)
        is_held = record.on_hold or record.awaits_count
        if record.queue is None or is_held or (record.queue and self._fills_window(record)):
            return
        if not size_bytes and record.congestion_window is not None:
            if record.queue and _is_window_full(record):
                self._wake_senders(record)
                return
            size_bytes = max(1, int(min(self._max_round_bytes, record.congestion_window.available)))
        for waiting in record.queue.take(max_messages, size_bytes or self._max_round_bytes):
            self._send_entry(record, waiting)
        self._wake_senders(record)
        if record.queue:
            self.effects.append(AskRoom(record.link))

    def _send_entry(self, record: PeerRecord, waiting: Waiting | Series) -> None:
        message_id, fields = waiting.message_id, waiting.fields
        if isinstance(waiting, Series):
            self._send_series(record, message_id, fields, waiting.contents)
        elif message_id == bundle.BUNDLE:
            self._send_bundle(record, waiting.messages, fields, waiting.content[0])
        elif message_id == lossless.NUMBERED:
            self._send_numbered(record, waiting.messages, fields, waiting.content, limited_bytes_of(waiting.content))
        else:
            self._count_bytes(record, limited_bytes_of(waiting.content))
            self._send_data(record, message_id, fields, tuple(waiting.content))
            if record.congestion_window is not None and _is_congestion_controlled(message_id, fields, waiting.content):
                self._count_in_window(record, record.congestion_window, sum(map(len, waiting.content)))

    def pass_urgent(self, record: PeerRecord) -> None:
        """If messages have waited in a peer's queue for too long, send the urgent ones among them ahead of the
        others."""
        if record.lag is None or not record.lag.is_late or record.queue is None:
            return
        if not (record.blocked or record.on_hold or record.awaits_count):
            for waiting in record.queue.take_urgent(self._limits):
                self._send_entry(record, waiting)

    def keep_order(self, record: PeerRecord, *, even_late: bool = False) -> None:
        """Send the queued messages that are waiting only for the congestion window. Call this before sending a message
        that bypasses the queue, which would otherwise overtake them.

        If the queued messages have already waited too long, the link is slow. They then stay in the queue and are
        overtaken, unless ``even_late`` is set.
        """
        if record.congestion_window is None or not record.queue or record.blocked:
            return
        available = min(record.queue.size_bytes, self._byte_window(record) - record.counters.unsettled_bytes)
        if available > 0 and (even_late or record.lag is None or not record.lag.is_late):
            self.send_queued(record, record.queue.messages, int(available))

    def _count_in_window(self, record: PeerRecord, window: CongestionWindow, size_bytes: int) -> None:
        window.sent += size_bytes
        if window.sent >= window.next_check_bytes and window.needs_sample:
            self.request_rtt_sample(record, window)

    def request_rtt_sample(self, record: PeerRecord, window: CongestionWindow) -> None:
        """Request a delivery report, and use it as an RTT sample for the congestion window."""
        window.begin_sample(record.counters.offered)
        self._request_report(record)
        self.effects.append(TimeLink(record.link))

    def _wake_senders(self, record: PeerRecord) -> None:
        """Wake the callers that wait for space in a peer's queue, if there is enough space now.

        Usually the queue must be half empty. For large messages on a direct connection it must be empty, because the
        callers can then write to the connection themselves, with one system call for each message. Woken earlier, they
        would only refill the queue, which the engine's thread sends in small pieces. If the queue cannot drain until a
        delivery report arrives, the callers are woken at once, and may use whatever space there is.
        """
        queue = record.queue
        if queue is None or not queue.sender_waits:
            return
        if queue.large_waits and _sends_directly(record):
            is_ready = not queue or record.counters.unsettled_bytes >= self._byte_window(record)
        else:
            is_ready = queue.is_half_empty(self._limits)
        if is_ready or _is_window_full(record):
            queue.sender_waits = False
            self.wake_waiting()

    def offer_bundle(self, record: PeerRecord, messages: int, fields: bytes, body: bytes) -> Outcome:
        """Send several messages as one frame (a bundle). Refuses them if too many messages are unconfirmed. This limit
        is needed because the high-water mark of libzmq counts a bundle as a single message."""
        if self._has_too_many_in_flight(record):
            self._note_lag(record, bundle.BUNDLE, fields, len(body), is_refused=True)
            return self._refuse(record, messages)
        if record.blocked or record.queue or self._fills_window(record) or _is_window_full(record):
            return self._enqueue(record, Waiting(bundle.BUNDLE, fields, (body,), messages, weight_of(fields, (body,))))
        self._send_bundle(record, messages, fields, body)
        return Outcome.SENT

    def _has_too_many_in_flight(self, record: PeerRecord) -> bool:
        in_flight = record.counters.unsettled + (record.queue.messages if record.queue else 0)
        if in_flight >= self._window and not record.blocked and not record.congested:
            record.congested = True
            self._request_report(record)
        return record.congested or in_flight >= self._window

    def offer_numbered(self, record: PeerRecord, messages: int, fields: bytes, content: Sequence[bytes]) -> bool:
        """Send or queue a NUMBERED, which stands for ``messages`` messages. Returns False if the queue is full."""
        if messages > 1 and self._has_too_many_in_flight(record):
            self._refuse(record, messages, may_drop=False)
            return False
        size_bytes = limited_bytes_of(content)
        if (
            record.blocked
            or record.congested
            or record.queue
            or (size_bytes and (self._fills_window(record) or _is_window_full(record)))
        ):
            waiting = Waiting(lossless.NUMBERED, fields, content, messages, weight_of(fields, content))
            return self._enqueue(record, waiting) is _SENT
        self._send_numbered(record, messages, fields, content, size_bytes)
        return True

    def _send_numbered(
        self, record: PeerRecord, messages: int, fields: bytes, content: Sequence[bytes], size_bytes: int
    ) -> None:
        counters = record.counters_if_any or record.counters
        if size_bytes:
            self._count_bytes(record, size_bytes)
        if not counters.offered and not counters.opened:
            self._request_report(record)
        counters.offered += messages
        counters.numbered += messages
        self._counters.sent += 1
        first = _NUMBERED + zre.pack_sequence(record.next_sequence()) + fields
        self.effects.append(_new(Send, (record.link, (first, *content))))
        if size_bytes and record.congestion_window is not None:
            self._count_in_window(record, record.congestion_window, size_bytes)
        if counters.offered >= counters.offered_at_request + self._window // 4:
            self._request_report(record)

    def _send_bundle(self, record: PeerRecord, messages: int, fields: bytes, body: bytes) -> None:
        """Send several messages as one frame. Each time that a quarter of the window (the permitted number of
        unconfirmed messages) has been sent, also request a delivery report."""
        self._count_bytes(record, len(body))
        counters = record.counters
        if (
            not (counters.offered or counters.opened)
            or counters.offered >= counters.offered_at_request + self._window // 4
        ):
            self._request_report(record)
        counters.offered += messages
        self._counters.sent += 1
        header = zre.pack_header(bundle.BUNDLE, record.next_sequence())
        self.effects.append(Send(record.link, (header + fields, body)))
        if record.congestion_window is not None:
            self._count_in_window(record, record.congestion_window, len(body))

    def _byte_window(self, record: PeerRecord) -> float:
        """How many bytes may be sent to a peer before a delivery report must confirm them.

        A direct connection needs no such limit, because its socket slows the sender down. That does not work with
        shared memory: even a receiver that reads only to get heartbeats takes all frames in flight with a single read.
        """
        if record.direct is None or not record.direct.sends:
            return self._window_bytes
        # A receiver starts to withhold its delivery reports when its event queue is half full. With shared memory, make
        # the window large enough for a burst that fills the other half of that queue.
        return max(self._limits.link_bytes, self._limits.mailbox_bytes // 2) if record.direct.shares else inf

    def _fills_window(self, record: PeerRecord) -> bool:
        """Whether a connection has reached its limit of unconfirmed bytes, so that no more may be sent. If so, also
        request a delivery report for any bytes that no request covers yet."""
        counters = record.counters_if_any
        if counters is None or counters.unsettled_bytes < self._byte_window(record):
            return False
        if counters.bytes_since_request:
            self._request_report(record)
        return True

    def _count_bytes(self, record: PeerRecord, size_bytes: int) -> None:
        """Count bytes that are sent to a peer, and request a delivery report after each half of the byte window. More
        frequent requests would cost time, because each report wakes up this node."""
        if size_bytes and record.extensions:
            counters = record.counters
            # With shared memory, request a report after each quarter of the window. The receiver stops reporting when
            # its event queue is half full, and a burst can then go on for only one window beyond the last report.
            # Frequent reports keep that allowance from being partly used up already.
            requests_per_window = 4 if record.direct is not None and record.direct.shares else 2
            if counters.offered and counters.bytes_since_request >= self._byte_window(record) / requests_per_window:
                self._request_report(record)
            counters.sent_bytes += size_bytes

    def _request_report(self, record: PeerRecord) -> None:
        if not record.counters.opened and record.congestion_window is None and record.is_remote:
            record.congestion_window = CongestionWindow()
        if record.direct is None or record.direct.is_new:
            self.want_direct(record)
        record.counters.on_request_sent()
        self.send(record, delivery_reports.TALLY, record.counters.request(record.link))

    def drop(self, record: PeerRecord, messages: int) -> Outcome:
        """Drop and count messages for a slow peer (load shedding). The peer later gets a Gap event for them."""
        self._counters.dropped["peer_slow"] += messages
        self._counters.ledger.refuse(messages)
        self.losses.skip(record, messages)
        return Outcome.SHED

    def _stop_dropping(self, record: PeerRecord) -> None:
        """Stop dropping messages to a peer, because its connection accepts messages again."""
        if record.is_dropping:
            record.is_dropping = False
            self.report_loss(record)

    def on_report(self, record: PeerRecord, now: float) -> None:
        """Handle a delivery report: update the congestion window, and resume sending if at most half of the permitted
        messages or bytes are still unconfirmed."""
        counters = record.counters
        if (congestion := record.congestion_window) is not None:
            if congestion.samples:
                self.wake_waiting()  # a node that is stopping waits for these reports
            congestion.on_report(counters.tallied, now, is_complete=not counters.unsettled)
            self._count_in_window(record, congestion, 0)  # the window may have shrunk
        if record.congested and counters.unsettled <= self._window // 2:
            record.congested = False
            if not record.blocked:
                self._stop_dropping(record)
            self.wake_waiting()
        if record.queue and not record.blocked and counters.unsettled_bytes <= self._byte_window(record) / 2:
            self._stop_dropping(record)
            self.send_queued(record)
        else:
            self._wake_senders(record)

    def wake_waiting(self) -> None:
        """Wake the callers that wait for space in a queue, so that they try to send again."""
        self.settled.append((0, Fate.UNKNOWN))

    def send(self, record: PeerRecord, message_id: int, fields: bytes = b"") -> None:
        """Send a message of the protocol. If the connection is full, the message waits in the backlog, or is dropped if
        it is in ``_PERISHABLE``. If the backlog is full, too, only messages in ``_NEVER_DROPPED`` are still added to
        it."""
        if record.blocked:
            self._hold(record, message_id, fields)
            return
        if self.pings and message_id == zre.PING and record.peer in self.pings:
            self.pings[record.peer] += 1
        self._counters.sent += 1
        self.not_data += 1
        header = zre.pack_header(message_id, record.next_sequence())
        self.effects.append(_new(Send, (record.link, (header + fields,))))

    def may_chunk(self, record: PeerRecord, contents: Sequence[bytes]) -> bool:
        """Whether a message may be sent to a peer in pieces, between which other messages can pass."""
        if not record.extensions or self._is_in_order or IN_ORDER in record.extensions:
            return False
        return len(contents) <= chunk.MAX_TRANSFER_FRAMES

    def goes_in_chunks(self, record: PeerRecord, contents: Sequence[bytes]) -> bool:
        return self.may_chunk(record, contents) and sum(map(len, contents)) > self.large

    def transmit(self, record: PeerRecord, message_id: int, fields: bytes, contents: Sequence[bytes]) -> None:
        """Send a message that the calling component stores until it has arrived. If the connection is full, the
        component gets the message back through ``on_refused``."""
        if record.direct is None or record.direct.is_new:
            self.want_direct(record)
        if record.overlay is not None:
            record.transmitted += 1
        if record.congestion_window is not None:
            self.keep_order(record)
        if self.goes_in_chunks(record, contents):
            self.send_chunked(record, message_id, fields, contents, is_reliable=True)
        else:
            self.transmit_whole(record, message_id, fields, contents)

    def transmit_whole(self, record: PeerRecord, message_id: int, fields: bytes, contents: Sequence[bytes]) -> None:
        """Like ``transmit``, send a message that the calling component keeps until it has arrived. But never split the
        message into pieces, however large it is."""
        self._counters.sent += 1
        self.not_data += 1
        header = zre.pack_header(message_id, record.next_sequence())
        self.effects.append(_new(Send, (record.link, (header + fields, *contents))))

    def hold(self, record: PeerRecord) -> None:
        """Queue all messages to a peer from now on, until ``release`` is called."""
        record.on_hold = record.blocked = True

    def release(self, record: PeerRecord, backlog: Sequence[tuple[int, bytes]] = ()) -> None:
        """Continue to send after ``hold``. ``backlog`` has the protocol messages that were waiting for the previous
        connection. HELLO, JOIN and LEAVE are skipped, because the new HELLO contains their information."""
        record.on_hold = record.awaits_count = record.blocked = False
        for message_id, fields in backlog:
            if message_id not in _NEVER_DROPPED:
                self.send(record, message_id, fields)
        if record.queue:
            self.send_queued(record, record.queue.messages, record.queue.size_bytes)

    def part(self, record: PeerRecord, *, flush: bool) -> None:
        """Close the connection to a peer that is gone. Messages in its queue are counted as dropped."""
        if queued := record.queue.unnumbered if record.queue else 0:
            self._counters.dropped["absent"] += queued
            self._counters.ledger.refuse(queued)
        record.queue = None
        self.close(record, flush=flush, queued=queued)

    def send_past(self, record: PeerRecord, message_id: int, fields: bytes) -> None:
        """Send a protocol message even while all other messages to the peer are held back (see ``hold``).

        There is one exception: if a direct connection has just broken, this message waits, too. The messages that were
        lost with that connection are retransmitted first, because they must get their original sequence numbers.
        """
        record.blocked = (record.blocked and not record.on_hold) or record.awaits_count
        self.send(record, message_id, fields)
        record.blocked = record.blocked or record.on_hold

    def _hold(self, record: PeerRecord, message_id: int, fields: bytes) -> None:
        if message_id in _FLOW_CONTROL:
            record.backlog = tuple(held for held in record.backlog if held[0] != message_id)
        elif message_id in _PERISHABLE and not (record.on_hold and record.overlay is not None):
            return
        if message_id in _REPAIRED:
            return
        if len(record.backlog) >= self._backlog_limit and message_id not in _NEVER_DROPPED:
            self._counters.dropped["peer_slow"] += 1
            return
        record.backlog = (*record.backlog, (message_id, fields))

    def on_blocked(self, record: PeerRecord | None, frames: Sequence[bytes]) -> None:
        """Handle a message that a full connection has refused: use its sequence number again, and queue the message.
        ``record`` is None if the peer is gone."""
        if is_link(frames[0]):
            self._on_link_message_refused(record, frames[0])
            return
        self._counters.sent -= 1
        message_id, _ = zre.unpack_header(frames[0])
        self.not_data -= message_id not in _DATA
        if record is None:
            return
        record.blocked = True
        record.take_back_sequence()
        if message_id in _DATA:
            self._requeue(record, message_id, frames)
        elif message_id == delivery_reports.TALLY:
            record.counters.opened = delivery_reports.decode_tally(frames[0])[1] > 0
            record.owes_report_request = record.counters.opened
        elif message_id in self.on_refused:
            self.on_refused[message_id](record, frames)
        else:
            self._hold(record, message_id, frames[0][zre.HEADER_SIZE :])

    def count_unnumbered(self, messages: int) -> None:
        """Count LINK messages. They manage direct connections, and have no sequence numbers."""
        self._counters.sent += messages
        self.not_data += messages

    def _on_link_message_refused(self, record: PeerRecord | None, frame: bytes) -> None:
        """Handle a LINK message (which manages a direct connection) that a full ZeroMQ connection has refused. The
        message is not queued, because a timer sends it again if necessary, or begins a new attempt."""
        self.count_unnumbered(-1)
        if record is None:
            return
        step = decode_link(frame).step
        if step is Step.WRITTEN:  # only ZeroMQ is full; the direct connection may still be writable
            return
        if record.direct is not None and step is Step.SWITCHED:
            if record.direct.is_switch_retransmitted:
                return
            record.direct.sends = False
        record.blocked = True

    def take_back(self, record: PeerRecord, messages: Sequence[Sequence[bytes]]) -> None:
        """Take back the last messages that were sent to a peer, because they did not arrive. They are sent again in
        their old order, before all messages that were queued later."""
        later, record.backlog = record.backlog, ()
        if record.queue is not None:
            # Taking no messages has a side effect: messages that were put back earlier are merged into the queue. The
            # messages that are put back below then go in front of them.
            record.queue.take(0)
        for frames in messages:
            if is_link(frames[0]):
                self.count_unnumbered(-1)
            else:
                self.on_blocked(record, frames)
        record.backlog = (*record.backlog, *later)

    def _requeue(self, record: PeerRecord, message_id: int, frames: Sequence[bytes]) -> None:
        """Put refused messages back into the queue. They must not be lost, because the application was told that they
        were accepted."""
        messages = bundle.size_of(frames[0]) if message_id == bundle.BUNDLE else 1
        if message_id == lossless.NUMBERED:
            messages = lossless.messages_in(frames[0])
            record.counters.numbered -= messages
        fields, content = frames[0][zre.HEADER_SIZE :], frames[1:]
        burden = len(content[0]) if message_id == bundle.BUNDLE else limited_bytes_of(content)
        record.counters.take_back(messages, burden if record.extensions else 0)
        record.queue = OutQueue() if record.queue is None else record.queue
        record.queue.put_back(self._entry_for(record, message_id, fields, content, messages))
        if record.congestion_window is not None:
            counted_bytes = sum(map(len, content)) if _is_congestion_controlled(message_id, fields, content) else 0
            record.congestion_window.take_back(record.counters.offered, counted_bytes)

    def on_writable(self, record: PeerRecord) -> None:
        """Resume sending to a peer when its connection accepts messages again: first the backlog of protocol messages,
        then the queue."""
        record.blocked = False
        self._stop_dropping(record)
        backlog, record.backlog = record.backlog, ()
        for message_id, fields in backlog:
            if _asks_too_early(record, message_id, fields):
                record.owes_report_request = True
            else:
                self.send(record, message_id, fields)
        counters = record.counters_if_any
        is_full = counters is not None and counters.unsettled_bytes >= self._byte_window(record)
        if record.congestion_window is not None:
            # The full connection may have refused the request for an RTT sample. Counting 0 bytes repeats it if needed.
            self._count_in_window(record, record.congestion_window, 0)
        # Retry a refused report request only if messages were sent since the last retry. Otherwise the requests alone
        # could keep a connection with a small queue full, and no message would ever be sent.
        is_owed = record.owes_report_request and record.counters.offered != record.request_retried_after
        if (record.congested and record.counters.unsettled) or is_full or is_owed:
            record.owes_report_request, record.request_retried_after = False, record.counters.offered
            self._request_report(record)  # the full connection may have refused the previous request
        self.send_queued(record)
        record.blocked = record.on_hold  # while messages are held back, do not send on this connection
