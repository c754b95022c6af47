"""The destination folder of a transfer: finds, creates and completes files in it, and waits for free disk space."""

from __future__ import annotations

import errno
import logging
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from zyre.errors import DecodeError
from zyre.files.landing import Landing, is_here
from zyre.files.names import Places, allows, forbids_characters, numbered
from zyre.files.outside_changes import Disturbed
from zyre.files.packs import InPieces
from zyre.files.partial import PartialFile, is_in_use
from zyre.files.receiving.sender import Changed, Sender, Skipped
from zyre.files.receiving.status import Status
from zyre.files.wire import Entry
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.modes import NO_LIMIT, narrow
from zyre.support.folders.left_out import reason_of
from zyre.support.system.wide_hash import wide_hash

__all__ = ["HERE", "MISSING", "REFUSED", "SIMILAR", "Target"]


#: A transfer leaves this many bytes free for other programs, or 1 % of the disk if that is more. On a small disk, such
#: as a memory card or a tmpfs, it leaves at most a tenth of the disk free.
_KEEP_FREE_BYTES: Final = 100 << 20
#: Errors that mean that the disk is full.
_FULL: Final = (errno.ENOSPC, errno.EDQUOT)
#: The local state of a file in the sender's list. HERE: it is complete and correct. SIMILAR: a file with the same size
#: and time exists, but was not compared yet. MISSING: it must be fetched. REFUSED: its name is not allowed.
HERE, SIMILAR, MISSING, REFUSED = "here", "similar", "missing", "refused"

_log = logging.getLogger("zyre")


