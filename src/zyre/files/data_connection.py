"""Data connections: extra connections between two nodes that carry only the contents of files.

Fetching data with ordinary messages costs both nodes more than a millisecond of CPU time for each request, because
several threads handle the reply and read it in small parts. On a data connection, one thread at each end blocks until
the whole message has arrived. The program's own messages also no longer wait behind large replies.

To open one, the receiver of the files sends the request ``open`` as an ordinary message. The other node listens on a
port for a single connection, and replies with the port, using the same handshake as direct links (``engine/direct``).
Between paired nodes, the request ``open`` also carries the receiver's secret for that handshake. The connection then
carries the requests and replies of wire.py, framed and encrypted as on a direct link.

Until a data connection is open, and if it breaks, requests are sent as ordinary messages. A node only tries to open one
if it has a direct or relayed link to the peer, which shows that the network permits extra connections.
"""

from __future__ import annotations

import logging
import math
import selectors
import socket
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Final

from zyre.core.peers.recent_peers import RecentPeers
from zyre.endpoint import Endpoint
from zyre.engine.direct.handshakes import Accepting, Keys, Offering, SecuredAccepting, SecuredOffering
from zyre.engine.direct.records import ForgedRecord, RecordReader, RecordWriter
from zyre.engine.direct.streams import (
    IS_LINUX,
    WAIT_ALL,
    Reader,
    Writer,
    is_own_user,
    is_unix,
    listen_unix,
    stream_of,
    wait_for,
    ways_to,
)
from zyre.engine.transport.descriptor_budget import budget
from zyre.errors import DecodeError, RequestTimeout, ZyreError
from zyre.files.link.adaptive_timeout import AdaptiveTimeout
from zyre.files.link.compression import Decompressor
from zyre.files.wire import SERVICE, Message, decode, encode
from zyre.security.grants import Grant
from zyre.support.system.socket_options import tune
from zyre.wire.direct_stream import HEADER, split_frames
from zyre.wire.direct_stream import encode as encode_frames

if TYPE_CHECKING:
    from zyre.files.link.delay_control import DelayControl
    from zyre.files.own_node import OwnNode
    from zyre.identity import PeerId

__all__ = ["DataConnections", "DataServer"]

#: Size limit in bytes of one message on a data connection. The longest ones contain a piece of a large file, or a pack
#: of small files.
_MAX_MESSAGE_BYTES: Final = 2 << 20
#: Timeout in seconds for opening a connection; the serving node keeps its port open for that long. On a slow link, the
#: timeout grows up to the second value.
_OPEN_TIMEOUT: Final = 2.0
_MAX_OPEN_TIMEOUT: Final = 20.0
#: Delay in seconds before the next attempt to open a connection, after an attempt has failed, for example because of a
#: firewall. The same delay applies if a request on an open connection times out, or if its data fail to decrypt.
#: Meanwhile, requests are sent as ordinary messages.
_REOPEN_DELAY: Final = 30.0
#: Seconds without a request after which the serving node closes a connection.
_IDLE_TIMEOUT: Final = 60.0
#: On a slow link, a large message can take longer than its timeout. The transfer of the message continues as long as
#: its bytes keep arriving, and only fails after this many seconds without any.
_STALL_TIMEOUT: Final = 10.0
#: A thread that waits for data checks its deadline at this interval in seconds.
_DEADLINE_POLL_INTERVAL: Final = 1
#: Maximum number of idle connections that one transfer keeps open for reuse, and maximum number of connections that a
#: node serves for all its peers together.
_MAX_IDLE_CONNECTIONS: Final = 8
_MAX_SERVED_CONNECTIONS: Final = 128
#: The socket priority for bulk data on Linux (TC_PRIO_BULK). If the network card is busy and has the default queueing
#: discipline, it sends the packets of other connections first, such as the program's messages.
_BULK_PRIORITY: Final = 2

#: A function that waits for the next incoming connection, for at most the given number of seconds. Raises OSError.
_Arrival = Callable[[float], socket.socket]

_log = logging.getLogger("zyre")


