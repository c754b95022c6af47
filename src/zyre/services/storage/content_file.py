"""Stores the content of a service, such as a shared state, in one file: a snapshot, followed by an append-only log of
changes. See zyre.services.storage.record_file for the format.

When the log has grown larger than the snapshot, a background thread compacts the file: it writes a new snapshot to a
new file, which replaces the old one only when it is complete. The thread also does this to recover from an error such
as a full disk.

After a power failure, the last entries can be missing. So the service must accept a file that ends after any entry. A
damaged file is kept beside the new one, with the ending ".damaged", and the service gets all its undamaged entries.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig, StoreError
from zyre.services.storage.record_file import APPEND, RecordFile, is_later_version
from zyre.support.disk.busy_files import replace_file
from zyre.support.disk.checked_entries import Damage, packed, read_entries
from zyre.support.disk.damage import keep_copy, report_damage, resembles
from zyre.support.disk.file_threads import REAL_THREADS, FileThreads
from zyre.support.disk.syncing import create_private, sync, sync_folder
from zyre.support.disk.textfiles import user_path

__all__ = ["ContentFile"]

#: The file is compacted when its log of changes is larger than the snapshot by this many bytes. Without this margin, a
#: small snapshot would be rewritten after every few changes.
_COMPACTION_MARGIN_BYTES: Final = 1 << 20
#: Padding between an entry and its redundant copy, so that one damaged disk block cannot destroy both.
_SPACER: Final = bytes(4096)
#: The redundant copies of changes are written in batches of about this many bytes. Padding separates each batch from
#: the originals, so smaller batches would fill the file with padding.
_MAX_UNREPEATED_BYTES: Final = 4096
_REMEDY: Final = "Other members send them again; without any, restore the file from a backup"


class ContentFile(RecordFile):
    """The file at ``path``. ``kind`` is the file's title without its version, for instance "zyre state". ``content``
    returns a snapshot of the service as one or more entries, and is called in a background thread.

    ``repeats`` adds redundancy, for a service that cannot use an entry if an earlier one is damaged. Each change is
    then written twice in a row, and a third time after a spacer, at the latest in ``close``. The service must ignore
    duplicates, and entries that consist of zeros.
    """

    def __init__(
        self,
        path: str | os.PathLike[str],
        kind: str,
        version: int,
        name: str,
        content: Callable[[], Sequence[bytes]],
        repeats: bool = False,
        threads: FileThreads = REAL_THREADS,
    ) -> None:
        if not os.fspath(path):
            raise InvalidConfig("store= is the path of a file, not an empty text")
        # Resolve symbolic links, so that compaction replaces the file and not a link to it.
        self.path = os.path.realpath(user_path(path))
        super().__init__(f"the store {self.path}", f"{self.path}.lock", "zyre-content", threads=threads)
        self.rescued: list[bytes] = []
        """The readable entries that ``open`` has found after the first damaged one."""
        self._kind, self._name = kind, name.replace("\n", " ")
        self._title = f"{kind} {version}\n{self._name}\n".encode()
        self._content, self._repeats = content, repeats
        self._unrepeated = bytearray()
        """With ``repeats``, the entries that have not been written again after a spacer yet."""
        self._compact_above_bytes = 0
        """The file is compacted when it grows beyond this size."""
        self._is_outdated = False
        """Whether the file must be replaced soon, whatever its size."""
        self._changes_during_rewrite: list[bytes] | None = None
        """Changes that are made while a new file is being written, and must be added to the new file. None at other
        times."""

    # -- reading at the start ----------------------------------------------------------------------------------------

    def open(self) -> list[bytes]:
        """Lock the file, and return its entries: first the content, then the changes to it. If an entry is damaged, the
        later ones are in ``rescued``. A missing folder is created. Raises StoreError."""
        was_used = os.path.exists(self._lock_path)
        return self._open(lambda: self._read(was_used))

    def _read(self, was_used: bool) -> list[bytes]:
        try:
            data = Path(self.path).read_bytes()
        except FileNotFoundError:
            return []
        if not data:
            if was_used:
                report_damage(self.path, "it is empty", loss="all changes are missing", remedy=_REMEDY)
            return []
        start, is_damaged = self._check_title(data)
        entries: list[bytes] = []
        is_cut = False
        for entry in read_entries(data, start):
            if isinstance(entry, Damage):
                is_cut = entry.is_cut and not is_damaged and bool(entries)
                is_damaged = True
            elif is_damaged:
                self.rescued.append(entry)
            else:
                entries.append(entry)
        if not is_damaged and entries and len(data) >= self._closed_sizes.get(self._title.decode(), 0):
            # The file is intact, so append to it instead of writing a new one.
            self._continue(len(data), len(data))
            if self._repeats:
                self._resume_repeating(entries)
        elif is_cut or not is_damaged:
            self._report("its end is missing, or was not written completely", "the last changes are left out")
        else:
            self._report(f"{len(entries) + len(self.rescued)} of its entries can be read", "other changes are left out")
        return entries

    def _resume_repeating(self, entries: list[bytes]) -> None:
        """Find the entries that lack their redundant copy, because the program crashed, or because an earlier version
        of zyre has written the file. The copies are written with the next batch."""
        last = max((place for place, entry in enumerate(entries) if entry == _SPACER), default=-1)
        repeated = set(entries[: last + 1])
        self._unrepeated += b"".join(packed(entry) for entry in dict.fromkeys(entries) if entry not in repeated)
        # Compute the size at which the file is compacted from the snapshot, not from the whole file. Otherwise many
        # short runs, each of which adds some padding, would never trigger a compaction.
        self._compact_above_bytes = 4 * len(entries[0]) + _COMPACTION_MARGIN_BYTES

    def _report(self, why: str, loss: str) -> None:
        report_damage(self.path, why, loss=loss, remedy=_REMEDY, kept=keep_copy(Path(self.path), link=True))

    def _sizes(self, is_closing: bool) -> dict[str, int]:
        # While the node runs, compaction may shrink the file, so we can promise a minimum size only when closing.
        return {self._title.decode(): self._size if is_closing else 0}

    def _check_title(self, data: bytes) -> tuple[int, bool]:
        """Check the first two lines of the file. Returns the position after them, and whether they are damaged. Raises
        StoreError."""
        if data.startswith(self._title):
            return len(self._title), False
        begin = data[: len(self._title)]
        flipped = (int.from_bytes(begin) ^ int.from_bytes(self._title)).bit_count()
        is_own = b"\0" in begin or (flipped == 1 and self._title.decode() in self._closed_sizes)
        # Check for damage first, because a flipped bit or zeroed bytes can make the title look like that of another
        # name or a later version.
        if is_own and resembles(data, self._title):
            return len(self._title), True
        if is_later_version(data, self._title):
            raise StoreError(f"{self.path} was written by a later version of zyre")
        title, _, rest = data.partition(b"\n")
        name, end, _ = rest.partition(b"\n")
        kind, _, version = title.rpartition(b" ")
        if kind == self._kind.encode() and end and version.isdigit():
            if name != self._name.encode():
                other = name.decode("utf-8", "replace")
                raise StoreError(f"{self.path} belongs to {other!r}, not to {self._name!r}: give each its own file")
            return len(title) + len(name) + 2, False
        if not resembles(data, self._title):
            raise StoreError(f"{self.path} is not a file of the kind {self._kind!r}; it was left as it is")
        return len(self._title), True

    # -- writing -----------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start the thread that syncs the file to the disk. If the file is missing or damaged, a new one is written
        first. Raises StoreError."""
        if self._descriptor < 0:
            try:
                self._replace()
            except Exception as error:
                self._fail(error)
                self.close()
                raise StoreError(f"the store {self.path} cannot be written: {self.failure}") from error
        super().start()

    def write(self, change: bytes) -> None:
        """Add a change to the file. If this fails, the reason is stored in ``failure``, and the thread later writes the
        whole content to a new file."""
        entry = packed(change)
        with self._guard:
            if self._repeats:
                entry = self._with_copies(entry)
            if self._changes_during_rewrite is not None:
                self._changes_during_rewrite.append(entry)
            if self._descriptor >= 0:
                try:
                    self._append(entry)
                except OSError as error:
                    self._fail(error)
        self._wake()

    def _with_copies(self, entry: bytes) -> bytes:
        self._unrepeated += entry
        return entry * 2 + (self._take_repetition() if len(self._unrepeated) > _MAX_UNREPEATED_BYTES else b"")

    def _take_repetition(self) -> bytes:
        entries, self._unrepeated = self._unrepeated, bytearray()
        return packed(_SPACER) + entries

    def expect_snapshot_of(self, size: int) -> None:
        """Tell an opened file how many bytes a snapshot needs at most. Without this, the limit for compaction is based
        on the file's size at the start, and many short runs would let the file grow without end."""
        self._compact_above_bytes = min(self._compact_above_bytes, 2 * size + _COMPACTION_MARGIN_BYTES)

    def rewrite(self) -> None:
        """Let the thread write the whole content to a new file soon."""
        self._is_outdated = True
        self._wake()

    # -- in the thread of the file -----------------------------------------------------------------------------------

    def _save(self) -> None:
        if self._has_lost or self._is_outdated:
            self._replace()
            return
        if self._size > self._compact_above_bytes:
            try:
                self._replace()
                return
            except Exception:
                if self._descriptor < 0:
                    raise
                # Compaction has failed, but the old file still accepts changes. Try again when it has grown further.
                self._compact_above_bytes = self._size + _COMPACTION_MARGIN_BYTES
        self._sync()
        if self._over and self._unrepeated:
            # Write the remaining redundant copies before closing. Ignore errors such as a full disk, because the
            # changes themselves are on disk already.
            with self._guard, suppress(OSError):
                self._append(self._take_repetition())
            self._sync()

    def _replace(self) -> None:
        """Write the present content to a new file, which then replaces the old one. Raises OSError."""
        fresh = f"{self.path}.new"
        self._changes_during_rewrite = []
        # Clear the flag before reading the content, so that a request for another rewrite is not lost.
        self._is_outdated = False
        try:
            content = b"".join(map(packed, self._content()))
            data = self._title + content + (packed(_SPACER) + content if self._repeats else b"")
            Path(fresh).unlink(missing_ok=True)
            with open(create_private(fresh, APPEND), "wb") as file:
                file.write(data)
                file.flush()
                sync(file.fileno())
                with self._guard:
                    changes = b"".join(self._changes_during_rewrite)
                    file.write(changes)
                    file.close()  # Windows cannot rename an open file
                    self._close_file()
                    replace_file(fresh, self.path)
                    self._continue(len(data) + len(changes), len(data))
                    self._has_lost = False
            sync_folder(os.path.dirname(self.path))
        except BaseException:
            with suppress(OSError):
                os.unlink(fresh)
            raise
        finally:
            self._changes_during_rewrite = None

    def _continue(self, size: int, content: int) -> None:
        """Open the file, which has ``size`` bytes, for appending. It will be compacted when it has grown to twice
        ``content`` bytes, plus a margin."""
        self._descriptor = os.open(self.path, APPEND)
        self._size, self._compact_above_bytes = size, 2 * content + _COMPACTION_MARGIN_BYTES
