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
    """The collected writes: the last value of each key, and the amounts to add to counters. ``outer`` is the batch of
    an enclosing block."""

    def __init__(self, owner: object, outer: Batch | None) -> None:
        self.owner: object = owner
        """The state. None after the end of the block."""
        self.values: dict[Slot, bytes | None] = {}
        self.defaults: set[Slot] = set()
        """The keys in ``values`` that have only a default."""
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
    for batch in _open.get():  # runs for each read and write, so without a generator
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
        # Tasks that were started within the block have a copy of the variable, and would go on writing to this batch.
        batch.owner = None
        _open.reset(token)
