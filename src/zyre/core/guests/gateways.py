"""Keeps track of the guests of other nodes. A node that represents guests is their *gateway*. A gateway may change only
its own guests, and only within the limits in ``limits``."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import is_group
from zyre.core.guests.limits import (
    GRACE_PERIOD,
    MAX_BURST_CHANGES,
    MAX_CHANGES_PER_SECOND,
    MAX_CROWD_GUESTS,
    MAX_DESCRIPTION_BYTES,
    MAX_GROUPS,
    MAX_GROUPS_BYTES,
    MAX_HEADERS_BYTES,
)
from zyre.core.guests.table import GuestRecord, GuestTable
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY, Violation
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.support.token_bucket import TokenBucket
from zyre.wire.extensions import application_headers
from zyre.wire.guests import (
    CHANGE,
    FIRST,
    JSON_HEADER,
    LAST,
    LOST,
    MOVED,
    ROUTE_HEADER,
    STRANGER_HEADER,
    WANTS_ALL,
    Gone,
    Guests,
    GuestState,
    Noted,
    decode_guest,
)

__all__ = ["Gateways", "is_within_limits"]

#: The guests of a node are removed when the node leaves. If the node comes back, it must be asked for its guests again.
#: So nodes that had guests are remembered after they have left, up to this number.
_MAX_FORMER_GATEWAYS: Final = 256
#: The list for a new connection overtakes the announcements that wait in the stream. A list that is older by more than
#: this many changes is not one of those, but comes from another process.
_MAX_OVERTAKEN_CHANGES: Final = 1 << 31
#: The headers that a gateway adds to a guest's own. They don't count towards the limit, so they always fit.
_MARKERS: Final = (JSON_HEADER, STRANGER_HEADER)


class _Gateway:
    """The state for another node that represents guests: the number of the last change that it has reported, and a
    token bucket that limits the rate of its changes."""

    __slots__ = ("_changes", "edition", "listed", "lost")

    def __init__(self) -> None:
        self.edition = 0
        """Number of the last change to the node's guests that was applied here."""
        self.listed: set[PeerId] | None = None
        """The guests in those parts of the node's guest list that have arrived so far; None while no list is
        arriving."""
        self._changes = TokenBucket(MAX_CHANGES_PER_SECOND, MAX_BURST_CHANGES)
        self.lost = False
        """Whether the node has left, but its guests are not marked as lost yet."""

    def takes_change(self, now: float) -> bool:
        """Count one change that the node has reported about its guests. Returns False if it exceeds the rate limit."""
        if self._changes.pause(now):
            return False
        self._changes.take()
        return True


