"""Checkers that account for every best-effort message: it arrives, is lost by the network, or still waits in a queue.

The protocol 36/ZRE sends such a message once, without an acknowledgement. So a message that the sender's queue has
accepted must end in one of these ways:

1. It arrives at a node that knows the sender. The node's program gets it once, unchanged and in the order of sending.
2. The network loses it: the connection breaks, the receiver dies, or the sender's queue is closed. When a later message
   of the sender arrives, the program gets a Gap event with the exact number of missing messages.
3. It arrives at a node that does not know the sender. This happens if the node has just removed the sender, or has
   started at the address of a dead node. The node counts the message as a protocol violation ("stranger").
4. It still waits in a queue.

Two kinds of events do not correspond to a single network message, so ``loss_checker`` checks them instead: relayed
shouts, and Gap events for messages that were lost between one connection and the next.

Real nodes cannot detect a loss if no later message arrives. The simulator can, because it has caused the loss. So for
all nodes together, the number of accepted messages must be equal to arrived + lost + waiting messages.

Each node also keeps delivery counters (``Statistics.fates``), based on delivery reports from its peers. The counters
must add up and be true: a message that is counted as delivered has arrived, and one that is counted as lost has not.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import fields
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.newest.wire import Stamp
from zyre.core.states import READY
from zyre.events import Event, Gap, Shout, Whisper
from zyre.fates import Fate, Fates
from zyre.identity import NOBODY, PeerId
from zyre.roster import Peer
from zyre.sim.checks.checkers import KEPT, Checker, is_large
from zyre.sim.checks.numbered_messages import number_of
from zyre.wire import bundle, gaps, lossless, zre
from zyre.wire.bundle import Content
from zyre.wire.direct import LINK
from zyre.wire.extensions import decode_extension
from zyre.wire.incarnations import read_incarnation
from zyre.wire.services import is_service_message

if TYPE_CHECKING:
    from zyre.sim.world import SimNode, World

__all__ = ["MessageAccounts", "Recipients", "GreetingLimit"]

_MODULUS = 65536
_DATA = (Whisper, Shout, Gap)
_UNNUMBERED_IDS: Final = {lossless.WHISPER: zre.WHISPER, lossless.SHOUT: zre.SHOUT, lossless.BUNDLE: bundle.BUNDLE}
_amounts = attrgetter(*(field.name for field in fields(Fates)))

#: An expected Whisper, Shout or Gap event, as its type, its sender and a payload. The payload is the content of a
#: whisper, the group and content of a shout, or the number of missing messages of a gap.
_Entry: TypeAlias = tuple[type[Event], PeerId, object]


class MessageAccounts(Checker):
    """Checks that every message that arrives at a node becomes the right event, and that no message disappears without
    a reason."""

    rule = "every message accounted for"
    wants_inputs = True

    def __init__(self) -> None:
        self.arrived = 0
        self.lost = 0
        self.unheard: dict[PeerId, set[str]] = defaultdict(set)
        """For each node, the groups for which the network lost a JOIN or LEAVE message of this node."""
        self._due: dict[SimNode, list[_Entry]] = defaultdict(list)
        """Events that a node's program must get for the messages that are being processed now."""
        self._totalled: dict[SimNode, float] = {}
        """When each node last received a TOTAL message, in which a peer states how many messages it has sent. That
        message may cause a Gap event although no sequence number is missing.
        """
        self._last: dict[tuple[SimNode, bytes], int] = {}
        self._former: dict[tuple[SimNode, bytes], int] = {}
        """The last sequence number on a sender's previous connection, which may still deliver messages after a new one
        was opened.
        """
        self._incarnations: dict[tuple[SimNode, bytes], int] = {}
        self._two_ways: set[tuple[SimNode, bytes]] = set()
        """Pairs of receiver and sender that may briefly have two connections, each with its own sequence numbers.
        Apparent gaps between them are not errors.

        A pair is added when a HELLO arrives and one of the two computers has several interfaces. In addition, either
        the receiver already knows the sender, or an earlier node has run on the receiver's computer.

        Two conditions are necessary. First, the computer of the receiver or of the sender has several interfaces.
        Second, the sender greets the receiver again, or an earlier node has run on the receiver's computer.
        """
        self._lost: dict[bytes, set[int]] = defaultdict(set)
        self._delivered: Counter[bytes] = Counter()
        """For each sender, the number of its messages that arrived at a node that had it as a peer."""
        self._live: set[tuple[PeerId, str]] = set()
        self._undelivered = 0
        """Number of messages that were lost, or arrived at a node that did not know or refused the sender."""

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[Any, ...]) -> None:
        if what == "change" and arguments[0] == "make_live":
            self._live.add((node.uuid, arguments[1][0]))
        if what != "receive_frames":
            return
        identity, header, *content = arguments[0]
        self.arrived += 1
        message_id, sequence = zre.unpack_header(header)
        if message_id == LINK:  # has no sequence number
            return
        known = _accepted_sender(node, identity, message_id, sequence)
        if message_id == gaps.TOTAL:
            self._totalled[node] = world.now()
        previous = self._number_before(node, identity, header, is_known=known is not None)
        count = _carried(arguments[0][1:])
        self._delivered[identity] += count if known is not None else 0
        self._undelivered += count if known is None else 0
        if message_id == zre.HELLO and (known is not None or _follows_another(world, node)):
            self._two_ways |= {(node, identity)} if _have_interfaces(world, node, identity) else set()
        if message_id == zre.HELLO or known is None:
            return
        self._expect_gap(world, node, identity, previous, sequence)
        if message_id == lossless.NUMBERED:
            message_id, header = _unwrapped(node, known.uuid, header)
        if message_id == zre.WHISPER and len(header) > zre.HEADER_SIZE:
            self._expect_newest(node, known.uuid, decode_extension(Stamp, header), tuple(content))
        # programs do not get the messages of built-in services
        elif message_id == zre.WHISPER and not is_service_message(content):
            self._due[node].append((Whisper, known.uuid, tuple(content)))
        elif message_id == zre.SHOUT:
            self._due[node].append((Shout, known.uuid, (zre.decode_shout_group(header), tuple(content))))
        elif message_id == bundle.BUNDLE:
            found = bundle.decode_bundle(header, content)
            kind = Shout if found.group else Whisper
            self._due[node] += [
                (kind, known.uuid, (found.group, each) if found.group else each) for each in found.contents()
            ]
        if not known.paired:
            accepted = [entry for entry in self._due[node] if not _is_refused(node, entry)]
            self._undelivered += len(self._due[node]) - len(accepted)
            self._due[node] = accepted

    def _expect_newest(self, node: SimNode, peer: PeerId, stamp: Stamp, content: Content) -> None:
        if stamp.number > node.machine.newest_receiver.arrivals(peer, stamp.group).number:
            self._due[node].append((Shout, peer, (stamp.group, content)) if stamp.group else (Whisper, peer, content))

    def _number_before(self, node: SimNode, identity: bytes, header: bytes, *, is_known: bool) -> int:
        """The sequence number of the previous message on the same connection."""
        key, (message_id, sequence) = (node, identity), zre.unpack_header(header)
        last, former = self._last.get(key, 0), self._former.get(key, -1)
        if message_id == zre.HELLO:
            life, _ = read_incarnation(zre.decode_hello(header).headers)
            again = is_known and 0 < life == self._incarnations.get(key) and bool(node.host.profile.extensions)
            in_use = former if last == 1 and former >= 0 else last
            self._former[key], self._incarnations[key] = in_use if again else -1, life
        elif sequence - 1 != last == 1 and 0 <= former == sequence - 1:
            self._former[key] = sequence
            return former
        self._last[key] = sequence
        return last

    def _expect_gap(self, world: World, node: SimNode, identity: bytes, previous: int, sequence: int) -> None:
        missed = (sequence - previous - 1) % _MODULUS
        if not missed:
            return
        # A gap of more than half the sequence space means that the numbers went backwards. The sender has opened a new
        # connection, which restarts the numbering, and the HELLO at the start of that connection was lost.
        backwards = missed >= _MODULUS // 2
        first = 1 if backwards else previous + 1
        absent = {number % _MODULUS for number in range(first, sequence if backwards else first + missed)}
        if not absent <= self._lost[identity] and (node, identity) not in self._two_ways:
            peer = node.peers[identity[1:IDENTITY_SIZE]]
            gap = f"number {sequence} of {peer.name} after {previous}"
            self.fail(world, f"{node.name} got {gap}, but the network lost no message in between")
        sender = PeerId.parse(identity[1:IDENTITY_SIZE])
        if not backwards and not node.machine.gaps.is_retransmitting(sender):
            self._due[node].append((Gap, sender, missed))

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        due = self._due.pop(node, [])
        told = [
            entry
            for event in events
            if isinstance(event, _DATA) and not isinstance(event, KEPT) and event.via is None
            if not (isinstance(event, Gap) and event.groups)  # the sender has reported this loss itself
            # Skip large messages: they arrive in chunks, and LargeMessages checks them. A node without extensions sends
            # them in one piece, and then they are in ``due``.
            if (entry := _entry(event)) in due or not (is_large(node, event) or self._is_live(event))
        ]
        further: tuple[type[Event], ...] = (Gap,) if self._totalled.get(node) == world.now() else ()
        if not _agree(told, due, (Shout, Gap) if node.machine.overlay.is_running else further):
            self.fail(world, f"{node.name} got the events {told} for the messages {due}")

    def _is_live(self, event: Event) -> bool:
        """Whether an event is a shout to a live group, in which only the newest message counts. Such a shout may arrive
        in chunks even if it is small.
        """
        return isinstance(event, Shout) and (event.peer, event.group) in self._live

    def on_lost(self, world: World, sender: str, identity: bytes, messages: Sequence[Sequence[bytes]]) -> None:
        self.lost += len(messages)
        for frames in messages:
            message_id, sequence = zre.unpack_header(frames[0])
            if message_id == LINK:
                continue
            self._lost[identity].add(sequence)
            self._undelivered += _carried(frames)
            if message_id in (zre.JOIN, zre.LEAVE):
                group = zre.decode_group_change(frames[0]).group
                self.unheard[PeerId.parse(identity[1:IDENTITY_SIZE])].add(group)

    def on_pause(self, world: World) -> None:
        for node, due in self._due.items():
            if due:
                self.fail(world, f"{node.name} never got the events {due}")
        taken = sum(node.machine.counters.sent for node in world.nodes)
        waiting = world.network.queued + sum(node.transport.waiting for node in world.nodes)
        if taken != self.arrived + self.lost + waiting:
            self.fail(
                world, f"{taken} messages were accepted, {self.arrived} arrived, {self.lost} were lost, {waiting} wait"
            )
        self._check_statistics(world, waiting)

    def _check_statistics(self, world: World, waiting: int) -> None:
        delivered: Counter[bytes] = Counter()
        lost = 0
        for node in world.nodes:
            fates = node.host.statistics().fates
            waiting_here = sum(record.queue.unnumbered for record in node.machine.directory if record.queue)
            taken = node.transport.data_taken + node.machine.counters.ledger.posted + waiting_here
            taken += node.machine.counters.ledger.relayed
            # A stopping node in a large cluster hands the messages that it was holding to links that may be full. It
            # counts them as unknown, whether or not a link accepted them.
            unsure = fates.unknown if not node.alive and node.machine.overlay.connections.links else 0
            is_taken = taken <= fates.offered - fates.refused <= taken + unsure
            if not fates.balanced or not is_taken or min(_amounts(fates)) < 0:
                self.fail(
                    world, f"the statistics of {node.name} do not add up: {fates}, but its links accepted {taken}"
                )
            # A node that hosts guests (browser pages or devices) also counts their messages, so skip this check for it.
            given = node.host.sending.given + node.machine.newest_sender.resent + node.machine.counters.ledger.adopted
            if fates.offered != given and not node.machine.guests.is_used:
                self.fail(world, f"{node.name} sent {node.host.sending.given} messages, but its statistics are {fates}")
            kept = node.machine.counters.ledger.ends
            delivered[node.transport.identity] += fates.delivered - kept[Fate.DELIVERED]
            lost += max(0, fates.lost - kept[Fate.LOST] - node.machine.counters.ledger.dropped)
        for identity, count in delivered.items():
            if count > self._delivered[identity]:
                sender = PeerId.parse(identity[1:IDENTITY_SIZE]).short
                self.fail(
                    world, f"{sender} reports {count} messages as delivered; {self._delivered[identity]} have arrived"
                )
        if lost > self._undelivered + waiting * bundle.MAX_BUNDLE_MESSAGES:
            self.fail(world, f"{lost} messages are reported as lost, but only {self._undelivered} were not delivered")


