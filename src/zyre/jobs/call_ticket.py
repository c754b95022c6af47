"""The object with which a program follows the job of a function."""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Any

from zyre.jobs.holders import HeldJob
from zyre.jobs.values import JobInfo, Result
from zyre.support.deadline import require_seconds
from zyre.support.hints import Hinting
from zyre.waiting.parkers import run

__all__ = ["CallTicket"]


class CallTicket[R](Hinting):
    """Stands for a call that waits in a queue.

        ticket.result(timeout=60)       # in a thread
        await ticket                    # in a task of asyncio or trio

    The job is done even if the program drops this object. If another node keeps the queue, all members except ``id``
    ask that node. Those without their own timeout raise RequestTimeout if it does not reply.
    """

    __slots__ = ("_job", "_read")

    _hint_place = "ticket"

    def __init__(self, job: HeldJob, read: Callable[[Result], R]) -> None:
        self._job, self._read = job, read

    @property
    def id(self) -> str:
        """Identifies the job for ``jobs.ticket``, also after a restart."""
        return self._job.id

    def result(self, timeout: float | None = None) -> R:
        """Return what the function has returned, and wait for it up to ``timeout`` seconds. Raises JobFailed,
        JobCancelled, JobTimeout, NodeStopped, and PayloadError if the result does not fit the annotation."""
        return run(self._result(timeout, in_task=False))

    async def result_async(self, timeout: float | None = None) -> R:
        """Like ``result``, for a task of asyncio or trio."""
        return await self._result(timeout, in_task=True)

    async def _result(self, timeout: float | None, *, in_task: bool) -> R:
        require_seconds(timeout or 0)
        return self._read(await self._job.result(timeout, in_task))

    def __await__(self) -> Generator[Any, None, R]:
        return self.result_async().__await__()

    @property
    def info(self) -> JobInfo | None:
        """State, worker, tries and reason at this moment. None if the job is not listed."""
        return run(self._job.info(in_task=False))

    async def info_async(self) -> JobInfo | None:
        """Like ``info``, for a task of asyncio or trio."""
        return await self._job.info(in_task=True)

    @property
    def finished(self) -> bool:
        """Whether the job is done, has failed, was cancelled or is not listed."""
        return (info := self.info) is None or info.state in ("done", "failed", "cancelled")

    def cancel(self) -> bool:
        """Cancel the job, or all further runs of a periodic job. Returns False if it has already finished."""
        return run(self._job.cancel(in_task=False))

    async def cancel_async(self) -> bool:
        """Like ``cancel``, for a task of asyncio or trio."""
        return await self._job.cancel(in_task=True)

    def retry(self) -> bool:
        """Let the job be tried again after it has failed. Returns False if it has not failed."""
        return run(self._job.retry(in_task=False))

    async def retry_async(self) -> bool:
        """Like ``retry``, for a task of asyncio or trio."""
        return await self._job.retry(in_task=True)

    def __repr__(self) -> str:
        return f"<CallTicket {self.id}>"
