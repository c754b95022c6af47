"""Checks end to end that no best-effort message is lost silently, whatever route it takes.

A message is *owed* to a receiver if two conditions hold when it is sent. The receiver has the sender as a peer, and the
sender has the receiver as a peer, or had until it removed the receiver. The receiver's program must then get one of
three things: the message, a later Gap event that counts it, or an Exit event about the sender. A shout is no longer
owed once the receiver leaves the group.

The checker looks only at the calls and events of programs, not at the protocol's sequence numbers.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from zyre.events import Enter, Event, Exit, Gap, Join, Leave, Shout, Whisper
from zyre.identity import PeerId
from zyre.sim.checks.checkers import KEPT, Checker, is_large
from zyre.support.system.wide_hash import wide_hash
from zyre.wire.bundle import Content
from zyre.wire.services import is_service_message

if TYPE_CHECKING:
    from zyre.sim.world import SimNode, World

__all__ = ["ReportedLosses", "check_losses"]

#: A missing message counts as silently lost once the network has been free of faults for this multiple of
#: ``Timing.expired``.
_LOSS_REPORT_TIMEOUT_FACTOR: Final = 6.0

#: For each send method, a function that extracts the receiver, the group and the messages from the method's arguments.
#: The receiver is None for a shout to all members.
_CALLS: Final[dict[str, Callable[..., tuple[PeerId | None, str, Sequence[Content]]]]] = {
    "whisper": lambda peer, content: (peer, "", (content,)),
    "shout": lambda group, content: (None, group, (content,)),
    "shout_to": lambda peer, group, content: (peer, group, (content,)),
    "bundle": lambda peer, group, contents: (peer, group, contents),
    "shout_bundle": lambda group, contents: (None, group, contents),
}


class _Sent(NamedTuple):
    group: str
    digest: int
    at: float


@dataclass(slots=True)
class _Way:
    """Tracks the messages from one process to another. A message is identified by its index in the list of all messages
    that the sender has sent.
    """

    groups: set[str] = field(default_factory=set)
    """The groups of the receiver, as the sender last knew them."""
    owed: dict[int, None] = field(default_factory=dict)
    gaps: list[tuple[int, int]] = field(default_factory=list)
    """For each Gap event at the receiver: how many messages the sender had sent by then, and how many the event reports
    as missed.
    """
    conflated: set[str] = field(default_factory=set)
    """Groups for which the receiver gets only the newest message (conflation). Their messages may be skipped or
    overtaken, so they are neither owed nor checked for order.
    """
    latest: int = -1
    """The index of the last message that was addressed to the receiver."""
    next: int = 0
    """The lowest index that may still arrive. A message with a lower index would be a duplicate or out of order."""

    def first_unreported(self) -> int | None:
        gaps, before, left = iter(self.gaps), 0, 0
        for position in self.owed:
            while not left or before <= position:
                before, left = next(gaps, (-1, 0))
                if before < 0:
                    return position
            left -= 1
        return None


class ReportedLosses(Checker):
    """Checks that no message is lost without a Gap or Exit event, between nodes that have the given ``extension``. In a
    large cluster, it also checks that a sender's whispers and shouts arrive once, and in the order in which they were
    sent.
    """

    rule = "a message arrives, or a Gap or an Exit"
    wants_inputs = True

    def __init__(self) -> None:
        self.follows_returns = False
        """Whether messages stay owed after an Exit event, so that their loss must be reported if the sender comes back.
        This works only if all messages have different contents.
        """
        self._sent: dict[SimNode, list[_Sent]] = defaultdict(list)
        self._ways: dict[SimNode, dict[SimNode, _Way]] = defaultdict(dict)
        """The tracked messages, by sender and then by receiver. An entry exists from the first time that one of the two
        discovers the other.
        """
        self._present: dict[SimNode, dict[PeerId, SimNode]] = defaultdict(dict)
        """For each node, its present peers, each mapped to the simulated process that it stands for."""
        self._met: dict[SimNode, dict[SimNode, None]] = defaultdict(dict)
        """For each node, the senders that can owe it messages. These are its present peers. With ``follows_returns``,
        peers that went away without a goodbye are included, too.
        """
        self._processes: dict[tuple[PeerId, int], SimNode] = {}
        self._troubled_at = 0.0

    def _way(self, sender: SimNode, receiver: SimNode) -> _Way:
        ways = self._ways[sender]
        return ways.get(receiver) or ways.setdefault(receiver, _Way())

    # -- calls of programs ---------------------------------------------------------------------------------------

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[Any, ...]) -> None:
        if what in _CALLS:
            self._on_send(world, node, *_CALLS[what](*arguments))
        elif what == "start" and node.host.profile.extensions:
            self._processes[node.uuid, node.host.profile.incarnation] = node
        elif what == "leave":
            for sender in self._met[node]:
                way, sent = self._way(sender, node), self._sent[sender]
                way.owed = {position: None for position in way.owed if sent[position].group != arguments[0]}

    def _on_send(self, world: World, node: SimNode, to: PeerId | None, group: str, contents: Sequence[Content]) -> None:
        if not group and is_service_message(contents[0]):
            return
        sent, ways = self._sent[node], self._ways[node]
        position = len(sent)  # a Gap event counts the messages of one call as one, so track only the first
        sent += (_Sent(group, _digest(content), world.now()) for content in contents)
        if to is not None:
            receiver = self._present[node].get(to)
            ways = {} if receiver is None else {receiver: ways[receiver]}
        for receiver, way in ways.items():
            way.latest = position
            is_member = not group or (group in way.groups and group in receiver.machine.own_groups)
            is_known = node in self._met[receiver]
            if group in node.machine.outgoing.live or receiver.uuid in node.machine.outgoing.conflated.get(group, ()):
                way.conflated.add(group)
            elif is_member and is_known and receiver.alive and not _may_refuse(node, receiver, contents[0]):
                way.owed[position] = None

    def on_blocked(self, world: World, node: SimNode, peer: PeerId) -> None:
        if (receiver := self._present[node].get(peer)) is not None:
            way = self._way(node, receiver)
            way.owed.pop(way.latest, None)

    # -- events --------------------------------------------------------------------------------------------------

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        present = self._present[node]
        for event in events if node.host.profile.extensions else ():
            if isinstance(event, Enter):
                self._on_enter(node, event.peer)
            if not isinstance(event, (Whisper, Shout)):
                self._troubled_at = world.now()
            if (other := present.get(event.peer)) is not None:
                self._on_event(world, node, other, event)

    def _on_enter(self, node: SimNode, peer: PeerId) -> None:
        directory = node.machine.directory
        known = directory.listed.get(peer) or directory.by_id.get(peer)
        if known is not None and (other := self._processes.get((peer, known.incarnation))) is not None:
            self._present[node][peer] = other
            self._way(node, other).groups.clear()
            self._met[node][other] = None
            if node not in self._met[other]:
                # both sides have dropped each other, so the other's view of the groups is stale, too
                self._way(other, node).groups.clear()

    def _on_event(self, world: World, node: SimNode, other: SimNode, event: Event) -> None:
        match event:
            case Join(group=group):
                self._way(node, other).groups.add(group)
            case Leave(group=group):
                self._way(node, other).groups.discard(group)
            case Exit(reason=reason):
                del self._present[node][event.peer]
                if reason == "left" or not self.follows_returns:
                    del self._met[node][other]
                    self._way(other, node).owed.clear()
            case Gap(missed=missed):
                self._way(other, node).gaps.append((len(self._sent[other]), missed))
            case Whisper() | Shout() if not isinstance(event, KEPT):
                self._on_message(world, node, other, event)

    def _on_message(self, world: World, node: SimNode, sender: SimNode, event: Whisper | Shout) -> None:
        way, sent = self._way(sender, node), self._sent[sender]
        message = event.group if isinstance(event, Shout) else "", _digest(event.content)
        way.owed.pop(next((position for position in way.owed if sent[position][:2] == message), -1), None)
        if not node.machine.overlay.is_running or is_large(node, event):  # small messages may overtake a large one
            return
        if message[0] in way.conflated:
            return
        later = (position for position in range(way.next, len(sent)) if sent[position][:2] == message)
        position = next(later, None)
        if position is None:
            self.fail(world, f"{node.name} got {event} twice, out of order, or although it was not sent")
        else:
            way.next = position + 1

    # -- the verdict ---------------------------------------------------------------------------------------------

    def on_pause(self, world: World) -> None:
        nodes = world.alive
        if world.network.blocked or any(node.host.stalled or not node.box.is_sound for node in nodes):
            self._troubled_at = world.now()
        self._troubled_at = max((self._troubled_at, *(node.host.resumed_at for node in nodes)))
        due = world.now() - _LOSS_REPORT_TIMEOUT_FACTOR * max(
            (node.host.profile.config.timing.expired for node in nodes), default=0.0
        )
        if self._troubled_at < due and not any(node.machine.has_queued or node.machine.receivers() for node in nodes):
            self.check(world, due)

    def check(self, world: World, due: float) -> None:
        """Check the messages that were sent until the time ``due``."""
        for sender, sent in self._sent.items():
            for receiver, way in self._ways[sender].items():
                is_due = receiver.alive and self._present[receiver].get(sender.uuid) is sender
                position = way.first_unreported() if way.owed and is_due else None
                if position is not None and (lost := sent[position]).at <= due:
                    what = f"shout to {lost.group}" if lost.group else "whisper"
                    self.fail(world, f"{receiver.name} lacks the {what} that {sender.name} sent at {lost.at:.3f} s")


def _digest(content: Sequence[bytes]) -> int:
    return wide_hash(tuple(map(bytes, content)))


def _may_refuse(sender: SimNode, receiver: SimNode, content: Content) -> bool:
    """Whether the sender may refuse this message, because it is dropping load for the receiver or the message is large.

    In a small cluster, such a refusal shows only in the sender's statistics and causes no Gap event.
    """
    record = sender.machine.directory.by_id.get(receiver.uuid)
    if record is None or record.overlay is not None:
        return False
    return record.is_dropping or sum(map(len, content)) > sender.limits.chunk_window


def check_losses(world: World) -> None:
    """Check that all messages are accounted for, when the network has been quiet for a while. Raises CheckFailed."""
    for checker in world.checkers:
        if isinstance(checker, ReportedLosses):
            checker.check(world, world.now())
