"""The direct connections of one node: implements ``core.io_layer.DirectLinks`` with sockets.

The thread or event loop that reads the node's ZeroMQ socket (the inbox) also reads all direct connections. The engine's
thread writes to full connections when they accept more bytes; see watchers.py."""

from __future__ import annotations

import logging
import os
import socket
import threading
import time
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.config import NodeConfig
from zyre.core.effects import (
    DirectAccepted,
    DirectClosed,
    DirectFailed,
    DirectLost,
    DirectReady,
    DirectReturned,
    DirectStalled,
    DirectWritten,
    LinkWritable,
    Report,
)
from zyre.core.node import NodeMachine
from zyre.core.peers.outqueue import share_of_link
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint, public_key_in
from zyre.engine import clock
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.direct.ciphers import fastest_cipher
from zyre.engine.direct.connection import Connection
from zyre.engine.direct.corking import Corking
from zyre.engine.direct.factory import new_connection
from zyre.engine.direct.handshakes import Accepting, Keys, Offering, Parties, SecuredAccepting, SecuredOffering
from zyre.engine.direct.lingering import await_ends
from zyre.engine.direct.opening import FEATURE, Opener
from zyre.engine.direct.states import ACKNOWLEDGE, ALTERED, INTACT, REFUSED, WATCHED
from zyre.engine.direct.streams import IS_LINUX, is_own_user, is_unix, may_be_stalled
from zyre.engine.direct.watchers import Found, Watcher, new_watcher
from zyre.engine.fallback import optional
from zyre.engine.transport.dealers import Dealers
from zyre.engine.transport.descriptor_budget import budget
from zyre.process.late_imports import delaying_forks
from zyre.support.signals import interruptible
from zyre.support.system.processors import usable_processors
from zyre.wire.door import DIRECT

if TYPE_CHECKING:
    from zyre.engine.circuits.listener import CircuitListener
    from zyre.engine.direct.encrypted_connection import EncryptedConnection
    from zyre.engine.memory.shared_memory import SharedMemory

__all__ = ["DirectLinks", "OtherEnd", "is_local_user", "other_end_of"]

#: Largest number of ready connections that one call of ``poll`` returns. The next call returns the others.
_MAX_READY_CONNECTIONS: Final = 64
#: The protocol code sends a limited number of bytes to a peer, and then asks the peer to confirm their delivery. A
#: connection's send window is this many times that limit. If the two were equal, the window would be full just when the
#: request for confirmation has to be sent.
_SEND_WINDOW_FACTOR: Final = 2
#: While the event queue is full, direct connections are muted: they aren't watched for messages. A thread that is
#: waiting for messages then checks at this interval, in seconds, whether reading has resumed.
_MUTED_POLL_INTERVAL: Final = 0.005
#: Seconds for which ``busy_poll`` spins after we have replied to a peer, in case its next message comes at once.
#: Waking a sleeping thread costs 20 us, so if both ends spin, a round trip takes 80 us instead of 120 us. Encrypted
#: connections spin twice as long, because the peer needs more time. Spinning is disabled on a single processor, where
#: the peer couldn't run at the same time, and outside Linux, where we haven't measured a gain.
_BUSY_POLL_SECONDS: Final = 0.0001 if IS_LINUX and hasattr(os, "sched_yield") and usable_processors() > 1 else 0.0
#: Limit of the exponential backoff for busy polling. After a poll that finds nothing, we skip the next one; after each
#: further failure, about twice as many. So a peer that replies slowly costs little processor time.
_MAX_SKIPPED_BUSY_POLLS: Final = 1023
#: Seconds after which a thread that sends a large message stops writing, and leaves the rest to the engine's thread.
#: KeyboardInterrupt must not hit the write, or we would lose count of the written bytes. Ctrl-C is deferred while a
#: thread runs a node's code, but only for two seconds, so the write has to end well before that.
_MAX_PUSH_SECONDS: Final = 0.25
#: Seconds between two checks of the encrypted connections for records that do not arrive.
_RECORD_CHECK_INTERVAL: Final = 1.0

