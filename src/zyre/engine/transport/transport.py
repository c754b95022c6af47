"""The sockets of a node. One ROUTER socket, the *inbox*, receives from all peers. For each peer, one DEALER socket
sends to this peer.

So the node must watch only one socket for messages, even with many peers. This module makes no decisions about the
protocol.
"""

from __future__ import annotations

import logging
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import zmq

from zyre.config import NodeConfig
from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.effects import HelloFrom, RouteFound, WayTried
from zyre.core.own_addresses import Interface, Locality, is_loopback, without_scope
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.context import new_socket
from zyre.engine.discovery.beacon_sockets import BeaconSockets, Datagram
from zyre.engine.discovery.routed_hosts import RoutedHosts
from zyre.engine.listening import Listener, listening_host, paired_endpoints, wanted_endpoints
from zyre.engine.network.interfaces import (
    Selection,
    beacon_interfaces,
    choose_within,
    is_awaited,
    with_cable,
    without_carrier,
)
from zyre.engine.network.routes import Routes, own_address_toward
from zyre.engine.pairing.paired_port import PairedPort
from zyre.engine.transport.connections import Connections
from zyre.engine.transport.dealers import FLUSH_MS, Dealers
from zyre.engine.transport.descriptor_budget import LINK, NODE, budget
from zyre.engine.transport.large_messages import LAST, with_large
from zyre.engine.transport.sender_info import FIRST_MESSAGE_IDS, note, proven_key
from zyre.engine.transport.trials import Trials
from zyre.errors import NoInterface
from zyre.large_content import LARGE_FROM
from zyre.refusals import RefusalCode
from zyre.wire.bundle import BUNDLE
from zyre.wire.discovery.knock import QUESTION, QUESTION_ID
from zyre.wire.lossless import NUMBERED, has_many
from zyre.wire.security.bare_hello import unwrap_bare
from zyre.wire.zre import HELLO, PING, identity_frame

if TYPE_CHECKING:
    from zyre.engine.security.curve_protection import Protection

__all__ = ["ZmqTransport"]

#: Longest time for which a closed socket may still send its messages, in seconds.
_MAX_FLUSH_SECONDS = 1_000_000.0
#: Seconds between two checks of this computer's addresses. If a broadcast fails, they are checked at once.
_ADDRESS_POLL_INTERVAL = 2.0
#: Seconds between two checks of this computer's addresses on systems that report changes. On these systems, the checks
#: are only a precaution, and each check costs as much as ten broadcasts.
_FALLBACK_POLL_INTERVAL = 30.0
# These constants are plain integers, because pyzmq's enumerations take longer than the calls that use them.
_EVENTS = int(zmq.EVENTS)
_READABLE = int(zmq.POLLIN)

#: TCP keepalive of incoming connections: the seconds between two probes, and the number of unanswered probes after
#: which a connection is closed. By then, the peer already counts as gone.
_KEEPALIVE_INTERVAL = 10
_KEEPALIVE_PROBES = 3
_MESSAGE_ID = slice(2, 3)
_HELLO = bytes((HELLO,))
_PLAIN_IDENTITY = 1
_BUNDLE = bytes((BUNDLE,))
_NUMBERED = bytes((NUMBERED,))
_PING = bytes((PING,))
_NEEDS_ACTION = FIRST_MESSAGE_IDS | {_BUNDLE, _NUMBERED, QUESTION_ID, _PING}

_log = logging.getLogger("zyre")


