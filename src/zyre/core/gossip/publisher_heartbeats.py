"""Heartbeats of the services that publish tuples. Most tuples expire if their publisher sends no heartbeats."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from zyre.wire.discovery.gossip import Beat

__all__ = ["Publishers"]

_NEVER_SEEN: Final = float("-inf")


@dataclass(slots=True)
class _Owner:
    """The latest heartbeat of a publisher: ``number`` is its sequence number, and ``last_seen`` is the time at which it
    was sent, by the local clock."""

    number: int
    last_seen: float


class Publishers:
    """The last heartbeat of each publisher. At most ``limit`` publishers are remembered, to bound memory."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._owners: dict[bytes, _Owner] = {}

    def last_seen(self, owner: bytes) -> float:
        """Time of a publisher's last heartbeat; minus infinity if there was none."""
        known = self._owners.get(owner)
        return _NEVER_SEEN if known is None else known.last_seen

    def note(self, owner: bytes, last_seen: float) -> None:
        """Record the time of a publisher's last heartbeat, as derived from the remaining lifetime of a received
        tuple."""
        known = self._owners.get(owner)
        if known is not None:
            known.last_seen = max(known.last_seen, last_seen)
        elif len(self._owners) < self._limit:
            self._owners[owner] = _Owner(0, last_seen)

    def take(self, beat: Beat, now: float) -> bool:
        """Record a heartbeat. Returns False if it was already known, or if there are too many publishers."""
        known = self._owners.get(beat.owner)
        if known is None:
            if len(self._owners) >= self._limit:
                return False
            known = self._owners[beat.owner] = _Owner(0, _NEVER_SEEN)
        if beat.number <= known.number:
            return False
        known.number = beat.number
        known.last_seen = max(known.last_seen, now - beat.age)
        return True

    def beat_of(self, owner: bytes, now: float) -> Beat | None:
        """A publisher's latest heartbeat, with its age in seconds, for forwarding to other services."""
        known = self._owners.get(owner)
        return None if known is None or not known.number else Beat(owner, known.number, max(0.0, now - known.last_seen))

    def recent(self, now: float, within: float) -> Iterator[Beat]:
        """The latest heartbeats that are at most ``within`` seconds old."""
        for owner in self._owners:
            beat = self.beat_of(owner, now)
            if beat is not None and beat.age <= within:
                yield beat

    def forget_before(self, moment: float, keep: set[bytes]) -> None:
        """Forget publishers without a heartbeat since ``moment``, except those in ``keep``."""
        stale = [name for name, owner in self._owners.items() if owner.last_seen < moment and name not in keep]
        for name in stale:
            del self._owners[name]

    def __len__(self) -> int:
        return len(self._owners)
