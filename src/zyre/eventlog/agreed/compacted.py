"""An agreed log for a service that appends snapshots of its own, and then deletes the records before them.

No limit removes records from such a log. The service deletes only records that a committed snapshot replaces, so each
member always has a snapshot and all later records, and a leader can bring any other member up to date.

A crash can come at any point of a deletion. The disk thread first syncs all earlier entries, which include the
snapshot. It then syncs a new file that says where the log now begins, and only then deletes old files.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from hashlib import blake2b

from zyre.eventlog.agreed.log import AgreedLog
from zyre.eventlog.limits_file import Limits
from zyre.eventlog.service import EventLogs
from zyre.eventlog.wire import MAX_RECORDS, Batch
from zyre.peer_versions import upgrade_advice
from zyre.services.runtime import ServiceNode, service_of

__all__ = ["CompactedLog"]


class CompactedLog:
    """The agreed log of ``group``, with ``size`` as in ``node.eventlog``. Committed records come in batches, which this
    member numbers by their *place*. Only one thread may read and delete them.

    If the files of a sole voter are damaged, the constructor raises StoreError, unless ``recover`` is true."""

    def __init__(self, node: ServiceNode, group: str, size: int, recover: bool) -> None:
        unlimited = Limits(math.inf, math.inf, math.inf)  # type: ignore[arg-type]
        log = service_of(node, "eventlog", EventLogs).open(group, unlimited, "agreed", size, salvages=recover)
        assert isinstance(log, AgreedLog)
        self._log, self._replica, self._history = log, log._replica, log._replica.history
        writer, life = self._replica.own
        self.run = blake2b(writer.octets + life.to_bytes(8), digest_size=8).hexdigest()
        """Differs for each node, and each time that the log is opened."""
        self.require_running, self.replace, self.close = log.require_running, log.replace, log.close

    def watch(self, function: Callable[[bool], None]) -> None:
        """Call ``function`` after new records, and with True at the log's end. It runs under the lock of the log."""
        self._log._on_change = function

    def require_capacity(self) -> None:
        """Raise NoMajority or StoreError if too many own records are not committed."""
        self._log._require_capacity()

    def append(self, frame: bytes) -> int:
        """Append a record without blocking, and return its number. Raises UsageError, StoreError, NodeStopped."""
        return self._log._append((frame,), None)[0].number

    def flush(self) -> None:
        """Call this after new records. While an own batch is in flight, later records wait, so that they share one
        entry and one sync (group commit). This sends them if that batch is committed."""
        if self._log._sent <= self._replica.agreed:
            self._log._flush_now()

    def is_agreed(self, number: int) -> bool:
        """Whether an own record is committed. If so, it is before ``end``, or in a gap."""
        with self._log._runner.use():
            return self._log.is_stored(number)

    @property
    def first(self) -> int:
        return self._history.first

    @property
    def end(self) -> int:
        return self._history.next

    def records_at(self, place: int) -> Iterable[tuple[int, bytes]] | None:
        """Return the records of a batch, each with a position that is the same on all members. Returns None if records
        are missing at this place. Raises StoreError."""
        batch = self._history.get(place)
        if not isinstance(batch, Batch):
            return None
        return enumerate((content[0] for content in batch.contents()), batch.where[1] * MAX_RECORDS)

    def delete_before(self, place: int) -> None:
        with self._log._runner.use():
            self._log.require_running()
            if self._replica.remove_before(place):
                self._log.write(begins_file=True)

    @property
    def size(self) -> int:
        """Number of voters. While a lost one is being replaced, it still counts."""
        return self._replica.chosen

    @property
    def voter(self) -> bytes:
        """The identity of this member if it has a vote, and otherwise empty."""
        return self._replica.consensus.own if self._replica.has_vote else b""

    @property
    def is_only_voter(self) -> bool:
        return self.size == 1 and self._replica.has_vote

    @property
    def can_decide(self) -> bool:
        """Whether this member has a vote, and is connected to a majority."""
        return self._replica.has_vote and 2 * len(self.missing) < self.size

    @property
    def missing(self) -> tuple[str, ...]:
        return self._log.missing

    @property
    def status(self) -> str:
        return self._log.status + upgrade_advice(self._log._bell.host.roster.in_group(self._log.group))
