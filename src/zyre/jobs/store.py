"""Stores the jobs that a node has put, in an SQLite file or in memory.

The file lies beside the node's store, the file for its durable messages, and has the same name with the suffix
``.jobs``. Its table ``about`` has the format, "zyre jobs", and the version, 1. Waiting jobs are kept only in the file.
So they take no memory, and even many of them hardly delay the start of a node. Contents have their own table, because
SQLite writes a whole row again when one of its columns changes. When a job is done, its result replaces its content.

``commit`` writes all changes since the last commit. They then survive the end of the process. ``Syncing`` syncs them to
the disk soon after, so a power failure can undo the changes of the last second. The file is locked while it is open,
which saves SQLite a third of its time.

The file can be older than what other nodes know: after a power failure, or if a backup was restored. So each time it is
opened, its new jobs are numbered from a random number on, above those in the file. No new job then has the number of a
lost one, whose result a worker may still have.
"""

from __future__ import annotations

import logging
import os
import sqlite3
import threading
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from secrets import randbelow
from typing import Any, Final, NamedTuple
from weakref import WeakSet

from zyre.errors import StoreError
from zyre.identity import PeerId
from zyre.jobs.wire import QUEUE_BYTES, Assignment, Row
from zyre.support.damage import set_aside

__all__ = ["Book", "Kept", "State", "Syncing"]

_VERSION: Final = "1"
#: Largest number of finished jobs of each state in the list of a group. The oldest are removed first.
MOST_FINISHED: Final = 10_000
#: Largest number of finished jobs that are removed at once to free memory, so that no job is delayed for long.
_MOST_REMOVED: Final = 1000
#: Largest total size in bytes of the jobs in memory, if the node has no store.
MOST_IN_MEMORY: Final = 256 << 20
_PAGE: Final = 4096
#: Bytes of a job's content that a list shows.
_PREVIEW: Final = 256
#: Seconds to wait for the file, if an earlier node of this program is still closing it.
_LOCK_TIMEOUT: Final = 5.0
#: Upper limit for the numbers of jobs, in the IDs of jobs and in messages.
_END_OF_NUMBERS: Final = 1 << 62
#: When a file is opened again, up to this part of the remaining numbers is skipped: 2**40 at first. Then it is
#: improbable that the numbers of 100,000 lost jobs return, and millions of restarts have enough numbers.
_SKIPPED: Final = 1 << 22
#: Largest file in bytes that is checked for damage when it is opened. This takes a second at most, on most disks.
_MOST_CHECKED: Final = 256 << 20
#: SQLite's codes for a damaged file, and for a file that is no database.
_DAMAGE: Final = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)

_log = logging.getLogger("zyre")

_PRAGMAS: Final = (
    "locking_mode=EXCLUSIVE",
    f"page_size={_PAGE}",
    "journal_mode=WAL",
    "synchronous=NORMAL",
    "fullfsync=ON",
    "checkpoint_fullfsync=ON",
)
#: The columns of a job for lists, in the order of ``Row``.
_COLUMNS: Final = "number, state, priority, failures, losses, put_at, changed_at, worker, reason, preview"
_TABLES: Final = """
CREATE TABLE IF NOT EXISTS about (key TEXT PRIMARY KEY, value TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS jobs (number INTEGER PRIMARY KEY, groupname TEXT NOT NULL,
    state INTEGER NOT NULL, priority INTEGER NOT NULL, tries INTEGER NOT NULL, failures INTEGER NOT NULL,
    losses INTEGER NOT NULL, put_at REAL NOT NULL, changed_at REAL NOT NULL, peer BLOB NOT NULL, worker TEXT NOT NULL,
    reason TEXT NOT NULL, preview BLOB NOT NULL);
CREATE INDEX IF NOT EXISTS turns ON jobs (groupname, state, priority DESC, number);
CREATE TABLE IF NOT EXISTS contents (number INTEGER PRIMARY KEY, content BLOB NOT NULL);
"""


class State:
    """States of a job. The states from DONE on are final."""

    WAITING: Final = 0
    RETRYING: Final = 1
    """Waits for another try after a failure."""
    RUNNING: Final = 2
    """Assigned to a worker."""
    DONE: Final = 3
    FAILED: Final = 4
    CANCELLED: Final = 5


class Kept(NamedTuple):
    """The fields of a stored job that determine what happens to it next."""

    group: str
    state: int
    tries: int
    """Number of failures after which the job is listed as failed."""
    failures: int
    losses: int
    """Number of workers that have vanished while they did this job."""


