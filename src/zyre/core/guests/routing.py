"""The entry point for guests, which are participants without a node of their own, such as browser pages. This part lets
a node represent guests, and routes the messages of other nodes about their guests."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.dispatch import Dispatch
from zyre.core.guests.announcements import Announcements
from zyre.core.guests.gateways import Gateways, is_within_limits
from zyre.core.guests.limits import MAX_CROWD_GUESTS, SWEEP_INTERVAL
from zyre.core.guests.loss_notice import is_notice
from zyre.core.guests.messages import GuestMessages
from zyre.core.guests.table import GuestRecord, GuestTable
from zyre.core.lossless.sender import LosslessSender
from zyre.core.newest.wire import is_skippable
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.states import Violation
from zyre.events import Away, Back, Collision, Enter, Event
from zyre.identity import PeerId
from zyre.wire.guests import (
    LOST,
    MOVED,
    SENDER,
    STRANGER_HEADER,
    WANTS_ALL,
    Gone,
    Guests,
    GuestState,
    Noted,
    RelayedShout,
    RelayedWhisper,
    Rerouted,
    SiteNews,
    decode,
)
from zyre.wire.services import RELAY, stays_in_network

__all__ = ["GuestRelay", "new_guest_relay"]

#: Number of frames before the content: the sender's identity, the message header, and two frames about guests.
_FRAMES_BEFORE_CONTENT: Final = 4


class _Timer(Enum):
    SWEEP = "sweep"


class GuestRelay(Part):
    """Handles the calls of the program for guests of this node, and the messages of other nodes about their guests."""

    def __init__(
        self,
        shared: Shared,
        *,
        table: GuestTable,
        messages: GuestMessages,
        announcements: Announcements,
        gateways: Gateways,
        await_entries: Callable[[Part], None],
    ) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._identity = profile.identity
        self._name = profile.name
        self.table = table
        self.messages = messages
        self._announcements = announcements
        self._gateways = gateways
        self._await_entries = await_entries
        self._is_scheduled = False
        self.is_used = False
        """Whether this node has ever known a guest of any node."""

    def start(self, locality: Locality, now: float) -> None:
        self.messages.losses.started_at = now

    def service_handlers(self) -> Mapping[int, Handler]:
        return {RELAY: self._on_message}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Timer: self._on_sweep}

    @property
    def edition(self) -> int:
        """Number of the last change to this node's guests. Each change increases it."""
        return self._announcements.edition

    def has_own(self) -> bool:
        """Whether this node represents a guest."""
        return bool(self.table.of(self._identity))

    def admits(self, node: PeerId, group: str) -> bool:
        """Whether a node may send and receive the messages of a group for guests."""
        record = self._directory.by_id.get(node)
        return node == self._identity or (record is not None and self._gateways.admits(record, group))

    # -- calls for the guests of this node -----------------------------------------------------------------------

    def _refusal(self, guest: PeerId, known: GuestRecord | None, state: GuestState) -> str:
        """Reason why this node cannot represent a guest; empty if it can."""
        if guest == self._identity or self.messages.is_node(guest):
            return "is the identity of a node"
        if not is_within_limits(state):
            return "has more groups or longer headers than other nodes accept"
        is_new_here = known is None or known.peer.via != self._identity
        if is_new_here and len(self.table.of(self._identity)) >= MAX_CROWD_GUESTS:
            return f"would be one more than the {MAX_CROWD_GUESTS} guests that a node may have"
        return ""

    def put(self, state: GuestState, now: float) -> str:
        """Add a guest, or change its data. Returns an empty string, or the reason if the guest is refused. If another
        node represented the guest before, this node takes it over."""
        (refusal,) = self.put_all([state], now)
        return refusal

    def put_all(self, states: Sequence[GuestState], now: float) -> list[str]:
        """Add or change several guests like ``put``, but announce them together instead of in one message each."""
        changed: list[GuestRecord] = []
        taken: list[tuple[GuestRecord, PeerId]] = []
        refusals = [self._put(state, now, changed, taken) for state in states]
        if changed:
            self._announcements.changed(changed, now)
            for guest, _ in taken:
                self.messages.moves.begin(guest, self.edition, self._announcements.told())
            self.messages.retransmit(taken)
            self.messages.tell_returned(now)
        return refusals

    def _put(
        self, state: GuestState, now: float, changed: list[GuestRecord], taken: list[tuple[GuestRecord, PeerId]]
    ) -> str:
        guest = PeerId.parse(state.uuid)
        known = self.table.by_id.get(guest)
        if refusal := self._refusal(guest, known, state):
            return refusal
        if known is not None and known.peer.via != self._identity:
            state = state._replace(claim=max(state.claim, known.claim + 1))
        former = None if known is None else known.peer.via
        self._begin(now)
        grant = self.table.grant_for(None, STRANGER_HEADER not in state.headers)
        self.table.put(state, self._identity, self._own_endpoint(), grant)
        record = self.table.by_id[guest]
        changed.append(record)
        if former is not None and former != self._identity:
            taken.append((record, former))
        return ""

    def _own_endpoint(self) -> str:
        locality = self._own_hello.locality
        return "" if locality is None else locality.endpoint

    def remove(self, guest: PeerId, now: float, *, is_lost: bool = False) -> None:
        """Remove a guest that this node represents. ``is_lost`` means that the guest may still run, but cannot be
        reached."""
        known = self.table.by_id.get(guest)
        if known is not None and known.peer.via == self._identity:
            self.table.remove(guest, "unreachable" if is_lost else "left")
            self._announcements.gone(guest, now, LOST if is_lost else 0)

    def tell_site(self, site: str, peers: int) -> None:
        """Notify all nodes, and this node's program, that a bridge has lost or restored its connection to another
        network, the ``site``. ``peers`` is the number of peers that were lost with the connection; 0 means that the
        connection is restored."""
        self._events.append(_site_event(self._identity, self._name, site, peers))
        self._announcements.announce_site(SiteNews(peers, site))

    # -- messages of other nodes about guests ----------------------------------------------------------------------

    def _on_message(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        message = decode(frames[2:_FRAMES_BEFORE_CONTENT])
        content = frames[_FRAMES_BEFORE_CONTENT:]
        if isinstance(message, Guests):
            self._begin(now)
            self._reply(record, self._gateways.on_guests(record, message, content, now))
            self._give_up_guests(record, now)
            self._retransmit()
            self.messages.tell_returned(now)
        elif isinstance(message, Gone):
            self._begin(now)
            self._reply(record, self._gateways.on_gone(record, message, now))
            self._retransmit()
        elif isinstance(message, Noted):
            self._announcements.on_noted(record, message, now)
            if not message.flags & WANTS_ALL and message.edition <= self.edition:
                self.messages.moves.on_noted(record.peer, message.edition, now)
        elif isinstance(message, Rerouted):
            self.messages.moves.on_rerouted(record.peer, message, now)
        elif isinstance(message, (RelayedWhisper, RelayedShout)):
            self._on_relayed(record, message, content)
        elif isinstance(message, SiteNews):
            self._events.append(_site_event(record.peer, record.name, message.name, message.peers))

    def _on_relayed(self, record: PeerRecord, message: RelayedWhisper | RelayedShout, content: Sequence[bytes]) -> None:
        sender = self._sender(record, message.sender)
        if sender is None or stays_in_network(content):
            self._counters.violations[Violation.GUEST_REFUSED] += 1
            known = self.table.by_id, self._directory.by_id, self._directory.listed
            is_unknown = sender is None and not any(PeerId.parse(message.sender) in peers for peers in known)
            is_admitted = isinstance(message, RelayedWhisper) or self._gateways.admits(record, message.group)
            if is_unknown and is_admitted and is_skippable(content) and not is_notice(content):
                self.messages.losses.on_unknown_sender(record, message)
            return
        if isinstance(message, RelayedShout):
            if self._gateways.admits(record, message.group):
                self.messages.on_shout(sender, message, content)
        elif not self.messages.on_whisper(sender, PeerId.parse(message.receiver), content, message.number):
            self._counters.dropped["absent"] += 1

    def _sender(self, record: PeerRecord, sender: bytes) -> PeerRecord | GuestRecord | None:
        """Return the original sender of a message that the node ``record`` has forwarded: that node itself, or one of
        its guests. Returns None if the node does not represent the guest that the message names."""
        if sender == SENDER:
            return record
        guest = self.table.by_id.get(PeerId.parse(sender))
        if guest is None or (guest.peer.via != record.peer and not self._gateways.is_rival(record, guest.peer)):
            return None
        return guest if self._gateways.has_rights_of(record, guest) else None

    def _retransmit(self) -> None:
        """Retransmit recent messages for guests that have just got another gateway or route."""
        if self._gateways.rerouted:
            self.messages.retransmit(self._gateways.rerouted)
            self._gateways.rerouted.clear()

    def _reply(self, record: PeerRecord, reply: Noted | None) -> None:
        if reply is not None:
            self._announcements.reply(record, reply)

    def _give_up_guests(self, record: PeerRecord, now: float) -> None:
        """Notify the guests that the node ``record`` has just taken over from this node, and announce to all other
        nodes that these guests have moved."""
        taken, self._gateways.taken_over[:] = self._gateways.taken_over[:], []
        for guest in taken:
            known = self.table.by_id[guest]
            there, name = record.address, known.name
            self.messages.give(guest, Collision(known.peer, name, there, name, self._own_endpoint(), lost=True))
            self._announcements.gone(guest, now, MOVED)
            self.messages.moves.begin(known, self.edition, self._announcements.told())

    # -- nodes that connect or leave ---------------------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        self._yield_identity(record, now)
        if record.extensions:
            if self._announcements:
                self._announcements.send_list(record, now)
            if self._gateways.on_entered(record, now):
                self._reply(record, Noted(0, WANTS_ALL))

    def _yield_identity(self, record: PeerRecord, now: float) -> None:
        """Remove a guest if a node with the same identity has connected. The guest's Exit event is placed before the
        node's Enter event."""
        guest = self.table.by_id.get(record.peer)
        if guest is None:
            return
        entries = (at for at, event in enumerate(self._events) if type(event) is Enter and event.peer == record.peer)
        # In a large cluster, the program may have got the node's Enter event long before the node connects. It is then
        # too late to put the guest's Exit event before it, so the Exit goes at the end of the pending events.
        entry = next(entries, len(self._events))
        is_own = guest.peer.via == self._identity
        later, self._events[entry:] = self._events[entry:], []
        self.table.remove(record.peer, "replaced")
        self._events += later
        if is_own:
            self._announcements.gone(record.peer, now)

    def left(self, record: PeerRecord) -> None:
        self._announcements.forget(record.peer)
        self._gateways.on_left(record)
        if guests := self.table.of(record.peer).values():
            near, followers = [guest for guest in guests if not guest.is_far], self.table.followers.by_id
            patterns = [followers[guest.peer].text for guest in near if guest.peer in followers]
            self.table.absences.on_gateway_left(record, {group for guest in near for group in guest.groups}, patterns)

    def _begin(self, now: float) -> None:
        """Start the periodic sweep of guests, and register for calls of ``entered``, unless that has been done. Both
        start on demand, when a guest first appears."""
        if not self.is_used:
            self.is_used = True
            self._await_entries(self)
        if not self._is_scheduled:
            self._is_scheduled = True
            self._timers.add(now + SWEEP_INTERVAL, _Timer.SWEEP)

    def _on_sweep(self, timer: _Timer, now: float) -> None:
        self.messages.age(now)
        lacking = bool(self._announcements) and self._announcements.retransmit(now)
        for record in self._gateways.sweep(now):
            self._reply(record, Noted(0, WANTS_ALL))
        self._is_scheduled = bool(self.table.by_id) or lacking
        if self._is_scheduled:
            self._timers.add(now + SWEEP_INTERVAL, _Timer.SWEEP)


def _site_event(bridge: PeerId, name: str, site: str, peers: int) -> Event:
    return Away(bridge, name, site, peers) if peers else Back(bridge, name, site)


def new_guest_relay(
    shared: Shared,
    reach: Reach,
    *,
    dispatch: Dispatch,
    access_control: AccessControl,
    lossless: LosslessSender,
    await_entries: Callable[[Part], None],
) -> GuestRelay:
    table = GuestTable(shared, dispatch, lossless.absent)
    lossless.address_kept = table.absences.address
    gateways = Gateways(shared, table=table, access_control=access_control)
    return GuestRelay(
        shared,
        table=table,
        messages=GuestMessages(
            shared, reach, table=table, dispatch=dispatch, lossless=lossless, edition_of=gateways.edition_of
        ),
        announcements=Announcements(shared, table, lossless),
        gateways=gateways,
        await_entries=await_entries,
    )