class _Channel:
    """One end of a data connection (which carries only the contents of files). Its methods raise OSError, or
    TimeoutError if they do not finish before ``deadline``."""

    def __init__(self, connected: socket.socket) -> None:
        self._socket = connected
        self._stream = stream_of(connected, _DEADLINE_POLL_INTERVAL, _DEADLINE_POLL_INTERVAL)
        self._writer: Writer = self._stream
        self._reader: Reader = self._stream
        self.is_own_user = is_own_user(connected)
        if IS_LINUX and not is_unix(connected):
            tune(connected, SO_PRIORITY=_BULK_PRIORITY)

    def use(self, keys: Keys | None) -> None:
        """Encrypt all further traffic with the keys from the handshake. With a stranger, ``keys`` is None."""
        if keys is not None:
            self._writer = RecordWriter(self._stream, keys.cipher, keys.sending)
            self._reader = RecordReader(self._stream, keys.cipher, keys.receiving)

    @property
    def _encrypted_bytes(self) -> int:
        """Number of encrypted bytes that have arrived."""
        return self._reader.arrived if isinstance(self._reader, RecordReader) else 0

    def interrupt(self) -> None:
        """End the connection while another thread uses it. This wakes the thread, which then calls ``close``."""
        try:
            self._socket.shutdown(socket.SHUT_RDWR)
        except OSError:  # the other node has closed the connection
            pass

    def close(self) -> None:
        """Close the connection. Only the thread that uses the connection may call this."""
        self.interrupt()  # closing alone would not end the connection if a forked process has a copy of the socket
        self._socket.close()

    def write(self, parts: Sequence[bytes], deadline: float, progress: float = 0.0) -> None:
        """Send bytes, and block until the operating system has accepted all of them.

        Whenever the system accepts some bytes, the deadline is extended to at least ``progress`` seconds from that
        moment.
        """
        unsent = [memoryview(part) for part in parts]
        while unsent:
            try:
                sent = self._writer.sendmsg(unsent, (), 0)
            except BlockingIOError:  # the socket's timeout has expired without any bytes being sent
                _check(deadline)
                continue
            while unsent and sent >= len(unsent[0]):
                sent -= len(unsent.pop(0))
            if unsent:
                unsent[0] = unsent[0][sent:]
                deadline = _check(deadline, progress)

    def read(self, size: int, deadline: float, progress: float = 0.0) -> bytes:
        """Block until ``size`` bytes have arrived, and return them.

        Whenever some bytes arrive, the deadline is extended to at least ``progress`` seconds from that moment.
        """
        parts = []
        while size:
            before = self._encrypted_bytes
            try:
                parts.append(self._reader.recv(size, WAIT_ALL))
            # The socket's timeout has expired. If part of an encrypted record has arrived, that counts as progress,
            # although the record cannot be decrypted yet.
            except BlockingIOError:
                deadline = _check(deadline, progress if self._encrypted_bytes > before else 0.0)
                continue
            if not parts[-1]:
                raise ConnectionResetError("the other node has closed the data connection")
            size -= len(parts[-1])
            if size:
                deadline = _check(deadline, progress)
        return parts[0] if len(parts) == 1 else b"".join(parts)

    def send(self, frames: Sequence[bytes], deadline: float) -> None:
        rest = frames[1] if len(frames) == 2 else b"".join(frames[1:])
        self.write((encode_frames(frames), rest), deadline, _STALL_TIMEOUT)

    def await_message(self, deadline: float) -> float:
        """Wait for the first byte of a message, and return the time of its arrival."""
        while not wait_for((self._socket,), selectors.EVENT_READ, _DEADLINE_POLL_INTERVAL):
            _check(deadline)
        return time.monotonic()

    def receive(self, deadline: float) -> list[bytes]:
        """Wait for a message, and return its frames. Raises DecodeError."""
        size, first, frames = HEADER.unpack(self.read(HEADER.size, deadline))
        if size > _MAX_MESSAGE_BYTES or first > size or not frames:
            raise DecodeError("a message on a data connection is malformed")
        if frames == 2:  # Nearly all replies have two frames. Reading them separately saves a copy of the data.
            return [self.read(first, deadline), self.read(size - first, deadline, _STALL_TIMEOUT)]
        return split_frames(self.read(size, deadline, _STALL_TIMEOUT), first, frames)


def _check(deadline: float, progress: float = 0.0) -> float:
    """Return the deadline to use from now on, or raise TimeoutError if it has passed.

    If ``progress`` is not 0, the deadline is extended to at least that many seconds from now, and nothing is raised.
    """
    now = time.monotonic()
    if progress:
        return max(deadline, now + progress)
    if now > deadline:
        raise TimeoutError("the other node is too slow")
    return deadline


