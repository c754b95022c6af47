"""The parts of a node that file transfers use: its peers, and requests to them. Works with ``Node`` and
``AsyncNode``."""

from __future__ import annotations

import socket
import threading
import weakref
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from zyre.config import peer_ports
from zyre.core.host import Lifecycle, is_name, wait_for_discovery
from zyre.core.messaging.send_queue import MessagesLost
from zyre.core.peers.recent_peers import RecentPeers
from zyre.engine.direct.handshakes import Parties
from zyre.engine.direct.links import is_local_user
from zyre.engine.direct.streams import listen_tcp
from zyre.engine.node_host import NodeHost
from zyre.errors import InvalidPeer, NodeNotStarted, ZyreError
from zyre.files.admission import FILES_KIND
from zyre.files.thread_priority import ThreadPriority
from zyre.files.wire import SERVICE, Message, encode
from zyre.identity import PeerId
from zyre.peer_versions import upgrade_advice
from zyre.requests import outgoing_requests
from zyre.services.meeting.absence import add_refusal
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.wire.guests import NO_NODE_HEADER, ROUTE_HEADER
from zyre.wire.services import FILES, MARK

if TYPE_CHECKING:
    from zyre.endpoint import Endpoint
    from zyre.engine.circuits.listener import CircuitListener
    from zyre.files.data_connection import DataConnections
    from zyre.requests.values import Request
    from zyre.roster import Peer, Roster

__all__ = ["OwnNode"]

_SERVICE_PREFIX: Final = MARK + bytes([FILES])
#: The messages that ask a peer to load its code for file transfers, and confirm that the code is loaded. A node loads
#: it only when needed.
_LOAD: Final = b"load"
_READY: Final = b"ready"


