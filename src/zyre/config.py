"""Settings: ClusterConfig is shared by all nodes of a network, NodeConfig belongs to one node.

All classes here are immutable, and check their values. ``dataclasses.replace`` creates a changed copy.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from numbers import Real
from typing import Final

from zyre.endpoint import Endpoint
from zyre.errors import InvalidConfig, InvalidEndpoint
from zyre.fates import MODES
from zyre.support.environment import from_environment
from zyre.support.sizes import read_size
from zyre.valid_names import check_cluster

__all__ = [
    "BASE_EXTENSIONS",
    "DISCOVERY_PORT",
    "IN_ORDER",
    "PEER_PORTS",
    "NOTICES",
    "OPTIONAL_EXTENSIONS",
    "PRIVATE",
    "SAME_UUID",
    "SUPPORTED_EXTENSIONS",
    "ClusterConfig",
    "GossipConfig",
    "Limits",
    "NodeConfig",
    "Timing",
    "chosen_cluster",
    "chosen_extensions",
    "chosen_relay",
    "chosen_scope",
    "require_mode",
    "require_port",
    "require_positive",
    "require_ttl",
    "peer_ports",
    "OPEN",
]

#: The UDP port on which nodes find each other, as registered for the protocol ZRE (service name ZRE-DISC).
DISCOVERY_PORT: Final = 5670

#: What can happen to new messages while the event queue is full; see ``NodeConfig.when_full``.
FULL_POLICIES: Final = ("block", "drop_newest", "drop_oldest")

#: How far away the peers of a node may be; see ``NodeConfig.scope``.
SCOPES: Final = ("any", "link", "host")

#: The values of ZYRE_RELAY; see ``NodeConfig.relay``.
_RELAY_WORDS: Final = {
    **dict.fromkeys(("", "auto")),
    **dict.fromkeys(("on", "1", "true", "yes"), True),
    **dict.fromkeys(("off", "0", "false", "no"), False),
}

#: What the shared clock of all nodes can follow; see ``NodeConfig.clock``.
CLOCKS: Final = ("cluster", "system")

#: Number of TCP ports that a node tries, counting up from the UDP port number, before it takes any free port. If a
#: firewall opens these ports, up to 64 nodes on one computer can be reached.
PEER_PORTS: Final = 64

#: The base set of extensions of the protocol 36/ZRE. A node has all of them, or is a plain 36/ZRE node without any.
#: ``bulletin``     members of a cluster with an authority exchange the latest list of revoked keys
#: ``bundle``       several small messages are sent as one
#: ``calm``         most neighbours in a large cluster send rare signs of life while all is well
#: ``chunk``        large messages are sent in pieces, with other messages between them
#: ``crowd``        a node may represent up to 2,048 guests
#: ``empty``        a message without frames arrives without frames (others get one empty frame, which libzyre needs)
#: ``gaps``         a node tells a peer of messages that were lost between two connections
#: ``goodbye``      a node that leaves says so over TCP, too, because the UDP beacon may get lost
#: ``incarnation``  peers distinguish a restarted node from an unreachable one, and from a second node with its identity
#: ``introduce``    peers introduce a new node to all peers that they know, if it could not find them by broadcast
#: ``leases``       locks, and leaders with a term, by majority vote
#: ``live``         a sender tells a reader to keep only the newest shout of a group
#: ``newest``       a sender skips messages for a reader that wants only the newest
#: ``news``         header changes are sent to peers, and peers confirm a node's groups and headers
#: ``polls``        the members of a large group pass votes on, for its leaders and locks
#: ``probe``        a node asks other peers about a peer that has become silent
#: ``reliable``     messages are kept and sent again until the peer's node confirms them
#: ``renewal``      connections are replaced when keys change, without losing messages
#: ``roll``         a new node can ask for the members of a group, and so knows when it has met them all
#: ``services``     messages of built-in services never reach a program whose node does not run the service
#: ``tally``        peers report how many messages arrived, for the sender's delivery statistics
#: ``terms``        elected leaders announce the number of their election (term)
#: ``tree``         in a large group, shared data pass along a tree; see docs/reference/protocol/wire-tree.md
#: ``ways``         a pair with several networks uses the best one that works; see docs/reference/protocol/ways.md
BASE_EXTENSIONS: Final = frozenset(
    {
        *("bulletin", "bundle", "calm", "chunk", "crowd", "empty", "gaps", "goodbye", "incarnation", "introduce"),
        *("leases", "live", "newest", "news", "polls", "probe", "reliable", "renewal", "roll", "services", "tally"),
        *("terms", "tree", "ways"),
    }
)
#: The extensions that depend on a node's settings or on its computer. A node lists its options in the HELLO header
#: X-ZYRE-EXT-2, and uses an option only with peers that list it, too.
#: ``circuits``     neighbours forward for peers that cannot reach each other; see docs/reference/protocol/relays.md
#: ``direct``       two nodes use one connection without ZeroMQ; see core/membership/direct_links.py
#: ``durable``      messages stay on disk until the peer's program has processed them; only nodes with a store offer it
#: ``memory``       large frames pass through shared memory, between processes of one user on Linux
#: ``roster``       in a large cluster, nodes tell each other about all members, and connect only to a few
OPTIONAL_EXTENSIONS: Final = frozenset({"circuits", "direct", "durable", "memory", "roster"})
SUPPORTED_EXTENSIONS: Final = BASE_EXTENSIONS | OPTIONAL_EXTENSIONS
#: A node that was created with ``Node(private=True)`` adds this name to the list of extensions in its HELLO. The name
#: is only a notice about the node, not a feature that both sides must support, so every peer takes note of it.
PRIVATE: Final = "private"
#: A node that keeps its uuid across restarts adds this name to its list of extensions. Like PRIVATE, it is only a
#: notice.
SAME_UUID: Final = "same-uuid"
#: The notice of a node whose program relies on the order of messages, as programs for pyre do. Messages from and to it
#: are never sent in pieces, because a small message could then overtake a large one.
IN_ORDER: Final = "in-order"
#: The notice of a node that serves and chooses strangers like paired peers.
OPEN: Final = "open"
NOTICES: Final = frozenset({PRIVATE, SAME_UUID, IN_ORDER, OPEN})


@dataclass(frozen=True, slots=True)
class ClusterConfig:
    """Settings that all nodes of one network must share.

    ``port`` is the UDP port on which nodes find each other by broadcasting beacons. If it is 0, nodes send no beacons,
    and find each other only through ``join``, gossip or explicit connections.
    """

    port: int = DISCOVERY_PORT
    name: str = ""
    """Name of the cluster. Its nodes find only each other, even if other clusters use this UDP port, too. Nodes of
    other implementations belong to the cluster without a name.
    """

    def __post_init__(self) -> None:
        require_port("port", self.port)
        if self.name:
            check_cluster(self.name)


#: Shortest accepted time in seconds. Shorter times would keep the node busy, and are usually mistakes, such as a wrong
#: unit.
_MIN_TIMING_SECONDS: Final = 0.001


@dataclass(frozen=True, slots=True)
class Timing:
    """Timeouts and intervals of one node, in seconds. ``Timing.within(4)`` sets them from one number.

    The most important field is ``expired``, the time after which a dead peer is reported as gone. A crashed process is
    usually detected much sooner, because its computer refuses connections. The default of 10 s is shorter than
    libzyre's 30 s, but libzyre peers notice this only as an occasional PING.
    """

    ask: float = 2.5
    """If a peer sends nothing for this long, the node sends it a PING (heartbeat). Your program gets no event yet."""

    evasive: float = 5.0
    """If a peer sends nothing for this long and answers no heartbeat, your program gets an ``Evasive`` event as a first
    warning. The node then also tests whether the peer's computer accepts connections, and asks other peers whether they
    still hear it.
    """
    silent: float = 7.5
    """If a peer sends nothing for this long, your program gets a ``Silent`` event as a second warning. For comparison,
    libzyre sends this event one second after its own evasive timeout.
    """
    expired: float = 10.0
    """If a peer sends nothing for this long, it counts as gone, and your program gets ``Exit(reason="expired")``. If it
    still seems to be running, ``unreachable`` applies instead. A peer seems to be running while other peers hear it, or
    its computer accepts connections.
    """
    unreachable: float = 30.0
    """The longer timeout for a silent peer that other peers still hear, or whose computer still accepts connections.
    After it, your program gets ``Exit(reason="unreachable")``. The event never comes before ``expired`` has passed.
    """
    verify: float = 0.2
    """Delay before a second connection attempt, after a connection has broken and the peer's computer has refused a new
    one. If the second attempt is refused, too, the peer counts as crashed. The delay gives messages in transit time to
    arrive, and a restarted process time to replace the former one.
    """
    prove: float = 10.0
    """If only beacons (UDP announcements) arrive from a peer for this long, the node sends it a PING to check that the
    connection still works.
    """
    prove_next: float = 0.4
    """Minimum average interval between the PINGs that ``prove`` causes, for all peers together. If there are more than
    ``prove / prove_next`` peers, each one is therefore checked less often than ``prove`` says.
    """
    beacon: float = 1.0
    """Interval between beacons, the UDP broadcasts by which a node announces itself. It varies slightly, so that nodes
    do not all send at the same moment. With more than ``Limits.beacons`` peers, the interval is up to twice as long.
    With more than ``Limits.mesh``, all nodes together send four beacons per interval. A new node sends its first few
    beacons four times as fast.
    """
    ping: float = 1.0
    """Interval between PINGs to a peer that does not answer."""
    handshake: float = 5.0
    """If a peer has not answered the handshake message (HELLO) for this long, although its beacons still arrive, the
    node sends the HELLO again.
    """
    redial: float = 1.0
    """Interval between retries when you have given the node an address to connect to, and no node answers there."""
    alone: float = 2.0
    """In a leader election, a candidate becomes the leader after this time if it is alone in its group, or if votes are
    still missing.
    """
    farewell: float = 0.1
    """How long the node delays the ``Exit`` event after a peer has said goodbye by UDP, because the peer's last
    messages may still arrive by TCP. If one does, or if this process is busy, the node waits until no message has come
    for five times this delay. A peer that runs this package always gets the longer wait, but ends it early by repeating
    its goodbye after its last message.
    """
    news: float = 0.2
    """Minimum interval between announcements of changed headers. If headers change faster, the changes are sent
    together.
    """
    confirm: float = 2.0
    """If a peer has not acknowledged a change of this node's groups or headers for this long, the node asks it again.
    Applies only to peers that run this package.
    """
    send_patience: float = 1.0
    """How long a best-effort send blocks when the send queue for a peer is full. After that, messages to this peer are
    dropped and counted. Dropping ends when the connection accepts messages again.
    """

    tally: float = 1.0
    """Interval at which the node asks its peers how many of its messages have arrived, for its delivery statistics.
    Only peers that run this package answer. If it has sent only small messages of services, the node may wait up to 0.8
    times ``prove`` before it asks.
    """
    request: float = 5.0
    """How long a request waits for its reply if you pass no ``timeout=``."""
    resend: float = 0.25
    """If a peer has not acknowledged reliable messages for this long, the node asks which of them have arrived, in
    order to retransmit the others. The timeout doubles with each attempt.
    """
    keep: float = 60.0
    """How long the receipt of a reliable message waits for a peer that is gone. Also how long the node keeps messages
    for a peer that seems to have crashed.
    """
    ttl: float = float("inf")
    """How long an undelivered durable message is kept if you pass no ``ttl=``. By default it never expires."""
    disk_retry: float = 1.0
    """How long the node waits after a failed disk write before it tries the disk again. Sending a durable message in
    that time raises StoreError.
    """
    stall: float = 5.0
    """If a reader takes no message for this long, or a peer acknowledges none, its senders stop waiting for it."""

    def __post_init__(self) -> None:
        for name in self.__slots__:
            if not _is_positive(getattr(self, name)) or getattr(self, name) < _MIN_TIMING_SECONDS:
                raise InvalidConfig(
                    f"Timing.{name} is {getattr(self, name)!r}; it must be a number of seconds, at least 0.001"
                )
        if not self.evasive < self.silent < self.expired:
            raise InvalidConfig(
                f"Timing needs evasive < silent < expired, but has {self.evasive:g}, {self.silent:g}, "
                f"{self.expired:g}; give all three, for instance Timing(evasive=1, silent=2, expired=6)"
            )

    @classmethod
    def within(cls, expired: float) -> Timing:
        """Create timing with which a peer that does not answer is reported as gone after ``expired`` seconds. The other
        times keep their default proportions.
        """
        if not _is_positive(expired) or expired < 25 * _MIN_TIMING_SECONDS:
            raise InvalidConfig(f"Timing.within({expired!r}) needs a number of seconds, at least 0.025, such as 4")
        return cls(
            ask=expired / 4,
            evasive=expired / 2,
            silent=expired * 3 / 4,
            expired=expired,
            unreachable=expired * 3,
            prove=expired,
            prove_next=expired / 25,
            beacon=min(1.0, expired / 10),
            ping=min(1.0, expired / 10),
            handshake=min(5.0, expired / 2),
        )


#: Smallest memory budget in bytes. A busy node needs some megabytes besides its queues.
_MIN_BUDGET_BYTES: Final = 16_000_000


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits of the memory and the work that peers can cause in one node. ``Limits.within("64 MB")`` sets all sizes
    from one budget.
    """

    peers: int = 4096
    """Maximum number of peers to which the node is connected; each needs a socket. Further peers are refused and
    counted.
    """
    groups: int = 20_000
    """Maximum number of groups that one peer may join, including the topics to which it subscribes without a wildcard.
    If a peer announces more, the node refuses and counts that HELLO or JOIN message.
    """
    headers: int = 256
    """Maximum number of headers that one peer may have. The node refuses the handshake (HELLO) of a peer with more."""
    header_value: int = 65536
    """Maximum size of one header value, in bytes. The node refuses the handshake (HELLO) of a peer with a longer value.
    """
    hello: int = 4 << 20
    """Maximum size in bytes of a peer's handshake message (HELLO), which lists its groups and headers. A longer HELLO
    is refused and counted.
    """
    link_messages: int = 10_000
    """Maximum number of messages in the send queue for one peer. When the queue is full, sending blocks. Up to a tenth
    of these messages can wait inside libzmq.
    """
    link_bytes: int = 16 << 20
    """Maximum memory of the send queue for one peer, in bytes. An empty queue accepts one message of any size. Up to an
    eighth of this memory can be inside libzmq, or a quarter on fast connections.
    """
    inbox_messages: int = 500
    """Maximum number of messages that libzmq buffers from one peer until the node reads them (the high-water mark of
    the ROUTER socket). The default is enough to keep the node busy, and small compared to the event queue.
    """
    mailbox_messages: int = 100_000
    """Maximum number of received messages that wait in the event queue until your program reads them.
    ``NodeConfig.when_full`` decides what happens to further ones.
    """
    mailbox_bytes: int = 64 << 20
    """Maximum memory of the received messages that wait in the event queue until your program reads them, in bytes."""
    mailbox_patience: float = 1.0
    """How many seconds senders have to wait when this node's event queue is full and ``when_full`` is ``block``. After
    that, the node drops their new best-effort messages.
    """
    mailbox_reserve: float = 0.125
    """Fraction of the event queue that is held back for the time in which senders have to wait. The node uses it to
    keep reading one message of each peer at a time, so that it notices peers that join or leave. The reserve lasts for
    at least ``mailbox_patience`` seconds.
    """
    backlog: int = 1024
    """Maximum number of election votes that are kept for a peer while its send queue is full. Messages about joining
    and leaving groups are kept without a limit.
    """
    beacons: int = 100
    """If the node has more peers than this, it sends its beacons less often: the interval ``Timing.beacon`` grows up to
    twice as long. At least two beacons still fit into ``Timing.ask``, because a node that is not heard in that time
    gets a PING, which costs more than a beacon.
    """
    beacon_datagrams: int = 64
    """Maximum number of beacons that the node sends per second, on all interfaces and to all hosts of ``join``
    together. If there are more destinations, they take turns. The default amounts to less than 100 kbit/s.
    """
    refusals: int = 1024
    """Maximum number of ``Refused`` events that your program gets. When the limit is reached, the node only counts
    refusals for an hour, and then reports them again.
    """
    handshakes: int = 32
    """Maximum number of refused handshakes from one address that are reported individually within ten seconds. Further
    handshakes are checked without reading the key files again, and their refusals are counted together. The default
    leaves room for several nodes at one address that each try once within ``Timing.handshake``.
    """
    beacon_age: float = 300.0
    """Maximum difference in seconds between two computers' clocks, in a cluster with a secret or an authority. If the
    clocks differ more, the nodes ignore each other's discovery beacons.
    """
    strangers: int = 64
    """Maximum number of open connections from peers with an unknown key, in a cluster with an authority. Further ones
    are refused, because each takes a file descriptor, and libzmq cannot close a single connection. The limit also
    applies to new connections within ``Timing.handshake``, and one address gets at most a quarter of it.
    """
    kept_messages: int = 10_000
    """Maximum number of reliable messages that one peer has not acknowledged yet. When the limit is reached, sending to
    that peer blocks.
    """
    kept_bytes: int = 16 << 20
    """Maximum total size of the lossless and reliable messages that one peer has not acknowledged yet, in bytes. When
    it is reached, sending to that peer blocks. A single message may be larger.
    """
    window_messages: int = 4096
    """Maximum number of durable messages that one peer may send ahead of what your program has read (the receive
    window). Further messages wait at the peer.
    """
    window_bytes: int = 4 << 20
    """Maximum total size in bytes of the durable messages that one peer may send ahead of what your program has read.
    """
    chunk_bytes: int = 256 << 10
    """Size in bytes of the chunks in which a large message is sent. Other messages wait behind a few chunks at most."""
    chunk_window: int = 1 << 20
    """Maximum total size in bytes of the chunks that are in transit to one peer. A message is split into chunks if it
    is larger than this.
    """
    unfinished_bytes: int = 3 << 30 if sys.maxsize > 1 << 32 else 512 << 20
    """Maximum total size of the large messages that the node is receiving at one time, in bytes. The node refuses a
    message that does not fit. The limit is for all peers together, and memory is used only as the chunks arrive. On a
    32-bit system, the default is 512 MiB, so that a message and its copy fit into the address space.
    """
    durable_messages: int = 100_000
    """Maximum number of undelivered durable messages that the node stores, for all peers together. Sending another one
    raises ``WouldBlock``. Stored messages take both disk space and memory.
    """
    durable_bytes: int = 64 << 20
    """Maximum total size of the undelivered durable messages that the node stores for all peers together, in bytes. A
    single message may be larger.
    """
    batch: int = 256
    """Maximum number of messages that the node reads from the network before it hands them to your program."""
    batch_octets: int = 1 << 20
    """Maximum total size in bytes of the large messages that the node reads from the network before it hands them to
    your program. With a higher limit, the messages would have left the CPU cache by the time your program reads them.
    """
    service_threads: int = 8
    """Maximum number of threads in which each service answers requests. If you set it to 1, all services share a single
    thread. A thread does not count while it waits for the reply to a request of its own.
    """
    service_requests: int = 256
    """Maximum number of running and waiting requests for one service. Further callers get ``ServiceBusy`` at once."""
    service_requests_of_peer: int = 64
    """Maximum number of running and waiting requests from one peer for one service. This keeps a single caller from
    using up ``service_requests``.
    """
    service_bytes: int = 64 << 20
    """Maximum total size of the running and waiting requests for all services, in bytes. A single request may be
    larger. Even when the limit is reached, each service may hold requests of up to 1/64 of it.
    """
    mesh: int = 200
    """Up to this number of peers, the node connects to all of them. In a larger cluster, it stays connected to eight
    neighbours, and connects to others on demand. If ``peers`` is not higher than this number, the node always connects
    to all its peers.
    """
    members: int = 65536
    """Maximum number of peers that the node keeps track of in a large cluster, including those that left in the last
    ten minutes. Further peers are refused and counted.
    """
    relayed_pairs: int = 128
    """Maximum number of pairs of peers for which this node acts as a relay, because they cannot reach each other. Each
    pair takes up to six file descriptors. The default is enough for sixteen nodes that all need the same relay, which
    make 120 pairs.
    """
    shared_bytes: int = 256 << 20
    """Maximum shared memory, in bytes, for sending large messages to peers on the same computer. When it is full,
    messages go through a socket instead. The default holds ten frames of a 4K camera. Received messages occupy at most
    half as much of the senders' shared memory; further ones are copied.
    """
    buffer_bytes: int = 64 << 20
    """Maximum memory of the messages that the node keeps for absent and stalled peers, in bytes. A message counts
    once, however many peers wait for it, with its size plus 200 bytes. Beyond this limit, the oldest messages are lost,
    and their receivers are told.
    """

    def __post_init__(self) -> None:
        for name in self.__slots__:
            require_positive(f"Limits.{name}", getattr(self, name))
        if self.mailbox_reserve > 0.5:
            raise InvalidConfig(
                f"Limits.mailbox_reserve is {self.mailbox_reserve!r}; it is a fraction of the event queue, at most 0.5"
            )

    @classmethod
    def within(cls, memory: int | str, *, slow_peers: int = 8) -> Limits:
        """Create limits with which the messages in all queues of a node take at most ``memory``: a number of bytes, or
        a text such as ``"64 MB"``. The largest message that the node accepts is a quarter of it.

        Each peer has its own send queues, which fill up if the peer reads slowly. The node stays within the budget as
        long as at most ``slow_peers`` peers are slow at the same time.

        A quarter of the budget goes to unread events, a quarter to large messages that are still arriving, and a
        quarter to the send queues. Durable messages, open requests, shared memory and work in progress share the rest.
        """
        budget = read_size(memory) if isinstance(memory, str) else memory
        if not isinstance(budget, int | float) or not _MIN_BUDGET_BYTES <= budget < 1 << 62:
            raise InvalidConfig(f"Limits.within({memory!r}) needs a size of at least 16 MB, such as '64 MB'")
        require_positive("slow_peers", slow_peers)
        quarter, default = int(budget) // 4, cls()
        each_peer = int(quarter // (2 * slow_peers)) or 1  # a peer has two queues
        window = min(default.chunk_window, max(each_peer // 2, 1 << 16))
        return cls(
            mailbox_bytes=quarter,
            unfinished_bytes=quarter,
            link_bytes=each_peer,
            kept_bytes=each_peer,
            buffer_bytes=quarter // 2,
            durable_bytes=quarter // 4,
            service_bytes=quarter // 4,  # the last eighth is for work in progress
            shared_bytes=quarter // 4,
            chunk_window=window,
            chunk_bytes=window // 4,
        )


def peer_ports(port: int) -> range:
    """Return the TCP ports that the nodes of a cluster try first, which a firewall must therefore open.

    The range begins at ``port``, the cluster's UDP port. If ``port`` is 0, nodes take any free TCP port, and the range
    is empty.
    """
    return range(port, min(port + PEER_PORTS, 1 << 16)) if port else range(0)


@dataclass(frozen=True, slots=True)
class GossipConfig:
    """Timing and limits of one gossip service, which spreads key-value pairs (tuples). Times are in seconds."""

    lease: float = 60.0
    """A key-value pair expires if its publisher sends no heartbeat for this long. Pairs that were published with
    ``lasting=True`` need no heartbeats.
    """
    beat: float = 20.0
    """Interval between a publisher's heartbeats. The default is a third of ``lease``, so that its pairs survive two
    lost heartbeats in a row.
    """
    remember: float = 120.0
    """How long the service remembers that a key was removed, so that a service with an outdated copy cannot bring it
    back. It must be longer than ``lease``. By then, a disconnected service has dropped the key itself.
    """
    remember_lasting: float = 3600.0
    """How long the service remembers that a key was removed, if it was published with ``lasting=True``. The default is
    longer than ``remember``, because other services do not drop such a key themselves. If the key had a ``ttl``, it is
    remembered until it would have expired, but no longer than this.
    """
    ping: float = 0.5
    """Interval between PINGs to a gossip hub, that is, a service to which this one has connected. The default is short
    because CZMQ's hub forgets a client after one second of silence.
    """
    silence: float = 1.8
    """If a gossip hub does not answer for this long, it counts as gone, and the service reconnects."""
    patience: float = 3.0
    """Timeout for the first answer of a gossip hub on a new connection."""
    retry: float = 0.5
    """Interval between attempts to connect to a gossip hub that refuses connections."""
    probe: float = 5.0
    """If nothing is received from a client for this long, the gossip hub sends a PONG, to find out whether the client
    is still connected.
    """
    damping: float = 0.1
    """Minimum interval between accepted changes of one key that come from CZMQ services. Without it, two CZMQ services
    could overwrite each other's value without end.
    """
    tuples: int = 16384
    """Maximum number of key-value pairs that the service holds. Further keys are refused and counted."""
    remembered: int = 16384
    """Maximum number of removed keys that the service remembers. If there are more, it forgets the oldest."""
    value: int = 65536
    """Maximum size of one value, in bytes. A longer value is refused and counted."""
    neighbours: int = 4096
    """Maximum number of clients that a gossip hub accepts. Further clients get no answer, and are counted."""
    unread: int = 65536
    """Maximum number of changes that wait until your program reads them. Further changes are dropped and counted, but
    ``Gossip.tuples`` still shows their result.
    """
    plain: bool = False
    """If true, the service speaks only CZMQ's protocol ZGOSSIP, even with services of this package."""

    def __post_init__(self) -> None:
        for name in self.__slots__:
            value = getattr(self, name)
            if name != "plain" and (not _is_positive(value) or value < _MIN_TIMING_SECONDS):
                raise InvalidConfig(f"GossipConfig.{name} is {value!r}; it must be a number, at least 0.001")
        if not self.beat < self.lease < self.remember:
            raise InvalidConfig(
                f"GossipConfig needs beat < lease < remember, but has {self.beat:g}, {self.lease:g}, "
                f"{self.remember:g}; give all three, for instance GossipConfig(beat=2, lease=6, remember=12)"
            )
        if not self.ping < self.silence:
            raise InvalidConfig(f"GossipConfig needs ping < silence, but has {self.ping:g}, {self.silence:g}")


def chosen_cluster(wanted: object = None) -> str:
    """The cluster name to use: ``wanted``, or else the value of ZYRE_CLUSTER. ``""`` is the cluster without a name.
    Raises InvalidName.
    """
    name = from_environment("ZYRE_CLUSTER") if wanted is None else wanted
    return check_cluster(name) if name != "" else ""


def chosen_scope(wanted: str | None, config: NodeConfig) -> NodeConfig:
    """Return ``config`` with the scope that the node should use. The argument ``wanted`` has priority, then the scope
    in ``config`` unless it is "any", then the environment variable ZYRE_SCOPE. Raises InvalidConfig.
    """
    scope = wanted
    if scope is None and config.scope == "any":
        scope = from_environment("ZYRE_SCOPE") or None
    return config if scope is None else replace(config, scope=scope)


def chosen_relay(wanted: bool | None, config: NodeConfig) -> NodeConfig:
    """Return ``config`` with the ``relay`` setting that the node should use. The argument ``wanted`` has priority, then
    the setting in ``config``, then the environment variable ZYRE_RELAY. Raises InvalidConfig.
    """
    if wanted is None and config.relay is None:
        word = from_environment("ZYRE_RELAY")
        if word.lower() not in _RELAY_WORDS:
            raise InvalidConfig(f"ZYRE_RELAY is {word!r}; choose from: off, on, auto")
        wanted = _RELAY_WORDS[word.lower()]
    return config if wanted is None else replace(config, relay=wanted)


def chosen_extensions(wanted: object = None) -> frozenset[str]:
    """The protocol extensions to use: ``wanted``, or else the value of ZYRE_EXTENSIONS, or else all.

    ``()`` and ``ZYRE_EXTENSIONS=none`` create a node without extensions. Raises InvalidConfig for an unknown extension,
    and if only a part of the base set is wanted.
    """
    if wanted is None:
        text = from_environment("ZYRE_EXTENSIONS") if "ZYRE_EXTENSIONS" in os.environ else "all"
        if text == "all":
            return SUPPORTED_EXTENSIONS
        wanted = () if text in ("none", "") else text.replace(",", " ").split()
    if isinstance(wanted, str) or not hasattr(wanted, "__iter__"):
        raise InvalidConfig(f"extensions must be a collection of names, or () for none, not {wanted!r}")
    names = frozenset(wanted)
    unknown = names - SUPPORTED_EXTENSIONS - {IN_ORDER}
    if unknown:
        raise InvalidConfig(
            f"unknown extension {sorted(map(str, unknown))[0]!r}; choose from: "
            + ", ".join(sorted(SUPPORTED_EXTENSIONS))
        )
    if names and (missing := BASE_EXTENSIONS - names):
        raise InvalidConfig(
            f"extensions= or ZYRE_EXTENSIONS lacks {min(missing)!r}, but only these extensions can be left out one by "
            f"one: {', '.join(sorted(OPTIONAL_EXTENSIONS))}. Write extensions=zyre.config.SUPPORTED_EXTENSIONS - "
            "{'memory'} to leave one out, or extensions=() or ZYRE_EXTENSIONS=none for a plain 36/ZRE node"
        )
    return names


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """Settings of one node, besides its name, headers and groups."""

    timing: Timing = field(default_factory=Timing)
    limits: Limits = field(default_factory=Limits)
    endpoint: str | None = None
    """The address at which the node listens for peers, such as ``tcp://10.0.0.5:7000``; ``ipc://`` and ``inproc://``
    work, too. By default, it listens on a TCP port on each interface in use. libzyre sets this with ``set_endpoint``.
    """
    peer_port: int | None = None
    """A fixed TCP port on which the node listens, for example for a firewall rule. By default, the node picks a free
    one, preferably from those that ``zyre ports`` prints. It takes the first of these that has been free for a minute.
    libzyre sets this with ``set_beacon_peer_port``.

    If a node is killed and restarts at once on a fixed port, nodes of zyre.js and zeromq-pyre may not reach it at
    first, because they keep their connection to the killed node until it expires.
    """
    advertise: str | None = None
    """The address that peers should connect to, if it differs from the one at which the node listens, for example
    behind a NAT. libzyre sets this with ``set_advertised_endpoint``.
    """

    mode: str = "lossless"
    """The delivery mode of messages that you send without ``mode=``: ``lossless``, ``best_effort``, ``reliable`` or
    ``durable``. Other implementations, such as libzyre, get a lossless message once, and support no other mode.
    """
    group_modes: Mapping[str, str] = field(default_factory=dict)
    """Overrides ``mode`` for messages to certain groups, as in ``{"ORDERS": "reliable"}``."""

    scope: str = "any"
    """Where peers may be. ``any`` allows all, ``link`` only those in directly connected networks, and ``host`` only
    those on this computer, which keeps all traffic on loopback.
    """

    when_full: str = "block"
    """What happens to incoming messages when the event queue is full. ``block`` makes their senders wait while your
    program keeps reading; ``drop_newest`` and ``drop_oldest`` drop messages at once. Reliable messages, and events
    about peers and groups, are never dropped.
    """

    clock: str = "cluster"
    """The time source of ``node.clock``. With ``cluster``, the nodes agree on a time; choose ``system`` if NTP or PTP
    keeps this computer's clock right. Nodes with ``cluster`` then follow those with ``system``.
    """
    clock_error: float | None = None
    """The maximum error of this computer's clock in seconds, if you know it. The default is the error that the system
    reports, but at least 50 ms. See docs/reference/clock.md.
    """

    votes_to_all: bool = False
    """If true, election votes also go to libzyre nodes that are not candidates, so they learn the leader. These votes
    can crash libzyre 2.0.1 and break other implementations.

    By default, a member with another implementation gets votes only after it has sent one. Implementations other than
    libzyre disconnect or exit when they receive a vote. See docs/reference/groups.md.
    """

    flight_recorder: bool = True
    """Whether the node keeps its latest events in memory, so that ``zyre collect`` can fetch them; see
    docs/reference/recordings.md. ``ZYRE_FLIGHT_RECORDER=0`` turns this off for all nodes of a program.
    """

    relay: bool | None = None
    """Whether the node forwards traffic for peers that cannot reach each other, and uses such relays itself. With
    ``None``, it does unless you set ``ZYRE_RELAY=off``.

    By default, relays do not extend an unsecured cluster into a VPN, or a node's reach beyond its ``interface``.
    They also join two networks only for paired computers. ``True`` lifts these three limits.
    """

    paired_port: int | None = None
    """A fixed TCP port at which the node encrypts for paired computers. Set it together with ``peer_port``,
    ``endpoint`` or ``advertise`` if a firewall or a port mapping lets only certain ports through. Peers use this
    number, so a mapping must not change it. By default, the node takes one of the last ports that ``zyre ports``
    prints. A node with a secret or a certificate has no second port.
    """

    def __post_init__(self) -> None:
        for name, kind in (("timing", Timing), ("limits", Limits)):
            if not isinstance(getattr(self, name), kind):
                raise InvalidConfig(f"{name} is a zyre.{kind.__name__}, not {type(getattr(self, name)).__name__}")
        if self.when_full == "error":
            raise InvalidConfig(
                "when_full='error' is not possible: the messages come from other programs, in which this node cannot "
                "raise an exception. To get one when sending, use whisper_nowait and shout_nowait, which raise "
                "WouldBlock. Choose from: " + ", ".join(FULL_POLICIES)
            )
        if self.when_full not in FULL_POLICIES:
            raise InvalidConfig(f"when_full is {self.when_full!r}; choose from: {', '.join(FULL_POLICIES)}")
        if self.scope not in SCOPES:
            raise InvalidConfig(f"scope is {self.scope!r}; choose from: {', '.join(SCOPES)}")
        if self.clock not in CLOCKS:
            raise InvalidConfig(f"clock is {self.clock!r}; choose from: {', '.join(CLOCKS)}")
        if self.clock_error is not None and not _is_positive(self.clock_error):
            raise InvalidConfig(f"clock_error is {self.clock_error!r}; it must be a number of seconds above 0")
        if not isinstance(self.votes_to_all, bool):
            raise InvalidConfig(f"votes_to_all is {self.votes_to_all!r}; it must be True or False")
        if not isinstance(self.flight_recorder, bool):
            raise InvalidConfig(f"flight_recorder is {self.flight_recorder!r}; it must be True or False")
        if not isinstance(self.relay, bool | None):
            raise InvalidConfig(f"relay is {self.relay!r}; it must be True, False or None")
        if not isinstance(self.group_modes, Mapping):
            raise InvalidConfig(
                f"group_modes is {self.group_modes!r}; it must be a dict, such as group_modes={{'ORDERS': 'reliable'}}"
            )
        for mode in (self.mode, *self.group_modes.values()):
            require_mode(mode)
        if self.peer_port is not None:
            require_port("peer_port", self.peer_port)
            if self.endpoint is not None:
                raise InvalidConfig("give either endpoint or peer_port, not both: an endpoint contains its port")
        if self.paired_port is not None:
            require_port("paired_port", self.paired_port)
            if self.paired_port == (self.peer_port if self.endpoint is None else Endpoint.parse(self.endpoint).port):
                raise InvalidConfig(f"paired_port is {self.paired_port}, like the node's first port; choose another")
        for given in (self.endpoint, self.advertise):
            if given is not None and Endpoint.parse(given).key:
                raise InvalidEndpoint(
                    given, "has a public key; remove it: the key of a node comes from its certificate"
                )
        if self.advertise is not None and not Endpoint.parse(self.advertise).is_reachable:
            raise InvalidEndpoint(self.advertise, "is a wildcard, but peers need a host and a port to connect to")


#: Number of headers that are reserved for those that zyre adds to the program's, such as X-PUBLICKEY.
_PROTOCOL_HEADERS: Final = 8


def size_in_hello(texts: Iterable[str]) -> int:
    """The bytes that groups, or the names and values of headers, take in a HELLO message at most."""
    return sum(len(text.encode("utf-8", "surrogateescape")) + 5 for text in texts)


def require_hello_fits(groups: int, group_bytes: int, headers: Mapping[str, str], limits: Limits) -> None:
    """Raise InvalidConfig if a node has so many groups and headers that peers would refuse its HELLO message. No peer
    would see such a node.
    """
    most_headers = max(limits.headers - _PROTOCOL_HEADERS, limits.headers // 2)
    size = group_bytes + size_in_hello((*headers, *headers.values()))
    if groups > limits.groups:
        problem = f"{groups} groups; the limit is {limits.groups}, Limits(groups=...)"
    elif len(headers) > most_headers:
        problem = f"{len(headers)} headers; the limit is {most_headers}, see Limits(headers=...)"
    elif size > limits.hello - 4096:
        problem = f"{size:,} bytes of groups and headers; the limit is {limits.hello - 4096:,}, Limits(hello=...)"
    else:
        return
    raise InvalidConfig(
        f"peers would refuse this node, because it has {problem}. Raise the limit in the NodeConfig of all nodes, or "
        "send the data as messages"
    )


def require_mode(mode: object) -> str:
    """Return ``mode`` if it is a sending mode. Raises InvalidConfig otherwise."""
    if mode not in MODES:
        raise InvalidConfig(f"mode is {mode!r}; choose from: {', '.join(MODES)}")
    return str(mode)


def require_ttl(mode: str, ttl: object) -> None:
    """Check the lifetime of a message. Only durable messages may have one. Raises InvalidConfig."""
    if ttl is None:
        return
    if mode != "durable":
        raise InvalidConfig(f"ttl= needs mode='durable', but this message has mode={mode!r}")
    if not _is_positive(ttl):
        raise InvalidConfig(f"ttl is {ttl!r}; it must be a number of seconds above 0")


def require_port(name: str, value: object) -> None:
    """Check a port number. Raises InvalidConfig."""
    if not isinstance(value, int) or isinstance(value, bool) or not 0 <= value <= 65535:
        raise InvalidConfig(f"{name} is {value!r}; it must be a port number from 0 to 65535")


def require_positive(name: str, value: object) -> None:
    """Check a limit. Raises InvalidConfig."""
    if not _is_positive(value):
        raise InvalidConfig(f"{name} is {value!r}; it must be a number above 0")


def _is_positive(value: object) -> bool:
    return isinstance(value, Real) and float(value) > 0
