"""The sockets with which a node examines the path to another node: sends test datagrams, tries to connect, and receives
what the other node sends.

Test datagrams go to the beacon port, which the nodes on this computer use too. The system delivers a unicast datagram
to only one of the sockets on a port, and prefers a socket that is bound to the destination address. So ``Station``
binds a socket to each address of this computer. Test datagrams then arrive there, and not at a node, which would drop
them.
"""

from __future__ import annotations

import errno
import logging
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from zyre.config import DISCOVERY_PORT
from zyre.core.own_addresses import Interface
from zyre.doctor.examination import ROUNDS, Examination, Shot
from zyre.doctor.messages import Probe, decode_small
from zyre.doctor.report import LARGE, MULTICAST, EndReport, Reply
from zyre.engine.discovery.beacon_sockets import Datagram
from zyre.engine.discovery.multicast import IPV4_GROUP, IPV6_GROUP
from zyre.engine.discovery.udp import open_udp
from zyre.engine.listening import is_in_use
from zyre.engine.network.dns_lookup import socket_address
from zyre.engine.network.interfaces import list_interfaces
from zyre.errors import DecodeError, NetworkError
from zyre.identity import PeerId
from zyre.support.system.selecting import ready_keys
from zyre.wire.discovery.beacon import decode_beacon
from zyre.wire.discovery.beacon_request import is_request
from zyre.wire.discovery.envelope import open_envelope
from zyre.wire.discovery.sealed_beacon import sealed_uuid

__all__ = ["Station", "mtu_of"]

_MAX_DATAGRAM_BYTES: Final = 65535
_MAX_INTERFACES: Final = 8
#: After sending its last test datagrams, an examination keeps listening for this fraction of its duration.
_FINAL_WAIT_FRACTION: Final = 0.25
#: Bytes of the IPv4 and the UDP header.
_HEADER_BYTES: Final = 28
_USUAL_MTU: Final = 1500
#: Maximum number of datagrams to read from a socket in one call.
_MAX_DATAGRAMS_PER_READ: Final = 64
#: ioctl and socket options of Linux, which Python's socket module does not name.
_SIOCGIFMTU, _IP_MTU_DISCOVER, _IP_PMTUDISC_PROBE = 0x8921, 10, 3

_IP_RECVTTL: Final = 12
#: The initial TTLs that operating systems use. A datagram that arrives with any other TTL has crossed a router.
_FIRST_TTLS: Final = (64, 128, 255)
#: Maximum number of nodes that we remember because their beacons have crossed a router.
_MAX_ROUTED_SENDERS: Final = 16

_FORBIDDEN: Final = (errno.EPERM, errno.EACCES)

_log = logging.getLogger("zyre")


@dataclass(slots=True)
class _Run:
    """An examination that is going on."""

    examination: Examination
    seconds: float
    on_done: Callable[[EndReport], object]
    rounds: list[float] = field(default_factory=list)
    ends_at: float = 0.0
    failures: int = 0
    connections: list[socket.socket] = field(default_factory=list)


