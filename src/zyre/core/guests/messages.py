"""Whispers and shouts from and to guests.

A guest, such as a browser page, sends and receives through the node that represents it, its *gateway*. Nodes with the
protocol extension ``services`` get a guest's message together with the guest's identity. To all other nodes, the
message seems to come from the gateway.

A node sends a shout at most once to each other node. The receiving node forwards it to its program and its guests if
they are in the group.

Between nodes, these messages travel in the lossless streams. A guest never waits: if a receiver is slow or absent, the
guest's messages go into the gateway's buffer. Requests, pieces of files and shouts to live groups are sent once.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from zyre.core.dispatch import Dispatch, ForGuests
from zyre.core.effects import DeliverEvents
from zyre.core.guests import initial_loss, loss_notice
from zyre.core.guests.absences import for_near_guests
from zyre.core.guests.entries import GuestEntry
from zyre.core.guests.losses import GuestLosses
from zyre.core.guests.moves import Moves
from zyre.core.guests.numbers import KnownNumbers, Stream
from zyre.core.guests.retained import may_pass
from zyre.core.guests.retransmission import RetransmissionBuffer, SentMessage, ShoutNumbers
from zyre.core.guests.table import GuestRecord, GuestTable, shout_of, stream_to, whisper_of
from zyre.core.guests.visibility import lists_as_private
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.outcome import BATCHED, BEST_EFFORT, FORCED, Care, Outcome
from zyre.core.newest.wire import is_skippable
from zyre.core.part import Component, Shared
from zyre.core.peers.followers import is_for_followers
from zyre.core.peers.lag import is_urgent
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.errors import DecodeError
from zyre.events import Event, new_shout, new_whisper
from zyre.identity import PeerId
from zyre.version import PROTOCOL
from zyre.wire import zre
from zyre.wire.bundle import Content
from zyre.wire.guests import SENDER, RelayedShout, RelayedWhisper, encode
from zyre.wire.retained import is_about_retained
from zyre.wire.services import is_service_message, stays_in_network

__all__ = ["GuestMessages"]

#: A shout to a live group with more bytes may travel in pieces, and be overtaken.
_MAX_ORDERED_LIVE_BYTES: Final = 63 << 10


class GuestMessages(Component):
    """Sends and receives the messages of guests. A node represents each guest, and is called its gateway."""

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        *,
        table: GuestTable,
        dispatch: Dispatch,
        lossless: LosslessSender,
        edition_of: Callable[[PeerId], int],
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        profile = shared.profile
        self._identity = profile.identity
        self._name = profile.name
        self._table = table
        self.by_group, self.followers = table.by_group, table.followers.by_id
        self._dispatch, self._lossless = dispatch, lossless
        self._numbers = table.numbers
        self._edition_of = edition_of
        self._recent = RetransmissionBuffer()
        self._shout_numbers = ShoutNumbers(self._number_shout)
        self._known_numbers = KnownNumbers()
        self.losses = GuestLosses(shared, reach, table, lossless)
        self.moves = Moves(shared, reach, table, lossless, self.losses)
        self.next_number = 0
        """Number for the next message that a guest of this node sends; 0 for none. When a bridge forwards a message
        from another network, it sets this to the message's original number, so that receivers recognise duplicates."""

    # -- messages of this node's program -------------------------------------------------------------------------

    def whisper(self, guest: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a whisper of this node's program to a guest, which any node may represent."""
        record = self._table.by_id.get(guest)
        return self._absent() if record is None else self._whisper_to(record, None, content, care=care)

    def shout(self, group: str, content: tuple[bytes, ...], care: Care) -> tuple[int, list[PeerId]]:
        """Send a shout of this node's program to those members of a group that are guests.

        If a guest's gateway is itself a member of the group, the gateway already gets the ordinary shout, and forwards
        it to its guests. Returns the number of guests that are reached, and the gateways with full queues.
        """
        members, reached, blocked = self._groups.receivers(group, (content,)), 0, []
        for gateway, guests in list(self._table.receivers(group, (content,)).items()):
            if self._is_served_later(gateway, group):
                continue
            outcome = Outcome.SENT if gateway in members else self.shout_to(gateway, group, content, care)
            reached += len(guests) if outcome is Outcome.SENT else 0
            if outcome is Outcome.BLOCKED:
                blocked.append(gateway)
        return reached, blocked

    def _is_served_later(self, gateway: PeerId, group: str) -> bool:
        """Whether a gateway has vanished, so that it gets the shouts from the buffer for absent subscribers. The shouts
        for a bridge must still get their numbers."""
        absentee = self._lossless.absent.peers.get(gateway)
        return absentee is not None and absentee.wants(group) and gateway not in self._table.bridges(group)

    def is_for_guests(self, absent: PeerId, group: str) -> bool:
        """Whether a shout to a node that has vanished is for its guests, and not for its program."""
        return absent in self._table.bridges(group) or self._table.absences.is_only_for_guests(absent, group)

    def _number_shout(self, group: str, content: Sequence[bytes]) -> int:
        return self._numbers.next(group, self.is_ordered(group, content))

    def is_ordered(self, group: str, content: Sequence[bytes]) -> bool:
        """Whether a message keeps its place among those of its sender on the way to another site."""
        if group in self._groups.live and sum(map(len, content)) > _MAX_ORDERED_LIVE_BYTES:
            return False
        return not is_urgent(content)

    def shout_to(self, gateway: PeerId, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a shout of this node's program to the guests of one node (their ``gateway``), which is not a member of
        the group itself."""
        if gateway != self._identity and gateway not in self._table.receivers(group, (content,)):
            return self._absent()
        bridges = self._table.bridges(group)
        # Shouts through bridges get a number, by which receivers recognise duplicates. But a bridge that is itself a
        # member of the group gets an ordinary shout, without a number. All copies of a shout must look the same, so in
        # that case the copies for the other bridges get no number either.
        has_number = gateway in bridges and self._groups.receivers(group, (content,)).keys().isdisjoint(bridges)
        number = self._shout_numbers.number_of(group, content, gateway) if has_number else 0
        if gateway == self._identity:
            self._give_now(None, new_shout(self._identity, self._name, group, content), number)
            return Outcome.SENT
        outcome = self._send_safely(gateway, RelayedShout(SENDER, group, number), content, care)
        if number and outcome is Outcome.BLOCKED:
            self._shout_numbers.take_back(group, content, gateway)
        return outcome

    def present_and_absent_gateways(self, group: str, content: Content) -> list[PeerId]:
        """The nodes that may have guests in a group, including those that have vanished. This node stands for the
        vanished peers of other sites, because it counts what they miss."""
        absences = self._table.absences
        own = (self._identity,) if absences.has_far(group) else ()
        return list(dict.fromkeys((*self._table.receivers(group, (content,)), *absences.gateways(group), *own)))

    def shout_to_guests(self, gateway: PeerId, group: str, content: Content, care: Care) -> None:
        """Send a shout only to the guests of a node, even if the node is a member itself, or keep it for them."""
        if gateway == self._identity:
            self._table.absences.count_durable(group)
        is_absent = gateway in self._table.absences.gateways(group)
        if is_absent and self._lossless.admits_absent(gateway, group):
            self._lossless.post_to_absent(gateway, for_near_guests(group, content))
        if not is_absent or gateway in self._table.bridges(group):
            self.shout_to(gateway, group, content, care)

    def _send_safely(
        self, gateway: PeerId, message: RelayedWhisper | RelayedShout, content: Sequence[bytes], care: Care = FORCED
    ) -> Outcome:
        """Send a message for a guest to its gateway, the node that represents it.

        If the guest is in another network behind a bridge, the message also goes into a retransmission buffer for a few
        seconds. It is retransmitted if another bridge takes the guest over in that time.
        """
        record = self._ready(gateway)
        outcome = Outcome.SENT if record is None else self._relay(record, message, content, care)
        if message.number and outcome is Outcome.SENT:
            self._recent.keep(SentMessage(gateway, message, content))
        elif record is None:
            group = message.group if isinstance(message, RelayedShout) else ""
            is_kept = care and group and self._is_lossless(group, content) and gateway not in self._table.bridges(group)
            if not (is_kept and self._lossless.post_to_absent(gateway, GuestEntry.of(message, content))):
                return self._absent()
        return outcome

    def retransmit(self, taken: Sequence[tuple[GuestRecord, PeerId]]) -> None:
        """Retransmit recent messages for guests that have moved to another gateway. ``taken`` has each guest with its
        former gateway.

        The former gateway may have died unnoticed, and lost these messages. They are retransmitted at once, so that no
        later message overtakes them.
        """
        self.moves.mark(taken)
        for gateway, sent in self._recent.missed_by(taken):
            if gateway == self._identity:
                self._give_again(sent)
            else:
                self._send_safely(gateway, sent.message, sent.content)

    def _give_again(self, sent: SentMessage) -> None:
        """Deliver a message to guests that another node has represented until a moment ago. The message was sent to
        that node, and may have been lost there."""
        message, content = sent.message, tuple(sent.content)
        sender = self._table.by_id.get(PeerId.parse(message.sender))
        origin, name = (self._identity, self._name) if sender is None else (sender.peer, sender.name)
        if isinstance(message, RelayedShout):
            event = new_shout(origin, name, message.group, content)
            self._table.give(ForGuests(None, event, message.number, is_repeated=True))
        else:
            self.give(PeerId.parse(message.receiver), new_whisper(origin, name, content), message.number)
        self._delivery.effects.append(DeliverEvents())

    def age(self, now: float) -> None:
        """Advance the timers for retransmission and reordering by one second. Called every second while guests are
        known."""
        self.losses.now = now
        self.moves.sweep(now)
        self._recent.age()
        self._shout_numbers.age()
        self._table.join_snapshots.age()
        self._table.order.age(self._table.is_wanted)
        self._send_loss_queries()

    def _send_loss_queries(self) -> None:
        queries = self._table.order.queries
        while queries:
            sender, query = queries.pop(0)
            is_own = not query.group or ("\0" not in query.group and self._groups.is_wanted(query.group))
            if is_own and (guest := self._table.by_id.get(sender)) is not None:
                self._whisper_to(guest, None, initial_loss.encode(query))

    def tell_returned(self, now: float) -> None:
        """Tell the peers of other sites that have just returned what they have missed."""
        self.losses.now, returned, self._table.returned = now, self._table.returned, []
        for guest in filter(None, map(self._table.by_id.get, returned)):
            guest.entered_at = now
            for peer, notice in self._table.absences.on_far_return(guest.peer, self._ready(guest.peer.via), now):
                sender = self._own(peer)
                if (sender or peer == self._identity) and not self._table.withholds(guest, peer, notice.group):
                    self._whisper_to(guest, sender, loss_notice.encode(notice))

    def _on_initial_loss(
        self, sender: PeerRecord | GuestRecord, receiver: GuestRecord | None, content: Sequence[bytes]
    ) -> None:
        """Handle a query or a reply about messages that were lost at the start of a stream from another site.
        ``receiver`` is a guest of this node, or None for this node itself."""
        try:
            message = initial_loss.decode(content)
        except DecodeError:
            return
        if isinstance(message, initial_loss.Question) and isinstance(sender, GuestRecord):
            asked = self._identity if receiver is None else receiver.peer
            self._whisper_to(
                sender, receiver, initial_loss.encode(self._table.join_snapshots.answer(asked, sender.peer, message))
            )
        elif isinstance(message, initial_loss.Answer) and receiver is None and isinstance(sender, GuestRecord):
            self._table.order.on_answer(sender.peer, message)

    def _is_new(self, sender: PeerId, group: str, number: int) -> bool:
        is_new = self._known_numbers.is_new(sender, group, number)
        if not is_new:
            self._table.order.on_duplicate((sender, group))
        return is_new

    def _take_number(self) -> int:
        number, self.next_number = self.next_number, 0
        return number

    def gateways(self, group: str, contents: Sequence[Content] = ()) -> list[PeerId]:
        """Return the nodes that need an extra copy of a shout: they represent guests in the group, but are not members
        themselves. If this node has guests in the group, it is included even if it is a member, because a node does not
        receive its own shouts."""
        members = self._reach.receivers(group, contents)
        gateways = self._table.receivers(group, contents)
        return [gateway for gateway in gateways if gateway not in members and not self._is_served_later(gateway, group)]

    def is_numbered(self, peer: PeerId, group: str, care: Care) -> bool:
        """Whether the program's whispers to a guest, or its shouts for the guests of a gateway, are lossless."""
        if not group:
            return (guest := self._table.by_id.get(peer)) is not None and bool(care or guest.is_far)
        return peer in self._table.receivers(group) and bool(care or peer in self._table.bridges(group))

    def all_gateways(self, group: str) -> list[PeerId]:
        """The nodes with guests that get the shouts to a group."""
        return list(self._table.receivers(group))

    def count_at(self, gateway: PeerId, group: str) -> int:
        """The number of guests in a group that a node represents."""
        return len(self._table.receivers(group).get(gateway, ()))

    def may_delay(self, gateway: PeerId, group: str) -> bool:
        """Whether a shout for the guests of ``gateway`` may be sent later than its other copies. That is not allowed if
        the gateway is one of several bridges for the group, because their copies must share one message number."""
        bridges = self._table.bridges(group)
        is_alone = gateway not in bridges or len(bridges) == 1
        return is_alone and gateway in self._table.receivers(group) and self._ready(gateway) is not None

    def members(self, group: str) -> set[PeerId]:
        """The other nodes that get the shouts to a group."""
        return set(self._reach.receivers(group))

    def gateway_of(self, guest: PeerId) -> PeerRecord | None:
        """The connected node that represents a guest; None if there is none."""
        record = self._table.by_id.get(guest)
        return None if record is None else self._ready(record.peer.via)

    # -- messages of this node's guests --------------------------------------------------------------------------

    def whisper_from(self, guest: PeerId, peer: PeerId, content: tuple[bytes, ...]) -> bool:
        """Send a message to a node or guest, in the name of a guest that this node represents. Returns False if the
        message is dropped."""
        return self._drop_if_full(self._whisper_from(guest, peer, content, self._take_number()))

    def _whisper_from(self, guest: PeerId, peer: PeerId, content: tuple[bytes, ...], number: int) -> Outcome:
        sender = self._own(guest)
        if sender is None or stays_in_network(content):
            return self._absent()
        if not may_pass(content, sender, peer, self._table, self._groups, self._directory):
            return Outcome.SENT
        if peer == self._identity:
            self.on_whisper(sender, peer, content, number)
            return Outcome.SENT
        if (other := self._table.by_id.get(peer)) is not None:
            return self._whisper_to(other, sender, content, number)
        record = self._ready(peer)
        if record is None:
            return self._absent()
        if not record.extensions:
            if is_service_message(content) or loss_notice.is_notice(content):
                return self._absent()
            if not self._is_new(sender.peer, "", number):
                return Outcome.SENT
            return self._delivery.offer(record, zre.WHISPER, b"", content)
        return self._relay(
            record, RelayedWhisper(sender.peer.octets, record.peer.octets, number), content, FORCED, is_for_program=True
        )

    def _whisper_to(
        self,
        guest: GuestRecord,
        sender: GuestRecord | None,
        content: tuple[bytes, ...],
        number: int = 0,
        care: Care = FORCED,
    ) -> Outcome:
        origin, name = (self._identity, self._name) if sender is None else (sender.peer, sender.name)
        # Messages about losses get no number, because their own loss must not be reported as a gap.
        begins_here = guest.is_far and (sender is None or not sender.is_far) and not _is_about_losses(content)
        begins_here &= not is_about_retained(content)  # a bridge drops these if their topic doesn't cross
        if begins_here:
            number = self._numbers.next((origin, guest.peer), self.is_ordered("", content))
        if guest.peer.via == self._identity:
            if sender is not None and not guest.is_far:
                self.on_whisper(sender, guest.peer, content, number)
                self._delivery.effects.append(DeliverEvents())
            else:
                self._give_now(guest.peer, new_whisper(origin, name, content), number)
            return Outcome.SENT
        message = RelayedWhisper(SENDER if sender is None else origin.octets, guest.peer.octets, number)
        outcome = self._send_safely(guest.peer.via, message, content, care)
        if begins_here and outcome is Outcome.BLOCKED:
            self._numbers.take_back((origin, guest.peer), number)
        return outcome

    def shout_from(self, guest: PeerId, group: str, content: tuple[bytes, ...]) -> int:
        """Send a message to a group, in the name of a guest that this node represents. Returns the number of nodes and
        guests that get it."""
        sender, number = self._own(guest), self._take_number()
        if sender is None or self._groups.excludes(sender, group):
            return 0
        members, gateways = self._reach.receivers(group, (content,)), self._table.receivers(group, (content,))
        if lists_as_private(sender.headers, group):  # the sender is a page in another site
            members = {peer: one for peer, one in members.items() if not self._table.withholds(one, guest, group)}
            gateways = {
                gateway: guests
                for gateway, guests in gateways.items()
                if not all(self._table.withholds(one, guest, group) for one in guests.values())
            }
        if not sender.is_far and (self._table.bridges(group) or self._table.absences.has_far(group)):
            number = self._numbers.next((guest, group), self.is_ordered(group, content))
        message = RelayedShout(sender.peer.octets, group, number)
        is_new = self.on_shout(sender, message, content)
        reached = {self._identity}
        for record in members.values():
            if record.extensions:
                outcome = self._relay(record, message, content, FORCED, is_for_program=True)
            elif record.protocol not in (0, PROTOCOL) and not is_for_followers((content,)):
                continue  # this shout is a request, which a node with another protocol would execute
            elif is_new and not loss_notice.is_notice(content):
                outcome = self._delivery.offer(record, zre.SHOUT, zre.encode_shout(group), content)
            else:
                # This message is a duplicate or a notice, and plain peers could not recognise that.
                continue
            if self._drop_if_full(outcome):
                reached.add(record.peer)
        for gateway in gateways:
            if (
                gateway in members
                or gateway == self._identity
                or (not sender.is_far and self._is_served_later(gateway, group))
            ):
                continue
            if self._drop_if_full(self._send_safely(gateway, message, content)):
                reached.add(gateway)
        # Absent subscribers learn from the sender's own node what they have missed of another site.
        if not sender.is_far and self._lossless.absent.want(group) and self._is_lossless(group, content):
            self._lossless.absent.add(GuestEntry.of(message, content, is_for_program=True))
        guests = sum(len(here) for gateway, here in gateways.items() if gateway in reached)
        nodes = len(reached.intersection(members)) + self._groups.is_wanted(group, (content,))
        return guests - (guest in gateways.get(self._identity, ())) + nodes

    def _give_now(self, guest: PeerId | None, event: Event, number: int = 0) -> None:
        """Deliver an event at once to one guest of this node or, if ``guest`` is None, to all its guests in the event's
        group.

        Use this for events that result from a call of this node's program. Pending events are not delivered
        automatically after such a call.
        """
        self.give(guest, event, number)
        self._delivery.effects.append(DeliverEvents())

    def is_node(self, peer: PeerId) -> bool:
        return self._ready(peer) is not None

    def _own(self, guest: PeerId) -> GuestRecord | None:
        record = self._table.by_id.get(guest)
        return record if record is not None and record.peer.via == self._identity else None

    # -- messages of other nodes ---------------------------------------------------------------------------------

    def on_whisper(
        self, sender: PeerRecord | GuestRecord, receiver: PeerId, content: Sequence[bytes], number: int
    ) -> bool:
        """Handle a whisper from or to a guest. Returns False if the receiver is neither this node nor one of its
        guests."""
        if not may_pass(content, sender, receiver, self._table, self._groups, self._directory):
            return True
        guest = self._own(receiver)
        if guest is None and not (receiver == self._identity and isinstance(sender, GuestRecord)):
            # The sender of a whisper with a number retransmits it when it learns that the guest has moved.
            if not number and is_skippable(content) and not _is_about_losses(content):
                self.losses.tell_new_gateway(sender.peer, receiver, 1)
            return False
        if guest is not None and guest.is_far:
            # Duplicates are still forwarded to a guest behind a bridge, because the bridge may have found another route
            # since it got the first copy.
            self._is_new(sender.peer, "", number)
            self.give(receiver, whisper_of(sender, content), number)
        elif initial_loss.is_about_initial_loss(content):
            self._on_initial_loss(sender, guest, content)
        elif is_about_retained(content) and guest is None:  # it has no number, which would end the stream of whispers
            if (receive := self._dispatch.service_receivers.get(content[0][-1])) is not None:
                receive(sender.peer, content[1:])
        elif is_about_retained(content) or not isinstance(sender, GuestRecord):
            self.give(receiver, whisper_of(sender, content), number)
        elif loss_notice.is_notice(content):
            self.losses.on_whispered_notice(sender, None if guest is None else receiver, content)
        elif self._is_new(sender.peer, "", number):
            self._arrive(sender, stream_to(sender.peer, None if guest is None else receiver), number, content)
        return True

    def on_shout(self, sender: PeerRecord | GuestRecord, shout: RelayedShout, content: Sequence[bytes]) -> bool:
        """Handle a shout from a guest, or a node's shout for the guests of this node. Returns False for a duplicate.

        Only shouts from guests are delivered to the program here. Shouts from nodes reach the program as ordinary
        messages.
        """
        _, group, number, edition = shout
        if self._groups.excludes(sender, group):
            return False
        is_new = is_for_guests = self._is_new(sender.peer, group, number)
        if is_new and isinstance(sender, GuestRecord):
            is_wanted = self._groups.is_wanted(group, (tuple(content),)) and self._views.accepts(sender, group)
            if is_wanted or (sender.is_far and self._table.has_near(group)):
                self._arrive(sender, (sender.peer, group), number, content)
                is_for_guests = False
        # If a guest has just moved away, ``moves`` must see the shout, although it has no receiver here.
        if self._identity in self._table.receivers(group, (tuple(content),)) or (self.moves.watches and is_for_guests):
            self._table.give(ForGuests(None, shout_of(sender, group, content), number, edition, not is_for_guests))
        return is_new

    def _arrive(self, sender: GuestRecord, stream: Stream, number: int, content: Sequence[bytes]) -> None:
        if loss_notice.is_notice(content):
            self.losses.on_shouted_notice(sender, stream[1], content)
        else:  # within a site, the lossless stream keeps the order and reports losses
            self._table.order.arrive(stream, number if sender.is_far else 0, content)
            self._send_loss_queries()

    def give(self, guest: PeerId | None, event: Event, number: int = 0) -> None:
        """Deliver an event to one guest or, if ``guest`` is None, to all guests of this node in the event's group."""
        self._table.give(ForGuests(guest, event, number))

    def _ready(self, peer: PeerId) -> PeerRecord | None:
        return self._reach.receiver(peer)

    def _is_lossless(self, group: str, content: Sequence[bytes]) -> bool:
        return not is_urgent(content) and group not in self._groups.live

    def _relay(
        self,
        record: PeerRecord,
        message: RelayedWhisper | RelayedShout,
        content: Sequence[bytes],
        care: Care,
        *,
        is_for_program: bool = False,
    ) -> Outcome:
        if message.number and isinstance(message, RelayedShout):
            sender, group, number, _ = message
            message = RelayedShout(sender, group, number, self._edition_of(record.peer))
        # A best-effort message with a number is kept, too. If it overtook a lossless one, that one would count as lost.
        # A retained value must not overtake the shouts either.
        group = message.group if isinstance(message, RelayedShout) else ""
        if not (((care or message.number) and self._is_lossless(group, content)) or is_about_retained(content)):
            return self._delivery.offer(record, zre.WHISPER, b"", (*encode(message), *content))
        # A gateway's own subscriptions must not hold back what is for its guests, so its HOLD is ignored.
        entry = GuestEntry.of(message, content, is_for_program=is_for_program)
        return self._lossless.post(record, entry, FORCED if care is FORCED else BATCHED)

    def _drop_if_full(self, outcome: Outcome) -> bool:
        """Count a guest's message as dropped if the receiver's queue was full, because guests cannot block on a full
        queue. Returns whether the message was sent."""
        if outcome is Outcome.BLOCKED:
            self._counters.dropped["peer_slow"] += 1
            self._counters.ledger.refuse()
        return outcome is Outcome.SENT

    def _absent(self) -> Outcome:
        self._counters.dropped["absent"] += 1
        self._counters.ledger.refuse()
        return Outcome.ABSENT


def _is_about_losses(content: Sequence[bytes]) -> bool:
    return initial_loss.is_about_initial_loss(content) or loss_notice.is_notice(content)
