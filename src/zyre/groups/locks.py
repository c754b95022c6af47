"""The locks of a group, as a program uses them."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from zyre.core.host import Lifecycle, require_own_process
from zyre.core.timers import NEVER
from zyre.errors import LockLost, LockTimeout
from zyre.groups.lock_fence import FenceWait
from zyre.groups.lock_queue import Turn
from zyre.groups.lock_table import LockTable
from zyre.groups.lock_wait import LockWait
from zyre.groups.other_sites import require_one_site
from zyre.groups.votes import VoteLimit
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.deadline import deadline_of
from zyre.support.system.callers import Caller, current_caller, work_of_thread
from zyre.valid_names import check_group
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import new_async_parker

__all__ = ["NO_VOTE", "AsyncLock", "BaseLock", "Lock"]

#: Why a node can get no lock, and cannot be elected by a majority.
NO_VOTE: Final = (
    "this node does not take part in votes, because it is a plain 36/ZRE node: create it without extensions=, "
    "and without ZYRE_EXTENSIONS"
)


class BaseLock:
    """What Lock and AsyncLock have in common."""

    def __init__(self, node: ServiceNode, requests: LockTable, group: str, name: str, lease: float, size: int) -> None:
        self.group, self.name, self.lease, self.size = group, check_group(name), lease, size
        self._kept_node = node
        self._runtime, self._host = runtime_of(node), runtime_of(node).host
        self._limit = VoteLimit(node, "group.lock")
        self._table = requests
        self._blocks: list[tuple[Turn, int]] = []
        """The turn and the token of each ``with`` block on this object that has not ended."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self.group}{', held' if self.held else ''}>"

    @property
    def token(self) -> int | None:
        """The fencing token, a number that increases each time the lock is acquired; None while this node does not hold
        it.

        Send it with each request to the resource that the lock protects. The resource should refuse a token that is
        lower than an earlier one.
        """
        return self._table.token((self.group, self.name))

    @property
    def held(self) -> bool:
        """Whether a thread or task of this node holds the lock, as far as the node knows."""
        return self.token is not None

    def _caller(self) -> Caller:
        """The thread or task to which the lock would belong."""
        return current_caller()

    def _begin_wait(self, timeout: float | None, *, is_block: bool) -> LockWait:
        key = self.group, self.name
        require_own_process(self._host, "lock")
        if not self._host.machine.extensions:
            raise LockTimeout(*key, timeout or 0.0, NO_VOTE)
        self._limit.require(self.group, self.size)
        if not self.size:
            require_one_site(self._host.roster, self.group, self.name)
        return LockWait(
            self._host,
            self._table,
            key,
            self._caller(),
            lease=self.lease,
            size=self.size,
            timeout=timeout,
            is_block=is_block,
        )

    async def _acquire(self, timeout: float | None, new_parker: NewParker, *, is_block: bool) -> int:
        deadline = deadline_of(self._host.now, timeout)
        while True:
            turn, token = await self._wait_for_lease(timeout, new_parker, is_block=is_block)
            if not self._runtime.replicators or (turn.token == token and turn.blocks + turn.acquires > 1):
                break
            try:
                if await self._pull(turn, new_parker, timeout, NEVER if deadline is None else deadline):
                    break
            except BaseException:
                self._table.undo_admission(turn, is_block=is_block, has_failed=True)
                raise
            self._table.undo_admission(turn, is_block=is_block, has_failed=False)  # the lease has ended, so ask again
            timeout = None if deadline is None else max(0.0, deadline - self._host.now())
        if is_block:
            self._blocks.append((turn, token))
        return token

    async def _wait_for_lease(
        self, timeout: float | None, new_parker: NewParker, *, is_block: bool
    ) -> tuple[Turn, int]:
        wait = self._begin_wait(timeout, is_block=is_block)
        try:
            while (token := wait.poll()) is None:
                seconds, parker = wait.next_sleep(), new_parker()
                if wait.turn.park(parker.wake):
                    try:
                        await parker.park(seconds)
                    finally:
                        wait.turn.unpark(parker.wake)
        except BaseException:
            wait.give_up()
            raise
        return wait.turn, token

    async def _pull(self, turn: Turn, new_parker: NewParker, timeout: float | None, deadline: float) -> bool:
        """Fetch the writes of earlier holders. Returns False if the lease has ended. Raises LockTimeout."""
        pull = FenceWait(self._runtime, turn, self.size)
        try:
            has_passed = await pull.wait(new_parker, deadline)
        finally:
            pull.end()
        if not has_passed and self._host.now() >= deadline:
            why = f"the latest writes to {pull.subject} did not arrive within {timeout:g} s"
            raise LockTimeout(self.group, self.name, timeout or 0.0, why)
        turn.pulled = pull.fence.marks
        return has_passed

    async def _hand_over(self, turn: Turn | None, end: Callable[[], object], new_parker: NewParker | None) -> bool:
        """Call ``end`` when other members have the holder's writes. Returns False if ``end`` returns True, or if the
        lease has ended first. Without ``new_parker``, or after an interruption, the wait goes on in the background."""
        if turn is None or not turn.is_admitted or not self._runtime.replicators or self._host.lifecycle.over:
            return not end()
        push = FenceWait(self._runtime, turn, self.size, turn.pulled)

        async def finish(new_parker: NewParker) -> bool:
            # A node that stops waits for its last writes itself.
            has_passed = await push.wait(new_parker) or self._host.lifecycle.over
            push.end()
            return not end() and has_passed

        try:
            if new_parker is None and not push.is_done:
                return True
            return await finish(new_parker or blocking(self._host))
        finally:
            if not push.fence.is_over:
                self._host.spawn(lambda: run(finish(blocking(self._host))))

    async def _release(self, new_parker: NewParker | None) -> None:
        if self._host.lifecycle is not Lifecycle.FORKED:  # the parent process keeps its locks
            key, caller = (self.group, self.name), self._caller()
            end = partial(self._table.release, key, caller)
            if not await self._hand_over(self._table.turn_to_release(key, caller), end, new_parker):
                raise LockLost(*key)

    async def _exit_block(self, error: object, new_parker: NewParker) -> None:
        """End a block. Raises LockLost, unless the block is ending with the exception ``error``."""
        # A block may end in another thread or task than it began in, as in a generator or an ExitStack.
        caller, blocks = self._caller(), self._blocks[::-1]
        block = next((block for block in blocks if block[0].caller is caller), blocks[0] if blocks else None)
        if block is None:  # no block was entered, as with ``ExitStack.push(lock)``
            await self._release(None if error else new_parker)
        elif self._host.lifecycle is not Lifecycle.FORKED:
            self._blocks.remove(block)
            end = partial(self._table.exit_block, *block)
            if not await self._hand_over(block[0], end, None if error else new_parker) and error is None:
                raise LockLost(self.group, self.name)


