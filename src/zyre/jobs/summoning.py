"""Finds workers for the waiting jobs of a function: a part of the state machine.

A node that offers a function does not even load the code for jobs. So while jobs wait, their issuer sends a *summons*
to the providers that do not take jobs yet. They then join the function's group; see ``summons``.
"""

from __future__ import annotations

from typing import Final

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.jobs.contacts import Contacts, Surroundings
from zyre.jobs.function_groups import function_of
from zyre.jobs.issuer import Issuer

__all__ = ["Summoning"]

#: While jobs wait, we look for new providers at this interval, in seconds.
_POLL_INTERVAL: Final = 0.25
#: At most this many providers are summoned at a time, because in a large cluster each one costs a connection.
_MAX_SUMMONED: Final = 32
#: Exponential backoff for a provider that does not begin to work, in seconds.
_FIRST_RETRY_DELAY: Final = 1.0
_MAX_RETRY_DELAY: Final = 30.0


class Summoning:
    """Summons the providers for one issuer. It does nothing if the group is an ordinary queue."""

    def __init__(self, issuer: Issuer, contacts: Contacts, node: Surroundings) -> None:
        self._issuer, self._contacts, self._node = issuer, contacts, node
        self._function = function_of(issuer.group)
        self._summoned: dict[PeerId, tuple[float, float]] = {}
        """For each provider that has not begun to work: the time of the next summons, and the delay before it."""
        self.next_timeout = NEVER

    def update(self, now: float) -> None:
        if not self._function or now < self.next_timeout < NEVER:
            return
        if not self._issuer.waiting:
            self.next_timeout = NEVER
            return
        self.next_timeout = now + _POLL_INTERVAL
        working = self._issuer.workers | self._contacts.workers
        missing = [peer for peer in self._node.providers(self._function) if peer not in working]
        self._summoned = {peer: self._summoned.get(peer, (now, _FIRST_RETRY_DELAY / 2)) for peer in missing}
        for peer in [peer for peer in missing if self._summoned[peer][0] <= now][:_MAX_SUMMONED]:
            delay = min(_MAX_RETRY_DELAY, 2 * self._summoned[peer][1])
            self._summoned[peer] = now + delay, delay
            self._node.summon(peer, self._function)
