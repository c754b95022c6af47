"""Lets threads and tasks use the queue of a function that another node keeps; see ``keeper``."""

from __future__ import annotations

from collections.abc import Callable
from secrets import token_hex
from typing import Final

from zyre.core.host import why_not
from zyre.errors import InvalidConfig, RequestTimeout, StoreError
from zyre.jobs.function_groups import function_of
from zyre.jobs.holders import HeldJob
from zyre.jobs.keeper_client import Pending
from zyre.jobs.schedule import Options
from zyre.jobs.service import JobsService
from zyre.jobs.store import OWN_KEY_PREFIX, State
from zyre.jobs.values import (
    NOT_LISTED,
    JobCancelled,
    JobFailed,
    JobInfo,
    JobTimeout,
    Result,
    id_of,
    info_of,
    result_of,
    split_reason,
)
from zyre.jobs.waiting import wait_in_thread
from zyre.jobs.wire import Action, Inquire, Submit, Tell, Verdict
from zyre.services.trust import pairing_advice
from zyre.waiting.waits import SILENCE, explain_wait

__all__ = ["KeptQueue"]

#: Once a job is on its way, the timeout for the reply is extended as if the link carried this many bytes a second.
_MIN_BYTES_PER_SECOND: Final = 1 << 20
#: Even with a shorter timeout, a wait for a result gives the keeper this many seconds to say whether there is one.
_FIRST_REPLY_TIMEOUT: Final = 1.0
_MICROSECONDS: Final = 1_000_000


class KeptQueue:
    """Implements ``Holder``. ``keeper`` is a name or an identity, and ``timeout`` limits the wait for each reply."""

    def __init__(self, service: JobsService, group: str, keeper: str, timeout: float) -> None:
        self._kept_node = service.host.owner()
        self._service, self._host = service, service.host
        self.group, self.keeper, self._timeout = group, keeper, timeout

    async def put(self, content: bytes, priority: int, tries: int, options: Options, in_task: bool) -> HeldJob:
        key, delay, every = options
        key = key or ("" if every else OWN_KEY_PREFIX + token_hex(16))
        request = Submit(
            self.group, 0, priority, tries, round(delay * _MICROSECONDS), round(every * _MICROSECONDS), key
        )
        reply = self.check(await self.ask(request, in_task, content))
        (row,) = reply.rows
        return _KeptJob(self, id_of(reply.queue, row.number), had_failed=row.state == State.FAILED)

    def find(self, id: str) -> HeldJob:
        return _KeptJob(self, id)

    async def ask(self, request: Submit | Inquire, in_task: bool, *contents: bytes) -> Pending:
        """Send a request, and wait for its reply. Raises RequestTimeout, NodeStopped."""
        with self._service.runner.use() as machine:
            pending = machine.client.ask(self.keeper, request, contents)
        try:
            if not await self.wait(lambda: pending.is_answered, self._timeout, in_task):
                grace = sum(map(len, contents)) / _MIN_BYTES_PER_SECOND
                await self.wait(lambda: pending.is_answered or pending.peer is None, grace, in_task)
        finally:
            if not pending.is_answered:
                with self._service.runner.use() as machine:
                    machine.client.withdraw(pending)
        if not pending.is_answered:
            error = RequestTimeout(function_of(self.group), repr(self.keeper), self._timeout)
            error._remedy = self.why_silent()
            if contents:
                error._remedy += ". The job may have been stored; with id=, it is safe to put it again"
            raise error
        return pending

    def wait_for_outcome(self, id: str) -> Pending:
        with self._service.runner.use() as machine:
            return machine.client.wait_for(self.keeper, self.group, id)

    async def wait(self, condition: Callable[[], bool], timeout: float | None, in_task: bool) -> bool:
        """Wait until a reply makes ``condition`` true. Returns False after ``timeout`` seconds. Raises NodeStopped."""

        def check() -> bool:
            if condition():
                return True
            if self._host.lifecycle.over or self._service.runner.over:
                raise why_not(self._host.lifecycle, "jobs")
            return False

        if in_task:
            return await self._service.replied.wait_async(check, timeout)
        return wait_in_thread(self._service.runner, self._service.replied, check, timeout)

    def check(self, pending: Pending) -> Tell:
        """Return the reply to an answered request. Raises InvalidConfig or StoreError if the keeper has refused it."""
        reply = pending.reply
        assert reply is not None
        if reply.verdict == Verdict.CONFLICT:
            raise InvalidConfig(reply.why)
        if reply.verdict == Verdict.NO_SPACE:
            raise StoreError(f"at {self.keeper!r}: {reply.why}")
        return reply

    def note_seen(self, pending: Pending) -> None:
        """Note that the program gets the job in a keeper's reply; see ``Host.note_handled``."""
        if (reply := pending.reply) is not None and reply.rows and reply.rows[0].state >= State.DONE:
            self._host.note_handled(id_of(reply.queue, reply.rows[0].number))

    def why_silent(self) -> str:
        meant = [peer for peer in self._host.roster if self.keeper in (peer.uuid, peer.name)]
        if not meant:
            return f"the node {self.keeper!r}, which keeps the queue, is not here"
        if not any(map(self._host.machine.trust.admits, meant)):
            return pairing_advice(meant, function_of(self.group))
        return f"the node {self.keeper!r}, which keeps the queue, does not reply"


