"""The threads and tasks of one node that hold a lock or wait for it, in the order of their arrival.

The group grants a lease to a whole node (``core/elections``), and this queue hands it to one thread or task. Only the
first in the queue requests the lease, and it returns the lease when it leaves the queue. So each holder gets its own
fencing token.

The caller must hold the mutex of the node's ``LockTable``, except for the methods that the node calls with its events.
That mutex is always taken before the node's lock.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from zyre.core.elections.lease_voting import LockFreed, LockTaken
from zyre.core.host import Closed, Host
from zyre.errors import NodeStopped
from zyre.groups.waiting import Attention
from zyre.support.system.callers import Caller, current_task

if TYPE_CHECKING:
    from zyre.services.fence import Marks

__all__ = ["LockQueue", "Turn"]


class Turn(Attention):
    """The place of one thread or task in the queue, from its first call until it releases the lock or gives up."""

    def __init__(self, queue: LockQueue, host: Host, caller: Caller) -> None:
        super().__init__(host)
        self.queue = queue
        self.caller = caller
        self.task = current_task()
        """None outside of tasks. If a task uses the lock of a blocking ``Node``, ``caller`` is its thread."""
        self.waits = 0
        """Number of the caller's calls that wait. There are two if a signal handler asks for the lock, too."""
        self.blocks = 0
        """Number of ``with`` blocks that the caller is in."""
        self.acquires = 0
        """Number of successful calls of ``acquire`` that no ``release`` has matched."""
        self.began_with_block = False
        self.admitted_at = 0.0
        self.token: int | None = None
        """The token with which the caller was first admitted."""
        self.was_lost = False
        """Whether the lease had already been lost when the caller released the lock inside its ``with`` block."""
        self.pulled: Marks = {}
        """The content of the shared data when the caller was admitted."""
        self.knows_loss = False
        """Whether the program has seen that the lease is lost."""
        self.is_reported = False
        """Whether a warning was already logged that other callers are waiting for this holder."""
        self.is_notified = False

    @property
    def is_admitted(self) -> bool:
        """Whether the caller has got the lock and not released it. The node may have lost the lease since."""
        return self.blocks > 0 or self.acquires > 0

    def notify(self) -> None:
        """Let the caller check again whether it has the lock."""
        self.is_notified = True
        self._wake()

    def _is_there(self) -> bool:
        return self.is_notified


class LockQueue:
    """The queue of one lock. It exists while it has a turn."""

    def __init__(self, host: Host, group: str, name: str) -> None:
        self._host = host
        self.key = (group, name)
        self.turns: list[Turn] = []
        self.closed: Closed | None = None
        """Set when the node has stopped."""
        host.subscribe(self, lambda machine: None)

    # -- as a subscriber, with the node's lock held --------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def on_events(self, events: list[Any]) -> None:
        for event in events:
            if isinstance(event, (LockTaken, LockFreed)) and event[:2] == self.key:
                self._notify_first()

    def ended(self, defect: BaseException | None) -> None:
        self.closed = Closed(defect)
        for turn in self.turns[:]:
            turn.notify()

    def _notify_first(self) -> None:
        """Wake the first caller that is waiting, which is second in the queue if the lock is held. If that caller's
        wait fails, for example because the node has left the group, ``remove`` wakes the next one."""
        for turn in self.turns[:2]:
            if turn.waits:
                turn.notify()
                return

    # -- turns ---------------------------------------------------------------------------------------------------

    @property
    def holder(self) -> Turn | None:
        """The turn that is admitted, if there is one."""
        return next((turn for turn in self.turns[:1] if turn.is_admitted), None)

    def turn_of(self, caller: Caller) -> Turn:
        """Return the caller's turn. A new caller gets one at the end of the queue."""
        for turn in self.turns:
            if turn.caller is caller:
                return turn
        self.turns.append(turn := Turn(self, self._host, caller))
        return turn

    def remove(self, turn: Turn) -> None:
        """Take a turn out of the queue, and let the next one go on."""
        was_first = turn is self.turns[0]
        self.turns.remove(turn)
        if was_first:
            self.return_lease()
        self._notify_first()

    # -- the lease -----------------------------------------------------------------------------------------------

    @property
    def token(self) -> int | None:
        """The fencing token of the node's lease, or None without a valid lease. The expiry is checked against the
        clock, because after a pause of the process, the timer that ends the lease may not have fired yet."""
        host = self._host
        if host.lifecycle.over:
            return None
        return host.ask(lambda machine: machine.leases.lock_token(*self.key, host.protocol_time()))

    def request_lease(self, seconds: float, size: int) -> bool:
        """Ask the group for the lease. Returns False if the node has a valid one, or is asking already."""
        with self._host.calling("lock") as driver:
            leases = driver.machine.leases
            claim = leases.claim_of(*self.key)
            if claim is not None and claim.held and leases.lock_token(*self.key, self._host.protocol_time()) is None:
                driver.unclaim(*self.key)  # the lease has expired, but its timer has not fired yet
                claim = None
            if claim is None:
                driver.claim(*self.key, seconds, size)
        return claim is None

    def return_lease(self) -> None:
        """Release the lease, or stop asking for it."""
        with suppress(NodeStopped):  # a node that stops releases all its leases
            self._host.unclaim(*self.key)
