"""The services of a node, and the requests of peers that wait for them or run.

    on_ask ──no such service──> UNKNOWN       next_job ──> the oldest request whose service may run once more
       │ ───over a limit──> BUSY                  │ drops requests that timed out or were cancelled
       └──> waiting ───────────────────────────> running ──done──> removed

Requests for plain functions and for coroutine functions wait in one queue. ``next_job`` returns the next request of the
kind that its caller can run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

from zyre.calls.values import Request
from zyre.calls.wire import Ask, Fault, Reason
from zyre.config import Limits
from zyre.identity import PeerId
from zyre.payload import Codec
from zyre.support.light.tuples import NamedTuple

__all__ = ["Job", "Service", "Serving"]


class Service(NamedTuple):
    """A function that peers may call by its name."""

    name: str
    function: Callable[[Request], Any]
    codec: str | Codec | None
    at_once: int | None
    """Maximum number of calls of this service that run at the same time; None means no such limit."""
    in_loop: bool
    """Whether the function is a coroutine function, which must run in an event loop."""


class Job:
    """A request of a peer for a service. While it runs in an event loop, any thread may call ``cancel``."""

    __slots__ = ("arrived_at", "cancel", "id", "octets", "request", "running", "service", "trace")

    def __init__(self, id: int, service: Service, request: Request, trace: Mapping[str, str]) -> None:
        self.id = id
        self.trace = trace
        self.service = service
        self.request = request
        self.octets = sum(map(len, request.content))
        self.running = False
        self.arrived_at = 0.0
        """When the request has arrived, by the clock of the node."""
        self.cancel: Callable[[], object] | None = None

    def is_wanted(self) -> bool:
        """Whether the peer still waits for the reply, as far as it has said."""
        return not self.request._was_cancelled


class Serving:
    """The services of one node, and all requests for them that wait or run."""

    def __init__(self, limits: Limits) -> None:
        self.services: dict[str, Service] = {}
        self.expired = 0
        """Number of requests that timed out while they were waiting."""
        self._limits = limits
        self._jobs: dict[tuple[PeerId, int], Job] = {}
        self._of_peer: Counter[PeerId] = Counter()
        self._running: Counter[str] = Counter()
        self._octets = 0

    def on_ask(self, request: Request, ask: Ask) -> Job | Fault | None:
        """Add a request to the queue. Returns an error for the peer if there is no such service or too many requests,
        and None for a duplicate."""
        service = self.services.get(ask.service)
        if service is None:
            return Fault(ask.id, Reason.UNKNOWN)
        key = (request.peer, ask.id)
        if key in self._jobs:
            return None
        job = Job(ask.id, service, request, ask.trace)
        limits = self._limits
        if len(self._jobs) >= limits.service_requests:
            return Fault(ask.id, Reason.BUSY, text="is at its limit of open requests")
        if self._of_peer[request.peer] >= limits.service_requests_of_peer:
            return Fault(ask.id, Reason.BUSY, text="is at its limit of open requests from this node")
        if self._octets and self._octets + job.octets > limits.service_bytes:  # one alone may have any size
            return Fault(ask.id, Reason.BUSY, text="is at its limit of bytes in open requests")
        self._jobs[key] = job
        self._of_peer[request.peer] += 1
        self._octets += job.octets
        return job

    def next_job(self, *, in_loop: bool) -> Job | None:
        """Remove the oldest waiting request that may run now, and return it. ``in_loop`` selects services that are
        coroutine functions."""
        for job in list(self._jobs.values()):  # a dictionary keeps the order of arrival
            service = job.service
            if job.running or service.in_loop is not in_loop:
                continue
            if job.request.time_left <= 0:
                self.expired += 1
                self.done(job)
            elif service.at_once is None or self._running[service.name] < service.at_once:
                job.running = True
                self._running[service.name] += 1
                return job
        return None

    def done(self, job: Job) -> None:
        """Remove a request that has ended, or that will never run."""
        if self._jobs.pop((job.request.peer, job.id), None) is None:
            return
        self._octets -= job.octets
        self._of_peer[job.request.peer] -= 1
        if not self._of_peer[job.request.peer]:
            del self._of_peer[job.request.peer]
        if job.running:
            self._running[job.service.name] -= 1

    def on_cancel(self, peer: PeerId, id: int) -> list[Job]:
        """Cancel a request on behalf of its sender. A running request is returned, and the caller must stop it."""
        job = self._jobs.get((peer, id))
        return [] if job is None else self._cancel([job])

    def on_gone(self, peer: PeerId) -> list[Job]:
        """Cancel all requests of a peer that has left. Running requests are returned, and the caller must stop them."""
        if peer not in self._of_peer:
            return []
        return self._cancel([job for (asker, _), job in self._jobs.items() if asker == peer])

    @property
    def running(self) -> set[Job]:
        """The requests that are being executed."""
        return {job for job in self._jobs.values() if job.running}

    def take_waiting(self) -> list[Job]:
        """Remove all requests that wait, and return them."""
        waiting = [job for job in self._jobs.values() if not job.running]
        for job in waiting:
            self.done(job)
        return waiting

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
