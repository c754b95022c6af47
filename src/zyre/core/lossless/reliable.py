"""Reliable messages: entries of a lossless stream that have receipts.

The receiver acknowledges them at once, and its event queue never drops them. Their sender waits for a present peer for
as long as that takes. Messages that follow each other quickly share one entry.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import Final

from zyre.core.lossless.entry import MESSAGE_OVERHEAD_BYTES, reliable_entry
from zyre.core.lossless.sender import LosslessSender, holds_back
from zyre.core.lossless.stream import Collected, OutgoingStream
from zyre.core.messaging.outcome import Outcome
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.lag import is_urgent
from zyre.core.peers.reach import Reach
from zyre.identity import PeerId
from zyre.wire.bundle import Content
from zyre.wire.lossless import INTERNAL

__all__ = ["Reliable"]

#: A burst is a run of more than 16 messages, each at most 0.2 ms after the previous one. During a burst, messages are
#: collected in a batch, which is sent when it has 64 messages or 64 KiB, or after 1 ms. The gap of 0.2 ms is about the
#: time that it takes to send one shout to ten members.
_MAX_BURST_GAP: Final = 0.0002
_MIN_BURST_MESSAGES: Final = 16
_FULL_BATCH_MESSAGES: Final = 64
_FULL_BATCH_BYTES: Final = 65536
_BATCH_DELAY: Final = 0.001


class _Due(Enum):
    BATCHES = "batches"


class Reliable(Part):
    """Accepts the reliable messages of one node."""

    def __init__(self, shared: Shared, reach: Reach, sender: LosslessSender) -> None:
        super().__init__(shared)
        self._reach, self._sender = reach, sender
        self._limits = shared.profile.config.limits
        # A batch never leaves in pieces. So if the receiver refuses an entry as too large, that is a single message.
        self._batch_bytes = min(_FULL_BATCH_BYTES, self._limits.chunk_window)
        self._collecting: dict[PeerId, None] = {}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Due: self._send_batches}

    def refuse(self, messages: int) -> None:
        """Count messages that were not sent, because their receivers do not support reliable messages."""
        self._refuse("plain_peer", Outcome.PLAIN, messages)

    def _refuse(self, reason: str, outcome: Outcome, messages: int = 1) -> Outcome:
        self._counters.dropped[reason] += messages
        self._counters.ledger.refuse(messages)
        return outcome

    def keep_for_absent(self, group: str, content: Content) -> None:
        """Keep a shout for the absent members of a group. It has no receipts."""
        if self._sender.absent.want(group):
            self._sender.absent.add(reliable_entry(group, [content]))

    def post(self, peer: PeerId, ticket: int, group: str, content: Content, now: float) -> Outcome:
        """Send a message. The result SENT means that it is kept; its outcome is reported later, with the ``ticket``."""
        record, flags = self._reach.receiver(peer), INTERNAL if is_urgent(content) else 0
        size = sum(map(len, content)) + MESSAGE_OVERHEAD_BYTES
        if record is None:
            if not group or (absent := self._sender.absent_stream(peer)) is None:
                return self._refuse("absent", Outcome.ABSENT)
            self._collect(absent, ticket, group, content, size, flags)
            absent.seal()
            self._sender.buffer.trim()
            return Outcome.SENT
        if not record.extensions:
            return self._refuse("plain_peer", Outcome.PLAIN)
        stream = self._sender.stream_to(record)
        if self._is_full(stream, size) or (stream.hold is not None and holds_back(stream.hold, group, flags)):
            self._sender.waits.on_refused(stream, group, now)
            return Outcome.BLOCKED
        self._sender.waits.on_accepted(stream, group)
        collected = self._collect(stream, ticket, group, content, size, flags)
        if now - stream.posted_at <= _MAX_BURST_GAP:
            stream.burst_length += 1
        else:  # a long burst survives one gap, such as the time in which another thread handles an acknowledgement
            stream.burst_length = _MIN_BURST_MESSAGES + 1 if stream.burst_length > 2 * _MIN_BURST_MESSAGES else 0
        stream.posted_at = now
        is_complete = len(collected.contents) >= _FULL_BATCH_MESSAGES or collected.size >= self._batch_bytes
        if is_complete or stream.burst_length <= _MIN_BURST_MESSAGES:
            stream.seal()
        elif peer not in self._collecting:
            if not self._collecting:
                self._timers.add(now + _BATCH_DELAY, _Due.BATCHES)
            self._collecting[peer] = None
        else:
            return Outcome.SENT
        if stream.waiting:
            self._sender.flush(record, stream)
        self._sender.check_soon(stream, now)
        return Outcome.SENT

    def _is_full(self, stream: OutgoingStream, size: int) -> bool:
        """Whether a message would exceed the limits of a stream. An empty stream takes any message."""
        kept = stream.size + stream.waiting_size + (0 if stream.collected is None else stream.collected.size)
        return stream.receipts >= self._limits.kept_messages or (kept > 0 and kept + size > self._limits.kept_bytes)

    def _collect(
        self, stream: OutgoingStream, ticket: int, group: str, content: Content, size: int, flags: int
    ) -> Collected:
        collected = stream.collected
        if (
            collected is None
            or (collected.group, collected.flags) != (group, flags)
            or collected.size + size > self._batch_bytes
        ):
            stream.seal()
            collected = stream.collected = Collected(group, flags)
        collected.contents.append(content)
        collected.tickets.append(ticket)
        collected.size += size
        stream.receipts += 1
        stream.is_current = False
        stream.count(1)
        return collected

    def _send_batches(self, timer: _Due, now: float) -> None:
        peers, self._collecting = self._collecting, {}
        for peer in peers:
            if (stream := self._sender.streams.get(peer)) is not None:
                stream.seal()
            if (record := self._directory.by_id.get(peer)) is not None:
                self._sender.writable(record, now)
