"""The simulated sockets of a node: one receives messages, others send to peers, and one sends and receives
broadcasts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Protocol

from zyre.config import Limits
from zyre.core.beacon import Source
from zyre.core.effects import HelloFrom, LinkAnswered, LinkLost, LinkRefused, Report, WayTried
from zyre.core.own_addresses import Locality
from zyre.core.peers.outqueue import share_of_link
from zyre.endpoint import Endpoint
from zyre.errors import AddressInUse, InvalidEndpoint, NoInterface
from zyre.sim.circuits import CircuitLink, SimCircuits
from zyre.sim.direct_links import SimDirectLinks
from zyre.sim.links import Route, SimLink
from zyre.wire import bundle, zre
from zyre.wire.discovery.tail_notice import is_notice
from zyre.wire.zre import identity_frame

if TYPE_CHECKING:
    from zyre.sim.computer import Box, Port
    from zyre.sim.network import Network

__all__ = ["Receiver", "SimTransport"]

#: If this many messages are waiting in the inbox, a running process reads them at once instead of waiting for more.
_READ_BATCH_MESSAGES = 64
_BUNDLE = bytes((bundle.BUNDLE,))
_DATA = frozenset((bytes((zre.WHISPER,)), bytes((zre.SHOUT,)), _BUNDLE))


@lru_cache(maxsize=4096)
def _target_of(endpoint: str) -> Endpoint | None:
    """The address to which a node connects; None if it is invalid. Like libzmq, accept only ASCII host names."""
    try:
        target = Endpoint.parse(endpoint)
    except InvalidEndpoint:
        return None
    return target if target.host.isascii() else None


class Receiver(Protocol):
    """The simulated node that handles packets from its sockets."""

    name: str

    @property
    def ready(self) -> bool:
        """Whether the node's process runs now."""

    def on_datagrams(self, datagrams: Sequence[tuple[bytes, Source]]) -> None:
        """Handle a batch of datagrams."""

    def on_messages(self, messages: Iterable[Sequence[bytes]]) -> None:
        """Handle a batch of messages."""

    def on_hello_from(self, sender: HelloFrom) -> None:
        """Handle the source address of a HELLO message. Called before the message itself arrives."""

    def on_report(self, report: Report) -> None:
        """Handle a report about a connection, for example that it has ended."""


