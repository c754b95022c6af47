"""Resolves host names with the operating system, and SRV records with dnspython."""

from __future__ import annotations

import logging
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Final, TypeAlias

from zyre.core.own_addresses import is_address
from zyre.endpoint import Endpoint
from zyre.process.forks import on_fork

__all__ = [
    "AddressChoice", "is_address", "look_up", "look_up_in_background", "look_up_services", "resolve_in_background",
    "socket_address", "without_mapping",
]  # fmt: skip

#: Largest number of host names that are looked up at the same time. The number is limited because a look-up may take
#: many seconds, and peers can cause look-ups by the names in their messages.
_MAX_THREADS: Final = 8
#: Largest number of host names that wait to be looked up. Further names are dropped; the connection that needs them is
#: tried again later.
_MAX_PENDING_NAMES: Final = 1024

#: If a node connects to the same endpoint again within this many seconds, we conclude that its earlier attempt has
#: failed, and try the host's next address. This is well above the five seconds after which nodes retry.
_RETRY_WINDOW: Final = 15.0
#: Largest number of endpoints for which the latest attempt is remembered.
_MAX_ENDPOINTS: Final = 1024

_Listener: TypeAlias = Callable[[str, tuple[str, ...]], None]

_log = logging.getLogger("zyre")


def look_up(host: str) -> tuple[str, ...]:
    """Return the addresses of a host name, IPv4 first. Empty if the name is unknown. This may block for seconds."""
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        return ()
    addresses = dict.fromkeys(_with_interface(*entry[4]) for entry in found)
    return tuple(sorted(addresses, key=lambda address: ":" in address))


def _with_interface(address: str | int, port: int | bytes, flow: int = 0, scope: int = 0) -> str:
    """Add the interface name to a link-local IPv6 address, which cannot be reached without it."""
    if not scope:
        return str(address)
    try:
        return f"{str(address).partition('%')[0]}%{socket.if_indextoname(scope)}"
    except OSError:  # the interface is gone
        return str(address)


def socket_address(host: str, port: int) -> tuple[str, int] | tuple[str, int, int, int]:
    """The address of a port in the form that Python's sockets need. For a link-local IPv6 address, they need the number
    of the interface, and ignore its name."""
    address, _, interface = host.partition("%")
    if not interface:
        return host, port
    try:
        return address, port, 0, int(interface) if interface.isdigit() else socket.if_nametoindex(interface)
    except OSError:  # the interface is gone
        return address, port


class AddressChoice:
    """Chooses one of the addresses of a host name for each attempt to connect. A computer with several networks has
    several addresses, and perhaps only one of them can be reached.

    If the node tries the same endpoint again within 15 seconds, the previous attempt has probably failed, so the next
    address is used. But within the first ``grace_period`` seconds, the address stays the same, because a node may open
    two connections to one peer at the same time.
    """

    def __init__(self, grace_period: float = 0.0) -> None:
        self._grace_period = grace_period
        self._latest: dict[str, tuple[int, float]] = {}
        """For each endpoint, the number of the address that was tried last, and the time."""

    def next(self, endpoint: str, addresses: tuple[str, ...]) -> str:
        """Return the address to try now: the same as before, or another one if the latest attempt has failed."""
        if "127.0.0.1" in addresses and "::1" in addresses:  # localhost: few programs listen at ::1 only
            return "127.0.0.1"
        now = time.monotonic()
        number, at = self._latest.pop(endpoint, (0, now - _RETRY_WINDOW))
        number += self._grace_period <= now - at < _RETRY_WINDOW
        self._latest[endpoint] = number, now
        if len(self._latest) > _MAX_ENDPOINTS:
            del self._latest[next(iter(self._latest))]
        return addresses[number % len(addresses)]


def without_mapping(address: str) -> str:
    """Convert an IPv4 address in IPv6 notation (``::ffff:10.0.0.7``) to the usual notation. Sockets for both versions
    return such addresses. Any other address is returned unchanged.
    """
    return address.removeprefix("::ffff:") if "." in address else address


class _LookUps:
    """Looks up host names in a few threads. If several callers want one name at the same time, it is looked up once.

    libzmq must not look up names itself. It does so in its I/O thread, and a name server that does not answer would
    stop all messages of the process.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._listeners: dict[str, list[_Listener]] = {}
        """For each name that is being looked up, or waits for a thread, the functions that get the result."""
        self._queue: deque[str] = deque()
        self._threads = 0

    def add(self, host: str, on_resolved: _Listener) -> None:
        """Look up a name in another thread, and call ``on_resolved`` with the result in that thread."""
        with self._lock:
            if host in self._listeners:
                self._listeners[host].append(on_resolved)
                return
            if len(self._queue) >= _MAX_PENDING_NAMES:
                return
            self._listeners[host] = [on_resolved]
            self._queue.append(host)
            if self._threads == _MAX_THREADS:
                return
            self._threads += 1
        try:
            threading.Thread(target=self._run, name="zyre-resolve", daemon=True).start()
        except RuntimeError:  # The process has too many threads, or is exiting. The node retries the connection later.
            with self._lock:
                self._threads -= 1
                if host in self._queue:
                    self._queue.remove(host)
                    del self._listeners[host]

    def _run(self) -> None:
        while True:
            with self._lock:
                if not self._queue:
                    self._threads -= 1
                    return
                host = self._queue.popleft()
            addresses = look_up(host)
            with self._lock:
                listeners = self._listeners.pop(host)
            for tell in listeners:
                try:
                    tell(host, addresses)
                except Exception:
                    _log.exception("a defect of zyre, after the look-up of %s", host)


_look_ups = _LookUps()


def _forget_look_ups() -> None:
    """Forget all look-ups in a forked child process, because their threads exist only in the parent."""
    global _look_ups
    _look_ups = _LookUps()


on_fork(in_child=_forget_look_ups)


def resolve_in_background(host: str, on_resolved: _Listener) -> None:
    """Look up a host name in another thread, and call ``on_resolved(host, addresses)`` there.

    IPv4 addresses come first. If the name is unknown, there are no addresses. If too many look-ups are pending, or no
    thread can be started, the look-up is dropped and ``on_resolved`` is not called.
    """
    _look_ups.add(host, on_resolved)


def look_up_in_background(host: str, on_resolved: _Listener) -> None:
    """Look up a host name in another thread, and call ``on_resolved(host, addresses)`` there if the name is known.

    Does nothing if ``host`` is an address.
    """

    def pass_on(host: str, addresses: tuple[str, ...]) -> None:
        if addresses:
            on_resolved(host, addresses)

    if not is_address(host):
        resolve_in_background(host, pass_on)


def look_up_services(name: str) -> tuple[Endpoint, ...]:
    """Return the endpoints in the SRV records of a name (RFC 2782), the most preferred first. This may block for
    seconds.

    This function needs the library dnspython, because the operating system's functions do not return SRV records.
    """
    from dns import exception, resolver

    try:
        # Use the program's default resolver if it has one. Otherwise create a new resolver each time, because the name
        # servers change when the computer moves to another network.
        answers = (resolver.default_resolver or resolver.Resolver()).resolve(name, "SRV")
    except exception.DNSException, OSError:  # on Windows, the registry may list no name servers
        return ()
    records = sorted(answers, key=lambda record: (record.priority, -record.weight))
    return tuple(Endpoint("tcp", str(record.target).rstrip("."), record.port) for record in records)
