"""The object with which a program follows a job that it has put."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from zyre.identity import PeerId
from zyre.jobs.job import Job, begin_job
from zyre.jobs.nested_jobs import freeing_thread, pieces
from zyre.jobs.store import State
from zyre.jobs.takers import current_taker
from zyre.jobs.values import JobCancelled, JobFailed, JobInfo, JobTimeout, Result, id_of, result_of
from zyre.support.hints import Hinting
from zyre.waiting.waits import explain_wait

if TYPE_CHECKING:
    from zyre.jobs.service import GroupJobs

__all__ = ["Ticket"]


class Ticket(Hinting):
    """Stands for a job that this node has put.

        ticket.result(timeout=60)       # in a thread
        await ticket                    # in a task of asyncio or trio

    The job is done even if the program drops this object.
    """

    _hint_place = "ticket"

    __slots__ = ("__weakref__", "_group", "_kept_node", "_outcome", "id", "number", "progress")

    def __init__(self, group: GroupJobs, number: int) -> None:
        self._kept_node = group.service.host.owner()
        self._group = group
        self._outcome: Result | JobFailed | None = None
        self.number = number
        self.id = id_of(group.queue, number)
        """Identifies the job, also after a restart."""
        self.progress: Result | None = None
        """The latest progress report of the worker."""

    @property
    def info(self) -> JobInfo | None:
        """State, worker, tries and reason at this moment. None if the job is so old that it is not listed any more."""
        return self._group.info(self.number)

    @property
    def finished(self) -> bool:
        """Whether the job is done, has failed or was cancelled."""
        return self._outcome is not None

    def result(self, timeout: float | None = None) -> Result:
        """Return the result of the job, and wait for it up to ``timeout`` seconds. Raises JobFailed, JobCancelled,
        JobTimeout, NodeStopped."""
        for piece in pieces(self, timeout):
            if self._group.wait_for(self._group.finished, self._is_finished, piece):
                return self._take()
        raise self._timeout(timeout)

    async def result_async(self, timeout: float | None = None) -> Result:
        """Like ``result``, for a task of asyncio or trio."""
        for piece in pieces(self, timeout):
            if await self._group.finished.wait_async(self._is_finished, piece):
                return self._take()
        raise self._timeout(timeout)

    def __await__(self) -> Generator[Any, None, Result]:
        return self.result_async().__await__()

    def cancel(self) -> bool:
        """Cancel the job. Returns False if it has already finished."""
        return bool(self._group.cancel([self.number]))

    def retry(self) -> bool:
        """Let the job be tried again after it has failed. Returns False if it has not failed."""
        return self._group.retry(self.number)

    # -- for ``nested_jobs.pieces`` ----------------------------------------------------------------------------------

    @property
    def now(self) -> Callable[[], float]:
        """The clock for waits."""
        return self._group.service.host.now

    def explain_missing_workers(self, waited: float) -> None:
        """Log a warning if the job waits because no program works on the jobs of its group."""
        if not self.finished and not self._group.has_workers:
            self._group.service.left_out.knock(self._group.group)  # so that an unpaired worker logs the remedy, too
            explain_wait(self._timeout(waited))

    def is_in_group_of(self, job: Job) -> bool:
        """Whether this job and ``job`` are for the same workers."""
        return self._group.group == job.group.group

    @contextmanager
    def awaited_by(self, job: Job) -> Iterator[None]:
        """Note that ``job`` waits for this one, during a ``with`` block."""
        wait = object()
        self._group.add_wait(wait)
        job.group.blocked.add(wait)
        job.group.arrived.ring()  # the worker of a function may now take another job
        try:
            with freeing_thread():
                yield
        finally:
            self._group.waits.discard(wait)
            job.group.blocked.discard(wait)

    def begin_part(self, job: Job) -> Job | None:
        """Find a job that the calling thread can do while ``job`` waits for this ticket, and begin it.

        The first choice is this ticket's job, if it is in the same group and no worker has it. The second is any job of
        the caller's group for which another job waits. Returns None if there is neither.
        """
        if self.finished:
            return None
        group = self._group
        task = group.begin(self.number) if self.is_in_group_of(job) else None
        if task is None:
            group = job.group
            task = group.poll_awaited()
        return begin_job(group, task, current_taker())

    def is_stuck(self, job: Job) -> bool:
        """Whether it is a deadlock that ``job`` waits for this ticket. It is if only the node that runs ``job`` could
        do the ticket's job, and all of that node's workers are themselves waiting for results."""
        return self._group.is_alone_with(job.group) and job.group.is_blocked

    def _is_finished(self) -> bool:
        if self._outcome is None:
            self._group.check_running("jobs")
        return self._outcome is not None

    def _timeout(self, timeout: float | None) -> JobTimeout:
        return JobTimeout(timeout or 0.0, self.id, self._group.why_unfinished(self.number))

    def _take(self) -> Result:
        if isinstance(self._outcome, JobFailed):
            self._group.service.host.note_handled(self.id)
            raise self._outcome
        assert self._outcome is not None
        return self._outcome

    def reset(self) -> None:
        """Forget the outcome of the job, because it is tried again. ``GroupJobs`` calls this."""
        self._outcome = None

    def settle(self, state: int, result: bytes, peer: bytes, name: str, reason: str) -> None:
        """Store the outcome of the job. ``GroupJobs`` calls this when the job has ended."""
        if state == State.DONE:
            self._outcome = result_of(result, PeerId.parse(peer), name)
        elif state == State.FAILED:
            self._outcome = JobFailed(self.id, reason)
        elif state == State.CANCELLED:
            self._outcome = JobCancelled(self.id)

    def __repr__(self) -> str:
        return f"<Ticket {self.id}>"
