"""The services of a node, and the requests of peers that wait for them or run.

    on_ask ──no such service──> UNKNOWN       next_job ──> the oldest request whose service may run once more
       │ ───over a limit──> BUSY                  │ drops requests that timed out or were cancelled
       └──> waiting ───────────────────────────> running ──done──> sending its reply ──release_thread──> removed

Each service has its own queue, and its own limits for threads and open requests (the bulkhead pattern). So a function
that hangs can exhaust only the resources of its own service, and the other services still reply. While a service's
queue is full, further requests for it are refused (load shedding).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final, NamedTuple

from zyre.config import Limits
from zyre.identity import PeerId
from zyre.payload import Codec
from zyre.requests.admission import CLOSED
from zyre.requests.values import Request
from zyre.requests.wire import Ask, Fault, Reason

__all__ = ["Job", "Service", "ServiceQueue", "Serving"]

#: All services share the limit ``Limits.service_bytes`` for the size of their open requests. So that one service cannot
#: starve the others, each may use this fraction of the limit even if the total is already exceeded.
_RESERVED_SHARE: Final = 1 / 64


class Service(NamedTuple):
    """A function that peers may call by its name."""

    name: str
    function: Callable[[Request], Any]
    codec: str | Codec | None
    at_once: int | None
    """Maximum number of calls of this service that run at the same time; None means no such limit."""
    in_loop: bool
    """Whether the function is a coroutine function, which must run in an event loop."""
    kind: str | None = CLOSED
    """The kind of item to which a caller must be admitted; None if the function itself checks its callers."""


class ServiceQueue:
    """The open requests for one service name. The queue survives when the program replaces the service's function."""

    __slots__ = (
        "is_quick", "size_bytes", "of_peer", "resting", "resuming", "running", "service", "stuck", "threads", "waiting",
    )  # fmt: skip

    def __init__(self, service: Service) -> None:
        self.service = service
        self.is_quick = False
        """Whether the last call of a plain function has returned at once."""
        self.waiting: dict[Job, None] = {}
        """The requests that have not begun, in the order of their arrival."""
        self.running: set[Job] = set()
        self.resting: set[Job] = set()
        """The generators that have given up their place among the ``running`` calls until their next step."""
        self.resuming: dict[Job, tuple[int, Callable[[], object]]] = {}
        """Those that wait for a place. Each has the number of the last request that comes before it, and its waker."""
        self.threads: set[Job] = set()
        """The requests that count against ``Limits.service_threads``, because their thread is running the function or
        sending the reply."""
        self.stuck: set[Job] = set()
        """The requests that are still running long after their callers have timed out or cancelled them."""
        self.of_peer: Counter[PeerId] = Counter()
        self.size_bytes = 0


class Job:
    """A request of a peer for a service. While it runs in an event loop, any thread may call ``cancel``."""

    __slots__ = (
        "accepts_stream", "arrived_at", "callers", "cancel", "id", "number", "size_bytes", "queue",
        "request", "running", "scope", "service", "stream", "task", "thread", "trace", "waits",
    )  # fmt: skip

    def __init__(self, ask: Ask, queue: ServiceQueue, request: Request, number: int) -> None:
        self.id = ask.id
        self.trace: Mapping[str, str] = ask.trace
        self.accepts_stream = ask.accepts_stream
        self.stream: Any = None
        """The ``OutgoingStream``, if the function answers with one."""
        self.queue = queue
        self.service = queue.service
        self.request = request
        self.number = number
        """The serial number of the request, in the order of arrival at this node."""
        self.size_bytes = sum(map(len, request.content))
        self.running = False
        self.arrived_at = 0.0
        """When the request has arrived, by the clock of the node."""
        self.cancel: Callable[[], object] | None = None
        self.thread = 0
        """The id of the thread that runs the function. For a coroutine function, this is the thread of the event
        loop."""
        self.task: Any = None
        self.scope: Any = None
        """The object that cancels the ``task`` at its timeout. Only the runner of its event loop knows its type."""
        self.waits = 0
        """Number of requests that the function has sent itself, and for which it is now awaiting replies."""
        self.callers: tuple[str, ...] = ()
        """The ids of the calls further up the chain that are waiting for this request. They are used to detect
        deadlocks; see ``nested_requests``."""

    def is_wanted(self) -> bool:
        """Whether the request has not been cancelled. A timeout counts only after ``Request.cancelled`` has reported
        it."""
        return not self.request._was_cancelled

    def is_awaited(self) -> bool:
        """Whether the request is neither cancelled nor past its timeout. Asking this has no effect on the reply."""
        return self.is_wanted() and self.request.time_left > 0


