"""The interface to the node that holds the queue of a function, and its implementation for this node. ``kept_queue``
has the one for another node.

Threads and tasks share these coroutines; see ``zyre.waiting.parkers``. A task passes ``in_task=True``.
"""

from __future__ import annotations

from typing import Protocol

from zyre.jobs.schedule import Options
from zyre.jobs.service import GroupJobs
from zyre.jobs.ticket import Ticket
from zyre.jobs.values import NOT_LISTED, JobFailed, JobInfo, Result

__all__ = ["HeldJob", "Holder", "OwnQueue"]


class HeldJob(Protocol):
    """One job in the queue. ``CallTicket`` explains the members."""

    @property
    def id(self) -> str: ...
    @property
    def had_failed(self) -> bool:
        """Whether ``put`` has found this job stored as failed."""

    async def result(self, timeout: float | None, in_task: bool) -> Result: ...
    async def info(self, in_task: bool) -> JobInfo | None: ...
    async def cancel(self, in_task: bool) -> bool: ...
    async def retry(self, in_task: bool) -> bool: ...


class Holder(Protocol):
    async def put(self, content: bytes, priority: int, tries: int, options: Options, in_task: bool) -> HeldJob: ...
    def find(self, id: str) -> HeldJob:
        """Return the job with this id, without waiting. It may turn out that there is none."""


class OwnQueue:
    """Implements ``Holder``."""

    def __init__(self, group: GroupJobs) -> None:
        self._group = group

    async def put(self, content: bytes, priority: int, tries: int, options: Options, in_task: bool) -> HeldJob:
        ticket = self._group.put(content, priority, tries, options if any(options) else None)
        return _OwnJob(ticket.id, ticket)

    def find(self, id: str) -> HeldJob:
        number = self._group.number_of(id)
        ticket = None if number is None else self._group.ticket(number)
        return _OwnJob(id if ticket is None else ticket.id, ticket)


class _OwnJob:
    """Implements ``HeldJob``. ``ticket`` is None if there is no such job."""

    __slots__ = ("_ticket", "id")

    def __init__(self, id: str, ticket: Ticket | None) -> None:
        self.id, self._ticket = id, ticket

    @property
    def had_failed(self) -> bool:
        info = self._ticket.info if self._ticket is not None and self._ticket.finished else None
        return info is not None and info.state == "failed"

    async def result(self, timeout: float | None, in_task: bool) -> Result:
        if self._ticket is None:
            raise JobFailed(self.id, NOT_LISTED)
        return await self._ticket.result_async(timeout) if in_task else self._ticket.result(timeout)

    async def info(self, in_task: bool) -> JobInfo | None:
        return None if self._ticket is None else self._ticket.info

    async def cancel(self, in_task: bool) -> bool:
        return self._ticket is not None and self._ticket.cancel()

    async def retry(self, in_task: bool) -> bool:
        return self._ticket is not None and self._ticket.retry()
