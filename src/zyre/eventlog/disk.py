"""Keeps the records of a log, and the positions of its readers, in a folder beside the node's store.

    NUMBER.records     "zyre event log 1", a line feed, the group, a line feed, then entries as in
                       zyre.support.disk.checked_entries: RECORDS messages, see zyre.eventlog.wire, and AGE entries

The other files of the folder are described in zyre.eventlog.log_files.

A record is written to the file before it is sent to other members, so it is not lost if the process is killed. A thread
then syncs the file to the disk: within 0.1 s, or at once if a program waits for this. After that, the record also
survives a power failure.

After an error such as a full disk, the thread tries every few seconds to write all unsynced records to a new file.
Until this succeeds, no other record is written, so that the files keep the records in their order.

An AGE entry says when the records after it were new. It is given in *lived time*: the seconds for which the folder has
been in use, which do not depend on the date. Files of earlier versions have no AGE entries, so their records count as
new at lived time 0.

A damaged file is read as far as possible. When its records have been removed, it is renamed, and not deleted.
"""

from __future__ import annotations

import struct
import time
from bisect import bisect_left
from collections.abc import Callable
from copy import copy
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError
from zyre.eventlog.log_files import HEAD_BYTES, MAX_FILE_BYTES, LogFile, LogFiles
from zyre.eventlog.pages import Page
from zyre.eventlog.wire import Batch, StreamKey, decode_records
from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_entries import Damage, packed, read_entries
from zyre.support.disk.file_threads import REAL_THREADS, FileThreads

if TYPE_CHECKING:
    from zyre.eventlog.history import History

__all__ = ["Disk"]

#: Format of an AGE entry: two marker bytes (the protocol version, and a message kind that is never used), then the
#: lived time in milliseconds.
_AGE: Final = struct.Struct(">2sq")
_AGE_MARKER: Final = b"\x01\xff"
#: To save space, the file gets at most one timestamp (an AGE entry) in this many seconds, or in a hundredth of the
#: log's age limit if that is shorter. After a restart, a record can therefore appear older than it is by up to this
#: interval.
_AGE_ENTRY_INTERVAL: Final = 60.0
#: Each run begins a new file, so many short runs leave many small files. If the tail of the history comes from more
#: files than this at the start, the node copies their records to new files, and deletes the old ones.
_MAX_FILES: Final = 32


