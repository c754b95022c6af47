"""Lets a new node wait until it has discovered all members of a group.

No fixed delay is long enough, because on Wi-Fi one lost packet delays a member by a second. So the node asks its oldest
peers for their lists of members (a roll call), and waits until it is connected to all of those members.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from zyre.core.host import require_started
from zyre.services.meeting.search import is_connecting
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.deadline import deadline_of
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import new_async_parker

if TYPE_CHECKING:
    from zyre.identity import PeerId

__all__ = ["SETTLE", "Gathering"]

#: Minimum seconds that a new node waits, because its first peer may have just started, too, and not know all members.
SETTLE: Final = 0.3
#: Seconds between two roll calls while members are missing. The query is repeated because a missing member may have
#: left.
_ROLL_CALL_INTERVAL: Final = 0.5
#: Seconds to wait for an outstanding reply or handshake if no member is known to be missing. This covers two lost
#: connection attempts: TCP retransmits its SYN after one second, and again after three.
_REPLY_TIMEOUT: Final = 3.5
#: Seconds between two checks whether the wait is over.
_POLL_INTERVAL: Final = 0.02


class Gathering:
    """One wait for the members of ``group``, or for all peers if that is empty. It takes at least ``settle`` seconds.

    The result has the name and address of each member that is still missing at the ``timeout``. With
    ``only_admitted``, strangers are not asked.
    """

    def __init__(
        self,
        node: ServiceNode,
        group: str,
        timeout: float | None,
        settle: float = SETTLE,
        *,
        only_admitted: bool = False,
    ) -> None:
        require_started(runtime_of(node).host, "wait_for_all")
        self._host, self._group, self._settle = runtime_of(node).host, group, settle
        self._only_admitted = only_admitted
        self._began = self._host.now()
        self._deadline = deadline_of(self._host.now, timeout)
        self._since = self._host.ask(lambda machine: machine.roll_calls.count)
        self._asked: list[PeerId] = []
        self._asked_at = -math.inf
        self._missing: list[str] = []
        # A node with access rules may refuse some members on purpose, so it does not wait for the ones that are
        # missing.
        self._admits_all = getattr(runtime_of(node).protection, "access", None) is None

    def wait(self) -> list[str]:
        """Wait in this thread. Raises NodeStopped."""
        return run(self.wait_async(blocking(self._host)))

    async def wait_async(self, new_parker: NewParker = new_async_parker) -> list[str]:
        """Like ``wait``, for a task of asyncio or trio."""
        while not self._is_over():
            await new_parker().park(_POLL_INTERVAL)
        return self._missing

    def _is_over(self) -> bool:
        now = self._host.now()
        with self._host.calling("wait_for_all") as driver:
            machine = driver.machine
            witnesses = machine.roll_calls.witnesses(self._group, self._only_admitted)
            if witnesses != self._asked or (self._missing and now >= self._asked_at + _ROLL_CALL_INTERVAL):
                self._asked, self._asked_at = witnesses, now
                driver.call_roll(self._group, self._only_admitted)
            answers = [machine.roll_calls.undiscovered(peer, self._group, self._since) for peer in witnesses]
            is_in_doubt = answers[0] is None if answers else is_connecting(machine)
            expects_far_peers = machine.circuits.expects_peers
        unmet = {one.uuid: one for answer in answers for one in answer or () if self._admits_all}
        self._missing = sorted(f"{one.name} at {one.host}" for one in unmet.values())
        if self._deadline is not None and now >= self._deadline:
            return True
        return not (unmet or expects_far_peers) and now >= self._began + (
            _REPLY_TIMEOUT if is_in_doubt else self._settle
        )
