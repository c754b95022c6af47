"""Calls the function of ``Jobs.work`` with a job, and reports the outcome, with or without a time limit."""

from __future__ import annotations

import sys
from collections.abc import AsyncIterable, Awaitable, Callable, Iterable
from contextvars import copy_context
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.core.host import ThreadKilled
from zyre.errors import NodeStopped, ResourceError
from zyre.jobs.contents import encode_returned
from zyre.jobs.job import Job
from zyre.jobs.nested_jobs import doing
from zyre.jobs.takers import asking_taker
from zyre.payload import Codec
from zyre.services.bell import Bell
from zyre.support.event_loop import running_trio
from zyre.support.signals import ends_program, is_from_handler
from zyre.support.system.stuck_functions import STUCK_AFTER

if TYPE_CHECKING:
    from zyre.core.host import Host

__all__ = ["do_job", "work_in_task", "work_with_limit"]

#: A call that exceeds its time limit cannot be stopped, and keeps its thread and its memory. When this many of them are
#: still running, ``work`` raises ResourceError.
_MAX_ABANDONED_CALLS: Final = 100
#: Seconds between two checks whether the running job was cancelled, or the node has stopped.
_POLL_INTERVAL: Final = 0.5


def do_job(function: Callable[[Job], Any], codec: str | Codec | None, job: Job) -> None:
    """Call the function with a job, and report the outcome. Raises only exceptions that are meant to end the worker."""
    outer = sys.exception()
    try:
        job.finish(partial(encode_returned, function(job), codec))
    except ThreadKilled:
        raise
    except BaseException as error:  # such as SystemExit, which many scripts raise for wrong arguments
        if not _report_error(job, error, outer):
            raise


async def work_in_task(
    jobs: AsyncIterable[Job], function: Callable[[Job], Awaitable[Any]], codec: str | Codec | None, limit: float | None
) -> None:
    """Await the function with each job, and report the outcome. After ``limit`` seconds, the function is cancelled."""
    outer = sys.exception()
    async for job in jobs:
        try:
            job.finish(partial(encode_returned, await _within(limit, function(job)), codec))
        except BaseException as error:
            taker = job.task.taker
            if isinstance(error, GeneratorExit) or (not isinstance(error, Exception) and taker and taker.was_cancelled):
                job.interrupt(error)
                raise
            if not _report_error(job, error, outer):
                raise


async def _within(limit: float | None, call: Awaitable[Any]) -> Any:
    """Await a call. Raises TimeoutError after ``limit`` seconds."""
    if limit is None:
        return await call
    if (trio := running_trio()) is not None:
        with trio.move_on_after(limit):
            return await call
    else:
        import asyncio

        try:
            async with asyncio.timeout(limit) as scope:
                return await call
        except TimeoutError:
            if not scope.expired():
                raise
    raise TimeoutError(f"took longer than {limit:g} s")


def _report_error(job: Job, error: BaseException, outer: BaseException | None) -> bool:
    """Report a job after its function has raised ``error``. Returns False if the error is meant to end the worker."""
    if _ends_worker(job, error) or _hides_interruption(job, error, outer):
        job.interrupt(error)
        return False
    if job.was_signalled or (isinstance(error, NodeStopped) and job.group.is_over):
        # The program is being stopped. Ctrl-C and systemd also kill the function's subprocesses, which probably caused
        # this error, so give the job back instead of counting a failure.
        job.interrupt(error)
    else:
        job.fail(error)
        job.group.service.host.note_raised(error, f"the job {job.id}", job.id)
    return True


def _ends_worker(job: Job, error: BaseException) -> bool:
    # A signal need not arrive here as KeyboardInterrupt: the function may have caught that and called sys.exit, or a
    # signal handler may have raised an ordinary exception.
    follows_signal = job.was_signalled and (isinstance(error, SystemExit) or is_from_handler(error))
    return follows_signal or ends_program(error)


