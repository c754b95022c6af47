"""Decides when to report a git repository, a database, or a constantly changing file to the peers.

A *unit* is what must be reported as a whole: a git repository, or any other single file. A unit is *restless* if it has
kept changing for several seconds. A restless unit is shared from a snapshot, because it would change again before a
peer had fetched it.
"""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from zyre.share.changed_files import QUIET_PERIOD, FileStat
from zyre.share.disk import Disk
from zyre.share.programs import sqlite
from zyre.share.programs.git_paths import Repositories, prefix_of
from zyre.share.subfolders import is_marker
from zyre.share.together.repository_snapshots import Found, RepositorySnapshots
from zyre.share.versions import Present
from zyre.support.folders.changes import Changed
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.settling import STILL_WRITTEN

__all__ = ["SnapshotScheduler"]

#: Seconds between two snapshots of a repository or database that never stays unchanged for a second.
_SNAPSHOT_INTERVAL: Final = 10.0
#: Seconds between two snapshots of an ordinary file that keeps changing. The interval is longer, because the file may
#: be a download, which is useless until it is complete.
_FILE_SNAPSHOT_INTERVAL: Final = 30.0
#: A unit stops counting as restless after this many seconds without a change.
_QUIET_PERIOD: Final = 10.0
#: A unit counts as restless when it has kept changing for this many seconds. If a change is held back for as long, the
#: folder's status lists it as a problem.
_RESTLESS_AFTER_SECONDS: Final = 5.0
#: The pause after a snapshot is at least this many times as long as the snapshot took, so that large files do not keep
#: the disk busy.
_PAUSE_FACTOR: Final = 5
#: A snapshot is not replaced if a peer has read from it within this many seconds. Otherwise, on a slow link, each
#: snapshot would be replaced before the peer had fetched all of it.
_SNAPSHOT_IN_USE_SECONDS: Final = 3.0
#: An ordinary file gets no snapshots if it grows by more than this many bytes per second, like a film that is being
#: copied, or exceeds this size, like the disk of a running virtual machine. It is sent when it stops changing.
_MAX_GROWTH_BYTES_PER_SECOND: Final = 500_000
_MAX_SNAPSHOT_BYTES: Final = 4 << 30
#: Number of tries for a snapshot in each scan.
_MAX_SNAPSHOT_ATTEMPTS: Final = 4
_SENT_IN_STEPS: Final = "changes all the time, so the other nodes get it as it was a moment ago"


@dataclass(slots=True)
class _BusyPeriod:
    """A period in which one unit (a git repository or a single file) keeps changing."""

    began: float
    changed_at: float
    reported_at: float
    size: int
    """The size of an ordinary file at ``reported_at``."""
    pause_until: float = 0.0
    problem: str = ""
    was_reported: bool = False
    waiting_since: float | None = None
    """When a change was first held back since the last report."""

    @property
    def is_restless(self) -> bool:
        """Whether the file or repository has been changing for several seconds, and was already reported to peers in
        that time.

        A file that is written only once never counts as restless, however long the writing takes.
        """
        return self.was_reported and self.changed_at - self.began >= _RESTLESS_AFTER_SECONDS

    def is_like_log(self, size: int, now: float) -> bool:
        """Whether an ordinary file is small enough for snapshots, and grows slowly enough."""
        return size <= min(
            _MAX_SNAPSHOT_BYTES,
            self.size + _MAX_GROWTH_BYTES_PER_SECOND * max(now - self.reported_at, _SNAPSHOT_INTERVAL),
        )

    def on_report(self, now: float, problem: str) -> None:
        self.reported_at, self.problem, self.was_reported = now, problem, True
        self.waiting_since = None

    def on_wait(self, now: float) -> None:
        if self.waiting_since is None:
            self.waiting_since = now
        elif now - self.waiting_since > _RESTLESS_AFTER_SECONDS:
            self.problem = self.problem or STILL_WRITTEN


