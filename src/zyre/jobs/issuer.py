"""Distributes the jobs that this node has put for one group: a state machine. The node is the issuer of these jobs.

A worker asks for jobs when it is free, and the issuer assigns the next ones to it. They belong to this worker until it
reports an outcome, returns them, or leaves. If the worker has returned them or left, the issuer gives them to another
worker. A job that fails too often stays in the list as failed, which serves as a dead-letter queue.

If a worker crashes while it runs only one job, that job has failed. If it had several, none of them has failed, and
each becomes a *suspect*, which its next worker runs alone; see ``isolation``.

Messages can be lost when a connection breaks, so both sides then repeat their handshake (HERE). The issuer asks the
worker which jobs it has (AUDIT), and assigns the missing ones again. The worker retransmits all unacknowledged
outcomes.

A worker sends nothing while a C function holds its GIL, so the node may report it as gone although it still works. Such
a worker keeps its job as long as its process is running.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from enum import Enum, auto
from itertools import islice
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import InvalidConfig
from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.function_groups import function_of
from zyre.jobs.schedule import Options, Schedule
from zyre.jobs.store import JobStore, State, StoredJob
from zyre.jobs.values import id_of, parse_id
from zyre.jobs.wire import Assignment, Outcome, Report, Row, StuckJob
from zyre.services.machine import Frames

__all__ = ["MAX_INTERRUPTIONS", "MAX_LOSSES", "Departure", "Issuer"]

MAX_LOSSES: Final = 10
"""A job fails for good once this many workers were lost while doing it, although it was never the certain cause:
the worker fell silent, or had other jobs too."""
MAX_INTERRUPTIONS: Final = 100
"""A job fails for good once this many workers were stopped in an orderly way while doing it. The job can be the cause
of that too, for example if it makes a watchdog stop each worker."""
#: A failed job can be retried only after a delay. A worker that asks during the delay gets nothing, and does not ask
#: again until the next OFFER. So while failed jobs wait, we send all workers an OFFER at this interval, in seconds.
_REOFFER_INTERVAL: Final = 2.0
#: After the issuer has restarted, or a worker has fallen silent, the worker has this many seconds to reappear.
#: Otherwise its jobs are assigned again, as after the visibility timeout of other job queues.
_WORKER_RETURN_TIMEOUT: Final = 30.0
#: Seconds before a failed job is tried again. Each further failure doubles the delay.
_FIRST_RETRY_DELAY: Final = 1.0
_MAX_RETRY_DELAY: Final = 60.0
#: A failed job should be retried on another worker. The worker on which it has failed may get it only after this many
#: additional seconds.
_SAME_WORKER_DELAY: Final = 10.0
#: When a worker asks for jobs, we check at most this many failed jobs for one whose retry delay is over. Otherwise a
#: long list of failed jobs would slow down each request.
_MAX_SCANNED_RETRIES: Final = 100
#: While jobs are running, we collect new ones for this many seconds before offering them, so that a series of quick
#: jobs needs few messages.
_OFFER_DELAY: Final = 0.002
#: At first we offer new jobs to only as many workers as there are jobs. These workers may be busy for other issuers, so
#: after this many seconds we offer the remaining jobs to all.
_OFFER_TO_ALL_DELAY: Final = 0.1
#: Outcomes are collected for this many seconds, and then acknowledged in one message.
_ACK_DELAY: Final = 0.05
#: Largest total size in bytes of the jobs in one message. A single job may be larger.
_MAX_MESSAGE_BYTES: Final = 1 << 20


class Departure(Enum):
    """How a worker has gone."""

    STOPPED = auto()
    """It has said goodbye."""
    CRASHED = auto()
    """Its connection has ended without a goodbye."""
    SILENT = auto()
    """It no longer answers, which the network can cause as well as a job."""


class _Retry(NamedTuple):
    due: float
    peer: PeerId
    """The worker on which the job has failed."""


class _Request(NamedTuple):
    """A worker's request for jobs that arrived while no job was waiting. The issuer keeps it, like a long poll, and
    answers it as soon as there is a job."""

    number: int
    wanted: int


class _Member:
    """A member of the group, and the jobs that are assigned to it."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.works = False
        """Whether the member's program takes jobs."""
        self.is_notified = False
        """Whether the member knows that jobs wait here, so that it needs no further OFFER."""
        self.slots = 1
        """Number of jobs that the worker does at the same time. These are the first ones in ``jobs``; the worker has
        not begun the others."""
        self.jobs: dict[int, int] = {}
        """The assigned jobs in order: the number of each, and the sequence number of its assignment. AUDIT requests are
        numbered from the same counter, so we can tell which jobs were assigned before a request, and must be in its
        reply."""
        self.until = NEVER
        """Deadline for the worker to return, after the issuer was restarted or the worker fell silent. If the worker
        misses it, other workers get its jobs."""
        self.size_limit: int | None = None
        """The largest job, in bytes, that the worker accepts. None unless the worker has a small memory budget."""
        self.stuck: Sequence[StuckJob] = ()
        """The cancelled jobs, also of other issuers, that still run on the worker."""
        self.is_shared = False
        """Whether the worker may have jobs that are not in ``jobs``, such as those of other issuers."""
        self.alone: int | None = None
        """The job that runs alone, according to the worker."""

    def accepts(self, job: Assignment) -> bool:
        return self.size_limit is None or len(job.content) <= self.size_limit


