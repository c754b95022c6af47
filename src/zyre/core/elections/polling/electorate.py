"""The members of one large group, and this node's neighbours among them."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection

from zyre.core.effects import Warn
from zyre.core.elections.polling.large_groups import wrong_size
from zyre.core.elections.voters import voters_among
from zyre.core.overlay.entry import places_of
from zyre.core.part import Component, Shared
from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["Electorate"]

#: Minimum seconds between two warnings about members that do not support polls, and the maximum number of names in one
#: warning.
_MIN_WARNING_INTERVAL, _MAX_NAMES_IN_WARNING = 60.0, 8


class Electorate(Component):
    """The members of one large group, and the neighbours with which this node exchanges polls.

    The overlay orders all nodes of a cluster in several rings. A member's neighbours are the nearest members of the
    group before and after it in each ring. So nodes outside the group see none of its polls, and a group that contains
    all nodes reuses the connections of the overlay.
    """

    __slots__ = (
        "_group", "_has_complained", "_known", "_mesh", "_named", "_named_at", "_own", "able", "neighbours", "unable",
        "voters",
    )  # fmt: skip

    def __init__(self, shared: Shared, group: str) -> None:
        super().__init__(shared)
        self._group, self._own, self._mesh = group, shared.profile.identity, shared.profile.config.limits.mesh
        self.able: set[PeerId] = set()
        """The other members that take part in polls."""
        self.unable: list[PeerId] = []
        """The members without the option ``roster``, which polls need. They are always connected."""
        self.voters = 1
        """Number of members that may vote, including this node. Members with extensions are included even if they
        cannot poll, so that a majority is the same as in a small group."""
        self.neighbours: list[PeerId] = []
        self._known: tuple[tuple[PeerId, ...], ...] = ((), ())
        self._named: set[PeerId] = set()
        self._named_at = -NEVER
        self._has_complained = False

    def update(self) -> None:
        listed = self._directory.listed_in(self._group)
        connected = voters_among(self._directory.trust, self._groups.connected(self._group), self._group)
        former, self._known = self._known, (listed, tuple(connected))
        if former == self._known:
            return
        self.unable = [peer for peer, record in connected.items() if "roster" not in record.extensions]
        able = {*listed, *connected}.difference(self.unable)
        self.voters = 1 + len(able) + sum(1 for peer in self.unable if connected[peer].extensions)
        near = (able - self.able).union(self.neighbours) if able.issuperset(self.neighbours) else able
        self.able, self.neighbours = able, _adjacent(self._own, near)

    def name_of(self, peer: PeerId) -> str:
        entry = self._directory.listed.get(peer)
        return entry.public.name if entry is not None and entry.public else self._directory.by_id[peer].name

    def warn_of_unable(self, now: float) -> None:
        """Log a warning that names the members that do not support polls, unless all of them were named before."""
        if self._named.issuperset(self.unable) or now < self._named_at + _MIN_WARNING_INTERVAL:
            return
        if len(self.able) + len(self.unable) <= self._mesh:
            # The group has no more than ``Limits.mesh`` members, and uses polls only while the cluster is growing. The
            # members without polls will take part again afterwards, so no warning is needed.
            return
        self._named, self._named_at = set(self.unable), now
        names = sorted(map(self.name_of, self.unable))
        more = f" and {len(names) - _MAX_NAMES_IN_WARNING} more" if len(names) > _MAX_NAMES_IN_WARNING else ""
        text = (
            f"the group {self._group!r} has more than {self._mesh:,} other nodes, so these take no part in its leaders "
            f"and locks: {', '.join(names[:_MAX_NAMES_IN_WARNING])}{more}. Run them with this version of zyre and "
            "with all its extensions, or use smaller groups"
        )
        self._delivery.effects.append(Warn(text))

    def check_size(self, size: int) -> None:
        """Warn once if the group has outgrown the size that the program has stated."""
        if not self._has_complained and (complaint := wrong_size(self._group, self.voters, size)):
            self._has_complained = True
            self._delivery.effects.append(Warn(complaint))


def _adjacent(own: PeerId, members: Collection[PeerId]) -> list[PeerId]:
    """Return the members that come directly before and after the node ``own`` in each ring of the overlay."""
    # Two members can have the same position in a ring. Sort them, so that all processes break the tie in the same way.
    peers = sorted(members)
    found: dict[PeerId, None] = {}
    for place, column in zip(places_of(own), zip(*map(places_of, peers), strict=True), strict=False):
        order = sorted(column)
        after = bisect_left(order, place)
        found.update((peers[column.index(order[at % len(order)])], None) for at in (after - 1, after))
    return list(found)
