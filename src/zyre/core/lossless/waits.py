"""Tells a program that waits for a slow receiver from one that hangs.

The middle stage of a pipeline reads a value, and publishes a result. While the last stage holds that result back, the
middle stage reads nothing, possibly for minutes. If it counted as hung, the first stage would go on, and values would
be lost. So a wait for a receiver counts as progress of the node's readers.

That would be a deadlock if nodes waited for each other in a circle. So if a reader makes no other progress, its HOLD
lists the nodes that its program waits for, directly or through others. A node that finds itself in such a list no
longer counts its wait as progress.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from zyre.config import Timing
from zyre.core.lossless.stream import OutgoingStream
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.lossless import EVERY_RELIABLE, READING

__all__ = ["Waits"]

#: Maximum number of nodes that a HOLD lists. A full list counts as a circle, because it may be incomplete.
_MAX_AWAITED: Final = 256
#: Each periodic check makes the waiting callers try again. If none does within this many checks, they have given up.
_MAX_IDLE_CHECKS: Final = 2
_NO_WAIT: Final = NEVER, -NEVER


@dataclass(slots=True)
class _Wait:
    began: float
    idle_checks: int = 0
    is_circular: bool = False


class Waits:
    """The waits of one node's program for its receivers."""

    def __init__(self, own: PeerId, timing: Timing) -> None:
        self._own, self._stall = own, timing.stall
        self.open: dict[tuple[PeerId, str], _Wait] = {}
        """For each peer and group: the wait that began when a message was refused, until one is accepted."""
        self.awaited: tuple[PeerId, ...] = ()
        """The nodes that the program waits for, directly or through others."""
        self._latest = _NO_WAIT
        """When the latest wait began, and when it was last seen."""

    def on_refused(self, stream: OutgoingStream, group: str, now: float) -> None:
        stream.has_waiters = True
        self.open.setdefault((stream.peer, group), _Wait(now)).idle_checks = 0

    def on_accepted(self, stream: OutgoingStream, group: str) -> None:
        self.open.pop((stream.peer, group), None)

    def check(self, streams: Mapping[PeerId, OutgoingStream], now: float) -> None:
        """Periodic check: find the peers that the program waits for."""
        began, awaited = NEVER, set[PeerId]()
        for (peer, group), wait in list(self.open.items()):
            wait.idle_checks += 1
            if (stream := streams.get(peer)) is None or wait.idle_checks > _MAX_IDLE_CHECKS:
                del self.open[peer, group]
            elif not _is_hung(stream):
                further = () if stream.hold is None else stream.hold.awaited
                awaited.update((peer, *further))
                if self._own in further or len(further) >= _MAX_AWAITED:
                    wait.is_circular, self._latest = True, _NO_WAIT
                if not wait.is_circular:
                    began = min(began, wait.began)
        self.awaited = tuple(sorted(awaited)[:_MAX_AWAITED])
        if began != NEVER:
            self._latest = began, now

    def explains(self, idle: float, now: float) -> bool:
        """Whether a wait explains why a reader has made no progress for ``idle`` seconds. Any thread may ask.

        We don't know which thread waits. But a wait that began after the reader had hung cannot be the cause.
        """
        began, seen_at = self._latest
        return began <= now - idle + self._stall and now < seen_at + self._stall


def _is_hung(stream: OutgoingStream) -> bool:
    """Whether a peer makes no progress. Only reliable messages still wait for such a peer."""
    if stream.hold is not None and stream.hold.flags & EVERY_RELIABLE:
        return not stream.hold.flags & READING
    return stream.is_stalled
