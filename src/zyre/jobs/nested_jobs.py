"""Lets a job wait for the results of other jobs without a deadlock.

If all workers of a group wait for such results, none is left to do the other jobs. So a worker in ``Jobs.work`` helps
out: while its function waits for a job that no worker has begun, the function is called recursively with that job. Jobs
of two groups can wait for each other, too, so the worker also takes any job of its own group for which another job
waits.

A ``for`` loop over the jobs has no function that we could call. There, the deadlock raises an error that says what to
do.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary, ref

from zyre.errors import UsageError
from zyre.jobs.function_groups import function_of
from zyre.requests.cancellation import begun_job, called_jobs
from zyre.requests.nested_requests import current_call
from zyre.support.deadline import deadline_of, seconds_until
from zyre.waiting.waits import SILENCE

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.jobs.job import Job
    from zyre.jobs.ticket import Ticket

__all__ = ["begun", "called", "doing", "freeing_thread", "pieces", "running_job"]

#: While a job waits for another one, it checks at this interval, in seconds, whether it can do that job itself. The
#: other job may have been requeued after a failure.
_POLL_INTERVAL: Final = 1.0
#: If no other worker could do the awaited job, we report a deadlock only after this many seconds, because a worker may
#: just be starting.
_DEADLOCK_TIMEOUT: Final = 5.0

begun: Final[ContextVar[ref[Job] | None]] = begun_job
"""The job that this thread or task has begun last."""
doing: Final[ContextVar[Callable[[Job], object] | None]] = ContextVar("zyre_work", default=None)
"""In a thread that runs ``Jobs.work``, a function that does one job and reports its outcome. None elsewhere."""
called: Final[WeakValueDictionary[tuple[PeerId, int], Job]] = called_jobs
"""The jobs that run as calls of a function, by the node and the id of the call."""


def _latest_job() -> Job | None:
    if (serving := current_call.get()) is not None:
        calls, call = serving
        if call.request.peer == calls.identity and (job := called.get((calls.identity, call.id))) is not None:
            return job
    reference = begun.get()
    return None if reference is None else reference()


@contextmanager
def freeing_thread() -> Iterator[None]:
    """During a ``with`` block, the call that this thread serves does not count against ``Limits.service_threads``."""
    if (call := current_call.get()) is None:
        yield
        return
    call[0].count_wait(call[1], +1)
    try:
        yield
    finally:
        call[0].count_wait(call[1], -1)


def running_job() -> Job | None:
    """The job that this thread or task is doing."""
    job = _latest_job()
    return None if job is None or job.ended else job


def pieces(ticket: Ticket, timeout: float | None) -> Iterator[float | None]:
    """Split the wait for a ticket's result into shorter waits, and yield the timeout for each.

    If the calling thread is itself doing a job, it does awaited jobs between these waits. Raises UsageError if no
    worker could ever do the awaited job.
    """
    reference, job = begun.get(), _latest_job()
    # If the job that this thread took last is the very one that it waits for, it must have handed that job to another
    # thread. So treat this thread as not doing any job.
    if job is not None and job.id == ticket.id:
        job = None
    if job is None or job.ended or timeout == 0:
        if timeout is None:
            yield SILENCE
            ticket.explain_missing_workers(SILENCE)
        yield timeout
        return
    now = ticket.now
    began, deadline = now(), deadline_of(now, timeout)
    function = doing.get()
    with ticket.awaited_by(job):
        while True:
            if function is not None:
                part = ticket.begin_part(job)
                if part is not None:
                    function(part)
                    begun.set(reference)
                    yield 0.0
                    if deadline is None or now() < deadline:
                        continue
            elif now() - began > _DEADLOCK_TIMEOUT and ticket.is_in_group_of(job) and ticket.is_stuck(job):
                remedy = "Put such jobs into a group with other workers, or use jobs.work(function), which does them"
                if function_of(job.group.group):
                    remedy = "Start another worker, or offer the function without at_once="
                error = UsageError(
                    f"this job waits for the job {ticket.id} of its own group, and no other worker is there to do it. "
                    + remedy
                )
                job.fail(error, retry=False)
                raise error
            left = seconds_until(now, deadline)
            yield _POLL_INTERVAL if left is None else min(left, _POLL_INTERVAL)
            if left == 0.0:
                return
