"""Opens direct connections. One node listens, and sends an offer over ZeroMQ; the other node connects. Then both
authenticate themselves, as described in ``handshakes.py``.

Any program can connect to the listener. So a connection is closed if it hasn't authenticated within a few seconds, and
the number of unauthenticated connections is limited.

Everything here runs in the engine's thread, except ``offer``, ``withdraw`` and ``accept``.
"""

from __future__ import annotations

import selectors
import socket
import threading
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from zyre.config import peer_ports
from zyre.engine import clock
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.direct.handshakes import Accepting, Keys, Offering, greeting_size
from zyre.engine.direct.streams import is_own_user, is_unix, listen_tcp, listen_unix, wait_for, ways_to
from zyre.engine.fallback import optional
from zyre.engine.transport.descriptor_budget import EXHAUSTED

__all__ = ["FEATURE", "Opener", "Ready"]

#: How log messages refer to this feature when it fails.
FEATURE: Final = "a direct connection"

#: The callback for a completed handshake. It gets the socket, and the keys if the connection must be encrypted.
Ready = Callable[[socket.socket, Keys | None], object]

#: Timeout in seconds for opening a connection, from the offer to the proofs of both nodes.
_HANDSHAKE_TIMEOUT: Final = 5.0
#: Maximum number of accepted connections that haven't authenticated yet, plus one for each open offer. Any program can
#: connect, and each connection costs a file descriptor. At the limit we close the oldest one, so that idle connections
#: can't lock out real peers.
_MAX_UNAUTHENTICATED_CONNECTIONS: Final = 32


class _Offered(NamedTuple):
    handshake: Offering
    ready: Ready
    deadline: float


class _Attempt:
    """A connection that hasn't completed its handshake. ``link`` is the number of our ZeroMQ connection to the same
    peer. If the peer has connected to us, ``link`` is 0 until its greeting tells us which peer it is.
    """

    __slots__ = ("arrived", "deadline", "link", "socket")

    def __init__(self, connection: socket.socket, deadline: float, link: int = 0) -> None:
        self.socket = connection
        self.deadline = deadline
        self.link = link
        self.arrived = b""
        """The received part of the peer's proof."""

    def read(self, size: int) -> bytes | None:
        """Read the peer's proof of ``size`` bytes, leaving later bytes in the socket. Returns None while it is
        incomplete.

        If the peer has closed the connection, return whatever has arrived.
        """
        try:
            data = self.socket.recv(size - len(self.arrived))
        except BlockingIOError, InterruptedError:
            return None
        except OSError:
            data = b""
        self.arrived += data
        return self.arrived if len(self.arrived) == size or not data else None

    def read_greeting(self) -> bool:
        """Read the peer's greeting, whose start tells its size. Returns whether there is nothing more to wait for."""
        size = greeting_size(self.arrived)
        return self.read(size) is not None and (greeting_size(self.arrived) == size or self.read_greeting())

    @property
    def has_greeted(self) -> bool:
        return len(self.arrived) == greeting_size(self.arrived)


