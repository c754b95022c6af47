"""Running services in asyncio and trio."""

from __future__ import annotations

import math
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from zyre.core.messaging.outcome import Outcome
from zyre.engine.receiving.loop_reader import READING
from zyre.errors import ZyreError
from zyre.requests.nested_requests import current_call
from zyre.requests.tracing import serving
from zyre.waiting.waits import new_async_parker, send_when_free

if TYPE_CHECKING:
    import asyncio

    from zyre.requests.dispatcher import Calls
    from zyre.requests.incoming_requests import Job

from zyre.support.event_loop import running_trio
from zyre.support.signals import ends_program

__all__ = ["Runner", "new_runner"]


class Runner(ABC):
    """Runs services that are coroutine functions in an event loop. Any thread may call ``launch`` when there are new
    requests."""

    _propagated: tuple[type[BaseException], ...]
    """The exceptions of a service that propagate to the event loop, instead of being sent to the caller as an error."""
    _lets_signals_through = False
    """Whether Ctrl-C and the exceptions of signal handlers are also raised in the event loop."""

    _is_launched = False
    """Whether the event loop will soon call ``_begin``, which then takes all requests that have arrived."""

    def launch(self, calls: Calls) -> None:
        """Schedule the waiting requests in the event loop. If the loop has ended, the requests keep waiting until
        another loop runs them, or until they are refused."""
        if not self._is_launched:
            self._is_launched = True
            self.call_soon(partial(self._begin, calls))

    @abstractmethod
    def has_ended(self) -> bool:
        """Whether the event loop has ended, so that another one must run the services."""

    @abstractmethod
    def call_soon(self, action: Callable[[], object]) -> bool:
        """Call a function in the event loop. Any thread may call this. Returns False if the event loop has ended."""

    @abstractmethod
    def interrupt(self, job: Job) -> None:
        """Cancel the function of a request. Called in the event loop."""

    @abstractmethod
    def lift_time_limit(self, job: Job) -> None:
        """Let the function of a request keep running after the caller's timeout. Must be called from the request's
        task."""

    def _begin(self, calls: Calls) -> None:
        """Start a task for each waiting request. Called in the event loop."""
        self._is_launched = False
        while (job := calls.next_job()) is not None:
            self._start(calls, job)

    @abstractmethod
    def _start(self, calls: Calls, job: Job) -> None:
        """Run a service for one request, as a task of the event loop."""

    @abstractmethod
    async def _run_job(self, job: Job) -> tuple[bool, Any]:
        """Call the service function for a request, and wait for its result. Returns ``(True, result)``, or ``(False,
        None)`` if the request was cancelled or timed out."""

    async def _serve(self, calls: Calls, job: Job) -> None:
        calls.replying[job] = 0
        job.thread = threading.get_ident()
        # Record which request this task serves. Each task has its own context, so other requests are not affected.
        current_call.set((calls, job))
        try:
            await self._reply(calls, job)
        finally:
            del calls.replying[job]
        # Break the reference cycle from the job to the task, and from the task's context back to the job. Leaving the
        # cycle to the garbage collector would cost 2 µs per request.
        current_call.set(None)

    async def _reply(self, calls: Calls, job: Job) -> None:
        content, outcome = None, "cancelled"
        try:
            try:
                with serving(job.request, job.trace):
                    ended, result = await self._run_job(job)
                if ended:
                    content = calls.answer(job, result)
                    outcome = "served"
            except self._propagated:
                raise
            except BaseException as error:  # such as SystemExit, or the exception of ``pytest.fail``
                if self._lets_signals_through and ends_program(error):
                    raise
                content = calls.failure(job, error)
                outcome = "failed"
        finally:
            calls.done(job, outcome)
            if job.stream is not None:
                job.stream.end(content if outcome == "failed" else None)
                content = None
        if content is not None and job.is_wanted():
            try:
                whisper, peer = calls.host.sending.whisper_nowait, job.request.peer
                if calls.sends_specially(job, content) or (sent := whisper(peer, content)) is Outcome.SENT:
                    return
                if sent is Outcome.BLOCKED:
                    sent = await send_when_free(calls.host, peer, partial(whisper, peer, content))
                if sent is not Outcome.SENT:
                    calls.on_reply_dropped(job)
            except ZyreError:  # the node has stopped
                pass


