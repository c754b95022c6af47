"""Keeps a chain of jobs alive when a worker in its middle ends.

A *follow-up* is a job that a worker has put while it was doing another job. Without a store, it exists only in the
worker's memory, although the first job is reported as done. So an ending worker offers its unfinished follow-ups to
the issuer of the first job, which puts them as its own. The worker cancels each one when that node has confirmed it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, NamedTuple

from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.jobs.worker import Task

__all__ = ["FollowUp", "FollowUps"]


class FollowUp(NamedTuple):
    group: str
    priority: int
    tries: int
    heir: PeerId
    """The issuer of the first job."""
    heir_group: str
    """The group of the first job, through which this node reaches ``heir``."""
    parent: tuple[bytes, int]
    """The queue and the number of the job during which this one was put."""


class FollowUps:
    """The unfinished follow-ups of one node, by their numbers."""

    def __init__(self, own: PeerId) -> None:
        self._own = own
        self._jobs: dict[int, FollowUp] = {}

    def add(self, number: int, group: str, priority: int, tries: int, parent: Task, parent_group: str) -> None:
        heir, heir_group = parent.peer, parent_group
        if heir == self._own:  # this node has done its own job, which may itself be a follow-up
            if (earlier := self._jobs.get(parent.number)) is None:
                return
            heir, heir_group = earlier.heir, earlier.heir_group
        self._jobs[number] = FollowUp(group, priority, tries, heir, heir_group, (parent.queue, parent.number))

    def get(self, number: int) -> FollowUp | None:
        return self._jobs.get(number)

    def remove(self, number: int) -> None:
        self._jobs.pop(number, None)

    def to_offer(self, interrupted: Collection[Task]) -> Iterator[tuple[int, FollowUp]]:
        """Leave out the follow-ups of the ``interrupted`` jobs, which will run again and put them again."""
        repeated = {(task.queue, task.number) for task in interrupted}
        return ((number, job) for number, job in self._jobs.items() if job.parent not in repeated)
