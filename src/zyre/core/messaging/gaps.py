"""Detects lost messages without a number that sequence numbers cannot reveal (protocol extension ``gaps``).

Sequence numbers start again on each connection. So they do not reveal the loss of the last messages on a connection
that has ended, of the messages in its queue, or of the shouts that a peer missed while it was removed.

Therefore sender and receiver also count their messages across all connections. Whenever messages may have been lost,
the sender sends its count (TOTAL), in order with its other messages, and retransmits it until the receiver acknowledges
it. The receiver reports the difference from its own count as a Gap event. In a large cluster, the total for a peer
without a connection travels with the relayed shouts.

After an Exit event, the counts are kept for as long as ``Absences`` remembers the peer.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from zyre.core.admission.views import STRANGERS
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.absences import Absences, CutOff
from zyre.core.messaging.send_queue import LossCounter
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.followers import PATTERNS_HEADER, Subscription
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.events import Event, ExitReason, Gap
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.patterns import is_own_group
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.gaps import TOTAL, TOTAL_OK, Total, TotalOk

__all__ = ["MAX_NAMED_GROUPS", "Gaps"]

#: A function that looks for a peer's lost shouts among the stored copies of relayed shouts; see ``overlay.copies``.
RecoverShouts: TypeAlias = Callable[[PeerId, int, range], Iterable[tuple[int, list[Event]]]]
#: If a peer returns after this node has deleted its message counts, all its earlier messages would look lost. To avoid
#: that false Gap event, the node remembers for this many peers that it has deleted their counts. If a peer returns even
#: later, the program may get a Gap for messages that did arrive, which is better than an unreported loss.
_MAX_FORGOTTEN_PEERS: Final = 256
#: A Gap of a large cluster does not tell the groups of its shouts. So that it also reaches a subscription that has had
#: no value of the sender yet, nodes remember up to this many of the groups to which a sender shouts.
MAX_NAMED_GROUPS: Final = 64


@dataclass(slots=True)
class Pair:
    """The message counts between this node and one process of a peer, summed over their earlier connections. The counts
    for the current connection are in the peer's ``DeliveryCounters``."""

    incarnation: int
    # messages to the peer
    sent: int = 0
    skipped: int = 0
    # messages from the peer
    settled: int = 0
    """Number of the peer's messages that have arrived, or have already been reported as lost."""
    skipped_by_peer: int = 0
    serial: int = 0
    """Serial number of the last total that the peer has sent."""
    reported: int = 0
    """Number of lost messages that sequence numbers have revealed on the current connection since the peer's last
    total. They are subtracted from the next total, so that no loss is reported twice."""
    groups: tuple[str, ...] = ()
    """The groups in the peer's last total."""
    broken_at: int | None = None
    """How many of the peer's messages were accounted for when its sequence was first interrupted after its last total;
    None if there was no interruption."""


