"""Announces the guests of this node to all other nodes. A guest is a participant without a node of its own, such as a
browser page.

Every change gets a sequence number, the *edition*, and is sent at once, with only the changed guest. Each node
acknowledges the change. A node that has missed a change, or has just connected, gets the list of all guests.

Announcements travel in the lossless stream, so that a guest's messages arrive after its Enter and before its Exit. Only
the list for a node that has just connected goes ahead, because the stream may still hold messages of these guests.

A node that is not paired is told only of the changes that it may see; see ``visibility``. It skips the other editions,
so its next change is sent as a whole list.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from zyre.core.guests.entries import GuestEntry
from zyre.core.guests.limits import MAX_PAGE_BYTES
from zyre.core.guests.table import GuestRecord, GuestTable
from zyre.core.guests.visibility import lists_as_private, public_state
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.outcome import FORCED, Outcome
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.guests import (
    CHANGE,
    FIRST,
    GUEST,
    LAST,
    WANTS_ALL,
    Gone,
    Guests,
    GuestState,
    Noted,
    SiteNews,
    encode,
)

__all__ = ["Announcements"]

#: If a peer does not acknowledge a change, the list of guests is retransmitted with exponential backoff. The delay
#: starts at 1 s, and doubles up to this many seconds.
_MAX_RETRANSMIT_DELAY: Final = 64.0
#: An edition, the sequence number of a change to a node's guests, has two parts. The upper part is the node's
#: incarnation modulo ``_INCARNATION_MODULUS``. The lower ``_CHANGES_BITS`` bits count the changes.
_INCARNATION_MODULUS: Final = 1 << 31
_CHANGES_BITS: Final = 32
#: Rate limit for peers that request the list of this node's guests: a peer gets at most one list in this many seconds.
_MIN_LIST_INTERVAL: Final = 0.25


class _Reader:
    """What one peer has acknowledged about the guests of this node, and when to retransmit the list of guests to it."""

    __slots__ = ("delay", "is_informed", "listed_at", "acked", "retransmit_at", "sent", "shown")

    def __init__(self) -> None:
        self.acked = 0
        """Number of the last change to the list of guests that the peer has acknowledged."""
        self.is_informed = False
        """Whether the peer has been sent a change, or has acknowledged a list, since it has connected."""
        self.sent = 0
        """Number of the last change that was sent to the peer."""
        self.shown: dict[bytes, GuestState] = {}
        """If the peer is not paired: the guests as it knows them, by their uuids."""
        self.delay = 1.0
        self.retransmit_at = 0.0
        self.listed_at = -NEVER


class Announcements(Component):
    """Sends numbered changes of this node's guests to the other nodes. If a node does not acknowledge a change, it is
    sent the whole list of guests until it does."""

    def __init__(self, shared: Shared, table: GuestTable, lossless: LosslessSender) -> None:
        super().__init__(shared)
        self._lossless = lossless
        profile = shared.profile
        self._identity = profile.identity
        self._table = table
        self.edition = self._first = profile.incarnation % _INCARNATION_MODULUS << _CHANGES_BITS
        """Number of the last change to the list of guests. Its upper part identifies this process, so that a late
        acknowledgement for an earlier process of the node is ignored."""
        self._readers: dict[PeerId, _Reader] = {}

    def changed(self, guests: Sequence[GuestRecord], now: float) -> None:
        """Announce new or changed guests of this node, for example browser pages, to all other nodes."""
        states, before = [state_of(guest) for guest in guests], self.edition
        pages = _pages([GUEST.encode(state) for state in states])
        are_all = len(pages) == 1 and len(self._table.of(self._identity)) == len(guests)
        paired, others = self._divided_audience()
        for page in pages:
            self.edition += 1
            head = encode(Guests(self.edition, FIRST | LAST if are_all else CHANGE, len(page)))
            for record in paired:
                self._send_change(record, (*head, *page), now)
        for record in others:
            self._send_public_change(record, states, before, now)

    def _send_public_change(self, record: PeerRecord, states: list[GuestState], before: int, now: float) -> None:
        """Send a peer that is not paired what it may see of a change. ``before`` is the edition before the change."""
        reader = self._readers.setdefault(record.peer, _Reader())
        public = {state.uuid: self._public(record, state) for state in states}
        news = [state for uuid, state in public.items() if state != reader.shown.get(uuid)]
        if not news:
            return
        if len(news) == 1 and news[0] is not None and reader.sent == before == self.edition - 1:
            reader.shown[news[0].uuid] = news[0]
            self._send_change(record, (*encode(Guests(self.edition, CHANGE, 1)), GUEST.encode(news[0])), now)
        else:
            self.send_list(record, now)

    def _public(self, record: PeerRecord, state: GuestState) -> GuestState | None:
        def hides(group: str) -> bool:
            return self._groups.excludes(record, group) or lists_as_private(state.headers, group)

        return public_state(state, hides)

    def gone(self, guest: PeerId, now: float, flags: int = 0) -> None:
        """Announce to all other nodes that a guest has left this node. The flag MOVED means that another node
        represents the guest now. The flag LOST means that this node cannot reach the guest any more."""
        self.edition += 1
        paired, others = self._divided_audience()
        aware = [one for one in others if one.peer in self._readers and guest.octets in self._readers[one.peer].shown]
        for record in aware:
            del self._readers[record.peer].shown[guest.octets]
        for record in paired + aware:  # a node that has skipped an edition asks for the whole list
            self._send_change(record, encode(Gone(self.edition, guest.octets, flags)), now)

    def announce_site(self, news: SiteNews) -> None:
        """Announce to all other nodes that a bridge has lost or restored its connection to another site (a separate
        network). This message is not acknowledged."""
        for record in self._audience():
            self._delivery.offer(record, zre.WHISPER, b"", encode(news))

    def _send_change(self, record: PeerRecord, content: tuple[bytes, ...], now: float) -> None:
        reader = self._readers.setdefault(record.peer, _Reader())
        if reader.acked == reader.sent != 0:
            reader.delay = 1.0
            reader.retransmit_at = now + reader.delay
        reader.sent, reader.is_informed = self.edition, True
        self._lossless.post(record, GuestEntry(content), FORCED)

    def told(self) -> list[PeerId]:
        """The peers that were sent the latest change."""
        return [peer for peer, reader in self._readers.items() if reader.sent == self.edition]

    def reply(self, record: PeerRecord, reply: Noted) -> None:
        """Answer a peer's announcement. An acknowledgement must not overtake earlier shouts; see ``moves``."""
        if not reply.flags and len(self._lossless.streams.get(record.peer, ())):
            self._lossless.post(record, GuestEntry(encode(reply)), FORCED)
        else:
            self._delivery.offer(record, zre.WHISPER, b"", encode(reply))

    def __bool__(self) -> bool:
        """Whether this node has ever had a guest."""
        return self.edition > self._first

    def _audience(self) -> Iterator[PeerRecord]:
        return (record for record in self._directory.ready() if record.extensions)

    def _divided_audience(self) -> tuple[list[PeerRecord], list[PeerRecord]]:
        """The peers that may know everything about this node's guests, and the others."""
        paired: list[PeerRecord] = []
        others: list[PeerRecord] = []
        for record in self._audience():
            (paired if self._directory.trust.admits(record) else others).append(record)
        return paired, others

    def send_list(self, record: PeerRecord, now: float) -> None:
        """Send one peer the list of this node's guests."""
        reader = self._readers.setdefault(record.peer, _Reader())
        reader.listed_at, reader.retransmit_at = now, now + reader.delay
        reader.delay = min(2 * reader.delay, _MAX_RETRANSMIT_DELAY)
        reader.sent = self.edition
        states = [state_of(guest) for guest in self._table.of(self._identity).values()]
        if not self._directory.trust.admits(record):
            states = [public for state in states if (public := self._public(record, state)) is not None]
            reader.shown = {state.uuid: state for state in states}
        pages = _pages([GUEST.encode(state) for state in states])
        for number, page in enumerate(pages):
            flags = FIRST * (number == 0) | LAST * (number == len(pages) - 1)
            content = (*encode(Guests(self.edition, flags, len(states))), *page)
            if reader.is_informed:
                self._lossless.post(record, GuestEntry(content), FORCED)
            elif self._delivery.offer(record, zre.WHISPER, b"", content) is not Outcome.SENT:
                # An incomplete list is useless to the peer, so stop here. The whole list is retransmitted later.
                return

    def on_noted(self, record: PeerRecord, message: Noted, now: float) -> None:
        """Handle NOTED: a peer's acknowledgement of a change to this node's guests, or its request for the whole
        list."""
        if not self:
            return
        reader = self._readers.setdefault(record.peer, _Reader())
        if message.flags & WANTS_ALL:
            reader.acked, reader.is_informed = 0, message.edition > 0
            if not now < reader.listed_at + _MIN_LIST_INTERVAL:
                self.send_list(record, now)
        elif reader.acked < message.edition <= self.edition:
            reader.acked, reader.delay, reader.is_informed = message.edition, 1.0, True

    def retransmit(self, now: float) -> bool:
        """Retransmit the list of this node's guests to peers that have not acknowledged the last change in time.
        Returns whether any acknowledgement is outstanding."""
        lacking = False
        for record in self._audience():
            reader = self._readers.setdefault(record.peer, _Reader())
            if not reader.sent or reader.acked < reader.sent:
                lacking = True
                if not now < reader.retransmit_at:
                    self.send_list(record, now)
        return lacking

    def forget(self, peer: PeerId) -> None:
        self._readers.pop(peer, None)


def state_of(guest: GuestRecord) -> GuestState:
    return GuestState(guest.peer.octets, guest.claim, guest.name, guest.all_headers, tuple(sorted(guest.groups)))


def _pages(states: list[bytes]) -> list[list[bytes]]:
    """Divide the encoded descriptions of guests into parts that each fit into one message. Returns one empty part if
    there are no guests."""
    pages: list[list[bytes]] = [[]]
    size = 0
    for state in states:
        size += len(state)
        if size > MAX_PAGE_BYTES and pages[-1]:
            pages.append([])
            size = len(state)
        pages[-1].append(state)
    return pages
