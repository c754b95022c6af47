"""Reports lost best-effort messages that sequence numbers cannot show (protocol extension ``gaps``).

Sequence numbers begin again on each connection. So they miss the last messages on a connection that has ended, the
messages in its queue, and the shouts of a node to a peer that it has removed.

So two processes count their messages over all connections. Whenever some may be lost, the sender tells its total, in
order with its messages, until the receiver confirms it. The difference to the receiver's count is a Gap event. In a
large cluster, the total for a peer without a connection travels with the relayed shouts.

The counts outlast an Exit event for as long as ``Absences`` remembers the peer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, TypeAlias

from zyre.core.messaging.absences import Absences, CutOff
from zyre.core.messaging.send_queue import LossCounter
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.events import Event, ExitReason, Gap
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.light.dataclasses import dataclass
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.gaps import EXTENSION, TOTAL, TOTAL_OK, Total, TotalOk

__all__ = ["Gaps"]

#: Finds lost shouts of a process among the relayed copies; see ``overlay.copies``.
RecoverShouts: TypeAlias = Callable[[PeerId, int, range], Iterable[tuple[int, list[Event]]]]
#: Number of peers of which the node remembers that it has dropped their counts. Few of them return, and those do so
#: soon. An older one may cause a Gap for messages that did arrive, which is better than a loss without one.
_MOST_FORGOTTEN: Final = 256


@dataclass(slots=True)
class Pair:
    """The messages between this node and one process of a peer. Those of the present connection are in its Account."""

    incarnation: int
    # messages to the peer
    sent: int = 0
    skipped: int = 0
    # messages from the peer
    settled: int = 0
    """Messages that have arrived, or were reported as lost."""
    skipped_by_peer: int = 0
    serial: int = 0
    """Of the peer's last total."""
    reported: int = 0
    """Messages in Gap events that sequence numbers of the present connection have caused since that total."""
    broken_at: int | None = None
    """The number of settled messages at the first interruption since that total."""