class Gaps(Part, LossCounter):
    """Sends each peer the total number of messages to it, and compares the peer's totals with what has arrived."""

    def __init__(
        self, shared: Shared, await_entries: Callable[[Part], None], recover: RecoverShouts, lossless: LosslessSender
    ) -> None:
        super().__init__(shared)
        self._lossless = lossless
        self.numbering_peers: Container[PeerId] = ()
        """The peers that have sent numbered messages; set by the node."""
        self._process = shared.profile.identity, shared.profile.incarnation
        self._await_entries = await_entries
        self._recover = recover
        self.absences = Absences(shared.profile.config.limits.peers)
        self._pairs: dict[PeerId, Pair] = {}
        self._forgotten: dict[PeerId, int] = {}
        """The peers for which the counts were deleted most recently, each with its incarnation."""
        self._serial = 0
        self._shouted: dict[str, None] = {}
        """The groups of this node's latest shouts in a large cluster."""
        self._unconfirmed: dict[PeerId, int] = {}
        """The connected peers that must still acknowledge a total. The value is the serial number at the time of the
        possible loss: only the acknowledgement of a later total counts."""
        self._cut_off: dict[PeerId, None] = {}
        """The peers that may have lost messages, either when their last connection ended or while they had none."""
        self._delivery.losses = self
        self._delivery.on_refused[TOTAL] = self._on_refused

    def handlers(self) -> Mapping[int, Handler]:
        return {TOTAL: self._on_total, TOTAL_OK: self._on_total_ok}

    def _pair(self, peer: PeerId, incarnation: int) -> Pair:
        pair = self._pairs.get(peer)
        if pair is None or pair.incarnation != incarnation:
            pair = self._pairs[peer] = Pair(incarnation)
            self._await_entries(self)
        return pair

    def _pair_of(self, record: PeerRecord) -> Pair:
        return self._pair(record.peer, record.incarnation)

    def _forget(self, peer: PeerId) -> None:
        if (pair := self._pairs.pop(peer, None)) is not None:
            self._forgotten[peer] = pair.incarnation
            if len(self._forgotten) > _MAX_FORGOTTEN_PEERS:
                del self._forgotten[next(iter(self._forgotten))]
        self._cut_off.pop(peer, None)

    # -- peers that come and go ----------------------------------------------------------------------------------

    def on_exit(self, peer: Peer, incarnation: int, reason: ExitReason, quiet_at: float = -NEVER) -> None:
        if peer.extensions and incarnation and reason != "left":
            self._await_entries(self)
            for oldest in self.absences.begin(peer, incarnation, len(self._directory.listed)):
                self._forget(oldest)
                self._lossless.forget(oldest)
            self._lossless.on_exit(peer, incarnation, reason)
            if reason in ("expired", "unreachable") and quiet_at != -NEVER:
                self.absences.cut_off[peer.uuid] = CutOff(peer, quiet_at)
                if (subscription := self._groups.followers.by_id.get(peer.uuid)) is not None:
                    self.absences.add_follower(peer.uuid, subscription)

    def on_return(self, peer: Peer, incarnation: int) -> None:
        """Handle the return of a peer that was removed without a goodbye. The shouts that it has missed are added to
        the count of messages for it, so that it gets a Gap event."""
        self._lossless.on_return(peer, incarnation)
        missed = self.absences.end(peer, incarnation)
        if missed is None:
            self._forget(peer.uuid)
        elif missed or self.groups_for(peer) or (peer.uuid in self._pairs and self._pairs[peer.uuid].sent):
            self._skip_unconnected(peer.uuid, incarnation, missed)

    def entered(self, record: PeerRecord, now: float) -> None:
        if (absence := self.absences.peers.get(record.peer)) is not None:
            if absence.incarnation == record.incarnation:
                record.is_first_link = False
            self.on_return(record.to_public(), record.incarnation)
        self.doubt(record)
        self.send_total(record)

    def disconnected(self, record: PeerRecord) -> None:
        if self._unconfirmed.pop(record.peer, None) is not None:
            self._cut_off[record.peer] = None
        if _counts(record) and (_received(record) or record.peer in self._pairs):
            self.on_interruption(record)
            self._pair_of(record).settled += _received(record)

    def left(self, record: PeerRecord) -> None:
        self.disconnected(record)
        self.unlisted(record.peer)

    def unlisted(self, peer: PeerId) -> None:
        if peer not in self.absences.peers:
            self._forget(peer)

    # -- messages to peers ---------------------------------------------------------------------------------------

    def note_shout(self, group: str) -> None:
        if group not in self._shouted and not is_own_group(group):
            self._shouted[group] = None
            if len(self._shouted) > MAX_NAMED_GROUPS:
                del self._shouted[next(iter(self._shouted))]

    def groups_for(self, peer: Peer | PeerRecord | None) -> tuple[str, ...]:
        """The groups for a peer's total. Other nodes may forward the total, so it names no hidden group."""
        if peer is None or not self._shouted:
            return ()
        patterns = Subscription(peer.headers.get(PATTERNS_HEADER, ""), None)
        wanted = (group for group in self._shouted if group in peer.groups or patterns.selects(group))
        return tuple(group for group in wanted if not self._views.hides(STRANGERS, group))

    def groups_of(self, peer: PeerId) -> tuple[str, ...]:
        """The groups that a peer has named in its last total."""
        return self._pairs[peer].groups if peer in self._pairs else ()

    def on_closing(self, record: PeerRecord, queued: int) -> None:
        if _counts(record) and (sent := _offered(record) + queued):
            self._pair_of(record).sent += sent
            if queued or record.counters.unsettled:
                self._cut_off[record.peer] = None
            if record.state is READY:
                self.doubt(record)

    def skip(self, record: PeerRecord, messages: int) -> None:
        if _counts(record) and messages:
            self._pair_of(record).skipped += messages
            self.doubt(record)

    def skip_listed(self, peer: PeerId, messages: int) -> None:
        entry = self._directory.listed.get(peer)
        if entry is not None and entry.public is not None:
            self._skip_unconnected(peer, entry.incarnation, messages)

    def _skip_unconnected(self, peer: PeerId, incarnation: int, messages: int) -> None:
        self._pair(peer, incarnation).skipped += messages
        self._cut_off[peer] = None

    def accepted(self, record: PeerRecord) -> int:
        """Number of messages to the peer's current process that were sent or queued so far, on all connections."""
        pair = self._pairs.get(record.peer)
        return (pair.sent if pair else 0) + _offered(record) + (record.queue.unnumbered if record.queue else 0)

    def doubt(self, record: PeerRecord) -> None:
        if not _counts(record) or not (_offered(record) or record.peer in self._pairs):
            return
        pair = self._pair_of(record)
        if _offered(record) or pair.sent or pair.skipped or self.groups_for(record):
            self._unconfirmed[record.peer], record.owes_total = self._serial, True

    def send_total(self, record: PeerRecord) -> None:
        # Do not send a total while the connection is full. It would wait in the backlog, which is sent before queued
        # messages, so it could overtake messages that it counts and cause a false Gap.
        if record.owes_total and not (record.blocked or record.on_hold):
            record.owes_total = False
            self._delivery.send(record, TOTAL, encode_extension(self._total_for(record.peer)))

    def _total_for(self, peer: PeerId) -> Total:
        pair, record = self._pairs[peer], self._directory.by_id.get(peer)
        self._serial += 1
        listed = self._directory.listed.get(peer)
        groups = self.groups_for(record if listed is None else listed.public)
        return Total(peer, pair.incarnation, self._serial, pair.sent + _offered(record), pair.skipped, groups)

    def _on_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        record.owes_total = True

    def _on_total_ok(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        serial = decode_extension(TotalOk, frames[1]).serial
        if serial > self._unconfirmed.get(record.peer, serial):
            del self._unconfirmed[record.peer]
            self._cut_off.pop(record.peer, None)

    def retransmit_totals(self, now: float) -> bool:
        """Periodic check: retransmit the totals that peers have not acknowledged. Returns whether there are any."""
        for peer in self._unconfirmed:
            record = self._directory.by_id[peer]
            record.owes_total = True
            self.send_total(record)
        return bool(self._unconfirmed)

    def unreached(self) -> list[PeerId]:
        """The peers that may have lost messages and so need this node's total, but have no connection that could carry
        it."""
        if not self._cut_off:
            return []
        records = ((peer, self._directory.by_id.get(peer)) for peer in self._cut_off)
        return [peer for peer, record in records if record is None or record.state is not READY or record.awaits_hello]

    def take_totals(self) -> tuple[Total, ...]:
        """Return the totals for the peers that have no connection (``unreached``). The caller sends them through
        relays."""
        peers = self.unreached()
        for peer in peers:
            del self._cut_off[peer]
        return tuple(map(self._total_for, peers))

    # -- messages from peers -------------------------------------------------------------------------------------

    def on_interruption(self, record: PeerRecord, reported: int = 0) -> None:
        if _counts(record):
            pair = self._pair_of(record)
            pair.reported = pair.reported + reported if reported else 0
            if pair.broken_at is None:
                pair.broken_at = pair.settled + _received(record)

    def is_retransmitting(self, peer: PeerId) -> bool:
        return peer in self.numbering_peers

    def awaited(self, group: str, mode: str, since: float) -> list[PeerId]:
        """Like ``Absences.awaited``, but without the peers that a private group excludes."""
        peers, cut_off = self.absences.awaited(group, mode, since), self.absences.cut_off
        return [peer for peer in peers if not self._groups.excludes(cut_off[peer].peer, group)]

    def on_forbidden(self, record: PeerRecord, messages: int) -> None:
        if _counts(record):
            self._pair_of(record).settled += messages

    def _on_total(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        total = decode_extension(Total, frames[1])
        self._delivery.send_past(record, TOTAL_OK, encode_extension(TotalOk(total.serial)))
        if not _counts(record) or not self._is_new_total(total, pair := self._pair_of(record)):
            return
        was_forgotten = self._forgotten.get(record.peer) == record.incarnation
        if was_forgotten and record.is_first_link and not _received(record):
            # This node has deleted its counts for the peer, so the messages in this total may well have arrived
            # earlier. Accept the total as the new starting point instead of reporting a Gap.
            pair.settled, pair.skipped_by_peer = total.sent, total.skipped
        record.is_first_link = False
        self._compare(record.peer, record.name, total)

    def on_relayed_totals(self, peer: PeerId, name: str, incarnation: int, totals: Iterable[Total]) -> bool:
        """Handle the counts of sent messages (totals) that ``peer`` has attached to its relayed shouts. A peer in a
        large cluster does that when it has closed its connections.

        Returns whether some messages that the peer had sent directly to this node are missing.
        """
        total = next((one for one in totals if one.receiver == self._process[0]), None)
        if total is None or not self._is_new_total(total, pair := self._pair(peer, incarnation)):
            return False
        missing = total.sent - pair.settled - _received(self._directory.by_id.get(peer))
        if missing >= 0:
            # If ``missing`` is negative, more has arrived than the peer had sent when it took this total. The peer has
            # then connected again and will send a newer total, so this one is ignored.
            pair.reported = 0
            self._compare(peer, name, total)
        return missing > 0

    def _is_new_total(self, total: Total, pair: Pair) -> bool:
        return (total.receiver, total.incarnation) == self._process and total.serial > pair.serial

    def _compare(self, peer: PeerId, name: str, total: Total) -> None:
        """Compare a peer's total with the messages that have arrived, and report the difference as a Gap event."""
        pair = self._pairs[peer]
        pair.groups = total.groups[:MAX_NAMED_GROUPS]
        settled = pair.settled + _received(self._directory.by_id.get(peer))
        pair.settled += total.sent - settled
        if settled < total.sent and pair.broken_at in (None, settled):
            # Only the peer's last messages are missing, so it is known which ones they are. If some were shouts that
            # were also relayed through the cluster, recover them from the copies that this node has stored.
            for place, events in self._recover(peer, pair.incarnation, range(settled + 1, total.sent + 1)):
                self._report(peer, name, place - 1 - settled)
                self._events += events
                settled = place - 1 + len(events)
        lost, skipped = total.sent - settled - pair.reported, total.skipped - pair.skipped_by_peer
        self._report(peer, name, max(0, lost) + max(0, skipped))
        pair.serial, pair.skipped_by_peer, pair.reported, pair.broken_at = total.serial, total.skipped, 0, None

    def _report(self, peer: PeerId, name: str, missed: int) -> None:
        if missed > 0:
            self._counters.missed += missed
            self._events.append(Gap(peer, name, missed))
            self._delivery.notify_services(peer)


def _counts(record: PeerRecord) -> bool:
    return bool(record.extensions and record.incarnation)


def _offered(record: PeerRecord | None) -> int:
    return 0 if record is None or record.counters_if_any is None else record.counters_if_any.unnumbered


def _received(record: PeerRecord | None) -> int:
    return 0 if record is None or record.counters_if_any is None else record.counters_if_any.received