_log = logging.getLogger("zyre")


class OtherEnd(NamedTuple):
    """What a direct connection needs to know about the peer at its other end."""

    name: str
    identity: bytes
    """The routing identity that ZeroMQ puts before the peer's messages. If the cluster uses certificates or an
    authority, it includes the peer's key.
    """
    parties: Parties
    shares_memory: bool = False
    """Whether both nodes have the extension ``memory``."""
    is_encrypted: bool = False
    """Whether the ZeroMQ connections to the peer are encrypted. The direct one must then be encrypted, too."""


def _load_encryption() -> tuple[type[EncryptedConnection], ...]:
    from zyre.engine.direct.encrypted_connection import EncryptedConnection

    return (EncryptedConnection,)


def is_local_user(machine: NodeMachine, endpoint: Endpoint, is_near: Callable[[str], bool]) -> bool:
    """Whether the peer at an endpoint has the key of this user, and can be reached by a Unix domain socket."""
    own = "" if machine.locality is None else public_key_in(machine.locality.key)
    return IS_LINUX and endpoint.is_paired_port and endpoint.public_key == own and is_near(endpoint.host)


def other_end_of(machine: NodeMachine, is_near: Callable[[str], bool], link: int) -> OtherEnd | None:
    """Describe the peer of a link. Returns None if the link is closed, or if neither node wants a direct connection."""
    record = machine.directory.at_link(link)
    if record is None or record.direct is None:
        return None
    is_local = is_local_user(machine, record.endpoint, is_near)
    parties = Parties(machine.identity.octets, record.peer.octets, record.direct.attempt, is_local)
    shares_memory = "memory" in record.extensions
    return OtherEnd(
        record.name, machine.directory.frame_of(record), parties, shares_memory, record.endpoint.is_paired_port
    )