class SimTransport:
    """The simulated sockets of one node."""

    __slots__ = (
        "_beacon_port",
        "_inbox",
        "_links",
        "_pending_notices",
        "_pending_reports",
        "_sources",
        "advertise",
        "beacons_sent",
        "box",
        "circuits",
        "closed",
        "data_taken",
        "direct_links",
        "host",
        "identity",
        "interface",
        "limits",
        "most_queued",
        "network",
        "octets_sent",
        "ports",
        "tcp_port",
        "wanted_port",
    )

    def __init__(
        self,
        network: Network,
        box: Box,
        host: Receiver,
        identity: bytes,
        limits: Limits,
        beacon_port: int,
        interface: str | None,
        *,
        wanted_port: int | None = None,
        advertise: str | None = None,
    ) -> None:
        self.network = network
        self.box = box
        self.host = host
        self.identity = identity_frame(identity)
        self.limits = limits
        self.most_queued, _ = share_of_link(limits)
        self.wanted_port = wanted_port
        self.advertise = advertise
        self.beacons_sent = 0
        self.octets_sent = 0
        self.data_taken = 0
        """Number of whispers and shouts that the send queues have accepted."""
        self._beacon_port = beacon_port
        self.interface = interface
        self.ports: tuple[Port, ...] = ()
        """The interfaces on which the node receives broadcasts. While its process is paused, the node misses all
        broadcasts; a real kernel would buffer a few.
        """
        self.tcp_port = 0
        self.closed = False
        self._sources: dict[bytes, SimLink] = {}
        """For each sender's identity, the connection that delivered its latest messages."""
        self._pending_notices: list[tuple[bytes, Source]] = []
        self._pending_reports: list[Report] = []
        """Reports that wait until the paused process continues."""
        self._inbox: list[list[bytes]] = []
        self._links: dict[int, SimLink] = {}
        self.direct_links = SimDirectLinks(self)
        self.circuits = SimCircuits(self)

    # -- called by the node ---------------------------------------------------------------------------------------

    def open(self) -> Locality:
        """Choose the interfaces and a TCP port. Raises NoInterface if no interface has the wanted name, and
        AddressInUse if the port is taken.
        """
        ports = self.box.choose(self.interface)
        if not ports:
            raise NoInterface(self.interface, tuple(self.box.ports))
        if self.wanted_port is not None and self.wanted_port in self.box.inboxes:
            raise AddressInUse(f"tcp://*:{self.wanted_port}")
        self.ports = ports
        self.tcp_port = self.box.bind(self, self.wanted_port)
        if self._beacon_port:
            self.box.beacon_readers.setdefault(self._beacon_port, []).append(self)
        return self.locality()

    def locality(self) -> Locality:
        """The node's current address and interfaces. Call this again after a change of the network."""
        interfaces = tuple(port.describe() for port in self.ports)
        host = interfaces[0].address if len(interfaces) == 1 and self.interface else "*"
        restricted = self.interface is not None
        wired = frozenset(port.name for port in self.ports if port.broadcasts and port.name.startswith("eth"))
        return Locality(Endpoint("tcp", host, self.tcp_port), interfaces, self.advertise, restricted, wired=wired)

    def open_link(self, link: int, endpoint: str) -> bool:
        """Open a connection with the number ``link``. Returns False if the address is invalid."""
        target = _target_of(endpoint)
        if target is None:
            return False
        self._links[link] = (CircuitLink if target.is_circuit else SimLink)(self, link, target)
        return True

    def send(self, link: int, frames: Sequence[bytes]) -> bool:
        """Queue a message for a peer. Returns False if the queue is full. If the link was never opened, the message is
        discarded but counts as sent, as with real sockets.
        """
        direct = self.direct_links.ends.get(link)
        opened = direct if direct is not None and direct.sends else self._links.get(link)
        if opened is not None and not opened.push(frames):
            return False
        kind = frames[0][2:3]
        if kind in _DATA:
            self.data_taken += bundle.size_of(frames[0]) if kind == _BUNDLE else 1
        for frame in frames:
            self.octets_sent += len(frame)
        return True

    def uncount(self, messages: Iterable[Sequence[bytes]]) -> None:
        """Subtract ``messages`` from ``data_taken``. They were not delivered and are returned to the node, which would
        otherwise count them twice when it resends them.
        """
        for frames in messages:
            kind = frames[0][2:3]
            if kind in _DATA:
                self.data_taken -= bundle.size_of(frames[0]) if kind == _BUNDLE else 1

    def close_link(self, link: int, flush: bool) -> None:
        """Close a connection. With ``flush``, queued messages are still sent."""
        self.direct_links.forget(link, flush=flush)
        closed = self._links.pop(link, None)
        if closed is not None:
            closed.close(flush)

    def rebind_inbox(self) -> None:
        """Do nothing: real nodes change their keys here, but simulated connections have none."""

    def probe(self, link: int, endpoint: str) -> None:
        """Test with a TCP connection whether a process listens at an address.

        If the peer's computer refuses the connection, the node gets a LinkRefused report. If a running process accepts
        it, the node gets LinkAnswered. If the computer is unreachable or the process is paused, the node gets no
        report.
        """
        self.network.after_delay(partial(self._on_answer, link, Endpoint.parse(endpoint)), ways=2)

    def _on_answer(self, link: int, endpoint: Endpoint) -> None:
        if link not in self._links or self.closed:
            return
        answered, target = Route(self, endpoint).listener(connected=False)
        if not answered:
            return
        if target is None:
            self.tell(LinkRefused(link))
        elif target.host.ready:
            self.tell(LinkAnswered(link))

    def try_way(self, link: int, host: str, port: int) -> None:
        """Test whether a peer is reachable at another address. If any process listens there, even a paused one, the
        node gets a WayTried report.
        """
        self.network.after_delay(partial(self._on_trial, link, Route(self, Endpoint("tcp", host, port))), ways=2)

    def _on_trial(self, link: int, route: Route) -> None:
        if not self.closed and route.listener(connected=False)[1] is not None:
            self.tell(WayTried(link, route.endpoint.host, route.source()))

    def broadcast(self, payload: bytes) -> None:
        """Broadcast a datagram on every interface that is up.

        The UDP source port only has to differ from the beacon port, which all nodes share. So the number of the node's
        TCP port is reused for it.
        """
        for port in self.ports:
            if port.up and port.broadcasts:
                self.beacons_sent += 1
                self.octets_sent += len(payload)
                self.network.broadcast(port, self.tcp_port, self._beacon_port, payload)

    def close(self) -> None:
        """Close all sockets. Connections that were closed with ``flush`` still deliver their messages."""
        self.closed = True
        if self.box.inboxes.get(self.tcp_port) is self:
            del self.box.inboxes[self.tcp_port]
        beacon_readers = self.box.beacon_readers.get(self._beacon_port, [])
        if self in beacon_readers:
            beacon_readers.remove(self)
        for number in list(self.direct_links.ends):
            self.direct_links.forget(number, flush=False)
        for link in self._links.values():
            link.close(flush=False)
        self._links.clear()
        self.circuits.close()
        for link in self._sources.values():
            self.network.after_delay(partial(link.on_gone, self))

    # -- called by the network ------------------------------------------------------------------------------------

    def room(self) -> int:
        """Number of messages that still fit into this node's inbox, which all senders share."""
        return self.limits.inbox_messages - len(self._inbox)

    def take(self, identity: bytes, messages: Sequence[Sequence[bytes]], link: SimLink | None = None) -> None:
        """Receive messages over the ZeroMQ link ``link``, or over a direct connection if ``link`` is None. The messages
        wait while the node's process is paused."""
        if link is not None:
            self._sources[identity] = link
        inbox = self._inbox
        was_empty = not inbox
        for frames in messages:
            inbox.append([identity, *frames])
        if not self.host.ready:
            return
        if len(inbox) >= _READ_BATCH_MESSAGES or (was_empty and not self.network.conditions.grain):
            self.wake()
        elif was_empty:  # arrival times are rounded, so more may arrive at this instant; read them in one batch
            self.network.agenda.at(self.network.agenda.time, self._read)

    def _read(self) -> None:
        if self.host.ready:
            self.wake()

    def keep_tail_notices(self, datagrams: Sequence[tuple[bytes, Source]]) -> None:
        """Keep the notices of stopping publishers for a paused process. Its other beacons are dropped."""
        self._pending_notices += (datagram for datagram in datagrams if is_notice(datagram[0]))

    def wake(self) -> None:
        """Process the messages and reports that arrived while the process was paused."""
        if self._pending_notices:
            notices, self._pending_notices = self._pending_notices, []
            self.host.on_datagrams(notices)
        if self._inbox:
            waiting, self._inbox = self._inbox, []
            self.host.on_messages(waiting)
        if self._pending_reports:
            news, self._pending_reports = self._pending_reports, []
            for report in news:
                self.host.on_report(report)

    def on_end(self, identity: bytes, link: SimLink) -> None:
        """Called when a connection to this node has ended. Nothing is reported if the sender already uses another
        connection.
        """
        if not self.closed and self._sources.get(identity) is link:
            del self._sources[identity]
            self.tell(LinkLost(identity))

    def tell(self, report: Report) -> None:
        """Deliver a report to the node, or keep it while the node's process is paused."""
        if self.host.ready:
            if self._inbox:
                self.wake()  # deliver the messages first, because they arrived earlier
            self.host.on_report(report)
        else:
            self._pending_reports.append(report)

    def is_end_of(self, link: SimLink) -> bool:
        """Whether a connection of another node leads to this node."""
        return link.ends_at(self)

    def count_links_to(self, box: Box) -> int:
        """Number of connections from this node to the computer ``box``."""
        return sum(link.leads_to(box) for link in self._links.values())

    def reset_links(self, concerns: Callable[[SimLink], bool], *, told: bool = False) -> None:
        """Break each connection for which ``concerns`` returns true. If ``told`` is true, the other end notices at
        once, as after a TCP RST.
        """
        self.direct_links.reset(concerns, told=told)
        for link in self._links.values():
            if concerns(link):
                link.reset(told=told)

    def link_from(self, identity: bytes) -> SimLink | None:
        """The connection on which a sender's last messages came."""
        return self._sources.get(identity)

    def link_at(self, number: int) -> SimLink | None:
        """The link with a number, if it is open."""
        return self._links.get(number)

    @property
    def waiting(self) -> int:
        """Number of received messages that the node's process has not read yet."""
        return len(self._inbox)

    @property
    def link_count(self) -> int:
        return len(self._links)
