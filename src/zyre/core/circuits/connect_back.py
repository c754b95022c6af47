"""NAT traversal by connection reversal: circuits without relays, for a *hidden* node behind a NAT or a firewall.

A hidden node can connect to its peer, but the peer cannot connect back. So the peer sends an Offer in the reverse
direction of the hidden node's own connection. The hidden node reads from that connection only while its HELLO is
unanswered. After the Offer, it probes the peer's circuit listener, keeps a spare connection waiting there for the peer
to use, and sends HELLO through the circuit.
"""

from __future__ import annotations

from enum import Enum
from typing import Final, NamedTuple

from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.circuits.circuit import Circuit
from zyre.core.circuits.effects import Hop, ReadReply, Replied, Reply, TryPath
from zyre.core.circuits.rules import Rules
from zyre.core.circuits.table import CircuitTable
from zyre.core.membership.membership import Membership
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import PENDING, READY, Violation
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.security.keys import is_key
from zyre.wire import zre
from zyre.wire.circuits import CODEC, Offer

__all__ = ["ConnectBack", "Hidden", "RepliesDue"]

#: A node behind a NAT gets no reply to its HELLO, but the peer may send it an Offer of a circuit, back over the same
#: connection. So a node polls that connection while its HELLO is unanswered. These are the interval and the duration of
#: the polling, as fractions of ``Timing.handshake``.
_READ_INTERVAL: Final = 0.05
_READ_TIME: Final = 0.6
#: Delay between a node's first HELLO and an Offer to it, as a fraction of ``Timing.handshake``. If the path is merely
#: slow, and not blocked, the node's reply arrives within this time, and no Offer is needed.
_FIRST_OFFER_DELAY: Final = 0.2


class RepliesDue(Enum):
    READ = "read"


class Hidden(NamedTuple):
    """A node that may be behind a NAT or a firewall. Its HELLO came from ``source``, and names ``address``.

    This object also serves as the timer for sending an Offer to that node.
    """

    peer: PeerId
    address: str
    source: str
    is_first: bool = False
    """Whether this is the node's first HELLO. Waiting for a retransmission would be surer, but a short-lived command
    would have ended by then."""
    key: str = ""
    """The public key of the node's computer, if its HELLO came to the port for paired computers."""


