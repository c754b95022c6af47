"""Runs the protocol of jobs on one node."""

from __future__ import annotations

import logging
import os
import time
import weakref
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import islice
from math import inf
from typing import TYPE_CHECKING, Final

from zyre.core.host import Lifecycle, why_not
from zyre.engine.node_host import NodeHost
from zyre.engine.transport.silent_processes import CHECK_INTERVAL, ProcessChecks
from zyre.errors import NodeStopped, RecvTimeout, StoreError, WouldBlock, ZyreError
from zyre.jobs.function_groups import function_of, item_of
from zyre.jobs.left_out import LeftOut
from zyre.jobs.machine import JobsMachine, Section
from zyre.jobs.nested_jobs import running_job
from zyre.jobs.own_node import OwnNode
from zyre.jobs.store import MAX_MEMORY_BYTES, JobStore, State, Syncing
from zyre.jobs.tables import LOST
from zyre.jobs.ticket import Ticket
from zyre.jobs.unreported import Unreported
from zyre.jobs.values import JobInfo, info_of, result_of
from zyre.jobs.waiting import wait_in_thread
from zyre.peer_versions import upgrade_advice
from zyre.services.bell import Bell, BellWait
from zyre.services.ending import PEER_TIMEOUT, End, Rest, Steps, Work, counted
from zyre.services.feed import Feed
from zyre.services.handles import Handle
from zyre.services.meeting.absence import why_absent
from zyre.services.meeting.pairing_hint import unpaired_nodes
from zyre.services.meeting.search import Search, poll_interval
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.disk.syncing import create_private
from zyre.waiting.parkers import NewParker
from zyre.waiting.waits import take_in_task
from zyre.waiting.watchdog import CHECK_INTERVAL as WATCHDOG_INTERVAL

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.jobs.all_jobs import Answers, Survey
    from zyre.jobs.schedule import Options
    from zyre.jobs.wire import Row
    from zyre.jobs.worker import Task

__all__ = ["GroupJobs", "JobsService"]


_log = logging.getLogger("zyre")

#: Number of changed jobs that are read at once.
_MAX_CHANGES_PER_READ: Final = 100
#: A finished job is kept until all readers of ``changes()`` have seen it. A reader that has stopped reading would thus
#: fill the disk, so we ignore readers that are behind by more than this many jobs.
_MAX_UNREAD_CHANGES: Final = 1_000_000
#: An ending node waits this many seconds for running jobs that neither finish nor report progress.
_JOB_TIMEOUT: Final = 60.0


