"""All data about one peer: its state, the contents of its HELLO, message counters, and when it was last seen."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from zyre.config import NOTICES
from zyre.core.own_addresses import Locality, is_address, is_loopback
from zyre.core.peers.congestion import CongestionWindow
from zyre.core.peers.delivery_counters import DeliveryCounters
from zyre.core.peers.lag import Lag
from zyre.core.peers.outqueue import OutQueue
from zyre.core.peers.sequence import LOWEST_MODULUS, NOTHING_KNOWN
from zyre.core.states import ALIVE, PENDING, READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.identity import NOBODY, PeerId
from zyre.roster import Peer
from zyre.support.frozen_dict import FrozenDict

if TYPE_CHECKING:
    from zyre.core.admission.hello import HeldHello
    from zyre.core.circuits.circuit import Circuit
    from zyre.core.peers.direct_link import DirectLink
    from zyre.core.peers.overlay_link import Link

__all__ = ["QUICK_RECONNECT_INTERVAL", "OUR_ADDRESS_CHANGED", "PeerRecord", "WheelSlot", "common_extensions"]

_LONG_AGO: Final = -NEVER
#: When this node's own address changes, it sends each peer a new HELLO, and sets the peer's ``elsewhere_since`` to this
#: value. The peer may have moved to the new network, too. So if its next beacon comes from another address, this node
#: may switch to that address at once.
OUR_ADDRESS_CHANGED: Final = _LONG_AGO

#: Two nodes can get into a loop in which each takes the other's reply to HELLO for a new HELLO, and reconnects. A peer
#: is assumed to be in such a loop, and not to have restarted, if it reconnects this many times in a row, each time
#: within ``QUICK_RECONNECT_INTERVAL`` seconds. That interval is generous, because replies take long on a slow network.
_MIN_LOOP_RECONNECTS: Final = 2
QUICK_RECONNECT_INTERVAL: Final = 1.0

_NO_GROUPS: Final[frozenset[str]] = frozenset()
_NO_HEADERS: Final[Mapping[str, str]] = FrozenDict({})


@lru_cache(maxsize=256)
def common_extensions(ours: frozenset[str], theirs: frozenset[str] | None) -> frozenset[str]:
    """Return the protocol extensions that both nodes support. The result also has the names in ``theirs`` that only
    describe the peer, such as "private" (``config.NOTICES``).

    ``theirs`` is None for a plain 36/ZRE node. If either node is plain, the result is empty. Results are cached, so
    that similar peers share one set.
    """
    return (ours | NOTICES) & theirs if ours and theirs else frozenset()


class _RareAttributes:
    """Default values of attributes that few peers need. A peer stores only values that differ, which saves memory with
    many peers."""

    __slots__ = ()

    previous_link_received = -1
    """Last sequence number on the peer's previous connection, if the same process of the peer has connected again;
    otherwise -1."""
    is_first_link = True
    """True if this node remembers no earlier connection from the peer's process, and has not yet received a message
    total (see ``messaging.gaps``) on this one."""
    owes_total = False
    """Whether to send the peer the total number of messages to it (see ``messaging.gaps``) as soon as its connection is
    writable."""
    paired_for: frozenset[str] = frozenset()
    """See ``Peer.paired_for``."""
    replacements = 0
    """How many times in a row the peer has connected again within a short time."""
    warned: tuple[str, ...] = ()
    """The subjects of the warnings that were logged about the peer."""
    # failure detection
    is_challenged = False
    """Whether the peer was asked to prove that it receives this node's messages; see ``membership.firewalled``."""
    presumed_at = NEVER
    """A copy of ``quiet_at`` if that time was only assumed, for example after this computer has slept. If ``quiet_at``
    now has a different value, something has really been received from the peer since."""
    answered_at = _LONG_AGO
    """When a test connection to the peer's endpoint last succeeded."""
    received_at_doubt = -1
    """Value of ``received`` when the peer's connection was last lost, or a test connection succeeded."""
    vouched_at = _LONG_AGO
    """When other nodes last received something from the peer, according to their reports."""
    seen_at_refusal = (0.0, 0)
    """The values of ``(quiet_at, received)`` when a test connection to the peer was first refused. If they have
    changed, something has been received from the peer since then."""
    # what the peer knows about this node
    relinked_until = 0.0
    """Until this time, a HELLO from a plain 36/ZRE peer counts as an answer to this node's new address, not as a
    restart of the peer."""
    unconfirmed = 0
    """Number of unanswered requests to the peer to confirm this node's present groups and headers. The interval between
    the requests grows with this number."""
    ask_again_at = 0.0
    """Earliest time at which the peer may be asked again for its groups and headers."""
    # a full connection to the peer
    on_hold = False
    """Whether all messages to the peer wait for a new connection, because encryption keys are being replaced."""
    awaits_count = False
    """Whether all messages to the peer are held back until the peer reports how many messages it received on a direct
    connection that has broken."""
    is_dropping = False
    """Whether the queue was full until the timeout, so that messages to the peer are now dropped at once."""
    is_dropping_large = False
    """Whether large messages to the peer are dropped at once, because their queue was full until the timeout."""
    has_stream_transfer = False
    """Whether a large reliable or durable message is being sent to the peer in pieces. To keep their order, further
    reliable and durable messages wait until it has arrived."""
    congestion_window: CongestionWindow | None = None
    """The congestion window. None if the peer is on this computer or sends no delivery reports, and before the first
    message on a connection."""
    lag: Lag | None = None
    owes_report_request = False
    """Whether the full connection has refused a request for a delivery report."""
    request_retried_after = 0
    """Number of messages that had been sent on the connection when a refused report request was last retried."""
    backlog: Sequence[tuple[int, bytes]] = ()
    direct: DirectLink | None = None
    """State of the direct connection to the peer (a plain socket that replaces ZeroMQ); None until one of the two nodes
    wants such a connection."""
    # peers behind a NAT or a relay
    held: HeldHello | None = None
    """The peer's HELLO, which is not processed until the peer has shown that it receives this node's messages."""
    translated_from = ""
    """The source address of the HELLO in ``held``."""
    circuit: Circuit | None = None
    """The circuit (a tunnel, possibly through a relay) that ``endpoint`` refers to. The circuit may already be
    closed."""
    was_relayed = False
    has_changed_way = False
    """Whether the link was ever moved to another network; see ``core.ways``."""
    portable: Endpoint | None = None
    """Another endpoint from which the peer sends beacons, and which is valid on other computers, too."""
    # large clusters
    overlay: Link | None = None
    """State of the connection if both nodes take part in the roster of a large cluster."""
    awaits_hello = False
    """In a large cluster: whether the peer is known from the roster, but has not yet sent HELLO on this new
    connection."""
    transmitted = 0
    """Number of reliable, durable and large messages sent to the peer. Counted only in a large cluster, which closes
    idle connections and must see that this one is in use."""


