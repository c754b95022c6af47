"""Stores the jobs that a node has put, in an SQLite file or in memory.

The file lies beside the node's store, the file for its durable messages, and has the same name with the suffix
``.jobs``. Waiting jobs are kept only in the file, so they take no memory. When a job is done, its result replaces
its content.

``commit`` writes all changes since the last commit, which then survive a crash of the process. ``Syncing`` syncs them
to the disk soon after, so a power failure can undo the changes of the last second. The file stays locked while it is
open, which saves a third of SQLite's time.

After a power failure or a restore from a backup, the file may lack jobs that workers are still doing. If a new job got
the number of such a job, it would receive the wrong result. So each time the file is opened, the numbering jumps ahead
by a random amount.
"""

from __future__ import annotations

import os
import sqlite3
import threading
from collections import Counter
from collections.abc import Collection, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from secrets import randbelow
from typing import Any, Final, NamedTuple
from weakref import WeakSet

from zyre.engine.storage.sqlite_file import SqliteFile
from zyre.engine.storage.sqlite_rows import PAGE, Damaged
from zyre.engine.storage.sqlite_tables import SealedTables
from zyre.identity import PeerId
from zyre.jobs.tables import CONTENTS, FORMAT, JOBS, MAX_INLINE_BYTES, PLANS, Column, Kind, State
from zyre.jobs.wire import Assignment, Row
from zyre.support.disk.syncing import sync

__all__ = ["OWN_KEY_PREFIX", "JobStore", "Plan", "StoredJob", "State", "Syncing"]

#: Largest number of finished jobs of each state in the list of a group. The oldest are removed first.
MAX_FINISHED_JOBS: Final = 10_000
#: In a file, a job with an id that the program has chosen stays for at least this many seconds after it was put, even
#: if there are more. A restarted program must find all results of a long ``map``.
_MIN_KEY_LIFETIME: Final = 7 * 86400.0
#: An id begins with this if zyre has chosen it, and not the program.
OWN_KEY_PREFIX: Final = "zyre:"
#: When memory is short, at most this many finished jobs are removed in one step, so that the removal does not hold up
#: other jobs for long.
_MAX_REMOVED_JOBS: Final = 1000
#: Largest total size in bytes of the jobs in memory, if the node has no store.
MAX_MEMORY_BYTES: Final = 256 << 20
#: Bytes of a job's content that a list shows.
_PREVIEW_BYTES: Final = 256
#: Seconds to wait for the file, if an earlier node of this program is still closing it.
_LOCK_TIMEOUT: Final = 5.0
#: Upper limit for the numbers of jobs, in the IDs of jobs and in messages.
_END_OF_NUMBERS: Final = 1 << 62
#: Each time the file is opened, job numbers jump ahead by a random amount, so that the numbers of jobs that were lost
#: in a power failure are not reused. The jump is at most the count of unused numbers divided by this value, which is
#: 2**40 at first. A collision is then unlikely even with 100,000 lost jobs, and the numbers last for millions of
#: restarts.
_SKIP_DIVISOR: Final = 1 << 22
#: Most jobs are read again soon after they were written, so we cache them to save the query and the checksum. These are
#: the limits for the number of cached rows, and for the total size of cached large contents.
_MAX_CACHED_JOBS: Final = 1024
_MAX_CACHED_BYTES: Final = 4 << 20
#: A new job is cached only if fewer than this many jobs are waiting. In a longer queue, it would be evicted from the
#: cache before a worker asks for it.
_SHORT_QUEUE_JOBS: Final = _MAX_CACHED_JOBS // 2


class StoredJob(NamedTuple):
    """The fields of a stored job that determine what happens to it next."""

    group: str
    state: int
    tries: int
    """Number of failures after which the job is listed as failed."""
    failures: int
    losses: int
    """Number of workers that have vanished or were stopped while they did this job."""


class Plan(NamedTuple):
    """The id and the times of a job. Dates are in seconds since 1970."""

    group: str
    key: str
    """The id that the program has chosen, or ""."""
    digest: bytes
    """The hash of the job's content, which is still needed after the result has replaced the content."""
    due: float
    """The date at which the job leaves the state SCHEDULED. 0 in all other states."""
    slot: float
    """The date for which the job was scheduled."""
    span: float
    """The longest time in seconds for which the job may be scheduled."""
    every: float
    """The period in seconds, or 0."""


