"""Runs one node on real sockets: connects its protocol code with the sockets and the event queue.

    send:     Sending.whisper -> [lock] Driver.whisper -> protocol -> Dealers.send
    receive:  _take_in -> [lock] Driver.on_messages -> protocol -> EventQueue.put

The thread that sends a message runs the calls in the first line. The thread that waits for events runs the calls in the
second line; if no thread waits, the engine's background thread does. The node's lock is needed to call the protocol
code, and to send. No thread holds this lock while it waits. Only the background thread reads broadcasts of other nodes.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from zyre.config import SAME_UUID, peer_ports
from zyre.core.circuits.effects import AddressRulesSet, PathWorks
from zyre.core.driver import Driver
from zyre.core.effects import FewDescriptors, LinkWritable, LocalityChanged, NameResolved, PeerRefused, Report
from zyre.core.host import AT_ONCE, Host, Interceptor, Life, Parker, Place, stop_times, why_not
from zyre.core.newest.slots import Slots
from zyre.core.node import NodeMachine
from zyre.core.profile import NodeProfile
from zyre.core.subscriptions import Subscriber
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine
from zyre.engine.circuits.node_circuits import NodeCircuits
from zyre.engine.context import is_served
from zyre.engine.direct.connection import Connection
from zyre.engine.direct.handshakes import Parties
from zyre.engine.direct.links import DirectLinks, OtherEnd
from zyre.engine.direct.states import CLOSED, NOTHING
from zyre.engine.discovery.beacon_reader import BeaconReception
from zyre.engine.discovery.beacon_sockets import Datagram
from zyre.engine.earlier_nodes import warn_of_namesake
from zyre.engine.exit_and_fork import register, unregister
from zyre.engine.fallback import optional
from zyre.engine.gossip.endpoint_publisher import NodeGossip
from zyre.engine.network.changes import NetworkChanges, shared_news
from zyre.engine.network.dns_lookup import AddressChoice, look_up_beside
from zyre.engine.network.interfaces import Selection
from zyre.engine.optional_parts import new_driver, new_keeping
from zyre.engine.receiving.backpressure import Backpressure, one_of_each
from zyre.engine.receiving.catching_up import CatchingUp
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.flight_recorder import new_flight_recorder
from zyre.engine.receiving.inbox_reader import InboxReader
from zyre.engine.receiving.loop_reader import AsyncParker
from zyre.engine.receiving.subscribers import Subscribers
from zyre.engine.sending.overtime import Overtime, acknowledged_bytes
from zyre.engine.sending.sending import Calling, Sending
from zyre.engine.sending.waiting_senders import FullLinks
from zyre.engine.threads import ThreadParker, spawn
from zyre.engine.transport.black_holes import BlackHoles, Places
from zyre.engine.transport.descriptor_budget import explained
from zyre.engine.transport.probing import Prober
from zyre.engine.transport.sender_info import need_screening, screen
from zyre.engine.transport.tcp_options import inode_of
from zyre.engine.transport.transport import ZmqTransport
from zyre.events import Event
from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.statistics import Statistics
from zyre.support.light.dataclasses import replace

if TYPE_CHECKING:
    from zyre.engine.discovery.join_addresses import Seed, Seeds
    from zyre.engine.discovery.known_peers import KnownPeers
    from zyre.engine.security.curve_protection import Protection
    from zyre.engine.storage.durable_messages import SqliteStore
    from zyre.engine.storage.identity_file import KeptIdentity
    from zyre.engine.storage.journal_file import Recorder

__all__ = ["NodeHost"]

T = TypeVar("T")

#: If some peers do not support the extension ``goodbye``, the node waits this number of seconds between its last
#: messages and its last broadcast (beacon). Otherwise the broadcast, which says that the node leaves, would arrive
#: first.
_HEAD_START = 0.02

#: Seconds between two checks whether a thread still reads the socket of a stopped node.
_READER_LEAVES = 0.005

#: Seconds between two checks whether a node that the program has dropped has sent its messages.
_LOOK = 0.01

#: Longest wait of ``stop`` for the two test connections to a peer that may have ended, in units of ``Timing.verify``.
_CRASH_CHECK = 5

#: Seconds between two checks whether something listens at an inproc endpoint.
_LISTENER_PAUSE = 0.05

#: From this number of nodes in a process on, only the background thread reads for those of a large cluster. Their own
#: threads would compete for Python's lock at each system call, which triples the cost of a message.
_CROWD = 16

_log = logging.getLogger("zyre")


def _has_doubts(machine: NodeMachine) -> bool:
    return any(record.doubted or record.verified_at != NEVER for record in machine.directory)


class NodeHost(Host):
    """Runs one node on real sockets. Any thread may call its methods.

    ``record`` creates the object that records the node's inputs, and ``known_peers`` the object that stores the
    addresses of peers. ``kept_identity`` is the file that keeps the node's identity.
    """

    sending: Sending
    event_queue: EventQueue
    event_reader: InboxReader
    is_dropped = False
    """Whether the program has no reference to the node any more, so that it is about to stop."""
    _has_sent_last = False
    _inbox = -1
    _stopper = 0
    """Number of the thread that stops the node, or 0."""
    _dropped_until = 0.0
    """Time until which a node that the program has dropped may send its last messages."""

    def __init__(
        self,
        profile: NodeProfile,
        interface: Selection,
        *,
        record: Callable[[NodeMachine], Recorder] | None = None,
        protection: Protection | None = None,
        join: tuple[Seed, ...] = (),
        store: SqliteStore | None = None,
        known_peers: Callable[[Host], KnownPeers] | None = None,
        kept_identity: KeptIdentity | None = None,
    ) -> None:
        config = self.config = profile.config
        self.endpoint, self.protection = "", protection
        self._signatures = None if protection is None else protection.signatures
        self.machine = NodeMachine(profile, self._signatures)
        self._limits, self._crash_check = config.limits, _CRASH_CHECK * config.timing.verify
        self._lock, self._ending = threading.Lock(), threading.Lock()
        self._engine = shared_engine()
        self._backpressure = Backpressure(
            config, self.attend, self._read_on, self._read, self._tell, self.machine.limits_bytes
        )
        self.doubted_at = {}
        self.event_queue = self._backpressure.event_queue
        self._full_links = FullLinks(self._lock, self._relieve, self._engine, lambda: self.event_reader.give_back())
        self._prober = Prober(self._tell, self._engine)
        self._changes: NetworkChanges | None = None
        self.transport = self._new_transport(profile, interface, protection)
        if protection is not None:
            protection.attach(self._report_soon, lambda: self.roster.nodes, self._waiting_peers)
        self.circuits = NodeCircuits(self.transport, self._lock, report=self._report_soon, nudge=self._nudge_soon)
        self._direct = self._new_direct_links(profile)
        self._black_holes, self._overtime = self._new_black_holes(), Overtime(self._acknowledged_bytes)
        self._kept_identity = kept_identity
        self.seed_addresses = join
        """The addresses at which this node was told to find others (``join=``)."""
        self._recorder = None if record is None else record(self.machine)
        self._store_path = None if store is None else store.path
        self._store_link = new_keeping(store, self.event_queue, self._tell)
        self._alarm = EngineAlarm(partial(self._guarded, self._on_alarm))
        self._driver = new_driver(
            *(self.machine, self.transport, self._alarm, self._store_link, self._recorder, self._full_links.on_settled),
            circuits=self.circuits.perform,
            skip_unread=self._skip_unread,
            direct_links=self._direct,
            has_fixed_identity=kept_identity is not None or SAME_UUID in profile.extensions,
        )
        self.driver = self._driver
        self.flight_recorder = new_flight_recorder(config, self.event_queue, self._lock, self._driver, self.statistics)
        self.sending = Sending(
            *(self._lock, self._driver, self._full_links, config.timing.send_patience),
            guard=self._guarded,
            direct_links=self._direct,
            read=lambda seconds: self.event_reader.read_for_sender(seconds),
        )
        self.event_reader = self._new_reader()
        self._subscribers = Subscribers(self._lock, self._driver, self.event_reader, self.event_queue)
        self._beacon_reception = BeaconReception(
            *(self._driver, self._lock, config.limits.batch, self._guarded, self._learn_routes),
            samples=self.machine.overlay.samples_beacons,
        )
        self._requested: set[Endpoint] = set()
        self._seeds = self._new_seeds() if join else None
        self.gossip = NodeGossip(profile, protection, self.on_gossip, self.transport.endpoint_toward)
        self._known_peers = None if known_peers is None else known_peers(self)
        self._address_choice = AddressChoice(config.timing.handshake / 2)
        self._watched: tuple[int, ...] = ()
        self._closing, self._dropping = EngineAlarm(self._close), EngineAlarm(self._stop_when_sent)
        """Two timers: one closes the sockets later, if a thread is still reading them; one stops a dropped node."""
        self._alarms = [self._alarm, self._closing, self._dropping, *self._alarms_of_parts()]

    def _alarms_of_parts(self) -> list[EngineAlarm]:
        timed = (self._backpressure, self.event_reader, self._beacon_reception, self.sending)
        rare = (self._seeds, self._known_peers, self.protection, self.flight_recorder)
        present = (part for part in rare if part is not None)
        alarms = [part.alarm for part in (*timed, *present, self._backpressure.drop_notices, self.transport.trials)]
        return [*alarms, *(() if self._direct is None else self._direct.alarms)]

    def _new_seeds(self) -> Seeds:
        from zyre.engine.discovery.join_addresses import Seeds  # takes no time: it has parsed the addresses

        return Seeds(self.seed_addresses, self, lambda: self.transport.beacons, self._requested)

    def _new_reader(self) -> InboxReader:
        return InboxReader(
            *(self.event_queue, self._take_in, self._has_unread, self._limits.batch),
            before_wait=self.sending.flush_batches,
            direct_links=self._direct,
        )

    def _new_black_holes(self) -> BlackHoles:
        return BlackHoles(self.transport.trials, self._far_places, peer_ports(self.machine.port), self._direct_inodes)

    @property
    def scope(self) -> str:
        """How far away peers may be."""
        return self.config.scope

    def _new_transport(self, profile: NodeProfile, interface: Selection, protection: Protection | None) -> ZmqTransport:
        return ZmqTransport(
            profile.identity.octets,
            profile.config,
            interface,
            profile.cluster.port,
            protection,
            on_blocked=self._full_links.on_blocked,
            on_closed=self._on_link_closed,
            on_less=self._full_links.on_less,
            on_moved=lambda locality: self._engine.call_soon(partial(self._follow, LocalityChanged(locality))),
            on_probe=self._prober.begin,
            on_route=self._report_soon,
            on_tried=self._report_soon,
            on_absent=self._find,
            on_refused=lambda code, address: self._report_soon(PeerRefused(code, address)),
            on_scarce=lambda: self._report_soon(FewDescriptors()),
            is_told=lambda: self._changes is not None and self._changes.running,
        )

    def _new_direct_links(self, profile: NodeProfile) -> DirectLinks | None:
        """Create the object for direct connections to peers. Returns None if the node does not use any."""
        if "direct" not in profile.extensions:
            return None
        transport, directory = self.transport, self.machine.directory

        def other_end(link: int) -> OtherEnd | None:
            record = directory.at_link(link)
            if record is None or record.direct is None:
                return None
            parties = Parties(profile.identity.octets, record.peer.octets, record.direct.attempt)
            shares_memory = "memory" in record.extensions
            return OtherEnd(record.name, directory.frame_of(record), parties, shares_memory, record.direct.announced)

        direct = DirectLinks(
            *(profile.config, profile.cluster.port, transport.dealers, self._lock),
            report=lambda report: self._driver.on_report(report),
            is_secured=self.protection is not None,
            other_end=other_end,
            is_near=transport.is_own_address,
            hosts=transport.listening_hosts,
            door=lambda: self.circuits.door,
            on_room=self._full_links.release,
            is_paused=lambda: self._backpressure.paused,
        )
        transport.dealers.on_close = direct.forget
        self.circuits.on_direct = direct.on_arrival
        return direct

    # -- life ----------------------------------------------------------------------------------------------------

    @property
    def life(self) -> Life:
        """The state of the node: whether it was started, and whether it has stopped."""
        return self.sending.life

    @property
    def has_journal(self) -> bool:
        return self._recorder is not None

    @property
    def is_hidden(self) -> bool:
        seeks = self.machine.port or self.seed_addresses or self._requested or self.gossip.running
        return not (seeks or self._known_peers is not None or self.config.endpoint or self.config.peer_port)

    @property
    def identity_path(self) -> str:
        return "" if self._kept_identity is None else str(self._kept_identity.path)

    def start(self) -> None:
        """Open the sockets and announce the node to others.

        If this raises NetworkError or StoreError, the node can be started again. Until then, another node can use its
        identity and its gossip port.
        """
        try:
            if self.life is Life.NEW:
                if self._kept_identity is not None:
                    self._kept_identity.take()
                self.gossip.resume()
            with explained():
                self._open()
        except BaseException:
            if self.life is Life.NEW:
                self.gossip.pause()
                if self._kept_identity is not None:
                    self._kept_identity.release()
            raise

    def _open(self) -> None:
        with self._lock:
            if self.life is Life.RUNNING:
                return
            if self.life.over:
                raise why_not(self.life, "start")
            # the node may have been created before a fork, and must not use the background thread of the parent process
            self._engine = self._full_links.engine = self._backpressure.engine = self._prober.engine = shared_engine()
            self._engine.acquire(*self._alarms)
            try:
                self._store_link.open(self._driver.on_report)
                if self._direct is not None:
                    self._direct.prepare(self._engine)
                if self.protection is not None and self.protection.has_address_rules:
                    self._driver.on_report(AddressRulesSet())
                self._driver.start()
            # clean up after Ctrl-C, too, because an open socket would delay the end of the program
            except BaseException:
                self.transport.close()
                if self._direct is not None:
                    self._direct.abandon()
                self._store_link.close()
                self._engine.release(*self._alarms)
                raise
            self.started_at = self.unadjusted_time()
            self.stopped_at = float("inf")
            self.sending.life = Life.RUNNING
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
        if self.life is not Life.RUNNING:
            return
        self._inbox = self.transport.inbox_descriptor
        if self._direct is not None:
            self._inbox = self._direct.open(self._inbox, self._on_inbox)
        self.event_reader.open(self._engine, self._inbox, self._on_inbox)
        connections = self.transport.connections
        if connections is not None:
            self._engine.watch(connections.fileno(), partial(self._guarded, self._on_connections))
            self._watched = (connections.fileno(),)
        if self.transport.beacons is not None:
            lost, directory = self.machine.lost_peers.hosts, self.machine.directory
            self.transport.beacons.follow_peers(lost, directory.has_plain_peer_at, directory.has_peer_at)
        self._beacon_reception.open(self._engine, self.transport.beacons)
        self.transport.trials.open(self._engine)
        self._changes = shared_news(self._engine)
        self._changes.add(self._look_around)

    def _look_around(self) -> None:
        """Use the present network interfaces of this computer. Called in the engine's background thread after they have
        changed.
        """
        try:
            with self._lock:
                if self.life is Life.RUNNING:
                    self.transport.look_around()
        except Exception as defect:
            self._break(defect)

    def stop(self, timeout: float, drain: float = 0.0, *, is_exit: bool = False) -> None:
        """Say goodbye to all peers, close everything, and wake all waiting threads. Returns within ``timeout`` seconds.
        Queued messages may still be sent for up to ``drain`` seconds. A second call does nothing.
        """
        deadline = time.monotonic() + max(0.0, timeout)
        try:
            if self.life is Life.RUNNING:
                self._store_link.finish(timeout)
                deadline = self.sending.drain(drain, deadline, self._overtime.is_granted if is_exit else None)
                self._await_crash_checks(min(drain, deadline - time.monotonic()) / 2)
        finally:  # stop the node even if Ctrl-C has interrupted the wait
            self._stop(deadline, drain)

    def _await_crash_checks(self, seconds: float) -> None:
        """Wait up to ``seconds`` until peers that have just ended are removed. Otherwise libzmq would try to deliver
        their goodbye for the whole timeout of ``stop``, and the process could not exit."""
        if seconds <= 0 or self.transport.connections is None:
            return
        deadline = time.monotonic() + min(seconds, self._crash_check)
        self._engine.call(lambda: self.life is Life.RUNNING and self._on_connections(), seconds)
        while self.life is Life.RUNNING and time.monotonic() < deadline and self.ask(_has_doubts):
            time.sleep(_LOOK)

    def _stop(self, deadline: float, drain: float) -> None:
        self._stopper = threading.get_ident()
        if self._known_peers is not None:
            self._known_peers.close()
        with self._lock:
            if (was := self.life) is not Life.FORKED:
                self.sending.life, self.stopped_at = Life.STOPPED, self.unadjusted_time()
            overtaking = was is Life.RUNNING and self.machine.has_plain_peers
            if was is Life.RUNNING:
                self.sending.send_batches.give_up()
                self.transport.flush_within(drain)
                self._driver.stop()
            self._full_links.release()
        self.event_queue.close()
        self._subscribers.end(self.event_queue.defect)
        if self._seeds is not None:
            self._seeds.close()
        self.gossip.close(deadline - time.monotonic())
        if was is Life.RUNNING:
            unregister(self)
            try:
                self._engine.call(self._unwatch, deadline - time.monotonic())
                self.event_reader.finish(self._stopper, max(0.0, deadline - time.monotonic()))
                if overtaking:
                    time.sleep(min(max(0.0, deadline - time.monotonic()), _HEAD_START))
            finally:  # stop the node even if Ctrl-C has interrupted the wait
                self._engine.call(self._close, deadline - time.monotonic())
                self._store_link.wait_closed(deadline - time.monotonic())
                self.circuits.wait_closed(deadline - time.monotonic())
        elif was is Life.NEW:
            self._end_records()
        self._full_links.wake()

    def stop_at_exit(self, timeout: float) -> None:
        """Stop the node when the program ends. Only daemon threads can still wait for events then, and they end without
        a traceback.
        """
        self._overtime.is_exiting = True
        self._send_last(timeout)
        self.event_queue.close(SystemExit())
        self.stop(timeout, is_exit=True)

    def has_overtime(self, peers: Sequence[PeerId] | None) -> bool:
        with self._lock:
            return self._overtime.is_granted(self.machine.directory.by_id if peers is None else peers)

    def _acknowledged_bytes(self) -> Mapping[PeerId, int]:
        return acknowledged_bytes(self.machine, self.transport.dealers.endpoints, self._direct)

    def _send_last(self, timeout: float) -> None:
        """Call ``before_exit`` once. A node that is dropped at the end of ``main`` gets here in two threads."""
        with self._ending:
            if not self._has_sent_last:
                self.before_exit(timeout)
                self._has_sent_last = True

    def _end_records(self) -> None:
        """Close the files of the node: its journal, its message store and its identity, which another node can then
        use.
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
        self.transport.trials.close()
        self._beacon_reception.close()
        shared_news(self._engine).remove(self._look_around)
        for descriptor in self._watched:
            self._engine.unwatch(descriptor)

    def _close(self) -> None:
        """Close the sockets, in the engine's background thread. The work is completed even if ``stop`` no longer waits
        for it.

        If another thread still reads the sockets, this method tries again later. A descriptor must not be closed while
        a thread watches it, because another socket may get its number.
        """
        if not self.event_reader.lock_out(self._stopper):
            self._closing.set(clock.now() + _READER_LEAVES)
            return
        with self._lock:
            self._driver.farewell()
            self.transport.close()
            if self._direct is not None:
                self._direct.close_all()
            self.circuits.close()
            self.event_reader.release()
            self._end_records()
        self._engine.release(*self._alarms)

    def stop_soon(self) -> None:
        """Stop the node in the background, without waiting, when its last messages are sent. Python calls this, in any
        thread, when the program has dropped its last reference to the node.
        """
        if self.life is Life.RUNNING or self.gossip.running:
            self.is_dropped = True
            self.transport.expect_release()  # the next line of the program may start another node at this port
            self._engine.call_soon(partial(spawn, self._end_dropped))

    def _end_dropped(self) -> None:
        """Let the services of a dropped node send their last messages. They wait, so this needs a thread of its own."""
        seconds = stop_times(None)[0]
        try:
            self._send_last(seconds)
        finally:
            self._dropped_until = clock.now() + seconds
            self._engine.call_soon(self._stop_when_sent)

    def _stop_when_sent(self) -> None:
        """Stop a node that the program has dropped, or try again later if there is something left to send. This runs in
        the engine's background thread, which must not wait, because it sends the messages.
        """
        in_time = self.life is Life.RUNNING and (clock.now() < self._dropped_until or self._overtime.is_exiting)
        if in_time and (not self._store_link.finish(_LOOK) or self.sending.has_unsent()):
            self._dropping.set(clock.now() + _LOOK)
        else:
            self.stop(0.0)

    @property
    def endpoints(self) -> tuple[list[str], list[str]]:
        """The addresses at which the node accepts connections, and the addresses to which it is connected."""
        return self.transport.endpoints

    def abandon(self) -> None:
        """In a forked child process, give up the node without sending or reading anything. It belongs to the parent
        process.
        """
        self.sending.life = Life.FORKED
        self._lock = threading.Lock()  # a thread of the parent process may have held the lock
        self._full_links = FullLinks(self._lock, self._relieve, self._engine)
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
        return self.event_reader.is_crowded and self.machine.overlay.is_strained(clock.now())

    def new_parker(self) -> Parker:
        # The main thread may run a signal handler during its wait, and would hold up the queue.
        if (
            self._is_overloaded()
            and self.life is Life.RUNNING
            and threading.current_thread() != threading.main_thread()
        ):
            return self._engine.wakeups.new_parker()
        return ThreadParker()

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

    def subscribe(self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        self._subscribers.subscribe(subscriber, question)

    def unsubscribe(self, subscriber: Subscriber[T]) -> None:
        self._subscribers.unsubscribe(subscriber)

    def _call_soon(self, job: Callable[[], object]) -> None:
        if self.life is Life.RUNNING:
            self._engine.call_soon(job)
        else:
            spawn(job)

    def _slots(self) -> Slots:
        queue = self.event_queue
        if queue.newest is None:
            queue.newest = Slots(self.machine.newest_receiver, self._limits.mailbox_bytes, clock.now)
            read_on = partial(self._call_soon, self._read_on)
            queue.catch_up = CatchingUp(self.event_reader, queue.newest, self._take_in_more, read_on)
        return queue.newest

    def _take_in_more(self) -> bool:
        return self.life is Life.RUNNING and not self.event_queue.pressed and self._take_in(self._limits.batch) > 0

    def _on_first_live(self) -> None:
        self._subscribers.review()

    def _follow_wishes(self) -> None:
        self.event_queue.sort_again()
        self._subscribers.review()

    def calling(self, method: str) -> AbstractContextManager[Driver]:
        return Calling(self.sending, method)

    def connect(self, endpoint: Endpoint, peer: PeerId | None) -> None:
        """Connect to the node at ``endpoint``, and connect again whenever the connection is lost.

        If the endpoint has a host name, the protocol code also gets the addresses of the host. With these addresses, it
        recognizes the peer if the peer connects first.
        """
        self._requested.add(endpoint)
        self._connect(endpoint, peer)

    def connect_seed(self, endpoint: Endpoint) -> None:
        """Connect to an endpoint that a name in ``join=`` has, until ``stop_connecting`` is called."""
        self._connect(endpoint, None)

    def _connect(self, endpoint: Endpoint, peer: PeerId | None) -> None:
        with self.calling("connect") as driver:
            if self.life is Life.RUNNING:
                self._learn_route(endpoint.host)
            driver.connect(endpoint, peer)
        if endpoint.is_tcp:
            look_up_beside(endpoint.host, lambda host, addresses: self._report(NameResolved(host, addresses)))

    def _report(self, report: Report) -> None:
        """Pass a report to the protocol code, unless the node has stopped."""
        with self._lock:
            if not self.life.over:
                if isinstance(report, PathWorks):
                    self._learn_route(report.host)
                self._driver.on_report(report)

    def _learn_route(self, host: str) -> None:
        """Inform the protocol code at which address the peer at ``host`` can reach this computer. The caller holds the
        lock, and calls this before the node greets the peer.
        """
        if (route := self.transport.find_route(host)) is not None:
            self._driver.on_report(route)

    def _learn_routes(self, datagrams: list[Datagram]) -> None:
        for host in {source[0] for _, source in datagrams}:
            self._learn_route(host)

    def _find(self, link: int, endpoint: Endpoint) -> None:
        """Look up the host name of a peer, or wait until something listens at its inproc endpoint. Then connect."""
        if endpoint.is_tcp:
            look_up_beside(endpoint.host, partial(self._on_address, link))
        else:
            spawn(partial(self._await_listener, link, endpoint))

    def _await_listener(self, link: int, endpoint: Endpoint) -> None:
        while self.transport.dealers.is_waiting(link):
            if is_served(endpoint.text):
                with self._lock:
                    if self.life is Life.RUNNING and self.transport.connect_link(link, endpoint.host):
                        self._full_links.on_less(link)
                return
            time.sleep(_LISTENER_PAUSE)

    def _on_address(self, link: int, host: str, addresses: tuple[str, ...]) -> None:
        """Connect to a peer after its host name was looked up. The thread that has looked it up calls this.

        First, the protocol code learns the addresses of the host, which may have changed, and at which address the peer
        can reach this computer. After that, the protocol code may connect to the peer in another way.
        """
        with self._lock:
            if self.life is not Life.RUNNING:
                return
            self._driver.on_report(NameResolved(host, addresses))
            address = self._address_choice.next(self.transport.dealers.endpoints.get(link, host), addresses)
            if (route := self.transport.find_route(host, address)) is not None:
                self._driver.on_report(route)
            if self.transport.connect_link(link, address):
                self._full_links.on_less(link)

    def _report_soon(self, report: Report) -> None:
        """Pass a report to the protocol code, in the engine's background thread. Any thread may call this, with or
        without the lock.
        """
        self._engine.call_soon(partial(self._report, report))

    def _follow(self, change: LocalityChanged) -> None:
        self._beacon_reception.follow()
        self._report(change)
        self.endpoint = self.machine.endpoint
        self.gossip.announce(self.endpoint)
        if self._known_peers is not None:
            self._known_peers.try_again(change.locality.addresses)
        with self._lock:
            if self.life is Life.RUNNING:
                self.circuits.follow_addresses()
        self._nudge()

    def _nudge_soon(self) -> None:
        self._engine.call_soon(self._nudge)

    def _nudge(self) -> None:
        """Let the thread that reads the inbox do what only it may do with that socket."""
        if self._direct is not None:
            self._direct.inbox_is_ready = True
        self.event_reader.nudge()

    def answer_doctor(self, load: Callable[[], object]) -> None:
        def call(*asked: object) -> bytes:
            self.set_doctor(lambda knocks: None, lambda question: b"")
            load()  # this question gets no answer, but ``zyre doctor`` repeats it
            return b""

        self.set_doctor(call, call)

    def set_doctor(self, on_knocks: Callable[[list[Datagram]], object], on_question: Callable[[bytes], bytes]) -> None:
        """Set the functions that answer the command ``zyre doctor`` on another computer, if it is not connected to this
        node as a peer. ``on_knocks`` gets its datagrams, and ``on_question`` answers a question that came by TCP.
        """
        self.transport.on_knocks, self.transport.on_question = on_knocks, on_question

    def pass_on_beacon(self, datagram: Datagram) -> None:
        """Process a datagram for the beacon port that another socket of this program has received."""
        if self.transport.beacons is not None:
            self.transport.beacons.passed_on.append(datagram)
            self._engine.call_soon(self._beacon_reception.read_now)

    # -- questions -----------------------------------------------------------------------------------------------

    @property
    def roster(self) -> Roster:
        """All present peers. Reading this takes the lock only if a peer has come, changed or left since the list was
        last made.
        """
        if (current := self._driver.roster_if_current) is not None:
            return current
        with self._lock:
            return self._driver.roster

    def _waiting_peers(self) -> list[Peer]:
        with self._lock:
            return self.machine.handshake.translated.waiting_peers()

    def ask(self, question: Callable[[NodeMachine], T]) -> T:
        with self.sending.in_order():
            return question(self.machine)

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
            self._break(defect)
            return False

    def _break(self, defect: Exception) -> None:
        _log.exception("a defect of zyre broke the node %s", self.machine.name)
        self.event_queue.close(defect)
        self._engine.call_soon(partial(self.stop, 0.0))

    def _on_inbox(self) -> bool:
        """Read the inbox, unless another thread does or reading is paused. Returns whether there is more to read."""
        return not self._backpressure.paused and self._read()

    def _read(self) -> bool:
        if self.life is not Life.RUNNING or not self.event_reader.reading.acquire(False):
            return False
        try:
            return self._take_in(self._limits.batch) > 0 and self._has_unread()
        finally:
            self.event_reader.reading.release()

    def _has_unread(self) -> bool:
        """Whether the latest call of ``_take_in`` has left messages in libzmq."""
        return not self.transport.drained and (self._direct is None or self._direct.inbox_is_ready)

    def _take_in(self, limit: int) -> int:
        """Read messages and pass them to the protocol code. The engine's background thread calls this, or a thread that
        waits for events.
        """
        try:
            direct, taken = self._direct, 0
            if direct is not None:
                if direct.is_muted is not self._backpressure.paused:
                    with self._lock:
                        direct.mute(muted=self._backpressure.paused)
                for connection in direct.take_ready():
                    taken += self._take_in_from(direct, connection)
                if not direct.inbox_is_ready:
                    return taken
            taken += self._take_in_from_inbox(limit)
            if direct is not None:
                direct.inbox_is_ready = not self.transport.drained
            return taken
        except Exception as defect:
            self._break(defect)
            return 0

    def _take_in_from(self, direct: DirectLinks, connection: Connection) -> int:
        """Read a direct connection once, and pass its messages to the protocol code. Returns the number of messages."""
        messages = connection.reader.read(self.event_reader.may_wait)
        count = len(messages)
        senders = None
        if self.protection is not None and need_screening(messages):
            senders = screen(messages, self.protection, direct.host_of(connection.link))
        if self._signatures is not None:
            self._signatures.screen(messages)
        with self._lock:
            if connection.life is CLOSED:  # the peer sends these messages again, over ZeroMQ
                return 0
            connection.received += count
            if senders:
                for sender in senders:
                    self._driver.on_hello_from(sender)
            if messages:
                self._pass_on(messages)
            if connection.reader.duty is not NOTHING:
                direct.settle(connection)
        if self.event_queue.pressed or self.event_queue.full:
            self._backpressure.look(messages)
        return count

    def _pass_on(self, messages: list[list[bytes]]) -> None:
        """Pass messages to the protocol code, with the lock held. If the calling thread or task will return the next
        event to the program, a single message skips the event queue."""
        if self.event_reader.wants_event and len(messages) == 1:
            event = self._driver.on_whisper(messages[0])
            if event is not None:
                self.event_queue.hand_over(event)
                return
        self._driver.on_messages(messages)

    def _take_in_from_inbox(self, limit: int) -> int:
        if self._backpressure.paused:
            messages = one_of_each(self.transport.receive, limit, self._limits.batch_octets)
        else:
            messages = self.transport.receive(limit)
        if messages:
            if self._signatures is not None:
                self._signatures.screen(messages)
            senders = self.transport.senders
            with self._lock:
                has_hello = bool(senders)
                while senders:
                    sender = senders.pop(0)
                    self._learn_route(sender.address)
                    self._driver.on_hello_from(sender)
                self._pass_on(messages)
                if has_hello:
                    self._beacon_reception.adjust_buffers()
            self._backpressure.look(messages)
        return len(messages)

    def _on_connections(self) -> bool:
        assert self.transport.connections is not None
        lost, more = self.transport.connections.take_lost(self._limits.batch)
        if lost:
            self.event_reader.end_lease()
        for report in lost:
            self._tell(report)
        return more

    def _tell(self, report: Report) -> None:
        try:
            self._report(report)
        except Exception as defect:
            self._break(defect)

    def _on_link_closed(self, link: int) -> None:
        self._full_links.on_closed(link)
        self._prober.forget(link)
        self.circuits.on_link_closed(link)

    def _on_alarm(self) -> bool:
        self._beacon_reception.catch_up()
        with self._lock:
            if self.life is Life.RUNNING:
                self._driver.on_alarm()
        self.event_reader.is_crowded = self._engine.users >= _CROWD and self.machine.overlay.density.is_sparse
        if self._black_holes.is_due:
            with optional("the check for dropped packets"):
                self._black_holes.look()
        return False

    def _far_places(self) -> Places:
        """The endpoints of the peers on other computers. Links know the addresses of host names."""
        with self._lock:
            resolved = self.transport.dealers.endpoints
            named = [
                (resolved.get(one.link, one.address) if one.circuit is None else one.address, one.name)
                for one in self.machine.directory
            ]
        places = {Endpoint.parse(address): name for address, name in named}
        return {at: name for at, name in places.items() if at.is_tcp and not self.transport.is_own_address(at.host)}

    def _direct_inodes(self) -> set[int]:
        connections = () if self._direct is None else tuple(self._direct.connections.values())
        return {inode_of(connection.fileno()) for connection in connections}

    def _read_on(self) -> None:
        if self.life is Life.RUNNING:
            self._engine.poke(self._inbox)

    def _relieve(self, link: int) -> bool:
        """Check the send queue of a peer, which was full. If it has room again, inform the protocol code. Returns
        whether it has room. The caller holds the lock.
        """
        try:
            writable = bool(self.transport.dealers.is_writable(link))
            if writable:
                self._driver.on_report(LinkWritable(link))
            return writable
        except Exception as defect:
            self._break(defect)
            return False
