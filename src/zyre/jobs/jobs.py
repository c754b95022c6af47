"""The class with which programs put jobs and do them."""

from __future__ import annotations

import inspect
import logging
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from functools import partial
from typing import Any, Final, TypeAlias, overload

from zyre.errors import (
    InvalidConfig,
    NodeStopped,
    PeerGone,
    RecvTimeout,
    RequestTimeout,
    UsageError,
    WouldBlock,
    require_function,
)
from zyre.identity import NamedPeer, PeerId
from zyre.jobs.contents import MAX_BYTES, encode
from zyre.jobs.job import Job, begin_job
from zyre.jobs.nested_jobs import doing
from zyre.jobs.service import GroupJobs
from zyre.jobs.takers import Taker, asking_taker
from zyre.jobs.ticket import Ticket
from zyre.jobs.values import STATES, JobInfo, info_of, parse_id, reason_of, require_priority_and_tries
from zyre.jobs.worker import Task
from zyre.jobs.working import do_job, work_in_task, work_with_limit
from zyre.payload import Codec
from zyre.services.feed import Feed
from zyre.support.deadline import deadline_of, require_seconds, seconds_until
from zyre.support.hints import Hinting
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import checkpoint, new_async_parker

__all__ = ["Jobs"]

#: An alias is needed because inside the class ``Jobs``, ``list`` means its method.
Infos: TypeAlias = list[JobInfo]

#: Number of jobs that are read from the file at once.
_PAGE_JOBS: Final = 1000
_FORGOTTEN: Final = (
    "the program took its next job without job.done() or job.fail(). A loop over the jobs does one at a time: to hand "
    "jobs to other threads or tasks, take them with jobs.get() or 'await jobs.get_async()'"
)

_log = logging.getLogger("zyre")


