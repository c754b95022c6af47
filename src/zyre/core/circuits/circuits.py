"""The entry point for circuits: routes messages, reports and timers to the other modules of this package."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from zyre.core.admission.hello import ReceivedHello
from zyre.core.circuits.census import CensusDue, Comparison
from zyre.core.circuits.connect_back import ConnectBack, Hidden, RepliesDue
from zyre.core.circuits.effects import AddressRulesSet, DoorOpened, PathWorks, Replied
from zyre.core.circuits.relaying import Relaying, Request
from zyre.core.circuits.rules import EXTENSION, Rules, path_to
from zyre.core.circuits.search import Search, SearchDue
from zyre.core.circuits.shortcuts import Shortcuts
from zyre.core.circuits.table import CircuitTable, Upkeep
from zyre.core.membership.detours import Detours
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.states import READY
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint
from zyre.events import ExitReason
from zyre.identity import PeerId
from zyre.wire import circuits as wire
from zyre.wire.zre import HEADER_SIZE

__all__ = ["Circuits"]


def _hidden(hello: ReceivedHello, source: str) -> Hidden:
    endpoint = hello.hello_fields.endpoint
    return Hidden(hello.peer, endpoint.text, source, key=endpoint.public_key if endpoint.is_paired_port else "")


class Circuits(Part, Detours):
    """Connects this node to peers that it cannot reach directly, and acts as a relay for other nodes."""

    def __init__(
        self, shared: Shared, membership: Membership, renewal: KeyRotation, is_large: Callable[[], bool]
    ) -> None:
        super().__init__(shared)
        self._timing = shared.profile.config.timing
        self._membership = membership
        self.exits: list[tuple[PeerId, ExitReason]] = []
        self.rules = rules = Rules(shared, membership.dialling, is_large)
        self.table = table = CircuitTable(shared)
        self._search = Search(shared, rules, table)
        self._comparison = Comparison(shared, rules, table, self._search)
        self._relaying = Relaying(shared, membership, rules, table, self._search, renewal)
        self._connect_back = ConnectBack(shared, membership, rules, table)
        self._shortcuts = Shortcuts(shared, rules, table, self._connect_back, renewal)

    def start(self, locality: Locality, now: float) -> None:
        self.rules.start(locality)

    def stop(self) -> None:
        self.rules.abstain("off")
        self.exits.clear()

    def handlers(self) -> Mapping[int, Handler]:
        return {wire.CIRCUIT: self._on_message}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {
            DoorOpened: self.table.on_listener_opened,
            PathWorks: self._on_path,
            Replied: self._connect_back.on_replied,
            AddressRulesSet: self._on_address_rules,
        }

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {
            Upkeep: self._on_upkeep,
            CensusDue: self._comparison.on_due,
            SearchDue: self._search.on_due,
            Request: self._relaying.on_request,
            RepliesDue: self._connect_back.on_due,
            Replied: self._connect_back.on_replied,
            Hidden: self._connect_back.on_hidden,
        }

    @property
    def expects_peers(self) -> bool:
        """Whether more peers may connect soon: this node has just begun to search for a relay to a peer that a
        neighbour has named."""
        return self._search.expects_peers

    def relayed_pairs(self) -> list[tuple[PeerId, PeerId]]:
        """The pairs of peers for which this node is a relay."""
        return [(one.path[0], one.path[-1]) for one in self.table.by_token.values() if one.is_transit and one.is_open]

    def refusal(self, one: PeerId, other: PeerId) -> str:
        """Return the reason why this node does not relay from ``one`` to ``other``, or an empty string if it does.

        The reason is ``limit`` if this node relays too many pairs already. ``Rules.abstention`` and ``Rules.refusal``
        list the other reasons.
        """
        asker, target = self.rules.neighbour(one), self._directory.by_id.get(other)
        reason = "absent" if asker is None or target is None else self.rules.refusal(asker, path_to(target))
        return self.rules.abstention() or reason or ("limit" if self._relaying.is_full else "")

    # -- messages, reports and timers ----------------------------------------------------------------------------

    def _on_message(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        if not self._concerns(record):
            return
        match message := wire.CODEC.decode(frames[1][HEADER_SIZE:]):
            case wire.Addresses():
                self._shortcuts.on_addresses(record, message, now)
            case wire.Offer():
                self._shortcuts.on_offer(record, message, now)
            case wire.Closed():
                self._relaying.on_closed(record, message, now)
            case wire.Abstain():
                record.extensions -= {EXTENSION}
                self._comparison.on_change(now)
            case _ if self.rules.neighbour(record.peer):
                try:
                    self._on_neighbours_message(record, message, now)
                except InvalidEndpoint:
                    raise DecodeError("a circuit to no endpoint") from None

    def _on_neighbours_message(self, record: PeerRecord, message: wire.Message, now: float) -> None:
        match message:
            case wire.Census():
                self._comparison.on_census(record, message)
            case wire.Known():
                self._comparison.on_known(record, message, now)
            case wire.Seek():
                if self._search.on_seek(record, message):
                    self._comparison.ask_all()
            case wire.Ways():
                self._search.on_ways(record, message, now)
            case wire.Open():
                self._relaying.on_open(record, message, now)
            case wire.Opened():
                self._relaying.on_opened(record, message, now)
            case wire.Renew():
                self._relaying.on_renew(record, message, now)

    def _concerns(self, record: PeerRecord) -> bool:
        return EXTENSION in record.extensions and not self.rules.abstention()

    def _on_path(self, report: PathWorks, now: float) -> None:
        circuit = self.table.by_token.get(report.token)
        if circuit is None:
            return
        if not report.port:
            self._connect_back.on_listener_reached(circuit, now)
        elif (record := self.table.user_of(circuit)) is not None:
            self._shortcuts.on_path(record, circuit, report, now)

    def _on_address_rules(self, report: AddressRulesSet, now: float) -> None:
        for record in filter(self._concerns, self._directory):
            self.table.send(record, wire.Abstain())
        self.rules.abstain("rules")
        self._end_all(now)

    def _end_all(self, now: float) -> None:
        while self.table.by_token:
            self._relaying.end(next(iter(self.table.by_token.values())), now)
        for record in [record for record in self._directory if record.circuit is not None]:
            self._membership.remove(record, "unreachable")
        self.table.close_listener()

    def _on_upkeep(self, timer: Upkeep, now: float) -> None:
        if self.rules.abstention():
            self._end_all(now)
            return
        for token in list(self.table.by_token):
            if (circuit := self.table.by_token.get(token)) is None:
                continue
            self._relaying.check(circuit, now)
            if token in self.table.by_token and (record := self.table.user_of(circuit)) and record.state is READY:
                self._shortcuts.check(record, circuit, now)
                self._connect_back.check(record, now)
        self._comparison.repeat(now)
        self.table.schedule_upkeep(now)

    # -- calls of Membership -------------------------------------------------------------------------------------

    def on_handshake_started(self, now: float) -> None:
        if not self.rules.abstention():
            self._connect_back.on_handshake_started(now)

    def on_hidden(self, hello: ReceivedHello, source: str, now: float) -> None:
        said = hello.hello_fields
        if source and said.endpoint.is_tcp and EXTENSION in (said.extensions or ()):
            self._connect_back.suspect(_hidden(hello, source), now)

    def on_unanswered(self, hello: ReceivedHello, source: str, now: float) -> None:
        # The peer's HELLO shows that it has not received ours. Within one network, the two HELLOs have probably just
        # crossed. But if the peer is behind a router, a firewall may have dropped ours, so offer the peer a circuit.
        said = hello.hello_fields
        is_routed = source == said.endpoint.host and not self.rules.locality.has_neighbour(source)
        if is_routed and said.endpoint.is_tcp and EXTENSION in (said.extensions or ()):
            self._connect_back.suspect(_hidden(hello, source)._replace(is_first=True), now)

    def on_hello(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        if not self._concerns(record):
            return
        self._comparison.on_change(now)
        self._comparison.welcome(record)
        if record.circuit is not None and endpoint != record.endpoint:
            self._shortcuts.on_peer_moved(record, record.circuit, endpoint, now)
        elif record.circuit is not None:
            self._shortcuts.check(record, record.circuit, now)
        self._shortcuts.release_left(record, endpoint)

    def on_beacon(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        assert record.circuit is not None
        if now < record.circuit.closed_at + self._timing.ping:
            self._shortcuts.on_beacon(record.circuit, endpoint, now)
        else:  # The circuit has closed and no other relay was found, so try the address in the beacon.
            self._membership.reopen(record, endpoint)

    def on_quiet(self, record: PeerRecord, now: float) -> None:
        if self._concerns(record):
            self._search.on_quiet(record, now)

    def on_exit(self, record: PeerRecord, reason: ExitReason) -> None:
        if self._concerns(record):
            self.exits.append((record.peer, reason))

    def follow_exits(self, now: float) -> None:
        """Handle the peers that have left: update the circuits through them, and schedule a new comparison of peer sets
        with the neighbours. ``on_exit`` only collects these peers, because it is not given the current time."""
        while self.exits:
            peer, reason = self.exits.pop(0)
            self._relaying.on_neighbour_left(peer, reason, now)
            self._comparison.on_change(now)
