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
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError
from zyre.eventlog.log_files import MAX_FILE_BYTES, LogFile, LogFiles
from zyre.eventlog.wire import Batch, StreamKey, decode_records
from zyre.services.storage.file_names import file_name
from zyre.support.disk.checked_entries import Damage, packed, read_entries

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
#: Each run begins a new file, so many short runs leave many small files. If the node finds more files than this at its
#: start, it copies the records that it still needs to new files, and deletes the old ones.
_MAX_FILES: Final = 32


class Disk(LogFiles):
    """The files of one log. ``on_synced`` is called after records were synced to the disk. ``age`` is the number of
    seconds for which records are kept, and ``clock`` the clock by which ``Batch.born`` is measured."""

    _history: History
    """The records in memory. In this class, a *position* is a key of ``History.batches``."""

    def __init__(
        self,
        folder: Path,
        group: str,
        own: StreamKey,
        on_synced: Callable[[], object],
        age: float = float("inf"),
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        super().__init__(folder / file_name(group), "zyre event log 1", group, "records", clock)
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
        self._synced_position = 0
        """The history's batches before this position are synced to the disk."""

    # -- reading at the start --------------------------------------------------------------------------------------

    def restore(self, history: History) -> None:
        """Read the records of earlier runs. Raises StoreError."""
        self._history = history
        history.positions = self.places.positions
        self._open(self._read_files)
        self.start()

    def _read_files(self) -> None:
        history = self._history
        for path in self._earlier_files(self._age):
            is_damaged = self._read(path)
            self._files.append(LogFile(path, history.next, is_damaged))
        for batch in history.batches.values():
            if isinstance(batch, Batch):
                batch.born -= self._lived.offset
        self._written_position = self._synced_position = history.next
        if len(self._files) > _MAX_FILES:
            self._compact()

    def _read(self, path: Path) -> bool:
        """Add the records of a file to the history, and return whether the file is damaged. ``Batch.born`` is set to
        the stored lived time, which the caller converts to the time of ``clock``."""
        data = path.read_bytes()
        damaged = 0
        is_cut = False
        born = 0.0
        found = 0
        follows_damage = any(file.is_damaged for file in self._files)
        for entry in read_entries(data, len(self._title)):
            if isinstance(entry, Damage):
                damaged += 1
                is_cut = entry.is_cut
                continue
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
                _restore(self._history, batch, is_damaged=damaged > 0 or follows_damage)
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

    def _compact(self) -> None:
        """Copy all records that are still needed to new files. The old files are deleted after the next sync."""
        old = self._files
        self._synced_position = 0
        try:
            self._write_again()
            self._files = [*(file._replace(last=0) for file in old), *self._files[len(old) :]]
            self._wake()
        except OSError as error:  # such as a full disk: the old files still have all records
            self._fail(error)
            self._has_lost = False
            self._synced_position = self._written_position = self._history.next

    # -- writing; the caller holds the runner's lock ---------------------------------------------------------------

    def write(self, batch: Batch) -> None:
        """Write ``batch``, the newest records of the history, to the file. If this fails, the reason is stored in
        ``failure``, and the background thread tries again."""
        with self._guard:
            if not self._has_lost and not self._is_closed:
                try:
                    self._write_entry(batch)
                    self._written_position = self._history.next
                except OSError as error:
                    self._fail(error)
        self._wake()

    def _write_entry(self, batch: Batch) -> None:
        if self._descriptor < 0 or self._size > MAX_FILE_BYTES:
            self._begin_file(self._history.next)
            self._age_written = -float("inf")
        born = batch.born + self._lived.offset
        age = b""
        if not 0 <= born - self._age_written < min(_AGE_ENTRY_INTERVAL, self._age / 100):
            age = packed(_AGE.pack(_AGE_MARKER, int(born * 1000)))
            self._age_written = born
        self._append(age + packed(batch.frame))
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
            self.synced, self._synced_position = max(written, self.synced), reached
            self.places.save()
            self._remove_files(self._history.first)

    def _write_again(self) -> None:
        """After a write error, write all unsynced records again, to new files. Raises OSError."""
        history = self._history
        count = len(self._files)
        with self._guard:
            self._close_file()
            try:
                for place in range(max(self._synced_position, history.first), history.next):
                    if isinstance(batch := history.batches.get(place), Batch):
                        self._write_entry(batch)
                    self._written_position = place + 1
            except OSError:
                self._undo(count)
                raise
            self._has_lost = False

    def _saved(self) -> None:
        self._on_synced()


def _restore(history: History, batch: Batch, is_damaged: bool) -> None:
    """Add a batch from a file to the history.

    The records just before the batch may be missing from the files. Normally they have expired, and are skipped. But
    after damage to a file they may have been lost, so they are marked to be fetched from other members.
    """
    last = history.stream(batch.key).last
    if batch.first > last + 1 and is_damaged:
        history.lose(batch.key, batch.first - 1)
    elif batch.first > last + 1:
        history.skip(batch.key, batch.first - 1)
    if batch.first > last:
        history.add(batch)
    else:
        history.fill(batch)
