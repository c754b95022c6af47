"""Follows the requests that a service sends itself, so that a call back into that service does not lock it up.

While a function waits for a reply, its thread does not count against ``Limits.service_threads``. But ``at_once`` is a
promise to the function, and must hold. So a call of such a service puts a mark into its requests, and the services that
these reach pass the mark on. If a request comes back with the mark of the call that keeps it out, the two wait for each
other, and the watchdog refuses the request.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from zyre.calls.dispatcher import Calls
    from zyre.calls.incoming_requests import Job

__all__ = ["current_call", "headers_of_nested_request", "mark_of", "take_marks"]

#: The header of a request that has the marks, with spaces between them. Earlier versions ignore it.
_HEADER: Final = "zyre-callers"
#: Most marks in one request, and the most characters that they take. A longer cycle ends at its timeout.
_MAX_MARKS: Final = 16
_MAX_CHARACTERS: Final = 1024

#: The call that this thread or task serves. Tasks that the function starts inherit it.
current_call: Final[ContextVar[tuple[Calls, Job] | None]] = ContextVar("zyre.current_call", default=None)


def mark_of(node: str, job: Job) -> str:
    """The text that identifies a call among those of all nodes. ``node`` is the UUID of the node that serves it."""
    return f"{node}.{job.number}"


def headers_of_nested_request(calls: Calls, job: Job) -> Mapping[str, str]:
    """The headers for a request that the function of ``job`` sends."""
    if job not in calls.replying:  # a task has outlived the function that started it
        return {}
    marks = (*job.callers, mark_of(calls.identity, job)) if calls.is_exclusive(job) else job.callers
    return {_HEADER: " ".join(marks[-_MAX_MARKS:])} if marks else {}


def take_marks(job: Job) -> None:
    """Move the marks of a new request from its ``trace`` to its ``callers``."""
    if _HEADER in job.trace:
        job.callers = tuple(job.trace[_HEADER][:_MAX_CHARACTERS].split()[:_MAX_MARKS])
        job.trace = {name: text for name, text in job.trace.items() if name != _HEADER}