class DirectLinks:
    """All direct connections of a node. Each is identified by its *link*, the number of the ZeroMQ connection to the
    same peer.

    Args:
        report: passes a report to the protocol code. It is called with the node's ``lock`` held.
        other_end: returns the peer of a link, or None if the link is closed.
        is_near: returns whether an address belongs to this computer.
        hosts: returns the addresses at which the node listens.
        on_window_open: wakes the senders that wait for acknowledgements.
        is_paused: returns whether the node has stopped reading because its event queue is full.
        get_listener: returns the listener for relayed connections, if it is open.
    """

    def __init__(
        self,
        config: NodeConfig,
        port: int,
        dealers: Dealers,
        lock: threading.Lock,
        *,
        report: Callable[[Report], None],
        is_secured: bool,
        other_end: Callable[[int], OtherEnd | None],
        is_near: Callable[[str], bool],
        hosts: Callable[[], Sequence[str]],
        on_window_open: Callable[[], None],
        is_paused: Callable[[], bool],
        get_listener: Callable[[], CircuitListener | None] = lambda: None,
    ) -> None:
        self.connections: dict[int, Connection] = {}
        """The connections by link. A closed one stays until its unacknowledged messages are reclaimed for ZeroMQ."""
        self.pushed: Sequence[Connection] = ()
        """The connections on which the current sender will finish its large write itself, by calling ``push``."""
        self.to_push: list[Connection] = []
        """Connections on which ``push`` must write the rest of a large message. There can be several, because several
        threads may send at a time."""
        self.inbox_is_ready = True
        """Whether the ZeroMQ inbox may have messages."""
        self._by_descriptor: dict[int, Connection] = {}
        """The connections from which messages are read."""
        self._dealers = dealers
        messages, link_bytes = share_of_link(config.limits)
        self._window_limits = messages, _SEND_WINDOW_FACTOR * link_bytes
        self._max_message_bytes = config.limits.unfinished_bytes
        self._lock = lock
        self._report = report
        self._is_secured = is_secured
        if is_secured:
            fastest_cipher()  # imports ``cryptography`` now, so that the running node need not stop for it
        self._encrypted = _load_encryption() if is_secured else ()
        """``(EncryptedConnection,)`` for ``isinstance``. Empty until it is needed, to avoid the import."""
        self._other_end = other_end
        self._is_near = is_near
        self._get_listener = get_listener
        self._on_window_open = on_window_open
        self._is_paused = is_paused
        self._opener = Opener(lock, hosts, 0 if config.peer_port else port, self._on_failed)
        self._check_alarm = EngineAlarm(self._check_records)
        self.memory: SharedMemory | None = None
        """The node's shared memory. It is created for the first connection that can use it."""
        self.limits = config.limits
        self._memory_alarm = EngineAlarm(self._check_memory)
        self.corking = Corking(lock, self._on_unsent)
        self.alarms = self._check_alarm, self._memory_alarm, self._opener.alarm, self.corking.alarm
        self._engine: Engine
        self._watcher: Watcher | None = None
        self._inbox = -1
        self._found: Found = []
        """The ready descriptors that the latest call of ``poll`` has returned."""
        self.is_muted = False
        self._last_sender: Connection | None = None
        """The connection that delivered the latest messages, if it was the only one; see ``busy_poll``."""
        self._ask_after_at_arrival = 0
        """That connection's ``ask_after`` when its messages arrived. If the value has changed, we have replied."""
        self._skips = self._last_skips = 0
        """Backoff for ``busy_poll``: the polls still to be skipped, and the number skipped after the last failure."""

    # -- lifecycle -------------------------------------------------------------------------------------------------

    def prepare(self, engine: Engine) -> None:
        """Open the descriptors that watch connections, before the node starts. Raises OSError if the process has none
        left."""
        self._engine = self._opener.engine = engine
        self._watcher = new_watcher(engine, self._on_writable)

    def open(self, inbox: int, on_readable: Callable[[], bool]) -> int:
        """Begin to watch the descriptor of the ZeroMQ inbox and all direct connections, in the engine's thread. Returns
        the descriptor for which the reader of the inbox must call ``on_readable``."""
        assert self._watcher is not None
        self._inbox = inbox
        return self._watcher.open(inbox, on_readable)

    def unwatch(self) -> None:
        """Stop watching for connections that accept more bytes, and open no new connections. Runs in the engine's
        thread."""
        if self._watcher is not None:
            self._watcher.unwatch()
        self._opener.close()

    def linger(self) -> Callable[[float], None]:
        """Keep the TCP connections half open when they are closed, so that peers can still read our last messages. Call
        this with the node's lock held, before the node says goodbye to its peers.

        Returns a function that takes a timeout, and waits until the peers have read everything. Unix domain sockets
        needn't linger, because written bytes are already in the peer's buffer.
        """
        over_tcp = [one for one in self.connections.values() if one.is_open and not is_unix(one.socket)]
        for connection in over_tcp:
            connection.lingers = True
        return partial(await_ends, over_tcp)

    def close_all(self) -> None:
        """Close all connections. Call this only when no thread reads them any more."""
        for link in list(self.connections):
            self.forget(link, flush=False)
        self.abandon()

    def abandon(self) -> None:
        """Close the descriptors without shutting the connections down. So a forked child process can call this without
        any effect on the connections of its parent."""
        if self.memory is not None:
            self.memory.abandon()
        self.connections.clear()
        self._by_descriptor.clear()
        self._last_sender = None
        self._dealers.direct.clear()
        self._opener.abandon()
        self.corking.abandon()
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            watcher.close()

    def push(self) -> None:
        """Finish writing the large messages that are listed in ``to_push``. The caller must not hold the lock.

        Usually that is just the message that the calling thread has sent, but it may include those of other threads
        that haven't started their own push yet.
        """
        deadline = time.monotonic() + _MAX_PUSH_SECONDS
        while True:
            with self._lock:
                if not self.to_push:
                    return
                connection = self.to_push.pop()
            if not connection.push(self._lock, deadline):
                with self._lock:
                    self._on_unsent(connection)

    def has_unsent(self) -> bool:
        """Whether some connection still has bytes to send."""
        return any(connection.is_open and connection.has_unsent for connection in self.connections.values())

    # -- methods of core.io_layer.DirectLinks, with the lock held ----------------------------------------------------

    def offer(self, link: int) -> bytes:
        host, peer = self.host_of(link), self._other_end(link)
        by_unix = IS_LINUX and self._is_near(host)
        if not host or peer is None:
            return b""
        is_encrypted = self._is_secured or peer.is_encrypted
        if (is_encrypted and not by_unix and not fastest_cipher()) or not self._take_descriptor():
            return b""
        made = b""
        with optional(FEATURE, self._give_descriptor):
            handshake = SecuredOffering(peer.parties) if is_encrypted else Offering()
            made = self._opener.offer(link, handshake, partial(self._on_ready, link, peer.identity), by_unix=by_unix)
        return made

    def dial(self, link: int, offer: bytes) -> None:
        endpoint, peer = self._dealers.endpoints.get(link), self._other_end(link)
        if endpoint and peer is not None and self._take_descriptor():
            self._engine.call_soon(partial(self._dial, link, peer, Endpoint.parse(endpoint), offer))
        else:
            self._engine.call_soon(partial(self._report_with_lock, DirectFailed(link)))

    def host_of(self, link: int) -> str:
        """The address of a link's peer; empty if the link is closed."""
        endpoint = self._dealers.endpoints.get(link)
        return "" if endpoint is None else Endpoint.parse(endpoint).host

    def _take_descriptor(self) -> bool:
        if self._watcher is None or not self._watcher.reserve():
            return False
        if budget.take_spare(1):
            return True
        self._watcher.release()
        return False

    def _give_descriptor(self) -> None:
        budget.give(1)
        if (watcher := self._watcher) is not None:
            watcher.release()

    def accept(self, link: int, acceptance: bytes) -> None:
        self._opener.accept(link, acceptance)

    def expect(self, link: int, records: int) -> None:
        if isinstance(connection := self.connections.get(link), self._encrypted):
            connection.expected = records

    def switch(self, link: int, frames: Sequence[bytes]) -> bool:
        if not self._dealers.send_by_zeromq(link, frames):
            return False
        connection = self.connections.get(link)
        if connection is not None and connection.is_open:
            self._dealers.direct[link] = connection.send
        return True

    def _on_unsent(self, connection: Connection) -> None:
        """Arrange for a connection's unsent bytes to be written later, by the sending thread or by the engine's thread.

        If the write failed because the peer has closed the connection, the peer's last messages may still be in the
        socket. Reporting the loss now would discard them, so we normally leave that to the thread that reads them. We
        report it here only if the connection isn't being read and has nothing to read.
        """
        if connection.writer.state is REFUSED:
            if connection.fileno() not in self._by_descriptor and not connection.reader.has_unread:
                self._engine.call_soon(partial(self._report_with_lock, DirectLost(connection.link)))
        elif connection in self.pushed and connection.is_open and connection.writer.reserve_push():
            self.to_push.append(connection)
        elif self._watcher is not None and connection.is_open:
            self._watcher.watch_writable(connection)

    def take_over(self) -> None:
        """After a thread has sent a large message, make it responsible for writing all bytes that are still buffered
        for the receivers, even those that were left to the engine's thread. The thread must then call ``push``.

        This slows the sender to the speed of the connection. Otherwise it would outrun the engine's thread, and its
        messages would pile up in a queue, from which they are sent in small chunks.
        """
        pushed, self.pushed = self.pushed, ()
        for connection in pushed:
            if connection.writer.unsent and connection.is_open and connection.writer.reserve_push():
                self.to_push.append(connection)

    def read(self, link: int) -> None:
        connection = self.connections.get(link)
        if connection is None or not connection.is_open or self._watcher is None:
            return
        # Until now, we have left the peer's messages in the socket, even if the peer has closed its end, because they
        # could have overtaken its earlier messages on ZeroMQ. Those have all arrived, so start reading.
        connection.watch()
        self._by_descriptor[connection.fileno()] = connection
        with optional(FEATURE, lambda: self._engine.call_soon(partial(self._report_with_lock, DirectLost(link)))):
            self._watcher.set_reading(connection, wanted=not self.is_muted)

    def check(self, link: int) -> None:
        connection = self.connections.get(link)
        if isinstance(connection, self._encrypted):
            connection.defer()
        if connection is not None and connection.is_open and may_be_stalled(connection.socket):
            self._engine.call_soon(partial(self._report_with_lock, DirectStalled(link)))

    def close(self, link: int) -> DirectClosed:
        self._withdraw(link)
        connection = self.connections.get(link)
        if connection is None:
            return DirectClosed(link)
        self._end(connection)
        return DirectClosed(link, connection.received)

    def _withdraw(self, link: int) -> None:
        if self._opener.withdraw(link):
            self._give_descriptor()

    def _end(self, connection: Connection) -> None:
        if not connection.is_open:
            return
        if self._last_sender is connection:
            self._last_sender = None
        self._dealers.direct.pop(connection.link, None)
        self._by_descriptor.pop(connection.fileno(), None)
        if self._watcher is not None:
            self._watcher.forget(connection)
        self._give_descriptor()
        connection.close()
        if self.memory is not None and connection.channel is not None:
            self.memory.detach(connection.channel)

    def reclaim(self, link: int, received: int) -> DirectReturned:
        connection = self.connections.pop(link, None)
        return DirectReturned(link, () if connection is None else connection.take_back(received))

    def forget(self, link: int, *, flush: bool) -> None:
        """Close the direct connection of a link, because its ZeroMQ connection is being closed. With ``flush``, earlier
        messages are still delivered."""
        self._withdraw(link)
        connection = self.connections.pop(link, None)
        if connection is not None:
            if flush and connection.is_open:
                connection.prepare_close()
            self._end(connection)

    # -- in the engine thread ----------------------------------------------------------------------------------------

    def _report_with_lock(self, report: Report) -> None:
        with self._lock:
            self._report(report)

    def _on_failed(self, link: int) -> None:
        self._give_descriptor()
        self._report_with_lock(DirectFailed(link))

    def _dial(self, link: int, peer: OtherEnd, endpoint: Endpoint, offer: bytes) -> None:
        with optional(FEATURE, partial(self._on_failed, link)):
            self._take_offer(link, peer, endpoint, offer)

    def _take_offer(self, link: int, peer: OtherEnd, endpoint: Endpoint, offer: bytes) -> None:
        handshake = SecuredAccepting(peer.parties) if self._is_secured or peer.is_encrypted else Accepting()
        port, name = handshake.take(offer)
        if handshake.acceptance:
            self._report_with_lock(DirectAccepted(link, peer.parties.attempt, handshake.acceptance))
        ready = partial(self._on_ready, link, peer.identity)
        if endpoint.is_circuit and (listener := self._get_listener()) is not None:
            greet = partial(self._opener.start_handshake, link, handshake, ready)
            listener.dial(endpoint.host, DIRECT, lambda connection: self._engine.call_soon(partial(greet, connection)))
        else:
            self._opener.dial(link, handshake, ready, (endpoint.host, port, name))

    def on_arrival(self, connection: socket.socket) -> None:
        """Begin the handshake on an incoming connection that has reached us through a relay. Any thread may call
        this.
        """
        self._engine.call_soon(partial(self._opener.on_incoming, connection))

    def _on_ready(self, link: int, identity: bytes, connected: socket.socket, keys: Keys | None) -> None:
        """Start using a connection that has completed its handshake. If this raises, ``Opener`` closes the
        connection.

        Its messages are attributed to the ``identity`` that the peer had when the handshake began. The peer may have
        changed its key since then, but this connection proves nothing about the new key.
        """
        made = new_connection(
            link,
            identity,
            connected,
            keys,
            limits=self._window_limits,
            max_message_bytes=self._max_message_bytes,
            on_unsent=self._on_unsent,
        )
        if keys is not None:
            self._encrypted = _load_encryption()
        if keys is not None and self._check_alarm.deadline == NEVER:
            self._check_alarm.set(clock.now() + _RECORD_CHECK_INTERVAL)
        with self._lock:
            # The table may still list an earlier connection of this link. We can replace it if it is closed and all its
            # messages were acknowledged. Otherwise we still need the earlier connection, so we give up the new one.
            earlier = self.connections.get(link)
            is_taken = earlier is not None and (earlier.is_open or earlier.has_unacked)
            if (peer := self._other_end(link)) is None or self._watcher is None or is_taken:
                self._give_descriptor()
                return
            if peer.shares_memory and keys is None and is_unix(connected):
                with optional("shared memory"):
                    if is_own_user(connected):
                        self._allow_memory(made, identity)
            self.connections[link] = made
            self._report(DirectReady(link))

    def _allow_memory(self, connection: Connection, identity: bytes) -> None:
        with delaying_forks():
            from zyre.engine.memory.shared_memory import SharedMemory  # only here, because it needs Linux

        self.memory = self.memory or SharedMemory(self.limits, self._memory_alarm, self._report)
        self.memory.attach(connection, identity)

    def _check_memory(self) -> None:
        with self._lock:
            if self.memory is not None:
                self.memory.check()

    def _on_writable(self, descriptors: Collection[int]) -> None:
        with self._lock:
            for connection in tuple(self.connections.values()):
                if not connection.is_open or connection.fileno() not in descriptors or self._watcher is None:
                    continue
                is_done = connection.writer.flush()
                if is_done or connection.writer.state is REFUSED:
                    self._watcher.unwatch_writable(connection)
                if not is_done:
                    self._on_unsent(connection)

    def _check_records(self) -> None:
        """Announce to each peer how many encrypted records we have written, and end connections on which the records
        that the peer has announced don't arrive.
        """
        with self._lock:
            is_reading = not self.is_muted and not self._is_paused()
            for link, connection in tuple(self.connections.items()):
                if not isinstance(connection, self._encrypted) or not connection.is_open:
                    continue
                self._check_alarm.set(clock.now() + _RECORD_CHECK_INTERVAL)
                if connection.is_stalled(is_reading=is_reading and connection.state is WATCHED):
                    self._report(DirectLost(link, is_attacked=True))
                elif link in self._dealers.direct and (written := connection.take_announcement()) is not None:
                    self._report(DirectWritten(link, written))

    # -- in the thread that reads the inbox ----------------------------------------------------------------------------

    def mute(self, *, muted: bool) -> None:
        """Stop or resume reading from direct connections, as backpressure for a full event queue. The caller holds the
        lock.
        """
        if muted is not self.is_muted and self._watcher is not None:
            self.is_muted = muted
            for connection in self._by_descriptor.values():
                self._watcher.set_reading(connection, wanted=not muted)

    def register(self, descriptor: int, events: int) -> None:
        """Add a descriptor to those that ``poll`` watches; other threads use it to wake the reader. The signature
        matches ``select.poll.register``, so that ``InboxReader`` can use either object.
        """
        if self._watcher is not None:
            self._watcher.add(descriptor)

    def poll(self, milliseconds: float | None, call: Callable[..., Found] = interruptible) -> Found:
        """Wait for messages or a wake-up. Returns the ready descriptors, and also stores them for ``take_ready``.

        The blocking call is made through ``call``. The default lets the program's signal handlers run during the
        wait.
        """
        watcher = self._watcher
        assert watcher is not None
        seconds = None if milliseconds is None else milliseconds / 1000
        is_muted = self.is_muted
        # We have stopped watching the direct connections because the event queue was full, so their messages can't end
        # this wait. But this thread wouldn't be waiting unless the queue were empty again, so watching will resume
        # soon. Use a short timeout.
        if is_muted:
            seconds = _MUTED_POLL_INTERVAL if seconds is None else min(seconds, _MUTED_POLL_INTERVAL)
        elif self.busy_poll():
            return self._found
        try:
            self._found = call(watcher.poll, seconds, _MAX_READY_CONNECTIONS)
        except OSError, ValueError:  # a signal handler has stopped the node during the wait
            if self._watcher is not None:
                raise
            self._found = []
        return self._found or [(self._inbox, 0)] * is_muted

    def busy_poll(self) -> bool:
        """If we have just replied to a peer, spin for a moment in case its next message arrives at once.

        Returns whether any peer has sent something. We do this only for direct connections: with ZeroMQ, spinning would
        take processor time from libzmq's I/O threads.
        """
        last_sender, watcher = self._last_sender, self._watcher
        if (
            last_sender is None
            or last_sender.ask_after == self._ask_after_at_arrival
            or watcher is None
            or not _BUSY_POLL_SECONDS
        ):
            return False
        if self._skips:
            self._skips -= 1
            return False
        poll, now, let_others_run = watcher.poll, time.monotonic, os.sched_yield
        deadline = now() + (_BUSY_POLL_SECONDS if type(last_sender) is Connection else 2 * _BUSY_POLL_SECONDS)
        try:
            while now() < deadline:
                if found := poll(0, _MAX_READY_CONNECTIONS):
                    self._found, self._last_skips = found, 0
                    return True
                let_others_run()
        except OSError, ValueError:  # another thread has just stopped the node, and closed the watcher
            return False
        self._skips = self._last_skips = min(2 * self._last_skips + 1, _MAX_SKIPPED_BUSY_POLLS)
        return False

    def take_ready(self) -> list[Connection]:
        """Return the connections that have new messages, and set ``inbox_is_ready`` if the ZeroMQ inbox has some."""
        found, self._found = self._found, []
        if self.is_muted or self._watcher is None:
            self.inbox_is_ready = True
            return list(self._by_descriptor.values())
        ready = []
        for descriptor, _ in found or self._watcher.poll(0, _MAX_READY_CONNECTIONS):
            if (connection := self._by_descriptor.get(descriptor)) is not None:
                ready.append(connection)
            elif descriptor == self._inbox:
                self.inbox_is_ready = True
        if len(ready) == 1:
            self._last_sender, self._ask_after_at_arrival = ready[0], ready[0].ask_after
        else:
            self._last_sender = None
        return ready

    def settle(self, connection: Connection) -> None:
        """Send an acknowledgement if the peer has asked for one, and process the peer's latest acknowledgement. Called
        with the lock held, after the messages of the connection were passed to the protocol code."""
        reader = connection.reader
        if reader.take_duty() is ACKNOWLEDGE:
            connection.acknowledge()
        if self.memory is not None and (channel := connection.channel) is not None:
            channel.settle()
            self.memory.update(channel)
        if reader.acked > connection.acked and connection.process_acks():
            self._report(LinkWritable(connection.link))
        if connection.is_awaited and not connection.is_at_byte_limit:
            connection.is_awaited = False
            self._on_window_open()
        if reader.state is ALTERED and (peer := self._other_end(connection.link)) is not None:
            _log.warning("data from %r were altered on their way; its messages take ZeroMQ for a while", peer.name)
        if reader.state is not INTACT:
            self._report(DirectLost(connection.link, is_attacked=reader.state is ALTERED))
