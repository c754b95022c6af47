"""Opens connections to listed peers when they are needed. Programs get no event for that.

Messages wait until the peer has answered, because another process may have its port by now.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from zyre.core.admission.hello import HelloFields
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.membership.membership import Membership
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.table import Table
from zyre.core.own_addresses import is_link_local, without_scope
from zyre.core.part import Component, Shared
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.endpoint import Endpoint
from zyre.events import Returned
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict
from zyre.support.light.dataclasses import replace
from zyre.wire import roster, zre
from zyre.wire.bundle import Content

__all__ = ["Opening"]

#: Messages that a new HELLO makes unnecessary.
_IN_HELLO: Final = (zre.HELLO, zre.JOIN, zre.LEAVE)
#: No sequence number follows this one.
_NO_SEQUENCE: Final = -2


class Opening(Component):
    """Connects to members. Implements ``Reach`` for the components that send."""

    def __init__(
        self, shared: Shared, membership: Membership, table: Table, connections: Connections, exchange: Exchange
    ) -> None:
        super().__init__(shared)
        self._membership = membership
        self._table, self._connections, self._exchange = table, connections, exchange

    def receiver(self, peer: PeerId) -> PeerRecord | None:
        record = self._directory.by_id.get(peer)
        if record is not None and record.state is READY:
            return record
        return self.reach(peer) if peer in self._directory.listed else None

    def members(self, group: str) -> Mapping[PeerId, PeerRecord]:
        """Connect to all members of a group, and keep the connections for a while."""
        now = self._connections.now
        for peer in self._directory.listed_in(group):
            self.open(peer, now)
        return self._keep_open(self._groups.connected(group), now)

    def receivers(self, group: str, contents: Sequence[Content] = ()) -> Mapping[PeerId, PeerRecord]:
        """Like ``members``, with the followers that get shouts with these contents."""
        now = self._connections.now
        for peer in self._directory.listed_receivers(group, contents):
            self.open(peer, now)
        return self._keep_open(self._groups.receivers(group, contents), now)

    def _keep_open(self, peers: Mapping[PeerId, PeerRecord], now: float) -> Mapping[PeerId, PeerRecord]:
        for record in peers.values() if self._connections.links else ():
            if record.overlay is not None:
                record.overlay.used_at = now
        return peers

    def reach(self, peer: PeerId) -> PeerRecord | None:
        """Connect to a listed peer, because something is sent to it. None if that is impossible."""
        now = self._connections.now
        record = self.open(peer, now)
        if record is not None and record.overlay is not None:
            record.overlay.used_at = now
        return record

    def open(self, peer: PeerId, now: float) -> PeerRecord | None:
        entry = self._directory.listed.get(peer)
        if entry is None or entry.endpoint is None:
            return None
        record, owner = self._directory.by_id.get(peer), self._directory.owners.get(peer)
        if record is not None and owner is not None and record.endpoint.key != owner.key:
            self._membership.discard(record, "replaced")  # another member has sent a beacon with this uuid
            record = None
        if record is None:
            if self._is_taken(entry.endpoint):
                self._exchange.spread(self._table.report(peer, roster.State.SUSPECTED, "replaced"), now)
                return None
            record = self._membership.greet(peer, self._with_interface(entry.endpoint), now)
            if record is None:
                return None
        record.awaits_hello, record.permitted = True, None if owner is None else owner.groups
        self._connect(record, now)
        return record

    def follow_entry(self, link: Link, now: float) -> None:
        """Move an unanswered connection if its member has announced a new endpoint. Waiting for the timeout would lose
        its messages, and can take a minute in a busy process, which does not count its own pauses."""
        record, entry = link.record, self._table.entries.get(link.record.peer)
        if entry is None or entry.endpoint is None or entry.incarnation != record.incarnation:
            return
        link.announced = link.announced or entry.endpoint.text
        if record.awaits_hello and entry.owner is not None and entry.owner.key != record.endpoint.key:
            self.reopen(link, now, record.endpoint.with_key(entry.owner.key))
            self._show_key(record)
        if record.awaits_hello and link.announced != entry.endpoint.text:
            link.announced = entry.endpoint.text
            if _is_elsewhere(record, entry.endpoint) and not self._is_taken(entry.endpoint):
                self.reopen(link, now, self._with_interface(entry.endpoint))

    def _is_taken(self, endpoint: Endpoint) -> bool:
        """Whether an endpoint leads to this node, or to a peer that has answered there."""
        holder = self._directory.at_endpoint(endpoint)
        is_own = endpoint.text == self._own_hello.endpoint_for(endpoint)
        return is_own or (holder is not None and holder.state is READY and not holder.awaits_hello)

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
        link = self._connections.add(record, now)
        link.announced = "" if entry.endpoint is None else entry.endpoint.text
        self._connections.hold(link)
        self._membership.admit_listed(record, entry.public, entry.incarnation, now)
        if record.peer in self._directory.owners:
            self._show_key(record)

    def _show_key(self, record: PeerRecord) -> None:
        """Put a renewed key into the headers of a peer, where the I/O layer looks for revoked ones."""
        if record.headers.get(PUBLIC_KEY_HEADER) != record.endpoint.key:
            record.headers = FrozenDict({**record.headers, PUBLIC_KEY_HEADER: record.endpoint.key})
            record.snapshot, self._directory.changed = None, True

    def on_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> bool:
        """Handle the HELLO of a peer that is listed, or to which a connection is being opened. Returns False if the
        peer counts as new, because it has restarted."""
        if (entry := self._directory.listed.get(record.peer)) is not None:
            if entry.incarnation != hello_fields.incarnation:
                self._table.unlist(record.peer, "replaced")
                return False
            self._connect(record, now)
        # The tried address may be outdated, and the member's messages would keep the dead connection from expiring.
        if record.overlay is not None and not hello_fields.is_answer and _is_elsewhere(record, hello_fields.endpoint):
            self.reopen(record.overlay, now, hello_fields.endpoint, hello_fields.dialled)
        record.awaits_hello = False
        self._membership.apply_hello(record, hello_fields, now)
        return True

    def on_resumed(self, link: Link) -> None:
        """Handle a further HELLO of a connected member, which had closed its connection, and lost what it knew of
        it."""
        link.token, link.told, link.is_new, link.heads_told, link.others_told = 0, None, True, 0, 0

    def ignore_rest(self, link: Link, now: float) -> None:
        """Accept nothing more from a connection that the peer has closed, because its messages are accounted for."""
        if not link.record.awaits_hello:
            self.reopen(link, now)
        link.record.received = _NO_SEQUENCE

    def reopen(self, link: Link, now: float, endpoint: Endpoint | None = None, answer: str | None = None) -> None:
        """Like ``Membership.reopen``, but keep the messages that wait."""
        record = link.record
        backlog = tuple(held for held in record.backlog if held[0] not in _IN_HELLO)
        self._connections.hold(link)
        self._membership.reopen(record, endpoint or record.endpoint, answer)
        record.backlog, record.awaits_hello, record.awaits_count = backlog, True, False
        link.token, link.told, link.is_new, link.opened_at = 0, None, True, now


def _is_elsewhere(record: PeerRecord, named: Endpoint) -> bool:
    """Whether a member names another address than the one that this node has tried by its own choice."""
    tried = record.endpoint
    if record.found_by == "connect" or not (tried.is_tcp and named.is_tcp):
        return False
    return without_scope(tried.host) != without_scope(named.host)
