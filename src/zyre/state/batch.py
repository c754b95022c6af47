"""Batches of writes to a shared state: the writes in a ``with`` block are collected, and made together at its end. Each
thread and task has its own batch."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from zyre.state.replica import Slot

__all__ = ["Batch", "batch_of", "new_batch"]


class Batch:
    """The collected writes: the last value of each key, and the amounts to add to counters."""

    def __init__(self, owner: object) -> None:
        self.owner = owner
        self.values: dict[Slot, bytes | None] = {}
        self.defaults: set[Slot] = set()
        """The keys in ``values`` that have only a default."""
        self.amounts: dict[str, float] = {}


_open: ContextVar[tuple[Batch, ...]] = ContextVar("zyre.state.batches", default=())


def batch_of(owner: object) -> Batch | None:
    """Return the batch of writes that the calling thread or task has opened, or None if there is none."""
    for batch in _open.get():  # runs for each read and write, so without a generator
        if batch.owner is owner:
            return batch
    return None


@contextmanager
def new_batch(owner: object) -> Iterator[Batch]:
    """Collect the writes of this thread or task until the ``with`` block ends."""
    batch = Batch(owner)
    token = _open.set((batch, *_open.get()))
    try:
        yield batch
    finally:
        _open.reset(token)
