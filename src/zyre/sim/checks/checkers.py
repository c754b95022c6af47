"""Checkers test the invariants of the protocol in a simulation.

Some rules must hold at any time, others once the network has been quiet for a while. A checker sees every event that a
node's program receives, and inspects the nodes at regular intervals of virtual time. If a rule is broken, it raises
CheckFailed; the message contains the seed with which the simulation can be repeated.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from zyre.core.admission.views import View
from zyre.core.timers import NEVER
from zyre.events import (
    DurableShout,
    DurableWhisper,
    Enter,
    Evasive,
    Event,
    Exit,
    Gap,
    Join,
    Leader,
    Leave,
    ReliableShout,
    ReliableWhisper,
    Returned,
    Shout,
    Silent,
    Whisper,
)
from zyre.identity import PeerId
from zyre.security.grants import STRANGER
from zyre.sim.checker import Checker, CheckFailed
from zyre.sim.checks.numbered_messages import number_of
from zyre.sim.checks.reach import within_reach
from zyre.sim.computer import Power

if TYPE_CHECKING:
    from zyre.sim.world import SimNode, World

__all__ = [
    "KEPT",
    "CheckFailed",
    "Checker",
    "Lifecycle",
    "Restarts",
    "SenderOrder",
    "ResourceLimits",
    "CrashReports",
    "all_checkers",
    "check_agreement",
    "check_fates",
    "check_no_events",
    "check_leaders",
    "is_large",
    "may_be_from_backup",
    "tell_news",
]


#: The events of reliable and durable messages. The sender retransmits these messages until they are acknowledged.
KEPT: Final = (ReliableWhisper, ReliableShout, DurableWhisper, DurableShout)

_NOTHING: Mapping[PeerId, Collection[str]] = {}
_NO_GROUPS: frozenset[str] = frozenset()

#: Tolerance in seconds for a timer that runs late, because of slow clocks and rounding.
_TIMER_TOLERANCE = 0.1

#: Maximum number of durable messages in one network message. A receiver accepts such a batch as a whole, so its number
#: of unread messages may exceed ``Limits.window_messages`` by this much.
_MAX_DURABLE_BATCH_MESSAGES: Final = 256


class Lifecycle(Checker):
    """Checks that events about a peer come only between its Enter and its Exit event, and only when the state of the
    peer has changed.
    """

    rule = "one event for each change of state"

    def __init__(self) -> None:
        self._present: dict[SimNode, dict[PeerId, frozenset[str]]] = defaultdict(dict)
        """For each node, its present peers (after their Enter event), with their groups."""
        self._quiet: dict[tuple[SimNode, PeerId], str] = {}
        """Peers that are not ``alive``, with their state: ``evasive`` or ``silent``."""

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            self._check(world, node, event)

    def _check(self, world: World, node: SimNode, event: Event) -> None:
        present = self._present[node]
        told = node, event
        is_about_end = isinstance(event, Gap) and any(not count for _, count in event.groups)  # may follow the Exit
        if isinstance(event, (Exit, Join, Evasive, Silent, Returned, Whisper, Shout, Gap)) and not is_about_end:
            self._require(world, event.peer in present, told, "although that peer is not present")
        match event:
            case Enter(peer=peer):
                self._require(world, peer not in present, told, "although that peer is present")
                self._require(world, peer != node.uuid, told, "about itself")
                present[peer] = _NO_GROUPS
                self._quiet.pop((node, peer), None)
            case Leader(peer=peer):
                known = peer == node.uuid or peer in present
                self._require(world, known, told, "although that peer is not present")
            case Exit(peer=peer):
                del present[peer]
            case Join(peer=peer, group=group):
                self._require(world, group not in present[peer], told, "although it is in the group")
                present[peer] |= {group}
            case Leave(peer=peer, group=group):
                self._require(world, group in present.get(peer, ()), told, "although it is not in the group")
                present[peer] -= {group}
            case Evasive() | Silent() | Returned():
                self._move(world, (node, event))

    def _move(self, world: World, told: tuple[SimNode, Evasive | Silent | Returned]) -> None:
        node, event = told
        allowed = {Evasive: ("alive",), Silent: ("alive", "evasive"), Returned: ("evasive", "silent")}
        following = {Evasive: "evasive", Silent: "silent", Returned: "alive"}
        was = self._quiet.get((node, event.peer), "alive")
        self._require(world, was in allowed[type(event)], told, f"although it was {was}")
        self._quiet[node, event.peer] = following[type(event)]

    def _require(self, world: World, holds: bool, told: tuple[SimNode, Event], why: str) -> None:
        if not holds:
            node, event = told
            self.fail(world, f"{node.name} got {event}, {why}")


class Restarts(Checker):
    """Checks that other nodes report each restart of a peer at most once: with an Exit event and an Enter event.

    Only nodes with extensions are checked. Such a node sends its peers an incarnation number, which increases with each
    start.
    """

    rule = "one exit and entry for each restart"

    def __init__(self) -> None:
        self._replaced: Counter[tuple[SimNode, PeerId]] = Counter()

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event, following in pairwise(events):
            is_replaced = isinstance(event, Exit) and event.reason == "replaced" and event.via is None
            if is_replaced and isinstance(following, Enter):
                self._count(world, node, event.peer, following.peer)

    def _count(self, world: World, node: SimNode, gone: PeerId, came: PeerId) -> None:
        lives = [life for life in world.nodes if life.uuid == gone]
        if gone != came or not all(_has_extensions(life) for life in (node, *lives)):
            return
        self._replaced[node, gone] += 1
        if self._replaced[node, gone] >= len(lives):
            times, starts = self._replaced[node, gone], len(lives)
            self.fail(world, f"{lives[0].name} was replaced {times} times at {node.name}, and started {starts} times")


def _has_extensions(node: SimNode) -> bool:
    return bool(node.host.profile.extensions)


class SenderOrder(Checker):
    """Checks that numbered messages arrive at most once, and that the number increases with each message of a
    sender."""

    rule = "per-sender order"

    def __init__(self) -> None:
        self._last: dict[tuple[SimNode, PeerId, str, type, bool], int] = {}

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if not isinstance(event, (Whisper, Shout)) or (number := number_of(event.content)) is None:
                continue
            large = is_large(node, event) and not isinstance(event, KEPT)  # small messages may overtake a large one
            key = (node, event.peer, getattr(event, "group", ""), type(event), large)
            if may_be_from_backup(world, event):
                continue
            if number <= self._last.get(key, -1) and not _has_two_links(world, node, event.peer):
                self.fail(world, f"{node.name} got #{number} after #{self._last[key]} from {event.name}")
            self._last[key] = number


def may_be_from_backup(world: World, event: Whisper | Shout) -> bool:
    """Whether a durable message may be a legitimate duplicate. This is the case if the sender's store was restored from
    a backup, and the message was first sent by an earlier process of the sender.
    """
    if event.mode != "durable":
        return False
    sender = next(node for node in reversed(world.nodes) if node.uuid == event.peer)
    store = sender.host.store
    return store is not None and store.went_back > 0 and all(kept.content != event.content for kept in sender.kept)


def _has_two_links(world: World, node: SimNode, peer: PeerId) -> bool:
    """Whether the sender has two connections to this node, which may then deliver messages in the wrong order.

    This can happen if the receiving computer has several interfaces. The sender may still attribute one of the
    addresses to an earlier node that used the same port, and keep a connection to it until the next beacon arrives.
    """
    senders = [sender.transport for sender in world.nodes if sender.uuid == peer]
    return len(node.box.ports) > 1 and max(sender.count_links_to(node.box) for sender in senders) > 1


class ResourceLimits(Checker):
    """Checks that no timer is set too far ahead, and that no table of a node grows beyond its limit.

    The memory of a node may depend on the number of present peers and on the calls of its program, but never on its
    running time.
    """

    rule = "bounded timers and memory"

    def on_pause(self, world: World) -> None:
        for node in world.alive:
            if not node.host.stalled and node.box.power is Power.ON:
                self._check_timer(world, node)
                self._check_memory(world, node)

    def _check_timer(self, world: World, node: SimNode) -> None:
        timing, at = node.host.profile.config.timing, node.machine.next_timeout()
        ahead = at - node.box.clock.now()
        if at < NEVER and ahead > timing.expired + 1:
            self.fail(world, f"{node.name} has set a timer {ahead:.1f} s ahead")
        # In a large cluster, calls that carry no timestamp use the time of the last periodic check. So a timer that
        # such a call sets can be overdue by up to that interval.
        late = timing.ask if node.machine.overlay.is_running else _TIMER_TOLERANCE
        # Excuse an overdue timer if the clock was changed at this very instant, since the timer had no chance to run.
        if ahead < -late and node.box.clock.base < world.now():
            self.fail(world, f"{node.name} has a timer that is {-ahead:.1f} s overdue")

    def _check_memory(self, world: World, node: SimNode) -> None:
        machine, limits, lives = node.machine, node.limits, len(world.nodes)
        places = lives + world.network.topology.interfaces
        durable = machine.durable
        unread = [durable_inbox.waiting for durable_inbox in durable._receiver._durable_inboxes.values()]
        for what, size, most in (
            ("records", len(machine.directory), min(limits.peers, lives)),
            ("remembered beacons", len(machine.directory.by_beacon), len(machine.directory)),
            ("links", node.transport.link_count, 2 * places),
            ("timers", len(machine._timers), 2 + 4 * places + 2 * len(machine.peer_groups | machine.own_groups) + 8),
            ("elections", len(machine._elections._by_group), len(machine.peer_groups | machine.own_groups)),
            ("unread messages in the inbox", node.transport.waiting, limits.inbox_messages),
            ("durable messages", sum(len(one.letters) for one in durable._outboxes.values()), limits.durable_messages),
            (
                "unread durable messages of one peer",
                max(map(len, unread), default=0),
                limits.window_messages + _MAX_DURABLE_BATCH_MESSAGES,
            ),
            ("bytes of unfinished large messages", machine.transfers._expected, limits.unfinished_bytes),
        ):
            if size > most:
                self.fail(world, f"{node.name} holds {size} {what}; the limit is {most}")


class CrashReports(Checker):
    """Checks that no peer is reported as crashed while its process runs.

    Peers that were restarted with their old identity are not checked: a report may be about the old process, from a
    node that has not discovered the new one yet.
    """

    rule = "no running peer is reported as crashed"

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if isinstance(event, Exit) and event.reason == "crashed":
                lives = [other for other in world.nodes if other.uuid == event.peer]
                if len(lives) == 1 and lives[0].alive:
                    self.fail(world, f"{node.name} got {event}")


def is_large(node: SimNode, event: Event) -> bool:
    """Whether an event is a message so large that nodes send it in several chunks."""
    return isinstance(event, (Whisper, Shout)) and sum(map(len, event.content)) > node.limits.chunk_window


def all_checkers() -> tuple[Checker, ...]:
    """New instances of all checkers, for one simulation."""
    from zyre.sim.checks.delivery_checkers import DurableDelivery, LargeMessages, ReliableDelivery, TrueReceipts
    from zyre.sim.checks.event_checker import EventState, LeaderTerms
    from zyre.sim.checks.loss_checker import ReportedLosses
    from zyre.sim.checks.message_accounts import GreetingLimit, MessageAccounts, Recipients
    from zyre.sim.checks.protocol_checker import DeadPeers, OwnViolations
    from zyre.sim.checks.relay_checker import RelayedLinks

    telling = Lifecycle(), Restarts(), SenderOrder(), CrashReports(), EventState(), LeaderTerms(), RelayedLinks()
    reckoning = MessageAccounts(), Recipients(), ReliableDelivery(), TrueReceipts(), LargeMessages(), DurableDelivery()
    return (*telling, ResourceLimits(), GreetingLimit(), OwnViolations(), DeadPeers(), *reckoning, ReportedLosses())


def check_agreement(world: World, unheard: Mapping[PeerId, Collection[str]] = _NOTHING) -> None:
    """Check that each running node knows all other running nodes and their groups. Raises CheckFailed.

    Call this when the network has been quiet for a while. Nodes with extensions must also know each other's headers.
    Nodes of different clusters or discovery ports need not know each other.

    ``unheard`` maps a node to the groups for which the network has lost one of its JOIN or LEAVE messages. 36/ZRE never
    retransmits these messages, so peers cannot know the truth. These groups are therefore left out of the comparison,
    unless both nodes have extensions, which repair such a loss.
    """
    alive = {node.uuid: node for node in world.alive}
    for node in alive.values():
        expected, reached = {}, within_reach(node, list(alive.values()))
        seen = {peer.uuid: (peer.groups, dict(peer.headers)) for peer in node.peers}
        for uuid, other in alive.items():
            if uuid != node.uuid and (uuid in seen or other in reached):
                kin = tell_news(node, other)
                groups, headers = _shown(other, node)
                headers = headers if kin or uuid not in seen else seen[uuid][1]
                expected[uuid] = (groups, headers)
                if not kin and uuid in seen and uuid in unheard:
                    doubtful = unheard[uuid]
                    seen[uuid] = (seen[uuid][0].difference(doubtful), headers)
                    expected[uuid] = (expected[uuid][0].difference(doubtful), headers)
        if seen == expected:
            continue
        missing = [alive[uuid].name for uuid in expected.keys() - seen.keys()]
        ghosts = [node.peers[uuid].name for uuid in seen.keys() - expected.keys()]
        differ = [alive[uuid].name for uuid in expected.keys() & seen.keys() if expected[uuid] != seen[uuid]]
        what = f"{node.name} misses {missing}, sees ghosts {ghosts}, has wrong groups or headers of {differ}"
        raise CheckFailed("rosters agree once the network is quiet", what, world.seed, world.now())


def _shown(node: SimNode, viewer: SimNode) -> tuple[frozenset[str], dict[str, str]]:
    """The groups and headers of a node that another one may see."""
    machine = node.machine
    view = View(*machine.trust.grants.get(viewer.uuid, node.grant if node.grant.everything else STRANGER))
    groups = frozenset(group for group in machine.own_groups if not machine.views.hides(view, group))
    return groups, dict(machine.views.visible_headers(view, machine.headers))


def check_fates(world: World) -> None:
    """Check that each running node knows what became of every message that it sent to a present peer. Raises
    CheckFailed.

    Call this when the network has been quiet for a while. Durable messages for a peer without a message store are not
    checked: they wait, because the peer may be started again with a store.
    """
    for node in world.alive:
        waiting = Counter(node.host.store.addressees() if node.host.store else ())
        for peer in node.peers:
            fates = node.machine.transfers.fates(peer.uuid)
            left = 0 if fates is None else fates.in_flight
            if left > (0 if "durable" in peer.extensions else waiting[peer.uuid]):
                what = f"{node.name} does not know the fate of {left} messages to {peer.name}"
                raise CheckFailed("every message has a fate once the network is quiet", what, world.seed, world.now())


def tell_news(one: SimNode, other: SimNode) -> bool:
    """Whether both nodes have extensions, which resynchronise a peer's groups and headers after lost messages."""
    return _has_extensions(one) and _has_extensions(other)


