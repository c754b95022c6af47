"""Examines the network for ``zyre doctor``: sends test datagrams, listens to other nodes, and tries to connect to them.

The examination uses sockets of its own. They have no packet filter, so they also receive datagrams that the node's
socket drops. Other nodes ignore the test datagrams. This module only collects facts; ``findings.py`` draws the
conclusions.
"""

from __future__ import annotations

import errno
import os
import selectors
import socket
import time
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Final, cast

from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.engine.discovery.udp import open_udp, send_broadcast
from zyre.engine.network.dns_lookup import socket_address
from zyre.engine.network.interfaces import ChoiceReason, InterfaceChoice
from zyre.engine.network.local_network import is_denied
from zyre.engine.transport.descriptor_budget import budget
from zyre.errors import DecodeError
from zyre.wire.discovery.beacon import decode_beacon
from zyre.wire.discovery.beacon_request import is_request
from zyre.wire.discovery.envelope import open_envelope
from zyre.wire.discovery.sealed_beacon import sealed_uuid

__all__ = ["Echo", "NetworkFacts", "ReceivedBeacon", "Reach", "is_off", "listen", "reach", "used"]

#: First bytes of a test datagram. No implementation of the protocol takes a datagram with these bytes for a beacon.
_PROBE: Final = b"ZYP\x01"
_TOKEN_SIZE: Final = 16
_MAX_DATAGRAM_BYTES: Final = 2048
#: Number of test datagrams on each interface. There are several, because UDP may lose one or two.
_PROBES: Final = 3


@dataclass(frozen=True, slots=True)
class Echo:
    """The result of the test datagrams on one interface.

    ``error`` says why the datagrams could not be sent, and ``heard`` whether at least one came back. ``is_denied`` is
    true if the error suggests that macOS denies this program access to the local network.
    """

    interface: Interface
    error: str = ""
    heard: bool = False
    is_denied: bool = False


@dataclass(frozen=True, slots=True)
class ReceivedBeacon:
    """A beacon, the broadcast of another node: the node's UUID, its address and its TCP port. The port is None if the
    beacon is encrypted.
    """

    uuid: bytes
    address: str
    port: int | None


class Reach:
    """Possible results of an attempt to connect: the host accepts, refuses, or does not answer."""

    ANSWERS = "answers"
    REFUSES = "refuses"
    NOTHING = "nothing"


@dataclass(slots=True)
class NetworkFacts:
    """Everything that was observed on the network in ``seconds`` seconds."""

    port: int
    seconds: float
    envelope: bytes = b""
    """The first bytes of all broadcasts in the node's cluster. The examination ignores all other broadcasts, because
    the node itself reports other clusters.
    """
    considered: tuple[InterfaceChoice, ...] = ()
    restricted: bool = False
    carriers: dict[str, bool] = field(default_factory=dict)
    empty_bridges: frozenset[str] = frozenset()
    """Virtual switches to which nothing is connected, such as docker0 without containers. They have no carrier."""
    internal: frozenset[str] = frozenset()
    """Interfaces that lead only to containers and virtual machines of this computer."""
    port_error: str = ""
    echoes: list[Echo] = field(default_factory=list)
    heard: set[ReceivedBeacon] = field(default_factory=set)
    ports: dict[bytes, list[int]] = field(default_factory=dict)
    """For each node, the TCP ports in its beacons, in order of arrival. A node that restarted on another port has
    several.
    """
    owners: dict[tuple[str, int], list[bytes]] = field(default_factory=dict)
    """For each address and TCP port, the UUIDs of the nodes that announced it, in order of arrival."""
    reached: dict[str, str] = field(default_factory=dict)
    """The result of the attempt to connect to each endpoint: a value of Reach."""


def listen(facts: NetworkFacts) -> None:
    """Send test datagrams on every interface in use, and then receive all broadcasts for ``facts.seconds`` seconds."""
    interfaces = [one.interface for one in facts.considered if one.is_used and one.interface.broadcast]
    receiver = open_udp(socket.AF_INET)
    try:
        try:
            receiver.bind(("", facts.port))
        except OSError as error:
            facts.port_error = os.strerror(error.errno or 0)
            return
        tokens = {interface: os.urandom(_TOKEN_SIZE) for interface in interfaces}
        sent = [_send_probes(interface, facts.port, token) for interface, token in tokens.items()]
        back: set[bytes] = set()
        deadline = time.monotonic() + facts.seconds
        with selectors.DefaultSelector() as selector:  # not ``select()``, which accepts no file descriptor above 1023
            selector.register(receiver, selectors.EVENT_READ)
            # Keep reading after the deadline while datagrams are waiting. On a busy computer, this process may not have
            # been scheduled for most of the time.
            while selector.select(max(0.0, deadline - time.monotonic())):
                _read_datagram(receiver, facts, back)
        facts.echoes = [replace(echo, heard=tokens[echo.interface] in back) for echo in sent]
    finally:
        receiver.close()


