"""Messages between a node's state machine and its I/O layer. The state machine requests actions (effects), and the I/O
layer reports results.

A link is the connection on which this node sends to a peer. The state machine numbers the links. When a peer has
restarted, it gets a new link, so a late report about the old link does no harm. All classes are named tuples, because
these are cheap to create, and every sent message needs one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

__all__ = [
    "AcceptDirect",
    "AskRoom",
    "Broadcast",
    "CheckDirect",
    "CloseDirect",
    "CloseLink",
    "DeliverEvents",
    "DialDirect",
    "DirectAccepted",
    "DirectClosed",
    "DirectFailed",
    "DirectLost",
    "DirectOffered",
    "DirectReady",
    "DirectReturned",
    "DirectShared",
    "DirectStalled",
    "DirectWritten",
    "Discard",
    "Dropped",
    "Effect",
    "ExpectDirect",
    "FewDescriptors",
    "HelloFrom",
    "Keep",
    "StoredMessage",
    "KeysChanged",
    "LinkAnswered",
    "LinkBlocked",
    "LinkFailed",
    "LinkLost",
    "LinkRefused",
    "LinkWritable",
    "KeysComing",
    "ListProven",
    "Rebind",
    "ReportRefusal",
    "Warn",
    "LocalityChanged",
    "Mark",
    "NameResolved",
    "NotPersisted",
    "OfferDirect",
    "OpenLink",
    "PeerJudged",
    "PeerRefused",
    "Persisted",
    "Probe",
    "Pressure",
    "SubscriptionsFull",
    "ReadDirect",
    "ReclaimDirect",
    "Report",
    "Restored",
    "RouteFound",
    "Send",
    "SendNewest",
    "SkipUnread",
    "SwitchToDirect",
    "Taken",
    "TryWay",
    "WayTried",
    "TimeLink",
    "ItemOpened",
    "PairingsChanged",
    "Redirected",
]

from zyre.core.circuits.effects import CircuitEffect, CircuitReport
from zyre.core.own_addresses import Locality
from zyre.identity import PeerId
from zyre.refusals import RefusalCode
from zyre.security.grants import Grant


class OpenLink(NamedTuple):
    """Connect to the peer at ``endpoint``. Messages are queued until the connection exists. With CURVE encryption,
    ``|`` and the peer's public key follow the endpoint."""

    link: int
    endpoint: str


class Send(NamedTuple):
    """Send a message on the connection with number ``link``."""

    link: int
    frames: Sequence[bytes]


class AskRoom(NamedTuple):
    """Request a LinkWritable report as soon as the connection has accepted all messages sent so far. The state machine
    waits for that report before it sends the messages in its own queue."""

    link: int


class CloseLink(NamedTuple):
    """Close the connection to a peer. With ``flush``, queued messages may still be sent for a short time."""

    link: int
    flush: bool


class Broadcast(NamedTuple):
    payload: bytes


class Probe(NamedTuple):
    """Check whether a process listens at a peer's ``endpoint``. The I/O layer reports LinkAnswered or LinkRefused, or
    nothing if the other computer does not respond. A second probe for a link replaces the first one."""

    link: int
    endpoint: str


class Keep(NamedTuple):
    """Write a durable message to disk. The I/O layer reports Persisted or NotPersisted. These reports are cumulative:
    each applies to all requests up to its serial number."""

    serial: int
    peer: PeerId
    stream: int
    number: int
    group: str
    content: tuple[bytes, ...]
    left: float
    """Time to live in seconds."""


class Discard(NamedTuple):
    """Delete durable messages to a peer from disk: those with a number below ``below``, and the listed ``numbers``. The
    state machine repeats a failed deletion; otherwise this node would send the messages again after its next start."""

    serial: int
    peer: PeerId
    below: int
    numbers: tuple[int, ...] = ()


class Mark(NamedTuple):
    """Write to disk that the application has processed a peer's messages up to ``number``. The I/O layer reports
    Persisted or NotPersisted, as for Keep."""

    serial: int
    peer: PeerId
    stream: int
    number: int


class DeliverEvents(NamedTuple):
    """Tell the driver to deliver new events now. For speed, the driver normally does not look for events after sending
    a message. A send that does create an event, such as one to a guest of this node, has to request this effect."""


class SendNewest(NamedTuple):
    """Call ``NewestSender.send_new`` with the current time. Best-effort messages are sent without reading the clock, so
    a conflated message, which needs the time, requests it with this effect."""


