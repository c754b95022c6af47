"""Tracks the progress of best-effort messages through a peer's two queues: the ``OutQueue`` for ordinary messages, and
the ``TransferQueue`` for large ones."""

from __future__ import annotations

from typing import NamedTuple

from zyre.core.messaging.chunks import ChunkedTransfers
from zyre.core.peers.peer import PeerRecord

__all__ = ["Position", "position_of"]


class Position(NamedTuple):
    """A snapshot of a peer's two queues, for ordinary and for large messages: how many messages each has accepted so
    far, and how many of them are still waiting."""

    added: int
    waiting: int
    large_added: int
    large_waiting: int

    def left_of(self, earlier: Position) -> tuple[int, int]:
        """For each of the two queues: how many messages that were waiting at the ``earlier`` snapshot are still
        waiting."""
        usual = self.waiting - max(0, self.added - earlier.added)
        return max(0, usual), max(0, self.large_waiting - (self.large_added - earlier.large_added))

    def has_sent(self, earlier: Position) -> bool:
        return not any(self.left_of(earlier))


def position_of(record: PeerRecord, transfers: ChunkedTransfers) -> Position:
    usual = (0, 0) if record.queue is None else (record.queue.added, record.queue.messages)
    return Position(*usual, *transfers.count(record.peer))