class ConnectBack(Component):
    """Offers circuits to hidden nodes, and accepts such offers if this node is hidden itself."""

    def __init__(self, shared: Shared, membership: Membership, rules: Rules, table: CircuitTable) -> None:
        super().__init__(shared)
        self._own = shared.profile.identity
        self._timing = shared.profile.config.timing
        self._membership, self._rules, self._table = membership, rules, table
        self._read_until = -NEVER
        self._offered_on: dict[str, PeerRecord] = {}
        """By token: the unanswered link on which a circuit was offered, while this node probes the offerer's
        listener."""

    # -- the node that can be reached ----------------------------------------------------------------------------

    def suspect(self, hidden: Hidden, now: float) -> None:
        """Schedule the Offer of a circuit to a node that may be behind a NAT or a firewall. The Offer is not sent if
        the node turns out to be reachable."""
        share = _FIRST_OFFER_DELAY if hidden.is_first else _READ_INTERVAL / 2
        self._timers.add(now + share * self._timing.handshake, hidden)

    def on_hidden(self, hidden: Hidden, now: float) -> None:
        record = self._directory.by_id.get(hidden.peer)
        if hidden.is_first:
            if record is None or record.received > 1 or record.circuit is not None:
                return
        elif record is not None and record.state is READY and record.circuit is None and not record.sends_only_hello:
            return
        if not self._rules.abstention() and self._table.ensure_listener(hidden) and self._table.can_add_end:
            identity = zre.identity_frame(hidden.peer.octets) + hidden.key.encode()
            self._delivery.effects.append(Reply(identity, CODEC.encode(self.new_offer(hidden, now))))

    def new_offer(self, hidden: Hidden, now: float) -> Offer:
        token = self._table.new_token()
        circuit = Circuit(token, (self._own, hidden.peer), 0, now, hidden.address, hidden.source)
        circuit.forth = Hop(standby=token)
        self._table.add(circuit)
        self._table.open(circuit)
        return Offer(token, self._table.listener_port, self._own, self._own_hello.headers.get(PUBLIC_KEY_HEADER, ""))

    # -- the hidden node -----------------------------------------------------------------------------------------

    def on_handshake_started(self, now: float) -> None:
        if self._read_until == -NEVER:
            self._timers.add(now + _READ_INTERVAL * self._timing.handshake, RepliesDue.READ)
        self._read_until = now + _READ_TIME * self._timing.handshake

    def on_due(self, timer: RepliesDue, now: float) -> None:
        unanswered = [one for one in self._membership.everyone() if one.state is PENDING and one.endpoint.is_tcp]
        self._delivery.effects += [ReadReply(record.link) for record in unanswered]
        if unanswered and now < self._read_until:
            self._timers.add(now + _READ_INTERVAL * self._timing.handshake, RepliesDue.READ)
        else:
            self._read_until = -NEVER

    def _unanswered_at(self, link: int) -> PeerRecord | None:
        record = self._directory.at_link(link) or self._membership.dialling.at_link(link)
        return record if record is not None and record.state is PENDING else None

    def on_replied(self, report: Replied, now: float) -> None:
        try:
            offer = CODEC.decode(bytes.fromhex(report.message))
        except DecodeError:
            self._counters.violations[Violation.FRAME_MALFORMED] += 1
            return
        record = self._unanswered_at(report.link)
        if record is None or not isinstance(offer, Offer) or record.identity not in (None, offer.sender):
            return
        if offer.sender == self._own or self._rules.abstention() or not self._table.ensure_listener(report):
            return
        key = record.endpoint.key or (offer.key if is_key(offer.key) else "")
        if self.take(offer, Endpoint("tcp", report.address, record.endpoint.port, key), now) is not None:
            self._offered_on = {token: one for token, one in self._offered_on.items() if token in self._table.by_token}
            self._offered_on[offer.token] = record
            self._delivery.effects.append(TryPath(offer.token, report.address, offer.door, 0))

    def take(self, offer: Offer, at: Endpoint, now: float) -> Circuit | None:
        """Accept the Offer of a circuit from the node at the endpoint ``at``, and return the new circuit. Returns None
        if the Offer is a duplicate, or if this node has too many circuits."""
        if offer.token in self._table.by_token or not self._table.can_add_end:
            return None
        circuit = Circuit(offer.token, (offer.sender, self._own), 1, now, at.contact, at.host)
        circuit.back = Hop(at.host, offer.door)
        self._table.add(circuit)
        self._table.open(circuit, stands_by=True)
        return circuit

    def on_listener_reached(self, circuit: Circuit, now: float) -> None:
        """Called when this node has reached the listener of a peer that has offered a circuit. Send HELLO through the
        circuit, unless the peer has replied on the ordinary link by now."""
        record, peer = self._offered_on.pop(circuit.token, None), circuit.path[0]
        if record is None or self._unanswered_at(record.link) is None:
            return
        if record.identity is None:
            self._membership.dialling.claim_answer(peer, record.endpoint.text)
            self._delivery.close(record)
        self._membership.connect_through(
            peer, circuit.endpoint(Endpoint.parse(circuit.contact).key), record.found_by, now
        )

    # -- both nodes ----------------------------------------------------------------------------------------------

    def check(self, record: PeerRecord, now: float) -> None:
        """Check whether a peer is still there after its connection through a circuit has been lost.

        A TCP probe cannot reach the peer, so it must reply to a PING instead. If the circuit has no relays and the peer
        stays silent, the peer is removed as unreachable. That is not reported as a crash, because the peer may be
        running and have merely dropped this node.
        """
        assert record.circuit is not None
        if record.state is not READY or not record.doubted or record.received != record.proven:
            return
        record.verified_at = min(record.verified_at, now + self._timing.ask)
        if now >= record.verified_at and record.circuit.relay is None:
            self._membership.remove(record, "unreachable")
        else:
            self._delivery.send(record, zre.PING)
