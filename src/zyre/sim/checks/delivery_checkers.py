"""Checkers for reliable, durable and large messages. They verify that the messages arrive in order, and that the
outcome reported to the sender is what really happened.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.core.effects import Restored, Taken
from zyre.events import DurableShout, DurableWhisper, Event, ReliableShout, ReliableWhisper, Shout, Whisper
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.sim.checks.checkers import KEPT, Checker, CheckFailed, is_large, may_be_from_backup
from zyre.sim.checks.numbered_messages import number_of
from zyre.sim.node import Kept, Posted, Receipt
from zyre.wire.bundle import Content

if TYPE_CHECKING:
    from zyre.sim.world import SimNode, World

__all__ = [
    "LargeMessages",
    "DurableDelivery",
    "ReliableDelivery",
    "TrueReceipts",
    "check_durable_messages",
    "check_receipts",
]

_RELIABLE: Final = (ReliableWhisper, ReliableShout)
_DURABLE: Final = (DurableWhisper, DurableShout)


class ReliableDelivery(Checker):
    """Checks that reliable messages arrive once and in order, and that every message that was confirmed to its sender
    has arrived.

    Each message's number must be one higher than that of the previous message. Numbering restarts at 0 when the sender
    or the receiver restarts. If a receiver dies before it has acknowledged a message, the sender retransmits the
    message to the receiver's next process.
    """

    rule = "reliable means reliable"

    def __init__(self) -> None:
        self._next: dict[tuple[SimNode, PeerId], int] = {}
        self._arrived: Counter[tuple[SimNode, PeerId]] = Counter()

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if isinstance(event, _RELIABLE):
                key = node, event.peer
                if event.number not in (0, self._next.get(key, 0)):
                    self.fail(world, f"{node.name} got number {event.number} and not {self._next.get(key, 0)}: {event}")
                self._next[key] = event.number + 1
                self._arrived[key] += 1

    def on_pause(self, world: World) -> None:
        confirmed: Counter[PeerId] = Counter()
        posted: Counter[PeerId] = Counter()
        for node in world.nodes:
            ledger = node.machine.counters.ledger
            confirmed[node.uuid] += ledger.ends[Fate.DELIVERED] - node.machine.durable.delivered
            confirmed[node.uuid] -= node.machine.transfers.delivered + ledger.delivered_without_receipt
            posted[node.uuid] += ledger.posted
        for peer, count in posted.items():
            arrived = [told for (_, sender), told in self._arrived.items() if sender == peer]
            if not confirmed[peer] <= sum(arrived) or max(arrived, default=0) > count:
                what = f"{peer.short} sent {count} messages, {sum(arrived)} arrived, {confirmed[peer]} are confirmed"
                self.fail(world, what)


class TrueReceipts(Checker):
    """Checks that the receipt of each reliable message reports what really happened.

    A message that is reported as delivered must have arrived, and one that is reported as lost or refused must not
    have. A message that is reported as expired must be at least ``Timing.keep`` seconds old. Only the messages of
    ``numbered_messages`` are checked.
    """

    rule = "receipts are true"

    def __init__(self) -> None:
        self._arrived: set[tuple[PeerId, PeerId, Content]] = set()
        """Messages that arrived: sender, receiver and content."""
        self._open: list[tuple[SimNode, Posted]] = []
        self._seen: Counter[SimNode] = Counter()

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        self._arrived.update((event.peer, node.uuid, event.content) for event in events if isinstance(event, _RELIABLE))

    def on_pause(self, world: World) -> None:
        for node in world.nodes:
            given = node.posted[self._seen[node] :]
            self._open += [(node, one) for one in given if number_of(one.content) is not None]
            self._seen[node] += len(given)
        for node, posted in self._open:
            if posted.receipt.fate is not None:
                self._check(world, node, posted, posted.receipt.fate)
        self._open = [(node, posted) for node, posted in self._open if posted.receipt.fate is None and node.alive]

    def _check(self, world: World, node: SimNode, posted: Posted, fate: Fate) -> None:
        told = (node.uuid, posted.peer, posted.content) in self._arrived
        seconds = node.box.clock.now() - posted.at
        wrong = {
            Fate.DELIVERED: not told,
            Fate.LOST: told,
            Fate.REFUSED: told,
            Fate.EXPIRED: seconds < node.host.profile.config.timing.keep,
        }
        if wrong.get(fate):
            what = f"{posted.content[0]!r} from {node.name} to {posted.peer.short} is reported as {fate.value}"
            self.fail(world, f"{what} after {seconds:.1f} s, and {'has' if told else 'has not'} arrived")


class LargeMessages(Checker):
    """Checks that large best-effort messages arrive at most once and in order, and that messages that were reported as
    delivered have arrived.

    The order is checked only for the test messages of ``numbered_messages``.
    """

    rule = "large messages arrive once, in order"

    def __init__(self) -> None:
        self._last: dict[tuple[SimNode, PeerId], int] = {}
        self._arrived: Counter[PeerId] = Counter()

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if not isinstance(event, (Whisper, Shout)) or isinstance(event, KEPT) or not is_large(node, event):
                continue
            self._arrived[event.peer] += 1
            number = number_of(event.content)
            if number is None:
                continue
            last = self._last.get((node, event.peer), -1)
            if number <= last:
                self.fail(world, f"{node.name} got #{number} after #{last} from {event.name}")
            self._last[node, event.peer] = number

    def on_pause(self, world: World) -> None:
        delivered: Counter[PeerId] = Counter()
        for node in world.nodes:
            # Skip senders with delivered messages that cause no event at the receiver. These are the messages of
            # built-in services, and conflated messages that a newer one has replaced.
            if not node.machine.dispatch.has_services and not node.machine.newest_sender.number:
                delivered[node.uuid] += node.machine.transfers.delivered
        for peer, count in delivered.items():
            if count > self._arrived[peer]:
                self.fail(
                    world,
                    f"{count} from {peer.short} are reported as delivered, but {self._arrived[peer]} have arrived",
                )


#: Fraction of its lifetime after which a durable message may be reported as expired. It is below 1 because clocks run
#: slightly fast or slow, and because a message store measures time by the computer's date, which keeps advancing during
#: a suspend.
_MIN_TTL_FRACTION: Final = 0.9

#: Sender and receiver of durable messages.
_Way: TypeAlias = tuple[PeerId, PeerId]


class DurableDelivery(Checker):
    """Checks that durable messages are never lost without a report, arrive in order, and arrive twice only after a
    crash.

    These rules hold between a sender and a receiver, even if both are restarted:

    - Message numbers increase, and a number always means the same message.
    - If a message is reported as delivered, the receiver's program has read it.
    - Once the receiver's disk records that the program has read a message, that message does not arrive again.
    - A message stays on the sender's disk until the receiver's program has read it, or until it expires.
    - No accepted message is left out while later messages arrive.

    Restoring a backup is an exception: messages that the backup lacks are lost, and messages in the backup may arrive
    again with their old numbers. New messages must still get higher numbers. Only the messages of ``numbered_messages``
    are checked.
    """

    rule = "durable means durable"
    wants_inputs = True

    def __init__(self) -> None:
        self._last: dict[tuple[SimNode, PeerId], tuple[int, int]] = {}
        """For each receiver and sender, the position of the last durable message received, as a pair of stream number
        and message number. When the receiver restarts, the position is reset to the one recorded on its disk.
        """
        self._contents: dict[tuple[_Way, int, int], Content] = {}
        self._arrived: dict[_Way, set[Content]] = defaultdict(set)
        self._taken: dict[_Way, set[Content]] = defaultdict(set)
        self._open: dict[SimNode, list[Kept]] = defaultdict(list)
        """Durable messages that may still arrive or expire."""
        self._seen: Counter[SimNode] = Counter()
        self._receipts: dict[Content, Receipt] = {}

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[Any, ...]) -> None:
        if what != "receive_report":
            return
        report = arguments[0]
        if isinstance(report, Restored):
            for peer, stream, number in report.taken:
                self._last[node, peer] = stream, number
        elif isinstance(report, Taken):
            way = report.peer, node.uuid
            content = self._contents.get((way, report.stream, report.number))
            if content is not None:
                self._taken[way].add(content)

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if isinstance(event, _DURABLE):
                self._check(world, node, event)

    def _check(self, world: World, node: SimNode, event: DurableWhisper | DurableShout) -> None:
        way, place = (event.peer, node.uuid), (event.stream, event.number)
        last = self._last.get((node, event.peer), (0, 0))
        told = f"{node.name} got {event.content[0]!r} from {event.name}, number {place}"
        if place <= last and not may_be_from_backup(world, event):
            self.fail(world, f"{told}, after {last}")
        self._last[node, event.peer] = place
        if self._contents.setdefault((way, *place), event.content) != event.content:
            self.fail(world, f"{told}, which was the number of another message")
        self._note_given(world)
        receipt = self._receipts.get(event.content)
        if receipt is not None and not receipt.stored:
            self.fail(world, f"{told}, before it was on the sender's disk")
        self._arrived[way].add(event.content)

    def _note_given(self, world: World) -> None:
        for node in world.nodes:
            given = [one for one in node.kept[self._seen[node] :] if number_of(one.content) is not None]
            self._open[node] += given
            self._receipts.update((one.content, one.receipt) for one in given)
            self._seen[node] = len(node.kept)

    def on_pause(self, world: World) -> None:
        self._note_given(world)
        newest = {way: max(map(_order, told)) for way, told in self._arrived.items() if told}
        on_disk = {id(store): store.contents() for store in (node.host.store for node in world.nodes) if store}
        for node, kept in self._open.items():
            disk = on_disk.get(id(node.host.store), frozenset())
            self._open[node] = [
                one for one in kept if not self._is_settled(world, node, one, disk, newest.get((node.uuid, one.peer)))
            ]

    def _is_settled(
        self, world: World, node: SimNode, kept: Kept, disk: frozenset[Content], newest: int | None
    ) -> bool:
        """Whether the durable message ``kept`` has reached its final state, so that it needs no further checks. Raises
        CheckFailed if its receipt is wrong, or if it has vanished or was skipped.
        """
        fate, way = kept.receipt.fate, (node.uuid, kept.peer)
        what = f"{kept.content[0]!r}, sent by {node.name} to {kept.peer.short} at {kept.at:.3f} s"
        taken, told = kept.content in self._taken[way], kept.content in self._arrived[way]
        over = node.box.clock.now() >= kept.until or world.now() >= kept.at + _MIN_TTL_FRACTION * kept.ttl
        match fate:
            case Fate.DELIVERED if not taken:
                self.fail(world, f"{what}, is reported as delivered, but no program has read it")
            case Fate.REFUSED if told or kept.receipt.stored:
                self.fail(world, f"{what}, is reported as refused, but was accepted")
            case Fate.EXPIRED if not over:
                self.fail(world, f"{what}, is reported as expired too early")
            case Fate.LOST | Fate.UNKNOWN:
                self.fail(world, f"{what}, is reported as {fate.value}, which is impossible for a stored message")
        if taken or over or fate is Fate.REFUSED or not (kept.receipt.stored or node.alive):
            return True
        if node.host.store is not None and kept.content in node.host.store.overwritten:
            return True
        if kept.receipt.stored and kept.content not in disk:
            self.fail(world, f"{what}, has disappeared from the disk without being read")
        if kept.receipt.stored and not told and newest is not None and newest > _order(kept.content):
            self.fail(world, f"{what}, was skipped: #{newest} has arrived")
        return False


def check_receipts(world: World) -> None:
    """Check that each node knows what became of its reliable messages to present peers. Raises CheckFailed. Call this
    when the network has been quiet for a while.
    """
    for node in world.alive:
        waiting = [one for one in node.posted if one.receipt.fate is None and node.peers.get(one.peer)]
        if waiting:
            what = f"{node.name} never learned the fate of {waiting[0]}"
            raise CheckFailed("receipts come once the network is quiet", what, world.seed, world.now())


def check_durable_messages(world: World) -> None:
    """Check that no message store holds a message for a present peer. Raises CheckFailed. Call this when the network
    has been quiet for a while, and programs have had time to read their messages.
    """
    for node in world.alive:
        waiting = Counter(node.host.store.addressees() if node.host.store else ())
        for peer in node.peers:
            if waiting[peer.uuid] and "durable" in peer.extensions:
                what = f"{node.name} still keeps {waiting[peer.uuid]} messages for {peer.name}, which is present"
                raise CheckFailed("durable messages arrive once the network is quiet", what, world.seed, world.now())


def _order(content: Content) -> int:
    return number_of(content) or 0
