"""Warns of members that are not paired, or speak another protocol. They take no part in the jobs of a group, so without
the warning a worker or an issuer would wait for them in silence."""

from __future__ import annotations

import logging
from collections.abc import Collection
from functools import partial
from typing import Any, Final

from zyre.events import Join
from zyre.peer_versions import upgrade_advice
from zyre.roster import Peer
from zyre.services.knocking import knocking_of
from zyre.services.runtime import Runtime
from zyre.services.trust import remedy_for
from zyre.support.refusal_log import RefusalLog

__all__ = ["LeftOut"]

_KIND: Final = "jobs"
#: Minimum number of seconds between two questions to the peers.
_KNOCK_INTERVAL: Final = 0.5
#: Seconds for which a refusal counts.
_REFUSAL_LIFETIME: Final = 2.5

_log = logging.getLogger("zyre")


class LeftOut:
    """Watches the groups in which one node uses jobs. Implements ``Subscriber``."""

    def __init__(self, runtime: Runtime) -> None:
        self._host = host = runtime.host
        self._groups: set[str] = set()
        self._refusals = RefusalLog(host.call_soon)
        self._knocking = knocking_of(runtime)
        self._knocking.hides[_KIND] = self._hides_jobs
        self._knock_at = host.now()
        host.subscribe(self, lambda machine: None)

    def watch(self, group: str) -> None:
        """Warn of the present and future members of a group that take no part."""
        if group not in self._groups:
            self._groups.add(group)
            self._warn(group, self._host.roster.in_group(group))

    def knock(self, group: str) -> list[Peer]:
        """Ask the peers whether they hide jobs from this node, and return those that have said so. Call this while a
        group has no worker."""
        peers, now = self._host.roster, self._host.now()
        if now >= self._knock_at:
            self._knock_at = now + _KNOCK_INTERVAL
            self._knocking.ask(peers, _KIND, group)
        return self._knocking.refusing(peers, _KIND, group, now - _REFUSAL_LIFETIME)

    def _hides_jobs(self, peer: Peer) -> bool:
        return not all(self._host.machine.trust.admits(peer, _KIND, group) for group in self._groups.copy())

    def _warn(self, group: str, members: Collection[Peer]) -> None:
        for peer in members:
            if "services" in peer.extensions and not self._host.machine.trust.admits(peer, _KIND, group):
                self._refusals.note(peer.name, peer.address, "the jobs and results", remedy_for(peer))
        if advice := upgrade_advice(members):
            # Log later, because we may hold the node's lock, which a log handler may need.
            self._host.call_soon(partial(_log.warning, "not all members of %r take part in its jobs%s", group, advice))

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def on_events(self, events: list[Any]) -> None:
        for event in events:
            if type(event) is Join and event.group in self._groups:
                record = self._host.machine.directory.by_id.get(event.peer)
                self._warn(event.group, () if record is None else [record.to_public()])

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing: a stopped node has no members."""
