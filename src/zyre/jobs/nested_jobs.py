"""Lets a job wait for the results of other jobs.

If all workers of a group wait for such results, none is left to do the other jobs. So a function that ``Jobs.work`` has
called does them itself: while it waits for a job that no worker has begun, the function is called for that job. Jobs of
two groups can wait for each other, too. So the function is also called for jobs of its group for which other jobs wait.

A loop over the jobs has no such function. There, an error says what to do.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final
from weakref import ref

from zyre.errors import UsageError
from zyre.support.deadline import deadline_of, seconds_until
from zyre.waiting.waits import SILENCE

if TYPE_CHECKING:
    from zyre.jobs.job import Job
    from zyre.jobs.ticket import Ticket

__all__ = ["begun", "doing", "pieces"]

#: Seconds between two looks at a job for which another one waits. A worker may have failed, so that it waits again.
_LOOK: Final = 1.0
#: Seconds after which a job that no other worker could do is an error. Another worker may just be starting.
_PATIENCE: Final = 5.0

begun: Final[ContextVar[ref[Job] | None]] = ContextVar("zyre_job", default=None)
"""The job that this thread or task has begun last."""
doing: Final[ContextVar[Callable[[Job], object] | None]] = ContextVar("zyre_work", default=None)
"""In a thread that runs ``Jobs.work``: does a job, and reports its outcome."""


def pieces(ticket: Ticket, timeout: float | None) -> Iterator[float | None]:
    """Divide the wait for a result into pieces, and yield the longest duration of each. Between them, do other jobs if
    this thread is doing a job itself. Raises UsageError if the awaited job could never be done."""
    reference = begun.get()
    job = None if reference is None else reference()
    if job is not None and job.id == ticket.id:  # this thread has handed the job to another one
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
            elif now() - began > _PATIENCE and ticket.is_in_group_of(job) and ticket.is_stuck(job):
                error = UsageError(
                    f"this job waits for the job {ticket.id} of its own group, and no other worker is there to do it. "
                    "Put such jobs into a group with other workers, or use jobs.work(function), which does them itself"
                )
                job.fail(error, retry=False)
                raise error
            left = seconds_until(now, deadline)
            yield _LOOK if left is None else min(left, _LOOK)
            if left == 0.0:
                return
