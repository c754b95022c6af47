"""Adds peers, updates them, and removes them.

For each event, this module looks up the actions in the tables of ``core.states``, and performs them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain
from typing import Final, NamedTuple

from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import HelloFields, ReceivedHello
from zyre.core.beacon import FoundPeer, beacon_of
from zyre.core.effects import NameResolved, Probe
from zyre.core.membership.detours import Detours
from zyre.core.membership.dialling import Dial, Dialling
from zyre.core.membership.firewalled import FirewalledPeers
from zyre.core.membership.received_groups_and_headers import PeerUpdates
from zyre.core.membership.turned_away import TurnedAway
from zyre.core.own_addresses import Locality, is_link_local
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import QUICK_RECONNECT_INTERVAL, PeerRecord, common_extensions
from zyre.core.presence.crash_check import Verification
from zyre.core.presence.failure_detector import FailureDetector
from zyre.core.presence.indirect_probe import IndirectProbe
from zyre.core.states import (
    ABSENT,
    ADMIT,
    ALIVE,
    GREET,
    ON_FOUND,
    ON_HELLO,
    PENDING,
    READY,
    REASONS,
    REASONS_OF_SILENCE,
    TRANSITIONS,
    Action,
    Input,
    Violation,
)
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.events import Exit, ExitReason, new_enter, new_join
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.wire.discovery.envelope import envelope_of

__all__ = ["LargeCluster", "Leaving", "Membership", "GroupSnapshot"]

#: A peer that has accepted a connection normally replies to the HELLO on it within this many seconds.
_HELLO_REPLY_TIMEOUT: Final = 0.5
#: Rate limit for retransmitted HELLOs. The minimum interval between two of them is this many seconds, multiplied by the
#: number of known peers. All nodes together then retransmit at most a thousand per second, however large the cluster
#: is.
_RETRANSMIT_DELAY_PER_PEER: Final = 0.001
#: A peer's goodbye beacon can overtake its last messages. So the peer is removed only after this many periods of
#: ``Timing.farewell`` without a message, which is enough for a TCP retransmission. Periods are counted instead of
#: seconds, so that a suspension of this process uses up only one of them.
_GOODBYE_PERIODS: Final = 5
#: A peer that leaves by beacon, and never sends GOODBYE, is normally removed after one period of ``Timing.farewell``
#: without a message. But if the timer for that period is late by this fraction of it, this process was busy, and the
#: peer's last messages may still be unread. The node then waits for further periods.
_LATE_FRACTION: Final = 0.1
#: Values of ``found_by`` for second-hand addresses. Such an address may be from another network, so it never replaces a
#: peer that is connected at the same endpoint.
_HEARSAY: Final = ("introduced", "remembered")


class Leaving(NamedTuple):
    """Timer that removes a peer some time after the beacon that announced its departure, because its last messages may
    arrive later than that beacon."""

    record: PeerRecord
    received: int = -1
    """The peer's sequence number when the timer was set."""
    quiet_periods: int = 0
    punctual_until: float = -NEVER
    """Only for the first period of a peer that does not send GOODBYE: if the timer fires by this time and no message
    has arrived, the peer is removed without further periods."""


class GroupSnapshot(NamedTuple):
    """The members of a group at one moment, with their names. ``own`` tells whether this node is a member, too."""

    members: dict[PeerId, str]
    own: bool


class LargeCluster:
    """The decisions that Membership delegates, because they differ in a large cluster.

    This class has the behaviour for a small cluster, and ``core.overlay`` overrides it. A *listed* peer is a member of
    a large cluster that is known but not connected.
    """

    __slots__ = ()

    def may_send_hello(self, found: FoundPeer, found_by: str, now: float) -> bool:
        """Whether to connect to a peer that was found."""
        return True

    def on_beacon(self, found: FoundPeer) -> None:
        """Called for a beacon that is not just a repetition of a known one."""

    def on_goodbye_beacon(self, peer: PeerId) -> None:
        """Called when a node announces its end, whether or not it is a peer."""

    def on_stranger(self, now: float) -> None:
        """Called when an unknown node has sent HELLO."""

    def on_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> bool:
        """Handle the HELLO of a listed peer. Returns False if the peer must be admitted as a new one."""
        return False

    def is_overloaded(self, now: float) -> bool:
        """Whether the computer is overloaded, so that all replies are late."""
        return False

    def hold(self, record: PeerRecord) -> None:
        """Called before another HELLO of a connected peer is handled, so that messages to the peer can be held back."""

    def on_hello_sent(self, record: PeerRecord) -> None:
        """Called after this node has sent HELLO to a connected peer again, to test whether it was restarted."""

    def on_resumed(self, record: PeerRecord, now: float) -> None:
        """Called when the same process of a connected peer has sent HELLO again."""

    def keeps(self, record: PeerRecord, reason: ExitReason) -> bool:
        """Called before a connected peer is removed. Returns True if the peer stays listed, and must not be removed."""
        return False

    def expel(self, peer: PeerId) -> None:
        """Remove a listed peer, because its certificate is not valid any more."""

    def on_moved(self, now: float) -> None:
        """Called when this node's addresses or keys have changed."""

    def on_pairings_changed(self) -> None:
        """Called when a computer was paired or removed, after the connected peers have been dealt with."""


