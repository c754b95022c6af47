"""Checkers that compare the events of a node with the state of its protocol code. Both must agree, because programs may
follow the events and never ask the node for its state.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from zyre.events import Enter, Event, Exit, Join, Leader, Leaderless, Leave, Updated
from zyre.identity import PeerId
from zyre.roster import Roster
from zyre.sim.checks.checkers import Checker

if TYPE_CHECKING:
    from zyre.sim.world import SimNode, World

__all__ = ["EventState", "LeaderTerms"]


@dataclass(slots=True)
class _Image:
    """The peers and leaders that a program knows if it only follows the events of its node."""

    headers: dict[PeerId, dict[str, str]] = field(default_factory=dict)
    groups: dict[PeerId, set[str]] = field(default_factory=dict)
    leaders: dict[str, Leader] = field(default_factory=dict)
    compared: Roster | None = None
    """The node's roster as of the last successful comparison with this state, so that an unchanged roster is not
    compared again. Each event resets it to None.
    """

    def take_in(self, event: Event) -> bool:
        """Update the state with an event. Returns whether the event changed anything."""
        match event:
            case Enter(peer=peer):
                self.headers[peer], self.groups[peer] = dict(event.headers), set()
            case Exit(peer=peer):
                del self.headers[peer], self.groups[peer]
                self.leaders = {group: told for group, told in self.leaders.items() if told.peer != peer}
            case Join(peer=peer, group=group):
                self.groups[peer].add(group)
            case Leave(peer=peer, group=group):
                self.groups[peer].discard(group)
                self._depose(group, peer)
            case Updated(peer=peer):
                return self._update(self.headers[peer], event)
            case Leader(group=group):
                former, self.leaders[group] = self.leaders.get(group), event
                # Elections among nodes without extensions have no term numbers, so re-electing the same leader produces
                # an identical event. Accept that as a change.
                return former != event or not event.term
            case Leaderless(peer=peer, group=group):
                self._depose(group, peer)
        return True

    def _depose(self, group: str, peer: PeerId) -> None:
        if group in self.leaders and self.leaders[group].peer == peer:
            del self.leaders[group]

    def _update(self, headers: dict[str, str], event: Updated) -> bool:
        is_news = event.removed <= headers.keys() and not event.changed.items() & headers.items()
        headers.update(event.changed)
        for name in event.removed:
            headers.pop(name, None)
        return is_news


class EventState(Checker):
    """Checks that a program can reconstruct its node's state from the events alone: the present peers, their headers
    and groups, and all leaders.
    """

    rule = "events describe the whole state of a node"
    wants_inputs = True

    def __init__(self) -> None:
        self._images: dict[SimNode, _Image] = defaultdict(_Image)

    def on_input(self, world: World, node: SimNode, what: str, arguments: tuple[object, ...]) -> None:
        if what == "leave":  # a node gets no Leave event when it leaves a group itself
            self._images[node].leaders.pop(str(arguments[0]), None)

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        image = self._images[node]
        image.compared = None
        for event in events:
            if not image.take_in(event):
                self.fail(world, f"{node.name} got {event}, which changes nothing")

    def on_pause(self, world: World) -> None:
        for node in world.alive:
            image, roster = self._images[node], node.peers
            if image.compared is not roster and not node.machine.state_sync.has_delayed_events:
                self._compare(world, node, image, roster)
                image.compared = roster

    def _compare(self, world: World, node: SimNode, image: _Image, roster: Roster) -> None:
        known = {peer.uuid: (dict(peer.headers), peer.groups) for peer in roster}
        told = {peer: (headers, frozenset(image.groups[peer])) for peer, headers in image.headers.items()}
        if known != told:
            self.fail(world, f"{node.name} knows {known}, but its events say {told}")
        for group in node.machine.own_groups:
            leader, last = node.machine.leases.leading(group), image.leaders.get(group)
            if leader is not None and (last is None or (last.peer, last.term) != (leader.peer, leader.term)):
                self.fail(world, f"{node.name} knows that {leader} leads {group}, but its last event was {last}")


class LeaderTerms(Checker):
    """Checks that each term has one leader. Also checks that a node that becomes leader again has a higher term than
    before, even after a restart.

    A term is the number of an election. Elections among nodes without extensions have no terms and are not checked.
    """

    rule = "a term has one leader"

    def __init__(self) -> None:
        self._leaders: dict[tuple[str, int], PeerId] = {}
        self._own: dict[tuple[PeerId, str], int] = {}

    def on_events(self, world: World, node: SimNode, events: list[Event]) -> None:
        for event in events:
            if not isinstance(event, Leader) or not event.term:
                continue
            leader = self._leaders.setdefault((event.group, event.term), event.peer)
            if leader != event.peer:
                self.fail(world, f"{node.name} got {event}, but in that term {leader.short} leads")
            if event.peer == node.uuid:
                former = self._own.get((node.uuid, event.group), 0)
                if event.term <= former:
                    self.fail(world, f"{node.name} leads {event.group} in term {event.term}, after {former}")
                self._own[node.uuid, event.group] = event.term
