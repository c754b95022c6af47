"""Finds jobs that the program is still running long after they were cancelled: a part of the worker's state machine.

Python cannot stop a function from outside, and other jobs may be waiting for this worker. So five seconds after the
cancellation, the worker logs one warning with the source line that the function is executing, and reports that line to
the issuers. The job's issuer shows it in ``ticket.info.reason``, and all issuers add it to their JobTimeout errors.

We watch only the thread or task that has taken a job. If the program has handed the job on, we cannot tell its line.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from zyre.jobs.values import id_of
from zyre.jobs.wire import MAX_STUCK_JOBS, StuckJob
from zyre.support.system.stuck_functions import STUCK_AFTER, Stopwatches

if TYPE_CHECKING:
    from zyre.jobs.worker import Task

__all__ = ["StuckJobs"]


class StuckJobs:
    """The cancelled jobs of one group that the program had begun."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self.cancelled: list[Task] = []
        """The jobs that may still be running. The watchdog checks them while there are any."""
        self._stopwatches: Stopwatches[Task] = Stopwatches()
        self._stuck: dict[Task, StuckJob] = {}

    @property
    def jobs(self) -> list[StuckJob]:
        """The jobs that are stuck now."""
        return list(self._stuck.values())[:MAX_STUCK_JOBS]

    def check(self, elapsed: float) -> bool:
        """Find out which of the cancelled jobs are still running. ``elapsed`` is the time in seconds since the last
        check. Returns whether ``jobs`` has changed."""
        before = self.jobs
        places = {task: place for task in self.cancelled if (place := _place_of(task)) is not None}
        self.cancelled = list(places)
        self._stuck = {task: job for task, job in self._stuck.items() if task in places}
        for task in self._stopwatches.advance(places, elapsed):
            self._stuck[task] = StuckJob(task.queue, task.number, places[task])
            self._warn(
                f"the job {id_of(task.queue, task.number)} was cancelled {STUCK_AFTER:g} s ago, but still runs in "
                f"{places[task]}. Let long jobs look at job.cancelled; with jobs.work(function, limit=SECONDS), the "
                "next job does not wait for it"
            )
        return self.jobs != before


def _place_of(task: Task) -> str | None:
    """The line at which the program is running a job. None if the program has ended the job, or if the thread or task
    that took it has ended or asked for another."""
    return None if task.is_over or task.taker is None else task.taker.place(task.turn)
