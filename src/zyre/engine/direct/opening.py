"""Opens direct connections. One node sends an offer with two secrets over ZeroMQ, and listens. The other node connects.
Then each node sends one of the secrets, which proves that it is the right peer.

Everything here runs in the engine thread, except ``offer`` and ``withdraw``. If the peer has not sent its secret after
a few seconds, the connection is closed. Only a few accepted connections may wait for a secret at the same time."""

from __future__ import annotations

import hmac
import os
import secrets
import selectors
import socket
import struct
import threading
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

from zyre.config import peer_ports
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.direct.connection import PUSH_TIMEOUT, READ_TIMEOUT
from zyre.engine.transport.descriptor_budget import EXHAUSTED
from zyre.engine.transport.probing import socket_for
from zyre.engine.transport.tcp_options import set_retry_delay
from zyre.wire.direct_stream import GREETING, PROOF_SIZE, SECRET_SIZE, Offer

__all__ = ["Meeting"]

#: Timeout in seconds for opening a connection, from the offer to the proofs of both nodes.
_DEADLINE: Final = 5.0
#: Largest number of accepted connections that still wait for the peer's secret. There is a limit because any program
#: can connect, and each connection needs a file descriptor.
_MOST_STRANGERS: Final = 32
_BACKLOG: Final = 64
#: TCP keepalive, as for the ZeroMQ inbox: seconds between probes, and the number of lost probes that ends a connection.
_KEEPALIVE: Final = 10
_KEEPALIVES: Final = 3
#: Size in bytes of the send buffer of a Unix domain socket. The default size has room for only three messages of 64
#: KiB, so the two processes would have to work in turn. Linux reduces the number to ``net.core.wmem_max``, and then
#: doubles it.
_UNIX_BUFFER: Final = 1 << 20
_NO_OFFER: Final = None, 0.0
#: Format of a socket timeout on Linux (``struct timeval``): seconds and microseconds.
_TIMEVAL: Final = struct.Struct("ll")


class _Attempt:
    """A connection on which the peer has not proved yet that it knows the offer. For an accepted connection, ``link``
    is 0, because the peer is still unknown."""

    __slots__ = ("answer", "arrived", "deadline", "link", "socket")

    def __init__(self, connection: socket.socket, deadline: float, link: int = 0, answer: bytes = b"") -> None:
        self.socket = connection
        self.deadline = deadline
        self.link = link
        self.answer = answer
        """The secret that the peer must send."""
        self.arrived = b""
        """The received part of the peer's proof, while it is incomplete."""

    def read(self, size: int) -> bytes | None:
        """Return the peer's proof, which has ``size`` bytes, or None if it has not arrived completely. Bytes after the
        proof stay in the socket. If the peer has closed the connection, return the bytes that have arrived."""
        try:
            octets = self.socket.recv(size - len(self.arrived))
        except (BlockingIOError, InterruptedError):
            return None
        except OSError:
            octets = b""
        self.arrived += octets
        return self.arrived if len(self.arrived) == size or not octets else None