def check_no_events(world: World, earlier: Sequence[int]) -> None:
    """Check that no node has received events since an earlier moment. Raises CheckFailed.

    ``earlier`` has the number of events that each node had received at that moment. Call this only if no fault or
    action has happened since then.
    """
    for node, before in zip(world.nodes, earlier, strict=True):
        if len(node.events) > before:
            what = f"{node.name} got {node.events[before]}"
            raise CheckFailed("no events without a cause", what, world.seed, world.now())


def check_leaders(world: World, unheard: Mapping[PeerId, Collection[str]] = _NOTHING) -> None:
    """Check that all candidates of a group agree on one leader, and that this leader is a running candidate.

    Call this when the network has been quiet for a while. Raises CheckFailed.

    Members that are not candidates are not checked: if such a node joins after an election, it learns the leader only
    in the next one. Strangers are not checked either. A group is skipped if its candidates cannot all reach each other.
    A group is also skipped if it is listed in ``unheard``, because one of its JOIN or LEAVE messages was lost, and some
    running node is a plain 36/ZRE node, which cannot repair such a loss.
    """
    plain = any(not _has_extensions(node) for node in world.alive)
    unsure = {group for groups in unheard.values() for group in groups} if plain else set()
    candidates: dict[str, list[SimNode]] = defaultdict(list)
    for node in world.alive:
        for group in node.machine.own_groups:
            election = node.machine._elections._by_group.get(group)
            if election is not None and election.candidate and node.grant.everything:
                candidates[group].append(node)
    # A member that has lost power, or has crashed while its relay was down, looks like one behind a partition. So it
    # may count until it is restarted.
    latest, has_relays = {node.name: node for node in world.nodes}.values(), not world.network.topology.is_flat
    counted = {*world.alive, *(node for node in latest if has_relays or node.box.power is Power.OFF)}
    for group, standing in sorted(candidates.items()):
        if group in unsure or not all(within_reach(node, world.alive).issuperset(standing) for node in standing):
            continue
        members = {node for node in counted if group in node.machine.own_groups and node.grant.everything}
        reached = members.intersection(within_reach(standing[0], world.alive))
        if len(members) > 2 and 2 * len(reached) <= len(members):
            continue  # of three or more members, only a majority has a leader
        named = {node.name: node.machine.leases.leader(group) for node in standing}
        if len(set(named.values())) != 1 or named[standing[0].name] not in {node.uuid for node in standing}:
            raise CheckFailed("one leader once the network is quiet", f"in {group}: {named}", world.seed, world.now())
