"""Large clusters (protocol extension ``roster``): a node knows all peers, but keeps connections to about eight.

The membership protocol follows SWIM (Das, Gupta, Motivala, 2002): updates spread by gossip, and a silent member is
first suspected, which it can refute with a higher version. Unlike in SWIM, a node does not probe random members, but
monitors fixed neighbours in several hash rings.

In a small cluster the overlay does nothing. It begins when ``density`` finds the cluster large, or when a peer sends
STATUS, and then runs until the node stops. Each component uses only those above it in this list:

    copies       the stored copies of relayed shouts
    rings        which members are neighbours
    table        the entries of all members, and the events that they cause
    connections  the connected members
    isolation    whether this node is cut off
    overload     whether its computer is overloaded
    exchange     spreads entries, and builds the spanning tree
    opening      opens connections
    upkeep       closes idle connections
    relay        forwards shouts
    heartbeats   which neighbours must send frequent heartbeats
    suspicion    reports silent and departed members
    outsiders    peers that do not support this extension
    throttle     keeps a new node from connecting to hundreds of others before it knows the cluster's size

In a cluster with a certificate authority, ``signed_table`` and ``signed_relay`` extend ``table`` and ``relay``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import Enum
from itertools import chain, islice
from typing import Final

from zyre.core.admission.hello import HelloFields, read_identity
from zyre.core.beacon import FoundPeer, Source
from zyre.core.discovery.announcer import Announcer
from zyre.core.effects import FewDescriptors
from zyre.core.membership.link_state import Links
from zyre.core.membership.membership import LargeCluster, Membership
from zyre.core.messaging.gaps import Gaps
from zyre.core.overlay.density import Density
from zyre.core.overlay.entry import RINGS
from zyre.core.overlay.exchange import Round
from zyre.core.overlay.heartbeats import HeartbeatPolicy
from zyre.core.overlay.members import Members, is_signed
from zyre.core.overlay.multicast import Relay
from zyre.core.overlay.outsiders import Outsiders
from zyre.core.overlay.suspicion import FailureReporter
from zyre.core.overlay.throttle import HandshakeThrottle, Turn
from zyre.core.overlay.upkeep import Upkeep
from zyre.core.own_addresses import Locality
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.core.profile import NodeProfile
from zyre.core.timers import NEVER
from zyre.events import ExitReason
from zyre.identity import PeerId
from zyre.wire import roster

__all__ = ["EXTENSION", "Overlay"]

EXTENSION: Final = "roster"

#: Interval of the periodic check, as a fraction of ``Timing.ask``. The interval is doubled while the cluster is stable,
#: and quadrupled while the node saves messages under overload (see ``Exchange.is_throttled``).
_CHECK_SHARE: Final = 0.22
#: Longest time between two heartbeats to a neighbour, in intervals of the periodic check. It is a little shorter than
#: the silence after which the neighbour would send a PING.
_HEARTBEAT_CHECKS: Final = 4.4
#: Check times are rounded to this many slots per interval, so that the nodes of one process wake up together.
_SLOTS_PER_CHECK: Final = 8
#: Every member has to read every beacon. So all members together send only this many beacons per ``Timing.beacon``.
_CLUSTER_BEACONS: Final = 4
#: With fewer members than this share of ``Limits.mesh``, a node sends and reads beacons as in a small cluster.
_CROWD_SHARE: Final = 0.25
#: Maximum number of beacons that a sparse node examines between two checks. More arrive only while many nodes start,
#: and those nodes find each other without this node's help.
_MAX_EXAMINED_BEACONS: Final = 32
#: Maximum number of unknown nodes to which a sparse node sends HELLO between two checks.
_MAX_HELLOS_PER_CHECK: Final = 2
#: If fewer ring neighbours than this are responding, a node fills the gap with other connected members.
_MIN_NEIGHBOURS: Final = 4
#: The cluster counts as growing if more than this fraction of its members has appeared since the last check. A node
#: then connects only to its neighbours in the first ring, because newer members would soon replace the others. Further
#: connections also wait until the last updates have arrived, which they would otherwise delay.
_GROWTH_SHARE: Final = 0.01
#: Under overload, the entries of new members arrive late, so a pause does not prove that the cluster has stopped
#: growing. The node then waits for this many normal check intervals without a burst of new members. Checks are four
#: times slower in that state, so the wait ends at the third check.
_GROWTH_END_CHECKS: Final = 8
#: While many nodes start on an overloaded computer, a node avoids opening connections. It then chooses new neighbours
#: only if the cluster has grown by this factor since it last chose them.
_REGROWTH_FACTOR: Final = 16
#: Maximum number of connections that a node opens in one check while it builds a full mesh.
_MAX_OPENS_PER_CHECK: Final = 64
#: With fewer peers than this, connections to peers cannot be the cause of a shortage of file descriptors.
_MANY_PEERS: Final = 4 * RINGS


class _Check(Enum):
    DUE = "due"


class Overlay(Part, LargeCluster):
    """Connects the components for large clusters with the rest of the node.

    Each function in ``needed`` returns peers for which messages are stored, so that their connections stay open.
    ``has_guests`` returns whether this node is a gateway for guests (web pages or devices). A gateway connects to all
    peers, because no other node can announce its guests.
    """

    def __init__(
        self,
        shared: Shared,
        membership: Membership,
        members: Members,
        *,
        links: Links,
        announcer: Announcer,
        gaps: Gaps,
        needed: tuple[Callable[[], Iterable[PeerId]], ...],
        has_guests: Callable[[], bool],
    ) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._membership, self._announcer = membership, announcer
        self._needed, self._has_guests = needed, has_guests
        self._own, self._timing = profile.identity, profile.config.timing
        self._interval = _CHECK_SHARE * min(self._timing.ask, self._timing.evasive)
        self._grain = self._interval / _SLOTS_PER_CHECK
        self._is_able = EXTENSION in profile.extensions and bool(profile.incarnation)
        self._mesh, self._beacon_port = profile.config.limits.mesh, profile.cluster.port
        self.is_running = False
        self.needs_few_beacons = False
        """Whether this node is established in a large cluster, so that it sends and reads only few beacons."""
        self.density = Density(profile.config)
        self.table, self.connections, self.exchange = members.table, members.connections, members.exchange
        self._isolation, self._opening, self._overload = members.isolation, members.opening, members.overload
        self._heartbeats = HeartbeatPolicy(self._timing, members, membership.failure_detector)
        self._upkeep = Upkeep(shared, membership, members, links)
        self.relay = _relay_class(profile)(shared, members, self._upkeep, gaps)
        self._failure_reporter = FailureReporter(shared, members, self._upkeep, announcer.announce_now)
        self._outsiders = Outsiders(shared, membership, members.connections, announcer.announce_now)
        self._throttle = HandshakeThrottle(shared, membership)
        self._started_at = self._grown_at = self._checked_at = self._replaced_at = -NEVER
        self._added = self._examined = self._hellos_sent = self._turn = 0
        self._grown_after = 0.0
        """The value of ``Table.uptime`` when the cluster last grew fast."""
        self._placed_among = 0
        """The number of members when this node last looked for its neighbours."""
        self._is_lonely = True
        self._unpaired: set[PeerId] = set()
        """The connected nodes of this package that cannot be members, because their computers are not paired. Each of
        them needs a connection however large the cluster is, so they do not count towards its size."""
        self._met_unpaired_at = -NEVER

    @property
    def _is_among_unpaired(self) -> bool:
        """Whether a new node is more likely to be unpaired than a member, so that nobody else will announce it."""
        return len(self._unpaired) > max(RINGS, self.table.alive, len(self._directory.by_id) // 2)

    def samples_beacons(self) -> bool:
        """Whether the I/O layer may skip most beacons.

        It must read all of them while plain 36/ZRE peers are connected, because those announce their exit only by
        beacon.
        """
        return self.needs_few_beacons and not self._outsiders

    def is_overloaded(self, now: float) -> bool:
        """Whether the computer is overloaded. This method may be called from any thread."""
        return self._overload.was_overloaded() or self._overload.is_overdue(now)

    def handlers(self) -> Mapping[int, Handler]:
        if not self._is_able:
            return {}
        own = {roster.STATUS: self._on_status, roster.OTHERS: self._outsiders.on_others}
        return {**own, **self._upkeep.handlers(), **self.relay.handlers()}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {FewDescriptors: self._on_few_descriptors}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Check: self._on_check, Round: self.exchange.on_round, Turn: self._throttle.on_turn}

    # -- beginning and end ---------------------------------------------------------------------------------------

    def start(self, locality: Locality, now: float) -> None:
        self._is_able = self._is_able and locality.bound.is_tcp
        self._started_at = self.relay.started_at = now
        if self._is_able:
            self._membership.await_entries(self)

    def _begin(self, now: float) -> None:
        """Start the overlay if it is not running yet, with a sparse or a full mesh as ``density`` has decided."""
        if not self.is_running:
            self.is_running, self.connections.now, self._grown_at, self._checked_at = True, now, now, now
            for record in list(self._directory.ready()):
                self._add(record, now)
            self.exchange.is_growing = True
            self._check_at(now + self._interval / 2)
        self._follow_density(now)

    def _check_at(self, due: float) -> None:
        self._timers.add(due, _Check.DUE)
        self._overload.check_due = self._announcer.awake_at = due

    def _follow_density(self, now: float) -> None:
        is_sparse, members = self.density.is_sparse, self.table.alive + 1
        self.exchange.flags = roster.SPARSE * is_sparse | roster.SHORT * (
            is_sparse and self.density.lacks_descriptors(members)
        )
        # A node also switches to a sparse mesh if it only hears many beacons, and their senders may not exist. So it
        # sends fewer beacons of its own only if its table really has many members, and at least one of them is
        # responding.
        is_large = members > _CROWD_SHARE * self._mesh and not self._is_lonely
        # If many nodes start on an overloaded computer, replies are late. More beacons and HELLOs would delay them
        # further.
        is_awaiting = self.exchange.is_growing and self._overload.is_overloaded(now) and bool(self._directory.by_id)
        is_rare = is_sparse and (is_large or is_awaiting) and not self._isolation.is_rejoining(now)
        self.needs_few_beacons = self.exchange.is_settled = is_rare
        if is_sparse:
            self._throttle.waiting.clear()
        self._announcer.pause = (
            self._timing.beacon * max(members, self._mesh // 2) / _CLUSTER_BEACONS if is_rare else 0.0
        )

    def before_stop(self, record: PeerRecord) -> None:
        if record.overlay is not None:
            self.exchange.send_last(record.overlay, self.relay.recent)

    def retire(self) -> None:
        """Stop because another node uses this identity. Remove all listed peers, and notify no member."""
        self.is_running = self._directory.has_relayed = False
        for peer in list(self._directory.listed):
            self.table.unlist(peer, "collision")

    def stop(self) -> None:
        self.is_running = self._is_able = False

    # -- peers that come and go ----------------------------------------------------------------------------------

    def entered(self, record: PeerRecord, now: float) -> None:
        self._throttle.on_reply(record, now)
        if record.extensions and not self._directory.trust.shares_roster(record):
            self._unpaired.add(record.peer)
        if self.is_running and record.overlay is None and (link := self._add(record, now)) is not None:
            self._on_answered(link, now)
            self.table.test_if_crashed(record)

    def _add(self, record: PeerRecord, now: float) -> Link | None:
        if EXTENSION in record.extensions and record.endpoint.is_tcp and record.incarnation:
            return self.connections.add(record, now)
        self._outsiders.add(record)
        return None

    def _on_answered(self, link: Link, now: float) -> None:
        is_neighbour = link.record.peer in self.table.rings.neighbours()
        if is_neighbour or sum(not one.record.awaits_hello for one in self.connections.active) < _MIN_NEIGHBOURS:
            link.is_chosen = True
            self.connections.set_active(link)
        self._heartbeats.on_answered(link, now)
        self.exchange.send(link, now)
        self.relay.hold_until_reached(link, now)

    def left(self, record: PeerRecord) -> None:
        self.connections.forget(record)
        self._outsiders.remove(record)
        self._unpaired.discard(record.peer)
        if record.overlay is not None and self.is_running:
            self.exchange.schedule(self.connections.now)

    def _on_status(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        flags, members = roster.decode_size(frames[1])
        if record.overlay is None and not self._directory.trust.shares_roster(record):
            return
        self.connections.now = now
        if not self.is_running and self._is_able:
            if flags & roster.SPARSE:
                self.density.become_sparse(now)
            self._is_lonely, self._hellos_sent = False, _MAX_HELLOS_PER_CHECK
            self._begin(now)
        if flags & roster.SHORT and not self.density.lacks_descriptors(members):
            self.density.on_shortage(members, now)
        if record.overlay is not None:
            self.exchange.on_status(record.overlay, frames, now)
            # This STATUS contains the peer's whole table of members. A new node now knows the cluster's size, and can
            # reduce its beacons at once.
            if flags & roster.WHOLE:
                self._is_lonely = False
                self._follow_density(now)

    def is_too_large(self, group: str) -> bool:
        """Whether a group has too many members for a protocol in which each member talks to all others."""
        if not self.is_running:
            return False
        members = len(self._directory.listed_in(group)) + len(self._groups.connected(group))
        # While many nodes start, the group may still grow a lot. So it counts as too large much earlier then.
        return members > self._mesh or (self.exchange.is_growing and members > _MANY_PEERS)

    def on_change(self, now: float) -> None:
        """Publish this node's groups and headers, because they have changed."""
        if self.is_running:
            self.exchange.schedule(now)

    def on_moved(self, now: float) -> None:
        if self.is_running:
            self.exchange.on_moved(now)

    def on_pairings_changed(self) -> None:
        self.table.follow_pairings()

    # -- decisions that Membership delegates (see LargeCluster) ---------------------------------------------------

    def choose_beacons(self, datagrams: Sequence[tuple[bytes, Source]], now: float) -> Sequence[tuple[bytes, Source]]:
        """Choose which beacons of a received batch to examine.

        In a large cluster, examining all would cost too much.
        """
        sender_of, connected = self._announcer.discovery.sender_of, self._directory.by_id
        if not self.density.is_sparse:
            if not self._is_able or len(datagrams) - len(connected) * _CLUSTER_BEACONS <= self._mesh:
                return datagrams
            if self._is_among_unpaired:
                return datagrams
            if (
                sum(sender_of(data) is not None for data, _ in datagrams) - len(connected) * _CLUSTER_BEACONS
                <= self._mesh
            ):
                return datagrams
            self.density.become_sparse(now)
            self._begin(now)
        if self.needs_few_beacons:
            return [one for one in self._sample(datagrams) if not self._is_for_others(*one)]
        chosen: list[tuple[bytes, Source]] = []
        strangers: list[tuple[bytes, Source]] = []
        # Sample only the beacons of unknown nodes. Invalid beacons must be counted, and those of peers are heartbeats.
        for one in datagrams:
            peer = sender_of(one[0])
            (chosen if peer is None or peer in connected else strangers).append(one)
        return [*chosen, *self._sample(strangers)]

    def _sample(self, datagrams: Sequence[tuple[bytes, Source]]) -> Sequence[tuple[bytes, Source]]:
        # While outsiders are connected, examine all beacons, because any of them may be an outsider's goodbye.
        capacity = len(datagrams) if self._outsiders else max(0, _MAX_EXAMINED_BEACONS - self._examined)
        if len(datagrams) > capacity:
            # Each node takes a different slice. Otherwise all nodes would connect to the same few senders.
            first = int(self._own[:8], 16) % (len(datagrams) - capacity + 1)
            datagrams = datagrams[first : first + capacity]
        self._examined += len(datagrams)
        return datagrams

    def _is_for_others(self, data: bytes, source: Source) -> bool:
        """Whether to skip a beacon: its sender is already a member, or other members will connect to it.

        A beacon is never skipped if its source port is the port on which all nodes listen for beacons. It then comes
        from another ZRE implementation, to which every member must connect.
        """
        peer = None if source[1] == self._beacon_port else self._announcer.discovery.sender_of(data)
        if peer is None or peer == self._own or peer in self._directory.by_id:
            return False
        return self.table.is_alive(peer) or not self.table.rings.would_adjoin(peer)

    def may_send_hello(self, found: FoundPeer, found_by: str, now: float) -> bool:
        if found.peer in self._directory.listed and (self.table.is_alive(found.peer) or found_by != "beacon"):
            return False
        if not self._is_able or found_by == "connect" or (found_by == "beacon" and not found.odd_source):
            # Other ZRE implementations never appear in the table of members, so always connect to them. They send their
            # beacons from the port on which all nodes listen for beacons, while this package sends from another port
            # (``odd_source``).
            return True
        if not self.density.is_sparse and found.peer not in self._throttle.waiting:
            self.on_stranger(now, is_new=found_by == "beacon")
        if not self.density.is_sparse or self._is_among_unpaired:
            return found_by != "beacon" or self._throttle.admits(found, now)
        is_searching = self._is_lonely or self._isolation.is_rejoining(now)
        if self._hellos_sent >= _MAX_HELLOS_PER_CHECK or not (
            is_searching or self.table.rings.would_adjoin(found.peer)
        ):
            return False
        if self.exchange.is_throttled(now):
            return False  # the found node's entry is probably in flight
        self._hellos_sent += 1
        return self._throttle.admits_stranger(now)

    def on_beacon(self, found: FoundPeer) -> None:
        self._throttle.on_claimed(found.endpoint, found.peer)

    def on_goodbye_beacon(self, peer: PeerId) -> None:
        self._throttle.waiting.pop(peer, None)

    def on_stranger(self, now: float, *, is_new: bool = False) -> None:
        if not self._is_able or self.density.is_sparse:
            return
        # A node that has just started gets a HELLO from every peer at once, even in a small cluster. So HELLOs count as
        # a sign of growth only after this node's own start is over.
        counts = is_new or now > self._started_at + self._timing.handshake
        peers, expects_members = len(self._directory.by_id) - len(self._unpaired), not self._is_among_unpaired
        is_rush = counts and expects_members and self.density.is_rush(1, peers, now)
        if is_rush or peers + expects_members * len(self._throttle.waiting) >= self._mesh:
            self.density.become_sparse(now)
            self._hellos_sent = _MAX_HELLOS_PER_CHECK
            self._begin(now)

    def on_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> bool:
        self._throttle.on_reply(record, now)
        if not self._opening.on_hello(record, hello_fields, now):
            return False
        assert record.overlay is not None
        self._on_answered(record.overlay, now)
        return True

    def on_former_link(self, identity: bytes) -> None:
        """Reconnect to a listed peer that has sent a message about a direct connection that no longer exists.

        The peer has not noticed that its link was closed, and would send nothing else until it gets a reply.
        """
        if (peer := read_identity(identity)) is not None:
            self._opening.open(peer, self.connections.now)

    def hold(self, record: PeerRecord) -> None:
        if record.overlay is not None:
            self.connections.hold_if_free(record.overlay)

    def on_hello_sent(self, record: PeerRecord) -> None:
        if record.overlay is not None and self.density.is_sparse:
            self.relay.hold_until_answered(record.overlay)

    def on_resumed(self, record: PeerRecord, now: float) -> None:
        if record.overlay is not None:
            self._opening.on_resumed(record.overlay)
            self._on_answered(record.overlay, now)

    def keeps(self, record: PeerRecord, reason: ExitReason) -> bool:
        return self.is_running and self._failure_reporter.on_departure(record, reason, self.connections.now)

    def expel(self, peer: PeerId) -> None:
        self.table.unlist(peer, "revoked")
        # Do not spread this report to other members, because each of them checks the revocation list for itself.
        self.table.report(peer, roster.State.GONE, "revoked")

    def _on_few_descriptors(self, report: FewDescriptors, now: float) -> None:
        self.on_shortage(now)

    def on_shortage(self, now: float) -> None:
        """Connect only to neighbours from now on, because this process is running out of file descriptors."""
        peers = len(self._directory.by_id) + len(self._directory.listed)
        if self._is_able and peers >= _MANY_PEERS:
            self.density.on_shortage(peers, now)
            self._begin(now)

    # -- the periodic check --------------------------------------------------------------------------------------

    def _on_check(self, timer: _Check, now: float) -> None:
        table, connections = self.table, self.connections
        elapsed, self._checked_at, connections.now = now - self._checked_at, now, now
        self._examined = self._hellos_sent = 0
        has_stood_still = elapsed > self._timing.ask + 2 * self._interval
        if has_stood_still or self._throttle.is_overloaded(now):
            table.extend_timeouts()
        table.pass_time(min(elapsed, 3 * self._interval), self.exchange.is_growing)
        added, self._added = table.added - self._added, table.added
        if added > max(RINGS, _GROWTH_SHARE * table.alive):
            self._grown_at, self._grown_after = now, table.uptime
        is_lull = (
            self._overload.is_overloaded(now) and table.uptime < self._grown_after + _GROWTH_END_CHECKS * self._interval
        )
        is_growing = self.exchange.is_growing = is_lull or now < self._grown_at + 2.5 * self._interval
        self._failure_reporter.poll(now)
        is_settling = now < self._grown_at + self._timing.evasive and not self.exchange.is_quiet(now)
        all_answer = self._choose_neighbours(1 if is_growing or is_settling else RINGS, now)
        # The second count includes suspected members, which ``table.alive`` leaves out.
        peers = max(table.alive, len(self._directory.listed) + len(connections.links))
        if self.density.is_rush(added, peers, now):
            self.density.become_sparse(now)
        # If no member has replied yet, the cluster may be large and overloaded, rather than small. So do not return to
        # a full mesh until replies arrive.
        is_waiting = self._is_lonely and bool(self._directory.by_id) and not self._unpaired
        self.density.update(peers, is_growing or is_waiting or table.has_doubts, now)
        self._follow_density(now)
        wants_all = not self.density.is_sparse or self._has_guests()
        if wants_all and self._directory.listed:
            self._open_some(
                (peer for peer in self._directory.listed if peer not in table.avoided), _MAX_OPENS_PER_CHECK, now
            )
        elif self._is_lonely and (former := table.doubted()):
            # No member is responding. The network may not carry beacons, by which this node could find members again.
            # So try to connect to the former members, a few at each check.
            self._turn += _MAX_HELLOS_PER_CHECK
            self._open_some(former[(int(self._own[:8], 16) + self._turn) % len(former) :], _MAX_HELLOS_PER_CHECK, now)
        needed = chain.from_iterable([peers() for peers in self._needed])
        self._upkeep.review(list(needed), wants_all, now)
        is_stable = all_answer and self.needs_few_beacons and not wants_all and not self.relay.is_busy
        is_stable = is_stable and (is_growing or self.exchange.is_quiet(now)) and not table.has_doubts
        interval = self._interval * (4 if self.exchange.is_throttled(now) else 2 if is_stable else 1)
        self._heartbeats.poll(self.needs_few_beacons and not wants_all, now)
        # Round the time, so that all nodes of a process share a few wake-ups instead of having one each.
        self._check_at(round((now + interval) / self._grain) * self._grain)
        self.exchange.send_due(now, _HEARTBEAT_CHECKS * self._interval - interval)
        self.relay.poll(now)
        self._outsiders.poll(now, has_rare_beacons=self.needs_few_beacons)
        if table.unpaired and now >= self._met_unpaired_at + self._timing.handshake:
            self._meet_unpaired(now)

    def _meet_unpaired(self, now: float) -> None:
        """Connect to members that cannot be listed. Either their HELLO introduces their computer, or they become
        outsiders. They take turns, so that those that never reply cannot block the others."""
        self._met_unpaired_at, unpaired = now, self.table.unpaired
        for peer in list(islice((one for one in unpaired if one not in self._directory.by_id), _MAX_OPENS_PER_CHECK)):
            endpoint = unpaired[peer] = unpaired.pop(peer)
            if self._directory.is_vacant(endpoint) and not self._own_hello.is_own(endpoint):
                self._membership.connect_to_member(peer, endpoint, now)

    def _open_some(self, peers: Iterable[PeerId], limit: int, now: float) -> None:
        for peer in list(islice(peers, limit)):
            self._opening.open(peer, now)

    def _choose_neighbours(self, rings: int, now: float) -> bool:
        """Connect to this node's neighbours in the first ``rings`` rings.

        Returns True if all connected members are responding, and no neighbour needs to be replaced.
        """
        table, connections = self.table, self.connections
        cutoff, links = connections.heartbeat_cutoff(now), connections.links
        answering = [link for link in links.values() if link.record.quiet_at > cutoff and not link.record.awaits_hello]
        self._is_lonely = not answering
        # Don't replace neighbours while crash reports are still arriving. Forwarding the reports is more urgent, and
        # the replacement may have crashed, too.
        is_early = table.uptime < table.lost_at + 4 * self._interval and now < self._replaced_at + self._timing.evasive
        waits = is_early and table.rings.is_outdated and len(answering) >= _MIN_NEIGHBOURS // 2
        is_placed = table.alive < max(_MANY_PEERS, _REGROWTH_FACTOR * self._placed_among)
        if not (waits or (is_placed and self.exchange.is_throttled(now))):
            self._replaced_at, self._placed_among = now, table.alive
            table.rings.update(table.living() if table.rings.is_outdated else ())
            if absent := dict.fromkeys(peer for peer in table.rings.neighbours(rings) if peer not in links):
                self._open_some(absent, self._throttle.capacity(now), now)
        chosen = {peer for peer in table.rings.neighbours() if peer in links}
        missing = _MIN_NEIGHBOURS - sum(link.record.peer in chosen for link in answering)
        if missing > 0:
            others = sorted((link for link in answering if link.record.peer not in chosen), key=_is_passive)
            chosen.update(link.record.peer for link in others[:missing])
        for peer, link in links.items():
            if link.is_chosen != (peer in chosen):
                link.is_chosen = not link.is_chosen
                connections.set_active(link)
        return len(answering) == len(links) and not table.rings.is_outdated


def _relay_class(profile: NodeProfile) -> type[Relay]:
    if not is_signed(profile):
        return Relay
    from zyre.core.overlay.signed_relay import SignedRelay  # imported late: most nodes have no certificate

    return SignedRelay


def _is_passive(link: Link) -> bool:
    return not link.is_chosen