class Gaps(Part, LossCounter):
    """Tells peers this node's totals, and compares their totals with the messages that have arrived."""

    def __init__(self, shared: Shared, await_entries: Callable[[Part], None], recover: RecoverShouts) -> None:
        super().__init__(shared)
        self._process = shared.profile.identity, shared.profile.incarnation
        self._await_entries = await_entries
        self._recover = recover
        self.absences = Absences(shared.profile.config.limits.peers)
        self.counts_across_exits = True
        """False only in the replay of a journal whose version told no losses after an Exit event."""
        self._pairs: dict[PeerId, Pair] = {}
        self._forgotten: dict[PeerId, int] = {}
        """The incarnations of the last peers that have lost their ``Pair``."""
        self._serial = 0
        self._unconfirmed: dict[PeerId, int] = {}
        """Connected peers that must confirm a total, with a higher serial number than this one."""
        self._cut_off: dict[PeerId, None] = {}
        """Peers that may have lost messages while they had no connection, or with their last one."""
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
            if len(self._forgotten) > _MOST_FORGOTTEN:
                del self._forgotten[next(iter(self._forgotten))]
        self._cut_off.pop(peer, None)

    # -- peers that come and go ----------------------------------------------------------------------------------

    def on_exit(self, peer: Peer, incarnation: int, reason: ExitReason, quiet_at: float = -NEVER) -> None:
        if EXTENSION in peer.extensions and incarnation and reason != "left":
            self._await_entries(self)
            for oldest in self.absences.begin(peer, incarnation, len(self._directory.listed)):
                self._forget(oldest)
            if reason in ("expired", "unreachable") and quiet_at != -NEVER:
                self.absences.cut_off[peer.uuid] = CutOff(peer, quiet_at)
                if (subscription := self._groups.followers.by_id.get(peer.uuid)) is not None:
                    self.absences.add_follower(peer.uuid, subscription)

    def on_return(self, peer: Peer, incarnation: int) -> None:
        """Handle the Enter event of a peer that is in ``absences``."""
        missed = self.absences.end(peer, incarnation)
        if missed is None:
            self._forget(peer.uuid)
        elif missed or (peer.uuid in self._pairs and self._pairs[peer.uuid].sent):
            self._skip_unconnected(peer.uuid, incarnation, missed)

    def entered(self, record: PeerRecord, now: float) -> None:
        if (absence := self.absences.peers.get(record.peer)) is not None:
            if absence.incarnation == record.incarnation and self.counts_across_exits:
                record.is_first_link = False
            self.on_return(record.to_public(), record.incarnation)
        self.doubt(record)
        self.tell_total(record)

    def disconnected(self, record: PeerRecord) -> None:
        if self._unconfirmed.pop(record.peer, None) is not None:
            self._cut_off[record.peer] = None
        if _counts(record) and (_heard(record) or record.peer in self._pairs):
            self.on_interruption(record)
            self._pair_of(record).settled += _heard(record)

    def left(self, record: PeerRecord) -> None:
        self.disconnected(record)
        self.unlisted(record.peer)

    def unlisted(self, peer: PeerId) -> None:
        if peer not in self.absences.peers:
            self._forget(peer)

    # -- messages to peers ---------------------------------------------------------------------------------------

    def on_closing(self, record: PeerRecord, queued: int) -> None:
        if _counts(record) and (sent := _offered(record) + queued):
            self._pair_of(record).sent += sent
            if queued or record.account.unsettled:
                self._cut_off[record.peer] = None
            if record.state is READY:
                self.doubt(record)

    def skip(self, record: PeerRecord, messages: int) -> None:
        if _counts(record) and messages:
            self._pair_of(record).skipped += messages
            self.doubt(record)

    def skip_listed(self, peer: PeerId, messages: int) -> None:
        entry = self._directory.listed.get(peer)
        if entry is not None and entry.public is not None and EXTENSION in entry.public.extensions:
            self._skip_unconnected(peer, entry.incarnation, messages)

    def _skip_unconnected(self, peer: PeerId, incarnation: int, messages: int) -> None:
        self._pair(peer, incarnation).skipped += messages
        self._cut_off[peer] = None

    def accepted(self, record: PeerRecord) -> int:
        """Number of messages that the queues for a peer's process have accepted so far."""
        pair = self._pairs.get(record.peer)
        return (pair.sent if pair else 0) + _offered(record) + (record.queue.messages if record.queue else 0)

    def doubt(self, record: PeerRecord) -> None:
        if not _counts(record) or not (_offered(record) or record.peer in self._pairs):
            return
        pair = self._pair_of(record)
        if _offered(record) or pair.sent or pair.skipped:
            self._unconfirmed[record.peer], record.owes_total = self._serial, True

    def tell_total(self, record: PeerRecord) -> None:
        # A total must never wait in the backlog, where it would overtake messages that it counts.
        if record.owes_total and not (record.blocked or record.on_hold):
            record.owes_total = False
            self._delivery.send(record, TOTAL, encode_extension(self._total_for(record.peer)))

    def _total_for(self, peer: PeerId) -> Total:
        pair, record = self._pairs[peer], self._directory.by_id.get(peer)
        self._serial += 1
        return Total(peer, pair.incarnation, self._serial, pair.sent + _offered(record), pair.skipped)

    def _on_refused(self, record: PeerRecord, frames: Sequence[bytes]) -> None:
        record.owes_total = True

    def _on_total_ok(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        serial = decode_extension(TotalOk, frames[1]).serial
        if serial > self._unconfirmed.get(record.peer, serial):
            del self._unconfirmed[record.peer]
            self._cut_off.pop(record.peer, None)

    def look(self, now: float) -> bool:
        """Repeat the totals that are not confirmed. Returns whether there are any."""
        for peer in self._unconfirmed:
            record = self._directory.by_id[peer]
            record.owes_total = True
            self.tell_total(record)
        return bool(self._unconfirmed)

    def unreached(self) -> list[PeerId]:
        """The peers that need a total, and have no connection that could carry it."""
        if not self._cut_off:
            return []
        records = ((peer, self._directory.by_id.get(peer)) for peer in self._cut_off)
        return [peer for peer, record in records if record is None or record.state is not READY or record.awaits_hello]

    def take_totals(self) -> tuple[Total, ...]:
        """The totals for these peers. The caller relays them."""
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
                pair.broken_at = pair.settled + _heard(record)

    def on_forbidden(self, record: PeerRecord, messages: int) -> None:
        if _counts(record):
            self._pair_of(record).settled += messages

    def _on_total(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        total = decode_extension(Total, frames[1])
        self._delivery.send_past(record, TOTAL_OK, encode_extension(TotalOk(total.serial)))
        if not _counts(record) or not self._is_news(total, pair := self._pair_of(record)):
            return
        was_forgotten = self._forgotten.get(record.peer) == record.incarnation or not self.counts_across_exits
        if was_forgotten and record.is_first_link and not _heard(record):  # these messages may have arrived earlier
            pair.settled, pair.skipped_by_peer = total.sent, total.skipped
        record.is_first_link = False
        self._compare(record.peer, record.name, total)

    def on_relayed_totals(self, peer: PeerId, name: str, incarnation: int, totals: Iterable[Total]) -> bool:
        """Handle the totals of a present peer that has closed its connections to their receivers. Returns whether some
        messages on the one to this node have not arrived."""
        total = next((one for one in totals if one.receiver == self._process[0]), None)
        if total is None or not self._is_news(total, pair := self._pair(peer, incarnation)):
            return False
        missing = total.sent - pair.settled - _heard(self._directory.by_id.get(peer))
        if missing >= 0:  # otherwise there is a new connection, which brings a total of its own
            pair.reported = 0
            self._compare(peer, name, total)
        return missing > 0

    def _is_news(self, total: Total, pair: Pair) -> bool:
        return (total.receiver, total.incarnation) == self._process and total.serial > pair.serial

    def _compare(self, peer: PeerId, name: str, total: Total) -> None:
        """Tell the program about the messages in a total that have not arrived."""
        pair = self._pairs[peer]
        settled = pair.settled + _heard(self._directory.by_id.get(peer))
        pair.settled += total.sent - settled
        if settled < total.sent and pair.broken_at in (None, settled):  # so it is the last messages that are missing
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
            self._delivery.tell_services(peer)


def _counts(record: PeerRecord) -> bool:
    return EXTENSION in record.extensions and bool(record.incarnation)


def _offered(record: PeerRecord | None) -> int:
    return 0 if record is None or record.books is None else record.books.offered


def _heard(record: PeerRecord | None) -> int:
    return 0 if record is None or record.books is None else record.books.heard
