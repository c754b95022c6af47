"""Decides which thread or task of a node is admitted to a lock, and which call releases it.

As with ``threading.RLock``, the holder's blocks and calls of ``acquire`` are counted, and the lock is free when all of
them have ended. ``release`` is more lenient than that of an RLock, because programs rely on that. Any thread may call
it, even if the lock is not held. A lock that was lost need not be released.

In detail:

- Each thread or task that is admitted gets a new token. A holder that enters again keeps its token.
- Calls of ``acquire`` through ``asyncio.to_thread`` or a ``ThreadPoolExecutor`` each wait for their own turn, even if
  the pool runs them in one thread.
- A thread or task that the holder starts waits like any other. After 10 seconds, a warning names the holder.
- If ``release`` follows a failed ``acquire``, as in a ``finally``, the holder keeps the lock, unless its thread or task
  has ended.
- If the lease is lost, a ``with`` block still keeps out the program's other threads. A lock that ``acquire`` took can
  then be taken by any thread. The node does not acquire a lost lock again by itself.
"""

from __future__ import annotations

import logging
from collections import Counter
from typing import Final, TypeAlias
from weakref import WeakKeyDictionary

from zyre.core.elections.lease_voting import longest_handover
from zyre.core.host import why_ended
from zyre.errors import LockLost, LockTimeout, UsageError
from zyre.groups.lock_queue import LockQueue, Turn
from zyre.services.runtime import Runtime
from zyre.support.signals import ShieldedLock
from zyre.support.system.callers import Caller, current_caller, current_task, describe, has_ended, work_of_thread

__all__ = ["Key", "LockTable"]

#: Group and name of a lock.
Key: TypeAlias = tuple[str, str]

#: The reason in a LockTimeout that is raised before the time limit.
_LEFT: Final = "this node has left the group while the call was waiting"
#: Fairness between nodes. A node that requests a lock again right after releasing it always beats the members that are
#: waiting. So when it has used a lock for this many seconds without a break (a streak), it pauses for about 0.1 s to
#: let them go first.
_MAX_STREAK_SECONDS: Final = 2.0
#: The part of that pause, in seconds, in which the release and another member's request cross the network.
_ROUND_TRIP: Final = 0.03
#: If a lock is unused for this many seconds, its streak has ended, whatever the duration of the lease.
_MAX_BREAK_SECONDS: Final = longest_handover(float("inf")) + _ROUND_TRIP

_log = logging.getLogger("zyre")