def _is_refused(node: SimNode, entry: _Entry) -> bool:
    """Whether an event would be a stranger's shout to a group that is hidden from it."""
    kind, peer, message = entry
    record = node.machine.directory.by_id.get(peer)
    if kind is not Shout or record is None or not isinstance(message, tuple):
        return False
    return not node.machine.views.accepts(record, str(message[0]))


#: For each send method, a function that extracts the receivers, the group and the messages from the method's arguments.
_GIVEN: Final[dict[str, Callable[..., tuple[Iterable[PeerId], str, Sequence[Content]]]]] = {
    "whisper": lambda node, peer, content: ((peer,), "", (content,)),
    "shout": lambda node, group, content: (_members(node, group), group, (content,)),
    "shout_to": lambda node, peer, group, content: ((peer,), group, (content,)),
    "bundle": lambda node, peer, group, contents: ((peer,), group, contents),
    "shout_bundle": lambda node, group, contents: (_members(node, group), group, contents),
    "post": lambda node, peer, ticket, group, content: ((peer,), group, (content,)),
    "begin_reliable_shout": lambda node, group, content: (_members(node, group), group, (content,)),
    "keep": lambda node, peer, ticket, group, content, ttl: ((peer,), group, (content,)),
}


def _members(node: SimNode, group: str) -> list[PeerId]:
    """The receivers of a group that the node knows of, plus the placeholder NOBODY, which records that the message was
    addressed to the group as a whole.
    """
    absent = node.machine.lossless.absent.peers
    return [
        NOBODY,
        *(peer.uuid for peer in node.host.receivers(group)),
        *(one for one in absent if absent[one].wants(group)),
    ]


