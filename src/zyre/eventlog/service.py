"""All event logs of one node, which share one state machine and one background thread."""

from __future__ import annotations

import logging
import random
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from zyre.clock.service import clock_of
from zyre.core.host import require_started
from zyre.engine.node_host import NodeHost
from zyre.engine.storage.identity import new_incarnation
from zyre.errors import InvalidConfig, NodeStopped
from zyre.eventlog.agreed.disk import AgreedDisk
from zyre.eventlog.agreed.journal import Memory
from zyre.eventlog.agreed.log import AgreedLog
from zyre.eventlog.agreed.replica import AgreedReplica
from zyre.eventlog.agreed.wire import MAX_VOTERS
from zyre.eventlog.disk import Disk
from zyre.eventlog.limits_file import Limits, store_limits
from zyre.eventlog.log import EventLog
from zyre.eventlog.machine import LogMachine
from zyre.identity import PeerId
from zyre.services.bell import Bell
from zyre.services.meeting.handover import handover_of
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.storage.file_names import file_name
from zyre.support.signals import ShieldedLock
from zyre.valid_names import check_group

__all__ = ["EventLogs"]

#: The name under which this service registers as a user of each group that it joins. The node leaves a group only when
#: all such users have released it; see ``Host.join``.
_USER: Final = "eventlog"
_log = logging.getLogger("zyre")