class Target:
    """The files of one transfer on the local disk. ``name`` is this node's name, for error texts that the
    sender shows.
    """

    def __init__(
        self, name: str, folder: Path, drive: DriveFolder | None, keep_free: int | None, status: Status, sender: Sender
    ) -> None:
        self._name, self._folder, self._status, self._sender = name, folder, status, sender
        self._guard = threading.Lock()
        self.landed: dict[str, str] = {}
        """The paths of complete files. If this transfer has written a file, the value is its former hidden name."""
        self._keep_free = keep_free
        self._drive = DriveFolder(folder) if drive is None else drive
        self.landing = Landing(folder, self.landed, self.refuse)
        self._places = Places(folder)
        self._limits: dict[str, int] = {}
        """For each folder that already existed with wider permissions than its original: the mode to which the files in
        it are restricted instead.
        """
        self.open: set[InPieces] = set()
        self._outdated: dict[Path, PartialFile] = {}
        """The pieces of files that have changed at the sender, by the paths of the files."""
        self._differing: set[Entry] = set()
        """Files that must be fetched, because the local file has the same size and time but a different content."""
        self.is_comparing = False
        """Whether files that were here before are being compared with the originals."""
        self.skipped: dict[InPieces | str, Skipped] = {}
        """Files that cannot arrive, and the reasons. The keys of small files, and of files that could not be created,
        are their names."""
        self.occupied: list[tuple[Path, Entry]] = []
        """Files that another program receives into the same folder."""

    # -- passes through the sender's list -------------------------------------------------------------------------

    def prepare(self) -> None:
        """Create the folder, and learn which names its disk allows. Raises OSError."""
        self._drive.make()
        self._places = Places(self._folder, windows=forbids_characters(self._folder))

    def forget_arrivals(self) -> None:
        """Forget which files have arrived, so that the next pass verifies them again. A disk error may have
        lost them.
        """
        self.landing = Landing(self._folder, self.landed, self.refuse)

    def begin_pass(self) -> None:
        self.skipped.clear()
        self.occupied.clear()
        self.is_comparing = self.landing.is_disturbed = False

    def end_pass(self) -> bool:
        """Give the small files their final names, and close all partial files.

        Returns whether any partial file still lacks pieces.
        """
        try:
            self._write(self.landing.flush)
        finally:
            has_rest = not all(file.is_whole for file in self.open)
            while self.open:
                # Closing writes the file's journal, which fails on a full disk. The only consequence is that the pieces
                # that the journal lacks are fetched again.
                with suppress(OSError):
                    self.open.pop().close()
        return has_rest

    def set_aside_changed(self) -> bool:
        """Remember the partial files whose originals have changed at the sender, so that the next pass can reuse their
        unchanged pieces.

        Returns whether any original has changed.
        """
        outdated = [file for file, reason in self.skipped.items() if isinstance(reason, Changed)]
        for file in outdated:
            if isinstance(file, PartialFile):
                self._outdated[file.path] = file
                if not file.stored:
                    file.discard()
        return bool(outdated)

    def discard_outdated(self) -> None:
        """Delete the partial files from ``set_aside_changed`` that were not reused for a new version of their file."""
        for outdated in self._outdated.values():
            with suppress(OSError):
                outdated.discard()

    def wait_for_other_programs(self) -> None:
        """Wait while other programs receive the same files into this folder, until they have finished or given up."""
        for path, entry in self.occupied:
            while is_in_use(path, entry):
                self._sender.pause_and_report(
                    f"{self._name} waits for another program, which receives {entry.name} into the same folder"
                )

    # -- single files ---------------------------------------------------------------------------------------------

    def limited(self, entry: Entry) -> Entry:
        """Return ``entry`` with narrower permissions if it will be stored in a folder that limits the permissions of
        its files; see ``Places.make_folder``.
        """
        if self._limits and (limit := self._limits.get(entry.name.rpartition("/")[0])):
            return entry._replace(mode=entry.mode & limit)
        return entry

    def look_for(self, entry: Entry) -> tuple[str, str]:
        """Return the local path for a file, and its state: HERE, SIMILAR, MISSING, or REFUSED with an empty path."""
        try:
            path, about = (
                (self._places.find(entry.name), None) if entry.link else self._places.find_with_stat(entry.name)
            )
        except DecodeError as error:
            self.skip(entry.name, Skipped(str(error)))
            return "", REFUSED
        if wide_hash(entry) in self.landing.arrived:
            return path, HERE
        if entry.size < 0 or entry.link or entry in self._differing or not is_here(path, about, entry):
            return path, MISSING
        if entry.size:
            return path, SIMILAR
        self.settle(path, entry, is_equal=True)
        return path, HERE

    def settle(self, path: str, entry: Entry, *, is_equal: bool) -> None:
        """Record the result of comparing an existing file with the sender's original.

        An equal file counts as received, and a different one is fetched in the next pass.
        """
        if is_equal:
            with suppress(OSError):  # the original's permissions may have been restricted since the first transfer
                narrow(path, entry.mode)
            self.landed.setdefault(path, "")
            self.landing.arrived.add(wide_hash(entry))
        else:
            self._differing.add(entry)

    def skip(self, file: InPieces | str, reason: Skipped) -> None:
        if not isinstance(self.skipped.get(file), Changed):  # don't overwrite Changed, which triggers a new file list
            self.skipped[file] = reason

    def refuse(self, entry: Entry, error: OSError) -> None:
        """Skip a file that cannot be written, so that the transfer continues with the others.

        If the error affects all files, because the disk is full or the folder is not writable, it is raised instead.
        """
        if error.errno in _FULL or not (self._drive.is_here and allows(self._folder / f".zyre-{os.getpid()}")):
            raise error
        why = f"{self._name} cannot write {entry.name}: {reason_of(error)}"
        self.skip(entry.name, Skipped(why))

    def create(self, path: str, entry: Entry) -> PartialFile | None:
        """Create the folder, link or large file that ``entry`` describes.

        Returns the ``PartialFile`` for a large file. Returns None for a folder or a link, and for a file that cannot be
        written now.
        """
        try:
            if entry.link:
                self._link(path, entry)
                return None
            if entry.size < 0:
                limit = self._write(partial(self._places.make_folder, entry.name, entry.mode))
                if limit != NO_LIMIT:
                    self._limits[entry.name] = limit
                return None
            outdated = self._outdated.pop(Path(path), None)
            if outdated is not None:
                outdated.leave_to(entry)
            return self._write(partial(PartialFile, Path(path), entry))
        except OSError as error:
            if error.errno == errno.EBUSY:
                self.occupied.append((Path(path), entry))
            else:
                self.refuse(entry, error)
            return None

    def _link(self, path: str, entry: Entry) -> None:
        """Create a symbolic link. If its name is taken, a number is added. Raises DecodeError if the link leads out of
        the folder that was sent."""
        target = os.path.normpath(os.path.join(os.path.dirname(entry.name), entry.link))
        if os.path.isabs(entry.link) or target.split(os.sep)[0] != entry.name.split("/")[0]:
            raise DecodeError(f"the link {entry.name!r} leads out of the folder that was sent")
        link = entry.link.replace("/", os.sep)  # Windows follows no link with "/"
        for name in numbered(path):
            with suppress(FileExistsError):
                os.symlink(link, name)
                self.landed[name] = ""
                return
            if os.path.islink(name) and os.readlink(name) == link:
                return

    def keep(self, file: InPieces, piece: int, data: bytes) -> None:
        """Write a received piece to the disk. The caller has already compared its checksum."""
        # We may have the piece already, if it was fetched for a video player while this request was in flight.
        if piece in file.pieces:
            return
        if len(data) != file.pieces.length(piece):
            raise DecodeError(f"{file.entry.name} arrived damaged")
        self._write(partial(file.write, piece, data))
        self._write(self.landing.flush_if_due)
        self._status.count(len(data), arrived=True)
        if file.is_whole:
            self.complete(file)

    def keep_small(self, files: list[tuple[str, Entry, bytes]]) -> None:
        """Write whole small files at their paths. The caller has already compared their checksums."""
        total = sum(entry.size for _, entry, _ in files)
        self.wait_for_free_space(total)
        self._write(partial(self.landing.add, files))
        self._write(self.landing.flush_if_due)
        self._status.count(total, arrived=True)

    def complete(self, file: InPieces) -> None:
        """Give a whole file its final name."""
        self._write(partial(self._rename, file))

    def _rename(self, file: InPieces) -> None:
        with self._guard:
            if file not in self.open:  # another thread has written the last piece and completed the file
                return
            self.open.discard(file)
        if isinstance(file, PartialFile):  # small files are renamed in batches by ``Landing``
            try:
                file.former, file.inbox = self.landed.get(str(file.path), ""), self._folder
                self.landed[str(file.complete())] = file.part.name
                self.landing.arrived.add(wide_hash(file.entry))
            except Disturbed as reason:
                _log.warning("%s: its pieces are compared again", reason)
                file.close()
                self.is_comparing = True
            except OSError:  # if the disk is full, this method is called again
                self.open.add(file)
                raise

    def _write[T](self, write: Callable[[], T]) -> T:
        """Call ``write``, which writes to the disk, and return its result. While the disk is full, try again every two
        seconds."""
        while True:
            try:
                result = write()
                break
            except OSError as error:
                if error.errno not in _FULL:
                    raise
                self._sender.pause_and_report(f"the disk of {self._name} is full")
        self._status.resume()
        return result

    def wait_for_free_space(self, size: int, file: InPieces | None = None) -> None:
        """Wait until ``size`` more bytes fit on the disk, in addition to a reserve for other programs.

        If the bytes are for a new ``file``, the space that the other incomplete files still need is counted, too.
        """
        while True:
            others = [] if file is None else [one for one in list(self.open) if one is not file]
            rest = sum(one.entry.size - one.stored for one in others if one not in self.skipped)
            if (disk := disk_space(self._folder)) is None:  # the free space is unknown, so just try the write
                return
            usual = min(max(_KEEP_FREE_BYTES, disk.total // 100), disk.total // 10)
            keep = usual if self._keep_free is None else self._keep_free
            lacking = size + rest + keep - disk.free
            if lacking <= 0 or size <= 0:
                return
            self._sender.pause_and_report(f"the disk of {self._name} lacks {lacking:,} bytes; {keep:,} must stay free")
