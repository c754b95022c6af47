"""Tells a function whether its result is still needed."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakValueDictionary, ref

from zyre.requests.nested_requests import current_call

if TYPE_CHECKING:
    from zyre.identity import PeerId

__all__ = ["begun_job", "called_jobs", "cancelled"]

# ``zyre.jobs`` fills these two. They are defined here, so that ``cancelled`` need not load that package.
begun_job: Final[ContextVar[ref[Any] | None]] = ContextVar("zyre_job", default=None)
called_jobs: Final[WeakValueDictionary[tuple[PeerId, int], Any]] = WeakValueDictionary()


def cancelled() -> bool:
    """Return whether the call or job that this thread or task runs is no longer needed.

    That is so if the caller has timed out, was interrupted, has closed the generator or has left, or if the job was
    cancelled. Python cannot stop a thread, so a long function should check this from time to time, and return early.
    Outside of a call or job, the result is False.
    """
    if (current := current_call.get()) is None:
        job = None if (reference := begun_job.get()) is None else reference()
    else:
        request = current[1].request
        if request.cancelled:
            return True
        job = called_jobs.get((request.peer, current[1].id)) if request.peer == current[0].identity else None
    return job is not None and bool(job.cancelled)
