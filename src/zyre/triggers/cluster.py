"""Tracks the state of a node's peers from its events: their names, groups and headers, which are silent, and which
lead.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from zyre.events import (
    Away,
    Back,
    Enter,
    Evasive,
    Event,
    Exit,
    Join,
    Leader,
    Leaderless,
    Leave,
    Returned,
    Silent,
    Updated,
)
from zyre.identity import PeerId

__all__ = ["Cluster", "Known"]


@dataclass(slots=True)
class Known:
    """What is known of one peer."""

    name: str
    address: str = ""
    headers: dict[str, str] = field(default_factory=dict)
    groups: set[str] = field(default_factory=set)
    is_silent: bool = False


class Cluster:
    """The peers that are currently present, according to the events that were passed to ``take``."""

    def __init__(self) -> None:
        self._peers: dict[PeerId, Known] = {}
        self._names: Counter[str] = Counter()
        self._members: Counter[tuple[str, str]] = Counter()
        """Number of peers for each pair of a name and a group."""
        self._leaders: dict[str, PeerId] = {}
        self._away: set[tuple[PeerId, str]] = set()
        """The remote networks (sites) that are currently disconnected, as pairs of the bridge's peer id and the site's
        name.
        """

    def take(self, event: Event) -> Known:
        """Update the state with an event, and return the peer that it is about, even if that peer has just left."""
        known = self._peers.get(event.peer) or Known(event.name)
        match event:
            case Enter():
                known = self._peers[event.peer] = Known(event.name, event.address, dict(event.headers))
                self._names[event.name] += 1
                for group in event.groups:
                    self._join(known, group)
            case Exit():
                if self._peers.pop(event.peer, None) is not None:
                    _decrease(self._names, known.name)
                    for group in known.groups:
                        _decrease(self._members, (known.name, group))
                self._leaders = {group: peer for group, peer in self._leaders.items() if peer != event.peer}
                self._away = {(bridge, site) for bridge, site in self._away if bridge != event.peer}
            case Join(group=group):
                self._join(known, group)
            case Leave(group=group) if group in known.groups:
                known.groups.discard(group)
                _decrease(self._members, (known.name, group))
            case Updated(changed=changed, removed=removed):
                known.headers |= changed
                for name in removed:
                    known.headers.pop(name, None)
            case Evasive() | Silent():
                known.is_silent = True
            case Returned():
                known.is_silent = False
            case Leader(group=group):
                self._leaders[group] = event.peer
            case Leaderless(group=group):
                self._leaders.pop(group, None)
            case Away(site=site):
                self._away.add((event.peer, site))
            case Back(site=site):
                self._away.discard((event.peer, site))
        return known

    def _join(self, known: Known, group: str) -> None:
        if group not in known.groups:
            known.groups.add(group)
            self._members[known.name, group] += 1

    def holds(self, event: Event) -> bool:
        """Whether the state that an event has reported still lasts, such as the absence of a peer after its Exit.

        A restarted program appears as a new peer with the old name. So an Exit stops holding when any peer with that
        name is present, and a Leave when any peer with that name is in the group.
        """
        known = self._peers.get(event.peer)
        match event:
            case Enter():
                return known is not None
            case Exit():
                return not self._names[event.name]
            case Join(group=group):
                return known is not None and group in known.groups
            case Leave(group=group):
                return not self._members[event.name, group]
            case Evasive() | Silent():
                return known is not None and known.is_silent
            case Returned():
                return known is not None and not known.is_silent
            case Leader(group=group):
                return self._leaders.get(group) == event.peer
            case Leaderless(group=group):
                return group not in self._leaders
            case Away(site=site):
                return (event.peer, site) in self._away
            case Back(site=site):
                return (event.peer, site) not in self._away
        return True


def _decrease[T](counts: Counter[T], key: T) -> None:
    """Subtract 1 from a count, and remove it at 0. Otherwise the counts of former names would fill the memory."""
    counts[key] -= 1
    if not counts[key]:
        del counts[key]
