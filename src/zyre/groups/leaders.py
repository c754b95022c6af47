"""Lets threads and tasks wait until a group has a leader."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from zyre.core.elections.lease_voting import LEADER
from zyre.core.host import Host, require_own_process, why_ended
from zyre.errors import LockTimeout, RecvTimeout, WouldBlock
from zyre.events import Leader
from zyre.groups.waiting import Attention
from zyre.identity import LeaderId
from zyre.roster import Leadership
from zyre.services.group_admission import advice_for

__all__ = ["LeaderWatch", "leader_watch"]


class LeaderWatch(Attention):
    """Waits for the leader of a group."""

    def __init__(self, host: Host, group: str) -> None:
        super().__init__(host)
        self._group = group
        self._has_update = False
        host.subscribe(self, lambda machine: None)

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def on_events(self, events: list[Any]) -> None:
        if any(isinstance(event, Leader) and event.group == self._group for event in events):
            self._has_update = True
            self._wake()

    def _is_there(self) -> bool:
        return self._has_update

    def get_nowait(self) -> Leadership:
        """Return the leader. Raises WouldBlock if there is none, and NodeStopped."""
        self._has_update = False
        if self._over is not None:
            raise why_ended(self._over, "leader")
        # Check the lease instead of trusting the Leader event: if the process was paused after the event, the lease may
        # have expired.
        host = self._host
        leader = host.ask(lambda machine: machine.leases.leading(self._group, host.protocol_time()))
        if leader is None:
            raise WouldBlock
        return leader._replace(peer=LeaderId(leader.peer, leader.name))


@contextmanager
def leader_watch(host: Host, group: str, timeout: float | None) -> Iterator[LeaderWatch]:
    """Follow the leader of a group while the caller waits for ``timeout`` seconds. Converts RecvTimeout to
    LockTimeout."""
    watch = LeaderWatch(require_own_process(host, "group"), group)
    try:
        yield watch
    except RecvTimeout:
        raise LockTimeout(group, LEADER, timeout or 0.0, advice=advice_for(host, group, LEADER)) from None
    finally:
        host.unsubscribe(watch)
