"""Tells the end of a node which calls of its functions and services are still running."""

from __future__ import annotations

from typing import Final

from zyre.requests.dispatcher import Calls
from zyre.services.ending import FUNCTION_TIMEOUT, End, Rest, Steps
from zyre.services.last_messages import LastMessages

__all__ = ["running_calls"]

#: Generators get this many seconds to finish before they are aborted. The time is short, because they may be endless.
_STREAM_GRACE_PERIOD: Final = 0.25
#: Seconds for which an end waits for a call after its caller has given up.
_CANCELLED_GRACE_PERIOD: Final = 0.5


def running_calls(calls: Calls, last_messages: LastMessages, end: End) -> Steps:
    """Wait until the running calls have sent their replies. A call that is itself stopping the node is left out."""
    now = calls.host.now
    began, awaited = now(), calls.running()
    streams_end_at = began + min(_STREAM_GRACE_PERIOD, _STREAM_GRACE_PERIOD if end.timeout is None else end.timeout / 4)
    while awaited := {
        job for job in awaited & calls.running() if not last_messages.is_stopping(job.task or job.thread)
    }:
        if now() >= streams_end_at:
            calls.streams.end_outgoing()
        wanted = [job for job in awaited if job.is_awaited() and job.stream is None]
        if not wanted and now() >= began + _CANCELLED_GRACE_PERIOD:
            return
        names = ", ".join(sorted({f"{job.service.name!r} by {job.request.name}" for job in wanted}))
        yield Rest(names and f"the call of {names}", len(awaited), FUNCTION_TIMEOUT)
