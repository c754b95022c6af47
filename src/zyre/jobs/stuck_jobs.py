"""Notices the jobs on which a program works on long after their cancellation: a part of the worker's state machine.

Python cannot end a function from outside. So the worker logs the line at which it stands, and tells the issuers,
because their jobs may be waiting for it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from zyre.core.timers import NEVER
from zyre.jobs.values import id_of
from zyre.jobs.wire import MOST_STUCK, StuckJob
from zyre.support.system.stuck_functions import STUCK_AFTER

if TYPE_CHECKING:
    from zyre.jobs.worker import Task

__all__ = ["StuckJobs"]

#: Seconds between two checks whether the functions have returned.
_POLL_INTERVAL: Final = 0.5


class StuckJobs:
    """The cancelled jobs of one group that the program had begun."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self.next_timeout = NEVER
        self._cancelled: dict[Task, float] = {}
        """For each job, the time from which it counts as stuck."""
        self._stuck: dict[Task, StuckJob] = {}

    @property
    def jobs(self) -> list[StuckJob]:
        """The jobs that are stuck now."""
        return list(self._stuck.values())[:MOST_STUCK]

    def add(self, task: Task, now: float) -> None:
        """Watch a job that was cancelled."""
        if task.taker is not None:
            self._cancelled[task] = now + STUCK_AFTER
            self.next_timeout = min(self.next_timeout, now + _POLL_INTERVAL)

    def handle_timeout(self, now: float) -> bool:
        """Look at the cancelled jobs. Returns whether ``jobs`` has changed."""
        before = self.jobs
        for task, due in list(self._cancelled.items()):
            place = None if task.is_over or task.taker is None else task.taker.place(task.turn)
            if place is None:
                del self._cancelled[task]
                self._stuck.pop(task, None)
            elif due <= now and task not in self._stuck:
                self._stuck[task] = StuckJob(task.queue, task.number, place)
                self._warn(
                    f"the job {id_of(task.queue, task.number)} was cancelled {STUCK_AFTER:g} s ago, but still runs in "
                    f"{place}. Let long jobs look at job.cancelled; with jobs.work(function, limit=SECONDS), the next "
                    "job does not wait for it"
                )
        self.next_timeout = now + _POLL_INTERVAL if self._cancelled else NEVER
        return self.jobs != before