class Opener:
    """Opens the direct connections of one node. ``lock`` is the node's lock, and ``failed(link)`` is called for each
    attempt that fails.
    """

    def __init__(
        self, lock: threading.Lock, hosts: Callable[[], Sequence[str]], port: int, failed: Callable[[int], object]
    ) -> None:
        self.alarm = EngineAlarm(self._on_alarm)
        self.engine: Engine
        self._lock = lock
        self._hosts = hosts
        self._port = port
        self._failed = failed
        self._offers: dict[int, _Offered] = {}
        """The open offer for each link."""
        self._attempts: dict[int, _Attempt] = {}
        """Connections on which the peer has not proved yet that it knows the offer, by file descriptor."""
        self._listeners: dict[bool, list[socket.socket]] = {}
        """The listening sockets, by ``by_unix``: one Unix domain socket, or TCP sockets that all have the same port."""
        self._name = ""
        self._is_closed = False

    # -- offers, with the node's lock held -------------------------------------------------------------------------

    def offer(self, link: int, handshake: Offering, ready: Ready, *, by_unix: bool) -> bytes:
        """Start listening, and return an offer that lets the peer of ``link`` connect once, over a Unix domain socket
        or over TCP. Raises OSError if there is no free port or descriptor.
        """
        listener = self._listen(by_unix=by_unix)
        deadline = clock.now() + _HANDSHAKE_TIMEOUT
        self.alarm.set(min(self.alarm.deadline, deadline))
        made = handshake.offer(0, self._name) if by_unix else handshake.offer(listener.getsockname()[1], "")
        self._offers[link] = _Offered(handshake, ready, deadline)
        return made

    def withdraw(self, link: int) -> bool:
        """Cancel the offer for a link. Returns whether there was one."""
        return self._offers.pop(link, None) is not None

    def accept(self, link: int, acceptance: bytes) -> None:
        """Process the peer's acceptance of our offer, which has arrived over ZeroMQ."""
        if (offered := self._offers.get(link)) is not None:
            self.engine.call_soon(partial(self._on_acceptance, offered.handshake, acceptance))

    def _listen(self, *, by_unix: bool) -> socket.socket:
        if by_unix not in self._listeners:
            if by_unix:
                listener, self._name = listen_unix()
                self._listeners[by_unix] = [listener]
            else:
                self._listeners[by_unix] = listen_tcp(self._hosts(), peer_ports(self._port))
            for listener in self._listeners[by_unix]:
                listener.setblocking(False)
                self.engine.call_soon(partial(self._watch, listener))
        return self._listeners[by_unix][0]

    def _all_listeners(self) -> list[socket.socket]:
        return [listener for listeners in self._listeners.values() for listener in listeners]

    # -- the offering node, in the engine thread ---------------------------------------------------------------------

    def _watch(self, listener: socket.socket) -> None:
        if listener.fileno() >= 0:
            self.engine.watch(listener.fileno(), partial(self._on_arrival, listener))

    def _on_arrival(self, listener: socket.socket) -> bool:
        """Accept some connections, and wait for the proof of each one."""
        for _ in range(_MAX_UNAUTHENTICATED_CONNECTIONS):
            try:
                connection, _ = listener.accept()
            except OSError as error:
                if error.errno in EXHAUSTED:
                    self._cancel_offers()
                break  # no connection is waiting
            self.on_incoming(connection)
        return False

    def on_incoming(self, connection: socket.socket) -> None:
        """Begin the handshake on an incoming connection, by waiting for the peer's greeting."""
        unauthenticated = [attempt for attempt in self._attempts.values() if not attempt.link]
        if len(unauthenticated) >= _MAX_UNAUTHENTICATED_CONNECTIONS + len(self._offers):
            self._end(min(unauthenticated, key=lambda one: (one.has_greeted, one.deadline)))
        self._begin(_Attempt(connection, clock.now() + _HANDSHAKE_TIMEOUT), self._on_greeting)

    def _cancel_offers(self) -> None:
        """Fail all offers and stop listening, because the process has no file descriptor left to accept a connection.

        If we kept listening, the selector would report the pending connection in a busy loop. The peers stay on ZeroMQ,
        and a direct connection is tried again later.
        """
        for link in tuple(self._offers):
            self._fail_offer(link)
        self._stop_listening()

    def _fail_offer(self, link: int) -> None:
        if self._offers.pop(link, None) is not None:  # another thread may just have withdrawn it
            self._failed(link)

    def _on_greeting(self, attempt: _Attempt) -> None:
        if attempt.read_greeting():
            self.engine.unwatch(attempt.socket.fileno())
            self._answer(attempt)

    def _on_acceptance(self, handshake: Offering, acceptance: bytes) -> None:
        """Derive the encryption keys of a handshake from the peer's acceptance, its reply to our offer.

        The acceptance travels over ZeroMQ, so the peer's greeting on the new connection may have arrived first. We
        couldn't answer that greeting without the keys, so answer it now.
        """
        with optional(FEATURE):  # after a failure, the offer expires
            handshake.accept(acceptance)
            for attempt in tuple(self._attempts.values()):
                if not attempt.link and handshake.is_meant_by(attempt.arrived):
                    self._step(self._answer, attempt)

    def _answer(self, attempt: _Attempt) -> None:
        """Check the greeting on an accepted connection, and send the proof of this node. A wrong greeting leaves the
        offer open."""
        link, offered = self._find_offer(attempt.arrived)
        if offered is not None and not offered.handshake.can_answer:
            return
        answer = offered and offered.handshake.answer(attempt.arrived, is_own_user=is_own_user(attempt.socket))
        # We looked up the offer without the lock, so another thread may have withdrawn or replaced it since. Use the
        # connection only if the offer is still the current one for this peer.
        with self._lock:
            is_used = bool(answer) and self._offers.get(link) is offered and self.withdraw(link)
        if not is_used or not answer or offered is None:
            self._end(attempt)
            return
        attempt.link = link
        attempt.socket.send(answer)  # fits into the empty buffer of a new connection
        self._forget(attempt)
        offered.ready(attempt.socket, offered.handshake.keys)
        self._stop_listening()

    def _find_offer(self, greeting: bytes) -> tuple[int, _Offered | None]:
        """Find the offer to which a greeting belongs, and its link."""
        found: tuple[int, _Offered | None] = 0, None
        for link, offered in tuple(self._offers.items()):
            if offered.handshake.is_meant_by(greeting):
                found = link, offered
        return found

    def _stop_listening(self) -> None:
        """Close the listening sockets if no peer has an open offer any more."""
        with self._lock:
            listeners = [] if self._offers else self._all_listeners()
            if listeners:
                self._listeners.clear()
                self._name = ""
        for listener in listeners:
            self.engine.unwatch(listener.fileno())
            listener.close()

    # -- the connecting node, in the engine thread -------------------------------------------------------------------

    def dial(self, link: int, handshake: Accepting, ready: Ready, place: tuple[str, int, str]) -> None:
        """Connect to a peer that has sent an offer. ``place`` has its address, its port, and the name of its Unix
        domain socket."""
        for connection, address in ways_to(*place):
            connection.setblocking(False)
            if connection.connect_ex(address) and is_unix(connection):
                connection.close()  # the peer's Unix domain socket is in another network namespace
                continue
            self.start_handshake(link, handshake, ready, connection)
            return
        self._failed(link)

    def start_handshake(self, link: int, handshake: Accepting, ready: Ready, connection: socket.socket | None) -> None:
        """Send our greeting as soon as ``connection`` is established. If it is None, report that the attempt has
        failed.
        """
        if connection is None:
            self._failed(link)
            return
        attempt = _Attempt(connection, clock.now() + _HANDSHAKE_TIMEOUT, link)
        self._begin(attempt, partial(self._on_connected, handshake, ready), selectors.EVENT_WRITE)

    def _on_connected(self, handshake: Accepting, ready: Ready, attempt: _Attempt) -> None:
        # The engine calls each new callback once right away, when the non-blocking connect may still be in progress.
        if not wait_for((attempt.socket,), selectors.EVENT_WRITE, 0):
            return
        if attempt.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise ConnectionRefusedError
        attempt.socket.send(handshake.greeting(is_own_user=is_own_user(attempt.socket)))
        self._forget(attempt)
        self._begin(attempt, partial(self._on_answer, handshake, ready))

    def _on_answer(self, handshake: Accepting, ready: Ready, attempt: _Attempt) -> None:
        data = attempt.read(handshake.answer_size)
        if data is None:
            return
        if handshake.check(data):
            self._forget(attempt)
            ready(attempt.socket, handshake.keys)
        else:
            self._give_up(attempt)

    # -- both nodes, in the engine thread ----------------------------------------------------------------------------

    def _begin(
        self, attempt: _Attempt, callback: Callable[[_Attempt], None], event: int = selectors.EVENT_READ
    ) -> None:
        if self._is_closed:
            attempt.socket.close()
            return
        with optional(FEATURE, partial(self._give_up, attempt)):
            attempt.socket.setblocking(False)
            self._attempts[attempt.socket.fileno()] = attempt
            self.alarm.set(min(self.alarm.deadline, attempt.deadline))
            self.engine.watch(attempt.socket.fileno(), partial(self._step, callback, attempt), event)

    def _step(self, step: Callable[[_Attempt], None], attempt: _Attempt) -> bool:
        """Run one step of a handshake. If it raises an exception, close the connection, so that the peer doesn't start
        using it.
        """
        if attempt.socket.fileno() >= 0:  # the node may just have stopped
            with optional(FEATURE, partial(self._give_up, attempt)):
                step(attempt)
        return False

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
        for link in [link for link, one in tuple(self._offers.items()) if not now < one.deadline]:
            self._fail_offer(link)
        waiting = [one.deadline for one in self._attempts.values()]
        waiting += [one.deadline for one in tuple(self._offers.values())]
        if waiting:
            self.alarm.set(min(waiting))
        self._stop_listening()

    def close(self) -> None:
        """Stop listening, and end all attempts."""
        self._is_closed = True
        for attempt in tuple(self._attempts.values()):
            self._end(attempt)
        for listener in self._all_listeners():
            self.engine.unwatch(listener.fileno())
        self.abandon()

    def abandon(self) -> None:
        """Close the sockets in a forked child process, without any effect on the sockets of the parent."""
        for listener in self._all_listeners():
            listener.close()
        for attempt in self._attempts.values():
            attempt.socket.close()
        self._listeners.clear()
        self._attempts.clear()
        self._offers.clear()
