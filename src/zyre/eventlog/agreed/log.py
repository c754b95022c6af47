"""The interface of event logs with agreed order: ``node.eventlog(group, order="agreed", size=5)``.

Each member needs a link to the Raft leader, and a relayed link is enough. In a large group, only the voters need one,
because entries are forwarded along a spanning tree.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, overload

from zyre.errors import InvalidConfig, StoreError, Timeout, UsageError
from zyre.eventlog.log import EventLog
from zyre.eventlog.reading import Reading, Since
from zyre.eventlog.receipt import Receipt
from zyre.payload import Codec
from zyre.peer_versions import upgrade_advice
from zyre.support.deadline import require_seconds

if TYPE_CHECKING:
    from zyre.eventlog.agreed.disk import AgreedDisk
    from zyre.eventlog.agreed.replica import AgreedReplica
    from zyre.services.meeting.handover import Writes

__all__ = ["AgreedLog", "AgreedReceipt", "NoMajority"]


class NoMajority(Timeout, TimeoutError):
    """Raised if too many records of ``group`` wait for a majority of the voters. ``missing`` has the names of the
    voters that are not connected.

    Also raised if no majority has confirmed a call of a replica in time. The call may still be applied, and it is safe
    to repeat it with the exception's ``id``.
    """

    def __init__(self, group: str, why: str, missing: tuple[str, ...], id: str | None = None, text: str = "") -> None:
        super().__init__(group, why, missing)
        self.id = id
        self._text = text
        self.group = group
        self.why = why
        self.missing = missing

    def __str__(self) -> str:
        return self._text or f"the event log of {self.group!r} confirms no records: {self.why}"


class AgreedReceipt(Receipt):
    """Receipt of a record in a log with agreed order.

    if not receipt.wait_agreed(timeout=5):
        print("not confirmed yet; missing:", receipt.missing)
    """

    __slots__ = ()
    _log: AgreedLog

    @property
    def agreed(self) -> bool:
        """Whether the record is committed: it has its final position in the log, and a majority of the voters has it on
        disk. From then on it is never lost or moved, as long as a majority of the voters keep their disks."""
        return self._log.is_stored(self.number)

    @property
    def missing(self) -> tuple[str, ...]:
        """Names of the voters that are not connected to this node."""
        return self._log.missing

    def wait_agreed(self, timeout: float | None = None) -> bool:
        """Wait until the record is ``agreed``. Returns False after ``timeout`` seconds; the record may still be agreed
        later. Raises NodeStopped, and StoreError if this node is the only voter and its disk cannot be written."""
        return self.wait_stored(timeout)

    async def wait_agreed_async(self, timeout: float | None = None) -> bool:
        """Like ``wait_agreed``, for a task of asyncio or trio."""
        return await self.wait_stored_async(timeout)

    @property
    def copies(self) -> int:
        """Number of members that are known to have the record: a majority of the voters if it is ``agreed``, otherwise
        only this node."""
        return self._log.size // 2 + 1 if self.agreed else 1

    def _why_not_stored(self) -> str:
        return f"record {self.number} is not agreed: {self._log.status}"

    def _why_too_few(self, copies: int) -> str:
        if self.agreed:
            return f"only the {self.copies} copies of a majority are counted, not {copies}. Use wait_agreed()"
        return self._why_not_stored()

    def _hurry(self) -> int:
        """Send the record now."""
        self._log.probe(self.number)
        return self._log.disk.hurry() if self._log._is_held_up else 0

    def _is_stored(self, attempt: int) -> bool:
        return super()._is_stored(attempt) if self._log._is_held_up else self.agreed

    def __repr__(self) -> str:
        return f"<Receipt {self.number}, {'agreed' if self.agreed else 'not agreed yet'}>"


class AgreedLog[T = Any](EventLog[T]):
    """The event log of a group, with one order for all members."""

    _replica: AgreedReplica
    _disk: AgreedDisk | None
    _on_change: Callable[[bool], None] | None = None
    """Set if a service owns this log; see ``CompactedLog.watch``."""

    @property
    def _writes(self) -> list[Writes]:
        # A service confirms only committed records to its callers, so the others are no loss.
        return super()._writes if self._on_change is None else []

    @property
    def _is_held_up(self) -> bool:
        """Whether no record can be agreed, because this node is the only voter and its disk cannot be written."""
        return self._disk is not None and bool(self._disk.failure) and self.size == 1 and self._replica.has_vote

    def write(self, begins_file: bool = False) -> None:
        """Pass new data of the consensus protocol to the thread that writes the disk. The caller must hold the lock of
        the state machine."""
        if self._disk is None:
            return
        replica = self._replica
        # A sync for the commit index alone would delay the next record, and a service learns it again at its start.
        records, count = replica.take_writes(saves_commit=self._on_change is None or self._is_over)
        if records:
            self._disk.write(records, count)
        if begins_file or self._disk.is_full:
            self._disk.begin_file(replica.summary(), count, replica.consensus.last, replica.removed_until)

    def wake_readers(self, is_over: bool) -> None:
        """Pass pending writes to the disk thread, then wake the readers. The caller must hold the lock of the state
        machine."""
        self.write()
        has_changed = not self._is_over and (is_over or self._replica.history.next != self._next)
        super().wake_readers(is_over)
        if has_changed and self._on_change is not None:
            self._on_change(is_over)

    def _flush_or_schedule(self, number: int, at_once: bool) -> None:
        if self._on_change is None:
            super()._flush_or_schedule(number, at_once)
        elif at_once or self._sent <= self._replica.agreed:  # otherwise the service calls ``CompactedLog.flush``
            super()._flush_or_schedule(number, at_once=True)

    def _flush(self, now: float) -> None:
        super()._flush(now)
        # Hand the new entries to the disk thread now, because the disk may be closed right after this flush.
        self.write()

    @overload
    def append(self, value: T, /) -> AgreedReceipt: ...

    @overload
    def append(self, *content: Any, codec: str | Codec | None) -> AgreedReceipt: ...

    @overload
    def append(self, first: Any, second: Any, /, *more: Any) -> AgreedReceipt: ...

    def append(self, *content: Any, codec: str | Codec | None = None) -> AgreedReceipt:
        """Append a record, as in other event logs. Its receipt becomes ``agreed`` when a majority of the voters has it.

        Raises NoMajority if too many records still wait for this majority: more than a quarter of ``keep``, or
        25,000 in a log without that limit.
        """
        self._require_capacity()
        return AgreedReceipt(self, super().append(*content, codec=codec).number)

    @overload
    async def append_async(self, value: T, /) -> AgreedReceipt: ...

    @overload
    async def append_async(self, *content: Any, codec: str | Codec | None) -> AgreedReceipt: ...

    @overload
    async def append_async(self, first: Any, second: Any, /, *more: Any) -> AgreedReceipt: ...

    async def append_async(self, *content: Any, codec: str | Codec | None = None) -> AgreedReceipt:
        """Like ``append``, for a task of asyncio or trio."""
        self._require_capacity()
        return AgreedReceipt(self, (await super().append_async(*content, codec=codec)).number)

    def _require_capacity(self) -> None:
        if self._number - self._replica.agreed > self._replica.history.window:
            if self._is_held_up:
                raise StoreError(f"{self._subject} cannot be written: {self.disk.failure}, so nothing was appended")
            advice = upgrade_advice(self._bell.host.roster.in_group(self.group))
            raise NoMajority(self.group, self.status + advice, self.missing)

    def read(self, since: Since = "beginning", order: str = "agreed") -> Reading[T]:
        """Read old records and then new ones, in the order of the log. Only agreed records are read."""
        _check_order(order)
        return super().read(since, "writer")

    def reader(self, name: str, since: Since = "beginning", order: str = "agreed") -> Reading[T]:
        """Continue to read where the reader with this name has stopped."""
        _check_order(order)
        return super().reader(name, since, "writer")

    def is_stored(self, number: int) -> bool:
        """Whether a record of this node is agreed."""
        return self._replica.agreed >= number

    @property
    def size(self) -> int:
        """Number of voters, or 0 while they are not known."""
        return len(self._replica.consensus.voters)

    @property
    def missing(self) -> tuple[str, ...]:
        """Names of the voters that are not connected to this node."""
        return self._replica.missing

    @property
    def status(self) -> str:
        """A sentence for the user: whether new records are being agreed, and which voters are missing."""
        if self._disk is not None and self._disk.failure:
            return f"this node's disk cannot be written: {self._disk.failure}"
        return self._replica.status

    def replace(self, name: str, timeout: float | None = None) -> bool:
        """Let this node take over the vote of the voter called ``name``, which has lost its disk or will not return. A
        majority of the voters must agree. Returns False if it has not agreed within ``timeout`` seconds; the node may
        still get the vote later.

        Raises UsageError if no missing voter has this name, or if this node has no store.
        """
        require_seconds(timeout or 0)
        if self._disk is None:
            raise UsageError("a node with a vote needs store=")
        with self._runner.use():
            is_known = self._replica.has_vote or self._replica.replace(name, self._bell.host.unadjusted_time())
        if not is_known:
            raise UsageError(f"no missing voter is called {name!r}; missing: {', '.join(self.missing) or 'none'}")
        return self.wait_until(lambda: self._replica.has_vote, timeout, lambda: self.status)

    def _why_incomplete(self) -> str:
        return self.status

    def __repr__(self) -> str:
        return f"<AgreedLog {self.group}: {self._replica.history.records:,} records, {self.status}>"


def _check_order(order: str) -> None:
    if order not in ("agreed", "causal"):  # the agreed order is causal, too
        raise InvalidConfig(f"this event log has one order, 'agreed', and cannot be read in the order {order!r}")
