"""The protocol of one node. Builds the node's components, and passes each message, report and timer to the component
that handles it.

The components own all state. Each lists what it handles (see ``part``), and the node builds its tables from these
lists.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final

from zyre.config import IN_ORDER, Timing, require_hello_fits, size_in_hello
from zyre.core.admission.access import AccessControl
from zyre.core.admission.kept_values import may_get_kept
from zyre.core.admission.own_hello import OwnHello
from zyre.core.admission.trust import Item, Trust
from zyre.core.admission.views import PROGRAM, Views
from zyre.core.beacon import GoodbyeBeacon, OwnEcho, Source
from zyre.core.circuits.circuits import Circuits
from zyre.core.discovery.announcer import Announcer
from zyre.core.discovery.gossip import GossipDiscovery
from zyre.core.discovery.introductions import Introductions
from zyre.core.discovery.lost_peers import LostPeers
from zyre.core.discovery.network_change import NetworkChange
from zyre.core.discovery.roll_call import RollCalls
from zyre.core.dispatch import Dispatch
from zyre.core.effects import Effect, ItemOpened, LinkRefused, PeerRefused, Report
from zyre.core.elections.census import Census
from zyre.core.elections.election_messages import Elections
from zyre.core.elections.lease_voting import Leases
from zyre.core.elections.polling.large_groups import LargeGroups
from zyre.core.guests.routing import new_guest_relay
from zyre.core.guests.table import GuestRecord
from zyre.core.io_layer import Signer
from zyre.core.lossless.mixed import MixedShouts
from zyre.core.lossless.receiver import LosslessReceiver
from zyre.core.lossless.reliable import Reliable
from zyre.core.lossless.sender import LosslessSender
from zyre.core.lossless.tails import Tails
from zyre.core.membership.collisions import Collisions
from zyre.core.membership.direct_links import DirectLinks
from zyre.core.membership.group_and_header_sync import StateSync
from zyre.core.membership.handshake import Handshake
from zyre.core.membership.link_state import Links
from zyre.core.membership.membership import GroupSnapshot, Membership
from zyre.core.membership.pairing import Pairing
from zyre.core.messaging.bundles import Bundles
from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.messaging.delivery_reports import DeliveryReports
from zyre.core.messaging.durable_sender import DurableSender
from zyre.core.messaging.gaps import Gaps
from zyre.core.messaging.outgoing import Outgoing
from zyre.core.messaging.send_queue import Delivery
from zyre.core.messaging.slow_peers import SlowPeers
from zyre.core.newest.receiver import NewestReceiver
from zyre.core.newest.sender import NewestSender
from zyre.core.overlay.copies import Copies
from zyre.core.overlay.members import Members, new_members
from zyre.core.overlay.overlay import Overlay
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.counters import Counters
from zyre.core.peers.directory import Directory
from zyre.core.peers.groups import Groups
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.peers.sequence import missed_before
from zyre.core.profile import NodeProfile
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.security.revocations import Revocations
from zyre.core.states import ALIVE, PENDING, READY, Violation
from zyre.core.timers import NEVER, Deadlines
from zyre.core.ways.switching import Switching
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.events import Event, Whisper, new_whisper
from zyre.identity import PeerId
from zyre.roster import Roster
from zyre.statistics import Statistics
from zyre.wire import zre
from zyre.wire.direct import LINK, LinkMessage
from zyre.wire.zre import HEADER_SIZE, split_header

__all__ = ["NodeMachine", "NodeProfile"]


_HELLO: Final = zre.kind_of(zre.HELLO)
_LINK: Final = zre.kind_of(LINK)
_WHISPER: Final = zre.kind_of(zre.WHISPER)
#: Many beacons that arrive together may mean that the cluster is large, so the overlay examines them first. For up to
#: this many beacons, that check is skipped to save time.
_MAX_UNINSPECTED_BEACONS: Final = 16


class NodeMachine:
    """The protocol of one node: 36/ZRE with libzyre's additions. ``zyre.core.io_layer.Machine`` describes its main
    methods.

    If a call of the program concerns only one component, the driver calls that component directly, for example
    ``machine.leases.claim(...)``.
    """

    __slots__ = (
        "_access_control", "_announcer", "_by_kind", "_delivery", "_delivery_reports", "_elections", "_gossip",
        "_group_changes", "_groups", "_handlers", "_membership", "_own_hello", "_parts", "_profile", "_report_handlers",
        "_running", "_timer_handlers", "_timers", "_timing", "asides", "bundles", "cluster", "counters", "deadlines",
        "direct_links", "directory", "dispatch", "durable", "effects", "events", "extensions", "guests", "handshake",
        "identity", "introductions", "leases", "name", "outgoing", "overlay", "reliable", "settled", "state_sync",
        "gaps", "transfers", "circuits", "_exits", "lost_peers", "newest_receiver", "newest_sender", "port",
        "roll_calls", "_ways", "slow_peers", "trust", "views", "pairing", "lossless", "lossless_receiver",
        "mixed_shouts", "_tails", "census",
    )  # fmt: skip

    def __init__(self, profile: NodeProfile, signer: Signer | None = None) -> None:
        self.identity = profile.identity
        self.name, self.extensions = profile.name, profile.extensions
        self.cluster, self.port = profile.cluster.name, profile.cluster.port
        self._profile = profile
        self._timing = profile.config.timing
        self._running = False
        self.events: list[Event] = []
        """New events for the application."""
        self.asides: list[object] = []
        """New events that only subscribers (objects inside this package) get, not the application."""
        self.trust = Trust(profile)
        self._groups = groups = Groups(self.trust)
        self.views = Views(groups, self.trust)
        self._group_changes = groups.changes
        for group in profile.groups:
            groups.join(group)
            self.views.use(group, PROGRAM, None)
            self.views.update(group)
        self.counters = Counters()
        self.deadlines = self._timers = Deadlines[object]()
        self.directory = Directory(profile.config.limits.peers, self.trust, proven=profile.proven)
        self._own_hello = OwnHello(profile, self.views)
        self._delivery = Delivery(
            profile.config.limits, self.counters, self.asides, is_in_order=IN_ORDER in profile.extensions
        )
        shared = Shared(
            profile,
            self._own_hello,
            groups=groups,
            directory=self.directory,
            delivery=self._delivery,
            counters=self.counters,
            timers=self._timers,
            events=self.events,
        )
        self.effects = self._delivery.effects
        """New requests for the driver, for example to send a message."""
        self.settled = self._delivery.settled
        """Outcomes that the driver has not reported yet, as pairs of a message's ticket and its outcome."""
        self._access_control = AccessControl(shared)
        self._membership = Membership(shared, access_control=self._access_control)
        self._handlers: dict[int, Handler] = {}
        self._parts = self._make_parts(shared, signer)
        self._membership.set_parts(self._parts, large=self.overlay, detours=self.circuits)
        if not profile.extensions:
            self._ignore_patterns()
        self._exits = self.circuits.exits
        self._report_handlers: dict[type, ReportHandler] = {ItemOpened: self._on_opened}
        self._timer_handlers: dict[type, ReportHandler] = {}
        for part in self._parts:
            self._handlers.update(part.handlers())
            self._report_handlers.update(part.report_handlers())
            self._timer_handlers.update(part.timer_handlers())
            self.dispatch.core_services.update(part.service_handlers())
        self._by_kind = {zre.kind_of(message_id): handler for message_id, handler in self._handlers.items()}
        """The handler for each kind of message. The key combines signature, message id and version, so one lookup
        checks all three."""

    def _make_parts(self, shared: Shared, signer: Signer | None) -> tuple[Part, ...]:
        """Create the components, each after those that it uses. Returns them in the order in which they are notified
        of changes."""
        membership = self._membership
        collisions = Collisions(shared, retire=self._retire, await_entries=membership.await_entries)
        copies = Copies(shared)
        self.lossless = LosslessSender(shared, membership.await_entries)
        self.gaps = Gaps(shared, membership.await_entries, copies.recover, self.lossless)
        members = new_members(shared, membership, copies, self.gaps, on_twin=collisions.suspect, signer=signer)
        self._make_messaging(shared, members.opening)
        links = Links(shared, membership, self.lossless, self.durable, self.transfers)
        self._make_overlay(shared, members, links)
        self._make_reports(shared, members.overload.was_overloaded)
        self._make_groups(shared, members.opening, members.overload.was_overloaded)
        self.direct_links = DirectLinks(
            shared,
            record_heartbeat=membership.failure_detector.record_heartbeat,
            continue_sending=links.continue_sending,
            on_ways=self._on_ways,
            is_overloaded=members.overload.was_overloaded,
        )
        key_rotation = KeyRotation(shared, membership, self._announcer, links)
        self._ways = Switching(shared, membership.dialling, key_rotation, self.direct_links, self._recover)
        revocations = Revocations(shared, await_entries=membership.await_entries)
        self.pairing = pairing = Pairing(shared, membership, self._access_control)
        self.handshake = Handshake(
            shared,
            members.opening,
            membership=membership,
            access_control=self._access_control,
            collisions=collisions,
            key_rotation=key_rotation,
            revocations=revocations,
            ways=self._ways,
            pairing=pairing,
        )
        self.circuits = Circuits(shared, membership, key_rotation, self._is_large)
        self.introductions = Introductions(shared, membership)
        self.roll_calls = RollCalls(shared)
        self._gossip = GossipDiscovery(shared, membership)
        self.lost_peers = LostPeers(shared, membership)
        return (
            self.circuits,
            self.dispatch,
            self._announcer,
            NetworkChange(shared, membership, self._announcer.announce_now, self.lost_peers),
            self.lost_peers,
            membership,
            links,
            self.direct_links,
            self._ways,
            *membership.watch,
            self._elections.large,
            self._elections.terms,
            self._elections,
            self.leases,
            self.census,
            collisions,
            self.handshake,
            pairing,
            self.introductions,
            self._gossip,
            self._delivery_reports,
            self._access_control,
            self.state_sync,
            self.lossless,
            self.lossless_receiver,
            self._tails,
            self.reliable,
            self.bundles,
            key_rotation,
            revocations,
            *self._buffering_parts(),
            self.guests,
            self.overlay,
            self.gaps,
            self.roll_calls,
        )

    def _buffering_parts(self) -> tuple[Part, ...]:
        """The components that buffer messages: durable, conflated and large ones, and those for slow peers. They are
        notified of changes in this order."""
        return (
            *self.durable.parts,
            self.newest_sender,
            self.newest_sender.rounds,
            self.newest_receiver,
            self.slow_peers,
            self.transfers,
        )

    def _ignore_patterns(self) -> None:
        """Treat X-PATTERNS like any other header, as a plain 36/ZRE node does."""
        of_peers = self._groups.followers, self.directory.listed_followers, self.guests.table.followers
        for followers in (self._groups.own_patterns, *of_peers):
            followers.is_enabled = False

    def _on_ways(self, record: PeerRecord, message: LinkMessage, now: float) -> None:
        self._ways.receive(record, message, now)

    def _recover(self, record: PeerRecord, now: float) -> None:
        """Probe a peer at once to find out which messages it has missed, without waiting for the retransmission
        timers."""
        self.lossless.probe_now(record, now)
        self.durable.entered(record, now)
        self.newest_sender.check_overdue(now)

    def _is_large(self) -> bool:
        return self.overlay.is_running

    def is_sparse(self) -> bool:
        """Whether this node keeps connections only to some peers."""
        return self.overlay.density.is_sparse

    def may_lose_shouts(self, peer: PeerId) -> bool:
        """Whether a peer's Gap without groups may concern its lossless shouts. A node of a small cluster names their
        groups, and its other gaps concern requests, services and best-effort messages."""
        record = self.directory.by_id.get(peer)
        return record is None or not record.extensions or self.overlay.is_running

    def groups_shouted_by(self, peer: PeerId) -> set[str]:
        """Some of the groups to which a member of a large cluster has shouted, even if those shouts were lost."""
        return self.overlay.relay.groups_of(peer).union(self.gaps.groups_of(peer))

    def _follow_changes(self, now: float) -> None:
        """Handle the changes of peers and groups that an input has caused."""
        self.circuits.follow_exits(now)
        if self._groups.live:
            self.outgoing.live_groups.follow()
        self.census.follow(now)
        self._elections.follow(now)

    def _make_messaging(self, shared: Shared, reach: Reach) -> None:
        """Create the components that receive messages of the application, or store them until they are confirmed."""
        await_entries = self._membership.await_entries
        self.newest_receiver = NewestReceiver(shared, await_entries)
        self.dispatch = Dispatch(shared, self._membership, self._access_control, self.newest_receiver)
        self.guests = new_guest_relay(
            shared,
            reach,
            dispatch=self.dispatch,
            access_control=self._access_control,
            lossless=self.lossless,
            await_entries=await_entries,
        )
        self._announcer = Announcer(shared)
        self.reliable = Reliable(shared, reach, self.lossless)
        self.durable = DurableSender(
            shared,
            reach,
            self.lossless,
            self.gaps.absences,
            access_control=self._access_control,
            await_entries=await_entries,
        )
        self.transfers = ChunkedTransfers(shared, self._handlers, lossless=self.lossless, durable=self.durable)
        self.slow_peers = SlowPeers(shared, self.transfers)
        self.newest_sender = NewestSender(shared, self.transfers, self.guests.messages)

    def _make_reports(self, shared: Shared, is_overloaded: Callable[[], bool]) -> None:
        """Create the components that tell senders which messages have arrived."""
        self.lossless_receiver = receiver = LosslessReceiver(
            shared,
            self._access_control,
            self.dispatch,
            self.bundles,
            self.lossless.waits,
            self.guests.messages.losses,
            self.guests.messages.moves,
            self._membership.await_entries,
        )
        self._tails = Tails(shared, self.lossless, receiver, self.guests.table)
        self.gaps.numbering_peers = receiver.streams
        checks = (
            self.lossless.check,
            receiver.repeat_hold,
            self.transfers.check_stalled,
            self.gaps.retransmit_totals,
            self.newest_sender.check_overdue,
            self.newest_receiver.retransmit_wants,
        )
        self._delivery_reports = DeliveryReports(
            shared, self._announcer, (self.lossless, receiver), self.transfers, checks, is_overloaded
        )

    def _make_overlay(self, shared: Shared, members: Members, links: Links) -> None:
        """Create the overlay, which runs large clusters, and the components for sending, which use it to relay
        shouts."""
        self.overlay = Overlay(
            shared,
            self._membership,
            members,
            links=links,
            announcer=self._announcer,
            gaps=self.gaps,
            needed=(self.lossless.waiting, self.durable.waiting, self.transfers.waiting, self.newest_sender.waiting),
            has_guests=self.guests.has_own,
        )
        relay = self.overlay.relay.shout
        self.outgoing = Outgoing(
            shared, members.opening, relay, self.guests.messages, self.newest_sender, self.lossless
        )
        self.mixed_shouts = MixedShouts(shared, self.outgoing, self.guests.messages, self.lossless)
        self.bundles = Bundles(
            shared,
            members.opening,
            self.outgoing,
            self._access_control,
            self.guests.messages,
            self.newest_sender,
            self.lossless,
        )

    def _make_groups(self, shared: Shared, reach: Reach, is_overloaded: Callable[[], bool]) -> None:
        """Create the components for groups, headers, leaders and locks."""
        membership, overlay = self._membership, self.overlay
        self.state_sync = StateSync(
            shared,
            everyone=membership.everyone,
            peer_updates=membership.peer_updates,
            publish=overlay.on_change,
            await_entries=membership.await_entries,
        )
        large = LargeGroups(shared, overlay.is_too_large, self.is_sparse, is_overloaded)
        self._elections = Elections(shared, reach, large)
        self.census = Census(shared, self._elections, membership.await_entries)
        self.leases = Leases(shared, reach, large, self._elections.terms, self.census, asides=self.asides)

    # -- start and stop of the node ------------------------------------------------------------------------------

    def start(self, locality: Locality, now: float) -> None:
        """Start to announce this node and to handle messages. ``locality`` has the node's addresses."""
        self._running = True
        self._own_hello.move(locality)
        for part in self._parts:
            part.start(locality, now)
            self._follow_changes(now)
        self.handle_timeout(now)

    def stop(self, now: float) -> None:
        """Send GOODBYE to the peers, and ignore all further inputs except ``farewell``.

        GOODBYE goes to peers that support it or do not receive beacons. Other peers only get the last beacon of
        ``farewell``, because zeromq-pyre counts an unknown message as an error.
        """
        if not self._running:
            return
        self._elections.abdicate()
        self.leases.end_polls()
        for record in self._membership.everyone():
            for part in self._parts:
                part.before_stop(record)
            if not self._announcer.running or record.wants_goodbye:
                self._delivery.send(record, zre.GOODBYE)
            self._delivery.part(record, flush=True)
        for notice in self._tails.notices():
            self._announcer.send_goodbye_of(notice.to_uuid())
        self._end()

    def farewell(self, now: float) -> None:
        """Send the last beacon, which tells peers that this node has left. This beacon, which contains the port 0, is
        the only goodbye that libzyre understands.

        The beacon can overtake messages that are still being sent. So the I/O layer waits for a moment after ``stop``
        before it calls this method.
        """
        self._announcer.farewell()

    def _retire(self) -> None:
        """Stop without a goodbye, because another node uses this identity."""
        self.overlay.retire()
        for record in list(self._membership.everyone()):
            if record.identity is None:
                self._delivery.close(record)
            else:
                self._membership.remove(record, "collision")
        self._announcer.fall_silent()
        self._end()

    def _end(self) -> None:
        self._running = False
        self._timers.clear()
        self._group_changes.clear()
        for part in self._parts:
            part.stop()

    # -- calls of the application ----------------------------------------------------------------------------------

    def join(self, group: str, now: float, user: str = PROGRAM, item: Item | None = None) -> bool:
        """Join a group and tell the peers; see ``Host.join``. Returns False if this node is already a member."""
        self.views.use(group, user, item)
        is_new = self._groups.join(group)
        self.state_sync.announce(group, now)
        self.census.joined(group, now)
        if is_new:
            self._elections.stand(group, now)
        return is_new

    def release(self, group: str, user: str, now: float) -> None:
        """Note that a service does not need a group any more. If nobody else does, the caller must leave the group."""
        self.views.release(group, user)
        if self.views.is_used(group):
            self.state_sync.announce(group, now)

    def leave(self, group: str, now: float) -> bool:
        """Leave a group, and tell all peers. Also ends this node's leadership and locks there. Returns False if this
        node is not a member."""
        self.views.release(group, PROGRAM)
        if not self._groups.leave(group):
            return False
        self._elections.leave(group)
        self.leases.withdraw(group)
        self.census.withdraw(group)
        self.state_sync.announce(group, now)
        return True

    def is_candidate(self, group: str) -> bool:
        """Whether ``contest`` was called for a group."""
        return self._elections.is_candidate(group)

    def contest(self, group: str, now: float) -> bool:
        """Join a group and become a candidate for its leadership, like libzyre's set_contest_in_group. Returns False if
        this node was already a member."""
        self._elections.enlist(group)
        is_new = self.join(group, now)
        if not is_new:
            self._elections.stand(group, now)
        return is_new

    def _on_opened(self, report: ItemOpened, now: float) -> None:
        if report in self.trust.opened:
            return
        outsiders = self._elections.outsiders()
        self.trust.opened |= {(report.kind, report.name)}
        self.asides.append(report)
        self.state_sync.on_opened(report.kind, now)
        new_voters = sorted(outsiders - self._elections.outsiders())
        self._group_changes += new_voters
        # This node has ignored their votes so far. After an ASK, they treat it as a new member, too.
        for peer in dict.fromkeys(voter.peer for voter in new_voters if voter.peer is not None):
            self.state_sync.ask(self.directory.by_id[peer])

    def connect(self, endpoint: Endpoint, peer: PeerId | None, now: float) -> None:
        """Connect to the node at ``endpoint``, and reconnect whenever the connection is lost. ``peer`` is the node's
        identity, if known."""
        self.lost_peers.doubt_broadcasts()
        self.lost_peers.give_way(endpoint)
        dial = self._membership.dialling.add(endpoint, peer)
        if dial is not None and self._running:
            self._membership.dial(dial, now)
            self._follow_changes(now)

    def stop_connecting(self, endpoint: Endpoint) -> None:
        """Make no further attempts to connect to ``endpoint``. A peer that is connected stays."""
        record = self._membership.dialling.remove(endpoint)
        if record is not None:
            self._delivery.close(record)

    def connect_earlier_peers(self, places: Sequence[Sequence[str]], now: float) -> None:
        """Connect to peers that were stored in an earlier run. Each item has a UUID and an endpoint. An item has a
        third element if that endpoint has failed to respond. Such a peer is not dialled now, but only added to the lost
        peers, which are retried with backoff."""
        for uuid, contact, *failure in places:
            peer, endpoint = PeerId.parse(uuid), Endpoint.parse(contact)
            if not self.directory.is_taken(endpoint, peer):
                self.lost_peers.add_earlier(peer, endpoint, now)
                self.introductions.connect_earlier_peers([] if failure else [(uuid, contact)], now)
        self._follow_changes(now)

    def on_gossip(self, key: str, contact: str, now: float) -> None:
        """Handle a key-value pair from a gossip service, which may contain the endpoint of a peer."""
        self.lost_peers.doubt_broadcasts()
        self._gossip.on_tuple(key, contact, now)
        self._follow_changes(now)

    # -- state of the node ---------------------------------------------------------------------------------------

    @property
    def endpoint(self) -> str:
        """This node's endpoint, for display; empty before the start. A peer may be told a different address of this
        computer."""
        return "" if (locality := self._own_hello.locality) is None else locality.endpoint

    @property
    def locality(self) -> Locality | None:
        """This node's addresses; None before the start."""
        return self._own_hello.locality

    @property
    def headers(self) -> Mapping[str, str]:
        """The headers that this node shows to its peers."""
        return self._own_hello.public_headers

    @property
    def version(self) -> str:
        """The version that this node tells its peers; see ``NodeProfile.version``."""
        return self._profile.version

    @property
    def timing(self) -> Timing:
        """The timeouts and intervals of this node."""
        return self._timing

    @property
    def delivery_reports(self) -> DeliveryReports:
        """The component that asks peers which messages have arrived."""
        return self._delivery_reports

    @property
    def own_groups(self) -> frozenset[str]:
        """The groups that this node has joined."""
        return frozenset(self._groups.own)

    @property
    def own_group_count(self) -> int:
        return len(self._groups.own)

    def has_joined(self, group: str) -> bool:
        return group in self._groups.own

    def require_space(self, group: str | None = None, headers: Mapping[str, str] | None = None) -> None:
        """Raise InvalidConfig if peers would refuse this node after it has joined ``group`` and set ``headers``. Can be
        called without the node's lock."""
        new = () if group is None or group in self._groups.own else (group,)
        count, size = len(self._groups.own) + len(new), self._groups.own_bytes + size_in_hello(new)
        require_hello_fits(count, size, {**self.headers, **(headers or {})}, self._profile.config.limits)

    @property
    def peer_groups(self) -> frozenset[str]:
        """Groups in which this node knows another member."""
        listed = (peer.groups for peer in self.directory.listed_peers())
        return self._groups.all_known().union(self.guests.table.by_group, *listed)

    @property
    def may_have_followers(self) -> bool:
        """Whether any peer may have subscribed to groups by a pattern. If not, a sender can skip the call of
        ``followers``. Can be read without the node's lock."""
        return bool(self._groups.followers.by_id or self.directory.listed or self.guests.table.followers.by_id)

    @property
    def near_followers(self) -> tuple[Collection[PeerId], Collection[PeerId]]:
        """The connected peers, and the guests, that have subscribed to groups by a pattern. Both collections stay up to
        date, so the caller may keep them."""
        return self._groups.followers.by_id, self.guests.table.followers.by_id

    def make_private(self, group: str, item: Item, now: float) -> None:
        """See ``Groups.private``."""
        self._groups.private[group] = item
        self.state_sync.announce(group, now)

    @property
    def networks(self) -> set[str]:
        """See ``OwnHello.networks``."""
        return self._own_hello.networks

    def may_get_kept(self, peer: PeerRecord | GuestRecord, group: str, networks: set[str]) -> bool:
        """Whether a peer may get a retained value of a group; see ``kept_values``."""
        node = self.directory.by_id.get(peer.peer.via) if isinstance(peer, GuestRecord) else peer
        is_excluded = self._groups.excludes(peer, group)
        return not is_excluded and may_get_kept(node, networks, self._own_hello, self.trust, peer)

    def is_private(self, group: str) -> bool:
        return group in self._groups.private

    def without_excluded(self, peers: Roster, group: str) -> Roster:
        """Remove the peers that a private group excludes."""
        if group not in self._groups.private:
            return peers
        return Roster({peer.uuid: peer for peer in peers if not self._groups.excludes(peer, group)})

    def has_stranger(self, group: str) -> bool:
        """See ``Groups.has_stranger``."""
        return self._groups.has_stranger(group)

    def followers(self, group: str) -> tuple[PeerId, ...]:
        """The present peers with a pattern that matches a group. They may also be members of it."""
        listed = self.directory.listed_followers.of(group) if self.directory.listed_receivers(group) else ()
        guests = (guest.peer for guest in self.guests.table.followers_of(group))
        return (*self._groups.followers.of(group), *listed, *guests)

    def group_snapshot(self, group: str) -> GroupSnapshot:
        """The present members of a group, including guests."""
        snapshot = self._membership.snapshot(group)
        snapshot.members.update((guest.peer, guest.name) for guest in self.guests.table.in_group(group))
        return snapshot

    @property
    def roster(self) -> Roster:
        """All connected peers, including guests."""
        return self.directory.roster(self.guests.table.by_id.values())

    @property
    def pending(self) -> int:
        """Number of peers that were found, but have not sent HELLO yet."""
        return sum(record.state is PENDING for record in self._membership.everyone())

    @property
    def has_plain_peers(self) -> bool:
        """Whether any peer is a plain 36/ZRE node, which may not know GOODBYE."""
        return any(not record.extensions for record in self.directory)

    @property
    def has_queued(self) -> bool:
        """Whether messages are waiting for space in the queue of any connection, or for a connection that is being
        opened."""
        if any(link.holds and (link.after or link.record.queue) for link in self.overlay.connections.links.values()):
            return True
        if self._ways.moving:
            return True
        # If a peer is being moved from a circuit to a new connection, its messages are held back, and count as queued.
        # Otherwise ``stop`` would flush them into the circuit, which the peer may have closed already.
        if any(record.queue and record.on_hold and record.circuit is not None for record in self.directory):
            return True
        return any(record.queue and not record.on_hold and not record.awaits_count for record in self.directory)

    def ping(self, peers: Iterable[PeerId]) -> None:
        """Ask peers for a reply."""
        for record in filter(None, map(self.directory.by_id.get, peers)):
            self._delivery.send(record, zre.PING)

    def receivers(self) -> list[str]:
        """The names of the peers that have not yet received everything that this node has sent them, such as large or
        numbered messages. A stopping node waits for these peers."""
        senders = self.transfers, self.lossless, self.newest_sender, self.slow_peers
        return sorted({name for sender in senders for name in sender.receivers()})

    def limits_bytes(self, sender: bytes) -> bool:
        """Whether a peer uses flow control by bytes: it sends only a limited amount until this node confirms the
        receipt. Plain 36/ZRE peers limit only the number of messages. ``sender`` is the identity frame of the peer's
        messages."""
        record = self.directory.by_frame.get(sender)
        return record is not None and bool(record.extensions)

    @property
    def incarnation(self) -> int:
        """The number of this run of the node, which is its start time in nanoseconds."""
        return self._profile.incarnation

    def statistics(self, *, unread: int, mailbox_dropped: int, beacons_sent: int, beacons_failed: int) -> Statistics:
        """Return the node's statistics. The arguments are the counters that only the I/O layer knows."""
        return self.counters.to_statistics(
            peers=list(self.directory.ready()),
            listed=len(self.directory.listed),
            pending=self.pending,
            unread=unread,
            mailbox_dropped=mailbox_dropped,
            beacons_sent=beacons_sent,
            beacons_failed=beacons_failed,
        )

    # -- results for the I/O layer ------------------------------------------------------------------------------------

    def next_timeout(self) -> float:
        """Time at which ``handle_timeout`` must be called."""
        return self._timers.next_at

    def take_effects(self) -> list[Effect]:
        """Remove and return the new requests for the I/O layer, in order."""
        taken = self.effects[:]
        self.effects.clear()
        return taken

    def take_events(self) -> list[Event]:
        """Remove and return the new events for the application, in order."""
        return self.bundles.take_events()

    # -- received messages, reports and timers -------------------------------------------------------------------

    def receive_datagrams(self, datagrams: Sequence[tuple[bytes, Source]], now: float) -> bool:
        """Handle datagrams from the beacon port, each with its sender's address and port. Returns False if the driver
        has nothing to do afterwards.

        Nearly all datagrams are repeated beacons of known peers. Each of these costs one dictionary lookup.
        """
        known, quiet_at = self.directory.by_beacon.get, now + self._timing.evasive
        others, has_work = 0, False
        if len(datagrams) > _MAX_UNINSPECTED_BEACONS or self.overlay.density.is_sparse:
            was_sparse, datagrams = self.overlay.density.is_sparse, self.overlay.choose_beacons(datagrams, now)
            has_work = was_sparse != self.overlay.density.is_sparse
        for data, source in datagrams:
            record = known(data)
            if (
                record is not None
                and record.phase is ALIVE
                and record.endpoint.host == source[0]
                and (record.state is READY or now < record.resend_hello_at)  # otherwise the peer may need another HELLO
            ):
                record.quiet_at = quiet_at
                record.elsewhere_since = NEVER
                continue
            others += 1
            if self._receive_beacon(data, source, now):
                has_work = True
        self.counters.beacons_received += len(datagrams) - others
        return has_work

    def receive_datagram(self, data: bytes, source: Source, now: float) -> bool:
        """Handle one datagram, like ``receive_datagrams``."""
        return self.receive_datagrams(((data, source),), now)

    def _receive_beacon(self, data: bytes, source: Source, now: float) -> bool:
        """Handle a beacon that the fast path in ``receive_datagrams`` cannot, such as a new or changed one. Returns
        False if the driver has nothing to do afterwards."""
        locality = self._own_hello.locality
        if not self._running or locality is None:
            return False
        verdict = self._announcer.discovery.judge(data, source, locality)
        if isinstance(verdict, OwnEcho):
            return False
        if isinstance(verdict, GoodbyeBeacon):
            self._tails.on_goodbye_beacon(verdict.peer)
        self.handshake.on_beacon(data, verdict, source[0], now)
        self._follow_changes(now)
        return True

    def receive_frames(self, frames: Sequence[bytes], now: float) -> None:
        """Handle a message from a peer: check its sequence number, and call its handler. This method must be fast,
        because it runs for every message."""
        if not self._running:
            return
        try:
            kind, sequence = zre.split_header(frames[1])
            handler = self._by_kind.get(kind)
            if handler is None:
                self._receive_unnumbered(kind, frames, now)
                return
            record = self.directory.by_frame.get(frames[0])
            if record is None or record.state is not READY:
                self._receive_early(frames, now)
                return
            if sequence == record.received + 1:
                record.received = sequence
            elif record.ignores_former_link:
                self.counters.violations[Violation.STRANGER] += 1
                return
            elif missed := missed_before(record, sequence):
                self.state_sync.on_missed(record, missed, now)
            self.counters.received += 1
            if record.phase is ALIVE:
                record.quiet_at = now + self._timing.evasive
            else:
                self._membership.failure_detector.record_heartbeat(record, now)
            handler(record, frames, now)
        except DecodeError, struct.error:
            self.counters.violations[Violation.FRAME_MALFORMED] += 1
        finally:
            if self._group_changes or self._exits:
                self._follow_changes(now)

    def receive_whisper(self, frames: Sequence[bytes], now: float) -> Whisper | None:
        """Fast path for a whisper with one frame, in half the time of ``receive_frames``: handle it, and return its
        event. For any other message, do nothing and return None. Then the caller must use ``receive_frames``."""
        record = self.directory.by_frame.get(frames[0])
        if record is None or record.phase is not ALIVE or record.state is not READY or len(frames) != 3:
            return None
        _, header, content = frames
        if len(header) != HEADER_SIZE or type(content) is not bytes or not self._running:
            return None  # the content is a memoryview if the frame is large
        kind, sequence = split_header(header)
        if kind != _WHISPER or sequence != record.received + 1:
            return None
        record.received = sequence
        record.quiet_at = now + self._timing.evasive
        self.counters.received += 1
        (record.counters_if_any or record.counters).received += 1
        return new_whisper(record.peer, record.name, (content,))

    def _receive_early(self, frames: Sequence[bytes], now: float) -> None:
        """Handle a message from a node that has not completed the handshake."""
        record = self.directory.by_frame.get(frames[0])
        if record is None or record.held is None:
            self.handshake.on_stranger(zre.unpack_header(frames[1])[0], frames[0], record, now)
            return
        for message in self.handshake.translated.release(record, frames, now):
            self.receive_frames(message, now)

    def _receive_unnumbered(self, kind: int, frames: Sequence[bytes], now: float) -> None:
        """Handle a message that is exempt from the check of sequence numbers: LINK, HELLO, or an unknown message."""
        if kind == _LINK:
            if frames[0] not in self.directory.by_frame and self.extensions:
                self.overlay.on_former_link(frames[0])
                self.handshake.on_former_link(frames[0], now)
            self.direct_links.receive(frames, now)
        elif kind == _HELLO:
            self.handshake.on_hello(frames, now)
        else:
            self.handshake.on_other(frames[1])

    def receive_report(self, report: Report, now: float) -> None:
        """Handle a report of the I/O layer: the result of a requested action, or a change outside of this node."""
        if type(report) is LinkRefused:
            self.overlay.connections.now = now  # the overlay needs the time if it has to report a crash
        elif type(report) is PeerRefused and report.code == "no descriptors":
            self.overlay.on_shortage(now)
        self._report_handlers[type(report)](report, now)
        if self._group_changes or self._exits:
            self._follow_changes(now)

    def handle_timeout(self, now: float) -> None:
        """Handle all timers that are due. A handler may start a new timer, but only for a time after ``now``."""
        if self._membership.failure_detector.on_late(now - self._timers.next_at, now):
            self._announcer.announce_now()
        self.overlay.connections.now = now
        for timer in self._timers.due(now):
            self._timer_handlers[type(timer)](timer, now)
            if self._group_changes or self._exits:
                self._follow_changes(now)
