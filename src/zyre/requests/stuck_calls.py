"""Finds service calls that are stuck, and waiting requests that can never begin because of them or because of a
deadlock.

Python cannot kill a running function. So the node logs where a stuck function stands, and sends waiting callers the
reason why their requests cannot begin. ``Calls`` lets the watchdog run these checks while requests are open.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from zyre.requests.incoming_requests import Job, ServiceQueue, Serving
from zyre.requests.nested_requests import call_id_of
from zyre.support.system.stuck_functions import STUCK_AFTER, Stopwatches, place_of_task, place_of_thread
from zyre.waiting.watchdog import CHECK_INTERVAL

__all__ = ["StuckCalls"]

#: If a request is blocked by the very call that caused it, we refuse it as a deadlock after this many seconds. The
#: delay avoids false alarms: the call may have sent the request from a background task without awaiting it, and then
#: ends by itself.
_DEADLOCK_AFTER: Final = 0.1
#: If stuck calls block a request, the request is refused this many seconds before its timeout. It is not refused
#: earlier, because a call that seems stuck may only be slow.
_REFUSAL_LEAD_TIME: Final = 2 * CHECK_INTERVAL
#: The prefix of zyre's own services, such as those for files and shared folders. They are never reported as stuck,
#: because they are meant to keep running when a disk is slow.
_OWN_SERVICES_PREFIX: Final = "zyre."


class StuckCalls:
    """Watches the requests in ``serving``, which belongs to the node with the UUID ``node``. All methods are called
    with the lock of the calls held."""

    def __init__(self, serving: Serving, node: str) -> None:
        self._serving = serving
        self._node = node
        self._overdue = Stopwatches[Job]()
        self.stuck = 0
        """Number of calls that were found to be stuck."""

    def interval(self) -> float:
        """Seconds until the next check."""
        return _DEADLOCK_AFTER if any(job.callers for job in self._serving.waiting) else CHECK_INTERVAL

    def find_stuck(self, elapsed: float) -> list[str]:
        """Mark the running calls that are stuck. ``elapsed`` is the time in seconds since the last check. Returns
        warnings for the log: one for each service, however many of its calls hang."""
        warnings = []
        running = (job for job in self._serving.running if not job.service.name.startswith(_OWN_SERVICES_PREFIX))
        cancelled = sorted((job for job in running if not job.is_awaited()), key=lambda job: job.number)
        for job in self._overdue.advance(cancelled, elapsed):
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
        """If a request is about to time out, and is blocked only by stuck calls or only by open streams, return the
        reason for refusing it. Otherwise return ""."""
        blockers = self._serving.blockers(job.queue)
        if not blockers or job.request.time_left > _REFUSAL_LEAD_TIME:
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
        ids = {call_id_of(self._node, blocker) for blocker in blockers}
        if ids.isdisjoint(job.callers) or not all(blocker.waits for blocker in blockers):
            return ""
        # It is a deadlock only if every blocking call waits for a request that is queued here. A call that waits for
        # something else may still end and free its slot.
        if not ids <= {call_id for other in self._serving.waiting for call_id in other.callers}:
            return ""
        return (
            f"would deadlock: it is at its limit of running calls ({_limit(job.queue, blockers)}), and these wait for "
            "this request (raise that limit, or do not call back into the service)"
        )


def _limit(queue: ServiceQueue, blockers: Collection[Job]) -> str:
    """Return the name of the limit that ``blockers`` have used up, for an error message."""
    return f"at_once={queue.service.at_once}" if blockers is queue.running else "Limits.service_threads"


def _warning(job: Job) -> str:
    if job.task is None:
        place = place_of_thread(job.thread)
        remedy = "Python cannot end a thread: give that line a timeout, or let the function check zyre.cancelled()"
    else:
        place = place_of_task(job.task, job.thread)
        remedy = "A coroutine must neither block its event loop nor ignore its cancellation"
    return (
        f"service {job.service.name!r} still runs {STUCK_AFTER:g} s after its request from {job.request.name!r} timed "
        f"out or was cancelled. It stands in {place}. {remedy}"
    )