def _send_probes(interface: Interface, port: int, token: bytes) -> Echo:
    """Send test datagrams on one interface."""
    try:
        for _ in range(_PROBES):
            send_broadcast(_PROBE + token, interface, port)
    except OSError as error:
        if error.errno in (errno.EPERM, errno.EACCES):
            return Echo(interface, "a firewall on this computer forbids it")
        return Echo(interface, os.strerror(error.errno or 0), is_denied=is_denied(error))
    return Echo(interface)


def _read_datagram(receiver: socket.socket, facts: NetworkFacts, back: set[bytes]) -> None:
    try:
        data, (address, _) = receiver.recvfrom(_MAX_DATAGRAM_BYTES)
    except OSError:
        return
    if data.startswith(_PROBE):
        back.add(data[len(_PROBE) :])
        return
    if is_request(data):  # a beacon request has addresses in place of a node's UUID
        return
    envelope, data = open_envelope(data)
    if envelope != facts.envelope:
        return
    sealed = sealed_uuid(data)
    if sealed is not None:
        facts.heard.add(ReceivedBeacon(sealed, address, None))
        return
    try:
        beacon = decode_beacon(data)
    except DecodeError:
        return
    if beacon.port:
        facts.heard.add(ReceivedBeacon(beacon.uuid, address, beacon.port))
        ports = facts.ports.setdefault(beacon.uuid, [])
        if ports[-1:] != [beacon.port]:
            ports.append(beacon.port)
        owners = facts.owners.setdefault((address, beacon.port), [])
        if owners[-1:] != [beacon.uuid]:
            owners.append(beacon.uuid)


def reach(endpoints: Iterable[str], timeout: float = 1.0) -> dict[str, str]:
    """Try to connect to all TCP endpoints in parallel, for up to ``timeout`` seconds. Returns a value of Reach for
    each. If the process runs short of file descriptors, the remaining endpoints are missing from the result.
    """
    found: dict[str, str] = {}
    with selectors.DefaultSelector() as selector:
        for text in dict.fromkeys(endpoints):
            endpoint = Endpoint.parse(text)
            if not endpoint.is_tcp:
                continue
            if not budget.take(1):  # without free descriptors, libzmq would abort the process
                break
            found[text] = Reach.NOTHING
            connection = socket.socket(socket.AF_INET6 if endpoint.is_ipv6 else socket.AF_INET, socket.SOCK_STREAM)
            connection.setblocking(False)
            try:
                error = connection.connect_ex(socket_address(endpoint.host, endpoint.port))
            except OSError as problem:
                error = problem.errno or errno.EHOSTUNREACH
            if error in (0, errno.EINPROGRESS, errno.EWOULDBLOCK):
                selector.register(connection, selectors.EVENT_WRITE, text)
            else:
                found[text] = _reach_of(error)
                connection.close()
        deadline = time.monotonic() + timeout
        while selector.get_map() and (ready := selector.select(max(0.0, deadline - time.monotonic()))):
            for key, _ in ready:
                connection = cast(socket.socket, key.fileobj)
                found[key.data] = _reach_of(connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
                selector.unregister(connection)
                connection.close()
        for key in tuple(selector.get_map().values()):
            cast(socket.socket, key.fileobj).close()
    budget.give(len(found))
    return found


def _reach_of(error: int) -> str:
    if not error:
        return Reach.ANSWERS
    return Reach.REFUSES if error == errno.ECONNREFUSED else Reach.NOTHING


def used(facts: NetworkFacts) -> list[Interface]:
    """The interfaces that the node uses."""
    return [one.interface for one in facts.considered if one.is_used]


def is_off(one: InterfaceChoice) -> bool:
    """Whether an interface would be used if it were switched on."""
    return one.why is ChoiceReason.DOWN and not one.interface.is_loopback
