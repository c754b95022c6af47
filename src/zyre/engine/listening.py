"""Chooses the TCP port and the addresses at which a node accepts connections.

A node that uses all network interfaces listens at the wildcard address, and so also on interfaces that are added later.
If the user has selected interfaces, the node listens at their addresses, also after these have changed.

A node takes the first port of its range that wasn't used during the last minute. The kernel remembers such ports
through their connections in TIME_WAIT (RFC 9293, 3.6.1). The same goes for the encrypted port that belongs to it.
This has three effects:

- A node that was stopped for longer usually gets its old port again, which may be listed in the configuration of
  other nodes or in firewall rules.
- A node that restarts right after a crash gets the next port. Peers are still trying to connect to the old one, and
  zyre.js and zeromq-pyre would mistake a new node on that port for the crashed one.
- Short programs that follow each other get different ports. A peer removes a node as soon as another one appears at
  its port, and would drop the messages that it has not read yet.

With a fixed port, zyre.js and zeromq-pyre may not reach a node that restarts right after a crash, until their old
connection expires. And whenever a port is reused, a best-effort message that was in flight when its receiver exited can
reach the next program that listens there.
"""

from __future__ import annotations

import errno
import socket
import sys
from collections.abc import Collection, Iterable, Sequence
from typing import Final

import zmq

from zyre.config import NodeConfig, peer_ports
from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.errors import AddressInUse, NetworkError
from zyre.support import rebind

__all__ = [
    "Listener",
    "bind_again",
    "bind_alone",
    "bind_first",
    "cannot_bind",
    "is_in_use",
    "listen_again",
    "listening_host",
    "wanted_endpoints",
    "was_used_lately",
    "paired_endpoints",
]

_EVERY_ADDRESS: Final = "*"
_LOOPBACK: Final = "127.0.0.1"

#: libzmq releases an endpoint asynchronously, so binding it again right afterwards may fail. We retry for this many
#: seconds. The time is short because the node can't receive messages while it retries.
_REBIND_TIMEOUT: Final = 0.2


def listening_host(interfaces: Collection[Interface], restricted: bool) -> str:
    """Return the host part of the endpoint that a node binds.

    This is normally ``*``. If the user has restricted the node to interfaces with a single IPv4 address, it is that
    address. If the selected interface doesn't exist yet, it is the loopback address.
    """
    if restricted and not interfaces:
        return _LOOPBACK
    addresses = [interface.address for interface in interfaces if not interface.is_ipv6]
    return addresses[0] if restricted and len(addresses) == 1 else _EVERY_ADDRESS


def wanted_endpoints(config: NodeConfig, host: str, beacon_port: int) -> list[str]:
    """Return the endpoints that a node tries to bind, in order of preference. ``host`` is an IPv4 address or ``*``."""
    if config.endpoint is not None:
        return [config.endpoint]
    if config.peer_port:
        return [f"tcp://{host}:{config.peer_port}"]
    ports = peer_ports(beacon_port)
    # Paired peers close their connections to the plain port themselves, so only the encrypted port shows their use.
    pairs = zip(ports, reversed(ports), strict=True)
    unused = next((pair[0] for pair in pairs if not any(was_used_lately(host, port) for port in pair)), "*")
    return [f"tcp://{host}:{port}" for port in dict.fromkeys((unused, *ports, "*"))]


def paired_endpoints(config: NodeConfig, bound: Endpoint, beacon_port: int) -> list[str]:
    """Return the endpoints that a node tries for its encrypted port, given the plain one.

    The encrypted ports are counted from the end of the range, so that the first nodes of a computer keep the first
    ports, which people type. A node takes the mirror image of its plain port. All nodes of a user have the same key, so
    if a new node took the encrypted port of a crashed one, it would get the connections that are meant for that one.
    """
    if not bound.is_tcp:
        return [bound.encrypted_address.text]
    if config.paired_port:
        return [Endpoint("tcp", bound.host, config.paired_port).text]
    ports = peer_ports(beacon_port)[::-1]
    mirrored = [ports[bound.port - beacon_port]] if bound.port in ports else []
    unused = next((port for port in ports if not was_used_lately("*", port)), 0)
    return [Endpoint("tcp", bound.host, port).text for port in dict.fromkeys((*mirrored, unused, 0))]