def _hides_interruption(job: Job, error: BaseException, outer: BaseException | None) -> bool:
    """Whether ``error`` masks an interruption by a signal, for example because a ``finally`` block has raised it after
    Ctrl-C. The search through the exception's context stops at ``outer``, which the caller of ``work`` was already
    handling before the job began."""
    seen = {id(outer)}
    earlier = error.__context__
    while earlier is not None and id(earlier) not in seen:
        if (isinstance(earlier, KeyboardInterrupt) or is_from_handler(earlier)) and _ends_worker(job, earlier):
            return True
        seen.add(id(earlier))
        earlier = earlier.__context__
    return False


def work_with_limit(jobs: Iterable[Job], do: Callable[[Job], None], limit: float, host: Host) -> None:
    """Call ``do`` with each job in a helper thread. If a job takes more than ``limit`` seconds, abandon that thread,
    and continue with a new one."""
    abandoned: list[_JobThread] = []
    thread = _JobThread(host, do)
    try:
        for job in jobs:
            if thread.run(job, limit):
                continue
            thread.close()
            abandoned = [other for other in (*abandoned, thread) if other.is_busy]
            if len(abandoned) >= _MAX_ABANDONED_CALLS:
                raise ResourceError(
                    f"jobs.work: {_MAX_ABANDONED_CALLS} calls of the function have not returned after their time "
                    "limit. Give its blocking calls a timeout, or run it as a program with 'zyre jobs work --limit'"
                )
            thread = _JobThread(host, do)
    finally:
        thread.close()


class _JobThread:
    """A thread that does one job after the other. It is reused, so that the function's thread-local objects survive
    from job to job."""

    def __init__(self, host: Host, do: Callable[[Job], None]) -> None:
        self._host = host
        self._do = do
        self._changed = Bell(host)
        self._job: Job | None = None
        self._begun: list[Job] = []
        """The stack of running jobs: the job from ``run``, then the nested jobs that the thread does while that one
        waits for them."""
        self._error: BaseException | None = None
        self._is_closed = False
        if not host.spawn(partial(copy_context().run, self._serve)):
            raise ResourceError("jobs.work: limit= needs a thread, but the process cannot start another one")

    @property
    def is_busy(self) -> bool:
        return self._job is not None

    def close(self) -> None:
        """Let the thread end when its function returns."""
        self._is_closed = True
        self._changed.ring()

    def run(self, job: Job, limit: float) -> bool:
        """Let the thread do a job, and wait for it. Returns False if the function is still running after ``limit``
        seconds, or ``STUCK_AFTER`` seconds after the job was cancelled or the node has stopped."""
        self._job = job
        self._changed.ring()
        try:
            is_done = self._wait(job, limit)
        except BaseException as error:  # raised in the waiting thread by a signal handler
            for begun in (job, *self._begun):
                begun.interrupt(error)
            raise
        if self._error is not None:
            raise self._error
        if not is_done:
            for begun in dict.fromkeys((job, *self._begun)):
                begun.time_out(limit)
        return is_done

    def _wait(self, job: Job, limit: float) -> bool:
        deadline = self._host.now() + limit
        while not self._changed.wait(
            lambda: not self.is_busy, max(0, min(_POLL_INTERVAL, deadline - self._host.now()))
        ):
            if job.cancelled or job.group.is_over:
                deadline = min(deadline, self._host.now() + STUCK_AFTER)
            if self._host.now() >= deadline:
                return False
        return True

    def _serve(self) -> None:
        doing.set(self._do_part)
        while self._changed.wait(lambda: self.is_busy or self._is_closed, None) and self._job is not None:
            try:
                self._job.pass_to(asking_taker())
                self._do_part(self._job)
            except ThreadKilled:
                raise
            # For example SystemExit after a signal. ``run`` raises it again in the thread that has called ``work``.
            except BaseException as error:
                self._error = error
            self._job = None
            self._changed.ring()

    def _do_part(self, job: Job) -> None:
        self._begun.append(job)
        try:
            self._do(job)
        finally:
            self._begun.pop()