class Station:
    """Runs path examinations in a background thread, which ends when it has nothing to do or the node has stopped.

    ``on_datagram(data, source)`` is called with the doctor's own messages, such as requests. The station's sockets also
    intercept unicast beacons that are meant for the node, and hand these to ``on_beacon``.
    """

    def __init__(
        self,
        port: int,
        on_datagram: Callable[[bytes, tuple[str, int]], object],
        on_beacon: Callable[[Datagram], object],
        is_over: Callable[[], bool],
    ) -> None:
        self._ports = tuple(dict.fromkeys((port, DISCOVERY_PORT))) if port else ()
        """The UDP ports to listen on: the node's beacon port, and the default port. Two nodes with different beacon
        ports can then still talk on the default port, and find out about the mismatch.
        """
        self._ways: dict[tuple[str, int], socket.socket] = {}
        """For each sender of a request, the socket on which the request arrived. The reply leaves through
        that socket.
        """
        self.error = ""
        """Why the latest examination ended early; empty if it did not."""
        self._on_datagram, self._on_beacon, self._is_over = on_datagram, on_beacon, is_over
        self._lock = threading.Lock()
        self._new: list[_Run] = []
        self._runs: list[_Run] = []
        self._forwarded: dict[str, str] = {}
        self._open_until = 0.0
        self._is_running = False
        self._port_taken = False
        self._selector: selectors.BaseSelector

    def begin(self, examination: Examination, seconds: float, on_done: Callable[[EndReport], object]) -> None:
        """Begin an examination. ``on_done`` gets this end's report, in the background thread."""
        self._start(_Run(examination, seconds, on_done), time.monotonic() + seconds)

    def keep_open(self, seconds: float) -> None:
        """Keep the sockets open for at least ``seconds``, to receive requests and results of other nodes."""
        self._start(None, time.monotonic() + seconds)

    def take_forwarded(self) -> dict[str, str]:
        """Return the nodes with beacons that have crossed a router since the last call, as {UUID: source address}."""
        forwarded, self._forwarded = self._forwarded, {}
        return dict(forwarded)

    def reply(self, data: bytes, source: tuple[str, int]) -> bool:
        """Send a reply through the socket on which the request arrived. Returns False if that socket is not known."""
        receiver = self._ways.pop(source, None)
        if receiver is None:
            return False
        try:
            receiver.sendto(data, source)
        except OSError:  # the other node will retransmit its request
            pass
        return True

    def _start(self, run: _Run | None, until: float) -> None:
        self.error = ""
        with self._lock:
            if run is not None:
                self._new.append(run)
            self._open_until = max(self._open_until, until)
            if not self._is_running:
                self._is_running = True
                threading.Thread(target=self._work, name="zyre-doctor", daemon=True).start()

    # -- the background thread ---------------------------------------------------------------------------------------

    def _work(self) -> None:
        try:
            while self._has_work():
                self._examine()
        except OSError as error:  # for example, this process can open no more files
            self.error = error.strerror or str(error)
            _log.warning("the network cannot be examined for zyre doctor: %s", self.error)
            with self._lock:
                self._is_running = False
                self._new.clear()
        except BaseException:
            with self._lock:
                self._is_running = False
            raise

    def _has_work(self) -> bool:
        """Return whether the background thread must go on, and mark it as ended if not.

        Close the selector and all sockets before this call. As soon as the thread is marked as ended, the next
        examination may start a new thread, which overwrites the same attributes.
        """
        with self._lock:
            self._is_running = (bool(self._new) or time.monotonic() < self._open_until) and not self._is_over()
            return self._is_running

    def _examine(self) -> None:
        with selectors.DefaultSelector() as self._selector:
            sockets = self._open_sockets()
            try:
                while self._goes_on():
                    for key in ready_keys(self._selector, 0.05):
                        key.data()
                    now = time.monotonic()
                    for run in tuple(self._runs):
                        self._advance(run, now)
            finally:
                for run in self._runs:
                    self._close(run)
                self._runs.clear()
                self._ways.clear()
                for one in sockets:
                    one.close()

    def _goes_on(self) -> bool:
        with self._lock:
            new, self._new = self._new, []
            self._runs += new
            goes_on = (bool(self._runs) or time.monotonic() < self._open_until) and not self._is_over()
        for run in new:
            self._prepare(run)
        return goes_on

    def _open_sockets(self) -> list[socket.socket]:
        """Open a socket for broadcasts and multicasts, and one for each address."""
        try:
            own = [one for one in list_interfaces() if not one.is_ipv6 and not one.is_loopback][:_MAX_INTERFACES]
        except NetworkError:
            own = []
        opened: list[socket.socket] = []
        self._port_taken = False
        places = [(address, port) for port in self._ports for address in ("", *(one.address for one in own))]
        for address, port in places:
            receiver = open_udp(socket.AF_INET)
            try:
                receiver.bind((address, port))
            except OSError as error:
                receiver.close()
                self._port_taken |= is_in_use(error) and port == self._ports[0]
                continue
            opened.append(receiver)
            self._selector.register(receiver, selectors.EVENT_READ, lambda receiver=receiver: self._read(receiver))
            if not address:
                self._join_groups(receiver, own)
            elif sys.platform == "linux":
                with suppress(OSError):  # without the TTL, we just cannot tell whether a datagram has crossed a router
                    receiver.setsockopt(socket.IPPROTO_IP, _IP_RECVTTL, 1)
        return opened + self._open_ipv6_sockets()

    def _open_ipv6_sockets(self) -> list[socket.socket]:
        """Open a socket for IPv6 multicasts on each port. The node's own socket still gets its copy of each
        multicast.
        """
        opened = []
        for port in self._ports if socket.has_ipv6 else ():
            try:
                receiver = open_udp(socket.AF_INET6)
            except OSError:  # this computer has no IPv6
                break
            try:
                receiver.bind(("::", port))
            except OSError:
                receiver.close()
                continue
            opened.append(receiver)
            self._selector.register(receiver, selectors.EVENT_READ, lambda receiver=receiver: self._read_ipv6(receiver))
        return opened

    def _join_groups(self, receiver: socket.socket, own: list[Interface]) -> None:
        for one in own:
            membership = socket.inet_aton(IPV4_GROUP) + socket.inet_aton(one.address)
            try:
                receiver.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
            except OSError:  # the interface has no multicast
                pass

    def _read(self, receiver: socket.socket) -> None:
        for _ in range(_MAX_DATAGRAMS_PER_READ):
            try:
                data, source, is_forwarded = _receive(receiver)
            except OSError:
                return
            if data[:3] != b"ZYD":
                # the node gets its own copy of broadcasts, but we have taken this unicast from it
                if receiver.getsockname()[0] != "0.0.0.0":
                    self._on_beacon((data, source))
                if is_forwarded and len(self._forwarded) < _MAX_ROUTED_SENDERS and (uuid := _sender_of(data)):
                    self._forwarded[str(PeerId.parse(uuid))] = source[0]
                continue
            try:
                probe = decode_small(data)
            except DecodeError:
                probe = None
            if isinstance(probe, Probe):
                for examination in self._examinations(probe):
                    examination.on_probe(probe, source[0])
            else:
                self._ways[source] = receiver
                self._on_datagram(data, source)

    def _read_ipv6(self, receiver: socket.socket) -> None:
        for _ in range(_MAX_DATAGRAMS_PER_READ):
            try:
                data, (address, _, _, scope) = receiver.recvfrom(_MAX_DATAGRAM_BYTES)
                probe = decode_small(data)
                source = f"{address.partition('%')[0]}%{socket.if_indextoname(scope)}"
            except DecodeError:
                continue
            except OSError:
                return
            if isinstance(probe, Probe):
                for examination in self._examinations(probe):
                    examination.on_ipv6_probe(probe, source)

    def _examinations(self, probe: Probe) -> list[Examination]:
        return [run.examination for run in self._runs if run.examination.identity == probe.examination]

    # -- one examination ---------------------------------------------------------------------------------------------

    def _prepare(self, run: _Run) -> None:
        now = time.monotonic()
        run.rounds = [now + share * run.seconds for share in ROUNDS]
        run.ends_at = now + run.seconds
        run.failures = _retransmission_failures()

    def _advance(self, run: _Run, now: float) -> None:
        if run.rounds and now >= run.rounds[0]:
            run.rounds.pop(0)
            # on a busy computer a round can be late, so leave time after it
            run.ends_at = max(run.ends_at, now + _FINAL_WAIT_FRACTION * run.seconds)
            for shot in run.examination.shots():
                run.examination.on_sent(shot.kind, _send(shot, run.examination.other.port))
            for link, data in run.examination.ipv6_shots():
                _send_by_ipv6(data, link, run.examination.other.port)
            if not run.examination.tcp:
                for target in run.examination.targets:
                    self._connect(run, target)
        for source, is_tried in run.examination.ipv6_sources.items():
            if not is_tried:
                run.examination.ipv6_sources[source] = True
                self._connect(run, source)
        if now >= run.ends_at and not run.rounds:
            self._runs.remove(run)
            self._close(run)
            run.on_done(self._result(run))

    def _connect(self, run: _Run, target: str) -> None:
        """Try to connect to the node at the other end, at one of its addresses."""
        port, is_ipv6 = run.examination.other.tcp_port, ":" in target
        if not port:
            return
        connection = socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_STREAM)
        connection.setblocking(False)
        run.connections.append(connection)
        run.examination.on_tcp(Reply.NOTHING, is_ipv6=is_ipv6)
        try:
            error = connection.connect_ex(socket_address(target, port))
        except OSError:  # the interface is gone
            return
        if error in (0, errno.EINPROGRESS, errno.EWOULDBLOCK):
            self._selector.register(
                connection, selectors.EVENT_WRITE, lambda: self._on_connected(run, connection, is_ipv6=is_ipv6)
            )

    def _on_connected(self, run: _Run, connection: socket.socket, *, is_ipv6: bool) -> None:
        error = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        self._selector.unregister(connection)
        if error in (0, errno.ECONNREFUSED):
            run.examination.on_tcp(Reply.REFUSES if error else Reply.ANSWERS, is_ipv6=is_ipv6)

    def _result(self, run: _Run) -> EndReport:
        is_silent = run.examination.tcp == Reply.NOTHING
        return run.examination.report(
            port_taken=self._port_taken,
            tcp_unsent=is_silent and _retransmission_failures() > run.failures,
        )

    def _close(self, run: _Run) -> None:
        for connection in run.connections:
            if connection.fileno() in self._selector.get_map():
                self._selector.unregister(connection)
            connection.close()