def was_used_lately(host: str, port: int) -> bool:
    """Whether a TCP port is in use, or was in use during the last minute. ``host`` is an IPv4 address or ``*``."""
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        if sys.platform == "win32":  # without this option, Windows lets two programs listen at one port
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_EXCLUSIVEADDRUSE, 1)
        try:
            probe.bind(("" if host == _EVERY_ADDRESS else host, port))
        except OSError as error:
            return is_in_use(error)
    return False


def is_in_use(error: OSError | zmq.ZMQError) -> bool:
    """Whether binding failed because another socket has the address.

    Windows has two more error numbers for this case: libzmq defines its own EADDRINUSE there, and EACCES means that
    another program has bound the port exclusively.
    """
    return error.errno in (errno.EADDRINUSE, zmq.EADDRINUSE) or (
        sys.platform == "win32" and error.errno == errno.EACCES
    )


def bind_alone(listener: zmq.Socket[bytes], place: str) -> None:
    """Bind a socket, unless another listener has the same port on an overlapping address, such as the wildcard address.
    Raises ZMQError.
    """
    endpoint = Endpoint.parse(place)

    def bind(place: str) -> None:
        try:
            refuse_overlap(endpoint.host, endpoint.port)
        except OSError as error:
            raise zmq.ZMQError(error.errno) from error
        listener.bind(place)

    rebind.bind(bind, place)


def bind_first(inbox: zmq.Socket[bytes], wanted: Sequence[str]) -> None:
    """Bind a socket to the first endpoint that is free. Raises AddressInUse or NetworkError if none is free."""
    for place in wanted:
        try:
            inbox.ipv6 = _is_ipv6(place)
            bind_alone(inbox, place)
            return
        except zmq.ZMQError as error:  # the endpoint is in use, or not permitted
            last = error
        finally:
            # Turn IPv6 off again. With this option, libzmq would report IPv4 addresses in IPv6 notation.
            inbox.ipv6 = False
    if is_in_use(last):
        raise AddressInUse(wanted[-1]) from last
    raise cannot_bind(wanted[-1], last) from last


def cannot_bind(place: str, error: zmq.ZMQError) -> NetworkError:
    """Build the exception for a bind that failed for a reason other than "address in use"."""
    endpoint, why = Endpoint.parse(place), str(error.strerror)
    if endpoint.is_tcp and error.errno in (errno.EADDRNOTAVAIL, zmq.EADDRNOTAVAIL, errno.ENODEV):
        everywhere = Endpoint("tcp", "*", endpoint.port)
        why = f"this computer has no address {endpoint.host} at present; '{everywhere}' uses all its addresses"
    elif error.errno == zmq.EPROTONOSUPPORT:
        why = f"libzmq has no {endpoint.transport} transport on this system; use tcp://127.0.0.1:PORT"
    return NetworkError(f"{place} cannot be bound: {why}")


