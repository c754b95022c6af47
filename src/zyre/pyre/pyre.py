"""``Pyre``: a node with the methods of zeromq-pyre."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Any, Final
from uuid import UUID, uuid4

import zmq

from zyre.config import IN_ORDER, chosen_extensions
from zyre.errors import NodeNotStarted, NodeStopped, UsageError
from zyre.identity import PeerId
from zyre.node import Node
from zyre.pyre.forwarder import Forwarder, is_visible
from zyre.pyre.inbox import Inbox, open_inbox
from zyre.pyre.pyre_event import PyreEvent
from zyre.pyre.zsocket import ZSocket
from zyre.roster import Peer

__all__ = ["Pyre"]

#: A node drops a message to a slow peer only after it has waited a second. Reading its statistics takes longer than a
#: usual send, so look for drops only after a send that took this many seconds.
_SLOW_SEND: Final = 0.5

_log = logging.getLogger("zyre")


def _to_frames(message: Any) -> list[bytes]:
    """Return a buffer, or a list of buffers, as plain bytes. A Node would add the type and shape to an array."""
    frames = message if isinstance(message, list) else [message]
    return [frame if type(frame) is bytes else bytes(memoryview(frame)) for frame in frames]


def _stopped_error(method: str) -> zmq.ZMQError:
    """Return the exception that pyre raises after ``stop``, because programs may catch it."""
    return zmq.ZMQError(zmq.ENOTSOCK, f"{method}() was called after stop(); to run again, create a new Pyre")


class Pyre:
    """A node with the interface of zeromq-pyre 0.3.4.

    Only one thread at a time may read events, because they come from a ZeroMQ socket. All other methods may be called
    from any thread. The variables ``ZYRE_*`` and ``zyre private`` apply as to any node.

    Args:
        name: name that peers see; by default the first six digits of the uuid.
        ctx: ignored, as in pyre. The inbox stays open after ``stop``, so if it belonged to this context, the program's
            ``ctx.term()`` would wait forever. A ``zmq.Poller`` can watch sockets of several contexts.

    Further arguments go to the other base classes of a subclass.
    """

    # Programs subclass Pyre, and assign attributes such as ``self._node``, ``self.name`` and ``self.peers``. So all
    # private names here have two underscores, and no method calls a public one, except to read events.

    inbox: Inbox
    """The socket that has the events; ``socket()`` returns it, too."""

    def __init__(self, name: str | None = None, ctx: zmq.Context[Any] | None = None, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.verbose = False
        self.__uuid = uuid4()
        extensions = chosen_extensions()
        self.__settings: dict[str, Any] = {
            "name": name or self.__uuid.hex[:6],
            "uuid": self.__uuid,
            # Usually a small message can overtake one above 1 MiB, but programs for pyre rely on the order of messages.
            "extensions": extensions | {IN_ORDER} if extensions else (),
        }
        self.__node = Node(**self.__settings)
        self.__is_node_shared = False
        """Whether the program has read ``node``. If so, the node must not be replaced."""
        self.__groups: dict[str, None] = {}
        """The groups that the program is in, in the order of joining."""
        self.__ever_joined: set[str] = set()
        """Also has the groups that the program has left, because their last shouts may still be queued."""
        self.__forwarder: Forwarder | None = None
        self.__is_stopped = False
        self.__reported_drops = 0
        self.__lock = threading.RLock()  # re-entrant, because a signal handler may call ``stop``
        self.inbox, self.__writer = open_inbox()

    @cached_property
    def node(self) -> Node:
        """The ``zyre.Node`` underneath, for ``publish``, ``call``, ``state`` and all other features of zyre.

        Start and stop it through this Pyre. Do not call its ``recv`` or ``run``, or loop over it, because that takes
        events away from the inbox. Call ``set_name`` and ``set_port`` before you use this attribute.
        """
        with self.__lock:
            self.__is_node_shared = True
            return self.__node

    def __live_node(self, method: str) -> Node:
        if self.__is_stopped:
            raise _stopped_error(method)
        return self.__node

    # -- settings --------------------------------------------------------------------------------------------------

    def set_header(self, key: str, value: str) -> None:
        """Set a header, which peers get in their ENTER event."""
        with self.__lock:
            self.__live_node("set_header").set_header(key, value)

    def set_name(self, name: str) -> None:
        """Change the name, before the start."""
        self.__configure("set_name", name=name)

    def set_port(self, port_nbr: bytes | str | int) -> None:
        """Choose the UDP port on which nodes find each other, before the start. The default is 5670."""
        self.__configure("set_port", port=int(port_nbr))

    def set_interface(self, value: str) -> None:
        """Only log a warning, because pyre ignores this call too, and a working program may name a wrong interface."""
        _log.warning("Pyre.set_interface() has no effect, as in pyre; to use only %r, set ZYRE_INTERFACE", value)

    def set_interval(self, interval: object) -> None:
        """Do nothing, as in pyre: the node sends a beacon about once a second."""

    def set_verbose(self) -> None:
        """Do nothing, as in pyre. To see what the node does, set the logger ``zyre`` to the level DEBUG."""

    def set_endpoint(self, format: str, *args: object) -> None:
        """Only log a warning, as in pyre: the node chooses its own endpoint."""
        _log.warning("Pyre.set_endpoint() has no effect; if broadcasts do not reach your peers, set ZYRE_JOIN")

    def __configure(self, method: str, **changes: object) -> None:
        with self.__lock:
            self.__live_node(method)
            if self.__forwarder is not None:
                _log.warning("Pyre.%s() has no effect after start()", method)
            elif self.__is_node_shared:
                raise UsageError(f"call {method}() before you use the attribute node, whose settings cannot change")
            else:
                self.__replace_node(**changes)

    def __replace_node(self, **changes: Any) -> None:
        """Apply settings that a Node takes only in its constructor."""
        settings, former = self.__settings | changes, self.__node
        self.__node = Node(**settings, headers=dict(former.headers), groups=self.__groups)
        self.__settings = settings
        former.stop()

    # -- lifecycle -------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Join the network. A second call does nothing. Raises the exceptions of ``Node.start``."""
        with self.__lock:
            self.__live_node("start").start()
            self.__start_forwarder()

    def stop(self) -> None:
        """Leave the network. A second call does nothing.

        You can still read the remaining events, of which the last is STOP. Calls that need the node raise
        ``zmq.ZMQError`` from now on.
        """
        with self.__lock:
            self.__is_stopped = True
        self.__node.stop()  # without the lock, because it waits for functions of the program that may need the lock
        with self.__lock:
            forwarder = self.__start_forwarder()  # a node that has never started has a STOP event, too
        forwarder.flush()

    def __start_forwarder(self) -> Forwarder:
        if self.__forwarder is None:
            self.__forwarder = Forwarder(self.__node, self.inbox, self.__writer, self.__ever_joined)
        return self.__forwarder

    # -- groups and messages ---------------------------------------------------------------------------------------

    def join(self, group: str) -> None:
        """Join a group, before or after the start."""
        with self.__lock:
            node = self.__live_node("join")
            self.__ever_joined.add(group)  # before the node joins, because the first shout may follow at once
            node.join(group)
            self.__groups[group] = None

    def leave(self, group: str) -> None:
        """Leave a group. This has no effect if the program has not joined it."""
        with self.__lock:
            node = self.__live_node("leave")
            if group in self.__groups:
                del self.__groups[group]
                node.leave(group)

    def whisper(self, peer: UUID, msg_p: Any) -> None:
        """Send bytes, or a list of them, to one peer. If the peer is not present, the message is dropped."""
        self.__send(self.__node.whisper, peer, _to_frames(msg_p))

    def whispers(self, peer: UUID, format: str, *args: object) -> None:
        """Send a text to one peer. As in pyre, ``args`` are ignored."""
        self.__send(self.__node.whisper, peer, [str.encode(format)])

    def shout(self, group: str, msg_p: Any) -> None:
        """Send bytes, or a list of them, to the other members of a group. This node need not be a member."""
        self.__send(self.__node.shout, group, _to_frames(msg_p))

    def shouts(self, group: str, format: str, *args: object) -> None:
        """Send a text to the other members of a group. As in pyre, ``args`` are ignored."""
        self.__send(self.__node.shout, group, [str.encode(format)])

    def __send(self, send: Callable[..., object], target: UUID | str, frames: list[bytes]) -> None:
        began = time.monotonic()
        try:
            send(target, *frames)
        except NodeNotStarted:
            _log.warning("a message to %s is dropped, because Pyre.start() has not been called", target)
        except NodeStopped:
            raise _stopped_error(send.__name__) from None
        if time.monotonic() - began >= _SLOW_SEND:
            self.__report_drops()

    def __report_drops(self) -> None:
        """Log messages that were dropped on this side: pyre's calls return nothing, so the program cannot tell."""
        dropped = self.__node.statistics().dropped.get("peer_slow", 0)
        if dropped > 2 * self.__reported_drops:
            self.__reported_drops = dropped
            _log.warning("%r drops messages to a peer that reads too slowly: %d so far", self.__node.name, dropped)

    # -- events ----------------------------------------------------------------------------------------------------

    def socket(self) -> ZSocket:
        """Return the ZeroMQ socket that has the events, for a ``zmq.Poller`` or ``zmq.EVENTS``."""
        return self.inbox

    def recv(self) -> list[bytes]:
        """Wait for the next event, and return its frames: the type, the peer's uuid as 16 bytes, and the peer's name.

        ENTER adds the headers as JSON, and the peer's address. JOIN and LEAVE add the group, WHISPER the message, and
        SHOUT the group and the message. EXIT and STOP add nothing. After STOP, this raises ``zmq.ZMQError``.
        """
        frames: list[bytes] = self.inbox.recv_multipart()
        return frames

    def events(self) -> Iterator[PyreEvent]:
        """Yield each event when it arrives. The iterator ends after the STOP event."""
        while not self.inbox.has_ended:
            yield PyreEvent(self)

    def recent_events(self) -> Iterator[PyreEvent]:
        """Yield the events that are in the inbox, without waiting for more."""
        while self.inbox.poll(0):
            yield PyreEvent(self)

    # -- this node -------------------------------------------------------------------------------------------------

    def uuid(self) -> UUID:
        """Return the identity of this node."""
        return self.__uuid

    def name(self) -> str:
        """Return the name that peers see."""
        return self.__node.name

    def endpoint(self) -> str:
        """Return the address to which peers connect, such as ``tcp://192.168.1.7:5670``; empty before the start."""
        return self.__live_node("endpoint").endpoint

    def own_groups(self) -> list[str]:
        """Return the groups that the program has joined with ``join``."""
        self.__live_node("own_groups")
        return list(self.__groups)

    @staticmethod
    def version() -> tuple[int, int, int]:
        """Return the version of pyre whose interface this class has."""
        return 0, 3, 4

    # -- peers -----------------------------------------------------------------------------------------------------

    def peers(self) -> list[UUID]:
        """Return the identities of the peers that are present."""
        return [UUID(peer.uuid) for peer in self.__live_node("peers").peers]

    def peers_by_group(self, group: str) -> list[UUID]:
        """Return the identities of the peers in a group."""
        return [UUID(peer.uuid) for peer in self.__live_node("peers_by_group").peers.in_group(group)]

    def peer_groups(self) -> list[str]:
        """Return the groups that at least one peer is in. pyre also lists groups that have become empty."""
        groups = self.__live_node("peer_groups").peer_groups
        return sorted(group for group in groups if is_visible(group, self.__ever_joined))

    def get_peer_name(self, peer: UUID) -> str:
        """Return the name of a peer, or an empty text if the peer is not present."""
        found = self.__find("get_peer_name", peer)
        return "" if found is None else found.name

    def peer_address(self, peer: UUID) -> str:
        """Return the address of a peer, or an empty text if the peer is not present."""
        found = self.__find("peer_address", peer)
        return "" if found is None else found.address

    def peer_header_value(self, peer: UUID, name: str) -> str:
        """Return a header of a peer, or an empty text if the peer lacks it or is not present."""
        found = self.__find("peer_header_value", peer)
        return "" if found is None else found.headers.get(name, "")

    def peer_headers(self, peer: UUID) -> dict[str, str]:
        """Return all headers of a peer, or an empty dict if the peer is not present."""
        found = self.__find("peer_headers", peer)
        return {} if found is None else dict(found.headers)

    def __find(self, method: str, peer: UUID) -> Peer | None:
        return self.__live_node(method).peers.get(PeerId.parse(peer))
