"""Warns of members that are not paired, or speak another protocol. They take no part in the jobs of a group, so without
the warning a worker or an issuer would wait for them in silence."""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from functools import partial
from typing import Any, Final

from zyre.core.timers import NEVER
from zyre.events import Enter, Join
from zyre.jobs.function_groups import item_of
from zyre.peer_versions import upgrade_advice
from zyre.roster import Peer
from zyre.services.knocking import knocking_of
from zyre.services.runtime import Runtime
from zyre.services.trust import pairing_advice, remedy_for
from zyre.support.refusal_log import RefusalLog

__all__ = ["LeftOut"]

_KIND: Final = "jobs"
#: Minimum number of seconds between two questions to the peers.
_KNOCK_INTERVAL: Final = 0.5
#: Seconds for which a refusal counts.
_REFUSAL_LIFETIME: Final = 2.5
#: Seconds for which paired members may still appear before a node asks the strangers, and then for their answers.
_LOOK_DELAY: Final = 0.7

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
        self._watchdog = runtime.watchdog
        self._is_alone: dict[str, Callable[[], bool]] = {}
        """For each group in which the program puts or takes jobs: whether it has no other member."""
        self._unwarned: set[str] = set()
        """The groups in which the program only takes jobs, and of which no warning was logged."""
        self._has_news = False
        """Whether a stranger or a group has appeared since the strangers were last asked."""
        self._asked_at = self._look_at = NEVER
        host.subscribe(self, lambda machine: None)

    def watch(self, group: str) -> None:
        """Warn of the present and future members of a group that take no part."""
        if group not in self._groups:
            self._groups.add(group)
            self._warn(group, self._host.roster.in_group(group))

    def expect_members(self, group: str, is_alone: Callable[[], bool], *, only_works: bool) -> None:
        """Call this when the program first puts or takes a job. If no member appears, the strangers are asked once
        whether they have jobs. The question makes their programs log the remedy, and a worker logs it here, too."""
        self._is_alone[group] = is_alone
        (self._unwarned.add if only_works else self._unwarned.discard)(group)
        if self._strangers():
            self._look_soon()

    def _strangers(self) -> list[Peer]:
        return [peer for peer in self._host.roster.nodes if not peer.paired and "services" in peer.extensions]

    def _look_soon(self) -> None:
        self._has_news = True
        self._watchdog.watch(self._look)

    def _look(self, elapsed: float) -> float | None:
        """Called by the watchdog. Waits, asks the strangers, waits again, and reports their answers."""
        now = self._host.now()
        if self._look_at == NEVER:
            self._look_at = now + _LOOK_DELAY
        if now < self._look_at:
            return self._look_at - now
        strangers, lonely = (
            self._strangers(),
            [group for group, is_alone in self._is_alone.copy().items() if is_alone()],
        )
        for group in self._unwarned.intersection(lonely):
            if advice := pairing_advice(self._knocking.refusing(strangers, _KIND, group, self._asked_at), group):
                self._unwarned.discard(group)
                _log.warning("no paired computer has jobs in %r; %s", group, advice)
        if not self._has_news:
            self._asked_at = self._look_at = NEVER
            return None
        self._has_news, self._asked_at, self._look_at = False, now, now + _LOOK_DELAY
        for group in lonely:
            self._knocking.ask(strangers, _KIND, group)
        return _LOOK_DELAY

    def knock(self, group: str) -> list[Peer]:
        """Ask the peers whether they hide jobs from this node, and return those that have said so, or are in the
        group without being admitted to it. Call this while a group has no worker."""
        peers, now = self._host.roster, self._host.now()
        if now >= self._knock_at:
            self._knock_at = now + _KNOCK_INTERVAL
            self._knocking.ask(peers, _KIND, group)
        members = [peer for peer in peers.in_group(group) if self._is_left_out(peer, group)]
        return members + self._knocking.refusing(peers, _KIND, group, now - _REFUSAL_LIFETIME)

    def _is_left_out(self, peer: Peer, group: str) -> bool:
        return "services" in peer.extensions and not self._host.machine.trust.admits(peer, *item_of(group))

    def _hides_jobs(self, peer: Peer) -> bool:
        return not all(self._host.machine.trust.admits(peer, *item_of(group)) for group in self._groups.copy())

    def _warn(self, group: str, members: Collection[Peer]) -> None:
        for peer in members:
            if self._is_left_out(peer, group):
                self._refusals.note(peer.name, peer.address, "the jobs and results", remedy_for(peer), peer.paired_for)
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
            elif type(event) is Enter and self._is_alone:
                record = self._host.machine.directory.by_id.get(event.peer)
                if record is not None and record.extensions and not record.paired:
                    self._look_soon()

    def ended(self, defect: BaseException | None) -> None:
        """Do nothing: a stopped node has no members."""