class LockTable:
    """The locks that one node holds or waits for. All ``Lock`` objects with one group and name share a queue."""

    def __init__(self, runtime: Runtime) -> None:
        self._host = runtime.host
        runtime.before_write = self.require_held
        self._mutex = ShieldedLock()
        self.queues: dict[Key, LockQueue] = {}
        self._spare_releases: WeakKeyDictionary[Caller, Counter[Key]] = WeakKeyDictionary()
        """For each caller, the number of ``release`` calls to ignore. A caller may call ``release`` without holding the
        lock, typically in a ``finally``, if its ``acquire`` has failed, or got a lease that was lost later.
        Such a call must not release the lock of the next holder."""
        self._streaks: dict[Key, tuple[float, float]] = {}
        """For each recently used lock: when the node's streak of uninterrupted use began, and when the node last
        released the lock."""
        self.has_explained_start = False
        """Whether a warning has said that the node must run for one lease before it votes."""

    def token(self, key: Key) -> int | None:
        """The fencing token of a lock that the node holds."""
        queue = self.queues.get(key)
        token = None if queue is None else queue.token
        if token is None and (holder := self._holder(key)) is not None:
            holder.knows_loss = True
        return token

    def require_held(self) -> None:
        """Raise LockLost if the calling thread or task has lost a lock, and has not seen that. Its write could replace
        those of a later holder."""
        for queue in list(self.queues.values()):
            holder = queue.holder
            if holder is not None and not holder.knows_loss and _is_calling(holder) and queue.token is None:
                raise LockLost(*queue.key)

    def turn_to_release(self, key: Key, caller: Caller) -> Turn | None:
        """The holder, if a call of ``release`` would concern it."""
        with self._mutex:
            holder, is_spare = self._holder(key), key in self._spare_releases.get(caller, ())
            if holder is None or (is_spare and not has_ended(holder.caller)):
                return None
            return holder if holder.caller is caller or not holder.blocks else None

    # -- getting a lock ------------------------------------------------------------------------------------------

    def enqueue(self, key: Key, caller: Caller) -> Turn:
        """Begin to wait for a lock. The wait must end with a successful ``admit``, or with ``give_up``."""
        with self._mutex:
            self._host.join(key[0])
            if (holder := self._holder(key)) is not None:
                self._refuse_second_task(holder, caller)
                # If the holder has lost its lease, evict it: a program need not release a lost lock before it acquires
                # the lock again, in any thread.
                if not holder.blocks and not holder.waits and holder.queue.token is None:
                    self._expect_releases(holder, holder.acquires)
                    self._end(holder)
            self._spare_releases.get(caller, Counter()).pop(key, None)
            if key not in self.queues:
                self.queues[key] = LockQueue(self._host, *key)
            turn = self.queues[key].turn_of(caller)
            turn.waits += 1
            return turn

    def _refuse_second_task(self, holder: Turn, caller: Caller) -> None:
        """Raise UsageError if another task of the caller's thread holds this blocking lock. Waiting would block the
        event loop, so the holder could never release the lock."""
        if holder.caller is caller and holder.blocks and holder.task not in (None, caller, current_task()):
            raise UsageError(
                f"{describe(holder.task)} holds the lock {holder.queue.key[1]!r}, and waiting for it would block the "
                "event loop that runs this task: use zyre.AsyncNode and 'async with group.lock(...)'"
            )

    def admit(self, turn: Turn, lease: float, size: int, *, is_block: bool, may_ask: bool) -> int | None:
        """Try to give the lock to a waiting caller. Returns the fencing token if ``turn`` is first in the queue and the
        node has the lease, and otherwise None.

        If ``turn`` is first and ``may_ask`` is true, a missing lease is requested from the group. Raises NodeStopped,
        and LockTimeout if the node has left the group.
        """
        queue = turn.queue
        turn.is_notified = False
        if queue.closed is not None:
            raise why_ended(queue.closed, "lock")
        with self._mutex:
            if queue.key[0] not in self._host.ask(lambda machine: machine.own_groups):
                raise LockTimeout(*queue.key, 0.0, _LEFT)
            if turn is not queue.turns[0]:
                return None
            if may_ask and queue.request_lease(lease, size):
                self._note_request(queue.key, lease)
            if (token := queue.token) is None:
                return None
            if not turn.is_admitted:
                turn.token, turn.began_with_block, turn.admitted_at = token, is_block, self._host.now()
            if is_block:
                turn.blocks += 1
            else:
                turn.acquires += 1
            turn.waits -= 1
            turn.knows_loss = False
            return token

    def undo_admission(self, turn: Turn, *, is_block: bool, has_failed: bool) -> None:
        """Take the lock from a caller that has not got it in time to use it."""
        with self._mutex:
            if is_block:
                turn.blocks = max(0, turn.blocks - 1)
            else:
                turn.acquires = max(0, turn.acquires - 1)
                self._expect_releases(turn, int(has_failed))
            if not turn.is_admitted and turn in turn.queue.turns:
                self._end(turn)

    def give_up(self, turn: Turn, *, is_block: bool) -> None:
        """End a wait that has failed or was cancelled."""
        with self._mutex:
            turn.waits -= 1
            if not is_block and (turn.is_admitted or len(turn.queue.turns) > 1):
                self._expect_releases(turn, 1)
            if not turn.is_admitted:
                self._end(turn)
            elif turn.queue.token != turn.token:
                # The holder lost its lease, entered the lock again, and has now given up. Withdraw the new request, or
                # the node would get a lease that no caller is waiting for.
                turn.queue.return_lease()

    # -- releasing a lock ----------------------------------------------------------------------------------------

    def exit_block(self, turn: Turn, token: int) -> bool:
        """End a ``with`` block that began with ``token``. Returns whether the lock was lost inside the block."""
        with self._mutex:
            if not turn.blocks:  # the block has called ``release``, and perhaps ``acquire`` after that
                holder = self._holder(turn.queue.key)
                if holder is None or holder.caller is not turn.caller or holder.blocks:
                    return turn.was_lost
                is_lost = turn.was_lost or self._is_lost(holder, holder.token)
                self._undo_one(holder)
                return is_lost
            is_lost = self._is_lost(turn, token)
            turn.blocks -= 1
            # If the block has called ``acquire`` to get a lost lock back, that call needs no ``release``.
            if not turn.blocks and (not turn.acquires or (is_lost and turn.began_with_block)):
                self._end(turn)
            return is_lost

    def release(self, key: Key, caller: Caller) -> None:
        """Implements ``Lock.release``."""
        with self._mutex:
            holder = self._holder(key)
            is_spare = self._take_spare_release(key, caller)
            if holder is None or (is_spare and not has_ended(holder.caller)):
                return
            if holder.caller is caller or not holder.blocks:
                self._undo_one(holder)
                return
        _log.warning(
            "release() leaves the lock %r held: %s has it in a 'with' block, and releases it at the block's end",
            key[1],
            describe(holder.caller),
        )

    def _undo_one(self, holder: Turn) -> None:
        """Undo one call of ``acquire``. If there is none, end the hold of one ``with`` block early."""
        if holder.acquires:
            holder.acquires -= 1
        else:
            holder.blocks -= 1
        if not holder.is_admitted:
            holder.was_lost = self._is_lost(holder, holder.token)
            self._end(holder)

    def _holder(self, key: Key) -> Turn | None:
        queue = self.queues.get(key)
        return None if queue is None else queue.holder

    def _is_lost(self, turn: Turn, token: int | None) -> bool:
        """Whether the lease with ``token`` has ended. A program that stops its node releases its locks on purpose."""
        if self._host.lifecycle.over:
            return turn.queue.closed is not None and turn.queue.closed.defect is not None
        return turn.queue.token != token

    def _end(self, turn: Turn) -> None:
        queue = turn.queue
        if turn.token is not None and queue.key in self._streaks:
            self._streaks[queue.key] = (self._streaks[queue.key][0], self._host.now())
        turn.blocks = turn.acquires = 0
        if turn.waits:  # another call of the same caller is waiting, so keep its place in the queue
            return
        queue.remove(turn)
        if not queue.turns:
            del self.queues[queue.key]
            self._host.unsubscribe(queue)

    def _expect_releases(self, turn: Turn, count: int) -> None:
        if count > 0:
            self._spare_releases.setdefault(turn.caller, Counter())[turn.queue.key] += count

    def _take_spare_release(self, key: Key, caller: Caller) -> bool:
        spare = self._spare_releases.get(caller)
        if spare is None or key not in spare:
            return False
        spare -= Counter([key])
        return True

    # -- fairness to other members -------------------------------------------------------------------------------

    def _note_request(self, key: Key, lease: float) -> None:
        now = self._host.now()
        began, released = self._streaks.get(key, (now, now))
        self._streaks = {
            other: streak
            for other, streak in self._streaks.items()
            if other in self.queues or now < streak[1] + _MAX_BREAK_SECONDS
        }
        has_had_a_break = now >= released + longest_handover(lease) + _ROUND_TRIP
        self._streaks[key] = (now if has_had_a_break else began, now)

    def next_request_at(self, turn: Turn, lease: float) -> float:
        """The time before which the node should not request a lock, so that other members get a chance."""
        began, released = self._streaks.get(turn.queue.key, (0.0, 0.0))
        if released - began < _MAX_STREAK_SECONDS or not self._host.roster.in_group(turn.queue.key[0]):
            return float("-inf")
        return released + longest_handover(lease) + _ROUND_TRIP


def _is_calling(turn: Turn) -> bool:
    return turn.caller in (work_of_thread(), current_caller()) and turn.task in (None, current_task())