class TimeLink(NamedTuple):
    """Ask the driver to call ``SlowPeers.on_time`` with the current time, to start an RTT sample or to begin watching a
    slow peer. This detour is needed because, for speed, the driver does not read the clock when it sends a best-effort
    message."""

    link: int


class SkipUnread(NamedTuple):
    """Turn on conflation in the event queue, so that new messages can replace unread ones. Requested when a shout
    arrives for a *live* group: one whose sender wants members to get only its newest shout."""


class Warn(NamedTuple):
    """Log a warning about a problem that the user can fix."""

    text: str


class ReportRefusal(NamedTuple):
    """Notify the local sender of a large best-effort message that ``peer`` has refused the message because of its
    ``size`` in bytes."""

    peer: PeerId
    first_frame: bytes
    size: int
    is_final: bool
    """True if the message alone exceeds the peer's limit, so that a retry cannot succeed. False if other large messages
    are occupying the peer's memory at the moment."""


class Rebind(NamedTuple):
    """Reopen the listening socket with new keys. Requested when all peers have stopped sending, so that no message is
    lost, or after a timeout. The I/O layer then reports KeysChanged."""


class OfferDirect(NamedTuple):
    """Prepare to accept a direct connection: a plain socket that replaces ZeroMQ for the messages of a link. The peer
    at the other end of the link will connect. The I/O layer reports DirectOffered at once, and later DirectReady, or
    DirectFailed if the peer does not connect."""

    link: int


class DialDirect(NamedTuple):
    """Open the direct connection that a peer has offered: a plain socket that replaces ZeroMQ. The I/O layer reports
    DirectReady or DirectFailed."""

    link: int
    offer: bytes


class AcceptDirect(NamedTuple):
    """Complete the keys of an encrypted direct connection, after the peer has accepted this node's offer.
    ``acceptance`` contains the peer's part of the keys."""

    link: int
    acceptance: bytes


class ExpectDirect(NamedTuple):
    """Tell the I/O layer how many records the peer says it has written to an encrypted direct connection. If they do
    not all arrive soon, the I/O layer reports DirectLost."""

    link: int
    records: int


class SwitchToDirect(NamedTuple):
    """Send ``frames`` over ZeroMQ, and all later messages to the peer over the direct connection, a plain socket. If
    ZeroMQ does not accept the frames, the I/O layer reports LinkBlocked, and continues to use ZeroMQ."""

    link: int
    frames: Sequence[bytes]


class CheckDirect(NamedTuple):
    """Ask the operating system whether the peer acknowledges the data on a direct connection. If it does not, the I/O
    layer reports DirectStalled. The core asks this in place of a deferred delivery report."""

    link: int


class ReadDirect(NamedTuple):
    """Begin to read the direct connection to a peer, a plain socket that replaces ZeroMQ. Messages that arrived on it
    earlier are not lost: they have waited in the socket, and are read first."""

    link: int


class CloseDirect(NamedTuple):
    """Close the direct connection to a peer, or withdraw the offer of one, and send over ZeroMQ again. The I/O layer
    reports DirectClosed at once. The I/O layer stores the messages that may be lost, until the state machine requests
    them with ReclaimDirect or closes the link."""

    link: int


class ReclaimDirect(NamedTuple):
    """Request the messages that were lost when the direct connection to a peer was closed: all that were sent on it,
    except for the first ``received``. The I/O layer reports DirectReturned at once."""

    link: int
    received: int


class TryWay(NamedTuple):
    """Test whether the peer of ``link`` can be reached at another address: open a TCP connection to ``host`` and
    ``port``, and close it again. The I/O layer reports WayTried if that succeeds, and nothing if it fails."""

    link: int
    host: str
    port: int


Effect: TypeAlias = (
    OpenLink
    | Send
    | AskRoom
    | CloseLink
    | Broadcast
    | Probe
    | TryWay
    | Keep
    | Discard
    | Mark
    | Rebind
    | Warn
    | ReportRefusal
    | DeliverEvents
    | SendNewest
    | SkipUnread
    | TimeLink
    | OfferDirect
    | DialDirect
    | AcceptDirect
    | ExpectDirect
    | SwitchToDirect
    | ReadDirect
    | CheckDirect
    | CloseDirect
    | ReclaimDirect
    | CircuitEffect
)


