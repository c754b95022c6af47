"""Opens connections to listed peers when they are needed, and closes idle ones. Programs get no event for either.

    listed ──a message, or a new neighbour──> HELLO sent ──the peer's HELLO──> connected ──REST, RESTED──> listed

Messages wait until the peer has answered, because another process may have its port by now. They also wait between
REST and the answer. REST and RESTED are the last messages in their directions, and each node agrees only if all its
messages are confirmed. So closing loses nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from zyre.core.admission.hello import HelloFields
from zyre.core.membership.link_state import Links
from zyre.core.membership.membership import Membership
from zyre.core.overlay.entry import Entry, entries_of
from zyre.core.overlay.link import Link
from zyre.core.overlay.table import Table
from zyre.core.own_addresses import is_link_local, without_scope
from zyre.core.part import Component, Handler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, READY
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.events import Returned
from zyre.identity import PeerId
from zyre.wire import roster, zre
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Connections"]

#: Seconds for which a connection stays after it was last used by a program or a service. Opening it again costs a
#: millisecond, so a program that writes less often loses little.
_IDLE: Final = 60.0
#: A connection that was never used stays for this share of ``Timing.ask``: a new node gets its first entries on it.
_UNUSED: Final = 0.8
#: A HELLO is repeated after this multiple of ``Timing.handshake``. Earlier repetitions would add to an overload.
_UNANSWERED: Final = 2.0
#: Messages that a new HELLO makes unnecessary.
_IN_HELLO: Final = (zre.HELLO, zre.JOIN, zre.LEAVE)
#: No sequence number follows this one.
_NO_SEQUENCE: Final = -2


class Connections(Component):
    """The connections of one node to other members.

    The owner sets three functions. ``own_entry`` returns this node's present entry. ``spread`` passes new entries on.
    ``on_answered`` is called when a member's HELLO has arrived.
    """

    own_entry: Callable[[], Entry]
    spread: Callable[[list[Entry], float], None]
    on_answered: Callable[[Link, float], None]

    def __init__(self, shared: Shared, membership: Membership, table: Table, links: Links) -> None:
        super().__init__(shared)
        self._membership, self._table, self._link_reports = membership, table, links
        self._own, self._timing = shared.profile.identity, shared.profile.config.timing
        self.links: dict[PeerId, Link] = {}
        self.active: list[Link] = []
        """The links with ``is_active``."""
        self._tokens = 0
        self.now = 0.0
        """The time of a recent input, for calls that come without a time."""

    def handlers(self) -> Mapping[int, Handler]:
        return {roster.REST: self._on_rest, roster.RESTED: self._on_rested}

    def add(self, record: PeerRecord, now: float) -> Link:
        link = self.links[record.peer] = record.overlay = Link(record, now)
        return link

    def forget(self, record: PeerRecord) -> None:
        link = self.links.pop(record.peer, None)
        if link is not None and link.is_active:
            self.active.remove(link)

    def set_active(self, link: Link) -> None:
        """Update ``active`` after this node or the peer has changed its choice."""
        is_active = link.is_chosen or bool(link.flags & roster.CHOSEN)
        if is_active != link.is_active:
            link.is_active, link.unsent = is_active, []
            if is_active:
                self.active.append(link)
            else:
                self.active.remove(link)

    def send(self, link: Link, message_id: int, fields: bytes) -> None:
        """Send a message although others are held back for the peer."""
        if link.record.on_hold:
            self._delivery.send_past(link.record, message_id, fields)
        else:
            self._delivery.send(link.record, message_id, fields)

    def heard_by(self, now: float) -> float:
        """Links with a later ``quiet_at`` have missed no sign of life."""
        return now + self._timing.evasive - 1.2 * min(self._timing.ask, self._timing.evasive)

    # -- opening -------------------------------------------------------------------------------------------------

    def reach(self, peer: PeerId) -> PeerRecord | None:
        """Connect to a listed peer, because something is sent to it. None if that is impossible."""
        record = self.open(peer, self.now)
        if record is not None and record.overlay is not None:
            record.overlay.used_at = self.now
        return record

    def reach_group(self, group: str) -> None:
        """Connect to all members of a group, and keep the connections for a while."""
        for peer in self._directory.listed_in(group):
            self.open(peer, self.now)
        for record in self._groups.connected(group).values() if self.links else ():
            if record.overlay is not None:
                record.overlay.used_at = self.now

    def open(self, peer: PeerId, now: float) -> PeerRecord | None:
        entry = self._directory.listed.get(peer)
        if entry is None or entry.endpoint is None:
            return None
        record = self._directory.by_id.get(peer)
        if record is None:
            holder = self._directory.at_endpoint(entry.endpoint)
            is_own = entry.endpoint.text == self._own_hello.endpoint_for(entry.endpoint)
            if is_own or (holder is not None and holder.state is READY and not holder.awaits_hello):
                self.spread(self._table.report(peer, roster.State.SUSPECTED, "replaced"), now)
                return None
            record = self._membership.greet(peer, self._with_interface(entry.endpoint), now)
            if record is None:
                return None
        record.awaits_hello = True
        self._connect(record, now)
        return record

    def _with_interface(self, endpoint: Endpoint) -> Endpoint:
        """A link-local address needs the name of an interface of this computer: the one that leads to other peers."""
        if not is_link_local(endpoint.host):
            return endpoint
        names = (record.endpoint.host.partition("%")[2] for record in self._directory)
        name = next(filter(None, names), "")
        return replace(endpoint, host=f"{without_scope(endpoint.host)}%{name}") if name else endpoint

    def _connect(self, record: PeerRecord, now: float) -> None:
        """Turn a listed peer into a connected one."""
        entry = self._directory.listed.pop(record.peer)
        assert entry.public is not None
        self._directory.on_listed()
        if record.peer in self._table.quiet:
            self._table.quiet.discard(record.peer)
            self._events.append(Returned(record.peer, entry.public.name))
        self._hold(self.add(record, now))
        self._membership.admit_listed(record, entry.public, entry.incarnation, now)

    def on_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> bool:
        """Handle the HELLO of a peer that is listed, or to which a connection is being opened. Returns False if the
        peer counts as new, because it has restarted."""
        if (entry := self._directory.listed.get(record.peer)) is not None:
            if entry.incarnation != hello_fields.incarnation:
                self._table.unlist(record.peer, "replaced")
                return False
            self._connect(record, now)
        record.awaits_hello = False
        self._membership.apply_hello(record, hello_fields, now)
        assert record.overlay is not None
        self.on_answered(record.overlay, now)
        return True

    def _hold(self, link: Link) -> None:
        link.holds = True
        self._delivery.hold(link.record)

    def hold_if_free(self, link: Link) -> None:
        """Hold messages back until ``release``, unless they already wait for new keys."""
        if link.holds or not link.record.on_hold:
            self._hold(link)

    def release(self, link: Link, now: float) -> None:
        """Send the messages that were held back, unless there is still a reason to wait."""
        record = link.record
        if link.holds and not (record.awaits_hello or link.after or link.token):
            link.holds = record.on_hold = False
            if not record.awaits_count:
                self._delivery.on_writable(record)
                self._link_reports.continue_sending(record, now)

    # -- closing -------------------------------------------------------------------------------------------------

    def review(self, needed: Iterable[PeerId], keeps_all: bool, now: float) -> None:
        """Find out which connections this node needs, and ask to close those that neither node needs. ``needed`` has
        the peers for which messages are stored."""
        for peer in needed:
            record = self._directory.by_id.get(peer) if peer in self.links else self.open(peer, now)
            if record is not None and record.overlay is not None:
                record.overlay.used_at = now
        unused = now - _UNUSED * self._timing.ask
        for link in list(self.links.values()):
            link.is_wanted = link.is_chosen or keeps_all or self._is_used(link, now)
            if link.token:
                if now >= link.asked_at + self._timing.handshake:  # the answer is lost, and the peer may have closed
                    self._reopen(link, now)
            elif link.record.awaits_hello and self._is_hello_lost(link, now):
                self._reopen(link, now)
            elif link.is_wanted or link.flags & roster.KEEP or link.record.peer < self._own:
                continue  # only one of the two nodes asks
            elif max(link.opened_at, link.asked_at) <= unused and self._is_idle(link.record):
                self._ask_to_rest(link, now)

    def _is_hello_lost(self, link: Link, now: float) -> bool:
        """Whether a member runs, but does not answer. Its other signs of life would keep the messages waiting."""
        runs = link.record.phase is ALIVE or link.record.answered_at > link.opened_at
        return runs and now >= link.opened_at + _UNANSWERED * self._timing.handshake

    def _is_used(self, link: Link, now: float) -> bool:
        record = link.record
        traffic = record.transmitted + (0 if record.books is None else record.books.offered + record.books.heard)
        if traffic != link.traffic:
            link.traffic, link.used_at = traffic, now
        return now < link.used_at + _IDLE

    def _is_idle(self, record: PeerRecord) -> bool:
        is_sending = record.blocked or record.queue or (record.books is not None and record.books.unsettled)
        return not is_sending and record.phase is ALIVE

    def _ask_to_rest(self, link: Link, now: float) -> None:
        self._tokens += 1
        link.token, link.asked_at = self._tokens, now
        self.send(link, roster.REST, encode_extension(roster.Resting(link.token, self.own_entry().octets)))
        self._hold(link)

    def _take_entry(self, record: PeerRecord, octets: bytes, now: float) -> bool:
        """Store the entry with which a peer will be listed. Returns whether it is valid. Raises DecodeError."""
        (entry,) = entries_of((octets,), self._table.extensions)
        if entry.peer != record.peer:
            raise DecodeError("a peer wants to be listed with the entry of another one")
        self.spread(self._table.merge([entry]), now)
        return self.can_list(record)

    def can_list(self, record: PeerRecord) -> bool:
        entry = self._table.entries.get(record.peer)
        return entry is not None and entry.incarnation == record.incarnation

    def _on_rest(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        token, octets = decode_extension(roster.Resting, frames[1])
        if (link := record.overlay) is None:
            return
        is_free = not link.is_wanted and not self._is_used(link, now) and self._is_idle(record)
        agrees = is_free and self._take_entry(record, octets, now)
        self.send(link, roster.RESTED, encode_extension(roster.Resting(token, self.own_entry().octets * agrees)))
        if agrees:
            self.close(record, self._table.entries[record.peer], flush=True)

    def _on_rested(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        token, octets = decode_extension(roster.Resting, frames[1])
        if (link := record.overlay) is None or not token or token != link.token:
            return
        if not octets:
            link.token = 0
            self.release(link, now)
        elif self._take_entry(record, octets, now) and not (record.queue or link.is_chosen or self._is_used(link, now)):
            self.close(record, self._table.entries[record.peer], flush=False)
        else:
            self._reopen(link, now)

    def on_resumed(self, link: Link, now: float) -> None:
        """Handle a further HELLO of a connected member, which had closed its connection, and lost what it knew of
        it."""
        link.token, link.told, link.is_new, link.heads_told, link.others_told = 0, None, True, 0, 0
        self.on_answered(link, now)

    def ignore_rest(self, link: Link, now: float) -> None:
        """Accept nothing more from a connection that the peer has closed, because its messages are accounted for."""
        if not link.record.awaits_hello:
            self._reopen(link, now)
        link.record.received = _NO_SEQUENCE

    def _reopen(self, link: Link, now: float) -> None:
        record = link.record
        backlog = tuple(held for held in record.backlog if held[0] not in _IN_HELLO)
        self._hold(link)
        self._membership.reopen(record, record.endpoint)
        record.backlog, record.awaits_hello, record.awaits_count = backlog, True, False
        link.token, link.told, link.is_new, link.opened_at = 0, None, True, now

    def close(self, record: PeerRecord, entry: Entry, *, flush: bool) -> None:
        """Close the connection to a peer that stays present. ``entry`` describes the peer from now on."""
        assert entry.public is not None
        self._membership.peer_updates.take_headers(record, entry.public.headers)
        self._membership.peer_updates.take_groups(record, sorted(entry.public.groups), record.status)
        if record.phase is not ALIVE:
            self._table.quiet.add(record.peer)
        self.forget(record)
        self._membership.disconnect(record, flush=flush)
        self._directory.listed[record.peer] = entry
        self._directory.on_listed()