def _retransmission_failures() -> int:
    """Number of TCP packets that the system could not send again, because a packet filter on this computer dropped
    them. 0 if the system does not count them (proc(5), /proc/net/netstat).
    """
    try:
        with open("/proc/self/net/netstat") as file:
            lines = [line.split() for line in file]
    except OSError:
        return 0
    for names, values in zip(lines[::2], lines[1::2], strict=False):
        if "TCPRetransFail" in names:
            return int(values[names.index("TCPRetransFail")])
    return 0


def _receive(receiver: socket.socket) -> tuple[bytes, tuple[str, int], bool]:
    """Read a datagram, its source, and whether it is known to have passed a router."""
    if sys.platform != "linux":
        return *receiver.recvfrom(_MAX_DATAGRAM_BYTES), False
    data, extras, _, source = receiver.recvmsg(_MAX_DATAGRAM_BYTES, socket.CMSG_SPACE(4))
    ttls = [int.from_bytes(value, sys.byteorder) for _, kind, value in extras if kind == socket.IP_TTL]
    return data, source, any(ttl not in _FIRST_TTLS for ttl in ttls)


def _sender_of(datagram: bytes) -> bytes:
    """The uuid in a beacon. Empty for other datagrams."""
    if is_request(datagram):
        return b""
    _, beacon = open_envelope(datagram)
    try:
        return sealed_uuid(beacon) or decode_beacon(beacon).uuid
    except DecodeError:
        return b""