class ZmqTransport:
    """The sockets of one node. Each connection to a peer has a number (``link``).

    Args:
        on_blocked: called with a link and a file descriptor when the link's send queue is full. When the descriptor is
            readable, or after ``on_maybe_writable``, the queue may accept messages again.
        on_maybe_writable: called with a link, in any thread, when its queue may have capacity although libzmq
            gives no signal.
        on_closed: called with a link before its file descriptor is closed.
        on_moved: called when the addresses of this computer have changed. The thread that reads the inbox must then
            call ``receive``.
        on_probe: called with a link and an endpoint, to check whether the peer's process still runs.
        on_route: called with the address of this computer that the peer of a new link can reach.
        on_tried: called with the result of ``try_way``.
        on_refused: called with a reason and an address when a link was not opened.
        on_scarce: called when a link was opened although few file descriptors are left.
        on_absent: called with a link and its endpoint if the peer must be found first: look up the host name, or wait
            until something listens at the inproc endpoint. Then call ``connect_link``.
        is_notified: returns whether the system reports network changes. If so, ``refresh_interfaces`` is called after
            each change.
    """

    _locality: Locality
    _listener: Listener

    def __init__(
        self,
        identity: bytes,
        config: NodeConfig,
        interface: Selection,
        beacon_port: int,
        protection: Protection | None = None,
        paired_port: PairedPort | None = None,
        *,
        on_blocked: Callable[[int, int], None],
        on_closed: Callable[[int], None],
        on_moved: Callable[[Locality], None],
        on_probe: Callable[[int, str], None],
        on_route: Callable[[RouteFound], None] = lambda route: None,
        on_tried: Callable[[WayTried], None] = lambda report: None,
        on_refused: Callable[[RefusalCode, str], None] = lambda code, address: None,
        on_scarce: Callable[[], None] = lambda: None,
        on_maybe_writable: Callable[[int], None] = lambda link: None,
        on_absent: Callable[[int, Endpoint], None] = lambda link, endpoint: None,
        is_notified: Callable[[], bool] = lambda: False,
    ) -> None:
        self._on_probe, self._on_tried = on_probe, on_tried
        self.trials = Trials()
        self.connections: Connections | None = None
        self.beacons: BeaconSockets | None = None
        self._identity = identity_frame(identity)
        self._config = config
        self.selection = interface
        self._protection = protection
        self._paired_port = paired_port
        self._paired_listener: Listener | None = None
        self._proven = protection is not None and protection.proven
        self.beacon_port = beacon_port
        self._on_moved, self._on_refused, self._on_route = on_moved, on_refused, on_route
        self._routes = Routes()
        self._routed = RoutedHosts.of_node(interface, config, is_secured=protection is not None)
        self._next_poll_at = self._polled_at = 0.0
        self._is_notified = is_notified
        self.opened = (0.0, 0.0)
        """The time at which the sockets were opened, by the monotonic clock and by the time of day."""
        self._rekeying = False
        self._noted = False
        """Whether peers may have replaced connections since the latest call of ``close_replaced``."""
        self._adjusts = False
        """Whether the next call of ``receive`` must adjust the addresses at which the node accepts connections."""
        self.dealers = Dealers(
            self._identity,
            config,
            protection,
            paired_port,
            on_blocked=on_blocked,
            on_closed=on_closed,
            on_maybe_writable=on_maybe_writable,
            on_refused=on_refused,
            on_scarce=on_scarce,
            on_absent=on_absent,
            may_connect=self._may_connect,
        )
        """The connections to peers."""
        self._inbox: zmq.Socket[bytes] | None = None
        self._batch_bytes = config.limits.batch_octets
        self._taken = False
        self.drained = False
        """Whether the latest call of ``receive`` has read all waiting messages."""
        self.on_knocks: Callable[[list[Datagram]], object] = lambda knocks: None
        """Called with knocks: datagrams by which ``zyre doctor`` on another computer asks to query this node."""
        self.on_query: Callable[[bytes], bytes] = lambda question: b""
        """Returns the reply to a query that ``zyre doctor`` on another computer has sent by TCP; empty for no reply."""
        self.replies: deque[tuple[bytes, ...]] = deque()
        """Messages that the next ``receive`` sends back on a peer's own connection. Each begins with its identity."""
        self.senders: list[HelloFrom] = []
        """The senders of HELLO messages that were just received. The caller of ``receive`` empties this list."""

    # -- opening -------------------------------------------------------------------------------------------------

    def open(self) -> Locality:
        """Open the socket for incoming messages. If the node uses beacons (broadcasts), open their sockets, too."""
        budget.take_for_node()
        self._taken = True
        try:
            interfaces, restricted = self._choose_interfaces()
            bound = self._bind_inbox(listening_host(interfaces, restricted))
            if self.beacon_port and bound.is_tcp:
                open_sockets = BeaconSockets if self._protection is None else self._protection.beacon_sockets
                self.beacons = open_sockets(self.beacon_port, beacon_interfaces(interfaces, self.selection))
                self.beacons.max_datagrams_per_second = self._config.limits.beacon_datagrams
                self.beacons.admits = self._admits
                self.beacons.on_knocks = lambda knocks: self.on_knocks(knocks)
                self.beacons.may_be_outside = self._may_be_outside
                self.beacons.may_answer = lambda host: self._admits(host) and self._locality.covers(host)
                interfaces = self._follow_routes(interfaces)
        except BaseException:
            self.close()
            raise
        self._polled_at = time.monotonic()
        self._next_poll_at = self._polled_at + _ADDRESS_POLL_INTERVAL
        self.opened = (clock.now(), time.time())
        self._locality = self._locality_of(bound, interfaces, restricted)
        self._follow(interfaces)
        self._adjust()
        return self._locality

    def _follow(self, interfaces: tuple[Interface, ...]) -> None:
        self._listener.follow(interfaces)
        if self._paired_listener is not None:
            self._paired_listener.follow(interfaces)

    def _adjust(self) -> None:
        self._listener.adjust()
        if self._paired_port is not None and self._paired_listener is not None and self._inbox is not None:
            with self._paired_port.binding(self._inbox):
                self._paired_listener.adjust()

    @property
    def _is_complete(self) -> bool:
        return self._listener.is_complete and (self._paired_listener is None or self._paired_listener.is_complete)

    def _choose_interfaces(self) -> tuple[tuple[Interface, ...], bool]:
        """Choose the network interfaces that the node uses at first. The result is empty if the selected interface does
        not exist yet. This can happen with a service that starts together with the computer. Raises NoInterface.
        """
        try:
            return choose_within(self._config.scope, self.selection)
        except NoInterface as missing:
            if self._config.scope == "host" or not is_awaited(self.selection):
                raise
            _log.warning("%s; the node waits for it", missing)
            return (), True

    def _locality_of(self, bound: Endpoint, interfaces: tuple[Interface, ...], restricted: bool) -> Locality:
        unplugged, config = without_carrier(interfaces), self._config
        far_hosts, wired = self._far_hosts(restricted), with_cable(interfaces)
        key = "" if self._paired_port is None else f"{self._paired_port.pairings.keys.public}:{self.paired_port}"
        return Locality(bound, interfaces, config.advertise, restricted, unplugged, config.scope, far_hosts, wired, key)

    def _far_hosts(self, restricted: bool) -> frozenset[str]:
        if not restricted or self.beacons is None:
            return frozenset()
        return frozenset((*self.beacons.routed, *self.beacons.targets))

    def _follow_routes(self, interfaces: tuple[Interface, ...]) -> tuple[Interface, ...]:
        """Update the hosts from the routing tables that get beacons. Returns ``interfaces``, plus the local IPv6
        addresses at which these hosts reach the node.
        """
        if self.beacons is None or self._config.scope == "host":
            return interfaces
        if self._routed.refresh(interfaces):
            self._routes.forget()
        self.beacons.routed = dict.fromkeys(self._routed.hosts)
        return interfaces + self._routed.own_ipv6

    def _may_be_outside(self, host: str) -> bool:
        return not (is_loopback(host) or self._locality.has_neighbour(host))

    def _bind_inbox(self, host: str) -> Endpoint:
        inbox = self._inbox = new_socket(zmq.ROUTER)
        inbox.linger = 0
        # A peer that connects again has the identity of its old connection. Without this option, libzmq would refuse
        # it.
        inbox.router_handover = True
        # Nothing is sent on incoming connections. So without keepalive, a connection would stay forever if the peer
        # lost its power or its address.
        inbox.tcp_keepalive, inbox.tcp_keepalive_cnt = 1, _KEEPALIVE_PROBES
        inbox.tcp_keepalive_idle = inbox.tcp_keepalive_intvl = _KEEPALIVE_INTERVAL
        inbox.rcvhwm = self._config.limits.inbox_messages
        if self._protection is not None:
            inbox.handshake_ivl = round(self._config.timing.handshake * 1000)
            self._protection.guard_inbox(inbox, self._identity[1:].hex())
        endpoints = wanted_endpoints(self._config, host, self.beacon_port)
        self._listener = Listener(inbox, endpoints, follows=self._config.endpoint is None)
        if self._paired_port is not None:
            self._paired_port.open()
            endpoints = paired_endpoints(self._config, self._listener.bound, self.beacon_port)
            with self._paired_port.binding(inbox):
                self._paired_listener = Listener(inbox, endpoints, follows=self._config.endpoint is None)
        wary = self._protection is not None and self._protection.admits_strangers
        self.connections = Connections(inbox, count_strangers=wary)
        if self._protection is not None:
            self._protection.count_strangers_with(self.connections)
        return self._listener.bound

    def expect_release(self) -> None:
        """Announce that this node is about to stop, so that a new node that needs its port waits for it."""
        if (listener := getattr(self, "_listener", None)) is not None:
            listener.announce_release()
        if (listener := self._paired_listener) is not None:
            listener.announce_release()

    # -- sending -------------------------------------------------------------------------------------------------

    def _may_connect(self, target: Endpoint) -> bool:
        """Return whether the node's scope permits connecting to ``target``. If it does, also report to the protocol
        code which of our addresses the peer there can reach. If it doesn't, report the refusal.
        """
        if target.is_tcp and not self._locality.admits(target.host):
            self._on_refused("out of scope", target.host)
            return False
        if target.is_tcp and (route := self.find_route(target.host)) is not None:
            self._on_route(route)
        return True

    def is_own_address(self, host: str) -> bool:
        """Whether an address belongs to this computer."""
        return is_loopback(host) or without_scope(host) in self._locality.own_addresses

    @property
    def port(self) -> int:
        """The TCP port of the inbox."""
        return self._locality.bound.port

    @property
    def paired_port(self) -> int:
        """The TCP port at which the inbox encrypts for paired computers; 0 if there is none."""
        return 0 if self._paired_listener is None else self._paired_listener.bound.port

    def listening_host(self) -> str:
        """The address at which the inbox listens, or ``*``."""
        return self._locality.bound.host

    def listening_hosts(self) -> tuple[str, ...]:
        """Return all addresses at which the inbox listens, or only ``*``. A peer may know this node by any of them, for
        example by the IPv6 address of the selected interface.
        """
        bound = self.listening_host()
        if bound == "*" or self._listener.is_fixed:
            return (bound,)
        return tuple(dict.fromkeys((bound, *(one.address for one in self._locality.interfaces))))

    def _admits(self, host: str) -> bool:
        return self._locality.admits(host) and (self._protection is None or self._protection.allows_address(host))

    def probe(self, link: int, endpoint: str) -> None:
        """Start to check whether the process of a peer still runs, at the port to which its link leads."""
        if (place := self.dealers.endpoints.get(link)) is not None and endpoint.startswith("tcp:"):
            endpoint = Endpoint("tcp", Endpoint.parse(endpoint).host, Endpoint.parse(place).port).text
        self._on_probe(link, endpoint)

    def try_way(self, link: int, host: str, port: int) -> None:
        """Start a trial connection to another address of a peer, to find out whether that address is reachable. If the
        scope or the access rules forbid the address, a failure is reported at once.
        """
        if not self._admits(host):
            self._on_tried(WayTried(link, host, ""))
            return
        self.trials.begin(
            Endpoint("tcp", host, port),
            lambda trial: self._on_tried(WayTried(link, host, without_scope(trial.getsockname()[0]))),
        )

    def connect_link(self, link: int, address: str) -> bool:
        """Connect a link after the peer's host name was looked up. Returns False if the link was closed in the
        meantime.
        """
        return self.dealers.connect(link, address)

    def find_route(self, host: str, address: str = "") -> RouteFound | None:
        """Return the address at which a host can reach this computer, or None if the node does not need the address or
        knows it already. If ``host`` is a name, ``address`` is its IP address.
        """
        return self._routes.find(host, address or host, self._locality)

    def endpoint_toward(self, address: str) -> str:
        """The endpoint of this node for peers in the network of an IP address."""
        own = own_address_toward(address)
        route = own if self._locality.listens_at(own) else ""
        return self._locality.toward(Endpoint("tcp", address), route)

    def flush_within(self, seconds: float) -> None:
        """Let closed connections send their remaining messages for up to ``seconds`` seconds, in the background. The
        program does not exit before all messages are sent, or the time is over.
        """
        self.dealers.flush_ms = max(FLUSH_MS, round(min(seconds, _MAX_FLUSH_SECONDS) * 1000))

    def broadcast(self, payload: bytes) -> None:
        """Broadcast a beacon on every interface."""
        if self.beacons is None:
            return
        has_new_targets = self._locality.restricted and not self._locality.far_hosts.issuperset(self.beacons.targets)
        if not self.beacons.broadcast(payload) or has_new_targets or self._is_poll_due():
            self.refresh_interfaces()

    def _is_poll_due(self) -> bool:
        now = time.monotonic()
        if now < self._next_poll_at:
            return False
        self._next_poll_at = now + _ADDRESS_POLL_INTERVAL
        amiss = self._rekeying or not self._is_complete or self.beacons is None or self.beacons.is_dead
        return amiss or not self._is_notified() or not now < self._polled_at + _FALLBACK_POLL_INTERVAL

    def refresh_interfaces(self) -> None:
        """Check whether this computer's interfaces or addresses have changed, and use the present ones."""
        self._polled_at = time.monotonic()
        self._next_poll_at = self._polled_at + _ADDRESS_POLL_INTERVAL
        # Skip the refresh if file descriptors are running out. Binding new addresses needs some, and libzmq aborts the
        # process if it can't get one.
        if not budget.take(LINK):
            return
        budget.give(LINK)
        if self.beacons is not None and self.beacons.reopen_if_dead():
            self._on_moved(self._locality)
        try:
            chosen, restricted = choose_within(self._config.scope, self.selection)
        except NoInterface, OSError:  # the process may have no file descriptors left
            return
        interfaces = self._follow_routes(chosen)
        if (far_hosts := self._far_hosts(restricted)) != self._locality.far_hosts:
            self._routes.forget()
            self._locality = replace(self._locality, far_hosts=far_hosts)
            self._on_moved(self._locality)
        unplugged = without_carrier(interfaces)
        if interfaces == self._locality.interfaces:
            if self._rekeying or not self._is_complete or unplugged != self._locality.unplugged:
                self._adjusts = True
                self._locality = replace(self._locality, unplugged=unplugged)
                self._on_moved(self._locality)
            return
        if self._listener.is_fixed:
            return
        self._follow(interfaces)
        self._adjusts = True
        if self.beacons is not None:
            self.beacons.use(beacon_interfaces(chosen, self.selection))
        self._routes.forget()
        bound = self._listener.endpoint_at(listening_host(interfaces, restricted))
        self._locality = self._locality_of(bound, interfaces, restricted)
        self._on_moved(self._locality)

    def rebind_inbox(self) -> None:
        """Let the next call of ``receive`` bind the inbox again, because the node's encryption keys have changed."""
        self._rekeying = True
        self._on_moved(self._locality)

    def _bind_with_new_keys(self, inbox: zmq.Socket[bytes]) -> None:
        """Bind the inbox again with the new encryption keys. This closes the connections of peers, which must connect
        again.
        """
        if self._protection is not None:
            self._rekeying = not self._protection.listen_again(inbox, self._listener.places)

    # -- receiving -----------------------------------------------------------------------------------------------

    @property
    def inbox_descriptor(self) -> int:
        """The file descriptor through which libzmq signals new messages. It is edge-triggered: libzmq doesn't signal
        again for messages that stay unread.
        """
        assert self._inbox is not None
        return int(self._inbox.get(zmq.FD))

    def receive(self, limit: int) -> list[list[bytes]]:
        """Return the messages that have arrived: at most ``limit``, and fewer if they are large. Afterwards,
        ``drained`` tells whether all waiting messages were read.

        It is cheaper to read several messages in one call: 5 to 6 us of CPU for each, instead of 7 to 8 us.
        """
        assert self._inbox is not None
        self.drained = False
        bytes_left = self._batch_bytes
        # Whether to check for a waiting message before each receive. With a limit of 1, the caller already knows that
        # one is waiting, so the check would be wasted.
        polls = limit > 1
        if self._adjusts:
            self._adjusts = False
            self._adjust()
        if self._rekeying:
            self._bind_with_new_keys(self._inbox)
        while self.replies:
            sender, *reply = self.replies.popleft()
            self._reply((sender if self._paired_port is None else self._paired_port.identity_of(sender), *reply))
        receive, proven, paired_port = self._inbox.recv, self._proven, self._paired_port
        messages: list[list[bytes]] = []
        try:
            for _ in range(limit):
                if polls and not self._inbox_has_more():
                    self.drained = True
                    break
                # Checking for a waiting message is cheaper than a failed receive, but is wasted if there is one. Once a
                # second message has turned up, more are likely to follow, so stop checking.
                polls = polls and not messages
                identity = receive(LAST)  # a ROUTER socket puts the sender's identity before the message
                frame = receive(LAST, False)
                content = frame.bytes
                frames = [identity, content]
                bytes_left -= len(content)
                while frame.more:
                    frame = receive(LAST, False)
                    if (nbytes := len(frame)) < LARGE_FROM:
                        frames.append(frame.bytes)
                    else:
                        frames = with_large(frames, frame)
                    bytes_left -= nbytes
                if proven:
                    frames[0] += proven_key(frame)
                elif len(identity) != IDENTITY_SIZE or identity[0] != _PLAIN_IDENTITY:
                    # Only libzmq may add a key to an identity, so a sender's own long identity must not pass.
                    if paired_port is not None and content != QUESTION:
                        frames[0] = paired_port.sender_of(identity, frame)
                    elif self._protection is None and content != QUESTION:
                        frames[0] = b""
                messages.append(frames)
                if (message_id := content[_MESSAGE_ID]) in _NEEDS_ACTION:
                    if message_id == _BUNDLE or has_many(content):  # many messages, which is enough for one call
                        break
                    if message_id == QUESTION_ID:
                        if content == QUESTION:
                            self._answer(messages.pop())
                        continue
                    if message_id == _PING and paired_port is not None:
                        frames[1] = unwrap_bare(content)
                    if frames[0] and frames[1][_MESSAGE_ID] in FIRST_MESSAGE_IDS:
                        self._note_sender(frames, frame)
                if bytes_left <= 0:
                    break
        except zmq.Again:
            self.drained = True
        if self._noted and self.drained:
            self._noted = False
            if self.connections is not None:
                self.connections.close_replaced()
        return messages

    def _answer(self, frames: list[bytes]) -> None:
        """Reply to a query of ``zyre doctor`` on another computer, on the connection by which the query came."""
        if answer := self.on_query(frames[-1]):
            self._reply((frames[0], QUESTION, answer))

    def _reply(self, frames: tuple[bytes, ...]) -> None:
        assert self._inbox is not None
        with suppress(zmq.ZMQError):  # the other side retransmits its request
            self._inbox.send_multipart(frames, zmq.DONTWAIT)

    def _note_sender(self, frames: list[bytes], frame: zmq.Frame) -> None:
        self._noted = True
        if self._paired_port is not None and frames[1][_MESSAGE_ID] == _HELLO:
            self._paired_port.on_hello(frames[0], frames[1])
        sender = note(frames, frame, self._protection, self.connections)
        if sender is not None:
            self.senders.append(sender)

    def _inbox_has_more(self) -> bool:
        """Whether a message is waiting. This check takes 2.5 us. An attempt to receive without a waiting message would
        take 7.4 us, because pyzmq raises an exception.
        """
        assert self._inbox is not None
        return bool(int(self._inbox.get(_EVENTS)) & _READABLE)

    def close(self) -> None:
        """Close all sockets. Unsent messages are lost, except on connections that were closed earlier: these still send
        their messages.

        This also drops the last references to pyzmq's sockets, usually in the engine's background thread. If Python
        freed them in the main thread, it would ignore a Ctrl-C that comes at this moment.
        """
        if self._taken:
            budget.give(NODE)
            self._taken = False
        if self.connections is not None:
            self.connections.close()
            self.connections = None
        if self._inbox is not None:
            if (listener := getattr(self, "_listener", None)) is not None:
                listener.announce_release()
                # Drop the listener, because its reference to the inbox would keep that socket object alive.
                del self._listener
            if self._paired_listener is not None:
                self._paired_listener.announce_release()
            self._paired_listener = None
            self._inbox.close(0)
            self._inbox = None
        if self._protection is not None:
            self._protection.dismiss()
        if self._paired_port is not None:
            self._paired_port.close()
        if self.beacons is not None:
            self.beacons.close()
        self.dealers.close_all()

    @property
    def endpoints(self) -> tuple[list[str], list[str]]:
        """The addresses at which the node accepts connections, and the addresses to which it is connected."""
        bound = [] if self._inbox is None else list(self._listener.places)
        bound += () if self._paired_listener is None else self._paired_listener.places
        return bound, list(self.dealers.endpoints.values())

    def abandon(self) -> None:
        """In a forked child process, close the sockets for broadcasts. libzmq's sockets must not be touched there."""
        self.trials.abandon()
        if self.beacons is not None:
            self.beacons.close()
