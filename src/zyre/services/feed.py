"""A queue between a service and its readers in a program: threads, or asyncio or trio tasks."""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from functools import partial
from typing import Any, Final

from zyre.core.host import Host, Place, Waker
from zyre.errors import NodeStopped, RecvTimeout, WouldBlock
from zyre.support.deadline import deadline_of
from zyre.support.signals import ShieldedLock
from zyre.waiting.parkers import may_be_interrupted
from zyre.waiting.waits import checkpoint, take_in_task, take_in_thread

__all__ = ["Feed"]


#: Returned by ``Feed._next`` if there is no item. An exception would take longer.
_NOTHING: Final = object()
_node_stopped: Final[Callable[[], NodeStopped]] = partial(NodeStopped, "get")


class Feed[T]:
    """A queue of items. Iterate over it with ``for`` or ``async for``, or call ``get``. The iteration ends when the
    node stops, or after ``close``. If several threads or tasks read, each item goes to one of them.

    A service can produce items lazily by passing the function ``more``. It is called whenever a reader finds the queue
    empty, and returns any number of new items. ``count_more`` returns how many items it has in store.
    """

    def __init__(
        self, host: Host, more: Callable[[], Iterable[T]] | None = None, count_more: Callable[[], int] = int
    ) -> None:
        self._host = host
        self._more, self._count_more = more, count_more
        self._mutex = ShieldedLock()
        self._items: deque[T] = deque()
        self._refilling = ShieldedLock()
        """Held while ``more`` runs and its items are added, so that items stay in order if several readers refill the
        queue at once."""
        self._wakers: list[Waker] = []
        self._may_have_items = False
        self._over = False
        self._why = _node_stopped
        self._place: Place = self
        """The object that wakes a reader for new items while the reader is blocked on the node's socket. It is this
        queue, unless a subclass such as ``QuickFeed`` replaces it."""

    # -- the service's side ------------------------------------------------------------------------------------------

    def put(self, *items: T) -> None:
        """Add items, and wake the readers. A service calls this without items to signal that ``more`` has something to
        return."""
        self._items.extend(items)
        self._may_have_items = True
        # Usually no reader is waiting. Checking that without the lock cannot lose a wakeup: a reader that registers
        # after this check will see the flag that we have just set, and not go to sleep.
        if not self._wakers:
            return
        with self._mutex:
            wakers, self._wakers = self._wakers, []
        for waker in wakers:
            waker()

    def __len__(self) -> int:
        return len(self._items) + self._count_more()

    def close(self, why: Callable[[], NodeStopped] = _node_stopped) -> None:
        """Add no more items. When the reader has got the items in the queue, the iteration ends, and ``get`` raises the
        exception that ``why`` returns."""
        self._why = why
        self._over = True
        self.put()

    @property
    def is_closed(self) -> bool:
        """Whether ``close`` was called. Some items may still be left."""
        return self._over

    # -- the program's side ------------------------------------------------------------------------------------------

    def get_nowait(self) -> T:
        """Return the next item. Raises WouldBlock if there is none yet, NodeStopped if none will come."""
        item: T = self._next()
        if item is _NOTHING:
            raise WouldBlock
        return item

    def _next(self) -> Any:
        """Return the next item, or _NOTHING if there is none yet. Raises NodeStopped if none will come."""
        try:
            return self._items.popleft()
        except IndexError:
            self._may_have_items = False
        # Read the flag before the queue. Otherwise another thread could add a last item and close the feed between our
        # two reads, and we would end without returning that item.
        is_over = self._over
        has_items = False
        if self._more is not None:
            with self._refilling:
                if not self._items and (items := tuple(self._more())):
                    has_items = True
                    self.put(*items)
        try:
            return self._items.popleft()
        except IndexError:
            # If ``more`` returned items but the queue is empty, another reader has taken them. ``more`` may have
            # further ones, so the feed has not ended yet.
            if is_over and not has_items:
                raise self._why() from None
        return _NOTHING

    def get(self, timeout: float | None = None) -> T:
        """Return the next item, and wait for it up to ``timeout`` seconds. Raises RecvTimeout, NodeStopped."""
        try:
            # Fast path: if an item is ready, don't read the clock.
            return self._items.popleft()
        except IndexError:
            # Wait outside of this ``except`` block, or an exception during the wait would show the IndexError in its
            # traceback.
            pass
        deadline = deadline_of(self._host.now, timeout)
        while True:
            item: T = self._next()
            if item is not _NOTHING:
                return item
            left = None if deadline is None else max(0.0, deadline - self._host.now())
            found = None if may_be_interrupted() else self._host.read_for(self._place, left)
            # None means that this thread cannot read the node's socket itself. So sleep until the feed has an item.
            if found is None:
                return take_in_thread(self.get_nowait, self, self._host, left)
            if not found and left == 0.0:
                raise RecvTimeout(timeout or 0.0)

    async def get_async(self, timeout: float | None = None) -> T:
        """Like ``get``, for a task of asyncio or trio."""
        await checkpoint()
        return await take_in_task(self.get_nowait, self, self._host.now, timeout)

    def __iter__(self) -> Iterator[T]:
        return self

    def __next__(self) -> T:
        try:
            return self.get()
        except NodeStopped:
            raise StopIteration from None

    def __aiter__(self) -> AsyncIterator[T]:
        return self

    async def __anext__(self) -> T:
        try:
            return await self.get_async()
        except NodeStopped:
            raise StopAsyncIteration from None

    # -- waiting -----------------------------------------------------------------------------------------------------

    def park(self, waker: Waker) -> bool:
        """Register ``waker``, to be called once when an item may be available. If one may be available already, return
        False and do not register it."""
        with self._mutex:
            self._wakers.append(waker)
            if not (self._items or self._may_have_items or self._over):
                return True
            self._wakers.pop()
        return False

    def unpark(self, waker: Waker) -> None:
        """Remove the function that ``park`` has stored, because the reader does not wait any more."""
        # If the list is empty, ``put`` has already removed the waker.
        if self._wakers:
            with self._mutex:
                if waker in self._wakers:
                    self._wakers.remove(waker)