def _identities_at(world: World, node: SimNode) -> Iterator[PeerId]:
    """The node itself, and all earlier and later nodes with its address and port."""
    yield node.uuid
    port = node.host.endpoint.rpartition(":")[2]
    for other in world.nodes:
        if other.box is node.box and other.host.endpoint.rpartition(":")[2] == port:
            yield other.uuid


class Recipients(Checker):
    """Checks that each message reaches the node to which it was sent, with its content and its group.

    Only the messages of ``numbered_messages`` are checked. One exception is allowed: if the receiver dies while a
    message is in flight, the next node at its address may get the message. This happens because libzmq reconnects by
    itself, and 36/ZRE messages do not name their receiver.
    """

    rule = "messages reach the right node"
    wants_inputs = True

    def __init__(self) -> None:
        self._given: set[tuple[PeerId, PeerId, str, Content]] = set()
        """Messages that were sent: sender, receiver, group and content."""

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[Any, ...]) -> None:
        if what in _GIVEN:
            peers, group, contents = _GIVEN[what](node, *arguments)
            numbered = [content for content in contents if number_of(content) is not None]
            self._given.update((node.uuid, peer, group, content) for peer in peers for content in numbered)

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if isinstance(event, (Whisper, Shout)) and number_of(event.content) is not None:
                group = event.group if isinstance(event, Shout) else ""
                what = group, event.content
                if group and node.machine.overlay.is_running and (event.peer, NOBODY, *what) in self._given:
                    continue  # a relayed shout also reaches members that the sender has not discovered yet
                if all((event.peer, life, *what) not in self._given for life in _identities_at(world, node)):
                    self.fail(world, f"{node.name} got {event}, which {event.name} did not send to it")