class Listener:
    """The endpoints at which a node accepts connections. If ``follows`` is true, they track the addresses of the
    node's network interfaces.

    Any thread may call ``follow``. Only the thread that reads the socket may call ``adjust``.
    """

    def __init__(self, inbox: zmq.Socket[bytes], wanted: Sequence[str], *, follows: bool) -> None:
        """Bind ``inbox``, the socket for incoming messages, to the first free endpoint. Raises AddressInUse or
        NetworkError.
        """
        bind_first(inbox, wanted)
        place = _last_endpoint(inbox)
        self.bound = Endpoint.parse(place)
        """The endpoint that was bound first. All other endpoints have the same port."""
        self._follows = follows and self.bound.is_tcp
        self._inbox = inbox
        self._places = {self.bound.host: place}
        """The bound endpoints by address, exactly as libzmq reports them in ``LAST_ENDPOINT``."""
        self._wanted = frozenset(self._places)

    @property
    def places(self) -> tuple[str, ...]:
        """The bound endpoints, exactly as libzmq reports them in ``LAST_ENDPOINT``."""
        return tuple(self._places.values())

    def endpoint_at(self, host: str) -> Endpoint:
        """The endpoint of the node after a change of its interfaces. ``host`` is the new result of
        ``listening_host``.
        """
        return Endpoint("tcp", host, self.bound.port) if self._follows and not self.bound.any_host else self.bound

    def follow(self, interfaces: Iterable[Interface]) -> None:
        """Listen at the addresses of these interfaces. This takes effect with the next call of ``adjust``.

        If the node listens at the IPv4 wildcard address, it only adds the IPv6 addresses of the interfaces.
        """
        if not self._follows:
            return
        if self.bound.any_host:
            self._wanted = frozenset((self.bound.host, *(one.address for one in interfaces if one.is_ipv6)))
        else:
            self._wanted = frozenset(one.address for one in interfaces) or self._wanted

    @property
    def is_fixed(self) -> bool:
        """Whether the program has chosen a single address or path. The node then keeps it, even if the network
        interfaces change.
        """
        return not self._follows and not self.bound.any_host

    @property
    def is_complete(self) -> bool:
        """Whether all wanted addresses are bound. If not, call ``adjust`` again later: the system may still be checking
        whether an IPv6 address is unique, or another program may use the port there.
        """
        return self._wanted <= self._places.keys()

    def adjust(self) -> None:
        """Bind new addresses. When all wanted addresses are bound, release the IPv4 addresses that are gone. IPv6
        addresses are kept, because an IPv6 address returns together with its interface.
        """
        for address in self._wanted - self._places.keys():
            try:
                self._inbox.ipv6 = ":" in address
                self._inbox.bind(str(Endpoint("tcp", address, self.bound.port)))
            except zmq.ZMQError:
                continue
            finally:
                self._inbox.ipv6 = False
            self._places[address] = _last_endpoint(self._inbox)
        gone = [address for address in self._places.keys() - self._wanted if ":" not in address]
        for address in gone if self.is_complete else ():
            self._inbox.unbind(self._places.pop(address))

    def announce_release(self) -> None:
        """Record that this process is about to release the node's port. Call this before closing the socket.

        libzmq closes sockets asynchronously. With this record, a node that starts right afterwards retries its bind
        until the port is free.
        """
        rebind.leave(self.places[0])


def _last_endpoint(inbox: zmq.Socket[bytes]) -> str:
    return inbox.get_string(zmq.LAST_ENDPOINT).rstrip("\0")


def _is_ipv6(place: str) -> bool:
    return Endpoint.parse(place).is_ipv6


def listen_again(inbox: zmq.Socket[bytes], places: Iterable[str]) -> bool:
    """Rebind a socket to the endpoints in ``places``, so that new connections use its current encryption keys.

    libzmq reads the keys when a socket is bound, and ignores later changes. Returns False if an endpoint is still in
    use; the caller must then try again later.
    """
    outcomes = [bind_again(inbox, place, ipv6=_is_ipv6(place)) for place in places]
    return all(outcomes)


def bind_again(inbox: zmq.Socket[bytes], place: str, *, ipv6: bool) -> bool:
    """Release one endpoint, and bind it again. Returns False if it is still in use."""
    rebind.leave(place)
    try:
        inbox.unbind(place)
    except zmq.ZMQError:  # an earlier attempt has already released the endpoint
        pass
    inbox.ipv6 = ipv6
    try:
        rebind.bind(inbox.bind, place, _REBIND_TIMEOUT)
    except zmq.ZMQError:
        return False
    else:
        return True
    finally:
        inbox.ipv6 = False