class Lock(BaseLock):
    """A lock among the members of a group and their threads: see ``Group.lock``. ``with lock as token:`` acquires and
    releases it. If the lock was lost inside the block, the end of the block raises LockLost."""

    def acquire(self, timeout: float | None = None) -> int:
        """Wait for the lock, and return its fencing token (see ``token``). Raises LockTimeout, NodeStopped."""
        return run(self._acquire(timeout, blocking(self._host), is_block=False))

    def release(self) -> None:
        """Undo one call of ``acquire``, and free the lock if that was the last one. Does nothing if it is not held.

        The call first waits until other members have the holder's writes to shared data, and raises LockLost if the
        lock ends before. Any thread may release a lock that was taken with ``acquire``. A lock that another thread
        holds in a ``with`` block stays held.
        """
        run(self._release(blocking(self._host)))

    def __enter__(self) -> int:
        return run(self._acquire(None, blocking(self._host), is_block=True))

    def __exit__(self, kind: object = None, *details: object) -> None:
        run(self._exit_block(kind, blocking(self._host)))

    def _caller(self) -> Caller:
        return work_of_thread()


class AsyncLock(BaseLock):
    """A lock among the members of a group and their tasks: see ``AsyncGroup.lock``. ``async with lock as token:``
    acquires and releases it. If the lock was lost inside the block, the end of the block raises LockLost."""

    async def acquire(self, timeout: float | None = None) -> int:
        """Wait for the lock, and return its fencing token (see ``token``). Raises LockTimeout, NodeStopped."""
        return await self._acquire(timeout, new_async_parker, is_block=False)

    def release(self) -> None:
        """Like ``Lock.release``, but without a wait: the lock is freed in the background, once other members have the
        holder's writes. To learn whether they have, use ``async with``."""
        run(self._release(None))

    async def __aenter__(self) -> int:
        return await self._acquire(None, new_async_parker, is_block=True)

    async def __aexit__(self, kind: object = None, *details: object) -> None:
        await self._exit_block(kind, new_async_parker)
