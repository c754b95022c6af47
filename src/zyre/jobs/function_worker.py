"""Does the jobs of the functions that a node offers.

Each job becomes a call from the node to itself. So jobs and the calls of peers share the function's ``at_once``, its
threads or event loop, and the checks of its arguments. One thread for each function takes the jobs, and reports their
outcomes.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from zyre.conversion import UnsendableValue
from zyre.errors import InvalidConfig, NodeStopped, ServiceError
from zyre.functions.offering import FOR_STRANGER, Offers
from zyre.functions.wire import WRONG_ARGUMENTS
from zyre.jobs.contents import pack_values
from zyre.jobs.function_groups import group_of
from zyre.jobs.job import Job, begin_job
from zyre.jobs.nested_jobs import called
from zyre.jobs.service import GroupJobs, JobsService
from zyre.jobs.takers import asking_taker
from zyre.services.runtime import Runtime, ServiceNode, runtime_of, service_of
from zyre.support.signals import count_end_signals

if TYPE_CHECKING:
    from zyre.jobs.worker import Task
    from zyre.requests.pending import Inquiry

__all__ = ["FunctionWorkers"]

#: While jobs run, we check at this interval, in seconds, whether one was cancelled, and repeat the refused calls.
_POLL_INTERVAL: Final = 0.2
#: The kinds of errors that another try would repeat.
_FINAL_ERRORS: Final = (WRONG_ARGUMENTS, UnsendableValue.__name__)


class FunctionWorkers:
    """The workers of one node, by the names of their functions."""

    def __init__(self, node: ServiceNode) -> None:
        self._runtime = runtime_of(node)
        self._service = service_of(node, "jobs", JobsService)
        self._workers: dict[str, _Worker] = {}
        self._runtime.last_messages.add(self._before_stop)

    def _before_stop(self, timeout: float) -> None:
        for worker in list(self._workers.values()):
            worker.end()

    def start(self, function: str) -> None:
        """Do the jobs of a function from now on."""
        worker = _Worker(self._runtime, self._service.open(group_of(function)), function)
        if self._workers.setdefault(function, worker) is worker and not self._runtime.host.spawn(worker.run):
            del self._workers[function]


class _Worker:
    def __init__(self, runtime: Runtime, group: GroupJobs, function: str) -> None:
        self._calls, self._limits = runtime.calls, runtime.limits
        self._offers: Offers = runtime.services[Offers]
        self._group, self._function = group, function
        self._running: dict[Job, Inquiry] = {}
        self._signals: dict[Job, int] = {}
        """For each running job, how often the process had got Ctrl-C or SIGTERM when the job began."""
        self._refused: list[Job] = []
        """The jobs that the node has refused to call. They are called again at the time ``_retry_at``."""
        self._retry_at = 0.0
        self._free = 0
        """Number of jobs for which this worker has asked."""
        self._is_ending = False

    def end(self) -> None:
        """Give the jobs back. Otherwise the end of the node would wait for them, as it does for calls."""
        self._is_ending = True
        self._group.arrived.ring()

    def run(self) -> None:
        """Do jobs until the node stops."""
        bell = self._group.arrived
        with suppress(NodeStopped):
            while not self._group.is_over:
                rings, is_ending = bell.ring_count, self._is_ending
                self._report_outcomes(is_ending)
                if is_ending:
                    return
                self._repeat_refused()
                self._take_jobs()
                timeout = _POLL_INTERVAL if self._running or self._refused else None
                self._group.wait_for(bell, partial(self._has_rung, rings), timeout)

    def _has_rung(self, rings: int) -> bool:
        return self._group.arrived.ring_count != rings

    def _capacity(self) -> int:
        # Without ``at_once``, a job that waits for another one makes room for it, as a call does.
        at_once = self._offers.capacity_of(self._function) or self._limits.service_threads + len(self._group.blocked)
        return min(at_once, self._limits.service_requests_of_peer)

    def _take_jobs(self) -> None:
        while (free := max(0, self._capacity() - len(self._running) - len(self._refused))) or self._free:
            tasks = self._group.take_all(self._free, free)
            self._free = free - len(tasks)
            for task in tasks:
                if (job := begin_job(self._group, task, asking_taker())) is not None:
                    task.taker = None  # the function runs in another thread or task
                    self._call(job)
            if not tasks:
                return

    def _call(self, job: Job) -> None:
        calls = self._calls
        inquiry = self._running[job] = calls.open(self._function)
        if not self._offers.is_paired(job.peer):
            inquiry.headers = {**inquiry.headers, FOR_STRANGER: "1"}
        self._signals[job] = count_end_signals()
        called[calls.identity, inquiry.id] = job
        calls.park(inquiry, 0, self._group.arrived.ring)
        calls.ask_peer(inquiry, calls.identity, inf, job.content)

    def _repeat_refused(self) -> None:
        if self._refused and (now := self._calls.host.now()) >= self._retry_at:
            refused, self._refused, self._retry_at = self._refused, [], now + _POLL_INTERVAL
            for job in refused:
                if not job.cancelled:
                    self._call(job)

    def _report_outcomes(self, is_ending: bool) -> None:
        results: list[tuple[Task, bytes]] = []
        for job, inquiry in list(self._running.items()):
            # A thread cannot be stopped, so a cancelled job keeps its place until a plain function returns.
            if not (inquiry.finished or is_ending or (job.cancelled and self._offers.is_async(self._function))):
                continue
            self._calls.close(inquiry)
            del self._running[job]
            was_signalled = self._signals.pop(job) != count_end_signals()
            error = next(iter(inquiry.errors.values()), None)
            if job.cancelled or inquiry.stopped or not (inquiry.replies or error):
                job.interrupt()
            elif inquiry.replies:
                try:
                    results += job.finish_later(pack_values(inquiry.replies[0].content, "result"))
                except InvalidConfig as refusal:
                    job.fail(str(refusal), retry=False)
            elif isinstance(error, ServiceError) and was_signalled:
                job.interrupt()  # Ctrl-C and systemd also kill the function's subprocesses
            elif isinstance(error, ServiceError) and error._details:
                job.fail_as_expected(f"{error.kind}: {error.text}", error._details)
            elif isinstance(error, ServiceError):
                job.fail(f"{error.kind}: {error.text}", retry=error.kind not in _FINAL_ERRORS)
                self._calls.host.note_raised(error, f"the job {job.id}", job.id, (self._calls.identity, inquiry.id))
            else:  # the node is stopping, or is at its limit of open calls
                self._refused.append(job)
        self._group.finish_all(results)
