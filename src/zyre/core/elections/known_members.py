"""The rules for a majority in a group that has no stated size. They follow dynamic voting, in which a majority of the
last members may replace them with the present ones.

A member that has left or crashed cannot hold a lock any more, so it stops counting at once. A silent member may be on
the other side of a network partition, so it keeps counting until a majority has agreed to go on without it.

A *view* is a set of members that have been together. A claimant needs a majority of each of its views, and of all
members that it knows. The views keep newcomers from turning the smaller side of a partition into a majority.

Members do not change their views at the same moment, so a change has two steps. First, each member adds the new view to
its old ones. Later, when all members of the new view must have done that, each member deletes the old ones. If a
partition interrupts the change, any two members still have a view in common, and only one side has a majority of it.

A vote outlasts its voter: the holder uses it until the lease ends. So a view that has lost members is kept as a
*former view*, and for the duration of one lease a new holder must also rule out a majority of that view.
"""

from __future__ import annotations

from collections.abc import Iterable, Set
from dataclasses import dataclass, field, replace
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["MAX_VIEWS", "Absence", "KnownMembers"]

#: Maximum number of views. Each change that is interrupted leaves one behind, and the next complete change deletes all.
MAX_VIEWS: Final = 8
#: Maximum number of members that are remembered as ended, and as having been silent. A member that returns after more
#: changes than this may wait for members that have long ended.
_MAX_REMEMBERED: Final = 1024
#: Maximum number of former views. One change can leave all views behind, and the set of all members.
_MAX_FORMER_VIEWS: Final = 2 * MAX_VIEWS
_PAIR: Final = 2


def _remember(peers: dict[PeerId, None], peer: PeerId) -> None:
    """Add a peer to an ordered set, and forget the oldest one if the set is full."""
    peers[peer] = None
    if len(peers) > _MAX_REMEMBERED:
        del peers[next(iter(peers))]


@dataclass(slots=True)
class Absence:
    """A silent member that still counts."""

    name: str
    host: str = ""
    label: str = ""
    """The public key of its computer, or else its name."""
    successor: PeerId | None = None
    """A member that has arrived from the same computer since."""
    is_partner: bool = False
    """Whether the member was one of two. It does not count for a contest, in which the other one takes over."""


