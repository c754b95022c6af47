"""Deadlock detection for nested requests, where a service sends a request that leads back to the same service. This is
a form of edge chasing, in which the probes travel inside the requests themselves.

While a function waits for a reply, its thread does not count against ``Limits.service_threads``, so that limit normally
causes no deadlock. But ``at_once`` is a guarantee to the function, and cannot be relaxed. So a call of a service with
``at_once`` adds its call id to the requests that it sends, and the services that receive them forward the id in their
own requests. If a request arrives with the id of the very call that blocks it, the two wait for each other, and the
watchdog refuses the request.

Web pages and devices don't forward the ids. A cycle that passes through one of them ends when its requests time out.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from zyre.requests.dispatcher import Calls
    from zyre.requests.incoming_requests import Job

__all__ = ["current_call", "headers_of_nested_request", "call_id_of", "take_call_ids"]

#: The request header that lists the ids of the waiting calls, separated by spaces.
_HEADER: Final = "zyre-callers"
#: Maximum number of call ids that a request carries for deadlock detection, and the maximum length in characters of the
#: header with these ids. A deadlock with a longer cycle is not detected, and ends when its requests time out.
_MAX_CALL_IDS: Final = 16
_MAX_HEADER_CHARS: Final = 1024

#: The call that this thread or task serves. Tasks that the function starts inherit it.
current_call: Final[ContextVar[tuple[Calls, Job] | None]] = ContextVar("zyre.current_call", default=None)


def call_id_of(node: str, job: Job) -> str:
    """Return an id for a call that is unique among all nodes. ``node`` is the UUID of the node that serves the call."""
    return f"{node}.{job.number}"


def headers_of_nested_request(calls: Calls, job: Job) -> Mapping[str, str]:
    """The headers for a request that the function of ``job`` sends."""
    if job not in calls.replying:
        # The request comes from a task that has outlived the service function that started it, so no call is waiting
        # for it.
        return {}
    ids = (*job.callers, call_id_of(calls.identity, job)) if calls.is_exclusive(job) else job.callers
    return {_HEADER: " ".join(ids[-_MAX_CALL_IDS:])} if ids else {}


def take_call_ids(job: Job) -> None:
    """Move the ids of the waiting calls out of a new request's headers (``job.trace``) into ``job.callers``."""
    if _HEADER in job.trace:
        job.callers = tuple(job.trace[_HEADER][:_MAX_HEADER_CHARS].split()[:_MAX_CALL_IDS])
        job.trace = {name: text for name, text in job.trace.items() if name != _HEADER}
