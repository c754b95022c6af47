"""Does the jobs of one group: a state machine. The nodes that have put the jobs are their issuers.

While the program waits for a job, the worker asks the issuers that have offered jobs, round robin. If jobs take only a
moment, it prefetches several, so that the program need not wait for a round trip each time. If one of them then takes
longer, the worker returns the prefetched jobs behind it, so that other workers get them.

The worker keeps each outcome until the issuer has acknowledged it, even across a restart of the issuer.
"""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.isolation import Isolation
from zyre.jobs.stuck_jobs import StuckJobs
from zyre.jobs.values import id_of
from zyre.jobs.wire import Assignment, Outcome, Report
from zyre.services.machine import Frames
from zyre.services.meeting.in_flight import RECHECK_INTERVAL, InFlight, Overdue, Verdict

if TYPE_CHECKING:
    from zyre.jobs.takers import Taker

__all__ = ["Task", "Worker"]

#: If jobs are quick, a worker prefetches about this many seconds of work, but at most ``_MAX_PREFETCH_JOBS`` jobs.
_PREFETCH_SECONDS: Final = 0.02
_MAX_PREFETCH_JOBS: Final = 256
#: If the program takes no job for this many seconds, the prefetched jobs are returned to their issuers, so that they
#: don't wait behind a long job.
_PREFETCH_RETURN_DELAY: Final = 0.1
#: If an issuer does not reply to a WANT within this many seconds, we assume that it is too busy, and ask another. We
#: wait longer if the reply may still be in flight on a slow link: otherwise we would get two jobs, and have to return
#: one.
_REPLY_TIMEOUT: Final = 2.0
#: After ``get_nowait`` has found no job, the program will probably ask again. So for this many seconds, we fetch a job
#: for it as if it were waiting.
_POLL_GRACE_PERIOD: Final = 2.0
#: Results for issuers that are gone are kept in case these return. Above this many bytes in total, the oldest are
#: dropped.
_MAX_UNACKED_BYTES: Final = 64 << 20
#: Largest result that shares a message with others.
_MAX_SHARED_BYTES: Final = 1024


class Task:
    """A job that this node does."""

    __slots__ = (
        "begun",
        "content",
        "is_cancelled",
        "is_over",
        "is_suspect",
        "name",
        "number",
        "peer",
        "queue",
        "taker",
        "takes_late_result",
        "tries",
        "turn",
    )

    def __init__(self, peer: PeerId, name: str, queue: bytes, job: Assignment) -> None:
        self.peer = peer
        """The issuer, which is the node that has put the job."""
        self.name = name
        self.queue = queue
        self.number, self.tries, self.content, self.is_suspect = job
        self.begun = 0.0
        self.is_cancelled = False
        self.is_over = False
        """Whether the program has reported an outcome, or has dropped the job."""
        self.takes_late_result = False
        """Whether a later ``done`` still sends its result, although we have already reported the job as failed or
        interrupted."""
        self.taker: Taker | None = None
        """The thread or task that does the job. ``turn`` records which of its requests got this job."""
        self.turn = 0


class _Request(NamedTuple):
    number: int
    peer: PeerId
    until: float
    overdue: Overdue | None = None


