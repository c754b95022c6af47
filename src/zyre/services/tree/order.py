"""Chooses the parent of a node: of the lower identities with the longest common prefix of bits, the lowest one.

A parent is always lower than its child, so there is no cycle, even while members know different peers. Among n members,
the depth and the number of children stay near log2(n). A member that comes or goes changes about one other choice.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId

__all__ = ["Calm", "Order"]

#: Seconds without a change before a node chooses: after up to ``_SINGLE`` changes, and after more. They exceed the
#: pauses in which entries spread. Each premature choice leaves a connection for a minute.
_SHORT, _LONG, _SINGLE = 0.15, 0.5, 2
#: Longest delay of a choice in seconds, while members keep coming.
_LONGEST: Final = 2.0
#: This delay on an overloaded computer, where entries spread slowly.
_STRAINED_LONGEST: Final = 120.0
#: Seconds for which a member without an answer is passed over, with exponential backoff.
_FIRST_RETRY, _LAST_RETRY = 4.0, 120.0


class Calm:
    """A timer that waits for the end of a series of changes."""

    def __init__(self) -> None:
        self.due_at = self._due_by = NEVER
        self._changes = 0
        self._changed_at, self._prolonged_by = -NEVER, NEVER

    def on_change(self, now: float) -> None:
        self._changes, self._changed_at = self._changes + 1, now
        if self._changes == 1:
            self._due_by = min(self._due_by, now + _LONGEST)
            self._prolonged_by = min(self._prolonged_by, now + _STRAINED_LONGEST)
        self.due_at = min(self._due_by, now + (_SHORT if self._changes <= _SINGLE else _LONG))

    def hurry(self, when: float) -> None:
        self._due_by, self.due_at = min(self._due_by, when), min(self.due_at, when)
        self._prolonged_by = min(self._prolonged_by, when)

    def prolong(self, pause: float, now: float) -> bool:
        """Wait for a longer pause, unless the choice is urgent. Returns whether the timer goes on."""
        until = min(self._changed_at + pause, self._prolonged_by)
        if self._changes and now < until:
            self.due_at, self._due_by = min(until, now + _LONGEST), self._prolonged_by
            return True
        return False

    def reset(self) -> None:
        self.due_at, self._due_by, self._changes = NEVER, NEVER, 0
        self._prolonged_by = NEVER


class Order:
    """The other users of one object, sorted by their identities."""

    def __init__(self, own: PeerId, peers: Iterable[PeerId] = ()) -> None:
        self._own = own
        self._peers = sorted(peers)
        self.avoided: dict[PeerId, float] = {}
        """Members that are passed over, each with the time of the next attempt."""
        self._delays: dict[PeerId, float] = {}

    def add(self, peer: PeerId) -> None:
        self._peers.insert(bisect_left(self._peers, peer), peer)

    def remove(self, peer: PeerId) -> None:
        del self._peers[bisect_left(self._peers, peer)]
        self.trust(peer)

    def avoid(self, peer: PeerId, now: float) -> None:
        delay = self._delays[peer] = min(_LAST_RETRY, 2 * self._delays.get(peer, _FIRST_RETRY / 2))
        self.avoided[peer] = now + delay

    def trust(self, peer: PeerId) -> None:
        self.avoided.pop(peer, None)
        self._delays.pop(peer, None)

    @property
    def retry_at(self) -> float:
        return min(self.avoided.values()) if self.avoided else NEVER

    def retry(self, now: float) -> None:
        self.avoided = {peer: until for peer, until in self.avoided.items() if now < until}

    def parent(self, fits: Callable[[PeerId], bool] = bool) -> PeerId | None:
        """Return the parent among the members that fit, or None if this node is the lowest of them."""
        peers: Sequence[str] = self._peers
        place = bisect_left(peers, self._own)
        if (before := self._first(reversed(range(place)), fits)) is None:
            return None
        own = int(self._own, 16)
        differing = (own ^ int(before, 16)).bit_length()
        return self._first(range(bisect_left(peers, f"{own >> differing << differing:032X}"), place), fits)

    def lowest(self, fits: Callable[[PeerId], bool]) -> PeerId | None:
        return self._first(range(len(self._peers)), fits)

    def _first(self, places: Iterable[int], fits: Callable[[PeerId], bool]) -> PeerId | None:
        peers = map(self._peers.__getitem__, places)
        return next((peer for peer in peers if peer not in self.avoided and fits(peer)), None)
