"""Sends the lossless and reliable messages of one node, and decides when its program must wait.

A program waits while a peer asks for that (HOLD), or has not acknowledged ``Limits.kept_bytes``. It stops waiting for a
peer that shows no progress for ``Timing.stall`` seconds, such as a paused process. The messages for that peer then go
into the buffer.

The sender never retransmits because of a timeout, since the messages may only be slow. It sends a probe, and goes back
only if the receiver reports a gap.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from enum import Enum
from typing import Final, NamedTuple

from zyre.core.admission.kept_values import may_get_kept
from zyre.core.lossless.absent import AbsentSubscribers
from zyre.core.lossless.buffer import Buffer
from zyre.core.lossless.entry import Entry
from zyre.core.lossless.stream import Outcomes, OutgoingStream
from zyre.core.lossless.waits import Waits
from zyre.core.messaging.outcome import FORCED, LOSSLESS, Care, Outcome
from zyre.core.messaging.probes import backoff
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.counters import Ledger
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY, Violation
from zyre.core.timers import NEVER
from zyre.events import ExitReason
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.patterns import selects_group
from zyre.wire import lossless
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.lossless import (
    EVERY_GROUP,
    EVERY_RELIABLE,
    GAP,
    INTERNAL,
    LAST,
    PROMPT,
    READING,
    STAMP,
    Ack,
    Hold,
    Probe,
)

__all__ = ["LosslessSender"]

#: The sender asks for an acknowledgement after each quarter of its window, so that it rarely has to wait for one.
_PROMPTS_PER_WINDOW: Final = 4
#: A HOLD lasts for this multiple of ``Timing.tally``, the interval at which the receiver repeats it. So a receiver
#: that is paused or cut off holds up no sender for long.
_HOLD_INTERVALS: Final = 3.5
#: Lossless messages are probed only after this multiple of ``Timing.tally``. Until then, the acknowledgement that comes
#: with the next delivery report may still arrive.
_LAZY_INTERVALS: Final = 1.5
#: After one of these exits, a peer has no right to the messages that were kept for it.
_FINAL_EXITS: Final = ("left", "revoked", "collision")
#: After one of these exits, a peer has probably died. But a firewall that rejects connections looks the same.
_PROBABLE_DEATHS: Final = ("crashed", "replaced")

# Module-level aliases, because looking up an enum member would add measurable time to every message.
_SENT: Final = Outcome.SENT
_BLOCKED: Final = Outcome.BLOCKED


class _Due(Enum):
    CHECK = "check"


class _Departure(NamedTuple):
    """A ``peer``, this node's ``networks`` when it vanished, and the time after which it is presumed dead."""

    peer: Peer
    networks: set[str]
    dead_at: float


