"""Nodes that cannot be peers, because one of the two is private and they are not paired."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.security.pairing import PRIVATE_HEADER

__all__ = ["TurnedAway", "may_meet"]

#: Seconds for which such a node is not greeted again. Anybody can forge a refusal, so it must not last.
_PAUSE: Final = 30.0
#: After a change of the pairings, the nodes that were found within this many seconds are greeted at once.
_RECENT: Final = 3.0


def may_meet(one: PeerRecord, other: PeerRecord) -> bool:
    """Whether this node may tell two of its peers of each other. If either is private, both must be own computers."""
    return (one.paired and other.paired) or not (PRIVATE_HEADER in one.headers or PRIVATE_HEADER in other.headers)


@dataclass(slots=True)
class Pause:
    until: float
    found: FoundPeer | None = None
    found_by: str = ""
    found_at: float = -NEVER


class TurnedAway:
    """The nodes that this node does not greet for a while. It keeps at most ``limit``, and forgets the oldest."""

    __slots__ = ("_limit", "_pauses")

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._pauses: dict[PeerId, Pause] = {}

    def add(self, peer: PeerId, now: float) -> None:
        self._pauses.pop(peer, None)
        self._pauses[peer] = Pause(now + _PAUSE)
        if len(self._pauses) > self._limit:
            del self._pauses[next(iter(self._pauses))]

    def holds_back(self, found: FoundPeer, found_by: str, now: float) -> bool:
        """Whether a node that was found must not be greeted now."""
        pause = self._pauses.get(found.peer)
        if pause is None or now >= pause.until:
            return False
        pause.found, pause.found_by, pause.found_at = found, found_by, now
        return True

    def release(self, now: float) -> list[tuple[FoundPeer, str]]:
        """Forget all nodes. Returns those that were held back lately, each with the way in which it was found."""
        pauses, self._pauses = self._pauses.values(), {}
        return [(one.found, one.found_by) for one in pauses if one.found and now < one.found_at + _RECENT]