class OwnNode:
    """The interface between file transfers and their node. ``on_stop`` is called when the node stops after
    ``serve``."""

    def __init__(self, node: ServiceNode, on_stop: Callable[[], object]) -> None:
        self._node = node
        self._on_stop = on_stop
        self._ready: RecentPeers[threading.Event] = RecentPeers()
        """An event for each peer that was asked to load its file transfers. It is set when the peer has loaded them."""
        self._data_connections: weakref.WeakValueDictionary[int, DataConnections] = weakref.WeakValueDictionary()
        counters = runtime_of(node).host.machine.counters
        self.thread_priority = ThreadPriority(lambda: counters.sent + counters.received)

    def follow_relays(self, connections: DataConnections) -> None:
        """Register the data connections of a transfer, so that they are reopened when the path to a peer changes."""
        self._data_connections[id(connections)] = connections

    def begin(self, answer: object) -> None:
        """Do nothing. This method exists only because the node calls ``begin`` on each new subscriber to its events."""

    def on_events(self, events: list[Any]) -> None:
        """When the network path to a peer changes, fail the requests in flight so that they are retransmitted at once.

        A path changes with a new relay, or between cable and Wi-Fi. Waiting for the timeouts of the lost requests would
        stall a transfer for half a minute.
        """
        for loss in [event for event in events if type(event) is MessagesLost]:
            record = runtime_of(self._node).host.machine.directory.by_id.get(loss.peer)
            has_moved = record is not None and (record.was_relayed or record.has_changed_way)
            if has_moved and (calls := runtime_of(self._node).made_calls) is not None:
                calls.give_up(loss.peer, SERVICE)
                for reference in self._data_connections.valuerefs():
                    if (connections := reference()) is not None:
                        connections.renew(loss.peer)

    def ended(self, defect: BaseException | None) -> None:
        self._on_stop()

    def require_start(self, method: str) -> None:
        """Raise NodeNotStarted if the node was not started yet."""
        if runtime_of(self._node).host.lifecycle is Lifecycle.NEW:
            raise NodeNotStarted(method)

    @property
    def name(self) -> str:
        return self._node.name

    @property
    def is_secured(self) -> bool:
        """Whether the node is secured: then all its peers have proved that they belong to the cluster."""
        return runtime_of(self._node).protection is not None

    @property
    def is_open(self) -> bool:
        """Whether the whole node admits strangers."""
        return runtime_of(self._node).host.machine.trust.is_open

    def encrypts_to(self, peer: PeerId) -> bool:
        """Whether the messages to a peer are encrypted. A separate connection to it must then be encrypted, too."""
        endpoint = self._endpoint_of(peer)
        return self.is_secured or endpoint is None or endpoint.is_paired_port

    def _endpoint_of(self, peer: PeerId) -> Endpoint | None:
        return runtime_of(self._node).host.ask(lambda machine: machine.directory.endpoint_of(peer))

    def _is_local_user(self, peer: PeerId) -> bool:
        host, endpoint = runtime_of(self._node).host, self._endpoint_of(peer)
        if endpoint is None or not isinstance(host, NodeHost):
            return False
        return is_local_user(host.machine, endpoint, host.transport.is_own_address)

    @property
    def peers(self) -> Roster:
        return self._node.peers

    def has_messages(self) -> bool:
        """Whether the program exchanges messages while files are transferred."""
        return self.thread_priority.has_messages

    def await_discovery(self, target: object, is_open: bool) -> None:
        """If this node has just started, wait for it to discover ``target``: a peer, or the members of a group. A
        stranger ends the wait only if ``is_open``."""
        host = runtime_of(self._node).host
        if is_name(target):

            def is_found() -> bool:
                named, members = self.peers.named(target), self.peers.in_group(target)
                if is_open and (named or members):
                    return True
                return any(map(self.admits, named)) or any(self.admits_to_files(one, target) for one in members)

            wait_for_discovery(host, is_found, target)
        elif isinstance(target, str) and not self.peers.get(target):
            wait_for_discovery(host, lambda: self.peers.get(target))

    def find(self, target: object) -> Peer:
        """Return a connected peer. Raises InvalidPeer. If this node has refused other nodes, or was refused, the error
        has a note with the reason."""
        peers = self.peers
        try:
            peer = peers.get(peers.identify(target))
            if peer is None:
                raise InvalidPeer(target, "is not here")
            return peer
        except InvalidPeer as error:
            add_refusal(error, self._node.statistics().violations)
            raise

    def has_node(self, peer: Peer) -> bool:
        """Whether a peer is a real node, which can receive files. That includes nodes behind a bridge to another site,
        but not guests such as browser pages.
        """
        return peer.via is None or (ROUTE_HEADER in peer.headers and NO_NODE_HEADER not in peer.headers)

    def is_in_site(self, peer: PeerId) -> bool:
        """Whether a peer is connected to this node itself, and not through a bridge."""
        known = self.peers.get(peer)
        return known is not None and known.via is None

    def admits(self, peer: Peer | PeerId, kind: str = "", name: str = "") -> bool:
        """Whether a peer is admitted to an item. An identity is admitted only while its peer is present."""
        known = self.peers.get(peer) if isinstance(peer, PeerId) else peer
        return known is not None and runtime_of(self._node).host.machine.trust.admits(known, kind, name)

    def admits_to_files(self, peer: Peer | PeerId, group: str) -> bool:
        """Whether this node may exchange the files that are sent to ``group``, or to one node, with a peer."""
        return self.admits(peer, FILES_KIND, group)

    def has_joined(self, group: str) -> bool:
        """Whether the program has joined a group. The groups of services do not count."""
        return runtime_of(self._node).host.ask(lambda machine: machine.views.has_program_joined(group))

    def upgrade_advice(self, peer: PeerId) -> str:
        """The end of an error if a peer has another protocol, and otherwise an empty text."""
        known = self.peers.get(peer)
        return "" if known is None else upgrade_advice([known])

    def is_near(self, peer: PeerId) -> bool:
        """Whether a peer runs on this computer."""
        known = self.peers.get(peer)
        # Don't compare addresses for a peer behind a relay. It is in another network, where another computer can have
        # the same address as this one.
        if known is None or self.circuit_to(peer) is not None:
            return False
        return known.address.rpartition(":")[0] == self._node.endpoint.rpartition(":")[0] or self._is_local_user(peer)

    def has_direct_link(self, peer: PeerId) -> bool:
        """Whether messages to a peer use a direct or relayed link, so that both nodes can open data connections."""
        known = self.peers.get(peer)
        return known is not None and known.link in ("direct", "shared memory", "relayed")

    def circuit_to(self, peer: PeerId) -> tuple[CircuitListener, str] | None:
        """If a peer is reached through a relay, return this node's listener for relayed connections, and the token of
        the circuit (the tunnel through the relay). Otherwise return None.
        """
        host = runtime_of(self._node).host
        if not isinstance(host, NodeHost) or (acceptor := host.circuits.listener) is None:
            return None
        record = host.machine.directory.by_id.get(peer)  # single reads need no lock
        circuit = None if record is None else record.circuit
        return None if circuit is None else (acceptor, circuit.token)

    def listen(self) -> list[socket.socket]:
        """Listen for a data connection. Uses one of the TCP ports that users open in their firewall for zyre, if one is
        free. Raises OSError."""
        host = runtime_of(self._node).host
        if not isinstance(host, NodeHost):
            raise OSError("a simulated node has no ports")
        return listen_tcp(host.transport.listening_hosts(), peer_ports(host.transport.beacon_port))

    def records_secrets(self, peer: PeerId) -> bool:
        """Whether this node must not use data connections to a peer, because they are encrypted and it writes a
        journal.

        The secrets for an encrypted data connection are exchanged in ordinary messages, which the journal would record.
        """
        host = runtime_of(self._node).host
        return isinstance(host, NodeHost) and host.has_journal and self.encrypts_to(peer)

    def parties(self, peer: PeerId) -> Parties:
        """Return the inputs for deriving the keys of a data connection: the uuids of both nodes, and an attempt number.

        Direct links derive their keys in the same way, but never with the attempt number 0 that is used here, so the
        keys always differ.
        """
        return Parties(self._node.uuid.octets, peer.octets, 0, self._is_local_user(peer))

    def request(self, peer: PeerId, message: Message, timeout: float) -> tuple[bytes, ...]:
        """Send a request to a peer, and return the frames of the reply. Raises CallError, NodeStopped."""
        return outgoing_requests.request(
            runtime_of(self._node).calls, peer, SERVICE, (encode(message),), timeout
        ).content

    def is_ours(self, peer: PeerId) -> bool:
        """Whether a peer runs this package, and has not switched off its protocol extensions."""
        known = self.peers.get(peer)
        return known is not None and bool(known.extensions)

    def is_ready(self, peer: PeerId, timeout: float) -> bool:
        """Ask a peer's node to load its code for file transfers, and wait until it confirms this. Returns False after
        ``timeout`` seconds. Plain 36/ZRE peers never confirm it."""
        if self.is_in_site(peer) and not self.is_ours(peer):  # the extensions of peers behind a bridge are unknown
            return False
        ready = self._ready.setdefault(peer, threading.Event())
        if timeout:  # ask every time, because the peer may have restarted with the same identity
            ready.clear()
            self._send(peer, _LOAD)
        return ready.wait(timeout)

    def on_load_message(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Process a peer's request to load the code for file transfers, or the confirmation that the peer has loaded
        it; see ``is_ready``. This is called while the node's lock is held."""
        if bytes(frames[0]) == _READY and (ready := self._ready.get(peer)):
            ready.set()
        elif bytes(frames[0]) == _LOAD:
            runtime_of(self._node).host.spawn(lambda: self._send(peer, _READY))

    def _send(self, peer: PeerId, word: bytes) -> None:
        try:
            runtime_of(self._node).host.sending.whisper_nowait(peer, (_SERVICE_PREFIX, word))
        except ZyreError:  # the node has stopped
            pass

    def serve(self, function: Callable[[Request], Any]) -> None:
        """Let ``function`` answer the requests of all peers. It must check whether each is admitted."""
        runtime_of(self._node).host.subscribe(self, lambda machine: None)
        runtime_of(self._node).calls.offer(SERVICE, function, checks_callers=True)

    def spawn(self, job: Callable[[], object]) -> None:
        """Run ``job`` in a new thread, which does not keep the program from exiting."""
        threading.Thread(target=job, name="zyre-files", daemon=True).start()
