"""The files of a member of a log with agreed order, in a folder beside the node's store.

    NUMBER.agreed      "zyre agreed log 1", a line feed, the group, a line feed, then entries as in
                       zyre.support.disk.checked_entries: records, see zyre.eventlog.agreed.journal, with the label
                       *sync*

The other files of the folder are described in zyre.eventlog.log_files.

A thread writes the records and syncs them to the disk. Then it calls ``on_written``, so that the member may send the
replies that depend on them. Each file begins with a summary of the earlier files, without their entries. If a write
fails, all records since the last sync are written again, to a new file. So a record can occur twice, which does no
harm.

The 4-byte label *sync* lets us tell a torn write from real damage. Its value is twice the number of syncs of the file
before the record, plus 1 if the record is the last one before the next sync. If a later record shows that the file was
synced after a damaged record was written, the disk has lost data that other members rely on. Otherwise a crash has torn
the record before it was synced, and no reply has depended on it.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import DecodeError, StoreError
from zyre.eventlog.agreed.archive import Location
from zyre.eventlog.agreed.consensus import Entry
from zyre.eventlog.agreed.journal import Memory, entries_in, is_about_membership
from zyre.eventlog.log_files import HEAD_BYTES, MAX_FILE_BYTES, LogFile, LogFiles
from zyre.services.storage.file_names import file_name
from zyre.services.storage.record_file import SYNC_INTERVAL
from zyre.support.disk.checked_entries import Damage, packed, read_entries
from zyre.support.disk.damage import damage_error, report_damage, set_aside
from zyre.support.disk.file_threads import REAL_THREADS, FileThreads
from zyre.support.disk.syncing import sync

__all__ = ["AgreedDisk"]

#: Size of the label *sync* in bytes.
_LABEL_BYTES: Final = 4
#: If there are more files than this when the node starts, all entries are written to a new file, and the others are
#: deleted. The entries pass through memory, so this happens only if the files have at most ``_MAX_COPIED_BYTES``.
_MAX_FILES: Final = 16
_MAX_COPIED_BYTES: Final = 16 * 1024 * 1024
#: The records that name this member and the voters are vital: if they are damaged, even the only voter of a log cannot
#: use its entries. So we write spare copies of them after the 8th, 64th and 512th sync of each file.
_REWRITE_MEMBERSHIP_AT_SYNCS: Final = frozenset((8, 64, 512))

_log = logging.getLogger("zyre")


class _Job(NamedTuple):
    """Records to write. When they are on the disk, ``on_written`` is called with ``number``."""

    records: list[bytes]
    number: int
    begins_after: int = -1
    """If not negative, write the records to a new file. The previous file has entries up to this index."""
    base: int = 0
    """Entries up to this index are not needed any more, so files that have only such entries can be deleted."""


def _lost_calls(damaged: Path, error: DecodeError) -> StoreError:
    remedy = "Restore the folder from a backup, or start once with node.replica(..., recover=True)"
    return damage_error(damaged, error.why, loss="confirmed calls may be lost", remedy=remedy)


class AgreedDisk(LogFiles):
    """The files of one agreed log, and the thread that writes them. Each ``write`` has a ``count``, with which the
    thread calls ``on_written`` once the records are synced. ``on_failed`` is called after a failed
    attempt. ``clock`` must be monotonic."""

    _effect = "so this node does not vote"

    def __init__(
        self,
        folder: Path,
        group: str,
        on_written: Callable[[int], object],
        clock: Callable[[], float] = time.monotonic,
        on_failed: Callable[[], object] = lambda: None,
        threads: FileThreads = REAL_THREADS,
    ) -> None:
        super().__init__(folder / f"{file_name(group)}.agreed", "zyre agreed log 1", group, "agreed", clock, threads)
        self.memory = Memory()
        self._on_written, self._on_failed = on_written, on_failed
        self._restored_bytes = 0
        self._load = partial(self._read_run, self.folder)
        """Loads entries from the present file."""
        self._syncs = 0
        """Number of syncs of the present file."""
        self._membership: dict[int, bytes] = {}
        """The latest START and CHOICE records, by kind, to be written again; see ``_REWRITE_MEMBERSHIP_AT_SYNCS``."""
        self._jobs: list[_Job] = []
        self._has_moved = False
        """Whether the position of a reader has changed."""
        self._places_at = 0.0
        """Time at which the positions of readers were last saved."""

    # -- reading at the start ----------------------------------------------------------------------------------------

    def restore(self, age: float = float("inf"), salvages: bool = True, votes: int = 0) -> Memory:
        """Read what earlier runs have written. ``age`` is the number of seconds for which entries are kept, and
        ``votes`` the number of voters that the program has asked for. Raises StoreError.

        If the files of a sole voter are damaged, it continues with the intact entries. Unless ``salvages``, that raises
        StoreError, too.
        """
        self._open(lambda: self._read_files(age, salvages, votes))
        return self.memory

    def _read_files(self, age: float, salvages: bool, votes: int) -> None:
        paths = self._earlier_files(age)
        self.memory = Memory(age)
        files = []
        path = self.folder
        try:
            for path in paths:
                files.append(LogFile(path, is_damaged=self._read(path)))
            self.memory.saved()
            self._files = files
        except DecodeError as error:
            if votes == 1 and not salvages:  # even if the files no longer say who votes
                raise _lost_calls(path, error) from None
            if not self._rescue(paths, path, error, age, salvages):
                self._set_aside(paths, path, error)
        if self.memory.commits:
            self._lived.at_least(self.memory.commits[-1].born)
        self.memory.lived = self._lived.now()

    @property
    def has_many_files(self) -> bool:
        """Whether the files should be compacted, because there are too many or one is damaged. If so, the caller must
        copy all entries to the start of the next file, so that the older files can be deleted."""
        is_untidy = len(self._files) > _MAX_FILES or any(file.is_damaged for file in self._files)
        return is_untidy and self._restored_bytes <= _MAX_COPIED_BYTES

    def _located(self, path: Path, data: bytes) -> Iterator[tuple[bytes | Damage, Location]]:
        """Yield the entries of a file with their locations. Locations on both sides of damage never join into a run."""
        load, stop = partial(self._read_run, path), len(self._title)
        for entry in read_entries(data, stop, _LABEL_BYTES):
            start = stop
            if isinstance(entry, Damage):
                load, stop = partial(self._read_run, path), entry.end
            else:
                stop += HEAD_BYTES + len(entry)
            yield entry, (load, start, stop)

    def _read_run(self, path: Path, start: int, stop: int) -> list[Entry]:
        records = self._read_again(path, start, stop, _LABEL_BYTES)
        return [entry for record in records for entry in entries_in(record[_LABEL_BYTES:])]

    def _read(self, path: Path) -> bool:
        """Load the records of a file into ``memory``. Returns whether the file's header (its title) is damaged. Raises
        DecodeError if records that had already been synced to the disk are damaged."""
        data = path.read_bytes()
        self._restored_bytes += len(data)
        entries = [] if data.startswith(self._title) else list(read_entries(data, len(self._title), _LABEL_BYTES))
        readable = sum(isinstance(entry, bytes) for entry in entries)
        has_title = self._has_title(path, data, readable) or self._title.startswith(data)
        if not has_title and (not readable or isinstance(entries[0], Damage)):
            raise DecodeError("it begins with something else")
        lost_sync = 0
        damage = None
        for entry, location in self._located(path, data):
            if isinstance(entry, Damage):
                damage = damage or entry
                continue
            number = int.from_bytes(entry[:_LABEL_BYTES], "big")
            if damage is None:
                self.memory.add(entry[_LABEL_BYTES:], location)
                lost_sync = (number + 1) // 2
            elif number // 2 > lost_sync:
                raise DecodeError(f"a checksum is wrong at byte {damage.start}")
        whole = len(data) if damage is None else damage.start
        if whole < self._closed_sizes.get(path.name, 0):
            raise DecodeError(f"records are missing from byte {whole} on")
        if damage is not None:
            self._report(path, "it ends with a record that was not written completely", "this record is left out")
        return not has_title

    def _rescue(self, paths: list[Path], damaged: Path, error: DecodeError, age: float, salvages: bool) -> bool:
        """After damage to a file, salvage the readable records and return True, but only if this member is the only
        voter. Otherwise return False.

        Continuing with holes in the log is safe only in that case, because no other voter relies on this member's
        promises.
        """
        memory = Memory(age)
        self._restored_bytes = sum(path.stat().st_size for path in paths)
        for path in paths:
            for entry, location in self._located(path, path.read_bytes()):
                if not isinstance(entry, Damage):
                    with suppress(DecodeError):
                        memory.add(entry[_LABEL_BYTES:], location)
        if not memory.is_only_voter:
            return False
        if not salvages:
            raise _lost_calls(damaged, error)
        lost = memory.fill()
        self.memory = memory
        self._files = [LogFile(path, is_damaged=True) for path in paths]
        loss = f"all undamaged records can be read, and at least {lost} entries are lost"
        report_damage(damaged, error.why, loss=loss, remedy="To get them back, restore the folder from a backup")
        return True

    def _set_aside(self, paths: list[Path], damaged: Path, error: DecodeError) -> None:
        """Rename all files of a damaged log, and continue as a new member. The old identity must not be used again: it
        no longer knows how it has voted, and could vote twice in one term."""
        kept = {path: set_aside(path) for path in paths}
        loss = "this node goes on without a vote in this event log, and without its records"
        remedy = "Other members send the records again; without any, restore the folder from a backup"
        report_damage(damaged, error.why, loss=loss, remedy=remedy, kept=kept.get(damaged))
        self.memory = Memory()

    # -- writing -----------------------------------------------------------------------------------------------------

    def write(self, records: list[bytes], count: int) -> None:
        """Let the thread write records. When they are on the disk, ``on_written`` is called with ``count``."""
        self._put(_Job(records, count))

    def begin_file(self, summary: list[bytes], count: int, last: int, base: int) -> None:
        """Ask the disk thread to begin a new file.

        It starts with ``summary``: the records that repeat the current state, such as the vote. ``last`` is the index
        of the last entry in the earlier files. Files that have only entries up to the index ``base`` can then be
        deleted.
        """
        self._put(_Job(summary, count, last, base))

    @property
    def is_full(self) -> bool:
        """Whether the current file is over its size limit, and no new file was requested yet."""
        return self._size > MAX_FILE_BYTES and all(job.begins_after < 0 for job in self._jobs)

    def _put(self, job: _Job) -> None:
        self._jobs.append(job)
        if not self._has_lost:  # after an error, the thread waits before it tries again
            self._hurry.set()
        self._wake()

    def note_place(self) -> None:
        self._has_moved = True
        super().note_place()

    # -- in the thread of this log -----------------------------------------------------------------------------------

    def _save(self) -> None:
        jobs = self._jobs[:]
        try:
            if jobs:
                self._write_jobs(jobs)
            self._has_lost = False
        finally:
            if self._has_moved or self._over:
                self._save_places()
            self._lived.save()

    def _write_jobs(self, jobs: list[_Job]) -> None:
        """Write records and sync them to the disk. Then delete the files with entries that are not needed any more.
        Raises OSError."""
        count = len(self._files)
        base = 0
        written: list[tuple[bytes, Location]] = []
        try:
            if self._syncs in _REWRITE_MEMBERSHIP_AT_SYNCS and self._descriptor >= 0:
                for record in self._membership.values():
                    self._append(packed(record, (2 * self._syncs).to_bytes(_LABEL_BYTES, "big")))
            for job in jobs:
                base = max(base, job.base)
                if job.begins_after >= 0 or self._descriptor < 0:
                    self._begin_file(job.begins_after)
                    self._syncs = 0
                    self._load = partial(self._read_run, self._files[-1].path)
                entries, start = [], self._size
                for record in job.records:
                    if is_about_membership(record):
                        self._membership[record[0]] = record
                    number = 2 * self._syncs + (record is jobs[-1].records[-1])
                    entries.append(packed(record, number.to_bytes(_LABEL_BYTES, "big")))
                    written.append((record, (self._load, start, start := start + len(entries[-1]))))
                self._append(b"".join(entries))
            sync(self._descriptor)
            self._sync_folder()
        except OSError:
            self._undo(count)
            raise
        self._syncs += 1
        for record, location in written:
            self.memory.note_written(record, location)
        self.memory.archive.publish()
        del self._jobs[: len(jobs)]
        self._on_written(jobs[-1].number)
        self._remove_files(base)

    def _saved(self) -> None:
        if self.failure:
            self._on_failed()

    def _save_places(self) -> None:
        """Save the positions of named readers. Each position costs a sync of its own, so this happens at most once in
        ``SYNC_INTERVAL``."""
        now = self._threads.now()
        if now < self._places_at + SYNC_INTERVAL and not self._over:
            self._wake()  # save them after the next interval
            return
        self._places_at = now
        self._has_moved = False
        try:
            self.places.save()
        except OSError as error:
            _log.warning("the places of readers in %s cannot be written: %s", self.folder, error)