class DirectOffered(NamedTuple):
    """The I/O layer is ready to accept a direct connection. ``offer`` tells the peer how to connect; it is empty if
    this computer cannot accept a direct connection now."""

    link: int
    offer: bytes


class DirectAccepted(NamedTuple):
    """In a secured cluster, the I/O layer has accepted a peer's offer of a direct connection. The state machine must
    send the peer ``acceptance``, which contains this node's part of the keys for the given ``attempt``."""

    link: int
    attempt: int
    acceptance: bytes


class DirectStalled(NamedTuple):
    """The reply to CheckDirect if TCP gets no acknowledgement for the data on a direct connection, or if the operating
    system cannot tell."""

    link: int


class DirectWritten(NamedTuple):
    """The I/O layer has written this number of records to an encrypted direct connection. The state machine sends this
    number to the peer over ZeroMQ, so that the peer notices if an attacker withholds records."""

    link: int
    records: int


class DirectShared(NamedTuple):
    """Large frames to a peer now pass through shared memory (``shares`` is True), or no longer do. The direct
    connection stays open in both cases."""

    link: int
    shares: bool


class DirectReady(NamedTuple):
    """The direct connection to a peer is open, and each node has proven that it is the expected one."""

    link: int


class DirectFailed(NamedTuple):
    """The attempt to open a direct connection to a peer has failed, so ZeroMQ stays in use."""

    link: int


class DirectLost(NamedTuple):
    """The direct connection to a peer, which replaced ZeroMQ, has broken. ``is_attacked`` is True if an encrypted
    record was altered or withheld in transit."""

    link: int
    is_attacked: bool = False


class DirectClosed(NamedTuple):
    """The direct connection to a peer was closed. ``received`` is the number of messages that this node has received on
    it."""

    link: int
    received: int = 0


class DirectReturned(NamedTuple):
    """The messages that were lost when the direct connection to a peer was closed, in the order in which they were
    sent."""

    link: int
    messages: Sequence[Sequence[bytes]] = ()


class LinkBlocked(NamedTuple):
    """The queue of a connection is full, so ``frames`` were not sent. LinkWritable follows when it has space."""

    link: int
    frames: Sequence[bytes]


class LinkWritable(NamedTuple):
    """The queue of a connection has space again."""

    link: int


class LinkFailed(NamedTuple):
    link: int


class LinkLost(NamedTuple):
    """A peer's connection to this node was closed. ``identity`` has the 17 bytes that precede each message of the peer.
    Lost connections from this node to a peer are restored without a report."""

    identity: bytes


class LinkRefused(NamedTuple):
    """The computer of a peer refused a connection to the peer's port, so no process listens there."""

    link: int


class LinkAnswered(NamedTuple):
    """A process has accepted a connection to a peer's port."""

    link: int


class LocalityChanged(NamedTuple):
    locality: Locality


class HelloFrom(NamedTuple):
    """Information about the sender of a HELLO message, reported before the HELLO itself: its ``identity``, its address,
    and patterns of the groups that it may join (None for all)."""

    identity: bytes
    address: str
    groups: tuple[str, ...] | None = None
    refused: RefusalCode | None = None
    """The reason if the sender must be refused; otherwise None."""
    rekeyed: bool = False
    """Whether the sender uses a new encryption key that may replace its former one."""


class FewDescriptors(NamedTuple):
    """A connection was opened, but the process will soon have no file descriptors for further ones."""


class KeysComing(NamedTuple):
    """The I/O layer has new keys and must reopen its listening socket, which closes all connections to it. So the state
    machine first asks the peers to stop sending, and then requests Rebind."""


class KeysChanged(NamedTuple):
    """The I/O layer uses new keys for all connections from now on. The next HELLO must contain ``public_key`` and
    ``certificate``; both are empty if this node's own key has not changed."""

    public_key: str
    certificate: str


class ListProven(NamedTuple):
    """The I/O layer has received a newer list of revoked keys. The certificate authority's signature is valid."""

    version: int
    octets: bytes


class NameResolved(NamedTuple):
    """The IP addresses of a host name to which the application wants to connect."""

    host: str
    addresses: tuple[str, ...]


class RouteFound(NamedTuple):
    """The local address that this computer uses for connections to ``host``, which is outside of its own networks."""

    host: str
    address: str


class PeerJudged(NamedTuple):
    """Result of checking a connected peer again, after the access rules have changed. ``refused`` is the reason if the
    peer is no longer allowed, otherwise None. ``groups`` are patterns of the groups that the peer may join; None for
    all."""

    peer: PeerId
    refused: RefusalCode | None
    groups: tuple[str, ...] | None


