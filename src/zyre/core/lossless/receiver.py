"""Delivers the numbered messages of peers in order, and asks their senders to hold back while the program is slow.

A HOLD names the full subscriptions, and makes the sending *program* wait before it publishes to their topics. The
stream itself keeps flowing, so a full subscription holds up no other one.

If the event queue is full, the HOLD covers all messages. The receiver refuses those that were already on their way, and
asks for them again when the program has caught up.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import repeat
from typing import Final

from zyre import large_content
from zyre.core.admission.access import AccessControl
from zyre.core.dispatch import Dispatch
from zyre.core.effects import Pressure, SubscriptionsFull
from zyre.core.guests.losses import GuestLosses
from zyre.core.guests.moves import Moves
from zyre.core.lossless.waits import Waits
from zyre.core.messaging.bundles import Bundles
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ABSENT, READY
from zyre.errors import DecodeError
from zyre.events import Gap, ReliableShout, ReliableWhisper, new_shout
from zyre.identity import PeerId
from zyre.large_content import LargeFrames
from zyre.wire import batch, bundle, lossless, zre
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
from zyre.wire.zre import HEADER_SIZE

__all__ = ["LosslessReceiver"]

_NO_HOLD: Final = Hold(0, ())


@dataclass(slots=True)
class IncomingStream:
    """The receiver's state for one process of a peer. It is kept while the peer is away."""

    id: int
    incarnation: int
    expected: int = 0
    reliable_messages: int = 0
    missing_in: int = -1
    """The sender's attempt in which the expected entry was missing or refused; -1 if it was not."""
    is_refused: bool = False


