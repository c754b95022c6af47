"""Runs one node on real sockets: builds its parts, starts and stops them, and passes the program's calls to them.

    send:     Sending.whisper -> [lock] Driver.whisper -> protocol -> Dealers.send
    receive:  Intake -> [lock] Driver.on_messages -> protocol -> EventQueue.put

A message is sent in the thread that called ``whisper`` or ``shout``. Messages are received by a thread that is
waiting for events or, if there is none, by the engine's background thread. Beacons (UDP broadcasts) are always read
by the background thread.

A thread must hold the node's lock to call the protocol code or to send, and releases the lock before it waits.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from zyre.config import SAME_UUID
from zyre.core.circuits.effects import AddressRulesSet, PathWorks
from zyre.core.driver import Driver
from zyre.core.effects import FewDescriptors, LinkWritable, LocalityChanged, PeerRefused, Report
from zyre.core.host import AT_ONCE, STOP_TIMEOUT, Host, Interceptor, Lifecycle, Parker, Place, why_not
from zyre.core.newest.slots import Slots
from zyre.core.node import NodeMachine
from zyre.core.profile import NodeProfile
from zyre.core.states import PENDING
from zyre.core.subscriptions import Subscriber
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine
from zyre.engine.circuits.node_circuits import NodeCircuits
from zyre.engine.direct.links import DirectLinks, other_end_of
from zyre.engine.discovery.beacon_reader import BeaconReception
from zyre.engine.discovery.beacon_sockets import Datagram
from zyre.engine.earlier_nodes import warn_of_namesake, warn_of_peer_with_name
from zyre.engine.exit_and_fork import has_run_several, on_closed, register, unregister
from zyre.engine.gossip.endpoint_publisher import NodeGossip
from zyre.engine.network.dns_lookup import AddressChoice
from zyre.engine.network.interfaces import Selection
from zyre.engine.optional_parts import new_driver, new_store_link
from zyre.engine.pairing.paired_port import PairedPort
from zyre.engine.pairing.redirects import Redirects
from zyre.engine.receiving.backpressure import Backpressure
from zyre.engine.receiving.catching_up import CatchingUp
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.flight_recorder import new_flight_recorder
from zyre.engine.receiving.inbox_reader import InboxReader
from zyre.engine.receiving.intake import Intake
from zyre.engine.receiving.loop_reader import AsyncParker
from zyre.engine.receiving.reading_parker import ReadingParker
from zyre.engine.receiving.subscribers import Subscribers
from zyre.engine.sending.overtime import Overtime, Progress, is_alive, is_far_and_alive, measure_progress
from zyre.engine.sending.sending import Calling, Sending
from zyre.engine.sending.waiting_senders import FullLinks
from zyre.engine.threads import ThreadParker, spawn
from zyre.engine.transport.connector import Connector
from zyre.engine.transport.descriptor_budget import explained
from zyre.engine.transport.network_watch import NetworkWatch
from zyre.engine.transport.probing import Prober
from zyre.engine.transport.replies import read_reply
from zyre.engine.transport.transport import ZmqTransport
from zyre.events import Event
from zyre.identity import PeerId
from zyre.process.exits import fail_at_exit
from zyre.process.signals import delay_handlers_for
from zyre.process.users import remove_user
from zyre.roster import Peer, Roster
from zyre.statistics import Statistics
from zyre.wire.security.pairing import PRIVATE_HEADER
from zyre.wire.services import PAIRINGS

if TYPE_CHECKING:
    from zyre.core.own_addresses import Locality
    from zyre.engine.circuits.listener import CircuitListener
    from zyre.engine.discovery.beacon_sockets import BeaconSockets
    from zyre.engine.discovery.join_addresses import Seed, Seeds
    from zyre.engine.discovery.known_peers import KnownPeers
    from zyre.engine.pairing.pairings import Pairings
    from zyre.engine.security.curve_protection import Protection
    from zyre.engine.storage.durable_messages import SqliteStore
    from zyre.engine.storage.identity_file import KeptIdentity
    from zyre.engine.storage.journal_file import Recorder
    from zyre.refusals import RefusalCode

__all__ = ["NodeHost"]


#: Delay, in seconds, between a stopping node's last messages and its final beacon, which announces that it leaves.
#: Without the delay, the UDP beacon could overtake the messages, and peers would remove the node before they had read
#: them. It is needed only for plain 36/ZRE peers, which may not know GOODBYE.
_FINAL_BEACON_DELAY = 0.02

#: Seconds between attempts to close the sockets of a stopped node while another thread is still reading them.
_CLOSE_RETRY_INTERVAL = 0.005

#: Polling interval, in seconds, while a stopping node waits for crash checks.
_STOP_POLL_INTERVAL = 0.01

#: If a peer may have crashed, the node finds out by opening two test connections to it. ``stop`` waits for the result
#: for at most this multiple of ``Timing.verify``.
_CRASH_CHECK_TIMEOUT_FACTOR = 5


#: When many threads read sockets, they compete for the GIL at every system call, which triples the cost of a message.
#: So if a process has at least this many nodes, the background thread does all the reading for those nodes that are
#: part of a large cluster.
_MIN_NODES_FOR_CROWDING = 16

_log = logging.getLogger("zyre")


def _has_suspect_peers(machine: NodeMachine) -> bool:
    """Whether the node is still checking if some peer has crashed or has a broken connection."""
    return any(record.doubted or record.verified_at != NEVER for record in machine.directory)


class NodeHost(Host):
    """Runs one node on real sockets. Any thread may call its methods.

    ``record`` creates the object that records the node's inputs, and ``known_peers`` the object that stores the
    addresses of peers. ``kept_identity`` is the file that keeps the node's identity.
    """

    sending: Sending
    event_queue: EventQueue
    event_reader: InboxReader
    _intake: Intake
    is_dropped = False
    """Whether the program has dropped its last reference to the node. The node then stops in the background."""
    _has_finished: bool | None = None
    """The result of ``before_exit``, or None until it has returned."""
    _stopper = 0
    """The identifier of the thread that is stopping the node, or 0."""

    def __init__(
        self,
        profile: NodeProfile,
        interface: Selection,
        *,
        record: Callable[[NodeMachine], Recorder] | None = None,
        protection: Protection | None = None,
        pairings: Pairings | None = None,
        join: tuple[Seed, ...] = (),
        store: SqliteStore | None = None,
        known_peers: Callable[[Host], KnownPeers] | None = None,
        kept_identity: KeptIdentity | None = None,
    ) -> None:
        self.config = profile.config
        self.endpoint = ""
        self.protection = protection
        self.paired_port = None
        """The node's second port, for paired computers. A secured node has only one port."""
        if pairings is not None:
            self.paired_port = PairedPort(self, pairings, profile, self._follow_pairings)
        self.machine = NodeMachine(profile, None if protection is None else protection.signatures)
        self.seed_addresses = join
        """The addresses at which this node was told to find others (``join=``)."""
        self.doubted_at = {}
        self._limits = self.config.limits
        self._crash_check_timeout = _CRASH_CHECK_TIMEOUT_FACTOR * self.config.timing.verify
        self._kept_identity = kept_identity
        self._lock = threading.Lock()
        self._before_exit_lock = threading.Lock()
        self._engine = shared_engine()

        # The order matters: each step below uses parts that earlier steps have built. If a part has to call one that is
        # built later, it gets a forwarding method from the section "callbacks of the parts".
        self._build_event_queue(profile)
        self._build_connections(profile, interface)
        self._build_driver(profile, record, store)
        if self.paired_port is not None:
            self._driver.pass_service(PAIRINGS, self.paired_port.spreading.receive)
        self._build_send_path()
        self._build_receive_path()
        self._build_discovery(profile, known_peers)
        self._build_alarms()

    # -- construction --------------------------------------------------------------------------------------------

    def _build_event_queue(self, profile: NodeProfile) -> None:
        """Create the queue from which the program reads events, and the backpressure for a full queue."""
        self._backpressure = Backpressure(
            config=self.config,
            on_wait=self.attend,
            resume_reading=self._resume_reading,
            trickle_read=self._read_while_paused,
            report=self._report_guarded,
            limits_bytes=self.machine.limits_bytes,
            is_held_up=self.is_held_up,
        )
        self.event_queue = self._backpressure.event_queue
        self.event_queue.own_name = profile.name
        self.event_queue.on_namesake = warn_of_peer_with_name

    def _build_connections(self, profile: NodeProfile, interface: Selection) -> None:
        """Create the parts that own the connections to peers: by ZeroMQ, through relays, and direct."""
        self._full_links = FullLinks(
            lock=self._lock, check_writable=self._check_writable, engine=self._engine, on_wait=self._on_sender_waits
        )
        self._prober = Prober(self._report_guarded, self._engine)
        self.transport = self._new_transport(profile, interface)
        if self.protection is not None:
            self.protection.attach(report=self._report_soon, roster=self._present_nodes, waiting=self._waiting_peers)
        self.circuits = NodeCircuits(self.transport, self._lock, report=self._report_soon, nudge=self._nudge_soon)
        self._direct = self._new_direct_links(profile)
        self._redirects = Redirects(self._lock, self.config.timing.handshake, self._read_redirect, self._is_pending)
        self.transport.dealers.on_plain_link = self._redirects.expect

    def _build_driver(
        self, profile: NodeProfile, record: Callable[[NodeMachine], Recorder] | None, store: SqliteStore | None
    ) -> None:
        """Create the driver, which runs the protocol code, with its journal, message store and flight recorder."""
        self._recorder = None if record is None else record(self.machine)
        self._store_path = None if store is None else store.path
        self._store_link = new_store_link(store=store, event_queue=self.event_queue, report=self._report_guarded)
        self._alarm = EngineAlarm(partial(self._guarded, self._on_alarm))
        self._driver = new_driver(
            machine=self.machine,
            transport=self.transport,
            alarm=self._alarm,
            store_link=self._store_link,
            recorder=self._recorder,
            on_settled=self._full_links.on_settled,
            circuits=self.circuits.perform,
            skip_unread=self._skip_unread,
            direct_links=self._direct,
            has_fixed_identity=self._kept_identity is not None or SAME_UUID in profile.extensions,
        )
        self.driver = self._driver
        self.flight_recorder = new_flight_recorder(
            config=self.config,
            event_queue=self.event_queue,
            lock=self._lock,
            driver=self._driver,
            statistics=self.statistics,
        )

    def _build_send_path(self) -> None:
        """Create the parts that send the program's messages and connect to peers."""
        self.sending = Sending(
            lock=self._lock,
            driver=self._driver,
            full_links=self._full_links,
            send_timeout=self.config.timing.send_patience,
            guard=self._guarded,
            direct_links=self._direct,
            read=self._read_for_sender,
        )
        self._connector = Connector(
            lock=self._lock,
            driver=self._driver,
            transport=self.transport,
            sending=self.sending,
            address_choice=AddressChoice(self.config.timing.handshake / 2),
            report=self._report,
        )

    def _build_receive_path(self) -> None:
        """Create the parts that read beacons and messages, watch for network changes, and serve subscribers."""
        self._beacon_reception = BeaconReception(
            driver=self._driver,
            lock=self._lock,
            batch=self._limits.batch,
            guard=self._guarded,
            before=self._connector.learn_routes,
            samples=self.machine.overlay.samples_beacons,
        )
        self._intake = self._new_intake()
        self.event_reader = self._intake.reader
        self._network_watch = self._new_network_watch()
        self._subscribers = Subscribers(
            lock=self._lock, driver=self._driver, inbox_reader=self.event_reader, event_queue=self.event_queue
        )

    def _build_discovery(self, profile: NodeProfile, known_peers: Callable[[Host], KnownPeers] | None) -> None:
        """Create the parts that find peers without beacons: by ``join=``, by gossip, and from stored addresses."""
        self._requested: set[Endpoint] = set()
        self._seeds = self._new_seeds() if self.seed_addresses else None
        self.gossip = NodeGossip(profile, self.protection, self.on_gossip, self.transport.endpoint_toward)
        self._known_peers = None if known_peers is None else known_peers(self)

    def _build_alarms(self) -> None:
        """Collect the timers of this node and its parts. ``start`` registers them with the engine."""
        self._closing = EngineAlarm(self._close)
        """Retries closing the sockets if a thread was still reading them."""
        self._alarms = [self._alarm, self._closing, self.event_reader.burst_alarm, *self._alarms_of_parts()]

    def _alarms_of_parts(self) -> list[EngineAlarm]:
        timed = (self._backpressure, self.event_reader, self._beacon_reception, self.sending, self._redirects)
        rare = (self.paired_port, self._seeds, self._known_peers, self.protection, self.flight_recorder)
        present = (part for part in rare if part is not None)
        alarms = [part.alarm for part in (*timed, *present, self._backpressure.drop_notices, self.transport.trials)]
        return [*alarms, *(() if self._direct is None else self._direct.alarms)]

    def _new_transport(self, profile: NodeProfile, interface: Selection) -> ZmqTransport:
        return ZmqTransport(
            identity=profile.identity.octets,
            config=profile.config,
            interface=interface,
            beacon_port=profile.cluster.port,
            protection=self.protection,
            paired_port=self.paired_port,
            on_blocked=self._full_links.on_blocked,
            on_closed=self._on_link_closed,
            on_maybe_writable=self._full_links.on_maybe_writable,
            on_moved=self._on_addresses_changed,
            on_probe=self._prober.begin,
            on_route=self._report_soon,
            on_tried=self._report_soon,
            on_absent=self._resolve_endpoint,
            on_refused=self._on_peer_refused,
            on_scarce=self._on_few_descriptors,
            is_notified=self._gets_network_notifications,
        )

    def _new_direct_links(self, profile: NodeProfile) -> DirectLinks | None:
        """Create the object for direct connections to peers. Returns None if the node does not use any."""
        if "direct" not in profile.extensions:
            return None
        direct = DirectLinks(
            config=profile.config,
            port=profile.cluster.port,
            dealers=self.transport.dealers,
            lock=self._lock,
            report=self._report_to_driver,
            is_secured=self.protection is not None,
            other_end=partial(other_end_of, self.machine, self.transport.is_own_address),
            is_near=self.transport.is_own_address,
            hosts=self.transport.listening_hosts,
            get_listener=self._get_circuit_listener,
            on_window_open=self._full_links.wake_threads,
            is_paused=self._is_reading_paused,
        )
        self.transport.dealers.on_close = direct.forget
        self.circuits.on_direct = direct.on_arrival
        return direct

    def _new_intake(self) -> Intake:
        return Intake(
            lock=self._lock,
            driver=self._driver,
            transport=self.transport,
            sending=self.sending,
            backpressure=self._backpressure,
            limits=self._limits,
            direct_links=self._direct,
            protection=self.protection,
            before_hello=self._before_hello,
            after_hello=self._beacon_reception.adjust_buffers,
            on_defect=self._fail,
        )

    def _new_network_watch(self) -> NetworkWatch:
        return NetworkWatch(
            lock=self._lock,
            machine=self.machine,
            transport=self.transport,
            sending=self.sending,
            reader=self.event_reader,
            batch=self._limits.batch,
            direct_links=self._direct,
            report=self._report_guarded,
            guard=self._guarded,
        )

    def _new_seeds(self) -> Seeds:
        from zyre.engine.discovery.join_addresses import Seeds  # already loaded, to parse the addresses in ``join=``

        return Seeds(seeds=self.seed_addresses, node=self, beacons=self._get_beacon_sockets, requested=self._requested)

    # -- callbacks of the parts ----------------------------------------------------------------------------------

    def _resume_reading(self) -> None:
        """Resume reading the sockets after a pause. ``Backpressure`` gets this method as a callback, because the intake
        doesn't exist yet when ``Backpressure`` is created.
        """
        self._intake.resume_reading()

    def _read_while_paused(self) -> bool:
        """Read a few messages although the event queue is full, so that heartbeats get through. ``Backpressure`` gets
        this method as a callback, because the intake doesn't exist yet when ``Backpressure`` is created.
        """
        return self._intake.read()

    def _on_sender_waits(self) -> None:
        """Make sure that some thread reads acknowledgements while a sender is blocked on a full send queue.
        ``FullLinks`` gets this method as a callback, because the inbox reader doesn't exist yet when ``FullLinks`` is
        created.
        """
        self.event_reader.give_back()

    def _read_for_sender(self, seconds: float) -> bool:
        """Read acknowledgements in a sending thread, waiting up to ``seconds``. ``Sending`` gets this method as a
        callback, because the inbox reader doesn't exist yet when ``Sending`` is created.
        """
        return self.event_reader.read_for_sender(seconds)

    def _resolve_endpoint(self, link: int, endpoint: Endpoint) -> None:
        """Resolve a peer's endpoint, and then connect its link. The transport gets this method as a callback, because
        the connector doesn't exist yet when the transport is created.
        """
        self._connector.find(link, endpoint)

    def _gets_network_notifications(self) -> bool:
        """Whether the system notifies this node when interfaces change. The transport gets this method as a callback,
        because ``NetworkWatch`` doesn't exist yet when the transport is created.
        """
        return self._network_watch.is_notified_of_changes

    def _report_to_driver(self, report: Report) -> None:
        """Pass a report to the protocol code; the caller holds the lock. ``DirectLinks`` gets this method as a
        callback, because the driver doesn't exist yet when ``DirectLinks`` is created.
        """
        self._driver.on_report(report)

    def _present_nodes(self) -> Roster:
        """Return the present peers that are nodes. This is a method because the roster object is replaced on each
        change, so other parts can't keep a reference to it.
        """
        return self.roster.nodes

    def _get_beacon_sockets(self) -> BeaconSockets | None:
        """Return the UDP sockets for beacons. The transport opens them only when the node starts."""
        return self.transport.beacons

    def _get_circuit_listener(self) -> CircuitListener | None:
        """Return the listener for relayed connections. It is opened on demand, and may be closed again."""
        return self.circuits.listener

    def _is_reading_paused(self) -> bool:
        """Whether backpressure has paused reading at this moment, because the event queue is full."""
        return self._backpressure.paused

    def _on_addresses_changed(self, locality: Locality) -> None:
        """Notify the node that this computer's addresses have changed. Handling the change needs the node's lock, which
        the caller may hold, so the work is deferred to the background thread.
        """
        self._engine.call_soon(partial(self._apply_address_change, LocalityChanged(locality)))

    def _before_hello(self, address: str) -> None:
        """Tell the protocol code what it must know to answer a HELLO from an address. The caller holds the lock."""
        self._connector.learn_route(address)
        self._report_pairings()

    def _report_pairings(self) -> None:
        if self.paired_port is not None and (change := self.paired_port.take_change()) is not None:
            was_private = self.machine.trust.is_private
            self._driver.on_report(change)
            if change.is_private and not was_private:
                self._driver.set_header(PRIVATE_HEADER, "1")
            elif was_private and not change.is_private:
                self._driver.remove_header(PRIVATE_HEADER)

    def _follow_pairings(self) -> None:
        with self._lock:
            if self.lifecycle is Lifecycle.RUNNING:
                self._guarded(self._report_pairings)

    def _read_redirect(self, link: int) -> bool:
        """Pass a peer's reply on a new link to the protocol code. Returns whether the link is still open. The caller
        holds the lock.
        """
        if self.lifecycle is not Lifecycle.RUNNING:
            return False
        if (reply := read_reply(self.transport.dealers, link)) is not None:
            self._guarded(partial(self._driver.on_report, reply))
        return link in self.transport.dealers.endpoints

    def _is_pending(self, link: int) -> bool:
        record = self.machine.directory.at_link(link)
        return record is not None and record.state is PENDING

    def _on_peer_refused(self, code: RefusalCode, address: str) -> None:
        self._report_soon(PeerRefused(code, address))

    def _on_few_descriptors(self) -> None:
        self._report_soon(FewDescriptors())

    # -- life ----------------------------------------------------------------------------------------------------

    @property
    def lifecycle(self) -> Lifecycle:
        """Whether the node is new, running or stopped, or was inherited by a forked process."""
        return self.sending.lifecycle

    @property
    def scope(self) -> str:
        """How far away peers may be."""
        return self.config.scope

    @property
    def has_journal(self) -> bool:
        return self._recorder is not None

    @property
    def has_siblings(self) -> bool:
        return has_run_several()

    @property
    def is_hidden(self) -> bool:
        seeks = self.machine.port or self.seed_addresses or self._requested or self.gossip.running
        return not (seeks or self._known_peers is not None or self.config.endpoint or self.config.peer_port)

    @property
    def admits_all(self) -> bool:
        return getattr(self.protection, "access", None) is None

    def allow_namesakes(self) -> None:
        self.event_queue.own_name = None

    @property
    def identity_path(self) -> str:
        return "" if self._kept_identity is None else str(self._kept_identity.path)

    def start(self) -> None:
        """Open the sockets and announce the node to others.

        If this raises NetworkError or StoreError, ``start`` may be called again. A failed start releases the identity
        file and the gossip port, so that another node can use them.
        """
        try:
            if self.lifecycle is Lifecycle.NEW:
                delay_handlers_for(self)
                if self._kept_identity is not None:
                    self._kept_identity.take()
                self.gossip.resume()
            with explained():
                self._open()
        except BaseException:
            if self.lifecycle is Lifecycle.NEW:
                self.gossip.pause()
                if self._kept_identity is not None:
                    self._kept_identity.release()
                remove_user(self)
            raise

    def _open(self) -> None:
        with self._lock:
            if self.lifecycle is Lifecycle.RUNNING:
                return
            if self.lifecycle.over:
                raise why_not(self.lifecycle, "start", self.sending.has_stop_call)
            # Look up the engine again. If the process has forked since the node was created, the stored engine is the
            # parent's, and its thread doesn't exist here.
            self._engine = self._full_links.engine = self._backpressure.engine = self._prober.engine = shared_engine()
            self._engine.acquire(*self._alarms)
            try:
                self._store_link.open(self._driver.on_report)
                if self._direct is not None:
                    self._direct.prepare(self._engine)
                if self.protection is not None and self.protection.has_address_rules:
                    self._driver.on_report(AddressRulesSet())
                self._report_pairings()
                self._driver.start()
            # Catch KeyboardInterrupt, too: a socket that stayed open would delay the exit of the program.
            except BaseException:
                self.transport.close()
                if self._direct is not None:
                    self._direct.abandon()
                self._store_link.close()
                self._engine.release(*self._alarms)
                raise
            self.started_at = self.unadjusted_time()
            self.stopped_at = float("inf")
            self.sending.lifecycle = Lifecycle.RUNNING
            self.endpoint = self.machine.endpoint
        register(self)
        warn_of_namesake(self)
        self._engine.call(partial(self._guarded, self._watch))
        if self._seeds is not None:
            self._seeds.open(self._engine)
        if self._known_peers is not None:
            self._known_peers.open()
        self.gossip.announce(self.endpoint)

    def _watch(self) -> None:
        if self.lifecycle is not Lifecycle.RUNNING:
            return
        self._intake.open(self._engine)
        if self.transport.beacons is not None:
            lost, directory = self.machine.lost_peers.hosts, self.machine.directory
            self.transport.beacons.follow_peers(lost, directory.has_plain_peer_at, directory.has_peer_at)
        self._beacon_reception.open(self._engine, self.transport.beacons)
        self._network_watch.open(self._engine)

    def stop(self, timeout: float, drain: float = 0.0) -> None:
        """Say goodbye to all peers, close everything, and wake all waiting threads. Returns within ``timeout`` seconds.
        Messages in the sockets may still be sent for up to ``drain`` seconds. A second call does nothing.
        """
        deadline = time.monotonic() + max(0.0, timeout)
        try:
            if self.lifecycle is Lifecycle.RUNNING:
                self._store_link.finish(timeout)
                self._await_crash_checks(min(drain, deadline - time.monotonic()) / 2)
        finally:  # stop the node even if Ctrl-C has interrupted the wait
            self._stop(deadline, drain)

    def _await_crash_checks(self, seconds: float) -> None:
        """Wait up to ``seconds`` until the node has noticed and removed any peers that have just exited.

        If a dead peer were still listed, ``stop`` would queue a goodbye for it. libzmq would try to deliver that
        message for the whole timeout of ``stop``, and keep the process from exiting.
        """
        if seconds <= 0 or self.transport.connections is None:
            return
        deadline = time.monotonic() + min(seconds, self._crash_check_timeout)
        self._engine.call(lambda: self.lifecycle is Lifecycle.RUNNING and self._network_watch.report_lost(), seconds)
        while self.lifecycle is Lifecycle.RUNNING and time.monotonic() < deadline and self.ask(_has_suspect_peers):
            time.sleep(_STOP_POLL_INTERVAL)

    def _stop(self, deadline: float, drain: float) -> None:
        self._stopper = threading.get_ident()
        if self._known_peers is not None:
            self._known_peers.close()
        with self._lock:
            if (was := self.lifecycle) is not Lifecycle.FORKED:
                self.sending.lifecycle, self.stopped_at = Lifecycle.STOPPED, self.unadjusted_time()
            overtaking = was is Lifecycle.RUNNING and self.machine.has_plain_peers
            linger = self._direct.linger() if was is Lifecycle.RUNNING and self._direct is not None else None
            if was is Lifecycle.RUNNING:
                self.sending.send_batches.close_all()
                self.transport.flush_within(drain)
                self._driver.stop()
            self._full_links.wake_threads()
        self.event_queue.close()
        self._subscribers.end(self.event_queue.defect)
        if self._seeds is not None:
            self._seeds.close()
        self.gossip.close(deadline - time.monotonic())
        if was is Lifecycle.RUNNING:
            unregister(self)
            try:
                self._engine.call(self._unwatch, deadline - time.monotonic())
                self.event_reader.finish(self._stopper, max(0.0, deadline - time.monotonic()))
                if linger is not None:
                    linger((deadline - time.monotonic()) / 2)  # leave half of the time for closing sockets and files
                if overtaking:
                    time.sleep(min(max(0.0, deadline - time.monotonic()), _FINAL_BEACON_DELAY))
            finally:  # stop the node even if Ctrl-C has interrupted the wait
                self._close_and_wait(deadline)
        elif was is Lifecycle.NEW:
            self._close_files()
        self._full_links.wake_tasks()

    def _close_and_wait(self, deadline: float) -> None:
        try:
            self._engine.call(self._close, deadline - time.monotonic())
            self._store_link.wait_closed(deadline - time.monotonic())
            self.circuits.wait_closed(deadline - time.monotonic())
        finally:
            remove_user(self)

    def stop_at_exit(self, timeout: float) -> None:
        """Stop the node because the program is exiting.

        Daemon threads may still be waiting for events. They get SystemExit, which ends them without a traceback.
        """
        # A signal ends only the wait. The other nodes must still be stopped, and no code could catch the exception.
        with suppress(KeyboardInterrupt, SystemExit):
            self._finish_work()
        if not self._has_finished:
            fail_at_exit()
        self.event_queue.close(SystemExit())
        self.stop(timeout)

    def new_overtime(self) -> Callable[[Sequence[PeerId] | None, Sequence[PeerId]], bool]:
        overtime = Overtime(self._measure_progress, partial(is_far_and_alive, self.machine))

        def is_granted(peers: Sequence[PeerId] | None, busy: Sequence[PeerId]) -> bool:
            with self._lock:
                awaits_turn = any(is_alive(self.machine, peer) for peer in busy)
                receivers = self.machine.directory.by_id if peers is None else peers
                return self.lifecycle is Lifecycle.RUNNING and overtime.is_granted(receivers, awaits_turn=awaits_turn)

        return is_granted

    def _measure_progress(self) -> Progress:
        return measure_progress(self.machine, self.transport.dealers.endpoints, self._direct)

    def _finish_work(self) -> None:
        """Finish the work that the node has accepted, by calling ``before_exit`` exactly once.

        If the program drops the node at the end of ``main``, two threads get here: the one that stops dropped nodes,
        and the one that runs the exit handlers. The lock makes the second thread wait for the first.
        """
        with self._before_exit_lock:
            if self._has_finished is None:
                self._has_finished = self.before_exit()

    def _close_files(self) -> None:
        """Close the node's journal, flight recorder and message store, and release its identity file for
        other nodes.
        """
        if self._kept_identity is not None:
            self._kept_identity.release()
        if self._recorder is not None:
            self._recorder.close()
        if self.flight_recorder is not None:
            self.flight_recorder.close()
        self._store_link.close()

    def _unwatch(self) -> None:
        self.event_reader.close()
        self._full_links.unwatch()
        if self._direct is not None:
            self._direct.unwatch()
        self._prober.close()
        self._beacon_reception.close()
        self._network_watch.close(self._engine)

    def _close(self) -> None:
        """Close the sockets. This runs in the engine's background thread, and finishes even if ``stop`` has timed
        out.

        If another thread is still reading the sockets, try again later. If we closed a descriptor that this thread is
        watching, the system could reuse the number for an unrelated socket.
        """
        if not self.event_reader.lock_out(self._stopper):
            self._closing.set(clock.now() + _CLOSE_RETRY_INTERVAL)
            return
        with self._lock:
            self._driver.farewell()
            self.transport.close()
            if self._direct is not None:
                self._direct.close_all()
            self.circuits.close()
            self.event_reader.release()
            self._close_files()
        on_closed(self)
        self._engine.release(*self._alarms)

    def stop_soon(self) -> None:
        """Stop the node in the background, after its last messages are sent. This method doesn't wait.

        It is called when the node is garbage-collected, which can happen in any thread.
        """
        if self.lifecycle is Lifecycle.RUNNING or self.gossip.running:
            self.is_dropped = True
            # The program may start another node on the same port before this one has closed it. Announce that the port
            # will be released, so that the new node waits for it instead of failing.
            self.transport.expect_release()
            self._engine.call_soon(partial(spawn, self._end_dropped))

    def _end_dropped(self) -> None:
        """Finish the work of a dropped node, and stop it. That may take long, so it runs in a thread of its own."""
        try:
            self._finish_work()
            self._store_link.finish(STOP_TIMEOUT)
        finally:
            # This daemon thread would die if the program exited now. The exit handler waits for the engine's thread.
            self._engine.call_soon(partial(self.stop, 0.0))

    @property
    def endpoints(self) -> tuple[list[str], list[str]]:
        """The addresses at which the node accepts connections, and the addresses to which it is connected."""
        return self.transport.endpoints

    def abandon(self) -> None:
        """In a forked child process, give up the node without sending or reading anything. It belongs to the parent
        process.
        """
        self.sending.lifecycle = Lifecycle.FORKED
        self._lock = threading.Lock()  # a thread of the parent process may have held the lock
        self._full_links = FullLinks(self._lock, self._check_writable, self._engine)
        self.sending.abandon(self._lock, self._full_links)
        self.event_reader.abandon()
        self._subscribers.abandon(self._lock)
        self.transport.abandon()
        if self._direct is not None:
            self._direct.abandon()
        self._prober.abandon()
        self.circuits.abandon()
        self.event_queue.abandon()
        if self._recorder is not None:
            self._recorder.abandon()
        if self.flight_recorder is not None:
            self.flight_recorder.abandon()
        if self._kept_identity is not None:
            self._kept_identity.abandon()
        self._store_link.abandon()

    # -- calls of the program ------------------------------------------------------------------------------------

    now = staticmethod(time.monotonic)
    unadjusted_time = staticmethod(clock.unadjusted)
    protocol_time = staticmethod(clock.now)

    def _is_overloaded(self) -> bool:
        return self.event_reader.is_crowded and self.machine.overlay.is_overloaded(clock.now())

    def new_parker(self) -> Parker:
        # In an overloaded process, waiting threads are woken a few at a time through a queue; see ``wakeups.py``. The
        # main thread doesn't use the queue, because it runs signal handlers. While it was busy in a handler, the
        # threads behind it in the queue wouldn't be woken.
        if (
            self._is_overloaded()
            and self.lifecycle is Lifecycle.RUNNING
            and threading.current_thread() != threading.main_thread()
        ):
            return self._engine.wakeups.new_parker()
        return ThreadParker()

    def new_reading_parker(self) -> Parker:
        return self.new_parker() if self.event_reader.is_crowded else ReadingParker(self.event_reader)

    def extend_burst(self, after_burst: Callable[[], object]) -> None:
        self.event_reader.extend_burst(after_burst)

    def spawn(self, job: Callable[[], object]) -> bool:
        return spawn(job)

    def working_turn(self) -> AbstractContextManager[None]:
        return self._engine.working.take() if self._is_overloaded() else AT_ONCE

    def opening_turn(self) -> AbstractContextManager[None]:
        return self._engine.opening.take() if self.event_reader.is_crowded else AT_ONCE

    def attend(self) -> None:
        self.sending.flush_batches()
        self.event_reader.on_wait()

    def read_for(self, place: Place, timeout: float | None) -> bool | None:
        return self.event_reader.read_for(place, timeout)

    def read_now(self) -> Event | None:
        return self.event_reader.read_now()

    async def wait_in_task(self, parker: AsyncParker, timeout: float | None) -> bool:
        return await self.event_reader.wait_in_task(parker, timeout)

    def intercept(self, interceptor: Interceptor) -> None:
        self._subscribers.intercept(interceptor)

    def subscribe[T](self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        self._subscribers.subscribe(subscriber, question)

    def unsubscribe[T](self, subscriber: Subscriber[T]) -> None:
        self._subscribers.unsubscribe(subscriber)

    def _call_soon(self, job: Callable[[], object]) -> None:
        if self.lifecycle is Lifecycle.RUNNING:
            self._engine.call_soon(job)
        else:
            spawn(job)

    def _slots(self) -> Slots:
        queue = self.event_queue
        if queue.newest is None:
            queue.newest = Slots(self.machine.newest_receiver, self._limits.mailbox_bytes, clock.now)
            resume_reading = partial(self._call_soon, self._intake.resume_reading)
            queue.catch_up = CatchingUp(self.event_reader, queue.newest, self._intake.take_in_more, resume_reading)
        return queue.newest

    def _on_first_live(self) -> None:
        self._subscribers.review()

    def _apply_subscriptions(self) -> None:
        self.event_queue.reapply_conflation()
        self._subscribers.review()

    def calling(self, method: str) -> AbstractContextManager[Driver]:
        return Calling(self.sending, method)

    def connect(self, endpoint: Endpoint, peer: PeerId | None) -> None:
        """Connect to the node at ``endpoint``, and connect again whenever the connection is lost."""
        self._requested.add(endpoint)
        self._connector.connect(endpoint, peer)

    def connect_seed(self, endpoint: Endpoint) -> None:
        """Connect to an address to which a name in ``join=`` has resolved, until ``stop_connecting`` is called."""
        self._connector.connect(endpoint, None)

    def _report(self, report: Report) -> None:
        """Pass a report to the protocol code, unless the node has stopped."""
        with self._lock:
            if not self.lifecycle.over:
                if isinstance(report, PathWorks):
                    self._connector.learn_route(report.host)
                self._driver.on_report(report)

    def _report_soon(self, report: Report) -> None:
        """Pass a report to the protocol code, in the engine's background thread. Any thread may call this, with or
        without the lock.
        """
        self._engine.call_soon(partial(self._report, report))

    def _apply_address_change(self, change: LocalityChanged) -> None:
        self._beacon_reception.follow()
        self._report(change)
        self.endpoint = self.machine.endpoint
        self.gossip.announce(self.endpoint)
        if self._known_peers is not None:
            self._known_peers.try_again(change.locality.addresses)
        with self._lock:
            if self.lifecycle is Lifecycle.RUNNING:
                self.circuits.follow_addresses()
        self._intake.nudge()

    def _nudge_soon(self) -> None:
        self._engine.call_soon(self._intake.nudge)

    def answer_doctor(self, load: Callable[[], object]) -> None:
        """Call ``load`` when the first query of ``zyre doctor`` arrives, so that the code to reply is loaded on
        demand.
        """

        def call(*asked: object) -> bytes:
            self.set_doctor(lambda knocks: None, lambda question: b"")
            load()  # this query gets no reply, but ``zyre doctor`` will retry it
            return b""

        self.set_doctor(call, call)

    def set_doctor(self, on_knocks: Callable[[list[Datagram]], object], on_query: Callable[[bytes], bytes]) -> None:
        """Set the handlers for queries from a ``zyre doctor`` on another computer that isn't connected to us as a
        peer.

        ``on_knocks`` gets its UDP datagrams. ``on_query`` gets a query that came over TCP, and returns the reply.
        """
        self.transport.on_knocks, self.transport.on_query = on_knocks, on_query

    def forward_beacon(self, datagram: Datagram) -> None:
        """Process a datagram that was sent to the beacon port, but was received by another socket of this program."""
        if self.transport.beacons is not None:
            self.transport.beacons.forwarded.append(datagram)
            self._engine.call_soon(self._beacon_reception.read_now)

    # -- queries -------------------------------------------------------------------------------------------------

    @property
    def roster(self) -> Roster:
        """All present peers. The roster is cached, so the lock is taken only if a peer has come, changed or left since
        the last call.
        """
        if (current := self._driver.roster_if_current) is not None:
            return current
        with self._lock:
            return self._driver.roster

    def _waiting_peers(self) -> list[Peer]:
        with self._lock:
            return self.machine.handshake.translated.waiting_peers()

    def ask[T](self, question: Callable[[NodeMachine], T]) -> T:
        with self.sending.in_order():
            return question(self.machine)

    def _find_receivers(self, group: str) -> Roster:
        # Unlike ``ask``, don't flush the send batches: unsent messages have no effect on the members of a group.
        with self._lock:
            return self._driver.receivers(group)

    def statistics(self) -> Statistics:
        """Return the counters of this node since its start."""
        beacons = self.transport.beacons
        with self.sending.in_order():
            counted = self.machine.statistics(
                unread=len(self.event_queue),
                mailbox_dropped=self.event_queue.dropped,
                beacons_sent=0 if beacons is None else beacons.sent,
                beacons_failed=0 if beacons is None else beacons.failed,
            )
            skipped = dict(self.machine.newest_receiver.skipped + self.event_queue.skipped())
            fates = counted.fates + self.sending.send_batches.fates
        dropped = {"datagram": beacons.dropped} if beacons is not None and beacons.dropped else {}
        return replace(counted, fates=fates, skipped=skipped, failures={**counted.failures, **dropped})

    # -- in the engine's background thread --------------------------------------------------------------------------

    def _guarded(self, callback: Callable[[], object]) -> bool:
        """Call a function. If it raises an exception, stop this node, and pass the exception to the threads that read
        its events. Other nodes of the process continue to run.
        """
        try:
            return bool(callback())
        except Exception as defect:
            self._fail(defect)
            return False

    def _fail(self, defect: Exception) -> None:
        """Stop the node after an internal error, and raise that error in the threads that read its events."""
        _log.exception("a defect of zyre broke the node %s", self.machine.name)
        self.event_queue.close(defect)
        self._engine.call_soon(partial(self.stop, 0.0))

    def _report_guarded(self, report: Report) -> None:
        """Pass a report to the protocol code. If that raises an exception, stop the node; the exception doesn't reach
        the caller.
        """
        try:
            self._report(report)
        except Exception as defect:
            self._fail(defect)

    def _on_link_closed(self, link: int) -> None:
        self._full_links.on_closed(link)
        self._prober.forget(link)
        self.circuits.on_link_closed(link)

    def _on_alarm(self) -> bool:
        self._beacon_reception.catch_up()
        with self._lock:
            if self.lifecycle is Lifecycle.RUNNING:
                self._driver.on_alarm()
        self.event_reader.is_crowded = (
            self._engine.users >= _MIN_NODES_FOR_CROWDING and self.machine.overlay.density.is_sparse
        )
        self._network_watch.check_if_due()
        return False

    def _check_writable(self, link: int) -> bool:
        """Check whether a peer's full send queue accepts messages again and, if so, notify the protocol code.

        Returns whether the queue is writable. The caller holds the lock.
        """
        try:
            writable = bool(self.transport.dealers.is_writable(link))
            if writable:
                self._driver.on_report(LinkWritable(link))
            return writable
        except Exception as defect:
            self._fail(defect)
            return False