class Membership(Part):
    """The peers of one node.

    Each peer may get a different HELLO, which contains the address at which that peer can reach this node.
    """

    __slots__ = (
        "_entry_listeners", "_envelope", "_exit_listeners", "_extensions", "_limits", "_parts", "_retransmits_at",
        "_timing", "access_control", "dialling", "failure_detector", "large", "peer_updates",
        "_firewalled", "_leaving", "_unlisting_listeners", "watch", "detours", "_indirect_probe", "turned_away",
    )  # fmt: skip

    def __init__(self, shared: Shared, *, access_control: AccessControl) -> None:
        super().__init__(shared)
        profile = shared.profile
        self.access_control = access_control
        self.dialling = Dialling()
        self.turned_away = TurnedAway(profile.config.limits.peers)
        self._firewalled = FirewalledPeers(shared)
        self.large = LargeCluster()
        self.detours = Detours()
        self._parts: tuple[Part, ...] = ()
        self._entry_listeners: tuple[Callable[[PeerRecord, float], None], ...] = ()
        self._exit_listeners: tuple[Callable[[PeerRecord], None], ...] = ()
        self._unlisting_listeners: tuple[Callable[[PeerId], None], ...] = ()
        self.peer_updates = PeerUpdates(shared, access_control=access_control)
        self._retransmits_at = -NEVER
        self._leaving: dict[PeerRecord, None] = {}
        """Peers that have sent their goodbye beacon. Their last messages may still arrive."""
        self._timing = profile.config.timing
        self._limits = profile.config.limits
        self._extensions = profile.extensions
        self._envelope = envelope_of(profile.cluster.name)
        self._indirect_probe = indirect_probe = IndirectProbe(shared)
        self.failure_detector = FailureDetector(shared, ask_others=self._on_quiet, depart=self.depart)
        verification = Verification(
            shared,
            failure_detector=self.failure_detector,
            depart=self._on_process_ended,
            on_hello_sent=self._on_hello_sent,
        )
        self.watch: tuple[Part, ...] = (self.failure_detector, verification, indirect_probe)
        """The components that find out whether peers are alive."""

    def set_parts(self, parts: Iterable[Part], large: LargeCluster, detours: Detours) -> None:
        """Register the node's components, which are notified when peers come and go.

        All of them are notified when a peer leaves. Those that have called ``await_entries`` are also notified when a
        peer connects. ``large`` and ``detours`` are the components for large clusters and for circuits.

        The components cannot be passed to the constructor, because they need this object to be built themselves.
        """
        self.large, self.detours = large, detours
        self._parts = tuple(parts)
        self._exit_listeners = tuple(part.left for part in self._parts if type(part).left is not Part.left)
        self._unlisting_listeners = tuple(
            one.unlisted for one in self._parts if type(one).unlisted is not Part.unlisted
        )

    def await_entries(self, part: Part) -> None:
        """Call ``part.entered`` for each new peer from now on.

        Components opt in, because most need these calls only when they have something to send, and a node may have a
        thousand peers.
        """
        if part.entered not in self._entry_listeners:
            listeners = (*self._entry_listeners, part.entered)
            self._entry_listeners = tuple(one.entered for one in self._parts if one.entered in listeners)

    def everyone(self) -> Iterator[PeerRecord]:
        """All peers to which this node has sent HELLO, including peers that have not answered."""
        return chain(self._directory, self.dialling.anonymous())

    def start(self, locality: Locality, now: float) -> None:
        """Begin the connections that the application has requested before the start."""
        for dial in self.dialling:
            self._timers.add(now, dial)

    def snapshot(self, group: str) -> GroupSnapshot:
        members = {record.peer: record.name for record in self._groups.connected(group).values()}
        listed = (self._directory.listed[peer].public for peer in self._directory.listed_in(group))
        members.update((peer.uuid, peer.name) for peer in listed if peer is not None)
        return GroupSnapshot(members, group in self._groups.own)

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {Dial: self.dial, Leaving: self._on_goodbye_due}

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {NameResolved: self._on_name_resolved}

    def _on_name_resolved(self, report: NameResolved, now: float) -> None:
        self.dialling.on_resolved(report.host, report.addresses)

    # -- events that change the state of a peer ------------------------------------------------------------------

    def remember(self, beacon: bytes, found: FoundPeer) -> None:
        """Cache the bytes of a peer's beacon, so that identical beacons need no decoding.

        Does nothing if the beacon names another endpoint than the one to which this node is connected.
        """
        record = self._directory.by_id.get(found.peer)
        if record is None or record.doubted:
            return
        if found.endpoint == record.endpoint:
            self._directory.remember(beacon, record)

    def expect(self, hello: ReceivedHello, locality: Locality | None) -> None:
        """Compute and cache a peer's beacon from its HELLO, so that even its first beacon needs no decoding.

        This works only for nodes of this package.
        """
        record = self._directory.by_id.get(hello.peer)
        if record is None or record.state is not READY or not record.protocol:
            return
        endpoint = record.endpoint
        if locality is None or (locality.restricted and not locality.covers(endpoint.host)):
            return
        if endpoint.is_tcp and record.elsewhere_since == NEVER:
            key = "" if endpoint.is_paired_port else endpoint.key
            self._directory.remember(beacon_of(hello.peer, endpoint.port, key, self._envelope), record)

    def on_found(self, found: FoundPeer, found_by: str, now: float) -> None:
        """Handle a peer that discovery has found, or to which the application wants to connect."""
        # A second-hand encrypted port may be outdated, or be meant for somebody else. The peer will name its own.
        peer, endpoint = found.peer, found.endpoint.plain
        if self._directory.state_of(peer) is not READY and _must_await_hello(found, found_by):
            return
        if (known := self._directory.by_id.get(peer)) is not None and known.circuit is not None:
            if found_by == "beacon":
                self.detours.on_beacon(known, endpoint, now)
            return
        if found_by in _HEARSAY and (self.holder_of(endpoint) not in (None, known) or self._own_hello.is_own(endpoint)):
            return
        for action in ON_FOUND[self._directory.state_of(peer)]:
            if action is GREET:
                is_refused = self.turned_away.holds_back(found, found_by, now)
                if not is_refused and self.large.may_send_hello(found, found_by, now):
                    self._start_handshake(peer, endpoint, found_by, now)
            elif action is Action.REFRESH:
                self._refresh(self._directory.by_id[peer], endpoint, now)
            elif action is Action.REGREET:
                record = self._directory.by_id[peer]
                if record.has_moved_to(endpoint) or self._may_retransmit_hello(record, found_by, now):
                    self.remove(record, "replaced")
                    self._start_handshake(peer, endpoint, found_by, now)
        if found.odd_source and (known := self._directory.by_id.get(peer)) is not None:
            known.peer_sequence = known.peer_sequence.learn(odd_source=True)

    def _may_retransmit_hello(self, record: PeerRecord, found_by: str, now: float) -> bool:
        """Whether to retransmit HELLO to a peer that has not replied in time.

        When a large cluster starts at once, all replies are late. If all nodes then retransmitted every HELLO, each on
        a new connection, the replies would be later still. So retransmissions have a rate limit.
        """
        if now < max(record.resend_hello_at, self._retransmits_at):
            if found_by == "beacon":  # the peer is running, so don't let it expire
                self.failure_detector.record_heartbeat(record, now)
            return False
        self._retransmits_at = now + _RETRANSMIT_DELAY_PER_PEER * len(self._directory)
        return True

    def _refresh(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        """Handle a beacon of a connected peer.

        Any beacon proves that the peer is running. But it counts as a heartbeat only if it names the endpoint to which
        this node is connected. If the peer's address has changed, this node's connection to it is dead, even though
        messages from the peer still arrive. The peer then expires and is found again at its new address, unless it
        still accepts connections at the old one.
        """
        if endpoint == record.endpoint:
            record.elsewhere_since = NEVER
            if not record.doubted:
                self.failure_detector.record_heartbeat(record, now)
            elif record.verified_at != NEVER:
                # The peer has refused a connection, but is sending beacons again. It may have been restarted, so probe
                # it.
                self._delivery.effects.append(Probe(record.link, str(record.endpoint)))
        elif record.is_cut_off(endpoint, self._own_hello.locality):
            record.relinked_until = now + self._timing.handshake
            self.reopen(record, endpoint)
            self.failure_detector.record_heartbeat(record, now)
        elif (record.beacon or record.found_by == "beacon") and record.overlay is None:
            # The beacon comes from another address of the peer, which may have several interfaces. If another peer used
            # to have this address, that peer must be gone. This branch skips the members of a large cluster, because
            # their beacons are too rare to show that they have lost their old address.
            if self._directory.at_endpoint(endpoint) is not None:
                self._remove_at(endpoint)
                # The connection to that peer may have reached this one. A ROUTER reads only the newest connection with
                # our identity, and leaves the older one open, so everything that we send there would vanish. A plain
                # peer would take a second HELLO for a restart.
                if record.incarnation:
                    self.reopen(record, record.endpoint, "")
            pause = self._directory.note_other_address(record, endpoint, now)
            # The peer is removed if its beacons keep coming only from other addresses. After a long gap between
            # beacons, that time may be over already. Extend it, so that the old address is tested first.
            if pause > self._timing.expired - self._timing.evasive:
                record.elsewhere_since = max(record.elsewhere_since, now - self._timing.evasive)
            record.elsewhere_since = min(record.elsewhere_since, now)
            if not now < record.elsewhere_since + self._timing.expired:
                self.depart(record, Input.OVERDUE)
                self._start_handshake(record.peer, endpoint, "beacon", now)
                return
            if not now < record.elsewhere_since + self._timing.evasive:
                self._delivery.effects.append(Probe(record.link, str(record.endpoint)))

    def on_hello(self, hello: ReceivedHello, previous: PeerRecord | None, source: str, now: float) -> None:
        """Handle a HELLO. ``previous`` is the record of its sender, or None if the sender is unknown. ``source`` is the
        address from which the HELLO came, or empty."""
        hello_fields, again = hello.hello_fields, False
        if previous is not None and (
            previous.has_moved_to(hello_fields.endpoint)
            or (previous.is_misplaced(hello_fields.endpoint, source) and not hello_fields.is_answer)
        ):
            self.remove(previous, "replaced")
            previous = None
        state = ABSENT if previous is None else previous.state
        incarnation = hello_fields.incarnation if self._extensions else 0
        if self._firewalled.lacks_proof(hello) and state is not READY:
            self._challenge(hello, previous, source, now)
            return
        if previous is None:
            self.large.on_stranger(now)
        elif state is READY:
            if previous.awaits_hello and incarnation == previous.incarnation:
                previous.permitted = hello.permitted
                self.large.on_hello(previous, hello_fields, now)
                return
            if not incarnation and (previous.replaced_often(now) or now < previous.relinked_until):
                self.apply_hello(previous, hello_fields, now)
                return
            again = 0 < incarnation == previous.incarnation
        for action in TRANSITIONS[state, Input.HELLO_AGAIN] if again else ON_HELLO[state]:
            if action is GREET:
                was_here, answer = state is READY and not incarnation, hello_fields.dialled if incarnation else None
                peer, at, dialled = hello.peer, hello_fields.endpoint, hello_fields.answered
                self._start_handshake(peer, at, "hello", now, answer, source, was_here, dialled)
            elif action is ADMIT:
                if previous is not None and self._was_refused(previous, now):
                    self.reopen(previous, previous.endpoint, hello_fields.dialled if incarnation else None)
                self.admit(hello, previous, now)
                if previous is not None and not hello_fields.is_answer:
                    self.detours.on_unanswered(hello, source, now)
            elif action is Action.REPLACE:
                self._depart(hello.peer, action)
            elif action is Action.RESUME and previous is not None:
                self.large.hold(previous)
                self._resume(previous, hello_fields, now)
                self.large.on_resumed(previous, now)
                if previous.sends_only_hello and not hello_fields.is_answer:
                    self.detours.on_hidden(hello, source, now)
                self.detours.on_hello(previous, hello_fields.endpoint, now)

    def holder_of(self, endpoint: Endpoint) -> PeerRecord | None:
        """Return the connected peer that a connection to this endpoint would reach, if there is one."""
        record = self._directory.at_endpoint(endpoint, self.failure_detector.presence.is_recent)
        return record if record is not None and record.state is READY else None

    def answer_first(self, hello: ReceivedHello, source: str, now: float) -> PeerRecord | None:
        """Reply to the HELLO of a new peer, but do not admit the peer yet. Returns None if there are too many peers."""
        said, previous = hello.hello_fields, self._directory.by_id.get(hello.peer)
        if previous is not None and previous.has_moved_to(said.endpoint):
            self.remove(previous, "replaced")
        if hello.peer not in self._directory.by_id:
            answer = said.dialled if said.incarnation and self._extensions else None
            self._start_handshake(hello.peer, said.endpoint, "hello", now, answer, source)
        return self._directory.by_id.get(hello.peer)

    def connect_through(self, peer: PeerId, endpoint: Endpoint, found_by: str, now: float) -> None:
        """Send HELLO to a peer through a circuit, and close any earlier connection to that peer."""
        record = self._directory.by_id.get(peer)
        if record is not None and record.state is READY:
            self.reopen(record, replace(endpoint, key=record.endpoint.key))
            return
        if record is not None:
            self.remove(record, "replaced")
        self._start_handshake(peer, endpoint, found_by, now)

    def _on_hello_sent(self, record: PeerRecord) -> None:
        self.large.on_hello_sent(record)

    def _on_quiet(self, record: PeerRecord, now: float) -> None:
        self._indirect_probe.ask(record, now)
        self.detours.on_quiet(record, now)

    def _challenge(self, hello: ReceivedHello, previous: PeerRecord | None, source: str, now: float) -> None:
        said = hello.hello_fields
        self.detours.on_hidden(hello, source, now)
        if previous is not None and previous.is_challenged and not said.is_answer:
            self._firewalled.warn(previous, said.name)
        if (record := self.answer_first(hello, source, now)) is not None:
            self.failure_detector.record_heartbeat(record, now)
            self._firewalled.challenge(record, now)

    def _was_refused(self, record: PeerRecord, now: float) -> bool:
        """Whether a peer in a secured cluster has probably rejected this node's first connection, although it accepts
        this node now.

        The sign is that the peer's HELLO comes too late to be a reply to this node's HELLO. The caller should then open
        a new connection, because libzmq would retry the rejected one only after the handshake timeout.
        """
        asked_at = record.resend_hello_at - self._timing.handshake
        is_late = (
            record.state is PENDING and now > asked_at + _HELLO_REPLY_TIMEOUT and not self.large.is_overloaded(now)
        )
        return self.access_control.secured and is_late and record.circuit is None

    def on_goodbye_beacon(self, peer: PeerId, now: float) -> None:
        """Handle the beacon with which a peer announces its end."""
        self.large.on_goodbye_beacon(peer)
        actions = TRANSITIONS[self._directory.state_of(peer), Input.LAST_BEACON]
        if Action.LINGER in actions and (record := self._directory.by_id[peer]) not in self._leaving:
            self._leaving[record] = None
            period = self._timing.farewell
            punctual_until = -NEVER if record.extensions else now + period * (1 + _LATE_FRACTION)
            self._timers.add(now + period, Leaving(record, record.received, 0, punctual_until))
        self._depart(peer, *actions)

    def on_goodbye(self, record: PeerRecord) -> None:
        """Handle GOODBYE, the last message of a peer."""
        if record.state is not ABSENT:
            self.depart(record, Input.GOODBYE)

    def on_stranger(self, peer: PeerId, now: float) -> None:
        """Handle a message from an unknown peer, by sending HELLO to its last known address, if there is one.

        A peer that was removed while it was asleep or unreachable still considers itself connected, and keeps sending.
        """
        missed = self._directory.take_vanished(peer)
        if missed is not None:
            self.on_found(FoundPeer(peer, missed[0]), missed[1], now)

    def _on_goodbye_due(self, timer: Leaving, now: float) -> None:
        record = timer.record
        quiet_periods = timer.quiet_periods + 1 if record.received == timer.received else 0
        periods = _GOODBYE_PERIODS if now > timer.punctual_until else 1
        if record in self._leaving and quiet_periods < periods:
            self._timers.add(now + self._timing.farewell, Leaving(record, record.received, quiet_periods))
        else:
            self._leaving.pop(record, None)
            self.on_goodbye(record)

    def _on_process_ended(self, record: PeerRecord, why: Input) -> None:
        # If the peer has sent a goodbye beacon, this is no crash, and its last messages may still be unread.
        if record not in self._leaving:
            self._firewalled.add(record)
            self.depart(record, Input.BEYOND if record.sends_only_hello else why)

    def dial(self, dial: Dial, now: float) -> None:
        """Send HELLO to an endpoint that the application has requested, and schedule the next attempt.

        No HELLO is sent if the node at the endpoint is already connected, or may still reply to the previous one.
        """
        if self.dialling.by_endpoint.get(dial.endpoint) is not dial:  # the request has been withdrawn
            return
        self._timers.add(max(now + self._timing.redial, dial.paused_until), dial)
        if now < dial.paused_until:
            return
        there = self._directory.at_endpoint(dial.endpoint, self.failure_detector.presence.is_recent)
        if dial.peer is not None:
            taken = there is not None and there.identity != dial.peer
            if taken or self._is_present(dial.peer):
                return
            self.on_found(FoundPeer(dial.peer, dial.endpoint), "connect", now)
            return
        answered = dial.answered_by is not None and self._needs_no_dial(dial.answered_by)
        if there is not None or answered:
            return
        if dial.record is not None:
            if now < dial.record.resend_hello_at:
                return
            self._delivery.close(dial.record)
        dial.record, dial.asked_at = self._open(None, dial.endpoint, "connect", now), now

    def _needs_no_dial(self, peer: PeerId) -> bool:
        """Whether a peer is present, or a handshake with it is in progress through a circuit.

        Dialling the peer would then open a second connection, which would displace the first.
        """
        record = self._directory.by_id.get(peer)
        return self._is_present(peer) or (record is not None and record.circuit is not None)

    def _is_present(self, peer: PeerId) -> bool:
        return self._directory.state_of(peer) is READY or peer in self._directory.listed

    # -- connections of a large cluster, which come and go without events ----------------------------------------

    def connect_to_member(self, peer: PeerId, endpoint: Endpoint, now: float) -> PeerRecord | None:
        """Connect to a peer that another member has announced. Returns None if this node has too many connections."""
        self._start_handshake(peer, endpoint, "introduced", now)
        return self._directory.by_id.get(peer)

    def admit_listed(self, record: PeerRecord, known: Peer, incarnation: int, now: float) -> None:
        """Mark a listed peer as connected, without an Enter event. The program already knows the peer as ``known``."""
        # If the peer fell silent during an earlier handshake, mark it as alive again. Do that before it counts as
        # connected: the program was never told of the silence, and so must not get a Returned event.
        if record.phase is not ALIVE:
            self.failure_detector.record_heartbeat(record, now)
        record.state, record.incarnation = READY, incarnation
        record.name, record.extensions, record.headers = known.name, known.extensions, known.headers
        record.version, record.protocol = known.version, known.protocol
        record.is_first_link = False
        self._groups.attach(record, tuple(sorted(known.groups)))
        for notify in self._entry_listeners:
            notify(record, now)

    def disconnect(self, record: PeerRecord, *, flush: bool) -> None:
        """Close the connection to a peer that stays present."""
        self._close(record, flush=flush)
        self._groups.detach(record)
        for part in self._parts:
            part.disconnected(record)

    def on_unlisted(self, peer: PeerId) -> None:
        for notify in self._unlisting_listeners:
            notify(peer)

    # -- actions of the state table ------------------------------------------------------------------------------

    def _open(
        self, peer: PeerId | None, endpoint: Endpoint, found_by: str, now: float, answer: str | None = None
    ) -> PeerRecord:
        record = PeerRecord(peer, endpoint, self._delivery.new_link(), found_by)
        record.resend_hello_at = now + self._timing.handshake
        self.say_hello(record, answer)
        if answer is None:
            self.detours.on_handshake_started(now)
        return record

    def say_hello(self, record: PeerRecord, answer: str | None) -> None:
        """Connect to a peer and send HELLO."""
        own_hello, endpoint = self._own_hello, record.endpoint
        self._directory.trust.judge(record)
        record.confirmed = own_hello.version
        record.announced_endpoint = told = own_hello.endpoint_for(endpoint)
        dialled = endpoint.text if record.identity is None else ""
        self._delivery.send_hello(record, own_hello.hello(record, told, answer, dialled))

    def _start_handshake(
        self, peer: PeerId, endpoint: Endpoint, found_by: str, now: float, answer: str | None = None,
        source: str = "", was_here: bool = False, dialled: str = "",
    ) -> None:  # fmt: skip
        """Connect to a peer and send HELLO.

        If another peer had the same endpoint, that peer is removed, because its port now belongs to the new one.
        """
        directory, dialling = self._directory, self.dialling
        is_mapped = dialled not in ("", endpoint.text) and source != endpoint.host
        if not is_mapped and not directory.is_vacant(endpoint):
            self._remove_at(endpoint, self.failure_detector.presence.is_recent)
        if dialling.by_endpoint and (named := dialling.named(endpoint)) is not None:
            self._remove_at(named)
        if len(directory.by_id) >= self._limits.peers:
            self._counters.violations[Violation.PEERS_FULL] += 1
            return
        record = None
        if dialling.by_endpoint:
            record = dialling.claim_answer(peer, dialled) if dialled else None
            record = record or dialling.claim(peer, endpoint, source, now if was_here else NEVER)
        if record is None:
            record = self._open(peer, endpoint, found_by, now, answer)
        else:
            record.identify(peer)
            if self._has_other_key(record, endpoint) and (endpoint.key or found_by == "hello"):
                # The requested connection leads to the other port of the peer, or even to another computer.
                self._delivery.close(record)
                record.reopen(replace(record.endpoint, key=endpoint.key), self._delivery.new_link())
                self.say_hello(record, answer)
        directory.add(record)
        self.failure_detector.begin(record, now)

    def _has_other_key(self, record: PeerRecord, endpoint: Endpoint) -> bool:
        """Whether a connection and an endpoint differ in the key of a paired port. The rights of a peer follow from the
        key of its connection, so that key must be the one that the peer's HELLO has proved."""
        return endpoint.key != record.endpoint.key and not self.access_control.secured

    def admit(self, hello: ReceivedHello, previous: PeerRecord | None, now: float) -> None:
        """Mark a peer as connected, and store the name, headers and groups in its HELLO."""
        record = self._directory.by_id.get(hello.peer)
        if record is None:  # the node already has the maximum number of peers
            return
        hello_fields = hello.hello_fields
        record.permitted, record.claimed_key = hello.permitted, hello_fields.claimed_key
        if hello.peer in self._directory.listed and self.large.on_hello(record, hello_fields, now):
            return
        record.state = READY
        record.name = hello_fields.name or record.peer.short
        record.extensions = common_extensions(self._extensions, hello_fields.extensions)
        if "roster" in record.extensions and not self._directory.trust.shares_roster(record):
            record.extensions -= {"roster"}
        record.headers, record.version = hello_fields.headers, hello_fields.version
        record.protocol = hello_fields.protocol
        # The header with the incarnation is the same in every protocol. A peer with another protocol number reads ours,
        # so we must read its header, too. Otherwise each node would keep replying to the other's HELLO.
        record.incarnation = hello_fields.incarnation if self._extensions else 0
        record.received = record.proven = hello_fields.sequence
        record.status = hello_fields.status
        record.proven_at = now
        if previous is record:
            previous = None
        elif previous is not None:
            record.peer_sequence = previous.peer_sequence.for_next_connection(previous)
            record.count_replacement(previous, now)
        record.entered_again_at = now + QUICK_RECONNECT_INTERVAL
        self._groups.set_groups(record, hello_fields.groups)
        self.peer_updates.check_patterns(record)
        self.failure_detector.presence.record_heartbeat(record, now)
        self._directory.changed = True
        status = self._directory.trust.admits(record), record.paired_for, record.protocol
        groups = frozenset(record.groups)
        self._events.append(new_enter(record.peer, record.name, record.address, record.headers, groups, *status))
        self._events += [new_join(record.peer, record.name, group) for group in hello_fields.groups]
        for notify in self._entry_listeners:
            notify(record, now)
        self.take_subscriptions(record, hello_fields.subscriptions)
        self.detours.on_hello(record, record.endpoint, now)

    def take_subscriptions(self, record: PeerRecord, text: str) -> None:
        for part in self._parts if text else ():
            part.on_subscriptions(record, text)

    def _resume(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> None:
        """Reconnect to a peer that had removed this node, although both processes kept running.

        The application gets no event. Elections treat the peer as a new member, because it may have forgotten the
        leader. A HELLO that is itself a reply gets no reply, or the two nodes would reply to each other endlessly. If
        the HELLO replies to a connection that the application has requested, that connection replaces the old one,
        because the peer now expects the sequence numbers of the requested connection.
        """
        if not hello_fields.is_answer:
            self.reopen(record, hello_fields.endpoint, hello_fields.dialled)
            if record.sends_only_hello and record.circuit is None:
                self._firewalled.warn(record, record.name)
                self._delivery.effects.append(Probe(record.link, record.endpoint.text))
        dialled = self.dialling.claim_answer(record.peer, hello_fields.answered) if hello_fields.answered else None
        if dialled is not None and self._has_other_key(record, dialled.endpoint):
            self._delivery.close(dialled)
        elif dialled is not None:
            self._relink(record, dialled.endpoint, dialled.link)
            record.adopt(dialled)
        # Messages may still arrive on the peer's previous connection, so remember its last sequence number. If that
        # connection carried nothing but HELLO, keep the number of the connection before it instead.
        if record.received != 1 or record.previous_link_received < 0:
            record.previous_link_received = record.received
        self._delivery.report_loss(record)
        stayed = record.groups.intersection(hello_fields.groups)
        self.apply_hello(record, hello_fields, now)
        self._groups.repeat_arrivals(record, stayed)

    def reopen(self, record: PeerRecord, endpoint: Endpoint, answer: str | None = None) -> None:
        """Replace the connection to a peer, and send HELLO on the new one.

        If ``answer`` is not None, the HELLO is marked as a reply, so a peer of this package does not reconnect in turn.
        """
        self._relink(record, endpoint, self._delivery.new_link())
        self.say_hello(record, answer)

    def begin_again(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        """Remove a peer, and connect to it like a new one."""
        self.discard(record, "replaced")
        self._start_handshake(record.peer, endpoint, record.found_by, now)

    def restart_handshake(self, record: PeerRecord) -> None:
        """Reconnect to a peer that has not replied, because this node's address or key in HELLO has changed."""
        if record.identity is not None:
            self.reopen(record, record.endpoint)
            return
        self._delivery.close(record)
        record.reopen(record.endpoint, self._delivery.new_link())
        self.say_hello(record, None)

    def _relink(self, record: PeerRecord, endpoint: Endpoint, link: int) -> None:
        # A peer keeps its key at a new address. A beacon has none, and must not move a paired peer to a plain port.
        if self._has_other_key(record, endpoint):
            endpoint = replace(endpoint, key=record.endpoint.key)
        self._directory.forget_beacon(record)
        self._directory.remove(record)
        self._delivery.close(record)
        self._remove_at(endpoint)
        self._directory.changed |= record.endpoint != endpoint
        record.reopen(endpoint, link)
        self._directory.add(record)
        if record.state is READY:
            self._delivery.report_loss(record)

    def apply_hello(self, record: PeerRecord, hello_fields: HelloFields, now: float) -> None:
        """Apply the headers and groups in a HELLO, without replying to it.

        Not replying also breaks a loop between two plain 36/ZRE nodes, in which each takes the other's HELLO for a
        restart and sends a new one.
        """
        if hello_fields.sequence != record.received + 1:
            self._delivery.losses.on_interruption(record)
        record.received, record.is_first_link = hello_fields.sequence, False
        self.failure_detector.record_heartbeat(record, now)
        self.peer_updates.take_headers(record, hello_fields.headers)
        self.peer_updates.take_groups(record, hello_fields.groups, hello_fields.status)

    def _remove_at(self, endpoint: Endpoint, is_recent: Callable[[PeerRecord, float], bool] | None = None) -> None:
        """Remove the peer with this endpoint, if there is one."""
        previous = self._directory.at_endpoint(endpoint, is_recent)
        if previous is not None:
            self.remove(previous, "replaced")

    def _depart(self, peer: PeerId, *actions: Action) -> None:
        for action in actions:
            if action in REASONS:
                self.remove(self._directory.by_id[peer], REASONS[action])

    def depart(self, record: PeerRecord, why: Input) -> None:
        """Remove a peer because of ``why``, an input of the peer's state machine. The table ``TRANSITIONS`` gives the
        reason that the Exit event will show."""
        self._depart(record.peer, *TRANSITIONS[record.state, why])

    def remove(self, record: PeerRecord, reason: ExitReason) -> None:
        """Remove a peer. In a large cluster it may stay present, if only its connection has failed."""
        if record.overlay is None or not self.large.keeps(record, reason):
            self.discard(record, reason)

    def _close(self, record: PeerRecord, *, flush: bool) -> None:
        record.state = ABSENT
        self._leaving.pop(record, None)
        self.failure_detector.end(record)
        self._directory.remove(record)
        self._delivery.part(record, flush=flush)

    def discard(self, record: PeerRecord, reason: ExitReason) -> None:
        """Remove a peer. The application gets an Exit event if it was told about the peer before."""
        if record.state is ABSENT:
            return
        entered = record.state is READY
        if entered:
            self._delivery.losses.on_exit(record.to_public(), record.incarnation, reason, record.quiet_at)
        self._close(record, flush=reason == "revoked")
        self._groups.remove(record, is_silent=reason in REASONS_OF_SILENCE)
        if entered:
            self._directory.remember_vanished(record, reason)
            self._directory.changed = True
            self._events.append(Exit(record.peer, record.name, reason))
            self._counters.exits[reason] += 1
            for notify in self._exit_listeners:
                notify(record)
            self.detours.on_exit(record, reason)


def _must_await_hello(found: FoundPeer, found_by: str) -> bool:
    """Whether to wait for a found peer to send HELLO first, because it is a libzyre node at an IPv6 link-local address.

    The address in this node's HELLO lacks the interface name, which only the peer knows. libzyre would connect to that
    address as it is, and fail. But when libzyre receives this node's beacon, it adds the interface name to the source
    address, and connects successfully. Nodes of this package correct the address in a HELLO themselves. They are
    recognised by the source port of their beacons (``odd_source``).
    """
    return found_by in ("beacon", "hello") and is_link_local(found.endpoint.host) and not found.odd_source
