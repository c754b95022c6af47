"""Accounts for the shouts that are on their way while a guest moves from one gateway to another.

Each sender learns of the move at its own time, and marks that place in its lossless streams to both gateways. The
former gateway answers for the shouts before the mark: if the guest has already left, it reports them as lost. The new
gateway answers for those after the mark. So no shout can reach the guest through both.

The mark for the former gateway is a ``Rerouted``. For the new one, it is the sender's acknowledgement of the move.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from zyre.core.dispatch import ForGuests
from zyre.core.guests.entries import GuestEntry
from zyre.core.guests.limits import GRACE_PERIOD
from zyre.core.guests.losses import GuestLosses
from zyre.core.guests.table import GuestRecord, GuestTable
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.durable_sender import EXTENSION as DURABLE
from zyre.core.messaging.outcome import FORCED
from zyre.core.newest.wire import is_skippable
from zyre.core.part import Component, Shared
from zyre.core.peers.reach import Reach
from zyre.core.timers import NEVER
from zyre.events import Gap, Shout
from zyre.identity import PeerId
from zyre.large_content import frames_of
from zyre.wire.guests import Rerouted, encode
from zyre.wire.lossless import ANY_GROUP

__all__ = ["Moves"]


@dataclass(slots=True)
class _Watch:
    """A sender and this node disagree on whether a guest is here."""

    edition: float
    """The change to this node's guests that the sender has not acknowledged yet; NEVER if the sender is ahead."""
    ends_at: float = NEVER
    reported: set[tuple[PeerId, str]] = field(default_factory=set)
    """The origins and groups for which the guest has got a gap in place of withheld shouts."""