class LosslessReceiver(Part):
    """The incoming streams of one node."""

    def __init__(
        self,
        shared: Shared,
        access_control: AccessControl,
        dispatch: Dispatch,
        bundles: Bundles,
        waits: Waits,
        guest_losses: GuestLosses,
        moves: Moves,
        await_entries: Callable[[Part], None],
    ) -> None:
        super().__init__(shared)
        self._access_control, self._dispatch, self._bundles = access_control, dispatch, bundles
        self._waits, self._await_entries = waits, await_entries
        self._guest_losses, self._moves = guest_losses, moves
        self._max_streams = shared.profile.config.limits.peers
        self._blocks = shared.profile.config.when_full == "block"
        self.streams: dict[PeerId, IncomingStream] = {}
        self._is_full = self._events_wait = self._subscription_waits = False
        self._hold = _NO_HOLD

    def handlers(self) -> Mapping[int, Handler]:
        return {lossless.NUMBERED: self._on_numbered, lossless.PROBE: self._on_probe}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {SubscriptionsFull: self._on_subscriptions_full}

    def position_of(self, peer: PeerId) -> tuple[int, int]:
        """The stream of a peer and the next expected number, for a delivery report. Both are 0 if it has no stream."""
        stream = self.streams.get(peer)
        return (0, 0) if stream is None else (stream.id, stream.expected)

    # -- messages of senders ---------------------------------------------------------------------------------------

    def _on_numbered(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        flags, kind, attempt, messages, id, number = STAMP.unpack_from(frames[1], HEADER_SIZE)
        stream = self.streams.get(record.peer)
        if stream is None or stream.id != id:
            stream = self._begin(record, id)
        if number > stream.expected:
            if stream.missing_in != attempt:
                self._report_gap(record, stream, attempt)
            return
        if number == stream.expected:
            if self._is_full and self.refuses(kind, flags):
                stream.missing_in, stream.is_refused = attempt, True
                return
            stream.expected, stream.missing_in, stream.is_refused = number + 1, -1, False
            (record.counters_if_any or record.counters).received_numbered += messages
            if self._moves.watches and record.peer in self._moves.watches:
                first = len(self._events)
                self._deliver(record, stream, kind, frames, now)
                self._moves.sift(record.peer, first)
            else:
                self._deliver(record, stream, kind, frames, now)
        if flags & PROMPT:
            self._acknowledge(record, stream, attempt)

    def _deliver(
        self, record: PeerRecord, stream: IncomingStream, kind: int, frames: Sequence[bytes], now: float
    ) -> None:
        # The decoders skip a header, so the end of the stamp stays in its place.
        fields, peer, name = frames[1][STAMP.size :], record.peer, record.name
        if kind == lossless.SHOUT:
            if not self._access_control.accepts_shout(record, group := zre.decode_shout_group(fields)):
                return
            if type(frames) is LargeFrames:
                self._events.append(large_content.Shout(peer, name, group, frames[2:]))
            else:
                self._events.append(new_shout(peer, name, group, tuple(frames[2:])))
        elif kind == lossless.WHISPER:
            self._dispatch.deliver_whisper(record, frames, now)
        elif kind == lossless.BUNDLE:
            self._bundles.deliver(record, bundle.decode_bundle(fields, frames[2:]))
        elif kind == lossless.MIXED:
            groups, contents = lossless.decode_mixed(fields, frames[2:])
            refused = {
                group for group in dict.fromkeys(groups) if not self._access_control.accepts_shout(record, group)
            }
            shouts = map(new_shout, repeat(peer), repeat(name), groups, contents)
            self._events += (shout for shout in shouts if shout.group not in refused) if refused else shouts
        elif kind == lossless.RELIABLE:
            self._deliver_reliable(record, stream, batch.decode_batch(fields, list(map(bytes, frames[2:]))))
        elif kind == lossless.LOST:
            losses = self._guest_losses.take(record, lossless.decode_losses(fields))
            self._counters.missed += (missed := sum(count for _, count in losses))
            if missed:
                self._events.append(Gap(peer, name, missed, losses))
        else:
            raise DecodeError("NUMBERED has an unknown kind")

    def _deliver_reliable(self, record: PeerRecord, stream: IncomingStream, arrived: batch.Batch) -> None:
        for number, (group, content) in enumerate(arrived.parcels, stream.reliable_messages):
            if not group:
                self._events.append(ReliableWhisper(record.peer, record.name, content, number))
            elif self._access_control.accepts_shout(record, group):
                self._events.append(ReliableShout(record.peer, record.name, group, content, number))
        stream.reliable_messages += len(arrived.parcels)

    def _on_probe(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        probe = decode_extension(Probe, frames[1])
        stream = self.streams.get(record.peer)
        if stream is None or stream.id != probe.stream:
            stream = self._begin(record, probe.stream)
        if probe.position > stream.expected and not stream.is_refused:
            self._report_gap(record, stream, probe.attempt)
        else:
            self._acknowledge(record, stream, probe.attempt)

    def _begin(self, record: PeerRecord, id: int) -> IncomingStream:
        if len(self.streams) >= self._max_streams and record.peer not in self.streams:
            absent = (peer for peer in self.streams if self._directory.state_of(peer) is ABSENT)
            self.streams.pop(next(absent, record.peer), None)
        stream = self.streams[record.peer] = IncomingStream(id, record.incarnation)
        self._await_entries(self)
        if self._hold != _NO_HOLD:
            self._delivery.send(record, lossless.HOLD, self._encode_hold())
        return stream

    def _report_gap(self, record: PeerRecord, stream: IncomingStream, attempt: int) -> None:
        stream.missing_in = attempt
        if not stream.is_refused:
            self._acknowledge(record, stream, attempt, GAP)

    def _acknowledge(self, record: PeerRecord, stream: IncomingStream, attempt: int, flags: int = 0) -> None:
        self._delivery.send(record, lossless.ACK, encode_extension(Ack(flags, attempt, stream.id, stream.expected)))

    # -- a slow program --------------------------------------------------------------------------------------------

    def refuses(self, kind: int, flags: int) -> bool:
        """Whether to refuse an entry because the event queue is full. Otherwise the queue may drop its messages."""
        return (
            self._is_full
            and not flags & INTERNAL
            and (kind == lossless.RELIABLE or bool(self._hold.flags & EVERY_GROUP))
        )

    def on_backpressure(self, report: Pressure, now: float) -> None:
        """Handle a change of the event queue's state."""
        self._is_full, self._events_wait = report.is_full, report.is_waiting
        is_reading = report.high and self._blocks and not report.asleep
        stops_all = is_reading and report.is_full
        flags = EVERY_GROUP * stops_all | EVERY_RELIABLE * report.high | READING * is_reading
        self._set_hold(Hold(flags, self._hold.patterns))
        for record, stream in () if stops_all else self._senders():
            if stream.is_refused:
                stream.is_refused = False
                self._report_gap(record, stream, stream.missing_in)

    def _on_subscriptions_full(self, report: SubscriptionsFull, now: float) -> None:
        self._subscription_waits = report.is_waiting
        self._set_hold(Hold(self._hold.flags, tuple(report.patterns)))

    def _set_hold(self, hold: Hold) -> None:
        if hold != self._hold:
            self._hold = hold
            self._send_hold()

    def _encode_hold(self) -> bytes:
        awaited = self._waits.awaited if self._events_wait or self._subscription_waits else ()
        return encode_extension(self._hold._replace(awaited=awaited))

    def _send_hold(self) -> None:
        fields = self._encode_hold()
        for record, _ in self._senders():
            self._delivery.send(record, lossless.HOLD, fields)

    def repeat_hold(self, now: float) -> bool:
        """Periodic check: renew the HOLD, which would expire otherwise. Returns whether there is one."""
        if self._hold != _NO_HOLD:
            self._send_hold()
        return self._hold != _NO_HOLD

    def _senders(self) -> list[tuple[PeerRecord, IncomingStream]]:
        pairs = ((self._directory.by_id.get(peer), stream) for peer, stream in self.streams.items())
        return [(record, stream) for record, stream in pairs if record is not None and record.state is READY]

    # -- peers that come and go ------------------------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        """Forget the stream of a peer's earlier process, because the new one begins with the same numbers."""
        stream = self.streams.get(record.peer)
        if stream is not None and (stream.incarnation != record.incarnation or not record.incarnation):
            del self.streams[record.peer]

    def before_stop(self, record: PeerRecord) -> None:
        if record.identity is not None and record.extensions and (stream := self.streams.get(record.peer)) is not None:
            self._acknowledge(record, stream, 0, LAST)
