"""The wait of a lock's holder for a fence; see ``zyre.services.fence``."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any, Final

from zyre.core.timers import NEVER
from zyre.groups.lock_queue import Turn
from zyre.services.fence import Fence, Marks
from zyre.services.group_admission import is_admitted
from zyre.services.runtime import Runtime
from zyre.waiting.parkers import NewParker
from zyre.waiting.waits import SILENCE

if TYPE_CHECKING:
    from zyre.services.tree.machine import SharedMachine

__all__ = ["FenceWait"]

#: Seconds between two checks whether the members have changed, or the lease has ended.
_POLL_INTERVAL: Final = 0.1

_log = logging.getLogger("zyre")


class FenceWait:
    """Begins a pull for the holder ``turn``, or a push if the marks of its pull are given."""

    def __init__(self, runtime: Runtime, turn: Turn, size: int, pulled: Marks | None = None) -> None:
        self._runtime, self._host, self._turn = runtime, runtime.host, turn
        self.fence = Fence(self._host, *turn.queue.key, size, pulled)
        self._token = turn.queue.token
        self._services = 0
        self._poll()

    @property
    def is_done(self) -> bool:
        awaited = self.fence.awaited.copy()
        return len(awaited) >= self._services and not any(awaited.values())

    @property
    def subject(self) -> str:
        """The first object that has not passed."""
        return next((subjects[0] for subjects in self.fence.awaited.copy().values() if subjects), "its documents")

    def _poll(self) -> None:
        host, (group, name) = self._host, self._turn.queue.key
        nodes = host.roster.nodes.in_group(group)
        self.fence.members = {peer.uuid for peer in nodes if peer.extensions and is_admitted(host, peer, group, name)}
        self._services = sum(run(self._follow) for run in tuple(self._runtime.replicators))

    def _follow(self, machine: SharedMachine[Any]) -> None:
        machine.fences.follow(self.fence, self._host.unadjusted_time())

    async def wait(self, new_parker: NewParker, deadline: float = NEVER) -> bool:
        """Wait for the fence. Returns False if the lease or the time has ended first."""
        host = self._host
        poll_at, explain_at = host.now() + _POLL_INTERVAL, host.now() + SILENCE
        while True:
            parker = new_parker()
            self.fence.wakers = [parker.wake]
            if self.is_done:
                return True
            if (now := host.now()) >= deadline or self._token is None or self._turn.queue.token != self._token:
                return False
            if now >= explain_at and deadline == NEVER:
                explain_at = NEVER
                _log.warning(
                    "the lock %r of the group %r still waits until its members have exchanged the writes to %s",
                    *reversed(self._turn.queue.key),
                    self.subject,
                )
            if now >= poll_at:
                poll_at = now + _POLL_INTERVAL
                self._poll()
            await parker.park(min(poll_at, deadline) - now)

    def end(self) -> None:
        self.fence.is_over, self.fence.wakers = True, []