class PairingsChanged(NamedTuple):
    """The rights of all computers that are paired with this one, by their public keys, and the text by which this
    computer introduces itself to them."""

    grants: tuple[tuple[str, Grant], ...]
    introduction: str = ""
    is_private: bool = False


class ItemOpened(NamedTuple):
    """The program has opened an item to strangers. The subscribers of the node get this report, too."""

    kind: str
    name: str


class Redirected(NamedTuple):
    """The peer of a plain link wants this node to connect to its encrypted port. ``key`` is that of ``Endpoint``. It
    is empty if the peer refuses this node, because one of the two is private."""

    link: int
    key: str


class PeerRefused(NamedTuple):
    """The I/O layer has refused ``times`` connections from an address."""

    code: RefusalCode
    address: str
    times: int = 1


class Pressure(NamedTuple):
    """Backpressure: reports whether the application reads its messages fast enough. ``high`` is True if it is too slow,
    so that peers should send less, and False when it has caught up. ``asleep`` means that it does not read at all.
    ``is_full`` means that the event queue would have to drop further messages. ``is_waiting`` means that the
    application has long read nothing, because it waits for a receiver."""

    high: bool
    asleep: bool = False
    is_full: bool = False
    is_waiting: bool = False


class SubscriptionsFull(NamedTuple):
    """The patterns of the subscriptions for which publishers should wait. Each report replaces the previous one."""

    patterns: tuple[str, ...]
    is_waiting: bool = False
    """Whether one of them has long been unread, because the application waits for a receiver."""


class Dropped(NamedTuple):
    """The full event queue has dropped messages of a peer."""

    peer: PeerId
    messages: int


class StoredMessage(NamedTuple):
    """A durable message that was read from disk. ``left`` is its remaining time to live in seconds, and ``number`` is
    its sequence number.
    """

    peer: PeerId
    number: int
    group: str
    content: tuple[bytes, ...]
    left: float
    stream: int = 0
    """The stream in which the message was numbered; 0 for the stream that ``Restored.streams`` names."""


class Restored(NamedTuple):
    """Data about durable messages that earlier runs of this node have stored. Reported before the node starts."""

    letters: tuple[StoredMessage, ...]
    """Messages that are not delivered yet. The messages to each peer are in the order in which they must be sent."""
    streams: tuple[tuple[PeerId, int, int], ...]
    """For each receiver of durable messages: its identity, the number of the message stream, and the next message
    number."""
    taken: tuple[tuple[PeerId, int, int], ...]
    """For each sender of durable messages: its identity, the number of its message stream, and the number of the last
    message that the application has processed. If the sender had a higher stream before, an entry with that stream
    comes first."""


class Persisted(NamedTuple):
    """Everything that was requested with Keep, Discard and Mark, up to this serial number, is on disk."""

    serial: int


class NotPersisted(NamedTuple):
    """Writing to disk has failed. The data of all Keep, Discard and Mark effects after the last Persisted report, up to
    this serial number, are not on disk, and the I/O layer does not try again to write them."""

    serial: int
    reason: str


class Taken(NamedTuple):
    """The application has processed a durable message. Reported when the application asks for its next event."""

    peer: PeerId
    stream: int
    number: int


class WayTried(NamedTuple):
    """The result of a successful TryWay: ``host`` has accepted a connection from the local address ``source``. If this
    node's access rules forbid the host, ``source`` is empty."""

    link: int
    host: str
    source: str


Report: TypeAlias = (
    LinkBlocked
    | LinkWritable
    | LinkFailed
    | LinkLost
    | LinkRefused
    | LinkAnswered
    | WayTried
    | ListProven
    | KeysChanged
    | KeysComing
    | FewDescriptors
    | LocalityChanged
    | HelloFrom
    | NameResolved
    | ItemOpened
    | PairingsChanged
    | Redirected
    | PeerJudged
    | PeerRefused
    | Pressure
    | SubscriptionsFull
    | Dropped
    | Restored
    | RouteFound
    | Persisted
    | NotPersisted
    | Taken
    | DirectOffered
    | DirectAccepted
    | DirectStalled
    | DirectWritten
    | DirectShared
    | DirectReady
    | DirectFailed
    | DirectLost
    | DirectClosed
    | DirectReturned
    | CircuitReport
)