class Book:
    """The jobs of one node. Without a ``path``, they are kept in memory. All methods must be called under one lock.
    They raise sqlite3.Error if the file cannot be used."""

    def __init__(self, path: str | None = None) -> None:
        """Raises StoreError. A damaged file is renamed, and replaced by a new one."""
        self.path = path
        self._process = os.getpid()
        try:
            try:
                self._begin()
            except (_Damaged, sqlite3.DatabaseError) as error:
                if path is None or not _is_damage(error):
                    raise
                kept = _put_aside(path)
                self._begin()
                _log.warning(
                    "the jobs in %s are damaged (%s): that file is now %s, and a new one was begun", path, error, kept
                )
        except (OSError, sqlite3.Error) as error:
            raise StoreError(f"the jobs in {path} cannot be opened: {error}") from error
        self.counts: Counter[tuple[str, int]] = Counter()
        """Number of jobs for each group and state."""
        self.untold: set[int] = set()
        """Finished jobs that were not reported to the program yet. They stay in the list until they are."""
        self.readers: WeakSet[Container[int]] = WeakSet()
        """Further collections of jobs that must stay in the list, because a part of the program has not read their
        outcomes yet."""
        self.reload()

    def _begin(self) -> None:
        self._database = self._open()
        try:
            self.queue, is_new = self._identify()
            ((last,),) = self._database.execute("SELECT coalesce(max(number), 0) FROM jobs")
            self._last: int = last if is_new else last + randbelow(max(1, (_END_OF_NUMBERS - last) // _SKIPPED))
            """The number of the latest job."""
        except BaseException:
            self._database.close()
            raise

    def _open(self) -> sqlite3.Connection:
        if self.path is not None:
            try:  # readable only for this user, like the store
                os.close(os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600))
            except FileExistsError:
                pass
        return sqlite3.connect(
            self.path or ":memory:", timeout=_LOCK_TIMEOUT, isolation_level=None, check_same_thread=False
        )

    def _identify(self) -> tuple[bytes, bool]:
        """Create the tables of a new file. Returns the random number that identifies the file, and whether it is
        new."""
        for pragma in _PRAGMAS:
            self._database.execute(f"PRAGMA {pragma}")
        self._database.executescript(f"BEGIN IMMEDIATE; {_TABLES} COMMIT;")
        about = dict(self._database.execute("SELECT key, value FROM about"))
        is_new = not about
        if is_new:
            about = {"format": "zyre jobs", "version": _VERSION, "queue": os.urandom(QUEUE_BYTES).hex()}
            # One statement, because a kill between two would leave a file that no version can open.
            self._database.execute("INSERT INTO about VALUES (?, ?), (?, ?), (?, ?)", sum(about.items(), ()))
        if "version" in about and (about.get("format") != "zyre jobs" or about["version"] != _VERSION):
            raise StoreError(f"{self.path} was made by another version of zyre ({about['version']})")
        try:
            queue = bytes.fromhex(about["queue"])
        except (KeyError, ValueError) as error:
            raise _Damaged("it does not say which jobs it has") from error
        if self.path is not None and os.path.getsize(self.path) <= _MOST_CHECKED:
            ((found,),) = self._database.execute("PRAGMA quick_check(1)")
            if found != "ok":
                raise _Damaged(" ".join(found.split()))
        return queue, is_new

    # -- transactions ------------------------------------------------------------------------------------------------

    def _change(self, statement: str, values: Sequence[Any]) -> sqlite3.Cursor:
        if not self._database.in_transaction:
            self._database.execute("BEGIN IMMEDIATE")
        return self._database.execute(statement, values)

    def commit(self) -> None:
        """Write all changes."""
        if self._database.in_transaction:
            self._database.execute("COMMIT")

    def undo(self) -> None:
        """Drop the changes since the last commit, because one of them has failed."""
        if self._database.in_transaction:
            self._database.execute("ROLLBACK")
        self.reload()

    def reload(self) -> None:
        """Count the jobs in the file."""
        rows = self._database.execute("SELECT groupname, state, COUNT(*) FROM jobs GROUP BY groupname, state")
        self.counts = Counter({(group, state): count for group, state, count in rows})

    def close(self) -> None:
        """Close the file. Later calls raise sqlite3.Error."""
        # A forked process must not close the database: SQLite would delete its log, although the parent still writes to
        # it. Garbage collection in the forked process does not close it either, because the copied stack of a parent's
        # thread still refers to it.
        if os.getpid() == self._process:
            self._database.close()

    # -- changes -----------------------------------------------------------------------------------------------------

    def put(self, group: str, content: bytes, priority: int, tries: int, time: float) -> int:
        """Add a job, and return its number."""
        number = self._last = self._last + 1
        self._change(
            "INSERT INTO jobs (number, groupname, state, priority, tries, failures, losses, put_at, changed_at, peer, "
            "worker, reason, preview) VALUES (?, ?, 0, ?, ?, 0, 0, ?, ?, x'', '', '', ?)",
            (number, group, priority, tries, time, time, _preview(content)),
        )
        self._change("INSERT INTO contents VALUES (?, ?)", (number, content))
        self.counts[group, State.WAITING] += 1
        return number

    def next(self, group: str, count: int, most_bytes: int) -> list[Assignment]:
        """Return the next waiting jobs: up to ``count``, with up to ``most_bytes`` in total. The first one may be
        larger."""
        found: list[Assignment] = []
        rows = self._database.execute(
            "SELECT number, failures + losses, content FROM jobs JOIN contents USING (number) WHERE groupname = ? "
            "AND state = 0 ORDER BY priority DESC, number LIMIT ?",
            (group, count),
        )
        for number, tries, content in rows:
            most_bytes -= len(content)
            if found and most_bytes < 0:
                break
            found.append(Assignment(number, tries, content))
        rows.close()
        return found

    def assignment(self, number: int) -> Assignment | None:
        """Return one job as its worker gets it."""
        row = self._database.execute(
            "SELECT number, failures + losses, content FROM jobs JOIN contents USING (number) WHERE number = ?",
            (number,),
        ).fetchone()
        return None if row is None else Assignment(*row)

    def assign(self, group: str, number: int, before: int, peer: PeerId, name: str, time: float) -> None:
        """Store that a job now belongs to a worker. ``before`` is the former state of the job."""
        self._change(
            "UPDATE jobs SET state = 2, peer = ?, worker = ?, changed_at = ? WHERE number = ?",
            (peer.octets, name, time, number),
        )
        self._count(group, number, before, State.RUNNING)

    def release(
        self, group: str, number: int, before: int, state: int, time: float, failures: int = 0, losses: int = 0,
        reason: str | None = None,
    ) -> None:  # fmt: skip
        """Change the state of a job that has no result, and increase its numbers of ``failures`` and ``losses``."""
        self._change(
            "UPDATE jobs SET state = ?, failures = failures + ?, losses = losses + ?, reason = coalesce(?, reason), "
            "changed_at = ? WHERE number = ?",
            (state, failures, losses, reason, time, number),
        )
        self._count(group, number, before, state)

    def finish(self, group: str, number: int, before: int, result: bytes, peer: PeerId, name: str, time: float) -> None:
        """Store the result of a job."""
        self._change(
            "UPDATE jobs SET state = 3, peer = ?, worker = ?, reason = '', changed_at = ? WHERE number = ?",
            (peer.octets, name, time, number),
        )
        self._change("UPDATE contents SET content = ? WHERE number = ?", (result, number))
        self._count(group, number, before, State.DONE)

    def _count(self, group: str, number: int, before: int, after: int) -> None:
        self.counts[group, before] -= 1
        self.counts[group, after] += 1
        if after >= State.DONE:
            self.untold.add(number)
            finished = self.counts[group, after]
            if finished > MOST_FINISHED and finished % (MOST_FINISHED // 10) == 0:
                self._trim(group, after, finished - MOST_FINISHED)
            elif self.is_full:
                self._trim(group, after, min(finished // 2, _MOST_REMOVED))

    def make_room(self) -> None:
        """Remove finished jobs of all groups, because the jobs in memory have reached their limit."""
        for (group, state), count in list(self.counts.items()):
            if state >= State.DONE:
                self._trim(group, state, count // 2)

    def _trim(self, group: str, state: int, count: int) -> None:
        """Remove the ``count`` oldest jobs of a final state, except those with outcomes that the program has not read
        yet."""
        found = self._database.execute(
            "SELECT number FROM jobs WHERE groupname = ? AND state = ? ORDER BY number LIMIT ?", (group, state, count)
        )
        needed = (self.untold, *self.readers)
        rows = [(number,) for (number,) in found.fetchall() if not any(number in numbers for numbers in needed)]
        for table in ("jobs", "contents"):
            self._database.executemany(f"DELETE FROM {table} WHERE number = ?", rows)
        self.counts[group, state] -= len(rows)

    # -- questions ---------------------------------------------------------------------------------------------------

    @property
    def is_full(self) -> bool:
        """Whether the jobs in memory have reached their limit. A file is limited by its disk."""
        if self.path is not None:
            return False
        ((pages,),) = self._database.execute("PRAGMA page_count")
        ((free,),) = self._database.execute("PRAGMA freelist_count")
        return int(pages - free) * _PAGE > MOST_IN_MEMORY

    def find(self, number: int) -> Kept | None:
        """Return the state of a job, or None if it is not in the list any more."""
        row = self._database.execute(
            "SELECT groupname, state, tries, failures, losses FROM jobs WHERE number = ?", (number,)
        ).fetchone()
        return None if row is None else Kept(*row)

    def outcome(self, number: int) -> tuple[int, bytes, bytes, str, str] | None:
        """Return a job's state, content, worker, the worker's name and the reason of a failure. If the job is done, the
        content is its result."""
        row: tuple[int, bytes, bytes, str, str] | None = self._database.execute(
            "SELECT state, content, peer, worker, reason FROM jobs JOIN contents USING (number) WHERE number = ?",
            (number,),
        ).fetchone()
        return row

    def unfinished(self, group: str, state: int) -> Iterable[tuple[int, PeerId]]:
        """Iterate over the jobs of a state, with the workers to which they belong or belonged."""
        rows = self._database.execute(
            "SELECT number, peer FROM jobs WHERE groupname = ? AND state = ? ORDER BY number", (group, state)
        )
        return [(number, PeerId.parse(peer)) for number, peer in rows]

    def rows(self, group: str, after: int, count: int, state: int | None = None) -> Iterator[Row]:
        """Iterate over up to ``count`` jobs with numbers above ``after``, of one or all states."""
        # Without an index, SQLite reads the jobs in order, from ``after`` on. With the index "turns", it would first
        # sort all jobs of the group.
        rows = self._database.execute(
            f"SELECT {_COLUMNS} FROM jobs NOT INDEXED WHERE number > ? AND groupname = ? "
            "AND (? IS NULL OR state = ?) ORDER BY number LIMIT ?",
            (after, group, state, state, count),
        )
        return map(_row, rows)

    def row(self, group: str, number: int) -> Row | None:
        """Return one job of a group, or None if it is not in the list any more."""
        found = self._database.execute(
            f"SELECT {_COLUMNS} FROM jobs WHERE number = ? AND groupname = ?", (number, group)
        ).fetchone()
        return None if found is None else _row(found)


def _row(found: Sequence[Any]) -> Row:
    """Convert the columns ``_COLUMNS`` of a job."""
    *numbers, put_at, changed_at, worker, reason, preview = found
    return Row._make((*numbers, int(put_at * 1e6), int(changed_at * 1e6), worker, reason, preview))


def _preview(content: bytes) -> bytes:
    """Return the beginning of a job's first frame. ``content`` has all its frames, encoded by ``wire.pack_content``."""
    frames = int.from_bytes(content[:4], "big")
    size = int.from_bytes(content[4:8], "big") if frames else 0
    start = 4 * (frames + 1)
    return content[start : start + min(size, _PREVIEW)]


class _Damaged(sqlite3.DatabaseError):
    """Raised if a file with jobs can be read, but its content is wrong."""


def _is_damage(error: Exception) -> bool:
    """Whether an error is due to the content of the file. Other errors, such as a full disk, can pass."""
    return isinstance(error, _Damaged) or getattr(error, "sqlite_errorcode", 0) & 0xFF in _DAMAGE


def _put_aside(path: str) -> str:
    """Rename a damaged file, and SQLite's log beside it, which may have later jobs. Returns the new name."""
    kept = str(set_aside(Path(path)))
    for suffix in ("-wal", "-shm"):
        with suppress(FileNotFoundError):
            os.rename(path + suffix, kept + suffix)
    return kept


class Syncing:
    """Syncs committed changes to the disk soon after the commit, in its own thread. SQLite itself writes them to a log
    beside the file, without waiting for the disk."""

    _INTERVAL: Final = 0.5

    def __init__(self, path: str) -> None:
        self._path = f"{path}-wal"
        self._news = threading.Event()
        self._over = threading.Event()
        threading.Thread(target=self._run, name="zyre-jobs", daemon=True).start()

    def note(self) -> None:
        """Sync the log to the disk soon, because changes were committed."""
        if not self._news.is_set():
            self._news.set()

    def close(self) -> None:
        """End the thread."""
        self._over.set()
        self._news.set()

    def _run(self) -> None:
        while not self._over.is_set():
            self._news.wait()
            self._over.wait(self._INTERVAL)
            self._news.clear()
            try:
                descriptor = os.open(self._path, os.O_RDWR)
                try:
                    os.fsync(descriptor)
                finally:
                    os.close(descriptor)
            except OSError:
                pass  # a closed database has no log; a disk that fails is reported by the next change of a job