class Issuer:
    """The jobs of this node for one group. ``send`` takes a peer and the frames of a message, ``clock`` returns the
    time in seconds since 1970."""

    def __init__(
        self,
        group: str,
        store: JobStore,
        send: Callable[[PeerId, Frames], None],
        clock: Callable[[], float],
        now: float,
    ) -> None:
        self.group = group
        self.changed: dict[int, int] = {}
        """The new state of each job that has changed, by job number. ``GroupJobs`` collects these to notify the
        program."""
        self.progress: dict[int, bytes] = {}
        """The latest progress report of each job. ``GroupJobs`` collects these to notify the program."""
        self.waits: set[object] = set()
        """One token for each running job of this program that waits for the result of a job from this issuer."""
        self.has_put = any(count for (name, _), count in store.counts.items() if name == group)
        self.assigned = 0
        """Number of assignments so far."""
        self._store = store
        self._send = send
        self._clock = clock
        self._members: dict[PeerId, _Member] = {}
        self._owners: dict[int, PeerId] = {}
        """The worker of each assigned job."""
        self._retries: dict[int, _Retry] = {}
        self._interruptions: dict[int, int] = {}
        """For each job, how many of its ``losses`` were orderly stops of a worker and not crashes. This is not stored,
        so after a restart they count as crashes."""
        self._suspects: set[int] = set()
        """The unfinished jobs that were on a worker when it crashed."""
        self._requests: dict[PeerId, _Request] = {}
        """Open requests of free workers, the oldest first."""
        self._turn = 1
        self._next = NEVER
        self._offer_at = NEVER
        """The time at which newly put jobs are offered to workers."""
        self._offer_to_all_at = NEVER
        """The time at which the waiting jobs are offered to all workers."""
        self._stored: dict[PeerId, list[int]] = {}
        """For each worker, the jobs with an outcome that we have stored but not acknowledged yet."""
        self._ack_at = NEVER
        """The time at which the outcomes in ``_stored`` are acknowledged."""
        self._schedule = Schedule(group, store, clock(), now)
        self.restore(now)

    def restore(self, now: float) -> None:
        """Rebuild the issuer's state in memory from the database: which worker has each running job, and which jobs
        wait for a retry. Called at the start, and after the database has rolled back changes."""
        for member in self._members.values():
            member.jobs.clear()
        self._owners.clear()
        self._stored.clear()
        for number, peer in self._store.unfinished(self.group, State.RUNNING):
            if peer not in self._members:
                self._members[peer] = _Member("")
                self._members[peer].until = now + _WORKER_RETURN_TIMEOUT
                self._next = min(self._next, now + _WORKER_RETURN_TIMEOUT)
            member = self._members[peer]
            member.jobs[number] = 0
            self._owners[number] = peer
        rows = self._store.unfinished(self.group, State.RETRYING)
        self._retries = {number: _Retry(now, peer) for number, peer in rows}
        self._schedule.restore(now)
        self._plan(now)

    @property
    def waiting(self) -> int:
        """Number of jobs that wait for a worker, including those that have failed before."""
        return self._store.counts[self.group, State.WAITING] + self._store.counts[self.group, State.RETRYING]

    @property
    def workers(self) -> set[PeerId]:
        """The members that take jobs."""
        return {peer for peer, member in self._members.items() if member.works}

    @property
    def busy_workers(self) -> Collection[PeerId]:
        """The worker of each assigned job."""
        return self._owners.values()

    def describe_stuck(self) -> list[str]:
        """Describe up to three workers that are still running a cancelled job, in one sentence each."""
        stuck = (_describe_stuck(member.name, member.stuck[0]) for member in self._members.values() if member.stuck)
        return list(islice(stuck, 3))

    def explain(self, row: Row) -> Row:
        """If the job of a function waits because there is no worker, add that to its row as the reason."""
        if row.state != State.WAITING or not (function := function_of(self.group)) or self.workers:
            return row
        return row._replace(reason=f"no worker that offers the function {function!r} has been found")

    def is_worker(self, peer: PeerId) -> bool:
        return peer in self._members and self._members[peer].works

    # -- the program's side ------------------------------------------------------------------------------------------

    def put(self, content: bytes, priority: int, tries: int, now: float, options: Options | None = None) -> int:
        """Add a job, and return its number. If a job with the id in ``options`` is stored, return that one's number
        instead. Raises InvalidConfig if it has another content."""
        if options is None:
            number = self._store.put(self.group, content, priority, tries, self._clock())
        else:
            number, is_new = self._schedule.put(content, priority, tries, options, now)
            if not is_new:
                return number
            if options.delay:
                self.changed[number], self.has_put = State.SCHEDULED, True
                return number
        self.changed[number], self.has_put = State.WAITING, True
        if not self._owners:
            self._announce(now)
        elif self._offer_at == NEVER:
            self._offer_at = now + _OFFER_DELAY
        self._plan(now)
        return number

    def cancel(self, numbers: Iterable[int]) -> list[int]:
        """Cancel jobs, and return the numbers of those that were not finished. Cancelling any run of a periodic job
        ends the whole series."""
        cancelled = []
        for given in numbers:
            number = self._schedule.present_run(given)
            kept = self._find(number)
            if kept is None or kept.state >= State.DONE:
                continue
            owner = self._forget(number)
            if owner is not None:
                self._send_numbers(owner, wire.CANCEL, [number])
            self._release(number, kept.state, State.CANCELLED)
            self._schedule.periodic.discard(number)
            cancelled.append(given)
        return cancelled

    def end_periods(self) -> None:
        """Put no further runs of the periodic jobs, and cancel those that have not begun."""
        periodic, self._schedule.periodic = self._schedule.periodic, set()
        self.cancel(periodic - self._owners.keys())

    def number_of(self, id: str) -> int | None:
        """Return the number of a listed job, given its id or the one that the program has chosen."""
        with suppress(InvalidConfig):
            queue, number = parse_id(id)
            if queue == self._store.queue and self._find(number) is not None:
                return number
        return self._store.number_of(self.group, id) if id else None

    def _repeat(self, number: int, now: float) -> None:
        if (next_run := self._schedule.repeat(number, now)) is not None:
            self.changed[next_run] = State.SCHEDULED

    def retry(self, number: int, now: float) -> bool:
        """Requeue a failed job, and reset its counts of failures. Returns False if the job is not in the state
        "failed", or if its content was lost in a damaged file."""
        kept = self._find(number)
        if kept is None or kept.state != State.FAILED or self._store.assignment(number) is None:
            return False
        self._release(number, State.FAILED, State.WAITING, -kept.failures, -kept.losses)
        self._announce(now)
        return True

    # -- members -----------------------------------------------------------------------------------------------------

    def member_here(
        self, peer: PeerId, name: str, works: bool, now: float, size_limit: int | None = None, is_shared: bool = False
    ) -> None:
        """Process a member's handshake (HERE). ``works`` is true if the member takes jobs. An earlier OFFER to it may
        have been lost, so waiting jobs are offered again."""
        is_new = peer not in self._members
        member = self._member(peer)
        member.name, member.works, member.is_notified = name, works, False
        member.size_limit, member.is_shared = size_limit, is_shared
        member.stuck = ()  # the worker sends STUCK again after its HERE
        # Ask the worker which of our jobs it has. Even a new worker may still run jobs from before a partition.
        if member.jobs or (works and is_new):
            self._audit(peer)
        if works:
            self._announce(now)
        self._plan(now)

    def _member(self, peer: PeerId) -> _Member:
        """Return the record of a member from which a message has arrived. The message proves that the member is back,
        so its deadline for returning is cancelled."""
        member = self._members.setdefault(peer, _Member(""))
        member.until = NEVER
        return member

    def dismiss(self, peer: PeerId) -> None:
        """Offer no more jobs to a worker, so that its connection can close."""
        self._members[peer].works = False
        self._requests.pop(peer, None)

    def member_left(
        self, peer: PeerId, now: float, may_return: bool = False, departure: Departure = Departure.SILENT
    ) -> None:
        """Requeue the jobs of a worker that is gone.

        With ``may_return``, the worker has only fallen silent, and may still be working. It then keeps the jobs that it
        has begun, until ``member_checked`` reports whether its process is running.
        """
        self._requests.pop(peer, None)
        member = self._members.get(peer)
        if member is None:
            return
        if not may_return or not member.jobs:
            del self._members[peer]
            self._lose(peer, member, now, departure)
            return
        for number in list(member.jobs)[member.slots :]:
            self._forget(number)
            self._release(number, State.RUNNING, State.WAITING)
        member.works, member.until = False, now + _WORKER_RETURN_TIMEOUT
        self._next = min(self._next, member.until)
        self._announce(now)
        self._plan(now)

    def member_checked(self, peer: PeerId, is_running: bool | None, now: float) -> bool:
        """Handle the result of checking a silent worker's process. ``is_running`` is None if the check was
        inconclusive. Returns whether the worker keeps its jobs, and so must be checked again."""
        member = self._members.get(peer)
        if member is None or member.until == NEVER or not member.jobs:
            return False
        if is_running is False:
            del self._members[peer]
            self._lose(peer, member, now)
            return False
        member.until = now + _WORKER_RETURN_TIMEOUT
        return True

    def _lose(self, peer: PeerId, member: _Member, now: float, departure: Departure = Departure.SILENT) -> None:
        worker = member.name or peer.short
        culprit = self._only_job(member) if departure is Departure.CRASHED else None
        for place, number in enumerate(member.jobs):
            self._owners.pop(number, None)
            kept = self._find(number)
            if kept is None or kept.state != State.RUNNING:
                continue
            # Even a job that seems not to have begun is a suspect, because the worker's last reports may be lost.
            if departure is Departure.CRASHED and culprit in (None, number):
                self._suspects.add(number)
            if number == culprit:
                self._fail(peer, number, kept.failures + kept.losses, f"the worker {worker} has crashed", False, now)
            elif place >= member.slots or culprit is not None:  # the worker had not begun this job
                self._release(number, State.RUNNING, State.WAITING)
            elif departure is Departure.STOPPED:
                self._count_interruption(number, worker, now)
            else:
                self._count_loss(number, kept, worker, now, "vanished")
        member.jobs.clear()
        self._announce(now)
        self._plan(now)

    def _only_job(self, member: _Member) -> int | None:
        """Return the job that a worker was running when it ended, or None if that is not certain."""
        if member.alone in member.jobs and member.alone in self._suspects:
            return member.alone
        if len(member.jobs) != 1 or member.is_shared:
            return None
        # Without the worker's report, it may have died before the job arrived. But a job can also kill it before the
        # report has left, so we give a job the benefit of this doubt only once.
        number = next(iter(member.jobs))
        return number if number == member.alone or number in self._suspects else None

    def _count_interruption(self, number: int, worker: str, now: float) -> None:
        """Requeue a job because its worker was stopped in an orderly way, or fail it if that has happened too often."""
        count = self._interruptions[number] = self._interruptions.get(number, 0) + 1
        if count >= MAX_INTERRUPTIONS:
            reason = f"{MAX_INTERRUPTIONS} workers were stopped while they did this job"
            self._release(number, State.RUNNING, State.FAILED, losses=1, reason=reason)
            self._repeat(number, now)
        else:
            self._release(number, State.RUNNING, State.WAITING, losses=1, reason=f"the worker {worker} was stopped")

    def _count_loss(self, number: int, kept: StoredJob, worker: str, now: float, verb: str, cause: str = "") -> None:
        """Requeue a job because its worker is gone, or fail it if that has happened too often. ``verb`` is "vanished"
        or "ended", for the reason that users see."""
        cause = cause and f": {cause}"
        if kept.losses - self._interruptions.get(number, 0) + 1 >= MAX_LOSSES:
            reason = f"{MAX_LOSSES} workers have {verb} while they did this job{cause}"
            self._release(number, State.RUNNING, State.FAILED, losses=1, reason=reason)
            self._repeat(number, now)
        else:
            reason = f"the worker {worker} has {verb}{cause}"
            self._release(number, State.RUNNING, State.WAITING, losses=1, reason=reason)

    # -- messages of workers -----------------------------------------------------------------------------------------

    def want(self, peer: PeerId, request: int, count: int, slots: int, stays: bool, now: float) -> None:
        """Handle a worker's request for up to ``count`` jobs. If no job waits and ``stays`` is true, the request stays
        open like a long poll, until there is a job. The worker withdraws an open request by sending one with a
        ``count`` of 0."""
        member = self._member(peer)
        member.works, member.slots = True, max(1, slots)
        self._requests.pop(peer, None)
        if count and not self._give(peer, member, request, count, now):
            if stays:
                self._requests[peer] = _Request(request, count)
            else:
                self.turn_away(peer, request)
        self._plan(now)

    def turn_away(self, peer: PeerId, request: int) -> None:
        """Reply to a worker's request with an empty list of jobs."""
        self._send(peer, wire.encode_jobs(self.group, request, self._store.queue, False, ()))

    def _give(self, peer: PeerId, member: _Member, request: int, count: int, now: float) -> bool:
        """Assign up to ``count`` jobs to a worker. Returns False if there is none for it."""
        workers = sum(other.works for other in self._members.values())
        share = max(1, min(count, wire.MAX_JOBS_PER_MESSAGE, self.waiting // workers))
        if member.size_limit is None:
            jobs = self._choose(peer, share, workers == 1, now)
        else:
            jobs = self._choose_small(peer, member, workers == 1, now)
        if self._suspects and (suspects := [(job, state) for job, state in jobs if job.number in self._suspects]):
            job, state = suspects[0]
            jobs = [(job._replace(is_suspect=True), state)]
        member.is_notified = self._store.counts[self.group, State.WAITING] > len(jobs)
        if not jobs:
            return False
        self._turn += 1
        for job, before in jobs:
            self._assign(job.number, before, peer, member)
        assigned = [job for job, _ in jobs]
        self._send(peer, wire.encode_jobs(self.group, request, self._store.queue, member.is_notified, assigned))
        return True

    def _assign(self, number: int, before: int, peer: PeerId, member: _Member) -> None:
        self._retries.pop(number, None)
        self._store.assign(self.group, number, before, peer, member.name, self._clock())
        self.assigned += 1
        member.jobs[number] = self._turn
        self._owners[number] = peer
        self.changed[number] = State.RUNNING

    def begin(self, number: int, peer: PeerId, now: float) -> Assignment | None:
        """Assign the job ``number`` to a worker at once, ahead of the other waiting jobs, and return it. Returns None
        if the job is already assigned, has ended, or is in its retry delay."""
        kept, retry = self._find(number), self._retries.get(number)
        is_waiting = kept is not None and kept.state in (State.WAITING, State.RETRYING)
        job = self._store.assignment(number) if is_waiting and (retry is None or retry.due <= now) else None
        if kept is not None and job is not None:
            self._turn += 1
            self._assign(number, kept.state, peer, self._member(peer))
        return job

    def _choose(self, peer: PeerId, count: int, is_only: bool, now: float) -> list[tuple[Assignment, int]]:
        """Return the next jobs for a worker, with the state of each. Jobs that have failed before come first. For ten
        seconds, a failed job does not return to the worker where it has failed, unless this is the only worker."""
        found: list[tuple[Assignment, int]] = []
        for number, retry in list(islice(self._retries.items(), _MAX_SCANNED_RETRIES)):
            if len(found) == count:
                return found
            # Move the job to the end of the retry list, so that the next call checks other jobs first.
            self._retries[number] = self._retries.pop(number)
            if retry.due + (0.0 if is_only or retry.peer != peer else _SAME_WORKER_DELAY) <= now:
                job = self._store.assignment(number)
                if job is None:
                    del self._retries[number]
                elif self._members[peer].accepts(job) or not self._has_worker_for(job):
                    found.append((job, State.RETRYING))
        jobs = self._store.next(self.group, count - len(found), _MAX_MESSAGE_BYTES)
        return found + [(job, State.WAITING) for job in jobs]

    def _choose_small(self, peer: PeerId, member: _Member, is_only: bool, now: float) -> list[tuple[Assignment, int]]:
        """Choose the next job for a worker that accepts jobs only up to a certain size. Such a worker gets one job at a
        time. A job that is too large for it is left to another worker, or fails if it is too large for all workers."""
        while chosen := self._choose(peer, 1, is_only, now):
            job, state = chosen[0]
            if member.accepts(job):
                break
            reason = (
                f"it has {len(job.content):,} bytes, more than the worker {member.name} accepts: raise its "
                "Limits.unfinished_bytes (a quarter of Limits.within), or share the data with node.files"
            )
            if self._has_worker_for(job):
                self._release(job.number, state, State.RETRYING, reason=reason)
                self._retries[job.number] = _Retry(now, peer)
                self._next = now  # offer the job to the other workers at once
            else:
                self._assign(job.number, state, peer, member)
                self._fail(peer, job.number, job.tries, reason, False, now)
                self._plan(now)
        return chosen

    def _has_worker_for(self, job: Assignment) -> bool:
        return any(member.works and member.accepts(job) for member in self._members.values())

    def done(self, peer: PeerId, reports: Sequence[Report], now: float) -> None:
        """Store the outcomes that a worker reports, and schedule their acknowledgement."""
        for number, tries, outcome, content, _ in reports:
            owner = self._owners.get(number)
            if outcome == Outcome.DONE:
                self._take_result(peer, number, content, now)
            elif owner == peer:
                if outcome in (Outcome.FAILED, Outcome.FINAL):
                    reason = content.decode("utf-8", "replace")
                    self._fail(peer, number, tries, reason, outcome == Outcome.FINAL, now)
                elif outcome in (Outcome.INTERRUPTED, Outcome.EXITED):
                    self._on_ended(peer, number, tries, outcome, content.decode("utf-8", "replace"), now)
                else:
                    self._forget(number)
                    self._release(number, State.RUNNING, State.WAITING)
        self._stored.setdefault(peer, []).extend(report.number for report in reports)
        if self._ack_at == NEVER:
            self._ack_at = now + _ACK_DELAY
        if self.waiting:
            self._announce(now)
        self._plan(now)

    def _take_result(self, peer: PeerId, number: int, result: bytes, now: float) -> None:
        """Store the result of a job. The first result counts, even if the job was assigned to another worker in the
        meantime."""
        owner = self._forget(number)
        if owner == peer:
            state = State.RUNNING
        else:
            kept = self._find(number)
            if kept is None or kept.state >= State.DONE:
                return
            state = kept.state
            if owner is not None:
                self._send_numbers(owner, wire.CANCEL, [number])
        self._retries.pop(number, None)
        self._interruptions.pop(number, None)
        self._suspects.discard(number)
        name = self._members[peer].name if peer in self._members else ""
        self._repeat(number, now)
        self._store.finish(self.group, number, state, result, peer, name, self._clock())
        self.changed[number] = State.DONE

    def _fail(self, peer: PeerId, number: int, tries: int, reason: str, is_final: bool, now: float) -> None:
        kept = self._find(number)
        if kept is None or kept.failures + kept.losses != tries:
            return  # a retransmitted report of an earlier try, which was already counted
        self._forget(number)
        if is_final or kept.failures + 1 >= kept.tries:
            self._release(number, State.RUNNING, State.FAILED, failures=1, reason=reason)
            self._repeat(number, now)
            return
        self._release(number, State.RUNNING, State.RETRYING, failures=1, reason=reason)
        delay = min(_MAX_RETRY_DELAY, _FIRST_RETRY_DELAY * 2.0 ** min(kept.failures, 10))
        self._retries[number] = _Retry(now + delay, peer)

    def _on_ended(self, peer: PeerId, number: int, tries: int, outcome: int, cause: str, now: float) -> None:
        """Process the report that a worker has given up a job, because its program or task ends."""
        kept = self._find(number)
        if kept is None or kept.failures + kept.losses != tries:
            return  # a retransmitted report of an earlier try, which was already counted
        member = self._member(peer)
        worker, is_culprit = member.name or peer.short, self._only_job(member) == number
        self._forget(number)
        if outcome == Outcome.INTERRUPTED:
            self._count_interruption(number, worker, now)
            return
        self._suspects.add(number)
        if is_culprit:
            self._fail(peer, number, tries, f"the worker {worker} has ended{cause and ': '}{cause}", False, now)
        else:
            member.is_shared = True  # or else the last job that it reports would seem to be its only one
            self._count_loss(number, kept, worker, now, "ended", cause)

    def on_alone(self, peer: PeerId, number: int | None) -> None:
        """Note which job a worker runs alone. ``number`` is None if another job has begun beside it."""
        self._member(peer).alone = number if number is not None and self._owners.get(number) == peer else None

    def on_stuck(self, peer: PeerId, jobs: Sequence[StuckJob]) -> None:
        """Process a worker's list of cancelled jobs that are still running. For our own jobs among them, store the
        source line that they are executing as their ``reason``."""
        member = self._member(peer)
        known, member.stuck = member.stuck, jobs
        for job in jobs:
            kept = self._find(job.number) if job.queue == self._store.queue and job not in known else None
            if kept is not None and kept.state == State.CANCELLED:
                self._store.set_reason(self.group, job.number, kept.state, f"its function ran on, in {job.place}")

    def held(self, peer: PeerId, turn: int, numbers: Collection[int], now: float) -> None:
        """Process a worker's list of the jobs that it has, which is its reply to our AUDIT with the sequence number
        ``turn``. Jobs that the worker should have, but does not list, are requeued. If it lists a job that is not
        assigned to it, we assign the job to it if the job is still waiting, and otherwise tell it to drop the job."""
        member = self._member(peer)
        held = set(numbers)
        is_complete = len(numbers) < wire.MAX_JOBS_PER_MESSAGE  # a full message may have been truncated
        lost = [number for number, since in member.jobs.items() if since < turn and number not in held]
        for number in lost if is_complete else ():
            self._forget(number)  # the assignment was lost in flight, or the worker was restarted
            self._release(number, State.RUNNING, State.WAITING)
        unknown = []
        for number in held - member.jobs.keys():
            kept = self._find(number)
            if kept is not None and kept.state in (State.WAITING, State.RETRYING):
                self._assign(number, kept.state, peer, member)  # the worker was unreachable, and still does this job
            elif self._owners.get(number) != peer:
                unknown.append(number)
        if unknown:
            self._send_numbers(peer, wire.CANCEL, unknown)
        self._announce(now)
        self._plan(now)

    def on_progress(self, peer: PeerId, number: int, content: bytes) -> None:
        """Keep a progress report for the program, if it comes from the job's current worker."""
        if self._owners.get(number) == peer:
            self.progress[number] = content
            self.changed[number] = State.RUNNING

    # -- timers ------------------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(self._next, self._offer_at, self._offer_to_all_at, self._ack_at, self._schedule.next_timeout)

    def handle_timeout(self, now: float) -> None:
        """Run the timers that are due: offer waiting jobs, acknowledge outcomes, and requeue the jobs of workers that
        have not returned."""
        if self._schedule.next_timeout <= now:
            while (number := self._schedule.take_due(now)) is not None:
                self._release(number, State.SCHEDULED, State.WAITING)
            self._announce(now)
        if self._offer_at <= now:
            self._offer_at = NEVER
            self._announce(now)
        if self._offer_to_all_at <= now:
            self._offer_to_all_at = NEVER
            self._announce(now, to_all=True)
        if self._ack_at <= now:
            self._ack_at = NEVER
            stored, self._stored = self._stored, {}
            for peer, numbers in stored.items():
                self._send_numbers(peer, wire.CONFIRM, numbers)
        if self._next > now:
            return
        for peer, member in list(self._members.items()):
            member.is_notified = False
            if member.until <= now:
                self._members.pop(peer)
                self._lose(peer, member, now)
        self._announce(now)
        self._next = min((member.until for member in self._members.values()), default=NEVER)
        self._plan(now)

    def _plan(self, now: float) -> None:
        """Plan the next timeout, if failed jobs wait for another try."""
        if self._retries:
            due = min(retry.due for retry in islice(self._retries.values(), _MAX_SCANNED_RETRIES))
            self._next = min(self._next, due if due > now else now + _REOFFER_INTERVAL)

    def _audit(self, peer: PeerId) -> None:
        """Ask a worker which of our jobs it has. ``held`` compares the reply with the jobs that were assigned before
        this request."""
        self._turn += 1
        self._send(peer, (wire.begin(wire.AUDIT, self.group, self._turn.to_bytes(4, "big")),))

    def add_wait(self, wait: object) -> None:
        """Note that a running job waits for one of ours. A worker whose job is waiting for a result can do another job
        meanwhile, but only one that is offered with the flag AWAITED. So we repeat our earlier offers with that
        flag."""
        is_first = not self.waits
        self.waits.add(wait)
        if is_first and self._store.counts[self.group, State.WAITING]:
            for peer in [peer for peer, member in self._members.items() if member.is_notified]:
                self._offer(peer)

    def _offer(self, peer: PeerId) -> None:
        flags = bytes((wire.Flag.AWAITED,)) if self.waits else b""
        self._send(peer, (wire.begin(wire.OFFER, self.group, flags),))

    def _announce(self, now: float, to_all: bool = False) -> None:
        """Give waiting jobs to workers with an open request, then send OFFER to other workers.

        Unless ``to_all`` is true, no more workers get an offer than there are jobs. If a failed job is due, all get
        one, because that job should go to a different worker than before.
        """
        has_retries = any(retry.due <= now for retry in islice(self._retries.values(), _MAX_SCANNED_RETRIES))
        waiting = self._store.counts
        place = self.group, State.WAITING
        for peer, request in list(self._requests.items()):
            if not has_retries and not waiting[place]:
                return
            if self._give(peer, self._members[peer], *request, now):
                del self._requests[peer]
        left = len(self._members) if has_retries or (to_all and waiting[place]) else waiting[place]
        if not left:
            return
        others = [(peer, member) for peer, member in self._members.items() if member.works and not member.is_notified]
        others.sort(key=lambda other: bool(other[1].jobs))  # idle workers first
        if len(others) > left and self._offer_to_all_at == NEVER:
            self._offer_to_all_at = now + _OFFER_TO_ALL_DELAY
        for peer, member in others[:left]:
            member.is_notified = True
            self._members[peer] = self._members.pop(peer)  # round robin: next time, others come first
            self._offer(peer)

    # -- the stored jobs ---------------------------------------------------------------------------------------------

    def _find(self, number: int) -> StoredJob | None:
        """Return the state of a job. None if this group has no such job."""
        kept = self._store.find(number)
        return kept if kept is not None and kept.group == self.group else None

    def _forget(self, number: int) -> PeerId | None:
        """Take a job away from its worker, and return the worker."""
        owner = self._owners.pop(number, None)
        if owner is not None and owner in self._members:
            member = self._members[owner]
            member.jobs.pop(number, None)
            if member.alone == number:
                member.alone = None
        return owner

    def _release(
        self, number: int, before: int, after: int, failures: int = 0, losses: int = 0, reason: str | None = None
    ) -> None:
        self._retries.pop(number, None)
        if after >= State.DONE:
            self._interruptions.pop(number, None)
            self._suspects.discard(number)
        time = self._clock()
        self._store.release(self.group, number, before, after, time, failures, losses, reason)
        self.changed[number] = after

    def _send_numbers(self, peer: PeerId, kind: int, numbers: Sequence[int]) -> None:
        for part in wire.batches(numbers):
            self._send(peer, (wire.begin(kind, self.group, wire.pack_numbers(part)),))


def _describe_stuck(worker: str, job: StuckJob) -> str:
    return f"the worker {worker} still runs the cancelled job {id_of(job.queue, job.number)}, in {job.place}"
