"""Liveness probes: checks with a plain TCP connection whether a peer's process still runs and responds.

    refused                          no process listens: report LinkRefused
    accepted, then data arrives      libzmq has sent its greeting: report LinkAnswered
    accepted, then closed            the process is shutting down: report LinkRefused
    accepted, then nothing           the process is suspended: report nothing while that lasts
    no reply                         the host is unreachable: report nothing

Host names are looked up each time, because their addresses may change. If a name has several addresses, LinkRefused is
reported only after all of them were tried.

The peer's libzmq sees a connection without a handshake, and does not report it to the peer's program.
"""

from __future__ import annotations

import errno
import selectors
import socket
from collections.abc import Callable
from functools import partial
from typing import Any

from zyre.core.effects import LinkAnswered, LinkRefused, Report
from zyre.core.own_addresses import is_address
from zyre.endpoint import Endpoint
from zyre.engine.background_thread import Engine
from zyre.engine.network.dns_lookup import look_up_in_background, socket_address
from zyre.engine.transport.retry_limit import shared_retry_limit

__all__ = ["Prober", "Probes", "socket_for"]

#: Results of ``connect_ex`` that do not mean a failure: the connection is open, or is being opened.
_IN_PROGRESS = (0, errno.EINPROGRESS, errno.EAGAIN, errno.EWOULDBLOCK)
#: Errors which say that no process listens. ENOENT occurs with ipc endpoints: their file is deleted when the process
#: ends.
_REFUSED = (errno.ECONNREFUSED, errno.ECONNRESET, errno.ENOENT)


class Probes:
    """The probes (test connections) of one node. Each link to a peer has at most one. Not thread-safe."""

    def __init__(self) -> None:
        self._sockets: dict[int, socket.socket] = {}

    def begin(self, link: int, endpoint: Endpoint) -> Report | int | None:
        """Start to connect to ``endpoint``. Returns a report if the result is known at once, otherwise the file
        descriptor to watch.

        Returns None if the endpoint cannot be tested, for example because it has a host name, or because the process
        has no file descriptor left.
        """
        self.end(link)
        try:
            made = socket_for(endpoint)
        except OSError:
            return None
        if made is None:
            return None
        probe, address = made
        probe.setblocking(False)
        error = probe.connect_ex(address)
        # If the endpoint is on this computer, the connection may already have been refused. Check for that error now,
        # instead of waiting for the selector.
        if error in _IN_PROGRESS:
            error = probe.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if not error:
            self._sockets[link] = probe
            return probe.fileno()
        probe.close()
        return LinkRefused(link) if error in _REFUSED else None

    def poll(self, link: int) -> Report | bool:
        """Check the probe of a link without blocking. Returns LinkAnswered or LinkRefused if there is a result.
        Otherwise returns True if the probe is still pending, and False if it has failed without a result or doesn't
        exist.
        """
        probe = self._sockets.get(link)
        if probe is None:
            return False
        error = probe.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if error:
            return LinkRefused(link) if error in _REFUSED else False
        try:
            return LinkAnswered(link) if probe.recv(1) else LinkRefused(link)
        except BlockingIOError, InterruptedError:
            return True
        except ConnectionResetError:
            return LinkRefused(link)
        except OSError as failure:
            # On some systems, ``recv`` fails with ENOTCONN while the connection is still being opened. The probe is
            # then still pending.
            return failure.errno == errno.ENOTCONN

    def is_connected(self, link: int) -> bool:
        """Whether the test connection was accepted."""
        try:
            return self._sockets[link].getpeername() is not None
        except OSError:
            return False

    def end(self, link: int) -> int | None:
        """Close a test connection. Returns its former file descriptor."""
        probe = self._sockets.pop(link, None)
        if probe is None:
            return None
        descriptor = probe.fileno()
        probe.close()
        return descriptor

    def open(self) -> tuple[int, ...]:
        """Return the numbers of the links that are being tested."""
        return tuple(self._sockets)

    def descriptor(self, link: int) -> int | None:
        """The file descriptor to watch for the result of a test."""
        probe = self._sockets.get(link)
        return None if probe is None else probe.fileno()