class EventLogs:
    """The event logs of a node."""

    def __init__(self, node: ServiceNode) -> None:
        require_started(runtime_of(node).host, "eventlog")
        self._node = node
        self._host = host = runtime_of(node).host
        # Simulations must be reproducible.
        is_real = isinstance(host, NodeHost)
        self._chance = random.SystemRandom() if is_real else random.Random(f"{node.uuid} {host.now()}")
        self._logs: dict[str, EventLog] = {}
        self._guard = ShieldedLock()
        self._clock = clock_of(node).now
        self._bell = Bell(host)
        # Records are numbered from 1 in each run, so each run needs a new writer id to keep them distinct.
        self._own = node.uuid, new_incarnation()
        machine = LogMachine(self._own, node.name, self._clock)
        machine.attach(node, "node.eventlog")
        self._limit, self._circles, self._require_opening = machine.limit, machine.circles, machine.require_opening
        self._runner = Runner(host, machine, self._after)
        runtime_of(node).last_messages.add(self._runner.send_rest)
        runtime_of(node).replicators.append(self._runner.call)
        self._handover = handover_of(node)
        self._handover.sources.append(lambda: [one for log in [*self._logs.values()] for one in log._writes])
        self._circles.listeners.append(self._on_circle)

    def _on_circle(self, group: str, peer: PeerId) -> None:
        if self._circles.filter is not None:
            with self._runner.use() as machine:
                machine.circle_changed(group, peer, group, self._host.unadjusted_time())

    def open(self, group: str, limits: Limits, order: str | None, votes: int, salvages: bool = True) -> EventLog:
        """Return the log of a group, and join the group. For ``salvages``, see ``AgreedDisk.restore``."""
        limits.check()
        self._check_order(order, votes)
        with self._guard:
            log = self._logs.get(check_group(group))
            if log is None:
                self._require_opening(group)
                is_agreed = bool(order) or self._has_stored_agreed(group)
                log = self._open_agreed(group, limits, votes, salvages) if is_agreed else self._open(group, limits)
                self._runner.other_versions.watch(group, f"the event log of {group!r}")
            elif order and not isinstance(log, AgreedLog):
                raise InvalidConfig(
                    f"this node has opened the event log of {group!r} without order='agreed' before. Pass it in the "
                    "first call, too, or close that log"
                )
            elif group not in self._node.groups:  # the program has left the group since it opened the log
                self._join(group)
            return log

    def _folder_of(self, group: str) -> Path | None:
        folder = self._host.folder_for(".eventlogs", group)
        return None if folder is None else Path(folder)

    def _has_stored_agreed(self, group: str) -> bool:
        """Whether the store has an agreed log of a group, and no records of an ordinary one."""
        if (folder := self._folder_of(group)) is None:
            return False
        ordinary, agreed = folder / file_name(group), folder / f"{file_name(group)}.agreed"
        return any(agreed.glob("*.agreed")) and not any(ordinary.glob("*.records"))

    def _check_order(self, order: str | None, votes: int) -> None:
        if order not in (None, "agreed"):
            raise InvalidConfig(
                f"order= of an event log is 'agreed' or left out, not {order!r}; for the order of time, read with "
                "log.read(order='time')"
            )
        if not isinstance(votes, int) or not 0 <= votes <= MAX_VOTERS or (votes and order is None):
            raise InvalidConfig(f"size= is the number of voters of a log with order='agreed', from 1 to {MAX_VOTERS}")
        if votes and self._host.beside_store(".eventlogs") is None:
            raise InvalidConfig(
                "a node with a vote has to remember it: create the node with store=, as in Node('ada', store="
                "'ada.db'), or leave out size= to read and append without a vote"
            )

    def _open(self, group: str, limits: Limits) -> EventLog:
        hooks: dict[str, Any] = {}
        disk, folder = None, self._folder_of(group)
        keep = limits.complete(None if folder is None else folder / file_name(group))
        if folder is not None:
            clock, threads = self._host.unadjusted_time, self._host.file_threads
            disk = Disk(folder, group, self._own, self._bell.ring, keep.age, clock, threads)
            hooks = {"restore": disk.restore, "on_added": disk.write}
        self._join(group)
        with self._host.opening_turn(), self._runner.use() as machine:
            now = self._host.unadjusted_time()
            replica = machine.open(group, now, keep=keep.records, size=keep.size, age=keep.age, **hooks)
            replica.is_age_default = disk is None and limits.age is None
            waits = not runtime_of(self._node).is_async
            log = EventLog(
                self._runner, replica, self._bell, self._clock, disk, waits, self._remove, self._limit, self._handover
            )
            self._logs[group] = log
        if disk is not None:
            store_limits(keep, disk.folder)
        return log

    def _open_agreed(self, group: str, limits: Limits, votes: int, salvages: bool) -> AgreedLog:
        disk = None
        if (folder := self._folder_of(group)) is not None:
            clock, threads = self._host.unadjusted_time, self._host.file_threads
            disk = AgreedDisk(folder, group, partial(self._on_written, group), clock, self._bell.ring, threads)
        keep = limits.complete(None if disk is None else disk.folder)
        self._join(group)
        memory = Memory() if disk is None else disk.restore(keep.age, salvages, votes)
        with self._host.opening_turn(), self._runner.use() as machine:
            now = self._host.unadjusted_time()
            replica = AgreedReplica(
                group,
                self._own,
                self._node.name,
                memory,
                size=votes,
                has_disk=disk is not None,
                send=machine.send,
                clock=self._clock,
                chance=self._chance.random,
                new_member=lambda: self._chance.randbytes(16),
                keep=keep,
                now=now,
                transit=machine.transit,
                positions=None if disk is None else disk.places.positions,
            )
            machine.add(group, replica, now)
            if votes and replica.chosen and votes != replica.chosen:
                _log.warning("the event log of %r began with size=%d; size=%d is ignored", group, replica.chosen, votes)
            waits = not runtime_of(self._node).is_async
            log = AgreedLog(
                self._runner, replica, self._bell, self._clock, disk, waits, self._remove, self._limit, self._handover
            )
            if disk is not None:
                replica.history.has_failed = lambda: bool(disk.failure)
                last = replica.consensus.last
                summary = replica.summary(disk.has_many_files)
                disk.begin_file(summary, 0, last, last if disk.has_many_files else replica.removed_until)
                disk.start()
                store_limits(keep, disk.folder)
            self._logs[group] = log
        return log

    def _on_written(self, group: str, count: int) -> None:
        """Notify an agreed log that its first ``count`` writes are on the disk, so that it can send the votes and
        acknowledgements that were waiting for them."""
        with self._runner.use() as machine:
            replica = machine.groups.get(group)
            if isinstance(replica, AgreedReplica):  # otherwise the program has closed the log
                replica.written(count, self._host.unadjusted_time())

    def _join(self, group: str) -> None:
        self._host.join(runtime_of(self._node).joinable(group), _USER, (LogMachine.kind, group))

    def _remove(self, log: EventLog) -> None:
        """End the replication of a log that the program closes, and leave its group."""
        with self._guard:
            with self._runner.use() as machine:
                if self._logs.get(log.group) is not log:  # another thread has closed it at the same time
                    return
                log.wake_readers(is_over=True)
                machine.close(log.group, self._host.unadjusted_time())
                del self._logs[log.group]
                self._runner.other_versions.unwatch(log.group)
                # If the program opens this log again, its records are numbered from 1 again. So they need a new writer
                # id.
                self._own = machine.own = self._node.uuid, new_incarnation(self._own[1])
            with suppress(NodeStopped):
                self._host.release_group(log.group, _USER)

    def _after(self, now: float) -> None:
        """Wake readers and waiting callers after a change of the state machine. The caller must hold the lock of the
        state machine."""
        for log in list(self._logs.values()):
            log.wake_readers(self._runner.over)
        self._bell.ring()