class DataServer:
    """Accepts the data connections of peers that receive files from this node. Each connection has a thread, which
    calls ``answer`` for each request."""

    def __init__(self, own_node: OwnNode, answer: Callable[[PeerId, Message], tuple[bytes, ...]]) -> None:
        self._own_node = own_node
        self._answer = answer
        self._guard = threading.Lock()
        self._channels: set[_Channel] = set()
        self._count = 0
        self._is_closed = False

    def offer(self, peer: PeerId, acceptance: str, seconds: float = 0.0) -> tuple[bytes, ...]:
        """Listen for one connection from ``peer``, and return the reply that tells the peer where to connect.

        ``seconds`` is how long the peer expects to need for connecting. The reply is empty if no connection is
        possible.
        """
        own_node, rights = self._own_node, self._rights_of(peer)
        handshake = SecuredOffering(own_node.parties(peer)) if own_node.encrypts_to(peer) else Offering()
        try:
            handshake.accept(bytes.fromhex(acceptance))
        except DecodeError, ValueError:
            return ()
        if own_node.records_secrets(peer) or not self._acquire_slot():
            return ()
        listening = ExitStack()
        try:
            port, name, arrival = self._listen(peer, listening)
        except OSError:
            self._release_slot()
            return ()
        offer = handshake.offer(port, name)
        own_node.spawn(lambda: self._run(listening, arrival, handshake, peer, rights, seconds))
        return (offer,)

    def _rights_of(self, peer: PeerId) -> Grant | None:
        known = self._own_node.peers.get(peer)
        return None if known is None else Grant(known.paired, known.paired_for)

    def _acquire_slot(self) -> bool:
        with self._guard:
            if self._is_closed or self._count >= _MAX_SERVED_CONNECTIONS or not budget.take_spare(1):
                return False
            self._count += 1
            return True

    def _release_slot(self) -> None:
        with self._guard:
            self._count -= 1
            budget.give(1)

    def _listen(self, peer: PeerId, listening: ExitStack) -> tuple[int, str, _Arrival]:
        """Start to listen. Returns the TCP port, the name of the Unix socket, and a function that waits for a
        connection.

        If the peer is reached through a relay, the number of a channel in the relay's circuit is returned as the port.
        """
        if (circuit := self._own_node.circuit_to(peer)) is not None:
            acceptor, token = circuit
            channel, arrivals = listening.enter_context(acceptor.lend(token))
            return channel, "", partial(_next_in, arrivals)
        if IS_LINUX and self._own_node.is_near(peer):
            listener, name = listen_unix()
            return 0, name, partial(_next_at, [listening.enter_context(listener)])
        listeners = [listening.enter_context(listener) for listener in self._own_node.listen()]
        return listeners[0].getsockname()[1], "", partial(_next_at, listeners)

    def _run(
        self,
        listening: ExitStack,
        arrival: _Arrival,
        handshake: Offering,
        peer: PeerId,
        rights: Grant | None,
        seconds: float,
    ) -> None:
        try:
            with listening:
                channel = _accept(arrival, handshake, seconds)
            try:
                self._serve(channel, peer, rights)
            finally:
                with self._guard:
                    self._channels.discard(channel)
                channel.close()
        # Any error, even in reading a file, only ends this connection. The peer then retransmits its request as an
        # ordinary message, and the reply to that one reports the error.
        except Exception:
            pass
        finally:
            self._release_slot()

    def _serve(self, channel: _Channel, peer: PeerId, rights: Grant | None) -> None:
        with self._guard:
            self._channels.add(channel)
        while not self._is_closed:
            (request,) = channel.receive(time.monotonic() + _IDLE_TIMEOUT)
            # The peer may have left or lost its pairing. Or a stranger has opened this connection with the uuid of a
            # paired node, which has arrived since.
            if rights is None or self._rights_of(peer) != rights:
                return
            channel.send(self._answer(peer, decode(request)), time.monotonic() + _IDLE_TIMEOUT)
            self._own_node.thread_priority.adjust(time.monotonic())

    def close(self) -> None:
        with self._guard:
            self._is_closed = True
            for channel in self._channels:
                channel.interrupt()


def _next_at(listeners: Sequence[socket.socket], timeout: float) -> socket.socket:
    ready = wait_for(listeners, selectors.EVENT_READ, timeout)
    if not ready:
        raise TimeoutError("the peer has not connected")
    ready[0].setblocking(False)
    return ready[0].accept()[0]


def _next_in(arrivals: SimpleQueue[socket.socket | None], timeout: float) -> socket.socket:
    try:
        connection = arrivals.get(timeout=max(0.0, timeout))
    except Empty:
        connection = None
    if connection is None:
        raise ConnectionRefusedError("no connection has come through the circuit")
    return connection


def _opening_time(wanted: float) -> float:
    return max(_OPEN_TIMEOUT, min(wanted, _MAX_OPEN_TIMEOUT))