class JobsService:
    """The jobs of all groups of a node."""

    def __init__(self, node: ServiceNode) -> None:
        host = runtime_of(node).host
        if host.lifecycle is not Lifecycle.RUNNING:
            raise why_not(host.lifecycle, "jobs")
        path = host.folder_for(".jobs", "")
        self.host = host
        self.watchdog = runtime_of(node).watchdog
        self.own = node.uuid
        self.is_async = runtime_of(node).is_async
        self.replied = Bell(host)
        """Wakes the waiting threads and tasks when a keeper has replied."""
        self.book = JobStore(path)
        self._groups: dict[str, GroupJobs] = {}
        self._is_started = self._is_closed = self._is_ending = False
        self._joinable = runtime_of(node).joinable
        self._repairs = self.book.repairs
        self._reported: set[str] = set()
        """The database errors that were already logged, so that each is logged only once."""
        self._is_checking = False
        """Whether a thread checks the processes of silent workers."""
        self._machine = JobsMachine(
            node.uuid, node.name, self.book, time.time, self._address_of, OwnNode(node), self._join_to_adopt
        )
        self.follow_ups = self._machine.follow_ups
        try:
            self.runner = Runner(host, self._machine, self._after)
        except BaseException:  # the node has just stopped
            self.book.close()
            raise
        self.left_out = LeftOut(runtime_of(node))
        self._syncing = Syncing(path) if path is not None and isinstance(host, NodeHost) else None
        host.close_at_kill(self._close_book)
        self.changes = self.outside_puts = self.failures = 0
        """How often jobs of this node have changed, were put by code that is not doing a job, and have failed for
        good."""
        self._failures_before_end: int | None = None
        self._last_messages = runtime_of(node).last_messages
        self.first_messages = self._last_messages.first_messages
        self._last_messages.add(self._report_unfinished)
        if path is None:
            self._last_messages.add_work(Work.JOBS, self._rest)
        self._is_started = True

    def _report_unfinished(self, timeout: float) -> None:
        """Before the node stops, report to the issuers why the program has not finished their jobs, and pass on the
        jobs that it has put for them."""
        self._is_ending = True
        interrupted: list[Task] = []
        for group in list(self._groups.values()):
            interrupted += (running := group.end_work())
            group.unreported.on_stop(running, self._last_messages.reason)
        with self.runner.use() as machine:
            self.changes += machine.offer_follow_ups(interrupted)

    def _join_to_adopt(self, group: str) -> bool:
        """Open the jobs of a group, under the lock of the state machine. Returns False if that is not possible."""
        if self._is_ending:
            return False
        try:
            self._join(group)
            self._open(group)
        except ZyreError:
            return False
        return True

    def _join(self, group: str) -> None:
        self.host.join(self._joinable(group), "jobs", item=item_of(group))

    def keep_for(self, peer: PeerId) -> None:
        """Resume the stored jobs of all functions, and tell a peer that this node keeps jobs for it."""
        if (path := self.host.beside_store(".jobs-kept")) is not None:
            # This empty file makes the node resume the jobs at its next start. If it cannot be created, they resume at
            # a client's first request.
            with suppress(OSError):
                os.close(create_private(path))
        with self.runner.use():
            groups = {group for group, state in +self.book.counts if state < State.DONE and function_of(group)}
        for group in sorted(groups):
            self.open(group)
        with self.runner.use() as machine:
            machine.keeper.welcome(peer)

    def _rest(self, end: End) -> Steps:
        """Wait for the jobs that this node has put. It has no store, so they would be lost."""
        if self._failures_before_end is None:
            self._failures_before_end = self.failures
        with self.runner.use() as machine:
            machine.end_periods(self.host.unadjusted_time())
        outside_puts, least = self.outside_puts, inf
        while True:
            with self.runner.use():
                counts = +self.book.counts
                failed = self.failures - self._failures_before_end
            left = Counter[str]()
            for (group, state), count in counts.items():
                if state < State.DONE:
                    left[group] += count
            if not (left or failed):
                return
            parts = [self._groups[group].describe_rest(count) for group, count in left.items()]
            if failed:  # the program can no longer learn of that from a ticket
                parts.append(f"{counted(failed, 'job')} that failed in all tries")
            least = min(least, left.total())
            # If a thread keeps putting jobs, their changes would go on forever.
            progress = self.changes if self.outside_puts == outside_puts else -least
            is_running = any(state in (State.RUNNING, State.RETRYING, State.SCHEDULED) for _, state in counts)
            patience = _JOB_TIMEOUT if is_running else PEER_TIMEOUT
            yield Rest("; ".join(parts), progress, patience if left else 0.0)

    def open(self, group: str) -> GroupJobs:
        """Join a group, and return its jobs."""
        self._join(group)
        with self.runner.use():
            found = self._open(group)
        self.left_out.watch(group)
        return found

    def _open(self, group: str) -> GroupJobs:
        if group not in self._groups:
            self._groups[group] = GroupJobs(self, self._machine.open(group, self.host.unadjusted_time()))
        return self._groups[group]

    def _address_of(self, peer: PeerId) -> str | None:
        """The address of a peer's process. Simulated nodes have none."""
        known = self.host.roster.get(peer) if isinstance(self.host, NodeHost) else None
        return None if known is None else known.address

    def _check_silent(self) -> None:
        """Check the processes of silent workers, until there are none."""
        checks = ProcessChecks()
        while not self.runner.over:
            with self.runner.use() as machine:
                silent = dict(machine.silent)
                self._is_checking = bool(silent)
            if not silent:
                return
            found = checks.run(silent, self.host.roster)
            with self.runner.use() as machine:
                for peer, is_running in found.items():
                    machine.judge_silent(peer, is_running, self.host.unadjusted_time())
            self.host.new_parker().park(CHECK_INTERVAL)

    def _report(self, failure: str) -> None:
        """Log a warning that the jobs' database cannot be used, and remember the text ``failure``, so that the same
        error is not logged again."""
        self._reported.add(failure)
        if failure:
            _log.warning("the jobs in %s cannot be used: %s. Trying again", self.book.path, failure)

    def read[T](self, query: Callable[[JobStore], T]) -> T:
        """Call a function that reads the stored jobs. The caller must hold the lock of the state machine. Raises
        StoreError."""
        return self._machine.read(lambda: query(self.book), self.host.unadjusted_time())

    def _after(self, now: float) -> None:
        """Pass changes to the program. Called each time after the state machine has run, under its lock."""
        if self._is_closed or not self._is_started:
            return
        if self._machine.client.has_replies or self.runner.over:
            self._machine.client.has_replies = False
            self.replied.ring()
        for group in list(self._groups.values()):
            if group.notify_program(self.runner.over) and self._syncing is not None:
                self._syncing.note()
        while self._repairs != self.book.repairs:
            self._repairs = self.book.repairs
            for group in self._groups.values():
                group.report_losses()
        self.book.unreported.clear()
        if self._machine.failure not in self._reported:
            self._report(self._machine.failure)
        if self._machine.silent and not self._is_checking:
            self._is_checking = self.host.spawn(self._check_silent)
        if self.runner.over:
            self._close_book()

    def _close_book(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.book.close()
            if self._syncing is not None:
                self._syncing.close()


class GroupJobs:
    """The jobs of one group on one node, as ``Jobs``, ``Job`` and ``Ticket`` use them."""

    def __init__(self, service: JobsService, section: Section) -> None:
        self.service = service
        self.queue = service.book.queue
        self.arrived = Bell(service.host)
        """Wakes the waiting threads and tasks when a job for this node may have arrived."""
        self.finished = Bell(service.host)
        """Wakes the waiting threads and tasks when a job that this node has put may have changed, or another member may
        have answered."""
        self.watchers: weakref.WeakSet[Watcher] = weakref.WeakSet()
        """Readers of the changes of this node's jobs."""
        self._runner = service.runner
        self._host = service.host
        self._section = section
        self._is_watched = self._has_put = self._has_taken = False
        self._without_jobs: set[PeerId] = set()
        """The members that have not answered our handshake in time. They send theirs if they use jobs later."""
        self._tickets: weakref.WeakValueDictionary[int, Ticket] = weakref.WeakValueDictionary()
        self.waits = section.issuer.waits
        """One token for each running job that waits for the result of a job which this node has put for this group."""
        self.blocked: set[object] = set()
        """One token for each job of this group that this program is doing, and that waits for another job's result."""
        self.unreported = Unreported(service.host, self.finish)

    def wait_for(self, bell: Bell, condition: Callable[[], bool], timeout: float | None) -> bool:
        """Let this thread wait until ``condition`` returns True. ``bell``, which is ``arrived`` or ``finished``, wakes
        the thread to check the condition. Returns False after ``timeout`` seconds."""
        return wait_in_thread(self._runner, bell, condition, timeout)

    @property
    def group(self) -> str:
        """Name of the group."""
        return self._section.issuer.group

    @property
    def is_over(self) -> bool:
        """Whether the node has stopped."""
        return self._host.lifecycle.over or self._runner.over

    def check_running(self, method: str) -> None:
        """Raise NodeStopped if the node has stopped, ForkedNodeError in a forked process."""
        lifecycle = self._host.lifecycle
        if lifecycle.over or self._runner.over:
            raise why_not(lifecycle, method)

    def notify_program(self, is_over: bool) -> bool:
        """Pass changes on to the tickets and watchers, and wake waiting threads and tasks. ``is_over`` is true if the
        node has stopped. Returns whether a job has changed."""
        issuer, worker, survey, *_ = self._section
        while worker.warnings:
            _log.warning("%s", worker.warnings.pop(0))
        if worker.stuck.cancelled and not self._is_watched:
            self._is_watched = self.service.watchdog.watch(self._check_stuck)
        changed, issuer.changed = issuer.changed, {}
        progress, issuer.progress = issuer.progress, {}
        if changed:
            self.service.changes += 1
        for number, state in changed.items():
            if state >= State.DONE:
                self.service.failures += state == State.FAILED
                self.service.follow_ups.remove(number)
        for number, state in changed.items() if self._tickets else ():
            if state >= State.DONE or number in progress:
                ticket = self._tickets.get(number)
                if ticket is not None:
                    self._settle(ticket, progress.get(number))
        for watcher in list(self.watchers) if (changed or is_over) and self.watchers else ():
            watcher.note(changed, is_over)
        if is_over or worker.has_jobs:
            self.arrived.ring()
        if is_over or changed or survey.has_updates:
            survey.has_updates = False
            self.finished.ring()
        return bool(changed)

    def _check_stuck(self, elapsed: float) -> float | None:
        """Called by the watchdog while the program may be running cancelled jobs."""
        with self._use():
            self._section.worker.check_stuck(elapsed)
            self._is_watched = bool(self._section.worker.stuck.cancelled)
            return WATCHDOG_INTERVAL if self._is_watched else None

    def report_losses(self) -> None:
        """After the file was repaired, update all unfinished tickets, so that a wait for a lost job fails and does not
        hang."""
        for ticket in list(self._tickets.values()):
            if not ticket.finished:
                self._settle(ticket, None)
        self.finished.ring()

    def watch(self) -> Feed[JobInfo]:
        """Return a feed of the future changes of this node's jobs."""
        self.check_running("jobs")
        return Handle.of(Watcher(self).feed, self.service.host)

    def _settle(self, ticket: Ticket, progress: bytes | None) -> None:
        """If a job has ended, copy its outcome from the database to its ticket, together with its last ``progress``
        report. If the job is missing from the database, the ticket reports it as failed."""
        try:
            outcome = self.service.read(lambda book: book.outcome(ticket.number))
        except StoreError:
            return  # tried again after the next change of the job
        if outcome is None:
            ticket.settle(State.FAILED, b"", b"", "", LOST)
        else:
            if progress is not None and outcome[2]:
                _, _, peer, name, _ = outcome
                ticket.progress = result_of(progress, type(self.service.own).parse(peer), name)
            ticket.settle(*outcome)

    # -- the issuer --------------------------------------------------------------------------------------------------

    @contextmanager
    def _use(self) -> Iterator[JobsMachine]:
        """Provide the state machine for a ``with`` block. Raises NodeStopped, and StoreError if the stored jobs cannot
        be read."""
        self.check_running("jobs")
        try:
            with self._runner.use() as machine:
                yield machine
        except StoreError:
            # The error may only mean that the node has just stopped and closed the database. In that case, raise
            # NodeStopped instead of StoreError.
            self.check_running("jobs")
            raise

    def put(self, content: bytes, priority: int, tries: int, options: Options | None = None) -> Ticket:
        """Add a job, or find the one with the id in ``options``. Raises InvalidConfig, StoreError, WouldBlock,
        NodeStopped."""
        self.check_running("jobs")
        if not self._has_put:
            self._has_put = True
            self._expect_members()
        with self._runner.use() as machine:
            # The node may have stopped, and closed the database, while we waited for the lock.
            self.check_running("jobs")
            if self.service.book.is_full and not self.service.book.free_memory():
                raise WouldBlock(
                    f"{MAX_MEMORY_BYTES >> 20} MiB of jobs wait in memory: let workers finish some, or create the node "
                    "with store=, which keeps them on disk"
                )
            number = machine.put(self.group, content, priority, tries, self._host.unadjusted_time(), options)
            ticket = self._tickets.get(number)
            if ticket is None:
                ticket = self._tickets[number] = Ticket(self, number)
                if options is not None:
                    self._settle(ticket, None)
            if (parent := running_job()) is None or parent.group.service is not self.service:
                self.service.outside_puts += 1
            elif self.service.book.path is None and options is None:
                machine.follow_ups.add(number, self.group, priority, tries, parent.task, parent.group.group)
        return ticket

    def ticket(self, number: int) -> Ticket | None:
        """Return the ticket of a job, or None if the database has no such job, for example because it finished long ago
        and was removed."""
        with self._use():
            ticket = self._tickets.get(number)
            if ticket is None and self.service.read(lambda book: book.find(number)) is not None:
                ticket = self._tickets[number] = Ticket(self, number)
                self._settle(ticket, None)
        return ticket

    def number_of(self, id: str) -> int | None:
        """Return the number of a listed job, given its id or the one that the program has chosen."""
        with self._use():
            return self.service.read(lambda book: self._section.issuer.number_of(id))

    def cancel(self, numbers: Sequence[int]) -> list[int]:
        """Cancel jobs of this node, and return the numbers of those that were not finished."""
        with self._use() as machine:
            return machine.cancel(self.group, numbers, self._host.unadjusted_time())

    def retry(self, number: int) -> bool:
        """Let a failed job wait for a worker again. Returns False if it has not failed."""
        with self._use() as machine:
            is_retried = machine.retry(self.group, number, self._host.unadjusted_time())
            ticket = self._tickets.get(number)
            if is_retried and ticket is not None:
                ticket.reset()
        return is_retried

    @property
    def has_workers(self) -> bool:
        """Whether a member of the group takes jobs."""
        with self._use():
            return bool(self._section.issuer.workers or self._section.contacts.workers)

    def describe_rest(self, count: int) -> str:
        """Name the unfinished jobs at the end of a node without a store."""
        is_served = self.has_workers or count == self.count(State.SCHEDULED)
        why = "wait for ticket.result()" if is_served else "no worker is running: start one"
        return f"{counted(count, 'job')} of {self.group!r} ({why}, or give the node a store)"

    def why_unfinished(self, number: int) -> str:
        """Describe what a job waits for, and name the reason if no node takes jobs."""
        info = self.info(number)
        if info is None:
            return "it is not listed any more"
        if info.state == "running":
            return f"it is running on {info.worker}"
        if info.state == "scheduled":
            return "it is scheduled for later"
        with self._use():
            stuck = self._section.issuer.describe_stuck()
        start = f"start a worker: node.jobs({self.group!r}).work(function)"
        kind, name = item_of(self.group)
        advice = pairing_advice(unpaired_nodes(self._host, kind, name), name)
        strangers = advice and f"; {advice}"
        if function_of(self.group):
            if self.has_workers:
                return f"it is {info.state}" + (f", after a failure: {info.reason}" if info.reason else "")
            return f"no worker offers the function {name!r}; a program offers it with @node.function{strangers}"
        if members := self._host.roster.in_group(self.group):
            why = f"it is {info.state}" + (f", after a failure: {info.reason}" if info.reason else "")
            if not self.has_workers:
                return f"{why}, and no member of the group works on jobs; {start}{upgrade_advice(members)}{strangers}"
            return "; ".join((why, *stuck)) + upgrade_advice(members)
        if stuck:  # no other node is in the group, so the stuck worker is our own program
            return "; ".join((f"it is {info.state}", *stuck))
        why = why_absent(self._host.statistics().violations)
        return f"no other node is in the group {self.group!r}; {why or start}{strangers}"

    def begin(self, number: int) -> Task | None:
        """Begin a job of this node in its own program, although the program has not asked for one. Returns None if a
        worker has the job, or if it must wait after a failure."""
        with self._use() as machine:
            return machine.begin(self.group, number, self._host.unadjusted_time())

    def add_wait(self, wait: object) -> None:
        """Note that a running job waits for one of our jobs, and notify the workers."""
        with self._runner.use():
            self._section.issuer.add_wait(wait)

    def poll_awaited(self) -> Task | None:
        """Return a job for which other jobs wait, if one is here."""
        with self._use():
            return self._section.worker.poll_awaited(self._host.unadjusted_time())

    def is_alone_with(self, other: GroupJobs) -> bool:
        """Whether no node can do this group's jobs, except possibly the node to which ``other`` belongs."""
        with self._use():
            return self._section.issuer.workers | self._section.contacts.workers <= {other.service.own}

    @property
    def is_blocked(self) -> bool:
        """Whether all jobs of this node's program wait for other jobs, and none of its threads and tasks is free."""
        with self._use():
            return self._section.worker.is_busy_with(len(self.blocked))

    def infos(self, state: int | None, after: int, count: int) -> list[JobInfo]:
        """Return up to ``count`` jobs of this node with numbers above ``after``."""
        with self._use():
            rows = self.service.read(lambda book: list(book.rows(self.group, after, count, state)))
            rows = list(map(self._section.issuer.explain, rows))
        return [self._info_of(row) for row in rows]

    def info(self, number: int) -> JobInfo | None:
        """Return one job of this node."""
        with self._use():
            row = self.service.read(lambda book: book.row(self.group, number))
            row = row and self._section.issuer.explain(row)
        return None if row is None else self._info_of(row)

    def take_changes(self, watcher: Watcher) -> list[JobInfo]:
        """Return the next jobs that have changed, for one reader of ``Jobs.changes``. Jobs that have been removed from
        the database in the meantime are left out."""
        with self._use():
            numbers = watcher.take()
            rows = self.service.read(lambda book: [book.row(self.group, number) for number in numbers])
        return [self._info_of(row) for row in rows if row is not None]

    def _info_of(self, row: Row) -> JobInfo:
        info = info_of(self.service.own, self.queue, row)
        if row.state == State.FAILED:
            self.service.host.note_handled(info.id)
        return info

    def count(self, state: int) -> int:
        """Return the number of jobs of this node in a state."""
        return self.service.book.counts[self.group, state]

    # -- the worker --------------------------------------------------------------------------------------------------

    def take(self, is_waiting: bool) -> Task | None:
        """Return the next job for this program, if one is here. ``is_waiting`` is true if the caller has registered
        itself with ``wait(1)``. Raises NodeStopped."""
        self._begin_taking()
        with self._runner.use():
            return self._section.worker.take(self._host.unadjusted_time(), is_waiting)

    def take_all(self, waiting: int, wanted: int) -> list[Task]:
        """Return up to ``wanted`` jobs, and count the rest of them as waited for. ``waiting`` is that rest from the
        previous call. Raises NodeStopped."""
        self._begin_taking()
        with self._runner.use():
            worker, now = self._section.worker, self._host.unadjusted_time()
            if wanted != waiting:
                worker.wait(wanted - waiting, now)
            return list(islice(iter(partial(worker.take, now, True), None), wanted))

    def poll(self) -> Task | None:
        """Return the next job for a program that does not wait, if one is here. Raises NodeStopped."""
        self._begin_taking()
        with self._runner.use():
            return self._section.worker.poll(self._host.unadjusted_time())

    def _begin_taking(self) -> None:
        self.check_running("jobs")
        if not self._has_taken:
            self._has_taken = True
            self._expect_members()

    def wait(self, change: int) -> None:
        """Add ``change`` to the number of threads and tasks that wait for a job."""
        with self._runner.use():
            self._section.worker.wait(change, self._host.unadjusted_time())

    def finish(self, task: Task, outcome: int, content: bytes) -> bool:
        """Report the outcome of a job."""
        if self.is_over:
            return False
        with self._runner.use():
            return self._section.worker.finish(task, outcome, content, self._host.unadjusted_time())

    def finish_all(self, results: Sequence[tuple[Task, bytes]]) -> None:
        """Report the results of several jobs."""
        if results and not self.is_over:
            with self._runner.use():
                self._section.worker.finish_all(results, self._host.unadjusted_time())

    def report_progress(self, task: Task, content: bytes) -> bool:
        """Send a progress report."""
        if self.is_over:
            return False
        with self._runner.use():
            return self._section.worker.report_progress(task, content)

    def end_work(self) -> list[Task]:
        """Ask for no more jobs. Returns those that the program has begun, and that have no outcome yet."""
        with self._runner.use():
            return self._section.worker.end()

    # -- other members -----------------------------------------------------------------------------------------------

    @property
    def has_members(self) -> bool:
        """Whether the program of another member uses jobs."""
        contacts = self._section.contacts
        return bool(self._section.survey.members or contacts.workers or contacts.issuers)

    def _expect_members(self) -> None:
        if not function_of(self.group):
            self.service.left_out.expect_members(self.group, lambda: not self.has_members, only_works=not self._has_put)

    async def meet_members(self, deadline: float | None, new_parker: NewParker) -> list[PeerId] | None:
        """Wait until a new node has discovered its peers, and until it is known which members use jobs. Returns None
        on success. After the deadline, returns the members that have not answered, if any. Raises NodeStopped."""
        host, search = self._host, Search(self._host)
        first, began = self.service.first_messages(), host.unadjusted_time()
        while True:
            is_discovering = first is not None and first.peers.expects_more(self.group)
            with self._use():
                unanswered = self._section.survey.unanswered
            unknown = [peer for peer in unanswered if peer not in self._without_jobs]
            now = host.unadjusted_time()
            if not (search.awaits(unknown, now) or is_discovering):
                self._without_jobs = set(unanswered)
                return None
            if deadline is not None and host.now() >= deadline:
                confirmed = search.confirmed(unknown, now)
                return sorted(unknown, key=confirmed.__contains__)
            host.attend()
            await new_parker().park(poll_interval(host, began))

    async def ask_members(
        self, send_request: Callable[[Survey], tuple[int, Answers]], timeout: float | None, new_parker: NewParker
    ) -> Answers:
        """Ask the other members something, and collect their answers for up to ``timeout`` seconds. A request to cancel
        a job ends as soon as one member has cancelled it. Raises NodeStopped."""
        with self._use():
            request, answers = send_request(self._section.survey)
        wait = BellWait(self.finished, lambda: bool(answers.cancelled) or not answers.missing)
        try:
            with suppress(RecvTimeout):
                await take_in_task(wait.check, wait, self._host.now, timeout, new_parker)
            return answers
        finally:
            with self._use():
                self._section.survey.end(request)


class Watcher:
    """Tracks the changed jobs that one reader of ``Jobs.changes`` has not seen yet. If a job changes several times, the
    reader gets only its latest state. The store does not remove these jobs until the reader has seen them."""

    def __init__(self, jobs: GroupJobs) -> None:
        self._jobs = jobs
        self._changed: dict[int, None] = {}
        self._taken: frozenset[int] = frozenset()
        """The jobs that the program is reading now."""
        self.feed: Feed[JobInfo] = Feed(jobs.service.host, self._more)
        # ``watchers`` is a weak set. The feed refers to this object, and so keeps it there while the feed is in use.
        jobs.watchers.add(self)
        jobs.service.book.readers.add(self)

    def note(self, changed: Iterable[int], is_over: bool) -> None:
        """Add changed jobs. Called under the lock of the state machine."""
        self._changed.update(dict.fromkeys(changed))
        self.feed.put()
        if is_over:
            self.feed.close()

    def take(self) -> list[int]:
        """Remove the next few changed jobs from this reader's backlog, and return their numbers. The caller must hold
        the lock of the state machine."""
        numbers = list(islice(self._changed, _MAX_CHANGES_PER_READ))
        for number in numbers:
            del self._changed[number]
        self._taken = frozenset(numbers)
        return numbers

    def __contains__(self, number: object) -> bool:
        """Whether the database must keep the job ``number``, because this reader has not seen its latest state yet.
        Always false if the reader is more than ``_MAX_UNREAD_CHANGES`` jobs behind."""
        return len(self._changed) <= _MAX_UNREAD_CHANGES and (number in self._changed or number in self._taken)

    def _more(self) -> list[JobInfo]:
        try:
            return self._jobs.take_changes(self)
        except NodeStopped:
            return []