class Meeting:
    """Opens the direct connections of the node with this ``lock``. ``ready(link, socket)`` is called for each open
    connection, and ``failed(link)`` for each failed attempt."""

    def __init__(
        self,
        lock: threading.Lock,
        host: Callable[[], str],
        port: int,
        ready: Callable[[int, socket.socket], object],
        failed: Callable[[int], object],
    ) -> None:
        self.alarm = EngineAlarm(self._on_alarm)
        self.engine: Engine
        self._lock = lock
        self._host = host
        self._port = port
        self._ready = ready
        self._failed = failed
        self._offers: dict[int, tuple[Offer, float]] = {}
        """The open offer for each link, with its deadline."""
        self._attempts: dict[int, _Attempt] = {}
        """Connections on which the peer has not proved yet that it knows the offer, by file descriptor."""
        self._listeners: dict[str, socket.socket] = {}
        """The listening sockets by kind: "tcp" and "unix"."""
        self._name = ""

    # -- offers, with the node's lock held -------------------------------------------------------------------------

    def offer(self, link: int, *, is_near: bool) -> Offer | None:
        """Create an offer, with which the peer of a link can connect to this node once. If the peer is on this computer
        (``is_near``), the connection uses a Unix domain socket, otherwise TCP. Returns None if this node cannot listen.
        """
        port = 0
        if is_near:
            self._listen("unix", self._open_unix)
        elif (listener := self._listen("tcp", self._open_tcp)) is not None:
            port = listener.getsockname()[1]
        if not self._name and not port:
            return None
        made = Offer(port, secrets.token_bytes(SECRET_SIZE), secrets.token_bytes(SECRET_SIZE), self._name)
        deadline = clock.now() + _DEADLINE
        self._offers[link] = made, deadline
        self.alarm.set(min(self.alarm.deadline, deadline))
        return made

    def withdraw(self, link: int) -> bool:
        """Cancel the offer for a link. Returns whether there was one."""
        return self._offers.pop(link, None) is not None

    def _listen(self, kind: str, make: Callable[[], socket.socket]) -> socket.socket | None:
        if kind not in self._listeners:
            try:
                listener = make()
            except OSError:  # there is no free port, or this process has too many open files
                return None
            listener.setblocking(False)
            self._listeners[kind] = listener
            self.engine.call_soon(partial(self._watch, listener, self._on_arrival))
        return self._listeners[kind]

    def _open_unix(self) -> socket.socket:
        listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        name = f"zyre-{secrets.token_hex(8)}"
        listener.bind("\0" + name)
        listener.listen(_BACKLOG)
        self._name = name
        return listener

    def _open_tcp(self) -> socket.socket:
        """Listen on a TCP port in the range for which users open their firewall. The search begins with the highest
        port, because the inboxes of nodes use the lowest ones."""
        host = self._host()
        for port in (*reversed(peer_ports(self._port)), 0):
            try:
                if host == "*" and socket.has_dualstack_ipv6():
                    return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
                family = socket.AF_INET6 if ":" in host else socket.AF_INET
                return socket.create_server(("" if host == "*" else host, port), family=family, backlog=_BACKLOG)
            except OSError as error:
                last = error
        raise last

    # -- in the engine thread ----------------------------------------------------------------------------------------

    def _watch(self, watched: socket.socket, callback: Callable[[], bool], event: int = selectors.EVENT_READ) -> None:
        if watched.fileno() >= 0:
            self.engine.watch(watched.fileno(), callback, event)

    def _on_arrival(self) -> bool:
        """Accept connections, and wait for the proof of each one."""
        for listener in tuple(self._listeners.values()):
            while sum(not attempt.link for attempt in self._attempts.values()) < _MOST_STRANGERS:
                try:
                    connection, _ = listener.accept()
                except OSError as error:
                    if error.errno in EXHAUSTED:
                        self._cancel_offers()
                        return False
                    break  # no connection is waiting
                self._begin(_Attempt(connection, clock.now() + _DEADLINE), self._on_proof)
        return False

    def _cancel_offers(self) -> None:
        """Stop listening, because this process has no file descriptor left to accept a connection. The system would
        report the waiting connection again and again. The peers use ZeroMQ, and the nodes try again later."""
        for link in tuple(self._offers):
            self._fail_offer(link)
        self._stop_listening()

    def _fail_offer(self, link: int) -> None:
        if self._offers.pop(link, None) is not None:  # another thread may just have withdrawn it
            self._failed(link)

    def _begin(
        self, attempt: _Attempt, callback: Callable[[_Attempt], bool], event: int = selectors.EVENT_READ
    ) -> None:
        attempt.socket.setblocking(False)
        self._attempts[attempt.socket.fileno()] = attempt
        self.alarm.set(min(self.alarm.deadline, attempt.deadline))
        self.engine.watch(attempt.socket.fileno(), partial(callback, attempt), event)

    def _on_proof(self, attempt: _Attempt) -> bool:
        """Check the proof of an accepted connection, and send the proof of this node."""
        octets = attempt.read(PROOF_SIZE)
        if octets is None:
            return False
        link = self._find_offer(octets)
        offer, _ = self._offers.pop(link, _NO_OFFER)  # another thread may just have withdrawn it
        if offer is None:
            self._end(attempt)
            return False
        try:
            attempt.socket.send(offer.answer)  # fits into the empty buffer of a new connection
        except OSError:
            self._end(attempt)
            self._failed(link)
            return False
        self._succeed(attempt, link)
        self._stop_listening()
        return False

    def _stop_listening(self) -> None:
        """Close the listening sockets if no peer has an open offer any more."""
        with self._lock:
            listeners = () if self._offers else tuple(self._listeners.values())
            if listeners:
                self._listeners.clear()
                self._name = ""
        for listener in listeners:
            self.engine.unwatch(listener.fileno())
            listener.close()

    def _find_offer(self, proof: bytes) -> int:
        """Find the offer to which a proof belongs. Returns the link of this offer, or 0 if there is none. The
        comparison takes constant time, so that an attacker cannot guess a secret byte by byte."""
        found = 0
        for link, (offer, _) in tuple(self._offers.items()):
            if hmac.compare_digest(GREETING + offer.secret, proof):
                found = link
        return found

    def dial(self, link: int, offer: Offer, peer: Endpoint) -> None:
        """Connect to a peer that has sent an offer."""
        for connection, address in _ways(offer, peer):
            connection.setblocking(False)
            error = connection.connect_ex(address)
            attempt = _Attempt(connection, clock.now() + _DEADLINE, link, offer.answer)
            if not error:
                self._prove(attempt, offer)
                return
            if connection.family != getattr(socket, "AF_UNIX", None):
                self._begin(attempt, partial(self._on_connected, offer), selectors.EVENT_WRITE)
                return
            connection.close()  # the peer's Unix domain socket is in another network namespace
        self._failed(link)

    def _on_connected(self, offer: Offer, attempt: _Attempt) -> bool:
        self._forget(attempt)
        if attempt.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            self._give_up(attempt)
        else:
            self._prove(attempt, offer)
        return False

    def _prove(self, attempt: _Attempt, offer: Offer) -> None:
        try:
            attempt.socket.send(GREETING + offer.secret)
        except OSError:
            self._give_up(attempt)
            return
        self._begin(attempt, self._on_answer)

    def _on_answer(self, attempt: _Attempt) -> bool:
        octets = attempt.read(SECRET_SIZE)
        if octets is None:
            return False
        if hmac.compare_digest(octets, attempt.answer):
            self._succeed(attempt, attempt.link)
        else:
            self._give_up(attempt)
        return False

    def _succeed(self, attempt: _Attempt, link: int) -> None:
        self._forget(attempt)
        _set_options(attempt.socket)
        self._ready(link, attempt.socket)

    def _give_up(self, attempt: _Attempt) -> None:
        self._end(attempt)
        if attempt.link:
            self._failed(attempt.link)

    def _end(self, attempt: _Attempt) -> None:
        self._forget(attempt)
        attempt.socket.close()

    def _forget(self, attempt: _Attempt) -> None:
        descriptor = attempt.socket.fileno()
        if self._attempts.pop(descriptor, None) is not None:
            self.engine.unwatch(descriptor)

    def _on_alarm(self) -> None:
        """Cancel the attempts and offers that have reached their timeout."""
        now = clock.now()
        for attempt in [one for one in self._attempts.values() if not now < one.deadline]:
            self._give_up(attempt)
        for link in [link for link, (_, deadline) in tuple(self._offers.items()) if not now < deadline]:
            self._fail_offer(link)
        waiting = [one.deadline for one in self._attempts.values()]
        waiting += [deadline for _, deadline in tuple(self._offers.values())]
        if waiting:
            self.alarm.set(min(waiting))
        self._stop_listening()

    def close(self) -> None:
        """Stop listening, and end all attempts."""
        for attempt in tuple(self._attempts.values()):
            self._end(attempt)
        for listener in self._listeners.values():
            self.engine.unwatch(listener.fileno())
        self.abandon()

    def abandon(self) -> None:
        """Close the sockets in a forked child process, without any effect on the sockets of the parent."""
        for listener in self._listeners.values():
            listener.close()
        for attempt in self._attempts.values():
            attempt.socket.close()
        self._listeners.clear()
        self._attempts.clear()
        self._offers.clear()


def _ways(offer: Offer, peer: Endpoint) -> Iterable[tuple[socket.socket, Any]]:
    """Yield the ways to connect to a peer, each as a new socket and its address: first a Unix domain socket, then TCP.
    Yields no more if this process has no file descriptor left."""
    try:
        if offer.name and hasattr(socket, "AF_UNIX"):
            yield socket.socket(socket.AF_UNIX, socket.SOCK_STREAM), "\0" + offer.name
        if offer.port and (made := socket_for(Endpoint("tcp", peer.host, offer.port))) is not None:
            yield made
    except OSError:
        return


def _set_options(connection: socket.socket) -> None:
    connection.setblocking(True)  # see Connection.push and Connection.may_wait
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, _TIMEVAL.pack(0, round(PUSH_TIMEOUT * 1e6)))
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, _TIMEVAL.pack(0, round(READ_TIMEOUT * 1e6)))
    if connection.family == getattr(socket, "AF_UNIX", None):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _UNIX_BUFFER)
        return
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if os.name == "posix" and hasattr(socket, "TCP_KEEPIDLE"):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, _KEEPALIVE)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, _KEEPALIVE)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, _KEEPALIVES)
    set_retry_delay(connection)
