"""Finds the snapshots in a replica's log, and decides from the voters' hashes whether a new one may be stored.

A voter appends a ``Mark``. There, each member takes a snapshot, and each voter appends a ``Report`` with its hash. The
voter that completes a majority of equal hashes appends the snapshot in ``Part`` records. So a voter with a wrong object
never makes the others delete the calls from which the right one can be built.
"""

from __future__ import annotations

from collections import Counter
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.replicas.machine import Unfit, not_deterministic
from zyre.replicas.records import Part, Record, Report

__all__ = ["PATIENCE", "Backlog", "Item", "Parts", "Round"]

#: Seconds for which a round waits for the reports of slow voters.
PATIENCE: Final = 5.0
#: Size of a part in bytes. The log has up to 128 records in flight, and these must fit into a peer's send queue.
_PART_BYTES: Final = 64 * 1024


class Item(NamedTuple):
    """A committed record. Its ``position`` is the same on all members, and ``place`` is for ``CompactedLog``."""

    position: int
    place: int
    size: int
    record: Record


class Parts:
    """Collects the parts of snapshots."""

    def __init__(self) -> None:
        self._data: dict[tuple[int, bytes], list[bytes]] = {}

    def add(self, part: Part) -> list[bytes] | None:
        """Return the data of all parts if this is the last one."""
        data = self._data.setdefault((part.mark, part.voter), [])
        data.append(part.data)
        if len(data) < part.count:
            return None
        self._data = {key: other for key, other in self._data.items() if key[0] > part.mark}
        return data


class Backlog:
    """The latest snapshot, and the records after its mark, for a member that starts or has missed records."""

    def __init__(self) -> None:
        self.snapshot: bytes | None = None
        self.items: list[Item] = []
        """If there is a snapshot, the first item is its mark."""
        self._has_gap = False
        self._parts = Parts()

    @property
    def is_usable(self) -> bool:
        return self.snapshot is not None or not self._has_gap

    def add_gap(self) -> None:
        self.snapshot, self.items, self._has_gap = None, [], True

    def add(self, item: Item) -> None:
        self.items.append(item)
        if type(part := item.record) is Part and (data := self._parts.add(part)) is not None:
            # If the mark is before a gap, calls after it are missing, so the snapshot is of no use.
            for index, earlier in enumerate(self.items):
                if earlier.position == part.mark:
                    self.snapshot, self.items = b"".join(data), self.items[index:]
                    break


class Round:
    """The comparison of hashes at one mark. ``digest`` and ``snapshot`` are those of this member."""

    def __init__(self, mark: int, digest: bytes, snapshot: bytes, began: float) -> None:
        self.mark, self.digest, self.snapshot, self.began = mark, digest, snapshot, began
        self.is_reported = False
        self.doubt_ends = NEVER
        """If a voter has another hash and no majority has ours yet, the time at which this member gives up."""
        self._reports: dict[bytes, Report] = {}

    def add(self, report: Report, voters: int, now: float) -> bool:
        """Returns whether this report completes a majority for our hash. Raises Unfit."""
        had_majority = self._has_majority(voters)
        self._reports[report.voter] = report
        if self._has_majority(voters):
            self.doubt_ends = NEVER
            return not had_majority
        if report.digest != self.digest:
            self.doubt_ends = min(self.doubt_ends, now + PATIENCE)
        most = max(Counter(one.digest for one in self._reports.values()).values())
        if self.doubt_ends < NEVER and (2 * most > voters or len(self._reports) >= voters):
            raise self.difference()
        return False

    def _has_majority(self, voters: int) -> bool:
        return 2 * sum(one.digest == self.digest for one in self._reports.values()) > voters

    def difference(self) -> Unfit:
        names = " and ".join(sorted(one.name for one in self._reports.values() if one.digest != self.digest))
        return Unfit(
            not_deterministic(
                f"after the same calls, its object differs from that of {names or 'the voters'}. Either the members "
                "run different versions of the class, or a method is not deterministic"
            )
        )

    def parts(self, voter: bytes) -> list[Part]:
        starts = range(0, len(self.snapshot), _PART_BYTES)
        return [Part(self.mark, voter, self.digest, len(starts), self.snapshot[at : at + _PART_BYTES]) for at in starts]