class GreetingLimit(Checker):
    """Checks that no node sends another node more than ``most`` HELLO messages in one second.

    This catches two nodes that answer each other's HELLO with another HELLO in an endless loop.
    """

    rule = "no storm of greetings"
    wants_inputs = True

    def __init__(self, most: int = 20) -> None:
        self._most = most
        self._second = -1
        self._greetings: Counter[tuple[SimNode, bytes]] = Counter()

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[Any, ...]) -> None:
        if what != "receive_frames" or zre.unpack_header(arguments[0][1])[0] != zre.HELLO:
            return
        if self._second != int(world.now()):
            self._second = int(world.now())
            self._greetings.clear()
        pair = node, arguments[0][0]
        self._greetings[pair] += 1
        if self._greetings[pair] > self._most:
            sender = PeerId.parse(pair[1][1:]).short
            self.fail(world, f"{node.name} was greeted {self._greetings[pair]} times in one second by {sender}")


def _accepted_sender(node: SimNode, identity: bytes, message_id: int, sequence: int) -> Peer | None:
    """Return the sender of a message if the node will accept the message, otherwise None.

    The node needs a completed handshake with the sender. In a large cluster, a peer can be in the roster without one.
    """
    record = node.machine.directory.by_frame.get(identity)
    if record is None or record.state is not READY:
        return None
    is_former = record.ignores_former_link and (message_id == zre.HELLO or sequence != record.received + 1)
    return None if is_former else record.to_public()