class Moves(Component):
    """The moves from and to this node that not all senders have followed yet."""

    def __init__(
        self, shared: Shared, reach: Reach, table: GuestTable, lossless: LosslessSender, losses: GuestLosses
    ) -> None:
        super().__init__(shared)
        self._identity, self._name = shared.profile.identity, shared.profile.name
        self._reach, self._table, self._lossless, self._losses = reach, table, lossless, losses
        self.watches: dict[PeerId, dict[PeerId, _Watch]] = {}
        """By sending node, and then by guest."""
        self._doubted: dict[PeerId, None] = {}
        """The guests that get a gap with the next sweep. While they are being added, they cannot get events."""

    def mark(self, moved: Sequence[tuple[GuestRecord, PeerId]]) -> None:
        """Tell the former gateways that this node's further shouts for these guests go to their new ones."""
        for guest, former in moved:
            if not guest.is_far and former != guest.peer.via:
                entry = GuestEntry(encode(Rerouted(guest.peer.octets, guest.claim)))
                if (record := self._reach.receiver(former)) is not None:
                    self._lossless.post(record, entry, FORCED)
                else:
                    self._lossless.post_to_absent(former, entry)

    def begin(self, guest: GuestRecord, edition: int, told: Collection[PeerId]) -> None:
        """Wait for the marks of the senders. The guest has just come or gone, which the peers ``told`` were sent as the
        change ``edition``."""
        earlier = {peer: watches.pop(guest.peer) for peer, watches in self.watches.items() if guest.peer in watches}
        has_left = guest.peer.via != self._identity
        for peer in () if guest.is_far else (*told, *self._lossless.absent.peers):
            if not (has_left and peer in earlier and earlier[peer].edition == NEVER):
                self.watches.setdefault(peer, {})[guest.peer] = _Watch(edition)
        if not guest.is_far and (guest.groups or guest.peer in self._table.followers.by_id):
            self._report_unmarked(guest)

    def _report_unmarked(self, guest: GuestRecord) -> None:
        """Give a guest a gap without a count if some shouts to it travel outside of the lossless streams. No mark tells
        whether one of those was on its way."""
        peers = list(self._directory.ready())
        # A gateway with a store gets durable shouts in a stream of their own, and passes them on to its guests.
        is_durable = any(DURABLE in record.extensions for record in peers)
        if guest.peer.via != self._identity:
            if is_durable:
                self._losses.tell_new_gateway(self._identity, guest.peer, 0, ANY_GROUP)
        elif is_durable or self._directory.listed or not all(record.extensions for record in peers):
            self._doubted[guest.peer] = None

    def on_rerouted(self, sender: PeerId, mark: Rerouted, now: float) -> None:
        if (guest := self._table.by_id.get(PeerId.parse(mark.uuid))) is None:
            return
        if guest.peer.via != self._identity:
            self.watches.get(sender, {}).pop(guest.peer, None)
        elif mark.claim >= guest.claim and not guest.is_far:
            # The new gateway may die before this node hears of the move, so the guest must not stay muted.
            self.watches.setdefault(sender, {})[guest.peer] = _Watch(NEVER, now + GRACE_PERIOD)

    def on_noted(self, sender: PeerId, edition: int, now: float) -> None:
        watches = self.watches.get(sender, {})
        for guest in [guest for guest, watch in watches.items() if watch.edition <= edition]:
            if guest in self._table.of(self._identity):
                del watches[guest]
            else:  # by then, the sender has either followed the guest or removed it
                watches[guest].ends_at = min(watches[guest].ends_at, now + GRACE_PERIOD)

    def sweep(self, now: float) -> None:
        for peer in self._doubted:
            self._table.give(ForGuests(peer, Gap(self._identity, self._name, 0, ((ANY_GROUP, 0),))))
        self._doubted.clear()
        for sender, watches in list(self.watches.items()):
            for guest in [
                one for one, watch in watches.items() if now >= watch.ends_at or one not in self._table.by_id
            ]:
                del watches[guest]
            if not watches or (self._reach.receiver(sender) is None and sender not in self._lossless.absent.peers):
                del self.watches[sender]

    def sift(self, sender: PeerId, first: int) -> None:
        """Check the new events from the index ``first`` on, which the lossless stream of a node has just caused."""
        events: list[Any] = self._events
        arrived, events[first:] = events[first:], []
        for item in arrived:
            is_for_members = isinstance(item, ForGuests) and item.guest is None and not item.is_repeated
            event = item.event if is_for_members else item
            if isinstance(event, Shout):
                self._on_shout(sender, event)
            elif isinstance(event, Gap):
                for group, count in event.groups:
                    for guest, _ in self._watched(sender, event.peer, group):
                        if group and guest.peer.via != self._identity:
                            self._losses.tell_new_gateway(event.peer, guest.peer, count, group)
            events.append(item)

    def _on_shout(self, sender: PeerId, shout: Shout) -> None:
        is_reported = is_skippable(frames_of(shout))  # a request ends with a timeout instead
        for guest, watch in self._watched(sender, shout.peer, shout.group):
            if guest.peer.via != self._identity:
                if is_reported:
                    self._losses.tell_new_gateway(shout.peer, guest.peer, 1, shout.group)
                continue
            # The other gateway may have delivered this shout, or may die before it does. So the count is unknown.
            if is_reported and (shout.peer, shout.group) not in watch.reported:
                watch.reported.add((shout.peer, shout.group))
                self._table.give(ForGuests(guest.peer, Gap(shout.peer, shout.name, 0, ((shout.group, 0),))))
            self._table.give(ForGuests(guest.peer, shout, is_withheld=True))

    def _watched(self, sender: PeerId, origin: PeerId, group: str) -> Iterator[tuple[GuestRecord, _Watch]]:
        """The watched guests that may get a shout of ``origin``, which is the node ``sender`` or one of its guests."""
        watches = self.watches.get(sender, {})
        for guests in self._table.receivers(group).values():
            for peer in sorted(watches.keys() & guests.keys()):
                if peer != origin and not self._table.withholds(guests[peer], origin, group):
                    yield guests[peer], watches[peer]