class Prober:
    """Runs probes (test connections to peers) in the engine's background thread, and reports their results."""

    def __init__(self, report: Callable[[Report], None], engine: Engine) -> None:
        self.engine = engine
        self._report = report
        self._probes = Probes()
        self._asked: set[int] = set()
        self._connecting: set[int] = set()
        """Links for which the test connection is not accepted yet."""

    def begin(self, link: int, endpoint: str) -> None:
        """Start to test the endpoint of a link to a peer. Any thread may call this."""
        self._asked.add(link)
        asked = Endpoint.parse(endpoint)
        if asked.is_tcp and not is_address(asked.host):
            look_up_in_background(asked.host, partial(self._on_addresses, link, asked.port))
        else:
            self.engine.call_soon(partial(self._begin, link, (asked,)))

    def _on_addresses(self, link: int, port: int, host: str, addresses: tuple[str, ...]) -> None:
        """Test the addresses of a host name one after the other, IPv4 first, as libzmq does. Called in the thread that
        has looked up the name.
        """
        ordered = sorted(addresses, key=lambda address: ":" in address)
        endpoints = tuple(Endpoint("tcp", address, port) for address in ordered)
        self.engine.call_soon(partial(self._begin, link, endpoints))

    def forget(self, link: int) -> None:
        """Stop the test of a link that was closed. Any thread may call this."""
        if link in self._asked:
            self._asked.discard(link)
            self.engine.call_soon(partial(self._end, link))

    def close(self) -> None:
        """Stop all tests. This runs in the engine's background thread."""
        self._asked.clear()
        for link in self._probes.open():
            self._end(link)

    def abandon(self) -> None:
        """In a forked child process, close the copies of the test connections."""
        for link in self._probes.open():
            self._probes.end(link)

    def _begin(self, link: int, endpoints: tuple[Endpoint, ...], refused: bool = False) -> None:
        """Test the first of the endpoints. ``refused`` tells whether an earlier endpoint has refused the connection."""
        if link not in self._asked:
            return
        self._end(link)
        begun = self._probes.begin(link, endpoints[0])
        if isinstance(begun, int):
            # wait until the socket is writable, because on Windows nothing else shows a refused connection
            self.engine.watch(begun, partial(self._poll, link, endpoints, refused), selectors.EVENT_WRITE)
            self._connecting.add(link)
            if endpoints[0].is_tcp:
                shared_retry_limit(self.engine).add((self, link), endpoints[0])
        else:
            self._go_on(link, endpoints, refused, begun)

    def _poll(self, link: int, endpoints: tuple[Endpoint, ...], refused: bool) -> bool:
        shown = self._probes.poll(link)
        if shown is not True:
            self._end(link)
            self._go_on(link, endpoints, refused, shown)
        elif link in self._connecting and self._probes.is_connected(link):
            self._on_connected(link)
            descriptor = self._probes.descriptor(link)
            if descriptor is not None:
                self.engine.unwatch(descriptor)
                self.engine.watch(descriptor, partial(self._poll, link, endpoints, refused))
        return False

    def _go_on(self, link: int, endpoints: tuple[Endpoint, ...], refused: bool, shown: Report | bool | None) -> None:
        if isinstance(shown, LinkAnswered):
            self._report(shown)
            return
        refused = refused or isinstance(shown, LinkRefused)
        if endpoints[1:]:
            self._begin(link, endpoints[1:], refused)
        elif refused:
            self._report(LinkRefused(link))

    def _on_connected(self, link: int) -> None:
        self._connecting.discard(link)
        shared_retry_limit(self.engine).discard((self, link))

    def _end(self, link: int) -> None:
        if link in self._connecting:
            self._on_connected(link)
        descriptor = self._probes.descriptor(link)
        if descriptor is not None:
            self.engine.unwatch(descriptor)
            self._probes.end(link)


def socket_for(endpoint: Endpoint) -> tuple[socket.socket, Any] | None:
    """Return a new socket for a connection to an endpoint, and the address to connect to. Returns None if a plain
    connection to this endpoint is impossible. Raises OSError if the process has no file descriptor left.
    """
    if endpoint.transport == "ipc" and hasattr(socket, "AF_UNIX"):
        path = "\0" + endpoint.host[1:] if endpoint.host.startswith("@") else endpoint.host
        return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM), path
    if not endpoint.is_tcp:
        return None
    if not is_address(endpoint.host):
        return None
    family = socket.AF_INET6 if endpoint.is_ipv6 else socket.AF_INET
    return socket.socket(family, socket.SOCK_STREAM), socket_address(endpoint.host, endpoint.port)