class Gateways(Component):
    """The other nodes that represent guests."""

    def __init__(self, shared: Shared, *, table: GuestTable, access_control: AccessControl) -> None:
        super().__init__(shared)
        self._identity = shared.profile.identity
        self._table = table
        self._access_control = access_control
        self._known: dict[PeerId, _Gateway] = {}
        self._claimed_twice: dict[PeerId, tuple[PeerRecord, GuestState | None]] = {}
        """Guests that two nodes claim to represent. Each value has the node with the losing claim, and that node's
        description of the guest if it is known. The losing claim is accepted when the winner gives the guest up."""
        self.taken_over: list[PeerId] = []
        """Guests of this node that another node has just taken over. ``GuestRelay`` notifies these guests and clears
        the list."""
        self.rerouted: list[tuple[GuestRecord, PeerId]] = []
        """Guests that have just got a new route, each with the node that represented it before. Either another node has
        taken the guest over, or a bridge has found another route to it. Recent messages for these guests must be
        retransmitted."""

    def edition_of(self, peer: PeerId) -> int:
        """Number of the last change to a node's guests that this node has received; 0 if there is none."""
        gateway = self._known.get(peer)
        return 0 if gateway is None else gateway.edition

    # -- messages about the guests of other nodes ----------------------------------------------------------------

    def on_guests(self, record: PeerRecord, message: Guests, frames: Sequence[bytes], now: float) -> Noted | None:
        """Apply a message about the guests of another node: either one change, or one page of the whole list. Raises
        DecodeError.

        Returns the reply, which is an acknowledgement or a request for the whole list. Returns None if there is nothing
        to acknowledge yet, for example because further pages follow. If the sender gets no reply, it retransmits the
        list later.
        """
        gateway = self._known.get(record.peer)
        if gateway is None:
            gateway = self._known[record.peer] = _Gateway()
        states = [decode_guest(frame, MAX_DESCRIPTION_BYTES) for frame in frames]
        if message.flags & CHANGE:
            if message.edition > gateway.edition + 1:
                return Noted(gateway.edition, WANTS_ALL)
            if message.edition == gateway.edition + 1:
                if not self._apply_all(record, gateway, states, now):
                    return None
                gateway.edition = message.edition
            return Noted(gateway.edition, 0)
        if 0 < gateway.edition - message.edition < _MAX_OVERTAKEN_CHANGES:
            return Noted(gateway.edition, 0)
        return self._on_page(record, gateway, message, states, now)

    def _on_page(
        self, record: PeerRecord, gateway: _Gateway, message: Guests, states: list[GuestState], now: float
    ) -> Noted | None:
        if message.flags & FIRST:
            gateway.listed = set()
        if gateway.listed is None or not self._apply_all(record, gateway, states, now):
            gateway.listed = None
            return None
        gateway.listed.update(PeerId.parse(state.uuid) for state in states)
        if len(gateway.listed) > MAX_CROWD_GUESTS:
            gateway.listed = None
            self._counters.violations[Violation.GUEST_REFUSED] += 1
            return None
        if not message.flags & LAST:
            return None
        listed, gateway.listed = gateway.listed, None
        if len(listed) != message.total:
            # A page of the list is missing. Send no acknowledgement, so that the sender retransmits the list.
            return None
        for guest in [guest for guest in self._table.of(record.peer).values() if guest.peer not in listed]:
            # Remove the guests that the node no longer lists, except for those that are marked as lost. If the node has
            # restarted, they may be about to reconnect to it.
            if guest.lost_at == NEVER:
                self._table.remove(guest.peer, "left")
        for former in [former for former in self._claimed_twice if former not in listed]:
            self._withdraw(record, former)
        gateway.edition = message.edition
        return Noted(gateway.edition, 0)

    def on_gone(self, record: PeerRecord, message: Gone, now: float) -> Noted:
        """Handle GONE, which says that a guest has left another node. Returns the reply: an acknowledgement, or a
        request for the whole list of that node's guests if an earlier change is missing."""
        gateway = self._known.get(record.peer)
        if gateway is None or message.edition > gateway.edition + 1:
            return Noted(0 if gateway is None else gateway.edition, WANTS_ALL)
        if message.edition <= gateway.edition:
            return Noted(gateway.edition, 0)
        gateway.edition = message.edition
        self._withdraw(record, PeerId.parse(message.uuid))
        guest = self._table.by_id.get(PeerId.parse(message.uuid))
        if guest is not None and guest.peer.via == record.peer:
            if message.flags & MOVED:
                guest.claim, guest.lost_at = 0, now
                self._prefer_rival(guest.peer, now)
            else:
                self._table.remove(guest.peer, "unreachable" if message.flags & LOST else "left")
        return Noted(gateway.edition, 0)

    # -- checks of a changed guest -------------------------------------------------------------------------------

    def _apply_all(self, record: PeerRecord, gateway: _Gateway, states: list[GuestState], now: float) -> bool:
        """Apply the changes that another node has reported about its guests. Returns False if there are more changes
        than the rate limit allows."""
        return all(self._apply(record, gateway, state, now) for state in states)

    def _apply(self, record: PeerRecord, gateway: _Gateway, state: GuestState, now: float) -> bool:
        guest = PeerId.parse(state.uuid)
        known = self._table.by_id.get(guest)
        if known is not None and not self.has_rights_of(record, known):
            self._counters.violations[Violation.GUEST_REFUSED] += 1
            return True
        if not self._may_speak(record, guest, known, state) or not is_within_limits(state):
            self._counters.violations[Violation.GUEST_REFUSED] += 1
            if known is not None and is_within_limits(state):
                self._claimed_twice[guest] = record, state
            return True
        if known is None and len(self._table.of(record.peer)) >= MAX_CROWD_GUESTS:
            self._counters.violations[Violation.GUEST_REFUSED] += 1
            return True
        groups = tuple(group for group in state.groups if self.admits(record, group))
        markers = {name: state.headers[name] for name in _MARKERS if name in state.headers}
        state = state._replace(groups=groups, headers=application_headers(state.headers) | markers)
        if known is not None and known.is_in(state, record.peer):
            is_weaker = state.claim < known.claim
            known.claim, known.lost_at = state.claim, NEVER
            if is_weaker:
                self._prefer_rival(guest, now)
            return True
        if not gateway.takes_change(now):
            return False
        if self.is_rival(record, guest):
            del self._claimed_twice[guest]
        if known is not None and known.peer.via == self._identity:
            self.taken_over.append(guest)
        elif known is not None:
            if known.peer.via != record.peer and (former := self._directory.by_id.get(known.peer.via)) is not None:
                self._claimed_twice[guest] = former, None
            if known.peer.via != record.peer or known.headers.get(ROUTE_HEADER) != state.headers.get(ROUTE_HEADER):
                self.rerouted.append((known, known.peer.via))
        grant = self._table.grant_for(record, STRANGER_HEADER not in state.headers)
        self._table.put(state, record.peer, record.address, grant)
        return True

    def _prefer_rival(self, guest: PeerId, now: float) -> None:
        """Reconsider a refused claim to a guest, because the winning claim has been withdrawn or weakened.

        Messages from two nodes can arrive in any order. So the claim of a guest's new node may arrive, and be refused,
        before the old node's message that gives the guest up.
        """
        rival, state = self._claimed_twice.get(guest, (None, None))
        if rival is not None and state is not None and self._is_here(rival.peer):
            del self._claimed_twice[guest]
            self._apply(rival, self._known[rival.peer], state, now)

    def _withdraw(self, record: PeerRecord, guest: PeerId) -> None:
        """Handle a node's report that it no longer represents a guest.

        If two nodes have claimed the guest, and this one's claim was refused, the claim is still stored in case the
        other node gives the guest up. Make sure that it cannot be accepted any more.
        """
        if self.is_rival(record, guest):
            self._claimed_twice[guest] = record, None

    def is_rival(self, record: PeerRecord, guest: PeerId) -> bool:
        """Whether a node has a losing claim to a guest that is registered here for another node.

        The guest's messages are still accepted from that node. When a guest moves, its messages can arrive just before
        or just after the announcement of the move.
        """
        return guest in self._claimed_twice and self._claimed_twice[guest][0].peer == record.peer

    def has_rights_of(self, record: PeerRecord, guest: GuestRecord) -> bool:
        """Whether a node has all rights of a guest. No other node may take the guest over, or send in its name."""
        if self._directory.trust.admits(record):
            return True
        return not guest.paired and guest.paired_for <= record.paired_for and guest.peer not in self._directory.listed

    def _may_speak(self, record: PeerRecord, guest: PeerId, known: GuestRecord | None, state: GuestState) -> bool:
        """Whether to accept that a node represents a guest. The guest must not have the identity of a node. If another
        connected node also claims the guest, the claim with the later connection time wins."""
        if guest == self._identity or self._is_here(guest):
            return False
        if guest in self._directory.listed and not self._directory.trust.admits(record):
            return False  # its messages would count as those of a paired member that has no connection at the moment
        if known is None or known.peer.via == record.peer:
            return True
        if known.peer.via != self._identity and not self._is_here(known.peer.via):
            return True
        return (state.claim, record.peer) > (known.claim, known.peer.via)

    def _is_here(self, peer: PeerId) -> bool:
        record = self._directory.by_id.get(peer)
        return record is not None and record.state is READY

    def admits(self, record: PeerRecord, group: str) -> bool:
        """Whether the guests of a node may join a group and send to it. They have the same permissions as their
        node."""
        return record.permitted is None or self._access_control.admits(record, group)

    # -- nodes that connect or leave -------------------------------------------------------------------------------

    def on_entered(self, record: PeerRecord, now: float) -> bool:
        """Handle a node that has connected. Returns True if the caller must ask it for its list of guests.

        The request is needed after a reconnection, because the other node may assume that its guests are still known
        here. Until the list arrives, these guests count as lost.
        """
        gateway = self._known.get(record.peer)
        if gateway is None:
            return False
        gateway.edition, gateway.listed = 0, None
        for guest in list(self._table.of(record.peer).values()):
            if self._table.must_reenter(guest, self._table.grant_for(record, guest.is_vouched)):
                self._table.remove(guest.peer, "replaced")  # the node's computer was paired or removed
        self._lose_guests(record.peer, gateway, now)
        return True

    def on_left(self, record: PeerRecord) -> None:
        """Handle a node that has disconnected. This method does not get the current time, so it only sets a flag, and
        the next ``sweep`` marks the node's guests as lost."""
        if (gateway := self._known.get(record.peer)) is not None:
            gateway.lost = True

    def _lose_guests(self, peer: PeerId, gateway: _Gateway, now: float) -> None:
        gateway.lost = False
        for guest in self._table.of(peer).values():
            guest.lost_at = min(guest.lost_at, now)

    def sweep(self, now: float) -> list[PeerRecord]:
        """Remove the guests of disconnected nodes, unless another node has taken them over within the grace period.
        Returns the nodes that had a losing claim to a removed guest. They may still represent it, so the caller must
        request their lists of guests."""
        for peer, gateway in list(self._known.items()):
            if gateway.lost:
                self._lose_guests(peer, gateway, now)
        for guest in list(self._table.by_id.values()):
            if not now < guest.lost_at + GRACE_PERIOD:
                self._table.remove(guest.peer, "expired")
        former = [peer for peer in self._known if not self._is_here(peer)]
        for peer in former[:-_MAX_FORMER_GATEWAYS]:
            del self._known[peer]
        free = [guest for guest in self._claimed_twice if guest not in self._table.by_id]
        wanted = dict.fromkeys(self._claimed_twice.pop(guest)[0].peer for guest in free)
        return [self._directory.by_id[peer] for peer in wanted if self._is_here(peer)]


def is_within_limits(state: GuestState) -> bool:
    size = sum(len((name + value).encode()) for name, value in state.headers.items() if name not in _MARKERS)
    names = sum(len(group.encode()) for group in state.groups)
    is_small = len(state.groups) <= MAX_GROUPS and names <= MAX_GROUPS_BYTES and size <= MAX_HEADERS_BYTES
    return bool(state.name) and is_small and all(map(is_group, state.groups))
