"""The sender's side of conflation. For each reader that wants only the newest message, it holds one message back until
the link is free, and replaces it whenever the program sends a newer one. In a live group, every member is such a
reader.

A replaced message counts as ``expired``. It never had a sequence number, so the reader gets no Gap event. Messages that
are not replaced are sent through ``Delivery.offer``, like all best-effort messages.

After a broken connection, a member may get the last shout of a group with ``keep_last`` twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from zyre.core.effects import SendNewest
from zyre.core.guests.messages import GuestMessages
from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.outcome import Outcome
from zyre.core.newest.flow import Flow
from zyre.core.newest.pings import PingRounds
from zyre.core.newest.subscription import covered, read_subscriptions
from zyre.core.newest.wire import GOT, NOTICE, WANT, Got, LiveStamp, Notice, Stamp, Want, is_skippable
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.outqueue import MAX_SMALL_BYTES
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.fates import Fate, Fates
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.bundle import Content
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["NewestSender"]

#: If a message is still unacknowledged after this many seconds, the sender probes the reader with a NOTICE. If the
#: reply to that probe does not acknowledge the message either, the message counts as lost.
_LOSS_TIMEOUT: Final = 0.5
#: Maximum number of retransmissions of a lost message that has no successor. The limit is needed because the reader may
#: refuse the message every time, for example because of its size.
_MAX_RETRANSMISSIONS: Final = 3
#: Seconds until the next attempt, if other messages have filled the reader's queue.
_RETRY_DELAY: Final = 0.01
#: Large messages of different groups take turns on the link to a reader. A message up to this size does not wait for
#: its turn, because it takes only 3 ms at 20 Mbit/s.
_MAX_BYTES_WITHOUT_TURN: Final = 8192


class NewestSender(Part):
    """Sends to the readers that want only the newest message."""

    def __init__(self, shared: Shared, transfers: ChunkedTransfers, guests: GuestMessages) -> None:
        super().__init__(shared)
        self._transfers = transfers
        self._guests = guests
        self.rounds = PingRounds(shared, transfers, self._on_round_ended)
        self._own = shared.profile.identity, shared.profile.name
        self._max_groups = shared.profile.config.limits.groups + 1
        self.conflated: dict[str, dict[PeerId, Flow]] = {}
        """The flows to readers that want only the newest message, by group and reader. The group "" stands for
        whispers. This dict is never replaced, so other objects may keep a reference."""
        self._undated: list[Flow] = []
        self.number = 0
        """The number of the last conflated message that was sent, to any reader."""
        self.resent = 0
        """Number of messages that were sent a second time, after a loss or to a new member. ``fates`` counts each
        attempt as a message."""
        self._skipped: Counter[PeerId] = Counter()

    def handlers(self) -> Mapping[int, Handler]:
        return {WANT: self._on_want, GOT: self._on_got}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Flow: self._on_timer}

    def _flow(self, peer: PeerId, group: str) -> Flow | None:
        return self.conflated[group].get(peer) if group in self.conflated else None

    def _flows(self) -> Iterator[Flow]:
        return (flow for flows in self.conflated.values() for flow in flows.values())

    def _flows_to(self, peer: PeerId) -> list[Flow]:
        return [flows[peer] for flows in self.conflated.values() if peer in flows]

    def waiting(self) -> list[PeerId]:
        """The readers for which a message is held back or unacknowledged."""
        return [flow.peer for flow in self._flows() if flow.held is not None or flow.flights]

    def receivers(self) -> list[str]:
        """The names of the readers for which a stopping node waits, because a large message to them has not arrived
        yet. Small messages need no wait: they are sent just before the GOODBYE."""
        lacking = (flow for flow in self._flows() if max(_size(flow.held), _size(flow.last)) > MAX_SMALL_BYTES)
        return [self._directory.by_id[flow.peer].name for flow in lacking]

    def fates(self, peer: PeerId) -> Fates | None:
        """The outcomes of all messages to a peer. A conflated message counts as in flight while it is held back, and as
        expired if a newer one has replaced it."""
        others, skipped = self._transfers.fates(peer), self._skipped[peer]
        held = sum(flow.held is not None for flow in self._flows_to(peer))
        return others and others + Fates(offered=held + skipped, expired=skipped, in_flight=held)

    # -- messages of the program ---------------------------------------------------------------------------------

    def takes(self, peer: PeerId, group: str, contents: Sequence[Content]) -> bool:
        """If messages to this peer and group are conflated, hold the last of ``contents`` for sending, and skip the
        others. Returns False if they are not conflated, so that the caller must send them all."""
        flow = self._live_flow(peer, group) if group in self._groups.live else self._flow(peer, group)
        if flow is None:
            return False
        if not all(map(is_skippable, contents)):
            if any(map(is_skippable, contents)):
                # The caller will send newer messages of the program. Send the held one first, so that it does not
                # arrive after them.
                self._send_held(flow)
            return False
        ledger, skipped = self._counters.ledger, len(contents) - (flow.held is None)
        ledger.keep(len(contents))
        if skipped:
            ledger.settle(skipped, Fate.EXPIRED)
            self._skipped[peer] += skipped
            flow.skipped += skipped
        flow.held = contents[-1]
        if not self._undated:
            self._delivery.effects.append(SendNewest())
        self._undated.append(flow)
        return True

    def _live_flow(self, peer: PeerId, group: str) -> Flow:
        flow = self._flow(peer, group)
        if flow is None:
            flow = self.conflated.setdefault(group, {})[peer] = Flow(peer, group, is_subscribed=False)
        record = self._directory.by_id[peer]
        is_stamped = group in record.groups and bool(record.extensions)
        if is_stamped != flow.is_stamped:
            flow.is_stamped, flow.last = is_stamped, None
            flow.flights.clear()
        return flow

    def send_last_shout(self, peer: PeerId, group: str, content: Content) -> None:
        """Send the last shout of a live group to a member that may lack it."""
        flow = self._live_flow(peer, group)
        if flow.held is None and not (flow.is_stamped and flow.flights):
            self.resent += 1
            self.takes(peer, group, (content,))

    def send_new(self, now: float) -> None:
        """Send the conflated messages that the program has just handed over (see ``takes``). If a link is not free yet,
        its message waits for a timer or an acknowledgement."""
        flows, self._undated = self._undated, []
        for flow in flows:
            if self._flow(flow.peer, flow.group) is flow:
                flow.set_held_time(now)
                self._advance(flow, now)

    def _advance(self, flow: Flow, now: float) -> None:
        """Send the held message, or set a timer for it."""
        if flow.held is None:
            return
        if not flow.is_stamped:
            self._begin_round(flow, now)
            return
        start = max(flow.starts_at(now), self._turn_at(flow))
        if flow.followed < flow.number or (start <= now and flow.needs_latency(now)):
            self._notify(flow, now)
        if start <= now:
            if self._send_held(flow):
                flow.flights.append((flow.number, now))
                return
            start = now + _RETRY_DELAY
        self._wake_at(flow, start)

    def _wake_at(self, flow: Flow, start: float) -> None:
        if start < flow.wake_at:
            flow.wake_at = start
            self._timers.add(start, flow)

    def _begin_round(self, flow: Flow, now: float) -> None:
        """If the link is free, send the held shouts of all groups to a peer that acknowledges none of them."""
        if not self.rounds.is_free(flow.peer, now):
            return
        sent = [one for one in self._flows_to(flow.peer) if not one.is_stamped and self._send_held(one)]
        for one in sent:
            one.flights.append((one.number, now))
        if sent:
            self.rounds.begin(self._directory.by_id[flow.peer], now)
        else:
            self._wake_at(flow, now + _RETRY_DELAY)

    def _on_round_ended(self, peer: PeerId, now: float) -> None:
        flows = [flow for flow in self._flows_to(peer) if not flow.is_stamped]
        for flow in flows:
            flow.acknowledge(flow.number, now)
        for flow in flows:
            self._advance(flow, now)

    def _turn_at(self, flow: Flow) -> float:
        """The earliest time at which a flow (the messages to one reader in one group) may send its waiting message.

        All groups of one reader share a link, so their large messages take turns. But a flow waits for at most two of
        its own intervals between messages. If another group's message takes longer than that, it is being sent in
        pieces, and can be overtaken.
        """
        since = -NEVER
        for other in self._flows_to(flow.peer) if _is_large(flow.held) and flow.is_near else ():
            if other is not flow and other.flights and _is_large(other.last):
                since = max(since, other.flights[-1][1])
            elif other.number < flow.number and not other.flights and _is_large(other.held):
                since = max(since, other.held_at)
        return since + min(2 * flow.period, _LOSS_TIMEOUT)

    def _on_timer(self, flow: Flow, now: float) -> None:
        if flow.wake_at <= now and self._flow(flow.peer, flow.group) is flow:
            flow.wake_at = NEVER
            self._advance(flow, now)

    def _notify(self, flow: Flow, now: float) -> None:
        record = self._directory.by_id[flow.peer]
        # If the connection is full, the NOTICE would have to wait, and that wait would be measured as latency.
        if record.blocked:
            return
        if flow.held is not None:
            flow.followed = flow.number
        if not flow.flights:
            flow.idle_at = now
        notice = Notice(flow.group, now, flow.followed, flow.is_quick, flow.period)
        self._delivery.send(record, NOTICE, encode_extension(notice))

    def _send_held(self, flow: Flow) -> bool:
        """Pass the held message to the reader's queue. Returns False if no message is held, or if the queue is full."""
        fields = Stamp(flow.group, self.number + 1, flow.skipped, flow.outdated_at)
        is_live = flow.group in self._groups.live
        stamp = encode_extension(LiveStamp(fields, is_live=True) if is_live else fields)
        if flow.held is None or not self._offer(flow, stamp, flow.held):
            return False
        self._counters.ledger.keep(-1)  # the queue counts it from now on
        flow.number = self.number = self.number + 1
        flow.last, flow.last_stamp, flow.held = flow.held, stamp, None
        flow.skipped = flow.resends = 0
        return True

    def _offer(self, flow: Flow, stamp: bytes, content: Content) -> bool:
        record = self._directory.by_id[flow.peer]
        if record.is_dropping or (record.is_dropping_large and self._waits_for_pieces(flow, content)):
            return False
        is_narrow = flow.is_stamped and flow.group in self._groups.live and record.is_remote
        window = flow.window_for(_size(content)) if is_narrow else 0
        flow.is_in_pieces = bool(window) and self._transfers.send_with_window(record, stamp, content, window)
        if flow.is_in_pieces:
            return True
        if flow.is_stamped:
            outcome = self._delivery.offer(record, zre.WHISPER, stamp, content)
        elif self._groups.reaches(record, flow.group):
            outcome = self._delivery.offer(record, zre.SHOUT, zre.encode_shout(flow.group), content)
        else:
            outcome = self._guests.shout_to(flow.peer, flow.group, content)
        return outcome is not Outcome.BLOCKED

    def _waits_for_pieces(self, flow: Flow, content: Content | None) -> bool:
        return (flow.is_in_pieces or _size(content) > self._delivery.large) and flow.peer in self._transfers.waiting()

    # -- acknowledgements and losses -----------------------------------------------------------------------------

    def check_overdue(self, now: float) -> bool:
        """Periodic check: probe readers with a NOTICE if their acknowledgement is overdue. Returns whether any message
        is unacknowledged."""
        unacknowledged = [flow for flow in self._flows() if flow.flights and flow.is_stamped]
        for flow in unacknowledged:
            if flow.flights[-1][1] + _LOSS_TIMEOUT <= now:
                self._notify(flow, now)
        return self.rounds.check_overdue(now) or bool(unacknowledged)

    def _on_got(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        got = decode_extension(Got, frames[1])
        flow = self._flow(record.peer, got.group)
        if flow is None or not flow.is_stamped:
            return
        flights, had_turn = len(flow.flights), _is_large(flow.last)
        flow.acknowledge(got.number, now)
        if got.asked_at is not None:
            flow.on_reply(got.asked_at, now)
            is_missing = flow.flights and flow.flights[-1][1] + _LOSS_TIMEOUT <= got.asked_at
            # A NOTICE overtakes messages that are queued or being sent in pieces. If the message is still there, the
            # reply does not show that it was lost.
            if is_missing and not self._waits_for_pieces(flow, flow.last) and not _is_queued(record, flow):
                self._on_lost(flow, now)
        if len(flow.flights) < flights:
            waiting = self._flows_to(flow.peer) if had_turn else [flow]
            for one in sorted(waiting, key=lambda one: one.number):
                self._advance(one, now)

    def _on_lost(self, flow: Flow, now: float) -> None:
        flow.flights.clear()
        if flow.held is None and flow.last is not None and flow.resends < _MAX_RETRANSMISSIONS:
            if self._offer(flow, flow.last_stamp, flow.last):
                flow.resends += 1
                self.resent += 1
            flow.flights.append((flow.number, now))
        else:
            flow.last = None

    # -- readers that come and go --------------------------------------------------------------------------------

    def _on_want(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        groups = dict.fromkeys(decode_extension(Want, frames[1]).groups)
        if not record.extensions or len(groups) > self._max_groups:
            raise DecodeError("WANT was not negotiated, or has too many groups")
        for flow in self._flows_to(record.peer):
            if flow.group in self._groups.live:
                flow.is_subscribed = False
            elif flow.group not in groups:
                if not flow.group or self._groups.reaches(record, flow.group):
                    self._send_held(flow)
                self._end(flow, Fate.EXPIRED)
        self._begin(record, groups)

    def on_subscriptions(self, record: PeerRecord, text: str) -> None:
        """Apply the subscriptions in a reader's HELLO or JOIN, which say for which groups it wants only the newest
        message. They are valid until the reader's first WANT message replaces them."""
        if record.extensions and len(self._flows_to(record.peer)) < self._max_groups:
            self._begin(record, covered(read_subscriptions(text), *self._own, record.groups))

    def _begin(self, record: PeerRecord, groups: Iterable[str]) -> None:
        for group in groups:
            if self._flow(record.peer, group) is None:
                self.conflated.setdefault(group, {})[record.peer] = Flow(record.peer, group)
            self.conflated[group][record.peer].is_subscribed = True

    def on_leave(self, peer: PeerId, group: str) -> None:
        """Drop the held shout for a peer that has left a live group."""
        if (flow := self._flow(peer, group)) is not None and not flow.is_subscribed:
            self._end(flow, Fate.EXPIRED)

    def _end(self, flow: Flow, fate: Fate) -> None:
        if flow.held is not None:
            self._counters.ledger.settle(1, fate)
            self._skipped[flow.peer] += 1
        flow.held = flow.last = None
        del self.conflated[flow.group][flow.peer]
        if not self.conflated[flow.group]:
            del self.conflated[flow.group]

    def before_stop(self, record: PeerRecord) -> None:
        for flow in self._flows_to(record.peer) if self.conflated and record.identity is not None else ():
            # Forget the throughput, so that the message is not sent with a small window. The node is stopping, and
            # would not read the acknowledgements that the later pieces wait for.
            flow.rates = ()
            self._send_held(flow)

    def left(self, record: PeerRecord) -> None:
        for flow in self._flows_to(record.peer):
            self._delivery.losses.skip(record, int(flow.held is not None))
            self._end(flow, Fate.REFUSED)
        self._skipped.pop(record.peer, None)

    def stop(self) -> None:
        for flow in list(self._flows()):
            self._end(flow, Fate.REFUSED)


def _is_queued(record: PeerRecord, flow: Flow) -> bool:
    return record.queue is not None and record.queue.has(flow.last_stamp)


def _is_large(content: Content | None) -> bool:
    return _size(content) > _MAX_BYTES_WITHOUT_TURN


def _size(content: Content | None) -> int:
    return sum(map(len, content or ()))
