"""Turns the news of lost messages from or to guests into Gap events, for the program, guests and bridges concerned."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from zyre.core.dispatch import ForGuests
from zyre.core.guests import loss_notice
from zyre.core.guests.entries import label_for, read_label
from zyre.core.guests.table import GuestRecord, GuestTable, stream_to
from zyre.core.lossless.sender import LosslessSender
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.errors import DecodeError
from zyre.events import Gap
from zyre.identity import PeerId
from zyre.wire.guests import RelayedShout, RelayedWhisper
from zyre.wire.lossless import ANY_GROUP

__all__ = ["GuestLosses"]

#: Tolerance when this node compares its own age with the time for which a sender in another site has known it.
_AGE_TOLERANCE_SECONDS: Final = 3


class GuestLosses(Component):
    """In all methods, ``receiver`` is the guest that has lost the messages, or None for this node and all members."""

    def __init__(self, shared: Shared, reach: Reach, table: GuestTable, lossless: LosslessSender) -> None:
        super().__init__(shared)
        self._identity, self._name = shared.profile.identity, shared.profile.name
        self._reach, self._table, self._lossless = reach, table, lossless
        self.started_at = self.now = 0.0
        """The time of this node's start, and of the last sweep or change of guests."""

    def take(self, record: PeerRecord, losses: Sequence[tuple[str, int]]) -> tuple[tuple[str, int], ...]:
        """Report those counts in the notice of a lossless stream that concern guests, and return the others. Raises
        DecodeError."""
        others = []
        for label, count in losses:
            peer, group, receiver = read_label(label)
            receiver = None if receiver == self._identity else receiver
            guest = None if peer is None else self._table.of(record.peer).get(peer)
            if guest is None and receiver is None and not self._is_only_for_guests(group):
                others.append((group, count))
            elif guest is None and peer is not None and receiver is not None and self._directory.trust.admits(record):
                self._report_for_former_gateway(record, peer, group, receiver, count)
            else:
                self._report(guest or record, group, receiver, count)
        return tuple(others)

    def _report_for_former_gateway(
        self, gateway: PeerRecord, sender: PeerId, group: str, receiver: PeerId, count: int
    ) -> None:
        """Report the messages of a third peer, which a guest's former gateway could not deliver."""
        if sender == self._identity:
            self._table.give(ForGuests(receiver, Gap(sender, self._name, count, ((group, count),))))
        else:
            known = self._table.by_id.get(sender) or self._directory.by_id.get(sender)
            self._report(known or gateway, group, receiver, count)

    def tell_new_gateway(self, sender: PeerId, receiver: PeerId, count: int, group: str = "") -> None:
        """Report lost messages to a guest that has moved to another gateway. They are not forwarded, because the
        sender's later messages may have arrived there already."""
        guest = self._table.by_id.get(receiver)
        if guest is not None and not guest.is_far:
            label = label_for(receiver, sender, group)
            self._lossless.post_losses(guest.peer.via, self._reach.receiver(guest.peer.via), {label: count})

    def on_unknown_sender(self, gateway: PeerRecord, message: RelayedWhisper | RelayedShout) -> None:
        """Report the message of a guest that has left while this node was cut off, as a loss of its gateway."""
        if isinstance(message, RelayedWhisper):
            receiver = PeerId.parse(message.receiver)
            self._report(gateway, "", None if receiver == self._identity else receiver, 1)
        elif self._groups.is_wanted(message.group) or self._is_only_for_guests(message.group):
            self._report(gateway, message.group, None, 1)

    def _is_only_for_guests(self, group: str) -> bool:
        if group in ("", ANY_GROUP) or self._groups.is_wanted(group):
            return False
        return self._identity in self._table.receivers(group)

    def _report(self, sender: PeerRecord | GuestRecord, group: str, receiver: PeerId | None, count: int) -> None:
        """Report messages that were lost within this site."""
        gap = Gap(sender.peer, sender.name, count, ((group, count),))
        guest = None if receiver is None else self._table.of(self._identity).get(receiver)
        if receiver is not None and guest is None:
            self.tell_new_gateway(sender.peer, receiver, count, group)
        elif guest is not None and group:
            self._table.give(ForGuests(receiver, gap))
        elif isinstance(sender, GuestRecord) and (guest is None or not guest.is_far):
            # The reorder buffer must know, or it would report the messages again when the next number arrives.
            self._table.order.give_up((sender.peer, group) if group else stream_to(sender.peer, receiver), 0, count)
            if group:
                self._table.give(ForGuests(None, gap, is_repeated=True))
        elif receiver is not None or self._is_only_for_guests(group):
            self._table.give(ForGuests(receiver, gap))
        else:
            self._events.append(gap)

    def on_shouted_notice(self, sender: GuestRecord, group: str, content: Sequence[bytes]) -> None:
        """Handle a bridge's notice of dropped shouts; see ``loss_notice``."""
        with suppress(DecodeError):
            notice = loss_notice.decode(content)
            self._table.order.give_up((sender.peer, group), notice.number, notice.messages)

    def on_whispered_notice(self, sender: GuestRecord, receiver: PeerId | None, content: Sequence[bytes]) -> None:
        """Handle a bridge's notice of dropped whispers, or a sender's notice for a receiver that has returned."""
        try:
            number, messages, unsent, seconds, group = loss_notice.decode(content)
        except DecodeError:
            return
        table, stream = self._table, (sender.peer, group) if group else stream_to(sender.peer, receiver)
        # This node's clock may have stood still during a sleep, so its memory of the sender counts, too.
        is_old_enough = self.now - self.started_at + _AGE_TOLERANCE_SECONDS >= seconds
        is_same_process = is_old_enough or table.order.knows(stream) or table.join_snapshots.was_cut_off(sender.peer)
        if not (is_same_process and table.is_wanted(stream[1])):
            return
        table.order.give_up(stream, number, messages)
        gap = Gap(sender.peer, sender.name, unsent, ((group, unsent),))
        if unsent and receiver is None:
            self._events.append(gap)
        elif unsent and not self._groups.is_wanted(group):  # otherwise the guest gets the Gap of this node
            table.give(ForGuests(receiver, gap))
