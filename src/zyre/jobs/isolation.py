"""Lets a suspect run alone in its worker's process. A *suspect* is a job that was on a worker when that crashed.

If a worker crashes with several jobs, their issuers cannot know which one was the cause. So the next worker finishes
its other jobs first, in all groups, and takes no new ones while the suspect runs. If it crashes too, the cause is
clear.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from zyre.core.timers import NEVER

if TYPE_CHECKING:
    from zyre.jobs.worker import Task, Worker

__all__ = ["Isolation"]

#: A program may need further jobs to finish the ones that it has, for example if it collects a batch. So a suspect
#: holds up other jobs for at most this many seconds. The time doubles with each earlier run of the suspect, so that a
#: job that takes long to crash its worker is found, too.
_FIRST_LIMIT: Final = 30.0
_MAX_DOUBLINGS: Final = 7


class Isolation:
    """Decides for all groups of one node which jobs may begin."""

    def __init__(self) -> None:
        self.workers: list[Worker] = []
        self.is_shared = False
        """Whether this node has ever had jobs of several issuers or groups at once. One issuer then cannot tell from
        its own jobs whether a job has run alone."""
        self.suspects: dict[Task, Worker] = {}
        """The suspects that this node has got, in order. The first one is isolated, and the others wait."""
        self.next_timeout = NEVER
        self._isolated: Task | None = None
        self._alone: tuple[Task, Worker] | None = None
        """The job that runs alone, as far as its issuer knows."""

    def note_assignment(self) -> None:
        """Tell the issuers if this node has jobs of several issuers or groups for the first time."""
        if not self.is_shared and sum(len(worker.issuers) for worker in self.workers) > 1:
            self.is_shared = True
            for worker in self.workers:
                worker.repeat_handshakes()

    def may_begin(self, task: Task) -> bool:
        return not self.suspects or (task is self._isolated and not self._is_running())

    def note_begin(self, task: Task, worker: Worker, *, is_quick: bool) -> None:
        """Call this just before a job begins. Tells the issuer if the job runs alone, unless jobs are so quick that
        another message for each would slow them down."""
        if self._alone is not None:
            (earlier, its_worker), self._alone = self._alone, None
            if its_worker.has(earlier):
                its_worker.report_alone(earlier, is_alone=False)
        if (task.is_suspect or not is_quick) and not self._is_running():
            self._alone = task, worker
            worker.report_alone(task, is_alone=True)

    def update(self, now: float) -> None:
        """End the isolation of a suspect that has ended or used up its time, and begin that of the next one."""
        if not self.suspects:
            return
        is_due = self.next_timeout <= now
        for task, worker in list(self.suspects.items()):
            if not worker.has(task) or (is_due and task is self._isolated):
                del self.suspects[task]
        first = next(iter(self.suspects), None)
        if first is self._isolated and first is not None:
            return
        self._isolated = first
        self.next_timeout = NEVER if first is None else now + _FIRST_LIMIT * 2 ** min(first.tries, _MAX_DOUBLINGS)
        for worker in self.workers:
            worker.follow_isolation(first, now)

    def _is_running(self) -> bool:
        return any(worker.is_running for worker in self.workers)