class Jobs(Hinting):
    """The jobs of a group: see ``node.jobs``."""

    _hint_place = "jobs"

    MOST_BYTES: Final = MAX_BYTES
    """Largest size in bytes of the content of a job, and of its result."""

    def __init__(self, group: GroupJobs) -> None:
        self._kept_node = group.service.host.owner()
        self._group = group

    @property
    def group(self) -> str:
        """Name of the group."""
        return self._group.group

    # -- the issuer --------------------------------------------------------------------------------------------------

    def put(self, *content: object, codec: str | Codec | None = None, priority: int = 0, tries: int = 3) -> Ticket:
        """Add a job for one worker of the group. ``content`` may be any value that ``node.publish`` takes, or several.
        The worker reads it as ``job.value``.

        Jobs with a higher ``priority`` come first, otherwise the oldest ones. After ``tries`` failures, the job is
        listed as failed. A crash of a worker that runs only this job is a failure, too. If the node has a store, the
        job is in it when this call returns.

        Raises InvalidPayload, InvalidConfig, StoreError, WouldBlock, NodeStopped.
        """
        require_priority_and_tries(priority, tries)
        return self._group.put(encode(content, codec, "job"), priority, tries)

    def ticket(self, id: str) -> Ticket | None:
        """Return the ticket of a job that this node has put, even if the node was restarted since then. Returns None if
        the job is not listed any more. Raises InvalidConfig."""
        queue, number = parse_id(id)
        return self._group.ticket(number) if queue == self._group.queue else None

    def changes(self) -> Feed[JobInfo]:
        """Return the future changes of the jobs that this node has put, for a loop with ``for`` or ``async for``. A
        slow reader gets only the latest state of each job."""
        return self._group.watch()

    # -- lists -------------------------------------------------------------------------------------------------------

    def list(self, state: str | None = None) -> Infos:
        """Return the jobs that this node has put, including those from before its last restart. ``state`` selects those
        that are "waiting", "retrying", "running", "done", "failed" or "cancelled". For each of the last three states,
        the latest 10,000 jobs are kept."""
        wanted, after = _state(state), 0
        found: Infos = []
        while page := self._group.infos(wanted, after, _PAGE_JOBS):
            found += page
            after = parse_id(page[-1].id)[1]
        return found

    def count(self, state: str) -> int:
        """Return how many of the jobs that this node has put are in a state."""
        number = _state(state)
        assert number is not None
        return self._group.count(number)

    def list_all(self, state: str | None = None, limit: int | None = None, timeout: float = 5.0) -> Infos:
        """Return the jobs of all members, or with ``limit`` about that many from each. A new node first waits until it
        has discovered the members.

        Raises RequestTimeout if the list is not complete within ``timeout`` seconds, and PeerGone if a member is lost
        during the call. Raises UsageError if the process cannot open enough connections to contact all issuers.
        """
        return run(self._list_all(state, limit, timeout, blocking(self._group.service.host)))

    async def list_all_async(self, state: str | None = None, limit: int | None = None, timeout: float = 5.0) -> Infos:
        """Like ``list_all``, for a task of asyncio or trio."""
        return await self._list_all(state, limit, timeout, new_async_parker)

    async def _list_all(self, state: str | None, limit: int | None, timeout: float, new_parker: NewParker) -> Infos:
        wanted, group, now = _state(state), self._group, self._group.service.host.now
        deadline = deadline_of(now, timeout)
        if (unanswered := await group.meet_members(deadline, new_parker)) is not None:
            raise self._incomplete(unanswered, timeout)
        names = {peer.uuid: peer.name for peer in group.service.host.roster}
        left = seconds_until(now, deadline)
        answers = await group.ask_members(lambda survey: survey.list(wanted, limit), left, new_parker)
        if answers.lost:
            raise PeerGone("list_all", NamedPeer(answers.lost[0], names.get(answers.lost[0], "")))
        if answers.missing:
            raise self._incomplete(sorted(answers.missing), timeout)
        own = self.list(state) if limit is None else group.infos(wanted, 0, limit)
        return own + [info_of(*row) for row in answers.rows]

    def _incomplete(self, members: Sequence[PeerId], timeout: float) -> RequestTimeout:
        """The error for a list that lacks the jobs of ``members``, or of members that are not discovered yet."""
        peer = self._group.service.host.roster.get(members[0]) if members else None
        who = f"the group {self.group!r}" if peer is None else NamedPeer(peer.uuid, peer.name)
        error = RequestTimeout("list_all", who, timeout)
        error._remedy = "the list of jobs would be incomplete. Use a longer timeout"
        return error

    def wait_for_members(self, timeout: float, settle: float = 0.5) -> bool:
        """Wait until another member puts or does jobs. Then wait ``settle`` seconds longer, to find more such members.
        Returns False after ``timeout`` seconds."""
        finished = self._group.finished
        if not finished.wait(lambda: self._group.has_members, timeout):
            return False
        finished.wait(lambda: False, settle)
        return True

    # -- cancelling --------------------------------------------------------------------------------------------------

    def cancel(self, id: str, timeout: float = 5.0) -> bool:
        """Cancel a job, of this node or of another member. Returns False if it has already finished, or if no member
        with this job answers within ``timeout`` seconds. Raises InvalidConfig, StoreError."""
        return run(self._cancel(id, timeout, blocking(self._group.service.host)))

    async def cancel_async(self, id: str, timeout: float = 5.0) -> bool:
        """Like ``cancel``, for a task of asyncio or trio."""
        return await self._cancel(id, timeout, new_async_parker)

    async def _cancel(self, id: str, timeout: float, new_parker: NewParker) -> bool:
        require_seconds(timeout or 0)
        queue, number = parse_id(id)
        if queue == self._group.queue:
            return bool(self._group.cancel([number]))
        now = self._group.service.host.now
        deadline = deadline_of(now, timeout)

        async def ask() -> bool:
            left = seconds_until(now, deadline)
            answers = await self._group.ask_members(lambda survey: survey.cancel(queue, [number]), left, new_parker)
            return (queue, number) in answers.cancelled

        if await ask():
            return True
        # The job's issuer may be a member that this node has not met yet.
        return await self._group.meet_members(deadline, new_parker) is None and await ask()

    # -- the worker --------------------------------------------------------------------------------------------------

    def get_nowait(self) -> Job:
        """Return the next job for this program. Raises WouldBlock if none is here yet, NodeStopped."""
        return self._started(asking_taker(), self._group.poll())

    def _started(self, taker: Taker, task: Task | None) -> Job:
        job = begin_job(self._group, task, taker)
        if job is None:
            raise WouldBlock("no job is here yet; jobs.get(timeout=...) waits for one")
        return job

    def get(self, timeout: float | None = None) -> Job:
        """Return the next job for this program, and wait for it up to ``timeout`` seconds. Several threads may call
        this: each job goes to one of them. Raises RecvTimeout, NodeStopped."""
        taker = asking_taker()
        try:
            return self._started(taker, self._group.take(is_waiting=False))
        except WouldBlock:
            pass
        with _Waiting(self._group, taker) as waiting:
            if not self._group.wait_for(self._group.arrived, waiting.take, timeout):
                raise RecvTimeout(timeout or 0.0)
        return waiting.job

    async def get_async(self, timeout: float | None = None) -> Job:
        """Like ``get``, for a task of asyncio or trio."""
        taker = asking_taker()
        await checkpoint()
        try:
            return self._started(taker, self._group.take(is_waiting=False))
        except WouldBlock:
            pass
        with _Waiting(self._group, taker) as waiting:
            if not await self._group.arrived.wait_async(waiting.take, timeout):
                raise RecvTimeout(timeout or 0.0)
        return waiting.job

    def __iter__(self) -> Iterator[Job]:
        return _Loop(self)

    def __aiter__(self) -> AsyncIterator[Job]:
        return _Loop(self)

    @overload
    def work(  # type: ignore[overload-overlap]  # the second form is for all other results
        self,
        function: Callable[[Job], Coroutine[Any, Any, Any]],
        codec: str | Codec | None = None,
        *,
        limit: float | None = None,
    ) -> Coroutine[Any, Any, None]: ...

    @overload
    def work(
        self, function: Callable[[Job], object], codec: str | Codec | None = None, *, limit: float | None = None
    ) -> None: ...

    def work(
        self, function: Callable[[Job], Any], codec: str | Codec | None = None, *, limit: float | None = None
    ) -> Coroutine[Any, Any, None] | None:
        """Call ``function`` with each job, until the node stops.

        The function returns the result of the job, which may be any value that ``node.publish`` takes. On an AsyncNode,
        it may be an ``async def``; then write ``await jobs.work(function)``.

        If the function raises an exception or calls ``sys.exit``, the job fails, and the next one begins. Ctrl-C, or
        ``sys.exit`` in a signal handler, gives the job back instead.

        With ``limit``, the function runs in another thread, and a job fails if it takes more than ``limit`` seconds.
        Python cannot stop the call, so it keeps running with ``job.cancelled`` set, while a new thread does the next
        job. An ``async def`` is cancelled instead.

        Raises UsageError if ``function`` cannot be called, or is an ``async def`` on a zyre.Node. Raises
        ResourceError if 100 calls are still running after their limit.
        """
        require_function("work", function)
        if limit is not None:
            require_seconds(limit, "limit")
            if limit <= 0:
                raise InvalidConfig(
                    f"limit is {limit!r}; it must be a positive number of seconds, or None for no limit"
                )
        if inspect.iscoroutinefunction(function):
            if not self._group.service.is_async:
                raise UsageError(f"{function!r} is a coroutine function: use zyre.AsyncNode to run it")
            return work_in_task(self, function, codec, limit)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise UsageError(f"{function!r} is a generator function: return the result with 'return', not with 'yield'")
        do = partial(do_job, function, codec)
        if limit is not None:
            work_with_limit(self, do, limit, self._group.service.host)
            return None
        token = doing.set(do)
        try:
            for job in self:
                do(job)
        finally:
            doing.reset(token)
        return None

    def __repr__(self) -> str:
        return f"<Jobs of {self.group}>"