@dataclass(slots=True, eq=False)
class KnownMembers:
    """The members that count for a majority. The parameter ``present`` always includes this node."""

    views: list[frozenset[PeerId]] = field(default_factory=list)
    absent: dict[PeerId, Absence] = field(default_factory=dict)
    ended: dict[PeerId, None] = field(default_factory=dict)
    """The members that have recently left or crashed."""
    outdated: dict[PeerId, None] = field(default_factory=dict)
    """The members that have been silent, and have not been told since what they have missed."""
    shrunk_at: float = -NEVER
    """The time of the last step that excluded silent members. Of two nodes, the one with the later step is right."""
    is_hearsay: bool = False
    """Whether this node is a newcomer that has its views from another member."""

    former: dict[frozenset[PeerId], float] = field(default_factory=dict)
    """The former views, oldest first, each with the time until which it counted."""

    def copy(self) -> KnownMembers:
        absent = {peer: replace(absence) for peer, absence in self.absent.items()}
        ended, outdated, former = dict(self.ended), dict(self.outdated), dict(self.former)
        return replace(self, views=self.views[:], absent=absent, ended=ended, outdated=outdated, former=former)

    def everyone(self, present: Set[PeerId]) -> set[PeerId]:
        return {*present, *self.absent}

    def is_majority(self, voters: Set[PeerId], present: Set[PeerId]) -> bool:
        return all(2 * len(view & voters) > len(view) for view in (*self.views, self.everyone(present)))

    def rules_out_holder(self, voters: Set[PeerId], present: Set[PeerId], since: float) -> bool:
        """Whether no other member can hold a lease from a view that has counted after the time ``since``. ``voters``
        must include this node. A holder votes for no rival, so it is a member that has neither voted nor ended."""
        return all(
            2 * len(view & voters) >= len(view) or not view.union(present, self.absent).difference(voters, self.ended)
            for view, until in self.former.items()
            if until > since
        )

    def retire(self, views: Iterable[frozenset[PeerId]], now: float) -> None:
        """Keep ``views`` as former views."""
        former = self.former
        for view in views:
            former.pop(view, None)
            former[view] = now
            if len(former) > _MAX_FORMER_VIEWS:
                oldest, second, *_ = former
                if oldest > second:  # members end one by one, and the larger view can stand for both
                    former[oldest] = former.pop(second)
                else:
                    del former[oldest]

    @property
    def partners(self) -> set[PeerId]:
        return {peer for peer, absence in self.absent.items() if absence.is_partner}

    def may_lead(self, present: Set[PeerId]) -> bool:
        """Whether the present members may have a leader. Two members need no majority, or neither could replace the
        other."""
        partners = self.partners
        views = (view - partners for view in (*self.views, self.everyone(present)))
        return all(len(view) <= _PAIR or 2 * len(view & present) > len(view) for view in views)

    def miss(self, silent: dict[PeerId, Absence], present: Set[PeerId]) -> None:
        """Keep counting members that have fallen silent."""
        self.absent |= silent
        is_pair = len(self.everyone(present) - self.partners) <= _PAIR
        for peer, absence in silent.items():
            absence.is_partner = is_pair
            _remember(self.outdated, peer)
        if set(silent).difference(*self.views):
            self._add_view(self.everyone(present))

    def welcome(self, peer: PeerId, host: str, label: str | None = None) -> None:
        """Count a member that has arrived. If other computers could have the address ``host``, too, pass the member's
        ``label`` to tell them apart."""
        self.ended.pop(peer, None)
        if self.absent.pop(peer, None) is None and peer not in self.outdated and host:
            for absence in self.absent.values():
                if absence.host == host and label in (None, absence.label):
                    absence.successor = peer

    def end(self, peers: Iterable[PeerId], now: float) -> None:
        """Stop counting members that have left or crashed."""
        peers = sorted(peers)
        for peer in peers:
            self.absent.pop(peer, None)
            self.outdated.pop(peer, None)
            _remember(self.ended, peer)
        if peers:
            self.retire((view for view in self.views if not view.isdisjoint(peers)), now)
            self.views = [rest for view in self.views if (rest := view.difference(peers))]

    def propose(self, present: Set[PeerId], now: float) -> None:
        """Take the first step of a change. The present members must be a majority."""
        self._add_view(present)
        if self.absent:
            self.shrunk_at = now

    def settle(self, present: Set[PeerId], now: float) -> None:
        """Take the second step of a change: only the present members count from now on."""
        if self.absent:
            self.shrunk_at = now
        self.retire((view for view in self.views if view != present), now)
        self.views, self.absent, self.is_hearsay = [frozenset(present)], {}, False

    def adopt(
        self,
        views: Iterable[frozenset[PeerId]],
        absent: Set[PeerId],
        partners: Set[PeerId],
        present: Set[PeerId],
        now: float,
    ) -> None:
        """Replace the views with those of a member that knows better."""
        self.retire(self.views, now)
        self.views = [rest for view in views if (rest := view.difference(self.ended))]
        missing = sorted(set(absent).union(*self.views).difference(present, self.ended))
        self.absent = {peer: self.absent.get(peer) or Absence(peer[:6]) for peer in missing}
        for peer in missing:
            self.absent[peer].is_partner = peer in partners
            _remember(self.outdated, peer)

    def _add_view(self, members: Set[PeerId]) -> None:
        if members not in self.views:
            self.views.append(frozenset(members))
            if len(self.views) > MAX_VIEWS:
                del self.views[1]
