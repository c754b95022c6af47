"""Opens connections on demand to listed peers, which are known from their entries but not connected.

The program already knows these peers, so it gets no event. Messages are held back until the peer has replied to HELLO,
because another process may have taken over the peer's port.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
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
from zyre.wire import roster, zre
from zyre.wire.bundle import Content

__all__ = ["Opening"]

#: These messages need not be retransmitted on a new connection, because its HELLO has the current groups.
_IN_HELLO: Final = (zre.HELLO, zre.JOIN, zre.LEAVE)
#: A value for ``record.received`` that makes every further message look out of sequence.
_NO_SEQUENCE: Final = -2


class Opening(Component):
    """Connects to members. The components that send messages use it through the interface ``Reach``."""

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
        """Like ``members``, but include the peers that receive these shouts because they subscribe to a pattern."""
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
        """Connect to a listed peer in order to send something to it. Returns None if no connection can be opened."""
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
        endpoint = self._directory.trust.contact(entry.endpoint)
        if record is not None and (owner or endpoint.is_paired_port) and record.endpoint.key != endpoint.key:
            # The existing connection was opened for a beacon that had this member's UUID, but not the key in its entry.
            # It may lead to another node, so do not use it.
            self._membership.discard(record, "replaced")
            record = None
        if record is None:
            if self._is_taken(entry.endpoint):
                self._exchange.spread(self._table.report(peer, roster.State.SUSPECTED, "replaced"), now)
                return None
            record = self._membership.connect_to_member(peer, self._with_interface(endpoint), now)
            if record is None:
                return None
        record.awaits_hello, record.permitted = True, None if owner is None else owner.groups
        self._connect(record, now)
        return record

    def follow_entry(self, link: Link, now: float) -> None:
        """Reopen an unanswered connection if the member's entry has a new endpoint or key.

        Otherwise the node would wait for the old connection to time out, and lose the messages that are queued for it.
        In a busy process that wait can last a minute, because timeouts do not count the time for which the process was
        stalled.
        """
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
        """Whether an endpoint belongs to this node itself, or to a peer that has completed a handshake there."""
        holder = self._directory.at_endpoint(endpoint)
        is_own = endpoint.text == self._own_hello.endpoint_for(endpoint)
        return is_own or (holder is not None and holder.state is READY and not holder.awaits_hello)

    def _with_interface(self, endpoint: Endpoint) -> Endpoint:
        """Add an interface name to a link-local address, which is unusable without one.

        The name must be one of this computer's, so it is taken from the address of a peer that is already known.
        """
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
        """Put a peer's renewed public key into its headers. The I/O layer reads the key from there to check whether it
        has been revoked."""
        if record.headers.get(PUBLIC_KEY_HEADER) != record.endpoint.key:
            record.headers = FrozenDict({**record.headers, PUBLIC_KEY_HEADER: record.endpoint.key})
            record.snapshot, self._directory.changed = None, True

    def on_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> bool:
        """Handle the HELLO of a peer that is listed, or to which a connection is being opened.

        Returns False if the peer has been restarted. The caller must then admit it as a new peer.
        """
        if (entry := self._directory.listed.get(record.peer)) is not None:
            if entry.incarnation != hello_fields.incarnation:
                self._table.unlist(record.peer, "replaced")
                return False
            self._connect(record, now)
        # If the member has moved, this node may have connected to its old address, while the member has connected from
        # the new one. This node's dead connection would never time out, because the member's messages keep arriving. So
        # reconnect to the address in the HELLO.
        if record.overlay is not None and not hello_fields.is_answer and _is_elsewhere(record, hello_fields.endpoint):
            self.reopen(record.overlay, now, hello_fields.endpoint, hello_fields.dialled)
        record.awaits_hello = False
        self._membership.apply_hello(record, hello_fields, now)
        return True

    def on_resumed(self, link: Link) -> None:
        """Reset a link after another HELLO: the member had closed its end, and has forgotten what was sent on it."""
        link.token, link.last_status, link.is_new, link.heads_sent, link.others_sent = 0, None, True, 0, 0

    def ignore_rest(self, link: Link, now: float) -> None:
        """Ignore all further messages on a connection that the peer has closed.

        The messages that have not arrived have already been accounted for as lost, so they must not be delivered late.
        """
        if not link.record.awaits_hello:
            self.reopen(link, now)
        link.record.received = _NO_SEQUENCE

    def reopen(self, link: Link, now: float, endpoint: Endpoint | None = None, answer: str | None = None) -> None:
        """Replace the connection like ``Membership.reopen``, but keep the queued messages for the new one."""
        record = link.record
        backlog = tuple(held for held in record.backlog if held[0] not in _IN_HELLO)
        self._connections.hold(link)
        self._membership.reopen(record, endpoint or record.endpoint, answer)
        record.backlog, record.awaits_hello, record.awaits_count = backlog, True, False
        link.token, link.last_status, link.is_new, link.opened_at = 0, None, True, now


def _is_elsewhere(record: PeerRecord, named: Endpoint) -> bool:
    """Whether a member has announced a different host from the one to which this node has connected.

    Always False if the program has requested the connection, because the program's address is not replaced.
    """
    tried = record.endpoint
    if record.found_by == "connect" or not (tried.is_tcp and named.is_tcp):
        return False
    return without_scope(tried.host) != without_scope(named.host)