class _Waiting:
    """Counts the calling thread or task as waiting, until it gets a job or the ``with`` block ends."""

    job: Job

    def __init__(self, group: GroupJobs, taker: Taker) -> None:
        self._group = group
        self._taker = taker
        self._has_job = False

    def take(self) -> bool:
        """Take the next job, if one is here."""
        while (task := self._group.take(is_waiting=True)) is not None:
            job = begin_job(self._group, task, self._taker)
            if job is not None:
                self._has_job, self.job = True, job
                return True
            # The job was damaged, so keep waiting for another. ``take`` has already removed this caller from the count
            # of waiting threads and tasks, so add it again.
            self._group.wait(1)
        return False

    def __enter__(self) -> _Waiting:
        self._group.wait(1)
        return self

    def __exit__(self, *_: object) -> None:
        if not self._has_job:
            self._group.wait(-1)


class _Loop:
    """The iterator behind ``for job in jobs``, which hands out one job at a time. If the program asks for the next job
    without reporting an outcome, the previous job fails. If the program leaves the loop, ``Unreported`` chooses the
    outcome."""

    def __init__(self, jobs: Jobs) -> None:
        self._jobs = jobs
        self._job: Job | None = None

    def _begin(self) -> None:
        job, self._job = self._job, None
        if job is not None and not job.ended:
            reason = job.refusal or _FORGOTTEN
            _log.warning("the job %s has failed: %s", job.id, reason)
            job.fail(reason_of(reason), retry=job.refusal is None)

    def __iter__(self) -> Iterator[Job]:
        return self

    def __next__(self) -> Job:
        self._begin()
        try:
            self._job = self._jobs.get()
        except NodeStopped:
            raise StopIteration from None
        return self._job

    def __aiter__(self) -> AsyncIterator[Job]:
        return self

    async def __anext__(self) -> Job:
        self._begin()
        try:
            self._job = await self._jobs.get_async()
        except NodeStopped:
            raise StopAsyncIteration from None
        return self._job

    def __del__(self) -> None:
        if self._job is not None:
            self._job.drop()


def _state(name: str | None) -> int | None:
    """Return the number of a state, such as ``State.DONE`` for "done". Raises UsageError."""
    if name is None:
        return None
    if name not in STATES:
        raise UsageError(f"{name!r} is not the state of a job; choose from: {', '.join(STATES)}")
    return STATES[name]