class LosslessSender(Part):
    """The outgoing streams of one node."""

    def __init__(self, shared: Shared, await_entries: Callable[[Part], None]) -> None:
        super().__init__(shared)
        config = shared.profile.config
        self._timing, self._window = config.timing, config.limits.kept_bytes
        self._await_entries = await_entries
        self._outcomes = Outcomes(self._counters.ledger, self._delivery.settled)
        self.buffer = Buffer(config.limits.buffer_bytes)
        self.absent = AbsentSubscribers(self.buffer)
        self.address_kept: Callable[[PeerId, list[Entry]], list[Entry]] | None = None
        """Adapts the kept shouts for a returning gateway, because some are only for its guests; set by the node."""
        self.streams: dict[PeerId, OutgoingStream] = {}
        self.waits = Waits(shared.profile.identity, config.timing)
        self.refusers: dict[PeerId, str] = {}
        """The peers that have refused a lossless whisper of the program as too large, with their names."""
        self._departures: dict[PeerId, _Departure] = {}
        self._dying: dict[PeerId, None] = {}
        """The absent peers that have probably died, and for which messages are still kept."""
        self._ids = 0
        self._now = 0.0
        """The time of the last periodic check."""
        self._is_check_scheduled = False

    def start(self, locality: Locality, now: float) -> None:
        self._now = now

    def handlers(self) -> Mapping[int, Handler]:
        return {lossless.ACK: self._on_ack, lossless.HOLD: self._on_hold}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Due: self._on_due}

    @property
    def _exit_time(self) -> float:
        """Exits have no time of their own. This is the latest one possible, so that nothing expires early."""
        return self._now + self._timing.tally

    def _connected(self, peer: PeerId) -> PeerRecord | None:
        record = self._directory.by_id.get(peer)
        return record if record is not None and record.state is READY else None

    # -- questions -------------------------------------------------------------------------------------------------

    def fates(self, peer: PeerId) -> Fates | None:
        """Outcomes of the messages to a peer, except for durable and large best-effort ones. None if it is absent."""
        if (record := self._connected(peer)) is None:
            return Fates() if peer in self._directory.listed else None
        best_effort, stream = Ledger().fates((record,)), self.streams.get(peer)
        return best_effort if stream is None else best_effort + stream.fates()

    def waiting(self) -> list[PeerId]:
        """The peers for which messages are kept."""
        return [peer for peer, stream in self.streams.items() if len(stream)]

    def receivers(self) -> list[str]:
        """The names of the connected peers that have not acknowledged all of their messages yet."""
        return [record.name for record in filter(None, map(self._connected, self.waiting()))]

    def lacking_whispers(self, *, only_reliable: bool = False) -> list[PeerId]:
        """The peers that have not acknowledged a whisper of the program. For a peer that has probably died, only
        reliable whispers count, because these may still reach its next process."""
        return [
            peer
            for peer, stream in self.streams.items()
            if stream.has_whispers(only_reliable=only_reliable or peer in self._dying)
        ]

    def has_just_vanished(self, peer: PeerId) -> bool:
        """Whether a peer has gone without a goodbye, less than ``Timing.keep`` ago."""
        return peer in self._departures and self._now < self._departures[peer].dead_at

    def lacking_shouts(self) -> dict[PeerId, str]:
        """The peers that have not acknowledged a shout, with their names. Absent ones count only if they may be about
        to return: they have just vanished, and have not crashed."""
        lacking = {peer for peer, stream in self.streams.items() if stream.has_shouts()}
        names = {record.peer: record.name for record in filter(None, map(self._connected, lacking))}
        for peer, departure in self._departures.items():
            may_return = peer not in self._dying and self.has_just_vanished(peer)
            if may_return and (peer in lacking or self.absent.has_missed(peer)):
                names[peer] = departure.peer.name
        return names

    def tail_of(self, peer: PeerId) -> dict[str, int]:
        """Like ``OutgoingStream.tail``, with the shouts that a peer has missed in its absence."""
        stream = self.streams.get(peer)
        tail, beyond = ({}, 1) if stream is None else (stream.tail(), stream.beyond)
        return tail | {group: beyond for group in self.absent.missed_groups(peer) if self.admits_absent(peer, group)}

    def admits_absent(self, peer: PeerId, group: str) -> bool:
        """Whether a peer that has vanished had the right to get the shouts to a group."""
        return peer in self._departures and not self._groups.excludes(self._departures[peer].peer, group)

    def is_held(self, group: str) -> bool:
        """Whether any peer asks the program to hold back its shouts to a group, or for "" its whispers."""
        return self.is_any_held((group,))

    def is_any_held(self, groups: Collection[str]) -> bool:
        holds = (stream.hold for stream in self.streams.values() if stream.hold is not None)
        return any(holds_back(hold, group) for hold in holds for group in groups)

    # -- messages of the program -----------------------------------------------------------------------------------

    def stream_to(self, record: PeerRecord) -> OutgoingStream:
        if (stream := self.streams.get(record.peer)) is None:
            stream = self._begin(record.peer, record.incarnation)
            stream.key = record.endpoint.public_key
        return stream

    def _begin(self, peer: PeerId, incarnation: int) -> OutgoingStream:
        self._ids += 1
        self._await_entries(self)
        stream = self.streams[peer] = OutgoingStream(peer, self._ids, incarnation, self.buffer, self._outcomes)
        return stream

    def post(self, record: PeerRecord, entry: Entry, care: Care) -> Outcome:
        """Send an entry to a peer with extensions, or keep it until it can be sent."""
        stream = self.streams.get(record.peer)
        if stream is None:
            stream = self.stream_to(record)
        if stream.hold is not None and care is LOSSLESS and holds_back(stream.hold, entry.group):
            self.waits.on_refused(stream, entry.group, self._now)
            return _BLOCKED
        has_space = stream.size + stream.waiting_size < self._window
        is_next = has_space and stream.is_current and not self._would_overtake(record, stream, entry)
        if is_next and (has_space := self._transmit(record, stream, entry)):
            stream.numbered.append(entry)
            stream.size += entry.size
            stream.count(entry.messages)
        elif not has_space and care is not FORCED and not stream.is_stalled:
            self.waits.on_refused(stream, entry.group, self._now)
            return _BLOCKED
        else:
            stream.seal()
            if not has_space:
                stream.start_buffering()
            self._keep(stream, entry)
            self.flush(record, stream)
        if self.waits.open:
            self.waits.on_accepted(stream, entry.group)
        return _SENT

    def absent_stream(self, peer: PeerId) -> OutgoingStream | None:
        """The stream to a peer that has vanished, and may return."""
        if (absentee := self.absent.peers.get(peer)) is None:
            return None
        if peer not in self.streams:
            self._begin(peer, absentee.incarnation).on_exit(self._exit_time)
        return self.streams[peer]

    def post_to_absent(self, peer: PeerId, entry: Entry) -> bool:
        """Keep an entry for a peer that has vanished after the program had sent it. Returns False if the peer will not
        return."""
        if (stream := self.absent_stream(peer)) is not None:
            self._keep(stream, entry)
        return stream is not None

    def post_losses(self, peer: PeerId, record: PeerRecord | None, losses: Mapping[str, int]) -> None:
        """Send a peer a notice of losses. ``record`` is None if the peer is absent."""
        if (stream := self.absent_stream(peer) if record is None else self.stream_to(record)) is not None:
            stream.add_losses(losses)
            if record is not None:
                self.flush(record, stream)

    def _keep(self, stream: OutgoingStream, entry: Entry) -> None:
        stream.count(entry.messages)
        stream.enqueue(entry)
        self.buffer.trim()

    def _goes_in_chunks(self, record: PeerRecord, entry: Entry) -> bool:
        # A batch in shared memory delays no other message, so it does without the acknowledgements of a transfer.
        is_shared_batch = entry.kind == lossless.BUNDLE and record.direct is not None and record.direct.shares
        return not is_shared_batch and self._delivery.goes_in_chunks(record, entry.content)

    def _would_overtake(self, record: PeerRecord, stream: OutgoingStream, entry: Entry) -> bool:
        """Whether an entry must wait for earlier ones. Large entries leave in pieces, through a queue of their own."""
        delivery = self._delivery
        if entry.size > delivery.large and self._goes_in_chunks(record, entry):
            delivery.keep_order(record, even_late=True)
            return record.queue is not None and record.queue.has_numbered
        if stream.has_large:
            stream.has_large = delivery.progress_in_pieces(record.peer) is not None
        return stream.has_large

    def _transmit(self, record: PeerRecord, stream: OutgoingStream, entry: Entry) -> bool:
        """Hand the entry at the cursor to the peer's send queue. Returns False if that is full."""
        delivery, flags, unprompted = self._delivery, entry.flags, stream.unprompted + entry.size
        is_large = entry.size > delivery.large and self._goes_in_chunks(record, entry)
        if is_large or unprompted * _PROMPTS_PER_WINDOW >= self._window:
            flags |= PROMPT
        messages = entry.messages or 1
        stamp = STAMP.pack(flags, entry.kind, stream.attempt, messages, stream.id, stream.base + stream.cursor)
        if is_large:
            stream.has_large = True
            delivery.transmit(record, lossless.NUMBERED, stamp + entry.fields, entry.content)
        elif not delivery.offer_numbered(record, messages, stamp + entry.fields, entry.content):
            return False
        stream.cursor += 1
        stream.unprompted = 0 if flags & PROMPT else unprompted
        return True

    def flush(self, record: PeerRecord, stream: OutgoingStream) -> None:
        """Send the entries that the window and the peer's send queue allow."""
        if stream.is_current or not stream.is_open:
            return
        while stream.cursor < len(stream.numbered) or (stream.size < self._window and stream.number_next()):
            entry = stream.numbered[stream.cursor]
            if self._would_overtake(record, stream, entry) or not self._transmit(record, stream, entry):
                return
        if not stream.waiting and not stream.lost:
            stream.catch_up()

    def writable(self, record: PeerRecord, now: float) -> None:
        """Resume sending to a peer, because its connection accepts messages again, or a large one has arrived."""
        if record.state is READY and (stream := self.streams.get(record.peer)) is not None:
            self.flush(record, stream)

    def on_never_accepted(self, record: PeerRecord, fields: bytes, now: float) -> None:
        """Give up an entry that is too large for the peer."""
        *_, id, number = STAMP.unpack_from(fields)
        stream = self.streams.get(record.peer)
        if stream is not None and stream.id == id and 0 <= number - stream.base < len(stream.numbered):
            if (entry := stream.numbered[number - stream.base]).is_whisper and not entry.tickets:
                self.refusers[record.peer] = record.name
            stream.give_up(number - stream.base, Fate.REFUSED)
            stream.rewind()

    # -- messages of the receiver ----------------------------------------------------------------------------------

    def on_position(self, record: PeerRecord, id: int, position: int, now: float) -> None:
        """Handle the acknowledgement in a delivery report."""
        if (stream := self.streams.get(record.peer)) is not None:
            if stream.id == id:
                self._acknowledge(stream, position, now)
            self.flush(record, stream)

    def _acknowledge(self, stream: OutgoingStream, position: int, now: float) -> None:
        if position > stream.base + len(stream.numbered):
            self._counters.violations[Violation.ACK_WRONG] += 1
        elif position > stream.base and stream.absent_since is None:
            stream.acknowledge(position)
            self._note_progress(stream, (position, None), now)
            self._wake(stream)

    def _on_ack(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        ack = decode_extension(Ack, frames[1])
        stream = self.streams.get(record.peer)
        if stream is None or ack.stream != stream.id:
            return
        self._acknowledge(stream, ack.position, now)
        if ack.flags & LAST:
            self._end(stream, Fate.LOST)
            return
        if ack.attempt == stream.attempt and (ack.flags & GAP or not stream.is_open):
            stream.is_open = True
            if ack.position < stream.base:
                self._ids += 1
                stream.renumber(self._ids)
            else:
                stream.rewind()
        self.flush(record, stream)

    def _on_hold(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        hold = decode_extension(Hold, frames[1])
        if (stream := self.streams.get(record.peer)) is not None:
            earlier, stream.hold = stream.hold, hold if hold.flags or hold.patterns else None
            stream.hold_until = now + _HOLD_INTERVALS * self._timing.tally
            if hold.flags & READING:
                self._note_progress(stream, stream.progress, now)
            if earlier != stream.hold:
                self._wake(stream)

    def _wake(self, stream: OutgoingStream) -> None:
        if stream.has_waiters:
            stream.has_waiters = False
            self._delivery.wake_waiting()

    # -- probes and timers -----------------------------------------------------------------------------------------

    def probe_now(self, record: PeerRecord, now: float) -> None:
        """Ask a peer for its position at once, because the caller waits for it, or messages were probably lost."""
        if (stream := self.streams.get(record.peer)) is not None and len(stream):
            stream.probe_wait = 0.0
            self._probe(record, stream, now)

    def ask_for_acks(self, peers: Iterable[PeerId]) -> None:
        """Ask those of the peers for an acknowledgement that have not been asked since their last message."""
        for record in filter(None, map(self._connected, peers)):
            if (stream := self.streams.get(record.peer)) is not None:
                stream.seal()
                self.flush(record, stream)
                if stream.unprompted and stream.numbered and not self._has_queued(record):
                    self._send_probe(record, stream)

    def _has_queued(self, record: PeerRecord) -> bool:
        """Whether entries are still in a send queue, where a probe would overtake them."""
        is_queued = record.queue is not None and record.queue.has_numbered
        return is_queued or record.blocked or self._delivery.progress_in_pieces(record.peer) is not None

    def _probe(self, record: PeerRecord, stream: OutgoingStream, now: float) -> None:
        stream.probe_wait = backoff(stream.probe_wait, self._timing.resend)
        stream.probe_at = now + stream.probe_wait
        if not stream.is_open or not self._has_queued(record):
            self._send_probe(record, stream)

    def _send_probe(self, record: PeerRecord, stream: OutgoingStream) -> None:
        stream.unprompted = 0
        probe = Probe(stream.attempt, stream.id, stream.base + stream.cursor)
        self._delivery.send(record, lossless.PROBE, encode_extension(probe))

    def _note_progress(self, stream: OutgoingStream, progress: object, now: float) -> None:
        stream.progress, stream.is_stalled, stream.probe_wait = progress, False, 0.0
        stream.moved_at = now if len(stream) else NEVER
        stream.probe_at = now + (self._timing.resend if stream.receipts else _LAZY_INTERVALS * self._timing.tally)

    def check_soon(self, stream: OutgoingStream, now: float) -> None:
        """Probe a peer after ``Timing.resend`` unless it answers, because a caller waits for that."""
        if stream.moved_at == NEVER:
            self._note_progress(stream, (stream.base, None), now)
        if not self._is_check_scheduled:
            self._is_check_scheduled = True
            self._timers.add(now + self._timing.resend, _Due.CHECK)

    def _on_due(self, timer: _Due, now: float) -> None:
        self._is_check_scheduled = False
        self.check(now)
        for stream in self.streams.values():
            if stream.absent_since is None and (stream.receipts or not stream.is_open):
                self.check_soon(stream, now)

    def check(self, now: float) -> bool:
        """Periodic check: probe the peers that owe an acknowledgement, and give up on those that are gone. Returns
        whether a connected peer still owes one."""
        self._now, is_busy = now, False
        for peer in [peer for peer in self._dying if now >= self._departures[peer].dead_at]:
            del self._dying[peer]
            self.absent.stop_expecting(peer)
            if (stream := self.streams.get(peer)) is not None:
                stream.expire_receipts()
                stream.drop_all()
        for stream in [stream for stream in self.streams.values() if stream.hold is not None or len(stream)]:
            if stream.absent_since is not None:
                self._check_absent(stream, stream.absent_since, now)
            elif (record := self._connected(stream.peer)) is not None:
                self._check_present(record, stream, now)
                is_busy = True
        self.waits.check(self.streams, now)
        if self.waits.open:
            self._delivery.wake_waiting()
        return is_busy or bool(self.waits.open)

    def _check_present(self, record: PeerRecord, stream: OutgoingStream, now: float) -> None:
        if stream.hold is not None and now >= stream.hold_until:
            stream.hold = None
            self._wake(stream)
        self.flush(record, stream)
        progress = stream.base, self._delivery.progress_in_pieces(record.peer)
        if progress != stream.progress or stream.moved_at == NEVER:
            self._note_progress(stream, progress, now)
            return
        if now >= stream.probe_at:
            self._probe(record, stream, now)
        if now >= stream.moved_at + self._timing.stall and not stream.is_stalled:
            stream.is_stalled = True
            self._wake(stream)

    def _check_absent(self, stream: OutgoingStream, since: float, now: float) -> None:
        if now >= since + self._timing.keep:
            if stream.peer not in self.absent.peers:
                self._end(stream, Fate.EXPIRED)
            elif stream.receipts:
                stream.expire_receipts()

    # -- peers that come and go ------------------------------------------------------------------------------------

    def on_exit(self, peer: Peer, incarnation: int, reason: ExitReason) -> None:
        """Begin to keep shouts for a peer that is about to be removed, unless it cannot return."""
        if reason in _FINAL_EXITS:
            return
        self._await_entries(self)
        patterns = self._groups.followers.by_id.get(peer.uuid) or self._directory.listed_followers.by_id.get(peer.uuid)
        self.absent.begin(peer.uuid, incarnation, frozenset(peer.groups), patterns)
        self._departures[peer.uuid] = _Departure(peer, self._own_hello.networks, self._exit_time + self._timing.keep)
        if reason in _PROBABLE_DEATHS:
            self._dying[peer.uuid] = None

    def left(self, record: PeerRecord) -> None:
        self.unlisted(record.peer)

    def disconnected(self, record: PeerRecord) -> None:
        """Keep the stream to a member of a large cluster, so that its numbers continue on the next connection."""

    def unlisted(self, peer: PeerId) -> None:
        if (stream := self.streams.get(peer)) is None or stream.absent_since is not None:
            return
        if peer in self.absent.peers or stream.receipts:
            stream.on_exit(self._exit_time)
            self.buffer.trim()
            self._delivery.wake_waiting()
        else:
            self._end(stream, Fate.UNKNOWN)

    def forget(self, peer: PeerId) -> None:
        """Stop waiting for an absent peer, because too many others have vanished since."""
        self._forget_absence(peer)
        if (stream := self.streams.get(peer)) is not None and stream.absent_since is not None:
            self._end(stream, Fate.UNKNOWN)

    def _forget_absence(self, peer: PeerId) -> None:
        self.absent.forget(peer)
        self._departures.pop(peer, None)
        self._dying.pop(peer, None)

    def _end(self, stream: OutgoingStream, fate: Fate) -> None:
        del self.streams[stream.peer]
        stream.end(fate)
        self._delivery.wake_waiting()

    def entered(self, record: PeerRecord, now: float) -> None:
        """Continue the stream to a peer that has connected, if it is the same process on the same computer."""
        stream, key = self.streams.get(record.peer), record.endpoint.public_key
        if stream is not None and (not record.extensions or stream.key not in ("", key)):
            self._end(stream, Fate.UNKNOWN)
            self._forget_absence(record.peer)
        if record.peer in self.streams or record.peer in self.absent.peers:
            self.on_return(record.to_public(), record.incarnation)
        if (stream := self.streams.get(record.peer)) is not None:
            stream.key = key
            if stream.numbered or not stream.is_open:
                stream.probe_wait = 0.0
                self._probe(record, stream, now)
                self.check_soon(stream, now)
            self.flush(record, stream)

    def on_return(self, peer: Peer, incarnation: int) -> None:
        """Queue the shouts that a peer has missed. If it has restarted, its new process gets only the reliable messages
        that were never sent."""
        if (former := self.streams.get(peer.uuid)) is not None and former.incarnation != incarnation:
            former.end(Fate.UNKNOWN, self._begin(peer.uuid, incarnation))
        elif former is not None and former.absent_since is not None:
            former.on_return()
        absentee = self.absent.peers.get(peer.uuid)
        if absentee is not None and absentee.incarnation == incarnation and peer.extensions:
            self._adopt(peer, incarnation, *self.absent.missed_by(absentee))
        self._forget_absence(peer.uuid)

    def _adopt(self, peer: Peer, incarnation: int, lost: dict[str, int], kept: list[Entry]) -> None:
        if not (lost or kept or (peer.uuid in self.streams and self.streams[peer.uuid].has_shouts())):
            return
        stream = self.streams[peer.uuid] if peer.uuid in self.streams else self._begin(peer.uuid, incarnation)
        record, networks = self._directory.by_id.get(peer.uuid), self._departures[peer.uuid].networks
        may_get = record is None or may_get_kept(record, networks, self._own_hello, self._directory.trust)
        stream.start_buffering()
        if lost or not may_get:  # the notice comes before all waiting entries, so these are given up, too
            while stream.waiting:
                stream.drop_oldest()
        stream.add_losses({group: count for group, count in lost.items() if not self._groups.excludes(peer, group)})
        for entry in kept if self.address_kept is None else self.address_kept(peer.uuid, kept):
            if self._groups.excludes(peer, entry.group):
                continue
            if may_get:
                self._counters.ledger.adopted += entry.messages
                stream.count(entry.messages)
                stream.enqueue(entry)
            else:
                stream.add_losses({entry.group: entry.messages})

    def before_stop(self, record: PeerRecord) -> None:
        if record.state is READY and (stream := self.streams.get(record.peer)) is not None:
            stream.seal()
            self.flush(record, stream)

    def stop(self) -> None:
        for stream in list(self.streams.values()):
            self._end(stream, Fate.UNKNOWN)
        for peer in list(self.absent.peers):
            self._forget_absence(peer)


def holds_back(hold: Hold, group: str, reliable_flags: int | None = None) -> bool:
    """Whether a HOLD applies to a message. For a reliable message, ``reliable_flags`` has those of its entry."""
    if reliable_flags is not None and reliable_flags & INTERNAL:
        return False
    if hold.flags & (EVERY_GROUP if reliable_flags is None else EVERY_RELIABLE):
        return True
    return bool(group) and any(selects_group(pattern, group) for pattern in hold.patterns)