class _KeptJob:
    """Implements ``HeldJob``."""

    __slots__ = ("_outcome", "_queue", "had_failed", "id")

    def __init__(self, queue: KeptQueue, id: str, *, had_failed: bool = False) -> None:
        self._queue, self.id, self.had_failed = queue, id, had_failed
        self._outcome: Pending | None = None
        """Outlives a timeout, so that a large result is not sent again for the next wait."""

    async def result(self, timeout: float | None, in_task: bool) -> Result:
        queue = self._queue
        pending = self._outcome = self._outcome or queue.wait_for_outcome(self.id)
        if not await queue.wait(lambda: pending.is_answered, SILENCE if timeout is None else timeout, in_task):
            if timeout is None:
                if pending.peer is None or (pending.reply and pending.reply.rows[0].reason):
                    explain_wait(JobTimeout(SILENCE, self.id, self._why_unfinished(pending)))
                await queue.wait(lambda: pending.is_answered, None, in_task)
            else:
                await queue.wait(lambda: pending.reply is not None, max(0.0, _FIRST_REPLY_TIMEOUT - timeout), in_task)
        if not pending.is_answered:
            raise JobTimeout(timeout or 0.0, self.id, self._why_unfinished(pending))
        if pending.result is None:
            self._outcome = None  # any client may retry the job
        rows = queue.check(pending).rows
        if not rows:
            raise JobFailed(self.id, NOT_LISTED)
        if pending.result is None:
            queue.note_seen(pending)
            raise JobCancelled(self.id) if rows[0].state == State.CANCELLED else JobFailed(self.id, rows[0].reason)
        assert pending.peer is not None
        return result_of(pending.result, pending.peer, rows[0].worker)

    def _why_unfinished(self, pending: Pending) -> str:
        if pending.peer is None or pending.reply is None:
            return self._queue.why_silent()
        reason, _ = split_reason(pending.reply.rows[0].reason)
        return f"it is in the queue of {self._queue.keeper!r}" + (f", which has reported: {reason}" if reason else "")

    async def _inquire(self, action: int, in_task: bool) -> Pending:
        return await self._queue.ask(Inquire(self._queue.group, 0, action, self.id), in_task)

    async def info(self, in_task: bool) -> JobInfo | None:
        pending = await self._inquire(Action.DESCRIBE, in_task)
        reply = self._queue.check(pending)
        self._queue.note_seen(pending)
        return info_of(pending.peer, reply.queue, reply.rows[0]) if reply.rows and pending.peer else None

    async def cancel(self, in_task: bool) -> bool:
        return self._queue.check(await self._inquire(Action.CANCEL, in_task)).verdict == Verdict.YES

    async def retry(self, in_task: bool) -> bool:
        is_retried = self._queue.check(await self._inquire(Action.RETRY, in_task)).verdict == Verdict.YES
        if is_retried:
            self._outcome = None
        return is_retried