class SnapshotScheduler:
    """Tracks the units (git repositories and single files) that have changed recently, and decides when to
    report them.
    """

    def __init__(self, disk: Disk, repositories: Repositories) -> None:
        self._disk, self._repositories = disk, repositories
        self._repository_snapshots = RepositorySnapshots(disk, repositories)
        self._busy_periods: dict[str, _BusyPeriod] = {}
        self.problems: dict[str, str] = {}
        """The units that are held back or are sent as snapshots, each with an explanation for the user."""
        self.is_waiting = False
        """Whether a change is held back, so that the next scan should follow soon."""

    def is_restless(self, path: str) -> bool:
        period = self._busy_periods.get(self._repositories.of(path) or path)
        return period is not None and period.is_restless

    def _is_repository(self, unit: str) -> bool:
        """In a linked worktree or a submodule, ``.git`` is an ordinary file."""
        return self._repositories.is_repository(unit) and not os.path.isfile(self._disk.locate(unit))

    def choose(
        self,
        settled: Mapping[str, FileStat | None],
        since: Mapping[str, float],
        known: Mapping[str, Present],
        seen: Mapping[str, FileStat],
        now: float,
    ) -> Found:
        """Return the changes to report now.

        ``since`` has the time of the last change of each changed file. ``settled`` has the changed files that have been
        stable for a second. ``known`` has the files of the previous scan, and ``seen`` those of this one.
        """
        units: defaultdict[str, list[str]] = defaultdict(list)
        for path in since:
            if not (is_marker(path) and path in seen):  # a new folder never has to wait
                units[self._repositories.of(path) or path].append(path)
        periods = self._busy_periods.items()
        self._busy_periods = {
            unit: period for unit, period in periods if unit in units or now < period.changed_at + _QUIET_PERIOD
        }
        found: Found = dict(settled)
        self.is_waiting = False
        for unit, paths in units.items():
            if paths == [unit] and unit not in seen:  # a deleted file
                self._busy_periods.pop(unit, None)
                continue
            size = seen[unit].size if unit in seen else 0
            period = self._busy_periods.get(unit) or self._busy_periods.setdefault(
                unit, _BusyPeriod(now, now, now, size)
            )
            period.changed_at = max(map(since.__getitem__, paths))
            is_settled = all(map(settled.__contains__, paths))
            if is_settled and not (
                unit in self._disk.databases or (period.is_restless and period.is_like_log(size, now))
            ):
                period.on_report(now, "")
            else:
                changes = {path: found.pop(path) for path in paths if path in found}
                if self._is_due(unit, period, size, known, is_settled=is_settled, now=now):
                    found |= self._try_snapshot(unit, period, changes if is_settled else None, known, now)
            if period.reported_at == now:
                period.size = size
            else:
                self.is_waiting = True
                period.on_wait(now)
        self.problems = {unit: period.problem for unit, period in self._busy_periods.items() if period.problem}
        return found

    def _is_due(
        self, unit: str, period: _BusyPeriod, size: int, known: Mapping[str, Present], *, is_settled: bool, now: float
    ) -> bool:
        snapshot = self._disk.snapshots.get(unit, known.get(unit))
        if now < period.pause_until or (snapshot is not None and now < snapshot.read_at + _SNAPSHOT_IN_USE_SECONDS):
            return False
        waited = now - period.reported_at
        if is_settled or waited < QUIET_PERIOD:
            return is_settled
        if self._is_repository(unit) or sqlite.is_database(self._disk.locate(unit)):
            # Take the first snapshot of a new repository or database without waiting for the usual interval. Peers
            # already get its empty folders and the files around it, and would have an incomplete copy meanwhile.
            return waited >= _SNAPSHOT_INTERVAL or not (unit in known or f"{prefix_of(unit)}HEAD" in known)
        return waited >= _FILE_SNAPSHOT_INTERVAL and period.is_like_log(size, now)

    def _try_snapshot(
        self, unit: str, period: _BusyPeriod, settled: Found | None, known: Mapping[str, Present], now: float
    ) -> Found:
        """Take a snapshot of a unit, and return its changes. The result is empty if that fails.

        ``settled`` has the unit's changes if it has stopped changing, and is None otherwise.
        """
        found: Found | None = None
        began = time.monotonic()
        try:
            found = self._snapshot(unit, settled, known)
            period.on_report(now, _SENT_IN_STEPS if settled is None else "")
        except Changed:
            period.problem = STILL_WRITTEN if settled is None else period.problem
        except (OSError, ValueError) as error:
            # No snapshot could be made. If the files have stopped changing, report them anyway: peers can fetch the
            # originals. That doesn't work for a database, which must be merged with its journal.
            if settled is not None and unit not in self._disk.databases:
                period.on_report(now, "")
                return settled
            period.problem = f"is in use, and waits: {reason_of(error)}"
            period.pause_until = now + _SNAPSHOT_INTERVAL
        period.pause_until = max(period.pause_until, now + _PAUSE_FACTOR * (time.monotonic() - began))
        return found or {}

    def _snapshot(self, unit: str, settled: Found | None, known: Mapping[str, Present]) -> Found:
        """Take a snapshot of a unit, with a few retries if it changes during the copy. Raises Changed, OSError,
        ValueError.
        """
        for attempts_left in reversed(range(_MAX_SNAPSHOT_ATTEMPTS)):
            try:
                if not self._is_repository(unit):
                    return {unit: self._disk.snapshots.take(unit, self._disk.path(unit), is_at_rest=bool(settled))}
                if settled is None:
                    return self._repository_snapshots.take(unit, known)
                return self._repository_snapshots.with_pointers(settled)
            except Changed, FileNotFoundError:
                if not attempts_left or settled is not None:
                    break
        raise Changed
