"""The sockets that send to peers: one DEALER socket for each peer.

A single socket for all peers would save only a third of the file descriptors, because most of them belong to the TCP
connections. Frames below 64 KiB are copied into libzmq, which is faster than sharing their memory; see
``large_messages.py`` for larger frames.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import zmq

from zyre.config import NodeConfig
from zyre.core.own_addresses import is_address
from zyre.core.peers.outqueue import share_of_link
from zyre.endpoint import Endpoint
from zyre.engine.context import BareSocket, close_bare, free_pending, is_served, new_bare
from zyre.engine.pairing.paired_port import PairedPort
from zyre.engine.transport.descriptor_budget import INPROC_LINK, LINK, budget
from zyre.engine.transport.large_messages import COUNTED_FROM, LAST, MORE, LargeSends
from zyre.errors import InvalidEndpoint
from zyre.refusals import RefusalCode
from zyre.wire import zre
from zyre.wire.security.bare_hello import wrap_bare

if TYPE_CHECKING:
    from zyre.engine.security.curve_protection import Protection

__all__ = ["FLUSH_MS", "Dealers"]

#: Milliseconds for which a closed connection may still send its remaining messages. When a program stops the node, it
#: can ask for more time, but not for less.
FLUSH_MS = 500
#: Initial and longest delay in milliseconds before libzmq reconnects; the delay doubles with each failed attempt. We
#: start below libzmq's default of 100 to 200 ms, because after every connection reset, services are out of sync until
#: the connection is back.
_RECONNECT_MS, _MAX_RECONNECT_MS = 30, 150
# These constants are plain integers, because pyzmq's enumerations take longer than the calls that use them.
_DEALER = int(zmq.DEALER)
_LINGER, _IPV6, _SNDHWM = int(zmq.LINGER), int(zmq.IPV6), int(zmq.SNDHWM)
_ROUTING_ID, _HANDSHAKE_IVL = int(zmq.ROUTING_ID), int(zmq.HANDSHAKE_IVL)
_RECONNECT_IVL, _RECONNECT_IVL_MAX = int(zmq.RECONNECT_IVL), int(zmq.RECONNECT_IVL_MAX)
_FD, _EVENTS = int(zmq.FD), int(zmq.EVENTS)
_READABLE, _WRITABLE = int(zmq.POLLIN), int(zmq.POLLOUT)
#: ``read_reply`` truncates what a peer sends back on a DEALER socket to this many bytes. That is enough for the
#: expected reply, an offer of a relayed connection, which has 76 bytes.
_MAX_REPLY_BYTES = 256


#: Pattern of valid host names. Other names are not looked up, for example "(null)", which libzyre may send.
_HOST_NAME = re.compile(r"[\w.-]+", re.ASCII)


def _is_name(host: str) -> bool:
    return _HOST_NAME.fullmatch(host) is not None


def _connect(dealer: BareSocket, target: Endpoint) -> bool:
    if target.is_ipv6:
        dealer.set(_IPV6, 1)
    try:
        dealer.connect(target.text)
    except zmq.ZMQError:
        return False
    return True


class Dealers:
    """The DEALER sockets of one node. Each connection to a peer (link) has a number and a socket. ``ZmqTransport``
    describes the callbacks.

    ``may_connect(endpoint)`` returns whether the node may connect to an endpoint.
    """

    def __init__(
        self,
        identity: bytes,
        config: NodeConfig,
        protection: Protection | None,
        paired_port: PairedPort | None = None,
        *,
        on_blocked: Callable[[int, int], None],
        on_closed: Callable[[int], None],
        on_maybe_writable: Callable[[int], None],
        on_refused: Callable[[RefusalCode, str], None],
        on_scarce: Callable[[], None],
        on_absent: Callable[[int, Endpoint], None],
        may_connect: Callable[[Endpoint], bool],
    ) -> None:
        self._may_connect = may_connect
        self.flush_ms = FLUSH_MS
        self._identity = identity
        self._protection = protection
        self._paired_port = paired_port
        self.on_plain_link: Callable[[int], None] = lambda link: None
        """Called with each new link whose peer may redirect this node to its encrypted port."""
        self._handshake_ms = round(config.timing.handshake * 1000)
        self._share = share_of_link(config.limits)
        self._on_blocked = on_blocked
        self._on_closed = on_closed
        self._on_maybe_writable = on_maybe_writable
        self._on_refused = on_refused
        self._on_scarce = on_scarce
        self._on_absent = on_absent
        self._links: dict[int, BareSocket] = {}
        self._unresolved: dict[int, Endpoint] = {}
        """The endpoints of links that cannot connect yet, because the host name is still being looked up, or nothing
        listens at the inproc endpoint.
        """
        self.endpoints: dict[int, str] = {}
        """The endpoint to which each connection leads."""
        self._reserved: dict[int, int] = {}
        """Number of file descriptors that are reserved for each connection."""
        self._senders: dict[int, Callable[..., object]] = {}
        """The ``send`` method of each socket. To look it up for each message would take measurable time. The links
        of a private node to possible strangers are missing."""
        self.direct: dict[int, Callable[[Sequence[bytes]], bool]] = {}
        """For each link that also has a direct connection, the function that sends by this connection."""
        self.on_close: Callable[..., None] | None = None
        """Called before a link is closed, with the arguments of ``close_link``."""
        self.entrance_of: Callable[[int, Endpoint], Endpoint | None] = lambda link, circuit: None
        """Given a link and the endpoint of a circuit (a relayed connection), returns the endpoint to which the link's
        socket must connect, or None if the circuit can't be used.
        """
        self._large_sends: dict[int, LargeSends] = {}
        """Counters for the connections on which large messages were sent."""
        self._full: set[int] = set()
        """The links that have refused a message because their queue was full. ``is_writable`` removes them again."""

    def open_link(self, link: int, endpoint: str) -> bool:
        """Open a socket for a peer, which connects in the background. Returns False if no connection is possible."""
        try:
            target = Endpoint.parse(endpoint)
        except InvalidEndpoint:
            return False
        if target.key and (self._paired_port if target.is_paired_port else self._protection) is None:
            return False
        if not self._may_connect(target):
            return False
        descriptors = INPROC_LINK if target.transport == "inproc" else LINK
        dealer = self._new_dealer(descriptors)
        if dealer is None:
            self._on_refused("no descriptors", target.host)
            return False
        if budget.are_scarce:
            self._on_scarce()
        guarded = self._protection is None or self._protection.guard_link(dealer, target)
        self._set_options(dealer)
        is_plain = not target.key
        is_hidden = self._paired_port is not None and self._paired_port.hides_from(target)
        if self._paired_port is not None and not is_plain:
            self._paired_port.guard_link(dealer, target)
            target = target if target.is_circuit else target.encrypted_address
        self.endpoints[link] = target.text
        is_named = target.is_tcp and not is_address(target.host)
        # If nothing listens at an inproc endpoint, don't connect yet. libzmq would keep the connection pending, and
        # can't close one pending connection without closing all others to the same endpoint.
        is_absent = target.transport == "inproc" and not is_served(target.text)
        place = self.entrance_of(link, target) if guarded and target.is_circuit else target
        if not (guarded and place and (_is_name(target.host) if is_named else is_absent or _connect(dealer, place))):
            del self.endpoints[link]
            budget.give(descriptors)
            close_bare(dealer, 0)
            return False
        self._links[link] = dealer
        self._reserved[link] = descriptors
        if not is_hidden:
            self._senders[link] = dealer.send
        if self._paired_port is not None and is_plain:
            self.on_plain_link(link)
        if is_named or is_absent:
            self._unresolved[link] = target
            self._on_absent(link, target)
        return True

    def connect(self, link: int, address: str) -> bool:
        """Connect a link after its peer was found. Before that, the link's socket accepts no messages. Returns False if
        the link was closed in the meantime.
        """
        target = self._unresolved.pop(link, None)
        if target is None:
            return False
        resolved = replace(target, host=address)
        self.endpoints[link] = resolved.text
        return _connect(self._links[link], resolved)

    def is_waiting(self, link: int) -> bool:
        """Whether a link waits until its peer is found."""
        return link in self._unresolved

    def _set_options(self, dealer: BareSocket) -> None:
        set_option = dealer.set
        set_option(_LINGER, 0)
        set_option(_SNDHWM, self._share[0])
        set_option(_ROUTING_ID, self._identity)
        # Shorten the timeout of the ZeroMQ handshake. If a connection breaks while it is being opened, libzmq would by
        # default wait 30 s before it tries again.
        set_option(_HANDSHAKE_IVL, self._handshake_ms)
        # Secured nodes reconnect more slowly, because their peers limit the rate of handshakes.
        if self._protection is None:
            set_option(_RECONNECT_IVL, _RECONNECT_MS)
            set_option(_RECONNECT_IVL_MAX, _MAX_RECONNECT_MS)

    def _new_dealer(self, descriptors: int) -> BareSocket | None:
        """Create a socket. Returns None if the process has too few file descriptors left, or libzmq too few sockets."""
        if not budget.take(descriptors):
            return None
        try:
            return new_bare(_DEALER)
        except zmq.ZMQError:
            budget.give(descriptors)
            return None

    def send(self, link: int, frames: Sequence[bytes]) -> bool:
        """Queue a message for a peer. Returns False if the queue is full; libzmq never accepts only a part of a
        message.

        If the connection could not be opened, the message is dropped and counts as sent, because this failure was
        already reported.
        """
        if (direct := self.direct.get(link)) is not None:
            return direct(frames)
        return self.send_by_zeromq(link, frames)

    def send_by_zeromq(self, link: int, frames: Sequence[bytes]) -> bool:
        """Queue a message in the ZeroMQ socket, even if the link also has a direct connection. Otherwise, this works
        like ``send``.
        """
        send = self._senders.get(link)
        if send is None:
            return link not in self._links or self._send_bare(link, frames)
        # Libzmq signals only once that a full queue has capacity again, and any call on the socket can consume that
        # signal. A sender that waits for it would then never wake up, so ask for the queue to be checked again.
        if link in self._full:
            self._on_maybe_writable(link)
        last = frames[-1]
        if len(last) >= COUNTED_FROM or len(frames) > 2:
            return self._send_large(link, send, frames)
        try:
            for frame in frames[:-1]:
                send(frame, MORE)
            send(last, LAST)
        except zmq.Again:
            return self._refuse(link)
        return True

    def _send_bare(self, link: int, frames: Sequence[bytes]) -> bool:
        """Send a message of a private node to a peer that may be a stranger. Only a bare HELLO leaves the node."""
        if frames[0][:4] == zre.pack_beginning(zre.HELLO):
            try:
                self._links[link].send(wrap_bare(frames[0]), LAST)
            except zmq.Again:
                return self._refuse(link)
        return True

    def _send_large(self, link: int, send: Callable[..., object], frames: Sequence[bytes]) -> bool:
        large_sends = self._large_sends.get(link)
        if large_sends is None:
            large_sends = self._large_sends[link] = LargeSends(self._share[1], partial(self._on_maybe_writable, link))
        return large_sends.send(send, frames) or self._refuse(link)

    def _refuse(self, link: int) -> bool:
        self._full.add(link)
        self._on_blocked(link, int(self._links[link].get(_FD)))
        return False

    def read_reply(self, link: int) -> bytes:
        """Return a short message that the peer has sent back to the DEALER socket of a link; empty if there is none."""
        if link in self._full:  # this call may consume libzmq's signal, as in ``send_by_zeromq``
            self._on_maybe_writable(link)
        dealer = self._links.get(link)
        if dealer is None or not int(dealer.get(_EVENTS)) & _READABLE:
            return b""
        return bytes(dealer.recv(LAST)[:_MAX_REPLY_BYTES])

    def is_writable(self, link: int) -> bool | None:
        """Whether a peer's queue can accept messages. None if the connection is closed."""
        dealer, large_sends = self._links.get(link), self._large_sends.get(link)
        if dealer is None:
            return None
        has_capacity = bool(int(dealer.get(_EVENTS)) & _WRITABLE) and (
            large_sends is None or large_sends.is_half_empty()
        )
        if has_capacity:
            self._full.discard(link)
        return has_capacity

    def close_link(self, link: int, flush: bool) -> None:
        """Close a connection. With ``flush``, its remaining messages are sent for up to ``flush_ms`` milliseconds."""
        if self.on_close is not None:
            self.on_close(link, flush=flush)
        dealer = self._links.pop(link, None)
        endpoint = self.endpoints.pop(link, "")
        self._senders.pop(link, None)
        was_connected = self._unresolved.pop(link, None) is None
        self._large_sends.pop(link, None)
        self._full.discard(link)
        if dealer is not None:
            budget.give(self._reserved.pop(link))
            self._on_closed(link)
            if was_connected:
                free_pending(endpoint)
            close_bare(dealer, self.flush_ms if flush else 0)

    def close_all(self) -> None:
        """Close all connections at once. Their remaining messages are lost."""
        for link in list(self._links):
            self.close_link(link, flush=False)