class _LivenessAttributes:
    """The attributes that every beacon and every periodic check reads. Python stores the attributes of a base class
    first, so these are next to each other in memory. With many peers, that makes beacons faster."""

    __slots__ = ("elsewhere_since", "endpoint", "phase", "proven", "proven_at", "quiet_at", "received", "watched")


class PeerRecord(_RareAttributes, _LivenessAttributes):
    """All data about one peer, from the discovery of its endpoint until its removal.

    ``identity`` is None if the application has connected to an endpoint and the peer there has not answered yet.
    ``peer`` is then an empty identity, otherwise equal to ``identity``.

    Several modules write some of the attributes. For each attribute, this table names the module that owns it and
    decides its value:

        admission/trust                         paired paired_for
        membership/membership                   state name permitted elsewhere_since resend_hello_at relinked_until
        membership/direct_links                 direct awaits_count
        membership/received_groups_and_headers  headers
        membership/group_and_header_sync        confirmed
        messaging/send_queue                    sent on_hold is_dropping congestion_window lag
        messaging/chunks                        is_dropping_large
        messaging/gaps                          is_first_link owes_total
        overlay/connections, overlay/opening    overlay awaits_hello
        peers/directory                         circuit was_relayed portable
        peers/groups                            groups status
        peers/sequence                          received peer_sequence previous_link_received
        presence/timeouts                       phase quiet_at presumed_at
        presence/failure_detector               proven proven_at watched
        presence/crash_check                    verified_at

    Each module that changes what ``to_public`` returns also resets ``snapshot``.
    """

    __slots__ = (
        "__dict__",
        "beacon",
        "blocked",
        "counters_if_any",
        "confirmed",
        "congested",
        "peer_sequence",
        "doubted",
        "entered_again_at",
        "extensions",
        "found_by",
        "resend_hello_at",
        "groups",
        "headers",
        "identity",
        "incarnation",
        "link",
        "name",
        "peer",
        "permitted",
        "protocol",
        "queue",
        "sent",
        "snapshot",
        "state",
        "status",
        "announced_endpoint",
        "verified_at",
        "version",
        "claimed_key",
        "paired",
    )

    def __init__(self, identity: PeerId | None, endpoint: Endpoint, link: int, found_by: str) -> None:
        self.identity, self.peer = identity, identity or NOBODY
        self.endpoint, self.link = endpoint, link
        self.found_by = found_by
        self.state = PENDING
        self.name = self.version = ""
        self.headers = _NO_HEADERS
        self.groups: frozenset[str] | set[str] = _NO_GROUPS
        """Shared with other peers until the first JOIN or LEAVE, and then changed in place."""
        self.permitted: tuple[str, ...] | None = None
        """Patterns of the groups that the peer may join and send to; None for all groups."""
        self.paired = False
        """See ``Peer.paired``. ``Trust.judge`` sets it."""
        self.claimed_key = ""
        """See ``HelloFields.claimed_key``."""
        self.status = 0
        self.extensions: frozenset[str] = frozenset()
        """See ``Peer.extensions``. It is empty until the peer has sent HELLO."""
        self.protocol = 0
        """The number of the peer's protocol. If it is not 0, the peer runs some version of this package."""
        self.incarnation = 0
        """Number of the peer's process, which increases with each restart; 0 if the peer does not tell it."""
        self.entered_again_at = 0.0
        """If the peer connects again before this time, ``replacements`` is incremented."""
        # message counters
        self.sent = 0
        self.received = 0
        self.peer_sequence = NOTHING_KNOWN
        self.counters_if_any: DeliveryCounters | None = None
        """The value of ``counters``. None until the first message, to save memory in large clusters."""
        # failure detection
        self.beacon = b""
        self.watched: WheelSlot | None = None
        """The slot of the timer wheel that contains this peer. All peers in a slot are checked at the same time."""
        self.phase = ALIVE
        self.quiet_at = 0.0
        self.resend_hello_at = 0.0
        self.elsewhere_since = NEVER
        """Time since which all beacons of the peer have come from addresses other than ``endpoint``; otherwise
        NEVER."""
        self.proven = 0
        """Value of ``received`` at the last check. If it has changed, messages arrive, so the connection works.
        ``proven_at`` is the time of the last change."""
        self.proven_at = 0.0
        self.doubted = False  # True if the connection may be broken. Beacons then do not count as heartbeats.
        self.verified_at = NEVER
        """If a test connection is refused again at or after this time, the peer's process counts as ended. NEVER until
        the first test connection has been refused."""
        # what the peer knows about this node
        self.announced_endpoint = ""
        """This node's endpoint in its last HELLO to the peer."""
        self.confirmed = 0
        """Version of this node's groups and headers that the peer has confirmed."""
        # a full connection to the peer
        self.blocked = False
        self.queue: OutQueue | None = None
        self.congested = False
        """Whether the peer has too many unconfirmed messages from bundles (frames with many messages). Then no
        application messages are sent until the peer confirms some."""
        self.snapshot: Peer | None = None

    def reopen(self, endpoint: Endpoint, link: int) -> None:
        """Switch to a new connection, on which nothing was sent yet."""
        self.endpoint, self.link = endpoint, link
        self.sent = 0
        self.blocked = self.overlay is not None and self.overlay.holds
        self.congested = self.is_dropping = False
        self.backlog = ()
        self.elsewhere_since = NEVER
        self.snapshot = None

    def adopt(self, dialled: PeerRecord) -> None:
        """Take over the sending state of ``dialled``, a connection that the application opened by endpoint, because
        this peer has turned out to be the node at that endpoint."""
        self.sent, self.blocked, self.backlog = dialled.sent, dialled.blocked, dialled.backlog
        self.announced_endpoint, self.confirmed = dialled.announced_endpoint, dialled.confirmed

    @property
    def counters(self) -> DeliveryCounters:
        """The message counts of this peer, created when they are first needed."""
        if self.counters_if_any is None:
            self.counters_if_any = DeliveryCounters()
        return self.counters_if_any

    def identify(self, peer: PeerId) -> None:
        """Set the identity of a peer that has answered. Until then, only its endpoint was known."""
        self.identity = self.peer = peer

    @property
    def address(self) -> str:
        """The peer's endpoint for display. If the peer is reached through a circuit, this is the endpoint that it has
        in its own network."""
        return self.endpoint.text if self.circuit is None else self.circuit.address

    @property
    def is_remote(self) -> bool:
        """Whether the link probably leaves this computer."""
        if self.direct is not None and self.direct.shares:
            return False
        endpoint = self.endpoint
        if not endpoint.is_tcp:
            return endpoint.is_circuit
        is_own_address = endpoint.text.rpartition(":")[0] == self.announced_endpoint.rpartition(":")[0]
        return not is_own_address and not is_loopback(endpoint.host)

    @property
    def is_presumed(self) -> bool:
        """Whether the peer is only remembered from an earlier run of this node, and has not replied yet. Its address
        may be outdated, so any address that is discovered now replaces it."""
        return self.found_by == "remembered" and self.state is PENDING

    def has_moved_to(self, endpoint: Endpoint) -> bool:
        """Whether a peer that has not sent HELLO yet should be contacted at ``endpoint`` instead.

        That is the case if its process has restarted on another port, if its old endpoint was only remembered from an
        earlier run, or if ``endpoint`` is a new circuit. An endpoint that the application has chosen is replaced only
        by a circuit, because it may lead through a port mapping.
        """
        if endpoint.is_circuit:
            return self.state is PENDING and endpoint != self.endpoint
        if self.state is not PENDING or self.found_by == "connect":
            return False
        other_port = endpoint.host == self.endpoint.host and endpoint.port != self.endpoint.port
        return other_port or (self.is_presumed and endpoint != self.endpoint)

    def is_misplaced(self, endpoint: Endpoint, source: str) -> bool:
        """Whether this node has a wrong, second-hand endpoint for a pending peer, and ``endpoint`` is the right one.

        An endpoint is second-hand if it came from gossip, from another peer, or from a HELLO that is held back because
        it seems to have passed a NAT. ``endpoint`` is certainly right if the peer's HELLO names it and also comes from
        that address (``source``), because then no port mapping is involved.

        libzyre publishes host names by gossip. A host name does not count as wrong if this node can resolve it: this
        node may already have sent HELLO there, and a second HELLO would look like a restart.
        """
        is_hearsay = self.state is PENDING and (self.found_by in ("gossip", "introduced") or self.held is not None)
        is_hearsay = is_hearsay and (self.blocked or is_address(self.endpoint.host))
        return is_hearsay and endpoint != self.endpoint and endpoint.host == source

    def is_cut_off(self, endpoint: Endpoint, locality: Locality | None) -> bool:
        """Whether the connection is dead because an address has changed, so that this node must connect to
        ``endpoint``, from which the peer has sent a beacon.

        That is so if this computer has left the network of the peer's known address, or if this node's own address has
        changed and nothing was received from the peer since. The beacon must come from a network of this computer.
        """
        was_near = self.endpoint.is_tcp and self.endpoint.host != endpoint.host
        if locality is None or not was_near or self.found_by not in ("beacon", "hello"):
            return False
        moved = self.elsewhere_since == OUR_ADDRESS_CHANGED or not locality.is_attached_to(self.endpoint)
        return moved and locality.is_attached_to(endpoint)

    @property
    def ignores_former_link(self) -> bool:
        """Whether to drop this peer's messages if they are out of sequence.

        While this node waits for the peer's HELLO on a new connection, such messages are late arrivals from the old
        one. They may be dropped only if the peer has extensions, because ``messaging.gaps`` then reports them as lost.
        """
        return self.awaits_hello and bool(self.extensions)

    @property
    def sends_only_hello(self) -> bool:
        """Whether the peer has sent HELLO twice and nothing else, which suggests that it does not receive this node's
        replies. Always False in a large cluster, where replies can be very late."""
        return self.received == self.previous_link_received == 1 and self.overlay is None

    @property
    def wants_goodbye(self) -> bool:
        """Whether to send the peer a goodbye message: it supports the message, or does not get this node's beacons."""
        return self.found_by in ("connect", "gossip") or bool(self.extensions)

    def count_replacement(self, previous: PeerRecord, now: float) -> None:
        """Count how often in a row the peer has connected again within a short time."""
        if now < previous.entered_again_at:
            self.replacements = previous.replacements + 1

    def replaced_often(self, now: float) -> bool:
        """Whether the peer has connected several times in a row, each time after a short time."""
        return self.replacements >= _MIN_LOOP_RECONNECTS and now < self.entered_again_at and self.state is READY

    def next_sequence(self) -> int:
        """The sequence number for the next message to this peer."""
        self.sent += 1
        if self.sent >= LOWEST_MODULUS and self.sent >= self.peer_sequence.modulus(self):
            self.sent = 0
            self.peer_sequence = self.peer_sequence.learn(wrapped=True)
        return self.sent

    def take_back_sequence(self) -> None:
        """Use the last sequence number again, because its message was not sent. libzyre disconnects a sender after a
        gap."""
        self.sent = self.sent - 1 if self.sent else self.peer_sequence.modulus(self) - 1

    def to_public(self) -> Peer:
        """The peer as applications see it. The object is immutable, and cached until the peer changes."""
        if self.snapshot is None:
            relay = None if self.circuit is None else self.circuit.relay
            link = "zeromq" if self.direct is None else self.direct.way
            self.snapshot = Peer(
                uuid=self.peer,
                name=self.name,
                address=self.address,
                headers=self.headers,
                groups=frozenset(self.groups),
                found_by=self.found_by,
                extensions=self.extensions,
                link=link if relay is None else "relayed",
                relay=relay,
                version=self.version,
                protocol=self.protocol,
                paired=self.paired,
                paired_for=self.paired_for,
            )
        return self.snapshot


class WheelSlot:
    """The peers to check at the end of one interval of ``presence.timer_wheel``."""

    __slots__ = ("number", "records", "size", "timer")

    def __init__(self, number: int, timer: int) -> None:
        self.number = number
        self.timer = timer
        self.records: list[PeerRecord] = []
        """The peers to check. The list may also contain removed peers, which are skipped."""
        self.size = 0