class JobStore:
    """The database of the jobs that one node has put. Without a ``path``, it is kept in memory. All methods must be
    called under one lock. They raise sqlite3.Error if the file cannot be used."""

    def __init__(self, path: str | None = None) -> None:
        """Raises StoreError. A damaged file is repaired, with a warning."""
        self.path = path
        self._process = os.getpid()
        self._file = None if path is None else SqliteFile(FORMAT, path, timeout=_LOCK_TIMEOUT)
        self._tables = self._file or _in_memory()
        self.queue = self._tables.file_id
        """The queue id: random bytes that identify this database. They are the first part of each job's id."""
        self._last = self._tables.last_id(JOBS)
        """The number of the latest job."""
        if self._file is not None and not self._file.is_new:
            self._last += randbelow(max(1, (_END_OF_NUMBERS - self._last) // _SKIP_DIVISOR))
        self._jobs: dict[int, list[Any]] = {}
        self._contents: dict[int, Sequence[Any]] = {}
        self._cached_bytes = 0
        self.counts: Counter[tuple[str, int]] = Counter()
        """Number of jobs for each group and state."""
        self._trim_at: Counter[tuple[str, int]] = Counter()
        """For each group and state, the number of jobs below which ``_trim`` would mostly find jobs that must stay."""
        self.unreported: set[int] = set()
        """Finished jobs that were not reported to the program yet. ``_trim`` must not remove them."""
        self.readers: WeakSet[Container[int]] = WeakSet()
        """For each reader of ``Jobs.changes``, the jobs that it has not seen yet. ``_trim`` must not remove them."""
        self.reload()

    @property
    def _database(self) -> sqlite3.Connection:
        return self._tables.connection

    @property
    def repairs(self) -> int:
        """How often the file was repaired. Each time, jobs may have failed or vanished."""
        return 0 if self._file is None else self._file.repairs

    # -- transactions ------------------------------------------------------------------------------------------------

    def commit(self) -> None:
        """Write all changes."""
        self._tables.commit()

    def sync(self) -> None:
        """Wait until the committed changes are on the disk."""
        if self.path is not None:
            _sync_log(self.path)

    def undo(self, error: sqlite3.Error | None = None) -> None:
        """Drop the changes since the last commit, and repair the file if the error shows damage. Raises StoreError if
        the repair fails."""
        self._jobs.clear()
        self._contents.clear()
        if self._file is None or error is None:
            self._tables.rollback()
        else:
            self._file.recover(error)
        self.reload()

    def reload(self) -> None:
        """Count the jobs in the file."""
        rows = self._tables.ask("SELECT groupname, state, COUNT(*) FROM jobs GROUP BY groupname, state")
        self.counts = Counter({(group, state): count for group, state, count in rows})

    def close(self) -> None:
        """Close the file. Later calls raise sqlite3.Error."""
        # A forked process must not close the database: SQLite would delete its log, although the parent still writes to
        # it. Garbage collection in the forked process does not close it either, because the copied stack of a parent's
        # thread still refers to it.
        if os.getpid() == self._process:
            (self._file or self._database).close()

    # -- changes -----------------------------------------------------------------------------------------------------

    def put(self, group: str, content: bytes, priority: int, tries: int, time: float, plan: Plan | None = None) -> int:
        """Add a job, and return its number."""
        number = self._last = self._last + 1
        state = State.SCHEDULED if plan is not None and plan.due else State.WAITING
        if plan is not None:
            self._write_plan(number, None, plan)
        job = [
            number,
            None,
            state,
            priority,
            tries,
            0,
            0,
            time,
            time,
            group,
            "",
            "",
            b"",
            _preview(content),
            content,
        ]
        if len(content) > MAX_INLINE_BYTES:
            self._set_content(job, Kind.TASK, content)
        self._tables.write(JOBS, job)
        if self.counts[group, State.WAITING] < _SHORT_QUEUE_JOBS:
            self._cache(job)
        self.counts[group, state] += 1
        return number

    def next(self, group: str, count: int, max_bytes: int) -> list[Assignment]:
        """Return the next waiting jobs: up to ``count``, with up to ``max_bytes`` in total. The first job is returned
        even if it is larger."""
        count = min(count, self.counts[group, State.WAITING])
        if count <= 0:
            return []
        clauses = "WHERE groupname = ? AND state = 0 ORDER BY priority DESC, id LIMIT ?"
        if self.counts[group, State.WAITING] < _SHORT_QUEUE_JOBS:
            numbers = [number for (number,) in self._tables.ask(f"SELECT id FROM jobs {clauses}", group, count)]
        else:
            numbers = [self._cache(list(row))[0] for row in self._tables.read(JOBS, clauses, group, count)]
        if len(set(numbers)) < count:
            raise Damaged("waiting jobs are missing")
        found: list[Assignment] = []
        for number in numbers:
            assignment = self._assignment(self._require(group, number, State.WAITING))
            max_bytes -= len(assignment.content)
            if found and max_bytes < 0:
                break
            found.append(assignment)
        return found

    def assignment(self, number: int) -> Assignment | None:
        """Return one job as its worker gets it. None if its content is gone."""
        job = self._job(number)
        if job is None or job[Column.STATE] == State.DONE:
            return None
        if not job[Column.CONTENT] and self._tables.require(CONTENTS, number)[2] == Kind.LOST:
            return None
        return self._assignment(job)

    def _assignment(self, job: list[Any]) -> Assignment:
        return Assignment(job[0], job[Column.FAILURES] + job[Column.LOSSES], self._content(job, Kind.TASK))

    def assign(self, group: str, number: int, before: int, peer: PeerId, name: str, time: float) -> None:
        """Store that a job now belongs to a worker. ``before`` is the former state of the job."""
        job = self._require(group, number, before)
        job[Column.PEER], job[Column.WORKER] = peer.octets, name
        self._move(job, State.RUNNING, time)

    def release(
        self, group: str, number: int, before: int, state: int, time: float, failures: int = 0, losses: int = 0,
        reason: str | None = None,
    ) -> None:  # fmt: skip
        """Change the state of a job that has no result, and increase its numbers of ``failures`` and ``losses``."""
        job = self._require(group, number, before)
        job[Column.FAILURES] += failures
        job[Column.LOSSES] += losses
        if reason is not None:
            job[Column.REASON] = reason
        self._move(job, state, time)

    def set_reason(self, group: str, number: int, state: int, reason: str) -> None:
        """Change the reason of a job, but not its state."""
        job = self._require(group, number, state)
        job[Column.REASON] = reason
        self._tables.write(JOBS, job)

    def finish(self, group: str, number: int, before: int, result: bytes, peer: PeerId, name: str, time: float) -> None:
        """Store the result of a job."""
        job = self._require(group, number, before)
        job[Column.PEER], job[Column.WORKER], job[Column.REASON] = peer.octets, name, ""
        self._set_content(job, Kind.RESULT, result)
        self._move(job, State.DONE, time)

    def _move(self, job: list[Any], state: int, time: float) -> None:
        before = job[Column.STATE]
        if before == State.SCHEDULED and (plan := self.plan(job[0])) is not None:
            self.set_plan(job[0], plan._replace(due=0.0))
        job[Column.STATE], job[Column.CHANGED_AT] = state, time
        self._tables.write(JOBS, job)
        self._count(job[Column.GROUP], job[0], before, state, time)

    def _count(self, group: str, number: int, before: int, after: int, time: float) -> None:
        self.counts[group, before] -= 1
        self.counts[group, after] += 1
        if after >= State.DONE:
            self.unreported.add(number)
            finished = self.counts[group, after]
            if finished > MAX_FINISHED_JOBS and finished % (MAX_FINISHED_JOBS // 10) == 0:
                if finished >= self._trim_at[group, after]:
                    self._trim(group, after, finished - MAX_FINISHED_JOBS, self._with_young_keys(group, time))
            elif self.is_full:
                self._trim(group, after, min(finished // 2, _MAX_REMOVED_JOBS))

    def free_memory(self) -> bool:
        """Free memory by removing the older half of the finished jobs of all groups. Returns whether the database is
        below its limit now."""
        for (group, state), count in list(self.counts.items()):
            if state >= State.DONE:
                self._trim(group, state, count // 2)
        return not self.is_full

    def _with_young_keys(self, group: str, time: float) -> set[int]:
        query = "SELECT id FROM plans WHERE groupname = ? AND key != '' AND key NOT GLOB ? AND every = 0 AND slot > ?"
        rows = self._tables.ask(query, group, f"{OWN_KEY_PREFIX}*", time - _MIN_KEY_LIFETIME) if self.path else ()
        return {number for (number,) in rows}

    def _trim(self, group: str, state: int, count: int, kept: Collection[int] = ()) -> None:
        """Remove the ``count`` oldest jobs of a final state, except those in ``kept``, and those with outcomes that the
        program has not read yet."""
        found = self._tables.select(JOBS, "groupname = ? AND state = ?", group, state, limit=count)
        needed = (kept, self.unreported, *self.readers)
        jobs = [job for job in found if not any(job[0] in numbers for numbers in needed)]
        for job in jobs:
            self._jobs.pop(job[0], None)
        for table in (JOBS, CONTENTS):
            self._tables.delete(table, jobs)
        self.counts[group, state] -= len(jobs)
        self._trim_at[group, state] = int(1.1 * self.counts[group, state]) if kept else 0
        if numbers := {job[0] for job in jobs}:
            plans = self._tables.ask("SELECT id, seal FROM plans WHERE id BETWEEN ? AND ?", min(numbers), max(numbers))
            self._tables.delete(PLANS, [plan for plan in plans if plan[0] in numbers])

    # -- plans -------------------------------------------------------------------------------------------------------

    def plan(self, number: int) -> Plan | None:
        row = self._tables.find(PLANS, number)
        return None if row is None else _plan(row)

    def set_plan(self, number: int, plan: Plan) -> None:
        """Replace the plan of a job."""
        self._write_plan(number, self._tables.require(PLANS, number)[1], plan)

    def _write_plan(self, number: int, seal: bytes | None, plan: Plan) -> None:
        self._tables.write(PLANS, [number, seal, *map(float, plan[3:]), *plan[:3]])

    def number_of(self, group: str, key: str) -> int | None:
        """Return the number of the latest job with the id ``key``."""
        rows = list(self._tables.read(PLANS, "WHERE groupname = ? AND key = ? ORDER BY id DESC LIMIT 1", group, key))
        return rows[0][0] if rows else None

    def first_due(self, group: str) -> tuple[int, float] | None:
        """Return the number and the date of the scheduled job that is due first."""
        rows = list(self._tables.read(PLANS, "WHERE groupname = ? AND due > 0 ORDER BY due LIMIT 1", group))
        return (rows[0][0], _plan(rows[0]).due) if rows else None

    def plans_too_late(self, group: str, date: float) -> list[tuple[int, Plan]]:
        """Return the scheduled jobs that are due more than their ``span`` after ``date``."""
        rows = self._tables.read(PLANS, "WHERE groupname = ? AND due > 0 AND due > span + ?", group, date)
        return [(row[0], _plan(row)) for row in rows]

    def periodic(self, group: str) -> list[int]:
        """Return the numbers of the latest runs of periodic jobs, if they are not finished."""
        latest = "SELECT MAX(id) FROM plans WHERE groupname = ? AND every > 0 GROUP BY key"
        return [row[0] for row in self._tables.read(JOBS, f"WHERE id IN ({latest}) AND state < ?", group, State.DONE)]

    # -- rows --------------------------------------------------------------------------------------------------------

    def _job(self, number: int) -> list[Any] | None:
        job = self._jobs.get(number)
        if job is None and (row := self._tables.find(JOBS, number)) is not None:
            job = self._cache(list(row))
        return job

    def _require(self, group: str, number: int, state: int) -> list[Any]:
        job = self._job(number)
        if job is None or job[Column.GROUP] != group or job[Column.STATE] != state:
            raise Damaged("a job is missing, or in a wrong place")
        return job

    def _cache(self, job: list[Any]) -> list[Any]:
        if len(self._jobs) >= _MAX_CACHED_JOBS:
            self._jobs = dict(islice(self._jobs.items(), _MAX_CACHED_JOBS // 2, None))
        self._jobs[job[0]] = job
        return job

    def _content(self, job: list[Any], kind: int) -> bytes:
        if job[Column.CONTENT]:
            return bytes(job[Column.CONTENT])
        _, _, found, content = self._contents.pop(job[0], None) or self._tables.require(CONTENTS, job[0])
        if found != kind:
            raise Damaged("a job does not fit its content")
        return bytes(content)

    def _set_content(self, job: list[Any], kind: int, content: bytes) -> None:
        """Replace the content of a job. A large content is written to the table CONTENTS. A small one is only put into
        the row ``job``, so the caller must write that row afterwards."""
        had_row = not job[Column.CONTENT]
        self._contents.pop(job[0], None)
        if len(content) <= MAX_INLINE_BYTES:
            job[Column.CONTENT] = content
            if had_row:
                self._tables.delete(CONTENTS, [job])
            return
        job[Column.CONTENT] = b""
        row = [job[0], job[1] if had_row else None, kind, content]
        self._tables.write(CONTENTS, row)
        self._cached_bytes += len(content)
        if self._cached_bytes > _MAX_CACHED_BYTES:
            self._contents.clear()
            self._cached_bytes = len(content)
        self._contents[job[0]] = row

    # -- queries -----------------------------------------------------------------------------------------------------

    @property
    def is_full(self) -> bool:
        """Whether the jobs in memory have reached their limit. A file is limited by its disk."""
        if self.path is not None:
            return False
        ((pages,),) = self._database.execute("PRAGMA page_count")
        if pages * PAGE <= MAX_MEMORY_BYTES:
            return False
        ((free,),) = self._database.execute("PRAGMA freelist_count")
        return int(pages - free) * PAGE > MAX_MEMORY_BYTES

    def find(self, number: int) -> StoredJob | None:
        """Return the state and the counters of a job, or None if the database has no such job."""
        job = self._job(number)
        return (
            None if job is None else StoredJob(job[Column.GROUP], job[Column.STATE], *job[Column.TRIES : Column.PUT_AT])
        )

    def outcome(self, number: int) -> tuple[int, bytes, bytes, str, str] | None:
        """Return a job's state, its result if it is done, its worker, the worker's name and the reason of a failure."""
        job = self._job(number)
        if job is None:
            return None
        result = self._content(job, Kind.RESULT) if job[Column.STATE] == State.DONE else b""
        return job[Column.STATE], result, job[Column.PEER], job[Column.WORKER], job[Column.REASON]

    def unfinished(self, group: str, state: int) -> Iterable[tuple[int, PeerId]]:
        """Return the number and the worker of each job in ``state``. For a job that waits for a retry, this is the
        worker that had it last."""
        jobs = list(self._tables.read(JOBS, "WHERE groupname = ? AND state = ?", group, state))
        if len(jobs) != self.counts[group, state]:
            raise Damaged("jobs are missing")
        return sorted((job[0], PeerId.parse(job[Column.PEER])) for job in jobs)

    def rows(self, group: str, after: int, count: int, state: int | None = None) -> Iterator[Row]:
        """Iterate over up to ``count`` jobs with numbers above ``after``, of one or all states."""
        # NOT INDEXED makes SQLite walk the table in the order of ids, starting at ``after``. With the index "turns", it
        # would first sort all jobs of the group.
        clauses = "NOT INDEXED WHERE id > ? AND groupname = ? AND (? IS NULL OR state = ?) ORDER BY id LIMIT ?"
        return map(_row, self._tables.read(JOBS, clauses, after, group, state, state, count))

    def row(self, group: str, number: int) -> Row | None:
        """Return the description of a job, or None if the database has no such job in this group."""
        job = self._job(number)
        return None if job is None or job[Column.GROUP] != group else _row(job)


def _in_memory() -> SealedTables:
    tables = SealedTables(FORMAT)
    tables.connect(":memory:")
    tables.create({})
    tables.commit()
    return tables


def _row(job: Sequence[Any]) -> Row:
    number, _, state, priority, _, failures, losses, put_at, changed_at, _, worker, reason, _, preview, _ = job
    return Row(
        number, state, priority, failures, losses, int(put_at * 1e6), int(changed_at * 1e6), worker, reason, preview
    )


def _plan(row: Sequence[Any]) -> Plan:
    _, _, due, slot, span, every, group, key, digest = row
    return Plan(group, key, digest, due, slot, span, every)


def _preview(content: bytes) -> bytes:
    """Return the beginning of a job's first frame. ``content`` has all its frames, encoded by ``wire.pack_content``."""
    frames = int.from_bytes(content[:4], "big")
    size = int.from_bytes(content[4:8], "big") if frames else 0
    start = 4 * (frames + 1)
    return content[start : start + min(size, _PREVIEW_BYTES)]


class Syncing:
    """A thread that syncs SQLite's write-ahead log to the disk soon after each commit. SQLite itself does not wait for
    the disk, which keeps commits fast."""

    _SYNC_DELAY: Final = 0.5

    def __init__(self, path: str) -> None:
        self._path = path
        self._has_changes = threading.Event()
        self._over = threading.Event()
        threading.Thread(target=self._run, name="zyre-jobs", daemon=True).start()

    def note(self) -> None:
        """Sync the log to the disk soon, because changes were committed."""
        if not self._has_changes.is_set():
            self._has_changes.set()

    def close(self) -> None:
        """End the thread."""
        self._over.set()
        self._has_changes.set()

    def _run(self) -> None:
        while not self._over.is_set():
            self._has_changes.wait()
            self._over.wait(self._SYNC_DELAY)
            self._has_changes.clear()
            _sync_log(self._path)


def _sync_log(path: str) -> None:
    # Ignore errors. Either the database was closed, which deletes its write-ahead log, or the disk is failing, and then
    # the next write to the database reports an error.
    with suppress(OSError):
        descriptor = os.open(f"{path}-wal", os.O_RDWR)
        try:
            sync(descriptor)
        finally:
            os.close(descriptor)