class _AsyncioRunner(Runner):
    _lets_signals_through = True

    def __init__(self) -> None:
        import asyncio

        self._propagated = (asyncio.CancelledError, GeneratorExit)
        self._cancelled_error, self._current_task = asyncio.CancelledError, asyncio.current_task
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._new_jobs: list[Job] = []
        """The requests for which a task was just created, and for which the timeout has not been scheduled yet."""

    def call_soon(self, action: Callable[[], object]) -> bool:
        after_read = READING.get(self._thread)
        if after_read is not None and self._thread == threading.get_ident() and self._loop.is_running():
            # We are being called from the event loop's own callback for reading the socket. That callback runs the
            # actions in ``after_read`` when it is done, which saves waking the loop.
            after_read.append(action)
            return True
        try:
            self._loop.call_soon_threadsafe(action)
        except RuntimeError:
            return False
        return True

    def interrupt(self, job: Job) -> None:
        job.task.cancel()

    def lift_time_limit(self, job: Job) -> None:
        job.scope.lift()

    def has_ended(self) -> bool:
        return self._loop.is_closed()

    def _start(self, calls: Calls, job: Job) -> None:
        job.scope = _TimeLimit()
        # The event loop has only a weak reference to the task. The task stays alive because ``Calls.replying`` refers
        # to the job, and the job refers to the task.
        self._loop.create_task(self._serve(calls, job), name=f"zyre-service {job.service.name}")
        self._new_jobs.append(job)

    def _begin(self, calls: Calls) -> None:
        # If requests arrive in quick succession, let the event loop read the sockets itself. The runner for trio does
        # not do this, because it would need an extra task for it.
        calls.attend_in_loop()
        super()._begin(calls)
        # Start the timers for the requests' timeouts only after the new tasks have run up to their first ``await``.
        # Most service functions have finished by then, and need no timer at all.
        jobs, self._new_jobs = self._new_jobs, []
        self._loop.call_soon(self._set_timers, jobs)

    def _set_timers(self, jobs: list[Job]) -> None:
        for job in jobs:
            job.scope.begin(self._loop, job)

    async def _run_job(self, job: Job) -> tuple[bool, Any]:
        task = job.task = self._current_task(self._loop)
        assert task is not None
        limit = job.scope
        job.cancel = lambda: self.call_soon(task.cancel)
        try:
            if job.is_wanted():
                return True, await job.service.function(job.request)
        except self._cancelled_error as error:
            if limit.has_expired:
                if task.uncancel() and job.is_wanted():
                    # Besides our cancellation for the timeout, someone else has cancelled the task. That means the
                    # event loop is shutting down, so let the cancellation propagate.
                    raise
            elif not job.is_wanted():
                task.uncancel()
            elif task.cancelling():  # the event loop is shutting down
                raise
            else:
                raise RuntimeError("the service has awaited a task that was cancelled") from error
        finally:
            limit.lift()
        return False, None


class _TimeLimit:
    """Cancels a task when its request times out. Unlike ``asyncio.timeout``, it creates its timer only in ``begin``, so
    a task that finishes before that call costs no timer."""

    __slots__ = ("_is_lifted", "_timer", "has_expired")

    def __init__(self) -> None:
        self._is_lifted = False
        self._timer: asyncio.TimerHandle | None = None
        self.has_expired = False

    def begin(self, loop: asyncio.AbstractEventLoop, job: Job) -> None:
        if not self._is_lifted and job.task is not None and job.request.time_left != math.inf:
            self._timer = loop.call_later(job.request.time_left, self._expire, job.task)

    def _expire(self, task: asyncio.Task[None]) -> None:
        self.has_expired = True
        task.cancel()

    def lift(self) -> None:
        self._is_lifted = True
        if self._timer is not None:
            self._timer.cancel()


class _TrioRunner(Runner):
    # ``_lets_signals_through`` stays false, because trio would end the program with an "internal error" if a system
    # task raised KeyboardInterrupt.

    def __init__(self, trio: Any) -> None:
        self._trio = trio
        self._propagated = (trio.Cancelled, GeneratorExit)
        self._token = trio.lowlevel.current_trio_token()

    def call_soon(self, action: Callable[[], object]) -> bool:
        try:
            self._token.run_sync_soon(action)
        except self._trio.RunFinishedError:
            return False
        return True

    def interrupt(self, job: Job) -> None:
        job.scope.cancel()

    def lift_time_limit(self, job: Job) -> None:
        job.scope.deadline = float("inf")

    def has_ended(self) -> bool:
        is_here = running_trio() is not None and self._trio.lowlevel.current_trio_token() is self._token
        return not (is_here or self.call_soon(lambda: None))

    def _start(self, calls: Calls, job: Job) -> None:
        try:
            self._trio.lowlevel.spawn_system_task(self._serve, calls, job, name=f"zyre-service {job.service.name}")
        except RuntimeError:  # the event loop is shutting down, although the node still runs
            calls.done(job, "cancelled")

    async def _run_job(self, job: Job) -> tuple[bool, Any]:
        job.task = self._trio.lowlevel.current_task()
        with self._trio.move_on_after(job.request.time_left) as scope:
            job.scope = scope
            job.cancel = lambda: self.call_soon(scope.cancel)
            if job.is_wanted():
                return True, await job.service.function(job.request)
        return False, None


def new_runner() -> Runner:
    """A runner for the event loop of the caller. Raises UsageError if there is none."""
    new_async_parker()
    trio = running_trio()
    if trio is not None:
        return _TrioRunner(trio)
    return _AsyncioRunner()
