"""Tells how far the best-effort messages to a peer have come in its two queues: the usual one, and that for pieces."""

from __future__ import annotations

from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.peers.peer import PeerRecord
from zyre.support.light.tuples import NamedTuple

__all__ = ["Position", "position_of"]


class Position(NamedTuple):
    """For each queue, the number of messages that it has accepted so far, and of those that are still in it."""

    added: int
    waiting: int
    large_added: int
    large_waiting: int

    def left_of(self, earlier: Position) -> tuple[int, int]:
        """For each queue, the number of messages that were in it at an earlier moment, and still are."""
        usual = self.waiting - max(0, self.added - earlier.added)
        return max(0, usual), max(0, self.large_waiting - (self.large_added - earlier.large_added))

    def has_sent(self, earlier: Position) -> bool:
        return not any(self.left_of(earlier))


def position_of(record: PeerRecord, transfers: ChunkedTransfers) -> Position:
    usual = (0, 0) if record.queue is None else (record.queue.added, record.queue.messages)
    return Position(*usual, *transfers.count(record.peer))