def _accept(arrival: _Arrival, handshake: Offering, seconds: float = 0.0) -> _Channel:
    """Wait for the connection of the peer to which the port was offered.

    Any program can connect to the port, so connections that fail the handshake are closed and the wait continues.
    """
    deadline = time.monotonic() + _opening_time(seconds)
    while True:
        channel = _Channel(arrival(deadline - time.monotonic()))
        try:
            greeting = channel.read(handshake.greeting_size, deadline)
            if handshake.is_meant_by(greeting) and (
                answer := handshake.answer(greeting, is_own_user=channel.is_own_user)
            ):
                channel.write((answer,), deadline)
                channel.use(handshake.keys)
                return channel
        except ConnectionError:
            pass
        except BaseException:
            channel.close()
            raise
        channel.close()


class DataConnections:
    """The data connections for one transfer to this node. Its methods may be called from any thread."""

    def __init__(self, own_node: OwnNode, transfer: str) -> None:
        self._own_node = own_node
        self._transfer = transfer
        self._guard = threading.Lock()
        self._unused: list[tuple[PeerId, _Channel]] = []
        self._used: dict[_Channel, PeerId] = {}
        self._opening: list[PeerId] = []
        """One entry for each connection that ``_open_more`` is still opening: the peer to which it leads."""
        self._next_try: RecentPeers[float] = RecentPeers()
        """For each peer, the time from which this node may try to open another connection to it."""
        self._is_closed = False
        self.adaptive_timeout = AdaptiveTimeout()
        self.decompressor = Decompressor(own_node.is_near)
        own_node.follow_relays(self)

    def renew(self, peer: PeerId) -> None:
        """Close the connections to a peer, and allow new ones at once, because the network path to the peer has
        changed.
        """
        with self._guard:
            self._next_try[peer] = 0.0
            for channel, other in (*self._used.items(), *((channel, other) for other, channel in self._unused)):
                if other == peer:
                    channel.interrupt()

    def exchange(
        self, peer: PeerId, message: Message, timeout: float, delay_control: DelayControl | None = None
    ) -> tuple[bytes, ...]:
        """Send a request to a peer, on a data connection if possible, and return the frames of the reply.

        The timing of the reply is reported to ``delay_control``. Raises CallError, DecodeError, NodeStopped.
        """
        began = time.monotonic()
        reply = self.decompressor.request(peer, partial(self._send, peer, message, timeout, delay_control))
        self.adaptive_timeout.note_reply(time.monotonic() - began)
        return reply

    def _send(
        self, peer: PeerId, message: Message, timeout: float, delay_control: DelayControl | None, wish: str
    ) -> tuple[bytes, ...]:
        if wish:
            message = replace(message, wish=wish)
        if delay_control is not None and delay_control.connections:
            self._open_more(peer, delay_control)
        channel = self._take(peer)
        reply = None if channel is None else self._exchange_on(channel, peer, message, timeout, delay_control)
        return self._own_node.request(peer, message, timeout) if reply is None else reply

    def _exchange_on(
        self,
        channel: _Channel,
        peer: PeerId,
        message: Message,
        timeout: float,
        delay_control: DelayControl | None = None,
    ) -> tuple[bytes, ...] | None:
        """Send a request on a data connection, and return the reply. Returns None if the connection was closed before
        the reply arrived. Raises RequestTimeout."""
        began = time.monotonic()
        deadline, reply = began + timeout, None
        try:
            channel.send((encode(message),), deadline)
            if delay_control is None or delay_control.is_short:
                reply = tuple(channel.receive(deadline))
            else:
                first = channel.await_message(deadline)
                reply = tuple(channel.receive(deadline))
                delay_control.note_reply(first - began, time.monotonic() - first, sum(map(len, reply)))
            self._own_node.thread_priority.adjust(time.monotonic())
        except TimeoutError:
            self._pause(peer)
            raise RequestTimeout(SERVICE, peer, timeout) from None
        except ForgedRecord:
            _log.warning("a part of a file was altered on its way; it is requested again as a message")
            self._pause(peer)
        except OSError, DecodeError:
            pass
        finally:
            self._give_back(peer, channel, is_usable=reply is not None)
        return reply

    def _pause(self, peer: PeerId) -> None:
        with self._guard:
            self._next_try[peer] = time.monotonic() + _REOPEN_DELAY

    def _take(self, peer: PeerId) -> _Channel | None:
        """Return an idle connection to a peer, or None if there is none.

        In the second case, a new connection is opened for later requests. That happens in the background, because the
        attempt takes seconds if a firewall drops the packets.
        """
        if self._own_node.records_secrets(peer) or self._own_node.peers.get(peer) is None:
            return None
        with self._guard:
            # Prefer the most recently used connection, because TCP falls back to slow start on one that has been idle.
            for at, (other, channel) in reversed(list(enumerate(self._unused))):
                if other == peer:
                    del self._unused[at]
                    self._used[channel] = peer
                    return channel
            if (
                not self._is_closed
                and peer not in self._opening
                and time.monotonic() >= self._next_try.get(peer, 0.0)
                and self._own_node.has_direct_link(peer)
            ):
                self._next_try[peer] = math.inf
                self._own_node.spawn(lambda: self._add(peer))
            return None

    def _open_more(self, peer: PeerId, delay_control: DelayControl) -> None:
        """Open as many connections as ``delay_control`` asks for. They are opened in parallel, because each one takes
        three round trips, which is slow on a link with a long round-trip time.
        """

        def add() -> None:
            try:
                if self._add(peer):
                    delay_control.is_measurable = True
            finally:
                with self._guard:
                    self._opening.remove(peer)

        if self._own_node.records_secrets(peer) or not self._own_node.has_direct_link(peer):
            return
        with self._guard:
            if self._is_closed or peer in self._opening or time.monotonic() < self._next_try.get(peer, 0.0) < math.inf:
                return
            present = [*self._used.values(), *(other for other, _ in self._unused)].count(peer)
            for _ in range(delay_control.connections - present - (self._next_try.get(peer) == math.inf)):
                self._next_try[peer] = math.inf
                self._opening.append(peer)
                self._own_node.spawn(add)

    def _add(self, peer: PeerId) -> bool:
        """Open another connection to a peer. Returns whether that was possible."""
        next_try, opened = time.monotonic() + _REOPEN_DELAY, None
        try:
            opened = self._open(peer)
            next_try = 0.0
        except OSError, ZyreError:
            # A firewall blocks the port, or the peer is gone. Requests keep using ordinary messages until the next
            # attempt.
            pass
        with self._guard:
            # ``_next_try`` is infinity while this attempt runs. If it has another value now, a second thread has set
            # it, for example to back off after a failed request, and we must not overwrite it.
            if self._next_try.get(peer) == math.inf:
                self._next_try[peer] = next_try
        if opened is not None:
            self._give_back(peer, opened, is_usable=True)
        return opened is not None

    def _open(self, peer: PeerId) -> _Channel:
        """Open a connection to a peer. Raises OSError, ZyreError."""
        if (known := self._own_node.peers.get(peer)) is None:
            raise ConnectionResetError("the peer has left")
        own_node, host = self._own_node, Endpoint.parse(known.address).host
        handshake = SecuredAccepting(own_node.parties(peer)) if own_node.encrypts_to(peer) else Accepting()
        timeout = _opening_time(self.adaptive_timeout.timeout(0.0))
        seconds = math.ceil(timeout) if timeout > _OPEN_TIMEOUT else 0
        request = Message("open", self._transfer, content=handshake.acceptance.hex(), length=seconds)
        reply = own_node.request(peer, request, timeout)
        connection = self._connect(peer, host, *handshake.take(b"".join(reply)), timeout)
        try:
            channel, deadline = _Channel(connection), time.monotonic() + timeout
            channel.write((handshake.greeting(is_own_user=channel.is_own_user),), deadline)
            if not handshake.check(channel.read(handshake.answer_size, deadline)):
                raise ConnectionRefusedError("another program has answered")
            channel.use(handshake.keys)
        except BaseException:
            connection.close()
            raise
        return channel

    def _connect(self, peer: PeerId, host: str, port: int, name: str, timeout: float) -> socket.socket:
        if (circuit := self._own_node.circuit_to(peer)) is not None:
            (acceptor, token), arrivals = circuit, SimpleQueue[socket.socket | None]()
            acceptor.dial(token, port, arrivals.put)
            return _next_in(arrivals, timeout)
        way = next(iter(ways_to(host, port, name)), None)
        if way is None:
            raise OSError(f"there is no way to {host}")
        connection, address = way
        try:
            connection.settimeout(timeout)
            connection.connect(address)
        except BaseException:
            connection.close()
            raise
        return connection

    def _give_back(self, peer: PeerId, channel: _Channel, *, is_usable: bool) -> None:
        with self._guard:
            self._used.pop(channel, None)
            if is_usable and not self._is_closed:
                self._unused.append((peer, channel))
                if len(self._unused) <= _MAX_IDLE_CONNECTIONS:
                    return
                _, channel = self._unused.pop(0)
        channel.close()

    def close(self) -> None:
        """Close all connections. Requests that are in flight on them are retransmitted as ordinary messages."""
        with self._guard:
            self._is_closed = True
            for channel in self._used:
                channel.interrupt()
            while self._unused:
                self._unused.pop()[1].close()
