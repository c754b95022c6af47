"""The sockets of one gossip service: a ROUTER for its clients, and a DEALER for each connection to a hub.

A ROUTER has the same security settings at all its addresses. So addresses with other settings get a ROUTER of their
own.

Only the engine's background thread uses the sockets. When a connection ends, both sides forget what they have
exchanged, and must start a new session. So libzmq must not reconnect silently. It only reports a refused or lost
connection, and the state machine opens a new one.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial

import zmq

from zyre.config import GossipConfig
from zyre.core.effects import CloseLink, LinkFailed
from zyre.core.gossip.effects import ClientLost, GossipEffect, GossipReport, OpenRemote, Reply, Say
from zyre.endpoint import Endpoint
from zyre.engine.background_thread import Engine
from zyre.engine.context import free_pending, new_socket
from zyre.engine.gossip.access import HubSecurity, guard_remote
from zyre.engine.listening import bind_again, bind_alone, cannot_bind, is_in_use
from zyre.engine.network.dns_lookup import AddressChoice, is_address, resolve_in_background
from zyre.engine.network.interfaces import list_interfaces
from zyre.engine.security.zap_handler import shared_zap_handler
from zyre.errors import AddressInUse, NetworkError
from zyre.support import rebind
from zyre.support.system.socket_options import can_limit_resends

__all__ = ["GossipSockets"]

#: A counter that makes the ZAP domain of each gossip hub unique. When libzmq asks the ZAP handler whether a client may
#: connect, the domain identifies the hub. The domain never leaves the process.
_ZAP_DOMAIN_NUMBERS = itertools.count(1)
#: Largest number of messages to read from one socket before the other sockets get their turn.
_MAX_BATCH_MESSAGES = 256
#: Milliseconds for which a closed socket may still send its remaining messages.
_LINGER_MS = 200
#: The libzmq monitor events that mean that a connection has ended or failed.
_DISCONNECT_EVENTS = (
    zmq.EVENT_CLOSED | zmq.EVENT_CONNECT_RETRIED | zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
)
#: libzmq's reconnect interval in milliseconds. It is so long that the socket is closed before libzmq reconnects. The
#: value -1 would also turn reconnecting off, but libzmq would then drop the messages that arrived before the connection
#: ended.
_NEVER_AGAIN_MS = 3_600_000
#: The size limit of a received message is the size of the largest permitted value plus this many bytes, which leave
#: space for the key and the other fields.
_OVERHEAD_BYTES = 1 << 20
#: Milliseconds without a TCP acknowledgement after which a connection is closed.
_UNACKNOWLEDGED_MS = 15_000


#: Number of bytes that this module appends to the identity of a client, to say to which ROUTER the client is connected.
_ROUTER_NUMBER_BYTES = 2


@dataclass(slots=True, eq=False)
class _Router:
    """The socket for all clients that connect under equal security settings."""

    socket: zmq.Socket[bytes]
    security: HubSecurity | None
    zap_domain: str
    guarded: str
    """The unique ZAP domain under which libzmq asks whether a client may connect to this socket. Empty if the socket
    has no security."""
    places: list[Endpoint] = field(default_factory=list)


class GossipSockets:
    """Opens and closes the sockets of a gossip service, and sends and receives its messages.

    ``on_client(frames)`` and ``on_hub(link, frame)`` get the messages that arrive; ``link`` is the number of a
    connection. ``on_report`` gets reports of failed connections. ``after`` is called after each batch of these calls.
    ``on_connect(endpoint, address)`` is called for each attempt to connect to a hub by TCP, with its IP address.
    """

    def __init__(
        self,
        engine: Engine,
        config: GossipConfig,
        on_client: Callable[[list[bytes]], None],
        on_hub: Callable[[int, bytes], None],
        on_report: Callable[[GossipReport], None],
        after: Callable[[], None],
        on_connect: Callable[[str, str], None],
    ) -> None:
        self.context: zmq.Context[zmq.Socket[bytes]] | None = None
        """The program's own libzmq context, or None for the one that all nodes share."""
        self.security: HubSecurity | None = None
        self.zap_domain = "global"
        self._engine = engine
        self._config = config
        self._on_client = on_client
        self._on_hub = on_hub
        self._on_report = on_report
        self._after = after
        self._on_connect = on_connect
        self._routers: list[_Router] = []
        self._dealers: dict[int, zmq.Socket[bytes]] = {}
        self._hubs: dict[int, str] = {}
        """The address of the gossip hub to which each DEALER socket is connected."""
        self._monitors: dict[int, zmq.Socket[bytes]] = {}
        self._written: set[int] = set()
        self._unresolved: dict[int, list[Say]] = {}
        """Connections that are waiting for the DNS lookup of their hub's host name, each with the messages to send once
        it is open."""
        self._address_choice = AddressChoice()

    # -- the gossip hub -----------------------------------------------------------------------------------------------

    def bind(self, endpoint: Endpoint) -> Endpoint:
        """Accept clients at ``endpoint``, with the present security settings. Returns the endpoint with its actual
        port. Raises AddressInUse, NetworkError.
        """
        if endpoint.is_tcp and not endpoint.any_host:
            # libzmq would abort the process if the system cannot list its interfaces. This call raises an exception
            # first.
            list_interfaces()
        router = self._current_router() or self._open_router()
        try:
            router.socket.ipv6 = _is_ipv6(endpoint)
            bind_alone(router.socket, str(endpoint))
        except zmq.ZMQError as error:
            if is_in_use(error):
                raise AddressInUse(str(endpoint)) from error
            raise cannot_bind(str(endpoint), error) from error
        place = Endpoint.parse(router.socket.get_string(zmq.LAST_ENDPOINT).rstrip("\0"))
        router.places.append(place)
        return place

    def rebind(self) -> bool:
        """Bind all sockets again with the service's new keys. Clients must then connect again. Returns False if an
        address is still in use, and the caller must try again later.
        """
        outcomes = []
        for router in self._routers:
            if router.security is not None:
                router.security.put_keys(router.socket)
                places = [place for place in router.places if place.transport != "inproc"]
                outcomes += [bind_again(router.socket, str(place), ipv6=_is_ipv6(place)) for place in places]
        return all(outcomes)

    def _current_router(self) -> _Router | None:
        """The ROUTER socket with the present security settings, if there is one."""
        for router in self._routers:
            if router.security is self.security and (self.security is None or router.zap_domain == self.zap_domain):
                return router
        return None

    def _open_router(self) -> _Router:
        socket = self._new_socket(zmq.ROUTER)
        # Make sending to a disconnected client fail. By default, libzmq drops such a message silently, and we would
        # never learn that the client is gone.
        socket.router_mandatory = True
        socket.tcp_keepalive = 1
        socket.tcp_keepalive_idle = 30
        guarded = ""
        if self.security is not None:
            guarded = f"{self.zap_domain}/gossip/{next(_ZAP_DOMAIN_NUMBERS)}"
            self.security.guard(socket, guarded)
        router = _Router(socket, self.security, self.zap_domain, guarded)
        number = len(self._routers).to_bytes(_ROUTER_NUMBER_BYTES, "big")
        self._routers.append(router)
        self._engine.watch(int(socket.get(zmq.FD)), partial(self._on_router, socket, number))
        return router

    def _new_socket(self, kind: int) -> zmq.Socket[bytes]:
        try:
            made = new_socket(kind) if self.context is None else self.context.socket(kind)
        except zmq.ZMQError as error:
            raise NetworkError(f"no socket could be opened: {error.strerror}") from error
        made.linger = 0
        # A new client is sent all key-value pairs at once, so the send queue must have capacity for them.
        made.sndhwm = 4 * self._config.tuples
        made.maxmsgsize = self._config.value + _OVERHEAD_BYTES
        made.handshake_ivl = round(self._config.patience * 1000)
        if can_limit_resends():
            made.tcp_maxrt = _UNACKNOWLEDGED_MS
        return made

    # -- effects -----------------------------------------------------------------------------------------------------

    def perform(self, effect: GossipEffect) -> GossipReport | None:
        """Perform an effect of the state machine, such as sending a message. Returns a report if that fails."""
        if isinstance(effect, Say):
            if effect.link in self._unresolved:
                self._unresolved[effect.link].append(effect)
                return None
            dealer = self._dealers.get(effect.link)
            if dealer is not None and self._send(dealer, effect.frame):
                return None
            self._drain(effect.link)
            return LinkFailed(effect.link)
        if isinstance(effect, Reply):
            client, number = effect.client[:-_ROUTER_NUMBER_BYTES], effect.client[-_ROUTER_NUMBER_BYTES:]
            router = self._routers[int.from_bytes(number, "big")] if self._routers else None
            sent = router is not None and self._send(router.socket, client, effect.frame)
            return None if sent else ClientLost(effect.client)
        if isinstance(effect, OpenRemote):
            target = Endpoint.parse(effect.endpoint)
            if target.is_tcp and not is_address(target.host):
                self._unresolved[effect.link] = []
                resolve_in_background(target.host, partial(self._on_resolved, effect))
                return None
            return None if self._open(effect, target) else LinkFailed(effect.link)
        self._close(effect)
        return None

    def _on_resolved(self, effect: OpenRemote, host: str, addresses: tuple[str, ...]) -> None:
        """Called in another thread when a gossip hub's host name was looked up. Continues in the engine's background
        thread."""
        self._engine.call_soon(partial(self._open_resolved, effect, addresses))

    def _open_resolved(self, effect: OpenRemote, addresses: tuple[str, ...]) -> None:
        """Connect to a gossip hub, and send the messages that have waited for its address."""
        waiting = self._unresolved.pop(effect.link, None)
        if waiting is None:  # the connection was closed in the meantime
            return
        target = Endpoint.parse(effect.endpoint)
        done = bool(addresses) and self._open(
            effect, replace(target, host=self._address_choice.next(effect.endpoint, addresses))
        )
        if not done or any(self.perform(say) is not None for say in waiting):
            self._on_report(LinkFailed(effect.link))
        self._after()

    def _send(self, socket: zmq.Socket[bytes], *frames: bytes) -> bool:
        try:
            socket.send_multipart(frames, zmq.NOBLOCK)
        except zmq.ZMQError:  # the queue is full, the connection is lost, or the client is unknown
            return False
        self._written.add(int(socket.get(zmq.FD)))
        return True

    def _open(self, effect: OpenRemote, target: Endpoint) -> bool:
        """Connect to a gossip hub. ``target`` is its endpoint with an IP address instead of a host name."""
        try:
            dealer = self._new_socket(zmq.DEALER)
        except NetworkError:
            return False
        dealer.reconnect_ivl = _NEVER_AGAIN_MS
        if effect.identity:
            dealer.routing_id = effect.identity
        guard_remote(dealer, effect.endpoint, effect.public_key, self.security)
        self._dealers[effect.link] = dealer
        self._hubs[effect.link] = effect.endpoint
        try:
            monitor = self._monitors[effect.link] = dealer.get_monitor_socket(_DISCONNECT_EVENTS)
            dealer.ipv6 = target.is_ipv6
            dealer.connect(target.text)
        except zmq.ZMQError:
            self._close(CloseLink(effect.link, False))
            return False
        self._engine.watch(int(dealer.get(zmq.FD)), partial(self._on_dealer, effect.link))
        self._engine.watch(int(monitor.get(zmq.FD)), partial(self._on_monitor, effect.link))
        if target.is_tcp:
            self._on_connect(effect.endpoint, target.host)
        return True

    def _close(self, effect: CloseLink) -> None:
        self._unresolved.pop(effect.link, None)
        dealer, monitor = self._dealers.pop(effect.link, None), self._monitors.pop(effect.link, None)
        endpoint = self._hubs.pop(effect.link, "")
        if monitor is not None and dealer is not None:
            self._engine.unwatch(int(monitor.get(zmq.FD)))
            dealer.disable_monitor()
            monitor.close(0)
        if dealer is not None:
            self._engine.unwatch(int(dealer.get(zmq.FD)))
            free_pending(endpoint)
            dealer.close(_LINGER_MS if effect.flush else 0)

    @property
    def endpoints(self) -> tuple[list[str], list[str]]:
        """The addresses at which the service accepts clients, and the addresses of the gossip hubs to which it is
        connected.
        """
        return [str(place) for router in self._routers for place in router.places], list(self._hubs.values())

    def poll_written(self) -> None:
        """Make the engine check for incoming messages on all sockets that were used for sending. libzmq's descriptors
        are edge-triggered, and a send can consume the signal for a message that has arrived."""
        written, self._written = self._written, set()
        for descriptor in written:
            self._engine.poke(descriptor)

    def close(self) -> None:
        """Close all sockets. They may still send their remaining messages for a moment."""
        for link in [*self._dealers, *self._unresolved]:
            self._close(CloseLink(link, True))
        for router in self._routers:
            self._engine.unwatch(int(router.socket.get(zmq.FD)))
            for place in router.places:
                rebind.leave(str(place))
            router.socket.close(_LINGER_MS)
            if router.guarded:
                shared_zap_handler().unregister(router.guarded)
        self._routers = []

    # -- receiving ---------------------------------------------------------------------------------------------------

    def _on_router(self, socket: zmq.Socket[bytes], number: bytes) -> bool:
        taken = 0
        for client, *frames in self._arrived(socket):
            self._on_client([client + number, *frames])
            taken += 1
        self._after()
        return taken == _MAX_BATCH_MESSAGES

    def _on_dealer(self, link: int) -> bool:
        taken = 0
        for frames in self._arrived(self._dealers.get(link)):
            self._on_hub(link, frames[0])
            taken += 1
        self._after()
        return taken == _MAX_BATCH_MESSAGES

    def _on_monitor(self, link: int) -> bool:
        if any(True for _ in self._arrived(self._monitors.get(link))):
            self._drain(link)
            self._on_report(LinkFailed(link))
            self._after()
        return False

    def _drain(self, link: int) -> None:
        """Read the messages that a hub sent before its connection ended. They still matter: for example, a hub that
        stops sends the deletions of its own key-value pairs last.
        """
        while frames := list(self._arrived(self._dealers.get(link))):
            for frame in frames:
                self._on_hub(link, frame[0])

    def _arrived(self, socket: zmq.Socket[bytes] | None) -> Iterator[list[bytes]]:
        if socket is None or socket.closed:
            return
        try:
            for _ in range(_MAX_BATCH_MESSAGES):
                yield socket.recv_multipart(zmq.NOBLOCK)
        except zmq.Again:
            return


def _is_ipv6(endpoint: Endpoint) -> bool:
    """Whether an endpoint needs libzmq's IPv6 option. For other endpoints the option must be off, because it makes
    libzmq report IPv4 addresses in IPv6 notation."""
    return endpoint.is_tcp and ":" in endpoint.host
