"""Puts a job for each item, and returns the results in order.

Only the jobs of a sliding window exist at a time, so the items may be endless. The window starts small, because the
size of the results is not known yet. It grows with each result, and whenever the workers have begun all of its jobs.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final, Self

from zyre.core.host import Host
from zyre.errors import RequestTimeout, WouldBlock, ZyreError
from zyre.jobs.holders import HeldJob
from zyre.jobs.values import JobTimeout, Result
from zyre.waiting.parkers import run

__all__ = ["MappedResults"]

#: The number of jobs in the window: at first, at least and at most.
_FIRST_WINDOW: Final = 16
_MIN_WINDOW: Final = 4
_MAX_WINDOW: Final = 2048
#: The window holds at most about this many bytes, judging by the largest job or result so far.
_MAX_WINDOW_BYTES: Final = 256 << 20
#: While a result is missing, we check at this interval, in seconds, whether the workers need more jobs.
_POLL_INTERVAL: Final = 0.25
#: After this many checks without any begun job, we wait for the result alone. That wait explains a missing worker.
_MAX_IDLE_CHECKS: Final = 4


class MappedResults[R]:
    """The results of ``FunctionJobs.map``, for ``for`` or ``async for``.

    ``contents`` yields the encoded jobs, and ``put`` takes one of them, its index, and whether the caller is a task.
    If the results are not read to their end, the other jobs are cancelled, unless they ``are_kept``.
    """

    def __init__(
        self,
        host: Host,
        contents: Iterator[bytes],
        put: Callable[[bytes, int, bool], Awaitable[HeldJob]],
        read: Callable[[Result], R],
        *,
        are_kept: bool,
    ) -> None:
        self._host, self._put, self._read, self._are_kept = host, put, read, are_kept
        self._contents = enumerate(contents)
        self._unput: tuple[int, bytes] | None = None
        self._error: Exception | None = None
        """What the items have raised. It is raised after the results of the earlier items."""
        self._jobs: deque[HeldJob] = deque()
        self._window, self._largest = _FIRST_WINDOW, 1

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> R:
        if (found := run(self._next(in_task=False))) is None:
            raise StopIteration
        return found[0]

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> R:
        if (found := await self._next(in_task=True)) is None:
            raise StopAsyncIteration
        return found[0]

    async def _next(self, *, in_task: bool) -> tuple[R] | None:
        try:
            await self._fill(in_task)
            if not self._jobs:
                if self._error is not None:
                    raise self._error
                return None
            result = await self._first_result(in_task)
            self._jobs.popleft()
            self._window += 1
            self._largest = max(self._largest, sum(map(len, result.content)))
            return (self._read(result),)
        except Exception:
            await _cancel(self._end(), in_task)
            raise

    @property
    def _limit(self) -> int:
        return max(_MIN_WINDOW, min(_MAX_WINDOW, _MAX_WINDOW_BYTES // self._largest))

    async def _fill(self, in_task: bool) -> None:
        while len(self._jobs) < min(self._window, self._limit) and self._error is None:
            try:
                self._unput = self._unput or next(self._contents, None)
            except Exception as error:
                self._error = error
            if self._unput is None:
                return
            index, content = self._unput
            self._largest = max(self._largest, len(content))
            try:
                job = await self._put(content, index, in_task)
            except WouldBlock:
                if self._jobs:
                    return  # the memory for jobs is full until these are done
                raise
            self._unput = None
            self._jobs.append(job)
            if job.had_failed:  # in an earlier run of the program
                await job.retry(in_task)

    async def _first_result(self, in_task: bool) -> Result:
        idle_checks = 0
        while self._window <= len(self._jobs) < self._limit:
            with suppress(JobTimeout):
                return await self._jobs[0].result(_POLL_INTERVAL, in_task)
            with suppress(RequestTimeout):  # the keeper may be restarting
                if await _has_begun(self._jobs[-1], in_task):
                    self._window *= 2
                    await self._fill(in_task)
                elif not await _has_begun(self._jobs[0], in_task):
                    idle_checks += 1
            if idle_checks == _MAX_IDLE_CHECKS:
                break
        return await self._jobs[0].result(None, in_task)

    def _end(self) -> list[HeldJob]:
        """End the iteration, and return the jobs that must be cancelled."""
        jobs, self._jobs = self._jobs, deque()
        self._contents, self._unput, self._error = enumerate(()), None, None
        return [] if self._are_kept else list(jobs)

    def close(self) -> None:
        """Put no more jobs. Without ``id=``, the unfinished ones are cancelled."""
        _cancel_in_thread(self._end())

    def __del__(self) -> None:
        if jobs := self._end():  # this thread may hold the node's lock
            self._host.spawn(partial(_cancel_in_thread, jobs))


async def _has_begun(job: HeldJob, in_task: bool) -> bool:
    return (info := await job.info(in_task)) is None or info.state not in ("waiting", "scheduled")


async def _cancel(jobs: list[HeldJob], in_task: bool) -> None:
    with suppress(ZyreError):
        for job in reversed(jobs):
            await job.cancel(in_task)


def _cancel_in_thread(jobs: list[HeldJob]) -> None:
    run(_cancel(jobs, in_task=False))
