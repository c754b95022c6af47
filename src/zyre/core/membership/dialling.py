"""Connections that the application has requested by endpoint. They are re-established for as long as the node runs.

libzyre's ``require_peer`` needs the peer's UUID, and tries only once. This module also connects to peers with an
unknown UUID, and retries after a failure.

The hard part is to match a reply to its request, because the peer sends its HELLO on a separate connection in the other
direction. That HELLO may name another address than the requested one or, behind a NAT, an address that does not work.
So this module also compares the source address of the HELLO. If the peer is already connected, it has no other reason
to send HELLO. Its HELLO then counts as the reply to a recent attempt, provided that exactly one attempt is waiting.

A missing or wrong match would leave this node with two connections to one peer. That is harmful, because the peer's
ROUTER socket accepts only one connection per identity.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from zyre.core.own_addresses import Locality, is_address
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import PeerId

__all__ = ["Dial", "Dialling"]


#: After this node has dialled an endpoint, the node there may turn out to be a peer that is already connected under
#: another address. A HELLO from a connected peer can count as the reply for this many seconds.
_REPLY_TIMEOUT: Final = 1.0


@dataclass(slots=True, eq=False)
class Dial:
    """A connection that the application has requested.

    ``record`` has the state of the connection until a peer answers. ``answered_by`` is the peer that has answered.
    ``addresses`` are the IP addresses of a host name.
    """

    endpoint: Endpoint
    peer: PeerId | None
    record: PeerRecord | None = None
    answered_by: PeerId | None = None
    addresses: tuple[str, ...] = ()
    asked_at: float = -NEVER
    paused_until: float = 0.0
    """No connection is attempted before this time, because this node has refused the node at the endpoint."""

    def leads_to(self, address: str) -> bool:
        """Whether an IP address belongs to the requested endpoint."""
        return address == self.endpoint.host or address in self.addresses

    def give_to(self, peer: PeerId) -> PeerRecord | None:
        """Record that ``peer`` has replied on this connection. Returns the record that has held the connection's state
        until now, for the peer to take over."""
        record, self.record = self.record, None
        self.answered_by = peer
        return record

    @property
    def is_unresolved(self) -> bool:
        """Whether the endpoint has a host name whose addresses are not known yet."""
        return self.endpoint.is_tcp and not self.addresses and not is_address(self.endpoint.host)


class Dialling:
    __slots__ = ("by_endpoint",)

    def __init__(self) -> None:
        self.by_endpoint: dict[Endpoint, Dial] = {}

    def add(self, endpoint: Endpoint, peer: PeerId | None) -> Dial | None:
        """Add a connection. Returns None if the application has already requested one to that endpoint."""
        if endpoint in self.by_endpoint:
            return None
        dial = self.by_endpoint[endpoint] = Dial(endpoint, peer)
        return dial

    def remove(self, endpoint: Endpoint) -> PeerRecord | None:
        """Make no further attempts to connect to an endpoint. If an attempt is still waiting for a reply, return its
        record, so that the caller can close the connection."""
        dial = self.by_endpoint.pop(endpoint, None)
        return None if dial is None else dial.record

    def knows(self, endpoint: Endpoint) -> bool:
        return endpoint in self.by_endpoint

    def may_lead_to(self, endpoint: Endpoint) -> bool:
        """Whether a connection that the application has requested may lead to the node at ``endpoint``, perhaps by
        another address."""
        return bool(self.by_endpoint) and (self.knows(endpoint) or any(self.anonymous()))

    def permits(self, endpoint: Endpoint, locality: Locality | None) -> bool:
        """Whether this node may connect to the endpoint that a HELLO names. Without this check, a remote peer could
        make this node connect to local sockets.

        Endpoints that work only within one computer (ipc, inproc) are refused, unless this node has such an endpoint
        itself or the application has requested the connection.
        """
        return endpoint.is_tcp or (locality is not None and not locality.bound.is_tcp) or self.knows(endpoint)

    def on_resolved(self, host: str, addresses: tuple[str, ...]) -> None:
        for dial in self.by_endpoint.values():
            if dial.endpoint.host == host:
                dial.addresses = addresses

    def address_of(self, host: str) -> str:
        """If the application has asked to connect to the host name ``host``, and the name is resolved, return its first
        IP address. Otherwise return ``host`` unchanged."""
        return next((dial.addresses[0] for dial in self if dial.endpoint.host == host and dial.addresses), host)

    def note_peer(self, peer: PeerId, endpoint: Endpoint) -> None:
        """Record that a known peer is at a requested endpoint.

        The endpoint is then not dialled again while that peer is connected, even if the link moves to another address.
        """
        for dial in self:
            if dial.leads_to(endpoint.host) and dial.endpoint.port == endpoint.port:
                dial.answered_by = peer

    def named(self, endpoint: Endpoint) -> Endpoint | None:
        """Return the requested endpoint with a host name that resolves to the IP address in ``endpoint``. Returns None
        if the application has requested none, or if the host name has several addresses."""
        for dial in self.by_endpoint.values():
            if dial.addresses == (endpoint.host,) and dial.endpoint.port == endpoint.port:
                return dial.endpoint
        return None

    def claim(self, peer: PeerId, endpoint: Endpoint, source: str, now: float = NEVER) -> PeerRecord | None:
        """Find the requested connection to which a HELLO replies, and return its record, or None if there is none.

        ``endpoint`` is the endpoint named in the HELLO, and ``source`` is its source address, or empty. Callers pass
        ``now`` only if the peer was already connected. In that case, the HELLO can also match a recent attempt to a
        different address.
        """
        keys = "", endpoint.key
        waiting = [dial for dial in self.by_endpoint.values() if dial.record and dial.endpoint.key in keys]
        recent = [dial for dial in waiting if now < dial.asked_at + _REPLY_TIMEOUT]
        for candidates in (*_by_evidence(waiting, endpoint, source), recent):
            if len(candidates) == 1:
                return candidates[0].give_to(peer)
        return None

    def claim_answer(self, peer: PeerId, dialled: str) -> PeerRecord | None:
        """Like ``claim``, for a HELLO that echoes the endpoint that this node has dialled, so no guess is needed."""
        for dial in self.by_endpoint.values():
            if dial.record is not None and dial.endpoint.text == dialled:
                return dial.give_to(peer)
        return None

    def pause(self, peer: PeerId, endpoint: Endpoint, source: str, until: float) -> PeerRecord | None:
        """Stop dialling a peer until the time ``until``, because this node has refused the peer's HELLO.

        If that HELLO was the reply to a connection that the application has requested, return the record of that
        connection; otherwise None.
        """
        record = self.claim(peer, endpoint, source)
        for dial in self.by_endpoint.values():
            if peer in (dial.peer, dial.answered_by) or dial.endpoint == endpoint:
                dial.paused_until = until
        return record

    def at_link(self, link: int) -> PeerRecord | None:
        return next((record for record in self.anonymous() if record.link == link), None)

    def __iter__(self) -> Iterator[Dial]:
        return iter(self.by_endpoint.values())

    def anonymous(self) -> Iterator[PeerRecord]:
        """The states of the requested connections that no peer has answered yet."""
        return (dial.record for dial in self.by_endpoint.values() if dial.record is not None)


def _by_evidence(waiting: list[Dial], endpoint: Endpoint, source: str) -> Iterator[list[Dial]]:
    """Find the requested connections that a received HELLO may answer. Yields one list for each way to match addresses
    and ports, the most reliable way first."""
    yield [dial for dial in waiting if dial.endpoint == endpoint]
    if not endpoint.is_tcp:
        return
    same_port = [dial for dial in waiting if dial.endpoint.is_tcp and dial.endpoint.port == endpoint.port]
    yield [dial for dial in same_port if dial.leads_to(endpoint.host)]
    yield [dial for dial in same_port if source and dial.leads_to(source)]
    # The peer is behind a NAT: its HELLO names another address, and the port may be changed, too.
    if source and source != endpoint.host:
        yield [dial for dial in waiting if dial.leads_to(source)]
    yield [dial for dial in same_port if dial.is_unresolved]
