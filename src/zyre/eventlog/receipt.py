"""Receipts report how many members have a copy of a record, and whether the record is on this node's disk."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakSet

from zyre.errors import StoreError

if TYPE_CHECKING:
    from zyre.eventlog.log import EventLog

__all__ = ["KeptReceipts", "Receipt"]


class _Token:
    """An object that receipts refer to. It is freed when the program has dropped all of them."""


class KeptReceipts:
    """Detects whether the program still holds any receipt. If it holds none, we need not ask for acknowledgements.

    A weak reference to each receipt would slow ``append`` down. So all receipts that were created since the last call
    of ``exist`` share one ``token`` object, and we keep weak references only to the tokens. A token lives as long as
    one of its receipts does.
    """

    def __init__(self) -> None:
        self.token = _Token()
        self._old_tokens: WeakSet[_Token] = WeakSet()

    def exist(self) -> bool:
        self._old_tokens.add(self.token)
        self.token = _Token()
        return bool(self._old_tokens)


class Receipt:
    """Receipt of one appended record.

    receipt.wait(copies=2)                  # until another member has the record, too
    await receipt.wait_async(copies=2)      # in asyncio and trio

    While the program keeps a receipt, the other members are asked to acknowledge its records, which costs extra
    messages. If a wait without a timeout takes ten seconds, a warning says what is missing.
    """

    __slots__ = ("_log", "_token", "number")

    def __init__(self, log: EventLog, number: int) -> None:
        self._log = log
        self._token = log._receipts.token
        self.number = number
        """Number of the record among those that this node has appended since its start."""

    @property
    def copies(self) -> int:
        """Number of members that are known to have the record, including this node."""
        return 1 + sum(number >= self.number for number in self._log._replica.copies)

    def wait(self, copies: int = 2, timeout: float | None = None) -> bool:
        """Wait until this many members have the record, up to ``timeout`` seconds or without a limit. Returns False
        after a timeout. Raises NodeStopped."""
        self._probe(copies)
        return self._log.wait_until(lambda: self.copies >= copies, timeout, partial(self._why_too_few, copies))

    async def wait_async(self, copies: int = 2, timeout: float | None = None) -> bool:
        """Like ``wait``, for a task of asyncio or trio."""
        self._probe(copies)
        return await self._log.wait_until_async(
            lambda: self.copies >= copies, timeout, partial(self._why_too_few, copies)
        )

    def _why_too_few(self, copies: int) -> str:
        return (
            f"record {self.number} has {self.copies} of {copies} copies, and {len(self._log.members)} other members "
            "have opened the log. Start another one, or give wait() a timeout"
        )

    def _probe(self, copies: int) -> None:
        """If the record has fewer than ``copies`` copies, flush it, and ask the members to acknowledge it at once.

        This need not be repeated: as long as the program holds a receipt, the replica itself asks again after new
        records and after lost messages.
        """
        if self.copies < copies:
            self._log.probe(self.number)

    @property
    def stored(self) -> bool:
        """Whether the record is on this node's disk, and survives a power failure. Always false without a store."""
        return self._log.is_stored(self.number)

    def wait_stored(self, timeout: float | None = None) -> bool:
        """Wait until the record is on this node's disk. Returns False after ``timeout`` seconds. Raises StoreError if
        the disk cannot be written, UsageError for a node without a store."""
        return self._log.wait_until(partial(self._is_stored, self._hurry()), timeout, self._why_not_stored)

    async def wait_stored_async(self, timeout: float | None = None) -> bool:
        """Like ``wait_stored``, for a task of asyncio or trio."""
        return await self._log.wait_until_async(partial(self._is_stored, self._hurry()), timeout, self._why_not_stored)

    def _why_not_stored(self) -> str:
        return f"the disk has not written record {self.number} yet"

    def _hurry(self) -> int:
        """Start to sync the record to the disk now, and return the number of that write attempt."""
        return self._log.hurry(self.number)

    def _is_stored(self, attempt: int) -> bool:
        """Whether the record is on the disk. Raises StoreError if the write attempt ``attempt``, or a later one, has
        failed. Earlier failures are ignored, because the disk may have free space again."""
        disk = self._log.disk
        if disk.failure and disk.attempts >= attempt and not self.stored:
            raise StoreError(f"the event log of {self._log.group!r} cannot be written: {disk.failure}")
        return self.stored

    def __repr__(self) -> str:
        return f"<Receipt {self.number}, {self.copies} copies>"