def _send(shot: Shot, port: int) -> str:
    """Send a test datagram. Returns an empty text or the reason of a failure."""
    if not port:
        return ""
    data, target = shot.data, shot.target
    try:
        with open_udp(socket.AF_INET) as sender:
            if shot.source is not None:
                source = shot.source
                sender.bind((source.address, 0))
                target = IPV4_GROUP
                if shot.kind == MULTICAST:
                    sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(source.address))
                else:
                    target = source.broadcast
            if shot.kind == LARGE:
                sender.connect((target, port))
                data = data.ljust(mtu_of(sender.getsockname()[0]) - _HEADER_BYTES, b"\0")
                _forbid_fragments(sender)
                sender.send(data)
            else:
                sender.sendto(data, (target, port))
    except OSError as error:
        return "firewall" if error.errno in _FORBIDDEN else str(error.strerror)
    return ""


def _send_by_ipv6(data: bytes, link: str, port: int) -> None:
    """Send a multicast from one of this computer's link-local addresses."""
    try:
        with open_udp(socket.AF_INET6) as sender:
            place = socket_address(link, 0)
            scope = place[-1]
            sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, scope)
            sender.bind(place)
            sender.sendto(data, (IPV6_GROUP, port, 0, scope))
    except OSError:  # no need to record this: the other node will report that nothing has arrived
        pass


def _forbid_fragments(sender: socket.socket) -> None:
    """Set the Don't Fragment bit, so that a link with a smaller MTU drops the datagram instead of fragmenting it."""
    if sys.platform != "linux":  # other systems may fragment the datagram, so its arrival proves nothing about the MTU
        return
    try:
        sender.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_PROBE)
    except OSError:
        pass


def mtu_of(address: str) -> int:
    """Return the MTU of the interface with this address, in bytes, or 1500 if the system does not report it."""
    try:
        import fcntl

        name = next(one.name for one in list_interfaces() if one.address == address)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
            answer = fcntl.ioctl(any_socket, _SIOCGIFMTU, name.encode()[:15].ljust(32, b"\0"))
        return min(int.from_bytes(answer[16:20], "little"), _MAX_DATAGRAM_BYTES)
    except ImportError, OSError, StopIteration, NetworkError:
        return _USUAL_MTU
