"""Keeps the shouts for subscribers that have vanished without a goodbye, because they may only be asleep or cut off.

The shouts for all of them are in one queue, in which each absent peer has a position. So a shout costs the same for a
hundred absent peers as for one. Running totals tell a peer that returns how many shouts no longer fitted.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator
from itertools import islice
from typing import Final, NamedTuple

from zyre.core.lossless.buffer import Buffer
from zyre.core.lossless.entry import Entry
from zyre.core.peers.followers import Followers, Subscription
from zyre.identity import PeerId
from zyre.wire.lossless import ANY_GROUP

__all__ = ["AbsentSubscribers", "Absentee"]

#: Maximum number of groups with a running total of their own. Shouts to further groups share one.
_MAX_COUNTED_GROUPS: Final = 20_000


class Absentee(NamedTuple):
    """What a peer had subscribed to when it vanished, and how far the queue had got then."""

    incarnation: int
    groups: frozenset[str]
    patterns: Subscription | None
    position: int
    totals: dict[str, int]

    def wants(self, group: str) -> bool:
        return group in self.groups or (self.patterns is not None and self.patterns.selects(group))


class AbsentSubscribers:
    """The absent peers, and the shouts that they have missed."""

    def __init__(self, buffer: Buffer) -> None:
        self.peers: dict[PeerId, Absentee] = {}
        self._buffer = buffer
        self._expected: dict[PeerId, None] = {}
        """The peers that will probably return, oldest first. Without one, shouts are only counted."""
        self._members: Counter[str] = Counter()
        self._followers = Followers()
        self._entries: deque[Entry] = deque()
        self._first = 0
        """The position of the first entry."""
        self._totals: dict[str, int] = {}

    def begin(self, peer: PeerId, incarnation: int, groups: frozenset[str], patterns: Subscription | None) -> None:
        self.forget(peer)
        absentee = Absentee(incarnation, groups, patterns, self._first + len(self._entries), {})
        absentee.totals.update((group, total) for group, total in self._totals.items() if _counts(absentee, group))
        self.peers[peer], self._expected[peer] = absentee, None
        self._members.update(groups)
        if patterns is not None:
            self._followers.put(peer, *patterns)

    def want(self, group: str) -> bool:
        """Whether an absent peer has subscribed to a group."""
        return group in self._members or bool(self._followers.of(group))

    def add(self, entry: Entry) -> None:
        """Keep shouts to a group that an absent peer wants."""
        group = entry.group if entry.group in self._totals or len(self._totals) < _MAX_COUNTED_GROUPS else ANY_GROUP
        self._totals[group] = self._totals.get(group, 0) + entry.messages
        if self._expected:
            self._entries.append(entry)
            self._buffer.hold(self, entry)
            self._buffer.trim()

    def have_subscribed(self, group: str) -> bool:
        return any(absentee.wants(group) for absentee in self.peers.values())

    def has_missed(self, peer: PeerId) -> bool:
        """Whether any shout for a peer was sent in its absence."""
        return any(self.missed_groups(peer))

    def missed_groups(self, peer: PeerId) -> Iterator[str]:
        if (absentee := self.peers.get(peer)) is not None:
            for group, total in self._totals.items():
                if total > absentee.totals.get(group, 0) and _counts(absentee, group):
                    yield group

    def missed_by(self, absentee: Absentee) -> tuple[Counter[str], list[Entry]]:
        """Return how many shouts to each group a peer has lost, and the later ones that are still here."""
        entries = islice(self._entries, max(0, absentee.position - self._first), None)
        kept = [entry for entry in entries if absentee.wants(entry.group)]
        lost = Counter({group: total for group, total in self._totals.items() if _counts(absentee, group)})
        lost.subtract(absentee.totals)
        for entry in kept:
            lost[entry.group if entry.group in self._totals else ANY_GROUP] -= entry.messages
        return +lost, kept

    def stop_expecting(self, peer: PeerId) -> None:
        """Only count the shouts for a peer from now on, because it has probably died."""
        self._expected.pop(peer, None)
        needed = self.peers[next(iter(self._expected))].position if self._expected else self._first + len(self._entries)
        while self._first < needed:
            self.drop_oldest()

    def forget(self, peer: PeerId) -> None:
        if (absentee := self.peers.get(peer)) is None:
            return
        self.stop_expecting(peer)
        del self.peers[peer]
        self._followers.discard(peer)
        for group in absentee.groups:
            self._members[group] -= 1
            if not self._members[group]:
                del self._members[group]
        if not self.peers:
            self._totals.clear()

    @property
    def oldest(self) -> Entry | None:
        return self._entries[0] if self._entries else None

    def drop_oldest(self) -> None:
        self._buffer.release(self._entries.popleft())
        self._first += 1


def _counts(absentee: Absentee, group: str) -> bool:
    return group == ANY_GROUP or absentee.wants(group)