class Worker:
    """The work of this node for one group. ``send`` takes a peer and the frames of a message."""

    def __init__(
        self,
        group: str,
        queue: bytes,
        send: Callable[[PeerId, Frames], None],
        transit: InFlight | None = None,
        isolation: Isolation | None = None,
    ) -> None:
        self._isolation = isolation or Isolation()
        self._isolation.workers.append(self)
        self._transit = transit or InFlight()
        self.group = group
        self.works = False
        """Whether the program has ever asked for a job."""
        self.readers = 0
        """Number of the program's threads and tasks that wait for a job."""
        self.own_limit: int | None = None
        """The largest job or result, in bytes, that this node accepts. None unless the node has a small memory
        budget."""
        self.size_limits: dict[PeerId, int] = {}
        """The largest job or result, in bytes, that each member accepts. Only members with a small limit are listed."""
        self.warnings: list[str] = []
        """Warnings for ``GroupJobs`` to collect and log."""
        self._is_ending = False
        self.stuck = StuckJobs(self.warnings.append)
        self._send = send
        self._own_queue = queue
        """The id of this node's own queue of jobs."""
        self._members: dict[PeerId, str] = {}
        self._offers: dict[PeerId, None] = {}
        """Issuers with waiting jobs. The first one is asked next."""
        self._awaited: set[PeerId] = set()
        """Issuers with jobs for which other jobs wait."""
        self._queue: deque[Task] = deque()
        self._tasks: dict[tuple[PeerId, int], Task] = {}
        """The jobs that the program has begun."""
        self._reports: dict[tuple[PeerId, int], Report] = {}
        """Outcomes of jobs that their issuers have not acknowledged yet."""
        self._request: _Request | None = None
        self._requests = 0
        self._home: PeerId | None = None
        """The issuer of this worker's latest job. An idle worker leaves a request open there, like a long poll, so that
        the next job comes without an OFFER and a round trip."""
        self._asks_home = False
        """Whether a long poll at ``_home`` is open."""
        self._mean_duration = _PREFETCH_SECONDS
        """Moving average of the duration of jobs, in seconds. It decides how many jobs are prefetched."""
        self._taken = 0.0
        """The time at which the program took its last job."""
        self._polls_until = NEVER
        """The time until which a program that polls is counted in ``readers``; NEVER if there is none."""

    # -- the program's side ------------------------------------------------------------------------------------------

    @property
    def has_jobs(self) -> bool:
        """Whether a job is here that the program may begin."""
        if not self._queue:
            return False
        # An isolation must not hold up a job for which a running job waits.
        return self._isolation.may_begin(self._queue[0]) or self._queue[0].peer in self._awaited

    def end(self) -> list[Task]:
        """Ask for no more jobs, because the node is about to stop. Returns those that the program has begun."""
        self._is_ending = True
        self._stop_asking_home()
        return list(self._tasks.values())

    def wait(self, change: int, now: float) -> None:
        """Add ``change``, 1 or -1, to the number of threads and tasks that wait for a job."""
        self.readers += change
        if not self.readers:
            self._stop_asking_home()
        if not self.works:
            self.works = True
            self.repeat_handshakes()
        self.ask(now)

    def take(self, now: float, is_waiting: bool) -> Task | None:
        """Return the next job, if one is here. ``is_waiting`` is true if the caller has registered itself with
        ``wait(1)``."""
        if not self.has_jobs:
            return None
        task = self._queue.popleft()
        self._isolation.note_begin(task, self, is_quick=self._mean_duration < _PREFETCH_SECONDS)
        task.begun = self._taken = now
        self._tasks[task.peer, task.number] = task
        self.readers -= is_waiting
        self.ask(now)
        return task

    def begin(self, peer: PeerId, name: str, job: Assignment, now: float) -> Task:
        """Record that the program begins a job that this node has put and assigned to itself, and return its
        ``Task``."""
        task = self._tasks[peer, job.number] = Task(peer, name, self._own_queue, job)
        task.begun = now
        return task

    def is_busy_with(self, count: int) -> bool:
        """Whether the program has at most ``count`` unfinished jobs, and none of its threads and tasks is waiting for a
        new one."""
        return not self.readers and len(self._tasks) <= count

    def poll(self, now: float) -> Task | None:
        """Return the next job for a program that does not wait. If none is here, ask for one, so that a later call
        finds it."""
        is_counted = self._polls_until != NEVER
        task = self.take(now, is_counted)
        self._polls_until = NEVER if task is not None else now + _POLL_GRACE_PERIOD
        if task is None and not is_counted:
            self.wait(1, now)
        return task

    def poll_awaited(self, now: float) -> Task | None:
        """Like ``poll``, for a thread that is doing a job and waits for the result of another one. It gets only jobs
        that are themselves awaited, because doing those can break a circular wait."""
        peer = next((peer for peer in self._offers if peer in self._awaited), None)
        if peer is None and not (self._queue and self._queue[0].peer in self._awaited):
            return None
        if peer is not None:
            self._offers = {peer: None, **self._offers}  # ask this issuer first
        return self.poll(now)

    def finish(self, task: Task, outcome: int, content: bytes, now: float) -> bool:
        """Report the outcome of a job. Returns False if the job was cancelled."""
        report = self._note_outcome(task, outcome, content, now)
        if report is not None and task.peer in self._members:
            self._send_report(task.peer, report)
        return report is not None

    def finish_all(self, results: Sequence[tuple[Task, bytes]], now: float) -> None:
        """Report the results of several jobs. Small ones for the same issuer share a message."""
        shared: dict[PeerId, list[Report]] = {}
        for task, content in results:
            if len(content) > _MAX_SHARED_BYTES or task.peer in self.size_limits or task.peer not in self._members:
                self.finish(task, Outcome.DONE, content, now)
            elif (report := self._note_outcome(task, Outcome.DONE, content, now)) is not None:
                shared.setdefault(task.peer, []).append(report)
        for peer, reports in shared.items():
            for part in wire.batches(reports):
                self._send(peer, wire.encode_done(self.group, part))

    def _note_outcome(self, task: Task, outcome: int, content: bytes, now: float) -> Report | None:
        """Keep an outcome until its issuer acknowledges it. Returns None if the job was cancelled."""
        # Check that this very ``Task`` object is still registered. It may have been cancelled, and a later try of the
        # same job may now be registered under the same number.
        if self._tasks.get((task.peer, task.number)) is task:
            del self._tasks[task.peer, task.number]
        elif not (task.takes_late_result and outcome == Outcome.DONE):
            return None
        duration = now - task.begun
        self._mean_duration = duration if duration > _PREFETCH_SECONDS else 0.9 * self._mean_duration + 0.1 * duration
        if outcome in (Outcome.INTERRUPTED, Outcome.EXITED):
            self._mean_duration = (
                _PREFETCH_SECONDS  # Stop prefetching, or this worker would get the same job again while it shuts down.
            )
        report = self._reports[task.peer, task.number] = Report(task.number, task.tries, outcome, content, task.queue)
        if task.peer not in self._members:
            self._limit_reports()
        return report

    def report_progress(self, task: Task, content: bytes) -> bool:
        """Send a progress report. Returns False if the job was cancelled."""
        if self._tasks.get((task.peer, task.number)) is not task:
            return False
        self._send(task.peer, (wire.begin(wire.PROGRESS, self.group, task.number.to_bytes(8, "big")), content))
        return True

    def ask(self, now: float) -> None:
        """Ask an issuer for jobs, if the program needs some."""
        ahead = (
            min(_MAX_PREFETCH_JOBS, int(_PREFETCH_SECONDS / max(self._mean_duration, 1e-6)))
            if self._mean_duration < _PREFETCH_SECONDS
            else 0
        )
        wanted = self.readers + ahead - len(self._queue)
        if self._request is not None or self._is_ending or wanted <= (ahead // 2 if self._queue else 0):
            return
        if self._isolation.suspects:
            peer = next((peer for peer in self._offers if peer in self._awaited), None)
        else:
            peer = next(iter(self._offers), None)
        if peer is not None:
            self._offers[peer] = self._offers.pop(peer)
            self._want(peer, wanted)
            self._request = _Request(self._requests, peer, now + _REPLY_TIMEOUT)
        elif self._home in self._members and self.readers and not (self._asks_home or self._isolation.suspects):
            self._want(self._home, wanted, wire.Flag.STAYS)
            self._asks_home = True

    def _want(self, peer: PeerId, count: int, flags: int = 0) -> None:
        self._requests = (self._requests + 1) % (1 << 32)
        if peer == self._home:
            self._asks_home = False  # the new request replaces the open one at this issuer
        slots = max(1, self.readers + len(self._tasks))
        fields = struct.pack(">IHHB", self._requests, min(count, 0xFFFF), min(slots, 0xFFFF), flags)
        self._send(peer, (wire.begin(wire.WANT, self.group, fields),))

    def _stop_asking_home(self) -> None:
        """Withdraw the request for jobs that we have left open (a long poll) at the issuer ``_home``. Called when the
        program has got a job elsewhere, or has stopped waiting."""
        if self._asks_home and self._home in self._members:
            self._want(self._home, 0)
        self._asks_home = False

    # -- for ``Isolation`` ------------------------------------------------------------------------------------------

    @property
    def issuers(self) -> set[PeerId]:
        """The issuers of the jobs that are here."""
        return {task.peer for task in (*self._queue, *self._tasks.values())}

    @property
    def is_running(self) -> bool:
        """Whether the program has begun a job that has no outcome yet."""
        return bool(self._tasks)

    def has(self, task: Task) -> bool:
        """Whether a job is running here, or waits to begin."""
        return self._tasks.get((task.peer, task.number)) is task or task in self._queue

    def follow_isolation(self, suspect: Task | None, now: float) -> None:
        """Let ``suspect`` be the next job, and withdraw the open request for others. With None, ask for jobs again."""
        if suspect is None:
            self.ask(now)
            return
        self._stop_asking_home()
        if suspect in self._queue:
            self._queue.remove(suspect)
            self._queue.appendleft(suspect)

    def report_alone(self, task: Task, *, is_alone: bool) -> None:
        numbers = wire.pack_numbers([task.number] if is_alone else [])
        self._send(task.peer, (wire.begin(wire.ALONE, self.group, numbers),))

    def repeat_handshakes(self) -> None:
        for peer in self._members:
            self.send_handshake(peer)

    # -- members -----------------------------------------------------------------------------------------------------

    def send_handshake(self, peer: PeerId, asks: bool = False) -> None:
        """Send a member our handshake (HERE), which says whether we take jobs. With ``asks``, it must reply with its
        own."""
        flags = (wire.Flag.WORKS if self.works else 0) | (wire.Flag.ASKS if asks else 0)
        flags |= wire.Flag.SHARED if self._isolation.is_shared else 0
        size = b"" if self.own_limit is None else self.own_limit.to_bytes(4, "big")
        self._send(peer, (wire.begin(wire.HERE, self.group, bytes((flags,)) + self._own_queue + size),))
        if stuck := self.stuck.jobs:
            self._send(peer, wire.encode_stuck(self.group, stuck))

    def retransmit(self, peer: PeerId, now: float) -> None:
        """After messages were lost, repeat the handshake with a member, and retransmit our request and our
        unacknowledged outcomes."""
        self.send_handshake(peer, asks=True)
        self._report(peer)
        if self._request is not None and self._request.peer == peer:
            self._request = None
        if peer == self._home:
            self._asks_home = False
        self.ask(now)

    def member_here(self, peer: PeerId, name: str, queue: bytes) -> None:
        """Process a member's handshake (HERE). If the member is new or has returned, retransmit the unacknowledged
        outcomes of its jobs. ``queue`` is the id of its current queue."""
        self._forget_other_lists(peer, queue)
        is_new = peer not in self._members
        self._members[peer] = name
        if is_new:
            self._report(peer)
            if self.works:
                # Repeat our handshake: when we first sent it, the program may not have been taking jobs yet.
                self.send_handshake(peer)

    def _forget_other_lists(self, peer: PeerId, queue: bytes) -> None:
        """Cancel an issuer's jobs from any other queue than ``queue``. If an issuer restarts without its stored jobs,
        it gets a new queue id, and numbers its jobs from 1 again. It would then mistake our old results for those of
        its new jobs."""
        tasks = (*self._queue, *self._tasks.values())
        old = [task.number for task in tasks if task.peer == peer and task.queue != queue]
        reports = (report for (issuer, _), report in self._reports.items() if issuer == peer)
        old += [report.number for report in reports if report.queue != queue]
        if old:
            self.cancel(peer, old)

    def member_left(self, peer: PeerId, now: float) -> None:
        """Forget the jobs of an issuer that is gone, except for those that have begun. When the issuer returns, it
        assigns the forgotten jobs again."""
        self._members.pop(peer, None)
        self._offers.pop(peer, None)
        self.size_limits.pop(peer, None)
        self._awaited.discard(peer)
        if peer == self._home:
            self._asks_home = False
        self._queue = deque(task for task in self._queue if task.peer != peer)
        if self._request is not None and self._request.peer == peer:
            self._request = None
        self._limit_reports()
        self.ask(now)

    # -- messages of issuers -----------------------------------------------------------------------------------------

    def offer(self, peer: PeerId, now: float, is_awaited: bool = False) -> None:
        """Process an OFFER, with which an issuer announces waiting jobs. ``is_awaited`` is true if running jobs are
        blocked on them."""
        (self._awaited.add if is_awaited else self._awaited.discard)(peer)
        self._offers.setdefault(peer)
        self.ask(now)

    def assign(
        self, peer: PeerId, request: int, queue: bytes, has_more: bool, jobs: Sequence[Assignment], now: float
    ) -> None:
        """Take the jobs that an issuer has assigned to this node."""
        if self._request is not None and (self._request.peer, self._request.number) == (peer, request):
            self._request = None
        if not self._queue:
            self._taken = now
        if peer == self._home:
            self._asks_home = False
        elif jobs:
            self._stop_asking_home()
            self._home = peer
        known = {(task.peer, task.number): task for task in self._queue} | self._tasks
        for job in jobs:
            key = peer, job.number
            report = self._reports.get(key)
            if key in known:
                known[key].tries = job.tries
            # We have already done this job, but our report was lost, so retransmit it.
            elif report is not None and report.outcome == Outcome.DONE:
                self._send_report(peer, report)
            else:
                self._reports.pop(key, None)
                self._queue.append(task := Task(peer, self._members.get(peer, ""), queue, job))
                if task.is_suspect:
                    self._isolation.suspects[task] = self
        self._isolation.note_assignment()
        if has_more:
            self._offers.setdefault(peer)
        else:
            self._offers.pop(peer, None)
        self.ask(now)

    def confirm(self, peer: PeerId, numbers: Sequence[int]) -> None:
        """Forget outcomes that the issuer has stored."""
        for number in numbers:
            self._reports.pop((peer, number), None)

    def cancel(self, peer: PeerId, numbers: Sequence[int]) -> None:
        """Cancel jobs. The program notices this when it checks ``Job.cancelled``, or reports an outcome."""
        for number in numbers:
            self._reports.pop((peer, number), None)
            task = self._tasks.pop((peer, number), None)
            if task is not None:
                task.is_cancelled = True
                self.stuck.cancelled.append(task)
        gone = set(numbers)
        self._queue = deque(task for task in self._queue if task.peer != peer or task.number not in gone)

    def audit(self, peer: PeerId, turn: int) -> None:
        """Reply to an AUDIT with the list of the issuer's jobs that this node has. ``turn`` is the request's sequence
        number. Unacknowledged outcomes are retransmitted first, so that the issuer does not take their jobs for
        lost."""
        self._report(peer)
        numbers = [task.number for task in (*self._queue, *self._tasks.values()) if task.peer == peer]
        numbers += [
            report.number
            for (issuer, _), report in self._reports.items()
            if issuer == peer and report.outcome == Outcome.DONE
        ]
        fields = turn.to_bytes(4, "big") + wire.pack_numbers(numbers[: wire.MAX_JOBS_PER_MESSAGE])
        self._send(peer, (wire.begin(wire.HELD, self.group, fields),))

    def _report(self, peer: PeerId) -> None:
        """Retransmit all unacknowledged outcomes to an issuer."""
        for (issuer, _), report in self._reports.items():
            if issuer == peer:
                self._send_report(peer, report)

    def _send_report(self, peer: PeerId, report: Report) -> None:
        if report.outcome == Outcome.DONE and len(report.content) > self.size_limits.get(peer, len(report.content)):
            report = self._reports[peer, report.number] = self._too_large(report)
        self._send(peer, wire.encode_done(self.group, [report]))

    def _too_large(self, report: Report) -> Report:
        """Replace a result that is too large for its issuer by a final failure that explains the problem."""
        reason = (
            f"its result has {len(report.content):,} bytes, more than its issuer accepts: raise the issuer's "
            "Limits.unfinished_bytes (a quarter of Limits.within), or send the result with node.files"
        )
        self.warnings.append(f"the job {id_of(report.queue, report.number)} has failed: {reason}")
        return report._replace(outcome=Outcome.FINAL, content=reason.encode("utf-8", "replace"))

    def _limit_reports(self) -> None:
        """Drop the oldest results for issuers that are gone, if they take too much memory."""
        absent = [key for key in self._reports if key[0] not in self._members]
        size = sum(len(self._reports[key].content) for key in absent)
        for key in absent:
            if size <= _MAX_UNACKED_BYTES:
                break
            size -= len(self._reports.pop(key).content)

    # -- timers ------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        answer = NEVER if self._request is None else self._request.until
        has_surplus = len(self._queue) > self.readers
        surplus = self._taken + _PREFETCH_RETURN_DELAY if has_surplus else NEVER
        return min(answer, surplus, self._polls_until)

    def handle_timeout(self, now: float) -> None:
        """Return jobs that have waited for too long, and stop waiting for issuers that do not answer."""
        if self._polls_until <= now:
            self._polls_until = NEVER
            self.wait(-1, now)
        if len(self._queue) > self.readers and self._taken + _PREFETCH_RETURN_DELAY <= now:
            self._return_jobs()
        if self._request is not None and self._request.until <= now:
            self._on_overdue(self._request, now)
        self.ask(now)

    def check_stuck(self, elapsed: float) -> None:
        """Check the cancelled jobs for the watchdog, and tell the members if the list of stuck ones has changed."""
        if self.stuck.check(elapsed):
            for peer in self._members:
                self._send(peer, wire.encode_stuck(self.group, self.stuck.jobs))

    def _on_overdue(self, request: _Request, now: float) -> None:
        overdue = request.overdue or Overdue(self._transit, request.peer, now)
        if overdue.judge(now) is Verdict.SLOW:
            self._request = request._replace(until=now + RECHECK_INTERVAL, overdue=overdue)
        else:
            # Stop asking this issuer. If it still has jobs, its late reply will say so, and we ask it again.
            self._offers.pop(request.peer, None)
            self._request = None

    def _return_jobs(self) -> None:
        """Return the jobs that have not begun, except for those that waiting threads and tasks are about to take."""
        self._mean_duration = _PREFETCH_SECONDS
        tasks = [self._queue.pop() for _ in range(len(self._queue) - self.readers)]
        for peer in dict.fromkeys(task.peer for task in tasks):
            reports = [Report(task.number, task.tries, Outcome.RETURNED, b"") for task in tasks if task.peer == peer]
            self._send(peer, wire.encode_done(self.group, reports))
