"""Batches of writes to a shared state: the writes in a ``with`` block are collected, and made together at its end. Each
thread and task has its own batch. A task that is started within the block shares it, until the block ends."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from zyre.state.replica import Slot

__all__ = ["Batch", "batch_of", "new_batch"]


class Batch:
    """The writes that one ``with`` block has collected: the last value of each key, and the amounts to add to counters.
    If blocks are nested, ``outer`` is the batch of the enclosing block."""

    def __init__(self, owner: object, outer: Batch | None) -> None:
        self.owner: object = owner
        """The state that this batch writes to. None after the end of the block."""
        self.values: dict[Slot, bytes | None] = {}
        self.defaults: set[Slot] = set()
        """The keys in ``values`` that were set only by ``setdefault``."""
        self.bases: dict[Slot, bytes | None] = {}
        """For each key in ``values`` that was written after a read, the value that was read."""
        self.amounts: dict[str, float] = {}
        self._outer = outer
        self.visible: dict[Slot, bytes | None] | ChainMap[Slot, bytes | None] = (
            self.values if outer is None else ChainMap(self.values, outer.visible)
        )
        """The values that reads get: those of this batch, and of the enclosing ones."""

    def amount(self, counter: str) -> float:
        """Return what this batch and the enclosing ones add to a counter."""
        return self.amounts.get(counter, 0) + (0 if self._outer is None else self._outer.amount(counter))


_open: ContextVar[tuple[Batch, ...]] = ContextVar("zyre.state.batches", default=())


def batch_of(owner: object) -> Batch | None:
    """Return the innermost batch of the calling thread or task, or None if there is none."""
    # This runs for each read and write, and a plain loop is faster than a generator.
    for batch in _open.get():
        if batch.owner is owner:
            return batch
    return None


@contextmanager
def new_batch(owner: object) -> Iterator[Batch]:
    """Collect the writes of this thread or task until the ``with`` block ends."""
    batch = Batch(owner, batch_of(owner))
    token = _open.set((batch, *_open.get()))
    try:
        yield batch
    finally:
        # A task that was started within the block has its own copy of the context variable, which ``reset`` does not
        # reach. Clear the owner, or that task would go on writing to a batch that is never applied.
        batch.owner = None
        _open.reset(token)
