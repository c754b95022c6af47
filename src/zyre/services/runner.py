"""Runs the state machine of one service on one node, real or simulated.

The node calls the runner while it holds the node's lock, so the runner only puts the events and messages into a queue.
A background thread passes them to the state machine, and sends its answers. Threads of the program can also call the
state machine. Each thread that calls it holds the runner's lock, and also needs the node's lock to send. So the
runner's lock must always be taken before the node's lock.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from zyre.core.effects import ItemOpened
from zyre.core.host import Host, Waker
from zyre.core.messaging.send_queue import MessagesLost, PeerLate, UsesChanged
from zyre.errors import NodeStopped
from zyre.events import Enter, Exit, Join, Leave, Whisper, new_whisper
from zyre.identity import PeerId
from zyre.large_content import frames_of
from zyre.roster import Peer, Roster
from zyre.services.machine import REPLY_TIMEOUT, Frames, ServiceMachine, changed_groups
from zyre.services.meeting.other_versions import OtherVersions
from zyre.services.rights import Rights
from zyre.services.sending import send_to, send_to_all
from zyre.support.signals import ShieldedLock
from zyre.wire.services import MARK, is_service_message

__all__ = ["Runner"]


#: The reasons of Exit events which mean that a peer has timed out and may still be running.
_TIMEOUT_EXIT_REASONS: Final = ("expired", "unreachable")
#: Retry delay in seconds for messages to a peer with a full queue.
_RETRY_DELAY: Final = 0.05
#: Maximum number of bytes that we buffer for a peer with a full send queue. Beyond that, the whole backlog is dropped,
#: and the service has to resynchronise with the peer; see ``ServiceMachine.messages_lost``.
_MAX_BACKLOG_BYTES: Final = 16 * 1024 * 1024
#: Upper limit in seconds for how long a service may delay changes in order to batch them. To flush all batches,
#: ``send_rest`` runs the service's timers as if this much time had passed.
_MAX_BATCH_DELAY: Final = 0.01
#: Interval in seconds at which a stopping node checks whether its last messages have been sent.
_STOP_POLL_INTERVAL: Final = 0.005

_log = logging.getLogger("zyre")


class _Backlog:
    """Messages that wait because the queue of their receiver is full."""

    def __init__(self) -> None:
        self.messages: deque[Frames] = deque()
        self.size = 0
        self.has_lost = False

    def add(self, content: Frames) -> None:
        self.size += sum(map(len, content))
        self.messages.append(content)
        if self.size > _MAX_BACKLOG_BYTES:
            self.messages.clear()
            self.size = 0
            self.has_lost = True


class Runner[M: ServiceMachine]:
    """Runs the state machine of a service. A lock ensures that only one thread uses the machine at a time. ``after`` is
    called each time the machine has processed something, while the lock is held."""

    ignores_shouts = True

    def __init__(self, host: Host, machine: M, after: Callable[[float], None] | None = None) -> None:
        self._host = host
        self._machine = machine
        machine.transit.attach(host)
        self._after = after
        self._marker = MARK + bytes([machine.service])
        self._lock = ShieldedLock()
        self._arrived: deque[tuple[float, Any]] = deque()
        self._members: dict[PeerId, frozenset[str]] = {}
        self._restricted: set[PeerId] = set()
        self.other_versions = OtherVersions(host)
        self._backlogs: dict[PeerId, _Backlog] = {}
        self._overtakable: dict[PeerId, None] = {}
        """The peers for which a large message or a backlog is still waiting to be sent, so that a delivery report would
        not cover it. Used only if the service has set ``sends_bursts``."""
        self._defective: set[PeerId] = set()
        """The connected peers for which we have already logged a refused message."""
        self._guard = threading.Lock()
        """Lock for ``_waker`` and ``_reader``. Each thread holds it only for a moment. So a thread that has the node's
        lock may wait for it."""
        self._waker: Waker | None = None
        self._reader: Waker | None = None
        self._leader = 0
        """Identifier of the thread that reads the node's socket and then calls ``catch_up``; 0 if there is none."""
        self._is_called = False
        """Whether ``_wake`` was called while the background thread was busy. The thread then does another step instead
        of going to sleep."""
        self._planned = 0.0
        self._began = host.unadjusted_time()
        self.over = False
        with host.calling("start") as driver:
            self._node = driver.machine
            driver.take_service_messages()
            driver.pass_service(machine.service, self._receive)
        host.subscribe(self, lambda machine: machine.roster)
        host.attend()
        host.spawn(self._work)

    # -- the node's side: called under the node's lock ---------------------------------------------------------------

    def begin(self, answer: Roster) -> None:
        """Called by the node when the service starts, with the peers that are already connected."""
        now = self._host.unadjusted_time()
        self._arrived.extend((now, peer) for peer in answer)
        self._wake()

    def _receive(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Called by the node with each message for this service."""
        if self._node.events:
            # The node has events that it has not delivered yet, such as the sender's JOIN, and this message must not
            # overtake them. So queue it behind them, as an event that only services receive.
            self._node.events.append(new_whisper(peer, "", (self._marker, *frames)))
            self._node.dispatch.has_service_messages = True
            return
        self._arrived.append((self._host.unadjusted_time(), (peer, tuple(frames))))
        self._announce()

    def on_events(self, events: list[Any]) -> None:
        """Called by the node with all its events."""
        before = len(self._arrived)
        users: list[PeerId] = []
        for event in events:
            if isinstance(event, Whisper):
                frames = frames_of(event)
                if is_service_message(frames) and frames[0] == self._marker:
                    self._arrived.append((self._host.unadjusted_time(), (event.peer, tuple(frames[1:]))))
            elif type(event) is UsesChanged:
                users.append(event.peer)
            elif isinstance(event, (Enter, Exit, Join, Leave, MessagesLost, PeerLate, ItemOpened)):
                now = self._host.unadjusted_time()
                self._arrived.append((now, event))
                if isinstance(event, Exit):
                    self._host.doubted_at.pop(event.peer, None)
                elif isinstance(event, MessagesLost) and event.peer in self._node.directory.by_id:
                    self._host.doubted_at[event.peer] = now
        if users:
            self._arrived.append((self._host.unadjusted_time(), users))
        if len(self._arrived) != before:
            self._announce()

    def _announce(self) -> None:
        """Wake a thread that processes the new events and messages."""
        # Wake no thread if one will process the queue anyway. A thread that holds the runner's lock does so when it
        # releases the lock. So does the calling thread, if it is reading the socket while it waits for this service.
        if self._lock.locked() or self._leader == threading.get_ident():
            return
        with self._guard:
            reader, self._reader = self._reader, None
        if reader is None:
            self._wake()
        else:
            reader()

    def ended(self, defect: BaseException | None) -> None:
        """Called by the node after the last event."""
        self.over = True
        self._wake()

    def _wake(self) -> None:
        with self._guard:
            waker, self._waker = self._waker, None
            self._is_called = waker is None
        if waker is not None:
            waker()

    # -- the program's side ------------------------------------------------------------------------------------------

    def use(self) -> AbstractContextManager[M]:
        """Return a context manager that locks and returns the state machine. Events and messages that have arrived are
        processed before the ``with`` block, and the messages of the machine are sent after it."""
        return self

    def call(self, function: Callable[[M], None]) -> bool:
        """Call a function with the locked state machine; see ``Runtime.replicators``."""
        with self as machine:
            function(machine)
        return True

    def send_rest(self, timeout: float, has_undelivered: Callable[[float], bool] | None = None) -> None:
        """Flush the machine's batched changes, because the program is stopping the node. A new peer gets changes only
        after its first reply, so wait up to ``timeout`` seconds for that.

        To wait for only some of the changes, pass a function ``has_undelivered`` to use instead of the machine's
        method.
        """
        deadline = self._host.unadjusted_time() + timeout
        while True:
            with self.use() as machine:
                now = self._host.unadjusted_time()
                machine.handle_timeout(now + _MAX_BATCH_DELAY)
                if now >= deadline or not (has_undelivered or machine.has_undelivered)(now):
                    return
            self._host.new_parker().park(_STOP_POLL_INTERVAL)

    def is_alone(self, group: str | None = None) -> bool:
        """Whether no other node is in the group or, without ``group``, whether there are no peers at all. The result is
        always False just after the service has started, because it may not have found its peers yet."""
        if self._host.unadjusted_time() < self._began + REPLY_TIMEOUT:
            return False
        return not any(group is None or group in groups for groups in list(self._members.values()))

    def catch_up(self) -> None:
        """Process the events and messages that have arrived."""
        self.__enter__()
        self.__exit__()

    def __enter__(self) -> M:
        self._lock.__enter__()
        try:
            if self._arrived:
                self._take_arrived()
        except BaseException:
            self._lock.__exit__()
            raise
        return self._machine

    def __exit__(self, *error: object) -> None:
        try:
            self._finish()
            is_sooner = self._machine.next_timeout < self._planned or bool(self._backlogs or self._overtakable)
        finally:
            self._lock.__exit__()
        if is_sooner or self._arrived:
            self._wake()

    @property
    def has_arrived(self) -> bool:
        """Whether events or messages wait to be processed."""
        return bool(self._arrived)

    def wake_instead(self, reader: Waker) -> bool:
        """Let the next event or message wake a thread that is waiting for a result of the service, instead of the
        background thread. That saves one thread switch.

        ``reader`` wakes the waiting thread, which must then call ``use`` to process what has arrived. Returns False if
        something is waiting to be processed already.
        """
        with self._guard:
            if self._reader is None:
                self._reader = reader
        if not self._arrived:
            return True
        with self._guard:
            if self._reader is not reader:
                # The queue is not empty, but ``reader`` is no longer the registered one. Either it has just been woken,
                # or another reader has replaced it and will process the queue. In both cases the caller may wait.
                return True
            self._reader = None
        return False

    def end_reading(self, reader: Waker, is_interrupted: bool) -> None:
        """Called when a thread has stopped waiting after ``wake_instead``. With ``is_interrupted``, this thread will
        not call ``use``, so the background thread must process what has arrived."""
        with self._guard:
            if self._reader is reader:
                self._reader = None
        if is_interrupted and self._arrived:
            self._wake()

    def lead(self) -> bool:
        """Announce that the calling thread is about to read the node's socket itself, while it waits for a result of
        this service. Events and messages that it reads wake no other thread, so it must call ``catch_up`` afterwards.

        Returns False if something is waiting to be processed already.
        """
        self._leader = threading.get_ident()
        if not self._arrived:
            return True
        self._leader = 0
        return False

    def end_leading(self, is_interrupted: bool) -> None:
        """Called by a thread that has called ``lead``, when it has finished reading the socket. With
        ``is_interrupted``, that thread will not call ``catch_up``, so the background thread is woken to do so."""
        self._leader = 0
        if is_interrupted and self._arrived:
            self._wake()

    # -- the background thread ---------------------------------------------------------------------------------------

    def _work(self) -> None:
        while not self.over:
            with self._host.working_turn():
                pause = self._step()
            self._wait(pause)
        with self._lock:
            self._finish()

    def _step(self) -> float:
        """Do all that is due. Returns the seconds until the next step."""
        with self._lock:
            self._is_called = False
            self._take_arrived()
            now = self._host.unadjusted_time()
            if self._machine.next_timeout <= now:
                self._machine.handle_timeout(now)
            self._finish()
            self._planned = self._machine.next_timeout
            wait = max(0.0, self._planned - self._host.unadjusted_time())
            return min(wait, _RETRY_DELAY) if self._backlogs or self._overtakable else wait

    def _wait(self, seconds: float) -> None:
        parker = self._host.new_parker()
        with self._guard:
            # Another thread called ``_wake`` after we had computed ``seconds``, perhaps to set an earlier timer.
            # Sleeping now would miss that timer.
            if self._is_called:
                return
            self._waker = parker.wake
        if self._arrived or self.over:
            self._wake()
        parker.park(None if seconds == float("inf") else seconds)
        with self._guard:
            self._waker = None

    def _take_arrived(self) -> None:
        # Events that arrive during this loop are left for the next call. Otherwise, the loop might never end on a busy
        # computer.
        for _ in range(len(self._arrived)):
            now, item = self._arrived.popleft()
            if type(item) is tuple:
                peer, frames = item
                if peer in self._members:
                    self._pass_message(peer, frames, now)
            elif type(item) is ItemOpened:
                self._machine.item_opened(item.kind, item.name, now)
                self._enter_strangers(now)
            elif type(item) is list:
                self._machine.uses_changed(item, now)
            else:
                self._take_event(item, now)

    def _pass_message(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Pass a message to the state machine. If the machine raises an exception, the message is refused and ignored.
        Otherwise one faulty peer could kill this service's thread on all other nodes."""
        machine = self._machine
        if machine.sends_bursts:
            machine.transit.on_received(peer, sum(map(len, frames)), now)
        try:
            machine.receive(peer, frames, now)
        except Exception as error:
            machine.refuse(peer, f"{type(error).__name__}: {error}")
            _log.debug("a message made the service %d fail", machine.service, exc_info=True)
        if machine.complaints:
            for sender, reason in machine.complaints.items():
                if sender not in self._defective:
                    self._defective.add(sender)
                    found = self._host.roster.get(sender)
                    name = sender.short if found is None else found.name
                    service = type(machine).__module__.split(".")[1]
                    _log.warning("%s: a message of %s is ignored, and later ones like it: %s", service, name, reason)
            machine.complaints.clear()

    def _take_event(self, event: Any, now: float) -> None:
        machine, members = self._machine, self._members
        if isinstance(event, Enter) and event.via is not None:
            # Guests run no services. Return early, because looking each one up would copy the roster, which is slow if
            # a crowd of phones connects.
            return
        if isinstance(event, Exit):
            self._backlogs.pop(event.peer, None)
            self._defective.discard(event.peer)
            self.other_versions.on_exit(event.peer)
            machine.transit.forget(event.peer)
            if members.pop(event.peer, None) is not None:
                if event.reason != "left":
                    machine.peer_broke_off(event.peer)
                is_silent = event.reason in _TIMEOUT_EXIT_REASONS
                (machine.peer_fell_silent if is_silent else machine.peer_exited)(event.peer, now)
                self._end_restriction(event.peer)
        elif isinstance(event, (MessagesLost, PeerLate)):
            is_excused = isinstance(event, PeerLate) and machine.transit.is_in_burst(event.peer, now)
            if event.peer in members and not is_excused:
                (machine.peer_is_late if isinstance(event, PeerLate) else machine.messages_lost)(event.peer, now)
        elif isinstance(event, (Join, Leave)):
            groups = members.get(event.peer)
            if groups is None:
                if isinstance(event, Join):
                    self.other_versions.on_join(event.peer, event.group)
                return
            if isinstance(event, Join) and event.group not in groups:
                members[event.peer] = changed_groups(groups, event.group, True)
                machine.peer_joined(event.peer, event.group, now)
            elif isinstance(event, Leave) and event.group in groups:
                members[event.peer] = changed_groups(groups, event.group, False)
                machine.peer_left(event.peer, event.group, now)
        else:  # an Enter event, or a Peer that was already connected when the service started
            peer = self._find(event.peer) if isinstance(event, Enter) else event
            if peer is not None:
                self._enter(peer, now)

    def _enter(self, peer: Peer, now: float) -> None:
        machine, trust = self._machine, self._node.trust
        if not peer.extensions:
            self.other_versions.on_enter(peer)
            return
        is_restricted = not trust.admits(peer)
        if is_restricted:
            machine.stranger_entered(now)
            if not (machine.has_items and trust.admits_to_any(peer)):
                return
        if peer.uuid in self._members and is_restricted != (peer.uuid in self._restricted):
            machine.peer_exited(peer.uuid, now)  # the peer must leave with the rights with which it has entered
            self._end_restriction(peer.uuid)
        if is_restricted:
            self._restricted.add(peer.uuid)
            machine.restrict(peer.uuid, Rights(trust, peer))
        self._members[peer.uuid] = peer.groups
        machine.peer_entered(peer.uuid, peer.name, peer.groups, now)

    def _end_restriction(self, peer: PeerId) -> None:
        if peer in self._restricted:
            self._restricted.remove(peer)
            self._machine.restrict(peer, None)

    def _enter_strangers(self, now: float) -> None:
        """Tell the machine of the peers that it may see now, because the program has opened an item."""
        for peer in self._host.roster.nodes if self._machine.has_items else ():
            if peer.extensions and peer.uuid not in self._members:
                self._enter(peer, now)

    def _find(self, peer: PeerId) -> Peer | None:
        """Look up a peer. Try the directory's listed peers first, because ``roster`` makes a new copy after each
        change, which is slow in a large cluster."""
        entry = self._node.directory.listed.get(peer)
        return self._host.roster.get(peer) if entry is None else entry.public

    # -- sending -----------------------------------------------------------------------------------------------------

    def _finish(self) -> None:
        """Send the messages of the state machine, and call ``after``."""
        if self._backlogs:
            self._retry()
        now = self._host.unadjusted_time()
        if self._overtakable:
            self._check_order(now)
        self._machine.before_sending(now)
        outbox = self._machine.outbox
        while outbox:
            messages = outbox[:]
            outbox.clear()
            # Consecutive equal messages to different peers are handed to the node in a single call.
            for frames, group in groupby(messages, itemgetter(1)):
                self._send((self._marker, *frames), [peer for peer, _ in group])
        if self._after is not None:
            self._after(now)

    def _send(self, content: Frames, peers: Sequence[PeerId]) -> None:
        backlogs = self._backlogs
        if backlogs:
            # A peer can occur twice in this list, if the machine has sent it the same message twice in a row.
            for peer in peers:
                if peer in backlogs:
                    backlogs[peer].add(content)
            peers = [peer for peer in peers if peer not in backlogs]
        for peer in send_to_all(self._host, peers, content):
            backlogs.setdefault(peer, _Backlog()).add(content)
        if self._machine.sends_bursts:
            size = sum(map(len, content))
            self._machine.transit.on_sent(peers, size)
            for peer in peers if size > self._node.outgoing.large else backlogs:
                if peer not in self._overtakable:
                    self._overtakable[peer] = None
                    self._machine.transit.unordered.append(peer)

    def _check_order(self, now: float) -> None:
        """Call the machine's ``order_restored`` for each peer to which all large messages have now been sent."""
        peers = [peer for peer in self._overtakable if peer not in self._backlogs]
        try:
            with self._host.calling("sync") as driver:
                served = [peer for peer in peers if not driver.machine.transfers.is_sending(peer, self._marker)]
        except NodeStopped:
            return
        for peer in served:
            del self._overtakable[peer]
            self._machine.order_restored(peer, now)

    def _retry(self) -> None:
        for peer, backlog in list(self._backlogs.items()):
            while backlog.messages and send_to(self._host, peer, backlog.messages[0]):
                backlog.size -= sum(map(len, backlog.messages.popleft()))
            if not backlog.messages:
                del self._backlogs[peer]
                if backlog.has_lost:
                    self._machine.messages_lost(peer, self._host.unadjusted_time())
