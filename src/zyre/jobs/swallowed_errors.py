"""Notices jobs that only the traceback of an exception still refers to: a part of the worker's state machine.

After ``futures.append(pool.submit(function, jobs.get()))``, an exception of the function stays in its Future, and the
traceback keeps the job. Python then never drops the job, so without this search it would stay "running".
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING, Final

from zyre.core.timers import NEVER
from zyre.jobs.holders import place_of_container, place_of_holder, places_in_tracebacks
from zyre.support.system.stuck_functions import STUCK_AFTER

if TYPE_CHECKING:
    from zyre.jobs.job import Job
    from zyre.jobs.worker import Task

__all__ = ["SwallowedErrors"]

#: Most jobs that one search examines closely. Each takes long in a large process, and the node waits for it.
_MAX_EXAMINED: Final = 4
#: Seconds until the next search, if the last one has left jobs unexamined.
_POLL_INTERVAL: Final = 0.1


class SwallowedErrors:
    """Searches among the running jobs of one group. The older the jobs are, the longer it waits between searches."""

    def __init__(self) -> None:
        self.next_timeout = NEVER
        self._examined: set[Task] = set()
        """Jobs that a traceback refers to, but which were still in use, during the present round of searches."""

    def on_begin(self, now: float) -> None:
        """Note that the program has begun a job."""
        self.next_timeout = min(self.next_timeout, now + STUCK_AFTER)

    def search(self, running: Collection[Task], now: float) -> list[tuple[Task, str]]:
        """Return the jobs that have failed in this way, each with the line at which its function has ended."""
        old = [task for task in running if now >= task.begun + STUCK_AFTER and task not in self._examined]
        suspects = _in_tracebacks(filter(_has_left_its_taker, old))
        self._examined.update(task for task, _ in suspects[:_MAX_EXAMINED])
        if len(suspects) > _MAX_EXAMINED:
            self.next_timeout = now + _POLL_INTERVAL
        else:
            self._examined.clear()
            youngest = min((now - task.begun for task in running), default=NEVER)
            self.next_timeout = now + max(STUCK_AFTER, youngest / 2)
        return [(task, place) for task, place in suspects[:_MAX_EXAMINED] if not _is_in_use(task)]


def _has_left_its_taker(task: Task) -> bool:
    """Whether the thread or task that took a job has asked for the next one, or no longer runs the program's code."""
    return task.taker is not None and (task.taker.place(task.turn) is None or not task.taker.frames())


def _in_tracebacks(tasks: Iterable[Task]) -> list[tuple[Task, str]]:
    """The result has no ``Job``, because ``_is_in_use`` would take our list for a queue of the program."""
    jobs = {job: task for task in tasks if (job := _job_of(task)) is not None}
    return [(jobs[job], place) for job, place in places_in_tracebacks(jobs).items()]


def _job_of(task: Task) -> Job | None:
    return None if task.job is None else task.job()


def _is_in_use(task: Task) -> bool:
    job = _job_of(task)
    if job is None or task.taker is None:
        return True  # it was dropped, which reports its outcome
    frames = task.taker.frames()
    return bool(place_of_holder(job, frames) or place_of_container(job, frames))
