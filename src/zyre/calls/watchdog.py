"""Finds calls of services that are stuck, and requests that wait for such calls in vain.

Python cannot end a function from outside. So the watchdog names a stuck function in the log, and tells callers why
their requests cannot begin. It has no thread of its own: ``Calls`` lets it check while requests are open.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from zyre.calls.incoming_requests import Job, ServiceQueue, Serving
from zyre.calls.nested_requests import mark_of
from zyre.support.system.stuck_functions import STUCK_AFTER, place_of_task, place_of_thread

__all__ = ["Watchdog"]

#: Seconds between two checks.
_INTERVAL: Final = 0.5
#: Seconds for which a request waits for the call that has caused it, before the two count as deadlocked. A service in
#: between may have sent the request from a task for which it does not wait; then that call ends at once.
_DEADLOCK_AFTER: Final = 0.1
#: A request that stuck calls keep out is refused this many seconds before its timeout. It is not refused earlier,
#: because a call that seems stuck may only be slow.
_LAST_MOMENT: Final = 2 * _INTERVAL
#: Begins the names of the services for files and shared folders. These run on when a disk is slow, by design.
_OWN_SERVICES: Final = "zyre."


class Watchdog:
    """Watches the requests in ``serving``, which belongs to the node with the UUID ``node``. All methods are called
    with the lock of the calls held."""

    def __init__(self, serving: Serving, node: str) -> None:
        self._serving = serving
        self._node = node
        self.stuck = 0
        """Number of calls that were found to be stuck."""

    def interval(self) -> float:
        """Seconds until the next check."""
        return _DEADLOCK_AFTER if any(job.callers for job in self._serving.waiting) else _INTERVAL

    def find_stuck(self, elapsed: float) -> list[str]:
        """Check the running calls, ``elapsed`` seconds after the last check. Returns warnings for the log: one for a
        service, however many of its calls hang."""
        warnings = []
        for job in sorted(self._serving.running, key=lambda job: job.number):
            if not job.request.cancelled or job in job.queue.stuck or job.service.name.startswith(_OWN_SERVICES):
                continue
            job.overdue += min(elapsed, 2 * _INTERVAL)  # a pause of the whole process is not the function's fault
            if job.overdue > STUCK_AFTER:
                if not any(other.service is job.service for other in job.queue.stuck):
                    warnings.append(_warning(job))
                job.queue.stuck.add(job)
                self.stuck += 1
        return warnings

    def take_hopeless(self, now: float) -> list[tuple[Job, str]]:
        """Remove the waiting requests that cannot begin in time. Returns those to refuse, each with the reason."""
        refused = []
        for job in self._serving.waiting:
            if not job.request.time_left:
                self._serving.expire(job)
            elif why := self.why_blocked(job) or self._why_deadlocked(job, now):
                self._serving.done(job)
                refused.append((job, why))
        return refused

    def why_blocked(self, job: Job) -> str:
        """The reason to refuse a request that only stuck calls or open streams keep out, or an empty text."""
        blockers = self._serving.blockers(job.queue)
        if not blockers or job.request.time_left > _LAST_MOMENT:
            return ""
        limit = _limit(job.queue, blockers)
        if all(blocker.stream is not None and blocker.is_wanted() for blocker in blockers):
            return f"is at its limit of running calls ({limit}), and these are open streams"
        if not all(blocker in blocker.queue.stuck for blocker in blockers):
            return ""
        return f"is at its limit of running calls ({limit}), and these are stuck (its log names the line)"

    def _why_deadlocked(self, job: Job, now: float) -> str:
        if not job.callers or now - job.arrived_at < _DEADLOCK_AFTER:
            return ""
        blockers = self._serving.blockers(job.queue)
        marks = {mark_of(self._node, blocker) for blocker in blockers}
        if marks.isdisjoint(job.callers) or not all(blocker.waits for blocker in blockers):
            return ""
        # If one of the calls waits for something else, it may end and make room.
        if not marks <= {mark for other in self._serving.waiting for mark in other.callers}:
            return ""
        return (
            f"would deadlock: it is at its limit of running calls ({_limit(job.queue, blockers)}), and these wait for "
            "this request (raise that limit, or do not call back into the service)"
        )


def _limit(queue: ServiceQueue, blockers: Collection[Job]) -> str:
    """The setting by which ``blockers`` keep the requests of a queue out."""
    return f"at_once={queue.service.at_once}" if blockers is queue.running else "Limits.service_threads"


def _warning(job: Job) -> str:
    if job.task is None:
        place = place_of_thread(job.thread)
        remedy = "Python cannot end a thread: give that line a timeout, or let the function check request.cancelled"
    else:
        place = place_of_task(job.task, job.thread)
        remedy = "A coroutine must neither block its event loop nor ignore its cancellation"
    return (
        f"service {job.service.name!r} still runs {STUCK_AFTER:g} s after its request from {job.request.name!r} timed "
        f"out or was cancelled. It stands in {place}. {remedy}"
    )
