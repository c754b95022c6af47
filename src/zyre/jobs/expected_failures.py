"""Lets the tickets of a function raise the program's own exceptions: the option ``raises``."""

from __future__ import annotations

from zyre.errors import ServiceError
from zyre.functions.own_exceptions import Expected
from zyre.jobs.holders import HeldJob, Holder
from zyre.jobs.schedule import Options
from zyre.jobs.values import JobFailed, JobInfo, Result

__all__ = ["ExpectingHolder"]


class ExpectingHolder:
    """Implements ``Holder``, by wrapping another one."""

    def __init__(self, holder: Holder, expected: Expected, function: str) -> None:
        self._holder, self._expected, self._function = holder, expected, function

    async def put(self, content: bytes, priority: int, tries: int, options: Options, in_task: bool) -> HeldJob:
        job = await self._holder.put(content, priority, tries, options, in_task)
        return _ExpectingJob(job, self._expected, self._function)

    def find(self, id: str) -> HeldJob:
        return _ExpectingJob(self._holder.find(id), self._expected, self._function)


class _ExpectingJob:
    """Implements ``HeldJob``."""

    __slots__ = ("_expected", "_function", "_job")

    def __init__(self, job: HeldJob, expected: Expected, function: str) -> None:
        self._job, self._expected, self._function = job, expected, function

    @property
    def id(self) -> str:
        return self._job.id

    @property
    def had_failed(self) -> bool:
        return self._job.had_failed

    async def result(self, timeout: float | None, in_task: bool) -> Result:
        try:
            return await self._job.result(timeout, in_task)
        except JobFailed as failure:
            kind, _, text = failure.reason.partition(": ")
            error = ServiceError(self._function, "a worker", kind, text)
            error._details = failure._details
            if (own := self._expected.rebuild(error, also=failure)) is error:
                raise
        raise own

    async def info(self, in_task: bool) -> JobInfo | None:
        return await self._job.info(in_task)

    async def cancel(self, in_task: bool) -> bool:
        return await self._job.cancel(in_task)

    async def retry(self, in_task: bool) -> bool:
        return await self._job.retry(in_task)