class Disk(LogFiles):
    """The files of one log. ``on_synced`` is called after records were synced to the disk. ``age`` is the number of
    seconds for which records are kept, and ``clock`` the clock by which ``Batch.born`` is measured."""

    _history: History
    """In this class, a *position* is one in this history."""

    def __init__(
        self,
        folder: Path,
        group: str,
        own: StreamKey,
        on_synced: Callable[[], object],
        age: float = float("inf"),
        clock: Callable[[], float] = time.monotonic,
        threads: FileThreads = REAL_THREADS,
    ) -> None:
        super().__init__(folder / file_name(group), "zyre event log 1", group, "records", clock, threads)
        self.synced = 0
        """This node's own records up to this number are synced to the disk."""
        self._age = age
        self._age_written = 0.0
        """The lived time in the last AGE entry of the file."""
        self._own = own
        self._on_synced = on_synced
        self._written = 0
        """This node's own records up to this number are written to the files."""
        self._written_position = 0
        """The history's batches before this position are written to the files."""
        self._load: Callable[[Page], list[Batch]] | None = None
        """Loads a page of the current file."""
        self._copied: list[LogFile] = []
        """Files that can be deleted after the next sync, because their records were copied."""
        self._repaired: list[Batch] = []
        """Copies of records that a damaged file has lost, which must be written again with the unsynced batches."""

    # -- reading at the start --------------------------------------------------------------------------------------

    def restore(self, history: History) -> None:
        """Read the records of earlier runs. Raises StoreError."""
        self._history = history
        history.positions = self.places.positions
        history.has_failed = lambda: bool(self.failure)
        self._open(self._read_files)
        self.start()

    def _read_files(self) -> None:
        history = self._history
        starts = []
        follows_damage = False
        for path in self._earlier_files(self._age):
            starts.append(history.next)
            is_damaged = self._read(path, follows_damage)
            follows_damage |= is_damaged
            self._files.append(LogFile(path, history.next, is_damaged))
        history.shift(-self._lived.offset)
        self._written_position = history.stored = history.next
        index = bisect_left(starts, history.paged)
        if len(starts) - index > _MAX_FILES:
            self._compact(index, starts[index])
        else:
            self._repaired = []

    def _read(self, path: Path, follows_damage: bool) -> bool:
        """Add the records of a file to the history, and return whether the file is damaged. ``Batch.born`` is set to
        the stored lived time, which the caller converts to the time of ``clock``."""
        data = path.read_bytes()
        history = self._history
        load = partial(self._read_page, path)
        damaged = 0
        is_cut = False
        born = 0.0
        found = 0
        start = stop = len(self._title)
        for entry in read_entries(data, stop):
            if isinstance(entry, Damage):
                damaged += 1
                is_cut = entry.is_cut
                start = stop = entry.end
                continue
            stop += HEAD_BYTES + len(entry)
            try:
                if entry.startswith(_AGE_MARKER) and len(entry) == _AGE.size:
                    born = _AGE.unpack(entry)[1] / 1000
                    self._lived.at_least(born)
                    continue
                batch = decode_records(entry)
            except DecodeError:
                damaged += 1
            else:
                batch.born = born
                found += 1
                history.stored = history.next
                self._restore(batch, (load, start, stop), is_damaged=damaged > 0 or follows_damage)
            start = stop
        closed_size = self._closed_sizes.get(path.name, 0)
        if not self._has_title(path, data, found):
            return closed_size > 0 or not self._title.startswith(data)
        if len(data) < closed_size:
            self._report(path, f"its last {closed_size - len(data)} bytes are missing", "their records are left out")
            return True
        if damaged == 1 and is_cut:
            self._report(path, "it ends with a record that was not written completely", "this record is left out")
            return closed_size > 0
        if damaged:
            self._report(path, "checksums are wrong", f"{damaged} of its entries are left out")
        return damaged > 0

    def _restore(self, batch: Batch, where: tuple[object, int, int], is_damaged: bool) -> None:
        """Add a batch from a file to the history.

        The records just before the batch may be missing from the files. Normally they have expired, and are skipped.
        But after damage to a file they may have been lost, so they are marked to be fetched from other members.
        """
        history = self._history
        last = history.stream(batch.key).last
        if batch.first > last + 1 and is_damaged:
            history.lose(batch.key, batch.first - 1)
        elif batch.first > last + 1:
            history.skip(batch.key, batch.first - 1)
        if batch.first > last:
            batch.where = where
            history.add(batch)
        elif (lost := history.fill(batch)) is not None:
            self._repaired.append(lost)

    def _compact(self, index: int, start: int) -> None:
        """Copy the records of the files from ``index`` on to new files. They begin at the position ``start``, and are
        all in memory. The old files are deleted after the next sync."""
        history, count = self._history, len(self._files)
        places = [(batch, batch.where) for batch in history.batches.values() if isinstance(batch, Batch)]
        history.stored = start
        try:
            self._write_again()
            self._copied = self._files[index:count]
            del self._files[index:count]
            self._wake()
        except OSError as error:  # such as a full disk: the old files still have all records
            self._fail(error)
            self._has_lost = False
            self._repaired = []
            history.stored = self._written_position = history.next
            for batch, where in places:
                batch.where = where

    def _read_page(self, path: Path, page: Page) -> list[Batch]:
        batches = []
        born = page.born
        for entry in self._read_again(path, page.start, page.stop):
            if entry.startswith(_AGE_MARKER) and len(entry) == _AGE.size:
                born = _AGE.unpack(entry)[1] / 1000 - self._lived.offset
            else:
                batches.append(batch := decode_records(entry))
                batch.born = born
        return batches

    # -- writing; the caller holds the runner's lock ---------------------------------------------------------------

    def write(self, batch: Batch) -> None:
        """Write ``batch``, the newest records of the history, to the file. If this fails, the reason is stored in
        ``failure``, and the background thread tries again."""
        with self._guard:
            if not self._has_lost and not self._is_closed:
                try:
                    ends_file = self._size > MAX_FILE_BYTES and self._descriptor >= 0
                    self._write_entry(batch)
                    if ends_file:  # that has synced it, even if the thread is behind
                        self._history.stored = max(self._history.stored, self._written_position)
                    self._written_position = self._history.next
                except OSError as error:
                    self._fail(error)
        self._wake()

    def _write_entry(self, batch: Batch) -> None:
        if self._descriptor < 0 or self._size > MAX_FILE_BYTES:
            self._begin_file(self._history.next)
            self._age_written = -float("inf")
            self._load = partial(self._read_page, self._files[-1].path)
        born = batch.born + self._lived.offset
        age = b""
        if not 0 <= born - self._age_written < min(_AGE_ENTRY_INTERVAL, self._age / 100):
            age = packed(_AGE.pack(_AGE_MARKER, int(born * 1000)))
            self._age_written = born
        start = self._size
        self._append(age + packed(batch.frame))
        batch.where = self._load, start, self._size
        if batch.key == self._own:
            self._written = batch.end

    # -- in the thread of this log ---------------------------------------------------------------------------------

    def _save(self) -> None:
        self._lived.save()
        if self._has_lost:
            self._write_again()
        written, reached = self._written, self._written_position
        self._sync()
        self._sync_folder()
        # Another thread's write may have failed in the meantime, and then the file may not be synced. Report the
        # records as safely stored only if no write has failed.
        if not self._has_lost:
            self.synced, self._history.stored = max(written, self.synced), max(reached, self._history.stored)
            self._repaired = []
            # The newest go first. After a crash, the remaining ones then have no gaps that would hide the copies.
            while self._copied and self._remove(self._copied[-1]):
                self._copied.pop()
            self.places.save()
            self._remove_files(self._history.first)

    def _write_again(self) -> None:
        """After a write error, write all unsynced records again, to new files. Raises OSError."""
        history = self._history
        count = len(self._files)
        with self._guard:
            self._close_file()
            try:
                for place in range(max(history.stored, history.first), history.next):
                    if isinstance(batch := history.batches.get(place), Batch):
                        self._write_entry(batch)
                    self._written_position = place + 1
                for lost in self._repaired:
                    self._write_entry(copy(lost))
            except OSError:
                self._undo(count)
                raise
            self._has_lost = False

    def _saved(self) -> None:
        self._on_synced()