def _agree(told: Sequence[_Entry], due: Sequence[_Entry], further: tuple[type[Event], ...]) -> bool:
    """Whether the delivered events contain all ``due`` events in order. Extra events are allowed only if their type is
    in ``further``.
    """
    found = 0
    for entry in told:
        if found < len(due) and entry == due[found]:
            found += 1
        elif entry[0] not in further:
            return False
    return found == len(due)


def _have_interfaces(world: World, node: SimNode, identity: bytes) -> bool:
    ends = [other for other in world.nodes if other is node or other.transport.identity == identity]
    return any(len(end.box.ports) > 1 for end in ends)


def _follows_another(world: World, node: SimNode) -> bool:
    return any(other.box is node.box and not other.alive for other in world.nodes)


def _unwrapped(node: SimNode, sender: PeerId, header: bytes) -> tuple[int, bytes]:
    """Return the id and the first frame of the best-effort message that a NUMBERED stands for. The id is 0 if the node
    will not deliver such a message, for example because it is a duplicate."""
    flags, kind, _, _, stream, number = lossless.STAMP.unpack_from(header, zre.HEADER_SIZE)
    receiver = node.machine.lossless_receiver
    known_stream, position = receiver.position_of(sender)
    is_next = number == (position if stream == known_stream else 0) and not receiver.refuses(kind, flags)
    return _UNNUMBERED_IDS.get(kind, 0) if is_next else 0, header[lossless.STAMP.size :]


def _carried(frames: Sequence[bytes]) -> int:
    """The number of whispers and shouts in a network message."""
    message_id, _ = zre.unpack_header(frames[0])
    return bundle.size_of(frames[0]) if message_id == bundle.BUNDLE else message_id in (zre.WHISPER, zre.SHOUT)


def _entry(event: Whisper | Shout | Gap) -> _Entry:
    if isinstance(event, Gap):
        return Gap, event.peer, event.missed
    if isinstance(event, Shout):
        return Shout, event.peer, (event.group, event.content)
    return Whisper, event.peer, event.content