class Serving:
    """The services of one node, and all requests for them that wait or run."""

    def __init__(self, limits: Limits) -> None:
        self.queues: dict[str, ServiceQueue] = {}
        self.expired = 0
        """Number of requests that timed out while they were waiting."""
        self.received = 0
        """Number of requests received so far, not counting duplicates and requests for unknown services."""
        self._limits = limits
        self._jobs: dict[tuple[PeerId, int], Job] = {}
        self._backlog: dict[ServiceQueue, None] = {}
        """The queues in which requests wait."""
        self._in_threads: set[Job] = set()
        self._size_bytes = 0
        # If the program allows only one service thread, it may rely on its functions never running at the same time. So
        # we then start no second call, even while the first waits for the reply to a nested request.
        self._has_one_thread = limits.service_threads == 1

    def offer(self, service: Service) -> None:
        """Add a service, or replace its function. Requests that have not begun get the new function."""
        queue = self.queues.setdefault(service.name, ServiceQueue(service))
        queue.service = service
        # The program may be replacing the function because its calls hang. So calls of the old function no longer count
        # against the limit of threads.
        queue.threads.clear()
        for job in queue.waiting:
            job.service = service

    def on_ask(self, request: Request, ask: Ask) -> Job | Fault | None:
        """Add a request to the queue. Returns an error for the peer if there is no such service or too many requests,
        and None for a duplicate."""
        queue = self.queues.get(ask.service)
        if queue is None:
            return Fault(ask.id, Reason.UNKNOWN)
        key = (request.peer, ask.id)
        if key in self._jobs:
            return None
        self.received += 1
        job = Job(ask, queue, request, self.received)
        if limit := self._exceeded_limit(job):
            return Fault(ask.id, Reason.BUSY, text=f"is at its limit of {limit}{_why_full(queue)}")
        self._jobs[key] = job
        self._size_bytes += job.size_bytes
        self._backlog[queue] = queue.waiting[job] = None
        queue.of_peer[request.peer] += 1
        queue.size_bytes += job.size_bytes
        return job

    def _exceeded_limit(self, job: Job) -> str:
        """Return the name of the limit that a new request would exceed, or "" if the request can be accepted."""
        limits, queue = self._limits, job.queue
        if len(queue.waiting) + len(queue.running) + len(queue.resting) >= limits.service_requests:
            return "open requests"
        if queue.of_peer.get(job.request.peer, 0) >= limits.service_requests_of_peer:
            return "open requests from this node"
        # The size limit applies only if other requests are open. A single request may be larger than the limit.
        is_too_much = self._size_bytes and self._size_bytes + job.size_bytes > limits.service_bytes
        if is_too_much and queue.size_bytes + job.size_bytes > limits.service_bytes * _RESERVED_SHARE:
            return "bytes in open requests"
        return ""

    # -- which requests may run ----------------------------------------------------------------------------------

    def is_exclusive(self, service: Service) -> bool:
        """Whether a running call of the service blocks other requests even while it waits for the reply to a request of
        its own. That is so if the service has ``at_once``, or if the node allows only one thread."""
        return service.at_once is not None or (self._has_one_thread and not service.in_loop)

    def blockers(self, queue: ServiceQueue) -> Collection[Job]:
        """Return the running calls that block the next request of a queue: one of them must end before that request can
        begin. The result is empty if the request can begin now."""
        service = queue.service
        if service.at_once is not None and len(queue.running) >= service.at_once:
            return queue.running
        if service.in_loop:
            return ()
        if self._has_one_thread:
            return self._in_threads
        threads = len(queue.threads)
        return queue.threads if threads >= self._limits.service_threads and threads >= (service.at_once or 0) else ()

    def needs_thread(self) -> bool:
        """Whether a request for a plain (not async) function is waiting, and could begin now."""
        return bool(self._backlog) and any(not (one.service.in_loop or self.blockers(one)) for one in self._backlog)

    def next_job(self, *, in_loop: bool) -> Job | None:
        """Mark the oldest waiting request that may begin as running, and return it. If ``in_loop`` is true, only
        coroutine functions are considered, otherwise only plain functions. For a plain function, the caller must call
        ``release_thread`` after ``done``."""
        while self._backlog:
            job = None
            for queue in self._backlog:
                if queue.service.in_loop is in_loop and not self.blockers(queue):
                    first = next(iter(queue.waiting))
                    if job is None or first.number < job.number:
                        job = first
            if job is None:
                break
            if job.request.time_left > 0:
                self._begin(job)
                return job
            self.expire(job)
        return None

    def _begin(self, job: Job) -> None:
        self._leave_queue(job)
        job.running = True
        job.queue.running.add(job)
        if not job.service.in_loop:
            job.queue.threads.add(job)
            self._in_threads.add(job)
        if job.queue.resuming:
            self._resume_generators(job.queue)

    def rest(self, job: Job) -> None:
        """Let other calls run until the next step of a generator."""
        job.queue.running.remove(job)
        job.queue.resting.add(job)
        self._resume_generators(job.queue)

    def resume(self, job: Job, waker: Callable[[], object]) -> None:
        """Undo ``rest`` as soon as the earlier requests have begun and a place is free, and then call ``waker``."""
        job.queue.resuming[job] = self.received, waker
        self._resume_generators(job.queue)

    def _resume_generators(self, queue: ServiceQueue) -> None:
        at_once = queue.service.at_once
        while queue.resuming and (at_once is None or len(queue.running) < at_once):
            job, (last_earlier, waker) = next(iter(queue.resuming.items()))
            if queue.waiting and next(iter(queue.waiting)).number <= last_earlier:
                return
            del queue.resuming[job]
            queue.resting.remove(job)
            queue.running.add(job)
            waker()

    def _leave_queue(self, job: Job) -> None:
        del job.queue.waiting[job]
        if not job.queue.waiting:
            del self._backlog[job.queue]

    def count_wait(self, job: Job, change: int) -> None:
        """Record that a function starts (``change`` is +1) or stops (-1) waiting for the reply to a request of its own.

        While the function waits, its thread does not count against ``Limits.service_threads``. The reply may depend on
        another call of the same service, which could otherwise never get a thread.
        """
        job.waits += change
        if job.waits:
            job.queue.threads.discard(job)
        elif job in self._in_threads:
            job.queue.threads.add(job)

    # -- the end of requests -------------------------------------------------------------------------------------

    def done(self, job: Job) -> None:
        """Remove a request that has ended, or that will never run."""
        peer, queue = job.request.peer, job.queue
        if self._jobs.get((peer, job.id)) is not job:
            return
        del self._jobs[peer, job.id]
        self._size_bytes -= job.size_bytes
        queue.size_bytes -= job.size_bytes
        if (left := queue.of_peer.pop(peer) - 1) > 0:
            queue.of_peer[peer] = left
        if not job.running:
            self._leave_queue(job)
        elif job in queue.resting:
            queue.resting.remove(job)
            queue.resuming.pop(job, None)
        else:
            queue.running.remove(job)
        queue.stuck.discard(job)
        if queue.resuming:
            self._resume_generators(queue)

    def release_thread(self, job: Job) -> None:
        """Stop counting the thread that has served ``job`` against the limit on service threads. Called once the reply
        is sent."""
        job.queue.threads.discard(job)
        self._in_threads.discard(job)

    def expire(self, job: Job) -> None:
        """Remove a request that has timed out while it was waiting."""
        self.expired += 1
        self.done(job)

    def on_cancel(self, peer: PeerId, id: int) -> list[Job]:
        """Cancel a request on behalf of its sender. A running request is returned, and the caller must stop it."""
        job = self._jobs.get((peer, id))
        return [] if job is None else self._cancel([job])

    def on_gone(self, peer: PeerId) -> list[Job]:
        """Cancel all requests of a peer that has left. Running requests are returned, and the caller must stop them."""
        if not any(peer in queue.of_peer for queue in self.queues.values()):
            return []
        return self._cancel([job for (asker, _), job in self._jobs.items() if asker == peer])

    @property
    def running(self) -> set[Job]:
        """The requests that are being executed."""
        return {job for job in self._jobs.values() if job.running}

    @property
    def waiting(self) -> list[Job]:
        """The requests that have not begun, in the order of their arrival."""
        return [job for job in self._jobs.values() if not job.running]

    def stop(self) -> list[Job]:
        """Cancel all requests because the node has stopped. Running requests are returned, and the caller must stop
        them."""
        return self._cancel(list(self._jobs.values()))

    def _cancel(self, jobs: list[Job]) -> list[Job]:
        running = []
        for job in jobs:
            job.request.cancelled = True
            if job.running:
                running.append(job)
            else:
                self.done(job)
        return running

    def __len__(self) -> int:
        return len(self._jobs)


def _why_full(queue: ServiceQueue) -> str:
    """Return an explanation to append to a refusal, if the queue is full because of stuck calls, open streams or nested
    requests. Returns "" for an ordinary burst of requests."""
    if queue.stuck:
        return ", because calls of this service are stuck (its log names the line)"
    if streams := sum(job.stream is not None for job in queue.running | queue.resting):
        return (
            f", because {streams} streams of this function are open (close those that are not needed, or raise "
            "Limits.service_requests_of_peer and Limits.service_requests)"
        )
    if nested := sum(job.waits > 0 for job in queue.running):
        return (
            f", and {nested} calls of this service wait for requests of their own (if services call each other, look "
            "for an endless recursion, or raise Limits.service_requests_of_peer and Limits.service_requests)"
        )
    return ""
